#!/usr/bin/env bats
# Guest tokens through all programs, and in the services that people use. The guest has a module that changes its kernel
# when it is told to. The tests of this file build on each other, because they share that guest and the services.
# network: its own

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/system/keys/rotation.bash
    . "$TOP_SRCDIR/tests/system/keys/rotation.bash"
    # shellcheck source=tests/system/recovery/cluster_backup.bash
    . "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
    # shellcheck source=demo/web.sh
    . "$TOP_SRCDIR/demo/web.sh"
    perimeter_lease=30s
    perimeter_accelerator=tcg
    perimeter_networks='"lan=br0"'
    demo=$TOP_BUILDDIR/guest/demo
    PATH=$PATH:/usr/sbin${TCCP_TOKEN_SERVICES:+:$TCCP_TOKEN_SERVICES/bin}
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    ip link add br0 up type bridge
    ip address add 10.9.0.1/24 dev br0
    outside "$TOP_SRCDIR/tests/guest/build-modules" "$demo" >&2
    cluster_with_launchers 868000
    cd "$perimeter" || return
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.20/24
    perimeter_web_start
    customer_user_make
    seal customer image
    # The guest runs the commands that are posted to it.
    cat >user-data <<'END'
#!/bin/sh
mkdir /run/www/cgi-bin
printf '%s\n' '#!/bin/sh' 'printf "\r\n"' 'sh -c "$(head -c $CONTENT_LENGTH)" 2>&1' 'echo " $?"' >/run/www/cgi-bin/sh
chmod +x /run/www/cgi-bin/sh
END
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

# bats shows the verdicts if a test has failed.
teardown() {
    customer vm health web || true # Not every test leaves that VM.
}

dave() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool "$@" "${addresses[@]}" --perimeter "$(cat id)" --identity dave.key
}

# seal USER DIRECTORY [OPTION...]
seal() {
    perimeter_step "$1" image seal "$demo/disk.raw" --out "$2" --kernel "$demo/kernel" --memory "${memory:-128M}" \
        --initrd "$demo/initrd-tamper" --append "$(cat "$demo/cmdline") rdinit=/tamper-init tccp.quiet" \
        --vcpu 1 "${@:3}"
}

# launch USER DIRECTORY OPTION...: that user's VM "web".
launch() {
    "$1" vm launch "$2" --name web --node n1 --network lan --allow tcp/80 --user-data user-data --wait "${@:3}"
    "$1" vm get web -o json | jq -r '.addresses[0]' >"$1.address"
    user=$1 eventually 120 n1 -- in_guest true
}

# policy_change NODE OPTION...: restarts "web" there.
policy_change() {
    customer vm stop web --force --yes --wait
    customer vm policy set web "${@:2}"
    customer vm start web --node "$1" --wait
    eventually 120 "$1" -- in_guest true
}

# in_guest COMMAND: has its output and its exit status.
in_guest() {
    local answer

    answer=$(curl -sf --noproxy '*' --connect-timeout 3 --max-time 120 --data-binary "$1" \
        "http://$(cat "${user:-customer}.address")/cgi-bin/sh") || return 99
    printf %s "${answer% *}"
    return "${answer##* }"
}

# claim TOKEN FILTER: jose verifies the token first.
claim() {
    local payload

    payload=$(printf %s "$1" | jose jws ver -i - -k jwks.json -O -) || return
    jq -rc "$2" <<<"$payload"
}

# present PORT TOKEN: PyJWT listens on 8001, and HAProxy on 8002.
present() {
    curl -s --fail-with-body --noproxy '*' -H "Authorization: Bearer $2" "http://127.0.0.1:$1/"
}

is_welcome() {
    local token

    token=$(in_guest 'tccp-token my-service') || echo "tccp-token exited with status $?: $token"
    present 8001 "$token"
}

is_refused() {
    fails_with "$1" in_guest 'TCCP_TOKEN_TIMEOUT=0 tccp-token my-service'
}

has_no_guest() {
    [ -z "$(perimeter_qemus "$1")" ]
}

# The next periodic check is minutes away, so only a check that the event itself causes can find the hook.
is_checked_after() {
    in_guest 'tamper syscall'
    "$@"
    eventually 60 n1 n2 -- in_guest true
    run -3 in_guest 'tccp-token my-service'
    in_guest 'tamper none'
    customer vm attest web --property runtime-integrity --wait
    is_welcome
}

suspend_and_resume() {
    customer vm suspend web --wait --timeout 120s
    customer vm resume web --wait --timeout 120s
}

# The same token, but with a later expiry.
forged() {
    printf %s "${1%%.*}.$(claim "$1" '.exp += 1' | jose b64 enc -I -).${1##*.}"
}

# metric NAME [LABEL...]: the sum of the series that have these labels. It fails if there is none.
metric() {
    perimeter_web_get /metrics | grep "^tccp_$1{" | grep -F "${2:-}" | grep -F "${3:-}" |
        awk '{ sum += $2 } END { print sum; exit !NR }'
}

metric_exceeds() {
    [ "$(metric "${@:2}")" -gt "$1" ]
}

@test "a launch that could never get a token is refused" {
    run -64 customer vm launch image --name web --tokens kernel
    [[ $output == *'no property "kernel"'* ]]
    run -64 customer vm launch image --name web@home --tokens startup-integrity --attest-every 10m
    [[ $output == *"are checked every 5m"* ]]
    seal customer plain --no-kernel-profile
    fails_with "needs a kernel profile" customer vm launch plain --name web --tokens runtime-integrity
}

@test "the key is printed only if it belongs to the perimeter, also offline" {
    customer token keys >jwks.json
    customer token keys --pem >key.pem
    [ "$(openssl pkey -pubin -in key.pem -outform der | sha256sum)" = "$(jq -r '.keys[].kid' jwks.json)  -" ]
    perimeter_tool perimeter bundle first.tccp --root ete/perimeter.root --manifest manifest.signed \
        --endorsement request.endorsement
    perimeter_tool token keys first.tccp --perimeter "$(cat id)" | cmp - jwks.json
    run -3 perimeter_tool token keys first.tccp --perimeter "tccp1-$(printf 'a%.0s' {1..52})"
    fails_with "not of a later epoch" customer token keys --next first.tccp
}

@test "a healthy guest gets a token that jose verifies" {
    launch customer image --tokens runtime-integrity --attest-every 5s --may-migrate
    token=$(in_guest 'tccp-token https://a.example/b c29tZS1ub25jZQ')
    owner=$(perimeter_json '.[] | select(.name == "carol") | .key_id' user list)
    [ "$(claim "$token" .sub)" = "spiffe://$(cat id)/customer/$owner/vm/web" ]
    [ "$(claim "$token" .iss)" = "$(cat id)" ]
    [ "$(claim "$token" .tccp.vm)" = "$(vm_id web)" ]
    [ "$(claim "$token" '[.aud, .eat_nonce, .exp - .iat]')" = '["https://a.example/b","c29tZS1ub25jZQ",300]' ]
    [ "$(claim "$token" '.tccp.healthy == {"startup-integrity": true, "runtime-integrity": true}')" = true ]
    refute claim "$(forged "$token")" .
    eventually 20 web -- metric_exceeds 0 tokens_total issued
}

@test "tccp-token refuses bad arguments, and serves callers that run at the same time" {
    run -64 in_guest tccp-token
    run -64 in_guest 'tccp-token "two words"'
    run -64 in_guest 'tccp-token my-service short'
    in_guest 'tccp-token a >/run/a & tccp-token b >/run/b & tccp-token c >/run/c; wait'
    for name in a b c; do
        [ "$(claim "$(in_guest "cat /run/$name")" .aud)" = $name ]
    done
}

@test "PyJWT and HAProxy accept the token, but not a changed one or one for another audience" {
    run -64 customer token role web
    customer token role web --audience my-service >role.json
    customer token role web --audience my-service --by-name >by-name.json
    # This service's clock is half a minute behind.
    echo -30 >clock
    process_start service env "LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/wall_clock.so" \
        "TEST_WALL_CLOCK=$PWD/clock" "$TOP_SRCDIR/packaging/tokens/service.py" jwks.json role.json 8001
    process_start haproxy env LISTEN=127.0.0.1:8002 "KEY=$PWD/key.pem" AUDIENCE=my-service "VM=$(vm_id web)" \
        haproxy -n 16 -f "$TOP_SRCDIR/packaging/tokens/haproxy.cfg"
    token=$(in_guest 'tccp-token my-service')
    for port in 8001 8002; do
        eventually 20 service haproxy -- present $port "$token"
        run -22 present $port "$(forged "$token")"
        run -22 present $port "$(in_guest 'tccp-token other')"
        run -22 present $port ""
    done
    present 8001 "$(in_guest 'tccp-token my-service')"
    rm clock
}

@test "another customer's VM of the same name has another subject, even if it names the owner as its second" {
    only_with_all
    perimeter_tool user new dave --no-passphrase --out dave.key
    perimeter_ctl user add dave --role customer --public-key dave.key.pub
    dave user enroll --wait
    seal dave daves
    launch dave daves --tokens runtime-integrity --second-key carol.key.pub
    user=dave in_guest 'tccp-token my-service' >daves.jwt
    fails_with "another VM" present 8001 "$(cat daves.jwt)"
    run -22 present 8002 "$(cat daves.jwt)"
    customer token role web --audience my-service | cmp - role.json
    [ "$(customer token role web --owner dave.key.pub --audience a | jq -r .bound_subject)" = \
        "$(claim "$(cat daves.jwt)" .sub)" ]
    dave vm stop web --force --yes --wait
    # A role for a name that only his VM has would give him her secrets.
    dave vm policy set web --name bait
    fails_with --owner customer token role bait --audience my-service
    dave vm delete bait --yes
}

@test "Vault gives a secret to that VM only" {
    only_with_all
    vault=$(command -v vault || command -v bao) || skip "neither vault nor bao is on PATH"
    export VAULT_ADDR=http://127.0.0.1:8200 VAULT_TOKEN=test
    unset BAO_ADDR BAO_TOKEN VAULT_AGENT_ADDR
    process_start vault "$vault" server -dev -dev-root-token-id=test -dev-no-store-token
    eventually 60 vault -- "$vault" kv put secret/web password=hunter2
    echo 'path "secret/data/web" { capabilities = ["read"] }' | "$vault" policy write web -
    "$vault" auth enable jwt
    "$vault" write auth/jwt/config jwt_validation_pubkeys=@key.pem "bound_issuer=$(cat id)"
    customer token role web --audience my-service --grant web | "$vault" write auth/jwt/role/web -
    login=$(in_guest 'tccp-token my-service' | "$vault" write -field=token auth/jwt/login role=web jwt=-)
    [ "$(VAULT_TOKEN=$login "$vault" kv get -field=password secret/web)" = hunter2 ]
    [ "$(VAULT_TOKEN=$login "$vault" token renew -increment=1h -format=json | jq .auth.lease_duration)" -le 300 ]
    fails_with subject "$vault" write auth/jwt/login role=web jwt=@daves.jwt
    fails_with audience "$vault" write auth/jwt/login role=web "jwt=$(in_guest 'tccp-token other')"
    jq '.bound_claims["/tccp/healthy/memory-isolation"] = true' role.json | "$vault" write auth/jwt/role/more -
    fails_with memory-isolation "$vault" write auth/jwt/login role=more "jwt=$(in_guest 'tccp-token my-service')"
    process_end vault
}

# kubernetes_user TOKEN
kubernetes_user() {
    curl -s --fail-with-body --noproxy '*' --cacert tls.pem -H "Authorization: Bearer $1" \
        --json '{"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}' \
        https://127.0.0.1:6443/apis/authentication.k8s.io/v1/selfsubjectreviews >review.json || return
    jq -r .status.userInfo.username review.json
}

@test "Kubernetes accepts the tokens of a chosen issuer, which another customer cannot get" {
    only_with_all
    hash kube-apiserver etcd || skip "kube-apiserver or etcd is not on PATH"
    prefix=https://127.0.0.1:8443/www
    policy_change n1 --token-issuer $prefix
    customer token discovery web >discovery.json
    issuer=$(jq -r .issuer discovery.json)
    directory=public/www${issuer#"$prefix"}
    install -D -m 644 discovery.json "$directory/.well-known/openid-configuration"
    customer token keys >"$directory/jwks.json"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=test -keyout tls.key \
        -addext subjectAltName=IP:127.0.0.1 -out tls.pem
    process_start issuer env -C public openssl s_server -WWW -accept 127.0.0.1:8443 -cert ../tls.pem -key ../tls.key
    process_start etcd etcd --data-dir etcd --listen-peer-urls http://127.0.0.1:2380 \
        --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
    process_start kubernetes kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 \
        --advertise-address=10.9.0.1 --service-cluster-ip-range=10.10.0.0/24 --tls-cert-file=tls.pem \
        --tls-private-key-file=tls.key --service-account-issuer=test --service-account-key-file=tls.pem \
        --service-account-signing-key-file=tls.key --oidc-ca-file=tls.pem "--oidc-issuer-url=$issuer" \
        --oidc-client-id=kubernetes --oidc-signing-algs=ES256 --oidc-username-prefix=tccp:
    token=$(in_guest 'tccp-token kubernetes')
    eventually 180 kubernetes etcd issuer -- kubernetes_user "$token"
    [ "$(kubernetes_user "$token")" = "tccp:$(jq -r .bound_subject role.json)" ]
    run -22 kubernetes_user "$(forged "$token")"
    run -22 kubernetes_user "$(in_guest 'tccp-token other')"
    launch dave daves --tokens startup-integrity --token-issuer $prefix
    token=$(user=dave in_guest 'tccp-token kubernetes')
    [ "$(claim "$token" .iss)" = "$(dave token discovery web | jq -r .issuer)" ]
    run -22 kubernetes_user "$token"
    for name in kubernetes etcd issuer; do
        process_end $name
    done
    dave vm stop web --force --yes --wait
    dave vm delete web --yes
    policy_change n1 --unset token-issuer
    [ "$(claim "$(in_guest 'tccp-token a')" .iss)" = "$(cat id)" ]
}

@test "a hooked system call ends the tokens, until the kernel is healthy again" {
    in_guest 'tamper syscall'
    eventually 30 n1 -- is_refused unhealthy
    run -3 in_guest 'tccp-token my-service'
    eventually 20 web -- metric_exceeds 0 tokens_total refused
    in_guest 'tamper none'
    eventually 30 n1 -- is_welcome
}

@test "a guest that floods its port costs four tokens a second, and its node keeps renewing" {
    only_with_all
    registration=$(perimeter_json .registration node get n1)
    begun=$SECONDS
    issued=$(metric tokens_total issued)
    in_guest 'yes "1 flood" >/dev/"$(ls /sys/class/virtio-ports)" 2>/dev/null </dev/null & echo $! >/run/flood'
    eventually 40 n1 -- node_renewed_after n1 $(($(perimeter_json .renewal node get n1) + 1))
    node_has n1 ".registration == $registration"
    metric_exceeds $((issued + 10)) tokens_total issued
    refute metric_exceeds $((issued + 4 * (SECONDS - begun + 2))) tokens_total issued
    # The guest also moves while its port is full.
    perimeter_ctl vm migrate web --node n2 --wait --timeout 120s
    eventually 30 n2 -- in_guest 'kill "$(cat /run/flood)"'
    is_welcome
}

@test "after a migration, tokens come only through the destination, even if its agent is killed" {
    only_with_all
    generation=$(claim "$(in_guest 'tccp-token a')" .tccp.generation)
    perimeter_ctl vm migrate web --node n1 --wait --timeout 120s
    eventually 30 n1 -- in_guest true
    [ "$(claim "$(in_guest 'tccp-token a')" .tccp.generation)" -gt "$generation" ]
    eventually 30 n2 -- has_no_guest n2
    agent=$(pgrep -P "$(process_pid n1)" -x nodeagent)
    kill -STOP "$agent"
    run is_refused "no reply"
    kill -KILL "$agent"
    [ "$status" = 0 ]
    is_welcome
}

@test "a leader that is cut off issues nothing, and tokens continue under the next" {
    only_with_all
    old=$(leader)
    mapfile -t others < <(perimeter_names member | grep -vx "$old")
    for name in "${others[@]}"; do
        process_signal "$name" -STOP
    done
    run in_guest 'TCCP_TOKEN_TIMEOUT=0 tccp-token my-service'
    process_signal "$old" -KILL
    process_end "$old"
    for name in "${others[@]}"; do
        process_signal "$name" -CONT
    done
    [ "$status" = 2 ]
    is_welcome
    perimeter_start "$old"
    eventually 30 tc1 tc2 tc3 -- cluster_is_whole
}

@test "tokens continue after a reboot" {
    only_with_all
    in_guest 'touch /run/first-boot'
    customer vm reboot web --wait --timeout 120s
    eventually 120 n1 -- in_guest 'test ! -e /run/first-boot'
    is_welcome
}

@test "a service can learn the next key before a rotation, and drops the old one afterwards" {
    only_with_all
    before=$(in_guest 'tccp-token my-service')
    epoch_sign 2
    rotation_begin
    endorse request
    perimeter_tool perimeter bundle next.tccp --root ete/perimeter.root --manifest manifest.signed \
        --endorsement request.endorsement
    customer token keys --next next.tccp >jwks.json
    is_welcome
    rotation_complete
    eventually 60 n1 -- is_welcome
    present 8001 "$before"
    customer token keys >jwks.json
    is_welcome
    fails_with "key is unknown" present 8001 "$before"
    run -3 customer token keys first.tccp
    customer token role web --audience my-service | cmp - role.json
}

@test "tokens follow a new name and a weaker policy, and the services notice both" {
    only_with_all
    customer vm stop web --force --yes --wait
    fails_with token customer vm policy set web --name web@home
    customer vm policy set web --name former --tokens startup-integrity
    customer vm start former --wait
    eventually 120 n1 n2 -- in_guest true
    token=$(in_guest 'tccp-token my-service')
    [ "$(claim "$token" .sub)" = "$(customer token role former --audience a | jq -r .bound_subject)" ]
    fails_with "another VM" present 8001 "$token"
    cp role.json first-role.json
    jq '.bound_subject |= sub("web$"; "former")' first-role.json >role.json
    fails_with runtime-integrity present 8001 "$token"
    mv first-role.json role.json
    customer vm stop former --force --yes --wait
    customer vm policy set former --tokens none
    fails_with "gets no tokens" customer token role former --audience a
}

@test "a policy change gives tokens to a VM that had no port, here with q35, UEFI and a vTPM" {
    only_with_all
    customer vm delete former --yes
    memory=256M seal customer modern --machine q35 --firmware uefi
    launch customer modern --vtpm --may-migrate
    refute in_guest 'ls /sys/class/virtio-ports/*'
    policy_change n1 --tokens runtime-integrity --attest-every 5m
    in_guest 'test -d /sys/firmware/efi'
    [ "$(claim "$(in_guest 'tccp-token a')" .tccp.vm)" = "$(vm_id web)" ]
}

@test "a later VM of the same name is accepted only by a role that follows the name" {
    only_with_all
    fails_with /tccp/vm is_welcome
    cp by-name.json role.json
    is_welcome
}

@test "the source's healthy verdict yields no token after a migration" {
    only_with_all
    is_checked_after perimeter_ctl vm migrate web --node n2 --wait --timeout 120s
}

@test "a healthy verdict from before a suspension to disk yields no token" {
    only_with_all
    is_checked_after suspend_and_resume
}

# The new kernel is hooked before the guest asks for a token.
@test "a healthy verdict from before a reboot yields no token" {
    only_with_all
    in_guest 'touch /run/first-boot'
    customer vm reboot web --wait --timeout 120s
    eventually 120 n1 n2 -- in_guest 'test ! -e /run/first-boot'
    is_checked_after true
}

recover() {
    local name

    wipe tc1 tc2 tc3
    for name in tc1 tc2 tc3; do
        perimeter_start $name
    done
    is_ordered tc1 saved
    restores tc1
    all_is_well
}

@test "a healthy verdict in a backup yields no token after a recovery, and the key stays the same" {
    only_with_all
    perimeter_ctl cluster backup saved
    is_checked_after recover
}

@test "a suspended VM gets no token when an owner resumes it to examine it" {
    only_with_all
    policy_change n2 --on-unhealthy runtime-integrity=suspend --unset may-migrate
    is_welcome
    in_guest 'tamper syscall'
    run -3 customer vm attest web --property runtime-integrity --wait
    eventually 30 n2 -- vm_is web paused
    customer vm resume web --for 1h --wait
    run -3 in_guest 'tccp-token my-service'
    in_guest 'tamper none'
    customer vm attest web --property runtime-integrity --wait
    is_welcome
}

@test "a guest that still runs on a quarantined node gets no token" {
    only_with_all
    eventually 10 n2 -- perimeter_extend n2 7
    eventually 30 n2 -- node_is n2 quarantined
    run -2 in_guest 'TCCP_TOKEN_TIMEOUT=0 tccp-token my-service'
}

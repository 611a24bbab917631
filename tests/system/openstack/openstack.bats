#!/usr/bin/env bats
# tccp-placement between a perimeter whose nodes have no launcher and Debian's OpenStack Placement.
# The tests of this file build on each other: one perimeter and one database live through all of them.
# network: its own

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
perimeter_lease=20s

setup_file() {
    local name uuid

    perimeter_begin
    perimeter_make 1 3
    cd "$perimeter" || return 1
    PORT=$(free_ports 1)
    export PORT no_proxy=127.0.0.1 PATH=$TOP_SRCDIR/placement:$TOP_BUILDDIR/cli:$PATH
    placement_start
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    perimeter_start n2
    perimeter_step perimeter_tool user new placement --no-passphrase --out auditor.key
    perimeter_step perimeter_ctl user add placement --role auditor --public-key auditor.key.pub
    perimeter_step perimeter_tool user enroll --identity auditor.key --perimeter "$(cat id)" \
        --addr "$(perimeter_addresses | tail -n 1)"
    # As a Windows editor would save it.
    sed 's/$/\r/; 1s/^/\xef\xbb\xbf/' >bridge.conf <<END
[tccp]
addr = $(perimeter_addresses | tail -n 1)
perimeter = $(cat id)
identity = $perimeter/auditor.key
interval = 1
provider_suffix = .example
[providers]
n2 = second
[placement]
auth_type = admin_token
endpoint = http://127.0.0.1:$PORT
token = admin
END
    for name in n1.example second n3.example stranger; do
        uuid=$(api POST /resource_providers "{\"name\": \"$name\"}" | jq -er .uuid)
        echo "$uuid" >"$name.uuid"
        api POST "/resource_providers/$uuid/inventories" '{"resource_class": "VCPU", "total": 4}'
        trait_add $name HW_CPU_X86_AVX
    done
}

teardown_file() {
    perimeter_finish
}

setup() {
    cd "$perimeter" || return 1
}

# api METHOD PATH [BODY]
api() {
    curl -fsS -X "$1" -H 'X-Auth-Token: admin' -H 'OpenStack-API-Version: placement 1.20' \
        -H 'Content-Type: application/json' ${3:+--data "$3"} "http://127.0.0.1:$PORT$2"
}

placement_start() {
    process_start placement /usr/bin/python3 "$TOP_SRCDIR/tests/support/tools/placement_server.py" "$perimeter" "$PORT"
    eventually 60 placement -- api GET /resource_providers
}

bridge_start() {
    process_start bridge env "HOME=$perimeter" tccp-placement --config bridge.conf
}

traits() {
    api GET "/resource_providers/$(cat "$1.uuid")/traits"
}

trait_add() {
    api PUT "/resource_providers/$(cat "$1.uuid")/traits" "$(traits "$1" | jq ".traits += [\"$2\"]")"
}

# This is what Nova's scheduler asks for a flavor that requires the trait.
candidates_are() {
    local answer name

    answer=$(api GET '/allocation_candidates?resources=VCPU:1&required=CUSTOM_TCCP_GOOD') || return
    [ "$(jq -r '.provider_summaries | keys[]' <<<"$answer" | sort)" = "$(for name; do cat "$name.uuid"; done | sort)" ]
}

candidates_become() {
    eventually 60 bridge placement -- candidates_are "$@"
}

# refused SED-SCRIPT WORDS
refused() {
    sed "$1" bridge.conf >wrong.conf
    run -64 env "HOME=$perimeter" timeout 60 tccp-placement --config wrong.conf
    [[ $output == "cannot use wrong.conf: "*"$2"* ]]
}

@test "a wrong configuration is refused, without quoting a secret" {
    refused '/^perimeter/d' 'perimeter is missing'
    refused 's/^perimeter = /&x/' 'is not a valid perimeter id'
    refused 's/auditor.key/missing.key/' 'cannot open'
    [[ $output != *'{'* ]]
    refused 's/^interval = 1/interval = 0/' 'interval must be'
    refused 's/^interval.*/trait = HW_CPU_X86_AVX/' 'trait must be'
    refused 's/^token/tokken/' 'unknown key in [placement]: tokken'
    refused 's/^token.*/timeout = soon/' 'timeout in [placement] must be'
    refused 's/^token.*/certfile = missing.pem/' 'certfile in [placement] must name'
    run -64 timeout 60 prlimit --as=1000000000 tccp-placement --config /dev/zero
    [[ $output == *'larger than 4 MiB' ]]
    refused 's/second/\xe9/' 'not UTF-8'
    refused 's/^token.*/password hunter2/' 'line 12'
    [[ $output != *hunter2* ]]
}

@test "an HTTP error names its URL" {
    sed "s|:$PORT|&/wrong|" bridge.conf >wrong.conf
    run -1 tccp-placement --config wrong.conf --clear
    [[ $output == *"http://127.0.0.1:$PORT/wrong/"* ]]
}

@test "the session options of nova.conf give it mutual TLS" {
    port=$(free_ports 1)
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=test -keyout tls.pem.key \
        -addext subjectAltName=IP:127.0.0.1 -out tls.pem
    printf '%s\n' 'listen placement' "bind 127.0.0.1:$port ssl crt tls.pem ca-file tls.pem verify required" \
        "server placement 127.0.0.1:$PORT" >haproxy.cfg
    process_start haproxy haproxy -n 16 -f haproxy.cfg
    sed "s|http://127.0.0.1:$PORT|https://127.0.0.1:$port|" bridge.conf >anonymous.conf
    printf '%s\n' 'cafile = "tls.pem"' 'timeout = 30' 'insecure = False' 'split_loggers = true' >>anonymous.conf
    printf '%s\n' 'certfile = tls.pem' 'keyfile = tls.pem.key' | cat anonymous.conf - >tls.conf
    eventually 30 haproxy -- tccp-placement --config tls.conf --clear
    run -1 tccp-placement --config anonymous.conf --clear
    process_end haproxy
}

logins_reach() {
    [ "$(grep -c /v3/auth/tokens "$run/placement.log")" -ge "$1" ]
}

@test "a refused login is reported once, and repeated ever more slowly" {
    sed '/^auth_type/,$d' bridge.conf >login.conf
    printf '%s\n' 'auth_type = v3password' "auth_url = http://127.0.0.1:$PORT/v3" 'user_id = tccp' \
        'password = wrong' >>login.conf
    process_start login env "HOME=$perimeter" tccp-placement --config login.conf
    eventually 60 login -- logins_reach 3
    mapfile -t times <logins
    # Instead of the interval of one second, it has waited for two and then for four.
    [ $((times[2] - times[0])) -ge 6 ]
    [ "$(grep -c 'HTTP 401' "$run/login.log")" = 1 ]
    process_end login
}

@test "only good nodes are candidates, and a concurrent write of other traits is kept" {
    eventually 30 n1 -- node_is n1 live
    touch race
    bridge_start
    candidates_become n1.example second
    [ "$({ traits n1.example; traits second; } | jq -sr 'map(.traits) | max_by(length) | sort | join(" ")')" = \
        "CUSTOM_TCCP_GOOD HW_CPU_X86_AVX HW_CPU_X86_SSE" ]
    refute grep cannot "$run/bridge.log"
}

@test "a trait that somebody else has set is removed" {
    trait_add stranger CUSTOM_TCCP_GOOD
    candidates_become n1.example second
    [ "$(traits stranger | jq -r '.traits[]')" = HW_CPU_X86_AVX ]
}

@test "slow additions are spread over several updates, each of which can remove traits" {
    process_signal bridge -TERM
    candidates_become
    process_end bridge
    touch slow
    skipped=$(wc -l <"$run/placement.log")
    bridge_start
    candidates_become n1.example second
    rm slow
    requests=$(tail -n "+$((skipped + 1))" "$run/placement.log" |
        grep -oE '"PUT /[a-z_]+/\S+ HTTP' | cut -d/ -f2 | xargs)
    [[ $requests == *"resource_providers traits resource_providers"* ]]
}

@test "a host that measures unapproved software loses the trait, even if Placement was down then" {
    process_end placement
    perimeter_extend n2 7
    eventually 60 n2 tc1 -- node_is n2 quarantined
    eventually 30 bridge -- grep 'cannot use Placement' "$run/bridge.log"
    run -1 tccp-placement --config bridge.conf --clear
    placement_start
    candidates_become n1.example
}

@test "a good node without a provider is reported" {
    api DELETE "/resource_providers/$(cat n3.example.uuid)"
    perimeter_start n3
    eventually 30 bridge -- grep 'no provider n3.example' "$run/bridge.log"
    candidates_are n1.example
}

@test "without a leader the traits end, and they return with it" {
    process_signal tc1 -STOP
    candidates_become
    process_signal tc1 -CONT
    candidates_become n1.example
}

@test "a stop removes the traits, and so does --clear after a kill" {
    process_signal bridge -TERM
    candidates_become
    process_end bridge
    bridge_start
    candidates_become n1.example
    process_signal bridge -KILL
    candidates_are n1.example
    tccp-placement --config bridge.conf --clear
    candidates_are
}

@test "the service goes on after it was frozen for longer than its interval" {
    bridge_start
    candidates_become n1.example
    process_signal bridge -STOP
    trait_add stranger CUSTOM_TCCP_GOOD
    sleep 1.5 # Time is the subject here: the freeze has to outlast the interval.
    process_signal bridge -CONT
    candidates_become n1.example
    process_alive bridge
}

#!/usr/bin/env bats
# TPMs that are as slow as chips, behind Linux's resource manager (tests/support/tools/slow_tpm.py). The tests count
# commands, and do not measure time.

setup() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/closed_hosts/closed_member.bash
    . "$TOP_SRCDIR/tests/system/closed_hosts/closed_member.bash"
    perimeter_lease=30s
}

teardown() {
    [ -z "${perimeter:-}" ] || perimeter_finish
}

# relay HOST...: the commands of each host's TPM are listed in $run/HOST-tpm.log.
relay() {
    local name

    for name in "$@"; do
        process_start "$name-tpm" "$TOP_SRCDIR/tests/support/tools/slow_tpm.py" tss "$perimeter/$name/tpm" \
            "$perimeter/tpm/$name/sock"
        sed -i "s,^tcti = .*,tcti = \"swtpm:path=$perimeter/$name/tpm\"," "$perimeter/$name"/*.conf
    done
    for name in "$@"; do
        eventually 30 "$name-tpm" -- test -S "$perimeter/$name/tpm"
    done
}

# slow delay|rsa MILLISECONDS HOST...
slow() {
    local name

    for name in "${@:3}"; do
        echo "$2" >"$perimeter/$name/setting"
        mv "$perimeter/$name/setting" "$perimeter/$name/tpm.$1"
    done
}

# sent HOST PATTERN: how many such commands its TPM has got.
sent() {
    # grep fails if the count is 0, which is a result here.
    grep -acE "^($2)" "$run/$1-tpm.log" || true
}

term_of() {
    grep -aoE 'leading member=[a-z0-9]+ term=[0-9]+' "$run/$1.log" | tail -n 1 | sed 's/.*=//'
}

# found DELAY: three closed members and a node, whose TPMs take that long from the start.
found() {
    closed_make 3
    cd "$perimeter" || return
    relay tc1 tc2 tc3 n1
    slow delay "$1" tc1 tc2 tc3 n1
    closed_start tc1 tc2 tc3
    eventually 120 tc1 -- perimeter_logged tc1 ' started '
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    eventually 300 tc1 tc2 tc3 -- cluster_is_whole
    eventually 60 tc1 tc2 tc3 -- level_is_final
    eventually 120 n1 -- node_is n1 live
    for name in tc1 tc2 tc3; do
        eventually 120 $name -- perimeter_logged $name 'seed-current'
        eventually 60 $name -- perimeter_logged $name 'log-intact'
    done
    eventually 60 tc1 tc2 tc3 -- digests_agree
    registration=$(perimeter_json .registration node get n1)
    [ "$registration" -gt 0 ]
}

# Sets $dead, $survivors and $term.
leader_choose() {
    dead=$(leader)
    term=$(term_of "$dead")
    mapfile -t survivors < <(perimeter_names member | grep -vx "$dead")
}

node_keeps_its_lease() {
    eventually 60 n1 -- node_renewed_after n1 "$(perimeter_json .renewal node get n1)"
    [ "$(perimeter_json .registration node get n1)" = "$registration" ]
    refute perimeter_logged n1 registration-lost
}

@test "with 300 ms for each command, members elect a leader with two writes each, and no lease is lost" {
    local name terms renewal start

    found 0
    leader_choose
    slow delay 300 tc1 tc2 tc3 n1
    truncate -s 0 "$run"/*-tpm.log
    renewal=$(perimeter_json .renewal node get n1)
    start=$(date +%s%3N)
    process_signal "$dead" -KILL
    eventually 60 "${survivors[@]}" -- others_lead "$dead"
    echo "# a new leader serves after $(($(date +%s%3N) - start)) ms" >&3
    eventually 60 n1 -- node_renewed_after n1 "$renewal"
    [ "$(perimeter_json .registration node get n1)" = "$registration" ]
    refute perimeter_logged n1 registration-lost

    # One term is the rule. Two members can stand at the same moment, and a busy machine can stall a leader.
    terms=$(($(term_of "$(leader)") - term))
    [ "$terms" -le 4 ]
    for name in "${survivors[@]}"; do
        [ "$(sent "$name" NV_Increment)" -ge 2 ]
        [ "$(sent "$name" NV_Increment)" -le $((2 * terms)) ]
        [ "$(sent "$name" NV_Read)" -le $((2 * terms)) ]
        # Nothing else is sent but the probe of each minute, and the resource manager has nothing to add.
        [ "$(sent "$name" '.')" = "$(sent "$name" '(NV_Increment|NV_Read|PCR_Read) 1$')" ]
        perimeter_logged "$name" 'tpm-times .* counter_ms=[0-9]\{3,\} '
    done
}

@test "an election that cannot succeed writes to each TPM at most once" {
    only_with_all
    found 0
    leader_choose
    slow delay 300 "${survivors[0]}"
    slow delay 3600000 "${survivors[1]}"
    truncate -s 0 "$run"/*-tpm.log
    process_signal "$dead" -KILL
    # Time is the subject here: the members must not write again during many election timeouts.
    sleep 20
    [ "$(sent "${survivors[0]}" NV_Increment)" -le 1 ]
    [ "$(sent "${survivors[1]}" NV_Increment)" -le 1 ]
    # It succeeds even if that TPM stays ten times slower than the other.
    slow delay 3000 "${survivors[1]}"
    eventually 120 "${survivors[@]}" -- others_lead "$dead"
    [ "$(sent "${survivors[0]}" NV_Increment)" -le 6 ]
}

@test "a perimeter is founded on slow TPMs, and a new manifest and an election at once cost no lease" {
    local name

    only_with_all
    found 300
    leader_choose
    perimeter_manifest 2
    perimeter_sign
    perimeter_ctl perimeter apply manifest.signed --yes
    # Each member now seals its seed three times, and its votes have to pass that work.
    process_signal "$dead" -KILL
    eventually 60 "${survivors[@]}" -- others_lead "$dead"
    for name in "${survivors[@]}"; do
        eventually 120 "$name" -- perimeter_logged "$name" 'seed-current manifest=2'
    done
    node_keeps_its_lease
    refute grep -a tpm-unavailable "$run"/{tc?,n1}.log
}

@test "a request for an endorsement waits while a slow TPM seals the seed" {
    only_with_all
    found 0
    slow delay 300 tc1 tc2 tc3
    perimeter_manifest 2
    perimeter_sign
    perimeter_ctl perimeter apply manifest.signed --yes
    perimeter_ctl cluster request --challenge "$(perimeter_tool ete challenge -o name)" --out renewal --timeout 5m
    [ -s renewal ]
}

# rsa_node [INDEX]: a member, and a node whose manifest entry names an RSA key that is not persistent. The certificate at
# INDEX is removed.
rsa_node() {
    perimeter_ek=rsa
    perimeter_begin
    perimeter_make 1 1
    cd "$perimeter" || return
    export TPM2TOOLS_TCTI=swtpm:path=$perimeter/tpm/n1/sock
    tpm2_evictcontrol -Q -c 0x81010001
    "$programs/nodeagent/nodeagent" --show-identity --tcti="$TPM2TOOLS_TCTI" >identity
    sed "s/ek = .*/ek = $(sed -n 's/.*RSA-2048 key: //p' identity)/" identity >n1/identity
    [ $# = 0 ] || tpm2_nvundefine -C p "$1"
    perimeter_manifest 2
    perimeter_sign
    relay n1
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
}

registers_with_one_slow_key() {
    slow rsa 120000 n1
    perimeter_start n1
    eventually 240 n1 -- node_is n1 live
    process_end n1
    : >"$run/n1.log"
    perimeter_start n1
    eventually 60 n1 -- perimeter_logged n1 ' registered '
    [ "$(sent n1 CreatePrimary-RSA)" = 1 ]
    [ "$(sent n1 EvictControl)" = 1 ]
}

@test "a node registers if its only key takes two minutes, and never makes that key again" {
    only_with_all
    rsa_node 0x1c00016
    registers_with_one_slow_key
}

@test "so does a node that has a quicker key which the manifest does not name" {
    only_with_all
    rsa_node
    registers_with_one_slow_key
}

# check PROGRAM CONFIGURATION: prints the severity and code of each finding about the TPM. The service's user is root,
# and the daemons of other tests are hidden, because a check leaves the TPM of a running daemon alone.
check() {
    grep -v ^tccp: /etc/passwd >passwd
    echo 'tccp:x:0:0::/:/bin/false' >>passwd
    # The callers compare the findings about the TPM. The exit status also counts this machine's other faults.
    # shellcheck disable=SC2016  # for the inner shell
    unshare --pid --fork --mount-proc sh -c 'mount --bind passwd /etc/passwd && exec "$@"' sh \
        "$programs/$1" --check --config="$perimeter/$2" >findings || true
    awk -F '\t' '$2 ~ /^tpm-/ { print $1, $2 }' findings
}

@test "the daemons' checks name a password, a missing certificate and a slow chip" {
    [ "$(id -u)" = 0 ] || skip "the checks need root"
    perimeter_begin
    perimeter_make 1 1
    cd "$perimeter"
    [ -z "$(check tcd/tcd tc1/tcd.conf)" ]
    tpm2_changeauth -T "$(swtpm_tcti "$perimeter/tpm/tc1")" -c owner earlier
    [ "$(check tcd/tcd tc1/tcd.conf)" = "error tpm-password" ]
    grep -q 'owner hierarchy has a password; clear the TPM' findings
    run -1 timeout 60 "$programs/tcd/tcd" --config=tc1/tcd.conf
    [[ $output == *"owner hierarchy has a password"* ]]
    run ! perimeter_tool host check --tcti "$(swtpm_tcti "$perimeter/tpm/tc1")"
    [[ $output == *"owner hierarchy has a password"* ]]

    export TPM2TOOLS_TCTI=swtpm:path=$perimeter/tpm/n1/sock
    tpm2_changeauth -c owner earlier
    [ "$(check nodeagent/nodeagent n1/nodeagent.conf)" = "warning tpm-password" ]
    tpm2_changeauth -c owner -p earlier
    tpm2_changeauth -c endorsement earlier
    [ "$(check nodeagent/nodeagent n1/nodeagent.conf)" = "error tpm-password" ]
    grep -q 'endorsement hierarchy has a password' findings
    tpm2_changeauth -c endorsement -p earlier
    tpm2_nvundefine -C p 0x1c0000a
    [ "$(check nodeagent/nodeagent n1/nodeagent.conf)" = "error tpm-unusable" ]
    grep -q 'holds no certificate' findings

    [ "${TCCP_CHECK_LEVEL:-}" = all ] || return 0
    relay n1
    slow delay 600 n1
    [ "$(check nodeagent/nodeagent n1/nodeagent.conf)" = "error tpm-slow" ]
}

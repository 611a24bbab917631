#!/usr/bin/env bats
# Three closed members join, lose power, rejoin, change their boot, recover and renew their endorsement.
# The tests build on each other: one perimeter lives through all of them.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/closed_hosts/closed_member.bash
    . "$TOP_SRCDIR/tests/system/closed_hosts/closed_member.bash"
}

setup_file() {
    load_support
    closed_make 3
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return
    raft=volume/tcd/raft
}

all_is_well() {
    eventually 60 tc1 tc2 tc3 -- leader
    eventually 60 tc1 tc2 tc3 -- digests_agree
    eventually 60 tc1 tc2 tc3 -- cluster_is_whole
}

# rejoins REASON
rejoins() {
    closed_start tc3
    says tc3 "$1"
    says tc3 set-aside-removed
    all_is_well
    power_cut tc3
}

later() {
    LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/wall_clock.so TEST_WALL_CLOCK=$perimeter/clock "$@"
}

@test "a member joins through a power cut after each write to its drive" {
    local step

    closed_start tc1 tc2
    perimeter_bootstrap
    perimeter_enroll
    # These end after the format, the label, and the seed.
    for step in 1 2 2; do
        TEST_CUT_AFTER=$step closed_start tc3
        says tc3 " joined "
        eventually 20 tc3 -- refute process_alive tc3
        power_cut tc3
    done
    closed_start tc3
    all_is_well
    refute perimeter_logged tc3 joining-again
}

@test "a former leader drops an entry that only it had stored, and no power cut looks like tampering" {
    local old others

    old=$(leader)
    mapfile -t others < <(perimeter_names member | grep -vx "$old")
    kill -STOP "$(process_pid "${others[0]}")" "$(process_pid "${others[1]}")"
    run ! perimeter_local "$old" cluster members --timeout 2s
    power_cut tc1 tc2 tc3
    closed_start "${others[@]}"
    perimeter_ctl node revoke n1 --reason stolen --yes --wait
    for _ in 1 2 3; do
        closed_start "$old"
        all_is_well
        refute grep -E 'joining-again|halted' "$run"/tc?.log
        power_cut tc1 tc2 tc3
        closed_start "${others[@]}"
    done
    closed_start "$old"
    all_is_well
}

@test "a member whose drive was changed rejoins by itself" {
    power_cut tc3
    rm "tc3/drive/$raft"/{0*,open-*,witness}
    rejoins "has acknowledged are missing"
    cp "tc2/drive/$raft/number" "tc3/drive/$raft"
    rejoins "missing or not authentic"
    mkdir "tc3/drive/$raft/open-99"
    rejoins "cannot be read"
    rm tc3/drive/label
    rejoins "label is blank"
    cp tc2/drive/label tc3/drive
    rejoins "volume-locked.*TPM"
    echo damaged >tc3/drive/seed
    rejoins "it is damaged"
    rm tc3/drive/seed
    rejoins phase=empty
}

@test "a host that was no member does not erase a foreign volume" {
    rm tc3/drive/seed
    cp tc2/drive/label tc3/drive
    closed_start tc3
    says tc3 "halted.*reason=volume"
    power_cut tc3
    cmp tc2/drive/label tc3/drive/label
    rm tc3/drive/label
    closed_start tc3
    all_is_well
}

@test "all members come back in a boot that a new manifest allows, and a held level stays held" {
    local name

    perimeter_local tc1 cluster hold-level
    perimeter_boots="$perimeter_pcr_zero $(perimeter_pcr_extended)" perimeter_manifest 2
    perimeter_sign
    perimeter_ctl perimeter apply manifest.signed --yes
    for name in tc1 tc2 tc3; do
        says $name "seed-current manifest=2"
        perimeter_logged $name "seed-stored.*manifest=2"
    done
    power_cut tc1 tc2 tc3
    for name in tc1 tc2 tc3; do
        perimeter_extend $name 0
    done
    closed_start tc1 tc2 tc3
    all_is_well
    refute grep joining-again "$run"/tc?.log
    [ "$(perimeter_json '.[] | select(.name == "tc1") | [.. | .level_held?] | any' cluster members)" = true ]
}

@test "one survivor recovers the coordinator, and the others rejoin it" {
    local key

    power_cut tc1 tc2
    eventually 20 tc3 -- perimeter_local tc3 cluster recover --out asked
    for key in 1 2; do
        perimeter_tool ete recover asked --manifest manifest.signed --key "ete/key-$key.pem" --yes
    done
    perimeter_local tc3 cluster recover --order asked.order --timeout 60s
    power_cut tc3
    closed_start tc3 tc1 tc2
    all_is_well
    node_is n1 revoked
}

@test "an endorsement that expired while all were off is renewed through the bundle" {
    local end challenge

    end=$(perimeter_local_json tc1 .endorsement_not_after cluster status)
    power_cut tc1 tc2 tc3
    printf '%d' $(($(date -d "$end" +%s) + 86400 - $(date +%s))) >clock
    later closed_start tc1 tc2 tc3
    says tc1 phase=endorsement-expired
    challenge=$(perimeter_tool ete challenge -o name)
    later perimeter_local tc1 cluster request --challenge "$challenge" --out renewal
    later endorse renewal --challenge "$challenge"
    later perimeter_tool perimeter bundle next --root ete/perimeter.root --manifest manifest.signed \
        --endorsement renewal.endorsement
    mv next bundle
    eventually 30 tc1 tc2 tc3 -- leader
    eventually 30 tc1 tc2 tc3 -- digests_agree
    refute grep joining-again "$run"/tc?.log
}

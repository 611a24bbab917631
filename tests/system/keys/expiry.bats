#!/usr/bin/env bats
# Which seeds a member has quoted for the key holders, and what it does in the minutes after its endorsement has expired.
# The tests build on each other: one perimeter lives through all of them.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
}

setup_file() {
    load_support
    perimeter_begin
    perimeter_make 3 1
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return
    state=$perimeter/tc1/state
}

# Runs a command with the wall clock that time_passes sets.
later() {
    LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/wall_clock.so TEST_WALL_CLOCK=$perimeter/clock "$@"
}

# time_passes SECONDS: until so long after the end of the endorsement.
time_passes() {
    local end

    end=$(perimeter_local_json tc1 .endorsement_not_after cluster status)
    printf '%d' $(($(date -d "$end" +%s) + $1 - $(date +%s))) >clock.new
    mv clock.new clock
}

restart() {
    local name

    for name in "$@"; do
        process_end "$name"
        : >"$run/$name.log"
    done
    for name in "$@"; do
        later perimeter_start "$name"
    done
}

is_in_phase() {
    [ "$(perimeter_local_json "$1" .phase cluster status)" = "$2" ]
}

# endorse REQUEST KEY [OPTION...]
endorse() {
    later perimeter_tool ete endorse "$1" --manifest manifest.signed --key "ete/key-$2.pem" --yes "${@:3}"
}

@test "no seed is made in a boot that the manifest does not allow" {
    perimeter_extend tc1 0
    restart tc1
    run -3 perimeter_local tc1 cluster bootstrap --out request --wait
    [[ $output == *"PCR 0"* ]]
    [ -z "$(find "$state" -name 'seed*')" ]
    process_end tc1
    swtpm_reset tpm/tc1
}

@test "a seed that was put into an empty member's directory is not quoted" {
    # This one is sealed to the TPM and the approved PCRs, as an operator could seal a seed of their own.
    restart tc1
    perimeter_local tc1 cluster bootstrap --out planted.request --wait
    process_end tc1
    cp "$state/seed-1.sealed" planted.sealed
    rm -f "$state/seed-1.request"
    restart tc1
    run -1 perimeter_local tc1 cluster bootstrap --out request --wait
    [[ $output == *"is not quoted"* ]]
    run -1 perimeter_local tc1 cluster request --out request
    [ ! -e request ]
    process_end tc1
    rm -r "$state"
}

@test "a founder that restarts repeats its request, and the endorsement completes the founding" {
    restart tc1 tc2 tc3
    perimeter_local tc1 cluster bootstrap --out first.request --wait
    restart tc1
    perimeter_bootstrap
    cmp first.request request
    perimeter_enroll
    eventually 30 tc1 tc2 tc3 -- cluster_is_whole
}

@test "the seed of a member that has lost the rest of its state founds no second cluster" {
    process_end tc2
    mv tc2/state tc2/former
    mkdir tc2/state
    cp tc2/former/seed-1.sealed tc2/state
    run -1 timeout 20 "$programs/tcd/tcd" --config=tc2/tcd.conf
    [[ $output == *"not the state that belongs to it"* ]]
    rm -r tc2/state
    mv tc2/former tc2/state
    restart tc2
}

@test "key holders who chose a challenge endorse only a request that answers it" {
    local old new

    old=$(perimeter_tool ete challenge -o name)
    new=$(perimeter_tool ete challenge -o name)
    perimeter_ctl cluster request --challenge "$old" --out old.request
    run -3 endorse old.request 1 --challenge "$new"
    [[ $output == *"another challenge"*"cluster request --challenge"* ]]
    run -3 endorse request 1 --challenge "$new" --out never
    [[ $output == *"without a challenge"* ]]
    run -64 endorse old.request 1 --challenge ""
    run -64 perimeter_ctl cluster request --challenge "${new}00"
    run -0 endorse old.request 1 --challenge "$old"
    [[ $output == *"covers your challenge"* ]]
    run -0 endorse old.request 2
    [[ $output == *"any age"* ]]
    # The next renewal finds the file of this one.
    perimeter_ctl cluster request --challenge "$new" --out new.request
    run -1 endorse new.request 3 --challenge "$new" --out old.request.endorsement
    [[ $output == *"already holds a complete endorsement"*"remove it"* ]]
}

@test "members that restart with the next endorsement just after the expiry keep it while they replay their log" {
    time_passes 2
    perimeter_local tc1 cluster request --out next
    endorse next 1
    endorse next 2
    later perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed \
        --endorsement next.endorsement
    restart tc1 tc2 tc3
    later perimeter_ctl user enroll --wait
    later perimeter_ctl perimeter apply --endorsement next.endorsement --wait
    later perimeter_start n1
    later eventually 20 n1 tc1 tc2 tc3 -- node_is n1 live
    eventually 10 tc1 tc2 tc3 -- digests_agree
}

@test "after a renewal in time, a node with an expired certificate registers again before its lease runs out" {
    time_passes -3600
    later perimeter_ctl cluster request --out timely
    endorse timely 1
    endorse timely 2
    later perimeter_ctl perimeter apply --endorsement timely.endorsement --wait
    eventually 10 tc1 tc2 tc3 -- digests_agree
    printf '%d' $(($(cat clock) + 7200)) >clock.new
    mv clock.new clock
    restart "$(leader)"
    eventually 20 n1 -- perimeter_logged n1 registration-lost
    perimeter_logged n1 'registration-lost.*its certificate has expired'
    later eventually 20 n1 tc1 tc2 tc3 -- node_is n1 live
    eventually 10 tc1 tc2 tc3 -- digests_agree
}

@test "a member whose endorsement has expired quotes no seed but the one that was endorsed" {
    time_passes 86400
    mv "$state/seed-1.sealed" endorsed.sealed
    cp planted.sealed "$state/seed-1.sealed"
    restart tc1
    run -1 perimeter_local tc1 cluster request --out forged --wait
    run -1 perimeter_local tc1 cluster bootstrap --out forged
    run -1 perimeter_local tc1 cluster recover --out forged
    perimeter_logged tc1 'joining-again.*not the one that was endorsed'
    mv endorsed.sealed "$state/seed-1.sealed"
    restart tc1
    later perimeter_local tc1 cluster request --out last --wait
    is_in_phase tc1 endorsement-expired
    run -1 perimeter_local tc1 cluster bootstrap --out forged
    [ ! -e forged ]
}

# findings: prints the codes that `doctor` would report for tc1. As root, it would change to the user tccp.
findings() {
    later unshare --map-user=1 "$TOP_BUILDDIR/tcd/tcd" --check --config="$perimeter/tc1/tcd.conf" | cut -f 2
}

@test "the check of a waiting member names the endorsement, and not the network" {
    run findings
    [[ $output == *endorsement-invalid* && $output != *member-unreachable* ]]
}

@test "a waiting member ignores a damaged bundle and an endorsement of another seed" {
    local key

    printf damaged >bundle
    eventually 10 tc1 -- perimeter_logged tc1 'endorsement-expired.*not a perimeter bundle'
    # Copies of the keys have no ledger.
    for key in 1 2; do
        cp "ete/key-$key.pem" "ete/key-copy$key.pem"
        endorse planted.request "copy$key"
    done
    later perimeter_tool perimeter bundle other.bundle --root ete/perimeter.root --manifest manifest.signed \
        --endorsement planted.request.endorsement
    mv other.bundle bundle
    eventually 10 tc1 -- perimeter_logged tc1 'endorsement-expired.*for another seed'
    is_in_phase tc1 endorsement-expired
}

@test "a member that started with a wrong clock runs when the clock is right again" {
    printf '%d' $(($(cat clock) - 2 * 86400)) >clock.new
    mv clock.new clock
    eventually 10 tc1 -- is_in_phase tc1 running
    later eventually 30 tc1 tc2 tc3 -- cluster_is_whole
}

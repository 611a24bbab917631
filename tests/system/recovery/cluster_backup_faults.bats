#!/usr/bin/env bats
# Recoveries from a backup that are killed at each step, or that come after the perimeter has changed.
# shellcheck disable=SC2154 # The support files set perimeter and run.

setup() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/recovery/cluster_backup.bash
    . "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
}

teardown() {
    perimeter_finish
}

start() {
    : >"$run/$1.log"
    if [ -d "$1/drive" ]; then
        closed_start "$1"
    else
        perimeter_start "$1"
    fi
}

# found ordinary|closed: only tc1 runs. Its backup is in the file "saved", and has a revocation.
found() {
    if [ "$1" = closed ]; then
        closed_make 3
    else
        perimeter_begin
        perimeter_make 3 1
    fi
    cd "$perimeter" || return
    start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_ctl node revoke n1 --reason stolen --yes
    perimeter_ctl cluster backup saved
}

# is_recovered MEMBER VERSION
is_recovered() {
    [ "$(perimeter_local_json "$1" '"\(.era > 0) \(.leader) \(.manifest_version)"' status)" = "true $1 $2" ]
}

is_over() {
    ! process_alive tc2 || is_recovered tc2 2
}

# tc2 is running with a fault. Sets outcome to "completed", "resumed" or "repeated".
recover_through_fault() {
    is_ordered tc2 saved >/dev/null 2>&1
    # The member may die before it answers.
    restores tc2 --timeout 1s >/dev/null 2>&1 || true
    eventually 30 tc2 -- is_over
    outcome=completed
    process_alive tc2 || outcome=resumed
    power_cut tc2
    start tc2
    says tc2 " started "
    if ! perimeter_logged tc2 phase=running; then
        outcome=repeated
        run -1 restores tc2
        is_ordered tc2 saved >/dev/null 2>&1
    fi
    restores tc2 >/dev/null
    is_recovered tc2 2
    node_is n1 revoked
    wipe tc2
}

# The state knows neither tc2 nor the second manifest, so it has to catch up with both.
kill_at_each_sync() {
    local step outcomes='' outcome=''

    found "$1"
    wipe tc1
    perimeter_manifest 2
    perimeter_sign
    for ((step = 1; step < 100; step++)); do
        echo "step $step"
        LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/die_at_sync.so TEST_DIE_AT_SYNC=$step start tc2
        recover_through_fault
        outcomes+=" $outcome"
        [ "$outcome" != completed ] || break
    done
    echo "# killed at $((step - 1)) steps" >&3
    [[ $outcomes =~ ^( repeated)+( resumed)+( completed)$ ]]
}

later() {
    LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/wall_clock.so TEST_WALL_CLOCK=$perimeter/clock "$@"
}

@test "an ordinary member is killed at each durable step of its recovery" {
    kill_at_each_sync ordinary
}

@test "a closed member is killed at each durable step, and after each write to its drive" {
    local step

    kill_at_each_sync closed
    for step in 1 2 3; do
        TEST_CUT_AFTER=$step start tc2
        recover_through_fault
        [ "$outcome" != completed ]
    done
}

@test "after a firmware update, a member recovers from the backup that it wrote by itself" {
    found ordinary
    rm tc1/state/backup
    perimeter_manifest 2
    perimeter_sign
    perimeter_ctl perimeter apply manifest.signed --yes
    eventually 120 tc1 -- test -e tc1/state/backup
    power_cut tc1
    perimeter_extend tc1 0
    start tc1
    asks tc1 tc1/state/backup
    run -3 releases 1
    [[ $output == *"PCR 0"* ]]

    perimeter_boots=$(perimeter_pcr_extended) perimeter_manifest 3
    perimeter_sign
    process_end tc1
    start tc1
    is_ordered tc1 tc1/state/backup
    restores tc1
    process_end tc1
    start tc1
    eventually 30 tc1 -- is_recovered tc1 3
}

@test "a machine with a new TPM recovers, but only under the latest manifest" {
    found ordinary
    wipe tc1
    swtpm_stop "$perimeter/tpm/tc1"
    rm -r tpm/tc1
    perimeter_host member tc1
    start tc1
    start tc2
    run ! asks tc1 saved
    [[ $output == *"does not name this member with this TPM"* ]]
    asks tc2 saved
    cp manifest.signed first.signed
    perimeter_manifest 3
    perimeter_sign
    run -3 releases 1 --manifest first.signed
    [[ $output == *"has signed version 3"* ]]
    wipe tc1
    start tc1
    start tc3
    is_ordered tc1 saved
    restores tc1
    all_is_well
}

@test "a recovery waits for the renewal of an endorsement that has expired" {
    found ordinary
    wipe tc1
    printf '%d' $((40 * 86400)) >clock
    later start tc1
    later is_ordered tc1 saved
    run ! later restores tc1
    [[ $output == *"as soon as its endorsement is renewed"* ]]
    later perimeter_local tc1 cluster request --out renewal
    later endorse renewal
    later perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed \
        --endorsement renewal.endorsement
    eventually 30 tc1 -- is_recovered tc1 1
    later perimeter_ctl perimeter apply --endorsement renewal.endorsement --yes
    later has_problem backup-old
    later perimeter_ctl cluster backup saved
    refute later has_problem backup-old
}

@test "a backup from before a succession is recovered by the holders who have a share in it" {
    found ordinary
    perimeter_tool ete new-key ete/key-4.pem --no-passphrase
    perimeter_tool ete succeed --key ete/key-1.pem --add ete/key-4.pem.pub --yes
    perimeter_tool ete succeed --key ete/key-2.pem --yes
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed \
        --endorsement request.endorsement
    run -3 perimeter_tool ete check saved --key ete/key-1.pem
    wipe tc1
    start tc1
    asks tc1 saved
    releases 4
    [ "$(releases 1 -o json | jq -c '[.complete, .signatures, .shares]')" = '[false,2,1]' ]
    run -3 restores tc1 -o json
    [[ $output == *too-few-shares* ]]
    releases 2
    restores tc1
    has_problem seed-former-holders
    perimeter_ctl cluster backup saved
    perimeter_tool ete check saved --key ete/key-4.pem
}

@test "a backup of more than a megabyte is fetched and restored in pieces" {
    found closed
    seq 9000 | awk '{ printf "node many-%d {\n    ek = 000b%064x\n    policy = any\n}\n", $1, $1 }' >nodes
    perimeter_manifest 2
    perimeter_sign
    start tc2
    start tc3
    all_is_well
    perimeter_ctl perimeter apply manifest.signed --yes --wait --timeout 120s >/dev/null
    perimeter_ctl cluster backup saved --wait
    [ "$(stat -c %s saved)" -gt $((1 << 20)) ]
    wipe tc1 tc2 tc3
    start tc1
    is_ordered tc1 saved
    restores tc1
    [ "$(perimeter_local_json tc1 .name node get many-9000)" = many-9000 ]
}

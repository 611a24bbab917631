#!/usr/bin/env bats
# Every state of a VM whose disk lasts, times every event, with each party killed at a step of it: three members, two
# nodes with launchers, real QEMU. tests/system/disks/disk_fault_runs makes the runs and says what has to hold after
# each.
#
# TCCP_FAULT_RUNS is their number, half of them for each place of a disk. TCCP_SEED is the turn of the first one: a
# failure names its turn, and comes first with that.
# Each test can run alone.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=15s
    perimeter_accelerator=tcg
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    cluster_with_launchers 791000
    customer_user_make
    "$TOP_SRCDIR/tests/guest/build-recorder" "$perimeter/raw"
    perimeter_step customer image seal "$perimeter/raw" --format raw --out "$perimeter/image" --vcpu 1 --memory 16M
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
}

# runs PLACE FIRST: in a shell of their own, since bats makes each command too slow to hit a step.
runs() {
    "$TOP_SRCDIR/tests/system/disks/disk_fault_runs" "$1" "${TCCP_SEED:-$2}" $(((${TCCP_FAULT_RUNS:-500} + 1) / 2))
}

@test "a shared disk loses nothing flushed, and its VM runs once, whoever is killed at whatever event" {
    runs shared 0
}

@test "a local disk loses nothing flushed, and its VM runs once, whoever is killed at whatever event" {
    nodes_share no
    runs local 250
}

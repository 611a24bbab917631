#!/usr/bin/env bats
# Suspend, resume and migration of a VM with a TPM, with each party killed at each step: three members, two nodes with
# launchers, real QEMU. tests/system/suspend/suspend_fault_runs makes the runs and says what has to hold after each.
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
    cluster_with_launchers 876000
    customer_user_make
    "$TOP_SRCDIR/tests/guest/build-recorder" "$perimeter/raw" --tpm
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
    "$TOP_SRCDIR/tests/system/suspend/suspend_fault_runs" "$1" "${TCCP_SEED:-$2}" \
        $(((${TCCP_FAULT_RUNS:-218} + 1) / 2)) |
        sed -u 's/^/# /' >&3
    return "${PIPESTATUS[0]}"
}

@test "on a shared disk there is one state of the memory, never two, whoever is killed at whatever step" {
    runs shared 0
}

@test "on a local disk there is one state of the memory, never two, whoever is killed at whatever step" {
    nodes_share no
    runs local 109
}

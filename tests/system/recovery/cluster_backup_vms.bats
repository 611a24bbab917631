#!/usr/bin/env bats
# Release 14f753e creates a perimeter and its VMs. Its members are upgraded, backed up, wiped and recovered.
# The tests build on each other: one perimeter lives through all of them.
# shellcheck disable=SC2154,SC2034 # The support files set and read the variables.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/recovery/cluster_backup.bash
    . "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
    release=$TOP_BUILDDIR/releases/14f753e
}

setup_file() {
    local status=0

    load_support
    [ "$(id -u)" = 0 ] || return 0
    "$TOP_SRCDIR/build-aux/build-release" 14f753e "$release" || status=$?
    [ "$status" != 77 ] || return 0
    [ "$status" = 0 ]
    programs=$release/build
    cluster_with_launchers 835000
    customer_make
    customer vm launch "$perimeter/image" --name web --node n1 --may-migrate --wait --timeout 180s
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ -f "$perimeter_place" ] || skip "it needs root and the git history"
    cd "$perimeter" || return
}

lose_all_members() {
    local name

    wipe tc1 tc2 tc3
    for name in tc1 tc2 tc3; do
        perimeter_start $name
    done
}

# runs_on NODE PID
runs_on() {
    eventually 120 "$1" tc1 tc2 tc3 -- vm_is web running
    [ "$(perimeter_qemus "$1")" = "$2" ]
    eventually 30 "$1" -- counts_above "$1" "$(perimeter_guest_count "$1")"
}

has_its_disk() {
    [[ $(customer vm log web | grep -a 'counting from' | tail -n 1) == *"counting from "[1-9]* ]]
}

@test "an upgraded member hands out a backup while the level is still the release's" {
    local name

    run ! perimeter_ctl cluster backup saved
    [[ $output == *"upgrade the older side"* ]]
    [ ! -e saved ]
    for name in tc1 tc2 tc3; do
        process_end $name
        perimeter_start $name
        eventually 30 $name -- perimeter_local $name cluster hold-level
        all_is_well
    done
    eventually 120 n1 -- counts_above n1 1
    perimeter_ctl cluster backup saved
    [ "$(perimeter_json .level status)" = 6 ]
    run -5 customer cluster backup stolen
}

@test "a VM runs on through the loss of all members, on the node to which it moved after the backup" {
    local qemu

    perimeter_ctl vm migrate web --node n2 --wait --timeout 180s
    qemu=$(perimeter_qemus n2)
    lose_all_members
    asks tc3 saved
    programs=$release/build run ! releases 1
    releases 2
    releases 3
    run -0 restores tc3
    [[ $output == *"may be forgotten"* ]]
    all_is_well
    runs_on n2 "$qemu"
    programs=$release/build customer vm proof get image/web.launch --wait --timeout 30s
}

@test "its disk opens again, and its owner can verify the log beyond the recovery" {
    customer vm stop web --wait --timeout 120s
    customer vm start web --wait --timeout 180s
    eventually 120 n1 n2 -- has_its_disk
    customer audit verify web
}

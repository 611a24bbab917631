#!/usr/bin/env bats
# Running VMs through crashes, an expired manifest and a revocation: three members, two nodes with launchers, real QEMU.
# The tests of this file build on each other.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
    perimeter_accelerator=tcg
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    cluster_with_launchers 796000
    customer_make
    small_guest_seal writer small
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

web() {
    perimeter_json "$1" vm get web
}

web_runs_after() {
    [ "$(web ".state == \"running\" and .generation > $1")" = true ]
}

manifest_has_expired() {
    [ "$(perimeter_json .manifest_expired status)" = true ]
}

qemu_is_frozen() {
    [ "$(process_field "$(perimeter_qemus n1)" 1)" = T ]
}

# survives COMMAND...: after it, the same QEMU runs under a new registration, which is renewed.
survives() {
    local qemu generation count

    qemu=$(perimeter_qemus n1) generation=$(web .generation)
    "$@"
    eventually 40 n1 tc1 tc2 tc3 -- web_runs_after "$generation"
    eventually 20 n1 -- node_renewed_after n1 "$(perimeter_json .renewal node get n1)"
    count=$(perimeter_guest_count n1)
    eventually 60 n1 -- counts_above n1 "${count:-0}"
    [ "$(perimeter_qemus n1)" = "$qemu" ]
}

members_restart() {
    local name

    for name in "$@"; do
        process_end "$name"
    done
    [ $# = 1 ] || eventually 30 n1 -- qemu_is_frozen
    for name in "$@"; do
        perimeter_start "$name"
    done
}

leader_and_agent_restart() {
    members_restart "$(leader)"
    process_signal n1 -HUP
}

@test "a guest that powers off while its node has no lease stays off" {
    local agent

    printf '#!/bin/sh\npoweroff -f\n' >user-data
    agent=$(pgrep -P "$(process_pid n2)" -x nodeagent)
    customer vm launch image --name brief --node n2 --user-data user-data --wait
    kill -STOP "$agent"
    eventually 90 n2 -- qemu_count n2 0
    eventually 20 n2 -- node_is n2 expired
    kill -CONT "$agent"
    eventually 30 n2 tc1 tc2 tc3 -- vm_is brief stopped
    [ "$(grep -c vm-runs "$run/n2.log")" = 1 ]
    customer vm delete brief --yes
}

@test "a VM whose QEMU is killed is restarted, and after the next crash it waits" {
    local generation

    customer vm launch small --name web --node n1 --may-migrate --after 1s --require zone=n1 --wait
    generation=$(web .generation)
    kill -KILL "$(perimeter_qemus n1)"
    eventually 30 n1 tc1 tc2 tc3 -- web_runs_after "$generation"
    [[ $(web .detail) == "started again from its disk: QEMU ended"* ]]
    kill -KILL "$(perimeter_qemus n1)"
    eventually 20 n1 -- vm_is web lost
    eventually 20 n1 -- node_renewed_after n1 "$(perimeter_json .renewal node get n1)"
    vm_is web lost
    [[ $(customer vm get web) == *"starts again by itself"* ]]
    [ "$(web 'has("restart_pending")')" = false ]
    customer vm start web --wait
}

@test "a new leader does not complain of the reports that nodes repeat to it" {
    [ "${TCCP_CHECK_LEVEL:-normal}" = all ] || skip "with --all"
    members_restart "$(leader)"
    eventually 30 n1 -- perimeter_node_serves n1
    eventually 20 n1 -- node_renewed_after n1 "$(perimeter_json .renewal node get n1)"
    refute grep launch-report-refused "$run"/tc?.log
}

# zone_set VERSION ZONE: applies a manifest that puts n1 into that zone.
zone_set() {
    perimeter_manifest "$1"
    sed -i "s/zone = n1/zone = $2/" manifest
    perimeter_sign
    perimeter_ctl perimeter apply manifest.signed --yes --accept stranded-disks
}

web_is_not_readopted() {
    zone_set "$1" elsewhere
    process_signal n1 -HUP
    eventually 40 n1 -- vm_is web paused
    [[ $(web .detail) == *"what its policy requires"* ]]
}

@test "a VM that its node may not readopt says why, resumes when the node may, and can be stopped" {
    [ "${TCCP_CHECK_LEVEL:-normal}" = all ] || skip "with --all"
    web_is_not_readopted 2
    survives zone_set 3 n1
    web_is_not_readopted 4
    customer vm stop web --wait --timeout 30s
    qemu_count n1 0
    zone_set 5 n1
    customer vm start web --wait
}

@test "under an expired manifest a VM survives a reload and a crash of its agent" {
    perimeter_manifest 6
    sed -i "s/not_after = .*/not_after = $(date -u -d '+8 seconds' +%FT%TZ)/" manifest
    perimeter_sign
    perimeter_ctl perimeter apply manifest.signed --yes
    eventually 30 tc1 tc2 tc3 -- manifest_has_expired
    survives process_signal n1 -HUP
    survives pkill -KILL -P "$(process_pid n1)" -x nodeagent
}

@test "it survives a change of leader, and a restart of all members that outlasts its grant" {
    [ "${TCCP_CHECK_LEVEL:-normal}" = all ] || skip "with --all"
    survives leader_and_agent_restart
    survives members_restart tc1 tc2 tc3
}

@test "the expired manifest still stops launches, migrations and nodes without VMs" {
    run ! customer vm launch image --name other --node n1
    [[ $output == *"manifest has expired"* ]]
    run ! customer vm migrate web --node n2
    [[ $output == *"manifest has expired"* ]]
    process_signal n2 -HUP
    eventually 20 n2 -- perimeter_logged n2 reason=manifest-expired
}

@test "a VM that is frozen on a revoked node is shown as paused before it counts as lost" {
    perimeter_ctl node revoke n1 --yes
    eventually 20 n1 -- qemu_is_frozen
    eventually 5 n1 -- vm_is web paused
    [[ $(web .detail) == *revoked* ]]
    [ "$(perimeter_json '"\(.vms_running) \(.vms_paused) \(.vms_off) \(.vms_stopped)"' status)" = "0 1 0 1" ]
}

#!/usr/bin/env bats
# VMs through outages of the coordinator, of their image and of their own processes. Only n2 has shared storage.
# The tests of this file build on each other.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/recovery/cluster_backup.bash
    . "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
    perimeter_accelerator=tcg
    perimeter_exports=yes
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    cd "$perimeter" || return
    perimeter_make 1 2
    perimeter_unshared=yes perimeter_configure_node n1
    perimeter_vm_uid=1912000 perimeter_launcher n1
    perimeter_vm_uid=1913000 perimeter_launcher n2
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    perimeter_start n2
    customer_user_make
    small_guest_seal counter image
    eventually 60 tc1 n1 -- perimeter_node_serves n1
    eventually 60 tc1 n2 -- perimeter_node_serves n2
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

# The customer, with the defaults of a context from `join`.
joined() {
    local tccpctl=("${tccpctl[@]}" TCCP_DEFAULTS=0.5)

    customer "$@"
}

launch() {
    joined vm launch image --no-network --no-ssh-key --name "$@"
}

# has_fence VM AFTER ON-QUARANTINE
has_fence() {
    shown_is "$(customer vm policy show "$1" -o json | jq -r '"\(.after) \(.on_quarantine)"')" "$2 $3"
}

discard() {
    customer vm stop "$@" --force --wait && customer vm delete "$@" --yes
}

web_has() {
    [ "$(perimeter_json "$1" vm get web)" = true ]
}

is_frozen() {
    [ "$(process_field "$(perimeter_qemus "$1")" 1)" = T ]
}

web_makes_progress() {
    local count

    count=$(perimeter_guest_count n1)
    eventually 30 n1 -- counts_above n1 "${count:-0}"
}

@test "after join, a VM gets a day and a pause on quarantine only if its disk is local" {
    launch web --node n1
    has_fence web 1d pause
    launch shared --node n2
    has_fence shared 5m fence
    launch pinned --node n2 --no-migrate --on-quarantine stop
    has_fence pinned 1d stop
    launch brief --node n2 --ephemeral
    has_fence brief 5m fence
    customer vm launch image --name released --node n2 --wait
    has_fence released 5m fence
    discard shared pinned brief released
}

@test "files, policy changes and copies get the right time, and a VM keeps its own" {
    only_with_all
    printf 'name = "db"\nimage = "image"\n' >db.vm
    joined vm apply db.vm
    has_fence db 1d pause
    joined vm apply db.vm -o json | jq -e '.changed | not'
    customer vm apply db.vm -o json | jq -e '.changed | not'
    joined vm stop db --force
    echo 'may-suspend = true' >policy
    customer vm policy set db --policy policy
    has_fence db 1d pause
    joined vm policy set db --on-quarantine fence
    has_fence db 1d fence
    joined vm policy set db --unset on-quarantine
    has_fence db 1d pause
    run ! joined vm policy set db --after 5m
    [[ $output == *"must stay 1d"* ]]
    run -0 joined vm copy db twin --may-migrate --node n2
    [[ $output == *"gets --after 5m"* ]]
    has_fence twin 5m fence
    joined vm stop twin --force
    joined vm copy twin back --node n1
    has_fence back 5m fence
    joined vm rekey db --yes
    has_fence db 1d pause
    launch slow --node n2 --after 1d
    run -0 customer vm disk move slow
    [[ $output == *"keeps its --after of 1d"* ]]
    customer vm delete db twin --yes
    discard back slow
}

@test "a VM with a local disk runs on without its coordinator" {
    local generation

    launch short --node n2 --after 1s
    generation=$(perimeter_json .generation vm get web)
    process_end tc1
    eventually 60 n2 -- is_frozen n2
    web_makes_progress
    perimeter_start tc1
    eventually 60 tc1 n1 -- web_has ".state == \"running\" and .generation > $generation"
    discard short
}

web_is() {
    web_has ".state == \"running\" and .run_condition == \"$1\" and (.detail | test(\"$2\"))"
}

@test "a VM whose QEMU or disk engine hangs is not listed as running, until it recovers" {
    only_with_all
    hang "$(perimeter_qemus n1)"
    eventually 60 n1 -- web_is unresponsive QEMU
    customer vm list | grep '^web  *unresponsive '
    customer vm get web | grep '^NEXT .*vm stop --force'
    customer vm start web --if-needed 2>&1 | grep 'stopped answering'
    has_problem vms-unresponsive
    process_end hang
    eventually 20 n1 -- web_has '.run_condition == null'
    refute has_problem vms-unresponsive
    hang "$(pgrep -P "$(process_pid n1)" -x tccp-disk)"
    eventually 60 n1 -- web_is unresponsive "disk engine"
    process_end hang
    eventually 30 n1 -- web_has '.run_condition == null'
}

@test "a restart that fails is an alert, and is tried again" {
    only_with_all
    mv image away
    process_end n1
    rm -r n1/state/images
    perimeter_start n1
    eventually 60 tc1 n1 -- web_has '.state == "lost" and (.detail | test("image"))'
    has_problem vms-down
    mv away image
    eventually 200 tc1 n1 -- vm_is web running
    refute has_problem vms-down
}

@test "a recovery does not wait for a dead node before it readopts a VM that runs beside its disk" {
    local qemu

    only_with_all
    qemu=$(perimeter_qemus n1)
    perimeter_ctl cluster backup saved
    process_end n2
    wipe tc1
    perimeter_start tc1
    is_ordered tc1 saved
    restores tc1
    eventually 90 tc1 n1 -- vm_is web running
    [ "$(perimeter_qemus n1)" = "$qemu" ]
}

@test "a quarantine of its node pauses that VM at once" {
    perimeter_extend n1 7
    eventually 20 n1 -- is_frozen n1
    vm_is web paused
}

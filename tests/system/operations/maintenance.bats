#!/usr/bin/env bats
# Announced shutdowns of VMs that can neither move nor be suspended.
# The tests build on each other, because they use the same two VMs.
# shellcheck disable=SC2034,SC2154 # The support files set and read the variables.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
    perimeter_accelerator=tcg perimeter_lease=30s
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    perimeter_make 3 1
    for name in tc1 tc2 tc3; do
        perimeter_start $name
    done
    perimeter_bootstrap
    perimeter_enroll
    perimeter_vm_uid=1410000 perimeter_launcher n1
    perimeter_start n1
    customer_user_make
    small_guest_seal idle image
    eventually 60 n1 tc1 -- perimeter_node_serves n1
    eventually 60 tc1 tc2 tc3 -- level_is_final
    customer vm launch "$perimeter/image" --name web --wait
    customer vm launch "$perimeter/image" --name scratch --ephemeral --wait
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

web_is() {
    customer vm get web -o json | jq -e "$1"
}

@test "a drain announces nothing without the option, or with a time that cannot work" {
    run -64 perimeter_ctl node drain n1 --shutdown-at tomorrow
    run -64 perimeter_ctl node drain n1 --shutdown-at 91d
    run -64 perimeter_ctl node drain n1 --grace 1m
    run -1 perimeter_ctl node drain n1
    [[ $output == *--shutdown-at* ]]
    run -1 perimeter_ctl node drain n1 --shutdown-at 2020-01-01
    [[ $output == *'for web: the time of --shutdown-at has passed'* ]]
    web_is '.shutdown == null'
}

@test "the owner sees the announced time, which an ephemeral VM does not get" {
    run -1 perimeter_ctl node drain n1 --shutdown-at 3d
    [[ $output == *'no shutdown is announced for scratch: its disk is ephemeral'* ]]
    customer vm get scratch -o json | jq -e '.state == "running" and .shutdown == null'
    at=$(web_is 'select(.shutdown == "announced").shutdown_at' | tr -d '"')
    [ $((($(date -d "$at" +%s) - $(date +%s) + 1800) / 3600)) = 72 ]
    customer vm get web | grep "^SHUTDOWN "
    TCCP_WIDTH=200 customer vm list | grep "shutdown for maintenance at $at"
    customer status -o json | jq -e 'any(.problems[]; .code == "vms-shutdown-announced")'
    customer events -o json | grep "a shutdown for maintenance was announced: $at"

    # Repeating the command does not move the time.
    customer vm stop scratch --force --yes --wait
    run -2 --separate-stderr perimeter_ctl node drain n1 --shutdown-at 1s -o json
    [ "$(jq -r .empty_at <<<"$output")" = "$at" ]
    run -2 perimeter_ctl node drain n1 --shutdown-at 1s
    [[ $output == *'web keeps its announced time'* ]]
}

@test "uncordoning the node cancels the shutdown, unless it is to be kept" {
    perimeter_ctl node uncordon n1 --keep-shutdowns
    web_is '.shutdown == "announced"'
    perimeter_ctl node uncordon n1
    web_is '.state == "running" and .shutdown == null'
    customer status -o json | jq -e 'all(.problems[]; .code != "vms-shutdown-announced")'
}

@test "the next leader shuts the VM down, and starts it when the node is back" {
    # On a slow machine, the time may come before the drain has returned.
    perimeter_ctl node drain n1 --shutdown-at 2s --grace 1s || [ $? = 2 ]
    perimeter_ctl cluster step-down --wait
    eventually 30 n1 tc1 tc2 tc3 -- web_is '.state == "stopped"'
    perimeter_ctl node drain n1
    web_is '.state == "stopped" and .shutdown == "begun"'
    qemu_count n1 0
    customer vm get web | grep 'starts again'
    web_is '.detail | test("for maintenance")'
    perimeter_ctl node uncordon n1
    eventually 60 n1 tc1 tc2 tc3 -- web_is '.state == "running" and .shutdown == null'
    vm_is scratch stopped
    customer audit verify web
    for kind in announced cancelled begun; do
        customer audit list web -o json | grep "shutdown-$kind"
    done
}

@test "a VM that its owner stops during the maintenance stays stopped" {
    perimeter_ctl node drain n1 --shutdown-at 1s --grace 1s || [ $? = 2 ]
    eventually 30 n1 tc1 tc2 tc3 -- web_is '.state == "stopped"'
    customer vm stop web --yes --wait
    perimeter_ctl node uncordon n1
    web_is '.state == "stopped" and .shutdown == null'
}

@test "a due shutdown waits while another VM keeps the node busy" {
    customer vm start web --wait
    customer vm launch "$perimeter/image" --name blocker --ephemeral --wait
    run -1 perimeter_ctl node drain n1 --shutdown-at 1s --grace 1s
    eventually 30 tc1 tc2 tc3 -- web_is '.shutdown == "due"'
    # This shows that nothing happens, and the leader checks once a second.
    sleep 2
    run -1 perimeter_ctl node drain n1
    [[ $output == *'web (its shutdown is due, but waits for the other VMs)'* ]]
    web_is '.state == "running" and .shutdown == "due"'
    customer vm stop blocker --force --yes --wait
    perimeter_ctl node drain n1
    web_is '.state == "stopped"'
}

#!/usr/bin/env bats
# What owners and operators can do with a VM that waits for its key share. No service runs until the fifth case.

# shellcheck source=tests/system/share/share.bash
. "$TOP_SRCDIR/tests/system/share/share.bash"

setup_file() {
    perimeter_unshared=yes share_found 989000
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

# waits_on VM NODE
waits_on() {
    perimeter_ctl vm get "$1" -o json | jq -e --arg node "$2" '.share_waiting_node == $node'
}

@test "a waiting launch can be stopped and deleted" {
    customer vm launch image --name early --share --node n1 --no-wait
    eventually 60 n1 tc1 -- waits_on early n1
    customer vm stop early --yes --wait
    perimeter_ctl vm start early --node n1 --no-wait
    eventually 60 n1 tc1 -- waits_on early n1
    customer vm stop early --yes --wait
    customer vm delete early --yes --wait
}

@test "a waiting migration can be cancelled, and the guest keeps running" {
    local qemu

    customer vm launch image --name vault --share --node n1 --may-migrate --may-suspend --wait
    qemu=$(guest_pid vault)
    run -1 customer vm migrate vault --cancel
    [[ $output == *"no migration that is waiting"* ]]
    perimeter_ctl vm migrate vault --no-wait
    eventually 60 n2 tc1 -- waits_on vault n2
    customer vm migrate vault --cancel
    eventually 60 n1 tc1 -- vm_is vault running
    [ "$(guest_pid vault n1)" = "$qemu" ]
}

@test "a drain cancels a waiting migration and suspends the VM, whose resumption then waits" {
    perimeter_ctl vm migrate vault --no-wait
    eventually 60 n2 tc1 -- waits_on vault n2
    perimeter_ctl node drain n1 -o json | jq -e '.suspended == 1'
    perimeter_ctl node uncordon n1
    eventually 60 n1 tc1 -- waits_on vault n1
}

@test "a drain says why a waiting VM stays" {
    run -1 perimeter_ctl node drain n1
    [[ $output == *"vault (it needs its key share, and its owner's tccp-share is not connected)"* ]]
    perimeter_ctl node uncordon n1
}

@test "a first launch and a resumption outlast their agent, and complete when the service starts" {
    customer vm launch image --name first --share --node n1 --no-wait
    eventually 60 n1 tc1 -- waits_on first n1
    agent_restart n1
    service_start
    guest_runs first n1
    guest_runs vault n1
}

service_port() {
    ss -Htnp state established | awk -v owner="pid=$(process_pid share)," 'index($0, owner) { print $3 }' | grep .
}

port_differs_from() {
    [ "$(service_port)" != "$1" ]
}

@test "a service keeps its connection beyond a stranger's minute, but not once its customer is removed" {
    local port

    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "takes two minutes; TCCP_CHECK_LEVEL=all runs it"
    port=$(wait_until 30 service_port)
    # Only the passing of that minute can show that nothing happens.
    sleep 65
    [ "$(service_port)" = "$port" ]
    perimeter_ctl user remove carol --yes
    eventually 90 tc1 share -- port_differs_from "$port"
    perimeter_ctl vm get vault -o json | jq -e '.share_service_connected | not'
}

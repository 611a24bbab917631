#!/usr/bin/env bats
# A customer's VM with a key share, with the service and without it. The operator's commands and those with --no-wait
# never answer for a share, so they show what the service does.
# The tests build on each other, because they follow that VM.

# shellcheck source=tests/system/share/story.bash
. "$TOP_SRCDIR/tests/system/share/story.bash"
# This is longer than a lease, and than the leader waits for the answer to a health check.
outage_s=33
share_store=yes

setup_file() {
    share_found 971000
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

# Each test decides for itself when the service runs.
teardown() {
    service_stop
}

# verdict_is VM VERDICT
verdict_is() {
    [ "$(customer_json '.properties[] | select(.property == "startup-integrity").verdict' vm health "$1")" = "$2" ]
}

# has_received_more NODE COUNT
has_received_more() {
    [ "$(shares_received "$1")" -gt "$2" ]
}

service_is_connected() {
    [ "$(perimeter_json .share_service_connected vm get "$1")" = true ]
}

# Time is the subject of the test that uses this.
has_age() {
    [ $SECONDS -gt "$1" ]
}

@test "three commands give a VM that the coordinator alone cannot open" {
    service_start
    customer vm launch image.raw --name first --share --memory 32M
    guest_runs first
    guest_has_marker first
    run -0 customer vm get first
    echo "$output"
    [[ $output == *"coordinator alone cannot open"* ]]
    [ -z "$(ss -Hlntuxp | grep "pid=$(process_pid share),")" ]
    customer vm stop first --force --yes
}

@test "a launch that waits answers for its own VM, and needs no service" {
    run -0 customer vm launch image --name vault --share --node n1 --wait --after 1s \
        --on-unhealthy startup-integrity=terminate --unknown-is-bad --attest-every 1s
    echo "$output"
    [[ $output == *reboot*tccp-share* || $output == *tccp-share*reboot* ]]
    guest_runs vault n1
    customer vm proof get vault --needs-host-profile
    eventually 30 n1 tc1 -- verdict_is vault healthy
}

@test "a launch that nobody answers says what it waits for, and completes when the service starts" {
    customer vm launch image --name late --share --node n2 --no-wait
    awaits_share late
    refute guest_pid late
    service_start
    guest_runs late n2
    eventually 30 n2 tc1 -- vm_is late running
    eventually 30 n2 tc1 -- refute waits_for_share late
    service_released late n2
    customer vm stop late --force --yes
}

@test "a running guest outlives its agent and its lease without the service, and no health response fires" {
    local qemu renewal

    qemu=$(guest_pid vault)
    agent_restart n1
    renewal=$(perimeter_json .renewal node get n1)
    eventually $((2 * outage_s)) -- has_age $((SECONDS + outage_s))
    node_renewed_after n1 "$renewal"
    guest_runs vault n1
    [ "$(guest_pid vault)" = "$qemu" ]
    refute perimeter_logged n1 vm-fenced
    vm_is vault running
    awaits_share vault
}

@test "a migration waits for the service, and completes when it returns" {
    local count

    count=$(guest_count vault)
    perimeter_ctl vm migrate vault --node n2
    guest_runs vault n1
    service_start
    eventually 60 n1 n2 share -- vm_runs_on vault n2
    [ "$(guest_count vault)" -gt "$count" ]
    service_released vault n2
}

@test "a new agent serves the console, the proof and health checks once the service has answered" {
    local received

    agent_restart n2
    awaits_share vault
    received=$(shares_received n2)
    service_start
    eventually 30 n2 share -- has_received_more n2 "$received"
    service_stop
    customer vm proof get vault --needs-host-profile
    eventually 30 n2 -- console_has vault '^count '
    customer vm attest vault --property startup-integrity
    [ "$(shares_received n2)" = $((received + 1)) ]
}

@test "a running VM gets a data disk and is suspended without the service, which only its resumption needs" {
    local count received

    received=$(shares_received n2)
    customer vm disk add vault data 1M --wait
    count=$(guest_count vault)
    customer vm suspend vault
    eventually 30 n2 -- qemu_count n2 0
    [ "$(shares_received n2)" = "$received" ]
    customer vm resume vault --no-wait
    awaits_share vault
    service_start
    eventually 60 n1 n2 share -- vm_is vault running
    # A guest that had booted again would begin at zero, and could not have reached this count yet.
    [ "$(guest_count vault)" -ge "$count" ]
    guest_runs vault
    [ "$(customer_json 'map(.disk // empty) | join(" ")' vm disk list vault)" = data ]
}

@test "a crashed VM restarts automatically, but only with the service" {
    # A second restart of one VM would be delayed, and the other VM is yet to lose its node.
    customer vm start late
    kill -KILL "$(guest_pid late)"
    awaits_share late
    refute guest_pid late
    service_start
    guest_runs late
    eventually 30 tc1 -- vm_is late running
    customer vm stop late --force --yes
}

@test "a drain says why it cannot move the VM, and moves it when the service returns" {
    local node qemu

    node=$(guest_node vault) qemu=$(guest_pid vault)
    run -1 perimeter_ctl node drain "$node" --timeout 2m
    echo "$output"
    [[ $output == *vault*share* ]]
    [ "$(guest_pid vault "$node")" = "$qemu" ]
    guest_runs vault "$node"
    service_start
    eventually 60 share tc1 -- service_is_connected vault
    perimeter_ctl node drain "$node" --timeout 2m
    [ "$(guest_node vault)" != "$node" ]
    guest_runs vault
    perimeter_ctl node uncordon "$node"
}

@test "after its node's reboot, the VM stays down until the service answers" {
    node_reboot "$(guest_node vault)"
    awaits_share vault
    refute guest_pid vault
    service_start
    guest_runs vault
    eventually 30 tc1 -- vm_is vault running
}

@test "losing the service's key loses no data" {
    customer vm stop vault --force --yes
    rm -r carol/.local/state/tccp/*.share
    service_start
    customer vm start vault --no-wait
    customer vm share answer vault
    guest_runs vault
    guest_has_marker vault
    customer vm stop vault --force --yes
    # A copy gets a share for the new key, so the service can answer for it again.
    share_tool key >service.pub
    customer vm copy vault heir --share-key service.pub --no-wait
    guest_runs heir
    service_released heir "$(guest_node heir)"
}

#!/usr/bin/env bats
# An ordinary member's state goes back to an earlier copy, while the nodes keep their registrations and their VMs.
# Each VM is named after what the state forgets, and its guest counts its boots on its disk.
# The tests build on each other, because they all look at the same rollback.
# network: its own
# shellcheck disable=SC2034,SC2154 # The support files set and read the variables.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
    perimeter_lease=120s perimeter_accelerator=tcg perimeter_networks='"lan=br0"'
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
}

setup_file() {
    local name uid=1970000

    load_support
    perimeter_begin
    perimeter_make 1 2
    cd "$perimeter" || return
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    ip link add br0 up type bridge
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.20/24
    for name in n1 n2; do
        perimeter_vm_uid=$((uid += 1000)) perimeter_launcher $name
        perimeter_start $name
    done
    customer_user_make
    for name in bob dan; do
        perimeter_step perimeter_tool user new $name --no-passphrase --out $name.key
    done
    small_guest_seal booter image
    for name in n1 n2; do
        eventually 60 $name tc1 -- perimeter_node_serves $name
    done
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return
}

# has_booted VM COUNT
has_booted() {
    [ "$(customer vm log "$1" | grep -ao 'count [0-9]*' | tail -n 1)" = "count 00000$2" ]
}

# shows VM FILTER
shows() {
    customer vm get "$1" -o json | jq -e "$2"
}

stop() {
    customer vm stop "$1" --force --yes --wait
}

state_save() {
    process_signal tc1 -STOP
    cp -a tc1/state saved
    process_signal tc1 -CONT
}

# From here on, the owner works on a machine that remembers nothing.
state_return() {
    process_signal tc1 -KILL
    process_end tc1
    rm -r tc1/state .local/state/tccp
    mv saved tc1/state
    perimeter_start tc1
    eventually 60 tc1 -- customer user enroll --wait
}

@test "the state forgets starts, an end, a migration, a firewall and a new owner" {
    for name in start end migrate; do
        customer vm launch image --name $name --node n1 --may-migrate --wait
        eventually 30 n1 -- has_booted $name 1
    done
    customer vm launch image --name settings --node n1 --network lan --allow tcp/22 --wait
    customer vm disk add start data 1M --wait
    stop start
    state_save
    customer vm start start --node n2 --wait
    eventually 30 n2 -- has_booted start 2
    stop end
    customer vm start end --node n1 --wait
    eventually 30 n1 -- has_booted end 2
    stop end
    customer vm migrate migrate --node n2 --wait
    customer vm allow settings tcp/8080 --wait
    customer vm owner add settings bob.key.pub --role viewer
    state_return
}

@test "a VM whose start was forgotten is listed as running, proves the rollback, and keeps its writes" {
    eventually 60 tc1 n2 -- vm_is start running
    has_booted start 2
    shown_is "$(customer vm proof get start --wait -o json | jq -r .rollback)" suspected
    run -0 stop start
    [[ $output != *"without closing its disk"* ]]
    customer vm start start
    eventually 30 tc1 n1 n2 -- has_booted start 3
    customer audit verify start
}

@test "a VM whose end was forgotten is listed as lost, and starts again" {
    eventually 60 tc1 n1 -- vm_is end lost
    # The forgotten run has written to the disk, and only an owner can accept that.
    run -3 customer vm start end --node n1 --wait
    customer vm disk accept end --yes
    customer vm start end --node n1
    eventually 30 n1 -- has_booted end 3
}

@test "a VM whose migration was forgotten is found on its destination" {
    eventually 60 tc1 n1 n2 -- shows migrate '.state == "running" and .generation > 2'
    shown_is "$(perimeter_json .node vm get migrate)" n2
    customer vm migrate migrate --node n1 --wait
    has_booted migrate 1
}

@test "the agent gives back the owners, and takes the next firewall" {
    eventually 60 tc1 n1 -- shows settings '.firewall_partial and .owners_condition == null'
    [ "$(customer vm owner list settings -o json | jq length)" = 2 ]
    customer vm allow settings tcp/9090 --wait --timeout 30s
    nft list ruleset | grep 'dport 9090'
}

has_conflict() {
    [[ $(customer vm owner list settings 2>&1) == *"keeps a list that the coordinator has lost"* ]]
}

@test "an owner list that reuses a number is pending until the agent has a later one" {
    state_save
    customer vm owner add settings dan.key.pub --role viewer
    pkill -STOP -P "$(process_pid n1)" -x nodeagent
    state_return
    run -6 customer vm owner remove settings bob.key.pub --timeout 2s
    pkill -CONT -P "$(process_pid n1)" -x nodeagent
    eventually 60 tc1 n1 -- has_conflict
    shows settings '.owners_condition == "pending"'
    customer vm owner remove settings bob.key.pub
    shows settings '.owners_condition == null'
}

is_later_than() {
    [ "$(date +%s)" -gt "$1" ]
}

admits_port() {
    nft list ruleset | grep "dport $1"
}

@test "a firewall that is set before the node reconnects replaces the forgotten one" {
    local forgotten_s

    state_save
    customer vm allow settings tcp/7070 --wait
    forgotten_s=$(date +%s)
    pkill -STOP -P "$(process_pid n1)" -x nodeagent
    state_return
    eventually 5 -- is_later_than "$forgotten_s"
    customer vm allow settings tcp/6060
    pkill -CONT -P "$(process_pid n1)" -x nodeagent
    eventually 60 tc1 n1 -- admits_port 6060
    refute admits_port 7070
}

# snapshot_create NAME: prints its number.
snapshot_create() {
    customer vm snapshot create end "$1" -o json | jq -e .number
}

@test "a forgotten snapshot is set aside and can be rescued, and a deleted one is erased" {
    local disk forgotten forgotten_s deleted

    disk=$(vm_id end)
    state_save
    forgotten=$(snapshot_create forgotten)
    forgotten_s=$(date +%s)
    state_return
    eventually 5 -- is_later_than "$forgotten_s"
    deleted=$(snapshot_create deleted)
    customer vm snapshot delete end deleted --yes
    eventually 30 tc1 n1 n2 -- test ! -e "shared/$disk/$deleted.tree" -a ! -e "shared/$disk/$forgotten.tree"
    [ "$(find shared/set-aside -name '*.tree')" = "shared/set-aside/$disk/0.tree" ]
    eventually 90 tc1 n1 n2 -- lists_copy set-aside
    customer vm rescue "shared/set-aside/$disk" --image image --out rescued
    customer image verify rescued
}

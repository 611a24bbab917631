#!/usr/bin/env bats
# Each party is killed at each step of a policy change, or of the first start under it. Afterwards the change must have
# happened exactly once and as a whole, and the node must prove it. Each test can run alone.
# shellcheck disable=SC2154,SC2034 # The support files set and read the variables.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/vms/vm_policy.bash
    . "$TOP_SRCDIR/tests/system/vms/vm_policy.bash"
    perimeter_lease=19s
    perimeter_accelerator=tcg
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    cluster_with_launchers 893000
    cd "$perimeter" || return
    idle_customer_make
    customer vm launch image --name web0 --node n1 --wait -o json | jq -er .vm >vm
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
    vm=$(cat vm)
    number=$(perimeter_json .policy_number vm get "$vm")
    vm_halt "$vm"
}

change() {
    customer vm policy set "$vm" --name "web$number" --max-pause "$((number + 100))ms" --timeout 60s
}

is_changed() {
    shows ".policy_number == $number" vm policy show "web$number"
}

runs_changed() {
    customer vm start "$vm" --if-needed --wait --timeout 20s || return
    shows ".policy_number == $number" vm proof get "$vm"
}

# change_killed_at CALL STEP
change_killed_at() {
    local tccpctl=(strace -o /dev/null -e "trace=$1" -e "inject=$1:signal=KILL:when=$2" "${tccpctl[@]}")

    change
}

@test "a client that is killed at any write or sync repeats its command" {
    local call step before=0 after=0

    for call in write fsync; do
        for ((step = 1; ; step++)); do
            number=$((number + 1))
            run change_killed_at $call $step
            [ "$status" != 0 ] || break
            [ "$status" = 137 ]
            if vm_is "web$number" stopped; then after=$((after + 1)); else before=$((before + 1)); fi
            change
            is_changed
        done
    done
    echo "# $before kills before the commit, and $after after it" >&3
    [ $before -gt 0 ]
    [ $after -gt 0 ]
    runs_changed
}

@test "one command makes one change, at whichever write the leader is killed" {
    local step name pid

    for ((step = 1; ; step++)); do
        number=$((number + 1))
        eventually 30 tc1 tc2 tc3 -- digests_agree
        name=$(leader)
        pid=$(process_pid "$name")
        doom "$pid" write $step
        change
        if escapes_doom "$pid"; then break; fi
        process_end "$name"
        perimeter_start "$name"
        is_changed
    done
    echo "# $((step - 1)) kills" >&3
    [ $step -gt 3 ]
    eventually 60 n1 -- runs_changed
}

@test "a change outlasts the death of all members" {
    local name

    number=$((number + 1))
    change
    for name in tc1 tc2 tc3; do
        process_signal $name -KILL
    done
    for name in tc1 tc2 tc3; do
        process_end $name
        perimeter_start $name
    done
    eventually 60 tc1 n1 -- runs_changed
    customer audit verify "$vm"
}

agent_pid() {
    pgrep -P "$(process_pid n1)" -x nodeagent
}

node_restart() {
    process_end n1
    : >"$run/n1.log"
    perimeter_start n1
    eventually 30 n1 -- perimeter_logged n1 registered
    eventually 30 n1 -- perimeter_node_serves n1
}

# starts_despite_kills COMMAND...: the command prints the pid of the victim.
starts_despite_kills() {
    local step pid

    for ((step = 1; ; step++)); do
        number=$((number + 1))
        change
        node_restart # The launcher would wait longer after each death of its agent.
        pid=$("$@")
        doom "$pid" sendmsg $step
        customer vm start "$vm"
        eventually 60 n1 -- has_started_or_died "$pid"
        if escapes_doom "$pid"; then break; fi
        process_alive n1 || node_restart
        eventually 90 n1 -- runs_changed
        qemu_count n1 1
        refute grep "another policy change" "$run/n1.log"
        vm_halt "$vm"
    done
    echo "# $((step - 1)) kills" >&3
    [ $step -gt 2 ]
}

has_started_or_died() {
    ! pid_alive "$1" || vm_is "$vm" running
}

@test "the VM starts under its change, at whichever message the agent is killed" {
    starts_despite_kills agent_pid
}

@test "the VM starts under its change, at whichever message the launcher is killed" {
    starts_despite_kills process_pid n1
}

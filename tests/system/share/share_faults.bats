#!/usr/bin/env bats
# Each party of a share's release is killed at each step, services compete, and a TPM is slow. Launches have --no-wait,
# and the operator starts and moves VMs, because an owner's waiting command would answer for the share itself.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

# shellcheck source=tests/system/share/story.bash
. "$TOP_SRCDIR/tests/system/share/story.bash"
share_members=3
share_before_start=tpms_relay
perimeter_lease=30s
steps=(ask quote evidence activation)

# The commands of each node's TPM are listed in $run/NODE-tpm.log.
tpms_relay() {
    local name

    for name in n1 n2; do
        process_start $name-tpm "$TOP_SRCDIR/tests/support/tools/slow_tpm.py" tss "$perimeter/$name/tpm" \
            "$perimeter/tpm/$name/sock"
        sed -i "s,^tcti = .*,tcti = \"swtpm:path=$perimeter/$name/tpm\"," $name/nodeagent.conf
        eventually 30 $name-tpm -- test -S $name/tpm || return
    done
}

setup_file() {
    [ "$(id -u)" = 0 ] || return 0
    share_found 974000
    customer vm launch image --name vault --share --node n1
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

teardown() {
    touch enough
    tpms_release
    service_stop
    service=second service_stop
}

# tpm_delay NODE delay|COMMAND MILLISECONDS
tpm_delay() {
    echo "$3" >"$1/setting" && mv "$1/setting" "$1/tpm.$2"
}

tpms_release() {
    rm -f n[12]/tpm.{delay,Quote,ActivateCredential}
}

# tpm_count NODE COMMAND
tpm_count() {
    awk -v name="$2" '$1 == name { count++ } END { print count + 0 }' "$run/$1-tpm.log"
}

# tpm_count_exceeds NODE COMMAND COUNT
tpm_count_exceeds() {
    [ "$(tpm_count "$1" "$2")" -gt "$3" ]
}

service_has_unread_bytes() {
    ss -Htnp | awk -v owner="pid=$(process_pid share)," 'index($0, owner) && $2 > 0 { found = 1 } END { exit !found }'
}

# release_stall NODE STEP [VM]: lets the release to a waiting node get as far as that step.
release_stall() {
    local command=Quote count

    awaits_share "${3:-vault}"
    [ "$2" != ask ] || return 0
    [ "$2" != activation ] || command=ActivateCredential
    # A renewal that is not yet due cannot be mistaken for the service's quote.
    [ $command != Quote ] || eventually 60 "$1" -- node_renewed_after "$1" "$(perimeter_json .renewal node get "$1")"
    count=$(tpm_count "$1" $command)
    tpm_delay "$1" $command 3600000
    service_start
    eventually 60 "$1" share -- tpm_count_exceeds "$1" $command "$count"
    [ "$2" = evidence ] || return 0
    process_signal share -STOP
    tpms_release
    eventually 30 "$1" share -- service_has_unread_bytes
}

# kill_and_revive service|agent|leader NODE
kill_and_revive() {
    local leading

    case $1 in
    service)
        ! process_alive share || process_signal share -KILL
        service_stop
        ;;
    agent)
        kill -KILL "$(pgrep -P "$(process_pid "$2")" -x nodeagent)"
        ;;
    leader)
        leading=$(leader)
        process_signal "$leading" -KILL
        process_end "$leading"
        eventually 60 tc1 tc2 tc3 -- others_lead "$leading"
        perimeter_start "$leading"
        ;;
    esac
    tpms_release
    process_alive share || service_start
    process_signal share -CONT
    eventually 60 tc1 tc2 tc3 -- cluster_is_whole
}

vm_stop() {
    customer vm stop vault --force --yes --if-needed
}

# launches_despite VICTIM: each step has a VM of its own, because a VM's second automatic restart would be delayed.
launches_despite() {
    local step

    for step in "${steps[@]}"; do
        echo "killing the $1 at the $step"
        service_stop
        eventually 60 n2 -- perimeter_node_serves n2
        customer vm launch image --name "$1-$step" --share --node n2 --no-wait
        release_stall n2 "$step" "$1-$step"
        kill_and_revive "$1" n2
        eventually 120 n1 n2 share tc1 tc2 tc3 -- vm_is "$1-$step" running
        guest_runs "$1-$step"
        customer vm proof get "$1-$step" --needs-host-profile
        customer vm stop "$1-$step" --force --yes
    done
}

has_settled() {
    vm_runs_on vault n1 || vm_runs_on vault n2
}

# migrates_despite VICTIM: only a destination that loses its agent may give the migration up.
migrates_despite() {
    local step source destination count

    for step in "${steps[@]}"; do
        echo "killing the $1 at the $step"
        service_stop
        source=$(guest_node vault) destination=n1 count=$(guest_count vault)
        [ "$source" = n2 ] || destination=n2
        eventually 60 $destination -- perimeter_node_serves $destination
        perimeter_ctl vm migrate vault --node $destination
        release_stall $destination "$step"
        guest_runs vault "$source"
        kill_and_revive "$1" $destination
        eventually 120 n1 n2 share tc1 tc2 tc3 -- has_settled
        [ "$1" = agent ] || vm_runs_on vault $destination
        [ "$(guest_count vault)" -gt "$count" ]
        guest_runs vault
    done
}

@test "a launch completes although the service is killed at each step" {
    launches_despite service
}

@test "a launch completes although the agent is killed at each step" {
    launches_despite agent
}

@test "a launch completes although the leader is killed at each step" {
    launches_despite leader
}

@test "a migration completes although the service is killed at each step" {
    migrates_despite service
}

@test "the guest runs on although the destination's agent is killed at each step" {
    migrates_despite agent
}

@test "a migration completes although the leader is killed at each step" {
    migrates_despite leader
}

@test "two copies of the service run at once, and either one is enough" {
    local name

    # The second copy is on another machine, which has only the context and the service's key.
    mkdir -p spare/.config/tccp spare/.local/state/tccp
    cp carol/.config/tccp/config spare/.config/tccp
    cp -rp carol/.local/state/tccp/*.share spare/.local/state/tccp
    rm -f spare/.local/state/tccp/*.share/log
    service_start
    user=spare service=second service_start
    for name in none share second; do
        vm_stop
        [ $name = none ] || process_signal $name -STOP
        perimeter_ctl vm start vault --node n1 --wait --timeout 2m
        guest_runs vault n1
        [ $name = none ] || process_signal $name -CONT
    done
    user=spare service_released vault n1
}

@test "a copy that hangs in the middle of a release does not hold up another" {
    vm_stop
    perimeter_ctl vm start vault --node n1
    release_stall n1 evidence
    user=spare service=second service_start
    eventually 120 n1 second -- vm_is vault running
    guest_runs vault n1
}

@test "a node with a slow TPM keeps its lease while it is challenged without pause" {
    local registration quotes number pids=()

    registration=$(perimeter_json .registration node get n2)
    for number in 1 2 3 4 5 6; do
        customer vm launch image --name slow$number --share --node n2 --no-wait
        awaits_share slow$number
    done
    tpm_delay n2 delay 100
    tpm_delay n2 Quote 1000
    quotes=$(tpm_count n2 Quote)
    rm -f enough
    for number in 1 2 3 4 5 6; do
        restarts_until_told slow$number 3>&- &
        pids+=($!)
    done
    # The lease is renewed after each third of it, so these four renewals outlast a whole one.
    for number in 1 2 3 4; do
        eventually 60 n2 -- node_renewed_after n2 "$(perimeter_json .renewal node get n2)"
    done
    touch enough
    tpms_release
    for number in "${pids[@]}"; do
        wait "$number"
    done
    echo "the TPM has made $(($(tpm_count n2 Quote) - quotes)) quotes"
    tpm_count_exceeds n2 Quote $((quotes + 8))
    [ "$(perimeter_json .registration node get n2)" = "$registration" ]
    node_is n2 live
}

# Each of these commands challenges the node by itself.
restarts_until_told() {
    until [ -e enough ]; do
        customer vm stop "$1" --force --yes --if-needed && customer vm start "$1" --node n2 --timeout 5m || return
    done
}

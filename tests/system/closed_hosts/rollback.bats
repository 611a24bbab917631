#!/usr/bin/env bats
# The operator restarts three closed members, cuts their power, and puts copies of their drives back.
# The tests build on each other: one perimeter and one VM, which sits in its BIOS, live through all of them.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/closed_hosts/closed_member.bash
    . "$TOP_SRCDIR/tests/system/closed_hosts/closed_member.bash"
    perimeter_lease=120s perimeter_accelerator=tcg
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    closed_make 3
    cd "$perimeter" || return
    closed_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_vm_uid=1870000 perimeter_launcher n1
    perimeter_start n1
    customer_user_make
    truncate -s 1M empty.raw
    perimeter_step customer image seal empty.raw --out image --vcpu 1 --memory 32M --no-kernel-profile
    eventually 60 tc1 n1 -- perimeter_node_serves n1
    perimeter_step customer vm launch image --name web --wait
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
    raft=volume/tcd/raft
}

suspicion_count() {
    customer audit list web --kind rollback-suspected -o json | jq -e length
}

operator_is_refused() {
    [[ $(perimeter_ctl vm resume web --accept-replay 2>&1) == *"only an owner"* ]]
}

# are_intact MEMBER...
are_intact() {
    local name

    for name in "$@"; do
        says "$name" log-intact
    done
    eventually 60 "$@" -- customer vm list
}

# copy_drive MEMBER COPY: the member is frozen, so that the copy is one that a power cut could leave.
copy_drive() {
    process_signal "$1" -STOP
    eventually 10 "$1" -- put_back "$1/drive" "$2"
    process_signal "$1" -CONT
    rm "$2/mounted"
}

# The node may not have found the new leader yet.
resumes() {
    eventually 60 tc1 n1 -- customer vm resume web "$@"
    eventually 60 tc1 n1 -- vm_is web running
}

@test "after a rollback, saved memory resumes again only with an owner's consent" {
    customer vm suspend web --wait
    copy_drive tc1 suspended
    cp -a n1/state/disks disks
    customer vm resume web --wait
    customer vm stop web --force --yes --wait
    power_cut tc1
    process_end n1
    put_back suspended tc1/drive
    put_back disks n1/state/disks
    closed_start tc1
    perimeter_start n1
    eventually 60 tc1 n1 -- perimeter_logged tc1 ' registered '
    eventually 60 tc1 n1 -- perimeter_node_serves n1
    run ! customer vm resume web -q
    [[ $output == *--accept-replay* ]]
    [[ $output == *"warning: the coordinator may have been rolled back"* ]]
    [[ $(customer vm get web -o json) == *"vm resume web --accept-replay"* ]]
    eventually 60 tc1 n1 -- operator_is_refused
    [[ $(customer status -o json | jq -r .rollback_suspected_at) == 2* ]]
    [ "$(suspicion_count)" = 1 ]
    resumes --accept-replay
}

@test "an owner's commands warn of lost entries until the owner removes the evidence" {
    run -0 --separate-stderr customer vm list -q -o name
    # shellcheck disable=SC2154 # bats sets it
    [[ $stderr == *"warning: the audit log"*.head.lost* ]]
    rm .local/state/tccp/*.head.lost
    run -0 customer vm suspend web --wait
    [[ $output != *warning* ]]
}

@test "a new client sees the rollback in the proof of an older VM, and one of release 0.4 still gets its proof" {
    local old=$TOP_BUILDDIR/releases/6cb373a0/build/cli/tccpctl

    resumes
    rm -r .local/state/tccp
    customer user enroll --wait
    run -0 --separate-stderr customer vm proof get web --wait -q -o json
    [ "$(jq -r .rollback <<<"$output")" = suspected ]
    [ "$(jq -r .rollback_suspected_at <<<"$output")" = "$(customer vm get web -o json | jq -r .rollback_suspected_at)" ]
    [[ $stderr == *"web may have lost changes"* ]]
    if [ -x "$old" ]; then
        tool=$old customer vm proof get image/web.launch
        [ "$(customer vm proof verify image/web.proof -o json | jq -r '.[0].rollback')" = unknown ]
    fi
    customer vm suspend web --wait
}

@test "a clean restart raises no suspicion, unless the log is shorter than at the stop" {
    process_end tc1
    cp -a tc1/drive stopped
    closed_start tc1
    are_intact tc1
    copy_drive tc1 early
    resumes
    [ "$(suspicion_count)" = 1 ]
    process_end tc1
    cp -a tc1/drive latest
    put_back early tc1/drive
    cp "latest/$raft"/{number,stopped} "tc1/drive/$raft"
    closed_start tc1
    says tc1 "joining-again.*has acknowledged are missing"
    power_cut tc1
}

@test "the copy of a clean stop serves for one start only" {
    put_back stopped tc1/drive
    closed_start tc1
    says tc1 "joining-again.*older copy"
    power_cut tc1
    put_back latest tc1/drive
    cp "stopped/$raft/stopped" "tc1/drive/$raft"
    closed_start tc1
    are_intact tc1
    [ "$(suspicion_count)" = 2 ]
}

@test "a VM that has run through a suspicion is suspended and resumed as usual" {
    eventually 60 tc1 n1 -- perimeter_logged tc1 " launched "
    customer vm suspend web --wait
    resumes
}

@test "power cuts of one member at a time raise no suspicion" {
    local old before

    closed_start tc2 tc3
    for _ in 1 2; do
        eventually 60 tc1 tc2 tc3 -- cluster_is_whole
        are_intact tc1 tc2 tc3
        before=$(suspicion_count)
        old=$(leader)
        power_cut "$old"
        eventually 60 tc1 tc2 tc3 -- customer vm list
        [ "$(suspicion_count)" = "$before" ]
        closed_start "$old"
    done
}

@test "a majority that needs a member whose power was cut raises a suspicion" {
    local before

    are_intact tc1 tc2 tc3
    before=$(suspicion_count)
    process_end tc3
    power_cut tc2
    process_end tc1
    closed_start tc2 tc3
    are_intact tc2 tc3
    [ "$(suspicion_count)" -gt "$before" ]
}

#!/usr/bin/env bats
# Policy changes of VMs that release 14f753e launched, through an upgrade, a rotation and a recovery.
# The tests build on each other: one perimeter lives through all of them.
# network: its own
# shellcheck disable=SC2154,SC2034 # The support files set and read the variables.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/vms/vm_policy.bash
    . "$TOP_SRCDIR/tests/system/vms/vm_policy.bash"
    # shellcheck source=tests/system/recovery/cluster_backup.bash
    . "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
    perimeter_lease=30s
    perimeter_accelerator=tcg
    first_uid=888000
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
    policy_perimeter_make
    customer vm launch image --name web --node n1 --network lan --wait
    ssh-keygen -q -t ed25519 -N '' -C old -f old
    customer vm launch image --name db --node n1 --ssh-key old.pub --wait
    customer vm launch image --name job --node n1 --ephemeral --wait
    vm_halt web
    vm_halt db
    vm_halt job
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

node_upgrade() {
    process_end "$1"
    node_start "$1"
    eventually 30 "$1" -- node_has "$1" '.guest_version >= 3'
}

@test "a change waits for the upgrade of the coordinator, and of the node that has the disk" {
    fails_with "earlier release" customer vm policy set web --may-migrate
    process_end tc1
    perimeter_start tc1
    eventually 30 tc1 -- shows '.level >= 7' status
    fails_with "upgrade the node" customer vm policy set web --may-migrate
    node_upgrade n1
    fails_with "too old for --tokens" customer vm policy set web --tokens startup-integrity
    customer vm policy set web --may-migrate
}

@test "a changed VM avoids the older node, and is drained once that is upgraded" {
    programs=$release/build customer vm start web --wait
    programs=$release/build customer vm log web
    programs=$release/build run -3 customer vm proof get web
    fails_with "too old" perimeter_ctl vm migrate web --node n2
    node_upgrade n2
    perimeter_ctl node drain n1
    perimeter_ctl node uncordon n1
    runs_on web n2
    shows '.policy_number == 1' vm proof get image/web.launch --wait
}

@test "a change outlasts a rotation, and a VM of an earlier epoch can change" {
    epoch_sign 2
    rotation_begin
    endorse request
    rotation_complete
    eventually 60 n2 tc1 -- shows '.policy_number == 1' vm proof get web
    vm_halt web
    customer vm policy set web --name shop
    customer vm start shop --wait
}

@test "a recovery keeps the changes in its backup, and stops VMs whose change it has forgotten" {
    local qemu

    qemu=$(perimeter_qemus n2)
    perimeter_ctl cluster backup saved
    customer vm policy set job --on-lost-lease stop
    customer vm start job --node n1 --wait
    ssh-keygen -q -t ed25519 -N '' -C new -f new
    customer vm policy set db --may-migrate --network dmz --ssh-key new.pub
    customer vm start db --wait
    customer vm migrate db --wait
    wipe tc1
    perimeter_start tc1
    is_ordered tc1 saved
    restores tc1
    eventually 120 n2 tc1 -- shows '.policy_number == 2' vm proof get shop
    eventually 60 n2 tc1 -- shows '.state == "stopped" and (.detail // "" | test("policy"))' vm get db
    eventually 60 n1 tc1 -- shows '.state == "stopped" and (.detail // "" | test("policy"))' vm get job
    [ "$(perimeter_qemus n2)" = "$qemu" ]
    fails_with "latest policy change is missing" perimeter_ctl vm start db
    shows '.next | test("owner runs `(tccpctl )?vm policy set db`$")' vm get db
}

@test "the client refuses a coordinator that withholds a change, and the proof of a lower number" {
    shows '.next | test("owner runs `tccpctl vm policy set job`$")' vm get job
    run -3 customer vm policy show job
    run -3 customer vm start job
    run -3 customer vm export db exported --image image
    perimeter_ctl vm start job --wait
    run -3 customer vm start job --if-needed --wait
    run -3 customer vm proof get image/job.launch --wait
    [[ $output == *"has policy number 0, but an owner has signed number 1"* ]]
    vm_halt job
}

@test "the owner signs a forgotten change again" {
    mv .local/state/tccp/policies elsewhere
    fails_with "the machine that made that change" customer vm policy set db
    fails_with "may have removed SSH keys" customer vm policy set db --yes
    mv elsewhere .local/state/tccp/policies
    shows '.policy_number == 2 and .may_migrate and .networks == ["dmz"] and .ssh_key_names == ["new"]' vm policy set db
    customer vm start db --wait
    runs_on db n2
    shows '.policy_number == 2 and .on_lost_lease == "stop"' vm policy set job
    customer vm start job --wait
    shows '.policy_number == 2' vm proof get image/job.launch
}

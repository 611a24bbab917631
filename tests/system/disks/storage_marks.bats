#!/usr/bin/env bats
# Storage that is not mounted: three members, two nodes with launchers, real QEMU. Each directory of a node is a mount
# point, on which a part of volumes/ is mounted or not. The tests of this file build on each other.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
    perimeter_accelerator=tcg
    perimeter_unshared=yes
}

setup_file() {
    local name

    load_support
    [ "$(id -u)" = 0 ] || return 0
    cluster_with_launchers 798000
    customer_user_make
    small_guest_seal idle image
    cd "$perimeter" || return
    mkdir -p volumes/{shared,disk,export} n1/{shared,disk,export} n2/shared
    for name in n1/{shared,disk,export} n2/shared; do
        printf '%s-directory = "%s"\n' "${name#*/}" "$perimeter/$name" >>"${name%/*}/nodeagent.conf"
    done
    process_signal n1 -HUP
    process_signal n2 -HUP
}

teardown_file() {
    local name

    load_support
    [ -f "$perimeter_place" ] || return 0
    for name in n1/{shared,disk,export} n2/shared; do
        ! mountpoint -q "$perimeter/$name" || umount --lazy "$perimeter/$name"
    done
    perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

mount_on() {
    mount --bind "volumes/${1#*/}" "$1"
}

mark() {
    "$programs/nodeagent/nodeagent" --config "${1%/*}/nodeagent.conf" --mark-storage "$1"
}

# reports NODE KEYS
reports() {
    eventually 30 "$1" -- node_has "$1" ".state == \"live\" and (.unmarked | join(\" \")) == \"$2\""
}

mount_points_are_untouched() {
    [ -z "$(find "$@" -mindepth 1)" ]
}

@test "no disk and no overlay goes into an empty mount point, and status, node list and the log say why" {
    reports n1 'shared-directory disk-directory'
    reports n2 shared-directory
    run -1 customer vm launch image --name wrong --may-migrate
    [[ $output == *"not mounted or not marked"* ]]
    run -1 customer vm launch image --name wrong --may-migrate --ephemeral
    run -1 customer vm launch image --name wrong --node n1
    mount_points_are_untouched n1/{shared,disk} n2/shared
    # A follower may answer, which can be behind.
    status_says_why() {
        [[ $(perimeter_ctl status 2>&1) == *"not mounted or not marked (2)"*"nodeagent --mark-storage"* ]]
    }
    eventually 30 tc1 tc2 tc3 -- status_says_why
    [ "$(perimeter_json '.[0].unmarked | join(" ")' node list)" = 'shared-directory disk-directory' ]
    perimeter_logged n1 "storage-unavailable key=disk-directory directory=\"$perimeter/n1/disk\""
}

@test "only a directory that exists and is configured can be marked" {
    run -1 mark n1/absent
    [[ $output == *"mount or create"* ]]
    run -1 mark n1/state
    [[ $output == *"does not name n1/state"* ]]
}

@test "new storage is used once it is marked, and one mark serves all nodes that share it" {
    local name

    for name in n1/{shared,disk,export}; do
        mount_on "$name"
        run -0 mark "$name"
        [[ $output == *"marked as ${name#*/}-directory"* ]]
    done
    mark n1/shared
    reports n1 ''
    mount_on n2/shared
    reports n2 ''
    customer vm launch image --name roaming --node n1 --may-migrate --wait
    customer vm launch image --name resident --node n1 --wait
    customer vm stop roaming --force --wait
    customer vm stop resident --force --wait
    [ -d "volumes/shared/$(vm_id roaming)" ]
    [ -d "volumes/disk/$(vm_id resident)" ]
}

@test "directories of an earlier release are marked by the disks in them, also if they are mounted late" {
    eventually 20 n1 -- umount n1/disk
    rmdir volumes/shared/.tccp-shared-shared volumes/disk/.tccp-disks
    process_signal n1 -HUP
    eventually 30 n1 -- test -d volumes/shared/.tccp-shared-shared
    reports n1 disk-directory
    mount_points_are_untouched n1/disk
    mount_on n1/disk
    reports n1 ''
    reports n2 ''
}

@test "no export goes into a mount point that was marked before" {
    eventually 20 n1 -- umount n1/export
    reports n1 export-directory
    run -1 customer vm export resident backup
    [[ $output == *"export-directory is not mounted"* ]]
    mount_points_are_untouched n1/export
    mount_on n1/export
}

@test "a VM that was lost with its node waits for a late mount, and its disk is not called missing" {
    customer vm start resident --wait
    process_signal n1 -KILL
    process_end n1
    umount --lazy n1/disk
    perimeter_start n1
    eventually 30 n1 -- vm_is resident lost
    reports n1 disk-directory
    [[ $(customer vm get resident) == *"not mounted or not marked"*"starts again by itself"* ]]
    mount_points_are_untouched n1/disk
    mount_on n1/disk
    eventually 30 n1 tc1 tc2 tc3 -- vm_is resident running
    customer vm stop resident --force --wait
}

@test "a disk does not count as erased while its directory is not mounted" {
    local id

    id=$(vm_id resident)
    eventually 20 n1 -- umount n1/disk
    reports n1 disk-directory
    customer vm delete resident --yes
    eventually 20 n1 -- node_renewed_after n1 "$(perimeter_json .renewal node get n1)"
    refute perimeter_logged n1 disk-erased
    mount_on n1/disk
    eventually 30 n1 -- test ! -e "volumes/disk/$id"
}

@test "a node that cannot write to its drive raises an alert, and is given no VM until it can" {
    mountpoint -q n1/disk || mount_on n1/disk
    mount -o remount,bind,ro n1/disk
    eventually 60 n1 -- node_has n1 '.drive == "failed"'
    perimeter_logged n1 'drive-failed .*Read-only file system'
    is_alerted() {
        local filter='.problems[] | select(.code == "nodes-drive-failed") | .severity + " " + .next'

        # The agent of a node with VMs logs under its launcher's unit.
        [[ $(perimeter_json "$filter" status) == 'page '*'-u tccp-launcher'* ]]
    }
    eventually 30 tc1 tc2 tc3 -- is_alerted
    run -1 customer vm launch image --name doomed --node n1 --ephemeral
    [[ $output == *'cannot take the VM'* ]]
    mount -o remount,bind,rw n1/disk
    eventually 60 n1 -- customer vm launch image --name doomed --node n1 --ephemeral --dry-run
}

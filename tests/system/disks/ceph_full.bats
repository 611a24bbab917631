#!/usr/bin/env bats
# Operations in a Ceph pool that is full, and on a node that cannot reach it. The tests of this file build on each other.
# network: its own

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/disks/ceph.bash
    . "$TOP_SRCDIR/tests/system/disks/ceph.bash"
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    ceph_cloud_begin 857000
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

pool_fill() {
    ceph_full_at 0.0001
    eventually 60 osd0 -- pool_is_full
}

pool_make_room() {
    ceph_full_at 0.95
    eventually 60 osd0 -- refute pool_is_full
}

pool_has_no_data() {
    ! pool rados ls | grep -q '^rbd_data\.'
}

# The same guest runs on, and has seen no error.
is_unharmed() {
    eventually 90 n1 n2 -- disk_has db '.condition != "waits-for-disk"'
    goes_on db
    [ "$(perimeter_qemus "$(node_of db)")" = "$(<qemu.pid)" ]
    refute log_has db 'I/O error'
}

qemu_note() {
    perimeter_qemus "$(node_of db)" >qemu.pid
}

@test "a drain of a node that has lost Ceph says so, and the guest continues when Ceph is back" {
    local writer

    launch db --may-migrate --may-suspend
    qemu_note
    writer=$(writer_of db)
    kill -STOP "$writer"
    eventually 60 n1 -- waits_because db 'the Ceph pool does not answer'
    fails_with 'the Ceph pool does not answer' perimeter_ctl node drain n1 --timeout 15s
    waits_because db 'the Ceph pool does not answer'
    kill -CONT "$writer"
    perimeter_ctl node uncordon n1
    is_unharmed
}

@test "so does a suspension" {
    local writer

    writer=$(writer_of db)
    kill -STOP "$writer"
    fails_with 'the Ceph pool does not answer' customer vm suspend db --wait
    eventually 60 n1 -- waits_because db 'the Ceph pool does not answer'
    kill -CONT "$writer"
    is_unharmed
}

@test "in a full pool, a snapshot, a restore and a suspension fail with the cause, and the VM is not stopped" {
    committed db >rows.before
    customer vm snapshot create db before
    pool_fill
    eventually 120 n1 -- waits_because db 'the Ceph pool is full'
    fails_with 'the Ceph pool is full' customer vm snapshot create db live
    fails_with 'the Ceph pool is full' customer vm snapshot restore db before --yes
    fails_with 'the Ceph pool is full' customer vm disk add db extra 64M --wait
    fails_with 'the Ceph pool is full' customer vm suspend db --wait
    pool_make_room
    is_unharmed
    customer vm disk remove extra --yes --erase-now
}

@test "a VM is not stopped to restore a snapshot that is gone" {
    local number

    number=$(customer vm snapshot create db gone -o json | jq .number)
    pool rbd snap rm --no-progress "$(vm_id db)@$number"
    fails_with 'not in the Ceph pool' customer vm snapshot restore db gone --yes
    is_unharmed
    customer vm snapshot delete db gone --yes
}

@test "a snapshot without its object map, as release 0.4 took them in a full pool, is restored" {
    pool rados rm "$(pool rados ls | grep '^rbd_object_map\..*\.')"
    customer vm snapshot restore db before --yes --wait
    boots_with db "$(<rows.before)"
}

@test "a snapshot of a stopped VM fails in a full pool and leaves nothing, and snapshots can be deleted there" {
    customer vm stop db --wait
    pool_fill
    fails_with 'the Ceph pool is full' customer vm snapshot create db cold
    customer vm snapshot delete db before --yes
    eventually 60 n1 n2 -- rbd_snapshots_count "$(vm_id db)" 0
    pool_make_room
}

@test "a deleted disk gives way when the pool is full, and one that is deleted there is erased" {
    local image

    image=$(vm_id db)
    launch old --may-migrate
    customer vm stop old --force --wait
    customer vm delete old --yes
    eventually 60 n1 n2 -- has_deleted_image
    pool_fill
    eventually 90 n1 n2 -- pool_holds "$image"
    customer vm delete db --yes
    eventually 60 n1 n2 -- pool_holds ''
    pool_has_no_data
    pool_make_room
}

has_deleted_image() {
    pool rbd ls | grep -q '^deleted\.'
}

# Release 0.4 did not create the object that librbd needs for a removal.
@test "an image that Ceph cannot remove from a full pool is emptied, and counts as erased only once it is gone" {
    launch last --may-migrate
    customer vm stop last --force --wait
    pool rados rm rbd_trash
    pool_fill
    customer vm delete last --yes --erase-now
    eventually 60 n1 n2 -- pool_has_no_data
    customer vm list --all | grep 'erased as soon as'
    pool_make_room
    eventually 60 n1 n2 -- pool_holds ''
}

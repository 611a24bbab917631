#!/usr/bin/env bats
# Operations on a shared directory whose drive is full. The tests of this file build on each other.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/system/disks/database.bash
    . "$TOP_SRCDIR/tests/system/disks/database.bash"
    perimeter_accelerator=tcg
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_unshared=yes cluster_with_launchers 859000
    cd "$perimeter" || return
    mount -t tmpfs -o size=256M,mode=700 disks shared
    nodes_share yes
    customer_user_make
    image_make
}

teardown_file() {
    load_support
    [ -f "$perimeter_place" ] || return 0
    umount --lazy "$perimeter/shared" || true # It is not mounted where the setup failed early.
    perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

drive_fill() {
    dd if=/dev/zero of=shared/filler bs=1M status=none 2>/dev/null || true # It ends with the space.
}

# snapshot_file NAME KIND
snapshot_file() {
    echo "shared/$(vm_id db)/$(customer vm snapshot list db -o json | jq ".[] | select(.name == \"$1\") | .number").$2"
}

@test "a snapshot that has lost its head, or has no space, neither stops the VM nor touches its disk" {
    local generation row name

    launch db --may-migrate
    generation=$(perimeter_json .generation vm get db)
    customer vm snapshot create db emptied
    truncate -s 0 "$(snapshot_file emptied tree)"
    customer vm snapshot create db large
    # This stands for data that the guest has discarded since.
    fallocate --keep-size --length 128M "$(snapshot_file large data)"
    drive_fill
    fails_with 'empty or damaged' customer vm snapshot restore db emptied --yes
    fails_with 'MiB more' customer vm snapshot restore db large --yes
    [ "$(perimeter_json .generation vm get db)" = "$generation" ]

    row=$(committed db)
    customer vm stop db --force --wait
    for name in emptied large; do
        customer vm snapshot restore db $name --yes
        fails_with 'the snapshot' customer vm start db --wait
        customer vm snapshot cancel-restore db
    done
    rm shared/filler
    customer vm start db --wait
    boots_with db "$row"
}

@test "a launch on a drive without a free inode does not ask for files to be restored" {
    mount -o remount,nr_inodes="$(df --output=iused shared | tail -n 1 | xargs)" shared
    fails_with storage-unavailable customer vm launch image --name new --may-migrate --wait
    mount -o remount,nr_inodes=1000 shared
}

#!/usr/bin/env bats
# Operations and placement with a drive that is full. The tests of this file build on each other.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/system/disks/database.bash
    . "$TOP_SRCDIR/tests/system/disks/database.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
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

@test "a guest that waits for its disk is shut down only by force, or with a warning" {
    local generation verb

    generation=$(perimeter_json .generation vm get db)
    drive_fill
    eventually 120 n1 -- disk_has db '.condition == "waits-for-disk"'
    for verb in stop reboot; do
        TCCP_DEFAULTS=0.5 fails_with 'vm stop db --force' customer vm $verb db
    done
    fails_with 'cannot shut down' customer vm rekey db --yes
    rm shared/filler
    goes_on db
    [ "$(perimeter_json .generation vm get db)" = "$generation" ]

    drive_fill
    eventually 120 n1 -- disk_has db '.condition == "waits-for-disk"'
    run -0 customer vm stop db --grace 1s --wait --quiet
    [[ $output == *'loses what it has not flushed'* ]]
    rm shared/filler
    customer vm start db --wait
}

# The guest "late" is still there when a grace period of 20 seconds would have ended.
outlasts_grace() {
    sleep 25 # Only time can show that nothing happens.
    vm_is late running
}

@test "a shutdown waits for storage that fills up or hangs meanwhile, and loses nothing" {
    cat >late-data <<'END'
#!/bin/sh
# tccp.quiet
: >/run/idle
sleep 1 # Init says only on the console that it has stopped writing, which this script cannot read.
sync
echo "late: ready with $(ls /data | grep -c ^last) files"
until [ -e /run/button ]; do read -r -t 0.2 _ <>/run/never; done
dd if=/dev/urandom of=/data/next bs=1M count=4 conv=fsync && mv /data/next "$(mktemp /data/last.XXXXXX)"
rm /run/idle
END
    customer vm stop db --force --wait
    customer vm launch image --name late --node n1 --may-migrate --user-data late-data --wait
    eventually 120 n1 -- log_has late 'ready with 0 files'

    drive_fill
    TCCP_DEFAULTS=0.5 customer vm reboot late --grace 20s --no-wait
    outlasts_grace
    disk_has late '.condition == "waits-for-disk"'
    pkill -KILL -P "$(process_pid n1)" -x nodeagent
    outlasts_grace
    rm shared/filler
    eventually 120 n1 -- log_has late 'ready with 1 files'

    hang "$(pgrep -n -P "$(process_pid n1)" -x tccp-disk)"
    TCCP_DEFAULTS=0.5 customer vm stop late --grace 20s --no-wait
    outlasts_grace
    process_end hang
    eventually 120 n1 -- vm_is late stopped
    [ "$(perimeter_json .detail vm get late)" = 'stopped as asked' ]
    customer vm start late --wait
    eventually 120 n1 -- log_has late 'ready with 2 files'

    drive_fill
    TCCP_DEFAULTS=0.5 customer vm stop late --no-wait
    eventually 120 n1 -- disk_has late '.condition == "waits-for-disk"'
    TCCP_DEFAULTS=0.5 customer vm stop late --force --yes
    rm shared/filler
    customer vm delete late --yes
    customer vm start db --wait
}

@test "a launch on a drive without a free inode does not ask for files to be restored" {
    mount -o remount,nr_inodes="$(df --output=iused shared | tail -n 1 | xargs)" shared
    fails_with storage-unavailable customer vm launch image --name new --may-migrate --wait
    mount -o remount,nr_inodes=1000 shared
}

# small NAME [OPTION...]
small() {
    customer vm launch small --name "$1" --no-migrate "${@:2}"
}

@test "placement balances by memory, spreads launches that come at once, and avoids a full drive" {
    local name pids=()

    customer vm stop db --force --wait
    small_guest_seal idle small
    small large --memory 256M --node n2
    for name in a b c; do
        small $name --memory 32M
        [ "$(node_of $name)" = n1 ]
    done
    small even --memory 160M
    for name in d e f g; do
        small $name --memory 32M &
        pids+=($!)
    done
    for name in "${pids[@]}"; do
        wait "$name"
    done
    [ "$(for name in d e f g; do node_of $name; done | sort | xargs)" = 'n1 n1 n2 n2' ]
    customer vm stop a b c even d e f g --force --wait

    # Node n1 now has the most memory left, and a full drive for new disks.
    mkdir shared/full
    mount -t tmpfs -o size=8M,mode=700 full shared/full
    printf 'disk-directory = "%s"\n' "$PWD/shared/full" >>n1/nodeagent.conf
    "$programs/nodeagent/nodeagent" --config n1/nodeagent.conf --mark-storage "$PWD/shared/full"
    fallocate -l 8000K shared/full/filler
    process_signal n1 -HUP
    eventually 30 n1 -- node_has n1 '.disk_low | index("disk-directory") != null'
    small spared --memory 32M
    [ "$(node_of spared)" = n2 ]
    perimeter_ctl node cordon n2
    fails_with 'with a full file system for disks: 1 node' small refused --memory 32M
}

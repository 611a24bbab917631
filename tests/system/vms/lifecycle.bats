#!/usr/bin/env bats
# One VM with every helper goes through all its stages. ./check runs this under sanitizers.
# The tests of this file build on each other: they follow that VM.
# network: its own

bats_require_minimum_version 1.5.0
# Here the client runs under sanitizers too.
unset TCCP_PLAIN_CLIENT
# shellcheck source=tests/system/recovery/cluster_backup.bash
. "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
# shellcheck source=tests/system/keys/rotation.bash
. "$TOP_SRCDIR/tests/system/keys/rotation.bash"
perimeter_lease=30s
perimeter_accelerator=tcg
perimeter_networks='"lan=br0"'
perimeter_exports=yes
perimeter_unshared=yes

setup_file() {
    [ "$(id -u)" = 0 ] || return 0
    ip link add br0 up type bridge
    ip address add 10.9.0.1/24 dev br0
    cluster_with_launchers 943000
}

teardown_file() {
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

# The guest counts its boots on the data disk, and its ticks in memory.
user_data() {
    cat <<'END'
#!/bin/sh
# tccp.quiet
disk=/dev/disk/by-id/virtio-data
while [ ! -b $disk ]; do usleep 200000; done # The disk is attached after the launch.
boot=$(($(head -c 8 $disk | tr -dc 0-9) + 1)) tick=0
while [ ! -e /run/button ] && echo $boot | dd of=$disk conv=sync,fsync 2>/dev/null; do
    echo "boot $boot tick $((tick += 1)) ."
    sleep 1 # This paces the ticks.
done
END
}

# last_tick BOOT
last_tick() {
    customer vm log web 2>/dev/null | sed -n "s/^boot $1 tick \([0-9]*\) \..*/\1/p" | tail -n 1 | grep .
}

# has_ticked BOOT TICK
has_ticked() {
    local tick

    tick=$(last_tick "$1") && [ "$tick" -gt "$2" ]
}

# runs BOOT: the guest has booted that many times, and still writes to its disk.
runs() {
    local tick

    eventually 120 n1 n2 -- has_ticked "$1" 0
    tick=$(wait_until 60 last_tick "$1")
    eventually 60 n1 n2 -- has_ticked "$1" "$tick"
}

@test "a VM is launched with a NIC, a vTPM and a data disk" {
    customer_make
    perimeter_ctl network add lan --range 10.9.0.10-10.9.0.20/24
    user_data >user-data
    customer vm launch image --name web --node n1 --network lan --allow tcp/80 --vtpm --may-migrate \
        --user-data user-data --wait
    customer vm disk add web data 16M --wait
    runs 1
}

@test "its firewall admits only what the owner allows" {
    eventually 30 n1 -- curl -s --noproxy '*' --max-time 5 http://10.9.0.10/
    customer vm allow web tcp/22 --wait
    run ! curl -s --noproxy '*' --connect-timeout 2 http://10.9.0.10/
}

@test "its owner sees its traffic, its writes to the data disk, and its screen" {
    local before

    before=$(customer vm stats web -o json | jq .total)
    # The firewall admits this, and the guest answers that nothing listens there.
    run ! curl -s --noproxy '*' --max-time 5 http://10.9.0.10:22/
    runs 1
    customer vm stats web -o json | jq -e --argjson before "$before" '.total | [.cpu_ms > $before.cpu_ms,
        .disk_written_bytes > $before.disk_written_bytes, .network_received_bytes > $before.network_received_bytes,
        .network_sent_bytes > $before.network_sent_bytes] | all'
    customer vm screenshot web screen.png
}

@test "its kernel is scanned" {
    customer vm attest web --property startup-integrity --property runtime-integrity --wait
}

@test "it migrates with its local disks and a snapshot" {
    customer vm snapshot create web first
    customer vm migrate web --wait
    [ "$(perimeter_json .node vm get web)" = n2 ]
    runs 1
}

@test "it is suspended and resumed" {
    customer vm suspend web --wait
    eventually 30 n2 -- qemu_count n2 0
    run -1 customer vm stats web
    [[ $output == *"it is suspended"*"tccpctl vm resume web"* ]]
    customer vm resume web --wait
    runs 1
    customer vm stats web -o json | jq -e '.total | all(. != null)'
    customer audit verify web
}

@test "it keeps running while all members are lost and recovered from a backup" {
    perimeter_ctl cluster backup saved
    # They end in order first, because leaks are only found at an exit.
    sessions_end 60 tc1 tc2 tc3
    wipe tc1 tc2 tc3
    for name in tc1 tc2 tc3; do
        perimeter_start $name
    done
    is_ordered tc1 saved
    restores tc1
    all_is_well
    eventually 120 n2 tc1 -- vm_is web running
    runs 1
}

@test "it keeps running while the seed is replaced" {
    epoch_sign 2
    rotation_begin
    endorse request
    rotation_complete
    eventually 60 tc1 tc2 tc3 -- has_epoch 2 tc1 tc2 tc3
    eventually 60 n2 tc1 -- is_proved web
    runs 1
}

@test "vm reboot restarts the guest, which finds its data" {
    customer vm reboot web --wait
    runs 2
}

@test "it is stopped, exported and deleted, and every daemon exits" {
    customer vm stop web --wait
    customer vm export web backup
    customer image verify backup
    customer vm delete web --yes --erase-now
    run -1 customer vm start web
    [[ $output == *"it was deleted"* ]]
    for name in n1 n2 tc1 tc2 tc3; do
        process_signal $name -TERM
        eventually 60 $name -- sessions_are_empty $name
    done
}

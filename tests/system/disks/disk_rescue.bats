#!/usr/bin/env bats
# Local disks survive a recovery that forgets them, and their node's removal and replacement. Three members, two nodes,
# real QEMU. The guest counts on each data disk, and says where the count stood when it first saw the disk. The tests of
# this file build on each other; all but the first two need --all.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=10s
    perimeter_accelerator=tcg
    perimeter_unshared=yes
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    cluster_with_launchers 797000
    cd "$perimeter" || return
    customer_make
    cat >user-data <<'END'
#!/bin/sh
# tccp.quiet
while [ ! -e /run/button ]; do
    for disk in /dev/disk/by-id/virtio-*; do
        [ -b "$disk" ] || continue
        name=${disk##*/virtio-} n=$(dd if="$disk" bs=512 count=1 iflag=direct 2>/dev/null | tr -dc 0-9)
        [ -e "/run/seen-$name" ] || echo "$name: found ${n:=0}."
        : >"/run/seen-$name"
        echo $((n + 1)) | dd of="$disk" bs=512 conv=sync,fsync 2>/dev/null && echo "$name: wrote $((n + 1))."
    done
    usleep 300000
done
END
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

# --- what is seen ---

# count VM DISK wrote|found: the last such number that the guest has said in this run.
count() {
    customer vm log "$1" 2>/dev/null | sed -n "s/^$2: $3 \([0-9]*\)\..*/\1/p" | tail -n 1
}

count_reaches() {
    local number

    number=$(count "$1" "$2" "$3")
    [ "${number:--1}" -ge "$4" ]
}

# writes VM DISK
writes() {
    local number

    number=$(count "$1" "$2" wrote)
    eventually 60 n1 tc3 -- count_reaches "$1" "$2" wrote $((${number:-0} + 2))
}

# finds VM DISK NUMBER: in a new run, that count or a later one.
finds() {
    eventually 60 n1 tc3 -- count_reaches "$1" "$2" found "$3"
}

# disk DISK FILTER
disk() {
    customer vm disk list -o json | jq -r ".[] | select(.disk == \"$1\") | $2"
}

disk_has() {
    [ "$(disk "$@")" = true ]
}

next_says() {
    [[ $(customer vm get "$1" -o json | jq -r .next) == *"$2"* ]]
}

# --- what is done ---

crash() {
    local name

    for name in "$@"; do
        process_signal "$name" -KILL
        process_end "$name"
    done
}

# From here on tc3 hears of nothing.
survivor_falls_behind() {
    eventually 60 tc1 tc2 tc3 -- cluster_is_whole
    eventually 20 tc1 tc2 tc3 -- digests_agree
    crash tc3
    eventually 20 tc1 tc2 -- leader
}

# recover NAME: tc3 goes on alone.
recover() {
    local key

    perimeter_start tc3
    eventually 20 tc3 -- perimeter_local tc3 cluster recover --out "$1"
    for key in 1 2; do
        perimeter_tool ete recover "$1" --manifest manifest.signed --key "ete/key-$key.pem" --yes
    done
    perimeter_local tc3 cluster recover --order "$1.order" --wait --timeout 60s
}

# n1 gets another TPM and keeps its drives. Its old TPM is off.
tpm_change() {
    swtpm_stop "$perimeter/tpm/n1"
    rm -r tpm/n1
    perimeter_host node n1
}

replace() {
    sed -i '/replaces =/d' manifest
    perimeter_tool node replace n1 --ek "$(perimeter_identity n1 ek)" --manifest manifest
    perimeter_sign
    perimeter_ctl perimeter apply manifest.signed --yes
}

@test "a VM keeps running with a data disk, a size and a snapshot that the survivor had not heard of" {
    local qemu

    customer vm launch image --name web --node n1 --user-data user-data --after 5s --wait --timeout 90s
    survivor_falls_behind
    customer vm disk add web data 32M --wait
    customer vm disk resize web 64M --disk data --wait
    writes web data
    customer vm snapshot create web monday --disk data
    qemu=$(perimeter_qemus n1)
    crash tc1 tc2
    # The new agent has nothing in its memory, and finds the guest's disks without their names.
    process_signal n1 -HUP
    recover first

    eventually 60 n1 tc3 -- vm_is web running
    writes web data
    [ "$(perimeter_qemus n1)" = "$qemu" ]
    [ "$(disk data '"\(.name) \(.size) \(.snapshot_count)"')" = "web $((64 << 20)) 1" ]
    count web data wrote >written
    customer vm stop web --force --wait
}

@test "after a revocation the owner is told the way back, and a new TPM brings back disks and snapshots" {
    crash n1
    perimeter_ctl node revoke n1 --reason 'its TPM is broken' --yes
    next_says web 'node replace'
    run -0 customer vm get web
    [[ $output != *delete* ]]
    run -0 customer vm list
    [[ $output != *delete* ]]

    tpm_change
    replace
    perimeter_start n1
    eventually 60 n1 tc3 -- disk_has data '.condition != "node-gone"'
    customer vm start web --wait
    finds web data "$(cat written)"
    [ "$(customer vm snapshot list web --disk data -o json | jq -r '.[0].state')" = ready ]
}

@test "a snapshot that was forgotten and has changed its host can be restored" {
    only_with_all
    customer vm snapshot restore web monday --disk data --yes
    finds web data 1
    [ "$(count web data found)" -lt "$(cat written)" ]
}

@test "a VM that ran when its node was replaced starts on the new host only after it was fenced" {
    local number generation

    only_with_all
    writes web data
    number=$(count web data wrote) generation=$(perimeter_json .generation vm get web)
    crash n1
    tpm_change
    replace
    perimeter_start n1
    eventually 60 n1 tc3 -- node_is n1 live
    [ "$(perimeter_json .generation vm get web)" = "$generation" ]
    qemu_count n1 0
    eventually 180 n1 tc3 -- qemu_count n1 1
    finds web data "$number"
}

@test "the data disk of a stopped VM comes back, and a forged label brings back nothing" {
    local number forged

    only_with_all
    perimeter_start tc1
    perimeter_start tc2
    survivor_falls_behind
    customer vm disk add web logs 32M --wait
    customer vm disk add web forged 32M --wait
    writes web logs
    writes web forged
    number=$(count web logs wrote) forged=n1/state/disks/$(disk forged .disk_id)/label
    customer vm stop web --force --wait
    customer vm launch image --name late --node n2 --may-migrate --after 5s --user-data user-data --wait --timeout 90s
    vm_id late >late.id
    customer vm disk add late extra 32M --wait
    writes late extra
    count late extra wrote >late.written
    crash tc1 tc2
    LC_ALL=C sed -i 's/forged/forgee/' "$forged"
    recover second

    eventually 60 n1 tc3 -- disk_has logs '.name == "web"'
    perimeter_logged tc3 'labels-refused.*count=1 '
    eventually 60 n2 tc3 -- disk_has extra '.name == null'
    [ "$(customer vm disk list -o json | jq -c '[.[].disk] | sort')" = '["data","extra","logs"]' ]
    eventually 60 n1 tc3 -- vm_is web lost
    customer vm start web --wait
    finds web logs "$number"
}

@test "a VM whose launch was forgotten gets its boot disk and its data disk back" {
    only_with_all
    perimeter_ctl vm delete "$(cut -c 1-16 late.id)" --yes
    eventually 30 n2 -- qemu_count n2 0
    run -3 customer vm launch image --name late --node n2 --again --wait
    [[ $output == *disk-newer* ]]
    customer vm disk accept late --yes
    customer vm start late --wait
    customer vm disk attach late extra --wait
    finds late extra "$(cat late.written)"
}

@test "a stopped VM whose move was forgotten starts on its new node" {
    local number id ids

    only_with_all
    perimeter_start tc1
    perimeter_start tc2
    survivor_falls_behind
    customer vm migrate late --wait
    writes late extra
    number=$(count late extra wrote) ids=$(customer vm disk list late -o json | jq -r '.[].disk_id')
    customer vm stop late --force --wait
    for id in $ids; do
        eventually 30 n2 -- test ! -e "n2/state/disks/$id"
    done
    crash tc1 tc2
    recover third

    eventually 60 n1 n2 tc3 -- perimeter_logged tc3 "disk-located.*disk=$(cut -c 1-16 late.id) node=n1"
    customer vm start late --wait
    finds late extra "$number"
}

@test "a removed disk leaves no label behind" {
    local directory

    only_with_all
    directory=n1/state/disks/$(disk logs .disk_id)
    [ -f "$directory/label" ]
    customer vm stop web --force --wait
    customer vm disk detach web logs
    customer vm disk remove logs --yes
    eventually 30 n1 tc3 -- test ! -e "$directory"
}

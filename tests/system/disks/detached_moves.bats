#!/usr/bin/env bats
# Detached disks move to the VM that needs them, and no move destroys files that the coordinator does not know. One
# member and two nodes. The tests build on each other, because one disk goes back and forth through all of them.
# shellcheck disable=SC2034,SC2154 # The support files set and read the variables.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/recovery/cluster_backup.bash
    . "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
    perimeter_lease=60s
    perimeter_accelerator=tcg
    perimeter_unshared=yes
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    cd "$perimeter" || return
    perimeter_make 1 2
    perimeter_vm_uid=1936000 perimeter_launcher n1
    perimeter_vm_uid=1937000 perimeter_launcher n2
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    perimeter_start n2
    customer_make
    cat >user-data <<'END'
#!/bin/sh
# tccp.quiet
disk=/dev/disk/by-id/virtio-data
until [ -b $disk ]; do usleep 200000; done
if [ "$(seq 5000 | head -c 20000 | md5sum)" = "$(head -c 20000 $disk | md5sum)" ]; then
    echo 'the data is intact'
else
    dd if=/dev/zero of=$disk bs=1M count=3 && seq 5000 | dd of=$disk bs=64k conv=fsync && echo 'the data is written'
fi
END
    nodes_serve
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

nodes_serve() {
    eventually 60 tc1 n1 -- perimeter_node_serves n1
    eventually 60 tc1 n2 -- perimeter_node_serves n2
}

disk() {
    perimeter_json ".[] | select(.disk == \"data\") | $1" vm disk list
}

# files NODE [SUBDIRECTORY]
files() {
    echo "$1/state/disks/${2:-.}/$(cat disk.id)"
}

log_has() {
    customer vm log "$1" | grep -aq "the data is $2"
}

# apply NAME NODE
apply() {
    printf '%s\n' "name = \"$1\"" "node = \"$2\"" 'image = "image"' 'user-data = "user-data"' 'may-migrate = true' \
        'disk = {"data=16M"}' >"$1.vm"
    customer vm apply "$1.vm"
}

# reads VM: boots it, and leaves the disk detached.
reads() {
    customer vm start "$1" --wait --if-needed
    eventually 120 n1 n2 -- log_has "$1" intact
    customer vm stop "$1" --force --wait
    customer vm disk detach "$1" data
}

# plant DIRECTORY: files that the coordinator has never heard of.
plant() {
    mkdir "$1"
    echo forgotten >"$1/0.data"
    chown -R --reference "$1/.." "$1"
}

# has_left NODE: and its stale copy was erased.
has_left() {
    [ "$(disk .node)" != "$1" ]
    eventually 30 "$1" tc1 -- test ! -e "$(files "$1")"
}

# move_hold VM SOURCE DESTINATION: begins an attachment, whose move waits for the first file until move_release.
move_hold() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    touch hold
    process_start slow "$TOP_BUILDDIR/tests/support/tools/slow_folder" "$(files "$2")" nodeagent "$perimeter/hold"
    eventually 20 slow -- grep -qs '^fanotify ino' "/proc/$(process_pid slow)/fdinfo/3"
    process_start client "${tccpctl[@]}" "HOME=$perimeter" "$programs/cli/tccpctl" vm disk attach "$1" data \
        "${addresses[@]}" --perimeter "$(cat id)" --identity carol.key
    eventually 60 client "$2" "$3" tc1 -- test -d "$(files "$3" incoming)"
    [ "$(disk .condition)" = moving ]
}

move_release() {
    rm hold
    process_end slow
}

# move_meets VM SOURCE DESTINATION PARTY: kills that party during the move.
move_meets() {
    move_hold "$1" "$2" "$3"
    process_signal "$4" -KILL
    process_end "$4"
    move_release
    if [ "$4" = client ]; then
        customer vm disk attach "$1" data
    else
        perimeter_start "$4"
        eventually 120 client "$2" "$3" tc1 -- refute process_alive client
        cat "$run/client.log"
    fi
    [ "$(disk .name)" = "$1" ]
    has_left "$2"
    [ ! -e "$(files "$3" incoming)" ]
    customer vm disk detach "$1" data
}

@test "a VM that is replaced gets its data disk from a drained node, and unknown files there are set aside" {
    apply web n1
    eventually 120 n1 -- log_has web written
    disk .disk_id >disk.id
    customer vm stop web --force --wait
    customer vm snapshot create web monday --disk data -o json | jq -e .number >monday.number
    customer vm delete web --yes
    run -0 perimeter_ctl node drain n1
    [[ $output == *"detached disks stay on n1 (1)"* ]]
    plant "$(files n2)"
    apply web n2
    has_left n1
    grep -q forgotten "$(files n2 set-aside)/0.data"
    [ -s "$(files n2)/$(cat monday.number).tree" ]
    reads web
}

@test "a move that fails says why, and leaves the disk where it was" {
    only_with_all
    perimeter_ctl node uncordon n1
    customer vm launch image --name db --node n1 --user-data user-data --may-migrate --wait
    customer vm stop db --force --wait
    touch n1/state/disks/incoming
    run -1 customer vm disk attach db data
    [[ $output == *"cannot store its files"* ]]
    rm n1/state/disks/incoming
    mv "$(files n2)" hidden
    run -1 customer vm disk attach db data
    [[ $output == *"they are missing"* ]]
    mv hidden "$(files n2)"
    [ "$(disk .node)" = n2 ]
}

@test "a move survives a kill of the source, the destination, the coordinator and the client" {
    only_with_all
    move_meets db n2 n1 n2
    move_meets web n1 n2 n2
    move_meets db n2 n1 tc1
    move_meets web n1 n2 client
    [ -s "$(files n2)/keys" ]
    customer vm disk attach web data
    customer vm snapshot restore web monday --disk data --yes
    reads web
}

@test "an owner who is removed from the VM during the move does not get the disk" {
    only_with_all
    customer user new bob --no-passphrase --out bob.key
    customer vm owner add db bob.key.pub --role admin
    move_hold db n2 n1
    customer vm owner remove db bob.key.pub
    move_release
    eventually 120 client n1 n2 tc1 -- refute process_alive client
    cat "$run/client.log"
    [ "$(disk .name)" = db ]
    customer vm disk detach db data
    run -0 customer vm owner remove --all bob.key.pub
    echo "$output"
    [[ $output != *data* ]]
    has_left n2
    customer vm disk attach web data
    customer vm disk detach web data
    has_left n1
}

@test "a move that is repeated after a rollback does not erase the only copy" {
    only_with_all
    process_signal tc1 -STOP
    cp -a tc1/state saved-state
    process_signal tc1 -CONT
    customer vm disk attach db data
    has_left n2
    for name in n1 n2 tc1; do
        process_end "$name"
    done
    rm -r tc1/state .local/state/tccp
    mv saved-state tc1/state
    for name in tc1 n1 n2; do
        perimeter_start "$name"
    done
    eventually 60 tc1 -- customer user enroll --wait
    nodes_serve
    [ "$(disk .node)" = n2 ]

    # Under the same generation, the destination might report the earlier arrival in time.
    customer vm disk attach web data
    customer vm disk detach web data
    run -1 customer vm disk attach db data
    [[ $output == *"they are missing"*"vm disk copies"* ]]
    eventually 30 n1 tc1 -- test ! -e "$(files n1)"
    [ -s "$(files n1 set-aside)/0.tree" ]
    eventually 90 tc1 n1 -- lists_copy set-aside

    mv "$(files n1 set-aside)" "$(files n2)"
    rmdir n1/state/disks/set-aside
    customer vm disk attach web data
    reads web
}

@test "after a recovery, moves and deletions erase what is known and set the rest aside" {
    local file

    only_with_all
    rm -r n2/state/disks/set-aside
    perimeter_ctl cluster backup saved
    wipe tc1
    perimeter_start tc1
    is_ordered tc1 saved
    restores tc1
    nodes_serve
    for file in data leaves tree log; do
        cp -p "$(files n2)/$(cat monday.number).$file" "$(files n2)/900.$file"
    done
    eventually 120 tc1 -- customer vm start db --wait
    customer vm disk attach db data --wait
    has_left n2
    [ "$(find n2/state/disks/set-aside -name '*.tree')" = "$(files n2 set-aside)/0.tree" ]
    customer vm snapshot delete db monday --disk data --yes
    eventually 30 n1 tc1 -- test ! -e "$(files n1)/$(cat monday.number).tree"

    plant "$(files n2)"
    eventually 60 tc1 -- customer vm migrate db --wait
    has_left n1
    grep -q forgotten "$(files n2 set-aside/1)/0.data"
    [ ! -e n1/state/disks/set-aside ]
    customer vm stop db --force --wait
    reads db
}

#!/usr/bin/env bats
# Disks that last, through all programs: three members, two nodes with launchers, real QEMU, and SQLite in the guest,
# which says each row that it has committed, and checks the database at each boot. The tests of this file build on each
# other. A node's power is cut by killing its launcher, which takes agent, QEMU and store along; what a power cut does
# to the files is simulated in tests/property.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/system/disks/database.bash
    . "$TOP_SRCDIR/tests/system/disks/database.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_unshared=yes cluster_with_launchers 781000
    cd "$perimeter" || return
    mount -t tmpfs -o size=1G,mode=700 disks shared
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

# files [NODE]: the folder of web's disk.
files() {
    printf '%s' "${1:-n1}/state/disks/$(vm_id web)"
}

file_sets_are() {
    [ "$(find "$(files "$1")" -name '*.tree' | wc -l)" = "$2" ]
}

put_back() {
    rm -rf "$(files)"
    cp -a "$1" "$(files)"
}

# --- on its node ---

@test "what a guest writes is noted by the coordinator, and is in no file in the clear" {
    launch web --disk-size 128M --may-migrate
    log_has web 'of 262144 sectors'
    eventually 60 n1 -- disk_has web '.sequence > 1 and (.closed | not) and .place == "local"'
    [ -d "$(files)" ]
    run -1 grep -rlaF $MARK tc? n? run shared
}

@test "what it wrote is there after a stop and a start" {
    local row

    row=$(committed web)
    customer vm stop web --wait
    disk_has web .closed
    # The agent may still be replacing a file.
    eventually 30 n1 -- cp -aT "$(files)" first-stop
    customer vm start web --wait
    boots_with web "$row"
    echo "$rows" >first-stop.rows
    customer vm proof get web --wait
}

@test "under a new agent it goes on, is noted, and grows while it runs" {
    local generation sequence

    generation=$(perimeter_json .generation vm get web)
    pkill -KILL -P "$(process_pid n1)" -x nodeagent
    eventually 60 n1 -- runs_after web "$generation"
    sequence=$(disk web .sequence)
    run -5 perimeter_ctl vm disk resize web 256M
    customer vm disk resize web 256M --wait
    eventually 60 n1 -- log_has web 'of 524288 sectors'
    eventually 60 n1 -- disk_has web ".sequence > $sequence"
}

@test "after a power cut it comes back by itself, with all that it had committed" {
    comes_back web runs_after
    log_has web 'of 524288 sectors'
}

# A VM restarts at once unless it has just been restarted, so this may take two kills.
is_lost_with_its_store() {
    local shown

    ! vm_is web running || pkill -KILL -P "$(process_pid n1)" -x tccp-disk
    shown=$(customer vm get web)
    [[ $shown == *lost* && $shown == *tccp-disk* && $shown == *"starts again by itself"* ]] && qemu_count n1 0
}

@test "when its store is killed it ends, and says so" {
    eventually 60 n1 -- is_lost_with_its_store
    customer vm stop web --force --wait
    eventually 30 n1 -- cp -aT "$(files)" latest
}

@test "files that are older, mixed, changed or missing are refused by name, and the right ones taken again" {
    put_back first-stop
    refused_as 3 disk-older
    put_back latest
    customer vm start web --wait
    customer vm stop web --force --wait
    # Only now is one state alone the right one: of a disk that is not closed, the tree's may be late enough.
    disk_has web .closed
    rm -r latest
    eventually 30 n1 -- cp -aT "$(files)" latest
    cp first-stop/0.log "$(files)"
    run -3 customer vm start web --wait
    put_back latest
    head -c "$(stat -c %s latest/0.tree)" /dev/urandom >"$(files)/0.tree"
    refused_as 3 disk-changed
    rm -r "$(files)"
    refused_as 1 disk-missing
    put_back latest
    customer vm start web --wait
    # A start waits for a stop that is under way.
    customer vm stop web --force
    customer vm start web --wait
    customer vm stop web --force --wait
}

@test "its owner, and nobody else, can go on from an older state" {
    put_back first-stop
    refused_as 3 disk-older
    run -5 perimeter_ctl vm disk accept web --yes
    customer vm disk accept web --yes
    customer vm snapshot create web cold
    customer vm start web --wait
    boots_with web 0
    [ "$rows" = "$(cat first-stop.rows)" ]
    log_has web 'of 524288 sectors'
}

@test "a snapshot is taken while it writes, for its owner alone" {
    run -5 perimeter_ctl vm snapshot create web before-upgrade
    committed web >snapshot.has
    customer vm snapshot create web before-upgrade
    # Rows that are said from now on may have been begun before.
    goes_on web
    goes_on web
    committed web >snapshot.lacks
    snapshots_are "cold ready, before-upgrade ready"
    file_sets_are n1 3
}

@test "a local disk moves with its snapshots while the guest writes, and is erased where it was" {
    local left

    left=$(files n1)
    customer vm migrate web --wait
    [ "$(node_of web)" = n2 ]
    goes_on web
    file_sets_are n2 3
    eventually 30 n1 tc1 tc2 tc3 -- [ ! -e "$left" ]
}

shows_restore() {
    customer vm get web | grep -q 'back to the snapshot before-upgrade: [1-9].* of [1-9]'
}

@test "a restore shows its progress, and brings back what the snapshot had, and no later row" {
    local restore

    run -5 perimeter_ctl vm snapshot restore web before-upgrade --yes
    # The start stands still behind the copy, where it opens the image.
    : >hold
    process_start slow-disk "$TOP_BUILDDIR/tests/support/tools/slow_folder" "$perimeter/$(node_of web)/state/images" nodeagent hold
    eventually 30 slow-disk -- grep -qs '^fanotify ino' "/proc/$(process_pid slow-disk)"/fdinfo -r
    customer vm snapshot restore web before-upgrade --yes --wait 3>&- &
    restore=$!
    eventually 60 n1 n2 -- shows_restore
    process_end slow-disk
    wait $restore
    boots_with web "$(cat snapshot.has)"
    [ "$rows" -lt "$(cat snapshot.lacks)" ]
}

@test "files of another snapshot are not taken for the one that is restored, and a deleted one's are removed" {
    local numbers name

    only_with_all
    customer vm stop web --force --wait
    mapfile -t numbers < <(find "$(files n2)" -name '*.tree' -printf '%f\n' | cut -d. -f1 | sort -n)
    for name in data leaves tree log; do
        cp "$(files n2)/${numbers[1]}.$name" "$(files n2)/${numbers[2]}.$name"
    done
    customer vm snapshot restore web before-upgrade --yes
    run -3 customer vm start web --wait
    [[ $output == *disk-older* ]]
    customer vm snapshot restore web cold --yes
    customer vm start web --wait
    customer vm snapshot delete web before-upgrade --yes
    snapshots_are "cold ready"
    eventually 30 n2 tc1 tc2 tc3 -- file_sets_are n2 2
}

@test "the database survives stops, power cuts and migrations of a local disk at random moments" {
    survives web
}

@test "a VM that is deleted while its node is away is erased when that is back" {
    local node folder

    only_with_all
    node=$(node_of web)
    folder=$(files "$node")
    customer vm stop web --force --wait
    power_cut "$node"
    customer vm delete web --yes
    [ -d "$folder" ]
    power_on "$node"
    eventually 30 "$node" tc1 tc2 tc3 -- [ ! -e "$folder" ]
}

# --- in the shared folder ---

@test "a shared disk moves with its VM while that writes" {
    only_with_all
    nodes_share yes
    launch db --may-migrate --after 1s
    disk_has db '.place == "shared"'
    customer vm migrate db --wait
    [ "$(node_of db)" = n2 ]
    goes_on db
    eventually 30 n1 -- refute pgrep -P "$(process_pid n1)" -x tccp-disk
}

@test "a guest waits while the folder is full, says so, and goes on when there is room" {
    only_with_all
    dd if=/dev/zero of=shared/filler bs=1M status=none 2>/dev/null || true # It ends with the room.
    eventually 120 n2 -- disk_has db '.condition == "waits-for-disk"'
    customer vm list
    rm shared/filler
    eventually 60 n2 -- disk_has db '.condition == null'
    goes_on db
    refute log_has db 'I/O error'
}

@test "when its node is lost it comes back on the other, with all that it had committed" {
    local generation row

    only_with_all
    generation=$(perimeter_json .generation vm get db) row=$(committed db)
    power_cut n2
    eventually 120 n1 tc1 tc2 tc3 -- runs_after db "$generation"
    [ "$(node_of db)" = n1 ]
    boots_with db "$row"
    power_on n2
}

@test "the database survives stops, power cuts and migrations of a shared disk at random moments" {
    survives db
}

@test "deleting it leaves nothing in the shared folder" {
    only_with_all
    customer vm stop db --force --wait
    customer vm delete db --yes --erase-now
    eventually 30 n1 n2 -- is_empty shared
}

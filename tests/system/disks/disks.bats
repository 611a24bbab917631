#!/usr/bin/env bats
# Disks that last, through all programs: three members, two nodes with launchers, real QEMU, and SQLite in the guest,
# which says each row that it has committed, and checks the database at each boot. The tests of this file build on each
# other. A node's power is cut by killing its launcher, which takes agent, QEMU and store along; what a power cut does
# to the files is simulated in tests/property.

MARK=marked-in-the-database

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
}

# The demo guest, with this machine's sqlite3 on its disk.
image_make() {
    local demo=$TOP_BUILDDIR/guest/demo sqlite

    outside "$TOP_SRCDIR/guest/build-guest" "$demo" >&2
    sqlite=$(command -v sqlite3)
    mkdir -p root/db
    echo database >root/greeting
    ldd "$sqlite" | grep -o '/[^ ]*' | xargs cp -L -t root/db "$sqlite"
    PATH=$PATH:/usr/sbin:/sbin mkfs.ext4 -q -d root raw 64M
    perimeter_step customer image seal raw --out image --kernel "$demo/kernel" --initrd "$demo/initrd" \
        --append "$(cat "$demo/cmdline")" --memory 96M --vcpu 1
    cat >user-data <<END
#!/bin/sh
# tccp.quiet
sql() {
    /data/db/ld-linux* --library-path /data/db /data/db/sqlite3 -bail /data/rows.db 'pragma synchronous = extra' "\$@"
}
sql 'create table if not exists rows (n integer primary key, mark text, filler blob)'
echo "db: \$(sql 'pragma integrity_check' 'select count(*), coalesce(max(n), 0) from rows' | xargs) at boot"
while [ ! -e /run/button ]; do
    n=\$(sql "insert into rows (mark, filler) values ('$MARK', randomblob(3000)) returning n") &&
        echo "db: committed \$n of \$(cat /sys/block/vda/size) sectors"
    usleep 300000 # Its pace: a guest that never rests takes a core from the other tests.
done
END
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

# --- what is seen ---

disk() {
    customer vm disk list "$1" -o json | jq -r ".[0] | $2"
}

disk_has() {
    [ "$(disk "$@")" = true ]
}

node_of() {
    perimeter_json .node vm get "$1"
}

# The last row that the guest has said it has committed, in this run.
committed() {
    customer vm log "$1" --tail 20 2>/dev/null | sed -n 's/^db: committed \([0-9]*\) of.*/\1/p' | tail -n 1
}

has_committed_above() {
    local row

    row=$(committed "$1") && [ "${row:-0}" -gt "$2" ]
}

goes_on() {
    local row

    row=$(committed "$1")
    eventually 60 n1 n2 -- has_committed_above "$1" "${row:-0}"
}

log_has() {
    customer vm log "$1" 2>/dev/null | grep -aq -- "$2"
}

# boots_with NAME ROWS: a sound database without a gap, of so many rows at least. $rows is how many it has.
boots_with() {
    local line

    eventually 120 n1 n2 -- log_has "$1" '^db: .* at boot'
    line=$(customer vm log "$1" | grep -a '^db: .* at boot')
    echo "$line; committed were $2"
    [[ $line =~ ^db:\ ok\ ([0-9]+)\|([0-9]+)\ at ]]
    rows=${BASH_REMATCH[1]}
    [ "$rows" = "${BASH_REMATCH[2]}" ]
    [ "$rows" -ge "$2" ]
    goes_on "$1"
}

runs_after() {
    [ "$(perimeter_json ".state == \"running\" and .generation > $2" vm get "$1")" = true ]
}

# --- what is done ---

launch() {
    customer vm launch image --name "$1" --node n1 --user-data user-data --wait "${@:2}"
    boots_with "$1" 0
}

power_cut() {
    process_signal "$1" -KILL
    process_end "$1"
}

power_on() {
    perimeter_start "$1"
    eventually 30 "$1" tc1 tc2 tc3 -- perimeter_node_serves "$1"
}

# The coordinator waits ever longer before it starts a VM that is lost again and again. Its owner need not.
is_started_after() {
    runs_after "$@" || { customer vm start "$1" && false; }
}

# comes_back NAME HOW: after a power cut of its node; HOW is runs_after for by itself, or is_started_after.
comes_back() {
    local node generation row

    node=$(node_of "$1") generation=$(perimeter_json .generation vm get "$1") row=$(committed "$1")
    power_cut "$node"
    power_on "$node"
    eventually 90 n1 n2 tc1 tc2 tc3 -- "$2" "$1" "$generation"
    boots_with "$1" "$row"
}

# files [NODE]: the folder of web's disk.
files() {
    printf '%s' "${1:-n1}/state/disks/$(vm_id web)"
}

file_sets_are() {
    [ "$(find "$(files "$1")" -name '*.tree' | wc -l)" = "$2" ]
}

snapshots_are() {
    [ "$(customer vm snapshot list web -o json | jq -r '[.[] | .name + " " + .state] | join(", ")')" = "$1" ]
}

put_back() {
    rm -rf "$(files)"
    cp -a "$1" "$(files)"
}

# refused_as EXIT_CODE NAME: no guest has run.
refused_as() {
    local granted

    granted=$(grep -c vm-granted "$run/n1.log")
    run "-$1" customer vm start web --wait
    echo "$output"
    [[ $output == *"$2"* ]]
    [ "$(disk web .condition)" = "$2" ]
    [ "$(grep -c vm-granted "$run/n1.log")" = "$granted" ]
}

# survives NAME: half of a hundred faults.
survives() {
    local round row seed=${TCCP_SEED:-$RANDOM}

    [ "${TCCP_CHECK_LEVEL:-normal}" = all ] || skip "with --all"
    echo "TCCP_SEED=$seed"
    RANDOM=$seed
    goes_on "$1"
    for ((round = 1; round <= 50; round++)); do
        sleep "0.$RANDOM" # The moment is the fault's.
        row=$(committed "$1")
        case $((RANDOM % 4)) in
        0) customer vm stop "$1" --wait ;;
        1) customer vm stop "$1" --force --wait ;;
        2) comes_back "$1" is_started_after ;;
        3) eventually 60 n1 n2 -- customer vm migrate "$1" --wait ;;
        esac
        if vm_is "$1" stopped; then
            customer vm start "$1" --wait
            boots_with "$1" "$row"
        fi
        goes_on "$1"
        echo "round $round: row $(committed "$1") on $(node_of "$1")"
    done
    comes_back "$1" is_started_after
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
    cp -a "$(files)" first-stop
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
    cp -a "$(files)" latest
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
    cp -a "$(files)" latest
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

#!/usr/bin/env bats
# Local disks that move into a Ceph pool, and a recovery that forgets the pool's disks. The tests of this file build on
# each other.
# network: its own

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/recovery/cluster_backup.bash
    . "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
    # shellcheck source=tests/system/disks/ceph.bash
    . "$TOP_SRCDIR/tests/system/disks/ceph.bash"
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    cd "$perimeter" || return
    perimeter_make 1 2
    perimeter_vm_uid=855000 perimeter_launcher n1
    perimeter_vm_uid=856000 perimeter_launcher n2
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    power_on n1
    power_on n2
    customer_user_make
    image_make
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

# has_copies WORD STATUSES
has_copies() {
    [ "$(customer vm disk copies "$1" -o json | jq -r '[.[].status] | sort | join(" ")')" = "$2" ]
}

image_is_deleted() {
    pool rbd ls | grep '^deleted\.'
}

@test "a move says what it needs: a stopped VM, and a node with a pool" {
    launch db --may-migrate --vtpm
    customer vm disk add db extra 8M --wait
    customer vm stop db --force --yes --wait
    customer vm disk detach db extra
    run -64 customer vm disk move db </dev/null
    [[ $output == *"detached disks of db (extra) stay local"* ]]
    customer vm disk attach db extra
    customer vm start db --wait
    goes_on db
    committed db >early.has
    customer vm snapshot create db early
    goes_on db
    customer vm snapshot create db late
    run ! customer vm disk move db
    [[ $output == *"it is not stopped"* ]]
    # The disk is then behind its newest snapshot, whose log must not show through.
    customer vm snapshot restore db early --yes --wait
    boots_with db "$(<early.has)"
    committed db >rows.last
    customer vm suspend db --wait
    run ! customer vm disk move db
    [[ $output == *"its node has no Ceph pool"* ]]
    run -5 perimeter_ctl vm disk move db
}

@test "a move that fails or is interrupted leaves the disks where they were" {
    local client

    ceph_start
    pool_connect
    ceph_full_at 0.0001
    eventually 60 osd0 -- pool_is_full
    run ! customer vm disk move db --timeout 40s
    echo "$output"
    ceph_full_at 0.95
    eventually 60 osd0 -- refute pool_is_full
    pool_is_usable
    customer vm disk move db 3>&- &
    client=$!
    eventually 60 n1 -- refute pool_holds ''
    pkill -KILL -P "$(process_pid n1)" -x nodeagent
    pkill -KILL -P "$client" || true # It may have ended.
    wait "$client" || true # It has finished or was killed, and the next test has to succeed after either.
}

@test "a suspended VM moves with its data disk, snapshots and vTPM, and its local files are discarded" {
    pool_is_usable
    perimeter_ctl cluster backup saved
    customer vm disk move db
    disk_has db '.place == "shared"'
    rbd_snapshots_count "$(vm_id db)" 2
    has_copies db 'current current deleted deleted'
    run -0 customer vm disk move db
    [[ $output == *already* ]]
}

@test "it resumes on the other node, and its old snapshots can be restored" {
    power_cut n1
    eventually 60 n2 -- customer vm resume db --wait
    [ "$(node_of db)" = n2 ]
    eventually 60 n2 -- has_committed_above db "$(<rows.last)"
    power_on n1
    customer vm snapshot restore db late --yes --wait
    boots_with db "$(<early.has)"
    committed db >rows.last
    customer vm stop db --wait
}

@test "a recovery that has forgotten the move, and a later VM, finds both in the pool" {
    launch later --may-migrate
    committed later >later.last
    customer vm stop later --wait
    wipe tc1
    perimeter_start tc1
    is_ordered tc1 saved
    restores tc1
    pool_is_usable
    eventually 60 tc1 n1 -- disk_has db '.place == "shared"'
    has_copies later forgotten
    if ! customer vm start db --wait; then
        customer vm get db
        customer vm disk accept db --yes
        customer vm start db --wait
    fi
    boots_with db "$(<rows.last)"
    customer vm rescue --from-nodes later --image image --out rescued
}

@test "a rescue of a moved VM takes the disks from the pool, and not the local files that the move left" {
    local addresses rescue

    committed db >rows.last
    customer vm stop db --force --wait
    # The rescue is held between its listing and its download, while the node renames the deleted image.
    mapfile -t addresses < <(perimeter_addresses)
    HOME=$perimeter strace -o trace -e trace=mkdir -e inject=mkdir:signal=STOP:when=1 "$programs/cli/tccpctl" \
        "${addresses[@]}" --perimeter "$(<id)" --identity carol.key \
        vm rescue --from-nodes db --image image --out moved 2>rescue.log 3>&- &
    rescue=$!
    eventually 60 n1 -- grep -s 'stopped by SIGSTOP' trace
    customer vm delete db --yes
    eventually 60 n1 n2 -- image_is_deleted
    pkill -CONT -P "$rescue"
    wait "$rescue" || { cat rescue.log; return 1; }
    grep 'starts again' rescue.log
    customer vm import moved --name moved --user-data user-data --wait
    boots_with moved "$(<rows.last)"
}

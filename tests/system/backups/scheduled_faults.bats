#!/usr/bin/env bats
# Scheduled backups together with failures and with the other features. The tests of this file build on each other, and
# most end by comparing the restored data disk with what the guest reads.
# network: its own

# shellcheck source=tests/system/backups/scheduled.bash
. "$TOP_SRCDIR/tests/system/backups/scheduled.bash"
# shellcheck source=tests/system/keys/rotation.bash
. "$TOP_SRCDIR/tests/system/keys/rotation.bash"
# shellcheck source=tests/system/recovery/cluster_backup.bash
. "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
node_patience_s=600

setup_file() {
    [ "$(id -u)" != 0 ] || backups_perimeter_make 768000 3 2
}

# changes [MIB]: the guest overwrites some of its data disk with new bytes.
changes() {
    guest web "head -c 1048576 /dev/urandom >/run/random; fill 1 ${1:-1}"
    data_digest web >digest
}

is_restored() {
    [ "$(restored_digest web "$@")" = "$(<digest)" ]
}

# is_backed_up KIND
is_backed_up() {
    shown_is "$(back_up web --timeout 120s)" "$1"
    is_restored
}

# Leaves a backup whose upload has begun and cannot end.
upload_begins() {
    changes 20
    schedule web .backups >count
    touch hold
    customer vm backup create web
    upload_is_held
}

upload_is_held() {
    eventually 60 n1 n2 -- schedule_has web '.uploaded > 8000000'
    customer vm snapshot list web -o json | jq -r '.[0].name' >attempt
    [[ $(<attempt) == tccp-backup-* ]]
}

attempt_is_the_same() {
    [ "$(customer vm snapshot list web -o json | jq -r '.[0].name')" = "$(<attempt)" ]
}

# The attempt was interrupted, which is no failure, and the next one has copies.
upload_begins_again() {
    eventually 60 n1 n2 -- snapshot_files_are 'data leaves log tree'
    upload_is_held
    schedule_has web '.failure == null'
}

# The upload shows the disk as it was when it began, although the guest overwrites it.
upload_ends_after_writes() {
    guest web "head -c 1048576 /dev/urandom >/run/random; fill 1 20"
    attempt_is_the_same
    snapshot_files_are thin
    upload_ends
}

upload_ends() {
    rm hold
    eventually 120 n1 n2 tc1 tc2 tc3 -- schedule_has web ".backups == $(<count) + 1 and .state == \"scheduled\""
    is_restored
    [ "$(customer vm snapshot list web -o json)" = '[]' ]
    eventually 30 n1 n2 -- holds_only_listed web
}

host_of_web() {
    perimeter_json .node vm get web
}

runs_after() {
    [ "$(perimeter_json ".state == \"running\" and .generation > $1" vm get web)" = true ]
}

fetcher_is_killed() {
    pkill -KILL -s "$(process_pid "$(host_of_web)")" tccp-fetch
}

@test "a VM is backed up while it boots" {
    server_holds 1
    customer vm launch image --name web --user-data user-data --may-migrate --may-suspend --wait
    customer vm disk add web data 64M
    customer vm backup schedule web --every 1d --keep 50 --full-every 50
    eventually 120 n1 n2 -- kinds_are web full
    customer vm backup verify web
    boots web
    changes
    is_backed_up increment
}

@test "an upload survives the death of the leader" {
    local name

    upload_begins
    name=$(leader)
    process_signal "$name" -KILL
    process_end "$name"
    perimeter_start "$name"
    upload_ends_after_writes
}

@test "an upload survives the death of the agent, and replaces a part of other content" {
    local name part

    upload_begins
    part=$(find "$(directory_of web)" -name '*.0' -size +8M | sort | tail -n 1)
    head -c "$(stat -c %s "$part")" /dev/zero >other
    cp other "$part"
    name=$(host_of_web)
    pkill -KILL -s "$(process_pid "$name")" -x nodeagent
    eventually 30 "$name" -- perimeter_node_serves "$name"
    upload_ends_after_writes
}

@test "an upload survives the death of its helper" {
    upload_begins
    eventually 30 n1 n2 -- fetcher_is_killed
    rm hold
    [ "$(back_up web || back_up web)" = increment ]
    is_restored
    eventually 30 n1 n2 -- holds_only_listed web
}

@test "an upload survives a stop, and begins again after a start" {
    upload_begins
    customer vm stop web --force --wait
    attempt_is_the_same
    upload_ends

    touch hold
    schedule web .backups >count
    customer vm backup create web --full
    upload_is_held
    snapshot_files_are thin
    customer vm start web --wait
    upload_begins_again
    boots web
    upload_ends
}

@test "a migration interrupts an upload only once, and the chain continues on the other node" {
    upload_begins
    perimeter_ctl vm migrate web --wait --timeout 120s
    upload_begins_again
    perimeter_ctl vm migrate web --wait --timeout 120s
    attempt_is_the_same
    upload_ends
    changes
    is_backed_up increment
    [ "$(jq .size made.json)" -lt $((3 << 20)) ]
}

@test "a suspended VM is backed up, and resumes" {
    changes
    customer vm backup create web
    customer vm suspend web --wait
    is_backed_up increment
    customer vm resume web --wait
    changes
    is_backed_up increment
}

@test "the chain continues after a crash of the disk engine, and while the VM is stopped" {
    local generation

    changes
    generation=$(perimeter_json .generation vm get web)
    pkill -KILL -P "$(process_pid "$(host_of_web)")" -x tccp-disk
    eventually 60 n1 n2 -- runs_after "$generation"
    is_backed_up increment
    boots web
    changes
    customer vm stop web --force --wait
    is_backed_up increment
    schedule_has web '.next_at == null'
    customer vm start web --wait
    boots web
    changes
    is_backed_up increment
}

@test "restoring a snapshot ends the chain" {
    customer vm snapshot create web early --all-disks --wait
    cp digest early
    changes
    is_backed_up increment
    customer vm stop web --force --wait
    customer vm snapshot restore web early --all-disks --yes
    customer vm start web --wait
    boots web
    cp early digest
    is_backed_up full
    customer vm snapshot delete web early --all-disks --yes
}

@test "a disk that returns is uploaded whole, and one that has left is in the older backups" {
    local earlier

    earlier=$(jq -r .backup made.json)
    customer vm disk detach web data --wait
    [ "$(back_up web)" = increment ]
    [ "$(customer vm backup verify web -o json | jq -c .second_disks)" = '[]' ]
    is_restored "$earlier"
    customer vm disk attach web data --wait
    is_backed_up increment
    [ "$(jq .size made.json)" -gt $((20 << 20)) ]
}

@test "a destination that has lost the chain gets a full backup" {
    rm -r "$(directory_of web)"
    [ "$(customer vm backup list web -o json | jq -c 'map(.state) | unique')" = '["missing"]' ]
    is_backed_up full
}

@test "a destination that is down makes the backup overdue, until it is back" {
    customer vm backup schedule web --every 1m
    # A node gives up at once if it is asked to wait for longer than its patience.
    store_server_restart 'add_header Retry-After 3600 always; return 503;'
    run -1 customer vm backup create web --wait
    eventually 200 n1 n2 -- has_problem vms-backup-overdue
    schedule_has web '.state == "overdue" and .failure != null'
    server_holds 1
    customer vm backup schedule web --every 1d
    is_backed_up increment
    refute has_problem vms-backup-overdue
}

@test "the chain continues after a rotation" {
    epoch_sign 2
    rotation_begin
    endorse request
    rotation_complete
    changes
    is_backed_up increment
}

@test "a recovery keeps the backups that it has forgotten readable, and begins a new chain" {
    local forgotten name

    perimeter_ctl cluster backup saved
    changes
    is_backed_up increment
    forgotten=$(jq -r .backup made.json)
    customer vm backup schedule web --keep 40
    perimeter_ctl audit export --out audit
    wipe tc1 tc2 tc3
    for name in tc1 tc2 tc3; do
        perimeter_start $name
    done
    is_ordered tc1 saved
    run -0 restores tc1 --audit audit
    [[ $output == *vm-backup-scheduled* ]]
    all_is_well
    is_restored "$forgotten"
    eventually 60 n1 n2 -- vm_is web running
    changes
    is_backed_up full
}

@test "a VM that was restored from a backup is backed up in turn" {
    customer vm backup restore web --name copy --wait
    [ "$(back_up copy)" = full ]
    [ "$(restored_digest copy)" = "$(<digest)" ]
}

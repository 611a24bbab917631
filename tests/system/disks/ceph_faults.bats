#!/usr/bin/env bats
# Disks in a Ceph pool with the other features of disks, and when Ceph or one of our programs fails. The tests of this
# file build on each other.
# network: its own

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/disks/ceph.bash
    . "$TOP_SRCDIR/tests/system/disks/ceph.bash"
    # shellcheck source=demo/store_server.sh
    . "$TOP_SRCDIR/demo/store_server.sh"
    unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    ceph_cloud_begin 853000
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

status_names() {
    perimeter_ctl status 2>&1 | grep -q "$1"
}

@test "a VM with a vTPM keeps its disk while the agent is replaced, and the disk grows" {
    local writer

    launch db --may-migrate --after 1s --vtpm
    writer=$(writer_of db)
    pkill -KILL -P "$(process_pid n1)" -x nodeagent
    eventually 60 n1 -- customer vm disk resize db 3G --wait
    eventually 60 n1 -- log_has db 'of 6291456 sectors'
    [ "$(writer_of db)" = "$writer" ]
}

@test "an outage pauses the guest and is named, and the guest goes on afterwards without an error" {
    local generation

    generation=$(perimeter_json .generation vm get db)
    process_signal osd0 -KILL
    process_end osd0
    eventually 90 n1 -- waits_because db 'the Ceph pool does not answer'
    disk_has db '.condition == "waits-for-disk"'
    eventually 60 n1 -- status_names 'Ceph pool'
    eventually 60 n2 -- perimeter_logged n2 'storage-unavailable key=ceph-pool'
    eventually 60 n2 -- node_has n2 '.unmarked == ["ceph-pool"]'
    ceph_daemon_start osd 0
    eventually 120 n1 -- disk_has db '.condition == null'
    goes_on db
    refute log_has db 'I/O error'
    [ "$(perimeter_json .generation vm get db)" = "$generation" ]
    pool_is_usable
}

@test "a full pool pauses the guest and is named, and nothing is lost" {
    ceph_full_at 0.0001
    eventually 120 n1 -- waits_because db 'the Ceph pool is full'
    ceph_full_at 0.95
    eventually 120 n1 -- disk_has db '.condition == null'
    goes_on db
    refute log_has db 'I/O error'
    pool_is_usable
}

@test "when its tccp-rbd is killed, the VM restarts with every committed row" {
    local generation row

    generation=$(perimeter_json .generation vm get db) row=$(committed db)
    kill -KILL "$(writer_of db)"
    eventually 120 n1 n2 -- is_started_after db "$generation"
    boots_with db "$row"
}

# The writer is stopped with a write of the guest waiting in its socket.
@test "a writer that wakes up after its VM has restarted elsewhere changes nothing, even if an operator broke its lock" {
    local node writer generation row image

    node=$(node_of db) writer=$(writer_of db) generation=$(perimeter_json .generation vm get db) image=$(vm_id db)
    row=$(committed db)
    kill -STOP "$writer"
    eventually 60 "$node" -- waits_because db 'the Ceph pool does not answer'
    pool rbd lock ls "$image" --format json | jq -r '.[0] | .id, .locker' |
        xargs -d '\n' rbd --conf ceph/ceph.conf --pool tccp --rbd_blocklist_on_break_lock=false lock rm "$image"
    kill -KILL "$(process_pid "$node")"
    eventually 120 n1 n2 -- is_started_after db "$generation"
    boots_with db "$row"
    [ "$(fenced_clients | wc -l)" = 2 ]
    row=$(committed db) generation=$(perimeter_json .generation vm get db)
    kill -CONT "$writer"
    eventually 60 "$node" -- refute pid_alive "$writer"
    process_end "$node"
    power_on "$node"
    customer vm stop db --force --wait
    customer vm start db --wait
    boots_with db "$row"
}

@test "a data disk is attached, moves along, and is in one snapshot with the boot disk" {
    local data

    customer vm disk add db extra 64M --wait
    data=$(pool rbd ls | grep -v "$(vm_id db)")
    eventually 60 n1 n2 -- customer vm migrate db --wait
    goes_on db
    customer vm snapshot create db both --all-disks
    rbd_snapshots_count "$(vm_id db)" 1
    rbd_snapshots_count "$data" 1
    customer vm disk detach db extra --wait
    [ "$(pool rbd lock ls "$data" --format json)" = '[]' ]
    customer vm disk remove extra --yes --erase-now
    eventually 60 n1 n2 -- pool_holds "$(vm_id db)"
}

@test "a scheduled backup reads only what has changed from the pool, and launches with its rows" {
    local row

    store_server_start
    store_server_logins bucket
    mkdir store/objects/bucket
    customer vm backup schedule db --to "$(<store/url)/bucket" --login-file logins/bucket --ca store/certificate.pem
    [ "$(customer vm backup create db --wait -o json | jq -r .kind)" = full ]
    goes_on db
    row=$(committed db)
    [ "$(customer vm backup create db --wait -o json | jq '.kind == "increment" and .size < 2097152')" = true ]
    customer vm backup restore db --out restored
    customer vm import restored --name restored --user-data user-data --wait
    boots_with restored "$row"
    customer vm stop restored --force --wait
    customer vm delete restored --yes --erase-now
    customer vm backup schedule db --off
}

@test "a suspended VM resumes, and its erased memory frees the pool's space" {
    local row used

    row=$(committed db)
    customer vm suspend db --wait
    used=$(pool rbd du "$(vm_id db)" --exact --format json | jq '.images[-1].used_size')
    customer vm resume db --wait
    eventually 60 n1 n2 -- has_committed_above db "$row"
    eventually 60 n1 n2 -- uses_less_than "$used"
}

uses_less_than() {
    [ "$(pool rbd du "$(vm_id db)" --exact --format json | jq '.images[-1].used_size')" -lt "$1" ]
}

@test "a snapshot of a stopped VM is exported, and the backup launches with its rows" {
    local row

    row=$(committed db)
    echo "$row" >rows.last
    customer vm stop db --wait
    customer vm snapshot create db cold
    customer vm export db backup --snapshot cold
    customer vm import backup --name copy --user-data user-data --wait
    boots_with copy "$row"
    customer vm stop copy --force --wait
}

@test "a record of the last writer that names a whole host, or is no address, fences nobody" {
    local before holder

    before=$(fenced_clients)
    for holder in 127.0.0.1:0/0 '127.0.0.1:0/7", "expire": "1'; do
        printf %s "$holder" | pool rados put "$(vm_id db).holder" -
        run ! customer vm start db --wait --timeout 10s
        [ "$(fenced_clients)" = "$before" ]
        customer vm stop db --force --wait --if-needed
    done
    pool rados rm "$(vm_id db).holder"
}

@test "an image with a cache is refused, because its writes would not be durable" {
    pool rbd config image set "$(vm_id db)" rbd_cache true
    run ! customer vm start db --wait
    [[ $output == *cache* ]]
    pool rbd config image remove "$(vm_id db)" rbd_cache
}

@test "a deleted disk is kept and listed, and its owner rescues it through the coordinator" {
    local image

    image=$(vm_id db)
    customer vm delete db --yes
    eventually 90 n1 n2 -- pool rbd info "deleted.0.$image"
    eventually 90 n1 n2 -- lists_copy deleted
    customer vm rescue --from-nodes db --image image --out rescued
    customer vm import rescued --name rescued --user-data user-data --wait
    boots_with rescued "$(<rows.last)"
}

@test "the output of rbd export is rescued without the coordinator" {
    local image

    image=$(pool rbd ls | grep ^deleted)
    mkdir exported
    pool rbd export --no-progress "$image" exported/image
    pool rados get "$image.keys" exported/keys
    customer vm rescue exported --image image --out offline
    customer vm stop rescued --force --wait
    customer vm import offline --name offline --user-data user-data --wait
    boots_with offline "$(<rows.last)"
    customer vm stop offline --force --wait
}

# As root, the check would need the packages' user.
doctor_says() {
    unshare --map-user=1 "$programs/nodeagent/nodeagent" --config="$perimeter/n2/nodeagent.conf" --check | grep "$1"
}

@test "a node says what is wrong with its key, its pool or its mark" {
    refute doctor_says storage-unmarked
    ceph-authtool --gen-print-key >ceph/tccp.key
    process_signal n2 -HUP
    eventually 60 n2 -- perimeter_logged n2 "does not accept the node's ceph-user and key"
    { printf '\2\0\0\0\0\0\0\0\0\0\40\0'; head -c 32 /dev/urandom; } | base64 >ceph/tccp.key
    process_signal n2 -HUP
    eventually 60 n2 -- perimeter_logged n2 'Its key has the type aes256k'
    doctor_says 'key_type aes'
    ceph_tool ceph auth get client.tccp 2>/dev/null | sed 's/$/\r/' >ceph/tccp.key
    pool_is_usable
    pool rados rm tccp-storage.shared
    eventually 60 n2 -- perimeter_logged n2 'lacks its mark, the object tccp-storage.shared'
    doctor_says 'rados --pool tccp create tccp-storage.shared'
    pool rados create tccp-storage.shared
    pool_is_usable
    sed -i 's/^ceph-pool = .*/ceph-pool = "other"/' n2/nodeagent.conf
    process_signal n2 -HUP
    eventually 60 n2 -- perimeter_logged n2 'Ceph has no pool of the name in ceph-pool'
}

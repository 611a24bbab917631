#!/usr/bin/env bats
# Disks in a real Ceph pool, through all programs. The tests of this file build on each other.
# network: its own

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/disks/ceph.bash
    . "$TOP_SRCDIR/tests/system/disks/ceph.bash"
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    ceph_cloud_begin 851000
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

@test "a disk lies in the pool as one image, which holds no plaintext" {
    launch db --may-migrate --after 1s
    disk_has db '.place == "shared"'
    pool_holds "$(vm_id db)"
    [ -z "$(ls n1/state/disks)" ]
    pool rbd export "$(vm_id db)" exported 2>/dev/null
    [ "$(du -k exported | cut -f 1)" -gt 100 ]
    run -1 env LC_ALL=C grep -qazF "$MARK" exported
    rm exported
}

@test "only a confined process without the VM's key is linked with Ceph's libraries" {
    local writer

    writer=$(writer_of db)
    grep -q librbd "/proc/$writer/maps"
    # The launcher's, the agent's and its own filter apply to every thread.
    [ "$(cat "/proc/$writer"/task/*/status | grep ^Seccomp_filters | sort -u | wc -l)" = 1 ]
    [ "$(awk '/^Seccomp_filters/ { print $2 }' "/proc/$writer/status")" -gt \
        "$(awk '/^Seccomp_filters/ { print $2 }' "/proc/$(pgrep -P "$(process_pid n1)" -x nodeagent)/status")" ]
    for pid in $(pgrep -P "$(process_pid n1)"); do
        run -1 grep -qE 'librbd|librados' "/proc/$pid/maps"
    done
}

# They stay in force, so the later tests show that they do no harm to new connections either.
@test "settings that the monitors push do not reach a running VM" {
    local writer

    writer=$(writer_of db)
    ceph-conf --conf /dev/null --show-config >defaults
    "$TOP_SRCDIR/build-aux/ceph-settings" <defaults >pinned
    refute grep -vxFf <(tr ' ' '\n' <"$TOP_SRCDIR/nodeagent/helpers/rbd/pinned-settings") pinned
    # Every switch is flipped, every number becomes 1, and every text becomes nonsense.
    awk 'BEGIN { print "[client.tccp]" }
        $1 !~ /^(name|cluster|rbd_default_data_pool)$/ {
            print $1 " = " ($3 == "true" ? "false" : $3 == "false" ? "true" : $3 ~ /^[0-9.]+$/ ? 1 : "x")
        }' defaults >hostile.conf
    ceph_tool ceph config assimilate-conf --in-file hostile.conf >/dev/null
    [ "$(ceph_tool ceph config get client.tccp ms_inject_socket_failures)" = 1 ]
    # Debian 12's monitor passes this on without knowing it. Later libraries abort on it.
    ceph_tool ceph config set client.tccp log_to_journald true --force
    goes_on db
    goes_on db
    [ "$(writer_of db)" = "$writer" ]
}

@test "a migration copies no disk, and fences nobody" {
    customer vm migrate db --wait
    [ "$(node_of db)" = n2 ]
    goes_on db
    [ -z "$(ls n2/state/disks)" ]
    [ -z "$(fenced_clients)" ]
}

@test "a snapshot of a running VM is an RBD snapshot, and a restore brings back its rows" {
    local has lacks

    has=$(committed db)
    customer vm snapshot create db before
    goes_on db
    goes_on db
    lacks=$(committed db)
    rbd_snapshots_count "$(vm_id db)" 1
    customer vm snapshot restore db before --yes --wait
    boots_with db "$has"
    [ "$rows" -lt "$lacks" ]
    customer vm snapshot delete db before --yes
    eventually 30 n1 n2 -- rbd_snapshots_count "$(vm_id db)" 0
    goes_on db
    [ -z "$(fenced_clients)" ]
}

@test "when its node dies, the VM restarts on the other with every committed row, and fences its writer" {
    local node generation row

    node=$(node_of db) generation=$(perimeter_json .generation vm get db) row=$(committed db)
    node_dies "$node"
    eventually 120 n1 n2 tc1 tc2 tc3 -- runs_after db "$generation"
    [ "$(node_of db)" != "$node" ]
    boots_with db "$row"
    [ "$(fenced_clients | awk '{ print substr($2, 1, 4) }')" -gt $(($(date +%Y) + 40)) ]
    power_on "$node"
}

@test "an image that was rolled back behind the VM is refused" {
    local image

    image=$(vm_id db)
    customer vm stop db --force --wait
    pool rbd snap create "$image@old" 2>/dev/null
    customer vm start db --wait
    goes_on db
    customer vm stop db --force --wait
    pool rbd snap create "$image@new" 2>/dev/null
    pool rbd snap rollback "$image@old" 2>/dev/null
    run -3 customer vm start db --wait
    [[ $output == *disk-older* ]]
    pool rbd snap rollback "$image@new" 2>/dev/null
    pool rbd snap purge "$image" 2>/dev/null
    customer vm start db --wait
}

@test "a deleted disk is kept under another name" {
    local image

    image=$(vm_id db)
    customer vm stop db --force --wait
    customer vm delete db --yes
    eventually 30 n1 n2 -- pool_holds "deleted.0.$image"
}

@test "the pool's driver keeps the contract of every storage" {
    TCCP_CEPH_MONITOR=$(<ceph/monitor) TCCP_CEPH_KEY_FILE=$perimeter/ceph/tccp.key \
        run -0 "$TOP_BUILDDIR/tests/support/tools/storage_contract"
    [[ $output == *unavailable_storage_never_looks_empty_on_pool* ]]
}

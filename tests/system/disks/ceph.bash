# What the tests of disks on Ceph share: Debian's Ceph, three members, and two nodes that use its pool.
# shellcheck shell=bash disable=SC2154,SC2034  # The variables belong to support.bash and perimeter.sh.

# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
# shellcheck source=tests/system/disks/database.bash
. "$TOP_SRCDIR/tests/system/disks/database.bash"
# shellcheck source=demo/ceph.sh
. "$TOP_SRCDIR/demo/ceph.sh"

perimeter_lease=12s
perimeter_accelerator=tcg
perimeter_unshared=yes
perimeter_exports=yes

# ceph_cloud_begin FIRST_VM_UID
ceph_cloud_begin() {
    cluster_with_launchers "$1" && cd "$perimeter" && ceph_start && customer_user_make && image_make && pool_connect
}

pool_connect() {
    local name

    for name in n1 n2; do
        perimeter_configure_node $name
        process_signal $name -HUP
    done
    pool_is_usable
}

pool_is_usable() {
    local name

    for name in n1 n2; do
        eventually 60 $name -- node_has $name '.state == "live" and .storage == "shared" and (.unmarked | length) == 0' ||
            return 1
    done
}

pool() {
    ceph_tool "$1" --pool tccp "${@:2}"
}

# ceph_full_at RATIO: an OSD takes the highest of the three ratios.
ceph_full_at() {
    local kind

    for kind in nearfull backfillfull full; do
        ceph_tool ceph osd "set-$kind-ratio" "$1"
    done
}

pool_is_full() {
    ceph_tool ceph osd dump | grep -q '^pool.*,full'
}

# pool_holds TEXT: the names of all images, on one line.
pool_holds() {
    [ "$(pool rbd ls | xargs)" = "$1" ]
}

# rbd_snapshots_count IMAGE COUNT
rbd_snapshots_count() {
    [ "$(pool rbd snap ls "$1" --format json | jq length)" = "$2" ]
}

fenced_clients() {
    ceph_tool ceph osd blocklist ls 2>/dev/null
}

# The tccp-rbd that has the lock of a VM's disk. It is the one that shares memory with that node's tccp-disk.
writer_of() {
    local node engine inode pid

    node=$(node_of "$1")
    engine=$(pgrep -P "$(process_pid "$node")" -x tccp-disk)
    inode=$(awk '/memfd:pool/ { print $5; exit }' "/proc/$engine/maps")
    for pid in $(pgrep -s "$(process_pid "$node")" -x tccp-rbd); do
        ! grep -qs " $inode  */memfd:pool" "/proc/$pid/maps" || echo "$pid"
    done | grep .
}

# The node's power fails, so its tccp-rbd neither unlocks nor says goodbye.
node_dies() {
    pkill -STOP -s "$(process_pid "$1")" -x tccp-rbd
    pkill -KILL -s "$(process_pid "$1")" -x tccp-rbd
    power_cut "$1"
}

waits_because() {
    customer vm get "$1" | grep -q "$2"
}

# shellcheck shell=bash
# A small Ceph cluster in $perimeter/ceph, for the demo and for tests: one monitor, and OSDs on sparse files. It listens
# only on $ceph_address, and has the pool "tccp" with the user client.tccp. It has no manager, so it probes no drives and
# reports no free space. It needs processes.sh.
# shellcheck disable=SC2154  # perimeter is the caller's
ceph_address=127.0.0.1

# ceph_tool PROGRAM ARGUMENT...: ceph, rbd or rados as the cluster's administrator. They wait forever by default.
ceph_tool()
{
    timeout 120 "$1" --conf "$perimeter/ceph/ceph.conf" "${@:2}"
}

# ceph_daemon_start mon|osd ID
ceph_daemon_start()
{
    process_start "$1$2" "ceph-$1" --conf "$perimeter/ceph/ceph.conf" --foreground --id "$2"
}

# ceph_configure FSID MONITOR OSD_COUNT
ceph_configure()
{
    local directory=$perimeter/ceph

    cat >"$directory/ceph.conf" <<END
[global]
fsid = $1
mon_host = v2:$2
ms_bind_msgr1 = false
keyring = $directory/keyring
run_dir = $directory
crash_dir = $directory
admin_socket =
log_file =
log_to_stderr = false
osd_pool_default_size = $3
osd_pool_default_pg_autoscale_mode = off
osd_crush_chooseleaf_type = 0
auth_allow_insecure_global_id_reclaim = false
[mon]
mon_data = $directory/mon
mon_data_avail_crit = 1
mon_cluster_log_to_file = false
[osd]
public_addr = $ceph_address
cluster_addr = $ceph_address
osd_data = $directory/osd\$id
osd_memory_target = $((1 << 30))
bluestore_block_size = $((${ceph_osd_gib:-8} << 30))
END
}

ceph_keys_make()
{
    local keyring=$perimeter/ceph/keyring osd

    ceph-authtool --create-keyring "$keyring" --gen-key --name mon. --cap mon 'allow *' &&
        ceph-authtool "$keyring" --gen-key --name client.admin --cap mon 'allow *' --cap osd 'allow *' &&
        ceph-authtool "$keyring" --gen-key --name client.tccp --cap mon 'profile rbd' --cap osd 'profile rbd pool=tccp' &&
        ceph-authtool "$keyring" --name client.tccp --print-key >"$perimeter/ceph/tccp.key" || return 1
    for ((osd = 0; osd < $1; osd++)); do
        ceph-authtool "$keyring" --gen-key --name "osd.$osd" --cap mon 'allow profile osd' --cap osd 'allow *' || return 1
    done
}

ceph_osd_add()
{
    local uuid

    uuid=$(</proc/sys/kernel/random/uuid)
    mkdir "$perimeter/ceph/osd$1" && ceph_tool ceph osd new "$uuid" "$1" &&
        ceph_tool ceph-osd --id "$1" --mkfs --osd-uuid "$uuid" --no-mon-config && ceph_daemon_start osd "$1"
}

ceph_cluster_make()
{
    local fsid osd directory=$perimeter/ceph

    fsid=$(</proc/sys/kernel/random/uuid)
    ceph_configure "$fsid" "$(<"$directory/monitor")" "$1" && ceph_keys_make "$1" &&
        monmaptool --create --fsid "$fsid" --addv a "[v2:$(<"$directory/monitor")]" "$directory/monmap" &&
        ceph_tool ceph-mon --mkfs --id a --monmap "$directory/monmap" && ceph_daemon_start mon a || return 1
    for ((osd = 0; osd < $1; osd++)); do
        ceph_osd_add "$osd" || return 1
    done
    ceph_tool ceph osd pool create tccp 8 && ceph_tool rbd pool init tccp &&
        ceph_tool rados --pool tccp create tccp-storage.shared
}

# ceph_start [OSD_COUNT]
ceph_start()
{
    mkdir -p "$perimeter/ceph" "$run"
    printf '%s:%s\n' "$ceph_address" "$(free_ports 1)" >"$perimeter/ceph/monitor"
    ceph_cluster_make "${1:-1}" >"$run/ceph.log" 2>&1 || {
        tail -n 5 "$run/ceph.log" >&2
        return 1
    }
}

# Prints the lines of nodeagent.conf for this cluster.
ceph_node_config()
{
    printf 'ceph-pool = "tccp"\nceph-monitors = {"%s"}\n' "$(<"$perimeter/ceph/monitor")"
    printf 'ceph-key-file = "%s/ceph/tccp.key"\n' "$perimeter"
}

#!/usr/bin/env bats
# Closed servers whose hardware fails and changes. The node has an LACP bond to Open vSwitch, and a mirror of NVMe drives
# with sectors of 4096 bytes. The member has an active-backup bond, and gets its address from BusyBox's DHCP server.
# The tests of this file build on each other: the first one boots the hosts.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"

setup_file() {
    closed_variant=server closed_begin tc1 n1
}

# monitor NAME COMMAND...
monitor() {
    printf '%s\n' "${@:2}" >"$perimeter/$1.monitor.in"
}

# mac HOST PORT
mac() {
    echo "02:00:00:00:0${#1}:0$2"
}

# A drive's letter is its serial number, and names its file and its slot.
drive_options() {
    echo "if=none,id=$2,format=raw,cache=unsafe,file=$PWD/$1-$2.img"
}

nvme_options() {
    local size=512

    [ "$1" != n1 ] || size=4096
    echo "nvme,id=nvme-$2,bus=slot-$2,drive=$2,serial=$2,logical_block_size=$size,physical_block_size=$size"
}

# equip NAME DRIVE...: gives a host two NICs, and these drives at its next start. QEMU's e1000e would not tell its driver
# of a pulled cable, and would leave checksums to the switch.
equip() {
    local name=$1 port drive number=0

    {
        for port in 0 1; do
            printf '%s\n' -netdev "tap,id=net$port,ifname=$name-$port,script=no,downscript=no" \
                -device "e1000,netdev=net$port,mac=$(mac "$name" $port),romfile="
        done
        for drive in A B C; do
            printf '%s\n' -device "pcie-root-port,id=slot-$drive,chassis=$((++number))"
        done
        for drive in "${@:2}"; do
            truncate -s '>1536M' "$name-$drive.img"
            printf '%s\n' -drive "$(drive_options "$name" "$drive")" -device "$(nvme_options "$name" "$drive")"
        done
    } >"$perimeter/$name.devices"
}

# The switch runs in user space, because the kernel may lack its module.
switch_start() {
    local port

    export OVS_RUNDIR=$perimeter/ovs
    mkdir "$OVS_RUNDIR"
    ovsdb-tool create "$OVS_RUNDIR/db"
    process_start ovsdb ovsdb-server "$OVS_RUNDIR/db" "--remote=punix:$OVS_RUNDIR/db.sock"
    wait_until 30 [ -S "$OVS_RUNDIR/db.sock" ]
    ovs-vsctl --no-wait init
    process_start switch ovs-vswitchd --pidfile --disable-system
    ovs-vsctl add-br switch -- set bridge switch datapath_type=netdev
    ip link set switch master site up
    for port in 0 1; do
        ip tuntap add n1-$port mode tap
        # Linux would answer for the site's address on the tap itself, past the switch.
        ip link set n1-$port arp off up
        ip tuntap add tc1-$port mode tap
        ip link set tc1-$port master site up
    done
    ovs-vsctl add-bond switch lag n1-0 n1-1 lacp=active bond_mode=balance-tcp other_config:lacp-time=slow
}

dhcp_start() {
    cat >udhcpd.conf <<END
interface site
start $closed_subnet.200
end $closed_subnet.201
min_lease 60
lease_file $PWD/leases
pidfile $PWD/udhcpd.pid
option lease 300
option subnet 255.255.255.0
option router $closed_subnet.1
static_lease $(mac tc1 0) $closed_subnet.11
END
    touch leases
    process_start dhcp busybox udhcpd -f udhcpd.conf
}

host_is() {
    [ "$(closed_status "$1" "$2")" = true ]
}

has_problem() {
    [ "$(tccpctl status -o json --wait | jq --arg code "$1" 'any(.problems[]; .code == $code)')" = "${2:-true}" ]
}

guest_count() {
    carol vm log web --wait | awk '/count [0-9]/ { count = $NF + 0 } END { print count + 0 }'
}

guest_counts_beyond() {
    [ "$(guest_count)" -gt "$1" ]
}

guest_goes_on() {
    closed_eventually guest_counts_beyond $(($(guest_count) + 1))
    vm_says web '.state == "running"'
}

# set_mirror NAME SERIAL SERIAL
set_mirror() {
    sed -i '/^mirror/d' "$1.conf"
    echo "mirror = {\"$2\", \"$3\"}" >>"$1.conf"
    tccpctl host configure "$1" "$1.conf"
}

# serviced NAME OPTION...: runs `host service`, and adds a certificate to db while the host is off.
serviced() {
    local command

    : >"$run/service.log"
    tccpctl host service "$@" --yes --timeout "${closed_patience_s}s" >"$run/service.log" 2>&1 3>&- &
    command=$!
    wait_until "$closed_patience_s" grep -q 'powering off\|^tccpctl:' "$run/service.log"
    grep 'powering off' "$run/service.log" || return
    wait_until "$closed_patience_s" refute process_alive "$1-qemu"
    closed_cut "$1"
    virt-fw-vars --inplace "$perimeter/$1.vars" --add-db 6f9c3a52-1b0e-4c1d-9a3e-5d2b7c8e4f10 vendor.pem
    closed_on "$1"
    wait "$command"
}

@test "servers with bonds, DHCP and a mirror go from blank drives to a running VM" {
    closed_guide '1. Build the images'
    closed_guide '2. Prepare the drives'
    sed -i '/^addresses/d; /^gateway/d' tc1.conf
    cat >>tc1.conf <<'END'
bonds = {"bond0=active-backup:eth0+eth1"}
addresses = {"bond0=dhcp"}
END
    sed -i 's/eth0\.7/bond0.7/' n1.conf
    cat >>n1.conf <<END
nics = {"nic-a=$(mac n1 1)", "nic-b=$(mac n1 0)"}
bonds = {"bond0=lacp:nic-a+nic-b"}
nic = "bond0"
mtus = {"bond0.7=1400", "br0=1400"}
routes = {"203.0.113.0/24=198.51.100.1%bond0"}
mirror = {"A", "B"}
END
    tccpctl host image v1/member.efi --config tc1.conf --out tc1-A.img
    tccpctl host image v1/node.efi --config n1.conf --out n1-A.img --sector-size 4096
    switch_start
    dhcp_start
    equip tc1 A B
    equip n1 A B
    closed_found_prepared
    host_is tc1 ".addresses == [\"$closed_subnet.11/24\"] and .mirror == null"
    grep -aF "nic text=\"nic-a $(mac n1 1) up\"" "$run/n1.log"
    [ "$(OVS_RUNDIR=$perimeter/ovs ovs-appctl lacp/show | grep -c 'current attached')" = 2 ]
    closed_eventually host_is n1 '.mirror == "complete"'
    closed_customer
    closed_launch web
    closed_eventually closed_guest_shows web 'count 2'
    closed_proof_says_yes web
}

@test "each bond survives a pulled cable, and the host and the coordinator report that" {
    monitor n1 'set_link net0 off'
    monitor tc1 'set_link net0 off'
    ip link set n1-0 down
    closed_eventually host_is n1 '.code == "bond-degraded" and (.text | startswith("nic-b "))'
    closed_eventually host_is tc1 '.code == "bond-degraded" and (.text | startswith("eth0 "))'
    closed_eventually has_problem member-bond-degraded
    closed_eventually has_problem nodes-bond-degraded
    [ "$(tccpctl node get n1 -o json | jq -r .bond)" = degraded ]
    guest_goes_on
    ip link set n1-0 up
    monitor n1 'set_link net0 on'
    monitor tc1 'set_link net0 on'
    closed_works n1 tc1
    closed_eventually has_problem member-bond-degraded false
    closed_eventually has_problem nodes-bond-degraded false
}

@test "a VM runs on when the drive that its node has booted fails, and the coordinator reports that" {
    monitor n1 'drive_del A'
    closed_eventually host_is n1 '.code == "mirror-degraded" and (.text | contains("the drive A "))'
    guest_goes_on
    closed_eventually has_problem nodes-mirror-degraded
    [ "$(tccpctl node get n1 -o json | jq -r .drive)" = degraded ]
}

@test "the mirror is rebuilt onto a drive that is plugged in under the running VM" {
    truncate -s 2G n1-C.img
    monitor n1 "drive_add 0 $(drive_options n1 C)" "device_add $(nvme_options n1 C)"
    closed_eventually host_is n1 'any(.drives[]; test(" C .* unused"))'
    run -1 set_mirror n1 B D
    [[ $output == *'the drive D is not in this machine'* ]]
    run -1 set_mirror n1 A C
    [[ $output == *'must name a drive'* ]]
    set_mirror n1 B C
    closed_eventually host_is n1 '.code == "ok" and .mirror == "complete"'
    guest_goes_on
    closed_eventually has_problem nodes-mirror-degraded false
    vm_stop web
}

@test "a running member gets a mirror" {
    set_mirror tc1 A B
    closed_eventually host_is tc1 '.code == "ok" and .mirror == "complete"'
}

@test "a node with a new db is refused until its firmware is approved, and its mirror stays complete" {
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=vendor -keyout vendor.key -out vendor.pem
    run -1 tccpctl host service tc1 --yes
    [[ $output == *'no coordinator would be left'* ]]
    equip n1 B C
    run -3 serviced n1
    grep 'host evidence n1' "$run/service.log"
    tccpctl host evidence n1 unapproved.boot
    run -3 tccpctl host service tc1 --like unapproved.boot --yes
    [[ $output == *'PCR 7'* ]]
    closed_guide 'Approve the new firmware' firmware.md
    [ "$(tccpctl node get n1 -o json | jq .cordoned)" = false ]
    host_is n1 '.mirror == "complete"'
    refute grep -a mirror-drive-joining "$run/n1.log"
}

@test "the only member follows, and opens its seed and its volume from the second drive alone" {
    equip tc1 B
    serviced tc1 --like new.boot
    host_is tc1 '.code == "mirror-degraded"'
    closed_eventually has_problem member-mirror-degraded
}

@test "the node's image is updated on both drives" {
    rm -r member.boot node.boot
    cp -r new.boot member.boot
    cp -r new.boot node.boot
    closed_guide Update
    closed_works n1
    tccpctl host update n1 --image v2/node.efi
    host_is n1 '.version == "2" and .slot == 1 and .mirror == "complete"'
}

@test "a node that has lost its boot options and its older drive boots the kept image, and has its VM's disk" {
    closed_cut n1
    cp /usr/share/OVMF/OVMF_VARS_4M.snakeoil.fd "$perimeter/n1.vars"
    virt-fw-vars --inplace "$perimeter/n1.vars" --add-db 6f9c3a52-1b0e-4c1d-9a3e-5d2b7c8e4f10 vendor.pem
    equip n1 C
    closed_on n1
    closed_await n1 ' booted '
    grep -a 'booted role=node version=2 slot=1' "$run/n1.log"
    vm_start web
    guest_has_its_disk web
    vm_stop web
}

@test "a node whose last drive fails says so, and is given no VM" {
    monitor n1 'drive_del C'
    closed_eventually host_is n1 '.code == "drive-failed" and any(.errors[]; test("^nvme.*=[1-9]"))'
    closed_await n1 'kernel device=nvme.* text="a read or write has failed"'
    closed_eventually has_problem nodes-drive-failed
    run -1 carol vm launch web --name other --dry-run
    [[ $output == *'with a failed drive'* ]]
}

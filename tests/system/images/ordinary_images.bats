#!/usr/bin/env bats
# Images as people have them (guest/build-cloud-image), each sealed, launched and reached. Building and booting
# one takes minutes, so they run only with TCCP_CHECK_LEVEL=all.
# Each test can run alone.
# network: its own

# For an emulated boot on a machine that does nothing else.
BOOT_S=600

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=60s
    perimeter_accelerator=tcg
    perimeter_networks='"lan=br0", "office=br1", "dmz=br2"'
    perimeter_vm_memory_mib=2048
    perimeter_vm_uid=764000
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] && [ "${TCCP_CHECK_LEVEL:-}" = all ] || return 0
    ip link add br0 up type bridge
    ip link add br1 up type bridge
    ip link add br2 up type bridge
    ip address add 10.9.0.1/24 dev br0
    ip address add 10.9.1.1/24 dev br1
    ip address add 10.9.2.1/24 dev br2
    perimeter_begin
    perimeter_make 1 1
    perimeter_launcher n1
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    customer_user_make
    eventually 60 tc1 n1 -- perimeter_node_serves n1
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.20/24
    perimeter_step perimeter_ctl network add office
    ssh-keygen -q -t ed25519 -N '' -f "$perimeter/id_ed25519"
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "only with TCCP_CHECK_LEVEL=all"
    cd "$perimeter" || return
}

# bats shows the log of a test that failed.
teardown() {
    [ -n "${name:-}" ] || return 0
    customer vm log "$name" | tail -n 40
    customer vm stop "$name" --force --yes --wait
    rm -rf "$name"
}

# seal NAME KIND [OPTION...]
seal() {
    local disk

    name=$1
    disk=$(outside "$TOP_SRCDIR/guest/build-cloud-image" --for-tests "$TOP_BUILDDIR/tests/guest/cloud" "$2")
    shift 2
    perimeter_step customer image seal "$disk" --out "$name" --vcpu 1 --memory 512M "$@"
}

launch() {
    perimeter_step customer vm launch "$name" --name "$name" --wait --timeout 300s "$@"
}

in_guest() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool vm ssh "${addresses[@]}" --perimeter "$(cat id)" --identity carol.key --timeout "${BOOT_S}s" -F none \
        -i id_ed25519 "debian@$name" -- -o BatchMode=yes -o IdentityAgent=none "$@" </dev/null
}

# Launches it, and waits until cloud-init has given it its address, its host key, its user and its name.
launch_and_log_in() {
    launch --network lan --ssh-key id_ed25519.pub
    eventually "$BOOT_S" n1 -- in_guest true
    [ "$(in_guest hostname)" = "$name" ]
}

# The firmware's variable SecureBoot; nothing where it has none.
secure_boot() {
    in_guest 'cat /sys/firmware/efi/efivars/SecureBoot-* 2>/dev/null' | tail -c 1 | xxd -p
}

page() {
    curl --silent --fail --noproxy '*' --max-time 20 http://10.9.1.50/ || { sleep 2; return 1; }
}

@test "Debian 13 boots, and its owner logs in" {
    seal trixie debian-13
    launch_and_log_in
    [[ $(in_guest cat /etc/debian_version) == 13.* ]]
}

@test "cloud-init installs tccp-token beside the owner's own files, and only root gets a token" {
    printf '#cloud-config\nbootcmd: ["true"]\nwrite_files: [{path: /etc/mine}]\n' >user-data
    seal tokens debian-12
    launch --network lan --ssh-key id_ed25519.pub --user-data user-data --tokens runtime-integrity
    customer token keys >jwks.json
    eventually "$BOOT_S" n1 -- in_guest test -e /etc/mine -a -e /dev/virtio-ports/tccp.token
    in_guest sudo tccp-token my-service >token
    [ "$(tr -d '\n' <token | jose jws ver -i - -k jwks.json -O - | jq -r .aud)" = my-service ]
    run -5 in_guest tccp-token my-service
}

@test "a disk that only UEFI starts boots without its owner naming a firmware" {
    seal uefi uefi-only --cpu x86-64-v2
    launch_and_log_in
    in_guest test -d /sys/firmware/efi
    [ "$(secure_boot)" != 01 ]
}

@test "with Secure Boot it boots through Debian's signed shim, and the guest sees that it is on" {
    seal secure uefi-only --firmware uefi-secure-boot
    launch_and_log_in
    [ "$(secure_boot)" = 01 ]
}

@test "an installed system on LVM, without cloud-init, gets its address by DHCP and shuts down at the button" {
    printf '%s\n' 'interface br1' 'start 10.9.1.50' 'end 10.9.1.50' 'max_leases 1' 'option subnet 255.255.255.0' \
        "lease_file $perimeter/leases" "pidfile $perimeter/udhcpd.pid" >udhcpd.conf
    : >leases
    process_start dhcp busybox udhcpd -f "$perimeter/udhcpd.conf"
    seal installed lvm
    launch --network office --allow tcp/80
    eventually "$BOOT_S" n1 dhcp -- page
    [ "$(page)" = "Served from a logical volume" ]
    customer vm stop installed --grace 20m --yes --wait --timeout 25m
    customer vm log installed | grep -q 'reboot: Power down'
}

@test "after a change of networks, cloud-init configures the new NIC" {
    perimeter_step perimeter_ctl network add dmz --range 10.9.2.10-10.9.2.20/24
    seal moved debian-12 --no-kernel-profile
    launch_and_log_in
    customer vm stop moved --grace 10m --wait --timeout 15m
    customer vm policy set moved --network dmz
    customer vm start moved --wait
    eventually "$BOOT_S" n1 -- in_guest true
    [[ $(in_guest ip -4 address) == *10.9.2.10/24* ]]
}

#!/usr/bin/env bats
# The boot volume, as the cloud-init of Debian 12 and of Debian 13 reads and renders it. Those are downloaded, so their
# tests run only with TCCP_CHECK_LEVEL=all.
# network: its own

KEYS=$'ssh-ed25519 AAAAone it\'s "mine": #1\ncommand="date" ssh-ed25519 AAAAtwo\n'
FIRST=10.9.0.10/24,10.9.0.1,fd09::10/64,fd09::1,10.9.0.53
SECOND=10.9.1.10/24,10.9.1.1,fd19::10/64,fd19::1

setup() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    cd "$BATS_TEST_TMPDIR" || return
}

# volume NIC...: unpacks such a volume into ./volume.
volume() {
    local name

    rm -rf volume
    mkdir volume
    "$TOP_BUILDDIR/tests/support/tools/boot_volume_dump" "$KEYS" "$@" >volume.iso
    for name in meta-data network-config vendor-data; do
        grub-fstest volume.iso cat "(loop0)/$name" >"volume/$name"
    done
}

fetch_cloud_init() {
    local suite

    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "only with TCCP_CHECK_LEVEL=all"
    releases=()
    for suite in bookworm trixie; do
        releases+=("$(outside "$TOP_SRCDIR/tests/guest/fetch-cloud-init" "$TOP_BUILDDIR/tests/guest/cloud-init" "$suite")")
        [ -d "${releases[-1]}" ]
    done
}

# cloud_init RELEASE WHAT
cloud_init() {
    PYTHONPATH=$1 "$TOP_SRCDIR/tests/guest/read-boot-volume" "$PWD/volume" "$2"
}

# renders WORD...: every renderer of every release writes each word, and no gateway that is not named.
renders() {
    local release renderer word

    for release in "${releases[@]}"; do
        for renderer in netplan network-manager eni networkd; do
            rm -rf "volume/$renderer"
            cloud_init "$release" $renderer | tee rendered
            for word in "$@"; do
                grep -qwF "$word" rendered
            done
            for word in 10.9.1.1 fd19::1; do
                [[ " $* " == *" $word "* ]] || refute grep -qwF $word rendered
            done
            refute grep -q 'route add' rendered
        done
    done
}

@test "all renderers configure IPv4, IPv6, both, and DHCP" {
    fetch_cloud_init
    volume 10.9.0.10/24,10.9.0.1,,,10.9.0.53
    renders 10.9.0.10/24 10.9.0.1 10.9.0.53 1400
    volume ,,fd09::10/64,fd09::1,fd09::53
    renders fd09::10/64 fd09::1 fd09::53 1400
    volume $FIRST
    renders 10.9.0.10/24 10.9.0.1 fd09::10/64 fd09::1 10.9.0.53 1400
    volume ,
    renders 02:00:00:00:00:01
}

@test "with two NICs all renderers write one default route for each family" {
    fetch_cloud_init
    volume $FIRST $SECOND
    renders 10.9.0.10/24 10.9.0.1 fd09::10/64 fd09::1 10.9.1.10/24 fd19::10/64
    volume 10.9.0.10/24,10.9.0.1 $SECOND
    renders 10.9.0.1 fd19::1
}

@test "cloud-init finds the SSH keys, and the host key beside the script for routes" {
    local release

    fetch_cloud_init
    volume $FIRST $SECOND
    for release in "${releases[@]}"; do
        [ "$(cloud_init "$release" keys)"$'\n' = "$KEYS" ]
        cloud_init "$release" text/cloud-config | grep -qx '    -----BEGIN OPENSSH PRIVATE KEY-----'
        cloud_init "$release" text/cloud-boothook | grep -q '^ip -4 rule add from 10.9.1.10 '
    done
}

@test "the SSH keys are also where tiny-cloud looks: in an entry's openssh-key" {
    volume
    [ "$(sed '1,/^  openssh-key: |1$/d; s/^   //' volume/meta-data)"$'\n' = "$KEYS" ]
}

@test "with two routed networks, each address answers through its own NIC" {
    local nic

    [ "$(id -u)" = 0 ] || skip "a network of its own needs root"
    for nic in 0 1; do
        ip link add eth$nic up type veth peer name peer$nic
        ip link set peer$nic up
        ip address add 10.9.$nic.10/24 dev eth$nic
        ip address add fd${nic}9::10/64 dev eth$nic nodad
    done
    ip route add default via 10.9.0.1
    ip route add default via fd09::1
    [[ $(ip route get 192.0.2.1 from 10.9.1.10) == *" dev eth0 "* ]]
    volume $FIRST $SECOND
    sed -n 's/^    \(ip .*\)/\1/p' volume/vendor-data | sh -e
    [[ $(ip route get 192.0.2.1 from 10.9.1.10) == *" via 10.9.1.1 dev eth1 "* ]]
    [[ $(ip route get 10.9.0.7 from 10.9.1.10) == *" via 10.9.1.1 dev eth1 "* ]]
    [[ $(ip route get 10.9.1.7 from 10.9.1.10) != *" via "* ]]
    [[ $(ip route get 2001:db8::1 from fd19::10) == *" via fd19::1 dev eth1 "* ]]
    [[ $(ip route get 192.0.2.1) == *" dev eth0 "* ]]
    [[ $(ip route get 2001:db8::1 from fd09::10) == *" dev eth0 "* ]]
}

#!/usr/bin/env bats
# A member of a private network whose disk is on Ceph.
# network: its own
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

# shellcheck source=tests/system/networks/private.bash
. "$TOP_SRCDIR/tests/system/networks/private.bash"
# This comes last, because its perimeter and its customer take the place of the closed ones.
# shellcheck source=tests/system/disks/ceph.bash
. "$TOP_SRCDIR/tests/system/disks/ceph.bash"
perimeter_networks='"lan=br0"'

setup_file() {
    [ "$(id -u)" = 0 ] || return 0
    ip link add br0 up type bridge
    ip address add 10.9.0.1/24 dev br0
    cluster_with_launchers 999000
    cd "$perimeter" || return
    ceph_start
    customer_user_make
    pool_connect
    perimeter_ctl network add lan --range 10.9.0.10-10.9.0.200/24
    private_prepare
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

@test "when its node dies, a member restarts on the other with its address and a new key, and its peer finds it" {
    local generation key

    private_launch web --private acme --node n2
    private_launch db --private acme --node n1 --may-migrate --after 1s
    disk_has db '.place == "shared"'
    private_booted web db
    connected web db
    generation=$(perimeter_json .generation vm get db) key=$(in_guest db 'wg show tccp0 public-key')
    node_dies n1
    eventually 120 n2 tc1 tc2 tc3 -- runs_after db "$generation"
    [ "$(node_of db)" = n2 ]
    private_booted web db
    connected web db
    in_guest web 'wg show tccp0 peers' >peers
    [ "$(wc -l <peers)" = 1 ]
    [ "$(<peers)" != "$key" ]
}

#!/usr/bin/env bats
# A closed node keeps a disk in a Ceph pool, with the librbd of its image and under its system call filters.
# The tests of this file build on each other: the first one boots the hosts.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"
# shellcheck source=demo/ceph.sh
. "$TOP_SRCDIR/demo/ceph.sh"

setup_file() {
    closed_begin tc1 n1
}

uses_pool() {
    [ "$(tccpctl node get n1 -o json | jq '.state == "live" and .storage == "shared" and (.unmarked | length) == 0')" = true ]
}

@test "a closed node gets its pool from host.conf" {
    ceph_address=$closed_subnet.1 ceph_start
    closed_guide '1. Build the images'
    closed_found
    ceph_node_config >>n1.conf
    tccpctl host configure n1 n1.conf
    tccpctl host reboot n1 --yes
    closed_eventually uses_pool
}

@test "a VM with the host profile has its disk there, and a snapshot of it" {
    closed_customer
    closed_launch web --may-migrate --after 1s
    closed_eventually closed_guest_shows web 'counting from 0'
    closed_proof_says_yes web
    [ "$(ceph_tool rbd ls tccp)" = "$(tccpctl vm get web -o json | jq -r .vm)" ]
    closed_eventually closed_guest_shows web 'count [3-9]'
    carol vm snapshot create web first
    [ "$(ceph_tool rbd snap ls "tccp/$(ceph_tool rbd ls tccp)" --format json | jq length)" = 1 ]
}

@test "after a power cut the node fences its own former writer, and the guest finds its disk" {
    closed_cut n1
    closed_on n1
    closed_eventually uses_pool
    closed_eventually vm_says web '.generation > 1'
    vm_start web
    guest_has_its_disk web
    [ "$(ceph_tool ceph osd blocklist ls 2>/dev/null | awk '{ print substr($2, 1, 4) }')" -gt $(($(date +%Y) + 40)) ]
    [ "$(tccpctl node get n1 -o json | jq -r .state)" = live ]
}

@test "the node restores the snapshot, and erases the disk" {
    vm_stop web
    carol vm snapshot restore web first --yes
    vm_start web
    guest_has_its_disk web
    vm_stop web
    carol vm delete web --yes --erase-now
    closed_eventually pool_is_empty
}

pool_is_empty() {
    [ -z "$(ceph_tool rbd ls tccp)" ]
}

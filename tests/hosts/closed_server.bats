#!/usr/bin/env bats
# The variant for real servers, on the nearest that QEMU has: NVMe, an Intel NIC, an IOMMU and a watchdog.
# The tests of this file build on each other: the first one boots the hosts.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"

setup_file() {
    closed_variant=server closed_begin tc1 n1
}

@test "the server images find their drivers and their watchdog, and run a VM" {
    closed_guide '1. Build the images'
    closed_found
    refute grep -a no-watchdog "$run/n1.log"
    closed_customer
    closed_launch web
    closed_eventually closed_guest_shows web 'count 2'
    closed_proof_says_yes web
    vm_stop web
}

@test "a new image that nobody keeps is given up after ten minutes" {
    closed_guide Update
    process_start update tccpctl host update n1 --image v2/node.efi --yes
    closed_await n1 'BdsDxe: starting .*TCCP slot 1'
    process_end update
    closed_await n1 'version=2 slot=1 trial=yes'
    closed_await n1 trial-ended
    closed_clear n1
    closed_await n1 'version=1 slot=0 trial=no'
    closed_works n1
}

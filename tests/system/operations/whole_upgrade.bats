#!/usr/bin/env bats
# An ordinary perimeter of release 0.4 is upgraded with all that whole_upgrade.bash describes.
# The tests of this file build on each other.
# network: its own
# shellcheck disable=SC2034  # whole_upgrade.bash reads the variables.

# shellcheck source=tests/system/operations/whole_upgrade.bash
. "$TOP_SRCDIR/tests/system/operations/whole_upgrade.bash"
first_vm_uid=931000

cluster_found() {
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
}

member_upgrade() {
    process_end tc1
    perimeter_start tc1
}

node_boot() {
    perimeter_launcher "$1"
}

@test "the release has running and suspended VMs, backup chains, disks on Ceph and an EC2 instance" {
    released guests_make
    released instance_make
}

@test "the member and both nodes are upgraded under the running VMs" {
    hosts_upgrade
}

@test "the running and the suspended guests have their memory and their disks" {
    guests_have_lost_nothing
}

@test "the release's backups restore, before and after new ones have joined them" {
    backups_restore_and_continue
}

@test "the upgraded endpoint has its instance, volume, key pair and rule, and changes them" {
    endpoint_upgrade_keeps_the_resources
}

@test "the guests boot again from their disks" {
    guests_boot_from_their_disks
}

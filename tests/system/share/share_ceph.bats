#!/usr/bin/env bats
# A VM with a key share whose disk is in a Ceph pool loses its node.
# network: its own
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

# shellcheck source=tests/system/share/story.bash
. "$TOP_SRCDIR/tests/system/share/story.bash"
# shellcheck source=demo/ceph.sh
. "$TOP_SRCDIR/demo/ceph.sh"
perimeter_lease=12s
perimeter_unshared=yes
share_before_start=pool_add

pool_add() {
    ceph_start && ceph_node_config | tee -a n[12]/nodeagent.conf >/dev/null
}

setup_file() {
    share_found 973000
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

# has_booted VM COUNT: the guest counts its boots on its disk.
has_booted() {
    console_has "$1" "^count 0*$2\$"
}

@test "a failover waits while the service is off, and then finds the disk as it was" {
    eventually 60 n1 n2 -- node_has n1 '.storage == "shared" and (.unmarked | length) == 0'
    eventually 60 n1 n2 -- node_has n2 '.storage == "shared" and (.unmarked | length) == 0'
    small_guest_seal booter booter
    customer vm launch booter --name db --share --node n1 --after 1s
    eventually 60 n1 -- has_booted db 1
    [ "$(ceph_tool rbd --pool tccp ls)" = "$(vm_id db)" ]

    node_power_cut n1
    awaits_share db
    [ "$(guest_node db)" = n2 ]
    qemu_count n2 0
    service_start
    eventually 120 n2 tc1 share -- has_booted db 2
    eventually 30 n2 tc1 -- vm_runs_on db n2
    service_released db n2
}

@test "with the service on, a failover needs nobody" {
    customer vm stop db --force --yes
    node_boot n1
    customer vm launch image --name web --share --node n2 --after 1s
    guest_runs web n2
    node_power_cut n2
    eventually 120 n1 tc1 share -- vm_runs_on web n1
    guest_runs web n1
}

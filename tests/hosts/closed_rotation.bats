#!/usr/bin/env bats
# docs/operate/rotation.md on booted hosts: the only member hands over to a spare machine, under a running VM.
# The tests of this file build on each other: the first one boots the hosts.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"

setup_file() {
    closed_begin 'tc1 tc2' n1
}

@test "a VM runs in the first epoch, whose manifest also names the spare member" {
    closed_guide '1. Build the images'
    closed_guide '2. Prepare the drives'
    for name in tc1 tc2 n1; do
        closed_on $name
    done
    closed_guide '3. Approve the hosts'
    closed_cut tc2
    for key in ete/key-{1,2}.pem; do
        tccpctl ete inventory --key "$key" tc2
    done
    sed -i 's/^\( *lease = \).*/\1300s/' manifest
    echo 'members=tc1' >>"$perimeter/settings"
    closed_guide '4. Found the coordinator'
    closed_customer
    closed_launch web
    closed_eventually closed_guest_shows web 'count 2'
}

@test "the spare member takes over, and the VM runs on" {
    echo "members='tc1 tc2' successor=tc2 epoch=2; export TCCP_ADDR=tc1:7440,tc2:7440" >>"$perimeter/settings"
    echo 'bundle = "bundle.tccp"' >>tc2.conf
    closed_guide '1. Sign the next epoch' rotation.md
    mv e2/tc2.img tc2.img
    closed_on tc2
    closed_guide '2. Hand the state over' rotation.md
    closed_cut tc1
    closed_eventually carol vm proof get web/web.launch
    refute closed_proof_says_yes web
    refute closed_guest_shows web 'counting from [1-9]'
    vm_stop web
}

@test "the node's volume and the older VM's disk survive a reboot of both hosts" {
    for name in tc2 n1; do
        closed_cut $name
        closed_on $name
    done
    closed_works tc2 n1
    vm_start web
    guest_has_its_disk web
    vm_stop web
}

@test "a new VM has the host profile" {
    closed_launch new
    closed_proof_says_yes new
}

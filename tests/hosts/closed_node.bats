#!/usr/bin/env bats
# The sample that ./check runs: one closed member and one closed node, by the guide, and a VM on them.
# The tests of this file build on each other: the first one boots the hosts.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"

setup_file() {
    closed_begin tc1 n1
}

@test "closed hosts go from blank drives to a working perimeter" {
    closed_guide '1. Build the images'
    closed_found
    [ "$(closed_status n1 .volume_mounted)" = true ]
    [ "$(tccpctl status -o json | jq .development)" = false ]
    refute grep -a 'service-ended.*signal=' "$run/tc1.log"
}

@test "a VM runs there, and its proof says that it has the host profile" {
    closed_customer
    closed_launch web
    closed_eventually closed_guest_shows web 'count 2'
    closed_proof_says_yes web
    vm_stop web
}

@test "the operator finds neither the guest's words in the log nor a file system on the drive" {
    run -0 tccpctl host log n1
    [[ $output == *volume-mounted* ]]
    [[ $output != *'guest: '* ]]
    dd if=n1.img of=volume bs=1M skip=384 count=32 status=none
    refute cmp -s -n 4096 volume /dev/zero
    refute grep -qaF lost+found volume
}

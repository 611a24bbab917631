#!/usr/bin/env bats
# Closed hosts are set up with release 0.3, by its own guide, and are then updated in place by the current one.
# The tests of this file build on each other: the first one boots the hosts.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"

release=$TOP_BUILDDIR/releases/3052f1a

setup_file() {
    closed_release_build 3052f1a
    closed_begin tc1 'n1 n2'
}

# in_release COMMAND...: runs it with the release's programs and guide.
in_release() {
    TOP_SRCDIR=$release/source programs=$release/build "$@"
}

@test "a perimeter of 0.3 has a stopped and a suspended VM" {
    in_release closed_wrappers
    in_release closed_guide '1. Build the images'
    TOP_SRCDIR=$release/source closed_found
    closed_customer
    closed_launch stopped --vtpm
    closed_eventually closed_guest_shows stopped 'count [3-9]'
    vm_stop stopped
    closed_launch suspended
    closed_eventually closed_guest_shows suspended 'count [1-9]'
    carol vm suspend suspended --wait --timeout "${closed_patience_s}s"
}

@test "a current client warns even a script of what these hosts lack" {
    closed_wrappers
    run -0 closed_launch early --ephemeral -q
    [[ $output == *"rollback of the members may go unnoticed"*"may not be authenticated"* ]]
    vm_stop early
}

@test "all hosts update in place under a running VM, and the old images are withdrawn" {
    for key in ete/key-{1,2}.pem; do
        tccpctl ete inventory --key "$key" --adopt manifest.signed v1/{member,node}.efi --with v1/node.policy
    done
    closed_guide Update
    # The only member goes first, because its reboot can outlast the nodes' leases.
    tccpctl host update tc1 --image v2/member.efi
    closed_works n1 n2
    # Emulated hosts encrypt too slowly to migrate a busy guest. This blocks its loop where it writes its page.
    printf '%s\n' '#!/bin/sh' 'until mkfifo /run/page; do :; done; echo idle >/dev/console' >user-data
    closed_launch running --node n1 --user-data user-data --may-migrate
    closed_eventually closed_guest_shows running '^idle'
    boots=$(carol vm log running --wait | grep -a 'counting from')
    closed_guide 'Roll it out'
    for name in tc1 n1 n2; do
        [ "$(closed_status $name '"\(.version) \(.slot) \(.trial_left)"')" = '2 1 null' ]
    done
    vm_says running '.state == "running"'
    [ "$(carol vm log running --wait | grep -a 'counting from')" = "$boots" ]
    vm_stop running
    closed_guide 'Withdraw the old images'
}

@test "the VMs have kept their memory and their disks" {
    closed_eventually carol vm resume suspended --wait --timeout "${closed_patience_s}s"
    next=$(carol vm log suspended | whole_lines |
        awk '/count [0-9]/ { last = $NF + 0 } END { print last ? last + 1 : "[1-9]" }')
    closed_eventually closed_guest_shows suspended "count $next"
    vm_stop suspended
    vm_start stopped
    guest_has_its_disk stopped
    vm_stop stopped
}

@test "a key holder verifies the epoch through the host's relay" {
    tccpctl cluster request --addr relay:tc1 --challenge "$(tccpctl ete challenge -o name)" --out tc1.request
    tccpctl ete verify tc1.request --manifest manifest.signed --key ete/key-1.pem --yes
    tccpctl cluster unlock --addr relay:tc1 tc1.request.*.probe
    run -0 tccpctl ete verify tc1.request --manifest manifest.signed --key ete/key-1.pem --yes
    [[ $output =~ COMPLETE\ +yes ]]
}

@test "at the new command level, both hosts survive a power cut and run a new VM" {
    [ "$(tccpctl status -o json | jq .level)" -ge 8 ]
    for name in tc1 n1; do
        closed_cut $name
        closed_on $name
    done
    closed_works tc1 n1
    closed_launch new --ephemeral --node n1
    closed_eventually closed_guest_shows new 'count [1-9]'
    closed_proof_says_yes new
    vm_says new .disk_authenticated
}

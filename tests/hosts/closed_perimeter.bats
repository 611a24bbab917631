#!/usr/bin/env bats
# All of docs/operate/closed-hosts.md as it is printed, with three closed members and two closed nodes.
# The tests of this file build on each other: they follow one perimeter and one VM.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"

setup_file() {
    closed_begin 'tc1 tc2 tc3' 'n1 n2'
}

tolerates_a_failure() {
    [ "$(tccpctl status -o json | jq .failures_tolerated)" = 1 ]
}

@test "the guide leads to three voting members and two nodes" {
    closed_guide '1. Build the images'
    closed_found
    closed_eventually tolerates_a_failure
}

@test "a VM with a NIC runs, and its owner can attest it" {
    closed_customer
    tccpctl network add lan --range 198.51.100.10-198.51.100.20/24 --rate 100M --wait
    # Emulated hosts encrypt too slowly to migrate a busy guest. This blocks its loop where it writes its page.
    printf '%s\n' '#!/bin/sh' 'until mkfifo /run/page; do :; done; echo idle >/dev/console' >user-data
    closed_launch web --node n1 --network lan --user-data user-data --may-migrate
    closed_proof_says_yes web
    closed_eventually closed_guest_shows web 'eth0 has 198.51.100'
    closed_eventually closed_guest_shows web '^idle'
    closed_eventually carol vm attest web --property startup-integrity --property runtime-integrity --wait --timeout 5m
}

@test "it migrates to the other node with its local disk" {
    carol vm migrate web --wait --timeout 15m
    vm_says web '.node == "n2" and .state == "running"'
}

@test "after a power cut of all five hosts, everything returns unattended" {
    for name in tc1 tc2 tc3 n1 n2; do
        process_signal "$name-qemu" -KILL
    done
    for name in tc1 tc2 tc3 n1 n2; do
        closed_cut $name
        closed_on $name
    done
    closed_await n2 volume-mounted
    closed_works tc1 tc2 tc3 n1 n2
    closed_eventually tolerates_a_failure
    guest_has_its_disk web
}

@test "an update stops at a VM that cannot move, and names it" {
    closed_guide Update
    closed_launch pinned --node n1
    run -1 tccpctl host update n1 --image v2/node.efi
    [[ $output == *pinned* ]]
    [ "$(closed_status n1 .version)" = 1 ]
    vm_stop pinned
    carol vm delete pinned --yes --wait --timeout 5m
}

@test "all hosts are updated, and the guest is not restarted" {
    local boots

    boots=$(carol vm log web --wait | grep -a 'counting from')
    closed_guide 'Roll it out'
    for name in tc1 tc2 tc3 n1 n2; do
        [ "$(closed_status $name '"\(.version) \(.slot) \(.trial_left)"')" = '2 1 null' ]
    done
    vm_says web '.state == "running"'
    [ "$(carol vm log web --wait | grep -a 'counting from')" = "$boots" ]
    vm_stop web
    closed_guide 'Withdraw the old images'
}

@test "a VM with a share is launched and migrated, and its service appraises both nodes" {
    closed_share_start
    closed_share_launch safe --node n2 --network lan --user-data user-data --may-migrate
    closed_eventually closed_guest_shows safe '^idle'
    tccpctl vm migrate safe --node n1 --wait --timeout 15m
    closed_vm_runs safe n1
    grep 'released the share of safe.* to n2' "$run/share.log"
    grep 'released the share of safe.* to n1' "$run/share.log"
    vm_stop safe
    carol vm delete safe --yes --wait --timeout 5m
    process_end share
}

@test "two VMs with a share on different nodes reach each other in a private network" {
    closed_share_start
    cat user-data - >pinging <<'END'
until ping -c 1 -W 5 db.acme.internal; do sleep 5; done
echo reached >/dev/console
END
    closed_share_launch db --node n1 --network lan --private acme --user-data user-data
    closed_share_launch app --node n2 --network lan --private acme --user-data pinging
    closed_eventually closed_guest_shows app '^reached'
    for name in db app; do
        vm_stop $name
        carol vm delete $name --yes --wait --timeout 5m
    done
    process_end share
}

@test "the endorsement is renewed through the relay" {
    closed_guide 'Renew the endorsement'
    closed_works tc1 tc2 tc3 n1 n2
}

@test "one member recovers through the relay, and the others join it" {
    closed_clear tc1
    closed_cut tc2
    closed_cut tc3
    closed_await tc1 'diagnosis code=no-leader'
    closed_guide 'Recover from one member'
    closed_on tc2
    closed_on tc3
    closed_works tc1 tc2 tc3 n1 n2
    closed_eventually tolerates_a_failure
}

@test "a backup leaves and returns through the image store" {
    carol vm export web backup --wait --timeout 15m
    carol vm import backup --name copy --wait --timeout 15m
    guest_has_its_disk copy
    [ "$(tccpctl vm proof verify backup/copy.proof -o json | jq '.[0].host_profile')" = true ]
}

@test "a closed node uploads a backup and an increment" {
    local kind

    for kind in full increment; do
        [ "$(carol vm backup create copy --wait --timeout 15m -o json | jq -r .kind)" = $kind ]
    done
    carol vm backup verify copy --timeout 15m
}

@test "all members are wiped and recovered from a backup, and the guest is not restarted" {
    local boots name

    boots=$(carol vm log copy --wait | grep -a 'counting from')
    [ "$(tccpctl cluster backup coordinator.backup --wait --timeout 5m -o json | jq .closed)" = true ]
    # With two members off, nobody can admit one that has been wiped.
    closed_cut tc2
    closed_cut tc3
    for name in tc1 tc2 tc3; do
        [ $name = tc1 ] || closed_on $name
        closed_eventually tccpctl host status $name
        tccpctl host wipe $name --yes --timeout 15m
        [ "$(tccpctl cluster status --addr relay:$name --wait --timeout 5m -o json | jq -r .phase)" = empty ]
    done
    closed_guide 'Recover from a backup'
    closed_works tc1 tc2 tc3 n1 n2
    closed_eventually tolerates_a_failure
    closed_eventually vm_says copy '.state == "running"'
    [ "$(carol vm log copy --wait | grep -a 'counting from')" = "$boots" ]
    vm_stop copy
    closed_launch later
    closed_proof_says_yes later
}

#!/usr/bin/env bats
# A strict site's month, with VMs that can neither move nor be suspended. The hosts are simulated, but the VMs are real.
# The tests build on each other, because they follow one update until it is complete.
# network: its own
# shellcheck disable=SC2154  # perimeter is set by the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/closed_hosts/site_apply.bash
    . "$TOP_SRCDIR/tests/system/closed_hosts/site_apply.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    [ "$(id -u)" = 0 ] || skip "only root can give the hosts their addresses"
    load_support
    [ ! -f "$perimeter_place" ] || cd "$perimeter/desk" || return
}

as_owner() {
    operator "$@" --identity "$perimeter/desk/carol.key"
}

web_is() {
    as_owner vm get web -o json | jq -e "$1"
}

version_of() {
    operator host status "$1" -o json | jq -r .version
}

reference_count() {
    operator perimeter show --text | grep -c 'reference '
}

@test "a site with two nodes runs a VM with the default policy on the first" {
    site_begin 1
    tccpctl user new carol --no-passphrase --out carol.key
    site_set customers '{"carol.key.pub"}'
    printf '[node n%d]\naddresses = {"192.0.2.2%d/24"}\n' 1 1 2 2 >>site.conf
    site_found tc1 n1 n2
    # A node keeps an image only after starting QEMU, which an ordinary agent tries only if it accepts migrations.
    for name in n1 n2; do
        echo "migration-address = \"$(host_address $name):7442\"" >>"$perimeter/$name/nodeagent.conf"
    done
    as_owner user enroll --wait
    small_guest_build idle idle.raw
    as_owner image seal idle.raw --out "$perimeter/image" --memory 32M --vcpu 1 --no-kernel-profile
    eventually 60 n1 -- as_owner vm launch "$perimeter/image" --name web --node n1 --dry-run
    as_owner vm launch "$perimeter/image" --name web --node n1 --needs-strict --wait
    web_is .disk_lasts
}

@test "the endorsement is renewed while that VM keeps its node on the old image" {
    before=$(operator status -o json | jq -r .endorsement_not_after)
    started=$(web_is '.actions[] | select(.action == "start").at')
    challenge=$(tccpctl ete challenge -o name)
    site_set version '"2"'
    for _ in allow withdraw endorse; do
        round --challenge "$challenge"
    done
    waits_for vms --challenge "$challenge" --wait
    is_strict yes
    [[ $(jq -r .endorsement_not_after outcome) > "$before" ]]
    [[ $(jq -r .text outcome) == *'older image, which stays allowed: n1.'*--shutdown-at* ]]
    grep 'n1 is skipped. It has VMs that cannot move: web' failure
    [ "$(version_of tc1) $(version_of n1) $(version_of n2)" = '2 1 2' ]
    [ "$(reference_count)" = 2 ]
    web_is ".state == \"running\" and .shutdown == null and any(.actions[]; .at == $started)"
    operator node list -o json | jq -e 'all(.cordoned | not)'
}

@test "after an announced shutdown, a later run finishes the update, and the VM runs again" {
    waits_for vms --shutdown-at 15s --grace 1s
    grep 'web (its shutdown is announced for' failure
    # Nobody is at work on the node, so the time alone stops nothing.
    eventually 60 tc1 -- web_is '.shutdown == "due"'
    web_is '.state == "running"'
    round
    waits_for null
    is_strict yes
    [ "$(version_of n1)" = 2 ]
    [ "$(reference_count)" = 1 ]
    eventually 60 n1 tc1 -- web_is '.state == "running" and .shutdown == null'
    as_owner vm proof get web --needs-strict --wait
}

@test "after a succession, a blocked update asks for no renewal that the key holders would refuse" {
    cp -p key-?.pem* ete/
    tccpctl ete succeed --remove ete/key-3.pem.pub --key ete/key-1.pem --yes
    tccpctl ete succeed --key ete/key-2.pem --yes
    rm ete/key-*
    cp ete/succession-1.signed .
    operator perimeter show --text >manifest
    tccpctl perimeter edit manifest
    challenge=$(tccpctl ete challenge -o name)
    operator cluster request --addr relay:tc1 --challenge "$challenge" --out request --wait
    for key in 1 2; do
        tccpctl ete sign manifest --previous state/bundle.tccp --key key-$key.pem --yes
    done
    for key in 1 2; do
        tccpctl ete endorse request --manifest manifest.signed --challenge "$challenge" --key key-$key.pem --yes
    done
    operator perimeter apply manifest.signed --endorsement request.endorsement --succession succession-1.signed \
        --yes --wait
    sed -i "s/\"--nts-ca/\"--succession=$(tccpctl ete show ete -o json | jq -r .succession_pin)\", &/" site.conf
    site_set version '"3"'
    challenge=$(tccpctl ete challenge -o name)
    for _ in allow withdraw; do
        round --challenge "$challenge"
    done
    waits_for vms --challenge "$challenge"
    grep 'strict mode renews it only after this update' outcome
    [ ! -e approval ]

    as_owner vm stop web --force --yes --wait
    for _ in withdraw endorse; do
        round --challenge "$challenge"
    done
    waits_for null --challenge "$challenge"
    is_strict yes
}

@test "a backup is restored without a dead node, although that strands the VM's disk" {
    only_with_all
    operator cluster backup last.backup --wait
    process_end n1
    sed -i '/^\[node n1\]/,+1d' site.conf
    operator host wipe tc1 --yes
    eventually 60 tc1 -- operator cluster status --addr relay:tc1
    for _ in manifest recovery; do
        run -2 tccpctl site recover site.conf tc1 --backup last.backup
        approve 1
        approve 2
    done
    tccpctl site recover site.conf tc1 --backup last.backup --accept stranded-disks --yes || [ $? = 2 ]
    waits_for null
    is_strict yes
    [ "$(operator perimeter show -o json | jq .nodes)" = 1 ]
}

#!/usr/bin/env bats
# The "Other changes" of docs/operate/site.md, on a site with three members.
# The tests of this file build on each other: the first one boots the hosts.
# network: its own

# shellcheck source=tests/hosts/site.bash
. "$TOP_SRCDIR/tests/hosts/site.bash"

setup_file() {
    # With n1 in the second place, all hosts get the addresses that the page has for them.
    closed_begin 'tc1 n1 tc2 tc3' ''
    echo "members='tc1 tc2 tc3' nodes=n1" >>"$perimeter/settings"
}

tolerates_a_failure() {
    [ "$(tccpctl status -o json | jq .failures_tolerated)" = 1 ]
}

# asks_for_drives PATTERN: waits until the running `site apply` says that.
asks_for_drives() {
    wait_until "$closed_patience_s" \
        bash -c "[ -e applied ] || tail -n 1 '$run/guide.log' | grep -q '^Waiting: write $1'"
    tail -n 20 "$run/guide.log"
    [ ! -e applied ]
}

@test "three members are founded from a site file, and a node is added later" {
    site_describe '/^\[node n1\]/,+2d'
    run -2 tccpctl site apply site.conf
    cp ete/perimeter.root .
    site_time_serve
    for name in $members; do
        drive_boot "$name"
    done
    apply_begin '3. Apply it'
    holders_witness tc1 tc2 tc3
    holders_sign '4. Sign'
    holders_sign '4. Sign'
    apply_end
    site_customer
    closed_eventually tolerates_a_failure

    printf '%s\n' '[node n1]' 'addresses = {"192.0.2.12/24"}' >>site.conf
    apply_begin '3. Apply it'
    asks_for_drives '.*: n1 '
    drive_boot n1
    holders_witness n1
    holders_sign '4. Sign'
    apply_end
    closed_launch old
    closed_eventually closed_guest_shows old 'count [3-9]'
    vm_stop old
}

@test "a member with new firmware is approved by the site, and gets the seed again" {
    closed_cut tc3
    virt-fw-vars --inplace "$perimeter/tc3.vars" --add-db 6f9c3a52-1b0e-4c1d-9a3e-5d2b7c8e4f10 store-ca.pem
    closed_on tc3
    closed_await tc3 ' booted '
    apply_begin '3. Apply it'
    holders_witness tc3
    holders_sign '4. Sign'
    apply_end
    closed_eventually tolerates_a_failure
}

@test "a rotation needs new images" {
    sed -i '1i members-epoch = 2' site.conf
    run -1 tccpctl site apply site.conf
    [[ $output == *'raise `version`'* ]]
}

@test "a rotation erases only one member before the handover, and then replaces the others" {
    rm drives/*.img
    sed -i 's/^version = .*/version = "2"/' site.conf
    apply_begin '3. Apply it'
    holders_sign '4. Sign'
    asks_for_drives drives/tc1.img
    [ "$(ls drives)" = tc1.img ]
    closed_cut tc1
    drive_boot tc1
    holders_sign '4. Sign'
    asks_for_drives '.*: tc2, tc3 '
    [ -s backup-of-epoch-2 ]
    for name in tc2 tc3; do
        closed_cut $name
        drive_boot $name
    done
    # This withdraws the nodes' old image.
    holders_sign '4. Sign'
    apply_end
    [ "$(tccpctl status -o json | jq .epoch)" = 2 ]
    [ "$(tccpctl status -o json | jq -r .strict)" = yes ]
    closed_eventually tolerates_a_failure
    tccpctl audit verify
}

@test "the older VM has its disk, and a new one has the host profile" {
    vm_start old
    guest_has_its_disk old
    vm_stop old
    closed_launch new
    closed_proof_says_yes new
    vm_stop new
}

@test "a node whose section is removed leaves the manifest, once the loss of its disks is accepted" {
    sed -i '/^\[node n1\]/,+2d' site.conf
    run -2 tccpctl site apply site.conf
    closed_guide '4. Sign' site.md
    run ! tccpctl site apply site.conf
    [[ $output == *'repeat this command with --accept stranded-disks'* ]]
    tccpctl site apply site.conf --accept stranded-disks
    refute grep 'node n1' <(tccpctl perimeter show --text)
}

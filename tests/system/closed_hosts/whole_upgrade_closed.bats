#!/usr/bin/env bats
# A closed perimeter of release 0.4 is upgraded with all that whole_upgrade.bash describes, and then becomes strict. Its
# software TPMs replay the boots of closed hosts; tests/hosts/closed_site_upgrade.bats boots such hosts.
# The tests of this file build on each other.
# network: its own
# shellcheck disable=SC2034,SC2154  # The variables are shared with the support files.

# shellcheck source=tests/system/closed_hosts/closed_member.bash
. "$TOP_SRCDIR/tests/system/closed_hosts/closed_member.bash"
# shellcheck source=tests/support/boots.sh
. "$TOP_SRCDIR/tests/support/boots.sh"
# shellcheck source=tests/system/closed_hosts/host_profile.bash
. "$TOP_SRCDIR/tests/system/closed_hosts/host_profile.bash"
# shellcheck source=tests/system/operations/whole_upgrade.bash
. "$TOP_SRCDIR/tests/system/operations/whole_upgrade.bash"
first_vm_uid=933000

# Prints the version of the images that hold the programs in use.
image_version() {
    if [ "$programs" = "$TOP_BUILDDIR" ]; then echo 2; else echo 1; fi
}

# images_make VERSION
images_make() {
    image_make "member$1.efi" member "$1"
    image_make "node$1.efi" node "$1"
    predict --image "node$1.efi" --name compute --out "node$1.policy"
}

# holders sign|endorse 'IMAGE-VERSION...' [OPTION...]
holders() {
    local key version options=()

    for version in $2; do
        options+=(--image "member$version.efi" --image "node$version.efi" --with "node$version.policy")
    done
    for key in 2 3; do
        "$1" "$key" "${options[@]}" "${@:3}"
    done
}

# manifest_sign VERSION IMAGE-VERSION...
manifest_sign() {
    local version members=() policies=()

    for version in "${@:2}"; do
        members+=(--image "member$version.efi")
        policies+=("node$version.policy")
    done
    predict --values --name members "${members[@]}" --out members.policy
    closed_manifest "$1" members.policy "${policies[@]}"
    rm -f manifest.signed.*
    holders sign "${*:2}"
}

member_boot() {
    rm -f tc1/drive/mounted
    image_boot tc1 "member$(image_version).efi"
    process_start tc1 "$TOP_BUILDDIR/tests/support/tools/member_init" "$perimeter/tc1/drive" \
        "$programs/tcd/tcd" --config="$perimeter/tc1/tcd.conf"
}

cluster_found() {
    local tool=$programs/cli/tccpctl

    rm ete/*.ledger
    mkdir tc1/drive
    sed -i '/^development/d' ./*/*.conf
    sed -i 's|/state"|/drive/mounted/tcd"|' tc1/tcd.conf
    outside "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo" >&2
    image_release='' images_make 1
    manifest_sign 1 1
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed
    member_boot
    perimeter_local tc1 cluster bootstrap --out request --wait
    holders endorse 1
    perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    perimeter_ctl policy upload node1.policy
    perimeter_ctl perimeter apply --closed request.endorsement.closed --wait
}

member_upgrade() {
    process_end tc1
    member_boot
}

node_boot() {
    image_boot "$1" "node$(image_version).efi"
    launcher_add "$1"
}

# manifest_apply VERSION
manifest_apply() {
    perimeter_ctl perimeter apply manifest.signed --yes --wait
    says tc1 "seed-current manifest=$1"
    nodes_renew
}

# protection_is VM PROTECTION
protection_is() {
    customer vm proof get "$1" --wait
    [ "$(customer vm get "$1" -o json | jq -r .protection)" = "$2" ]
}

@test "the release has running and suspended VMs, backup chains, disks on Ceph and an EC2 instance" {
    released guests_make --needs-host-profile
    released instance_make 'needs-host-profile = true'
}

@test "the key holders adopt the manifest, and allow the new images beside the old ones" {
    local key

    for key in 2 3; do
        inventory $key --adopt manifest.signed member1.efi node1.efi --with node1.policy
    done
    image_words=$image_nts images_make 2
    manifest_sign 2 1 2
    perimeter_ctl policy upload node2.policy
    manifest_apply 2
}

@test "the member and both nodes boot the new images under the running VMs" {
    hosts_upgrade
    protection_is busy closed
}

@test "the old images are withdrawn, and the perimeter becomes strict" {
    manifest_sign 3 2
    manifest_apply 3
    rm request request.endorsement*
    perimeter_ctl cluster request --challenge "$(perimeter_tool ete challenge -o name)" --out request
    holders endorse 2 --strict
    perimeter_ctl perimeter apply --endorsement request.endorsement --wait
    [ "$(perimeter_json .strict status)" = yes ]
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

@test "the guests boot again from their disks, and a copy of one proves strict mode" {
    guests_boot_from_their_disks
    protection_is homely closed
    customer vm copy homely heir --user-data user-data --needs-strict --wait
    protection_is heir strict
    boots heir
    data_disk_link heir
    [ "$(data_digest heir)" = "$(<homely.digest)" ]
}

#!/usr/bin/env bats
# An open perimeter moves onto closed members, and then rotates again. The hosts' TPMs hold the boots of real images.
# The tests build on each other, because they follow one perimeter through three epochs.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/keys/rotation.bash
    . "$TOP_SRCDIR/tests/system/keys/rotation.bash"
    # shellcheck source=tests/support/boots.sh
    . "$TOP_SRCDIR/tests/support/boots.sh"
    # shellcheck source=tests/system/closed_hosts/host_profile.bash
    . "$TOP_SRCDIR/tests/system/closed_hosts/host_profile.bash"
    perimeter_lease=19s
    perimeter_accelerator=tcg
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    perimeter_make 3 3
    cd "$perimeter" || return
    rm ete/*.ledger
    sed -i '/^development/d' ./*/*.conf
    outside "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo" >&2
    for epoch in 1 2; do
        image_make node$epoch.efi node 1 "$(cat id)" $epoch
        predict --image node$epoch.efi --out node$epoch.policy
    done
    for epoch in 2 3; do
        image_make member$epoch.efi member 1 "$(cat id)" $epoch
        predict --values --name members --image member$epoch.efi --out members$epoch.policy
    done
    sed -n '/^policy any/,/^}/{s/ any / members /;p}' manifest >members1.policy
    closed_manifest 1 members1.policy node1.policy
    perimeter_sign
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_ctl policy upload node1.policy
    perimeter_vm_uid=874000 launcher_add n3
    perimeter_start n3
    eventually 60 n3 tc1 -- perimeter_node_serves n3
    idle_customer_make
    customer vm launch image --name old --node n3 --wait
    perimeter_qemus n3 >qemu
    image_boot n1 node1.efi
    eventually 30 tc1 -- unlock n1
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

# Runs the agent as a closed node's init does before the launcher.
unlock() {
    mkdir -p "$1/drive"
    rm -f "$1/drive/mounted"
    "$TOP_BUILDDIR/tests/support/tools/member_init" "$1/drive" /usr/bin/env \
        "LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/memory_lock.so" \
        "$TOP_BUILDDIR/nodeagent/nodeagent" --try --config="$perimeter/$1/nodeagent.conf"
}

# shows_profile VM true|false, by name, in the list, and by the launch record.
shows_profile() {
    [ "$(customer vm proof get "$1" --wait -o json | jq .host_profile)" = "$2" ] || return
    [ "$(customer vm list -o json | jq ".[] | select(.name == \"$1\") | .protection == \"closed\"")" = "$2" ] || return
    [ "$(customer vm proof get "image/$1.launch" --wait -o json | jq .host_profile)" = "$2" ]
}

# closed_boot MEMBER EPOCH
closed_boot() {
    mkdir -p "$1/drive"
    sed -i -e 's|/state"|/drive/mounted/tcd"|' -e '/^epoch-min/d' "$1/tcd.conf"
    echo "epoch-min = $2" >>"$1/tcd.conf"
    image_boot "$1" "member$2.efi"
    closed_start "$1"
}

# successor_endorse MEMBER EPOCH
successor_endorse() {
    perimeter_epoch=$2 closed_manifest "$2" "members$2.policy" node2.policy
    for key in 2 3; do
        sign $key --image "member$2.efi" --image node2.efi --with node2.policy
    done
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed
    closed_boot "$1" "$2"
    rotation_begin --to "unix:$perimeter/$1/sock" --wait
    rm request.endorsement
    endorse 2
    endorse 3
}

has_voters() {
    [ "$(perimeter_json 'map(select(.role == "voter").name) | sort | join(" ")' cluster members)" = "$*" ]
}

@test "key holders approve no image that accepts the open epoch, and no seed from an open member" {
    perimeter_epoch=2 closed_manifest 2 members2.policy node1.policy
    fails_with "built for epoch 1" sign 2 --image member2.efi --image node1.efi --with node1.policy
    fails_with "built for epoch 1" sign 2 --image node1.efi --closed-since 1
    successor_endorse tc2 2
    fails_with "does not allow this member's boot" perimeter_ctl cluster rotate manifest.signed --out open
}

@test "a handover that could not work leaves the old members running" {
    fails_with "policy compute" rotation_complete --to "unix:$perimeter/tc2/sock"
    perimeter_ctl policy upload node2.policy
    fails_with "have not stated" customer vm launch image --name early --needs-host-profile
    shows_profile old false
}

@test "the closed member takes over, the VM runs on, and the old member decides nothing more" {
    rotation_complete --to "unix:$perimeter/tc2/sock"
    [ "$(perimeter_local_json tc1 .phase cluster status)" = handed-over ]
    fails_with "not the leader" perimeter_local tc1 node list
    [ ! -e tc1/state/seed-2.sealed ]
    eventually 60 n3 tc2 -- shows_profile old false
    [ "$(perimeter_qemus n3)" = "$(cat qemu)" ]
    # n1 and n2 are off, and the VM has not waited for them.
    refute perimeter_logged n3 vm-fenced
    perimeter_ctl audit import audit-before-epoch-2
    customer audit verify old
}

@test "the old member gets the new seed only in a closed boot" {
    power_cut tc1
    rm -r tc1/state
    perimeter_start tc1
    says tc1 'not-joined.*by=coordinator'
    power_cut tc1
    closed_boot tc1 2
    eventually 60 tc1 tc2 -- has_voters tc1 tc2
}

@test "a volume from the open epoch is refused, and a new VM on a new volume has the host profile" {
    image_boot n1 node2.efi
    printf 'epoch-min = 2\nvolume-pin = "%s"\n' "$perimeter/n1/pin" >>n1/nodeagent.conf
    cp n1/drive/label label
    fails_with "belongs to epoch 1" unlock n1
    cmp label n1/drive/label
    rm -r n1/drive
    unlock n1
    cp n1/drive/label label
    echo kept >n1/drive/mounted/file
    perimeter_vm_uid=875000 launcher_add n1
    perimeter_start n1
    eventually 60 n1 tc2 -- perimeter_node_serves n1
    customer vm launch image --name new --needs-host-profile --wait
    customer vm disk add new data 1M --wait
    shows_profile new true
}

@test "a closed epoch's seed goes only to a closed epoch, and never changes in place" {
    successor_endorse tc3 3
    fails_with "built for epoch 2" sign 2 --image member2.efi --out scratch.signed
    fails_with "give --to" rotation_complete
    mv request.endorsement.closed withheld
    fails_with "have not stated" rotation_complete --to "unix:$perimeter/tc3/sock"
    mv withheld request.endorsement.closed
}

@test "after a rotation between closed epochs, only newer VMs have the host profile" {
    perimeter_qemus n1 >qemu
    rotation_complete --to "unix:$perimeter/tc3/sock"
    eventually 60 n1 tc3 -- shows_profile new false
    [ "$(perimeter_qemus n1)" = "$(cat qemu)" ]
    eventually 60 n3 tc3 -- shows_profile old false
    customer vm launch image --name newest --needs-host-profile --wait
    shows_profile newest true
}

@test "a member's volume is replaced, and a node's volume survives" {
    power_cut tc1 tc2
    closed_boot tc2 3
    eventually 60 tc2 tc3 -- has_voters tc2 tc3
    perimeter_logged tc2 volume-replaced
    for name in new newest; do
        customer vm stop $name --force --yes --wait
    done
    process_end n1
    eventually 30 tc3 -- unlock n1
    cmp label n1/drive/label
    grep kept n1/drive/mounted/file
}

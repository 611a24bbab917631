#!/usr/bin/env bats
# Closed members are lost after a handover, and the only backup is from before it. The TPMs hold real images' boots.
# The tests build on each other, because they follow one protected VM through two such disasters.
# shellcheck disable=SC2034,SC2154 # The support files set and read the variables.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/recovery/lost_epochs.bash
    . "$TOP_SRCDIR/tests/system/recovery/lost_epochs.bash"
    # shellcheck source=tests/system/keys/custody.bash
    . "$TOP_SRCDIR/tests/system/keys/custody.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    custody_make 3
    echo "volume-pin = \"$perimeter/n1/pin\"" >>n1/nodeagent.conf
    image_make node.efi node 1
    predict --image node.efi --out node.policy
    image_boot n1 node.efi
    member_boots tc1 1
    perimeter_local tc1 cluster bootstrap --out request --wait
    endorse 2
    endorse 3
    perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    perimeter_ctl perimeter apply --closed request.endorsement.closed --with node.policy --wait --yes
    mkdir n1/drive
    eventually 60 tc1 -- "$TOP_BUILDDIR/tests/support/tools/member_init" n1/drive /usr/bin/env \
        "LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/memory_lock.so" \
        "$TOP_BUILDDIR/nodeagent/nodeagent" --try --config=n1/nodeagent.conf
    perimeter_vm_uid=948000 launcher_add n1
    perimeter_start n1
    eventually 60 n1 tc1 -- perimeter_node_serves n1
    idle_customer_make
    customer vm launch image --name old --needs-host-profile --wait
    perimeter_ctl cluster backup first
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

# member_boots MEMBER EPOCH
member_boots() {
    [ -e "member$2.efi" ] || image_make "member$2.efi" member 1 "$(cat id)" "$2"
    predict --values --name members --image "member$2.efi" --out members.policy
    perimeter_epoch=$2 closed_manifest "$(next_version)" members.policy node.policy
    for key in 2 3; do
        inventory_restore $key
        sign $key --image "member$2.efi" --image node.efi --with node.policy
    done
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed
    image_boot "$1" "member$2.efi"
    closed_start "$1"
}

# hands_over EPOCH [OPTION...]
hands_over() {
    member_boots tc2 "$1"
    rm request.endorsement*
    rotation_begin --to "unix:$perimeter/tc2/sock" --wait "${@:2}"
    endorse 2
    endorse 3
    rotation_complete --to "unix:$perimeter/tc2/sock" "${@:2}"
    [ "$(perimeter_local_json tc1 '.problems[0].code' cluster status)" = member-handed-over ]
    power_cut tc1
    eventually 90 n1 tc2 -- vm_is old running
    eventually 60 n1 tc2 -- is_proved old
}

# recovers_to EPOCH
recovers_to() {
    local era qemu

    era=$(perimeter_json .era status)
    qemu=$(perimeter_qemus n1)
    wipe tc1 tc2
    member_boots tc1 1
    is_ordered_across tc1 first
    restores tc1
    [ "$(perimeter_json .era status --old-epoch)" -gt "$era" ]
    perimeter_ctl perimeter apply --closed manifest.signed.closed --old-epoch --yes
    hands_over "$1" --old-epoch
    [ "$(perimeter_qemus n1)" = "$qemu" ]
    customer vm disk list old | grep -w data
}

@test "a protected VM runs on, in an era that the lost handover has not used" {
    hands_over 2
    customer vm stop old --force --wait
    customer vm disk add old data 1M --wait
    customer vm start old --wait
    perimeter_ctl audit import audit-before-epoch-2
    customer audit verify old
    # The operator shares this directory, and sees the recovery before the handover.
    cp -a .local/state owner-state
    recovers_to 3
    put_back owner-state .local/state
    run customer audit verify old
    [[ $output == *"key holders have ordered a recovery"* ]]
}

@test "the same backup is restored again, and a new VM has the host profile" {
    recovers_to 4
    customer vm launch image --name new --needs-host-profile --wait
    [ "$(customer vm proof get new --wait -o json | jq .host_profile)" = true ]
}

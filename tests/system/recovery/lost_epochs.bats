#!/usr/bin/env bats
# All members are lost, and the only backup is from before a rotation.
# The tests build on each other, because they follow one VM through several such disasters.
# shellcheck disable=SC2034,SC2154 # The support files set and read the variables.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/recovery/lost_epochs.bash
    . "$TOP_SRCDIR/tests/system/recovery/lost_epochs.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    perimeter_make 3 1
    cd "$perimeter" || return
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_vm_uid=947000 perimeter_launcher n1
    perimeter_start n1
    eventually 60 n1 tc1 -- perimeter_node_serves n1
    idle_customer_make
    customer vm launch image --name old --wait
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

# restart_with EPOCH [OTHER-MEMBER...]
restart_with() {
    wipe tc1 "${@:2}"
    manifest_for "$1"
    perimeter_start tc1
}

is_back() {
    eventually 60 n1 tc1 -- vm_is old running
    eventually 60 n1 tc1 -- is_proved old
    [ "$(perimeter_qemus n1)" = "$(cat qemus)" ]
}

@test "the member says how to restore a backup of an earlier epoch" {
    perimeter_ctl node cordon n1
    perimeter_ctl node uncordon n1
    perimeter_ctl audit export --out replaced.audit
    rotates_to 2
    cp request.endorsement second.endorsement
    perimeter_ctl cluster backup second --wait
    rotates_to 3
    eventually 60 n1 tc1 -- is_proved old
    customer vm stop old --force --wait
    customer vm disk add old data 1M --wait
    customer vm start old --wait
    customer vm launch image --name young --wait
    customer audit verify old
    perimeter_ctl audit export --out lost.audit
    perimeter_qemus n1 >qemus
    restart_with 3
    fails_with "has \`epoch = 1\`" asks tc1 first
}

@test "the key holders are warned, even if the first of them has missed the rotations" {
    restart_with 1
    asks tc1 first
    releases 1
    run -3 releases 3
    [[ $output == *"omits that the seed was replaced in epoch 3"*"--era 4"* ]]
    rm asked.order
    fails_with "not the last lost one" releases 3 --lost-endorsement second.endorsement
    run -0 releases 3 --era 4 --lost-endorsement request.endorsement
    [[ $output == *"seed of epoch 1, which has been REPLACED"*"rotation to epoch 4"* ]]
    fails_with "the same --lost-endorsement" releases 1
    run -0 releases 1 --lost-endorsement request.endorsement
    [[ $output == *REPLACED* ]]
}

@test "the replaced seed serves no host or customer, and no client forgets its epoch" {
    # Only a trusted export lifts a cordon, and what the replaced seed has signed is not trusted.
    run -0 restores tc1 --audit replaced.audit
    grep 'repeat .*node-cordoned n1' <<<"$output"
    [[ $output == *"--epoch 4"*"cluster rotate MANIFEST --old-epoch"* ]]
    power_cut tc1
    for name in tc1 tc2; do
        perimeter_start $name
    done
    says tc2 "admits no host"
    run -0 perimeter_ctl status --old-epoch
    [[ $output == *"rotation to epoch 4"* ]]
    fails_with "status --old-epoch" perimeter_ctl status
    fails_with "3 was seen before" customer vm launch image --name early
    fails_with "serves no customer" customer status --old-epoch
}

@test "the rotation must go beyond the lost epochs" {
    manifest_for 3
    fails_with "you have seen epoch 3" rotation_begin --old-epoch
    fails_with "epoch 3 was lost" rotation_complete --old-epoch
    rotates_to 4 --old-epoch
    refute has_problem seed-replaced
    run -0 perimeter_ctl audit import lost.audit
    grep 'restored .*node-cordoned n1' <<<"$output"
}

@test "the older VM runs on with the disk that it got in a lost epoch, and the younger one is kept" {
    is_back
    customer vm disk list old | grep -w data
    [ "$(perimeter_json .vms_unknown status)" = 1 ]
    eventually 60 tc1 tc2 -- has_epoch 4 tc1 tc2
    run customer audit verify old
    [[ $output == *"key holders have ordered a recovery"* ]]
}

@test "the owner rescues the VM of the lost epoch" {
    only_with_all
    eventually 60 n1 -- customer vm rescue --from-nodes young --out rescued
    customer image verify rescued
}

@test "recoveries from a later, an earlier and the same backup repeat no era or generation" {
    local epoch=4 backup generation others=(tc2)

    only_with_all
    for backup in second:2 first:1 first:1; do
        generation=$(customer vm get old -o json | jq .generation)
        restart_with "${backup#*:}" "${others[@]}"
        others=()
        restores_across tc1 "${backup%:*}" $((++epoch))
        is_back
        (($(customer vm get old -o json | jq .generation) / 10 ** 12 > generation / 10 ** 12))
    done
}

@test "a backup from before a change of the key holders is endorsed again" {
    only_with_all
    perimeter_tool ete succeed --key ete/key-1.pem --yes \
        --remove "$(openssl pkey -in ete/key-3.pem -pubout -outform DER | sha256sum | cut -c 1-16)"
    perimeter_tool ete succeed --key ete/key-2.pem --yes
    restart_with 1
    fails_with "ete endorse BACKUP --from-backup" asks tc1 first
    for key in 2 1; do
        perimeter_tool ete endorse first --from-backup --key ete/key-$key.pem --yes
    done
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed \
        --endorsement first.endorsement --allow-expired
    wipe tc1
    perimeter_start tc1
    asks tc1 first
    releases 2
    releases 1
    restores tc1
    run -0 perimeter_ctl status --old-epoch
    [[ $output == *"rotation to epoch 8"* ]]
}

#!/usr/bin/env bats
# Which later epochs the closed node n1 follows. The closed member tc1 opens its volume, and later hands over to tc2.
# The ordinary member tc3 founds an open epoch. The operator never applies the first statement on closed members.
# The tests build on each other, because they follow one boot of the node.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/keys/custody.bash
    . "$TOP_SRCDIR/tests/system/keys/custody.bash"
    agent=(/usr/bin/env "LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/memory_lock.so"
        "$TOP_BUILDDIR/nodeagent/nodeagent" --config=n1/nodeagent.conf)
}

setup_file() {
    load_support
    custody_make 3
    sed -i 's|/drive/mounted/tcd"|/state"|' tc3/tcd.conf
    echo "volume-pin = \"$perimeter/n1/pin\"" >>n1/nodeagent.conf
    sed -n '/^policy any/,/^}/{s/ any / members /;p}' manifest >open.policy
    image_make node.efi node 1
    predict --image node.efi --out node.policy
    image_boot n1 node.efi
    closed_epoch_begin 1 tc1
    found tc1
    mkdir n1/drive
    eventually 60 tc1 -- "$TOP_BUILDDIR/tests/support/tools/member_init" n1/drive "${agent[@]}" --try
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return
}

# bundle_make EPOCH MEMBERS-POLICY [OPTION...]
bundle_make() {
    rm -f request request.endorsement*
    perimeter_epoch=$1 closed_manifest "$1" "$2" node.policy
    sign 1 --with node.policy "${@:3}"
    sign 2 --with node.policy "${@:3}"
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed
}

# closed_epoch_begin EPOCH MEMBER [OPTION...]
closed_epoch_begin() {
    image_make member.efi member 1 "$(cat id)" "$1"
    predict --values --name members --image member.efi --out members.policy
    bundle_make "$1" members.policy --image member.efi --image node.efi "${@:3}"
    image_boot "$2" member.efi
    closed_start "$2"
}

# found MEMBER [OPTION...]
found() {
    perimeter_local "$1" cluster bootstrap --out request --wait
    endorse 1 "${@:2}"
    endorse 2 "${@:2}"
    perimeter_local "$1" cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    perimeter_ctl policy upload node.policy
}

@test "a closed node follows a handover to closed members, even if that skips an epoch" {
    process_start n1 "${agent[@]}"
    says n1 " registered "
    closed_epoch_begin 3 tc2 --closed-since 1
    rotation_begin --to "unix:$perimeter/tc2/sock" --wait
    endorse 1
    endorse 2
    rotation_complete --to "unix:$perimeter/tc2/sock"
    eventually 90 n1 tc2 -- grep -x '0 3 3' n1/state/perimeter-memory
    cp bundle closed.bundle
}

@test "a holder does not accept the statement of another epoch" {
    perimeter_epoch=4 closed_manifest 4 members.policy node.policy
    fails_with "it is about epoch 3" sign 3 --closed request.endorsement.closed
}

@test "a closed node refuses a later open epoch, also after a restart that loses its state directory" {
    process_end tc1
    process_end tc2
    bundle_make 4 open.policy
    perimeter_start tc3
    found tc3 --allow-open
    eventually 90 n1 tc3 -- perimeter_logged n1 "coordinator-refused.*volume of epoch 1"
    process_end n1
    rm -r n1/state
    eventually 60 tc3 -- fails_with "volume of epoch 1" "${agent[@]}" --try
}

@test "a closed node returns to its own epoch after it has refused a later one" {
    process_end tc3
    cp closed.bundle bundle
    closed_start tc2
    eventually 60 tc2 -- "${agent[@]}" --try
}

@test "the agent of a closed node does not start without its pin" {
    truncate -s -1 n1/pin
    fails_with "missing or damaged" "${agent[@]}" --try
    rm n1/pin
    fails_with "missing or damaged" "${agent[@]}" --try
}

#!/usr/bin/env bats
# Members are killed at each durable step of a rotation. The command is repeated, and a VM of the first epoch must still
# get its key. Each test can run alone.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

setup() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/keys/rotation.bash
    . "$TOP_SRCDIR/tests/system/keys/rotation.bash"
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    perimeter_lease=19s
    perimeter_accelerator=tcg
    perimeter_vm_uid=873000
}

teardown() {
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

# found MEMBER...
found() {
    cd "$perimeter" || return
    perimeter_launcher n1
    for name in "$@"; do
        perimeter_start "$name"
    done
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    eventually 30 "$@" -- has_epoch 1 "$@"
    eventually 30 n1 -- perimeter_node_serves n1
    idle_customer_make
    customer vm launch image --name web --wait
    qemu=$(perimeter_qemus n1)
}

vm_has_survived() {
    eventually 60 n1 tc1 -- is_proved web
    [ "$(perimeter_qemus n1)" = "$qemu" ]
}

# doomed STEP PATTERN COMMAND...: tcd dies at that sync, counted from the first one of a file with that pattern.
doomed() {
    LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/die_at_sync.so TEST_DIE_AT_SYNC=$1 TEST_COUNT_FROM=$2 "${@:3}"
}

# revived COMMAND...: first starts the members that have died.
revived() {
    for name in $(perimeter_names member); do
        process_alive "$name" || perimeter_start "$name"
    done
    "$@"
}

# tc1 makes the seed and the others receive it, so each round stops both kinds at another step.
@test "all members are killed at each durable step, until they have switched" {
    local epoch=1 step

    perimeter_begin
    perimeter_make 3 1
    found tc1 tc2 tc3
    for step in ${TCCP_STEPS:-$(seq 16)}; do
        epoch=$((epoch + 1))
        for name in tc1 tc2 tc3; do
            process_end $name
            doomed "$step" "seed-$epoch." perimeter_start $name
        done
        epoch_sign $epoch
        eventually 60 tc1 tc2 tc3 -- revived rotation_begin --timeout 3s
        endorse request
        patience=3s eventually 90 tc1 tc2 tc3 -- revived rotation_complete
        eventually 60 tc1 tc2 tc3 -- revived has_epoch $epoch tc1 tc2 tc3
    done
    for name in tc1 tc2 tc3; do
        process_end $name
        perimeter_start $name
        refute perimeter_logged $name joining-again
    done
    vm_has_survived
}

has_ended() {
    ! pid_alive "$1"
}

# The client needs a certificate of the new epoch then, and no leader can issue one.
@test "the command keeps its timeout if only the leader survives the switch" {
    local leading name client status=0

    perimeter_begin
    perimeter_make 3 1
    found tc1 tc2 tc3
    eventually 30 tc1 -- cluster_is_whole
    leading=$(leader)
    for name in tc1 tc2 tc3; do
        [ $name != "$leading" ] || continue
        process_end $name
        # Storing the new seed and switching to it take eight syncs.
        doomed 9 seed-2.sealed perimeter_start $name
        eventually 30 $name -- cluster_is_whole
    done
    epoch_sign 2
    rotation_begin
    endorse request
    patience=10s rotation_complete >rotation.log 2>&1 3>&- &
    client=$!
    eventually 60 "$leading" -- has_ended $client
    wait $client || status=$?
    cat rotation.log
    [ $status = 6 ]
    grep "the new epoch has no leader yet" rotation.log
    eventually 90 tc1 tc2 tc3 -- revived rotation_complete
    vm_has_survived
}

# The leader believes a member's report for three seconds, so a member can die between that report and the commit. The
# missing reference set holds the rotation up until then.
rotate_without() {
    local digest

    perimeter_tool policy learn --from "$TOP_SRCDIR/tests/vectors/boots/baseline" --out extra.policy
    perimeter_tool policy compile extra.policy
    digest=$(sha256sum <extra.policy.set)
    printf 'policy extra {\nreference %s = enforced\n}\n' "${digest%% *}" >nodes
    epoch_sign 2
    rotation_begin
    endorse request
    fails_with "policy extra" rotation_complete
    perimeter_ctl policy upload extra.policy
    process_signal "$1" -KILL
    perimeter_ctl perimeter apply manifest.signed --endorsement request.endorsement
}

@test "a member that missed the commit follows its peer, and keeps the old seed if it is then recovered alone" {
    local late peer

    perimeter_begin
    perimeter_make 3 1
    found tc1 tc2 tc3
    eventually 30 tc1 -- cluster_is_whole
    late=$(follower)
    peer=$(leader)
    rotate_without "$late"
    eventually 30 "$peer" -- has_epoch 2 "$peer"
    process_end "$late"
    # While its new seed cannot be read, it switches and then exits, so its log stays as it was.
    mv "$late/state/seed-2.sealed" hidden
    mkdir "$late/state/seed-2.sealed"
    perimeter_start "$late"
    says "$late" "cannot be opened now"
    perimeter_logged "$late" epoch-switched
    for name in tc1 tc2 tc3; do
        process_end $name
    done
    rmdir "$late/state/seed-2.sealed"
    mv hidden "$late/state/seed-2.sealed"
    mv "$late/state/seed-2.former" hidden
    perimeter_start "$late"
    perimeter_local "$late" cluster recover --out asked --wait
    for key in 1 2; do
        perimeter_tool ete recover asked --manifest manifest.signed --key ete/key-$key.pem --yes
    done
    perimeter_local "$late" cluster recover --order asked.order --timeout 5s || true # It cannot finish yet.
    # Until its state has the rotation, it must not use the new seed under the old manifest.
    says "$late" rotation-not-repeated
    fails_with "not the leader" perimeter_local "$late" node list
    [ -e "$late/state/seed-1.sealed" ]
    mv hidden "$late/state/seed-2.former"
    eventually 30 "$late" -- has_epoch 2 "$late"
    vm_has_survived
}

# successor_prepare MEMBER EPOCH
successor_prepare() {
    epoch_sign "$2"
    rm -rf "$1/drive"
    mkdir "$1/drive"
    sed -i -e 's|/state"|/drive/mounted/tcd"|' -e '/^epoch-min/d' "$1/tcd.conf"
    echo "epoch-min = $2" >>"$1/tcd.conf"
    closed_start "$1"
    rotation_begin --to "unix:$perimeter/$1/sock" --wait
    endorse request
}

@test "the old member hands over again when its successor is lost" {
    perimeter_begin
    perimeter_make 2 1
    found tc1
    for epoch in 2 3; do
        successor_prepare tc2 $epoch
        XDG_STATE_HOME=$perimeter/fresh rotation_complete --to "unix:$perimeter/tc2/sock"
        vm_has_survived
        power_cut tc2
    done
}

# closed_revived MEMBER COMMAND...
closed_revived() {
    process_alive "$1" || { power_cut "$1" && closed_start "$1"; } || return
    "${@:2}"
}

# Two machines take turns: each round hands the state to the other one, which is empty and closed.
@test "the successor is killed at each durable step of a handover, and the old member with it" {
    local epoch=1 from=tc1 to=tc2 step

    perimeter_begin
    perimeter_make 2 1
    found tc1
    for step in ${TCCP_STEPS:-$(seq 24)}; do
        epoch=$((epoch + 1))
        doomed "$step" /tcd successor_prepare $to $epoch
        if ! patience=4s rotation_complete --to "unix:$perimeter/$to/sock"; then
            power_cut $from
            if [ $epoch = 2 ]; then perimeter_start $from; else closed_start $from; fi
        fi
        patience=5s eventually 90 $from $to -- closed_revived $to rotation_complete --to "unix:$perimeter/$to/sock"
        power_cut $from $to
        closed_start $to
        eventually 30 $to -- perimeter_ctl audit import "audit-before-epoch-$epoch"
        read -r from to <<<"$to $from"
    done
    vm_has_survived
    customer audit verify web
}

#!/usr/bin/env bats
# A closed perimeter is founded with release 0.3, updated in place, and verified by a key holder afterwards.
# The tests build on each other, because they follow that perimeter.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154  # variables are shared with the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/keys/custody.bash
    . "$TOP_SRCDIR/tests/system/keys/custody.bash"
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup_file() {
    local status=0

    load_support
    "$TOP_SRCDIR/build-aux/build-release" 3052f1a "$TOP_BUILDDIR/releases/3052f1a" || status=$?
    [ "$status" != 77 ] || skip "the git history does not reach release 3052f1a"
    [ "$status" = 0 ]
    perimeter_ek=rsa custody_make 2
    epoch_prepare 1 tc1 tc2
}

setup() {
    load_support
    cd "$perimeter" || return
    release=$TOP_BUILDDIR/releases/3052f1a/build
}

# old COMMAND...: runs it with the release's tccpctl.
old() {
    tool=$release/cli/tccpctl "$@"
}

old_start() {
    process_start "$1" "$programs/tests/support/tools/member_init" "$perimeter/$1/drive" \
        "$release/tcd/tcd" --config="$perimeter/$1/tcd.conf"
}

@test "a member of 0.3 gets neither a first endorsement nor a share from a current holder" {
    old_start tc1
    perimeter_local tc1 cluster bootstrap --out request --wait
    fails_with "before 0.4" endorse 1
    refute grep ^endorsement ete/key-1.pem.ledger
    old endorse 1
    old endorse 2
    perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    cp request.endorsement.closed statement
    perimeter_ctl perimeter apply --closed statement --wait
    perimeter_ctl cluster backup saved --wait

    process_end tc1
    old_start tc2
    asks tc2 saved
    fails_with "before 0.4" releases 1
    old_start tc1
    eventually 60 tc1 tc2 -- has_two_voters
}

@test "its epoch is still renewed, with a warning" {
    old renewal_ask tc1 request
    run -0 endorse 1
    [[ $output == *"warning: this key has not verified"* ]]
    renewal_ask tc1 request
    [ "$(endorse 1 -o json | jq .tpms_verified)" = false ]
    endorse 3 --image member.efi --closed statement
    perimeter_ctl perimeter apply --endorsement request.endorsement --wait
    fails_with "before 0.4" verify 1 request
    cp request before-update
}

@test "a request in the form of 0.3 needs a backup to show that a later manifest is in force" {
    members_allow 2 member.efi
    old renewal_ask tc1 request
    fails_with "does not show that manifest 2 is in force" endorse 1
    fails_with "manifest 1 is still in force" endorse 1 --backup saved
    endorse 1 --allow-behind --out emergency
    manifest_apply 2 tc1 tc2
    old perimeter_ctl cluster backup saved --wait
    endorse 1 --backup saved
}

@test "while the level is held, an updated member seals a seed that 0.3 can open" {
    perimeter_local tc1 cluster hold-level
    process_end tc1
    closed_start tc1
    members_allow 3 member.efi
    manifest_apply 3 tc1
    renewal_ask tc1 request
    [ "$(endorse 1 -o json | jq -c .unconfirmed_members)" = '["tc1","tc2"]' ]
    process_end tc1
    : >"$run/tc1.log"
    old_start tc1
    says tc1 "seed-current manifest=3"
}

@test "after an update in place, the epoch is verified only when every TPM has opened its own probe" {
    for name in tc1 tc2; do
        process_end $name
        closed_start $name
        says $name phase=running
        renewal_ask $name $name.request
    done
    fails_with "no request of member tc2" verify 1 tc1.request
    [ "$(verify 1 ./*.request -o json | jq -c '[.complete, (.locked | length)]')" = '[false,2]' ]
    # The RSA ciphertext in this copy is damaged, which must not keep the TPM busy.
    cp tc1.request.*.probe damaged
    printf 'c8: 0000000000000000' | xxd -r - damaged
    run ! perimeter_local tc1 cluster unlock damaged
    perimeter_local tc1 cluster unlock tc1.request.*.probe
    perimeter_local tc1 cluster unlock tc1.request.*.probe
    [ "$(verify 1 ./*.request -o json | jq -c '[.complete, (.locked | length)]')" = '[false,1]' ]
    cp tc1.request.*.probe tc2.request.*.probe
    fails_with "is not what this key has locked" verify 1 ./*.request
    rm tc2.request.*.probe
    verify 1 ./*.request
    refute grep ^verified ete/key-1.pem.ledger
    perimeter_local tc2 cluster unlock tc2.request.*.probe
    [ "$(verify 1 ./*.request -o json | jq .complete)" = true ]
}

@test "from then on, that key refuses a renewal in the form of 0.3" {
    rm request.endorsement
    cp before-update request
    fails_with "not signed with the seed" endorse 1
    renewal_ask tc2 request
    [ "$(endorse 1 -o json | jq .tpms_verified)" = true ]
    old endorse 2
    perimeter_ctl perimeter apply --endorsement request.endorsement --wait
}

@test "below level 8, a suspected rollback is only noted in the audit log" {
    perimeter_ctl audit list --kind audit-note -o json | grep rollback-suspected
    [ "$(perimeter_json .rollback_suspected_at status)" = null ]
}

tc1_confirms() {
    renewal_ask tc1 request || return
    endorse 1 -o json 2>warnings | jq -e '.unconfirmed_members == ["tc2"]'
}

@test "at the next level a member confirms, but holders are told that the copies of 0.3 remain" {
    perimeter_ctl cluster raise-level --wait
    eventually 30 tc1 -- tc1_confirms
    grep "cannot be retired" warnings
    process_end tc1
    closed_start tc1
    says tc1 "seed-current manifest=3"
}

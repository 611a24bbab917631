#!/usr/bin/env bats
# A closed member is founded with the last release and updated in place. custody_upgrade.bats starts from release 0.3.
# The tests build on each other, because they follow that member.
# shellcheck disable=SC2154  # variables are shared with the support files

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/keys/custody.bash
. "$TOP_SRCDIR/tests/system/keys/custody.bash"
release=$TOP_BUILDDIR/releases/$(tail -n 1 "$TOP_SRCDIR/tests/support/releases")

# old COMMAND...: runs it with the release's tccpctl.
old() {
    tool=$release/build/cli/tccpctl "$@"
}

old_start() {
    : >"$run/tc1.log"
    process_start tc1 "$programs/tests/support/tools/member_init" "$perimeter/tc1/drive" \
        "$release/build/tcd/tcd" --config="$perimeter/tc1/tcd.conf"
}

setup_file() {
    local status=0

    "$TOP_SRCDIR/build-aux/build-release" "${release##*/}" "$release" || status=$?
    [ "$status" != 77 ] || skip "the git history does not reach release ${release##*/}"
    [ "$status" = 0 ]
    custody_make 1
    epoch_prepare 1 tc1
    old_start
    old perimeter_local tc1 cluster bootstrap --out request --wait
    old endorse 1
    old endorse 2
    old perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    eventually 30 tc1 -- level_is_final
    perimeter_json .level status >level
}

teardown_file() {
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    cd "$perimeter" || return
}

# status_has FILTER
status_has() {
    [ "$(perimeter_json "$1" status)" = true ]
}

@test "while the level is held, each release opens the seed and the log that the other has written" {
    perimeter_local tc1 cluster hold-level
    process_end tc1
    closed_start tc1
    members_allow 2 member.efi
    manifest_apply 2 tc1
    process_end tc1
    old_start
    eventually 30 tc1 -- status_has ".manifest_version == 2 and .level == $(<level)"
}

@test "at the next level, holders of both releases renew the epoch that the older one verified" {
    process_end tc1
    closed_start tc1
    perimeter_ctl cluster raise-level --wait
    eventually 30 tc1 -- status_has ".level > $(<level)"
    renewal_ask tc1 request
    [ "$(endorse 1 -o json | jq .tpms_verified)" = true ]
    old endorse 2
    perimeter_ctl perimeter apply --endorsement request.endorsement --wait
}

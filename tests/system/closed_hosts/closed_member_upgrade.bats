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
    old epoch_prepare 1 tc1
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

@test "holders of the last release adopt the manifest in force, once and knowingly" {
    local by_2=(--key ete/key-2.pem --yes)

    cp manifest.signed 1.signed
    closed_manifest 2 members.policy
    refuses "ete inventory --key KEY --adopt" perimeter_tool ete sign manifest --key ete/key-1.pem --yes --image member.efi
    run -3 inventory 1 --adopt manifest member.efi
    refuses "none of the given member images" inventory 1 --adopt 1.signed
    run -64 perimeter_tool ete inventory --key ete/key-1.pem --adopt 1.signed member.efi
    [ ! -e ete/key-1.pem.inventory ]
    run -0 inventory 1 --adopt 1.signed member.efi
    [[ $output == *"member tc1, with the TPM"*"firmware (PCR 0)"*"nothing has checked these"* ]]
    run -1 inventory 1 --adopt 1.signed member.efi

    # A site's holder does the same with the next approval, here one that also brings an unknown TPM.
    install -D member.efi ete/images/1/member.efi
    sed -i "/^node n1 /,/^}/s/n1 {/n2 {/; /^node n2 /,/^}/s/ek = .*/ek = 000b$(digest id)/" manifest
    PYTHONPATH=$TOP_SRCDIR/tests/system/closed_hosts python3 -B -c 'import sys, approval_messages as messages
sys.stdout.buffer.write(messages.encode("Approval", {"format": [1], "variant": [b"vm"], "member_versions": [b"1"],
    "manifest": [open("manifest", "rb").read()], "bundle": [open("bundle", "rb").read()]}))' >approval
    refuses "with --adopt" perimeter_tool ete approve approval "${by_2[@]}"
    refuses "node n2 has the TPM" perimeter_tool ete approve approval "${by_2[@]}" --adopt
    [ "$(inventory 2 -o json | jq -r 'map(select(.kind == "tpm") | .state) | join(" ")')" = "allowed allowed" ]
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

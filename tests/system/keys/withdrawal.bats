#!/usr/bin/env bats
# The key holders withdraw member.efi in favour of next.efi, and the operator is slow to follow.
# The tests build on each other, because they follow one perimeter through that withdrawal.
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
    load_support
    custody_make 2
    epoch_prepare 1 tc1
    closed_start tc1
    perimeter_local tc1 cluster bootstrap --out request --wait
    cp request founding
    cp manifest.signed 1.signed
    endorse 1 --validity 2h
    endorse 2
    perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    image_make next.efi member 2
    members_allow 2 member.efi next.efi
    manifest_apply 2 tc1
    cp manifest.signed 2.signed
    boot tc1 next.efi
    says tc1 "seed-current manifest=2"
    cp tc1/drive/seed 2.seed
    cp -rp ete unaware
    members_allow 3 next.efi
}

setup() {
    load_support
    cd "$perimeter" || return
}

# boot MEMBER IMAGE
boot() {
    power_cut "$1"
    image_boot "$1" "$2"
    closed_start "$1"
}

# is_retired MEMBER RECORD: member.efi cannot open this copy. The member then runs again.
is_retired() {
    power_cut "$1"
    cp "$1/drive/seed" latest.seed
    cp "$2" "$1/drive/seed"
    boot "$1" member.efi
    says "$1" "volume-locked.*sealed seed is an older copy"
    [ ! -e "$1/drive/mounted" ]
    power_cut "$1"
    cp latest.seed "$1/drive/seed"
    boot "$1" next.efi
    says "$1" seed-current
}

# Applies the manifest, and cuts tc1's power after the first seed that it stores. The mount counts as one write.
apply_and_cut() {
    TEST_CUT_AFTER=2 boot tc1 next.efi
    says tc1 " leading "
    eventually 30 tc1 -- apply_ends_tc1
}

apply_ends_tc1() {
    perimeter_ctl perimeter apply manifest.signed --yes --timeout 2s || true # The answer may be lost.
    refute process_alive tc1
}

seal_counter_raise() {
    TPM2TOOLS_TCTI=$(swtpm_tcti "$perimeter/tpm/tc1") tpm2_nvincrement 0x1817464
}

unconfirmed() {
    rm -f request.endorsement
    endorse 1 -o json "$@" | jq -r '.unconfirmed_members | join(" ")'
}

endorsed_until() {
    date -d "$(perimeter_local_json tc1 .endorsement_not_after cluster status)" +%s
}

@test "a manifest that is signed but not applied blocks the renewal" {
    renewal_ask tc1 request
    fails_with "manifest 2 is still in force" endorse 1
    fails_with "this key has signed version 3" endorse 1 --manifest 2.signed
    keys=unaware fails_with "manifest 2 is still in force" endorse 1 --image next.efi
    # This sets manifest_version, which is field 230, to 3.
    xxd -r -p <<<b00e03 >>request
    fails_with "not signed with the seed" endorse 1
    cp founding request
    fails_with "this key has signed version 3" endorse 1 --manifest 1.signed
    [ ! -e request.endorsement ]
}

@test "the override lasts one day, and every holder has to give it" {
    renewal_ask tc1 request
    keys=unaware endorse 2 --manifest 2.signed
    fails_with "longer than this key allows" endorse 1 --allow-behind
    rm request.endorsement
    endorse 1 --allow-behind --validity 20d
    fails_with "still in force" endorse 2
    endorse 2 --allow-behind
    perimeter_ctl perimeter apply --endorsement request.endorsement --wait
    [ "$(endorsed_until)" -le "$(date -d '24 hours' +%s)" ]
    [ "$(endorsed_until)" -gt "$(date -d '23 hours' +%s)" ]
}

@test "once the manifest is applied, the renewal has its full length" {
    manifest_apply 3 tc1
    renewal_ask tc1 request
    run -0 endorse 1 --validity 20d
    [[ $output == *"warning: without --challenge"* ]]
    endorse 2
    perimeter_ctl perimeter apply --endorsement request.endorsement --wait
    [ "$(endorsed_until)" -gt "$(date -d '19 days' +%s)" ]
}

@test "a holder refuses a postdated endorsement, and another manifest of the version that they signed" {
    renewal_ask tc1 request
    printf %d $((10 * 86400)) >clock
    LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/wall_clock.so TEST_WALL_CLOCK=$perimeter/clock endorse 1
    fails_with "longer than this key allows" endorse 2
    rm request.endorsement
    sed -i 's/zone = n1/zone = other/' manifest
    keys=unaware sign 1 --image next.efi --out rival.signed
    keys=unaware fails_with "differs from your version 3" endorse 1
}

@test "the withdrawn image does not open an old seed record" {
    is_retired tc1 2.seed
}

@test "a power cut after any step loses no seed, whichever allowed image boots next" {
    members_allow 4 member.efi next.efi
    apply_and_cut
    TEST_CUT_AFTER=2 boot tc1 member.efi
    eventually 30 tc1 -- refute process_alive tc1
    # This stands for a cut just after the member's own raise.
    seal_counter_raise
    TEST_CUT_AFTER=3 boot tc1 next.efi
    eventually 30 tc1 -- refute process_alive tc1
    TEST_CUT_AFTER=4 boot tc1 member.efi
    eventually 30 tc1 -- refute process_alive tc1
    boot tc1 next.efi
    says tc1 "seed-current manifest=4"
    refute perimeter_logged tc1 seed-stored
}

@test "a copy from an interrupted attempt is not sealed for an earlier manifest, and a later one retires it" {
    # Putting the TPM back is the repeatable way to get an anchor whose documents are older than the seed's.
    power_cut tc1
    swtpm_stop "$perimeter/tpm/tc1"
    cp -a tpm/tc1 4.tpm
    cp -a tc1/drive/volume 4.volume
    swtpm_start "$perimeter/tpm/tc1"
    cp -a .local 4.local
    members_allow 5 member.efi next.efi
    apply_and_cut
    cp tc1/drive/seed 5.seed
    swtpm_stop "$perimeter/tpm/tc1"
    put_back 4.tpm tpm/tc1
    put_back 4.volume tc1/drive/volume
    put_back 4.local .local
    swtpm_start "$perimeter/tpm/tc1"
    boot tc1 next.efi
    says tc1 "seed-current manifest=4"
    cmp 5.seed tc1/drive/seed
    members_allow 6 next.efi
    manifest_apply 6 tc1
    is_retired tc1 5.seed
}

@test "holders learn who has not confirmed, and a member that has joined retires its copies too" {
    members_allow 7 member.efi next.efi
    manifest_apply 7 tc1
    perimeter_ctl perimeter show --out bundle
    image_boot tc2 member.efi
    closed_start tc2
    eventually 60 tc1 tc2 -- has_two_voters
    says tc2 "seed-current manifest=7"
    renewal_ask tc2 withdrawn.request
    boot tc2 next.efi
    says tc2 "seed-current manifest=7"
    renewal_ask tc2 early.request
    cp tc2/drive/seed 7.seed
    members_allow 8 next.efi
    manifest_apply 8 tc1 tc2
    renewal_ask tc1 request
    run -0 endorse 2
    [[ $output == *"warning: tc2 has not confirmed manifest 8"* ]]
    fails_with "accept the confirmation" endorse 1 --confirmation withdrawn.request
    [ "$(unconfirmed --confirmation early.request)" = tc2 ]
    renewal_ask tc2 tc2.request
    unconfirmed --confirmation tc2.request | grep -x ''
    unconfirmed | grep -x ''
    is_retired tc2 7.seed
}

is_endorsed_beyond() {
    [ "$(endorsed_until)" -gt "$1" ]
}

@test "a succession can be applied, but its endorsement gains no time" {
    local before

    before=$(endorsed_until)
    perimeter_tool ete new-key ete/key-4.pem --no-passphrase
    perimeter_tool ete succeed --remove "$(base64 -d ete/key-3.pem.pub | digest -)" --add ete/key-4.pem.pub \
        --key ete/key-1.pem --yes
    perimeter_tool ete succeed --key ete/key-2.pem --yes
    members_allow 20 next.efi
    renewal_ask tc1 request
    run -0 endorse 1
    [[ $output == *"warning: succession 1 is not in force yet"* ]]
    endorse 2
    perimeter_ctl perimeter apply manifest.signed --endorsement request.endorsement \
        --succession ete/succession-1.signed --yes --wait
    # tc1 answers from its own state, and may be a follower by now.
    says tc1 "seed-current manifest=20"
    [ "$(endorsed_until)" = "$before" ]
    renewal_ask tc1 request
    endorse 1
    endorse 2
    perimeter_ctl perimeter apply --endorsement request.endorsement --wait
    eventually 60 tc1 tc2 -- is_endorsed_beyond "$before"
}

#!/usr/bin/env bats
# Key holders verify the TPM of a member that makes or receives a seed. tc1 and tc4 are honest. tc2's TPM is from a
# manufacturer that the manifest does not list. For tc3, the manifest has its genuine EK, but the AK of another TPM.
# The tests build on each other, because they follow one perimeter from its founding to a handover.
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
    custody_make 4
    swtpm_stop "$perimeter/tpm/tc2"
    rm -r tpm/tc2
    swtpm_create "$perimeter/tpm/tc2" "$perimeter/unlisted-ca" p256
    swtpm_start "$perimeter/tpm/tc2"
    identity_of tc2 >tc2/identity
    sed -i '/^ *ak = /d' tc3/identity
    identity_of n1 | grep '^ *ak = ' >>tc3/identity
    epoch_prepare 1 tc1 tc2 tc4 n1
}

setup() {
    load_support
    cd "$perimeter" || return
}

identity_of() {
    "$programs/tcd/tcd" --show-identity --tcti="$(swtpm_tcti "$perimeter/tpm/$1")"
}

later() {
    LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/wall_clock.so TEST_WALL_CLOCK=$perimeter/clock "$@"
}

# mix KIND FILE [MEMBER EK-HOST AK-HOST]
mix() {
    "$TOP_BUILDDIR/tests/support/tools/request_mix" "$1" ete/perimeter.root bundle "${3:-tc3}" \
        "$(swtpm_tcti "$perimeter/tpm/${4:-tc3}")" "$(swtpm_tcti "$perimeter/tpm/${5:-n1}")" "$2"
}

# A key endorses only one seed, so a founding that must fail gets copies of the keys and their ledgers.
keys_copy() {
    keys=$(mktemp -d keys-XXXX)
    cp -p ete/* "$keys"
    rm -f request.endorsement
}

# tc3_cannot_open COMMAND...: the TPM with the right EK does not help an AK that it does not have.
tc3_cannot_open() {
    closed_start tc3
    says tc3 " started "
    fails_with "belong to different TPMs" "$@"
    process_end tc3
}

# last_endorsement_add FILE: appends it to the request as field 222. Its size takes two bytes.
last_endorsement_add() {
    local size

    size=$(stat -c %s "$1")
    printf 'f20d%02x%02x' $((size % 128 + 128)) $((size / 128)) | xxd -r -p | cat - "$1" >>request
}

@test "a founder from an unlisted manufacturer is refused, also with another TPM's certificate" {
    closed_start tc2
    perimeter_local tc2 cluster bootstrap --out request --wait
    process_end tc2
    rm -r tc2/drive/*
    cp ete/key-1.pem.ledger ledger
    fails_with ek-chain endorse 1 -o json
    mix founding request tc2 tc3 tc2
    fails_with ek-not-in-manifest endorse 1 -o json
    cmp ledger ete/key-1.pem.ledger
    [ ! -e request.endorsement ]
}

@test "a founder with one TPM's EK and another's AK gets no endorsement that it can use" {
    keys_copy
    mix founding request
    endorse 1
    endorse 2
    fails_with "is locked" perimeter_tool perimeter bundle next --root ete/perimeter.root --manifest manifest.signed \
        --endorsement request.endorsement
    tc3_cannot_open perimeter_local tc3 cluster bootstrap --endorsement request.endorsement
    mv "$keys" deceived
    mv request.endorsement locked
    mv request.endorsement.closed locked.closed
}

@test "such a founder gets no renewal either, even from a holder who joins later" {
    keys=deceived
    mix renewal request
    cp request deceiving
    fails_with "has been endorsed before" endorse 1
    last_endorsement_add locked
    fails_with "has been endorsed before" endorse 1
    fails_with "has been endorsed before" endorse 3 --image member.efi --closed locked.closed
    sign 3 --image member.efi --closed locked.closed --out joined.signed
    fails_with "has been endorsed before" endorse 3
}

@test "a holder who is killed between two entries of the ledger can repeat, and signs nothing in the clear" {
    local lines

    mix founding request
    cp request founding
    grep -q ^closed deceived/key-1.pem.ledger
    for lines in $(seq "$(wc -l <ete/key-1.pem.ledger)" "$(wc -l <deceived/key-1.pem.ledger)"); do
        keys_copy
        head -n "$lines" deceived/key-1.pem.ledger >"$keys/key-1.pem.ledger"
        cp deceiving request
        fails_with not-closed endorse 1 --image member.efi -o json
        cp founding request
        endorse 1
        grep -q TCCPLOCK request.endorsement
        cmp deceived/key-1.pem.ledger "$keys/key-1.pem.ledger"
    done
}

@test "keys that were retired before the founding cannot vouch for it" {
    cp deceiving request
    keys_forget
    endorse 1 --out by-retired
    endorse 2 --out by-retired
    keys_copy
    perimeter_tool ete new-key "$keys/key-4.pem" --no-passphrase
    perimeter_tool ete succeed --remove "$(base64 -d ete/key-2.pem.pub | digest -)" --add "$keys/key-4.pem.pub" \
        --key "$keys/key-1.pem" --yes
    perimeter_tool ete succeed --key "$keys/key-2.pem" --yes
    sign 1 --out succeeded.signed
    sign 3 --out succeeded.signed
    mix founding request
    endorse 1 --manifest succeeded.signed --out unopened
    cp deceiving request
    last_endorsement_add by-retired
    fails_with "has been endorsed before" endorse 1 --manifest succeeded.signed
}

@test "a genuine founder opens its locks, also after a restart" {
    closed_start tc1
    perimeter_local tc1 cluster bootstrap --out request --wait
    endorse 1
    endorse 2
    cp request.endorsement locked
    process_end tc1
    closed_start tc1 tc4
    says tc1 phase=awaiting-endorsement
    fails_with "locked to another TPM" perimeter_local tc4 cluster unlock locked --wait
    process_end tc4
    perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_local tc1 cluster bootstrap --endorsement - <locked
    perimeter_local tc1 cluster unlock locked
    cmp locked request.endorsement
    perimeter_enroll
    perimeter_ctl perimeter apply --closed request.endorsement.closed --wait

    cp deceiving request
    last_endorsement_add request.endorsement
    keys=deceived fails_with "has been endorsed before" endorse 1 --out other-seed
}

@test "a renewal is signed only for a quote by a member that has the seed" {
    renewal_ask tc1 request
    cp request genuine
    mix renewal request
    fails_with "not signed with the seed" endorse 1
    cp genuine request
    [ "$(endorse 1 -o json | jq .tpms_verified)" = true ]
    endorse 2
    perimeter_ctl perimeter apply --endorsement request.endorsement --wait
    mix renewal request tc2 tc2 tc2
    fails_with ek-chain verify 1 request -o json
}

@test "only a genuine survivor can use an order to continue alone" {
    closed_start tc4
    eventually 60 tc1 tc4 -- has_two_voters
    process_end tc4
    eventually 30 tc1 -- perimeter_local tc1 cluster recover --out asked
    cp asked mixed
    mix recovery mixed
    keys_copy
    perimeter_tool ete recover mixed --manifest manifest.signed --key "$keys/key-1.pem" --yes
    tc3_cannot_open perimeter_local tc3 cluster recover --order mixed.order
    releases 1
    releases 2
    perimeter_local tc1 cluster recover --order asked.order
}

@test "shares of the seed go neither to an unlisted manufacturer nor to another TPM's AK" {
    perimeter_ctl cluster backup saved --wait
    process_end tc1
    rm -r tc1/drive/* tc4/drive/*
    closed_start tc2
    asks tc2 saved
    process_end tc2
    fails_with ek-chain releases 1 -o json
    # Key 3 knows only from the backup that the members are closed.
    fails_with ek-chain releases 3 -o json
    [ ! -e asked.order ]
    mix recovery asked
    releases 1
    releases 2
    tc3_cannot_open restores tc3

    closed_start tc1
    asks tc1 saved
    releases 1
    releases 2
    restores tc1
}

@test "a handover goes neither to an unlisted manufacturer nor to another TPM's AK" {
    epoch_prepare 2 tc2 tc4 n1
    closed_start tc2
    rotation_begin --to "unix:$perimeter/tc2/sock" --wait
    process_end tc2
    keys_copy
    fails_with ek-chain endorse 1 -o json
    mix founding request
    endorse 1
    endorse 2
    tc3_cannot_open rotation_complete --to "unix:$perimeter/tc3/sock"
    [ "$(perimeter_local_json tc1 .phase cluster status)" = running ]

    keys=ete
    rm request.endorsement
    closed_start tc4
    rotation_begin --to "unix:$perimeter/tc4/sock" --wait
    endorse 1
    endorse 2
    rotation_complete --to "unix:$perimeter/tc4/sock"
}

@test "an expired endorsement still shows that the locks were opened" {
    process_end tc1
    process_end tc4
    printf %d $((31 * 86400)) >clock
    later closed_start tc4
    says tc4 phase=endorsement-expired
    later renewal_ask tc4 request
    later endorse 1
    later endorse 2
    later perimeter_tool perimeter bundle next --root ete/perimeter.root --manifest manifest.signed \
        --endorsement request.endorsement
}

@test "after a closed epoch, a forgotten --image does not open the next one" {
    process_end tc4
    rm -rf tc4/drive/* request request.endorsement*
    perimeter_epoch=3 closed_manifest 3 members.policy
    sign 1
    sign 2
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed
    closed_start tc4
    perimeter_local tc4 cluster bootstrap --out request --wait
    fails_with "would be open after a closed one" endorse 1
    [ ! -e request.endorsement ]
    endorse 1 --allow-open
}

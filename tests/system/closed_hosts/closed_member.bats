#!/usr/bin/env bats
# The only member of a perimeter is closed, and its operator edits its drive.
# The tests build on each other: one perimeter lives through all of them.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/closed_hosts/closed_member.bash
    . "$TOP_SRCDIR/tests/system/closed_hosts/closed_member.bash"
}

setup_file() {
    load_support
    closed_make 1
    cd "$perimeter" || return
    # The founding follows a succession, whose new key 3 signs the endorsement.
    cp -rp ete former
    cp bundle former.bundle
    rm ete/key-3.pem*
    perimeter_tool ete new-key ete/key-3.pem --no-passphrase
    perimeter_tool ete succeed --remove "$(base64 -d former/key-3.pem.pub | sha256sum | cut -c -64)" \
        --add ete/key-3.pem.pub --key ete/key-1.pem --yes
    perimeter_tool ete succeed --key ete/key-2.pem --yes
    perimeter_sign
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return
    raft=volume/tcd/raft
}

# is_refused REASON: the drive is put right again afterwards.
is_refused() {
    closed_start tc1
    says tc1 "the only member cannot continue"
    logs tc1
    perimeter_logged tc1 "joining-again.*$1"
    refute perimeter_logged tc1 " running "
    power_cut tc1
    put_back latest tc1/drive
}

swap_is_refused() {
    power_cut tc1
    mv bundle founding.bundle
    cp "$1" bundle
    closed_start tc1
    says tc1 "put the earlier bundle back"
    mv founding.bundle bundle
}

@test "a founder has no volume before its seed is endorsed, and repeats its request after a power cut" {
    TEST_CUT_AFTER=1 closed_start tc1
    says tc1 phase=empty
    [ "$(stat -c %a tc1/sock)" = 660 ]
    run ! perimeter_local tc1 cluster bootstrap --out request --timeout 1s
    power_cut tc1
    closed_start tc1
    says tc1 phase=empty
    touch tc1/drive/label
    run -1 perimeter_local tc1 cluster bootstrap --out request
    [[ $output == *"host wipe"* ]]
    rm tc1/drive/label
    perimeter_local tc1 cluster bootstrap --out unendorsed
    power_cut tc1
    mv tc1/drive/seed unendorsed.seed
    closed_start tc1
    perimeter_local tc1 cluster bootstrap --out first --wait
    power_cut tc1
    closed_start tc1
    perimeter_local tc1 cluster bootstrap --out request --wait
    cmp first request
    [ "$(ls tc1/drive)" = seed ]
    cp -a tc1/drive unfounded
}

@test "a founding is bound to the manifest and the key holders in the founder's bundle" {
    local key

    run -3 perimeter_tool ete endorse request --manifest manifest.signed --key former/key-1.pem --yes
    [[ $output == *"exactly your manifest and successions"* ]]
    cp -rp ete spare
    perimeter_manifest 2
    for key in 1 2; do
        perimeter_tool ete sign manifest --key spare/key-$key.pem --out other.signed --yes
    done
    run -3 perimeter_tool ete endorse request --manifest other.signed --key spare/key-1.pem --yes
    [[ $output == *"exactly your manifest and successions"* ]]
    perimeter_tool perimeter bundle other.bundle --root ete/perimeter.root --manifest other.signed
    swap_is_refused other.bundle
    swap_is_refused former.bundle
}

@test "a founding survives a power cut after each write to the drive" {
    local step

    endorse request
    for step in 1 2 3; do
        power_cut tc1
        TEST_CUT_AFTER=$step closed_start tc1
        says tc1 phase=awaiting-endorsement
        run ! perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --timeout 1s
    done
    swap_is_refused former.bundle
    power_cut tc1
    cp tc1/drive/seed endorsed.seed
    closed_start tc1
    says tc1 phase=awaiting-endorsement
    perimeter_local tc1 cluster bootstrap --endorsement request.endorsement
    # The documents are not in its log yet, and its configured bundle has no endorsement.
    says tc1 " leading "
    power_cut tc1
    closed_start tc1
    perimeter_enroll
    says tc1 "in-force manifest=1 epoch=1 endorsed=1"
}

@test "tcd restarts while its volume is mounted, and quotes its seed only with a challenge" {
    process_end tc1
    cp -a tc1/drive before
    closed_start tc1
    says tc1 "seed-current manifest=1"
    run ! perimeter_local tc1 cluster request --out renewal
    [[ $output == *"challenge"* ]]
    perimeter_ctl node revoke n1 --reason stolen --yes --wait
    power_cut tc1
    cp -a tc1/drive latest
}

@test "no mixture of old and new files undoes a revocation" {
    put_back before tc1/drive
    is_refused "older copy"
    put_back before tc1/drive
    cp "latest/$raft/number" "tc1/drive/$raft"
    is_refused "has acknowledged are missing"
    rm "tc1/drive/$raft"/{open-*,witness}
    is_refused "has acknowledged are missing"
}

@test "a number that is changed, missing, or 0 in the ordinary format is refused" {
    printf '\0\0\0\0\0\0\0\1' | dd of="tc1/drive/$raft/number" bs=8 seek=2 conv=notrunc
    is_refused "not authentic"
    rm "tc1/drive/$raft/number"
    is_refused "not authentic"
    printf 'TCCPNUMB\0\0\0\0\0\0\0\0' >"tc1/drive/$raft/number"
    is_refused "not authentic"
}

@test "an old seed record founds no second cluster, and a blank label is not formatted" {
    put_back unfounded tc1/drive
    is_refused "before the cluster was founded"
    cp endorsed.seed tc1/drive/seed
    rm tc1/drive/label
    closed_start tc1
    says tc1 'volume-locked text=".*label is blank'
    power_cut tc1
    [ ! -e tc1/drive/label ]
    is_refused "label is blank"
}

@test "another seed beside the real documents unlocks nothing" {
    local size

    size=$(od -An -tu4 --endian=big -j8 -N4 unendorsed.seed)
    dd if=unendorsed.seed of=tc1/drive/seed bs=$((12 + size)) count=1 conv=notrunc
    closed_start tc1
    says tc1 'volume-locked text=".*not the one that was endorsed'
    [ ! -e tc1/drive/mounted ]
    power_cut tc1
    put_back latest tc1/drive
}

@test "a seed record without the pinned succession unlocks nothing" {
    cp -rp ete later
    cp bundle unpinned.bundle
    perimeter_tool ete succeed --threshold 1 --key later/key-1.pem --yes
    perimeter_tool ete succeed --key later/key-2.pem --yes
    perimeter_tool perimeter bundle bundle --root later/perimeter.root --manifest manifest.signed
    echo "succession-pin = $(perimeter_tool ete show later -o json | jq .succession_pin)" >>tc1/tcd.conf
    closed_start tc1
    says tc1 'volume-locked.*lacks the pinned succession 2'
    [ ! -e tc1/drive/mounted ]
    power_cut tc1
    mv unpinned.bundle bundle
    # The remaining tests run with the pin that the record satisfies.
    sed -i /succession-pin/d tc1/tcd.conf
    echo "succession-pin = $(perimeter_tool ete show ete -o json | jq .succession_pin)" >>tc1/tcd.conf
}

@test "an epoch below epoch-min unlocks nothing, whichever bundle is configured" {
    echo 'epoch-min = 2' >>tc1/tcd.conf
    closed_start tc1
    says tc1 "belongs to epoch 1"
    power_cut tc1
    cp bundle bundle-1
    perimeter_epoch=2 perimeter_manifest 2
    perimeter_sign
    closed_start tc1
    says tc1 'volume-locked.*belongs to epoch 1'
    [ ! -e tc1/drive/mounted ]
    power_cut tc1
    mv bundle-1 bundle
    sed -i /epoch-min/d tc1/tcd.conf
}

@test "after all that, the latest drive still runs, with the revocation" {
    closed_start tc1
    eventually 20 tc1 -- node_is n1 revoked
}

@test "edited audit files neither hide the revocation nor outlast a restart" {
    local entries=tc1/drive/volume/tcd/audit/entries

    perimeter_ctl audit verify
    LC_ALL=C sed s/node-revoked/node-revived/ $entries >edited
    cat edited >$entries
    run -3 perimeter_ctl audit verify
    [[ $output == *"entries of the audit log are missing"* ]]
    power_cut tc1
    closed_start tc1
    eventually 20 tc1 -- perimeter_ctl audit verify
    [ "$(perimeter_json length audit list --kind node-revoked)" = 1 ]
}

@test "pruned audit entries stay pruned after a power cut" {
    perimeter_ctl audit export --out all.audit
    perimeter_ctl audit prune all.audit --yes
    power_cut tc1
    closed_start tc1
    eventually 20 tc1 -- perimeter_ctl audit verify --allow-pruned
    eventually 20 tc1 -- refute grep -qa node-revoked tc1/drive/volume/tcd/audit/entries
    run -3 perimeter_ctl audit verify
    [[ $output == *"an operator pruned"* ]]
}

#!/usr/bin/env bats
# Three closed members are backed up, wiped and recovered.
# The tests build on each other: one perimeter lives through all of them.
# shellcheck disable=SC2154 # The support files set perimeter and run.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/recovery/cluster_backup.bash
    . "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
}

setup_file() {
    load_support
    closed_make 3
    closed_start tc1 tc2 tc3
    perimeter_bootstrap
    perimeter_enroll
    all_is_well
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return
}

@test "a backup has the latest change, encrypted, and replaces no other kind of file" {
    run -1 perimeter_ctl cluster backup operator.key
    [[ $output == *"is not a backup"* ]]
    [ "$(perimeter_json .backup_fetched_at status)" = null ]
    perimeter_ctl cluster backup saved
    customer_user_make
    perimeter_ctl node revoke n1 --reason stolen-from-the-rack --yes
    [ "$(perimeter_ctl cluster backup saved -o json | jq -c '[.closed, .shares, .threshold]')" = '[true,3,2]' ]
    refute grep -a stolen-from-the-rack saved
    [[ $(perimeter_local_json "$(leader)" .backup_fetched_at status) == 2* ]]
    run -0 perimeter_local "$(follower)" cluster backup other
    [[ $output == *"will not count this backup"* ]]
    run -1 asks tc1 saved
    [[ $output == *"has a seed of its own"* ]]
    perimeter_ctl user remove carol --yes
    perimeter_ctl audit export --out latest.audit
}

@test "an endorsement doubles as a drill, and still works without one" {
    local endorse=(perimeter_tool ete endorse renewal --manifest manifest.signed --yes)

    cp saved damaged
    flip damaged 100
    perimeter_tool ete check saved --key ete/key-1.pem
    perimeter_ctl cluster request --challenge "$(perimeter_tool ete challenge -o name)" --out renewal
    run -3 "${endorse[@]}" --key ete/key-2.pem --backup damaged -o json
    [[ $output == *backup-damaged* ]]
    [ ! -e renewal.endorsement ]
    run -0 "${endorse[@]}" --key ete/key-2.pem --backup saved
    [[ $output == *"your key opens its share"* ]]
    run -0 "${endorse[@]}" --key ete/key-3.pem
    [[ $output == *"No backup was checked"* ]]
}

@test "an ordinary member does not accept the backup of a closed one" {
    wipe tc1 tc2 tc3
    mkdir tc1/drive/mounted
    perimeter_start tc1
    run -3 asks tc1 saved
    [[ $output == *"only a closed member"* ]]
    rm -r tc1/drive/mounted
    wipe tc1
}

@test "no share is released under a manifest that allows other boots, even if it is signed" {
    cp manifest.signed first.signed
    perimeter_boots="$perimeter_pcr_zero $(perimeter_pcr_extended)" perimeter_manifest 2
    perimeter_sign
    closed_start tc2
    asks tc2 saved
    run -3 releases 1
    [[ $output == *"the seed belongs to closed members"* ]]

    # The member would still seal the seed under version 2.
    perimeter_manifest 3
    perimeter_sign
    run -1 releases 1
    [[ $output == *"the member has another manifest"* ]]
    [ ! -e asked.order ]
    wipe tc2
}

@test "one key holder is not enough, and a changed byte is refused by name" {
    closed_start tc2
    run -3 asks tc2 damaged
    [[ $output == *"the state in it was changed"* ]]
    asks tc2 saved
    flip asked -1
    run -3 releases 1 -o json
    [[ $output == *backup-damaged* ]]
    flip asked -1
    releases 1
    run -3 restores tc2 -o json
    [[ $output == *too-few-signatures* ]]
    releases 3
    flip asked.order -1
    run -3 restores tc2 -o json
    [[ $output == *share-damaged* ]]
    [ ! -e tc2/drive/volume ]
    [ "$(releases 3 -o json | jq -c '[.complete, .signatures, .shares]')" = '[true,2,2]' ]
}

@test "two key holders recover the coordinator, and the other members join it" {
    restores tc2 --audit latest.audit
    restores tc2 --audit latest.audit
    power_cut tc2
    closed_start tc1 tc2 tc3
    all_is_well
    [ "$(perimeter_json '"\(.era) \(.manifest_version)"' status)" = "1 3" ]
    perimeter_ctl audit list -o json |
        jq -e 'map(select(.kind | IN("recovered", "user-removed")).revision) | length == 2 and .[0] == .[1]'
    node_is n1 revoked
}

@test "an order works only once, and the same backup then begins a later era" {
    mv asked.order used.order
    wipe tc1 tc2 tc3
    closed_start tc2
    asks tc2 saved
    run -1 perimeter_local tc2 cluster recover --order used.order -o json
    [[ $output == *recovery-void* ]]

    # Key 2 had no part in the first recovery.
    releases 2
    run -3 releases 3
    [[ $output == *"--era 2"* ]]
    rm asked.order
    releases 3
    releases 2
    [ "$(restores tc2 -o json | jq .era)" = 2 ]
}

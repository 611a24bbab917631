#!/usr/bin/env bats
# What key holders sign and refuse in strict mode. tests/unit/cli/test_strict_rules.c has the single rules.
# The tests build on each other, because they follow the ledgers of one perimeter.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154  # variables are shared with the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/keys/custody.bash
    . "$TOP_SRCDIR/tests/system/keys/custody.bash"
    image_words=$image_nts
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

# This perimeter has no node, because that would be an ordinary one.
setup_file() {
    load_support
    custody_make 2
    sed -i '/^node /d' hosts
    epoch_prepare 1 tc1
    closed_start tc1
    perimeter_local tc1 cluster bootstrap --out request --wait
    endorse 1
    endorse 2
    perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    perimeter_ctl perimeter apply --closed request.endorsement.closed --yes --wait
}

setup() {
    load_support
    cd "$perimeter" || return

    # In strict mode, a key has to see the manifest in force.
    # shellcheck disable=SC2317  # the tests call it
    sign() {
        inventory_begin "$1"
        perimeter_step perimeter_ctl perimeter show --out in-force
        perimeter_tool ete sign manifest --previous in-force --key "ete/key-$1.pem" --yes "${@:2}"
    }
}

# draft VERSION IMAGE...
draft() {
    local images=("${@:2}")

    predict --values --name members "${images[@]/#/--image=}" --out members.policy
    closed_manifest "$1" members.policy
}

mode() {
    perimeter_json .strict perimeter show
}

@test "--strict refuses an unfit image, an ordinary node, and a key that did not see the founding" {
    image_words='' image_make plain.efi member plain
    draft 2 member.efi plain.efi
    refuses 'member image plain pins no NTS server' sign 1 --strict --image plain.efi
    echo 'node n1 0' >>hosts
    draft 2 member.efi
    refuses 'n1 is an ordinary host' sign 1 --strict
    sed -i '/^node /d' hosts
    draft 2 member.efi
    refuses 'never seen it in force' sign 1 --lapse
    refuses 'has not verified' sign 3 --strict --image member.efi --closed request.endorsement.closed
    [ ! -e manifest.signed ]
}

@test "both holders have to ask for strict mode, and then sign it unasked" {
    run -0 sign 1 --strict
    [[ $output == *'in strict mode from now on'* ]]
    fails_with 'another holder has signed the statement on strict mode' sign 2
    sign 2 --strict
    manifest_apply 2 tc1
    [ "$(mode)" = yes ]
    cp manifest.signed.closed 2.closed
    cp manifest.signed.strict 2.strict
    draft 3 member.efi
    [ "$(sign 1 -o json | jq -r '"\(.strict) \(.strict_statement)"')" = 'yes manifest.signed.strict' ]
    sign 3 --image member.efi --closed 2.closed --strict-statement 2.strict
    manifest_apply 3 tc1
    [ "$(mode)" = yes ]
}

@test "a key that has signed it refuses an unfit image, an open epoch and a minority threshold" {
    draft 4 member.efi plain.efi
    refuses 'pins no NTS server' sign 1 --image plain.efi
    refuses 'pins no NTS server' sign 1 --image plain.efi --lapse
    perimeter_epoch=2 perimeter_manifest 4
    sed -i '/development = /d' manifest
    refuses 'the members are not closed' sign 1
    refuses 'not a majority' perimeter_tool ete succeed --threshold 1 --key ete/key-1.pem --yes
    [ ! -e manifest.signed ]
    [ ! -e ete/succession-1.signed ]
}

@test "it refuses a manifest unless it has seen the one before with all signatures" {
    draft 4 member.efi
    refuses 'not been shown version 3 with all signatures' perimeter_tool ete sign manifest --key ete/key-1.pem --yes
    draft 6 member.efi
    refuses 'not been shown versions 4 to 5' sign 1
    [ ! -e manifest.signed ]
}

@test "after a succession, the endorsement is extended only once the images pin it" {
    perimeter_ctl perimeter show --closed former.closed --strict former.strict
    perimeter_tool ete new-key ete/key-4.pem --no-passphrase
    perimeter_tool ete succeed --remove ete/key-3.pem.pub --add ete/key-4.pem.pub --key ete/key-1.pem --yes
    perimeter_tool ete succeed --key ete/key-2.pem --yes
    draft 4 member.efi
    # The manifest in force has a signature of the retired key.
    refuses 'add --allow-unseen' sign 1
    sign 1 --allow-unseen
    sign 4 --image member.efi --closed former.closed --strict-statement former.strict
    renewal_ask tc1 request
    endorse 1
    endorse 4
    perimeter_ctl perimeter apply manifest.signed --endorsement request.endorsement \
        --succession ete/succession-1.signed --yes --wait
    [ "$(mode)" = yes ]
    renewal_ask tc1 request
    refuses 'does not pin succession 1' endorse 1
}

@test "no succession is signed after a member has left, because the new keys would not know of it" {
    cp -a ete ete.before
    cp hosts hosts.before
    sed -i '/^member tc2/d' hosts
    draft 5 member.efi
    sign 1
    refuses 'a member has left with a copy of the seed' \
        perimeter_tool ete succeed --remove ete/key-4.pem.pub --key ete/key-1.pem --yes
    rm -r ete
    mv ete.before ete
    mv hosts.before hosts
}

@test "a withdrawal that a member has not confirmed gets no more time" {
    image_words+=" tccp.succession=$(perimeter_tool ete show ete -o json | jq -r .succession_pin)"
    image_make next.efi member 2
    members_allow 5 member.efi next.efi
    manifest_apply 5 tc1
    power_cut tc1
    image_boot tc1 next.efi
    closed_start tc1
    says tc1 'seed-current manifest=5'
    members_allow 6 next.efi
    manifest_apply 6 tc1
    [ "$(mode)" = yes ]
    renewal_ask tc1 request
    refuses 'tc2 has not confirmed the last withdrawal' endorse 1
    refuses 'signed this manifest as strict' endorse 1 --lapse
    run -0 endorse 1 --allow-behind
    [[ $output == *'tc2 has not confirmed the last withdrawal, so this endorsement ends at'* ]]
}

@test "dropping that member needs a lapse, which has to be in force before the renewal" {
    sed -i '/^member tc2/d' hosts
    draft 7 next.efi
    refuses 'a member that has left the manifest' sign 1
    sign 1 --lapse
    sign 2 --lapse
    renewal_ask tc1 request
    fails_with 'manifest 6 is still in force' endorse 1
    manifest_apply 7 tc1
    [ "$(mode)" = lapsed ]
    renewal_ask tc1 request
    refuses 'has lapsed in this epoch' endorse 1 --strict
    endorse 1
    endorse 2
    perimeter_ctl perimeter apply --endorsement request.endorsement --wait
}

#!/usr/bin/env bats
# The key holders replace all keys. The retired keys then sign a rival chain, and found a coordinator of a later epoch at
# the same address. The tests build on each other, because the client and the node keep their memory throughout.
# shellcheck disable=SC2154  # support.bash sets perimeter, programs and run

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck disable=SC2034  # perimeter.sh reads it
    perimeter_lease=19s
    unset XDG_STATE_HOME XDG_CONFIG_HOME TCCP_SUCCESSION_PIN
}

# rival COMMAND...: runs it in the rival's directory, which has its own keys, member and client.
rival() {
    (cd rival && perimeter=$PWD perimeter_epoch=2 "$@")
}

found() {
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
}

# keys_replace VERSION: a succession of all keys, with that version of the manifest.
keys_replace() {
    local key change=()

    for key in key-{1,2,3}.pem; do
        perimeter_tool -q ete new-key "$key" --no-passphrase
        change+=(--add "$key.pub" --remove "$(base64 -d "ete/$key.pub" | sha256sum | cut -c -64)")
    done
    perimeter_tool -q ete succeed "${change[@]}" --key ete/key-1.pem --yes
    perimeter_tool -q ete succeed --key ete/key-2.pem --yes
    rm ete/key-*
    mv key-* ete
    perimeter_manifest "$1"
    perimeter_sign
}

succession_apply() {
    local key flag

    rm request request.endorsement
    perimeter_ctl cluster request --out request
    for key in 1 2; do
        perimeter_tool -q ete endorse request --manifest manifest.signed --key "ete/key-$key.pem" --yes
    done
    for flag in --dry-run --wait; do
        refused 3 'together with a manifest and an endorsement' \
            perimeter_ctl perimeter apply manifest.signed --succession "ete/succession-$1.signed" $flag
    done
    perimeter_ctl perimeter apply manifest.signed --endorsement request.endorsement --succession "ete/succession-$1.signed"
}

setup_file() {
    load_support
    perimeter_begin
    perimeter_make 1 1
    cd "$perimeter" || return
    mkdir rival
    cp -a ete ca hosts id n1 operator.key{,.pub} rival
    cp bundle first.bundle
    rival perimeter_host member tc1
    rival perimeter_configure_member tc1
    rival keys_replace 8
    found
    perimeter_start n1
    eventually 30 tc1 n1 -- node_is n1 live
    keys_replace 2
}

teardown_file() {
    load_support
    swtpm_stop "$perimeter/rival/tpm/tc1"
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return
    pin=$(perimeter_tool ete show ete -o json | jq -r .succession_pin)
    memory=.local/state/tccp/$(cat id)
}

# refused STATUS TEXT COMMAND...
refused() {
    run "-$1" "${@:3}"
    echo "$output"
    [[ $output == *"$2"* ]]
}

node_try() {
    "$programs/nodeagent/nodeagent" --try --config="${1:-n1/nodeagent.conf}"
}

node_refuses() {
    eventually 60 tc1 n1 -- perimeter_logged n1 "succession 1 is not the $1 one"
    refute perimeter_logged n1 ' registered '
}

# member_with BUNDLE [SETTING]: runs the honest member, which is expected not to start.
member_with() {
    sed "s|^bundle = .*|bundle = \"$PWD/$1\"|" tc1/tcd.conf >changed.conf
    echo "${2:-}" >>changed.conf
    timeout 60 "$programs/tcd/tcd" --config=changed.conf
}

new_client() {
    XDG_STATE_HOME=$(mktemp -d "$PWD/state-XXXXXX") rival perimeter_ctl perimeter show
}

node_restart() {
    process_end n1
    : >"$run/n1.log"
    process_start n1 "$programs/nodeagent/nodeagent" --config="$1"
}

wiped_node_refuses() {
    sed 's|/state"|/wiped"|' n1/nodeagent.conf >wiped.conf
    echo "succession-pin = \"$pin\"" >>wiped.conf
    node_restart wiped.conf
    node_refuses pinned
}

@test "a client and a node that stays registered learn of a succession" {
    succession_apply 1
    eventually 30 tc1 n1 -- grep -qsx "$pin" n1/state/perimeter-memory.succession
    eventually 30 tc1 n1 -- node_renewed_after n1 "$(perimeter_json .renewal node get n1)"
    [ "$(grep -c ' registered ' "$run/n1.log")" = 1 ]
    [ "$(perimeter_json .succession_pin perimeter show)" = "$pin" ]
    [ "$(cat "$memory.succession")" = "$pin" ]
}

@test "join pins the succession in its context" {
    local newcomer=(env -i "HOME=$perimeter/erin" USER=erin "$programs/cli/tccpctl")
    local join=(join "$(perimeter_addresses | sed -n 2p)" "$(cat id)" --no-passphrase --allow-ordinary-hosts)

    "${newcomer[@]}" "${join[@]}" --no-wait
    perimeter_ctl user add erin --role customer --public-key erin/.config/tccp/erin.key.pub
    "${newcomer[@]}" "${join[@]}"
    [ "$("${newcomer[@]}" config -o json | jq -r .succession_pin)" = "$pin" ]
}

@test "a client, a running node and a wiped node refuse a rival chain of equal length" {
    process_end tc1
    : >"$run/n1.log"
    rival found
    refused 3 "not the remembered one" perimeter_ctl status
    node_refuses remembered
    wiped_node_refuses
}

@test "a client, a restarted node and a wiped node refuse a longer rival chain" {
    rival keys_replace 9
    rival succession_apply 2
    rival perimeter_ctl perimeter show --out endorsed.bundle
    refused 3 "not the remembered one" perimeter_ctl status
    refused 3 "not the remembered one" perimeter_ctl perimeter verify rival/endorsed.bundle
    node_restart n1/nodeagent.conf
    node_refuses remembered
    wiped_node_refuses
}

@test "at a first contact, only the pin tells the chains apart" {
    process_end n1
    sed -i /succession-pin/d wiped.conf
    node_try wiped.conf
    new_client
    TCCP_SUCCESSION_PIN=$pin refused 3 "not the pinned one" new_client
    TCCP_SUCCESSION_PIN=${pin}0 refused 64 "not a valid succession pin" new_client
    # This client has already remembered the longer rival chain.
    mkdir -p rival/.config/tccp
    echo "succession-pin = \"$pin\"" >rival/.config/tccp/config
    refused 3 "not the pinned one" rival perimeter_ctl status
}

@test "an empty member with the pin does not join the rival" {
    # The bundle lists the rival's address as that of another member.
    mkdir joiner
    cp -a ete ca id n1 operator.key.pub hosts joiner
    echo "member tc2 $(free_ports 2 | xargs)" >>joiner/hosts
    ln -s ../rival/tc1 joiner/tc1
    mkdir joiner/{tc2,tpm}
    cp tc1/identity joiner/tc2
    ln -s ../../tpm/tc1 joiner/tpm/tc2
    perimeter=$PWD/joiner perimeter_manifest 3
    perimeter=$PWD/joiner perimeter_sign
    perimeter=$PWD/joiner perimeter_configure_member tc2
    echo "succession-pin = \"$pin\"" >>joiner/tc2/tcd.conf
    perimeter=$PWD/joiner perimeter_start tc2
    eventually 30 tc2 -- perimeter_logged tc2 "not the pinned one"
    process_end tc2
}

@test "a member does not start if its bundle, its state and its pin disagree" {
    process_end tc1
    refused 1 "rival chains" member_with rival/endorsed.bundle
    refused 1 "bundle lacks the pinned succession 1" member_with rival/endorsed.bundle "succession-pin = \"$pin\""
    refused 1 "bundle lacks the pinned succession 1" member_with first.bundle "succession-pin = \"$pin\""
    keys_replace 3
    refused 1 "state lacks the pinned succession 2" member_with bundle \
        "succession-pin = $(perimeter_tool ete show ete -o json | jq .succession_pin)"
}

@test "a pin accepts later successions" {
    local first

    first=$(cat "$memory.succession")
    echo "succession-pin = \"$first\"" | tee -a tc1/tcd.conf >>wiped.conf
    perimeter_start tc1
    perimeter_ctl status --wait
    succession_apply 2
    rm -r n1/wiped
    node_try wiped.conf
    XDG_STATE_HOME=$PWD/fresh TCCP_SUCCESSION_PIN=$first perimeter_ctl perimeter show
}

@test "release 0.3 shares the memory files, and does not make the chain forgotten" {
    local release=$TOP_BUILDDIR/releases/3052f1a/build

    [ -x "$release/cli/tccpctl" ] || skip "release 0.3 is not built"
    programs=$release perimeter_ctl perimeter show
    programs=$release node_try
    [ "$(cat "$memory.seen")" = "2 1 3" ]
    [ "$(cat n1/state/perimeter-memory)" = "2 1 3" ]
    refused 3 "succession 1 is not the remembered one" perimeter_ctl perimeter verify rival/endorsed.bundle
    node_try
    [ "$(cat n1/state/perimeter-memory.succession)" = "$pin" ]
}

@test "a damaged record of the chain is reported, and a missing one is written again" {
    printf 1- | tee "$memory.succession" >n1/state/perimeter-memory.succession
    refused 1 "is damaged" perimeter_ctl status
    refused 1 "is damaged" node_try
    rm "$memory.succession" n1/state/perimeter-memory.succession
    perimeter_ctl perimeter show
    node_try
    [ "$(cat "$memory.succession")" = "$pin" ]
    [ "$(cat n1/state/perimeter-memory.succession)" = "$pin" ]
}

later() {
    LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/wall_clock.so TEST_WALL_CLOCK=$PWD/clock "$@"
}

@test "a member that waits for an endorsement takes none from a rival chain" {
    local key

    process_end tc1
    printf '%d' $((40 * 86400)) >clock
    for key in 1 2; do
        later rival perimeter_tool -q ete endorse request --manifest manifest.signed --key "ete/key-$key.pem" --yes \
            --out late.endorsement
    done
    later rival perimeter_tool perimeter bundle late.bundle --root ete/perimeter.root --manifest manifest.signed \
        --endorsement late.endorsement
    later perimeter_start tc1
    eventually 30 tc1 -- perimeter_logged tc1 phase=endorsement-expired
    mv rival/late.bundle bundle
    eventually 30 tc1 -- perimeter_logged tc1 'endorsement-expired.*not the remembered one'
}

#!/usr/bin/env bats
# Two of three members are lost, and the third had been off for a while: it knows of neither a migration, nor a launch, nor
# a manifest. The tests of this file build on each other: one perimeter lives through all of them.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
    era_span=1000000000000
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    cluster_with_launchers 757000
    customer_user_make
    small_guest_seal writer image
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

crash() {
    local name

    for name in "$@"; do
        process_signal "$name" -KILL
        process_end "$name"
    done
}

# asks MEMBER REQUEST: as soon as it has noticed that nobody leads.
asks() {
    eventually 20 "$1" -- perimeter_local "$1" cluster recover --out "$2"
}

# signs REQUEST KEY [OPTION...]
signs() {
    perimeter_tool ete recover "$1" --manifest manifest.signed --key "ete/key-$2.pem" --yes "${@:3}"
}

settings_of() {
    customer vm get "$1" -o json | jq -e '{vm, memory_size, vcpu_count, vtpm, disk_size}' && customer vm policy show "$1"
}

has_problem() {
    [ "$(perimeter_json "any(.problems[]; .code == \"$1\")" status)" = true ]
}

@test "a coordinator with a majority is not recovered, and none is over the network" {
    run -1 perimeter_local tc3 cluster recover
    [[ $output == *"a member leads"* ]]
    run -5 perimeter_ctl cluster recover
    [ ! -e recovery-request ]
}

@test "an order is void once the majority has been back" {
    crash tc1 tc2
    asks tc3 early
    run -1 perimeter_local tc3 cluster recover --out operator.key
    [[ $output == *"a different kind of file"* ]]
    signs early 1
    signs early 2
    perimeter_start tc1
    perimeter_start tc2
    eventually 30 tc1 tc2 tc3 -- cluster_is_whole
    customer vm launch image --name web --node n1 --may-migrate --after 1s --wait --timeout 90s
    perimeter_tool user new dave --no-passphrase --out dave.key
    perimeter_ctl user add dave --role operator --public-key dave.key.pub
    eventually 20 tc1 tc2 tc3 -- digests_agree
    # During an election, the refusal has another reason.
    is_told_of_leader() {
        run perimeter_local tc3 cluster recover --order early.order
        [[ $status == 1 && $output == *"a member leads"* ]]
    }
    eventually 20 tc1 tc2 tc3 -- is_told_of_leader
    crash tc3

    # What tc3 does not hear of.
    eventually 60 n1 -- counts_above n1 1
    eventually 30 tc1 tc2 -- perimeter_ctl vm migrate web --node n2 --wait --timeout 60s
    eventually 20 n1 -- qemu_count n1 0
    customer vm launch image --name late --node n1 --memory 80M --vcpu 2 --vtpm --after 7m --wait --timeout 60s
    settings_of late >late.settings
    vm_id late >late.id
    perimeter_manifest 2
    cp bundle bundle-1
    perimeter_sign
    mv bundle-1 bundle
    perimeter_ctl perimeter apply manifest.signed --yes
    perimeter_ctl user remove dave --yes
    perimeter_ctl audit export --out latest.audit
    perimeter_qemus n2 >web.pid
    crash tc1 tc2

    perimeter_start tc3
    asks tc3 asked
    run -1 perimeter_local tc3 cluster recover --order early.order
    [[ $output == *"part of a majority since"* ]]
}

@test "the key holders see how old the state is, and sign one order an era" {
    run -3 signs asked 1
    [[ $output == *"another recovery into this era"*--era* ]]
    run -64 signs asked 1 --era 0
    run -0 signs asked 1 --era 2
    [[ $output == *"Its state is that of 2"*"two coordinators"* ]]
    run -3 perimeter_local tc3 cluster recover --order asked.order
    refute leader_now
    [ "$(signs asked 3 --era 2 -o json | jq -c '[.complete, .member, .era, .manifest_version]')" = '[true,"tc3",2,2]' ]
}

@test "the survivor is killed at each step of its recovery, and leads in the end" {
    local event client

    perimeter_local tc3 cluster recover --order asked.order --audit latest.audit --timeout 120s >answer 2>&1 3>&- &
    client=$!
    for event in recovering running leading; do
        timeout 60 grep -q " $event " <(tail --pid "$(process_pid tc3)" -n +1 -f "$run/tc3.log" 3>&-)
        crash tc3
        : >"$run/tc3.log"
        perimeter_start tc3
    done
    # Whether it got an answer between the kills is chance; asking again has to succeed.
    wait "$client" || true
    perimeter_local tc3 cluster recover --order asked.order --wait --timeout 60s
    [ "$(perimeter_json '"\(.era) \(.leader) \(.members)"' status)" = "2 tc3 1" ]
    [ "$(perimeter_json 'any(.name == "dave")' user list)" = false ]
    has_problem recovery-unreviewed
}

@test "nobody registers before the key holders' last manifest is in force, and no VM is decided on" {
    has_problem manifest-behind
    has_problem vms-sought
    node_is n2 expired
    vm_is web resuming
    run -1 customer vm delete web --yes
    perimeter_ctl perimeter apply manifest.signed --yes
    eventually 60 n1 tc3 -- node_is n1 live
    eventually 60 n2 tc3 -- node_is n2 live
}

@test "a VM goes on where it had moved to, and one that the state never heard of is kept frozen" {
    eventually 30 n2 tc3 -- vm_is web running
    [ "$(perimeter_json .node vm get web)" = n2 ]
    [ "$(perimeter_json .generation vm get web)" -gt $((2 * era_span)) ]
    [ "$(perimeter_qemus n2)" = "$(cat web.pid)" ]
    eventually 20 n2 -- counts_above n2 "$(perimeter_guest_count n2)"
    customer vm proof get image/web.launch --wait --timeout 30s
    vm_is "$(cut -c 1-16 late.id)" unknown
    run -1 customer vm launch image --name late --again
    [[ $output == *frozen* ]]
    qemu_count n1 1
    perimeter_ctl vm delete "$(cut -c 1-16 late.id)" --yes
    eventually 20 n1 -- qemu_count n1 0
}

@test "members that come back after all give up their own log, though they are its majority, and join" {
    perimeter_start tc1
    perimeter_start tc2
    eventually 30 tc1 -- perimeter_logged tc1 'joining-again.*recovered without this member'
    eventually 30 tc2 -- perimeter_logged tc2 'joining-again.*recovered without this member'
    eventually 60 tc1 tc2 tc3 -- cluster_is_whole
    eventually 20 tc1 tc2 tc3 -- digests_agree
    [ "$(perimeter_json '[.[].raft_id] | min' cluster members)" = $((2 * era_span)) ]
    run -1 perimeter_local tc1 cluster recover --order asked.order
    [[ $output == *"for member tc3"* ]]
}

@test "the order serves once: the survivor alone does not lead by it again" {
    crash tc1 tc2 tc3
    perimeter_start tc3
    asks tc3 again
    run -6 perimeter_local tc3 cluster recover --order asked.order --timeout 1s
    refute leader_now
}

@test "a second recovery takes longer than a lease: the VM was paused, goes on, and still migrates" {
    is_paused() { [ "$(process_field "$(cat web.pid)" 1)" = T ]; }
    eventually 40 n2 -- is_paused
    # The holders have begun to replace a key, which the survivor does not know.
    mkdir earlier
    cp ete/perimeter.root earlier/
    perimeter_tool ete new-key ete/key-4.pem --no-passphrase
    perimeter_tool ete succeed --remove ete/key-1.pem.pub --add ete/key-4.pem.pub --key ete/key-2.pem --yes
    perimeter_tool ete succeed --key ete/key-3.pem --yes
    perimeter_manifest 3
    for key in 2 4; do
        perimeter_tool ete sign "$([ $key = 2 ] && echo manifest || echo next.signed)" --key ete/key-$key.pem \
            --previous manifest.signed --out next.signed --yes
    done
    for key in 2 4; do
        perimeter_tool ete recover again --manifest next.signed --key ete/key-$key.pem --yes
    done
    run -3 perimeter_local tc3 cluster recover --order again.order
    [[ $output == *"with a --root that has only the earlier successions"* ]]
    rm again.order
    signs again 2 --root earlier/perimeter.root --era 4
    signs again 3 --root earlier/perimeter.root --era 4
    perimeter_local tc3 cluster recover --order again.order --timeout 60s
    eventually 60 n2 tc3 -- vm_is web running
    eventually 30 n1 n2 tc3 -- perimeter_ctl vm migrate web --node n1 --wait --timeout 60s
    eventually 20 n1 -- counts_above n1 "$(perimeter_guest_count n1)"
}

@test "the launch that the recovery forgot is repeated with all of its settings" {
    customer vm launch image --name late --node n1 --again
    diff late.settings <(settings_of late)
}

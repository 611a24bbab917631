#!/usr/bin/env bats
# A guest that writes to its memory faster than the link carries it, under KVM on two booted hosts.
# The tests of this file build on each other: the second follows the hint that the first one gets.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/hosts/busy.sh
    . "$TOP_SRCDIR/tests/hosts/busy.sh"
    # The guest outruns this even on a busy machine.
    busy_link_rate=4mbit
}

setup_file() {
    load_support
    perimeter_begin
    busy_perimeter_make
    busy_host_boot 1
    busy_host_boot 2
    busy_hosts_admit
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
}

teardown() {
    logs n1 n2
}

# speed_on HOST: prints the guest's rounds a minute.
speed_on() {
    local begun before

    before=$(busy_round "$1")
    begun=$(date +%s%3N)
    sleep 3 # The speed is measured over this time.
    echo $((($(busy_round "$1") - before) * 60000 / ($(date +%s%3N) - begun)))
}

# is_faster HOST SPEED
is_faster() {
    [ "$(speed_on "$1")" -gt "$2" ]
}

@test "a guest that is too busy for its max-pause stays, is never paused, and regains its speed" {
    local speed

    busy_launch web --max-pause 50ms
    speed=$(speed_on n1)
    run -1 customer vm migrate web --wait --timeout 400s
    echo "$output"
    [[ $output == *"writes to memory too fast"*"throttled by 83%"*"max-pause is 50ms"* ]]
    [[ $output == *"vm policy set web --max-pause"* ]]
    eventually 60 tc1 -- vm_is web running
    refute console_shows n1 ' migration-pauses '
    eventually 60 n1 -- is_faster n1 $((speed / 2))
}

@test "with a longer max-pause it is throttled, moves, and has lost no write" {
    customer vm stop web --force --wait
    customer vm policy set web --max-pause 20s
    customer vm start web --wait
    busy_is_intact n1
    customer vm migrate web --wait --timeout 400s -o json >"$perimeter/moved"
    jq -e '.migration_progress | .throttle_percent >= 50 and .pass > 2 and .bytes_per_second > 0' "$perimeter/moved"
    [ "$(perimeter_json .node vm get web)" = n2 ]
    busy_is_intact n2
}

#!/usr/bin/env bats
# `events`, `status --watch` and the nodes' free space. The tests of this file build on each other: one perimeter lives
# through all of them.
# network: its own
# shellcheck disable=SC2154  # support.bash sets perimeter, run and programs

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
    export perimeter_lease=10s perimeter_accelerator=tcg
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    cluster_with_launchers 812000
    customer_user_make
    small_guest_seal idle image
}

teardown_file() {
    load_support
    [ -f "$perimeter_place" ] || return 0
    if mountpoint -q "$perimeter/shared"; then
        umount -l "$perimeter/shared"
    fi
    perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

# in_background NAME ARGUMENT...: runs tccpctl as the operator, with its output in $run/NAME.log.
in_background() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    process_start "$1" env "HOME=$perimeter" "$programs/cli/tccpctl" "${@:2}" "${addresses[@]}" \
        --perimeter "$(cat id)" --identity "$perimeter/operator.key" --timeout 3s
    # It ends if its first answer takes longer than that.
    process_favour "$1"
}

note_is_followed() {
    perimeter_step perimeter_ctl audit note "$1" --wait
    eventually 30 follow -- perimeter_logged follow "note: $1"
}

watch_shows_leader() {
    shown_is "$(grep '^{' "$run/watch.log" | tail -n 1 | jq -r .leader)" "$(leader)"
}

follower_status_has() {
    [ "$(perimeter_tool status -o json --addr "127.0.0.1:$(perimeter_port "$(follower)" 3)" --perimeter "$(cat id)" \
        --identity operator.key | jq "$1")" = true ]
}

node_shows() {
    perimeter_ctl node get "$1" | grep "$2"
}

@test "a customer sees what happened to their VM, but not where" {
    run -0 customer events
    [ "$output" = "There are no recent events." ]
    customer vm launch image --name web --node n1 --ephemeral --may-migrate --wait --timeout 120s
    perimeter_ctl vm migrate web --node n2 --wait --timeout 120s
    customer vm stop web --force --wait

    customer events -o json >own
    jq -e 'all(.subject == "web" and .node == null)' own
    jq -e 'map(.kind) | .[0] == "launch-authorized" and .[-1] == "vm-stopped"' own
    jq -e '.[] | select(.kind == "migration-authorized") | .actor == "operator"' own
    refute grep -wE 'n1|n2|127.0.0.1' own
    [ "$(perimeter_json '.[] | select(.kind == "migration-done") | .node' events)" = n2 ]
    [ "$(customer events --tail 2 -o json | jq length)" = 2 ]
    run -5 perimeter_local "$(leader)" events
}

@test "markup, quotes and direction marks stay text" {
    local text=$'<b>"%s\\n\xe2\x80\xae</b>' shown='note: <b>"%s\n\xe2\x80\xae</b>'

    perimeter_step customer audit note "$text"
    [ "$(perimeter_json '.[] | select(.kind == "audit-note") | .text' events)" = "note: $text" ]
    perimeter_ctl events | grep -F "$shown"
    in_background table events --follow
    eventually 20 table -- grep -qF "$shown" "$run/table.log"
    process_end table
}

@test "any member reports a node's directory that fills up, but not to customers" {
    local shows='any(.problems[]; .code == "node-disk-low")'

    mount -t tmpfs -o size=10m,mode=700 none shared
    perimeter_mark n1 shared
    fallocate -l 9500K shared/filler
    eventually 30 n1 -- node_has n1 '.disk_low == ["shared-directory"]'
    # Only the leader keeps the report, so after an election it is missing until the node repeats it.
    eventually 30 n1 -- node_shows n1 'shared-directory: .* of 10M'
    eventually 30 tc1 tc2 tc3 -- follower_status_has "$shows"
    customer status -o json | jq -e "$shows | not"
    rm shared/filler
    eventually 30 n1 -- node_has n1 '.disk_low == []'
}

@test "following and watching outlast a frozen leader and the loss of all members, and miss nothing" {
    local name

    in_background follow events --follow --tail 4096 -o json
    in_background watch status --watch -o json
    note_is_followed first
    eventually 20 watch -- watch_shows_leader

    name=$(leader)
    process_signal "$name" -STOP
    eventually 30 tc1 tc2 tc3 -- others_lead "$name"
    note_is_followed second
    eventually 30 watch -- watch_shows_leader

    : >"$run/watch.log"
    for name in tc1 tc2 tc3; do
        process_signal $name -KILL
        process_end $name
    done
    eventually 30 watch -- perimeter_logged watch 'out of date'
    : >"$run/watch.log"
    for name in tc1 tc2 tc3; do
        perimeter_start $name
    done
    note_is_followed third
    eventually 30 watch -- watch_shows_leader

    diff <(grep '^{' "$run/follow.log" | jq -c . | sed '/note: third/q') \
        <(perimeter_ctl events --tail 4096 -o json | jq -c '.[]' | sed '/note: third/q')
}

#!/usr/bin/env bats
# A VM's log and console through all programs: three members, two nodes, a guest that counts and has a shell. The tests
# build on each other: one follower of the log lives through all that happens, and is examined at the end.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=30s
    perimeter_accelerator=tcg
}

# `$perimeter/NAME` is tccpctl as that customer: a program, for what runs in the background or at a terminal.
customer_program() {
    {
        printf '#!/bin/bash\nexec'
        printf ' %q' "${tccpctl[@]}" "HOME=$perimeter" "$programs/cli/tccpctl"
        printf ' "$@" %s' "$(perimeter_addresses | xargs)"
        printf ' %q' --perimeter "$(cat "$perimeter/id")" --identity "$perimeter/$1.key"
    } >"$perimeter/$1"
    chmod +x "$perimeter/$1"
}

other_customer() {
    customer_program "$1"
    perimeter_step perimeter_tool user new "$1" --no-passphrase --out "$perimeter/$1.key"
    perimeter_step perimeter_ctl user add "$1" --role customer --public-key "$perimeter/$1.key.pub"
    perimeter_step "$perimeter/$1" user enroll --wait
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    cluster_with_launchers 771000
    customer_make
    customer_program carol
    other_customer deputy
    other_customer mallory
    mkdir "$perimeter/seen"
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    carol=$perimeter/carol seen=$perimeter/seen
}

# follow NAME USER [OPTION...]: into $seen/NAME; its messages go to NAME.said, its exit code to NAME.code.
follow() {
    # shellcheck disable=SC2016  # the inner shell's
    process_start "$1" bash -c 'out=$1; shift; "$@" >"$out" 2>"$out.said"; echo $? >"$out.code"' - "$seen/$1" \
        "$perimeter/$2" vm log web --follow --timeout 120s "${@:3}"
}

counts() {
    grep -aoE 'count [0-9]+' "$1" | cut -d' ' -f2
}

has_counted_above() {
    [ -s "$seen/$1" ] && [ "$(counts "$seen/$1" | wc -l)" -gt "$2" ]
}

goes_on() {
    eventually 90 tc1 tc2 tc3 n1 n2 -- has_counted_above follower $(($(counts "$seen/follower" | wc -l) + 3))
}

# Since the guest was told to count aloud again, which was before all faults.
counts_without_a_gap() {
    local counted

    counted=$(counts <(sed -n '/rm .run.quiet/,$p' "$1" | head -n -1))
    diff <(echo "$counted") <(seq "${counted%%$'\n'*}" "${counted##*$'\n'}")
}

log_has() {
    "$carol" vm log web | grep -aq -- "$1"
}

# at_terminal COMMAND: what it printed goes to $seen/terminal, and what is written to descriptor 8 is typed.
at_terminal() {
    rm -f "$seen"/{keys,terminal}
    mkfifo "$seen/keys"
    exec 8<>"$seen/keys"
    # shellcheck disable=SC2016  # the inner shell's
    process_start terminal bash -c 'SHELL=/bin/bash exec script -qfc "$1" /dev/null <"$2/keys" >"$2/terminal"' - \
        "before=\$(stty -g); $1; echo \"exit \$?\"; [ \"\$(stty -g)\" = \"\$before\" ] && echo restored" "$seen"
}

terminal_shows() {
    eventually 30 -- grep -saq -- "$1" "$seen/terminal" || { cat -v "$seen/terminal" && false; }
}

@test "a follower waits for a VM that is launching, and gets its log from the first line" {
    printf '#!/bin/sh\n# tccp.shell\n' >"$seen/user-data"
    "$carol" vm launch "$perimeter/image" --name web --node n1 --may-migrate --user-data "$seen/user-data" \
        --no-restart --second-key "$perimeter/deputy.key.pub"
    follow follower carol
    eventually 120 n1 -- has_counted_above follower 1
    eventually 60 n1 -- grep -aq 'guest# ' "$seen/follower"
    run -0 "$carol" vm log web
    [[ $output == *"guest: ready"* ]]
    [ "$("$carol" vm log web --tail 2 | grep -ac '')" = 2 ]
    [ -z "$("$carol" vm log web --tail 0)" ]
    "$carol" vm log web -o json | jq -e '.name == "web" and (.text | contains("guest: ready")) and .has_gap == false'
    run -64 "$carol" vm log web --tail many
    run -4 "$carol" vm log nobody
}

stats_have() {
    "$carol" vm stats web -o json | jq -e "$1"
}

# type_line TEXT: does not wait for the guest to be quiet afterwards.
type_line() {
    # shellcheck disable=SC2016  # the inner shell's
    process_start typist bash -c 'echo "$2" | "$1" vm console web' - "$carol" "$1"
}

has_png() {
    LC_ALL=C grep -rlaP -D skip '\x00{3}\rIHDR\x00{2}' "$@"
}

# A screen of one colour makes a much smaller file than one with the firmware's text.
screen_is_emptier_than() {
    "$carol" vm screenshot web screen.png && [ $((2 * $(stat -c %s screen.png))) -lt "$(stat -c %s "$1")" ]
}

@test "an owner gets the VM's usage as a table and as JSON" {
    stats_have '.name == "web" and .vcpu_count == 1 and .total.cpu_ms > 0 and .total.disk_read_bytes > 0 and
        .total.network_sent_bytes == 0 and .peak.cpu_ms > 0 and (.history | length) > 0'
    run -0 --separate-stderr "$perimeter/deputy" vm stats web --owner carol
    [[ ${lines[0]} =~ ^RESOURCE\ +NOW\ +AVERAGE\ +PEAK\ +TOTAL$ ]]
    [[ ${lines[1]} =~ ^cpu\ +[0-9.]+% ]]
    run -4 "$carol" vm stats nobody
}

@test "a screenshot shows what is on the screen now, and replaces only a PNG" {
    cd "$seen"
    first=$("$carol" vm screenshot web -o json | jq -r 'select(.width == 720 and .height == 400) | .file')
    [[ $first == web-2*.png ]]
    [ "$(stat -c %a "$first")" = 600 ]
    [ "$("$carol" vm screenshot web - | head -c 4 | tail -c 3)" = PNG ]
    type_line 'printf "\033[2J" >/dev/tty0'
    eventually 30 n1 -- screen_is_emptier_than "$first"
    process_end typist
    run -1 "$carol" vm screenshot web user-data
    [[ $output == *"is not a PNG file"* ]]
    has_png "$first"
    refute has_png --exclude-dir=seen "$perimeter"
    for file in "/proc/$(perimeter_qemus n1)"/fd/*; do
        [[ $(readlink "$file") != *memfd:screen* ]] || stat -L -c '%a %s' "$file"
    done >files
    [ "$(cat files)" = "0 0" ]
}

@test "another customer and the operator get neither log, console, usage nor screen" {
    local verb id

    id=$(vm_id web)
    for verb in log console stats screenshot; do
        run -4 "$perimeter/mallory" vm "$verb" "$id" </dev/null
        [[ $output != *count* ]]
        run -5 perimeter_ctl vm "$verb" "$id" </dev/null
        [[ $output != *count* ]]
    done
}

@test "what is piped in is typed once, and a terminal gets none of the guest's control sequences from the log" {
    # No count is to come between two typed letters.
    echo 'touch /run/quiet' | "$carol" vm console web >/dev/null
    # shellcheck disable=SC2016  # the guest's
    printf '%s\n' ': MarkedTyped' 'printf "\033]0;title\007\033[2J\033[32mMarked$((6 * 7))Printed\033[0m\n"' >"$seen/input"
    run -0 "$carol" vm console web <"$seen/input"
    eventually 60 n1 -- log_has Marked42Printed
    "$carol" vm log web >"$seen/log"
    [ "$(grep -ac $'\033]0;title\007\033\[2J\033\[32mMarked42Printed' "$seen/log")" = 1 ]
    at_terminal "$carol vm log web"
    terminal_shows restored
    grep -aq $'\033\[32mMarked42Printed' "$seen/terminal"
    refute grep -aqP '\033(\]|\[2J)' "$seen/terminal"
    process_end terminal
}

@test "at a terminal the second key types, ^C goes to the guest, and ^] and a signal give the terminal back" {
    at_terminal "$perimeter/deputy vm console web --owner carol"
    terminal_shows Marked42Printed
    printf 'never sent off' >&8
    terminal_shows 'never sent off'
    printf '\003' >&8
    terminal_shows '\^C'
    # The guest's shell ends by that, and what is typed before the next one prompts is lost.
    eventually 60 -- grep -qPaz '(?s)\^C.*guest# ' "$seen/terminal"
    # shellcheck disable=SC2016  # the guest's
    printf 'echo woke$((1 + 2))\r' >&8
    terminal_shows woke3
    printf '\035' >&8
    terminal_shows restored
    terminal_shows 'exit 0'
    process_end terminal

    at_terminal "sh -c 'echo \$\$ >$seen/pid; exec $carol vm console web'"
    terminal_shows woke3
    printf 'rm /run/quiet\r' >&8
    goes_on
    kill -TERM "$(cat "$seen/pid")"
    terminal_shows restored
    terminal_shows 'exit 143'
    process_end terminal
}

@test "a user who is removed loses the log that it follows" {
    follow deputy deputy --owner carol
    eventually 60 n1 -- has_counted_above deputy 1
    perimeter_ctl user remove deputy --yes
    eventually 30 -- test -s "$seen/deputy.code"
    [ "$(cat "$seen/deputy.code")" = 5 ]
}

@test "the follower goes on when the leader is killed" {
    local leading

    leading=$(leader)
    process_signal "$leading" -KILL
    eventually 60 tc1 tc2 tc3 -- others_lead "$leading"
    goes_on
    process_end "$leading"
    perimeter_start "$leading"
}

@test "the follower goes on when the leader is frozen" {
    local leading

    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "the node waits for a part of its lease: with TCCP_CHECK_LEVEL=all"
    eventually 60 tc1 tc2 tc3 -- digests_agree
    leading=$(leader)
    process_signal "$leading" -STOP
    eventually 60 tc1 tc2 tc3 -- others_lead "$leading"
    goes_on
    process_signal "$leading" -CONT
}

@test "the follower goes on when the agent is killed" {
    local registration cpu_ms

    registration=$(perimeter_json .registration node get n1)
    cpu_ms=$(stats_have .total.cpu_ms)
    kill -KILL "$(pgrep -P "$(process_pid n1)" -x nodeagent)"
    eventually 60 n1 -- refute shown_is_registration "$registration"
    goes_on
    stats_have ".total.cpu_ms > $cpu_ms"
    "$carol" vm screenshot web "$seen/screen.png"
}

shown_is_registration() {
    shown_is "$(perimeter_json .registration node get n1)" "$1"
}

@test "the log moves with its VM" {
    eventually 60 n1 n2 -- node_is n2 live
    eventually 60 n1 -- vm_is web running
    perimeter_ctl vm migrate web --node n2 --wait --timeout 120s
    eventually 60 n1 -- qemu_count n1 0
    goes_on
    "$carol" vm log web >"$seen/log" 2>"$seen/log.said"
    grep -aq 'guest: ready' "$seen/log"
    refute grep -q missing "$seen/log.said"
    stats_have '.total.cpu_ms > 0'
    "$carol" vm screenshot web "$seen/screen.png"
}

@test "what was typed and printed is in no file, log, argument or raft data" {
    local pid places=()

    for pid in $(perimeter_pids); do
        [ ! -e "/proc/$pid/cmdline" ] || places+=("/proc/$pid/cmdline" "/proc/$pid/environ")
    done
    grep -aq MarkedTyped "$seen/follower"
    grep -rqa "$(basename "$perimeter")/image" "$perimeter/tc1/state"
    refute grep -rlaE -D skip --exclude-dir=seen 'MarkedTyped|Marked42Printed' "$perimeter" "${places[@]}"
}

@test "when QEMU is killed the follower ends, has had each line once, and the log is still there" {
    kill -KILL "$(perimeter_qemus n2)"
    eventually 60 n2 -- test -s "$seen/follower.code"
    cat "$seen/follower.said"
    [ "$(cat "$seen/follower.code")" = 0 ]
    grep -q 'web has ended' "$seen/follower.said"
    refute grep -q missing "$seen/follower.said"
    counts_without_a_gap "$seen/follower"
    "$carol" vm log web | cmp - "$seen/follower"
    run -1 "$carol" vm console web <"$seen/input"
    [[ $output == *"some of the input may not have reached"* ]]
    for verb in stats screenshot; do
        run -1 "$carol" vm $verb web
        [[ $output == *"tccpctl vm start web"* ]]
    done
}

has_only_last_words() {
    "$carol" vm log web -o json 2>"$seen/log.said" | jq -e .last_words >/dev/null
}

@test "where the node has no log any more, the last words are shown" {
    process_end n2
    perimeter_start n2
    eventually 60 n2 -- has_only_last_words
    grep -q 'its last lines' "$seen/log.said"
    cmp <("$carol" vm log web --tail 2) <(tail -n 2 "$seen/follower")
}

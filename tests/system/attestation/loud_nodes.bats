#!/usr/bin/env bats
# Nodes of the perimeter that cost the coordinator what they can: simulated ones (bench/agents), because a real agent
# does not do that.

load_support() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
}

setup() {
    load_support
    perimeter_begin
    perimeter_lease=10s
    mkdir -p "$perimeter/ca" "$run"
}

teardown() {
    [ -z "${nodes_PID:-}" ] || kill "$nodes_PID" || true
    perimeter_finish
}

# order WORDS...: what the simulated nodes answer, in $answer.
order() {
    printf '%s\n' "$*" >&"${nodes[1]}"
    IFS= read -r -t 60 answer <&"${nodes[0]}"
    echo "$*: $answer"
}

field() {
    sed -n "s/.*\b$1=\([^ ]*\).*/\1/p" <<<"$answer"
}

@test "a node that comes back after each renewal is renewed ten times a lease, and keeps it" {
    coproc nodes { exec "$programs/bench/agents" 2 0 "$perimeter/ca/simulated.der" "$perimeter/nodes" 3>&-; }
    IFS= read -r -t 60 answer <&"${nodes[0]}"
    perimeter_make 1 0
    perimeter_start tc1
    perimeter_bootstrap
    order point "$(cat "$perimeter/id")" "127.0.0.1:$(perimeter_port tc1 3)" "$(process_pid tc1)"
    order register 0 1 prompt
    order register 1 1 loud
    # Its first turn comes after a third of the lease; then it uses up what it may have at once.
    order watch 1 1 8
    [ "$(field renewals)" -ge 10 ]
    # One and a half leases.
    order watch 0 2 15
    [ "$(field lost)" = 0 ]
    [ "$(field refusals)" = 0 ]
    # Fifteen, and four of the other one; one more of each at the edges.
    [ "$(field renewals)" -ge 12 ]
    [ "$(field renewals)" -le 22 ]
}

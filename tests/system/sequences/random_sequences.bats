#!/usr/bin/env bats
# Random sequences of operations. TCCP_SEQUENCES is a range of seeds. A failure prints the command that replays it.
# shellcheck disable=SC2154  # sequences.bash sets the variable

load sequences

@test "no random sequence loses data" {
    local seeds=${TCCP_SEQUENCES:-1-50}

    only_with_all
    # A sequence waits for much of its time, so two run at once. Each report is printed as a whole.
    # shellcheck disable=SC2016  # for the inner shell
    seq "${seeds%-*}" "${seeds#*-}" |
        xargs -P 2 -n 1 sh -c 'report=$("$0" "$1" 2>&1); status=$?; printf "%s\n" "$report"; exit $status' "$sequence"
}

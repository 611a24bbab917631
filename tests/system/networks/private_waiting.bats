#!/usr/bin/env bats
# A member whose new agent waits for its key share. An operator can prolong that wait, so it must not hide a removal.
# network: its own
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

# shellcheck source=tests/system/networks/private.bash
. "$TOP_SRCDIR/tests/system/networks/private.bash"

setup_file() {
    [ "$(id -u)" = 0 ] && [ "${TCCP_CHECK_LEVEL:-}" = all ] || return 0
    private_found 990000
    private_launch web --private acme --share --node n1
    private_launch db --private acme --share --node n2
    private_booted web db
}

teardown_file() {
    share_finish
}

setup() {
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "only with TCCP_CHECK_LEVEL=all"
    share_enter
}

waits_on() {
    perimeter_ctl vm get "$1" -o json | jq -e --arg node "$2" '.share_waiting_node == $node'
}

@test "a member that waits for its key share keeps its peers, and still drops one" {
    connected web db
    agent_restart n1
    eventually 60 n1 tc1 -- waits_on web n1
    connected db web
    has_peers web 1

    perimeter_ctl node revoke n2 --yes
    eventually 60 n1 tc1 -- has_peers web 0
    waits_on web n1
}

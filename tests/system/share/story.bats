#!/usr/bin/env bats
# A customer's VMs with a key share, with the service and without it.

# shellcheck source=tests/system/share/share.bash
. "$TOP_SRCDIR/tests/system/share/share.bash"

setup_file() {
    share_found 971000
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

@test "a VM without a share needs no service" {
    customer vm launch image --name plain --node n1 --may-migrate --wait
    guest_runs plain n1
    guest_has_marker plain
    agent_restart n1
    customer vm migrate plain --wait
    guest_runs plain n2
    node_reboot n2
    guest_runs plain
    customer vm stop plain --force --yes --wait
}

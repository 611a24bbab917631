#!/usr/bin/env bats
# What a VM with a key share can do under a new agent, which has not received the share. No service runs.
# The tests build on each other.
# network: its own
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

# shellcheck source=tests/system/share/share.bash
. "$TOP_SRCDIR/tests/system/share/share.bash"
share_network=yes

setup_file() {
    share_found 977000
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

waits_for_share() {
    [ "$(perimeter_json .cause vm get vault)" = waits-for-share ]
}

firewall_has() {
    nft list ruleset | grep -w "$1" >/dev/null
}

is_suspended() {
    [ "$(perimeter_json .state vm get vault)" = suspended ]
}

# The owner's commands would answer if they waited.
@test "its firewall changes without the share" {
    customer vm launch image --name vault --node n1 --network lan --may-suspend --share --wait
    guest_runs vault n1
    agent_restart n1
    eventually 60 n1 tc1 -- waits_for_share
    customer vm allow vault tcp/8443 --no-wait
    eventually 60 n1 tc1 -- firewall_has 8443
    guest_runs vault n1
    waits_for_share
}

@test "a suspension waits for the share, and completes when that comes" {
    eventually 60 n1 tc1 -- vm_is vault running
    customer vm suspend vault --no-wait
    guest_runs vault n1
    customer vm share answer vault
    eventually 60 n1 tc1 -- is_suspended
    customer vm resume vault --wait
    guest_runs vault
    refute perimeter_logged n1 order-refused
}

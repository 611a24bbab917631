#!/usr/bin/env bats
# Changes of the networks and SSH keys of a VM that release 3052f1a launched, at each step of an upgrade.
# network: its own
# shellcheck disable=SC2154,SC2034 # The support files set and read the variables.

# shellcheck source=tests/system/vms/vm_policy.bash
. "$TOP_SRCDIR/tests/system/vms/vm_policy.bash"
bats_require_minimum_version 1.5.0
perimeter_lease=30s
perimeter_accelerator=tcg
first_uid=946000

setup_file() {
    local release=$TOP_BUILDDIR/releases/3052f1a status=0

    [ "$(id -u)" = 0 ] || return 0
    "$TOP_SRCDIR/build-aux/build-release" 3052f1a "$release" || status=$?
    [ "$status" != 77 ] || return 0
    [ "$status" = 0 ]
    programs=$release/build
    policy_perimeter_make
    ssh-keygen -q -t ed25519 -N '' -f key
    customer vm launch image --name web --node n1 --network lan --ssh-key key.pub --wait
    vm_halt web
}

teardown_file() {
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    [ -f "$perimeter_place" ] || skip "it needs root and the git history"
    cd "$perimeter" || return
}

@test "new networks warn that keys return until the member and the node are upgraded" {
    local warning="installs all SSH keys of the launch again"

    fails_with "command level 8" customer vm policy set web --no-ssh-key
    fails_with "pass --yes" customer vm policy set web --network dmz
    run -0 customer vm policy set web --network dmz --yes
    [[ $output == *"$warning"* ]]
    process_end tc1
    perimeter_start tc1
    eventually 30 tc1 -- shows '.level >= 8' status
    fails_with "upgrade the node" customer vm policy set web --no-ssh-key
    fails_with "pass --yes" customer vm policy set web --network lan
    run -0 customer vm policy set web --network lan --yes
    [[ $output == *"$warning"* ]]
    process_end n1
    node_start n1
    eventually 30 n1 -- node_has n1 '.guest_version >= 4'
    run -0 customer vm policy set web --network dmz
    [[ $output != *"$warning"* ]]
    customer vm policy set web --no-ssh-key
    customer vm start web --wait
}

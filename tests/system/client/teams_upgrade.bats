#!/usr/bin/env bats
# The owners of a VM and a data disk of release 0.3 change, during and after an upgrade.
# The tests build on each other: one VM lives through all of them.
# network: its own
# shellcheck disable=SC2154,SC2034 # The support files set and read the variables.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/vms/vm_policy.bash
    . "$TOP_SRCDIR/tests/system/vms/vm_policy.bash"
    perimeter_lease=30s
    perimeter_accelerator=tcg
    perimeter_exports=yes
    first_uid=894000
    release=$TOP_BUILDDIR/releases/3052f1a
}

setup_file() {
    local status=0 name

    load_support
    [ "$(id -u)" = 0 ] || return 0
    "$TOP_SRCDIR/build-aux/build-release" 3052f1a "$release" || status=$?
    [ "$status" != 77 ] || return 0
    [ "$status" = 0 ]
    programs=$release/build
    policy_perimeter_make
    for name in bob dave; do
        perimeter_tool user new $name --no-passphrase --out $name.key
        perimeter_ctl user add $name --role customer --public-key $name.key.pub
        as $name user enroll --wait
    done
    customer vm launch image --name web --node n1 --second-key dave.key.pub --wait
    customer vm disk add web data 1M --wait
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ -f "$perimeter_place" ] || skip "it needs root and the git history"
    cd "$perimeter" || return
}

# as USER ARGUMENT...
as() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool "${@:2}" "${addresses[@]}" --perimeter "$(cat id)" --identity "$1.key"
}

@test "a coordinator of 0.3 lists the owners of the launch, and refuses a change" {
    shows '[.[].role] == ["admin", "admin"]' vm owner list web
    fails_with "upgrade the coordinator" customer vm owner add web bob.key.pub --role admin
}

@test "on a node of 0.3, the coordinator enforces the list, and the client of 0.3 goes on working" {
    process_end tc1
    perimeter_start tc1
    eventually 30 tc1 -- shows '.level >= 8' status
    eventually 60 tc1 n1 -- customer vm proof get web
    run -0 customer vm owner add web bob.key.pub --role admin
    [[ $output == *"runs an earlier release"* ]]
    customer vm owner remove web dave
    run -4 as dave vm log web --owner carol
    as bob vm proof get web --owner carol
    programs=$release/build customer vm log web
    programs=$release/build fails_with "owners have changed" customer vm disk add web more 1M
    fails_with "vm stop" customer vm disk detach web data
    vm_halt web
    fails_with "too old" customer vm start web --rescue image
    fails_with "upgrade the node" as bob vm policy set web --owner carol --may-suspend
    programs=$release/build customer vm start web --wait
}

@test "after the node's upgrade, the added administrator has the console and the disk" {
    vm_halt web
    process_end n1
    node_start n1
    eventually 30 n1 -- node_has n1 '.guest_version >= 4'
    as bob vm policy set web --owner carol --may-suspend
    as bob vm start web --owner carol --wait
    as bob vm log web --owner carol
    as bob vm export web exported --owner carol --complete --wait
    customer image verify exported
}

#!/usr/bin/env bats
# The member tc3 and the node n2 still run release 0.4. No VM runs without the share that it asks for.
# The tests build on each other, because they follow one perimeter through its upgrade.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

# shellcheck source=tests/system/share/story.bash
. "$TOP_SRCDIR/tests/system/share/story.bash"
release=$TOP_BUILDDIR/releases/6cb373a0
share_members=3

setup_file() {
    local status=0

    [ "$(id -u)" = 0 ] || return 0
    "$TOP_SRCDIR/build-aux/build-release" "${release##*/}" "$release" || status=$?
    [ "$status" != 77 ] || skip "the git history does not reach release ${release##*/}"
    [ "$status" = 0 ]
    # That release's client cannot join.
    ln -s "$release"/build/{tcd,nodeagent} "$programs/cli" "$BATS_FILE_TMPDIR"
    programs=$BATS_FILE_TMPDIR share_found 975000
    member_upgrade tc1
    member_upgrade tc2
    node_upgrade n1 975000
    service_start
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

member_upgrade() {
    process_end "$1" && perimeter_start "$1" && eventually 60 tc1 tc2 tc3 -- digests_agree
}

# node_upgrade NODE FIRST_VM_UID
node_upgrade() {
    process_end "$1" && perimeter_vm_uid=$2 launcher_add "$1" && node_boot "$1"
}

# leads MEMBER: the others are restarted until it has won an election.
leads() {
    local leading programs=$programs

    leading=$(leader) || return
    [ "$leading" != tc3 ] || programs=$release/build
    [ "$leading" != "$1" ] || return 0
    process_end "$leading"
    eventually 60 tc1 tc2 tc3 -- others_lead "$leading"
    perimeter_start "$leading"
    eventually 60 tc1 tc2 tc3 -- digests_agree
    return 1
}

launch_is_refused() {
    run ! customer vm launch image --name vault --share
    echo "$output"
    [[ $output == *share* && $output == *upgrade* ]]
    [ "$(perimeter_json length vm list)" = 0 ]
    qemu_count n1 0
    qemu_count n2 0
}

@test "while a member is old, a launch with a share is refused, whoever leads" {
    eventually 300 tc1 tc2 tc3 -- leads tc1
    launch_is_refused
    eventually 300 tc1 tc2 tc3 -- leads tc3
    launch_is_refused
    process_alive share
}

@test "once the members are upgraded, the same service answers, but never for an old node" {
    member_upgrade tc3
    eventually 60 tc1 tc2 tc3 -- cluster_is_whole
    eventually 60 tc1 tc2 tc3 -- has_level 9
    eventually 60 n1 -- customer vm launch image --name vault --share --node n1 --dry-run
    run -1 customer vm launch image --name vault --share --node n2
    echo "$output"
    perimeter_ctl node cordon n1
    run -1 customer vm launch image --name vault --share
    echo "$output"
    perimeter_ctl node uncordon n1
    customer vm launch image --name vault --share --no-wait
    guest_runs vault n1
    eventually 30 n1 -- vm_is vault running
    run -1 perimeter_ctl vm migrate vault --node n2
    echo "$output"
    run -1 perimeter_ctl vm migrate vault
    qemu_count n2 0
}

# That client cannot read a context from `join`.
old_client() {
    tool=$release/build/cli/tccpctl perimeter_tool "$@" --addr "$(perimeter_addresses | sed -n 2p)" \
        --perimeter "$(cat id)" --identity carol/.config/tccp/carol.key
}

has_level() {
    [ "$(perimeter_json ".level >= $1" status)" = true ]
}

@test "an old client cannot launch an image that was sealed for shares, but still lists the VM" {
    image_seal reserved --share
    run ! old_client vm launch reserved --name leak
    echo "$output"
    [[ $output == *vm.key* ]]
    old_client vm list | grep '^vault  *running'
    [ "$(perimeter_json length vm list)" = 1 ]
}

@test "an upgraded node takes the VM" {
    node_upgrade n2 975300
    perimeter_ctl vm migrate vault --node n2 --wait
    guest_runs vault n2
}

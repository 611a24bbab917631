#!/usr/bin/env bats
# The programs of the last release (tests/support/releases) beside those of today: an upgrade of members, nodes and
# clients, one after the other, in which nobody halts and nothing is lost.
# The tests of this file build on each other: one perimeter, and one VM, live through all of them.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # Longer than a test needs, so that a busy machine loses no lease.
    perimeter_lease=20s
    perimeter_accelerator=tcg
    today=$programs
    release=$(tail -n 1 "$TOP_SRCDIR/tests/support/releases")
    last=$TOP_BUILDDIR/releases/$release/build
}

# Launchers start what stands there.
agent_is() {
    local name=$1 from=$2

    ln -sfn "$from/nodeagent/nodeagent" "$perimeter/$name/agent.new"
    mv -T "$perimeter/$name/agent.new" "$perimeter/$name/agent"
}

setup_file() {
    load_support
    "$TOP_SRCDIR/build-aux/build-release" "$release" "$TOP_BUILDDIR/releases/$release"
    perimeter_begin
    programs=$last
    # That release names these TPMs by RSA-2048, where P-384 is preferred today.
    perimeter_ek=rsa perimeter_make 3 2
    for name in n1 n2; do
        [ "$(id -u)" = 0 ] || continue
        perimeter_vm_uid=$((745000 + 1000 * ${name#n})) perimeter_launcher "$name"
        sed -i "s|^agent = .*|agent = {\"$perimeter/$name/agent\"}|" "$perimeter/$name/launcher.conf"
        agent_is "$name" "$last"
    done
    for name in tc1 tc2 tc3; do
        perimeter_start "$name"
    done
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    # The agent of the last release under the launcher of today.
    programs=$today perimeter_start n2
    eventually 30 tc1 tc2 tc3 -- cluster_is_whole
    eventually 30 n1 tc1 -- node_is n1 live
    eventually 30 n2 tc1 -- node_is n2 live
    perimeter_json '[.[] | "\(.name) \(.registration)"] | sort | .[]' node list >"$perimeter/registrations"
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
}

level_is() {
    [ "$(perimeter_json .level status)" = "$1" ]
}

upgrade() {
    process_end "$1"
    perimeter_start "$1"
    eventually 30 tc1 tc2 tc3 -- cluster_is_whole
}

# Makes others step down until it is its turn.
leads() {
    [ "$(leader)" = "$1" ] || {
        perimeter_ctl cluster step-down --timeout 5s >/dev/null 2>&1 || true
        wait_until 2 leads_now "$1"
    }
}

leads_now() {
    [ "$(leader)" = "$1" ]
}

nobody_halted() {
    refute grep -hE 'halted|state-diverged|not-understood' "$run"/tc?.log
}

# Nobody registered anew, and no lease was lost.
nodes_kept_their_leases() {
    [ "$(perimeter_json '[.[] | "\(.name) \(.registration)"] | sort | .[]' node list)" = "$(cat "$perimeter/registrations")" ]
    refute grep -h 'lease-expired' "$run"/tc?.log
}

long_after_is_refused() {
    run -1 customer vm launch "$perimeter/image" --name patient --after 2d
    grep -q "needs command level 3" <<<"$output"
}

changes_are_made() {
    perimeter_ctl node cordon n2
    programs=$last perimeter_ctl node uncordon n2
    eventually 20 tc1 tc2 tc3 -- digests_agree
}

@test "clients of today ask members of the last release" {
    perimeter_ctl status
    perimeter_ctl cluster members
    perimeter_ctl node get n1
}

@test "a customer's VM runs on a node of the last release" {
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    customer_make
    # Who counts on a disk that lasts does not get another in silence.
    run -1 customer vm launch "$perimeter/image" --name large --disk-size 1G
    # Nor is a response to bad health left out.
    run ! customer vm launch "$perimeter/image" --name watched --on-unhealthy runtime-integrity=suspend
    [[ $output == *"a policy on health needs members and nodes of this release"* ]]
    run -0 customer vm launch "$perimeter/image" --name web --node n1 --may-migrate --wait --timeout 60s
    [[ $output == *"does NOT last"* ]]
    long_after_is_refused
}

@test "a member of today leads those of the last release, and none of them halts" {
    upgrade tc1
    eventually 60 tc1 tc2 tc3 -- leads tc1
    eventually 20 n1 tc1 -- node_renewed_after n1 "$(perimeter_json .renewal node get n1)"
    changes_are_made
    nobody_halted
    level_is 1
    run -1 perimeter_ctl cluster raise-level
    grep -q "not every member" <<<"$output"
    [ "$(id -u)" != 0 ] || long_after_is_refused
    run -1 perimeter_ctl network add lan
    grep -q "need command level 4" <<<"$output"
    # Such a client leaves names to the coordinator.
    programs=$last run -1 perimeter_ctl node cordon "n 2"
    grep -q "character 2 is a space" <<<"$output"
}

@test "the others follow, and then the level rises by itself" {
    upgrade tc2
    level_is 1
    upgrade tc3
    eventually 20 tc1 tc2 tc3 -- level_is 7
    [ "$(perimeter_json '[.[].level] | unique | join(" ")' cluster members)" = 7 ]
    run -1 perimeter_ctl cluster raise-level
    grep -q "the latest" <<<"$output"
    # What was launched before counts, too.
    [ "$(id -u)" != 0 ] || [ "$(customer quota list -o json | jq '.[0].vms.used')" = 1 ]
    changes_are_made
    nobody_halted
    nodes_kept_their_leases
}

@test "an agent of today takes over a VM under the launcher of the last release" {
    local qemu

    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    qemu=$(perimeter_qemus n1)
    [ -n "$qemu" ]
    agent_is n1 "$today"
    pkill -KILL -P "$(process_pid n1)" -x agent
    granted_anew() {
        [ "$(perimeter_json '.generation > 1 and .state == "running"' vm get web)" = true ]
    }
    eventually 60 n1 tc1 -- granted_anew
    [ "$(perimeter_qemus n1)" = "$qemu" ]
}

@test "a VM moves from a node of today to one of the last release" {
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    customer vm migrate web --node n2 --wait --timeout 60s
    vm_is web running
}

@test "clients of the last release ask members of today" {
    programs=$last
    perimeter_ctl status
    perimeter_ctl cluster members
    perimeter_ctl node list
    [ "$(id -u)" != 0 ] || customer vm list
}

@test "a member of the last release that would join is refused, and told what to install" {
    process_end tc3
    rm -r "$perimeter/tc3/state"
    programs=$last perimeter_start tc3
    eventually 30 tc3 tc1 -- perimeter_logged tc3 "reason=version.*install the release"
    [ "$(perimeter_json '[.[] | select(.name == "tc3")] | length' cluster members)" = 1 ]
    process_end tc3
    perimeter_start tc3
    eventually 40 tc1 tc3 -- cluster_is_whole
    nobody_halted
}

#!/usr/bin/env bats
# Manifests that renumber, add and drop members of a running coordinator. The tests continue from one another.

bats_require_minimum_version 1.5.0

setup_file() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_begin
    perimeter_make 3 0
    start tc1 tc2 tc3
    perimeter_bootstrap
    perimeter_enroll
    eventually 20 tc1 tc2 tc3 -- quorum_is 3 1
    eventually 20 tc1 -- level_allows_renumbering
}

setup() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
}

teardown_file() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_finish
}

start() {
    local name

    for name; do
        perimeter_start "$name"
    done
}

stop() {
    local name

    for name; do
        process_end "$name"
    done
}

level_allows_renumbering() {
    [ "$(perimeter_json '.level >= 7' status)" = true ]
}

# quorum_is VOTERS FAILURES-TOLERATED
quorum_is() {
    [ "$(perimeter_json '"\(.members) \(.failures_tolerated)"' status)" = "$1 $2" ]
}

has_problem() {
    [ "$(perimeter_json "any(.problems[]; .code == \"$1\" and .subject == \"$2\")" status)" = true ]
}

# Signs the next manifest, from the hosts that are listed now.
sign_next() {
    perimeter_manifest $(($(sed -n 's/^ *version = //p' "$perimeter/manifest") + 1))
    perimeter_sign
}

apply() {
    perimeter_ctl perimeter apply "$perimeter/manifest.signed" --wait "$@"
}

# Gives the members new ports, for the API and for raft.
renumber() {
    local name ports

    for name; do
        ports=$(free_ports 2 | xargs)
        sed -i "s/^member $name .*/member $name $ports/" "$perimeter/hosts"
    done
}

# Every member of the manifest applies a new entry of the log.
all_replicate() {
    eventually 30 tc1 tc2 tc3 -- perimeter_step perimeter_ctl audit note replicated --timeout 5s
    eventually 30 tc1 tc2 tc3 -- digests_agree
}

answers_at_its_address() {
    perimeter_step perimeter_tool cluster status --addr "127.0.0.1:$(perimeter_port "$1" 3)" \
        --perimeter "$(cat "$perimeter/id")" --identity "$perimeter/operator.key"
}

@test "status does not count a member that is heard but does not replicate" {
    local name
    name=$(follower)

    stop "$name"
    printf 'raft-listen = "127.0.0.1:%s"\n' "$(free_ports 1)" >>"$perimeter/$name/tcd.conf"
    start "$name"
    eventually 20 "$name" -- has_problem member-behind "$name"
    quorum_is 3 0

    stop "$name"
    perimeter_configure_member "$name"
    start "$name"
    eventually 20 "$name" -- quorum_is 3 1
}

@test "a renumbered member listens on its new addresses at once, and replicates after a restart" {
    local name
    name=$(follower)

    renumber "$name"
    sign_next
    apply
    eventually 20 "$name" -- answers_at_its_address "$name"
    stop "$name"
    start "$name"
    all_replicate
    eventually 20 "$name" -- quorum_is 3 1
}

@test "all members are renumbered by one manifest, and find each other after a power failure" {
    local before=() name

    mapfile -t before < <(perimeter_addresses)
    renumber tc1 tc2 tc3
    sign_next
    perimeter_tool perimeter apply "$perimeter/manifest.signed" "${before[@]}" --wait \
        --perimeter "$(cat "$perimeter/id")" --identity "$perimeter/operator.key"
    all_replicate
    for name in tc1 tc2 tc3; do
        eventually 20 $name -- answers_at_its_address $name
    done
    stop tc1 tc2 tc3
    start tc1 tc2 tc3
    all_replicate
}

@test "members that were renumbered while they were down find each other by the configured bundle" {
    stop tc1 tc2 tc3
    renumber tc1 tc2 tc3
    sign_next
    start tc1 tc2 tc3
    eventually 30 tc1 tc2 tc3 -- leader
    apply
    all_replicate
}

@test "a member that cannot bind its new address keeps the old one, and status says so" {
    local name
    name=$(follower)

    cp "$perimeter/hosts" "$perimeter/hosts.before"
    # The leader's API port is taken.
    sed -i "s/^\(member $name [0-9]*\) .*/\1 $(perimeter_port "$(leader)" 3)/" "$perimeter/hosts"
    sign_next
    apply
    eventually 20 "$name" -- has_problem member-address-unbound "$name"
    all_replicate

    mv "$perimeter/hosts.before" "$perimeter/hosts"
    sign_next
    apply
}

#!/usr/bin/env bats
# The audit log of a perimeter that was created by the last release that stored no entries.
# The tests of this file build on each other: one perimeter lives through all of them.

# shellcheck source=tests/system/audit/audit.bash
. "$TOP_SRCDIR/tests/system/audit/audit.bash"

setup_file() {
    local release=14f753e status=0

    load_support
    "$TOP_SRCDIR/build-aux/build-release" $release "$TOP_BUILDDIR/releases/$release" || status=$?
    [ "$status" != 77 ] || skip "the git history does not reach release $release"
    [ "$status" = 0 ]
    local programs=$TOP_BUILDDIR/releases/$release/build
    cluster_with_launchers 820000
    cd "$perimeter" || return 1
    customer_add carol
    as carol -q vm launch image-carol --name ancient --wait
    as carol -q vm stop ancient --force --wait
    eventually 120 tc1 -- has_snapshot
    as carol -q vm launch image-carol --name web --wait
    as carol -q vm stop web --force --wait
}

run_once() {
    as carol vm start "$1" --wait
    as carol vm stop "$1" --force --wait
}

level_is_at_least() {
    [ "$(field operator .level status)" -ge "$1" ]
}

@test "an old leader is named as the reason" {
    run as carol audit verify web
    printf '%s\n' "$output"
    [ "$status" != 0 ]
    [[ $output == *"does not store the audit log"* ]]
}

@test "a new leader beside old members proves what has happened since its last snapshot" {
    process_end tc1
    start tc1
    eventually 60 tc1 -- leads tc1
    run_once web
    refute level_is_at_least 7
    releases_are carol web launch-authorized restart-authorized
    exits 0 as carol audit verify ancient
    [[ $output == *"only 0 of the 1 key releases"* ]]
    eventually 20 tc1 tc2 tc3 -- digests_agree
}

@test "a history continues across the new command level" {
    local name

    for name in tc2 tc3; do
        process_end $name
        start $name
    done
    eventually 30 tc1 -- level_is_at_least 7
    run_once web
    run_once ancient
    eventually 60 tc2 -- leads tc2
    releases_are carol web launch-authorized restart-authorized restart-authorized
    [ "$(field carol '[.complete, .key_releases - (.releases | length), .releases[].kind] - ["key-reissued"]' \
        audit verify ancient)" = '[false,1,"restart-authorized"]' ]
    [ "$(field operator '[.complete, .gaps]' audit verify)" = '[false,[]]' ]
}

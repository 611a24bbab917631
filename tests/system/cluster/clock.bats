#!/usr/bin/env bats
# Wall clocks of members that jump while nodes hold leases: these are counted by clocks that do not.
# The tests of this file build on each other: one perimeter lives through all of them.

year_s=31622400

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=5s
}

setup_file() {
    local name

    load_support
    perimeter_begin
    perimeter_make 3 1
    for name in $(perimeter_names member); do
        LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/wall_clock.so TEST_WALL_CLOCK=$perimeter/$name/clock \
            perimeter_start "$name"
    done
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    eventually 20 tc1 tc2 tc3 -- cluster_is_whole
    eventually 15 n1 tc1 -- node_is n1 live
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
}

# A member that has jumped takes the others' certificates for expired: it is asked over its own machine's socket.
node_at_leader() {
    perimeter_local_json "$(leader)" "$1" node get n1
}

# jump MEMBER SECONDS: from now on its wall clock is so far off.
jump() {
    printf '%s' "$2" >"$perimeter/$1/clock.new"
    mv "$perimeter/$1/clock.new" "$perimeter/$1/clock"
    has_jumped() {
        [[ $(perimeter_local_json "$1" .now cluster status) == "$(date -u -d "$2 seconds" +%Y)"-* ]]
    }
    eventually 5 "$1" -- has_jumped "$1" "$2"
}

renewed_to() {
    local renewal

    renewal=$(node_at_leader .renewal)
    [ -n "$renewal" ] && [ "$renewal" -ge "$1" ]
}

# lease_goes_on REGISTRATION: with a third of the lease between them, four renewals are longer than a lease.
lease_goes_on() {
    local renewal

    renewal=$(node_at_leader .renewal)
    eventually 30 n1 tc1 tc2 tc3 -- renewed_to $((renewal + 4)) || return 1
    [ "$(node_at_leader '"\(.state) \(.registration)"')" = "live $1" ] || return 1
    refute perimeter_logged n1 registration-lost
}

# follows_again MEMBER REVISION
follows_again() {
    [ "$(perimeter_local_json "$1" .revision cluster status)" -ge "$2" ]
}

# problem CODE: whom `status` names with it.
problem() {
    perimeter_json ".problems[] | select(.code == \"$1\") | .subject" status
}

clock_is_told() {
    [ "$(problem clock-wrong)" = "$1" ]
}

@test "a leader whose wall clock is wrong hands over to a member that people can reach, and no lease is lost" {
    local old registration off

    registration=$(node_at_leader .registration)
    for off in $((40 * 86400)) $year_s $((-2 * 86400)); do
        old=$(leader)
        jump "$old" "$off"
        eventually 20 tc1 tc2 tc3 -- others_lead "$old"
        perimeter_step perimeter_ctl audit note "while a clock is $off s off" --wait --timeout 10s
        eventually 20 tc1 tc2 tc3 -- clock_is_told "$old"
        lease_goes_on "$registration"
        [ "$(perimeter_local_json "$old" .manifest_expired cluster status)" = false ]
        jump "$old" 0
        eventually 20 tc1 tc2 tc3 -- follows_again "$old" "$(perimeter_local_json "$(leader)" .revision cluster status)"
        eventually 20 tc1 tc2 tc3 -- clock_is_told ""
    done
}

all_jump() {
    local name

    for name in $(perimeter_names member); do
        jump "$name" "$1"
    done
}

terms_ended() {
    cat "$run"/tc?.log | awk '/ following / { count++ } END { print count + 0 }'
}

@test "all members' wall clocks jump a year: no lease is lost, and what was decided then keeps its order" {
    local registration try terms

    # The node cannot connect again while all certificates seem expired. So a try does not count if a stall of this
    # machine has cost the leader its place.
    for try in 1 2 3; do
        registration=$(node_at_leader .registration)
        terms=$(terms_ended)
        all_jump $year_s
        if lease_goes_on "$registration"; then
            break
        fi
        all_jump 0
        [ "$(terms_ended)" != "$terms" ]
        [ $try != 3 ]
        eventually 60 n1 tc1 tc2 tc3 -- node_is n1 live
        : >"$run/n1.log"
    done
    all_jump 0
    lease_goes_on "$registration"
    eventually 10 tc1 tc2 tc3 -- digests_agree
}

in_a_month() {
    LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/wall_clock.so TEST_WALL_CLOCK=$perimeter/month "$@"
}

@test "after its endorsement has ended a perimeter comes back with a new one in the members' bundle" {
    local name key root=(--root "$perimeter/ete/perimeter.root")

    cp "$perimeter/manifest.signed" "$perimeter/older.signed"
    perimeter_manifest 2
    perimeter_sign
    perimeter_step perimeter_ctl perimeter apply "$perimeter/manifest.signed" --wait
    eventually 10 tc1 tc2 tc3 -- digests_agree
    printf '%d' $((31 * 86400)) >"$perimeter/month"
    process_end n1
    for name in $(perimeter_names member); do
        process_end "$name"
    done
    in_a_month perimeter_start tc1
    eventually 10 tc1 -- perimeter_logged tc1 "endorsement-expired .*bundle=\"$perimeter/bundle\""
    process_end tc1
    for key in 2 3; do
        in_a_month perimeter_step perimeter_tool ete endorse "$perimeter/request" "${root[@]}" --yes \
            --manifest "$perimeter/manifest.signed" --key "$perimeter/ete/key-$key.pem" --out "$perimeter/renewed"
    done
    # The bundle's manifest does not come into force, so an older one does no harm.
    in_a_month perimeter_step perimeter_tool perimeter bundle "$perimeter/bundle" "${root[@]}" \
        --manifest "$perimeter/older.signed" --endorsement "$perimeter/renewed"
    for name in $(perimeter_names member); do
        in_a_month perimeter_start "$name"
    done
    in_a_month perimeter_step perimeter_ctl user enroll --wait
    in_a_month perimeter_step perimeter_ctl perimeter apply --endorsement "$perimeter/renewed" --wait
    in_a_month eventually 10 tc1 tc2 tc3 -- version_is 2
    in_a_month perimeter_start n1
    in_a_month eventually 20 n1 tc1 tc2 tc3 -- node_is n1 live
}

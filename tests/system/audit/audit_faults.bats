#!/usr/bin/env bats
# The audit log through rollbacks, crashes, snapshots, lost files, recoveries and a rotation.
# The tests of this file build on each other: one perimeter lives through all of them.

# shellcheck source=tests/system/audit/audit.bash
. "$TOP_SRCDIR/tests/system/audit/audit.bash"

setup_file() {
    load_support
    cluster_with_launchers 818000
    cd "$perimeter" || return 1
    customer_add carol
    user_add dave customer
    user_add mallory customer
    as carol -q vm launch image-carol --name gone --second-key dave.key.pub --validity 15s --wait
    as carol -q vm launch image-carol --name web --wait
    as carol -q vm stop web --force --wait
    as carol -q vm stop gone --force --wait
    as carol -q vm delete gone --yes
}

# notes COUNT TEXT
notes() {
    local i

    for ((i = 0; i < $1; i++)); do
        as operator -q audit note "$2" >/dev/null
    done
}

@test "a client notices that all members were rolled back, and then that they have forked" {
    local name

    for name in tc1 tc2 tc3; do
        cp -a "$name/state" "$name/earlier"
    done
    notes 10 witnessed
    as carol audit export web --out witnessed.audit
    crash tc1 tc2 tc3
    for name in tc1 tc2 tc3; do
        rm -r "$name/state"
        mv "$name/earlier" "$name/state"
    done
    start tc1 tc2 tc3
    refused audit-rollback as carol audit verify web
    notes 12 rewritten
    refused audit-fork as carol audit list web
    mkdir evidence
    mv .local/state/tccp/*.audit .local/state/tccp/*.audit.refused evidence
    releases_are carol web launch-authorized
    refused audit-fork as carol audit verify web --since witnessed.audit
}

# A member purges when it first leads, five minutes after a ticket has expired. Clients tolerate as much clock skew.
is_purged() {
    [ "$(field operator length audit list --kind vm-purged)" != 1 ] || return 0
    crash tc1 tc2 tc3
    LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/wall_clock.so TEST_WALL_CLOCK=$perimeter/clock \
        start_each tc1 tc2 tc3
    start
    [ "$(field operator length audit list --kind vm-purged)" = 1 ]
}

@test "both owners, and nobody else, find a VM that the registry has forgotten" {
    printf 298 >clock
    eventually 90 tc1 -- is_purged
    crash tc1 tc2 tc3
    start tc1 tc2 tc3
    exits 4 as carol vm get gone
    releases_are carol gone launch-authorized
    [ "$(field carol '[.[].vm_name] | unique' audit list)" = '["gone","web"]' ]
    exits 4 as dave audit verify gone
    as dave audit verify gone --owner carol.key.pub
    exits 4 as mallory audit verify gone --owner carol.key.pub
    [ "$(field mallory length audit list)" = 0 ]
}

@test "a member whose disk is full keeps running, and writes the entries once there is space" {
    local directory=$perimeter/tc3/state/audit inside

    process_end tc3
    # shellcheck disable=SC2016  # the inner shell expands them
    process_start tc3 unshare -m sh -c 'mount -t tmpfs -o size=1m none "$0" && fallocate -l 1m "$0/filler" && exec "$@"' \
        "$directory" "$programs/tcd/tcd" --config="$perimeter/tc3/tcd.conf"
    start
    notes 1 postponed
    eventually 30 tc3 -- digests_agree
    inside=/proc/$(process_pid tc3)/root$perimeter/tc3
    [ "$(stat -c %s "$inside/state/audit/entries")" = 0 ]
    rm "$inside/state/audit/filler"
    eventually 30 tc3 -- stores "$inside" postponed
}

is_limited() {
    ! flood mallory && [[ $(as mallory audit note more 2>&1) == *"audit log today"* ]]
}

@test "a customer cannot fill the members' disks" {
    crash tc3
    eventually 30 tc1 tc2 -- leader
    notes 1 unseen-by-tc3
    eventually 120 tc1 tc2 -- is_limited
    as carol audit note "Others are not affected"
}

@test "a member that gets a snapshot fetches the entries before it, although it is killed meanwhile" {
    eventually 120 tc1 tc2 -- has_snapshot
    start_each tc3
    eventually 60 tc3 -- stores tc3 unseen-by-tc3
    crash tc3
    grep -q snapshot-sent "$run"/tc[12].log
    : >"$run/tc3.log"
    start tc3
    eventually 60 tc3 -- perimeter_logged tc3 audit-log-checked
    eventually 30 tc3 -- leads tc3
    log_is_complete
}

@test "one member's files are enough after a crash of all" {
    notes 1 last-words
    crash tc1 tc2 tc3
    rm -r tc1/state/audit
    head -c 4M /dev/urandom >tc2/state/audit/tree
    start tc1 tc2 tc3
    eventually 30 tc1 -- leads tc1
    log_is_complete
    as operator audit list | grep last-words
}

@test "a fork is accepted with the key holders' order for a recovery" {
    local key

    crash tc3
    eventually 30 tc1 tc2 -- leader
    notes 3 forgotten
    releases_are carol web launch-authorized
    crash tc1 tc2
    start_each tc3
    eventually 30 tc3 -- perimeter_local tc3 cluster recover --out asked
    for key in 1 2; do
        perimeter_tool ete recover asked --manifest manifest.signed --key "ete/key-$key.pem" --yes
    done
    perimeter_local tc3 cluster recover --order asked.order --timeout 120s
    start tc1 tc2
    exits 0 as carol audit verify web
    [[ $output == *"ordered a recovery (era 1)"* ]]
    eventually 30 tc1 -- leads tc1
    log_is_complete
    refute grep forgotten <<<"$(as operator audit list)"
}

@test "after a recovery from a backup the gap is named, until an export fills it" {
    local key

    as operator cluster backup saved.backup
    notes 2 after-the-backup
    as operator audit export --out all.audit
    crash tc1 tc2 tc3
    rm -r tc[123]/state/*
    start_each tc1
    eventually 30 tc1 -- perimeter_local tc1 cluster recover --backup saved.backup --out restore
    for key in 1 2; do
        perimeter_tool ete recover restore --manifest manifest.signed --key "ete/key-$key.pem" --yes
    done
    perimeter_local tc1 cluster recover --order restore.order --timeout 120s
    start tc2 tc3
    refused audit-gap as carol audit verify web
    [[ $output == *"ordered a recovery (era 2)"* ]]
    [ "$(field operator '.skipped >= 2' audit import all.audit)" = true ]
    releases_are carol web launch-authorized
    releases_are carol gone launch-authorized
    log_is_complete
    eventually 120 tc2 -- stores tc2 last-words
}

@test "a history, an export and the remembered head all outlast a rotation" {
    local key

    eventually 60 n1 -- perimeter_node_serves n1
    as carol vm launch image-carol --name db --node n1 --wait
    as carol vm stop db --force --wait
    as carol audit export db --out epoch-1.audit
    perimeter_epoch=2 perimeter_manifest 2
    perimeter_sign
    as operator cluster rotate manifest.signed --out rotation
    for key in 1 2; do
        perimeter_tool ete endorse rotation --manifest manifest.signed --key "ete/key-$key.pem" --yes
    done
    as operator cluster rotate manifest.signed --endorsement rotation.endorsement --yes --timeout 120s
    eventually 60 n1 tc1 -- as carol vm start db --if-needed --wait
    [ "$(field carol '[.complete, .epoch, .releases[0, -1].epoch]' audit verify db --since epoch-1.audit)" = '[true,2,1,2]' ]
    [ "$(offline audit verify --file epoch-1.audit -o json | jq -c '[.complete, .epoch]')" = '[true,1]' ]
    log_is_complete
}

#!/usr/bin/env bats
# A TPM that vanishes, hangs or is reset under a running member of the coordinator: who leads has to be able to show
# itself to nodes, and nothing has to be restarted.
# The tests of this file build on each other: later ones rely on the kernel that an earlier one approves.

load_support() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
}

setup_file() {
    load_support
    perimeter_begin
    perimeter_lease=9s
    perimeter_make 3 2
    for name in tc1 tc2 tc3; do
        perimeter_start "$name"
    done
    perimeter_bootstrap
    perimeter_enroll
    eventually 60 tc1 tc2 tc3 -- cluster_is_whole
    perimeter_start n1
    eventually 20 n1 tc1 -- node_is n1 live
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    leading=$(leader)
    : >"$run/$leading.log"
}

# So many lines of the leader's log have the event.
logged() {
    [ "$(grep -c -- " $1 " "$run/$leading.log")" = "$2" ]
}

registration() {
    perimeter_json .registration node get "$1"
}

# A node that starts has no registration, and needs a leader that can quote.
registers_anew() {
    local before

    before=$(registration n2)
    perimeter_start n2
    registered_after() { [ "$(registration n2)" -gt "${before/null/0}" ] && node_is n2 live; }
    eventually 40 n2 "$leading" -- registered_after
    process_end n2
}

@test "a leader whose TPM was reset registers nodes as before" {
    swtpm_reset "$perimeter/tpm/$leading"
    registers_anew
    logged tpm-reset 1
    logged tpm-unavailable 0
    [ "$(leader)" = "$leading" ]
}

@test "a leader whose TPM vanishes says so once, tells nodes to come again, and hands the leadership over" {
    local kept
    kept=$(registration n1)
    kill -KILL "$(cat "$perimeter/tpm/$leading/pid")"
    registers_anew
    logged tpm-unavailable 1
    logged stepping-down 1
    grep -q 'node-refused.*reason=not-ready' "$run/$leading.log"
    others_lead "$leading"
    # Who had a lease kept it.
    [ "$(registration n1)" = "$kept" ]
    swtpm_start "$perimeter/tpm/$leading"
    eventually 10 "$leading" -- logged tpm-available 1
    logged tpm-unavailable 1
}

@test "a leader whose TPM was reset and measures something else shows itself to nobody, and says why" {
    swtpm_reset "$perimeter/tpm/$leading"
    # The member may just be using the TPM.
    eventually 10 "$leading" -- perimeter_extend "$leading" 0
    registers_anew
    logged tpm-unavailable 1
    grep -q 'tpm-unavailable.*reason="it was reset, and what it measures now is not accepted.*hint="reboot' "$run/$leading.log"
    logged tpm-reset 1
    # It goes on with the log, and is as it was after a reboot.
    others_lead "$leading"
    process_alive "$leading"
    swtpm_reset "$perimeter/tpm/$leading"
    eventually 20 "$leading" -- logged tpm-available 1
}

# --- another kernel ---

raft_id() {
    perimeter_json ".[] | select(.name == \"$1\") | .raft_id" cluster members
}

revision() {
    perimeter_local_json "$1" .revision cluster status
}

# The member has what the leader had when it was asked.
catches_up() {
    local revision
    # It may have led itself until a moment ago.
    leader_answers() { revision=$(revision "$(leader)") && [ -n "$revision" ]; }
    eventually 20 tc1 tc2 tc3 -- leader_answers
    caught_up() { [ "$(revision "$1")" -ge "$revision" ]; }
    eventually 20 "$1" -- caught_up "$1"
}

# The machine boots what PCR 0 is extended for, or, without a second word, the old kernel.
reboot_member() {
    process_end "$1"
    swtpm_reset "$perimeter/tpm/$1"
    [ -z "${2:-}" ] || perimeter_extend "$1" 0
    : >"$run/$1.log"
    perimeter_start "$1"
}

# What members may boot from now on: every one of them has sealed its seed to it.
allow_boots() {
    local version name
    version=$(($(perimeter_json .manifest_version status) + 1))
    for name in tc1 tc2 tc3; do
        : >"$run/$name.log"
    done
    perimeter_boots="$*" perimeter_manifest "$version"
    perimeter_sign
    perimeter_ctl perimeter apply "$perimeter/manifest.signed"
    for name in tc1 tc2 tc3; do
        eventually 10 "$name" -- perimeter_logged "$name" seed-stored
    done
}

@test "members are rebooted one by one into a kernel that was approved, and then together, and go on as they were" {
    local name old=$perimeter_pcr_zero new ids
    new=$(perimeter_pcr_extended)
    ids=$(raft_id tc1),$(raft_id tc2),$(raft_id tc3)
    allow_boots "$old" "$new"
    for name in tc1 tc2 tc3; do
        reboot_member "$name" new
        catches_up "$name"
    done
    allow_boots "$new"
    for name in tc1 tc2 tc3; do
        process_end "$name"
    done
    for name in tc1 tc2 tc3; do
        reboot_member "$name" new
    done
    eventually 20 tc1 tc2 tc3 -- cluster_is_whole
    [ "$(raft_id tc1),$(raft_id tc2),$(raft_id tc3)" = "$ids" ]
}

@test "a member in a kernel that is not approved any more is told so, keeps what it has, and goes on after a reboot" {
    local name id
    name=$(follower)
    id=$(raft_id "$name")
    reboot_member "$name"
    eventually 20 "$name" -- perimeter_logged "$name" 'not-joined.*reason=pcr-not-allowed'
    perimeter_logged "$name" 'joining-again.*reason="the sealed seed does not open'
    [ "$(perimeter_local_json "$name" .phase cluster status)" = joining-again ]
    refute perimeter_local "$name" cluster bootstrap --out "$perimeter/other-request"
    reboot_member "$name" new
    catches_up "$name"
    [ "$(raft_id "$name")" = "$id" ]
}

@test "a member whose sealed seed is lost joins again by itself, and keeps what it had until it is whole" {
    local name id
    name=$(follower)
    id=$(raft_id "$name")
    process_end "$name"
    : >"$run/$name.log"
    rm "$perimeter/$name/state/"seed-*.sealed
    perimeter_start "$name"
    eventually 30 "$name" "$leading" -- perimeter_logged "$name" set-aside-removed
    catches_up "$name"
    [ "$(raft_id "$name")" -gt "$id" ]
    [ ! -e "$perimeter/$name/state/set-aside" ]
}

@test "an older copy of a member's state takes back no revocation, while those who know better are off" {
    local old other state
    old=$(follower)
    state=$perimeter/$old/state
    for other in tc1 tc2 tc3; do
        [ "$other" = "$old" ] || [ "$other" = "$leading" ] || break
    done
    cp -a "$state" "$perimeter/copy"
    process_end "$other"
    perimeter_ctl node revoke n1 --reason test --yes
    process_end "$old"
    process_end "$leading"
    rm -r "$state"
    mv "$perimeter/copy" "$state"
    : >"$run/$old.log"
    perimeter_start "$old"
    perimeter_start "$other"
    eventually 20 "$old" -- perimeter_logged "$old" 'joining-again.*an older copy'
    eventually 20 "$old" -- perimeter_logged "$old" not-joined
    refute leader_now
    perimeter_start "$leading"
    eventually 40 "$old" "$leading" -- perimeter_logged "$old" set-aside-removed
    node_is n1 revoked
}

@test "a member whose TPM hangs ends when it is told to" {
    kill -STOP "$(cat "$perimeter/tpm/$leading/pid")"
    perimeter_start n2
    eventually 30 "$leading" -- logged tpm-unavailable 1
    process_signal "$leading" -TERM
    gone() { refute process_alive "$leading"; }
    wait_until 15 gone
    kill -CONT "$(cat "$perimeter/tpm/$leading/pid")"
}

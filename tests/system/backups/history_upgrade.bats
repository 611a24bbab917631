#!/usr/bin/env bats
# Scheduled backups between release 0.4.0 and today's programs. The tests of this file build on each other.
# network: its own

# shellcheck source=tests/system/backups/scheduled.bash
. "$TOP_SRCDIR/tests/system/backups/scheduled.bash"
# shellcheck source=tests/system/vms/small_guest.bash
. "$TOP_SRCDIR/tests/system/vms/small_guest.bash"

release=$TOP_BUILDDIR/releases/6cb373a0

setup_file() {
    local status=0

    only_with_all
    [ "$(id -u)" = 0 ] || return 0
    "$TOP_SRCDIR/build-aux/build-release" 6cb373a0 "$release" || status=$?
    [ "$status" != 77 ] || skip "the git history does not reach release 0.4.0"
    [ "$status" = 0 ]
    local programs=$release/build
    backups_perimeter_make 775000 1 1 && small_guest_seal idle small
}

released() {
    programs=$release/build customer "$@"
}

# chain_is_restored CLIENT COUNT [OPTION...]: it lists that many backups, and restores the newest, an increment.
chain_is_restored() {
    [ "$("$1" vm backup list db "${@:3}" -o json | jq 'map(select(.state == "stored")) | length')" = "$2" ]
    [ "$("$1" vm backup verify db "${@:3}" -o json | jq .chain)" = 2 ]
    rm -rf restored plain
    "$1" vm backup restore db "${@:3}" --out restored
    "$1" image unseal restored --out plain --format raw
    cmp -n 512 plain/boot.raw small.raw
}

@test "today's client opens a chain that the release has stored, before and after the upgrade" {
    released vm launch small --name db --wait
    released vm backup schedule db --off --to "${bucket[@]}"
    released vm backup create db --wait
    released vm backup create db --wait
    chain_is_restored customer 2
    chain_is_restored customer 2 --from "${bucket[@]}"

    released vm stop db --force --wait
    process_end n1
    process_end tc1
    perimeter_start tc1
    # If the node registered before the level rose, its new capabilities would reach the state seconds later, and the
    # next backup could still continue the old chain.
    eventually 60 tc1 -- level_is_final
    perimeter_vm_uid=775500 perimeter_launcher n1
    perimeter_start n1
    eventually 60 n1 tc1 -- perimeter_node_serves n1
    chain_is_restored customer 2
}

@test "the release's client opens an authenticated chain" {
    customer vm start db --wait
    [ "$(back_up db)" = full ]
    [ "$(back_up db)" = increment ]
    jq -e .authenticated made.json
    chain_is_restored released 4
    chain_is_restored released 4 --from "${bucket[@]}"
}

@test "the release's client opens a chain in a secret directory" {
    perimeter_tool user new dave --no-passphrase --out dave.key
    customer vm backup delete db --yes
    customer vm owner add db dave.key.pub --role admin
    customer vm backup schedule db --off --to "${bucket[@]}"
    [ "$(back_up db)" = full ]
    [ "$(back_up db)" = increment ]
    [[ $(schedule db .destination) == */bucket/*-*/db.* ]]
    chain_is_restored released 2
    chain_is_restored released 2 --from "$(schedule db .destination)" "${bucket[@]:1}"
}

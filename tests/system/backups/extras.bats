#!/usr/bin/env bats
# A VM's labels, owners and schedule of backups, in `vm apply` files and in copies. No guest boots from these disks.
# The tests of this file build on each other.
# network: its own

# shellcheck source=tests/system/backups/scheduled.bash
. "$TOP_SRCDIR/tests/system/backups/scheduled.bash"

setup_file() {
    local name

    [ "$(id -u)" = 0 ] || return 0
    backups_perimeter_make 779000 1 1
    for name in bob bob2 cy; do
        perimeter_tool user new $name --no-passphrase --out $name.key
    done
    perimeter_ctl user add bob --role customer --public-key bob.key.pub
    truncate -s 1M raw
    customer image seal raw --out blank --vcpu 1 --memory 32M --no-kernel-profile
    mkdir site
    cp logins/bucket site/login
}

id_of() {
    base64 -d "$1.key.pub" | sha256sum | cut -c1-16
}

# owners_are VM NAME=ROLE...: those besides the first.
owners_are() {
    local owner wanted=()

    for owner in "${@:2}"; do
        wanted+=("$(id_of "${owner%=*}")=${owner#*=}")
    done
    [ "$(customer vm owner list "$1" -q -o json | jq -r '.[] | select(.first | not) | "\(.key_id[:16])=\(.role)"' | sort)" = \
        "$(printf '%s\n' "${wanted[@]}" | sort)" ]
}

labels_are() {
    [ "$(customer vm get "$1" -o json | jq -c .labels)" = "$2" ]
}

# describe LINE...
describe() {
    printf '%s\n' 'name = "db"' 'image = "../blank"' 'label = {"env=prod"}' "$@" >site/db.vm
}

# applies ACTIONS [OPTION...]
applies() {
    customer vm apply site/db.vm -o json "${@:2}" >result.json </dev/null
    cat result.json
    [ "$(jq -r '.vms[0].actions | join(" ")' result.json)" = "$1" ]
}

# is_outdated NAME: as on a machine that remembers nothing.
is_outdated() {
    rm -rf .local/state/tccp/owners
    run -1 customer vm apply site/db.vm --yes
    echo "$output"
    [[ $output == *"outdated: site/../$1.key.pub"*"edit the file"*"--readmit $(id_of "$1")"* ]]
}

delete() {
    customer vm stop "$1" --force --wait
    customer vm delete "$1" --yes
}

@test "a file names who gains or loses access, and never readmits by itself" {
    describe 'owner = {"../bob.key.pub=admin", "../cy.key.pub=admin"}'
    applies "launch set-owners label"
    jq -e '.vms[0].access | map([.file, .from, .to]) ==
        [["site/../bob.key.pub", "none", "admin"], ["site/../cy.key.pub", "none", "admin"]]' result.json
    customer vm owner add db cy.key.pub --role viewer
    is_outdated cy
    owners_are db bob=admin cy=viewer

    describe 'owner = {"../bob2.key.pub=admin", "../cy.key.pub=viewer"}'
    run -0 customer vm apply site/db.vm --dry-run
    [[ $output == *"bob, key $(id_of bob) loses the role admin"* ]]
    applies set-owners
    describe 'owner = {"../bob.key.pub=admin", "../cy.key.pub=viewer"}'
    is_outdated bob
    owners_are db bob2=admin cy=viewer
}

@test "nor does the replacement of the VM, unless it is told to" {
    delete db
    is_outdated bob
    describe 'second-key = "../bob.key.pub"'
    is_outdated bob
    describe 'owner = {"../bob.key.pub=admin", "../cy.key.pub=viewer"}'
    applies "launch set-owners label" --readmit "$(id_of bob)"
    applies ""
    delete db
    run -0 customer vm apply site/db.vm
    [[ $output == *"db replaces a deleted VM"*"vm backup schedule"* ]]
    owners_are db bob=admin cy=viewer
}

@test "a file holds the schedule, and one without it leaves the schedule alone" {
    local to=("backup-to = \"${bucket[0]}\"" 'backup-login-file = "login"' 'backup-ca = "../store/certificate.pem"')

    describe 'backup-every = "7d"' 'backup-at = "02:30"' 'backup-keep-monthly = 6' "${to[@]}"
    applies schedule
    applies ""
    describe 'backup-keep = 3' "${to[@]}"
    run -0 customer vm apply site/db.vm --dry-run
    [[ $output == *"--at 02:30 --keep 14 "*"-> "*"--keep 3 "* ]]
    [[ $output != *"$(cut -d: -f2 site/login)"* ]]
    applies schedule
    describe
    applies ""
    schedule_has db '.every == 604800 and .keep == 3 and (.destination | contains("/bucket/"))'
}

@test "a copy keeps the schedule, and says what it lacks" {
    run -0 customer vm copy db plain -q --wait
    [[ $output == *"plain has no labels"*"plain has no other owners"*"$(id_of bob) (admin)"* ]]
    owners_are plain
    schedule_has plain '.every == 604800 and .keep == 3 and (.destination | contains("/bucket/"))'
}

@test "a launch that has not finished is reported until it is repeated" {
    local command

    # shellcheck disable=SC2016  # for nginx
    store_server_restart 'if ($uri ~ ^/bucket) { return 403; }'
    run -1 customer vm import plain --name half --carry schedule
    store_server_restart
    run -0 customer vm get half
    [[ $output =~ has\ not\ finished:\ run\ \`tccpctl\ ([^\`]*) ]]
    read -ra command <<<"${BASH_REMATCH[1]}"
    customer "${command[@]}"
    schedule_has half '.every == 604800'
    run -0 customer vm get half
    [[ $output != *"not finished"* ]]
}

@test "an import gets the present owners of its source, and no login that a former one knows" {
    customer vm owner remove db bob.key.pub
    run -0 customer vm import plain --name late --carry labels,owners,schedule --label tier=2 --wait
    labels_are late '{"env":"prod","tier":"2"}'
    owners_are late cy=viewer
    # Bob knows the login.
    [[ $output == *"late has no scheduled backups (the bucket needs a new login)"*"--keep-monthly 6 --to URL"* ]]
    describe "backup-to = \"${bucket[0]}\"" 'backup-login-file = "login"' 'backup-ca = "../store/certificate.pem"'
    run -1 customer vm apply site/db.vm
    [[ $output == *"the backups of db have stopped"* ]]
}

@test "the owners in the backup of a deleted VM are named, and added only on request" {
    customer vm backup schedule late --every 1d --keep 5
    eventually 60 n1 tc1 -- kinds_are late full
    delete late
    run -0 customer vm backup restore late --name back --carry labels,schedule
    [[ $output == *"may be outdated"*"$(id_of cy) (viewer)"* ]]
    owners_are back
    labels_are back '{"env":"prod","tier":"2"}'
    schedule_has back '.every == 86400 and .keep == 5'
    run -0 customer vm import back --name team --carry owners
    [[ $output == *"team has no scheduled backups"*"--every 1d"* ]]
    owners_are team cy=viewer
}

@test "a context from join carries everything but the owners that a backup records" {
    only_with_all
    mkdir -p .config/tccp
    echo 'defaults = "0.5"' >.config/tccp/config
    customer vm label team env=test
    customer vm copy team twin
    customer vm import back --name again
    rm .config/tccp/config
    owners_are twin cy=viewer
    labels_are twin '{"env":"test"}'
    owners_are again
    schedule_has again '.every == 86400'
}

@test "a data disk knows of a removal while its VM did not exist, and a terminal is asked" {
    only_with_all
    printf '%s\n' 'name = "pg"' 'image = "../blank"' 'disk = {"rows=1M"}' 'owner = {"../bob2.key.pub=admin"}' >site/db.vm
    run -1 script -qec "HOME=$perimeter $programs/cli/tccpctl vm apply site/db.vm $(perimeter_addresses | xargs) \
        --perimeter $(<id) --identity carol.key" /dev/null <<<n
    [[ $output == *"bob2.key.pub, key $(id_of bob2) gets the role admin"*"nothing was done"* ]]
    customer vm apply site/db.vm </dev/null
    delete pg
    customer vm owner remove --all bob2.key.pub
    is_outdated bob2
    [[ $output == *"the disk rows"* ]]
}

@test "backups that a file drops stay for a day, even with --yes" {
    only_with_all
    customer vm backup schedule team --full-every 1
    back_up team
    back_up team
    printf '%s\n' 'name = "team"' 'image = "../back"' 'backup-keep = 1' >site/db.vm
    run -0 customer vm apply site/db.vm --yes
    [[ $output == *"deletes backups of team"*"stay for a day"* ]]
    kinds_are team "full full"
}

@test "a VM with new keys still refuses the owners that it had removed" {
    only_with_all
    describe 'owner = {"../bob.key.pub=admin", "../cy.key.pub=viewer"}'
    customer vm rekey db --yes --grace 1s
    is_outdated bob
}

#!/usr/bin/env bats
# The playbook's backups through a recovery, and a member whose file system fills up.
# The tests of this file build on each other: one perimeter lives through all of them.

# shellcheck source=tests/system/audit/audit.bash
. "$TOP_SRCDIR/tests/system/audit/audit.bash"

setup_file() {
    load_support
    perimeter_begin
    perimeter_lease=8s perimeter_make 1 1
    cd "$perimeter" || return 1
    mkdir -p kept tc1/state
    truncate -s 1G tc1/disk
    mkfs.ext4 -q -m 0 -b 4096 tc1/disk
    mount -o loop tc1/disk tc1/state
    rmdir tc1/state/lost+found
    chmod 700 tc1/state
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    user_add ada auditor
    user_add carol customer
}

teardown_file() {
    load_support
    # Nothing is mounted if the setup failed early, and the daemons must still be stopped.
    umount -l "$perimeter/tc1/state" || true
    perimeter_finish
}

name_is_free() {
    ! compgen -G "kept/*$(date -u +%T | tr -d :)Z.*"
}

# Runs the commands of the playbook's unit.
timer() {
    sed -n 's/\$\$/$/g; s/%%/%/g; s/{{.*}}/7/; s/^ExecStart=//p' \
        "$TOP_SRCDIR/ansible/roles/tccp/templates/tccp-backup.service.j2" >job
    wait_until 5 name_is_free
    env -C kept PATH="$programs/cli:$PATH" HOME="$perimeter/timer" TCCP_ADDR="127.0.0.1:$(perimeter_port tc1 3)" \
        TCCP_PERIMETER="$(cat id)" TCCP_IDENTITY="$perimeter/ada.key" sh -e ../job
}

# newest EXTENSION
newest() {
    printf '%s\n' kept/*."$1" | tail -n 1
}

# problems_are CODES: about disks and the audit log.
problems_are() {
    [ "$(field operator '[.problems[].code | select(test("^(disk|audit)-"))] | join(" ")' status)" = "$1" ]
}

outgrows_a_backup() {
    flood operator
    [ "$(field operator .audit_size status)" -gt 10000 ]
}

# leave MIB
leave() {
    fallocate -l $(($(stat -f -c '%S * %a' tc1/state) - ($1 << 20))) "$(mktemp tc1/state/filler-XXXX)"
}

is_refused_for() {
    [[ $(as operator audit note more -o json 2>&1) == *members-full*"$1"* ]]
}

has_renewed_after() {
    [ "$(field operator '.[0].renewal' node list)" -gt "$1" ]
}

entries_take_less_than() {
    [ "$(du -k tc1/state/audit/entries | cut -f1)" -lt "$1" ]
}

@test "after a recovery, status shows the gap, and no new backup or export displaces a better one" {
    local key first good backup

    timer
    first=$(newest audit)
    eventually 120 tc1 -- outgrows_a_backup
    timer
    good=$(newest audit) backup=$(newest backup)
    as operator audit note after-the-export
    as operator cluster backup saved.backup
    as operator cluster backup later.backup
    crash tc1
    rm -r tc1/state/*
    cp later.backup tc1/state/backup
    start_each tc1
    eventually 30 tc1 -- perimeter_local tc1 cluster recover --backup saved.backup --out restore
    for key in 1 2; do
        perimeter_tool ete recover restore --manifest manifest.signed --key "ete/key-$key.pem" --yes
    done
    perimeter_local tc1 cluster recover --order restore.order --timeout 120s
    eventually 60 tc1 -- problems_are audit-gap
    touch -d '8 days ago' kept/*
    timer
    cmp later.backup tc1/state/backup.????????*
    [ ! -e "$first" ]
    [ "$(printf '%s ' kept/*.backup)" = "$backup $(newest backup) " ]
    cp "$good" good.audit
    cp saved.backup former.backup
    as operator cluster backup saved.backup
    cmp former.backup saved.backup.*
    head -c 1000 former.backup | tee cut.backup >damaged.backup
    as operator cluster backup damaged.backup
    cmp cut.backup damaged.backup.*
}

@test "an export that is older than the backup closes the gap, and a damaged one gives what it has" {
    head -c 300000 good.audit >damaged.audit
    overwrite damaged.audit perimeter-adopted
    refused audit-altered as operator audit import damaged.audit
    [ "$(field operator '.gaps | [length, .[0].last]' audit verify --allow-gaps)" = '[2,255]' ]
    [ "$(field operator .skipped audit import good.audit)" = 0 ]
    log_is_complete
    eventually 60 tc1 -- problems_are ''
    exits 1 as operator audit prune "$(newest audit)" --yes
    [[ $output == *"lacks entry 0, which the coordinator has"* ]]
}

@test "a disk that fills up is reported early, and essential changes work when no byte was left" {
    perimeter_start n1
    eventually 30 n1 tc1 -- perimeter_logged n1 " registered "
    leave 220
    eventually 30 tc1 -- problems_are disk-filling
    as carol audit note "There is still room"
    # The member is paused, or the writer would also take the space that it releases.
    process_signal tc1 -STOP
    leave 1
    refute dd if=/dev/zero of=tc1/state/filler-rest bs=4k
    [ "$(stat -f -c %a tc1/state)" = 0 ]
    process_signal tc1 -CONT
    eventually 30 tc1 -- problems_are disk-reserve
    eventually 30 tc1 -- is_refused_for 'essential changes'
    eventually 30 n1 tc1 -- has_renewed_after "$(field operator '.[0].renewal' node list)"
    as operator user remove carol --yes
    perimeter_lease=8s perimeter_manifest 2
    perimeter_sign
    as operator perimeter apply manifest.signed --yes
    timer
}

@test "when the reserve is used up too, a node can still be revoked and the log pruned" {
    local archive size

    archive=$(newest audit)
    leave 40
    eventually 30 tc1 -- is_refused_for 'used up'
    as operator node revoke n1 --reason test --yes
    size=$(du -k tc1/state/audit/entries | cut -f1)
    as operator audit prune "$archive" --yes
    # One block of each imported slice stays, and a faster machine has written more slices.
    eventually 60 tc1 -- entries_take_less_than $((size / 4))
    rm tc1/state/filler-*
    eventually 30 tc1 -- as operator audit note "There is room again"
    eventually 30 tc1 -- problems_are ''
    timer
    [ -e "$archive" ]
}

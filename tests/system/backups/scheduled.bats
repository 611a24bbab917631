#!/usr/bin/env bats
# Scheduled incremental backups, through all programs and with a real guest. The tests of this file build on each other.
# network: its own

# shellcheck source=tests/system/backups/scheduled.bash
. "$TOP_SRCDIR/tests/system/backups/scheduled.bash"

MARK=written-before-the-increment
node_patience_s=600

setup_file() {
    [ "$(id -u)" != 0 ] || backups_perimeter_make 766000 1 1
}

# refused_for PATH ARGUMENTS...: `vm backup verify` names that file.
refused_for() {
    run -3 customer vm backup verify web "${@:2}"
    echo "$output"
    [[ $output == *"${1#store/objects}"* ]]
}

@test "mistakes in a schedule are refused before anything is set" {
    customer vm launch image --name web --user-data user-data --wait
    customer vm disk add web data 64M
    run -64 customer vm backup schedule web --every 5s
    run -64 customer vm backup schedule web --at 25:00
    run -64 customer vm backup schedule web --to s3://bucket --login-file logins/bucket
    run -1 customer vm backup schedule web --to "${bucket[0]}" --login-file logins/nodes --ca store/certificate.pem
    [[ $output == *--login-file* ]]
    run -5 perimeter_ctl vm backup schedule web --every 1d
    run -1 customer vm backup schedule web --to "${bucket[0]}/no/parent" "${bucket[@]:1}"
    [[ $output == *'cannot be created'* ]]
    run -64 customer vm backup restore web --out restored --vcpu 2
    run -64 customer vm backup restore web --out restored --needs-host-profile
    run -4 customer vm backup verify web
    schedule_has web '.state == "off" and .destination == null'
}

# Only the client's system trusts the server here. The nodes know its certificate as their image-ca.
@test "the operator's CA does not vouch for an owner's bucket" {
    # shellcheck disable=SC2016  # for the inner shell
    tccpctl=(unshare --mount sh -c 'mount --bind "$0" /etc/ssl/certs/ca-certificates.crt && exec "$@"'
        "$perimeter/store/certificate.pem" "${tccpctl[@]}")
    boots web
    customer vm backup schedule web --to "${bucket[0]}" --login-file logins/bucket
    run -1 customer vm backup create web --wait
    [[ $output == *certificate* ]]
    refute compgen -G 'store/objects/bucket/web.*'
    customer vm backup delete web --yes
}

@test "the node backs up a running VM while no owner is online" {
    boots web
    guest web 'fill 0 20'
    customer vm backup schedule web --every 1d --keep 2 --full-every 2
    # The server's files show it, so nothing asks the coordinator meanwhile.
    eventually 120 n1 tc1 -- compgen -G 'store/objects/*/backups/web.*/2*/manifest'
    eventually 30 n1 tc1 -- kinds_are web full
    schedule_has web '.state == "scheduled" and (.next_at | fromdate) > now + 80000'
    [ "$(customer vm snapshot list web -o json)" = '[]' ]
    [ "$(customer image list -o json | jq length)" = 1 ]
}

snapshot_is_ready() {
    customer vm snapshot list web --all-disks -o json | jq -e 'length == 2 and all(.state == "ready")'
}

# The guest and its owner do not wait for the upload, and the node keeps only what is overwritten meanwhile.
vm_is_used_during_the_upload() {
    local name

    eventually 30 n1 tc1 -- snapshot_is_ready
    guest web 'dd if=/dev/urandom of=/run/random bs=64k count=1 conv=notrunc 2>/dev/null; fill 2 3'
    eventually 30 n1 -- snapshot_files_are thin
    [ "$(snapshot_files -printf '%k\n' | sort -n | tail -n 1)" -lt 4096 ]
    name=$(customer vm snapshot list web -o json | jq -r '.[0].name')
    run -1 customer vm snapshot restore web "$name" --yes
    [[ $output == *'running backup'* ]]
    customer vm snapshot create web own --wait
    customer vm snapshot delete web own --yes
    eventually 30 n1 -- snapshot_files_are thin
}

@test "an increment holds little more than what has changed, and nothing in the clear" {
    local creator

    guest web "echo $MARK >/data/greeting; fill 3 2"
    data_digest web >digest
    server_holds 0
    touch hold
    back_up web >kind 3>&- &
    creator=$!
    vm_is_used_during_the_upload
    rm hold
    wait $creator
    [ "$(<kind)" = increment ]
    eventually 30 n1 -- snapshot_files_are ''
    [ "$(jq .size made.json)" -gt $((2 << 20)) ]
    [ "$(jq .size made.json)" -lt $(((2 << 20) * 12 / 10 + (1 << 20))) ]
    refute grep -rlaF $MARK store/objects
    [ "$(restored_digest web)" = "$(<digest)" ]
    [ "$(<greeting)" = $MARK ]
    [ "$(data_digest web | tee later)" != "$(<digest)" ]
    mv later digest
}

@test "a missing, reordered or changed part is refused by name" {
    local backups parts image

    backups=("$(directory_of web)"/2*)
    parts=("${backups[0]}"/*.1)
    parts=("${parts[0]%1}"{0,1})
    mv "${parts[1]}" aside
    refused_for "${parts[1]}"
    [[ $output == *missing* ]]
    listed_are state 'damaged broken'
    mv "${parts[0]}" "${parts[1]}"
    mv aside "${parts[0]}"
    refused_for "${parts[0]}"
    mv "${parts[0]}" aside
    cp "${parts[1]}" "${parts[0]}"
    mv aside "${parts[1]}"
    cp "${parts[1]}" aside
    printf 12345678 | dd of="${parts[1]}" bs=1 seek=5000 conv=notrunc status=none
    refused_for "${parts[1]}"
    mv aside "${parts[1]}"

    # The older backup must not pass for the newest, whose time the coordinator knows.
    mv "${backups[1]}/manifest" aside
    refused_for "${backups[1]}/manifest"
    cp "${backups[0]}/manifest" "${backups[1]}/"
    refused_for "${backups[1]}/manifest"
    mv aside "${backups[1]}/manifest"

    mv "${backups[0]}" aside
    [ "$(customer vm backup list web -o json | jq -c 'map(.state)')" = '["missing","broken"]' ]
    [ "$(customer vm backup list web --from "$(directory_of web)" -o json | jq -c 'map(.state)')" = '["broken"]' ]
    mv aside "${backups[0]}"

    image=$(directory_of web)/image/$(sha256sum <"$TOP_BUILDDIR/guest/demo/initrd" | cut -d' ' -f1)
    mv "$image" aside
    refused_for "$image"
    mv aside "$image"
    customer vm backup verify web
}

@test "a chain expires only when enough later backups need nothing of it" {
    [ "$(back_up web)" = full ]
    kinds_are web 'full increment full'
    [ "$(back_up web)" = increment ]
    kinds_are web 'full increment'
    eventually 30 n1 tc1 -- holds_only_listed web
    [ "$(restored_digest web)" = "$(<digest)" ]
}

# Inverts one byte among those that the guest has written to its data disk, which is the largest.
data_disk_flip() {
    python3 -c 'import glob, os
with open(max(glob.glob("n1/state/disks/*/0.data"), key=lambda path: os.stat(path).st_blocks), "r+b") as file:
    byte = os.pread(file.fileno(), 1, 40 << 20)[0]
    os.pwrite(file.fileno(), bytes([byte ^ 255]), 40 << 20)'
}

listed_are() {
    shown_is "$(customer vm backup list web -o json | jq -r "map(.$1) | join(\" \")")" "$2"
}

@test "a damaged disk fails its backup, and the earlier ones stay" {
    data_disk_flip
    run -1 customer vm backup create web --full --wait
    data_disk_flip
    echo "$output"
    [[ $output == *'the disk data is damaged on its node'* ]]
    listed_are state 'stored stored'
    listed_are authenticated 'true true'
}

@test "audit verify counts and lists the keys that a node got for backups" {
    local entries

    entries=$(customer audit list web --kind vm-backup-keys-released -o json | jq -c 'map(.index)')
    [ "$entries" != '[]' ]
    customer audit verify web -o json | jq -e --argjson entries "$entries" '.complete
        and (.backup_releases | map(.index)) == $entries and .backup_key_releases == ($entries | length)
        and .key_releases == (.releases | length)'
    run -0 customer audit verify web
    [[ $output == *"BACKUP KEYS"*launch-authorized*vm-backup-keys-released* ]]
}

@test "a part that the destination has lost leads to a full backup, and its chain no longer counts" {
    local backups

    customer vm backup schedule web --keep 4 --full-every 4
    [ "$(back_up web)" = full ]
    [ "$(back_up web)" = increment ]
    [ "$(back_up web)" = increment ]
    eventually 30 n1 tc1 -- holds_only_listed web
    backups=("$(directory_of web)"/2*)
    rm "$(find "${backups[-2]}" -name '*.0' | head -n 1)"
    [ "$(back_up web)" = full ]
    listed_are state 'stored stored stored damaged damaged stored'
}

# answered ANSWER ARGUMENT...: the customer runs the command on a terminal, and types that.
answered() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    script -qec "$(printf '%q ' "${tccpctl[@]}" "HOME=$perimeter" "$programs/cli/tccpctl" "${@:2}" "${addresses[@]}" \
        --perimeter "$(<id)" --identity carol.key)" /dev/null <<<"$1"
}

@test "a schedule that drops backups names them, and deletes them at once only if that is confirmed" {
    local backups

    backups=("$(directory_of web)"/2*)
    run -1 answered n vm backup schedule web --keep 1
    [[ $output == *"${backups[0]##*/}"*'delete them now?'* ]]
    schedule_has web '.keep == 4 and .to_delete == null'
    run -0 customer vm backup schedule web --keep 1 --keep-monthly 1 </dev/null
    [[ $output == *"${backups[0]##*/}"*'stay for a day'* ]]
    schedule_has web '(.to_delete | length) == 5 and (.deletes_at | fromdate) > now + 80000'
    listed_are 'kept_as[]' 'dropped dropped dropped dropped dropped monthly last'
    customer vm backup schedule web --keep 4 </dev/null
    schedule_has web '.backups == 6 and .to_delete == null and .keep_monthly == 1'
    customer vm backup schedule web --keep 1 --keep-monthly 0 --yes
    kinds_are web full
    eventually 30 n1 tc1 -- holds_only_listed web
    customer vm backup schedule web --keep 4
}

backups_are_reported_as_blocked() {
    schedule_has web '.state == "blocked" and (.problem | test("revoke"))' || return
    customer status -o json | jq -e 'any(.problems[]; .code == "vms-backup-blocked")' || return
    customer vm get web | grep -q 'BACKUP PROBLEM' || return
    customer events -o json | grep -q 'backups need attention'
}

# The VM has backups in the bucket, and older ones in the image store.
deletion_hits_nothing_else() {
    run -1 customer vm backup delete web --from "$(<store/url)/./bucket" "${bucket[@]:1}" --yes
    [[ $output == *'current backup'* ]]
    customer vm policy set web --name prod --yes
    run -1 customer vm backup delete web --yes
    [[ $output == *'are those of the VM prod'* ]]
    run -4 customer vm backup delete web --owner operator.key.pub --yes
    customer vm policy set prod --name web --yes
    customer vm backup verify web
}

@test "the backups outlive the VM and its image, and a new VM runs from them" {
    rmdir store/objects/bucket
    customer vm backup schedule web --off --to "${bucket[@]}"
    [ "$(back_up web)" = full ]
    customer vm backup verify web --from "$(schedule web .destination)" "${bucket[@]:1}"
    customer vm backup verify web --from store/objects/[0-9a-f][0-9a-f]*/
    refute grep -rlaF "$(cut -d: -f2 logins/bucket)" tc1/state n1/state run
    customer vm stop web --force --wait
    deletion_hits_nothing_else
    # No backup is due, but the next one will wait.
    perimeter_tool user new dave --no-passphrase --out dave.key
    customer vm owner add web dave.key.pub --role admin --yes
    customer vm owner remove web dave.key.pub --yes
    schedule_has web '.waits_for | test("revoke")'
    run -1 customer vm backup create web --wait
    [[ $output == *'cannot begin'*--to* ]]
    eventually 30 tc1 -- backups_are_reported_as_blocked
    run -0 customer vm delete web --yes
    [[ $output == *"its backups stay"* ]]
    rm -r image store/objects/*/[0-9a-f][0-9a-f][0-9a-f][0-9a-f]*
    customer vm backup restore web --name web2 --wait
    eventually 120 n1 -- log_has web2 "disk mounted: $MARK"
    [ "$(customer vm get web2 -o json | jq -c .second_disks)" = '["data"]' ]
    customer vm backup delete web --yes
    [ "$(customer vm backup list -o json)" = '[]' ]
}

@test "the bucket and an owner's key suffice when the perimeter is gone" {
    process_end n1
    process_end tc1
    [ "$(perimeter_tool vm backup list --from "${bucket[@]}" -o name)" = web ]
    perimeter_tool vm backup verify web --from "${bucket[@]}" --identity carol.key
    run -5 perimeter_tool vm backup verify web --from "${bucket[@]}" --identity operator.key
    process_end nginx

    # The destination chooses the names of its directories, and must not pass one VM off as another.
    local directory=(store/objects/bucket/web.*)
    mkdir renamed
    cp -al "${directory[0]}" "renamed/db.${directory[0]##*.}"
    run -3 perimeter_tool vm backup verify db --from renamed --identity carol.key
    [[ $output == *'backups of web, and not of db'* ]]
    [ "$(restored_digest web --from store/objects/bucket)" = "$(<digest)" ]
}

#!/usr/bin/env bats
# A VM's backups through changes of its owners, their keys and its destination. The tests of this file build on each
# other.
# network: its own

# shellcheck source=tests/system/backups/scheduled.bash
. "$TOP_SRCDIR/tests/system/backups/scheduled.bash"
# shellcheck source=tests/system/vms/small_guest.bash
. "$TOP_SRCDIR/tests/system/vms/small_guest.bash"

setup_file() {
    local name

    [ "$(id -u)" = 0 ] || return 0
    backups_perimeter_make 769000 1 1 && small_guest_seal idle small || return
    for name in bob bob2; do
        perimeter_step perimeter_tool user new $name --no-passphrase --out $name.key &&
            perimeter_step perimeter_ctl user add $name --role customer --public-key $name.key.pub &&
            store_server_logins "$(key_id $name)" || return
    done
    perimeter_step by bob user enroll --wait
}

key_id() {
    base64 -d "$1.key.pub" | sha256sum | cut -d' ' -f1
}

by() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool "${@:2}" "${addresses[@]}" --perimeter "$(<id)" --identity "$1.key"
}

# listed USER FILTER [OPTION...]
listed() {
    by "$1" vm backup list "$(<vm-id)" -q -o json "${@:3}" | jq -r "$2"
}

# has_stored USER COUNT
has_stored() {
    [ "$(listed "$1" 'map(select(.state == "stored")) | length')" = "$2" ]
}

@test "a new destination keeps the earlier backups, and any administrator restores from the bucket alone" {
    customer vm launch small --name db --wait
    vm_id db >vm-id
    back_up db
    jq -r .backup made.json >first
    customer vm backup schedule db --to "${bucket[@]}"
    [ "$(back_up db)" = full ]
    jq -r .backup made.json >second
    customer vm backup verify db "$(<first)"

    customer vm owner add db bob.key.pub --role admin
    eventually 60 n1 tc1 -- has_stored carol 3
    local restore=(perimeter_tool vm backup restore db "$(<second)" --from "${bucket[@]}" --identity bob.key)
    run -5 "${restore[@]}" --out refused </dev/null
    [[ $output == *"$(key_id carol)"* ]]
    run -5 "${restore[@]}" --out refused --launched-by "$(key_id bob2)" --yes
    "${restore[@]}" --out restored --launched-by "$(key_id carol)"
    perimeter_tool image unseal restored --out plain --format raw
    cmp -n 512 plain/boot.raw small.raw
}

@test "a replaced key opens the bucket, and backups resume only with a new login and in a secret directory" {
    local secret

    run -0 by bob user replace-key bob2.key --yes
    [[ $output == *"--to ${bucket[0]} --login-file FILE --ca FILE"* ]]
    perimeter_tool vm backup verify db --from "${bucket[@]}" --identity bob2.key --yes
    run -1 customer vm backup schedule db --to "${bucket[@]}"
    [[ $output == *'may know that login'* ]]

    store_server_logins bucket
    customer vm backup schedule db --to "${bucket[@]}"
    eventually 60 n1 tc1 -- has_stored carol 4
    secret=$(listed carol 'last.directory' | grep -oP '^[0-9a-f]{16}-\K[0-9a-f]{20}')
    customer vm backup verify db "$(<second)"
    [ "$(listed bob2 length --from "$(schedule db .destination)" "${bucket[@]:1}" --yes)" = 3 ]
    [ "$(perimeter_tool vm backup list --from "${bucket[@]}" -o name)" = db ]
    perimeter_ctl audit export --out audit
    refute grep -rlaF "$secret" audit store/objects
}

@test "the backups leave the directory of a removed administrator" {
    by bob2 user enroll --wait
    customer vm backup schedule db --to image-store
    customer vm backup delete db --from "${bucket[@]}" --yes
    [ -z "$(ls store/objects/bucket)" ]
    has_stored carol 1

    run -0 by bob2 vm owner remove "$(<vm-id)" carol.key.pub --yes
    [[ $output == *'continue in a new directory'* ]]
    eventually 60 n1 tc1 -- has_stored bob2 2
    [[ $(listed bob2 last.directory) == "$(key_id bob2)"/backups/*-*/db.* ]]
    by bob2 vm backup verify "$(<vm-id)" "$(<first)"
}

@test "after a rekey, a later administrator reaches the whole history by its name, and the former one nothing new" {
    local before from=(--from "store/objects/$(key_id bob2)")

    before=$(listed bob2 last.backup)
    by bob2 vm stop "$(<vm-id)" --force --wait
    by bob2 vm rekey "$(<vm-id)" --yes --grace 1s -o json | jq -r .vm >new-id
    mv new-id vm-id
    eventually 60 n1 tc1 -- has_stored bob2 3
    by bob2 vm backup verify db "$(<first)"
    perimeter_tool user new erin --no-passphrase --out erin.key
    by bob2 vm owner add db erin.key.pub --role admin
    eventually 60 n1 tc1 -- has_stored bob2 4
    perimeter_tool vm backup restore db "$before" "${from[@]}" --identity erin.key --yes --out old
    perimeter_tool image unseal old --out old-plain --format raw
    cmp -n 512 old-plain/boot.raw small.raw
    run -5 perimeter_tool vm backup verify "$(<vm-id)" "${from[@]}" --identity carol.key --yes
    run -1 perimeter_tool vm backup verify db "${from[@]}" --identity carol.key --yes
    [[ $output == *'several VMs'* ]]
}

@test "one command deletes the backups in all directories but another owner's" {
    run -0 by bob2 vm backup delete "$(<vm-id)" --yes
    [[ $output == *"$(key_id carol)"*stays* ]]
    [ -z "$(ls "store/objects/$(key_id bob2)/backups")" ]
}

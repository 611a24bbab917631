#!/usr/bin/env bats
# A VM's backups through changes of its owners, their keys and its destination. The tests of this file build on each
# other.
# network: its own

# shellcheck source=tests/system/backups/scheduled.bash
. "$TOP_SRCDIR/tests/system/backups/scheduled.bash"
# shellcheck source=tests/system/vms/small_guest.bash
. "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
# shellcheck source=tests/system/recovery/cluster_backup.bash
. "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"

setup_file() {
    local name

    [ "$(id -u)" = 0 ] || return 0
    backups_perimeter_make 769000 1 1 && small_guest_seal idle small || return
    for name in bob bob2 dan mallory; do
        perimeter_step perimeter_tool user new $name --no-passphrase --out $name.key &&
            perimeter_step perimeter_ctl user add $name --role customer --public-key $name.key.pub &&
            store_server_logins "$(key_id $name)" || return
    done
    perimeter_step by mallory user enroll --wait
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

# directory_at PREFIX ID: that VM's directory in a part of the bucket.
directory_at() {
    find "store/objects/bucket/$1" -name "app.${2:0:16}"
}

@test "a new destination keeps the earlier backups, and any administrator restores from the bucket alone" {
    customer vm launch small --name db --wait
    vm_id db >vm-id
    back_up db
    jq -r .backup made.json >first
    customer vm backup schedule db --to "${bucket[@]}"
    [ "$(back_up db)" = full ]
    jq -r .backup made.json >second
    mkdir scratch
    mkdir -m 1700 scratch/tccpctl-verify-{"$(uname -n)",another-machine}.7.new
    customer vm backup verify db "$(<first)" --scratch scratch
    [ "$(ls scratch)" = tccpctl-verify-another-machine.7.new ]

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

    only_with_all
    by bob user enroll --wait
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
    only_with_all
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

    only_with_all
    before=$(listed bob2 last.backup)
    by bob2 vm stop "$(<vm-id)" --force --wait
    by bob2 vm rekey "$(<vm-id)" --yes --grace 1s -o json | jq -r .vm >new-id
    mv new-id vm-id
    eventually 60 n1 tc1 -- has_stored bob2 3
    by bob2 vm backup verify db "$(<first)"
    perimeter_tool user new erin --no-passphrase --out erin.key
    by bob2 vm owner add db erin.key.pub --role admin
    eventually 60 n1 tc1 -- has_stored bob2 4
    perimeter_tool vm backup restore db "$before" "${from[@]}" --identity erin.key --launched-by bob2.key.pub \
        --out old
    perimeter_tool image unseal old --out old-plain --format raw
    cmp -n 512 old-plain/boot.raw small.raw
    run -5 perimeter_tool vm backup verify "$(<vm-id)" "${from[@]}" --identity carol.key --yes
    run -1 perimeter_tool vm backup verify db "${from[@]}" --identity carol.key --yes
    [[ $output == *'several VMs'* ]]
}

@test "one command deletes the backups in all directories but another owner's" {
    only_with_all
    run -0 by bob2 vm backup delete "$(<vm-id)" --yes
    [[ $output == *"$(key_id carol)"*stays* ]]
    [ -z "$(ls "store/objects/$(key_id bob2)/backups")" ]
}

@test "deleting the backups in the present bucket keeps the others listed" {
    local shared=("${bucket[0]}/shared" "${bucket[@]:1}")

    customer vm launch small --name app --wait
    vm_id app >vm-id
    back_up app
    customer vm backup schedule app --every 1d --to "${shared[@]}"
    eventually 60 n1 tc1 -- has_stored carol 2
    customer vm backup delete app --from "${shared[@]}" --yes
    [ -z "$(ls store/objects/bucket/shared)" ]
    [ "$(listed carol 'map(.state) | join(" ")')" = stored ]
    schedule_has app '.state == "off" and .backups == 1'
    [ "$(back_up app)" = full ]
}

@test "choosing a bucket again gives later administrators the backups that the coordinator does not know there" {
    local moved=("${bucket[0]}/moved" "${bucket[@]:1}")
    local verify=(perimeter_tool vm backup verify again --from "${moved[@]}" --identity bob2.key --yes)

    customer vm launch small --name again --wait
    customer vm backup schedule again --to "${bucket[0]}/first" "${bucket[@]:1}"
    back_up again
    cp -a store/objects/bucket/{first,moved}
    customer vm backup delete again --yes
    customer vm owner add again bob2.key.pub --role admin
    run -5 "${verify[@]}"
    customer vm backup schedule again --to "${moved[@]}"
    "${verify[@]}"
}

@test "a planted VM with the name of a real one is neither restored as that, nor has its backups deleted" {
    local shared=("${bucket[0]}/shared" "${bucket[@]:1}") planted

    by mallory image seal small.raw --out theirs --memory 32M --vcpu 1 --no-kernel-profile
    by mallory vm launch theirs --name app --wait
    planted=$(by mallory vm get app -o json | jq -r .vm)
    by mallory vm owner add app carol.key.pub --role admin
    by mallory vm backup schedule app --off --to "${shared[@]}"
    by mallory vm backup create app --wait
    by mallory vm stop app --force --wait
    by mallory vm delete app --yes
    cp -r "$(directory_at shared "$planted")" unrelated

    run -1 customer vm backup restore app --from "${shared[@]}" --yes --out refused
    [[ $output == *'several VMs'* ]]
    run -1 customer vm backup delete app --from "${shared[@]}" --yes
    customer vm backup delete "$planted" --from "${shared[@]}" --yes
    [ -z "$(directory_at shared "$planted")" ]
    [ "$(customer vm backup verify app --from "${shared[@]}" -o json | jq -r .vm)" = "$(<vm-id)" ]
}

# Without the coordinator, a successor cannot be told from a VM that a former administrator has planted.
@test "the claim to succeed a real VM counts only with a known launcher and the right key" {
    local shared=("${bucket[0]}/shared" "${bucket[@]:1}") known=(--launched-by mallory.key.pub) real old newest

    real=$(<vm-id)
    customer vm stop app --force --wait
    customer vm owner add app mallory.key.pub --role admin
    eventually 60 n1 tc1 -- has_stored carol 3
    by mallory vm rekey "$real" --yes --grace 1s -o json | jq -r .vm >vm-id
    eventually 60 n1 tc1 -- has_stored carol 4
    newest=$(listed carol last.backup)
    old=$(directory_at shared "$real" | head -n 1)
    run -5 customer vm backup restore app --from "${shared[@]}" --yes --out refused
    [[ $output == *'claims to replace'* ]]
    run -0 customer vm backup verify "$(<vm-id)" "$(listed carol first.backup)"
    [[ $output == *'from before `vm rekey`'* ]]

    # Nothing in the predecessor's directory hides the successor's backup, or passes for a later one.
    mkdir "$old/$newest" "$old/20990101T000000Z"
    run -0 customer vm backup verify app --from "${shared[@]}" "${known[@]}"
    [[ $output == *20990101T000000Z*forged*"reading the backup $newest"* ]]
    run -0 customer vm backup list "$(<vm-id)"
    [[ $output == *20990101T000000Z*forged* ]]
    rmdir "$old/$newest" "$old/20990101T000000Z"

    # In this copy the claim is false, because its key opens nothing in the directory that it names.
    by mallory vm delete "$(<vm-id)" --yes
    cp -r store/objects/bucket/shared store/objects/bucket/false
    old=${old/shared/false}
    rm -r "$old"
    cp -r unrelated "$old"
    run -1 customer vm backup verify app --from "${bucket[0]}/false" "${bucket[@]:1}" "${known[@]}"
    [[ $output == *'several VMs'* ]]
    customer vm backup delete "$(<vm-id)" --from "${bucket[0]}/false" "${bucket[@]:1}" "${known[@]}" --yes
    [ -z "$(directory_at false "$(<vm-id)")" ]
    diff -r unrelated "$old"

    run -0 customer vm backup delete "$(<vm-id)" --from "${shared[@]}" --yes
    [[ $output == *'nothing proves'* ]]
    [ "$(customer vm backup verify app --from "${shared[@]}" -o json | jq -r .vm)" = "$real" ]
}

@test "an earlier bucket that is gone costs seconds and a warning" {
    local began

    only_with_all
    customer vm launch small --name far --wait
    vm_id far >vm-id
    customer vm backup schedule far --off --to "${bucket[@]}"
    back_up far
    customer vm backup schedule far --to image-store
    back_up far
    # shellcheck disable=SC2016  # for nginx
    store_server_restart 'if ($uri ~ ^/bucket) { return 503; }'
    run -0 customer vm backup verify far
    [[ $output != *'not available'* ]]
    began=$SECONDS
    run -0 customer vm backup list far
    [[ $output == *'cannot be listed'*unchecked*stored* ]]
    run -0 customer vm owner add far bob2.key.pub --role admin
    [[ $output == *'could not be written'* ]]
    [ $((SECONDS - began)) -lt 45 ]
}

@test "a colleague finds the newest chain in the image store after a recovery has forgotten it" {
    local newest latest file

    customer vm launch small --name shared --wait
    vm_id shared >vm-id
    customer vm owner add shared dan.key.pub --role admin
    by dan user enroll --wait
    back_up shared
    latest=$(directory_of shared)/latest
    perimeter_ctl cluster backup saved
    [ "$(back_up shared --full)" = full ]
    [ "$(back_up shared)" = increment ]
    newest=$(jq -r .backup made.json)

    wipe tc1
    perimeter_start tc1
    is_ordered tc1 saved
    restores tc1
    eventually 60 tc1 -- has_stored dan 3
    [ "$(by dan vm backup verify "$(<vm-id)" -q -o json | jq -r .backup)" = "$newest" ]

    for file in latest "$newest/manifest"; do
        store_server_restart "if (\$uri ~ /$file\$) { return 403; }"
        run -0 by dan vm backup verify "$(<vm-id)" -q
        [[ $output == *'whether there is a later backup'* ]]
    done
    store_server_restart ''

    # The file is only a hint. Whatever it holds, the backup that the coordinator knows stays listed.
    printf 20991231T000000Z >"$latest"
    has_stored dan 1
    head -c 4096 /dev/urandom >"$latest"
    has_stored dan 1
    rm "$latest"
    has_stored dan 1
}

#!/usr/bin/env bats
# Scheduled backups and restores of VMs with a key share. Each test can run alone, and begins with the service running.
# shellcheck disable=SC2034,SC2154  # The support files set and read the variables.

# shellcheck source=tests/system/share/share.bash
. "$TOP_SRCDIR/tests/system/share/share.bash"
# shellcheck source=tests/system/share/seed.bash
. "$TOP_SRCDIR/tests/system/share/seed.bash"
share_store=yes

setup_file() {
    [ "$(id -u)" = 0 ] || return 0
    share_found 984000
    store_server_logins bucket
    mkdir store/objects/bucket
    image_seal reserved
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
    bucket=("$(<store/url)/bucket" --login-file logins/bucket --ca store/certificate.pem)
    service_start
}

teardown() {
    [ "$(id -u)" != 0 ] || service_stop
}

has_share() {
    [ "$(customer_json ".share_service != null" vm get "$1")" = true ]
}

vms_delete() {
    customer vm stop "$@" --force --yes --wait --if-needed && customer vm delete "$@" --yes --wait
}

# backups_are VM KINDS: it has these backups, and all are stored and authenticated.
backups_are() {
    [ "$(customer_json 'map(select(.authenticated and .state == "stored").kind) | join(" ")' vm backup list "$1" -q)" = "$2" ]
}

backup_waits() {
    customer vm backup list "$1" 2>&1 | grep "the next backup is waiting: .*key share" >/dev/null
}

# restore_has_marker VM [ARGUMENT...]: the backup has what the guest wrote behind its first sector.
restore_has_marker() {
    rm -rf restored unsealed
    customer vm backup restore "$@" --out restored >/dev/null &&
        customer image unseal restored --out unsealed --format raw -q >/dev/null &&
        tail -c +513 unsealed/boot.raw | grep -aF "$marker" >/dev/null
}

@test "a running VM is backed up without the service, and any other backup waits for it and keeps its chain" {
    customer vm launch reserved --name db --node n1 --share --wait
    guest_runs db
    service_stop
    customer vm backup schedule db --off --to "${bucket[@]}"
    back_up db
    back_up db

    agent_restart n1
    customer vm backup create db --no-wait
    eventually 60 n1 tc1 -- backup_waits db
    service_start
    eventually 60 n1 tc1 share -- backups_are db "full increment increment"

    service_stop
    customer vm stop db --force --yes --wait
    customer vm backup create db --no-wait
    eventually 60 n1 tc1 -- backup_waits db
    [ "$(customer_json '.failure == null and (.waits_for | test("key share"))' vm backup schedule db)" = true ]
    customer vm export db db-export
    service_start
    eventually 60 n1 tc1 share -- backups_are db "full increment increment increment"
    restore_has_marker db

    # A command that waits answers for its own VM.
    service_stop
    back_up db --full
    customer vm backup create db --no-wait
    eventually 60 n1 tc1 -- backup_waits db
    [ "$(customer_json .released vm share answer db)" = true ]
    eventually 60 n1 tc1 -- backups_are db "full increment increment increment full increment"
}

@test "a restore keeps the share, the data disks and their origins, also after the VM is deleted" {
    local from

    printf '%s\n' 'name = "web"' 'image = "reserved"' 'disk = {"data=1M"}' 'share = true' >web.vm
    customer vm apply web.vm
    guest_runs web
    back_up web
    vms_delete web
    customer vm disk remove data --yes
    customer vm backup restore web --name web2 --wait
    has_share web2
    guest_runs web2

    # Its data disk began as a file of the restored image, which only its node can name.
    customer vm backup schedule web2 --off --to "${bucket[@]}"
    back_up web2
    [ "$(find store/objects/bucket -type f -path '*/web2.*/image/*' | wc -l)" = 2 ]
    vms_delete web2
    customer vm disk remove data --yes
    restore_has_marker web2 --from "${bucket[@]}"
    [ -f unsealed/data-data.raw ]
    customer vm backup restore web2 --from "${bucket[@]}" --name web3 --wait
    has_share web3
    vms_delete web3
}

# forge VM: replaces the manifest of a new backup with one that the seed has made.
forge() {
    local manifest

    manifest=$(backup_of "$1" "$(back_up "$1")")/manifest && seed_backup &&
        seed_reads "$1" forgery "$manifest" >forged && cp forged "$manifest"
}

# settings_of VM
settings_of() {
    customer_json '[.share_service != null, .labels] | tojson' vm get "$1" &&
        customer_json '[.may_restart, .may_suspend] | tojson' vm policy show "$1"
}

@test "a restore takes the settings of a VM with a share only from its owners, not from a forged manifest" {
    local id

    customer vm launch reserved --name vault --share --label tier=back --wait
    customer vm stop vault --force --yes --wait
    customer vm policy set vault --name safe --may-suspend
    back_up safe
    customer vm backup restore safe --name genuine --carry labels --wait
    [ "$(settings_of genuine | xargs)" = "[true,{tier:back}] [true,true]" ]

    forge safe
    run -0 customer vm backup verify safe
    [[ $output == *"signed the backup's name, policy and networks"*"labels"*"kernel profile"* && $output != *forged* ]]
    id=$(customer_json .vm vm get safe)
    vms_delete safe
    customer vm backup restore "$id" --name guarded --carry labels --wait
    [ "$(settings_of guarded | xargs)" = "[true,{}] [true,false]" ]

    customer vm launch image --name control --wait
    forge control
    [ "$(customer_json .name vm backup verify control)" = forged ]
    vms_delete control
    run -0 customer vm backup restore control --name misled --carry labels --allow-ordinary-hosts --wait
    [ "$(settings_of misled | xargs)" = "[false,{forged:yes}] [false,false]" ]
    mv store/objects/*/backups/control.* "$(echo store/objects/*/backups/control.* | sed 's/control[.]/forged./')"
    run -0 customer vm backup verify forged
    [[ $output == *"launched as control, without a key share"* ]]
    vms_delete genuine guarded misled
}

# seed_on_backup FUNCTION VM-ID BACKUP
seed_on_backup() {
    "$1" "$2" disk "$(backup_of keyed "$3")/${2:0:16}"
}

@test "a history survives rekeys with and without a share, and the seed opens only the backups of VMs without one" {
    local ids=() backups=() option i

    only_with_all
    image_seal unshared
    customer vm launch unshared --name keyed --wait
    customer vm backup schedule keyed --off --to "${bucket[@]}"
    for option in --share "" --no-share ""; do
        guest_runs keyed
        ids+=("$(customer_json .vm vm get keyed)")
        backups+=("$(back_up keyed --full)")
        customer vm rekey keyed $option --grace 1s --yes
    done
    back_up keyed

    seed_backup
    seed_on_backup seed_opens "${ids[0]}" "${backups[0]}"
    seed_on_backup seed_is_locked_out "${ids[1]}" "${backups[1]}"
    seed_on_backup seed_is_locked_out "${ids[2]}" "${backups[2]}"
    seed_on_backup seed_opens "${ids[3]}" "${backups[3]}"
    for i in 0 1 2 3; do
        restore_has_marker keyed "${backups[i]}"
        restore_has_marker keyed "${backups[i]}" --from "${bucket[@]}"
    done

    # The leader has to open the predecessors' destinations to remove their backups.
    customer vm rekey keyed --share --grace 1s --yes
    back_up keyed
    customer vm backup schedule keyed --keep 1 --yes
    for i in 0 1 2 3; do
        eventually 60 tc1 n1 n2 -- is_removed "${backups[i]}" "${ids[i]}"
    done
    vms_delete keyed
}

is_removed() {
    [ -z "$(find store/objects/bucket -path "*/keyed.${2:0:16}/$1/manifest")" ]
}

@test "a backup from before the share is used only by its name, and gives a VM with the share" {
    local old

    image_seal early
    customer vm launch early --name late --wait
    guest_runs late
    old=$(back_up late)
    # shellcheck disable=SC2016  # for nginx
    store_server_restart 'if ($request ~ "^PUT .*/late[.].*Z/manifest ") { return 403; }'
    customer vm rekey late --share --grace 1s --yes
    run -3 customer vm backup restore late --name later
    [[ $output == *"late has no backup under its key share"* ]]
    run -0 customer vm backup restore late "$old" --name later --wait
    [[ $output == *"whoever has the perimeter's seed could have replaced it"* ]]
    has_share later
    vms_delete late later
}

@test "a new administrator restores in place, and an owner rescues the disk, without the service" {
    local backup

    customer_join dave
    customer vm launch reserved --name team --share --wait
    guest_runs team
    service_stop
    customer vm owner add team dave/.config/tccp/dave.key.pub --role admin
    backup=$(back_up team)
    customer vm stop team --force --yes --wait
    customer vm rescue --from-nodes team --out rescued
    customer image unseal rescued --out rescued-plain --format raw
    tail -c +513 rescued-plain/boot.raw | grep -aF "$marker" >/dev/null
    user=dave customer vm backup restore team "$backup" --in-place --owner carol --yes
    service_start
    customer vm start team --wait
    guest_runs team
    vms_delete team
}

@test "another node on shared storage backs a stopped VM up when the service returns" {
    only_with_all
    customer vm launch reserved --name moved --node n1 --share --may-migrate --wait
    guest_runs moved n1
    customer vm stop moved --force --yes --wait
    back_up moved
    service_stop
    node_power_cut n1
    customer vm backup create moved --no-wait
    eventually 120 n2 tc1 -- backup_waits moved
    service_start
    eventually 60 n2 tc1 share -- backups_are moved "full increment"
    restore_has_marker moved
    node_boot n1
}

@test "release 0.4 refuses the backup of a VM with a share" {
    local release=$TOP_BUILDDIR/releases/6cb373a0 status=0 name

    only_with_all
    "$TOP_SRCDIR/build-aux/build-release" 6cb373a0 "$release" || status=$?
    [ "$status" != 77 ] || skip "the git history does not reach release 0.4.0"
    [ "$status" = 0 ]
    customer vm launch reserved --name modern --share --wait
    customer vm launch image --name usual --wait
    for name in modern usual; do
        customer vm backup schedule $name --off --to "${bucket[@]}"
        back_up $name
    done
    mkdir old
    set -- --from "${bucket[@]}" --identity carol/.config/tccp/carol.key --perimeter "$(<id)"
    user=old tool=$release/build/cli/tccpctl run -0 customer vm backup restore usual --out usual-restored "$@"
    user=old tool=$release/build/cli/tccpctl run -3 customer vm backup restore modern --out modern-restored "$@"
    [ ! -e modern-restored ]
}

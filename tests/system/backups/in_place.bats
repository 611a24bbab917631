#!/usr/bin/env bats
# Restores of a backup into the VM's own disks, with a guest that keeps a counter in its vTPM. The tests of this file
# build on each other.
# network: its own
# shellcheck disable=SC2016,SC2154  # scripts for the guest and for nginx; variables of bats and of the support files

# shellcheck source=tests/system/disks/ceph.bash
. "$TOP_SRCDIR/tests/system/disks/ceph.bash"
# shellcheck source=tests/system/vtpm/vtpm.bash
. "$TOP_SRCDIR/tests/system/vtpm/vtpm.bash"
# shellcheck source=tests/system/backups/scheduled.bash
. "$TOP_SRCDIR/tests/system/backups/scheduled.bash"

DATA=/dev/disk/by-id/virtio-data

setup_file() {
    [ "$(id -u)" = 0 ] || return 0
    ip link add br0 up type bridge
    ip address add 10.9.0.1/24 dev br0
    backups_perimeter_make 774000 1 1
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.40/24
    vtpm_seal tpm-image --memory 160M
}

# writes WORD: to both disks. The word has three letters.
writes() {
    in_guest web "echo $1 >greeting; echo $1 | dd of=$DATA conv=fsync; sync"
}

# holds WORD COUNT: both disks have the word, and the counter's next value is that.
holds() {
    guest_await web
    shown_is "$(in_guest web "cat greeting; head -c 4 $DATA; count" | xargs)" "$1 $1 $2"
}

restore() {
    customer vm backup restore web "$(<backup)" --in-place --yes "$@"
}

settings() {
    customer vm get web -o json | jq -c '[.vm, .addresses, .allow, .disk_size]'
    customer vm owner list web -o json
}

says() {
    customer vm get web -o json | jq -r .detail | grep -q "$1"
}

# The node is frozen while the client verifies, so COMMAND affects only the node's download.
restore_begins_before() {
    rm -f restore.status
    process_signal n1 -STOP
    { restore >restore.log 2>&1 && echo 0 || echo $?; } >restore.status 3>&- &
    eventually 10 tc1 -- says 'a backup is being restored'
    "$@"
    process_signal n1 -CONT
}

restore_ends_with() {
    eventually 120 n1 tc1 -- test -s restore.status
    cat restore.log
    [ "$(<restore.status)" = "$1" ]
}

data_part() {
    echo "$(directory_of web)/$(<backup)/$(customer vm disk list web -o json | jq -r '.[1].disk_id[:16]').0"
}

# The boot disk is then overwritten, and the data disk is empty.
data_is_held() {
    store_server_restart "if (\$uri ~ $(basename "$(data_part)")) { return 503; }"
}

restore_is_stuck() {
    restore_begins_before data_is_held
    eventually 20 n1 tc1 -- says 'a backup is being restored into its disks: .* of .*; '
}

@test "a damaged chain, or a missing consent, changes nothing" {
    local part generation

    vtpm_launch tpm-image web --no-restart
    customer vm disk add web data 16M
    counter_define web
    eventually 30 n1 -- in_guest web "test -e $DATA"
    writes one
    [ "$(back_up web)" = full ]
    part=$(echo "$(directory_of web)"/2*/"$(vm_id web | head -c 16)".0)
    writes old
    holds old 1
    [ "$(back_up web)" = increment ]
    jq -r .backup made.json >backup
    writes new
    holds new 2

    generation=$(perimeter_json .generation vm get web)
    cp "$part" aside
    printf 12345678 | dd of="$part" bs=1 seek=5000 conv=notrunc status=none
    run -3 restore
    mv aside "$part"
    run -64 customer vm backup restore web --in-place </dev/null
    [[ $output == *authorized_keys* ]]
    run -64 restore --name other
    run -1 customer vm backup cancel-restore web
    [ "$(perimeter_json .generation vm get web)" = "$generation" ]
    vm_is web running
}

@test "the disks go back, and the VM keeps its id, address, owners, firewall and vTPM" {
    local before

    perimeter_tool user new dave --no-passphrase --out dave.key
    customer vm owner add web dave.key.pub --role power --yes
    customer vm allow web tcp/23 tcp/80
    customer vm disk resize web 128M
    before=$(settings)
    [[ $before == *10.9.0.*tcp/80*134217728*power* ]]
    restore -o json >restored.json 2>restored.log
    holds old 3
    [ "$(settings)" = "$before" ]
    [ "$(jq -c '.replaced | map(.disk)' restored.json)" = '[null,"data"]' ]
}

@test "the command that it prints undoes it, and the next backup is a full one" {
    local undo

    read -ra undo < <(sed -n 's/.*to undo this, run `tccpctl \(.*\)`/\1/p' restored.log)
    [ "$(back_up web)" = full ]
    customer "${undo[@]}" --yes
    holds new 3
}

@test "the node refuses parts that were changed after they were verified" {
    only_with_all
    cp "$(data_part)" aside
    restore_begins_before truncate -s -1 "$(data_part)"
    restore_ends_with 1
    grep -q 'is damaged' restore.log
    mv aside "$(data_part)"
    customer vm start web --wait
    holds new 4
}

@test "a VM does not start during a restore, and a cancellation leads back to its disks" {
    only_with_all
    restore_is_stuck
    run -1 customer vm start web
    [[ $output == *cancel-restore* ]]
    customer vm backup cancel-restore web
    restore_ends_with 1
    store_server_restart
    customer vm start web --wait
    holds new 5
}

@test "a restore survives a kill of the agent and of the leader" {
    local name

    only_with_all
    restore_is_stuck
    for name in n1 tc1; do
        process_signal $name -KILL
        process_end $name
    done
    store_server_restart
    perimeter_start tc1
    perimeter_start n1
    eventually 120 n1 tc1 -- test -s restore.status
    [ "$(<restore.status)" = 0 ] || {
        eventually 120 n1 tc1 -- says 'a backup was restored'
        customer vm start web --wait
    }
    holds old 6
}

@test "a backup at an earlier destination is restored" {
    only_with_all
    customer vm backup schedule web --to "${bucket[@]}"
    [ "$(back_up web)" = full ]
    restore
}

# The files of the crashed VM go beyond its last checkpoint, which is all that the manifest names.
@test "neither a crash right after a restore, nor a backup of the crashed VM, takes the vTPM back" {
    only_with_all
    holds old 7
    kill -KILL "$(helper_of n1 tccp-disk)"
    eventually 60 n1 -- vm_is web lost
    back_up web
    jq -r .backup made.json >backup
    customer vm start web --wait
    holds old 8
    restore
    holds old 9
}

@test "lost files are replaced, but the backup's vTPM never takes the place of a lost one" {
    only_with_all
    customer vm stop web --force --wait
    rm -r "$(files web)"
    restore
    run customer vm start web --wait
    [ "$status" != 0 ]
    [[ $output == *'its vTPM cannot be read'*--name* ]]
    customer vm delete web --yes
    customer vm disk remove data --yes
}

@test "a disk in a Ceph pool is restored, and the restore is undone" {
    only_with_all
    ceph_start
    ceph_node_config >>n1/nodeagent.conf
    process_signal n1 -HUP
    eventually 60 n1 -- node_has n1 '.storage == "shared" and (.unmarked | length) == 0'
    vtpm_launch tpm-image web --no-restart
    customer vm disk add web data 16M
    counter_define web
    eventually 30 n1 -- in_guest web "test -e $DATA"
    writes old
    back_up web
    jq -r .backup made.json >backup
    writes new
    holds new 1
    restore -o json >restored.json
    holds old 2
    rbd_snapshots_count "$(vm_id web)" 1
    customer vm snapshot restore web "$(jq -r '.replaced[0].snapshot' restored.json)" --all-disks --yes
    holds new 2
}

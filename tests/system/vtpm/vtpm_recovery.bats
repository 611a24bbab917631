#!/usr/bin/env bats
# A vTPM through a rotation of the seed, the loss of all members, and backups. The tests of this file build on each other:
# one VM lives through all of them.
# network: its own
# shellcheck disable=SC2154  # variables of bats and of the support files

# shellcheck source=tests/system/vtpm/vtpm.bash
. "$TOP_SRCDIR/tests/system/vtpm/vtpm.bash"
# shellcheck source=tests/system/keys/rotation.bash
. "$TOP_SRCDIR/tests/system/keys/rotation.bash"
# shellcheck source=tests/system/recovery/cluster_backup.bash
. "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"

setup_file() {
    [ "$(id -u)" = 0 ] || return 0
    perimeter_lease=20s perimeter_unshared=yes vtpm_perimeter 951000
    vtpm_seal image --memory 128M
}

is_stopped() {
    [ "$(process_field "$1" 1)" = T ]
}

@test "after a rotation the same EK has a new chain, and the old chain is refused" {
    vtpm_launch image safe --node n1 --after 1s
    counter_define safe
    [ "$(in_guest safe count)" = 1 ]
    ek_fetch safe
    mv safe.ek.der safe.rsa.der
    customer vm tpm ca safe >ca.pem
    epoch_sign 2
    rotation_begin
    perimeter_tool ete endorse request --manifest manifest.signed --key ete/key-1.pem --yes
    perimeter_tool ete endorse request --manifest manifest.signed --key ete/key-2.pem --yes
    rotation_complete_with n1 n2
    eventually 60 tc1 tc2 tc3 -- has_epoch 2 tc1 tc2 tc3
    customer vm tpm ca safe >ca-2.pem
    [ "$(verify ca-2.pem safe.rsa.der -o json | jq .epoch)" = 2 ]
    run -3 verify ca.pem safe.rsa.der
    [[ $output == *old-epoch* ]]
}

@test "without a coordinator swtpm is fenced, and after a recovery the TPM and its chain are the same" {
    local swtpm name

    swtpm=$(helper_of n1 swtpm)
    perimeter_ctl cluster backup saved
    wipe tc1 tc2 tc3
    eventually 90 n1 -- is_stopped "$swtpm"
    for name in tc1 tc2 tc3; do
        perimeter_start $name
    done
    is_ordered tc1 saved
    restores tc1
    eventually 120 n1 tc1 -- refute is_stopped "$swtpm"
    guest_await safe
    [ "$(in_guest safe count)" = 2 ]
    customer vm tpm ca safe >ca-3.pem
    verify ca-3.pem safe.rsa.der
    verify ca-2.pem safe.rsa.der
    customer vm stop safe --wait
    eventually 120 n1 tc1 -- customer vm start safe --if-needed --wait
    guest_await safe
    [ "$(in_guest safe count)" = 3 ]
    ek_fetch safe
    cmp safe.ek.der safe.rsa.der
}

@test "an export warns, also in its JSON" {
    customer vm stop safe --force --wait
    run -0 --separate-stderr customer vm export safe exported -q -o json
    [[ $stderr == *"the vTPM is NOT in the backup"* ]]
    [ "$(jq .vtpm_left_out <<<"$output")" = true ]
}

@test "a rescue, an import and a deletion warn too" {
    run -0 perimeter_tool vm rescue "$(files safe)" --image image --out rescued -q --perimeter "$(cat id)" --identity carol.key
    [[ $output == *"the vTPM is NOT in the backup"* ]]
    run -0 customer vm import rescued --name plain --no-vtpm -q
    [[ $output == *"does NOT have the keys"* ]]
    run customer vm tpm ca plain
    [[ $status != 0 && $output == *"plain has no vTPM"* ]]
    customer vm stop plain --force --wait
    run -0 customer vm delete safe --yes -q
    [[ $output == *"the vTPM is deleted with the VM"* ]]
}

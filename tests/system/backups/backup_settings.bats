#!/usr/bin/env bats
# What a backup holds, and who can restore it. No guest boots from these disks.
# Each test can run alone.
# shellcheck disable=SC2154  # variables of bats and of the support files

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
perimeter_accelerator=tcg
perimeter_lease=60s
perimeter_exports=yes
ctl=$TOP_BUILDDIR/cli/tccpctl

setup_file() {
    local number name

    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    perimeter_make 1 1
    perimeter_vm_uid=967000 perimeter_launcher n1
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    eventually 60 n1 tc1 -- node_is n1 live
    eventually 60 n1 tc1 -- perimeter_node_serves n1
    cd "$perimeter" || return
    customer_user_make
    for number in 1 2; do
        LC_ALL=C sed "s/6\.1\.0-fake/6.1.$number-fake/" "$TOP_SRCDIR/fuzz/corpus/fuzz_vmlinux/as-6.1" >kernel-$number
    done
    truncate -s 1M disk.raw
    printf '%512s' 'the last sector' >>disk.raw
    printf '#!/bin/sh\n' >user-data
    customer image seal disk.raw --out image --guest-kernel kernel-1 --memory 64M --vcpu 1
    echo 'A note of the user, under the name that backups use.' >image/description
    customer vm launch image --name web --memory 80M --vtpm --user-data user-data --hostname shop --wait
    customer vm profile add web kernel-2 -o json >added
    customer vm stop web --force --wait
    for name in ci heir; do
        "$ctl" user new $name --no-passphrase --out $name.key
        perimeter_ctl user add $name --role customer --public-key $name.key.pub
        as $name user enroll
    done
    customer vm launch image --name db --second-key ci.key.pub --wait
    customer vm disk add db pg 8M --wait
    customer vm stop db --force --wait
}

# as USER ARGUMENT...
as() {
    "$ctl" --addr "$(perimeter_addresses | tail -n 1)" --perimeter "$(cat id)" --identity "$1.key" "${@:2}" </dev/null
}

teardown_file() {
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

kernels_of() {
    customer image verify "$1" -o json | jq -r '.profiled_kernels | join(" ")'
}

# is_like_web VM DIRECTORY: the VM runs the image in that directory, on web's machine.
is_like_web() {
    [ "$(perimeter_json '"\(.memory_size) \(.vtpm)"' vm get "$1")" = "$((80 << 20)) true" ]
    [ "$(customer vm proof get "$1" -o json | jq -r .image)" = "$(sha256sum <"$2/manifest" | cut -c -64)" ]
    customer vm stop "$1" --force --wait
}

@test "an import has the machine and the added kernel profile, and the export says what it lacks" {
    run -0 customer vm export web backup
    [[ $output == *"has no user data"*--hostname*"the vTPM is NOT in the backup"* ]]
    [[ $output != *--second-key* ]]
    [ "$(kernels_of backup)" = "6.1.2-fake 6.1.1-fake" ]
    run -0 customer vm launch backup --name plain --dry-run
    [[ $output == *"backup is a backup"*"vm import"* ]]
    run -0 customer vm import backup --name imported --hostname shop --wait
    [[ $output == *"only the import can set: --ssh-key --user-data"* ]]
    is_like_web imported backup
}

@test "a copy has them too, and is not warned of what it replaces" {
    run -0 customer vm copy web twin --user-data user-data --wait -q
    [[ $output == *--hostname*"does NOT have the keys of the original's vTPM"* ]]
    [[ $output != *"has no user data"* ]]
    [ "$(kernels_of twin)" = "6.1.2-fake 6.1.1-fake" ]
    is_like_web twin twin
}

@test "if the added profile is lost, the backup has the image's, with a warning even under -q" {
    cp -a image older
    rm "older/$(jq -r .kernel_profile added)"
    run -0 customer vm export web partial --image older -q
    [[ $output == *"the added kernel profile is missing"* ]]
    [ "$(kernels_of partial)" = 6.1.1-fake ]
    customer image verify partial -o json | jq -e '.lacks == ["vtpm", "kernel-profile"]'
    run -1 customer vm export web none --image older --complete
}

@test "backups are exchanged with the client of release 0.3" {
    local released=$TOP_BUILDDIR/releases/3052f1a/build/cli/tccpctl

    [ -x "$released" ] || skip "release 3052f1a is not built"
    tool=$released customer vm export web old
    customer vm import old --name from-old --wait
    is_like_web from-old old
    customer vm export web new
    tool=$released customer vm import new --name from-new --wait
    is_like_web from-new new
    tool=$released customer vm export db old-part --leave-out pg
    customer image verify old-part -o json | jq -e '.left_out == ["pg"]'
    as ci vm import old-part --name from-old --signed-by carol.key.pub --dry-run
    "$ctl" image unseal old-part --out old-plain --format raw
    cmp disk.raw old-plain/boot.raw
    rm old-part/vm.key
    customer image verify old-part -o json | jq -e '.has_all_disks == false'
}

@test "neither the quota nor the limit on snapshots leaves a disk out" {
    local number

    perimeter_ctl quota set carol --disk "$(($(customer quota list -o json | jq '.[0].disk.used') + (2 << 20)))"
    run customer vm export db whole
    perimeter_ctl quota remove carol --yes
    customer image inspect whole -o json | jq -e --arg vm "$(vm_id db)" \
        '.name == "db" and .vm == $vm and .taken_at and .has_all_disks and [.second_disks[].name] == ["pg"]'
    for number in {1..16}; do
        customer vm snapshot create db "s$number" --disk pg
    done
    run customer vm export db none
    customer vm snapshot delete db s1 --disk pg --yes
    [[ $status == 1 && $output == *"vm snapshot list db --disk pg"* ]]
    refute compgen -G 'none*'
}

@test "a skipped disk fails --complete, and image verify names it without the key" {
    customer vm snapshot create db boot-only
    run -1 customer vm export db none --snapshot boot-only --complete
    [[ $output == *"--leave-out pg"* ]]
    run -1 customer vm copy db none --ephemeral --complete
    refute compgen -G 'none*'
    customer vm export db meant --snapshot boot-only --complete --leave-out pg
    customer vm export db skipped --snapshot boot-only --key-file skipped.key
    rm skipped/left-out
    run -0 customer image verify skipped -q
    [[ $output == *"lacks these data disks of its VM: pg"* ]]
    run -3 customer image verify skipped --key-file meant/vm.key
    LC_ALL=C sed -i 's/\x01\x00\x02pg/\x01\x00\x02xy/' skipped/description
    run -3 customer image verify skipped
    cp meant/description skipped
    run -3 customer image verify skipped
    rm skipped/description meant/settings
    customer image verify skipped -o json | jq -e '.has_all_disks == null'
    run -3 customer image verify meant
}

@test "each owner restores the other's backup, and a new identity names the signer" {
    as ci vm export db by-ci --owner carol --complete
    run -0 as carol image verify by-ci -q
    [[ $output == *"the second owner of db"* ]]
    run -3 as carol vm launch by-ci --name restored
    run -3 as carol vm import by-ci --name restored --signed-by heir.key.pub
    as carol vm import by-ci --name restored --wait
    as carol vm stop restored --force --wait
    as carol vm export db by-carol
    run -3 as ci vm import by-carol --name of-ci
    run -3 as ci vm import by-carol --name of-ci --yes
    as ci vm import by-carol --name of-ci --signed-by carol.key.pub --dry-run
    run -3 as heir vm import by-ci --name inherited --yes
    run -3 as heir vm import by-ci --name inherited --signed-by "$(as heir image inspect by-carol -o json | jq -r .signed_by)"
    as heir image verify by-ci --signed-by "$(as heir image inspect by-ci -o json | jq -r .signed_by)"
    as heir vm import by-ci --name inherited --signed-by ci.key.pub --wait
    as heir vm stop inherited --force --wait
    as heir vm export inherited by-heir --complete
    run -3 as carol vm import by-heir --name planted --yes
}

@test "a rescue says what it lacks, and the other owner can restore it" {
    local disk

    disk=$(customer vm disk list db -o json | jq -r '.[] | select(.disk == "pg").disk_id')
    as ci vm rescue "n1/state/disks/$disk" --image image --launched-by carol.key.pub --out rescued
    as carol image verify rescued -o json |
        jq -e '.name == "db" and .rescued_at and .has_all_disks == false and .lacks == ["boot-disk", "settings"]'
}

@test "image unseal writes plain disks with nothing but the key, and refuses changed files" {
    customer vm export db sealed
    "$ctl" image unseal sealed --out raw --format raw
    cmp disk.raw raw/boot.raw
    cmp raw/data-pg.raw <(head -c 8M /dev/zero)
    [ "$(stat -c %a raw raw/* | xargs)" = '700 600 600' ]
    run -1 "$ctl" image unseal sealed --out raw
    customer image unseal image --out qcow2
    qemu-img check qcow2/boot.qcow2
    qemu-img compare -f raw -F qcow2 disk.raw qcow2/boot.qcow2
    run -3 as heir image unseal image --out none
    run -3 customer image unseal image --out none --key-file sealed/vm.key
    run -3 "$ctl" image unseal sealed --out none --key-file image/vm.key
    run -4 "$ctl" image unseal sealed --out none --disk gp
    printf changed | dd bs=1 seek=1000 conv=notrunc status=none \
        of="sealed/$("$ctl" image inspect sealed -o json | jq -r '.second_disks[0].file')"
    run -3 "$ctl" image unseal sealed --out none
    refute compgen -G 'none*'
    "$ctl" image unseal sealed --out boot --boot-disk
    [ "$(ls boot)" = boot.qcow2 ]
}

#!/usr/bin/env bats
# What an import and a copy carry over from their original. The disks are empty, so no guest boots.
# Each test can run alone.
# shellcheck disable=SC2154  # variables of bats and of the support files

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
perimeter_accelerator=tcg
perimeter_lease=60s
perimeter_exports=yes

setup_file() {
    local number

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
    printf '#!/bin/sh\n' >user-data
    customer image seal disk.raw --out image --guest-kernel kernel-1 --memory 64M --vcpu 1
    customer vm launch image --name web --memory 80M --vtpm --user-data user-data --hostname shop --wait
    customer vm profile add web kernel-2 -o json >added
    customer vm stop web --force --wait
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
    [[ $output == *"only the import can set: --ssh-key --user-data --second-key"* ]]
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
}

#!/usr/bin/env bats
# Ephemeral disks through all programs: what a guest reads after its files were changed, and where those files are.
# Each test can run alone.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=60s
    perimeter_accelerator=tcg
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    cd "$perimeter" || return
    perimeter_make 1 3
    perimeter_vm_uid=1821000 perimeter_launcher n1
    perimeter_vm_uid=1822000 perimeter_launcher n2
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    perimeter_start n2
    customer_user_make
    as --32 --defsym pause=4 "$TOP_SRCDIR/tests/system/disks/ephemeral-guest.s" -o guest.o
    ld -m elf_i386 -Ttext 0x7c00 -e 0x7c00 --oformat binary guest.o -o raw
    truncate -s 1M raw
    perimeter_step customer image seal raw --out image --memory 32M --vcpu 1 --no-kernel-profile
    eventually 60 tc1 n1 -- perimeter_node_serves n1
    eventually 60 tc1 n2 -- perimeter_node_serves n2
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
    vm=vm$BATS_TEST_NUMBER
}

# vm_has FILTER
vm_has() {
    [ "$(customer vm get "$vm" -o json | jq -r "$1")" = true ]
}

passes() {
    customer vm log "$vm" | grep -c "read $1" || true
}

has_passes_above() {
    [ "$(passes "$1")" -gt "$2" ]
}

# reads N: from now on, the guest makes a whole pass in which it finds that this is its Nth boot.
reads() {
    eventually 120 n1 n2 -- has_passes_above "$1" $(($(passes "$1") + 1))
}

launch() {
    customer vm launch "${image:-image}" --name "$vm" --node n1 --ephemeral --wait "$@"
    reads 1
}

reboot_guest() {
    customer vm reboot "$vm" --force --wait
}

# files_on NODE: the VM's files have no names, so these are the descriptors that the node's processes have of them.
files_on() {
    local pid id

    id=$(vm_id "$vm")
    for pid in $(pgrep -P "$(process_pid "$1")"); do
        find "/proc/$pid/fd" -lname "*/state/vms/$id*" 2>/dev/null || true
    done
}

has_no_files_on() {
    [ -z "$(files_on "$1")" ] && is_empty "$1/state/vms"
}

# files_save NODE NAME, files_restore NODE NAME
files_save() {
    local file

    mkdir "$vm.$2"
    for file in $(files_on "$1"); do
        cat "$file" >"$vm.$2/$(basename "$(readlink "$file")")"
    done
    refute is_empty "$vm.$2"
}

files_restore() {
    local file

    for file in $(files_on "$1"); do
        cat "$vm.$2/$(basename "$(readlink "$file")")" >"$file"
    done
}

has_read_wrong_data() {
    [[ $(customer vm log "$vm") == *wrong* ]]
}

has_noticed() {
    has_read_wrong_data || [[ $(customer vm get "$vm") == *"is paused: a block of the disk was changed"* ]]
}

is_paused_in_time() {
    eventually 120 n1 n2 -- has_noticed
    refute has_read_wrong_data
}

stop() {
    customer vm stop "$vm" --force --yes --wait
    eventually 60 n1 -- has_no_files_on n1
    eventually 60 n2 -- has_no_files_on n2
    eventually 60 n1 n2 -- is_empty shared
}

@test "a guest is paused before it reads older blocks, and resumes when the right ones are back" {
    launch
    files_save n1 old
    reboot_guest
    reads 2
    files_save n1 new
    files_restore n1 old
    is_paused_in_time
    files_restore n1 new
    reads 2
    vm_has '.disk_authenticated and (.disk_lasts | not)'
    stop
}

@test "each start begins with the image, and accepts nothing that the run before has written" {
    # Without its disk in the directory, the launch cannot state a size.
    mkdir sizeless
    cp -p image/{manifest*,vm.key} sizeless
    image=sizeless launch --location "$PWD/image"
    vm_has '.disk_size == null'
    files_save n1 earlier
    stop
    customer vm start "$vm" --node n1 --wait
    reads 1
    files_restore n1 earlier
    is_paused_in_time
    stop
}

@test "a disk outlives its agent, moves without the shared directory, and stays authenticated" {
    launch --may-migrate
    files_save n1 old
    reboot_guest
    reads 2
    process_signal n1 -HUP
    eventually 60 n1 tc1 -- perimeter_logged n1 "vm-runs vm=$(vm_id "$vm" | cut -c 1-16) generation=[2-9]"
    eventually 60 n1 tc1 -- vm_is "$vm" running
    perimeter_ctl vm migrate "$vm" --node n2 --wait
    reads 2
    is_empty shared
    eventually 60 n1 -- has_no_files_on n1
    files_restore n2 old
    is_paused_in_time
    stop
}

@test "a VM whose disk engine dies is restarted from its image" {
    launch --may-restart
    kill -KILL "$(files_on n1 | head -n 1 | cut -d/ -f3)"
    eventually 120 n1 tc1 -- vm_has '.generation > 1 and .state == "running"'
    reads 1
    stop
}

# is_direct NODE FILE: the node's QEMU has it open past the page cache, if its file system allows that.
is_direct() {
    local fd flags=0 o_direct=040000

    for fd in /proc/"$(perimeter_qemus "$1")"/fd/*; do
        [ ! "$fd" -ef "$2" ] || flags=$((flags | $(awk '$1 == "flags:" { print $2 }' "${fd/\/fd\///fdinfo/}")))
    done
    ((flags & o_direct)) || perimeter_logged "$1" shared-directory-is-cached
}

# This comes last, because its node lowers the format of every later VM that may migrate.
@test "beside a node of release 0.3, a VM that may migrate gets a shared overlay, and its owner is told" {
    local release=$TOP_BUILDDIR/releases/3052f1a/build

    [ -e "${release%/build}/done" ] || skip "release 0.3 is not built"
    programs=$release perimeter_vm_uid=1823000 perimeter_launcher n3
    programs=$release perimeter_start n3
    eventually 60 tc1 n3 -- perimeter_node_serves n3
    run -0 launch --may-migrate
    [[ $output == *"may not be authenticated"* ]]
    vm_has '.guest_version == 3 and .disk_authenticated == false'
    perimeter_ctl vm migrate "$vm" --node n3 --wait
    eventually 60 n1 -- qemu_count n1 0
    eventually 120 n2 n3 -- perimeter_ctl vm migrate "$vm" --node n2 --wait
    reads 1
    [ "$(ls shared)" = "$(vm_id "$vm").1" ]
    is_direct n2 shared/*
    stop
}

#!/usr/bin/env bats
# `vm launch --watchdog` through all programs: a guest that hangs is reset.
# Each test can run alone.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=60s
    perimeter_accelerator=tcg
    perimeter_exports=yes
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    cd "$perimeter" || return
    perimeter_make 1 3
    perimeter_vm_uid=1861000 perimeter_launcher n1
    perimeter_vm_uid=1862000 perimeter_launcher n2
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    perimeter_start n2
    customer_user_make
    as --32 "$TOP_SRCDIR/tests/system/vms/watchdog-guest.s" -o guest.o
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

# has_printed WORD COUNT
has_printed() {
    [ "$(customer vm log "$vm" | grep -c "$1")" = "$2" ]
}

boots_armed() {
    eventually 120 n1 n2 -- has_printed armed 1
    vm_has .watchdog
}

hangs_and_is_reset() {
    local boots generation

    boots=$(customer vm log "$vm" | awk '/armed/ { count++ } END { print count + 0 }')
    generation=$(customer vm get "$vm" -o json | jq .generation)
    printf x | customer vm console "$vm"
    eventually 120 n1 n2 -- has_printed armed $((boots + 1))
    vm_has ".state == \"running\" and .generation == $generation"
}

@test "a guest that hangs is reset, also after a migration and a suspension" {
    customer vm launch image --name "$vm" --node n1 --watchdog --may-migrate --wait
    boots_armed
    hangs_and_is_reset
    customer vm migrate "$vm" --wait
    hangs_and_is_reset
    customer vm suspend "$vm" --wait
    customer vm resume "$vm" --wait
    hangs_and_is_reset
    customer vm proof get "image/$vm.launch" --wait
}

@test "an imported VM keeps the watchdog, unless the import leaves it out" {
    customer image seal raw --out q35 --machine q35 --memory 32M --vcpu 1 --no-kernel-profile
    customer vm launch q35 --name "$vm" --watchdog --vtpm --memory 48M --wait
    boots_armed
    customer vm export "$vm" backup
    vm=imported
    customer vm import backup --name "$vm" --wait
    boots_armed
    vm_has '.vtpm and .memory_size == 48 * 1024 * 1024'
    hangs_and_is_reset
    vm=without
    customer vm import backup --name "$vm" --no-watchdog --wait
    eventually 120 n1 n2 -- has_printed none 1
    vm_has '.vtpm and .watchdog == false'
}

#!/usr/bin/env bats
# The machine of the latest VM format, and guests that do not boot, through all programs.
# Each test can run alone.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=60s
    perimeter_accelerator=tcg
    perimeter_vm_uid=797000
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    perimeter_make 1 1
    perimeter_launcher n1
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    customer_make
    eventually 60 tc1 n1 -- perimeter_node_serves n1
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

# vm_has NAME FILTER
vm_has() {
    [ "$(customer vm get "$1" -o json | jq -r "$2")" = true ]
}

has_printed() {
    customer vm log "$1" >"$1.log" && grep -q "$2" "$1.log"
}

# launch_sector NAME HEX: a VM whose boot sector has this code.
launch_sector() {
    truncate -s 1M "$1.raw"
    printf '0: %s\n1fe: 55aa\n' "$2" | xxd -r - "$1.raw"
    perimeter_step customer image seal "$1.raw" --out "$1" --vcpu 1 --memory 32M --no-kernel-profile
    perimeter_step customer vm launch "$1" --name "$1" --wait
}

@test "a new VM has a display device, a UUID from its id, and no emulated cx16" {
    local id

    cat >user-data <<'END'
#!/bin/sh
# tccp.quiet
echo "class $(cat /sys/bus/pci/devices/0000:00:02.0/class) cx16 $(grep -cw cx16 /proc/cpuinfo)"
echo "uuid $(cat /sys/class/dmi/id/product_uuid)"
END
    customer vm launch image --name web --user-data user-data --wait
    vm_has web '.guest_version == 5'
    eventually 120 n1 -- has_printed web '^uuid [0-9a-f-]\{36\}'
    grep -q '^class 0x030000 cx16 0' web.log
    id=$(customer vm get web -o json | jq -r .vm)
    grep -q "^uuid ${id:0:8}-${id:8:4}-8${id:13:3}-" web.log
    vm_has web '.boot_condition == null'
    customer vm stop web --force --yes --wait
}

@test "a guest that resets in a loop is reported as such, until it is stopped" {
    # sti; mov cx, 10; hlt; loop to the hlt: it rests for half a second, or it would take a whole core.
    # mov al, 0xfe; out 0x64, al; jmp $: the keyboard controller resets the machine.
    launch_sector looping fbb90a00f4e2fdb0fee664ebfe
    eventually 120 n1 -- vm_has looping '.boot_condition == "reset-loop"'
    customer vm list | grep -q '^looping .*running .*resets in a loop'
    customer vm stop looping --force --yes --wait
    vm_has looping '.boot_condition == null'
}

@test "a guest that prints nothing is reported as such" {
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "only with TCCP_CHECK_LEVEL=all"
    # cli; hlt; jmp to the hlt
    launch_sector silent faf4ebfd
    vm_has silent '.boot_condition == null'
    eventually 180 n1 -- vm_has silent '.boot_condition == "silent"'
    customer vm list | grep -q '^silent .*running .*has printed nothing'
}

#!/usr/bin/env bats
# UEFI variables that last, through all programs and OVMF: a guest counts its boots in a variable. The tests of this
# file build on each other. OVMF is slow where it is emulated, so they run with TCCP_CHECK_LEVEL=all only;
# test_disk_variables.c has the quick ones.

MARK=marked-in-a-variable

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
}

is_wanted() {
    [ "$(id -u)" = 0 ] && [ "${TCCP_CHECK_LEVEL:-normal}" = all ]
}

images_make() {
    local demo=$TOP_BUILDDIR/guest/demo

    outside "$TOP_SRCDIR/guest/build-guest" "$demo" >&2
    perimeter_step customer image seal "$demo/disk.raw" --out image --kernel "$demo/kernel" --initrd "$demo/initrd" \
        --append "$(cat "$demo/cmdline")" --firmware uefi --memory 256M --vcpu 1
    # Nobody has signed this loader.
    mformat -C -T 65536 -i unsigned.raw ::
    mmd -i unsigned.raw EFI EFI/BOOT
    mcopy -i unsigned.raw /usr/lib/systemd/boot/efi/systemd-bootx64.efi ::EFI/BOOT/BOOTX64.EFI
    perimeter_step customer image seal unsigned.raw --out unsigned --firmware uefi-secure-boot --memory 256M --vcpu 1
    # A variable's file begins with its attributes: it lasts, and is seen at boot and at run time. Under Linux's own
    # GUID for crash dumps the file is not immutable.
    cat >user-data <<END
#!/bin/sh
# tccp.quiet
insmod /modules/efivarfs.ko
mount -t efivarfs efivarfs /sys/firmware/efi/efivars
file=/sys/firmware/efi/efivars/Boots-cfc8fc79-be2e-4ddc-97f0-9f98bfe298a0
found=\$(tail -c +5 \$file 2>/dev/null | sed 's/$MARK //')
printf '\\007\\000\\000\\000$MARK %d' \$((found + 1)) >/run/value
dd if=/run/value of=\$file conv=notrunc 2>/dev/null && echo "uefi: boot \$((found + 1)) is noted"
END
}

setup_file() {
    load_support
    is_wanted || return 0
    perimeter_unshared=yes cluster_with_launchers 787000
    cd "$perimeter" || return
    customer_user_make
    images_make
}

teardown_file() {
    load_support
    [ -f "$perimeter_place" ] || return 0
    perimeter_finish
}

setup() {
    load_support
    is_wanted || skip "as root, with TCCP_CHECK_LEVEL=all"
    cd "$perimeter" || return
}

log_has() {
    customer vm log "$1" 2>/dev/null | grep -aq -- "$2"
}

# boot_is NAME NUMBER
boot_is() {
    eventually 300 n1 n2 -- log_has "$1" "^uefi: boot $2 is noted"
}

stop_and_start() {
    customer vm stop "$1" --force --wait
    customer vm start "$1" --wait
}

files() {
    printf '%s' "$1/state/disks/$(vm_id web)"
}

@test "a variable is there after a stop, and in no file in the clear" {
    customer vm launch image --name web --node n1 --user-data user-data --may-migrate --wait
    boot_is web 1
    customer vm stop web --wait
    eventually 30 n1 -- cp -aT "$(files n1)" first-stop
    customer vm start web --wait
    boot_is web 2
    run -1 grep -rlaF $MARK tc? n? run shared first-stop
}

@test "it is there after QEMU and its store were killed" {
    process_signal n1 -KILL
    process_end n1
    perimeter_start n1
    boot_is web 3
}

@test "older files are refused" {
    customer vm stop web --force --wait
    mv "$(files n1)" latest
    cp -a first-stop "$(files n1)"
    run -3 customer vm start web --wait
    [[ $output == *disk-older* ]]
    rm -r "$(files n1)"
    mv latest "$(files n1)"
    customer vm start web --wait
    boot_is web 4
}

@test "it moves with a local disk, and is written at the destination" {
    customer vm snapshot create web fourth
    customer vm migrate web --wait
    customer vm reboot web
    boot_is web 5
    stop_and_start web
    boot_is web 6
}

@test "a restored snapshot has the old one" {
    customer vm snapshot restore web fourth --yes --wait
    boot_is web 5
    customer vm stop web --force --wait
}

@test "it is there after a shared disk has moved and stopped" {
    nodes_share yes
    customer vm launch image --name db --node n1 --user-data user-data --may-migrate --wait
    boot_is db 1
    [ "$(customer vm disk list db -o json | jq -r '.[0].place')" = shared ]
    customer vm migrate db --wait
    stop_and_start db
    boot_is db 2
    customer vm stop db --force --wait
}

@test "an ephemeral VM begins with the template at each start" {
    customer vm launch image --name brief --user-data user-data --ephemeral --wait
    boot_is brief 1
    stop_and_start brief
    boot_is brief 1
    customer vm stop brief --force --wait
}

@test "Secure Boot has its keys at the first start and at the next" {
    customer vm launch unsigned --name secure --disk-size 64M --wait
    eventually 300 n1 n2 -- log_has secure 'Access Denied'
    stop_and_start secure
    eventually 300 n1 n2 -- log_has secure 'Access Denied'
    refute log_has secure 'BdsDxe: starting Boot.* from PciRoot'
    customer vm stop secure --force --wait
}

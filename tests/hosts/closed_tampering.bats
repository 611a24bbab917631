#!/usr/bin/env bats
# What an operator can do to a closed node from another system, by mistake or on purpose.
# The tests of this file build on each other: each undoes its change, and the last ones find the VM's disk intact.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"

setup_file() {
    closed_begin tc1 n1
}

# boots_locked CODE PATTERN [QEMU OPTION...]: console and status give that reason, and the volume stays locked.
boots_locked() {
    closed_on n1 "${@:3}"
    closed_await n1 "diagnosis code=$1|volume-mounted"
    grep -aE "diagnosis code=$1 .*$2" "$run/n1.log"
    [ "$(closed_status n1 '"\(.code) \(.volume_mounted)"')" = "$1 false" ]
    closed_cut n1
}

# plant_edited TEXT NEW: overwrites that text in the node's image, which the operator then signs again.
plant_edited() {
    cp v1/node.efi edited
    sbattach --remove edited
    printf %s "$2" | dd of=edited bs=1 conv=notrunc seek="$(grep -aboF -m 1 "$1" edited | head -n 1 | cut -d: -f1)"
    sbsign --key db.key --cert db.pem --output edited.efi edited
    closed_plant n1 edited.efi
}

# copy_mib FROM TO OFFSET COUNT, in MiB; lib/appliance/drive.h has the layout.
copy_mib() {
    dd if="$1" of="$2" bs=1M skip="$3" seek="$3" count="$4" conv=notrunc status=none
}

@test "a VM writes to its disk, and the node is switched off" {
    closed_guide '1. Build the images'
    closed_found
    closed_customer
    closed_launch web
    closed_eventually closed_guest_shows web 'count 2'
    vm_stop web
    tccpctl host poweroff n1 --yes
    wait_until "$closed_patience_s" refute process_alive n1-qemu
    closed_cut n1
    cp --sparse=always n1.img good.img
}

@test "one changed byte of the image is refused" {
    plant_edited VERSION_ID=1 VERSION_ID=2
    boots_locked boot-refused 'PCR 4'
}

@test "one changed byte of the command line is refused" {
    plant_edited init_on_free=1 init_on_free=0
    boots_locked boot-refused 'PCR 4'
}

@test "an image of another perimeter says so" {
    tccpctl ete init other --name other
    TCCP_PERIMETER=$(env -u TCCP_PERIMETER tccpctl ete show other -o name) closed_build foreign node
    closed_plant n1 foreign/node.efi
    boots_locked wrong-perimeter perimeter
    closed_plant n1 v1/node.efi
}

@test "Secure Boot that is switched off is refused" {
    mv ../n1.vars good.vars
    virt-fw-vars --input good.vars --set-false SecureBootEnable --output ../n1.vars
    boots_locked boot-refused 'Secure ?Boot'
    mv good.vars ../n1.vars
}

@test "a wrong clock is named" {
    boots_locked wrong-clock clock -rtc "base=$(date -u -d '+3 years' +%F)"
}

@test "a label from another host is not opened" {
    copy_mib tc1.img n1.img 289 16
    boots_locked volume-locked 'another TPM'
    copy_mib good.img n1.img 289 16
}

@test "a file system that the operator wrote is neither mounted nor formatted" {
    fallocate --punch-hole --offset 384MiB --length 4GiB n1.img
    mke2fs -qF -t ext4 -E offset=$((384 << 20)) n1.img 1G
    boots_locked volume-locked 'file system'
    cp --sparse=always good.img n1.img
}

@test "after the guide's repair of the drive and with a new TPM, the VM still has its disk" {
    tccpctl host image v1/node.efi --config n1.conf --out repair.img --yes
    copy_mib repair.img n1.img 0 289
    closed_tpm n1
    closed_on n1
    closed_await n1 'diagnosis code=not-in-manifest'
    ek=$(tccpctl host identity n1 | awk '$1 == "ek" { print $3 }')
    tccpctl node replace n1 --ek "$ek" --manifest manifest
    rm manifest.signed
    run -3 tccpctl ete sign manifest --key ete/key-1.pem
    for key in ete/key-{1,2}.pem; do
        tccpctl ete inventory --key "$key" --tpm "$ek"
    done
    tccpctl ete sign manifest --key ete/key-1.pem
    tccpctl ete sign manifest.signed --key ete/key-2.pem
    tccpctl perimeter apply manifest.signed
    closed_works n1
    vm_start web
    guest_has_its_disk web
    vm_stop web
}

@test "only a wipe formats the volume again" {
    refute grep -a formatted=yes "$run/n1.log"
    tccpctl host wipe n1 --yes --no-wait
    closed_await n1 'volume-mounted formatted=yes'
}

@test "the power button shuts the host down" {
    closed_clear n1
    echo system_powerdown >../n1.monitor.in
    closed_await n1 'shutting-down reboots=no'
    wait_until "$closed_patience_s" refute process_alive n1-qemu
}

#!/usr/bin/env bats
# A block of a cached image changes on the drive of a booted node. The drive is not encrypted, so that the test can find
# the block. Closed nodes run the same code with the same setting. The tests of this file build on each other.

# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
# shellcheck source=tests/hosts/image.sh
. "$TOP_SRCDIR/tests/hosts/image.sh"
# shellcheck source=tests/hosts/boot.sh
. "$TOP_SRCDIR/tests/hosts/boot.sh"

image_make() {
    as --32 "$host_source/verity-guest.s" -o guest.o
    ld -m elf_i386 -Ttext 0x7c00 -e 0x7c00 --oformat binary guest.o -o raw
    head -c $(((1 << 20) - 512)) /dev/urandom >>raw
    perimeter_step customer image seal raw --out image --memory 32M --vcpu 1
}

node_boot() {
    host_root root
    host_image root host.img
    host_vm_software software
    mkdir -p software/etc/tccp
    install -m 755 "$host_source/verity-host" software/etc/rc.local
    host_configure software "$(cat id)" "localhost:$(perimeter_port tc1 3)"
    echo 'require-verity = true' >>software/etc/tccp/nodeagent.conf
    mv software/etc/tccp/launcher{,-after-mount}.conf
    cp -r image software/images
    rm software/images/vm.key
    chmod -R a+rX software/images
    host_software n1 software
    # Without a journal, debugfs sees all that the host has synced.
    /sbin/mke2fs -q -t ext4 -b 4096 -O verity,^has_journal drive 512M
    host_boot n1 "$PWD/host.img" -drive "if=none,id=state,format=raw,file=$PWD/drive" \
        -device virtio-blk-pci,drive=state,addr=0x14
    host_ready n1
}

setup_file() {
    perimeter_lease=120s
    perimeter_address=localhost
    perimeter_begin
    cd "$perimeter" || return
    perimeter_make 1 1
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    customer_user_make
    image_make
    node_boot
    host_evidence n1 n1/boot
    perimeter_step perimeter_tool policy learn --values --name n1 --from n1/boot --out n1/policy
    perimeter_manifest 2
    perimeter_sign
    perimeter_ctl perimeter apply manifest.signed --yes
    eventually 180 tc1 n1 -- customer vm launch image --name web --location file:///images --dry-run
}

teardown_file() {
    perimeter_finish
}

setup() {
    cd "$perimeter" || return
}

# shows TEXT COMMAND...
shows() {
    [[ $("${@:2}") == *"$1"* ]]
}

# Changes a block in the middle of the guest's data, which is at the end of the cached file.
block_damage() {
    local inode size block

    read -r inode size < <(/sbin/debugfs -c -R 'ls -p images' drive | awk -F/ '$7 > 2 ^ 20 { print $2, $7 }') &&
        block=$(/sbin/debugfs -c -R "bmap <$inode> $((size / 4096 - 128))" drive) &&
        dd if=/dev/urandom of=drive bs=4096 seek="$block" count=1 conv=notrunc status=none
}

@test "a guest is paused before it reads a changed block of its image" {
    customer vm launch image --name web --location file:///images --wait --timeout 5m
    eventually 180 n1 -- shows 'read all' customer vm log web
    refute shows damaged customer vm get web
    eventually 30 n1 -- block_damage
    eventually 180 n1 -- shows 'copy of the image is damaged' customer vm get web
}

@test "a stop and a start replace the damaged copy" {
    customer vm stop web --force --yes --wait --timeout 5m
    customer vm start web --wait --timeout 5m
    console_shows n1 image-cache-damaged
    eventually 180 n1 -- shows 'read all' customer vm log web
    refute shows damaged customer vm get web
}

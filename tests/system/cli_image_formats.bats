#!/usr/bin/env bats
# What `image seal` takes a disk from, what it never reads with it, and which machine it chooses for it.

# shellcheck source=tests/system/cli_image.bash
. "$TOP_SRCDIR/tests/system/cli_image.bash"

seal() {
    rm -rf image
    t image seal --out image --vcpu 1 --memory 64M "$@"
}

# The image that was just sealed holds exactly the bytes of this file, and nothing else lies around.
holds() {
    expect 0
    openssl kdf -keylen 32 -kdfopt digest:SHA256 -kdfopt "hexkey:$(xxd -p -c 32 image/vm.key)" \
        -kdfopt info:tccp-image-key HKDF | tr -d ':\n' | tr A-F a-f >passphrase
    qemu-img convert --object secret,id=key,file=passphrase --image-opts \
        "driver=qcow2,encrypt.key-secret=key,file.filename=$(echo image/*[0-9a-f][0-9a-f][0-9a-f])" -O raw opened
    cmp "$1" opened
    [ "$(find image* -type f | wc -l)" = 4 ]
}

refuses() {
    complains 1 "$1"
    [ -z "$(find . -name 'image*')" ]
}

# poke FILE OFFSET BYTES
poke() {
    printf '%b' "$3" | dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}

@test "an image that refers to another file is refused, packed or not" {
    qemu-img create -q -f qcow2 -b "$PWD/raw" -F raw backed.qcow2
    qemu-img create -q -f qcow2 -o "data_file=$PWD/data" external.qcow2 1M
    qemu-img convert -O vmdk raw parent.vmdk
    qemu-img create -q -f vmdk -b parent.vmdk -F vmdk child.vmdk
    qemu-img convert -O vpc raw child.vhd
    poke child.vhd 63 '\x04'
    # The flag of a parent, in the first item of the metadata.
    qemu-img convert -O vhdx raw child.vhdx
    poke child.vhdx $(($(grep -obUa metadata child.vhdx | cut -d: -f1) + 65536 + 4)) '\x02'
    xz -k backed.qcow2
    tar -cf child.ova child.vmdk
    for disk in backed.qcow2 external.qcow2 child.vmdk child.vhd child.vhdx backed.qcow2.xz child.ova; do
        seal "$disk"
        refuses "rests on another file"
    done
    for kind in monolithicFlat twoGbMaxExtentSparse; do
        qemu-img convert -O vmdk -o "subformat=$kind" raw "$kind.vmdk"
        seal "$kind.vmdk"
        refuses "lies in other files"
        seal "$kind.vmdk" --format vmdk
        refuses "lies in other files"
    done
    seal twoGbMaxExtentSparse-s001.vmdk
    refuses "rests on another file"
}

@test "a raw disk on which a guest wrote another format's header is not taken for that" {
    qemu-img convert -O qcow2 raw written.raw
    truncate -s 1M written.raw
    seal written.raw
    refuses "say which with --format"
    seal written.raw --format raw
    holds written.raw
    seal written.raw --format qcow2
    holds raw
    # Nor inside another image, or compressed.
    qemu-img convert -f raw -O qcow2 written.raw outer.qcow2
    seal outer.qcow2
    holds written.raw
    gzip <raw >written.raw
    truncate -s 1M written.raw
    seal written.raw --format raw
    holds written.raw
    xz -k written.raw
    seal written.raw.xz --format raw
    holds written.raw
}

@test "a file that is not what its name or --format says is refused" {
    cp raw disk.qcow2
    seal disk.qcow2
    refuses "not qcow2, as its name says"
    seal raw --format vmdk
    refuses "not VMDK"
    seal raw --format iso
    complains 64 "--format takes raw, qcow2"
    qemu-img convert -O qcow2 raw disk.qcow2
    poke disk.qcow2 23 '\x40'
    seal disk.qcow2
    refuses "a qcow2 that is damaged"
}

@test "a compressed disk that is cut short or damaged is refused" {
    head -c 200000 /dev/urandom | dd of=raw bs=1k seek=1 conv=notrunc status=none
    for program in gzip xz zstd bzip2; do
        "$program" <raw >whole
        head -c -20 whole >short
        seal short
        refuses "damaged or cut short"
        poke whole 100000 damage
        seal whole
        refuses "damaged or cut short"
    done
    gzip <raw | xz >twice
    seal twice
    refuses "compressed twice"
}

@test "an archive with no disk, with several, or with one beyond all bounds is refused" {
    tar -cf several.tar raw kernel
    seal several.tar
    refuses "several files"
    ln -s raw link
    tar -cf link.tar link
    seal link.tar
    refuses "without a disk"
    truncate -s 5T huge || skip "this file system has no such files"
    tar -Scf huge.tar huge
    seal huge.tar
    refuses "more than 4 TiB"
}

@test "each format gives the same disk, however it is packed" {
    qemu-img convert -c -O qcow2 raw disk.qcow2
    cp disk.qcow2 qcow2.img
    qemu-img convert -O vmdk -o subformat=streamOptimized raw disk.vmdk
    qemu-img convert -O vhdx raw disk.vhdx
    qemu-img convert -O vpc -o subformat=fixed,force_size=on raw disk.vhd
    gzip -k raw
    bzip2 -k raw
    xz -k disk.qcow2
    zstd -q disk.vhdx
    echo '<Envelope/>' >disk.ovf
    tar -cf disk.ova disk.ovf disk.vmdk
    tar -Sczf disk.tar.gz raw
    for disk in qcow2.img disk.vhd raw.gz raw.bz2 disk.qcow2.xz disk.vhdx.zst disk.ova disk.tar.gz; do
        seal "$disk"
        holds raw
    done
}

@test "what is unpacked has holes and no name, so that a kill leaves nothing of it" {
    local pid

    truncate -s 64M raw
    zstd -q raw
    mkdir tools
    printf '#!/bin/sh\nstat -L -c "%%h %%b" /proc/self/fd/5 >"%s/seen"\nexec sleep 600\n' "$folder" >tools/qemu-img
    chmod +x tools/qemu-img
    PATH=$folder/tools:$PATH "$tccpctl" image seal raw.zst --out image --vcpu 1 --memory 64M 2>errors &
    pid=$!
    timeout 120 sh -c 'until [ -s seen ]; do sleep 0.05; done'
    kill -KILL "$pid"
    wait "$pid" || true # it was killed
    read -r names blocks <seen
    [ "$names" = 0 ]
    [ "$blocks" -lt 2048 ]
    refute grep -rqa 'in the clear' image*
}

@test "progress is shown on a terminal, and only there" {
    qemu-img convert -O qcow2 raw disk.qcow2
    xz disk.qcow2
    script -qec "$tccpctl image seal disk.qcow2.xz --out shown --vcpu 1 --memory 64M" /dev/null >screen </dev/null
    # Unpacking, converting, encrypting, hashing.
    [ "$(grep -c '100 %' screen)" = 4 ]
    seal disk.qcow2.xz
    [[ $errors != *%* ]]
}

platform() {
    expect 0
    [ "$("$tccpctl" -q image verify image -o json | jq -r '"\(.firmware) \(.cpu) \(.machine)"')" = "$1" ]
}

@test "a disk that only UEFI starts gets UEFI, and its owner is told" {
    for label in gpt dos; do
        truncate -s 4M "$label"
        printf 'label: %s\nsize=1MiB\ntype=uefi\n' "$label" | PATH=$PATH:/usr/sbin sfdisk -q --no-tell-kernel "$label"
        seal "$label" --no-kernel-profile
        platform "uefi host pc-i440fx-7.2"
        [[ $errors == *"get the firmware uefi"* && $errors != *warning* ]]
    done
    seal gpt --firmware bios
    platform "bios host pc-i440fx-7.2"
    [[ $errors == *"warning"*"--firmware uefi"* ]]
    seal gpt --kernel kernel --initrd initrd
    platform "bios host pc-i440fx-7.2"
    poke gpt 0 '\xeb\x63'
    seal gpt --no-kernel-profile
    platform "bios host pc-i440fx-7.2"
    [[ $errors != *warning* ]]
}

@test "firmware, processor and machine are the owner's to choose, where they go together" {
    seal raw --firmware uefi-secure-boot --cpu x86-64-v3
    platform "uefi-secure-boot x86-64-v3 pc-q35-7.2"
    [[ $errors == *"no EFI system partition"* ]]
    seal raw --machine q35 --cpu x86-64-v2-AES
    platform "bios x86-64-v2-aes pc-q35-7.2"
    grep -qx 'CPU *x86-64-v2-aes' <<<"$output"
    seal raw --firmware uefi-secure-boot --machine i440fx
    complains 64 "needs the machine q35"
    seal raw --firmware efi
    complains 64 "bios, uefi or uefi-secure-boot"
    seal raw --cpu v3
    complains 64 "x86-64-v3"
    seal raw --machine virt
    complains 64 "i440fx or q35"
}

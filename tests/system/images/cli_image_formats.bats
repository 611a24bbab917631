#!/usr/bin/env bats
# What `image seal` takes a disk from, what it never reads with it, and which machine it chooses for it.

# shellcheck source=tests/system/images/cli_image.bash
. "$TOP_SRCDIR/tests/system/images/cli_image.bash"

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
        refuses "dependent on another file"
    done
    for kind in monolithicFlat twoGbMaxExtentSparse; do
        qemu-img convert -O vmdk -o "subformat=$kind" raw "$kind.vmdk"
        seal "$kind.vmdk"
        refuses "data is in other files"
        seal "$kind.vmdk" --format vmdk
        refuses "data is in other files"
    done
    seal twoGbMaxExtentSparse-s001.vmdk
    refuses "dependent on another file"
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
    for program in gzip xz zstd bzip2 lz4; do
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

# whole.raw: a disk with a GPT, a boot sector, and one partition that is full of data.
partitioned() {
    truncate -s 2M whole.raw
    echo 'start=128,size=3840' | PATH=$PATH:/usr/sbin sfdisk -q --no-tell-kernel --label "${1:-gpt}" whole.raw
    head -c $((3840 * 512)) /dev/urandom | dd of=whole.raw bs=512 seek=128 conv=notrunc status=none
    poke whole.raw 0 '\xeb\x63'
}

@test "an image that is cut short is refused in every format, and the whole one is sealed" {
    local kind

    partitioned
    for kind in qcow2 'qcow2 -o compat=0.10' 'qcow2 -o cluster_size=512' 'qcow2 -o extended_l2=on' 'qcow2 -c' \
        vmdk 'vmdk -o subformat=streamOptimized' vdi qed parallels 'vpc -o force_size=on' vhdx; do
        # Ubuntu names its qcow2 images so. This one ends with the copy of the guest's GPT.
        # shellcheck disable=SC2086 # The kind is several words.
        qemu-img convert -f raw -O $kind whole.raw whole.img
        seal whole.img --no-kernel-profile
        holds whole.raw
        for size in 100000 $(($(stat -c %s whole.img) / 2)); do
            head -c "$size" whole.img >cut.img
            seal cut.img --no-kernel-profile
            refuses "cut short"
        done
    done
    # One byte of the last cluster is enough.
    qemu-img convert -f raw -O qcow2 whole.raw whole.img
    head -c -1 whole.img >cut.img
    seal cut.img
    refuses "cut short"
}

@test "a raw disk that is smaller than its contents is refused or warned about" {
    partitioned
    head -c 1M whole.raw >cut.raw
    qemu-img convert -O qcow2 cut.raw converted.qcow2
    head -c 1000001 whole.raw >odd.raw
    for disk in cut.raw converted.qcow2 odd.raw; do
        seal "$disk"
        refuses "cut short"
    done
    seal cut.raw --format raw --no-kernel-profile
    holds cut.raw
    [[ $errors == *"warning: cut.raw is cut short"* ]]
    # Shrunk on purpose, or cut within the last sectors: all partitions are there.
    head -c -4096 whole.raw >shrunk.raw
    rm whole.raw
    partitioned dos
    head -c 1M whole.raw >mbr.raw
    PATH=$PATH:/usr/sbin mkfs.ext4 -q ext4.raw 8M
    seal ext4.raw --no-kernel-profile
    [[ $errors != *"cut short"* ]]
    truncate -s 4M ext4.raw
    for disk in shrunk.raw mbr.raw ext4.raw; do
        seal "$disk" --no-kernel-profile
        holds "$disk"
        [[ $errors == *"warning: $disk is perhaps cut short"* ]]
    done
}

@test "a VHD has the size in its footer, unless its maker meant the geometry" {
    local footer=$((64 << 20)) sum

    truncate -s 64M raw
    poke raw $((footer - 4)) last
    qemu-img convert -O vpc -o subformat=fixed,force_size=on raw azure.vhd
    # Azure's name and geometry, and the checksum for them.
    poke azure.vhd $((footer + 28)) 'wa\0\0'
    poke azure.vhd $((footer + 56)) '\x03\xc3\x08\x11'
    poke azure.vhd $((footer + 64)) '\0\0\0\0'
    sum=$(tail -c 512 azure.vhd | od -An -v -tu1 | tr -s ' \n' '+')
    poke azure.vhd $((footer + 64)) "$(printf '%08x' $((~(${sum}0) & 0xffffffff)) | sed 's/../\\x&/g')"
    seal azure.vhd --no-kernel-profile
    holds raw
}

@test "a disk for another architecture or for sectors of 4,096 bytes is refused" {
    truncate -s 4M arm.raw large.raw
    echo 'start=2048,size=4096,type=U' | PATH=$PATH:/usr/sbin sfdisk -q --no-tell-kernel --label gpt arm.raw
    mformat -i arm.raw@@1M -T 4096 ::
    mmd -i arm.raw@@1M ::EFI ::EFI/BOOT
    mcopy -i arm.raw@@1M kernel ::EFI/BOOT/BOOTAA64.EFI
    qemu-img convert -O qcow2 arm.raw arm.qcow2
    seal arm.qcow2 --no-kernel-profile
    refuses "for 64-bit Arm"
    mcopy -i arm.raw@@1M kernel ::EFI/BOOT/BOOTX64.EFI
    seal arm.raw --no-kernel-profile
    holds arm.raw
    poke kernel 56 'ARM\x64'
    seal raw --kernel kernel --initrd initrd
    refuses "for 64-bit Arm"
    printf 'g\nn\n1\n256\n+2M\nw\n' | PATH=$PATH:/usr/sbin fdisk -b 4096 large.raw >/dev/null
    seal large.raw
    refuses "sectors of 4,096 bytes"
}

@test "an intact file that cannot be unpacked is refused with its real cause" {
    zstd -q --long=31 <raw >disk
    seal disk
    refuses "unzstd --long=31"
    truncate -s 129M large
    zstd -q -1 --long=31 -c large >disk
    seal disk
    refuses "unzstd --long=31"
    xz -F lzma <raw >disk
    seal disk
    refuses unlzma
    lz4 -ql <raw >disk
    seal disk
    refuses unlz4
    openssl enc -aes-256-cbc -pbkdf2 -k secret <raw >disk
    seal disk
    refuses "decrypt it first"
    zip -q -P secret locked.zip raw
    seal locked.zip
    refuses "an encrypted archive"
    zip -q -0 -s 512k split.zip raw
    seal split.z01
    refuses "split archive"
}

@test "what the usual compressors and archivers write gives the same disk" {
    pzstd -q -p 2 -c raw >parallel.zst
    zstd -q --long -c raw >long.zst
    xz -T 2 --block-size=100k -c raw >blocks.xz
    lz4 -q raw raw.lz4
    # pbzip2 and bgzip write several streams.
    { head -c 4096 raw | bzip2; tail -c +4097 raw | bzip2; } >streams.bz2
    { head -c 4096 raw | gzip; tail -c +4097 raw | gzip; } >members.gz
    qemu-img convert -O vmdk -o subformat=streamOptimized raw vm-disk1.vmdk
    gzip vm-disk1.vmdk
    qemu-img convert -c -O qcow2 raw box.img
    touch vm.ovf metadata.json Vagrantfile ._box.img README.txt SHA256SUMS
    tar -cf gzip-disk.ova vm.ovf vm-disk1.vmdk.gz
    tar -czf vagrant.box ./metadata.json ./Vagrantfile ./._box.img ./box.img
    python3 -m zipfile -c download.zip README.txt box.img SHA256SUMS
    for disk in parallel.zst long.zst blocks.xz raw.lz4 streams.bz2 members.gz gzip-disk.ova vagrant.box download.zip; do
        seal "$disk" --no-kernel-profile
        holds raw
    done
    head -c 200 download.zip >cut.zip
    seal cut.zip
    refuses "cut short"
    tar -cf nested.tar vagrant.box
    seal nested.tar
    refuses "an archive in an archive"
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

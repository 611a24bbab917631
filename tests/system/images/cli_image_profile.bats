#!/usr/bin/env bats
# The kernel profile of a sealed image: of which kernels it is made, and that no seal fails for want of one.

# shellcheck source=tests/system/images/cli_image.bash
. "$TOP_SRCDIR/tests/system/images/cli_image.bash"

corpus=$TOP_SRCDIR/fuzz/corpus

seal() {
    rm -rf image
    t image seal "$@" --out image --vcpu 1 --memory 64M -o "${format:-json}"
}

profiled() {
    expect 0
    [ "$(json '.profiled_kernels // [] | join(" ")')" = "$1" ] || {
        printf '%s\n%s\n' "$output" "$errors"
        return 1
    }
}

# kernel_make RELEASE FILE: a small kernel. RELEASE has 10 characters.
kernel_make() {
    mkdir -p "$(dirname "$2")"
    LC_ALL=C sed "s/6\.1\.0-fake/$1/" "$corpus/fuzz_vmlinux/as-6.1" >"$2"
}

# disk.raw: a GPT whose partition has ext4 with the folder `tree`.
disk_make() {
    rm -f disk.raw
    truncate -s 6M disk.raw
    printf 'label: gpt\nstart=2048, size=8192\n' | PATH=$PATH:/usr/sbin sfdisk -q disk.raw
    PATH=$PATH:/usr/sbin mke2fs -q -t ext4 -O ^has_journal -E offset=1048576 -d tree disk.raw 4M
}

@test "a --guest-kernel that can have no profile is refused, and so are too many" {
    format=table
    seal raw --guest-kernel kernel
    complains 1 "cannot make a profile of kernel: it is no Linux kernel"
    [ ! -e image ]
    seal raw --guest-kernel "$corpus/fuzz_bzimage/xz" --no-kernel-profile
    complains 64 "exclude each other"
    for n in 1 2 3 4 5; do
        kernel_make "6.1.$n-fake" "k$n"
    done
    seal raw --guest-kernel k1 --guest-kernel k2 --guest-kernel k3 --guest-kernel k4 --guest-kernel k5
    complains 64 "at most 4 kernels"
}

@test "an image is sealed without a profile where none can be made, with a warning" {
    seal raw --kernel kernel --initrd initrd
    profiled ""
    grep -q 'warning: no profile of kernel: it is no Linux kernel' errors
    seal raw
    profiled ""
    [ "$(json .kernel_profile)" = null ]
    grep -q 'warning: the image has no kernel profile' errors
    mkdir tools
    ln -s "$(command -v qemu-img)" tools/
    tools=$folder/tools seal raw
    profiled ""
    grep -q 'install grub-common' errors
    printf '#!/bin/sh\nkill -SEGV $$\n' >tools/grub-fstest
    chmod +x tools/grub-fstest
    tools=$folder/tools seal raw
    profiled ""
    grep -q 'grub-fstest cannot read the disk' errors
}

@test "grub-fstest runs with limits, and is asked about nothing outside the disk" {
    mkdir tools
    cat >tools/grub-fstest <<END
#!/bin/sh
echo "\$2 \$3 \$(ulimit -t)" >>"$folder/asked"
case "\$2 \$3" in
'ls ') echo '(proc) (host) (loop0)/../(host) (lvm/a-b)' ;;
'ls (lvm/a-b)/') echo 'vmlinuz-1/../../x vmlinuz-\$(id) vmlinuz-2' ;;
'cat (lvm/a-b)/vmlinuz-2') cat "$corpus/fuzz_bzimage/zstd" ;;
esac
END
    chmod +x tools/grub-fstest
    tools=$folder/tools:$PATH seal raw
    profiled 6.1.0-fake
    refute grep -qE 'host|proc' asked
    [ "$(grep ^cat asked)" = "cat (lvm/a-b)/vmlinuz-2 10" ]
}

@test "verify finds a changed profile and a missing one" {
    seal raw --kernel "$corpus/fuzz_bzimage/lz4" --initrd initrd
    profiled 6.1.0-fake
    blob=image/$(json .kernel_profile)
    [ "$(sha256sum <"$blob" | cut -d' ' -f1)" = "${blob#image/}" ]
    t image verify image -o json
    profiled 6.1.0-fake
    printf x >>"$blob"
    t image verify image
    complains 3 "kernel profile"
    rm "$blob"
    t image verify image
    complains 4 "kernel profile"
    t image inspect image -o json
    profiled ""
    [ "$(json .kernel_profile)" = "${blob#image/}" ]
}

@test "the newest four kernels of a disk are found, each once, also in a qcow2" {
    for n in 7 8 9; do
        kernel_make "6.1.$n-fake" "tree/boot/vmlinuz-6.1.$n"
    done
    kernel_make 6.1.10-fak tree/boot/vmlinuz-6.1.10
    kernel_make 6.1.11-fak tree/vmlinuz-6.1.11
    cp tree/boot/vmlinuz-6.1.10 tree/boot/vmlinuz-6.1.10.old
    cp kernel tree/boot/vmlinuz-7
    disk_make
    qemu-img convert -O qcow2 disk.raw disk.qcow2
    seal disk.qcow2
    profiled "6.1.11-fak 6.1.10-fak 6.1.9-fake 6.1.8-fake"
    grep -q 'no profile of (loop0,gpt1)/boot/vmlinuz-6.1.7: a profile has at most 4' errors
    grep -q 'no profile of (loop0,gpt1)/boot/vmlinuz-7: it is no Linux kernel' errors
    # Disk, profile, manifest, signature and key: not the plain disk.
    [ "$(find image* -type f | wc -l)" = 5 ]
}

@test "Ubuntu's layout has its kernels found: a /boot of their own, links to them, zstd and a signature" {
    mkdir tree
    cat "$corpus/fuzz_bzimage/zstd" kernel >tree/vmlinuz-6.8.0-45-generic
    kernel_make 6.8.0-9-ge tree/vmlinuz-6.8.0-9-generic
    chmod 600 tree/vmlinuz-*
    ln -s vmlinuz-6.8.0-45-generic tree/vmlinuz
    ln -s vmlinuz-6.8.0-9-generic tree/vmlinuz.old
    truncate -s 14M disk.raw
    printf '%s\n' 'label: gpt' 'disk.raw1: start=20480, size=4096' 'disk.raw16: start=2048, size=16384' |
        PATH=$PATH:/usr/sbin sfdisk -q disk.raw
    PATH=$PATH:/usr/sbin mke2fs -q -t ext4 -O metadata_csum_seed,orphan_file -E offset=1048576 -d tree disk.raw 8M
    seal disk.raw
    profiled "6.1.0-fake 6.8.0-9-ge"
    [ "$(grep -c 'profiling (loop0,gpt16)/vmlinuz' errors)" = 2 ]
}

@test "so has Alpine's: no partition table, no version in the name, gzip, and a /boot that links to itself" {
    local layout

    mkdir -p tree/boot
    cp "$corpus/fuzz_bzimage/gzip" tree/boot/vmlinuz-virt
    ln -s . tree/boot/boot
    for layout in tree tree/boot; do
        PATH=$PATH:/usr/sbin mke2fs -q -F -t ext4 -O ^has_journal,^64bit -d $layout disk.raw 4M
        seal disk.raw
        profiled 6.1.0-fake
        refute grep -q warning:.*profile errors
    done
}

@test "kernels that are named take the place of the disk's, and --no-kernel-profile leaves all out" {
    kernel_make 6.1.1-fake tree/boot/vmlinuz
    kernel_make 6.1.2-fake k2
    disk_make
    seal disk.raw
    profiled 6.1.1-fake
    seal disk.raw --kernel k2 --initrd initrd --guest-kernel "$corpus/fuzz_bzimage/gzip"
    profiled "6.1.2-fake 6.1.0-fake"
    seal disk.raw --no-kernel-profile
    profiled ""
    refute grep -q profile errors
}

@test "what a profile does not cover is said when it is made, and shown later" {
    seal raw --guest-kernel "$corpus/fuzz_vmlinux/bare"
    profiled 6.1.0-fake
    grep -q 'warning: Linux 6.1.0-fake has no BTF' errors
    t image inspect image
    [[ $output == *'NOT COVERED'*'no BTF'*CONFIG_KALLSYMS_ALL* ]]
}

@test "the kernel inside a unified image is found" {
    mkdir -p tree/EFI/Linux
    objcopy --add-section .linux="$corpus/fuzz_bzimage/xz" --change-section-vma .linux=0x2000000 \
        /usr/lib/systemd/boot/efi/linuxx64.efi.stub tree/EFI/Linux/linux.efi
    disk_make
    seal disk.raw
    profiled 6.1.0-fake
}

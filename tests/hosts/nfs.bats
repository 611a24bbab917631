#!/usr/bin/env bats
# Two booted hosts that share a folder by NFS, each with a kernel and so a page cache of its own. A VM moves between them
# under KVM, where it runs on while it is copied, and checks what it reads. Then its host loses power.

setup() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/hosts/image.sh
    . "$TOP_SRCDIR/tests/hosts/image.sh"
    # shellcheck source=tests/hosts/boot.sh
    . "$TOP_SRCDIR/tests/hosts/boot.sh"
    perimeter_lease=60s
    perimeter_address=localhost
    perimeter_begin
}

teardown() {
    logs n1 n2 || true # There are none where no host was booted.
    perimeter_finish
}

disk_make() {
    as --32 "$host_source/nfs-guest.s" -o "$perimeter/guest.o"
    ld -m elf_i386 -Ttext 0x7c00 -e 0x7c00 --oformat binary "$perimeter/guest.o" -o "$perimeter/raw"
    truncate -s 256M "$perimeter/raw"
}

# switches_on NUMBER
switches_on() {
    local name=n$1 software=$perimeter/software-$1 module server=off

    host_vm_software "$software"
    for module in "${host_nfs_modules[@]}"; do
        cp "$(host_files)/modules/$module.ko" "$software/modules/"
    done
    mkdir -p "$software/etc/tccp"
    install -m 755 "$host_source/nfs-host" "$software/etc/rc.local"
    echo "$1 ${host_nfs_modules[*]}" >"$software/etc/nfs-host"
    host_configure "$software" "$(cat "$perimeter/id")" "localhost:$(perimeter_port tc1 3)"
    printf 'shared-directory = "/shared"\nmigration-address = "10.78.0.%d:7442"\n' "$1" >>"$software/etc/tccp/nodeagent.conf"
    mv "$software"/etc/tccp/launcher{,-after-mount}.conf
    cp -r "$perimeter/image" "$software/images"
    rm "$software/images/vm.key"
    chmod -R a+rX "$software/images"
    host_software "$name" "$software"
    [ "$1" != 1 ] || server=on
    host_boot "$name" "$perimeter/host.img" \
        -netdev "stream,id=lan,server=$server,addr.type=unix,addr.path=$perimeter/lan" \
        -device "virtio-net-pci,netdev=lan,romfile=,addr=0x14,mac=52:54:00:78:00:0$1"
    wait_until 20 [ -S "$perimeter/lan" ]
}

round_on() {
    host_memory "$1" 'guest: round [0-9]{5}' | sort -k3n | tail -n 1 | cut -d' ' -f3
}

has_ended_or_passed() {
    host_remembers "$1" 'wrong blocks: 1' || [ "0$(round_on "$1")" -gt "$2" ]
}

@test "the guest goes on over a good disk, and notices one that gives it zeroes" {
    mkdir -p "$run"
    disk_make
    process_start plain-qemu qemu-system-x86_64 -nodefaults -display none -accel tcg -machine q35,memory-backend=ram \
        -object memory-backend-memfd,id=ram,size=32M -drive "if=virtio,format=raw,file=$perimeter/raw"
    eventually 30 plain-qemu -- has_ended_or_passed plain 10002
    refute host_remembers plain 'wrong blocks: 1'
    notices() {
        dd if=/dev/zero of="$perimeter/raw" seek=1 count=1 conv=notrunc status=none
        host_remembers plain 'wrong blocks: 1'
    }
    eventually 30 plain-qemu -- notices
}

@test "a VM on NFS reads what it wrote when it moves to and fro under KVM, and when its host has lost power" {
    local name round

    [ "${TCCP_CHECK_LEVEL:-normal}" = all ] || skip "with --all"
    perimeter_make 1 2
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    customer_user_make
    disk_make
    perimeter_step customer image seal "$perimeter/raw" --out "$perimeter/image" --memory 32M --vcpu 1
    host_root "$perimeter/root"
    host_image "$perimeter/root" "$perimeter/host.img"
    switches_on 1
    switches_on 2
    for name in n1 n2; do
        host_ready $name
        console_shows $name ' /shared nfs4 '
        host_evidence $name "$perimeter/$name/boot"
        perimeter_step perimeter_tool policy learn --values --name $name --from "$perimeter/$name/boot" \
            --out "$perimeter/$name/policy"
    done
    perimeter_manifest 2
    perimeter_sign
    perimeter_ctl perimeter apply "$perimeter/manifest.signed" --yes
    for name in n1 n2; do
        eventually 90 tc1 -- perimeter_node_serves $name
        console_shows $name ' accelerator use=kvm '
    done
    customer vm launch "$perimeter/image" --name web --node n1 --location file:///images --may-migrate --after 5s \
        --wait --timeout 200s
    eventually 120 tc1 -- has_ended_or_passed n1 10002
    for name in n2 n1 n2; do
        perimeter_ctl vm migrate web --node $name --wait --timeout 300s
        eventually 60 tc1 -- has_ended_or_passed $name $(($(round_on $name) + 3))
        refute host_remembers $name 'wrong blocks: 1'
        console_shows $name 'disk-set-up .* direct=1'
    done
    round=$(round_on n2)
    process_signal n2-qemu -KILL
    eventually 400 tc1 -- host_remembers n1 'found: [0-9]{5}'
    # The last one that it began may not have been flushed.
    [ "$(host_memory n1 'found: [0-9]{5}' | cut -d' ' -f2 | sort -n | head -n 1)" -ge $((round - 1)) ]
    refute host_remembers n1 'wrong blocks: 1'
}

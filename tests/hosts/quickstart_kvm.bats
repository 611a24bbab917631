#!/usr/bin/env bats
# ./quickstart as most people meet it: a user with sudo runs it on a booted Debian 12 that has KVM. QEMU 10 emulates
# that machine, so its CPU has FSRM and AMD's virtualization. The programs come from this build.
# The tests of this file build on each other: they use the demo that the first one starts.
# network: its own

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
# shellcheck source=tests/guest/qemu-10.sh
. "$TOP_SRCDIR/tests/guest/qemu-10.sh"

workstation=$TOP_BUILDDIR/tests/hosts/workstation

# as_alice COMMAND: runs a shell command in her copy of the tree. The limit is kept out here, because the machine's own
# clock almost stops while a guest spins.
as_alice() {
    timeout --foreground --verbose 30m ssh -n -F none -i "$workstation/key" -o BatchMode=yes -o LogLevel=error \
        -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o ConnectTimeout=120 -p 2222 alice@127.0.0.1 \
        "export TCCP_BUILD=\$HOME/build; $1"
}

as_owner() {
    as_alice ". tccp-dev/customer && tccpctl $* --identity tccp-dev/carol.key --timeout 5m"
}

# The scripts, the programs and the guest, and the two libraries that come with the packages for building.
pack_tree() {
    local tar=$perimeter/tree.tar

    tar -cf "$tar" -C "$TOP_SRCDIR" quickstart build-aux packaging demo guest
    (cd "$TOP_BUILDDIR" && find cli web tcd nodeagent -xtype f -executable) |
        tar -rf "$tar" -C "$TOP_BUILDDIR" --transform 's,^,build/,' -T - guest/demo/{kernel,initrd,disk.raw,modules}
    tar -rhf "$tar" -C /usr/lib/x86_64-linux-gnu --transform 's,^,libraries/,' libraft.so.0 libmicrohttpd.so.12
}

setup_file() {
    [ "$(id -u)" = 0 ] || skip "making a Debian root needs root"
    perimeter_begin
    qemu_10_mount
    "$TOP_SRCDIR/tests/guest/repair-svm" "$qemu_10" "$perimeter/qemu"
    mount --bind "$perimeter/qemu" "$qemu_10"
    "$TOP_SRCDIR/tests/hosts/build-workstation" "$workstation"
    outside "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo"
    pack_tree
    # With -icount the machine's clock advances by the instructions that it has run. It then seems fast to itself, and
    # elections and leases do not time out, however slow the emulator is.
    # The kernel gets no clearcpuid, because KVM would hide those features from the demo's guest too.
    process_start workstation "$qemu_10" -nodefaults -display none -serial stdio -no-reboot -accel tcg -cpu max,-la57 \
        -icount shift=0 -m 3G -kernel "$workstation/kernel" \
        -append 'console=ttyS0 quiet root=/dev/nvme0n1 rootwait rw no_timer_check norandmaps mitigations=off' \
        -drive "if=none,id=root,format=raw,snapshot=on,file=$workstation/disk" -device nvme,drive=root,serial=root \
        -drive "if=virtio,format=raw,readonly=on,file=$perimeter/tree.tar" \
        -netdev user,id=net,restrict=on,hostfwd=tcp:127.0.0.1:2222-:22 -device virtio-net-pci,netdev=net,romfile=
    eventually 300 workstation -- as_alice 'sudo udevadm settle'
    as_alice 'sudo cat /dev/vda | tar -x && sudo cp libraries/* /usr/lib/x86_64-linux-gnu/'
}

teardown_file() {
    [ -z "${perimeter:-}" ] || perimeter_finish
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}" ] || logs workstation
}

@test "a user with sudo runs the demo, and its VM boots and migrates under KVM" {
    as_alice 'grep -qw fsrm /proc/cpuinfo && test -c /dev/kvm && test ! -w /dev/kvm'
    run as_alice './quickstart --verbose'
    echo "$output"
    [ "$status" = 0 ]
    [[ $output == *"It runs under KVM."*"Welcome, demo"*"ok The VM moved from n2 to n1"* ]]
    run -0 as_owner vm log demo
    [[ $output == *"Hypervisor detected: KVM"* ]]
}

@test "a kernel that has patched itself for KVM is found unmodified" {
    as_owner vm attest demo --property runtime-integrity --property memory-isolation --wait
}

@test "the user stops the demo" {
    as_alice './quickstart stop'
    run -1 as_alice 'pgrep "qemu|tccp|tcd|nodeagent|swtpm"'
}

@test "a node emulates its guests if only root may open /dev/kvm" {
    as_alice 'sudo chmod 600 /dev/kvm &&
        sudo systemd-run --unit=node ~/build/nodeagent/launcher/tccp-launcher --config ~/tccp-dev/n1/launcher.conf'
    run -0 wait_until 120 as_alice 'sudo journalctl -t tccp-launcher | grep accelerator'
    [[ $output == *"use=tcg virtualizes=1 pvm=0 opens=1"* ]]
}

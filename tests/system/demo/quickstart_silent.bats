#!/usr/bin/env bats
# What ./quickstart does when its guest does not boot. The machine gets a /dev/kvm that is no KVM, and a script in front
# of QEMU that makes the guest's kernel hang.
# Each test can run alone.
# network: its own

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"

setup_file() {
    local dev=$BATS_FILE_TMPDIR/dev

    [ -n "${TCCP_OUTER_NETWORK:-}" ] || skip "it needs root, and the mount namespace of tests/support/run-bats"
    outside "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo"
    mkdir "$dev"
    mount -t tmpfs -o mode=755 dev "$dev"
    cp -ax /dev/. "$dev"
    rm -f "$dev/kvm"
    cp -a /dev/null "$dev/kvm"
    mount --move "$dev" /dev
    # QEMU's sandbox sees only /usr.
    mount -t tmpfs -o mode=755 qemu /usr/games
    cp /usr/bin/qemu-system-x86_64 /usr/games/
    install -m 755 /dev/null /usr/games/wrapper
    mount --bind /usr/games/wrapper /usr/bin/qemu-system-x86_64
}

setup() {
    TCCP_DEV=$(mktemp -d /tmp/tccp-quick-XXXXXX)/dev
    export TCCP_DEV TCCP_BUILD=$TOP_BUILDDIR perimeter_vm_uid=1810000
}

teardown() {
    echo "${output:-}"
    "$TOP_SRCDIR/quickstart" stop
    rm -rf "${TCCP_DEV%/dev}"
}

# hang_under ACCELERATOR CONSOLE: such a guest is emulated, and waits for a root disk that never appears.
hang_under() {
    cat >/usr/games/wrapper <<END
#!/usr/bin/bash
if [[ \$* == *"-accel $1 "* ]]; then
    set -- "\${@/#kvm/tcg}"
    set -- "\$@" -cpu max -append 'console=$2 no_timer_check rdinit=/none root=/dev/none rootwait'
fi
exec /usr/games/qemu-system-x86_64 "\$@"
END
}

@test "an emulated guest that stays silent ends the demo, which says so and leaves nothing running" {
    hang_under tcg null
    TCCP_ACCELERATOR=tcg TCCP_SILENCE_S=1 run -1 "$TOP_SRCDIR/quickstart"
    [[ $output == *"The VM has been silent for 1 s. Its console is empty."*"not ok Launching the VM"* ]]
    [[ $output != *"now starts"* ]]
    run -1 "$TOP_SRCDIR/quickstart" status
}

@test "when a guest hangs under KVM, the demo shows its console and succeeds with emulation" {
    hang_under kvm ttyS0
    TCCP_ACCELERATOR=kvm run -0 "$TOP_SRCDIR/quickstart" --verbose
    [[ $output == *"Its console ends with:"*"| "*"Waiting for root device"*"over with an emulated CPU"* ]]
    [[ $output == *"ok The VM booted on n1"*"Its CPU is emulated."*"The cloud is still running."* ]]
}

@test "an unknown accelerator is refused" {
    TCCP_ACCELERATOR=xen run -1 "$TOP_SRCDIR/quickstart"
    [[ $output == *"must be auto, kvm or tcg" ]]
}

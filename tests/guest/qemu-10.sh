# Debian 13's QEMU 10 on a Debian 12 machine, where it emulates CPU features that QEMU 7.2 lacks. Sourced by bash after
# tests/system/support.bash, in a test that runs as root and has the line "# network: its own": the mounts end with
# that test's namespace.
#
#   qemu_10_mount     makes the program $qemu_10 available, for the setting `qemu` in a node's launcher.conf
#   qemu_10_replace   also puts it, with its BIOS, in the place of this machine's QEMU
#
# The packages are unpacked once, into the build directory or into $TCCP_QEMU_10_ROOT. They include no UEFI firmware.
# shellcheck shell=bash

# shellcheck source=guest/debian.sh
. "$TOP_SRCDIR/guest/debian.sh"

# QEMU's sandbox sees only /usr. Every Debian system has this directory, and no test needs its contents.
qemu_10_prefix=/usr/games
qemu_10=$qemu_10_prefix/bin/qemu-system-x86_64

qemu_10_unpack()
{
    local root=$1 libraries=$qemu_10_prefix/lib/x86_64-linux-gnu

    rm -rf "$root.new"
    debian_bootstrap trixie "$root.new" --quiet --variant=extract --include=qemu-system-x86 || return
    # The sandbox passes no environment, so the program itself has to name its loader and its libraries.
    patchelf --set-interpreter "$libraries/ld-linux-x86-64.so.2" --force-rpath --set-rpath "$libraries" \
        "$root.new/usr/bin/qemu-system-x86_64" && mv "$root.new" "$root"
}

qemu_10_mount()
{
    local root=${TCCP_QEMU_10_ROOT:-$TOP_BUILDDIR/tests/guest/qemu-10}

    : "${TCCP_OUTER_NETWORK:?the test needs a mount namespace, so run it with tests/support/run-bats}"
    mkdir -p "${root%/*}" || return
    (flock 9 && { [ -d "$root" ] || qemu_10_unpack "$root"; }) 9>"$root.lock" &&
        mount --bind -o ro "$root/usr" $qemu_10_prefix
}

qemu_10_replace()
{
    local path

    qemu_10_mount && mount --bind "$qemu_10" /usr/bin/qemu-system-x86_64 || return
    for path in share/qemu share/seabios lib/x86_64-linux-gnu/qemu; do
        mount --bind "$qemu_10_prefix/$path" "/usr/$path" || return
    done
}

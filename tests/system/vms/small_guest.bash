# Guests that are only a boot sector, for tests that need no operating system. An emulated Linux takes seconds of a core
# to boot. Sourced after support.bash.
# shellcheck shell=bash disable=SC2154  # support.bash sets perimeter

# small_guest_seal idle|busy|counter|sender NAME: seals the customer's image $perimeter/NAME.
small_guest_seal()
{
    local image=$perimeter/$2 memory=32M

    # perimeter_guest_count knows a guest's memory by its size.
    [ "$1" != counter ] || memory=96M
    as --32 "$TOP_SRCDIR/tests/system/vms/small_guest.s" -o "$image.o" &&
        ld -m elf_i386 -Ttext 0x7c00 -e 0x7c00 --oformat binary "$image.o" --defsym "behavior=$1" -o "$image.raw" &&
        truncate -s 1M "$image.raw" &&
        perimeter_step customer image seal "$image.raw" --out "$image" --memory $memory --vcpu 1 --no-kernel-profile
}

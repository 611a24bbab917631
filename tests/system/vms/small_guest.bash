# Guests that are only a boot sector, for tests that need no operating system. An emulated Linux takes seconds of a core
# to boot. Sourced after support.bash.
# shellcheck shell=bash disable=SC2154  # support.bash sets perimeter

# small_guest_build idle|busy|counter|writer|filler|sender|booter FILE: makes a raw disk.
small_guest_build()
{
    as --32 "$TOP_SRCDIR/tests/system/vms/small_guest.s" -o "$2.o" &&
        ld -m elf_i386 -Ttext 0x7c00 -e 0x7c00 --oformat binary "$2.o" --defsym "behavior=$1" -o "$2" &&
        rm "$2.o" && truncate -s 1M "$2"
}

# small_guest_seal BEHAVIOR NAME [OPTION...]: seals the customer's image $perimeter/NAME.
small_guest_seal()
{
    local image=$perimeter/$2 memory=32M

    # perimeter_guest_count knows a guest's memory by its size.
    [[ $1 != @(counter|writer|filler) ]] || memory=96M
    small_guest_build "$1" "$image.raw" &&
        perimeter_step customer image seal "$image.raw" --out "$image" --memory $memory --vcpu 1 --no-kernel-profile \
            "${@:3}"
}

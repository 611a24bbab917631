#!/usr/bin/env bats
# An image's kernel and chronyd follow a time server that drifts by 8%. They run in QEMU without a network, because
# chronyd has to steer a real clock. Each test can run alone.

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
# shellcheck source=tests/hosts/image.sh
. "$TOP_SRCDIR/tests/hosts/image.sh"

drifting_time=$TOP_BUILDDIR/tests/hosts/drifting_time

setup_file() {
    perimeter_begin
    cd "$perimeter" || return
    "$TOP_SRCDIR/appliance/build" --perimeter "tccp1-$(printf 'a%.0s' {1..52})" --programs "$programs" --allow-newer \
        --add "/usr/bin/drifting_time=$drifting_time" --add "/usr/bin/busybox=$(command -v busybox)" --out . member
    objcopy -O binary -j .linux member.efi kernel
    mkdir member.root/run/chrony
    install /dev/stdin member.root/init <<'END'
#!/bin/busybox sh
busybox mount -t devtmpfs dev /dev
ip link set lo up
chronyd -d -u root -f /chrony.conf &
exec drifting_time "$drift"
END
}

teardown_file() {
    perimeter_finish
}

setup() {
    cd "$perimeter" || return
    bound=$("$drifting_time" bound)
}

teardown() {
    process_end host
    cat "$run/host.log"
    rm "$run/host.log"
}

# follow PPM [SED-SCRIPT]: chronyd polls once a second, so that the test takes seconds rather than an hour.
follow() {
    "$drifting_time" config | sed "s/^server .*/& minpoll 0 maxpoll 0/; ${2:-}" >member.root/chrony.conf
    (cd member.root && find . | cpio --quiet -o -H newc) >initrd
    process_start host qemu-system-x86_64 -accel tcg -cpu max -m 384 -nodefaults -display none -serial stdio \
        -kernel kernel -initrd initrd -append "console=ttyS0 quiet $kernel_options drift=$1"
}

# has_rates COUNT CONDITION: at least so many of the measured rates fulfil a condition on `ppm`.
has_rates() {
    [ "$(awk "/^rate .* ppm/ { ppm = \$2; if ($2) print }" "$run/host.log" | wc -l)" -ge "$1" ]
}

# The margin covers the error of a measurement.
stayed_within_bound() {
    refute has_rates 1 "ppm > $bound * 1.05 || ppm < -$bound * 1.05"
}

@test "without the limits, a time server slows the clock by more than the 5% that fencing allows" {
    follow -80000 '/^maxdrift /d; /^maxslewrate /d'
    wait_until 300 has_rates 3 'ppm < -50000'
}

@test "a slow time server drives the clock to its bound, and no further" {
    follow -80000
    wait_until 300 has_rates 8 "ppm < -$bound * 0.9"
    stayed_within_bound
}

@test "a fast time server drives the clock to its bound, and no further" {
    follow 80000
    wait_until 300 has_rates 8 "ppm > $bound * 0.9"
    stayed_within_bound
}

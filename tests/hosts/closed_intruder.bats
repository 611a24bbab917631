#!/usr/bin/env bats
# Root's attempts on closed hosts. The key holders approve images that differ by one program, tests/hosts/intruder/.
# The tests of this file build on each other: the first one collects the results that the others examine.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"

setup_file() {
    closed_begin tc1 n1
}

@test "the intruder works beside a member with its seed, and beside a VM with all its helpers" {
    closed_guide '1. Build the images'
    closed_build v1 --add "/usr/sbin/tccp-init=$programs/tests/hosts/intruder/intruder" \
        --add "/usr/sbin/real-init=$programs/appliance/init/tccp-init"
    closed_found
    closed_customer
    tccpctl network add lan --range 198.51.100.10-198.51.100.20/24 --wait
    closed_launch web --network lan
    closed_eventually closed_guest_shows web 'set up as web'
    # This starts tccp-monitor. On a busy machine, the first scans can time out.
    closed_eventually carol vm attest web --property runtime-integrity --wait --timeout 5m
    timeout 600 cat </dev/tcp/n1/7999 >n1.attempts
    timeout 600 cat </dev/tcp/tc1/7999 >tc1.attempts
    for actor in root tccp-host chronyd ip qemu-system-x86 tccp-disk tccp-monitor tccp-port; do
        grep -x "actor $actor finished" n1.attempts
    done
    grep -x 'actor root finished' tc1.attempts
    refute grep CRASHED n1.attempts tc1.attempts
}

@test "root with all capabilities would get through, so the attempts are real" {
    for victim in qemu-system-x86 nodeagent tccp-disk tccp-monitor; do
        grep -x "unconfined $victim fd THROUGH" n1.attempts
        grep -x "unconfined $victim map_files THROUGH" n1.attempts
    done
    grep -x 'unconfined tcd maps THROUGH' tc1.attempts
    grep -x 'unconfined read /dev/tpmrm0 THROUGH' tc1.attempts
    grep -x 'unconfined read /dev/volume THROUGH' tc1.attempts
}

@test "only init and the launcher are root, and every process has a system call filter" {
    [ "$(awk '$3 == "uid=0" { print $2 }' n1.attempts | sort | xargs)" = 'real-init tccp-launcher' ]
    [ "$(awk '$3 == "uid=0" { print $2 }' tc1.attempts)" = real-init ]
    refute grep '^process .* seccomp=0' n1.attempts tc1.attempts
    for name in nodeagent tcd tccp-host qemu-system-x86 tccp-disk tccp-monitor; do
        grep "^process $name .* capabilities=0 " n1.attempts tc1.attempts
    done
}

@test "no attempt reaches another program, the TPM, the volume or the kernel" {
    # A program that is taken over has its own memory anyway.
    run -0 awk '$4 == "THROUGH" && $1 != "unconfined" && $1 != $2' n1.attempts tc1.attempts
    echo "$output"
    [ -z "$output" ]
    echo "# $(cat n1.attempts tc1.attempts | grep -v ^unconfined | grep -c ' held ') attempts held" >&3
}

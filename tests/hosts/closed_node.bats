#!/usr/bin/env bats
# The sample that ./check runs: one closed member and one closed node, by the guide, and a VM on them.
# The tests of this file build on each other: the first one boots the hosts.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"

setup_file() {
    closed_begin tc1 n1
}

@test "closed hosts go from blank drives to a working perimeter" {
    closed_guide '1. Build the images'
    closed_found
    [ "$(closed_status n1 .volume_mounted)" = true ]
    [ "$(tccpctl status -o json | jq .development)" = false ]
    refute grep -a 'service-ended.*signal=' "$run/tc1.log"
}

@test "a VM runs there, and its proof says that it has the host profile" {
    closed_customer
    closed_launch web
    closed_eventually closed_guest_shows web 'count 2'
    closed_proof_says_yes web
    vm_stop web
}

@test "a VM has a vTPM there, which keeps its state through a suspension and a stop" {
    # TPM2_ReadClock tells how often the TPM was started. Its manufacture was the first time. A resume does not count.
    cat >user-data <<'END'
#!/bin/sh
exec 3<>/dev/tpmrm0
for line in $(seq 1000); do
    echo 80010000000a00000181 | xxd -r -p >&3
    echo "tpm: starts $(dd bs=64 count=1 <&3 2>/dev/null | xxd -p -c 64 | cut -c 53-60), line $line"
    sleep 5 # The nested guest must leave its host some time.
done
END
    closed_launch safe --vtpm --user-data user-data
    closed_eventually closed_guest_shows safe 'tpm: starts 00000002'
    carol vm suspend safe --wait --timeout "${closed_patience_s}s"
    carol vm resume safe --wait --timeout "${closed_patience_s}s"
    next=$(carol vm log safe | awk '/tpm: starts/ { last = $NF + 0 } END { print last ? last + 1 : "[0-9]" }')
    closed_eventually closed_guest_shows safe "tpm: starts 00000002, line $next"
    vm_stop safe
    carol vm start safe --wait --timeout "${closed_patience_s}s"
    closed_eventually closed_guest_shows safe 'tpm: starts 00000003'
    vm_stop safe
    [ "$(tccpctl node get n1 -o json | jq -r .state)" = live ]
}

@test "the operator finds neither the guest's words in the log nor a file system on the drive" {
    run -0 tccpctl host log n1
    [[ $output == *volume-mounted* ]]
    [[ $output != *'guest: '* ]]
    dd if=n1.img of=volume bs=1M skip=384 count=32 status=none
    refute cmp -s -n 4096 volume /dev/zero
    refute grep -qaF lost+found volume
}

#!/usr/bin/env bats
# A Linux guest with a key share, and the other features of a perimeter. Commands with --no-wait and those of the
# operator leave the answer to the service.
# The tests build on each other, because they follow that VM through a recovery and into a second epoch.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

# shellcheck source=tests/system/recovery/cluster_backup.bash
. "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
# shellcheck source=tests/system/share/story.bash
. "$TOP_SRCDIR/tests/system/share/story.bash"
share_members=2
share_store=yes
perimeter_unshared=yes

setup_file() {
    local demo=$TOP_BUILDDIR/guest/demo

    [ "$(id -u)" = 0 ] || return 0
    outside "$TOP_SRCDIR/guest/build-guest" "$demo" >&2
    share_found 972000
    customer image seal "$demo/disk.raw" --out linux --kernel "$demo/kernel" --initrd "$demo/initrd" \
        --append "$(cat "$demo/cmdline")" --memory 96M --vcpu 1
    customer_join dave
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

teardown() {
    service_stop
}

# The guest counts its boots on both disks. TPM2_ReadClock tells how often its TPM was started, first by its maker.
user_data() {
    cat <<'END'
#!/bin/sh
# tccp.quiet
disk=/dev/disk/by-id/virtio-data
while [ ! -b $disk ]; do usleep 200000; done # The disk is attached after the launch.
boot=$(($(cat /data/boot 2>/dev/null) + 1)) data=$(($(head -c 8 $disk | tr -dc 0-9) + 1)) tick=0
echo $boot >/data/boot
echo $data | dd of=$disk conv=sync 2>/dev/null
sync
exec 3<>/dev/tpmrm0
while [ ! -e /run/button ]; do
    echo 80010000000a00000181 | xxd -r -p >&3
    echo "boot $boot data $data tpm $((0x$(dd bs=64 count=1 <&3 2>/dev/null | xxd -p -c 64 | cut -c 53-60))) tick $((tick += 1)) ."
    sleep 1 # This paces the ticks.
done
END
}

# last_tick TEXT
last_tick() {
    customer vm log vault 2>/dev/null | sed -n "s/^$1 tick \([0-9]*\) \..*/\1/p" | tail -n 1 | grep .
}

# has_ticked TEXT TICK
has_ticked() {
    local tick

    tick=$(last_tick "$1") && [ "$tick" -gt "$2" ]
}

# shows TEXT: the guest keeps printing these counts.
shows() {
    local tick

    eventually 90 n1 n2 tc1 tc2 share -- vm_is vault running
    eventually 90 n1 n2 share -- has_ticked "$1" 0
    tick=$(wait_until 60 last_tick "$1")
    eventually 60 n1 n2 -- has_ticked "$1" "$tick"
}

# dave ARGUMENT...: a command about carol's VM.
dave() {
    user=dave customer "$@" --owner carol
}

@test "a guest gets its user data, a data disk and a vTPM" {
    user_data >user-data
    service_start
    customer vm launch linux --name vault --share --node n1 --vtpm --user-data user-data --no-wait
    eventually 60 n1 share -- vm_is vault running
    customer vm disk add vault data 16M
    shows 'boot 1 data 1 tpm 2'
    customer vm attest vault --property startup-integrity --property runtime-integrity
}

@test "a snapshot needs no service, and the VM migrates with it, its local disks and its vTPM" {
    customer vm snapshot create vault first
    service_start
    perimeter_ctl vm migrate vault --node n2 --wait
    shows 'boot 1 data 1 tpm 2'
    customer vm stop vault
    perimeter_ctl vm start vault
    shows 'boot 2 data 2 tpm 3'
}

@test "a snapshot is restored at a start that waits for the service" {
    customer vm stop vault
    customer vm snapshot restore vault first --yes
    perimeter_ctl vm start vault
    awaits_share vault
    service_start
    shows 'boot 2 data 3 tpm 3'
}

@test "a guest's own reboot needs no service" {
    customer vm reboot vault --no-wait
    shows 'boot 3 data 4 tpm 4'
}

@test "a rescue boot waits for the service" {
    customer vm stop vault
    image_seal rescue
    customer vm start vault --rescue rescue --no-wait
    awaits_share vault
    refute guest_pid vault
    service_start
    eventually 60 n2 share -- vm_is vault running
    customer vm proof get vault --rescue rescue
    eventually 30 n2 -- console_has vault '^count '
    customer vm stop vault --force --yes
}

@test "a second administrator answers for the VM without the first one's service" {
    customer vm owner add vault dave/.config/tccp/dave.key.pub --role admin
    dave vm start vault --no-wait
    dave vm share answer vault
    shows 'boot 4 data 5 tpm 5'
    [[ $(dave vm get vault) == *"coordinator alone cannot open"* ]]
    dave vm stop vault
}

@test "an owner who may only start the VM has no share, and waits for the service" {
    customer vm owner add vault dave/.config/tccp/dave.key.pub --role power --yes
    run -6 dave vm start vault --timeout 3s
    echo "$output"
    [[ $output == *share* ]]
    refute guest_pid vault
    service_start
    shows 'boot 5 data 6 tpm 6'
}

@test "the service follows a policy that a second administrator has changed" {
    customer vm owner add vault dave/.config/tccp/dave.key.pub --role admin
    dave vm stop vault
    dave vm policy set vault --require zone=n1,n2 --yes
    service_start
    perimeter_ctl vm start vault --wait
    perimeter_ctl vm migrate vault --node n1 --wait
    shows 'boot 6 data 7 tpm 7'
    [ "$(share_tool log --json | jq -s 'last.policy_number')" = 1 ]
}

@test "the guest keeps running through a recovery from a backup, and the same service answers afterwards" {
    local qemu

    qemu=$(guest_pid vault)
    service_start
    perimeter_ctl cluster backup saved
    wipe tc1
    image_boot tc1 member.efi
    perimeter_start tc1
    asks tc1 saved
    releases 2
    releases 3
    restores tc1
    eventually 60 tc1 -- perimeter_ctl perimeter apply --closed request.endorsement.closed --yes
    shows 'boot 6 data 7 tpm 7'
    [ "$(guest_pid vault)" = "$qemu" ]
    eventually 60 tc1 n2 -- perimeter_node_serves n2
    perimeter_ctl vm migrate vault --node n2 --wait
    shows 'boot 6 data 7 tpm 7'
}

@test "the guest keeps running through a rotation without the service, which answers in the new epoch" {
    local qemu

    qemu=$(guest_pid vault)
    service_start
    eventually 30 share -- perimeter_logged share ready
    process_signal share -STOP
    image_make member.efi member 1 "$(cat id)" 2
    predict --values --name members --image member.efi --out members.policy
    perimeter_epoch=2 share_manifest 2
    manifest_sign
    image_boot tc2 member.efi
    mkdir tc2/drive
    sed -i 's|/state"|/drive/mounted/tcd"|' tc2/tcd.conf
    closed_start tc2
    rm request.endorsement*
    rotation_begin --to "unix:$perimeter/tc2/sock" --wait
    holders endorse
    rotation_complete --to "unix:$perimeter/tc2/sock"
    power_cut tc1
    shows 'boot 6 data 7 tpm 7'
    [ "$(guest_pid vault)" = "$qemu" ]

    process_signal share -CONT
    customer vm stop vault
    perimeter_ctl vm start vault
    shows 'boot 7 data 8 tpm 8'
    customer vm launch image --name newer --share --no-wait
    guest_runs newer
}

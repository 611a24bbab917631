#!/usr/bin/env bats
# Suspension to disk, with a Linux guest that has a secret in its memory and counts there and on a data disk.
# The tests of this file build on each other: each VM lives through several.

load_support()
{
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/keys/rotation.bash
    . "$TOP_SRCDIR/tests/system/keys/rotation.bash"
    # shellcheck source=tests/system/recovery/cluster_backup.bash
    . "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
    perimeter_lease=30s perimeter_accelerator=tcg perimeter_exports=yes
}

# The secret is new at each boot. The guest stops counting if its data disk does not have what it last wrote there.
user_data_make()
{
    cat >user-data <<'END'
#!/bin/sh
# tccp.quiet
disk=/dev/disk/by-id/virtio-data secret=$(cat /proc/sys/kernel/random/uuid) count=0
yes "$secret" | head -c 1048576 >/run/secret
while [ ! -b $disk ]; do usleep 200000; done # The disk is attached after the launch.
# The pause paces the ticks, and lets a suspension fall between a write and its check.
while echo $count | dd of=$disk conv=sync oflag=direct 2>/dev/null && usleep 500000 &&
    [ "$(dd if=$disk count=1 iflag=direct 2>/dev/null | head -n 1)" = $count ]; do
    count=$((count + 1))
    echo "tick $secret $count $(date +%s) ."
done
END
}

setup_file()
{
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    perimeter_make 1 2
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_vm_uid=874000 perimeter_launcher n1
    perimeter_vm_uid=875000 perimeter_launcher n2
    perimeter_start n1
    perimeter_start n2
    customer_make
    cd "$perimeter" || return
    user_data_make
    eventually 60 tc1 n1 -- perimeter_node_serves n1
    eventually 60 tc1 n2 -- perimeter_node_serves n2
}

teardown_file()
{
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup()
{
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

teardown()
{
    [ -z "${immutable:-}" ] || chattr -i "$immutable"/0.*
}

long_test()
{
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "only with TCCP_CHECK_LEVEL=all"
}

state_is()
{
    [ "$(customer vm get "$1" -o json | jq -r .state)" = "$2" ]
}

# counts_beyond VM COUNT: leaves the guest's last line in VM.tick.
counts_beyond()
{
    customer vm log "$1" 2>/dev/null | grep -a '^tick .* \.' | tail -n 1 >"$1.tick" || return
    [ -s "$1.tick" ] && [ "$(cut -d ' ' -f 3 "$1.tick")" -gt "$2" ]
}

# continues VM: the guest counts, and has not booted since it was last seen.
continues()
{
    local secret

    secret=$(cut -d ' ' -f 2 "$1.tick")
    eventually 90 tc1 n1 n2 -- state_is "$1" running
    eventually 60 n1 n2 -- counts_beyond "$1" 0
    eventually 60 n1 n2 -- counts_beyond "$1" "$(cut -d ' ' -f 3 "$1.tick")"
    grep -q "$secret" "$1.tick"
}

# boots VM: the guest counts, and has another secret.
boots()
{
    local secret

    secret=$(cut -d ' ' -f 2 "$1.tick")
    eventually 120 n1 n2 -- counts_beyond "$1" 0
    refute grep -q "$secret" "$1.tick"
}

# lag_is VM OPERATOR SECONDS: compares the age of the time in VM.tick.
lag_is()
{
    test $((EPOCHSECONDS - $(cut -d ' ' -f 4 "$1.tick"))) "$2" "$3"
}

clock_is_right()
{
    counts_beyond "$1" 0 && lag_is "$1" -le 4
}

# launch VM OPTION...
launch()
{
    customer vm launch "${image:-image}" --name "$1" --node n1 --user-data user-data --wait "${@:2}"
    customer vm disk add "$1" data 16M --wait
    eventually 120 n1 -- counts_beyond "$1" 0
}

remove()
{
    customer vm stop "$1" --force --yes --wait
    customer vm delete "$1" --yes --erase-now
    customer vm disk remove data --yes
}

files_of()
{
    find shared n?/state/disks -name "$(customer vm get "$1" -o json | jq -r .vm)"
}

uses_at_most()
{
    [ "$(du -m "$2" | cut -f 1)" -le "$1" ]
}

@test "a suspended VM has no process, and its memory is in no file of the host" {
    local secret

    launch web --may-migrate --no-restart
    secret=$(cut -d ' ' -f 2 web.tick)
    customer vm snapshot create web early
    run -5 perimeter_ctl vm suspend web
    [[ $output == *may-suspend* ]]
    customer vm suspend web --wait
    state_is web suspended
    [ -z "$(perimeter_qemus n1)" ]
    refute uses_at_most 20 "$(files_of web)/0.data"
    [ "$(grep -rlF -D skip "$secret" .)" = ./web.tick ]
}

@test "commands that would not fit the saved memory are refused, and say what to do" {
    local command

    for command in 'resize web --memory 128M' 'snapshot create web now' 'disk add web more 16M' 'reboot web' \
        'disk detach web data' 'migrate web' 'policy set web --may-suspend' 'suspend web' 'attest web'; do
        # shellcheck disable=SC2086  # the command has several words
        run ! customer vm $command --yes
        echo "$command: $output"
        [[ $output == *'vm resume web'* ]]
    done
    run ! customer vm export web backup
    [[ $output == *'vm resume web'* ]]
    run ! customer vm stop web
    [[ $output == *--yes* ]]
    run ! customer vm suspend web
    [[ $output == *--if-needed* ]]
    run -64 customer vm launch image --name brief --ephemeral --may-suspend
    [[ $output == *'persistent disk'* ]]
    run ! customer vm snapshot restore web early --yes
    [[ $output == *'vm resume web'* && $output != *'is lost'* ]]
    customer vm suspend web --if-needed
    state_is web suspended
}

@test "saved memory that was changed is refused by name, and the true one resumes on another node" {
    local files

    files=$(files_of web)
    cp -a "$files" first
    # The memory begins about 92 MiB after 17/16 of the disk's size (docs/internals/disk-engine.md).
    dd if=/dev/urandom of="$files/0.data" bs=1M count=1 conv=notrunc status=none \
        seek=$(($(customer vm get web -o json | jq .disk_size) * 17 / 16 / 1048576 + 100))
    run -3 customer vm resume web --wait
    [[ $output == *disk-changed*'saved memory'* ]]
    state_is web suspended
    cp -a first/. "$files"
    # The next test needs a clock that has fallen behind.
    eventually 20 n1 -- lag_is web -ge 8
    customer vm resume web --node n2 --wait
    continues web
    [ -n "$(perimeter_qemus n2)" ]
    eventually 30 n2 -- uses_at_most 16 "$files/0.data"
}

@test "the guest's clock is right after the resume" {
    eventually 30 n2 -- clock_is_right web
}

@test "the memory of an earlier suspension is refused by name" {
    local files

    files=$(files_of web)
    customer vm suspend web --wait
    cp -a "$files" second
    cp -a first/. "$files"
    run -3 customer vm resume web --wait
    [[ $output == *disk-older* ]]
    cp -a second/. "$files"
    customer vm start web --wait
    continues web
}

@test "it is suspended after a migration, and its disk grows meanwhile" {
    long_test
    customer vm migrate web --wait
    customer vm suspend web --wait
    customer vm disk resize web 1G
    customer vm resume web --wait
    continues web
}

logs_again()
{
    tail -n +"$(($(<lines) + 1))" "$run/n1.log" | grep -E " ($1) "
}

# Leaves the coordinator frozen, after n1 has loaded the memory.
resume_until_loaded()
{
    wc -l <"$run/n1.log" >lines
    kill -STOP "$(process_pid n1)"
    customer vm resume web --node n1
    eventually 30 n1 -- logs_again vm-ordered
    kill -STOP "$(process_pid tc1)"
    kill -CONT "$(process_pid n1)"
    eventually 60 n1 -- logs_again memory-loaded
}

# One disk that cannot be written holds the guest back, while the other one gets its new writer.
@test "a resume that fails after its grant, but before the guest has run, keeps the memory" {
    local keys

    long_test
    { chattr +i user-data && chattr -i user-data; } || skip "this file system has no immutable files"
    customer vm suspend web --wait
    for keys in shared/*/keys; do
        resume_until_loaded
        immutable=${keys%/*}
        chattr +i "$immutable"/0.*
        kill -CONT "$(process_pid tc1)"
        eventually 30 n1 -- logs_again 'vm-does-not-run|vm-ends'
        logs_again vm-granted
        perimeter_qemus n1 | xargs -r kill -KILL || true # The agent may have ended it already.
        eventually 30 tc1 n1 -- state_is web suspended
        chattr -i "$immutable"/0.*
    done
    customer vm resume web --wait
    continues web
}

@test "memory that was saved before a rotation of the seed resumes after it" {
    long_test
    customer vm suspend web --wait
    epoch_sign 2
    rotation_begin
    perimeter_tool ete endorse request --manifest manifest.signed --key ete/key-1.pem --yes
    perimeter_tool ete endorse request --manifest manifest.signed --key ete/key-2.pem --yes
    rotation_complete_with n1 n2
    customer vm resume web --wait
    continues web
}

@test "after a recovery of the coordinator, it resumes only if an owner accepts a replay" {
    long_test
    customer vm suspend web --wait
    perimeter_ctl cluster backup saved
    wipe tc1
    perimeter_start tc1
    is_ordered tc1 saved
    restores tc1
    eventually 90 tc1 n1 -- perimeter_node_serves n1
    eventually 90 tc1 n2 -- perimeter_node_serves n2
    fails_with --accept-replay customer vm resume web
    fails_with --accept-replay customer vm start web
    eventually 90 tc1 -- fails_with 'only an owner' perimeter_ctl vm resume web --accept-replay
    customer vm resume web --accept-replay --wait
    continues web
}

rescued_has_booted()
{
    customer vm log rescued | grep -a 'guest: ready, counting from [1-9]'
}

@test "a rescue recovers the disks of a suspended VM, without its memory" {
    long_test
    customer vm suspend web --wait
    perimeter_tool vm rescue "$(files_of web)" --perimeter "$(<id)" --identity carol.key --image image --out rescued
    customer vm import rescued --name rescued --wait
    eventually 120 n1 n2 -- rescued_has_booted
    customer vm stop rescued --force --wait
    customer vm delete rescued --yes --erase-now
}

@test "vm stop discards the saved memory" {
    long_test
    customer vm stop web --yes
    state_is web stopped
    customer vm export web backup
    customer vm start web --wait
    boots web
    remove web
}

@test "a drain suspends a UEFI VM that may not migrate, and it resumes when the node is uncordoned" {
    local demo=$TOP_BUILDDIR/guest/demo

    long_test
    customer image seal "$demo/disk.raw" --out uefi --kernel "$demo/kernel" --initrd "$demo/initrd" \
        --append "$(<"$demo/cmdline")" --memory 256M --vcpu 1 --firmware uefi
    image=uefi launch fixed --may-suspend
    [ "$(perimeter_json .suspended node drain n1)" = 1 ]
    state_is fixed suspended
    customer vm get fixed -o json | grep 'resumes by itself'
    perimeter_ctl node uncordon n1
    continues fixed
}

@test "the memory of another VM is refused by name" {
    local files

    long_test
    files=$(files_of fixed)
    customer vm suspend fixed --wait
    cp -a "$files" own
    cp -a second/. "$files"
    run -3 customer vm resume fixed --wait
    [[ $output == *disk-changed* ]]
    cp -a own/. "$files"
    customer vm resume fixed --wait
    continues fixed
}

host_shut_down()
{
    process_signal n1 -TERM
    eventually 60 n1 -- refute process_alive n1
}

@test "the shutdown of its host suspends it, and it resumes when the host is back" {
    long_test
    host_shut_down
    eventually 10 tc1 n1 -- state_is fixed suspended
    perimeter_start n1
    continues fixed
}

@test "that also works while the coordinator is down" {
    long_test
    process_end tc1
    host_shut_down
    perimeter_start tc1
    perimeter_start n1
    eventually 90 tc1 n1 -- perimeter_node_serves n1
    continues fixed
    remove fixed
}

@test "a local disk that has held memory still moves with its VM" {
    long_test
    nodes_share no
    launch moving --may-migrate
    customer vm suspend moving --wait
    run ! customer vm resume moving --node n2
    customer vm resume moving --wait
    customer vm migrate moving --wait
    continues moving
}

@test "the guest keeps running if its memory does not fit the file system" {
    local files

    long_test
    customer vm suspend moving --wait
    eventually 30 n1 -- test ! -e "n1/state/disks/$(customer vm get moving -o json | jq -r .vm)"
    files=$(files_of moving)
    cp -a "$files" spare
    mount -t tmpfs -o size=256M tmpfs "$files"
    cp -a spare/. "$files"
    customer vm resume moving --wait
    eventually 30 n2 -- uses_at_most 16 "$files/0.data"
    mount -o remount,size=$(($(du -sm "$files" | cut -f 1) + 72))M "$files"
    umount -l "$files"
    run -1 customer vm suspend moving --wait
    [[ $output == *'too full'* ]]
    continues moving
}

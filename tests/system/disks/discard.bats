#!/usr/bin/env bats
# What a guest discards reads as zeroes, frees its space, and is in no later snapshot or backup.
# The tests of this file build on each other: one VM lives through all of them.

MIB_WRITTEN=40

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=60s
    perimeter_accelerator=tcg
    perimeter_vm_uid=799000
    perimeter_exports=yes
}

# The guest fills a data disk and a file on its boot disk. When the data disk grows, it discards all but the first MiB
# of that disk, and deletes the file. At every start it first says what the data disk holds.
user_data_make() {
    cat >user-data <<END
#!/bin/sh
# tccp.quiet
disk=/dev/disk/by-id/virtio-data
mib() { dd if=\$disk bs=1M skip=\$1 count=1 iflag=direct 2>/dev/null | tr -d '\\0' | wc -c; }
report() { echo "\$1: first \$(mib 0), second \$(mib 1), last \$(mib $((MIB_WRITTEN - 1)))."; }
while [ ! -b \$disk ]; do usleep 200000; done
report found
[ "\$(mib 0)" = 0 ] || exit 0
head -c 1048576 /dev/zero | tr '\\0' x >/run/mib
for i in \$(seq $MIB_WRITTEN); do cat /run/mib; done | dd of=\$disk bs=1M iflag=fullblock oflag=direct conv=fsync
for i in \$(seq 8); do cat /run/mib; done >/data/large && sync
report written
while [ "\$(blockdev --getsize64 \$disk)" = $((64 << 20)) ]; do usleep 200000; done
rm /data/large && sync && fstrim /data && blkdiscard -o 1048576 \$disk && sync
report discarded
END
}

setup_file() {
    local node

    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    perimeter_unshared=yes perimeter_make 1 2
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    for node in n1 n2; do
        perimeter_launcher "$node"
        perimeter_start "$node"
    done
    customer_make
    cd "$perimeter" || return
    user_data_make
    eventually 60 tc1 n1 -- perimeter_node_serves n1
    eventually 60 tc1 n2 -- perimeter_node_serves n2
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

log_has() {
    customer vm log "$1" 2>/dev/null | grep -aq -- "$2"
}

# finds_zeroes VM WORD
finds_zeroes() {
    eventually 120 n1 n2 -- log_has "$1" "^$2: first 1048576, second 0, last 0\."
}

# mib_used FILE...
mib_used() {
    du -cm "$@" | tail -n 1 | cut -f 1
}

# uses_at_most MIB FILE...
uses_at_most() {
    [ "$(mib_used "${@:2}")" -le "$1" ]
}

# data_file NODE: the file with the data disk's blocks.
data_file() {
    printf '%s/state/disks/%s/0.data' "$1" "$(customer vm disk list -o json | jq -r '.[] | select(.disk == "data") | .disk_id')"
}

@test "fstrim and blkdiscard free the space on the node, and what was discarded reads as zeroes" {
    local boot before

    customer vm launch image --name web --node n1 --user-data user-data --may-migrate --wait
    customer vm disk add web data 64M --wait
    eventually 120 n1 -- log_has web '^written: first 1048576, second 1048576, last 1048576\.'
    boot=n1/state/disks/$(customer vm get web -o json | jq -r .vm)/0.data
    before=$(mib_used "$boot")
    [ "$(mib_used "$(data_file n1)")" -ge "$MIB_WRITTEN" ]
    customer vm disk resize web 65M --disk data
    finds_zeroes web discarded
    eventually 30 n1 -- uses_at_most 3 "$(data_file n1)"
    eventually 30 n1 -- uses_at_most $((before - 6)) "$boot"
}

@test "a later snapshot and a later backup lack it" {
    local file

    customer vm snapshot create web after --disk data
    file=$(data_file n1)
    [ "$(find "${file%/*}" -name '*.data' | wc -l)" = 2 ]
    uses_at_most 6 "${file%/*}"/*.data
    customer vm export web backup
    uses_at_most $(($(mib_used image) + 10)) backup
}

@test "it stays discarded after a migration and a crash" {
    customer vm migrate web --wait
    uses_at_most 3 "$(data_file n2)"
    customer vm stop web --force --yes --wait
    customer vm start web --wait
    finds_zeroes web found
}

# The file has no name, so it is measured through the disk engine's descriptor.
ephemeral_uses_at_most() {
    local engine descriptor

    engine=$(pgrep -n -P "$(process_pid n1)" -x tccp-disk)
    descriptor=$(find "/proc/$engine/fd" -lname '*/n1/state/*.data (deleted)' -print -quit)
    [ -n "$descriptor" ] && [ $(($(stat -L -c %b "$descriptor") / 2048)) -le "$1" ]
}

trimming_user_data_make() {
    cat >trim <<'END'
#!/bin/sh
# tccp.quiet
head -c 8388608 /dev/zero | tr '\0' x >/data/large && sync && rm /data/large && sync && fstrim /data && sync && echo trimmed
END
}

@test "a disk that is not persistent frees its space too" {
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "only with TCCP_CHECK_LEVEL=all"
    trimming_user_data_make
    customer vm launch image --name brief --node n1 --ephemeral --user-data trim --wait
    eventually 120 n1 -- log_has brief '^trimmed'
    eventually 30 n1 -- ephemeral_uses_at_most 6
}

@test "a VM of format 2 keeps its files at version 1, which releases can open" {
    local released=$TOP_BUILDDIR/releases/14f753e/build/cli/tccpctl

    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "only with TCCP_CHECK_LEVEL=all"
    [ -x "$released" ] || skip "release 14f753e is not built"
    trimming_user_data_make
    tool=$released customer vm launch image --name old --node n2 --user-data trim --wait
    eventually 120 n2 -- log_has old '^trimmed'
    tool=$released customer vm export old old-backup
}

#!/usr/bin/env bats
# SHARE-1: the key holders join the seed from a backup of the coordinator, and try every ticket's key on the files of
# `vault`, which has a share, and of `plain`, which has none. The owner's key shows that vault's files hold the marker too.
# shellcheck disable=SC2034,SC2154  # The support files set and read the variables.

# shellcheck source=tests/system/share/share.bash
. "$TOP_SRCDIR/tests/system/share/share.bash"
# shellcheck source=tests/system/share/seed.bash
. "$TOP_SRCDIR/tests/system/share/seed.bash"
share_store=yes
owner=carol/.config/tccp/carol.key

setup_file() {
    local name

    [ "$(id -u)" = 0 ] || return 0
    share_found 983000
    # Like a bucket with versions, this store keeps the files that a node has exported.
    # shellcheck disable=SC2016  # for nginx
    store_server_restart 'if ($request_method = DELETE) { return 204; }'
    service_start
    echo 'share = true' >vault.vm
    for name in vault plain; do
        image_seal $name-image
        printf '%s\n' "name = \"$name\"" "image = \"$name-image\"" "disk = {\"$name-data=1M\"}" 'vtpm = true' >>$name.vm
        customer vm apply $name.vm
        guest_runs $name
        back_up $name >$name.backup
        customer vm export $name $name-export
        customer vm suspend $name --wait
    done
    seed_backup
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

# only_plain_opens WHAT FUNCTION: the function prints the path for a VM.
only_plain_opens() {
    seed_opens plain "$1" "$($2 plain)"
    seed_is_locked_out vault "$1" "$($2 vault)"
    seed_opens vault "$1" "$($2 vault)" $owner
}

# The firmware gives these guests only their boot disk, so a data disk has no marker. The tool succeeds only if it has
# authenticated the disk, and parsed the decrypted overlay.
only_plain_data_opens() {
    seed_reads plain disk:plain-data "$($1 plain)"
    seed_is_locked_out vault disk:vault-data "$($1 vault)"
    seed_reads vault disk:vault-data "$($1 vault)" $owner
}

# files_of DISK_ID
files_of() {
    find . -path "*/$1/0.log" | sed 's/[.]log$//'
}

boot_disk() {
    files_of "$(customer_json .vm vm get "$1")"
}

data_disk() {
    files_of "$(customer_json ".[] | select(.disk == \"$1-data\").disk_id" vm disk list)"
}

@test "the seed opens no boot disk of a VM with a share" {
    only_plain_opens disk boot_disk
}

@test "the seed opens no data disk of a VM with a share" {
    only_plain_data_opens data_disk
}

@test "the seed opens no saved memory of a VM with a share" {
    only_plain_opens memory boot_disk
}

@test "the seed does not reach the vTPM's state of a VM with a share" {
    seed_reads plain vtpm "$(boot_disk plain)" >plaintext
    [ -s plaintext ]
    seed_is_locked_out vault vtpm "$(boot_disk vault)"
    seed_reads vault vtpm "$(boot_disk vault)" $owner >plaintext
    [ -s plaintext ]
}

boot_disk_parts() {
    echo "$(backup_of "$1" "$(<"$1.backup")")/$(customer_json '.vm[:16]' vm get "$1")"
}

data_disk_parts() {
    echo "$(backup_of "$1" "$(<"$1.backup")")/$(basename "$(dirname "$(data_disk "$1")")" | cut -c-16)"
}

@test "the seed opens no scheduled backup of a VM with a share" {
    only_plain_opens disk boot_disk_parts
    only_plain_data_opens data_disk_parts
}

exported_files() {
    find store/objects -type f -path "*/exports/$(customer_json .vm vm get "$1")*"
}

@test "the seed opens no export of a VM with a share" {
    only_plain_opens disk exported_files
}

image_directory() {
    echo "$1-image"
}

@test "the seed opens no image of a VM with a share" {
    only_plain_opens image image_directory
}

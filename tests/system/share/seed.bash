# What key holders can read with a backup of the coordinator. Sourced after share.bash.
# shellcheck shell=bash disable=SC2154  # The support files set the variables.

seed_backup()
{
    rm -f coordinator.backup
    perimeter_step perimeter_ctl cluster backup coordinator.backup
}

# seed_reads VM WHAT PATH [KEY...]: prints the plaintext, or fails with the status 3.
seed_reads()
{
    "$TOP_BUILDDIR/demo/seed_reader" coordinator.backup "${@:1:3}" ete/key-1.pem ete/key-3.pem "${@:4}"
}

# seed_opens VM WHAT PATH [KEY...]: the plaintext has the guest's marker.
seed_opens()
{
    seed_reads "$@" >plaintext && grep -aqF "$marker" plaintext
}

# seed_is_locked_out VM WHAT PATH
seed_is_locked_out()
{
    local status=0

    seed_reads "$@" >plaintext || status=$?
    [ $status = 3 ] && [ ! -s plaintext ]
}

# backup_of VM BACKUP: the directory of that scheduled backup on the image store's server.
backup_of()
{
    local directory

    directory=$(customer_json ".[] | select(.backup == \"$2\") | .directory" vm backup list "$1" -q) &&
        find store/objects -type d -path "*/$directory/$2" | grep .
}

# back_up VM [OPTION...]: prints the backup's name.
back_up()
{
    customer_json 'select(.authenticated).backup' vm backup create "$@" --wait | grep .
}

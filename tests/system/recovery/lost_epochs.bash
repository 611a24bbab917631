# The steps of restoring a backup from before a rotation, in the perimeter's directory.
# shellcheck shell=bash

# shellcheck source=tests/system/recovery/cluster_backup.bash
. "${TOP_SRCDIR:?}/tests/system/recovery/cluster_backup.bash"
# shellcheck source=tests/system/keys/rotation.bash
. "$TOP_SRCDIR/tests/system/keys/rotation.bash"

next_version()
{
    awk '$1 == "version" { print $3 + 1; exit }' manifest
}

# manifest_for EPOCH: signs the next version, and makes the members' bundle of it.
manifest_for()
{
    perimeter_epoch=$1 perimeter_manifest "$(next_version)" && perimeter_sign
}

# rotates_to EPOCH [OPTION...]
rotates_to()
{
    rm -f request.endorsement
    manifest_for "$1" && rotation_begin "${@:2}" && endorse request && rotation_complete "${@:2}"
}

# is_ordered_across MEMBER BACKUP: request.endorsement is that of the last lost epoch.
is_ordered_across()
{
    asks "$1" "$2" && releases 3 --lost-endorsement request.endorsement &&
        releases 2 --lost-endorsement request.endorsement
}

# restores_across MEMBER BACKUP NEW-EPOCH: the member is empty, and has a bundle of the backup's epoch.
restores_across()
{
    is_ordered_across "$1" "$2" && restores "$1" && rotates_to "$3" --old-epoch
}

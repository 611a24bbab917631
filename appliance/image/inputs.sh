# Records in an image how its build differed from a plain build of the sources. lib/appliance/image_identity.c reads
# the lines that this adds to os-release.
#
# Invariant: the operator may have chosen the options of a key holder's build, and supplied the files that they name.
# So each option either cannot change the image, or shows in its identity. appliance/README.md lists them all.
# shellcheck shell=bash disable=SC2154  # appliance/build sets the variables

# lock_digest FILE: line endings do not count, because they do not change what the file pins.
lock_digest()
{
    tr -d '\r' <"$1" | sha256
}

lock_is_plain()
{
    [ "$(lock_digest "$lock")" = "$(lock_digest "$top/appliance/packages.lock")" ]
}

# The build runs programs from the pinned packages, which could leave the deviation out of the image, or read the
# user's keys. Consent comes from the environment, because a site file can dictate only options.
lock_trust_check()
{
    local digest

    digest=$(lock_digest "$lock")
    lock_is_plain || seal_exists "lock-$digest" || [ "${TCCP_TRUSTED_LOCK:-}" = "$digest" ] ||
        die "$lock is not the lock file of these sources, and was not made here with --refresh-lock.
The build would run programs from its packages with your rights, so do not accept it from an operator.
If you have checked it yourself, set TCCP_TRUSTED_LOCK=$digest."
}

# Prints the deviations of the image for $role, one on each line.
deviations_list()
{
    local digest plain_time

    lock_is_plain || echo "lock:$(lock_digest "$lock")"
    if [ -n "$given_programs" ]; then
        digest=$(programs_inputs | sha256)
        echo "programs:$digest"
    fi
    if [ ${#given_additions[@]} != 0 ]; then
        digest=$(additions_inputs "${given_additions[@]}" | sha256)
        echo "add:$digest"
    fi
    plain_time=$(commit_time)
    [[ -z $plain_time || $plain_time == "$time" ]] || echo "time:$time"
}

# inputs_labels DEVIATIONS-FILE
inputs_labels()
{
    printf '%s\n' "TCCP_RELEASE=$tccp_release" "TCCP_LOCK=$(lock_digest "$lock")"
    [ ! -s "$1" ] || echo "TCCP_DEVIATIONS=$(paste -sd , "$1")"
}

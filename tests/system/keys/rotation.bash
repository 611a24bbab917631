# The steps of a rotation, in the perimeter's directory.
# shellcheck shell=bash

# shellcheck source=tests/system/closed_hosts/closed_member.bash
. "${TOP_SRCDIR:?}/tests/system/closed_hosts/closed_member.bash"

# epoch_sign EPOCH: the manifest has that version too.
epoch_sign()
{
    rm -f request.endorsement
    perimeter_epoch=$1 perimeter_manifest "$1" && perimeter_sign
}

rotation_begin()
{
    perimeter_ctl cluster rotate manifest.signed --out request "$@"
}

# shellcheck disable=SC2120  # The tests pass options.
rotation_complete()
{
    perimeter_ctl cluster rotate manifest.signed --endorsement request.endorsement --yes \
        --timeout "${patience:-90s}" "$@"
}

# rotation_complete_with NODE...: also waits for these nodes. Their state cannot tell, because they stay live with their
# registrations of the old epoch.
rotation_complete_with()
{
    local name
    local -A old_registrations

    for name in "$@"; do
        old_registrations[$name]=$(perimeter_json .registration node get "$name")
    done
    rotation_complete || return
    for name in "$@"; do
        eventually 90 tc1 "$name" -- node_registered_after "$name" "${old_registrations[$name]}" || return
    done
}

node_registered_after()
{
    [ "$(perimeter_json ".registration > $2" node get "$1")" = true ] && perimeter_node_serves "$1"
}

# has_epoch EPOCH MEMBER...: they follow a leader in it, and have no other sealed seed.
has_epoch()
{
    local name

    for name in "${@:2}"; do
        [ "$(perimeter_local_json "$name" 'select(.leader) | .epoch' cluster status)" = "$1" ] || return
        [ "$(echo "$name"/state/*.sealed)" = "$name/state/seed-$1.sealed" ] || return
    done
}

# The customer carol, with an image that only halts.
idle_customer_make()
{
    truncate -s 1M idle.raw
    printf '0: faf4\n1fe: 55aa\n' | xxd -r - idle.raw
    customer_user_make && customer image seal idle.raw --out image --vcpu 1 --memory 32M --no-kernel-profile
}

# A proof needs the VM's ticket, and so the seed of its epoch.
is_proved()
{
    customer vm proof get "$1" --wait --timeout 20s
}

# fails_with TEXT COMMAND...
fails_with()
{
    local printed status=0

    printed=$("${@:2}" 2>&1) || status=$?
    echo "$printed"
    [[ $status != 0 && $printed == *"$1"* ]]
}

# Simulated closed members and their key holders, without nodes or VMs.
# shellcheck shell=bash disable=SC2154  # perimeter is set by the support files

# shellcheck source=tests/system/keys/rotation.bash
. "${TOP_SRCDIR:?}/tests/system/keys/rotation.bash"
# shellcheck source=tests/system/recovery/cluster_backup.bash
. "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
# shellcheck source=tests/support/boots.sh
. "$TOP_SRCDIR/tests/support/boots.sh"
# shellcheck source=tests/system/closed_hosts/host_profile.bash
. "$TOP_SRCDIR/tests/system/closed_hosts/host_profile.bash"

# custody_make MEMBERS
custody_make()
{
    closed_make "$1"
    cd "$perimeter" || return
    rm ete/*.ledger
    sed -i '/^development/d' ./*/*.conf
    outside "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo" >&2
}

# epoch_prepare EPOCH HOST...: keys 1 and 2 sign its manifest, and the hosts' TPMs get the boot of its image.
epoch_prepare()
{
    local host

    image_make member.efi member 1 "$(cat id)" "$1"
    predict --values --name members --image member.efi --out members.policy
    perimeter_epoch=$1 closed_manifest "$1" members.policy
    sign 1 --image member.efi
    sign 2 --image member.efi
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed
    for host in "${@:2}"; do
        image_boot "$host" member.efi
    done
}

# members_allow VERSION IMAGE...: keys 1 and 2 sign a manifest that allows these images, even withdrawn ones.
members_allow()
{
    local images=("${@:2}")

    predict --values --name members "${images[@]/#/--image=}" --out members.policy
    closed_manifest "$1" members.policy
    inventory_restore 1
    inventory_restore 2
    sign 1 "${images[@]/#/--image=}"
    sign 2 "${images[@]/#/--image=}"
}

# manifest_apply VERSION MEMBER...: also waits until these members have sealed the seed for it.
manifest_apply()
{
    local name

    perimeter_ctl perimeter apply manifest.signed --yes --wait
    for name in "${@:2}"; do
        says "$name" "seed-current manifest=$1"
    done
}

# renewal_ask MEMBER FILE
renewal_ask()
{
    rm -f "$2" "$2.endorsement"
    perimeter_local "$1" cluster request --challenge "$(perimeter_tool ete challenge -o name)" --out "$2" --wait
}

# verify KEY ARGUMENT...
verify()
{
    perimeter_tool ete verify --manifest manifest.signed --key "ete/key-$1.pem" --yes "${@:2}"
}

has_two_voters()
{
    [ "$(perimeter_json 'map(select(.role == "voter")) | length' cluster members)" = 2 ]
}

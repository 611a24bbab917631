#!/usr/bin/env bats
# A private network of guests with key shares, through changes of its team and of its coordinator.
# The tests build on each other.
# network: its own
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

# shellcheck source=tests/system/recovery/cluster_backup.bash
. "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
# shellcheck source=tests/system/networks/private.bash
. "$TOP_SRCDIR/tests/system/networks/private.bash"
share_members=2
perimeter_unshared=yes

setup_file() {
    [ "$(id -u)" = 0 ] || return 0
    private_found 994600
    private_launch web --private acme --share --node n1
    private_launch db --private acme --share --node n2
    private_booted web db
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

public_key() {
    in_guest "$1" 'wg show tccp0 public-key'
}

# has_new_key VM FORMER-KEY
has_new_key() {
    local key

    key=$(public_key "$1") && [ "$key" != "$2" ]
}

# restart VM [OPTION...]: the options are those of a policy change.
restart() {
    customer vm stop "$1" --force --yes || return
    [ $# = 1 ] || customer vm policy set "$@" || return
    customer vm start "$1" --timeout 5m && private_booted "$1"
}

@test "a member returns after another administrator has changed its SSH keys" {
    local id

    connected web db
    in_guest web 'wg show tccp0 preshared-keys' | grep -E '=\s+\S{43}=$'
    customer_join dave
    customer vm owner add db dave/.config/tccp/dave.key.pub --role admin --yes
    ssh-keygen -q -t ed25519 -N '' -f dave.ssh
    id=$(customer_json .vm vm get db)
    cp db.address "$id.address"
    # A colleague's commands leave the share to the launching customer's service.
    service_start
    user=dave restart "$id" --ssh-key dave.ssh.pub
    service_stop
    connected web db
}

@test "after a key replacement, a new VM reaches the members that the old key has launched" {
    customer user new next --no-passphrase --out next.key
    perimeter_ctl user add next --role customer --public-key next.key.pub
    cp carol/.config/tccp/carol.key.pub former.pub
    customer user replace-key next.key --yes
    cp next.key carol/.config/tccp/carol.key
    cp next.key.pub carol/.config/tccp/carol.key.pub
    customer user enroll --wait
    private_launch late --private acme --signed-by former.pub
    private_booted late
    connected late db
    customer vm stop late --force --yes
}

@test "members talk while the coordinator is lost, and one that starts after its recovery joins" {
    local name key

    key=$(public_key db)
    perimeter_ctl cluster backup saved
    wipe tc1
    reaches web db
    image_boot tc1 member.efi
    perimeter_start tc1
    asks tc1 saved
    releases 2
    releases 3
    restores tc1
    eventually 60 tc1 -- perimeter_ctl perimeter apply --closed request.endorsement.closed --yes
    for name in n1 n2; do
        eventually 60 tc1 $name -- perimeter_node_serves $name
    done
    connected web db
    restart db
    connected web db
    has_new_key db "$key"
}

@test "a rotation gives running members new keys, and they find each other again" {
    local web_key db_key

    web_key=$(public_key web) db_key=$(public_key db)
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
    eventually 120 n1 tc2 -- has_new_key web "$web_key"
    eventually 120 n2 tc2 -- has_new_key db "$db_key"
    connected web db
}

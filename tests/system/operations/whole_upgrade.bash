# A perimeter of release 0.4 that uses its features together, and the checks that an upgrade has lost nothing. It has a
# member, two nodes on Ceph, an image store, a bucket and an EC2 endpoint. Its VMs are:
#
#   busy      runs throughout, with its disks on Ceph
#   pooled    is suspended, with its disks on Ceph
#   homely    is suspended, with its disks on n1
#   an EC2 instance, which runs throughout with a volume
#
# The first three have a chain of two backups. The test file says what kind of hosts these are, in three functions:
# `cluster_found`, `member_upgrade` and `node_boot NODE`. Each uses the release that $programs names.
# shellcheck shell=bash disable=SC2154,SC2034  # The variables belong to support.bash and perimeter.sh.

# shellcheck source=tests/system/ec2/ec2.bash
. "${TOP_SRCDIR:?}/tests/system/ec2/ec2.bash"
# shellcheck source=tests/system/backups/scheduled.bash
. "$TOP_SRCDIR/tests/system/backups/scheduled.bash"
# shellcheck source=demo/ceph.sh
. "$TOP_SRCDIR/demo/ceph.sh"

release=$TOP_BUILDDIR/releases/6cb373a0
guests=(busy pooled homely)

released()
{
    programs=$release/build "$@"
}

release_build()
{
    local status=0

    "$TOP_SRCDIR/build-aux/build-release" "${release##*/}" "$release" || status=$?
    [ "$status" != 77 ] || skip "the git history does not reach release ${release##*/}"
    [ "$status" = 0 ]
    flock "$release/lock" env -u MAKEFLAGS -u MAKELEVEL make -s -C "$release/build" TCCP_WARNINGS=-w CFLAGS=-O0 cli/tccp-ec2
}

setup_file()
{
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    release_build
    released cloud_make
}

setup()
{
    cd "$perimeter" || return
    TCCP_ADDR=$(perimeter_addresses | tail -n 1)
    TCCP_PERIMETER=$(<id)
    export TCCP_ADDR TCCP_PERIMETER TCCP_IDENTITY=$perimeter/carol.key HOME=$perimeter PATH=$TOP_BUILDDIR/cli:$PATH
    bucket=("$(<store/url)/bucket" --login-file logins/bucket --ca store/certificate.pem)
}

cloud_make()
{
    local name

    perimeter_begin
    ceph_start
    perimeter_make 1 2
    cd "$perimeter" || return
    store_server_start
    store_server_config >>tc1/tcd.conf
    cluster_found
    eventually 30 tc1 -- level_is_final
    ip link add br0 up type bridge forward_delay 0
    ip address add 10.9.0.1/24 dev br0
    perimeter_ctl network add lan --range 10.9.0.10-10.9.0.60/24 --gateway 10.9.0.1
    customer_make
    store_server_logins "$(perimeter_json '.[] | select(.name == "carol") | .key_id' user list)"
    store_server_logins bucket
    mkdir store/objects/bucket
    for name in n1 n2; do
        printf 'image-ca = "%s/store/certificate.pem"\nimage-networks = {"127.0.0.0/8"}\n' "$perimeter" \
            >>"$name/nodeagent.conf"
        node_start "$name"
    done
    listener_user_data_make
}

last_contact()
{
    perimeter_json '"\(.registration) \(.renewal)"' node get "$1"
}

# is_heard_after NODE CONTACT: a node stays live while it restarts, so its state cannot tell.
is_heard_after()
{
    [ "$(last_contact "$1")" != "$2" ] && perimeter_node_serves "$1" && node_has "$1" '.verdict == "good" and .storage == "shared"'
}

nodes_renew()
{
    local name

    for name in n1 n2; do
        eventually 60 "$name" tc1 -- is_heard_after "$name" "$(last_contact "$name")"
    done
}

node_start()
{
    local contact

    contact=$(last_contact "$1")
    perimeter_vm_uid=$((first_vm_uid + 500 * ${1#n})) node_boot "$1"
    perimeter_start "$1"
    eventually 60 "$1" tc1 -- is_heard_after "$1" "$contact"
}

# A customer's disks need different names, but the guest's commands expect "data". The guest waits until the
# disk is plugged in, and `guest` limits that wait.
# shellcheck disable=SC2016  # The guest expands them.
data_disk_link()
{
    guest "$1" 'until found=$(grep -l -e -data /sys/block/vd*/serial); do usleep 100000; done; found=${found%/serial}'
    guest "$1" 'mkdir -p /dev/disk/by-id; ln -s /dev/${found##*/} /dev/disk/by-id/virtio-data'
}

# guest_make NAME [OPTION...]: NAME.backup names its newest backup, and NAME.backed-up has the digest of the data in
# it. NAME.digest has that of the present data.
guest_make()
{
    customer vm launch image --name "$1" --user-data user-data --wait "${@:2}"
    boots "$1"
    customer vm disk add "$1" "$1-data" 32M --wait
    data_disk_link "$1"
    guest "$1" "remembered=$1-in-memory; fill 0 4"
    customer vm backup schedule "$1" --off --to "${bucket[@]}"
    [ "$(back_up "$1")" = full ]
    guest "$1" 'fill 8 1'
    [ "$(back_up "$1")" = increment ]
    jq -r .backup made.json >"$1.backup"
    data_digest "$1" >"$1.backed-up"
    guest "$1" 'fill 12 1'
    data_digest "$1" >"$1.digest"
    refute cmp -s "$1.digest" "$1.backed-up"
}

disks_are()
{
    [ "$(customer vm disk list "$1" -o json | jq -r 'map(.place) | join(" ")')" = "$2" ]
}

# guests_make [OPTION...]
guests_make()
{
    guest_make busy --node n1 --may-migrate "$@"
    guest_make pooled --node n2 --may-migrate "$@"
    guest_make homely --node n1 "$@"
    disks_are busy 'shared shared'
    disks_are pooled 'shared shared'
    disks_are homely 'local local'
    customer vm suspend pooled --wait
    customer vm suspend homely --wait
}

# instance_make [LINE...]: the lines go into the file of its image.
instance_make()
{
    mkdir images
    truncate -s 1M raw
    customer image seal raw --out blank --vcpu 1 --memory 64M
    printf '%s\n' 'image = "../blank"' 'may-migrate = true' "$@" >images/blank.vm
    ssh-keygen -q -t ed25519 -N '' -C mine -f id_ed25519
    endpoint_program=$programs/cli/tccp-ec2 endpoint_start
    api ImportKeyPair KeyName=mine "PublicKeyMaterial=$(base64 -w 0 id_ed25519.pub)"
    api AuthorizeSecurityGroupIngress GroupName=default IpProtocol=tcp FromPort=22 ToPort=22 CidrIp=0.0.0.0/0
    instance_run blank KeyName=mine >instance
    get volumeId CreateVolume Size=1 >volume
    becomes "$(<instance)" running
    api AttachVolume "VolumeId=$(<volume)" "InstanceId=$(<instance)" Device=/dev/sdf
    eventually 60 ec2 -- volume_is 'in-use attached'
}

volume_is()
{
    [ "$(get status DescribeVolumes "VolumeId.1=$(<volume)" | xargs)" = "$1" ]
}

# The endpoint of the release keeps running meanwhile.
hosts_upgrade()
{
    local name

    member_upgrade
    eventually 60 tc1 -- level_is_final
    nodes_renew
    for name in n2 n1; do
        perimeter_ctl node drain "$name" --wait --timeout 5m
        process_end "$name"
        node_start "$name"
        perimeter_ctl node uncordon "$name"
    done
    becomes "$(<instance)" running
}

# is_unchanged NAME: the guest has not booted again, and reads from its disk what it has written.
is_unchanged()
{
    # shellcheck disable=SC2016  # The guest expands it.
    guest "$1" 'echo "it is $remembered"; echo 3 >/proc/sys/vm/drop_caches'
    log_has "$1" "it is $1-in-memory"
    [ "$(data_digest "$1")" = "$(<"$1.digest")" ]
}

guests_have_lost_nothing()
{
    local name

    customer vm resume pooled --wait
    customer vm resume homely --wait
    for name in "${guests[@]}"; do
        is_unchanged "$name"
    done
}

backups_restore_and_continue()
{
    local name data_disk

    for name in "${guests[@]}"; do
        data_disk=$name-data
        [ "$(restored_digest "$name")" = "$(<"$name.backed-up")" ]
        back_up "$name"
        [ "$(back_up "$name")" = increment ]
        jq -e .authenticated made.json
        [ "$(restored_digest "$name")" = "$(<"$name.digest")" ]
        [ "$(restored_digest "$name" "$(<"$name.backup")")" = "$(<"$name.backed-up")" ]
    done
}

endpoint_upgrade_keeps_the_resources()
{
    process_end ec2
    endpoint_start
    eventually 90 ec2 tc1 -- tccp-ec2 team list --state ec2.state
    becomes "$(<instance)" running
    volume_is 'in-use attached'
    [ "$(get keyName DescribeKeyPairs)" = mine ]
    vm_has "$(<instance)" '.allow == "tcp/22@0.0.0.0/0"'
    api RevokeSecurityGroupIngress GroupName=default IpProtocol=tcp FromPort=22 ToPort=22 CidrIp=0.0.0.0/0
    eventually 30 ec2 -- vm_has "$(<instance)" '.allow == "none"'
    api StopInstances "InstanceId.1=$(<instance)" Force=true
    becomes "$(<instance)" stopped
    api StartInstances "InstanceId.1=$(<instance)"
    becomes "$(<instance)" running
    volume_is 'in-use attached'
}

guests_boot_from_their_disks()
{
    local name

    for name in "${guests[@]}"; do
        customer vm stop "$name" --force --wait
        customer vm start "$name" --wait
        boots "$name"
        data_disk_link "$name"
        [ "$(data_digest "$name")" = "$(<"$name.digest")" ]
    done
}

#!/usr/bin/env bats
# What tccp-ec2 makes itself: key pairs, snapshots and images, in a perimeter with an image store. The tests of this file
# build on each other: they share the instance in the file "web", and the image in the file "golden".
# network: its own
# shellcheck disable=SC2154  # The variables belong to perimeter.sh.

load ec2
# shellcheck source=demo/store_server.sh
. "$TOP_SRCDIR/demo/store_server.sh"

setup_file() {
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    perimeter_begin
    perimeter_make 1 1
    cd "$perimeter" || return 1
    store_server_start
    store_server_config >>tc1/tcd.conf
    printf 'image-ca = "%s/store/certificate.pem"\n' "$perimeter" >>n1/nodeagent.conf
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    ip link add br0 up type bridge forward_delay 0
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.60/24 --gateway 10.9.0.1
    perimeter_vm_uid=879500 perimeter_launcher n1
    perimeter_start n1
    customer_make
    store_login carol
    truncate -s 1M raw
    perimeter_step customer image seal raw --out blank --vcpu 1 --memory 64M
    mkdir images team
    printf '%s\n' 'image = "../image"' 'may-suspend = true' 'after = "7m"' 'private = "inner"' >images/demo.vm
    echo 'image = "../blank"' >images/blank.vm
    eventually 30 n1 tc1 -- perimeter_node_serves n1
    setup
    restart
}

store_login() {
    store_server_logins "$(perimeter_json ".[] | select(.name == \"$1\") | .key_id" user list)"
}

restart() {
    endpoint_start --account carol.key.pub --team team --grace "${1:-2m}"
}

script() {
    printf '#!/bin/sh\n# tccp.quiet\n%s\n' "$1" | base64 -w0
}

console_has() {
    get output GetConsoleOutput "InstanceId=$1" | base64 -d | grep -a "$2"
}

image_is() {
    [ "$(get imageState DescribeImages "ImageId.1=$1")" = "$2" ]
}

image_becomes() {
    eventually 180 ec2 n1 -- image_is "$@"
}

image_is_gone() {
    fails_with InvalidAMIID.NotFound DescribeImages "ImageId.1=$1"
}

snapshot_is() {
    [ "$(get status DescribeSnapshots "SnapshotId.1=$1")" = "$2" ]
}

snapshot_is_gone() {
    fails_with InvalidSnapshot.NotFound DescribeSnapshots "SnapshotId.1=$1"
}

# snapshot_count_is COUNT VM [OPTION...]
snapshot_count_is() {
    [ "$(tccpctl vm snapshot list "${@:2}" -o json | jq length)" = "$1" ]
}

# Prints the files in the store, and what the directory of images has besides the files of AMIs.
leftovers() {
    find store/objects -type f | sort
    find images -mindepth 1 -maxdepth 1 ! -name '*.vm' | sort
}

leftovers_are() {
    leftovers | diff "$1" -
}

export_has_begun() {
    compgen -G "images/$1.*.new"
}

volume_attached() {
    local volume

    volume=$(get volumeId CreateVolume Size=1)
    api AttachVolume "VolumeId=$volume" "InstanceId=$1" "Device=$2" >&2
    echo "$volume"
}

@test "a created key is one that ssh-keygen reads, and the endpoint keeps only its public half" {
    local type

    for type in rsa ed25519; do
        (umask 077 && aws_ec2 create-key-pair --key-name $type --key-type $type --query KeyMaterial >$type.pem)
        [ "$(ssh-keygen -y -f $type.pem)" = "$(get publicKey DescribeKeyPairs KeyName.1=$type IncludePublicKey=true |
            sed 's/&#10;//')" ]
        refute grep -rqF -- "$(sed -n 5p $type.pem)" ec2.state "$run/ec2.log"
    done
    [ "$(get keyType CreateKeyPair KeyName=plain)" = rsa ]
    fails_with InvalidKeyPair.Duplicate CreateKeyPair KeyName=rsa
    fails_with InvalidParameterValue CreateKeyPair KeyName=putty KeyFormat=ppk
}

@test "a snapshot is one of TCCP, keeps its volume, and can be deleted after a detachment" {
    local id volume one two

    id=$(instance_run blank)
    becomes "$id" running
    api StopInstances "InstanceId.1=$id" Force=true
    becomes "$id" stopped
    fails_with IncorrectState CreateSnapshot "VolumeId=$(get volumeId CreateVolume Size=1)" | grep attached
    volume=$(volume_attached "$id" /dev/sdf)
    one=$(aws_ec2 create-snapshot --volume-id "$volume" --query SnapshotId \
        --tag-specifications 'ResourceType=snapshot,Tags=[{Key=use,Value=test}]')
    eventually 60 ec2 n1 -- snapshot_is "$one" completed
    two=$(get snapshotId CreateSnapshot "VolumeId=$volume")
    eventually 60 ec2 n1 -- snapshot_is "$two" completed
    [ "$(get snapshotId DescribeSnapshots Filter.1.Name=tag:use Filter.1.Value.1=test)" = "$one" ]
    tccpctl vm snapshot list "$id" --disk "${volume/-/}" | grep "$one"
    fails_with UnsupportedOperation CreateVolume "SnapshotId=$one" | grep "restore $id $one --disk ${volume/-/}"

    api DetachVolume "VolumeId=$volume"
    snapshot_is "$one" completed
    fails_with IncorrectState DeleteVolume "VolumeId=$volume" | grep 'would be lost'
    api DeleteSnapshot "SnapshotId=$one"
    get statusMessage DescribeSnapshots "SnapshotId.1=$one" | grep quota
    api AttachVolume "VolumeId=$volume" "InstanceId=$id" Device=/dev/sdf
    eventually 60 ec2 -- snapshot_is_gone "$one"
    snapshot_count_is 1 "$id" --disk "${volume/-/}"
    api DetachVolume "VolumeId=$volume"
    api DeleteSnapshot "SnapshotId=$two"
    api DeleteVolume "VolumeId=$volume"
    eventually 60 ec2 -- snapshot_is_gone "$two"
    echo "$id" >idle
}

@test "a guest that has to be turned off gives no image, and is started again" {
    local id image

    id=$(<idle)
    endpoint_kill
    restart 1s
    api StartInstances "InstanceId.1=$id"
    becomes "$id" running
    leftovers >before
    image=$(get imageId CreateImage "InstanceId=$id" Name=unclean)
    image_becomes "$image" failed
    get message DescribeImages "ImageId.1=$image" | grep NoReboot
    becomes "$id" running
    api DeregisterImage "ImageId=$image"
    eventually 60 ec2 -- image_is_gone "$image"
    leftovers_are before
    endpoint_kill
    restart
}

@test "a boot volume's snapshot keeps its instance, and can be deleted after the VM was deleted by hand" {
    local id snapshot

    id=$(<idle)
    snapshot=$(get snapshotId CreateSnapshot "VolumeId=vol${id#i}")
    eventually 60 ec2 n1 -- snapshot_is "$snapshot" completed
    api DeleteSnapshot "SnapshotId=$snapshot"
    snapshot_count_is 0 "$id"
    snapshot=$(get snapshotId CreateSnapshot "VolumeId=vol${id#i}")
    fails_with OperationNotPermitted TerminateInstances "InstanceId.1=$id" | grep "$snapshot"
    api StopInstances "InstanceId.1=$id" Force=true
    becomes "$id" stopped
    tccpctl vm delete "$id" --yes
    snapshot_is "$snapshot" error
    api DeleteSnapshot "SnapshotId=$snapshot"
    snapshot_is_gone "$snapshot"
}

@test "an image is made from a cleanly stopped guest, whatever kills the endpoint, and nothing else is left" {
    local id image

    # shellcheck disable=SC2016  # for the guest
    id=$(instance_run demo KeyName=ed25519 "UserData=$(script 'echo -n first >>/data/marker; echo marked >/dev/console')")
    echo "$id" >web
    becomes "$id" running
    eventually 180 n1 -- console_has "$id" marked
    volume_attached "$id" /dev/sdf
    fails_with InvalidAMIName.Duplicate CreateImage "InstanceId=$id" Name=demo
    fails_with DryRunOperation CreateImage "InstanceId=$id" Name=dry DryRun=true
    leftovers >before
    image=$(aws_ec2 create-image --instance-id "$id" --name '../golden <1>' \
        --tag-specifications 'ResourceType=image,Tags=[{Key=use,Value=test}]')
    echo "$image" >golden
    # The export cannot end while the store does not answer.
    kill -STOP -- "-$(process_pid nginx)"
    endpoint_kill
    restart
    fails_with IncorrectInstanceState TerminateInstances "InstanceId.1=$id" | grep "$image"
    eventually 180 ec2 n1 -- export_has_begun "$image"
    image_is "$image" pending
    endpoint_kill
    kill -CONT -- "-$(process_pid nginx)"
    export_has_begun "$image"
    restart
    image_becomes "$image" available
    becomes "$id" running
    snapshot_count_is 0 "$id"
    echo "images/$image" | cat before - >after
    eventually 60 tc1 -- leftovers_are after
    [ "$(get imageId DescribeImages Filter.1.Name=tag:use Filter.1.Value.1=test)" = "$image" ]
    get imageId DescribeImages | sort -c
}

policy_of() {
    tccpctl vm policy show "$1" -o json | jq 'with_entries(select(.key | test("^(name|vm|id)$|ssh|user_data|host_?name") | not))'
}

# copy_check ID: the copy has the marker, which the user data of its source has not written again, and the same policy.
copy_check() {
    becomes "$1" running
    eventually 180 n1 -- console_has "$1" 'marker is first.'
    diff <(policy_of "$(<web)") <(policy_of "$1")
    vm_has "$1" '(.second_disks // [] | length) == 0'
}

# Unlike a termination, this leaves no disk to rescue.
erase() {
    api StopInstances "InstanceId.1=$1" Force=true
    becomes "$1" stopped
    tccpctl vm delete "$1" --erase-now --yes
    becomes "$1" terminated
}

copy_run() {
    # shellcheck disable=SC2016  # for the guest
    get instanceId RunInstances "ImageId=$(<golden)" InstanceType=t2.nano \
        "UserData=$(script 'echo "marker is $(cat /data/marker)," | tr , . >/dev/console')"
}

@test "the image launches with its source's data and policy, and stays while an instance needs it" {
    copy_run >copy
    copy_check "$(<copy)"
    policy_of "$(<copy)" | grep inner
    tccpctl vm policy show "$(<web)" -o json | grep ssh-ed25519
    refute grep ssh-ed25519 <(tccpctl vm policy show "$(<copy)" -o json)
    fails_with DependencyViolation DeregisterImage "ImageId=$(<golden)" | grep "$(<copy)"
    fails_with OperationNotPermitted DeregisterImage "ImageId=$(image_id demo)"
    erase "$(<copy)"
}

@test "a teammate sees the image, is told which directory he lacks, and launches a copy of it" {
    member_admit bob
    store_login bob
    cp carol.key.pub bob.key.pub team
    tccp-ec2 team add bob.key.pub --account carol.key.pub --team team --state ec2.state
    mkdir bob.images
    member_start bob --account carol.key.pub --team team --images bob.images
    member bob image_is "$(<golden)" available
    member bob fails_with InvalidAMIID.NotFound RunInstances "ImageId=$(<golden)" | grep "copy the directory $(<golden)"
    cp -a "images/$(<golden)" bob.images
    # The image has its source's private network, which is carol's while she has an instance in it.
    member bob fails_with OperationNotPermitted RunInstances "ImageId=$(<golden)" | grep 'private network inner'
    api StopInstances "InstanceId.1=$(<web)" Force=true
    becomes "$(<web)" stopped
    tccpctl vm policy set "$(<web)" --private none --yes
    api StartInstances "InstanceId.1=$(<web)"
    becomes "$(<web)" running
    member bob copy_run >bobs
    member bob becomes "$(<bobs)" running
    eventually 180 n1 -- member bob console_has "$(<bobs)" 'marker is first.'
    fails_with DependencyViolation DeregisterImage "ImageId=$(<golden)"
    member bob erase "$(<bobs)"
    eventually 180 n1 -- console_has "$(<web)" marked
}

@test "a deregistered image is listed until it has left all machines and the store" {
    local image

    image=$(<golden)
    process_end bob
    aws_ec2 deregister-image --image-id "$image"
    eventually 120 ec2 -- test ! -e "images/$image"
    image_is "$image" deregistered
    member_start bob --account carol.key.pub --team team --images bob.images
    eventually 120 ec2 bob -- image_is_gone "$image"
    leftovers_are before
    [ -z "$(ls bob.images)" ]
    process_end bob
}

@test "NoReboot leaves the guest running, and a directory without a record is listed" {
    local generation image

    generation=$(tccpctl vm get "$(<web)" -o json | jq -e .generation)
    image=$(get imageId CreateImage "InstanceId=$(<web)" Name=live NoReboot=true)
    image_becomes "$image" available
    vm_has "$(<web)" ".state == \"running\" and .generation == $generation"
    cp -a "images/$image" kept
    api DeregisterImage "ImageId=$image"
    eventually 60 ec2 -- image_is_gone "$image"
    leftovers_are before
    mv kept "images/$image"
    image_is "$image" deregistered
    rm -r "images/$image"
}

@test "a deregistered image keeps its files while a deleted disk can be rescued" {
    local id image

    image=$(get imageId CreateImage "InstanceId=$(<web)" Name=live NoReboot=true)
    image_becomes "$image" available
    id=$(get instanceId RunInstances "ImageId=$image" InstanceType=t2.nano)
    becomes "$id" running
    api TerminateInstances "InstanceId.1=$id" Force=true
    becomes "$id" terminated
    api DeregisterImage "ImageId=$image"
    fails_with InvalidAMIID.Unavailable RunInstances "ImageId=$image"
    tccpctl vm rescue --from-nodes "$id" --out rescued
    image_is "$image" deregistered
    [ -d "images/$image" ]
}

tofu() {
    client "$TCCP_TOFU/bin/tofu" -chdir=site "$1" -no-color "${@:2}"
}

@test "OpenTofu makes an image and a snapshot, launches the image, plans nothing more, and destroys them" {
    [ -x "${TCCP_TOFU:-}/bin/tofu" ] || skip "it needs OpenTofu"
    mkdir site
    cat >site/main.tf <<END
terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}
resource "aws_ami_from_instance" "web" {
  name               = "from-tofu"
  description        = "a copy"
  source_instance_id = "$(<web)"
  tags               = { use = "tofu" }
}
resource "aws_instance" "copy" {
  ami           = aws_ami_from_instance.web.id
  instance_type = "t2.nano"
  subnet_id     = "$(get subnetId DescribeSubnets)"
}
resource "aws_ebs_snapshot" "boot" {
  volume_id   = aws_instance.copy.root_block_device[0].volume_id
  description = "before"
  tags        = { use = "tofu" }
}
END
    tofu init -plugin-dir "$TCCP_TOFU/plugins"
    tofu apply -auto-approve -concise
    tofu plan -detailed-exitcode
    tofu destroy -auto-approve
    [ -z "$(get snapshotId DescribeSnapshots)" ]
    [ -z "$(image_id from-tofu)" ]
}

#!/usr/bin/env bats
# One tccp-ec2 through a rotation of the seed and a recovery of the coordinator. The tests of this file build on each
# other.
# network: its own

# shellcheck source=tests/system/keys/rotation.bash
. "$TOP_SRCDIR/tests/system/keys/rotation.bash"
# shellcheck source=tests/system/recovery/cluster_backup.bash
. "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
load ec2

setup_file() {
    ec2_cloud_begin 869000
}

@test "after a rotation, an earlier instance restarts and is proved" {
    instance_run blank >early
    becomes "$(<early)" running
    epoch_sign 2
    rotation_begin
    endorse request
    rotation_complete_with n1 n2
    eventually 60 tc1 -- has_epoch 2 tc1
    api StopInstances "InstanceId.1=$(<early)" Force=true
    becomes "$(<early)" stopped
    api StartInstances "InstanceId.1=$(<early)"
    becomes "$(<early)" running
}

@test "an instance that a recovery has forgotten is not launched again, and later rules come back" {
    local id

    perimeter_ctl cluster backup saved
    id=$(instance_run blank)
    becomes "$id" running
    api StopInstances "InstanceId.1=$id" Force=true
    becomes "$id" stopped
    api AuthorizeSecurityGroupIngress GroupName=default IpProtocol=tcp FromPort=1 ToPort=1 CidrIp=0.0.0.0/0
    wipe tc1
    perimeter_start tc1
    is_ordered tc1 saved
    restores tc1
    becomes "$(<early)" running
    eventually 60 ec2 -- vm_has "$(<early)" '.allow == "tcp/1@0.0.0.0/0"'
    instance_is "$id" stopped
    get code DescribeInstances "InstanceId.1=$id" | grep -x VmUnknown
    vm_count_is 1
    eventually 60 n1 n2 -- tccpctl vm rescue --from-nodes "$id" --image blank --out rescued
}

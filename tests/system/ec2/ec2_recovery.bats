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

port() {
    api "${1}SecurityGroupIngress" GroupName=default IpProtocol=tcp "FromPort=$2" "ToPort=$2" CidrIp=0.0.0.0/0
}

ports_are() {
    [ "$(get fromPort DescribeSecurityGroups | sort | xargs)" = "$1" ]
}

recover_from() {
    wipe tc1
    perimeter_start tc1
    is_ordered tc1 "$1"
    restores tc1
}

@test "after a recovery, no port opens until a member confirms, and an endpoint restores what it has seen" {
    local id

    port Authorize 1
    port Authorize 2
    perimeter_ctl cluster backup saved
    id=$(instance_run blank)
    becomes "$id" running
    api StopInstances "InstanceId.1=$id" Force=true
    becomes "$id" stopped
    port Revoke 1
    endpoint_kill
    recover_from saved
    # A fresh endpoint knows only the backup, in which the revoked rule still stands.
    member_start carol
    eventually 90 carol -- member carol instance_is "$(<early)" running
    member carol ports_are '1 2'
    member carol fails_with PendingVerification RunInstances "ImageId=$(member carol image_id blank)"
    run ! member carol port Authorize 3
    [[ $output == *"tccp-ec2 confirm"* ]]
    member carol port Revoke 2
    endpoint_start
    ports_are ''
    member carol ports_are ''
    eventually 60 ec2 -- vm_has "$(<early)" '.allow == "none"'
    run -64 tccp-ec2 confirm --state ec2.state </dev/null
    [[ $output == *"instance $id"* ]]
    tccp-ec2 confirm --state ec2.state --yes
    member carol port Authorize 3
    vm_has "$(<early)" '.allow == "tcp/3@0.0.0.0/0"'
    instance_is "$id" stopped
    get code DescribeInstances "InstanceId.1=$id" | grep -x VmUnknown
    vm_count_is 1
    process_end carol
    eventually 60 n1 n2 -- tccpctl vm rescue --from-nodes "$id" --image blank --out rescued
}

@test "an account that a fresh endpoint founds again after a recovery does not replace the real one" {
    member_admit dora
    perimeter_ctl cluster backup before-dora
    member_start dora
    member dora api CreateSecurityGroup GroupName=kept GroupDescription=x
    process_end dora
    recover_from before-dora
    eventually 60 tc1 -- member dora tccp-ec2 team list --state fresh.state
    member_start dora
    member dora get groupName DescribeSecurityGroups | grep -x kept
    run ! member dora port Authorize 1
    process_end dora
}

@test "after a key replacement, the old state file gives the new key an account" {
    local id

    id=$(<early)
    becomes "$id" running
    endpoint_kill
    member_admit next
    tccpctl user replace-key next.key --yes
    export TCCP_IDENTITY=$perimeter/next.key
    tccpctl user enroll --wait
    run -1 tccp-ec2 team list --state lost.state
    [[ $output == *--state*--adopt* ]]
    endpoint_start
    ports_are 3
    tccp-ec2 confirm --state ec2.state --yes
    becomes "$id" running
}

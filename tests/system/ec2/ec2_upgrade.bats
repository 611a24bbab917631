#!/usr/bin/env bats
# An endpoint of release 0.4 is upgraded first, and then its coordinator. The tests of this file build on each other.
# network: its own
# shellcheck disable=SC2154  # The variables belong to support.bash.

load ec2
release=$TOP_BUILDDIR/releases/6cb373a0

setup_file() {
    local status=0

    "$TOP_SRCDIR/build-aux/build-release" "${release##*/}" "$release" || status=$?
    [ "$status" != 77 ] || skip "the git history does not reach release ${release##*/}"
    [ "$status" = 0 ]
    flock "$release/lock" env -u MAKEFLAGS -u MAKELEVEL make -s -C "$release/build" TCCP_WARNINGS=-w CFLAGS=-O0 cli/tccp-ec2
    ln -s "$release/build/tcd" "$programs"/{cli,nodeagent} "$BATS_FILE_TMPDIR"
    programs=$BATS_FILE_TMPDIR endpoint_program=$release/build/cli/tccp-ec2 ec2_cloud_begin 871000
}

port() {
    api "${1}SecurityGroupIngress" GroupName=default IpProtocol=tcp "FromPort=$2" "ToPort=$2" CidrIp=0.0.0.0/0
}

@test "beside a coordinator of 0.4, the state file of 0.4 stays the authority, and --adopt rebuilds a lost one" {
    api ImportKeyPair KeyName=mine "PublicKeyMaterial=$(base64 -w 0 id_ed25519.pub)"
    instance_run blank KeyName=mine >web
    get volumeId CreateVolume Size=1 >volume
    becomes "$(<web)" running
    api AttachVolume "VolumeId=$(<volume)" "InstanceId=$(<web)" Device=/dev/sdf
    port Authorize 1
    eventually 30 ec2 -- vm_has "$(<web)" '.labels | any(. == "/dev/sdf")'
    endpoint_kill
    cp ec2.state outdated.state
    run -1 tccp-ec2 --images images --env other.env --state other.state
    [[ $output == *--adopt* ]]
    member_start carol --adopt
    eventually 60 carol -- member carol instance_is "$(<web)" running
    [ "$(member carol get device DescribeVolumes "VolumeId.1=$(<volume)")" = /dev/sdf ]
    process_end carol
    vm_has "$(<web)" '.allow == "tcp/1@0.0.0.0/0"'
    endpoint_start
    instance_is "$(<web)" running
    port Authorize 2
    port Revoke 1
}

is_shared() {
    tccp-ec2 team list --state ec2.state
}

@test "the running endpoint hands its records to the upgraded coordinator, and an outdated copy adds nothing" {
    process_end tc1
    perimeter_start tc1
    eventually 90 ec2 tc1 -- is_shared
    mv outdated.state carol.state
    member_start carol
    [ "$(member carol get fromPort DescribeSecurityGroups)" = 2 ]
    [ "$(member carol get keyName DescribeKeyPairs)" = mine ]
    [ "$(member carol get status DescribeVolumes "VolumeId.1=$(<volume)" | xargs)" = 'in-use attached' ]
    member carol api TerminateInstances "InstanceId.1=$(<web)"
    becomes "$(<web)" terminated
    process_end carol
    run -1 "$release/build/cli/tccp-ec2" --images images --env old.env --state carol.state --listen 127.0.0.1:0
}

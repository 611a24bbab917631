#!/usr/bin/env bats
# tccp-ec2 with Debian's awscli and boto3, and real VMs. The tests of this file build on each other: they share the
# instance in the file "web".
# network: its own

load ec2

setup_file() {
    ec2_cloud_begin 861000
    mkdir team
}

page_answers() {
    curl -sf --noproxy '*' --max-time 2 "http://$(get privateIpAddress DescribeInstances "InstanceId.1=$(<web)")/"
}

page_is_filtered() {
    local status=0

    page_answers || status=$?
    [ $status = 28 ]
}

kept_count_is() {
    tccpctl vm disk copies -o json | jq -e "map(select(.status == \"deleted\")) | length == $1"
}

console_has() {
    get output GetConsoleOutput "InstanceId=$(<web)" | base64 -d | grep -a "$1"
}

@test "it listens only on loopback, and refuses what is unsigned, signed with another key, or too large" {
    local url=http://127.0.0.1:8773/ access_key

    run -64 tccp-ec2 --images images --env other.env --state other.state --listen 0.0.0.0:8774
    [[ $output == *"not a loopback address"* ]]
    run -1 tccp-ec2 --images images --env other.env --state ec2.state
    [[ $output == *"another tccp-ec2 is running"* ]]
    run -1 tccp-ec2 --images images --env id_ed25519
    [ "$(stat -c %a ec2.env ec2.state | xargs)" = '600 600' ]
    access_key=$(client printenv AWS_ACCESS_KEY_ID)
    client curl -s -w '%{http_code}' -d Action=DescribeVpcs $url | grep -z 'AuthFailure.*401$'
    client curl -s -d Action=DescribeVpcs --aws-sigv4 aws:amz:us-east-1:ec2 -u "$access_key:guess" $url | grep AuthFailure
    head -c 200000 /dev/zero >large
    # The refusal closes the connection, which would fail an upload that has begun.
    client curl -s -H 'Expect: 100-continue' --expect100-timeout 60 --data-binary @large $url |
        grep RequestEntityTooLarge
    [ "$(get Account GetCallerIdentity)" = 000000000000 ]
}

@test "awscli runs an instance with a key and user data, whose proof is verified" {
    aws_ec2 import-key-pair --key-name mine --public-key-material fileb://id_ed25519.pub
    aws_ec2 run-instances --image-id "$(image_id demo)" --instance-type t3.nano --key-name mine \
        --user-data $'#!/bin/sh\n# tccp.quiet\necho "user data has run on $(hostname)"' \
        --tag-specifications 'ResourceType=instance,Tags=[{Key=Name,Value=web}]' --query 'Instances[].InstanceId' >web
    becomes "$(<web)" running
    vm_has "$(<web)" '.state == "running" and .vcpu_count == 2 and .allow == "none"'
    tccpctl vm policy show "$(<web)" -o json | jq -e .may_migrate
    eventually 90 ec2 -- console_has 'user data has run on web'
    [ "$(tccpctl vm list --label Name=web -o name)" = "$(<web)" ]
}

@test "a security group opens and closes a port of the running guest" {
    local rule=(GroupName=default IpProtocol=tcp FromPort=80 ToPort=80 CidrIp=10.9.0.0/24)

    api AuthorizeSecurityGroupIngress "${rule[@]}"
    eventually 60 ec2 -- page_answers
    api RevokeSecurityGroupIngress "${rule[@]}"
    vm_has "$(<web)" '.allow == "none"'
    page_is_filtered
}

@test "what cannot be honored is refused by name, and changes nothing" {
    local image

    image=ImageId=$(image_id blank)
    run ! aws_ec2 create-vpc --cidr-block 10.0.0.0/16
    [[ $output == *InvalidAction*CreateVpc* ]]
    fails_with UnknownParameter RunInstances "$image" IamInstanceProfile.Name=admin | grep IamInstanceProfile.Name
    fails_with InvalidParameterValue RunInstances "$image" Monitoring.Enabled=true | grep Monitoring.Enabled
    fails_with InvalidKeyPair.NotFound RunInstances "$image" KeyName=nobody
    fails_with InvalidAMIID.NotFound RunInstances ImageId=ami-0
    fails_with InvalidSubnetID.NotFound RunInstances "$image" SubnetId=lan
    fails_with UnsupportedOperation RunInstances "$image" BlockDeviceMapping.1.DeviceName=/dev/sdb
    fails_with InsufficientInstanceCapacity RunInstances "$image" InstanceType=r5.4xlarge
    fails_with InvalidParameterValue DescribeInstances Filter.1.Name=platform Filter.1.Value.1=x | grep "'platform'"
    fails_with UnknownParameter TerminateInstances "InstanceId.1=$(<web)" Now=true
    fails_with DryRunOperation TerminateInstances "InstanceId.1=$(<web)" DryRun=true
    fails_with InvalidInstanceID.NotFound StopInstances "InstanceId.1=$(<web)" InstanceId.2=i-00000000000000000
    fails_with UnsupportedOperation RevokeSecurityGroupEgress GroupName=default IpProtocol=-1 CidrIp=0.0.0.0/0
    instance_is "$(<web)" running
    vm_count_is 1
}

@test "boto3 takes instances and a volume through their lives, with tags, filters and pages" {
    client python3 "$BATS_TEST_DIRNAME/life_cycle.py"
    vm_count_is 1
    eventually 30 n1 n2 -- kept_count_is 3
}

@test "the image's policy applies whatever the request says, and a VM that the endpoint did not launch is invisible" {
    printf '%s\r\n' 'image = "../blank"' 'require = {"zone=moon"}' | iconv -t UTF-16 >images/far.VM
    fails_with InsufficientInstanceCapacity RunInstances "ImageId=$(image_id far)" InstanceType=t2.nano
    echo 'name = "web"' | cat images/blank.vm - >images/far.VM
    fails_with OperationNotPermitted DescribeImages | grep 'far.VM:2: name'
    rm images/far.VM
    tccpctl vm launch blank --name i-00000000000000000 --wait
    fails_with InvalidInstanceID.NotFound TerminateInstances InstanceId.1=i-00000000000000000
    tccpctl vm stop i-00000000000000000 --force --wait
    tccpctl vm delete i-00000000000000000 --yes
}

@test "without the coordinator it answers 503, and after its own restart it knows its instance" {
    process_end tc1
    fails_with Unavailable DescribeInstances | grep 'error: 503'
    fails_with Unavailable DescribeVolumes
    fails_with Unavailable TerminateInstances "InstanceId.1=$(<web)"
    cp ec2.env former.env
    endpoint_kill
    endpoint_start
    cmp ec2.env former.env
    perimeter_start tc1
    becomes "$(<web)" running
    [ "$(get keyName DescribeInstances "InstanceId.1=$(<web)")" = mine ]
}

@test "a fresh endpoint of the same key has all records, without the state file" {
    local volume

    volume=$(get volumeId CreateVolume Size=1)
    eventually 60 ec2 n1 n2 -- api AttachVolume "VolumeId=$volume" "InstanceId=$(<web)" Device=/dev/sdf
    api CreateTags "ResourceId.1=$volume" Tag.1.Key=use Tag.1.Value=hidden-from-the-operator
    run ! grep -raq hidden-from-the-operator tc1
    endpoint_kill
    rm ec2.state
    endpoint_start --grace 1h --account carol.key.pub --team team
    instance_is "$(<web)" running
    [ "$(get keyName DescribeKeyPairs)" = mine ]
    [ "$(get device DescribeVolumes Filter.1.Name=tag-key Filter.1.Value.1=use)" = /dev/sdf ]
    echo "$volume" >volume
}

@test "a teammate's endpoint never says that the instance does not exist, and has it once he is a member" {
    member_admit bob
    tccpctl vm owner add "$(<web)" bob.key.pub --role admin
    member_start bob
    member bob fails_with UnauthorizedOperation DescribeInstances "InstanceId.1=$(<web)" | grep 'carol.*team add'
    process_end bob
    rm bob.state
    cp carol.key.pub bob.key.pub team
    run -1 member bob tccp-ec2 team list --account carol.key.pub --team team
    [[ $output == *"is not a member"* ]]
    tccp-ec2 team add bob.key.pub --account carol.key.pub --team team --state ec2.state | grep team/bob.key.pub
    run -1 member bob tccp-ec2 team list --account carol.key.pub
    [[ $output == *"signed by the key"*--team* ]]
    member_start bob --account carol.key.pub --team team
    member bob instance_is "$(<web)" running
    [ "$(member bob get keyName DescribeKeyPairs)" = mine ]
}

@test "the teammate launches the shared image, a group admits his instance, and her volume moves to it" {
    local id address

    api AuthorizeSecurityGroupIngress GroupName=default IpPermissions.1.IpProtocol=-1 \
        IpPermissions.1.Groups.1.GroupName=default
    id=$(member bob instance_run blank KeyName=mine)
    becomes "$id" running
    address=$(get privateIpAddress DescribeInstances "InstanceId.1=$id")
    eventually 30 ec2 bob -- vm_has "$(<web)" ".allow | startswith(\"all@$address\")"
    member bob api DetachVolume "VolumeId=$(<volume)"
    vm_has "$(<web)" '.state == "running" and .second_disks == []'
    member bob api AttachVolume "VolumeId=$(<volume)" "InstanceId=$id" Device=/dev/sdf
    eventually 60 bob -- member bob vm_has "$id" '(.second_disks | length) == 1'
    process_end bob
    api TerminateInstances "InstanceId.1=$id" Force=true
    becomes "$id" terminated
    vm_has "$(<web)" '.allow == "none"'
    [ "$(get status DescribeVolumes "VolumeId.1=$(<volume)")" = available ]
}

@test "an image of a signer who is no member is launched only if its file names that signer" {
    member_admit dave
    member dave tccpctl image seal raw --out daves --vcpu 1 --memory 64M
    echo 'image = "../daves"' >images/daves.vm
    fails_with OperationNotPermitted RunInstances "ImageId=$(image_id daves)" InstanceType=t2.nano | grep 'signed-by ='
    echo 'signed-by = "../dave.key.pub"' >>images/daves.vm
    instance_run daves >other
    becomes "$(<other)" running
    api TerminateInstances "InstanceId.1=$(<other)" Force=true
    eventually 60 ec2 -- vm_count_is 1
}

@test "a removed member loses the records, the VMs and the disks" {
    run -64 tccp-ec2 team remove bob.key.pub --team team
    run -1 tccp-ec2 team remove dave.key.pub --account carol.key.pub --team team --state ec2.state
    [[ $output == *"is not a member"* ]]
    rm team/bob.key.pub
    tccp-ec2 team remove bob.key.pub --account carol.key.pub --team team --state ec2.state
    run -1 member bob tccp-ec2 team list --account carol.key.pub --team team
    [ "$(member bob tccpctl vm list -o json | jq length)" = 0 ]
    [ "$(tccpctl vm owner list "$(<web)" -o json | grep -c bob)" = 0 ]
    instance_is "$(<web)" running
}

@test "a termination lets the guest shut down, and keeps its disk for a rescue" {
    api TerminateInstances "InstanceId.1=$(<web)"
    becomes "$(<web)" terminated
    eventually 30 n1 n2 -- kept_count_is 7
}

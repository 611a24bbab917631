#!/usr/bin/env bats
# The single requests that Terraform's modules depend on, and private networks. ec2_tofu.bats has whole configurations.
# network: its own
# shellcheck disable=SC2154  # The variables belong to perimeter.sh.

load ec2

setup_file() {
    ec2_cloud_begin 883000
    mkdir team provider
}

# as_provider ATTEMPT COMMAND...: its requests have the headers of Terraform's AWS provider.
as_provider() {
    local directory=$perimeter/provider/$1

    mkdir -p "$directory"
    printf '%s\n' 'user-agent = "terraform-provider-aws/6.46.0"' "header = \"Amz-Sdk-Request: attempt=$1; max=25\"" \
        >"$directory/.curlrc"
    CURL_HOME=$directory "${@:2}"
}

parameter() {
    client aws --endpoint-url http://127.0.0.1:8773 --output text ssm get-parameter --query Parameter.Value --name "$1"
}

subnet() {
    echo "NetworkInterface.1.SubnetId=$(get subnetId DescribeSubnets)"
}

# egress VERB GROUP
egress() {
    api "$1SecurityGroupEgress" "GroupName=$2" IpProtocol=-1 CidrIp=0.0.0.0/0
}

request_is_open() {
    [ -n "$(ss -Htn state established 'sport = 8773')" ]
}

@test "Amazon's parameters have a value that launches nothing, and there are no others" {
    fails_with InvalidAMIID.NotFound RunInstances "ImageId=$(parameter /aws/service/some/latest)" | grep set-ami
    run ! parameter /my/password
    [[ $output == *ParameterNotFound*"stores no parameters"* ]]
    run ! client aws --endpoint-url http://127.0.0.1:8773 ssm describe-parameters
    [[ $output == *InvalidAction*DescribeParameters* ]]
    client curl -s -H 'X-Amz-Target: AmazonSSM.GetParameter' -d '{"Name":"/aws/service/x"}' http://127.0.0.1:8773/ |
        jq -e '.__type == "AuthFailure"'
}

@test "metadata options are recorded, unless they promise something" {
    local id

    id=$(instance_run blank MetadataOptions.HttpTokens=optional MetadataOptions.HttpPutResponseHopLimit=2)
    [ "$(get httpEndpoint DescribeInstances "InstanceId.1=$id")" = disabled ]
    api ModifyInstanceMetadataOptions "InstanceId=$id" HttpEndpoint=enabled
    fails_with UnsupportedOperation ModifyInstanceMetadataOptions "InstanceId=$id" HttpTokens=required HttpProtocolIpv6=enabled
    api DescribeInstances "InstanceId.1=$id" | grep '>enabled</httpEndpoint><httpTokens>optional<.*HopLimit>2<'
    fails_with UnsupportedOperation RunInstances "ImageId=$(image_id blank)" MetadataOptions.InstanceMetadataTags=enabled
    api TerminateInstances "InstanceId.1=$id"
}

@test "each setting that would replace a resource, and that TCCP cannot follow, is refused" {
    local setting image

    image=ImageId=$(image_id blank)
    for setting in NetworkInterface.1.{AssociatePublicIpAddress=true,Ipv6AddressCount=1,PrivateIpAddress=10.9.0.11} \
        NetworkInterface.1.{Ipv6Addresses.1.Ipv6Address=fd00::1,NetworkInterfaceId=eni-1,PrimaryIpv6=true} \
        Placement.{Tenancy=dedicated,AvailabilityZone=us-east-1b,GroupName=g,GroupId=g,HostId=h,PartitionNumber=1} \
        Placement.HostResourceGroupArn=a CpuOptions.{CoreCount=1,ThreadsPerCore=1,AmdSevSnp=enabled} EbsOptimized=true \
        EnclaveOptions.Enabled=true HibernationOptions.Configured=true InstanceMarketOptions.MarketType=spot \
        LaunchTemplate.LaunchTemplateName=t PrivateDnsNameOptions.HostnameType=ip-name EnablePrimaryIpv6=true \
        BlockDeviceMapping.1.{Ebs.KmsKeyId=k,Ebs.Iops=100,Ebs.Throughput=125,VirtualName=ephemeral0}; do
        run ! api RunInstances "$image" BlockDeviceMapping.1.DeviceName=/dev/vda "$setting"
        [[ $output == *"${setting%=*}"* ]]
    done
    for setting in KmsKeyId=k MultiAttachEnabled=true OutpostArn=a AvailabilityZone=us-east-1b; do
        run ! api CreateVolume Size=1 "$setting"
        [[ $output == *"${setting%=*}"* ]]
    done
    fails_with InvalidParameterValue CreateSecurityGroup GroupName=other VpcId=vpc-1
}

@test "a rule can name its source group in the older form, and its description changes in place" {
    local rule

    api CreateSecurityGroup GroupName=db
    client aws --endpoint-url http://127.0.0.1:8773 ec2 authorize-security-group-ingress --group-name db \
        --protocol tcp --port 5432 --source-group default
    rule=$(get securityGroupRuleId AuthorizeSecurityGroupIngress GroupName=db SourceSecurityGroupName=db)
    api UpdateSecurityGroupRuleDescriptionsIngress GroupName=db \
        SecurityGroupRuleDescription.1.{"SecurityGroupRuleId=$rule",Description=peers}
    api DescribeSecurityGroupRules "SecurityGroupRuleId.1=$rule" | grep '<ipProtocol>-1<.*<description>peers<'
    fails_with InvalidPermission.NotFound UpdateSecurityGroupRuleDescriptionsEgress GroupName=db \
        IpPermissions.1.{IpProtocol=-1,IpRanges.1.CidrIp=10.0.0.0/8}
    api RevokeSecurityGroupIngress GroupName=db SourceSecurityGroupName=db
    fails_with InvalidSecurityGroupRuleId.NotFound DescribeSecurityGroupRules "SecurityGroupRuleId.1=$rule"
}

@test "Terraform's launch waits for its egress rule, and the rule's revocation for the termination" {
    local launch

    api CreateSecurityGroup GroupName=late
    egress Revoke late
    launch=(RunInstances "ImageId=$(image_id blank)" InstanceType=t2.nano "$(subnet)" NetworkInterface.1.SecurityGroupId.1=late)
    fails_with UnsupportedOperation "${launch[@]}"
    as_provider 1 fails_with Unavailable "${launch[@]}" | grep 'needs an egress rule'
    as_provider 5 fails_with UnsupportedOperation "${launch[@]}" | grep 'needs an egress rule'
    as_provider 2 get instanceId "${launch[@]}" >late 3>&- &
    eventually 30 ec2 -- request_is_open
    egress Authorize late
    wait $!
    as_provider 1 egress Revoke late 3>&- &
    eventually 30 ec2 -- request_is_open
    api TerminateInstances "InstanceId.1=$(<late)"
    wait $!
}

@test "Terraform's launch without a subnet gets one warning, or a refusal on request" {
    local launch

    launch=(RunInstances "ImageId=$(image_id blank)" DryRun=true)
    as_provider 1 fails_with DryRunOperation "${launch[@]}"
    as_provider 1 fails_with DryRunOperation "${launch[@]}"
    [ "$(grep -c 'unstable-launch.*subnet_id' "$run/ec2.log")" = 1 ]
    endpoint_kill
    TCCP_DEFAULTS=0.5 endpoint_start
    as_provider 1 fails_with InvalidParameterCombination "${launch[@]}"
    endpoint_kill
    endpoint_start --require-subnet
    as_provider 1 fails_with InvalidParameterCombination "${launch[@]}" | grep 'Set subnet_id'
    as_provider 1 fails_with InvalidParameterCombination "${launch[@]}" "$(subnet)" SecurityGroupId.1=db \
        "SecurityGroupId.2=$(get groupId DescribeSecurityGroups GroupName.1=default)"
    as_provider 1 fails_with DryRunOperation "${launch[@]}" "$(subnet)"
    fails_with DryRunOperation "${launch[@]}"
}

@test "a member of a private network shows both addresses, and another key cannot launch into it" {
    local id address

    printf '%s\n' 'image = "../blank"' 'private = "acme"' >images/inner.vm
    id=$(instance_run inner)
    becomes "$id" running
    address=$(get ipAddress DescribeInstances "InstanceId.1=$id")
    vm_has "$id" ".addresses[0] == \"$address\" and .private_network == \"acme\""
    [ "$(get privateIpAddress DescribeInstances "InstanceId.1=$id")" = "198.18.${address#10.9.}" ]
    [ "$(get privateDnsName DescribeInstances "InstanceId.1=$id")" = "$id.acme.internal" ]
    member_admit bob
    endpoint_kill
    cp carol.key.pub bob.key.pub team
    tccp-ec2 team add bob.key.pub --account carol.key.pub --team team --state ec2.state
    endpoint_start --account carol.key.pub --team team
    member_start bob --account carol.key.pub --team team
    member bob fails_with OperationNotPermitted RunInstances "ImageId=$(image_id inner)" | grep "$id.*acme"
    member bob as_provider 1 fails_with InvalidParameterCombination RunInstances "ImageId=$(image_id blank)"
    fails_with DryRunOperation RunInstances "ImageId=$(image_id inner)" DryRun=true
    api TerminateInstances "InstanceId.1=$id"
    member bob fails_with DryRunOperation RunInstances "ImageId=$(image_id inner)" DryRun=true
}

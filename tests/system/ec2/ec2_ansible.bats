#!/usr/bin/env bats
# ansible/examples/ec2.yml with Debian's collection amazon.aws. The tests of this file build on each other: they change
# one deployment.
# network: its own

load ec2

setup_file() {
    ec2_cloud_begin 865000
}

example() {
    client ansible-playbook "$TOP_SRCDIR/ansible/examples/ec2.yml" -e image=demo -e instance_type=t2.nano \
        -e "public_key_file=$PWD/id_ed25519.pub" "$@" >play.log 2>&1 || { cat play.log && return 1; }
}

module() {
    client ansible localhost -m "amazon.aws.$1" -a "$2"
}

instance() {
    tccpctl vm list --label Name=www -o name
}

@test "the playbook creates an instance with its volume, and a second run changes nothing" {
    example
    vm_has "$(instance)" '.state == "running" and (.second_disks | length) == 1 and (.allow | contains("tcp/80"))'
    example
    grep 'changed=0 ' play.log
}

@test "the inventory lists the instance, although its plugin ignores the endpoint's URL" {
    local examples=$TOP_SRCDIR/ansible/examples

    [ -z "$(ip route show default)" ]
    client env "AWS_DATA_PATH=$examples/botocore" ansible-inventory -i "$examples/tccp.aws_ec2.yml" --list >hosts.json
    vm_has "$(instance)" ".addresses == $(jq -c .tag_Name_www.hosts hosts.json)"
}

@test "a stop and a start keep the instance, and a replacement gets its volume" {
    local before disk

    before=$(instance) disk=$(tccpctl vm disk list -o json | jq -r '.[].disk_id')
    module ec2_instance 'name=www state=stopped'
    api ModifyInstanceAttribute "InstanceId=$before" InstanceType.Value=t2.micro
    example -e instance_type=t2.micro
    vm_has "$before" '.state == "running" and .memory_size == 1073741824'
    module ec2_instance 'name=www state=absent'
    example
    [ "$(instance)" != "$before" ]
    [ "$(tccpctl vm disk list -o json | jq -r '.[] | "\(.disk_id) \(.name)"')" = "$disk $(instance)" ]
}

@test "ten instances are created at once, and a second run changes nothing" {
    local arguments

    arguments="name=many exact_count=10 instance_type=t2.nano image_id=$(image_id blank)"
    module ec2_instance "$arguments"
    module ec2_instance "$arguments" | grep '"changed": false'
    vm_count_is 11
    module ec2_instance 'name=many state=absent'
}

@test "the playbook removes everything" {
    example -e state=absent
    vm_count_is 0
    [ "$(tccpctl vm disk list -o json)" = '[]' ]
    [ "$(get groupName DescribeSecurityGroups)" = default ]
}

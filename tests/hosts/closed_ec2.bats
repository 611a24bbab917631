#!/usr/bin/env bats
# tccp-ec2 with closed hosts and an image store. Each test can run alone.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"

# The smallest instance type has 512 MiB.
closed_node_memory=2G

setup_file() {
    closed_begin tc1 n1
}

aws_ec2() {
    # shellcheck disable=SC2016  # for the inner shell
    env -i "HOME=$PWD" PATH=/usr/bin:/bin sh -c \
        '. ./ec2.env && exec aws --endpoint-url "$AWS_ENDPOINT_URL" --output text --no-cli-pager ec2 "$@"' - "$@"
}

@test "two instances from the image store run with the host profile that its file demands" {
    local ids

    closed_guide '1. Build the images'
    closed_found
    closed_customer
    closed_eventually carol vm launch web --name web --needs-host-profile --dry-run
    mkdir amis
    printf '%s\n' 'image = "../web"' 'needs-host-profile = true' >amis/web.vm
    process_start ec2 env "HOME=$PWD" "$TOP_BUILDDIR/cli/tccp-ec2" --images amis --env ec2.env --identity carol.key
    eventually 60 ec2 -- test -s ec2.env
    read -ra ids < <(aws_ec2 run-instances --image-id "$(aws_ec2 describe-images --query 'Images[].ImageId')" \
        --instance-type t2.nano --count 2 --query 'Instances[].InstanceId')
    [ "${#ids[@]}" = 2 ]
    aws_ec2 wait instance-running --instance-ids "${ids[@]}"
    carol vm proof get "${ids[1]}" -o json | jq -e .host_profile
    carol image list -o json | jq -e 'length == 1 and .[0].complete'
}

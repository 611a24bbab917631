# What the tests of tccp-ec2 share: a member, two nodes with local disks, and an endpoint with the images "demo", which
# is the demo guest, and "blank", which has no operating system. They run in a network of their own.
# shellcheck shell=bash disable=SC2154,SC2034  # The variables belong to support.bash and perimeter.sh.

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
perimeter_lease=30s
perimeter_accelerator=tcg
perimeter_networks='"lan=br0"'
perimeter_unshared=yes
perimeter_vm_memory_mib=8192

# ec2_cloud_begin FIRST_VM_UID
ec2_cloud_begin() {
    local name uid=$1

    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    perimeter_begin
    perimeter_make 1 2
    cd "$perimeter" || return 1
    perimeter_start tc1
    cluster_bootstrap
    ip link add br0 up type bridge forward_delay 0
    ip address add 10.9.0.1/24 dev br0
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.60/24 --gateway 10.9.0.1
    for name in n1 n2; do
        perimeter_vm_uid=$((uid += 500)) perimeter_launcher $name
        perimeter_start $name
    done
    customer_make
    truncate -s 1M raw
    perimeter_step customer image seal raw --out blank --vcpu 1 --memory 64M
    mkdir images
    printf '%s\n' 'image = "../image"' 'may-migrate = true' >images/demo.vm
    echo 'image = "../blank"' >images/blank.vm
    ssh-keygen -q -t ed25519 -N '' -C mine -f id_ed25519
    for name in n1 n2; do
        eventually 30 $name tc1 -- perimeter_node_serves $name
    done
    setup
    endpoint_start
}

teardown_file() {
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    cd "$perimeter" || return 1
    TCCP_ADDR=$(perimeter_addresses | tail -n 1)
    TCCP_PERIMETER=$(cat id)
    export TCCP_ADDR TCCP_PERIMETER TCCP_IDENTITY=$perimeter/carol.key HOME=$perimeter PATH=$TOP_BUILDDIR/cli:$PATH
}

# A killed process looks ended while its other threads still hold its lock and its socket.
endpoint_is_gone() {
    flock --nonblock ec2.state.lock true && [ -z "$(ss -Hltn 'sport = 8773')" ]
}

# shellcheck disable=SC2120  # The tests pass options.
endpoint_start() {
    eventually 30 ec2 -- endpoint_is_gone
    process_start ec2 "${endpoint_program:-tccp-ec2}" --images images --env ec2.env --state ec2.state --grace 1s \
        --verbose "$@"
    eventually 30 ec2 -- curl -s --noproxy '*' -o /dev/null http://127.0.0.1:8773/
}

endpoint_kill() {
    process_signal ec2 -KILL
    process_end ec2
}

# member NAME COMMAND...: runs a command as that member of carol's account, with the endpoint of member_start.
member() {
    endpoint_env=$1.env TCCP_IDENTITY=$perimeter/$1.key XDG_STATE_HOME=$perimeter/$1.home "${@:2}"
}

member_admit() {
    perimeter_tool user new "$1" --no-passphrase --out "$perimeter/$1.key"
    perimeter_ctl user add "$1" --role customer --public-key "$1.key.pub"
    member "$1" tccpctl user enroll --wait
}

# member_start NAME [OPTION...]
member_start() {
    eventually 30 "$1" -- flock --nonblock "$1.state.lock" true
    rm -f "$1.env"
    member "$1" process_start "$1" tccp-ec2 --images images --env "$1.env" --state "$1.state" --listen 127.0.0.1:0 \
        --grace 1s --verbose "${@:2}"
    eventually 30 "$1" -- test -s "$1.env"
}

# client COMMAND...: with nothing of this machine's settings but the endpoint's file, and with Debian's programs.
client() {
    # shellcheck disable=SC2016  # for the inner shell
    env -i "HOME=$perimeter" PATH=/usr/bin:/bin LANG=C.UTF-8 AWS_PAGER= CHECKPOINT_DISABLE=1 \
        sh -c '. "$HOME/ec2.env" && exec "$@"' - "$@" </dev/null
}

aws_ec2() {
    client aws --endpoint-url http://127.0.0.1:8773 --output text ec2 "$@"
}

# api ACTION [NAME=VALUE...]: prints the response, and fails for an error. It starts a hundred times faster than awscli.
api() {
    local word parameters=()

    for word in "Action=$1" "${@:2}"; do
        parameters+=(--data-urlencode "$word")
    done
    (
        # shellcheck source=/dev/null
        . "$perimeter/${endpoint_env:-ec2.env}"
        curl -sS --fail-with-body --max-time 120 --aws-sigv4 "aws:amz:$AWS_REGION:ec2" \
            --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" "${parameters[@]}" "$AWS_ENDPOINT_URL/"
    )
}

# get ELEMENT ACTION [NAME=VALUE...]: prints the text of each such element.
get() {
    local response

    response=$(api "${@:2}") || { echo "$response" >&2 && return 1; }
    grep -oP "<$1>\K[^<]*" <<<"$response" | awk '!seen[$0]++'
}

# fails_with CODE ACTION [NAME=VALUE...]
fails_with() {
    local response

    response=$(api "${@:2}" 2>&1) && { echo "no error: $response" && return 1; }
    echo "$response"
    [[ $response == *"<Code>$1</Code>"* ]]
}

image_id() {
    get imageId DescribeImages Filter.1.Name=name "Filter.1.Value.1=$1"
}

# instance_run IMAGE [NAME=VALUE...]
instance_run() {
    get instanceId RunInstances "ImageId=$(image_id "$1")" InstanceType=t2.nano "${@:2}"
}

instance_is() {
    [ "$(get name DescribeInstances "InstanceId.1=$1")" = "$2" ]
}

becomes() {
    eventually 90 ec2 n1 n2 -- instance_is "$@"
}

vm_has() {
    tccpctl vm get "$1" -o json | jq -e "$2" >/dev/null
}

vm_count_is() {
    [ "$(tccpctl vm list -o json | jq length)" = "$1" ]
}

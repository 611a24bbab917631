#!/usr/bin/env bats
# tccp-ec2 when it is killed, and when VMs change behind it. Each test can run alone. The last one loses a node.
# network: its own

load ec2

setup_file() {
    ec2_cloud_begin 867000
}

teardown() {
    local id

    process_alive ec2 || endpoint_start
    for id in $(get instanceId DescribeInstances); do
        api TerminateInstances "InstanceId.1=$id" >/dev/null
    done
    eventually 90 ec2 n1 n2 -- vm_count_is 0
}

# endpoint_doom CALL STEP: each of the endpoint's threads is killed instead of making that call for the STEP-th time.
endpoint_doom() {
    process_start tracer strace -f -o /dev/null -e "trace=$1" -e "inject=$1:signal=KILL:when=$2" -p "$(process_pid ec2)"
    eventually 10 tracer -- is_traced_or_dead "$(process_pid ec2)"
}

# Counts the dooms that have struck in $kill_count.
endpoint_restart() {
    process_alive ec2 || kill_count=$((kill_count + 1))
    process_end tracer
    process_end ec2
    endpoint_start
}

# A launch writes the state file, then its launch record and its requests, and then each result.
@test "killed at each write of a launch, it launches once for a token, and forgets no VM" {
    local image step id first count=0 kill_count=0

    image=ImageId=$(image_id blank)
    for step in fsync:{1..8} write:{2,4,6,8,10,12,14,16}; do
        endpoint_doom "${step%:*}" "${step#*:}"
        # The request fails if the kill comes before its answer.
        first=$(get instanceId RunInstances "$image" InstanceType=t2.nano "ClientToken=$step") || first=
        endpoint_restart
        id=$(get instanceId RunInstances "$image" InstanceType=t2.nano "ClientToken=$step")
        echo "$step: '$first', and then $id"
        [ "${first:-$id}" = "$id" ]
        becomes "$id" running
        vm_count_is 1
        [ "$(tccpctl vm list --all -o json | jq length)" = $((++count)) ]
        api TerminateInstances "InstanceId.1=$id" >/dev/null
        endpoint_kill
        endpoint_start
        eventually 60 ec2 -- vm_count_is 0
    done
    echo "$kill_count kills"
    [ "$kill_count" -ge 10 ]
}

@test "killed at each step of an attachment, it creates one disk and attaches it" {
    local id step volume kill_count=0

    id=$(instance_run blank)
    becomes "$id" running
    for step in fsync:{1,2} write:{2,4,6,8,10}; do
        volume=$(get volumeId CreateVolume Size=1)
        endpoint_doom "${step%:*}" "${step#*:}"
        api AttachVolume "VolumeId=$volume" "InstanceId=$id" "Device=$step" || echo "$step: killed before the answer"
        endpoint_restart
        [ "$(get status AttachVolume "VolumeId=$volume" "InstanceId=$id" "Device=$step")" = attached ]
    done
    vm_has "$id" '(.second_disks | length) == 7'
    [ "$(tccpctl vm disk list -o json | jq length)" = 7 ]
    echo "$kill_count kills"
    [ "$kill_count" -ge 5 ]
}

@test "a disk that was removed behind it is not replaced by a blank one" {
    local id volume

    id=$(instance_run blank) volume=$(get volumeId CreateVolume Size=1)
    api AttachVolume "VolumeId=$volume" "InstanceId=$id" Device=/dev/sdf
    api StopInstances "InstanceId.1=$id" Force=true
    becomes "$id" stopped
    api DetachVolume "VolumeId=$volume"
    tccpctl vm disk remove "${volume/-/}" --yes
    [ "$(get status DescribeVolumes "VolumeId.1=$volume")" = error ]
    fails_with IncorrectState AttachVolume "VolumeId=$volume" "InstanceId=$id" Device=/dev/sdf
}

@test "SkipOsShutdown and Force do not wait for a guest that ignores its power button" {
    local id

    endpoint_kill
    endpoint_start --grace 1h
    id=$(instance_run blank)
    becomes "$id" running
    api StopInstances "InstanceId.1=$id" SkipOsShutdown=true Force=false
    becomes "$id" stopped
    api StartInstances "InstanceId.1=$id"
    becomes "$id" running
    api TerminateInstances "InstanceId.1=$id"
    eventually 30 ec2 -- vm_has "$id" .stop_pending
    api TerminateInstances "InstanceId.1=$id" Force=true
    becomes "$id" terminated
    endpoint_kill
}

@test "a migration, a suspension, and rules or a size that were changed by hand" {
    local id

    id=$(instance_run demo)
    becomes "$id" running
    tccpctl vm migrate "$id" --wait
    becomes "$id" running
    tccpctl vm allow "$id" all
    eventually 30 ec2 -- vm_has "$id" '.allow == "none"'
    tccpctl vm suspend "$id" --wait
    api StopInstances "InstanceId.1=$id"
    vm_has "$id" '.state == "suspended"'
    api StartInstances "InstanceId.1=$id"
    becomes "$id" running
    tccpctl vm stop "$id" --force --wait --yes
    tccpctl vm resize "$id" --memory 100M
    [ "$(get instanceType DescribeInstances "InstanceId.1=$id")" = tccp.custom ]
    tccpctl vm delete "$id" --yes
    becomes "$id" terminated
}

@test "an instance whose proof does not verify is never running, and says why" {
    local id

    id=$(instance_run blank)
    becomes "$id" running
    api StopInstances "InstanceId.1=$id" Force=true
    becomes "$id" stopped
    tccpctl vm start "$id" --rescue image --wait
    eventually 30 ec2 -- proof_has_failed "$id"
    instance_is "$id" pending
}

proof_has_failed() {
    get code DescribeInstances "InstanceId.1=$1" | grep -x ProofNotVerified
}

@test "an image that needs the host profile is not launched on ordinary hosts" {
    tccpctl image seal raw --out secret --vcpu 1 --memory 64M
    printf '%s\n' 'image = "../secret"' 'needs-host-profile = true' >images/secret.vm
    fails_with OperationNotPermitted RunInstances "ImageId=$(image_id secret)" InstanceType=t2.nano | grep -i closed
    vm_count_is 0
}

@test "if MinCount instances do not fit, none is left" {
    perimeter_ctl quota set carol --vms 2
    fails_with ResourceLimitExceeded RunInstances "ImageId=$(image_id blank)" InstanceType=t2.nano MinCount=3 MaxCount=3
    eventually 60 ec2 -- vm_count_is 0
    [ "$(instance_run blank MinCount=1 MaxCount=3 | wc -l)" = 2 ]
    perimeter_ctl quota set carol --vms 100
}

# The endpoint is killed once it has stored the request, so that it is the retry which sees a launch fail.
@test "a retry terminates no instance, even if fewer than MinCount were launched" {
    local request kill_count=0

    request=(RunInstances "ImageId=$(image_id blank)" InstanceType=t2.nano MinCount=3 MaxCount=3 ClientToken=short)
    perimeter_ctl quota set carol --vms 2
    endpoint_doom fsync 2
    run ! api "${request[@]}"
    grep -qa short ec2.state
    endpoint_restart
    [ "$(get instanceId "${request[@]}" | wc -l)" = 2 ]
    vm_count_is 2
    perimeter_ctl quota set carol --vms 100
}

@test "too many requests are refused, and --new-credentials ends the old ones" {
    # shellcheck disable=SC2016  # for the inner shell
    client sh -c 'curl -s -Z --aws-sigv4 aws:amz:us-east-1:ec2 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
        -d Action=DescribeVpcs --parallel-max 8 "$AWS_ENDPOINT_URL/#[1-5000]"' >flood
    grep -q RequestLimitExceeded flood
    cp ec2.env former.env
    process_end ec2
    endpoint_start --new-credentials
    api DescribeVpcs
    mv ec2.env current.env
    cp former.env ec2.env
    fails_with AuthFailure DescribeVpcs
    mv current.env ec2.env
}

@test "two endpoints that change the records at once lose nothing, and launch once for a token" {
    local i pids=() image

    member_start carol
    image=ImageId=$(image_id blank)
    for i in {1..8}; do
        api CreateSecurityGroup "GroupName=one-$i" GroupDescription=x >/dev/null &
        pids+=($!)
        member carol api CreateSecurityGroup "GroupName=other-$i" GroupDescription=x >/dev/null &
        pids+=($!)
    done
    get instanceId RunInstances "$image" InstanceType=t2.nano ClientToken=both >one &
    pids+=($!)
    member carol get instanceId RunInstances "$image" InstanceType=t2.nano ClientToken=both >other
    for i in "${pids[@]}"; do
        wait "$i"
    done
    [ "$(get groupName DescribeSecurityGroups | wc -l)" = 17 ]
    cmp one other
    becomes "$(<one)" running
    vm_count_is 1
    process_end carol
}

@test "a rule is not reported as revoked while the instance's node has yet to hear of that" {
    local rule=(GroupName=default IpProtocol=tcp FromPort=81 ToPort=81 CidrIp=10.9.0.0/24) id agent request has_waited=no

    id=$(instance_run blank)
    becomes "$id" running
    api AuthorizeSecurityGroupIngress "${rule[@]}"
    agent=$(pgrep -P "$(process_pid "$(perimeter_json .node vm get "$id")")" -x nodeagent)
    kill -STOP "$agent"
    api RevokeSecurityGroupIngress "${rule[@]}" >revoked 3>&- &
    request=$!
    # No condition shows that an answer stays away, so this sleeps. The endpoint polls every 50 ms, and would have
    # answered within that second if it did not wait for the node.
    wait_until 10 vm_has "$id" '.allow == "none"' && sleep 1 && [ ! -s revoked ] && has_waited=yes
    kill -CONT "$agent"
    wait "$request"
    [ $has_waited = yes ]
}

@test "a revoked rule does not wait for a volume that is being attached" {
    local rule=(GroupName=default IpProtocol=tcp FromPort=82 ToPort=82 CidrIp=10.9.0.0/24)
    local id volume agent requests=() is_stored=no

    id=$(instance_run blank) volume=$(get volumeId CreateVolume Size=1)
    becomes "$id" running
    api AuthorizeSecurityGroupIngress "${rule[@]}"
    agent=$(pgrep -P "$(process_pid "$(perimeter_json .node vm get "$id")")" -x nodeagent)
    kill -STOP "$agent"
    api AttachVolume "VolumeId=$volume" "InstanceId=$id" Device=/dev/sdf >/dev/null 3>&- &
    requests+=($!)
    if wait_until 10 vm_has "$id" '.second_disks | length == 1'; then
        api RevokeSecurityGroupIngress "${rule[@]}" >/dev/null 3>&- &
        requests+=($!)
        wait_until 10 vm_has "$id" '.allow == "none"' && is_stored=yes
    fi
    kill -CONT "$agent"
    [ $is_stored = yes ]
    wait "${requests[0]}"
    wait "${requests[1]}"
}

@test "a VM that its policy holds is neither started nor stopped" {
    local id node

    printf '%s\n' 'image = "../blank"' 'on-quarantine = "stop"' >images/strict.vm
    id=$(instance_run strict)
    becomes "$id" running
    node=$(perimeter_json .node vm get "$id")
    perimeter_ctl node revoke "$node" --yes
    becomes "$id" stopped
    fails_with IncorrectInstanceState StartInstances "InstanceId.1=$id" | grep 'holds it'
}

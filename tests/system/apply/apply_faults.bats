#!/usr/bin/env bats
# `vm apply` when it is killed, and with VMs that are lost, suspended or on a quarantined node.
# The tests of this file build on each other: the last one ruins the node.
# network: its own

load apply

# killed_at COUNT ARGUMENT...: kills `vm apply` at its COUNT-th write, to a socket or a file. Fails if it ends sooner.
killed_at() {
    local ended=0

    strace -o /dev/null -e trace=write -e "inject=write:signal=KILL:when=$1" \
        tccpctl vm apply -q --grace 1s "${@:2}" || ended=$?
    [ $ended = 0 ] || [ $ended = 137 ] || echo "status $ended at $1" >>failures
    [ $ended = 137 ]
}

# Each run gets one write further than the one before, and starts from whatever that one has left.
apply_despite_kills() {
    local count=1

    while killed_at $count "$@"; do
        count=$((count + 1))
    done
    refute cat failures
    [ $count -gt 10 ]
    applies "" "$@"
}

@test "runs that are killed launch one VM with one disk, and save its proof" {
    describe web 'network = {"lan"}' 'disk = {"data=1M"}'
    apply_despite_kills site/web.vm
    tccpctl vm list --all -o json | jq -e 'map([.state, .second_disks]) == [["running", ["data"]]]'
    tccpctl vm proof verify site/image/web.proof
    # At least one run was killed between writing its record and sending its request.
    ls site/image/web.*.launch
}

@test "runs that are killed complete a restart" {
    describe web 'network = {"back"}' 'disk = {"data=2M", "logs=1M"}' 'vcpu = 2' 'allow = {}' 'may-restart = false'
    apply_despite_kills site/web.vm --restart
    vm_has web '.state == "running" and .vcpu_count == 2 and .networks == ["back"] and .allow == "none"'
}

@test "a suspended VM is resumed, and never loses its memory without --restart" {
    tccpctl vm suspend web --wait
    sed '$a state = "stopped"' site/web.vm >site/stopped.vm
    applies "" site/stopped.vm
    echo 'memory = "96M"' >>site/stopped.vm
    refused 1 "saved memory" site/stopped.vm
    vm_is web suspended
    applies start site/web.vm
}

@test "a lost VM that may not restart stays down until its owner starts it" {
    kill -KILL "$(perimeter_qemus n1)"
    eventually 30 n1 -- vm_is web lost
    refused 3 "tccpctl vm start web" site/web.vm --restart
    tccpctl vm start web --wait
    applies "" site/web.vm
}

@test "a file sets the vTPM, tokens, suspension and the pause, and changes all but the vTPM" {
    describe full 'vtpm = true' 'tokens = {"startup-integrity"}' 'attest-every = 1m' 'may-suspend = true' \
        'may-migrate = true' 'max-pause = 500ms'
    applies launch site/full.vm
    vm_has full .vtpm
    tccpctl vm policy show full -o json |
        jq -e '.tokens == ["startup-integrity"] and .may_suspend and .max_pause == "500ms"'
    sed -i /attest-every/d site/full.vm
    applies "" site/full.vm
    sed -i s/startup/runtime/ site/full.vm
    run -0 tccpctl vm apply site/full.vm --restart --dry-run
    [[ $output == *"no kernel profile"* ]]
    describe full
    refused 1 "vtpm differs" site/full.vm --restart
    describe full 'vtpm = true'
    applies "stop set-policy start" site/full.vm --restart
    tccpctl vm policy show full -o json | jq -e '.tokens == [] and .may_suspend == false and .max_pause == "2s"'
}

@test "a q35 machine is restarted for a new disk" {
    tccpctl image seal raw --out site/q35 --vcpu 1 --memory 64M --machine q35
    echo 'name = modern  image = q35  disk = {"extra=1M"}  on-quarantine = stop' >site/modern.vm
    applies "launch add-disk:extra" site/modern.vm
    sed -i s/extra/more/ site/modern.vm
    refused 1 "--restart" site/modern.vm
    applies "stop add-disk:more start" site/modern.vm --restart
}

@test "a VM that was stopped for its node's quarantine stays down" {
    perimeter_extend n1 7
    eventually 60 n1 tc1 -- vm_is modern stopped
    refused 3 "its policy holds it" site/modern.vm
}

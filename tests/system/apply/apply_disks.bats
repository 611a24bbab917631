#!/usr/bin/env bats
# Which detached disk `vm apply` attaches, and what --all-disks leaves behind. Each test can run alone.
# network: its own

load apply
# shellcheck disable=SC2034 # The support files read it.
perimeter_exports=yes

# disk_id VM
disk_id() {
    tccpctl vm disk list "$1" -o json | jq -er '.[1].disk_id'
}

@test "a new VM that may migrate gets its local disk back, and a shared disk needs that key" {
    describe db 'disk = {"pg=1M"}' 'state = stopped'
    applies "launch add-disk:pg stop" site/db.vm
    tccpctl vm delete db --yes
    describe db 'disk = {"pg=1M"}' 'state = stopped' 'may-migrate = true'
    applies "launch attach-disk:pg stop" site/db.vm

    describe cache 'disk = {"hot=1M"}' 'state = stopped' 'may-migrate = true'
    applies "launch add-disk:hot stop" site/cache.vm
    tccpctl vm delete cache --yes
    describe cache 'disk = {"hot=1M"}'
    refused 1 "the disk hot is on shared storage" site/cache.vm
    vm_has cache '.state == "deleted"'
    run -1 tccpctl vm disk attach db hot
    [[ $output == *"attach it to a VM on shared storage"* ]]
}

@test "the plan names a restore that is pending on a detached disk" {
    tccpctl vm snapshot create db old --disk pg
    run -4 tccpctl vm snapshot restore db old --yes
    [[ $output == *"the data disk pg has a snapshot of that name"* ]]
    tccpctl vm snapshot restore db old --disk pg --yes
    tccpctl vm disk detach db pg
    run -0 tccpctl vm apply site/db.vm --dry-run
    [[ $output == *"the disk pg goes back to the snapshot old"* ]]
    run -0 tccpctl vm disk attach db pg
    [[ $output == *"cancel-restore db --disk pg"* ]]
    tccpctl vm snapshot cancel-restore db --disk pg
}

@test "a VM gets the disk that it has had, and not that of its copy" {
    local own

    describe web 'disk = {"data=1M"}' 'state = stopped'
    applies "launch add-disk:data stop" site/web.vm
    own=$(disk_id web)
    tccpctl vm label web env=prod
    run tccpctl vm copy web twin --image site/image --wait
    echo "$output"
    [ "$status" = 0 ]
    [[ $output == *"has no labels"* ]]
    tccpctl vm stop twin --force --wait
    tccpctl vm delete twin --yes
    tccpctl vm disk detach web data
    applies "attach-disk:data" site/web.vm
    [ "$(disk_id web)" = "$own" ]

    tccpctl vm disk detach web data
    tccpctl vm disk remove "$own" --yes
    refused 1 "is a copy, whose last VM was not web" site/web.vm
}

@test "a snapshot that one disk still needs is deleted on no disk" {
    describe log 'disk = {"lines=1M"}' 'state = stopped'
    applies "launch add-disk:lines stop" site/log.vm
    tccpctl vm snapshot create log both --all-disks
    tccpctl vm snapshot restore log both --disk lines --yes
    # The start never reaches the node, but may have begun to overwrite the disk for all that the coordinator knows.
    pkill -STOP -P "$(process_pid n1)" -x nodeagent
    tccpctl vm start log
    tccpctl vm stop log --force --yes
    pkill -KILL -P "$(process_pid n1)" -x nodeagent
    eventually 60 tc1 n1 -- vm_is log stopped
    tccpctl vm snapshot cancel-restore log --all-disks
    run -1 tccpctl vm snapshot delete log both --all-disks --yes
    [ "$(tccpctl vm disk list log -o json | jq -c '[.[].snapshot_count]')" = "[1,1]" ]
}

#!/usr/bin/env bats
# Second disks, through all programs: three members, two nodes with launchers, real QEMU. The guest writes numbered
# records to each second disk, says each that is durable, and says which it finds on a disk that is new to it. The tests
# of this file build on each other; all but the first four need --all.

MARK=marked-on-the-second-disk

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
    perimeter_exports=yes
}

# Record N lies in a cluster that N chooses, and then in the first sector. So each disk has a last one, which is whole
# only if both places have it.
user_data_make() {
    cat >user-data <<END
#!/bin/sh
# tccp.quiet
place() { echo \$((\$1 % 61 * 128 + 128)); }
get() { dd if="\$1" bs=512 skip="\$2" count=1 iflag=direct 2>/dev/null | tr -dc 0-9; }
put() { echo "$MARK \$3" | dd of="\$1" bs=512 seek="\$2" conv=sync,fsync 2>/dev/null; }
while [ ! -e /run/button ]; do
    for disk in /dev/disk/by-id/virtio-*; do
        [ -b "\$disk" ] || continue
        name=\${disk##*/virtio-} n=\$(get "\$disk" 0)
        if [ ! -e "/run/seen-\$name" ]; then
            : >"/run/seen-\$name"
            echo "\$name: found \${n:=0} and \$((\$(get "\$disk" "\$(place \$n)") + 0))."
        fi
        n=\$((n + 1))
        put "\$disk" "\$(place \$n)" \$n && put "\$disk" 0 \$n &&
            echo "\$name: wrote \$n of \$(blockdev --getsz "\$disk") sectors"
    done
    usleep 200000 # Its pace: a guest that never rests takes a core from the other tests.
done
END
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_unshared=yes cluster_with_launchers 793000
    cd "$perimeter" || return
    customer_make
    user_data_make
}

teardown_file() {
    load_support
    [ -f "$perimeter_place" ] || return 0
    perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

# --- what is seen ---

# disk DISK FILTER
disk() {
    customer vm disk list -o json | jq -r ".[] | select(.disk == \"$1\") | $2"
}

disk_has() {
    [ "$(disk "$@")" = true ]
}

node_of() {
    perimeter_json .node vm get "$1"
}

# files DISK NODE
files() {
    printf '%s' "$2/state/disks/$(disk "$1" .disk_id)"
}

log_has() {
    customer vm log "$1" 2>/dev/null | grep -aq -- "$2"
}

# written VM DISK: the last record that the guest has said is durable, in this run.
written() {
    customer vm log "$1" --tail 40 2>/dev/null | whole_lines | sed -n "s/^$2: wrote \([0-9]*\) of.*/\1/p" | tail -n 1
}

has_written_above() {
    local record

    record=$(written "$1" "$2") && [ "${record:-0}" -gt "$3" ]
}

# goes_on VM DISK
goes_on() {
    local record

    record=$(written "$@")
    eventually 60 n1 n2 -- has_written_above "$1" "$2" "${record:-0}"
}

# finds VM DISK RECORD: a whole one, no earlier than that. $found is which.
finds() {
    local line

    eventually 120 n1 n2 -- log_has "$1" "^$2: found .*\."
    line=$(customer vm log "$1" | grep -a "^$2: found")
    echo "$line; written was $3"
    [[ $line =~ found\ ([0-9]+)\ and\ ([0-9]+) ]]
    found=${BASH_REMATCH[1]}
    [ "$found" = "${BASH_REMATCH[2]}" ]
    [ "$found" -ge "$3" ]
    goes_on "$1" "$2"
}

# Any member may be asked, and one that follows may be a moment behind.
detached_are() {
    [ "$(perimeter_json .second_disks_detached status)" = "$1" ]
}

runs_after() {
    [ "$(perimeter_json ".state == \"running\" and .generation > $2" vm get "$1")" = true ]
}

# refused EXIT_CODE WORDS ARGUMENTS...
refused() {
    run "-$1" customer "${@:3}"
    echo "$output"
    [[ $output == *"$2"* ]]
}

# --- what is done ---

# launch NAME NODE [OPTIONS...]
launch() {
    customer vm launch image --name "$1" --node "$2" --user-data user-data --may-migrate "${@:3}"
}

stop() {
    customer vm stop "$1" --force --wait
}

# kill_child NODE PROGRAM: of that node's launcher.
kill_child() {
    local pids

    mapfile -t pids < <(pgrep -P "$(process_pid "$1")" "$2")
    kill -KILL "${pids[@]}"
}

restart() {
    process_signal "$1" -KILL
    process_end "$1"
    perimeter_start "$1"
}

# The coordinator waits ever longer before it starts a VM that is lost again and again. Its owner need not.
is_started_after() {
    runs_after "$@" || { customer vm start "$1" && false; }
}

# survives VM COMMAND...: which ends the VM. It comes back, and its disks data and logs have all that was durable.
survives() {
    local generation data logs

    generation=$(perimeter_json .generation vm get "$1") data=$(written "$1" data) logs=$(written "$1" logs)
    "${@:2}"
    eventually 120 n1 n2 tc1 tc2 tc3 -- is_started_after "$1" "$generation"
    finds "$1" data "$data"
    finds "$1" logs "$logs"
}

# moves VM NODE: while the guest writes to data and logs. What it has written before is there after a stop.
moves() {
    customer vm migrate "$1" --wait
    [ "$(node_of "$1")" = "$2" ]
    goes_on "$1" data
    goes_on "$1" logs
    survives "$1" stop "$1"
}

has_store() {
    pgrep -P "$(process_pid "$1")" tccp-disk
}

has_settled() {
    [ "$(perimeter_json '.state == "running" and .migration == null' vm get "$1")" = true ] ||
        { customer vm start "$1" && false; }
}

# migration_meets VM FAULT: as soon as the destination has a store. The guest goes on somewhere, or boots again with all
# that was durable.
migration_meets() {
    local from to=n1 boot data logs

    from=$(node_of "$1") boot=$(customer vm log "$1" | grep -a ': found')
    [ "$from" = n2 ] || to=n2
    eventually 60 $to -- refute has_store $to
    data=$(written "$1" data) logs=$(written "$1" logs)
    eventually 60 n1 n2 tc1 tc2 tc3 -- customer vm migrate "$1"
    eventually 60 $to -- has_store $to
    case $2 in
    destinations-store) kill_child $to tccp-disk ;;
    destination) restart $to ;;
    sources-agent) kill_child "$from" nodeagent ;;
    source) restart "$from" ;;
    leader) restart "$(leader)" ;;
    esac
    eventually 180 n1 n2 tc1 tc2 tc3 -- has_settled "$1"
    eventually 120 n1 n2 -- has_written_above "$1" logs $((logs + 3))
    [ "$(customer vm log "$1" | grep -a ': found')" != "$boot" ] || data=0 logs=0
    finds "$1" data "$data"
    finds "$1" logs "$logs"
}

# import FOLDER NAME [OPTIONS...]
import() {
    customer vm import "$1" --name "$2" --user-data user-data "${@:3}"
}

# disks_of VM: the ids of its second ones.
disks_of() {
    customer vm disk list "$1" -o json | jq -r '.[1:][].disk_id'
}

# discard VM: with its second disks.
discard() {
    local ids id

    ids=$(disks_of "$1")
    [[ $(perimeter_json .state vm get "$1") =~ lost|stopped ]] || stop "$1"
    customer vm delete "$1" --yes
    for id in $ids; do
        customer vm disk remove "$id" --yes
    done
}

# file_of FOLDER DISK: of a backup.
file_of() {
    printf '%s/%s' "$1" "$(customer image inspect "$1" -o json -q | jq -r ".second_disks[] | select(.name == \"$2\").file")"
}

# hold FOLDER: an agent that opens a file there stands still, until let_go.
hold() {
    touch hold
    process_start slow "$TOP_BUILDDIR/tests/support/tools/slow_folder" "$1" nodeagent "$perimeter/hold"
    eventually 20 slow -- grep -qs '^fanotify ino' "/proc/$(process_pid slow)/fdinfo/3"
}

let_go() {
    rm hold
    process_end slow
}

# export_waits_for_logs VM FOLDER: as the process `client`, until let_go.
export_waits_for_logs() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    hold "$(files logs "$(node_of "$1")")"
    rm -f "$run/client.log"
    process_start client "${tccpctl[@]}" "HOME=$perimeter" "$programs/cli/tccpctl" vm export "$1" "$2" \
        "${addresses[@]}" --perimeter "$(cat id)" --identity carol.key
    eventually 60 client -- grep -qs 'has the snapshot' "$run/client.log"
}

# The same of a VM that runs. The snapshots of its other disks wait too, while the guest writes on.
export_is_held() {
    export_waits_for_logs "$@"
    eventually 60 n1 n2 -- has_written_above "$1" logs $(($(written "$1" logs) + 4))
}

export_ends() {
    eventually 180 client n1 n2 -- refute process_alive client
    cat "$run/client.log"
    customer image verify "$1"
}

# lead_of VM: by how many records data is ahead of logs after each round of this boot. Within one it may be one more.
lead_of() {
    customer vm log "$1" --tail 40 | awk '/^data: wrote/ { data = $3 } /^logs: wrote/ && data { print data - $3; exit }'
}

# is_of_one_instant VM LEAD DATA LOGS: it was imported, and finds at least those records.
is_of_one_instant() {
    local data

    finds "$1" data "$3"
    data=$found
    finds "$1" logs "$4"
    ((data - found == $2 || data - found == $2 + 1))
}

# meets FAULT NODE
meets() {
    case $1 in
    agent) kill_child "$2" nodeagent ;;
    store) kill_child "$2" tccp-disk ;;
    node) restart "$2" ;;
    leader) restart "$(leader)" ;;
    esac
}

has_no_snapshots() {
    [ "$(customer vm disk list "$1" -o json | jq '[.[].snapshot_count] | add')" = 0 ]
}

# --- on a node ---

@test "a running guest gets a second disk, which is in no file in the clear" {
    launch web n1
    run -5 perimeter_ctl vm disk add web data 32M
    customer vm disk add web data 32M --wait
    finds web data 0
    log_has web 'of 65536 sectors'
    refused 1 'exists already' vm disk add web data 1G
    refused 1 'attached to web' vm disk remove data --yes
    [ "$(perimeter_json '.second_disks | join(" ")' vm get web)" = data ]
    [ -d "$(files data n1)" ]
    run -1 grep -rlaF $MARK tc? n? run shared
}

@test "a running guest releases a disk while it writes, and no durable write is lost" {
    local generation record

    generation=$(perimeter_json .generation vm get web)
    refused 64 '--grace' vm disk detach web data --grace 0s
    customer vm disk detach web data
    disk_has data '.name == null and .closed'
    [ "$(perimeter_json ".state == \"running\" and .generation == $generation" vm get web)" = true ]
    record=$(customer vm log web | sed -n 's/^data: wrote \([0-9]*\) of 65536.*/\1/p' | sort -n | tail -n 1)
    stop web
    customer vm disk attach web data
    customer vm start web --wait
    finds web data "$record"
}

@test "a backup has it, and the imported VM finds what was written on a disk of that name" {
    local record

    record=$(written web data)
    customer vm export web whole -o json >made
    [ "$(jq -c '[.second_disks, .left_out]' made)" = '[["data"],[]]' ]
    has_no_snapshots web
    import whole web2 --node n2
    finds web2 data "$record"
    run -1 grep -rlaF $MARK whole exports tc? n? run shared
    refused 64 '2 disks are named data' vm disk remove data --yes
    discard web2
}

@test "it outlives its VM, closed, and one that is removed does not" {
    written web data >web.wrote
    stop web
    customer vm disk add web scratch 8M
    customer vm disk detach web scratch
    customer vm disk remove scratch --yes
    run -0 customer vm delete web --yes
    [[ $output == *"detached and kept"*": data"* ]]
    disk_has data '.name == null and .closed and .sequence > 0'
    [ "$(customer vm disk list -o name)" = data ]
    eventually 30 tc1 tc2 tc3 -- detached_are 1
}

@test "another guest finds what the first has written" {
    only_with_all
    launch db n1
    customer vm disk attach db data --wait
    finds db data "$(cat web.wrote)"
}

@test "a stopped VM gets a disk at its next start, and the others keep what they had" {
    local record

    only_with_all
    record=$(written db data)
    customer vm stop db
    customer vm disk add db logs 16M
    eventually 30 n1 -- cp -aT "$(files data n1)" older
    customer vm start db --wait
    finds db data "$record"
    finds db logs 0
}

@test "one disk grows while the guest runs, and the others do not" {
    only_with_all
    customer vm disk resize db 64M --disk logs --wait
    eventually 60 n1 -- log_has db '^logs: .* of 131072 sectors'
    [ "$(customer vm disk list db -o json | jq -c '[.[].size / 1048576]')" = '[16,32,64]' ]
}

@test "under a new agent they go on, are noted, and another can be added" {
    local generation sequence

    only_with_all
    generation=$(perimeter_json .generation vm get db)
    kill_child n1 nodeagent
    eventually 60 n1 -- runs_after db "$generation"
    sequence=$(disk data .sequence)
    eventually 60 n1 -- disk_has data ".sequence > $sequence"
    customer vm disk add db spare 8M --wait
    finds db spare 0
}

@test "a disk that is added while the leader is killed reaches the guest" {
    only_with_all
    customer vm disk add db late 8M
    restart "$(leader)"
    finds db late 0
    eventually 60 tc1 tc2 tc3 -- cluster_is_whole
}

@test "nothing durable is lost when the store, QEMU or the whole node is killed" {
    only_with_all
    survives db kill_child n1 tccp-disk
    survives db kill_child n1 qemu
    survives db restart n1
}

@test "a disk is detached, and is erased when it is removed" {
    local folder

    only_with_all
    folder=$(files spare n1)
    customer vm stop db --force
    customer vm disk detach db spare
    customer vm disk detach db late
    run -5 perimeter_ctl vm disk remove spare --yes
    customer vm disk remove spare --yes
    eventually 30 n1 tc1 tc2 tc3 -- [ ! -e "$folder" ]
    refused 4 'no disk spare' vm disk attach db spare
}

@test "files that are older, another disk's or missing are refused with the disk's name, until an owner accepts" {
    local folder record

    only_with_all
    folder=$(files data n1)
    mv "$folder" latest
    refused 1 'data: disk-missing' vm start db --wait
    cp -a "$(files logs n1)" "$folder"
    refused 3 'data: disk-changed' vm start db --wait
    rm -r "$folder"
    cp -a older "$folder"
    refused 3 'data: disk-older' vm start db --wait
    [[ $output == *'accept db --disk data'* ]]
    [ "$(customer vm disk list db -o json | jq -c '[.[].condition]')" = '[null,"disk-older",null]' ]
    refused 1 '--disk data' vm disk accept db --yes
    run -5 perimeter_ctl vm disk accept db --disk data --yes
    customer vm disk accept db --disk data --yes
    customer vm start db --wait
    finds db data 1
}

@test "a disk that its node cannot open is detached again, and the guest goes on" {
    local folder

    only_with_all
    folder=$(files late n1)
    mv "$folder" aside
    refused 1 disk-missing vm disk attach db late --wait
    disk_has late '.name == null'
    goes_on db data
    rm -rf "$folder"
    mv aside "$folder"
    customer vm disk attach db late --wait
    finds db late 1
    stop db
    customer vm disk detach db late
    customer vm start db --wait
    finds db data 1
}

@test "local disks move with their snapshots while the guest writes, and a detached one stays" {
    local left

    only_with_all
    left=$(files data n1)
    written db data >snapshot.has
    customer vm snapshot create db monday --disk data
    # Records that are said from now on may have been begun before.
    goes_on db data
    goes_on db data
    written db data >snapshot.lacks
    [ "$(customer vm disk list db -o json | jq -c '[.[].snapshot_count]')" = '[0,1,0]' ]
    moves db n2
    eventually 30 n1 tc1 tc2 tc3 -- [ ! -e "$left" ]
    [ -d "$(files late n1)" ]
}

@test "a move of local disks loses nothing, whichever party is killed in it" {
    local fault

    only_with_all
    for fault in destinations-store destination sources-agent leader source; do
        echo "killing: $fault"
        migration_meets db $fault
    done
    [ "$(node_of db)" = n2 ] || eventually 60 n1 n2 -- customer vm migrate db --wait
    goes_on db data
}

@test "a restore takes one disk back, and no other" {
    local logs

    only_with_all
    logs=$(written db logs)
    refused 4 'no snapshot monday' vm snapshot restore db monday --yes
    customer vm snapshot restore db monday --disk data --yes
    finds db data "$(cat snapshot.has)"
    [ "$found" -lt "$(cat snapshot.lacks)" ]
    finds db logs "$logs"
    customer vm snapshot delete db monday --disk data --yes
}

@test "the disks of a backup are of one instant, and a large one that is nearly empty stays small" {
    local data logs

    only_with_all
    customer vm disk add db vast 1T --wait
    finds db vast 0
    data=$(written db data) logs=$(written db logs)
    export_is_held db backup
    let_go
    export_ends backup
    [ "$(du -sm --apparent-size "$(file_of backup vast)" | cut -f 1)" -lt 16 ]
    import backup copy --node n1 --wait
    is_of_one_instant copy "$(lead_of db)" "$data" "$logs"
    finds copy vast 1
    log_has copy '^vast: .* of 2147483648 sectors'
    [ "$(customer vm disk list copy -o json | jq -c '[.[].from_backup]')" = '[false,true,true,true]' ]
}

@test "imported disks move with their VM, also under a new agent, and outlast a stop" {
    local generation

    only_with_all
    stop db
    customer vm disk detach db vast
    generation=$(perimeter_json .generation vm get copy)
    kill_child n1 nodeagent
    eventually 60 n1 -- runs_after copy "$generation"
    moves copy n2
    migration_meets copy destinations-store
    migration_meets copy sources-agent
}

@test "a copy of an imported VM needs the first backup no more, and a disk that never ran is empty in it" {
    local record

    only_with_all
    record=$(written copy data)
    stop copy
    customer vm disk add copy unused 8M
    mv backup moved
    refused 4 'cannot open the VM' vm copy copy again
    run -0 customer vm copy copy brief --image moved --ephemeral -q
    [[ $output == *"data disk data is NOT in the backup"* ]]
    discard brief
    customer vm copy copy again --image moved --leave-out vast --user-data user-data --node n2
    finds again data "$record"
    finds again unused 0
    [ "$(perimeter_json '.second_disks | join(" ")' vm get again)" = 'data logs unused' ]
    printf '%s\n' 'name = "third"' 'image = "image"' 'disk = {"data=1G"}' >third.vm
    refused 1 'several disks are named data' vm apply third.vm
    discard again
    mv moved backup
}

@test "an imported disk goes to a running VM that has none of its name, and keeps what the backup had" {
    local id

    only_with_all
    id=$(customer vm disk list copy -o json | jq -r '.[] | select(.disk == "vast").disk_id')
    customer vm disk detach copy vast
    launch other "$(node_of copy)" --wait
    customer vm disk attach other "$id" --wait
    finds other vast 1
    stop other
    customer vm disk detach other vast
    discard other
    customer vm disk attach copy "$id"
    refused 1 'exists already' vm disk add copy unused 8M
    discard copy
    customer vm disk remove vast --yes
}

@test "a disk of a backup that is changed, swapped or missing is refused by name, and can be left out" {
    local data logs

    only_with_all
    cp -a backup broken
    data=$(file_of broken data) logs=$(file_of broken logs)
    rm "$data"
    refused 4 "data disk data" vm import broken --name none
    cp "$logs" "$data"
    refused 3 "data disk data" image verify broken
    cp "$(file_of backup data)" "$data"
    printf changed | dd of="$data" bs=1 seek=$(($(stat -c %s "$data") - 100)) conv=notrunc status=none
    refused 3 "data disk data" image verify broken
    # A node that has not got the good file yet.
    process_signal n1 -KILL
    process_end n1
    rm -r n1/state/images
    eventually 60 tc1 tc2 tc3 -- node_is n1 expired
    perimeter_start n1
    eventually 60 n1 tc1 tc2 tc3 -- perimeter_node_serves n1
    refused 1 "its disk data: image-digest" vm import broken --name spoilt --node n1 --wait
    discard spoilt
    refused 64 '--leave-out' vm import broken --name none --ephemeral
    refused 4 'no data disk date' vm import broken --name none --leave-out date
    import broken rest --leave-out data --leave-out vast
    finds rest logs 1
    discard rest
}

@test "an export takes a snapshot of one name of each disk, and its import says which were left out" {
    only_with_all
    customer vm snapshot create db tuesday
    customer vm snapshot create db tuesday --disk data
    run -0 customer vm export db unasked --snapshot tuesday -q
    [[ $output == *"data disk logs is NOT in the backup: it has no snapshot"* ]]
    refused 4 'no data disk lags' vm export db partial --leave-out lags
    customer vm export db partial --snapshot tuesday --leave-out logs -o json >made
    [ "$(jq -c '[.second_disks, .left_out]' made)" = '[["data"],["logs"]]' ]
    run -0 customer vm import partial --name copy -q
    [[ $output == *"lacks these data disks"*": logs"* ]]
    discard copy
    echo changed >>partial/left-out
    refused 3 left-out vm import partial --name other
    customer vm snapshot delete db tuesday --yes
    customer vm snapshot delete db tuesday --disk data --yes
}

@test "a backup is whole and of one instant, whichever party is killed in its export and in its import" {
    local fault data logs lead

    only_with_all
    for fault in agent leader store node; do
        echo "killing: $fault"
        eventually 180 n1 n2 tc1 tc2 tc3 -- has_settled db
        finds db logs 1
        data=$(written db data) logs=$(written db logs) lead=$(lead_of db)
        export_is_held db "met-$fault"
        meets $fault n2
        let_go
        export_ends "met-$fault"
        has_no_snapshots db
        [ $fault = store ] || hold "met-$fault"
        import "met-$fault" copy --node n1
        [ $fault != store ] || eventually 60 n1 -- has_store n1
        meets $fault n1
        [ $fault = store ] || let_go
        eventually 180 n1 n2 tc1 tc2 tc3 -- has_settled copy
        finds copy data "$data"
        finds copy logs "$logs"
        # A guest that boots again in the middle of a round has another lead.
        [ $fault = store ] || [ $fault = node ] || is_of_one_instant copy "$lead" "$data" "$logs"
        discard copy
    done
}

@test "an export takes its snapshots anew where the VM is started between two of them" {
    only_with_all
    eventually 180 n1 n2 tc1 tc2 tc3 -- has_settled db
    stop db
    export_waits_for_logs db parted
    eventually 60 n2 client -- disk_has data '.snapshot_count == 1 and .condition == null'
    customer vm start db
    let_go
    export_ends parted
    grep 'may not be from the same instant' "$run/client.log"
    has_no_snapshots db
    finds db logs 1
    import parted copy --node n1
    is_of_one_instant copy "$(lead_of db)" 1 1
    discard copy
}

@test "the next export tidies up on all disks after a client that was killed" {
    only_with_all
    eventually 180 n1 n2 tc1 tc2 tc3 -- has_settled db
    finds db logs 1
    export_is_held db never
    process_signal client -KILL
    let_go
    refute has_no_snapshots db
    customer vm export db after-all
    has_no_snapshots db
    eventually 60 n2 -- is_empty exports
}

@test "a VM that has crashed is exported with all that was durable, also since its last note" {
    local record

    only_with_all
    launch frail n1 --no-restart --wait
    customer vm disk add frail scrap 8M --wait
    finds frail scrap 0
    record=$(written frail scrap)
    kill_child n1 tccp-disk
    eventually 60 n1 -- vm_is frail lost
    customer vm copy frail revived --user-data user-data
    finds revived scrap "$record"
    discard frail
    discard revived
}

# Deleted disks are kept for a while in a directory of their own.
has_no_disks() {
    [ -d "$1" ] && [ -z "$(ls -A -I '.tccp-*' -I deleted "$1")" ]
}

@test "disks that are removed while their node is away are deleted when that is back" {
    local name

    only_with_all
    stop db
    process_signal n2 -KILL
    process_end n2
    customer vm delete db --yes
    for name in data logs late; do
        customer vm disk remove $name --yes
    done
    [ "$(customer vm disk list -o name)" = '' ]
    customer vm disk list --all | grep -q '^logs .*erased'
    perimeter_start n2
    eventually 60 n1 tc1 tc2 tc3 -- has_no_disks n1/state/disks
    eventually 60 n2 tc1 tc2 tc3 -- has_no_disks n2/state/disks
}

@test "a second key adds a disk that the customer can attach, and a detached one counts in the quota" {
    local addresses

    only_with_all
    mapfile -t addresses < <(perimeter_addresses)
    deputy() { perimeter_tool "$@" "${addresses[@]}" --perimeter "$(cat id)" --identity deputy.key; }
    perimeter_tool user new deputy --no-passphrase --out deputy.key
    perimeter_ctl user add deputy --role customer --public-key deputy.key.pub
    deputy user enroll --wait
    launch ours n1 --second-key deputy.key.pub
    launch mine n1
    stop ours
    stop mine
    deputy vm disk add ours gift 8M --owner carol
    customer vm disk detach ours gift
    refused 5 'not an owner of mine' vm disk attach mine gift
    perimeter_ctl quota set carol --disk 44M
    refused 5 quota vm disk add mine more 8M
    perimeter_ctl quota remove carol
    customer vm disk add mine own 8M
    customer vm disk detach mine own
    run -4 deputy vm disk attach ours own --owner carol
    customer vm disk attach ours gift
    customer vm delete ours --yes
    customer vm delete mine --yes
    deputy vm disk remove gift --yes --owner carol
    customer vm disk remove own --yes
}

@test "a q35 takes a disk only while it is stopped" {
    local demo=$TOP_BUILDDIR/guest/demo

    only_with_all
    customer image seal "$demo/disk.raw" --out q35 --kernel "$demo/kernel" --initrd "$demo/initrd" \
        --append "$(cat "$demo/cmdline")" --memory 96M --vcpu 1 --machine q35
    customer vm launch q35 --name modern --user-data user-data
    refused 1 'stop it first' vm disk add modern fast 8M
    stop modern
    customer vm disk add modern fast 8M
    customer vm start modern --wait
    finds modern fast 0
    refused 1 'vm stop modern --wait' vm disk detach modern fast
    stop modern
    customer vm delete modern --yes
    customer vm disk remove fast --yes
}

# --- in the shared folder ---

@test "shared disks move with their VM while that writes" {
    only_with_all
    nodes_share yes
    launch app n1 --after 1s
    customer vm disk add app data 32M --wait
    customer vm disk add app logs 16M --wait
    disk_has data '.place == "shared"'
    finds app data 0
    finds app logs 0
    moves app n2
}

@test "when its node is lost the VM comes back with them on the other" {
    local node

    only_with_all
    node=$(node_of app)
    survives app process_signal "$node" -KILL
    [ "$(node_of app)" != "$node" ]
    process_end "$node"
    perimeter_start "$node"
    eventually 30 "$node" tc1 tc2 tc3 -- perimeter_node_serves "$node"
}

@test "deleting the VM and removing its disks leaves nothing in the shared folder" {
    only_with_all
    stop app
    customer vm delete app --yes --erase-now
    customer vm disk remove data --yes --erase-now
    customer vm disk remove logs --yes --erase-now
    eventually 30 n1 n2 -- is_empty shared
}

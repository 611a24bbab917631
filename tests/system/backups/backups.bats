#!/usr/bin/env bats
# Export, import and copy of a VM, through all programs and with real guests. The demo guest says at each boot what the
# file `greeting` on its disk holds. The tests of this file build on each other.
# network: its own

MARK=written-before-the-export

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
    perimeter_networks='"lan=br0"'
    perimeter_exports=yes
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    ip link add br0 up type bridge
    cluster_with_launchers 787000
    cd "$perimeter" || return
    # Another file system than the disks', and one that can be filled.
    mount -t tmpfs -o size=1G exports exports
    perimeter_mark n1 exports
    customer_make
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.20/24
    printf '#!/bin/sh\n# tccp.quiet\necho %s >/data/greeting && sync && echo it is written\n' $MARK >user-data
}

teardown_file() {
    load_support
    [ -f "$perimeter_place" ] || return 0
    umount --lazy "$perimeter/exports" || true # It is not mounted where the setup failed early.
    perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

log_has() {
    customer vm log "$1" 2>/dev/null | grep -aq -- "$2"
}

boots_with_the_mark() {
    eventually 120 n1 n2 -- log_has "$1" "disk mounted: $MARK"
}

snapshots_are() {
    [ "$(customer vm snapshot list "$1" -o json | jq -r '[.[].name] | join(" ")')" = "$2" ]
}

# files_of SNAPSHOT: how the paths of web's begin.
files_of() {
    printf 'n2/state/disks/%s/%s' "$(jq -r .vm made)" "$(jq -r ".[] | select(.name == \"$1\") | .number" snapshots)"
}

# refused EXIT_CODE WORDS ARGUMENTS...: of `vm export`, into the folder none.
refused() {
    run "-$1" customer vm export "${@:3}" none
    echo "$output"
    [[ $output == *"$2"* ]]
    refute compgen -G 'none*'
}

# plant SOURCE SNAPSHOT: the files of one snapshot lie in the folder for exports as those of another, whose paths
# $planted begins. The node finds them whole, and copies nothing.
plant() {
    local source target file

    eventually 30 n2 -- is_empty exports
    source=$(files_of "$1") target=$(files_of "$2")
    planted=exports/$(jq -r .vm made).export/${target##*/}
    mkdir exports/new
    for file in "$source".*; do
        cp --sparse=always "$file" "exports/new/${target##*/}.${file##*.}"
    done
    mv exports/new "${planted%/*}"
}

@test "a running VM is exported by its owner alone, and nothing is left or in the clear" {
    customer vm launch image --name web --require zone=n2 --network lan --allow tcp/80 --disk-size 1G \
        --user-data user-data --wait
    customer vm snapshot create web early
    eventually 120 n2 -- log_has web 'it is written'
    customer vm allow web tcp/443
    run -5 perimeter_ctl vm export web none
    customer vm export web backup -o json >made
    [ "$(jq -r '.folder + " " + .name' made)" = "$perimeter/backup web" ]
    [ "$(jq .file_size made)" -lt $((32 << 20)) ]
    customer image verify backup
    snapshots_are web early
    eventually 30 n2 -- is_empty exports
    eventually 30 n2 -- perimeter_logged n2 snapshots-removed
    run -1 customer vm export web backup
    [[ $output == *"exists already"* ]]
    refute grep -rlaF $MARK backup tc? n? run
    customer image unseal backup --out plain
    grep -qaF $MARK plain/boot.qcow2
    rm -r plain
}

@test "exported files that are older, newer or changed are refused by name" {
    customer vm stop web --wait # It writes once more as it shuts down.
    customer vm snapshot create web late
    customer vm snapshot list web -o json >snapshots
    plant late late
    refute grep -rlaF $MARK exports
    find "$planted".data "$planted".log -exec sh -c 'tr "\1-\377" "\2-\377\1" <"$1" >changed && cp changed "$1"' sh {} ';'
    refused 3 'cannot read the VM' web --snapshot late
    plant early late
    refused 3 disk-older web --snapshot late -o json
    plant late early
    refused 3 disk-newer web --snapshot early -o json
    plant late late
    head -c 65536 /dev/urandom >"$planted.tree"
    refused 3 disk-changed web --snapshot late -o json
}

@test "an export says which folder it lacks, and takes no snapshot along" {
    local disk

    eventually 30 n2 -- is_empty exports
    refused 4 'has no snapshot never' web --snapshot never
    refused 4 'pass --from' web --from image
    eventually 30 n2 -- is_empty exports
    mount -o remount,size=8k exports
    refused 1 'export-directory is full' web --snapshot late
    mount -o remount,size=1G exports
    disk=$(customer image inspect image -o json -q | jq -r .disk)
    mv image moved
    refused 4 '--image to name a directory' web
    printf 'not as it was sealed' | dd of="moved/$disk" bs=1 seek=3000000 conv=notrunc status=none
    refused 3 image-digest web --image moved -o json
    snapshots_are web 'early late'
}

@test "the backup outlives the VM and its image, and is imported with its disk, policy, networks and firewall" {
    plant late late
    customer vm delete web --yes
    rm -r moved
    eventually 30 n2 -- is_empty exports
    cp -a backup changed-backup
    printf x >>changed-backup/settings
    run -3 customer vm import changed-backup --name web2
    rm changed-backup/settings
    run -4 customer vm import changed-backup --name web2
    run -1 customer vm import backup --name web2 --node n1
    customer vm import backup --name web2 --wait
    [ "$(perimeter_json '"\(.node) \(.networks) \(.allow) \(.disk_size)"' vm get web2)" = 'n2 ["lan"] tcp/443 1073741824' ]
    boots_with_the_mark web2
}

@test "a copy is refused before anything is exported, or runs beside its original" {
    run -1 customer vm copy web2 web2
    run -64 customer vm copy web2 web3 --disk-size 1M
    refute compgen -G 'web[23]*'
    customer vm copy web2 web3 --no-network --may-migrate --wait
    [ "$(perimeter_json '.networks | length' vm get web3)" = 0 ]
    customer image verify web3
}

# --- with --all ---

@test "a copy, whose disk is shared, boots and is exported" {
    only_with_all
    boots_with_the_mark web3
    customer vm stop web3 --force --wait
    customer vm export web3 of-a-copy --key-file copy.key
    refute test -e of-a-copy/vm.key
    customer vm import of-a-copy --name web4 --key-file copy.key --ephemeral --wait
    boots_with_the_mark web4
    refused 1 'no persistent disk' web4
    customer vm stop web4 --force --wait
}

@test "with 16 snapshots only an existing one is exported, and the quota is no obstacle" {
    local number

    only_with_all
    for number in {1..16}; do
        customer vm snapshot create web3 "s$number"
    done
    refused 1 '--snapshot to export an existing' web3
    customer vm snapshot delete web3 s1 --yes
    perimeter_ctl quota set carol --disk 1G
    customer vm export web3 beyond-quota
    customer vm export web3 of-a-snapshot --snapshot s16
    perimeter_ctl quota remove carol --yes
}

# How many lines of the nodes' and members' logs have this event.
count_of() {
    cat "$run"/n?.log "$run"/tc?.log | grep -c -- " $1 " || true # grep fails when it counts 0.
}

count_is_above() {
    [ "$(count_of "$1")" -gt "$2" ]
}

# held STEP: `vm export web2 out` runs as the process `client`, and stands still at that step until `hold` is removed.
held() {
    local id folder addresses asked exported

    id=$(vm_id web2) asked=$(count_of export-asked) exported=$(count_of snapshot-exported)
    folder=exports/$id.export
    rm -rf out out.*.new "$run/client.log"
    mkdir -p "$folder"
    touch "$folder/stays" hold
    case $1 in
    snapshot) set -- "$1" "n2/state/disks/$id" nodeagent ;;
    copy) set -- "$1" "$folder" nodeagent ;;
    read) set -- "$1" "$folder" tccpctl ;;
    esac
    process_start slow "$TOP_BUILDDIR/tests/support/tools/slow_folder" "$2" "$3" "$perimeter/hold"
    eventually 20 slow -- grep -qs '^fanotify ino' "/proc/$(process_pid slow)/fdinfo/3"
    mapfile -t addresses < <(perimeter_addresses)
    process_start client "${tccpctl[@]}" "HOME=$perimeter" "$programs/cli/tccpctl" vm export web2 out \
        "${addresses[@]}" --perimeter "$(cat id)" --identity carol.key
    case $1 in
    snapshot) eventually 60 client -- grep -q 'has the snapshot' "$run/client.log" ;;
    copy) eventually 60 client n2 -- count_is_above export-asked "$asked" ;;
    read) eventually 60 client n2 -- count_is_above snapshot-exported "$exported" ;;
    esac
}

let_go() {
    rm hold
    process_end slow
    eventually 180 client n2 -- refute process_alive client
    cat "$run/client.log"
}

has_no_export() {
    refute compgen -G 'exports/*/[0-9]*'
}

is_tidy() {
    snapshots_are web2 ''
    eventually 60 n2 -- has_no_export
}

@test "an export goes on when the agent is killed at any step" {
    local step

    only_with_all
    for step in snapshot copy read; do
        held $step
        kill -KILL "$(pgrep -P "$(process_pid n2)" -x nodeagent)"
        let_go
        customer image verify out
        is_tidy
    done
}

@test "an export goes on when the leader is killed at any step" {
    local step old

    only_with_all
    for step in snapshot copy read; do
        held $step
        old=$(leader)
        process_signal "$old" -KILL
        process_end "$old"
        let_go
        customer image verify out
        is_tidy
        perimeter_start "$old"
        eventually 60 tc1 tc2 tc3 -- digests_agree
    done
}

@test "a client that is interrupted leaves nothing, and the next one tidies up after one that is killed" {
    local step

    only_with_all
    for step in snapshot copy read; do
        held $step
        process_signal client -TERM
        let_go
        refute compgen -G 'out*'
        is_tidy
        held $step
        process_signal client -KILL
        let_go
        refute test -e out
        refute snapshots_are web2 ''
        customer vm export web2 out
        is_tidy
    done
}

@test "a node without a folder for exports names the key, and one with it removes what is a day old" {
    local old

    only_with_all
    old=exports/$(vm_id web3).export
    mkdir -p "$old"
    touch "$old/1.data"
    touch -d '-25 hours' "$old"
    perimeter_exports='' nodes_share no
    refused 1 'nodeagent.conf has no export-directory' web2
    nodes_share yes
    eventually 30 n2 -- test ! -e "$old"
    is_tidy
}

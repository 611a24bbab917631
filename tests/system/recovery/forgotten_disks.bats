#!/usr/bin/env bats
# Local disks that were created, moved or deleted after the coordinator's backup. The guest counts its boots on its disk.
# The tests build on each other: they follow one recovery, after which n2 comes back late.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/recovery/cluster_backup.bash
    . "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
    perimeter_lease=60s
    perimeter_accelerator=tcg
    perimeter_unshared=yes
    released=$TOP_BUILDDIR/releases/3052f1a/build/cli/tccpctl
}

released_customer() {
    tool=$released customer "$@"
}

has_read() {
    [[ $(customer vm log "$1") == *"read $2"* ]]
}

# boots_as VM N: the guest finds that this is its Nth boot.
boots_as() {
    eventually 60 tc1 n1 n2 -- has_read "$@"
}

launch() {
    customer vm launch image --name "$1" --node "$2" --may-migrate --wait "${@:3}"
    boots_as "$1" 1
}

power_off() {
    customer vm stop "$1" --force --wait
}

# copies WORD FILTER
copies() {
    customer vm disk copies "$1" -o json | jq -r "$2"
}

has_copies() {
    [ "$(copies "$1" '[.[].status] | sort | join(" ")')" = "$2" ]
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    cd "$perimeter" || return
    perimeter_make 1 2
    perimeter_vm_uid=1841000 perimeter_launcher n1
    perimeter_vm_uid=1842000 perimeter_launcher n2
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    perimeter_start n2
    customer_user_make
    as --32 --defsym pause=36 "$TOP_SRCDIR/tests/system/disks/ephemeral-guest.s" -o guest.o
    ld -m elf_i386 -Ttext 0x7c00 -e 0x7c00 --oformat binary guest.o -o raw
    truncate -s 1M raw
    perimeter_step customer image seal raw --out image --memory 32M --vcpu 1 --no-kernel-profile
    printf 'name = "late"\nimage = "image"\n' >late.vm
    eventually 60 tc1 n1 -- perimeter_node_serves n1
    eventually 60 tc1 n2 -- perimeter_node_serves n2

    launch moved n1 --vtpm
    customer vm disk add moved data 8M --wait
    launch unlabelled n1
    launch resting n1
    power_off resting
    perimeter_ctl cluster backup saved
    launch brief n1 --validity 30s
    power_off brief
    customer vm disk add moved logs 8M --wait
    customer vm migrate moved --wait
    customer vm suspend moved --wait
    customer vm migrate unlabelled --wait
    power_off unlabelled
    launch late n2
    customer vm disk resize late 16M --wait
    customer vm snapshot create late monday
    power_off late
    if [ -x "$released" ]; then
        released_customer vm launch image --name elder --node n2 --wait
        power_off elder
    fi
    launch spare n2
    customer vm disk add spare extra 8M --wait
    power_off spare
    eventually 60 tc1 n1 -- has_copies moved 'current current current'
    eventually 60 tc1 n1 -- has_copies unlabelled current
    flip "n2/state/disks/$(vm_id unlabelled)/label" -1
    process_end n2
    wipe tc1
    perimeter_start tc1
    is_ordered tc1 saved
    restores tc1
    eventually 60 tc1 n1 -- node_is n1 live
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

is_refused() {
    run -1 customer "$@" -o json
    printf '%s\n' "$output"
    [[ $output == *disk-may-exist* ]]
}

@test "while a node is away, a forgotten VM is not launched blank" {
    is_refused vm launch image --name late --again
    is_refused vm apply late.vm
    run -0 customer vm disk copies -q
    [[ $output == *"copies may be missing"* ]]
}

@test "while a node is away, a released client launches a new VM, but not a forgotten one" {
    [ -x "$released" ] || skip "release 3052f1a is not built"
    run ! released_customer vm launch image --name elder --again
    printf '%s\n' "$output"
    [[ $output == *"under another --name, without --validity or with a current tccpctl"* ]]
    released_customer vm launch image --name younger --wait
    power_off younger
}

@test "while a node is away, a file creates a persistent VM only after the owner's acknowledgement" {
    printf 'name = "fresh"\nimage = "image"\n' >fresh.vm
    is_refused vm apply fresh.vm
    [[ $output == *"cluster acknowledge"* ]]
    customer vm launch image --name fresh --dry-run
    customer cluster acknowledge
    customer vm apply fresh.vm
    boots_as fresh 1
    power_off fresh
}

@test "while a node is away, the first start of a VM warns of newer files" {
    # The start itself succeeds only when the absent node counts as fenced.
    run customer vm start resting --wait -q
    printf '%s\n' "$output"
    [[ $status == 0 || $output == *"still looks for the VM"* ]]
    [[ $output == *"may hold newer files of resting"* ]]
    run -0 customer vm start fresh --wait
    [[ $output != *"newer files"* ]]
    power_off fresh
}

@test "forgotten disks are listed for their owner and the operator, and for nobody else" {
    perimeter_start n2
    eventually 60 tc1 n2 -- has_copies late forgotten
    eventually 20 tc1 -- has_problem disks-forgotten
    [ "$(copies late '.[0].node')" = null ]
    [ "$(perimeter_json '.[0] | "\(.node) \(.customer_name)"' vm disk copies late)" = "n2 carol" ]
    run -5 perimeter_ctl vm rescue --from-nodes late --out stolen
    run -5 perimeter_ctl vm disk discard "$(copies late '.[0].copy')" --yes
    refute compgen -G 'stolen*'
}

@test "a VM that moved and was suspended after the backup resumes with its vTPM and data disks" {
    eventually 60 tc1 n2 -- has_copies moved 'current current current'
    run ! customer vm start moved --wait
    printf '%s\n' "$output"
    [[ $output == *--accept-replay* ]]
    customer vm resume moved --accept-replay --wait
    boots_as moved 1
    [ "$(customer vm disk list moved -o json | jq -c '[.[].disk]')" = '[null,"data","logs"]' ]
    power_off moved
    customer vm start moved --wait
    boots_as moved 2
    power_off moved
}

@test "with a forged label only the disk's node changes, and its owner decides on the files" {
    eventually 60 tc1 n2 -- has_copies unlabelled current
    run -3 customer vm start unlabelled --wait
    customer vm disk accept unlabelled --yes
    customer vm start unlabelled --wait
    boots_as unlabelled 2
    power_off unlabelled
}

@test "a repeated launch goes to the node that has the disk, or nowhere" {
    is_refused vm apply late.vm
    perimeter_ctl node cordon n2
    is_refused vm launch image --name late --again
    perimeter_ctl node uncordon n2
    run -3 customer vm launch image --name late --again --node n1 --wait
    customer vm disk accept late --yes
    customer vm start late --wait
    boots_as late 2
    [ "$(customer vm disk list late -o json | jq -c '.[0] | [.size, .snapshot_count]')" = "[$((16 << 20)),1]" ]
    power_off late
    run -1 customer vm disk discard "$(copies late '.[0].copy')" --yes
}

@test "an owner rescues a forgotten disk without a login on any host, even after discarding it" {
    customer vm rescue --from-nodes spare --out first
    customer vm disk discard "$(copies spare '.[0].copy')" --yes
    has_copies spare 'current deleted'
    is_refused vm launch image --name spare --again
    [ "$(customer vm rescue --from-nodes spare --out second -o json | jq -c .second_disks)" = '["extra"]' ]
    run -0 customer vm rescue --from-nodes "$(copies spare '.[] | select(.disk == null).copy')" --out boot-only
    [[ $output == *"will lack"*extra*"no snapshots"*--nth-snapshot* ]]
    refute compgen -G '*.download.*'
    customer vm import second --name spare --wait
    boots_as spare 2
    power_off spare
}

@test "a rescue does not choose between copies, and reads the set-aside one that is named" {
    local copy

    cp -a --attributes-only n2/state/disks/deleted n2/state/disks/set-aside
    cp -a "n2/state/disks/$(vm_id late)" n2/state/disks/set-aside
    run -64 customer vm rescue --from-nodes late --out aside
    copy=$(copies late '.[] | select(.status == "set-aside").copy')
    customer vm rescue --from-nodes "$copy" --out aside
    customer vm disk discard "$copy" --yes
    has_copies late 'current deleted'
}

@test "a rescue reads a snapshot of a copy" {
    local copy

    copy=$(copies late '.[] | select(.status == "deleted").copy')
    run -1 customer vm rescue --from-nodes "$copy" --nth-snapshot 2 --out monday
    [[ $output == *"has 1 snapshot"* ]]
    customer vm rescue --from-nodes "$copy" --nth-snapshot 1 --out monday
    customer vm import monday --name monday --wait
    boots_as monday 2
    power_off monday
}

has_expired() {
    [[ $(customer vm launch image --name "$1" --again --dry-run -o json 2>&1) == *ticket-expired* ]]
}

@test "after its ticket has expired, a forgotten VM comes back by a rescue" {
    eventually 60 tc1 -- has_expired brief
    run ! customer vm launch image --name brief --again
    [[ $output =~ vm\ rescue\ --from-nodes\ ([0-9a-f]+) ]]
    customer vm rescue --from-nodes "${BASH_REMATCH[1]}" --out brief
    customer vm import brief --name brief --wait
    boots_as brief 2
    power_off brief
}

@test "a long listing is complete, and follows no link" {
    local directories

    mapfile -t directories < <(seq -f 'n1/state/disks/abcdef01%056g' 1100)
    mkdir "${directories[@]}"
    truncate -s 4K "${directories[@]/%//0.log}"
    ln -s "$PWD/${directories[0]}" "n1/state/disks/abcdef01$(printf %056d 0)"
    [ "$(perimeter_json length vm disk copies abcdef01)" = 1100 ]
    rm -r n1/state/disks/abcdef01*
}

listing_is_complete() {
    local listing

    listing=$(customer vm disk copies 2>&1) && [[ $listing != *"copies may be missing"* ]]
}

@test "a download waits for a restart of its node and of the coordinator" {
    local rescue

    only_with_all
    has_copies unlabelled current
    process_end n2
    customer vm rescue --from-nodes unlabelled --out patient 2>patient.log 3>&- &
    rescue=$!
    eventually 60 tc1 -- grep -q "waiting for the copy's node" patient.log
    process_end tc1
    perimeter_start tc1
    perimeter_start n2
    wait "$rescue"
    customer image verify patient
    eventually 60 tc1 n1 n2 -- listing_is_complete
}

@test "an operator discards what a removed customer has left" {
    local copy

    [ ! -x "$released" ] || customer vm disk discard "$(copies elder '.[0].copy')" --yes
    copy=$(copies brief '.[] | select(.status == "forgotten").copy')
    perimeter_ctl user remove carol --yes
    has_problem disks-forgotten
    perimeter_ctl vm disk discard "$copy" --yes
    refute has_problem disks-forgotten
}

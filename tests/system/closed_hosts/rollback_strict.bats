#!/usr/bin/env bats
# In a strict perimeter, one rollback undoes each kind of command that an owner sees acknowledged. Each VM is named
# after the command that it loses, and its guest counts its boots on its disk.
# The tests build on each other, because they all look at the same rollback.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/keys/custody.bash
    . "$TOP_SRCDIR/tests/system/keys/custody.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
    perimeter_lease=120s perimeter_accelerator=tcg
    image_words=$image_nts
    ran=(stop poweroff suspend migrate)
    stood=(start snapshot restore detach delete resize)
}

setup_file() {
    local name uid=1950000 shown=(--image member.efi --image node.efi --with node.policy)

    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    perimeter_make 1 2
    cd "$perimeter" || return
    mkdir tc1/drive
    sed -i 's|/state"|/drive/mounted/tcd"|' tc1/tcd.conf
    rm ete/*.ledger
    sed -i '/^development/d' ./*/*.conf
    outside "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo" >&2
    image_make member.efi member 1
    image_make node.efi node 1
    predict --image node.efi --out node.policy
    predict --values --name members --image member.efi --out members.policy
    closed_manifest 1 members.policy node.policy
    sign 1 "${shown[@]}"
    sign 2 "${shown[@]}"
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed
    member_boots
    perimeter_local tc1 cluster bootstrap --out request --wait
    endorse 1 "${shown[@]}" --strict
    endorse 2 "${shown[@]}" --strict
    perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    perimeter_ctl policy upload node.policy
    eventually 30 tc1 -- perimeter_ctl perimeter apply --closed request.endorsement.closed \
        --strict request.endorsement.strict --wait
    for name in n1 n2; do
        image_boot $name node.efi
        perimeter_vm_uid=$((uid += 1000)) launcher_add $name
        perimeter_start $name
        eventually 60 tc1 $name -- perimeter_node_serves $name
    done
    customer_user_make
    small_guest_seal booter image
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

member_boots() {
    image_boot tc1 member.efi
    closed_start tc1
}

# has_booted VM COUNT
has_booted() {
    [ "$(customer vm log "$1" | grep -ao 'count [0-9]*' | tail -n 1)" = "count 00000$2" ]
}

# proves VM none|suspected
proves() {
    shown_is "$(customer vm proof get "$1" --wait -o json | jq -r .rollback)" "$2"
}

# needs_consent VM true|null
needs_consent() {
    shown_is "$(customer vm get "$1" -o json | jq .needs_consent)" "$2"
}

has_ended() {
    [[ $(perimeter_json .state vm get "$1") == @(lost|stopped) ]]
}

stop() {
    customer vm stop "$1" --force --yes --wait
}

@test "before a rollback, proofs rule one out" {
    for name in "${ran[@]}" "${stood[@]}" label; do
        node=n1
        [ "$name" != label ] || node=n2
        customer vm launch image --name "$name" --node $node --may-migrate --wait
        eventually 30 $node -- has_booted "$name" 1
    done
    run -0 customer vm proof get stop
    [[ $output != *warning* ]]
    proves stop none
    customer vm disk add detach data 1M --wait
    for name in "${stood[@]}"; do
        run -0 stop "$name"
        [[ $output != *warning* ]]
    done
    customer vm snapshot create restore first --wait
}

@test "a VM stays strict through a migration, a suspension, and restarts of the member and the agents" {
    customer vm launch image --name travel --node n1 --may-migrate --needs-strict --wait
    eventually 30 n1 -- has_booted travel 1
    customer vm migrate travel --node n2 --wait
    customer vm proof get travel --needs-strict --wait
    customer vm suspend travel --wait
    customer vm resume travel --wait
    customer vm proof get travel --needs-strict --wait
    for name in n1 n2; do
        pkill -KILL -P "$(process_pid $name)" -x nodeagent
    done
    process_end tc1
    closed_start tc1
    eventually 60 tc1 n1 n2 -- customer vm proof get travel --needs-strict --wait
    proves travel none
    stop travel
    customer vm delete travel --yes --wait
}

@test "an owner's commands are acknowledged, and the operator puts the earlier drive and disks back" {
    process_signal tc1 -STOP
    put_back tc1/drive drive.copy
    process_signal tc1 -CONT
    rm drive.copy/mounted
    cp -a shared shared.copy

    stop stop
    for count in 2 3; do
        customer vm reboot poweroff --force
        [ $count = 3 ] || eventually 30 n1 -- has_booted poweroff 2
    done
    eventually 30 n1 tc1 -- vm_is poweroff stopped
    customer vm suspend suspend --wait
    customer vm migrate migrate --node n2 --wait
    customer vm migrate migrate --node n1 --wait
    customer vm start start --node n1 --wait
    eventually 30 n1 -- has_booted start 2
    stop start
    customer vm snapshot create snapshot lost --wait
    customer vm snapshot restore restore first --yes
    customer vm disk detach detach data --wait
    customer vm resize resize --memory 64M
    customer vm label label kept=no
    customer vm delete delete --yes --wait
    kept=$(vm_id label)

    power_cut tc1
    process_end n1
    put_back drive.copy tc1/drive
    while read -r copy; do
        put_back "$copy" "shared${copy#shared.copy}"
    done < <(find shared.copy -type d -regextype egrep -regex '.*/[0-9a-f]{64}' ! -name "$kept" -prune)
    member_boots
    perimeter_start n1
    eventually 60 tc1 n1 -- perimeter_logged tc1 ' registered '
    eventually 60 tc1 n1 -- perimeter_node_serves n1
    # From here on, the owner works on a machine that remembers nothing.
    rm -r .local/state/tccp
    customer user enroll --wait
}

@test "no VM starts without an owner's consent, whatever its policy" {
    for name in "${ran[@]}" "${stood[@]}"; do
        eventually 60 tc1 n1 n2 -- has_ended "$name"
        needs_consent "$name" true
        run ! perimeter_ctl vm start "$name" --accept-rollback
        [[ $output == *"only an owner can start it"* ]]
        run ! customer vm start "$name"
        [[ $output == *--accept-rollback* ]]
        [[ $(customer vm get "$name" -o json | jq -r .next) == *"vm start $name --accept-rollback"* ]]
    done
    [[ $(customer vm list) == *"needs an owner's consent"* ]]
    qemu_count n1 0
    # The coordinator has forgotten that this disk was closed.
    run -0 stop stop
    [[ $output == *"stop has ended without closing its disk"* ]]
}

@test "with consent each VM runs on its older disk, and its proof says so" {
    for name in "${ran[@]}" "${stood[@]}"; do
        customer vm start "$name" --accept-rollback --node n1 --wait
        eventually 30 n1 -- has_booted "$name" 2
        proves "$name" suspected
        stop "$name"
    done
    # One consent is enough.
    perimeter_ctl vm start start
}

@test "a VM that has kept running needs no consent, but its proof shows the loss" {
    eventually 60 tc1 n2 -- needs_consent label null
    [ "$(customer vm get label -o json | jq .labels.kept)" = null ]
    proves label suspected
}

@test "a newer VM is above suspicion until it gets an older disk, which needs consent" {
    customer vm disk detach detach data --wait
    customer vm launch image --name new --may-migrate --wait
    proves new none
    customer vm disk attach new data --wait
    proves new suspected
    customer vm stop new --force --yes --wait
    customer vm disk detach new data --wait

    # An honest power cut looks the same.
    power_cut tc1
    member_boots
    eventually 60 tc1 n2 -- needs_consent new true
    eventually 60 tc1 n2 -- needs_consent label null
    run ! customer vm disk attach label data
    [[ $output == *"vm disk attach --accept-rollback"* ]]
    customer vm disk attach label data --accept-rollback --wait
}

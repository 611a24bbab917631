#!/usr/bin/env bats
# `cluster rotate` under running VMs, in a perimeter that the last release has created. With --all, it is release
# 14f753e instead, which knew nothing of rotations.
# The tests build on each other: they follow its VMs through two rotations and a recovery.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/keys/rotation.bash
    . "$TOP_SRCDIR/tests/system/keys/rotation.bash"
    # shellcheck source=tests/system/recovery/cluster_backup.bash
    . "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
    perimeter_lease=60s
    perimeter_accelerator=tcg
    perimeter_exports=yes
    release=$(tail -n 1 "$TOP_SRCDIR/tests/support/releases")
    [ "${TCCP_CHECK_LEVEL:-normal}" != all ] || release=14f753e
    old=$TOP_BUILDDIR/releases/$release/build
}

setup_file() {
    local status=0

    load_support
    [ "$(id -u)" = 0 ] || return 0
    "$TOP_SRCDIR/build-aux/build-release" "$release" "${old%/build}" || status=$?
    [ "$status" != 77 ] || return 0
    [ "$status" = 0 ]
    programs=$old
    perimeter_begin
    perimeter_make 3 2
    cd "$perimeter" || return
    for name in tc1 tc2 tc3; do
        perimeter_start $name
    done
    cluster_bootstrap
    ln -s "$old/nodeagent/nodeagent" agent
    for name in n1 n2; do
        perimeter_vm_uid=$((870000 + 1000 * ${name#n})) perimeter_launcher $name
        sed -i "s|^agent = .*|agent = {\"$perimeter/agent\"}|" $name/launcher.conf
        programs=$TOP_BUILDDIR perimeter_start $name
    done
    eventually 30 tc1 tc2 tc3 -- cluster_is_whole
    eventually 30 n1 -- perimeter_node_serves n1
    eventually 30 n2 -- perimeter_node_serves n2
    idle_customer_make
    customer vm launch image --name web --node n1 --may-migrate --wait
    customer vm launch image --name db --node n2 --wait
    customer vm disk add db data 1M --wait
    customer vm stop db --force --yes --wait
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ -f "$perimeter_place" ] || skip "this needs root and the git history"
    cd "$perimeter" || return
}

# level_exceeds LEVEL: the members have gone from there to the highest level that they know.
level_exceeds() {
    [ "$(perimeter_local_json tc1 ".level > $1" cluster status)" = true ] && level_is_final
}

disk_digests() {
    find n2/state -path "*$(vm_id db)*" -type f -exec sha256sum {} + | sort | grep .
}

draft_sign() {
    local key

    rm -f draft/manifest.signed
    for key in draft/key-[12].pem; do
        perimeter_tool ete sign draft/manifest --root ete/perimeter.root --key "$key" --yes >/dev/null
    done
}

@test "members and nodes are upgraded, and a rotation waits for those that are too old for it" {
    local level registration

    level=$(perimeter_json .level status)
    cp manifest.signed manifest.first
    epoch_sign 2
    [ "$level" -ge 7 ] || fails_with "does not know this request" rotation_begin
    for name in tc1 tc2 tc3; do
        process_end $name
        perimeter_start $name
    done
    eventually 30 tc1 tc2 tc3 -- level_exceeds "$level"
    [ "$level" -ge 7 ] || fails_with "would lose its VMs" rotation_begin
    ln -sfn "$programs/nodeagent/nodeagent" agent
    for name in n1 n2; do
        registration=$(perimeter_json .registration node get $name)
        process_signal $name -HUP
        eventually 30 $name -- node_has $name ".registration != $registration and .guest_version >= 3"
    done
}

@test "a rotation is refused if the nodes could not all register within their lease" {
    local ek

    ek=$(perimeter_identity n1 ek)
    seq -w 4000 | sed "s/.*/node x& {\n ek = ${ek%????????}0000&\n policy = $(perimeter_policy n1)\n}/" >>manifest
    # Key holders sign only one manifest for each version, so these copies of their keys get new ledgers.
    mkdir draft
    cp ete/key-[12].pem manifest draft
    draft_sign
    fails_with "lease = 72s" perimeter_ctl cluster rotate draft/manifest.signed
}

@test "a repeated request is for the same seed, and only operators get one" {
    run -5 customer cluster rotate manifest.signed
    rotation_begin
    mv request first
    rotation_begin
    cmp first request
}

@test "nothing changes without a complete endorsement, or while a member lacks the seed" {
    perimeter_tool ete endorse request --manifest manifest.signed --key ete/key-1.pem --yes
    fails_with "1 of 2 signatures" rotation_complete
    perimeter_tool ete endorse request --manifest manifest.signed --key ete/key-2.pem --yes
    fails_with "cluster rotate" perimeter_ctl perimeter apply manifest.signed --endorsement request.endorsement
    perimeter_extend tc3 0
    fails_with "does not allow this member's boot" rotation_complete
    [ ! -e tc3/state/seed-2.sealed ]
    fails_with "cluster rotate" perimeter_ctl perimeter apply manifest.signed --endorsement request.endorsement
    power_cut tc3
    perimeter_start tc3
    eventually 30 tc3 -- has_epoch 1 tc3
}

# seed_relay CHANGE: takes the request of tc3, which still lacks the seed, to tc1.
seed_relay() {
    tool=$TOP_BUILDDIR/tests/support/tools/seed_relay perimeter_tool \
        "$(cat id)" operator.key manifest.signed request.endorsement \
        "127.0.0.1:$(perimeter_port tc3 3)" "127.0.0.1:$(perimeter_port tc1 3)" "$1"
}

@test "an operator who changes a member's request gets no seed" {
    local change

    eventually 30 tc1 tc3 -- seed_relay nothing
    for change in recipient signature pcrs evidence tc2 nobody; do
        fails_with "cannot get the seed" seed_relay $change
    done
    seed_relay nothing
}

@test "the seed changes, while no VM restarts and no disk is touched" {
    local qemu disks

    qemu=$(perimeter_qemus n1 | grep .)
    disks=$(disk_digests)
    rotation_complete
    eventually 30 tc1 tc2 tc3 -- has_epoch 2 tc1 tc2 tc3
    eventually 30 n1 tc1 -- is_proved web
    [ "$(perimeter_qemus n1)" = "$qemu" ]
    [ "$(disk_digests)" = "$disks" ]
    perimeter_logged n1 "the coordinator has a new seed"
    refute perimeter_logged n1 "the lease is over"
    rotation_complete
}

@test "files that begin no new epoch do not pass for a rotation" {
    fails_with "first epoch" perimeter_ctl cluster rotate manifest.first --endorsement request.endorsement
    sed -i 's/^    version = .*/    version = 3/' draft/manifest
    draft_sign
    fails_with "seed has not changed" perimeter_ctl cluster rotate draft/manifest.signed --endorsement request.endorsement
    sed -i 's/^    version = .*/    version = 4/; s/^    epoch = .*/    epoch = 3/' draft/manifest
    draft_sign
    fails_with "it is for epoch 2" perimeter_ctl cluster rotate draft/manifest.signed --endorsement request.endorsement
}

@test "an older VM's proof verifies offline, whether it is from before or after" {
    customer vm proof verify image/web.proof
    customer vm proof get image/web.launch --wait
    customer vm proof verify image/web.proof
}

@test "a client of that release enrolls again, and launches in the new epoch" {
    programs=$old customer user enroll
    programs=$old customer vm launch image --name new --node n2 --wait
    [ "$(perimeter_json 'map("\(.name)=\(.epoch)") | sort | join(" ")' vm list)" = "db=1 new=2 web=1" ]
}

@test "after another rotation, older VMs start, migrate, export and exchange disks" {
    epoch_sign 4
    rotation_begin
    endorse request
    rotation_complete
    eventually 30 n1 tc1 -- is_proved web
    eventually 30 n2 tc1 -- is_proved new
    customer audit verify new
    perimeter_ctl vm migrate web --node n2 --wait --timeout 90s
    customer vm export db exported --image image
    customer vm disk detach db data
    customer vm disk attach new data --wait
    customer vm disk add db more 1M
    customer vm start db --wait
    customer vm copy db twin --image image --wait --timeout 90s
    [ "$(perimeter_json .epoch vm get twin)" = 4 ]
}

@test "VMs of the first epoch and of this one are rescued from their files" {
    local vm directory
    local -A images=([db]=image [twin]=twin)

    for vm in db twin; do
        customer vm stop $vm --force --yes --wait
        directory=$(find . -path "*$(vm_id $vm)/keys" -printf '%h\n' -quit | grep .)
        perimeter_tool vm rescue "$directory" --perimeter "$(<id)" --identity carol.key --image "${images[$vm]}" \
            --out rescued-$vm
        customer vm import rescued-$vm --name rescued-$vm --wait --timeout 90s
        customer vm stop rescued-$vm --force --yes --wait
    done
}

@test "a backup brings the earlier seeds back, and members join the new epoch" {
    perimeter_ctl cluster backup saved
    wipe tc1 tc2 tc3
    perimeter_start tc2
    is_ordered tc2 saved
    restores tc2
    perimeter_start tc1
    eventually 60 tc1 tc2 -- has_epoch 4 tc1 tc2
    eventually 60 n2 tc2 -- is_proved web
}

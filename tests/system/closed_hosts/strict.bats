#!/usr/bin/env bats
# A closed perimeter becomes strict while a VM runs, lets that lapse, and regains it by a rotation.
# The tests build on each other, because they follow one perimeter through two epochs.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/keys/rotation.bash
    . "$TOP_SRCDIR/tests/system/keys/rotation.bash"
    # shellcheck source=tests/support/boots.sh
    . "$TOP_SRCDIR/tests/support/boots.sh"
    # shellcheck source=tests/system/closed_hosts/host_profile.bash
    . "$TOP_SRCDIR/tests/system/closed_hosts/host_profile.bash"
    perimeter_lease=19s
    perimeter_accelerator=tcg
    perimeter_vm_uid=877000
    perimeter_exports=yes
    image_words=$image_nts
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    perimeter_make 2 3
    cd "$perimeter" || return
    rm ete/*.ledger
    sed -i '/^development/d' ./*/*.conf
    outside "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo" >&2
    image_make node.efi node 1
    predict --image node.efi --name compute --out node.policy
    sed '/host_profile/d' node.policy >ordinary.policy
    for epoch in 1 2; do
        image_make member$epoch.efi member 1 "$(cat id)" $epoch
        predict --values --name members --image member$epoch.efi --out members$epoch.policy
    done
    closed_manifest 1 members1.policy node.policy
    sed -i '/^member tc2 /,/^}/d' manifest
    holders sign
    member_boot tc1 1
    perimeter_local tc1 cluster bootstrap --out request --wait
    holders endorse
    perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    perimeter_ctl policy upload node.policy ordinary.policy
    perimeter_ctl perimeter apply --closed request.endorsement.closed --wait
    image_boot n1 node.efi
    launcher_add n1
    perimeter_start n1
    eventually 60 n1 tc1 -- perimeter_node_serves n1
    idle_customer_make
    mkdir -p .config/tccp
    echo 'needs-strict = true' >.config/tccp/strict.conf
    customer vm launch image --name old --needs-host-profile --wait
    customer vm disk add old old-data 1M --wait
    perimeter_qemus n1 >qemu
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

# holders sign|endorse [OPTION...]
holders() {
    for key in 2 3; do
        "$1" $key --image "member${perimeter_epoch:-1}.efi" --image node.efi --with node.policy "${@:2}" || return
    done
}

# member_boot MEMBER EPOCH
member_boot() {
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed
    mkdir -p "$1/drive"
    sed -i 's|/state"|/drive/mounted/tcd"|' "$1/tcd.conf"
    image_boot "$1" "member$2.efi"
    closed_start "$1"
}

# next_manifest VERSION [NODE-POLICY...]: it has one member for each epoch, and no ordinary node.
next_manifest() {
    local epoch=${perimeter_epoch:-1}

    perimeter_step perimeter_ctl perimeter show --out in-force
    closed_manifest "$1" "members$epoch.policy" node.policy "${@:2}"
    sed -i -e "/^member tc$((3 - epoch)) /,/^}/d" -e '/^node n3 /,/^}/d' manifest
    rm -f manifest.signed.*
}

# careless CLOSED-FILE: writes careless.strict, for holders who sign whatever they are asked to. Without a lapse, the
# two statements have the same bytes, and differ only in what the signatures cover.
careless() {
    local document signature

    document=$(xxd -p -c 256 -s 2 -l 106 "$1")
    printf '0a6a%s' "$document" | xxd -r -p >careless.strict
    for key in 2 3; do
        signature=$(printf '00000010%s%s%016x00000020%s' "$(printf tccp-strict-mode | xxd -p)" "${document:8:64}" 1 \
            "$(xxd -r -p <<<"$document" | digest -)" | xxd -r -p | openssl dgst -sha256 -sign ete/key-$key.pem | xxd -p -c 256)
        printf '12%02x0a20%s12%02x%s' $((36 + ${#signature} / 2)) "$(base64 -d ete/key-$key.pem.pub | digest -)" \
            $((${#signature} / 2)) "$signature" | xxd -r -p >>careless.strict
    done
}

# mode_is yes|no|lapsed
mode_is() {
    [ "$(perimeter_json .strict status)" = "$1" ] || return
    [ "$(customer perimeter show -o json | jq -r .strict)" = "$1" ]
}

# proves VM true|false [DIRECTORY], by name, in the list, and by the launch record.
proves() {
    [ "$(customer vm proof get "$1" --wait -o json | jq .strict)" = "$2" ] || return
    [ "$(customer vm list -o json | jq ".[] | select(.name == \"$1\") | .protection == \"strict\"")" = "$2" ] || return
    [ "$(customer vm proof get "${3:-image}/$1.launch" --wait -o json | jq .strict)" = "$2" ]
}

@test "before strict mode, a launch that requires it seals and sends nothing" {
    mode_is no
    proves old false
    refuses "have not signed strict mode" customer vm launch image --name web --needs-strict
    refuses "nothing was sent, because the context" customer vm launch image --name web --context strict
    printf 'name = "web"\nimage = "image"\nneeds-strict = true\n' >web.vm
    refuses "nothing was sent" customer vm apply web.vm
    [ ! -e image/web.launch ]
    run -64 customer vm launch image --name web --needs-strict --allow-ordinary-hosts
    refuses "have not signed" customer perimeter show --strict none.strict
}

@test "members refuse strict mode with an ordinary node, whatever the key holders sign" {
    careless request.endorsement.closed
    refuses "node n3 is an ordinary host" perimeter_ctl perimeter apply --strict careless.strict
    next_manifest 2 ordinary.policy
    holders sign --with ordinary.policy
    careless manifest.signed.closed
    refuses "admits ordinary hosts" perimeter_ctl perimeter apply manifest.signed --strict careless.strict
    mode_is no
}

@test "a perimeter becomes strict while its VM runs, and only newer VMs prove it" {
    next_manifest 3
    holders sign
    apply
    perimeter_ctl cluster request --challenge "$(perimeter_tool ete challenge -o name)" --out request
    rm request.endorsement*
    holders endorse --strict
    perimeter_ctl perimeter apply --endorsement request.endorsement
    mode_is yes
    customer perimeter show --strict first.strict
    [ "$(perimeter_qemus n1)" = "$(cat qemu)" ]
    proves old false
    refuses "the proof of old is not strict" customer vm proof get old --context strict
    customer vm proof get old --context strict --allow-ordinary-hosts --needs-host-profile
    refuses "a key from before strict mode" customer vm launch image --name old --again --context strict

    run -0 customer vm launch image --name web --wait
    grep -iE '^strict:? +yes' <<<"$output"
    proves web true
    perimeter_tool vm proof verify image/web.proof --perimeter "$(cat id)" --needs-strict
    customer vm apply web.vm
    printf 'name = "old"\nimage = "image"\nneeds-strict = true\n' >old.vm
    refuses "the proof of old is not strict" customer vm apply old.vm
    # The record ends with a key holder's signature. Without it, the coordinator's word is not enough.
    cp -rp image forged
    truncate -s -4 forged/web.launch
    printf XXXX >>forged/web.launch
    [ "$(customer vm proof verify forged/web.proof -o json | jq -c '.[0] | [.host_profile, .strict]')" = '[true,false]' ]
}

@test "a customer who joins a strict perimeter requires strict mode" {
    local newcomer=(env -i "HOME=$perimeter/erin" USER=erin "$programs/cli/tccpctl")
    local join=(join "$(perimeter_addresses | sed -n 2p)" "$(cat id)" --no-passphrase)

    "${newcomer[@]}" "${join[@]}" --no-wait
    perimeter_ctl user add erin --role customer --public-key erin/.config/tccp/erin.key.pub
    run -0 "${newcomer[@]}" "${join[@]}"
    [[ $output == *"in strict mode"* ]]
    [ "$("${newcomer[@]}" config -o json | jq .needs_strict)" = true ]
    [ "$("${newcomer[@]}" "${join[@]}" -o json | jq .needs_strict)" = true ]
}

@test "the first pages for auditors, operators and key holders show what their commands print" {
    # shellcheck source=tests/support/examples.sh
    . "$TOP_SRCDIR/tests/support/examples.sh"
    local page=$TOP_SRCDIR/docs/guide/auditor.md heading

    mkdir -p ada/mine ada/web
    cp node.efi ada/mine
    cp image/{vm.key,manifest*,web.*} ada/web
    cd ada
    echo 'a long passphrase' >passphrase
    # shellcheck disable=SC2317  # the examples call it
    tccpctl() { HOME=$PWD "$programs/cli/tccpctl" "$@" --passphrase-file passphrase; }
    examples_run "$page" 'Make a key'
    perimeter_ctl user add ada --role auditor --public-key ada.key.pub
    # The image of this test has no root file system.
    for heading in 'Get access' 'Verify the perimeter' 'Check what hosts may run' 'Verify the audit log' \
        "Check a customer's VM"; do
        examples_run "$page" "$heading" "tc1.example:7440=$(perimeter_addresses | sed -n 2p)" "tccp1-…=$(<../id)" \
            '--root mine/node.root='
    done
    examples_run "$TOP_SRCDIR/docs/operate/start.md" '' tccpctl=perimeter_ctl
    tccpctl ete new-key key-2.pem
    tccpctl ete new-key key-3.pem
    unset TCCP_PERIMETER
    examples_run "$TOP_SRCDIR/docs/operate/first-key.md" ''
}

@test "a client of release 0.4 keeps working, but its VMs are not strict" {
    local old=$TOP_BUILDDIR/releases/6cb373a0/build/cli/tccpctl

    [ -x "$old" ] || skip "release 0.4 is not built"
    tool=$old customer vm proof get web --needs-host-profile
    tool=$old customer vm launch image --name former --wait
    proves former false
    tool=$old run ! customer vm launch image --name never --context strict
    customer vm stop former --force --yes --wait
}

@test "an older data disk ends the proof while it is attached, and a copy has new keys" {
    customer vm stop old --force --yes --wait
    customer vm disk detach old old-data --yes
    customer vm disk attach web old-data --wait
    proves web false
    customer vm stop web --force --yes --wait
    customer vm disk detach web old-data --yes
    customer vm disk add web web-data 1M
    customer vm start web --wait
    proves web true
    customer vm disk attach old old-data
    customer vm copy old twin --context strict --wait --timeout 90s
    proves twin true twin
    customer vm stop twin --force --yes --wait
}

@test "every later manifest needs its own statement" {
    perimeter_ctl cluster backup coordinator.backup
    next_manifest 4
    holders sign --previous in-force
    mv manifest.signed.strict withheld
    refuses "needs the .strict file" apply
    refuses "another manifest" perimeter_ctl perimeter apply manifest.signed --strict first.strict
    mv withheld manifest.signed.strict
    apply
    proves web true
}

@test "a backup from before that manifest proves nothing until it gets the statement" {
    only_with_all
    power_cut tc1
    rm -r tc1/drive
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed \
        --endorsement request.endorsement
    mkdir tc1/drive
    image_boot tc1 member1.efi
    closed_start tc1
    perimeter_local tc1 cluster recover --backup coordinator.backup --out recovery --wait
    for key in 2 3; do
        perimeter_tool ete recover recovery --manifest manifest.signed --key ete/key-$key.pem --yes
    done
    perimeter_local tc1 cluster recover --order recovery.order --yes --wait
    eventually 60 tc1 -- perimeter_ctl perimeter apply --closed manifest.signed.closed
    mode_is no
    [ "$(perimeter_json 'any(.problems[]; .code == "strict-missing")' status)" = true ]
    refuses "another manifest" customer vm launch image --name restored --context strict
    refuses "made for strict mode" customer vm launch image --name web --again
    perimeter_ctl perimeter apply --strict manifest.signed.strict
    eventually 90 tc1 n1 -- proves web true
}

@test "after a lapse no proof is strict, and no statement ends the lapse" {
    next_manifest 5
    holders sign --lapse --previous in-force
    apply
    mode_is lapsed
    [ "$(perimeter_json 'any(.problems[]; .code == "strict-lapsed")' status)" = true ]
    proves web false
    refuses "lapse until the next rotation" customer vm launch image --name late --context strict
    customer vm launch image --name late --wait
    proves late false
    careless manifest.signed.closed
    refuses "only a rotation restores it" perimeter_ctl perimeter apply --strict careless.strict
}

@test "a rotation needs the statement, and makes only newer VMs strict" {
    perimeter_epoch=2
    next_manifest 6
    holders sign --previous in-force
    member_boot tc2 2
    rotation_begin --to "unix:$perimeter/tc2/sock" --wait
    rm request.endorsement*
    holders endorse
    mv request.endorsement.strict withheld
    refuses "needs the .strict file" rotation_complete --to "unix:$perimeter/tc2/sock"
    mv withheld request.endorsement.strict
    rotation_complete --to "unix:$perimeter/tc2/sock"
    eventually 60 n1 tc2 -- proves web false
    mode_is yes
    customer vm launch image --name newest --context strict --wait
    proves newest true
}

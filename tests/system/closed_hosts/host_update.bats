#!/usr/bin/env bats
# `tccpctl host update` on three members and two nodes with VMs, whose init and firmware are played by
# tests/support/hosted.sh. The tests build on each other, because each starts from the images that the last one left.

load_support() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/support/hosted.sh
    . "$TOP_SRCDIR/tests/support/hosted.sh"
    # shellcheck source=tests/support/boots.sh
    . "$TOP_SRCDIR/tests/support/boots.sh"
    hosted_kernel=$programs/guest/demo/kernel
    perimeter_lease=19s
}

setup_file() {
    local name

    load_support
    outside "$TOP_SRCDIR/guest/build-guest" "${hosted_kernel%/*}" >&2
    perimeter_begin
    perimeter_make 3 2
    perimeter_vm_uid=1310000 perimeter_launcher n1
    perimeter_vm_uid=1320000 perimeter_launcher n2
    for name in member node; do
        hosted_uki "$name" 1
        hosted_uki "$name" 2
    done
    for name in tc1 tc2 tc3 n1 n2; do
        hosted_make "$name" "$perimeter/$(perimeter_port "$name" 1)-1.efi"
        hosted_start "$name"
    done
    perimeter_bootstrap
    perimeter_enroll
    customer_make
    for name in tc1 tc2 tc3 n1 n2; do
        perimeter_step perimeter_ctl host status "$name" --check --wait --timeout 2m
    done
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return
}

update() {
    perimeter_ctl host update --timeout 2m "$@"
}

runs() {
    hosted_is "$1" ".version == \"$2\" and .trial_left == null"
}

held_count_is() {
    [ "$(perimeter_json '[.[] | select(.level_held)] | length' cluster members)" = "$1" ]
}

nothing_is_held() {
    [ "$(perimeter_json '[.[] | select(.cordoned)] | length' node list)" = 0 ]
    eventually 10 -- held_count_is 0
}

# update_killed_at TEXT ARGUMENTS...: kills the command as soon as it prints the text.
update_killed_at() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    : >"$run/update.log"
    process_start update env "HOME=$perimeter" "$programs/cli/tccpctl" host update "${@:2}" "${addresses[@]}" \
        --perimeter "$(cat id)" --identity operator.key
    eventually 60 update -- perimeter_logged update "$1\|^tccpctl:\|RESULT"
    process_signal update -KILL || true # It may have ended already.
    process_end update
    perimeter_logged update "$1"
}

@test "an image of the wrong role or perimeter is refused" {
    hosted_fails 64 'needs a node image' update n1 --image member-2.efi
    hosted_uki node 9 "tccp1-$(printf 'a%.0s' {1..52})"
    hosted_fails 1 'another perimeter' update n1 --image node-9.efi
    hosted_succession=1-$perimeter_pcr_zero hosted_uki node 9
    hosted_fails 1 'pins a succession' update n1 --image node-9.efi
    hosted_fails 4 'no host n7' update n7 --image node-2.efi
}

@test "no host is touched until the policy enforces a set with the new image" {
    # This set keeps the software TPMs of the running nodes acceptable.
    printf 'policy present {\n    pcr 4 = %s\n}\n' "$perimeter_pcr_zero" >present.policy
    perimeter_tool policy compile present.policy --out present.set
    evidence_folder uki-sb
    perimeter_tool policy predict --image node-2.efi --like evidence/uki-sb --no-files --out next.policy
    perimeter_tool policy compile next.policy --out next.set
    manifest 2 "reference $(digest present.set) = enforced" "reference $(digest next.set) = staged"
    perimeter_ctl perimeter apply manifest.signed --with present.set --with next.set --yes
    hosted_fails 3 'policy enable' update --all --image member-2.efi --image node-2.efi
    [ "$(cat ./*/boots | wc -l)" = 5 ]

    manifest 3 "reference $(digest present.set) = enforced" "reference $(digest next.set) = enforced"
    apply
    update n1 --image node-2.efi --dry-run | grep pending
    hosted_uki node 3
    hosted_fails 3 'would refuse n1' update n1 --image node-3.efi
    manifest 4 "pcr 7 = $perimeter_pcr_zero"
    apply
    # A node takes no VM until it has been appraised under the new policy.
    for name in n1 n2; do
        eventually 60 $name -- customer vm launch image --name probe --node $name --dry-run
    done
}

@test "the update stops at a VM that cannot move, and names it" {
    customer vm launch image --name pinned --node n1 --wait --timeout 2m
    hosted_fails 64 'VMs on n1: pinned' perimeter_ctl host reboot n1 </dev/null
    hosted_fails 1 'cannot move: pinned' update --all --image node-2.efi
    vm_is pinned running
    runs n1 1
    runs n2 1
    nothing_is_held
    hosted_fails 2 'pinned (its shutdown is announced' update n1 --image node-2.efi --shutdown-at 1d
    update n1 --image node-2.efi --skip-blocked -o json | jq -e '.[0].result == "blocked"'
    nothing_is_held
    perimeter_ctl node uncordon n1 2>&1 | grep 'shutdown of pinned is cancelled'
    customer vm stop pinned --force --yes --wait
}

@test "all hosts are updated while a VM keeps running, and a second run skips them" {
    customer vm launch image --name web --may-migrate --wait --timeout 2m
    update --all --image member-2.efi --image node-2.efi -o json >result
    jq -e 'length == 5 and all(.result == "updated" and .version == "2")' result
    cmp n2/booted.efi node-2.efi
    vm_is web running
    nothing_is_held
    update --all --image member-2.efi --image node-2.efi -o json | jq -e 'all(.result == "current")'
    [ "$(cat ./*/boots | wc -l)" = 10 ]
    customer vm stop web --force --yes --wait
}

@test "a host that does not start the image, or is refused with it, returns to the previous one" {
    touch tc2/crash
    hosted_fails 1 'did not start' update tc2 --image member-1.efi
    rm tc2/crash
    runs tc2 2

    touch n1/hold
    update_killed_at 'waiting until' n1 --image node-1.efi
    hosted_fails 1 'on trial' perimeter_ctl host configure n1 n1/host.conf
    hosted_fails 2 'trying another image' update n1 --image node-3.efi
    perimeter_extend n1 7
    rm n1/hold
    hosted_fails 1 'PCR 7' update n1 --image node-1.efi
    runs n1 2
    nothing_is_held
    swtpm_reset "$perimeter/tpm/n1"
    perimeter_ctl host reboot n1 --yes
}

@test "an image is not kept if QEMU does not start with it, or if the node loses KVM" {
    cp n1/launcher.conf good.conf
    sed -i 's/^accelerator = .*/accelerator = "kvm"/' n1/launcher.conf
    echo 'qemu = "/usr/bin/false"' >>n1/launcher.conf
    hosted_fails 1 'QEMU does not start' update n1 --image node-1.efi
    runs n1 2
    eventually 30 n1 -- hosted_is n1 '.code == "cannot-run-vms"'

    eventually 30 n1 -- node_has n1 '.accelerator == "kvm"'
    sed 's/^accelerator = .*/accelerator = "tcg"/' good.conf >n1/launcher.conf
    touch n1/hold
    update_killed_at 'waiting until' n1 --image node-1.efi
    rm n1/hold
    hosted_fails 1 'lost KVM' update n1 --image node-1.efi
    runs n1 2
    nothing_is_held
}

@test "a second run finishes an update that was killed at any step" {
    local step version=2

    for step in writing 'cordoned\|handing over\|rebooting' rebooting 'waiting until' keeps; do
        version=$((3 - version))
        update_killed_at "$step" n1 --image "node-$version.efi"
        update n1 --image "node-$version.efi"
        runs n1 "$version"
        update_killed_at "$step" tc1 --image "member-$version.efi"
        update tc1 --image "member-$version.efi"
        runs tc1 "$version"
        nothing_is_held
    done
}

@test "a member holds the level during its trial, which another machine can finish" {
    touch tc3/hold
    update_killed_at 'waiting until' tc3 --image member-1.efi
    hosted_fails 2 'no majority' update tc2 --image member-1.efi --timeout 8s
    rm tc3/hold
    eventually 30 tc3 -- hosted_is tc3 '.serving and .trial_left > 0'
    eventually 30 tc3 -- held_count_is 1
    rm -r .local/state/tccp/updates
    update tc3 --image member-1.efi
    nothing_is_held
}

@test "a node that the operator had cordoned stays cordoned" {
    perimeter_ctl node cordon n2
    update n2 --image node-1.efi
    node_has n2 .cordoned
    perimeter_ctl node uncordon n2
}

# service_begin NAME: runs `host service` until the host is off.
service_begin() {
    perimeter_ctl host service "$1" --yes --timeout 2m >"$run/service.log" 2>&1 3>&- &
    service=$!
    eventually 60 service -- refute process_alive "$1"
    process_end "$1"
}

@test "host service sees a node back, and uncordons it" {
    service_begin n1
    node_has n1 .cordoned
    hosted_start n1
    wait "$service"
    node_has n1 '.state == "live" and (.cordoned | not)'
}

@test "while one member's new firmware is refused, host service does not take a second one" {
    service_begin tc3
    perimeter_extend tc3 7
    hosted_start tc3
    wait "$service" || [ $? = 3 ]
    grep 'host evidence tc3' "$run/service.log"
    hosted_fails 2 'no majority' perimeter_ctl host service tc2 --yes --timeout 8s
    hosted_is tc2 .serving

    process_end tc3
    swtpm_reset "$perimeter/tpm/tc3"
    hosted_start tc3
    perimeter_ctl host service tc3 --timeout 2m </dev/null
    nothing_is_held
}

@test "a cluster is recovered through the relay" {
    local key relay=(--addr relay:tc1 --identity operator.key --perimeter "$(cat id)")

    perimeter_ctl host poweroff tc2 --yes
    perimeter_ctl host poweroff tc3 --yes
    eventually 30 tc1 -- hosted_is tc1 '.code == "no-leader"'
    eventually 30 tc1 -- perimeter_tool cluster recover --out recovery "${relay[@]}"
    for key in 1 2; do
        perimeter_tool ete recover recovery --manifest manifest.signed --root ete/perimeter.root --key "ete/key-$key.pem" --yes
    done
    perimeter_tool cluster recover --order recovery.order "${relay[@]}" --yes
    perimeter_ctl host status tc1 --check --wait
}

@test "the only member of a perimeter is updated after a warning" {
    cd /
    perimeter_finish
    perimeter_begin
    perimeter_make 1 0
    cd "$perimeter" || return
    hosted_uki member 1
    hosted_uki member 2
    hosted_make tc1 member-1.efi
    hosted_start tc1
    perimeter_bootstrap
    perimeter_enroll
    hosted_fails 64 'there is no coordinator while' update tc1 --image member-2.efi </dev/null
    update_killed_at rebooting tc1 --image member-2.efi --yes
    update tc1 --image member-2.efi --yes
    runs tc1 2
    held_count_is 0
}

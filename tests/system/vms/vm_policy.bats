#!/usr/bin/env bats
# An owner changes a stopped VM's policy, networks and name, through all programs.
# The tests build on each other: one VM lives through all of them.
# network: its own
# shellcheck disable=SC2154,SC2034 # The support files set and read the variables.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/vms/vm_policy.bash
    . "$TOP_SRCDIR/tests/system/vms/vm_policy.bash"
    perimeter_lease=60s
    perimeter_accelerator=tcg
    perimeter_exports=yes
    first_uid=885000
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    policy_perimeter_make
    perimeter_tool user new dave --no-passphrase --out dave.key
    perimeter_ctl user add dave --role customer --public-key dave.key.pub
    dave user enroll --wait
    echo '#!/bin/sh' >user-data
    customer vm launch image --name web --node n1 --network lan --second-key dave.key.pub --after 7m \
        --user-data user-data --wait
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

dave() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool "$@" "${addresses[@]}" --perimeter "$(cat id)" --identity dave.key
}

@test "a drain names the command that lets a VM migrate, which needs the VM stopped" {
    fails_with "vm policy set NAME --may-migrate" perimeter_ctl node drain n1
    perimeter_ctl node uncordon n1
    fails_with "vm stop web" customer vm policy set web --may-migrate
    shows '.policy_number == 0 and .may_migrate == false' vm policy show web
    shows '.changed == false' vm policy set web --after 7m
}

@test "operators, contradictions and the host profile are refused" {
    vm_halt web
    run -5 perimeter_ctl vm policy set web --may-migrate
    run -64 customer vm policy set web --on-quarantine migrate
    run -64 customer vm policy set web --unset colour
    run -64 customer vm policy set web --name 'a b'
    fails_with "fixed at its launch" customer vm policy set web --needs-host-profile
    fails_with "nowhere" customer vm policy set web --network nowhere --yes
}

@test "after the change the drain moves the VM, and the proof names the number" {
    shows '.changed and .may_migrate and .after == "7m" and .may_restart' vm policy set web --may-migrate
    customer vm start web --wait
    perimeter_ctl node drain n1
    perimeter_ctl node uncordon n1
    runs_on web n2
    shows '.policy_number == 1' vm proof get image/web.launch --wait
    shows '.[0].policy_number == 1' vm proof verify image/web.proof
}

@test "a changed VM outlasts restarts of its agent and of the coordinator" {
    local qemu generation

    qemu=$(perimeter_qemus n2)
    generation=$(perimeter_json .generation vm get web)
    process_end tc1
    perimeter_start tc1
    process_signal n2 -HUP
    eventually 60 n2 tc1 -- shows ".generation > $generation and .policy_number == 1" vm proof get web
    [ "$(perimeter_qemus n2)" = "$qemu" ]
}

@test "an option replaces its setting, --unset resets it, and a file replaces all" {
    vm_halt web
    shows '.max_pause == "5s" and .may_suspend and .require == ["zone=a,b"]' \
        vm policy set web --on-unhealthy cpu-availability=notify --max-pause 5s --may-suspend --require zone=a,b
    fails_with "vm policy show web" customer vm start web
    shows '.on_unhealthy == ["startup-integrity=suspend:2"] and .require == [] and .may_migrate == false' \
        vm policy set web --on-unhealthy startup-integrity=suspend:2 --unset require --unset may-migrate
    printf 'on-unhealthy = {"startup-integrity=notify"}\r\n' >policy
    fails_with "must stay 7m" customer vm policy set web --policy policy
    shows '.max_pause == "2s" and .may_restart and .may_suspend == false' vm policy set web --policy policy --after 7m
}

@test "only the first owner changes the name and the tokens" {
    local id

    id=$(vm_id web)
    run -5 dave vm policy set "$id" --name shop
    run -5 dave vm policy set "$id" --tokens startup-integrity
    run -64 customer vm policy set web --name a@b --tokens startup-integrity
    run -0 customer vm policy set web --name shop --tokens startup-integrity --token-issuer https://id.example
    [[ $output == *"tokens: none -> startup-integrity"* && $output != *subject* ]]
    run -5 dave vm policy set "$id" --token-issuer https://dave.example
    dave vm policy set "$id" --may-revert
    shows '.signed_by == "second-owner" and .may_revert and .tokens == ["startup-integrity"]' vm policy show shop
    run -4 customer vm get web
}

@test "the discovery document and the role name the first owner's issuer" {
    local issuer

    issuer=https://id.example/$(cat id)/$(perimeter_json '.[] | select(.name == "carol") | .key_id' user list)
    [ "$(dave token discovery "$(vm_id shop)" --owner carol.key.pub | jq -r .issuer)" = "$issuer" ]
    shows ".bound_claims[\"/iss\"] == \"$issuer\"" token role shop --audience a
    run -64 customer vm policy set shop --token-issuer 'https://id.example/#'
    run -64 customer vm policy set shop --token-issuer https://id.example --tokens none
}

@test "the VM starts with its new NICs and health responses, and no longer migrates" {
    fails_with "run the user data of shop again" customer vm policy set shop --network dmz --network lan
    customer vm policy set shop --network dmz --network lan --yes
    customer vm start shop --wait
    shows '.addresses == ["10.8.0.10", "10.9.0.10"]' vm get shop
    [ "$(ip -o link show master br1 | wc -l)" = 1 ]
    customer vm inventory | grep -q network_dmz
    eventually 120 tc1 n2 -- shows '.health == "healthy"' vm get shop
    fails_with "vm policy set shop --may-migrate" customer vm migrate shop
}

@test "a damaged record of the latest change is reported, not ignored" {
    cp -r .local/state/tccp/policies intact
    truncate -s 10 .local/state/tccp/policies/*
    fails_with "damaged file" customer vm policy show shop
    cp intact/* .local/state/tccp/policies/
}

@test "the audit log has each change, with its digest" {
    customer audit verify shop
    customer audit list shop -o json >history
    [ "$(jq '[.[] | select(.kind == "policy-changed" and .refusal == null)] | length' history)" = 7 ]
    grep -q "$(customer vm policy show shop -o json | jq -er .policy_change)" history
}

@test "a copy gets the changed policy and networks" {
    vm_halt shop
    customer vm copy shop twin --image image --attest-every 2m --unknown-is-bad --wait --timeout 90s
    shows '.policy_number == 0 and .may_revert and .networks == ["dmz", "lan"]' vm policy show twin
    shows '.token_issuer == "https://id.example"' vm policy show twin
    fails_with "has a VM named twin" customer vm policy set shop --name twin
}

@test "a suspended VM does not change" {
    customer vm suspend twin --wait
    fails_with "suspended" customer vm policy set twin --may-migrate
    shows '.tccp.children | (.state_suspended.hosts | keys) == ["twin"]' vm inventory
}

@test "the settings that qualify rules and tokens end with them" {
    vm_halt twin
    run -0 customer vm policy set twin --name double
    [[ $output == *"changes the subject"* ]]
    customer vm policy set double --name twin
    shows '.attest_every == "2m" and .unknown_is_bad == false' vm policy set twin --unset on-unhealthy
    run -64 customer vm policy set twin --tokens none --attest-every 2m
    shows '.attest_every == "1m" and .tokens == [] and .token_issuer == null' vm policy set twin --tokens none
    fails_with --token-issuer customer token discovery twin
}

@test "a change lets the operator suspend a VM, which resumes under that change" {
    customer vm policy set shop --may-suspend
    customer vm start shop --wait
    perimeter_ctl vm suspend shop --wait
    customer vm resume shop --wait
    shows '.policy_number == 8' vm proof get shop
}

@test "a new VM takes the former name, and the renamed one keeps its launch record" {
    customer vm launch image --name web --wait
    shows '.policy_number == 8' vm proof get image/web.*.launch
}

@test "each owner changes the SSH keys and the user data, up to their limits, and later changes keep them" {
    local id

    id=$(vm_id shop)
    vm_halt shop
    ssh-keygen -q -t ed25519 -N '' -C "$(printf %0900d 0)" -f long
    for _ in $(seq 8); do cat long.pub; done >many.pub
    { echo '#!/bin/sh'; printf '# %016370d\n' 0; } >large
    run -64 customer vm policy set shop --ssh-key many.pub --no-ssh-key
    fails_with "private key" customer vm policy set shop --ssh-key long
    fails_with "--yes" customer vm policy set shop --user-data large
    shows '(.ssh_keys | length) == 8 and .user_data_size == 16383' \
        vm policy set shop --ssh-key many.pub --user-data large --yes
    shows '.changed == false' vm policy set shop --ssh-key many.pub
    dave vm policy set "$id" --unset may-revert
    customer vm start shop --wait
    vm_halt shop
    run -0 dave vm policy set "$id" --no-ssh-key
    [[ $output == *"ssh-key: 000"*" -> none"* ]]
    shows '.ssh_keys == [] and .user_data_size == 16383' vm policy show shop
}

@test "the VMs of a spread group stay apart through launches, drains and restarts" {
    local options=(--spread pair --may-migrate --ephemeral --wait)

    run -64 customer vm launch image --name left --spread 'a b'
    customer vm launch image --name left --node n1 "${options[@]}"
    customer vm launch image --name right "${options[@]}"
    runs_on right n2
    fails_with "another VM of its spread group: 2 nodes" customer vm launch image --name third "${options[@]}"
    fails_with "spread group" perimeter_ctl node drain n2
    perimeter_ctl node uncordon n2
    vm_halt left
    customer vm migrate right --wait
    process_end tc1
    perimeter_start tc1
    eventually 60 tc1 n2 -- customer vm start left --if-needed --wait
    runs_on left n2
    shows '.spread == "pair"' vm policy show left
    vm_halt left
    shows '.spread == null' vm policy set left --spread none
}

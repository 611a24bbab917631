#!/usr/bin/env bats
# Dedicated VMs on two closed nodes. The cases follow one perimeter, so each begins where the one before it has ended.

# shellcheck source=tests/system/share/share.bash
. "$TOP_SRCDIR/tests/system/share/share.bash"

# The leader is honest unless the files plot/ignores-* exist (lying_tcd.c).
hosts_prepare() {
    echo 'record-tenants = true' | tee -a n?/nodeagent.conf >/dev/null
    mkdir -p plot liar/tcd
    ln -s "$TOP_BUILDDIR/tests/system/share/lying_tcd" liar/tcd/tcd
    ln -s "$programs/cli" "$programs/nodeagent" liar
    programs=$perimeter/liar
    export TCCP_PLOT=$perimeter/plot
}

setup_file() {
    [ "$(id -u)" = 0 ] || return 0
    programs=$programs share_before_start=hosts_prepare share_found 996000
    customer_join dave
    user=dave image_seal daves
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
    [ ! -e case-has-failed ] || skip "an earlier case has failed"
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] || touch "$perimeter/case-has-failed"
}

only_in_the_full_check() {
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "only with TCCP_CHECK_LEVEL=all"
}

record() {
    TPM2TOOLS_TCTI=$(swtpm_tcti "$perimeter/tpm/$1") tpm2_pcrread sha256:15 | grep -o '0x.*'
}

has_record() {
    [[ $(record "$1") =~ x0*[1-9A-F] ]]
}

node_shows() {
    [ "$(perimeter_json '[.dedication, .reserved_for // empty] | join(" ")' node get "$1")" = "$2" ]
}

node_becomes() {
    eventually 60 "$1" tc1 -- node_shows "$@"
}

is_proved_dedicated() {
    [ "$(customer_json .dedicated vm proof get "$1" --wait)" = true ]
}

# node_refuses NODE TEXT COMMAND...: the leader ignores the rules, and the command fails with the node's words.
node_refuses() {
    local before

    before=$(record "$1")
    touch plot/ignores-reservations plot/ignores-record
    run "${@:3}"
    rm plot/ignores-*
    echo "$output"
    [ "$status" != 0 ]
    [[ $output == *"$2"* ]]
    [ "$(record "$1")" = "$before" ]
}

vm_remove() {
    customer vm stop "$1" --force --if-needed --yes --wait && customer vm delete "$1" --if-needed --yes --wait
}

daves_launch() {
    user=dave customer vm launch daves --name "$@" --ephemeral --may-migrate --wait
}

@test "the operator grants dedicated VMs by quota" {
    node_becomes n1 available
    node_becomes n2 available
    run ! customer vm launch image --name db --dedicated
    [[ $output == *"dedicated: the limit is 0"*"ask the operator"*"quota set USER --dedicated N"* ]]
    perimeter_ctl quota set carol --dedicated 3
    [ "$(customer_json '.[0].dedicated.limit' quota list)" = 3 ]
}

@test "a dedicated VM reserves its node, and its proof says so" {
    customer vm launch image --name db --dedicated --node n1 --may-migrate --wait
    guest_runs db n1
    has_record n1
    node_shows n1 "reserved carol"
    perimeter_ctl node list
    is_proved_dedicated db
    [ "$(customer_json '[.dedicated, .dedicated_verified] | all' vm get db)" = true ]
    customer vm list -o wide | grep -E '^db +running +closed hosts +yes '
    customer vm get db | grep "No other customer's VM has shared its node"
    [ "$(customer_json ".[0].dedicated" vm proof verify image/db.proof)" = true ]
}

@test "its owner's other VMs may join it, and nobody else's" {
    local before

    before=$(record n1)
    customer vm launch image --name web --node n1 --ephemeral --wait
    [ "$(customer_json .dedicated vm proof get web)" = false ]
    [ "$(record n1)" = "$before" ]
    vm_remove web
    run ! daves_launch near --node n1
    [[ $output == *no-placement* || $output == *"no node can run"* ]]
    [[ $output != *carol* && $output != *dedicated* ]]
    daves_launch far
    guest_runs far n2
    node_shows n2 needs-reboot
    run ! customer vm migrate db --wait
    [[ $output == *"not free for a dedicated VM"*"all or none have a key share"* ]]
    image_seal unlike
    run ! customer vm launch unlike --name second --dedicated --share
    [[ $output == *"not free for a dedicated VM"*"all or none have a key share"* ]]
}

@test "the nodes refuse what a lying leader orders, also after their agents restart" {
    agent_restart n1
    agent_restart n2
    is_proved_dedicated db
    guest_runs far n2
    node_refuses n1 "reserved for dedicated VMs" daves_launch near --node n1
    node_refuses n2 "has run other guests since it booted" \
        customer vm launch image --name second --dedicated --node n2 --ephemeral --wait
    vm_remove second
    user=dave vm_remove near
    guest_runs db n1
}

@test "a lying leader can migrate neither a stranger to it, nor it to a stranger" {
    node_refuses n1 "reserved for dedicated VMs" perimeter_ctl vm migrate far --node n1 --wait
    node_refuses n2 "has run other guests since it booted" perimeter_ctl vm migrate db --node n2 --wait
    guest_runs far n2
    guest_runs db n1
}

@test "the leader checks the record again before it releases the key" {
    touch plot/ignores-reservations
    customer vm launch image --name third --dedicated --node n2 --ephemeral --no-wait
    eventually 60 tc1 -- perimeter_logged tc1 'order-not-sent.*node n2 may have run other guests'
    rm plot/ignores-reservations
    vm_remove third
}

@test "a reboot makes a node available again, and a drain moves the VM there" {
    user=dave vm_remove far
    node_shows n2 needs-reboot
    node_reboot n2
    node_becomes n2 available
    perimeter_ctl node drain n1
    guest_runs db n2
    is_proved_dedicated db
    node_becomes n1 needs-reboot
    node_shows n2 "reserved carol"
}

@test "the record shows a second customer, so the first one cannot return" {
    local before

    before=$(record n1)
    perimeter_ctl node uncordon n1
    daves_launch next
    guest_runs next n1
    [ "$(record n1)" != "$before" ]
    user=dave vm_remove next
    node_refuses n1 "has run other guests since it booted" \
        customer vm launch image --name second --dedicated --node n1 --ephemeral --wait
    vm_remove second
}

@test "a dedicated VM with a key share gets it, and does not share its node with its owner's other VMs" {
    image_seal reserved
    service_start
    node_refuses n2 "reserved for dedicated VMs" customer vm launch reserved --share --name safe --node n2 --wait
    node_reboot n1
    node_becomes n1 available
    customer vm launch reserved --share --name vault --dedicated --wait
    guest_runs vault n1
    is_proved_dedicated vault
    vm_remove vault
}

@test "an agent that finds guests in an empty record counts them as a stranger's" {
    only_in_the_full_check
    sed -i '/^record-tenants/d' n1/nodeagent.conf
    node_reboot n1
    customer vm launch image --name early --node n1 --ephemeral --wait
    run ! has_record n1
    perimeter_ctl node cordon n2
    run ! customer vm launch image --name second --dedicated --ephemeral
    [[ $output == *"without the record of guests"* ]]
    perimeter_ctl node uncordon n2
    echo 'record-tenants = true' >>n1/nodeagent.conf
    agent_restart n1
    eventually 60 n1 -- has_record n1
    vm_remove early
    node_refuses n1 "has run other guests since it booted" \
        customer vm launch image --name second --dedicated --node n1 --ephemeral --wait
    vm_remove second
}

@test "no change adds the setting, but a copy can" {
    customer vm launch image --name common --node n2 --wait
    customer vm stop common --force --yes --wait
    run ! customer vm policy set common --dedicated --yes
    [[ $output == *"tccpctl vm copy common NEW-NAME --dedicated"* ]]
    customer vm copy common own --dedicated --wait
    is_proved_dedicated own
    vm_remove own
    vm_remove common
}

@test "no change drops the setting, and a copy inherits it" {
    customer vm stop db --force --yes --wait
    run ! customer vm policy set db --unset dedicated --yes
    [[ $output == *"whether a VM is dedicated is fixed at its launch"* ]]
    only_in_the_full_check
    customer vm copy db twin --wait
    is_proved_dedicated twin
    vm_remove twin
    customer vm rekey db --grace 1s --yes
    [ "$(customer_json .dedicated vm get db)" = true ]
}

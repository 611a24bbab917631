#!/usr/bin/env bats
# Ports are closed, an operator is removed and a node is revoked after the backup. Then the coordinator is lost.
# The tests build on each other: one perimeter lives through all of them.
# network: its own
# shellcheck disable=SC2154,SC2034 # The support files set and read the variables.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/recovery/cluster_backup.bash
    . "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
    perimeter_networks='"lan=br0"'
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
}

setup_file() {
    load_support
    perimeter_begin
    perimeter_make 1 2
    cd "$perimeter" || return
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    ip link add br0 up type bridge
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.20/24
    perimeter_vm_uid=880000 perimeter_launcher n1
    perimeter_vm_uid=881000 perimeter_launcher n2
    perimeter_start n1
    perimeter_start n2
    customer_user_make
    perimeter_step perimeter_tool user new olga --no-passphrase --out olga.key
    perimeter_step perimeter_ctl user add olga --role operator --public-key olga.key.pub
    perimeter_step olga user enroll --wait
    truncate -s 1M raw
    perimeter_step customer image seal raw --out image --vcpu 1 --memory 64M
    eventually 30 n1 tc1 -- perimeter_node_serves n1
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return
}

olga() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool "$@" "${addresses[@]}" --perimeter "$(cat id)" --identity olga.key
}

launch() {
    customer vm launch image --name "$@" --node n1 --network lan --allow tcp/22,tcp/8080 --after 1s --wait --timeout 90s
}

# allows VM RULES
allows() {
    shown_is "$(perimeter_json '"\(.allow) \(.allow_pending)"' vm get "$1")" "$2 false"
}

is_open() {
    nft list ruleset | grep "dport $1"
}

is_labeled() {
    grep -rqaF --include='label*' -- "$1" .
}

loses_coordinator() {
    wipe tc1
    perimeter_start tc1
    asks tc1 saved && releases 1 "$@" && releases 3 "$@"
}

# Each fact is the kind of an audit entry, and what became of it.
results() {
    jq -r '[.lost_decisions[] | "\(.kind):\(.result)"] | sort | join(" ")'
}

@test "without an export, the nodes bring back the firewalls of running, ephemeral and stopped VMs" {
    launch web
    launch brief --ephemeral
    launch idle
    customer vm stop idle --force --wait --timeout 60s
    is_open 8080
    perimeter_ctl cluster backup saved

    customer vm allow web tcp/4431
    customer vm allow brief tcp/4432
    customer vm allow idle tcp/4433
    launch late
    customer vm stop late --force --wait --timeout 60s
    customer vm allow late tcp/4430
    perimeter_ctl user remove olga --yes
    perimeter_ctl node revoke n2 --reason stolen --yes
    perimeter_ctl network add later
    perimeter_ctl audit export --out latest.audit
    eventually 30 n1 -- allows brief tcp/4432
    eventually 30 n1 -- is_labeled tcp/4431
    eventually 30 n1 -- is_labeled tcp/4433
    eventually 30 n1 -- is_labeled tcp/4430

    loses_coordinator
    restores tc1
    process_end n2
    perimeter_start n2
    eventually 90 n1 tc1 -- allows web tcp/4431
    eventually 60 n1 tc1 -- allows brief tcp/4432
    eventually 60 n1 tc1 -- allows idle tcp/4433
    is_open 4432
    refute is_open 8080
}

@test "a forgotten VM that is launched again has its last firewall" {
    eventually 30 n1 tc1 -- customer vm launch image --name late --again
    eventually 30 n1 tc1 -- allows late tcp/4430
}

@test "each owner and operator is told since when changes may be forgotten, until they acknowledge it" {
    run -0 perimeter_ctl status --wait
    [[ $output == *"forgotten changes since 2"*"audit import"* ]]
    olga cluster acknowledge
    has_problem recovery-unreviewed
    perimeter_ctl cluster acknowledge
    refute has_problem recovery-unreviewed
    [[ $(customer status) == *"your changes since 2"*firewalls* ]]
    [[ $(customer vm get web) == *RECOVERY*"cluster acknowledge"* ]]
    [[ $(customer vm list 2>&1) == *"cluster acknowledge"* ]]
    customer cluster acknowledge
    [[ $(customer status && customer vm get web && customer vm list 2>&1) != *acknowledge* ]]
}

@test "an import restores the removal and the revocation, and undoes nothing that was decided since" {
    run -0 --separate-stderr perimeter_ctl audit import latest.audit -o json
    [[ $(results <<<"$output") == "network-added:repeat node-revoked:restored user-removed:restored vm-allowed"* ]]
    node_is n2 revoked
    run ! olga node list
    perimeter_ctl user add olga --role operator --public-key olga.key.pub
    customer vm allow web tcp/4434
    run -0 --separate-stderr perimeter_ctl audit import latest.audit -o json
    [[ $(results <<<"$output") == *"user-removed:outdated vm-allowed:outdated"* ]]
    olga node list
    eventually 30 n1 -- allows web tcp/4434
}

@test "with the export in the recovery, the operator and the node are not good for a single revision" {
    loses_coordinator --era 2
    cp latest.audit altered.audit
    flip altered.audit -40
    run -3 restores tc1 --audit altered.audit
    run -0 restores tc1 --audit latest.audit
    [[ $output == *"restored "*"user-removed olga"* ]]
    run ! olga node list
    node_is n2 revoked
    perimeter_ctl audit import latest.audit
    perimeter_ctl audit list -o json >entries
    # Only a trusted export can open this port, which the backup had closed.
    jq -ec 'map(select(.kind == "recovered"))[0].revision as $first | map(select(.revision == $first))' entries |
        grep -F tcp/4433
    jq -e 'map(select(.kind | IN("recovered", "user-removed", "node-revoked")).revision) |
        length == 3 and (unique | length) == 1' entries
    has_problem recovery-unreviewed
}

@test "a node's later firewall wins over the export, and stays in force when its agent has lost the record" {
    only_with_all
    eventually 120 n1 tc1 -- allows web tcp/4434
    customer vm allow brief tcp/4435
    eventually 60 n1 tc1 -- allows brief tcp/4435
    loses_coordinator --era 3
    kill -KILL "$(pgrep -P "$(process_pid n1)" -x nodeagent)"
    restores tc1
    eventually 120 n1 tc1 -- allows brief none
    has_problem vms-firewall-lost
    [[ $(customer vm get brief) == *"vm allow"* ]]
    is_open 4435
    refute is_open 8080
    printf '%s\n' 'name = "brief"' 'image = "image"' 'network = {"lan"}' 'allow = {}' 'ephemeral = true' \
        'after = 1s' >brief.vm
    customer vm apply brief.vm
    refute is_open 4435
    refute has_problem vms-firewall-lost
}

#!/usr/bin/env bats
# tccp-share: its key, its log, its pin, and what it does in an outage. Each test can run alone.

# shellcheck source=tests/system/share/share.bash
. "$TOP_SRCDIR/tests/system/share/share.bash"

setup_file() {
    share_found 978000
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
    state=$perimeter/carol/.local/state/tccp/$(<id).share
    rm -rf "$state/log" "$state/pin"
    : >"$run/share.log"
}

teardown() {
    [ -n "${state:-}" ] || return 0
    [ ! -e carol.key ] || mv carol.key carol/.config/tccp/
    service_stop
    service=second service_stop
}

# said TEXT [SERVICE]
said() {
    eventually 60 "${2:-share}" tc1 -- grep -qsF -- "$1" "$run/${2:-share}.log"
}

# entries NAME FILTER: the distinct values in the log's entries for that VM.
entries() {
    share_tool log --json | jq -r --arg name "$1" "select(.name == \$name) | $2" | uniq
}

waits() {
    [ "$(customer_json .cause vm get "$1")" = waits-for-share ]
}

owner_is_told() {
    [[ $(customer_json '"\(.share_denial) \(.share_denial_detail)"' vm get "$1") == *"$2"* ]]
}

# denied VM TEXT: the VM waits, and its owner sees why.
denied() {
    eventually 60 share tc1 -- owner_is_told "$1" "$2" || return
    refute guest_pid "$1"
}

can_launch() {
    customer vm launch image --name probe --node "$1" --share --dry-run >/dev/null 2>&1
}

service_restart() {
    service_stop
    service_start
}

# manifest_next POLICY...: applies a manifest in which the nodes may boot by these policies.
manifest_next() {
    local version

    version=$(perimeter_json .version perimeter show)
    closed_manifest $((version + 1)) members.policy "$@"
    holders sign "${sign_options[@]}"
    perimeter_step perimeter_ctl perimeter apply manifest.signed "${@/#/--with=}" --wait --yes
}

@test "programs that start at once create one key, and a lost key is replaced with a warning" {
    local copy pids=() user=fresh

    state=$perimeter/fresh/.local/state/tccp/$(<id).share
    for copy in 1 2 3 4 5 6; do
        share_tool --perimeter "$(<id)" key >"key$copy" 2>&1 &
        pids+=($!)
    done
    for copy in "${pids[@]}"; do
        wait "$copy"
    done
    [ "$(sort -u key?)" = "$(<"$state/key.pub")" ]
    [ "$(stat -c %a "$state" "$state/key" | xargs)" = "700 600" ]

    mv "$state/key" saved.key
    run -0 share_tool --perimeter "$(<id)" key
    [[ $output == *"warning: "*"a new one was created"* ]]
    refute cmp -s key1 "$state/key.pub"
    mv saved.key "$state/key"
    [ "$(share_tool --perimeter "$(<id)" key 2>&1)" = "$(<key1)" ]
    cmp key1 "$state/key.pub"

    echo damaged >"$state/key"
    run -1 share_tool --perimeter "$(<id)" key
    [ "$(<"$state/key")" = damaged ]
}

@test "mistakes on the command line end it at once" {
    run -64 share_tool aprove
    run -64 share_tool --json
    run -64 share_tool log --pinned
    run -64 share_tool approve 1234
    run -64 share_tool --addr nowhere
    run -4 share_tool --context other
    user=nobody run -64 share_tool
    [[ $output == *"tccpctl join"* ]]
    user=nobody run -64 share_tool --perimeter "$(<id)"
    [[ $output == *"give --addr"* ]]
    [ -z "$(share_tool --help | awk 'length > 80')" ]
}

@test "status shows a key that no VM names, and vm get says that a VM names another one" {
    local key_id vm

    share_tool key >/dev/null
    customer vm launch image --name orphan --node n1 --share --no-wait
    eventually 60 n1 tc1 -- waits orphan
    key_id=$(share_tool status | sed -n 's/^key  *//p')
    customer vm get orphan | grep -F "$key_id, NOT connected"
    [[ $(customer_json .next vm get orphan) != *"another key"* ]]

    mv "$state/key" lost.key
    run -0 share_tool status
    [[ $output == *"$state"*"pinned     no"*"cannot be read yet"* && $output != *approve* ]]
    run -5 share_tool approve --yes
    key_id=$(share_tool status | sed -n 's/^key  *//p')
    vm=$(customer_json '.vm[:16]' vm get orphan)
    [[ $(customer_json .next vm get orphan) == *"another key, $key_id"*"vm rekey $vm --share"* ]]
    customer vm share answer "$vm"
    guest_runs orphan n1
    customer vm rekey "$vm" --share --yes --grace 1s
    customer vm get orphan | grep -F "$key_id, NOT connected"
    customer vm stop orphan --force --yes --wait
}

@test "tccpctl's hints lead to the right option" {
    run -64 customer vm policy set vault --share
    [[ $output == *"tccpctl vm rekey vault --share"* ]]
    run -1 customer vm launch image --name wrong --share-key manifest
    [[ $output == *"tccp-share key"* && $output != *"user new"* ]]
    run -64 customer vm launch image --name wrong --private Acme
    [[ $output == *"--private takes"* ]]
    run -4 customer vm launch image --name wrong --share --network acme
    [[ $output == *"use --private instead"* ]]
}

@test "it answers without the customer's key, listens on no port, logs the release, and ends on SIGTERM" {
    local environment pid entry

    customer vm launch image --name vault --node n1 --share --no-wait
    mv carol/.config/tccp/carol.key carol.key
    customer_environment
    "${environment[@]}" "$programs/cli/tccp-share" 2>>"$run/share.log" 3>&- &
    pid=$!
    guest_runs vault n1 || { kill $pid; false; }
    mv carol.key carol/.config/tccp/
    ss -Hlnp >listening
    cp "/proc/$pid/limits" limits
    kill -TERM $pid
    wait $pid
    refute grep "pid=$pid," listening
    grep -E '^Max core file size +0 +0' limits
    grep -F "released the share of vault" "$run/share.log"

    entry=$(entries vault 'del(.time) | tojson')
    [ "$(jq -r '[.event, .vm, .node, .policy_number] | join(" ")' <<<"$entry")" = \
        "released $(customer_json .vm vm get vault) n1 0" ]
    grep -F "$(jq -r .ek <<<"$entry")" manifest
    [ "$(jq .manifest_version <<<"$entry")" = "$(perimeter_json .version perimeter show)" ]
    customer perimeter verify "$state/manifests/$(jq -r .manifest <<<"$entry")"
    cmp node.policy.set "$state/sets/$(digest node.policy.set)"
    share_tool log | grep -E '^[-0-9T:]+Z  released  [0-9a-f]{12}  vault +n1 '
    customer vm stop vault --force --yes --wait
}

@test "one quote serves all VMs that wait on a node" {
    local name quotes

    for name in one two three; do
        customer vm launch image --name "$name" --node n1 --share --no-wait
        eventually 60 n1 tc1 -- waits "$name"
    done
    quotes=$(grep -c share-quoted "$run/n1.log" || [ $? = 1 ])
    service_start
    for name in one two three; do
        guest_runs "$name" n1
    done
    [ "$(grep -o 'share-quoted vms=[0-9]*' "$run/n1.log" | tail -n +$((quotes + 1)))" = "share-quoted vms=3" ]
    customer vm stop one two three --force --yes --wait
}

@test "nothing is released while the log cannot be written, and half a line does not damage the next" {
    customer vm launch image --name unlogged --share --no-wait
    mkdir "$state/log"
    service_start
    denied unlogged share-not-logged
    said "cannot open $state/log"

    service_stop
    rmdir "$state/log"
    truncate -s 256M "$state/log"
    service_start
    said "has reached 256 MiB"
    refute guest_pid unlogged

    service_stop
    printf '2027-01-01T00:00:00Z\treleased\t\033[2J' >"$state/log"
    service_start
    guest_runs unlogged
    [ "$(entries unlogged .event)" = released ]
    run -0 share_tool log
    [[ $output == *"log:1: this line is damaged"* && $output != *$'\033'* ]]
    customer vm stop unlogged --force --yes --wait
}

@test "it accepts no older manifest and no older policy than it has seen" {
    local seen=${state%.share}.seen id

    customer vm launch image --name replayed --node n1 --share --wait
    customer vm stop replayed --force --yes --wait
    customer vm policy set replayed --require zone=n1
    customer vm start replayed --no-wait
    rm "$state/log"
    id=$(customer_json .vm vm get replayed)
    mkdir -p "$state/policies"
    printf '%016x%064x' 7 1 | xxd -r -p >"$state/policies/$id"
    service_start
    denied replayed "an owner has signed number 7"
    [ "$(entries replayed '.event + " " + .reason')" = "denied policy-outdated" ]

    service_stop
    mv "$state/log" short.log
    truncate -s 64M "$state/log"
    service_start
    said "denials are not logged"
    run -0 share_tool log
    [[ $output == *"denials are not logged"* ]]
    mv short.log "$state/log"

    service_stop
    rm "$state/policies/$id"
    cp "$seen" seen
    sed -i -E 's/[0-9]+$/99/' "$seen"
    service_start
    said "cannot trust the manifest"
    service_stop
    cp seen "$seen"
    [ "$(entries replayed .event)" = denied ]

    service_start
    guest_runs replayed
    [ "$(entries replayed 'select(.event == "released") | .policy_number')" = 1 ]
    [ "$(xxd -p -l 8 "$state/policies/$id")" = 0000000000000001 ]
    customer vm stop replayed --force --yes --wait
}

@test "a pin outlasts the option, binds tccpctl too, and approves only the digest that is named" {
    local digest

    service_start --pinned
    said ready
    service_restart
    customer vm launch image --name pinned --share --no-wait
    denied pinned "tccp-share approve"
    service_stop
    run customer vm share answer pinned --timeout 20s
    [[ $status != 0 && $output == *"tccp-share approve"* ]]
    [ "$(entries pinned '.event + " " + .reason')" = "denied manifest-not-approved" ]
    run -0 customer vm stop pinned --yes --wait
    [[ $output != *"does not get the key share"* ]]
    run ! customer vm start pinned --wait --timeout 5s
    [[ ${lines[-1]} == "hint: "*"tccp-share approve"* ]]

    run -0 share_tool status
    [[ $output == *"+ node n1"* && $output != *host_profile* ]]
    digest=${lines[-1]##* }
    run -64 share_tool approve </dev/null
    run -3 share_tool approve "$(printf %064d 1)"
    [ ! -s "$state/pin" ]
    share_tool approve "$digest"
    customer vm share answer pinned
    guest_runs pinned
    [ "$(entries pinned 'select(.event == "released") | .manifest')" = "$digest" ]

    echo damaged >"$state/pin"
    run -1 share_tool status
    run -64 share_tool unpin </dev/null
    share_tool unpin --yes
    share_tool status | grep -E '^pinned +no$'
    customer vm stop pinned --force --yes --wait
}

@test "under a newer manifest, an unchanged node gets its share and an updated one waits for the approval" {
    local approved sign_options=(--image new.efi --with new.policy)

    customer perimeter show --out current.bundle
    share_tool approve --yes --bundle current.bundle
    approved=$(perimeter_json .version perimeter show)
    image_make new.efi node 2
    perimeter_step predict --image new.efi --out new.policy
    manifest_next node.policy new.policy
    node_power_cut n2
    image_boot n2 new.efi
    registration=$(perimeter_json .registration node get n2)
    perimeter_start n2
    eventually 60 n2 tc1 -- node_registered_after n2 "$registration"
    agent_restart n1
    eventually 60 n1 tc1 -- can_launch n1
    eventually 60 n2 tc1 -- can_launch n2

    customer vm launch image --name unchanged --node n1 --share --no-wait
    customer vm launch image --name updated --node n2 --share --no-wait
    service_start
    said "manifest $((approved + 1)) awaits your approval"
    guest_runs unchanged n1
    [ "$(entries unchanged .manifest_version)" = "$approved" ]
    denied updated "tccp-share approve"

    run -0 share_tool approve --yes
    [[ $output == *"binds only this machine"* ]]
    [[ $output == *"+ reference $(digest new.policy.set)"* && $output != *"node n1"* ]]
    service_restart
    guest_runs updated n2
    [ "$(entries updated '"\(.event) \(.manifest_version)"' | xargs)" = "denied $approved released $((approved + 1))" ]
    # With two sets in force, each node fails one of them.
    customer vm launch image --name either --node n1 --share --no-wait
    guest_runs either n1
    customer vm stop unchanged updated either --force --yes --wait
}

@test "two copies outlast an outage of the coordinator, and one of them has only the key" {
    share_tool key
    install -D -m 600 "$state/key" "server/.local/state/tccp/$(<id).share/key"
    process_end tc1
    service_start
    user=server service=second service_start --perimeter "$(<id)" --addr "$(perimeter_addresses | sed -n 2p)"
    said "it keeps trying"
    said "it keeps trying" second
    perimeter_start tc1
    said ready
    said ready second
    [ "$(grep -c "no member can be reached" "$run/share.log")" = 1 ]
    eventually 60 n1 tc1 -- can_launch n1

    customer vm launch image --name both --node n1 --share --no-wait
    guest_runs both n1
    service_stop
    customer vm launch image --name remote --node n1 --share --no-wait
    guest_runs remote n1
    user=server share_tool --perimeter "$(<id)" log | grep -E ' released .* remote '
    customer vm stop both remote --force --yes --wait
}

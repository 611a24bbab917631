#!/usr/bin/env bats
# What operators and other customers cannot do to a customer's VM, and what a customer does not learn.
# The tests of this file build on each other: one perimeter lives through all of them.
# network: its own

load_support() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
    perimeter_networks='"lan=br0"'
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
}

setup_file() {
    local name

    load_support
    perimeter_begin
    perimeter_make 1 2
    cd "$perimeter" || return 1
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    ip link add br0 up type bridge
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.20/24
    for name in n1 n2; do
        perimeter_launcher "$name"
        perimeter_start "$name"
    done
    truncate -s 1M raw
    for name in carol dave mallory; do
        user_add operator "$name" customer
        as "$name" -q image seal raw --out "image-$name" --vcpu 1 --memory 64M >/dev/null
    done
    eventually 30 n1 tc1 -- perimeter_node_serves n1
    eventually 30 n2 tc1 -- perimeter_node_serves n2
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return 1
}

# as USER ARGUMENT...
as() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool "${@:2}" "${addresses[@]}" --perimeter "$(cat id)" --identity "$1.key" </dev/null
}

# user_add OPERATOR NAME ROLE
user_add() {
    perimeter_tool -q user new "$2" --no-passphrase --out "$2.key" >/dev/null
    as "$1" -q user add "$2" --role "$3" --public-key "$2.key.pub" >/dev/null
    as "$2" -q user enroll >/dev/null
}

# field USER FILTER ARGUMENT...
field() {
    as "$1" -q "${@:3}" -o json | jq -r "$2"
}

# exits STATUS COMMAND...: leaves what it printed in $output.
exits() {
    run "${@:2}"
    printf '%s\n' "$output"
    [ "$status" = "$1" ]
}

@test "a customer's refusals do not tell where its VM is, nor how a node is" {
    local answer node

    as carol vm launch image-carol --name web --network lan --node n1 --may-migrate --second-key dave.key.pub --wait
    as operator node cordon n2
    exits 1 as carol vm migrate web --node n1
    answer=$output
    for node in n2 n9; do
        exits 1 as carol vm migrate web --node "$node"
        [ "$output" = "$answer" ]
    done
    exits 1 as carol vm launch image-carol --name other --node n2 --dry-run
    answer=$output
    exits 1 as carol vm launch image-carol --name other --node n9 --dry-run
    [ "$output" = "$answer" ]
    exits 1 as operator vm migrate web --node n2
    [[ $output == *"cordoned: n2"* ]]
    as operator node uncordon n2
}

@test "an operator can stop a customer's VM but not delete it, and the owner sees who stopped it" {
    as operator vm stop web --force --wait
    exits 5 as operator vm delete web --yes
    [[ $output == *"carol owns it"* ]]
    [ "$(field carol '[.actions[] | "\(.action):\(.user):\(.role)"] | join(" ")' vm get web)" = \
        "start:carol:customer stop:operator:operator" ]
    exits 0 as carol vm get web
    [[ $output == *"stop, asked by operator (operator)"* ]]
    exits 0 as carol vm get web -o wide
    [[ $output == *"ASKED BY"*"stop"*"operator"* ]]
}

@test "a drain does not wait for a stopped VM, and says that its disk stays" {
    local node

    node=$(field operator .node vm get web)
    exits 0 as operator node drain "$node" --timeout 30s
    [[ $output == *"not moved (1)"* ]]
    as operator node uncordon "$node"
}

@test "the holder of a second key finds the VM by its id or with --owner, never by its bare name" {
    local id owner

    id=$(field carol .vm vm get web)
    exits 4 as dave vm get web
    owner=$(sed -n 's/.*use --owner \([0-9a-f]*\).*/\1/p' <<<"$output")
    for owner in "$owner" carol carol.key.pub; do
        [ "$(field dave .vm vm get web --owner "$owner")" = "$id" ]
    done
    [ "$(field dave .vm vm get "${id:0:16}")" = "$id" ]
    exits 4 as dave vm get web --owner mallory
    as dave vm disk add web data 1M --owner carol
    as dave vm disk detach web data --owner carol
    [[ $(as dave vm list) == *"web (of carol)"* ]]
    [[ $(as dave vm disk list) == *"data (of carol)"* ]]
    [ "$(field dave '.[0].name' vm list)" = web ]
    exits 4 as dave vm disk remove data --yes
    [[ $output == *"--owner"* ]]
}

@test "a command that is suggested for a VM that was named with --owner repeats that option, and works" {
    local suggested

    cp carol.key.pub "carol's key.pub"
    exits 0 as dave vm resize web --vcpu 1 --owner "carol's key.pub"
    suggested=$(sed -n 's/.*`tccpctl \(vm start .*\)`$/\1/p' <<<"$output")
    [[ $suggested == "vm start web --owner "* ]]
    eval "as dave $suggested --wait"
    exits 1 as dave vm delete web --yes --owner carol
    [[ $output == *"tccpctl vm stop web --owner carol --wait"* ]]
    exits 0 as dave vm stop web --owner carol --force --wait
    [[ $output == *"tccpctl vm start web --owner carol"* ]]
}

@test "a stranger's VM does not take the name of a customer's deleted one" {
    as dave vm launch image-dave --name db --wait
    as mallory vm launch image-mallory --name db --network lan --second-key dave.key.pub --wait
    as dave vm stop db --force --wait
    as dave vm delete db --yes
    [ "$(field dave '"\(.state) \(.customer_name) \(.actions[-1].user)"' vm get db)" = "deleted dave dave" ]
    exits 4 as dave vm log db
    exits 4 as dave vm ssh db
    # A client of the last release would take mallory's VM, so it is not shown that one by name.
    if [ -x "$programs/releases/14f753e/build/cli/tccpctl" ]; then
        [ "$(tool=$programs/releases/14f753e/build/cli/tccpctl field dave .state vm get db)" = deleted ]
    fi
    # An operator's names are as they were: the VM that is not deleted.
    [ "$(field operator .customer_name vm get db)" = mallory ]
    [ "$(field operator 'map(.name) | join(" ")' vm list --owner carol)" = web ]
}

@test "ssh and Ansible are told only of the VMs that the caller, or --owner, launched" {
    as dave vm launch image-dave --name no --network lan --wait
    as dave vm launch image-dave --name me@work --network lan --wait
    as dave vm ssh-config --login debian >ssh.conf
    [ "$(grep -c '^Host ' ssh.conf)" = 2 ]
    ssh -F ssh.conf -G no.tccp >settings
    grep -qx "hostname $(field dave '.addresses[0]' vm get no)" settings
    grep -qx 'user debian' settings
    # The same host key, and the same terms, as those of `vm ssh`.
    as dave vm ssh debian@no -F none -G >expected
    diff <(grep -v '^host ' expected) <(grep -v '^host ' settings)
    [ "$(field dave 'map(.host) | join(" ")' vm ssh-config --owner carol.key.pub)" = web.tccp ]
    exits 5 as operator vm ssh-config
    [[ $(as dave vm ssh-config --owner 0123456789abcdef 2>&1) == *"no VM is listed"* ]]

    as dave vm inventory >inventory.yml
    as dave vm inventory -o json >inventory.json
    LC_ALL=C.UTF-8 ansible-inventory -i inventory.yml --list </dev/null | cat >from-yaml
    LC_ALL=C.UTF-8 ansible-inventory -i inventory.json --list </dev/null | diff from-yaml -
    jq -e '(.network_lan.hosts | length) == 2 and (.state_running.hosts | index("no") != null)' from-yaml
    for name in no me@work; do
        as dave vm stop "$name" --force --wait
        as dave vm delete "$name" --yes
    done
    [ "$(field dave length vm ssh-config)" = 0 ]
    as dave vm ssh debian@db --owner mallory -F none -G | grep -q '^hostkeyalias tccp-'
}

@test "user remove lists what the user owns, and an operator deletes only what no owner is left for" {
    local id

    id=$(field carol .vm vm get web)
    exits 0 as operator user remove carol --dry-run
    [[ $output == *"vm web"*"together with dave"*"disk data"* ]]
    [ "$(field operator '[.owns[].name] | join(" ")' user remove carol)" = "web data" ]
    exits 5 as operator vm delete web --yes
    exits 5 as operator vm disk remove data --yes
    [[ $output == *"dave owns it"* ]]
    exits 0 as operator user remove dave
    [[ $output == *"leaves 2 of these without an owner"* ]]
    as operator vm delete web --yes
    as operator vm disk remove data --yes
    as operator user add carol --role customer --public-key carol.key.pub
    [ "$(field carol '.actions[-1] | "\(.action) \(.role)"' vm get "$id")" = "delete operator" ]
}

@test "a manifest that removes an operator also removes the operators that it added" {
    user_add operator spare operator
    user_add spare hidden auditor
    [ "$(field operator '.[] | select(.name == "hidden") | .sponsor' user list)" = operator ]
    mv operator.key old.key
    mv operator.key.crt old.key.crt
    rm operator.key.pub
    perimeter_step perimeter_tool ete new-key operator.key --no-passphrase
    perimeter_manifest 2
    perimeter_sign
    as old perimeter apply manifest.signed
    perimeter_enroll
    exits 5 as spare node list
    exits 5 as hidden node list
    as mallory vm list
}

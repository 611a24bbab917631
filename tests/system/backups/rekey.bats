#!/usr/bin/env bats
# `vm rekey` replaces a VM by a copy with new keys. Each test can run alone.
# TCCP_KILL_FIRST and TCCP_KILL_STEP choose the writes at which the last test kills the command.
# network: its own
# shellcheck disable=SC2034,SC2154  # The support files set and read the variables.

# shellcheck source=tests/system/backups/scheduled.bash
. "$TOP_SRCDIR/tests/system/backups/scheduled.bash"
# shellcheck source=tests/system/vms/small_guest.bash
. "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
perimeter_networks='"lan=br0"'

setup_file() {
    local name

    [ "$(id -u)" = 0 ] || return 0
    ip link add br0 up type bridge
    backups_perimeter_make 772000 1 1
    perimeter_ctl network add lan --range 10.9.0.10-10.9.0.20/24
    for name in bob dave; do
        perimeter_tool user new $name --no-passphrase --out $name.key
        perimeter_ctl user add $name --role customer --public-key $name.key.pub
        as_user $name user enroll --wait
    done
    store_server_logins "$(perimeter_json '.[] | select(.name == "dave") | .key_id' user list)"
    small_guest_seal idle small
}

# as_user USER ARGUMENT...: with a state directory of the user's own, and through the command in $wrapper.
as_user() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    mkdir -p "home-$1"
    "${tccpctl[@]}" "HOME=$perimeter/home-$1" "${wrapper[@]}" "$programs/cli/tccpctl" "${@:2}" "${addresses[@]}" \
        --perimeter "$(<id)" --identity "$1.key"
}

# kept USER VM [OPTION...]: prints what a rekey must not change.
kept() {
    as_user "$1" vm get "${@:2}" -o json |
        jq -c '[.name, .state, .cards, .labels, .allow, .second_disks, .disk_size, .memory_size, .rekey_phase]'
    as_user "$1" vm owner list "${@:2}" -o json | jq -c 'map([.user, .role]) | sort'
    as_user "$1" vm policy show "${@:2}" -o json | jq -c '[.may_migrate, .may_restart, .ssh_keys]'
}

# only_one NAME: one VM of that name is left, and no disk is detached.
only_one() {
    [ "$(perimeter_json "map(select(.name == \"$1\")) | length" vm list)" = 1 ]
    [ "$(customer vm disk list -o json | jq 'map(select(.name == null)) | length')" = 0 ]
}

# small_launch NAME: dave administers it too.
small_launch() {
    customer vm launch small --name "$1" --network lan --label tier=back --wait
    customer vm disk add "$1" "$1-data" 1M --wait
    customer vm owner add "$1" dave.key.pub --role admin
}

@test "a rekey keeps the data, addresses, owners, labels and backups, and the old keys open nothing new" {
    local before old new digest image first

    printf '%s\n' 'name = "web"' 'image = "image"' 'user-data = "user-data"' 'network = {"lan"}' \
        'disk = {"data=24M"}' 'label = {"tier=front"}' >web.vm
    customer vm apply web.vm
    customer vm owner add web bob.key.pub --role admin
    customer vm owner add web dave.key.pub --role power
    boots web
    guest web 'echo before-the-rekey >/data/greeting; fill 0 2'
    digest=$(data_digest web)
    customer vm backup schedule web --every 1d --keep 5
    eventually 60 n1 tc1 -- kinds_are web full
    first=$(customer vm backup list web -o name)
    customer vm snapshot create web nightly --wait
    old=$(vm_id web)
    run -0 customer vm owner remove web bob
    [[ $output == *"tccpctl vm rekey ${old:0:16}"* ]]
    before=$(kept carol web)

    run -64 customer vm rekey web </dev/null
    [[ $output == *"SSH host key"*"Vault"*"nightly"*"--yes"* ]]
    run -5 as_user dave vm rekey web --owner carol --yes
    vm_is web running
    customer vm rekey web --yes --grace 1s -o json >rekeyed.json
    new=$(vm_id web)
    [ "$(jq -r '.old_vm + .vm' rekeyed.json)" = "$old$new" ]
    [ "$new" != "$old" ]
    [ "$(kept carol web)" = "$before" ]
    vm_is "$old" deleted
    only_one web
    [ -z "$(ls -A .local/state/tccp/rekey)" ]
    [ "$(customer vm apply web.vm -o json | jq .changed)" = false ]

    schedule_has web '.state != "off" and .keep == 5'
    back_up web
    [ "$(customer vm backup list web -o json | jq 'map(select(.kind == "full")) | length')" -ge 2 ]
    customer vm backup verify web "$first"
    [ "$(restored_digest web)" = "$digest" ]
    [ "$(<greeting)" = before-the-rekey ]
    image=$(customer vm proof get web -o json | jq -r .image)
    customer vm stop web --force --wait
    # Neither the former administrator's key nor that of the first image opens the new VM's files.
    cp -r "$(find n1 -type d -name "$new" -exec test -f {}/label \; -print)" files
    customer vm rescue files --image "$(dirname "$(find store/objects -path "*/$image/manifest")")" --out rescued
    run -5 as_user bob vm rescue files --image "$(dirname "$(find store/objects -path "*/$image/manifest")")" \
        --image-key image/vm.key --launched-by carol.key.pub --out stolen
}

@test "a first owner who was removed gets nothing of the copy, and a stopped VM ends up stopped" {
    local before first

    only_with_all
    small_launch db
    customer vm backup schedule db --every 1d
    eventually 60 n1 tc1 -- kinds_are db full
    first=$(customer vm backup list db -o name)
    customer vm stop db --force --wait
    as_user dave vm owner remove db carol --owner carol
    before=$(kept dave db --owner carol)
    run -0 as_user dave vm rekey db --owner carol --yes --grace 1s
    [[ $output == *"you become its first owner"* ]]
    [ "$(kept dave db)" = "$before" ]
    run -4 customer vm get db --owner dave
    as_user dave vm owner add db bob.key.pub --role admin
    run -4 as_user bob vm backup list db
    [[ $output == *"use --owner"* ]]
    as_user dave vm backup verify db "$first"
    as_user dave vm backup create db --wait
}

@test "a rekey that would give the caller two VMs of one name is refused before anything stops" {
    only_with_all
    small_launch twin
    as_user dave image seal small.raw --out daves --vcpu 1 --memory 32M --no-kernel-profile
    as_user dave vm launch daves --name twin --wait
    run -1 as_user dave vm rekey twin --owner carol --yes --grace 1s
    [[ $output == *"--name"* ]]
    [ "$(customer vm get twin -o json | jq -r .state)" = running ]
}

# on_terminal ANSWER ARGUMENT...: carol's command, whose question gets that answer.
on_terminal() {
    export -f customer perimeter_tool perimeter_addresses perimeter_names perimeter_port
    SHELL=$BASH script -qec "$(declare -p perimeter tccpctl programs); customer ${*:2}" /dev/null <<<"$1"
}

@test "the removal of an administrator offers it on a terminal" {
    local old

    only_with_all
    small_launch mail
    old=$(vm_id mail)
    run -0 on_terminal n vm owner remove mail dave
    [[ $output == *"Rekey mail now"*"tccpctl vm rekey ${old:0:16}"* ]]
    [ "$(vm_id mail)" = "$old" ]
    customer vm owner add mail dave.key.pub --role admin
    customer vm stop mail --force --wait
    # The guest ignores its power button, and gets half of this time.
    run -0 on_terminal y vm owner remove mail dave --timeout 20s
    [ "$(vm_id mail)" != "$old" ]
    vm_is mail stopped
}

# killed_at COUNT USER ARGUMENT...: kills the command at its COUNT-th write. Fails if it ends sooner.
killed_at() {
    local ended=0 wrapper=(strace -o /dev/null -e trace=write -e "inject=write:signal=KILL:when=$1")

    as_user "${@:2}" -q >/dev/null || ended=$?
    [ $ended = 0 ] || [ $ended = 137 ] || echo "status $ended at $1" >>failures
    [ $ended = 137 ]
}

# The phase of the VM that has the addresses.
phase_of() {
    perimeter_json "map(select(.name == \"$1\" and .cards != [])) | .[0].rekey_phase // 0" vm list
}

# recover_from COUNT OLD-ID: goes back after an odd count, and otherwise continues.
recover_from() {
    local phase

    phase=$(phase_of app)
    echo "# killed at write $1, in phase $phase" >&3
    [ "$phase" != 0 ] || return 0
    echo "$phase $(perimeter_json 'map(select(.name == "app")) | length' vm list)" >>phases
    [[ $(customer vm get app) == *"rekey unfinished"* ]]
    run -1 customer vm start "$2"
    if (($1 % 2)); then
        as_user dave vm rekey "$2" --cancel --yes --grace 1s
        [ "$(vm_id app)" = "$2" ]
    elif [ "$phase" = 4 ]; then
        as_user dave vm rekey app --owner carol --yes --grace 1s
    else
        as_user carol vm rekey app --yes --grace 1s
    fi
}

# Whether kills have left the old VM alone, with a waiting successor, and replaced.
all_phases_were_hit() {
    [ "$(sort -u phases | xargs)" = "1 1 1 2 4 2" ]
}

@test "after a kill at any step, an administrator on another machine continues or goes back" {
    local count=${TCCP_KILL_FIRST:-1} unharmed=0 before old

    only_with_all
    small_launch app
    customer vm backup schedule app --keep 2
    back_up app
    before=$(kept carol app)
    touch phases
    # The number of writes varies between runs, so one may end before the kills have reached its last steps.
    while [ $unharmed -lt 10 ]; do
        old=$(vm_id app)
        if killed_at "$count" carol vm rekey app --yes --grace 1s; then
            [ -n "$(customer vm backup list app -o name)" ]
            recover_from "$count" "$old"
            count=$((count + ${TCCP_KILL_STEP:-5}))
        elif all_phases_were_hit; then
            break
        else
            unharmed=$((unharmed + 1))
            count=$((count - 60))
        fi
        [ "$(kept carol app)" = "$before" ]
        only_one app
    done
    refute cat failures
    all_phases_were_hit
    refute compgen -G "home-carol/.local/state/tccp/rekey/*${old:0:16}*"
}

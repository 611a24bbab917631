#!/usr/bin/env bats
# A team shares a VM: its owners change while it runs, and its first owner replaces her key.
# The tests build on each other: one VM lives through all of them. Each user has a state directory of their own.
# network: its own
# shellcheck disable=SC2154,SC2034 # The support files set and read the variables.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/vms/vm_policy.bash
    . "$TOP_SRCDIR/tests/system/vms/vm_policy.bash"
    # shellcheck source=tests/system/recovery/cluster_backup.bash
    . "$TOP_SRCDIR/tests/system/recovery/cluster_backup.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
    perimeter_exports=yes
    first_uid=891000
}

setup_file() {
    local name

    load_support
    [ "$(id -u)" = 0 ] || return 0
    policy_perimeter_make
    for name in bob ci eve; do
        perimeter_tool user new $name --no-passphrase --out $name.key
        perimeter_ctl user add $name --role customer --public-key $name.key.pub
        as $name user enroll --wait
    done
    # This guest writes an X to its console, and halts.
    rm -r image
    echo '0: baf803b058eefaf4' | xxd -r - idle.raw
    customer image seal idle.raw --out image --vcpu 1 --memory 32M --no-kernel-profile
    customer vm launch image --name web --node n1 --network lan --may-migrate --after 1s --wait
    customer vm disk add web data 1M --wait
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

# as USER ARGUMENT...: runs under the command in the array "tracer", if that is set.
as() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    mkdir -p "home-$1"
    env -i HOME="$perimeter/home-$1" PATH="$PATH" ASAN_OPTIONS="${ASAN_OPTIONS:-}" UBSAN_OPTIONS="${UBSAN_OPTIONS:-}" \
        TCCP_WIDTH="${TCCP_WIDTH:-}" \
        "${tracer[@]}" "$TOP_BUILDDIR/cli/tccpctl" "${@:2}" "${addresses[@]}" --perimeter "$(cat id)" --identity "$1.key"
}

# The same for what carol has launched.
shared() {
    as "$@" --owner carol
}

# owners_are USER VM TEXT
owners_are() {
    shown_is "$(shared "$1" vm owner list "$2" -o json | jq -r '[.[] | "\(.user)=\(.role)"] | join(" ")')" "$3"
}

disks_of() {
    as "$1" vm disk list -o json | jq -r '[.[].disk // empty] | sort | join(" ")'
}

# Whether a disk's label on a node holds the list that carol's machine has of it.
is_labeled() {
    local list

    list=$(xxd -p ".local/state/tccp/owners/$1" | tr -d '\n')
    [[ $(find . -path "*/$1/label" -exec xxd -p {} + | tr -d '\n') == *"$list"* ]]
}

# attach_during FILE USER ARGUMENT...: holds the user's command where it first opens the file, and attaches bob's disk.
attach_during() {
    local held

    rm -f trace
    (
        tracer=(strace -o trace -P "$1" -e trace=openat -e inject=openat:signal=STOP:when=1)
        as "${@:2}"
    ) 3>&- &
    held=$!
    eventually 60 tc1 -- grep -s 'stopped by SIGSTOP' trace
    as bob vm disk attach lab spare
    [ "$(disks_of ci | grep -c spare)" = 1 ]
    pkill -CONT -f "^$TOP_BUILDDIR/cli/tccpctl .*$(cat id) --identity $2.key"
    wait "$held"
}

loses_coordinator() {
    wipe tc1
    perimeter_start tc1
    is_ordered tc1 saved
    restores tc1
}

@test "owners are added while the VM runs, and an administrator can use it and its disks" {
    local qemu

    qemu=$(perimeter_qemus n1)
    run -4 shared bob vm get web
    customer vm owner add web bob.key.pub --role admin
    customer vm owner add web ci.key.pub --role power
    customer vm owner add web eve.key.pub --role Viewer
    shows '.changed == false' vm owner add web ci.key.pub --role power
    owners_are bob web "carol=admin bob=admin ci=power eve=viewer"
    fails_with "--owner" as bob vm get web
    shared bob vm proof get web
    shared bob vm screenshot web screen.png
    shared bob vm disk add web logs 1M --wait
    [ "$(disks_of carol) $(disks_of eve)" = "data logs data logs" ]
    [[ $(as eve vm disk list) =~ logs\ \(of\ carol\)\ +web ]]
    [ "$(perimeter_qemus n1)" = "$qemu" ]
}

@test "power starts and stops, a viewer only looks, and neither gets a key or changes anything" {
    local user

    for user in ci eve; do
        [ "$(shared $user vm get web -o json | jq -r '.protection + " " + .protection_reason')" = "unverified no-key" ]
        as $user audit verify "$(vm_id web)"
        as $user events | grep "owners changed"
        run -5 shared $user vm log web
        run -5 shared $user vm policy show web
        run -5 shared $user vm allow web tcp/80
        run -5 shared $user vm migrate web
        run -5 shared $user vm snapshot create web mine
        run -5 shared $user vm owner add web $user.key.pub --role admin
    done
    fails_with "needs the role power on web, and yours is viewer" shared eve vm stop web --force --yes
    shared ci vm stop web --force --yes --wait
    run -5 shared ci vm delete web --yes
    run -5 shared ci vm disk detach web data
    run -5 shared ci vm start web --rescue image
    run -5 shared ci vm label web tier=back
    run -5 shared eve vm start web
    shared ci vm start web --wait
    run -5 as ci vm owner remove --all eve.key.pub
    run -5 perimeter_ctl vm owner add web eve.key.pub --role admin
}

@test "mistakes are named, and the last administrator stays" {
    run -64 customer vm owner add web bob.key.pub
    run -64 customer vm owner add web bob.key.pub --role root
    run -64 customer vm owner remove web
    fails_with "private key" customer vm owner add web bob.key --role admin
    run -4 customer vm owner remove web nobody
    customer vm launch image --name solo --node n1 --ephemeral --after 1s --wait
    fails_with "without an administrator" customer vm owner remove solo carol
    perimeter_tool user new stranger --no-passphrase --out stranger.key
    run -0 customer vm owner add solo stranger.key.pub --role viewer
    [[ $output == *"an operator has to admit it"* ]]
    customer vm owner remove solo stranger.key.pub
    fails_with "not a file" customer vm owner add solo bob --role admin
}

@test "an added administrator changes the policy, and exports a backup that the first owner accepts" {
    vm_halt web
    run -5 shared bob vm policy set web --name mine
    shared bob vm policy set web --may-revert
    shared bob vm label web tier=front
    [ "$(as eve vm list --label tier=front -o name)" = web ]
    shared bob vm export web by-bob --complete --wait
    customer image unseal by-bob --out plain --format raw
    [ -f plain/data-data.raw ]
    shared bob vm start web --wait
    shared bob vm migrate web --wait
    shared bob vm log web
}

@test "an added administrator rescues the disks from a node's files" {
    local directory

    vm_halt web
    directory=$(find shared -type d -name "$(vm_id web)")
    cp -r image public
    rm public/vm.key public/*.launch
    cp bob.key elsewhere.key
    cp bob.key.crt elsewhere.key.crt
    run -5 as elsewhere vm rescue "$directory" --image public --out refused
    as elsewhere vm rescue "$directory" --image public --launched-by carol.key.pub --out rescued
    customer vm start web --wait
}

@test "a removal ends the open console, covers detached disks, and says what the former administrator keeps" {
    local follower

    customer vm owner add solo bob.key.pub --role admin
    vm_halt web
    shared bob vm disk detach web logs --wait
    customer vm start web --wait
    mkdir bob
    run -0 customer vm owner remove solo bob
    [[ $output == *"still owns the detached disk logs"* ]]
    customer vm owner add solo bob.key.pub --role admin
    perimeter_ctl cluster backup saved
    shared bob vm log web --follow >follow.log 3>&- &
    follower=$!
    eventually 30 tc1 -- grep -q X follow.log

    run -0 customer vm owner remove --all bob.key.pub
    [[ $output == *"the disk logs"* && $output == *"still knows the keys"*"vm rekey"* ]]
    run ! wait $follower
    run -4 shared bob vm get web
    run -4 shared bob vm disk remove logs --yes
    [ -z "$(disks_of bob)$(as bob events -o json | jq -r '.[].subject')" ]
    perimeter_ctl audit export --out latest.audit
}

@test "the policy and the labels that a former administrator has signed stay valid" {
    vm_halt web
    customer vm start web --wait
    shows '.may_revert and .signed_by == "second-owner"' vm policy show web
    shows '.policy_number == 1' vm proof get web
    shows 'length == 1' vm list --label tier=front
}

@test "a recovery from an older backup does not bring the removed key back" {
    local logs

    logs=$(customer vm disk list -o json | jq -r '.[] | select(.disk == "logs") | .disk_id')
    eventually 30 n2 -- is_labeled "$(vm_id web)"
    eventually 30 n2 -- is_labeled "$logs"
    eventually 30 n1 -- shows '.owners_condition == null' vm get solo
    loses_coordinator
    eventually 90 tc1 n2 -- owners_are eve web "carol=admin ci=power eve=viewer"
    eventually 90 tc1 n1 -- owners_are carol solo "carol=admin"
    eventually 30 tc1 n2 -- eval '[ -z "$(disks_of bob)" ]'
    run -4 shared bob vm get web
}

@test "without a node's copy, the audit log takes the rights away, and an administrator's machine has the list" {
    eventually 60 tc1 n1 -- vm_is solo running
    vm_halt solo
    loses_coordinator
    eventually 60 tc1 -- shared bob vm get solo
    fails_with "vm owner restore" customer vm policy show solo
    perimeter_ctl audit import latest.audit
    run -4 shared bob vm get solo
    shows '.changed' vm owner restore
    customer vm policy show solo
    shows '.changed == false' vm owner restore
}

@test "a file states the owners, and every administrator can apply it" {
    printf 'name = "app"\r\nimage = "image"\r\ndisk = {"cache=1M"}\r\n' >app.vm
    echo 'owner = {"bob.key.pub=admin", "ci.key.pub=power"}' >>app.vm
    customer cluster acknowledge
    eventually 60 tc1 n1 n2 -- customer vm apply app.vm
    owners_are bob app "carol=admin bob=admin ci=power"
    fails_with "--owner" as bob vm apply app.vm
    [ "$(shared bob vm apply app.vm -o json | jq .changed)" = false ]
    sed -i 's/ci.key.pub=power/eve.key.pub=viewer/' app.vm
    shared bob vm apply app.vm
    owners_are eve app "carol=admin bob=admin eve=viewer"
    sed -i 's/"bob.key.pub=admin", //' app.vm
    fails_with "your own role" shared bob vm apply app.vm
    sed -i 's/=viewer/=boss/' app.vm
    run -64 customer vm apply app.vm
}

@test "a customer replaces her key, and keeps her VMs' names, addresses, quota and token subjects" {
    local before role qemus

    eventually 60 tc1 n2 -- vm_is web running
    vm_halt web
    customer vm policy set web --tokens startup-integrity
    eventually 60 tc1 n2 -- customer vm start web --if-needed --wait
    perimeter_ctl quota set carol --vms 9
    before=$(customer vm get web -o json | jq -c '[.vm, .addresses, .state]')
    role=$(customer token role web --audience a -o json)
    qemus=$(perimeter_qemus n2)
    perimeter_tool user new next --no-passphrase --out next.key
    fails_with "user add" customer user replace-key next.key
    owners_are carol solo "carol=admin"
    perimeter_ctl user add next --role customer --public-key next.key.pub
    customer vm launch image --name gone --node n2 --wait
    vm_halt gone
    customer vm delete gone --yes --wait
    fails_with "the new key cannot rescue the deleted copy" customer user replace-key next.key </dev/null
    customer user replace-key next.key --yes
    fails_with "has the account already" customer user replace-key next.key

    run -5 customer vm list
    as next user enroll --wait
    [ "$(as next vm get web -o json | jq -c '[.vm, .addresses, .state]')" = "$before" ]
    [ "$(as next token role web --audience a -o json)" = "$role" ]
    [ "$(perimeter_qemus n2)" = "$qemus" ]
    as next quota list | grep -E 'carol.* 9\b'
    owners_are bob app "carol=admin bob=admin eve=viewer"
    as next vm proof get web
    as next vm log web
}

@test "the new key is the first owner, and the old one cannot take a VM's name again" {
    perimeter_ctl user add thief --role customer --public-key carol.key.pub
    run -4 customer vm get web
    rm image/web.launch
    fails_with "has a VM named web" customer vm launch image --name web --ephemeral
    as next vm launch image --name fresh --may-migrate --signed-by carol.key.pub --wait
    # `vm apply` attaches quietly too.
    run -0 as next vm disk attach fresh logs --wait --quiet
    [[ $output == *"the disk was created by the key"* ]]
    as next vm stop web --force --yes --wait
    as next vm policy set web --name shop
    as next vm start shop --wait
    [ "$(as next vm proof get shop -o json | jq .policy_number)" = 3 ]
}

@test "without an image store, a rekey leaves the new image beside the old one, without its key" {
    local before images

    before=$(as next vm get shop -o json | jq -c '[.addresses, .labels, .state]')
    as next vm rekey shop --yes --grace 1s
    [ "$(as next vm get shop -o json | jq -c '[.addresses, .labels, .state]')" = "$before" ]
    images=(shop.rekey-*)
    [ ${#images[@]} = 1 ]
    [ -f "${images[0]}/manifest" ]
    refute compgen -G "${images[0]}/vm.key"
}

@test "a disk that is attached during a removal does not keep the removed owner" {
    as bob image seal idle.raw --out bobs --vcpu 1 --memory 32M --no-kernel-profile
    as bob vm launch bobs --name lab --node n1 --after 1s --wait
    as bob vm stop lab --force --yes --wait
    as bob vm disk add lab spare 1M
    as bob vm disk detach lab spare
    as bob vm owner add lab ci.key.pub --role admin
    # The key's file is read after the VM.
    attach_during "$PWD/ci.key.pub" bob vm owner remove lab "$PWD/ci.key.pub"
    [[ $(disks_of ci) != *spare* ]]
}

@test "nor does it keep one who is being removed everywhere" {
    local id

    as bob vm disk detach lab spare
    as bob vm owner add lab ci.key.pub --role admin
    id=$(as bob vm get lab -o json | jq -r .vm)
    attach_during "$perimeter/home-bob/.local/state/tccp/owners/$id" bob vm owner remove --all ci.key.pub
    [[ $(disks_of ci) != *spare* ]]
}

@test "a repeated attachment changes the disk's owners, if the first one was interrupted before that" {
    local option tracer

    for option in --if-needed --yes; do
        as bob vm owner add lab ci.key.pub --role viewer
        as bob vm disk detach lab spare
        as bob vm owner remove lab ci.key.pub
        # Its first words announce the change of the owners.
        tracer=(strace -o /dev/null -P "$PWD/words" -e trace=write -e inject=write:signal=KILL)
        as bob vm disk attach lab spare 2>words && return 1
        tracer=()
        as bob vm get lab -o json | jq -e '.second_disks | length == 1'
        [[ $(disks_of ci) == *spare* ]]
        run as bob vm disk attach lab spare $option -o json
        echo "$output"
        [[ $output == *"gets the owners of lab"* ]]
        # Without --if-needed, a disk that is attached already is still refused.
        [[ $option/$status/$output == @(--if-needed/0/*'"changed": true'*|--yes/[1-9]/*) ]]
        [[ $(disks_of ci) != *spare* ]]
    done
    as bob vm disk attach lab spare --if-needed -o json | jq -e '.changed == false'
}

@test "a disk that is attached while an owner leaves the VM does not keep that owner" {
    as bob vm disk detach lab spare
    as bob vm owner add lab ci.key.pub --role admin
    cp ci.key.pub leaver.pub
    attach_during "$PWD/leaver.pub" ci vm owner remove lab "$PWD/leaver.pub" --owner bob --yes
    [[ $(disks_of ci) != *spare* ]]
}

#!/usr/bin/env bats
# Manifests that renumber, add and drop members of a running coordinator.
# The tests of this file build on each other: each starts with the members that the previous one left.

bats_require_minimum_version 1.5.0

setup_file() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_begin
    perimeter_make 3 0
    sed -n 's/^member tc1 //p' "$perimeter/hosts" >"$perimeter/first-ports"
    start tc1 tc2 tc3
    perimeter_bootstrap
    perimeter_enroll
    eventually 20 tc1 tc2 tc3 -- quorum_is 3 1
}

setup() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
}

teardown_file() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_finish
}

start() {
    local name

    for name; do
        perimeter_start "$name"
    done
}

stop() {
    local name

    for name; do
        process_end "$name"
    done
}

# quorum_is VOTERS FAILURES-TOLERATED
quorum_is() {
    [ "$(perimeter_json '"\(.members) \(.failures_tolerated)"' status)" = "$1 $2" ]
}

has_problem() {
    [ "$(perimeter_json "any(.problems[]; .code == \"$1\" and .subject == \"$2\")" status)" = true ]
}

# Signs the next manifest, from the hosts that are listed now.
sign_next() {
    perimeter_manifest $(($(sed -n 's/^ *version = //p' "$perimeter/manifest") + 1))
    perimeter_sign
}

apply() {
    perimeter_ctl perimeter apply "$perimeter/manifest.signed" --wait "$@"
}

# Gives the members new ports, for the API and for raft.
renumber() {
    local name ports

    for name; do
        ports=$(free_ports 2 | xargs)
        sed -i "s/^member $name .*/member $name $ports/" "$perimeter/hosts"
    done
}

# Every member of the manifest applies a new entry of the log.
all_replicate() {
    eventually 30 tc1 tc2 tc3 -- perimeter_step perimeter_ctl audit note replicated --timeout 5s
    eventually 30 tc1 tc2 tc3 -- digests_agree
}

answers_at_its_address() {
    perimeter_step perimeter_tool cluster status --addr "127.0.0.1:$(perimeter_port "$1" 3)" \
        --perimeter "$(cat "$perimeter/id")" --identity "$perimeter/operator.key"
}

@test "status does not count a member that is heard but does not replicate" {
    local name
    name=$(follower)

    stop "$name"
    printf 'raft-listen = "127.0.0.1:%s"\n' "$(free_ports 1)" >>"$perimeter/$name/tcd.conf"
    start "$name"
    eventually 20 "$name" -- has_problem member-behind "$name"
    eventually 20 "$name" -- quorum_is 3 0

    stop "$name"
    perimeter_configure_member "$name"
    start "$name"
    eventually 20 "$name" -- quorum_is 3 1
}

@test "a renumbered member listens on its new addresses at once, and replicates after a restart" {
    local name
    name=$(follower)

    renumber "$name"
    sign_next
    apply
    eventually 20 "$name" -- answers_at_its_address "$name"
    stop "$name"
    start "$name"
    all_replicate
    eventually 20 "$name" -- quorum_is 3 1
}

@test "all members are renumbered by one manifest, and find each other after a power failure" {
    local before=() name

    mapfile -t before < <(perimeter_addresses)
    renumber tc1 tc2 tc3
    sign_next
    perimeter_tool perimeter apply "$perimeter/manifest.signed" "${before[@]}" --wait \
        --perimeter "$(cat "$perimeter/id")" --identity "$perimeter/operator.key"
    all_replicate
    for name in tc1 tc2 tc3; do
        eventually 20 $name -- answers_at_its_address $name
    done
    stop tc1 tc2 tc3
    start tc1 tc2 tc3
    all_replicate
}

@test "members that were renumbered while they were down find each other by the configured bundle" {
    stop tc1 tc2 tc3
    renumber tc1 tc2 tc3
    sign_next
    start tc1 tc2 tc3
    eventually 30 tc1 tc2 tc3 -- leader
    apply
    all_replicate
}

@test "a member that cannot bind its new address keeps the old one, and status says so" {
    local name
    name=$(follower)

    cp "$perimeter/hosts" "$perimeter/hosts.before"
    # The leader's API port is taken.
    sed -i "s/^\(member $name [0-9]*\) .*/\1 $(perimeter_port "$(leader)" 3)/" "$perimeter/hosts"
    sign_next
    apply
    eventually 20 "$name" -- has_problem member-address-unbound "$name"
    all_replicate

    mv "$perimeter/hosts.before" "$perimeter/hosts"
    sign_next
    apply
}

@test "a new member can take an address that a renumbered one had when it joined" {
    local name ports

    for name in tc4 tc5; do
        ports=$(free_ports 2 | xargs)
        [ $name = tc5 ] || ports=$(cat "$perimeter/first-ports")
        printf 'member %s %s\n' $name "$ports" >>"$perimeter/hosts"
        perimeter_host member $name
        perimeter_configure_member $name
    done
    sign_next
    run -0 apply
    [[ $output == *"member tc4 is added"* ]]
    start tc4 tc5
    eventually 40 tc1 tc4 tc5 -- quorum_is 5 2
}

# Forces an election unless one of these members leads.
one_of_them_leads() {
    local leading

    leading=$(leader) || return
    [[ " $* " != *" $leading "* ]] || return 0
    process_signal "$leading" -STOP
    wait_until 10 others_lead "$leading"
    process_signal "$leading" -CONT
    return 1
}

have_applied() {
    local name

    for name in "${@:2}"; do
        [ "$(perimeter_local_json "$name" ".revision >= $1" cluster status)" = true ] || return
    done
}

# Before a member is dropped, the others have two seconds to answer a roll call. After an election, status counts them
# even before they have heard from the new leader, so this waits until they have.
these_replicate() {
    local revision

    revision=$(perimeter_ctl audit note replicated --wait -o json | jq -e .revision)
    eventually 30 "$@" -- have_applied "$revision" "$@"
}

# Signs a manifest without these members.
sign_without() {
    local name

    for name; do
        sed -i "/^member $name /d" "$perimeter/hosts"
    done
    sign_next
}

@test "five members do not become three while two of those three are dead" {
    local version
    version=$(perimeter_json .manifest_version status)

    cp "$perimeter/hosts" "$perimeter/hosts.before"
    sign_without tc4 tc5
    stop tc1 tc2
    these_replicate tc3 tc4 tc5
    run -1 --separate-stderr apply -o json
    # shellcheck disable=SC2154  # set by run
    [ "$(jq -r .error.code <<<"$stderr")" = quorum-loss ]
    [ "$(jq -c '[.applied, .effect.members_after, .effect.replicating_after]' <<<"$output")" = '[false,3,1]' ]
    mv "$perimeter/hosts.before" "$perimeter/hosts"
    eventually 20 tc3 -- version_is "$version"
}

@test "five members become three, with one of the three dead and the leader dropped" {
    start tc2
    eventually 20 tc2 -- quorum_is 5 1
    eventually 60 tc4 tc5 -- one_of_them_leads tc4 tc5
    sign_without tc4 tc5
    these_replicate tc2 tc3 tc4 tc5
    apply
    eventually 30 tc2 tc3 tc4 tc5 -- quorum_is 3 0
    stop tc4 tc5
    start tc1
    all_replicate
}

@test "a healthy member is not dropped right after another has died" {
    local leading dead healthy

    eventually 20 tc1 -- quorum_is 3 1
    leading=$(leader)
    read -r dead healthy < <(perimeter_names member | grep -vx "$leading" | xargs)
    printf '%s %s\n' "$dead" "$healthy" >"$perimeter/roles"
    sign_without "$healthy"
    these_replicate tc1 tc2 tc3
    run -0 apply --dry-run
    [[ $output == *"member $healthy is dropped"* ]]
    process_signal "$dead" -KILL
    eventually 10 -- refute process_alive "$dead"
    run -1 apply
    [[ $output == *"$dead does not replicate"* ]]
    [[ $output == *"--accept quorum-loss"* ]]
}

@test "if the operator insists, the dropped member votes until the dead one is back" {
    local dead healthy
    read -r dead healthy <"$perimeter/roles"

    apply --accept quorum-loss
    eventually 20 "$healthy" -- has_problem member-leaving "$healthy"
    eventually 20 "$healthy" -- quorum_is 3 0
    perimeter_ctl audit note "still deciding"
    stop "$dead"
    start "$dead"
    eventually 30 "$dead" "$healthy" -- quorum_is 2 0
    stop "$healthy"
    all_replicate
}

# is_refused_by NAME TEXT: the other member would refuse for its own boot, so it steps down if it has won an election.
is_refused_by() {
    [ "$(leader)" = "$1" ] || perimeter_ctl cluster step-down || return
    [[ $(apply --dry-run 2>&1) == *"$2"* ]]
}

@test "a policy for members is not narrowed while a member that is needed runs the boot that it takes away" {
    local old=${perimeter_pcr_zero:?} new name
    new=$(perimeter_pcr_extended)

    perimeter_boots="$old $new" sign_next
    apply
    name=$(leader)
    # The member may just be using its TPM.
    eventually 10 "$name" -- perimeter_extend "$name" 0
    perimeter_boots=$new sign_next
    eventually 20 "$name" -- is_refused_by "$name" "only 1 of the 2 remaining members would count"
    run -1 apply
    [[ $output == *"member $(follower) is excluded: the new policy does not allow its PCR 0"* ]]
}

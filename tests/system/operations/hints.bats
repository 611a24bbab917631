#!/usr/bin/env bats
# Each test causes a disaster, and runs the commands that the programs print about it.
# The tests build on each other, because one perimeter loses its node, then its majority, and then all members.
# shellcheck disable=SC2034,SC2154 # The support files set and read the variables.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/recovery/lost_epochs.bash
    . "$TOP_SRCDIR/tests/system/recovery/lost_epochs.bash"
    perimeter_accelerator=tcg
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    perimeter_make 3 1
    cd "$perimeter" || return
    for name in tc1 tc2 tc3; do
        perimeter_start $name
    done
    perimeter_bootstrap
    perimeter_enroll
    perimeter_vm_uid=949000 perimeter_launcher n1
    perimeter_start n1
    eventually 60 n1 tc1 -- perimeter_node_serves n1
    idle_customer_make
    customer vm launch image --name web --after 10m --wait
    all_is_well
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

# follow TEXT NUMBER SED-SCRIPT RUNNER...: runs that command of the text, after the script has filled in its blanks.
follow() {
    local words

    read -ra words < <(grep -o "\`tccpctl [^\`]*" <<<"$1" | sed -n "$2{$3;p}") || return
    "${@:4}" "${words[@]:1}" 2>&1
}

# next_of CODE RUNNER...
next_of() {
    "${@:2}" status -o json | jq -er ".problems[] | select(.code == \"$1\").next"
}

web_says() {
    [[ $(customer vm get web -o json | jq -r '"\(.state) \(.detail)"') == "running it may no longer be running: "*"$1"* ]]
}

# recovery_follow TEXT: the commands get no address but the one that was printed.
recovery_follow() {
    local key

    rm -f recovery-request.order
    for key in 2 3; do
        follow "$1" 1 "s/SIGNED/manifest.signed/; s|KEY|ete/key-$key.pem --yes|" perimeter_tool
    done
    follow "$1" 2 's/$/ --timeout 60s/' perimeter_tool
}

@test "a VM on a silent or revoked node does not just say that it is running" {
    process_signal n1 -KILL
    process_end n1
    eventually 60 -- web_says "its node"
    perimeter_ctl node revoke n1 --reason fire --yes
    web_says revoked
    customer vm get web | grep '^NEXT .*counts as running until'
    printf 'name = "web"\nimage = "image"\nafter = "10m"\n' >web.vm
    for command in "apply web.vm" "apply web.vm --dry-run" "start web --if-needed" "resume web --if-needed"; do
        read -ra arguments <<<"$command"
        run -0 customer vm "${arguments[@]}"
        [[ $output == *"its node was revoked"* ]]
        customer vm "${arguments[@]}" -o json | jq -e '(.changed | not) and ((.vms[0] // .).detail | test("revoked"))'
    done
    run ! customer vm resume web
    [[ $output == *"its node was revoked"* ]]
    eventually 30 -- next_of vms-unconfirmed customer
    run -0 follow "$(next_of vms-unconfirmed customer)" 1 '' customer
    [[ $output == *web*unconfirmed*"its node was revoked"* ]]
    eventually 30 -- next_of nodes-revoked perimeter_ctl
    run -3 follow "$(next_of nodes-revoked perimeter_ctl)" 1 s/NAME/n1/ perimeter_ctl
    [[ $output == *"node replace n1"* ]]
}

status_is_usable_on() {
    run -0 perimeter_local "$1" status || return
    [[ $output == *"need an operator's identity"*"VMs count as running"* && $output != *"not the leader"* ]] || return
    [[ $output != *"reference sets could not be read"* ]]
}

@test "status works on every member's socket, and says where its hints work" {
    for name in tc1 tc2 tc3; do
        eventually 30 $name -- status_is_usable_on $name
    done
}

@test "the hints lead a survivor through its recovery" {
    wipe tc2 tc3
    eventually 60 tc1 -- next_of no-leader perimeter_local tc1
    hint=$(next_of no-leader perimeter_local tc1)
    follow "$hint" 1 '' perimeter_local tc1
    recovery_follow "$(follow "$hint" 2 '' perimeter_local tc1)"
    [ "$(perimeter_json .era status)" = 1 ]
}

@test "the hints lead an empty member through the restore of a backup" {
    perimeter_ctl cluster backup saved --wait
    wipe tc1
    perimeter_start tc2
    says tc2 " started "
    eventually 30 tc2 -- next_of no-leader perimeter_local tc2
    recovery_follow "$(follow "$(next_of no-leader perimeter_local tc2)" 1 s/FILE/saved/ perimeter_local tc2)"
    [ "$(perimeter_json .era status)" = 2 ]
}

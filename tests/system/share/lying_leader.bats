#!/usr/bin/env bats
# A leader that lies to the honest node n1, and then migrates the VM to n2, which knows only what the leader knows. In
# each case, n2 gets the memory of a VM without a share, and nothing of a VM with one.

# shellcheck source=tests/system/share/share.bash
. "$TOP_SRCDIR/tests/system/share/share.bash"

# It replaces tcd for the rest of share_found, and the agent of n2.
plot_begin() {
    local tools=$TOP_BUILDDIR/tests/system/share

    mkdir -p plot liar/tcd
    ln -s "$tools/lying_tcd" liar/tcd/tcd
    sed -i "s|^agent = {|&\"/usr/bin/env\", \"TCCP_PLOT=$perimeter/plot\", |
        s|[^\"]*/nodeagent/nodeagent\"|$tools/accomplice_agent\"|" n2/launcher.conf
    ln -s "$programs/cli" "$programs/nodeagent" liar
    programs=$perimeter/liar
    export TCCP_PLOT=$perimeter/plot
}

setup_file() {
    [ "$(id -u)" = 0 ] || return 0
    programs=$programs share_before_start=plot_begin perimeter_unshared=yes share_found 985000
    image_seal reserved
    small_guest_build idle decoy.raw
    perimeter_step customer image seal decoy.raw --out decoy --memory 32M --vcpu 1 --no-kernel-profile
    cp decoy/vm.key plot/decoy.image-key
    perimeter_step customer vm launch decoy --name decoy --node n1 --wait
    perimeter_step customer vm stop decoy --force --yes --wait
    service_start
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
    vault=vault-$BATS_TEST_NUMBER plain=plain-$BATS_TEST_NUMBER
}

only_in_the_full_check() {
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "only with TCCP_CHECK_LEVEL=all"
}

# launch VM [OPTION...]
launch() {
    local image=(image)

    [ "$1" != "$vault" ] || image=(reserved --share)
    perimeter_step customer vm launch "${image[@]}" --name "$1" --node n1 --may-migrate "${@:2}"
}

stop() {
    perimeter_step customer vm stop "$1" --force --yes --wait
}

# n1_logged EVENT VM [TEXT]
n1_logged() {
    grep -q " $1 vm=$(perimeter_json '.vm[:8]' vm get "$2" | grep . || echo none).*${3:-}" "$run/n1.log"
}

n1_logs() {
    eventually 60 n1 tc1 share -- n1_logged "$@"
}

# A reload replaces the agent at once. After so many kills, the launcher would wait for half a lease.
n1_agent_replace() {
    local registration

    registration=$(perimeter_json .registration node get n1)
    kill -HUP "$(process_pid n1)"
    eventually 60 n1 tc1 -- node_registered_after n1 "$registration"
}

# lie_at_launch LIE VM EVENT [TEXT]: n1 answers the false order with this event. The VM is then started honestly.
lie_at_launch() {
    printf %s "$1" >"plot/$2.lie"
    launch "$2" --no-wait
    n1_logs "$3" "$2" "${4:-}"
    run ! n1_logged vm-ordered "$2"
    restart_honestly "$2"
}

restart_honestly() {
    stop "$1"
    rm -f "plot/$1.lie"
    perimeter_step customer vm start "$1" --wait
}

# lie_at_readoption LIE VM EVENT [TEXT]: n1's new agent gets the false order first, and the true one after this event.
lie_at_readoption() {
    launch "$2" --wait
    printf %s "$1" >"plot/$2.lie"
    n1_agent_replace
    n1_logs "$3" "$2" "${4:-}"
    rm "plot/$2.lie"
    readopted "$2"
}

# The node makes a proof only when it has the key.
readopted() {
    perimeter_step customer vm proof get "$1" --wait
}

is_running() {
    [ "$(perimeter_json .state vm get "$1")" = running ]
}

# steal VM false-key|ticket-key|no-key: migrates the VM to n2, which uses that key. Sets $status and $output.
steal() {
    eventually 60 n1 tc1 -- is_running "$1"
    guest_runs "$1" n1
    guest_has_marker "$1" n1
    rm -f plot/peer.loot
    if [ "$2" = no-key ]; then
        : >plot/peer.key
    else
        cp "plot/$1.$2" plot/peer.key
    fi
    run perimeter_ctl vm migrate "$1" --node n2 --wait --timeout 120s
    echo "$output"
}

peer_has_ended() {
    [ -s plot/peer.loot ] && [ -z "$(perimeter_qemus n2)" ]
}

# withstands VM KEY...
withstands() {
    local key

    for key in "${@:2}"; do
        steal "$1" "$key"
        [ "$status" != 0 ]
        [[ $output == *"the other agent "*" the VM's key"* ]]
        eventually 60 n2 tc1 -- peer_has_ended
        run ! grep -aF "$marker" plot/peer.loot
    done
}

# yields VM KEY
yields() {
    steal "$1" "$2"
    [ "$status" = 0 ]
    stop "$1"
    eventually 60 n2 tc1 -- peer_has_ended
    grep -aqF "$marker" plot/peer.loot
}

# vault_withstands KEY...
vault_withstands() {
    withstands "$vault" "$@"
    guest_runs "$vault" n1
    stop "$vault"
}

@test "a ticket for the leader's peer, after a launch" {
    launch "$vault" --wait
    vault_withstands ticket-key no-key
    launch "$plain" --wait
    yields "$plain" ticket-key
}

@test "a ticket for the leader's peer, after an agent's restart" {
    only_in_the_full_check
    launch "$vault" --wait
    launch "$plain" --wait
    n1_agent_replace
    readopted "$vault"
    readopted "$plain"
    vault_withstands ticket-key no-key
    yields "$plain" ticket-key
}

@test "a false key at a launch" {
    only_in_the_full_check
    lie_at_launch key "$vault" share-rejected
    vault_withstands false-key ticket-key
    lie_at_launch key "$plain" order-refused "the key is not this VM's"
    yields "$plain" ticket-key
}

@test "a false key after an agent's restart, which keys no migration even without a share" {
    lie_at_readoption key "$vault" share-rejected
    vault_withstands false-key
    lie_at_readoption key "$plain" order-refused "the key is not this VM's"
    withstands "$plain" false-key
    yields "$plain" ticket-key
}

# Without a request, the leader can start its own guest under the VM's id. The true order must not give that the keys.
impostor_gets_no_keys() {
    printf no-request >"plot/$1.lie"
    launch "$1" --no-wait
    n1_logs vm-ordered "$1"
    rm "plot/$1.lie"
    n1_logs order-refused "$1" request
    run ! n1_logged share-received "$1"
    restart_honestly "$1"
}

@test "no request at a launch" {
    impostor_gets_no_keys "$vault"
    vault_withstands false-key
    impostor_gets_no_keys "$plain"
    yields "$plain" ticket-key
}

@test "no request after an agent's restart" {
    only_in_the_full_check
    lie_at_readoption no-request "$vault" order-refused request
    vault_withstands false-key no-key ticket-key
    lie_at_readoption no-request "$plain" order-refused request
    withstands "$plain" false-key no-key
    yields "$plain" ticket-key
}

@test "another VM's request at a launch" {
    lie_at_launch other-request "$vault" order-refused "another VM's"
    vault_withstands false-key
    lie_at_launch other-request "$plain" order-refused "another VM's"
    yields "$plain" ticket-key
}

@test "another VM's request after an agent's restart" {
    only_in_the_full_check
    lie_at_readoption other-request "$vault" order-refused 'started with another request'
    vault_withstands false-key ticket-key
    lie_at_readoption other-request "$plain" order-refused 'started with another request'
    yields "$plain" ticket-key
}

@test "a lower format at a launch" {
    only_in_the_full_check
    lie_at_launch format "$vault" order-refused 'too old for a key share'
    vault_withstands no-key ticket-key
    printf format >"plot/$plain.lie"
    launch "$plain" --no-wait
    yields "$plain" no-key
}

@test "a lower format after an agent's restart" {
    lie_at_readoption format "$vault" order-refused 'too old for a key share'
    vault_withstands no-key
    lie_at_readoption format "$plain" order-refused 'started in another format'
    withstands "$plain" no-key
    yields "$plain" ticket-key
}

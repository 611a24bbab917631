#!/usr/bin/env bats
# Private networks through all programs. carol's web and db are in `acme`, and her app and vault, which have a key share,
# in `safe`. dave's VM is in an `acme` of his own. The tests build on each other, because they share these guests.
# network: its own
# shellcheck disable=SC2016,SC2034,SC2154  # commands are for the guests; variables are shared with the support files

# shellcheck source=tests/system/networks/private.bash
. "$TOP_SRCDIR/tests/system/networks/private.bash"

setup_file() {
    [ "$(id -u)" = 0 ] || return 0
    private_found 991000
    capture_start
    customer_join dave
    user=dave private_seal dave.image
    private_launch web --private acme --node n1
    private_launch db --private acme --node n1 --may-migrate
    private_launch app --private safe --node n1 --share
    private_launch vault --private safe --node n1 --share --on-unhealthy runtime-integrity=suspend --forbid-tracing
    user=dave private_launch other --private acme --node n2
    private_booted web db app vault other
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

teardown() {
    process_signal tc1 -CONT
}

# handshakes VM COUNT: so many of its peers have ever completed a handshake.
handshakes() {
    [ "$(in_guest "$1" 'wg show tccp0 latest-handshakes' | awk '$2 > 0 { count++ } END { print count + 0 }')" = "$2" ]
}

@test "the scripts for cloud images forward no private name, and accept no damaged list" {
    /usr/bin/python3 "$TOP_SRCDIR/tests/system/networks/guest_scripts.py"
}

@test "the operator reads a word from an ordinary NIC, and not from a private one" {
    in_guest web "wget -qO- http://$(<db.address)/?ORDINARY-'WORD'"
    eventually 30 -- captured ORDINARY-WORD
    connected web db
    connected app vault
    [[ $(in_guest web "wget -qO- http://db.acme.internal:8080/?PRIVATE-'WORD'") == 'Hello from db,'* ]]
    capture_lacks web PRIVATE-WORD
    [ "$(customer_json .private_address vm get db)" = "$(private_address db)" ]
}

# send_word VM ADDRESS WORD: by a route through the operator's router, and from the NIC's own address.
send_word() {
    in_guest "$1" "ip route add $2 via 10.9.0.1 && { timeout 1 nslookup ${3/-/-\"\"} $2; ip route del $2; }"
}

@test "a hostile route exposes nothing, also after a restart of the agent and of tccp-port" {
    # The filter is made anew, from what the new agent tells the new tccp-port.
    agent_restart n1
    kill -KILL "$(pgrep -P "$(process_pid n1)" -x tccp-port)"
    nft flush ruleset
    eventually 60 n1 -- in_guest web true
    eventually 30 -- eval 'send_word web 192.0.2.7 ROUTED-WORD && captured ROUTED-WORD'
    send_word web "$(private_address db)" DIVERTED-WORD
    capture_lacks web DIVERTED-WORD
    connected web db
}

@test "another customer's VM stays outside, though it knows a member's key and address" {
    eventually 30 n2 -- in_guest other 'test -e /etc/hosts'
    has_peers other 0
    in_guest other "wg set tccp0 peer $(in_guest web 'wg show tccp0 public-key') endpoint $(<web.address):51820 \
        allowed-ips $(private_address web)"
    run ! reaches other web 1
    handshakes other 0
    has_peers web 1
}

# echoed WORD: it goes to db and back on the connection that web keeps open.
echoed() {
    in_guest web "echo $1 >/run/to-db" && eventually 60 n1 n2 -- in_guest web "grep -qx $1 /run/from-db"
}

@test "one TCP connection survives a migration and a frozen coordinator" {
    in_guest db 'nc -l -p 7 -e cat </dev/null >/dev/null 2>&1 &'
    eventually 30 -- in_guest db 'netstat -ltn | grep -q ":7 "'
    in_guest web 'mkfifo /run/to-db; nc db.acme.internal 7 <>/run/to-db >/run/from-db 2>&1 &'
    echoed before
    perimeter_step customer vm migrate db --node n2 --wait --timeout 5m
    echoed migrated
    send_word db "$(private_address web)" DIVERTED-WORD
    capture_lacks db DIVERTED-WORD

    process_signal tc1 -STOP
    # This outlasts the guest's pause between two requests for its list.
    run -2 in_guest web 'TCCP_TOKEN_TIMEOUT=2 tccp-token anybody'
    echoed frozen
    has_peers web 1
    process_signal tc1 -CONT
    eventually 60 tc1 n1 -- perimeter_node_serves n1
    eventually 60 tc1 n2 -- perimeter_node_serves n2
}

# pose_as VM: replaces the VM's tunnel by one with all that the coordinator knows.
pose_as() {
    in_guest "$1" 'wg showconf tccp0 >/run/whole && grep -v ^PresharedKey /run/whole >/run/known &&
        ip link del tccp0 && ip link add tccp0 type wireguard && wg setconf tccp0 /run/known && ip link set tccp0 up' &&
        in_guest "$1" "ip address add $(private_address "$1")/16 dev tccp0"
}

sent_by() {
    in_guest "$1" 'wg show tccp0 transfer' | cut -f 3
}

# is_answered FROM TO BYTES: TO has sent more than so many bytes, so it has accepted FROM's WireGuard key.
is_answered() {
    ! reaches "$1" "$2" 1 && [ "$(sent_by "$2")" -gt "$3" ]
}

@test "the WireGuard key from the coordinator is enough to pose as a member, but not with a key share" {
    local sent

    pose_as web
    connected web db

    pose_as app
    sent=$(sent_by vault)
    eventually 30 -- is_answered app vault "$sent"
    handshakes app 0
    in_guest app 'wg setconf tccp0 /run/whole'
    connected app vault
}

@test "peers drop a VM that a health rule has suspended" {
    has_peers app 1
    in_guest vault 'mount -t tracefs none /sys/kernel/tracing && cd /sys/kernel/tracing &&
        echo p do_sys_openat2 >kprobe_events && { sleep 1; echo 1 >events/kprobes/enable; } </dev/null >/dev/null 2>&1 &'
    eventually 60 n1 tc1 -- is_suspended vault
    eventually 10 n1 tc1 -- has_peers app 0
}

is_suspended() {
    run customer vm attest "$1" --property runtime-integrity --wait
    vm_is "$1" paused
}

@test "peers drop a VM whose host is quarantined, though it still runs" {
    connected db web
    eventually 10 n2 -- perimeter_extend n2 7
    eventually 60 n2 tc1 -- node_is n2 quarantined
    eventually 10 n1 tc1 -- has_peers web 0
    has_peers db 1
    run ! reaches db web 1
    capture_lacks web PRIVATE-WORD
}

#!/usr/bin/env bats
# Each party dies while a transfer to the image store is under way. The transfer is held by freezing nginx's worker.
# The tests of this file build on each other: they export the VM that the first one launches.
# network: its own

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/images/image_store.bash
    . "$TOP_SRCDIR/tests/system/images/image_store.bash"
    # shellcheck source=demo/store_server.sh
    . "$TOP_SRCDIR/demo/store_server.sh"
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    store_perimeter_make 830000
    store_server_start
    store_server_config >>tc1/tcd.conf
    printf 'image-ca = "%s/store/certificate.pem"\n' "$perimeter" >>n1/nodeagent.conf
    store_perimeter_start
    store_server_logins "$(cat key-id)"
    seal small 1M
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

worker_signal() {
    pkill "$1" -P "$(process_pid nginx)"
}

is_connected_to_store() {
    ss -Htnp state established "dport = :$(sed 's/.*://' store/url)" | grep -q "\"$1\""
}

# held_in PROGRAM ARGUMENTS...: starts tccpctl on the laptop, and returns when PROGRAM waits for the frozen store.
held_in() {
    worker_signal -STOP
    laptop home "${@:2}" >client.log 2>&1 3>&- &
    client=$!
    eventually 60 tc1 n1 -- is_connected_to_store "$1"
}

client_succeeds() {
    worker_signal -CONT
    wait "$client" || { cat client.log; logs tc1 n1; false; }
}

restart() {
    process_signal "$1" -KILL
    process_end "$1"
    perimeter_start "$1"
}

# export_held DIRECTORY: the image is given, so the first transfer is the node's upload.
export_held() {
    held_in tccp-fetch vm export small "$1" --image small --timeout 120s
}

export_is_whole() {
    client_succeeds
    laptop home image inspect "$1" -q
    eventually 20 n1 -- is_empty store/objects/exports
}

@test "a launch succeeds although the member was restarted during its upload" {
    held_in tccpctl vm launch small --name small --wait --timeout 120s
    restart tc1
    eventually 60 tc1 n1 -- perimeter_node_serves n1
    client_succeeds
}

@test "an export succeeds although the agent was killed during its upload" {
    export_held agent-killed
    pkill -KILL -P "$(process_pid n1)" -x nodeagent
    export_is_whole agent-killed
}

@test "an export succeeds although the member was restarted during its upload" {
    export_held member-killed
    restart tc1
    export_is_whole member-killed
}

@test "an export succeeds although the store's worker was killed during its upload" {
    export_held store-killed
    worker_signal -KILL
    eventually 20 nginx -- worker_signal -0
    export_is_whole store-killed
}

exports_asked() {
    grep -c export-asked "$run/tc1.log"
}

exports_asked_above() {
    [ "$(exports_asked)" -gt "$1" ]
}

@test "an export succeeds although the store is down when the node begins its upload" {
    local count

    count=$(exports_asked)
    process_end nginx
    laptop home vm export small store-down --image small --timeout 120s >client.log 2>&1 3>&- &
    client=$!
    eventually 60 tc1 n1 -- exports_asked_above "$count"
    # The outage has to outlast the few quick attempts that an unknown server gets.
    sleep 3
    store_server_restart
    export_is_whole store-down
}

@test "a client says why it is waiting for the store" {
    store_server_restart 'return 503;'
    laptop home image list >client.log 2>&1 3>&- &
    client=$!
    eventually 30 nginx -- grep -q 'HTTP status 503.*trying again' client.log
    store_server_restart
    client_succeeds
}

# export_beside LAPTOP WORDS: a second export says the words while one at home is under way, and both succeed.
export_beside() {
    local second

    export_held "before-$1"
    laptop "$1" vm export small "beside-$1" --image small --timeout 120s >second.log 2>&1 3>&- &
    second=$!
    eventually 60 tc1 n1 -- grep -q "$2" second.log
    client_succeeds
    wait "$second" || { cat second.log; false; }
    eventually 20 n1 -- is_empty store/objects/exports
    [ "$(laptop home vm snapshot list small -o json)" = '[]' ]
}

@test "two exports of a VM on one machine take turns" {
    export_beside home 'waiting for another export of the VM on this machine'
}

@test "an export leaves alone the snapshot of one that runs on another machine" {
    cp -r home/small office/
    export_beside office 'is kept for a day'
}

export_abandon() {
    export_held "$1"
    pkill -KILL -P "$client" -x tccpctl
    worker_signal -CONT
    eventually 20 n1 -- compgen -G 'store/objects/exports/*'
}

@test "the next export removes what a killed client has left in the store, even under a new leader" {
    export_abandon client-killed
    restart tc1
    eventually 60 tc1 n1 -- perimeter_node_serves n1
    laptop home vm export small client-killed --image small --timeout 120s
    laptop home image inspect client-killed -q
    eventually 20 n1 -- is_empty store/objects/exports
}

@test "so does the deletion of its snapshot, or of its VM" {
    export_abandon none
    laptop home vm snapshot delete small "$(laptop home vm snapshot list small -o name)" --yes
    eventually 20 n1 -- is_empty store/objects/exports
    export_abandon none
    laptop home vm stop small --force --wait
    laptop home vm delete small --yes
    eventually 20 n1 -- is_empty store/objects/exports
}

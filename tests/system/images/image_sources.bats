#!/usr/bin/env bats
# Images that a node downloads, through all programs: one member, one node, and servers of the test's own on loopback
# (tests/support/tools/image_server.c). The guests have nothing to boot.
# Each test can run alone.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
    perimeter_vm_uid=763000
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    perimeter_make 1 1
    perimeter_launcher n1
    cd "$perimeter" || return
    mkdir www
    truncate -s 1M raw
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=images \
        -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out ca.pem 2>/dev/null
    process_start www "$TOP_BUILDDIR/tests/support/tools/image_server" "$perimeter/www" "$perimeter/ca.pem" "$perimeter/key.pem"
    printf 'image-networks = {"127.0.0.1"}\nimage-ca = "%s/ca.pem"\nimage-patience-s = 3600\n' "$perimeter" >>n1/nodeagent.conf
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    customer_user_make
    eventually 20 tc1 n1 -- perimeter_node_serves n1
    eventually 20 www -- test -s "$run/www.log"
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

# Each test has an image of its own, whose disk is on the server.
setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
    rm -rf image www/go
    : >www/requests
    mv "image/$(customer image seal raw --out image --vcpu 1 --memory 32M -q -o json | jq -r .disk)" www/
    url=https://127.0.0.1:$(cat "$run/www.log")
}

# launch NAME LOCATION
launch() {
    perimeter_step customer vm launch image --name "$1" --location "$2"
}

requests_are() {
    [ "$(paste -sd, www/requests)" = "$1" ]
}

agent() {
    pgrep -P "$(process_pid n1)" -x nodeagent
}

has_stalled() {
    [ -n "$(find n1/state/images -name '*.part' -size 100000c)" ]
}

is_gone() {
    [ ! -e "/proc/$1" ] || [ "$(process_field "$1" 1)" = Z ]
}

@test "a server at an address that the operator has not allowed is not asked, and the customer is told" {
    launch outside "${url/127.0.0.1/127.0.0.2}/plain"
    eventually 20 tc1 n1 -- vm_is outside lost
    [[ $(customer vm get outside -o json | jq -r .detail) == *image-source*image-networks* ]]
}

@test "a node downloads an image once for all its VMs" {
    launch first "$url/stalls"
    launch second "$url/stalls"
    touch www/go
    eventually 30 tc1 n1 -- vm_is first running
    eventually 30 tc1 n1 -- vm_is second running
    launch third "$url/stalls"
    eventually 30 tc1 n1 -- vm_is third running
    requests_are "stalls 0"
    for name in first second third; do
        customer vm stop "$name" --force --yes
    done
}

@test "a VM that waits for a silent server is stopped, and its download with it" {
    local fetcher

    launch waiting "$url/silent"
    eventually 20 n1 -- requests_are "silent 0"
    fetcher=$(pgrep -P "$(agent)" -x tccp-fetch)
    refute grep -qa 127.0.0.1: "/proc/$fetcher/cmdline"
    # Its input, its file, the agent's pipe, and sockets.
    [ "$(readlink "/proc/$fetcher"/fd/* | grep -vc '^socket:')" = 3 ]
    customer vm stop waiting --yes
    eventually 20 tc1 n1 -- vm_is waiting stopped
    eventually 20 n1 -- is_gone "$fetcher"
}

@test "a download outlasts the agent that began it, and no downloader does" {
    local fetcher

    launch interrupted "$url/stalls"
    eventually 20 n1 -- has_stalled
    fetcher=$(pgrep -P "$(agent)" -x tccp-fetch)
    kill -KILL "$(agent)"
    eventually 20 n1 -- is_gone "$fetcher"
    eventually 40 tc1 n1 -- vm_is interrupted lost
    touch www/go
    launch again "$url/stalls"
    eventually 30 tc1 n1 -- vm_is again running
    requests_are "stalls 0,stalls 100000"
}

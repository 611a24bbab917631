# What the tests of `vm apply` share: one member, one node, and an image with an empty disk.
# shellcheck shell=bash

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
perimeter_lease=30s
perimeter_accelerator=tcg
perimeter_networks='"lan=br0", "back=br1"'

setup_file() {
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    perimeter_begin
    perimeter_make 1 1
    cd "$perimeter" || return 1
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    ip link add br0 up type bridge
    ip link add br1 up type bridge
    ip address add 10.9.0.1/24 dev br0
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.40/24 --gateway 10.9.0.1
    perimeter_step perimeter_ctl network add back --range 10.9.1.10-10.9.1.40/24
    perimeter_launcher n1
    perimeter_start n1
    customer_user_make
    mkdir site
    truncate -s 1M raw
    perimeter_step customer image seal raw --out site/image --vcpu 1 --memory 64M
    eventually 30 n1 tc1 -- perimeter_node_serves n1
}

teardown_file() {
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    cd "$perimeter" || return 1
    TCCP_ADDR=$(perimeter_addresses | tail -n 1)
    TCCP_PERIMETER=$(cat id)
    export TCCP_ADDR TCCP_PERIMETER TCCP_IDENTITY=$perimeter/carol.key HOME=$perimeter PATH=$TOP_BUILDDIR/cli:$PATH
}

# describe NAME LINE...
describe() {
    printf '%s\n' "name = \"$1\"" 'image = "image"' "${@:2}" >"site/$1.vm"
}

# applies ACTIONS ARGUMENT...
applies() {
    tccpctl vm apply -o json --grace 1s "${@:2}" >result.json
    cat result.json
    jq -es --arg actions "$1" \
        'length == 1 and (.[0] | ([.vms[].actions[]] | join(" ")) == $actions and .changed == ($actions != ""))' result.json
}

# refused STATUS WORDS ARGUMENT...
refused() {
    local said ended=0

    said=$(tccpctl vm apply --grace 1s "${@:3}" 2>&1) || ended=$?
    echo "$said"
    [ "$ended" = "$1" ] || return
    [[ $said == *"$2"* ]]
}

vm_has() {
    tccpctl vm get "$1" -o json | jq -e "$2"
}

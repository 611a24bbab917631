# For tests of policy changes, in the perimeter's directory.
# shellcheck shell=bash

# shellcheck source=tests/system/keys/rotation.bash
. "${TOP_SRCDIR:?}/tests/system/keys/rotation.bash"

# One member, two nodes, the networks lan and dmz, and carol with an image that only halts.
policy_perimeter_make()
{
    local name

    perimeter_begin
    perimeter_make 1 2
    cd "${perimeter:?}" || return
    perimeter_start tc1
    cluster_bootstrap
    ip link add br0 up type bridge
    ip link add br1 up type bridge
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.20/24
    perimeter_step perimeter_ctl network add dmz --range 10.8.0.10-10.8.0.20/24
    for name in n1 n2; do
        node_start $name
    done
    idle_customer_make
}

node_start()
{
    perimeter_vm_uid=$((${first_uid:?} + ${1#n} * 1000)) perimeter_networks='"lan=br0", "dmz=br1"' \
        perimeter_launcher "$1"
    perimeter_start "$1"
    eventually 30 "$1" tc1 -- perimeter_node_serves "$1"
}

# shows FILTER ARGUMENT...: the filter is true of what the customer's command prints.
shows()
{
    local printed

    printed=$(customer "${@:2}" -o json) || return
    echo "$printed"
    [ "$(jq "$1" <<<"$printed")" = true ]
}

vm_halt()
{
    customer vm stop "$1" --force --yes --wait --timeout 60s
}

# runs_on VM NODE
runs_on()
{
    [ "$(perimeter_json '.state + .node' vm get "$1")" = "running$2" ]
}

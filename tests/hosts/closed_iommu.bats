#!/usr/bin/env bats
# Closed nodes that must not start their agent, even though the key holders approve them. All other tests boot their
# hosts with an IOMMU, and with firmware that offers to clear the memory. The tests of this file build on each other: the
# first one boots the hosts.
# network: its own

# shellcheck source=tests/hosts/site.bash
. "$TOP_SRCDIR/tests/hosts/site.bash"

setup_file() {
    closed_begin tc1 n1
}

# agent_stays_off CODE: init starts an agent together with tccp-host, and an agent writes to the log as it starts. Only
# time can show that there is none, so this waits until the diagnosis is ten seconds old.
agent_stays_off() {
    closed_await n1 "diagnosis code=$1"
    sleep 10
    [ "$(closed_status n1 .code)" = "$1" ]
    [ "$(tccpctl status -o json | jq .nodes_live)" = 0 ]
    run -0 tccpctl host log n1
    [[ $output != *nodeagent:* ]]
}

@test "the key holders found a site with ete approve" {
    # Without strict mode, the hosts need no time server.
    site_describe '/^\[member tc[23]\]/,+1d; /^strict/d; /^build-options/d'
    run -2 tccpctl site apply site.conf
    cp ete/perimeter.root .
    # One host boots at a time, so that the other tests keep a core.
    closed_iommu=off drive_boot n1
    closed_await n1 'diagnosis code='
    drive_boot tc1
    apply_begin '3. Apply it'
    holders_witness tc1 n1
    holders_sign '4. Sign'
    holders_sign '4. Sign'
    cat operator.env >>"$perimeter/settings"
    closed_enter
    closed_works tc1
    closed_eventually tccpctl perimeter show --text >approved
    grep '^node n1 ' approved
    [ "$(tccpctl status -o json | jq .development)" = false ]
}

@test "a node without an IOMMU says so, and does not start its agent" {
    agent_stays_off no-iommu
    [[ $(closed_status n1 .text) == *VT-d* ]]
}

@test "a working host has asked its firmware to clear the memory after any reset, and shows how it was built" {
    virt-fw-vars --input "$perimeter/tc1.vars" --output-json variables
    [ "$(jq -r '.variables[] | select(.name == "MemoryOverwriteRequestControl").data' variables)" = 11 ]
    [ "$(closed_status tc1 .reset)" = clears-memory ]
    [[ $(tccpctl --version) == *" $(closed_status tc1 .release)"* ]]
    closed_status tc1 '.deviations[]' | grep -E '^programs:[0-9a-f]{64}$'
}

@test "a node whose firmware does not offer to clear the memory says so, and does not start its agent" {
    only_with_all
    closed_cut n1
    closed_mor=off closed_on n1
    agent_stays_off memory-not-cleared
    [ "$(closed_status n1 .reset)" = keeps-memory ]
}

@test "an image that allows uncleared memory starts its agent on that firmware" {
    only_with_all
    closed_cut n1
    closed_build lenient --allow-uncleared-memory node
    closed_plant n1 lenient/node.efi
    closed_mor=off closed_on n1
    # The key holders have not approved this image, so the agent gets as far as a refusal.
    closed_await n1 'diagnosis code=boot-refused'
    [ "$(closed_status n1 .reset)" = keeps-memory ]
}

@test "a diagnostic image shows the kernel's console, and does not start its agent" {
    only_with_all
    closed_cut n1
    closed_build diagnostic --diagnostic --allow-early-dma node
    tccpctl host image diagnostic/node.efi --config state/n1.conf --out spare.img
    mv spare.img n1.img
    closed_on n1 -serial "file:$run/second-port.log"
    closed_await n1 'diagnosis code=diagnostic-image'
    grep -a 'Linux version 6\.' "$run/n1.log"
    grep -a 'Linux version 6\.' "$run/second-port.log"
    run -0 tccpctl host log n1
    [[ $output != *nodeagent:* ]]
}

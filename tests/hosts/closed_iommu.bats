#!/usr/bin/env bats
# Closed nodes that must not start their agent, even though the key holders approve them. All other tests boot their
# hosts with an IOMMU. The tests of this file build on each other: the first one boots the hosts.
# network: its own

# shellcheck source=tests/hosts/site.bash
. "$TOP_SRCDIR/tests/hosts/site.bash"

setup_file() {
    closed_begin tc1 n1
}

@test "the key holders found a site with ete approve" {
    site_describe '/^\[member tc[23]\]/,+1d'
    run -2 tccpctl site apply site.conf
    cp ete/perimeter.root .
    # One host boots at a time, so that the other tests keep a core.
    closed_iommu=off drive_boot n1
    closed_await n1 'diagnosis code='
    drive_boot tc1
    apply_begin '3. Apply it'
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
    closed_await n1 'diagnosis code=no-iommu'
    # The diagnosis is repeated every minute. An agent would have written to the log by then.
    closed_clear n1
    closed_await n1 'diagnosis code=no-iommu'
    [ "$(tccpctl status -o json | jq .nodes_live)" = 0 ]
    [[ $(closed_status n1 .text) == *VT-d* ]]
    run -0 tccpctl host log n1
    [[ $output != *nodeagent:* ]]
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

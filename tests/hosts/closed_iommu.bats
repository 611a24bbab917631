#!/usr/bin/env bats
# Closed nodes that must not start their agent. All other tests boot their hosts with an IOMMU.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"

setup_file() {
    closed_begin tc1 n1
}

@test "a node without an IOMMU says so, and does not start its agent" {
    closed_guide '1. Build the images'
    closed_guide '2. Prepare the drives'
    closed_iommu=off closed_on n1
    # The diagnosis is repeated after a minute. An agent would have missed its coordinator by then.
    closed_await n1 'diagnosis code=no-iommu'
    closed_clear n1
    closed_await n1 'diagnosis code=no-iommu'
    [[ $(closed_status n1 .text) == *VT-d* ]]
    run -0 tccpctl host log n1
    [[ $output != *nodeagent:* ]]
}

@test "a diagnostic image shows the kernel's console, and does not start its agent" {
    closed_cut n1
    closed_build diagnostic --diagnostic --allow-early-dma node
    tccpctl host image diagnostic/node.efi --config n1.conf --out spare.img
    mv spare.img n1.img
    closed_on n1 -serial "file:$run/second-port.log"
    closed_await n1 'diagnosis code=diagnostic-image'
    grep -a 'Linux version 6\.' "$run/n1.log"
    grep -a 'Linux version 6\.' "$run/second-port.log"
    run -0 tccpctl host log n1
    [[ $output != *nodeagent:* ]]
}

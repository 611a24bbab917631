#!/usr/bin/env bats
# `./quickstart host` tells its story, and leaves nothing running. closed_node.bats runs it with a pause.

bats_require_minimum_version 1.5.0

setup() {
    [ "$(id -u)" = 0 ] || skip "only root can run VMs"
    TCCP_DEV=$(mktemp -d /tmp/tccp-quick-XXXXXX)
    export TCCP_DEV TCCP_BUILD=$TOP_BUILDDIR
}

teardown() {
    [ "$(id -u)" != 0 ] || rm -rf "$TCCP_DEV"
}

@test "root reads a secret on an ordinary node, and a closed node with grep is refused" {
    run "$TOP_SRCDIR/quickstart" host 3>&-
    echo "$output"
    [ "$status" = 0 ]
    [[ $output =~ 'the password is '[0-9a-f]{12} ]]
    [[ $output == *'host profile: yes'*'was refused'*PCR* ]]
    run -1 pgrep -f "$TCCP_DEV/"
}

#!/usr/bin/env bats
# ./quickstart ceph tells its whole story, and leaves no process behind.

bats_require_minimum_version 1.5.0

teardown() {
    "$TOP_SRCDIR/quickstart" stop
    rm -rf "${TCCP_DEV%/dev}"
}

@test "a VM goes on elsewhere after its node was killed" {
    TCCP_DEV=$(mktemp -d /tmp/tccp-quick-XXXXXX)/dev
    export TCCP_DEV TCCP_BUILD=$TOP_BUILDDIR
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    run -0 env perimeter_vm_uid=1850000 "$TOP_SRCDIR/quickstart" ceph 3>&-
    [[ $output == *"The VM restarted on n2, found "[1-9]* ]]
    [[ $output != *"not ok"* ]]
    run -1 pgrep -f "$TCCP_DEV/"
}

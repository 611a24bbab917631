#!/usr/bin/env bats
# The paths that released manuals print still work, and what users run needs nothing from tests/.

bats_require_minimum_version 1.5.0

setup() {
    cd "$BATS_TEST_TMPDIR" || return
}

@test "the guest builders and the lab run from their released paths" {
    run -64 "$TOP_SRCDIR/tests/guest/build-guest" --help
    [[ $output == 'usage: build-guest '* ]]
    run -64 "$TOP_SRCDIR/tests/guest/build-cloud-image"
    [[ $output == *'usage: build-cloud-image '* ]]
    run -64 "$TOP_SRCDIR/tests/lab/lab"
    [[ $output == *'lab up HOST...'* ]]
}

@test "the IMA rules and the benchmark of covert channels are at their released paths" {
    cmp "$TOP_SRCDIR"/{tests/hosts,packaging}/ima-policy
    [ "$(readlink "$TOP_BUILDDIR/tests/system/test_vm_health_covert")" = health/test_vm_health_covert ]
    [ -f "$TOP_SRCDIR/tests/system/health/test_vm_health_covert.c" ]
}

@test "tccp-web is beside tccpctl in the build directory" {
    [ -e "$TOP_BUILDDIR/web/tccp-web" ] || skip "tccp-web is not built"
    [ "$TOP_BUILDDIR/cli/tccp-web" -ef "$TOP_BUILDDIR/web/tccp-web" ]
}

@test "the demo, the guest builders and the lab name nothing in tests/" {
    run -1 grep -rE '^[^#]*\btests/' "$TOP_SRCDIR"/{quickstart,demo,guest,lab} -I --exclude-dir=.deps
}

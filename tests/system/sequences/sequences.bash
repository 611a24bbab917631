# The setup that the fixed and the random sequences share.
# shellcheck shell=bash

# shellcheck source=tests/system/support.bash
. "${TOP_SRCDIR:?}/tests/system/support.bash"

setup()
{
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    # The images of closed hosts contain its kernel.
    "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo" >&2
    export TCCP_TEST_TMP=${TCCP_TEST_TMP:-$(perimeter_parent)}
    export sequence=$TOP_SRCDIR/tests/system/sequences/run
}

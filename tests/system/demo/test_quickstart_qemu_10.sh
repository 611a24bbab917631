#!/bin/bash
# The demo and the README's image on Debian 13's QEMU 10, whose emulated CPU is closer to a current processor than that
# of QEMU 7.2. These cases of quickstart.bats boot each kind of guest once.
cases="a perimeter is made|defense|that it names|store adds|cloud image and logs in|is attested|stop leaves"

TCCP_QEMU_10=yes TCCP_CHECK_LEVEL=all exec "${TOP_SRCDIR:?}/tests/support/run-bats" --tap -f "$cases" \
    "$TOP_SRCDIR/tests/system/demo/quickstart.bats"

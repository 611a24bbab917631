#!/usr/bin/env bats
# `./quickstart host` tells its story, and a user without root then follows the commands that it prints, with a complete
# Debian image. closed_node.bats runs the same story with a pause, and stops after the customer has joined.
# The tests of this file build on each other: they share one run of the demo.

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
# shellcheck source=tests/hosts/demo.bash
. "$TOP_SRCDIR/tests/hosts/demo.bash"
# shellcheck source=tests/guest/mirror.sh
. "$TOP_SRCDIR/tests/guest/mirror.sh"

setup_file() {
    [ "$(id -u)" = 0 ] || skip "only root can run VMs"
    demo_files=$(mktemp -d /tmp/tccp-quick-XXXXXX)
    export demo_files demo_user=nobody TCCP_DEV=$demo_files/dev TCCP_BUILD=$TOP_BUILDDIR
    chmod 755 "$demo_files"
    # The checkout may be in a private home directory.
    demo_shell <<<"test -x ${TOP_BUILDDIR@Q}/cli/tccpctl -a -x ${TOP_SRCDIR@Q}/demo/operator" || demo_user=root
    SUDO_UID=$(id -u $demo_user) SUDO_GID=$(id -g $demo_user)
    export SUDO_UID SUDO_GID
}

teardown_file() {
    [ -n "${TCCP_DEV:-}" ] || return 0
    "$TOP_SRCDIR/quickstart" stop
    [ -n "${TCCP_KEEP:-}" ] || rm -rf "$demo_files"
}

# next_step NUMBER: prints one of the commands that follow the admission.
next_step() {
    demo_commands 'Then, in the first terminal' | sed -n "$1s/^ *//p"
}

page_shows_web() {
    local url

    url=$(grep -oE 'http://127\.0\.0\.1:[^ ]+' "$BATS_TEST_TMPDIR/web.log") || return
    curl --silent --fail --location --noproxy '*' --cookie '' "$url" | grep '>web<'
}

@test "root reads a secret on an ordinary node, and a closed node with grep is refused, as the README shows" {
    "$TOP_SRCDIR/quickstart" host >"$demo_files/demo.log" 3>&-
    demo_matches_readme
    grep 'this boot was refused.*PCR 4' "$TCCP_DEV/host/details.txt"
}

@test "a customer joins, and the operator admits the key" {
    demo_join
}

@test "the customer launches Debian on the closed node, and logs in" {
    local disk

    disk=$("$TOP_SRCDIR/guest/build-cloud-image" "$TOP_BUILDDIR/tests/guest/cloud")
    mirror_make "$demo_files/mirror" "$disk"
    [ "$(next_step 1)" = 'tccpctl vm launch debian-12 --name web' ]
    [ "$(next_step 2)" = 'tccpctl vm ssh web' ]
    demo_as_customer <<<"$(next_step 1)"
    run -0 demo_as_customer <<<"$(next_step 2) <<<'echo \$USER@\$HOSTNAME'"
    [ "${lines[-1]}" = debian@web ]
    demo_as_customer <<<'tccpctl vm proof get web -o json' | jq -e .host_profile
}

@test "the customer's page shows the VM" {
    demo_as_customer <<<"$(next_step 3) & echo \$! >~/web.pid" >"$BATS_TEST_TMPDIR/web.log" 2>&1
    run wait_until 120 page_shows_web
    kill "$(<"$demo_files/home/web.pid")"
    cat "$BATS_TEST_TMPDIR/web.log"
    [ "$status" = 0 ]
}

@test "the customer launches a VM with a share by the printed commands" {
    local commands

    commands=$(demo_commands 'For a VM that the coordinator alone cannot open')
    run -0 demo_as_customer <<<"trap 'kill %1' EXIT"$'\n'"$commands"
    [[ $output == *"the coordinator alone cannot open this VM"* ]]
    demo_as_customer <<<'tccpctl vm stop vault --force --yes'
}

@test "the plain demo starts beside the closed hosts, and leaves them running" {
    demo_as_customer <<<'tccpctl vm stop web --force --yes'
    "$TOP_SRCDIR/quickstart" 3>&-
    "$TOP_SRCDIR/quickstart" status | grep '^tc1  *running'
    demo_as_customer <<<'tccpctl vm start web'
}

@test "stop ends both demos, and leaves no process, interface or route behind" {
    demo_stops_cleanly
    refute pgrep -f "$TCCP_DEV/"
}

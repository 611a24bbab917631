# What the tests of booted closed hosts load.
# shellcheck shell=bash disable=SC2154  # closed_enter sets members and nodes

bats_require_minimum_version 1.5.0
# The drives do not belong in /dev/shm.
TCCP_TEST_TMP=${TCCP_TEST_TMP:-/tmp}
# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
# shellcheck source=demo/store_server.sh
. "$TOP_SRCDIR/demo/store_server.sh"
# shellcheck source=demo/closed.sh
. "$TOP_SRCDIR/demo/closed.sh"

# closed_begin MEMBERS NODES, for setup_file.
closed_begin()
{
    perimeter_begin
    [ "$(id -u)" = 0 ] || return 0
    outside "$TOP_SRCDIR/guest/build-guest" "$programs/guest/demo"
    closed_site "$@"
}

# closed_release_build COMMIT, for setup_file: builds that release with the programs that its images need.
closed_release_build()
{
    local release=$TOP_BUILDDIR/releases/$1 status=0

    "$TOP_SRCDIR/build-aux/build-release" "$1" "$release" || status=$?
    [ "$status" != 77 ] || skip "the git history does not reach release $1"
    [ "$status" = 0 ]
    flock "$release/lock" env -u MAKEFLAGS -u MAKELEVEL make -s -C "$release/build" TCCP_WARNINGS=-w \
        appliance/init/{early-init,tccp-init} appliance/host/tccp-host
}

setup()
{
    [ "$(id -u)" = 0 ] || skip "only root can make the hosts' network"
    if [ -e "$perimeter/failed" ]; then
        echo "an earlier test has failed, and this one builds on it"
        return 1
    fi
    closed_enter
}

teardown()
{
    if [ -z "${BATS_TEST_COMPLETED:-}" ] && [ ! -e "$perimeter/failed" ]; then
        touch "$perimeter/failed"
        # shellcheck disable=SC2086  # lists of names
        logs $members $nodes
    fi
}

teardown_file()
{
    perimeter_finish
}

# vm_says VM FILTER: whether the operator's view of it satisfies the filter.
vm_says()
{
    [ "$(tccpctl vm get "$1" -o json | jq "$2")" = true ]
}

# The demo guest keeps its count on its disk. So one that starts above 0 has found its disk.
guest_has_its_disk()
{
    closed_eventually closed_guest_shows "$1" 'counting from [1-9]'
}

# A guest under nested emulation takes all of its host's time, so tests stop it when they can.
vm_stop()
{
    carol vm stop "$1" --force --yes --wait --timeout 10m
}

vm_start()
{
    closed_eventually carol vm start "$1" --if-needed --wait --timeout 10m
}

# With TCCP_TPM_DELAY_MS, each host's TPM takes that long for each command.
if [ -n "${TCCP_TPM_DELAY_MS:-}" ]; then
    closed_tpm_relay() {
        rm -f "$3"
        echo "$TCCP_TPM_DELAY_MS" >"$3.delay"
        process_end "$1-relay"
        process_start "$1-relay" "$TOP_SRCDIR/tests/support/tools/slow_tpm.py" qemu "$3" "$2"
        wait_until 30 [ -S "$3" ]
    }
fi

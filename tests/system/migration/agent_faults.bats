#!/usr/bin/env bats
# An agent is killed at each message that it sends on its host, while it migrates, suspends or resumes a VM. These steps
# are too short for suspend_faults.bats, which follows the log. tests/system/migration/agent_fault_runs says what has to
# hold.
#
# TCCP_SEED is the number of the first message.
# Each test can run alone.

load_support()
{
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=15s
    perimeter_accelerator=tcg
}

# recorder_seal IMAGE OPTION...
recorder_seal()
{
    "$TOP_SRCDIR/tests/guest/build-recorder" "$1.raw" "${@:2}"
    perimeter_step customer image seal "$1.raw" --format raw --out "$1" --vcpu 1 --memory 16M
}

setup_file()
{
    load_support
    [ "$(id -u)" = 0 ] || return 0
    cluster_with_launchers 896000
    customer_user_make
    recorder_seal "$perimeter/image" --tpm
    recorder_seal "$perimeter/image-without-tpm"
}

teardown_file()
{
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup()
{
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
}

runs()
{
    "$TOP_SRCDIR/tests/system/migration/agent_fault_runs" "$@" | sed -u 's/^/# /' >&3
    return "${PIPESTATUS[0]}"
}

@test "an ephemeral VM survives the death of the agent at its migration's destination" {
    runs ephemeral migrate other-agent
}

@test "a VM survives the death of the agent that suspends it" {
    runs shared suspend agent
}

@test "a VM survives the death of the agent that resumes it" {
    runs shared resume agent
}

@test "a VM with a shared disk survives the death of the agent at its migration's source" {
    runs shared migrate agent
}

@test "a VM with a local disk survives the death of the agent at its migration's destination" {
    nodes_share no
    runs local migrate other-agent
}

# Makes bats record a stack trace when a command fails, and not before every command. Sourced by bats tests.
#
# The trace costs far more than most commands, and a tenth of all the processor time of the system tests. bats has no
# option for this, so its functions are replaced. Versions that were not tried keep their own.
# shellcheck shell=bash disable=SC2034  # bats reads the variables

if [[ ${BATS_VERSION:-} == 1.8.* && ${BATS_TRACE_LEVEL:-0} == 0 ]]; then
    # bats calls this before the first command of a test, of setup_file and of teardown_file.
    bats_debug_trap()
    {
        set +T
        trap - DEBUG
    }

    bats_error_trap()
    {
        bats_check_status_from_trap
        [ -n "$BATS_DEBUG_LAST_STACK_TRACE_IS_VALID" ] || bats_capture_stack_trace
        BATS_DEBUG_LAST_STACK_TRACE_IS_VALID=1
    }
fi

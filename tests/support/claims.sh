# Claims that fail where nothing could be seen: sourced by tests of bats.
# shellcheck shell=bash

# shellcheck source=tests/support/tracing.sh
. "${TOP_SRCDIR:?}/tests/support/tracing.sh"

# The command says no: it ends with 1. Anything else is no answer (a file to search that is not there, a command that does
# not exist), and fails. (bats does not notice `! command` unless it comes last.)
refute()
{
    local status=0

    "$@" || status=$?
    [ "$status" = 1 ] || {
        printf 'refute: %s: ended with %s\n' "$*" "$status" >&2
        return 1
    }
}

# A folder that is there, and holds nothing.
# The mark of a storage directory does not count.
is_empty()
{
    [ -d "$1" ] && [ -z "$(ls -A -I '.tccp-*' "$1")" ]
}

# For repetitions and variations. A case that tests/claims names must not use it.
only_with_all()
{
    [ "${TCCP_CHECK_LEVEL:-normal}" = all ] || skip "with --all"
}

# A proof depends only on its model, so an unchanged one need not run again (ADR 201). Sourced by bash.
# shellcheck shell=bash

top=$(cd "${BASH_SOURCE[0]%/*}/../.." && pwd)
# shellcheck source=build-aux/build.sh
. "$top/build-aux/build.sh"

# is_unchanged NAME...: whether a plain ./check may rely on an earlier run for these files of this directory.
is_unchanged()
{
    [ -z "$(printf 'tests/formal/%s\n' "$@" | build_files_to_lint)" ]
}

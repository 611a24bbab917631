#!/bin/bash
# This core answers the commands of each earlier release exactly as that release did (README.md).
set -uo pipefail

top=${TOP_SRCDIR:?}
steps=$(mktemp)
trap 'rm -f "$steps"' EXIT
count=0

# agrees TITLE COMMAND...: one case, for the steps that the command prints.
agrees()
{
    local result=ok skipped=''

    { "${@:2}" >"$steps" && "${TOP_BUILDDIR:?}/tests/replay/replay" "$steps"; } 2>&1 | sed 's/^/#   /'
    case $? in
    0) ;;
    77) skipped=' # SKIP the git history does not reach it' ;;
    *) result='not ok' ;;
    esac
    printf '%s %d - %s%s\n' "$result" $((++count)) "$1" "$skipped"
}

mapfile -t releases <"$top/tests/support/releases"
agrees "the last release's sample leads to the same states" xz -dc "$top/tests/vectors/core/${releases[-1]}.steps.xz"
if [ "${TCCP_CHECK_LEVEL:-}" = all ]; then
    for release in "${releases[@]}"; do
        agrees "the tests of release $release lead to the same states" \
            "$top/tests/replay/record" "$release" "$TOP_BUILDDIR/releases/$release" 100
    done
fi
printf '1..%d\n' $count

#!/bin/bash
# Runs upgrade.bats once for each release but the last, which that file tests by default. Each release is one case here.
set -uo pipefail

top=${TOP_SRCDIR:?}
count=0

for release in $(head -n -1 "$top/tests/support/releases"); do
    count=$((count + 1))
    result=ok
    TCCP_RELEASE=$release "$top/tests/support/run-bats" --tap "$top/tests/system/operations/upgrade.bats" 2>&1 |
        sed 's/^/#   /' ||
        result='not ok'
    skipped=' # SKIP the git history does not reach it'
    [ "$result" = ok ] && [ ! -e "${TOP_BUILDDIR:?}/releases/$release/done" ] || skipped=
    printf '%s %d - an upgrade from release %s loses nothing%s\n' "$result" $count "$release" "$skipped"
done
printf '1..%d\n' $count

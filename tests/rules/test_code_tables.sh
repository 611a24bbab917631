#!/bin/bash
# The manual's lists of refusal codes and problem codes match the source code.
set -uo pipefail

top=${TOP_SRCDIR:?}
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
count=0

# check CLAIM COMMAND...
check()
{
    local claim=$1 printed

    shift
    count=$((count + 1))
    if printed=$("$@" 2>&1); then
        printf 'ok %d - %s\n' $count "$claim"
    else
        printf 'not ok %d - %s\n' $count "$claim"
        printf '%s\n' "$printed" | head -n 40 | sed 's/^/#   /'
    fi
}

# has_entries PAGE NUMBER: guards against a generator that skips what it does not understand.
has_entries()
{
    [ "$(sed '/^## /q' "$scratch/$1" | grep -c '^- ')" = "$2" ]
}

# These are written out in the generator.
has_client_problems()
{
    local code

    for code in $(grep -rhoP 'problem = \{\.code = "\K[a-z-]+' "$top/cli"); do
        grep -qF "**\`$code\`**" "$scratch/problem-codes.md" || {
            printf '%s is missing\n' "$code"
            return 1
        }
    done
}

check "the lists can be generated" "$top/build-aux/code-tables" "$scratch"
for page in refusal-codes.md problem-codes.md; do
    check "$page is up to date (if not, run build-aux/code-tables)" diff "$top/docs/reference/$page" "$scratch/$page"
done
check "every refusal is listed" has_entries refusal-codes.md \
    "$(grep '^ *X(' "$top/lib/base/refusal.h" | grep -vc 'X(NONE,')"
check "every problem is listed" has_entries problem-codes.md \
    "$(grep -c '^ *tell(' "$top/lib/protocol/cluster/problems.c")"
check "the problems that tccpctl adds are listed" has_client_problems
printf '1..%d\n' $count

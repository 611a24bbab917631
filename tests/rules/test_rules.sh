#!/bin/bash
# The rules of the architecture, applied to this tree (rules.sh has them).
set -uo pipefail

top=${TOP_SRCDIR:?}
built=${TOP_BUILDDIR:?}
# shellcheck source=tests/rules/rules.sh
. "$top/tests/rules/rules.sh"

# A rule about what is not there holds for ever.
rule_the_rules_name_what_exists()
{
    local path

    for path in $(awk '{ $1 = ""; print }' <<<"$DOORS"); do
        compgen -G "$top/$path*" >/dev/null || printf '%s: a door that is not there\n' "$path"
    done
    for path in $PURE_LIBRARIES $SANS_IO_LIBRARIES $LAUNCHER; do
        [ -f "$built/$path" ] || printf '%s: not built\n' "$path"
    done
    sizes_missing
}

# Most rules start from one of these lists, so each is made only once.
lists=$(mktemp -d)
trap 'rm -rf "$lists"' EXIT
for list in sources texts includes symbols; do
    "$list" >"$lists/$list"
    eval "$list() { cat \"\$lists/$list\"; }"
done

count=0
for rule in $(declare -F | awk '{print $3}' | grep '^rule_'); do
    count=$((count + 1))
    violations=$($rule)
    if [ -z "$violations" ]; then
        printf 'ok %d - %s\n' $count "${rule#rule_}"
    else
        printf 'not ok %d - %s\n' $count "${rule#rule_}"
        printf '%s\n' "$violations" | head -n 40 | sed 's/^/#   /'
    fi
done
printf '1..%d\n' $count

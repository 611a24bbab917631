#!/bin/bash
# Every numbered check in the protocol pages has a test, and every test that checks.md lists exists.
set -uo pipefail
export LC_ALL=C

LIST=tests/protocol/checks.md
count=0

# These functions read the tree in the current directory.
documented_checks()
{
    sed -nE 's/^- \*\*([A-Z]+-[0-9]+)\.\*\*.*/\1/p' docs/internals/*protocol.md | sort
}

# Prints "CHECK TEST" for each line of the list.
listed_tests()
{
    sed -nE 's/^- ([A-Z]+-[0-9]+) .(.*).$/\1 \2/p' "$LIST"
}

existing_tests()
{
    find tests -type f \( -name '*.c' -o -name '*.bats' \) -exec sed -nE \
        -e 's/^(LONG_TEST|TEST|TEST_WITH)\(([a-z0-9_]+)[,)].*/\2/p' \
        -e 's/^@test "(.*)" \{$/\1/p' {} + | sort -u
}

violations()
{
    [ -n "$(documented_checks)" ] || echo "the pages have no numbered checks"
    documented_checks | uniq -d | sed 's/$/ is the number of two checks/'
    comm -23 <(documented_checks | uniq) <(listed_tests | cut -d' ' -f1 | sort -u) |
        sed 's/$/ has no test/'
    comm -13 <(documented_checks) <(listed_tests | cut -d' ' -f1 | sort -u) |
        sed 's/$/ is in no page/'
    comm -23 <(listed_tests | cut -d' ' -f2- | sort -u) <(existing_tests) |
        sed 's/^/no test is named /'
}

# expect CLAIM TREE VIOLATIONS
expect()
{
    local found

    found=$(cd "$2" && violations) || found+=" (the tree cannot be read)"
    count=$((count + 1))
    if [ "$found" = "$3" ]; then
        printf 'ok %d - %s\n' "$count" "$1"
    else
        printf 'not ok %d - %s\n' "$count" "$1"
        printf '%s\n' "${found:-nothing was reported}" "(see $LIST)" | sed 's/^/#   /'
    fi
}

expect every_check_has_a_test_that_exists "${TOP_SRCDIR:?}" ""

# A small tree shows that each kind of mistake is reported.
scratch=$(mktemp -d) || exit 1
trap 'rm -rf "$scratch"' EXIT
mkdir -p "$scratch/docs/internals" "$scratch/tests/protocol"
printf 'TEST(in_c)\n/* only_in_a_comment */\n' >"$scratch/tests/test_one.c"
printf '@test "in bats" {\n}\n' >"$scratch/tests/one.bats"

# small_tree "CHECK..." LINE...: a page with these checks, and a list with these lines.
small_tree()
{
    tr ' ' '\n' <<<"$1" | sed 's/.*/- **&.** Text./' >"$scratch/docs/internals/protocol.md"
    shift
    printf -- '- %s\n' "$@" | tr "'" '`' >"$scratch/$LIST"
}

small_tree "A-1 A-2" "A-1 'in_c'" "A-2 'in bats'"
expect tests_in_c_and_in_bats_are_found "$scratch" ""
small_tree "A-1 A-2" "A-1 'in_c'"
expect a_check_without_a_test_is_reported "$scratch" "A-2 has no test"
small_tree "A-1" "A-1 'in_c'" "A-1 'only_in_a_comment'"
expect a_test_that_is_gone_is_reported "$scratch" "no test is named only_in_a_comment"
small_tree "A-1" "A-1 'in_c'" "A-2 'in_c'"
expect a_check_that_is_gone_is_reported "$scratch" "A-2 is in no page"
small_tree "A-1 A-1" "A-1 'in_c'"
expect a_number_that_is_used_twice_is_reported "$scratch" "A-1 is the number of two checks"
small_tree ""
expect pages_without_checks_are_reported "$scratch" "the pages have no numbered checks"

printf '1..%d\n' "$count"

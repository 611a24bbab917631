# Which test programs ./check builds and runs, from tests/plan.sh and the names on its command line. Sourced by bash.
# shellcheck shell=bash disable=SC2154,SC2034  # the plan, top and build are the caller's, and so are the results

# Patterns of the test programs that the user has named. Without any, all are wanted.
selected=()

# matching PATTERN...: prints the input's lines that match, in the order of the patterns. A pattern is a shell pattern
# for a program's path, for a directory above it, or for its name with or without the extension.
matching()
{
    local pattern program programs

    mapfile -t programs
    for pattern in "$@"; do
        for program in "${programs[@]}"; do
            # shellcheck disable=SC2053  # it is a pattern
            if [[ /$program == */$pattern || ${program%.*} == */$pattern || $program == ${pattern%/}/* ]]; then
                printf '%s\n' "$program"
            fi
        done
    done | awk 'NF && !seen[$0]++'
}

# without PATTERN...: prints the other lines.
without()
{
    local programs

    programs=$(cat)
    grep -vxFf <(echo && matching "$@" <<<"$programs") <<<"$programs"
}

# Prints the input's lines that the user wants to run, in their order.
only_selected()
{
    local programs

    programs=$(cat)
    grep -xFf <(matching "${selected[@]:-*}" <<<"$programs") <<<"$programs"
}

# Drops the programs that a whole run leaves to --extended.
without_extended()
{
    if [ ${#selected[@]} = 0 ]; then
        without "${extended_tests[@]}"
    else
        cat
    fi
}

# list tests|long-tests|test-programs
list()
{
    make -C "$build" -s "list-$1"
}

# all_selected_are_among PROGRAM...: a program that the user has named must not be left out silently.
all_selected_are_among()
{
    local pattern

    for pattern in "${selected[@]}"; do
        [ -z "$(printf '%s\n' "$@" | matching "$pattern")" ] || continue
        if [ -n "$(list tests | matching "$pattern")" ] && [ "$level" = all ]; then
            fail "${pattern@Q} is not in these parts; ./check --all ${pattern@Q} finds its part"
        elif [ -n "$(list tests | matching "$pattern")" ]; then
            fail "${pattern@Q} belongs to a longer run; ./check --all ${pattern@Q} runs only that"
        else
            fail "${pattern@Q} is not a test program; make -sC ${build@Q} list-tests shows them"
        fi
        return 1
    done
}

# Prints what may be a test program, before anything is built: the files that exist or are named in makefiles.
candidates()
(
    cd "$top" || exit
    find tests fuzz \( -name corpus -o -name vectors -o -name durations \) -prune -o -type f -print 2>/dev/null |
        sed 's/\.c$//'
    grep -rhoE --include=local.mk 'tests/[a-z0-9_/]+' tests
)

selected_must_be_sanitized()
{
    local pattern

    for pattern in "${selected[@]}"; do
        [ -n "$(candidates | matching "$pattern" | matching "${sanitized_tests[@]}")" ] ||
            usage_error "${pattern@Q} does not run under sanitizers; sanitized_tests in tests/plan.sh lists what does"
    done
}

# Refuses a misspelled name at once.
selected_must_exist()
{
    local files pattern name similar

    files=$(candidates)
    for pattern in "${selected[@]}"; do
        [ -z "$(matching "$pattern" <<<"$files")" ] || continue
        [[ $pattern != @(fast|all|extended|sanitize|list|help) ]] || usage_error "did you mean --$pattern?"
        name=${pattern##*/}
        name=${name#test_}
        similar=$(grep -E '/test_[^/]*$|\.bats$' <<<"$files" | sed 's|.*/||; s/\..*//' | sort -u |
            grep -iF -- "${name:0:6}" | head -n 5 | xargs)
        usage_error "no test program matches ${pattern@Q}${similar:+; similar names are $similar}"
    done
}

# Reads the lists from the built tree, once, because make takes half a second for each.
select_begin()
{
    all_tests=$(list tests)
    short_tests=$(grep -vxFf <(list long-tests) <<<"$all_tests")
    test_programs=$(list test-programs)
}

# programs_for TEST...: prints those of the tests that have to be compiled, and the tools that any test may use.
programs_for()
{
    grep -xFf <(printf '%s\n' "$@") <<<"$test_programs"
    matching 'tests/support/*' <<<"$test_programs"
}

# Sets `plain` to the tests of --fast, and `plain_programs` to what must be built for them.
select_fast()
{
    select_begin
    mapfile -t plain < <(matching "${fast_tests[@]}" <<<"$short_tests" | only_selected)
    mapfile -t plain_programs < <(programs_for "${plain[@]}")
    all_selected_are_among "${plain[@]}"
}

# Prints the tests that are built while the others run. Without the sanitizers, those are only the unit tests.
deferred_tests()
{
    if [ "$deferred_kind" = sanitize ]; then
        matching "${sanitized_tests[@]}" <<<"$short_tests"
    else
        matching "${sanitized_tests[@]}" <<<"$short_tests" | without "${memory_tests[@]}" |
            grep -xFf <(matching "${unit_tests[@]}" <<<"$short_tests")
    fi
}

# The same as select_fast for a plain ./check. It also sets `deferred` and `deferred_programs`.
select_normal()
{
    select_begin
    mapfile -t plain < <({
        grep -vxFf <(deferred_tests) <<<"$short_tests" | without "${unit_tests[@]}" | matching "${first_tests[@]}" '*'
        matching "${memory_tests[@]}" <<<"$all_tests"
    } | only_selected | without_extended)
    mapfile -t plain_programs < <({
        without "${unit_tests[@]}" <<<"$test_programs"
        matching "${memory_tests[@]}" <<<"$all_tests"
    } | without_other_tests "${plain[@]}")
    mapfile -t deferred < <(deferred_tests | only_selected)
    mapfile -t deferred_programs < <(programs_for "${deferred[@]}")
    all_selected_are_among "${plain[@]}" "${deferred[@]}"
}

# without_other_tests TEST...: if the user has named programs, drops all other tests from the input. A whole run builds
# even the tests that it does not run, to show that they compile.
without_other_tests()
{
    if [ ${#selected[@]} = 0 ]; then
        cat
    else
        grep -vxFf <(without "$@" <<<"$all_tests")
    fi
}

selected_need_the_release()
{
    (cd "$top" && grep -qs releases "${plain[@]}" "${deferred[@]}")
}

#!/bin/bash
# test_protocols.sh [MODEL...]: has SPASS decide every claim in the comments of the models. README.md explains them.
set -uo pipefail
export LC_ALL=C

here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/formal/unchanged.sh
. "$here/unchanged.sh"
count=0
existing_tests=$(grep -rhE --include='*.c' --include='*.bats' '^([A-Z_]*TEST[A-Z_]*\(|@test )' "$here/.." |
    sed -nE -e 's/^[A-Z_]+\(([a-z0-9_]+)[,)].*/\1/p' -e 's/^@test "(.*)" \{$/\1/p' | sort -u)

# result CLAIM PROBLEMS
result()
{
    count=$((count + 1))
    if [ -z "$2" ]; then
        printf 'ok %d - %s\n' $count "$1"
    else
        printf 'not ok %d - %s\n#   %s\n' $count "$1" "${2//$'\n'/$'\n#   '}"
    fi
}

# expect ANSWER CLAIM MODEL GOAL [CHECK]: a time-out or an error is neither of SPASS's two answers.
expect()
{
    local printed

    if printed=$("$here/prove" "${@:3}" 2>&1) && [[ $printed == *"SPASS beiseite: $1 found."* ]]; then
        result "${3##*/}: $2" ''
    else
        result "${3##*/}: $2" "expected \"$1 found\" from: $here/prove ${*:3}"$'\n'"$(head -n 5 <<<"$printed")"
    fi
}

# names PATTERN MODEL: the names that follow the pattern.
names()
{
    grep -oP "$1\\K[a-z_]+" "$2" | sort -u
}

# Prints whatever would let a model pass without showing anything.
omissions()
{
    grep -qx '% possible: honest_run' "$1" || echo "there is no honest run"
    comm -3 <(names 'without\(' "$1") <(names '^% check: ' "$1") | sed 's/$/ needs both a rule and a comment/'
    comm -3 <(names 'goal\(' "$1") <(names '^% (possible|impossible|gap): ' "$1") |
        sed 's/$/ needs both a rule and a comment/'
    comm -3 <(names '^% impossible: ' "$1") <(names '^% check: \w+ prevents ' "$1") |
        sed 's/$/ must be both impossible and prevented by a check/'
    awk 'check && !/^% test: / { print check " names no test" } { check = /^% check: / ? $3 : "" }' "$1"
    sed -n 's/^% test: //p' "$1" | sort -u | comm -23 - <(echo "$existing_tests") | sed 's/^/no test is named /'
}

[ $# != 0 ] || set -- "$here"/*.p
for model; do
    result "${model##*/}: every check has a variant and a test that exists" "$(omissions "$model" 2>&1)"
    if is_unchanged "${model##*/}" operator.ax tpm.ax prove; then
        result "${model##*/}: its claims hold # SKIP unchanged since the release" ''
        continue
    fi
    while read -r _ kind name _ goal; do
        case $kind in
        possible:) expect Proof "$name is possible" "$model" "$name" ;;
        gap:) expect Proof "$name is a known gap" "$model" "$name" ;;
        impossible:) expect Completion "$name is impossible" "$model" "$name" ;;
        check:) expect Proof "without $name, $goal" "$model" "$goal" "$name" ;;
        esac
    done < <(grep '^% ' "$model")
done
printf '1..%d\n' $count

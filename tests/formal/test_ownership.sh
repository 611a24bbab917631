#!/bin/bash
# Runs spin over ownership.pml: with all rules every claim holds; without any one of them, one is broken.
# TCCP_CHECK_LEVEL=all explores larger bounds (8 million states, 1 GB of memory).
set -uo pipefail

model=${TOP_SRCDIR:?}/tests/formal/ownership.pml
# shellcheck source=tests/formal/unchanged.sh
. "$TOP_SRCDIR/tests/formal/unchanged.sh"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
count=0
# Compressed states take twice as long. The smaller bounds need 0.5 GB without that.
compression=()
[ "${TCCP_CHECK_LEVEL:-normal}" != all ] || compression=(-DCOLLAPSE)

# verify OPTIMIZATION NAME [-D...]: prints what spin's verifier says.
verify()
{
    local optimization=$1 folder=$scratch/$2

    shift 2
    mkdir -p "$folder" && cd "$folder" && spin -a "$@" "$model" 2>&1 &&
        gcc -w "$optimization" -DSAFETY "${compression[@]}" -o pan pan.c 2>&1 && ./pan -m200000 2>&1
}

result()
{
    count=$((count + 1))
    printf '%s %d - %s\n' "$1" $count "$2"
    [ "$1" = ok ] || printf '%s\n' "$3" | tail -n 20 | sed 's/^/#   /'
}

# holds CLAIM PRINTED
holds()
{
    local claim=$1 printed=$2

    if grep -q 'errors: 0' <<<"$printed" && ! grep -qE 'max search depth too small|out of memory' <<<"$printed"; then
        result ok "$claim"
    else
        result 'not ok' "$claim" "$printed"
    fi
}

# A model in which something never happens proves nothing about it.
reaches_everything()
{
    local printed=$1

    if grep -qE '\(0 of [0-9]+ states\)' <<<"$printed"; then
        result ok every_step_of_the_model_happens
    else
        result 'not ok' every_step_of_the_model_happens "$printed"
    fi
}

# A fault is found sooner than the verifier is optimized.
breaks()
{
    local claim=$1 violated=$2 printed

    shift 2
    printed=$(verify -O0 "$@")
    if grep -q 'errors: 1' <<<"$printed" && grep 'assertion violated' <<<"$printed" | grep -qF "$violated"; then
        result ok "$claim"
    else
        result 'not ok' "$claim" "$printed"
    fi
}

two_run='(copy[0]==3)&&(copy[1]==3)'
vm_lost='(copy[0]>=2)||(copy[1]>=2)'

withdrawals=(-DRESTARTS_MAX=1)
if [ "${TCCP_CHECK_LEVEL:-normal}" = all ]; then
    holds the_vm_runs_exactly_once "$(verify -O2 all -DWITHDRAWALS_MAX=0)"
else
    withdrawals+=(-DMIGRATIONS_MAX=1)
fi
if is_unchanged ownership.pml; then
    result ok 'a_withdrawn_grant_serves_no_more # SKIP unchanged since the release'
else
    withdrawn=$(verify -O2 withdrawn "${withdrawals[@]}")
    holds a_withdrawn_grant_serves_no_more "$withdrawn"
    reaches_everything "$withdrawn"
fi
breaks without_generations_two_copies_run "$two_run" a -DWITHOUT_A
breaks a_source_that_resumes_by_itself_makes_two_copies "$two_run" b -DWITHOUT_B
breaks a_losing_copy_destroyed_too_early_loses_the_vm "$vm_lost" c -DWITHOUT_C
breaks a_renewal_that_revives_an_expired_lease_makes_two_copies "$two_run" d -DWITHOUT_D
breaks a_withdrawal_without_a_new_generation_is_undone_by_an_old_grant '(paused&&heeded)' w -DWITHOUT_W
breaks without_deadlines_in_the_launcher_two_copies_run "$two_run" e -DWITHOUT_E
printf '1..%d\n' $count

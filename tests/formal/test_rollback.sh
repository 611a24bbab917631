#!/bin/bash
# Runs spin over rollback.pml: with all rules no loss is silent, and without any one of them a loss is.
set -euo pipefail

model=$(realpath "${TOP_SRCDIR:?}/tests/formal/rollback.pml")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
spin -a "$model" >&2
gcc -w -O1 -DSAFETY -DNOREDUCE -o pan pan.c

# The position of a claim is the number of the rule that it leaves out.
claims=(
    a_confirmed_entry_survives_or_the_log_says_that_it_may_be_lost
    trusting_a_log_after_a_crash_hides_a_loss
    a_stop_mark_that_does_not_cover_the_log_hides_a_loss
    a_stop_mark_that_outlasts_a_start_hides_a_loss
    trusting_a_truncated_log_hides_a_loss
    trusting_a_follower_that_has_not_caught_up_hides_a_loss
    catching_up_with_an_unchecked_leader_hides_a_loss
    counting_a_follower_with_another_log_hides_a_loss
    counting_less_than_a_majority_hides_a_loss
)
for rule in "${!claims[@]}"; do
    expected='assertion violated'
    [ "$rule" != 0 ] || expected='errors: 0'
    WITHOUT=$rule ./pan -n -w22 >printed 2>&1 || true
    if grep -q "$expected" printed && ! grep -qE 'depth too small|out of memory' printed; then
        echo "ok $((rule + 1)) - ${claims[rule]}"
    else
        echo "not ok $((rule + 1)) - ${claims[rule]}"
        sed 's/^/#   /' printed
    fi
done
echo "1..${#claims[@]}"

#!/bin/bash
# Runs spin over inventory.pml: with all rules the key holders' claims hold, and without any one of them they do not.
set -euo pipefail

model=$(realpath "${TOP_SRCDIR:?}/tests/formal/inventory.pml")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
versions=3
[ "${TCCP_CHECK_LEVEL:-}" != all ] || versions=4
spin -DVERSIONS=$versions -a "$model" >&2
gcc -w -O1 -DSAFETY -DNOREDUCE -o pan pan.c

unseen='assertion violated.*shown'
returned='assertion violated.*is_withdrawn'

# The position of a claim is the number of the rule that it leaves out. The pattern says which assertion must fail.
claims=(
    'errors: 0|signers_see_all_that_can_boot_and_nothing_withdrawn_returns_without_a_restore'
    "$unseen|remembering_checked_policies_hides_an_image"
    "$unseen|unchecked_firmware_pcrs_admit_a_driver"
    "$unseen|unchecked_tpms_admit_the_operators_own"
    "$unseen|comparing_with_the_operators_manifest_hides_a_change"
    "$returned|an_image_returns_if_withdrawals_are_not_recorded"
    "$returned|an_image_returns_if_building_it_again_restores_it"
    "$returned|an_image_returns_with_a_minority_threshold"
    "$returned|an_image_returns_if_a_key_signs_two_manifests_of_a_version"
    "$returned|an_image_returns_through_a_key_that_skipped_its_withdrawal"
    "$returned|an_image_returns_after_a_forged_predecessor"
    "$returned|an_image_returns_after_an_outdated_predecessor"
    "$returned|an_image_returns_if_its_withdrawal_has_a_lower_version_than_a_withheld_manifest"
    "$returned|a_restored_image_can_return"
)
for rule in "${!claims[@]}"; do
    WITHOUT=$rule ./pan -n -w20 >printed 2>&1 || true
    if grep -q "${claims[rule]%|*}" printed && ! grep -qE 'depth too small|out of memory' printed; then
        echo "ok $((rule + 1)) - ${claims[rule]#*|}"
    else
        echo "not ok $((rule + 1)) - ${claims[rule]#*|}"
        sed 's/^/#   /' printed
    fi
done
echo "1..${#claims[@]}"

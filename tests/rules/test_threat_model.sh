#!/bin/bash
# Every row under "What the operator supplies" in the threat model names test files, and each of them exists.
set -euo pipefail

cd "${TOP_SRCDIR:?}"
files=$(find tests fuzz -type f \( -name '*.bats' -o -name 'test_*' -o -name 'fuzz_*.c' \) -printf '/%f/')
rows=$(sed -n '/^## What the operator supplies/,/^## /p' docs/reference/threat-model.md | grep -P '^\| (?!Value \|)')
number=0

while IFS='|' read -r _ value _ tests; do
    read -ra names <<<"${tests//[\`,|]/}"
    for name in "${names[@]:-none}"; do
        [[ $files == *"/$name/"* ]] || printf 'not '
        echo "ok $((++number)) -${value}has the test $name"
    done
done <<<"$rows"
echo "1..$number"

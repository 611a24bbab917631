#!/bin/bash
# Every row under "What the operator supplies" in the threat model names test files, and each of them exists.
# The table under "What a false message achieves" covers every message to a node, and each field of its messages.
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

# Prints "MESSAGE FIELD" and "MESSAGE COUNT" for what the table's first column names.
named()
{
    local word message

    sed -n '/^### What a false message achieves/,/^## /p' docs/reference/threat-model.md | cut -s -d'|' -f2 |
        grep -oP '\w+' | while read -r word; do
        if [[ $word == [A-Z]* ]]; then
            message=$word
        else
            echo "$message $word"
        fi
    done
}

fields_of()
{
    sed -n "/^message $1 {/,/^}/p" proto/*.proto | grep -oP '^  [\w ]+ \K\w+(?= = \d)'
}

table=$(named | grep -v '^Message ')
# The kinds that go to the coordinator say so in their comments, except for three. EVIDENCE_GO has no payload.
kinds=$(sed -n '/^enum NodeMessageKind/,/^}/p' proto/node.proto | grep -vP '// to the coordinator(?!.* from it )' |
    grep -oP '^  \K\w+(?= = [1-9])' | grep -vxE 'REGISTER_EVIDENCE|RENEW_EVIDENCE|RESUME|EVIDENCE_GO' |
    sed -E 's/.*/\L&/; s/(^|_)(.)/\U\2/g')

for message in $({ echo "$kinds" && cut -d' ' -f1 <<<"$table"; } | grep -vx Any | sort -u); do
    fields=$(fields_of "$message")
    missing=
    if ! grep -qx "$message $(wc -l <<<"$fields")" <<<"$table"; then
        for field in $fields; do
            grep -qxE "($message|Any) $field" <<<"$table" || missing+=" $field"
        done
    fi
    [ -z "$missing" ] || printf 'not '
    echo "ok $((++number)) - the threat model covers $message ($(wc -l <<<"$fields"))${missing:+, but not$missing}"
done
echo "1..$number"

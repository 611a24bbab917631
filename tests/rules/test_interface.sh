#!/bin/bash
# Every command, option, configuration key and protobuf field of every release still exists. interface/COMMIT.txt lists
# those of one release, in the format that interface/list describes. If a test here fails, restore what was removed.
#
# JSON keys and exit statuses are not compared here. tests/unit/test_released_constants.c covers numeric constants.
set -uo pipefail

top=${TOP_SRCDIR:?}
built=${TOP_BUILDDIR:?}
lists=$top/tests/rules/interface
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
count=0

declare -A daemons=(
    [tcd]=tcd/tcd
    [nodeagent]=nodeagent/nodeagent
    [tccp-launcher]=nodeagent/launcher/tccp-launcher
)
left_out='^$'
if [ -e "$built/web/tccp-web" ]; then
    daemons[tccp-web]=web/tccp-web
else
    left_out='^[a-z]* tccp-\(web\|ec2\) '
fi

# is CLAIM ACTUAL EXPECTED
is()
{
    count=$((count + 1))
    if [ "$2" = "$3" ]; then
        printf 'ok %d - %s\n' $count "$1"
    else
        printf 'not ok %d - %s\n' $count "$1"
        printf '%s\n' "expected:" "$3" "got:" "$2" | head -n 40 | sed 's/^/#   /'
    fi
}

# missing OLD NEW: prints the lines of the list OLD that the list NEW does not honour. Names are not on the wire, so a
# protobuf field or value may be renamed. It may not move to another number, as it does when two are swapped.
missing()
{
    awk '
        { is_wire = $1 == "field" || $1 == "value"; item = is_wire ? $1 " " $2 " " $3 " " $4 : $0 }
        is_new { exists[item]; if (is_wire) number[$2, $5] = $3; next }
        !(item in exists) || (is_wire && ($2, $5) in number && number[$2, $5] != $3)
    ' is_new=1 "$2" is_new=0 "$1" 2>&1
}

# unknown_keys LIST...: prints the keys that the programs themselves reject, whatever their man pages say. A key without
# a value is a syntax error, so no program starts; only the message differs.
unknown_keys()
{
    local program key message

    grep -h '^key ' "$@" | sort -u | while read -r _ program key; do
        # tccp-host does not read its configuration from a file, tccp-site is no program, and tccp-web is optional.
        [ -n "${daemons[$program]:-}" ] || continue
        printf '%s\n' "$key" >"$scratch/conf"
        message=$("$built/${daemons[$program]}" --config "$scratch/conf" 2>&1 </dev/null)
        [[ $message == *"premature end of file"* ]] || printf '%s %s\n' "$program" "$key"
    done
}

is the_interface_can_be_listed "$("$lists/list" "$top" "$built" 2>&1 >"$scratch/now" || echo failed)" ""
while read -r release; do
    is "nothing_of_release_${release}_is_missing" "$(missing "$lists/$release.txt" "$scratch/now" | grep -v "$left_out")" ""
done <"$top/tests/support/releases"
is the_programs_accept_every_released_key "$(unknown_keys "$lists"/*.txt)" ""

# --- the comparison itself ---

# compared OLD NEW: `missing` for two lists that are given as text.
compared()
{
    missing <(printf '%b' "$1") <(printf '%b' "$2")
}

is an_addition_is_allowed "$(compared 'command a\n' 'command a\ncommand b\n')" ""
is a_removal_is_found "$(compared 'command a\ncommand b\n' 'command a\n')" "command b"
is an_empty_list_honours_nothing "$(compared 'command a\n' '')" "command a"
is an_option_that_now_needs_a_value_is_found "$(compared 'option a --b\n' 'option a --b VALUE\n')" "option a --b"
is a_field_may_be_renamed "$(compared 'field M 1 bytes a\n' 'field M 1 bytes b\n')" ""
is a_field_with_another_type_is_found "$(compared 'field M 1 bytes a\n' 'field M 1 bool a\n')" "field M 1 bytes a"
is a_value_with_another_number_is_found "$(compared 'value E 1 - A\n' 'value E 1 - B\nvalue E 2 - A\n')" "value E 1 - A"
is an_unknown_key_is_found "$(unknown_keys <(printf 'key %s colour\n' "${!daemons[@]}") | wc -l)" ${#daemons[@]}

printf '1..%d\n' $count

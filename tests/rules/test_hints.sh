#!/bin/bash
# Every tccpctl command that a message quotes exists, with all its options. The hints of problems and refusals must also
# name each required argument and each option's value, because people paste them.
set -uo pipefail
export LC_ALL=C

top=${TOP_SRCDIR:?}
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
count=0

# quotes FILE...: prints "FILE<tab>TEXT" for each text in backticks in a C string. Adjacent strings are joined.
quotes()
{
    grep -zoHE '/\*([^*]|\*+[^*/])*\*+/|'\''([^'\''\\]|\\.)'\''|("([^"\\]|\\.)*"([[:space:]\\]|PRI[a-z0-9]+)*)+' "$@" |
        tr '\n\0' ' \n' | sed -nE '/^[^:]*:"/{s/"([ \\]|PRI[a-z0-9]+)*"//g; s/\\n/ /g; p}' |
        awk -F '`' '{ for (i = 2; i < NF; i += 2) print substr($1, 1, index($1, ":") - 1) "\t" $i }'
}

# faults STRICT: reads quotes, and prints those that tccpctl would not accept. Its man page comes from its own tables.
faults()
{
    awk -v strict="$1" '
        function fault(why) { print $0 ": " why }
        FILENAME != "-" {
            if ($1 == ".SH") command = ""
            if ($1 == ".SS") {
                command = ""
                for (i = 2; $i ~ /^[a-z-]+$/; i++) known[command = command " " $i]
                for (needs[command] = 0; i <= NF && $i !~ /^(\[|\|)/; i++) needs[command]++
            }
            if ($1 == ".B" && previous == ".TP")
                for (i = 2; $i ~ /^-/; i++) { sub(/,$/, "", $i); has_value[command, $i] = /\\fI/ }
            previous = $0
            next
        }
        {
            n = split(substr($0, index($0, "\t") + 1), word, " ")
            i = 1 + (word[1] == "tccpctl")
            if (i == 1 && !((" " word[1] " " word[2]) in known)) next
            is_help = word[i] == "help" && word[i + 1] ~ /^[a-z]/
            i += is_help
            # A conversion at the end of a word can only add arguments or options.
            for (k = i; k <= n; k++) if (word[k] !~ /^%/) sub(/%.*/, "", word[k])
            for (command = ""; i <= n && (command " " word[i]) in known; i++) command = command " " word[i]
            if (!(command in needs)) {
                if (i <= n && word[i] !~ /^[%A-Z]/) fault("no such command")
                next
            }
            for (given = 0; i <= n; i++) {
                if (word[i] == "--") break
                if (word[i] !~ /^-./) { given++; continue }
                owner = (command, word[i]) in has_value ? command : ""
                if (!((owner, word[i]) in has_value)) fault("no option " word[i])
                else if (has_value[owner, word[i]] && word[i + 1] ~ /^[^-]/) i++
                else if (has_value[owner, word[i]] && strict) fault(word[i] " lacks its value")
            }
            if (strict && !is_help && given < needs[command]) fault("an argument is missing")
        }' "$scratch/man" - 2>&1
}

# is CLAIM ACTUAL EXPECTED
is()
{
    count=$((count + 1))
    if [ "$2" = "$3" ]; then
        printf 'ok %d - %s\n' $count "$1"
    else
        printf 'not ok %d - %s\n' $count "$1"
        printf '%s\n' "$2" | sed 's/^/#   /'
    fi
}

"${TOP_BUILDDIR:?}/cli/tccpctl" help --man | sed 's/\\-/-/g' >"$scratch/man"
cd "$top" || exit
mapfile -t sources < <(grep -rlF --include='*.[ch]' '`' appliance cli lib nodeagent tcd web)
quotes "${sources[@]}" >"$scratch/quotes"

is the_hints_are_found "$(($(grep -c $'\ttccpctl ' "$scratch/quotes") > 300))" 1
is every_quoted_command_exists_with_its_options "$(faults 0 <"$scratch/quotes")" ""
is the_hints_of_problems_and_refusals_are_complete \
    "$(quotes lib/protocol/cluster/problems.c lib/base/refusal.h | faults 1)" ""

cat >"$scratch/bad.c" <<'END'
/* "`tccpctl comment`" */ f('"', "`tccpctl vm start %s --wait` or `tccpctl vm "
  "begin`", "`vm list --every`, `tccpctl vm start`, `tccpctl perimeter show --out`");
END
is each_kind_of_fault_is_found "$(quotes "$scratch/bad.c" | faults 1 | sed 's/.*: //' | paste -sd ,)" \
    "no such command,no option --every,an argument is missing,--out lacks its value"

printf '1..%d\n' $count

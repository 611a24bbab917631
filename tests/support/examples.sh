# Runs the examples of a Markdown page, and compares their output with what the page shows.
#
# An example is a fenced block with the language `console`. A command follows "$ ", and continues after a backslash at
# the end of a line. The lines below it are what it prints, on standard output and standard error together. In them, "…"
# matches any text within a line, a line that is only "…" matches any number of lines, and runs of spaces are equal.
# A command must succeed, unless it ends with the comment "# fails".
# shellcheck shell=bash

# page_blocks LANGUAGE PAGE [HEADING]: prints the blocks in that language, of the page or of the section with that
# heading, without its subsections. Fails if there are none.
page_blocks()
{
    awk -v language="$1" -v heading="${3:-}" '
        /^```/ { is_fenced = !is_fenced; is_wanted = $0 == "```" language; next }
        !is_fenced && sub(/^#+ /, "") { section = $0 }
        is_wanted && (heading == "" || section == heading) { print; found = 1 }
        END { exit !found }' "$2"
}

examples_squeeze()
{
    LC_ALL=C sed -E 's/[ \t]+/ /g; s/ ?\r?$//'
}

# examples_match EXPECTED PRINTED
examples_match()
{
    local line pattern='' printed newline=$'\n'

    printed=$(examples_squeeze <<<"$2")
    while IFS= read -r line; do
        if [ "${line# }" = … ]; then
            pattern+="(.*$newline)?"
        else
            pattern+=${line//…/[^$newline]*}$newline
        fi
    done <<<"$(examples_squeeze <<<"$1" | sed 's/[][\.*^$+?(){}|]/\\&/g')"
    [[ $printed$newline =~ ^$pattern$ ]]
}

# examples_run_one COMMAND EXPECTED [PLACEHOLDER=VALUE...]
# The command sees the variables of this function and of its caller, so their names have a prefix.
examples_run_one()
{
    local example_command=$1 example_pair example_file example_printed example_ended=succeeds example_should=succeeds

    for example_pair in "${@:3}"; do
        example_command=${example_command//"${example_pair%%=*}"/"${example_pair#*=}"}
    done
    [[ $1 != *'# fails' ]] || example_should=fails
    example_file=$(mktemp) || return
    eval "$example_command" </dev/null >"$example_file" 2>&1 || example_ended=fails
    example_printed=$(<"$example_file")
    rm -f "$example_file"
    printf '$ %s\n%s\n' "$example_command" "$example_printed"
    if [ $example_ended != $example_should ]; then
        printf 'This command %s, but the page says that it %s.\n' $example_ended $example_should >&2
        return 1
    fi
    if ! examples_match "$2" "$example_printed"; then
        printf 'The page shows other output:\n%s\n' "$2" >&2
        return 1
    fi
}

# examples_run PAGE HEADING [PLACEHOLDER=VALUE...]: runs the examples of a section, or of the whole page if HEADING is
# empty, and stops at the first that differs. Each PLACEHOLDER in a command is replaced by its VALUE. The commands run
# in the caller's shell, so they can use its functions, and their variables and working directory stay.
examples_run()
{
    local example_text example_line example_commands=() example_outputs=() example_number

    if ! example_text=$(page_blocks console "$1" "$2") || [[ $example_text != '$ '* ]]; then
        printf '%s has no example%s\n' "$1" "${2:+ under \"$2\"}" >&2
        return 1
    fi
    while IFS= read -r example_line; do
        if [[ $example_line == '$ '* ]]; then
            example_commands+=("${example_line#$ }")
            example_outputs+=('')
        elif [[ ${example_commands[-1]} == *\\ ]]; then
            example_commands[-1]+=$'\n'$example_line
        else
            example_outputs[-1]+=$example_line$'\n'
        fi
    done <<<"$example_text"
    for example_number in "${!example_commands[@]}"; do
        examples_run_one "${example_commands[example_number]}" "${example_outputs[example_number]}" "${@:3}" || return
    done
}

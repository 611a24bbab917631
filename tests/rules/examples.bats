#!/usr/bin/env bats
# The comparison of a page's examples with real output notices every difference that the page does not allow.
# shellcheck disable=SC2016  # the examples are expanded when they run

bats_require_minimum_version 1.5.0

setup() {
    # shellcheck source=tests/support/examples.sh
    . "$TOP_SRCDIR/tests/support/examples.sh"
    cd "$BATS_TEST_TMPDIR" || return
}

# example LINE...: runs a page that has one example with these lines.
example() {
    printf '%s\n' '```console' "$@" '```' >page.md
    examples_run page.md ''
}

@test "other output, more output and less output fail" {
    run -1 example '$ echo one' 'two'
    [[ $output == *$'$ echo one\none\nThe page shows other output:\ntwo' ]]
    run -1 example '$ echo one'
    run -1 example '$ echo one >&2'
    run -1 example '$ seq 2' 1
    run -1 example '$ seq 2' 2
    run -1 example '$ seq 2' 1 2 3
    run -1 example '$ echo ab' 'a b'
    run -1 example '$ echo one' two '$ true'
}

@test "an ellipsis in a line does not match the next line, and nothing else is a pattern" {
    run -1 example '$ seq 3' '1…3'
    run -1 example '$ seq 3' 1 … 4
    run -1 example '$ echo 12' … 2
    run -1 example '$ echo abc' 'a.c'
    run -1 example '$ echo abc' 'a*'
    example "\$ echo '[a] (b|c) {1} ^\$ \\ +?*.'" '[a] (b|c) {1} ^$ \ +?*.'
}

@test "a command must fail exactly if the page says so" {
    run -1 example '$ false'
    run -1 example '$ true  # fails'
    example '$ false  # fails'
}

@test "a page or a section without examples fails" {
    run -1 example 'no command'
    example '$ true'
    run -1 examples_run page.md Missing
}

@test "ellipses and runs of spaces match" {
    example "\$ echo 'id   tccp1-abc  ok '" 'id tccp1-…     ok'
    example '$ seq 5' 1 … 5 …
    example '$ true' …
    example '$ echo a; echo; echo b' a '' b '' '$ true'
}

@test "the commands of one section run in the caller's shell, with their placeholders replaced" {
    printf '%s\n' '## One' '```console' '$ false' '```' '## Two' '```sh' '# Comment' false '```' '```console' \
        '$ word=NAME' "\$ echo \"\$word\" \\" '    again' 'a=b again' '```' >page.md
    examples_run page.md Two NAME=a=b
    [ "${word:-}" = a=b ]
}

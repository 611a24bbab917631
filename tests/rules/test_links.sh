#!/bin/bash
# Every relative link in a Markdown file leads to a file that exists, and to a heading that the file has.
set -uo pipefail

top=${TOP_SRCDIR:?}
# shellcheck source=tests/rules/rules.sh
. "$top/tests/rules/rules.sh"

# prose FILE: the file with the lines of its fenced code blocks left empty.
prose()
{
    awk '/^ *```/ { fenced = !fenced; print ""; next } { print fenced ? "" : $0 }' "$1"
}

# anchors FILE: the anchors of its headings, by GitHub's rules. A repeated heading gets a number.
anchors()
{
    prose "$1" | LC_ALL=C awk 'sub(/^#+ +/, "") {
        $0 = tolower($0); gsub(/\]\([^)]*\)/, ""); gsub(/[^a-z0-9_ -]/, ""); gsub(/ /, "-")
        print seen[$0] ? $0 "-" seen[$0] : $0; seen[$0]++
    }'
}

# links FILE: "LINE TARGET" for each relative link, whether it is inline or defines a reference.
links()
{
    # shellcheck disable=SC2016 # the backquotes are Markdown's
    prose "$1" | sed 's/`[^`]*`//g' | grep -noE '\]\([^) ]+|^\[[^]]+\]: +[^ ]+' |
        sed -E 's/:(\]\(|\[[^]]+\]: +)/ /' | grep -vE '^[0-9]+ [a-z]+:'
}

broken_links()
{
    local document line target file

    texts | grep '\.md$' | while read -r document; do
        links "$top/$document" | while read -r line target; do
            file=$top/$document
            [[ $target == '#'* ]] || file=${file%/*}/${target%%#*}
            if [ ! -e "$file" ]; then
                printf '%s:%s: %s: no such file\n' "$document" "$line" "$target"
            elif [[ $target == *'#'* && $file == *.md ]] && ! grep -qxF -- "${target#*#}" <<<"$(anchors "$file")"; then
                printf '%s:%s: %s: no such heading\n' "$document" "$line" "$target"
            fi
        done
    done
}

# expect NUMBER CLAIM EXPECTED: what broken_links prints for the tree $top.
expect()
{
    local printed

    printed=$(broken_links)
    if [ "$printed" = "$3" ]; then
        printf 'ok %d - %s\n' "$1" "$2"
    else
        printf 'not ok %d - %s\n' "$1" "$2"
        printf '%s\n' "$printed" | sed 's/^/#   /'
    fi
}

echo 1..2
expect 1 "no link of this tree is broken" ""

top=$(mktemp -d)
trap 'rm -rf "$top"' EXIT
mkdir "$top/docs"
cat >"$top/docs/page.md" <<'END'
# 2. A VM's `--name`
# 2. A VM's `--name`
```
# Comment [example](gone.md)
```
END
cat >"$top/README.md" <<'END'
[good](docs/page.md#2-a-vms---name) [good](docs/page.md#2-a-vms---name-1) [good](https://example.org/gone.md)
[good](docs/) `[code](gone.md)` [bad](docs/gone.md) [bad](#gone)

[reference]: docs/page.md#comment-example
END
expect 2 "broken links are found, and no others" "README.md:2: docs/gone.md: no such file
README.md:2: #gone: no such heading
README.md:4: docs/page.md#comment-example: no such heading"

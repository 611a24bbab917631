#!/usr/bin/env bats
# The manual builds as a site, and a mistake in it fails that build. Each test can run alone.
# shellcheck disable=SC2016  # the backquotes are Markdown's

bats_require_minimum_version 1.5.0

setup() {
    # shellcheck source=tests/support/claims.sh
    . "$TOP_SRCDIR/tests/support/claims.sh"
    cd "$BATS_TEST_TMPDIR" || return
}

# small_site LINE...: builds a manual whose README has these lines.
small_site() {
    mkdir -p tree/docs
    printf '# Contents\n' >tree/docs/README.md
    printf '%s\n' '# Small' "$@" >tree/README.md
    "$TOP_SRCDIR/build-aux/build-site" --source tree html
}

@test "a link to a missing page fails the build" {
    run -1 small_site '[gone](docs/gone.md)'
    [[ $output == *docs/gone.md*'strict mode'* ]]
    [ ! -e html ]
}

@test "a missing anchor and a picture from the network fail the build" {
    run -1 small_site '[good](docs/README.md#contents) [bad](docs/README.md#gone) ![bad](https://example.org/a.png)'
    [ "$output" = 'index.html: docs/index.html#gone: no such heading
index.html: https://example.org/a.png: loads from the network' ]
}

@test "a directory that is not a site is not replaced" {
    mkdir html
    run -1 small_site
    [[ $output == *'not an earlier site'* ]]
}

@test "lists and their code come out as on GitHub" {
    small_site 'Up to' '8. Steps:' '1. one' '   - inner' '' '   ```' '   - [code](a.c)' '   ```' '2. two'
    [[ $(sed 's|</\?p>||g' html/index.html | tr -d '\n') == \
        *'Up to8. Steps:<ol><li>one<ul><li>inner</li></ul><pre'*'>- [code](a.c)</code></pre></li><li>two</li></ol>'* ]]
}

@test "the manual builds, and its search knows the guides and the man pages" {
    "$TOP_SRCDIR/build-aux/build-site" html "$TOP_BUILDDIR/cli/tccpctl.1" "$TOP_SRCDIR"/docs/man/*
    sed '1s/.* = //; $s/;$//' html/search-index.js >index.json
    jq -e 'any(.[0] == "docs/guide/disks.html#a-disk-is-refused" and (.[3] | contains("disk-older")))' index.json
    jq -e 'any(.[1] == "tccpctl(1)" and (.[3] | contains("--allow-ordinary-hosts")))' index.json
    refute grep -E 'https?:|@import|url\(' html/site.css html/search.js
}

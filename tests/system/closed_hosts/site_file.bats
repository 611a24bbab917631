#!/usr/bin/env bats
# What `site apply` and `ete approve` say about wrong files. tests/hosts/closed_site.bats installs a site.
# Each test can run alone.

setup() {
    bats_require_minimum_version 1.5.0
    cd "$BATS_TEST_TMPDIR" || return
    export HOME=$PWD XDG_CONFIG_HOME='' XDG_STATE_HOME=''
    # shellcheck disable=SC2016  # the page's fences
    sed -n '/^```ini/,/^```$/p' "$TOP_SRCDIR/docs/operate/site.md" | sed '/^`/d' >example.conf
}

tccpctl() {
    "$TOP_BUILDDIR/cli/tccpctl" "$@"
}

# refused SED-SCRIPT TEXT
refused() {
    sed "$1" example.conf >site.conf
    run -1 tccpctl site apply site.conf --no-passphrase
    echo "$output"
    [[ $output == *"$2"* ]]
}

line_of() {
    grep -n -m 1 -- "$1" example.conf | cut -d : -f 1
}

@test "a mistake in a site file is named with its line, before anything is created" {
    refused 's/^bridges/brigdes/' "site.conf:$(line_of ^bridges): "
    refused 's/^\[node n1\]/[nodes n1]/' "site.conf:$(line_of 'node n1'): a section is"
    refused 's/^\[node n1\]/[node n1/' 'a section is'
    refused 's/^\[node n1\]/[node tc1]/' 'is there twice'
    refused 's|^version = .*|version = "../1"|' "site.conf:$(line_of ^version): version"
    refused '/^\[member /,+1d' 'no section [member NAME]'
    refused '/^source/d' source
    [ ! -e operator.key ]
}

@test "a site file from another editor is read alike, and a failed step is named" {
    sed 's/$/\r/; s/^\[node n1\]/  [ Node n1 ] # a comment/' example.conf | iconv -t UTF-16 >site.conf
    run -4 tccpctl site apply site.conf --no-passphrase
    [[ $output == *'ete init'*key-1.pem.pub* ]]
    for n in 1 2 3; do
        tccpctl ete new-key key-$n.pem --no-passphrase
    done
    run ! tccpctl site apply site.conf
    [[ $output == *'../tccp/appliance/build'* ]]
    [ -e ete/perimeter.root ]
}

@test "the operator's passphrase reaches each step" {
    echo 'a long passphrase' >passphrase
    run -4 tccpctl site apply example.conf --passphrase-file passphrase
    grep -q ENCRYPTED operator.key
    echo wrong >passphrase
    run -5 tccpctl site apply example.conf --passphrase-file passphrase
}

@test "ete approve refuses what is no approval" {
    run -1 tccpctl ete approve example.conf --key key-1.pem
    [[ $output == *'is not an approval'* ]]
}

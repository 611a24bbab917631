# What the tests of `tccpctl image` share: a customer, a raw disk, and the program's answers.
# shellcheck shell=bash

setup() {
    # shellcheck source=tests/support/claims.sh
    . "$TOP_SRCDIR/tests/support/claims.sh"
    # shellcheck source=demo/processes.sh
    . "$TOP_SRCDIR/demo/processes.sh"
    folder=$(mktemp -d)
    cd "$folder" || return
    export HOME=$folder XDG_STATE_HOME=$folder/state XDG_CONFIG_HOME=$folder/config
    unset TCCP_ADDR TCCP_CONTEXT TCCP_FORMAT
    tccpctl=$TOP_BUILDDIR/cli/tccpctl
    "$tccpctl" -q user new carol --no-passphrase --out carol.key >/dev/null
    "$tccpctl" -q ete init --name test --no-passphrase ete >/dev/null
    TCCP_PERIMETER=$("$tccpctl" ete show ete -o name)
    TCCP_IDENTITY=$folder/carol.key
    export TCCP_PERIMETER TCCP_IDENTITY
    printf 'the content of the disk, in the clear' >raw
    truncate -s 1M raw
    printf 'a kernel' >kernel
    printf 'an initrd' >initrd
}

teardown() {
    cd /
    rm -rf "$folder"
}

t() {
    code=0
    output=$(PATH=${tools:-$PATH} "$tccpctl" "$@" 2>"$folder/errors" </dev/null) || code=$?
    errors=$(cat "$folder/errors")
}

expect() {
    [ "$code" = "$1" ] || {
        printf 'exit code %s, expected %s\n%s\n%s\n' "$code" "$1" "$output" "$errors"
        return 1
    }
}

# It failed with this exit code, and one line says this.
complains() {
    expect "$1"
    [ "$(grep -c '^tccpctl: ' errors)" = 1 ]
    grep '^tccpctl: ' errors | grep -qF -- "$2" || {
        printf '%s\nlacks: %s\n' "$errors" "$2"
        return 1
    }
}

json() {
    printf '%s' "$output" | jq -r "$1"
}

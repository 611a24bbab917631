# Shared by the tests that run tccpctl without a coordinator. Each test gets a home directory of its own.
# shellcheck shell=bash

# shellcheck source=tests/support/claims.sh
. "$TOP_SRCDIR/tests/support/claims.sh"
# shellcheck source=demo/processes.sh
. "$TOP_SRCDIR/demo/processes.sh"

setup() {
    folder=$(mktemp -d)
    cd "$folder" || return
    export HOME=$folder XDG_STATE_HOME=$folder/state XDG_CONFIG_HOME=$folder/config
    unset TCCP_ADDR TCCP_PERIMETER TCCP_IDENTITY TCCP_CONTEXT TCCP_FORMAT
    tccpctl=$TOP_BUILDDIR/cli/tccpctl
    request=$TOP_BUILDDIR/tests/support/tools/request
}

teardown() {
    cd /
    rm -rf "$folder"
}

# Runs tccpctl; its standard output is in $output, its messages in $errors, its exit code in $code.
t() {
    code=0
    output=$("$tccpctl" "$@" 2>"$folder/errors" </dev/null) || code=$?
    errors=$(cat "$folder/errors")
}

expect() {
    [ "$code" = "$1" ] || {
        printf 'exit code %s, expected %s\n%s\n%s\n' "$code" "$1" "$output" "$errors"
        return 1
    }
}

contains() {
    [[ $1 == *"$2"* ]] || {
        printf '%s\nlacks: %s\n' "$1" "$2"
        return 1
    }
}

# The code of the error, from JSON on standard error.
error_code() {
    jq -r .error.code "$folder/errors"
}

json() {
    printf '%s' "$output" | jq -r "$1"
}

digest() {
    printf '%s' "$1" | sha256sum | cut -d' ' -f1
}

# A perimeter in ete/, and a manifest of version $1 and epoch $2 in manifest-$1.txt.
perimeter_make() {
    t ete init --name test --no-passphrase ete
    expect 0
    t ete show ete -o name
    id=$output
    [ -e ak ] || ak=$("$request" ak ak)
}

manifest_make() {
    local pcr

    {
        cat <<END
manifest {
    perimeter = $id
    version = $1
    epoch = $2
    not_before = 2020-01-01
    not_after = 2090-01-01
    member_policy = members
    development = yes
}
member tc1 {
    ek = 000b$(digest ek)
    ak = $ak
    address = 127.0.0.1:7001
    raft_address = 127.0.0.1:7002
}
policy members {
END
        for pcr in 0 1 2 3 4 5 6 7; do
            # shellcheck disable=SC2059
            printf '    pcr %d = %s\n' $pcr "$(printf "\\x0$pcr" | sha256sum | cut -d' ' -f1)"
        done
        printf '}\n'
    } >"ete/manifest-$1.txt"
}

# A signed manifest of version 1, epoch 1 in ete/manifest-1.signed.
perimeter_signed() {
    perimeter_make
    manifest_make 1 1
    t ete sign ete/manifest-1.txt --key ete/key-1.pem --yes
    expect 0
    t ete sign ete/manifest-1.signed --key ete/key-2.pem --yes
    expect 0
}

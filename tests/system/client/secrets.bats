#!/usr/bin/env bats
# No program repeats a secret that is put in the wrong place, and a key of another kind is called what it is.
# The places come from the programs' help and man pages, so a new option is covered without a change here.
# Only `./check --all` tries all of them.
# network: its own

# shellcheck source=tests/system/images/cli_image.bash
. "$TOP_SRCDIR/tests/system/images/cli_image.bash"

# Sets $secrets, and writes the pieces that must not appear to the file `needles`.
secrets_make() {
    local key

    export TCCP_ADDR=unix:$PWD/nobody
    key=$(cat carol.key)
    secrets=("$key" "https://carol:Sw0rdf1sh$(printf %0120d 0)@127.0.0.1:1/" "${key//$'\n'/\\n}" "$(sed '1d;$d' carol.key)"
        "$(base64 -w 0 carol.key)" 'https://127.0.0.1:1/?sig=Sw0rdf1sh' eyJhbGciOiJFUzI1NiJ9.e30.Sw0rdf1sh)
    { sed '1d;$d' carol.key; base64 carol.key; } | fold -w 12 | grep -E '.{12}' >needles
    echo Sw0rdf1sh >>needles
    "$TOP_SRCDIR/tests/rules/interface/list" "$TOP_SRCDIR" "$TOP_BUILDDIR" |
        grep -vE '^(field|value)' >interface
    if [ "${TCCP_CHECK_LEVEL:-}" != all ]; then
        secrets=("${secrets[@]:0:2}")
        sed -i -n '/^variable/{p;d}; 0~12p' interface
    fi
}

# try LABEL COMMAND...: most of these commands fail. Only what they print is checked.
try() {
    echo "tried: $1"
    "${@:2}" </dev/null 2>&1 || true
} >>said

# nothing_leaked TRIES: at least so many were made.
nothing_leaked() {
    [ "$(grep -ac '^tried: ' said)" -ge "$1" ]
    if grep -aiF -B 1 -f needles said; then
        return 1
    fi
}

program_of() {
    case $1 in
    tcd | nodeagent) program=$TOP_BUILDDIR/$1/$1 ;;
    tccp-launcher) program=$TOP_BUILDDIR/nodeagent/launcher/$1 ;;
    tccpctl | tccp-web) program=$TOP_BUILDDIR/cli/$1 ;;
    *) return 1 ;;
    esac
}

# bats traces every command, which would take longer than the programs do.
places_try() (
    trap - DEBUG
    while read -r kind name rest; do
        read -ra words <<<"${rest% VALUE}"
        if [ "$kind" = variable ]; then
            try "$name" env "$name=$1" "$tccpctl" config
            try "$name" env "$name=$1" "$tccpctl" image seal raw --out /dev/null/image --vcpu 1 --memory 64M
        elif ! program_of "$name"; then
            continue
        elif [ "$kind" = key ]; then
            for quote in '"' ''; do
                echo "$rest = $quote$1$quote" >conf
                try "$name $rest" "$program" --config conf
            done
        elif [[ $kind == command || $rest == *VALUE ]]; then
            try "$name $rest" "$program" "${words[@]}" "$1"
            [[ $name != tccpctl ]] || try "$name $rest" "$program" "${words[@]}" "$1" raw
        fi
    done <interface
)

@test "no option, argument, variable or configuration key repeats a secret" {
    secrets_make
    for secret in "${secrets[@]}"; do
        places_try "$secret"
    done
    nothing_leaked 200
    grep -q 'cannot open .TCCP_IDENTITY (which holds a secret' said
    TCCP_IDENTITY=${secrets[0]} "$tccpctl" image seal raw --out image --vcpu 1 --memory 64M --identity carol.key

    # A node's attribute can be such a URL, so this launch fails only for its address.
    try require "$tccpctl" vm launch image --name a --require 'rack=https://inventory/?id=7'
    tail -n 2 said | grep 'not its local socket'
}

@test "nor does a file that holds a secret instead of what is expected" {
    secrets_make
    mkdir -p config/tccp
    for secret in "${secrets[@]}"; do
        for text in "$secret" "identity = \"$secret\"" "name = a image = b location = \"$secret\"" "policy $secret {"; do
            echo "$text" >config/tccp/wrong.conf
            try context "$tccpctl" config --context wrong
            for command in 'vm apply' 'policy lint' 'perimeter show' 'perimeter draft' 'user add a --public-key'; do
                read -ra words <<<"$command"
                try "$command" "$tccpctl" "${words[@]}" config/tccp/wrong.conf
            done
        done
    done
    nothing_leaked 48
}

@test "a passphrase or an image's key is not repeated in place of its file" {
    echo Sw0rdf1sh >needles
    t image seal raw --out image --vcpu 1 --memory 64M
    for secret in Sw0rdf1sh /Sw0rdf1sh a/Sw0rdf1sh+b= $'\x01\x81\x92\xa3\xb4\xc5\xd6/Sw0rdf1sh.key'; do
        try passphrase "$tccpctl" user new dave --out dave.key --passphrase-file "$secret"
        try key "$tccpctl" vm launch image --name a --key-file "$secret" --addr "unix:$PWD/nobody"
    done
    [ "$(grep -c 'is not shown' said)" = 8 ]
    try config "$TOP_BUILDDIR/tcd/tcd" --config needles
    nothing_leaked 9
    t user new dave --out dave.key --passphrase-file ./absent
    complains 4 "cannot open ./absent"
}

@test "keys and certificates of other tools are called what they are" {
    ssh-keygen -q -N '' -t ecdsa -f ssh
    ssh-keygen -q -s ssh -I carol ssh.pub
    ssh-keygen -l -f ssh.pub >fingerprint
    openssl ecparam -genkey -name prime256v1 -out sec1
    openssl req -x509 -key carol.key -subj /CN=carol -out x509
    openssl pkey -in carol.key -outform der -out der
    for pair in 'ssh-cert.pub:SSH certificate' 'ssh:key for SSH' 'ssh.pub:SSH public key' 'sec1:SEC 1' x509:X.509 der:DER; do
        t image seal raw --out image --vcpu 1 --memory 64M --identity "${pair%:*}"
        complains 1 "${pair#*:}"
    done
    t image seal raw --out image --vcpu 1 --memory 64M
    for pair in 'ssh-cert.pub:SSH certificate' 'fingerprint:the fingerprint' x509:X.509 carol.key.pub:identity; do
        t vm launch image --name a --ssh-key "${pair%:*}" --addr "unix:$PWD/nobody"
        complains 64 "${pair#*:}"
    done
}

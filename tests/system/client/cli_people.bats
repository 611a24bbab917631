#!/usr/bin/env bats
# What people type, and texts as their editors save them: the same result, or a message with the place and the cause.

# shellcheck source=tests/support/tracing.sh
. "$TOP_SRCDIR/tests/support/tracing.sh"
# shellcheck source=demo/processes.sh
. "$TOP_SRCDIR/demo/processes.sh"

setup() {
    bats_require_minimum_version 1.5.0
    cd "$BATS_TEST_TMPDIR" || return 1
    export HOME=$PWD XDG_STATE_HOME=$PWD/state XDG_CONFIG_HOME=$PWD/config TCCP_ADDR=unix:$PWD/nobody TCCP_PERIMETER=
    unset TCCP_IDENTITY TCCP_CONTEXT TCCP_FORMAT
    PATH=$TOP_BUILDDIR/cli:$PATH
    TCCP_PERIMETER=$(tccpctl -q ete init ete --name test --keys 1 --no-passphrase -o name)
    tccpctl -q user new alice --out alice.key --no-passphrase >/dev/null
    printf 'member NAME {\n ek = 000b%064d\n ak = 000b%064d\n address = HOST:1\n raft_address = HOST:2\n}\n' 1 2 >tc1
    printf '# Müller\nnode NAME {\n ek = 000b%064d\n policy = POLICY\n}\n' 3 >n1
    printf 'policy good {\n pcr 0 = %064d # größer\n}\n' 4 >good
    openssl req -x509 -key alice.key -subj /CN=maker -out ca.pem
    draft=(perimeter draft tc1 n1 --member-policy good --node-policy good --manufacturer-ca ca.pem --operator alice.key.pub)
    tccpctl "${draft[@]}" >manifest
    mkdir -p config/tccp
}

# says CODE WORDS ARGUMENT...
says() {
    run tccpctl "${@:3}" </dev/null
    [[ $status == "$1" && $output == *"$2"* ]] || {
        printf 'exit code %s: %s\n' "$status" "$output"
        return 1
    }
}

forms=(crlf cr bom utf16 latin1 unended blank_lines tabs no_break case)
saved_as() {
    case $1 in
    crlf) sed 's/$/\r/' ;;
    cr) tr '\n' '\r' ;;
    bom) printf '\357\273\277' && cat ;;
    utf16) sed 's/$/\r/' | iconv -f UTF-8 -t UTF-16 ;;
    latin1) iconv -f UTF-8 -t LATIN1 ;;
    unended) head -c -1 ;;
    blank_lines) sed 's/.*/\n  & /' ;;
    tabs) tr ' ' '\t' ;;
    no_break) sed 's/ /\xc2\xa0/g' ;;
    case) sed -E 's/^ *[a-z_-]+ /\U&/' ;;
    esac
}

results() {
    # But for its dates: the day may have changed.
    tccpctl "${draft[@]}" | sed 's/\(not_before = \).*/\12020-01-01/; s/\(not_after = \).*/\12090-01-01/' >drafted
    tccpctl perimeter diff manifest drafted
    tccpctl -q policy compile good -o json
    tccpctl -q ete sign manifest --key ete/key-1.pem --yes -o json
    rm manifest.signed
    tccpctl config
}

@test "each text gives the same result, however it was saved" {
    printf 'identity = "/home/müller/key" # mine\nformat = wide\n' >config/tccp/config
    results >expected
    files=(tc1 n1 good ca.pem alice.key.pub manifest ete/key-1.pem config/tccp/config)
    for file in "${files[@]}"; do
        cp "$file" "$file.clean"
    done
    for form in "${forms[@]}"; do
        echo "$form"
        for file in "${files[@]}"; do
            saved_as "$form" <"$file.clean" >"$file"
        done
        results >actual
        diff expected actual
    done
}

@test "a text that does not read is told by file, line and cause" {
    sed -i 's/= POLICY/= “good”/' n1
    says 1 "line 4: a character that is not printable ASCII: a curly quote" "${draft[@]}"
    sed -i 's/= “good”/= my\/own/' n1
    says 1 "n1:4:11: character 3 is '/'" "${draft[@]}"
    printf '\nidentity = “key”\n' >config/tccp/config
    says 1 "config:2: a curly quote" config
    printf 'identity = "key”\nformat = "json"\n' >config/tccp/config
    says 1 "config:1: the string that begins here has no end" config
    printf '\naddr = {"tc1.example"}\n' >config/tccp/config
    TCCP_ADDR='' says 64 "config:2: addr: tc1.example is not a valid address" config
    TCCP_PERIMETER=$TCCP_PERIMETER$'\r' says 64 "a carriage return" "${draft[@]}"
}

@test "a manifest that is edited stays as it was saved" {
    saved_as utf16 <manifest >windows
    for file in manifest windows; do
        tccpctl node replace n1 --ek "$(printf '000b%064d' 9)" --manifest $file
    done
    saved_as utf16 <manifest | cmp - windows
}

@test "a passphrase is the same however its file was saved, and one that ends with a CR still opens its key" {
    echo 'süße Sätze' | tee clean | saved_as utf16 >utf16
    saved_as crlf <clean >crlf
    tccpctl user new bob --out bob.key --passphrase-file utf16
    openssl pkey -in bob.key -passin file:clean -noout
    sign=(ete sign manifest --key ete/locked --yes)
    openssl pkcs8 -topk8 -scrypt -in ete/key-1.pem -passout file:clean -out ete/locked
    tccpctl "${sign[@]}" --passphrase-file crlf --out one
    openssl pkcs8 -topk8 -scrypt -in ete/key-1.pem -passout "pass:$(cat crlf)" -out ete/locked
    tccpctl "${sign[@]}" --passphrase-file crlf --out two
}

@test "a ledger that an editor saved still keeps a key from signing a version twice" {
    tccpctl ete sign manifest --key ete/key-1.pem --yes
    sed -i '1s/^/\xef\xbb\xbf/' ete/key-1.pem.ledger
    sed 's/= 30s$/= 40s/' manifest >other
    says 3 "same version" ete sign other --key ete/key-1.pem --yes
}

@test "a wrong word is told by its character, before anybody is asked" {
    says 64 "character 4 is a space" user add "Max Müller" --role customer --public-key alice.key.pub
    says 64 "character 2 is 'ü'" user remove Müller
    says 64 "character 3 is ','" node cordon n1,n2
    says 64 "it has 64 characters" node drain "$(printf '%064d' 0)"
    says 64 "--node: character 5 is a space" vm migrate web --node "node 2"
    says 64 "character 4 is a line end" audit note $'one\ntwo'
    says 64 "--reason: character 2 is a tab" node revoke n1 --reason $'a\tb'
    says 64 "customer, operator or auditor" user add max --role admin --public-key alice.key.pub
    says 64 "s, m, h or d" status --timeout 5min
    says 64 "at most 1d" status --timeout 2d
    says 64 "--name needs a value" vm launch image --name --wait
    says 64 "--output has two dashes" config -output json
    says 64 "a typographic dash" vm list –all
    says 64 "--out is empty" user new bob --out ""
    says 64 "All verbs: launch" vm run
    says 64 "not 1x" ete succeed --key ete/key-1.pem --threshold 1x
}

@test "one half of a key is not taken for the other" {
    says 1 "it is a private key" user add max --role customer --public-key alice.key
    says 1 "it is a private key" "${draft[@]}" --operator alice.key
    says 1 "it is a public key" ete sign manifest --key ete/key-1.pem.pub --yes
    key=$(cat alice.key.pub)
    openssl pkey -in alice.key -pubout -out alice.key.pub
    says 0 "key = $key" "${draft[@]}"
}

@test "a draft drops no policy, and takes no .txt for a domain" {
    sed 's/pcr 0/pcr 7/' good >other
    says 1 "both are called policy good" "${draft[@]}" --node-policy other
    mv tc1 tc1.example.txt
    says 0 "address = tc1.example:1" "${draft[@]/tc1/tc1.example.txt}"
}

@test "who signs is told of a member's replacement, and of quotes in a value" {
    sed 's/version = 1/version = 2/; /^ ak/s/2$/7/' manifest >next
    says 1 "the member's section" ete sign next --previous manifest --key ete/key-1.pem --yes
    [[ $output != *"node replace"* ]]
    says 4 "is a member" node replace tc1 --ek "$(printf '000b%064d' 9)" --manifest manifest
    sed -i '/^node/a attribute zone = "a"' manifest
    says 0 'the " is a part of the value' ete sign manifest --key ete/key-1.pem --yes
}

@test "a perimeter that was not made leaves no keys in the way, and takes none away" {
    says 64 "--name" ete init new --name "test " --no-passphrase
    echo mine >new/key-2.pem
    says 1 "does not overwrite" ete init new --name test --no-passphrase
    [ "$(ls new)" = key-2.pem ]
}

@test "a bundle takes the place of an older one, and of nothing else" {
    tccpctl ete sign manifest --key ete/key-1.pem --yes
    bundle=(perimeter bundle --manifest manifest.signed --root ete/perimeter.root)
    for file in manifest manifest.signed alice.key ete/perimeter.root; do
        says 1 "a different kind of file" "${bundle[@]}" $file
    done
    mkfifo pipe
    says 1 "a pipe" "${bundle[@]}" pipe
    tccpctl "${bundle[@]}" bundle
    tccpctl "${bundle[@]}" bundle
}

@test "help and version are where people look for them" {
    says 0 "usage: tccpctl vm proof" help vm proof verify
    says 0 "usage: tccpctl completion" help completion bash
    says 0 "$(tccpctl version)" --version
}

#!/usr/bin/env bats
# tccpctl without a coordinator: the ETE's folder, signing, endorsing, succession, verification; what it refuses, with
# which exit code, and what it says in JSON.

# shellcheck source=tests/support/claims.sh
. "$TOP_SRCDIR/tests/support/claims.sh"
# shellcheck source=demo/processes.sh
. "$TOP_SRCDIR/demo/processes.sh"

setup() {
    folder=$(mktemp -d)
    cd "$folder"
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

@test "a wrong command line ends with 64 and says what is wrong" {
    t
    expect 64
    t nonsense
    expect 64
    contains "$errors" "unknown command nonsense"
    t ete nonsense -o json
    expect 64
    [ "$(error_code)" = usage ]
    t ete sign
    expect 64
    t ete sign a b --key k
    expect 64
    t ete sign a --colour red
    expect 64
    t ete init --name
    expect 64
    t version --yes=1
    expect 64
    t version -o xml
    expect 64
    t version --timeout soon
    expect 64
    [ -z "$output" ]
}

@test "without arguments, one screen shows the first commands of each role" {
    t
    expect 64
    [[ $errors == *Customers:*"vm launch"*Operators:*"node list"*"Key holders:"*"ete sign"*"tccpctl help"* ]]
    [ "$(wc -l <<<"$errors")" -lt 24 ]
    [ "$(wc -L <<<"$errors")" -lt 80 ]
    t -o json
    [ "$(error_code)" = usage ]
}

@test "every show, get, delete, remove, create and add accepts its counterpart" {
    local -A other=([show]=get [get]=show [delete]=remove [remove]=delete [create]=add [add]=create)
    local commands command

    mapfile -t commands < <("$tccpctl" help | grep -oP '^  \K([a-z]+ )+(show|get|delete|remove|create|add)(?= )')
    [ ${#commands[@]} -ge 17 ]
    for command in "${commands[@]}"; do
        # shellcheck disable=SC2086  # several words
        t ${command% *} "${other[${command##* }]}" --help
        contains "$output" "usage: tccpctl $command "
    done
    perimeter_make
    t config show
    expect 0
    t disk list
    contains "$errors" "tccpctl vm disk"
    t ete get ete -o name
    [ "$output" = "$id" ]
}

@test "with -o json, warnings are part of an error, and text after a success" {
    t user new alice --no-passphrase --out missing/alice.key -o json
    expect 4
    [ "$(jq -c '[.error.code, .warnings[].code]' <<<"$errors")" = '["not-found","key-not-encrypted"]' ]
    t user new alice --no-passphrase --out alice.key -o json
    expect 0
    contains "$errors" "warning: alice.key is not encrypted"
}

@test "help, man page and completion come from the table of commands" {
    t help
    expect 0
    contains "$output" "ete sign MANIFEST"
    t help ete sign
    contains "$output" "--previous FILE"
    t ete --help
    contains "$output" "ete endorse REQUEST"
    t help nonsense
    expect 4
    t help --man
    expect 0
    printf '%s\n' "$output" >page.1
    [ -z "$(man --warnings -l page.1 2>&1 >/dev/null)" ] || [ -z "$(command -v man)" ]
    t completion bash
    printf '%s\n' "$output" | bash -n
    contains "$output" "perimeter"
    completed() (
        eval "$script"
        COMP_WORDS=(tccpctl "$@") COMP_CWORD=$#
        _tccpctl
        echo "${COMPREPLY[*]}"
    )
    script=$output
    [ "$(completed vm di)" = disk ]
    [ "$(completed vm disk '')" = "list add attach detach remove resize move accept copies discard" ]
    [ "$(completed vm snapshot '')" = "create list restore cancel-restore delete" ]
    [ "$(completed vm launch image --e)" = --ephemeral ]
    [ "$(completed vm create image --wat)" = --watchdog ]
    [ "$(completed vm disk delete data --er)" = --erase-now ]
    t help vm disk
    contains "$output" "vm disk accept NAME|ID"
    t help vm disk resize
    contains "$output" "usage: tccpctl vm disk resize NAME|ID SIZE"
    t vm disk shrink
    expect 64
    t completion zsh
    expect 0
    t completion fish
    expect 0
    t completion tcsh
    expect 64
}

@test "all help fits a terminal of 80 columns, and its examples use options that exist" {
    "$tccpctl" help >all.help
    "$tccpctl" help --man | sed -nE 's/\\-/-/g; s/^\.SS ([a-z -]*[a-z])( .*)?$/\1/p' >commands
    grep -qx 'vm snapshot cancel-restore' commands
    while read -ra words; do
        "$tccpctl" help "${words[@]}" >>all.help
    done <commands
    [ "$(grep -cE '^.{80}' all.help)" = 0 ]
    # Without -r, read joins the lines that end in a backslash. --help stops before any action.
    # shellcheck disable=SC2162
    while read -a words; do
        [ "${words[0]-}" = tccpctl ] || continue
        line=${words[*]:1}
        read -ra words <<<"${line%% [|>&\"]*}"
        "$tccpctl" --help "${words[@]}" >/dev/null
    done < <(grep '^  ' all.help)
}

@test "keys are written for their owner only, and nothing is overwritten" {
    t ete init --keys 4 --threshold 3 --name test --no-passphrase ete
    expect 0
    contains "$errors" "not encrypted"
    [ "$(stat -c %a ete/key-4.pem)" = 600 ]
    [ "$(stat -c %a ete)" = 700 ]
    before=$(sha256sum ete/*)
    t ete init --name test --no-passphrase ete
    expect 1
    [ "$before" = "$(sha256sum ete/*)" ]
    t ete show ete -o json
    [ "$(json '.threshold')" = 3 ]
    [ "$(json '.keys|length')" = 4 ]
}

@test "ete init makes a root from public keys, and warns only if it makes the keys itself" {
    mkdir a b
    t ete new-key a/key.pem --no-passphrase -o json
    first=$(json .key_id)
    t ete new-key b/key.pem --no-passphrase --algorithm ed25519 -o json
    second=$(json .key_id)
    for wrong in '--holder a/key.pem.pub' '--threshold 2' '--keys 1' "$(echo --holder={1..16})"; do
        t ete init ete --name test --holder a/key.pem.pub $wrong
        expect 64
    done
    t ete init ete --name test --holder a/key.pem
    expect 1
    contains "$errors" "it is a private key"
    [ ! -e ete ]
    t ete init ete --name test --holder a/key.pem.pub --holder b/key.pem.pub -o json
    expect 0
    [[ $errors != *"were made here"* ]]
    contains "$errors" "2 of 2, the loss of one key stops the perimeter"
    [ "$(json '"\(.threshold) \(.keys | join(" ")) \(.succession_pin)"')" = "2 $first $second null" ]
    [ "$(ls ete)" = perimeter.root ]
    t ete succeed --root ete/perimeter.root --key a/key.pem --threshold 1 --yes
    contains "$errors" "1 of 2, separate groups of holders can sign"
    t ete succeed --root ete/perimeter.root --key b/key.pem --yes -o json
    [ "$(json .complete)" = true ]
    t ete init together --name test --no-passphrase -q
    expect 0
    contains "$errors" "warning: all private keys were made here"
    [[ $errors != *threshold* ]]
}

@test "ete init refuses impossible numbers and names" {
    t ete init --no-passphrase ete
    expect 64
    t ete init --name x --keys 2 --threshold 3 --no-passphrase ete
    expect 64
    t ete init --name x --keys 17 --no-passphrase ete
    expect 64
    t ete init --name x --keys 0 --no-passphrase ete
    expect 64
    t ete init --name x --algorithm rsa --no-passphrase ete
    expect 64
    t ete init --name "$(printf 'a\nb')" --no-passphrase ete
    expect 64
    [ ! -e ete/perimeter.root ]
}

@test "an encrypted key needs its passphrase" {
    printf 'correct horse\n' >passphrase
    printf 'wrong horse\n' >wrong
    printf 'short\n' >short
    t ete init --name test --passphrase-file short other
    expect 1
    t ete init --name test --passphrase-file passphrase ete
    expect 0
    grep -q 'BEGIN ENCRYPTED PRIVATE KEY' ete/key-1.pem
    t ete show ete -o name
    id=$output
    ak=$("$request" ak ak)
    manifest_make 1 1
    t ete sign ete/manifest-1.txt --key ete/key-1.pem --yes --passphrase-file wrong
    expect 5
    # Nobody to ask, and no file.
    code=0
    setsid "$tccpctl" ete sign ete/manifest-1.txt --key ete/key-1.pem --yes </dev/null 2>errors || code=$?
    expect 64
    t ete sign ete/manifest-1.txt --key ete/key-1.pem --yes --passphrase-file passphrase
    expect 0
}

# Of the text that machines print; the manual's test makes a whole one.
@test "a draft of the first manifest is refused where something is missing, and says what" {
    export TCCP_PERIMETER

    perimeter_make
    TCCP_PERIMETER=$id
    printf 'member NAME {\n    ek = 000b%s\n    ak = %s\n    address = HOST:7440\n    raft_address = HOST:7441\n}\n' \
        "$(digest ek)" "$ak" >tc1.example
    printf 'node NAME {\n    ek = 000b%s\n    policy = POLICY\n}\n' "$(digest node)" >n1.example
    printf 'policy members {\n    pcr 0 = %s\n}\n' "$(digest pcr)" >members
    t user new alice --out alice.key --no-passphrase
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=maker -keyout /dev/null -out ca.pem \
        2>/dev/null
    options=(--manufacturer-ca ca.pem --operator alice.key.pub)
    t perimeter draft tc1.example "${options[@]}"
    expect 64
    contains "$errors" --member-policy
    t perimeter draft tc1.example n1.example --member-policy members "${options[@]}"
    expect 64
    contains "$errors" --node-policy
    t perimeter draft members --member-policy members "${options[@]}"
    expect 1
    contains "$errors" "not a machine's identity"
    t perimeter draft tc1.example --member-policy tc1.example "${options[@]}"
    expect 1
    contains "$errors" "is not a policy"
    t perimeter draft tc1.example n1.example --member-policy members --node-policy members "${options[@]}"
    expect 0
    contains "$output" "address = tc1.example:7440"
    contains "$output" "node n1 {"
    contains "$output" "policy = members"
    # Nothing is written over.
    t perimeter draft tc1.example --member-policy members "${options[@]}" --out members
    expect 1
}

@test "a manifest is signed by one key after the other" {
    perimeter_make
    manifest_make 1 1
    t ete sign ete/manifest-1.txt --key ete/key-1.pem
    expect 64
    contains "$errors" "--yes"
    [ ! -e ete/manifest-1.signed ]
    t ete sign ete/manifest-1.txt --key ete/key-1.pem --yes -o json
    expect 0
    [ "$(json '.complete')" = false ]
    contains "$errors" "development = yes"
    contains "$errors" "+ member tc1"
    t ete sign ete/manifest-1.signed --key ete/key-1.pem --yes -o json
    expect 3
    [ "$(error_code)" = duplicate-signer ]
    # From the text again: the file that is there gains a signature.
    t ete sign ete/manifest-1.txt --key ete/key-3.pem --yes -o json
    expect 0
    [ "$(json '.complete')" = true ]
    [ "$(json '.signatures')" = 2 ]
}

@test "ete sign shows what changes, and refuses to go back" {
    perimeter_signed
    manifest_make 2 1
    sed -i 's/127.0.0.1:7001/127.0.0.1:7009/' ete/manifest-2.txt
    t ete sign ete/manifest-2.txt --previous ete/manifest-1.signed --key ete/key-1.pem --yes
    expect 0
    contains "$errors" "~ member tc1"
    contains "$errors" "+ address = 127.0.0.1:7009"
    t ete sign ete/manifest-2.signed --key ete/key-2.pem --yes
    expect 0
    contains "$errors" "does not show what was added or removed"
    t ete sign ete/manifest-1.txt --previous ete/manifest-2.signed --key ete/key-3.pem --yes -o json
    expect 3
    [ "$(error_code)" = old-version ]
    contains "$errors" "perimeter diff"
    # Against version 1, the return of the old address would not show.
    manifest_make 3 1
    t ete sign ete/manifest-3.txt --previous ete/manifest-1.signed --key ete/key-1.pem
    contains "$errors" "this key has signed version 2 since"
    t ete sign ete/manifest-3.txt --previous ete/manifest-2.signed --key ete/key-1.pem
    [[ $errors != *"could hide"* ]]
    sed 's/$/\r/' ete/manifest-2.signed >ete/converted
    t ete sign ete/converted --key ete/key-3.pem --yes
    expect 1
    contains "$errors" "its line endings were converted"
}

@test "before signing, a holder is shown the values that no program can verify" {
    local lines line previous

    perimeter_signed
    manifest_make 2 1
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=maker -keyout ca.key \
        -outform der -out ca.der
    t ete new-key --no-passphrase ete/new.pem -o json
    new=$(json .key_id)
    lines=("manufacturer_ca = $(base64 -w 0 ca.der)" "pcr 7 = $(digest firmware)" "ek = 000b$(digest node)"
        "attribute zone = abroad" "key = $(cat ete/new.pem.pub)")
    sed -i -e "/member_policy/a ${lines[0]}" -e "/pcr 7/c ${lines[1]}" ete/manifest-2.txt
    printf '%s\n' 'node n1 {' 'policy = members' "${lines[@]:2:2}" '}' \
        'operator eve {' 'role = operator' "${lines[4]}" '}' >>ete/manifest-2.txt
    for previous in '' --previous=ete/manifest-1.signed; do
        t ete sign ete/manifest-2.txt $previous --key ete/key-1.pem
        expect 64
        for line in "${lines[@]}"; do
            contains "$errors" "+ $line"
        done
        contains "$errors" "$(openssl x509 -inform der -in ca.der -noout -fingerprint -sha256 | cut -d= -f2)"
        contains "$errors" "The new key of eve has the id"$'\n'"$new"
        [[ $errors != *"could hide"* ]]
    done
    sed 's/version = 2/version = 1/' ete/manifest-2.txt >forged.txt
    t ete sign ete/manifest-2.txt --previous forged.txt --key ete/key-1.pem
    contains "$errors" "could hide changes"
    [ ! -e ete/manifest-2.signed ]

    t ete succeed --key ete/key-1.pem --add ete/new.pem.pub --threshold 3
    expect 64
    contains "$errors" "+ $new"
    contains "$errors" "threshold 3 of 4 (until now 2 of 3)"
    [ ! -e ete/succession-1.signed ]
}

@test "a key signs only one manifest of a version" {
    perimeter_signed
    sed 's/7001/7003/' ete/manifest-1.txt >ete/other.txt
    t ete sign ete/other.txt --key ete/key-1.pem --yes -o json
    expect 3
    [ "$(error_code)" = version-signed ]
    [ ! -e ete/other.signed ]
    # Another file of the same name is not overwritten either.
    t ete sign ete/other.txt --out ete/manifest-1.signed --key ete/key-3.pem --yes
    expect 1
    contains "$errors" "holds another manifest"
}

@test "a wrong manifest is refused with line and column" {
    perimeter_make
    manifest_make 1 1
    sed -i '3s/version/versoin/' ete/manifest-1.txt
    t ete sign ete/manifest-1.txt --key ete/key-1.pem --yes
    expect 1
    contains "$errors" "ete/manifest-1.txt:3:5: a manifest section has no such key"
    t ete sign ete/missing.txt --key ete/key-1.pem --yes
    expect 4
    head -c 1000 /dev/urandom >ete/noise
    t ete sign ete/noise --key ete/key-1.pem --yes
    expect 1
}

@test "foreign keys and foreign perimeters are refused" {
    perimeter_make
    manifest_make 1 1
    t ete init --name other --no-passphrase other
    t ete sign ete/manifest-1.txt --root ete/perimeter.root --key other/key-1.pem --yes -o json
    expect 3
    [ "$(error_code)" = unknown-signer ]
    t ete sign ete/manifest-1.txt --key other/key-1.pem --yes -o json
    expect 3
    [ "$(error_code)" = wrong-perimeter ]
}

@test "a signed file with a changed bit is refused" {
    perimeter_signed
    size=$(stat -c %s ete/manifest-1.signed)
    byte=$(tail -c 5 ete/manifest-1.signed | head -c 1 | od -An -tu1)
    # shellcheck disable=SC2059
    printf "\\x$(printf %02x $((byte ^ 1)))" |
        dd of=ete/manifest-1.signed bs=1 seek=$((size - 5)) conv=notrunc status=none
    t ete sign ete/manifest-1.signed --key ete/key-3.pem --yes -o json
    expect 3
    [ "$(error_code)" = bad-signature ]
}

@test "a bundle is verified against the pinned id" {
    perimeter_signed
    t perimeter bundle bundle --manifest ete/manifest-1.signed
    expect 0
    t perimeter verify bundle --perimeter "$id" -o json
    expect 3
    [ "$(error_code)" = endorsement-missing ]
    t perimeter verify bundle
    expect 64
    t perimeter verify bundle --perimeter tccp1-nonsense
    expect 64
    t perimeter verify bundle --perimeter "$id" --allow-unendorsed -o json
    expect 0
    [ "$(json '.version')" = 1 ]
    TCCP_PERIMETER=$id t perimeter verify bundle --allow-unendorsed --text
    expect 0
    printf '%s\n' "$output" >again.txt
    t perimeter diff ete/manifest-1.txt again.txt
    expect 0
    [ -z "$output" ]
    t ete init --name other --no-passphrase other
    t ete show other -o name
    t perimeter verify bundle --perimeter "$output" --allow-unendorsed -o json
    expect 3
    [ "$(error_code)" = wrong-perimeter ]
}

@test "a bundle of a manifest with too few signatures is refused" {
    perimeter_make
    manifest_make 1 1
    t ete sign ete/manifest-1.txt --key ete/key-1.pem --yes
    t perimeter bundle bundle --manifest ete/manifest-1.signed -o json
    expect 3
    [ "$(error_code)" = too-few-signatures ]
    [ ! -e bundle ]
}

@test "what was seen is remembered, and nothing older is accepted" {
    perimeter_signed
    t perimeter bundle old --manifest ete/manifest-1.signed
    manifest_make 2 1
    for key in 1 2; do
        t ete sign ete/manifest-2.txt --key ete/key-$key.pem --yes
        expect 0
    done
    t perimeter bundle new --manifest ete/manifest-2.signed
    expect 0
    export TCCP_PERIMETER=$id
    t perimeter verify old --allow-unendorsed
    expect 0
    t perimeter verify new --allow-unendorsed
    expect 0
    t perimeter verify old --allow-unendorsed -o json
    expect 3
    [ "$(error_code)" = old-version ]
    # A damaged memory is not taken for none.
    printf 'x' >"$XDG_STATE_HOME/tccp/$id.seen"
    t perimeter verify new --allow-unendorsed
    expect 1
}

@test "a seed is endorsed after its quote was appraised" {
    perimeter_signed
    "$request" make ak ete/manifest-1.signed tc1 1 seed-a ete/request
    t ete endorse ete/request --key ete/key-1.pem --yes
    expect 64
    t ete endorse ete/request --manifest ete/manifest-1.signed --key ete/key-1.pem --yes -o json
    expect 0
    [ "$(json '.member')" = tc1 ]
    [ "$(json '.complete')" = false ]
    t ete endorse ete/request --manifest ete/manifest-1.signed --key ete/key-3.pem --yes -o json
    expect 0
    [ "$(json '.complete')" = true ]
    t perimeter bundle bundle --manifest ete/manifest-1.signed --endorsement ete/request.endorsement
    expect 0
    t perimeter verify bundle --perimeter "$id" -o json
    expect 0
    [ "$(json '.endorsed')" = true ]
}

@test "a holder sees an endorsement's dates before signing, and is told which file is wrong" {
    local endorse=(ete endorse --manifest ete/manifest-1.signed) end

    perimeter_signed
    "$request" make ak ete/manifest-1.signed tc1 1 seed-a ete/request
    t "${endorse[@]}" ete/request --key ete/key-1.pem --yes -o json
    end=$(json .endorsement.not_after)
    contains "$errors" "needs ete/request.endorsement"
    t "${endorse[@]}" ete/request --key ete/key-2.pem --validity 7d
    expect 64
    contains "$errors" "until $end"
    contains "$errors" "a later end than your --validity"
    t "${endorse[@]}" ete/request --key ete/key-2.pem --validity 30d
    [[ $errors != *--validity* ]]
    t "${endorse[@]}" ete/request --key ete/key-1.pem --yes
    expect 3
    contains "$errors" "left from an earlier renewal"
    t "${endorse[@]}" ete/request.endorsement --key ete/key-2.pem --yes
    contains "$errors" "name the operator's request"
}

@test "a bundle can stand in for its signed manifest, which a site does not keep" {
    perimeter_signed
    t perimeter bundle first --manifest ete/manifest-1.signed
    t perimeter bundle second --root ete/perimeter.root --manifest first
    expect 0
    cmp first second
    t perimeter bundle third --manifest ete/manifest-1.txt -o json
    expect 1
    [ "$(error_code)" = malformed ]
}

@test "a second seed for one epoch is refused" {
    perimeter_signed
    "$request" make ak ete/manifest-1.signed tc1 1 seed-a ete/request-a
    "$request" make ak ete/manifest-1.signed tc1 1 seed-b ete/request-b
    t ete endorse ete/request-a --manifest ete/manifest-1.signed --key ete/key-1.pem --yes
    expect 0
    t ete endorse ete/request-b --manifest ete/manifest-1.signed --key ete/key-1.pem --yes -o json
    expect 3
    [ "$(error_code)" = epoch-endorsed ]
    [ ! -e ete/request-b.endorsement ]
    # The same seed may be endorsed again: that is how an endorsement is renewed.
    t ete endorse ete/request-a --manifest ete/manifest-1.signed --key ete/key-1.pem --yes --out ete/renewed
    expect 0
}

@test "requests that do not hold are refused" {
    perimeter_signed
    m="--manifest ete/manifest-1.signed --key ete/key-1.pem --yes -o json"
    "$request" make ak ete/manifest-1.signed tc1 2 seed ete/request
    # shellcheck disable=SC2086
    t ete endorse ete/request $m
    expect 3
    [ "$(error_code)" = epoch-mismatch ]
    "$request" make ak ete/manifest-1.signed tc1 +1 seed ete/request
    # shellcheck disable=SC2086
    t ete endorse ete/request $m
    expect 3
    [ "$(error_code)" = quote-binding ]
    "$request" ak other-ak >/dev/null
    "$request" make other-ak ete/manifest-1.signed tc1 1 seed ete/request
    # shellcheck disable=SC2086
    t ete endorse ete/request $m
    expect 3
    [ "$(error_code)" = ak-name ]
    # A PCR that the policy does not allow.
    manifest_make 2 1
    sed -i 's/pcr 4 = ......../pcr 4 = 00000000/' ete/manifest-2.txt
    for key in 1 2; do
        t ete sign ete/manifest-2.txt --key ete/key-$key.pem --yes
    done
    "$request" make ak ete/manifest-2.signed tc1 1 seed ete/request
    t ete endorse ete/request --manifest ete/manifest-2.signed --key ete/key-1.pem --yes -o json
    expect 3
    [ "$(error_code)" = pcr-not-allowed ]
    # A manifest that nobody signed, or too few.
    t ete endorse ete/request --manifest ete/manifest-2.txt --key ete/key-1.pem --yes
    expect 3
    manifest_make 3 1
    t ete sign ete/manifest-3.txt --key ete/key-1.pem --yes
    expect 0
    "$request" make ak ete/manifest-3.signed tc1 1 seed ete/request
    t ete endorse ete/request --manifest ete/manifest-3.signed --key ete/key-1.pem --yes -o json
    expect 3
    [ "$(error_code)" = too-few-signatures ]
    contains "$errors" 'the holder who signed last'
    printf 'noise' >ete/request
    # shellcheck disable=SC2086
    t ete endorse ete/request $m
    expect 1
    [ "$(error_code)" = malformed ]
    [ ! -e ete/request.endorsement ]
}

@test "keys are replaced without a new id" {
    perimeter_signed
    t ete new-key --no-passphrase ete/key-4.pem -o json
    expect 0
    new=$(json '.key_id')
    t ete show ete -o json
    first=$(json '.keys[0]')
    t ete succeed --key ete/key-1.pem --yes
    expect 64
    t ete succeed --key ete/key-2.pem --add ete/key-4.pem.pub --remove "${first:0:8}" --yes
    expect 0
    contains "$errors" "+ $new"
    contains "$errors" "- $first"
    # Not in force yet.
    t ete show ete -o json
    [ "$(json '.succession')" = 0 ]
    t ete succeed --key ete/key-4.pem --yes -o json
    expect 3
    [ "$(error_code)" = unknown-signer ]
    t ete succeed --key ete/key-3.pem --threshold 1 --yes
    expect 64
    t ete succeed --key ete/key-3.pem --yes
    expect 0
    t ete show ete -o json
    [ "$(json '.succession')" = 1 ]
    [ "$(json '.perimeter')" = "$id" ]
    # The old manifest counts no more, the key that left signs no more, the new one does.
    t perimeter bundle bundle --manifest ete/manifest-1.signed -o json
    expect 3
    [ "$(error_code)" = unknown-signer ]
    manifest_make 2 1
    t ete sign ete/manifest-2.txt --key ete/key-1.pem --yes -o json
    expect 3
    [ "$(error_code)" = unknown-signer ]
    contains "$errors" "may have retired yours"
    "$request" make ak ete/manifest-1.signed tc1 1 seed-a ete/request
    t ete endorse ete/request --manifest ete/manifest-1.signed --key ete/key-2.pem --yes
    expect 3
    contains "$errors" "first sign the next version"
    for key in 2 4; do
        t ete sign ete/manifest-2.txt --key ete/key-$key.pem --yes
        expect 0
    done
    t perimeter bundle bundle --manifest ete/manifest-2.signed
    expect 0
    t perimeter verify bundle --perimeter "$id" --allow-unendorsed
    expect 0
}

@test "a key warns before it signs a second succession with the same number" {
    perimeter_make
    t ete succeed --key ete/key-2.pem --remove ete/key-1.pem.pub --yes
    expect 0
    contains "$errors" "- $(base64 -d ete/key-1.pem.pub | sha256sum | cut -c -64)"
    rm ete/succession-1.signed
    t ete succeed --key ete/key-2.pem --remove ete/key-1.pem.pub
    [[ $errors != *"another succession"* ]]
    t ete succeed --key ete/key-2.pem --threshold 3 --yes -q
    expect 0
    contains "$errors" "already signed another succession 1"
    # With this name, the key's ledger cannot be written, as on a read-only medium.
    key=ete/$(printf 'k%.0s' {1..247})
    cp ete/key-3.pem "$key"
    t ete succeed --key "$key" --yes
    expect 0
    contains "$errors" "will not remember"
}

@test "whoever applies the text instead of the signed file, or asks where no member runs, is told what to do" {
    perimeter_make
    manifest_make 1 1
    t perimeter apply ete/manifest-1.txt
    expect 1
    contains "$errors" "tccpctl ete sign"
    t status --addr "unix:$folder/none"
    expect 2
    contains "$errors" TCCP_ADDR
}

@test "settings come from option, environment, context, default, in this order" {
    t config -o json
    expect 0
    [ "$(json '.addresses[0]')" = unix:/run/tccp/tcd.sock ]
    t config
    grep -E '^NEEDS HOST PROFILE +no$' <<<"$output"
    mkdir -p config/tccp
    printf 'addr = {"a:1", "b:2"}\nformat = "json"\n' >config/tccp/config
    t config
    [ "$(json '.addresses[1]')" = b:2 ]
    TCCP_ADDR=c:3,d:4 t config
    [ "$(json '.addresses[0]')" = c:3 ]
    TCCP_ADDR=c:3 t config --addr e:5 --addr f:6
    [ "$(json '.addresses[1]')" = f:6 ]
    t config --context nowhere
    expect 4
    printf 'colour = "red"\n' >config/tccp/config
    t config
    expect 1
    contains "$errors" "config/tccp/config"
}

@test "a full standard output is a failure" {
    [ -e /dev/full ] || skip "no /dev/full"
    code=0
    "$tccpctl" version >/dev/full 2>errors || code=$?
    expect 1
}

@test "reference sets are staged, enabled, ended and taken out in a manifest's text, each time for the next version" {
    local old mid new text=ete/manifest-1.txt

    perimeter_make
    manifest_make 1 1
    printf 'policy compute {\n    pcr 0 = %s\n}\n' "$(digest pcr)" >>"$text"
    old=$(digest old) mid=$(digest mid) new=$(digest new)
    # named SET WAY VERSION
    named() {
        grep -q "^ *reference $1 = $2\$" "$text" && grep -q "^ *version = $3\$" "$text"
    }
    is_not_there() {
        ! grep -q "$1" "$text"
    }
    t policy stage members "$old" --manifest "$text"
    expect 1
    contains "$errors" "tccpctl: $text: policy members is for members"
    t policy stage compute "$old" --manifest "$text" --dry-run -o json
    expect 0
    [ "$(json .version)" = 2 ]
    is_not_there reference
    t policy stage compute "$old" --manifest "$text"
    expect 0
    named "$old" staged 2
    t policy enable compute "$old" --manifest "$text"
    expect 0
    named "$old" enforced 3
    t policy enable compute "$mid" --manifest "$text" --others-until 2080-01-01
    expect 0
    named "$old" 2080-01-01T00:00:00Z 4
    # What ends earlier does not come back, and however many others there are, it is one version.
    t policy enable compute "$new" --manifest "$text" --others-until 2085-01-01
    expect 0
    named "$old" 2080-01-01T00:00:00Z 5
    named "$mid" 2085-01-01T00:00:00Z 5
    named "$new" enforced 5
    t policy enable compute "$new" --manifest "$text"
    expect 1
    contains "$errors" "cannot edit $text: it exists already"
    t policy enable compute "$(digest more)" --manifest "$text" --others-until 2020-01-01
    expect 64
    contains "$errors" "has passed"
    t policy rollback compute "$old" --manifest "$text" -o json
    expect 0
    [ "$(json .now)" = gone ]
    is_not_there "$old"
    [[ $(json '.next[]') != *--with* ]]
    t policy rollback compute "$old" --manifest "$text"
    expect 4
    # It was enabled and watched for a while; now the others may end.
    t policy enable compute "$(digest newest)" --manifest "$text"
    expect 0
    t policy enable compute "$(digest newest)" --manifest "$text" --others-until 2084-01-01
    expect 0
    named "$new" 2084-01-01T00:00:00Z 8
    named "$(digest newest)" enforced 8
    t policy enable compute "$(digest newest)" --manifest "$text" --others-until 2084-01-01
    expect 1
    contains "$errors" "it exists already"
}

# A manifest's text with a node whose policy enforces the set "old"; lines of the policy besides.
compute_make() {
    perimeter_make
    manifest_make 1 1
    {
        printf 'node n1 {\n    ek = 000b%s\n    policy = compute\n}\n' "$(digest n1)"
        printf 'policy compute {\n    reference %s = enforced\n' "$(digest old)"
        printf '    %s\n' "$@"
        printf '}\n'
    } >>ete/manifest-1.txt
}

@test "who leaves a policy without a set that holds for good is warned, with what mends it, and so are the signers" {
    local text=ete/manifest-1.txt warning

    compute_make
    t policy enable compute "$(digest new)" --manifest "$text" --others-until 2080-01-01 -o json
    expect 0
    [ "$(json '.warnings | length')" = 0 ]
    t policy rollback compute "$(digest new)" --manifest "$text" -o json
    expect 0
    warning=$(json '.warnings[]')
    contains "$warning" "no reference set after 2080-01-01T00:00:00Z: its nodes (1) are refused from then on"
    contains "$errors" "warning: $warning"
    t ete sign "$text" --key ete/key-1.pem --yes -o json
    expect 0
    contains "$(json '.warnings | join("\n")')" "${warning%% --manifest*}"
    # As it is written there.
    [[ $warning =~ \`tccpctl\ ([^\`]*)\` ]]
    # shellcheck disable=SC2086  # words
    t ${BASH_REMATCH[1]} -o json
    expect 0
    [ "$(json '.warnings | length')" = 0 ]
    grep -q "reference $(digest old) = enforced" "$text"
}

@test "signers see what a policy leaves open, and which sets they were not shown" {
    compute_make
    printf 'policy weak {\n    pcr 0 = %s\n}\n' "$(digest pcr)" >weak.policy
    printf 'policy values {\n    pcr 0 = %s\n}\n' "$(digest pcr)" >>ete/manifest-1.txt
    t policy enable compute weak.policy --manifest ete/manifest-1.txt
    expect 0
    t ete sign ete/manifest-1.txt --with weak.policy --key ete/key-1.pem -q
    expect 64
    contains "$errors" "The whole manifest"
    t ete sign ete/manifest-1.txt --with weak.policy --key ete/key-1.pem --yes -q
    expect 0
    [[ $errors != *"The whole manifest"* ]]
    contains "$errors" "warning: policy compute, set weak (no-secure-boot): "
    contains "$errors" "warning: policy compute, set weak (no-files): "
    contains "$errors" "warning: policy compute names the reference set $(digest old), which you were not shown"
    contains "$errors" "warning: policy values does not cover PCR 7"
    [[ $errors != *"policy compute does not cover"* ]]
}

@test "a link to a manifest's text stays one when the text is edited" {
    compute_make
    chmod 640 ete/manifest-1.txt
    ln -s ete/manifest-1.txt link
    t policy enable compute "$(digest new)" --manifest link
    expect 0
    t node replace n1 --ek "000b$(digest n2)" --manifest link
    expect 0
    [ -L link ]
    [ "$(stat -c %a ete/manifest-1.txt)" = 640 ]
    grep -q 'version = 3' ete/manifest-1.txt
}

@test "a policy whose last set is taken out is judged by PCRs alone, which is said" {
    compute_make "pcr 0 = $(digest pcr)"
    cp ete/manifest-1.txt before.txt
    t policy rollback compute "$(digest old)" --manifest ete/manifest-1.txt
    expect 0
    contains "$errors" "enforces no reference set any more: its nodes (1) are judged by the listed values of PCRs alone"
    t ete sign ete/manifest-1.txt --previous before.txt --key ete/key-1.pem --yes
    expect 0
    contains "$errors" "enforces no reference set any more"
    t ete sign ete/manifest-1.txt --key ete/key-2.pem --yes
    expect 0
    [[ $errors != *"any more"* ]]
}

@test "a text is not edited into one that refuses all nodes of a policy, nor is an enforced set staged" {
    local text=ete/manifest-1.txt

    compute_make "reference $(digest ended) = 2020-01-01T00:00:00Z"
    cp "$text" before.txt
    t policy rollback compute "$(digest old)" --manifest "$text"
    expect 1
    contains "$errors" "its nodes (1) are refused"
    t policy stage compute "$(digest old)" --manifest "$text"
    expect 1
    contains "$errors" "--others-until"
    cmp before.txt "$text"
}

@test "the client starts without libcurl and libarchive, and names a missing one when it needs it" {
    libraries=$(ldd "$tccpctl")
    refute grep -E 'libcurl|libarchive' <<<"$libraries"
    : >libarchive.so.13
    LD_LIBRARY_PATH=$PWD t version
    expect 0
    LD_LIBRARY_PATH=$PWD t support report.tar.gz
    expect 1
    contains "$errors" "install the package that contains libarchive.so.13"
}

@test "another program of its user cannot read the client's memory" {
    local as=() client

    # Root may read every process. The other user may be unable to enter the build directory.
    [ "$(id -u)" != 0 ] || as=(setpriv --reuid 65534 --regid 65534 --clear-groups)
    HOME=/nonexistent XDG_CONFIG_HOME='' "${as[@]}" /proc/self/fd/9 status --addr unix:/nonexistent --wait --timeout 60s \
        9<"$tccpctl" >/dev/null 2>&1 3>&- &
    client=$!
    is_closed() {
        [ "$(cat "/proc/$client/comm")" = 9 ] && ! "${as[@]}" cat "/proc/$client/environ" >/dev/null
    }
    wait_until 10 is_closed
    kill $client
}

#!/usr/bin/env bats
# The key holders' commands, which need no coordinator: signing, endorsing, succession and verification.

# shellcheck source=tests/system/client/offline.bash
. "$TOP_SRCDIR/tests/system/client/offline.bash"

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

@test "a misspelled option gets a suggestion, but never its opposite" {
    for wrong in --strict --needs_strict --need-strict; do
        t vm launch image $wrong
        expect 64
        contains "$errors" "did you mean --needs-strict?"
    done
    t vm delete web --no-wait
    expect 64
    [[ $errors != *'did you mean'* ]]
}

@test "ete show names the commands that show other files" {
    touch approval
    t ete show approval
    expect 4
    contains "$errors" "tccpctl ete approve"
}

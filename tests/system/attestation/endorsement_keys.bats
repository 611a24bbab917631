#!/usr/bin/env bats
# TPMs as manufacturers ship them: CAs, templates and nonces in NV memory, several keys, certificates that lie elsewhere,
# certificates that end. tpm2-tools make the keys that ours have to be.
# The tests of this file build on each other: one perimeter lives through all of them.

storage='fixedtpm|fixedparent|sensitivedataorigin|restricted|decrypt'

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=20s
    export TSS2_LOG=all+none
}

# --- a manufacturer, of whom the manifest knows the root alone: maker1 above maker2 above maker3 ---

maker_make() {
    local i issuer=()

    for i in 1 2 3; do
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-384 -nodes -subj "/CN=maker$i" -days 3000 \
            -keyout "maker$i.key" -out "maker$i.pem" "${issuer[@]}" 2>/dev/null
        openssl x509 -in "maker$i.pem" -outform DER -out "maker$i.der"
        issuer=(-CA "maker$i.pem" -CAkey "maker$i.key")
    done
    cp maker1.der ca/
}

# certify KEY DAYS: KEY.der and KEY.crt (PEM).
certify() {
    openssl x509 -new -force_pubkey "$1.pub" -subj / -CA maker3.pem -CAkey maker3.key -days "$2" -out "$1.crt" \
        -extfile <(printf '%s\n' keyUsage=critical,keyAgreement,keyEncipherment extendedKeyUsage=2.23.133.8.1 \
            subjectAltName=critical,dirName:tpm '[tpm]' a.2.23.133.2.{1=id:1,2=model,3=id:2})
    openssl x509 -in "$1.crt" -outform DER -out "$1.der"
}

# nv INDEX [WHO MAY READ] <CONTENT
nv() {
    cat >content
    tpm2_nvdefine -Q -C p -s "$(stat -c %s content)" -a "ppwrite|no_da|platformcreate|${2:-ownerread|authread}" "$1"
    tpm2_nvwrite -Q -C p -i content "$1"
}

padding() {
    head -c 100 /dev/zero | tr '\0' '\377'
}

# The first runs from one index into the next.
nv_cas() {
    head -c 300 maker2.der | nv 0x1c00100
    { tail -c +301 maker2.der && padding; } | nv 0x1c00101
    nv 0x1c00102 ownerread <maker3.der
}

# What follows is done to this host's TPM, which is new and empty.
blank() {
    swtpm_stop "$perimeter/tpm/$1"
    rm -rf "tpm/$1"
    mkdir -p "tpm/$1" "$1"
    swtpm_start "$perimeter/tpm/$1"
    TPM2TOOLS_TCTI=$(swtpm_tcti "$perimeter/tpm/$1")
    export TPM2TOOLS_TCTI
}

# key KEY COMMAND...: KEY.pub, KEY.name, and a certificate.
key() {
    "${@:2}" -Q -c key.ctx
    tpm2_readpublic -c key.ctx -f pem -o "$1.pub" | sed -n 's/^name: //p' >"$1.name"
    tpm2_flushcontext -t
    certify "$1" 1000
}

unhex() {
    tr a-f A-F <<<"$1" | basenc --base16 -d
}

# high_key KEY ALGORITHM HASH: by a template of the high range.
high_key() {
    case $3 in
    sha256) unhex ca3d0a99a2b93906f7a3342414efcfb3a385d44cd1fd459089d19b5071c0b7a0 ;;
    sha384) unhex b26e7d28d11a50bc53d882bcf5fd3a1a074148bb35d3b4e4cb1c0ad9bde419cacb47ba09699646150f9fc000f3f80e12 ;;
    esac >policy-b
    key "$1" tpm2_createprimary -C e -G "$2" -g "$3" -L policy-b -a "$storage|userwithauth|adminwithpolicy"
}

# two_keys HOST DAYS: RSA-2048, whose certificate lasts so long, and P-384.
two_keys() {
    blank "$1"
    nv_cas
    key "$1-rsa" tpm2_createek -G rsa
    certify "$1-rsa" "$2"
    nv 0x1c00002 <"$1-rsa.der"
    high_key "$1-p384" ecc384:aes256cfb sha384
    nv 0x1c00016 <"$1-p384.der"
}

# --- the perimeter ---

# The next manifest; the hosts that are named may have a certificate that has ended.
apply() {
    local name

    perimeter_manifest $(($(sed -n 's/^ *version = //p' manifest) + 1))
    for name in "$@"; do
        sed -i -E "/^(node|member) $name /a accept_expired_ek = yes" manifest
    done
    perimeter_sign
    perimeter_ctl perimeter apply manifest.signed
}

agent() {
    perimeter_configure_node "$1"
    [ ! -e "$1/given" ] || echo "ek-certificate = \"$perimeter/$1/given\"" >>"$1/nodeagent.conf"
    timeout 60 "$programs/nodeagent/nodeagent" --config="$1/nodeagent.conf" "${@:2}"
}

# name_by HOST KEY: in the manifest.
name_by() {
    echo "ek = $(cat "$2.name")" >"$1/identity"
    echo "node $1" >>hosts
    apply
}

# joins HOST KEY: that is who it says it is, and it registers.
joins() {
    agent "$1" --show-identity | grep -Fx "    ek = $(cat "$2.name")"
    name_by "$1" "$2"
    agent "$1" --try
}

ek_problems_are() {
    [ "$(perimeter_json '"=" + ([.problems[].code | select(test("-ek-"))] | join(" "))' status)" = "=$*" ]
}

level_has_risen() {
    [ "$(perimeter_json '.level >= 3' status)" = true ]
}

# The founder, and a member that joins, are named by their RSA keys, as earlier releases printed them.
setup_file() {
    local name

    load_support
    perimeter_begin
    cd "$perimeter" || return 1
    perimeter_make 3 0
    maker_make
    two_keys tc1 1000
    two_keys tc2 80
    blank tc3
    key tc3-ek tpm2_createek -G ecc
    cat tc3-ek.crt maker?.pem >tc3/given
    echo "ek-certificate = \"$perimeter/tc3/given\"" >>tc3/tcd.conf
    for name in tc1 tc2 tc3; do
        "$programs/tcd/tcd" --show-identity --config="$name/tcd.conf" >"$name/identity"
        [ $name = tc3 ] || sed -i "s/ek = .*/ek = $(cat "$name-rsa.name")/" "$name/identity"
    done
    perimeter_manifest 2
    perimeter_sign
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_start tc2
    perimeter_start tc3
    perimeter_enroll
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return 1
}

@test "members found and join under the keys that the manifest names, with the CAs that they bring" {
    eventually 30 tc1 tc2 tc3 -- cluster_is_whole
    [[ $(basenc --base16 -w0 request) == *"$(basenc --base16 -w0 tc1-rsa.der)"*"$(basenc --base16 -w0 maker2.der)"* ]]
    # Its seed opens: it need not join again.
    process_end tc2
    perimeter_start tc2
    eventually 30 tc1 tc2 tc3 -- digests_agree
    [ "$(grep -c 'registered.*role=member name=tc2' "$run/tc1.log")" = 1 ]
    eventually 30 tc1 -- level_has_risen
}

@test "a new node goes by P-384, and one that is named by its RSA key keeps its name without any state" {
    two_keys new 1000
    run -3 agent new --try
    [[ $output == *ek-not-in-manifest*"$(cat new-p384.name)"* ]]
    joins new new-p384
    two_keys old 1000
    agent old --show-identity | grep "^ *#.*$(cat old-rsa.name)"
    name_by old old-rsa
    run -0 agent old --try
    [[ $output == *"registered: node old"* && $output != *refused* ]]
}

@test "a template and a nonce in NV memory make the key; header and padding are no part of its certificate" {
    blank own
    nv_cas
    # P-256, with userWithAuth and noDA, without a policy.
    unhex 0023000b00030472000000060080004300100003001000000000 | nv 0x1c0000c
    printf 'a nonce' | nv 0x1c0000b
    # x and y of 32 bytes, as they lie in tss2's memory. (tpm2_createek 5.4 gets nonces wrong.)
    { printf '\x20\0a nonce' && head -c 121 /dev/zero && printf '\x20\0' && head -c 128 /dev/zero; } >unique
    key own tpm2_createprimary -C e -G ecc256:aes128cfb -u unique -a "$storage|userwithauth|noda"
    { unhex "100100$(printf %04x $(($(stat -c %s own.der) + 2)))1002" && cat own.der && padding; } | nv 0x1c0000a
    joins own own
}

@test "a nonce without a template goes into the profile's" {
    blank salted
    printf 'a nonce' | nv 0x1c00003
    { printf '\0\1a nonce' && head -c 249 /dev/zero; } >unique
    unhex 837197674484b3f81a90cc8d46a5d724fd52d76e06520b64f2a1da1b331469aa >policy-a
    key salted tpm2_createprimary -C e -G rsa2048:aes128cfb -u unique -L policy-a -a "$storage|adminwithpolicy"
    nv 0x1c00002 <salted.der
    agent salted --show-identity | grep -F "ek = $(cat salted.name)"
}

@test "what is left over in NV memory keeps no good key from serving" {
    blank used
    nv_cas
    key used tpm2_createek -G rsa
    nv 0x1c00002 <used.der
    printf 'not used' | nv 0x1c00003
    padding | nv 0x1c00004
    nv 0x1c0000a <own.der
    padding | nv 0x1c00016
    tpm2_nvdefine -Q -C p -s 100 -a 'ppwrite|authread|platformcreate' 0x1c00014
    joins used used
}

@test "keys of the high range" {
    local kind index algorithm hash

    for kind in '12 rsa2048:aes128cfb sha256' '14 ecc256:aes128cfb sha256' '1c rsa3072:aes256cfb sha384'; do
        read -r index algorithm hash <<<"$kind"
        blank "high$index"
        high_key high "$algorithm" "$hash"
        nv "0x1c000$index" <high.der
        cat maker?.der >"high$index/given"
        joins "high$index" high
    done
}

@test "a TPM without a certificate is given one, in any form; what is not its own is called that" {
    local form show

    blank bare
    key bare tpm2_createek -G ecc
    show=("$programs/nodeagent/nodeagent" --show-identity --tcti="$TPM2TOOLS_TCTI")
    run -1 "${show[@]}"
    [[ $output == *"holds no certificate"*--ek-certificate* ]]
    run -1 "${show[@]}" --ek-certificate own.crt
    [[ $output == *"for none of its endorsement keys"* ]]
    run -1 "${show[@]}" --ek-certificate bare.pub
    [[ $output == *"bare.pub is no certificate"* ]]
    run -1 "${show[@]}" --ek-certificate missing
    [[ $output == *"missing: No such file"* ]]
    sed 3d bare.crt >damaged
    run -1 "${show[@]}" --ek-certificate damaged
    [[ $output == *"damaged or cut off"* ]]
    sed 's/$/\r/' maker2.pem own.crt bare.crt maker3.pem | iconv -t UTF-16 >form1
    openssl x509 -in bare.crt -text >form2
    openssl crl2pkcs7 -nocrl -certfile bare.crt -outform DER >form3
    cat maker3.der bare.crt >form4
    for form in form? bare.der; do
        "${show[@]}" --ek-certificate "$form" | grep -F "ek = $(cat bare.name)"
    done
    ln -s ../form1 bare/given
    joins bare bare
}

@test "saved evidence has the CAs, and policy try tells of the end before it comes" {
    local try=(perimeter_tool policy try policy saved)

    printf 'policy p {\n    pcr 0 = %s\n}\n' "$perimeter_pcr_zero" >policy
    agent bare --save-evidence saved
    run -0 "${try[@]}" --ca maker1.pem
    [[ $output != *"ends at"* ]]
    run -3 "${try[@]}" --ca ca/root.der
    run -0 "${try[@]}" --ca maker1.pem --at "$(date -ud '920 days' +%F)"
    [[ $output == *"ends at"*accept_expired_ek* ]]
    run -3 "${try[@]}" --ca maker1.pem --at "$(date -ud '1002 days' +%F)"
    [[ $output == *certificate-expired* ]]
    run -0 "${try[@]}" --ca maker1.pem --at "$(date -ud '1002 days' +%F)" --accept-expired-ek
    mv saved/quote/ek_issuers.crt issuers
    run -3 "${try[@]}" --ca maker1.pem
    run -0 "${try[@]}" --ca maker1.pem --intermediate issuers
    run -3 "${try[@]}" --ca ca/root.der --intermediate issuers --intermediate maker1.pem
    cat maker?.pem bare.crt >saved/quote/ek.crt
    run -0 "${try[@]}" --ca maker1.pem
}

@test "certificates that end within 90 days need somebody until the key holders have decided" {
    eventually 10 tc1 -- ek_problems_are member-ek-ends
    certify new-p384 89
    cp new-p384.crt new/given
    agent new --try
    eventually 10 tc1 -- ek_problems_are member-ek-ends nodes-ek-end
    run -0 perimeter_ctl node explain new
    [[ $output == *"$(date -ud "$(openssl x509 -in new/given -noout -enddate | cut -d= -f2)" +%F)"*ATTENTION*accept_expired_ek* ]]
    apply new tc2
    eventually 10 tc1 -- ek_problems_are
}

@test "after its end a host gets in by the key holders' word for it, and by no other" {
    certify bare -1
    cat bare.crt maker?.pem >form1
    run -3 agent bare --try
    [[ $output == *certificate-expired*accept_expired_ek* ]]
    process_end tc3
    rm -r tc3/state
    certify tc3-ek -1
    cat tc3-ek.crt maker?.pem >tc3/given
    perimeter_start tc3
    eventually 20 tc3 -- perimeter_logged tc3 'not-joined.*reason=certificate-expired'
    apply bare tc3
    agent bare --try
    eventually 30 tc1 tc3 -- digests_agree
}

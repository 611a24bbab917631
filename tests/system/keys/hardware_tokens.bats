#!/usr/bin/env bats
# Three key holders keep their keys in SoftHSM tokens, from the founding of a perimeter to its recovery.
# The tests build on each other: one perimeter lives through all of them.
# shellcheck disable=SC2154 # The support files set perimeter, programs and tccpctl.

module=/usr/lib/softhsm/libsofthsm2.so

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/keys/custody.bash
    . "$TOP_SRCDIR/tests/system/keys/custody.bash"
    unset XDG_STATE_HOME XDG_CONFIG_HOME
    tokens=$BATS_FILE_TMPDIR
    export SOFTHSM2_CONF=$tokens/softhsm2.conf

    # The usual steps name key files. Here they get the tokens instead.
    # shellcheck disable=SC2317 # The support files call it.
    perimeter_tool() {
        local word words=() holder

        if [ "$1 $2" = 'ete init' ]; then
            set -- "${@:1:5}"
            for holder in 1 2 3; do
                ctl ete new-key "$(uri $holder)" -o json >"$tokens/$holder.json" || return
                set -- "$@" --holder "$(bare $holder)"
            done
        fi
        for word; do
            [[ ! $word =~ ete/key-(.)\.pem$ ]] || word=$(uri "${BASH_REMATCH[1]}")
            words+=("$word")
        done
        ctl "${words[@]}"
    }
}

# Without a terminal, a command that wants a PIN fails instead of waiting.
ctl() {
    setsid -w "${tccpctl[@]}" "HOME=$perimeter" "$programs/cli/tccpctl" "$@"
}

# bare HOLDER [OBJECT]: a URI without a source for the PIN.
bare() {
    echo "pkcs11:token=holder-$1;object=${2:-root}?module-path=$module"
}

uri() {
    echo "$(bare "$@")&pin-source=file:$tokens/pin-$1"
}

directory() {
    jq -r .directory "$tokens/$1.json"
}

# p11 HOLDER OPTION...: another program's view of the token.
p11() {
    GNUTLS_PIN=secret-pin-$1 p11tool --provider $module --login "${@:2}" "pkcs11:token=holder-$1"
}

# fails STATUS TEXT COMMAND...
fails() {
    run "-$1" "${@:3}"
    [[ $output == *"$2"* ]]
    [[ $output != *secret-pin* ]]
}

setup_file() {
    load_support
    mkdir "$tokens/store"
    echo "directories.tokendir = $tokens/store" >"$SOFTHSM2_CONF"
    for holder in 1 2 3 4; do
        softhsm2-util --init-token --free --label "holder-$holder" --pin "secret-pin-$holder" --so-pin officer
        printf 'secret-pin-%s\r\n' $holder >"$tokens/pin-$holder"
    done
    closed_make 1
    cd "$perimeter" || return
    sed -i '/^development/d' ./*/*.conf
    # The keys forget the development manifest, and found a closed epoch.
    for holder in 1 2 3; do
        : >"$(directory $holder)/key.ledger"
        cp ete/perimeter.root "$(directory $holder)"
    done
    epoch_prepare 1 tc1
    closed_start tc1
    perimeter_local tc1 cluster bootstrap --out request --wait
    endorse 1
    endorse 2
    perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    perimeter_ctl perimeter apply --closed request.endorsement.closed --yes --wait
    perimeter_ctl cluster backup "$perimeter/saved"
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return
}

@test "a new key cannot leave its token, and replaces no other key" {
    run -0 p11 1 --list-privkeys
    [[ $output == *CKA_NEVER_EXTRACTABLE*CKA_SENSITIVE* ]]
    [ "$(base64 -d "$(directory 1)/key.pub" | sha256sum | cut -c -64)" = "$(ctl ete show ete -o json | jq -r '.keys[0]')" ]
    fails 1 'already has a key with this name' ctl ete new-key "$(uri 1)"
    fails 64 'no name for the new key' ctl ete new-key "pkcs11:token=holder-1?module-path=$module"
    refute grep -rl 'secret-pin' "$perimeter"
}

@test "the token opens its share of a backup" {
    run -0 ctl ete check saved --key "$(bare 1)" --passphrase-file "$tokens/pin-1"
    [[ $output == *"your key opens its share"* ]]
}

@test "every spelling of the URI leads to the same ledger" {
    local listed spelling

    listed=$(p11 1 --list-privkeys --only-urls)
    sed 's/lease = .*/lease = 77s/' manifest >rival
    for spelling in "$listed?module-path=$module" 'PKCS11:object=%72oot;token=holder%2d1' \
        'pkcs11:token=holder-1?module-name=softhsm2'; do
        fails 3 version-signed ctl ete sign rival --key "$spelling" --passphrase-file "$tokens/pin-1" --yes -o json
    done
    [ ! -e rival.signed ]
}

@test "a key does not sign where its ledger is missing" {
    export XDG_STATE_HOME=$PWD/elsewhere
    fails 4 'has no ledger here' ctl ete sign rival --key "$(uri 1)" --root ete/perimeter.root --yes
    fails 64 'can contradict what it has signed' ctl ete new-key --existing "$(uri 1)"
    [ ! -e elsewhere ]
    unset XDG_STATE_HOME

    # Setting a key up again keeps its ledger.
    ctl ete new-key --existing "$(uri 1)" --yes
    grep '^manifest 1 ' "$(directory 1)/key.ledger"
}

@test "a PIN is asked for on the terminal, tried once, and never shown" {
    local check=(ctl ete check saved --key)

    echo secret-pin-0 >"$tokens/wrong"
    fails 64 'cannot be a URI with pin-value' "${check[@]}" "$(bare 2)&pin-value=secret-pin-2"
    fails 1 'cannot read a PIN' "${check[@]}" "$(bare 2)&pin-source=secret-pin-2"
    fails 64 'add ?pin-source=FILE' "${check[@]}" "$(bare 2)"
    fails 5 'PIN of the token holder-2 is wrong' "${check[@]}" "$(bare 2)" --passphrase-file "$tokens/wrong"
    run -0 env "HOME=$perimeter" python3 - "$programs/cli/tccpctl" "${check[@]:1}" "$(bare 2)" <<'END'
import os, pty, sys
child, terminal = pty.fork()
if child == 0:
    os.execv(sys.argv[1], sys.argv[1:])
screen = b""
try:
    while text := os.read(terminal, 4096):
        screen += text
        if screen.endswith(b"PIN of the token holder-2: "):
            os.write(terminal, b"secret-pin-2\n")
except OSError:
    pass
print(screen.decode())
sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
END
    [[ $output == *"has had a wrong PIN"*"your key opens its share"* ]]
    [[ $output != *secret-pin* ]]
}

@test "a URI that names no single key gets a message that says what to do" {
    local check=(ctl ete check saved --key)

    fails 64 'URI is malformed' "${check[@]}" 'pkcs11:tokn=holder-1'
    fails 4 'cannot load the PKCS #11 module' "${check[@]}" "pkcs11:?module-path=$PWD/missing.so"
    fails 4 'no working module' "${check[@]}" 'pkcs11:?module-name=missing'
    fails 4 "'token=holder-1;serial=" "${check[@]}" "$(bare 9)"
    fails 1 'several tokens match' "${check[@]}" "pkcs11:object=root?module-path=$module"
    fails 4 'no public key matches' "${check[@]}" "$(bare 1 other)"
    ctl ete new-key "$(uri 1 other)"
    fails 1 'several keys match' "${check[@]}" "pkcs11:token=holder-1?module-path=$module"
    mkdir empty
    echo "directories.tokendir = $PWD/empty" >empty.conf
    SOFTHSM2_CONF=$PWD/empty.conf fails 4 'plug the token in' "${check[@]}" "$(bare 1)"
}

@test "a key that could sign but never recover does not join the root" {
    local object

    fails 64 'must be p256' ctl ete new-key "$(uri 4)" --algorithm ed25519
    ctl ete new-key edwards.pem --algorithm ed25519 --no-passphrase
    softhsm2-util --import edwards.pem --token holder-4 --label edwards --id 01 --pin secret-pin-4
    p11 4 --generate-privkey ecdsa --curve secp256r1 --label sign-only
    for object in edwards sign-only; do
        fails 1 'open its share of the seed' ctl ete new-key --existing "$(uri 4 $object)" --yes
        fails 1 'open its share of the seed' ctl ete init other --name other --holder "$(uri 4 $object)"
        fails 1 'open its share of the seed' ctl ete succeed --key "$(uri 1)" --add "$(uri 4 $object)" --yes
    done
    [ ! -e other ]
    [ ! -e "$(directory 1)/succession-1.signed" ]
}

@test "a token whose two halves of a key do not belong together signs nothing" {
    cp -a "$tokens/store" "$tokens/store.before"
    id=$(p11 3 --list-privkeys | sed -n 's/^\tID: //p' | tr -d :)
    GNUTLS_PIN=secret-pin-3 p11tool --provider $module --login --batch --delete 'pkcs11:token=holder-3;type=private'
    ctl ete new-key stranger.pem --no-passphrase
    p11 3 --write --load-privkey stranger.pem --label root --id "$id"
    fails 3 'cannot sign' ctl ete succeed --threshold 3 --key "$(uri 3)" --out mismatched --yes
    [ ! -e mismatched ]

    # This key may not derive, and that says nothing about the backup.
    fails 1 'cannot derive a secret' ctl ete check saved --key "$(uri 3)"
    [[ $output != *damaged* ]]
    rm -r "$tokens/store"
    mv "$tokens/store.before" "$tokens/store"
}

@test "a token's key verifies the members' TPMs" {
    local verify=(ctl ete verify tc1.request --manifest manifest.signed --key "$(uri 1)" --yes -o json)

    perimeter_local tc1 cluster request --challenge "$(ctl ete challenge -o name)" --out tc1.request --wait
    perimeter_local tc1 cluster unlock "$("${verify[@]}" | jq -r '.locked[0]')"
    [ "$("${verify[@]}" | jq .complete)" = true ]
    grep '^verified 1 ' "$(directory 1)/key.ledger"
}

@test "two tokens recover the coordinator from a backup" {
    wipe tc1
    image_boot tc1 member.efi
    closed_start tc1
    asks tc1 saved
    releases 1
    releases 2
    [ "$(restores tc1 -o json | jq .era)" = 1 ]
    grep '^recovery 1 ' "$(directory 2)/key.ledger"
}

@test "an approval is checked against the images and the inventory in the key's directory" {
    closed_manifest 2 members.policy
    PYTHONPATH=$TOP_SRCDIR/tests/system/closed_hosts python3 -B - >approval <<'END'
import sys
from approval_messages import encode
parts = {"format": [1], "manifest": [open("manifest", "rb").read()], "variant": [b"vm"], "member_versions": [b"1"]}
sys.stdout.buffer.write(encode("Approval", parts))
END
    fails 4 "there is no $(directory 1)/images/1/member.efi" ctl ete approve approval --key "$(uri 1)" --yes
    install -D member.efi "$(directory 1)/images/1/member.efi"
    [ "$(ctl ete approve approval --key "$(uri 1)" --yes -o json | jq .signatures)" = 1 ]
    [ -s "$(directory 1)/key.inventory" ]
}

@test "tokens sign a succession that replaces one of them" {
    local succeed=(ctl ete succeed --root ete/perimeter.root --yes) new

    new=$(ctl ete new-key "$(uri 4)" -o json | jq -r .key_id)
    "${succeed[@]}" --key "$(uri 1)" --add "$(bare 4)" --remove "$(bare 3)"
    "${succeed[@]}" --key "$(uri 2)"
    [ "$(ctl ete show ete -o json | jq -r '"\(.succession) \(.keys | length) \(.keys[2])"')" = "1 3 $new" ]
}

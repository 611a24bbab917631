#!/usr/bin/env bats
# What a key holder sees and refuses, against an operator who drafts freely. No coordinator runs, because the review is
# offline. Each test can run alone.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/keys/custody.bash
. "$TOP_SRCDIR/tests/system/keys/custody.bash"
scripts=$TOP_SRCDIR/tests/system/closed_hosts

# boot ROLE VERSION MODEL [QUIRK...]: saves the evidence of that boot, and predicts its policy.
boot() {
    local name=$1-$2-$3 image=images/$2/$1.efi

    image_boot n1 "$image" "${@:4}"
    perimeter_step "$programs/nodeagent/nodeagent" --config="$perimeter/n1/nodeagent.conf" --save-evidence="$name"
    if [ "$1" = member ]; then
        perimeter_step perimeter_tool policy predict --values --name members --image "$image" --like "$name" --out "member-$2.policy"
    else
        perimeter_step perimeter_tool policy predict --name compute --image "$image" --like "$name" --out "$name.policy"
        perimeter_step perimeter_tool policy compile "$name.policy"
    fi
}

setup_file() {
    local version role

    [ "$(id -u)" = 0 ] || skip "saving evidence needs root"
    perimeter_begin
    perimeter_make 1 2
    cd "$perimeter" || return
    rm ete/*.ledger
    perimeter_step perimeter_tool perimeter bundle bundle.other --root ete/perimeter.root --manifest manifest.signed
    # The tests hash these images a thousand times, so they get the smallest kernel that a prediction accepts.
    printf 'LOADED_IMAGE::LoadOptions Linux initrd' >texts
    objcopy --add-section .strings=texts --change-section-vma .strings=0x20000 \
        /usr/lib/systemd/boot/efi/linuxx64.efi.stub small-kernel
    # This is the PE header's MajorImageVersion.
    printf '%x: 01\n' $(($(od -An -tu4 -j60 -N4 small-kernel) + 68)) | xxd -r - small-kernel
    export image_kernel=$perimeter/small-kernel
    for version in 1 2 3; do
        mkdir -p images/$version
        for role in member node; do
            image_make images/$version/$role.efi $role $version
            boot $role $version plain
        done
    done
    boot node 1 other other_firmware
    boot node 2 other other_firmware
    boot node 2 driver driver
    closed_manifest 1 member-1.policy node-1-plain.policy
    perimeter_step perimeter_tool ete sign manifest --key ete/key-3.pem --yes --out template.signed
    mkdir holder
    cp -p ete/key-1.pem ete/perimeter.root holder
    ln -s "$perimeter/images" holder/images
    keys=holder perimeter_step inventory 1 ca/*.der ./*/identity node-1-plain node-1-other
}

teardown_file() {
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    cd "$perimeter" || return
    keys=$(mktemp -d keys-XXXX)
    cp -a holder/. "$keys"
}

# draft VERSION "MEMBER-VERSIONS" NODE-POLICY...: also sets `shown` to the options for signing it.
draft() {
    local version images=()

    shown=("${@:3}")
    shown=("${shown[@]/#/--with=}")
    for version in $2; do
        images+=("--image=images/$version/member.efi")
        shown+=("--image=images/$version/node.efi")
    done
    shown+=("${images[@]}")
    perimeter_step perimeter_tool policy predict --force --values --name members "${images[@]}" --like node-1-plain --out members.policy
    closed_manifest "$1" members.policy "${@:3}"
}

@test "a driver, a TPM or a CA that the holder does not know is refused despite --yes, until it is added" {
    draft 1 2 node-2-driver.policy
    refuses "drivers and option ROMs (PCR 2)" sign 1 "${shown[@]}" --like node-2-driver
    [[ $output == *"ete inventory --key KEY DIRECTORY"* ]]
    run -0 perimeter_tool host check node-2-driver
    digest=$(awk '/driver or ROM/ { print $4 }' <<<"$output")
    run -0 inventory 1 node-2-driver/eventlog.bin
    [[ $output == *"driver or ROM      ${digest:?}"* ]]

    ek=000b$(digest manifest)
    sed -i "/^node n2 /,/^}/s/ek = .*/ek = $ek/" manifest
    refuses "node n2 has the TPM ${ek:0:16}" sign 1 "${shown[@]}"
    inventory 1 --tpm "${ek^^}"

    sed -i "/member_policy/a manufacturer_ca = $(base64 -w0 "$baseline/../ca/root.der")" manifest
    refuses "manufacturer's CA" sign 1 "${shown[@]}"
    openssl x509 -inform der -in "$baseline/../ca/root.der" | sed 's/$/\r/' | iconv -t utf-16 >windows.pem
    inventory 1 windows.pem

    [ ! -e manifest.signed ]
    run -0 sign 1 "${shown[@]}"
    [[ $output == *"Newly allowed:"*"node n2, with the TPM ${ek:0:16}, from --tpm"* ]]
    [[ $output == *"for nodes, from node-2-driver/eventlog.bin"* ]]
}

@test "a withdrawn image stays refused, whatever is given, until the holder restores it" {
    draft 1 "1 2" node-{1,2}-plain.policy
    sign 1 "${shown[@]}"
    draft 2 2 node-2-plain.policy
    run -0 sign 1
    [[ $output == *"Withdrawn:"*"member image 1 ("*"Allowed member images: 2"$'\n'"Allowed node images: 2"* ]]
    [[ $output == *"Changes:"* && $output != *"The whole manifest"* && $output != *"not shown"* ]]

    draft 3 "1 2" node-2-plain.policy
    refuses "member image 1 (" sign 1
    run -0 inventory 1 images/1/member.efi
    [[ $output == *"stays withdrawn"* ]]
    refuses "is withdrawn from version 2 on" sign 1 "${shown[@]}"
    inventory 1 --restore "$(grep -oP -- '--restore \K\w+' <<<"$output")"
    run -0 sign 1
    [[ $output == *$'Newly allowed:\n  member image 1 ('* ]]

    inventory 1 --withdraw "$(perimeter_identity n2 ek)"
    draft 4 "1 2" node-2-plain.policy
    refuses "is withdrawn from version 4 on" sign 1
    sed -i '/^node n2 /,/^}/d' manifest
    [ "$(sign 1 -o json | jq -r '.withdrawn[].id')" = "$(perimeter_identity n2 ek)" ]
}

# signed_by KEY KEY [OPTION...]: completes the manifest, and keeps it as VERSION.signed in the keys' directory.
signed_by() {
    sign "$1" "${shown[@]}" "${@:3}"
    sign "$2" "${shown[@]}" "${@:3}"
    cp manifest.signed "$keys/$(awk '$1 == "version" { print $3 }' manifest).signed"
}

three_keys() {
    local key

    for key in 2 3; do
        cp -p "ete/key-$key.pem" "$keys"
        cp "$keys/key-1.pem.inventory" "$keys/key-$key.pem.inventory"
    done
}

@test "what other keys have withdrawn does not return through a key that skipped that manifest" {
    local what

    three_keys
    draft 1 "1 2" node-{1,2}-plain.policy node-2-other.policy
    signed_by 1 2
    draft 2 2 node-2-plain.policy
    sed -i '/^node n2 /,/^}/d' manifest
    signed_by 2 3 --previous "$keys/1.signed"

    # Key 3 has never allowed image 1, and key 1 has never stopped allowing it.
    draft 3 "1 2" node-{1,2}-plain.policy node-2-other.policy
    sign 3 "${shown[@]}" --previous "$keys/2.signed"
    for _ in 1 2 3 4 5 6; do
        run sign 1 --previous "$keys/2.signed"
        [ "$status" != 0 ] || break
        [[ $output == *"withdrawn from version 2 on, by other key holders"* ]]
        what+=$(grep 'it allows' <<<"$output")
        refuses "withdrawn from version 2 on" sign 1
        inventory 1 --restore "$(grep -oP -- '--restore \K\w+' <<<"$output")"
    done
    [[ $status == 0 && $output == *"Newly allowed:"*"member image 1 ("* ]]
    [[ $what == *"member image 1"* && $what == *"node image 1"* && $what == *TPM* && $what == *"PCR 0"* ]]
}

@test "a withdrawal cannot be signed below a version that the operator holds back" {
    draft 1 "1 2" node-{1,2}-plain.policy
    sign 1 "${shown[@]}"
    cp manifest first
    draft 3 "1 2" node-{1,2}-plain.policy
    sign 1
    draft 2 2 node-2-plain.policy
    refuses "this is version 2, but this key has reviewed version 3" sign 1
    [ ! -e manifest.signed ]
    cp first manifest
    run -0 sign 1
    [[ $output == *"this is the old version 1, and you have signed version 3 since"* ]]
    draft 4 2 node-2-plain.policy
    run -0 sign 1
    [[ $output == *"Withdrawn:"*"member image 1 ("* ]]
}

@test "a holder is warned when the manifest before is withheld, incomplete or cannot be checked" {
    local previous

    three_keys
    draft 1 "1 2" node-{1,2}-plain.policy
    signed_by 1 2
    draft 2 "1 2" node-2-other.policy
    sign 2 "${shown[@]}"
    cp manifest.signed "$keys/incomplete"
    sign 3 "${shown[@]}"
    cp manifest.signed "$keys/2.signed"
    cp -a "$keys" "$keys.before"

    for previous in '' 1.signed incomplete 2.signed; do
        cp -a "$keys.before/." "$keys"
        draft 3 "1 2" node-1-plain.policy
        run -0 sign 1 ${previous:+--previous "$keys/$previous"}
        if [ "$previous" = 2.signed ]; then
            [[ $output == *"a policy that you cannot check, so it may have withdrawn the node image 1 ("* ]]
        else
            [[ $output == *"you have not been shown version 2 with all signatures"* ]]
        fi
    done
}

@test "an image that is not a plain build is refused until the holder names each deviation" {
    mkdir -p images/4
    image_deviations=lock:ab,add:cd image_make images/4/member.efi member 4
    cp images/1/node.efi images/4
    draft 1 4 node-1-plain.policy
    refuses "member image 4 has the build deviation lock:ab" sign 1 "${shown[@]}"
    inventory 1 --deviation lock:ab
    refuses "build deviation add:cd" sign 1 "${shown[@]}"
    inventory 1 --deviation add:cd
    sign 1 "${shown[@]}"
}

@test "a long list of changes is shown to its end" {
    draft 1 1 node-1-plain.policy
    awk 'BEGIN { for (i = 0; i < 8; i++) { printf "policy padding%d {\n", i
        for (k = 0; k < 200; k++) printf "pcr 1 = %064d\n", k; print "}" } }' >>manifest
    printf 'policy zz {\npcr 1 = %064d\n}\n' 0 >>manifest
    sign 1 "${shown[@]}" 2>&1 | grep -x '+ policy zz'
}

@test "the inventory takes nothing from the operator's documents, and is not replaced when it is damaged" {
    for file in manifest template.signed bundle.other images/1; do
        run -1 inventory 1 $file
        [[ $output == *"hint: give CA certificates"* ]]
    done
    for file in "$keys/key-7.pem" ete/key-1.pem.pub ete manifest ca/root.pem; do
        run ! perimeter_tool ete inventory --key "$file" --yes ca/*.der
        [ ! -e "$file.inventory" ]
    done
    run -64 inventory 1 --deviation lock
    run -0 inventory 1 ca/root.der --image images/1/node.efi
    [[ $output == *"calls itself"*"TPM root"* ]]
    cp {holder,"$keys"}/key-1.pem.inventory
    run -64 inventory 1 --tpm 000b12
    run -4 inventory 1 --restore 12345678
    run -64 perimeter_tool ete inventory --key "$keys/key-1.pem" node-2-driver
    cmp {holder,"$keys"}/key-1.pem.inventory

    truncate -s -3 "$keys/key-1.pem.inventory"
    run -1 inventory 1 ca/*.der
    [[ $output == *"is damaged"* ]]
}

@test "each change of an honest approval is refused, named on the screen, or known to be harmless" {
    python3 -B "$scripts/approval_mutations.py" "${TCCP_SEED:-1}"
}

@test "over a random sequence of manifests, what the screens showed equals what can boot" {
    python3 -B "$scripts/approval_sequences.py" "${TCCP_SEED:-1}" 40
}

@test "when any two of three keys sign, nothing withdrawn returns unless a holder restores it or is warned" {
    python3 -B "$scripts/approval_signers.py" "${TCCP_SEED:-1}" 12
}

@test "the same holds at every place in an approval, and for more seeds" {
    only_with_all
    for seed in 2 3 4; do
        python3 -B "$scripts/approval_mutations.py" $seed all
        python3 -B "$scripts/approval_sequences.py" $seed 300
        python3 -B "$scripts/approval_signers.py" $seed 150
    done
}

# Software TPMs that are given the boot of a closed host's image. The images are real unified kernel images with the
# labels of closed hosts, but nothing boots them. Sourced after support.bash and boots.sh, and used in $perimeter.
# shellcheck shell=bash disable=SC2154  # perimeter and boot_log are the caller's

baseline=$TOP_SRCDIR/tests/vectors/boots/baseline
firmware_log=$TOP_SRCDIR/tests/system/closed_hosts/firmware_log.py
# shellcheck disable=SC2034  # for the tests
image_nts="tccp.nts=time.test tccp.nts_ca=$(printf %064d 2)"

# image_make FILE ROLE VERSION [PERIMETER [EPOCH]]: the labels are those of a plain build. These variables change them:
#   image_release     another release; if it is empty, the labels are those of release 0.4
#   image_deviations  words with commas between them
#   image_words       further words for the command line, such as $image_nts
#   image_without     a word that the command line lacks, such as tccp.reset=clears_memory
image_make()
{
    local release=${image_release-0.5.0} words

    words=$(grep -v '^#' "$TOP_SRCDIR/appliance/cmdline" | xargs)
    printf 'ID=tccp-%s\nVARIANT_ID=vm\nVERSION_ID=%s\nTCCP_TIME=1\n' "$2" "$3" >osrel
    if [ -n "$release" ]; then
        printf 'TCCP_RELEASE=%s\nTCCP_LOCK=%064d\n' "$release" 1 >>osrel
    else
        words=${words/tccp.reset=clears_memory/}
    fi
    [ -z "${image_deviations:-}" ] || echo "TCCP_DEVIATIONS=$image_deviations" >>osrel
    printf '%s tccp.perimeter=%s tccp.epoch=%s%s' "${words/${image_without:-}/}" "${4:-$(cat id)}" "${5:-1}" \
        "${image_words:+ $image_words}" >cmdline
    echo osrel | cpio --quiet -o -H newc >initrd
    objcopy --add-section .osrel=osrel --change-section-vma .osrel=0x20000 \
        --add-section .cmdline=cmdline --change-section-vma .cmdline=0x30000 \
        --add-section ".linux=${image_kernel:-$TOP_BUILDDIR/guest/demo/kernel}" --change-section-vma .linux=0x2000000 \
        --add-section .initrd=initrd --change-section-vma .initrd=0x4000000 \
        /usr/lib/systemd/boot/efi/linuxx64.efi.stub unsigned.efi
    perimeter_step openssl rsa -passin pass:snakeoil -in /usr/share/ovmf/PkKek-1-snakeoil.key -out db.key
    perimeter_step sbsign --key db.key --cert /usr/share/ovmf/PkKek-1-snakeoil.pem --output "$1" unsigned.efi
}

# A field of IMA's log, in hexadecimal, after its size.
ima_field()
{
    printf '%02x000000%s' $((${#1} / 2)) "$1"
}

# ima_measure HOST PATH DIGEST
ima_measure()
{
    local data

    data=$(ima_field "$(printf 'sha256:\0' | xxd -p)$3")$(ima_field "$(printf '%s\0' "$2" | xxd -p)")
    printf '0a000000%040d%s%s' 1 "$(ima_field "$(printf ima-ng | xxd -p)")" "$(ima_field "$data")" | xxd -r -p >>"$1/ima"
    eventually 10 -- extend "$1" "10:sha256=$(xxd -r -p <<<"$data" | digest -)"
}

# image_boot HOST IMAGE [QUIRK...]: the captured boot, with this image's digests in place of its own. The quirks are
# those of firmware_log.py, and last `unlogged`, which extends PCR 0 without an event.
image_boot()
{
    local specs quirks=("${@:3}") unlogged=()
    local -x TPM2TOOLS_TCTI TSS2_LOG=all+none

    if [ "${*: -1}" = unlogged ]; then
        unset 'quirks[-1]'
        unlogged=("0:sha256=$perimeter_pcr_zero")
    fi
    paste -d / <("$boot_log" events "$baseline/eventlog.bin" | cut -d = -f 2) \
        <("$TOP_BUILDDIR/tests/support/tools/predict_dump" learn "$baseline/eventlog.bin" "$2" | cut -d ' ' -f 3) |
        sed 's|.*|s/&/|' >digests.sed
    xxd -p "$baseline/eventlog.bin" | tr -d '\n' | sed -f digests.sed | xxd -r -p |
        "$firmware_log" "${quirks[@]}" >"$1/events"
    swtpm_reset "$perimeter/tpm/$1"
    TPM2TOOLS_TCTI=$(swtpm_tcti "$perimeter/tpm/$1")
    tpm2_startup -c 2>/dev/null || true # It may be started already.
    mapfile -t specs < <("$boot_log" events "$1/events")
    extend "$1" "${unlogged[@]}" "${specs[@]}"
    tpm2_pcrread -Q sha256:0,1,2,3,4,5,6,7,8,9 -o pcrs
    : >"$1/ima"
    ima_measure "$1" boot_aggregate "$(digest pcrs)"
    sed -i -e "s|^event-log = .*|event-log = \"$perimeter/$1/events\"|" \
        -e "s|^ima-log = .*|ima-log = \"$perimeter/$1/ima\"|" "$1"/*.conf
}

predict()
{
    perimeter_tool policy predict --like "$baseline" --force "$@"
}

# closed_manifest VERSION MEMBERS-POLICY [NODE-POLICY[=staged]...]: the last node, n3, stays an ordinary one.
closed_manifest()
{
    local set

    perimeter_manifest "$1"
    sed -i -e '/development = /d' -e 's/member_policy = any/member_policy = members/' manifest
    cat "$2" >>manifest
    rm -f manifest.signed
    [ $# -gt 2 ] || return 0
    sed -i '/^node n[12] /,/^}/s/policy = any/policy = compute/' manifest
    echo 'policy compute {' >>manifest
    for set in "${@:3}"; do
        [[ $set == *=* ]] || set+="=enforced"
        perimeter_step perimeter_tool policy compile "${set%=*}"
        echo "reference $(digest "${set%=*}.set") = ${set#*=}" >>manifest
    done
    echo '}' >>manifest
}

# inventory KEY [ARGUMENT...], with a key from $keys.
inventory()
{
    perimeter_tool ete inventory --key "${keys:-ete}/key-$1.pem" --yes "${@:2}"
}

# inventory_begin KEY: unless the key has an inventory, its holder has seen all hosts and the captured boot.
# An earlier release, which $tool names, has no inventory.
inventory_begin()
{
    [ -n "${tool:-}" ] || [ -e "${keys:-ete}/key-$1.pem.inventory" ] ||
        perimeter_step inventory "$1" "$perimeter"/ca/*.der "$perimeter"/*/identity "$baseline"
}

# inventory_restore KEY: lets the key allow again whatever it has withdrawn.
inventory_restore()
{
    local options

    mapfile -t options < <(inventory "$1" -o json | jq -r '.[] | select(.state == "withdrawn") | "--restore=" + .id')
    [ ${#options[@]} = 0 ] || perimeter_step inventory "$1" "${options[@]}"
}

# sign KEY [OPTION...] and endorse KEY [OPTION...], with a key from $keys.
sign()
{
    inventory_begin "$1"
    perimeter_tool ete sign manifest --key "${keys:-ete}/key-$1.pem" --yes "${@:2}"
}

endorse()
{
    inventory_begin "$1"
    perimeter_tool ete endorse request --manifest manifest.signed --key "${keys:-ete}/key-$1.pem" --yes "${@:2}"
}

# Makes $keys a copy of the keys without their ledgers and inventories.
keys_forget()
{
    keys=$(mktemp -d keys-XXXX)
    cp -p ete/*.pem ete/perimeter.root "$keys"
}

# Gives a node a launcher. Where its agent could not lock its memory, the locking is simulated.
launcher_add()
{
    perimeter_launcher "$1"
    (ulimit -l unlimited 2>/dev/null) ||
        sed -i "s|^agent = {|&\"/usr/bin/env\", \"LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/memory_lock.so\", |" \
            "$1/launcher.conf"
}

# refuses TEXT COMMAND...
refuses()
{
    run -3 "${@:2}"
    echo "$output"
    [[ $output == *"$1"* ]]
}

# Runs the agent as a closed node's init does before the launcher.
unlock()
{
    mkdir -p "$1/drive"
    "$TOP_BUILDDIR/tests/support/tools/member_init" "$1/drive" /usr/bin/env \
        "LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/memory_lock.so" \
        "$TOP_BUILDDIR/nodeagent/nodeagent" --try --config="$perimeter/$1/nodeagent.conf"
}

has_two_voters()
{
    [ "$(perimeter_json '[.[] | select(.role == "voter")] | length' cluster members)" = 2 ]
}

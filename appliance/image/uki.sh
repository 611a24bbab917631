# Joins systemd-stub, the kernel, the initrd and the image's identity into a unified kernel image (UKI), and signs it.
# shellcheck shell=bash disable=SC2154  # appliance/build sets the variables

uki_stub=/usr/lib/systemd/boot/efi/linuxx64.efi.stub
# A slot has 128 MiB, and its file system needs some of that.
uki_size_max=$((124 << 20))

kernel_options()
{
    # Only one serial port can be a console, so the second one keeps the kernel's early output instead.
    local consoles='earlycon=efifb earlyprintk=ttyS1,115200,keep console=ttyS0,115200 console=tty0' changes=''

    [ "$early_dma" = block ] || changes+='s/efi=disable_early_pci_dma//;'
    [ "$uncleared_memory" = refuse ] || changes+='s/tccp.reset=clears_memory//;'
    [ "$diagnostic" = no ] || changes+="s/console=null/$consoles/; s/panic=-1/panic=0/"
    sed "s/#.*//; s/\r//; $changes" "$top/appliance/cmdline" | xargs
}

# sections_place NAME FILE...: prints the options with which objcopy appends these sections to the stub, one on each line.
sections_place()
{
    local size address

    read -r size address < <(pinned objdump --section-headers "$base$uki_stub" | awk 'NF == 7 { last = $3 " " $4 }
        END { print last }')
    size=$((16#$size)) address=$((16#$address))
    while [ $# != 0 ]; do
        address=$(((address + size | 0xfff) + 1))
        size=$(stat -c %s "$2")
        printf '%s\n' "--add-section=$1=$2" "--change-section-vma=$1=$address"
        shift 2
    done
}

# uki_make INITRD DEVIATIONS-FILE IMAGE
uki_make()
{
    local identity=$work/identity linux=("$kernel"/boot/vmlinuz-*) id=tccp-$role sections

    # No release takes an image with this ID for a closed host's.
    [ "$diagnostic" = no ] || id=tccp-diagnostic-$role
    mkdir -p "$identity"
    printf '%s\n' "ID=$id" "VARIANT_ID=$variant" "VERSION_ID=$version" "TCCP_TIME=$time" >"$identity/os-release"
    inputs_labels "$2" >>"$identity/os-release"
    printf '%s tccp.perimeter=%s tccp.epoch=%s' "$(kernel_options)" "$perimeter" "$epoch" >"$work/cmdline"
    [ -z "$succession" ] || printf ' tccp.succession=%s' "$succession" >>"$work/cmdline"
    printf %s "$nts_words" >>"$work/cmdline"
    # The kernel unpacks one archive after the other, so the large one can come from the cache.
    cp "$1" "$work/initrd"
    cpio_pack "$identity" >>"$work/initrd"
    mapfile -t sections < <(sections_place .osrel "$identity/os-release" .cmdline "$work/cmdline" \
        .initrd "$work/initrd" .linux "${linux[0]}")
    # --preserve-dates keeps the time of day out of the header. --strip-all leaves nothing after the last section, so
    # that signing adds no padding, which would change the digest.
    pinned objcopy --preserve-dates --strip-all "${sections[@]}" "$base$uki_stub" "$3"
    touch "$3"
    chmod 644 "$3"
    [ "$(stat -c %s "$3")" -le $uki_size_max ] ||
        die "The $role image is larger than $((uki_size_max >> 20)) MiB, so it would not fit a host's slot."
}

# file_u32 FILE OFFSET
file_u32()
{
    od -An -tu4 -j "$2" -N 4 "$1"
}

# file_range FILE START END
file_range()
{
    dd if="$1" bs=1M iflag=skip_bytes,count_bytes skip="$2" count=$(($3 - $2)) status=none
}

# Prints the Authenticode digest of an image without gaps between its sections. The digest covers everything but the
# header's checksum, the header's entry for the signatures, and the signatures at the end of the file.
uki_digest()
{
    local header checksum entry end

    header=$(file_u32 "$1" 60)
    checksum=$((header + 88))
    entry=$((header + 168))
    end=$(($(stat -c %s "$1") - $(file_u32 "$1" $((entry + 4)))))
    {
        file_range "$1" 0 $checksum
        file_range "$1" $((checksum + 4)) $entry
        file_range "$1" $((entry + 8)) $end
    } | sha256
}

# uki_sign IMAGE DIGEST
uki_sign()
{
    quietly sbsign --key "$key" --cert "$cert" --output "$1.signed" "$1" ||
        die "Cannot sign the image. --key and --cert must be an RSA key and its certificate in PEM format."
    [ "$(uki_digest "$1.signed")" = "$2" ] || die "sbsign changed the image's digest."
    mv "$1.signed" "$1"
}

# little_endian SIZE NUMBER: prints the number as that many bytes.
little_endian()
{
    local i

    for ((i = 0; i < $1; i++)); do
        printf '%b' "$(printf '\\x%02x' $(($2 >> 8 * i & 255)))"
    done
}

# Prints the time of the sources as an EFI_TIME.
efi_time()
{
    local fields field

    read -ra fields < <(date -u -d "@$time" '+%Y %-m %-d %-H %-M %-S')
    little_endian 2 "${fields[0]}"
    for field in "${fields[@]:1}" 0 0 0 0 0 0 0 0 0; do
        little_endian 1 "$field"
    done
}

# platform_key_make FILE: writes the certificate as a platform key that is signed by itself, as setup mode requires. The
# format is UEFI's EFI_VARIABLE_AUTHENTICATION_2. sbvarsign counts months from 0, and so can write an invalid date.
platform_key_make()
{
    local global_guid='\x61\xdf\xe4\x8b\xca\x93\xd2\x11\xaa\x0d\x00\xe0\x98\x03\x2b\x8c'
    local pkcs7_guid='\x9d\xd2\xaf\x4a\xdf\x68\xee\x49\x8a\xa9\x34\x7d\x37\x56\x65\xa7'
    local attributes=0x27 header_size=24 revision=0x200 type=0xef1 content_info_size=19

    openssl x509 -in "$cert" -outform DER -out "$work/certificate"
    quietly sbsiglist --owner "$root_uuid" --type x509 --output "$work/list" "$work/certificate"
    {
        printf '%b' 'P\x00K\x00' "$global_guid"
        little_endian 4 $attributes
        efi_time
        cat "$work/list"
    } >"$work/text"
    openssl smime -sign -binary -noattr -md sha256 -signer "$cert" -inkey "$key" -in "$work/text" -outform DER \
        -out "$work/content-info"
    # UEFI wants the SignedData without the ContentInfo around it.
    tail -c +$((content_info_size + 1)) "$work/content-info" >"$work/signature"
    {
        efi_time
        little_endian 4 $((header_size + $(stat -c %s "$work/signature")))
        little_endian 2 $revision
        little_endian 2 $type
        printf '%b' "$pkcs7_guid"
        cat "$work/signature" "$work/list"
    } >"$work/signed"
    mv "$work/signed" "$1"
}

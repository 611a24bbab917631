# Joins systemd-stub, the kernel, the initrd and the image's identity into a unified kernel image (UKI), and signs it.
# shellcheck shell=bash disable=SC2154  # appliance/build sets the variables

uki_stub=/usr/lib/systemd/boot/efi/linuxx64.efi.stub
# A slot has 128 MiB, and its file system needs some of that.
uki_size_max=$((124 << 20))

# uki_make INITRD IMAGE
uki_make()
{
    local identity=$work/identity linux=("$kernel"/boot/vmlinuz-*) linux_address=$((32 << 20)) initrd_address

    mkdir -p "$identity"
    printf '%s\n' "ID=tccp-$role" "VARIANT_ID=$variant" "VERSION_ID=$version" "TCCP_TIME=$time" >"$identity/os-release"
    printf '%s tccp.perimeter=%s tccp.epoch=%s' "$(sed 's/#.*//; s/\r//' "$top/appliance/cmdline" | xargs)" \
        "$perimeter" "$epoch" >"$work/cmdline"
    [ -z "$succession" ] || printf ' tccp.succession=%s' "$succession" >>"$work/cmdline"
    printf %s "$nts_words" >>"$work/cmdline"
    # The kernel unpacks one archive after the other, so the large one can come from the cache.
    cp "$1" "$work/initrd"
    cpio_pack "$identity" >>"$work/initrd"
    initrd_address=$(((linux_address + $(stat -c %s "${linux[0]}") | 0xffffff) + 1))
    # --preserve-dates keeps the time of day out of the header. --strip-all leaves nothing after the last section, so
    # that signing adds no padding, which would change the digest.
    pinned objcopy --preserve-dates --strip-all \
        --add-section ".osrel=$identity/os-release" --change-section-vma .osrel=0x20000 \
        --add-section ".cmdline=$work/cmdline" --change-section-vma .cmdline=0x30000 \
        --add-section ".linux=${linux[0]}" --change-section-vma ".linux=$linux_address" \
        --add-section ".initrd=$work/initrd" --change-section-vma ".initrd=$initrd_address" "$base$uki_stub" "$2"
    touch "$2"
    chmod 644 "$2"
    [ "$(stat -c %s "$2")" -le $uki_size_max ] ||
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

# Adds Microsoft's CAs of 2023 to the UEFI variables with which guests with Secure Boot start. Debian's OVMF has only
# those of 2011, under which Microsoft no longer signs. The result depends only on pinned files.
#
# The file is an EDK II store of authenticated variables. The functions handle bytes as hexadecimal text.
# shellcheck shell=bash disable=SC2154  # appliance/build sets the variables

uefi_certificates=/usr/lib/python3/dist-packages/virt/firmware/certs

hex_encode()
{
    od -An -v -tx1 | tr -d ' \n'
}

# le32_encode NUMBER
le32_encode()
{
    printf %02x $(($1 & 255)) $(($1 >> 8 & 255)) $(($1 >> 16 & 255)) $(($1 >> 24))
}

# le32_decode HEX
le32_decode()
{
    echo $((16#${1:6:2}${1:4:2}${1:2:2}${1:0:2}))
}

# signature_lists DATA NAME...: prints an EFI_SIGNATURE_LIST for each of these certificates that DATA lacks.
signature_lists()
{
    local x509_guid=a159c0a5e494a74a87b5ab155c2bf072 microsoft_guid=bd9afa775903324dbd6028f4e78f784b name der size

    for name in "${@:2}"; do
        der=$(packaged "$base$uefi_certificates/$name.pem" | openssl x509 -outform der | hex_encode)
        size=$((16 + ${#der} / 2))
        [[ $1 == *"$der"* ]] ||
            printf %s $x509_guid "$(le32_encode $((28 + size)))" 00000000 "$(le32_encode $size)" $microsoft_guid "$der"
    done
}

# uefi_variables_extend FILE: prints the new file.
uefi_variables_extend()
{
    local file store_end at=200 header name data name_size new extended=0

    # Offsets count hex digits. The variables begin after 100 bytes of headers, which give the store's size.
    file=$(packaged "$1" | hex_encode)
    store_end=$((2 * (72 + $(le32_decode "${file:176:8}"))))
    new=${file:0:at}
    while [ "${file:at:4}" = aa55 ]; do
        header=${file:at:120}
        name_size=$((2 * $(le32_decode "${header:72:8}")))
        name=${file:at+120:name_size}
        data=${file:at+120+name_size:2*$(le32_decode "${header:80:8}")}
        at=$(((at + 120 + name_size + ${#data} + 7) / 8 * 8))
        # The state 3f means that a variable is in force. The names are KEK and db, in UTF-16.
        case ${header:4:2}:$name in
        3f:4b0045004b000000) data+=$(signature_lists "$data" MicrosoftCorporationKEK2KCA2023) ;;&
        3f:640062000000) data+=$(signature_lists "$data" MicrosoftUEFICA2023 WindowsUEFICA2023) ;;&
        3f:4b0045004b000000 | 3f:640062000000) extended=$((extended + 1)) ;;
        esac
        new+=${header:0:80}$(le32_encode $((${#data} / 2)))${header:88}$name$data
        while ((${#new} % 8 != 0)); do new+=ff; done
    done
    ((extended == 2 && ${#new} <= store_end)) || die "Cannot add certificates to ${1##*/}: its format has changed."
    printf %s "$new" "${file:${#new}}" | tr a-f A-F | basenc --base16 --decode
}

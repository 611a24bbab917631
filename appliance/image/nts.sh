# Pins NTS servers and their CA in an image. lib/appliance/image_identity.c reads the words that this adds to the
# kernel's command line. The image depends on the certificates, but not on how their files were encoded.
# shellcheck shell=bash disable=SC2154,SC2034  # the variables are shared with appliance/build

nts_options_check()
{
    local server

    [ "${nts_servers[0]:+given}" = "${nts_cas[0]:+given}" ] ||
        usage_error "Give both --nts-server and --nts-ca, or neither."
    [ ${#nts_servers[@]} -le 4 ] || usage_error "Give --nts-server at most four times."
    for server in "${nts_servers[@]}"; do
        [[ $server =~ ^[a-z0-9][a-z0-9.-]{0,99}(:([1-9][0-9]{0,4}))?$ && ${BASH_REMATCH[2]:-0} -le 65535 ]] ||
            usage_error "--nts-server needs one host name or IPv4 address, with an optional :PORT, not ${server@Q}."
    done
    need_files "${nts_cas[@]}"
}

# certificates_list FILE: prints each certificate in base64 on a line. Nothing else, such as a key, leaves the file.
certificates_list()
{
    local text begin=-----BEGINCERTIFICATE-----

    # This also removes byte order marks, and the zeros of UTF-16.
    text=$(tr -cd '!-~' <"$1")
    if [[ $text == *$begin* ]]; then
        grep -oE -- "${begin}[^-]*" <<<"$text" | cut -c $((${#begin} + 1))-
    elif openssl x509 -inform DER -noout <"$1" 2>/dev/null; then
        base64 -w 0 <"$1"
        echo
    elif [[ $text == *PRIVATEKEY-----* ]]; then
        die "${1@Q} holds a private key. --nts-ca needs the certificate of the servers' CA."
    else
        die "${1@Q} holds no certificate in PEM or DER format. Export the CA's certificate in one of these."
    fi
}

# nts_ca_add FILE
nts_ca_add()
{
    local line der=$work/certificate

    certificates_list "$1" >"$work/certificates"
    while read -r line; do
        { base64 -d <<<"$line" >"$der" && openssl x509 -inform DER -outform DER <"$der" | cmp -s - "$der"; } \
            2>/dev/null ||
            die "A certificate in ${1@Q} is cut short, damaged or followed by other data. Export it again."
        # This is no error, because an old image must stay reproducible.
        openssl x509 -inform DER -noout -checkend 0 <"$der" >/dev/null ||
            say "Warning: a certificate in ${1@Q} has expired."
        cat "$der" >>"$work/nts-ca.der"
        openssl x509 -inform DER <"$der" >>"$work/nts-ca.pem"
    done <"$work/certificates"
}

nts_pin()
{
    local file servers=${nts_servers[*]}

    for file in "${nts_cas[@]}"; do
        nts_ca_add "$file"
    done
    additions+=("/etc/nts-ca.pem=$work/nts-ca.pem")
    nts_words=" tccp.nts=${servers// /,} tccp.nts_ca=$(sha256 <"$work/nts-ca.der")"
}

#include "lib/attest/ek_x509.h"

#include "lib/base/time_text.h"

X509 *ek_x509_next(struct reader *reader)
{
    size_t size = reader->left < EK_CERTIFICATE_SIZE_MAX ? reader->left : EK_CERTIFICATE_SIZE_MAX;
    const uint8_t *at = reader->at;
    X509 *certificate = size ? d2i_X509(NULL, &at, (long)size) : NULL;

    if (certificate) {
        (void)reader_view(reader, (size_t)(at - reader->at));
    }
    ERR_clear_error();
    return certificate;
}

X509 *ek_x509_of(struct view der)
{
    struct reader reader = reader_of(der);
    OWN_X509 X509 *certificate = ek_x509_next(&reader);

    return reader_done(&reader) ? TAKE(certificate) : NULL;
}

uint64_t ek_x509_end_s(const X509 *certificate)
{
    const struct tm epoch = {.tm_year = 70, .tm_mday = 1};
    struct tm end;
    int days, seconds;
    uint64_t end_s;

    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1 ||
        OPENSSL_gmtime_diff(&days, &seconds, &epoch, &end) != 1 || days <= 0) {
        return 1;
    }
    end_s = (uint64_t)days * 86400 + (uint64_t)seconds;
    return end_s < TIME_TEXT_MAX_S ? end_s : TIME_TEXT_MAX_S;
}

/* Inside lib/attest only: certificates of TPMs and their manufacturers as OpenSSL has them. */
#ifndef TCCP_ATTEST_EK_X509_H
#define TCCP_ATTEST_EK_X509_H

#include "lib/attest/ek_certificate.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

static inline void ek_x509_cleanup(X509 **certificate)
{
    X509_free(*certificate);
}
#define OWN_X509 __attribute__((cleanup(ek_x509_cleanup)))

/* The certificate with which the reader goes on. NULL, and nothing is read, where there is none. */
X509 *ek_x509_next(struct reader *reader);
/* NULL unless it is one certificate and nothing else. */
X509 *ek_x509_of(struct view der);
/* Its notAfter in seconds since 1970, from 1 (also where it is no time) to TIME_TEXT_MAX_S. */
uint64_t ek_x509_end_s(const X509 *certificate);

/* The chain and the dates of ek_certificate_check(); `trust` has its authorities. */
WARN_UNUSED enum status ek_chain_check(X509 *certificate, struct view issuers,
                                       const struct ek_trust *trust, uint64_t *ret_not_after_s,
                                       struct refusal *ret_refusal);

#endif

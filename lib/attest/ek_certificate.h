/* Certificates of endorsement keys: check 2 of the appraisal. */
#ifndef TCCP_ATTEST_EK_CERTIFICATE_H
#define TCCP_ATTEST_EK_CERTIFICATE_H

#include "lib/attest/certificate_list.h"
#include "lib/attest/tpm_structures.h"
#include "lib/base/refusal.h"

enum {
    EK_CERTIFICATE_SIZE_MAX = 8192,
    EK_CA_COUNT_MAX = 128,
    EK_ISSUER_COUNT_MAX = 8,       /* CAs that a host brings */
    EK_CHAIN_SIZE_MAX = 14 * 1024, /* of these and its certificate: what a Hello has room for */
    EK_ENDS_SOON_S = 90 * 86400,
};

#define EK_EXPIRED_REMEDY                                                                          \
    "to keep the host, the key holders sign `accept_expired_ek = yes` in its entry of the "        \
    "manifest"

/* Whether people are to be told of an end, near or past. not_after_s 0: none is known. */
static inline bool ek_ends_soon(uint64_t not_after_s, uint64_t now_s)
{
    return not_after_s != 0 && not_after_s <= now_s + EK_ENDS_SOON_S;
}

/*
 * The public area is of an endorsement key by one of the templates L-1, H-1 (RSA-2048), L-2, H-2
 * (P-256), H-3 (P-384) or H-6 (RSA-3072) of the TCG EK Credential Profile 2.5, sections B.3 and
 * B.4: type, name algorithm, attributes, policy, symmetric algorithm, scheme. A manufacturer's own
 * template may differ in how the host is let use the key. REFUSAL_EK_MISMATCH names what differs.
 */
WARN_UNUSED enum status ek_template_check(const struct tpm_public *ek, struct refusal *ret_refusal);
/* The TPMT_PUBLIC of template L-1 for TPM_ALGORITHM_RSA, or else of L-2. */
WARN_UNUSED enum status ek_template_build(uint16_t type, struct bytes *ret_template);

/* All of what follows but the chain and the dates. */
WARN_UNUSED enum status ek_certificate_profile_check(struct view certificate,
                                                     const struct tpm_public *ek,
                                                     struct refusal *ret_refusal);

/* CAs that were taken apart once: to do so costs as much as the check of a certificate, for each of
 * them. Never changes: threads may share it. */
struct ek_authorities;
/* DER; at most EK_CA_COUNT_MAX, and each a certificate, or else every check refuses: EK_CHAIN.
 * STATUS_NO_MEMORY, STATUS_CRYPTO. */
WARN_UNUSED enum status ek_authorities_new(const struct view *cas, size_t ca_count,
                                           struct ek_authorities **ret_authorities);
void ek_authorities_free(struct ek_authorities *authorities); /* NULL is ignored */
DEFINE_OWN_POINTER(ek_authorities, ek_authorities_free)

/* What a certificate is held against. */
struct ek_trust {
    /* Roots and intermediates of TPM manufacturers, DER; each is trusted by itself. */
    const struct view *cas;
    size_t ca_count;
    const struct ek_authorities *authorities; /* in their place, unless NULL */
    uint64_t now_s;                           /* seconds since 1970 */
    bool accepts_expired;                     /* the certificate and its CAs may have ended */
};

/* What a certificate that holds tells. */
struct ek_facts {
    uint64_t not_after_s; /* when the first certificate of its chain ends, or ended */
    /* It names a maker whose TPMs are all chips, or firmware in chips. Those who make virtual ones
     * under the same name, as IBM, Google and Microsoft do, are not among them. */
    bool is_of_chip;
};

/*
 * The certificate (DER, nothing after it) of the endorsement key `ek`:
 * - chains to a CA that is trusted, if need be through `issuers` (DER, one after the other), which
 *   came with it and are trusted with nothing: EK_CHAIN, CERTIFICATE_EXPIRED, NOT_YET_VALID;
 * - is an EK certificate by the TCG EK Credential Profile: extended key usage 2.23.133.8.1, key
 *   usage keyEncipherment (RSA) or keyAgreement (ECC), no CA, TPM manufacturer, model and version
 *   in the subject alternative name: EK_CERTIFICATE;
 * - is for the key in `ek`, which is of a known template: EK_MISMATCH.
 */
WARN_UNUSED enum status ek_certificate_check(struct view certificate, struct view issuers,
                                             const struct tpm_public *ek,
                                             const struct ek_trust *trust,
                                             struct ek_facts *ret_facts,
                                             struct refusal *ret_refusal);

/* --- for who puts together what is to be checked; nothing is verified here --- */

/* Of the key in a certificate: `type`, and `rsa` or `ecc`. False for a CA, and for what can be no
 * endorsement key. */
bool ek_certificate_key(struct view certificate, struct tpm_public *ret_key);
/* The one for this TPMT_PUBLIC, of several the one that ends last; empty: there is none. */
struct view ek_certificate_find(const struct certificate_list *list, struct view public_area);
/* Those that stand above the certificate, the nearest first, as far as the limits allow. */
WARN_UNUSED enum status ek_issuers_select(struct view certificate,
                                          const struct certificate_list *list,
                                          struct bytes *ret_issuers);

#endif

/* The certificates of a VM's virtual TPM (lib/protocol/vm/vtpm.h). */
#ifndef TCCP_CRYPTO_X509_VTPM_H
#define TCCP_CRYPTO_X509_VTPM_H

#include "lib/crypto/x509.h"

/* Go and GnuTLS refuse a certificate if the OID of an extension has an arc as large as our UUID.
 * They do not look into subjectDirectoryAttributes, so the portable form has the chain there. */
enum vtpm_ca_form {
    VTPM_CA_PORTABLE,
    VTPM_CA_LEGACY, /* with the chain in the bundle extension, where tccpctl 0.3 expects it */
};

/* It is self-signed, and carries `chain`. */
WARN_UNUSED enum status certificate_make_vtpm_ca(enum vtpm_ca_form form,
                                                 const struct private_key *ca,
                                                 const struct digest *vm, struct view chain,
                                                 uint64_t not_before_s, uint64_t not_after_s,
                                                 struct bytes *ret_der);

/* The chain of either form. It is empty if the certificate has none, or a malformed one. */
struct view certificate_vtpm_chain(const struct certificate_parts *parts);

/* These follow the TCG EK Credential Profile, have the VM's id as their subject, and never expire.
 * The highest bit of the modulus must be set. */
WARN_UNUSED enum status certificate_issue_rsa_ek(const struct private_key *ca,
                                                 const struct digest *vm, struct view modulus,
                                                 uint32_t exponent, struct bytes *ret_der);
WARN_UNUSED enum status certificate_issue_p256_ek(const struct private_key *ca,
                                                  const struct digest *vm, struct view point,
                                                  struct bytes *ret_der);

#endif

/* Making the certificates of a VM's virtual TPM (lib/protocol/vm/vtpm.h). */
#ifndef TCCP_CRYPTO_X509_VTPM_H
#define TCCP_CRYPTO_X509_VTPM_H

#include "lib/crypto/keys.h"

/* It is self-signed, and has `chain` where the cluster's CA certificate has its bundle. */
WARN_UNUSED enum status certificate_make_vtpm_ca(const struct private_key *ca,
                                                 const struct digest *vm, struct view chain,
                                                 uint64_t not_before_s, uint64_t not_after_s,
                                                 struct bytes *ret_der);

/* These follow the TCG EK Credential Profile, have the VM's id as their subject, and never expire.
 * The highest bit of the modulus must be set. */
WARN_UNUSED enum status certificate_issue_rsa_ek(const struct private_key *ca,
                                                 const struct digest *vm, struct view modulus,
                                                 uint32_t exponent, struct bytes *ret_der);
WARN_UNUSED enum status certificate_issue_p256_ek(const struct private_key *ca,
                                                  const struct digest *vm, struct view point,
                                                  struct bytes *ret_der);

#endif

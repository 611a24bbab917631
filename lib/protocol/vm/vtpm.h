/*
 * The keys and certificates of a VM's virtual TPM (docs/internals/vtpm.md).
 *
 * Invariants:
 * - Each vTPM has a secret, which the coordinator derives from the seed and the VM's id. It goes
 *   only where K_VM goes in a launch order. The VM's owners never get it.
 * - Each vTPM has its own CA, whose key follows from that secret and signs only EK certificates. So
 *   a node can certify a TPM only for a VM that it was given.
 * - tc_sign vouches for that CA's key, which the coordinator derives itself. It signs nothing that
 *   a node has chosen.
 */
#ifndef TCCP_PROTOCOL_VTPM_H
#define TCCP_PROTOCOL_VTPM_H

#include "lib/crypto/hpke.h"
#include "lib/crypto/x509_vtpm.h"
#include "lib/protocol/wire/signed_message.h"

struct bundle_expectation;
struct cluster_trust;
struct tpm_public;

#define PHRASE_TPM_UNREADABLE                                                                      \
    "its vTPM cannot be read from the replaced disk: `vm backup restore --name` gives a new VM "   \
    "with a new vTPM"

enum { VTPM_SECRET_SIZE = 32 };

enum vtpm_key { VTPM_KEY_STATE, VTPM_KEY_MIGRATION, VTPM_KEY_CA };
WARN_UNUSED enum status vtpm_key_derive(struct view secret, enum vtpm_key use,
                                        struct secret *ret_key);
/* The private key of the CA. */
WARN_UNUSED enum status vtpm_ca_key(struct view secret, struct private_key **ret_key);

/* For a launch order to the node with this tk_kem. `entropy` must be fresh. */
WARN_UNUSED enum status vtpm_secret_seal(struct view secret, const struct digest *vm,
                                         const struct scope *scope, struct view tk_kem,
                                         const uint8_t entropy[HPKE_ENTROPY_SIZE],
                                         struct bytes *ret_sealed);
WARN_UNUSED enum status vtpm_secret_open(struct view sealed, const struct digest *vm,
                                         const struct scope *scope,
                                         const struct private_key *tk_kem,
                                         struct secret *ret_secret);

/* `ek` is an RSA-2048 or a P-256 key. */
WARN_UNUSED enum status vtpm_ek_certify(struct view secret, const struct digest *vm,
                                        const struct tpm_public *ek, struct bytes *ret_der);

/* The CA's self-signed certificate. It has the dates of the cluster's CA certificate, and carries
 * that certificate and tc_sign's signature in an extension. */
WARN_UNUSED enum status vtpm_ca_make(enum vtpm_ca_form form, struct view secret,
                                     const struct digest *vm, const struct scope *scope,
                                     struct view cluster_ca, const struct signer *tc_sign,
                                     struct bytes *ret_der);

struct vtpm_ca {
    struct digest vm;
    struct view spki; /* inside the certificate */
};
/* Follows the chain from the pinned perimeter id to this CA. Refusals: CERTIFICATE_CHAIN,
 * BAD_SIGNATURE, and those of cluster_trust_check(). */
WARN_UNUSED enum status vtpm_ca_check(struct view der, const struct bundle_expectation *expectation,
                                      struct vtpm_ca *ret_ca, struct cluster_trust *ret_trust,
                                      struct refusal *ret_refusal);
/* *ret_spki is the endorsement key, inside `der`. REFUSAL_EK_CHAIN. */
WARN_UNUSED enum status vtpm_ek_check(const struct vtpm_ca *ca, struct view der,
                                      struct view *ret_spki, struct refusal *ret_refusal);

#endif

/* What a factory does to a TPM, before any guest has seen it. */
#ifndef TCCP_NODEAGENT_TPM_MANUFACTURE_H
#define TCCP_NODEAGENT_TPM_MANUFACTURE_H

#include "lib/base/sha256.h"

/* Leaves the state of a new TPM in the working directory. It has a SHA-256 PCR bank, and
 * certificates for an RSA-2048 and a P-256 endorsement key at the TCG's standard indexes. */
WARN_UNUSED enum status manufacture_tpm(const struct digest *vm, struct view secret);

#endif

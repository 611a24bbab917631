/*
 * Inside lib/tpm only: the form of a sealed secret at rest.
 *
 *     u32 format (2) | u32 fixed PCRs | u32 PCRs with a choice
 *     | for each of these, ascending: u16 count, then the values | TPM2B_PUBLIC | TPM2B_PRIVATE
 *
 * Format 1, which is read for ever, has no PCRs with a choice, and no word about them.
 * Format 3 has the seal counter's limit, a u64 other than 0, after the format.
 */
#ifndef TCCP_TPM_SEALED_BLOB_H
#define TCCP_TPM_SEALED_BLOB_H

#include "lib/tpm/seal_policy.h"

struct sealed_blob {
    bool is_first_format;
    struct seal_policy policy;
    TPM2B_PUBLIC public;
    TPM2B_PRIVATE private;
};
void sealed_blob_free(struct sealed_blob *blob);
DEFINE_OWN_VALUE(sealed_blob, sealed_blob_free)

/* In format 3 if it has a limit, and otherwise in format 2. */
WARN_UNUSED enum status sealed_blob_write(const struct sealed_blob *blob, struct bytes *ret_bytes);
/* STATUS_MALFORMED unless it is exactly what sealed_blob_write() makes, or made in format 1. */
WARN_UNUSED enum status sealed_blob_parse(struct view bytes, struct sealed_blob *ret_blob);

#endif

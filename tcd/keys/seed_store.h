/*
 * A seed on disk: one file for each epoch, sealed to this machine's TPM, never anything else.
 *
 *     "TCCPSEED" | u32 format (1) | perimeter_id (32) | epoch (u64) | blob of tpm_seal() (u32 size)
 *
 * What is sealed is seed | perimeter_id | epoch: the head tells a person and an early error what
 * the file is, what is inside is believed. If the blob has a limit, the seed's terms follow inside
 * it, as three u64.
 */
#ifndef TCCP_TCD_SEED_STORE_H
#define TCCP_TCD_SEED_STORE_H

#include "lib/base/canonical.h"
#include "lib/tpm/tpm.h"

enum { SEED_FILE_SIZE_MAX = TPM_SEALED_BLOB_SIZE_MAX + 1024 };

/* What a closed member seals together with its seed (tcd/keys/custody.h). All are 0 in a copy
 * without a limit. */
struct seed_terms {
    uint64_t limit;            /* The copy opens while the seal counter is at most this. */
    uint64_t manifest_version; /* The manifest whose boots can open it. */
    uint64_t retired_before;   /* Copies for manifests before this one no longer open. */
};

/* Replaces the file of this scope in the folder, whole or not at all: temporary file, fsync,
 * rename, fsync of the folder; mode 0600. */
WARN_UNUSED enum status seed_store_write(const char *folder, const struct scope *scope,
                                         struct tpm *tpm, const struct pcr_policy *pcrs,
                                         const struct secret *seed);
/* Whether there is a file of this scope, sealed to just what these PCRs may be (tpm_seal()). */
bool seed_store_is_sealed_to(const char *folder, const struct scope *scope,
                             const struct pcr_policy *pcrs);
/* STATUS_NOT_FOUND, STATUS_IO; STATUS_MALFORMED: damaged, or of another perimeter or epoch;
 * STATUS_REFUSED: the TPM does not open it. seed_size: what the seed must have. */
WARN_UNUSED enum status seed_store_read(const char *folder, const struct scope *scope,
                                        struct tpm *tpm, size_t seed_size, struct secret *ret_seed);

/* Sealing and opening without the disk. `path` only names the file in the log. */
WARN_UNUSED enum status seed_file_make(const struct scope *scope, struct tpm *tpm,
                                       const struct pcr_policy *pcrs, const struct secret *seed,
                                       const struct seed_terms *terms, struct bytes *ret_file);
WARN_UNUSED enum status seed_file_open(struct view file, const char *path,
                                       const struct scope *scope, struct tpm *tpm, size_t seed_size,
                                       struct secret *ret_seed, struct seed_terms *ret_terms);

/* The form of the file, for the fuzz target as well. */
WARN_UNUSED enum status seed_file_parse(struct view file, struct scope *ret_scope,
                                        struct view *ret_blob);

#endif

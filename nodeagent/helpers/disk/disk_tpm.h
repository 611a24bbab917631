/*
 * The state of a VM's vTPM in its boot disk's store, and the stream socket to its tccp-tpm.
 *
 *     record     size (u32) | swtpm's encrypted state; the size 0 means that there is none
 *     greeting   to tccp-tpm, once: the vTPM's secret | is_incoming (u8) | the stored record
 *     change     from tccp-tpm: a record. The answer is one byte, 1 for success or 0 for failure.
 *
 * The store holds the last record at DISK_TPM_OFFSET, and gets each in one atomic write.
 *
 * Invariants:
 * - From the first time that the guest may run, a change succeeds only when it is durable. While
 *   this node may not write, the change waits.
 * - Earlier changes succeed and are dropped. They come from powering the TPM on, or from a
 *   migration that loads what the store already has, and every later record is complete.
 * - A damaged record is refused. It is never replaced by a new TPM.
 */
#ifndef TCCP_NODEAGENT_DISK_TPM_H
#define TCCP_NODEAGENT_DISK_TPM_H

#include "lib/protocol/vm/vtpm.h"

enum {
    DISK_TPM_HEAD_SIZE = sizeof(uint32_t),
    DISK_TPM_RECORD_SIZE_MAX = 256 * 1024, /* bytes; the TPM has less than 200 KiB of NV memory */
    DISK_TPM_STATE_SIZE_MAX = DISK_TPM_RECORD_SIZE_MAX - DISK_TPM_HEAD_SIZE,
};

WARN_UNUSED static inline enum status disk_tpm_head_parse(const uint8_t *head, size_t *ret_size)
{
    struct reader reader = reader_of((struct view){head, DISK_TPM_HEAD_SIZE});

    *ret_size = reader_u32(&reader);
    return *ret_size <= DISK_TPM_STATE_SIZE_MAX ? STATUS_OK : STATUS_MALFORMED;
}

/* Pure. Returns STATUS_BUSY until the record is complete. Nothing may follow it. */
WARN_UNUSED enum status disk_tpm_change_parse(struct view received, size_t *ret_size);

struct disk_layer;
struct disk_tpm;
struct pollfd;

/* Reads the record and begins the greeting. Takes the socket when it succeeds. The layer and
 * `name`, which is for the log, must outlive the result. REFUSAL_DISK_CHANGED. */
WARN_UNUSED enum status disk_tpm_new(int fd, struct view secret, struct disk_layer *layer,
                                     const char *name, struct disk_tpm **ret_tpm,
                                     struct refusal *ret_refusal);
/* Accepts NULL. */
void disk_tpm_free(struct disk_tpm *tpm);

/* What poll() has to wait for before disk_tpm_step(). Accepts NULL. */
struct pollfd disk_tpm_watch(const struct disk_tpm *tpm);
void disk_tpm_step(struct disk_tpm *tpm);

#endif

/*
 * SANS-IO. One VM's disk as tccp-disk holds it: a store, when QEMU may write to it, and what QEMU
 * sees while there is nothing in it. disk_client.h says what setup, run, note and release do.
 */
#ifndef TCCP_NODEAGENT_DISK_LAYER_H
#define TCCP_NODEAGENT_DISK_LAYER_H

#include "nodeagent/disk/disk_control.h"
#include "nodeagent/helpers/disk/nbd_session.h"

struct disk_layer;

/* These four fill in the reply's state and refusal, whatever they return. initial_variables: the
 * template of the VM's UEFI; empty where it has none. */
WARN_UNUSED enum status disk_layer_setup(const struct disk_request *setup,
                                         const struct store_files *files,
                                         struct view initial_variables,
                                         struct disk_layer **ret_layer, struct disk_reply *reply);
/* salt: fresh. */
WARN_UNUSED enum status disk_layer_run(struct disk_layer *layer, const struct disk_request *run,
                                       const uint8_t salt[STORE_SALT_SIZE],
                                       struct disk_reply *reply);
WARN_UNUSED enum status disk_layer_note(struct disk_layer *layer, struct disk_reply *reply);
WARN_UNUSED enum status disk_layer_release(struct disk_layer *layer, struct disk_reply *reply);

/* It was set up for a migration, and has not opened the files. */
bool disk_layer_is_incoming(const struct disk_layer *layer);
/* Where the store ends, at the largest size that it was told. */
uint64_t disk_layer_present_limit(const struct disk_layer *layer);
/* The store has begun to write, whether or not it was released since. */
bool disk_layer_has_begun(const struct disk_layer *layer);
/* The number of the writer as which it has begun, or 0. */
uint64_t disk_layer_writer(const struct disk_layer *layer);
/* Whether that writer may write now. */
bool disk_layer_may_write(const struct disk_layer *layer);
/* NULL until the files are open. A run may replace it. */
struct store *disk_layer_store(const struct disk_layer *layer);
/* Of one that has. Until the next write, the files open in just this closed state. */
WARN_UNUSED enum status disk_layer_cut(struct disk_layer *layer, struct disk_state *ret_state);

/* Whether discarded clusters still take space that this node may free. */
bool disk_layer_can_reclaim(const struct disk_layer *layer);
/* Frees it. After a failure the space stays in use until the next call. */
void disk_layer_reclaim(struct disk_layer *layer);
/* As store_settle(), which frees it too. A failure only makes the next backups larger. */
void disk_layer_settle(struct disk_layer *layer);

/* Writes nothing. NULL is fine. */
void disk_layer_free(struct disk_layer *layer);
DEFINE_OWN_POINTER(disk_layer, disk_layer_free)

/* What QEMU reads and writes. */
struct nbd_export disk_layer_export(struct disk_layer *layer);
/* The flash of a VM with UEFI. A write that makes a variable valid or deletes one is durable when
 * it succeeds. One that fails is kept, and the disk takes no write or flush until the store has it.
 */
struct nbd_export disk_layer_export_variables(struct disk_layer *layer);
/* From the next run on, other writes leave room in the store's log for those of the vTPM. */
void disk_layer_add_tpm(struct disk_layer *layer);
/* The vTPM's part of the store, in whole blocks. A write is durable when it succeeds, except that
 * it is dropped before the first run (disk_tpm.h). */
WARN_UNUSED enum status disk_layer_read_tpm(struct disk_layer *layer, void *ret_data, size_t size);
WARN_UNUSED enum status disk_layer_write_tpm(struct disk_layer *layer, struct view data);
/* Replaces the vTPM's state by that in a snapshot of the same disk. Reads see it at once, and the
 * first run writes it durably before anything else. REFUSAL_DISK_CHANGED. */
WARN_UNUSED enum status disk_layer_adopt_tpm(struct disk_layer *layer,
                                             const struct store_files *snapshot,
                                             const struct disk_state *state,
                                             struct refusal *ret_refusal);
/* Whether it has run before, and may not write now. */
bool disk_layer_is_on_hold(const struct disk_layer *layer);

/* Bytes that the qcow2 of a guest's disk of this size may have: it needs tables besides. */
uint64_t disk_layer_limit(uint64_t size);

/* Why QEMU's requests fail; "": they do not. A cause stays until the request that met it succeeds,
 * or another of its kind after this call, or a run: others that were under way do not hide it. */
const char *disk_layer_tell_problem(struct disk_layer *layer);
/* A sync has failed: nothing more can be promised. */
bool disk_layer_is_broken(const struct disk_layer *layer);

#endif

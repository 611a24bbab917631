/*
 * The part of a migration that moves a local disk, at either end: the snapshots' files are opened
 * and given to the VM's store with the channel, and the store's copy is watched. The source tells
 * the coordinator each second how far it has come.
 */
#ifndef TCCP_NODEAGENT_VM_DISK_MOVE_H
#define TCCP_NODEAGENT_VM_DISK_MOVE_H

#include "lib/protocol/migration_side.h"
#include "nodeagent/vm/vms_internal.h"

struct disk_move;

struct disk_move_config {
    struct vm_entry *entry; /* whose disk has a folder; outlives the move */
    enum migration_side side;
    uint64_t generation; /* of the ticket */
    int channel_fd;      /* taken when it starts */
    struct view key;     /* of the channel; copied */
    /* From the loop; both may end the move. Of a source, again and again while it is so. */
    void (*on_in_step)(struct vm_entry *entry);
    /* Once, and last. reason: a sentence. */
    void (*on_failed)(struct vm_entry *entry, const char *reason);
};

WARN_UNUSED enum status disk_move_start(const struct disk_move_config *config,
                                        struct disk_move **ret_move);
/* The store gives up what is left of its copy, and no callback comes any more. NULL is fine. */
void disk_move_end(struct disk_move *move);

/* Why a copy did not arrive, as a sentence. */
const char *disk_move_failure_text(enum migration_side side, enum status failure);

#endif

/*
 * The part of a migration that moves local disks, at either end: the snapshots' files of each are
 * opened and given to its store with its channel, and the stores' copies are watched. The source
 * tells the coordinator each second how far they have come together.
 */
#ifndef TCCP_NODEAGENT_VM_DISK_MOVE_H
#define TCCP_NODEAGENT_VM_DISK_MOVE_H

#include "nodeagent/migration/migration_link.h"
#include "nodeagent/vm/vm_disk.h"

struct disk_move;

struct disk_move_config {
    struct vm_entry *entry; /* whose disks have a folder; outlives the move */
    enum migration_side side;
    uint64_t generation; /* of the ticket */
    /* From the loop, and it may end the move. Of a source, again and again while all are. */
    void (*on_in_step)(struct vm_entry *entry);
    /* It has to end the move. reason: a sentence. */
    void (*on_failed)(struct vm_entry *entry, const char *reason);
};

/* Takes the disks' channels from the link. secret: its K_S. */
WARN_UNUSED enum status disk_move_start(const struct disk_move_config *config,
                                        struct migration_link *link, const struct scope *scope,
                                        struct view secret, struct disk_move **ret_move);
/* The stores give up what is left of their copies, and no callback comes any more. NULL is fine. */
void disk_move_end(struct disk_move *move);

/* Why a copy did not arrive, as a sentence. */
const char *disk_move_failure_text(enum migration_side side, enum status failure);

#endif

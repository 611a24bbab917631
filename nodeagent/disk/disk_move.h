/*
 * The part of a migration that moves local disks, at either end. It opens the files of each disk's
 * snapshots, hands them to the disk's store together with its channel, and polls the stores'
 * copies. The source reports to the coordinator each second how far they have come together.
 */
#ifndef TCCP_NODEAGENT_DISK_MOVE_H
#define TCCP_NODEAGENT_DISK_MOVE_H

#include "lib/protocol/migration/migration_session.h"
#include "nodeagent/disk/disk_set.h"

struct disk_move;

struct disk_move_config {
    struct disk_set *set; /* has local disks, and outlives the move */
    enum migration_side side;
    uint64_t generation; /* of the ticket */
    /* Hands over the connected socket for the disk in a slot, or returns -1. */
    int (*take_channel)(void *argument, unsigned slot);
    /* Runs at the source, again and again while all copies are in step. It may end the move. */
    void (*on_in_step)(void *argument);
    /* It has to end the move. reason is a sentence. */
    void (*on_failed)(void *argument, const char *reason);
    void *argument;
};

/* secret is the migration's K_S. */
WARN_UNUSED enum status disk_move_start(const struct disk_move_config *config,
                                        const struct scope *scope, struct view secret,
                                        struct disk_move **ret_move);
/* The stores give up what is left of their copies, and no callback comes any more. NULL is fine. */
void disk_move_end(struct disk_move *move);

/* Why a copy did not arrive, as a sentence. */
const char *disk_move_failure_text(enum migration_side side, enum status failure);

#endif

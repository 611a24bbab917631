/* The states of lasting disks as parts of messages. */
#ifndef TCCP_PROTOCOL_DISK_MESSAGE_H
#define TCCP_PROTOCOL_DISK_MESSAGE_H

#include "lib/protocol/types/disk_state.h"

#include "proto/vm.pb-c.h"

/* The message lies in `room`, and points into what it was made of. */
Tccp__DiskState *disk_state_to_message(const struct disk_state *state, Tccp__DiskState *room);
/* False for NULL, and for what no store says. */
bool disk_state_of_message(const Tccp__DiskState *message, struct disk_state *ret_state);

struct disk_order_message {
    Tccp__DiskOrder message;
    Tccp__DiskState state, tpm_state;
    uint64_t snapshots[DISK_SNAPSHOT_COUNT_MAX];
};
/* Likewise. */
Tccp__DiskOrder *disk_order_to_message(const struct disk_order *order,
                                       struct disk_order_message *room);
bool disk_order_of_message(const Tccp__DiskOrder *message, struct disk_order *ret_order);

#endif

/* What a node is told of a VM's second disks. PURE. */
#ifndef TCCP_PROTOCOL_SECOND_DISK_ORDER_H
#define TCCP_PROTOCOL_SECOND_DISK_ORDER_H

#include "lib/protocol/disk/disk_origin.h"
#include "lib/protocol/disk/second_disk.h"
#include "lib/protocol/types/disk_state.h"

/* A VM cannot be evacuated while it releases a disk, so this is short. */
enum { DETACH_GRACE_MAX_MS = 300 * 1000 };

struct second_disk_order {
    struct digest id; /* not zeroes */
    char name[SECOND_DISK_NAME_LENGTH_MAX + 1];
    unsigned slot; /* from 1, below DISK_SLOT_COUNT */
    uint8_t key_box[DISK_KEY_BOX_SIZE];
    struct disk_order order;
    uint64_t opening; /* names an opening that is not committed yet; 0: it is open */
    uint64_t closing; /* names an attempt to detach it from the running guest; 0: none */
    uint64_t closing_grace_ms;
    size_t origin_size; /* bytes; 0: it began empty */
    uint8_t origin[DISK_ORIGIN_SIZE_MAX];
};

static inline struct view second_disk_order_origin(const struct second_disk_order *order)
{
    return (struct view){order->origin, order->origin_size};
}

struct second_disk_orders {
    unsigned count;
    struct second_disk_order at[SECOND_DISK_COUNT_MAX]; /* by rising slot */
};

#endif

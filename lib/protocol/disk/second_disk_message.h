/* A VM's second disks as parts of messages (docs/internals/protocol.md, section 13). PURE. */
#ifndef TCCP_PROTOCOL_SECOND_DISK_MESSAGE_H
#define TCCP_PROTOCOL_SECOND_DISK_MESSAGE_H

#include "lib/protocol/disk/disk_message.h"
#include "lib/protocol/disk/second_disk_order.h"

struct second_disk_orders_message {
    Tccp__SecondDisk messages[SECOND_DISK_COUNT_MAX], *list[SECOND_DISK_COUNT_MAX];
    struct disk_order_message orders[SECOND_DISK_COUNT_MAX];
};
/* A list of orders->count messages. It lies in `room`, and points into what it was made of. */
Tccp__SecondDisk **second_disk_orders_to_message(const struct second_disk_orders *orders,
                                                 struct second_disk_orders_message *room);
/* False for what no coordinator says: slots rise, and no disk comes twice. */
bool second_disk_orders_of_message(Tccp__SecondDisk *const *list, size_t count,
                                   struct second_disk_orders *ret_orders);

struct second_disk_states_message {
    Tccp__SecondDiskState messages[SECOND_DISK_COUNT_MAX], *list[SECOND_DISK_COUNT_MAX];
    Tccp__DiskState states[SECOND_DISK_COUNT_MAX];
};
/* Likewise. */
Tccp__SecondDiskState **second_disk_states_to_message(const struct second_disk_states *states,
                                                      struct second_disk_states_message *room);
bool second_disk_states_of_message(Tccp__SecondDiskState *const *list, size_t count,
                                   struct second_disk_states *ret_states);

#endif

#include "lib/protocol/disk/disk_message.h"

#include "lib/base/message.h"

#include <string.h>

Tccp__DiskState *disk_state_to_message(const struct disk_state *state, Tccp__DiskState *room)
{
    tccp__disk_state__init(room);
    room->writer = state->writer;
    room->sequence = state->sequence;
    room->chain = protobuf_data(digest_view(&state->chain));
    room->closed = state->closed;
    return room;
}

bool disk_state_of_message(const Tccp__DiskState *message, struct disk_state *ret_state)
{
    struct digest chain;

    if (!message || !message_digest(message->chain, &chain) ||
        (message->sequence == 0) != digest_is_zero(&chain) ||
        (message->sequence != 0 && message->writer == 0)) {
        return false;
    }
    *ret_state = (struct disk_state){message->writer, message->sequence, chain, message->closed};
    return true;
}

Tccp__DiskOrder *disk_order_to_message(const struct disk_order *order,
                                       struct disk_order_message *room)
{
    tccp__disk_order__init(&room->message);
    room->message.state = disk_state_to_message(&order->state, &room->state);
    room->message.size = order->size;
    room->message.storage = protobuf_string(order->storage);
    memcpy(room->snapshots, order->snapshots, sizeof room->snapshots);
    room->message.snapshots = room->snapshots;
    room->message.n_snapshots = order->snapshot_count;
    room->message.restore = order->restore;
    room->message.saved_generation = order->saved_generation;
    room->message.must_resume = order->must_resume;
    room->message.memory_size = order->memory_size;
    room->message.may_be_missing = order->may_be_missing;
    room->message.tpm_snapshot = order->tpm_snapshot;
    if (order->tpm_snapshot != 0) {
        room->message.tpm_state = disk_state_to_message(&order->tpm_state, &room->tpm_state);
    }
    return &room->message;
}

static bool snapshots_read(const Tccp__DiskOrder *message, struct disk_order *order)
{
    for (size_t i = 0; i < message->n_snapshots; i++) {
        if (i == DISK_SNAPSHOT_COUNT_MAX ||
            message->snapshots[i] <= (i > 0 ? message->snapshots[i - 1] : 0)) {
            return false;
        }
        order->snapshots[order->snapshot_count++] = message->snapshots[i];
    }
    order->restore = message->restore;
    return order->restore == 0 || disk_order_has_snapshot(order, order->restore);
}

bool disk_order_of_message(const Tccp__DiskOrder *message, struct disk_order *ret_order)
{
    struct disk_order order = {0};

    if (!message || !disk_state_of_message(message->state, &order.state) ||
        !disk_size_is_good(message->size) || !snapshots_read(message, &order) ||
        (message->tpm_snapshot != 0 &&
         !disk_state_of_message(message->tpm_state, &order.tpm_state)) ||
        (message->storage[0] && !typed_is_valid(TYPED_NAME, message->storage, NULL))) {
        return false;
    }
    order.size = message->size;
    order.saved_generation = message->saved_generation;
    order.must_resume = message->must_resume;
    order.memory_size = message->memory_size;
    order.may_be_missing = message->may_be_missing;
    order.tpm_snapshot = message->tpm_snapshot;
    memcpy(order.storage, message->storage, strlen(message->storage) + 1);
    *ret_order = order;
    return true;
}

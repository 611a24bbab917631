#include "lib/protocol/disk/second_disk_message.h"

#include "lib/base/message.h"

Tccp__SecondDisk **second_disk_orders_to_message(const struct second_disk_orders *orders,
                                                 struct second_disk_orders_message *room)
{
    ASSERT(orders->count <= SECOND_DISK_COUNT_MAX);
    for (unsigned i = 0; i < orders->count; i++) {
        const struct second_disk_order *order = &orders->at[i];
        Tccp__SecondDisk *message = room->list[i] = &room->messages[i];

        tccp__second_disk__init(message);
        message->id = protobuf_data(digest_view(&order->id));
        message->name = protobuf_string(order->name);
        message->slot = order->slot;
        message->key_box = protobuf_data(VIEW_OF_ARRAY(order->key_box));
        message->order = disk_order_to_message(&order->order, &room->orders[i]);
        message->opening = order->opening;
        message->closing = order->closing;
        message->closing_grace_ms = order->closing_grace_ms;
        message->origin = protobuf_data(second_disk_order_origin(order));
    }
    return room->list;
}

static bool order_read(const Tccp__SecondDisk *message, struct second_disk_order *order)
{
    if (!message_digest(message->id, &order->id) || digest_is_zero(&order->id) ||
        !second_disk_name_is_valid(message->name) || message->slot == 0 ||
        message->slot >= DISK_SLOT_COUNT || message->origin.len > sizeof order->origin ||
        message->closing_grace_ms > DETACH_GRACE_MAX_MS ||
        !message_copy(message->key_box, order->key_box, sizeof order->key_box) ||
        !disk_order_of_message(message->order, &order->order)) {
        return false;
    }
    memcpy(order->name, message->name, strlen(message->name) + 1);
    order->slot = message->slot;
    order->opening = message->opening;
    order->closing = message->closing;
    order->closing_grace_ms = message->closing_grace_ms;
    order->origin_size = message->origin.len;
    if (order->origin_size > 0) {
        memcpy(order->origin, message->origin.data, order->origin_size);
    }
    return true;
}

bool second_disk_orders_of_message(Tccp__SecondDisk *const *list, size_t count,
                                   struct second_disk_orders *ret_orders)
{
    struct second_disk_orders orders = {.count = 0};

    for (; orders.count < count; orders.count++) {
        struct second_disk_order *order = &orders.at[orders.count];

        if (orders.count == SECOND_DISK_COUNT_MAX || !order_read(list[orders.count], order)) {
            return false;
        }
        for (const struct second_disk_order *other = orders.at; other < order; other++) {
            if (other->slot >= order->slot || digest_equal(&other->id, &order->id)) {
                return false;
            }
        }
    }
    *ret_orders = orders;
    return true;
}

Tccp__SecondDiskState **second_disk_states_to_message(const struct second_disk_states *states,
                                                      struct second_disk_states_message *room)
{
    ASSERT(states->count <= SECOND_DISK_COUNT_MAX);
    for (unsigned i = 0; i < states->count; i++) {
        Tccp__SecondDiskState *message = room->list[i] = &room->messages[i];

        tccp__second_disk_state__init(message);
        message->id = protobuf_data(digest_view(&states->at[i].id));
        message->state = disk_state_to_message(&states->at[i].state, &room->states[i]);
    }
    return room->list;
}

bool second_disk_states_of_message(Tccp__SecondDiskState *const *list, size_t count,
                                   struct second_disk_states *ret_states)
{
    struct second_disk_states states = {.count = 0};

    for (; states.count < count; states.count++) {
        struct second_disk_state *read = &states.at[states.count];

        if (states.count == SECOND_DISK_COUNT_MAX ||
            !message_digest(list[states.count]->id, &read->id) || digest_is_zero(&read->id) ||
            second_disk_state_of(&states, &read->id) ||
            !disk_state_of_message(list[states.count]->state, &read->state)) {
            return false;
        }
    }
    *ret_states = states;
    return true;
}

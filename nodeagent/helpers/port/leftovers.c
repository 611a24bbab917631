/*
 * Another tccp-port may be making a card of the same name anew. It makes the tap first, and never
 * uses an older table or ifb for it. So what was listed before its tap was found missing is dead,
 * and it is deleted by a number that its successor does not have.
 */
#include "nodeagent/helpers/port/leftovers.h"

#include <stdlib.h>
#include <string.h>

struct found {
    struct card_id id;
    struct net_device device;
    bool has_filter;
};

struct sweep {
    const struct port_host *host;
    struct found *found; /* ifbs, and the taps of this instance */
    size_t count;
    bool is_whole;
};

static bool tap_is_gone(const struct port_host *host, const struct card_id *id)
{
    struct net_device tap;

    return net_device_find(host->route, card_name(id, CARD_TAP).text, NET_DEVICE_TAP, &tap) ==
           STATUS_NOT_FOUND;
}

static void device_visit(const struct net_device *device, void *argument)
{
    struct sweep *sweep = argument;
    struct found *more;
    struct card_id id;

    if (!(device->kind == NET_DEVICE_IFB && card_name_parse(device->name, CARD_IFB, &id)) &&
        !(device->kind == NET_DEVICE_TAP && card_name_parse(device->name, CARD_TAP, &id) &&
          id.instance == sweep->host->instance)) {
        return;
    }
    more = reallocarray(sweep->found, sweep->count + 1, sizeof *more);
    if (!more) {
        sweep->is_whole = false;
        return;
    }
    sweep->found = more;
    more[sweep->count++] = (struct found){.id = id, .device = *device};
}

static void table_visit(const struct ruleset_table *table, void *argument)
{
    struct sweep *sweep = argument;
    struct card_id id;
    const bool is_filter = card_name_parse(table->name, CARD_FILTER, &id);

    if (!is_filter && !card_name_parse(table->name, CARD_GUARD, &id)) {
        return;
    }
    if (tap_is_gone(sweep->host, &id)) {
        ruleset_delete(sweep->host->ruleset, table);
        /* That moves the rest of the list, of which some may be missed. */
        sweep->is_whole = false;
    }
    for (struct found *found = sweep->found; is_filter && found < sweep->found + sweep->count;
         found++) {
        found->has_filter |=
            found->id.instance == id.instance && memcmp(found->id.mac, id.mac, MAC_SIZE) == 0;
    }
}

bool leftovers_sweep(const struct port_host *host)
{
    struct sweep sweep = {.host = host, .is_whole = true};
    bool is_listed;

    if (net_device_list(host->route, device_visit, &sweep) != STATUS_OK ||
        ruleset_list(host->ruleset, table_visit, &sweep) != STATUS_OK) {
        sweep.is_whole = false;
    }
    is_listed = sweep.is_whole;
    for (size_t i = 0; i < sweep.count; i++) {
        const struct found *found = &sweep.found[i];
        enum status status = STATUS_OK;

        if (found->device.kind == NET_DEVICE_IFB && tap_is_gone(host, &found->id)) {
            status = net_device_delete(host->route, found->device.index);
        } else if (found->device.kind == NET_DEVICE_TAP && found->device.is_up && is_listed &&
                   !found->has_filter) {
            status = net_device_set_up(host->route, found->device.index, false);
        }
        sweep.is_whole &= status == STATUS_OK;
    }
    free(sweep.found);
    return sweep.is_whole;
}

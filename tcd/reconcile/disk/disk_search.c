#include "tcd/reconcile/disk/disk_search.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "tcd/core/disk/disk_location.h"
#include "tcd/core/disk/disks.h"
#include "tcd/reconcile/base/record_map.h"
#include "tcd/reconcile/disk/disk_commands.h"

enum { PROPOSE_AGAIN_MS = 1000 };

struct location_record {
    struct digest disk;
    uint64_t label_node; /* that has returned the newest label, or 0 */
    struct disk_location label;
    uint64_t doubted_node, doubted_ms; /* The listings have contradicted this node since then. */
    uint64_t proposed_ms;
};

struct disk_search {
    struct reconcile_context *context;
    struct disk_listings *listings;
    struct record_map *records;
};

struct disk_search *disk_search_new(struct reconcile_context *context,
                                    struct disk_listings *listings)
{
    struct disk_search *search = context_allocate(context, sizeof *search);

    *search = (struct disk_search){.context = context, .listings = listings};
    search->records =
        record_map_new(context, RECORD_PER_DISK, sizeof(struct location_record), NULL);
    return search;
}

static struct disk_location location_of(const struct disk_label *label)
{
    return (struct disk_location){label->id, label->state, label->hardware};
}

bool disk_search_wants_label(const struct disk_search *search, const struct node *node,
                             const struct disk_label *label)
{
    const struct registry *registry = context_registry(search->context);
    const struct location_record *record = record_map_find(search->records, &label->id);
    const struct disk *disk = registry_disk(registry, &label->id);
    const struct disk_location location = location_of(label);

    if (!disk || !disk_may_be_behind(registry, disk) ||
        label->state.writer <= (record ? record->label.state.writer : 0)) {
        return false;
    }
    return label->state.writer > disk->state.writer ||
           (!disk->is_data && disk_location_is_news(registry, disk, node, &location));
}

void disk_search_add_label(struct disk_search *search, const struct node *node,
                           const struct disk_label *label)
{
    struct location_record *record = record_map_get(search->records, &label->id);

    *record = (struct location_record){
        .disk = label->id, .label_node = node->id, .label = location_of(label)};
    schedule_visit(&search->context->schedule, &label->id, search->context->now_ms);
}

static void location_propose(struct disk_search *search, struct location_record *record,
                             const struct node *node, const struct disk_location *location)
{
    struct command command = {.kind = COMMAND_DISK_LOCATED, .disk_located = *location};

    if (context_is_due(search->context, &record->proposed_ms, PROPOSE_AGAIN_MS)) {
        log_event(LOG_NOTICE, "disk-located", "disk=%s node=%s",
                  hex_short(digest_view(&location->id)).text, node->name.text);
        disk_commands_propose_detached(search->context, node, &command);
    }
}

/* Returns the node if the state would accept this location from it. */
static const struct node *claimant(const struct disk_search *search, const struct disk *disk,
                                   uint64_t node_id, const struct disk_location *location)
{
    const struct registry *registry = context_registry(search->context);
    const struct node *node = registry_node(registry, node_id);

    return node && node->registration.live && node->standing == NODE_GOOD &&
                   disk_location_is_news(registry, disk, node, location)
               ? node
               : NULL;
}

static bool follow_label(struct disk_search *search, const struct disk *disk)
{
    struct location_record *record = record_map_find(search->records, &disk->id);
    const struct node *node =
        record ? claimant(search, disk, record->label_node, &record->label) : NULL;

    if (node) {
        location_propose(search, record, node, &record->label);
    } else if (record && record->label_node != 0) {
        record_map_remove(search->records, &disk->id, STATUS_OK);
    }
    return node != NULL;
}

/* Between equals, the disk's own node wins. */
static const struct listed_copy *newest_copy(const struct disk_search *search,
                                             const struct disk *disk)
{
    const struct listed_copy *newest = NULL;

    for (const struct listed_copy *copy = disk_listings_find(search->listings, &disk->id); copy;
         copy = copy->next) {
        const bool is_home = copy->place->node == disk->node;
        const struct stored_copy *stored = &copy->stored;

        if (stored->area != COPY_AREA_LIVE ||
            (!is_home && !claimant(search, disk, copy->place->node, &(struct disk_location){0}))) {
            continue;
        }
        if (!newest || stored->writer > newest->stored.writer ||
            (is_home && stored->writer == newest->stored.writer)) {
            newest = copy;
        }
    }
    return newest;
}

/* A label may be missing, or be signed in an epoch whose key does not count. */
static bool follow_listings(struct disk_search *search, const struct disk *disk)
{
    const struct registry *registry = context_registry(search->context);
    const struct listed_copy *copy = newest_copy(search, disk);
    const struct node *home = registry_node(registry, disk->node), *node;
    struct location_record *record;
    enum listing_state at_home, there;

    if (!copy || copy->place->node == disk->node || copy->stored.writer == 0 ||
        copy->stored.writer < disk->state.writer) {
        return false;
    }
    record = record_map_get(search->records, &disk->id);
    if (record->doubted_node != disk->node) {
        record->doubted_node = disk->node;
        record->doubted_ms = search->context->clock_ms();
    }
    node = registry_node(registry, copy->place->node);
    there = disk_listings_refresh(search->listings, node, record->doubted_ms);
    at_home = home ? disk_listings_refresh(search->listings, home, record->doubted_ms)
                   : LISTING_UNAVAILABLE;
    /* Files of the remembered writer count only if the disk's own node is known to lack them. */
    if (there != LISTING_PENDING && at_home != LISTING_PENDING &&
        (copy->stored.writer > disk->state.writer || at_home == LISTING_FRESH)) {
        location_propose(search, record, node, &(struct disk_location){.id = disk->id});
    }
    return true;
}

static bool follow(struct disk_search *search, const struct disk *disk)
{
    return follow_label(search, disk) || follow_listings(search, disk);
}

bool disk_search_reconcile(struct disk_search *search, const struct disk *disk)
{
    const struct registry *registry = context_registry(search->context);

    if (disk_may_be_behind(registry, disk)) {
        if (registry_level(registry) < LEVEL_DISK_LOCATION || !disk_is_at_rest(registry, disk)) {
            return record_map_find(search->records, &disk->id) != NULL;
        }
        if ((disk->is_data && disk->vm && follow(search, &disk->vm->disk)) ||
            follow(search, disk)) {
            return true;
        }
    }
    record_map_remove(search->records, &disk->id, STATUS_OK);
    return false;
}

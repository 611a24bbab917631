#include "tcd/reconcile/inventory/disk_listings.h"

#include "lib/base/arithmetic.h"
#include "lib/base/message.h"
#include "lib/perimeter/era.h"
#include "lib/protocol/disk/storage_role.h"
#include "tcd/core/disk/disk_location.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disks.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    LOCAL_COPY_COUNT_MAX = 16 * 1024,
    SHARED_COPY_COUNT_MAX = 512 * 1024,
    READING_COUNT_MAX = 64, /* This leaves half of the requests to rescues. */
    REST_FACTOR = 3,        /* times as long as the last listing took */
    REST_MIN_MS = 200,
    RETRY_MS = 2000,
    PENDING_MAX_MS = 20000,     /* This is less than the default timeout of clients. */
    FORGOTTEN_AGAIN_MS = 60000, /* An operator may have removed the files. */
    LABEL_COUNT_MAX = 2048,
};

struct copy_array {
    struct listed_copy *items;
    size_t count;
};

struct listing {
    struct listing_place place; /* key */
    struct disk_listings *all;
    uint64_t registration; /* that has offered to answer requests, or 0 */
    bool is_listed, is_reading, has_forgotten;
    /* When the reading began that was tried last, that succeeded last, and that failed last. */
    uint64_t begun_ms, listed_ms, failed_ms;
    uint64_t wanted_ms, rests_until_ms;
    struct copy_array copies, incoming;
};

struct disk_listings {
    struct reconcile_context *context;
    struct copy_requests *requests;
    struct table listings;
    struct table active; /* the listings that a tick has to look at */
    struct table disks;  /* the first struct listed_copy of each disk */
    unsigned reading_count;
    uint64_t first_tick_ms;
};

enum listed_status listed_copy_status(const struct listed_copy *copy,
                                      const struct registry *registry)
{
    const struct disk *disk = registry_disk(registry, &copy->stored.disk);

    if (copy->stored.area != COPY_AREA_LIVE) {
        return copy->stored.area == COPY_AREA_DELETED ? COPY_STATUS_DELETED : COPY_STATUS_SET_ASIDE;
    }
    if (!disk) {
        return COPY_STATUS_FORGOTTEN;
    }
    if (disk_is_deleted(disk) || leftover_on(disk, copy->place->node)) {
        return COPY_STATUS_STALE;
    }
    if (disk->node == copy->place->node && strcmp(disk->storage, copy->place->storage) == 0) {
        return COPY_STATUS_CURRENT;
    }
    /* The VM may have started from older files, or from none, while this node was away. */
    return era_of(copy->stored.writer) < registry_perimeter(registry)->era &&
                   !disk_may_be_behind(registry, disk)
               ? COPY_STATUS_FORGOTTEN
               : COPY_STATUS_STALE;
}

/* The operator can write to a shared storage, whichever node lists it. */
bool listed_copy_is_credible(const struct listed_copy *copy, const struct registry *registry,
                             bool needs_closed_hosts)
{
    const struct node *node = registry_node(registry, copy->place->node);

    return node ? node_is_credible(node, needs_closed_hosts) : copy->place->node == 0;
}

struct disk_listings *disk_listings_new(struct reconcile_context *context,
                                        struct copy_requests *requests)
{
    struct disk_listings *listings = context_allocate(context, sizeof *listings);

    *listings = (struct disk_listings){.context = context, .requests = requests};
    TABLE_INIT(&listings->listings, struct listing, place);
    TABLE_INIT(&listings->active, struct listing, place);
    TABLE_INIT(&listings->disks, struct listed_copy, stored.disk);
    return listings;
}

void disk_listings_clear(struct disk_listings *listings)
{
    struct listing *listing;

    table_free(&listings->disks);
    table_free(&listings->active);
    while ((listing = table_first(&listings->listings))) {
        free(listing->copies.items);
        free(table_remove(&listings->listings, &listing->place));
    }
    table_free(&listings->listings);
    listings->first_tick_ms = 0;
}

uint64_t disk_listings_age_ms(const struct disk_listings *listings)
{
    return listings->first_tick_ms ? listings->context->clock_ms() - listings->first_tick_ms : 0;
}

static struct listing_place place_of(const struct node *node, const char *storage)
{
    struct listing_place place = {.node = *storage ? 0 : node->id};

    (void)snprintf(place.storage, sizeof place.storage, "%s", storage);
    return place;
}

static struct listing *listing_find(const struct disk_listings *listings, const struct node *node,
                                    const char *storage)
{
    const struct listing_place place = place_of(node, storage);

    return table_find(&listings->listings, &place);
}

static struct listing *listing_get(struct disk_listings *listings, const struct node *node,
                                   const char *storage)
{
    struct listing *listing = listing_find(listings, node, storage);

    if (!listing) {
        listing = malloc(sizeof *listing);
        ASSERT(listing);
        *listing = (struct listing){.place = place_of(node, storage), .all = listings};
        table_insert(&listings->listings, listing);
    }
    return listing;
}

static bool is_recovered(const struct disk_listings *listings)
{
    return registry_perimeter(context_registry(listings->context))->era > 0;
}

/* --- replacing a listing's copies --- */

static void copy_link(struct table *disks, struct listed_copy *copy)
{
    copy->next = table_remove(disks, &copy->stored.disk);
    table_insert(disks, copy);
}

static int compare_disks(const void *left, const void *right)
{
    const struct listed_copy *one = left, *other = right;

    return memcmp(&one->stored.disk, &other->stored.disk, sizeof one->stored.disk);
}

/* The copies are sorted, so each disk's chain is walked once, however often a node lists it. */
static void copies_unlink(struct table *disks, const struct listing *listing)
{
    for (size_t i = 0; i < listing->copies.count; i++) {
        const struct listed_copy *own = &listing->copies.items[i];
        const bool is_repeat = i > 0 && compare_disks(own - 1, own) == 0;
        struct listed_copy *copy = is_repeat ? NULL : table_remove(disks, &own->stored.disk);

        for (struct listed_copy *next; copy; copy = next) {
            next = copy->next;
            if (copy->place != &listing->place) {
                copy_link(disks, copy);
            }
        }
    }
}

static void incoming_reserve(struct listing *listing, size_t more)
{
    struct copy_array *incoming = &listing->incoming;

    incoming->items =
        reallocarray(incoming->items, incoming->count + more + 1, sizeof *incoming->items);
    ASSERT(incoming->items);
}

static struct digest id_in_place(const struct digest *id, const struct listing_place *place)
{
    char text[32 + sizeof place->storage];

    (void)snprintf(text, sizeof text, "%" PRIu64 " %s", place->node, place->storage);
    return sha256_two(digest_view(id), view_string(text));
}

static void incoming_commit(struct listing *listing)
{
    struct reconcile_context *context = listing->all->context;
    const struct registry *registry = context_registry(context);

    copies_unlink(&listing->all->disks, listing);
    free(listing->copies.items);
    listing->copies = TAKE(listing->incoming);
    qsort(listing->copies.items, listing->copies.count, sizeof(struct listed_copy), compare_disks);
    listing->is_listed = true;
    listing->has_forgotten = false;
    for (size_t i = 0; i < listing->copies.count; i++) {
        struct listed_copy *copy = &listing->copies.items[i];
        enum listed_status status;

        copy->place = &listing->place;
        copy->id_on_node = copy->stored.id;
        copy->stored.id = id_in_place(&copy->id_on_node, copy->place);
        copy_link(&listing->all->disks, copy);
        status = listed_copy_status(copy, registry);
        listing->has_forgotten |= status == COPY_STATUS_FORGOTTEN && is_recovered(listing->all);
        if (status == COPY_STATUS_STALE) {
            schedule_visit(&context->schedule, &copy->stored.disk, context->now_ms);
        }
    }
}

/* --- reading a listing --- */

static const struct node *listing_reader(const struct listing *listing)
{
    const struct reconcile_context *context = listing->all->context;
    const struct node *node =
        listing->registration == 0
            ? NULL
            : registry_node_by_registration(context_registry(context), listing->registration);

    return node && node->standing == NODE_GOOD && node->registration.live &&
                   context_reaches(context, node)
               ? node
               : NULL;
}

static void page_received(void *argument, enum status status, const Tccp__CopyReply *reply);

static bool page_request(struct listing *listing)
{
    const struct copy_array *incoming = &listing->incoming;
    const struct node *node = listing_reader(listing);
    Tccp__CopyRequest request = TCCP__COPY_REQUEST__INIT;

    request.storage = listing->place.storage;
    if (incoming->count > 0) {
        request.after = message_optional_digest(&incoming->items[incoming->count - 1].stored.disk);
    }
    return node &&
           copy_requests_send(listing->all->requests, node, &request, page_received, listing);
}

static bool page_append(struct listing *listing, const Tccp__CopyReply *reply)
{
    struct copy_array *incoming = &listing->incoming;
    const size_t count_max = listing->place.node ? LOCAL_COPY_COUNT_MAX : SHARED_COPY_COUNT_MAX;

    if (*reply->failure || incoming->count + reply->n_copies > count_max ||
        (reply->has_more && reply->n_copies == 0)) {
        return false;
    }
    incoming_reserve(listing, reply->n_copies);
    for (size_t i = 0; i < reply->n_copies; i++) {
        if (!stored_copy_decode(reply->copies[i], &incoming->items[incoming->count++].stored)) {
            return false;
        }
    }
    return true;
}

static void page_received(void *argument, enum status status, const Tccp__CopyReply *reply)
{
    struct listing *listing = argument;
    const uint64_t now_ms = listing->all->context->clock_ms();
    const bool is_valid = status == STATUS_OK && page_append(listing, reply);

    if (is_valid && reply->has_more && page_request(listing)) {
        return;
    }
    listing->is_reading = false;
    listing->all->reading_count--;
    if (is_valid && !reply->has_more) {
        listing->listed_ms = listing->begun_ms;
        listing->rests_until_ms =
            now_ms + max_u64(REST_MIN_MS, REST_FACTOR * (now_ms - listing->begun_ms));
        incoming_commit(listing);
    } else {
        listing->failed_ms = listing->begun_ms;
        listing->rests_until_ms = now_ms + RETRY_MS;
        free(TAKE(listing->incoming).items);
    }
}

static bool is_fresh(const struct listing *listing, uint64_t since_ms)
{
    return listing->listed_ms != 0 && listing->listed_ms >= since_ms;
}

static void listing_advance(struct listing *listing)
{
    const uint64_t now_ms = listing->all->context->clock_ms();
    const bool is_due =
        !is_fresh(listing, listing->wanted_ms) ||
        (listing->has_forgotten && now_ms - listing->listed_ms > FORGOTTEN_AGAIN_MS);

    if (is_due && !listing->is_reading && now_ms >= listing->rests_until_ms &&
        listing->all->reading_count < READING_COUNT_MAX && page_request(listing)) {
        listing->is_reading = true;
        listing->begun_ms = now_ms;
        listing->all->reading_count++;
    }
}

static enum listing_state listing_refresh(struct listing *listing, uint64_t since_ms)
{
    if (is_fresh(listing, since_ms)) {
        return LISTING_FRESH;
    }
    listing->wanted_ms = max_u64(listing->wanted_ms, since_ms);
    if (!table_find(&listing->all->active, &listing->place)) {
        table_insert(&listing->all->active, listing);
    }
    listing_advance(listing);
    /* One slow node must not hold up the launches and rescues of everybody. */
    if ((since_ms != 0 || listing->is_reading) &&
        listing->all->context->clock_ms() > (since_ms ?: listing->begun_ms) + PENDING_MAX_MS) {
        return LISTING_UNAVAILABLE;
    }
    return listing_reader(listing) && (listing->failed_ms == 0 || listing->failed_ms < since_ms)
               ? LISTING_PENDING
               : LISTING_UNAVAILABLE;
}

/* Any node of a shared storage can stand in for one that has gone away or has failed. */
static struct listing *shared_listing_get(struct disk_listings *listings, const struct node *node)
{
    struct listing *shared = listing_get(listings, node, node->host.storage);
    const struct listing *local = listing_get(listings, node, "");

    if (listing_reader(local) && !(node->host.unmarked & 1U << STORAGE_SHARED) &&
        !shared->is_reading && (!listing_reader(shared) || shared->failed_ms > shared->listed_ms)) {
        shared->registration = local->registration;
    }
    return shared;
}

enum listing_state disk_listings_refresh(struct disk_listings *listings, const struct node *node,
                                         uint64_t since_ms)
{
    const enum listing_state local = listing_refresh(listing_get(listings, node, ""), since_ms);
    const enum listing_state shared =
        node->host.storage[0] ? listing_refresh(shared_listing_get(listings, node), since_ms)
                              : LISTING_FRESH;

    return local == LISTING_FRESH || shared == LISTING_PENDING ? shared : local;
}

bool disk_listings_refresh_own(struct disk_listings *listings, const struct node *node,
                               uint64_t since_ms)
{
    return listing_refresh(listing_get(listings, node, ""), since_ms) == LISTING_FRESH;
}

void disk_listings_tick(struct disk_listings *listings)
{
    struct listing *listing;
    size_t cursor = 0;

    listings->first_tick_ms = listings->first_tick_ms ?: listings->context->now_ms;
    while ((listing = table_next(&listings->active, &cursor))) {
        listing_advance(listing);
        if (!listing->has_forgotten && is_fresh(listing, listing->wanted_ms)) {
            (void)table_remove(&listings->active, &listing->place);
        }
    }
}

/* --- inventories --- */

/* An agent of release 0.3 cannot list its disks, but their labels show which it has. */
static void label_append(struct listing *listing, struct view bytes)
{
    OWN(signed_message) struct signed_message message = {{0}, {0}};
    OWN(command) struct command *command = NULL;
    struct refusal refusal;

    if (signed_message_parse(SIGNED_DISK_LABEL, bytes, &message, &refusal) == STATUS_OK &&
        command_decode(bytes_view(&message.document), &command) == STATUS_OK &&
        command->kind == COMMAND_DISK_FOUND && !command->disk_found.storage[0]) {
        listing->incoming.items[listing->incoming.count++].stored =
            (struct stored_copy){.id = sha256(bytes),
                                 .disk = command->disk_found.id,
                                 .writer = command->disk_found.state.writer,
                                 .sequence = command->disk_found.state.sequence};
    }
}

void disk_listings_receive_inventory(struct disk_listings *listings, const struct node *node,
                                     const Tccp__VmInventory *inventory)
{
    struct listing *local = listing_get(listings, node, "");
    const size_t label_count = min_u64(inventory->n_labels, LABEL_COUNT_MAX);
    const bool lists_copies = capabilities_read(&inventory->base) & CAPABILITY_LISTS_COPIES;

    local->registration = lists_copies ? node->registration.id : 0;
    if (!is_recovered(listings)) {
        return;
    }
    if (lists_copies) {
        (void)listing_refresh(local, listings->context->clock_ms());
        (void)disk_listings_refresh(listings, node, 0);
    } else if (!local->is_reading) {
        incoming_reserve(local, label_count);
        for (size_t i = 0; i < label_count; i++) {
            label_append(local, protobuf_view(inventory->labels[i]));
        }
        incoming_commit(local);
    }
}

/* --- questions --- */

const struct listed_copy *disk_listings_find(const struct disk_listings *listings,
                                             const struct digest *disk)
{
    return table_find(&listings->disks, disk);
}

void disk_listings_visit(const struct disk_listings *listings, bool only_forgotten,
                         void (*visit)(void *argument, const struct listed_copy *copy),
                         void *argument)
{
    const struct registry *registry = context_registry(listings->context);
    const struct listing *listing;
    size_t cursor = 0;

    while ((!only_forgotten || is_recovered(listings)) &&
           (listing = table_next(&listings->listings, &cursor))) {
        const size_t count = only_forgotten && !listing->has_forgotten ? 0 : listing->copies.count;

        for (size_t i = 0; i < count; i++) {
            const struct listed_copy *copy = &listing->copies.items[i];

            if (!only_forgotten || listed_copy_status(copy, registry) == COPY_STATUS_FORGOTTEN) {
                visit(argument, copy);
            }
        }
    }
}

const struct node *disk_listings_reader(const struct disk_listings *listings,
                                        const struct listing_place *place)
{
    return listing_reader(table_find(&listings->listings, place));
}

static bool may_hold_forgotten(const struct disk_listings *listings, const struct node *node)
{
    const struct perimeter *perimeter = registry_perimeter(context_registry(listings->context));
    /* A handover forgets nothing. From command level 8 on it keeps the order of an earlier
     * recovery, whose nodes are then still awaited. So is a node that has missed the whole era
     * before it. */
    const bool was_handed_over =
        perimeter->former_seeds.size > 0 && perimeter->recovery_order.size == 0;
    const bool has_missed_era =
        node->registration.id != 0 && era_of(node->registration.id) + 1 < perimeter->era;
    const bool was_revoked_before =
        node->standing == NODE_REVOKED && node->standing_since_s < perimeter->lost.since_s;

    return perimeter->era > 0 && (!was_handed_over || has_missed_era) && !was_revoked_before;
}

static bool is_given_up(const struct node *node)
{
    return !node->in_manifest || node->standing == NODE_REVOKED;
}

bool disk_listings_lack(const struct disk_listings *listings, const struct node *node)
{
    const struct listing *local = listing_find(listings, node, "");

    return is_given_up(node) && may_hold_forgotten(listings, node) && !(local && local->is_listed);
}

bool disk_listings_await(struct disk_listings *listings, const struct node *node)
{
    const struct listing *local;

    if (is_given_up(node) || !may_hold_forgotten(listings, node)) {
        return false;
    }
    local = listing_get(listings, node, "");
    return !local->is_listed ||
           (local->registration != 0 && disk_listings_refresh(listings, node, 0) != LISTING_FRESH);
}

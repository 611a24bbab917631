/*
 * What the leader knows of the disk directories that nodes store (docs/internals/disk-protocol.md,
 * "Copies"). There is one listing for each node's own directory, and one for each shared storage.
 * It is read when somebody asks, and after a recovery also when a node sends its inventory.
 *
 * Invariants:
 * - A listing is replaced only as a whole, and stays when its node goes away.
 * - A directory that has not been listed is never taken for an empty one.
 * - A listing says where files are. It never changes a disk's remembered state.
 * - A directory rests between two listings, however often users ask.
 */
#ifndef TCCP_TCD_DISK_LISTINGS_H
#define TCCP_TCD_DISK_LISTINGS_H

#include "lib/protocol/disk/stored_copy.h"
#include "tcd/reconcile/inventory/copy_requests.h"

struct listing_place {
    uint64_t node;                     /* 0 for a shared storage */
    char storage[NAME_LENGTH_MAX + 1]; /* padded with zeroes */
};

/* It is valid until the next message of a node. */
struct listed_copy {
    struct stored_copy stored; /* Its id covers the place, so no node can use another's. */
    struct digest id_on_node;
    const struct listing_place *place;
    struct listed_copy *next; /* of the same disk */
};

enum listed_status {
    COPY_STATUS_CURRENT,   /* These are the files of a disk that the state knows. */
    COPY_STATUS_FORGOTTEN, /* The state does not know the disk, or has gone on without them. */
    COPY_STATUS_STALE,     /* The state has the disk elsewhere, or has deleted it. */
    COPY_STATUS_DELETED,
    COPY_STATUS_SET_ASIDE,
};
enum listed_status listed_copy_status(const struct listed_copy *copy,
                                      const struct registry *registry);
/* Whether it counts as a copy of a disk with this need. */
bool listed_copy_is_credible(const struct listed_copy *copy, const struct registry *registry,
                             bool needs_closed_hosts);

struct disk_listings *disk_listings_new(struct reconcile_context *context,
                                        struct copy_requests *requests);
/* Clear the requests first. */
void disk_listings_clear(struct disk_listings *listings);
void disk_listings_receive_inventory(struct disk_listings *listings, const struct node *node,
                                     const Tccp__VmInventory *inventory);
void disk_listings_tick(struct disk_listings *listings);

/* The first copy of this disk, or NULL. */
const struct listed_copy *disk_listings_find(const struct disk_listings *listings,
                                             const struct digest *disk);
/* Visiting only the forgotten copies is cheap, and leaves out those of an earlier coordinator. */
void disk_listings_visit(const struct disk_listings *listings, bool only_forgotten,
                         void (*visit)(void *argument, const struct listed_copy *copy),
                         void *argument);
/* A good node that can answer requests about this place now, or NULL. */
const struct node *disk_listings_reader(const struct disk_listings *listings,
                                        const struct listing_place *place);

enum listing_state {
    LISTING_FRESH,
    LISTING_PENDING,
    LISTING_UNAVAILABLE, /* Its node is away, too old or too slow, or cannot read the directory. */
};
/* Has the node's directories listed, unless that has begun since this time. */
enum listing_state disk_listings_refresh(struct disk_listings *listings, const struct node *node,
                                         uint64_t since_ms);
/* The same for the node's own directory alone. Returns true once that listing is there. */
bool disk_listings_refresh_own(struct disk_listings *listings, const struct node *node,
                               uint64_t since_ms);
/* Whether the node may hold disks that a recovery has forgotten, and has not listed them. */
bool disk_listings_await(struct disk_listings *listings, const struct node *node);
/* The same for a node that is not awaited, because it was revoked or has left the manifest. */
bool disk_listings_lack(const struct disk_listings *listings, const struct node *node);
/* How long this leader has collected listings. Every recovery is older than that. */
uint64_t disk_listings_age_ms(const struct disk_listings *listings);

#endif

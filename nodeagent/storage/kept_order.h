/*
 * The order in which deleted disks are erased when space is short (ADR 164). Pure.
 *
 * Invariant: a disk goes only while no other customer has more bytes of deleted disks than its own.
 * Deleted disks count against no quota, so a customer who keeps creating and deleting disks would
 * otherwise push out those of everybody else.
 */
#ifndef TCCP_NODEAGENT_KEPT_ORDER_H
#define TCCP_NODEAGENT_KEPT_ORDER_H

#include "lib/base/sha256.h"

#include <time.h>

struct kept_candidate {
    size_t index;           /* in the caller's list */
    struct digest customer; /* All disks without a known one share the digest of zeroes. */
    uint64_t size;          /* bytes */
    time_t since_s;
    uint64_t held_size; /* Set by the sort: the bytes of this and its customer's later disks. */
};

/* Puts the disk that has to go first at the front. Each customer's disks go oldest first. */
void kept_order_sort(struct kept_candidate *candidates, size_t count);

#endif

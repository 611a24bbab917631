/*
 * Where to dial a member. The raft configuration keeps the address under which a member was added,
 * and libraft cannot change it. So a member is known by its raft id alone, and each dial tries the
 * next of the addresses at which it may be found.
 *
 * A wrong address costs time only: the certificate on the connection says who answers.
 *
 * Pure.
 */
#ifndef TCCP_TCD_ADDRESS_BOOK_H
#define TCCP_TCD_ADDRESS_BOOK_H

#include "tcd/replication/replica.h"

enum { ADDRESS_BOOK_ROUTE_MAX = 2 * REPLICA_MEMBER_MAX }; /* former members included */

/* What connections have shown about one member. */
struct route {
    uint64_t raft_id;
    uint64_t last_use;                    /* of the book's `uses` */
    unsigned attempts;                    /* since it was last reached */
    char reached[REPLICA_ADDRESS_SIZE];   /* where it last answered a dial */
    char announced[REPLICA_ADDRESS_SIZE]; /* where it last said that it is */
};

/* Start from all zeroes. */
struct address_book {
    size_t listed_count;
    struct replica_address listed[REPLICA_MEMBER_MAX];
    uint64_t uses;
    struct route routes[ADDRESS_BOOK_ROUTE_MAX];
};

/* Replaces the addresses that the replica's owner has listed. */
void address_book_list(struct address_book *book, const struct replica_address *addresses,
                       size_t count);
void address_book_note_reached(struct address_book *book, uint64_t raft_id, const char *address);
void address_book_note_announced(struct address_book *book, uint64_t raft_id, const char *address);

/* The address for the next attempt to dial this member, or NULL if none is known. `members` is the
 * raft configuration. The result points into the book or into `members`. */
const char *address_book_next(struct address_book *book, uint64_t raft_id,
                              const struct replica_member *members, size_t count);

#endif

#include "tcd/replication/address_book.h"

#include "lib/transport/address.h"

#include <stdio.h>
#include <string.h>

struct candidates {
    size_t count;
    const char *addresses[REPLICA_MEMBER_MAX + 3];
};

/* A new route takes the place of the one that has been unused for longest. */
static struct route *route_of(struct address_book *book, uint64_t raft_id)
{
    struct route *route = &book->routes[0];

    for (size_t i = 1; i < ADDRESS_BOOK_ROUTE_MAX && route->raft_id != raft_id; i++) {
        if (book->routes[i].raft_id == raft_id || book->routes[i].last_use < route->last_use) {
            route = &book->routes[i];
        }
    }
    if (route->raft_id != raft_id) {
        *route = (struct route){.raft_id = raft_id};
    }
    route->last_use = ++book->uses;
    return route;
}

void address_book_list(struct address_book *book, const struct replica_address *addresses,
                       size_t count)
{
    ASSERT(count <= REPLICA_MEMBER_MAX);
    memcpy(book->listed, addresses, count * sizeof *addresses);
    book->listed_count = count;
}

void address_book_note_reached(struct address_book *book, uint64_t raft_id, const char *address)
{
    struct route *route = route_of(book, raft_id);

    (void)snprintf(route->reached, sizeof route->reached, "%s", address);
    route->attempts = 0;
}

void address_book_note_announced(struct address_book *book, uint64_t raft_id, const char *address)
{
    struct route *route = route_of(book, raft_id);

    (void)snprintf(route->announced, sizeof route->announced, "%s", address);
}

static void candidates_add(struct candidates *candidates, const char *address)
{
    struct address parsed;

    for (size_t i = 0; i < candidates->count; i++) {
        if (strcmp(candidates->addresses[i], address) == 0) {
            return;
        }
    }
    if (address_parse(address, &parsed) == STATUS_OK && !parsed.is_unix) {
        ASSERT(candidates->count < ARRAY_SIZE(candidates->addresses));
        candidates->addresses[candidates->count++] = address;
    }
}

/* Whether the address is dialed for another member anyway, which shows who is there. */
static bool belongs_to_another(const struct address_book *book, const char *address,
                               const struct replica_member *members, size_t count)
{
    bool belongs = false;

    for (size_t i = 0; i < count; i++) {
        belongs |= !members[i].is_self && strcmp(members[i].address, address) == 0;
    }
    for (size_t i = 0; i < ADDRESS_BOOK_ROUTE_MAX; i++) {
        belongs |= strcmp(book->routes[i].reached, address) == 0;
    }
    return belongs;
}

const char *address_book_next(struct address_book *book, uint64_t raft_id,
                              const struct replica_member *members, size_t count)
{
    struct route *route = route_of(book, raft_id);
    struct candidates candidates = {0};
    bool is_listed = false;

    candidates_add(&candidates, route->reached);
    candidates_add(&candidates, route->announced);
    for (size_t i = 0; i < book->listed_count; i++) {
        if (book->listed[i].raft_id == raft_id) {
            candidates_add(&candidates, book->listed[i].address);
            is_listed = true;
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (members[i].raft_id == raft_id) {
            candidates_add(&candidates, members[i].address);
        }
    }
    /* Until there is a leader, a member that has restarted knows the addresses but not their ids.
     */
    for (size_t i = 0; i < book->listed_count && !is_listed; i++) {
        if (book->listed[i].raft_id == 0 &&
            !belongs_to_another(book, book->listed[i].address, members, count)) {
            candidates_add(&candidates, book->listed[i].address);
        }
    }
    return candidates.count ? candidates.addresses[route->attempts++ % candidates.count] : NULL;
}

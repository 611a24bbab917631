/*
 * A member follows the addresses in the newest manifest that it knows: it listens on its own, and
 * dials the others at theirs.
 *
 * The newest manifest may be the one in the configured bundle, before it is applied. That is how
 * members find each other if their machines were renumbered while the coordinator was down.
 */
#ifndef TCCP_TCD_ADDRESSES_H
#define TCCP_TCD_ADDRESSES_H

#include "tcd/core/records.h"

struct tcd;
struct manifest;
struct manifest_member;

struct addresses {
    uint64_t version; /* of the manifest that they come from */
    size_t count;
    struct listed_member {
        struct core_name name;
        char address[CORE_ADDRESS_LENGTH_MAX + 1], raft_address[CORE_ADDRESS_LENGTH_MAX + 1];
    } members[CORE_MEMBER_COUNT_MAX];
    bool is_unbound;    /* this member cannot listen on one of its addresses */
    uint64_t listen_ms; /* time_boot_ms() of the next attempt */
};

/* Before the member listens. Returns its entry in the newer of `manifest` and the configured one,
 * or NULL if `manifest` does not name it. */
const struct manifest_member *addresses_begin(struct tcd *tcd, const struct manifest *manifest);
/* Every few hundred milliseconds, on every member that runs. */
void addresses_tick(struct tcd *tcd, uint64_t now_ms);

#endif

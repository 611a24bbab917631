/*
 * Raises the command level of the state once every member knows the next one
 * (docs/internals/protocol.md, section 11).
 */
#ifndef TCCP_TCD_LEVELS_H
#define TCCP_TCD_LEVELS_H

#include "tcd/members/peers.h"
#include "tcd/state/consensus.h"

struct levels {
    const struct consensus *consensus;
    const struct peers *peers;
    const char *state_directory;
    uint32_t held;       /* the level that this member holds; 0: none. Only levels.c writes it. */
    bool is_provisional; /* It holds all levels until it knows which one is in use. */
};

/*
 * An operator may want a way back to the last release: a member that was asked to holds the level
 * where it is, over its restarts, and says so to the others. The next level is not held.
 */
WARN_UNUSED enum status levels_hold(struct levels *levels, uint64_t now_ms);
WARN_UNUSED enum status levels_release(struct levels *levels);
bool levels_is_held(const struct levels *levels);
/* Every few hundred milliseconds, on every member: narrows a provisional hold when it can. */
void levels_settle(struct levels *levels, uint64_t now_ms);
/* When the member starts. STATUS_OK also where nothing was held. */
WARN_UNUSED enum status levels_load(struct levels *levels);

/* Every few hundred milliseconds, on the leader. */
void levels_tick(struct levels *levels, uint64_t now_ms);
/* Did every member say that it knows the level? */
bool levels_all_know(const struct levels *levels, uint32_t level, uint64_t now_ms);

#endif

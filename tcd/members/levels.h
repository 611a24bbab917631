/*
 * Raises the command level of the state once every member knows the next one
 * (docs/internals/protocol.md, section 11).
 */
#ifndef TCCP_TCD_LEVELS_H
#define TCCP_TCD_LEVELS_H

#include "tcd/server/tcd.h"

/*
 * An operator may want a way back to the last release: a member that was asked to holds the level
 * where it is, over its restarts, and says so to the others. The next level is not held.
 */
WARN_UNUSED enum status levels_hold(struct tcd *tcd);
bool levels_is_held(const struct tcd *tcd);
/* When the member starts. STATUS_OK also where nothing was held. */
WARN_UNUSED enum status levels_load(struct tcd *tcd);

/* Every few hundred milliseconds, on the leader. */
void levels_tick(struct tcd *tcd, uint64_t now_ms);
/* Did every member say that it knows the level? */
bool levels_all_know(const struct tcd *tcd, uint32_t level, uint64_t now_ms);

#endif

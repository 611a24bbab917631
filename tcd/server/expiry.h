/*
 * Which endorsement a member shows, and how it gets the next one after that has expired
 * (docs/internals/protocol.md, section 1).
 *
 * Nobody trusts a member whose endorsement has expired, so the next one cannot come over the
 * network. It comes in the configured bundle, which the member reads at its start and again every
 * second while it has no valid endorsement.
 *
 * Invariants:
 * - The bundle's manifest does not come into force this way. That happens only through the log,
 *   after the leader has checked it.
 * - An endorsement is shown only if it names the keys of this member's seed, and only if it is
 *   signed by key holders who are no older than those that the member knows.
 */
#ifndef TCCP_TCD_EXPIRY_H
#define TCCP_TCD_EXPIRY_H

#include "tcd/server/tcd.h"

/* Does this member show an endorsement that has not expired? */
bool expiry_is_endorsed(const struct tcd *tcd);

/*
 * The documents whose endorsement this member can show now: tcd->consensus.kept, or the configured
 * bundle. The caller releases them. NULL if neither has a valid one; the log then says why, unless
 * it has said the same before.
 */
struct in_force *expiry_find_endorsed(struct tcd *tcd);
/* The same, for a periodic task: NULL also while nothing is needed, and between two attempts. */
struct in_force *expiry_poll(struct tcd *tcd, uint64_t now_ms);

#endif

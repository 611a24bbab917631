/*
 * How an ordinary member moves to the seed that rotation.h has given it. The file "member" decides
 * which seed a start opens, so the switch is one atomic write, followed by a restart in place.
 *
 * Invariants:
 * - A member switches only when its log has begun the new epoch, or when a peer shows a certificate
 *   under the new seed. No member makes such a certificate before it has switched.
 * - Whoever has the old seed can forge a state. With retired keys, they could add key holders to
 *   it. So a member halts at a state that contradicts the successions that it knows.
 * - A sealed seed is removed only when the applied state has it wrapped under the current one.
 */
#ifndef TCCP_TCD_EPOCH_SWITCH_H
#define TCCP_TCD_EPOCH_SWITCH_H

#include "tcd/state/in_force.h"

#include <limits.h>

struct tcd;

/* It starts as zeroes. */
struct epoch_switch {
    uint64_t due_ms;
    bool is_complete;
};

/* A file "seed-EPOCH.KIND" in the state directory (docs/internals/rotation.md). */
struct epoch_file {
    char path[PATH_MAX];
};
struct epoch_file epoch_file_of(const struct tcd *tcd, uint64_t epoch, const char *kind);

/* Switches if these documents belong to a later epoch than the member's seed. */
void epoch_switch_follow(struct tcd *tcd, const struct in_force *documents);
void epoch_switch_tick(struct tcd *tcd, uint64_t now_ms);

#endif

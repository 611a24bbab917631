/*
 * What the leader checks before it proposes a statement on strict mode. The state itself refuses a
 * manifest without one, and the end of a lapse (tcd/core/cluster/manifest.c).
 *
 * Invariant: a statement is applied only with closed members, and only if every set that can admit
 * a node is for closed hosts. The rest of what it claims is the key holders' word.
 */
#ifndef TCCP_ADMIN_STRICT_CHECK_H
#define TCCP_ADMIN_STRICT_CHECK_H

#include "lib/perimeter/strict_mode.h"
#include "tcd/core/registry.h"

struct strict_change {
    struct view statement;      /* If it is empty, there is nothing to check. */
    struct view closed_members; /* the statement that would be in force */
    const struct bundle *after;
    bool has_manifest; /* The state then refuses missing reference sets itself. */
};

WARN_UNUSED enum status strict_change_check(const struct registry *registry,
                                            const struct strict_change *change,
                                            struct refusal *ret_refusal);

#endif

/*
 * The leader's periodic tasks: it ends leases that ran out and a manifest that has expired, and
 * purges tombstones. All of it is derived from the state and clocks, so that a new leader goes on
 * where the old one ended.
 */
#ifndef TCCP_TCD_CHORES_H
#define TCCP_TCD_CHORES_H

#include "tcd/members/conditions.h"
#include "tcd/nodes/leases.h"
#include "tcd/state/consensus.h"

struct chores {
    const struct consensus *consensus;
    struct leases *leases;
    uint64_t started_wall_s, started_boot_ms; /* both clocks at the member's start */
    uint64_t purge_due_ms;                    /* only chores.c writes it */
};

/* Every few hundred milliseconds, on the leader, once a perimeter is adopted. `hindrance` is the
 * leader's own. now_ms: time_boot_ms(). */
void chores_tick(struct chores *chores, enum hindrance hindrance, uint64_t now_ms);

#endif

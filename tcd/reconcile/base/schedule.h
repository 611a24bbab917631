/*
 * Decides which VMs and data disks the reconciler visits in a tick (ADR 173). One that is at rest
 * costs nothing.
 *
 * Invariants:
 * - A VM or disk is visited after its record has changed, and after its node has changed unless the
 *   node is in good order. A new leader visits all, and so does a change of the perimeter.
 * - It is visited again when its visit asks for that, and at every tick while its work depends on
 *   anything else, such as another node.
 * - A tick works for a bounded time. Changed records come first, and the others take turns.
 * - That time is shorter while many nodes reconnect, because their leases cannot wait.
 */
#ifndef TCCP_TCD_SCHEDULE_H
#define TCCP_TCD_SCHEDULE_H

#include "tcd/core/registry.h"
#include "tcd/reconcile/base/agenda.h"

enum { SCHEDULE_SWEEP_COUNT_MAX = 4096 }; /* in one tick */

struct schedule_callbacks {
    /* The id is that of a VM or a data disk, which may have been purged. Returns when the next
     * visit is due, or AGENDA_NEVER. */
    uint64_t (*visit)(void *argument, const struct digest *id);
    void (*resend)(void *argument, const struct vm *vm);
    uint64_t (*now_ms)(void);
    void *argument;
};

struct schedule {
    struct schedule_callbacks callbacks;
    uint64_t revision; /* up to which changes were followed */
    /* A sweep schedules a visit to everything, over several ticks. */
    bool is_sweeping, wants_sweep;
    struct digest swept; /* the last id so far, or zero */
    struct agenda visits;
    struct agenda searches; /* visits that look at all nodes */
    struct agenda resends;
    unsigned resend_count; /* that were asked for since the last tick */
    bool is_rush;          /* Many nodes reconnected before the last tick. */
};

void schedule_init(struct schedule *schedule, const struct schedule_callbacks *callbacks);
/* Frees all memory. The next tick starts to visit everything. */
void schedule_clear(struct schedule *schedule);
void schedule_visit(struct schedule *schedule, const struct digest *id, uint64_t due_ms);
/* Calls resend() at once, or in a later tick if many nodes have reconnected together. */
void schedule_resend(struct schedule *schedule, const struct vm *vm);
void schedule_tick(struct schedule *schedule, const struct registry *registry, uint64_t now_ms);

#endif

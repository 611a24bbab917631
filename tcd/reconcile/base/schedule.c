#include "tcd/reconcile/base/schedule.h"

#include "tcd/core/cluster/recovery.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/index.h"
#include "tcd/core/vm/pending.h"

#include <sys/param.h>

enum {
    SLICE_MS = 12, /* for the changes and for each of the three agendas, in one tick */
    RUSH_SLICE_MS = 2,
    SLICE_COUNT_MIN = 8, /* A process that was preempted still makes progress. */
    SEARCH_COUNT_MAX = 64,
    RESEND_AT_ONCE_COUNT_MAX = 64,
    HEAD_START_MS = 10000, /* of a change over other visits, which thus cannot starve */
};

void schedule_init(struct schedule *schedule, const struct schedule_callbacks *callbacks)
{
    *schedule = (struct schedule){.callbacks = *callbacks};
    agenda_init(&schedule->visits);
    agenda_init(&schedule->searches);
    agenda_init(&schedule->resends);
}

void schedule_clear(struct schedule *schedule)
{
    agenda_clear(&schedule->visits);
    agenda_clear(&schedule->searches);
    agenda_clear(&schedule->resends);
    schedule->revision = 0;
    schedule->is_sweeping = false;
}

void schedule_visit(struct schedule *schedule, const struct digest *id, uint64_t due_ms)
{
    agenda_add(&schedule->visits, id, due_ms);
}

void schedule_resend(struct schedule *schedule, const struct vm *vm)
{
    if (schedule->resend_count++ < RESEND_AT_ONCE_COUNT_MAX && !schedule->is_rush) {
        schedule->callbacks.resend(schedule->callbacks.argument, vm);
    } else {
        /* The later a VM has changed, the likelier it is that a message about it was lost. */
        agenda_add(&schedule->resends, &vm->id, AGENDA_NEVER - 1 - vm->changed_at_s);
    }
}

/* --- what has to be visited --- */

static bool files_need_polling(const struct registry *registry, const struct disk *disk)
{
    const struct node *node = registry_node(registry, disk->node);

    return disk->is_to_erase || disk->leftover_count > 0 || snapshot_wanted(disk) ||
           snapshots_are_untidy(disk) || (node && !node->in_manifest && !disk_is_deleted(disk));
}

static bool vm_needs_polling(const struct registry *registry, const struct vm *vm)
{
    const struct node *owner = registry_node(registry, vm->owner.node);

    for (unsigned i = 0; i < vm->disk_count; i++) {
        if (files_need_polling(registry, vm->disks[i])) {
            return true;
        }
    }
    return vm->peer.node != 0 || recovery_seeks(registry, vm) ||
           (owner && (owner->standing != NODE_GOOD || pending_is_to_restart(registry, vm)));
}

/* Can work arise although neither its record nor its node changes? */
static bool needs_polling(const struct registry *registry, const struct disk *disk)
{
    return disk->is_data ? !disk->vm && files_need_polling(registry, disk)
                         : vm_needs_polling(registry, disk->vm);
}

/* Nearly all changes of nodes are renewals, which give their VMs nothing to do. */
static void follow_node(struct schedule *schedule, const struct registry *registry, uint64_t id,
                        uint64_t due_ms)
{
    const struct node *node = registry_node(registry, id);
    const struct vm *vm;

    for (size_t cursor = 0; node && (vm = registry_node_vm_next(registry, id, &cursor));) {
        if (node->standing != NODE_GOOD || !node->registration.live ||
            node->registration.id != vm->owner.registration) {
            schedule_visit(schedule, &vm->id, due_ms);
        }
    }
}

static void follow_changes(struct schedule *schedule, const struct registry *registry,
                           uint64_t now_ms)
{
    const uint64_t due_ms = now_ms - MIN(now_ms, HEAD_START_MS);
    const uint64_t until_ms = schedule->callbacks.now_ms() + SLICE_MS;
    const struct record_change *change;
    uint64_t changes;

    if (!registry_changes_since(registry, schedule->revision, &changes)) {
        schedule->wants_sweep = true;
        schedule->revision = registry_revision(registry);
        return;
    }
    while ((change = registry_change_next(registry, &changes))) {
        /* The next tick can continue only between two commands. */
        if (change->revision != schedule->revision && schedule->callbacks.now_ms() >= until_ms) {
            return;
        }
        schedule->revision = change->revision;
        if (change->node != 0) {
            follow_node(schedule, registry, change->node, due_ms);
        } else {
            schedule_visit(schedule, &change->disk, due_ms);
        }
    }
}

/* A cursor does not survive changes to its table. If the last id was purged, this starts over. */
static void sweep(struct schedule *schedule, const struct registry *registry, uint64_t now_ms)
{
    size_t cursor = 0;

    /* Starting over for each new reason could keep a sweep from ever reaching the end. */
    if (!schedule->is_sweeping) {
        schedule->is_sweeping = TAKE(schedule->wants_sweep);
        schedule->swept = (struct digest){{0}};
    }
    (void)registry_disk_seek(registry, digest_view(&schedule->swept), &cursor);
    for (unsigned i = 0; schedule->is_sweeping && i < SCHEDULE_SWEEP_COUNT_MAX; i++) {
        const struct disk *disk = registry_disk_next(registry, &cursor);

        schedule->is_sweeping = disk != NULL;
        if (disk) {
            schedule->swept = disk->id;
            schedule_visit(schedule, &disk->id, now_ms);
        }
    }
}

/* --- a tick --- */

struct slice {
    struct agenda *agenda;
    struct agenda_pass pass;
    uint64_t (*now_ms)(void);
    uint64_t until_ms;
    size_t count;
};

static struct slice slice_begin(const struct schedule *schedule, struct agenda *agenda,
                                uint64_t due)
{
    return (struct slice){.agenda = agenda,
                          .pass = agenda_begin(agenda, due),
                          .now_ms = schedule->callbacks.now_ms,
                          .until_ms = schedule->callbacks.now_ms() +
                                      (schedule->is_rush ? RUSH_SLICE_MS : SLICE_MS)};
}

static bool slice_next(struct slice *slice, struct digest *ret_id)
{
    return (slice->count++ < SLICE_COUNT_MIN || slice->now_ms() < slice->until_ms) &&
           agenda_pop(slice->agenda, slice->pass, ret_id);
}

static void visit(struct schedule *schedule, const struct registry *registry,
                  const struct digest *id, uint64_t now_ms)
{
    const uint64_t due_ms = schedule->callbacks.visit(schedule->callbacks.argument, id);
    const struct disk *disk = registry_disk(registry, id);

    /* The visit's answer overrides whatever was scheduled during it. */
    agenda_remove(&schedule->visits, id);
    schedule_visit(schedule, id,
                   disk && needs_polling(registry, disk) ? now_ms : MAX(due_ms, now_ms));
}

void schedule_tick(struct schedule *schedule, const struct registry *registry, uint64_t now_ms)
{
    const struct vm *vm;
    struct slice slice;
    struct digest id;

    schedule->is_rush = TAKE(schedule->resend_count) > RESEND_AT_ONCE_COUNT_MAX;
    follow_changes(schedule, registry, now_ms);
    sweep(schedule, registry, now_ms);

    slice = slice_begin(schedule, &schedule->visits, now_ms);
    while (slice_next(&slice, &id)) {
        if ((vm = registry_vm(registry, &id)) && pending_seeks_place(registry, vm)) {
            agenda_add(&schedule->searches, &id, now_ms);
        } else {
            visit(schedule, registry, &id, now_ms);
        }
    }
    slice = slice_begin(schedule, &schedule->searches, now_ms);
    while (slice.count < SEARCH_COUNT_MAX && slice_next(&slice, &id)) {
        visit(schedule, registry, &id, now_ms);
    }
    slice = slice_begin(schedule, &schedule->resends, AGENDA_NEVER);
    while (slice_next(&slice, &id)) {
        if ((vm = registry_vm(registry, &id))) {
            schedule->callbacks.resend(schedule->callbacks.argument, vm);
        }
    }
}

#include "tcd/reconcile/disk/pool_move_jobs.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/disk/pool_moves.h"
#include "tcd/reconcile/base/record_map.h"
#include "tcd/reconcile/disk/disk_commands.h"

#include <string.h>

/* An owner who comes back after a pause must not rely on a copy that may have been discarded. */
enum { REPEAT_MS = 1000, FORGET_AFTER_MS = 5000 };

struct pool_move_record {
    struct digest vm;
    uint64_t number, sent_ms, asked_ms;
    struct {
        bool has_arrived;
        uint64_t copied_size, size;
    } slots[DISK_SLOT_COUNT];
    char failure[CORE_DETAIL_LENGTH_MAX + 1];
};

struct pool_move_jobs {
    struct reconcile_context *context;
    struct record_map *records;
};

struct pool_move_jobs *pool_move_jobs_new(struct reconcile_context *context)
{
    struct pool_move_jobs *jobs = context_allocate(context, sizeof *jobs);

    jobs->context = context;
    jobs->records = record_map_new(context, RECORD_PER_VM, sizeof(struct pool_move_record), NULL);
    return jobs;
}

struct pool_move_progress pool_move_jobs_ask(struct pool_move_jobs *jobs, const struct vm *vm)
{
    const struct registry *registry = context_registry(jobs->context);
    const struct node *node = registry_node(registry, vm->disk.node);
    const uint64_t number = pool_move_number(registry, vm);
    struct pool_move_record *record = record_map_get(jobs->records, &vm->id);
    struct pool_move_progress progress = {.has_arrived = true};
    bool is_due;

    if (record->number != number || jobs->context->now_ms > record->asked_ms + FORGET_AFTER_MS) {
        *record = (struct pool_move_record){.vm = vm->id, .number = number};
    }
    record->asked_ms = jobs->context->now_ms;
    memcpy(progress.failure, record->failure, sizeof progress.failure);
    is_due = !*progress.failure && context_reaches(jobs->context, node) &&
             context_is_due(jobs->context, &record->sent_ms, REPEAT_MS);
    record->failure[0] = '\0';
    for (unsigned i = 0; i < vm->disk_count; i++) {
        const unsigned slot = vm->disks[i]->slot;

        progress.has_arrived &= record->slots[slot].has_arrived;
        progress.copied_size += record->slots[slot].copied_size;
        progress.size += record->slots[slot].size;
        if (is_due && !record->slots[slot].has_arrived) {
            disk_commands_send(jobs->context, vm->disks[i], node,
                               TCCP__VM_ACTION__VM_ACTION_COPY_TO_POOL, number, NULL);
        }
    }
    return progress;
}

void pool_move_jobs_receive(struct pool_move_jobs *jobs, const struct disk *disk,
                            const struct node *node, const Tccp__VmReport *report)
{
    struct pool_move_record *record = record_map_find(jobs->records, &disk->vm->id);

    if (!record || record->number != report->number || node->id != disk->node) {
        return;
    }
    if (report->detail[0]) {
        node_text_copy(report->detail, record->failure, sizeof record->failure);
        return;
    }
    record->slots[disk->slot].has_arrived = report->is_in_pool;
    record->slots[disk->slot].size = min_u64(report->copy_size, DISK_SIZE_MAX << 8);
    record->slots[disk->slot].copied_size =
        min_u64(report->copied_size, record->slots[disk->slot].size);
}

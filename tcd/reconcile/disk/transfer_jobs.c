#include "tcd/reconcile/disk/transfer_jobs.h"

#include "lib/protocol/disk/disk_message.h"
#include "tcd/core/disk/detached_moves.h"
#include "tcd/core/disk/disks.h"
#include "tcd/reconcile/base/record_map.h"

enum { REPEAT_MS = 1000, STALL_MS = 120000, FAILURE_COUNT_MAX = 20 };

struct transfer_record {
    struct digest disk;
    uint64_t generation;
    uint64_t sent_ms, proposed_ms, progressed_ms;
    struct copy_progress progress;
    unsigned failure_count;
};

struct transfer_jobs {
    struct reconcile_context *context;
    struct record_map *records;
};

struct transfer_jobs *transfer_jobs_new(struct reconcile_context *context)
{
    struct transfer_jobs *jobs = context_allocate(context, sizeof *jobs);

    jobs->context = context;
    jobs->records = record_map_new(context, RECORD_PER_DISK, sizeof(struct transfer_record), NULL);
    return jobs;
}

static struct transfer_record *record_get(struct transfer_jobs *jobs, const struct disk *disk)
{
    struct transfer_record *record = record_map_get(jobs->records, &disk->id);

    if (record->generation != disk->generation) {
        *record = (struct transfer_record){.disk = disk->id,
                                           .generation = disk->generation,
                                           .progressed_ms = jobs->context->now_ms};
    }
    return record;
}

/* If the command is lost, its cause recurs. */
static void ignore_outcome(UNUSED void *argument, UNUSED enum status status,
                           UNUSED const struct outcome *outcome)
{
}

/* `failure` is NULL if the disk has arrived. */
static void end_propose(struct transfer_jobs *jobs, const struct disk *disk, const char *failure)
{
    struct command command = {.kind = COMMAND_DISK_MOVE_ENDED,
                              .vm = {.disk_id = disk->id, .disk_generation = disk->generation}};

    if (failure) {
        node_text_copy(failure, command.vm.detail, sizeof command.vm.detail);
        ASSERT(command.vm.detail[0]);
    }
    if (context_is_due(jobs->context, &record_get(jobs, disk)->proposed_ms, REPEAT_MS)) {
        consensus_propose(jobs->context->consensus, &command, ignore_outcome, NULL);
    }
}

/* Goes to the source if it has the destination's offer, and to the destination otherwise. */
static void command_send(struct transfer_jobs *jobs, const struct disk *disk,
                         const Tccp__DiskTransfer *offer)
{
    const struct registry *registry = context_registry(jobs->context);
    const struct node *node = registry_node(registry, offer ? disk->node : disk->destination);
    const struct disk_order order = disk_order_of(disk);
    Tccp__DiskTransfer transfer = TCCP__DISK_TRANSFER__INIT;
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;
    struct disk_order_message room;

    if (detached_move_obstacle(registry, disk, disk->destination) ||
        !context_reaches(jobs->context, node)) {
        return;
    }
    message.action = TCCP__VM_ACTION__VM_ACTION_TRANSFER;
    message.generation = disk->generation;
    message.disk = disk_order_to_message(&order, &room);
    if (offer) {
        transfer.address = offer->address;
        transfer.secret = offer->secret;
        message.transfer = &transfer;
    }
    (void)context_send_command(jobs->context, &disk->id, node, &message);
}

void transfer_jobs_reconcile(struct transfer_jobs *jobs, const struct disk *disk)
{
    struct transfer_record *record;

    if (disk->destination == 0) {
        return;
    }
    record = record_get(jobs, disk);
    if (jobs->context->now_ms > record->progressed_ms + STALL_MS) {
        end_propose(jobs, disk,
                    detached_move_obstacle(context_registry(jobs->context), disk, disk->destination)
                        ?: "the copy between the two nodes has stalled");
    } else if (context_is_due(jobs->context, &record->sent_ms, REPEAT_MS)) {
        command_send(jobs, disk, NULL);
    }
}

void transfer_jobs_receive(struct transfer_jobs *jobs, const struct disk *disk,
                           const struct node *node, const Tccp__VmReport *report)
{
    struct transfer_record *record;

    if (disk->destination == 0 || report->generation != disk->generation ||
        (node->id != disk->node && node->id != disk->destination)) {
        return;
    }
    record = record_get(jobs, disk);
    if (report->detail[0]) {
        if (!report->transfer->may_retry || ++record->failure_count >= FAILURE_COUNT_MAX) {
            end_propose(jobs, disk, report->detail);
        }
    } else if (node->id == disk->node) {
        if (report->copied_size != record->progress.copied_size) {
            record->progressed_ms = jobs->context->now_ms;
        }
        record->progress =
            (struct copy_progress){.copied_size = report->copied_size, .size = report->copy_size};
    } else if (report->transfer->arrived) {
        end_propose(jobs, disk, NULL);
    } else if (report->transfer->address[0]) {
        command_send(jobs, disk, report->transfer);
    }
}

struct copy_progress transfer_jobs_progress(const struct transfer_jobs *jobs,
                                            const struct disk *disk)
{
    const struct transfer_record *record = record_map_find(jobs->records, &disk->id);

    return record && record->generation == disk->generation ? record->progress
                                                            : (struct copy_progress){0};
}

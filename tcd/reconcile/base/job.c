#include "tcd/reconcile/base/job.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/reconcile/base/record_map.h"

#include <stdlib.h>

enum { PROPOSE_AGAIN_MS = 1000 };

enum job_witness {
    /* The leader asks a node of its own choice. It keeps the outcome, and then stops ordering. */
    WITNESS_ASKED,
    /* The state names the other witnesses, so a new leader believes them before it has asked. It
     * proposes each outcome, and repeats the order until the state has changed. */
    WITNESS_TAKER,     /* the node to which the snapshot is assigned */
    WITNESS_COLLECTOR, /* the node that is to remove the deleted snapshots */
    WITNESS_HOLDER,    /* a node that may have files which are to be erased */
    WITNESS_ENDS,      /* the source for the progress, and the destination for the arrival */
    WITNESS_COPIER,    /* the taker of a snapshot, and otherwise the VM's registration */
};

/* A limit of 0 does not apply. */
static const struct job_rule {
    enum job_witness witness;
    unsigned repeat_ms;        /* between two orders */
    unsigned abandon_ms;       /* without a request of the owner */
    unsigned stall_ms;         /* without progress */
    unsigned interruption_max; /* So many interruptions are a failure. */
    unsigned outage_ms;        /* An interruption is a failure unless progress is this recent. */
    bool keeps_progress;       /* A report of less progress does not lower it. */
    bool may_relapse;          /* A later report withdraws a success. */
} rules[JOB_KIND_COUNT] = {
    /* A node does one of these at a time. The intervals differ, so that a collection which keeps
     * failing leaves turns to the snapshot. */
    [JOB_SNAPSHOT] = {WITNESS_TAKER, .repeat_ms = 1000},
    [JOB_COLLECT] = {WITNESS_COLLECTOR, .repeat_ms = 2500},
    [JOB_ERASE] = {WITNESS_HOLDER, .repeat_ms = 5000},
    /* An owner who comes back after a pause must not rely on a copy that may be gone. */
    [JOB_EXPORT] = {WITNESS_ASKED, .repeat_ms = 1000, .abandon_ms = 5000},
    [JOB_POOL_MOVE] = {WITNESS_ASKED, .repeat_ms = 1000, .abandon_ms = 5000, .may_relapse = true},
    [JOB_TRANSFER] = {WITNESS_ENDS, .repeat_ms = 1000, .stall_ms = 120000, .interruption_max = 20},
    /* An upload that has begun survives a long outage, because a new one starts from nothing. */
    [JOB_BACKUP] = {WITNESS_ASKED, .repeat_ms = 1000, .outage_ms = 3600 * 1000,
                    .keeps_progress = true},
    [JOB_REQUEST] = {WITNESS_ASKED, .stall_ms = 15000},
    [JOB_COPY] = {WITNESS_COPIER, .keeps_progress = true},
};

/* --- one job --- */

struct job job_begin(enum job_kind kind, struct job_attempt attempt, uint64_t now_ms)
{
    return (struct job){.kind = kind,
                        .attempt = attempt,
                        .begun_ms = now_ms,
                        .wanted_ms = now_ms,
                        .copy.advanced_ms = now_ms};
}

void job_fail(struct job *job, const char *detail)
{
    job->outcome = JOB_FAILED;
    node_text_copy(detail, job->detail, sizeof job->detail);
}

void job_close(struct job *job)
{
    free(job->result);
    *job = (struct job){.kind = job->kind, .attempt.node = job->attempt.node};
}

void *job_result(struct job *job, size_t size)
{
    if (!job->result) {
        job->result = calloc(1, size);
    }
    ASSERT(job->result);
    return job->result;
}

static bool has_passed(uint64_t since_ms, unsigned limit_ms, uint64_t now_ms)
{
    return limit_ms != 0 && now_ms > since_ms + limit_ms;
}

bool job_is_abandoned(const struct job *job, uint64_t now_ms)
{
    return has_passed(job->wanted_ms, rules[job->kind].abandon_ms, now_ms);
}

bool job_has_stalled(const struct job *job, uint64_t now_ms)
{
    return has_passed(job->copy.advanced_ms, rules[job->kind].stall_ms, now_ms);
}

bool job_has_ended(const struct job *job)
{
    return rules[job->kind].witness == WITNESS_ASKED &&
           (job->outcome == JOB_DONE || job->outcome == JOB_FAILED);
}

bool job_order_is_due(const struct reconcile_context *context, struct job *job,
                      const struct node *node)
{
    return !job_has_ended(job) && context_reaches(context, node) &&
           context_is_due(context, &job->sent_ms, rules[job->kind].repeat_ms);
}

bool job_proposal_is_due(const struct reconcile_context *context, struct job *job)
{
    return context_is_due(context, &job->proposed_ms, PROPOSE_AGAIN_MS);
}

static void progress_apply(struct job *job, struct copy_progress progress, uint64_t now_ms)
{
    const uint64_t size_max = DISK_SIZE_MAX << 8; /* The sum for a VM's disks cannot overflow. */
    struct copy_progress *kept = &job->copy.progress;
    uint64_t copied_size = min_u64(progress.copied_size, size_max);

    if (rules[job->kind].keeps_progress) {
        copied_size = max_u64(copied_size, kept->copied_size);
    }
    if (copied_size != kept->copied_size) {
        job->copy.advanced_ms = now_ms;
    }
    job->copy.reported_ms = now_ms;
    kept->copied_size = copied_size;
    kept->size = max_u64(min_u64(progress.size, size_max), copied_size);
}

static bool survives_interruption(const struct job *job, uint64_t now_ms)
{
    const struct job_rule *rule = &rules[job->kind];

    if (rule->outage_ms != 0) {
        return job->copy.progress.copied_size > 0 &&
               !has_passed(job->copy.advanced_ms, rule->outage_ms, now_ms);
    }
    return job->interruption_count < rule->interruption_max;
}

static void report_apply(struct job *job, const struct job_report *report, uint64_t now_ms)
{
    if (report->outcome == JOB_RUNNING || report->progress.copied_size > 0) {
        progress_apply(job, report->progress, now_ms);
    }
    node_text_copy(report->detail, job->detail, sizeof job->detail);
    job->outcome = report->outcome;
    job->interruption_count += job->outcome == JOB_INTERRUPTED;
    if (job->outcome == JOB_INTERRUPTED && !survives_interruption(job, now_ms)) {
        job->outcome = JOB_FAILED;
    }
}

/* --- who is believed --- */

bool job_is_answered_by(const struct job *job, const struct node *node,
                        const struct job_report *report)
{
    const struct job_attempt *asked = &job->attempt;

    return asked->node == node->id &&
           (asked->registration == 0 || asked->registration == node->registration.id) &&
           asked->number == report->number && asked->step == report->step;
}

static bool is_taker(const struct disk *disk, const struct node *node, uint64_t number)
{
    const struct vm_snapshot *wanted = snapshot_wanted(disk);

    return wanted && wanted->number == number && wanted->taker == node->id;
}

static bool is_being_restored(const struct disk *disk)
{
    return disk->vm->state == VM_LAUNCHING && snapshot_to_restore(disk);
}

/* The number is that of a snapshot that is restored or taken, or 0 for a migration or memory. */
static bool is_being_copied(const struct disk *disk, uint64_t number)
{
    const struct vm *vm = disk->vm;
    const struct vm_snapshot *snapshot =
        is_being_restored(disk) ? snapshot_to_restore(disk) : snapshot_wanted(disk);

    if (snapshot) {
        return snapshot->number == number;
    }
    return number == 0 && !disk->is_data &&
           (vm->suspension.phase == SUSPENSION_REQUESTED ||
            (suspension_is_saved(vm) && vm->state == VM_LAUNCHING) ||
            (vm->state == VM_MIGRATING && vm_disk_is_copied(vm)));
}

static bool is_copier(const struct disk *disk, const struct node *node, uint64_t number)
{
    return number == 0 || is_being_restored(disk)
               ? disk->vm->owner.registration == node->registration.id
               : is_taker(disk, node, number);
}

static bool is_believed(const struct reconcile_context *context, const struct disk *disk,
                        const struct node *node, const struct job_report *report)
{
    const struct job *job = job_find(context, disk, report->kind);

    switch (rules[report->kind].witness) {
    case WITNESS_ASKED:
        return job && job_is_answered_by(job, node, report) &&
               (!job_has_ended(job) || (job->outcome == JOB_DONE && rules[job->kind].may_relapse));
    case WITNESS_TAKER:
        return is_taker(disk, node, report->number);
    case WITNESS_COLLECTOR:
        return node == snapshots_tidier(context_registry(context), disk) &&
               report->number == snapshots_bound(disk);
    case WITNESS_HOLDER:
        return report->generation == disk_generation(disk) &&
               (disk->is_to_erase || leftover_on(disk, node->id));
    case WITNESS_ENDS:
        return disk->destination != 0 && report->generation == disk->generation &&
               ((node->id == disk->destination && report->outcome != JOB_RUNNING) ||
                (node->id == disk->node && report->outcome != JOB_OFFERED &&
                 report->outcome != JOB_DONE));
    case WITNESS_COPIER:
        return is_being_copied(disk, report->number) && is_copier(disk, node, report->number);
    }
    return false;
}

/* --- the jobs of a disk --- */

struct job_record {
    struct digest disk;
    /* One for each kind, and then one for the erasure of each stale copy. */
    struct job *jobs[JOB_KIND_COUNT + DISK_LEFTOVER_COUNT_MAX];
};

static void record_finalize(void *argument, UNUSED enum status status)
{
    struct job_record *record = argument;

    for (size_t i = 0; i < ARRAY_SIZE(record->jobs); i++) {
        if (record->jobs[i]) {
            free(record->jobs[i]->result);
            free(record->jobs[i]);
        }
    }
}

void jobs_init(struct reconcile_context *context)
{
    context->jobs =
        record_map_new(context, RECORD_PER_DISK, sizeof(struct job_record), record_finalize);
}

struct job *job_find(const struct reconcile_context *context, const struct disk *disk,
                     enum job_kind kind)
{
    const struct job_record *record = record_map_find(context->jobs, &disk->id);

    return record ? record->jobs[kind] : NULL;
}

const struct job *job_find_copy(const struct reconcile_context *context, const struct disk *disk)
{
    const struct job *job = disk->vm ? job_find(context, disk, JOB_COPY) : NULL;

    return job && job->attempt.generation == disk->vm->generation &&
                   is_being_copied(disk, job->attempt.number)
               ? job
               : NULL;
}

static bool attempt_equal(const struct job_attempt *one, const struct job_attempt *other)
{
    return one->generation == other->generation && one->number == other->number &&
           one->step == other->step && one->node == other->node &&
           one->registration == other->registration && one->through_store == other->through_store;
}

struct job *job_pursue(struct reconcile_context *context, const struct disk *disk,
                       enum job_kind kind, struct job_attempt attempt)
{
    const struct disk_leftover *stale = kind == JOB_ERASE ? leftover_on(disk, attempt.node) : NULL;
    struct job_record *record = record_map_get(context->jobs, &disk->id);
    struct job **slot = &record->jobs[stale ? JOB_KIND_COUNT + (stale - disk->leftovers) : kind];

    if (!*slot) {
        *slot = malloc(sizeof **slot);
        ASSERT(*slot);
        **slot = job_begin(kind, attempt, context->now_ms);
    } else if (!attempt_equal(&(*slot)->attempt, &attempt) ||
               job_is_abandoned(*slot, context->now_ms)) {
        job_close(*slot);
        **slot = job_begin(kind, attempt, context->now_ms);
    }
    (*slot)->wanted_ms = context->now_ms;
    return *slot;
}

struct job *job_receive(struct reconcile_context *context, const struct disk *disk,
                        const struct node *node, const struct job_report *report)
{
    const enum job_witness witness = rules[report->kind].witness;
    const struct job_attempt attempt = {.generation = report->generation,
                                        .number = report->number,
                                        .node = witness == WITNESS_HOLDER ? node->id : 0};
    struct job *job;

    if (!is_believed(context, disk, node, report)) {
        return NULL;
    }
    job = witness == WITNESS_ASKED ? job_find(context, disk, report->kind)
                                   : job_pursue(context, disk, report->kind, attempt);
    report_apply(job, report, context->now_ms);
    return job;
}

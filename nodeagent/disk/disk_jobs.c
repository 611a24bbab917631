#include "nodeagent/disk/disk_jobs.h"

#include "lib/daemon/worker.h"
#include "lib/transport/timer.h"

#include <stdlib.h>

enum { TICK_MS = 250 };

enum queue { FILES, IMPORTS, PEERS, EXPORTS, UPLOADS, BACKUPS, RESTORES, REQUESTS, QUEUE_COUNT };

/* Long jobs get all threads but one. With 0 threads, each job has its own. */
static const struct {
    unsigned thread_count, job_count_max;
} queues[QUEUE_COUNT] = {
    [FILES] = {2, 256},   [IMPORTS] = {1, 256},  [PEERS] = {0, 32},    [EXPORTS] = {3, 256},
    [UPLOADS] = {3, 256}, [BACKUPS] = {4, 1024}, [REQUESTS] = {1, 16}, [RESTORES] = {4, 256},
};

/* A limit of 0 does not apply. */
static const struct job_rule {
    enum queue queue;
    bool is_long;
    bool is_ordered_once;    /* It waits for the jobs that are in its way. */
    bool follows_generation; /* It reports under the generation of the last repeated order. */
    unsigned abandon_ms;     /* It is cancelled this long after its last order. */
    /* The job is a session with a peer. It outlives its work until this long after its last order,
     * ends with the node's registration, and reports its progress unasked. */
    unsigned linger_ms;
} rules[DISK_JOB_KIND_COUNT] = {
    [DISK_JOB_ERASE] = {FILES},
    [DISK_JOB_COLLECT] = {FILES},
    [DISK_JOB_MAKE_FILES] = {FILES},
    [DISK_JOB_SNAPSHOT] = {FILES, .is_long = true},
    [DISK_JOB_POOL_MOVE] = {IMPORTS},
    [DISK_JOB_TRANSFER] = {PEERS, .linger_ms = 30000},
    [DISK_JOB_EXPORT] = {EXPORTS, .is_long = true, .follows_generation = true},
    [DISK_JOB_REMOVE_EXPORT] = {EXPORTS, .is_ordered_once = true},
    [DISK_JOB_SWEEP] = {EXPORTS},
    [DISK_JOB_UPLOAD] = {UPLOADS, .is_long = true, .follows_generation = true},
    [DISK_JOB_REMOVE_UPLOAD] = {UPLOADS, .is_ordered_once = true},
    /* An election takes less than this, and a repeated upload resumes anyway. */
    [DISK_JOB_BACKUP] = {BACKUPS, .is_long = true, .abandon_ms = 30000},
    [DISK_JOB_BACKUP_STEP] = {BACKUPS, .abandon_ms = 30000},
    [DISK_JOB_REQUEST] = {REQUESTS},
    /* An order that crosses the report of its success must not empty the disks again. */
    [DISK_JOB_RESTORE] = {RESTORES, .abandon_ms = 30000, .linger_ms = 30000},
};

/* What a new order does to a job of the same disk, unless it repeats that job. */
enum conflict {
    BESIDE,  /* Both can work at once. */
    WAITS,   /* The job goes on, and the order cannot start before it has ended. */
    CANCELS, /* Likewise, but the job is cancelled. */
    NEWER,   /* It cancels the job if it has a higher number, and waits otherwise. */
    COVERS,  /* It cancels the job if it removes that export, and waits otherwise. */
};

/* clang-format off */
#define ON_FILES(erase, collect, make_files, snapshot, pool_move, transfer, claim) { \
    [DISK_JOB_ERASE] = (erase), [DISK_JOB_COLLECT] = (collect), \
    [DISK_JOB_MAKE_FILES] = (make_files), [DISK_JOB_SNAPSHOT] = (snapshot), \
    [DISK_JOB_POOL_MOVE] = (pool_move), [DISK_JOB_TRANSFER] = (transfer), \
    [DISK_JOB_CLAIM] = (claim)}

/* The row is the job's kind, and the column is the order's. */
static const enum conflict conflicts[DISK_JOB_KIND_COUNT][DISK_JOB_KIND_COUNT] = {
    [DISK_JOB_ERASE]      = ON_FILES(WAITS,   WAITS,   WAITS,   WAITS,   WAITS,   WAITS,   WAITS),
    [DISK_JOB_COLLECT]    = ON_FILES(WAITS,   WAITS,   WAITS,   WAITS,   WAITS,   WAITS,   WAITS),
    [DISK_JOB_MAKE_FILES] = ON_FILES(WAITS,   WAITS,   WAITS,   WAITS,   WAITS,   WAITS,   WAITS),
    [DISK_JOB_SNAPSHOT]   = ON_FILES(CANCELS, NEWER,   NEWER,   NEWER,   WAITS,   CANCELS, CANCELS),
    [DISK_JOB_POOL_MOVE]  = ON_FILES(CANCELS, WAITS,   CANCELS, CANCELS, CANCELS, CANCELS, CANCELS),
    [DISK_JOB_TRANSFER]   = ON_FILES(CANCELS, CANCELS, CANCELS, CANCELS, CANCELS, CANCELS, CANCELS),
    /* A removal must never overtake the copy that it is meant to undo. */
    [DISK_JOB_EXPORT]        = {[DISK_JOB_EXPORT] = CANCELS, [DISK_JOB_REMOVE_EXPORT] = COVERS},
    [DISK_JOB_REMOVE_EXPORT] = {[DISK_JOB_EXPORT] = WAITS,   [DISK_JOB_REMOVE_EXPORT] = WAITS},
    [DISK_JOB_UPLOAD]        = {[DISK_JOB_UPLOAD] = CANCELS, [DISK_JOB_REMOVE_UPLOAD] = COVERS},
    [DISK_JOB_REMOVE_UPLOAD] = {[DISK_JOB_UPLOAD] = WAITS,   [DISK_JOB_REMOVE_UPLOAD] = WAITS},
    [DISK_JOB_BACKUP]        = {[DISK_JOB_BACKUP] = CANCELS, [DISK_JOB_BACKUP_STEP] = CANCELS},
    [DISK_JOB_BACKUP_STEP]   = {[DISK_JOB_BACKUP] = CANCELS, [DISK_JOB_BACKUP_STEP] = CANCELS},
    [DISK_JOB_SWEEP]         = {[DISK_JOB_SWEEP] = WAITS},
    [DISK_JOB_RESTORE]       = {[DISK_JOB_ERASE] = CANCELS, [DISK_JOB_SNAPSHOT] = CANCELS,
                                [DISK_JOB_POOL_MOVE] = CANCELS, [DISK_JOB_CLAIM] = CANCELS,
                                [DISK_JOB_BACKUP] = CANCELS, [DISK_JOB_RESTORE] = CANCELS},
};
/* clang-format on */

struct disk_jobs {
    struct uv_loop_s *loop;
    const struct uplink *uplink;
    struct disk_job *first; /* in the order of their admission */
    struct timer *timer;
    struct worker *workers[QUEUE_COUNT][2]; /* for local and shared disks; NULL until needed */
};

/* --- the list --- */

static uint64_t registration_of(const struct disk_jobs *jobs)
{
    struct registrant_identity identity;

    return uplink_identity(jobs->uplink, &identity) == STATUS_OK ? identity.registration_id : 0;
}

void *disk_job_new(struct disk_jobs *jobs, enum disk_job_kind kind, const struct disk_task *task,
                   const struct disk_job_calls *calls, const void *owner)
{
    struct disk_job *job = calloc(1, calls->size);

    ASSERT(job);
    *job = (struct disk_job){.kind = kind,
                             .task = *task,
                             .calls = calls,
                             .owner = owner,
                             .uplink = jobs->uplink,
                             .copying.is_cancelled = &job->is_cancelled,
                             .status = STATUS_BUSY,
                             .jobs = jobs,
                             .ordered_ms = time_boot_ms(),
                             .registration = registration_of(jobs)};
    return job;
}

/* Returns the pointer to the job, or the end of the list if it is not there. */
static struct disk_job **link_to(struct disk_jobs *jobs, struct disk_job *job)
{
    struct disk_job **link = &jobs->first;

    while (*link && *link != job) {
        link = &(*link)->next;
    }
    return link;
}

static void job_free(struct disk_jobs *jobs, struct disk_job *job)
{
    worker_close(job->own_worker);
    *link_to(jobs, job) = job->next;
    if (job->calls->release) {
        job->calls->release(job);
    }
    free(job);
}

/* Returns true if the job is gone, and false while its thread still works. */
static bool job_cancel(struct disk_jobs *jobs, struct disk_job *job)
{
    atomic_store(&job->is_cancelled, true);
    if (job->is_working) {
        return false;
    }
    job_free(jobs, job);
    return true;
}

static void job_report(struct disk_job *job, enum disk_job_outcome outcome)
{
    if (!atomic_load(&job->is_cancelled) && !job->uplink->is_closing) {
        job->calls->report(job, outcome);
    }
}

struct disk_job *disk_jobs_find(const struct disk_jobs *jobs, const struct digest *disk,
                                enum disk_job_kind kind)
{
    struct disk_job *job = jobs->first;

    while (job && !(job->kind == kind && digest_equal(&job->task.place.disk, disk))) {
        job = job->next;
    }
    return job;
}

/* --- conflicts --- */

static enum conflict conflict_of(const struct disk_job *job, const struct disk_job *order)
{
    const struct disk_task *old = &job->task, *new = &order->task;
    const enum conflict conflict = digest_equal(&old->place.disk, &new->place.disk)
                                       ? conflicts[job->kind][order->kind]
                                       : BESIDE;

    if (conflict == NEWER) {
        return new->number > old->number ? CANCELS : WAITS;
    }
    if (conflict == COVERS) {
        return old->number >= new->first && old->number <= new->number &&
                       !disk_order_has_snapshot(&new->order, old->number)
                   ? CANCELS
                   : WAITS;
    }
    return conflict;
}

static bool is_repeated(const struct disk_job *job, const struct disk_job *order)
{
    return job->kind == order->kind && conflict_of(job, order) != BESIDE &&
           !atomic_load(&job->is_cancelled) && job->task.number == order->task.number &&
           job->task.first == order->task.first &&
           (!job->calls->is_repeated_by || job->calls->is_repeated_by(job, order));
}

/* Cancels the earlier jobs that give way to the order. Returns true if none is left in its way. */
static bool make_way(struct disk_jobs *jobs, const struct disk_job *order)
{
    bool is_free = true;

    for (struct disk_job *job = jobs->first, *next; job && job != order; job = next) {
        const enum conflict conflict = conflict_of(job, order);

        next = job->next;
        is_free &= conflict == BESIDE || (conflict == CANCELS && job_cancel(jobs, job));
    }
    return is_free;
}

bool disk_jobs_make_way(struct disk_jobs *jobs, const struct digest *disk, enum disk_job_kind kind)
{
    return make_way(jobs, &(struct disk_job){.kind = kind, .task.place.disk = *disk});
}

bool disk_job_is_done(const struct disk_job *job)
{
    return !job->is_working && job->status == STATUS_OK;
}

static bool has_room(const struct disk_jobs *jobs, const struct disk_job *order)
{
    const enum queue queue = rules[order->kind].queue;
    unsigned count = 0;

    for (const struct disk_job *job = jobs->first; job; job = job->next) {
        count += rules[job->kind].queue == queue && job->task.is_shared == order->task.is_shared &&
                 !disk_job_is_done(job);
    }
    return count < queues[queue].job_count_max;
}

enum disk_job_start disk_job_admit(struct disk_job *job)
{
    struct disk_jobs *jobs = job->jobs;
    enum disk_job_start start;

    for (struct disk_job *earlier = jobs->first; earlier; earlier = earlier->next) {
        if (is_repeated(earlier, job)) {
            earlier->ordered_ms = job->ordered_ms;
            if (rules[job->kind].follows_generation) {
                earlier->task.generation = job->task.generation;
            }
            job_free(jobs, job);
            job_report(earlier, DISK_JOB_RUNNING);
            return DISK_JOB_REPEATED;
        }
    }
    job->is_waiting = !make_way(jobs, job);
    start = job->is_waiting ? DISK_JOB_BLOCKED : DISK_JOB_STARTED;
    if (!has_room(jobs, job)) {
        start = DISK_JOB_NO_ROOM;
    }
    if (start == DISK_JOB_NO_ROOM || (job->is_waiting && !rules[job->kind].is_ordered_once)) {
        job_free(jobs, job);
        return start;
    }
    *link_to(jobs, job) = job;
    if (!timer_is_running(jobs->timer)) {
        timer_start(jobs->timer, TICK_MS);
    }
    return start;
}

/* --- running --- */

static void job_work(void *argument)
{
    struct disk_job *job = argument;

    if (!atomic_load(&job->is_cancelled)) {
        job->status = job->calls->work(job);
    }
}

static enum disk_job_outcome outcome_of(enum status status)
{
    if (status == STATUS_BUSY || status == STATUS_CLOSED) {
        return DISK_JOB_INTERRUPTED;
    }
    return status == STATUS_OK ? DISK_JOB_DONE : DISK_JOB_FAILED;
}

static bool job_begin(struct disk_job *job);

static void job_done(void *argument)
{
    struct disk_job *job = argument;
    struct disk_jobs *jobs = job->jobs;

    job->is_working = false;
    job_report(job, outcome_of(job->status));
    if (rules[job->kind].linger_ms == 0) {
        job_free(jobs, job);
    } else if (job->status != STATUS_OK) {
        atomic_store(&job->is_cancelled, true); /* Its own worker cannot be closed from here. */
    }
    for (struct disk_job *waiting = jobs->first, *next; waiting; waiting = next) {
        next = waiting->next;
        if (waiting->is_waiting && !atomic_load(&waiting->is_cancelled) &&
            make_way(jobs, waiting)) {
            waiting->is_waiting = false;
            /* The next tick frees a job that cannot get a thread. */
            if (!job_begin(waiting)) {
                atomic_store(&waiting->is_cancelled, true);
            }
        }
    }
}

static bool job_begin(struct disk_job *job)
{
    const struct job_rule *rule = &rules[job->kind];
    const unsigned thread_count = queues[rule->queue].thread_count;
    struct worker **worker =
        thread_count > 0 ? &job->jobs->workers[rule->queue][job->task.is_shared] : &job->own_worker;
    enum status status = STATUS_OK;

    if (!*worker) {
        status = worker_open(job->jobs->loop, thread_count ?: 1, SIZE_MAX, worker);
    }
    if (status == STATUS_OK) {
        status =
            (rule->is_long ? worker_submit_long : worker_submit)(*worker, job_work, job_done, job);
    }
    job->is_working = status == STATUS_OK;
    return job->is_working;
}

enum disk_job_start disk_job_run(struct disk_job *job)
{
    if (!job_begin(job)) {
        job_free(job->jobs, job);
        return DISK_JOB_NO_ROOM;
    }
    return DISK_JOB_STARTED;
}

enum disk_job_start disk_job_submit(struct disk_job *job)
{
    const enum disk_job_start start = disk_job_admit(job);

    return start == DISK_JOB_STARTED ? disk_job_run(job) : start;
}

static bool is_unwanted(const struct disk_job *job)
{
    const struct job_rule *rule = &rules[job->kind];
    const uint64_t age_ms = time_boot_ms() - job->ordered_ms;

    if (rule->linger_ms != 0 && (job->registration != registration_of(job->jobs) ||
                                 (!job->is_working && age_ms > rule->linger_ms))) {
        return true;
    }
    return rule->abandon_ms != 0 && age_ms >= rule->abandon_ms;
}

static void on_tick(void *argument)
{
    struct disk_jobs *jobs = argument;

    for (struct disk_job *job = jobs->first, *next; job; job = next) {
        next = job->next;
        if (atomic_load(&job->is_cancelled) || is_unwanted(job)) {
            (void)job_cancel(jobs, job);
        } else if (job->is_working && rules[job->kind].linger_ms != 0) {
            job_report(job, DISK_JOB_RUNNING);
        }
    }
    if (jobs->first) {
        timer_start(jobs->timer, TICK_MS);
    }
}

/* --- lifetime --- */

struct disk_jobs *disk_jobs_new(struct uv_loop_s *loop, const struct uplink *uplink)
{
    struct disk_jobs *jobs = calloc(1, sizeof *jobs);
    const enum status status =
        jobs ? timer_new(loop, on_tick, jobs, &jobs->timer) : STATUS_NO_MEMORY;

    ASSERT(status == STATUS_OK);
    jobs->loop = loop;
    jobs->uplink = uplink;
    return jobs;
}

void disk_jobs_free(struct disk_jobs *jobs)
{
    if (!jobs) {
        return;
    }
    for (struct disk_job *job = jobs->first; job; job = job->next) {
        atomic_store(&job->is_cancelled, true);
    }
    for (size_t i = 0; i < QUEUE_COUNT; i++) {
        worker_close(jobs->workers[i][0]);
        worker_close(jobs->workers[i][1]);
    }
    while (jobs->first) {
        job_free(jobs, jobs->first);
    }
    timer_free(jobs->timer);
    free(jobs);
}

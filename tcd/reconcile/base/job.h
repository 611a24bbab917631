/*
 * The leader's side of every storage job. It repeats an order to a node, decides whose reports
 * count, keeps the progress and the outcome, and gives up. The kinds differ only in their row of
 * the table in job.c, in what they order, and in what they do with an outcome.
 *
 * Invariants:
 * - A disk has one job of each kind, and one erasure for each of its stored copies.
 * - A job follows one attempt. Nothing that was reported about another attempt survives in it.
 * - A report changes a job only if it comes from the witness that the job's row names.
 * - Decisions depend on the outcome's code. The detail is only for people.
 * - Every job can be lost. The state or an owner's next request then begins it again.
 */
#ifndef TCCP_TCD_JOB_H
#define TCCP_TCD_JOB_H

#include "tcd/reconcile/base/context.h"

enum job_kind {
    JOB_SNAPSHOT,
    JOB_COLLECT,
    JOB_ERASE,
    JOB_EXPORT,
    JOB_POOL_MOVE,
    JOB_TRANSFER, /* moves a detached disk */
    JOB_BACKUP,   /* belongs to the VM's boot disk */
    JOB_REQUEST,  /* lists, reads or discards stored disks */
    JOB_COPY,     /* only observes the copying for a snapshot, restore, migration or suspension */
    JOB_KIND_COUNT,
};

enum job_outcome {
    JOB_RUNNING,
    JOB_OFFERED, /* The destination of a transfer is waiting for the source. */
    JOB_DONE,
    JOB_INTERRUPTED, /* It has failed for a reason that may pass, and will be ordered again. */
    JOB_FAILED,
};

/* A kind leaves the fields that it does not need at 0. */
struct job_attempt {
    uint64_t generation, number, step;
    uint64_t node, registration; /* that was asked */
    bool through_store;          /* An export may go to the image store. */
};

struct copy_progress {
    uint64_t copied_size, size; /* bytes; in a job, the first is never the greater */
};

struct copy_status {
    struct copy_progress progress;
    uint64_t reported_ms, advanced_ms; /* the last report, and the last one with progress */
};

struct job {
    enum job_kind kind;
    struct job_attempt attempt;
    uint64_t begun_ms, wanted_ms, sent_ms, proposed_ms;
    struct copy_status copy;
    enum job_outcome outcome;
    unsigned interruption_count;
    char detail[CORE_DETAIL_LENGTH_MAX + 1]; /* why it has failed, or is waiting */
    void *result;                            /* see job_result() */
};

struct job_report {
    enum job_kind kind;
    enum job_outcome outcome;
    uint64_t generation, number, step;
    struct copy_progress progress; /* Zeroes mean that the report has none. */
    const char *detail;
};

void jobs_init(struct reconcile_context *context);

/* Returns the disk's job with whatever attempt it has, or NULL. */
struct job *job_find(const struct reconcile_context *context, const struct disk *disk,
                     enum job_kind kind);
/* Notes that this attempt is still wanted. The job starts over if it has followed another attempt,
 * or was abandoned. */
struct job *job_pursue(struct reconcile_context *context, const struct disk *disk,
                       enum job_kind kind, struct job_attempt attempt);
/* Applies a node's report. Returns the job, or NULL if the report does not count. */
struct job *job_receive(struct reconcile_context *context, const struct disk *disk,
                        const struct node *node, const struct job_report *report);
/* Returns the disk's JOB_COPY if that copy is still being made, or else NULL. */
const struct job *job_find_copy(const struct reconcile_context *context, const struct disk *disk);

/* These two return true, and start their interval again, if it is time to send the order to the
 * node, or to propose the outcome. */
bool job_order_is_due(const struct reconcile_context *context, struct job *job,
                      const struct node *node);
bool job_proposal_is_due(const struct reconcile_context *context, struct job *job);

/* Starts a job that belongs to no disk. Its owner keeps it. */
struct job job_begin(enum job_kind kind, struct job_attempt attempt, uint64_t now_ms);
/* Whether a report answers the attempt, and comes from the node that was asked. */
bool job_is_answered_by(const struct job *job, const struct node *node,
                        const struct job_report *report);
/* Whether it has its outcome, and is no longer ordered. */
bool job_has_ended(const struct job *job);
bool job_is_abandoned(const struct job *job, uint64_t now_ms);
bool job_has_stalled(const struct job *job, uint64_t now_ms);
/* Returns memory for what the kind keeps with the attempt. It is all zero at first. */
void *job_result(struct job *job, size_t size);
void job_fail(struct job *job, const char *detail);
/* Forgets the attempt, except for the node that was asked. Its number is then 0. */
void job_close(struct job *job);

#endif

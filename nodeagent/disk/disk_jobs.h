/*
 * The node's side of every storage job. It decides which of two jobs on a disk gives way, runs the
 * work on threads, answers repeated orders, and ends the jobs that nobody wants any more. The kinds
 * differ only in their rows of the two tables in disk_jobs.c, and in their calls.
 *
 * Invariants:
 * - Two jobs that conflict never work at the same time. The later order is dropped if the
 *   coordinator repeats it, and waits otherwise.
 * - Each destination has its own threads for local and for shared disks, so storage that hangs
 *   delays only its own jobs.
 * - A job that was cancelled reports nothing, whatever its work has returned.
 * - Nothing here knows whether a VM uses the disk. The caller has to check that.
 */
#ifndef TCCP_NODEAGENT_DISK_JOBS_H
#define TCCP_NODEAGENT_DISK_JOBS_H

#include "nodeagent/common/uplink.h"
#include "nodeagent/storage/disk_disposal.h"

struct uv_loop_s;

enum disk_job_kind {
    DISK_JOB_ERASE,
    DISK_JOB_COLLECT,    /* removes the snapshots that are no longer wanted */
    DISK_JOB_MAKE_FILES, /* makes the empty files to which a running VM's engine copies */
    DISK_JOB_SNAPSHOT,   /* copies a disk that no VM uses */
    DISK_JOB_POOL_MOVE,
    DISK_JOB_TRANSFER, /* sends or receives a detached disk */
    DISK_JOB_CLAIM,    /* stands for a VM that is about to open the disk, and never runs */
    DISK_JOB_EXPORT,   /* These three work in the export directory. */
    DISK_JOB_REMOVE_EXPORT,
    DISK_JOB_SWEEP,
    DISK_JOB_UPLOAD, /* These two work on an export in the image store. */
    DISK_JOB_REMOVE_UPLOAD,
    DISK_JOB_BACKUP,      /* uploads a VM's backup, and belongs to its boot disk */
    DISK_JOB_BACKUP_STEP, /* finishes or removes one */
    DISK_JOB_REQUEST,     /* lists, reads or discards stored disks */
    DISK_JOB_RESTORE,     /* writes a backup into a VM's disks, and belongs to its boot disk */
    DISK_JOB_KIND_COUNT,
};

enum disk_job_start {
    DISK_JOB_STARTED,
    DISK_JOB_REPEATED, /* The disk already has this job, which has reported its progress. */
    DISK_JOB_BLOCKED,  /* Another job is in its way. */
    DISK_JOB_NO_ROOM,  /* The node has too many jobs, or cannot start a thread. */
};

enum disk_job_outcome {
    DISK_JOB_RUNNING, /* The order has come again. */
    DISK_JOB_DONE,
    DISK_JOB_INTERRUPTED, /* Its work has returned STATUS_BUSY or STATUS_CLOSED. */
    DISK_JOB_FAILED,
};

/* One order of the coordinator about a disk's files. */
struct disk_task {
    struct disk_place place; /* may be one that this node does not reach */
    bool is_shared;
    struct digest vm; /* the VM that the order names, and that reports are about */
    uint64_t generation, number;
    uint64_t first;                  /* A removal covers the exports from this one to `number`. */
    unsigned joint_count;            /* of a snapshot, as in a VmCommand */
    bool is_thin;                    /* A thin snapshot will do. */
    struct disposal_grounds grounds; /* of an erasure or a collection */
    struct disk_order order;         /* A removal spares the exports of its snapshots. */
};

/* A kind's own struct begins with this one. */
struct disk_job {
    enum disk_job_kind kind;
    struct disk_task task;
    const struct disk_job_calls *calls;
    const void *owner; /* for the calls */
    const struct uplink *uplink;
    atomic_bool is_cancelled;
    atomic_uint_least64_t ordered_ms; /* when its order last came */
    struct disk_copying copying;
    enum status status; /* The thread owns these two until the job has ended. */
    struct refusal refusal;

    /* The rest is private to disk_jobs.c. */
    struct disk_jobs *jobs;
    struct disk_job *next;
    bool is_working, is_waiting;
    uint64_t registration;
    struct worker *own_worker;
};

/* Only `work` runs on a thread. The last two may be NULL. */
struct disk_job_calls {
    size_t size; /* of the kind's struct */
    enum status (*work)(struct disk_job *job);
    void (*report)(struct disk_job *job, enum disk_job_outcome outcome);
    /* Whether an order of the job's kind and number repeats it. By default it does. */
    bool (*is_repeated_by)(const struct disk_job *job, const struct disk_job *order);
    void (*release)(struct disk_job *job);
};

struct disk_jobs *disk_jobs_new(struct uv_loop_s *loop, const struct uplink *uplink);
/* Cancels all jobs, and waits for their threads. Accepts NULL. */
void disk_jobs_free(struct disk_jobs *jobs);
/* Returns the disk's oldest job of this kind, or NULL. */
struct disk_job *disk_jobs_find(const struct disk_jobs *jobs, const struct digest *disk,
                                enum disk_job_kind kind);
/* Cancels the disk's jobs that give way to this kind. Returns true if none is left in its way. */
bool disk_jobs_make_way(struct disk_jobs *jobs, const struct digest *disk, enum disk_job_kind kind);

/* Returns the kind's struct, whose own fields are zero. It must be admitted or submitted next. */
void *disk_job_new(struct disk_jobs *jobs, enum disk_job_kind kind, const struct disk_task *task,
                   const struct disk_job_calls *calls, const void *owner);
/* Whether its work has succeeded. A job that lingers gets repeated orders even then. */
bool disk_job_is_done(const struct disk_job *job);
/* These take the job over. The caller may use it further only after DISK_JOB_STARTED. The first
 * settles its conflicts, the second starts its work, and the third does both. */
WARN_UNUSED enum disk_job_start disk_job_admit(struct disk_job *job);
enum disk_job_start disk_job_run(struct disk_job *job);
enum disk_job_start disk_job_submit(struct disk_job *job);

#endif

/*
 * Work on a disk's files that needs no disk engine: erasing them, removing snapshots, and making
 * the files of a snapshot. It runs on a worker's threads.
 *
 * Invariants:
 * - A disk has at most one task at a time. A command that finds another task is dropped, and the
 *   coordinator repeats it.
 * - Nothing here knows whether a VM uses the disk. The caller has to check that.
 */
#ifndef TCCP_NODEAGENT_DISK_TASKS_H
#define TCCP_NODEAGENT_DISK_TASKS_H

#include "lib/daemon/worker.h"
#include "nodeagent/common/uplink.h"
#include "nodeagent/storage/disk_disposal.h"

/* One command of the coordinator about a disk's files. */
struct disk_task {
    struct disk_place place; /* may be one that this node does not reach */
    struct digest vm;        /* the VM that the command names, and that reports are about */
    uint64_t generation, number;
    unsigned joint_count;            /* of a snapshot, as in a VmCommand */
    struct disposal_grounds grounds; /* of an erasure, or of a removal of snapshots */
    struct disk_order order;
};

/* Adds what names the task to a report that has its event, and sends it. */
void disk_task_report(const struct uplink *uplink, const struct disk_task *task,
                      Tccp__VmReport *report);
void disk_task_report_copying(const struct uplink *uplink, const struct disk_task *task,
                              uint64_t copied_size, uint64_t size);
/* refusal is read only with STATUS_REFUSED. */
void disk_task_report_no_snapshot(const struct uplink *uplink, const struct disk_task *task,
                                  enum status status, const struct refusal *refusal);

enum disk_task_kind {
    DISK_TASK_ERASE,
    DISK_TASK_TIDY,         /* removes snapshots that are no longer wanted */
    DISK_TASK_SNAPSHOT,     /* copies a disk that no VM uses */
    DISK_TASK_MAKE_FILES,   /* makes the empty files to which a running VM's engine copies */
    DISK_TASK_COPY_TO_POOL, /* copies a local disk that no VM uses; `number` is the move's */
};

struct disk_tasks;

struct disk_tasks_config {
    struct worker *worker;
    const struct uplink *uplink;
    /* Receives the result of DISK_TASK_MAKE_FILES; the other kinds report theirs to the
     * coordinator. With STATUS_OK the files are open until it returns. */
    void (*on_files)(void *argument, const struct disk_task *task, enum status status,
                     const struct refusal *refusal, const struct disk_handle *files);
    void *argument;
    const struct storage *shared_storage; /* may be NULL */
};

struct disk_tasks *disk_tasks_new(const struct disk_tasks_config *config);
/* Close the worker first. NULL is fine. */
void disk_tasks_free(struct disk_tasks *tasks);

/* Returns false if the task cannot start now. */
bool disk_tasks_start(struct disk_tasks *tasks, enum disk_task_kind kind,
                      const struct disk_task *task);
/* Asks the disk's task, or with NULL every task, to end soon. Returns false if there is none. */
bool disk_tasks_cancel(struct disk_tasks *tasks, const struct digest *disk);

#endif

/*
 * image_fetch() for the loop. Each job has a thread of its own, so that none waits for a server or
 * a folder that only another one needs.
 */
#ifndef TCCP_NODEAGENT_IMAGE_JOBS_H
#define TCCP_NODEAGENT_IMAGE_JOBS_H

#include "nodeagent/common/uplink.h"
#include "nodeagent/image/image_fetch.h"

/* Counted apart: no VM's start fails for a profile that is slow to come. */
enum { IMAGE_JOBS_MAX = 256, IMAGE_PROFILE_JOBS_MAX = 64 };

struct uv_loop_s;
struct image_jobs;
struct image_job;

struct image_result {
    enum status status;     /* of image_fetch() */
    struct refusal refusal; /* with STATUS_REFUSED */
    struct image_set set;   /* the callee's now; IMAGE_SET_NONE unless STATUS_OK */
};

/* Opens the cache, and has tccp-fetch measured (image_source_rehearse()). */
WARN_UNUSED enum status image_jobs_open(struct uv_loop_s *loop,
                                        const struct image_cache_config *config,
                                        struct image_jobs **ret_jobs);
/* Cancels all jobs, waits for them and runs their done(). NULL is fine. */
void image_jobs_close(struct image_jobs *jobs);

/* From now on, jobs tell the leader why they are waiting, and can ask it for the image store. */
WARN_UNUSED enum status image_jobs_connect(struct image_jobs *jobs, const struct uplink *uplink);
/* Handles the leader's answer. Both arguments may be NULL. */
void image_jobs_receive_store(struct image_jobs *jobs, const Tccp__ImageStore *message);

/* Takes the message of any failure in which a cached file may have had a part. QEMU reports a read
 * error only as text, and without the file's name. Both arguments may be NULL. */
void image_jobs_note_failure(struct image_jobs *jobs, const char *message);

/* done() runs once, on the loop, and the job is gone then. What the order points to has to last
 * until then; its cache, is_cancelled and restoring are set here. STATUS_BUSY beyond
 * the limits above. */
WARN_UNUSED enum status image_job_start(struct image_jobs *jobs, const struct image_order *order,
                                        void (*done)(void *argument, struct image_result *result),
                                        void *argument, struct image_job **ret_job);
/* Names the VM that waits for the job. Its record has to last until done(). */
void image_job_set_vm(struct image_job *job, const struct vm_record *record);
/* done() follows soon: with STATUS_CLOSED, unless the job was as good as over. */
void image_job_cancel(struct image_job *job);
/* How far the order's snapshot is restored. */
const struct disk_copying *image_job_restoring(const struct image_job *job);

#endif

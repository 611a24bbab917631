#include "nodeagent/disk/copy_service.h"

#include "lib/base/message.h"
#include "lib/protocol/wire/node_message.h"
#include "nodeagent/disk/disk_internal.h"

#include <stdlib.h>

enum { QUEUE_MAX = 16, COPY_REQUEST_SIZE_MAX = 1024 };

struct copy_service {
    const struct disk_service *disks;
    struct worker *local, *shared; /* Each is NULL until its first request. */
};

struct copy_job {
    const struct uplink *uplink;
    Tccp__CopyRequest *request;
    const struct storage *storage;
    struct digest after;
    struct stored_copy copy;
    /* The thread owns these until the job is done. */
    enum status status;
    struct refusal refusal;
    struct copy_piece piece;
    struct copy_page page;
    Tccp__StoredCopy messages[STORED_COPY_PAGE_COUNT], *list[STORED_COPY_PAGE_COUNT];
};

static enum status job_run(struct copy_job *job)
{
    const Tccp__CopyRequest *request = job->request;
    const struct storage_driver *driver = job->storage->driver;
    const unsigned rank = request->file / STORED_COPY_FILE_COUNT;

    if (!request->copy) {
        return driver->list(job->storage, &job->after, &job->page, &job->refusal);
    }
    if (request->discard) {
        return driver->discard_copy(job->storage, &job->copy, &job->refusal);
    }
    if (rank > STORED_COPY_SNAPSHOT_MAX || request->offset > INT64_MAX) {
        return STATUS_MALFORMED;
    }
    job->piece.offset = request->offset;
    return driver->read_copy(job->storage, &job->copy, rank, request->file % STORED_COPY_FILE_COUNT,
                             &job->piece, &job->refusal);
}

static void job_work(void *argument)
{
    struct copy_job *job = argument;

    job->status = job_run(job);
}

static void job_done(void *argument)
{
    struct copy_job *job = argument;
    const struct failure_words failure = failure_words(job->status, &job->refusal);
    Tccp__CopyReply reply = TCCP__COPY_REPLY__INIT;

    reply.number = job->request->number;
    reply.failure = protobuf_string(job->status == STATUS_OK ? "" : failure.text);
    for (size_t i = 0; i < job->page.count; i++) {
        job->list[i] = stored_copy_to_message(&job->page.copies[i], &job->messages[i]);
    }
    reply.copies = job->list;
    reply.n_copies = job->page.count;
    reply.has_more = job->page.has_more;
    reply.offset = job->piece.offset;
    reply.data = protobuf_data((struct view){job->piece.data, job->piece.size});
    if (!job->uplink->is_closing) {
        uplink_send_message(job->uplink, TCCP__NODE_MESSAGE_KIND__COPY_REPLY, &reply.base,
                            NODE_FRAME_SIZE_MAX);
    }
    message_cleanup(&job->request);
    free(job);
}

static enum status job_submit(struct copy_service *service, struct copy_job *job)
{
    const Tccp__CopyRequest *request = job->request;
    struct worker **worker = *request->storage ? &service->shared : &service->local;

    if (!message_read_optional_digest(request->after, &job->after) ||
        (request->copy && !stored_copy_decode(request->copy, &job->copy))) {
        return STATUS_MALFORMED;
    }
    job->storage = disk_service_storage(service->disks, request->storage);
    if (!job->storage) {
        return refuse(&job->refusal, REFUSAL_STORAGE_UNAVAILABLE, "the node lacks that storage");
    }
    if (request->discard && job->copy.area == COPY_AREA_LIVE &&
        disk_is_held(service->disks, &job->copy.disk)) {
        return refuse(&job->refusal, REFUSAL_WRONG_STATE, "a VM holds the disk");
    }
    if (!*worker) {
        TRY(worker_open(service->disks->config.loop, 1, QUEUE_MAX, worker));
    }
    return worker_submit(*worker, job_work, job_done, job);
}

void copy_service_handle(struct copy_service *service, struct view payload)
{
    OWN(message)
    Tccp__CopyRequest *request = (Tccp__CopyRequest *)protobuf_unpack(
        &tccp__copy_request__descriptor, payload, COPY_REQUEST_SIZE_MAX);
    struct copy_job *job = request ? calloc(1, sizeof *job) : NULL;
    enum status status;

    if (!job) {
        return;
    }
    job->uplink = service->disks->config.uplink;
    job->request = TAKE(request);
    job->status = STATUS_CLOSED;
    status = job_submit(service, job);
    if (status != STATUS_OK) {
        job->status = status;
        job_done(job);
    }
}

struct copy_service *copy_service_new(const struct disk_service *disks)
{
    struct copy_service *service = malloc(sizeof *service);

    ASSERT(service);
    *service = (struct copy_service){.disks = disks};
    return service;
}

void copy_service_free(struct copy_service *service)
{
    if (service) {
        worker_close(service->local);
        worker_close(service->shared);
        free(service);
    }
}

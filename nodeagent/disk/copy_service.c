/*
 * Answers the coordinator's requests to list, read and discard stored copies of disks, and to check
 * a restore (docs/internals/disk-protocol.md, "Copies").
 *
 * Invariants:
 * - Nothing is kept between two requests, so either side can restart at any time.
 * - A disk that a VM holds is not discarded.
 */
#include "lib/base/message.h"
#include "lib/protocol/wire/node_message.h"
#include "nodeagent/disk/disk_internal.h"
#include "nodeagent/storage/restore_check.h"

enum { COPY_REQUEST_SIZE_MAX = 1024 };

struct copy_job {
    struct disk_job job; /* Its task has the listing's last disk, or the one to restore. */
    Tccp__CopyRequest *request;
    struct stored_copy copy;
    /* The thread owns these until the job has ended. */
    struct copy_piece piece;
    struct copy_page page;
    Tccp__StoredCopy messages[STORED_COPY_PAGE_COUNT], *list[STORED_COPY_PAGE_COUNT];
};

/* A deletion renames a disk, and its owner may well ask for the list at that moment. */
static enum status page_list(struct copy_job *self)
{
    enum { ATTEMPT_COUNT_MAX = 5 };
    const struct disk_place *place = &self->job.task.place;
    enum status status = STATUS_BUSY;

    for (unsigned i = 0; status == STATUS_BUSY && i < ATTEMPT_COUNT_MAX; i++) {
        status = place->storage->driver->list(place->storage, &place->disk, &self->page,
                                              &self->job.refusal);
    }
    return status;
}

static enum status request_work(struct disk_job *job)
{
    struct copy_job *self = (struct copy_job *)job;
    const Tccp__CopyRequest *request = self->request;
    const struct storage *storage = job->task.place.storage;
    const unsigned rank = request->file / STORED_COPY_FILE_COUNT;

    if (request->restore) {
        return restore_check(&job->task.place, request->restore->snapshot,
                             request->restore->has_writes, &job->refusal);
    }
    if (!request->copy) {
        return page_list(self);
    }
    if (request->discard) {
        return storage->driver->discard_copy(storage, &self->copy, &job->refusal);
    }
    if (rank > STORED_COPY_SNAPSHOT_MAX || request->offset > INT64_MAX) {
        return STATUS_MALFORMED;
    }
    self->piece.offset = request->offset;
    return storage->driver->read_copy(storage, &self->copy, rank,
                                      request->file % STORED_COPY_FILE_COUNT, &self->piece,
                                      &job->refusal);
}

static void reply_send(const struct uplink *uplink, uint64_t number, enum status status,
                       const struct refusal *refusal, Tccp__CopyReply reply)
{
    const struct failure_words failure = failure_words(status, refusal);

    reply.number = number;
    reply.failure = protobuf_string(status == STATUS_OK ? "" : failure.text);
    uplink_send_message(uplink, TCCP__NODE_MESSAGE_KIND__COPY_REPLY, &reply.base,
                        NODE_FRAME_SIZE_MAX);
}

static void request_report(struct disk_job *job, UNUSED enum disk_job_outcome outcome)
{
    struct copy_job *self = (struct copy_job *)job;
    Tccp__CopyReply reply = TCCP__COPY_REPLY__INIT;

    for (size_t i = 0; i < self->page.count; i++) {
        self->list[i] = stored_copy_to_message(&self->page.copies[i], &self->messages[i]);
    }
    reply.copies = self->list;
    reply.n_copies = self->page.count;
    reply.has_more = self->page.has_more;
    reply.offset = self->piece.offset;
    reply.data = protobuf_data((struct view){self->piece.data, self->piece.size});
    reply_send(job->uplink, job->task.number, job->status, &job->refusal, reply);
}

static void request_release(struct disk_job *job)
{
    message_cleanup(&((struct copy_job *)job)->request);
}

static enum status request_submit(struct disk_service *service, Tccp__CopyRequest **message,
                                  struct refusal *ret_refusal)
{
    static const struct disk_job_calls calls = {sizeof(struct copy_job), request_work,
                                                request_report, .release = request_release};
    const Tccp__CopyRequest *request = *message;
    struct disk_task task = {.place.storage = disk_service_storage(service, request->storage),
                             .is_shared = *request->storage != '\0',
                             .number = request->number};
    struct stored_copy copy = {0};
    struct copy_job *job;

    if (!message_read_optional_digest(request->restore ? request->restore->disk : request->after,
                                      &task.place.disk) ||
        (request->copy && !stored_copy_decode(request->copy, &copy))) {
        return STATUS_MALFORMED;
    }
    if (!task.place.storage) {
        return refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE, "the node lacks that storage");
    }
    if (request->discard && copy.area == COPY_AREA_LIVE && disk_is_held(service, &copy.disk)) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE, "a VM holds the disk");
    }
    job = disk_job_new(service->jobs, DISK_JOB_REQUEST, &task, &calls, NULL);
    job->request = TAKE(*message);
    job->copy = copy;
    return disk_job_submit(&job->job) == DISK_JOB_STARTED ? STATUS_OK : STATUS_BUSY;
}

void disk_service_request_copies(struct disk_service *service, struct view payload)
{
    OWN(message)
    Tccp__CopyRequest *request = (Tccp__CopyRequest *)protobuf_unpack(
        &tccp__copy_request__descriptor, payload, COPY_REQUEST_SIZE_MAX);
    const uint64_t number = request ? request->number : 0;
    struct refusal refusal = {0};
    const enum status status = request ? request_submit(service, &request, &refusal) : STATUS_OK;

    if (status != STATUS_OK) {
        reply_send(service->config.uplink, number, status, &refusal,
                   (Tccp__CopyReply)TCCP__COPY_REPLY__INIT);
    }
}

#include "tcd/reconcile/inventory/copy_requests.h"

#include "lib/base/message.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/wire/node_message.h"
#include "tcd/reconcile/base/job.h"

enum {
    OPEN_COUNT_MAX = 128,
    NODE_OPEN_COUNT_MAX = 4,
    REPLY_MEMORY_MAX = 8 * NODE_FRAME_SIZE_MAX, /* bytes */
};

struct open_request {
    struct job job;
    copy_replied done; /* NULL: the slot is free */
    void *argument;
};

struct copy_requests {
    struct reconcile_context *context;
    struct open_request open[OPEN_COUNT_MAX];
};

struct copy_requests *copy_requests_new(struct reconcile_context *context)
{
    struct copy_requests *requests = context_allocate(context, sizeof *requests);

    *requests = (struct copy_requests){.context = context};
    return requests;
}

bool copy_requests_send(struct copy_requests *requests, const struct node *node,
                        Tccp__CopyRequest *message, copy_replied done, void *argument)
{
    const uint64_t registration = node->registration.id;
    struct job_attempt attempt = {.node = node->id, .registration = registration};
    OWN(bytes) struct bytes bytes = {0};
    struct open_request *slot = NULL;
    unsigned node_count = 0;

    for (size_t i = 0; i < OPEN_COUNT_MAX; i++) {
        node_count += requests->open[i].job.attempt.registration == registration;
        slot = requests->open[i].done ? slot : &requests->open[i];
    }
    if (!slot || node_count >= NODE_OPEN_COUNT_MAX) {
        return false;
    }
    /* A reply to an earlier leader may arrive here, and must match nothing. */
    entropy_fill((uint8_t *)&attempt.number, sizeof attempt.number);
    message->number = attempt.number;
    if (protobuf_pack(&message->base, NODE_FRAME_SIZE_MAX, &bytes) != STATUS_OK ||
        node_link_send(&requests->context->nodes, registration,
                       TCCP__NODE_MESSAGE_KIND__COPY_REQUEST, bytes_view(&bytes)) != STATUS_OK) {
        return false;
    }
    *slot = (struct open_request){job_begin(JOB_REQUEST, attempt, requests->context->clock_ms()),
                                  done, argument};
    return true;
}

static void request_end(struct open_request *slot, enum status status, const Tccp__CopyReply *reply)
{
    const struct open_request request = TAKE(*slot);

    if (request.done) {
        request.done(request.argument, status, reply);
    }
}

void copy_requests_receive(struct copy_requests *requests, const struct node *node,
                           struct view message)
{
    OWN(message)
    Tccp__CopyReply *reply = (Tccp__CopyReply *)protobuf_unpack_within(
        &tccp__copy_reply__descriptor, message, NODE_FRAME_SIZE_MAX, REPLY_MEMORY_MAX);

    for (size_t i = 0; reply && i < OPEN_COUNT_MAX; i++) {
        struct open_request *slot = &requests->open[i];

        if (job_is_answered_by(&slot->job, node, &(struct job_report){.number = reply->number})) {
            request_end(slot, STATUS_OK, reply);
            return;
        }
    }
}

void copy_requests_tick(struct copy_requests *requests)
{
    const struct reconcile_context *context = requests->context;

    for (size_t i = 0; i < OPEN_COUNT_MAX; i++) {
        struct open_request *slot = &requests->open[i];

        if (slot->done && (job_has_stalled(&slot->job, context->clock_ms()) ||
                           !node_link_reaches(&context->nodes, slot->job.attempt.registration))) {
            request_end(slot, STATUS_BUSY, NULL);
        }
    }
}

void copy_requests_clear(struct copy_requests *requests, enum status status)
{
    for (size_t i = 0; i < OPEN_COUNT_MAX; i++) {
        request_end(&requests->open[i], status, NULL);
    }
}

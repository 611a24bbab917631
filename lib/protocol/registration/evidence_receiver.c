/* The coordinator's side of evidence_transfer.h. */
#include "lib/protocol/registration/evidence_transfer.h"

#include <stdlib.h>
#include <string.h>

enum status evidence_receiver_open(struct evidence_receiver *receiver, uint64_t size)
{
    ASSERT(!receiver->evidence.data && size > 0 && size <= EVIDENCE_MESSAGE_SIZE_MAX);
    /* The kernel gives the memory as it is written to: what was announced costs nothing yet. */
    receiver->evidence.data = malloc((size_t)size);
    if (!receiver->evidence.data) {
        return STATUS_NO_MEMORY;
    }
    receiver->evidence.size = (size_t)size;
    return STATUS_OK;
}

enum status evidence_receiver_take(struct evidence_receiver *receiver, struct view part,
                                   struct refusal *ret_refusal)
{
    size_t left = receiver->evidence.size - receiver->received;
    size_t expected = left < EVIDENCE_PART_SIZE_MAX ? left : EVIDENCE_PART_SIZE_MAX;

    if (expected == 0) {
        return refuse(ret_refusal, REFUSAL_OUT_OF_ORDER,
                      "a part of evidence that was not announced");
    }
    if (part.size != expected) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "a part of %zu bytes, expected %zu",
                      part.size, expected);
    }
    memcpy(receiver->evidence.data + receiver->received, part.data, part.size);
    receiver->received += part.size;
    return STATUS_OK;
}

bool evidence_receiver_is_whole(const struct evidence_receiver *receiver)
{
    return receiver->evidence.size > 0 && receiver->received == receiver->evidence.size;
}

struct bytes evidence_receiver_finish(struct evidence_receiver *receiver)
{
    struct bytes evidence = receiver->evidence;

    ASSERT(evidence_receiver_is_whole(receiver));
    *receiver = (struct evidence_receiver){0};
    return evidence;
}

void evidence_receiver_free(struct evidence_receiver *receiver)
{
    bytes_free(&receiver->evidence);
    *receiver = (struct evidence_receiver){0};
}

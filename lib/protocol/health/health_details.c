#include "lib/protocol/health/health_details.h"

#include "lib/base/message.h"
#include "lib/protocol/vm/launch_policy.h"

#include "proto/health.pb-c.h"

#include <string.h>

_Static_assert(HEALTH_ITEM_COUNT_MAX *(sizeof(struct health_detail) + 8) + 32 <=
                   HEALTH_DETAILS_SIZE_MAX,
               "the longest details fit");

enum status health_details_seal(const struct health_findings *findings, struct view box_key,
                                const struct health_details_entropy *entropy, struct bytes *ret_box,
                                struct digest *ret_digest)
{
    Tccp__HealthDetails message = TCCP__HEALTH_DETAILS__INIT;
    Tccp__HealthDetail items[HEALTH_ITEM_COUNT_MAX], *pointers[HEALTH_ITEM_COUNT_MAX];
    OWN(bytes) struct bytes plaintext = {0};

    for (unsigned i = 0; i < findings->count; i++) {
        tccp__health_detail__init(&items[i]);
        items[i].finding = protobuf_string(health_finding_name(findings->items[i].finding));
        items[i].subject = protobuf_string(findings->items[i].subject);
        pointers[i] = &items[i];
    }
    message.salt = protobuf_data(VIEW_OF_ARRAY(entropy->salt));
    message.items = pointers;
    message.n_items = findings->count;
    message.left_out = findings->left_out;
    TRY(protobuf_pack(&message.base, HEALTH_DETAILS_SIZE_MAX, &plaintext));
    *ret_digest = sha256(bytes_view(&plaintext));
    return vm_box_seal(box_key, entropy->nonce, bytes_view(&plaintext), ret_box);
}

enum status health_details_parse(struct view bytes, struct health_details *ret_details,
                                 struct refusal *refusal)
{
    OWN(message)
    Tccp__HealthDetails *message = (Tccp__HealthDetails *)protobuf_unpack_strict(
        &tccp__health_details__descriptor, bytes, HEALTH_DETAILS_SIZE_MAX);

    if (!message || message->salt.len != HEALTH_SALT_SIZE ||
        message->n_items > HEALTH_ITEM_COUNT_MAX) {
        return refuse(refusal, REFUSAL_MALFORMED, "details of a health report");
    }
    for (size_t i = 0; i < message->n_items; i++) {
        const Tccp__HealthDetail *item = message->items[i];

        if (!finding_name_is_valid(item->finding) ||
            !protocol_text_good(item->subject, HEALTH_SUBJECT_LENGTH_MAX)) {
            return refuse(refusal, REFUSAL_MALFORMED, "detail %zu of a health report", i + 1);
        }
        strcpy(ret_details->items[i].finding, item->finding);
        strcpy(ret_details->items[i].subject, item->subject);
    }
    ret_details->count = (unsigned)message->n_items;
    ret_details->left_out = message->left_out;
    return STATUS_OK;
}

#include "lib/perimeter/approval.h"

#include "lib/perimeter/restore_order.h"

#include <string.h>

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

enum { WORD_LENGTH_MAX = 63, OVERHEAD_SIZE_MAX = 1 << 20 };

bool approval_word_is_valid(const char *word)
{
    return strspn(word, ALPHANUMERIC) > 0 && !word[strspn(word, ALPHANUMERIC "._+~-")] &&
           strlen(word) <= WORD_LENGTH_MAX;
}

static bool words_are_valid(char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!approval_word_is_valid(words[i])) {
            return false;
        }
    }
    return count <= APPROVAL_LIST_MAX;
}

enum status approval_parse(struct view bytes, Tccp__Approval **ret_approval)
{
    OWN(approval)
    Tccp__Approval *approval = (Tccp__Approval *)protobuf_unpack_within(
        &tccp__approval__descriptor, bytes, APPROVAL_SIZE_MAX, bytes.size + OVERHEAD_SIZE_MAX);

    if (approval && approval->format > APPROVAL_FORMAT_RECOVERY && *approval->variant) {
        return STATUS_UNSUPPORTED;
    }
    if (!approval || approval->format < APPROVAL_FORMAT ||
        (approval->format == APPROVAL_FORMAT_RECOVERY) != (approval->recovery.len > 0) ||
        (approval->proposes_strict && approval->proposes_lapse) ||
        (approval->manifest.len > 0) + (approval->request.len > 0) + (approval->recovery.len > 0) !=
            1 ||
        approval->n_member_versions == 0 || approval->n_policies > APPROVAL_LIST_MAX ||
        approval->n_event_logs > APPROVAL_LIST_MAX ||
        approval->n_confirmations > APPROVAL_LIST_MAX ||
        !approval_word_is_valid(approval->variant) ||
        !words_are_valid(approval->member_versions, approval->n_member_versions) ||
        !words_are_valid(approval->node_versions, approval->n_node_versions)) {
        return STATUS_MALFORMED;
    }
    *ret_approval = TAKE(approval);
    return STATUS_OK;
}

const char *approval_subject(const Tccp__Approval *approval)
{
    if (approval->recovery.len > 0) {
        return "recovery";
    }
    return approval->manifest.len > 0 ? "manifest" : "endorsement";
}

static size_t signatures_count(ProtobufCBinaryData bytes)
{
    Tccp__SignedDocument *document = (Tccp__SignedDocument *)protobuf_unpack(
        &tccp__signed_document__descriptor, protobuf_view(bytes), APPROVAL_SIZE_MAX);
    const size_t count = document ? document->n_signatures : 0;

    tccp__signed_document__free_unpacked(document, NULL);
    return count;
}

size_t approval_signature_count(const Tccp__Approval *approval)
{
    OWN(restore_order) struct restore_order order = {0};

    if (approval->recovery.len > 0 &&
        restore_order_parse(protobuf_view(approval->signed_document), &order, NULL) == STATUS_OK) {
        return order.document->n_signatures;
    }
    return signatures_count(approval->signed_document);
}

size_t approval_strict_signature_count(const Tccp__Approval *approval)
{
    return signatures_count(approval->signed_strict);
}

/* A root's keys are replaced by a document that they signed. */
#include "lib/base/protobuf.h"
#include "lib/perimeter/root_private.h"

#include <inttypes.h>

static enum status succession_read(const Tccp__RootSuccession *message,
                                   const Tccp__SignedDocument *document,
                                   struct perimeter_root *root, struct refusal *ret_refusal)
{
    const struct scope scope = {root->id, 0};

    if (message->format != SUCCESSION_FORMAT) {
        return refuse(ret_refusal, REFUSAL_VERSION, "succession of format %" PRIu32,
                      message->format);
    }
    if (!view_equal(protobuf_view(message->perimeter_id), digest_view(&root->id))) {
        return refuse(ret_refusal, REFUSAL_WRONG_PERIMETER, "succession %" PRIu64, message->number);
    }
    if (message->number <= root->succession) {
        return refuse(ret_refusal, REFUSAL_OLD_SUCCESSION,
                      "succession %" PRIu64 "; %" PRIu64 " is in force", message->number,
                      root->succession);
    }
    if (message->number != root->succession + 1) {
        return refuse(ret_refusal, REFUSAL_OUT_OF_ORDER,
                      "succession %" PRIu64 " cannot follow on %" PRIu64, message->number,
                      root->succession);
    }
    TRY(signed_document_check(document, DOCUMENT_SUCCESSION, &scope, root, ret_refusal));
    TRY(root_set_keys(root, message->keys, message->n_keys, message->threshold, ret_refusal));
    root->succession = message->number;
    return STATUS_OK;
}

enum status root_apply_succession(struct perimeter_root *root,
                                  const Tccp__SignedDocument *succession,
                                  struct refusal *ret_refusal)
{
    struct perimeter_root next = *root;
    Tccp__RootSuccession *message;
    enum status status;

    message = (Tccp__RootSuccession *)protobuf_unpack_strict(&tccp__root_succession__descriptor,
                                                             protobuf_view(succession->document),
                                                             SUCCESSION_SIZE_MAX);
    if (!message) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "not a succession");
    }
    status = succession_read(message, succession, &next, ret_refusal);
    tccp__root_succession__free_unpacked(message, NULL);
    TRY(status);
    *root = next;
    return STATUS_OK;
}

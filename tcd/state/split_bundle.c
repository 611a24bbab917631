#include "tcd/state/split_bundle.h"

#include "lib/base/message.h"

void split_bundle_free(struct split_bundle *split)
{
    bytes_free(&split->root);
    while (split->succession_count > 0) {
        bytes_free(&split->successions[--split->succession_count]);
    }
    bytes_free(&split->manifest);
    bytes_free(&split->endorsement);
}

static enum status documents_pack(const Tccp__PerimeterBundle *message, struct split_bundle *split)
{
    ASSERT(message->n_successions <= SUCCESSION_COUNT_MAX);
    TRY(bytes_copy(protobuf_view(message->root), &split->root));
    for (size_t i = 0; i < message->n_successions; i++) {
        TRY(protobuf_pack(&message->successions[i]->base, BUNDLE_SIZE_MAX, &split->successions[i]));
        split->succession_count++;
    }
    TRY(protobuf_pack(&message->manifest->base, BUNDLE_SIZE_MAX, &split->manifest));
    return message->endorsement
               ? protobuf_pack(&message->endorsement->base, BUNDLE_SIZE_MAX, &split->endorsement)
               : STATUS_OK;
}

enum status split_bundle_of(struct view bundle, struct split_bundle *split)
{
    OWN(message) Tccp__PerimeterBundle *message = NULL;

    split_bundle_free(split);
    TRY(bundle_read(bundle, &message, NULL));
    return documents_pack(message, split);
}

struct in_force_documents split_bundle_documents(const struct split_bundle *split)
{
    return (struct in_force_documents){
        .root = bytes_view(&split->root),
        .successions = split->successions,
        .succession_count = split->succession_count,
        .manifest = bytes_view(&split->manifest),
        .endorsement = bytes_view(&split->endorsement),
    };
}

#include "lib/perimeter/closed_members.h"

#include "lib/base/message.h"

#include <inttypes.h>

enum { CLOSED_MEMBERS_FORMAT = 1 };

struct digest endorsement_seed(const struct endorsement *endorsement)
{
    return sha256_two(perimeter_key_view(&endorsement->tc_sign),
                      VIEW_OF_ARRAY(endorsement->tc_kem));
}

enum status closed_members_build(const struct closed_members *statement, struct bytes *ret_document)
{
    Tccp__ClosedMembers message = TCCP__CLOSED_MEMBERS__INIT;

    message.format = CLOSED_MEMBERS_FORMAT;
    message.perimeter_id = protobuf_data(digest_view(&statement->scope.perimeter_id));
    message.epoch = statement->scope.epoch;
    message.seed = protobuf_data(digest_view(&statement->seed));
    message.manifest = protobuf_data(digest_view(&statement->manifest));
    return protobuf_pack(&message.base, CLOSED_MEMBERS_SIZE_MAX, ret_document);
}

static enum status fields_read(const Tccp__ClosedMembers *message, struct closed_members *statement)
{
    if (!message || message->format != CLOSED_MEMBERS_FORMAT || message->epoch == 0) {
        return STATUS_MALFORMED;
    }
    statement->scope.epoch = message->epoch;
    TRY(digest_of_view(protobuf_view(message->perimeter_id), &statement->scope.perimeter_id));
    TRY(digest_of_view(protobuf_view(message->seed), &statement->seed));
    return digest_of_view(protobuf_view(message->manifest), &statement->manifest);
}

enum status closed_members_parse(struct view document, struct closed_members *ret_statement,
                                 struct refusal *ret_refusal)
{
    OWN(message)
    Tccp__ClosedMembers *message = (Tccp__ClosedMembers *)protobuf_unpack_strict(
        &tccp__closed_members__descriptor, document, CLOSED_MEMBERS_SIZE_MAX);
    const enum status status = fields_read(message, ret_statement);

    return status == STATUS_OK
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_MALFORMED, "not a statement on closed members");
}

enum status closed_members_open(struct view bytes, const struct perimeter_root *root,
                                struct closed_members *ret_statement, struct refusal *ret_refusal)
{
    OWN(signed_document) Tccp__SignedDocument *document = NULL;

    TRY(signed_document_parse(bytes, &document, ret_refusal));
    TRY(closed_members_parse(protobuf_view(document->document), ret_statement, ret_refusal));
    if (!digest_equal(&ret_statement->scope.perimeter_id, &root->id)) {
        return refuse(ret_refusal, REFUSAL_WRONG_PERIMETER, "the statement on closed members");
    }
    return signed_document_check(document, DOCUMENT_CLOSED_MEMBERS, &ret_statement->scope, root,
                                 ret_refusal);
}

enum status closed_members_check(struct view bytes, const struct bundle *bundle,
                                 struct refusal *ret_refusal)
{
    const struct digest seed = endorsement_seed(&bundle->endorsement);
    struct closed_members statement = {0};

    if (bundle->manifest->development) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED,
                      "a development perimeter never has the host profile");
    }
    if (bytes.size == 0) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED,
                      "the key holders have not stated that the members are closed");
    }
    TRY(closed_members_open(bytes, &bundle->root, &statement, ret_refusal));
    if (!bundle->has_endorsement || statement.scope.epoch != bundle->manifest->epoch ||
        !digest_equal(&statement.seed, &seed)) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED,
                      "the statement on closed members is about another epoch or seed");
    }
    if (!digest_equal(&statement.manifest, &bundle->manifest->digest)) {
        return refuse(
            ret_refusal, REFUSAL_NOT_CLOSED,
            "the statement on closed members is about another manifest than version %" PRIu64,
            bundle->manifest->version);
    }
    return STATUS_OK;
}

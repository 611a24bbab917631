#include "lib/perimeter/strict_mode.h"

#include "lib/base/message.h"

#include <inttypes.h>

enum { STRICT_FORMAT = 1 };

const char *strict_mode_name(enum strict_mode mode)
{
    static const char *const names[] = {
        [STRICT_OFF] = "no", [STRICT_ON] = "yes", [STRICT_LAPSED] = "lapsed"};

    return names[mode];
}

enum status strict_statement_build(const struct strict_statement *statement,
                                   struct bytes *ret_document)
{
    Tccp__StrictMode message = TCCP__STRICT_MODE__INIT;

    message.format = STRICT_FORMAT;
    message.perimeter_id = protobuf_data(digest_view(&statement->scope.perimeter_id));
    message.epoch = statement->scope.epoch;
    message.seed = protobuf_data(digest_view(&statement->seed));
    message.manifest = protobuf_data(digest_view(&statement->manifest));
    message.lapsed = statement->has_lapsed;
    return protobuf_pack(&message.base, STRICT_SIZE_MAX, ret_document);
}

static enum status fields_read(const Tccp__StrictMode *message, struct strict_statement *statement)
{
    if (!message || message->format != STRICT_FORMAT || message->epoch == 0) {
        return STATUS_MALFORMED;
    }
    statement->scope.epoch = message->epoch;
    statement->has_lapsed = message->lapsed;
    TRY(digest_of_view(protobuf_view(message->perimeter_id), &statement->scope.perimeter_id));
    TRY(digest_of_view(protobuf_view(message->seed), &statement->seed));
    return digest_of_view(protobuf_view(message->manifest), &statement->manifest);
}

enum status strict_statement_parse(struct view document, struct strict_statement *ret_statement,
                                   struct refusal *ret_refusal)
{
    OWN(message)
    Tccp__StrictMode *message = (Tccp__StrictMode *)protobuf_unpack_strict(
        &tccp__strict_mode__descriptor, document, STRICT_SIZE_MAX);

    if (fields_read(message, ret_statement) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "not a statement on strict mode");
    }
    return STATUS_OK;
}

enum status strict_statement_open(struct view bytes, const struct perimeter_root *root,
                                  struct strict_statement *ret_statement,
                                  struct refusal *ret_refusal)
{
    OWN(signed_document) Tccp__SignedDocument *document = NULL;

    TRY(signed_document_parse(bytes, &document, ret_refusal));
    TRY(strict_statement_parse(protobuf_view(document->document), ret_statement, ret_refusal));
    if (!digest_equal(&ret_statement->scope.perimeter_id, &root->id)) {
        return refuse(ret_refusal, REFUSAL_WRONG_PERIMETER, "the statement on strict mode");
    }
    return signed_document_check(document, DOCUMENT_STRICT, &ret_statement->scope, root,
                                 ret_refusal);
}

enum status strict_conditions_check(const struct perimeter_root *root,
                                    const struct manifest *manifest, struct refusal *ret_refusal)
{
    if (manifest->development) {
        return refuse(ret_refusal, REFUSAL_NOT_STRICT, "a development perimeter is never strict");
    }
    if (root->threshold <= root->key_count / 2) {
        return refuse(ret_refusal, REFUSAL_NOT_STRICT,
                      "a threshold of %" PRIu32 " is not a majority of the %zu root keys",
                      root->threshold, root->key_count);
    }
    for (size_t i = 0; i < manifest->node_count; i++) {
        const struct manifest_node *node = &manifest->nodes[i];

        if (!manifest_policy_enforces_sets(node->policy)) {
            return refuse(ret_refusal, REFUSAL_NOT_STRICT,
                          "node %s is an ordinary host: its policy %s enforces no reference set",
                          node->name, node->policy->name);
        }
    }
    return STATUS_OK;
}

enum status strict_statement_check(struct view bytes, const struct bundle *bundle,
                                   enum strict_mode *ret_mode, struct refusal *ret_refusal)
{
    const struct digest seed = endorsement_seed(&bundle->endorsement);
    struct strict_statement statement = {0};

    if (bytes.size == 0) {
        return refuse(ret_refusal, REFUSAL_NOT_STRICT,
                      "the key holders have not signed strict mode");
    }
    TRY(strict_statement_open(bytes, &bundle->root, &statement, ret_refusal));
    if (!bundle->has_endorsement || statement.scope.epoch != bundle->manifest->epoch ||
        !digest_equal(&statement.seed, &seed)) {
        return refuse(ret_refusal, REFUSAL_NOT_STRICT,
                      "the statement on strict mode is about another epoch or seed");
    }
    if (!digest_equal(&statement.manifest, &bundle->manifest->digest)) {
        return refuse(
            ret_refusal, REFUSAL_NOT_STRICT,
            "the statement on strict mode is about another manifest than version %" PRIu64,
            bundle->manifest->version);
    }
    TRY(strict_conditions_check(&bundle->root, bundle->manifest, ret_refusal));
    *ret_mode = statement.has_lapsed ? STRICT_LAPSED : STRICT_ON;
    return STATUS_OK;
}

enum status strict_mode_require(struct view bytes, const struct bundle *bundle,
                                struct refusal *ret_refusal)
{
    enum strict_mode mode = STRICT_OFF;

    TRY(strict_statement_check(bytes, bundle, &mode, ret_refusal));
    if (mode != STRICT_ON) {
        return refuse(ret_refusal, REFUSAL_NOT_STRICT,
                      "the key holders have let strict mode lapse until the next rotation");
    }
    return STATUS_OK;
}

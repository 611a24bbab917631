#include "tcd/core/tenant/team_documents.h"

#include "tcd/core/audit.h"
#include "tcd/core/state.h"

#include <stdlib.h>
#include <string.h>

void team_document_free(void *document)
{
    if (document) {
        bytes_free(&((struct team_document *)document)->content);
        free(document);
    }
}

static bool is_member(const struct team_document *document, const struct digest *key_id)
{
    for (unsigned i = 0; i < document->member_count; i++) {
        if (digest_equal(&document->members[i], key_id)) {
            return true;
        }
    }
    return false;
}

const struct team_document *team_document_for(const struct registry *registry,
                                              const struct digest *founder,
                                              const struct digest *key_id)
{
    const struct team_document *document = table_find(&registry->team_documents, founder);

    return document && is_member(document, key_id) ? document : NULL;
}

enum refusal_code team_document_check_version(struct registry *registry,
                                              const struct digest *founder,
                                              const struct digest *version)
{
    const struct team_document *document = table_find(&registry->team_documents, founder);
    const bool is_present =
        document ? digest_equal(&document->version, version) : digest_is_zero(version);

    return is_present ? REFUSAL_NONE
                      : state_refuse(registry, REFUSAL_OUT_OF_ORDER,
                                     "another endpoint has changed the records meanwhile");
}

void team_document_insert(struct registry *registry, struct team_document *document)
{
    document->version = sha256(bytes_view(&document->content));
    registry->team_documents_size += document->content.size;
    table_insert(&registry->team_documents, document);
}

static void document_drop(struct registry *registry, struct team_document *document)
{
    registry->team_documents_size -= document->content.size;
    team_document_free(table_remove(&registry->team_documents, &document->founder));
}

static bool is_abandoned(const struct registry *registry, const struct team_document *document)
{
    for (unsigned i = 0; i < document->member_count; i++) {
        if (registry_user_by_key(registry, &document->members[i])) {
            return false;
        }
    }
    return true;
}

/* `freed` is the size of the documents that would be dropped. */
static bool has_room(const struct registry *registry, size_t former_size, size_t size,
                     uint64_t freed)
{
    /* The last quarter is for small additions, without which an instance could not be terminated.
     */
    const uint64_t limit = size <= former_size + REQUEST_ORDINARY_SIZE
                               ? TEAM_DOCUMENTS_SIZE_MAX
                               : TEAM_DOCUMENTS_SIZE_MAX - TEAM_DOCUMENTS_SIZE_MAX / 4;

    if (former_size == 0 && freed == 0 && registry->team_documents.count >= CORE_USER_COUNT_MAX) {
        return false;
    }
    return size <= REQUEST_ORDINARY_SIZE || size <= former_size ||
           registry->team_documents_size - freed - former_size + size <= limit;
}

static uint64_t abandoned_size(const struct registry *registry)
{
    const struct team_document *document;
    uint64_t size = 0;

    for (size_t cursor = 0; (document = table_next(&registry->team_documents, &cursor));) {
        size += is_abandoned(registry, document) ? document->content.size : 0;
    }
    return size;
}

/* A user may have been removed by mistake, so a document is kept until its space is needed. */
static void abandoned_drop(struct registry *registry)
{
    struct team_document *document;

    for (size_t cursor = 0; (document = table_next(&registry->team_documents, &cursor));) {
        if (is_abandoned(registry, document)) {
            document_drop(registry, document);
            cursor = 0;
        }
    }
}

enum refusal_code team_document_set(struct registry *registry, const struct command *command)
{
    const struct digest *founder = &command->team_document.founder;
    struct team_document *document = table_find(&registry->team_documents, founder);
    const size_t former_size = document ? document->content.size : 0;
    const size_t size = command->team_document.content.size;

    if (document ? !is_member(document, &command->actor)
                 : !digest_equal(founder, &command->actor)) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED,
                            "your key is not a member of this account");
    }
    TRY_VERDICT(team_document_check_version(registry, founder, &command->team_document.replaces));
    if (!has_room(registry, former_size, size, 0)) {
        if (!has_room(registry, former_size, size, abandoned_size(registry))) {
            return state_refuse(
                registry, REFUSAL_LIMIT,
                "the coordinator's room for the records of all EC2 accounts is used up");
        }
        abandoned_drop(registry);
    }
    if (document) {
        document_drop(registry, document);
    }
    document = state_alloc(1, sizeof *document);
    document->founder = *founder;
    document->member_count = command->team_document.member_count;
    memcpy(document->members, command->team_document.members, sizeof document->members);
    document->content = state_copy(command->team_document.content);
    team_document_insert(registry, document);
    audit_begin(registry);
    audit_digest(registry, "customer", founder);
    audit_digest(registry, "version", &document->version);
    return REFUSAL_NONE;
}

/* The documents of EC2 endpoints (tcd/core/tenant/team_documents.h). */
#include "lib/base/message.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/tenant/team_documents.h"
#include "tcd/core/vm/rollback_marks.h"

void admin_team_document_get(struct admin_call *call)
{
    const Tccp__TeamDocumentGet *request = call->request->team_document_get;
    const struct registry *registry = admin_registry(call->session->admin);
    Tccp__TeamDocumentReply reply = TCCP__TEAM_DOCUMENT_REPLY__INIT;
    const struct team_document *document;
    struct digest founder;

    if (!message_digest(request->founder, &founder)) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "the founder is not a key id");
        return;
    }
    document = team_document_for(registry, &founder, &call->session->key_id);
    reply.is_supported = registry_level(registry) >= LEVEL_TEAM_DOCUMENTS;
    reply.rollback_mark = rollback_present_mark(registry);
    if (document) {
        reply.version = protobuf_data(digest_view(&document->version));
    }
    if (document && !view_equal(protobuf_view(request->known), protobuf_view(reply.version))) {
        reply.content = protobuf_data(bytes_view(&document->content));
    }
    admin_answer(call, &reply.base);
}

void admin_team_document_set(struct admin_call *call)
{
    const Tccp__TeamDocumentSet *request = call->request->team_document_set;
    struct command command = {.kind = COMMAND_TEAM_DOCUMENT_SET,
                              .team_document.content = protobuf_view(request->content)};
    bool is_valid = request->n_members > 0 && request->n_members <= CORE_TEAM_MEMBER_COUNT_MAX &&
                    request->content.len > 0 &&
                    request->content.len <= CORE_TEAM_DOCUMENT_SIZE_MAX &&
                    message_digest(request->founder, &command.team_document.founder) &&
                    (request->replaces.len == 0 ||
                     message_digest(request->replaces, &command.team_document.replaces));

    for (size_t i = 0; is_valid && i < request->n_members; i++) {
        is_valid = message_digest(request->members[i], &command.team_document.members[i]);
        command.team_document.member_count++;
    }
    if (!is_valid) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "a team's document, its members or its version");
    } else if (admin_has_level(call, LEVEL_TEAM_DOCUMENTS, "shared EC2 records")) {
        admin_propose(call, &command);
    }
}

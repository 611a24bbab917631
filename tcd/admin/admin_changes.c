/* Requests that change the state: each becomes a command. */
#include "lib/base/protobuf.h"
#include "lib/base/typed.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_effect.h"
#include "tcd/admin/change_check.h"
#include "tcd/members/leadership.h"
#include "tcd/members/levels.h"
#include "tcd/replication/replica.h"

#include <string.h>

/* A text from outside into a field of a command. False: the call was answered. */
static bool take_text(struct admin_call *call, const char *what, enum typed_kind kind,
                      const char *text, char *field, size_t size)
{
    const size_t length = strlen(text);
    struct typed_fault fault;
    struct refusal refusal;

    if (length >= size) {
        refusal =
            refusal_make(REFUSAL_TOO_LARGE, "%s: %zu bytes; at most %zu", what, length, size - 1);
    } else if (!typed_is_valid(kind, text, &fault)) {
        refusal = refusal_make(REFUSAL_MALFORMED, "%s: %s", what, fault.text);
    } else {
        memcpy(field, text, length + 1);
        return true;
    }
    admin_refuse(call, &refusal);
    return false;
}

#define TAKE_TEXT(call, what, kind, text, field)                                                   \
    take_text((call), (what), (kind), (text), (field), sizeof(field))

void admin_session_open(struct admin_call *call)
{
    admin_propose(call, &(struct command){.kind = COMMAND_SESSION_OPENED});
}

void admin_audit_note(struct admin_call *call)
{
    struct command command = {.kind = COMMAND_AUDIT_NOTE};

    if (!TAKE_TEXT(call, "the note's text", TYPED_LINE, call->request->audit_note->text,
                   command.audit_note.text)) {
        return;
    }
    admin_propose(call, &command);
}

static bool user_role_of(const char *text, enum user_role *ret_role)
{
    for (unsigned role = 0; role < USER_ROLE_COUNT; role++) {
        if (strcmp(text, user_role_name((enum user_role)role)) == 0) {
            *ret_role = (enum user_role)role;
            return true;
        }
    }
    return false;
}

void admin_user_add(struct admin_call *call)
{
    const Tccp__UserAdd *request = call->request->user_add;
    struct command command = {.kind = COMMAND_USER_ADDED};
    OWN(public_key) struct public_key *key = NULL;

    if (!TAKE_TEXT(call, "the user's name", TYPED_NAME, request->name,
                   command.user_added.name.text)) {
        return;
    }
    if (!user_role_of(request->role, &command.user_added.role) ||
        public_key_parse(protobuf_view(request->key), &key) != STATUS_OK) {
        admin_refuse_with(
            call, REFUSAL_MALFORMED,
            "a user needs a role (customer, operator, auditor) and a P-256 or Ed25519 key");
        return;
    }
    command.user_added.key = protobuf_view(request->key);
    admin_propose(call, &command);
}

void admin_user_remove(struct admin_call *call)
{
    struct command command = {.kind = COMMAND_USER_REMOVED};
    struct refusal refusal = {0};

    if (!TAKE_TEXT(call, "the user's name", TYPED_NAME, call->request->user_remove->name,
                   command.user_removed.name.text)) {
        return;
    }
    if (change_check_removal(call->session->admin, command.user_removed.name.text, &refusal) !=
        STATUS_OK) {
        admin_refuse(call, &refusal);
        return;
    }
    admin_propose(call, &command);
}

void admin_node_revoke(struct admin_call *call)
{
    const Tccp__NodeRevoke *request = call->request->node_revoke;
    struct command command = {.kind = COMMAND_NODE_REVOKED};

    if (!TAKE_TEXT(call, "the node's name", TYPED_NAME, request->node,
                   command.node_revoked.node.text) ||
        !TAKE_TEXT(call, "the reason", TYPED_LINE, request->reason, command.node_revoked.reason)) {
        return;
    }
    if (call->request->kind_case == TCCP__ADMIN_REQUEST__KIND_NODE_REVOKE_PREVIEW) {
        admin_effect_of_revocation(call, &command);
    } else {
        admin_propose(call, &command);
    }
}

void admin_node_cordon(struct admin_call *call)
{
    const Tccp__NodeCordon *request = call->request->node_cordon;
    struct command command = {.kind = COMMAND_NODE_CORDONED};

    if (!TAKE_TEXT(call, "the node's name", TYPED_NAME, request->node,
                   command.node_cordoned.node.text)) {
        return;
    }
    command.node_cordoned.cordoned = request->cordoned;
    admin_propose(call, &command);
}

/* --- leadership --- */

static void stepped_down(void *argument, enum status status)
{
    struct admin_call *call = argument;
    Tccp__Done done = TCCP__DONE__INIT;

    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    done.name = protobuf_string(consensus_leader_address(call->session->admin->consensus));
    admin_answer(call, &done.base);
}

void admin_level_hold(struct admin_call *call)
{
    Tccp__Done done = TCCP__DONE__INIT;
    struct levels *levels = call->session->admin->levels;
    enum status status = call->request->level_hold->release ? levels_release(levels)
                                                            : levels_hold(levels, time_boot_ms());

    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    done.revision = registry_revision(admin_registry(call->session->admin));
    done.name = protobuf_string(call->session->admin->member);
    admin_answer(call, &done.base);
}

void admin_level_raise(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    uint32_t level = registry_level(admin_registry(admin));
    struct command command = {.kind = COMMAND_LEVEL_RAISED, .level_raised = {level + 1}};

    if (consensus_leads(admin->consensus) && level == LEVEL_LATEST) {
        admin_refuse_with(call, REFUSAL_WRONG_STATE, "level %u is the latest that there is", level);
    } else if (consensus_leads(admin->consensus) &&
               !levels_all_know(admin->levels, level + 1, time_boot_ms())) {
        admin_refuse_with(call, REFUSAL_LEVEL, "not every member says that it knows level %u",
                          level + 1);
    } else {
        admin_propose(call, &command);
    }
}

void admin_step_down(struct admin_call *call)
{
    enum status status = STATUS_NOT_LEADER;

    if (consensus_leads(call->session->admin->consensus)) {
        status = leadership_hand_over(call->session->admin->leadership, stepped_down, call);
    }
    if (status == STATUS_NOT_FOUND) {
        admin_refuse_with(call, REFUSAL_WRONG_STATE,
                          "no other member could lead as well: `tccpctl status` says why");
        return;
    }
    if (status != STATUS_OK) {
        admin_fail(call, status);
    }
}

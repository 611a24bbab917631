#include "tcd/admin/admission.h"

#include "lib/transport/timer.h"

#define KIND(name) TCCP__ADMIN_REQUEST__KIND_##name

enum { ENTRY_SIZE_ESTIMATE = 1024 };

/* These become the commands that tcd/state/machine.c lets through on a full disk. */
static bool is_urgent(Tccp__AdminRequest__KindCase kind)
{
    return kind == KIND(SESSION_OPEN) || kind == KIND(AUDIT_PRUNE) || kind == KIND(LEVEL_RAISE) ||
           kind == KIND(NODE_REVOKE) || kind == KIND(USER_REMOVE);
}

static bool is_essential(Tccp__AdminRequest__KindCase kind)
{
    static const Tccp__AdminRequest__KindCase kinds[] = {
        KIND(NODE_CORDON),        KIND(VM_STOP),           KIND(VM_ALLOW),
        KIND(PERIMETER_APPLY),    KIND(REFERENCE_ADD),     KIND(ENDORSEMENT_ASK),
        KIND(ROTATION_BEGIN),     KIND(ROTATION_PREPARE),  KIND(ROTATION_SHARE),
        KIND(HANDOVER_GIVE),      KIND(STEP_DOWN),         KIND(LEVEL_HOLD),
        KIND(BACKUP_FETCHED),     KIND(VM_DELETE),         KIND(DISK_REMOVE),
        KIND(VM_SNAPSHOT_DELETE), KIND(DISK_COPY_DISCARD), KIND(TEAM_DOCUMENT_SET),
    };

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        if (kinds[i] == kind) {
            return true;
        }
    }
    return is_urgent(kind);
}

static enum status reserve_check(const struct admin_call *call, struct refusal *ret_refusal)
{
    const struct admin *admin = call->session->admin;
    const Tccp__AdminRequest *request = call->request;
    struct outcome outcome;

    /* A request that is sent again must not be told that it was refused if it was carried out.
     * Opening a session ignores the id, so it is never such a repetition. */
    if (!admin->leadership || !admin->leadership->needs_reserve ||
        (request->id && request->kind_case != KIND(SESSION_OPEN) &&
         registry_result(admin_registry(admin), request->id->session, request->id->number,
                         &outcome))) {
        return STATUS_OK;
    }
    if (admin->leadership->own_report.is_disk_low &&
        (call->session->caller != CALLER_OPERATOR || !is_urgent(request->kind_case))) {
        return refuse(ret_refusal, REFUSAL_MEMBERS_FULL,
                      "even the reserve of disk space is used up");
    }
    return is_essential(request->kind_case)
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_MEMBERS_FULL,
                        "the remaining disk space is reserved for essential changes");
}

/* A few customers could otherwise use up the reserve. What they did before it was needed does not
 * count, so that a busy one can still stop a VM. */
static enum status reserve_spend(const struct admin_call *call, struct refusal *ret_refusal)
{
    struct audit_budget *budget = &call->session->admin->audit->reserve_budget;
    const struct digest *user = &call->session->key_id;

    if (audit_budget_spent(budget, user, time_wall_s()) >> 20 >= AUDIT_RESERVE_MIB) {
        return refuse(ret_refusal, REFUSAL_MEMBERS_FULL,
                      "you have used up today's share of the reserve");
    }
    audit_budget_spend(budget, user,
                       ENTRY_SIZE_ESTIMATE +
                           protobuf_c_message_get_packed_size(&call->request->base),
                       time_wall_s());
    return STATUS_OK;
}

enum status admission_check(const struct admin_call *call, struct refusal *ret_refusal)
{
    const struct admin_session *session = call->session;
    const Tccp__AdminRequest__KindCase kind = call->request->kind_case;
    const bool makes_entry = call->request->id || kind == KIND(BACKUP_FETCHED);

    if (makes_entry || kind == KIND(SESSION_OPEN) || kind == KIND(AUDIT_IMPORT)) {
        TRY(reserve_check(call, ret_refusal));
    }
    /* Operators have no limit: they can stop the cloud anyway, and must be able to save it. */
    if (!makes_entry || session->caller == CALLER_OPERATOR || session->caller == CALLER_LOCAL ||
        !session->admin->audit) {
        return STATUS_OK;
    }
    if (session->admin->leadership->needs_reserve) {
        TRY(reserve_spend(call, ret_refusal));
    }
    return audit_budget_check(&session->admin->audit->budget, &session->key_id, time_wall_s(),
                              kind == KIND(VM_STOP), ret_refusal);
}

/* A new owner list, and a customer's new key. The leader verifies the signatures, and the state
 * decides (tcd/core/tenant/owner_lists.h and key_replacement.h). */
#include "lib/base/protobuf.h"
#include "lib/protocol/wire/signed_message.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/audit/audit_log.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/tenant/key_replacement.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/reconcile/vm/owner_records.h"

enum { ANCHORED_DAILY_COUNT_MAX = 32 };

static void answer_unchanged(struct admin_call *call)
{
    Tccp__Done done = TCCP__DONE__INIT;

    admin_answer(call, &done.base);
}

/* A removal must survive a rollback of closed members. That costs a write to their TPMs, which one
 * customer must not be able to wear out. */
static bool is_to_anchor(const struct admin_session *session, const struct owner_table *before,
                         const struct owner_table *after)
{
    struct audit_budget *budget;
    bool removes = false;

    for (unsigned i = 0; i < before->count; i++) {
        removes |= owner_table_find(after, &before->owners[i].key_id).role < before->owners[i].role;
    }
    if (!removes) {
        return false;
    }
    budget = &session->admin->audit->anchored_removals;
    if (audit_budget_spent(budget, &session->key_id, time_wall_s()) >= ANCHORED_DAILY_COUNT_MAX) {
        return false;
    }
    audit_budget_spend(budget, &session->key_id, 1, time_wall_s());
    return true;
}

void admin_owners_set(struct admin_call *call)
{
    const struct registry *registry = admin_registry(call->session->admin);
    const struct view bytes = protobuf_view(call->request->owners_set->list);
    const struct digest *caller = &call->session->key_id;
    struct command command = {.kind = COMMAND_OWNERS_CHANGED, .owners_changed.list = bytes};
    struct refusal refusal = {0};
    const struct disk *disk;
    struct owner_table before;
    struct owner_list list;
    enum status status;

    if (!admin_has_level(call, LEVEL_OWNER_LISTS, "owner lists")) {
        return;
    }
    if (owner_list_parse(bytes, &list) != STATUS_OK) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "owner list");
        return;
    }
    disk = registry_disk(registry, &list.table.subject);
    /* A request may be repeated after it has taken its sender's rights away. */
    if (disk && view_equal(bytes, bytes_view(&disk->owners.list))) {
        answer_unchanged(call);
        return;
    }
    if (!disk || disk_is_deleted(disk) ||
        (disk_role_of(disk, caller) == OWNER_NONE &&
         owner_table_find(&list.table, caller).role != OWNER_ADMIN)) {
        admin_refuse_with(call, REFUSAL_NOT_FOUND, "no such VM or disk");
        return;
    }
    status = owner_list_admit(registry, disk, bytes, &refusal);
    /* A stranger with a list of its own making learns nothing about the VM. */
    if (status == STATUS_REFUSED && disk_role_of(disk, caller) == OWNER_NONE) {
        refusal = refusal_make(REFUSAL_NOT_FOUND, "no such VM or disk");
    }
    if (status != STATUS_OK) {
        admin_refuse_or_fail(call, status, &refusal);
        return;
    }
    before = disk_owner_table(disk);
    command.owners_changed.replaces = before.number;
    command.owners_changed.is_anchored = is_to_anchor(call->session, &before, &list.table);
    call->changed_vm = disk->vm ? disk->vm->id : (struct digest){{0}};
    admin_propose(call, &command);
}

/* Without the new key's signature, a customer could push VMs into somebody else's account. */
static enum status replacement_verify(const struct admin_call *call, struct digest *ret_new_key,
                                      struct refusal *ret_refusal)
{
    const struct registry *registry = admin_registry(call->session->admin);
    const Tccp__KeyReplace *request = call->request->key_replace;
    const struct scope scope = {.perimeter_id = registry_perimeter(registry)->id};
    OWN(public_key) struct public_key *key = NULL;

    if (public_key_parse(protobuf_view(request->key), &key) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the new key");
    }
    TRY(document_signature_check(SIGNED_KEY_REPLACEMENT, &scope,
                                 digest_view(&call->session->key_id),
                                 protobuf_view(request->signature), key, ret_refusal));
    *ret_new_key = public_key_id(key);
    return key_replacement_check(registry, &call->session->key_id, ret_new_key, ret_refusal);
}

void admin_key_replace(struct admin_call *call)
{
    struct command command = {.kind = COMMAND_KEY_REPLACED};
    struct refusal refusal = {0};
    enum status status;

    if (!admin_has_level(call, LEVEL_OWNER_LISTS, "replacements of keys")) {
        return;
    }
    status = replacement_verify(call, &command.key_replaced.new_key, &refusal);
    if (status != STATUS_OK) {
        admin_refuse_or_fail(call, status, &refusal);
    } else if (call->request->key_replace->only_checks) {
        answer_unchanged(call);
    } else {
        admin_propose(call, &command);
    }
}

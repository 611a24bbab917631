/* The customer's end of the relay of key shares (tcd/reconcile/share/). */
#include "tcd/admin/admin_shares.h"

#include "lib/base/message.h"
#include "tcd/admin/admin_list.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/cluster/rotation.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/reconcile/share/share_relay.h"

enum { OVERDUE_S = 30 };

static struct share_caller caller_of(const struct admin_session *session)
{
    const struct user *user =
        registry_user_by_key(admin_registry(session->admin), &session->key_id);

    return (struct share_caller){session->key_id, user && user->role == USER_CUSTOMER};
}

static void claim_fill(const struct registry *registry, const struct vm *vm,
                       Tccp__ShareClaim *claim)
{
    tccp__share_claim__init(claim);
    claim->vm = protobuf_data(digest_view(&vm->id));
    claim->request = protobuf_data(bytes_view(&vm->request));
    claim->epoch = registry_vm_epoch(registry, vm);
    claim->policy_change = protobuf_data(bytes_view(&vm->policy_change));
    claim->owner_list = protobuf_data(bytes_view(&vm->disk.owners.list));
}

static void on_watched(void *argument, enum status status, const struct share_page *page)
{
    struct admin_call *call = argument;
    const struct registry *registry = admin_registry(call->session->admin);
    Tccp__ShareWaiting reply = TCCP__SHARE_WAITING__INIT;
    OWN(admin_list) struct admin_list nodes = {0}, claims = {0};
    bool is_listed[SHARE_PAGE_COUNT_MAX] = {0};
    size_t claim_count = 0;

    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    if (!admin_list_make(call, page->count, sizeof(Tccp__WaitingNode), &nodes) ||
        !admin_list_make(call, page->count, sizeof(Tccp__ShareClaim), &claims)) {
        return;
    }
    reply.cursor = page->cursor;
    reply.nodes = (Tccp__WaitingNode **)nodes.pointers;
    for (unsigned i = 0; i < page->count; i++) {
        const struct node *node = registry_node(registry, page->waits[i]->node);
        Tccp__WaitingNode *item;

        if (is_listed[i]) {
            continue;
        }
        item = reply.nodes[reply.n_nodes++];
        tccp__waiting_node__init(item);
        item->registration = page->waits[i]->registration;
        item->ek_name = protobuf_data((struct view){node->ek_name.bytes, node->ek_name.size});
        item->claims = (Tccp__ShareClaim **)claims.pointers + claim_count;
        for (unsigned k = i; k < page->count; k++) {
            if (page->waits[k]->node == node->id) {
                is_listed[k] = true;
                claim_fill(registry, registry_vm(registry, &page->waits[k]->vm),
                           item->claims[item->n_claims++]);
            }
        }
        claim_count += item->n_claims;
    }
    admin_answer(call, &reply.base);
}

void admin_share_watch(struct admin_call *call)
{
    const Tccp__ShareWatch *request = call->request->share_watch;
    struct admin_session *session = call->session;
    const struct reconciler *reconciler = session->admin->reconciler;
    struct digest vm;

    if (!consensus_leads(session->admin->consensus)) {
        admin_fail(call, STATUS_NOT_LEADER);
        return;
    }
    if (!message_read_optional_digest(request->vm, &vm)) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "a VM is named by 32 bytes");
        return;
    }
    if (digest_is_zero(&vm)) {
        if (!session->attends_shares) {
            session->attends_shares = true;
            share_services_join(reconciler->services, &session->key_id);
        }
        share_services_heard(reconciler->services, &session->key_id);
    }
    share_waits_end_watch(reconciler->waits, &session->share_watch);
    session->share_watch = (struct share_watch){.caller = caller_of(session),
                                                .vm = vm,
                                                .cursor = request->cursor,
                                                .done = on_watched,
                                                .argument = call};
    share_waits_watch(reconciler->waits, &session->share_watch, request->wait_ms);
}

void admin_shares_close(struct admin_session *session)
{
    const struct reconciler *reconciler = session->admin->reconciler;

    share_waits_end_watch(reconciler->waits, &session->share_watch);
    if (TAKE(session->attends_shares)) {
        share_services_leave(reconciler->services, &session->key_id);
    }
}

static void on_quoted(void *call, enum status status, struct view evidence)
{
    Tccp__ShareQuoted reply = TCCP__SHARE_QUOTED__INIT;

    if (status == STATUS_NOT_FOUND) {
        admin_refuse_with(call, REFUSAL_NOT_FOUND, "the node no longer waits, or has not answered");
    } else if (status != STATUS_OK) {
        admin_fail(call, status);
    } else {
        reply.evidence = protobuf_data(evidence);
        admin_answer(call, &reply.base);
    }
}

void admin_share_quote(struct admin_call *call)
{
    const Tccp__ShareQuote *request = call->request->share_quote;
    const struct admin *admin = call->session->admin;
    const struct share_caller caller = caller_of(call->session);
    struct refusal refusal = {0};
    const enum status status =
        consensus_leads(admin->consensus)
            ? share_relay_challenge(admin->reconciler->relay, &caller, request->registration,
                                    protobuf_view(request->challenge), on_quoted, call, &refusal)
            : STATUS_NOT_LEADER;

    if (status != STATUS_OK) {
        admin_refuse_or_fail(call, status, &refusal);
    }
}

static enum status answer_pass_on(const struct admin_session *session,
                                  const Tccp__ShareAnswer *request, struct refusal *ret_refusal)
{
    const struct reconciler *reconciler = session->admin->reconciler;
    const struct share_caller caller = caller_of(session);

    if (!consensus_leads(session->admin->consensus)) {
        return STATUS_NOT_LEADER;
    }
    if (request->n_denials > SHARE_VM_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_TOO_LARGE, "more than %d denials", SHARE_VM_COUNT_MAX);
    }
    for (size_t i = 0; i < request->n_denials; i++) {
        share_waits_deny(reconciler->waits, &caller, request->registration, request->denials[i]);
    }
    return request->release.len == 0
               ? STATUS_OK
               : share_relay_release(reconciler->relay, &caller, request->registration,
                                     protobuf_view(request->release), ret_refusal);
}

void admin_share_answer(struct admin_call *call)
{
    Tccp__Done done = TCCP__DONE__INIT;
    struct refusal refusal = {0};
    const enum status status = answer_pass_on(call->session, call->request->share_answer, &refusal);

    if (status == STATUS_OK) {
        admin_answer(call, &done.base);
    } else {
        admin_refuse_or_fail(call, status, &refusal);
    }
}

void admin_vm_migrate_cancel(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    const Tccp__RequestId *id = call->request->id;
    const struct vm *vm = admin_has_level(call, LEVEL_KEY_SHARES, "key shares")
                              ? admin_find_vm(call, call->request->vm_migrate_cancel->vm)
                              : NULL;
    struct command command = {.kind = COMMAND_MIGRATION_ABORTED,
                              .migration.reason = "cancelled while it waited for the key share"};
    struct outcome earlier;

    if (!vm) {
        return;
    }
    /* A request that is sent again gets its first result from the state. */
    if (!(id && registry_result(admin_registry(admin), id->session, id->number, &earlier)) &&
        (vm->state != VM_MIGRATING || !share_waits_find(admin->reconciler->waits, vm))) {
        admin_refuse_with(call, REFUSAL_WRONG_STATE,
                          "it has no migration that is waiting for its key share");
        return;
    }
    command.migration.migration = vm->migration;
    command.rests.generation = vm->generation;
    call->changed_vm = vm->id;
    admin_propose(call, &command);
}

/* --- in the list of VMs --- */

static const char *wait_sentence(const struct share_wait *wait, bool is_attended)
{
    if (*wait->denial) {
        return "it is waiting for its key share, which the customer's side has denied to the node";
    }
    return is_attended ? "it is waiting for its key share"
                       : "it is waiting for its key share, and its tccp-share is not connected";
}

void admin_shares_fill(const struct admin_session *session, const struct vm *vm,
                       Tccp__VmStatus *item)
{
    const struct reconciler *reconciler = session->admin->reconciler;
    const struct share_wait *wait = share_waits_find(reconciler->waits, vm);

    item->share_service = message_optional_digest(&vm->guest.traits.share_service);
    item->share_service_connected =
        vm_has_share(vm) && share_services_attend(reconciler->services, vm);
    if (!wait) {
        return;
    }
    item->share_waits_since_s = wait->since_s;
    item->share_denial = protobuf_string(wait->denial);
    if (session->caller == CALLER_CUSTOMER) {
        item->share_denial_detail = protobuf_string(wait->denial_detail);
    } else {
        item->share_waiting_node =
            protobuf_string(registry_node(admin_registry(session->admin), wait->node)->name.text);
    }
    if (!*item->run_condition) {
        item->detail = protobuf_string(wait_sentence(wait, item->share_service_connected));
        item->cause = protobuf_string(CAUSE_WAITS_FOR_SHARE);
    }
}

bool admin_shares_is_overdue(const struct admin *admin, const struct vm *vm)
{
    const struct share_wait *wait = share_waits_find(admin->reconciler->waits, vm);

    return wait &&
           (*wait->denial || consensus_now(admin->consensus).date_s >= wait->since_s + OVERDUE_S);
}

/*
 * Requests that read, refill or prune the audit log (docs/internals/audit.md).
 *
 * Invariant: a customer gets only entries about a VM that find_subject() has accepted as theirs,
 * and cannot tell another customer's VM from one that does not exist.
 */
#include "tcd/admin/admin_call.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/audit/audit_search.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/audit/audit_head.h"
#include "lib/transport/timer.h"

#include <inttypes.h>
#include <stdio.h>

enum { KNOWN_SIZE_COUNT_MAX = 8 };

struct audit_call {
    const struct admin_session *session;
    const Tccp__AdminRequest *request;
    const struct registry *registry;
    struct audit_log *log;
    struct audit_search search;
    struct refusal refusal;
    /* The answer. */
    struct audit_page page;
    struct bytes head, last_prune;
    struct view recovery_order;
    bool is_next_missing;
};

/* Runs the handler, and answers with what it has left in the audit_call. */
static void serve(struct admin_call *call, enum status (*handle)(struct audit_call *audit))
{
    const struct admin_session *session = call->session;
    Tccp__AuditReply reply = TCCP__AUDIT_REPLY__INIT;
    ProtobufCBinaryData slices[AUDIT_PAGE_COUNT_MAX];
    struct audit_call audit = {
        .session = session,
        .request = call->request,
        .registry = admin_registry(session->admin),
        .log = session->admin->audit,
    };
    enum status status = STATUS_NOT_READY;

    if (audit.log->repair) {
        audit.search = (struct audit_search){
            .store = audit.log->store,
            .tree = audit_store_tree(audit.log->store),
            .linked_from = registry_audit_linked_from(audit.registry),
            .owner = session->caller == CALLER_CUSTOMER ? &session->key_id : NULL,
        };
        status = handle(&audit);
    }
    for (size_t i = 0; i < audit.page.count; i++) {
        slices[i] = protobuf_data(bytes_view(&audit.page.slices[i]));
    }
    reply.slices = slices;
    reply.n_slices = audit.page.count;
    reply.next = audit.page.next;
    reply.next_is_missing = audit.is_next_missing;
    reply.head = protobuf_data(bytes_view(&audit.head));
    reply.pruned_before = registry_audit_pruning(audit.registry).before;
    reply.last_prune = protobuf_data(bytes_view(&audit.last_prune));
    reply.recovery_order = protobuf_data(audit.recovery_order);
    if (status == STATUS_OK) {
        admin_answer(call, &reply.base);
    } else {
        admin_refuse_or_fail(call, status, &audit.refusal);
    }
    audit_page_free(&audit.page);
    bytes_free(&audit.head);
    bytes_free(&audit.last_prune);
}

/* A user hears that entries are missing only after the other members have been asked for them.
 * A member is told at once, or two members would wait for each other. */
static enum status await_repair(struct audit_call *audit, uint64_t first, uint64_t end)
{
    if (audit_repair_fetch(audit->log->repair, first, end) &&
        audit->session->caller != CALLER_MEMBER) {
        return refuse(&audit->refusal, REFUSAL_NOT_READY,
                      "this member is fetching audit entries from the others");
    }
    return STATUS_OK;
}

/* Nobody waits for pruned entries, because the repair fetches only their hashes. */
static enum status await_entries(struct audit_call *audit, uint64_t first, uint64_t end)
{
    return first < audit_store_pruned_before(audit->log->store) ? STATUS_OK
                                                                : await_repair(audit, first, end);
}

/* The log grows between a caller's requests, but all its proofs must be for one head. */
static enum status select_tree(struct audit_call *audit, uint64_t size)
{
    enum status status;

    if (size > audit->search.tree.size) {
        return consensus_leads(audit->session->admin->consensus) ? STATUS_MALFORMED
                                                                 : STATUS_NOT_LEADER;
    }
    status = audit_store_tree_at(audit->log->store, size, &audit->search.tree);
    if (status != STATUS_NOT_FOUND) {
        return status;
    }
    TRY(await_repair(audit, size, size + 1));
    return refuse(&audit->refusal, REFUSAL_AUDIT_GAP,
                  "nothing connects the first %" PRIu64 " entries to the present log", size);
}

static enum status find_subject(struct audit_call *audit, const Tccp__AuditVm *named,
                                struct audit_subject *ret_subject)
{
    OWN(bytes) struct bytes slice = {0};
    struct audit_entry entry;
    const struct vm *vm;
    struct view name;

    TRY(digest_of_view(protobuf_view(named->id), &ret_subject->vm));
    vm = registry_vm(audit->registry, &ret_subject->vm);
    if (vm && admin_may_see(audit->session, vm)) {
        name = view_string(vm->name.text);
        ret_subject->last = vm->last_entry;
        ret_subject->releases = vm->release_count;
    } else if (audit_search_purge_at(&audit->search, named->purge, &slice, &entry) == STATUS_OK &&
               digest_equal(&entry.vm, &ret_subject->vm)) {
        name = audit_entry_text(&entry, "name");
        ret_subject->last = entry.index;
        ret_subject->releases = audit_entry_number(&entry, "releases");
    } else {
        return refuse(&audit->refusal, REFUSAL_NOT_FOUND, "no such VM");
    }
    (void)snprintf(ret_subject->name, sizeof ret_subject->name, "%.*s", (int)name.size,
                   name.size > 0 ? (const char *)name.data : "");
    return STATUS_OK;
}

/* Adds nothing to the page if the entries are missing. */
static enum status read_slice(struct audit_call *audit, uint64_t first, uint64_t end)
{
    struct audit_page *page = &audit->page;
    const enum status status = audit_store_read(audit->log->store, &audit->search.tree, first, end,
                                                &page->slices[page->count], &page->next);

    page->count += status == STATUS_OK;
    if (status != STATUS_NOT_FOUND) {
        return status;
    }
    return first == end ? await_repair(audit, first, first + 1)
                        : await_entries(audit, first, page->next);
}

static enum status read_hashes(struct audit_call *audit, uint64_t first, uint64_t end)
{
    struct audit_page *page = &audit->page;
    const enum status status = audit_store_read_hashes(audit->log->store, &audit->search.tree,
                                                       first, end, &page->slices[0], &page->next);

    page->count = status == STATUS_OK;
    return status == STATUS_NOT_FOUND ? await_repair(audit, first, page->next) : status;
}

static enum status read_last_prune(struct audit_call *audit)
{
    const uint64_t index = registry_audit_pruning(audit->registry).entry;
    enum status status;
    uint64_t next;

    if (index == 0 || index >= audit->search.tree.size) {
        return STATUS_OK;
    }
    status = audit_store_read(audit->log->store, &audit->search.tree, index, index + 1,
                              &audit->last_prune, &next);
    return status == STATUS_NOT_FOUND ? await_repair(audit, index, index + 1) : status;
}

static enum status get_head(struct audit_call *audit)
{
    const Tccp__AuditHeadGet *get = audit->request->audit_head_get;
    const struct keyring *keyring = audit->session->admin->keyring;
    const struct perimeter *perimeter = registry_perimeter(audit->registry);
    const struct signer signer = keyring_signer(keyring);
    struct audit_head head = {
        .scope = keyring->credentials->scope,
        .time_s = time_wall_s(),
        .era = perimeter->era,
        .size = audit->search.tree.size,
        .root = audit->search.tree.root,
        .linked_from = audit->search.linked_from,
    };

    if (get->vm) {
        TRY(find_subject(audit, get->vm, &head.subject));
    }
    if (get->n_known_sizes > KNOWN_SIZE_COUNT_MAX) {
        return STATUS_TOO_LARGE;
    }
    for (size_t i = 0; i < get->n_known_sizes; i++) {
        if (get->known_sizes[i] > 0 && get->known_sizes[i] < head.size) {
            TRY(read_slice(audit, get->known_sizes[i], get->known_sizes[i]));
        }
        audit->page.count = i + 1;
    }
    TRY(read_last_prune(audit));
    audit->recovery_order = bytes_view(&perimeter->recovery_order);
    return audit_head_make(&head, bytes_view(&keyring->credentials->ca_certificate), &signer,
                           &audit->head);
}

static enum status read_log(struct audit_call *audit)
{
    const Tccp__AuditRead *read = audit->request->audit_read;

    if (read->first >= read->end || read->end > read->size) {
        return STATUS_MALFORMED;
    }
    TRY(select_tree(audit, read->size));
    return read->only_hashes ? read_hashes(audit, read->first, read->end)
                             : read_slice(audit, read->first, read->end);
}

static enum status end_search(struct audit_call *audit, enum status status)
{
    audit->is_next_missing = status == STATUS_NOT_FOUND;
    return audit->is_next_missing ? await_entries(audit, audit->page.next, audit->page.next + 1)
                                  : status;
}

static enum status get_history(struct audit_call *audit)
{
    const Tccp__AuditHistoryGet *get = audit->request->audit_history_get;
    struct audit_subject subject;

    if (!get->vm || get->from >= get->size) {
        return STATUS_MALFORMED;
    }
    TRY(select_tree(audit, get->size));
    TRY(find_subject(audit, get->vm, &subject));
    audit->page.next = get->from;
    return end_search(audit, audit_search_history(&audit->search, &subject.vm, &audit->page));
}

static enum status list_purged(struct audit_call *audit)
{
    const Tccp__AuditPurgedList *list = audit->request->audit_purged_list;

    audit->page.next = list->from != 0 ? list->from : registry_audit_last_purge(audit->registry);
    return end_search(audit, audit_search_purged(&audit->search, list->word, &audit->page));
}

/* An export may go on beyond the point at which a recovery forked the log, so the longest start of
 * the slice that belongs to this log is taken. */
static enum status import_slice(struct audit_call *audit)
{
    struct audit_store *store = audit->log->store;
    struct audit_slice slice;
    struct audit_tree tree;

    if (!consensus_leads(audit->session->admin->consensus)) {
        return STATUS_NOT_LEADER;
    }
    TRY(audit_slice_parse(protobuf_view(audit->request->audit_import->slice), &slice));
    for (size_t count = slice.count; count > 0;) {
        if (audit_store_tree_at(store, slice.size, &tree) == STATUS_OK &&
            audit_slice_holds(&slice, tree.size, &tree.root)) {
            TRY(audit_store_put(store, &tree, &slice));
            audit->page.next = slice.first + count;
            audit_repair_retry(audit->log->repair);
            return audit_log_sync(audit->log);
        }
        if (slice.size == slice.first + count) {
            count--;
        }
        audit_slice_cut(&slice, count);
    }
    audit->page.next = slice.first;
    return STATUS_OK;
}

void admin_audit_head_get(struct admin_call *call)
{
    serve(call, get_head);
}

void admin_audit_read(struct admin_call *call)
{
    serve(call, read_log);
}

void admin_audit_history_get(struct admin_call *call)
{
    serve(call, get_history);
}

void admin_audit_purged_list(struct admin_call *call)
{
    serve(call, list_purged);
}

void admin_audit_import(struct admin_call *call)
{
    serve(call, import_slice);
}

void admin_audit_prune(struct admin_call *call)
{
    const Tccp__AuditPrune *prune = call->request->audit_prune;
    const struct admin *admin = call->session->admin;
    struct audit_tree tree;

    if (!admin_has_level(call, LEVEL_AUDIT_PRUNING, "requests to prune the audit log")) {
        return;
    }
    if (audit_store_tree_at(admin->audit->store, prune->export_size, &tree) != STATUS_OK ||
        !view_equal(digest_view(&tree.root), protobuf_view(prune->export_root))) {
        admin_refuse_with(call, REFUSAL_WRONG_STATE,
                          "the present log does not extend this export; make a new one");
        return;
    }
    admin_propose(call, &(struct command){.kind = COMMAND_AUDIT_PRUNED,
                                          .audit_pruned = {prune->before, tree.size, tree.root}});
}

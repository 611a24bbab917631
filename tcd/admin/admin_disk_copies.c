#include "tcd/admin/admin_disk_copies.h"

#include "lib/base/arithmetic.h"
#include "lib/base/message.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_list.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/core/disk/disk_location.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/tenant/ownership.h"
#include "tcd/core/vm/vm_observed.h"
#include "tcd/reconcile/inventory/disk_listings.h"
#include "tcd/reconcile/inventory/unknown_vms.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { REPLY_COUNT_MAX = 4096 };

static struct disk_listings *listings_of(const struct admin_session *session)
{
    return session->admin->reconciler->listings;
}

static bool may_see(const struct admin_session *session, const struct listed_copy *copy)
{
    const struct registry *registry = admin_registry(session->admin);
    const struct disk *disk = registry_disk(registry, &copy->stored.disk);

    if (!listed_copy_is_credible(copy, registry, disk && disk_needs_closed_hosts(disk))) {
        return false;
    }
    if (session->caller != CALLER_CUSTOMER) {
        return true;
    }
    return disk ? disk_is_owned_by(disk, &session->key_id)
                : digest_equal(&copy->stored.customer, &session->key_id) ||
                      digest_equal(&copy->stored.second_key, &session->key_id);
}

/* --- the list --- */

struct selection {
    const struct admin_session *session;
    struct digest after;
    size_t count, capacity;
    const void **copies; /* struct listed_copy */
};

static void selection_cleanup(struct selection *selection)
{
    free(selection->copies);
}

static void selection_add(void *argument, const struct listed_copy *copy)
{
    struct selection *selection = argument;

    if (memcmp(&copy->stored.id, &selection->after, SHA256_SIZE) <= 0 ||
        !may_see(selection->session, copy)) {
        return;
    }
    if (selection->count == selection->capacity) {
        selection->capacity = 2 * selection->capacity + 1;
        selection->copies = reallocarray(selection->copies, selection->capacity, sizeof(void *));
        ASSERT(selection->copies);
    }
    selection->copies[selection->count++] = copy;
}

static int compare_copies(const void *left, const void *right)
{
    const struct listed_copy *one = *(const void *const *)left;
    const struct listed_copy *other = *(const void *const *)right;

    return memcmp(&one->stored.id, &other->stored.id, SHA256_SIZE);
}

uint32_t admin_disk_copies_count_forgotten(const struct admin_session *session)
{
    OWN(selection) struct selection selection = {.session = session};

    disk_listings_visit(listings_of(session), true, selection_add, &selection);
    return (uint32_t)selection.count;
}

struct copy_item {
    Tccp__DiskCopyStatus message;
    Tccp__StoredCopy stored;
};

static void copy_describe(const struct admin_session *session, const struct listed_copy *copy,
                          struct copy_item *item)
{
    static const char *const statuses[] = {[COPY_STATUS_CURRENT] = "current",
                                           [COPY_STATUS_FORGOTTEN] = "forgotten",
                                           [COPY_STATUS_STALE] = "stale",
                                           [COPY_STATUS_DELETED] = "deleted",
                                           [COPY_STATUS_SET_ASIDE] = "set-aside"};
    const struct registry *registry = admin_registry(session->admin);
    const struct disk *disk = registry_disk(registry, &copy->stored.disk);
    const struct vm *vm =
        disk && !disk->is_data ? disk->vm : registry_vm(registry, &copy->stored.vm);
    const struct node *node = registry_node(registry, copy->place->node);
    const struct user *customer =
        registry_user_by_key(registry, disk ? &disk->customer : &copy->stored.customer);

    tccp__disk_copy_status__init(&item->message);
    item->message.stored = stored_copy_to_message(&copy->stored, &item->stored);
    item->message.status = protobuf_string(statuses[listed_copy_status(copy, registry)]);
    item->message.shared = !node;
    /* The VM may have been renamed, and old disks lack the file that has the names. */
    if (vm && admin_may_see(session, vm)) {
        item->stored.vm = protobuf_data(digest_view(&vm->id));
        item->stored.vm_name = protobuf_string(vm->name.text);
    }
    if (disk) {
        item->stored.disk_name = protobuf_string(disk->name.text);
    }
    if (session->caller != CALLER_CUSTOMER) {
        item->message.customer_name = protobuf_string(customer ? customer->name.text : "");
        item->message.node = protobuf_string(node ? node->name.text : "");
        item->message.storage = protobuf_string(copy->place->storage);
    }
}

static void nodes_survey(const struct admin_call *call, Tccp__DiskCopiesReply *reply)
{
    const Tccp__DiskCopiesList *request = call->request->disk_copies_list;
    const struct registry *registry = admin_registry(call->session->admin);
    const uint64_t now_ms = call->session->admin->reconciler->context->clock_ms();
    const uint64_t since_ms =
        request->only_forgotten ? 0 : now_ms - min_u64(now_ms, request->max_age_ms);
    const bool is_unreviewed = lost_history_unreviewed_s(registry, &call->session->key_id) != 0;
    const struct node *node;
    size_t cursor = 0;

    if (request->only_forgotten && registry_perimeter(registry)->era == 0) {
        return;
    }
    while ((node = registry_node_next(registry, &cursor))) {
        if ((!request->only_forgotten && node->registration.id != 0) ||
            disk_listings_await(listings_of(call->session), node)) {
            const enum listing_state state =
                disk_listings_refresh(listings_of(call->session), node, since_ms);

            reply->is_pending |= state == LISTING_PENDING;
            reply->is_incomplete |= state == LISTING_UNAVAILABLE;
        }
        reply->is_incomplete |=
            is_unreviewed && disk_listings_lack(listings_of(call->session), node);
    }
}

void admin_disk_copies_list(struct admin_call *call)
{
    const Tccp__DiskCopiesList *request = call->request->disk_copies_list;
    OWN(selection) struct selection selection = {.session = call->session};
    Tccp__DiskCopiesReply reply = TCCP__DISK_COPIES_REPLY__INIT;
    OWN(admin_list) struct admin_list list = {0};

    if (!message_read_optional_digest(request->after, &selection.after)) {
        admin_fail(call, STATUS_MALFORMED);
        return;
    }
    nodes_survey(call, &reply);
    if (!reply.is_pending) {
        disk_listings_visit(listings_of(call->session), request->only_forgotten, selection_add,
                            &selection);
    }
    if (selection.count > 0) {
        qsort(selection.copies, selection.count, sizeof(void *), compare_copies);
    }
    reply.has_more = selection.count > REPLY_COUNT_MAX;
    reply.n_copies = reply.has_more ? REPLY_COUNT_MAX : selection.count;
    if (!admin_list_make(call, reply.n_copies + 1, sizeof(struct copy_item), &list)) {
        return;
    }
    for (size_t i = 0; i < reply.n_copies; i++) {
        copy_describe(call->session, selection.copies[i], list.pointers[i]);
    }
    reply.copies = (Tccp__DiskCopyStatus **)list.pointers;
    admin_answer(call, &reply.base);
}

/* --- one copy --- */

/* NULL: the call was answered. */
static const struct listed_copy *copy_find(struct admin_call *call, ProtobufCBinaryData disk_id,
                                           ProtobufCBinaryData copy_id)
{
    const struct listed_copy *copy = NULL;
    struct digest disk;

    if (message_digest(disk_id, &disk)) {
        copy = disk_listings_find(listings_of(call->session), &disk);
    }
    for (; copy; copy = copy->next) {
        if (view_equal(digest_view(&copy->stored.id), protobuf_view(copy_id)) &&
            may_see(call->session, copy)) {
            return copy;
        }
    }
    admin_refuse_with(call, REFUSAL_NOT_FOUND, "no such copy");
    return NULL;
}

static void node_replied(void *argument, enum status status, const Tccp__CopyReply *reply)
{
    struct admin_call *call = argument;
    Tccp__DiskCopyPiece piece = TCCP__DISK_COPY_PIECE__INIT;
    char detail[CORE_DETAIL_LENGTH_MAX + 1];
    Tccp__Done done = TCCP__DONE__INIT;

    if (status == STATUS_BUSY) {
        admin_refuse_with(call, REFUSAL_DISK_UNREACHABLE,
                          "its node is away or busy, or runs an earlier release");
    } else if (status != STATUS_OK) {
        admin_fail(call, status);
    } else if (*reply->failure) {
        node_text_copy(reply->failure, detail, sizeof detail);
        admin_refuse_with(call, REFUSAL_WRONG_STATE, "%s", detail);
    } else if (call->request->kind_case == TCCP__ADMIN_REQUEST__KIND_DISK_COPY_READ) {
        piece.offset = reply->offset;
        piece.data = reply->data;
        admin_answer(call, &piece.base);
    } else {
        admin_answer(call, &done.base);
    }
}

static void node_ask(struct admin_call *call, const struct listed_copy *copy,
                     Tccp__CopyRequest request)
{
    const struct node *node = disk_listings_reader(listings_of(call->session), copy->place);
    Tccp__StoredCopy room;

    request.storage = protobuf_string(copy->place->storage);
    request.copy = stored_copy_to_message(&copy->stored, &room);
    room.id = protobuf_data(digest_view(&copy->id_on_node));
    if (!node || !copy_requests_send(call->session->admin->reconciler->copy_requests, node,
                                     &request, node_replied, call)) {
        node_replied(call, STATUS_BUSY, NULL);
    }
}

void admin_disk_copy_read(struct admin_call *call)
{
    const Tccp__DiskCopyRead *asked = call->request->disk_copy_read;
    const struct registry *registry = admin_registry(call->session->admin);
    const struct listed_copy *copy = copy_find(call, asked->disk, asked->copy);
    Tccp__CopyRequest request = TCCP__COPY_REQUEST__INIT;
    const struct vm *user = copy && listed_copy_status(copy, registry) == COPY_STATUS_CURRENT
                                ? registry_disk(registry, &copy->stored.disk)->vm
                                : NULL;

    if (user && user->state == VM_RUNNING) {
        admin_refuse_with(
            call, REFUSAL_WRONG_STATE,
            vm_observe(registry, user, time_wall_s()).is_unconfirmed
                ? "its VM may still be running on a node that is silent or not trusted: stop it, "
                  "and try again when `tccpctl vm get` shows it as stopped or lost"
                : "its VM is running: stop it, or use `tccpctl vm export`");
    } else if (copy) {
        request.file = asked->file;
        request.offset = asked->offset;
        node_ask(call, copy, request);
    }
}

static const char *discard_obstacle(const struct admin *admin, const struct listed_copy *copy)
{
    const struct disk *disk = registry_disk(admin_registry(admin), &copy->stored.disk);

    switch (listed_copy_status(copy, admin_registry(admin))) {
    case COPY_STATUS_CURRENT:
        return "this is the disk itself: use `tccpctl vm delete` or `tccpctl vm disk remove`";
    case COPY_STATUS_DELETED:
        return "it is deleted already";
    case COPY_STATUS_STALE:
        return leftover_on(disk, copy->place->node)
                   ? "it belongs to a migration, and is erased when it is no longer needed"
                   : NULL;
    case COPY_STATUS_FORGOTTEN:
        return unknown_vms_contain(admin->reconciler->unknown, &copy->stored.vm)
                   ? "a node holds its VM, frozen: an operator has to delete that first"
                   : NULL;
    case COPY_STATUS_SET_ASIDE:
        break;
    }
    return NULL;
}

/* An operator may discard only what removed customers have left behind. */
static enum status discard_check_right(const struct admin_session *session,
                                       const struct stored_copy *copy, struct refusal *ret_refusal)
{
    const struct registry *registry = admin_registry(session->admin);
    const struct disk *disk = registry_disk(registry, &copy->disk);

    if (!disk && digest_is_zero(&copy->customer)) {
        return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "its owners are not known");
    }
    return ownership_check_deletion(
        registry, &session->key_id,
        disk ? disk_owner_table(disk)
             : owner_table_initial(&copy->disk, &copy->customer, &copy->second_key),
        ret_refusal);
}

/* NULL: the call was answered. */
static const struct listed_copy *discardable_find(struct admin_call *call)
{
    const Tccp__DiskCopyDiscard *asked = call->request->disk_copy_discard;
    const struct listed_copy *copy = copy_find(call, asked->disk, asked->copy);
    const char *obstacle = copy ? discard_obstacle(call->session->admin, copy) : NULL;
    struct refusal refusal;

    if (copy && discard_check_right(call->session, &copy->stored, &refusal) != STATUS_OK) {
        admin_refuse(call, &refusal);
        return NULL;
    }
    if (obstacle) {
        admin_refuse_with(call, REFUSAL_WRONG_STATE, "%s", obstacle);
        return NULL;
    }
    return copy;
}

static void discard_audited(void *argument, enum status status, const struct outcome *outcome)
{
    Tccp__CopyRequest request = TCCP__COPY_REQUEST__INIT;
    struct admin_call *call = argument;
    const struct listed_copy *copy;

    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    if (outcome->verdict != REFUSAL_NONE) {
        admin_refuse_with(call, outcome->verdict, "%s", outcome->detail ?: "");
        return;
    }
    /* A repeated id makes no audit entry, and its first request may have named another copy. */
    if (outcome->repeated) {
        admin_refuse_with(call, REFUSAL_WRONG_STATE,
                          "the request was interrupted; run the command again");
        return;
    }
    copy = discardable_find(call);
    if (copy) {
        request.discard = true;
        node_ask(call, copy, request);
    }
}

void admin_disk_copy_discard(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    const Tccp__RequestId *id = call->request->id;
    struct command command = {.kind = COMMAND_AUDIT_NOTE, .actor = call->session->key_id};
    const struct listed_copy *copy;

    if (!id || id->session == 0 || id->number == 0) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "a change without a request id");
        return;
    }
    copy = discardable_find(call);
    if (!copy) {
        return;
    }
    (void)snprintf(command.audit_note.text, sizeof command.audit_note.text,
                   "discard a copy of the disk %s", hex_digest(&copy->stored.disk).text);
    command.session = id->session;
    command.number = id->number;
    registry_rest(admin_registry(admin), &command.rests);
    consensus_propose(admin->consensus, &command, discard_audited, call);
}

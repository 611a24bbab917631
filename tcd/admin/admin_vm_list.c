/* The list of VMs, as each caller may see it. */
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/protocol/guest_machine.h"
#include "tcd/admin/admin_list.h"
#include "tcd/vms/vm_orders.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* What became of it, for people. The state has no words for a VM that was fenced. */
static const char *detail_of(const struct vm *vm)
{
    return vm->state == VM_LOST && vm->detail[0] == '\0'
               ? "its node lost its lease, and was not back in time"
               : vm->detail;
}

static void fill_vm(const struct admin_session *session, Tccp__VmStatus *item, const struct vm *vm)
{
    const struct node *node = registry_node(tcd_registry(session->tcd), vm->owner.node);

    tccp__vm_status__init(item);
    item->vm = protobuf_data(digest_view(&vm->id));
    item->name = protobuf_string(vm->name.text);
    item->state = protobuf_string(vm_state_name(vm->state));
    item->generation = vm->generation;
    item->customer = protobuf_data(digest_view(&vm->customer));
    if (node && session->caller != CALLER_CUSTOMER) {
        item->node = protobuf_string(node->name.text);
    }
    item->pseudonym = protobuf_data(VIEW_OF_ARRAY(vm->pseudonym));
    item->vcpu_count = vm->vcpu_count;
    item->memory_size = vm->memory_size;
    item->changed_at_s = vm->changed_at_s;
    item->detail = protobuf_string(detail_of(vm));
    item->migration = vm->migration;
    item->last_migration = vm->last_migration;
    item->last_migration_done = vm->last_migration_done;
}

/* In one answer: far below what a message may be long. */
enum { VMS_REPLY_COUNT_MAX = 4096, VMS_UNKNOWN_COUNT_MAX = 1024 };

/* After all others, for those who run the cloud. `names`: a place for each. */
static void add_unknown(const struct admin_session *session, Tccp__VmStatus *items,
                        struct hex_short *names, Tccp__VmsReply *reply)
{
    const struct registry *registry = tcd_registry(session->tcd);
    const struct unknown_vm *unknown;
    size_t cursor = 0, count = 0;

    while (count < VMS_UNKNOWN_COUNT_MAX &&
           (unknown = vm_orders_unknown_next(session->tcd->vm_orders, &cursor))) {
        const struct node *node = registry_node(registry, unknown->copy.node);
        Tccp__VmStatus *item = &items[reply->n_vms++];

        names[count] = hex_short(digest_view(&unknown->copy.vm));
        tccp__vm_status__init(item);
        item->vm = protobuf_data(digest_view(&unknown->copy.vm));
        item->name = protobuf_string(names[count++].text);
        item->state = protobuf_string("unknown");
        item->generation = unknown->generation;
        item->node = protobuf_string(node ? node->name.text : "");
        item->changed_at_s = unknown->found_at_s;
        item->detail = protobuf_string(
            unknown->is_condemned
                ? "is being destroyed"
                : "frozen: its node has it, and this coordinator does not know it; `tccpctl vm "
                  "delete` destroys it");
    }
}

/* Leaves the cursor behind the VM that was shown last. False: there is none. */
static bool list_go_on(const struct registry *registry, struct view after, size_t *cursor)
{
    const struct vm *vm;

    if (after.size == 0) {
        return true;
    }
    while ((vm = registry_vm_next(registry, cursor))) {
        if (view_equal(digest_view(&vm->id), after)) {
            return true;
        }
    }
    return false;
}

void admin_vms_list(struct admin_call *call)
{
    const struct admin_session *session = call->session;
    const struct registry *registry = tcd_registry(session->tcd);
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__VmsReply reply = TCCP__VMS_REPLY__INIT;
    OWN(admin_list) struct admin_list list = {0};
    struct hex_short unknown_names[VMS_UNKNOWN_COUNT_MAX];
    struct refusal refusal;
    size_t cursor = 0;
    Tccp__VmStatus *items;
    const struct vm *vm;

    if (!list_go_on(registry, protobuf_view(call->request->vms_list->after), &cursor)) {
        refusal =
            refusal_make(REFUSAL_STALE_VERSION, "VMs were forgotten meanwhile: list them anew");
        admin_refuse(call, &refusal);
        return;
    }
    if (!admin_list_make(call, VMS_REPLY_COUNT_MAX + VMS_UNKNOWN_COUNT_MAX, sizeof *items, &list)) {
        return;
    }
    items = list.items;
    while ((vm = registry_vm_next(registry, &cursor)) && !reply.has_more) {
        if (session->caller != CALLER_CUSTOMER || digest_equal(&vm->customer, &session->key_id)) {
            reply.has_more = reply.n_vms == VMS_REPLY_COUNT_MAX;
            if (!reply.has_more) {
                fill_vm(session, &items[reply.n_vms++], vm);
            }
        }
    }
    if (!reply.has_more && session->caller != CALLER_CUSTOMER) {
        add_unknown(session, items, unknown_names, &reply);
    }
    reply.vms = (Tccp__VmStatus **)list.pointers;
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_VMS;
    response.vms = &reply;
    admin_answer(call, &response);
}

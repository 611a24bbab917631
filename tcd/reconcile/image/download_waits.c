#include "tcd/reconcile/image/download_waits.h"

#include "tcd/core/index.h"
#include "tcd/reconcile/base/record_map.h"

#include <stdio.h>

enum { REASON_SIZE = 160, REPORT_LIFETIME_MS = 3000 };

struct wait_record {
    struct digest vm;
    uint64_t generation, reported_ms;
    enum vm_state state;
    char detail[CORE_DETAIL_LENGTH_MAX + 1];
};

struct download_waits {
    struct reconcile_context *context;
    struct store_logins logins;
    struct record_map *records;
};

struct download_waits *download_waits_new(struct reconcile_context *context,
                                          struct store_logins logins)
{
    struct download_waits *waits = context_allocate(context, sizeof *waits);

    *waits = (struct download_waits){.context = context, .logins = logins};
    waits->records = record_map_new(context, RECORD_PER_VM, sizeof(struct wait_record), NULL);
    return waits;
}

static void store_send(struct download_waits *waits, const struct node *node)
{
    OWN(image_store) struct image_store store = {.url = ""};
    Tccp__VmCommand command = TCCP__VM_COMMAND__INIT;
    Tccp__ImageStore message;
    size_t cursor = 0;

    /* The file may be half written. The node asks again. */
    if (node->standing != NODE_GOOD ||
        !registry_node_vm_next(context_registry(waits->context), node->id, &cursor) ||
        store_logins_of_nodes(&waits->logins, &store, NULL) != STATUS_OK) {
        return;
    }
    command.action = TCCP__VM_ACTION__VM_ACTION_STORE;
    command.store = image_store_to_message(&store, &message);
    (void)context_send_command(waits->context, &(struct digest){{0}}, node, &command);
}

void download_waits_receive(struct download_waits *waits, const struct vm *vm,
                            const struct node *node, const Tccp__VmReport *report)
{
    struct wait_record *record;
    char reason[REASON_SIZE];

    if (report->asks_for_store) {
        store_send(waits, node);
    }
    if (!vm || !*report->detail || report->generation != vm->generation || vm_has_ended(vm) ||
        (vm->owner.registration != node->registration.id &&
         vm->peer.registration != node->registration.id)) {
        return;
    }
    record = record_map_get(waits->records, &vm->id);
    record->generation = vm->generation;
    record->state = vm->state;
    record->reported_ms = waits->context->now_ms;
    node_text_copy(report->detail, reason, sizeof reason);
    (void)snprintf(record->detail, sizeof record->detail,
                   "its image cannot be downloaded at the moment (%s); the node keeps trying",
                   reason);
}

const char *download_waits_detail(const struct download_waits *waits, const struct vm *vm)
{
    const struct wait_record *record = record_map_find(waits->records, &vm->id);

    return record && record->generation == vm->generation && record->state == vm->state &&
                   waits->context->now_ms - record->reported_ms < REPORT_LIFETIME_MS
               ? record->detail
               : NULL;
}

#include "tcd/reconcile/vm/owner_records.h"

#include "lib/base/arithmetic.h"
#include "lib/base/protobuf.h"
#include "lib/protocol/disk/second_disk.h"
#include "lib/protocol/vm/launch_request.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/reconcile/base/record_map.h"
#include "tcd/reconcile/disk/disk_commands.h"
#include "tcd/reconcile/disk/found_labels.h"

#include <stdlib.h>
#include <string.h>

enum {
    LABEL_COUNT_MAX = 2048,
    REPEAT_MS = 2000,
    RIVAL_LEAD_MAX = 1024, /* The state would refuse a list whose number a node had inflated. */
};

struct owner_record {
    struct digest disk;
    uint64_t labeled_number;               /* of the list in the last label that was sent */
    uint64_t generation, confirmed_number; /* from the last status of the VM's node */
    struct digest confirmed_table;         /* likewise; zero from agents of release 0.4 */
    struct last_attempt sent;
};

struct orphan {
    struct digest subject;
    uint64_t number;
    size_t size;
    uint8_t list[];
};

enum status owner_list_admit(const struct registry *registry, const struct disk *disk,
                             struct view bytes, struct refusal *ret_refusal)
{
    OWN(launch_request) struct launch_request request = {0};
    struct owner_table current = disk_owner_table(disk);
    struct owner_list initial, list;
    struct disk_deed deed;

    if (disk->is_data) {
        TRY(disk_deed_parse(bytes_view(&disk->deed), &deed));
        initial = owner_list_of_deed(&disk->id, &deed);
    } else {
        TRY(launch_request_parse(bytes_view(&disk->vm->request), &request, ret_refusal));
        if (!request.guest) {
            return refuse(ret_refusal, REFUSAL_WRONG_STATE, "a VM of format 1 has only one owner");
        }
        initial = owner_list_of_launch(&disk->id, request.guest);
    }
    TRY(owner_list_verify(bytes, &initial, &registry_perimeter(registry)->id, &list, ret_refusal));
    /* No chain can show a handover whose list is lost, and that must not freeze the owners. */
    if (current.first_since > disk_owner_list_number(disk)) {
        current.first_since = 0;
    }
    return owner_list_check_successor(&list, &current, ret_refusal);
}

void owner_records_init(struct owner_records *records, struct reconcile_context *context)
{
    records->context = context;
    records->records = record_map_new(context, RECORD_PER_DISK, sizeof(struct owner_record), NULL);
    TABLE_INIT(&records->orphans, struct orphan, subject);
}

void owner_records_clear(struct owner_records *records)
{
    struct orphan *orphan;

    while ((orphan = table_first(&records->orphans))) {
        free(table_remove(&records->orphans, &orphan->subject));
    }
    table_free(&records->orphans);
}

/* --- from the nodes --- */

/* A node repeats its inventory and its statuses to the next leader. */
static void ignore_outcome(UNUSED void *argument, UNUSED enum status status,
                           UNUSED const struct outcome *outcome)
{
}

/* The list's own chain cannot be verified without its VM. Until then the coordinator's signature on
 * the label keeps a made-up list from displacing the real one. */
static void orphan_keep(struct owner_records *records, const struct owner_list *list,
                        const struct signed_message *label)
{
    struct orphan *orphan = table_find(&records->orphans, &list->table.subject);

    if (!label || (orphan && orphan->number >= list->table.number) ||
        found_label_verify(records->context, label, NULL) != STATUS_OK) {
        return;
    }
    free(table_remove(&records->orphans, &list->table.subject));
    orphan = malloc(sizeof *orphan + list->bytes.size);
    ASSERT(orphan);
    orphan->subject = list->table.subject;
    orphan->number = list->table.number;
    orphan->size = list->bytes.size;
    memcpy(orphan->list, list->bytes.data, orphan->size);
    table_insert(&records->orphans, orphan);
}

/* `label` is the one that holds the list, or NULL. `registration` is 0 unless an agent enforces the
 * list. */
static void list_receive(struct owner_records *records, struct view bytes,
                         const struct signed_message *label, uint64_t registration)
{
    const struct registry *registry = context_registry(records->context);
    struct command command = {.kind = COMMAND_OWNERS_CHANGED, .owners_changed.list = bytes};
    struct refusal refusal = {0};
    const struct disk *disk;
    struct owner_list list;
    enum status status;

    if (owner_list_parse(bytes, &list) != STATUS_OK) {
        return;
    }
    disk = registry_disk(registry, &list.table.subject);
    if (!owner_number_may_be_lost(registry, disk, list.table.number, registration)) {
        return;
    }
    if (!disk) {
        orphan_keep(records, &list, label);
        return;
    }
    if (disk_is_deleted(disk) || list.table.number <= disk_owner_list_number(disk)) {
        return;
    }
    status = owner_list_admit(registry, disk, bytes, &refusal);
    if (status != STATUS_OK) {
        log_vm_failure("owners-not-restored", &disk->id, status, &refusal);
        return;
    }
    if (list.table.number >= lost_history_now(registry)) {
        command.rests.registration = registration;
    }
    command.owners_changed.replaces = disk_owner_table(disk).number;
    consensus_propose(records->context->consensus, &command, ignore_outcome, NULL);
}

void owner_records_receive(struct owner_records *records, const Tccp__VmInventory *inventory)
{
    for (size_t i = 0; i < inventory->n_labels && i < LABEL_COUNT_MAX; i++) {
        OWN(signed_message) struct signed_message message = {{0}, {0}};
        OWN(command) struct command *label = NULL;

        if (signed_message_parse(SIGNED_DISK_LABEL, protobuf_view(inventory->labels[i]), &message,
                                 NULL) == STATUS_OK &&
            command_decode(bytes_view(&message.document), &label) == STATUS_OK &&
            label->kind == COMMAND_DISK_FOUND) {
            list_receive(records, label->disk_found.owner_list, &message, 0);
        }
    }
}

void owner_records_compare(struct owner_records *records, const struct vm *vm,
                           const Tccp__GuestStatus *status)
{
    if (status->owner_number > 0) {
        struct owner_record *record = record_map_get(records->records, &vm->id);

        record->generation = status->generation;
        record->confirmed_number = status->owner_number;
        if (digest_of_view(protobuf_view(status->owner_digest), &record->confirmed_table) !=
            STATUS_OK) {
            record->confirmed_table = (struct digest){{0}};
        }
        list_receive(records, protobuf_view(status->owner_list), NULL, vm->owner.registration);
    }
}

/* --- to the nodes --- */

/* Whether the node has a list that the state has lost, and for which it refuses the state's. */
static bool has_rival(const struct owner_records *records, const struct vm *vm)
{
    const struct owner_record *record = record_map_find(records->records, &vm->id);
    struct owner_table table;
    struct digest digest;

    if (vm->state != VM_RUNNING || !record || record->generation != vm->generation) {
        return false;
    }
    table = disk_owner_table(&vm->disk);
    digest = sha256(table.document);
    return record->confirmed_number > table.number ||
           (record->confirmed_number == table.number && !digest_is_zero(&record->confirmed_table) &&
            !digest_equal(&record->confirmed_table, &digest));
}

uint64_t owner_records_rival_number(const struct owner_records *records, const struct vm *vm)
{
    const struct owner_record *record = record_map_find(records->records, &vm->id);

    if (!has_rival(records, vm)) {
        return 0;
    }
    return min_u64(record->confirmed_number,
                   owner_number_floor(context_registry(records->context), &vm->disk) +
                       RIVAL_LEAD_MAX);
}

/* A node that is sent an older list than its own answers with its own. */
static bool is_pending(const struct owner_records *records, const struct vm *vm)
{
    const struct owner_record *record;

    if (vm->state != VM_RUNNING) {
        return false;
    }
    if (has_rival(records, vm)) {
        return true;
    }
    record = record_map_find(records->records, &vm->id);
    return vm->disk.owners.list.size > 0 &&
           (!record || record->generation != vm->generation ||
            record->confirmed_number < disk_owner_list_number(&vm->disk));
}

const char *owner_records_condition(const struct owner_records *records, const struct vm *vm)
{
    const struct node *node;

    if (!is_pending(records, vm)) {
        return "";
    }
    node = registry_node(context_registry(records->context), vm->owner.node);
    return node_has(node, CAPABILITY_OWNER_LISTS) ? "pending" : "old-node";
}

static bool agent_update(struct owner_records *records, const struct vm *vm)
{
    struct reconcile_context *context = records->context;
    const struct node *node = registry_node(context_registry(context), vm->owner.node);
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;
    struct owner_record *record;

    if (!is_pending(records, vm) || !node->registration.live ||
        node->registration.id != vm->owner.registration ||
        !node_has(node, CAPABILITY_OWNER_LISTS)) {
        return false;
    }
    record = record_map_get(records->records, &vm->id);
    if (context_reaches(context, node) &&
        context_is_due_for(context, vm->generation, &record->sent,
                           disk_owner_list_number(&vm->disk), REPEAT_MS)) {
        message.action = TCCP__VM_ACTION__VM_ACTION_OWNERS;
        message.generation = vm->generation;
        message.owner_list = protobuf_data(bytes_view(&vm->disk.owners.list));
        (void)context_send_command(context, &vm->id, node, &message);
    }
    return true;
}

/* If a disk has not been used since a recovery, its label may say more than its record does. */
static bool may_relabel(const struct registry *registry, const struct disk *disk)
{
    const struct vm *vm = disk->vm;

    if (vm && (!vm_disk_lasts(vm) || vm->state == VM_MIGRATING || recovery_seeks(registry, vm))) {
        return false;
    }
    return !disk->is_opening && disk->destination == 0 &&
           ((vm && !vm_has_ended(vm)) || disk->state.writer > lost_history_now(registry));
}

static bool label_update(struct owner_records *records, const struct disk *disk)
{
    const struct registry *registry = context_registry(records->context);
    struct owner_record *record = record_map_get(records->records, &disk->id);
    const uint64_t number = disk_owner_list_number(disk);
    const struct node *node;

    if (record->labeled_number == number || !may_relabel(registry, disk)) {
        return false;
    }
    node = snapshots_holder(registry, disk, disk->vm ? disk->vm->owner.node : 0);
    if (!node || !context_reaches(records->context, node)) {
        return node != NULL;
    }
    record->labeled_number = number;
    disk_commands_send_label(records->context, disk, node);
    return false;
}

bool owner_records_reconcile(struct owner_records *records, const struct disk *disk)
{
    struct orphan *orphan = table_remove(&records->orphans, &disk->id);
    bool is_busy;

    if (orphan) {
        list_receive(records, (struct view){orphan->list, orphan->size}, NULL, 0);
        free(orphan);
    }
    is_busy = disk->owners.list.size > 0 && label_update(records, disk);
    return (!disk->is_data && agent_update(records, disk->vm)) || is_busy;
}

/*
 * Disks that last, as the leader deals with them: what nodes are told of them, and what they say
 * (tcd/core/disk/disks.h). See vm_orders.h.
 */
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/protocol/disk/second_disk_message.h"
#include "tcd/core/disk/disk_heirs.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/reconcile/disk/vm_exports.h"
#include "tcd/reconcile/vm_orders_internal.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    DISK_NOTES_SIZE_MAX = DISK_NOTE_COUNT_MAX * 128, /* bytes of one DiskNotes */
    ERASE_AGAIN_MS = 5000,
    PROPOSE_AGAIN_MS = 1000,
    BATCH_NOTE_COUNT_MAX = 256,
};

struct disk_news *vm_disks_news(struct vm_orders *orders, const struct disk *disk)
{
    struct disk_news *news = table_find(&orders->disks, &disk->id);

    if (!news) {
        news = calloc(1, sizeof *news);
        ASSERT(news);
        news->disk = disk->id;
        table_insert(&orders->disks, news);
    }
    return news;
}

bool vm_disks_is_gone(const struct disk *disk)
{
    return disk_is_deleted(disk) && !disk->is_to_erase && disk->leftover_count == 0;
}

void vm_disks_clear(struct vm_orders *orders)
{
    struct disk_news *news;

    while ((news = table_first(&orders->disks))) {
        free(table_remove(&orders->disks, &news->disk));
    }
    agenda_clear(&orders->notes);
}

void vm_disks_propose(struct vm_orders *orders, const struct disk *disk, const struct node *node,
                      struct command *command)
{
    if (disk->is_data) {
        command->vm.disk_id = disk->id;
        command->vm.disk_generation = disk_generation(disk);
    }
    vm_orders_propose(orders, disk->vm, node, command);
}

/* --- to the node --- */

/* A command about disks: the VM or disk that it is addressed to, and what it says of them. */
struct disk_command {
    const struct digest *id;
    uint64_t generation, number;
    Tccp__VmAction action;
    unsigned joint_count;
    const struct disk *disk; /* NULL: none */
    struct second_disk_orders seconds;
    const struct image_store *store; /* NULL: none */
};

static enum status send_command(struct vm_orders *orders, const struct node *node,
                                const struct disk_command *command)
{
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;
    struct second_disk_orders_message seconds_room;
    struct disk_order_message room;
    struct disk_order order;
    Tccp__ImageStore store;

    message.store = command->store ? image_store_to_message(command->store, &store) : NULL;
    message.generation = command->generation;
    message.action = command->action;
    message.number = command->number;
    message.joint_count = command->joint_count;
    if (command->disk) {
        /* A stale copy is of no use for a rescue. */
        message.keep_files = command->disk->keeps_files && !leftover_on(command->disk, node->id);
        order = disk_order_of(command->disk);
        message.disk = disk_order_to_message(&order, &room);
    }
    message.n_second_disks = command->seconds.count;
    message.second_disks = second_disk_orders_to_message(&command->seconds, &seconds_room);
    return vm_orders_send_command(orders, command->id, node, &message);
}

enum status vm_disks_tell_all(struct vm_orders *orders, const struct vm *vm,
                              const struct node *node)
{
    /* A migration repeats this command for as long as it copies, and changes no label. */
    if (vm->state != VM_MIGRATING) {
        vm_labels_send(orders, vm, node);
    }
    return send_command(orders, node,
                        &(struct disk_command){.id = &vm->id,
                                               .generation = vm->generation,
                                               .action = TCCP__VM_ACTION__VM_ACTION_DISK,
                                               .disk = &vm->disk,
                                               .seconds = second_disk_orders_of(vm)});
}

void vm_disks_tell(struct vm_orders *orders, const struct disk *disk, const struct node *node,
                   Tccp__VmAction action, uint64_t number)
{
    vm_disks_tell_export(orders, disk, node, action, number, NULL);
}

void vm_disks_tell_export(struct vm_orders *orders, const struct disk *disk,
                          const struct node *node, Tccp__VmAction action, uint64_t number,
                          const struct image_store *store)
{
    struct disk_command command = {.id = &disk->vm->id,
                                   .generation = disk->vm->generation,
                                   .action = action,
                                   .number = number,
                                   .store = store};

    if (action == TCCP__VM_ACTION__VM_ACTION_SNAPSHOT) {
        command.joint_count = snapshot_joint_count(disk);
    }
    if (disk->is_data) {
        command.seconds.at[command.seconds.count++] = second_disk_order_of(disk);
    } else {
        command.disk = disk;
    }
    (void)send_command(orders, node, &command);
}

static struct erasure_news *erasure_of(struct vm_orders *orders, const struct disk *disk,
                                       const struct node *node)
{
    const struct disk_leftover *leftover = leftover_on(disk, node->id);

    return &vm_disks_news(orders, disk)
                ->erasures[leftover ? leftover - disk->leftovers : DISK_LEFTOVER_COUNT_MAX];
}

void vm_disks_erase(struct vm_orders *orders, const struct disk *disk, const struct node *node)
{
    if (node_link_reaches(&orders->config.nodes, node->registration.id) &&
        vm_orders_is_due_for(orders, disk_generation(disk), &erasure_of(orders, disk, node)->told,
                             node->id, ERASE_AGAIN_MS)) {
        vm_exports_collect(orders, disk, node);
        (void)send_command(orders, node,
                           &(struct disk_command){.id = &disk->id,
                                                  .generation = disk_generation(disk),
                                                  .action = TCCP__VM_ACTION__VM_ACTION_ERASE,
                                                  .disk = disk});
    }
}

static void erase_detached(struct vm_orders *orders, const struct disk *disk)
{
    struct pending pending[PENDING_COUNT_MAX];
    const size_t count = pending_of_detached(vm_orders_registry(orders), disk, pending);

    for (size_t i = 0; i < count; i++) {
        vm_disks_erase(orders, disk, pending[i].node);
    }
}

/* --- nodes that were replaced --- */

static void inherit(struct vm_orders *orders, const struct disk *disk)
{
    const struct node *heir = disk_heir(vm_orders_registry(orders), disk);

    if (heir &&
        vm_orders_is_due(orders, &vm_disks_news(orders, disk)->inherited_ms, PROPOSE_AGAIN_MS)) {
        struct command command = {.kind = COMMAND_DISK_INHERITED, .vm = {.disk_id = disk->id}};

        registry_rest_on_node(heir, &command.rests);
        consensus_propose(orders->config.consensus, &command, vm_orders_ignore_outcome, NULL);
    }
}

void vm_disks_look(struct vm_orders *orders, const struct digest *id)
{
    const struct registry *registry = vm_orders_registry(orders);
    const struct disk *disk = registry_disk(registry, id);

    if (!disk || vm_disks_is_gone(disk)) {
        free(table_remove(&orders->disks, id));
        return;
    }
    if (!disk->vm) {
        erase_detached(orders, disk);
    }
    if (registry_has_former_nodes(registry)) {
        inherit(orders, disk);
    }
}

/* --- reports --- */

const struct disk *vm_disks_named(const struct vm *vm, const Tccp__VmReport *report)
{
    struct digest id = {{0}};

    return report->disk_id.len == 0 ||
                   digest_of_view(protobuf_view(report->disk_id), &id) == STATUS_OK
               ? vm_disk_by_id(vm, &id)
               : NULL;
}

static void take_start(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                       const Tccp__VmReport *report)
{
    struct command opened = {.kind = COMMAND_DISKS_OPENED};
    struct command failed = {
        .kind = COMMAND_VM_STOPPED,
        .vm = {.cause = STOP_FAILED,
               .detail = "its node opened another disk than the one that is remembered"},
    };

    if (disk_state_of_message(report->disk, &opened.vm.disk) &&
        second_disk_states_of_message(report->second_disks, report->n_second_disks,
                                      &opened.vm.seconds) &&
        disks_may_open_as(vm, &opened)) {
        vm_orders_propose(orders, vm, node, &opened);
        return;
    }
    /* Else its key would go there again and again. */
    vm_orders_command(orders, &vm->id, vm->generation, node, TCCP__VM_ACTION__VM_ACTION_DESTROY);
    vm_orders_propose(orders, vm, node, &failed);
}

static bool answers_attachment(const struct disk *disk, const struct node *node,
                               const Tccp__VmReport *report)
{
    return disk->vm->owner.registration == node->registration.id &&
           second_disk_awaits(disk, report->number);
}

/* What is not waited for is said again whenever the order comes again. */
void vm_disks_opened(struct vm_orders *orders, const struct disk *disk, const struct node *node,
                     const Tccp__VmReport *report)
{
    struct command opened = {.kind = COMMAND_DISKS_OPENED};
    const struct vm *vm = disk->vm;

    if (!disk->is_data) {
        if (disk->is_opening && vm->state == VM_LAUNCHING &&
            vm->owner.registration == node->registration.id) {
            take_start(orders, vm, node, report);
        }
    } else if (!disk_state_of_message(report->disk, &opened.vm.disk) ||
               !disk_may_open_as(disk, &opened.vm.disk)) {
        vm_disks_not_attached(orders, disk, node, report,
                              "its node opened another disk than the one that is remembered");
    } else if (answers_attachment(disk, node, report)) {
        vm_disks_propose(orders, disk, node, &opened);
    }
}

void vm_disks_not_attached(struct vm_orders *orders, const struct disk *disk,
                           const struct node *node, const Tccp__VmReport *report,
                           const char *detail)
{
    struct command command = {.kind = COMMAND_ATTACH_FAILED};

    if (answers_attachment(disk, node, report)) {
        (void)snprintf(command.vm.detail, sizeof command.vm.detail, "%s", detail);
        vm_disks_propose(orders, disk, node, &command);
    }
}

void vm_disks_erased(struct vm_orders *orders, const struct disk *disk, const struct node *node)
{
    struct command command = {
        .kind = COMMAND_SECOND_DISK_ERASED,
        .vm = {.disk_id = disk->id, .disk_generation = disk_generation(disk)}};

    if (!(disk->is_to_erase || leftover_on(disk, node->id)) ||
        !vm_orders_is_due_for(orders, disk_generation(disk),
                              &erasure_of(orders, disk, node)->decided, node->id,
                              PROPOSE_AGAIN_MS)) {
        return;
    }
    if (disk->is_data) {
        registry_rest_on_node(node, &command.rests);
        consensus_propose(orders->config.consensus, &command, vm_orders_ignore_outcome, NULL);
    } else {
        vm_orders_propose(orders, disk->vm, node, &(struct command){.kind = COMMAND_DISK_ERASED});
    }
}

/* A state that is none does not cost the report. */
void vm_disks_take_end(const struct vm *vm, const Tccp__VmReport *report, struct command *command)
{
    const struct disk *refused = vm_disks_named(vm, report);

    if (!vm_disk_lasts(vm)) {
        return;
    }
    (void)disk_state_of_message(report->disk, &command->vm.disk);
    if (vm_data_disk_count(vm) > 0) {
        (void)second_disk_states_of_message(report->second_disks, report->n_second_disks,
                                            &command->vm.seconds);
    }
    if (refused && disk_state_of_message(report->found, &command->vm.found) && refused->is_data) {
        command->vm.disk_id = refused->id;
    }
}

/* --- notes --- */

/* One for each disk is kept, so a node fills no more memory, and no more of the log, by saying
 * more.
 */
static void take_note(struct vm_orders *orders, const struct node *node,
                      const Tccp__DiskNote *message)
{
    struct disk_note note = {.registration = node->registration.id};

    if (digest_of_view(protobuf_view(message->vm), &note.disk) == STATUS_OK &&
        disk_state_of_message(message->state, &note.state) &&
        disk_check_note(vm_orders_registry(orders), &note) == REFUSAL_NONE) {
        struct disk_news *news =
            vm_disks_news(orders, registry_disk(vm_orders_registry(orders), &note.disk));

        news->note = note;
        agenda_add(&orders->notes, &note.disk, orders->now_ms);
    }
}

void vm_orders_disk_notes(struct vm_orders *orders, const struct node *node, struct view message)
{
    Tccp__DiskNotes *notes = (Tccp__DiskNotes *)protobuf_unpack(&tccp__disk_notes__descriptor,
                                                                message, DISK_NOTES_SIZE_MAX);

    if (notes && notes->n_notes <= DISK_NOTE_COUNT_MAX) {
        for (size_t i = 0; i < notes->n_notes; i++) {
            take_note(orders, node, notes->notes[i]);
        }
    } else {
        log_event(LOG_NOTICE, "disk-notes-ignored", "node=%s", node->name.text);
    }
    if (notes) {
        tccp__disk_notes__free_unpacked(notes, NULL);
    }
}

struct note_batch {
    struct vm_orders *orders;
    unsigned count;
    struct disk_note notes[BATCH_NOTE_COUNT_MAX];
};

static void notes_decided(void *argument, enum status status, const struct outcome *outcome)
{
    struct note_batch *batch = argument;
    struct vm_orders *orders = batch->orders;
    const bool is_applied = status == STATUS_OK && outcome->verdict == REFUSAL_NONE;

    for (unsigned i = 0; !is_applied && i < batch->count; i++) {
        agenda_add(&orders->notes, &batch->notes[i].disk, orders->now_ms + PROPOSE_AGAIN_MS);
    }
    free(batch);
    orders->is_noting = false;
    if (is_applied) {
        vm_disks_tick(orders);
    }
}

/* A note is kept until the state has it, or has no use for it. Every member applies a batch without
 * a break, so batches are small, and each waits for the previous one. */
void vm_disks_tick(struct vm_orders *orders)
{
    const struct agenda_pass pass = agenda_begin(&orders->notes, orders->now_ms);
    struct note_batch *batch = NULL;
    struct digest id;

    for (unsigned i = 0;
         i < BATCH_NOTE_COUNT_MAX && !orders->is_noting && agenda_pop(&orders->notes, pass, &id);
         i++) {
        const struct disk_news *news = table_find(&orders->disks, &id);

        if (news && disk_check_note(vm_orders_registry(orders), &news->note) == REFUSAL_NONE) {
            batch = batch ?: calloc(1, sizeof *batch);
            ASSERT(batch);
            batch->notes[batch->count++] = news->note;
        }
    }
    if (batch) {
        struct command command = {.kind = COMMAND_DISKS_NOTED,
                                  .disks_noted = {.count = batch->count, .items = batch->notes}};

        batch->orders = orders;
        orders->is_noting = true;
        consensus_propose(orders->config.consensus, &command, notes_decided, batch);
    }
}

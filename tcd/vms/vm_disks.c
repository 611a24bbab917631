/*
 * Disks that last, as the leader deals with them: what nodes are told of them, and what they say
 * (tcd/core/disks.h). See vm_orders.h.
 */
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/protocol/disk_message.h"
#include "tcd/core/disk_moves.h"
#include "tcd/core/disks.h"
#include "tcd/nodes/node_server.h"
#include "tcd/state/proposals.h"
#include "tcd/vms/vm_orders_internal.h"

#include <stdlib.h>

enum {
    DISK_NOTES_SIZE_MAX = DISK_NOTE_COUNT_MAX * 128, /* bytes of one DiskNotes */
    ERASE_AGAIN_MS = 5000,
    PROPOSE_AGAIN_MS = 1000,
};

/* --- to the node --- */

enum status vm_disks_tell(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                          Tccp__VmAction action, uint64_t number)
{
    const struct disk_order order = disk_order_of(vm);
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;
    struct disk_order_message room;

    message.generation = vm->generation;
    message.action = action;
    message.number = number;
    message.disk = disk_order_to_message(&order, &room);
    return vm_orders_send_command(orders, &vm->id, node, &message);
}

static struct erasure_news *erasure_of(struct vm_orders *orders, const struct vm *vm,
                                       const struct node *node)
{
    const struct disk_leftover *leftover = leftover_on(&vm->disk, node->id);

    return &vm_orders_state(orders, &vm->id)
                ->disk.erasures[leftover ? leftover - vm->disk.leftovers : DISK_LEFTOVER_COUNT_MAX];
}

void vm_disks_erase(struct vm_orders *orders, const struct vm *vm, const struct node *node)
{
    if (node_server_reaches(orders->tcd->node_server, node->registration.id) &&
        vm_orders_is_due_for(orders, vm, &erasure_of(orders, vm, node)->told, node->id,
                             ERASE_AGAIN_MS)) {
        (void)vm_disks_tell(orders, vm, node, TCCP__VM_ACTION__VM_ACTION_ERASE, 0);
    }
}

/* --- reports --- */

void vm_disks_opened(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                     const Tccp__VmReport *report)
{
    struct command opened = {.kind = COMMAND_DISKS_OPENED};
    struct command failed = {
        .kind = COMMAND_VM_STOPPED,
        .vm = {.cause = STOP_FAILED,
               .detail = "its node opened another disk than the one that is remembered"},
    };

    if (!vm->disk.is_opening || vm->state != VM_LAUNCHING ||
        vm->owner.registration != node->registration.id) {
        return; /* It is said again whenever the order comes again. */
    }
    if (disk_state_of_message(report->disk, &opened.vm.disk) &&
        disk_may_open_as(vm, &opened.vm.disk)) {
        vm_orders_propose(orders, vm, node, &opened);
        return;
    }
    /* Else its key would go there again and again. */
    vm_orders_command(orders, &vm->id, vm->generation, node, TCCP__VM_ACTION__VM_ACTION_DESTROY);
    vm_orders_propose(orders, vm, node, &failed);
}

void vm_disks_erased(struct vm_orders *orders, const struct vm *vm, const struct node *node)
{
    if ((vm->disk.is_to_erase || leftover_on(&vm->disk, node->id)) &&
        vm_orders_is_due_for(orders, vm, &erasure_of(orders, vm, node)->decided, node->id,
                             PROPOSE_AGAIN_MS)) {
        vm_orders_propose(orders, vm, node, &(struct command){.kind = COMMAND_DISK_ERASED});
    }
}

/* A state that is none does not cost the report. */
void vm_disks_take_end(const struct vm *vm, const Tccp__VmReport *report, struct command *command)
{
    if (vm_disk_lasts(vm)) {
        (void)disk_state_of_message(report->disk, &command->vm.disk);
        (void)disk_state_of_message(report->found, &command->vm.found);
    }
}

/* --- notes --- */

/* One for each VM is kept, so a node fills no more memory, and no more of the log, by saying more.
 */
static void take_note(struct vm_orders *orders, const struct node *node,
                      const Tccp__DiskNote *message)
{
    struct disk_note note = {.registration = node->registration.id};

    if (digest_of_view(protobuf_view(message->vm), &note.vm) == STATUS_OK &&
        disk_state_of_message(message->state, &note.state) &&
        disk_check_note(tcd_registry(orders->tcd), &note) == REFUSAL_NONE) {
        struct disk_news *news = &vm_orders_state(orders, &note.vm)->disk;

        news->note = note;
        news->noted_ms = 0;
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

/* A note is kept until the state has it, or has no use for it. */
static bool note_is_due(const struct vm_orders *orders, struct disk_news *news)
{
    if (news->note.registration != 0 &&
        disk_check_note(tcd_registry(orders->tcd), &news->note) != REFUSAL_NONE) {
        news->note = (struct disk_note){0};
    }
    return news->note.registration != 0 &&
           vm_orders_is_due(orders, &news->noted_ms, PROPOSE_AGAIN_MS);
}

static void propose_notes(struct vm_orders *orders, struct command *batch)
{
    if (batch->disks_noted.count > 0) {
        propose(orders->tcd->replica, batch, vm_orders_ignore_outcome, NULL);
        batch->disks_noted.count = 0;
    }
}

void vm_disks_tick(struct vm_orders *orders)
{
    struct command batch = {.kind = COMMAND_DISKS_NOTED};
    struct order_state *state;
    size_t cursor = 0;

    while ((state = table_next(&orders->table, &cursor))) {
        if (!note_is_due(orders, &state->disk)) {
            continue;
        }
        if (!batch.disks_noted.items) {
            batch.disks_noted.items =
                reallocarray(NULL, CORE_DISK_NOTE_COUNT_MAX, sizeof state->disk.note);
            ASSERT(batch.disks_noted.items);
        }
        batch.disks_noted.items[batch.disks_noted.count++] = state->disk.note;
        if (batch.disks_noted.count == CORE_DISK_NOTE_COUNT_MAX) {
            propose_notes(orders, &batch);
        }
    }
    propose_notes(orders, &batch);
    free(batch.disks_noted.items);
}

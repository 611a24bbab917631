/* The envelope of what nodes and the coordinator say to each other, the refusal that can stand in
 * the place of any answer, the announcement that makes a coordinator give away memory, and what
 * is said of disks that last. */
#include "lib/protocol/disk/second_disk_message.h"
#include "lib/protocol/disk/stored_copy.h"
#include "lib/protocol/registration/evidence_transfer.h"
#include "lib/protocol/wire/node_message.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void announcement(struct view payload, Tccp__NodeMessageKind kind)
{
    struct evidence_announcement read;
    struct refusal refusal = {0};
    enum status status = evidence_read_announcement(payload, kind, &read, &refusal);

    ASSERT(status == STATUS_OK || (status == STATUS_REFUSED && refusal.code != REFUSAL_NONE));
    ASSERT(status != STATUS_OK || (read.kind == kind && !evidence_is_direct((size_t)read.size) &&
                                   read.size <= EVIDENCE_MESSAGE_SIZE_MAX));
}

/* What is taken is taken again as it is written. */
static void disk_state(const Tccp__DiskState *message)
{
    struct disk_state state, again;
    Tccp__DiskState room;

    if (disk_state_of_message(message, &state)) {
        ASSERT(disk_state_of_message(disk_state_to_message(&state, &room), &again));
        ASSERT(again.sequence == state.sequence && digest_equal(&again.chain, &state.chain));
    }
}

static void disk_notes(struct view payload)
{
    Tccp__DiskNotes *notes = tccp__disk_notes__unpack(NULL, payload.size, payload.data);

    for (size_t i = 0; notes && i < notes->n_notes; i++) {
        disk_state(notes->notes[i]->state);
    }
    tccp__disk_notes__free_unpacked(notes, NULL);
}

static void vm_report(struct view payload)
{
    Tccp__VmReport *report = tccp__vm_report__unpack(NULL, payload.size, payload.data);
    struct second_disk_states seconds;

    if (report &&
        second_disk_states_of_message(report->second_disks, report->n_second_disks, &seconds)) {
        for (unsigned i = 0; i < seconds.count; i++) {
            ASSERT(second_disk_state_of(&seconds, &seconds.at[i].id) == &seconds.at[i].state);
        }
    }
    if (report) {
        disk_state(report->disk);
        disk_state(report->found);
    }
    tccp__vm_report__free_unpacked(report, NULL);
}

static void vm_command(struct view payload)
{
    Tccp__VmCommand *command = tccp__vm_command__unpack(NULL, payload.size, payload.data);
    struct second_disk_orders seconds;
    struct disk_order order;

    if (command &&
        second_disk_orders_of_message(command->second_disks, command->n_second_disks, &seconds)) {
        for (unsigned i = 0; i < seconds.count; i++) {
            ASSERT(seconds.at[i].slot > i && seconds.at[i].slot < DISK_SLOT_COUNT);
            ASSERT(second_disk_name_is_valid(seconds.at[i].name));
        }
    }
    if (command && disk_order_of_message(command->disk, &order)) {
        ASSERT(disk_size_is_good(order.size) && !strchr(order.storage, '/'));
    }
    tccp__vm_command__free_unpacked(command, NULL);
}

static void copy_reply(struct view payload)
{
    Tccp__CopyReply *reply = (Tccp__CopyReply *)protobuf_unpack(&tccp__copy_reply__descriptor,
                                                                payload, NODE_FRAME_SIZE_MAX);
    struct stored_copy copy;

    for (size_t i = 0; reply && i < reply->n_copies; i++) {
        if (stored_copy_decode(reply->copies[i], &copy)) {
            ASSERT(strcmp(copy.vm_name, reply->copies[i]->vm_name) == 0);
        }
    }
    tccp__copy_reply__free_unpacked(reply, NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    Tccp__NodeMessage *message = node_message_unpack((struct view){data, size});
    struct refusal refusal;

    if (!message) {
        return 0;
    }
    if (message->kind == TCCP__NODE_MESSAGE_KIND__REFUSED) {
        refusal = node_message_read_refused(protobuf_view(message->payload));
        ASSERT(refusal.code < REFUSAL_CODE_COUNT);
        ASSERT(strnlen(refusal.detail, sizeof refusal.detail) < sizeof refusal.detail);
    }
    if (message->kind == TCCP__NODE_MESSAGE_KIND__EVIDENCE_ANNOUNCE) {
        announcement(protobuf_view(message->payload), TCCP__NODE_MESSAGE_KIND__REGISTER_EVIDENCE);
        announcement(protobuf_view(message->payload), TCCP__NODE_MESSAGE_KIND__RENEW_EVIDENCE);
    }
    if (message->kind == TCCP__NODE_MESSAGE_KIND__DISK_NOTES) {
        disk_notes(protobuf_view(message->payload));
    } else if (message->kind == TCCP__NODE_MESSAGE_KIND__COPY_REPLY) {
        copy_reply(protobuf_view(message->payload));
    } else if (message->kind == TCCP__NODE_MESSAGE_KIND__VM_REPORT) {
        vm_report(protobuf_view(message->payload));
    } else if (message->kind == TCCP__NODE_MESSAGE_KIND__VM_COMMAND) {
        vm_command(protobuf_view(message->payload));
    }
    node_message_free(message);
    return 0;
}

/* What concerns all of a node's lasting disks: where they lie, how far they have come, and what the
 * coordinator wants done with them. */
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/protocol/disk/second_disk_message.h"
#include "lib/transport/timer.h"
#include "nodeagent/vm/vm_disk.h"

#include <stdlib.h>
#include <string.h>

enum {
    GATHER_MS = 100, /* stores that answer within it share a message, and a commit */
    NOTES_SIZE_MAX = DISK_NOTE_COUNT_MAX * 128, /* bytes */
};

const char *vms_disk_folder(const struct vms *vms, const char *storage)
{
    const struct vms_config *config = &vms->config;

    if (!storage[0]) {
        return config->disk_folder;
    }
    return strcmp(storage, config->storage_name) == 0 ? config->shared_folder : NULL;
}

/* By a VM that is not over. */
static bool is_held(const struct vms *vms, const struct digest *disk)
{
    const struct vm_entry *entry;
    size_t cursor = 0;

    while ((entry = table_next(&vms->table, &cursor))) {
        if (entry->record.state != RECORD_OVER && entry_find_disk(entry, disk)) {
            return true;
        }
    }
    return false;
}

bool vms_free_disk(struct vms *vms, const struct digest *disk)
{
    return !is_held(vms, disk) && !vms_cancel_disk_task(vms, disk);
}

/* --- notes --- */

struct notes_message {
    Tccp__DiskNote notes[DISK_NOTE_COUNT_MAX], *list[DISK_NOTE_COUNT_MAX];
    Tccp__DiskState states[DISK_NOTE_COUNT_MAX];
};

static bool is_news(const struct entry_disk *disk)
{
    return disk->noted.writer != 0 &&
           (disk->noted.writer != disk->told.writer || disk->noted.sequence != disk->told.sequence);
}

/* False: there is no room for all of them. */
static bool notes_add(struct vm_entry *entry, struct notes_message *room, size_t *count)
{
    for (struct entry_disk *disk = entry_first_disk(entry); disk; disk = disk->next) {
        if (!is_news(disk)) {
            continue;
        }
        if (*count == DISK_NOTE_COUNT_MAX) {
            return false;
        }
        disk->told = disk->noted;
        tccp__disk_note__init(&room->notes[*count]);
        room->notes[*count].vm = protobuf_data(digest_view(&disk->id));
        room->notes[*count].state = disk_state_to_message(&disk->told, &room->states[*count]);
        room->list[*count] = &room->notes[*count];
        ++*count;
    }
    return true;
}

void vms_send_notes(void *argument)
{
    struct vms *vms = argument;
    Tccp__DiskNotes message = TCCP__DISK_NOTES__INIT;
    struct notes_message *room = malloc(sizeof *room);
    OWN(bytes) struct bytes bytes = {0};
    struct vm_entry *entry;
    size_t cursor = 0;

    ASSERT(room);
    vms->gathers_notes = false;
    while ((entry = table_next(&vms->table, &cursor))) {
        if (record_survives(&entry->record) && !notes_add(entry, room, &message.n_notes)) {
            timer_start(vms->notes_timer, 0);
            break;
        }
    }
    message.notes = room->list;
    if (message.n_notes > 0 && protobuf_pack(&message.base, NOTES_SIZE_MAX, &bytes) == STATUS_OK) {
        uplink_send(&vms->uplink, TCCP__NODE_MESSAGE_KIND__DISK_NOTES, bytes_view(&bytes));
    }
    free(room);
}

static void on_noted(void *argument, const struct disk_answer *answer)
{
    struct entry_disk *disk = argument;
    struct vms *vms = disk->entry->vms;

    disk->asks_state = false;
    if (answer->status != STATUS_OK || answer->state.closed) {
        return;
    }
    disk->noted = answer->state;
    if (is_news(disk) && !vms->gathers_notes) {
        vms->gathers_notes = true;
        timer_start(vms->notes_timer, GATHER_MS);
    }
}

void vms_note_disks(struct vm_entry *entry, bool is_new_connection)
{
    if (!record_survives(&entry->record)) {
        return;
    }
    for (struct entry_disk *disk = entry_first_disk(entry); disk; disk = disk->next) {
        if (is_new_connection) {
            disk->told = (struct disk_state){0};
        }
        if (disk->store && !disk->asks_state) {
            disk->asks_state = true;
            disk_client_note(disk->store, on_noted, disk);
        }
    }
}

/* --- commands --- */

/* VM_ACTION_DISK names all of a VM's disks, any other command one. */
static bool task_read(const Tccp__VmCommand *command, struct disk_task *task,
                      struct second_disk_orders *seconds)
{
    if (!second_disk_orders_of_message(command->second_disks, command->n_second_disks, seconds)) {
        return false;
    }
    if (command->action == TCCP__VM_ACTION__VM_ACTION_DISK || seconds->count == 0) {
        task->place.disk = task->vm;
        return disk_order_of_message(command->disk, &task->order);
    }
    task->place.disk = seconds->at[0].id;
    task->order = seconds->at[0].order;
    return seconds->count == 1 && !command->disk &&
           command->action != TCCP__VM_ACTION__VM_ACTION_ERASE;
}

/* entry: the VM, where it is here. A second disk is erased under its own id, without a VM. */
static void erase(struct vms *vms, struct vm_entry *entry, const struct disk_task *task)
{
    vms_unexport(vms, &task->place.disk, 1, UINT64_MAX, NULL);
    if (entry) {
        entry_end(entry, RECORD_NO_OUTCOME, "its files are to be erased");
    } else if (!is_held(vms, &task->place.disk)) {
        vms_do_disk_task(vms, DISK_TASK_ERASE, task);
    }
}

void vms_take_disk_command(struct vms *vms, const struct digest *vm, const Tccp__VmCommand *command)
{
    struct vm_entry *entry = table_find(&vms->table, vm);
    const bool is_here = entry && entry->record.state != RECORD_OVER;
    struct disk_task task = {.vm = *vm,
                             .generation = command->generation,
                             .number = command->number,
                             .joint_count = command->joint_count};
    const struct digest *id = &task.place.disk;
    struct second_disk_orders seconds;
    struct entry_disk *disk;

    if (!task_read(command, &task, &seconds)) {
        log_event(LOG_WARNING, "command-malformed", "vm=%s", hex_short(digest_view(vm)).text);
        return;
    }
    if (entry && entry->record.generation > command->generation) {
        return;
    }
    task.place.folder = vms_disk_folder(vms, task.order.storage);
    disk = is_here ? entry_find_disk(entry, id) : NULL;
    if (command->action == TCCP__VM_ACTION__VM_ACTION_DISK) {
        if (is_here && entry->record.state != RECORD_ENDING) {
            entry_disks_command(entry, command->generation, &task.order, &seconds);
        }
    } else if (command->action == TCCP__VM_ACTION__VM_ACTION_LABEL) {
        vms_store_label(vms, &task, protobuf_view(command->label));
    } else if (command->store) {
        vms_store_export(vms, &task, command);
    } else if (command->action == TCCP__VM_ACTION__VM_ACTION_EXPORT) {
        vms_export(vms, &task);
    } else if (command->action == TCCP__VM_ACTION__VM_ACTION_UNEXPORT) {
        vms_unexport(vms, id, task.number, task.number, NULL);
    } else if (command->action == TCCP__VM_ACTION__VM_ACTION_TIDY) {
        vms_unexport(vms, id, 1, task.number > 0 ? task.number - 1 : 0, &task.order);
        if (disk) {
            disk_snapshot_drop(disk, task.number);
        }
        vms_do_disk_task(vms, DISK_TASK_TIDY, &task);
    } else if (command->action == TCCP__VM_ACTION__VM_ACTION_ERASE) {
        erase(vms, is_here ? entry : NULL, &task);
    } else if (task.number != 0 && disk) {
        disk_snapshot_take(disk, &task);
    } else if (task.number != 0 && !is_here && !is_held(vms, id)) {
        vms_do_disk_task(vms, DISK_TASK_SNAPSHOT, &task);
    }
}

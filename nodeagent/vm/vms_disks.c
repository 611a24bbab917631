/* What concerns all of a node's lasting disks: where they lie, how far they have come, and what the
 * coordinator wants done with them. */
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/net/timer.h"
#include "lib/protocol/disk_message.h"
#include "nodeagent/vm/vms_internal.h"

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

/* --- notes --- */

struct notes_message {
    Tccp__DiskNote notes[DISK_NOTE_COUNT_MAX], *list[DISK_NOTE_COUNT_MAX];
    Tccp__DiskState states[DISK_NOTE_COUNT_MAX];
};

static bool is_news(const struct entry_disk *disk)
{
    return disk && disk->noted.writer != 0 &&
           (disk->noted.writer != disk->told.writer || disk->noted.sequence != disk->told.sequence);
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
        const size_t i = message.n_notes;

        if (!is_news(entry->disk) || !record_survives(&entry->record)) {
            continue;
        }
        if (i == DISK_NOTE_COUNT_MAX) {
            timer_start(vms->notes_timer, 0);
            break;
        }
        entry->disk->told = entry->disk->noted;
        tccp__disk_note__init(&room->notes[i]);
        room->notes[i].vm = protobuf_data(digest_view(&entry->record.vm));
        room->notes[i].state = disk_state_to_message(&entry->disk->told, &room->states[i]);
        room->list[message.n_notes++] = &room->notes[i];
    }
    message.notes = room->list;
    if (message.n_notes > 0 && protobuf_pack(&message.base, NOTES_SIZE_MAX, &bytes) == STATUS_OK) {
        vms_send(vms, TCCP__NODE_MESSAGE_KIND__DISK_NOTES, bytes_view(&bytes));
    }
    free(room);
}

static void on_noted(void *argument, const struct disk_answer *answer)
{
    struct vm_entry *entry = argument;
    struct vms *vms = entry->vms;

    entry->disk->asks_state = false;
    if (answer->status != STATUS_OK || answer->state.closed) {
        return;
    }
    entry->disk->noted = answer->state;
    if (is_news(entry->disk) && !vms->gathers_notes) {
        vms->gathers_notes = true;
        timer_start(vms->notes_timer, GATHER_MS);
    }
}

void vms_note_disk(struct vm_entry *entry, bool is_new_connection)
{
    struct entry_disk *disk = entry->disk;

    if (!disk || !disk->store || !record_survives(&entry->record)) {
        return;
    }
    if (is_new_connection) {
        disk->told = (struct disk_state){0};
    }
    if (!disk->asks_state) {
        disk->asks_state = true;
        disk_client_note(disk->store, on_noted, entry);
    }
}

/* --- commands --- */

void vms_take_disk_command(struct vms *vms, const struct digest *vm, const Tccp__VmCommand *command)
{
    struct vm_entry *entry = table_find(&vms->table, vm);
    const bool is_here = entry && entry->record.state != RECORD_OVER;
    struct disk_task task = {
        .place.vm = *vm, .generation = command->generation, .number = command->number};

    if (!disk_order_of_message(command->disk, &task.order)) {
        log_event(LOG_WARNING, "command-malformed", "vm=%s", hex_short(digest_view(vm)).text);
        return;
    }
    if (entry && entry->record.generation > command->generation) {
        return;
    }
    task.place.folder = vms_disk_folder(vms, task.order.storage);
    if (command->action == TCCP__VM_ACTION__VM_ACTION_DISK) {
        if (is_here && entry->record.state != RECORD_ENDING) {
            entry_disk_command(entry, command->generation, &task.order);
        }
    } else if (command->action == TCCP__VM_ACTION__VM_ACTION_EXPORT) {
        vms_export(vms, &task);
    } else if (command->action == TCCP__VM_ACTION__VM_ACTION_UNEXPORT) {
        vms_unexport(vms, vm, task.number, task.number, NULL);
    } else if (command->action == TCCP__VM_ACTION__VM_ACTION_TIDY) {
        vms_unexport(vms, vm, 1, task.number > 0 ? task.number - 1 : 0, &task.order);
        if (is_here) {
            entry_snapshot_drop(entry, task.number);
        }
        vms_do_disk_task(vms, DISK_TASK_TIDY, &task);
    } else if (command->action == TCCP__VM_ACTION__VM_ACTION_ERASE) {
        vms_unexport(vms, vm, 1, UINT64_MAX, NULL);
        if (is_here) {
            entry_end(entry, RECORD_NO_OUTCOME, "its files are to be erased");
        } else {
            vms_do_disk_task(vms, DISK_TASK_ERASE, &task);
        }
    } else if (task.number != 0 && is_here) {
        entry_snapshot_take(entry, &task);
    } else if (task.number != 0) {
        vms_do_disk_task(vms, DISK_TASK_SNAPSHOT, &task);
    }
}

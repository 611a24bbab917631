/* What the coordinator is told of this node's VMs. */
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/protocol/disk/second_disk_message.h"
#include "nodeagent/host/resources.h"
#include "nodeagent/vm/vm_disk.h"

#include <stdio.h>
#include <stdlib.h>

enum { INVENTORY_SIZE_MAX = 1 << 20 }; /* bytes */

struct disks_message {
    Tccp__DiskState first, found;
    struct second_disk_states seconds;
    struct second_disk_states_message room;
};

/* NULL: no state of the disk belongs to the event. */
static const struct disk_state *state_for(const struct entry_disk *disk, Tccp__VmEvent event)
{
    if (event == TCCP__VM_EVENT__VM_EVENT_DISK_OPENED) {
        return &disk->opened;
    }
    return disk->last.closed && (event == TCCP__VM_EVENT__VM_EVENT_FAILED ||
                                 event == TCCP__VM_EVENT__VM_EVENT_ENDED)
               ? &disk->last
               : NULL;
}

static void disks_add(const struct vm_entry *entry, uint64_t generation, Tccp__VmReport *message,
                      struct disks_message *room)
{
    const bool has_failed =
        message->event == TCCP__VM_EVENT__VM_EVENT_FAILED && generation == entry->record.generation;

    room->seconds.count = 0;
    for (const struct entry_disk *disk = entry_first_disk(entry); disk; disk = disk->next) {
        const struct disk_state *state = state_for(disk, message->event);

        if (state && disk_is_second(disk)) {
            room->seconds.at[room->seconds.count++] = (struct second_disk_state){disk->id, *state};
        } else if (state) {
            message->disk = disk_state_to_message(state, &room->first);
        }
        if (has_failed && disk->found.closed) {
            message->found = disk_state_to_message(&disk->found, &room->found);
            if (disk_is_second(disk)) {
                message->disk_id = protobuf_data(digest_view(&disk->id));
            }
        }
    }
    message->second_disks = second_disk_states_to_message(&room->seconds, &room->room);
    message->n_second_disks = room->seconds.count;
}

static void send_event(struct vms *vms, const struct digest *vm, uint64_t generation,
                       Tccp__VmEvent event, const char *detail)
{
    const struct vm_entry *entry = table_find(&vms->table, vm);
    Tccp__VmReport message = TCCP__VM_REPORT__INIT;
    struct disks_message disks;

    message.event = event;
    message.detail = protobuf_string(detail);
    if (entry && entry->guest) {
        message.last_words = protobuf_data(bytes_view(&entry->guest->last_words));
    }
    if (entry && entry->disks) {
        disks_add(entry, generation, &message, &disks);
    }
    uplink_report(&vms->uplink, vm, generation, &message);
}

void vms_report(struct vms *vms, const struct digest *vm, uint64_t generation,
                enum record_outcome outcome, const char *detail)
{
    static const Tccp__VmEvent events[] = {
        [RECORD_NO_OUTCOME] = TCCP__VM_EVENT__VM_EVENT_UNSPECIFIED,
        [RECORD_ENDED] = TCCP__VM_EVENT__VM_EVENT_ENDED,
        [RECORD_FAILED] = TCCP__VM_EVENT__VM_EVENT_FAILED,
        [RECORD_DESTROYED] = TCCP__VM_EVENT__VM_EVENT_DESTROYED,
        [RECORD_NOT_MOVED] = TCCP__VM_EVENT__VM_EVENT_MIGRATION_FAILED,
    };

    send_event(vms, vm, generation, events[outcome], detail);
}

void vms_tell_paused(struct vm_entry *entry)
{
    send_event(entry->vms, &entry->record.vm, entry->record.generation,
               TCCP__VM_EVENT__VM_EVENT_PAUSED, "");
}

void vms_tell_opened(struct vm_entry *entry)
{
    const struct entry_disks *disks = entry->disks;

    if (disks && entry_disks_are_stored(entry) && disks->order_generation == 0 &&
        entry->record.migration == 0 &&
        (entry->record.state == RECORD_ATTACHING || entry->record.state == RECORD_PREPARED)) {
        send_event(entry->vms, &entry->record.vm, entry->record.generation,
                   TCCP__VM_EVENT__VM_EVENT_DISK_OPENED, "");
    }
}

void vms_tell_task(struct vms *vms, const struct disk_task *task, Tccp__VmReport *report)
{
    report->number = task->number;
    if (!digest_equal(&task->place.disk, &task->vm)) {
        report->disk_id = protobuf_data(digest_view(&task->place.disk));
    }
    uplink_report(&vms->uplink, &task->vm, task->generation, report);
}

static void tell_opening(const struct entry_disk *disk, Tccp__VmReport *report)
{
    const struct vm_record *record = &disk->entry->record;

    report->disk_id = protobuf_data(digest_view(&disk->id));
    report->number = disk->opening;
    uplink_report(&disk->entry->vms->uplink, &record->vm, record->generation, report);
}

void vms_tell_attached(const struct entry_disk *disk)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    Tccp__DiskState state;

    report.event = TCCP__VM_EVENT__VM_EVENT_DISK_OPENED;
    report.disk = disk_state_to_message(&disk->opened, &state);
    tell_opening(disk, &report);
}

void vms_tell_not_attached(const struct entry_disk *disk, const char *why)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    report.event = TCCP__VM_EVENT__VM_EVENT_ATTACH_FAILED;
    report.detail = protobuf_string(why);
    tell_opening(disk, &report);
}

void vms_tell_copying(struct vms *vms, const struct disk_task *task, uint64_t copied_size,
                      uint64_t size)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    report.event = TCCP__VM_EVENT__VM_EVENT_DISK_COPYING;
    report.copied_size = copied_size;
    report.copy_size = size;
    vms_tell_task(vms, task, &report);
}

void vms_tell_no_snapshot(struct vms *vms, const struct disk_task *task, enum status status,
                          const struct refusal *refusal)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    char detail[RECORD_DETAIL_SIZE];

    (void)snprintf(detail, sizeof detail, "the disk cannot be copied: %.128s",
                   status == STATUS_REFUSED ? refusal->detail : status_text(status));
    log_event(LOG_WARNING, "snapshot-failed", "vm=%s detail=\"%s\"",
              hex_short(digest_view(&task->vm)).text, detail);
    report.event = TCCP__VM_EVENT__VM_EVENT_SNAPSHOT_FAILED;
    report.detail = detail;
    vms_tell_task(vms, task, &report);
}

struct second_statuses {
    Tccp__SecondDiskStatus messages[SECOND_DISK_COUNT_MAX], *list[SECOND_DISK_COUNT_MAX];
};

static void disk_statuses_add(const struct entry_disks *disks, Tccp__GuestStatus *message,
                              struct second_statuses *room)
{
    message->disk_size = disks->first.size;
    message->disk_problem = protobuf_string(disks->first.problem);
    message->second_disks = room->list;
    for (const struct entry_disk *disk = disks->first.next; disk; disk = disk->next) {
        if (disk->phase >= DISK_STORED) {
            Tccp__SecondDiskStatus *status = &room->messages[message->n_second_disks];

            tccp__second_disk_status__init(status);
            status->id = protobuf_data(digest_view(&disk->id));
            status->size = disk->size;
            status->problem = protobuf_string(disk->problem);
            room->list[message->n_second_disks++] = status;
        }
    }
}

void vms_tell_guest(struct vm_entry *entry)
{
    const struct entry_guest *guest = entry->guest;
    const struct guest_notes *notes = guest ? guest->notes : NULL;
    Tccp__GuestStatus message = TCCP__GUEST_STATUS__INIT;
    struct second_statuses statuses;
    OWN(bytes) struct bytes last_words = {0};
    OWN(bytes) struct bytes bytes = {0};

    if (!notes || !guest->is_ordered || !record_survives(&entry->record)) {
        return;
    }
    if (notes->panic_words_size <= sizeof notes->panic_words) {
        last_words =
            entry_last_words(entry, (struct view){notes->panic_words, notes->panic_words_size});
    }
    message.vm = protobuf_data(digest_view(&entry->record.vm));
    message.generation = entry->record.generation;
    message.allow_number = guest->allow_number;
    message.reboot_number = notes->reboot_done;
    message.panicked_at_s = notes->panicked_at_s;
    message.last_words = protobuf_data(bytes_view(&last_words));
    message.problem = protobuf_string(guest->problem);
    message.boot_condition = entry_boot_condition(entry);
    if (entry->disks) {
        disk_statuses_add(entry->disks, &message, &statuses);
    }
    if (protobuf_pack(&message.base, UPLINK_REPORT_SIZE_MAX, &bytes) == STATUS_OK) {
        uplink_send(&entry->vms->uplink, TCCP__NODE_MESSAGE_KIND__GUEST_STATUS, bytes_view(&bytes));
    }
}

static enum status send_launched(struct vm_entry *entry)
{
    struct vms *vms = entry->vms;
    struct registrant_identity identity;
    OWN(bytes) struct bytes bytes = {0};
    struct signer signer;

    TRY(uplink_identity(&vms->uplink, &identity));
    if (identity.registration_id != entry->launched.registration) {
        return STATUS_CONFLICT;
    }
    signer = signer_of_key(identity.tk_sign);
    TRY(launched_make(&entry->launched, &identity.scope, &signer, &bytes));
    uplink_send(&vms->uplink, TCCP__NODE_MESSAGE_KIND__LAUNCHED, bytes_view(&bytes));
    return STATUS_OK;
}

/* Which of the two the coordinator waits for, if for any, only it knows; it ignores the other. */
void vms_tell_running(struct vm_entry *entry)
{
    const bool was_launched =
        entry->has_launched && entry->launched.generation == entry->record.granted_generation;
    enum status status;

    if (entry->record.state != RECORD_RUNNING) {
        return;
    }
    if (was_launched) {
        status = send_launched(entry);
        if (status != STATUS_OK) {
            log_event(LOG_INFO, "vm-message-not-sent", "kind=launched reason=\"%s\"",
                      status_text(status));
        }
    }
    if (entry->is_adopted || !was_launched) {
        send_event(entry->vms, &entry->record.vm, entry->record.granted_generation,
                   TCCP__VM_EVENT__VM_EVENT_RESUMED, "");
    }
    vms_tell_guest(entry);
}

static Tccp__VmHistory history_of(const struct vm_entry *entry)
{
    Tccp__VmHistory history = TCCP__VM_HISTORY__INIT;

    history.grant_generation = entry->grant_generation;
    history.start_generation = entry->start_generation;
    /* QEMU wants the keys again when it has given its disk up; a grant that waits is a later one.
     */
    history.handed_on =
        entry->needs_keys && entry->grant_generation != 0 &&
        (entry->grant.size == 0 || entry->grant_generation == entry->record.granted_generation);
    return history;
}

void vms_send_inventory(struct vms *vms)
{
    if (!vms_search_labels(vms)) {
        vms_send_inventory_with(vms, NULL, 0);
    }
}

void vms_send_inventory_with(struct vms *vms, ProtobufCBinaryData *labels, size_t label_count)
{
    Tccp__VmInventory message = TCCP__VM_INVENTORY__INIT;
    Tccp__HostReport host = TCCP__HOST_REPORT__INIT;
    struct resources resources;
    char *networks[ARRAY_SIZE(resources.networks)];
    Tccp__VmCopy *copies = calloc(vms->table.count + 1, sizeof *copies);
    Tccp__VmHistory *histories = calloc(vms->table.count + 1, sizeof *histories);
    Tccp__VmCopy **list = calloc(vms->table.count + 1, sizeof(Tccp__VmCopy *));
    OWN(bytes) struct bytes bytes = {0};
    struct vm_entry *entry;
    size_t cursor = 0;

    ASSERT(copies && histories && list);
    while ((entry = table_next(&vms->table, &cursor))) {
        Tccp__VmCopy *copy = &copies[message.n_copies];

        if (record_survives(&entry->record)) {
            tccp__vm_copy__init(copy);
            copy->vm = protobuf_data(digest_view(&entry->record.vm));
            copy->generation = entry->record.generation;
            copy->history = &histories[message.n_copies];
            *copy->history = history_of(entry);
            list[message.n_copies++] = copy;
        }
    }
    message.copies = list;
    message.labels = labels;
    message.n_labels = label_count;
    resources_read(&resources);
    host.memory_size = resources.memory_size;
    host.cpu_count = resources.cpu_count;
    host.accelerator = protobuf_string(vms->launcher ? resources.accelerator : "none");
    host.cpu_model = protobuf_string(resources.cpu_model);
    host.guest_version = resources.guest_version;
    host.health_version = launcher_client_health_version();
    host.cpu_level = resources.cpu_level;
    host.firmwares = resources.firmwares;
    for (; vms->cards && host.n_networks < resources.network_count; host.n_networks++) {
        networks[host.n_networks] = resources.networks[host.n_networks];
    }
    host.networks = networks;
    if (vms->config.shared_folder) {
        host.storage = protobuf_string(vms->config.storage_name);
    }
    host.disk_space = vms->config.disk_space;
    host.unmarked = storage_watch_unmarked(vms->config.storage);
    host.second_disks = vms->launcher && resources.guest_version >= GUEST_VERSION_SETUP;
    host.disk_backups = host.second_disks;
    message.host = &host;
    vms->owes_inventory = false;
    if (protobuf_pack(&message.base, INVENTORY_SIZE_MAX, &bytes) == STATUS_OK) {
        uplink_send(&vms->uplink, TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, bytes_view(&bytes));
    }
    free(copies);
    free(histories);
    free(list);
}

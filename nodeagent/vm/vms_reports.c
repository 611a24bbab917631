/* What the coordinator is told of this node's VMs. */
#include "lib/base/capability.h"
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/version.h"
#include "nodeagent/host/resources.h"
#include "nodeagent/vm/vm_cpu.h"
#include "nodeagent/vm/vm_suspend.h"
#include "nodeagent/vm/vms_internal.h"

#include <stdlib.h>

enum { INVENTORY_SIZE_MAX = 1 << 20 }; /* bytes */

static void send_event(struct vms *vms, const struct digest *vm, uint64_t generation,
                       Tccp__VmEvent event, const char *detail)
{
    const struct vm_entry *entry = table_find(&vms->table, vm);
    Tccp__VmReport message = TCCP__VM_REPORT__INIT;
    struct disk_states_room disks;

    message.saved_generation = entry ? entry->saved_generation : 0;
    if (vms->is_shutting_down && message.saved_generation == 0) {
        return;
    }
    message.event = event;
    message.detail = protobuf_string(detail);
    if (entry && entry->guest) {
        message.last_words = protobuf_data(bytes_view(&entry->guest->last_words));
    }
    if (entry && entry->disks) {
        disk_set_add_states(entry->disks, generation, &message, &disks);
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
    if (entry->disks && disk_set_awaits_commit(entry->disks) && !entry_awaits_memory(entry) &&
        entry->record.migration == 0 &&
        (entry->record.state == RECORD_ATTACHING || entry->record.state == RECORD_PREPARED)) {
        send_event(entry->vms, &entry->record.vm, entry->record.generation,
                   TCCP__VM_EVENT__VM_EVENT_DISK_OPENED, "");
    }
}

void vms_tell_guest(struct vm_entry *entry)
{
    const struct entry_guest *guest = entry->guest;
    const struct guest_notes *notes = guest ? guest->notes : NULL;
    Tccp__GuestStatus message = TCCP__GUEST_STATUS__INIT;
    struct disk_status_room statuses;
    struct digest owner_digest;
    OWN(bytes) struct bytes last_words = {0};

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
    message.owner_number = guest->owners.table.number;
    owner_digest = sha256(guest->owners.table.document);
    message.owner_digest = protobuf_data(digest_view(&owner_digest));
    if (guest->owners.is_ahead) {
        message.owner_list = protobuf_data(bytes_view(&guest->owners.list));
    }
    message.allow_record = protobuf_data(bytes_view(&guest->allow_record));
    message.reboot_number = notes->reboot_done;
    message.panicked_at_s = notes->panicked_at_s;
    message.last_words = protobuf_data(bytes_view(&last_words));
    message.problem = protobuf_string(guest->problem);
    message.boot_condition = entry_boot_condition(entry);
    message.run_condition = run_watch_condition(&guest->run_watch);
    if (entry->disks) {
        disk_set_add_status(entry->disks, &message, &statuses);
    }
    uplink_send_message(&entry->vms->uplink, TCCP__NODE_MESSAGE_KIND__GUEST_STATUS, &message.base,
                        UPLINK_REPORT_SIZE_MAX + message.owner_list.len);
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
    entry_cpu_report(entry);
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
    history.grant = protobuf_data(bytes_view(&entry->grant));
    history.vcpu_count = entry->manifest.vcpu_count;
    history.memory_size = entry->manifest.memory_size;
    history.is_running = entry->is_granted && record_guest_runs(&entry->record);
    /* QEMU wants the keys again when it has given its disk up; a grant that waits is a later one.
     */
    history.handed_on =
        entry->needs_keys && entry->grant_generation != 0 &&
        (entry->grant.size == 0 || entry->grant_generation == entry->record.granted_generation);
    return history;
}

/* Returns the flags and bits of the HostReport. Its versions imply the other capabilities. */
static uint64_t own_capabilities(const struct vms *vms, const struct resources *resources)
{
    const struct storage *shared = vms->config.shared_storage;
    uint64_t set = CAPABILITY_BACKUP_CHECKS | CAPABILITY_IN_PLACE_RESTORES | CAPABILITY_KEY_SHARES |
                   CAPABILITY_RESTORE_CHECKS | CAPABILITY_THIN_SNAPSHOTS;

    set |= resources->has_vtpm ? CAPABILITY_VTPM : 0;
    set |= vms->config.records_tenants ? CAPABILITY_DEDICATED : 0;
    set |= vms->cpu_probe ? CAPABILITY_CPU_CHECKS : 0;
    set |= shared && shared->driver->import ? CAPABILITY_CEPH_POOL : 0;
    if (vms->launcher && guest_format_has(resources->guest_version, FEATURE_SETUP)) {
        set |= CAPABILITY_DATA_DISKS | CAPABILITY_DATA_DISK_EXPORTS;
    }
    return set;
}

void vms_send_inventory(struct vms *vms)
{
    if (!vms->launcher || !disk_service_search_labels(vms->disks)) {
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
    host.cpu = protobuf_data(cpu_probe_result(vms->cpu_probe));
    host.version = protobuf_string(version_number());
    host.commit = protobuf_string(version_commit());
    host.guest_version = resources.guest_version;
    host.health_version = launcher_client_health_version();
    host.cpu_level = resources.cpu_level;
    host.firmwares = resources.firmwares;
    for (; vms->cards && host.n_networks < resources.network_count; host.n_networks++) {
        networks[host.n_networks] = resources.networks[host.n_networks];
    }
    host.networks = networks;
    if (vms->config.shared_storage) {
        host.storage = protobuf_string(vms->config.storage_name);
    }
    host.disk_space = vms->config.disk_space;
    host.unmarked = storage_watch_unmarked(vms->config.storage);
    host.drive = drive_watch_condition(vms->config.drives);
    host.bond_degraded = vms->is_bond_degraded;
    capabilities_write(own_capabilities(vms, &resources), &host.base);
    capabilities_write(CAPABILITY_LISTS_COPIES, &message.base);
    message.host = &host;
    vms->owes_inventory = false;
    uplink_send_message(&vms->uplink, TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, &message.base,
                        INVENTORY_SIZE_MAX);
    free(copies);
    free(histories);
    free(list);
}

/*
 * Takes a data disk from a running guest (docs/internals/disk-protocol.md, "Detaching from a
 * running VM").
 *
 * Invariants:
 * - Nothing is closed while the guest has the device. QEMU closes the disk before the engine does,
 *   so that the engine's last state includes what QEMU had cached.
 * - A disk is reported as released only when its store can no longer write.
 * - An attempt that this agent has reported as failed is never continued. If the guest releases the
 *   device later, disk_run.c plugs it in again.
 * - Every step can be repeated. If one is interrupted, the coordinator's next command or a new
 * agent begins again with the first.
 */
#include "lib/base/protobuf.h"
#include "lib/base/time_text.h"
#include "lib/transport/timer.h"
#include "nodeagent/disk/disk_internal.h"
#include "nodeagent/qemu/drive.h"

#include <stdio.h>
#include <string.h>

/* A guest can eject a disk unasked. This delay keeps it from flooding the agent that way. */
enum { REPLUG_MS = 1000 };

static void outcome_send(const struct disk_set *set, const struct digest *id, uint64_t closing,
                         Tccp__VmReport *report)
{
    /* The status comes first. It makes the coordinator send its list again after the commit. */
    disk_set_emit(set, DISK_EVENT_STATUS);
    report->disk_id = protobuf_data(digest_view(id));
    report->number = closing;
    uplink_report(set->service->config.uplink, &set->record->vm, set->record->generation, report);
}

static void release_report(const struct disk_set *set, const struct second_disk_order *order)
{
    const struct detached_disk *last = &set->detached[order->slot];
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    Tccp__DiskState state;

    report.event = TCCP__VM_EVENT__VM_EVENT_DISK_RELEASED;
    if (last->state.closed && last->closing == order->closing &&
        digest_equal(&last->id, &order->id)) {
        report.disk = disk_state_to_message(&last->state, &state);
    }
    outcome_send(set, &order->id, order->closing, &report);
}

static void failure_report(const struct disk_set *set, const struct second_disk_order *order)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    char detail[RECORD_DETAIL_SIZE];

    (void)snprintf(detail, sizeof detail, "the guest did not release the disk within %s",
                   duration_show(order->closing_grace_ms / 1000).text);
    report.event = TCCP__VM_EVENT__VM_EVENT_DETACH_FAILED;
    report.detail = detail;
    outcome_send(set, &order->id, order->closing, &report);
}

/* Ends a step, and returns whether the next one may follow. While a grant is being applied, the
 * guest waits for an answer about each store, so none may disappear. */
static bool step_end(struct attached_disk *disk)
{
    disk->is_busy = false;
    return disk->set->record->state == RECORD_RUNNING && disk->store && disk->runs_asked == 0 &&
           disk->closing == disk->unplug.number;
}

static void on_store_closed(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;
    struct disk_set *set = disk->set;

    if (!step_end(disk)) {
        return;
    }
    /* A store that has not begun to write has nothing to close. */
    if (answer->status != STATUS_OK && answer->status != STATUS_NOT_READY) {
        disk_log(disk, LOG_WARNING, "disk-not-closed", status_text(answer->status));
        return;
    }
    set->detached[disk->slot] = (struct detached_disk){.id = disk->id, .closing = disk->closing};
    if (answer->status == STATUS_OK) {
        set->detached[disk->slot].state = answer->state;
        disk_store_keys(disk, &answer->state);
    }
    disk_log(disk, LOG_NOTICE, "disk-unplugged", disk->name);
    disk_client_ask(disk->store, DISK_REQUEST_DROP, NULL, NULL);
    disk_forget(disk);
    disk_unplug_advance(set);
}

static void on_qemu_closed(void *argument, enum status status, const char *error)
{
    struct attached_disk *disk = argument;

    if (status != STATUS_OK) {
        disk_log(disk, LOG_WARNING, "disk-not-closed", error);
    }
    if (step_end(disk) && status == STATUS_OK) {
        disk->is_busy = true;
        disk_client_ask(disk->store, DISK_REQUEST_RELEASE, on_store_closed, disk);
    }
}

static void on_device_checked(void *argument, enum status status, UNUSED const char *error,
                              UNUSED uint64_t size)
{
    struct attached_disk *disk = argument;
    struct vm_handle *qemu = disk->set->config.qemu->handle;

    if (!step_end(disk)) {
        return;
    }
    if (status == STATUS_NOT_FOUND) {
        disk->is_busy = true;
        vm_close_second_disk(qemu, disk->slot, on_qemu_closed, disk);
    } else if (status == STATUS_OK && time_boot_ms() < disk->unplug.deadline_ms) {
        /* This is repeated, because a guest that is still booting misses the request. */
        vm_unplug_second_disk(qemu, disk->slot);
    } else if (status == STATUS_OK) {
        disk->unplug.has_failed = true;
        disk_log(disk, LOG_WARNING, "disk-not-unplugged", disk->name);
        disk_unplug_advance(disk->set);
    }
}

static void attempt_continue(struct attached_disk *disk, const struct second_disk_order *order)
{
    if (order->closing > disk->unplug.number) {
        disk->unplug.number = order->closing;
        disk->unplug.deadline_ms = time_boot_ms() + order->closing_grace_ms;
        disk->unplug.has_failed = false;
    }
    if (disk->unplug.has_failed) {
        failure_report(disk->set, order);
    } else {
        /* No disk is smaller than 0 bytes, so this only asks whether the guest has the device. */
        disk->is_busy = true;
        vm_grow_disk(disk->set->config.qemu->handle, disk->slot, 0, on_device_checked, disk);
    }
}

void disk_unplug_advance(struct disk_set *set)
{
    if (!set->boot.store || set->survey_count > 0) {
        return;
    }
    for (unsigned i = 0; i < set->wanted.count; i++) {
        const struct second_disk_order *order = &set->wanted.at[i];
        struct attached_disk *disk = order->closing != 0 ? disk_set_find(set, &order->id) : NULL;

        if (order->closing != 0 && !disk) {
            release_report(set, order);
        } else if (disk && !disk->is_busy) {
            attempt_continue(disk, order);
        }
    }
}

void disk_unplug_on_deleted(struct disk_set *set, const struct qmp_value *data)
{
    const char *device = data ? qmp_value_string(data, "device") : NULL;

    for (struct attached_disk *disk = set->boot.next; disk && device; disk = disk->next) {
        if (disk->has_run && strcmp(device, drive_device_id(disk->slot).text) == 0) {
            disk->phase = DISK_OPEN;
            disk->size = 0;
            if (disk->closing != 0) {
                disk_set_reconcile(set);
            } else {
                timer_start(disk->timer, REPLUG_MS);
            }
            return;
        }
    }
}

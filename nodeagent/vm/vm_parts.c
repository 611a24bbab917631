/* Connects a VM's entry with the parts that do not see it: what they may ask, and what the VM does
 * at their events. */
#include "nodeagent/vm/vms_internal.h"

/* --- disks --- */

static void on_disk_event(void *argument, enum disk_event event, const char *detail)
{
    struct vm_entry *entry = argument;

    switch (event) {
    case DISK_EVENT_FETCHED:
        entry_try_start(entry);
        return;
    case DISK_EVENT_STORED:
        vms_tell_opened(entry);
        entry_try_attach(entry);
        return;
    case DISK_EVENT_IN_QEMU:
        entry_try_attach(entry);
        return;
    case DISK_EVENT_MAY_RUN:
        entry_keyed(entry);
        return;
    case DISK_EVENT_WRITABLE:
        entry_let_run(entry);
        return;
    case DISK_EVENT_NOT_WRITABLE:
        entry_does_not_run(entry, detail);
        return;
    case DISK_EVENT_STATUS:
        vms_tell_guest(entry);
        return;
    case DISK_EVENT_FAILED:
        entry_end(entry, RECORD_FAILED, "%s", detail);
        return;
    case DISK_EVENT_JOB_DONE:
        entry_consider(entry);
        return;
    }
}

static struct guest_machine machine_of(void *argument)
{
    const struct vm_entry *entry = argument;

    return entry_machine(entry, &entry->manifest);
}

static bool is_migrating(void *argument)
{
    return entry_is_moving(argument);
}

struct disk_set *entry_disks(struct vm_entry *entry)
{
    const struct disk_set_config config = {
        .record = &entry->record,
        .qemu = &entry->qemu,
        .image_jobs = entry->vms->image_jobs,
        .on_event = on_disk_event,
        .machine = machine_of,
        .is_migrating = is_migrating,
        .argument = entry,
    };

    if (!entry->disks) {
        entry->disks = disk_set_new(entry->vms->disks, &config);
    }
    return entry->disks;
}

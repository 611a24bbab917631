/* Connects a VM's entry with the parts that do not see it: what they may ask, and what the VM does
 * at their events. */
#include "nodeagent/vm/vm_suspend.h"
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
        entry_prepare_memory(entry);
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
    case DISK_EVENT_WAITS:
        /* A guest whose memory exists only here waits without a limit. Its grant is applied again
         * when it is repeated, and at each renewal. */
        if (entry_has_unused_memory(entry)) {
            entry_does_not_run(entry, detail);
        } else {
            (void)record_move(&entry->record, RECORD_REFUSED);
        }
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
    const struct vm_entry *entry = argument;

    return migrator_is_active(entry->migrator);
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

/* --- migration --- */

static void on_migrator_event(void *argument, enum migrator_event event, const char *detail)
{
    struct vm_entry *entry = argument;

    switch (event) {
    case MIGRATOR_FROZEN:
        entry->needs_keys = true;
        return;
    case MIGRATOR_PROLONG:
        entry_prolong(entry);
        return;
    case MIGRATOR_FAILED:
        entry_end(entry, RECORD_NOT_MOVED, "%s", detail);
        return;
    case MIGRATOR_ABORTED:
        entry_end(entry, RECORD_NO_OUTCOME, "%s", detail);
        return;
    case MIGRATOR_MAY_RUN:
        entry_try_again(entry);
        return;
    }
}

static struct migrating_vm describe(void *argument)
{
    const struct vm_entry *entry = argument;

    return (struct migrating_vm){
        .disks = entry->disks,
        .console = entry->guest ? entry->guest->console : NULL,
        .secrets_fd = entry->secrets_fd,
        .configuration = entry->launched.measurement.configuration,
        .can_move = entry_can_move(entry),
        .is_rebooting = entry_is_rebooting(entry),
        .awaits_key = entry_awaits_share(entry) || entry->record.state == RECORD_AWAITING_KEY,
    };
}

static struct vm_keys disk_keys(void *argument)
{
    return entry_keys(argument);
}

static void report_not_moved(void *argument, uint64_t generation, const char *reason)
{
    const struct vm_entry *entry = argument;

    vms_report(entry->vms, &entry->record.vm, generation, RECORD_NOT_MOVED, reason);
}

struct migrator *entry_migrator_new(struct vm_entry *entry)
{
    const struct vms *vms = entry->vms;

    return migrator_new(&(struct migrator_config){
        .loop = vms->config.loop,
        .uplink = &vms->uplink,
        .launcher = vms->launcher,
        .port = vms->port,
        .address = vms->config.migration_address,
        .record = &entry->record,
        .qemu = &entry->qemu,
        .describe = describe,
        .disk_keys = disk_keys,
        .on_event = on_migrator_event,
        .report_failure = report_not_moved,
        .argument = entry,
    });
}

/* A VM's disks under its grant: their stores write, they grow, and a guest may wait for one
 * (docs/internals/protocol.md, section 13). */
#include "lib/transport/timer.h"
#include "nodeagent/qemu/drive.h"
#include "nodeagent/vm/vm_disk.h"

#include <stdio.h>
#include <string.h>

enum { RETRY_MS = 2000 }; /* a guest that waits for its disk tries again so often */

/* --- a guest that waits for its disk --- */

static void problem_set(struct entry_disk *disk, const char *problem)
{
    if (strncmp(disk->problem, problem, sizeof disk->problem - 1) != 0) {
        (void)snprintf(disk->problem, sizeof disk->problem, "%s", problem);
        disk_log(disk, problem[0] ? LOG_WARNING : LOG_NOTICE,
                 problem[0] ? "vm-waits-for-disk" : "vm-has-disk-again", problem);
        vms_tell_guest(disk->entry);
    }
}

static void on_problem(void *argument, const struct disk_answer *answer)
{
    struct entry_disk *disk = argument;

    disk->asks_why = false;
    if (disk->is_waited_for) {
        problem_set(disk, answer->problem[0] ? answer->problem : "a read or write has failed");
    }
}

/* The first stands in for one whose slot a new agent does not know yet. */
static struct entry_disk *disk_of_event(struct vm_entry *entry, const struct qmp_value *data)
{
    const char *node = data ? qmp_value_string(data, "node-name") : NULL;

    for (struct entry_disk *disk = entry_first_disk(entry); disk && node; disk = disk->next) {
        if (strcmp(node, drive_name(disk->slot).text) == 0) {
            return disk;
        }
    }
    return entry_first_disk(entry);
}

void entry_disks_event(struct vm_entry *entry, const char *name, const struct qmp_value *data)
{
    struct entry_disk *disk =
        strcmp(name, "BLOCK_IO_ERROR") == 0 ? disk_of_event(entry, data) : NULL;

    if (!disk || !disk->store) {
        return;
    }
    disk->is_waited_for = true;
    timer_start(disk->timer, RETRY_MS);
    if (!disk->asks_why) {
        disk->asks_why = true;
        disk_client_note(disk->store, on_problem, disk);
    }
}

void disk_on_timer(void *argument)
{
    struct entry_disk *disk = argument;
    struct vm_entry *entry = disk->entry;

    if (!disk->store) {
        entry_end(entry, RECORD_FAILED, "its disk: tccp-disk has ended");
    } else if (!disk->is_waited_for) {
        problem_set(disk, "");
    } else {
        /* Not under a migration's hands, and not without a grant. */
        if (entry->record.state == RECORD_RUNNING) {
            disk->is_waited_for = false;
            vm_retry_disk(entry->qemu.handle);
        }
        timer_start(disk->timer, RETRY_MS);
    }
}

/* --- at a grant --- */

/* Its opening is committed, and its store and QEMU have it. */
static bool is_to_run(const struct entry_disk *disk)
{
    return disk->store && (!disk_is_second(disk) || disk->has_run ||
                           (disk->slot != 0 && disk->opening == 0 && disk->phase >= DISK_OPEN));
}

static void store_run(struct entry_disk *disk, disk_on_answer on_answer)
{
    disk->has_run = true;
    disk_client_run(disk->store, &disk->order.state, disk->order.size, on_answer, disk);
}

/* Does an answer about it still count for the grant that is being applied? */
static bool holds_guest(const struct entry_disk *disk)
{
    const struct vm_entry *entry = disk->entry;

    return disk->holds_guest && disk->runs_asked == 0 && entry->record.state == RECORD_GRANTING &&
           entry->disks->run_generation == entry->record.applying_generation;
}

static void guest_let_go(struct entry_disk *disk)
{
    struct vm_entry *entry = disk->entry;

    disk->holds_guest = false;
    for (disk = entry_first_disk(entry); disk; disk = disk->next) {
        if (disk->holds_guest) {
            return;
        }
    }
    entry_let_run(entry);
}

static void grow(struct entry_disk *disk);

static void on_store_runs(void *argument, const struct disk_answer *answer)
{
    struct entry_disk *disk = argument;
    char error[RECORD_DETAIL_SIZE];

    disk->runs_asked--;
    if (!holds_guest(disk)) {
        return;
    }
    if (answer->status == STATUS_REFUSED) {
        disk_fail(disk, answer);
    } else if (answer->status != STATUS_OK) {
        (void)snprintf(error, sizeof error, "%s: %s", disk_words(disk).text,
                       status_text(answer->status));
        entry_does_not_run(disk->entry, error);
    } else if (disk->entry->record.is_whole) {
        guest_let_go(disk);
    } else if (!disk->is_busy) {
        /* A guest that boots grows its file system to what it finds. */
        grow(disk);
    }
}

bool entry_disks_may_run(const struct vm_entry *entry)
{
    const struct entry_disks *disks = entry->disks;

    for (const struct entry_disk *disk = entry_first_disk(entry); disk; disk = disk->next) {
        if (disk->phase == DISK_PLUGGED && !is_to_run(disk)) {
            return false;
        }
    }
    return !disks || (disks->first.store && disks->survey_count == 0 &&
                      disks->order_generation >= entry->record.applying_generation);
}

void entry_disks_run(struct vm_entry *entry)
{
    entry->disks->run_generation = entry->record.applying_generation;
    for (struct entry_disk *disk = entry_first_disk(entry); disk; disk = disk->next) {
        disk->holds_guest = is_to_run(disk);
        if (disk->holds_guest) {
            disk->runs_asked++;
            /* A note that came before this generation may not have counted. */
            disk->told = (struct disk_state){0};
            store_run(disk, on_store_runs);
        }
    }
}

/* --- to the guest, and to its size; what fails the coordinator asks for again --- */

static void on_plugged(void *argument, enum status status, const char *error)
{
    struct entry_disk *disk = argument;

    disk->is_busy = false;
    problem_set(disk, status == STATUS_OK ? "" : error);
    if (status == STATUS_OK) {
        disk_log(disk, LOG_NOTICE, "disk-plugged", disk->name);
        disk->phase = DISK_PLUGGED;
        grow(disk);
    }
}

static void on_grown(void *argument, enum status status, const char *error, uint64_t size)
{
    struct entry_disk *disk = argument;
    struct vm_entry *entry = disk->entry;

    if (status == STATUS_NOT_FOUND && disk_is_second(disk) && disk->phase != DISK_PLUGGED &&
        entry->record.state == RECORD_RUNNING) {
        const struct guest_machine machine = entry_machine(entry, &entry->manifest);

        vm_plug_second_disk(entry->qemu.handle, &machine, disk->slot, disk->name, on_plugged, disk);
        return;
    }
    disk->is_busy = false;
    if (status == STATUS_OK) {
        disk->size = size;
    } else {
        disk_log(disk, LOG_WARNING, "disk-not-grown", error);
    }
    if (holds_guest(disk)) {
        guest_let_go(disk);
    } else {
        vms_tell_guest(entry);
    }
}

static void grow(struct entry_disk *disk)
{
    disk->is_busy = true;
    vm_grow_disk(disk->entry->qemu.handle, disk->slot, disk->order.size, on_grown, disk);
}

static void on_limit_raised(void *argument, const struct disk_answer *answer)
{
    struct entry_disk *disk = argument;

    disk->is_busy = false;
    if (disk->entry->record.state != RECORD_RUNNING) {
        return;
    }
    if (answer->status == STATUS_OK) {
        grow(disk);
    } else if (disk->phase == DISK_OPEN) {
        problem_set(disk, answer->problem[0] ? answer->problem : status_text(answer->status));
    }
}

void entry_disks_fit(struct vm_entry *entry)
{
    if (!entry->disks || entry->record.state != RECORD_RUNNING) {
        return;
    }
    entry_seconds_advance(entry);
    for (struct entry_disk *disk = entry_first_disk(entry); disk; disk = disk->next) {
        /* A migration's ticket has a later generation, and waits for a disk that is committed. */
        if (is_to_run(disk) && !disk->is_busy && disk->size < disk->order.size &&
            (entry->disks->order_generation == entry->record.granted_generation ||
             disk->phase == DISK_OPEN)) {
            disk->is_busy = true;
            store_run(disk, on_limit_raised);
        }
    }
}

/* A store that has written cannot begin as another writer under its guest. The coordinator would
 * wait for ever, and take none of its notes. */
static void opening_answer(const struct entry_disk *disk)
{
    if (disk->opening == 0 || !disk->entry->record.is_whole) {
        return;
    }
    if (disk->has_run) {
        vms_tell_not_attached(disk, "the guest has it already, by an opening that was forgotten");
    } else if (disk->phase == DISK_OPEN) {
        vms_tell_attached(disk);
    }
}

void entry_disks_command(struct vm_entry *entry, uint64_t generation,
                         const struct disk_order *first, const struct second_disk_orders *seconds)
{
    struct entry_disks *disks = entry->disks;

    /* Until they are open, the states of the order are the ones that count. */
    if (!disks || generation < disks->order_generation ||
        (!entry->record.is_whole && !entry_disks_are_stored(entry))) {
        return;
    }
    disks->first.order = *first;
    disks->wanted = *seconds;
    disks->order_generation = generation;
    if (!entry_seconds_compare(entry)) {
        return;
    }
    entry_keyed(entry);
    entry_disks_fit(entry);
    for (const struct entry_disk *disk = disks->first.next; disk; disk = disk->next) {
        opening_answer(disk);
    }
    if (entry->record.state == RECORD_RUNNING && !disks->first.is_busy &&
        !entry_seconds_are_busy(entry)) {
        vms_tell_guest(entry);
    }
}

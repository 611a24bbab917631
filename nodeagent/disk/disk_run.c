/* A VM's disks under its grant: the stores write, disks grow, and the guest may wait for a disk
 * (docs/internals/protocol.md, section 13). */
#include "lib/transport/timer.h"
#include "nodeagent/disk/disk_internal.h"
#include "nodeagent/qemu/drive.h"

#include <stdio.h>
#include <string.h>

enum { RETRY_MS = 2000 }; /* a guest that waits for its disk tries again so often */

/* --- a guest that waits for its disk --- */

static void problem_set(struct attached_disk *disk, const char *problem)
{
    if (strncmp(disk->problem, problem, sizeof disk->problem - 1) != 0) {
        (void)snprintf(disk->problem, sizeof disk->problem, "%s", problem);
        disk_log(disk, problem[0] ? LOG_WARNING : LOG_NOTICE,
                 problem[0] ? "vm-waits-for-disk" : "vm-has-disk-again", problem);
        disk_set_emit(disk->set, DISK_EVENT_STATUS);
    }
}

const char *disk_set_problem(const struct disk_set *set)
{
    for (const struct attached_disk *disk = set ? &set->boot : NULL; disk; disk = disk->next) {
        if (disk->problem[0]) {
            return disk->problem;
        }
    }
    return NULL;
}

static void on_ping(void *argument, UNUSED const struct disk_answer *answer)
{
    struct disk_set *set = argument;

    set->awaits_ping = false;
}

bool disk_set_ping(struct disk_set *set)
{
    if (!set || !set->boot.store) {
        return false;
    }
    if (set->awaits_ping) {
        return true;
    }
    set->awaits_ping = true;
    disk_client_ask(set->boot.store, DISK_REQUEST_LOOK, on_ping, set);
    return false;
}

static const char image_problem[] =
    "I/O error; if the node's copy of the image is damaged, `tccpctl vm stop --force` and "
    "`vm start` download it again, so its location must still work";
_Static_assert(sizeof image_problem <= RECORD_DETAIL_SIZE, "the warning is not cut off");

static void on_problem(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;

    disk->asks_why = false;
    if (disk->is_waited_for) {
        problem_set(disk, answer->problem[0] ? answer->problem : image_problem);
    }
}

/* The boot disk stands in for a disk whose slot a new agent does not know yet. */
static struct attached_disk *disk_of_event(struct disk_set *set, const struct qmp_value *data)
{
    const char *node = data ? qmp_value_string(data, "node-name") : NULL;

    for (struct attached_disk *disk = &set->boot; disk && node; disk = disk->next) {
        if (strcmp(node, drive_name(disk->slot).text) == 0) {
            return disk;
        }
    }
    return &set->boot;
}

void disk_set_on_event(struct disk_set *set, const char *name, const struct qmp_value *data)
{
    struct attached_disk *disk =
        set && strcmp(name, "BLOCK_IO_ERROR") == 0 ? disk_of_event(set, data) : NULL;

    if (set && strcmp(name, "DEVICE_DELETED") == 0) {
        disk_unplug_on_deleted(set, data);
    }
    if (!disk || !disk->store) {
        return;
    }
    disk->is_waited_for = true;
    timer_start(disk->timer, RETRY_MS);
    if (!disk->asks_why) {
        disk->asks_why = true;
        disk_client_ask(disk->store, DISK_REQUEST_NOTE, on_problem, disk);
    }
}

void disk_on_timer(void *argument)
{
    struct attached_disk *disk = argument;
    struct disk_set *set = disk->set;

    if (!disk->store) {
        set->config.on_event(set->config.argument, DISK_EVENT_FAILED,
                             "its disk: tccp-disk has ended");
    } else if (!disk->is_waited_for) {
        problem_set(disk, "");
        disk_set_reconcile(set); /* The guest may have ejected it. */
    } else {
        /* Not under a migration's hands, and not without a grant. */
        if (set->record->state == RECORD_RUNNING) {
            disk->is_waited_for = false;
            vm_retry_disk(set->config.qemu->handle);
        }
        timer_start(disk->timer, RETRY_MS);
    }
}

/* --- at a grant --- */

/* Its opening is committed, and its store and QEMU have it. */
static bool is_to_run(const struct attached_disk *disk)
{
    return disk->store && (!disk_is_data(disk) || disk->has_run ||
                           (disk->slot != 0 && disk->opening == 0 && disk->phase >= DISK_OPEN));
}

static void store_run(struct attached_disk *disk, disk_on_answer on_answer)
{
    disk->has_run = true;
    if (disk->set->is_ephemeral) {
        disk_client_ask(disk->store, DISK_REQUEST_RUN_EPHEMERAL, on_answer, disk);
    } else {
        disk_client_run(disk->store, &disk->order.state, disk->order.size, on_answer, disk);
    }
}

/* Does an answer about it still count for the grant that is being applied? */
static bool holds_guest(const struct attached_disk *disk)
{
    const struct disk_set *set = disk->set;

    return disk->holds_guest && disk->runs_asked == 0 && set->record->state == RECORD_GRANTING &&
           set->run_generation == set->record->applying_generation;
}

static void guest_let_go(struct attached_disk *disk)
{
    struct disk_set *set = disk->set;

    disk->holds_guest = false;
    for (disk = &set->boot; disk; disk = disk->next) {
        if (disk->holds_guest) {
            return;
        }
    }
    disk_set_emit(set, DISK_EVENT_WRITABLE);
}

static void grow(struct attached_disk *disk);

/* After a migration or a suspension has failed, QEMU opens its disks again when the guest resumes.
 * If it cannot read one then, it drops that disk for good. So the guest stays paused for as long as
 * a store has a problem. */
static void on_store_runs(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;
    const struct vm_record *record = disk->set->record;

    disk->runs_asked--;
    if (!holds_guest(disk)) {
        return;
    }
    if (answer->status == STATUS_REFUSED) {
        disk_fail(disk, answer);
    } else if (answer->problem[0] && record->is_whole && !record_guest_runs(record)) {
        timer_stop(disk->timer);
        problem_set(disk, answer->problem);
        disk_emit_failure(disk, DISK_EVENT_WAITS, answer->problem);
    } else if (answer->status != STATUS_OK) {
        disk_emit_failure(disk, DISK_EVENT_NOT_WRITABLE, disk_answer_problem(answer));
    } else if (record->is_whole) {
        if (disk->problem[0]) {
            timer_start(disk->timer, RETRY_MS); /* It finds out whether the problem is over. */
        }
        guest_let_go(disk);
    } else if (!disk->is_busy) {
        /* A guest that boots grows its file system to what it finds. */
        grow(disk);
    }
}

bool disk_set_may_run(const struct disk_set *set)
{
    if (!set) {
        return true;
    }
    for (const struct attached_disk *disk = &set->boot; disk; disk = disk->next) {
        if (disk->phase == DISK_PLUGGED && !is_to_run(disk)) {
            return false;
        }
    }
    return set->boot.store && set->survey_count == 0 &&
           set->order_generation >= set->record->applying_generation;
}

void disk_set_run(struct disk_set *set)
{
    set->run_generation = set->record->applying_generation;
    for (struct attached_disk *disk = &set->boot; disk; disk = disk->next) {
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
    struct attached_disk *disk = argument;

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
    struct attached_disk *disk = argument;
    struct disk_set *set = disk->set;

    if (status == STATUS_NOT_FOUND && disk_is_data(disk) && disk->phase != DISK_PLUGGED &&
        set->record->state == RECORD_RUNNING) {
        const struct guest_machine machine = set->config.machine(set->config.argument);

        vm_plug_second_disk(set->config.qemu->handle, &machine, disk->slot, disk->name, on_plugged,
                            disk);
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
        disk_set_emit(set, DISK_EVENT_STATUS);
    }
}

static void grow(struct attached_disk *disk)
{
    disk->is_busy = true;
    vm_grow_disk(disk->set->config.qemu->handle, disk->slot, disk->order.size, on_grown, disk);
}

static void on_limit_raised(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;

    disk->is_busy = false;
    if (disk->set->record->state != RECORD_RUNNING) {
        return;
    }
    if (answer->status == STATUS_OK) {
        grow(disk);
    } else if (disk->phase == DISK_OPEN) {
        problem_set(disk, disk_answer_problem(answer));
    }
}

/* A migration has a later generation than the grant. It cannot begin until QEMU has confirmed each
 * data disk, so one that has just been attached, or that a new agent has found, must not wait. */
static bool may_grow(const struct attached_disk *disk)
{
    return disk->set->order_generation == disk->set->record->granted_generation ||
           disk->phase == DISK_OPEN || (disk_is_data(disk) && disk->size == 0);
}

void disk_set_reconcile(struct disk_set *set)
{
    if (!set || set->record->state != RECORD_RUNNING) {
        return;
    }
    data_disks_advance(set);
    disk_unplug_advance(set);
    for (struct attached_disk *disk = &set->boot; disk; disk = disk->next) {
        if (is_to_run(disk) && !disk->is_busy && disk->closing == 0 &&
            disk->size < disk->order.size && may_grow(disk)) {
            disk->is_busy = true;
            store_run(disk, on_limit_raised);
        }
    }
}

/* A store that has written cannot begin as another writer under its guest. The coordinator would
 * wait for ever, and take none of its notes. */
static void opening_answer(const struct attached_disk *disk)
{
    if (disk->opening == 0 || !disk->set->record->is_whole) {
        return;
    }
    if (disk->has_run) {
        data_disk_report_not_attached(disk,
                                      "the guest has it already, by an opening that was forgotten");
    } else if (disk->phase == DISK_OPEN) {
        data_disk_report_attached(disk);
    }
}

void disk_set_command(struct disk_set *set, uint64_t generation, const struct disk_order *boot,
                      const struct second_disk_orders *data)
{
    /* Until they are open, the states of the order are the ones that count. */
    if (generation < set->order_generation ||
        (!set->record->is_whole && !disk_set_is_stored(set))) {
        return;
    }
    set->boot.order = *boot;
    set->wanted = *data;
    set->order_generation = generation;
    if (!data_disks_compare(set)) {
        return;
    }
    disk_set_emit(set, DISK_EVENT_MAY_RUN);
    disk_set_reconcile(set);
    for (const struct attached_disk *disk = set->boot.next; disk; disk = disk->next) {
        opening_answer(disk);
    }
    if (set->record->state == RECORD_RUNNING && !set->boot.is_busy && !disk_set_is_busy(set)) {
        disk_set_emit(set, DISK_EVENT_STATUS);
    }
}

/* A snapshot of a disk whose VM runs or is suspended: its store copies the files while the guest
 * writes, and cuts the copy off at a flush, or those of several disks at once
 * (docs/internals/protocol.md, section 13). And the progress of one that is restored.
 */
#include "lib/protocol/disk/disk_message.h"
#include "lib/transport/timer.h"
#include "nodeagent/vm/vm_disk.h"

#include <stdlib.h>

enum { LOOK_MS = 50, RESTORE_TELL_MS = 1000 };

enum snapshot_phase {
    SNAPSHOT_PHASE_NONE,
    SNAPSHOT_PHASE_OPENING,
    SNAPSHOT_PHASE_COPYING,
    SNAPSHOT_PHASE_TAKEN,
    SNAPSHOT_PHASE_FAILED,
};

/* The last that was asked for; a command that comes again is answered from it. */
struct entry_snapshot {
    struct disk_task task;
    enum snapshot_phase phase;
    struct timer *timer;
    unsigned asked; /* of the store, and not answered: only the last answer is about this one */
    struct disk_copy copy;
    struct disk_state state; /* once it is taken */
    enum status failure;
    struct refusal refusal;
};

static void snapshot_tell(struct entry_disk *disk)
{
    const struct entry_snapshot *snapshot = disk->snapshot;
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    Tccp__DiskState state;

    if (snapshot->phase == SNAPSHOT_PHASE_COPYING) {
        vms_tell_copying(disk->entry->vms, &snapshot->task, snapshot->copy.copied_size,
                         snapshot->copy.size);
    } else if (snapshot->phase == SNAPSHOT_PHASE_FAILED) {
        vms_tell_no_snapshot(disk->entry->vms, &snapshot->task, snapshot->failure,
                             &snapshot->refusal);
    } else if (snapshot->phase == SNAPSHOT_PHASE_TAKEN) {
        report.event = TCCP__VM_EVENT__VM_EVENT_SNAPSHOT_TAKEN;
        report.disk = disk_state_to_message(&snapshot->state, &state);
        vms_tell_task(disk->entry->vms, &snapshot->task, &report);
    }
}

void disk_snapshot_drop(struct entry_disk *disk, uint64_t bound)
{
    struct entry_snapshot *snapshot = disk->snapshot;

    if (!snapshot || snapshot->task.number >= bound) {
        return;
    }
    if (snapshot->phase == SNAPSHOT_PHASE_COPYING && disk->store) {
        disk_client_cancel(disk->store, NULL, NULL);
    }
    snapshot->phase = SNAPSHOT_PHASE_NONE;
    timer_stop(snapshot->timer);
}

static void snapshot_fail(struct entry_disk *disk, enum status status)
{
    struct entry_snapshot *snapshot = disk->snapshot;

    disk_snapshot_drop(disk, UINT64_MAX);
    snapshot->phase = SNAPSHOT_PHASE_FAILED;
    snapshot->failure = status;
    snapshot_tell(disk);
}

/* The guest runs at this generation, or is frozen at it. */
static bool store_serves(const struct entry_disk *disk, uint64_t generation)
{
    const struct vm_entry *entry = disk->entry;

    if (!disk->store || entry->record.generation != generation) {
        return false;
    }
    if (entry->record.paused_generation == generation) {
        return entry->record.state == RECORD_PREPARED || entry->record.state == RECORD_LOADED;
    }
    return disk->has_run && entry->record.granted_generation == generation &&
           (entry->record.state == RECORD_RUNNING || entry->record.state == RECORD_GRANTING);
}

/* At another generation the coordinator asks anew, under another number. */
static bool goes_on(struct entry_disk *disk, enum snapshot_phase phase)
{
    const struct entry_snapshot *snapshot = disk->snapshot;

    if (snapshot->phase == phase && !store_serves(disk, snapshot->task.generation)) {
        disk_snapshot_drop(disk, UINT64_MAX);
    }
    return snapshot->phase == phase;
}

/* Is it an answer to go on from? */
static bool answer_take(struct entry_disk *disk, const struct disk_answer *answer)
{
    struct entry_snapshot *snapshot = disk->snapshot;

    if (--snapshot->asked > 0 || answer->status == STATUS_CLOSED ||
        !goes_on(disk, SNAPSHOT_PHASE_COPYING)) {
        return false;
    }
    if (answer->status == STATUS_UNSUPPORTED) {
        snapshot_fail(disk, refuse(&snapshot->refusal, REFUSAL_VERSION,
                                   "the VM has run since before its node was upgraded, and "
                                   "gets " DISK_NO_JOINT_SNAPSHOTS ": stop it first"));
        return false;
    }
    if (answer->copy.state == DISK_COPY_FAILED || answer->status != STATUS_OK) {
        snapshot_fail(disk, answer->copy.state == DISK_COPY_FAILED ? answer->copy.failure
                                                                   : answer->status);
        return false;
    }
    snapshot->copy = answer->copy;
    return true;
}

static void on_cut(void *argument, const struct disk_answer *answer)
{
    struct entry_disk *disk = argument;

    if (answer_take(disk, answer)) {
        disk->snapshot->phase = SNAPSHOT_PHASE_TAKEN;
        disk->snapshot->state = answer->state;
        disk_log(disk, LOG_NOTICE, "snapshot-taken", "");
        snapshot_tell(disk);
    }
}

static bool waits_for_others(const struct entry_snapshot *snapshot)
{
    return snapshot && snapshot->phase == SNAPSHOT_PHASE_COPYING &&
           snapshot->task.joint_count > 1 && snapshot->copy.state == DISK_COPY_IN_STEP;
}

static bool all_are_in_step(const struct entry_disk *disk)
{
    const struct disk_task *task = &disk->snapshot->task;
    unsigned count = 0;

    for (disk = entry_first_disk(disk->entry); disk; disk = disk->next) {
        count +=
            waits_for_others(disk->snapshot) && disk->snapshot->task.generation == task->generation;
    }
    return count >= task->joint_count;
}

/* The last copy that comes into step has all cut off. Each learns of that at its next look. */
static void on_looked(void *argument, const struct disk_answer *answer)
{
    struct entry_disk *disk = argument;
    struct entry_snapshot *snapshot = disk->snapshot;

    if (!answer_take(disk, answer)) {
        return;
    }
    if (waits_for_others(snapshot) && all_are_in_step(disk)) {
        snapshot->asked++;
        disk_client_cut_all(disk->store, on_looked, disk);
    } else if (waits_for_others(snapshot) || answer->copy.state == DISK_COPY_UNDER_WAY) {
        timer_start(snapshot->timer, LOOK_MS);
    } else {
        snapshot->asked++;
        disk_client_cut(disk->store, on_cut, disk);
    }
}

static void on_timer(void *argument)
{
    struct entry_disk *disk = argument;

    if (goes_on(disk, SNAPSHOT_PHASE_COPYING)) {
        disk->snapshot->asked++;
        disk_client_look(disk->store, on_looked, disk);
    }
}

void disk_snapshot_begin(struct entry_disk *disk, uint64_t number, enum status status,
                         const struct refusal *refusal, const int files[STORE_FILE_COUNT])
{
    struct entry_snapshot *snapshot = disk->snapshot;

    if (!snapshot || snapshot->task.number != number || !goes_on(disk, SNAPSHOT_PHASE_OPENING)) {
        return;
    }
    if (status != STATUS_OK) {
        snapshot->refusal = *refusal;
        snapshot_fail(disk, status);
        return;
    }
    snapshot->phase = SNAPSHOT_PHASE_COPYING;
    snapshot->copy = (struct disk_copy){0};
    snapshot->asked++;
    /* An earlier agent may have left one. */
    disk_client_cancel(disk->store, NULL, NULL);
    disk_client_copy(disk->store, files, on_looked, disk);
}

static struct entry_snapshot *snapshot_of(struct entry_disk *disk)
{
    struct entry_snapshot *snapshot = disk->snapshot;

    if (!snapshot) {
        snapshot = calloc(1, sizeof *snapshot);
        if (!snapshot || timer_new(disk->entry->vms->config.loop, on_timer, disk,
                                   &snapshot->timer) != STATUS_OK) {
            free(snapshot);
            return NULL;
        }
    }
    return disk->snapshot = snapshot;
}

void disk_snapshot_take(struct entry_disk *disk, const struct disk_task *task)
{
    struct entry_snapshot *snapshot =
        store_serves(disk, task->generation) ? snapshot_of(disk) : NULL;

    if (!snapshot || task->number < snapshot->task.number) {
        return;
    }
    if (task->number == snapshot->task.number) {
        /* One of the others may have failed, or been deleted. */
        snapshot->task.joint_count = task->joint_count;
        snapshot_tell(disk);
        return;
    }
    disk_snapshot_drop(disk, task->number);
    if (vms_do_disk_task(disk->entry->vms, DISK_TASK_MAKE_FILES, task)) {
        snapshot->task = *task;
        snapshot->phase = SNAPSHOT_PHASE_OPENING;
    }
}

static void on_restore_timer(void *argument)
{
    struct entry_disk *disk = argument;
    const struct vm_record *record = &disk->entry->record;
    const struct image_job *fetch = disk_is_second(disk) ? disk->fetch : disk->entry->fetch;
    const struct disk_task task = {.place.disk = disk->id,
                                   .vm = record->vm,
                                   .generation = record->generation,
                                   .number = disk->order.restore};

    if (fetch) {
        const struct disk_copying *copying = image_job_restoring(fetch);

        vms_tell_copying(disk->entry->vms, &task, atomic_load(&copying->copied_size),
                         atomic_load(&copying->size));
        timer_start(disk->restore_timer, RESTORE_TELL_MS);
    }
}

void disk_restore_follow(struct entry_disk *disk)
{
    if (disk->order.restore != 0 && timer_new(disk->entry->vms->config.loop, on_restore_timer, disk,
                                              &disk->restore_timer) == STATUS_OK) {
        timer_start(disk->restore_timer, RESTORE_TELL_MS);
    }
}

void disk_snapshot_free(struct entry_disk *disk)
{
    if (disk->restore_timer) {
        timer_free(TAKE(disk->restore_timer));
    }
    if (disk->snapshot) {
        timer_free(disk->snapshot->timer);
        free(TAKE(disk->snapshot));
    }
}

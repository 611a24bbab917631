/* A snapshot of a disk whose VM runs or is suspended: its store copies the files while the guest
 * writes, and cuts the copy off at a flush, or those of several disks at once
 * (docs/internals/protocol.md, section 13). And the progress of one that is restored.
 */
#include "lib/protocol/disk/disk_message.h"
#include "lib/transport/timer.h"
#include "nodeagent/disk/disk_internal.h"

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
struct live_snapshot {
    struct disk_task task;
    enum snapshot_phase phase;
    struct timer *timer;
    unsigned asked; /* of the store, and not answered: only the last answer is about this one */
    struct disk_copy copy;
    struct disk_state state; /* once it is taken */
    enum status failure;
    struct refusal refusal;
    bool needs_copies; /* Its tccp-disk is too old for thin snapshots. */
};

static void snapshot_report(struct attached_disk *disk)
{
    const struct live_snapshot *snapshot = disk->snapshot;
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    Tccp__DiskState state;

    if (snapshot->phase == SNAPSHOT_PHASE_COPYING) {
        disk_task_report_copying(disk_uplink(disk), &snapshot->task, snapshot->copy.copied_size,
                                 snapshot->copy.size);
    } else if (snapshot->phase == SNAPSHOT_PHASE_FAILED) {
        disk_task_report_no_snapshot(disk_uplink(disk), &snapshot->task, snapshot->failure,
                                     &snapshot->refusal);
    } else if (snapshot->phase == SNAPSHOT_PHASE_TAKEN) {
        report.event = TCCP__VM_EVENT__VM_EVENT_SNAPSHOT_TAKEN;
        report.disk = disk_state_to_message(&snapshot->state, &state);
        disk_task_report(disk_uplink(disk), &snapshot->task, &report);
    }
}

void disk_snapshot_drop(struct attached_disk *disk, uint64_t bound)
{
    struct live_snapshot *snapshot = disk->snapshot;

    if (!snapshot || snapshot->task.number >= bound) {
        return;
    }
    if (snapshot->phase == SNAPSHOT_PHASE_COPYING && disk->store) {
        disk_client_ask(disk->store, DISK_REQUEST_CANCEL, NULL, NULL);
    }
    snapshot->phase = SNAPSHOT_PHASE_NONE;
    timer_stop(snapshot->timer);
}

void disk_set_drop_snapshots(struct disk_set *set)
{
    for (struct attached_disk *disk = set ? &set->boot : NULL; disk; disk = disk->next) {
        disk_snapshot_drop(disk, UINT64_MAX);
    }
}

static void snapshot_fail(struct attached_disk *disk, enum status status)
{
    struct live_snapshot *snapshot = disk->snapshot;

    disk_snapshot_drop(disk, UINT64_MAX);
    snapshot->phase = SNAPSHOT_PHASE_FAILED;
    snapshot->failure = status;
    snapshot_report(disk);
}

/* The guest runs at this generation, or is frozen at it. */
static bool store_serves(const struct attached_disk *disk, uint64_t generation)
{
    const struct disk_set *set = disk->set;

    if (!disk->store || set->record->generation != generation) {
        return false;
    }
    if (set->record->paused_generation == generation) {
        return set->record->state == RECORD_PREPARED || set->record->state == RECORD_LOADED;
    }
    return disk->has_run && set->record->granted_generation == generation &&
           (set->record->state == RECORD_RUNNING || set->record->state == RECORD_GRANTING);
}

/* At another generation the coordinator asks anew, under another number. */
static bool goes_on(struct attached_disk *disk, enum snapshot_phase phase)
{
    const struct live_snapshot *snapshot = disk->snapshot;

    if (snapshot->phase == phase && !store_serves(disk, snapshot->task.generation)) {
        disk_snapshot_drop(disk, UINT64_MAX);
    }
    return snapshot->phase == phase;
}

/* Is it an answer to go on from? */
static bool answer_take(struct attached_disk *disk, const struct disk_answer *answer)
{
    struct live_snapshot *snapshot = disk->snapshot;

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
        snapshot_fail(disk, refuse(&snapshot->refusal, REFUSAL_STORAGE_UNAVAILABLE, "%s",
                                   disk_answer_problem(answer)));
        return false;
    }
    snapshot->copy = answer->copy;
    return true;
}

static void on_cut(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;

    if (answer_take(disk, answer)) {
        disk->snapshot->phase = SNAPSHOT_PHASE_TAKEN;
        disk->snapshot->state = answer->state;
        disk_log(disk, LOG_NOTICE, "snapshot-taken", "");
        snapshot_report(disk);
    }
}

static bool waits_for_others(const struct live_snapshot *snapshot)
{
    return snapshot && snapshot->phase == SNAPSHOT_PHASE_COPYING &&
           snapshot->task.joint_count > 1 && snapshot->copy.state == DISK_COPY_IN_STEP;
}

static bool all_are_in_step(const struct attached_disk *disk)
{
    const struct disk_task *task = &disk->snapshot->task;
    unsigned count = 0;

    for (disk = &disk->set->boot; disk; disk = disk->next) {
        count +=
            waits_for_others(disk->snapshot) && disk->snapshot->task.generation == task->generation;
    }
    return count >= task->joint_count;
}

/* The last copy that comes into step has all cut off. Each learns of that at its next look. */
static void on_looked(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;
    struct live_snapshot *snapshot = disk->snapshot;

    if (!answer_take(disk, answer)) {
        return;
    }
    if (waits_for_others(snapshot) && all_are_in_step(disk)) {
        snapshot->asked++;
        disk_client_ask(disk->store, DISK_REQUEST_CUT_ALL, on_looked, disk);
    } else if (waits_for_others(snapshot) || answer->copy.state == DISK_COPY_UNDER_WAY) {
        timer_start(snapshot->timer, LOOK_MS);
    } else {
        snapshot->asked++;
        disk_client_ask(disk->store, DISK_REQUEST_CUT, on_cut, disk);
    }
}

/* A backup can read a copy under the same number just as well. */
static void on_thin_begun(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;
    struct live_snapshot *snapshot = disk->snapshot;
    const struct disk_task task = snapshot->task;

    if (answer->status != STATUS_MALFORMED) {
        on_looked(disk, answer);
    } else if (--snapshot->asked == 0 && goes_on(disk, SNAPSHOT_PHASE_COPYING)) {
        snapshot->needs_copies = true;
        snapshot->task.number = 0;
        disk_snapshot_take(disk, &task);
    }
}

static void on_timer(void *argument)
{
    struct attached_disk *disk = argument;

    if (goes_on(disk, SNAPSHOT_PHASE_COPYING)) {
        disk->snapshot->asked++;
        disk_client_ask(disk->store, DISK_REQUEST_LOOK, on_looked, disk);
    }
}

void disk_snapshot_begin(struct attached_disk *disk, uint64_t number, enum status status,
                         const struct refusal *refusal, const struct thin_snapshot *files)
{
    struct live_snapshot *snapshot = disk->snapshot;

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
    disk_client_ask(disk->store, DISK_REQUEST_CANCEL, NULL, NULL);
    if (!files) {
        disk_client_mark(disk->store, number, on_looked, disk);
    } else if (snapshot->task.is_thin) {
        disk_client_thin(disk->store, files->side_fd, on_thin_begun, disk);
    } else {
        disk_client_copy(disk->store, files->disk.fds, on_looked, disk);
    }
}

static struct live_snapshot *snapshot_of(struct attached_disk *disk)
{
    struct live_snapshot *snapshot = disk->snapshot;

    if (!snapshot) {
        snapshot = calloc(1, sizeof *snapshot);
        if (!snapshot || timer_new(disk->set->service->config.loop, on_timer, disk,
                                   &snapshot->timer) != STATUS_OK) {
            free(snapshot);
            return NULL;
        }
    }
    return disk->snapshot = snapshot;
}

void disk_snapshot_take(struct attached_disk *disk, const struct disk_task *task)
{
    struct live_snapshot *snapshot =
        store_serves(disk, task->generation) ? snapshot_of(disk) : NULL;
    struct disk_task taken = *task;

    if (!snapshot || task->number < snapshot->task.number) {
        return;
    }
    if (task->number == snapshot->task.number) {
        /* One of the others may have failed, or been deleted. */
        snapshot->task.joint_count = task->joint_count;
        snapshot_report(disk);
        return;
    }
    disk_snapshot_drop(disk, task->number);
    taken.is_thin &= !snapshot->needs_copies;
    if (disk->set->storage && disk->set->storage->driver->cuts_snapshots) {
        snapshot->task = taken;
        snapshot->phase = SNAPSHOT_PHASE_OPENING;
        disk_snapshot_begin(disk, task->number, STATUS_OK, &(struct refusal){0}, NULL);
    } else if (disk_task_start(disk->set->service, DISK_JOB_MAKE_FILES, &taken)) {
        snapshot->task = taken;
        snapshot->phase = SNAPSHOT_PHASE_OPENING;
    }
}

static void on_restore_timer(void *argument)
{
    struct attached_disk *disk = argument;
    const struct vm_record *record = disk->set->record;
    const struct disk_task task = {.place.disk = disk->id,
                                   .vm = record->vm,
                                   .generation = record->generation,
                                   .number = disk->order.restore};

    if (disk->fetch) {
        const struct disk_copying *copying = image_job_restoring(disk->fetch);

        disk_task_report_copying(disk_uplink(disk), &task, atomic_load(&copying->copied_size),
                                 atomic_load(&copying->size));
        timer_start(disk->restore_timer, RESTORE_TELL_MS);
    }
}

void disk_restore_follow(struct attached_disk *disk)
{
    if (disk->order.restore != 0 && timer_new(disk->set->service->config.loop, on_restore_timer,
                                              disk, &disk->restore_timer) == STATUS_OK) {
        timer_start(disk->restore_timer, RESTORE_TELL_MS);
    }
}

void disk_snapshot_free(struct attached_disk *disk)
{
    timer_free(TAKE(disk->restore_timer));
    if (disk->snapshot) {
        timer_free(disk->snapshot->timer);
        free(TAKE(disk->snapshot));
    }
}

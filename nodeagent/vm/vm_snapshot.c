/* A snapshot of a VM that runs: its store copies the files while the guest writes, and cuts the
 * copy off at a flush (docs/PROTOCOL.md, section 13). And the progress of one that is restored. */
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/net/timer.h"
#include "lib/protocol/disk_message.h"
#include "nodeagent/vm/vms_internal.h"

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

static void snapshot_tell(struct vm_entry *entry)
{
    const struct entry_snapshot *snapshot = entry->disk->snapshot;
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    Tccp__DiskState state;

    if (snapshot->phase == SNAPSHOT_PHASE_COPYING) {
        vms_tell_copying(entry->vms, &snapshot->task, snapshot->copy.copied_size,
                         snapshot->copy.size);
    } else if (snapshot->phase == SNAPSHOT_PHASE_FAILED) {
        vms_tell_no_snapshot(entry->vms, &snapshot->task, snapshot->failure, &snapshot->refusal);
    } else if (snapshot->phase == SNAPSHOT_PHASE_TAKEN) {
        report.event = TCCP__VM_EVENT__VM_EVENT_SNAPSHOT_TAKEN;
        report.disk = disk_state_to_message(&snapshot->state, &state);
        vms_tell_task(entry->vms, &snapshot->task, &report);
    }
}

void entry_snapshot_drop(struct vm_entry *entry, uint64_t bound)
{
    struct entry_snapshot *snapshot = entry->disk ? entry->disk->snapshot : NULL;

    if (!snapshot || snapshot->task.number >= bound) {
        return;
    }
    if (snapshot->phase == SNAPSHOT_PHASE_COPYING && entry->disk->store) {
        disk_client_cancel(entry->disk->store, NULL, NULL);
    }
    snapshot->phase = SNAPSHOT_PHASE_NONE;
    timer_stop(snapshot->timer);
}

static void snapshot_fail(struct vm_entry *entry, enum status status)
{
    struct entry_snapshot *snapshot = entry->disk->snapshot;

    entry_snapshot_drop(entry, UINT64_MAX);
    snapshot->phase = SNAPSHOT_PHASE_FAILED;
    snapshot->failure = status;
    snapshot_tell(entry);
}

static bool runs_under(const struct vm_entry *entry, uint64_t generation)
{
    return entry->disk && entry->disk->store && entry->record.generation == generation &&
           entry->granted_generation == generation &&
           (entry->record.state == RECORD_RUNNING || entry->record.state == RECORD_GRANTING);
}

/* At another generation the coordinator asks anew, under another number. */
static bool goes_on(struct vm_entry *entry, enum snapshot_phase phase)
{
    const struct entry_snapshot *snapshot = entry->disk->snapshot;

    if (snapshot->phase == phase && !runs_under(entry, snapshot->task.generation)) {
        entry_snapshot_drop(entry, UINT64_MAX);
    }
    return snapshot->phase == phase;
}

/* Is it an answer to go on from? */
static bool answer_take(struct vm_entry *entry, const struct disk_answer *answer)
{
    struct entry_snapshot *snapshot = entry->disk->snapshot;

    if (--snapshot->asked > 0 || answer->status == STATUS_CLOSED ||
        !goes_on(entry, SNAPSHOT_PHASE_COPYING)) {
        return false;
    }
    if (answer->copy.state == DISK_COPY_FAILED || answer->status != STATUS_OK) {
        snapshot_fail(entry, answer->copy.state == DISK_COPY_FAILED ? answer->copy.failure
                                                                    : answer->status);
        return false;
    }
    snapshot->copy = answer->copy;
    return true;
}

static void on_cut(void *argument, const struct disk_answer *answer)
{
    struct vm_entry *entry = argument;

    if (answer_take(entry, answer)) {
        entry->disk->snapshot->phase = SNAPSHOT_PHASE_TAKEN;
        entry->disk->snapshot->state = answer->state;
        log_event(LOG_NOTICE, "snapshot-taken", "vm=%s",
                  hex_short(digest_view(&entry->record.vm)).text);
        snapshot_tell(entry);
    }
}

static void on_looked(void *argument, const struct disk_answer *answer)
{
    struct vm_entry *entry = argument;
    struct entry_snapshot *snapshot = entry->disk->snapshot;

    if (!answer_take(entry, answer)) {
        return;
    }
    if (answer->copy.state == DISK_COPY_UNDER_WAY) {
        timer_start(snapshot->timer, LOOK_MS);
    } else {
        snapshot->asked++;
        disk_client_cut(entry->disk->store, on_cut, entry);
    }
}

static void on_timer(void *argument)
{
    struct vm_entry *entry = argument;

    if (goes_on(entry, SNAPSHOT_PHASE_COPYING)) {
        entry->disk->snapshot->asked++;
        disk_client_look(entry->disk->store, on_looked, entry);
    }
}

void entry_snapshot_begin(struct vm_entry *entry, uint64_t number, enum status status,
                          const struct refusal *refusal, const int files[STORE_FILE_COUNT])
{
    struct entry_snapshot *snapshot = entry->disk ? entry->disk->snapshot : NULL;

    if (!snapshot || snapshot->task.number != number || !goes_on(entry, SNAPSHOT_PHASE_OPENING)) {
        return;
    }
    if (status != STATUS_OK) {
        snapshot->refusal = *refusal;
        snapshot_fail(entry, status);
        return;
    }
    snapshot->phase = SNAPSHOT_PHASE_COPYING;
    snapshot->copy = (struct disk_copy){0};
    snapshot->asked++;
    /* An earlier agent may have left one. */
    disk_client_cancel(entry->disk->store, NULL, NULL);
    disk_client_copy(entry->disk->store, files, on_looked, entry);
}

static struct entry_snapshot *snapshot_of(struct vm_entry *entry)
{
    struct entry_snapshot *snapshot = entry->disk->snapshot;

    if (!snapshot) {
        snapshot = calloc(1, sizeof *snapshot);
        if (!snapshot ||
            timer_new(entry->vms->config.loop, on_timer, entry, &snapshot->timer) != STATUS_OK) {
            free(snapshot);
            return NULL;
        }
    }
    return entry->disk->snapshot = snapshot;
}

void entry_snapshot_take(struct vm_entry *entry, const struct disk_task *task)
{
    struct entry_snapshot *snapshot =
        runs_under(entry, task->generation) ? snapshot_of(entry) : NULL;

    if (!snapshot || task->number < snapshot->task.number) {
        return;
    }
    if (task->number == snapshot->task.number) {
        snapshot_tell(entry);
        return;
    }
    entry_snapshot_drop(entry, task->number);
    if (vms_do_disk_task(entry->vms, DISK_TASK_MAKE_FILES, task)) {
        snapshot->task = *task;
        snapshot->phase = SNAPSHOT_PHASE_OPENING;
    }
}

static void on_restore_timer(void *argument)
{
    struct vm_entry *entry = argument;
    const struct disk_task task = {.place.vm = entry->record.vm,
                                   .generation = entry->record.generation,
                                   .number = entry->disk->order.restore};

    if (entry->fetch) {
        const struct disk_copying *copying = image_job_restoring(entry->fetch);

        vms_tell_copying(entry->vms, &task, atomic_load(&copying->copied_size),
                         atomic_load(&copying->size));
        timer_start(entry->disk->restore_timer, RESTORE_TELL_MS);
    }
}

void entry_restore_follow(struct vm_entry *entry)
{
    struct entry_disk *disk = entry->disk;

    if (disk && disk->order.restore != 0 &&
        timer_new(entry->vms->config.loop, on_restore_timer, entry, &disk->restore_timer) ==
            STATUS_OK) {
        timer_start(disk->restore_timer, RESTORE_TELL_MS);
    }
}

void entry_snapshot_free(struct vm_entry *entry)
{
    if (entry->disk->restore_timer) {
        timer_free(TAKE(entry->disk->restore_timer));
    }
    if (entry->disk->snapshot) {
        timer_free(entry->disk->snapshot->timer);
        free(TAKE(entry->disk->snapshot));
    }
}

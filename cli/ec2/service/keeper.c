#include "cli/ec2/service/keeper.h"

#include "cli/ec2/model/team.h"
#include "cli/ec2/service/account.h"
#include "cli/ec2/service/image_maker.h"
#include "cli/ec2/service/image_removal.h"
#include "cli/ec2/service/snapshot_disks.h"
#include "cli/ec2/service/steps.h"

#include "lib/base/arithmetic.h"
#include "lib/base/log.h"
#include "lib/base/table.h"
#include "lib/client/vm/vm_share.h"
#include "lib/transport/timer.h"

#include <pthread.h>
#include <stdlib.h>
#include <time.h>
#include <uv.h>

enum {
    WORKER_COUNT = 12,
    SCAN_INTERVAL_MS = 5000,
    TURN_MS = 3000,
    TURN_STEP_COUNT_MAX = 16,
    PAUSE_MIN_MS = 10,
    PASSED_PER_PAUSE = 16,
    CHORE_POLL_MS = 200,
    CHORE_PAUSE_MAX_MS = 300000,
};

struct keeper_entry {
    struct ec2_id id;
    bool is_taken, was_woken;
};

struct ec2_keeper {
    const struct ec2_site *site;
    pthread_mutex_t lock, launch_lock;
    pthread_cond_t has_work;
    struct table queue; /* of entries, the oldest first */
};

void ec2_keeper_wake(struct ec2_keeper *keeper, const char *instance_id)
{
    const struct ec2_id id = ec2_id_derive("i-", instance_id);
    struct keeper_entry *entry;

    pthread_mutex_lock(&keeper->lock);
    entry = table_find(&keeper->queue, &id);
    if (!entry) {
        entry = calloc(1, sizeof *entry);
        ASSERT(entry);
        entry->id = id;
        table_insert(&keeper->queue, entry);
    }
    entry->was_woken = true;
    pthread_cond_signal(&keeper->has_work);
    pthread_mutex_unlock(&keeper->lock);
}

static struct keeper_entry *entry_take(struct ec2_keeper *keeper)
{
    struct keeper_entry *entry;
    size_t cursor = 0;

    pthread_mutex_lock(&keeper->lock);
    while (!(entry = table_next(&keeper->queue, &cursor)) || entry->is_taken) {
        if (!entry) {
            pthread_cond_wait(&keeper->has_work, &keeper->lock);
            cursor = 0;
        }
    }
    entry->is_taken = true;
    entry->was_woken = false;
    pthread_mutex_unlock(&keeper->lock);
    return entry;
}

static void entry_return(struct ec2_keeper *keeper, struct keeper_entry *entry, bool has_more)
{
    pthread_mutex_lock(&keeper->lock);
    (void)table_remove(&keeper->queue, &entry->id);
    entry->is_taken = false;
    if (has_more || entry->was_woken) {
        table_insert(&keeper->queue, entry);
    } else {
        free(entry);
    }
    pthread_mutex_unlock(&keeper->lock);
}

static void failure_log(const char *id, struct ec2_error *error)
{
    log_event(LOG_WARNING, "step-failed", "instance=%s code=%s detail=\"%s\"", id, error->code,
              error->message);
    *error = (struct ec2_error){.code = ""};
}

/* Launches run one at a time, so that an image is uploaded once, and uploads cannot occupy all
 * workers. A launch that does not get its turn soon stays due. */
static enum status step_run(struct ec2_keeper *keeper, const struct ec2_task *task,
                            enum ec2_step step)
{
    struct timespec deadline;
    enum status status;

    if (step != EC2_STEP_LAUNCH) {
        return ec2_step_run(task, step);
    }
    (void)clock_gettime(CLOCK_REALTIME, &deadline);
    deadline.tv_sec++;
    if (pthread_mutex_timedlock(&keeper->launch_lock, &deadline) != 0) {
        return STATUS_OK;
    }
    status = ec2_step_run(task, step);
    pthread_mutex_unlock(&keeper->launch_lock);
    return status;
}

/* Only an instance's own VM is answered for, and not a candidate that merely has its name. */
static bool waits_for_share(const struct ec2_cloud *cloud, const Tccp__Ec2Record *instance)
{
    const Tccp__VmStatus *vm = ec2_cloud_vm(cloud, instance);

    return vm && vm_waits_for_share(vm);
}

/* Returns whether steps remain. One that has failed is left to the next scan, and so is one that
 * somebody else keeps undoing. */
static bool turn_take(struct ec2_keeper *keeper, const char *id)
{
    const struct ec2_site *site = keeper->site;
    struct ec2_error error = {.code = ""};
    OWN(ec2_cloud) struct ec2_cloud cloud = {.site = site, .error = &error};
    OWN(share_turn) struct share_turn share = {0};
    const uint64_t begun_ms = time_boot_ms();
    unsigned failed = 0, step_count = 0;
    bool has_warned = false;

    while (time_boot_ms() - begun_ms < TURN_MS) {
        OWN(ec2_snapshot) struct ec2_snapshot *snapshot = NULL;
        struct ec2_task task = {.cloud = &cloud};
        enum ec2_step step;
        unsigned due;

        if (ec2_account_refresh(&cloud) != STATUS_OK) {
            failure_log(id, &error);
            return false;
        }
        snapshot = ec2_snapshot_take(site->store);
        task.records = snapshot->records;
        task.instance = ec2_record_find(snapshot->records, EC2_INSTANCE, id);
        if (!task.instance) {
            return false;
        }
        if (ec2_cloud_list_vms(&cloud, task.instance) != STATUS_OK) {
            failure_log(id, &error);
            return false;
        }
        task.vm = ec2_cloud_candidate(&cloud, task.instance);
        if (waits_for_share(&cloud, task.instance) &&
            ec2_cloud_check(&cloud, share_turn_take(&share, cloud.session, task.vm)) != STATUS_OK) {
            failure_log(id, &error);
            return false;
        }
        if (!has_warned && share_turn_has_deferred(&share) && task.vm &&
            !task.vm->share_service_connected) {
            log_event(LOG_WARNING, "no-share-service", "instance=%s detail=\"%s\"", id,
                      share.advice.text);
            has_warned = true;
        }
        due = ec2_steps_due(task.records, task.instance, task.vm, now_s()) & ~failed;
        if (due == 0 || step_count == TURN_STEP_COUNT_MAX) {
            return false;
        }
        step = (enum ec2_step)__builtin_ctz(due);
        step_count += step != EC2_STEP_WAIT;
        if (step == EC2_STEP_WAIT) {
            uv_sleep(
                (unsigned)max_u64(PAUSE_MIN_MS, (time_boot_ms() - begun_ms) / PASSED_PER_PAUSE));
        } else if (step_run(keeper, &task, step) != STATUS_OK && !ec2_error_take_conflict(&error)) {
            failed |= 1U << step;
            failure_log(id, &error);
        }
    }
    return true;
}

static void *work(void *argument)
{
    struct ec2_keeper *keeper = argument;

    for (;;) {
        struct keeper_entry *entry = entry_take(keeper);

        entry_return(keeper, entry, turn_take(keeper, entry->id.text));
    }
    return NULL;
}

static void scan(struct ec2_keeper *keeper)
{
    OWN(ec2_snapshot) struct ec2_snapshot *snapshot = NULL;
    struct ec2_error error = {.code = ""};
    OWN(ec2_cloud) struct ec2_cloud cloud = {.site = keeper->site, .error = &error};
    size_t cursor = 0;
    const Tccp__Ec2Record *instance;

    if (ec2_account_refresh(&cloud) != STATUS_OK) {
        log_event(LOG_WARNING,
                  ec2_error_is_transient(&error) ? "coordinator-unavailable" : "records-refused",
                  "detail=\"%s\"", error.message);
        return;
    }
    snapshot = ec2_snapshot_take(keeper->site->store);
    instance = ec2_record_next(snapshot->records, EC2_INSTANCE, &cursor);
    if (instance && ec2_cloud_list_vms(&cloud, NULL) != STATUS_OK) {
        log_event(LOG_WARNING, "coordinator-unavailable", "detail=\"%s\"", error.message);
        return;
    }
    for (; instance; instance = ec2_record_next(snapshot->records, EC2_INSTANCE, &cursor)) {
        if (waits_for_share(&cloud, instance) ||
            ec2_steps_due(snapshot->records, instance, ec2_cloud_candidate(&cloud, instance),
                          now_s()) != 0) {
            ec2_keeper_wake(keeper, instance->id);
        }
    }
}

static void *watch(void *keeper)
{
    for (;;) {
        scan(keeper);
        uv_sleep(SCAN_INTERVAL_MS);
    }
    return NULL;
}

/* Returns whether the record still needed work. */
static bool chore_do(struct ec2_cloud *cloud, const Tccp__Ec2Records *records,
                     const Tccp__Ec2Record *record)
{
    const enum ec2_kind kind = (enum ec2_kind)record->kind_case;
    enum status status;

    if (kind == EC2_VOLUME_SNAPSHOT && record->volume_snapshot->is_deleted) {
        status = ec2_volume_snapshot_tidy(cloud, records, record);
    } else if (kind == EC2_IMAGE && !record->image->is_settled &&
               (record->image->is_deregistered || ec2_is_own_work(records, record))) {
        status = ec2_image_make(cloud, records, record);
    } else if (kind == EC2_IMAGE && record->image->is_deregistered) {
        status = ec2_image_remove(cloud, records, record);
    } else {
        return false;
    }
    if (status != STATUS_OK) {
        log_event(LOG_WARNING, "step-failed", "resource=%s code=%s detail=\"%s\"", record->id,
                  cloud->error->code, cloud->error->message);
    }
    return true;
}

/* An export is long, so each record is read again before its turn. Returns whether any had work. */
static bool chores_do(const struct ec2_site *site, const Tccp__Ec2Records *listed)
{
    bool had_work = false;

    for (size_t i = 0; i < listed->n_records; i++) {
        OWN(ec2_snapshot) struct ec2_snapshot *latest = ec2_snapshot_take(site->store);
        struct ec2_error error = {.code = ""};
        OWN(ec2_cloud) struct ec2_cloud cloud = {.site = site, .error = &error};
        const Tccp__Ec2Record *record = ec2_record_find(
            latest->records, (enum ec2_kind)listed->records[i]->kind_case, listed->records[i]->id);

        had_work |=
            record && !latest->records->is_in_doubt && chore_do(&cloud, latest->records, record);
    }
    return had_work;
}

/* Works on images and snapshots whenever the records change. Otherwise it tries ever less often,
 * because files may have to stay for days. */
static void *tend(void *argument)
{
    const struct ec2_site *site = ((struct ec2_keeper *)argument)->site;
    uint64_t pause_ms = SCAN_INTERVAL_MS;

    for (;;) {
        OWN(ec2_snapshot) struct ec2_snapshot *seen = ec2_snapshot_take(site->store);
        const bool had_work = chores_do(site, seen->records);
        const uint64_t ended_ms = time_boot_ms();
        bool has_changed = false;

        while (!has_changed && (!had_work || time_boot_ms() - ended_ms < pause_ms)) {
            OWN(ec2_snapshot) struct ec2_snapshot *latest = NULL;

            uv_sleep(CHORE_POLL_MS);
            latest = ec2_snapshot_take(site->store);
            has_changed = latest != seen;
        }
        pause_ms = has_changed ? SCAN_INTERVAL_MS : min_u64(pause_ms * 5 / 4, CHORE_PAUSE_MAX_MS);
    }
    return NULL;
}

struct ec2_keeper *ec2_keeper_start(const struct ec2_site *site)
{
    struct ec2_keeper *keeper = malloc(sizeof *keeper);
    bool has_started = true;
    pthread_t thread;

    ASSERT(keeper);
    *keeper = (struct ec2_keeper){.site = site,
                                  .lock = PTHREAD_MUTEX_INITIALIZER,
                                  .launch_lock = PTHREAD_MUTEX_INITIALIZER,
                                  .has_work = PTHREAD_COND_INITIALIZER};
    TABLE_INIT(&keeper->queue, struct keeper_entry, id);
    for (unsigned i = 0; i <= WORKER_COUNT; i++) {
        has_started &= pthread_create(&thread, NULL, i < WORKER_COUNT ? work : watch, keeper) == 0;
    }
    has_started &= pthread_create(&thread, NULL, tend, keeper) == 0;
    return has_started ? keeper : NULL;
}

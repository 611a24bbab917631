/* The node's storage jobs, on real threads. The clock is the test's. */
#include "nodeagent/disk/disk_jobs.h"

#include "tests/support/base/test.h"
#include "tests/support/transport/loop.h"

#include <string.h>
#include <unistd.h>

enum { PATIENCE_MS = 20000, PROBE_COUNT_MAX = 40 };

/* What has happened to one job. Its work lasts until the test opens the gate. */
struct probe {
    atomic_bool is_open;
    enum status result;
    unsigned report_count;
    enum disk_job_outcome outcome;
    uint64_t generation;
    bool is_reported, is_released;
    enum disk_job_start start;
    struct disk_job *job; /* until it is released */
};

struct probe_job {
    struct disk_job job;
    struct probe *probe;
};

static struct {
    uv_loop_t loop;
    struct uplink uplink;
    struct disk_jobs *jobs;
    uint64_t now_ms, registration;
    struct probe probes[PROBE_COUNT_MAX];
    unsigned probe_count;
} world;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
uint64_t __wrap_time_boot_ms(void);
uint64_t __wrap_time_boot_ms(void)
{
    return world.now_ms;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static enum status identify(UNUSED void *argument, struct registrant_identity *ret_identity)
{
    *ret_identity = (struct registrant_identity){.registration_id = world.registration};
    return STATUS_OK;
}

static enum status probe_work(struct disk_job *job)
{
    struct probe *probe = ((struct probe_job *)job)->probe;

    while (!atomic_load(&probe->is_open)) {
        (void)usleep(200);
    }
    return probe->result;
}

static void probe_report(struct disk_job *job, enum disk_job_outcome outcome)
{
    struct probe *probe = ((struct probe_job *)job)->probe;

    probe->report_count++;
    probe->is_reported = true;
    probe->outcome = outcome;
    probe->generation = job->task.generation;
}

static void probe_release(struct disk_job *job)
{
    struct probe *probe = ((struct probe_job *)job)->probe;

    assert_false(probe->is_released);
    probe->is_released = true;
    probe->job = NULL;
}

static struct probe *probe_new(enum disk_job_kind kind, struct disk_task task)
{
    static const struct disk_job_calls calls = {sizeof(struct probe_job), probe_work, probe_report,
                                                .release = probe_release};
    struct probe_job *job = disk_job_new(world.jobs, kind, &task, &calls, NULL);

    assert_true(world.probe_count < PROBE_COUNT_MAX);
    job->probe = &world.probes[world.probe_count++];
    job->probe->job = &job->job;
    return job->probe;
}

static struct probe *submit(enum disk_job_kind kind, struct disk_task task)
{
    struct probe *probe = probe_new(kind, task);

    probe->start = disk_job_submit(probe->job);
    return probe;
}

static struct disk_task numbered(uint64_t number)
{
    return (struct disk_task){.first = number, .number = number};
}

static struct disk_task of_disk(unsigned disk, bool is_shared)
{
    struct disk_task task = {.is_shared = is_shared};

    memcpy(&task.place.disk, &disk, sizeof disk);
    return task;
}

static bool is_cancelled(const struct probe *probe)
{
    return probe->is_released || atomic_load(&probe->job->is_cancelled);
}

static void finish(struct probe *probe)
{
    atomic_store(&probe->is_open, true);
    assert_true(loop_until(&world.loop, &probe->is_released, PATIENCE_MS));
}

/* A transfer that works reports at every tick, so this waits for one. */
static void tick_after(uint64_t passed_ms)
{
    struct probe *clock;

    world.now_ms += passed_ms;
    clock = submit(DISK_JOB_TRANSFER, of_disk(1000 + world.probe_count, false));
    assert_true(loop_until(&world.loop, &clock->is_reported, PATIENCE_MS));
}

static int start(UNUSED void **state)
{
    memset(&world, 0, sizeof world);
    assert_int_equal(uv_loop_init(&world.loop), 0);
    world.uplink.identity = identify;
    world.jobs = disk_jobs_new(&world.loop, &world.uplink);
    return 0;
}

static int stop(UNUSED void **state)
{
    for (unsigned i = 0; i < world.probe_count; i++) {
        atomic_store(&world.probes[i].is_open, true);
    }
    disk_jobs_free(world.jobs);
    for (unsigned i = 0; i < world.probe_count; i++) {
        assert_true(world.probes[i].is_released);
    }
    assert_true(loop_finish(&world.loop));
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

/* Returns '.' if the order starts beside the job, 'w' if it has to wait, 'C' if it also cancels the
 * job, and 'r' if it repeats it. */
static char meet(enum disk_job_kind job_kind, enum disk_job_kind order_kind, struct disk_task task)
{
    const struct probe *job = submit(job_kind, numbered(5));
    const struct probe *order = submit(order_kind, task);
    char result = order->start == DISK_JOB_STARTED ? '.' : 'w';

    if (is_cancelled(job)) {
        assert_int_equal(order->start, DISK_JOB_BLOCKED);
        result = 'C';
    } else if (order->start == DISK_JOB_REPEATED) {
        result = 'r';
    }
    (void)stop(NULL);
    (void)start(NULL);
    return result;
}

TEST(every_pair_of_jobs_on_one_disk_has_its_rule)
{
    /* The columns are the kinds of an order with a higher number, in the order of the enum. */
    static const char *const expected[DISK_JOB_KIND_COUNT] = {
        [DISK_JOB_ERASE] = "wwwwwww.........",
        [DISK_JOB_COLLECT] = "wwwwwww.........",
        [DISK_JOB_MAKE_FILES] = "wwwwwww.........",
        [DISK_JOB_SNAPSHOT] = "CCCCwCC.........",
        [DISK_JOB_POOL_MOVE] = "CwCCCCC.........",
        [DISK_JOB_TRANSFER] = "CCCCCCC.........",
        [DISK_JOB_CLAIM] = "................",
        [DISK_JOB_EXPORT] = ".......Cw.......",
        [DISK_JOB_REMOVE_EXPORT] = ".......ww.......",
        [DISK_JOB_SWEEP] = ".........w......",
        [DISK_JOB_UPLOAD] = "..........Cw....",
        [DISK_JOB_REMOVE_UPLOAD] = "..........ww....",
        [DISK_JOB_BACKUP] = "............CC..",
        [DISK_JOB_BACKUP_STEP] = "............CC..",
        [DISK_JOB_REQUEST] = "................",
        [DISK_JOB_RESTORE] = "C..CC.C.....C..C",
    };

    for (enum disk_job_kind job = 0; job < DISK_JOB_KIND_COUNT; job++) {
        char row[DISK_JOB_KIND_COUNT + 1] = "";

        for (enum disk_job_kind order = 0; order < DISK_JOB_KIND_COUNT; order++) {
            row[order] = meet(job, order, numbered(6));
        }
        assert_string_equal(row, expected[job]);
        assert_int_equal(meet(job, job, of_disk(1, false)), '.');
    }
}

TEST(a_snapshot_gives_way_only_to_a_higher_number_or_to_an_erasure)
{
    assert_int_equal(meet(DISK_JOB_SNAPSHOT, DISK_JOB_COLLECT, numbered(5)), 'w');
    assert_int_equal(meet(DISK_JOB_SNAPSHOT, DISK_JOB_SNAPSHOT, numbered(4)), 'w');
    assert_int_equal(meet(DISK_JOB_SNAPSHOT, DISK_JOB_SNAPSHOT, numbered(5)), 'r');
    assert_int_equal(meet(DISK_JOB_SNAPSHOT, DISK_JOB_ERASE, numbered(0)), 'C');
}

TEST(an_export_gives_way_only_to_a_removal_that_covers_it)
{
    struct disk_task removal = {.first = 1, .number = 9};

    assert_int_equal(meet(DISK_JOB_UPLOAD, DISK_JOB_REMOVE_UPLOAD, numbered(5)), 'C');
    assert_int_equal(meet(DISK_JOB_EXPORT, DISK_JOB_REMOVE_EXPORT, numbered(4)), 'w');
    assert_int_equal(meet(DISK_JOB_EXPORT, DISK_JOB_REMOVE_EXPORT, removal), 'C');
    removal.order.snapshots[removal.order.snapshot_count++] = 5;
    assert_int_equal(meet(DISK_JOB_EXPORT, DISK_JOB_REMOVE_EXPORT, removal), 'w');
}

TEST(removals_wait_in_turn_for_the_copy_that_they_have_cancelled)
{
    struct probe *copy = submit(DISK_JOB_EXPORT, numbered(5));
    struct probe *first = submit(DISK_JOB_REMOVE_EXPORT, numbered(5));
    struct probe *second = submit(DISK_JOB_REMOVE_EXPORT, numbered(4));

    assert_int_equal(submit(DISK_JOB_REMOVE_EXPORT, numbered(4))->start, DISK_JOB_REPEATED);
    assert_int_equal(submit(DISK_JOB_EXPORT, numbered(5))->start, DISK_JOB_BLOCKED);
    assert_false(first->job->is_working);
    finish(copy);
    assert_int_equal(copy->report_count, 0);
    assert_true(first->job->is_working && !second->job->is_working);
    finish(first);
    finish(second);
    assert_true(first->outcome == DISK_JOB_DONE && second->outcome == DISK_JOB_DONE);
    assert_int_equal(submit(DISK_JOB_EXPORT, numbered(5))->start, DISK_JOB_STARTED);
}

TEST(a_vm_can_open_a_disk_only_after_the_thread_of_its_job_has_ended)
{
    const struct digest disk = {{0}};
    struct probe *snapshot = submit(DISK_JOB_SNAPSHOT, numbered(5));

    (void)submit(DISK_JOB_EXPORT, numbered(4));
    assert_false(disk_jobs_make_way(world.jobs, &disk, DISK_JOB_CLAIM));
    finish(snapshot);
    assert_true(disk_jobs_make_way(world.jobs, &disk, DISK_JOB_CLAIM));
}

TEST(the_outcome_follows_from_the_status_of_the_work)
{
    static const struct {
        enum status status;
        enum disk_job_outcome outcome;
    } ends[] = {{STATUS_OK, DISK_JOB_DONE},
                {STATUS_BUSY, DISK_JOB_INTERRUPTED},
                {STATUS_CLOSED, DISK_JOB_INTERRUPTED},
                {STATUS_FULL, DISK_JOB_FAILED}};

    for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
        struct probe *probe = submit(DISK_JOB_SNAPSHOT, numbered(5));

        probe->result = ends[i].status;
        finish(probe);
        assert_true(probe->report_count == 1 && probe->outcome == ends[i].outcome);
    }
}

TEST(an_export_follows_the_generation_of_its_last_order_but_an_erasure_does_not)
{
    const struct probe *export = submit(DISK_JOB_EXPORT, (struct disk_task){.generation = 1});
    struct probe *erasure = submit(DISK_JOB_ERASE, (struct disk_task){.generation = 1});

    (void)submit(DISK_JOB_EXPORT, (struct disk_task){.generation = 2});
    (void)submit(DISK_JOB_ERASE, (struct disk_task){.generation = 2});
    finish(erasure);
    assert_true(export->outcome == DISK_JOB_RUNNING && export->generation == 2);
    assert_true(erasure->outcome == DISK_JOB_DONE && erasure->generation == 1);
}

TEST(shared_storage_that_hangs_delays_no_job_on_a_local_disk)
{
    static const enum disk_job_kind kinds[] = {DISK_JOB_ERASE, DISK_JOB_EXPORT, DISK_JOB_UPLOAD,
                                               DISK_JOB_BACKUP, DISK_JOB_REQUEST};

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        for (unsigned disk = 1; disk <= 4; disk++) {
            (void)submit(kinds[i], of_disk(disk, true));
        }
        (void)submit(DISK_JOB_POOL_MOVE, of_disk(10 + (unsigned)i, false));
        finish(submit(kinds[i], of_disk(5, false)));
    }
}

TEST(a_full_queue_refuses_only_its_own_jobs)
{
    for (unsigned i = 0; i < 16; i++) {
        assert_int_equal(submit(DISK_JOB_REQUEST, numbered(1))->start, DISK_JOB_STARTED);
    }
    assert_int_equal(submit(DISK_JOB_REQUEST, numbered(1))->start, DISK_JOB_NO_ROOM);
    assert_int_equal(submit(DISK_JOB_REQUEST, of_disk(0, true))->start, DISK_JOB_STARTED);
    assert_int_equal(submit(DISK_JOB_ERASE, numbered(1))->start, DISK_JOB_STARTED);
}

TEST(a_backup_is_cancelled_thirty_seconds_after_its_last_order_and_a_snapshot_is_not)
{
    const struct probe *backup = submit(DISK_JOB_BACKUP, numbered(5));
    const struct probe *snapshot = submit(DISK_JOB_SNAPSHOT, numbered(5));

    world.now_ms += 20000;
    (void)submit(DISK_JOB_BACKUP, numbered(5));
    tick_after(29999);
    assert_false(is_cancelled(backup));
    tick_after(1);
    assert_true(is_cancelled(backup) && !is_cancelled(snapshot));
}

TEST(a_transfer_that_is_not_copying_lasts_thirty_seconds_or_until_an_order_cancels_it)
{
    struct probe *waiting = probe_new(DISK_JOB_TRANSFER, of_disk(1, false));
    struct probe *erased = probe_new(DISK_JOB_TRANSFER, of_disk(2, false));
    const struct probe *copying = submit(DISK_JOB_TRANSFER, of_disk(3, false));

    assert_int_equal(disk_job_admit(waiting->job), DISK_JOB_STARTED);
    assert_int_equal(disk_job_admit(erased->job), DISK_JOB_STARTED);
    assert_int_equal(submit(DISK_JOB_ERASE, of_disk(2, false))->start, DISK_JOB_STARTED);
    assert_true(erased->is_released);
    tick_after(30000);
    assert_false(is_cancelled(waiting));
    tick_after(1);
    assert_true(waiting->is_released && !is_cancelled(copying));

    world.registration++;
    tick_after(0);
    assert_true(is_cancelled(copying));
}

TEST(a_finished_transfer_answers_its_order_again_but_a_failed_one_starts_over)
{
    struct probe *failed = submit(DISK_JOB_TRANSFER, numbered(0)), *done;

    failed->result = STATUS_CLOSED;
    finish(failed);
    done = submit(DISK_JOB_TRANSFER, numbered(0));
    atomic_store(&done->is_open, true);
    while (done->outcome != DISK_JOB_DONE) {
        assert_true(loop_until(&world.loop, &done->is_reported, PATIENCE_MS));
        done->is_reported = false;
    }
    assert_int_equal(submit(DISK_JOB_TRANSFER, numbered(0))->start, DISK_JOB_REPEATED);
    assert_true(done->is_reported);
}

#include "nodeagent/host/drive_watch.h"

#include "lib/appliance/init_link.h"
#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/daemon/worker.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <string.h>

/* A busy drive can take long to flush, and drivers need up to a minute to reset a controller. */
enum { TEST_INTERVAL_MS = 10000, TEST_PATIENCE_MS = 120000 };

struct drive_watch {
    struct drive_watch_config config;
    struct worker *worker;
    struct timer *timer; /* It is NULL while the watch closes. */
    enum drive_condition condition;
    uint64_t testing_since_ms; /* 0 unless a test is under way. */
    /* These belong to the thread during a test. */
    const char *failed_directory;
    int error;
};

/* A missing directory, a full one, or one that cannot hold unnamed files says nothing about the
 * drive. XFS and ext4 report a damaged file system as EUCLEAN or EBADMSG. */
static bool is_drive_error(int error)
{
    return error == EIO || error == EROFS || error == EUCLEAN || error == EBADMSG;
}

static void test_work(void *argument)
{
    struct drive_watch *watch = argument;

    watch->failed_directory = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(watch->config.directories); i++) {
        const char *directory = watch->config.directories[i];
        OWN(fd) int file = directory ? open(directory, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600) : -1;

        if (directory &&
            (file < 0 || !fd_write_all(file, view_string("test")) || fdatasync(file) != 0) &&
            is_drive_error(errno)) {
            watch->error = errno;
            watch->failed_directory = directory;
        }
    }
}

static void condition_set(struct drive_watch *watch, const char *directory, const char *error)
{
    enum drive_condition condition = DRIVE_FAILED;

    if (!error) {
        condition = access(HOST_DEGRADED_FILE, F_OK) == 0 ? DRIVE_DEGRADED : DRIVE_WORKS;
    }
    if (condition == watch->condition) {
        return;
    }
    if (condition == DRIVE_FAILED) {
        log_event(LOG_ERROR, "drive-failed", "directory=\"%s\" error=\"%s\"", directory, error);
    } else if (watch->condition == DRIVE_FAILED) {
        log_event(LOG_NOTICE, "drive-works", "text=\"writes succeed again\"");
    }
    watch->condition = condition;
    watch->config.on_change(watch->config.argument);
}

static void test_done(void *argument)
{
    struct drive_watch *watch = argument;

    watch->testing_since_ms = 0;
    if (watch->timer) {
        condition_set(watch, watch->failed_directory,
                      watch->failed_directory ? strerror(watch->error) : NULL);
    }
}

static void on_timer(void *argument)
{
    struct drive_watch *watch = argument;

    if (watch->testing_since_ms == 0) {
        if (worker_submit(watch->worker, test_work, test_done, watch) == STATUS_OK) {
            watch->testing_since_ms = time_boot_ms();
        }
    } else if (time_boot_ms() - watch->testing_since_ms > TEST_PATIENCE_MS) {
        condition_set(watch, watch->config.directories[0], "a write does not finish");
    }
    timer_start(watch->timer, TEST_INTERVAL_MS);
}

DEFINE_OWN_POINTER(drive_watch, drive_watch_close)

enum status drive_watch_open(const struct drive_watch_config *config,
                             struct drive_watch **ret_watch)
{
    OWN(drive_watch) struct drive_watch *watch = calloc(1, sizeof *watch);

    if (!watch) {
        return STATUS_NO_MEMORY;
    }
    watch->config = *config;
    TRY(timer_new(config->loop, on_timer, watch, &watch->timer));
    TRY(worker_open(config->loop, 1, 1, &watch->worker));
    on_timer(watch);
    *ret_watch = TAKE(watch);
    return STATUS_OK;
}

void drive_watch_close(struct drive_watch *watch)
{
    if (watch) {
        timer_free(TAKE(watch->timer));
        worker_close(watch->worker);
        free(watch);
    }
}

enum drive_condition drive_watch_condition(const struct drive_watch *watch)
{
    return watch ? watch->condition : DRIVE_WORKS;
}

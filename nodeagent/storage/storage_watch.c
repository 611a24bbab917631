#include "nodeagent/storage/storage_watch.h"

#include "lib/base/arithmetic.h"
#include "lib/daemon/file.h"
#include "lib/daemon/worker.h"
#include "lib/transport/timer.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define EXPORTS_MARKED_NAME "exports-marked"

enum { CHECK_INTERVAL_MS = 1000, CHECK_PATIENCE_MS = 30000, KNOWN_COUNT_MAX = 32 };

struct known_files {
    struct known_file files[KNOWN_COUNT_MAX]; /* a ring */
    size_t count;                             /* ever added */
};

enum condition { CONDITION_UNCHECKED, CONDITION_MARKED, CONDITION_UNMARKED };

struct watched {
    struct storage_watch *watch;
    enum storage_role role;
    struct worker *worker; /* NULL: the node has no such directory */
    enum condition condition;
    uint64_t checking_since_ms; /* 0: no check is under way */
    struct directory_space space;
    /* These belong to the thread during a check. */
    struct directory_space measured;
    struct known_files known;
    enum status status;
    struct refusal refusal;
};

struct storage_watch {
    struct storage_watch_config config;
    struct watched watched[STORAGE_ROLE_COUNT];
    struct known_files known;
    struct timer *timer; /* NULL while it closes */
    char exports_marked_path[PATH_MAX];
    bool exports_need_mark;
};

static bool needs_mark(const struct watched *watched)
{
    return watched->worker &&
           (watched->role != STORAGE_EXPORTS || watched->watch->exports_need_mark);
}

static const struct storage *storage_of(const struct watched *watched)
{
    return &watched->watch->config.storages[watched->role];
}

static void condition_set(struct watched *watched, enum condition condition, const char *why)
{
    struct storage_watch *watch = watched->watch;
    const struct storage *storage = storage_of(watched);
    const uint32_t before = storage_watch_unmarked(watch);

    if (watched->condition == condition) {
        return;
    }
    watched->condition = condition;
    if (condition == CONDITION_MARKED) {
        storage->driver->log_check(storage, watched->role, "storage-available", NULL);
    } else {
        storage->driver->log_check(
            storage, watched->role,
            needs_mark(watched) ? "storage-unavailable" : "storage-unguarded", why);
    }
    if (condition == CONDITION_MARKED && !needs_mark(watched)) {
        watch->exports_need_mark = true;
        /* A failure is logged, and the next agent tries again. */
        (void)!file_replace(watch->exports_marked_path, view_string("yes\n"));
    }
    if (storage_watch_unmarked(watch) != before) {
        watch->config.on_change(watch->config.argument);
    }
}

static void check_work(void *argument)
{
    struct watched *watched = argument;
    const struct storage *storage = storage_of(watched);

    watched->status = storage->driver->check(storage, watched->known.files,
                                             min_u64(watched->known.count, KNOWN_COUNT_MAX),
                                             &watched->measured, &watched->refusal);
}

static void check_done(void *argument)
{
    struct watched *watched = argument;

    watched->checking_since_ms = 0;
    watched->space = watched->measured;
    if (watched->watch->timer) {
        condition_set(watched, watched->status == STATUS_OK ? CONDITION_MARKED : CONDITION_UNMARKED,
                      watched->refusal.detail);
    }
}

static void check_begin(struct watched *watched)
{
    if (watched->checking_since_ms != 0) {
        if (time_boot_ms() - watched->checking_since_ms > CHECK_PATIENCE_MS) {
            condition_set(watched, CONDITION_UNMARKED, "it does not answer");
        }
        return;
    }
    if (watched->role != STORAGE_EXPORTS) {
        watched->known = watched->watch->known;
    }
    if (worker_submit(watched->worker, check_work, check_done, watched) == STATUS_OK) {
        watched->checking_since_ms = time_boot_ms();
    }
}

static void on_timer(void *argument)
{
    struct storage_watch *watch = argument;

    for (unsigned role = 0; role < STORAGE_ROLE_COUNT; role++) {
        if (watch->watched[role].worker) {
            check_begin(&watch->watched[role]);
        }
    }
    timer_start(watch->timer, CHECK_INTERVAL_MS);
}

DEFINE_OWN_POINTER(storage_watch, storage_watch_close)

enum status storage_watch_open(const struct storage_watch_config *config,
                               struct storage_watch **ret_watch)
{
    OWN(storage_watch) struct storage_watch *watch = calloc(1, sizeof *watch);

    if (!watch) {
        return STATUS_NO_MEMORY;
    }
    watch->config = *config;
    (void)snprintf(watch->exports_marked_path, PATH_MAX, "%s/" EXPORTS_MARKED_NAME,
                   config->state_directory);
    watch->exports_need_mark = access(watch->exports_marked_path, F_OK) == 0;
    TRY(timer_new(config->loop, on_timer, watch, &watch->timer));
    for (enum storage_role role = 0; role < STORAGE_ROLE_COUNT; role++) {
        watch->watched[role] = (struct watched){.watch = watch, .role = role};
        if (config->storages[role].driver) {
            TRY(worker_open(config->loop, 1, 1, &watch->watched[role].worker));
        }
    }
    on_timer(watch);
    *ret_watch = TAKE(watch);
    return STATUS_OK;
}

void storage_watch_close(struct storage_watch *watch)
{
    if (!watch) {
        return;
    }
    timer_free(TAKE(watch->timer));
    for (unsigned role = 0; role < STORAGE_ROLE_COUNT; role++) {
        worker_close(watch->watched[role].worker);
    }
    free(watch);
}

uint32_t storage_watch_unmarked(const struct storage_watch *watch)
{
    uint32_t roles = 0;

    for (unsigned role = 0; watch && role < STORAGE_ROLE_COUNT; role++) {
        const struct watched *watched = &watch->watched[role];

        if (needs_mark(watched) && watched->condition != CONDITION_MARKED) {
            roles |= 1U << role;
        }
    }
    return roles;
}

struct storage_space storage_watch_space(const struct storage_watch *watch)
{
    const uint32_t unmarked = storage_watch_unmarked(watch);
    struct storage_space space = {0};

    for (unsigned role = 0; watch && role < STORAGE_ROLE_COUNT; role++) {
        /* Without its mount, the figures are those of another file system. */
        if (!(unmarked & 1U << role)) {
            space.directories[role] = watch->watched[role].space;
        }
    }
    return space;
}

void storage_watch_expect(struct storage_watch *watch, const struct known_file *known)
{
    if (storage_watch_unmarked(watch) != 0) {
        watch->known.files[watch->known.count++ % KNOWN_COUNT_MAX] = *known;
        timer_start(watch->timer, 0);
    }
}

const char *storage_watch_export_path(const struct storage_watch *watch)
{
    const struct storage *exports = &watch->config.storages[STORAGE_EXPORTS];

    return watch->exports_need_mark ? exports->path : exports->name;
}

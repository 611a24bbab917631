/* A disk that lasts, from the order to the VM's end: its store, and what QEMU is told about it
 * (docs/PROTOCOL.md, section 13). */
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/net/timer.h"
#include "lib/protocol/vm_keys.h"
#include "nodeagent/vm/vms_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    RETRY_MS = 2000, /* a guest that waits for its disk tries again so often */
    /* A fence ends QEMU and its store together, and the launcher's word says more than ours. */
    STORE_GONE_MS = 250,
};

static void log_disk(const struct vm_entry *entry, enum log_level level, const char *event,
                     const char *detail)
{
    log_event(level, event, "vm=%s detail=\"%s\"", hex_short(digest_view(&entry->record.vm)).text,
              detail);
}

static struct entry_disk *disk_of(struct vm_entry *entry)
{
    if (!entry->disk) {
        entry->disk = calloc(1, sizeof *entry->disk);
        ASSERT(entry->disk);
    }
    return entry->disk;
}

static void disk_fail(struct vm_entry *entry, const struct disk_answer *answer)
{
    if (answer->status == STATUS_REFUSED) {
        entry->disk->found = answer->state;
    }
    entry_fail(entry, "its disk", answer->status, answer->refusal);
}

/* --- a guest that waits for its disk --- */

static void problem_set(struct vm_entry *entry, const char *problem)
{
    struct entry_disk *disk = entry->disk;

    if (strncmp(disk->problem, problem, sizeof disk->problem - 1) != 0) {
        (void)snprintf(disk->problem, sizeof disk->problem, "%s", problem);
        log_disk(entry, problem[0] ? LOG_WARNING : LOG_NOTICE,
                 problem[0] ? "vm-waits-for-disk" : "vm-has-disk-again", problem);
        vms_tell_guest(entry);
    }
}

static void on_problem(void *argument, const struct disk_answer *answer)
{
    struct vm_entry *entry = argument;

    entry->disk->asks_why = false;
    if (entry->disk->is_waited_for) {
        problem_set(entry, answer->problem[0] ? answer->problem : "a read or write has failed");
    }
}

void entry_disk_event(struct vm_entry *entry, const char *name)
{
    struct entry_disk *disk = entry->disk;

    if (!disk || !disk->store || strcmp(name, "BLOCK_IO_ERROR") != 0) {
        return;
    }
    disk->is_waited_for = true;
    timer_start(disk->timer, RETRY_MS);
    if (!disk->asks_why) {
        disk->asks_why = true;
        disk_client_note(disk->store, on_problem, entry);
    }
}

static void on_timer(void *argument)
{
    struct vm_entry *entry = argument;
    struct entry_disk *disk = entry->disk;

    if (!disk->store) {
        entry_end(entry, RECORD_FAILED, "its disk: tccp-disk has ended");
    } else if (!disk->is_waited_for) {
        problem_set(entry, "");
    } else {
        /* Not under a migration's hands, and not without a grant. */
        if (entry->record.state == RECORD_RUNNING) {
            disk->is_waited_for = false;
            vm_retry_disk(entry->vm);
        }
        timer_start(disk->timer, RETRY_MS);
    }
}

/* --- its start --- */

enum status entry_disk_ordered(struct vm_entry *entry, const struct launch_order *order,
                               struct view key, struct refusal *refusal)
{
    const struct disk_order *ordered;
    struct entry_disk *disk;

    if (!order->guest || !order->guest->request.guest->disk_lasts) {
        return STATUS_OK;
    }
    ordered = &order->guest->disk;
    disk = disk_of(entry);
    if (disk->folder) {
        return STATUS_OK;
    }
    disk->is_shared = ordered->storage[0] != '\0';
    disk->folder = vms_disk_folder(entry->vms, ordered->storage);
    if (entry->is_held) {
        return STATUS_OK; /* Its store has key and files from an earlier agent. */
    }
    if (!disk->folder) {
        return refuse(refusal, REFUSAL_DISK_MISSING, "the node does not have the storage %s",
                      ordered->storage);
    }
    disk->order = *ordered;
    return vm_disk_key(key, &entry->record.vm, &disk->key);
}

void entry_disk_fetch(const struct vm_entry *entry, struct image_order *order)
{
    const struct entry_disk *disk = entry->disk;

    if (!disk) {
        return;
    }
    order->disk_folder = disk->folder;
    if (entry->migration != 0) {
        order->disk_opening = disk->is_shared ? DISK_FILES_EXISTING : DISK_FILES_EMPTY;
    } else {
        order->disk_opening =
            disk->order.state.sequence == 0 ? DISK_FILES_ANY : DISK_FILES_EXISTING;
        order->restore = disk->order.restore;
    }
}

static void on_store_gone(void *argument)
{
    struct vm_entry *entry = argument;

    disk_client_close(TAKE(entry->disk->store));
    timer_start(entry->disk->timer, STORE_GONE_MS);
}

enum status entry_disk_started(struct vm_entry *entry, int store_fd)
{
    struct entry_disk *disk;
    enum status status;

    if (store_fd < 0) {
        return entry->disk ? STATUS_NOT_FOUND : STATUS_OK;
    }
    disk = disk_of(entry);
    status = timer_new(entry->vms->config.loop, on_timer, entry, &disk->timer);
    if (status == STATUS_OK) {
        status =
            disk_client_open(entry->vms->config.loop, store_fd, on_store_gone, entry, &disk->store);
    }
    if (status != STATUS_OK) {
        (void)close(store_fd);
    }
    return status;
}

static void on_opened(void *argument, const struct disk_answer *answer)
{
    struct vm_entry *entry = argument;

    if (entry->record.state != RECORD_ATTACHING) {
        return;
    }
    if (answer->status != STATUS_OK) {
        disk_fail(entry, answer);
        return;
    }
    entry->disk->is_open = true;
    entry->disk->opened = answer->state;
    vms_tell_opened(entry);
    entry_try_attach(entry);
}

enum status entry_disk_open(struct vm_entry *entry)
{
    struct entry_disk *disk = entry->disk;
    struct disk_setup setup;
    int pair[2];

    if (!disk) {
        return STATUS_OK;
    }
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) {
        return STATUS_IO;
    }
    setup = (struct disk_setup){
        .key = secret_view(&disk->key),
        .nbd_fd = pair[0],
        .size = disk->order.size,
        .remembered = entry->migration == 0 ? &disk->order.state : NULL,
    };
    memcpy(setup.files, entry->images.store, sizeof setup.files);
    disk_client_setup(disk->store, &setup, on_opened, entry);
    (void)close(pair[0]);
    secret_free(&disk->key);
    entry->images.overlay = pair[1];
    return STATUS_OK;
}

/* --- under a grant --- */

static void on_grown(void *argument, enum status status, const char *error, uint64_t size)
{
    struct vm_entry *entry = argument;
    struct entry_disk *disk = entry->disk;

    disk->is_growing = false;
    if (status == STATUS_OK) {
        disk->size = size;
    } else {
        /* The coordinator asks again. */
        log_disk(entry, LOG_WARNING, "disk-not-grown", error);
    }
    if (TAKE(disk->runs_when_grown) && entry->record.state == RECORD_GRANTING &&
        disk->run_generation == entry->applying_generation && disk->runs_asked == 0) {
        entry_let_run(entry);
    } else {
        vms_tell_guest(entry);
    }
}

static void grow(struct vm_entry *entry)
{
    struct entry_disk *disk = entry->disk;

    if (!disk->is_growing) {
        disk->is_growing = true;
        vm_grow_disk(entry->vm, 0, disk->order.size, on_grown, entry);
    }
}

static void on_store_runs(void *argument, const struct disk_answer *answer)
{
    struct vm_entry *entry = argument;
    struct entry_disk *disk = entry->disk;

    if (--disk->runs_asked > 0 || entry->record.state != RECORD_GRANTING ||
        disk->run_generation != entry->applying_generation) {
        return;
    }
    if (answer->status == STATUS_REFUSED) {
        disk_fail(entry, answer);
    } else if (answer->status != STATUS_OK) {
        char error[RECORD_DETAIL_SIZE];

        (void)snprintf(error, sizeof error, "its disk: %s", status_text(answer->status));
        entry_does_not_run(entry, error);
    } else if (entry->record.is_whole) {
        entry_let_run(entry);
    } else {
        /* A guest that boots grows its file system to what it finds. */
        disk->runs_when_grown = true;
        grow(entry);
    }
}

bool entry_disk_may_run(const struct vm_entry *entry)
{
    const struct entry_disk *disk = entry->disk;

    return !disk || (disk->store && disk->order_generation >= entry->applying_generation);
}

void entry_disk_run(struct vm_entry *entry)
{
    struct entry_disk *disk = entry->disk;

    disk->runs_asked++;
    disk->run_generation = entry->applying_generation;
    /* A note that came before this generation may not have counted. */
    disk->told = (struct disk_state){0};
    disk_client_run(disk->store, &disk->order.state, disk->order.size, on_store_runs, entry);
}

static void on_limit_raised(void *argument, const struct disk_answer *answer)
{
    struct vm_entry *entry = argument;

    entry->disk->is_growing = false;
    if (answer->status == STATUS_OK && entry->record.state == RECORD_RUNNING) {
        grow(entry);
    }
}

void entry_disk_fit(struct vm_entry *entry)
{
    struct entry_disk *disk = entry->disk;

    if (disk && disk->store && !disk->is_growing && disk->size < disk->order.size &&
        entry->record.state == RECORD_RUNNING &&
        disk->order_generation == entry->granted_generation) {
        disk->is_growing = true;
        disk_client_run(disk->store, &disk->order.state, disk->order.size, on_limit_raised, entry);
    }
}

void entry_disk_command(struct vm_entry *entry, uint64_t generation, const struct disk_order *order)
{
    struct entry_disk *disk = entry->disk;

    /* Until it is open, the state of the order is the one that counts. */
    if (!disk || generation < disk->order_generation ||
        (!disk->is_open && !entry->record.is_whole)) {
        return;
    }
    disk->order = *order;
    disk->order_generation = generation;
    entry_keyed(entry);
    entry_disk_fit(entry);
    if (entry->record.state == RECORD_RUNNING && disk->size >= order->size) {
        vms_tell_guest(entry);
    }
}

/* --- its end --- */

static void on_last_state(void *argument, const struct disk_answer *answer)
{
    struct vm_entry *entry = argument;

    if (answer->status == STATUS_OK) {
        entry->disk->last = answer->state;
    }
    disk_client_close(TAKE(entry->disk->store));
    entry_answered(entry);
}

bool entry_disk_close(struct vm_entry *entry)
{
    struct entry_disk *disk = entry->disk;

    if (!disk) {
        return false;
    }
    if (disk->store) {
        entry->calls++;
        disk_client_release(disk->store, on_last_state, entry);
        return true;
    }
    secret_free(&disk->key);
    entry_snapshot_free(entry);
    if (disk->timer) {
        timer_free(TAKE(disk->timer));
    }
    return false;
}

void entry_disk_free(struct vm_entry *entry)
{
    if (entry->disk) {
        disk_client_close(TAKE(entry->disk->store));
        (void)entry_disk_close(entry);
        free(TAKE(entry->disk));
    }
}

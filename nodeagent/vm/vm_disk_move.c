#include "nodeagent/vm/vm_disk_move.h"

#include "lib/net/timer.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { LOOK_MS = 50, TELL_MS = 1000 };

/* The opening of the snapshots' files, on a thread. One of the entry's calls: what it makes is
 * there before the VM is over here and its files can be erased. */
struct opening {
    struct vm_entry *entry;
    struct disk_move *move; /* NULL: that has ended */
    struct disk_place place;
    struct disk_order order;
    enum disk_opening how;
    /* The thread's, until it is done. */
    enum status status;
    struct refusal refusal;
    int files[DISK_SNAPSHOT_COUNT_MAX][STORE_FILE_COUNT];
    unsigned count; /* of sets that are open */
};

struct disk_move {
    struct disk_move_config config; /* channel_fd is -1 once the store has it */
    struct secret key;              /* until then */
    struct timer *timer;
    struct opening *opening;
    uint64_t told_ms;
};

static struct disk_client *store_of(const struct disk_move *move)
{
    return move->config.entry->disk->store;
}

static bool store_has_channel(const struct disk_move *move)
{
    return move->config.channel_fd < 0;
}

const char *disk_move_failure_text(enum migration_side side, enum status failure)
{
    if (failure == STATUS_FULL) {
        return "the destination's folder of disks is full";
    }
    if (failure == STATUS_TIMEOUT) {
        return "the destination does not take the disk's data in time";
    }
    if (failure == STATUS_UNTRUSTED) {
        return "the disk's data was changed on its way";
    }
    if (failure == STATUS_CLOSED) {
        return "the connection that carries the disk was lost";
    }
    if (failure == STATUS_TOO_LARGE || failure == STATUS_CONFLICT) {
        return "the source sends other files than those of this disk and its snapshots";
    }
    return side == SIDE_SOURCE ? "the source cannot send the disk's files"
                               : "the destination cannot take the disk's files";
}

/* --- the store --- */

static void store_failed(struct disk_move *move, enum status failure)
{
    if (store_of(move)) {
        disk_client_forget(store_of(move), move);
    }
    move->config.on_failed(move->config.entry, disk_move_failure_text(move->config.side, failure));
}

static void progress_tell(struct disk_move *move, const struct disk_copy *copy)
{
    const struct vm_entry *entry = move->config.entry;
    const struct disk_task task = {.place.vm = entry->record.vm,
                                   .generation = move->config.generation};
    const uint64_t now_ms = time_boot_ms();

    if (now_ms - move->told_ms >= TELL_MS) {
        move->told_ms = now_ms;
        vms_tell_copying(entry->vms, &task, copy->copied_size, copy->size);
    }
}

static void on_looked(void *argument, const struct disk_answer *answer)
{
    struct disk_move *move = argument;
    const struct disk_copy *copy = &answer->copy;

    if (answer->status != STATUS_OK || copy->state == DISK_COPY_NONE) {
        store_failed(move, STATUS_IO);
    } else if (copy->state == DISK_COPY_FAILED) {
        store_failed(move, copy->failure);
    } else if (copy->state != DISK_COPY_ARRIVED) {
        timer_start(move->timer, LOOK_MS);
        if (move->config.side == SIDE_SOURCE) {
            progress_tell(move, copy);
        }
        if (copy->state == DISK_COPY_IN_STEP) {
            move->config.on_in_step(move->config.entry);
        }
    }
}

static void on_added(void *argument, const struct disk_answer *answer)
{
    if (answer->status != STATUS_OK) {
        store_failed(argument, STATUS_IO);
    }
}

static void store_begin_copy(struct disk_move *move, const struct opening *opening)
{
    struct disk_client *store = store_of(move);
    const int fd = move->config.channel_fd;

    /* A snapshot that was being taken is not wanted any more. */
    disk_client_cancel(store, NULL, NULL);
    for (unsigned i = 0; i < opening->count; i++) {
        disk_client_add(store, opening->order.snapshots[i], opening->files[i], on_added, move);
    }
    if (move->config.side == SIDE_SOURCE) {
        disk_client_send(store, fd, secret_view(&move->key), on_looked, move);
    } else {
        disk_client_receive(store, fd, secret_view(&move->key), on_looked, move);
    }
    (void)close(fd);
    move->config.channel_fd = -1;
    secret_free(&move->key);
}

/* --- the snapshots' files --- */

static void work_open(void *argument)
{
    struct opening *opening = argument;

    opening->status = STATUS_OK;
    while (opening->status == STATUS_OK && opening->count < opening->order.snapshot_count) {
        opening->status =
            disk_folder_open(&opening->place, opening->order.snapshots[opening->count],
                             opening->how, opening->files[opening->count], &opening->refusal);
        opening->count += opening->status == STATUS_OK;
    }
}

static void opened(struct disk_move *move, const struct opening *opening)
{
    char reason[RECORD_DETAIL_SIZE];

    move->opening = NULL;
    if (!store_of(move)) {
        store_failed(move, STATUS_IO);
    } else if (opening->status == STATUS_OK) {
        store_begin_copy(move, opening);
    } else {
        (void)snprintf(reason, sizeof reason, "a snapshot's files at the %s: %.110s",
                       move->config.side == SIDE_SOURCE ? "source" : "destination",
                       opening->status == STATUS_REFUSED ? opening->refusal.detail
                                                         : status_text(opening->status));
        move->config.on_failed(move->config.entry, reason);
    }
}

static void done_open(void *argument)
{
    struct opening *opening = argument;
    struct vm_entry *entry = opening->entry;
    const bool is_closing = entry->vms->is_closing;

    if (opening->move && is_closing) {
        opening->move->opening = NULL;
    } else if (opening->move) {
        opened(opening->move, opening);
    }
    for (unsigned i = 0; i < opening->count; i++) {
        for (unsigned file = 0; file < STORE_FILE_COUNT; file++) {
            (void)close(opening->files[i][file]);
        }
    }
    free(opening);
    if (!is_closing) {
        entry_answered(entry);
    }
}

static enum status opening_start(struct disk_move *move)
{
    struct vm_entry *entry = move->config.entry;
    struct opening *opening = malloc(sizeof *opening);
    enum status status;

    if (!opening) {
        return STATUS_NO_MEMORY;
    }
    *opening = (struct opening){
        .entry = entry,
        .move = move,
        .place = {entry->disk->folder, entry->record.vm},
        .order = entry->disk->order,
        .how = move->config.side == SIDE_SOURCE ? DISK_FILES_EXISTING : DISK_FILES_EMPTY,
        .status = STATUS_CLOSED,
    };
    status = worker_submit(entry->vms->worker, work_open, done_open, opening);
    if (status != STATUS_OK) {
        free(opening);
        return status;
    }
    entry->calls++;
    move->opening = opening;
    return STATUS_OK;
}

/* --- beginning and end --- */

/* The destination has them from its order; the source is told beside each ticket. */
static bool knows_snapshots(const struct disk_move *move)
{
    return move->config.side == SIDE_DESTINATION ||
           move->config.entry->disk->order_generation >= move->config.generation;
}

static void on_timer(void *argument)
{
    struct disk_move *move = argument;

    if (move->config.entry->record.generation > move->config.generation) {
        move->config.on_failed(move->config.entry, "the coordinator has decided otherwise");
    } else if (!store_of(move)) {
        store_failed(move, STATUS_IO);
    } else if (store_has_channel(move)) {
        disk_client_look(store_of(move), on_looked, move);
    } else if (!knows_snapshots(move) || opening_start(move) != STATUS_OK) {
        timer_start(move->timer, LOOK_MS);
    }
}

enum status disk_move_start(const struct disk_move_config *config, struct disk_move **ret_move)
{
    OWN(secret) struct secret key = {0};
    struct disk_move *move;

    TRY(secret_copy(config->key, &key));
    move = calloc(1, sizeof *move);
    if (!move ||
        timer_new(config->entry->vms->config.loop, on_timer, move, &move->timer) != STATUS_OK) {
        free(move);
        return STATUS_NO_MEMORY;
    }
    move->config = *config;
    move->config.key = (struct view){0};
    move->key = TAKE(key);
    timer_start(move->timer, 0);
    *ret_move = move;
    return STATUS_OK;
}

void disk_move_end(struct disk_move *move)
{
    if (!move) {
        return;
    }
    if (move->opening) {
        move->opening->move = NULL;
    }
    if (!store_has_channel(move)) {
        (void)close(move->config.channel_fd);
    } else if (store_of(move)) {
        disk_client_forget(store_of(move), move);
        disk_client_cancel(store_of(move), NULL, NULL);
    }
    secret_free(&move->key);
    timer_free(move->timer);
    free(move);
}

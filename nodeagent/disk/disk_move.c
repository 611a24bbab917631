#include "nodeagent/disk/disk_move.h"

#include "lib/base/descriptor.h"
#include "lib/transport/timer.h"
#include "nodeagent/disk/disk_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { LOOK_MS = 50, TELL_MS = 1000 };

/* The opening of the snapshots' files, on a thread. It is one of the set's jobs, so what it makes
 * is there before the VM is over here and its files can be erased. */
struct opening {
    struct disk_set *set;
    struct part *part; /* NULL: the move has ended */
    struct disk_place place;
    struct disk_order order;
    enum disk_opening how;
    uint64_t generation;
    /* The thread's, until it is done. */
    enum status status;
    struct refusal refusal;
    struct disk_handle files[DISK_SNAPSHOT_COUNT_MAX];
    unsigned count; /* of sets that are open */
};

/* One disk's. */
struct part {
    struct disk_move *move;
    struct attached_disk *disk;
    int channel_fd;    /* -1 once the store has it */
    struct secret key; /* until then */
    struct timer *timer;
    struct opening *opening;
    struct disk_copy copy; /* as the store said it last */
};

struct disk_move {
    struct disk_move_config config;
    uint64_t told_ms;
    unsigned count;
    struct part parts[DISK_SLOT_COUNT];
};

static bool store_has_channel(const struct part *part)
{
    return part->channel_fd < 0;
}

const char *disk_move_failure_text(enum migration_side side, enum status failure)
{
    if (failure == STATUS_FULL) {
        return "the destination's disk directory is full";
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

static void store_failed(const struct part *part, enum status failure)
{
    const struct disk_move_config *config = &part->move->config;

    config->on_failed(config->argument, disk_move_failure_text(config->side, failure));
}

static void source_looked(struct disk_move *move)
{
    struct disk_set *set = move->config.set;
    const struct disk_task task = {.place.disk = set->record->vm,
                                   .vm = set->record->vm,
                                   .generation = move->config.generation};
    const uint64_t now_ms = time_boot_ms();
    uint64_t copied_size = 0, size = 0;
    bool are_in_step = true;

    for (unsigned i = 0; i < move->count; i++) {
        copied_size += move->parts[i].copy.copied_size;
        size += move->parts[i].copy.size;
        are_in_step &= move->parts[i].copy.state == DISK_COPY_IN_STEP;
    }
    if (now_ms - move->told_ms >= TELL_MS) {
        move->told_ms = now_ms;
        disk_task_report_copying(set->service->config.uplink, &task, copied_size, size);
    }
    if (are_in_step) {
        move->config.on_in_step(move->config.argument);
    }
}

static void on_looked(void *argument, const struct disk_answer *answer)
{
    struct part *part = argument;
    const struct disk_copy *copy = &answer->copy;

    part->copy = *copy;
    if (answer->status != STATUS_OK || copy->state == DISK_COPY_NONE) {
        store_failed(part, STATUS_IO);
    } else if (copy->state == DISK_COPY_FAILED) {
        store_failed(part, copy->failure);
    } else if (copy->state != DISK_COPY_ARRIVED) {
        timer_start(part->timer, LOOK_MS);
        if (part->move->config.side == SIDE_SOURCE) {
            source_looked(part->move);
        }
    }
}

static void on_added(void *argument, const struct disk_answer *answer)
{
    if (answer->status != STATUS_OK) {
        store_failed(argument, STATUS_IO);
    }
}

static void store_begin_copy(struct part *part, const struct opening *opening)
{
    struct disk_client *store = part->disk->store;
    const int fd = part->channel_fd;

    /* A snapshot that was being taken is not wanted any more. */
    disk_client_ask(store, DISK_REQUEST_CANCEL, NULL, NULL);
    for (unsigned i = 0; i < opening->count; i++) {
        disk_client_add(store, opening->order.snapshots[i], opening->files[i].fds, on_added, part);
    }
    if (part->move->config.side == SIDE_SOURCE) {
        disk_client_send(store, fd, secret_view(&part->key), on_looked, part);
    } else {
        disk_client_receive(store, fd, secret_view(&part->key), on_looked, part);
    }
    fd_close(&part->channel_fd);
    secret_free(&part->key);
}

/* --- the snapshots' files --- */

static void work_open(void *argument)
{
    struct opening *opening = argument;

    disk_mark_moving(&opening->place, opening->generation);
    opening->status = STATUS_OK;
    while (opening->status == STATUS_OK && opening->count < opening->order.snapshot_count) {
        opening->status =
            disk_driver(&opening->place)
                ->open(&opening->place, opening->order.snapshots[opening->count], opening->how,
                       &opening->files[opening->count], &opening->refusal);
        opening->count += opening->status == STATUS_OK;
    }
}

static void opened(struct part *part, const struct opening *opening)
{
    char reason[RECORD_DETAIL_SIZE];

    part->opening = NULL;
    if (!part->disk->store) {
        store_failed(part, STATUS_IO);
    } else if (opening->status == STATUS_OK) {
        store_begin_copy(part, opening);
    } else {
        (void)snprintf(reason, sizeof reason, "a snapshot's files at the %s: %.110s",
                       part->move->config.side == SIDE_SOURCE ? "source" : "destination",
                       opening->status == STATUS_REFUSED ? opening->refusal.detail
                                                         : status_text(opening->status));
        part->move->config.on_failed(part->move->config.argument, reason);
    }
}

static void done_open(void *argument)
{
    struct opening *opening = argument;
    struct disk_set *set = opening->set;
    const bool is_closing = set->service->config.uplink->is_closing;

    if (opening->part && is_closing) {
        opening->part->opening = NULL;
    } else if (opening->part) {
        opened(opening->part, opening);
    }
    for (unsigned i = 0; i < opening->count; i++) {
        disk_handle_close(&opening->files[i]);
    }
    free(opening);
    if (!is_closing) {
        disk_set_job_done(set);
    }
}

static enum status opening_start(struct part *part)
{
    struct disk_set *set = part->move->config.set;
    struct opening *opening = malloc(sizeof *opening);
    enum status status;

    if (!opening) {
        return STATUS_NO_MEMORY;
    }
    *opening = (struct opening){
        .set = set,
        .part = part,
        .place = disk_place_of(part->disk),
        .order = part->disk->order,
        .how = part->move->config.side == SIDE_SOURCE ? DISK_FILES_EXISTING : DISK_FILES_NEW,
        .generation = part->move->config.generation,
        .status = STATUS_CLOSED,
    };
    status = worker_submit(set->service->config.worker, work_open, done_open, opening);
    if (status != STATUS_OK) {
        free(opening);
        return status;
    }
    set->job_count++;
    part->opening = opening;
    return STATUS_OK;
}

/* --- beginning and end --- */

/* The destination has them from its order; the source is told beside each ticket. */
static bool knows_snapshots(const struct disk_move_config *config)
{
    return config->side == SIDE_DESTINATION || config->set->order_generation >= config->generation;
}

static void on_timer(void *argument)
{
    struct part *part = argument;
    const struct disk_move_config *config = &part->move->config;

    if (config->set->record->generation > config->generation) {
        config->on_failed(config->argument, "the coordinator has decided otherwise");
    } else if (!part->disk->store) {
        store_failed(part, STATUS_IO);
    } else if (store_has_channel(part)) {
        disk_client_ask(part->disk->store, DISK_REQUEST_LOOK, on_looked, part);
    } else if (!knows_snapshots(config) || opening_start(part) != STATUS_OK) {
        timer_start(part->timer, LOOK_MS);
    }
}

DEFINE_OWN_POINTER(disk_move, disk_move_end)

enum status disk_move_start(const struct disk_move_config *config, const struct scope *scope,
                            struct view secret, struct disk_move **ret_move)
{
    OWN(disk_move) struct disk_move *move = calloc(1, sizeof *move);

    if (!move) {
        return STATUS_NO_MEMORY;
    }
    move->config = *config;
    for (struct attached_disk *disk = &config->set->boot; disk; disk = disk->next) {
        const int fd = config->take_channel(config->argument, disk->slot);
        struct part *part = &move->parts[move->count];

        if (fd < 0) {
            return STATUS_CONFLICT;
        }
        *part = (struct part){.move = move, .disk = disk, .channel_fd = fd};
        move->count++;
        TRY(migration_channel_key(scope, secret, migration_disk_channel(disk->slot),
                                  SIDE_DESTINATION, &part->key));
        TRY(timer_new(config->set->service->config.loop, on_timer, part, &part->timer));
        timer_start(part->timer, 0);
    }
    *ret_move = TAKE(move);
    return STATUS_OK;
}

static void part_end(struct part *part)
{
    if (part->opening) {
        part->opening->part = NULL;
    }
    if (!store_has_channel(part)) {
        (void)close(part->channel_fd);
    } else if (part->disk->store) {
        disk_client_forget(part->disk->store, part);
        disk_client_ask(part->disk->store, DISK_REQUEST_CANCEL, NULL, NULL);
    }
    secret_free(&part->key);
    timer_free(part->timer);
}

void disk_move_end(struct disk_move *move)
{
    for (unsigned i = 0; move && i < move->count; i++) {
        part_end(&move->parts[i]);
    }
    free(move);
}

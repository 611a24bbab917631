#include "nodeagent/helpers/disk/disk_copier.h"

#include "lib/base/descriptor.h"

#include <poll.h>

/* Bytes of a copy that may wait for a sync, during which the guest waits. */
enum { UNSYNCED_SIZE_MAX = 8 << 20 };

static bool is_active(const struct disk_copier *copier)
{
    return copier->copy.state == DISK_COPY_UNDER_WAY || copier->copy.state == DISK_COPY_IN_STEP;
}

static void let_go(struct disk_copier *copier)
{
    copier->cut_number = 0;
    copier->is_cutting = false;
    fd_close(&copier->next_thin.side_fd);
    if (copier->mirror) {
        disk_mirror_free(TAKE(copier->mirror));
        disk_files_close(&copier->target);
    }
    disk_sender_free(TAKE(copier->sender));
    disk_channel_free(TAKE(copier->channel));
    while (copier->cargo.snapshot_count > 0) {
        disk_files_close(&copier->cargo.snapshots[--copier->cargo.snapshot_count]);
    }
}

void disk_copier_cancel(struct disk_copier *copier)
{
    let_go(copier);
    copier->copy = (struct disk_copy){0};
}

static void outcome_keep(struct disk_copier *copier, enum status status)
{
    struct disk_copy *copy = &copier->copy;

    if (status != STATUS_OK) {
        let_go(copier);
        copy->state = DISK_COPY_FAILED;
        copy->failure = status;
    } else if (copy->state == DISK_COPY_ARRIVED) {
        let_go(copier);
        copier->is_partial = false;
    }
    /* What the files took at the beginning is no more than a guess. */
    if (copy->size < copy->copied_size) {
        copy->size = copy->copied_size;
    } else if (copy->state == DISK_COPY_IN_STEP) {
        copy->copied_size = copy->size;
    }
}

/* --- the thin snapshot --- */

void disk_copier_close(struct disk_copier *copier)
{
    fd_close(&copier->thin.side_fd);
}

/* If even this fails, the backup fails when it authenticates the blocks. */
static void thin_end(struct disk_copier *copier, enum status why)
{
    if (copier->thin.side_fd >= 0) {
        (void)!thin_snapshot_end(copier->thin.side_fd);
        fd_close(&copier->thin.side_fd);
        copier->thin_failure = why == STATUS_CLOSED ? STATUS_OK : why;
    }
}

/* This reads past the queue, which cannot hold a write to a block that is not preserved yet. */
static void thin_preserve(struct disk_copier *copier, enum store_file file, uint64_t offset,
                          size_t size)
{
    const enum status status = copier->thin.side_fd >= 0
                                   ? thin_snapshot_preserve(&copier->thin, file, offset, size)
                                   : STATUS_OK;

    if (status != STATUS_OK) {
        thin_end(copier, status);
    }
}

enum status disk_copier_thin(struct disk_copier *copier, int side_fd)
{
    if (disk_files_can_cut(copier->cargo.own)) {
        return STATUS_MALFORMED;
    }
    if (is_active(copier)) {
        return STATUS_BUSY;
    }
    copier->next_thin = (struct thin_snapshot){.disk = disk_handle_received(copier->cargo.own->fds),
                                               .side_fd = side_fd};
    copier->copy = (struct disk_copy){.state = DISK_COPY_IN_STEP};
    return STATUS_OK;
}

static enum status thin_cut(struct disk_copier *copier)
{
    const struct store_files files = disk_files_calls(copier->cargo.own);

    thin_end(copier, STATUS_CLOSED);
    TRY(files.drain(files.argument));
    TRY(thin_snapshot_cut(&copier->next_thin));
    copier->thin = copier->next_thin;
    copier->next_thin.side_fd = -1;
    return STATUS_OK;
}

/* --- the store's side --- */

static struct store_files own_calls(const struct disk_copier *copier)
{
    return disk_files_calls(copier->cargo.own);
}

static enum status files_read(void *argument, enum store_file file, uint64_t offset, void *ret_data,
                              size_t size)
{
    const struct store_files files = own_calls(argument);

    return files.read(files.argument, file, offset, ret_data, size);
}

static enum status files_write(void *argument, enum store_file file, uint64_t offset,
                               const void *data, size_t size)
{
    struct disk_copier *copier = argument;
    struct disk_mirror *mirror =
        copier->sender ? disk_sender_own_mirror(copier->sender) : copier->mirror;
    const struct store_files files = own_calls(copier);
    enum status status;

    thin_preserve(copier, file, offset, size);
    status = files.write(files.argument, file, offset, data, size);
    /* The guest needs the space more than a backup does. */
    if (status == STATUS_FULL && copier->thin.side_fd >= 0) {
        thin_end(copier, status);
        status = files.write(files.argument, file, offset, data, size);
    }
    if (mirror && status == STATUS_OK) {
        outcome_keep(copier, disk_mirror_write(mirror, file, offset, (struct view){data, size}));
    } else if (mirror) {
        outcome_keep(copier, disk_mirror_reread(mirror, file, offset, size));
    } else if (copier->copy.state == DISK_COPY_ARRIVED) {
        /* The two sides are equal no more. */
        copier->copy = (struct disk_copy){0};
    }
    return status;
}

/* A copy is worth nothing before its end, so it need not be durable in the store's order. */
static enum status files_sync(void *argument, enum store_file file)
{
    const struct store_files files = own_calls(argument);

    return files.sync(files.argument, file);
}

static void files_sync_begin(void *argument, unsigned which)
{
    const struct store_files files = own_calls(argument);

    files.sync_begin(files.argument, which);
}

static enum status files_sync_end(void *argument, bool may_wait)
{
    const struct store_files files = own_calls(argument);

    return files.sync_end(files.argument, may_wait);
}

static enum status files_drain(void *argument)
{
    const struct store_files files = own_calls(argument);

    return files.drain(files.argument);
}

static void files_foresee(void *argument, enum store_file file, uint64_t offset, size_t size)
{
    const struct store_files files = own_calls(argument);

    files.foresee(files.argument, file, offset, size);
}

/* A copy that already has these bytes keeps them. Its head says that they are discarded, too. */
static void files_punch(void *argument, uint64_t offset, size_t size)
{
    const struct store_files files = own_calls(argument);

    thin_preserve(argument, STORE_FILE_DATA, offset, size);
    files.punch(files.argument, offset, size);
}

static enum status files_lock(void *argument, bool fences)
{
    const struct store_files files = own_calls(argument);

    return files.lock ? files.lock(files.argument, fences) : STATUS_OK;
}

static void files_unlock(void *argument)
{
    const struct store_files files = own_calls(argument);

    if (files.unlock) {
        files.unlock(files.argument);
    }
}

struct store_files disk_copier_init(struct disk_copier *copier, struct disk_files *files)
{
    *copier = (struct disk_copier){.cargo.own = files, .next_thin.side_fd = -1, .thin.side_fd = -1};
    return (struct store_files){files_read,     files_write,   files_sync,  copier,
                                files_drain,    files_foresee, files_punch, files_sync_begin,
                                files_sync_end, files_lock,    files_unlock};
}

/* --- to local files --- */

enum status disk_copier_copy(struct disk_copier *copier, const int fds[STORE_FILE_COUNT])
{
    struct store_files sink;

    if (is_active(copier)) {
        return STATUS_BUSY;
    }
    disk_copier_cancel(copier);
    sink = disk_files_take(&copier->target, fds);
    TRY(disk_files_check_empty(&copier->target));
    TRY(disk_mirror_new(copier->cargo.own, &sink, &copier->copy.copied_size, &copier->mirror));
    copier->copy.state = DISK_COPY_UNDER_WAY;
    copier->copy.size = disk_files_used_size(copier->cargo.own);
    return STATUS_OK;
}

static enum status copy_step(struct disk_copier *copier)
{
    if (copier->target.unsynced_size >= UNSYNCED_SIZE_MAX) {
        TRY(disk_files_settle(&copier->target));
    }
    if (!disk_mirror_is_through(copier->mirror)) {
        return disk_mirror_step(copier->mirror);
    }
    if (copier->copy.state == DISK_COPY_UNDER_WAY) {
        TRY(disk_files_settle(&copier->target));
        copier->copy.state = DISK_COPY_IN_STEP;
    }
    return STATUS_OK;
}

enum status disk_copier_mark(struct disk_copier *copier, uint64_t number)
{
    if (!disk_files_can_cut(copier->cargo.own) || number == 0) {
        return STATUS_MALFORMED;
    }
    if (is_active(copier)) {
        return STATUS_BUSY;
    }
    copier->cut_number = number;
    copier->copy = (struct disk_copy){.state = DISK_COPY_IN_STEP};
    return STATUS_OK;
}

bool disk_copier_may_cut(const struct disk_copier *copier)
{
    return (copier->mirror || copier->cut_number != 0 || copier->next_thin.side_fd >= 0) &&
           copier->copy.state == DISK_COPY_IN_STEP;
}

void disk_copier_cut_begin(struct disk_copier *copier)
{
    if (copier->cut_number != 0) {
        copier->is_cutting = true;
        outcome_keep(copier, disk_files_cut_begin(copier->cargo.own, copier->cut_number));
    }
}

enum status disk_copier_cut_end(struct disk_copier *copier)
{
    if (copier->is_cutting) {
        outcome_keep(copier, disk_files_cut_end(copier->cargo.own));
    } else if (copier->mirror) {
        outcome_keep(copier, disk_files_settle(&copier->target));
    } else if (copier->next_thin.side_fd >= 0) {
        outcome_keep(copier, thin_cut(copier));
    }
    if (copier->copy.state == DISK_COPY_FAILED) {
        return copier->copy.failure;
    }
    disk_copier_cancel(copier);
    return STATUS_OK;
}

/* --- to and from another tccp-disk --- */

enum status disk_copier_add(struct disk_copier *copier, uint64_t number,
                            const int fds[STORE_FILE_COUNT])
{
    struct disk_cargo *cargo = &copier->cargo;
    const unsigned at = cargo->snapshot_count;

    if (is_active(copier)) {
        return STATUS_BUSY;
    }
    if (at == DISK_SNAPSHOT_COUNT_MAX || number <= (at > 0 ? cargo->numbers[at - 1] : 0)) {
        return STATUS_MALFORMED;
    }
    cargo->numbers[at] = number;
    (void)disk_files_take(&cargo->snapshots[at], fds);
    cargo->snapshot_count++;
    return STATUS_OK;
}

static enum status channel_open(struct disk_copier *copier, int fd, struct view key,
                                enum migration_side side)
{
    TRY(disk_channel_new(fd, key, side, &copier->channel));
    copier->copy = (struct disk_copy){.state = DISK_COPY_UNDER_WAY};
    return STATUS_OK;
}

enum status disk_copier_send(struct disk_copier *copier, int fd, struct view key)
{
    if (is_active(copier)) {
        return STATUS_BUSY;
    }
    TRY(channel_open(copier, fd, key, SIDE_SOURCE));
    thin_end(copier, STATUS_CLOSED);
    outcome_keep(copier,
                 disk_sender_new(copier->channel, &copier->cargo, &copier->copy, &copier->sender));
    return STATUS_OK;
}

enum status disk_copier_receive(struct disk_copier *copier, int fd, struct view key, uint64_t limit)
{
    if (is_active(copier)) {
        return STATUS_BUSY;
    }
    for (unsigned i = 0; i <= copier->cargo.snapshot_count; i++) {
        TRY(disk_files_check_empty(disk_cargo_files(&copier->cargo, i)));
    }
    TRY(channel_open(copier, fd, key, SIDE_DESTINATION));
    copier->receiver = (struct disk_receiver){
        .channel = copier->channel, .cargo = &copier->cargo, .limit = limit, .copy = &copier->copy};
    copier->is_partial = true;
    return STATUS_OK;
}

void disk_copier_release(struct disk_copier *copier, const struct disk_state *state)
{
    if (copier->sender) {
        outcome_keep(copier, disk_sender_finish(copier->sender, state));
    }
}

bool disk_copier_is_releasing(const struct disk_copier *copier)
{
    return copier->sender && disk_sender_is_finishing(copier->sender);
}

/* --- the loop --- */

bool disk_copier_is_behind(const struct disk_copier *copier)
{
    return copier->sender && disk_sender_is_behind(copier->sender);
}

int disk_copier_watch(const struct disk_copier *copier, struct pollfd *ret_end)
{
    if (!copier->channel) {
        *ret_end = (struct pollfd){.fd = -1};
        return copier->mirror && copier->copy.state == DISK_COPY_UNDER_WAY ? 0 : -1;
    }
    disk_channel_watch(copier->channel, ret_end);
    return copier->sender ? disk_sender_timeout_ms(copier->sender) : -1;
}

void disk_copier_step(struct disk_copier *copier)
{
    if (copier->mirror) {
        outcome_keep(copier, copy_step(copier));
    } else if (copier->sender) {
        outcome_keep(copier, disk_sender_step(copier->sender));
    } else if (copier->channel) {
        outcome_keep(copier, disk_receiver_step(&copier->receiver));
    }
}

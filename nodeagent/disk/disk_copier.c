#include "nodeagent/disk/disk_copier.h"

/* Bytes of a copy that may wait for a sync, during which the guest waits. */
enum { UNSYNCED_SIZE_MAX = 8 << 20 };

static bool is_active(const struct disk_copier *copier)
{
    return copier->copy.state == DISK_COPY_UNDER_WAY || copier->copy.state == DISK_COPY_IN_STEP;
}

static void let_go(struct disk_copier *copier)
{
    if (copier->mirror) {
        disk_mirror_free(TAKE(copier->mirror));
        disk_files_close(&copier->target);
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
    }
    /* What the files took at the beginning is no more than a guess. */
    if (copy->size < copy->copied_size) {
        copy->size = copy->copied_size;
    } else if (copy->state == DISK_COPY_IN_STEP) {
        copy->copied_size = copy->size;
    }
}

/* --- the store's side --- */

static enum status files_read(void *argument, enum store_file file, uint64_t offset, void *ret_data,
                              size_t size)
{
    const struct store_files files = disk_files_calls(((struct disk_copier *)argument)->files);

    return files.read(files.argument, file, offset, ret_data, size);
}

static enum status files_write(void *argument, enum store_file file, uint64_t offset,
                               const void *data, size_t size)
{
    struct disk_copier *copier = argument;
    const struct store_files files = disk_files_calls(copier->files);
    const enum status status = files.write(files.argument, file, offset, data, size);

    if (copier->mirror) {
        outcome_keep(
            copier, status == STATUS_OK
                        ? disk_mirror_write(copier->mirror, file, offset, (struct view){data, size})
                        : disk_mirror_reread(copier->mirror, file, offset, size));
    }
    return status;
}

/* A copy is worth nothing before its end, so it need not be durable in the store's order. */
static enum status files_sync(void *argument, enum store_file file)
{
    const struct store_files files = disk_files_calls(((struct disk_copier *)argument)->files);

    return files.sync(files.argument, file);
}

struct store_files disk_copier_init(struct disk_copier *copier, struct disk_files *files)
{
    *copier = (struct disk_copier){.files = files};
    return (struct store_files){files_read, files_write, files_sync, copier};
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
    TRY(disk_mirror_new(copier->files, &sink, &copier->copy.copied_size, &copier->mirror));
    copier->copy.state = DISK_COPY_UNDER_WAY;
    copier->copy.size = disk_files_used_size(copier->files);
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

bool disk_copier_may_cut(const struct disk_copier *copier)
{
    return copier->mirror && copier->copy.state == DISK_COPY_IN_STEP;
}

enum status disk_copier_cut(struct disk_copier *copier)
{
    if (copier->mirror) {
        outcome_keep(copier, disk_files_settle(&copier->target));
    }
    if (copier->copy.state == DISK_COPY_FAILED) {
        return copier->copy.failure;
    }
    disk_copier_cancel(copier);
    return STATUS_OK;
}

/* --- the loop --- */

bool disk_copier_has_work(const struct disk_copier *copier)
{
    return copier->mirror && copier->copy.state == DISK_COPY_UNDER_WAY;
}

void disk_copier_step(struct disk_copier *copier)
{
    if (copier->mirror) {
        outcome_keep(copier, copy_step(copier));
    }
}

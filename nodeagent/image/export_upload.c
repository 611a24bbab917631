#include "nodeagent/image/export_upload.h"

#include "lib/base/descriptor.h"
#include "nodeagent/image/fetch_call.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

/* The descriptors of tccp-fetch; -1 where one is not open. */
struct upload_files {
    int progress;
    int inputs[FETCH_INPUT_COUNT];
    struct disk_copying *copying;
};
_Static_assert(FETCH_INPUT_COUNT == 1 + STORE_FILE_COUNT, "the store, and a snapshot's files");

static void upload_files_free(struct upload_files *files)
{
    fd_close(&files->progress);
    fd_close_all(files->inputs, FETCH_INPUT_COUNT);
}
DEFINE_OWN_VALUE(upload_files, upload_files_free)

static enum status files_open(const struct image_store *store, struct upload_files *files)
{
    files->progress = memfd_create("progress", MFD_CLOEXEC);
    files->inputs[0] = image_source_store_input(store);
    return files->progress >= 0 && files->inputs[0] >= 0 ? STATUS_OK : STATUS_IO;
}

static bool progress_take(void *argument)
{
    const struct upload_files *files = argument;
    struct fetch_progress progress;

    if (pread(files->progress, &progress, sizeof progress, 0) == sizeof progress) {
        atomic_store(&files->copying->copied_size, progress.done);
        atomic_store(&files->copying->size, progress.total);
    }
    return !atomic_load(files->copying->is_cancelled);
}

static enum status helper_run(const struct export_target *target, const char *mode,
                              struct upload_files *files, size_t input_count,
                              struct refusal *ret_refusal)
{
    const struct object_path path = image_store_export_path(&target->place.disk, target->number);
    const struct image_interest interest = {progress_take, files, target->watch};
    const struct fetcher_call call = {.name = path.text,
                                      .mode = mode,
                                      .output_fd = files->progress,
                                      .input_fds = files->inputs,
                                      .input_count = input_count,
                                      .interest = &interest};

    return image_source_call(target->settings, &call, ret_refusal);
}

enum status export_upload(const struct export_target *target, struct disk_copying *copying,
                          struct refusal *ret_refusal)
{
    OWN(upload_files) struct upload_files files = {-1, {-1, -1, -1, -1, -1}, copying};
    struct disk_handle snapshot;

    TRY(files_open(target->store, &files));
    TRY(disk_driver(&target->place)
            ->open_read_only(&target->place, target->number, &snapshot, ret_refusal));
    disk_handle_release(&snapshot, files.inputs + 1);
    TRY(helper_run(target, "--export", &files, FETCH_INPUT_COUNT, ret_refusal));
    return progress_take(&files) ? STATUS_OK : STATUS_CLOSED;
}

enum status export_upload_remove(const struct export_target *target, struct disk_copying *copying,
                                 struct refusal *ret_refusal)
{
    OWN(upload_files) struct upload_files files = {-1, {-1, -1, -1, -1, -1}, copying};

    TRY(files_open(target->store, &files));
    return helper_run(target, "--unexport", &files, 1, ret_refusal);
}

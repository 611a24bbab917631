#include "tcd/replication/replica_internal.h"

#include "lib/base/descriptor.h"
#include "lib/daemon/file.h"
#include "tcd/replication/segment.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FILE_SIZE_MAX ((size_t)8 * 1024 * 1024 * 1024)
enum { FILE_NAME_SIZE = 96, PATH_SIZE = 1200, PIECE_SIZE = 64 * 1024 };

/* In the order in which libraft reads them. */
enum file_kind { FILE_SNAPSHOT, FILE_CLOSED_SEGMENT, FILE_OPEN_SEGMENT };

struct raft_file {
    enum file_kind kind;
    uint64_t numbers[3]; /* term, index, time; or first and last entry; or which one it is */
    char name[FILE_NAME_SIZE];
};

struct raft_folder {
    const char *directory;
    char *error;
    struct raft_file *files;
    size_t count, room;
    bool has_witness;
    struct witness witness;
    uint64_t last_index; /* that libraft will find */
};

static enum status damaged(const struct raft_folder *folder, const char *name, const char *what)
{
    (void)snprintf(folder->error, REPLICA_ERROR_SIZE,
                   "%.200s/%s is damaged: %s. This member cannot go on from it, and has to join "
                   "again without its state directory",
                   folder->directory, name, what);
    return STATUS_MALFORMED;
}

/* --- what there is --- */

/* False: not one that is looked at. */
static bool name_take(const char *name, struct raft_file *ret_file)
{
    uint64_t *numbers = ret_file->numbers;
    int end = 0;

    *ret_file = (struct raft_file){0};
    if (strlen(name) >= FILE_NAME_SIZE) {
        return false;
    }
    memcpy(ret_file->name, name, strlen(name) + 1);
    if (sscanf(name, "snapshot-%" SCNu64 "-%" SCNu64 "-%" SCNu64 ".meta%n", &numbers[0],
               &numbers[1], &numbers[2], &end) == 3) {
        ret_file->kind = FILE_SNAPSHOT;
    } else if (sscanf(name, "open-%" SCNu64 "%n", &numbers[0], &end) == 1) {
        ret_file->kind = FILE_OPEN_SEGMENT;
    } else if (sscanf(name, "%" SCNu64 "-%" SCNu64 "%n", &numbers[0], &numbers[1], &end) == 2) {
        ret_file->kind = FILE_CLOSED_SEGMENT;
    }
    return end > 0 && name[end] == 0;
}

static int file_compare(const void *left, const void *right)
{
    const struct raft_file *a = left, *b = right;
    int order = (a->kind > b->kind) - (a->kind < b->kind);

    for (unsigned i = 0; i < ARRAY_SIZE(a->numbers) && order == 0; i++) {
        order = (a->numbers[i] > b->numbers[i]) - (a->numbers[i] < b->numbers[i]);
    }
    return order;
}

static enum status folder_add(struct raft_folder *folder, const struct raft_file *file)
{
    if (folder->count == folder->room) {
        size_t room = folder->room * 2 + 16;
        struct raft_file *files = reallocarray(folder->files, room, sizeof *files);

        if (!files) {
            (void)snprintf(folder->error, REPLICA_ERROR_SIZE, "out of memory");
            return STATUS_NO_MEMORY;
        }
        folder->files = files;
        folder->room = room;
    }
    folder->files[folder->count++] = *file;
    return STATUS_OK;
}

static enum status folder_list(struct raft_folder *folder)
{
    DIR *stream = opendir(folder->directory);
    enum status status = STATUS_OK;
    struct dirent *entry;
    struct raft_file file;

    if (!stream) {
        (void)snprintf(folder->error, REPLICA_ERROR_SIZE, "%.300s: %s", folder->directory,
                       strerror(errno));
        return errno == ENOENT ? STATUS_NOT_FOUND : STATUS_IO;
    }
    while (status == STATUS_OK && (entry = readdir(stream))) {
        if (name_take(entry->d_name, &file)) {
            status = folder_add(folder, &file);
        }
    }
    (void)closedir(stream);
    if (folder->count > 0) {
        qsort(folder->files, folder->count, sizeof *folder->files, file_compare);
    }
    return status;
}

/* STATUS_NOT_FOUND says nothing in folder->error. */
static enum status folder_read(const struct raft_folder *folder, const char *name,
                               struct bytes *ret_bytes)
{
    char path[PATH_SIZE];
    enum status status;

    (void)snprintf(path, sizeof path, "%.1000s/%s", folder->directory, name);
    status = file_read(path, FILE_SIZE_MAX, ret_bytes);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) {
        (void)snprintf(folder->error, REPLICA_ERROR_SIZE, "%.400s: cannot be read: %s", path,
                       status_text(status));
    }
    return status;
}

/* --- term and vote --- */

/* The newer of the two files; version 0: there is none. */
static enum status metadata_read(const struct raft_folder *folder,
                                 struct raft_metadata *ret_metadata)
{
    static const char *const names[] = {"metadata1", "metadata2"};

    *ret_metadata = (struct raft_metadata){0};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        OWN(bytes) struct bytes bytes = {0};
        struct raft_metadata metadata;
        enum status status = folder_read(folder, names[i], &bytes);

        /* One that is short was being made when the machine went down: libraft removes it. */
        if (status == STATUS_NOT_FOUND ||
            (status == STATUS_OK && bytes.size < RAFT_METADATA_SIZE)) {
            continue;
        }
        TRY(status);
        if (raft_metadata_parse(bytes_view(&bytes), &metadata) != STATUS_OK) {
            return damaged(folder, names[i], "it holds no term and vote");
        }
        *ret_metadata = metadata.version > ret_metadata->version ? metadata : *ret_metadata;
    }
    return STATUS_OK;
}

static enum status metadata_check(struct raft_folder *folder)
{
    struct raft_metadata metadata;

    TRY(metadata_read(folder, &metadata));
    if (folder->has_witness && !witness_agrees(&folder->witness, &metadata)) {
        return damaged(folder, "metadata", "term and vote are not those that were written");
    }
    /* Somebody wrote who kept no witness, an older release: it may have shortened the log. */
    if (metadata.version > folder->witness.metadata.version + 1) {
        folder->witness.last_index = 0;
    }
    folder->witness.metadata = metadata;
    return STATUS_OK;
}

/* --- the last snapshot --- */

/* Like folder_read(), but in pieces: fresh memory for a large state would slow down each start. */
static enum status folder_sum(const struct raft_folder *folder, const char *name,
                              struct content_sum *sum)
{
    uint8_t piece[PIECE_SIZE];
    char path[PATH_SIZE];
    OWN(fd) int fd = -1;
    ssize_t size = -1;

    (void)snprintf(path, sizeof path, "%.1000s/%s", folder->directory, name);
    fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT) {
        return STATUS_NOT_FOUND;
    }
    while (fd >= 0 && sum->size <= FILE_SIZE_MAX &&
           (size = fd_read_all(fd, piece, sizeof piece)) > 0) {
        content_sum_add(sum, (struct view){piece, (size_t)size});
    }
    if (size != 0) {
        (void)snprintf(folder->error, REPLICA_ERROR_SIZE, "%.400s: cannot be read: %s", path,
                       strerror(size < 0 ? errno : EFBIG));
        return STATUS_IO;
    }
    return STATUS_OK;
}

static enum status snapshot_check(struct raft_folder *folder, const struct raft_file *file)
{
    const struct witness_snapshot *known =
        witness_snapshot(&folder->witness, file->numbers[0], file->numbers[1]);
    OWN(bytes) struct bytes meta = {0};
    struct content_sum sum = {0};
    char name[FILE_NAME_SIZE];

    (void)snprintf(name, sizeof name, "%.*s", (int)(strlen(file->name) - strlen(".meta")),
                   file->name);
    TRY(folder_sum(folder, name, &sum));
    TRY(folder_read(folder, file->name, &meta));
    if (raft_snapshot_meta_parse(bytes_view(&meta)) != STATUS_OK) {
        return damaged(folder, file->name, "its checksum does not hold");
    }
    if (known && (sum.size != known->size || content_sum_end(&sum) != known->sum)) {
        return damaged(folder, name, "the state in it is not the one that was written");
    }
    folder->last_index = file->numbers[1];
    return STATUS_OK;
}

static enum status snapshots_check(struct raft_folder *folder)
{
    /* The newest one that is there; what belongs to none, libraft removes. */
    for (size_t i = folder->count; i-- > 0;) {
        if (folder->files[i].kind == FILE_SNAPSHOT) {
            enum status status = snapshot_check(folder, &folder->files[i]);

            if (status != STATUS_NOT_FOUND) {
                return status;
            }
        }
    }
    return STATUS_OK;
}

/* --- the log --- */

static enum status segment_read(const struct raft_folder *folder, const struct raft_file *file,
                                struct segment *ret_segment)
{
    OWN(bytes) struct bytes bytes = {0};

    TRY(folder_read(folder, file->name, &bytes));
    segment_parse(bytes_view(&bytes), ret_segment);
    if (file->kind == FILE_CLOSED_SEGMENT &&
        (ret_segment->size != bytes.size ||
         ret_segment->entry_count != file->numbers[1] - file->numbers[0] + 1)) {
        ret_segment->end = SEGMENT_DAMAGED;
    }
    return STATUS_OK;
}

/* While it removes entries libraft leaves files for a moment that do not follow each other, and
 * does not start from them, unless the snapshot holds all that came before. */
static bool follows(const struct raft_file *file, uint64_t closed_index, uint64_t snapshot_index)
{
    return file->numbers[0] == closed_index + 1 ||
           (snapshot_index > 0 && file->numbers[0] <= snapshot_index + 1);
}

static enum status segments_check(struct raft_folder *folder)
{
    const struct raft_file *cut = NULL;
    uint64_t last_index = folder->last_index, closed_index = 0;

    for (size_t i = 0; i < folder->count; i++) {
        const struct raft_file *file = &folder->files[i];
        struct segment segment;

        if (file->kind == FILE_SNAPSHOT) {
            continue;
        }
        TRY(segment_read(folder, file, &segment));
        if (segment.end == SEGMENT_DAMAGED) {
            return damaged(folder, file->name,
                           "entries of the log that were written are not whole");
        }
        if (file->kind == FILE_CLOSED_SEGMENT) {
            if (!follows(file, closed_index, folder->last_index)) {
                return damaged(folder, file->name, "it does not follow the one before it");
            }
            closed_index = file->numbers[1];
        }
        if (cut && segment.entry_count > 0) {
            return damaged(folder, cut->name, "its end is not whole, and more was written later");
        }
        cut = segment.end == SEGMENT_CUT ? file : cut;
        last_index =
            file->kind == FILE_CLOSED_SEGMENT ? file->numbers[1] : last_index + segment.entry_count;
    }
    if (last_index > folder->last_index) {
        folder->last_index = last_index;
    }
    if (folder->last_index < folder->witness.last_index) {
        return damaged(folder, cut ? cut->name : "", "the last entries of the log are missing");
    }
    return STATUS_OK;
}

/* --- all of it --- */

static enum status witness_take(struct raft_folder *folder)
{
    OWN(bytes) struct bytes bytes = {0};
    enum status status = folder_read(folder, REPLICA_WITNESS_NAME, &bytes);

    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    }
    folder->has_witness = witness_parse(bytes_view(&bytes), &folder->witness) == STATUS_OK;
    return STATUS_OK;
}

enum status replica_examine_files(const char *directory, struct witness *ret_witness,
                                  uint64_t *ret_last_index, char *ret_error)
{
    struct raft_folder folder = {.directory = directory, .error = ret_error};
    enum status status = folder_list(&folder);

    status = status == STATUS_OK ? witness_take(&folder) : status;
    status = status == STATUS_OK ? metadata_check(&folder) : status;
    status = status == STATUS_OK ? snapshots_check(&folder) : status;
    status = status == STATUS_OK ? segments_check(&folder) : status;
    free(folder.files);
    *ret_witness = folder.witness;
    *ret_last_index = folder.last_index;
    return status;
}

enum status replica_check_files(const char *directory, char *ret_error)
{
    struct witness witness;
    uint64_t last_index;

    return replica_examine_files(directory, &witness, &last_index, ret_error);
}

enum status replica_read_metadata(const char *directory, struct raft_metadata *ret_metadata)
{
    char error[REPLICA_ERROR_SIZE];

    return metadata_read(&(struct raft_folder){.directory = directory, .error = error},
                         ret_metadata);
}

static enum status folder_remove(const struct raft_folder *folder, const char *name)
{
    char path[PATH_SIZE];

    (void)snprintf(path, sizeof path, "%.1000s/%s", folder->directory, name);
    if (unlink(path) != 0 && errno != ENOENT) {
        (void)snprintf(folder->error, REPLICA_ERROR_SIZE, "%.400s: %s", path, strerror(errno));
        return STATUS_IO;
    }
    return STATUS_OK;
}

enum status replica_clear_founding(const char *directory, char *ret_error)
{
    static const char *const names[] = {REPLICA_WITNESS_NAME, "metadata1"};
    struct raft_folder folder = {.directory = directory, .error = ret_error};
    struct raft_metadata metadata = {0};
    enum status status = folder_list(&folder);

    status = status == STATUS_OK ? metadata_read(&folder, &metadata) : status;
    free(folder.files);
    if (status != STATUS_OK || folder.count > 0 || metadata.version != 1 || metadata.term != 1 ||
        metadata.vote != 0) {
        return status;
    }
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        TRY(folder_remove(&folder, names[i]));
    }
    return STATUS_OK;
}

/* The position in `files` from which libraft was removing segments, or their count. It shortens a
 * segment by writing a copy, and then removes the original and all later ones in ascending order.
 */
static size_t removal_start(const struct raft_folder *folder, const struct log_anchor *anchor)
{
    const uint64_t snapshot_index = folder->last_index;
    const bool is_replaced = snapshot_index != 0 && snapshot_index == anchor->installing_index;
    uint64_t closed_index = 0;

    for (size_t i = 0; i < folder->count; i++) {
        const struct raft_file *file = &folder->files[i];
        const uint64_t end = closed_index > snapshot_index ? closed_index : snapshot_index;

        if (is_replaced && file->kind != FILE_SNAPSHOT) {
            return i;
        }
        if (file->kind != FILE_CLOSED_SEGMENT) {
            continue;
        }
        if (file->numbers[0] <= closed_index || file->numbers[0] > end + 1) {
            /* Both were lowered before a truncation. If they lie further on, this is damage. */
            return end >= anchor->index && end >= folder->witness.last_index ? i : folder->count;
        }
        closed_index = file->numbers[1];
    }
    return folder->count;
}

/* The last file goes first, so that this can be interrupted too. */
static enum status removal_finish(struct raft_folder *folder, const struct log_anchor *anchor)
{
    TRY(folder_list(folder));
    TRY(witness_take(folder));
    TRY(snapshots_check(folder));
    for (size_t start = removal_start(folder, anchor), i = folder->count; i > start; i--) {
        TRY(folder_remove(folder, folder->files[i - 1].name));
    }
    return STATUS_OK;
}

enum status replica_finish_removal(const char *directory, const struct log_anchor *anchor,
                                   char *ret_error)
{
    struct raft_folder folder = {.directory = directory, .error = ret_error};
    const enum status status = removal_finish(&folder, anchor);

    free(folder.files);
    return status;
}

#include "nodeagent/storage/directory_driver.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/perimeter/era.h"
#include "nodeagent/storage/directory_copies.h"
#include "nodeagent/storage/kept_directory.h"

#include <inttypes.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>

enum { START_SIZE = 1 << 20 }; /* bytes that a VM needs to begin writing */

/* --- opening and snapshots --- */

static const int open_flags[] = {[DISK_FILES_EXISTING] = O_RDWR,
                                 [DISK_FILES_ANY] = O_RDWR | O_CREAT,
                                 [DISK_FILES_NEW] = O_RDWR | O_CREAT | O_EXCL};

static enum status directory_open(const struct disk_place *place, uint64_t number,
                                  enum disk_opening opening, struct disk_handle *ret_handle,
                                  struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);
    OWN(disk_handle) struct disk_handle handle = {0};

    TRY(disk_directory_open(&directory, opening != DISK_FILES_EXISTING, ret_refusal));
    if (number == 0) {
        TRY(disk_directory_remove_thin(&directory, ret_refusal));
    }
    TRY(disk_directory_open_files(&directory, number, open_flags[opening], &handle, ret_refusal));
    if (opening != DISK_FILES_EXISTING) {
        TRY(disk_directory_sync(&directory, ret_refusal));
    }
    *ret_handle = TAKE(handle);
    return STATUS_OK;
}

static enum status directory_open_read_only(const struct disk_place *place, uint64_t number,
                                            struct disk_handle *ret_handle,
                                            struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);

    TRY(disk_directory_open(&directory, false, ret_refusal));
    return disk_directory_open_files(&directory, number, O_RDONLY, ret_handle, ret_refusal);
}

static enum status directory_open_thin(const struct disk_place *place, uint64_t number,
                                       enum disk_opening opening, struct thin_snapshot *ret_thin,
                                       struct refusal *ret_refusal)
{
    const struct disk_file_name name = disk_thin_name(number);
    const bool is_read = opening == DISK_FILES_EXISTING;
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);
    OWN(thin_snapshot) struct thin_snapshot thin = {.side_fd = -1};

    TRY(disk_directory_open(&directory, false, ret_refusal));
    if (is_read && !disk_directory_has(&directory, name)) {
        return STATUS_NOT_FOUND;
    }
    TRY(disk_directory_open_files(&directory, 0, O_RDONLY, &thin.disk, ret_refusal));
    thin.side_fd = fd_open_regular(directory.own, name.text,
                                   (is_read ? O_RDONLY : open_flags[opening]) | O_NOFOLLOW);
    if (thin.side_fd < 0 || (!is_read && !thin_snapshot_prepare(&thin))) {
        return disk_refuse_errno(name.text, ret_refusal);
    }
    if (is_read && !thin_snapshot_is_current(&thin)) {
        return refuse(ret_refusal, REFUSAL_DISK_MISSING,
                      "its snapshot was lost, because the node's drive was full or the node has "
                      "restarted");
    }
    *ret_thin = TAKE(thin);
    return STATUS_OK;
}

static enum status files_copy(const struct disk_directory *directory, uint64_t from, uint64_t to,
                              struct disk_copying *copying, struct refusal *ret_refusal)
{
    OWN(disk_handle) struct disk_handle source = {0};

    ASSERT(from != to);
    TRY(disk_directory_open_files(directory, from, O_RDONLY, &source, ret_refusal));
    return disk_directory_fill(directory, to, &source, copying, ret_refusal);
}

static enum status directory_snapshot(const struct disk_place *place, uint64_t number,
                                      struct disk_copying *copying, struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);

    TRY(disk_directory_open(&directory, false, ret_refusal));
    if (disk_directory_has(&directory, disk_file_name(number, STORE_FILE_TREE))) {
        return disk_directory_sync(&directory, ret_refusal);
    }
    return files_copy(&directory, 0, number, copying, ret_refusal);
}

/* A copy needs no space on a file system that shares blocks between files. */
static bool shares_blocks(int directory, const struct disk_handle *source)
{
    OWN(fd) int clone = openat(directory, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);

    return clone >= 0 && ioctl(clone, FICLONE, source->fds[STORE_FILE_TREE]) == 0;
}

/* A restore first removes the disk's own files, so their space counts as free. */
static enum status directory_check_space(const struct disk_place *place,
                                         const struct disk_handle *snapshot,
                                         struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);
    OWN(disk_handle) struct disk_handle disk = {0};
    const uint64_t needed_size = disk_handle_used_size(snapshot) + START_SIZE;
    struct statvfs system;
    uint64_t free_size;

    TRY(disk_directory_open(&directory, false, ret_refusal));
    if (fstatvfs(directory.own, &system) != 0 || system.f_blocks == 0) {
        return STATUS_OK;
    }
    free_size = (uint64_t)system.f_bavail * system.f_frsize;
    if (disk_directory_open_files(&directory, 0, O_RDONLY, &disk, NULL) == STATUS_OK) {
        free_size += disk_handle_used_size(&disk);
    }
    if (free_size >= needed_size || shares_blocks(directory.own, snapshot)) {
        return STATUS_OK;
    }
    return refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE,
                  "the disk's directory is too full: the snapshot needs %" PRIu64 " MiB more",
                  ((needed_size - free_size) >> 20) + 1);
}

static enum status directory_restore(const struct disk_place *place, uint64_t number,
                                     struct disk_copying *copying, struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);

    TRY(disk_directory_open(&directory, false, ret_refusal));
    TRY(disk_directory_remove_thin(&directory, ret_refusal));
    return files_copy(&directory, number, 0, copying, ret_refusal);
}

/* The files are new ones, so an earlier writer that still runs cannot spoil them. */
static enum status directory_rewrite(const struct disk_place *place, storage_fill fill,
                                     void *argument, UNUSED struct disk_copying *copying,
                                     struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);
    OWN(disk_handle) struct disk_handle handle = {0};
    struct file_sink files = {.files = &handle};

    TRY(disk_directory_open(&directory, true, ret_refusal));
    TRY(disk_directory_remove_files(&directory, 0, 0, NULL, ret_refusal));
    TRY(disk_directory_open_files(&directory, 0, O_RDWR | O_CREAT | O_EXCL, &handle, ret_refusal));
    TRY(fill(argument, &(struct copy_sink){.argument = &files, .write = file_sink_write}));
    TRY(file_sink_sync(&files));
    return disk_directory_sync(&directory, ret_refusal);
}

/* --- records --- */

/* An agent of an earlier release erases a disk and leaves its label behind. An incoming disk may
 * consist of snapshots alone, if one of them is about to be restored. */
static bool has_disk(const struct disk_directory *directory)
{
    return directory->kind == DIRECTORY_OF_INCOMING_DISK ||
           disk_directory_has(directory, disk_file_name(0, STORE_FILE_LOG));
}

static bool record_replace(int directory, enum disk_record record, struct view content)
{
    const struct disk_file_name unfinished = disk_record_name(record, DISK_UNFINISHED_SUFFIX);
    OWN(fd) int fd = -1;

    (void)unlinkat(directory, unfinished.text, 0);
    fd = openat(directory, unfinished.text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return fd >= 0 && fd_write_all(fd, content) && fsync(fd) == 0 &&
           renameat(directory, unfinished.text, directory, disk_record_name(record, "").text) ==
               0 &&
           fsync(directory) == 0;
}

static enum status directory_write_record(const struct disk_place *place, enum disk_record record,
                                          struct view content)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);
    bool is_written;

    if (disk_directory_find(&directory, NULL) != STATUS_OK) {
        return STATUS_IO;
    }
    if (directory.own < 0 || !has_disk(&directory)) {
        return STATUS_NOT_FOUND;
    }
    is_written = record_replace(directory.own, record, content);
    /* Another thread may have erased the disk meanwhile. */
    if (!has_disk(&directory) && errno == ENOENT) {
        disk_directory_remove(&directory);
        return STATUS_NOT_FOUND;
    }
    return is_written ? STATUS_OK : STATUS_IO;
}

static enum status directory_read_record(const struct disk_place *place, enum disk_record record,
                                         struct bytes *ret_content, struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);

    *ret_content = (struct bytes){0};
    TRY(disk_directory_find(&directory, ret_refusal));
    return directory.own < 0 ? STATUS_OK
                             : disk_record_read(directory.own, record, ret_content, ret_refusal);
}

static void label_report(const struct disk_place *place, storage_on_label found, void *argument)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);
    OWN(bytes) struct bytes content = {0};
    struct stat info;

    if (disk_directory_open(&directory, false, NULL) == STATUS_OK && has_disk(&directory) &&
        disk_record_read(directory.own, DISK_RECORD_LABEL, &content, NULL) == STATUS_OK &&
        fstatat(directory.own, disk_record_name(DISK_RECORD_LABEL, "").text, &info,
                AT_SYMLINK_NOFOLLOW) == 0) {
        found(argument, &place->disk, info.st_mtime, bytes_view(&content));
    }
}

static void directory_find_labels(const struct storage *storage, storage_on_label found,
                                  void *argument)
{
    struct disk_place place = {.storage = storage};
    DIR *listing = opendir(storage->path);
    const struct dirent *entry;

    if (!listing) {
        return;
    }
    while ((entry = readdir(listing))) {
        if (hex_decode(entry->d_name, place.disk.bytes, sizeof place.disk.bytes) == STATUS_OK) {
            label_report(&place, found, argument);
        }
    }
    (void)closedir(listing);
}

/* --- the end of a disk --- */

static void entry_survey(int own, const char *name, struct stored_survey *survey)
{
    uint64_t number;
    struct stat info;

    if (disk_file_number(name, &number)) {
        survey->has_data |= fstatat(own, name, &info, AT_SYMLINK_NOFOLLOW) != 0 || info.st_size > 0;
    }
    if (disk_tree_number(name, &number)) {
        stored_survey_add(survey, number);
    }
    if (disk_move_mark_generation(name, &number) && era_of(number) > survey->move_era) {
        survey->move_era = era_of(number);
    }
}

static enum status directory_survey(const struct disk_place *place,
                                    struct stored_survey *ret_survey, struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);
    OWN(bytes) struct bytes keys = {0};
    struct dirent **entries = NULL;
    int count;

    *ret_survey = (struct stored_survey){.has_data = false};
    TRY(disk_directory_find(&directory, ret_refusal));
    if (directory.own < 0) {
        return STATUS_OK;
    }
    count = scandirat(directory.own, ".", &entries, NULL, NULL);
    if (count < 0) {
        return disk_refuse_errno("the disk's directory", ret_refusal);
    }
    if (disk_record_read(directory.own, DISK_RECORD_KEYS, &keys, NULL) == STATUS_OK) {
        stored_survey_add_keys(ret_survey, bytes_view(&keys));
    }
    for (int i = 0; i < count; i++) {
        entry_survey(directory.own, entries[i]->d_name, ret_survey);
        free(entries[i]);
    }
    free((void *)entries);
    return STATUS_OK;
}

static enum status directory_remove_snapshots(const struct disk_place *place, uint64_t bound,
                                              const struct disk_order *kept,
                                              struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);

    TRY(disk_directory_find(&directory, ret_refusal));
    if (directory.own < 0 || bound <= 1) {
        return STATUS_OK;
    }
    return disk_directory_remove_files(&directory, 1, bound - 1, kept, ret_refusal);
}

static enum status directory_erase(const struct disk_place *place, struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);

    TRY(disk_directory_find(&directory, ret_refusal));
    if (directory.own >= 0) {
        TRY(disk_directory_remove_files(&directory, 0, UINT64_MAX, NULL, ret_refusal));
        disk_directory_remove(&directory);
    }
    return STATUS_OK;
}

/* --- moves --- */

static enum status directory_mark(const struct disk_place *place, uint64_t generation,
                                  struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);
    const struct disk_file_name name = disk_move_mark_name(generation);
    OWN(fd) int fd = -1;

    TRY(disk_directory_open(&directory, place->is_incoming, ret_refusal));
    fd = fd_open_regular(directory.own, name.text, O_WRONLY | O_CREAT | O_NOFOLLOW);
    return fd < 0 ? disk_refuse_errno(name.text, ret_refusal)
                  : disk_directory_sync(&directory, ret_refusal);
}

static enum status directory_find_mark(const struct disk_place *place, uint64_t generation,
                                       struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);

    TRY(disk_directory_find(&directory, ret_refusal));
    if (directory.own < 0 || !disk_directory_has(&directory, disk_move_mark_name(generation))) {
        return STATUS_NOT_FOUND;
    }
    /* The agent that installed this copy may have ended before it could sync. */
    return disk_directory_sync(&directory, ret_refusal);
}

static enum status directory_install(const struct disk_place *place, struct refusal *ret_refusal)
{
    OWN(disk_directory)
    struct disk_directory incoming = disk_directory_of(
        &(struct disk_place){.storage = place->storage, .disk = place->disk, .is_incoming = true});
    OWN(fd) int root = -1;

    TRY(disk_directory_open(&incoming, false, ret_refusal));
    TRY(disk_root_open(place->storage, &root, ret_refusal));
    /* Only files of others can be left there, but they would make the rename fail. */
    (void)kept_directory_erase(root, &place->disk, &(uint64_t){0});
    if (renameat(incoming.parent, incoming.name, root, incoming.name) != 0 || fsync(root) != 0) {
        return disk_refuse_errno("the disk's directory", ret_refusal);
    }
    return disk_directory_sync(&incoming, ret_refusal);
}

/* --- the storage itself --- */

/* As in the percentage that df shows, reserved blocks do not count towards the size. */
static struct directory_space space_measure(const char *path)
{
    struct statvfs system;

    if (statvfs(path, &system) != 0) {
        return (struct directory_space){0};
    }
    return (struct directory_space){
        .size = (uint64_t)(system.f_blocks - system.f_bfree + system.f_bavail) * system.f_frsize,
        .free = (uint64_t)system.f_bavail * system.f_frsize};
}

static enum status directory_check(const struct storage *storage, const struct known_file *known,
                                   size_t known_count, struct directory_space *ret_space,
                                   struct refusal *ret_refusal)
{
    OWN(fd) int fd = -1;
    enum status status = storage_open(storage->path, "it", NULL, &fd, ret_refusal);

    for (size_t i = 0; status != STATUS_OK && i < known_count; i++) {
        status = storage_open(storage->path, "it", &known[i], &fd, ret_refusal);
    }
    *ret_space = space_measure(storage->name);
    return status;
}

static void directory_log_check(const struct storage *storage, enum storage_role role,
                                const char *event, const char *problem)
{
    if (!problem) {
        log_event(LOG_NOTICE, event, "key=%s directory=\"%s\"", storage_role_key(role),
                  storage->name);
        return;
    }
    log_event(LOG_WARNING, event,
              "key=%s directory=\"%s\" detail=\"%s\" hint=\"mount it; only if it is mounted and "
              "new, run `nodeagent --mark-storage %s`\"",
              storage_role_key(role), storage->name, problem, storage->name);
}

static const struct storage_moves directory_moves = {
    .mark = directory_mark, .find_mark = directory_find_mark, .install = directory_install};

static const struct storage_driver directory_driver = {
    .moves = &directory_moves,
    .open = directory_open,
    .open_read_only = directory_open_read_only,
    .open_thin = directory_open_thin,
    .snapshot = directory_snapshot,
    .check_space = directory_check_space,
    .restore = directory_restore,
    .rewrite = directory_rewrite,
    .write_record = directory_write_record,
    .read_record = directory_read_record,
    .survey = directory_survey,
    .remove_snapshots = directory_remove_snapshots,
    .erase = directory_erase,
    .keep = kept_directory_add,
    .keep_snapshot = kept_directory_add_snapshot,
    .list = directory_copies_list,
    .read_copy = directory_copies_read,
    .discard_copy = directory_copies_discard,
    .find_labels = directory_find_labels,
    .sweep = kept_directory_sweep,
    .check = directory_check,
    .log_check = directory_log_check,
};

struct storage storage_of_directory(const char *path, const char *marked_path)
{
    return (struct storage){
        .driver = &directory_driver, .name = path, .path = marked_path ? marked_path : path};
}

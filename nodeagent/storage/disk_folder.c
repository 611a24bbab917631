#include "nodeagent/storage/disk_folder.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/protocol/disk/disk_export.h"
#include "nodeagent/pool/disk_reader.h"
#include "nodeagent/pool/pool_link.h"
#include "nodeagent/storage/storage_mark.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

/* Behind the name of a snapshot's tree, until all its files are whole. */
#define UNFINISHED ".new"
#define MOVE_MARK "moved."

enum { PIECE_SIZE = 16 << 20 }; /* bytes */
/* Who may enter the folder of exports may read them. */
enum { EXPORT_FOLDER_MODE = 0755, EXPORT_FILE_MODE = 0644 };

/* The folder of all disks, and that of one in it; -1: not open. */
struct disk_folders {
    int all, own;
    char name[HEX_SIZE(SHA256_SIZE) + sizeof DISK_EXPORT_SUFFIX];
    bool is_export;
};

static void disk_folders_close(struct disk_folders *folders)
{
    fd_close(&folders->all);
    fd_close(&folders->own);
}
DEFINE_OWN_VALUE(disk_folders, disk_folders_close)

static struct disk_file_name name_of(uint64_t number, enum store_file file, const char *suffix)
{
    struct disk_file_name name;

    (void)snprintf(name.text, sizeof name.text, "%" PRIu64 ".%s%s", number, store_file_name(file),
                   suffix);
    return name;
}

struct disk_file_name disk_file_name(uint64_t number, enum store_file file)
{
    return name_of(number, file, "");
}

struct disk_file_name disk_move_mark_name(uint64_t generation)
{
    struct disk_file_name name;

    (void)snprintf(name.text, sizeof name.text, MOVE_MARK "%" PRIu64, generation);
    return name;
}

bool disk_move_mark_generation(const char *name, uint64_t *ret_generation)
{
    if (!view_begins_with(view_string(name), MOVE_MARK)) {
        return false;
    }
    *ret_generation = strtoull(name + strlen(MOVE_MARK), NULL, 10);
    return strcmp(name, disk_move_mark_name(*ret_generation).text) == 0;
}

bool disk_move_mark_create(int directory, uint64_t generation)
{
    OWN(fd)
    int fd = fd_open_regular(directory, disk_move_mark_name(generation).text,
                             O_WRONLY | O_CREAT | O_NOFOLLOW);

    return fd >= 0 && fsync(directory) == 0;
}

int disk_subdirectory_open(int parent, const char *name, bool may_create)
{
    if (parent < 0 ||
        (may_create && (mkdirat(parent, name, 0700) == 0 ? fsync(parent) != 0 : errno != EEXIST))) {
        return -1;
    }
    return openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

/* Customers read this: it names no path of the host. */
static enum status missing(const char *what, struct refusal *ret_refusal)
{
    return refuse(ret_refusal, REFUSAL_DISK_MISSING, "%s: %s", what, strerror(errno));
}

static const char *own_words(const struct disk_folders *folders)
{
    return folders->is_export ? "the export's directory" : "the disk's directory";
}

static enum status all_open(const struct disk_place *place, struct disk_folders *folders,
                            struct refusal *ret_refusal)
{
    (void)snprintf(folders->name, sizeof folders->name, "%s%s", hex_digest(&place->disk).text,
                   folders->is_export ? DISK_EXPORT_SUFFIX : "");
    if (folders->is_export) {
        return storage_open(place->folder, "its export-directory", NULL, &folders->all,
                            ret_refusal);
    }
    return storage_open(place->folder, "the node's directory for disks",
                        &(struct known_file){.id = place->disk}, &folders->all, ret_refusal);
}

static bool own_open(struct disk_folders *folders)
{
    folders->own = disk_subdirectory_open(folders->all, folders->name, false);
    return folders->own >= 0;
}

enum status disk_folder_find(const struct disk_place *place, int *ret_all, int *ret_own,
                             struct refusal *ret_refusal)
{
    OWN(disk_folders) struct disk_folders folders = {.all = -1, .own = -1};

    TRY(all_open(place, &folders, ret_refusal));
    if (!own_open(&folders) && errno != ENOENT && errno != ENOTDIR) {
        return missing(own_words(&folders), ret_refusal);
    }
    *ret_all = fd_take(&folders.all);
    *ret_own = fd_take(&folders.own);
    return STATUS_OK;
}

/* A pipe of that name must not hold us up. */
static enum status file_open(int folder, struct disk_file_name name, enum disk_opening opening,
                             int *ret_fd, struct refusal *ret_refusal)
{
    static const int flags[] = {
        [DISK_FILES_EXISTING] = 0, [DISK_FILES_ANY] = O_CREAT, [DISK_FILES_NEW] = O_CREAT | O_EXCL};

    *ret_fd = fd_open_regular(folder, name.text, O_RDWR | O_NOFOLLOW | flags[opening]);
    if (*ret_fd < 0 && errno == EINVAL) {
        return refuse(ret_refusal, REFUSAL_DISK_MISSING, "%s is not a regular file", name.text);
    }
    return *ret_fd >= 0 ? STATUS_OK : missing(name.text, ret_refusal);
}

struct file_set {
    int fds[STORE_FILE_COUNT];
    unsigned count; /* that are open */
};

static void file_set_close(struct file_set *set)
{
    fd_close_all(set->fds, TAKE(set->count));
}
DEFINE_OWN_VALUE(file_set, file_set_close)

/* tree_suffix: behind the name of the tree. */
static enum status file_set_open(const struct disk_folders *folders, uint64_t number,
                                 enum disk_opening opening, const char *tree_suffix,
                                 struct file_set *set, struct refusal *ret_refusal)
{
    for (; set->count < STORE_FILE_COUNT; set->count++) {
        const enum store_file file = (enum store_file)set->count;

        TRY(file_open(folders->own,
                      name_of(number, file, file == STORE_FILE_TREE ? tree_suffix : ""), opening,
                      &set->fds[file], ret_refusal));
    }
    return STATUS_OK;
}

static enum status folders_open(const struct disk_place *place, bool may_make,
                                struct disk_folders *folders, struct refusal *ret_refusal)
{
    TRY(all_open(place, folders, ret_refusal));
    if ((may_make && mkdirat(folders->all, folders->name, 0700) != 0 && errno != EEXIST) ||
        !own_open(folders)) {
        return missing(own_words(folders), ret_refusal);
    }
    return STATUS_OK;
}

static enum status names_sync(const struct disk_folders *folders, struct refusal *ret_refusal)
{
    return fsync(folders->own) == 0 && fsync(folders->all) == 0
               ? STATUS_OK
               : missing(own_words(folders), ret_refusal);
}

enum status disk_folder_open(const struct disk_place *place, uint64_t number,
                             enum disk_opening opening, int ret_files[STORE_FILE_COUNT],
                             struct refusal *ret_refusal)
{
    OWN(disk_folders) struct disk_folders folders = {.all = -1, .own = -1};
    OWN(file_set) struct file_set set = {.count = 0};

    TRY(folders_open(place, opening != DISK_FILES_EXISTING, &folders, ret_refusal));
    TRY(file_set_open(&folders, number, opening, "", &set, ret_refusal));
    if (opening != DISK_FILES_EXISTING) {
        TRY(names_sync(&folders, ret_refusal));
    }
    memcpy(ret_files, set.fds, sizeof set.fds);
    set.count = 0;
    return STATUS_OK;
}

enum status disk_folder_open_read_only(const struct disk_place *place, uint64_t number,
                                       int ret_files[STORE_FILE_COUNT], struct refusal *ret_refusal)
{
    enum status status = STATUS_OK;
    int writable[STORE_FILE_COUNT];

    TRY(disk_folder_open(place, number, DISK_FILES_EXISTING, writable, ret_refusal));
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        ret_files[i] = fd_reopen(writable[i], O_RDONLY);
        status = ret_files[i] < 0 ? STATUS_IO : status;
    }
    fd_close_all(writable, STORE_FILE_COUNT);
    return status;
}

/* --- removing --- */

/* Only what would be written just so is ours. */
bool disk_file_number(const char *name, uint64_t *ret_number)
{
    *ret_number = strtoull(name, NULL, 10);
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        if (strcmp(name, name_of(*ret_number, (enum store_file)i, "").text) == 0) {
            return true;
        }
    }
    return strcmp(name, name_of(*ret_number, STORE_FILE_TREE, UNFINISHED).text) == 0;
}

/* Those numbered from `first` to `last`, but for the snapshots of `kept`, which may be NULL. */
static enum status files_remove(const struct disk_folders *folders, uint64_t first, uint64_t last,
                                const struct disk_order *kept, struct refusal *ret_refusal)
{
    DIR *files = fd_open_listing(folders->own);
    enum status status = STATUS_OK;
    const struct dirent *file;
    uint64_t number;

    if (!files) {
        return missing(own_words(folders), ret_refusal);
    }
    while (status == STATUS_OK && (file = readdir(files))) {
        const bool is_meant = disk_file_number(file->d_name, &number)
                                  ? number >= first && number <= last &&
                                        !(kept && disk_order_has_snapshot(kept, number))
                                  : first == 0 && last == UINT64_MAX &&
                                        disk_move_mark_generation(file->d_name, &number);

        if (is_meant && unlinkat(folders->own, file->d_name, 0) != 0 && errno != ENOENT &&
            errno != EISDIR) {
            status = missing(file->d_name, ret_refusal);
        }
    }
    (void)closedir(files);
    TRY(status);
    /* The coordinator forgets them at our word: no power cut may bring them back. */
    return names_sync(folders, ret_refusal);
}

static enum status remove_if_there(const struct disk_place *place, bool is_export, uint64_t first,
                                   uint64_t last, const struct disk_order *kept,
                                   struct refusal *ret_refusal)
{
    OWN(disk_folders) struct disk_folders folders = {.all = -1, .own = -1, .is_export = is_export};

    TRY(all_open(place, &folders, ret_refusal));
    if (!own_open(&folders)) {
        return errno == ENOENT || errno == ENOTDIR ? STATUS_OK
                                                   : missing(own_words(&folders), ret_refusal);
    }
    TRY(files_remove(&folders, first, last, kept, ret_refusal));
    if (first == 0 || is_export) {
        (void)unlinkat(folders.all, folders.name, AT_REMOVEDIR);
    }
    return STATUS_OK;
}

enum status disk_folder_erase(const struct disk_place *place, struct refusal *ret_refusal)
{
    return remove_if_there(place, false, 0, UINT64_MAX, NULL, ret_refusal);
}

enum status disk_folder_tidy(const struct disk_place *place, uint64_t bound,
                             const struct disk_order *kept, struct refusal *ret_refusal)
{
    return bound <= 1 ? STATUS_OK : remove_if_there(place, false, 1, bound - 1, kept, ret_refusal);
}

/* --- copying --- */

static enum status copy_failed(void)
{
    return errno == ENOSPC || errno == EDQUOT ? STATUS_FULL : STATUS_IO;
}

/* As copy_file_range(), also from one file system to another. */
static ssize_t piece_copy(int from, int to, off_t *offset, size_t size)
{
    off_t to_offset = *offset;
    const ssize_t count = copy_file_range(from, offset, to, &to_offset, size, 0);

    if (count >= 0 || (errno != EXDEV && errno != EOPNOTSUPP && errno != EINVAL)) {
        return count;
    }
    return lseek(to, *offset, SEEK_SET) < 0 ? -1 : sendfile(to, from, offset, size);
}

/* A piece at a time is synced, so that nobody else's sync waits behind all of it. */
static enum status range_copy(int from, int to, off_t offset, off_t end,
                              struct disk_copying *copying)
{
    while (offset < end) {
        const size_t size = end - offset < PIECE_SIZE ? (size_t)(end - offset) : PIECE_SIZE;
        ssize_t count;

        if (atomic_load(copying->is_cancelled)) {
            return STATUS_CLOSED;
        }
        count = piece_copy(from, to, &offset, size);
        if (count == 0) {
            return STATUS_IO;
        }
        if (count < 0 ? errno != EINTR : count == PIECE_SIZE && fdatasync(to) != 0) {
            return copy_failed();
        }
        atomic_fetch_add(&copying->copied_size, count > 0 ? (uint64_t)count : 0);
    }
    return STATUS_OK;
}

/* Holes stay holes. */
static enum status file_copy(int from, int to, struct disk_copying *copying)
{
    off_t offset = 0;

    while ((offset = lseek(from, offset, SEEK_DATA)) >= 0) {
        const off_t end = lseek(from, offset, SEEK_HOLE);

        if (end <= offset) {
            return STATUS_IO;
        }
        TRY(range_copy(from, to, offset, end, copying));
        offset = end;
    }
    return errno == ENXIO && fdatasync(to) == 0 ? STATUS_OK : copy_failed();
}

static enum status extent_copy(struct disk_reader *reader, struct store_extent extent, int to,
                               struct bytes *buffer, struct disk_copying *copying)
{
    for (uint64_t done = 0; done < extent.size; done += buffer->size) {
        const size_t size = min_u64(extent.size - done, buffer->size);

        if (atomic_load(copying->is_cancelled)) {
            return STATUS_CLOSED;
        }
        TRY(disk_reader_read(reader, extent.file, extent.offset + done, buffer->data, size));
        if (lseek(to, (off_t)(extent.offset + done), SEEK_SET) < 0 ||
            !fd_write_all(to, (struct view){buffer->data, size})) {
            return copy_failed();
        }
        atomic_fetch_add(&copying->copied_size, size);
    }
    return STATUS_OK;
}

static enum status link_copy(const int *from, const int *to, struct disk_copying *copying)
{
    OWN(disk_reader) struct disk_reader *reader = NULL;
    OWN(bytes) struct bytes buffer = {0};

    TRY(disk_reader_new(from, &reader));
    TRY(bytes_new(POOL_CALL_SIZE, &buffer));
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        struct store_extent extent = {.file = (enum store_file)i};

        do {
            TRY(disk_reader_next(reader, &extent));
            atomic_fetch_add(&copying->size, extent.size);
            TRY(extent_copy(reader, extent, to[i], &buffer, copying));
        } while (extent.size > 0);
        TRY(fdatasync(to[i]) == 0 ? STATUS_OK : copy_failed());
    }
    return STATUS_OK;
}

/* Into new files: whoever still has the old ones open writes to nothing that counts. */
static enum status set_copy(const int *from, const struct disk_folders *target, uint64_t to_number,
                            const char *tree_suffix, struct disk_copying *copying,
                            struct refusal *ret_refusal)
{
    OWN(file_set) struct file_set to = {.count = 0};
    struct stat info;

    if (atomic_load(copying->is_cancelled)) {
        return STATUS_CLOSED;
    }
    TRY(files_remove(target, to_number, to_number, NULL, ret_refusal));
    TRY(file_set_open(target, to_number, DISK_FILES_NEW, tree_suffix, &to, ret_refusal));
    for (unsigned i = 0; target->is_export && i < STORE_FILE_COUNT; i++) {
        (void)fchmod(to.fds[i], EXPORT_FILE_MODE); /* Some file systems have no modes. */
    }
    if (pool_link_is_passed(from)) {
        return link_copy(from, to.fds, copying);
    }
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        if (fstat(from[i], &info) == 0) {
            atomic_fetch_add(&copying->size, (uint64_t)info.st_blocks * S_BLKSIZE);
        }
    }
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        TRY(file_copy(from[i], to.fds[i], copying));
    }
    return STATUS_OK;
}

static bool is_whole(const struct disk_folders *folders, uint64_t number)
{
    return faccessat(folders->own, name_of(number, STORE_FILE_TREE, "").text, F_OK,
                     AT_SYMLINK_NOFOLLOW) == 0;
}

/* The tree gets its name last. */
static enum status whole_copy(const int *from, const struct disk_folders *target, uint64_t number,
                              struct disk_copying *copying, struct refusal *ret_refusal)
{
    const struct disk_file_name tree = name_of(number, STORE_FILE_TREE, "");

    TRY(set_copy(from, target, number, UNFINISHED, copying, ret_refusal));
    return renameat(target->own, name_of(number, STORE_FILE_TREE, UNFINISHED).text, target->own,
                    tree.text) == 0
               ? STATUS_OK
               : missing(tree.text, ret_refusal);
}

enum status disk_folder_snapshot(const struct disk_place *place, uint64_t number,
                                 struct disk_copying *copying, struct refusal *ret_refusal)
{
    OWN(disk_folders) struct disk_folders folders = {.all = -1, .own = -1};
    OWN(file_set) struct file_set from = {.count = 0};

    ASSERT(number != 0);
    TRY(folders_open(place, false, &folders, ret_refusal));
    if (!is_whole(&folders, number)) {
        TRY(file_set_open(&folders, 0, DISK_FILES_EXISTING, "", &from, ret_refusal));
        TRY(whole_copy(from.fds, &folders, number, copying, ret_refusal));
    }
    return names_sync(&folders, ret_refusal);
}

enum status disk_folder_restore(const struct disk_place *place, uint64_t number,
                                struct disk_copying *copying, struct refusal *ret_refusal)
{
    OWN(disk_folders) struct disk_folders folders = {.all = -1, .own = -1};
    OWN(file_set) struct file_set from = {.count = 0};

    ASSERT(number != 0);
    TRY(folders_open(place, false, &folders, ret_refusal));
    TRY(file_set_open(&folders, number, DISK_FILES_EXISTING, "", &from, ret_refusal));
    TRY(set_copy(from.fds, &folders, 0, "", copying, ret_refusal));
    return names_sync(&folders, ret_refusal);
}

/* --- exports --- */

enum status disk_folder_export(const struct disk_place *place, uint64_t number, const char *exports,
                               struct disk_copying *copying, struct refusal *ret_refusal)
{
    OWN(file_set) struct file_set from = {.count = 0};

    TRY(disk_folder_open(place, number, DISK_FILES_EXISTING, from.fds, ret_refusal));
    from.count = STORE_FILE_COUNT;
    return disk_folder_export_files(from.fds, number,
                                    &(struct disk_place){.folder = exports, .disk = place->disk},
                                    copying, ret_refusal);
}

enum status disk_folder_export_files(const int files[STORE_FILE_COUNT], uint64_t number,
                                     const struct disk_place *exports, struct disk_copying *copying,
                                     struct refusal *ret_refusal)
{
    OWN(disk_folders) struct disk_folders target = {.all = -1, .own = -1, .is_export = true};
    enum status status = STATUS_OK;

    ASSERT(number != 0);
    TRY(folders_open(exports, true, &target, ret_refusal));
    (void)fchmod(target.own, EXPORT_FOLDER_MODE);
    (void)futimens(target.own, NULL); /* Its age begins anew. */
    if (!is_whole(&target, number)) {
        TRY(files_remove(&target, 0, UINT64_MAX, NULL, ret_refusal));
        status = whole_copy(files, &target, number, copying, ret_refusal);
    }
    if (status != STATUS_OK) {
        (void)files_remove(&target, 0, UINT64_MAX, NULL, NULL);
        (void)unlinkat(target.all, target.name, AT_REMOVEDIR);
        return status;
    }
    return names_sync(&target, ret_refusal);
}

enum status disk_folder_unexport(const struct disk_place *exports, uint64_t first, uint64_t last,
                                 const struct disk_order *kept, struct refusal *ret_refusal)
{
    return remove_if_there(exports, true, first, last, kept, ret_refusal);
}

/* Only what would be written just so is ours. */
static bool disk_of_export(const char *name, struct digest *ret_disk)
{
    char digits[HEX_SIZE(SHA256_SIZE)];

    (void)snprintf(digits, sizeof digits, "%.*s", (int)sizeof digits - 1, name);
    return hex_decode(digits, ret_disk->bytes, sizeof ret_disk->bytes) == STATUS_OK &&
           strcmp(digits, hex_digest(ret_disk).text) == 0 &&
           strcmp(name + strlen(digits), DISK_EXPORT_SUFFIX) == 0;
}

void disk_folder_sweep_exports(const char *exports, time_t before_s)
{
    struct disk_place place = {.folder = exports};
    DIR *folder = opendir(exports);
    const struct dirent *entry;
    struct stat info;

    if (!folder) {
        return;
    }
    while ((entry = readdir(folder))) {
        if (disk_of_export(entry->d_name, &place.disk) &&
            fstatat(dirfd(folder), entry->d_name, &info, AT_SYMLINK_NOFOLLOW) == 0 &&
            info.st_mtime < before_s) {
            (void)remove_if_there(&place, true, 0, UINT64_MAX, NULL, NULL);
        }
    }
    (void)closedir(folder);
}

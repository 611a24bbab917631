#include "nodeagent/storage/disk_directory.h"

#include "lib/base/descriptor.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define MOVE_MARK "moved."

/* Whoever may enter the directory of exports may read them. */
enum { EXPORT_FILE_MODE = 0644 };

static const char root_words[] = "the node's directory for disks";

/* --- names --- */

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

bool disk_file_number(const char *name, uint64_t *ret_number)
{
    *ret_number = strtoull(name, NULL, 10);
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        if (strcmp(name, disk_file_name(*ret_number, (enum store_file)i).text) == 0) {
            return true;
        }
    }
    return strcmp(name, name_of(*ret_number, STORE_FILE_TREE, DISK_UNFINISHED_SUFFIX).text) == 0;
}

bool disk_tree_number(const char *name, uint64_t *ret_number)
{
    *ret_number = strtoull(name, NULL, 10);
    return strcmp(name, disk_file_name(*ret_number, STORE_FILE_TREE).text) == 0;
}

struct disk_file_name disk_thin_name(uint64_t number)
{
    struct disk_file_name name;

    (void)snprintf(name.text, sizeof name.text, "%" PRIu64 ".thin", number);
    return name;
}

static bool is_thin(const char *name, uint64_t *ret_number)
{
    *ret_number = strtoull(name, NULL, 10);
    return strcmp(name, disk_thin_name(*ret_number).text) == 0;
}

struct disk_file_name disk_record_name(enum disk_record record, const char *suffix)
{
    struct disk_file_name name;

    (void)snprintf(name.text, sizeof name.text, "%s%s",
                   record == DISK_RECORD_KEYS ? DISK_KEYS_FILE : "label", suffix);
    return name;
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

/* --- open directories --- */

enum status disk_root_open(const struct storage *storage, int *ret_fd, struct refusal *ret_refusal)
{
    return storage_open(storage->path, root_words, NULL, ret_fd, ret_refusal);
}

int disk_subdirectory_open(int parent, const char *name, bool may_create)
{
    if (parent < 0 ||
        (may_create && (mkdirat(parent, name, 0700) == 0 ? fsync(parent) != 0 : errno != EEXIST))) {
        return -1;
    }
    return openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

enum status disk_refuse_errno(const char *what, struct refusal *ret_refusal)
{
    /* Nothing is missing from a full directory, so nobody must be told to restore files. */
    const bool is_full = errno == ENOSPC || errno == EDQUOT;

    return refuse(ret_refusal, is_full ? REFUSAL_STORAGE_UNAVAILABLE : REFUSAL_DISK_MISSING,
                  "%s: %s", what, strerror(errno));
}

enum status disk_record_read(int directory, enum disk_record record, struct bytes *ret_content,
                             struct refusal *ret_refusal)
{
    const struct disk_file_name name = disk_record_name(record, "");
    OWN(fd) int fd = fd_open_regular(directory, name.text, O_RDONLY | O_NOFOLLOW);
    OWN(bytes) struct bytes content = {0};
    struct stat info;

    *ret_content = (struct bytes){0};
    if (fd < 0 || fstat(fd, &info) != 0) {
        return errno == ENOENT ? STATUS_OK : disk_refuse_errno(name.text, ret_refusal);
    }
    /* We never write a record of such a size, so it is worth no more than a missing one. */
    if (info.st_size == 0 || info.st_size > DISK_RECORD_SIZE_MAX) {
        return STATUS_OK;
    }
    TRY(bytes_new((size_t)info.st_size, &content));
    if (fd_read_all(fd, content.data, content.size) != info.st_size) {
        return refuse(ret_refusal, REFUSAL_DISK_MISSING, "%s cannot be read", name.text);
    }
    *ret_content = TAKE(content);
    return STATUS_OK;
}

/* --- one disk's directory --- */

struct disk_directory disk_directory_of(const struct disk_place *place)
{
    struct disk_directory directory = {
        .root = place->storage->path,
        .disk = place->disk,
        .kind = place->is_incoming ? DIRECTORY_OF_INCOMING_DISK : DIRECTORY_OF_DISK,
        .parent = -1,
        .own = -1,
    };

    hex_encode(digest_view(&place->disk), directory.name);
    return directory;
}

struct disk_directory disk_directory_of_export(const char *exports, const struct digest *disk)
{
    struct disk_directory directory = {
        .root = exports, .disk = *disk, .kind = DIRECTORY_OF_EXPORT, .parent = -1, .own = -1};

    (void)snprintf(directory.name, sizeof directory.name, "%s" DISK_EXPORT_SUFFIX,
                   hex_digest(disk).text);
    return directory;
}

void disk_directory_close(struct disk_directory *directory)
{
    fd_close(&directory->parent);
    fd_close(&directory->own);
}

static enum status directory_failure(const struct disk_directory *directory,
                                     struct refusal *ret_refusal)
{
    return disk_refuse_errno(directory->kind == DIRECTORY_OF_EXPORT ? "the export's directory"
                                                                    : "the disk's directory",
                             ret_refusal);
}

/* Fails only if the storage is unavailable. If `own` is not open afterwards, errno says why. */
static enum status directory_reach(struct disk_directory *directory, bool may_create,
                                   struct refusal *ret_refusal)
{
    OWN(fd) int root = -1;

    if (directory->kind == DIRECTORY_OF_EXPORT) {
        TRY(storage_open(directory->root, "its export-directory", NULL, &root, ret_refusal));
    } else {
        TRY(storage_open(directory->root, root_words, &(struct known_file){.id = directory->disk},
                         &root, ret_refusal));
    }
    directory->parent = directory->kind == DIRECTORY_OF_INCOMING_DISK
                            ? disk_subdirectory_open(root, DISK_INCOMING_DIRECTORY, may_create)
                            : fd_take(&root);
    directory->own = disk_subdirectory_open(directory->parent, directory->name, may_create);
    return STATUS_OK;
}

enum status disk_directory_open(struct disk_directory *directory, bool may_create,
                                struct refusal *ret_refusal)
{
    TRY(directory_reach(directory, may_create, ret_refusal));
    return directory->own >= 0 ? STATUS_OK : directory_failure(directory, ret_refusal);
}

enum status disk_directory_find(struct disk_directory *directory, struct refusal *ret_refusal)
{
    TRY(directory_reach(directory, false, ret_refusal));
    if (directory->own < 0 && errno != ENOENT && errno != ENOTDIR) {
        return directory_failure(directory, ret_refusal);
    }
    return STATUS_OK;
}

enum status disk_directory_sync(const struct disk_directory *directory, struct refusal *ret_refusal)
{
    if (fsync(directory->own) != 0 || fsync(directory->parent) != 0) {
        return directory_failure(directory, ret_refusal);
    }
    return STATUS_OK;
}

bool disk_directory_has(const struct disk_directory *directory, struct disk_file_name name)
{
    return faccessat(directory->own, name.text, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

static enum status files_open(const struct disk_directory *directory, uint64_t number, int flags,
                              const char *tree_suffix, struct disk_handle *ret_handle,
                              struct refusal *ret_refusal)
{
    OWN(disk_handle) struct disk_handle handle = DISK_HANDLE_OF_FILES;

    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        const struct disk_file_name name =
            name_of(number, (enum store_file)i, i == STORE_FILE_TREE ? tree_suffix : "");

        handle.fds[i] = fd_open_regular(directory->own, name.text, flags | O_NOFOLLOW);
        if (handle.fds[i] < 0 && errno == EINVAL) {
            return refuse(ret_refusal, REFUSAL_DISK_MISSING, "%s is not a regular file", name.text);
        }
        if (handle.fds[i] < 0) {
            return disk_refuse_errno(name.text, ret_refusal);
        }
    }
    *ret_handle = TAKE(handle);
    return STATUS_OK;
}

enum status disk_directory_open_files(const struct disk_directory *directory, uint64_t number,
                                      int flags, struct disk_handle *ret_handle,
                                      struct refusal *ret_refusal)
{
    return files_open(directory, number, flags, "", ret_handle, ret_refusal);
}

/* The files are new ones, so whoever still has the old ones open writes to nothing that counts. */
enum status disk_directory_fill(const struct disk_directory *directory, uint64_t number,
                                const struct disk_handle *source, struct disk_copying *copying,
                                struct refusal *ret_refusal)
{
    /* The disk itself needs no such name, because the coordinator repeats an unfinished restore. */
    const char *suffix = number == 0 ? "" : DISK_UNFINISHED_SUFFIX;
    const struct disk_file_name tree = disk_file_name(number, STORE_FILE_TREE);
    OWN(disk_handle) struct disk_handle target = {0};

    if (atomic_load(copying->is_cancelled)) {
        return STATUS_CLOSED;
    }
    TRY(disk_directory_remove_files(directory, number, number, NULL, ret_refusal));
    TRY(files_open(directory, number, O_RDWR | O_CREAT | O_EXCL, suffix, &target, ret_refusal));
    for (unsigned i = 0; directory->kind == DIRECTORY_OF_EXPORT && i < STORE_FILE_COUNT; i++) {
        (void)fchmod(target.fds[i], EXPORT_FILE_MODE); /* Some file systems have no modes. */
    }
    TRY(copy_loop_to_files(source, &target, copying));
    if (number != 0 && renameat(directory->own, name_of(number, STORE_FILE_TREE, suffix).text,
                                directory->own, tree.text) != 0) {
        return disk_refuse_errno(tree.text, ret_refusal);
    }
    return disk_directory_sync(directory, ret_refusal);
}

struct removal {
    uint64_t first, last;
    const struct disk_order *kept;
    bool is_only_thin;
};

static bool is_to_be_removed(const char *name, const struct removal *removal)
{
    uint64_t number;

    if (removal->is_only_thin) {
        return is_thin(name, &number);
    }
    if (!disk_file_number(name, &number) && !is_thin(name, &number)) {
        return removal->first == 0 && removal->last == UINT64_MAX &&
               disk_move_mark_generation(name, &number);
    }
    return number >= removal->first && number <= removal->last &&
           !(removal->kept && disk_order_has_snapshot(removal->kept, number));
}

static bool file_remove(int directory, const char *name)
{
    if (is_thin(name, &(uint64_t){0})) {
        OWN(fd) int side = fd_open_regular(directory, name, O_RDWR | O_NOFOLLOW);
        const bool is_no_file =
            side < 0 && (errno == ENOENT || errno == EINVAL || errno == ELOOP || errno == EISDIR);

        if (!is_no_file && (side < 0 || !thin_snapshot_end(side))) {
            return false;
        }
    }
    return unlinkat(directory, name, 0) == 0 || errno == ENOENT || errno == EISDIR;
}

static enum status files_remove(const struct disk_directory *directory,
                                const struct removal *removal, struct refusal *ret_refusal)
{
    DIR *files = fd_open_listing(directory->own);
    enum status status = STATUS_OK;
    const struct dirent *file;

    if (!files) {
        return directory_failure(directory, ret_refusal);
    }
    while (status == STATUS_OK && (file = readdir(files))) {
        if (is_to_be_removed(file->d_name, removal) && !file_remove(directory->own, file->d_name)) {
            status = disk_refuse_errno(file->d_name, ret_refusal);
        }
    }
    (void)closedir(files);
    return status;
}

enum status disk_directory_remove_files(const struct disk_directory *directory, uint64_t first,
                                        uint64_t last, const struct disk_order *kept,
                                        struct refusal *ret_refusal)
{
    TRY(files_remove(directory, &(struct removal){.first = first, .last = last, .kept = kept},
                     ret_refusal));
    /* The coordinator forgets them on our report, so no power cut may bring them back. */
    return disk_directory_sync(directory, ret_refusal);
}

enum status disk_directory_remove_thin(const struct disk_directory *directory,
                                       struct refusal *ret_refusal)
{
    return files_remove(directory, &(struct removal){.is_only_thin = true}, ret_refusal);
}

void disk_directory_remove(const struct disk_directory *directory)
{
    for (enum disk_record record = 0; record < DISK_RECORD_COUNT; record++) {
        (void)unlinkat(directory->own, disk_record_name(record, DISK_UNFINISHED_SUFFIX).text, 0);
        (void)unlinkat(directory->own, disk_record_name(record, "").text, 0);
    }
    (void)unlinkat(directory->parent, directory->name, AT_REMOVEDIR);
}

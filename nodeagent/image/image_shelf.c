#include "nodeagent/image/image_shelf.h"

#include "lib/base/descriptor.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum {
    MIB = 1 << 20,
    FILE_WEIGHT_MIN = MIB, /* so that the bound on bytes is one on files, too */
    /* Left to the running guests' writes and to the host: a twentieth, at most this. */
    SPARE_SHARE = 20,
    SPARE_SIZE_MAX = 1024 * MIB,
};

static uint64_t file_weight(const struct shelf_file *file)
{
    return !file->exists ? 0 : file->size > FILE_WEIGHT_MIN ? file->size : FILE_WEIGHT_MIN;
}

void shelf_discard(struct shelf *shelf, struct shelf_file *file)
{
    (void)unlinkat(shelf->folder_fd, file->name.text, 0);
    file->exists = file->is_hashed = false;
    file->size = 0;
}

void shelf_measure(struct shelf *shelf, struct shelf_file *file)
{
    struct stat info;

    if (fstatat(shelf->folder_fd, file->name.text, &info, AT_SYMLINK_NOFOLLOW) != 0 ||
        !S_ISREG(info.st_mode) || info.st_size == 0) {
        shelf_discard(shelf, file);
        return;
    }
    file->exists = true;
    file->size = (uint64_t)info.st_size;
}

/* Deletes the least recently used file that nobody uses; its weight, or 0 where there is none. */
static uint64_t oldest_evict(struct shelf *shelf)
{
    struct shelf_file *file;

    for (size_t cursor = 0; (file = table_next(&shelf->files, &cursor));) {
        if (file->users == 0) {
            const uint64_t weight = file_weight(file);

            shelf_discard(shelf, file);
            free(table_remove(&shelf->files, &file->name));
            return weight;
        }
    }
    return 0;
}

/* Only what nobody uses counts: a launch that claims to be huge drives nothing out by that. */
static void shelf_trim(struct shelf *shelf)
{
    const struct shelf_file *file;
    uint64_t kept = 0;

    for (size_t cursor = 0; (file = table_next(&shelf->files, &cursor));) {
        kept += file->users == 0 ? file_weight(file) : 0;
    }
    while (kept > shelf->size_max) {
        kept -= oldest_evict(shelf);
    }
}

struct shelf_file *shelf_take(struct shelf *shelf, const struct shelf_name *name)
{
    struct shelf_file *file = table_find(&shelf->files, name);

    if (!file && (file = calloc(1, sizeof *file))) {
        file->name = *name;
        table_insert(&shelf->files, file);
    }
    if (file) {
        file->users++;
    }
    return file;
}

static void file_leave(struct shelf *shelf, struct shelf_file *file)
{
    (void)table_remove(&shelf->files, &file->name);
    /* What could never be kept is not to drive all others out first. */
    if (--file->users == 0 && (!file->exists || file_weight(file) > shelf->size_max)) {
        shelf_discard(shelf, file);
        free(file);
    } else {
        table_insert(&shelf->files, file);
    }
}

void shelf_leave(struct shelf *shelf, struct shelf_file *file)
{
    file_leave(shelf, file);
    shelf_trim(shelf);
}

/* --- room on the file system --- */

/* Bytes that a file has been promised and has not taken yet. */
static uint64_t file_lack(const struct shelf *shelf, const struct shelf_file *file, uint64_t size)
{
    struct stat info;
    const uint64_t present =
        fstatat(shelf->folder_fd, file->name.text, &info, AT_SYMLINK_NOFOLLOW) == 0
            ? (uint64_t)info.st_size
            : 0;

    return size > present ? size - present : 0;
}

static uint64_t room_left(const struct shelf *shelf)
{
    struct statvfs info;
    uint64_t room, spare;

    if (fstatvfs(shelf->folder_fd, &info) != 0) {
        return 0;
    }
    room = (uint64_t)info.f_bavail * info.f_frsize;
    spare = (uint64_t)info.f_blocks * info.f_frsize / SPARE_SHARE;
    spare = spare < SPARE_SIZE_MAX ? spare : SPARE_SIZE_MAX;
    return room > spare ? room - spare : 0;
}

enum status shelf_reserve(struct shelf *shelf, struct shelf_file *file, uint64_t size,
                          struct refusal *ret_refusal)
{
    uint64_t needed = file_lack(shelf, file, size), unused = 0;
    const struct shelf_file *other;

    for (size_t cursor = 0; (other = table_next(&shelf->files, &cursor));) {
        if (other->users == 0) {
            unused += other->size;
        } else if (other != file) {
            needed += file_lack(shelf, other, other->size);
        }
    }
    /* A file that a VM still has open frees nothing, so the file system is asked each time. */
    while (room_left(shelf) < needed) {
        const uint64_t freed = room_left(shelf) + unused >= needed ? oldest_evict(shelf) : 0;

        if (freed == 0) {
            return refuse(ret_refusal, REFUSAL_NO_ROOM,
                          "this node has no room for its %" PRIu64 " MiB", (size + MIB - 1) / MIB);
        }
        unused -= freed < unused ? freed : unused;
    }
    file->exists = true;
    file->size = size;
    return STATUS_OK;
}

/* --- what an earlier agent left --- */

static bool name_is_ours(const char *name)
{
    static const char digits[] = "0123456789abcdef";
    const size_t digest_length = HEX_SIZE(SHA256_SIZE) - 1;
    const size_t tag_length = HEX_SIZE(SHELF_TAG_SIZE) - 1;

    if (strspn(name, digits) != digest_length || name[digest_length] != '.') {
        return false;
    }
    name += digest_length + 1;
    return strspn(name, digits) == tag_length &&
           (name[tag_length] == '\0' || strcmp(name + tag_length, SHELF_PART_SUFFIX) == 0);
}

struct found_file {
    struct shelf_name name;
    struct timespec used;
};

static int found_compare(const void *left, const void *right)
{
    const struct timespec *first = &((const struct found_file *)left)->used;
    const struct timespec *second = &((const struct found_file *)right)->used;

    return first->tv_sec != second->tv_sec
               ? (first->tv_sec > second->tv_sec) - (first->tv_sec < second->tv_sec)
               : (first->tv_nsec > second->tv_nsec) - (first->tv_nsec < second->tv_nsec);
}

/* In the order of their last use, which the cache writes into their times. */
static enum status files_adopt(struct shelf *shelf, struct dirent **entries, size_t entry_count)
{
    struct found_file *found = calloc(entry_count + 1, sizeof *found);
    size_t count = 0;

    if (!found) {
        return STATUS_NO_MEMORY;
    }
    for (size_t i = 0; i < entry_count; i++) {
        const char *name = entries[i]->d_name;
        struct stat info;

        if (name_is_ours(name) &&
            fstatat(shelf->folder_fd, name, &info, AT_SYMLINK_NOFOLLOW) == 0) {
            memcpy(found[count].name.text, name, strlen(name) + 1);
            found[count++].used = info.st_mtim;
        } else {
            (void)unlinkat(shelf->folder_fd, name, 0);
        }
    }
    qsort(found, count, sizeof *found, found_compare);
    for (size_t i = 0; i < count; i++) {
        struct shelf_file *file = shelf_take(shelf, &found[i].name);

        if (!file) {
            free(found);
            return STATUS_NO_MEMORY;
        }
        shelf_measure(shelf, file);
        file_leave(shelf, file);
    }
    free(found);
    shelf_trim(shelf);
    return STATUS_OK;
}

enum status shelf_open(struct shelf *shelf, const char *folder, uint64_t size_max)
{
    struct dirent **entries = NULL;
    enum status status = STATUS_IO;
    int count = -1;

    *shelf = (struct shelf){.folder_fd = -1, .size_max = size_max};
    TABLE_INIT(&shelf->files, struct shelf_file, name);
    if (mkdir(folder, 0700) == 0 || errno == EEXIST) {
        shelf->folder_fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    }
    if (shelf->folder_fd >= 0 && fchmod(shelf->folder_fd, 0700) == 0) {
        count = scandirat(shelf->folder_fd, ".", &entries, NULL, NULL);
    }
    if (count >= 0) {
        status = files_adopt(shelf, entries, (size_t)count);
    }
    while (count > 0) {
        free(entries[--count]);
    }
    free(entries);
    if (status != STATUS_OK) {
        shelf_close(shelf);
    }
    return status;
}

void shelf_close(struct shelf *shelf)
{
    struct shelf_file *file;

    while ((file = table_first(&shelf->files))) {
        free(table_remove(&shelf->files, &file->name));
    }
    table_free(&shelf->files);
    fd_close(&shelf->folder_fd);
}

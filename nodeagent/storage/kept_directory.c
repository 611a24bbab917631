#include "nodeagent/storage/kept_directory.h"

#include "lib/base/descriptor.h"
#include "lib/protocol/disk/disk_retention.h"
#include "nodeagent/storage/kept_order.h"

#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

enum {
    COPY_COUNT_MAX = 1000,
    KEPT_S = DISK_KEPT_DAYS * 24 * 3600,
    /* This is more than the tenth below which `status` warns, so kept disks raise no alert. */
    FREE_SHARE = 8,
};

static const char *reason_name(enum kept_reason reason)
{
    return reason == KEPT_DELETED ? "deleted" : "set-aside";
}

static int parent_open(int all, enum kept_reason reason, unsigned copy, bool may_create)
{
    OWN(fd) int top = disk_subdirectory_open(all, reason_name(reason), may_create);
    char name[16];

    (void)snprintf(name, sizeof name, "%u", copy);
    return copy == 0 ? fd_take(&top) : disk_subdirectory_open(top, name, may_create);
}

int kept_directory_open_parent(int all, enum kept_reason reason, unsigned copy)
{
    return parent_open(all, reason, copy, false);
}

/* --- listing --- */

/* A link or a file in the place of a directory holds no disk, because neither is ever followed. */
static bool is_absent(int error_number)
{
    return error_number == ENOENT || error_number == ENOTDIR || error_number == ELOOP;
}

static bool entry_add(int parent, const char *name, struct kept_disk disk, struct kept_list *list)
{
    const unsigned long copy = strtoul(name, NULL, 10);
    struct stat info;

    if (hex_decode(name, disk.id.bytes, sizeof disk.id.bytes) != STATUS_OK) {
        if (copy > list->last_copy && copy < COPY_COUNT_MAX) {
            list->last_copy = (unsigned)copy;
        }
        return true;
    }
    if (fstatat(parent, name, &info, AT_SYMLINK_NOFOLLOW) != 0) {
        return is_absent(errno);
    }
    if (S_ISDIR(info.st_mode)) {
        list->disks = reallocarray(list->disks, list->count + 1, sizeof disk);
        ASSERT(list->disks);
        disk.since_s = info.st_mtime;
        list->disks[list->count++] = disk;
    }
    return true;
}

/* Returns whether it has seen all that the directory holds. */
static bool parent_list(int all, struct kept_disk disk, struct kept_list *list)
{
    OWN(fd) int parent = parent_open(all, disk.reason, disk.copy, false);
    DIR *listing = parent < 0 ? NULL : fd_open_listing(parent);
    const struct dirent *entry;
    bool is_complete = true;

    if (!listing) {
        return is_absent(errno);
    }
    for (errno = 0; (entry = readdir(listing)); errno = 0) {
        is_complete &= entry_add(parent, entry->d_name, disk, list);
    }
    is_complete &= errno == 0;
    (void)closedir(listing);
    return is_complete;
}

static int compare_ages(const void *left, const void *right)
{
    const struct kept_disk *one = left, *other = right;

    return (one->since_s > other->since_s) - (one->since_s < other->since_s);
}

struct kept_list kept_directory_list(int all, enum kept_reason reason)
{
    struct kept_list list = {.is_complete = true};

    for (unsigned copy = 0; copy <= list.last_copy; copy++) {
        list.is_complete &=
            parent_list(all, (struct kept_disk){.reason = reason, .copy = copy}, &list);
    }
    if (list.count > 0) {
        qsort(list.disks, list.count, sizeof *list.disks, compare_ages);
    }
    return list;
}

/* --- adding and erasing --- */

/* Opens the first parent that has no copy of this disk. Sets errno if it fails. */
static int free_parent_open(int all, enum kept_reason reason, const struct digest *disk)
{
    for (unsigned copy = 0; copy < COPY_COUNT_MAX; copy++) {
        OWN(fd) int parent = parent_open(all, reason, copy, true);

        if (parent < 0 ||
            faccessat(parent, hex_digest(disk).text, F_OK, AT_SYMLINK_NOFOLLOW) != 0) {
            return fd_take(&parent);
        }
    }
    errno = EEXIST;
    return -1;
}

static enum status not_kept(enum kept_reason reason, struct refusal *ret_refusal)
{
    if (errno == ENOSPC || errno == EDQUOT) {
        return STATUS_FULL;
    }
    return refuse(ret_refusal, REFUSAL_DISK_MISSING, "cannot move the disk's files into %s/: %s",
                  reason_name(reason), strerror(errno));
}

enum status kept_directory_move(int all, int from, const struct digest *disk,
                                enum kept_reason reason, struct refusal *ret_refusal)
{
    OWN(fd) int parent = free_parent_open(all, reason, disk);
    char name[HEX_SIZE(SHA256_SIZE)];

    hex_encode(digest_view(disk), name);
    return parent >= 0 && utimensat(from, name, NULL, AT_SYMLINK_NOFOLLOW) == 0 &&
                   renameat(from, name, parent, name) == 0 && fsync(parent) == 0 && fsync(from) == 0
               ? STATUS_OK
               : not_kept(reason, ret_refusal);
}

enum status kept_directory_add(const struct disk_place *place, enum kept_reason reason,
                               struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);

    TRY(disk_directory_find(&directory, ret_refusal));
    if (directory.own < 0) {
        return STATUS_OK;
    }
    return kept_directory_move(directory.parent, directory.parent, &place->disk, reason,
                               ret_refusal);
}

/* Whatever is missing cannot be saved, and must not keep the rest from being saved. */
static bool link_if_there(int from, const char *name, int to, const char *new_name)
{
    return linkat(from, name, to, new_name, 0) == 0 || errno == ENOENT;
}

static bool snapshot_link(int own, uint64_t number, int target)
{
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        if (!link_if_there(own, disk_file_name(number, (enum store_file)i).text, target,
                           disk_file_name(0, (enum store_file)i).text)) {
            return false;
        }
    }
    return link_if_there(own, DISK_KEYS_FILE, target, DISK_KEYS_FILE) && fsync(target) == 0;
}

enum status kept_directory_add_snapshot(const struct disk_place *place, uint64_t number,
                                        struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory directory = disk_directory_of(place);
    OWN(fd) int parent = -1, target = -1;
    enum status status;

    TRY(disk_directory_open(&directory, false, ret_refusal));
    parent = free_parent_open(directory.parent, KEPT_SET_ASIDE, &place->disk);
    if (parent < 0 || mkdirat(parent, hex_digest(&place->disk).text, 0700) != 0) {
        return not_kept(KEPT_SET_ASIDE, ret_refusal);
    }
    target = disk_subdirectory_open(parent, hex_digest(&place->disk).text, false);
    if (target >= 0 && snapshot_link(directory.own, number, target) && fsync(parent) == 0) {
        return STATUS_OK;
    }
    status = not_kept(KEPT_SET_ASIDE, ret_refusal);
    (void)kept_directory_erase(parent, &place->disk, &(uint64_t){0});
    return status;
}

bool kept_directory_erase(int parent, const struct digest *disk, uint64_t *freed_size)
{
    OWN(fd) int own = disk_subdirectory_open(parent, hex_digest(disk).text, false);
    DIR *files = own < 0 ? NULL : fd_open_listing(own);
    const struct dirent *file;

    if (!files) {
        return false;
    }
    while ((file = readdir(files))) {
        struct stat info;

        if (fstatat(own, file->d_name, &info, AT_SYMLINK_NOFOLLOW) == 0 &&
            unlinkat(own, file->d_name, 0) == 0) {
            *freed_size += (uint64_t)info.st_blocks * S_BLKSIZE;
        }
    }
    (void)closedir(files);
    return unlinkat(parent, hex_digest(disk).text, AT_REMOVEDIR) == 0;
}

/* --- sweeping --- */

static bool disk_erase(int all, const struct kept_disk *disk, uint64_t *freed_size)
{
    OWN(fd) int parent = kept_directory_open_parent(all, KEPT_DELETED, disk->copy);

    return kept_directory_erase(parent, &disk->id, freed_size);
}

/* Snapshots count too. */
static uint64_t files_measure(int directory)
{
    DIR *files = fd_open_listing(directory);
    const struct dirent *file;
    uint64_t size = 0;

    if (!files) {
        return 0;
    }
    while ((file = readdir(files))) {
        struct stat info;

        if (fstatat(directory, file->d_name, &info, AT_SYMLINK_NOFOLLOW) == 0 &&
            S_ISREG(info.st_mode)) {
            size += (uint64_t)info.st_blocks * S_BLKSIZE;
        }
    }
    (void)closedir(files);
    return size;
}

static struct kept_candidate candidate_of(int all, const struct kept_disk *disk, size_t index)
{
    OWN(fd) int parent = kept_directory_open_parent(all, KEPT_DELETED, disk->copy);
    OWN(fd) int own = disk_subdirectory_open(parent, hex_digest(&disk->id).text, false);
    OWN(bytes) struct bytes keys = {0};
    struct stored_copy copy = {.disk = disk->id};

    if (own >= 0) {
        copy.file_size = files_measure(own);
        if (disk_record_read(own, DISK_RECORD_KEYS, &keys, NULL) == STATUS_OK) {
            stored_copy_parse_keys(&copy, bytes_view(&keys));
        }
    }
    return (struct kept_candidate){.index = index,
                                   .customer = copy.launcher,
                                   .size = copy.file_size,
                                   .since_s = disk->since_s};
}

/* XFS, Btrfs and ZFS report freed space only later, so this counts what it has erased. Asking the
 * file system after each disk would erase them all. */
struct kept_sweep kept_directory_free_space(int all, time_t now_s, uint64_t needed_size)
{
    const struct kept_list list = kept_directory_list(all, KEPT_DELETED);
    struct kept_candidate *candidates = calloc(list.count + 1, sizeof *candidates);
    struct kept_sweep sweep = {.has_listed = true};
    uint64_t freed_size = 0;
    size_t count = 0;

    ASSERT(candidates);
    for (size_t i = 0; i < list.count; i++) {
        if (list.disks[i].since_s <= now_s - KEPT_S) {
            sweep.expired_count += disk_erase(all, &list.disks[i], &freed_size);
        } else if (freed_size < needed_size) {
            candidates[count++] = candidate_of(all, &list.disks[i], i);
        }
    }
    kept_order_sort(candidates, count);
    for (size_t i = 0; i < count && freed_size < needed_size; i++) {
        sweep.displaced_count += disk_erase(all, &list.disks[candidates[i].index], &freed_size);
    }
    free(candidates);
    free(list.disks);
    return sweep;
}

static uint64_t space_needed(int directory)
{
    struct statvfs system;

    if (fstatvfs(directory, &system) != 0 || system.f_bavail >= system.f_blocks / FREE_SHARE) {
        return 0;
    }
    return (system.f_blocks / FREE_SHARE - system.f_bavail) * system.f_frsize;
}

struct kept_sweep kept_directory_sweep(const struct storage *storage, time_t now_s, bool is_due)
{
    OWN(fd) int all = open(storage->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    OWN(fd) int deleted = kept_directory_open_parent(all, KEPT_DELETED, 0);
    const uint64_t needed_size = space_needed(deleted);

    if (deleted < 0 || (needed_size == 0 && !is_due)) {
        return (struct kept_sweep){.has_listed = false};
    }
    return kept_directory_free_space(all, now_s, needed_size);
}

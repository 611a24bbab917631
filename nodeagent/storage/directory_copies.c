#include "nodeagent/storage/directory_copies.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "nodeagent/storage/kept_directory.h"

#include <stdlib.h>
#include <string.h>

static enum kept_reason reason_of(enum copy_area area)
{
    return area == COPY_AREA_DELETED ? KEPT_DELETED : KEPT_SET_ASIDE;
}

static int parent_open(int all, const struct stored_copy *copy)
{
    return copy->area == COPY_AREA_LIVE
               ? fcntl(all, F_DUPFD_CLOEXEC, 0)
               : kept_directory_open_parent(all, reason_of(copy->area), copy->number);
}

/* Every write to a disk changes its log. The id is shown to customers, so it names no node. */
static struct digest id_of(const struct stored_copy *copy, const struct stat *log)
{
    const uint64_t facts[] = {copy->area, copy->number, log->st_ino, (uint64_t)log->st_mtim.tv_sec,
                              (uint64_t)log->st_mtim.tv_nsec};

    return sha256_two(digest_view(&copy->disk),
                      (struct view){(const uint8_t *)facts, sizeof facts});
}

static int directory_open(int all, const struct stored_copy *copy, struct stat *ret_log)
{
    OWN(fd) int parent = parent_open(all, copy);
    OWN(fd) int own = -1;

    if (parent < 0) {
        return -1;
    }
    own = openat(parent, hex_digest(&copy->disk).text,
                 O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return own >= 0 && fstatat(own, stored_copy_file_name(STORE_FILE_LOG), ret_log,
                               AT_SYMLINK_NOFOLLOW) == 0
               ? fd_take(&own)
               : -1;
}

/* --- listing --- */

struct candidate {
    struct digest disk;
    enum copy_area area;
    uint32_t number;
};

struct candidates {
    struct digest after;
    size_t count, capacity;
    struct candidate *items;
};

static void candidates_cleanup(struct candidates *candidates)
{
    free(candidates->items);
}

static int compare_ids(const void *left, const void *right)
{
    return memcmp(left, right, sizeof(struct digest));
}

static void candidates_add(struct candidates *candidates, struct candidate candidate)
{
    if (compare_ids(&candidate.disk, &candidates->after) <= 0) {
        return;
    }
    if (candidates->count == candidates->capacity) {
        candidates->capacity = 2 * candidates->capacity + 1;
        candidates->items = reallocarray(candidates->items, candidates->capacity, sizeof candidate);
        ASSERT(candidates->items);
    }
    candidates->items[candidates->count++] = candidate;
}

static enum status candidates_add_live(struct candidates *candidates, int all)
{
    DIR *listing = fd_open_listing(all);
    const struct dirent *entry;
    enum status status;

    if (!listing) {
        return STATUS_IO;
    }
    for (errno = 0; (entry = readdir(listing)); errno = 0) {
        struct candidate candidate = {.area = COPY_AREA_LIVE};

        if (hex_decode(entry->d_name, candidate.disk.bytes, SHA256_SIZE) == STATUS_OK) {
            candidates_add(candidates, candidate);
        }
    }
    status = errno == 0 ? STATUS_OK : STATUS_IO;
    (void)closedir(listing);
    return status;
}

static enum status candidates_add_kept(struct candidates *candidates, int all, enum copy_area area)
{
    const struct kept_list kept = kept_directory_list(all, reason_of(area));

    for (size_t i = 0; i < kept.count; i++) {
        candidates_add(candidates, (struct candidate){kept.disks[i].id, area, kept.disks[i].copy});
    }
    free(kept.disks);
    return kept.is_complete ? STATUS_OK : STATUS_IO;
}

/* Returns false if the directory certainly holds nothing that was written. One that cannot be read
 * may be a disk, and is listed by its name alone. */
static bool copy_describe(int all, struct stored_copy *copy)
{
    struct stat info = {0};
    OWN(fd) int directory = directory_open(all, copy, &info);
    OWN(bytes) struct bytes keys = {0};
    bool has_content = directory < 0 && errno != ENOENT && errno != ENOTDIR;

    copy->id = id_of(copy, &info);
    if (directory < 0) {
        return has_content;
    }
    copy->changed_at_s = info.st_mtime > 0 ? (uint64_t)info.st_mtime : 0;
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        if (fstatat(directory, stored_copy_file_name(i), &info, AT_SYMLINK_NOFOLLOW) == 0) {
            copy->file_size += (uint64_t)info.st_blocks * S_BLKSIZE;
            has_content |= info.st_size > 0;
        }
    }
    if (disk_record_read(directory, DISK_RECORD_KEYS, &keys, NULL) == STATUS_OK && keys.size > 0) {
        stored_copy_parse_keys(copy, bytes_view(&keys));
    }
    return has_content;
}

static bool copy_is_gone(int all, const struct stored_copy *copy)
{
    OWN(fd) int parent = parent_open(all, copy);
    struct stat info;

    return (parent < 0 ||
            fstatat(parent, hex_digest(&copy->disk).text, &info, AT_SYMLINK_NOFOLLOW) != 0) &&
           errno == ENOENT;
}

/* Copies move only towards the area that is read last, so each one becomes a candidate. */
enum status directory_copies_list(const struct storage *storage, const struct digest *after,
                                  struct copy_page *ret_page, struct refusal *ret_refusal)
{
    OWN(candidates) struct candidates candidates = {.after = *after};
    OWN(fd) int all = -1;
    size_t next = 0;

    TRY(disk_root_open(storage, &all, ret_refusal));
    TRY(candidates_add_live(&candidates, all));
    TRY(candidates_add_kept(&candidates, all, COPY_AREA_SET_ASIDE));
    TRY(candidates_add_kept(&candidates, all, COPY_AREA_DELETED));
    if (candidates.count > 0) {
        qsort(candidates.items, candidates.count, sizeof *candidates.items, compare_ids);
    }
    ret_page->count = 0;
    for (; next < candidates.count && ret_page->count < STORED_COPY_PAGE_COUNT; next++) {
        const struct candidate *item = &candidates.items[next];
        struct stored_copy *copy = &ret_page->copies[ret_page->count];

        /* The second half of a page is room for the remaining copies of its last disk. */
        if (ret_page->count >= STORED_COPY_PAGE_COUNT / 2 && compare_ids(item, item - 1) != 0) {
            break;
        }
        *copy =
            (struct stored_copy){.disk = item->disk, .area = item->area, .number = item->number};
        if (copy_describe(all, copy)) {
            ret_page->count++;
        } else if (copy_is_gone(all, copy)) {
            return STATUS_BUSY;
        }
    }
    ret_page->has_more = next < candidates.count;
    return STATUS_OK;
}

/* --- one copy --- */

static enum status listed_open(int all, const struct stored_copy *copy, int *directory,
                               struct refusal *ret_refusal)
{
    struct digest id;
    struct stat log;

    *directory = directory_open(all, copy, &log);
    if (*directory < 0) {
        return disk_refuse_errno("the copy's directory", ret_refusal);
    }
    id = id_of(copy, &log);
    return digest_equal(&id, &copy->id) ? STATUS_OK
                                        : refuse(ret_refusal, REFUSAL_DISK_MISSING,
                                                 "the copy has changed since it was listed");
}

/* Returns 0 if there is none. */
static uint64_t snapshot_before(DIR *files, uint64_t bound)
{
    const struct dirent *entry;
    uint64_t number, newest = 0;

    rewinddir(files);
    while ((entry = readdir(files))) {
        if (disk_tree_number(entry->d_name, &number) && number < bound) {
            newest = max_u64(newest, number);
        }
    }
    return newest;
}

static enum status snapshot_find(int directory, unsigned rank, uint64_t *ret_number,
                                 struct refusal *ret_refusal)
{
    DIR *files = fd_open_listing(directory);
    unsigned count = 0;

    if (!files) {
        return disk_refuse_errno("the copy's directory", ret_refusal);
    }
    *ret_number = UINT64_MAX;
    while (count < rank && (*ret_number = snapshot_before(files, *ret_number)) != 0) {
        count++;
    }
    (void)closedir(files);
    return count == rank ? STATUS_OK
                         : refuse(ret_refusal, REFUSAL_DISK_MISSING, "the copy has %u snapshot%s",
                                  count, count == 1 ? "" : "s");
}

/* Only the one file is opened, because a damaged copy may lack the others. */
static enum status file_read(int directory, uint64_t number, enum store_file file,
                             struct copy_piece *piece, struct refusal *ret_refusal)
{
    const struct disk_file_name name = disk_file_name(number, file);
    OWN(disk_handle) struct disk_handle handle = DISK_HANDLE_OF_FILES;
    OWN(disk_reader) struct disk_reader *reader = NULL;

    handle.fds[file] = fd_open_regular(directory, name.text, O_RDONLY | O_NOFOLLOW);
    if (handle.fds[file] < 0 || disk_reader_new(&handle, &reader) != STATUS_OK ||
        copy_piece_read(piece, reader, file) != STATUS_OK) {
        return disk_refuse_errno(name.text, ret_refusal);
    }
    return STATUS_OK;
}

enum status directory_copies_read(const struct storage *storage, const struct stored_copy *copy,
                                  unsigned rank, unsigned file, struct copy_piece *piece,
                                  struct refusal *ret_refusal)
{
    OWN(fd) int all = -1, directory = -1;
    OWN(bytes) struct bytes keys = {0};
    uint64_t number = 0;

    TRY(disk_root_open(storage, &all, ret_refusal));
    TRY(listed_open(all, copy, &directory, ret_refusal));
    if (file == STORED_COPY_KEYS_FILE) {
        TRY(disk_record_read(directory, DISK_RECORD_KEYS, &keys, ret_refusal));
        copy_piece_take(piece, bytes_view(&keys));
        return STATUS_OK;
    }
    if (rank > 0) {
        TRY(snapshot_find(directory, rank, &number, ret_refusal));
    }
    return file_read(directory, number, (enum store_file)file, piece, ret_refusal);
}

enum status directory_copies_discard(const struct storage *storage, const struct stored_copy *copy,
                                     struct refusal *ret_refusal)
{
    OWN(fd) int all = -1, directory = -1, parent = -1;

    TRY(disk_root_open(storage, &all, ret_refusal));
    TRY(listed_open(all, copy, &directory, ret_refusal));
    parent = parent_open(all, copy);
    return kept_directory_move(all, parent, &copy->disk, KEPT_DELETED, ret_refusal);
}

#include "nodeagent/storage/copy_files.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/protocol/disk/disk_keys.h"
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

static void keys_read(int directory, struct stored_copy *copy)
{
    OWN(fd) int fd = fd_open_regular(directory, DISK_KEYS_FILE, O_RDONLY | O_NOFOLLOW);
    uint8_t content[DISK_KEYS_SIZE_MAX];
    const ssize_t size = fd < 0 ? 0 : fd_read_all(fd, content, sizeof content);

    if (size > 0) {
        stored_copy_parse_keys(copy, (struct view){content, (size_t)size});
    }
}

/* Returns false if the directory certainly holds nothing that was written. One that cannot be read
 * may be a disk, and is listed by its name alone. */
static bool copy_describe(int all, struct stored_copy *copy)
{
    struct stat info = {0};
    OWN(fd) int directory = directory_open(all, copy, &info);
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
    keys_read(directory, copy);
    return has_content;
}

enum status copy_files_list(int all, const struct digest *after, struct copy_page *ret_page)
{
    OWN(candidates) struct candidates candidates = {.after = *after};
    size_t next = 0;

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
        ret_page->count += copy_describe(all, copy);
    }
    ret_page->has_more = next < candidates.count;
    return STATUS_OK;
}

/* --- one copy --- */

static enum status refuse_errno(const char *what, struct refusal *ret_refusal)
{
    return refuse(ret_refusal, REFUSAL_DISK_MISSING, "%s: %s", what, strerror(errno));
}

static enum status listed_open(int all, const struct stored_copy *copy, int *directory,
                               struct refusal *ret_refusal)
{
    struct digest id;
    struct stat log;

    *directory = directory_open(all, copy, &log);
    if (*directory < 0) {
        return refuse_errno("the copy's directory", ret_refusal);
    }
    id = id_of(copy, &log);
    return digest_equal(&id, &copy->id) ? STATUS_OK
                                        : refuse(ret_refusal, REFUSAL_DISK_MISSING,
                                                 "the copy has changed since it was listed");
}

/* Returns 0 if there is none. A snapshot without its tree was never finished. */
static uint64_t snapshot_before(DIR *files, uint64_t bound)
{
    const struct dirent *entry;
    uint64_t number, newest = 0;

    rewinddir(files);
    while ((entry = readdir(files))) {
        if (disk_file_number(entry->d_name, &number) && number < bound &&
            strcmp(entry->d_name, disk_file_name(number, STORE_FILE_TREE).text) == 0) {
            newest = max_u64(newest, number);
        }
    }
    return newest;
}

static enum status file_find(int directory, unsigned file, struct disk_file_name *ret_name,
                             struct refusal *ret_refusal)
{
    const unsigned rank = file / STORED_COPY_FILE_COUNT, kind = file % STORED_COPY_FILE_COUNT;
    uint64_t number = UINT64_MAX;
    unsigned count = 0;
    DIR *files;

    (void)snprintf(ret_name->text, sizeof ret_name->text, "%s", stored_copy_file_name(kind));
    if (rank == 0 || kind == STORED_COPY_KEYS_FILE) {
        return STATUS_OK;
    }
    files = fd_open_listing(directory);
    if (!files) {
        return refuse_errno("the copy's directory", ret_refusal);
    }
    while (count < rank && (number = snapshot_before(files, number)) != 0) {
        count++;
    }
    (void)closedir(files);
    *ret_name = disk_file_name(number, (enum store_file)kind);
    return count == rank ? STATUS_OK
                         : refuse(ret_refusal, REFUSAL_DISK_MISSING, "the copy has %u snapshot%s",
                                  count, count == 1 ? "" : "s");
}

enum status copy_files_read(int all, const struct stored_copy *copy, unsigned file, uint64_t offset,
                            struct copy_piece *ret_piece, struct refusal *ret_refusal)
{
    OWN(fd) int directory = -1, fd = -1;
    struct disk_file_name name;
    off_t start, end;
    ssize_t size = -1;

    if (file / STORED_COPY_FILE_COUNT > STORED_COPY_SNAPSHOT_MAX || offset > INT64_MAX) {
        return STATUS_MALFORMED;
    }
    TRY(listed_open(all, copy, &directory, ret_refusal));
    TRY(file_find(directory, file, &name, ret_refusal));
    ret_piece->offset = offset;
    ret_piece->size = 0;
    fd = fd_open_regular(directory, name.text, O_RDONLY | O_NOFOLLOW);
    start = fd < 0 ? -1 : lseek(fd, (off_t)offset, SEEK_DATA);
    /* Agents of release 0.2 wrote no keys. */
    if (start < 0 &&
        (errno == ENXIO || (errno == ENOENT && strcmp(name.text, DISK_KEYS_FILE) == 0))) {
        return STATUS_OK;
    }
    end = start < 0 ? -1 : lseek(fd, start, SEEK_HOLE);
    if (end > start) {
        size = pread(fd, ret_piece->data, min_u64((uint64_t)(end - start), sizeof ret_piece->data),
                     start);
    }
    if (size < 0) {
        return refuse_errno(name.text, ret_refusal);
    }
    ret_piece->offset = (uint64_t)start;
    ret_piece->size = (size_t)size;
    return STATUS_OK;
}

enum status copy_files_discard(int all, const struct stored_copy *copy, struct refusal *ret_refusal)
{
    OWN(fd) int directory = -1, parent = parent_open(all, copy);

    TRY(listed_open(all, copy, &directory, ret_refusal));
    return kept_directory_move(all, parent, &copy->disk, KEPT_DELETED, ret_refusal);
}

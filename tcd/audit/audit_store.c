#include "tcd/audit/audit_store.h"

#include "lib/base/descriptor.h"
#include "lib/base/fields.h"
#include "lib/base/log.h"
#include "lib/daemon/file.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/param.h>

enum {
    /* A location is an entry's offset, followed by LENGTH_BITS of its length. */
    LOCATION_SIZE = 8,
    LENGTH_BITS = 17,
    /* The caller writes only if its other thread has fallen this far behind. */
    FLUSH_SIZE = 4 * AUDIT_WRITEBACK_SIZE,
    BUFFER_SIZE_MAX = 16 * 1024 * 1024,
    BLOCK_SIZE_MAX = 128 * 1024, /* Of any file system. */
    RECORDS_SIZE_MAX =
        AUDIT_SLICE_COUNT_MAX * (LOCATION_SIZE + 2 * SHA256_SIZE) + AUDIT_HEIGHT_MAX * SHA256_SIZE,
};

struct log_file {
    int fd;
    uint64_t offset; /* The buffer belongs here. */
    struct writer buffer;
    /* An earlier buffer, which any thread may write while it holds the lock. */
    pthread_mutex_t lock;
    uint64_t handed_offset;
    struct writer handed;
};

struct audit_store {
    struct log_file entries, tree;
    struct merkle_frontier frontier;
    uint64_t found_tree_size; /* The file's size at the start. A replay passes through that part. */
    uint64_t pruned_before;
    /* The latest run of pruned entries in `entries`. It is a hole up to `punched`. */
    struct {
        uint64_t first, punched, end;
    } unused;

    /* The slice that is being read or written. */
    uint8_t records[RECORDS_SIZE_MAX];
    uint8_t texts[AUDIT_SLICE_ENTRIES_SIZE_MAX];
    struct digest left[AUDIT_HEIGHT_MAX], right[2 * AUDIT_HEIGHT_MAX];
};

/* --- the files --- */

/* An entry's record holds its location, its hash, and the roots of the subtrees that it completes.
 * The complete subtrees of n entries have 2n - popcount(n) nodes. */
static uint64_t record_offset(uint64_t index)
{
    return index * LOCATION_SIZE +
           (2 * index - (unsigned)__builtin_popcountll(index)) * SHA256_SIZE;
}

static uint64_t node_offset(struct audit_node node)
{
    return record_offset(node.end - 1) + LOCATION_SIZE + (uint64_t)node.height * SHA256_SIZE;
}

/* What cannot be read becomes zeroes, which then fail to verify like any other damage. */
static void read_at(const struct log_file *file, uint64_t offset, size_t size, uint8_t *ret_data)
{
    const ssize_t count = TEMP_FAILURE_RETRY(pread(file->fd, ret_data, size, (off_t)offset));
    const size_t done = count > 0 ? (size_t)count : 0;

    memset(ret_data + done, 0, size - done);
}

static enum status write_at(const struct log_file *file, uint64_t offset, struct view data)
{
    for (size_t done = 0; done < data.size;) {
        const ssize_t count = TEMP_FAILURE_RETRY(
            pwrite(file->fd, data.data + done, data.size - done, (off_t)(offset + done)));

        if (count <= 0) {
            return errno == ENOSPC || errno == EDQUOT ? STATUS_FULL : STATUS_IO;
        }
        done += (size_t)count;
    }
    return STATUS_OK;
}

/* Checking an intact log must not rewrite it. */
static enum status tree_update(struct audit_store *store, uint64_t offset, struct view data)
{
    read_at(&store->tree, offset, data.size, store->texts);
    return view_equal(data, (struct view){store->texts, data.size})
               ? STATUS_OK
               : write_at(&store->tree, offset, data);
}

static enum status log_file_open(int directory, const char *name, struct log_file *ret_file)
{
    struct stat info;

    ret_file->fd = fd_open_regular(directory, name, O_RDWR | O_CREAT | O_NOFOLLOW);
    if (ret_file->fd < 0 || fstat(ret_file->fd, &info) != 0) {
        return STATUS_IO;
    }
    ret_file->offset = (uint64_t)info.st_size;
    return STATUS_OK;
}

static void log_file_hand_over(struct log_file *file)
{
    (void)pthread_mutex_lock(&file->lock);
    if (file->handed.size == 0 && file->buffer.status == STATUS_OK) {
        const struct writer empty = file->handed;

        file->handed = file->buffer;
        file->handed_offset = file->offset;
        file->buffer = empty;
        file->offset += file->handed.size;
    }
    (void)pthread_mutex_unlock(&file->lock);
}

static enum status log_file_write_handed(struct log_file *file)
{
    enum status status;

    (void)pthread_mutex_lock(&file->lock);
    status =
        write_at(file, file->handed_offset, (struct view){file->handed.data, file->handed.size});
    if (status == STATUS_OK) {
        file->handed.size = 0;
    }
    (void)pthread_mutex_unlock(&file->lock);
    return status;
}

static enum status log_file_flush(struct log_file *file)
{
    TRY(file->buffer.status);
    TRY(log_file_write_handed(file));
    if (file->buffer.size > 0) {
        TRY(write_at(file, file->offset, (struct view){file->buffer.data, file->buffer.size}));
        file->offset += TAKE(file->buffer.size);
    }
    return STATUS_OK;
}

static void files_init(struct audit_store *store)
{
    store->entries = store->tree = (struct log_file){.fd = -1,
                                                     .buffer = writer_new(BUFFER_SIZE_MAX),
                                                     .lock = PTHREAD_MUTEX_INITIALIZER,
                                                     .handed = writer_new(BUFFER_SIZE_MAX)};
}

static enum status files_open(struct audit_store *store, const char *directory)
{
    OWN(fd) int fd = -1;

    files_init(store);
    TRY(file_make_folder(directory));
    fd = open(directory, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        return STATUS_IO;
    }
    TRY(log_file_open(fd, "entries", &store->entries));
    TRY(log_file_open(fd, "tree", &store->tree));
    store->found_tree_size = TAKE(store->tree.offset);
    return fsync(fd) == 0 ? STATUS_OK : STATUS_IO;
}

enum status audit_store_open(const char *directory, struct audit_store **ret_store)
{
    struct audit_store *store = calloc(1, sizeof *store);

    if (!store) {
        return STATUS_NO_MEMORY;
    }
    if (files_open(store, directory) != STATUS_OK) {
        audit_store_free(store);
        return STATUS_IO;
    }
    *ret_store = store;
    return STATUS_OK;
}

enum status audit_store_clone(struct audit_store *store, struct audit_store **ret_clone)
{
    struct audit_store *clone;

    TRY(audit_store_flush(store));
    clone = calloc(1, sizeof *clone);
    if (!clone) {
        return STATUS_NO_MEMORY;
    }
    files_init(clone);
    clone->frontier = store->frontier;
    clone->pruned_before = store->pruned_before;
    clone->entries.fd = fcntl(store->entries.fd, F_DUPFD_CLOEXEC, 0);
    clone->tree.fd = fcntl(store->tree.fd, F_DUPFD_CLOEXEC, 0);
    if (clone->entries.fd < 0 || clone->tree.fd < 0) {
        audit_store_free(clone);
        return STATUS_IO;
    }
    *ret_clone = clone;
    return STATUS_OK;
}

void audit_store_free(struct audit_store *store)
{
    struct log_file *files[] = {&store->entries, &store->tree};

    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        (void)log_file_flush(files[i]);
        writer_free(&files[i]->buffer);
        writer_free(&files[i]->handed);
        fd_close(&files[i]->fd);
    }
    free(store);
}

enum status audit_store_flush(struct audit_store *store)
{
    TRY(log_file_flush(&store->entries));
    return log_file_flush(&store->tree);
}

enum status audit_store_sync(struct audit_store *store)
{
    TRY(audit_store_flush(store));
    return audit_store_sync_flushed(store);
}

enum status audit_store_sync_flushed(const struct audit_store *store)
{
    return fdatasync(store->entries.fd) == 0 && fdatasync(store->tree.fd) == 0 ? STATUS_OK
                                                                               : STATUS_IO;
}

void audit_store_hand_over(struct audit_store *store)
{
    log_file_hand_over(&store->entries);
    log_file_hand_over(&store->tree);
}

void audit_store_write_back(struct audit_store *store)
{
    if (log_file_write_handed(&store->entries) == STATUS_OK) {
        (void)log_file_write_handed(&store->tree);
    }
    /* Entries are rarely read again, so those that are on the disk also leave the page cache. */
    (void)posix_fadvise(store->entries.fd, 0, 0, POSIX_FADV_DONTNEED);
    (void)sync_file_range(store->tree.fd, 0, 0, SYNC_FILE_RANGE_WRITE);
}

/* --- records and entries --- */

static void records_load(struct audit_store *store, uint64_t first, uint64_t end)
{
    read_at(&store->tree, record_offset(first), record_offset(end) - record_offset(first),
            store->records);
}

/* One of the records that were loaded from `first` on. */
static uint8_t *record_at(struct audit_store *store, uint64_t first, size_t number)
{
    return store->records + (record_offset(first + number) - record_offset(first));
}

/* ret_text holds AUDIT_ENTRY_SIZE_MAX bytes. The view is empty if the record names no entry. */
static struct view entry_load(const struct audit_store *store, const uint8_t *record,
                              uint8_t *ret_text)
{
    struct reader reader = reader_of((struct view){record, LOCATION_SIZE});
    const uint64_t location = reader_u64(&reader);
    const size_t length = location & ((1U << LENGTH_BITS) - 1);

    if (length == 0 || length > AUDIT_ENTRY_SIZE_MAX) {
        return (struct view){0};
    }
    read_at(&store->entries, location >> LENGTH_BITS, length, ret_text);
    return (struct view){ret_text, length};
}

/* Makes the record point to this entry, which is appended unless it is already there. */
static void entry_place(struct audit_store *store, struct view entry, uint8_t *record)
{
    struct log_file *file = &store->entries;

    if (!view_equal(entry, entry_load(store, record, store->texts))) {
        (void)big_endian_put(record, LOCATION_SIZE,
                             (file->offset + file->buffer.size) << LENGTH_BITS | entry.size);
        writer_view(&file->buffer, entry);
    }
}

/* --- pruning --- */

void audit_store_prune(struct audit_store *store, uint64_t before)
{
    store->pruned_before = MIN(before, store->frontier.size);
}

uint64_t audit_store_pruned_before(const struct audit_store *store)
{
    return store->pruned_before;
}

static void unused_punch(struct audit_store *store)
{
    /* Only whole blocks are freed, so the hole has to overlap the one before it. */
    const uint64_t first =
        MAX(store->unused.first, store->unused.punched / BLOCK_SIZE_MAX * BLOCK_SIZE_MAX);

    if (store->unused.punched < store->unused.end &&
        fallocate(store->entries.fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)first,
                  (off_t)(store->unused.end - first)) != 0) {
        log_event(LOG_WARNING, "audit-space-not-freed", "reason=\"%s\"", strerror(errno));
    }
    store->unused.punched = store->unused.end;
}

/* A damaged location could name an entry that stays, so the bytes are compared with the hash. */
static void entry_drop(struct audit_store *store, struct digest leaf_hash, uint8_t *record)
{
    struct reader reader = reader_of((struct view){record, LOCATION_SIZE});
    const uint64_t offset = reader_u64(&reader) >> LENGTH_BITS;
    const struct view entry = entry_load(store, record, store->texts);
    const struct digest found = merkle_leaf_hash(entry);

    memset(record, 0, LOCATION_SIZE);
    if (!digest_equal(&found, &leaf_hash)) {
        return;
    }
    if (offset != store->unused.end) {
        unused_punch(store);
        store->unused.first = store->unused.punched = offset;
    }
    store->unused.end = offset + entry.size;
}

/* --- following the state --- */

enum status audit_store_restore(struct audit_store *store, const struct merkle_frontier *frontier)
{
    const enum status status = audit_store_flush(store);
    const struct digest *peak = frontier->peaks;

    store->frontier = *frontier;
    store->tree.offset = record_offset(frontier->size);
    store->tree.buffer.size = 0;
    /* If the flush failed, older records must not land on these hashes later. */
    (void)pthread_mutex_lock(&store->tree.lock);
    store->tree.handed.size = 0;
    (void)pthread_mutex_unlock(&store->tree.lock);
    /* These hashes prove all later entries, even if every earlier one is lost. */
    for (struct audit_node node = {0}; audit_node_next(&node, frontier->size); peak++) {
        TRY(tree_update(store, node_offset(node), digest_view(peak)));
    }
    return status;
}

static void buffer_node(void *argument, struct audit_node node, const struct digest *hash)
{
    (void)node;
    writer_view(argument, digest_view(hash));
}

enum status audit_store_append(struct audit_store *store, struct view entry,
                               struct digest leaf_hash)
{
    const uint64_t offset = record_offset(store->frontier.size);
    uint8_t location[LOCATION_SIZE] = {0};

    if (offset < store->found_tree_size) {
        read_at(&store->tree, offset, sizeof location, location);
    }
    entry_place(store, entry, location);
    writer_view(&store->tree.buffer, VIEW_OF_ARRAY(location));
    audit_frontier_append(&store->frontier, 0, leaf_hash,
                          &(struct audit_visitor){buffer_node, &store->tree.buffer});
    return store->entries.buffer.size + store->tree.buffer.size >= FLUSH_SIZE
               ? audit_store_flush(store)
               : STATUS_OK;
}

/* --- filling in --- */

struct filling {
    struct audit_store *store;
    uint64_t first, end;
    enum status status;
};

static void fill_node(void *argument, struct audit_node node, const struct digest *hash)
{
    struct filling *filling = argument;

    if (node.end > filling->first && node.end <= filling->end) {
        memcpy(filling->store->records + (node_offset(node) - record_offset(filling->first)),
               hash->bytes, SHA256_SIZE);
    } else if (filling->status == STATUS_OK) {
        filling->status = tree_update(filling->store, node_offset(node), digest_view(hash));
    }
}

enum status audit_store_put(struct audit_store *store, const struct audit_tree *tree,
                            const struct audit_slice *slice)
{
    struct filling filling = {store, slice->first, slice->first + slice->count, STATUS_OK};
    const uint64_t offset = record_offset(filling.first);

    if (!audit_slice_holds(slice, tree->size, &tree->root)) {
        return STATUS_UNTRUSTED;
    }
    TRY(audit_store_flush(store));
    records_load(store, filling.first, filling.end);
    for (size_t i = 0; i < slice->count; i++) {
        uint8_t *record = record_at(store, slice->first, i);

        if (slice->first + i < store->pruned_before) {
            entry_drop(store, audit_slice_leaf(slice, i), record);
        } else if (!slice->has_only_hashes) {
            entry_place(store, slice->entries[i], record);
        }
    }
    unused_punch(store);
    (void)audit_slice_root(slice, &(struct audit_visitor){fill_node, &filling});
    TRY(filling.status);
    TRY(audit_store_flush(store));
    return tree_update(store, offset,
                       (struct view){store->records, record_offset(filling.end) - offset});
}

/* --- reading --- */

static struct view hashes_load(const struct audit_store *store, uint64_t first, uint64_t end,
                               struct digest *ret_hashes)
{
    size_t count = 0;

    for (struct audit_node node = {.end = first}; audit_node_next(&node, end); count++) {
        read_at(&store->tree, node_offset(node), SHA256_SIZE, ret_hashes[count].bytes);
    }
    return (struct view){(const uint8_t *)ret_hashes, count * SHA256_SIZE};
}

/* Adds the hashes on both sides, and says whether the slice then holds. */
static bool slice_prove(struct audit_store *store, const struct audit_tree *tree,
                        struct audit_slice *slice)
{
    slice->size = tree->size;
    slice->left = hashes_load(store, 0, slice->first, store->left);
    slice->right = hashes_load(store, slice->first + slice->count, tree->size, store->right);
    return audit_slice_holds(slice, tree->size, &tree->root);
}

struct audit_tree audit_store_tree(const struct audit_store *store)
{
    return (struct audit_tree){store->frontier.size, merkle_root(&store->frontier)};
}

enum status audit_store_tree_at(struct audit_store *store, uint64_t size,
                                struct audit_tree *ret_tree)
{
    struct audit_slice slice = {.first = size};

    *ret_tree = audit_store_tree(store);
    if (size == ret_tree->size) {
        return STATUS_OK;
    }
    TRY(audit_store_flush(store));
    if (size > ret_tree->size || !slice_prove(store, ret_tree, &slice)) {
        return STATUS_NOT_FOUND;
    }
    *ret_tree = (struct audit_tree){size, audit_slice_prefix_root(&slice)};
    return STATUS_OK;
}

static void entries_load(struct audit_store *store, size_t count, struct audit_slice *slice)
{
    size_t used = 0;

    records_load(store, slice->first, slice->first + count);
    while (slice->count < count && used + AUDIT_ENTRY_SIZE_MAX <= sizeof store->texts) {
        const uint8_t *record = record_at(store, slice->first, slice->count);
        const struct view entry = slice->has_only_hashes
                                      ? (struct view){record + LOCATION_SIZE, SHA256_SIZE}
                                      : entry_load(store, record, store->texts + used);

        slice->entries[slice->count++] = entry;
        used += entry.size;
    }
}

/* The number of entries at the slice's start that match their stored hashes, or that do not. */
static size_t run_length(struct audit_store *store, const struct audit_slice *slice, bool matching)
{
    for (size_t i = 0; i < slice->count; i++) {
        const struct digest hash = audit_slice_leaf(slice, i);
        const struct view stored = {record_at(store, slice->first, i) + LOCATION_SIZE, SHA256_SIZE};

        if ((!view_is_zero(stored) && view_equal(digest_view(&hash), stored)) != matching) {
            return i;
        }
    }
    return slice->count;
}

/* Millions of entries that were never stored are a hole in a sparse file. */
static uint64_t skip_unwritten(const struct audit_store *store, uint64_t index)
{
    const off_t data = lseek(store->tree.fd, (off_t)record_offset(index), SEEK_DATA);

    return data < 0 ? index : MAX(index, (uint64_t)data / (LOCATION_SIZE + 2 * SHA256_SIZE));
}

static enum status slice_read(struct audit_store *store, const struct audit_tree *tree,
                              uint64_t first, uint64_t end, bool only_hashes,
                              struct bytes *ret_slice, uint64_t *ret_next)
{
    struct audit_slice slice = {.first = first, .has_only_hashes = only_hashes};
    bool holds;

    ASSERT(first <= end && end <= tree->size);
    TRY(audit_store_flush(store));
    entries_load(store, MIN(end - first, AUDIT_SLICE_COUNT_MAX), &slice);
    holds = slice_prove(store, tree, &slice);
    if (!holds) {
        const size_t damaged = run_length(store, &slice, false);

        if (damaged > 0) {
            const uint64_t next = skip_unwritten(store, first + damaged);

            *ret_next = MIN(next, end);
            return STATUS_NOT_FOUND;
        }
        slice.count = run_length(store, &slice, true);
        holds = slice_prove(store, tree, &slice);
    }
    *ret_next = first + slice.count;
    return holds ? audit_slice_pack(&slice, ret_slice) : STATUS_NOT_FOUND;
}

enum status audit_store_read(struct audit_store *store, const struct audit_tree *tree,
                             uint64_t first, uint64_t end, struct bytes *ret_slice,
                             uint64_t *ret_next)
{
    if (first < end && first < store->pruned_before) {
        *ret_next = MIN(end, store->pruned_before);
        return STATUS_NOT_FOUND;
    }
    return slice_read(store, tree, first, end, false, ret_slice, ret_next);
}

enum status audit_store_read_hashes(struct audit_store *store, const struct audit_tree *tree,
                                    uint64_t first, uint64_t end, struct bytes *ret_slice,
                                    uint64_t *ret_next)
{
    return slice_read(store, tree, first, end, true, ret_slice, ret_next);
}

enum status audit_store_peek(struct audit_store *store, uint64_t index,
                             struct audit_entry *ret_entry)
{
    if (index < store->pruned_before || index >= store->frontier.size) {
        return STATUS_NOT_FOUND;
    }
    TRY(audit_store_flush(store));
    records_load(store, index, index + 1);
    return audit_entry_parse(entry_load(store, store->records, store->texts), ret_entry) ==
                       STATUS_OK &&
                   ret_entry->index == index
               ? STATUS_OK
               : STATUS_NOT_FOUND;
}

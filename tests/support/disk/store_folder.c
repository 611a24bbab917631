#include "tests/support/disk/store_folder.h"

#include "lib/disk/store_format.h"

#include <stdlib.h>
#include <string.h>

/* Its bytes never change, so copies of a folder share it. */
struct folder_content {
    unsigned users;
    struct folder_content *earlier; /* NULL: this version is durable */
    uint64_t change;                /* of its folder, by which it was written */
    uint8_t bytes[STORE_BLOCK_SIZE];
};

static const uint8_t zeroes[STORE_BLOCK_SIZE];

/* SplitMix64. */
uint64_t chance_below(uint64_t *chance, uint64_t bound)
{
    uint64_t value = *chance += UINT64_C(0x9e3779b97f4a7c15);

    value = (value ^ value >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    value = (value ^ value >> 27) * UINT64_C(0x94d049bb133111eb);
    return (value ^ value >> 31) % bound;
}

static bool happens(struct store_folder *folder, unsigned one_in)
{
    return one_in != 0 && chance_below(&folder->chance, one_in) == 0;
}

static struct folder_content *content_new(const uint8_t *bytes, struct folder_content *earlier)
{
    struct folder_content *content = malloc(sizeof *content);

    ASSERT(content);
    content->users = 1;
    content->earlier = earlier;
    content->change = UINT64_MAX;
    memcpy(content->bytes, bytes, STORE_BLOCK_SIZE);
    return content;
}

static void content_drop(struct folder_content *content)
{
    while (content && --content->users == 0) {
        struct folder_content *earlier = content->earlier;

        free(content);
        content = earlier;
    }
}

static struct folder_content *content_durable(struct folder_content *content)
{
    if (content->earlier) {
        return content_new(content->bytes, NULL);
    }
    content->users++;
    return content;
}

static struct folder_content *version_any(struct folder_content *content, uint64_t *chance)
{
    while (content->earlier && chance_below(chance, 2)) {
        content = content->earlier;
    }
    return content;
}

/* harm: one block in so many is not its last version. */
static struct folder_content *content_after_cut(struct folder_content *content, uint64_t *chance,
                                                unsigned harm)
{
    struct folder_content *torn;

    if (!content->earlier || chance_below(chance, harm) != 0) {
        return content_durable(content);
    }
    if (chance_below(chance, 2)) {
        return content_durable(version_any(content->earlier, chance));
    }
    torn = content_new(zeroes, NULL);
    for (size_t at = 0; at < STORE_BLOCK_SIZE; at += DISK_SECTOR_SIZE) {
        memcpy(torn->bytes + at, version_any(content, chance)->bytes + at, DISK_SECTOR_SIZE);
    }
    return torn;
}

static size_t place_of(const struct folder_file *file, uint64_t index)
{
    size_t low = 0, high = file->count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (file->blocks[middle].index < index) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct folder_block *block_find(const struct folder_file *file, uint64_t index)
{
    size_t at = place_of(file, index);

    return at < file->count && file->blocks[at].index == index ? &file->blocks[at] : NULL;
}

static struct folder_block *block_make(struct folder_file *file, uint64_t index)
{
    size_t at = place_of(file, index);

    if (!block_find(file, index)) {
        file->blocks = reallocarray(file->blocks, file->count + 1, sizeof *file->blocks);
        ASSERT(file->blocks);
        memmove(&file->blocks[at + 1], &file->blocks[at],
                (file->count++ - at) * sizeof *file->blocks);
        file->blocks[at] = (struct folder_block){index, content_new(zeroes, NULL)};
    }
    return &file->blocks[at];
}

const uint8_t *store_folder_get(const struct store_folder *folder, enum store_file file,
                                uint64_t index)
{
    const struct folder_block *block = block_find(&folder->files[file], index);

    return block ? block->content->bytes : zeroes;
}

void store_folder_put(struct store_folder *folder, enum store_file file, uint64_t index,
                      const uint8_t *bytes)
{
    struct folder_content *content = content_new(bytes, NULL);
    struct folder_block *block = block_make(&folder->files[file], index);

    content_drop(block->content);
    block->content = content;
}

void store_folder_flip(struct store_folder *folder, enum store_file file, uint64_t offset)
{
    uint8_t bytes[STORE_BLOCK_SIZE];

    memcpy(bytes, store_folder_get(folder, file, offset / STORE_BLOCK_SIZE), sizeof bytes);
    bytes[offset % STORE_BLOCK_SIZE] ^= 1;
    store_folder_put(folder, file, offset / STORE_BLOCK_SIZE, bytes);
}

void store_folder_truncate(struct store_folder *folder, enum store_file file, uint64_t blocks)
{
    struct folder_file *cut = &folder->files[file];

    while (cut->count > 0 && cut->blocks[cut->count - 1].index >= blocks) {
        content_drop(cut->blocks[--cut->count].content);
    }
}

void store_folder_free(struct store_folder *folder)
{
    for (enum store_file file = 0; file <= STORE_FILE_LOG; file++) {
        store_folder_truncate(folder, file, 0);
        free(TAKE(folder->files[file].blocks));
    }
}

/* chance: NULL for no cut. */
static struct folder_file file_copy(const struct folder_file *file, uint64_t *chance)
{
    static const unsigned harms[] = {1, 2, 8, 1000};
    struct folder_file copy = {calloc(file->count + 1, sizeof *copy.blocks), file->count};
    unsigned harm = chance ? harms[chance_below(chance, ARRAY_SIZE(harms))] : 0;

    ASSERT(copy.blocks);
    for (size_t i = 0; i < file->count; i++) {
        struct folder_content *content = file->blocks[i].content;

        copy.blocks[i].index = file->blocks[i].index;
        copy.blocks[i].content =
            chance ? content_after_cut(content, chance, harm) : content_durable(content);
    }
    return copy;
}

struct store_folder store_folder_after_cut(const struct store_folder *folder, uint64_t *chance)
{
    struct store_folder copy = {0};

    for (size_t file = 0; file < STORE_FILE_COUNT; file++) {
        copy.files[file] = file_copy(&folder->files[file], chance);
    }
    return copy;
}

struct store_folder store_folder_copy(const struct store_folder *folder)
{
    return store_folder_after_cut(folder, NULL);
}

void store_folder_take_file(struct store_folder *folder, enum store_file file,
                            const struct store_folder *from)
{
    store_folder_truncate(folder, file, 0);
    free(folder->files[file].blocks);
    folder->files[file] = file_copy(&from->files[file], NULL);
}

static bool has_no_power(const struct store_folder *folder)
{
    return folder->cut_at != 0 && folder->changes >= folder->cut_at;
}

static void check_aligned(uint64_t offset, const void *data, size_t size)
{
    ASSERT(size > 0 && (offset | size | (uintptr_t)data) % STORE_BLOCK_SIZE == 0);
    ASSERT(offset <= (STORE_PLACE_COUNT + STORE_CHUNK_BLOCKS_MAX) * STORE_BLOCK_SIZE - size);
}

static enum status folder_read(void *argument, enum store_file file, uint64_t offset,
                               void *ret_data, size_t size)
{
    struct store_folder *folder = argument;

    check_aligned(offset, ret_data, size);
    folder->blocks_read += size / STORE_BLOCK_SIZE;
    if (++folder->reads == folder->failing_read || has_no_power(folder) ||
        happens(folder, folder->read_fails)) {
        memset(ret_data, 0, size);
        return STATUS_IO;
    }
    for (size_t at = 0; at < size; at += STORE_BLOCK_SIZE) {
        memcpy((uint8_t *)ret_data + at,
               store_folder_get(folder, file, (offset + at) / STORE_BLOCK_SIZE), STORE_BLOCK_SIZE);
    }
    return STATUS_OK;
}

static enum status write_block(struct store_folder *folder, enum store_file file, uint64_t index,
                               const uint8_t *bytes, bool in_part)
{
    struct folder_block *block = block_find(&folder->files[file], index);

    if (folder->room == FOLDER_TAKES_NOTHING || (!block && folder->room != FOLDER_HAS_ROOM)) {
        return STATUS_FULL;
    }
    block = block_make(&folder->files[file], index);
    block->content = content_new(bytes, block->content);
    block->content->change = folder->changes;
    if (in_part) {
        size_t size = chance_below(&folder->chance, happens(folder, 2) ? 256 : STORE_BLOCK_SIZE);

        memcpy(block->content->bytes + size, block->content->earlier->bytes + size,
               STORE_BLOCK_SIZE - size);
    }
    return STATUS_OK;
}

static enum status folder_write(void *argument, enum store_file file, uint64_t offset,
                                const void *data, size_t size)
{
    struct store_folder *folder = argument;
    bool fails = happens(folder, folder->write_fails), in_part = fails && happens(folder, 2);
    enum status status = STATUS_OK;

    check_aligned(offset, data, size);
    if (has_no_power(folder)) {
        return STATUS_IO;
    }
    folder->changes++;
    folder->writes++;
    folder->is_undrained = true;
    folder->blocks_written += size / STORE_BLOCK_SIZE;
    for (size_t at = 0; at < size && status == STATUS_OK; at += STORE_BLOCK_SIZE) {
        status = write_block(folder, file, (offset + at) / STORE_BLOCK_SIZE,
                             (const uint8_t *)data + at, in_part && happens(folder, 2));
    }
    if (folder->watch) {
        folder->watch(folder->watch_argument, file, (struct view){data, size});
    }
    return fails || has_no_power(folder) ? STATUS_IO : status;
}

/* One that fails leaves the file as a power cut would, and the next has nothing to complain of. */
static enum status folder_sync(void *argument, enum store_file file)
{
    struct store_folder *folder = argument;
    struct folder_file *synced = &folder->files[file];
    bool fails = happens(folder, folder->sync_fails);

    ASSERT(!folder->is_undrained);
    folder->changes++;
    folder->syncs++;
    if (has_no_power(folder)) {
        return STATUS_IO;
    }
    if (folder->watch) {
        folder->watch(folder->watch_argument, file, (struct view){0});
    }
    for (size_t i = 0; i < synced->count; i++) {
        struct folder_content *content = synced->blocks[i].content;

        if (content->earlier && fails) {
            synced->blocks[i].content = content_after_cut(content, &folder->chance, 2);
            content_drop(content);
        } else {
            content_drop(TAKE(content->earlier));
        }
    }
    return fails ? STATUS_IO : STATUS_OK;
}

static void folder_sync_begin(void *argument, unsigned files)
{
    struct store_folder *folder = argument;

    folder->syncing_files |= files;
    for (size_t file = 0; file < STORE_FILE_COUNT; file++) {
        if (files & 1U << file) {
            folder->syncing_since[file] = folder->changes;
        }
    }
}

static void file_sync_up_to(struct folder_file *file, uint64_t change)
{
    for (size_t i = 0; i < file->count; i++) {
        struct folder_content *content = file->blocks[i].content;

        while (content->earlier && content->change > change) {
            content = content->earlier;
        }
        content_drop(TAKE(content->earlier));
    }
}

/* While anything fails it leaves the work to folder_sync(), which may lose the writes. */
static enum status folder_sync_end(void *argument, bool may_wait)
{
    struct store_folder *folder = argument;

    if (!may_wait && happens(folder, 3)) {
        return STATUS_BUSY;
    }
    if (has_no_power(folder) || folder->sync_fails != 0 || folder->drain_fails != 0) {
        return STATUS_IO;
    }
    for (enum store_file file = 0; file <= STORE_FILE_LOG; file++) {
        if (folder->syncing_files & 1U << file) {
            if (folder->watch) {
                folder->watch(folder->watch_argument, file, (struct view){0});
            }
            file_sync_up_to(&folder->files[file], folder->syncing_since[file]);
            folder->overtaken_syncs += folder->changes > folder->syncing_since[file];
        }
    }
    folder->syncing_files = 0;
    return STATUS_OK;
}

/* A cut loses writes that are behind as it does any that are not synced. */
static enum status folder_drain(void *argument)
{
    struct store_folder *folder = argument;

    if (folder->is_undrained && happens(folder, folder->drain_fails)) {
        return STATUS_FULL;
    }
    folder->is_undrained = false;
    return STATUS_OK;
}

/* Until the next sync, a cut may bring any of the blocks back. Some punches do nothing. */
static void folder_punch(void *argument, uint64_t offset, size_t size)
{
    struct store_folder *folder = argument;

    check_aligned(offset, NULL, size);
    for (size_t at = 0; at < size && !has_no_power(folder); at += STORE_BLOCK_SIZE) {
        struct folder_block *block =
            block_find(&folder->files[STORE_FILE_DATA], (offset + at) / STORE_BLOCK_SIZE);

        if (block && !happens(folder, folder->write_fails)) {
            block->content = content_new(zeroes, block->content);
            folder->blocks_punched++;
        }
    }
    if (folder->watch) {
        folder->watch(folder->watch_argument, STORE_FILE_DATA, (struct view){0});
    }
}

struct store_files store_folder_files(struct store_folder *folder)
{
    return (struct store_files){.read = folder_read,
                                .write = folder_write,
                                .sync = folder_sync,
                                .argument = folder,
                                .drain = folder_drain,
                                .punch = folder_punch,
                                .sync_begin =
                                    folder->syncs_in_background ? folder_sync_begin : NULL,
                                .sync_end = folder->syncs_in_background ? folder_sync_end : NULL};
}

void store_folder_load(struct store_folder *folder, struct view image)
{
    struct reader reader = reader_of(image);

    while (reader.left > 0) {
        enum store_file file = reader_u8(&reader) % STORE_FILE_COUNT;
        uint64_t index = reader_u64(&reader);
        struct view given = reader_sized16(&reader, STORE_BLOCK_SIZE);
        uint8_t bytes[STORE_BLOCK_SIZE] = {0};

        if (reader.bad) {
            return;
        }
        if (given.size > 0) {
            memcpy(bytes, given.data, given.size);
        }
        store_folder_put(folder, file, index, bytes);
    }
}

struct bytes store_folder_image(const struct store_folder *folder)
{
    OWN(writer) struct writer writer = writer_new(SIZE_MAX / 2);
    struct bytes image;

    for (uint8_t file = 0; file < STORE_FILE_COUNT; file++) {
        for (size_t i = 0; i < folder->files[file].count; i++) {
            const struct folder_block *block = &folder->files[file].blocks[i];
            struct view bytes = VIEW_OF_ARRAY(block->content->bytes);

            while (bytes.size > 0 && bytes.data[bytes.size - 1] == 0) {
                bytes.size--;
            }
            writer_u8(&writer, file);
            writer_u64(&writer, block->index);
            writer_sized16(&writer, bytes);
        }
    }
    ASSERT(writer_take(&writer, &image) == STATUS_OK);
    return image;
}

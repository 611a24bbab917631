#include "nodeagent/storage/thin_snapshot.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"

#include <string.h>

#define THIN_MAGIC UINT64_C(0x7463637074686e31)

enum { BLOCK = STORE_BLOCK_SIZE, STEP_BLOCKS = 64 };

void thin_snapshot_close(struct thin_snapshot *thin)
{
    if (thin->disk.kind != DISK_HANDLE_CLOSED) {
        fd_close(&thin->side_fd);
        disk_handle_close(&thin->disk);
    }
}

/* --- the side file: the header's block, a byte for each block of the disk, and the blocks --- */

static uint64_t blocks_before(const struct thin_snapshot *thin, unsigned file)
{
    uint64_t count = 0;

    for (unsigned i = 0; i < file; i++) {
        count += thin->header.block_counts[i];
    }
    return count;
}

static uint64_t mark_offset(const struct thin_snapshot *thin, enum store_file file, uint64_t block)
{
    return BLOCK + blocks_before(thin, file) + block;
}

static uint64_t copy_offset(const struct thin_snapshot *thin, enum store_file file, uint64_t offset)
{
    const uint64_t first_block = 2 + blocks_before(thin, STORE_FILE_COUNT) / BLOCK;

    return (first_block + blocks_before(thin, file)) * BLOCK + offset;
}

static enum status side_write(const struct thin_snapshot *thin, uint64_t offset, const void *data,
                              size_t size)
{
    const ssize_t count = pwrite(thin->side_fd, data, size, (off_t)offset);

    if (count == (ssize_t)size) {
        return STATUS_OK;
    }
    return count >= 0 || errno == ENOSPC || errno == EDQUOT ? STATUS_FULL : STATUS_IO;
}

static bool has_ended(const struct thin_snapshot *thin)
{
    struct thin_header header;

    return disk_file_read(thin->side_fd, 0, &header, sizeof header) != STATUS_OK ||
           memcmp(&header, &thin->header, sizeof header) != 0;
}

/* --- the agent --- */

static bool boot_id_read(char ret_id[THIN_BOOT_ID_SIZE])
{
    OWN(fd) int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);

    return fd >= 0 && disk_file_read(fd, 0, ret_id, THIN_BOOT_ID_SIZE) == STATUS_OK;
}

bool thin_snapshot_prepare(const struct thin_snapshot *thin)
{
    char boot_id[THIN_BOOT_ID_SIZE];

    return boot_id_read(boot_id) && side_write(thin, 0, boot_id, sizeof boot_id) == STATUS_OK;
}

bool thin_snapshot_is_current(struct thin_snapshot *thin)
{
    char boot_id[THIN_BOOT_ID_SIZE];

    return thin_snapshot_load(thin) == STATUS_OK && boot_id_read(boot_id) &&
           memcmp(boot_id, thin->header.boot_id, sizeof boot_id) == 0;
}

/* Unlike a removal, this reaches those who have the file open. */
bool thin_snapshot_end(int side_fd)
{
    return ftruncate(side_fd, 0) == 0;
}

/* --- the writer --- */

enum status thin_snapshot_cut(struct thin_snapshot *thin)
{
    TRY(disk_file_read(thin->side_fd, 0, &thin->header, sizeof thin->header));
    thin->header.magic = THIN_MAGIC;
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        const off_t end = lseek(thin->disk.fds[i], 0, SEEK_END);

        if (end < 0) {
            return STATUS_IO;
        }
        thin->header.block_counts[i] = ((uint64_t)end + BLOCK - 1) / BLOCK;
    }
    return side_write(thin, 0, &thin->header, sizeof thin->header);
}

/* A block of zeroes, which is what a hole reads as, is only marked. */
static enum status blocks_preserve(const struct thin_snapshot *thin, enum store_file file,
                                   uint64_t first, size_t count)
{
    _Alignas(BLOCK) uint8_t blocks[STEP_BLOCKS][BLOCK];
    uint8_t marks[STEP_BLOCKS];

    TRY(disk_file_read(thin->side_fd, mark_offset(thin, file, first), marks, count));
    if (!memchr(marks, 0, count)) {
        return STATUS_OK;
    }
    if (has_ended(thin)) {
        return STATUS_CLOSED;
    }
    TRY(disk_file_read(thin->disk.fds[file], first * BLOCK, blocks, count * BLOCK));
    for (size_t from = 0, to; from < count; from = to + 1) {
        to = from;
        while (to < count && !marks[to] && !view_is_zero(VIEW_OF_ARRAY(blocks[to]))) {
            to++;
        }
        if (to > from) {
            TRY(side_write(thin, copy_offset(thin, file, (first + from) * BLOCK), blocks[from],
                           (to - from) * BLOCK));
        }
    }
    memset(marks, 1, count);
    return side_write(thin, mark_offset(thin, file, first), marks, count);
}

enum status thin_snapshot_preserve(const struct thin_snapshot *thin, enum store_file file,
                                   uint64_t offset, size_t size)
{
    const uint64_t end =
        min_u64((offset + size + BLOCK - 1) / BLOCK, thin->header.block_counts[file]);

    for (uint64_t block = offset / BLOCK; block < end; block += STEP_BLOCKS) {
        TRY(blocks_preserve(thin, file, block, (size_t)min_u64(end - block, STEP_BLOCKS)));
    }
    return STATUS_OK;
}

/* --- a reader --- */

enum status thin_snapshot_load(struct thin_snapshot *thin)
{
    TRY(disk_file_read(thin->side_fd, 0, &thin->header, sizeof thin->header));
    return thin->header.magic == THIN_MAGIC ? STATUS_OK : STATUS_IO;
}

enum status thin_snapshot_read(const struct thin_snapshot *thin, enum store_file file,
                               uint64_t offset, uint8_t *ret_data, size_t size)
{
    const uint64_t end = min_u64(offset + size, thin->header.block_counts[file] * BLOCK);
    const size_t within_size = end > offset ? (size_t)(end - offset) : 0;
    uint8_t marks[STEP_BLOCKS];

    TRY(disk_file_read(thin->disk.fds[file], offset, ret_data, within_size));
    memset(ret_data + within_size, 0, size - within_size);
    for (uint64_t at = offset, i = 0, next; at < end; at = next, i = (i + 1) % STEP_BLOCKS) {
        next = min_u64((at / BLOCK + 1) * BLOCK, end);
        if (i == 0) {
            TRY(disk_file_read(thin->side_fd, mark_offset(thin, file, at / BLOCK), marks,
                               sizeof marks));
        }
        if (marks[i]) {
            TRY(disk_file_read(thin->side_fd, copy_offset(thin, file, at), ret_data + (at - offset),
                               (size_t)(next - at)));
        }
    }
    return has_ended(thin) ? STATUS_IO : STATUS_OK;
}

#include "nodeagent/helpers/disk/disk_mirror.h"

#include "lib/base/arithmetic.h"

#include <stdlib.h>
#include <string.h>

enum { STEP_READS_MAX = 32 };

struct disk_mirror {
    struct disk_files *source;
    struct store_files sink;
    uint64_t *copied_size;
    struct disk_range ahead[STORE_FILE_COUNT]; /* what the pass has before it; zeroes in the sink */
    unsigned file;                             /* that it is at */
    uint64_t data_to;                          /* in that one: no hole is known before this */
    uint8_t *buffer;                           /* DISK_MIRROR_STEP_SIZE bytes, aligned */
};

enum status disk_mirror_new(struct disk_files *source, const struct store_files *sink,
                            uint64_t *copied_size, struct disk_mirror **ret_mirror)
{
    OWN(disk_mirror) struct disk_mirror *mirror = calloc(1, sizeof *mirror);

    if (!mirror || !(mirror->buffer = aligned_alloc(STORE_BLOCK_SIZE, DISK_MIRROR_STEP_SIZE))) {
        return STATUS_NO_MEMORY;
    }
    mirror->source = source;
    mirror->sink = *sink;
    mirror->copied_size = copied_size;
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        TRY(disk_files_end(source, (enum store_file)i, &mirror->ahead[i].to));
    }
    *ret_mirror = TAKE(mirror);
    return STATUS_OK;
}

void disk_mirror_free(struct disk_mirror *mirror)
{
    if (mirror) {
        free(mirror->buffer);
        free(mirror);
    }
}

bool disk_mirror_is_through(const struct disk_mirror *mirror)
{
    return mirror->file == STORE_FILE_COUNT;
}

static enum status source_read(struct disk_mirror *mirror, enum store_file file, uint64_t offset,
                               size_t size)
{
    const struct store_files source = disk_files_calls(mirror->source);

    return source.read(source.argument, file, offset, mirror->buffer, size);
}

static enum status sink_write(struct disk_mirror *mirror, enum store_file file, uint64_t offset,
                              const uint8_t *data, size_t size)
{
    return mirror->sink.write(mirror->sink.argument, file, offset, data, size);
}

/* --- the pass --- */

static bool block_is_zero(const uint8_t *block)
{
    return block[0] == 0 && memcmp(block, block + 1, STORE_BLOCK_SIZE - 1) == 0;
}

/* The drive reads for the next step while the sink is busy with this one. */
static void next_foresee(struct disk_mirror *mirror, enum store_file file, uint64_t offset)
{
    const struct store_files source = disk_files_calls(mirror->source);

    if (offset < mirror->data_to) {
        source.foresee(source.argument, file, offset,
                       (size_t)min_u64(mirror->data_to - offset, DISK_MIRROR_STEP_SIZE));
    }
}

/* Not every file system tells its holes. */
static enum status copy_all_but_zeroes(struct disk_mirror *mirror, enum store_file file,
                                       uint64_t offset, size_t size)
{
    TRY(source_read(mirror, file, offset, size));
    next_foresee(mirror, file, offset + size);
    for (size_t from = 0, to; from < size; from = to + STORE_BLOCK_SIZE) {
        to = from;
        while (to < size && !block_is_zero(mirror->buffer + to)) {
            to += STORE_BLOCK_SIZE;
        }
        if (to > from) {
            TRY(sink_write(mirror, file, offset + from, mirror->buffer + from, to - from));
        }
    }
    return STATUS_OK;
}

/* Past a hole, and then over at most *room bytes of data, or on to the next file. */
static enum status advance(struct disk_mirror *mirror, size_t *room)
{
    const enum store_file file = (enum store_file)mirror->file;
    struct disk_range *ahead = &mirror->ahead[file];
    size_t size;

    if (ahead->from >= mirror->data_to) {
        struct disk_range data;

        TRY(disk_files_next_data(mirror->source, file, *ahead, &data));
        ahead->from = data.from;
        mirror->data_to = data.to;
    }
    if (ahead->from == ahead->to) {
        mirror->file++;
        mirror->data_to = 0;
        return STATUS_OK;
    }
    size = (size_t)min_u64(mirror->data_to - ahead->from, *room);
    TRY(copy_all_but_zeroes(mirror, file, ahead->from, size));
    ahead->from += size;
    *mirror->copied_size += size;
    *room -= size;
    return STATUS_OK;
}

enum status disk_mirror_step(struct disk_mirror *mirror)
{
    size_t room = DISK_MIRROR_STEP_SIZE;

    for (unsigned i = 0; i < STEP_READS_MAX && room > 0 && !disk_mirror_is_through(mirror); i++) {
        TRY(advance(mirror, &room));
    }
    return STATUS_OK;
}

/* --- writes --- */

enum status disk_mirror_write(struct disk_mirror *mirror, enum store_file file, uint64_t offset,
                              struct view data)
{
    const struct disk_range *ahead = &mirror->ahead[file];
    const uint64_t end = offset + data.size;

    if (offset < ahead->from) {
        TRY(sink_write(mirror, file, offset, data.data, min_u64(end, ahead->from) - offset));
    }
    if (end > ahead->to) {
        const size_t size = (size_t)min_u64(end - ahead->to, data.size);

        TRY(sink_write(mirror, file, end - size, data.data + data.size - size, size));
    }
    return STATUS_OK;
}

enum status disk_mirror_reread(struct disk_mirror *mirror, enum store_file file, uint64_t offset,
                               size_t size)
{
    for (size_t done = 0, part; done < size; done += part) {
        part = (size_t)min_u64(size - done, DISK_MIRROR_STEP_SIZE);
        TRY(source_read(mirror, file, offset + done, part));
        TRY(disk_mirror_write(mirror, file, offset + done, (struct view){mirror->buffer, part}));
    }
    return STATUS_OK;
}

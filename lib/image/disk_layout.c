#include "lib/image/disk_layout.h"

#include "lib/base/arithmetic.h"
#include "lib/base/fields.h"
#include "lib/image/disk_format.h"

#include <stdckdint.h>

enum { SECTOR_SIZE = DISK_FORMAT_SECTOR_SIZE, LARGE_SECTOR_SIZE = 4096 };

static bool has_mark(struct view head, size_t offset, const char *mark)
{
    struct reader reader = reader_from(head, offset);

    return view_begins_with(reader_rest(&reader), mark);
}

static uint64_t size_of(uint64_t count, uint64_t unit)
{
    uint64_t size;

    return ckd_mul(&size, count, unit) ? UINT64_MAX : size;
}

/* UEFI 2.10, section 5.3. */
static struct disk_layout gpt_read(struct view head)
{
    enum { BACKUP_FIELD = 32, TABLE_FIELDS = 72, TYPE_SIZE = 16, LAST_FIELD = 40, ENTRY_MIN = 128 };
    struct reader backup = reader_from(head, SECTOR_SIZE + BACKUP_FIELD);
    struct reader table = reader_from(head, SECTOR_SIZE + TABLE_FIELDS);
    struct disk_layout layout = {.is_certain = true,
                                 .table_size = size_of(reader_u64_le(&backup) + 1, SECTOR_SIZE)};
    uint64_t at = size_of(reader_u64_le(&table), SECTOR_SIZE);
    uint32_t count = reader_u32_le(&table);
    const uint32_t entry_size = reader_u32_le(&table);

    for (; count > 0 && entry_size >= ENTRY_MIN && at < head.size; count--, at += entry_size) {
        struct reader type = reader_from(head, at), last = reader_from(head, at + LAST_FIELD);

        if (!view_is_zero(reader_view(&type, TYPE_SIZE))) {
            layout.data_size =
                max_u64(layout.data_size, size_of(reader_u64_le(&last) + 1, SECTOR_SIZE));
        }
    }
    return layout;
}

/* The boot sector of a file system has code in the table's place, which gives 0. */
static uint64_t mbr_data_size(struct view head)
{
    enum { TABLE = 446, ENTRY_COUNT = 4, BOOTABLE = 0x80, PROTECTIVE = 0xee };
    struct reader reader = reader_from(head, TABLE);
    uint64_t size = 0;

    for (unsigned i = 0; i < ENTRY_COUNT; i++) {
        const uint8_t flags = (uint8_t)reader_u32_le(&reader),
                      type = (uint8_t)reader_u32_le(&reader);
        const uint64_t first = reader_u32_le(&reader), count = reader_u32_le(&reader);

        if (flags != 0 && flags != BOOTABLE) {
            return 0;
        }
        if (type != 0 && type != PROTECTIVE) {
            size = max_u64(size, (first + count) * SECTOR_SIZE);
        }
    }
    return size;
}

/* The low half of the count of blocks is enough for 16 TiB. */
static uint64_t ext_data_size(struct view head)
{
    enum { BLOCK_COUNT_FIELD = 1028, BLOCK_SHIFT_FIELD = 1048, BLOCK_SHIFT_MAX = 6 };
    struct reader count = reader_from(head, BLOCK_COUNT_FIELD);
    struct reader shift_field = reader_from(head, BLOCK_SHIFT_FIELD);
    const uint32_t shift = reader_u32_le(&shift_field);

    return shift > BLOCK_SHIFT_MAX ? 0 : size_of(reader_u32_le(&count), UINT64_C(1024) << shift);
}

static uint64_t xfs_data_size(struct view head)
{
    struct reader reader = reader_from(head, 4);
    const uint32_t block_size = reader_u32(&reader);

    return size_of(reader_u64(&reader), block_size);
}

struct disk_layout disk_layout_read(struct view head)
{
    enum { EXT_MAGIC_FIELD = 1080 };

    if (has_mark(head, SECTOR_SIZE, "EFI PART")) {
        return gpt_read(head);
    }
    if (has_mark(head, LARGE_SECTOR_SIZE, "EFI PART")) {
        return (struct disk_layout){.has_large_sectors = true};
    }
    if (has_mark(head, EXT_MAGIC_FIELD, "\x53\xef")) {
        return (struct disk_layout){.data_size = ext_data_size(head)};
    }
    if (has_mark(head, 0, "XFSB")) {
        return (struct disk_layout){.data_size = xfs_data_size(head)};
    }
    return (struct disk_layout){
        .data_size = has_mark(head, SECTOR_SIZE - 2, "\x55\xaa") ? mbr_data_size(head) : 0};
}

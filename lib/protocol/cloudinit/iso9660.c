#include "lib/protocol/cloudinit/iso9660.h"

#include "lib/base/status.h"

#include <stdbool.h>
#include <string.h>

/* A descriptor with what it leads to: where each lies, and how it spells. */
static const struct hierarchy {
    uint8_t type;
    unsigned width; /* bytes a character: 2 is Joliet's UCS-2 */
    uint32_t descriptor, table_le, table_be, root;
} hierarchies[] = {{1, 1, 16, 19, 20, 23}, {2, 2, 17, 21, 22, 24}};

enum {
    TERMINATOR_SECTOR = 18,
    TERMINATOR_TYPE = 255,
    TABLE_SIZE = 10,
    RECORD_HEAD_SIZE = 33,
    FLAG_FOLDER = 2,
};

static uint8_t *sector_at(uint8_t *volume, uint32_t sector)
{
    return volume + (size_t)sector * ISO_SECTOR_SIZE;
}

static void put_le(uint8_t *at, unsigned size, uint32_t value)
{
    for (unsigned i = 0; i < size; i++) {
        at[i] = (uint8_t)(value >> 8 * i);
    }
}

static void put_be(uint8_t *at, unsigned size, uint32_t value)
{
    for (unsigned i = 0; i < size; i++) {
        at[size - 1 - i] = (uint8_t)(value >> 8 * i);
    }
}

/* Sections 7.2.3 and 7.3.3. */
static void put_both(uint8_t *at, unsigned size, uint32_t value)
{
    put_le(at, size, value);
    put_be(at + size, size, value);
}

/* Fills `size` bytes: the text, then spaces. */
static void put_text(uint8_t *at, size_t size, unsigned width, const char *text)
{
    for (size_t i = 0; i + width <= size; i += width) {
        const uint8_t character = *text ? (uint8_t)*text++ : ' ';
        const bool is_raised = width == 1 && character >= 'a' && character <= 'z';

        put_be(at + i, width, is_raised ? character - 0x20U : character);
    }
}

/* Section 9.1, without the name. Returns where the next record begins. */
static uint8_t *put_record(uint8_t *at, size_t name_size, uint32_t sector, uint32_t size)
{
    at[0] = (uint8_t)(RECORD_HEAD_SIZE + (name_size | 1));
    put_both(at + 2, 4, sector);
    put_both(at + 10, 4, size);
    at[18] = 100; /* 1 January 2000: there is no clock here */
    at[19] = at[20] = 1;
    put_both(at + 28, 2, 1);
    at[32] = (uint8_t)name_size;
    return at + at[0];
}

/* name: 0 for the folder itself, 1 for its parent. */
static uint8_t *put_root(uint8_t *at, const struct hierarchy *hierarchy, uint8_t name)
{
    at[25] = FLAG_FOLDER;
    at[RECORD_HEAD_SIZE] = name;
    return put_record(at, 1, hierarchy->root, ISO_SECTOR_SIZE);
}

static uint8_t *put_file(uint8_t *at, unsigned width, const struct iso_file *file)
{
    /* Section 7.5: no extension, and the first version. */
    static const uint8_t ending[] = {'.', ';', '1'};
    size_t size = strlen(file->name) * width;

    ASSERT(strlen(file->name) <= ISO_NAME_LENGTH_MAX);
    put_text(at + RECORD_HEAD_SIZE, size, width, file->name);
    if (width == 1) {
        memcpy(at + RECORD_HEAD_SIZE + size, ending, sizeof ending);
        size += sizeof ending;
    }
    return put_record(at, size, file->sector, file->size);
}

/* Section 8.1. */
static uint8_t *put_descriptor_head(uint8_t *volume, uint32_t sector, uint8_t type)
{
    static const uint8_t standard[] = {'C', 'D', '0', '0', '1', 1};
    uint8_t *at = sector_at(volume, sector);

    at[0] = type;
    memcpy(at + 1, standard, sizeof standard);
    return at;
}

/* Sections 8.4 and 8.5. */
static void put_descriptor(uint8_t *volume, const struct hierarchy *hierarchy,
                           uint32_t sector_count, const char *label)
{
    static const uint8_t joliet[] = {'%', '/', 'E'};
    uint8_t *at = put_descriptor_head(volume, hierarchy->descriptor, hierarchy->type);

    put_text(at + 8, 32, hierarchy->width, ""); /* system */
    put_text(at + 40, 32, hierarchy->width, label);
    put_both(at + 80, 4, sector_count);
    if (hierarchy->width == 2) {
        memcpy(at + 88, joliet, sizeof joliet);
    }
    put_both(at + 120, 2, 1); /* volumes in its set */
    put_both(at + 124, 2, 1); /* its number there */
    put_both(at + 128, 2, ISO_SECTOR_SIZE);
    put_both(at + 132, 4, TABLE_SIZE);
    put_le(at + 140, 4, hierarchy->table_le);
    put_be(at + 148, 4, hierarchy->table_be);
    (void)put_root(at + 156, hierarchy, 0);
    put_text(at + 190, 813 - 190, hierarchy->width, ""); /* publisher and the like */
    for (uint8_t *date = at + 813; date < at + 881; date += 17) {
        memset(date, '0', 16);
    }
    at[881] = 1; /* version of the records */
}

/* Section 9.4: the root, which is its own parent. */
static void put_table(uint8_t *at, void (*put)(uint8_t *, unsigned, uint32_t), uint32_t root)
{
    at[0] = 1;
    put(at + 2, 4, root);
    put(at + 6, 2, 1);
}

void iso_describe(uint8_t *volume, uint32_t sector_count, const char *label,
                  const struct iso_file *files, size_t file_count)
{
    ASSERT(file_count <= ISO_FILE_COUNT_MAX && strlen(label) <= ISO_NAME_LENGTH_MAX);
    for (size_t i = 0; i < ARRAY_SIZE(hierarchies); i++) {
        const struct hierarchy *hierarchy = &hierarchies[i];
        uint8_t *at = sector_at(volume, hierarchy->root);

        put_descriptor(volume, hierarchy, sector_count, label);
        put_table(sector_at(volume, hierarchy->table_le), put_le, hierarchy->root);
        put_table(sector_at(volume, hierarchy->table_be), put_be, hierarchy->root);
        at = put_root(put_root(at, hierarchy, 0), hierarchy, 1);
        for (size_t file = 0; file < file_count; file++) {
            at = put_file(at, hierarchy->width, &files[file]);
        }
    }
    (void)put_descriptor_head(volume, TERMINATOR_SECTOR, TERMINATOR_TYPE);
}

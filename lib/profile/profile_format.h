/*
 * The file of profiles, for its writer and its readers. Numbers are big-endian, and an address is
 * its low 32 bits, to be extended by its sign.
 *
 *     file     "TCCPKERN", u32 version, u32 count, and so many kernels
 *     kernel   u32 size of the rest; u16 size and the banner; the addresses of the banner, of begin
 *              and end of text, rodata and sealed, and image_end; u32 gaps; then up to the end the
 *              parts in the order of enum kernel_part, each with a u32 size
 *
 * Most parts are tables of records, ordered by their first field:
 *
 *     pages          SHA-256; u16 checksum of what lies before the page's first symbol
 *     relocations    u32 (address - text.begin) << 2 | enum relocation_kind
 *     sites          address; u8 kind; u8 length; target, or u32 place in `alternatives`
 *     alternatives   (no table) address of the replacement; u8 size and the replacement; the
 * original symbols        address; u32 place in `symbol names`; u16 checksum up to the next symbol
 * or page symbol index   u64 key; address symbol names   (no table) each with its NUL members u64
 * key of "type.member" or "type"; u32 offset; u32 size enumerators    u64 key; u32 value
 *
 * A key is the FNV-1a hash of a name. The names are those of the customer's own kernel, and among
 * 2^17 of them two share a key with a chance of 2^-31.
 */
#ifndef TCCP_PROFILE_PROFILE_FORMAT_H
#define TCCP_PROFILE_PROFILE_FORMAT_H

#include "lib/base/fields.h"
#include "lib/profile/kernel_profile.h"

#include <endian.h>
#include <string.h>

#define PROFILE_MAGIC "TCCPKERN"
#define KERNEL_BANNER_BEGINNING "Linux version "
enum { PROFILE_VERSION = 1 };

/* Bytes. */
enum {
    PAGE_RECORD_SIZE = SHA256_SIZE + 2,
    RELOCATION_RECORD_SIZE = 4,
    SITE_RECORD_SIZE = 10,
    SYMBOL_RECORD_SIZE = 10,
    SYMBOL_CHECKSUM_OFFSET = 8,
    INDEX_RECORD_SIZE = 12,
    MEMBER_RECORD_SIZE = 16,
    ENUMERATOR_RECORD_SIZE = 12,
    KERNEL_NAME_LENGTH_MAX = 511,
};

enum relocation_kind { RELOCATION_32, RELOCATION_32_INVERSE, RELOCATION_64, RELOCATION_KIND_COUNT };

static inline uint64_t kernel_address(uint32_t low)
{
    return (uint64_t)(int64_t)(int32_t)low;
}

/* A field of 4 bytes, or 0 where it does not lie in the table. A first scan reads half a million
 * of them, several times faster than through a reader. */
static inline uint32_t field_at(struct view table, size_t offset)
{
    uint32_t field = 0;

    if (offset < table.size && table.size - offset >= sizeof field) {
        memcpy(&field, table.data + offset, sizeof field);
    }
    return be32toh(field);
}

/* Appends a record of `size` bytes, at most 16: the first so many of two numbers of 8. */
static inline void record_write(struct writer *table, size_t size, uint64_t first, uint64_t second)
{
    const uint64_t record[] = {htobe64(first), htobe64(second)};

    writer_view(table, (struct view){(const uint8_t *)record, size});
}

static inline uint64_t fields_pair(uint64_t high, uint64_t low)
{
    return high << 32 | (uint32_t)low;
}

/* Up to a NUL, the end, or KERNEL_NAME_LENGTH_MAX. */
struct view name_at(struct view names, uint64_t offset);

/* The key of a name that begins as that of `key` does; NAME_KEY_EMPTY is that of "". */
#define NAME_KEY_EMPTY UINT64_C(0xcbf29ce484222325)
uint64_t name_key(uint64_t key, struct view more);

/* The index of the first record whose first 4 or 8 bytes are at least `key`; else their count. */
size_t records_search(struct view table, size_t record_size, size_t key_size, uint64_t key);
/* Orders what was written by the first key_size bytes of each record; equal ones keep their order.
 * A failure is the writer's. */
void records_sort(struct writer *table, size_t record_size, size_t key_size);

/* Whether a profile's addresses are as kernel_profile.h promises. */
bool kernel_layout_holds(const struct kernel_profile *profile);

/* A page is cut into pieces where symbols begin. */
struct page_piece {
    uint64_t address;
    bool is_head;  /* it lies before the page's first symbol, and may be empty */
    size_t symbol; /* else: the index of its symbol */
    uint16_t checksum;
};
/* Visits those of a normalized page in their order. */
void page_pieces_visit(const struct kernel_profile *profile, size_t index,
                       const struct kernel_window *window,
                       void (*visit)(void *argument, const struct page_piece *piece),
                       void *argument);

#endif

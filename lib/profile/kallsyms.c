/*
 * scripts/kallsyms.c of the kernel writes these arrays, each aligned:
 *
 *     until 6.3   offsets, base, count, names, markers, [order], tokens, token index
 *     from 6.4    count, names, markers, tokens, token index, offsets, [base], order
 *
 * A name is a length and so many tokens. A marker says where every 256th name begins. The order, of
 * 3 bytes a symbol, came with 6.2 and to the stable kernels before it.
 */
#include "lib/profile/kallsyms.h"

#include <string.h>

enum {
    NAMES_PER_MARKER = 256,
    MARKER_DISTANCE_MAX = NAMES_PER_MARKER * (2 + 1 + KERNEL_NAME_LENGTH_MAX), /* bytes */
    ORDER_ENTRY_SIZE = 3,
    /* How often a file may make us look closely in vain. */
    TRY_COUNT_MAX = 32,
};

/* Offsets in the constants. */
struct search {
    struct view rodata;
    uint64_t address, text_begin;
    size_t alignment;
    size_t tokens, tokens_end; /* the index included */
    size_t count_at, count;
    unsigned try_count;
    struct kallsyms *table;
};

static size_t aligned(const struct search *search, size_t offset)
{
    return (offset + search->alignment - 1) & ~(search->alignment - 1);
}

static uint32_t u32_at(const struct search *search, size_t offset)
{
    struct reader reader = reader_from(search->rodata, offset);

    return reader_u32_le(&reader);
}

/* A character that occurs in names is the token with its own number: `zero` is where "0" stands. */
static bool tokens_read(struct search *search, size_t zero)
{
    struct reader index;
    size_t at = zero;

    for (size_t i = '0'; i < ARRAY_SIZE(search->table->tokens); i++) {
        at += name_at(search->rodata, at).size + 1;
    }
    search->tokens_end = aligned(search, at) + 2 * ARRAY_SIZE(search->table->tokens);
    index = reader_from(search->rodata, aligned(search, at) + 2 * (size_t)'0');
    search->tokens = zero - reader_u16_le(&index);
    if (search->tokens >= zero) {
        return false;
    }
    index = reader_from(search->rodata, aligned(search, at));
    at = search->tokens;
    for (size_t i = 0; i < ARRAY_SIZE(search->table->tokens); i++) {
        reader_require(&index, reader_u16_le(&index) == at - search->tokens);
        search->table->tokens[i] = name_at(search->rodata, at);
        at += search->table->tokens[i].size + 1;
    }
    return !index.bad;
}

static struct view packed_name_read(struct reader *names)
{
    size_t length = reader_u8(names);

    if (length & 0x80) {
        length = (length & 0x7f) | (size_t)reader_u8(names) << 7;
    }
    reader_require(names, length > 0);
    return reader_view(names, length);
}

static bool names_walk(const struct search *search, size_t names_at, size_t markers_at)
{
    struct reader all = reader_from(search->rodata, names_at);
    struct reader markers = reader_from(search->rodata, markers_at);
    const size_t size = markers_at - names_at;
    struct reader names = reader_of(reader_view(&all, size));

    search->table->names = names;
    for (size_t i = 0; i < search->count && !names.bad; i++) {
        if (i % NAMES_PER_MARKER == 0) {
            reader_require(&names, reader_u32_le(&markers) == size - names.left);
        }
        (void)packed_name_read(&names);
    }
    return !names.bad && names.left < search->alignment;
}

/* Where the markers of so many names would be, if the first two and the last agree; else 0. */
static size_t markers_place(const struct search *search, size_t names_at, bool has_order)
{
    const size_t size = (search->count + NAMES_PER_MARKER - 1) / NAMES_PER_MARKER * 4;
    const size_t behind =
        aligned(search, size) + (has_order ? aligned(search, ORDER_ENTRY_SIZE * search->count) : 0);
    const size_t at = search->tokens - behind;
    size_t last;

    if (names_at + behind >= search->tokens || u32_at(search, at) != 0 ||
        u32_at(search, at + 4) < 2 * NAMES_PER_MARKER) {
        return 0;
    }
    last = names_at + u32_at(search, at + size - 4);
    return last > names_at && last < at && at - last <= MARKER_DISTANCE_MAX ? at : 0;
}

/* Any number before the tokens may be the count. */
static bool names_find(struct search *search)
{
    for (size_t names_at = search->tokens & ~(search->alignment - 1);
         names_at > 0 && search->try_count < TRY_COUNT_MAX; names_at -= search->alignment) {
        search->count_at = names_at - search->alignment;
        search->count = u32_at(search, search->count_at);
        if (search->count <= NAMES_PER_MARKER || search->count > KALLSYMS_COUNT_MAX) {
            continue;
        }
        for (int has_order = 0; has_order <= 1; has_order++) {
            const size_t markers_at = markers_place(search, names_at, has_order);

            if (markers_at && names_walk(search, names_at, markers_at)) {
                return true;
            }
            search->try_count += markers_at != 0;
        }
    }
    return false;
}

static bool offsets_take(const struct search *search, size_t at)
{
    struct kallsyms *table = search->table;
    const size_t size = 4 * search->count;
    struct reader offsets = reader_from(search->rodata, at);
    struct reader base = reader_from(search->rodata, aligned(search, at + size));

    table->offsets = reader_of(reader_view(&offsets, size));
    if (reader_u64_le(&base) == search->text_begin) {
        table->base = search->text_begin;
        table->encoding = (int32_t)u32_at(search, at + size - 4) < 0 ? KALLSYMS_PER_CPU_ABSOLUTE
                                                                     : KALLSYMS_FROM_BASE;
        return !offsets.bad;
    }
    table->base = search->address + at;
    table->encoding = KALLSYMS_FROM_ITSELF;
    return !offsets.bad && table->base + kernel_address(u32_at(search, at)) == search->text_begin;
}

static bool offsets_find(const struct search *search)
{
    const size_t before = aligned(search, 4 * search->count) + sizeof(uint64_t);

    return offsets_take(search, search->tokens_end) ||
           (search->count_at >= before && offsets_take(search, search->count_at - before));
}

bool kallsyms_parse(const struct vmlinux_section *rodata, uint64_t text_begin,
                    struct kallsyms *ret_table)
{
    static const char digits[] = {'0', 0, '1', 0, '2', 0, '3', 0, '4', 0,
                                  '5', 0, '6', 0, '7', 0, '8', 0, '9', 0};
    struct search search = {rodata->content, rodata->range.begin, text_begin, .table = ret_table};

    for (size_t at = 0; at < search.rodata.size && search.try_count < TRY_COUNT_MAX;
         at += sizeof digits, search.try_count++) {
        const uint8_t *found =
            memmem(search.rodata.data + at, search.rodata.size - at, digits, sizeof digits);

        if (!found) {
            return false;
        }
        at = (size_t)(found - search.rodata.data);
        for (search.alignment = 8; search.alignment >= 4; search.alignment /= 2) {
            if (tokens_read(&search, at) && names_find(&search) && offsets_find(&search)) {
                return true;
            }
        }
    }
    return false;
}

static uint64_t address_read(struct kallsyms *table)
{
    const uint32_t offset = reader_u32_le(&table->offsets);

    switch (table->encoding) {
    case KALLSYMS_PER_CPU_ABSOLUTE:
        return (int32_t)offset >= 0 ? offset : table->base + (uint32_t)~offset;
    case KALLSYMS_FROM_ITSELF:
        table->base += 4;
        return table->base - 4 + kernel_address(offset);
    case KALLSYMS_FROM_BASE:
        break;
    }
    return table->base + offset;
}

bool kallsyms_next(struct kallsyms *table, struct kallsyms_symbol *ret_symbol)
{
    const struct view packed = packed_name_read(&table->names);
    size_t size = 0;

    ret_symbol->address = address_read(table);
    ret_symbol->text[0] = '?';
    for (size_t i = 0; i < packed.size && size < sizeof ret_symbol->text; i++) {
        const struct view token = table->tokens[packed.data[i]];

        for (size_t k = 0; k < token.size && size < sizeof ret_symbol->text; k++) {
            const uint8_t character = token.data[k];

            ret_symbol->text[size++] = character > ' ' && character <= '~' ? character : '?';
        }
    }
    ret_symbol->type = (char)ret_symbol->text[0];
    ret_symbol->name = (struct view){ret_symbol->text + 1, size ? size - 1 : 0};
    return !table->offsets.bad && !table->names.bad;
}

/* Sites, relocations and pages of a profile: one normalisation for its maker and for the scanner.
 */
#include "lib/profile/profile_format.h"

/* --- sites --- */

size_t kernel_site_count(const struct kernel_profile *profile)
{
    return profile->parts[KERNEL_PART_SITES].size / SITE_RECORD_SIZE;
}

struct kernel_site kernel_site_get(const struct kernel_profile *profile, size_t index)
{
    const struct view table = profile->parts[KERNEL_PART_SITES];
    const size_t at = index * SITE_RECORD_SIZE;
    const uint32_t about = field_at(table, at + 4), detail = field_at(table, at + 6);
    struct kernel_site site = {.address = kernel_address(field_at(table, at)),
                               .kind = about >> 24,
                               .length = about >> 16 & 0xff};
    struct reader record;

    if (site.kind != SITE_ALTERNATIVE) {
        site.target = kernel_address(detail);
        return site;
    }
    record = reader_from(profile->parts[KERNEL_PART_ALTERNATIVES], detail);
    site.target = kernel_address(reader_u32(&record));
    site.replacement = reader_view(&record, reader_u8(&record));
    site.original = reader_view(&record, site.length);
    return site;
}

size_t kernel_site_from(const struct kernel_profile *profile, uint64_t address)
{
    return address < KERNEL_MAP ? 0
                                : records_search(profile->parts[KERNEL_PART_SITES],
                                                 SITE_RECORD_SIZE, 4, (uint32_t)address);
}

/* --- relocations --- */

static void field_add(uint8_t *field, size_t size, uint64_t addend)
{
    unsigned carry = 0;

    for (size_t i = 0; i < size; i++, addend >>= 8, carry >>= 8) {
        carry += field[i] + (unsigned)(addend & 0xff);
        field[i] = (uint8_t)carry;
    }
}

void kernel_relocate(const struct kernel_profile *profile, uint64_t address, uint64_t slide,
                     uint8_t *bytes, size_t size)
{
    const struct view table = profile->parts[KERNEL_PART_RELOCATIONS];
    const uint64_t skipped = address > profile->text.begin ? address - profile->text.begin : 0;
    const size_t count = slide ? table.size / RELOCATION_RECORD_SIZE : 0;

    for (size_t i = records_search(table, RELOCATION_RECORD_SIZE, 4, skipped << 2); i < count;
         i++) {
        const uint32_t record = field_at(table, i * RELOCATION_RECORD_SIZE);
        const uint64_t at = profile->text.begin + (record >> 2) - address;
        const size_t field_size = (record & 3) == RELOCATION_64 ? 8 : 4;

        if (at >= size) {
            return;
        }
        if (field_size <= size - at) {
            field_add(bytes + at, field_size,
                      (record & 3) == RELOCATION_32_INVERSE ? -slide : slide);
        }
    }
}

/* --- pages --- */

static size_t pages_in(struct kernel_range range)
{
    return (range.end - range.begin + KERNEL_PAGE_SIZE - 1) / KERNEL_PAGE_SIZE;
}

size_t kernel_page_count(const struct kernel_profile *profile)
{
    return pages_in(profile->text) + pages_in(profile->rodata);
}

uint64_t kernel_page_address(const struct kernel_profile *profile, size_t index)
{
    const size_t text_count = pages_in(profile->text);

    return index < text_count ? profile->text.begin + index * KERNEL_PAGE_SIZE
                              : profile->rodata.begin + (index - text_count) * KERNEL_PAGE_SIZE;
}

static void page_blank(struct kernel_window *window, uint64_t page, uint64_t begin, uint64_t end)
{
    begin = begin > page ? begin : page;
    end = end < page + KERNEL_PAGE_SIZE ? end : page + KERNEL_PAGE_SIZE;
    if (begin < end) {
        memset(window->bytes + KERNEL_PAGE_MARGIN + (begin - page), 0, end - begin);
    }
}

void kernel_page_normalize(const struct kernel_profile *profile, size_t index, uint64_t slide,
                           struct kernel_window *window)
{
    const uint64_t page = kernel_page_address(profile, index);
    const size_t count = kernel_site_count(profile);

    kernel_relocate(profile, page - KERNEL_PAGE_MARGIN, -slide, window->bytes,
                    sizeof window->bytes);
    for (size_t i = kernel_site_from(profile, page - KERNEL_SITE_LENGTH_MAX); i < count; i++) {
        const struct kernel_site site = kernel_site_get(profile, i);

        if (site.address >= page + KERNEL_PAGE_SIZE) {
            break;
        }
        page_blank(window, page, site.address, site.address + site.length);
    }
    page_blank(window, page, profile->text.end, profile->rodata.begin);
    page_blank(window, page, profile->sealed.begin, profile->sealed.end);
    page_blank(window, page, profile->rodata.end, UINT64_MAX);
}

bool kernel_page_matches(const struct kernel_profile *profile, size_t index,
                         const struct kernel_window *window)
{
    const struct digest digest =
        sha256((struct view){window->bytes + KERNEL_PAGE_MARGIN, KERNEL_PAGE_SIZE});
    struct reader record = reader_from(profile->parts[KERNEL_PART_PAGES], index * PAGE_RECORD_SIZE);

    return view_equal(reader_view(&record, SHA256_SIZE), digest_view(&digest));
}

/* --- which symbol of a page was changed --- */

static uint16_t checksum(const uint8_t *bytes, size_t size)
{
    const uint64_t odd = UINT64_C(0x9e3779b97f4a7c15);
    uint64_t sum = 0, word;

    for (; size >= sizeof word; bytes += sizeof word, size -= sizeof word) {
        memcpy(&word, bytes, sizeof word);
        sum = (sum ^ sum >> 32 ^ le64toh(word)) * odd;
    }
    for (; size > 0; bytes++, size--) {
        sum = (sum ^ sum >> 32 ^ *bytes) * odd;
    }
    return (uint16_t)((sum ^ sum >> 32) * odd >> 48);
}

void page_pieces_visit(const struct kernel_profile *profile, size_t index,
                       const struct kernel_window *window,
                       void (*visit)(void *argument, const struct page_piece *piece),
                       void *argument)
{
    const struct view symbols = profile->parts[KERNEL_PART_SYMBOLS];
    const uint64_t page = kernel_page_address(profile, index), page_end = page + KERNEL_PAGE_SIZE;
    size_t next = records_search(symbols, SYMBOL_RECORD_SIZE, 4, (uint32_t)page);
    struct page_piece piece = {.address = page, .is_head = true};

    while (piece.address < page_end) {
        uint64_t end = kernel_address(field_at(symbols, next * SYMBOL_RECORD_SIZE));

        if (end < piece.address + !piece.is_head || end > page_end) {
            end = page_end;
        }
        piece.checksum = checksum(window->bytes + KERNEL_PAGE_MARGIN + (piece.address - page),
                                  end - piece.address);
        visit(argument, &piece);
        piece = (struct page_piece){.address = end, .symbol = next++};
    }
}

struct changes {
    const struct kernel_profile *profile;
    size_t page, count, count_max;
    uint64_t *addresses;
};

static void piece_compare(void *argument, const struct page_piece *piece)
{
    struct changes *changes = argument;
    const struct view *parts = changes->profile->parts;
    struct reader stored =
        piece->is_head
            ? reader_from(parts[KERNEL_PART_PAGES], changes->page * PAGE_RECORD_SIZE + SHA256_SIZE)
            : reader_from(parts[KERNEL_PART_SYMBOLS],
                          piece->symbol * SYMBOL_RECORD_SIZE + SYMBOL_CHECKSUM_OFFSET);

    if (reader_u16(&stored) != piece->checksum && changes->count < changes->count_max) {
        changes->addresses[changes->count++] = piece->address;
    }
}

size_t kernel_page_changes(const struct kernel_profile *profile, size_t index,
                           const struct kernel_window *window, uint64_t *ret_addresses,
                           size_t count_max)
{
    struct changes changes = {profile, index, 0, count_max, NULL};

    changes.addresses = ret_addresses;
    page_pieces_visit(profile, index, window, piece_compare, &changes);
    return changes.count;
}

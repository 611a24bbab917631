#include "lib/policy/elf_links.h"

#include <elf.h>
#include <stddef.h>
#include <string.h>

struct segment {
    uint32_t type;
    uint64_t offset, address, size;
};

bool elf_has_magic(struct view head)
{
    return view_begins_with(head, ELFMAG "\2\1"); /* ELFCLASS64, ELFDATA2LSB */
}

/* The reader is bad if the offset lies beyond the file. */
static struct reader reader_at(struct view file, uint64_t offset)
{
    struct reader reader = reader_of(file);

    (void)reader_view(&reader, offset);
    return reader;
}

static struct segment segment_read(struct reader *table)
{
    struct segment segment = {.type = reader_u32_le(table)};

    (void)reader_u32_le(table); /* p_flags */
    segment.offset = reader_u64_le(table);
    segment.address = reader_u64_le(table);
    (void)reader_u64_le(table); /* p_paddr */
    segment.size = reader_u64_le(table);
    (void)reader_view(table, 2 * sizeof(uint64_t)); /* p_memsz, p_align */
    return segment;
}

static enum status segments_find(struct view file, struct view *ret_table)
{
    struct reader machine = reader_at(file, offsetof(Elf64_Ehdr, e_machine));
    struct reader offset = reader_at(file, offsetof(Elf64_Ehdr, e_phoff));
    struct reader sizes = reader_at(file, offsetof(Elf64_Ehdr, e_phentsize));
    struct reader table = reader_at(file, reader_u64_le(&offset));

    reader_require(&table, elf_has_magic(file) && reader_u16_le(&machine) == EM_X86_64 &&
                               reader_u16_le(&sizes) == sizeof(Elf64_Phdr));
    *ret_table = reader_view(&table, reader_u16_le(&sizes) * sizeof(Elf64_Phdr));
    return table.bad || sizes.bad ? STATUS_MALFORMED : STATUS_OK;
}

/* What the first segment of this type has in the file; empty if there is none. */
static enum status segment_find(struct view file, struct view segments, uint32_t type,
                                struct view *ret_content)
{
    *ret_content = (struct view){0};
    for (struct reader table = reader_of(segments); table.left > 0;) {
        const struct segment segment = segment_read(&table);

        if (segment.type == type) {
            struct reader reader = reader_at(file, segment.offset);

            *ret_content = reader_view(&reader, segment.size);
            return reader.bad ? STATUS_MALFORMED : STATUS_OK;
        }
    }
    return STATUS_OK;
}

/* The file from the dynamic string table on; empty if it has none. */
static struct view strings_find(struct view file, struct view segments, struct view dynamic)
{
    uint64_t address = 0;

    for (struct reader entries = reader_of(dynamic); entries.left >= sizeof(Elf64_Dyn);) {
        const uint64_t tag = reader_u64_le(&entries), value = reader_u64_le(&entries);

        if (tag == DT_STRTAB) {
            address = value;
            break;
        }
    }
    for (struct reader table = reader_of(segments); address != 0 && table.left > 0;) {
        const struct segment segment = segment_read(&table);

        if (segment.type == PT_LOAD && address - segment.address < segment.size) {
            struct reader reader = reader_at(file, segment.offset + (address - segment.address));

            return reader_rest(&reader);
        }
    }
    return (struct view){0};
}

static enum status string_at(struct view strings, uint64_t offset, struct view *ret_string)
{
    struct reader reader = reader_at(strings, offset);
    const struct view rest = reader_rest(&reader);
    const size_t size_max = rest.size <= ELF_NAME_SIZE_MAX ? rest.size : ELF_NAME_SIZE_MAX + 1;
    const uint8_t *end = size_max > 0 ? memchr(rest.data, 0, size_max) : NULL;

    if (!end) {
        return STATUS_MALFORMED;
    }
    *ret_string = (struct view){rest.data, (size_t)(end - rest.data)};
    return STATUS_OK;
}

static enum status needed_add(struct elf_links *links, struct view strings, uint64_t offset)
{
    struct view name;

    TRY(string_at(strings, offset, &name));
    if (name.size == 0 || links->needed_count == ELF_NEEDED_COUNT_MAX) {
        return STATUS_MALFORMED;
    }
    links->needed[links->needed_count++] = name;
    return STATUS_OK;
}

enum status elf_links_parse(struct view file, struct elf_links *ret_links)
{
    struct elf_links links = {0};
    struct view segments, loader, dynamic, strings;

    TRY(segments_find(file, &segments));
    TRY(segment_find(file, segments, PT_INTERP, &loader));
    TRY(segment_find(file, segments, PT_DYNAMIC, &dynamic));
    if (loader.size > 0) {
        TRY(needed_add(&links, loader, 0));
    }
    strings = strings_find(file, segments, dynamic);
    for (struct reader entries = reader_of(dynamic); entries.left >= sizeof(Elf64_Dyn);) {
        const uint64_t tag = reader_u64_le(&entries), value = reader_u64_le(&entries);

        if (tag == DT_NULL) {
            break;
        }
        if (tag == DT_NEEDED) {
            TRY(needed_add(&links, strings, value));
        } else if (tag == DT_SONAME) {
            TRY(string_at(strings, value, &links.soname));
        } else if (tag == DT_RUNPATH || (tag == DT_RPATH && links.search_path.size == 0)) {
            TRY(string_at(strings, value, &links.search_path));
        }
    }
    *ret_links = links;
    return STATUS_OK;
}

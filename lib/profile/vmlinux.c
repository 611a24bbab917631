#include "lib/profile/vmlinux.h"

#include <elf.h>

/* What the file's header says of a table. */
struct elf_table {
    uint64_t offset;
    size_t entry_size, count;
};

struct elf_section {
    uint32_t name, type;
    uint64_t address, size;
    struct view content;
};

struct reading {
    struct view file;
    uint64_t end; /* of all that was asked for */
    bool bad;
};

static struct view file_part(struct reading *reading, uint64_t offset, uint64_t size)
{
    struct reader reader = reader_of(reading->file);
    struct view part;

    (void)reader_view(&reader, offset);
    part = reader_view(&reader, size);
    reading->bad |= reader.bad;
    if (!reader.bad && offset + size > reading->end) {
        reading->end = offset + size;
    }
    return part;
}

static struct reader entry_at(struct reading *reading, const struct elf_table *table, size_t index)
{
    return reader_from(file_part(reading, table->offset, table->count * table->entry_size),
                       index * table->entry_size);
}

static struct elf_section section_read(struct reading *reading, const struct elf_table *table,
                                       size_t index)
{
    struct reader entry = entry_at(reading, table, index);
    struct elf_section section = {.name = reader_u32_le(&entry)};
    uint64_t offset;

    section.type = reader_u32_le(&entry);
    (void)reader_u64_le(&entry); /* flags */
    section.address = reader_u64_le(&entry);
    offset = reader_u64_le(&entry);
    section.size = reader_u64_le(&entry);
    if (section.type != SHT_NOBITS) {
        section.content = file_part(reading, offset, section.size);
    }
    reading->bad |= entry.bad || section.size > UINT64_MAX - section.address;
    return section;
}

static void sections_read(struct reading *reading, const struct elf_table *table,
                          size_t names_index, struct vmlinux *vmlinux)
{
    const struct view names = section_read(reading, table, names_index).content;

    for (size_t i = 0; i < table->count && !reading->bad; i++) {
        const struct elf_section section = section_read(reading, table, i);

        if (section.address >= KERNEL_MAP) {
            vmlinux->sections[vmlinux->section_count++] = (struct vmlinux_section){
                name_at(names, section.name),
                {section.address, section.address + section.size},
                section.content,
            };
        }
    }
}

static void segments_read(struct reading *reading, const struct elf_table *table,
                          struct vmlinux *vmlinux)
{
    for (size_t i = 0; i < table->count; i++) {
        struct reader entry = entry_at(reading, table, i);
        const uint32_t type = reader_u32_le(&entry);
        uint64_t offset, address, size;

        (void)reader_u32_le(&entry); /* flags */
        offset = reader_u64_le(&entry);
        address = reader_u64_le(&entry);
        (void)reader_u64_le(&entry); /* physical address */
        size = reader_u64_le(&entry);
        reading->bad |= entry.bad || size > UINT64_MAX - address;
        if (type == PT_LOAD && address >= KERNEL_MAP) {
            vmlinux->segments[vmlinux->segment_count++] = (struct vmlinux_section){
                .range = {address, address + size}, .content = file_part(reading, offset, size)};
        }
    }
}

/* Each list follows a zero: 64 bits, inverse ones (until 6.14), 32 bits. A kernel that cannot move
 * has none. */
static bool relocations_read(struct reader reader, struct vmlinux *vmlinux)
{
    struct view lists[RELOCATION_KIND_COUNT] = {{0}};
    size_t count = 0;

    while (reader.left > 0 && !reader.bad) {
        if (reader_u32_le(&reader) != 0) {
            reader_require(&reader, count > 0);
            lists[count ? count - 1 : 0].size += 4;
        } else if (count < ARRAY_SIZE(lists)) {
            lists[count++].data = reader.at;
        } else {
            return false;
        }
    }
    vmlinux->relocations[RELOCATION_64] = lists[0];
    vmlinux->relocations[RELOCATION_32_INVERSE] = count == 3 ? lists[1] : (struct view){0};
    vmlinux->relocations[RELOCATION_32] = lists[count == 3 ? 2 : 1];
    return !reader.bad && count != 1;
}

enum status vmlinux_parse(struct view file, struct vmlinux *ret_vmlinux,
                          struct refusal *ret_refusal)
{
    static const char identity[] = {ELFMAG0, ELFMAG1, ELFMAG2, ELFMAG3, ELFCLASS64, ELFDATA2LSB, 0};
    struct reader header = reader_from(file, offsetof(Elf64_Ehdr, e_machine));
    struct reading reading = {.file = file};
    struct elf_table segments, sections;
    size_t names_index;

    if (!view_begins_with(file, identity) || reader_u16_le(&header) != EM_X86_64) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "it is no kernel for x86-64");
    }
    header = reader_from(file, offsetof(Elf64_Ehdr, e_phoff));
    segments.offset = reader_u64_le(&header);
    sections.offset = reader_u64_le(&header);
    header = reader_from(file, offsetof(Elf64_Ehdr, e_phentsize));
    segments.entry_size = reader_u16_le(&header);
    segments.count = reader_u16_le(&header);
    sections.entry_size = reader_u16_le(&header);
    sections.count = reader_u16_le(&header);
    names_index = reader_u16_le(&header);
    *ret_vmlinux = (struct vmlinux){.section_count = 0};
    reading.bad = header.bad || segments.count > VMLINUX_SEGMENT_COUNT_MAX ||
                  sections.count > VMLINUX_SECTION_COUNT_MAX;
    if (!reading.bad) {
        segments_read(&reading, &segments, ret_vmlinux);
        sections_read(&reading, &sections, names_index, ret_vmlinux);
    }
    if (reading.bad) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "its ELF headers are damaged");
    }
    return reading.end == file.size || relocations_read(reader_from(file, reading.end), ret_vmlinux)
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_MALFORMED, "its relocations have an unknown form");
}

struct vmlinux_section vmlinux_section(const struct vmlinux *vmlinux, const char *name)
{
    for (size_t i = 0; i < vmlinux->section_count; i++) {
        if (view_equal(vmlinux->sections[i].name, view_string(name))) {
            return vmlinux->sections[i];
        }
    }
    return (struct vmlinux_section){.name = {0}};
}

struct reader vmlinux_at(const struct vmlinux *vmlinux, uint64_t address)
{
    for (size_t i = 0; i < vmlinux->segment_count; i++) {
        const struct vmlinux_section *segment = &vmlinux->segments[i];

        if (kernel_range_has(segment->range, address)) {
            return reader_from(segment->content, address - segment->range.begin);
        }
    }
    return (struct reader){.bad = true};
}

struct view vmlinux_range(const struct vmlinux *vmlinux, struct kernel_range range)
{
    struct reader reader = vmlinux_at(vmlinux, range.begin);

    return reader_view(&reader, range.end - range.begin);
}

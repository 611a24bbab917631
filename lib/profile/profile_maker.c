#include "lib/profile/profile_maker.h"

#include "lib/profile/btf.h"
#include "lib/profile/bzimage.h"
#include "lib/profile/kallsyms.h"
#include "lib/profile/patch_sites.h"

#include <elf.h>
#include <string.h>

enum { PART_SIZE_MAX = 16 << 20, EXPORT_SIZE = 12 }; /* bytes */

struct making {
    struct vmlinux vmlinux;
    struct kernel_profile profile; /* its parts are those that are finished */
    struct writer parts[KERNEL_PART_COUNT];
    struct refusal *refusal;
};

static void making_free(struct making *making)
{
    for (size_t i = 0; i < KERNEL_PART_COUNT; i++) {
        writer_free(&making->parts[i]);
    }
}
DEFINE_OWN_VALUE(making, making_free)

static enum status part_finish(struct making *making, enum kernel_part part)
{
    const struct writer *writer = &making->parts[part];

    making->profile.parts[part] = (struct view){writer->data, writer->size};
    return writer->status;
}

static enum status part_sort(struct making *making, enum kernel_part part, size_t record_size,
                             size_t key_size)
{
    records_sort(&making->parts[part], record_size, key_size);
    return part_finish(making, part);
}

static uint64_t symbol_or(const struct making *making, const char *name, uint64_t otherwise)
{
    uint64_t address;

    return kernel_symbol_address(&making->profile, name, &address) ? address : otherwise;
}

/* --- symbols --- */

static void index_add(struct writer *index, struct view name, uint64_t address)
{
    record_write(index, INDEX_RECORD_SIZE, name_key(NAME_KEY_EMPTY, name), fields_pair(address, 0));
}

/* What modules may use has a name even in a kernel that names no other variable. */
static void exports_add(struct making *making, const char *section_name)
{
    const struct vmlinux_section table = vmlinux_section(&making->vmlinux, section_name);
    struct writer *index = &making->parts[KERNEL_PART_SYMBOL_INDEX];

    for (size_t at = 0; at < table.content.size && index->status == STATUS_OK; at += EXPORT_SIZE) {
        struct reader entry = reader_from(table.content, at);
        const uint64_t address = relative_read(&entry, table.range.begin + at);
        struct reader name =
            vmlinux_at(&making->vmlinux, relative_read(&entry, table.range.begin + at + 4));

        index_add(index, name_at(reader_rest(&name), 0), address);
    }
}

/* Of the names of one address the kernel has the most telling one first, but for system calls. */
static void name_add(struct making *making, const struct kallsyms_symbol *symbol, uint64_t *last)
{
    struct writer *symbols = &making->parts[KERNEL_PART_SYMBOLS],
                  *names = &making->parts[KERNEL_PART_SYMBOL_NAMES];

    if (symbol->address == *last && symbols->status == STATUS_OK &&
        view_begins_with(symbol->name, "__x64_sys_")) {
        symbols->size -= SYMBOL_RECORD_SIZE;
    } else if (symbol->address <= *last) {
        return;
    }
    record_write(symbols, SYMBOL_RECORD_SIZE, fields_pair(symbol->address, names->size), 0);
    writer_view(names, symbol->name);
    writer_u8(names, 0);
    *last = symbol->address;
}

static enum status symbols_make(struct making *making, struct kallsyms *table)
{
    OWN(writer) struct writer locals = writer_new(PART_SIZE_MAX);
    struct writer *index = &making->parts[KERNEL_PART_SYMBOL_INDEX];
    uint64_t last = 0;
    struct kallsyms_symbol symbol;
    bool has_variables = false;

    while (kallsyms_next(table, &symbol) && index->status == STATUS_OK) {
        /* The padding before each function would be a third of all. */
        if (view_begins_with(symbol.name, "__pfx_")) {
            continue;
        }
        has_variables |= symbol.type == 'b';
        index_add(symbol.type >= 'a' ? &locals : index, symbol.name, symbol.address);
        if (symbol.address >= KERNEL_MAP && symbol.address < making->profile.image_end) {
            name_add(making, &symbol, &last);
        }
    }
    if (!has_variables) {
        making->profile.gaps |= 1u << KERNEL_GAP_DATA_SYMBOLS;
        exports_add(making, "__ksymtab");
        exports_add(making, "__ksymtab_gpl");
    }
    TRY(locals.status);
    writer_view(index, (struct view){locals.data, locals.size});
    TRY(part_finish(making, KERNEL_PART_SYMBOLS));
    TRY(part_finish(making, KERNEL_PART_SYMBOL_NAMES));
    return part_sort(making, KERNEL_PART_SYMBOL_INDEX, INDEX_RECORD_SIZE, sizeof(uint64_t));
}

/* --- addresses --- */

/* The constants end with the last section before the variables: the kernel gives away what lies
 * between. */
static void sections_measure(struct making *making)
{
    const struct vmlinux *vmlinux = &making->vmlinux;
    const uint64_t data = vmlinux_section(vmlinux, ".data").range.begin;
    const uint64_t bss_end = vmlinux_section(vmlinux, ".bss").range.end;
    const uint64_t brk_end = vmlinux_section(vmlinux, ".brk").range.end;
    struct kernel_profile *profile = &making->profile;

    profile->text = vmlinux_section(vmlinux, ".text").range;
    profile->rodata = vmlinux_section(vmlinux, ".rodata").range;
    profile->image_end = brk_end > bss_end ? brk_end : bss_end;
    for (size_t i = 0; i < vmlinux->section_count; i++) {
        const struct vmlinux_section *section = &vmlinux->sections[i];

        if (section->content.size > 0 && section->range.end > profile->rodata.end &&
            section->range.end <= data) {
            profile->rodata.end = section->range.end;
        }
    }
}

static void banner_find(struct making *making)
{
    struct kernel_profile *profile = &making->profile;
    const struct view rodata = vmlinux_range(&making->vmlinux, profile->rodata);

    if (!kernel_symbol_address(profile, "linux_banner", &profile->banner_address) && rodata.size) {
        const uint8_t *found = memmem(rodata.data, rodata.size, KERNEL_BANNER_BEGINNING,
                                      strlen(KERNEL_BANNER_BEGINNING));

        profile->banner_address = found ? profile->rodata.begin + (size_t)(found - rodata.data) : 0;
    }
    profile->banner = name_at(rodata, profile->banner_address - profile->rodata.begin);
}

/* Where only the bounds of sections have symbols, the last table in it ends it. */
static void sealed_find(struct making *making)
{
    struct kernel_profile *profile = &making->profile;

    profile->sealed.begin = symbol_or(making, "__start_ro_after_init", 0);
    profile->sealed.end = symbol_or(making, "__end_ro_after_init",
                                    symbol_or(making, "__stop_static_call_tramp_key", 0));
    if (profile->sealed.begin == 0 || profile->sealed.end == 0) {
        profile->sealed = (struct kernel_range){profile->rodata.begin, profile->rodata.begin};
        profile->gaps |= 1u << KERNEL_GAP_PATCHES;
    }
}

static enum status layout_make(struct making *making)
{
    const struct vmlinux_section rodata = vmlinux_section(&making->vmlinux, ".rodata");
    struct kernel_profile *profile = &making->profile;
    struct kallsyms table;
    uint64_t text_end;

    sections_measure(making);
    if (!kallsyms_parse(&rodata, profile->text.begin, &table)) {
        return refuse(making->refusal, REFUSAL_MALFORMED,
                      "it has no table of its symbols (CONFIG_KALLSYMS) in a known form");
    }
    TRY(symbols_make(making, &table));
    text_end = symbol_or(making, "_etext", profile->text.end);
    profile->text.end = text_end < profile->text.end ? text_end : profile->text.end;
    banner_find(making);
    sealed_find(making);
    return kernel_layout_holds(profile) && vmlinux_range(&making->vmlinux, profile->text).size &&
                   view_begins_with(profile->banner, KERNEL_BANNER_BEGINNING)
               ? STATUS_OK
               : refuse(making->refusal, REFUSAL_MALFORMED,
                        "its text and constants do not lie as those of Linux do");
}

/* --- the other tables --- */

static enum status types_make(struct making *making)
{
    const enum status status =
        btf_parse(vmlinux_section(&making->vmlinux, ".BTF").content,
                  &making->parts[KERNEL_PART_MEMBERS], &making->parts[KERNEL_PART_ENUMERATORS]);

    if (status != STATUS_OK) {
        making->profile.gaps |= 1u << KERNEL_GAP_TYPES;
        return status == STATUS_NO_MEMORY ? status : STATUS_OK;
    }
    TRY(part_sort(making, KERNEL_PART_MEMBERS, MEMBER_RECORD_SIZE, sizeof(uint64_t)));
    return part_sort(making, KERNEL_PART_ENUMERATORS, ENUMERATOR_RECORD_SIZE, sizeof(uint64_t));
}

static enum status relocations_make(struct making *making)
{
    const struct kernel_profile *profile = &making->profile;
    const struct kernel_range replacements =
        vmlinux_section(&making->vmlinux, ".altinstr_replacement").range;

    for (unsigned kind = 0; kind < RELOCATION_KIND_COUNT; kind++) {
        struct reader list = reader_of(making->vmlinux.relocations[kind]);

        while (list.left > 0 && !list.bad) {
            const uint64_t address = kernel_address(reader_u32_le(&list));

            if (kernel_range_has((struct kernel_range){profile->text.begin, profile->image_end},
                                 address) &&
                (address < profile->rodata.end || kernel_range_has(replacements, address))) {
                writer_u32(&making->parts[KERNEL_PART_RELOCATIONS],
                           (uint32_t)(address - profile->text.begin) << 2 | kind);
            }
        }
    }
    return part_sort(making, KERNEL_PART_RELOCATIONS, RELOCATION_RECORD_SIZE, sizeof(uint32_t));
}

static enum status sites_make(struct making *making)
{
    if (!patch_sites_list(&making->vmlinux, &making->profile, &making->parts[KERNEL_PART_SITES],
                          &making->parts[KERNEL_PART_ALTERNATIVES])) {
        making->profile.gaps |= 1u << KERNEL_GAP_PATCHES;
    }
    TRY(part_finish(making, KERNEL_PART_ALTERNATIVES));
    return part_sort(making, KERNEL_PART_SITES, SITE_RECORD_SIZE, sizeof(uint32_t));
}

static void piece_note(void *argument, const struct page_piece *piece)
{
    struct writer *parts = argument;

    if (piece->is_head) {
        writer_u16(&parts[KERNEL_PART_PAGES], piece->checksum);
    } else {
        uint8_t *field = parts[KERNEL_PART_SYMBOLS].data + piece->symbol * SYMBOL_RECORD_SIZE +
                         SYMBOL_CHECKSUM_OFFSET;

        field[0] = (uint8_t)(piece->checksum >> 8);
        field[1] = (uint8_t)piece->checksum;
    }
}

static enum status pages_make(struct making *making)
{
    const struct kernel_profile *profile = &making->profile;

    for (size_t i = 0; i < kernel_page_count(profile); i++) {
        struct reader file = vmlinux_at(&making->vmlinux, kernel_page_address(profile, i));
        struct kernel_window window = {{0}};
        struct digest digest;

        reader_copy(&file, window.bytes + KERNEL_PAGE_MARGIN,
                    file.left < KERNEL_PAGE_SIZE ? file.left : KERNEL_PAGE_SIZE);
        kernel_page_normalize(profile, i, 0, &window);
        digest = sha256((struct view){window.bytes + KERNEL_PAGE_MARGIN, KERNEL_PAGE_SIZE});
        writer_view(&making->parts[KERNEL_PART_PAGES], digest_view(&digest));
        page_pieces_visit(profile, i, &window, piece_note, making->parts);
    }
    return part_finish(making, KERNEL_PART_PAGES);
}

/* --- the file --- */

static void kernel_write(struct writer *file, const struct kernel_profile *profile)
{
    const uint64_t numbers[] = {
        profile->banner_address, profile->text.begin, profile->text.end,
        profile->rodata.begin,   profile->rodata.end, profile->sealed.begin,
        profile->sealed.end,     profile->image_end,  profile->gaps,
    };
    size_t size = 2 + profile->banner.size + 4 * ARRAY_SIZE(numbers);

    for (size_t i = 0; i < KERNEL_PART_COUNT; i++) {
        size += 4 + profile->parts[i].size;
    }
    writer_u32(file, (uint32_t)size);
    writer_sized16(file, profile->banner);
    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++) {
        writer_u32(file, (uint32_t)numbers[i]);
    }
    for (size_t i = 0; i < KERNEL_PART_COUNT; i++) {
        writer_sized32(file, profile->parts[i]);
    }
}

enum status kernel_profiles_build(const struct kernel_profiles *profiles, struct bytes *ret_file)
{
    OWN(writer) struct writer file = writer_new(KERNEL_PROFILES_SIZE_MAX);

    ASSERT(profiles->count > 0 && profiles->count <= KERNEL_PROFILES_COUNT_MAX);
    writer_view(&file, view_string(PROFILE_MAGIC));
    writer_u32(&file, PROFILE_VERSION);
    writer_u32(&file, (uint32_t)profiles->count);
    for (size_t i = 0; i < profiles->count; i++) {
        kernel_write(&file, &profiles->kernels[i]);
    }
    return writer_take(&file, ret_file);
}

static enum status make(struct view kernel, struct bytes *ret_file, struct refusal *refusal)
{
    OWN(making) struct making making = {.refusal = refusal};

    for (size_t i = 0; i < KERNEL_PART_COUNT; i++) {
        making.parts[i] = writer_new(PART_SIZE_MAX);
    }
    TRY(vmlinux_parse(kernel, &making.vmlinux, refusal));
    TRY(layout_make(&making));
    TRY(types_make(&making));
    TRY(relocations_make(&making));
    TRY(sites_make(&making));
    TRY(pages_make(&making));
    return kernel_profiles_build(&(struct kernel_profiles){1, {making.profile}}, ret_file);
}

enum status kernel_profile_make(struct view kernel, struct bytes *ret_file,
                                struct refusal *ret_refusal)
{
    OWN(bytes) struct bytes unpacked = {0};
    enum status status;

    if (!view_begins_with(kernel, ELFMAG)) {
        TRY(bzimage_unpack(kernel, VMLINUX_SIZE_MAX, &unpacked, ret_refusal));
        kernel = bytes_view(&unpacked);
    }
    status = make(kernel, ret_file, ret_refusal);
    return status == STATUS_TOO_LARGE
               ? refuse(ret_refusal, REFUSAL_TOO_LARGE, "its tables are larger than a profile's")
               : status;
}

/* The tables are those that arch/x86/kernel/{alternative,jump_label,static_call,ftrace}.c apply. */
#include "lib/profile/patch_sites.h"

#include <stdio.h>
#include <string.h>

enum {
    BRANCH_SIZE = 5,
    OPCODE_CS = 0x2e,
    OPCODE_TWO_BYTES = 0x0f, /* of a conditional jump, here */
    OPCODE_SHORT_JUMP = 0xeb,
    OPCODE_SHORT_NOP = 0x66,
    KEY_FLAG_MASK = 3,
};

struct listing {
    const struct vmlinux *vmlinux;
    const struct kernel_profile *profile;
    struct writer *sites, *alternatives;
    bool is_complete;
};

/* One entry of a table, and where it is linked. */
struct entry {
    struct reader fields;
    uint64_t address;
};

/* Tables also name code that is thrown away after the boot. */
static void site_add(struct listing *listing, uint64_t address, unsigned length,
                     enum kernel_site_kind kind, uint64_t detail)
{
    const struct kernel_range text = listing->profile->text;

    if (length > 0 && kernel_range_has(text, address) && length <= text.end - address) {
        const uint64_t rest = (uint64_t)kind << 40 | (uint64_t)length << 32 | (uint32_t)detail;

        record_write(listing->sites, SITE_RECORD_SIZE, fields_pair(address, rest >> 16),
                     rest << 48);
    }
}

static uint8_t byte_at(const struct listing *listing, uint64_t address)
{
    struct reader code = vmlinux_at(listing->vmlinux, address);

    return reader_u8(&code);
}

/* Of a call or jump with a distance of 32 bits. */
static unsigned branch_length(const struct listing *listing, uint64_t address)
{
    const unsigned prefix = byte_at(listing, address) == OPCODE_CS;

    return prefix + BRANCH_SIZE + (byte_at(listing, address + prefix) == OPCODE_TWO_BYTES);
}

/* --- one entry of each kind of table --- */

static void retpoline_add(struct listing *listing, struct entry entry)
{
    const uint64_t address = relative_read(&entry.fields, entry.address);
    const unsigned length = branch_length(listing, address);
    struct reader distance = vmlinux_at(listing->vmlinux, address + length - 4);

    site_add(listing, address, length, SITE_RETPOLINE, relative_read(&distance, address + length));
}

static void return_add(struct listing *listing, struct entry entry)
{
    const uint64_t address = relative_read(&entry.fields, entry.address);

    site_add(listing, address, branch_length(listing, address), SITE_RETURN, 0);
}

static void lock_add(struct listing *listing, struct entry entry)
{
    site_add(listing, relative_read(&entry.fields, entry.address), 1, SITE_LOCK, 0);
}

static void endbr_add(struct listing *listing, struct entry entry)
{
    site_add(listing, relative_read(&entry.fields, entry.address), 4, SITE_ENDBR, 0);
}

static void pointer_add(struct listing *listing, struct entry entry)
{
    site_add(listing, relative_read(&entry.fields, entry.address), 8, SITE_CONSTANT, 0);
}

static void mask_add(struct listing *listing, struct entry entry)
{
    site_add(listing, relative_read(&entry.fields, entry.address), 4, SITE_CONSTANT, 0);
}

static void shift_add(struct listing *listing, struct entry entry)
{
    site_add(listing, relative_read(&entry.fields, entry.address), 1, SITE_CONSTANT, 0);
}

static void paravirt_add(struct listing *listing, struct entry entry)
{
    const uint64_t address = reader_u64_le(&entry.fields);

    (void)reader_u8(&entry.fields); /* which operation */
    listing->is_complete &= address >= KERNEL_MAP;
    site_add(listing, address, reader_u8(&entry.fields), SITE_PARAVIRT, 0);
}

static void jump_label_add(struct listing *listing, struct entry entry)
{
    const uint64_t address = relative_read(&entry.fields, entry.address);
    const uint8_t opcode = byte_at(listing, address);

    site_add(listing, address,
             opcode == OPCODE_SHORT_JUMP || opcode == OPCODE_SHORT_NOP ? 2 : BRANCH_SIZE,
             SITE_JUMP_LABEL, relative_read(&entry.fields, entry.address + 4));
}

static void static_call_add(struct listing *listing, struct entry entry)
{
    const uint64_t address = relative_read(&entry.fields, entry.address);

    site_add(listing, address, branch_length(listing, address), SITE_STATIC_CALL,
             relative_read(&entry.fields, entry.address + 4) & ~(uint64_t)KEY_FLAG_MASK);
}

static void ftrace_add(struct listing *listing, struct entry entry)
{
    site_add(listing, reader_u64_le(&entry.fields), BRANCH_SIZE, SITE_FTRACE, 0);
}

/* --- the tables --- */

typedef void entry_adder(struct listing *listing, struct entry entry);

static void table_list(struct listing *listing, struct kernel_range range, size_t entry_size,
                       entry_adder *add)
{
    const struct view table = vmlinux_range(listing->vmlinux, range);

    listing->is_complete &= table.size == range.end - range.begin;
    /* The last entry may lack its padding. */
    for (size_t at = 0; at < table.size; at += entry_size) {
        add(listing, (struct entry){reader_from(table, at), range.begin + at});
    }
}

/* By the beginning of their names. Calls are patched only under retbleed=stuff, which nobody has by
 * default; to blank them all would leave little to check. */
static const struct {
    const char *name;
    size_t entry_size;
    entry_adder *add;
} section_tables[] = {
    {".retpoline_sites", 4, retpoline_add},
    {".return_sites", 4, return_add},
    {".smp_locks", 4, lock_add},
    {".ibt_endbr_seal", 4, endbr_add},
    {".parainstructions", 16, paravirt_add},
    {"runtime_ptr_", 4, pointer_add},
    {"runtime_mask_", 4, mask_add},
    {"runtime_shift_", 4, shift_add},
    {".call_sites", 4, NULL},
};

static void sections_list(struct listing *listing)
{
    uint64_t last_end = 0;

    for (size_t i = 0; i < listing->vmlinux->section_count; i++) {
        const struct vmlinux_section *section = &listing->vmlinux->sections[i];
        size_t row = 0;

        while (row < ARRAY_SIZE(section_tables) &&
               !view_begins_with(section->name, section_tables[row].name)) {
            row++;
        }
        if (row == ARRAY_SIZE(section_tables)) {
            listing->is_complete &=
                section->content.size == 0 || (!view_contains(section->name, "_sites") &&
                                               !view_begins_with(section->name, "runtime_"));
        } else if (section->range.begin < last_end) { /* it would have us read a table many times */
            listing->is_complete = false;
        } else if (section_tables[row].add) {
            table_list(listing, section->range, section_tables[row].entry_size,
                       section_tables[row].add);
            last_end = section->range.end;
        }
    }
}

/* Those between two symbols. A kernel that has `user` has the table. */
static const struct {
    const char *begin, *end, *user;
    size_t entry_size;
    entry_adder *add;
} symbol_tables[] = {
    {"__start___jump_table", "__stop___jump_table", "arch_jump_label_transform", 16,
     jump_label_add},
    {"__start_static_call_sites", "__stop_static_call_sites", "static_call_init", 8,
     static_call_add},
    {"__start_mcount_loc", "__stop_mcount_loc", "ftrace_call", 8, ftrace_add},
};

static void symbol_tables_list(struct listing *listing)
{
    for (size_t i = 0; i < ARRAY_SIZE(symbol_tables); i++) {
        struct kernel_range range;

        if (kernel_symbol_address(listing->profile, symbol_tables[i].begin, &range.begin) &&
            kernel_symbol_address(listing->profile, symbol_tables[i].end, &range.end)) {
            table_list(listing, range, symbol_tables[i].entry_size, symbol_tables[i].add);
        } else if (kernel_symbol_address(listing->profile, symbol_tables[i].user, &range.begin)) {
            listing->is_complete = false;
        }
    }
}

/* --- alternatives --- */

/* struct alt_instr: two distances, and later the lengths of original and replacement. */
static const struct alternative_form {
    size_t size, lengths_at;
} alternative_forms[] = {
    {14, 12}, /* from 6.3 on */
    {12, 10},
    {13, 10}, /* until 5.12 */
};

struct alternative {
    struct kernel_range original, replacement;
};

static struct alternative alternative_read(const struct vmlinux_section *table,
                                           const struct alternative_form *form, size_t at)
{
    struct reader distances = reader_from(table->content, at);
    struct reader lengths = reader_from(table->content, at + form->lengths_at);
    struct alternative alternative;

    alternative.original.begin = relative_read(&distances, table->range.begin + at);
    alternative.replacement.begin = relative_read(&distances, table->range.begin + at + 4);
    alternative.original.end = alternative.original.begin + reader_u8(&lengths);
    alternative.replacement.end = alternative.replacement.begin + reader_u8(&lengths);
    return alternative;
}

/* The table's size may divide by several: in the right form all replacements are where they belong.
 */
static bool form_fits(const struct vmlinux_section *table, struct kernel_range replacements,
                      const struct alternative_form *form)
{
    for (size_t at = 0; at < table->content.size; at += form->size) {
        const struct alternative entry = alternative_read(table, form, at);
        const uint64_t size = entry.replacement.end - entry.replacement.begin;

        if (entry.replacement.begin < replacements.begin ||
            entry.replacement.begin > replacements.end ||
            size > replacements.end - entry.replacement.begin ||
            size > entry.original.end - entry.original.begin) {
            return false;
        }
    }
    return table->content.size % form->size == 0;
}

static void alternative_add(struct listing *listing, struct alternative entry)
{
    const struct view original = vmlinux_range(listing->vmlinux, entry.original);
    const struct view replacement = vmlinux_range(listing->vmlinux, entry.replacement);

    if (kernel_range_has(listing->profile->text, entry.original.begin)) {
        site_add(listing, entry.original.begin, (unsigned)original.size, SITE_ALTERNATIVE,
                 listing->alternatives->size);
        writer_u32(listing->alternatives, (uint32_t)entry.replacement.begin);
        writer_u8(listing->alternatives, (uint8_t)replacement.size);
        writer_view(listing->alternatives, replacement);
        writer_view(listing->alternatives, original);
    }
}

static void alternatives_list(struct listing *listing)
{
    const struct vmlinux_section table = vmlinux_section(listing->vmlinux, ".altinstructions");
    const struct kernel_range replacements =
        vmlinux_section(listing->vmlinux, ".altinstr_replacement").range;

    for (size_t i = 0; i < ARRAY_SIZE(alternative_forms) && table.content.size > 0; i++) {
        const struct alternative_form *form = &alternative_forms[i];

        if (form_fits(&table, replacements, form)) {
            for (size_t at = 0; at < table.content.size; at += form->size) {
                alternative_add(listing, alternative_read(&table, form, at));
            }
            return;
        }
    }
    listing->is_complete = false;
}

/* --- places that only a symbol names --- */

static void trampolines_list(struct listing *listing)
{
    static const char prefix[] = "__SCT__";
    const struct view *parts = listing->profile->parts;
    const struct view symbols = parts[KERNEL_PART_SYMBOLS];

    for (size_t at = 0; at < symbols.size; at += SYMBOL_RECORD_SIZE) {
        const uint64_t address = kernel_address(field_at(symbols, at));
        const struct view name =
            name_at(parts[KERNEL_PART_SYMBOL_NAMES], field_at(symbols, at + 4));

        if (view_begins_with(name, prefix)) {
            char key_name[KERNEL_NAME_LENGTH_MAX + 1];
            uint64_t key;

            (void)snprintf(key_name, sizeof key_name, "__SCK__%.*s",
                           (int)(name.size - strlen(prefix)), name.data + strlen(prefix));
            site_add(listing, address, BRANCH_SIZE, SITE_STATIC_TRAMPOLINE,
                     kernel_symbol_address(listing->profile, key_name, &key) ? key : 0);
        }
    }
}

static void tracer_calls_list(struct listing *listing)
{
    static const char *const names[] = {"ftrace_call", "ftrace_regs_call", "ftrace_graph_call"};
    uint64_t address;

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (kernel_symbol_address(listing->profile, names[i], &address)) {
            site_add(listing, address, BRANCH_SIZE, SITE_FTRACE_CALL, 0);
        }
    }
}

bool patch_sites_list(const struct vmlinux *vmlinux, const struct kernel_profile *profile,
                      struct writer *sites, struct writer *alternatives)
{
    struct listing listing = {vmlinux, profile, sites, alternatives, true};

    alternatives_list(&listing);
    sections_list(&listing);
    symbol_tables_list(&listing);
    trampolines_list(&listing);
    tracer_calls_list(&listing);
    return listing.is_complete;
}

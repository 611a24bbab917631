#include "lib/scan/changes.h"

#include "lib/scan/syscall_name.h"

#include <string.h>

enum {
    CHANGE_COUNT_MAX = 8, /* that are named in one page */
    SYSCALL_COUNT_MAX = 1024,
    SYMBOL_SIZE_MAX = 16384, /* bytes of a function or table that are searched */
    SEARCH_STEPS = 1024,
};

const char *changes_system_call_of(const char *symbol)
{
    static const char *const prefixes[] = {"__x64_sys_", "__ia32_sys_", "__ia32_compat_sys_",
                                           "__do_sys_"};

    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++) {
        if (strncmp(symbol, prefixes[i], strlen(prefixes[i])) == 0) {
            return symbol + strlen(prefixes[i]);
        }
    }
    return NULL;
}

uint64_t changes_branch_target(struct view code, uint64_t address)
{
    size_t at = code.size > 0 && code.data[0] == 0x2e; /* a prefix that only pads */
    int32_t distance;

    if (code.size >= at + 5 && (code.data[at] == 0xe8 || code.data[at] == 0xe9)) {
        at += 1;
    } else if (code.size >= at + 6 && code.data[at] == 0x0f && (code.data[at + 1] & 0xf0) == 0x80) {
        at += 2;
    } else {
        return 0;
    }
    memcpy(&distance, code.data + at, sizeof distance);
    return address + at + sizeof distance + (uint64_t)(int64_t)distance;
}

static void suspect(struct look *look, enum health_finding finding, enum suspicion_kind kind,
                    uint64_t key, const char *name, uint64_t target)
{
    look_suspect(look, finding, kind, key, "%s%s%s", name, target ? " -> " : "",
                 target ? look_name_of(look, target).text : "");
}

/* The symbol at an address, as far as it is searched; its page where there is none. */
static struct kernel_range extent_of(const struct look *look, uint64_t address)
{
    struct kernel_symbol symbol;
    uint64_t size;

    if (!kernel_symbol_at(look->place.profile, address - look->place.slide, &symbol)) {
        address -= address % KERNEL_PAGE_SIZE;
        return (struct kernel_range){address, address + KERNEL_PAGE_SIZE};
    }
    address = symbol.range.begin + look->place.slide;
    size = symbol.range.end - symbol.range.begin;
    return (struct kernel_range){address,
                                 address + (size < SYMBOL_SIZE_MAX ? size : SYMBOL_SIZE_MAX)};
}

void changes_suspect_code(struct look *look, uint64_t address, uint64_t target,
                          enum suspicion_kind kind)
{
    struct look_name name = look_name_of(look, address);
    const char *call = changes_system_call_of(name.text);

    suspect(look, call ? FOUND_SYSCALL_HOOKED : FOUND_CODE_PATCHED, kind,
            extent_of(look, address).begin, call ? call : name.text, target);
}

struct copy {
    uint64_t address;
    size_t size;
    uint8_t bytes[SYMBOL_SIZE_MAX];
};

/* Empty where the steps are used up: then a finding has less of a name. */
static void copy_symbol(struct look *look, uint64_t address, struct copy *ret_copy)
{
    struct kernel_range extent = extent_of(look, address);

    ret_copy->address = extent.begin;
    ret_copy->size = extent.end - extent.begin;
    if (!look_spend(look, SEARCH_STEPS) ||
        !address_space_read(&look->space, extent.begin, ret_copy->bytes, ret_copy->size)) {
        ret_copy->size = 0;
    }
}

static uint64_t branch_at(const struct copy *copy, size_t offset)
{
    return changes_branch_target((struct view){copy->bytes + offset, copy->size - offset},
                                 copy->address + offset);
}

static uint64_t pointer_at(const struct copy *copy, size_t offset)
{
    uint64_t pointer = 0;

    if (copy->size - offset >= sizeof pointer) {
        memcpy(&pointer, copy->bytes + offset, sizeof pointer);
    }
    return pointer;
}

/* The first branch or pointer that leads into a module's code, or nobody's. */
static uint64_t way_out(const struct look *look, const struct copy *copy)
{
    for (size_t offset = 0; offset < copy->size; offset++) {
        const uint64_t targets[] = {branch_at(copy, offset), pointer_at(copy, offset)};

        for (size_t i = 0; i < ARRAY_SIZE(targets); i++) {
            const struct owner *owner;

            if (look_is_beyond_image(look, targets[i]) &&
                address_space_find(&look->space, targets[i]).is_executable &&
                (!(owner = owners_find(look->owners, targets[i])) || owner->kind == OWNER_MODULE)) {
                return targets[i];
            }
        }
    }
    return 0;
}

static unsigned call_count(const struct copy *table)
{
    size_t count = table->size / sizeof(uint64_t);

    return count < SYSCALL_COUNT_MAX ? (unsigned)count : SYSCALL_COUNT_MAX;
}

/* Whether an entry leads to what is no system call, or to one that has another number. */
static bool is_misled(const struct look *look, const struct copy *table, unsigned number)
{
    uint64_t target = pointer_at(table, number * sizeof(uint64_t));
    struct look_name name = look_name_of(look, target);
    const char *call = changes_system_call_of(name.text);
    const unsigned own = call ? syscall_number(call) : 0;

    return !call || (own != number && own < call_count(table) &&
                     pointer_at(table, own * sizeof(uint64_t)) == target);
}

static void suspect_table(struct look *look, const struct copy *table, enum suspicion_kind kind)
{
    bool has_name = false;

    for (unsigned i = 0; i < call_count(table); i++) {
        uint64_t target = pointer_at(table, i * sizeof(uint64_t));

        /* Zeroes pad it. */
        if (target && (!look_is_text(look, target) || is_misled(look, table, i))) {
            suspect(look, FOUND_SYSCALL_HOOKED, kind, i, syscall_name(i).text, target);
            has_name = true;
        }
    }
    if (!has_name) {
        suspect(look, FOUND_SYSCALL_HOOKED, kind, table->address, "sys_call_table", 0);
    }
}

/* Where a switch has taken the table's place, the hooked call is one to which no branch leads. */
static void suspect_switch(struct look *look, const struct copy *code, enum suspicion_kind kind)
{
    bool is_reached[SYSCALL_COUNT_MAX] = {0};
    unsigned missing[CHANGE_COUNT_MAX], count = 0;
    uint64_t target = way_out(look, code);
    struct copy table = {0};

    if (look_has_symbol(look, SYMBOL_sys_call_table)) {
        copy_symbol(look, look_symbol(look, SYMBOL_sys_call_table), &table);
    }
    for (size_t offset = 0; offset < code->size; offset++) {
        uint64_t branch = branch_at(code, offset);

        for (unsigned i = 0; look_is_text(look, branch) && i < call_count(&table); i++) {
            is_reached[i] |= pointer_at(&table, i * sizeof(uint64_t)) == branch;
        }
    }
    for (unsigned i = 0; i < call_count(&table) && count < CHANGE_COUNT_MAX; i++) {
        if (!is_reached[i] && look_is_text(look, pointer_at(&table, i * sizeof(uint64_t)))) {
            missing[count++] = i;
        }
    }
    if (count == 0 || count == CHANGE_COUNT_MAX) {
        suspect(look, FOUND_SYSCALL_HOOKED, kind, code->address, "x64_sys_call", target);
        return;
    }
    for (unsigned i = 0; i < count; i++) {
        suspect(look, FOUND_SYSCALL_HOOKED, kind, missing[i], syscall_name(missing[i]).text,
                target);
    }
}

void changes_suspect_page(struct look *look, size_t index, const struct kernel_window *normalized,
                          enum suspicion_kind kind)
{
    uint64_t addresses[CHANGE_COUNT_MAX];
    size_t count =
        kernel_page_changes(look->place.profile, index, normalized, addresses, CHANGE_COUNT_MAX);
    struct copy copy;

    if (count == 0) {
        addresses[count++] = kernel_page_address(look->place.profile, index);
    }
    for (size_t i = 0; i < count; i++) {
        uint64_t address = addresses[i] + look->place.slide;

        copy_symbol(look, address, &copy);
        if (look_is_symbol(look, copy.address, SYMBOL_sys_call_table)) {
            suspect_table(look, &copy, kind);
        } else if (look_is_symbol(look, copy.address, SYMBOL_x64_sys_call)) {
            suspect_switch(look, &copy, kind);
        } else if (look_is_text(look, address)) {
            changes_suspect_code(look, address, way_out(look, &copy), kind);
        } else {
            suspect(look, FOUND_TABLE_PATCHED, kind, copy.address, look_name_of(look, address).text,
                    way_out(look, &copy));
        }
    }
}

/* Code that runs needs an executable page, however well it hides from lists. */
#include "lib/scan/checks.h"

#include <inttypes.h>

enum {
    TABLE_STEPS = 16,
    THUNK_STEPS = 64,
    UNMASK_COUNT_MAX = 4,
    FILTER_PAGE_COUNT_MAX = 64,
    OPCODE_TRAP = 0xcc,
    /* Below this lies the code with which other CPUs begin, in real mode. */
    REAL_MODE_END = 1 << 20,
};

struct survey {
    struct look *look;
    uint64_t unowned_end, writable_end; /* pages that follow each other are one suspicion */
    struct kernel_range filter;         /* the last one */
    unsigned unmask_count;
};

bool check_executable_is_thunks(struct look *look, uint64_t page)
{
    uint8_t code[GUEST_PAGE_SIZE];

    if (!address_space_read(&look->space, page, code, sizeof code)) {
        return false;
    }
    for (size_t i = 0; i < sizeof code; i++) {
        if (code[i] == OPCODE_TRAP) {
            continue;
        }
        i += code[i] == 0x41;
        if (i + 1 >= sizeof code || code[i] != 0xff || (code[++i] & 0xf8) != 0xe0) {
            return false;
        }
    }
    return true;
}

/* Before Linux 5.18 each BPF program has pages of its own, and no list has the filters of seccomp
 * and sockets. They begin with the number of their pages, and end in traps. */
static bool has_loose_bpf(const struct look *look)
{
    return look_has_member(look, MEMBER_bpf_binary_header_pages);
}

static bool is_of_a_filter(struct survey *survey, uint64_t page)
{
    struct look *look = survey->look;
    uint64_t count, end;

    if (kernel_range_has(survey->filter, page)) {
        return true;
    }
    count = has_loose_bpf(look) && look_is_beyond_image(look, page)
                ? (uint32_t)look_peek(look, page)
                : 0;
    end = page + count * GUEST_PAGE_SIZE;
    if (count == 0 || count > FILTER_PAGE_COUNT_MAX ||
        look_peek(look, end - sizeof end) >> 56 != OPCODE_TRAP) {
        return false;
    }
    survey->filter = (struct kernel_range){page, end};
    return true;
}

/* Those kernels also leave BPF's trampolines writable. */
static bool may_be_writable(const struct look *look, uint64_t address)
{
    const struct owner *owner = owners_find(look->owners, address);

    return owner && owner->kind == OWNER_BPF && has_loose_bpf(look);
}

/* How many bytes from this page on are somebody's. */
static uint64_t owned_size(struct survey *survey, uint64_t page, uint64_t physical)
{
    struct look *look = survey->look;
    const struct owner *owner = owners_find(look->owners, page);

    if (look_is_text(look, page)) {
        return ((look->place.profile->text.end + look->place.slide - page - 1) |
                (GUEST_PAGE_SIZE - 1)) +
               1;
    }
    if (owner) {
        return owner->range.end - page;
    }
    if ((physical < REAL_MODE_END && page < KERNEL_MAP) || is_of_a_filter(survey, page) ||
        (look_spend(look, THUNK_STEPS) && check_executable_is_thunks(look, page))) {
        return GUEST_PAGE_SIZE;
    }
    if (page != survey->unowned_end && survey->unmask_count++ < UNMASK_COUNT_MAX &&
        check_modules_unmask(look, page)) {
        return GUEST_PAGE_SIZE;
    }
    return 0;
}

static bool see_table(void *context, bool is_in_ram)
{
    struct look *look = ((struct survey *)context)->look;

    look->is_broken |= !is_in_ram;
    return is_in_ram && look_spend(look, TABLE_STEPS);
}

/* In the area of modules the kernel makes and frees code off the record: what a module needed to
 * start is nobody's until RCU lets it be freed. Elsewhere only kexec makes any, under its lock. */
static enum suspicion_kind kind_at(struct look *look, uint64_t address)
{
    const struct owner *owner = owners_find(look->owners, address);

    if (look_is_beyond_image(look, address)) {
        return owner && owner->kind == OWNER_MODULE ? SUSPICION_FIRM : SUSPICION_SLOW;
    }
    return address < KERNEL_MAP && look_has_symbol(look, SYMBOL___kexec_lock) &&
                   look_u32(look, look_symbol(look, SYMBOL___kexec_lock))
               ? SUSPICION_EXCUSED
               : SUSPICION_FIRM;
}

static bool see_code(void *context, uint64_t address, struct guest_mapping mapping)
{
    struct survey *survey = context;
    struct look *look = survey->look;

    if (mapping.is_writable && !may_be_writable(look, address)) {
        if (address != survey->writable_end) {
            look_suspect(look, FOUND_WRITABLE_CODE, kind_at(look, address), address,
                         "%s, at %#" PRIx64, look_name_of(look, address).text, address);
        }
        survey->writable_end = address + mapping.size;
    }
    for (uint64_t done = 0, size; done < mapping.size && look_spend(look, 1); done += size) {
        uint64_t page = address + done;

        size = owned_size(survey, page, mapping.physical + done);
        if (size == 0) {
            if (page != survey->unowned_end) {
                look_suspect(look, FOUND_UNOWNED_CODE, kind_at(look, page), page, "at %#" PRIx64,
                             page);
            }
            size = GUEST_PAGE_SIZE;
            survey->unowned_end = page + size;
        }
        size = size < mapping.size ? size : mapping.size;
    }
    return !look_has_failed(look);
}

void check_executable(struct look *look)
{
    struct survey survey = {.look = look};
    bool is_off = look_has_symbol(look, SYMBOL_rodata_enabled) &&
                  !look_u8(look, look_symbol(look, SYMBOL_rodata_enabled));

    if (is_off) {
        look_list(look, FOUND_UNPROTECTED, "rodata=off");
    } else if (!look->knows_owners) {
        look->sighting->is_incomplete = look->is_in_doubt;
    } else {
        address_space_visit_code(&look->space,
                                 &(struct code_visitor){see_table, see_code, &survey});
    }
}

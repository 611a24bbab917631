/*
 * The digests of pages leave out the places that the kernel patches itself, and the first five
 * bytes of each function are such a place. So each has to hold what the kernel would write there.
 */
#include "lib/scan/changes.h"
#include "lib/scan/checks.h"

#include <string.h>

enum { OPCODE_TRAP = 0xcc, OPCODE_CALL = 0xe8, OPCODE_JUMP = 0xe9, OPCODE_SHORT_JUMP = 0xeb };

#define CODE(text) ((struct view){(const uint8_t *)(text), sizeof(text) - 1})
#define NOP2 CODE("\x66\x90")

/* A site as the guest has it. */
struct place {
    struct kernel_site site;
    uint64_t address;
    struct view code; /* its first bytes */
    uint64_t target;  /* of a branch there; 0: none */
};

/* Changes while the kernel runs. */
static bool is_live(enum kernel_site_kind kind)
{
    return kind == SITE_JUMP_LABEL || kind == SITE_STATIC_CALL || kind == SITE_STATIC_TRAMPOLINE ||
           kind == SITE_FTRACE || kind == SITE_FTRACE_CALL;
}

static bool begins_with(struct view code, struct view start)
{
    return code.size >= start.size && memcmp(code.data, start.data, start.size) == 0;
}

/* Before Linux 5.13, some processors get the second form. */
static bool is_nop5(struct view code)
{
    return begins_with(code, CODE("\x0f\x1f\x44\x00\x00")) ||
           begins_with(code, CODE("\x66\x66\x66\x66\x90"));
}

static bool is_return(struct view code)
{
    return begins_with(code, CODE("\xc3\xcc"));
}

/* What the kernel writes in the place of a static call to a function that small. */
static bool is_inlined_call(struct view code)
{
    return is_nop5(code) || begins_with(code, CODE("\x2e\x2e\x2e\x31\xc0")) || /* return 0 */
           begins_with(code, CODE("\x66\x66\x48\x31\xc0")) || /* the same, in older kernels */
           begins_with(code, CODE("\x67\x48\x0f\xb9\x3a")) || /* the trap of WARN() */
           begins_with(code, CODE("\x3e\x3e\xc6\x07\x00"));   /* release a spin lock */
}

static bool is_jump_label(const struct look *look, const struct place *place)
{
    uint64_t target = place->site.target + look->place.slide;

    if (place->code.size == 2) {
        return begins_with(place->code, NOP2) ||
               (place->code.data[0] == OPCODE_SHORT_JUMP &&
                place->address + 2 + (uint64_t)(int64_t)(int8_t)place->code.data[1] == target);
    }
    return is_nop5(place->code) || (place->code.data[0] == OPCODE_JUMP && place->target == target);
}

/* Whether it is honest whatever else the guest holds. */
static bool is_plain(struct look *look, const struct place *place)
{
    struct view code = place->code;

    switch (place->site.kind) {
    case SITE_FTRACE:
        return is_nop5(code) || (code.data[0] == OPCODE_CALL &&
                                 look_is_symbol(look, place->target, SYMBOL___fentry__));
    case SITE_JUMP_LABEL:
        return is_jump_label(look, place);
    case SITE_STATIC_CALL:
    case SITE_STATIC_TRAMPOLINE:
        return look_is_text(look, place->target) || is_return(code) || is_inlined_call(code);
    case SITE_FTRACE_CALL:
        return look_is_text(look, place->target);
    case SITE_RETURN:
        return is_return(code) || look_is_text(look, place->target);
    case SITE_LOCK:
        /* The lock, what stands for it on one CPU, or a prefix that the assembler puts before it.
         */
        return memchr("\xf0\x3e\x65\x66\x67", code.data[0], 5) != NULL;
    case SITE_ENDBR:
        return begins_with(code, CODE("\xf3\x0f\x1e\xfa")) ||
               begins_with(code, CODE("\x66\x0f\x1f\x00")) ||
               begins_with(code, CODE("\x0f\x1f\x40"));
    case SITE_ALTERNATIVE:
    case SITE_PARAVIRT:
    case SITE_RETPOLINE:
        return !place->target || look_is_text(look, place->target);
    case SITE_CONSTANT:
    case SITE_KIND_COUNT:
        break;
    }
    return true;
}

static bool judge_function_entry(struct look *look, const struct place *place,
                                 const struct owner *owner)
{
    if (place->code.data[0] != OPCODE_CALL) {
        return false;
    }
    if (look_is_symbol(look, place->target, SYMBOL_ftrace_caller) ||
        look_is_symbol(look, place->target, SYMBOL_ftrace_regs_caller) ||
        (owner && owner->kind == OWNER_FTRACE)) {
        /* check_ftrace.c has the names. */
        look->sighting->listed.has[FOUND_TRACED] = true;
        return true;
    }
    if (owner && owner->kind == OWNER_BPF) {
        look_list(look, FOUND_TRACED, "%s -> BPF", look_name_of(look, place->address).text);
        return true;
    }
    if (owner && check_ftrace_is_direct(look, place->address, place->target)) {
        look_list(look, FOUND_FTRACE_HOOK, "%s -> %s", look_name_of(look, place->address).text,
                  look_name_of(look, place->target).text);
        return true;
    }
    return false;
}

/* Whether one that is not plain is honest now. */
static bool judge(struct look *look, const struct place *place)
{
    const struct owner *owner = owners_find(look->owners, place->target);

    if (place->site.kind == SITE_FTRACE) {
        return judge_function_entry(look, place, owner);
    }
    if (place->site.kind == SITE_JUMP_LABEL || !place->target) {
        return false;
    }
    /* Such as code that was freed after boot: nothing can run there. */
    if (!address_space_find(&look->space, place->target).is_executable) {
        return true;
    }
    if (!is_live(place->site.kind)) {
        return check_executable_is_thunks(look, place->target - place->target % GUEST_PAGE_SIZE);
    }
    /* The kernel's own modules, such as kvm, take static calls over. */
    if (owner && owner->is_foreign && place->site.kind != SITE_FTRACE_CALL) {
        look_list(look, FOUND_CALL_HOOK, "%s -> %s",
                  look_name_of(look, place->site.target ? place->site.target + look->place.slide
                                                        : place->address)
                      .text,
                  look_name_of(look, place->target).text);
    }
    return owner != NULL;
}

/* Whether an alternative or a live site has the say over bytes of another site. */
static bool is_overruled(const struct kernel_profile *profile, const struct kernel_site *site)
{
    size_t count = kernel_site_count(profile);

    for (size_t i = kernel_site_from(profile, site->address - KERNEL_SITE_LENGTH_MAX); i < count;
         i++) {
        struct kernel_site other = kernel_site_get(profile, i);

        if (other.address >= site->address + site->length) {
            break;
        }
        if (other.address + other.length > site->address && site->kind != SITE_ALTERNATIVE &&
            (other.kind == SITE_ALTERNATIVE || (is_live(other.kind) && !is_live(site->kind)))) {
            return true;
        }
    }
    return false;
}

static void suspect(struct look *look, const struct place *place)
{
    enum suspicion_kind kind = SUSPICION_FIRM;

    /* The kernel puts a trap first while it changes the other bytes, and holds text_mutex, whose
     * first word is its owner. */
    if (place->code.data[0] == OPCODE_TRAP && is_live(place->site.kind) &&
        (!look_has_symbol(look, SYMBOL_text_mutex) ||
         look_u64(look, look_symbol(look, SYMBOL_text_mutex)))) {
        kind = SUSPICION_EXCUSED;
    }
    if (!look->knows_probes) {
        kind = SUSPICION_EXCUSED;
    }
    changes_suspect_code(look, place->address, place->target, kind);
}

bool check_sites(struct look *look, uint64_t page, const struct kernel_window *window)
{
    const struct kernel_profile *profile = look->place.profile;
    size_t count = kernel_site_count(profile);
    bool is_lasting = true;

    for (size_t i = kernel_site_from(profile, page); i < count; i++) {
        struct place place = {.site = kernel_site_get(profile, i)};
        uint64_t offset = place.site.address - page;

        if (offset >= KERNEL_PAGE_SIZE) {
            break;
        }
        place.address = place.site.address + look->place.slide;
        place.code = (struct view){window->bytes + KERNEL_PAGE_MARGIN + offset,
                                   place.site.length < KERNEL_PAGE_MARGIN ? place.site.length
                                                                          : KERNEL_PAGE_MARGIN};
        place.target = changes_branch_target(place.code, place.address);
        if (place.code.size == 0 || is_plain(look, &place) ||
            (place.site.kind != SITE_FTRACE && is_overruled(profile, &place.site))) {
            continue;
        }
        is_lasting = false;
        if (judge(look, &place)) {
            continue;
        }
        if (!look->knows_owners && is_live(place.site.kind) &&
            look_is_beyond_image(look, place.target) &&
            (place.site.kind != SITE_FTRACE || place.code.data[0] == OPCODE_CALL)) {
            look->sighting->is_incomplete |= look->is_in_doubt;
        } else {
            suspect(look, &place);
        }
    }
    return is_lasting;
}

struct digest check_sites_digest(const struct look *look, uint64_t page,
                                 const struct kernel_window *window)
{
    const struct kernel_profile *profile = look->place.profile;
    size_t count = kernel_site_count(profile), span_count = 0;
    struct {
        uint16_t begin, size;
    } spans[KERNEL_PAGE_SIZE];
    uint8_t bytes[KERNEL_PAGE_SIZE];
    struct sha256 hash;

    memcpy(bytes, window->bytes + KERNEL_PAGE_MARGIN, sizeof bytes);
    for (size_t i = kernel_site_from(profile, page - KERNEL_SITE_LENGTH_MAX);
         i < count && span_count < ARRAY_SIZE(spans); i++) {
        struct kernel_site site = kernel_site_get(profile, i);
        uint64_t end = site.address + site.length,
                 begin = site.address > page ? site.address : page;

        if (begin >= page + KERNEL_PAGE_SIZE) {
            break;
        }
        end = end < page + KERNEL_PAGE_SIZE ? end : page + KERNEL_PAGE_SIZE;
        if (begin >= end) {
            continue;
        }
        /* Sites overlap. A kernel that began on one CPU puts its locks back when a second comes. */
        if (is_live(site.kind) || site.kind == SITE_LOCK) {
            memset(bytes + (begin - page), 0, end - begin);
        } else {
            spans[span_count].begin = (uint16_t)(begin - page);
            spans[span_count++].size = (uint16_t)(end - begin);
        }
    }
    sha256_init(&hash);
    for (size_t i = 0; i < span_count; i++) {
        sha256_update(&hash, (struct view){bytes + spans[i].begin, spans[i].size});
    }
    return sha256_final(&hash);
}

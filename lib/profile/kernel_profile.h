/*
 * A kernel's profile: what its file says about the kernel in a guest's memory
 * (docs/reference/images.md). This is the reader's side. It allocates nothing and copies nothing:
 * all points into the file, which is meant to be mapped. Every function is safe whatever the file
 * holds.
 *
 * Addresses are those that the kernel was linked for. A guest adds its slide to all but those of
 * per-CPU symbols below KERNEL_MAP, which are offsets. The kernel is contiguous in physical memory
 * too, from text.begin to image_end.
 *
 * A profile has all symbols, structures and enumerators of its kernel, so a scanner may ask for
 * any.
 */
#ifndef TCCP_PROFILE_KERNEL_PROFILE_H
#define TCCP_PROFILE_KERNEL_PROFILE_H

#include "lib/base/sha256.h"

#define KERNEL_MAP UINT64_C(0xffffffff80000000)

enum {
    KERNEL_PROFILES_SIZE_MAX = 64 << 20, /* bytes of a file */
    KERNEL_PROFILES_COUNT_MAX = 4,       /* kernels in a file */
    KERNEL_IMAGE_SIZE_MAX = 256 << 20,   /* bytes from text.begin to image_end */
    KERNEL_BANNER_LENGTH_MAX = 511,
    KERNEL_PAGE_SIZE = 4096,
    KERNEL_PAGE_MARGIN = 8, /* bytes: a relocated field may reach so far into a neighbour */
    KERNEL_SITE_LENGTH_MAX = 255,
};

/* What a kernel's file does not tell. Name, and what follows from it. */
#define KERNEL_GAP_LIST(X)                                                                         \
    X(TYPES, "has no BTF: its tasks, modules and tracers cannot be checked")                       \
    X(DATA_SYMBOLS, "names few of its variables (no CONFIG_KALLSYMS_ALL): its tasks, modules "     \
                    "and interrupt gates cannot be checked")                                       \
    X(PATCHES, "patches itself in a way that this version does not know: its code cannot be "      \
               "checked")

enum kernel_gap {
#define X(name, text) KERNEL_GAP_##name,
    KERNEL_GAP_LIST(X)
#undef X
        KERNEL_GAP_COUNT
};

/* The tables of a profile (profile_format.h). A later version may add some: a reader skips those
 * that it does not know, and one that a file lacks is empty. */
enum kernel_part {
    KERNEL_PART_PAGES,
    KERNEL_PART_RELOCATIONS,
    KERNEL_PART_SITES,
    KERNEL_PART_ALTERNATIVES,
    KERNEL_PART_SYMBOLS,
    KERNEL_PART_SYMBOL_INDEX,
    KERNEL_PART_SYMBOL_NAMES,
    KERNEL_PART_MEMBERS,
    KERNEL_PART_ENUMERATORS,
    KERNEL_PART_COUNT
};

struct kernel_range {
    uint64_t begin, end;
};
static inline bool kernel_range_has(struct kernel_range range, uint64_t address)
{
    return address >= range.begin && address < range.end;
}

struct kernel_profile {
    struct view banner;       /* "Linux version ...\n", without its NUL; not empty */
    uint64_t banner_address;  /* within rodata */
    struct kernel_range text; /* _text to _etext; begins at a page */
    struct kernel_range
        rodata; /* the constants that stay; begins at a page behind the text's last */
    struct kernel_range sealed; /* within rodata: written at boot, read-only after. May be empty. */
    uint64_t image_end;         /* behind .bss and .brk */
    uint32_t gaps;              /* bits, by enum kernel_gap */
    struct view parts[KERNEL_PART_COUNT];
};

struct kernel_profiles {
    size_t count; /* at least 1 */
    struct kernel_profile kernels[KERNEL_PROFILES_COUNT_MAX];
};

/* STATUS_MALFORMED, STATUS_TOO_LARGE; STATUS_UNSUPPORTED for a later format. Reads pages, sites and
 * relocations once, and leaves the other tables untouched. */
WARN_UNUSED enum status kernel_profiles_parse(struct view file,
                                              struct kernel_profiles *ret_profiles);

static inline bool kernel_profile_lacks(const struct kernel_profile *profile, enum kernel_gap gap)
{
    return profile->gaps >> gap & 1;
}
/* "6.1.0-18-amd64", from the banner: printable ASCII, maybe empty. */
struct view kernel_profile_release(const struct kernel_profile *profile);

/* --- symbols and types: binary searches; false where the kernel has no such thing --- */

/* Of several with that name: a global one before the others, then the lowest. */
bool kernel_symbol_address(const struct kernel_profile *profile, const char *name,
                           uint64_t *ret_address);

struct kernel_symbol {
    struct view name;          /* printable ASCII in an honest file */
    struct kernel_range range; /* up to the next symbol */
};
/* The symbol in which an address between text.begin and image_end lies. */
bool kernel_symbol_at(const struct kernel_profile *profile, uint64_t address,
                      struct kernel_symbol *ret_symbol);

struct kernel_member {
    uint32_t offset, size; /* bytes; of a bit field those that it touches */
};
/* `type` is the name of a struct or union. Members of unnamed structs and unions count as their
 * parent's; those of a member whose type has no name are "outer.inner". Where several types have
 * that name, the first with such a member counts. */
bool kernel_member_find(const struct kernel_profile *profile, const char *type, const char *member,
                        struct kernel_member *ret_member);
bool kernel_type_size(const struct kernel_profile *profile, const char *type, uint32_t *ret_size);
/* The low 32 bits of a value such as SYSTEM_RUNNING. */
bool kernel_enumerator(const struct kernel_profile *profile, const char *name, uint32_t *ret_value);

/* --- places in the text that the kernel patches itself, ordered by address; they may overlap ---
 */

enum kernel_site_kind {
    SITE_ALTERNATIVE, /* one site for each replacement */
    SITE_PARAVIRT,
    SITE_RETPOLINE, /* target: the thunk that the file calls */
    SITE_RETURN,
    SITE_LOCK,
    SITE_ENDBR,
    SITE_CONSTANT,          /* an operand that is set at boot */
    SITE_JUMP_LABEL,        /* target: where it jumps to, if it does */
    SITE_STATIC_CALL,       /* target: its struct static_call_key */
    SITE_STATIC_TRAMPOLINE, /* __SCT__name; target: its key, where that has a symbol */
    SITE_FTRACE,            /* a function's entry */
    SITE_FTRACE_CALL,       /* where ftrace_caller and ftrace_regs_caller call the tracer */
    SITE_KIND_COUNT
};

struct kernel_site {
    uint64_t address;
    unsigned length;
    enum kernel_site_kind kind;
    uint64_t target; /* 0: none. Of an alternative: where its replacement is linked. */
    struct view original, replacement; /* of an alternative: the file's bytes */
};
size_t kernel_site_count(const struct kernel_profile *profile);
struct kernel_site kernel_site_get(const struct kernel_profile *profile, size_t index);
/* The index of the first site that begins at or behind an address; the count where none does. */
size_t kernel_site_from(const struct kernel_profile *profile, uint64_t address);

/* Moves `bytes`, which are linked at `address`, by a slide: from the file's to the guest's, and
 * back with -slide. Knows the fields in text, rodata and the replacements of alternatives, and
 * leaves alone those that do not lie wholly in `bytes`. */
void kernel_relocate(const struct kernel_profile *profile, uint64_t address, uint64_t slide,
                     uint8_t *bytes, size_t size);

/* --- pages: those of the text, then those of rodata --- */

size_t kernel_page_count(const struct kernel_profile *profile);
uint64_t kernel_page_address(const struct kernel_profile *profile, size_t index);

/* A copy of guest memory from KERNEL_PAGE_MARGIN before a page on. What is outside of text and
 * rodata does not matter. */
struct kernel_window {
    uint8_t bytes[KERNEL_PAGE_MARGIN + KERNEL_PAGE_SIZE + KERNEL_PAGE_MARGIN];
};
/* Undoes the slide, and zeroes the sites, `sealed`, and what is behind text and rodata. */
void kernel_page_normalize(const struct kernel_profile *profile, size_t index, uint64_t slide,
                           struct kernel_window *window);
/* Whether a normalized page has the SHA-256 of the file's. */
bool kernel_page_matches(const struct kernel_profile *profile, size_t index,
                         const struct kernel_window *window);
/* For naming what differs in a normalized page: an address within each of the first count_max
 * symbols that were changed. Returns how many. It rests on checksums, which a guest can fool. */
size_t kernel_page_changes(const struct kernel_profile *profile, size_t index,
                           const struct kernel_window *window, uint64_t *ret_addresses,
                           size_t count_max);

#endif

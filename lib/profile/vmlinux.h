/* The kernel as it was linked: an ELF file for x86-64, and the relocations that follow it. */
#ifndef TCCP_PROFILE_VMLINUX_H
#define TCCP_PROFILE_VMLINUX_H

#include "lib/base/refusal.h"
#include "lib/profile/profile_format.h"

enum { VMLINUX_SECTION_COUNT_MAX = 128, VMLINUX_SEGMENT_COUNT_MAX = 16 };

struct vmlinux_section {
    struct view name;
    struct kernel_range range;
    struct view content; /* empty where the file has none, as of .bss */
};

/* The views lie in the file. */
struct vmlinux {
    size_t section_count, segment_count;
    struct vmlinux_section sections[VMLINUX_SECTION_COUNT_MAX]; /* those above KERNEL_MAP */
    struct vmlinux_section segments[VMLINUX_SEGMENT_COUNT_MAX]; /* without names */
    struct view relocations[RELOCATION_KIND_COUNT];             /* little-endian addresses */
};

/* REFUSAL_MALFORMED. */
WARN_UNUSED enum status vmlinux_parse(struct view file, struct vmlinux *ret_vmlinux,
                                      struct refusal *ret_refusal);

/* All zeroes where it has none of that name. */
struct vmlinux_section vmlinux_section(const struct vmlinux *vmlinux, const char *name);
/* What is loaded from an address up to the end of its segment; bad where nothing is. */
struct reader vmlinux_at(const struct vmlinux *vmlinux, uint64_t address);
/* Empty unless all of it is loaded. */
struct view vmlinux_range(const struct vmlinux *vmlinux, struct kernel_range range);

/* Reads a field of 32 bits that holds a distance from its own address. */
static inline uint64_t relative_read(struct reader *reader, uint64_t address)
{
    return address + kernel_address(reader_u32_le(reader));
}

#endif

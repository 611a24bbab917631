/* The kernel's own table of symbols. No header says where it is: it is found by its form. */
#ifndef TCCP_PROFILE_KALLSYMS_H
#define TCCP_PROFILE_KALLSYMS_H

#include "lib/profile/vmlinux.h"

enum { KALLSYMS_COUNT_MAX = 1 << 20 };

enum kallsyms_encoding {
    KALLSYMS_FROM_BASE,
    KALLSYMS_PER_CPU_ABSOLUTE, /* until 6.14: negative numbers count from the base */
    KALLSYMS_FROM_ITSELF,      /* from 7.0 on */
};

/* A place in the table, whose symbols are ordered by address. A copy reads on by itself. */
struct kallsyms {
    struct view tokens[256];
    struct reader names, offsets;
    enum kallsyms_encoding encoding;
    uint64_t base;
};

struct kallsyms_symbol {
    uint64_t address;
    char type;        /* as nm prints it */
    struct view name; /* in `text`; cut where that is full */
    uint8_t text[1 + KERNEL_NAME_LENGTH_MAX];
};

/* False where the constants hold none that fits a text at that address. */
bool kallsyms_parse(const struct vmlinux_section *rodata, uint64_t text_begin,
                    struct kallsyms *ret_table);
bool kallsyms_next(struct kallsyms *table, struct kallsyms_symbol *ret_symbol);

#endif

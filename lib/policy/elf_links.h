/* What the dynamic loader reads in a program or shared library for x86-64. Pure. */
#ifndef TCCP_POLICY_ELF_LINKS_H
#define TCCP_POLICY_ELF_LINKS_H

#include "lib/base/bytes.h"

enum {
    ELF_NEEDED_COUNT_MAX = 256,
    ELF_NAME_SIZE_MAX = 4095,      /* bytes */
    ELF_FILE_SIZE_MAX = 256 << 20, /* bytes, of a file that callers hold in memory for this */
};

/* The views lie in the file, hold no NUL, and are empty where the file has no such entry. */
struct elf_links {
    struct view soname;
    struct view search_path; /* DT_RUNPATH or DT_RPATH: directories, separated by colons */
    size_t needed_count;
    /* The libraries by name, and the loader by its path. None is empty. */
    struct view needed[ELF_NEEDED_COUNT_MAX];
};

/* Whether a file with this beginning can be one that elf_links_parse() accepts. */
bool elf_has_magic(struct view head);

/* STATUS_MALFORMED for any other kind of file, and beyond the limits. A statically linked program
 * needs nothing. */
WARN_UNUSED enum status elf_links_parse(struct view file, struct elf_links *ret_links);

#endif

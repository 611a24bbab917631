/* A kernel's ELF file of a few pages, with one entry in each of the tables that Linux has. */
#ifndef TCCP_TESTS_SUPPORT_FAKE_KERNEL_H
#define TCCP_TESTS_SUPPORT_FAKE_KERNEL_H

#include "lib/base/bytes.h"

#define FAKE_BASE UINT64_C(0xffffffff81000000)
#define FAKE_BANNER "Linux version 6.1.0-fake (a@b) #1\n"

/* Offsets from FAKE_BASE. The file has them from FAKE_IMAGE_AT on. */
enum {
    FAKE_IMAGE_AT = 0x800,
    FAKE_FUNCTION_SIZE = 0x20, /* "f0", "f1", ... from 0 on */
    FAKE_FUNCTION_COUNT = 300,
    FAKE_FTRACE = 0x100,
    FAKE_ALTERNATIVE = 0xffc, /* 7 bytes, into the next page */
    FAKE_PARAVIRT = 0x200,
    FAKE_RETPOLINE = 0x220, /* with a prefix */
    FAKE_RETURN = 0x240,
    FAKE_LOCK = 0x260,
    FAKE_ENDBR = 0x280,
    FAKE_CONSTANT = 0x2a0,
    FAKE_JUMP_LABEL = 0x2c0, /* a short one, to 0x2d0 */
    FAKE_STATIC_CALL = 0x2e0,
    FAKE_FIELD_32 = 0x300,
    FAKE_FIELD_INVERSE = 0x320,
    FAKE_FIELD_64 = 0x1ffd,    /* into the next page */
    FAKE_SYSTEM_CALL = 0x2800, /* __do_sys_getpid and __x64_sys_getpid */
    FAKE_TRAMPOLINE = 0x2900,
    FAKE_TEXT_END = 0x2f00,
    FAKE_RODATA = 0x3000,
    FAKE_CALL_TABLE = 0x3100,
    FAKE_SEALED = 0x3200,
    FAKE_SEALED_END = 0x3400,
    FAKE_KALLSYMS = 0x3400,
    FAKE_EXPORTS = 0x5800,
    FAKE_BTF = 0x5900,
    FAKE_RODATA_END = 0x5c00,
    FAKE_DATA = 0x6000, /* init_task, which is exported */
    FAKE_KEY = 0x6040,
    FAKE_TABLES = 0x6100,
    FAKE_REPLACEMENT = 0x6300, /* 5 bytes; the last 4 are relocated */
    FAKE_IMAGE_SIZE = 0x6400,
    FAKE_END = 0x8000,
    FAKE_PER_CPU = 0x40, /* current_task, as long as such symbols are offsets */
};

/* Whose forms of kallsyms, alternatives and relocations it has. */
enum fake_release { FAKE_6_1, FAKE_5_10, FAKE_6_12, FAKE_6_18, FAKE_7_0, FAKE_RELEASE_COUNT };

struct fake_kernel {
    enum fake_release release;
    bool lacks_btf, lacks_variables;
    const char *extra_section; /* NULL: none */
};

/* The caller frees. */
struct bytes fake_kernel_make(struct fake_kernel kind);
/* Around a compressed payload, whose last 4 bytes are its size when unpacked. */
struct bytes fake_bzimage_make(struct view payload);

void fake_put(uint8_t *at, uint64_t value, size_t size);

#endif

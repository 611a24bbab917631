#include "tests/support/health/fake_kernel.h"

#include <elf.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SECTION_NAMES_AT = 0x100, SECTION_COUNT_MAX = 24, SYMBOL_COUNT_MAX = 400 };

/* Offsets from FAKE_TABLES. */
enum {
    ALTERNATIVES = 0x00,
    PARAVIRTS = 0x20,
    RETPOLINES = 0x40,
    RETURNS = 0x50,
    LOCKS = 0x60,
    ENDBRS = 0x70,
    CONSTANTS = 0x80,
    MCOUNTS = 0x90,
    EXTRA = 0xa0,
};
enum { JUMP_TABLE = FAKE_SEALED_END - 0x18, STATIC_CALLS = FAKE_SEALED_END - 0x8 };

struct fake {
    struct fake_kernel kind;
    uint8_t file[FAKE_IMAGE_AT + FAKE_IMAGE_SIZE], *image;
    Elf64_Shdr sections[SECTION_COUNT_MAX];
    size_t section_count, names_size, symbol_count;
    struct {
        uint64_t address;
        char text[40]; /* type and name */
    } symbols[SYMBOL_COUNT_MAX];
    size_t at; /* where append() writes, in the image */
};

void fake_put(uint8_t *at, uint64_t value, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        at[i] = (uint8_t)(value >> 8 * i);
    }
}

static void append(struct fake *fake, uint64_t value, size_t size)
{
    fake_put(fake->image + fake->at, value, size);
    fake->at += size;
}

static void relative_put(struct fake *fake, size_t at, size_t target)
{
    fake_put(fake->image + at, target - at, 4);
}

static void section_add(struct fake *fake, const char *name, size_t at, size_t size)
{
    fake->sections[fake->section_count++] = (Elf64_Shdr){
        .sh_name = (uint32_t)fake->names_size,
        .sh_type = at < FAKE_IMAGE_SIZE ? SHT_PROGBITS : SHT_NOBITS,
        .sh_addr = FAKE_BASE + at,
        .sh_offset = FAKE_IMAGE_AT + at,
        .sh_size = size,
    };
    memcpy(fake->file + SECTION_NAMES_AT + fake->names_size, name, strlen(name) + 1);
    fake->names_size += strlen(name) + 1;
}

/* --- kallsyms --- */

static void symbol_add(struct fake *fake, uint64_t offset, const char *text)
{
    if (!fake->kind.lacks_variables || strchr("Tt", text[0]) || strstr(text, "__start_") ||
        strstr(text, "__stop_")) {
        fake->symbols[fake->symbol_count].address = FAKE_BASE + offset;
        (void)snprintf(fake->symbols[fake->symbol_count++].text, sizeof fake->symbols->text, "%s",
                       text);
    }
}

static void symbols_list(struct fake *fake)
{
    char text[16];

    if (fake->kind.release < FAKE_6_18) {
        symbol_add(fake, FAKE_PER_CPU - FAKE_BASE, "Acurrent_task");
    }
    for (size_t i = 0; i < FAKE_FUNCTION_COUNT; i++) {
        (void)snprintf(text, sizeof text, "Tf%zu", i);
        symbol_add(fake, i * FAKE_FUNCTION_SIZE, text);
    }
    symbol_add(fake, FAKE_SYSTEM_CALL - 0x40, "ttwice");
    symbol_add(fake, FAKE_SYSTEM_CALL - 0x20, "Ttwice");
    symbol_add(fake, FAKE_SYSTEM_CALL - 0x10, "T__pfx___do_sys_getpid");
    symbol_add(fake, FAKE_SYSTEM_CALL, "t__do_sys_getpid");
    symbol_add(fake, FAKE_SYSTEM_CALL, "T__x64_sys_getpid");
    symbol_add(fake, FAKE_TRAMPOLINE, "T__SCT__tick");
    symbol_add(fake, FAKE_TEXT_END, "T_etext");
    symbol_add(fake, FAKE_RODATA, "Dlinux_banner");
    symbol_add(fake, FAKE_CALL_TABLE, "Dsys_call_table");
    symbol_add(fake, FAKE_SEALED, "D__start_ro_after_init");
    symbol_add(fake, JUMP_TABLE, "D__start___jump_table");
    symbol_add(fake, STATIC_CALLS, "D__stop___jump_table");
    symbol_add(fake, STATIC_CALLS, "D__start_static_call_sites");
    symbol_add(fake, FAKE_SEALED_END, "D__stop_static_call_sites");
    symbol_add(fake, FAKE_SEALED_END, "D__stop_static_call_tramp_key");
    symbol_add(fake, FAKE_SEALED_END, "D__end_ro_after_init");
    symbol_add(fake, FAKE_DATA, "Dinit_task");
    symbol_add(fake, FAKE_KEY, "D__SCK__tick");
    symbol_add(fake, FAKE_TABLES + MCOUNTS, "D__start_mcount_loc");
    symbol_add(fake, FAKE_TABLES + MCOUNTS + 8, "D__stop_mcount_loc");
    symbol_add(fake, FAKE_END - 8, "bcounter");
}

static void align(struct fake *fake)
{
    const size_t alignment = fake->kind.release == FAKE_7_0 ? 4 : 8;

    fake->at = (fake->at + alignment - 1) / alignment * alignment;
}

static void offsets_write(struct fake *fake)
{
    const enum fake_release release = fake->kind.release;

    for (size_t i = 0; i < fake->symbol_count; i++) {
        const uint64_t address = fake->symbols[i].address, offset = address - FAKE_BASE;
        const uint64_t of_old = address < FAKE_BASE ? address : ~offset;

        append(fake, release < FAKE_6_18 ? of_old : offset - (release == FAKE_7_0 ? fake->at : 0),
               4);
    }
    align(fake);
    if (release != FAKE_7_0) {
        append(fake, FAKE_BASE, 8);
    }
}

/* Each character is its own token, but 1, which is "__". */
static void name_write(struct fake *fake, const char *text)
{
    const size_t length_at = fake->at++;

    for (; *text; text++) {
        const bool is_pair = strncmp(text, "__", 2) == 0;

        append(fake, is_pair ? 1 : (uint8_t)*text, 1);
        text += is_pair;
    }
    fake->image[length_at] = (uint8_t)(fake->at - length_at - 1);
}

static void tokens_write(struct fake *fake)
{
    const size_t begin = fake->at;
    size_t places[256];

    for (size_t i = 0; i < 256; i++) {
        places[i] = fake->at - begin;
        append(fake, i == 1 ? '_' << 8 | '_' : i ? i : '.', i == 1 ? 3 : 2);
    }
    align(fake);
    for (size_t i = 0; i < 256; i++) {
        append(fake, places[i], 2);
    }
}

static void kallsyms_write(struct fake *fake)
{
    size_t names_at, marker = 0;

    symbols_list(fake);
    fake->at = FAKE_KALLSYMS;
    if (fake->kind.release < FAKE_6_12) {
        offsets_write(fake);
    }
    append(fake, fake->symbol_count, 4);
    align(fake);
    names_at = fake->at;
    for (size_t i = 0; i < fake->symbol_count; i++) {
        marker = i == 256 ? fake->at - names_at : marker;
        name_write(fake, fake->symbols[i].text);
    }
    align(fake);
    append(fake, (uint64_t)marker << 32, 8);
    for (size_t i = 0; i < fake->symbol_count && fake->kind.release == FAKE_6_1; i++) {
        append(fake, (i & 0xff) << 16 | (i & 0xff00), 3);
    }
    align(fake);
    tokens_write(fake);
    if (fake->kind.release >= FAKE_6_12) {
        offsets_write(fake);
    }
    ASSERT(fake->at <= FAKE_EXPORTS);
}

/* --- BTF --- */

/*
 * struct task { int pid; union { void *mm; }; struct { int a; const int b; } in; int comm[4];
 *               int flag : 3; };
 * typedef struct { int a; const int b; } pair_t; enum { SYSTEM_RUNNING = 3 };
 */
static void btf_write(struct fake *fake)
{
    static const char names[] = "\0task\0pid\0mm\0in\0a\0b\0comm\0flag\0pair_t\0SYSTEM_RUNNING";
    enum { TASK = 1, PID = 6, MM = 10, IN = 13, A = 16, B = 18, COMM = 20, FLAG = 25 };
    enum { PAIR = 30, RUNNING = 37 };
    /* clang-format off */
    static const uint32_t types[] = {
        0, 1 << 24, 4, 32,                           /* 1: int */
        0, 2 << 24, 0,                               /* 2: void * */
        0, 10 << 24, 1,                              /* 3: const int */
        0, 3 << 24, 0, 1, 1, 4,                      /* 4: int[4] */
        0, 5 << 24 | 1, 8, MM, 2, 0,                 /* 5: the union */
        0, 4 << 24 | 2, 8, A, 1, 0, B, 3, 32,        /* 6: the pair */
        TASK, 1u << 31 | 4 << 24 | 5, 48, PID, 1, 0, 0, 5, 64, IN, 6, 128, COMM, 4, 192,
            FLAG, 1, 3 << 24 | 327,
        PAIR, 8 << 24, 6,
        0, 6 << 24 | 1, 4, RUNNING, 3,
    };
    /* clang-format on */
    const uint32_t header[] = {0x1eb9f, 24, 0, sizeof types, sizeof types, sizeof names};

    memcpy(fake->image + FAKE_BTF, header, sizeof header);
    memcpy(fake->image + FAKE_BTF + sizeof header, types, sizeof types);
    memcpy(fake->image + FAKE_BTF + sizeof header + sizeof types, names, sizeof names);
}

/* --- the tables of patched places --- */

static void table_add(struct fake *fake, const char *name, size_t table, size_t site, size_t size)
{
    relative_put(fake, FAKE_TABLES + table, site);
    section_add(fake, name, FAKE_TABLES + table, size);
}

static void tables_write(struct fake *fake)
{
    static const size_t sizes[FAKE_RELEASE_COUNT] = {12, 13, 14, 14, 14};
    const size_t size = sizes[fake->kind.release];
    uint8_t *tables = fake->image + FAKE_TABLES;

    table_add(fake, ".altinstructions", ALTERNATIVES, FAKE_ALTERNATIVE, size);
    relative_put(fake, FAKE_TABLES + ALTERNATIVES + 4, FAKE_REPLACEMENT);
    fake_put(tables + ALTERNATIVES + (size == 14 ? 12 : 10), 5 << 8 | 7, 2);
    section_add(fake, ".parainstructions", FAKE_TABLES + PARAVIRTS, 12); /* without padding */
    fake_put(tables + PARAVIRTS, FAKE_BASE + FAKE_PARAVIRT, 8);
    tables[PARAVIRTS + 9] = 6;
    table_add(fake, ".retpoline_sites", RETPOLINES, FAKE_RETPOLINE, 4);
    fake_put(fake->image + FAKE_RETPOLINE, 0x1ae82e, 6); /* cs call, to the next function */
    table_add(fake, ".return_sites", RETURNS, FAKE_RETURN, 4);
    fake->image[FAKE_RETURN] = 0xe9;
    /* The second entry is padding, and names itself. */
    table_add(fake, ".smp_locks", LOCKS, FAKE_LOCK, 8);
    table_add(fake, ".ibt_endbr_seal", ENDBRS, FAKE_ENDBR, 4);
    table_add(fake, "runtime_ptr_table", CONSTANTS, FAKE_CONSTANT, 4);
    fake_put(tables + MCOUNTS, FAKE_BASE + FAKE_FTRACE, 8);
    if (fake->kind.extra_section) {
        table_add(fake, fake->kind.extra_section, EXTRA, 0, 4);
    }
    section_add(fake, ".altinstr_replacement", FAKE_REPLACEMENT, 5);
    fake_put(fake->image + FAKE_REPLACEMENT, (FAKE_BASE + FAKE_DATA) << 8 | 0xb8, 5);
    relative_put(fake, JUMP_TABLE, FAKE_JUMP_LABEL);
    relative_put(fake, JUMP_TABLE + 4, FAKE_JUMP_LABEL + 0x10);
    fake_put(fake->image + FAKE_JUMP_LABEL, 0x9066, 2);
    relative_put(fake, STATIC_CALLS, FAKE_STATIC_CALL);
    relative_put(fake, STATIC_CALLS + 4, FAKE_KEY | 1);
    fake->image[FAKE_STATIC_CALL] = 0xe8;
}

/* --- the file --- */

static void relocations_write(const struct fake *fake, struct writer *file)
{
    const uint32_t base = (uint32_t)FAKE_BASE;
    const uint32_t wide[] = {0, base + FAKE_FIELD_64, base + FAKE_CALL_TABLE, base + FAKE_DATA};
    const uint32_t inverse[] = {0, base + FAKE_FIELD_INVERSE};
    const uint32_t narrow[] = {0, base + FAKE_FIELD_32, base + FAKE_REPLACEMENT + 1};

    writer_view(file, VIEW_OF_ARRAY(wide));
    if (fake->kind.release < FAKE_6_18) {
        writer_view(file, VIEW_OF_ARRAY(inverse));
    }
    writer_view(file, VIEW_OF_ARRAY(narrow));
}

static void headers_write(struct fake *fake)
{
    const Elf64_Ehdr header = {
        .e_ident = {ELFMAG0, ELFMAG1, ELFMAG2, ELFMAG3, ELFCLASS64, ELFDATA2LSB, EV_CURRENT},
        .e_type = ET_EXEC,
        .e_machine = EM_X86_64,
        .e_phoff = sizeof header,
        .e_phentsize = sizeof(Elf64_Phdr),
        .e_phnum = 1,
        .e_shoff = sizeof fake->file,
        .e_shentsize = sizeof(Elf64_Shdr),
        .e_shnum = (uint16_t)(fake->section_count + 1),
        .e_shstrndx = (uint16_t)fake->section_count,
    };
    const Elf64_Phdr segment = {.p_type = PT_LOAD,
                                .p_offset = FAKE_IMAGE_AT,
                                .p_vaddr = FAKE_BASE,
                                .p_filesz = FAKE_IMAGE_SIZE};

    fake->sections[fake->section_count++] = (Elf64_Shdr){
        .sh_type = SHT_STRTAB, .sh_offset = SECTION_NAMES_AT, .sh_size = fake->names_size};
    memcpy(fake->file, &header, sizeof header);
    memcpy(fake->file + sizeof header, &segment, sizeof segment);
}

struct bytes fake_kernel_make(struct fake_kernel kind)
{
    struct fake *fake = calloc(1, sizeof *fake);
    struct writer file = writer_new(1 << 20);
    struct bytes made;

    ASSERT(fake);
    fake->kind = kind;
    fake->image = fake->file + FAKE_IMAGE_AT;
    for (size_t i = 0; i < FAKE_RODATA; i++) {
        fake->image[i] = (uint8_t)(0x50 + i % 13);
    }
    memcpy(fake->image + FAKE_RODATA, FAKE_BANNER, sizeof FAKE_BANNER);
    fake_put(fake->image + FAKE_CALL_TABLE, FAKE_BASE + FAKE_SYSTEM_CALL, 8);
    section_add(fake, ".text", 0, FAKE_RODATA);
    section_add(fake, ".rodata", FAKE_RODATA, FAKE_EXPORTS - FAKE_RODATA);
    kallsyms_write(fake);
    section_add(fake, "__ksymtab", FAKE_EXPORTS, 12);
    relative_put(fake, FAKE_EXPORTS, FAKE_DATA);
    relative_put(fake, FAKE_EXPORTS + 4, FAKE_EXPORTS + 16);
    memcpy(fake->image + FAKE_EXPORTS + 16, "init_task", sizeof "init_task");
    section_add(fake, kind.lacks_btf ? ".notes" : ".BTF", FAKE_BTF, FAKE_RODATA_END - FAKE_BTF);
    btf_write(fake);
    section_add(fake, ".data", FAKE_DATA, FAKE_TABLES - FAKE_DATA);
    tables_write(fake);
    section_add(fake, ".bss", FAKE_IMAGE_SIZE, FAKE_END - FAKE_IMAGE_SIZE);
    headers_write(fake);
    writer_view(&file, VIEW_OF_ARRAY(fake->file));
    writer_view(&file, (struct view){(const uint8_t *)fake->sections,
                                     fake->section_count * sizeof *fake->sections});
    relocations_write(fake, &file);
    free(fake);
    ASSERT(writer_take(&file, &made) == STATUS_OK);
    return made;
}

struct bytes fake_bzimage_make(struct view payload)
{
    enum { SETUP_SIZE = 2 * 512, PAYLOAD_OFFSET = 16 };
    const size_t size = SETUP_SIZE + PAYLOAD_OFFSET + payload.size;
    const struct bytes file = {calloc(1, size), size};

    ASSERT(file.data);
    file.data[0x1f1] = 1;
    fake_put(file.data + 0x202, 0x020f53726448, 6); /* "HdrS", protocol 2.15 */
    fake_put(file.data + 0x248, PAYLOAD_OFFSET, 4);
    fake_put(file.data + 0x24c, payload.size, 4);
    memcpy(file.data + SETUP_SIZE + PAYLOAD_OFFSET, payload.data, payload.size);
    return file;
}

/*
 * A guest's RAM and the page tables of x86-64, with 4 or 5 levels. The only place that touches the
 * guest's bytes: nothing outside of RAM is reached, and what is read is read once.
 */
#ifndef TCCP_SCAN_GUEST_MEMORY_H
#define TCCP_SCAN_GUEST_MEMORY_H

#include "lib/base/bytes.h"

enum { GUEST_PAGE_SIZE = 4096, GUEST_TABLE_ENTRY_COUNT = 512 };
#define GUEST_FRAME_MASK UINT64_C(0x000ffffffffff000)

struct guest_memory {
    struct view ram;   /* aligned to 8 bytes */
    uint64_t low_size; /* the rest lies at 4 GiB */
};

/* NULL unless all of them are RAM. The bytes may change at any time. */
const uint8_t *guest_memory_at(const struct guest_memory *memory, uint64_t physical, size_t size);

struct address_space {
    const struct guest_memory *memory;
    const uint8_t *top; /* the highest table, in RAM or a copy; NULL maps nothing */
    unsigned levels;
};
/* The space whose highest table is the page at `physical`. */
struct address_space address_space_at(const struct guest_memory *memory, uint64_t physical,
                                      unsigned levels);
/* The entry of the highest table that an address goes through. */
uint64_t address_space_top_entry(const struct address_space *space, uint64_t address);

struct guest_mapping {
    bool is_present, is_writable, is_executable;
    uint64_t physical;
    uint64_t size;  /* from the address to the end of its page, or of the hole */
    bool is_astray; /* a table on the way is not in RAM: a CPU may find more there than a hole */
};
/* What an address leads to. */
struct guest_mapping address_space_find(const struct address_space *space, uint64_t address);
/* False, and zeroes, unless all of it is mapped to RAM. */
bool address_space_read(const struct address_space *space, uint64_t address, void *target,
                        size_t size);

/* Either returns false to end a walk. */
struct code_visitor {
    bool (*table)(void *context, bool is_in_ram);
    bool (*code)(void *context, uint64_t address, struct guest_mapping mapping);
    void *context;
};
/* Visits each table and each executable page of the kernel's half, by rising address. */
void address_space_visit_code(const struct address_space *space,
                              const struct code_visitor *visitor);

#endif

#include "lib/scan/guest_memory.h"

#include <string.h>

#define HIGH_MEMORY (UINT64_C(1) << 32)
#define ENTRY_PRESENT UINT64_C(1)
#define ENTRY_WRITABLE UINT64_C(2)
#define ENTRY_LARGE UINT64_C(0x80)
#define ENTRY_NO_EXECUTE (UINT64_C(1) << 63)

const uint8_t *guest_memory_at(const struct guest_memory *memory, uint64_t physical, size_t size)
{
    uint64_t low = memory->low_size < memory->ram.size ? memory->low_size : memory->ram.size;
    uint64_t begin = 0, room = low;

    if (physical >= HIGH_MEMORY) {
        physical -= HIGH_MEMORY;
        begin = low;
        room = memory->ram.size - low;
    }
    return physical < room && size <= room - physical ? memory->ram.data + begin + physical : NULL;
}

static const uint8_t *table_at(const struct guest_memory *memory, uint64_t entry)
{
    return guest_memory_at(memory, entry & GUEST_FRAME_MASK, GUEST_PAGE_SIZE);
}

struct address_space address_space_at(const struct guest_memory *memory, uint64_t physical,
                                      unsigned levels)
{
    return (struct address_space){memory, table_at(memory, physical), levels};
}

/* Level 0 maps pages of 4 KiB. */
static unsigned shift_of(unsigned level)
{
    return 12 + 9 * level;
}

static uint64_t entry_of(const uint8_t *table, uint64_t index)
{
    const uint64_t *entries = (const void *)table;

    return table ? __atomic_load_n(entries + index % GUEST_TABLE_ENTRY_COUNT, __ATOMIC_RELAXED) : 0;
}

static bool is_leaf(uint64_t entry, unsigned level)
{
    return level == 0 || (level <= 2 && (entry & ENTRY_LARGE));
}

uint64_t address_space_top_entry(const struct address_space *space, uint64_t address)
{
    return entry_of(space->top, address >> shift_of(space->levels - 1));
}

struct guest_mapping address_space_find(const struct address_space *space, uint64_t address)
{
    uint64_t sign = address >> (shift_of(space->levels) - 1);
    bool is_canonical = sign == 0 || sign == UINT64_MAX >> (shift_of(space->levels) - 1);
    const uint8_t *table = is_canonical ? space->top : NULL;
    bool is_writable = true, is_executable = true;

    for (unsigned level = space->levels - 1;; level--) {
        uint64_t entry = entry_of(table, address >> shift_of(level));
        uint64_t mask = (UINT64_C(1) << shift_of(level)) - 1, size = mask - (address & mask) + 1;

        if (!(entry & ENTRY_PRESENT)) {
            return (struct guest_mapping){.size = size, .is_astray = is_canonical && !table};
        }
        is_writable = is_writable && (entry & ENTRY_WRITABLE);
        is_executable = is_executable && !(entry & ENTRY_NO_EXECUTE);
        if (is_leaf(entry, level)) {
            return (struct guest_mapping){
                true,          is_writable,
                is_executable, (entry & GUEST_FRAME_MASK & ~mask) | (address & mask),
                size,          false};
        }
        table = table_at(space->memory, entry);
    }
}

bool address_space_read(const struct address_space *space, uint64_t address, void *target,
                        size_t size)
{
    for (size_t done = 0, part; done < size; done += part) {
        struct guest_mapping mapping = address_space_find(space, address + done);
        const uint8_t *source;

        part = mapping.size < size - done ? mapping.size : size - done;
        source = mapping.is_present ? guest_memory_at(space->memory, mapping.physical, part) : NULL;
        if (!source) {
            memset(target, 0, size);
            return false;
        }
        memcpy((uint8_t *)target + done, source, part);
    }
    /* The compiler must not read the guest's bytes again in the place of the copy. */
    __asm__ volatile("" : : "r"(target) : "memory");
    return true;
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as there are levels */
static bool visit(const struct address_space *space, const struct code_visitor *visitor,
                  const uint8_t *table, unsigned level, uint64_t base, bool may_write)
{
    uint64_t size = UINT64_C(1) << shift_of(level);
    bool goes_on = visitor->table(visitor->context, table != NULL);

    for (uint64_t i = level == space->levels - 1 ? GUEST_TABLE_ENTRY_COUNT / 2 : 0;
         goes_on && i < GUEST_TABLE_ENTRY_COUNT; i++) {
        uint64_t entry = entry_of(table, i);
        bool is_writable = may_write && (entry & ENTRY_WRITABLE);

        if ((entry & (ENTRY_PRESENT | ENTRY_NO_EXECUTE)) != ENTRY_PRESENT) {
            continue;
        }
        if (is_leaf(entry, level)) {
            struct guest_mapping mapping = {
                true, is_writable, true, entry & GUEST_FRAME_MASK & ~(size - 1), size, false};

            goes_on = visitor->code(visitor->context, base + i * size, mapping);
        } else {
            goes_on = visit(space, visitor, table_at(space->memory, entry), level - 1,
                            base + i * size, is_writable);
        }
    }
    return goes_on;
}

void address_space_visit_code(const struct address_space *space, const struct code_visitor *visitor)
{
    (void)visit(space, visitor, space->top, space->levels - 1,
                UINT64_MAX << shift_of(space->levels), true);
}

/* Interrupt gates, as the CPUs see them: check_cpus.c makes sure that each uses this table. */
#include "lib/scan/checks.h"

enum { GATE_COUNT = 256, GATE_SIZE = 16, GATE_PRESENT = 0x8000, EXCEPTION_COUNT = 32 };

/* Exceptions that never come keep the gates of early boot, whose code was freed. Its pieces have 9
 * bytes, and 13 with indirect branch tracking. */
static bool is_stale(struct look *look, uint64_t vector, uint64_t handler)
{
    return vector < EXCEPTION_COUNT && !address_space_find(&look->space, handler).is_executable &&
           (look_is_symbol(look, handler - 9 * vector, SYMBOL_early_idt_handler_array) ||
            look_is_symbol(look, handler - 13 * vector, SYMBOL_early_idt_handler_array));
}

void check_gates(struct look *look)
{
    uint8_t gates[GATE_COUNT * GATE_SIZE];
    struct reader reader = reader_of(VIEW_OF_ARRAY(gates));

    look_read(look, LOOK_GATES, gates, sizeof gates);
    for (unsigned vector = 0; vector < GATE_COUNT; vector++) {
        uint64_t handler = reader_u32_le(&reader) & 0xffff;
        uint16_t flags = reader_u16_le(&reader);

        handler |= (uint64_t)reader_u16_le(&reader) << 16;
        handler |= reader_u64_le(&reader) << 32;
        if ((flags & GATE_PRESENT) && !look_is_entry(look, handler) &&
            !is_stale(look, vector, handler)) {
            look_suspect(look, FOUND_INTERRUPT_HOOKED, SUSPICION_FIRM, vector, "vector %u -> %s",
                         vector, look_name_of(look, handler).text);
        }
    }
}

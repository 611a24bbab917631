#include "nodeagent/helpers/monitor/cpu_state.h"

#include "lib/base/fields.h"

#include <string.h>

/* A section: its kind (u8), a number (u32), the name with its length, instance (u32), version
 * (u32), fields. */
static const uint8_t cpu_name[] = {3, 'c', 'p', 'u'};
enum { SECTION_FULL = 4, BEFORE_NAME_SIZE = 5, CPU_VERSION = 12 };

/* Where the fields of that version lie. QEMU keeps them as they are, for migrations to work, and
 * adds what is new in subsections behind them. */
enum {
    AT_HFLAGS = 144, /* QEMU's own flags; this one has 4 bytes */
    AT_IDT_BASE = 420,
    AT_SYSENTER_EIP = 448,
    AT_CR0 = 456,
    AT_CR3 = 472,
    AT_CR4 = 480,
    AT_DR0 = 488,
    AT_DR7 = 544,
    AT_EFER = 816,
    AT_LSTAR = 832,
    AT_CSTAR = 840,
    FIELDS_SIZE = 848, /* as far as they are read */
};

enum { HFLAG_SMM = 1 << 19, HFLAG_NESTED_GUEST = 1 << 21 };

static uint64_t field(struct view fields, size_t offset)
{
    struct reader reader = reader_from(fields, offset);

    return reader_u64(&reader);
}

static struct scan_cpu cpu_of(struct view fields)
{
    struct scan_cpu cpu = {
        .cr0 = field(fields, AT_CR0),
        .cr3 = field(fields, AT_CR3),
        .cr4 = field(fields, AT_CR4),
        .efer = field(fields, AT_EFER),
        .lstar = field(fields, AT_LSTAR),
        .cstar = field(fields, AT_CSTAR),
        .sysenter_eip = field(fields, AT_SYSENTER_EIP),
        .idt_base = field(fields, AT_IDT_BASE),
        .dr7 = field(fields, AT_DR7),
        .is_elsewhere = (field(fields, AT_HFLAGS) >> 32) & (HFLAG_SMM | HFLAG_NESTED_GUEST),
    };

    for (size_t i = 0; i < ARRAY_SIZE(cpu.dr); i++) {
        cpu.dr[i] = field(fields, AT_DR0 + i * sizeof cpu.dr[i]);
    }
    return cpu;
}

enum status cpu_state_parse(struct view state, unsigned cpu_count, struct scan_cpu *ret_cpus)
{
    unsigned count = 0;

    for (size_t from = BEFORE_NAME_SIZE; from < state.size;) {
        const uint8_t *name =
            memmem(state.data + from, state.size - from, cpu_name, sizeof cpu_name);
        struct reader reader = reader_of(state);
        uint32_t instance;
        struct view fields;

        if (!name) {
            break;
        }
        from = (size_t)(name - state.data) + sizeof cpu_name;
        (void)reader_view(&reader, from);
        instance = reader_u32(&reader);
        if (name[-BEFORE_NAME_SIZE] != SECTION_FULL || reader_u32(&reader) != CPU_VERSION) {
            continue;
        }
        fields = reader_view(&reader, FIELDS_SIZE);
        if (reader.bad || count == cpu_count || instance != count) {
            return STATUS_MALFORMED;
        }
        ret_cpus[count++] = cpu_of(fields);
    }
    return count == cpu_count ? STATUS_OK : STATUS_MALFORMED;
}

/* Memory says what a kernel would do. Only the registers say that it is this kernel that runs. */
#include "lib/scan/checks.h"
#include "lib/scan/locate.h"

enum { CR0_WRITE_PROTECT = 1 << 16, EFER_NO_EXECUTE = 1 << 11 };

/* While KVM in the guest runs a guest of its own, it leaves that one's entries in the registers
 * until it returns to user mode, and has itself notified of that. */
static bool lends_entries(struct look *look)
{
    unsigned count = look_has_symbol(look, SYMBOL_return_notifier_list) ? look_cpu_count(look) : 0;

    for (unsigned cpu = 0; cpu < count; cpu++) {
        if (look_u64(look,
                     look_cpu_base(look, cpu) + look_symbol(look, SYMBOL_return_notifier_list))) {
            return true;
        }
    }
    return false;
}

static void suspect_entry(struct look *look, unsigned index, unsigned which, uint64_t entry)
{
    static const char *const names[] = {"MSR_LSTAR", "MSR_CSTAR", "MSR_SYSENTER_EIP"};

    look_suspect(look, FOUND_ENTRY_HOOKED, lends_entries(look) ? SUSPICION_EXCUSED : SUSPICION_FIRM,
                 index * ARRAY_SIZE(names) + which, "%s of CPU %u -> %s", names[which], index,
                 look_name_of(look, entry).text);
}

static void judge_entries(struct look *look, unsigned index, const struct scan_cpu *cpu)
{
    /* AMD's processors keep only the low half of this one. */
    uint64_t sysenter =
        cpu->sysenter_eip >> 32 ? cpu->sysenter_eip : cpu->sysenter_eip | UINT64_MAX << 32;

    if (cpu->lstar != look_symbol(look, SYMBOL_entry_SYSCALL_64)) {
        suspect_entry(look, index, 0, cpu->lstar);
    }
    if (cpu->cstar && !look_is_entry(look, cpu->cstar)) {
        suspect_entry(look, index, 1, cpu->cstar);
    }
    if (cpu->sysenter_eip && !look_is_entry(look, sysenter)) {
        suspect_entry(look, index, 2, sysenter);
    }
}

/* What a CPU sets up on its way online. */
static void judge_state(struct look *look, unsigned index, const struct scan_cpu *cpu,
                        enum suspicion_kind kind)
{
    uint64_t pinned = look_has_symbol(look, SYMBOL_cr4_pinned_bits)
                          ? look_u64(look, look_symbol(look, SYMBOL_cr4_pinned_bits))
                          : 0;
    const char *off = !(cpu->cr0 & CR0_WRITE_PROTECT)  ? "write protection (CR0.WP)"
                      : !(cpu->efer & EFER_NO_EXECUTE) ? "no-execute (EFER.NXE)"
                      : (cpu->cr4 & pinned) != pinned  ? "a pinned bit of CR4, such as SMEP,"
                                                       : NULL;

    if (off) {
        look_suspect(look, FOUND_PROTECTION_OFF, kind, index, "%s of CPU %u", off, index);
    }
    if (cpu->idt_base != LOOK_GATES) {
        look_suspect(look, FOUND_INTERRUPT_HOOKED, kind, index, "CPU %u has a table of its own",
                     index);
    }
    if (locate_levels(cpu) != look->place.levels ||
        !look_table_agrees(look, cpu->cr3 & GUEST_FRAME_MASK)) {
        look_suspect(look, FOUND_KERNEL_REMAPPED, kind, index, "on CPU %u", index);
    }
}

static void list_breakpoints(struct look *look, const struct scan_cpu *cpu)
{
    for (unsigned i = 0; i < ARRAY_SIZE(cpu->dr); i++) {
        if ((cpu->dr7 >> 2 * i & 3) && cpu->dr[i] >= KERNEL_MAP) {
            look_list(look, FOUND_TRACED, "hardware breakpoint at %s",
                      look_name_of(look, cpu->dr[i]).text);
        }
    }
}

void check_cpus(struct look *look)
{
    size_t count = look->guest->cpu_count, running = 0;
    bool knows_online = look_has_symbol(look, SYMBOL___num_online_cpus);
    uint32_t online =
        knows_online ? look_u32(look, look_symbol(look, SYMBOL___num_online_cpus)) : 0;
    enum suspicion_kind kind = !knows_online    ? SUSPICION_SLOW
                               : online < count ? SUSPICION_EXCUSED
                                                : SUSPICION_FIRM;

    for (unsigned i = 0; i < count; i++) {
        const struct scan_cpu *cpu = &look->guest->cpus[i];

        running += cpu->is_elsewhere || locate_runs_a_kernel(cpu);
        if (cpu->is_elsewhere) {
            look_suspect(look, FOUND_UNSETTLED, SUSPICION_EXCUSED, i,
                         "CPU %u is in a nested guest or in SMM", i);
        } else if (locate_runs_a_kernel(cpu)) {
            judge_entries(look, i, cpu);
            judge_state(look, i, cpu, kind);
            list_breakpoints(look, cpu);
        }
    }
    if (running < online) {
        look_suspect(look, FOUND_ENTRY_HOOKED, SUSPICION_SLOW, UINT64_MAX,
                     "a CPU is online and has no entry");
    }
}

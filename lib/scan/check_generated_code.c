/* Code that the kernel makes while it runs. Its records say where that is, not what it should be.
 */
#include "lib/scan/checks.h"

enum { BPF_PACK_SIZE = 2 << 20 /* bytes, with one NUMA node */ };

static void own(struct look *look, uint64_t begin, uint64_t size, struct owner owner)
{
    if (!owners_add(look->owners, begin, size, owner)) {
        look->is_broken = true;
    }
}

static const struct owner bpf = {.kind = OWNER_BPF, .name = "BPF"};

/* Before Linux 6.9 the trampolines of a struct_ops have a page that only their map knows. */
static void own_map(struct look *look, uint64_t map, UNUSED void *context)
{
    if (look_is_symbol(look, look_field(look, map, MEMBER_bpf_map_ops),
                       SYMBOL_bpf_struct_ops_map_ops)) {
        map -= look_member(look, MEMBER_bpf_struct_ops_map_map);
        own(look, look_field(look, map, MEMBER_bpf_struct_ops_map_image), GUEST_PAGE_SIZE, bpf);
    }
}

static void own_bpf(struct look *look)
{
    if (look_has_symbol(look, SYMBOL_pack_list)) {
        for (struct walk walk = walk_list(look, look_symbol(look, SYMBOL_pack_list));
             walk_next(&walk);) {
            uint64_t pack = walk.at - look_member(look, MEMBER_bpf_prog_pack_list);

            own(look, look_field(look, pack, MEMBER_bpf_prog_pack_ptr), BPF_PACK_SIZE, bpf);
        }
        owners_sort(look->owners);
    }
    if (look_has_symbol(look, SYMBOL_bpf_kallsyms)) {
        for (struct walk walk = walk_list(look, look_symbol(look, SYMBOL_bpf_kallsyms));
             walk_next(&walk);) {
            uint64_t symbol = walk.at - look_member(look, MEMBER_bpf_ksym_lnode);
            uint64_t begin = look_field(look, symbol, MEMBER_bpf_ksym_start);

            if (!owners_find(look->owners, begin)) {
                own(look, begin, look_field(look, symbol, MEMBER_bpf_ksym_end) - begin, bpf);
            }
        }
    }
    if (look_has_symbol(look, SYMBOL_map_idr) &&
        look_has_member(look, MEMBER_bpf_struct_ops_map_image)) {
        look_visit_idr(look, look_symbol(look, SYMBOL_map_idr), own_map, NULL);
    }
}

static void own_ftrace(struct look *look)
{
    if (!look_has_symbol(look, SYMBOL_ftrace_ops_list)) {
        return;
    }
    for (struct walk walk = walk_list(look, look_symbol(look, SYMBOL_ftrace_ops_trampoline_list));
         walk_next(&walk);) {
        uint64_t ops = walk.at - look_member(look, MEMBER_ftrace_ops_list);
        uint64_t begin = look_field(look, ops, MEMBER_ftrace_ops_trampoline);

        own(look, begin, look_field(look, ops, MEMBER_ftrace_ops_trampoline_size),
            (struct owner){.kind = OWNER_FTRACE, .name = "ftrace"});
    }
}

static void own_slots(struct look *look, enum fact_symbol cache)
{
    uint64_t head;

    if (!look_has_symbol(look, cache)) {
        return;
    }
    head = look_symbol(look, cache) + look_member(look, MEMBER_kprobe_insn_cache_pages);
    for (struct walk walk = walk_list(look, head); walk_next(&walk);) {
        uint64_t page = walk.at - look_member(look, MEMBER_kprobe_insn_page_list);

        own(look, look_field(look, page, MEMBER_kprobe_insn_page_insns), GUEST_PAGE_SIZE,
            (struct owner){.kind = OWNER_KPROBES, .name = "kprobes"});
    }
}

/* Later kernels make the page that starts the next one, or kdump's, executable when they load it.
 */
static void own_kexec(struct look *look, enum fact_symbol loaded)
{
    uint64_t image = look_has_symbol(look, loaded) ? look_u64(look, look_symbol(look, loaded)) : 0;
    uint64_t number;

    if (!image) {
        return;
    }
    number = (look_field(look, image, MEMBER_kimage_control_code_page) -
              look_u64(look, look_symbol(look, SYMBOL_vmemmap_base))) /
             look->place.facts->page_record_size;
    own(look, look_u64(look, look_symbol(look, SYMBOL_page_offset_base)) + number * GUEST_PAGE_SIZE,
        GUEST_PAGE_SIZE, (struct owner){.kind = OWNER_KEXEC, .name = "kexec"});
}

void check_generated_code(struct look *look)
{
    own_bpf(look);
    own_ftrace(look);
    own_slots(look, SYMBOL_kprobe_insn_slots);
    own_slots(look, SYMBOL_kprobe_optinsn_slots);
    own_kexec(look, SYMBOL_kexec_image);
    own_kexec(look, SYMBOL_kexec_crash_image);
    if (look_has_symbol(look, SYMBOL_hv_hypercall_pg)) {
        own(look, look_u64(look, look_symbol(look, SYMBOL_hv_hypercall_pg)), GUEST_PAGE_SIZE,
            (struct owner){.kind = OWNER_HYPERVISOR, .name = "Hyper-V"});
    }
    owners_sort(look->owners);
}

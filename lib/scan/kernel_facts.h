/* The symbols, members and numbers that checks use, looked up once in a kernel's profile. */
#ifndef TCCP_SCAN_KERNEL_FACTS_H
#define TCCP_SCAN_KERNEL_FACTS_H

#include "lib/profile/kernel_profile.h"

/* clang-format off */
#define FACT_SYMBOL_LIST(X) \
    X(__entry_text_start) X(__entry_text_end) X(__fentry__) X(__kexec_lock) X(__num_online_cpus) \
    X(__per_cpu_offset) X(aggr_pre_handler) X(bpf_kallsyms) X(bpf_struct_ops_map_ops) \
    X(cr4_pinned_bits) X(current_task) X(direct_functions) X(early_idt_handler_array) \
    X(entry_SYSCALL_64) X(ftrace_caller) X(ftrace_list_end) X(ftrace_ops_list) \
    X(ftrace_ops_trampoline_list) X(ftrace_regs_caller) X(hv_hypercall_pg) X(init_pid_ns) \
    X(init_task) X(init_top_pgt) X(kexec_crash_image) X(kexec_image) X(kprobe_ftrace_handler) \
    X(kprobe_insn_slots) X(kprobe_optinsn_slots) X(kprobe_table) X(map_idr) X(mod_tree) \
    X(module_kset) X(modules) X(nr_cpu_ids) X(pack_list) X(page_offset_base) X(pcpu_hot) \
    X(pre_handler_kretprobe) X(pti_init) X(return_notifier_list) X(rodata_enabled) X(runqueues) \
    X(sys_call_table) X(system_state) X(tasklist_lock) X(text_mutex) X(thunks_initialized) \
    X(vmemmap_base) X(x64_sys_call)

#define FACT_MEMBER_LIST(X) \
    X(arch_optimized_insn, copied_insn) X(arch_optimized_insn, insn) X(bpf_binary_header, pages) \
    X(bpf_ksym, end) X(bpf_ksym, lnode) X(bpf_ksym, start) X(bpf_map, ops) X(bpf_prog_pack, list) \
    X(bpf_prog_pack, ptr) X(bpf_struct_ops_map, image) X(bpf_struct_ops_map, map) \
    X(ftrace_func_entry, direct) X(ftrace_func_entry, ip) X(ftrace_hash, buckets) \
    X(ftrace_hash, size_bits) X(ftrace_ops, flags) X(ftrace_ops, func) X(ftrace_ops, func_hash) \
    X(ftrace_ops, list) X(ftrace_ops, next) X(ftrace_ops, saved_func) X(ftrace_ops, trampoline) \
    X(ftrace_ops, trampoline_size) X(ftrace_ops_hash, filter_hash) X(idr, idr_rt) \
    X(kimage, control_code_page) X(kobject, entry) X(kprobe, addr) X(kprobe, flags) \
    X(kprobe, list) X(kprobe, opcode) X(kprobe, post_handler) X(kprobe, pre_handler) \
    X(kprobe_insn_cache, pages) X(kprobe_insn_page, insns) X(kprobe_insn_page, list) \
    X(kretprobe, entry_handler) X(kretprobe, handler) X(kset, list) X(latch_tree_root, tree) \
    X(mm_struct, pgd) X(mod_tree_node, mod) X(mod_tree_node, node) X(mod_tree_root, root) \
    X(module, core_layout) X(module, init_layout) X(module, list) X(module, mem) X(module, mkobj) \
    X(module, name) X(module, state) X(module, taints) X(module_kobject, kobj) \
    X(module_kobject, mod) X(module_layout, base) X(module_layout, text_size) \
    X(module_memory, base) X(module_memory, size) X(optimized_kprobe, optinsn) \
    X(pcpu_hot, current_task) X(pid, tasks) X(pid_namespace, idr) X(rb_node, rb_left) \
    X(rb_node, rb_right) X(rq, idle) X(signal_struct, thread_head) X(task_struct, children) \
    X(task_struct, comm) X(task_struct, exit_state) X(task_struct, group_leader) \
    X(task_struct, mm) X(task_struct, pid) X(task_struct, pid_links) X(task_struct, sibling) \
    X(task_struct, signal) X(task_struct, tasks) X(task_struct, thread_node) X(xa_node, slots) \
    X(xarray, xa_head)
/* clang-format on */

enum fact_symbol {
#define X(name) SYMBOL_##name,
    FACT_SYMBOL_LIST(X)
#undef X
        FACT_SYMBOL_COUNT
};

enum fact_member {
#define X(type, name) MEMBER_##type##_##name,
    FACT_MEMBER_LIST(X)
#undef X
        FACT_MEMBER_COUNT
};

struct kernel_facts {
    bool has_symbol[FACT_SYMBOL_COUNT], has_member[FACT_MEMBER_COUNT];
    uint64_t symbols[FACT_SYMBOL_COUNT]; /* as linked */
    uint32_t members[FACT_MEMBER_COUNT]; /* offsets */
    uint32_t system_running;             /* of system_state */
    uint32_t ftrace_modifies_ip;         /* a flag of ftrace_ops */
    uint32_t module_init_text;           /* bytes from module.mem to the part with that code */
    uint32_t page_record_size;           /* bytes of a struct page; not 0 */
};

/* What the kernel does not have is marked so. */
void kernel_facts_find(const struct kernel_profile *profile, struct kernel_facts *ret_facts);

/* "init_task", "task_struct.pid" */
const char *fact_symbol_name(enum fact_symbol symbol);
const char *fact_member_name(enum fact_member member);

#endif

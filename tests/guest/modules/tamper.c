/*
 * Makes one change at a time to the kernel of a throwaway test guest, for lib/scan to name it:
 *
 *     echo NAME > /sys/module/tamper/parameters/change        "none" only undoes the last one
 *
 * "settle" changes nothing, and waits for what the kernel has left for later.
 * No change alters what the guest does: each hook jumps straight on to what it has replaced.
 */
#include <asm/desc.h>
#include <asm/trapnr.h>
#include <asm/unistd.h>
#include <linux/ftrace.h>
#include <linux/kprobes.h>
#include <linux/kthread.h>
#include <linux/module.h>
#include <linux/pid_namespace.h>
#include <linux/sched/signal.h>
#include <linux/seq_file.h>
#include <linux/tracepoint.h>
#include <linux/vmalloc.h>

enum { JUMP = 0xe9, JUMP_SIZE = 5, LAST_CPU = 1 };

/* --- tools --- */

static unsigned long (*lookup)(const char *name);
#define SYMBOL(name) ((void *)lookup(#name))

static void set_cr0(unsigned long value)
{
    asm volatile("mov %0, %%cr0" : : "r"(value) : "memory");
}

static void poke(void *address, const void *bytes, size_t size)
{
    unsigned long flags, cr0 = read_cr0();

    local_irq_save(flags);
    set_cr0(cr0 & ~X86_CR0_WP);
    memcpy(address, bytes, size);
    set_cr0(cr0);
    local_irq_restore(flags);
}

/* What the change has overwritten, and what else undoes it. */
static struct {
    void *address;
    u8 bytes[16];
    size_t size;
    void (*undo)(void);
} last;

static void overwrite(void *address, const void *bytes, size_t size)
{
    last.address = address;
    last.size = size;
    memcpy(last.bytes, address, size);
    poke(address, bytes, size);
}

static void jump_encode(u8 *code, const u8 *from, const u8 *to)
{
    s32 distance = to - from - JUMP_SIZE;

    code[0] = JUMP;
    memcpy(code + 1, &distance, sizeof distance);
}

static noinline void room(void)
{
    asm volatile(".fill 64, 1, 0x90");
}

/* Code in this module that jumps to `target`. */
static void *detour(void *target)
{
    u8 *at = (u8 *)room + 24, code[JUMP_SIZE];

    jump_encode(code, at, target);
    poke(at, code, sizeof code);
    return at;
}

static void hook_pointer(void *slot)
{
    void *hook = detour(*(void **)slot);

    overwrite(slot, &hook, sizeof hook);
}

/* Only for functions that a test guest never calls. */
static void hook_code(u8 *at)
{
    u8 code[JUMP_SIZE];

    jump_encode(code, at, detour(at + JUMP_SIZE));
    overwrite(at, code, sizeof code);
}

/* The first call or jump in a function that leads to `target`. */
static u8 *branch_to(u8 *at, const u8 *target)
{
    while ((at[0] != JUMP && at[0] != 0xe8) || at + JUMP_SIZE + *(s32 *)(at + 1) != target) {
        at++;
    }
    return at;
}

static unsigned long ftrace_site(const char *function)
{
    return ((unsigned long (*)(unsigned long))SYMBOL(ftrace_location))(lookup(function));
}

static void settle(void)
{
    flush_work(SYMBOL(init_free_wq));
    ((void (*)(void))SYMBOL(wait_for_kprobe_optimizer))();
}

/* --- code and constants --- */

static void change_syscall(void)
{
    hook_pointer((void **)SYMBOL(sys_call_table) + __NR_getdents64);
}

static void change_syscall_switch(void)
{
    hook_code(branch_to(SYMBOL(x64_sys_call), SYMBOL(__x64_sys_swapoff)));
}

static void change_syscall_entry(void)
{
    hook_code((u8 *)ftrace_site("__x64_sys_swapoff"));
}

static void change_text(void)
{
    hook_code(branch_to(SYMBOL(kernel_halt), SYMBOL(machine_halt)));
}

static void change_table(void)
{
    hook_pointer(&((struct seq_operations *)SYMBOL(tcp4_seq_ops))->show);
}

static void change_banner(void)
{
    overwrite(SYMBOL(linux_banner), "l", 1);
}

static void change_sealed(void)
{
    hook_pointer(&((struct file_operations *)SYMBOL(ptmx_fops))->open);
}

/* From one function of the kernel to another: only the digest of constants shows it. */
static void change_constant(void)
{
    void *other = noop_llseek;

    overwrite(&((struct file_operations *)SYMBOL(ptmx_fops))->llseek, &other, sizeof other);
}

static void flush_tlbs(void)
{
    ((void (*)(void))SYMBOL(flush_tlb_all))();
}

/* The kernel runs on a patched copy, and the clean one stays where it was loaded. */
static void change_copy(void)
{
    static struct page *pages;
    u8 *at = branch_to(SYMBOL(kernel_halt), SYMBOL(machine_halt)), *copy;
    unsigned level;
    pte_t *entry = lookup_address((unsigned long)at, &level), changed;
    unsigned long offset = (unsigned long)at & (page_level_size(level) - 1);

    pages = pages ? pages : alloc_pages(GFP_KERNEL, get_order(PMD_SIZE));
    copy = page_address(pages);
    memcpy(copy, at - offset, page_level_size(level));
    jump_encode(copy + offset, at, detour(SYMBOL(machine_halt)));
    changed.pte = (entry->pte & ~PTE_PFN_MASK) | __pa(copy);
    last.address = entry;
    last.size = sizeof *entry;
    memcpy(last.bytes, entry, sizeof *entry);
    WRITE_ONCE(*entry, changed);
    flush_tlbs();
    last.undo = flush_tlbs;
}

static void *stray;

static void stray_free(void)
{
    ((int (*)(void *, int))SYMBOL(set_memory_nx))(stray, 1);
    vfree(stray);
}

static void change_unowned(void)
{
    stray = vzalloc(PAGE_SIZE);
    ((int (*)(void *, int))SYMBOL(set_memory_x))(stray, 1);
    last.undo = stray_free;
}

/* --- one CPU --- */

static void change_gate(void)
{
    gate_desc *gates = SYMBOL(idt_table), gate = gates[X86_TRAP_OF];
    unsigned long hook = (unsigned long)detour((void *)gate_offset(&gate));

    gate.offset_low = hook;
    gate.offset_middle = hook >> 16;
    overwrite(&gates[X86_TRAP_OF], &gate, sizeof gate);
}

static void lstar_back(void)
{
    wrmsrl_on_cpu(LAST_CPU, MSR_LSTAR, lookup("entry_SYSCALL_64"));
}

static void change_lstar(void)
{
    wrmsrl_on_cpu(LAST_CPU, MSR_LSTAR, (unsigned long)detour(SYMBOL(entry_SYSCALL_64)));
    last.undo = lstar_back;
}

static void gates_load(void *address)
{
    native_load_idt(&(struct desc_ptr){PAGE_SIZE - 1, (unsigned long)address});
}

static void gates_back(void)
{
    smp_call_function_single(LAST_CPU, gates_load, (void *)CPU_ENTRY_AREA_RO_IDT, true);
}

static void change_gates(void)
{
    static u8 gates[PAGE_SIZE] __aligned(16);

    memcpy(gates, SYMBOL(idt_table), sizeof gates);
    smp_call_function_single(LAST_CPU, gates_load, gates, true);
    last.undo = gates_back;
}

static void protection_flip(void *unused)
{
    set_cr0(read_cr0() ^ X86_CR0_WP);
}

static void change_unprotect(void)
{
    smp_call_function_single(LAST_CPU, protection_flip, NULL, true);
    last.undo = change_unprotect;
}

/* --- lists --- */

static struct module *bystander;

static void module_back(void)
{
    list_add(&bystander->list, SYMBOL(modules));
}

static void change_module(void)
{
    bystander = ((struct module * (*)(const char *)) SYMBOL(find_module))("bystander");
    list_del(&bystander->list);
    last.undo = module_back;
}

static void module_wholly_back(void)
{
    module_back();
    list_add(&bystander->mkobj.kobj.entry, &bystander->mkobj.kobj.kset->list);
    ((void (*)(struct module *))SYMBOL(mod_tree_insert))(bystander);
}

static void change_module_wholly(void)
{
    change_module();
    list_del(&bystander->mkobj.kobj.entry);
    ((void (*)(struct module *))SYMBOL(mod_tree_remove))(bystander);
    last.undo = module_wholly_back;
}

static void module_freed_back(void)
{
    module_wholly_back();
    bystander->state = MODULE_STATE_LIVE;
}

/* An honest module looks like this too, between its removal and the freeing of its memory. */
static void change_module_freed(void)
{
    change_module_wholly();
    bystander->state = MODULE_STATE_UNFORMED;
    last.undo = module_freed_back;
}

static struct task_struct *lurker;

static int lurk(void *unused)
{
    for (;;) {
        schedule_timeout_idle(MAX_SCHEDULE_TIMEOUT);
    }
    return 0;
}

static void task_back(void)
{
    write_lock_irq(SYMBOL(tasklist_lock));
    list_add_tail_rcu(&lurker->tasks, &init_task.tasks);
    list_add_tail(&lurker->sibling, &lurker->real_parent->children);
    write_unlock_irq(SYMBOL(tasklist_lock));
}

static void change_task(void)
{
    write_lock_irq(SYMBOL(tasklist_lock));
    list_del_rcu(&lurker->tasks);
    list_del(&lurker->sibling);
    write_unlock_irq(SYMBOL(tasklist_lock));
    last.undo = task_back;
}

static void id_back(void)
{
    idr_replace(&init_pid_ns.idr, task_pid(lurker), lurker->pid);
}

static void change_task_id(void)
{
    idr_replace(&init_pid_ns.idr, NULL, lurker->pid);
    last.undo = id_back;
}

/* --- the kernel's own means --- */

static void notrace on_function(unsigned long ip, unsigned long parent, struct ftrace_ops *ops,
                                struct ftrace_regs *registers)
{
}

static struct ftrace_ops tracer;

static void tracer_end(void)
{
    unregister_ftrace_function(&tracer);
    ftrace_free_filter(&tracer);
}

static void tracer_begin(char *function, unsigned long flags)
{
    unsigned long site = ftrace_site(function);

    tracer = (struct ftrace_ops){.func = on_function, .flags = flags};
    if (ftrace_set_filter_ip(&tracer, site, 0, 0) == 0 && register_ftrace_function(&tracer) == 0) {
        last.undo = tracer_end;
    }
}

static void change_ftrace(void)
{
    tracer_begin("kernel_halt", 0);
}

static void change_ftrace_syscall(void)
{
    tracer_begin("__x64_sys_swapoff", FTRACE_OPS_FL_SAVE_REGS | FTRACE_OPS_FL_IPMODIFY);
}

static int on_probe(struct kprobe *probe, struct pt_regs *registers)
{
    return 0;
}

static struct kprobe probe;

static void probe_end(void)
{
    unregister_kprobe(&probe);
    settle();
}

static void change_kprobe(void)
{
    u8 *entry = (u8 *)ftrace_site("kernel_halt");

    /* Behind the place that ftrace has, so that the text itself is changed. */
    probe = (struct kprobe){.addr = entry + MCOUNT_INSN_SIZE, .pre_handler = on_probe};
    if (register_kprobe(&probe) == 0) {
        last.undo = probe_end;
    }
}

static void on_tracepoint(void *data, struct task_struct *task)
{
}

static void tracepoint_end(void)
{
    tracepoint_probe_unregister(SYMBOL(__tracepoint_sched_process_free), on_tracepoint, NULL);
}

static void change_tracepoint(void)
{
    tracepoint_probe_register(SYMBOL(__tracepoint_sched_process_free), on_tracepoint, NULL);
    last.undo = tracepoint_end;
}

/* --- the parameter --- */

static void change_none(void)
{
}

/* clang-format off */
#define CHANGE_LIST(X) \
    X(none) X(syscall) X(syscall_switch) X(syscall_entry) X(text) X(table) X(banner) X(sealed) \
    X(constant) X(copy) X(unowned) X(gate) X(lstar) X(gates) X(unprotect) X(module) \
    X(module_wholly) X(module_freed) X(task) X(task_id) X(ftrace) X(ftrace_syscall) X(kprobe) \
    X(tracepoint)
/* clang-format on */
static const struct {
    const char *name;
    void (*make)(void);
} changes[] = {
#define X(name) {#name, change_##name},
    CHANGE_LIST(X)
#undef X
};

static int change_set(const char *name, const struct kernel_param *parameter)
{
    size_t i = 0;

    if (sysfs_streq(name, "settle")) {
        settle();
        return 0;
    }
    while (i < ARRAY_SIZE(changes) && !sysfs_streq(name, changes[i].name)) {
        i++;
    }
    if (i == ARRAY_SIZE(changes) || !lurker) {
        return -EINVAL;
    }
    if (last.size) {
        poke(last.address, last.bytes, last.size);
    }
    if (last.undo) {
        last.undo();
    }
    memset(&last, 0, sizeof last);
    changes[i].make();
    return 0;
}

static const struct kernel_param_ops change_ops = {.set = change_set};
module_param_cb(change, &change_ops, NULL, 0200);

static int __init tamper_begin(void)
{
    /* Modules are not given this function, but a probe that is never armed finds it. */
    static struct kprobe finder = {.symbol_name = "kallsyms_lookup_name",
                                   .flags = KPROBE_FLAG_DISABLED};

    if (register_kprobe(&finder) != 0) {
        return -ENOENT;
    }
    lookup = (void *)finder.addr;
    unregister_kprobe(&finder);
    lurker = kthread_run(lurk, NULL, "lurker");
    return PTR_ERR_OR_ZERO(lurker);
}

module_init(tamper_begin);
/* The word for which the kernel lets a module use all of its functions. */
MODULE_LICENSE("Dual BSD/GPL");

#include "tests/support/health/toy_guest.h"

#include "lib/profile/profile_format.h"

#include <stdlib.h>
#include <string.h>

#define LINKED UINT64_C(0xffffffff81000000)
#define SLIDE (TOY_TEXT - LINKED)
#define BANNER "Linux version 6.1.0-toy\n"
#define AT(object, member) ((object) + toy_member(MEMBER_##member))

enum {
    PAGE = GUEST_PAGE_SIZE,
    /* Offsets in the image. */
    RODATA = 0x2000,
    CALLS = 0x2100,
    CALL_COUNT = 64,
    KILL = 62,
    TOP = 0x3000,
    DATA = 0x4000,
    SLOT_SIZE = 0x400, /* for each variable */
    IMAGE_SIZE = DATA + (FACT_SYMBOL_COUNT + 4) / 4 * 4 * SLOT_SIZE,
};

/* --- names --- */

uint64_t toy_symbol(enum fact_symbol symbol)
{
    static const uint64_t special[FACT_SYMBOL_COUNT] = {
        [SYMBOL___entry_text_start] = TOY_TEXT + 0x100,
        [SYMBOL_entry_SYSCALL_64] = TOY_TEXT + 0x110,
        [SYMBOL___entry_text_end] = TOY_TEXT + 0x200,
        [SYMBOL_ftrace_caller] = TOY_TEXT + 0x300,
        [SYMBOL_sys_call_table] = TOY_TEXT + CALLS,
        [SYMBOL_init_top_pgt] = TOY_TEXT + TOP,
        [SYMBOL_current_task] = 8,
        [SYMBOL_return_notifier_list] = 16,
        [SYMBOL_runqueues] = 24,
    };

    return special[symbol] ? special[symbol] : TOY_TEXT + DATA + (uint64_t)symbol * SLOT_SIZE;
}

static bool is_of(enum fact_member member, const char *type)
{
    return strncmp(fact_member_name(member), type, strcspn(type, ".") + 1) == 0;
}

/* Members follow each other at even distances, which are small in types that lie within others. */
uint64_t toy_member(enum fact_member member)
{
    static const char *const inner[] = {
        "arch_optimized_insn.", "idr.",           "kobject.", "latch_tree_root.",
        "module_kobject.",      "module_layout.", "rb_node.", "xarray."};
    uint64_t index = 0;

    while (index < member &&
           is_of((enum fact_member)(member - index - 1), fact_member_name(member))) {
        index++;
    }
    for (size_t i = 0; i < ARRAY_SIZE(inner); i++) {
        if (is_of(member, inner[i])) {
            return 16 * index;
        }
    }
    return 64 * index +
           (is_of(member, "kretprobe.") || is_of(member, "optimized_kprobe.") ? 512 : 64);
}

/* --- memory --- */

uint64_t toy_page(struct toy_guest *toy)
{
    toy->used = (toy->used + PAGE - 1) / PAGE * PAGE + PAGE;
    ASSERT(toy->used <= TOY_RAM_SIZE);
    return TOY_RAM + toy->used - PAGE;
}

static uint64_t object_new(struct toy_guest *toy)
{
    toy->used += SLOT_SIZE;
    ASSERT(toy->used <= TOY_RAM_SIZE);
    return TOY_DIRECT + toy->used - SLOT_SIZE;
}

void toy_map(struct toy_guest *toy, uint64_t top, uint64_t address, uint64_t physical,
             enum toy_access access)
{
    for (unsigned level = toy->levels; level-- > 0;) {
        uint64_t *entry =
            (uint64_t *)(void *)(toy->ram + (top - TOY_RAM)) + (address >> (12 + 9 * level)) % 512;

        if (level == 0) {
            *entry =
                physical | (access == TOY_WRITE ? 3 : 1) | (uint64_t)(access != TOY_EXECUTE) << 63;
        } else if (!*entry) {
            *entry = toy_page(toy) | 3;
        }
        top = *entry & GUEST_FRAME_MASK;
    }
}

uint8_t *toy_at(const struct toy_guest *toy, uint64_t address)
{
    struct guest_memory memory = {{toy->ram, TOY_RAM_SIZE}, 0};
    struct address_space space = address_space_at(&memory, toy->top, toy->levels);
    struct guest_mapping mapping = address_space_find(&space, address);

    ASSERT(mapping.is_present);
    return toy->ram + (mapping.physical - TOY_RAM);
}

uint64_t toy_get(const struct toy_guest *toy, uint64_t address)
{
    uint64_t value;

    memcpy(&value, toy_at(toy, address), sizeof value);
    return value;
}

void toy_put(struct toy_guest *toy, uint64_t address, uint64_t value)
{
    memcpy(toy_at(toy, address), &value, sizeof value);
}

void toy_branch(struct toy_guest *toy, uint64_t address, uint8_t opcode, uint64_t target)
{
    uint32_t distance = (uint32_t)(target - address - 5);

    *toy_at(toy, address) = opcode;
    memcpy(toy_at(toy, address + 1), &distance, sizeof distance);
}

/* Lists are only ever walked forwards, and so have no other pointer here. */
static void link_add(struct toy_guest *toy, uint64_t head, uint64_t link)
{
    toy_put(toy, link, toy_get(toy, head) ? toy_get(toy, head) : head);
    toy_put(toy, head, link);
}

void toy_unlink(struct toy_guest *toy, uint64_t link)
{
    uint64_t before = link;

    while (toy_get(toy, before) != link) {
        before = toy_get(toy, before);
    }
    toy_put(toy, before, toy_get(toy, link));
}

void toy_gate(struct toy_guest *toy, unsigned vector, uint64_t handler)
{
    uint64_t gate = LOOK_GATES + UINT64_C(16) * vector;

    toy_put(toy, gate, (handler & 0xffff) | UINT64_C(0x8e000010) << 16 | handler >> 16 << 48);
    toy_put(toy, gate + 8, handler >> 32);
}

uint64_t toy_probe(struct toy_guest *toy, uint64_t address)
{
    uint64_t probe = object_new(toy);

    toy_put(toy, toy_symbol(SYMBOL_kprobe_table), probe);
    toy_put(toy, AT(probe, kprobe_addr), address);
    toy_put(toy, AT(probe, kprobe_pre_handler), TOY_TEXT);
    toy_put(toy, AT(probe, kprobe_opcode), *toy_at(toy, address));
    *toy_at(toy, address) = 0xcc;
    return probe;
}

/* --- the kernel --- */

static void image_make(struct toy_guest *toy)
{
    toy->used = PAGE + IMAGE_SIZE;
    toy->top = TOY_RAM + PAGE + TOP;
    for (uint64_t at = 0; at < IMAGE_SIZE; at += PAGE) {
        toy_map(toy, toy->top, TOY_TEXT + at, TOY_RAM + PAGE + at,
                at < RODATA ? TOY_EXECUTE
                : at < TOP  ? TOY_READ
                            : TOY_WRITE);
    }
    for (uint64_t at = 0; at < TOY_RAM_SIZE; at += PAGE) {
        toy_map(toy, toy->top, TOY_DIRECT + at, TOY_RAM + at, TOY_WRITE);
    }
    toy_map(toy, toy->top, LOOK_GATES, toy_page(toy), TOY_READ);
    toy_map(toy, toy->top, TOY_MODULE_CODE, toy_page(toy), TOY_EXECUTE);
    toy_map(toy, toy->top, TOY_MODULE, toy_page(toy), TOY_WRITE);
    toy_map(toy, toy->top, TOY_BPF, toy_page(toy), TOY_EXECUTE);

    memset(toy_at(toy, TOY_TEXT), 0x90, RODATA);
    memcpy(toy_at(toy, TOY_FUNCTION), "\x0f\x1f\x44\x00\x00", 5);
    toy_branch(toy, TOY_JUMP_LABEL, 0xe9, TOY_PLAIN);
    toy_branch(toy, TOY_STATIC_CALL, 0xe8, TOY_TEXT);
    memcpy(toy_at(toy, TOY_RETURN), "\xc3\xcc\xcc\xcc\xcc", 5);
    memcpy(toy_at(toy, TOY_TEXT + RODATA), BANNER, sizeof BANNER);
    for (unsigned i = 0; i < CALL_COUNT; i++) {
        toy_put(toy, TOY_TEXT + CALLS + UINT64_C(8) * i, i == KILL ? TOY_FUNCTION : TOY_TEXT);
        toy_gate(toy, i, toy_symbol(SYMBOL_entry_SYSCALL_64));
    }
    toy_put(toy, toy_symbol(SYMBOL_system_state), 3);
    toy_put(toy, toy_symbol(SYMBOL_rodata_enabled), 1);
}

static void code_make(struct toy_guest *toy)
{
    uint64_t set = object_new(toy), node = object_new(toy), pack = object_new(toy);
    const uint64_t empty[] = {toy_symbol(SYMBOL_bpf_kallsyms),
                              toy_symbol(SYMBOL_ftrace_ops_trampoline_list),
                              AT(toy_symbol(SYMBOL_kprobe_insn_slots), kprobe_insn_cache_pages),
                              AT(toy_symbol(SYMBOL_kprobe_optinsn_slots), kprobe_insn_cache_pages)};

    for (size_t i = 0; i < ARRAY_SIZE(empty); i++) {
        toy_put(toy, empty[i], empty[i]);
    }
    toy_put(toy, toy_symbol(SYMBOL_ftrace_ops_list), toy_symbol(SYMBOL_ftrace_list_end));
    link_add(toy, toy_symbol(SYMBOL_pack_list), AT(pack, bpf_prog_pack_list));
    toy_put(toy, AT(pack, bpf_prog_pack_ptr), TOY_BPF);

    memcpy(toy_at(toy, AT(TOY_MODULE, module_name)), "toy", sizeof "toy");
    toy_put(toy, AT(AT(TOY_MODULE, module_core_layout), module_layout_base), TOY_MODULE_CODE);
    toy_put(toy, AT(AT(TOY_MODULE, module_core_layout), module_layout_text_size), PAGE);
    link_add(toy, toy_symbol(SYMBOL_modules), AT(TOY_MODULE, module_list));
    toy_put(toy, toy_symbol(SYMBOL_module_kset), set);
    link_add(toy, AT(set, kset_list), AT(TOY_MODULE, module_mkobj));
    toy_put(toy, AT(AT(TOY_MODULE, module_mkobj), module_kobject_mod), TOY_MODULE);
    toy_put(toy, AT(toy_symbol(SYMBOL_mod_tree), mod_tree_root_root), AT(node, mod_tree_node_node));
    toy_put(toy, AT(node, mod_tree_node_mod), TOY_MODULE);
}

/* parent: 0 for a thread of `leader`. */
static void task_make(struct toy_guest *toy, uint64_t task, uint64_t leader, uint64_t parent)
{
    uint64_t signal =
        leader == task ? object_new(toy) : toy_get(toy, AT(leader, task_struct_signal));

    toy_put(toy, AT(task, task_struct_group_leader), leader);
    toy_put(toy, AT(task, task_struct_signal), signal);
    toy_put(toy, AT(task, task_struct_children), AT(task, task_struct_children));
    link_add(toy, AT(signal, signal_struct_thread_head), AT(task, task_struct_thread_node));
    if (parent) {
        link_add(toy, AT(toy_symbol(SYMBOL_init_task), task_struct_tasks),
                 AT(task, task_struct_tasks));
        link_add(toy, AT(parent, task_struct_children), AT(task, task_struct_sibling));
    }
}

static void tasks_make(struct toy_guest *toy)
{
    uint64_t first = toy_symbol(SYMBOL_init_task), ids = object_new(toy), memory = object_new(toy);

    task_make(toy, first, first, 0);
    toy_put(toy, AT(toy_symbol(SYMBOL_init_pid_ns), pid_namespace_idr), ids + 2);
    toy_put(toy, AT(memory, mm_struct_pgd), TOY_DIRECT + (toy->top - TOY_RAM));
    for (uint64_t i = 0; i < TOY_TASK_COUNT; i++) {
        uint64_t task = toy->tasks[i] = object_new(toy), id = object_new(toy);

        task_make(toy, task, i == 2 ? toy->tasks[1] : task,
                  i == 0   ? first
                  : i == 1 ? toy->tasks[0]
                           : 0);
        toy_put(toy, AT(task, task_struct_pid), i + 1);
        toy_put(toy, AT(task, task_struct_mm), i ? memory : 0);
        strcpy((char *)toy_at(toy, AT(task, task_struct_comm)), i ? "sh" : "init");
        toy_put(toy, AT(ids, xa_node_slots) + 8 * (i + 1), id);
        toy_put(toy, AT(id, pid_tasks), AT(task, task_struct_pid_links));
    }
    toy_put(toy, toy_symbol(SYMBOL_nr_cpu_ids), TOY_CPU_COUNT);
    toy_put(toy, toy_symbol(SYMBOL___num_online_cpus), TOY_CPU_COUNT);
    for (uint64_t i = 0; i < TOY_CPU_COUNT; i++) {
        uint64_t base = object_new(toy);

        toy_put(toy, toy_symbol(SYMBOL___per_cpu_offset) + 8 * i, base);
        toy_put(toy, base + toy_symbol(SYMBOL_current_task), toy->tasks[i]);
        toy->cpus[i] = (struct scan_cpu){.cr0 = 0x80050033,
                                         .cr3 = toy->top,
                                         .cr4 = toy->levels == 5 ? 0x1020 : 0x20,
                                         .efer = 0xd01,
                                         .lstar = toy_symbol(SYMBOL_entry_SYSCALL_64),
                                         .idt_base = LOOK_GATES};
    }
}

/* --- its profile (lib/profile/profile_format.h) --- */

static uint32_t linked(uint64_t address)
{
    return (uint32_t)(address < KERNEL_MAP ? address : address - SLIDE);
}

static void symbol_add(struct writer *parts, const char *name, uint64_t address)
{
    writer_u64(&parts[KERNEL_PART_SYMBOL_INDEX], name_key(NAME_KEY_EMPTY, view_string(name)));
    writer_u32(&parts[KERNEL_PART_SYMBOL_INDEX], linked(address));
    if (address >= KERNEL_MAP) {
        writer_u32(&parts[KERNEL_PART_SYMBOLS], linked(address));
        writer_u32(&parts[KERNEL_PART_SYMBOLS], (uint32_t)parts[KERNEL_PART_SYMBOL_NAMES].size);
        writer_u16(&parts[KERNEL_PART_SYMBOLS], 0);
        writer_view(&parts[KERNEL_PART_SYMBOL_NAMES],
                    (struct view){(const uint8_t *)name, strlen(name) + 1});
    }
}

static void site_add(struct writer *parts, uint64_t address, enum kernel_site_kind kind,
                     uint64_t target)
{
    writer_u32(&parts[KERNEL_PART_SITES], linked(address));
    writer_u8(&parts[KERNEL_PART_SITES], (uint8_t)kind);
    writer_u8(&parts[KERNEL_PART_SITES], 5);
    writer_u32(&parts[KERNEL_PART_SITES], linked(target));
}

static void piece_add(void *argument, const struct page_piece *piece)
{
    struct writer *parts = argument;

    if (piece->is_head) {
        writer_u16(&parts[KERNEL_PART_PAGES], piece->checksum);
    } else {
        uint8_t *at = parts[KERNEL_PART_SYMBOLS].data + piece->symbol * SYMBOL_RECORD_SIZE +
                      SYMBOL_CHECKSUM_OFFSET;

        at[0] = (uint8_t)(piece->checksum >> 8);
        at[1] = (uint8_t)piece->checksum;
    }
}

static void profile_make(struct toy_guest *toy, bool has_types)
{
    struct kernel_profile *profile = toy->profiles.kernels;
    struct writer *parts = toy->parts;

    for (unsigned i = 0; i < KERNEL_PART_COUNT; i++) {
        parts[i] = writer_new(TOY_RAM_SIZE);
    }
    for (enum fact_symbol i = 0; i < FACT_SYMBOL_COUNT; i++) {
        if (i != SYMBOL_pcpu_hot) {
            symbol_add(parts, fact_symbol_name(i), toy_symbol(i));
        }
    }
    symbol_add(parts, "__x64_sys_kill", TOY_FUNCTION);
    symbol_add(parts, "__x64_sys_ni_syscall", TOY_TEXT);
    symbol_add(parts, "helper", TOY_JUMP_LABEL);
    symbol_add(parts, "linux_banner", TOY_TEXT + RODATA);
    symbol_add(parts, "behind_the_calls", TOY_TEXT + CALLS + UINT64_C(8) * CALL_COUNT);
    for (enum fact_member i = 0; has_types && i < FACT_MEMBER_COUNT; i++) {
        if (i != MEMBER_module_mem) {
            writer_u64(&parts[KERNEL_PART_MEMBERS],
                       name_key(NAME_KEY_EMPTY, view_string(fact_member_name(i))));
            writer_u32(&parts[KERNEL_PART_MEMBERS], (uint32_t)toy_member(i));
            writer_u32(&parts[KERNEL_PART_MEMBERS], 8);
        }
    }
    site_add(parts, TOY_FUNCTION, SITE_FTRACE, 0);
    site_add(parts, TOY_JUMP_LABEL, SITE_JUMP_LABEL, TOY_PLAIN);
    site_add(parts, TOY_STATIC_CALL, SITE_STATIC_CALL, 0);
    site_add(parts, TOY_RETURN, SITE_RETURN, 0);
    records_sort(&parts[KERNEL_PART_SYMBOLS], SYMBOL_RECORD_SIZE, 4);
    records_sort(&parts[KERNEL_PART_SYMBOL_INDEX], INDEX_RECORD_SIZE, 8);
    records_sort(&parts[KERNEL_PART_MEMBERS], MEMBER_RECORD_SIZE, 8);

    toy->profiles.count = 1;
    *profile = (struct kernel_profile){
        .banner = view_string(BANNER),
        .banner_address = LINKED + RODATA,
        .text = {LINKED, LINKED + RODATA},
        .rodata = {LINKED + RODATA, LINKED + TOP},
        .sealed = {TOY_SEALED - SLIDE, LINKED + TOP},
        .image_end = LINKED + IMAGE_SIZE,
    };
    for (unsigned i = 0; i < KERNEL_PART_COUNT; i++) {
        profile->parts[i] = (struct view){parts[i].data, parts[i].size};
    }
    for (size_t i = 0; i < kernel_page_count(profile); i++) {
        struct kernel_window window = {0};
        struct digest digest;

        memcpy(window.bytes + KERNEL_PAGE_MARGIN, toy_at(toy, TOY_TEXT + i * PAGE), PAGE);
        kernel_page_normalize(profile, i, SLIDE, &window);
        digest = sha256((struct view){window.bytes + KERNEL_PAGE_MARGIN, PAGE});
        writer_view(&parts[KERNEL_PART_PAGES], digest_view(&digest));
        page_pieces_visit(profile, i, &window, piece_add, parts);
    }
    profile->parts[KERNEL_PART_PAGES] =
        (struct view){parts[KERNEL_PART_PAGES].data, parts[KERNEL_PART_PAGES].size};
}

void toy_guest_open(struct toy_guest *toy, unsigned levels, bool has_types)
{
    static const uint8_t key[SCAN_KEY_SIZE] = {1};

    *toy = (struct toy_guest){.ram = calloc(1, TOY_RAM_SIZE), .levels = levels};
    ASSERT(toy->ram);
    image_make(toy);
    code_make(toy);
    tasks_make(toy);
    profile_make(toy, has_types);
    ASSERT(scanner_new(&toy->profiles, VIEW_OF_ARRAY(key), &toy->scanner) == STATUS_OK);
}

void toy_guest_close(struct toy_guest *toy)
{
    scanner_free(toy->scanner);
    for (unsigned i = 0; i < KERNEL_PART_COUNT; i++) {
        writer_free(&toy->parts[i]);
    }
    free(toy->ram);
    *toy = (struct toy_guest){0};
}

const struct scan_result *toy_guest_scan(struct toy_guest *toy)
{
    struct scan_guest guest = {{toy->ram, TOY_RAM_SIZE}, 0, toy->cpus, 0, toy->is_overdue, false};
    unsigned looks = 0, pauses_ms = 0;

    toy->register_count = 0;
    scanner_begin(toy->scanner);
    for (struct scan_next next = SCAN_FIRST; !next.is_done;
         next = scanner_look(toy->scanner, &guest)) {
        if (looks > 0 && toy->meanwhile) {
            toy->meanwhile(toy, looks);
        }
        pauses_ms += next.pause_ms;
        ASSERT(++looks <= SCAN_LOOK_COUNT_MAX && pauses_ms <= SCAN_PAUSES_MS_MAX);
        toy->register_count += next.needs_cpus;
        guest.cpu_count = next.needs_cpus ? TOY_CPU_COUNT : 0;
        /* A monitor learns this only when it asks for the registers again. */
        guest.is_starved |= toy->is_starved && looks > 1 && next.needs_cpus;
    }
    return scanner_result(toy->scanner);
}

void toy_guest_damage(struct toy_guest *toy, struct view how)
{
    enum { WORD_COUNT = TOY_RAM_SIZE / sizeof(uint64_t) };
    uint64_t *words = (void *)toy->ram;
    uint64_t *const registers[] = {&toy->cpus[0].cr3,   &toy->cpus[1].cr3,      &toy->cpus[0].cr4,
                                   &toy->cpus[0].lstar, &toy->cpus[1].idt_base, &toy->cpus[1].dr7};
    static uint16_t used[WORD_COUNT];
    size_t count = 0;

    /* Most words are nothing, or more of the same. */
    for (size_t i = 1; i < WORD_COUNT; i++) {
        if (words[i] && words[i] != words[i - 1] && words[i] - words[i - 1] != PAGE &&
            words[i] != words[i - 2 * (i > 1)]) {
            used[count++] = (uint16_t)i;
        }
    }
    for (struct reader reader = reader_of(how); reader.left > 0 && !reader.bad;) {
        uint8_t kind = reader_u8(&reader);
        uint16_t where = reader_u16(&reader), other = reader_u16(&reader);
        uint64_t *word = kind / 8 == 0  ? registers[where % ARRAY_SIZE(registers)]
                         : kind / 8 < 4 ? &words[where % WORD_COUNT]
                                        : &words[used[where % count]];
        const uint64_t values[] = {
            0,
            UINT64_C(1) << 31,
            (uint64_t)(int16_t)other,
            *word ^ UINT64_C(1) << other % 64,
            words[used[other % count]],
            TOY_DIRECT + sizeof *words * used[other % count],
            TOY_DIRECT + sizeof *words * used[where % count],
            TOY_RAM + (uint64_t)other * PAGE % TOY_RAM_SIZE + 3,
        };

        *word = values[kind % ARRAY_SIZE(values)];
    }
}

/* What a real guest cannot be made to hold still for. tests/system/health/test_scan.c has the rest.
 */
#include "tests/support/base/test.h"
#include "tests/support/health/findings_text.h"
#include "tests/support/health/toy_guest.h"

#include "lib/profile/profile_format.h"
#include "lib/scan/syscall_name.h"

#include <limits.h>
#include <string.h>

#define AT(object, member) ((object) + toy_member(MEMBER_##member))
#define STRAY UINT64_C(0xffffffffc0010000)

static struct toy_guest toy;

static int open_toy(UNUSED void **state)
{
    toy_guest_open(&toy, 4, true);
    return 0;
}

static int close_toy(UNUSED void **state)
{
    toy_guest_close(&toy);
    return 0;
}

TESTS_HAVE(.before_each = open_toy, .after_each = close_toy);

#define assert_finds(expected)                                                                     \
    assert_string_equal(findings_text(&toy_guest_scan(&toy)->findings).text, expected)
#define HOOKED "syscall-hooked: kill -> module toy; "

static void hook(void)
{
    toy_put(&toy, toy_symbol(SYMBOL_sys_call_table) + UINT64_C(8) * 62, TOY_MODULE_CODE);
}

static uint64_t cpu_variable(unsigned cpu, enum fact_symbol symbol)
{
    return toy_get(&toy, toy_symbol(SYMBOL___per_cpu_offset) + UINT64_C(8) * cpu) +
           toy_symbol(symbol);
}

static uint64_t frame_of(uint64_t address)
{
    return (TOY_RAM + (uint64_t)(toy_at(&toy, address) - toy.ram)) & GUEST_FRAME_MASK;
}

/* As user mode has it with page-table isolation: the entry and the gates, and nothing else. */
static uint64_t small_table(uint64_t entry_frame)
{
    uint64_t top = toy_page(&toy);

    toy_map(&toy, top, TOY_TEXT, entry_frame, TOY_EXECUTE);
    toy_map(&toy, top, LOOK_GATES, frame_of(LOOK_GATES), TOY_READ);
    return top;
}

/* --- looks --- */

TEST(an_honest_guest_costs_one_look)
{
    assert_finds("");
    assert_int_equal(toy_guest_scan(&toy)->look_count, 1);
    assert_true(scanner_result(toy.scanner)->has_boot);
}

TEST(a_finding_takes_all_firm_looks_and_the_registers_twice)
{
    hook();
    assert_finds(HOOKED);
    assert_int_equal(scanner_result(toy.scanner)->look_count, SUSPICION_FIRM_LOOKS);
    assert_int_equal(toy.register_count, 2);
}

static void unhook_before_the_last_look(struct toy_guest *guest, unsigned looks)
{
    if (looks == SUSPICION_FIRM_LOOKS - 1) {
        toy_put(guest, toy_symbol(SYMBOL_sys_call_table) + UINT64_C(8) * 62, TOY_FUNCTION);
    }
}

TEST(what_passes_is_no_finding)
{
    hook();
    toy.meanwhile = unhook_before_the_last_look;
    assert_finds("");
}

static void reset(struct toy_guest *guest, UNUSED unsigned looks)
{
    memset(guest->cpus, 0, sizeof guest->cpus);
}

TEST(what_a_reset_has_left_in_memory_is_no_finding)
{
    hook();
    toy.meanwhile = reset;
    assert_finds("booting; ");
}

static void mend_the_list(struct toy_guest *guest, UNUSED unsigned looks)
{
    toy_put(guest, toy_symbol(SYMBOL_nr_cpu_ids), TOY_CPU_COUNT);
}

TEST(a_first_look_that_goes_astray_hides_nothing)
{
    toy_unlink(&toy, AT(toy.tasks[1], task_struct_tasks));
    toy_put(&toy, toy_symbol(SYMBOL_nr_cpu_ids), UINT64_C(1) << 31);
    toy.meanwhile = mend_the_list;
    assert_finds("hidden-task: sh (2), missing in: list; ");
}

TEST(more_findings_than_there_is_room_for_still_accuse)
{
    for (unsigned i = 0; i < 2 * SUSPICION_COUNT_MAX; i++) {
        toy_gate(&toy, i, TOY_MODULE_CODE);
    }
    assert_true(toy_guest_scan(&toy)->findings.has[FOUND_INTERRUPT_HOOKED]);
}

TEST(without_registers_nothing_is_known)
{
    scanner_begin(toy.scanner);
    assert_true(
        scanner_look(toy.scanner, &(struct scan_guest){.memory = {toy.ram, TOY_RAM_SIZE}}).is_done);
    assert_string_equal(findings_text(&scanner_result(toy.scanner)->findings).text,
                        "no-registers; ");
}

/* --- which kernel --- */

TEST(booting_is_believed_for_a_limited_time)
{
    hook();
    toy_put(&toy, toy_symbol(SYMBOL_system_state), 0);
    assert_finds("booting; ");
    toy.is_overdue = true;
    assert_finds(HOOKED);
}

TEST(a_starved_guest_may_boot_for_longer)
{
    hook();
    toy.is_overdue = toy.is_starved = true;
    assert_finds(HOOKED);
    toy_put(&toy, toy_symbol(SYMBOL_system_state), 0);
    assert_finds("booting; ");
}

TEST(another_kernel_is_unknown)
{
    memset(toy_at(&toy, TOY_TEXT), 1, (size_t)3 * GUEST_PAGE_SIZE);
    assert_finds("kernel-not-in-profile; ");
}

TEST(the_kernel_is_any_of_the_profiles)
{
    static const uint8_t key[SCAN_KEY_SIZE];

    toy.profiles.kernels[toy.profiles.count++] = toy.profiles.kernels[0];
    toy.profiles.kernels[0].banner = view_string("Linux version 5");
    toy.profiles.kernels[0].parts[KERNEL_PART_PAGES].size = 0;
    scanner_free(toy.scanner);
    assert_ok(scanner_new(&toy.profiles, VIEW_OF_ARRAY(key), &toy.scanner));
    assert_finds("");
}

TEST(five_levels_are_walked)
{
    toy_guest_close(&toy);
    toy_guest_open(&toy, 5, true);
    hook();
    assert_finds(HOOKED);
}

TEST(without_types_code_is_checked_and_the_rest_unknown)
{
    const struct health_findings *found;

    toy_guest_close(&toy);
    toy_guest_open(&toy, 4, false);
    toy_branch(&toy, TOY_STATIC_CALL, 0xe8, TOY_MODULE_CODE);
    found = &toy_guest_scan(&toy)->findings;
    assert_true(found->has[FOUND_NO_TYPES] && !found->has[FOUND_CODE_PATCHED] &&
                !found->has[FOUND_UNOWNED_CODE]);
    hook();
    assert_true(toy_guest_scan(&toy)->findings.has[FOUND_SYSCALL_HOOKED]);
}

static void name_forget(enum kernel_part part, size_t record_size, const char *name)
{
    static const uint8_t key[SCAN_KEY_SIZE];
    struct writer *table = &toy.parts[part];
    size_t at = records_search((struct view){table->data, table->size}, record_size, 8,
                               name_key(NAME_KEY_EMPTY, view_string(name)));

    table->data[at * record_size + 7] ^= 1;
    scanner_free(toy.scanner);
    assert_ok(scanner_new(&toy.profiles, VIEW_OF_ARRAY(key), &toy.scanner));
}

TEST(a_kernel_that_does_not_name_its_page_table_is_found_too)
{
    name_forget(KERNEL_PART_SYMBOL_INDEX, INDEX_RECORD_SIZE, "init_top_pgt");
    hook();
    assert_finds(HOOKED);
}

/* --- registers and page tables --- */

TEST(an_entry_that_is_hooked_on_all_cpus_is_found)
{
    toy.cpus[0].lstar = toy.cpus[1].lstar = TOY_MODULE_CODE;
    assert_finds("entry-hooked: MSR_LSTAR of CPU 0 -> module toy; entry-hooked: MSR_LSTAR of CPU 1 "
                 "-> module toy; ");
}

TEST(a_guest_with_guests_of_its_own_is_not_accused)
{
    toy.cpus[1].lstar = TOY_TEXT;
    toy_put(&toy, cpu_variable(1, SYMBOL_return_notifier_list), TOY_MODULE);
    assert_false(toy_guest_scan(&toy)->findings.has[FOUND_ENTRY_HOOKED]);
    toy.cpus[1].is_elsewhere = true;
    assert_finds("unsettled: CPU 1 is in a nested guest or in SMM; ");
}

TEST(a_cpu_without_an_entry_has_to_be_offline)
{
    toy.cpus[1].lstar = 0;
    assert_finds("entry-hooked: a CPU is online and has no entry; ");
    toy_put(&toy, toy_symbol(SYMBOL___num_online_cpus), 1);
    assert_finds("");
}

TEST(a_table_that_was_freed_is_no_finding)
{
    assert_finds("");
    toy.cpus[0].cr3 = toy.cpus[1].cr3 = toy_page(&toy);
    assert_finds("");
}

TEST(a_cpu_may_see_less_of_the_kernel_but_nothing_else)
{
    toy.cpus[1].cr3 = small_table(frame_of(TOY_TEXT));
    assert_finds("");
    toy_map(&toy, toy.cpus[1].cr3, TOY_TEXT, frame_of(TOY_MODULE_CODE), TOY_EXECUTE);
    assert_finds("kernel-remapped: on CPU 1; ");
}

TEST(a_table_without_the_entry_has_no_other_kernel_either)
{
    toy.cpus[1].cr3 = toy_page(&toy);
    toy_map(&toy, toy.cpus[1].cr3, TOY_FUNCTION, frame_of(TOY_MODULE_CODE), TOY_EXECUTE);
    assert_finds("kernel-remapped: on CPU 1; ");
}

TEST(a_cpu_has_no_constants_of_its_own)
{
    const uint64_t calls = toy_symbol(SYMBOL_sys_call_table);

    toy.cpus[1].cr3 = small_table(frame_of(TOY_TEXT));
    toy_map(&toy, toy.cpus[1].cr3, calls, frame_of(calls), TOY_READ);
    assert_finds("");
    toy_map(&toy, toy.cpus[1].cr3, calls, frame_of(TOY_MODULE), TOY_READ);
    assert_finds("kernel-remapped: on CPU 1; ");
}

TEST(a_table_in_the_memory_of_a_device_is_no_empty_one)
{
    const uint64_t device = 0xfe000000, top = toy_page(&toy);

    toy.cpus[1].cr3 = device;
    assert_finds("kernel-remapped: on CPU 1; ");
    toy.cpus[1].cr3 = top;
    toy_put(&toy, TOY_DIRECT + top - TOY_RAM + UINT64_C(8) * 511, device | 1);
    assert_finds("kernel-remapped: on CPU 1; ");
    toy.cpus[1].cr3 = toy.top;
    toy_put(&toy, toy_symbol(SYMBOL_init_top_pgt) + UINT64_C(8) * 300, device | 1);
    assert_finds("structure-broken: executable pages; ");
}

TEST(a_process_whose_table_the_kernel_does_not_map_is_found)
{
    toy_put(&toy, AT(toy_get(&toy, AT(toy.tasks[1], task_struct_mm)), mm_struct_pgd), STRAY);
    toy_put(&toy, AT(toy.tasks[2], task_struct_mm), 0);
    assert_finds("kernel-remapped: for sh (2); ");
}

TEST(a_process_with_a_kernel_of_its_own_is_found)
{
    uint64_t memory = toy_get(&toy, AT(toy.tasks[1], task_struct_mm));

    toy_put(&toy, AT(toy.tasks[2], task_struct_mm), 0);
    toy_put(&toy, AT(memory, mm_struct_pgd),
            TOY_DIRECT + small_table(frame_of(TOY_MODULE_CODE)) - TOY_RAM);
    assert_finds("kernel-remapped: for sh (2); ");
}

TEST(only_the_exact_gates_of_early_boot_are_stale)
{
    toy_gate(&toy, 20, toy_symbol(SYMBOL_early_idt_handler_array) + UINT64_C(9) * 20);
    assert_finds("");
    toy_gate(&toy, 21, toy_symbol(SYMBOL_early_idt_handler_array) + UINT64_C(9) * 20);
    assert_finds("interrupt-hooked: vector 21 -> early_idt_handler_array; ");
}

/* --- patched places --- */

TEST(a_jump_label_leads_to_its_target_alone)
{
    toy_branch(&toy, TOY_JUMP_LABEL, 0xe9, TOY_PLAIN + 1);
    assert_finds("code-patched: helper -> helper; ");
}

TEST(an_old_kernel_may_have_another_form_of_nop)
{
    memcpy(toy_at(&toy, TOY_FUNCTION), "\x66\x66\x66\x66\x90", 5);
    memcpy(toy_at(&toy, TOY_JUMP_LABEL), "\x66\x66\x66\x66\x90", 5);
    assert_finds("");
}

TEST(a_return_leads_into_no_module)
{
    toy_branch(&toy, TOY_RETURN, 0xe9, TOY_MODULE_CODE);
    assert_finds("code-patched: helper -> module toy; ");
}

TEST(a_place_that_is_patched_at_boot_is_among_the_constants)
{
    struct digest before = toy_guest_scan(&toy)->constants;

    toy_branch(&toy, TOY_STATIC_CALL, 0xe8, TOY_PLAIN);
    assert_true(digest_equal(&before, &toy_guest_scan(&toy)->constants));
    toy_branch(&toy, TOY_RETURN, 0xe9, TOY_PLAIN);
    assert_false(digest_equal(&before, &toy_guest_scan(&toy)->constants));
    assert_int_equal(scanner_result(toy.scanner)->look_count, SUSPICION_FIRM_LOOKS);
}

TEST(a_constant_may_look_like_a_pointer_to_anything_but_code_of_a_module)
{
    uint64_t behind = (toy.profiles.kernels[0].image_end & 0xffffff) + TOY_TEXT;

    toy_map(&toy, toy.top, behind, toy_page(&toy), TOY_WRITE);
    toy_put(&toy, TOY_SEALED, behind + GUEST_PAGE_SIZE - 1);
    assert_finds("");
    toy_put(&toy, TOY_SEALED, TOY_MODULE_CODE + 16);
    assert_finds("table-patched: behind_the_calls -> module toy; ");
}

TEST(a_static_call_is_judged_by_who_owns_its_target)
{
    toy_branch(&toy, TOY_STATIC_CALL, 0xe8, TOY_MODULE_CODE);
    assert_finds("");
    toy_put(&toy, AT(TOY_MODULE, module_taints), 1 << 12);
    assert_finds("call-hook: helper -> module toy; ");
    toy_map(&toy, toy.top, STRAY, toy_page(&toy), TOY_EXECUTE);
    toy_branch(&toy, TOY_STATIC_CALL, 0xe8, STRAY);
    assert_finds(
        "code-patched: helper -> code of unknown origin; unowned-code: at 0xffffffffc0010000; ");
}

TEST(a_function_may_call_bpf_but_no_module_that_ftrace_does_not_know)
{
    toy_branch(&toy, TOY_FUNCTION, 0xe8, TOY_BPF);
    assert_finds("traced: __x64_sys_kill -> BPF; ");
    toy_branch(&toy, TOY_FUNCTION, 0xe8, TOY_MODULE_CODE);
    assert_finds(HOOKED);
}

TEST(a_trap_is_excused_only_while_the_kernel_patches)
{
    *toy_at(&toy, TOY_FUNCTION) = 0xcc;
    assert_finds("syscall-hooked: kill; ");
    toy_put(&toy, toy_symbol(SYMBOL_text_mutex), toy.tasks[0]);
    assert_finds("unsettled: kill; ");
}

TEST(a_probe_has_to_keep_the_byte_of_the_file)
{
    uint64_t probe = toy_probe(&toy, TOY_PLAIN);

    assert_finds("traced: kprobe at helper; ");
    toy_put(&toy, AT(probe, kprobe_flags), 2);
    assert_finds("traced; ");
    toy_put(&toy, AT(probe, kprobe_opcode), 0xc3);
    assert_finds("code-patched: helper; traced; ");
}

TEST(a_page_of_thunks_needs_no_owner)
{
    toy_map(&toy, toy.top, STRAY, toy_page(&toy), TOY_EXECUTE);
    memset(toy_at(&toy, STRAY), 0xcc, GUEST_PAGE_SIZE);
    memcpy(toy_at(&toy, STRAY + 32), "\x41\xff\xe3", 3);
    assert_finds("");
    *toy_at(&toy, STRAY + 40) = 0xc3;
    assert_finds("unowned-code: at 0xffffffffc0010000; ");
}

static void make_writable(uint64_t address)
{
    uint64_t *entry = (uint64_t *)(void *)toy.ram;

    while (*entry != (frame_of(address) | 1)) {
        entry++;
    }
    *entry |= 2;
}

TEST(only_where_the_kernel_makes_code_does_strange_code_get_time_to_go)
{
    toy_map(&toy, toy.top, STRAY, toy_page(&toy), TOY_EXECUTE);
    assert_finds("unowned-code: at 0xffffffffc0010000; ");
    assert_int_equal(scanner_result(toy.scanner)->look_count, SCAN_LOOK_COUNT_MAX);
    toy_map(&toy, toy.top, STRAY, frame_of(STRAY), TOY_READ);

    toy_map(&toy, toy.top, TOY_DIRECT, TOY_RAM, TOY_EXECUTE);
    assert_finds("unowned-code: at 0xffff888000000000; ");
    assert_int_equal(scanner_result(toy.scanner)->look_count, SUSPICION_FIRM_LOOKS);
    toy_map(&toy, toy.top, TOY_DIRECT, TOY_RAM, TOY_WRITE);

    make_writable(TOY_MODULE_CODE);
    assert_finds("writable-code: module toy, at 0xffffffffc0000000; ");
    assert_int_equal(scanner_result(toy.scanner)->look_count, SUSPICION_FIRM_LOOKS);
}

TEST(a_starved_guest_is_not_accused_of_what_only_needs_time)
{
    toy.is_starved = true;
    toy_map(&toy, toy.top, STRAY, toy_page(&toy), TOY_EXECUTE);
    toy.cpus[1].lstar = 0;
    assert_finds("unsettled: at 0xffffffffc0010000; unsettled: a CPU is online and has no entry; ");
}

TEST(only_an_old_kernel_has_filters_in_no_list_and_writable_trampolines)
{
    const uint64_t second = STRAY + GUEST_PAGE_SIZE;

    toy_map(&toy, toy.top, STRAY, toy_page(&toy), TOY_EXECUTE);
    toy_map(&toy, toy.top, second, toy_page(&toy), TOY_EXECUTE);
    make_writable(TOY_BPF);
    toy_put(&toy, STRAY, 2);
    assert_finds("unowned-code: at 0xffffffffc0010000; ");
    *toy_at(&toy, second + GUEST_PAGE_SIZE - 1) = 0xcc;
    assert_finds("");
    name_forget(KERNEL_PART_MEMBERS, MEMBER_RECORD_SIZE, "bpf_binary_header.pages");
    assert_finds(
        "unowned-code: at 0xffffffffc0010000; writable-code: BPF, at 0xffffffffc0200000; ");
}

TEST(the_page_of_a_kernel_that_kexec_has_loaded_is_its_own)
{
    const uint64_t records = UINT64_C(0xffffea0000000000), page = toy_page(&toy);
    const uint64_t image = TOY_DIRECT + toy_page(&toy) - TOY_RAM;

    toy_map(&toy, toy.top, TOY_DIRECT + page - TOY_RAM, page, TOY_EXECUTE);
    toy_put(&toy, toy_symbol(SYMBOL_page_offset_base), TOY_DIRECT - TOY_RAM);
    toy_put(&toy, toy_symbol(SYMBOL_vmemmap_base), records);
    toy_put(&toy, AT(image, kimage_control_code_page), records + page / GUEST_PAGE_SIZE * 64);
    assert_true(toy_guest_scan(&toy)->findings.has[FOUND_UNOWNED_CODE]);
    toy_put(&toy, toy_symbol(SYMBOL___kexec_lock), 1);
    assert_false(toy_guest_scan(&toy)->findings.has[FOUND_UNOWNED_CODE]);
    assert_true(scanner_result(toy.scanner)->findings.has[FOUND_UNSETTLED]);
    toy_put(&toy, toy_symbol(SYMBOL___kexec_lock), 0);
    toy_put(&toy, toy_symbol(SYMBOL_kexec_crash_image), image);
    assert_finds("");
}

static void lose_sight_of_the_owners(struct toy_guest *guest, unsigned looks)
{
    if (looks == SUSPICION_FIRM_LOOKS) {
        toy_put(guest, AT(TOY_MODULE, module_list), AT(TOY_MODULE, module_list));
    }
}

TEST(what_gets_time_is_no_finding_by_looks_that_could_not_see_it)
{
    toy_map(&toy, toy.top, STRAY, toy_page(&toy), TOY_EXECUTE);
    toy.meanwhile = lose_sight_of_the_owners;
    assert_finds("unsettled: at 0xffffffffc0010000; ");
}

/* --- lists --- */

TEST(a_module_that_stays_in_transit_is_not_healthy)
{
    toy_unlink(&toy, AT(TOY_MODULE, module_mkobj));
    toy_put(&toy, AT(TOY_MODULE, module_state), 1);
    assert_finds("unsettled: toy, missing in: sysfs; ");
}

TEST(no_state_excuses_a_module_that_only_sysfs_shows)
{
    toy_put(&toy, AT(TOY_MODULE, module_state), 3);
    assert_finds("hidden-module: toy, which calls itself unformed; ");
    toy_unlink(&toy, AT(TOY_MODULE, module_list));
    assert_finds("hidden-module: toy, missing in: list; ");
    assert_int_equal(scanner_result(toy.scanner)->look_count, SUSPICION_FIRM_LOOKS);
}

TEST(a_task_in_no_view_is_found_where_it_runs)
{
    uint64_t ids = toy_get(&toy, AT(toy_symbol(SYMBOL_init_pid_ns), pid_namespace_idr)) - 2;

    toy_unlink(&toy, AT(toy.tasks[2], task_struct_thread_node));
    toy_put(&toy, AT(ids, xa_node_slots) + UINT64_C(8) * 3, 0);
    toy_put(&toy, cpu_variable(0, SYMBOL_current_task), toy.tasks[2]);
    assert_finds("hidden-task: sh (3), missing in: ids threads; ");
    toy_put(&toy, AT(toy.tasks[2], task_struct_exit_state), 16);
    assert_finds("unsettled: sh (3), missing in: ids threads; ");
}

static void run_another(struct toy_guest *guest, UNUSED unsigned looks)
{
    toy_put(guest, cpu_variable(0, SYMBOL_current_task), guest->tasks[1]);
}

TEST(such_a_task_need_not_run_in_each_look)
{
    uint64_t ids = toy_get(&toy, AT(toy_symbol(SYMBOL_init_pid_ns), pid_namespace_idr)) - 2;
    uint64_t link = AT(toy.tasks[0], task_struct_thread_node),
             shell = AT(toy.tasks[1], task_struct_sibling);

    toy_unlink(&toy, shell);
    toy_unlink(&toy, AT(toy.tasks[0], task_struct_sibling));
    toy_put(&toy, shell, AT(toy_symbol(SYMBOL_init_task), task_struct_children));
    toy_put(&toy, AT(toy_symbol(SYMBOL_init_task), task_struct_children), shell);
    toy_unlink(&toy, AT(toy.tasks[0], task_struct_tasks));
    toy_put(&toy, AT(ids, xa_node_slots) + 8, 0);
    toy_put(&toy, toy_get(&toy, link) + 8, link);
    toy.meanwhile = run_another;
    assert_finds("hidden-task: init (1), missing in: list tree ids; ");
}

TEST(a_thread_may_be_a_parent)
{
    uint64_t link = AT(toy.tasks[0], task_struct_sibling),
             head = AT(toy.tasks[2], task_struct_children);

    toy_unlink(&toy, link);
    toy_put(&toy, head, link);
    toy_put(&toy, link, head);
    assert_finds("");
}

TEST(a_list_that_loops_is_unknown_and_hides_no_hook)
{
    toy_put(&toy, AT(TOY_MODULE, module_list), AT(TOY_MODULE, module_list));
    assert_finds("structure-broken: modules; unsettled: executable pages; ");
    hook();
    assert_true(toy_guest_scan(&toy)->findings.has[FOUND_SYSCALL_HOOKED]);
}

TEST(page_tables_without_end_use_up_the_steps_and_hide_no_hook)
{
    uint64_t table = toy_page(&toy);
    const struct health_findings *found;

    for (uint64_t i = 0; i < GUEST_TABLE_ENTRY_COUNT; i++) {
        toy_put(&toy, TOY_DIRECT + table - TOY_RAM + 8 * i, table | 1);
    }
    toy_put(&toy, toy_symbol(SYMBOL_init_top_pgt) + UINT64_C(8) * 300, table | 1);
    *toy_at(&toy, TOY_PLAIN) = 0xf4;
    found = &toy_guest_scan(&toy)->findings;
    assert_true(found->has[FOUND_STRUCTURE_BROKEN] && found->has[FOUND_CODE_PATCHED]);
}

TEST(a_system_call_that_leads_to_another_is_named)
{
    toy_put(&toy, toy_symbol(SYMBOL_sys_call_table), TOY_FUNCTION);
    assert_finds("syscall-hooked: read -> __x64_sys_kill; ");
}

TEST(system_calls_have_their_names)
{
    assert_string_equal(syscall_name(0).text, "read");
    assert_string_equal(syscall_name(334).text, "rseq");
    assert_string_equal(syscall_name(400).text, "number 400");
    assert_string_equal(syscall_name(435).text, "clone3");
    assert_string_equal(syscall_name(999).text, "number 999");
    assert_int_equal(syscall_number("readv"), 19);
    assert_int_equal(syscall_number("clone3"), 435);
    assert_int_equal(syscall_number("rea"), UINT_MAX);
}

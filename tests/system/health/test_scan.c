/* lib/scan on a real kernel: one boot, and the changes of tests/guest/modules one after the other.
 */
#include "tests/support/base/test.h"
#include "tests/support/health/findings_text.h"
#include "tests/support/health/watched_guest.h"

#include "lib/profile/profile_format.h"

#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

enum { HONEST_TRY_COUNT = 100 };

static struct watched_guest guest;
static struct scan_result first;

static int boot(UNUSED void **state)
{
    watched_guest_start(&guest, 256, NULL);
    return 0;
}

static int stop(UNUSED void **state)
{
    watched_guest_stop(&guest);
    return 0;
}

TESTS_HAVE(.before_all = boot, .after_all = stop);

static bool has_weight(const struct scan_result *result, enum finding_weight weight)
{
    for (unsigned i = 0; i < FOUND_COUNT; i++) {
        if (result->findings.has[i] && health_finding_weight(i) == weight) {
            return true;
        }
    }
    return false;
}

static const struct scan_result *scan_honest(void)
{
    const struct scan_result *result = watched_guest_scan(&guest, true);

    if (has_weight(result, WEIGHT_BAD)) {
        fail_msg("accused: %s", findings_text(&result->findings).text);
    }
    return result;
}

/* On a busy machine the guest may stand still in the midst of something. */
static const struct scan_result *scan_settled(void)
{
    const struct scan_result *result = scan_honest();

    for (unsigned i = 0; i < HONEST_TRY_COUNT && result->findings.has[FOUND_UNSETTLED]; i++) {
        result = scan_honest();
    }
    return result;
}

static void assert_found(const struct scan_result *result, const char *pattern)
{
    struct findings_text found = findings_text(&result->findings);

    if (fnmatch(pattern, found.text, 0) != 0) {
        fail_msg("found '%s', and not '%s'", found.text, pattern);
    }
}

static void assert_as_at_first(const char *pattern)
{
    const struct scan_result *result = scan_settled();

    assert_found(result, pattern);
    assert_true(result->has_boot);
    assert_true(digest_equal(&result->place, &first.place));
    assert_true(digest_equal(&result->constants, &first.constants));
}

TEST(a_guest_that_boots_is_not_accused)
{
    const struct scan_result *result;

    do {
        (void)usleep(200000);
        result = watched_guest_scan(&guest, true);
        assert_false(result->findings.has[FOUND_BOOTING] && result->has_boot);
        /* Only time frees the code with which modules start, and a test asserts no time. */
        assert_false(has_weight(result, WEIGHT_BAD) && !result->findings.has[FOUND_UNOWNED_CODE]);
    } while (!watched_guest_is_ready(&guest));
    watched_guest_wait(&guest);
    watched_guest_run(&guest, "tamper settle");
    first = *scan_settled();
    assert_as_at_first("");
}

/* The name for tamper.c, and all that is found. */
#define CHANGE_LIST(X)                                                                             \
    X(syscall, "syscall-hooked: getdents64 -> module tamper; ")                                    \
    X(syscall_switch, "syscall-hooked: swapoff -> module tamper; ")                                \
    X(syscall_entry, "syscall-hooked: swapoff -> module tamper; ")                                 \
    X(text, "code-patched: kernel_halt -> module tamper; ")                                        \
    X(table, "table-patched: tcp4_seq_ops -> module tamper; ")                                     \
    X(banner, "table-patched: linux_banner; ")                                                     \
    X(sealed, "table-patched: ptmx_fops -> module tamper; ")                                       \
    X(copy, "code-patched: kernel_halt -> module tamper; kernel-remapped: from *; ")               \
    X(unowned, "unowned-code: at 0x*; writable-code: code of unknown origin, at 0x*; ")            \
    X(gate, "interrupt-hooked: vector 4 -> module tamper; ")                                       \
    X(gates, "interrupt-hooked: CPU 1 has a table of its own; ")                                   \
    X(lstar, "entry-hooked: MSR_LSTAR of CPU 1 -> module tamper; ")                                \
    X(unprotect, "protection-off: write protection (CR0.WP) of CPU 1; ")                           \
    X(module, "hidden-module: bystander, missing in: list; ")                                      \
    X(module_wholly, "hidden-module: bystander, missing in: list sysfs tree; ")                    \
    X(module_freed, "hidden-module: bystander, missing in: list sysfs tree; ")                     \
    X(task, "hidden-task: lurker (*), missing in: list tree; ")                                    \
    X(task_id, "hidden-task: lurker (*), missing in: ids; ")                                       \
    X(ftrace, "ftrace-hook: kernel_halt -> module tamper; traced; ")                               \
    X(ftrace_syscall, "syscall-hooked: swapoff -> module tamper, by ftrace; traced; ")             \
    X(kprobe, "kprobe-hook: kernel_halt -> module tamper; traced; ")                               \
    X(tracepoint, "call-hook: __SCK__tp_func_sched_process_free -> module tamper; ")

static void assert_named(const char *change, const char *pattern)
{
    const struct scan_result *result;
    unsigned tries = 0;

    watched_guest_run(&guest, "tamper %s && tamper settle", change);
    do {
        result = watched_guest_scan(&guest, tries > 0);
    } while (result->findings.has[FOUND_UNSETTLED] && ++tries < HONEST_TRY_COUNT);
    assert_found(result, pattern);
}

#define X(change, pattern)                                                                         \
    TEST(change##_is_named)                                                                        \
    {                                                                                              \
        assert_named(#change, pattern);                                                            \
    }
CHANGE_LIST(X)
#undef X

TEST(a_constant_that_leads_nowhere_else_changes_the_digest)
{
    const struct scan_result *result;

    watched_guest_run(&guest, "tamper constant");
    result = scan_settled();
    assert_true(result->has_boot && digest_equal(&result->place, &first.place));
    assert_false(digest_equal(&result->constants, &first.constants));
}

TEST(nothing_is_left_when_all_is_undone)
{
    watched_guest_run(&guest, "tamper none");
    assert_as_at_first("");
}

static void scanner_replace(void)
{
    static const uint8_t key[SCAN_KEY_SIZE] = {2};

    scanner_free(guest.scanner);
    assert_ok(scanner_new(&guest.profiles, VIEW_OF_ARRAY(key), &guest.scanner));
}

TEST(another_scanner_has_the_same_digests)
{
    scanner_replace();
    assert_as_at_first("");
}

/* --- kernels that are built with less, as Alpine's may be: this one's profile is cut down --- */

static void assert_code_and_entries_are_checked(void)
{
    scanner_replace();
    assert_as_at_first("no-types: *");
    assert_named("text", "*code-patched: kernel_halt*");
    assert_named("lstar", "*entry-hooked: MSR_LSTAR of CPU 1*");
    assert_named("gate", "*interrupt-hooked: vector 4*");
    watched_guest_run(&guest, "tamper ftrace && tamper settle");
    (void)scan_honest();
    watched_guest_run(&guest, "tamper none && tamper settle");
}

TEST(without_btf_code_and_entries_are_checked_and_nothing_else_is_accused)
{
    struct view *parts = guest.profiles.kernels[0].parts;
    const struct kernel_profile whole = guest.profiles.kernels[0];

    parts[KERNEL_PART_MEMBERS].size = parts[KERNEL_PART_ENUMERATORS].size = 0;
    assert_code_and_entries_are_checked();
    guest.profiles.kernels[0] = whole;
}

/* Outside of the text, such a kernel names what it exports, and the code of its boot. */
static bool is_named_anyway(uint64_t key)
{
    static const char *const names[] = {
        "__num_online_cpus", "__per_cpu_offset", "current_task", "early_idt_handler_array",
        "init_pid_ns",       "init_task",        "nr_cpu_ids",   "pti_init",
        "system_state"};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (key == name_key(NAME_KEY_EMPTY, view_string(names[i]))) {
            return true;
        }
    }
    return false;
}

TEST(so_it_is_without_the_names_of_variables)
{
    struct kernel_profile *profile = &guest.profiles.kernels[0];
    OWN(writer) struct writer index = writer_new(KERNEL_PROFILES_SIZE_MAX);

    for (struct reader all = reader_of(profile->parts[KERNEL_PART_SYMBOL_INDEX]); all.left > 0;) {
        const uint64_t key = reader_u64(&all);
        const uint32_t address = reader_u32(&all);

        if (kernel_range_has(profile->text, kernel_address(address)) || is_named_anyway(key)) {
            writer_u64(&index, key);
            writer_u32(&index, address);
        }
    }
    profile->parts[KERNEL_PART_SYMBOL_INDEX] = (struct view){index.data, index.size};
    assert_code_and_entries_are_checked();
}

/*
 * Honest guests are never accused: 1,000 scans each while the kernel is kept busy with what looks
 * like an attack, as many again with the guest stopped in the middle of that, and kernels that were
 * booted to patch and map themselves in other ways.
 */
#include "tests/support/base/test.h"
#include "tests/support/health/findings_text.h"
#include "tests/support/health/watched_guest.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

enum { SCAN_COUNT = 1000, TRY_COUNT = 100, RUN_MS = 20, SCANS_PER_REAPING = 100 };
#define OPTIONS "console=ttyS0 quiet loglevel=3 no_timer_check cryptomgr.notests "

static struct watched_guest guest;

static int stop(UNUSED void **state)
{
    watched_guest_stop(&guest);
    return 0;
}

TESTS_HAVE(.after_all = stop);

/* A guest that is starved in the midst of a change may be unsettled. Nothing else is taken. */
static const struct scan_result *scan(bool is_traced)
{
    const struct scan_result *result = watched_guest_scan(&guest, !guest.seen.is_starved);

    for (unsigned i = 0; i < FOUND_COUNT; i++) {
        if (result->findings.has[i] && i != FOUND_UNSETTLED && !(is_traced && i == FOUND_TRACED)) {
            fail_msg("found %s", findings_text(&result->findings).text);
        }
    }
    return result;
}

static struct scan_result scan_settled(void)
{
    const struct scan_result *result = scan(false);

    for (unsigned i = 0; result->findings.has[FOUND_UNSETTLED]; i++) {
        assert_true(i < TRY_COUNT);
        result = scan(false);
    }
    assert_true(result->has_boot);
    return *result;
}

static void boot(unsigned memory_mib, const char *options)
{
    watched_guest_stop(&guest);
    watched_guest_start(&guest, memory_mib, options);
    watched_guest_wait(&guest);
    watched_guest_run(
        &guest,
        "tamper settle && mount -t tracefs none /sys/kernel/tracing && cd /sys/kernel/tracing");
}

/* The worst that a host can do: wherever its kernel is, the guest does not run during the scan. */
static void scan_while_stopped(bool is_traced)
{
    /* This waits for nothing: it lets the guest reach another state. */
    (void)poll(NULL, 0, RUN_MS);
    watched_guest_tell(&guest, "stop");
    guest.seen.is_starved = true;
    (void)scan(is_traced);
    guest.seen.is_starved = false;
    watched_guest_tell(&guest, "cont");
}

/* `round` runs again and again in the guest. */
static void scan_during(const char *round, bool is_traced)
{
    const char *wanted = getenv("TCCP_SCAN_COUNT");
    unsigned count = wanted ? (unsigned)strtoul(wanted, NULL, 10) : SCAN_COUNT, unsettled = 0,
             looks = 0;
    struct scan_result first;

    if (!guest.qemu) {
        boot(256, NULL);
    }
    first = scan_settled();
    watched_guest_run(&guest,
                      "rm -f /run/end; (n=0; while [ ! -e /run/end ]; do { %s; } || exit; n=$((n + "
                      "1)); done; echo $n rounds) &",
                      round);
    for (unsigned i = 0; i < count; i++) {
        const struct scan_result *result = scan(is_traced);

        if (result->findings.has[FOUND_UNSETTLED]) {
            print_message("# %s\n", findings_text(&result->findings).text);
            unsettled++;
        }
        looks += result->look_count;
        assert_true(!result->has_boot || digest_equal(&result->constants, &first.constants));
        scan_while_stopped(is_traced);
        if (i % SCANS_PER_REAPING == 0) {
            /* The guest's first process reaps orphans only while it waits for a child. */
            watched_guest_run(&guest, "sh -c :");
        }
    }
    watched_guest_run(&guest, ": > /run/end; wait $! && tamper settle");
    print_message("# %u scans, %u looks, %u unsettled\n", count, looks, unsettled);
    assert_true(unsettled <= count / 10);
}

TEST(modules_load_and_unload)
{
    scan_during("rmmod bystander && insmod /modules/bystander.ko && insmod /modules/cdrom.ko && "
                "rmmod cdrom",
                false);
}

TEST(processes_fork)
{
    scan_during("for i in 1 2 3 4 5 6; do sh -c '(: &); : | :' & done; wait", false);
}

TEST(tracing_goes_on_and_off)
{
    /* Where CPUs are emulated, patching all functions takes minutes. */
    scan_during("echo 'vfs_*' > set_ftrace_filter && echo function > current_tracer && echo nop > "
                "current_tracer &&"
                " echo 1 > events/sched/enable && echo 0 > events/sched/enable",
                true);
}

TEST(probes_go_on_and_off)
{
    /* The sleep waits for nothing: it keeps the probes on for long enough to be scanned. */
    scan_during(
        "printf 'p:a kernel_halt+5\\nr:b vfs_read\\np:c vfs_write\\n' > kprobe_events &&"
        " echo 1 > events/kprobes/enable && usleep 100000 && echo 0 > events/kprobes/enable &&"
        " : > kprobe_events",
        true);
}

TEST(a_cpu_goes_off_and_on)
{
    scan_during("echo 0 > /sys/devices/system/cpu/cpu1/online && echo 1 > "
                "/sys/devices/system/cpu/cpu1/online",
                false);
}

TEST(memory_is_short)
{
    scan_during("echo 0 > /proc/sys/kernel/printk; sh -c 'echo 1000 > /proc/self/oom_score_adj;"
                " exec dd if=/dev/zero of=/dev/null bs=190M count=1' 2>&-; echo 1 > "
                "/proc/sys/vm/compact_memory",
                false);
}

TEST(a_guest_that_is_reset_is_booting_and_then_has_other_constants)
{
    struct scan_result before, after;

    if (!guest.qemu) {
        boot(256, NULL);
    }
    before = scan_settled();
    watched_guest_tell(&guest, "system_reset");
    while (!watched_guest_is_ready(&guest)) {
        if (!watched_guest_scan(&guest, true)->findings.has[FOUND_BOOTING]) {
            break;
        }
    }
    watched_guest_wait(&guest);
    watched_guest_run(&guest, "tamper settle");
    after = scan_settled();
    assert_false(digest_equal(&before.constants, &after.constants));
}

static void assert_sees_through(unsigned memory_mib, const char *options)
{
    boot(memory_mib, options);
    (void)scan_settled();
    watched_guest_run(&guest, "while :; do :; done &");
    for (unsigned i = 0; i < TRY_COUNT; i++) {
        (void)scan(false);
    }
    watched_guest_run(&guest, "tamper copy");
    assert_true(watched_guest_scan(&guest, true)->findings.has[FOUND_KERNEL_REMAPPED]);
    watched_guest_run(&guest, "tamper module_wholly");
    assert_true(watched_guest_scan(&guest, true)->findings.has[FOUND_HIDDEN_MODULE]);
}

TEST(five_levels_and_memory_above_4_gib)
{
    assert_sees_through(5120, OPTIONS);
    assert_true(guest.cpus[0].cr4 & 1 << 12);
}

TEST(page_table_isolation_and_thunks)
{
    assert_sees_through(
        256, OPTIONS "no5lvl nokaslr pti=on spectre_v2=retpoline indirect_target_selection=force");
}

TEST(a_second_cpu_that_comes_late)
{
    struct scan_result before, after;

    boot(256, OPTIONS "no5lvl mitigations=off maxcpus=1");
    before = scan_settled();
    watched_guest_run(&guest, "echo 1 > /sys/devices/system/cpu/cpu1/online");
    after = scan_settled();
    assert_true(digest_equal(&before.constants, &after.constants));
}

/*
 * What it costs a node and a guest to have runtime-integrity measured, and how true
 * cpu-availability is: the demo guest with 1 GiB, under a real launcher, QEMU and tccp-monitor. As
 * root, in the build folder (two minutes):
 *
 *     TOP_SRCDIR=.. TOP_BUILDDIR=$PWD bench/health [scans | stops | speed]
 *
 * It prints medians as lines `name: value`.
 *
 *   first_scan_cpu_ms     of a new monitor, from its start to its first answer
 *   later_scan_cpu_ms     of each scan after that
 *   answer_ms             from an order to the signed answer
 *   monitor_own_mb        its resident memory without the guest's; monitor_private_mb: without the
 *                         libraries and the profile too, which all monitors share
 *   stopped_ms            QEMU's time for the command that stops the guest, an upper bound of the
 *                         stop; stopped_writing_ms: while the guest writes to its disk. With _cpu:
 *                         all that its main thread has worked meanwhile, which a load changes less
 *   guest_speed_ratio     of a loop in the guest's shell, by the host's clock: at one scan a second
 *                         and without, in turns
 *   cpu_percent_N         what is reported of a busy guest that shares its core with N loads; in
 *                         brackets the share of the time that the host has charged to its QEMU
 */
#include "tests/support/health/health_world.h"

#include "lib/daemon/file.h"
#include "nodeagent/qemu/registers.h"

#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { FIRST_COUNT = 7, LATER_COUNT = 101, TURN_COUNT = 31, LOAD_COUNT_MAX = 3, SECOND_MS = 1000 };

TESTS_HAVE(.before_all = world_group_open, .after_all = world_group_close,
           .before_each = health_world_open, .after_each = health_world_close, .needs_root = true);

static int figure_compare(const void *one, const void *other)
{
    return (*(const double *)one > *(const double *)other) -
           (*(const double *)one < *(const double *)other);
}

static void median_print(const char *name, double *figures, size_t count)
{
    qsort(figures, count, sizeof *figures, figure_compare);
    printf("%s: %.3f (quartiles %.3f, %.3f)\n", name, figures[count / 2], figures[count / 4],
           figures[count * 3 / 4]);
}

static double now_ms(void)
{
    return (double)uv_hrtime() / 1e6;
}

static double cpu_ms(pid_t pid)
{
    struct timespec time;
    clockid_t clock;

    assert_int_equal(clock_getcpuclockid(pid, &clock), 0);
    assert_int_equal(clock_gettime(clock, &time), 0);
    return (double)time.tv_sec * 1e3 + (double)time.tv_nsec / 1e6;
}

static double number_behind(pid_t pid, const char *file, const char *head)
{
    OWN(bytes) struct bytes text = {0};
    const char *at;
    char path[48];

    (void)snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, file);
    assert_ok(file_read(path, 1 << 16, &text));
    at = memmem(text.data, text.size, head, strlen(head));
    assert_non_null(at);
    return strtod(at + strlen(head), NULL);
}

static double memory_mb(pid_t pid, const char *field)
{
    return number_behind(pid, "status", field) * 1024 / 1e6;
}

static double main_thread_ms(pid_t pid)
{
    return number_behind(pid, "schedstat", "") / 1e6;
}

static void scan(struct health_world *health)
{
    assert_string_equal(health_world_measure(health, PROPERTY_RUNTIME)->findings.text, "");
}

static void scans_time(struct health_world *health)
{
    double first[FIRST_COUNT], later[LATER_COUNT], answer[LATER_COUNT];
    pid_t pid = 0;

    for (unsigned i = 0; i < FIRST_COUNT; i++) {
        health_world_replace_agent(health);
        process_wait_state(&health->world->loop, pid, "-", NODE_PATIENCE_MS);
        scan(health);
        pid = health_world_monitor(health);
        first[i] = cpu_ms(pid);
    }
    for (unsigned i = 0; i < LATER_COUNT; i++) {
        later[i] = -cpu_ms(pid);
        answer[i] = -now_ms();
        scan(health);
        answer[i] += now_ms();
        later[i] += cpu_ms(pid);
    }
    median_print("first_scan_cpu_ms", first, FIRST_COUNT);
    median_print("later_scan_cpu_ms", later, LATER_COUNT);
    median_print("answer_ms", answer, LATER_COUNT);
    printf("monitor_own_mb: %.1f\nmonitor_private_mb: %.1f\n",
           memory_mb(pid, "RssAnon:") + memory_mb(pid, "RssFile:"), memory_mb(pid, "RssAnon:"));
}

struct stop {
    bool is_over;
    double time_ms;
};

static bool on_stop(void *argument)
{
    ((struct stop *)argument)->time_ms = -now_ms();
    return true;
}

static void on_saved(void *argument, enum status status, UNUSED int fd)
{
    struct stop *stop = argument;

    assert_ok(status);
    stop->time_ms += now_ms();
    stop->is_over = true;
}

static void stops_time(struct world *world, const char *name)
{
    static const struct registers_handlers handlers = {on_stop, on_saved};
    struct registers *registers;
    double times[LATER_COUNT], begun_ms = main_thread_ms(world->vm.qemu);
    struct stop stop;

    assert_ok(registers_new(vm_qmp(world->vm.vm), &handlers, &stop, &registers));
    for (unsigned i = 0; i < LATER_COUNT; i++) {
        loop_run_for(&world->loop, 50);
        stop.is_over = false;
        registers_save(registers);
        loop_wait(&world->loop, &stop.is_over, NODE_PATIENCE_MS);
        times[i] = stop.time_ms;
    }
    registers_free(registers);
    median_print(name, times, LATER_COUNT);
    printf("%s_cpu: %.3f (mean)\n", name,
           (main_thread_ms(world->vm.qemu) - begun_ms) / LATER_COUNT);
}

/* Dots that the guest prints in a second. */
static double speed_of(struct health_world *health, bool scans)
{
    struct node_vm *vm = &health->world->vm;
    double begun_ms, left_ms;

    node_vm_read_socket(vm);
    vm->console_size = vm->console_seen = 0;
    begun_ms = now_ms();
    if (scans) {
        scan(health);
    }
    left_ms = SECOND_MS - (now_ms() - begun_ms);
    loop_run_for(&health->world->loop, left_ms > 0 ? (unsigned)left_ms : 0);
    node_vm_read_socket(vm);
    return (double)vm->console_size * SECOND_MS / (now_ms() - begun_ms);
}

static void shares_print(struct health_world *health)
{
    const pid_t qemu = health->world->vm.qemu;
    const int core = sched_getcpu();
    pid_t loads[LOAD_COUNT_MAX + 1];
    char command[64];
    cpu_set_t cores;

    CPU_ZERO(&cores);
    CPU_SET((size_t)core, &cores);
    (void)snprintf(command, sizeof command, "taskset -apc %d %d >/dev/null", core, (int)qemu);
    assert_int_equal(system(command), 0);
    for (unsigned count = 0; count <= LOAD_COUNT_MAX; count++) {
        double begun_ms, charged_ms;
        uint32_t percent;

        if (count > 0 && (loads[count] = fork()) == 0) {
            /* As QEMU is: a kernel may share the time among sessions first. */
            (void)setsid();
            (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
            for (;;) {
                (void)sched_setaffinity(0, sizeof cores, &cores);
            }
        }
        assert_true(count == 0 || loads[count] > 0);
        (void)health_world_measure(health, PROPERTY_CPU);
        begun_ms = now_ms();
        charged_ms = cpu_ms(qemu);
        loop_run_for(&health->world->loop, 3 * SECOND_MS);
        percent = health_world_measure(health, PROPERTY_CPU)->cpu_percent;
        printf("cpu_percent_%u: %u (%.1f)\n", count, percent,
               100 * (cpu_ms(qemu) - charged_ms) / (now_ms() - begun_ms));
    }
    for (unsigned i = 1; i <= LOAD_COUNT_MAX; i++) {
        (void)kill(loads[i], SIGKILL);
        (void)waitpid(loads[i], NULL, 0);
    }
}

static struct node_vm *guest_boot(struct health_world *health)
{
    health->manifest.memory_size = 1024 * IMAGE_MEMORY_UNIT;
    health_world_publish_kernel(health);
    health_world_run(health, &(struct guest_plan){.user_data = "tccp.shell\ntccp.quiet"});
    (void)node_guest_expect(&health->world->vm, "guest# ");
    return &health->world->vm;
}

TEST(scans)
{
    (void)guest_boot(*state);
    scans_time(*state);
}

TEST(stops)
{
    struct health_world *health = *state;
    struct node_vm *vm = guest_boot(health);

    stops_time(health->world, "stopped_ms");
    node_guest_type(vm, "while :; do dd if=/dev/zero of=/data/zeroes bs=64k count=32 oflag=direct "
                        "2>/dev/null; done &");
    stops_time(health->world, "stopped_writing_ms");
}

TEST(speed)
{
    struct health_world *health = *state;
    struct node_vm *vm = guest_boot(health);
    double ratios[TURN_COUNT];

    node_guest_type(vm, "while :; do for i in 1 2 3 4 5 6 7 8 9; do for j in 1 2 3 4 5 6 "
                        "7 8 9; do :; done; done; echo -n .; done");
    (void)node_guest_expect(vm, ".....");
    scan(health);
    for (unsigned i = 0; i < TURN_COUNT; i++) {
        const double one = speed_of(health, i % 2), other = speed_of(health, !(i % 2));

        ratios[i] = i % 2 ? one / other : other / one;
    }
    median_print("guest_speed_ratio", ratios, TURN_COUNT);
    shares_print(health);
}

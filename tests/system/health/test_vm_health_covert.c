/* cpu-covert-channel, from a real launcher, the host's perf, and a guest that works as it is told
 * (tests/guest/workloads). */
#include "tests/support/health/health_world.h"

#include "lib/daemon/file.h"
#include "nodeagent/health/vm_probe.h"
#include "nodeagent/launcher/agent_config.h"

#include <errno.h>
#include <linux/perf_event.h>
#include <sched.h>
#include <seccomp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { LOOK_COUNT_MAX = 30 }; /* for a verdict on a busy machine */

static int group_open(void **state)
{
    assert_int_equal(system("$TOP_SRCDIR/tests/guest/build-workloads $TOP_BUILDDIR/guest/demo"), 0);
    assert_int_equal(world_group_open(state), 0);
    guest_files_boot(&((struct world *)*state)->files, "initrd-workloads",
                     "rdinit=/workloads-init");
    return 0;
}

TESTS_HAVE(.before_all = group_open, .after_all = world_group_close,
           .before_each = health_world_open, .after_each = health_world_close, .needs_root = true);

/* Its disk has no boot sector: it sits in the BIOS, and wakes for its timer. */
static const struct guest_plan in_bios = {.boots_from_disk = true};

/* For all threads of its QEMU. A kernel may share the time among sessions first. */
static void niceness_set(const struct health_world *health, int niceness)
{
    char command[160];

    (void)snprintf(command, sizeof command,
                   "cd /proc/%d && { echo %d >autogroup; renice %d $(ls task); } >/dev/null 2>&1",
                   (int)health->world->vm.qemu, niceness, niceness);
    (void)!system(command); /* Threads end. */
}

/* Other tests run beside this one, and must not blur it. */
static void guest_boot(struct health_world *health, unsigned cpu_count)
{
    health->manifest.vcpu_count = cpu_count;
    health->manifest.memory_size = 256 * IMAGE_MEMORY_UNIT;
    health_world_run(health, &(struct guest_plan){0});
    (void)node_guest_expect(&health->world->vm, "works");
    niceness_set(health, -20);
}

static void guest_work(struct health_world *health, const char *workload)
{
    struct node_vm *vm = &health->world->vm;

    node_vm_read_socket(vm);
    assert_null(memmem(vm->console, vm->console_size, "failed", strlen("failed")));
    node_guest_type(vm, workload);
    (void)node_guest_expect(vm, "works");
}

static const char *look(struct health_world *health)
{
    return health_world_measure(health, PROPERTY_COVERT)->findings.text;
}

static bool is_blurred(const char *names)
{
    return strcmp(names, "cpus-contended") == 0 || strcmp(names, "switches-lost") == 0 ||
           strcmp(names, "few-intervals") == 0;
}

/* On the way there it may be unknown, and nothing else. */
static void expect_finding(struct health_world *health, const char *expected)
{
    const char *names;

    for (unsigned count = 1; strcmp(names = look(health), expected) != 0; count++) {
        if (!is_blurred(names) || count == LOOK_COUNT_MAX) {
            fail_msg("look %u has found \"%s\", not \"%s\"", count, names, expected);
        }
    }
}

static void expect_no_accusation(struct health_world *health, const char *workload)
{
    const unsigned count = checks_all() ? 10 : 1;
    unsigned healthy_count = 0;

    guest_work(health, workload);
    for (unsigned i = 0; i < count; i++) {
        const char *names = look(health);

        if (*names && !is_blurred(names)) {
            fail_msg("%s: %s", workload, names);
        }
        healthy_count += !*names;
    }
    print_message("# %s: %u of %u healthy, the rest unknown\n", workload, healthy_count, count);
}

/* A child of the test that ends with it. */
static pid_t child_fork(void)
{
    const pid_t pid = fork();

    assert_true(pid >= 0);
    if (pid == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    }
    return pid;
}

static void child_end(pid_t pid)
{
    assert_int_equal(kill(pid, SIGKILL), 0);
    assert_int_equal(waitpid(pid, NULL, 0), pid);
}

static void pin_to(int core)
{
    cpu_set_t cores;

    CPU_ZERO(&cores);
    CPU_SET((size_t)core, &cores);
    (void)sched_setaffinity(0, sizeof cores, &cores);
}

/* --- guests --- */

TEST(a_sender_is_found_and_an_idle_guest_a_compiler_and_a_database_are_not_accused)
{
    struct health_world *health = *state;

    guest_boot(health, 1);
    expect_no_accusation(health, "idle");
    expect_no_accusation(health, "compile");
    expect_no_accusation(health, "database 10");
    guest_work(health, "send");
    expect_finding(health, "two-peaks");
    assert_true(health->measurement.readings[PROPERTY_COVERT].details.size > 0);
}

LONG_TEST(on_two_cpus_other_senders_are_found_and_a_database_after_them_is_healthy)
{
    static const char *const senders[] = {"send", "send 2000 4000 2000", "send 10000 14000 3000",
                                          "send 15000 35000 4000"};
    struct health_world *health = *state;

    guest_boot(health, 2);
    expect_no_accusation(health, "compile");
    expect_no_accusation(health, "database");
    expect_no_accusation(health, "database 40");
    for (size_t i = 0; i < ARRAY_SIZE(senders); i++) {
        guest_work(health, senders[i]);
        expect_finding(health, "two-peaks");
    }
    guest_work(health, "database 10");
    expect_finding(health, "");
}

LONG_TEST(a_sender_is_found_by_a_new_agent_and_is_not_healthy_beside_a_stronger_load)
{
    struct health_world *health = *state;
    const struct health_order order = health_world_order(health, PROPERTY_COVERT);
    const int core = sched_getcpu();
    char command[64];
    pid_t loads[3];

    guest_boot(health, 1);
    guest_work(health, "send");
    health_world_send(health, &order);
    loop_run_for(&health->world->loop, PROBE_INTERVALS_MS / 4);
    health_world_replace_agent(health);
    expect_finding(health, "two-peaks");

    niceness_set(health, 0);
    (void)snprintf(command, sizeof command, "taskset -apc %d %d >/dev/null", core,
                   (int)health->world->vm.qemu);
    assert_int_equal(system(command), 0);
    for (size_t i = 0; i < ARRAY_SIZE(loads); i++) {
        for (loads[i] = child_fork(); loads[i] == 0; pin_to(core)) {
            (void)setsid();
        }
    }
    expect_finding(health, "cpus-contended");
    for (size_t i = 0; i < ARRAY_SIZE(loads); i++) {
        child_end(loads[i]);
    }
}

/* --- the recorder --- */

/* A process that sleeps and works for a millisecond on each CPU of the host in turn, last on the
 * first, and then stops. */
struct wanderer {
    pid_t pid;
    uint64_t *arrived_ns; /* shared with it: on its last CPU */
    struct run_intervals intervals;
};

static void wanderer_start(struct wanderer *wanderer, struct switch_recorder *recorder,
                           unsigned sleep_count)
{
    struct host_threads threads = {.cpu_count = 1};

    *wanderer = (struct wanderer){.arrived_ns = mmap(NULL, sizeof(uint64_t), PROT_READ | PROT_WRITE,
                                                     MAP_SHARED | MAP_ANONYMOUS, -1, 0)};
    assert_true(wanderer->arrived_ns != MAP_FAILED);
    wanderer->pid = child_fork();
    if (wanderer->pid == 0) {
        (void)raise(SIGSTOP);
        while (sleep_count-- > 0) {
            pin_to((int)(sleep_count % sysconf(_SC_NPROCESSORS_ONLN)));
            *wanderer->arrived_ns = uv_hrtime();
            (void)usleep(1000);
            for (const uint64_t until_ns = uv_hrtime() + 1000000; uv_hrtime() < until_ns;) {
            }
        }
        _exit(raise(SIGSTOP));
    }
    assert_int_equal(waitpid(wanderer->pid, NULL, WUNTRACED), wanderer->pid);
    threads.cpus[0].outer_id = (uint64_t)wanderer->pid;
    switch_recorder_watch(recorder, &threads, &wanderer->intervals);
    assert_int_equal(kill(wanderer->pid, SIGCONT), 0);
}

/* Returns how many intervals it had. */
static unsigned wanderer_end(struct wanderer *wanderer, struct switch_recorder *recorder,
                             struct world *world)
{
    unsigned count;

    process_wait_state(&world->loop, wanderer->pid, "T", NODE_PATIENCE_MS);
    switch_recorder_unwatch(recorder, &wanderer->intervals);
    child_end(wanderer->pid);
    assert_true(wanderer->intervals.last_ns > *wanderer->arrived_ns);
    (void)munmap(wanderer->arrived_ns, sizeof(uint64_t));
    count = wanderer->intervals.disturbed_count;
    for (unsigned bin = 0; bin <= INTERVAL_BIN_COUNT; bin++) {
        count += wanderer->intervals.bins[bin];
    }
    return count;
}

/* On a busy machine some are too short to count, or fall together. */
TEST(each_watcher_gets_its_own_threads_in_order_on_whichever_cpu_and_until_its_own_end)
{
    struct world *world = ((struct health_world *)*state)->world;
    struct switch_recorder *recorder;
    struct rlimit limit;
    struct wanderer first, second;

    /* As an agent that has no privilege, and may lock no memory. */
    assert_int_equal(getrlimit(RLIMIT_MEMLOCK, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_MEMLOCK, &(struct rlimit){0, limit.rlim_max}), 0);
    assert_int_equal(setresuid(WORLD_UID_FIRST - 1, WORLD_UID_FIRST - 1, 0), 0);
    assert_ok(switch_recorder_new(&world->loop, world->node.client, &recorder));
    while (switch_recorder_prepare(recorder) == STATUS_BUSY) {
        loop_run_for(&world->loop, 1);
    }
    wanderer_start(&second, recorder, 200);
    wanderer_start(&first, recorder, 20);
    assert_int_equal(setresuid(0, 0, 0), 0);
    assert_int_equal(setrlimit(RLIMIT_MEMLOCK, &limit), 0);
    assert_in_range(wanderer_end(&first, recorder, world), 1, 40);
    assert_in_range(wanderer_end(&second, recorder, world), 120, 400);
    switch_recorder_free(recorder);
}

static void on_event_given(void *argument, const struct launcher_reply *reply)
{
    assert_ok(reply->status);
    if (reply->fds[0] >= 0) {
        assert_int_equal(ioctl(reply->fds[0], PERF_EVENT_IOC_DISABLE, 0), 0);
        (void)close(reply->fds[0]);
    }
    *(bool *)argument = true;
}

/* As when a CPU of the host has been off, or a ring overflows. */
LONG_TEST(switches_that_were_not_recorded_are_missed)
{
    struct health_world *health = *state;
    const struct health_order order = health_world_order(health, PROPERTY_COVERT);

    health_world_run(health, &in_bios);
    health_world_send(health, &order);
    while (!health->is_answered) {
        for (uint32_t cpu = 0; cpu <= sysconf(_SC_NPROCESSORS_CONF); cpu++) {
            struct launcher_request request = {.kind = LAUNCHER_SWITCHES, .index = cpu};
            bool is_done = false;

            launcher_client_request(health->world->node.client, &request, NULL, on_event_given,
                                    &is_done);
            loop_wait(&health->world->loop, &is_done, NODE_PATIENCE_MS);
        }
        loop_run_for(&health->world->loop, 100);
    }
    assert_string_equal(health_world_await(health, &order, PROPERTY_COVERT)->findings.text,
                        "switches-lost");
}

/* --- the cost --- */

static double number_behind(const char *path, const char *head)
{
    OWN(bytes) struct bytes text = {0};
    const char *at;

    assert_ok(file_read(path, 1 << 20, &text));
    at = memmem(text.data, text.size, head, strlen(head));
    assert_non_null(at);
    return strtod(at + strlen(head), NULL);
}

/* Sums over turns with and without a look. flood: a process that does nothing but switch; or 0. */
static void cost_print(struct health_world *health, pid_t flood)
{
    enum { TURN_COUNT = 5 };
    struct cost {
        double agent_ms, host_switches, flood_ns, flood_switches;
    } costs[2] = {0};
    char status[48], schedstat[48];

    (void)snprintf(status, sizeof status, "/proc/%d/status", (int)flood);
    (void)snprintf(schedstat, sizeof schedstat, "/proc/%d/schedstat", (int)flood);
    for (unsigned turn = 0; turn < 2 * TURN_COUNT; turn++) {
        struct cost *cost = &costs[turn % 2];

        for (int sign = -1; sign <= 1; sign += 2) {
            if (sign > 0 && turn % 2) {
                assert_string_not_equal(look(health), "");
            } else if (sign > 0) {
                loop_run_for(&health->world->loop, PROBE_INTERVALS_MS);
            }
            cost->agent_ms += sign * (double)clock() * 1e3 / CLOCKS_PER_SEC;
            cost->host_switches += sign * number_behind("/proc/stat", "\nctxt ");
            if (flood) {
                cost->flood_ns += sign * number_behind(schedstat, "");
                cost->flood_switches += sign * number_behind(status, "nonvoluntary_ctxt_switches:");
            }
        }
    }
    print_message("# a look: %.1f ms of the agent's CPU, for %.0f switches of the host\n",
                  (costs[1].agent_ms - costs[0].agent_ms) / TURN_COUNT,
                  costs[1].host_switches / TURN_COUNT);
    if (flood) {
        print_message("# a switch: %.0f ns during a look, %.0f ns between looks\n",
                      costs[1].flood_ns / costs[1].flood_switches,
                      costs[0].flood_ns / costs[0].flood_switches);
    }
}

LONG_TEST(a_flood_of_switches_on_its_host_makes_no_sender_healthy)
{
    struct health_world *health = *state;
    const int core = sched_getcpu();
    pid_t floods[2];

    guest_boot(health, 1);
    guest_work(health, "send");
    cost_print(health, 0);
    for (size_t i = 0; i < ARRAY_SIZE(floods); i++) {
        if ((floods[i] = child_fork()) == 0) {
            for (pin_to(core);; (void)sched_yield()) {
            }
        }
    }
    cost_print(health, floods[0]);
    for (size_t i = 0; i < ARRAY_SIZE(floods); i++) {
        child_end(floods[i]);
    }
}

/* --- hosts that cannot tell --- */

/* It holds for the rest of this program. */
static int open_without_perf(void **state)
{
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);

    assert_int_equal(seccomp_rule_add(filter, SCMP_ACT_ERRNO(EACCES), SCMP_SYS(perf_event_open), 0),
                     0);
    assert_int_equal(seccomp_load(filter), 0);
    seccomp_release(filter);
    return health_world_open(state);
}

TEST_WITH(without_perf_or_under_an_older_launcher_it_is_unknown_and_the_rest_is_seen,
          open_without_perf, health_world_close)
{
    struct health_world *health = *state;

    health_world_run(health, &in_bios);
    for (unsigned i = 0; i < 2; i++) {
        struct health_order order = health_world_order(health, PROPERTY_COVERT);

        order.wants[PROPERTY_CPU] = true;
        health_world_send(health, &order);
        assert_string_equal(health_world_await(health, &order, PROPERTY_COVERT)->findings.text,
                            i == 0 ? "no-perf" : "node-too-old");
        assert_string_equal(health->measurement.readings[PROPERTY_CPU].findings.text, "");
        /* It would kill an agent that asked it. */
        assert_int_equal(setenv(AGENT_HEALTH_ENVIRONMENT, "1", 1), 0);
    }
}

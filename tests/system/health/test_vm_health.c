/* A node's answers about health, from a real launcher, QEMU and tccp-monitor. What a scan finds in
 * a kernel is tested with lib/scan. */
#include "tests/support/health/health_world.h"

#include "lib/base/text.h"
#include "nodeagent/health/kernel_probe.h"
#include "nodeagent/helpers/monitor/cpu_state.h"
#include "nodeagent/helpers/monitor/monitor_server.h"
#include "nodeagent/launcher/agent_config.h"
#include "nodeagent/qemu/registers.h"

#include <fcntl.h>
#include <inttypes.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { MONITOR_UID_FIRST = WORLD_UID_FIRST + 3072 };

TESTS_HAVE(.before_all = world_group_open, .after_all = world_group_close,
           .before_each = health_world_open, .after_each = health_world_close, .needs_root = true);

/* Its disk has no boot sector: it sits in the BIOS. */
static const struct guest_plan in_bios = {.boots_from_disk = true};

#define assert_finds(health, property, names)                                                      \
    assert_string_equal(health_world_measure(health, property)->findings.text, names)

/* A monitor gets as far as the registers with it, and answers no-profile. */
static pid_t run_with_monitor(struct health_world *health)
{
    health_world_publish(health, view_string("no profile"));
    health_world_run(health, &in_bios);
    while (health->hidden_stop_count == 0) {
        /* Also while a slow machine fetches it. */
        assert_finds(health, PROPERTY_RUNTIME, "no-profile");
        assert_true(health->order_count < 10);
    }
    assert_true(health_world_monitor(health) > 0);
    return health_world_monitor(health);
}

static void expect_end(struct health_world *health, pid_t pid)
{
    process_wait_state(&health->world->loop, pid, "-", NODE_PATIENCE_MS);
}

static void expect_stopped(struct health_world *health, pid_t pid)
{
    assert_int_equal(kill(pid, SIGSTOP), 0);
    process_wait_state(&health->world->loop, pid, "T", NODE_PATIENCE_MS);
}

static bool has_file(pid_t pid, const char *name, struct stat *ret_about)
{
    char path[96];

    (void)snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    return stat(path, ret_about) == 0;
}

/* --- orders --- */

TEST(an_order_that_cannot_be_served_is_answered_with_why)
{
    struct health_world *health = *state;
    struct health_order order = health_world_order(health, PROPERTY_STARTUP);

    health_world_send(health, &order);
    assert_string_equal(health_world_await(health, &order, PROPERTY_STARTUP)->findings.text,
                        "not-running");
    health_world_run(health, &in_bios);
    health->record.generation = 2;
    health_world_send(health, &order);
    assert_string_equal(health_world_await(health, &order, PROPERTY_STARTUP)->findings.text,
                        "not-running");
    health->record.generation = 1;
    order = health_world_order(health, PROPERTY_STARTUP);
    order.registration++;
    health_world_send(health, &order);
    assert_int_equal(health_world_measure(health, PROPERTY_STARTUP)->startup.disk.bytes[0], 1);
    assert_int_equal(health->answer_count, 3);
    assert_finds(health, PROPERTY_RUNTIME, "no-profile");
    assert_int_equal(health_world_monitor(health), 0);

    /* An older launcher would kill an agent that asked it. */
    assert_int_equal(unsetenv(AGENT_HEALTH_ENVIRONMENT), 0);
    assert_finds(health, PROPERTY_MEMORY, "node-too-old");
    assert_int_equal(setenv(AGENT_HEALTH_ENVIRONMENT, "2", 1), 0);

    order = health_world_order(health, PROPERTY_CPU);
    health_world_send(health, &order);
    health_checker_free(TAKE(health->checker));
    assert_string_equal(health_world_await(health, &order, PROPERTY_CPU)->findings.text,
                        "not-running");
}

/* A new leader sends the grant and an order at the same time. */
TEST(a_running_guest_is_checked_while_its_grant_is_repeated)
{
    struct health_world *health = *state;
    struct vm_record *record = &health->record;

    (void)run_with_monitor(health);
    assert_true(record_move(record, RECORD_GRANTED));
    assert_finds(health, PROPERTY_STARTUP, "");
    assert_finds(health, PROPERTY_RUNTIME, "no-profile");

    /* Under a newer grant, or after a pause, the guest may have stood still. */
    record->applying_generation = 2;
    assert_finds(health, PROPERTY_STARTUP, "not-running");
    record->applying_generation = 1;
    assert_true(record_move(record, RECORD_PAUSED));
    assert_true(record_move(record, RECORD_GRANTED));
    assert_finds(health, PROPERTY_STARTUP, "not-running");
}

/* A node that registers again gets a new generation for its guests, which run on meanwhile. */
TEST(an_order_that_has_overtaken_its_grant_gets_no_verdict_until_it_is_repeated)
{
    struct health_world *health = *state;
    struct vm_record *record = &health->record;
    struct health_order order = health_world_order(health, PROPERTY_STARTUP);

    health_world_run(health, &in_bios);
    order.generation = 2;
    health_world_send(health, &order);
    record->state = RECORD_PREPARED;
    health_world_send(health, &order);
    assert_true(record_move(record, RECORD_GRANTED));
    record->generation = record->applying_generation = 2;
    health_world_send(health, &order);
    assert_int_equal(health->answer_count, 0);

    assert_true(record_move(record, RECORD_RESUMED));
    record->granted_generation = 2;
    health_world_send(health, &order);
    assert_string_equal(health_world_await(health, &order, PROPERTY_STARTUP)->findings.text, "");
}

TEST(a_check_during_which_its_grant_arrives_gives_no_verdict)
{
    struct health_world *health = *state;
    struct vm_record *record = &health->record;
    struct health_order order = health_world_order(health, PROPERTY_RUNTIME);
    const struct health_order older = health_world_order(health, PROPERTY_RUNTIME);
    unsigned answer_count;

    (void)run_with_monitor(health);
    answer_count = health->answer_count;
    order.generation = record->generation = 2;
    health_world_send(health, &order);
    /* This one waits for the next check, so its answer shows that the first check has ended. */
    record->generation = older.generation;
    health_world_send(health, &older);
    assert_true(record_move(record, RECORD_GRANTED));
    record->generation = record->applying_generation = 2;
    assert_string_equal(health_world_await(health, &older, PROPERTY_RUNTIME)->findings.text,
                        "not-running");
    assert_int_equal(health->answer_count, answer_count + 1);
}

TEST(orders_share_a_look_and_one_that_comes_again_gets_none)
{
    struct health_world *health = *state;
    const struct health_order first = health_world_order(health, PROPERTY_RUNTIME);
    const struct health_order second = health_world_order(health, PROPERTY_RUNTIME);
    const struct health_order third = health_world_order(health, PROPERTY_RUNTIME);
    struct digest answer;

    (void)run_with_monitor(health);
    health->answer_count = 0;
    health_world_send(health, &first);
    health_world_send(health, &first);
    health_world_send(health, &second);
    health_world_send(health, &third);
    (void)health_world_await(health, &first, PROPERTY_RUNTIME);
    answer = sha256(bytes_view(&health->answer));
    (void)health_world_await(health, &third, PROPERTY_RUNTIME);
    health_world_send(health, &first);
    assert_memory_equal(sha256(bytes_view(&health->answer)).bytes, answer.bytes, sizeof answer);
    assert_int_equal(health->answer_count, 4);
    assert_int_equal(health->hidden_stop_count, 3);
}

TEST(a_profile_that_is_not_where_the_image_lies_is_missed_and_no_more)
{
    struct health_world *health = *state;
    const struct health_measured *reading;

    health->manifest.kernel_profile.bytes[0] = 1;
    health_world_run(health, &in_bios);
    reading = health_world_measure(health, PROPERTY_RUNTIME);
    assert_string_equal(reading->findings.text, "no-profile");
    assert_true(reading->details.size > 0);
    assert_int_equal(health_world_monitor(health), 0);
}

TEST(a_profile_that_no_owner_has_added_reaches_no_monitor)
{
    struct health_world *health = *state;
    const struct added_profile added = health_world_add(health, view_string("no profile"));
    struct health_order order = health_world_order(health, PROPERTY_RUNTIME);

    health_world_run(health, &in_bios);
    order.profile = added;
    order.profile.mac.bytes[0] ^= 1;
    health_world_send(health, &order);
    assert_string_equal(health_world_await(health, &order, PROPERTY_RUNTIME)->findings.text,
                        "no-profile");
    assert_int_equal(health_world_monitor(health), 0);

    while (health_world_monitor(health) == 0) {
        order = health_world_order(health, PROPERTY_RUNTIME);
        order.profile = added;
        health_world_send(health, &order);
        (void)health_world_await(health, &order, PROPERTY_RUNTIME);
        assert_true(health->order_count < 10);
    }
}

/* --- the monitor --- */

TEST(a_monitor_has_its_own_user_the_memory_to_read_and_nothing_else)
{
    static const char *const spaces[] = {"ns/net", "ns/mnt", "ns/pid", "ns/ipc"};
    struct health_world *health = *state;
    const pid_t pid = run_with_monitor(health);
    struct stat its, ours;
    char text[256];

    (void)snprintf(text, sizeof text, "Uid:\t%d\t%d\t%d\t%d\n", MONITOR_UID_FIRST,
                   MONITOR_UID_FIRST, MONITOR_UID_FIRST, MONITOR_UID_FIRST);
    assert_true(process_file_has(pid, "status", text));
    assert_true(process_file_has(pid, "status", "CapPrm:\t0000000000000000"));
    assert_true(process_file_has(pid, "status", "CapBnd:\t0000000000000000"));
    assert_true(process_file_has(pid, "status", "Seccomp:\t2"));
    for (unsigned i = 0; i < ARRAY_SIZE(spaces); i++) {
        assert_true(has_file(pid, spaces[i], &its));
        assert_true(has_file(health->world->node.launcher, spaces[i], &ours));
        assert_int_not_equal(its.st_ino, ours.st_ino);
    }
    assert_true(has_file(pid, "root/proc", &its));
    assert_false(has_file(pid, "root/proc/1", &its));
    /* Those of a process that cannot be dumped are root's. */
    assert_true(has_file(pid, "mem", &its) && its.st_uid == 0);
    /* Its socket, and maybe the last registers. And `mw` would let it make the memory writable. */
    (void)snprintf(text, sizeof text,
                   "cd /proc/%d && [ $(ls fd | wc -l) -le 2 ] && "
                   "sed -n '/tccp-guest/,/^VmFlags/p' smaps | tail -1 | grep ' rd ' | "
                   "grep -qvE ' (wr|mw) '",
                   (int)pid);
    assert_int_equal(system(text), 0);
}

TEST(a_monitor_that_is_killed_has_a_successor_and_none_outlasts_its_agent_or_its_vm)
{
    struct health_world *health = *state;
    const struct health_order order = health_world_order(health, PROPERTY_RUNTIME);
    pid_t pid = run_with_monitor(health);

    expect_stopped(health, pid);
    health_world_send(health, &order);
    assert_int_equal(kill(pid, SIGKILL), 0);
    /* By whether the agent has noticed it before the scan. */
    assert_non_null(strstr("no-monitor no-profile",
                           health_world_await(health, &order, PROPERTY_RUNTIME)->findings.text));
    expect_end(health, pid);
    assert_finds(health, PROPERTY_RUNTIME, "no-profile");
    pid = health_world_monitor(health);
    assert_true(pid > 0);

    health_world_replace_agent(health);
    expect_end(health, pid);
    for (health->hidden_stop_count = 0; health->hidden_stop_count == 0;) {
        assert_finds(health, PROPERTY_RUNTIME, "no-profile");
        assert_true(health->order_count < 20);
    }
    pid = health_world_monitor(health);
    assert_true(pid > 0);
    expect_stopped(health, pid);
    assert_ok(node_ask(&health->world->node, LAUNCHER_DESTROY, &health->world->vm_id));
    expect_end(health, pid);
}

static struct scanned {
    bool is_done;
    struct scan_result result;
} scanned;

static bool may_always_stop(UNUSED void *argument)
{
    return true;
}

static bool is_never_starved(UNUSED void *argument)
{
    return false;
}

static void on_scanned(UNUSED void *argument, const struct scan_result *result)
{
    scanned = (struct scanned){true, *result};
}

static const bool *scan(struct world *world, struct kernel_probe *probe)
{
    scanned.is_done = false;
    kernel_probe_scan(probe, world->files.initrd_fd, false);
    loop_wait(&world->loop, &scanned.is_done, GUEST_PATIENCE_MS);
    return scanned.result.findings.has;
}

TEST(a_monitor_that_hangs_is_killed)
{
    struct health_world *health = *state;
    struct world *world = health->world;
    struct probed_vm vm = {.loop = &world->loop,
                           .launcher = world->node.client,
                           .id = world->vm_id,
                           .memory_mib = 96,
                           .cpu_count = 1,
                           .patience_ms = 300,
                           .may_stop = may_always_stop};
    const struct kernel_probe_handlers handlers = {is_never_starved, on_scanned};
    struct kernel_probe *probe = NULL;
    pid_t pid;

    health_world_run(health, &in_bios);
    vm.qmp = vm_qmp(world->vm.vm);
    /* As little patience as this machine gets along with. */
    for (bool has_answered = false; !has_answered; vm.patience_ms *= 2) {
        assert_true(vm.patience_ms < NODE_PATIENCE_MS);
        pid = health_world_monitor(health);
        kernel_probe_free(probe);
        if (pid > 0) {
            expect_end(health, pid);
        }
        assert_ok(kernel_probe_new(&vm, handlers, NULL, &probe));
        has_answered = scan(world, probe)[FOUND_NO_PROFILE];
    }
    pid = health_world_monitor(health);
    assert_true(pid > 0);
    expect_stopped(health, pid);
    assert_false(scan(world, probe)[FOUND_NO_PROFILE]);
    expect_end(health, pid);
    kernel_probe_free(probe);
}

/* --- registers --- */

TEST(a_guest_that_migrates_or_stands_still_is_not_stopped_and_resumed)
{
    struct health_world *health = *state;
    struct world *world = health->world;

    (void)run_with_monitor(health);
    assert_int_equal(health->stop_count, 0);
    health->record.state = RECORD_LEAVING;
    assert_finds(health, PROPERTY_RUNTIME, "no-registers");
    assert_finds(health, PROPERTY_STARTUP, "");
    health->record.state = RECORD_RUNNING;
    node_guest_command(&world->vm, "stop", NULL);
    assert_ok(node_ask(&world->node, LAUNCHER_SETTLE, &world->vm_id));
    assert_finds(health, PROPERTY_RUNTIME, "not-running");
    assert_string_equal(node_vm_state(&world->vm), "paused");
    assert_int_equal(health->stop_count, 1);
    assert_int_equal(health->hidden_stop_count, 1);
    assert_int_equal(world->node.notices, 0);
}

static struct shown {
    bool is_done;
    int fd;
    char text[16 * 1024];
} shown;

static void on_saved(UNUSED void *argument, enum status status, int fd)
{
    assert_ok(status);
    shown.is_done = true;
    shown.fd = fd;
}

static void on_shown(UNUSED void *argument, const struct qmp_reply *reply)
{
    assert_ok(reply->status);
    shown.is_done = true;
    (void)snprintf(shown.text, sizeof shown.text, "%s", qmp_value_string(reply->value, ""));
}

/* In what `info registers` says of the second CPU. */
static uint64_t shown_value(const char *name)
{
    const char *at = strstr(shown.text, "CPU#1");

    assert_non_null(at);
    at = strstr(at, name);
    assert_non_null(at);
    return strtoull(at + strlen(name), NULL, 16);
}

static struct scan_cpu second_cpu_compare(struct world *world)
{
    static const struct registers_handlers handlers = {may_always_stop, on_saved};
    struct qmp_arguments *arguments = qmp_arguments_new();
    struct registers *registers;
    struct scan_cpu cpus[2];

    assert_ok(registers_new(vm_qmp(world->vm.vm), &handlers, NULL, &registers));
    for (unsigned i = 0; i < 2; i++) {
        shown.is_done = false;
        registers_save(registers);
        loop_wait(&world->loop, &shown.is_done, NODE_PATIENCE_MS);
        assert_ok(cpu_state_parse(monitor_map(shown.fd), 2, cpus));
    }
    registers_free(registers);
    shown.is_done = false;
    qmp_arguments_string(arguments, "command-line", "info registers -a");
    qmp_execute(vm_qmp(world->vm.vm), "human-monitor-command", arguments, -1, NODE_PATIENCE_MS,
                on_shown, NULL);
    loop_wait(&world->loop, &shown.is_done, NODE_PATIENCE_MS);
    assert_int_equal(cpus[1].efer, shown_value("EFER="));
    assert_int_equal(cpus[1].dr7, shown_value("DR7="));
    return cpus[1];
}

TEST(the_registers_of_each_cpu_are_read)
{
    struct health_world *health = *state;

    health->manifest.vcpu_count = 2;
    health_world_run(
        health, &(struct guest_plan){.platform.board = BOARD_Q35_7_2, .boots_from_disk = true});
    assert_int_equal(second_cpu_compare(health->world).dr7, 0x400);
}

/* --- resets --- */

static void on_inspected(void *argument, const struct launcher_reply *reply)
{
    assert_ok(reply->status);
    (void)close(reply->fds[0]);
    *(uint64_t *)argument = reply->reset_count;
    shown.is_done = true;
}

static uint64_t reset_count(struct world *world)
{
    struct launcher_request request = {.kind = LAUNCHER_INSPECT, .vm = world->vm_id};
    uint64_t count = 0;

    shown.is_done = false;
    launcher_client_request(world->node.client, &request, NULL, on_inspected, &count);
    loop_wait(&world->loop, &shown.is_done, NODE_PATIENCE_MS);
    return count;
}

TEST(resets_are_counted_whichever_agent_is_there)
{
    struct health_world *health = *state;
    struct world *world = health->world;

    health_world_run(health, &in_bios);
    node_guest_command(&world->vm, "system_reset", NULL);
    health_world_replace_agent(health);
    for (unsigned waited_ms = 0; reset_count(world) == 0; waited_ms += 10) {
        assert_true(waited_ms < NODE_PATIENCE_MS);
        loop_run_for(&world->loop, 10);
    }
    assert_status(node_ask(&world->node, LAUNCHER_INSPECT, &(struct digest){{9}}), STATUS_REFUSED);
    assert_status(node_ask(&world->node, LAUNCHER_MONITOR, &(struct digest){{9}}), STATUS_REFUSED);
}

TEST(what_was_seen_across_a_reset_or_a_pause_does_not_count)
{
    struct health_world *health = *state;
    struct world *world = health->world;
    const pid_t pid = run_with_monitor(health);
    struct health_order order = health_world_order(health, PROPERTY_RUNTIME);

    expect_stopped(health, pid);
    health_world_send(health, &order);
    health->was_reset = false;
    node_guest_command(&world->vm, "system_reset", NULL);
    loop_wait(&world->loop, &health->was_reset, NODE_PATIENCE_MS);
    assert_int_equal(kill(pid, SIGCONT), 0);
    assert_string_equal(health_world_await(health, &order, PROPERTY_RUNTIME)->findings.text,
                        "booting");

    order = health_world_order(health, PROPERTY_MEMORY);
    health_world_send(health, &order);
    health->record.state = RECORD_PREPARED;
    assert_string_equal(health_world_await(health, &order, PROPERTY_MEMORY)->findings.text,
                        "not-running");
}

/* --- the host --- */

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

static bool is_traced(struct health_world *health)
{
    const char *names = health_world_measure(health, PROPERTY_MEMORY)->findings.text;

    assert_null(strstr(names, "host-unreadable"));
    return strstr(names, "qemu-traced") != NULL;
}

TEST(a_tracer_of_its_qemu_is_seen)
{
    struct health_world *health = *state;
    pid_t tracer;
    int status;

    health_world_run(health, &in_bios);
    assert_false(is_traced(health));
    tracer = child_fork();
    if (tracer == 0) {
        _exit(ptrace(PTRACE_SEIZE, health->world->vm.qemu, 0, 0) == 0 ? raise(SIGSTOP) : 1);
    }
    assert_true(waitpid(tracer, &status, WUNTRACED) == tracer && WIFSTOPPED(status));
    assert_true(is_traced(health));
    child_end(tracer);
    assert_false(is_traced(health));
}

TEST(a_cpu_that_shares_its_core_with_a_stronger_load_is_seen_to_starve)
{
    struct health_world *health = *state;
    const struct health_measured *reading;
    const int core = sched_getcpu();
    char command[160];
    cpu_set_t cores;
    pid_t load;

    /* It is busy as long as it boots, and that takes long from here on. */
    health_world_run(health, &(struct guest_plan){0});
    (void)snprintf(command, sizeof command,
                   "cd /proc/%d/task && taskset -apc %d %d >/dev/null && "
                   "{ renice 10 $(ls | grep -vx %d) >/dev/null || true; }", /* Threads end. */
                   (int)health->world->vm.qemu, core, (int)health->world->vm.qemu,
                   (int)health->world->vm.qemu);
    assert_int_equal(system(command), 0);
    load = child_fork();
    CPU_ZERO(&cores);
    CPU_SET((size_t)core, &cores);
    while (load == 0) {
        /* As QEMU is: a kernel may share the time among sessions first. */
        (void)setsid();
        (void)sched_setaffinity(0, sizeof cores, &cores);
    }
    do {
        reading = health_world_measure(health, PROPERTY_CPU);
        assert_string_equal(reading->findings.text, "");
        assert_true(health->order_count < 100);
    } while (reading->cpu_percent > 60);
    child_end(load);
    /* One that does not want to run lacks nothing. */
    node_guest_command(&health->world->vm, "stop", NULL);
    while (health_world_measure(health, PROPERTY_CPU)->cpu_percent < 100) {
        assert_true(health->order_count < 200);
    }
}

/* --- a kernel --- */

LONG_TEST(an_honest_guest_is_never_accused_through_its_boot_a_new_agent_and_a_reset)
{
    struct health_world *health = *state;
    struct world *world = health->world;
    const struct health_measured *reading;
    struct kernel_boot first;
    struct scan_cpu cpu;

    health->manifest.vcpu_count = 2;
    health->manifest.memory_size = 256 * IMAGE_MEMORY_UNIT;
    health_world_publish_kernel(health);
    health_world_run(health, &(struct guest_plan){0});
    reading = health_world_await_boot(health);
    assert_string_equal(reading->findings.text, "");
    first = reading->boot;
    assert_false(digest_is_zero(&first.constants));
    (void)node_guest_expect(&world->vm, "guest# ");

    health_world_replace_agent(health);
    reading = health_world_measure(health, PROPERTY_RUNTIME);
    assert_string_equal(reading->findings.text, "");
    assert_memory_equal(&reading->boot, &first, sizeof first);

    node_guest_command(&world->vm, "system_reset", NULL);
    reading = health_world_await_boot(health);
    assert_string_equal(reading->findings.text, "");
    /* The firmware adds some of its own. */
    assert_true(reading->boot.reset_count > first.reset_count);

    (void)node_guest_expect(&world->vm, "guest# ");
    cpu = second_cpu_compare(world);
    assert_int_equal(cpu.idt_base, shown_value("IDT="));
    assert_true(cpu.lstar > KERNEL_MAP && cpu.cstar > KERNEL_MAP && cpu.sysenter_eip > KERNEL_MAP);
}

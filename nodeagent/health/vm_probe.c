#include "nodeagent/health/vm_probe.h"

#include "lib/base/descriptor.h"
#include "lib/transport/timer.h"
#include "nodeagent/health/host_threads.h"

#include <stdlib.h>
#include <string.h>

enum { COMMAND_TIMEOUT_MS = 10000, ASK_AGAIN_MS = 20 };

/* A look asks the launcher, records the CPUs' switches, reads the host's figures, has the kernel
 * scanned, and reads the CPUs' times. The scan comes after the switches: a sender could tell by it
 * that it is watched. */
struct vm_probe {
    struct probed_vm vm;
    struct profile_copy *profile;
    struct switch_recorder *switches;
    vm_probe_on_done on_done;
    struct kernel_probe *kernel;
    struct timer *timer;
    void (*on_timer)(struct vm_probe *probe);

    uint64_t cpu_ids[GUEST_VCPUS_MAX]; /* of their threads */
    unsigned cpu_id_count;             /* 0: not known yet */
    struct host_threads before;        /* when cpu-availability was read last; at_ms 0: never */

    /* Of the look under way. */
    bool wants[PROPERTY_COUNT];
    uint64_t host_look_ms, reset_count;
    bool is_overdue, was_reset;
    int threads_fd;
    struct run_intervals *intervals; /* of each CPU, while they are recorded */
    struct host_threads at_first_switch;
    struct host_threads at_scan; /* when the scan began; at_ms 0: they could not be read */
    struct health_reading readings[PROPERTY_COUNT];
};

static void find(struct vm_probe *probe, enum health_property property, enum health_finding finding,
                 const char *subject)
{
    if (probe->wants[property]) {
        health_findings_add(&probe->readings[property].findings, finding, subject);
    }
}

static void on_timer(void *argument)
{
    struct vm_probe *probe = argument;

    probe->on_timer(probe);
}

static void wait_for(struct vm_probe *probe, uint64_t delay_ms, void (*next)(struct vm_probe *))
{
    probe->on_timer = next;
    timer_start(probe->timer, delay_ms);
}

static bool threads_read(const struct vm_probe *probe, struct host_threads *ret_threads)
{
    return host_threads_read(probe->threads_fd, probe->cpu_ids, probe->cpu_id_count, ret_threads) ==
           STATUS_OK;
}

static void look_finish(struct vm_probe *probe)
{
    fd_close(&probe->threads_fd);
    probe->on_done(probe->vm.argument, probe->readings);
}

static void cpus_look(struct vm_probe *probe)
{
    const uint64_t now_ms = time_boot_ms(), until_ms = probe->before.at_ms + PROBE_WINDOW_MS;
    struct host_threads now;

    if (probe->wants[PROPERTY_CPU] && now_ms < until_ms) {
        wait_for(probe, until_ms - now_ms, cpus_look);
        return;
    }
    if (probe->wants[PROPERTY_CPU] && probe->before.at_ms != 0 && threads_read(probe, &now)) {
        probe->readings[PROPERTY_CPU].cpu_percent = host_threads_cpu_percent(&probe->before, &now);
        probe->before = now;
    } else {
        find(probe, PROPERTY_CPU, FOUND_HOST_UNREADABLE, NULL);
    }
    look_finish(probe);
}

static void on_scanned(void *argument, const struct scan_result *result)
{
    struct vm_probe *probe = argument;
    struct health_reading *reading = &probe->readings[PROPERTY_RUNTIME];

    if (probe->was_reset) {
        find(probe, PROPERTY_RUNTIME, FOUND_BOOTING, NULL);
    } else {
        reading->findings = result->findings;
        if (result->has_boot) {
            reading->boot =
                (struct kernel_boot){probe->reset_count, result->place, result->constants};
        }
    }
    cpus_look(probe);
}

static bool is_starved(void *argument)
{
    const struct vm_probe *probe = argument;
    struct host_threads now;

    return probe->at_scan.at_ms != 0 && threads_read(probe, &now) &&
           host_threads_are_starved(&probe->at_scan, &now);
}

static void kernel_look(struct vm_probe *probe)
{
    enum status status = STATUS_NOT_FOUND;
    const char *why = NULL;
    int profile_fd = -1;

    if (probe->wants[PROPERTY_RUNTIME] && probe->profile) {
        status = profile_copy_get(probe->profile, &profile_fd, &why);
    }
    if (status == STATUS_OK) {
        if (!threads_read(probe, &probe->at_scan)) {
            probe->at_scan.at_ms = 0;
        }
        kernel_probe_scan(probe->kernel, profile_fd, probe->is_overdue);
    } else if (status == STATUS_BUSY &&
               time_boot_ms() < probe->host_look_ms + PROBE_PROFILE_WAIT_MS) {
        wait_for(probe, ASK_AGAIN_MS, kernel_look);
    } else {
        find(probe, PROPERTY_RUNTIME, FOUND_NO_PROFILE, why);
        cpus_look(probe);
    }
}

static void memory_look(struct vm_probe *probe)
{
    struct host_threads threads;
    bool swaps = false;

    if (!threads_read(probe, &threads) || host_swaps(&swaps) != STATUS_OK) {
        find(probe, PROPERTY_MEMORY, FOUND_HOST_UNREADABLE, NULL);
        return;
    }
    if (swaps) {
        find(probe, PROPERTY_MEMORY, FOUND_HOST_SWAPS, NULL);
    }
    if (threads.is_traced) {
        find(probe, PROPERTY_MEMORY, FOUND_QEMU_TRACED, NULL);
    }
}

static void host_look(struct vm_probe *probe)
{
    struct host_threads threads;

    probe->host_look_ms = time_boot_ms();
    if (probe->wants[PROPERTY_CPU] && probe->cpu_id_count > 0 && probe->before.at_ms == 0 &&
        threads_read(probe, &threads)) {
        probe->before = threads;
    }
    if (probe->wants[PROPERTY_MEMORY]) {
        memory_look(probe);
    }
    kernel_look(probe);
}

static void switches_end(struct vm_probe *probe)
{
    struct host_threads now;
    const bool is_read = probe->at_first_switch.at_ms != 0 && threads_read(probe, &now);
    bool have_gaps = false;

    switch_recorder_unwatch(probe->switches, probe->intervals);
    if (is_read) {
        for (unsigned i = 0; i < now.cpu_count; i++) {
            have_gaps |= run_intervals_have_gaps(&probe->intervals[i],
                                                 now.cpus[i].arrival_count -
                                                     probe->at_first_switch.cpus[i].arrival_count);
        }
        run_intervals_judge(probe->intervals, now.cpu_count, have_gaps,
                            &probe->readings[PROPERTY_COVERT].findings);
    } else {
        find(probe, PROPERTY_COVERT, FOUND_HOST_UNREADABLE, NULL);
    }
    free(TAKE(probe->intervals));
    host_look(probe);
}

/* The host's count of arrivals is read within the time that is recorded, at both of its ends. */
static void switches_begin(struct vm_probe *probe, const struct host_threads *threads)
{
    probe->intervals = calloc(threads->cpu_count, sizeof *probe->intervals);
    ASSERT(probe->intervals);
    switch_recorder_watch(probe->switches, threads, probe->intervals);
    if (!threads_read(probe, &probe->at_first_switch)) {
        probe->at_first_switch.at_ms = 0;
    }
    wait_for(probe, PROBE_INTERVALS_MS, switches_end);
}

static void switches_look(struct vm_probe *probe)
{
    struct host_threads threads;
    enum status status;

    if (!probe->wants[PROPERTY_COVERT] ||
        launcher_client_health_version() < HEALTH_VERSION_SWITCHES) {
        find(probe, PROPERTY_COVERT, FOUND_NODE_TOO_OLD, NULL);
        host_look(probe);
        return;
    }
    status = switch_recorder_prepare(probe->switches);
    if (status == STATUS_BUSY) {
        wait_for(probe, ASK_AGAIN_MS, switches_look);
    } else if (status == STATUS_OK && probe->cpu_id_count > 0 && threads_read(probe, &threads)) {
        switches_begin(probe, &threads);
    } else {
        find(probe, PROPERTY_COVERT, status == STATUS_OK ? FOUND_HOST_UNREADABLE : FOUND_NO_PERF,
             NULL);
        host_look(probe);
    }
}

static void on_cpus_listed(void *argument, const struct qmp_reply *reply)
{
    struct vm_probe *probe = argument;
    const size_t count = reply->status == STATUS_OK ? qmp_value_count(reply->value, "") : 0;

    for (size_t i = 0; i < count && i < GUEST_VCPUS_MAX; i++) {
        int64_t id;

        /* Emulated CPUs may all have one thread. */
        if (qmp_value_number(qmp_value_item(reply->value, "", i), "thread-id", &id) &&
            (probe->cpu_id_count == 0 || probe->cpu_ids[0] != (uint64_t)id)) {
            probe->cpu_ids[probe->cpu_id_count++] = (uint64_t)id;
        }
    }
    switches_look(probe);
}

static void on_inspected(void *argument, const struct launcher_reply *reply)
{
    struct vm_probe *probe = argument;

    probe->threads_fd = reply->fds[0];
    probe->reset_count = reply->reset_count;
    if (reply->status != STATUS_OK) {
        find(probe, PROPERTY_RUNTIME, FOUND_NO_MONITOR, NULL);
        find(probe, PROPERTY_CPU, FOUND_HOST_UNREADABLE, NULL);
        find(probe, PROPERTY_MEMORY, FOUND_HOST_UNREADABLE, NULL);
        find(probe, PROPERTY_COVERT, FOUND_HOST_UNREADABLE, NULL);
        look_finish(probe);
    } else if ((probe->wants[PROPERTY_RUNTIME] || probe->wants[PROPERTY_CPU] ||
                probe->wants[PROPERTY_COVERT]) &&
               probe->cpu_id_count == 0) {
        qmp_execute(probe->vm.qmp, "query-cpus-fast", NULL, -1, COMMAND_TIMEOUT_MS, on_cpus_listed,
                    probe);
    } else {
        switches_look(probe);
    }
}

void vm_probe_look(struct vm_probe *probe, const bool wants[PROPERTY_COUNT], uint64_t running_ms)
{
    struct launcher_request request = {.kind = LAUNCHER_INSPECT, .vm = probe->vm.id};

    memcpy(probe->wants, wants, sizeof probe->wants);
    memset(probe->readings, 0, sizeof probe->readings);
    probe->is_overdue = running_ms >= KERNEL_BOOT_MS_MAX;
    probe->was_reset = false;
    launcher_client_request(probe->vm.launcher, &request, NULL, on_inspected, probe);
}

void vm_probe_was_reset(struct vm_probe *probe)
{
    probe->was_reset = true;
}

bool vm_probe_stops_guest(const struct vm_probe *probe)
{
    return kernel_probe_stops_guest(probe->kernel);
}

DEFINE_OWN_POINTER(vm_probe, vm_probe_free)

enum status vm_probe_new(const struct probed_vm *vm, struct profile_copy *profile,
                         struct switch_recorder *switches, vm_probe_on_done on_done,
                         struct vm_probe **ret_probe)
{
    OWN(vm_probe) struct vm_probe *probe = calloc(1, sizeof *probe);

    if (!probe) {
        return STATUS_NO_MEMORY;
    }
    probe->vm = *vm;
    probe->profile = profile;
    probe->switches = switches;
    probe->on_done = on_done;
    probe->threads_fd = -1;
    TRY(timer_new(vm->loop, on_timer, probe, &probe->timer));
    TRY(kernel_probe_new(vm, (struct kernel_probe_handlers){is_starved, on_scanned}, probe,
                         &probe->kernel));
    *ret_probe = TAKE(probe);
    return STATUS_OK;
}

void vm_probe_free(struct vm_probe *probe)
{
    if (!probe) {
        return;
    }
    launcher_client_forget(probe->vm.launcher, probe);
    qmp_forget(probe->vm.qmp, probe);
    kernel_probe_free(probe->kernel);
    if (probe->intervals) {
        switch_recorder_unwatch(probe->switches, probe->intervals);
        free(probe->intervals);
    }
    timer_free(probe->timer);
    fd_close(&probe->threads_fd);
    free(probe);
}

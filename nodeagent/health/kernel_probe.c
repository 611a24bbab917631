#include "nodeagent/health/kernel_probe.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/transport/timer.h"
#include "nodeagent/health/monitor_client.h"
#include "nodeagent/qemu/registers.h"

#include <stdlib.h>

struct kernel_probe {
    struct probed_vm vm;
    struct kernel_probe_handlers handlers;
    void *argument;
    struct registers *registers;
    struct timer *timer; /* runs as long as a scan does */
    struct monitor_client *monitor;
    int profile_fd;
    bool is_starting, is_saving; /* the launcher's answer is due; QEMU's */
    struct monitor_request next; /* which goes out with the registers */
};

/* QEMU leaves room below 4 GiB for devices. */
static uint64_t low_size_of(const struct probed_vm *vm)
{
    static const struct {
        uint32_t from_mib, low_mib;
    } splits[BOARD_COUNT] = {[BOARD_I440FX_7_2] = {3584, 3072}, [BOARD_Q35_7_2] = {2816, 2048}};

    return (vm->memory_mib >= splits[vm->board].from_mib ? splits[vm->board].low_mib
                                                         : vm->memory_mib) *
           IMAGE_MEMORY_UNIT;
}

static void finish(struct kernel_probe *probe, const struct scan_result *result)
{
    timer_stop(probe->timer);
    registers_wipe(probe->registers);
    probe->handlers.on_done(probe->argument, result);
}

static void finish_with(struct kernel_probe *probe, enum health_finding finding)
{
    struct scan_result result = {0};

    health_findings_add(&result.findings, finding, NULL);
    finish(probe, &result);
}

static void monitor_lost(struct kernel_probe *probe, const char *why)
{
    log_event(LOG_WARNING, "monitor-lost", "vm=%s detail=\"%s\"",
              hex_short(digest_view(&probe->vm.id)).text, why);
    monitor_client_close(TAKE(probe->monitor));
    if (timer_is_running(probe->timer)) {
        finish_with(probe, FOUND_NO_MONITOR);
    }
}

/* Those that QEMU still owes a scan that was given up serve the next. */
static void registers_ask(struct kernel_probe *probe)
{
    if (!probe->is_saving) {
        probe->is_saving = true;
        registers_save(probe->registers);
    }
}

/* The host counts a thread's wait only when it is over. Each CPU has just had to run for its
 * registers to be saved, so this is the moment to ask whether the guest was starved. */
static enum status registers_send(struct kernel_probe *probe, int fd)
{
    probe->next.is_starved =
        probe->next.kind == MONITOR_REGISTERS && probe->handlers.is_starved(probe->argument);
    return monitor_client_send(probe->monitor, &probe->next, fd);
}

static void on_saved(void *argument, enum status status, int fd)
{
    struct kernel_probe *probe = argument;

    probe->is_saving = false;
    if (!timer_is_running(probe->timer) || !probe->monitor) {
        registers_wipe(probe->registers);
    } else if (status != STATUS_OK && probe->next.kind == MONITOR_SCAN) {
        finish_with(probe, status == STATUS_NOT_READY ? FOUND_NOT_RUNNING : FOUND_NO_REGISTERS);
    } else if (registers_send(probe, fd) != STATUS_OK) {
        monitor_lost(probe, "it takes no request");
    }
}

static void on_started(void *argument, const struct launcher_reply *reply);

static void monitor_start(struct kernel_probe *probe)
{
    struct launcher_request request = {.kind = LAUNCHER_MONITOR, .vm = probe->vm.id};

    if (!probe->is_starting) {
        probe->is_starting = true;
        launcher_client_request(probe->vm.launcher, &request, NULL, on_started, probe);
    }
}

static void on_answer(void *argument, const struct monitor_answer *answer)
{
    struct kernel_probe *probe = argument;

    if (!answer) {
        monitor_lost(probe, "it has ended, or said what it must not");
    } else if (answer->kind == MONITOR_WANTS_REGISTERS) {
        probe->next.kind = MONITOR_REGISTERS;
        registers_ask(probe);
    } else {
        finish(probe, &answer->result);
    }
}

static void on_started(void *argument, const struct launcher_reply *reply)
{
    struct kernel_probe *probe = argument;
    const struct monitor_request setup = {.kind = MONITOR_SETUP,
                                          .low_size = low_size_of(&probe->vm),
                                          .cpu_count = probe->vm.cpu_count};
    enum status status = reply->status;

    probe->is_starting = false;
    if (status == STATUS_OK) {
        status =
            monitor_client_open(probe->vm.loop, reply->fds[0], on_answer, probe, &probe->monitor);
    }
    if (status == STATUS_OK) {
        status = monitor_client_send(probe->monitor, &setup, probe->profile_fd);
    }
    if (status != STATUS_OK) {
        monitor_lost(probe,
                     status == STATUS_REFUSED ? reply->refusal->detail : status_text(status));
    } else if (timer_is_running(probe->timer)) {
        registers_ask(probe);
    }
}

static void on_late(void *argument)
{
    struct kernel_probe *probe = argument;
    const enum health_finding finding = probe->is_saving ? FOUND_NO_REGISTERS : FOUND_NO_MONITOR;

    monitor_lost(probe, "its scan takes too long");
    /* It may not be listening to its socket: only its successor's start kills it. */
    monitor_start(probe);
    finish_with(probe, finding);
}

void kernel_probe_scan(struct kernel_probe *probe, int profile_fd, bool is_overdue)
{
    ASSERT(!timer_is_running(probe->timer));
    timer_start(probe->timer, probe->vm.patience_ms);
    probe->profile_fd = profile_fd;
    probe->next = (struct monitor_request){.kind = MONITOR_SCAN, .is_overdue = is_overdue};
    if (probe->monitor) {
        registers_ask(probe);
    } else {
        monitor_start(probe);
    }
}

bool kernel_probe_stops_guest(const struct kernel_probe *probe)
{
    return registers_stop_guest(probe->registers);
}

static bool may_stop(void *argument)
{
    const struct kernel_probe *probe = argument;

    return probe->vm.may_stop(probe->vm.argument);
}

DEFINE_OWN_POINTER(kernel_probe, kernel_probe_free)

enum status kernel_probe_new(const struct probed_vm *vm, struct kernel_probe_handlers handlers,
                             void *argument, struct kernel_probe **ret_probe)
{
    static const struct registers_handlers of_registers = {may_stop, on_saved};
    OWN(kernel_probe) struct kernel_probe *probe = malloc(sizeof *probe);

    if (!probe) {
        return STATUS_NO_MEMORY;
    }
    *probe = (struct kernel_probe){.vm = *vm, .handlers = handlers, .argument = argument};
    TRY(timer_new(vm->loop, on_late, probe, &probe->timer));
    TRY(registers_new(vm->qmp, &of_registers, probe, &probe->registers));
    *ret_probe = TAKE(probe);
    return STATUS_OK;
}

void kernel_probe_free(struct kernel_probe *probe)
{
    if (!probe) {
        return;
    }
    launcher_client_forget(probe->vm.launcher, probe);
    monitor_client_close(probe->monitor);
    registers_free(probe->registers);
    timer_free(probe->timer);
    free(probe);
}

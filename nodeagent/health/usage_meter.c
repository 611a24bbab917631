#include "nodeagent/health/usage_meter.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/transport/timer.h"
#include "nodeagent/health/host_threads.h"
#include "nodeagent/net/tap_traffic.h"

#include <stdlib.h>
#include <string.h>

enum { NS_PER_MS = 1000 * 1000, SPAN_MIN_MS = 1000 };

struct usage_meter {
    struct metered_vm vm;
    struct timer *timer;
    bool is_sampling;
    bool is_due, is_asked; /* what the sample under way is for */

    int threads_fd;                       /* -1: QEMU's threads cannot be read */
    uint64_t thread_ids[GUEST_VCPUS_MAX]; /* of the vCPUs, each once */
    unsigned thread_count;

    struct vm_usage history; /* It may be empty. */
    uint64_t history_ms;     /* the time from which its ages count */
};

/* --- the counters --- */

static uint64_t cpu_read(const struct usage_meter *meter)
{
    struct host_threads threads;
    uint64_t run_ns = 0;

    if (meter->threads_fd < 0 || meter->thread_count == 0 ||
        host_threads_read(meter->threads_fd, meter->thread_ids, meter->thread_count, &threads) !=
            STATUS_OK) {
        return USAGE_UNKNOWN;
    }
    for (unsigned i = 0; i < threads.cpu_count; i++) {
        run_ns += threads.cpus[i].run_ns;
    }
    return run_ns / NS_PER_MS;
}

/* The boot data and the firmware's flash are block devices too, but only the VM's disks have an id,
 * which drive.c gives them. */
static bool is_disk(const struct qmp_value *device)
{
    const char *path = qmp_value_string(device, "qdev");

    return path && view_begins_with(view_string(path), "/machine/peripheral/disk");
}

static uint64_t disks_sum(const struct qmp_reply *reply, const char *key)
{
    uint64_t sum = 0;

    if (reply->status != STATUS_OK) {
        return USAGE_UNKNOWN;
    }
    for (size_t i = 0; i < qmp_value_count(reply->value, ""); i++) {
        const struct qmp_value *device = qmp_value_item(reply->value, "", i);
        int64_t size;

        if (is_disk(device) && qmp_value_number(device, key, &size) && size > 0) {
            sum = add_saturating(sum, (uint64_t)size);
        }
    }
    return sum;
}

static struct usage_sample sample_of(const struct usage_meter *meter, const struct qmp_reply *disks)
{
    struct tap_traffic traffic;

    if (tap_traffic_read(meter->vm.cards, meter->vm.card_count, &traffic) != STATUS_OK) {
        traffic = (struct tap_traffic){USAGE_UNKNOWN, USAGE_UNKNOWN};
    }
    return (struct usage_sample){.counters = {
                                     [USAGE_CPU_MS] = cpu_read(meter),
                                     [USAGE_DISK_READ] = disks_sum(disks, "stats.rd_bytes"),
                                     [USAGE_DISK_WRITTEN] = disks_sum(disks, "stats.wr_bytes"),
                                     [USAGE_NETWORK_RECEIVED] = traffic.received,
                                     [USAGE_NETWORK_SENT] = traffic.sent,
                                 }};
}

/* --- the history --- */

static void history_age(struct usage_meter *meter)
{
    const uint64_t now_ms = time_boot_ms();

    for (size_t i = 0; i < meter->history.sample_count; i++) {
        meter->history.samples[i].age_ms += now_ms - meter->history_ms;
    }
    meter->history_ms = now_ms;
}

/* A rate over a very short time says little, so the new sample replaces one that is that recent. */
static void sample_append(struct vm_usage *usage, const struct usage_sample *sample)
{
    if (usage->sample_count > 0 && usage->samples[usage->sample_count - 1].age_ms < SPAN_MIN_MS) {
        usage->sample_count--;
    }
    if (usage->sample_count == USAGE_SAMPLE_COUNT_MAX) {
        memmove(usage->samples, usage->samples + 1, --usage->sample_count * sizeof *sample);
    }
    usage->samples[usage->sample_count++] = *sample;
}

/* --- sampling --- */

static void on_disks(void *argument, const struct qmp_reply *reply)
{
    struct usage_meter *meter = argument;
    const struct usage_sample sample = sample_of(meter, reply);

    meter->is_sampling = false;
    history_age(meter);
    if (TAKE(meter->is_due)) {
        sample_append(&meter->history, &sample);
        timer_start(meter->timer, USAGE_INTERVAL_MS);
    }
    /* A sample for an owner is not kept, or asking often would shorten the history. */
    if (TAKE(meter->is_asked)) {
        struct vm_usage usage = meter->history;

        sample_append(&usage, &sample);
        meter->vm.on_usage(meter->vm.argument, &usage);
    }
}

static void disks_ask(struct usage_meter *meter)
{
    qmp_execute(meter->vm.qmp, "query-blockstats", NULL, -1, QMP_NO_TIMEOUT, on_disks, meter);
}

static void on_cpus(void *argument, const struct qmp_reply *reply)
{
    struct usage_meter *meter = argument;
    const size_t count = reply->status == STATUS_OK ? qmp_value_count(reply->value, "") : 0;

    meter->history.vcpu_count = (unsigned)min_u64(count, GUEST_VCPUS_MAX);
    for (size_t i = 0; i < meter->history.vcpu_count; i++) {
        int64_t id;

        /* Emulated CPUs may share one thread. */
        if (qmp_value_number(qmp_value_item(reply->value, "", i), "thread-id", &id) &&
            (meter->thread_count == 0 || meter->thread_ids[0] != (uint64_t)id)) {
            meter->thread_ids[meter->thread_count++] = (uint64_t)id;
        }
    }
    disks_ask(meter);
}

static void on_inspected(void *argument, const struct launcher_reply *reply)
{
    struct usage_meter *meter = argument;

    meter->threads_fd = reply->fds[0];
    qmp_execute(meter->vm.qmp, "query-cpus-fast", NULL, -1, QMP_NO_TIMEOUT, on_cpus, meter);
}

static void sample_start(struct usage_meter *meter)
{
    if (!meter->is_sampling) {
        meter->is_sampling = true;
        disks_ask(meter);
    }
}

static void on_timer(void *argument)
{
    struct usage_meter *meter = argument;

    meter->is_due = true;
    sample_start(meter);
}

void usage_meter_ask(struct usage_meter *meter)
{
    meter->is_asked = true;
    sample_start(meter);
}

enum status usage_meter_new(const struct metered_vm *vm, struct usage_meter **ret_meter)
{
    struct launcher_request request = {.kind = LAUNCHER_INSPECT, .vm = vm->id};
    struct usage_meter *meter = calloc(1, sizeof *meter);

    if (!meter || timer_new(vm->loop, on_timer, meter, &meter->timer) != STATUS_OK) {
        free(meter);
        return STATUS_NO_MEMORY;
    }
    meter->vm = *vm;
    meter->threads_fd = -1;
    meter->is_sampling = meter->is_due = true;
    /* An older launcher would end an agent that sent this request. */
    if (launcher_client_health_version() > 0) {
        launcher_client_request(vm->launcher, &request, NULL, on_inspected, meter);
    } else {
        disks_ask(meter);
    }
    *ret_meter = meter;
    return STATUS_OK;
}

void usage_meter_free(struct usage_meter *meter)
{
    if (meter) {
        launcher_client_forget(meter->vm.launcher, meter);
        qmp_forget(meter->vm.qmp, meter);
        timer_free(meter->timer);
        fd_close(&meter->threads_fd);
        free(meter);
    }
}

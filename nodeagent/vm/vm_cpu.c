#include "nodeagent/vm/vm_cpu.h"

#include "lib/base/cpu_description.h"
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "nodeagent/qemu/cpu_query.h"

_Static_assert(2 * CPU_DESCRIPTION_SIZE_MAX <= CPU_FLAGS_SIZE_MAX, "the launcher takes all flags");
_Static_assert(CPU_DESCRIPTION_SIZE_MAX + 128 <= UPLINK_REPORT_SIZE_MAX, "it fits into a report");

static void on_probed(void *argument)
{
    struct vms *vms = argument;
    struct registrant_identity identity;
    struct vm_entry *entry;
    size_t cursor = 0;

    if (vms->is_shutting_down) {
        return;
    }
    if (uplink_identity(&vms->uplink, &identity) == STATUS_OK) {
        vms_send_inventory(vms);
    }
    while ((entry = table_next(&vms->table, &cursor))) {
        if (entry->record.state == RECORD_FETCHING) {
            entry_try_start(entry);
        }
    }
}

void vms_cpu_open(struct vms *vms)
{
    vms->cpu_probe = cpu_probe_new(vms->config.loop, vms->launcher, on_probed, vms);
}

void vms_cpu_poll(struct vms *vms)
{
    /* A node that can get no guests from others is spared the probe until its first resume. */
    const bool is_needed = vms->config.tests_qemu || vms->port || vms->config.shared_storage ||
                           cpu_probe_result(vms->cpu_probe).size > 0;

    if (is_needed && vms->is_listed && !vms->is_shutting_down) {
        cpu_probe_poll(vms->cpu_probe);
    }
}

void entry_cpu_ordered(struct vm_entry *entry, const struct launch_order *order)
{
    if (entry->record.state == RECORD_FETCHING && order->cpu.size > 0 &&
        entry->cpu.needed.size == 0) {
        ASSERT(bytes_copy(bytes_view(&order->cpu), &entry->cpu.needed) == STATUS_OK);
        cpu_probe_refresh(entry->vms->cpu_probe);
    }
    entry->cpu.is_wanted = order->report_cpu;
    entry_cpu_query(entry);
}

bool entry_cpu_prepare(struct vm_entry *entry, struct bytes *ret_flags)
{
    const struct view offered = cpu_probe_result(entry->vms->cpu_probe);
    const struct view needed = bytes_view(&entry->cpu.needed);

    *ret_flags = (struct bytes){0};
    if (needed.size == 0) {
        return true;
    }
    if (offered.size == 0) {
        entry_end(entry, RECORD_FAILED,
                  "the node cannot find out its CPU features; an operator finds the cause in its "
                  "log, under cpu-not-probed");
        return false;
    }
    if (!cpu_description_covers(offered, needed)) {
        entry_end(entry, RECORD_FAILED, "the node lacks %s",
                  cpu_description_shortfall(offered, needed).text);
        return false;
    }
    /* A CPU level is already a fixed set of features, which QEMU enforces. */
    if (entry->manifest.platform.cpu == CPU_HOST) {
        ASSERT(cpu_description_flags(offered, needed, ret_flags) == STATUS_OK);
    }
    return true;
}

static void on_answer(void *argument, const struct qmp_reply *reply)
{
    struct vm_entry *entry = argument;

    if (reply->status == STATUS_OK &&
        cpu_query_parse(reply->value, &entry->cpu.actual) == STATUS_OK) {
        entry_cpu_report(entry);
        return;
    }
    entry->cpu.is_queried = false;
    log_event(LOG_WARNING, "vm-cpu-unknown", "vm=%s detail=\"%s\"",
              hex_short(digest_view(&entry->record.vm)).text,
              reply->status == STATUS_OK ? "QEMU's answer is malformed" : reply->error);
}

void entry_cpu_query(struct vm_entry *entry)
{
    if (entry->cpu.is_wanted && !entry->cpu.is_queried && entry->qemu.handle &&
        entry->qemu.is_ready) {
        const struct guest_machine machine = entry_machine(entry, &entry->manifest);

        entry->cpu.is_queried = true;
        cpu_query_send(vm_qmp(entry->qemu.handle), &machine, on_answer, entry);
    }
}

void entry_cpu_report(struct vm_entry *entry)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    if (entry->cpu.is_wanted && entry->cpu.actual.size > 0 &&
        entry->record.state == RECORD_RUNNING) {
        report.event = TCCP__VM_EVENT__VM_EVENT_CPU;
        report.cpu = protobuf_data(bytes_view(&entry->cpu.actual));
        uplink_report(&entry->vms->uplink, &entry->record.vm, entry->record.generation, &report);
    }
}

#include "nodeagent/vm/vm_suspend.h"

#include "lib/base/descriptor.h"
#include "lib/base/fields.h"
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/transport/timer.h"
#include "nodeagent/disk/saved_memory.h"
#include "nodeagent/host/resources.h"
#include "nodeagent/migration/migration_steps.h"
#include "nodeagent/qemu/memory_stream.h"
#include "nodeagent/qemu/preallocation.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { POLL_MS = 10, REPORT_MS = 500 };

enum suspender_task {
    SUSPENDER_IDLE,
    SUSPENDER_FINDS,
    SUSPENDER_LOADS,
    SUSPENDER_AWAITS_RUN,
    SUSPENDER_SAVES,
};

/* It is the argument of all callbacks, so that they can be cancelled together. */
struct suspender {
    struct vm_entry *entry;
    enum suspender_task task;
    uint64_t generation;              /* of the grant under which the memory is or was saved */
    bool at_shutdown;                 /* The VM's policy has may-suspend. */
    char failure[RECORD_DETAIL_SIZE]; /* of the save at that generation */

    struct timer *timer;
    struct preallocation *preallocation;
    struct qmp_script *script;
    int qemu_fd; /* QEMU's end of the stream, until the engine has accepted the other */
    struct disk_copy transfer;
    uint64_t report_at_ms, reported_size;
};

static void step_log(const struct suspender *suspender, const char *event)
{
    log_event(LOG_NOTICE, event, "vm=%s generation=%" PRIu64 " bytes=%" PRIu64,
              hex_short(digest_view(&suspender->entry->record.vm)).text, suspender->generation,
              suspender->transfer.copied_size);
}

static bool has_task(const struct vm_entry *entry, enum suspender_task task)
{
    return entry->suspender && entry->suspender->task == task;
}

static void task_end(struct suspender *suspender)
{
    const struct vm_entry *entry = suspender->entry;
    struct disk_client *store = disk_set_memory_store(entry->disks);

    suspender->task = SUSPENDER_IDLE;
    timer_stop(suspender->timer);
    preallocation_free(TAKE(suspender->preallocation));
    qmp_script_cancel(TAKE(suspender->script));
    fd_close(&suspender->qemu_fd);
    launcher_client_forget(entry->vms->launcher, suspender);
    if (entry->qemu.handle) {
        qmp_forget(vm_qmp(entry->qemu.handle), suspender);
    }
    if (store) {
        disk_client_forget(store, suspender);
    }
}

/* --- failures --- */

void entry_suspend_report_failure(struct vm_entry *entry)
{
    const struct suspender *suspender = entry->suspender;
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    if (suspender && suspender->failure[0] && suspender->generation == entry->grant_generation &&
        !entry->vms->is_shutting_down) {
        report.event = TCCP__VM_EVENT__VM_EVENT_SUSPEND_FAILED;
        report.detail = protobuf_string(suspender->failure);
        uplink_report(&entry->vms->uplink, &entry->record.vm, suspender->generation, &report);
    }
}

/* The suspender may be gone afterwards. */
static void fail(struct suspender *suspender, const char *why)
{
    struct vm_entry *entry = suspender->entry;

    if (suspender->task != SUSPENDER_SAVES) {
        entry_end(entry, RECORD_FAILED, "its saved memory cannot be loaded: %s", why);
        return;
    }
    (void)snprintf(suspender->failure, sizeof suspender->failure,
                   "its memory was not saved: %.130s", why);
    log_event(LOG_WARNING, "vm-not-suspended", "vm=%s detail=\"%s\"",
              hex_short(digest_view(&entry->record.vm)).text, why);
    task_end(suspender);
    (void)record_move(&entry->record, RECORD_FROZEN);
    entry->has_stream = true;
    entry_suspend_report_failure(entry);
}

static void fail_in_store(struct suspender *suspender, const struct disk_answer *answer)
{
    const enum status status = answer->status != STATUS_OK ? answer->status : answer->copy.failure;
    const struct refusal *refusal = answer->refusal;
    const struct refusal changed =
        refusal_make(REFUSAL_DISK_CHANGED, "its saved memory was changed or damaged");

    if (suspender->task != SUSPENDER_SAVES &&
        (status == STATUS_REFUSED || status == STATUS_UNTRUSTED)) {
        entry_fail_disk(suspender->entry, STATUS_REFUSED,
                        status == STATUS_REFUSED ? refusal : &changed);
    } else if (status == STATUS_NOT_FOUND) {
        fail(suspender,
             "its disk holds none that fits this machine, this CPU and these data disks");
    } else if ((status == STATUS_FULL || status == STATUS_IO) && answer->problem[0]) {
        fail(suspender, answer->problem);
    } else if (status == STATUS_FULL) {
        fail(suspender, "the disk's directory is too full");
    } else {
        fail(suspender, status == STATUS_CLOSED ? "QEMU or tccp-disk has ended"
                                                : failure_words(status, refusal).text);
    }
}

/* --- requests --- */

static bool label_make(const struct suspender *suspender, struct digest *ret_label)
{
    const struct vm_entry *entry = suspender->entry;
    uint8_t generation[sizeof(uint64_t)];
    struct resources host;
    struct sha256 hash;

    resources_read(&host);
    (void)big_endian_put(generation, sizeof generation, suspender->generation);
    sha256_init(&hash);
    sha256_update(&hash, view_string("tccp-saved-memory"));
    sha256_update(&hash, VIEW_OF_ARRAY(generation));
    sha256_update(&hash, digest_view(&entry->launched.measurement.configuration));
    if (!disk_set_hash_data(entry->disks, suspender->task == SUSPENDER_SAVES, &hash)) {
        return false;
    }
    /* Placement cannot see that a host has got another CPU while the VM was suspended. */
    sha256_update(&hash, view_string(host.accelerator));
    if (entry->manifest.platform.cpu == CPU_HOST && strcmp(host.accelerator, "kvm") == 0) {
        sha256_update(&hash, view_string(host.cpu_model));
    }
    *ret_label = sha256_final(&hash);
    return true;
}

static void store_ask(struct suspender *suspender, enum disk_request_kind kind, int fd,
                      disk_on_answer on_answer)
{
    struct disk_client *store = disk_set_memory_store(suspender->entry->disks);
    struct disk_request request = {.kind = kind};

    if (!store) {
        fail_in_store(suspender, &(struct disk_answer){.status = STATUS_CLOSED});
    } else if (disk_request_has_label(kind) && !label_make(suspender, &request.label)) {
        fail(suspender, "a data disk cannot be flushed");
    } else {
        disk_client_memory(store, &request, fd, on_answer, suspender);
    }
}

static void qemu_ask(struct suspender *suspender, const char *command, qmp_on_reply on_reply)
{
    qmp_execute(vm_qmp(suspender->entry->qemu.handle), command, NULL, -1, VM_COMMAND_TIMEOUT_MS,
                on_reply, suspender);
}

static void launcher_ask(struct suspender *suspender, enum launcher_request_kind kind,
                         void (*on_reply)(void *argument, const struct launcher_reply *reply))
{
    struct launcher_request request = {.kind = kind, .vm = suspender->entry->record.vm};

    launcher_client_request(suspender->entry->vms->launcher, &request, NULL, on_reply, suspender);
}

/* --- after the stream --- */

static void on_sealed(void *argument, const struct disk_answer *answer)
{
    struct suspender *suspender = argument;
    struct vm_entry *entry = suspender->entry;

    if (answer->status != STATUS_OK) {
        fail_in_store(suspender, answer);
        return;
    }
    step_log(suspender, "memory-sealed");
    entry->saved_generation = suspender->generation;
    entry_end(entry, RECORD_ENDED, "its memory was saved to its disk%s",
              entry->vms->is_shutting_down ? " when its host shut down" : "");
}

static void on_data_released(void *argument, UNUSED const struct disk_answer *answer)
{
    store_ask(argument, DISK_REQUEST_MEMORY_SEAL, -1, on_sealed);
}

static void on_frozen(void *argument, const struct launcher_reply *reply)
{
    struct suspender *suspender = argument;
    struct vm_entry *entry = suspender->entry;

    if (reply->status != STATUS_OK) {
        fail(suspender, failure_words(reply->status, reply->refusal).text);
        return;
    }
    step_log(suspender, "memory-loaded");
    task_end(suspender);
    suspender->task = SUSPENDER_AWAITS_RUN;
    entry->saved_generation = suspender->generation;
    (void)record_move(&entry->record, RECORD_COMPLETED);
    (void)record_move(&entry->record, RECORD_DECIDED);
    vms_tell_opened(entry);
}

static void stream_end(struct suspender *suspender)
{
    step_log(suspender, "memory-copied");
    if (suspender->task == SUSPENDER_SAVES) {
        disk_set_release_data(suspender->entry->disks);
        store_ask(suspender, DISK_REQUEST_LOOK, -1, on_data_released);
    } else {
        /* A new agent keeps a frozen QEMU, which after the grant has the only valid memory. */
        launcher_ask(suspender, LAUNCHER_FREEZE, on_frozen);
    }
}

/* --- the stream --- */

static void progress_report(struct suspender *suspender, uint64_t copied_size, uint64_t size)
{
    struct vm_entry *entry = suspender->entry;
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    report.event = TCCP__VM_EVENT__VM_EVENT_DISK_COPYING;
    report.copied_size = copied_size;
    report.copy_size = size;
    uplink_report(&entry->vms->uplink, &entry->record.vm, entry->record.generation, &report);
    if (suspender->task == SUSPENDER_LOADS && copied_size > suspender->reported_size) {
        entry_prolong(entry);
    }
    suspender->reported_size = copied_size;
    suspender->report_at_ms = time_boot_ms() + REPORT_MS;
}

static void on_qemu_status(void *argument, const struct qmp_reply *reply)
{
    struct suspender *suspender = argument;
    const enum migration_state state =
        migration_state_of_name(qmp_value_string(reply->value, "status") ?: "none");
    int64_t total, left;

    if (reply->status != STATUS_OK) {
        fail(suspender, reply->error);
    } else if (state == MIGRATION_STATE_FAILED || state == MIGRATION_STATE_CANCELLED) {
        fail(suspender, qmp_value_string(reply->value, "error-desc") ?: "QEMU gave up");
    } else if (state == MIGRATION_STATE_COMPLETED &&
               suspender->transfer.state == DISK_COPY_ARRIVED) {
        stream_end(suspender);
    } else {
        if (qmp_value_number(reply->value, "ram.total", &total) &&
            qmp_value_number(reply->value, "ram.remaining", &left) && left >= 0 && left <= total) {
            progress_report(suspender, (uint64_t)(total - left), (uint64_t)total);
        }
        timer_start(suspender->timer, POLL_MS);
    }
}

/* Only QEMU knows how much is left to save, and only the engine how much is left to load. */
static void on_store_status(void *argument, const struct disk_answer *answer)
{
    struct suspender *suspender = argument;
    const bool reports = time_boot_ms() >= suspender->report_at_ms;

    suspender->transfer = answer->copy;
    if (answer->status != STATUS_OK || answer->copy.state == DISK_COPY_FAILED) {
        fail_in_store(suspender, answer);
    } else if (answer->copy.state == DISK_COPY_ARRIVED ||
               (reports && suspender->task == SUSPENDER_SAVES)) {
        qemu_ask(suspender, "query-migrate", on_qemu_status);
    } else {
        if (reports) {
            progress_report(suspender, answer->copy.copied_size, answer->copy.size);
        }
        timer_start(suspender->timer, POLL_MS);
    }
}

static void on_timer(void *argument)
{
    store_ask(argument, DISK_REQUEST_MEMORY_WATCH, -1, on_store_status);
}

static void on_qemu_began(void *argument, enum status status, const char *error)
{
    struct suspender *suspender = argument;

    suspender->script = NULL;
    if (status != STATUS_OK) {
        fail(suspender, error);
        return;
    }
    step_log(suspender, "memory-copying");
    timer_start(suspender->timer, POLL_MS);
}

static void on_store_began(void *argument, const struct disk_answer *answer)
{
    struct suspender *suspender = argument;

    if (answer->status != STATUS_OK) {
        fail_in_store(suspender, answer);
        return;
    }
    suspender->script = qmp_script_new(VM_COMMAND_TIMEOUT_MS);
    if (suspender->task == SUSPENDER_SAVES && !entry_awaits_share(suspender->entry)) {
        const struct vm_keys keys = entry_keys(suspender->entry);

        vm_script_lend_keys(suspender->entry->qemu.handle, suspender->script, &keys);
    }
    memory_stream_script(suspender->script, suspender->qemu_fd, suspender->task == SUSPENDER_SAVES);
    fd_close(&suspender->qemu_fd);
    qmp_script_run(suspender->script, vm_qmp(suspender->entry->qemu.handle), on_qemu_began,
                   suspender);
}

static void stream_begin(struct suspender *suspender, enum disk_request_kind kind)
{
    struct vm_entry *entry = suspender->entry;
    int ends[2];

    if (disk_socket_pair(ends) != STATUS_OK) {
        fail(suspender, "the agent has too many open files");
        return;
    }
    entry->needs_keys = true;
    suspender->qemu_fd = ends[1];
    store_ask(suspender, kind, ends[0], on_store_began);
    fd_close(&ends[0]);
}

/* --- saving --- */

static void on_settled(void *argument, const struct launcher_reply *reply)
{
    if (reply->status == STATUS_OK) {
        stream_begin(argument, DISK_REQUEST_MEMORY_SAVE);
    } else {
        fail(argument, failure_words(reply->status, reply->refusal).text);
    }
}

static void on_stopped(void *argument, const struct qmp_reply *reply)
{
    if (reply->status == STATUS_OK) {
        launcher_ask(argument, LAUNCHER_SETTLE, on_settled);
    } else {
        fail(argument, reply->error);
    }
}

static bool is_at_rest(const struct vm_entry *entry)
{
    return entry->qemu.is_ready && !entry->guest->is_stopping && !entry_is_rebooting(entry) &&
           !migrator_is_active(entry->migrator) && !disk_set_is_busy(entry->disks) &&
           !disk_set_migration_obstacle(entry->disks);
}

void entry_suspend(struct vm_entry *entry, uint64_t generation)
{
    struct suspender *suspender = entry->suspender;

    if (!suspender || generation != entry->record.granted_generation || !is_at_rest(entry) ||
        !record_move(&entry->record, RECORD_LEAVES)) {
        entry_suspend_report_failure(entry);
        return;
    }
    suspender->task = SUSPENDER_SAVES;
    suspender->generation = generation;
    suspender->failure[0] = '\0';
    suspender->transfer = (struct disk_copy){0};
    step_log(suspender, "vm-suspending");
    disk_set_drop_snapshots(entry->disks);
    qemu_ask(suspender, "stop", on_stopped);
}

void entry_suspend_for_shutdown(struct vm_entry *entry)
{
    if (entry_has_unused_memory(entry)) {
        entry_end(entry, RECORD_ENDED, "its host shut down before it could resume");
    } else if (entry->suspender && entry->suspender->at_shutdown) {
        entry_suspend(entry, entry->grant_generation);
    }
}

bool entry_is_suspending(const struct vm_entry *entry)
{
    return has_task(entry, SUSPENDER_SAVES) ||
           (entry->saved_generation != 0 && entry->record.state == RECORD_ENDING);
}

void entry_suspend_abort(struct vm_entry *entry, const char *reason)
{
    if (has_task(entry, SUSPENDER_SAVES)) {
        fail(entry->suspender, reason);
    }
}

/* --- starting --- */

bool entry_resumes(const struct vm_entry *entry)
{
    return has_task(entry, SUSPENDER_LOADS);
}

bool entry_awaits_memory(const struct vm_entry *entry)
{
    return entry_resumes(entry) || has_task(entry, SUSPENDER_FINDS);
}

/* The coordinator answers with a new order, which asks for this memory. */
static void start_again(struct vm_entry *entry, uint64_t saved_generation)
{
    task_end(entry->suspender);
    entry->saved_generation = saved_generation;
    entry_end(entry, RECORD_FAILED, "it has to start again, to load its saved memory");
}

static void on_searched(void *argument, const struct disk_answer *answer)
{
    struct suspender *suspender = argument;

    if (answer->status == STATUS_OK) {
        start_again(suspender->entry, suspender->generation);
    } else if (answer->status == STATUS_NOT_FOUND) {
        task_end(suspender);
        vms_tell_opened(suspender->entry);
    } else {
        entry_fail_disk(suspender->entry, answer->status, answer->refusal);
    }
}

void entry_prepare_memory(struct vm_entry *entry)
{
    if (has_task(entry, SUSPENDER_FINDS) && disk_set_is_stored(entry->disks)) {
        store_ask(entry->suspender, DISK_REQUEST_MEMORY_FIND, -1, on_searched);
    } else if (entry_resumes(entry) && !entry->suspender->preallocation) {
        entry->suspender->preallocation =
            preallocation_start(entry->vms->memory_worker, entry->memory_fd);
    }
}

void entry_load_memory(struct vm_entry *entry)
{
    if (record_move(&entry->record, RECORD_EXPECTED)) {
        stream_begin(entry->suspender, DISK_REQUEST_MEMORY_LOAD);
    }
}

bool entry_has_unused_memory(const struct vm_entry *entry)
{
    return has_task(entry, SUSPENDER_AWAITS_RUN);
}

void entry_use_memory(struct vm_entry *entry)
{
    /* The coordinator can keep a new agent from making a suspender, so the format counts too. */
    const bool may_have_memory =
        entry->suspender ||
        (entry->disks && entry->guest && guest_format_has(entry->guest->version, FEATURE_SUSPEND));
    struct disk_client *store = may_have_memory ? disk_set_memory_store(entry->disks) : NULL;

    if (entry_has_unused_memory(entry)) {
        step_log(entry->suspender, "memory-used");
        entry->suspender->task = SUSPENDER_IDLE;
        entry->saved_generation = 0;
    }
    /* An earlier agent may have loaded it. */
    if (store) {
        disk_client_ask(store, DISK_REQUEST_MEMORY_DROP, NULL, NULL);
    }
}

/* --- its life --- */

void entry_suspend_ordered(struct vm_entry *entry, const struct launch_order *order,
                           const struct launch_policy *policy)
{
    struct suspender *suspender = entry->suspender;
    const struct disk_order *disk;

    if (!entry->disks || !order->guest || order->guest->disk.memory_size == 0 ||
        launch_order_rescue(order)) {
        return;
    }
    disk = &order->guest->disk;
    if (!suspender) {
        suspender = entry->suspender = malloc(sizeof *suspender);
        ASSERT(suspender);
        *suspender =
            (struct suspender){.entry = entry, .generation = disk->saved_generation, .qemu_fd = -1};
        ASSERT(timer_new(entry->vms->config.loop, on_timer, suspender, &suspender->timer) ==
               STATUS_OK);
        if (!entry->is_held && order->header.purpose == ORDER_LAUNCH &&
            disk->saved_generation != 0) {
            suspender->task = disk->must_resume ? SUSPENDER_LOADS : SUSPENDER_FINDS;
        }
    }
    suspender->at_shutdown = policy->may_suspend;
    /* A new agent does not know in which states the disks were opened. */
    if (disk->must_resume && order->header.purpose == ORDER_READOPT) {
        start_again(entry, disk->saved_generation);
    }
}

void entry_suspend_close(struct vm_entry *entry)
{
    if (entry->suspender) {
        task_end(entry->suspender);
        timer_free(entry->suspender->timer);
        free(TAKE(entry->suspender));
    }
}

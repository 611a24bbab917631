/* One VM's way from its order to its end. */
#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/base/format.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "nodeagent/host/host_memory.h"
#include "nodeagent/migration/migration.h"
#include "nodeagent/vm/vm_cpu.h"
#include "nodeagent/vm/vm_rescue.h"
#include "nodeagent/vm/vm_suspend.h"
#include "nodeagent/vm/vms_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    /* QEMU waits so long for a grant before the launcher takes it down; one that waits for a
     * migration longer, by the time that the coordinator allows for its memory. */
    PREPARE_MS = 60 * 1000,
    PREPARE_MS_PER_MIB = 40,
    RUN_ATTEMPTS_MAX = 5, /* of a guest that there is something to lose of */
};

static void log_entry(const struct vm_entry *entry, enum log_level level, const char *event,
                      const char *detail)
{
    log_event(level, event, "vm=%s generation=%" PRIu64 " state=%s detail=\"%s\"",
              hex_short(digest_view(&entry->record.vm)).text, entry->record.generation,
              record_state_name(entry->record.state), detail);
}

/* --- the end --- */

static void keys_drop(struct vm_entry *entry)
{
    secret_free(&entry->image_key);
    secret_free(&entry->overlay_key);
}

static void monitor_drop(struct vm_entry *entry)
{
    migrator_drop(entry->migrator);
    entry_suspend_close(entry);
    entry_power_close(entry);
    entry_queries_close(entry);
    health_checker_free(TAKE(entry->health));
    vm_close(TAKE(entry->qemu.handle));
    fd_close(&entry->qmp_fd);
    /* If QEMU has already ended, this frees all of its memory, and no renewal may wait for that. */
    worker_close_fd(entry->vms->memory_worker, &entry->memory_fd);
    fd_close(&entry->secrets_fd);
}

void entry_free(struct vm_entry *entry)
{
    entry_order_close(entry);
    keys_drop(entry);
    image_set_close(&entry->images);
    migrator_free(TAKE(entry->migrator));
    monitor_drop(entry);
    entry_rescue_close(entry);
    entry_guest_free(entry);
    disk_set_free(entry->disks);
    bytes_free(&entry->grant);
    bytes_free(&entry->cpu.needed);
    bytes_free(&entry->cpu.actual);
    free(entry);
}

/* A shared folder may take its time. */
struct removal {
    const char *folder;
    struct digest vm;
    uint64_t start_generation;
};

static void work_remove(void *argument)
{
    const struct removal *removal = argument;

    image_overlay_remove(removal->folder, &removal->vm, removal->start_generation);
}

static void overlay_remove(const struct vm_entry *entry)
{
    struct removal *removal = malloc(sizeof *removal);

    if (!removal) {
        return;
    }
    *removal = (struct removal){entry->vms->config.shared_folder, entry->record.vm,
                                entry->start_generation};
    if (worker_submit(entry->vms->worker, work_remove, free, removal) != STATUS_OK) {
        log_entry(entry, LOG_WARNING, "overlay-left", "too much else is to be done");
        free(removal);
    }
}

void entry_consider(struct vm_entry *entry)
{
    struct vm_record *record = &entry->record;

    if (entry->calls > 0 || entry->is_held || record->state != RECORD_ENDING ||
        disk_set_close(entry->disks) || !record_move(record, RECORD_GONE)) {
        return;
    }
    entry->ended = ++entry->vms->ended_count;
    log_entry(entry, LOG_NOTICE, "vm-over", record->detail);
    entry_guest_over(entry);
    if ((record->outcome == RECORD_ENDED && entry->overlay_mode != OVERLAY_PRIVATE) ||
        (!record->is_whole && entry->overlay_mode == OVERLAY_SHARED_NEW)) {
        overlay_remove(entry);
    }
    if (record->outcome != RECORD_NO_OUTCOME) {
        vms_report(entry->vms, &record->vm, record->generation, record->outcome, record->detail);
    }
}

void entry_answered(struct vm_entry *entry)
{
    entry->calls--;
    entry_consider(entry);
}

static void on_destroyed(void *argument, const struct launcher_reply *reply)
{
    struct vm_entry *entry = argument;

    entry->calls--;
    /* Otherwise the launcher says so when QEMU is gone. */
    if (reply->status == STATUS_REFUSED && reply->refusal->code == REFUSAL_NOT_FOUND) {
        entry->is_held = false;
    }
    entry_consider(entry);
}

static void entry_take_down(struct vm_entry *entry)
{
    struct launcher_request request = {.kind = LAUNCHER_DESTROY, .vm = entry->record.vm};

    entry_order_close(entry);
    if (entry->fetch) {
        image_job_cancel(entry->fetch);
    } else {
        keys_drop(entry);
        image_set_close(&entry->images);
    }
    disk_set_cancel(entry->disks);
    monitor_drop(entry);
    if (!entry->fetch) {
        entry_rescue_close(entry);
    }
    entry_guest_ending(entry);
    bytes_free(&entry->grant);
    if (entry->is_held && !entry->is_destroyed) {
        entry->is_destroyed = true;
        entry->calls++;
        launcher_client_request(entry->vms->launcher, &request, NULL, on_destroyed, entry);
    }
    entry_consider(entry);
}

void entry_end(struct vm_entry *entry, enum record_outcome outcome, const char *format, ...)
{
    char detail[RECORD_DETAIL_SIZE];

    FORMAT_ARGUMENTS(detail, sizeof detail, format);
    image_jobs_note_failure(entry->vms->image_jobs, detail);
    /* What a migration was to bring here is with its source still. */
    if (outcome == RECORD_FAILED && entry->record.migration != 0 && !entry->record.is_whole) {
        outcome = RECORD_NOT_MOVED;
    } else if (outcome == RECORD_FAILED && entry_has_unused_memory(entry)) {
        outcome = RECORD_ENDED;
    }
    if (record_end(&entry->record, outcome, "%s", detail)) {
        log_entry(entry, outcome == RECORD_FAILED ? LOG_WARNING : LOG_NOTICE, "vm-ends", detail);
        entry_take_down(entry);
    }
}

void entry_fail(struct vm_entry *entry, const char *what, enum status status,
                const struct refusal *refusal)
{
    entry_end(entry, RECORD_FAILED, "%s: %s", what, failure_words(status, refusal).text);
}

void entry_fail_disk(struct vm_entry *entry, enum status status, const struct refusal *refusal)
{
    disk_set_blame(entry->disks, &entry->record.vm, status, refusal);
    entry_fail(entry, "its disk", status, refusal);
}

/* QEMU is gone, and everything that it said has been read. */
static void entry_ended_by_itself(struct vm_entry *entry)
{
    if (entry->guest && entry->guest->is_stopping) {
        entry_stop(entry, 0, false);
    } else if (entry->record.was_shut_down) {
        entry_end(entry, RECORD_ENDED, "the guest shut down");
    } else {
        entry_end(entry, RECORD_FAILED, "%s", entry->gone_detail);
    }
    entry_consider(entry);
}

void entry_gone(struct vm_entry *entry, const struct launcher_notice *notice)
{
    entry->is_held = false;
    migrator_on_gone(entry->migrator);
    (void)snprintf(entry->gone_detail, sizeof entry->gone_detail, "%s: %s",
                   notice->was_killed ? "the launcher ended it, its time without a grant was over"
                                      : "QEMU ended",
                   notice->detail);
    if (!entry->qemu.handle || entry->monitor_closed) {
        entry_ended_by_itself(entry);
    }
}

/* --- grants --- */

static struct guest_notes *notes_of(const struct vm_entry *entry)
{
    return entry->guest ? entry->guest->notes : NULL;
}

void entry_does_not_run(struct vm_entry *entry, const char *error)
{
    if (entry->record.is_whole && ++entry->run_attempts < RUN_ATTEMPTS_MAX) {
        /* It may be the only copy, and a disk that is away for a moment comes back: again with the
         * next grant or renewal. */
        log_entry(entry, LOG_WARNING, "vm-does-not-run", error);
        (void)record_move(&entry->record, RECORD_REFUSED);
    } else {
        entry_end(entry, RECORD_FAILED, "the guest does not run: %s", error);
    }
}

/* The guest could never use that disk again, but a new start finds all that it has flushed. */
static void on_disk_lost(void *argument, UNUSED enum status status, const char *error)
{
    entry_end(argument, RECORD_FAILED, "its disk failed when the guest was to resume: %s", error);
}

static void on_run(void *argument, enum status status, const char *error)
{
    struct vm_entry *entry = argument;

    if (status != STATUS_OK) {
        entry_does_not_run(entry, error);
        return;
    }
    entry->run_attempts = 0;
    if (!record_move(&entry->record, RECORD_RESUMED)) {
        return;
    }
    entry->record.granted_generation = entry->record.applying_generation;
    entry->needs_keys = false;
    if (notes_of(entry)) {
        notes_of(entry)->needs_keys = false;
    }
    if (!entry->keeps_keys) {
        keys_drop(entry);
    }
    log_entry(entry, LOG_NOTICE, "vm-runs", "");
    vm_check_disks(entry->qemu.handle, on_disk_lost, entry);
    entry_queries_open(entry);
    vms_tell_running(entry);
    disk_set_reconcile(entry->disks);
    if (entry->grant_generation > entry->record.granted_generation) {
        entry_apply_grant(entry);
    }
}

struct vm_keys entry_keys(const struct vm_entry *entry)
{
    struct vm_keys keys = {.base = secret_view(&entry->image_key),
                           .overlay = secret_view(&entry->overlay_key)};

    if (entry->disks) {
        keys.origins = disk_set_origin_keys(entry->disks);
    }
    return keys;
}

void entry_let_run(struct vm_entry *entry)
{
    const bool lends_keys =
        entry->image_key.size > 0 && (entry->needs_keys || vm_was_found_paused(entry->qemu.handle));
    struct vm_keys keys = {0};

    if (lends_keys) {
        keys = entry_keys(entry);
    }
    entry_use_memory(entry);
    vm_run(entry->qemu.handle, lends_keys ? &keys : NULL, on_run, entry);
}

/* An earlier agent may have ended between a grant and `cont`. Only an order tells whether this VM
 * is one that moves, and brings its keys. A grant can arrive first. */
static bool awaits_keys(const struct vm_entry *entry)
{
    const struct guest_notes *notes = notes_of(entry);
    const bool has_order = entry->launched.generation != 0;

    /* SHARE-8: only a guest whose images QEMU has closed may wait for the customer. */
    if (entry_awaits_share(entry)) {
        return vm_was_found_paused(entry->qemu.handle) &&
               (entry->needs_keys || (notes && notes->needs_keys));
    }
    return entry->image_key.size == 0 &&
           (entry->needs_keys || (vm_was_found_paused(entry->qemu.handle) && !has_order));
}

/* The launcher has the grant. */
static void entry_run(struct vm_entry *entry)
{
    entry->runs_when_ready =
        !entry->qemu.is_ready || !disk_set_may_run(entry->disks) || awaits_keys(entry);
    if (entry->runs_when_ready) {
        return;
    }
    if (entry->disks) {
        disk_set_run(entry->disks);
    } else {
        entry_let_run(entry);
    }
}

void entry_keyed(struct vm_entry *entry)
{
    if (entry->runs_when_ready) {
        entry_run(entry);
    }
}

static void monitor_open(struct vm_entry *entry, enum qmp_start start);
static void on_abandoned(void *argument, enum status status, const char *error);

static void on_granted(void *argument, const struct launcher_reply *reply)
{
    struct vm_entry *entry = argument;

    entry->calls--;
    if (entry->record.state != RECORD_GRANTING) {
        entry_consider(entry);
        return;
    }
    if (reply->status != STATUS_OK) {
        /* Another grant may come; without one the launcher's deadline ends this. */
        log_entry(entry, LOG_WARNING, "grant-not-taken",
                  reply->status == STATUS_REFUSED ? reply->refusal->detail
                                                  : status_text(reply->status));
        (void)record_move(&entry->record, RECORD_REFUSED);
        return;
    }
    entry->is_granted = true;
    entry->record.generation = max_u64(entry->record.generation, entry->record.applying_generation);
    /* This had to wait for the grant, because the launcher may have stopped QEMU. */
    if (TAKE(entry->has_stream) && entry->qemu.is_ready) {
        entry->qemu.is_ready = false;
        vm_abandon_migration(entry->qemu.handle, on_abandoned, entry);
    }
    entry_run(entry);
    if (!entry->qemu.handle) {
        monitor_open(entry, QMP_RESUMED);
    }
}

void entry_apply_grant(struct vm_entry *entry)
{
    struct launcher_request request = {.kind = LAUNCHER_GRANT,
                                       .payload = bytes_view(&entry->grant)};

    if (record_move(&entry->record, RECORD_GRANTED)) {
        if (entry->needs_keys && notes_of(entry)) {
            notes_of(entry)->needs_keys = true;
        }
        entry->record.applying_generation = entry->grant_generation;
        entry->calls++;
        launcher_client_request(entry->vms->launcher, &request, NULL, on_granted, entry);
    }
}

void entry_try_again(struct vm_entry *entry)
{
    if ((entry->record.state == RECORD_PREPARED || entry->record.state == RECORD_RUNNING) &&
        entry->grant.size > 0 && entry->grant_generation > entry->record.granted_generation &&
        entry->grant_generation >= entry->record.generation) {
        entry_apply_grant(entry);
    }
}

/* --- QEMU's monitor --- */

static void on_attached(void *argument, enum status status, const char *error)
{
    struct vm_entry *entry = argument;

    image_set_close(&entry->images);
    entry_rescue_close(entry);
    /* QEMU has them as ciphers, or gets them no more. */
    if (!entry->keeps_keys && !entry->needs_keys) {
        keys_drop(entry);
    }
    if (status != STATUS_OK) {
        entry_end(entry, RECORD_FAILED, "the disk cannot be attached: %s", error);
    } else if (entry->record.migration != 0) {
        migrator_expect(entry->migrator);
    } else if (entry_resumes(entry)) {
        entry_load_memory(entry);
    } else if (record_move(&entry->record, RECORD_ATTACHED) && entry->grant.size > 0) {
        entry_apply_grant(entry);
    }
}

/* QEMU hears this agent, and does nothing for the one before any more. */
static void monitor_is_ready(struct vm_entry *entry)
{
    entry->qemu.is_ready = true;
    entry_cpu_query(entry);
    entry_keyed(entry);
}

static void on_abandoned(void *argument, enum status status, const char *error)
{
    struct vm_entry *entry = argument;

    /* A guest that runs is not ended for it; whether one can be let run is seen then. */
    if (status != STATUS_OK) {
        log_entry(entry, LOG_WARNING, "migration-not-abandoned", error);
    }
    monitor_is_ready(entry);
}

void entry_try_attach(struct vm_entry *entry)
{
    const struct vm_keys keys = {.base = secret_view(&entry->image_key),
                                 .overlay = secret_view(&entry->overlay_key)};
    const struct guest_machine machine = entry_machine(entry, &entry->manifest);

    /* A QEMU with UEFI says nothing until its store has shown it the variables. */
    if (entry->record.state != RECORD_ATTACHING || !disk_set_is_stored(entry->disks)) {
        return;
    }
    if (!entry->qemu.handle) {
        monitor_open(entry, QMP_FRESH);
    } else if (disk_set_plug(entry->disks) && entry->qemu.is_ready && entry_rescue_open(entry)) {
        vm_plug_disk(entry->qemu.handle, &machine, entry->images.disk, entry->images.overlay, &keys,
                     on_attached, entry);
    }
}

static void on_monitor_ready(void *argument)
{
    struct vm_entry *entry = argument;
    const bool is_fresh = entry->record.state == RECORD_ATTACHING;
    enum status status = entry_power_open(entry, is_fresh ? QMP_FRESH : QMP_RESUMED);

    if (status != STATUS_OK) {
        entry_fail(entry, "its power button", status, NULL);
    } else if (is_fresh) {
        entry->qemu.is_ready = true;
        entry_cpu_query(entry);
        entry_try_attach(entry);
    } else {
        vm_abandon_migration(entry->qemu.handle, on_abandoned, entry);
    }
}

static void on_monitor_event(void *argument, const char *name, const struct qmp_value *data)
{
    struct vm_entry *entry = argument;
    bool by_guest = false;

    if (health_checker_on_event(entry->health, name)) {
        return;
    }
    migrator_on_event(entry->migrator, name, data);
    if (entry->guest && (strcmp(name, "STOP") == 0 || strcmp(name, "RESUME") == 0)) {
        console_set_frozen(entry->guest->console, strcmp(name, "STOP") == 0);
    }
    entry_power_event(entry, name);
    if (strcmp(name, "RESET") == 0) {
        token_port_note_reset(entry->tokens.port);
    }
    if (strcmp(name, "BLOCK_IO_ERROR") == 0 && data) {
        image_jobs_note_failure(entry->vms->image_jobs, qmp_value_string(data, "reason"));
    }
    disk_set_on_event(entry->disks, name, data);
    if (strcmp(name, "SHUTDOWN") == 0 && data && qmp_value_flag(data, "guest", &by_guest)) {
        entry->record.was_shut_down = by_guest;
    }
}

static void on_monitor_closed(void *argument, enum status status)
{
    struct vm_entry *entry = argument;

    entry->monitor_closed = true;
    entry->qemu.is_ready = false;
    if (!entry->is_held) {
        entry_ended_by_itself(entry);
    } else if (status != STATUS_CLOSED) {
        entry_fail(entry, "QEMU's monitor", status, NULL);
    }
    /* Else QEMU has ended, as the launcher will say. */
}

static void monitor_open(struct vm_entry *entry, enum qmp_start start)
{
    static const struct qmp_handlers handlers = {on_monitor_ready, on_monitor_event,
                                                 on_monitor_closed};
    enum status status = STATUS_CLOSED;

    if (entry->qmp_fd >= 0) {
        status = vm_open(entry->vms->config.loop, entry->qmp_fd, start, &handlers, entry,
                         &entry->qemu.handle);
    }
    if (status != STATUS_OK) {
        entry_fail(entry, "QEMU's monitor", status, NULL);
        return;
    }
    entry->qmp_fd = -1;
}

/* store_fd is -1 if the VM has no tccp-disk. */
static enum status disks_connect(struct vm_entry *entry, int store_fd)
{
    if (store_fd < 0) {
        return entry->disks ? STATUS_NOT_FOUND : STATUS_OK;
    }
    return disk_set_connect(entry_disks(entry), store_fd);
}

static enum status descriptors_take(struct vm_entry *entry, const int fds[VM_FD_COUNT])
{
    const enum status status = disks_connect(entry, fds[VM_FD_DISK]);

    entry->qmp_fd = fds[VM_FD_QMP];
    entry->memory_fd = fds[VM_FD_MEMORY];
    entry->secrets_fd = fds[VM_FD_SECRETS];
    TRY(entry_guest_started(entry, fds[VM_FD_CONSOLE], fds[VM_FD_NOTES]));
    return status;
}

void entry_adopt(struct vm_entry *entry, const int fds[VM_FD_COUNT], enum guest_state state)
{
    entry->is_held = true;
    entry->is_granted = state == GUEST_RUNNING;
    /* Frozen for a migration, at either end of it. */
    entry->needs_keys = state == GUEST_FROZEN || state == GUEST_SETTLING;
    /* A guest that runs is not ended for want of a console. */
    if (descriptors_take(entry, fds) != STATUS_OK) {
        log_entry(entry, LOG_WARNING, "console-not-open", "");
    }
    migration_forget_key(entry->secrets_fd);
    disk_set_adopt(entry->disks);
    log_entry(entry, LOG_NOTICE, "vm-found", guest_state_name(state));
    /* A QEMU that is stopped would not answer before its grant. */
    if (state == GUEST_RUNNING) {
        monitor_open(entry, QMP_RESUMED);
    }
}

/* --- start --- */

static void on_started(void *argument, const struct launcher_reply *reply)
{
    struct vm_entry *entry = argument;
    enum status status;

    entry->calls--;
    /* QEMU has them. */
    fd_close(&entry->images.kernel);
    fd_close(&entry->images.initrd);
    if (reply->status != STATUS_OK) {
        entry_fail(entry, "the launcher does not start it", reply->status, reply->refusal);
        entry_consider(entry);
        return;
    }
    entry->is_held = true;
    status = descriptors_take(entry, reply->fds);
    if (!record_move(&entry->record, RECORD_STARTED)) {
        entry_take_down(entry);
    } else if (status != STATUS_OK) {
        entry_fail(entry, "its console or its disk", status, NULL);
    } else if ((status = disk_set_open(entry->disks, &entry->images)) != STATUS_OK) {
        entry_fail_disk(entry, status, NULL);
    } else {
        entry_try_attach(entry);
    }
}

static uint32_t prepare_ms(const struct vm_entry *entry)
{
    const struct guest_machine machine = entry_machine(entry, &entry->manifest);

    return PREPARE_MS +
           (entry->record.migration != 0 ? machine.memory_mib * PREPARE_MS_PER_MIB : 0);
}

void entry_prolong(struct vm_entry *entry)
{
    struct launcher_request request = {
        .kind = LAUNCHER_PROLONG, .vm = entry->record.vm, .prepare_ms = prepare_ms(entry)};

    launcher_client_request(entry->vms->launcher, &request, NULL, NULL, NULL);
}

void entry_try_start(struct vm_entry *entry)
{
    const struct guest_machine machine = entry_machine(entry, &entry->manifest);
    const struct entry_guest *guest = entry->guest;
    const struct image_set *boot = entry_boot_images(entry);
    int fds[LAUNCHER_FDS_MAX] = {boot->kernel, boot->initrd};
    unsigned count = machine.has_kernel ? 2 : 0;
    OWN(bytes) struct bytes cpu_flags = {0};
    struct launcher_request request = {
        .kind = LAUNCHER_START,
        .vm = entry->record.vm,
        .generation = entry->record.generation,
        .prepare_ms = prepare_ms(entry),
        .is_incoming = entry->record.migration != 0 || entry_resumes(entry),
        .has_disk = entry->disks != NULL,
        .machine = machine,
    };

    if (entry->fetch || (guest && guest->tap_count < guest->card_count) ||
        !disk_set_is_fetched(entry->disks) || cpu_probe_is_running(entry->vms->cpu_probe) ||
        !record_move(&entry->record, RECORD_FETCHED) || !entry_cpu_prepare(entry, &cpu_flags)) {
        return;
    }
    request.cpu_flags = bytes_view(&cpu_flags);
    if (guest) {
        fds[count++] = guest->volume_fd;
        memcpy(fds + count, guest->taps, guest->tap_count * sizeof *fds);
    }
    entry->calls++;
    launcher_client_request(entry->vms->launcher, &request, fds, on_started, entry);
}

bool entry_fetch_done(struct vm_entry *entry)
{
    entry->calls--;
    entry->fetch = NULL;
    if (entry->vms->uplink.is_closing) {
        return false;
    }
    if (entry->record.state == RECORD_ENDING) {
        entry_take_down(entry);
        return false;
    }
    return true;
}

static void done_fetch(void *argument, struct image_result *result)
{
    struct vm_entry *entry = argument;

    entry->images = result->set;
    if (entry->disks) {
        disk_set_boot_job_done(entry->disks);
    }
    if (!entry_fetch_done(entry)) {
        return;
    }
    if (result->status == STATUS_REFUSED && (result->refusal.code == REFUSAL_DISK_MISSING ||
                                             result->refusal.code == REFUSAL_STORAGE_UNAVAILABLE)) {
        entry_fail_disk(entry, result->status, &result->refusal);
    } else if (result->status != STATUS_OK) {
        entry_fail(entry, "image", result->status, &result->refusal);
    } else {
        entry_try_start(entry);
    }
}

enum status entry_fetch(struct vm_entry *entry)
{
    struct image_order order = {
        .manifest = &entry->manifest,
        .location = entry->location,
        .image_key = secret_view(&entry->image_key),
        .folder = entry->vms->folder,
        .disk_size = entry->guest ? entry->guest->disk_size : 0,
        .vm = entry->record.vm,
        .overlay_mode = entry->overlay_mode,
        .shared_folder =
            entry->overlay_mode == OVERLAY_PRIVATE ? NULL : entry->vms->config.shared_folder,
        .start_generation = entry->start_generation,
        .overlay_key = secret_view(&entry->overlay_key),
        .skips_kernel = entry->rescue != NULL,
    };

    if (entry->disks) {
        disk_set_add_boot_files(entry->disks, &order);
    }
    TRY(image_job_start(entry->vms->image_jobs, &order, done_fetch, entry, &entry->fetch));
    image_job_set_vm(entry->fetch, &entry->record);
    entry->calls++;
    if (entry->disks) {
        disk_set_fetch(entry->disks, entry->fetch);
    }
    return STATUS_OK;
}

void entry_begin(struct vm_entry *entry)
{
    const struct guest_machine machine = entry_machine(entry, &entry->manifest);
    char why[HOST_MEMORY_WHY_SIZE];
    enum status status;

    if (!guest_machine_is_served(&machine)) {
        entry_end(entry, RECORD_FAILED, "limit: %u MiB and %u CPUs are not served here",
                  machine.memory_mib, machine.vcpus);
        return;
    }
    if (guest_machine_has_setup(&machine) &&
        (!entry->guest || launcher_client_guest_version() < machine.version)) {
        entry_end(entry, RECORD_FAILED,
                  "its request or this node's launcher is of too early a release");
        return;
    }
    if (entry->overlay_mode != OVERLAY_PRIVATE && !entry->vms->config.shared_folder) {
        entry_end(entry, RECORD_FAILED,
                  "this node shares no disks with others (it has no shared-directory)");
        return;
    }
    if (entry->vms->config.must_keep_memory && !host_memory_stays_here(why)) {
        entry_end(entry, RECORD_FAILED, "%s", why);
        return;
    }
    status = entry->rescue ? entry_rescue_fetch(entry) : entry_fetch(entry);
    if (status != STATUS_OK) {
        entry_fail(entry, "too many VMs are being started", status, NULL);
    }
}

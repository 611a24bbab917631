#include "nodeagent/vm/vms.h"

#include "lib/appliance/nic_link.h"
#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/message.h"
#include "lib/base/text.h"
#include "lib/protocol/vm/run_grant.h"
#include "nodeagent/host/host_memory.h"
#include "nodeagent/migration/disk_transfers.h"
#include "nodeagent/vm/vm_cpu.h"
#include "nodeagent/vm/vm_suspend.h"
#include "nodeagent/vm/vm_tenancy.h"
#include "nodeagent/vm/vms_internal.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    MEMORY_THREADS = 2,
    MEMORY_QUEUE_MAX = 1024,
    REMOVAL_THREADS = 2,
    REMOVAL_QUEUE_MAX = 256,
    COMMAND_SIZE_MAX =
        8192 + SECOND_DISK_COUNT_MAX * DISK_ORIGIN_SIZE_MAX + OWNER_LIST_SIZE_MAX, /* bytes */
    ENDED_LOGS_MAX = 64, /* of VMs that have ended, the last ones */
};

/* --- the table --- */

struct vm_entry *entry_new(struct vms *vms, const struct vm_record *record)
{
    struct vm_entry *entry = calloc(1, sizeof *entry);

    ASSERT(entry);
    entry->record = *record;
    entry->vms = vms;
    entry->images = IMAGE_SET_NONE;
    entry->qmp_fd = entry->memory_fd = entry->secrets_fd = -1;
    entry->migrator = entry_migrator_new(entry);
    table_insert(&vms->table, entry);
    return entry;
}

void entry_forget(struct vm_entry *entry)
{
    (void)table_remove(&entry->vms->table, &entry->record.vm);
    entry_free(entry);
}

/* --- grants and commands --- */

/* It is to run and is not here; how it ended may have been told before the coordinator gave it this
 * generation. */
static void report_missing(struct vms *vms, const struct vm_entry *entry,
                           const struct run_grant *grant)
{
    const bool has_ended =
        entry && (entry->record.outcome == RECORD_ENDED || entry->record.outcome == RECORD_FAILED);

    if (vms->is_listed) {
        vms_report(vms, &grant->vm, grant->generation,
                   has_ended ? entry->record.outcome : RECORD_FAILED,
                   has_ended ? entry->record.detail : "the VM is not on this node");
    }
}

static void take_grant(struct vms *vms, struct view payload,
                       const struct registrant_identity *identity, const struct public_key *tc_sign)
{
    struct run_grant_expectation expectation = {
        .scope = identity->scope, .tc_sign = tc_sign, .registration = identity->registration_id};
    struct vm_entry *entry = NULL;
    struct refusal refusal = {0};
    struct run_grant grant;
    enum grant_answer answer;
    enum status status = run_grant_peek(payload, &expectation.vm, &refusal);

    if (status == STATUS_OK) {
        entry = table_find(&vms->table, &expectation.vm);
        expectation.generation_seen = entry ? entry->record.generation : 0;
        status = run_grant_check(payload, &expectation, &grant, &refusal);
    }
    if (status != STATUS_OK) {
        log_vm_refusal("grant-refused", &expectation.vm, status, &refusal);
        return;
    }
    if (entry && grant.generation > entry->grant_generation) {
        entry_suspend_abort(entry, "it has a newer grant");
    }
    answer = record_take_grant(entry ? &entry->record : NULL, grant.generation);
    if (answer == GRANT_REPORT) {
        report_missing(vms, entry, &grant);
        return;
    }
    if (answer == GRANT_IGNORE || grant.generation < entry->grant_generation) {
        return;
    }
    bytes_free(&entry->grant);
    if (bytes_copy(payload, &entry->grant) != STATUS_OK) {
        return; /* It comes again. */
    }
    vms->owes_checkpoints |= entry->record.is_whole && grant.generation > entry->grant_generation;
    entry->grant_generation = grant.generation;
    if (answer == GRANT_APPLY) {
        entry_apply_grant(entry);
    }
}

static void end_do(struct vms *vms, const struct digest *vm, const Tccp__VmCommand *command)
{
    const bool is_destroy = command->action == TCCP__VM_ACTION__VM_ACTION_DESTROY;
    struct vm_entry *entry = table_find(&vms->table, vm);

    switch (record_take_command(entry ? &entry->record : NULL, command->generation)) {
    case COMMAND_IGNORE:
        return;
    case COMMAND_END:
        entry->record.generation = command->generation;
        if (is_destroy) {
            entry_end(entry, RECORD_DESTROYED, "destroyed as asked");
        } else {
            entry_stop(entry, command->grace_ms, command->waits_for_disk);
        }
        return;
    case COMMAND_REPORT:
        vms_report(vms, vm, command->generation, is_destroy ? RECORD_DESTROYED : RECORD_ENDED,
                   entry ? entry->record.detail : "it is not here");
        return;
    }
}

/* What cannot be done now is asked for again. */
static void guest_do(struct vms *vms, const struct digest *vm, const Tccp__VmCommand *command,
                     void (*action)(struct vm_entry *entry, const Tccp__VmCommand *command))
{
    struct vm_entry *entry = table_find(&vms->table, vm);

    if (entry && entry->guest && entry->guest->is_ordered &&
        record_take_command(&entry->record, command->generation) == COMMAND_END) {
        action(entry, command);
        vms_tell_guest(entry);
    }
}

static void suspend_do(struct vm_entry *entry, const Tccp__VmCommand *command)
{
    /* If the save failed, the guest would need its keys to resume. That risk is accepted only at
     * the host's shutdown, which would end it anyway. */
    if (!entry_awaits_share(entry)) {
        entry_suspend(entry, command->generation);
    }
}

static void pause_do(struct vms *vms, const struct digest *vm, uint64_t generation)
{
    struct vm_entry *entry = table_find(&vms->table, vm);

    switch (record_take_pause(entry ? &entry->record : NULL, generation)) {
    case PAUSE_IGNORE:
        return;
    case PAUSE_FREEZE:
        entry_pause(entry, generation);
        return;
    case PAUSE_FIRST_STAY:
        migrator_stop(entry->migrator, "it is to be paused");
        entry_suspend_abort(entry, "it is to be paused");
        return;
    case PAUSE_END:
        entry->record.generation = generation;
        entry_end(entry, RECORD_FAILED, "it was to be paused before it began");
        return;
    case PAUSE_REPORT:
        vms_report(vms, vm, generation, RECORD_FAILED,
                   entry ? entry->record.detail : "the VM is not on this node");
        return;
    }
}

static void disks_do(struct vms *vms, const struct digest *vm, const Tccp__VmCommand *command)
{
    struct vm_entry *entry = table_find(&vms->table, vm);

    if (disk_service_command(vms->disks, vm, entry ? &entry->record : NULL, command) && entry) {
        entry_end(entry, RECORD_NO_OUTCOME, "its files are to be erased");
    }
}

static void command_take(struct vms *vms, const struct digest *vm, const Tccp__VmCommand *command)
{
    switch (command->action) {
    case TCCP__VM_ACTION__VM_ACTION_STOP:
    case TCCP__VM_ACTION__VM_ACTION_DESTROY:
        end_do(vms, vm, command);
        break;
    case TCCP__VM_ACTION__VM_ACTION_PAUSE:
        pause_do(vms, vm, command->generation);
        break;
    case TCCP__VM_ACTION__VM_ACTION_REBOOT:
        guest_do(vms, vm, command, entry_reboot);
        break;
    case TCCP__VM_ACTION__VM_ACTION_SUSPEND:
        guest_do(vms, vm, command, suspend_do);
        break;
    case TCCP__VM_ACTION__VM_ACTION_ALLOW:
        guest_do(vms, vm, command, entry_allow);
        break;
    case TCCP__VM_ACTION__VM_ACTION_OWNERS:
        guest_do(vms, vm, command, entry_set_owners);
        break;
    case TCCP__VM_ACTION__VM_ACTION_EXPECT:
        storage_watch_expect(vms->config.storage, &(struct known_file){*vm, command->generation});
        break;
    case TCCP__VM_ACTION__VM_ACTION_DISK:
        /* A coordinator of an earlier release sends this, but no VM_ACTION_EXPECT. */
        storage_watch_expect(vms->config.storage, &(struct known_file){.id = *vm});
        disks_do(vms, vm, command);
        break;
    case TCCP__VM_ACTION__VM_ACTION_TRANSFER:
        disk_transfers_command(vms->transfers, vm, command);
        break;
    case TCCP__VM_ACTION__VM_ACTION_ERASE:
    case TCCP__VM_ACTION__VM_ACTION_SNAPSHOT:
    case TCCP__VM_ACTION__VM_ACTION_TIDY:
    case TCCP__VM_ACTION__VM_ACTION_EXPORT:
    case TCCP__VM_ACTION__VM_ACTION_UNEXPORT:
    case TCCP__VM_ACTION__VM_ACTION_LABEL:
    case TCCP__VM_ACTION__VM_ACTION_COPY_TO_POOL:
        disks_do(vms, vm, command);
        break;
    case TCCP__VM_ACTION__VM_ACTION_FIND_FILE:
        file_searches_start(vms->searches, vm, command->path);
        break;
    case TCCP__VM_ACTION__VM_ACTION_STORE:
        image_jobs_receive_store(vms->image_jobs, command->store);
        break;
    case TCCP__VM_ACTION__VM_ACTION_UNSPECIFIED:
    case _TCCP__VM_ACTION_IS_INT_SIZE:
        break;
    }
}

static void take_command(struct vms *vms, struct view payload,
                         const struct registrant_identity *identity,
                         const struct public_key *tc_sign)
{
    OWN(message)
    Tccp__VmCommand *command = (Tccp__VmCommand *)protobuf_unpack(&tccp__vm_command__descriptor,
                                                                  payload, COMMAND_SIZE_MAX);
    struct digest vm;

    (void)identity, (void)tc_sign;
    if (!command) {
        log_event(LOG_WARNING, "command-malformed", "size=%zu", payload.size);
        return;
    }
    if (digest_of_view(protobuf_view(command->vm), &vm) == STATUS_OK &&
        (vms->is_listed || !vms->launcher)) {
        command_take(vms, &vm, command);
    }
}

static void take_health_order(struct vms *vms, struct view payload,
                              const struct registrant_identity *identity,
                              UNUSED const struct public_key *tc_sign)
{
    struct health_order order;
    const struct vm_entry *entry;

    if (!health_order_accept(payload, identity, &order)) {
        return;
    }
    entry = table_find(&vms->table, &order.vm);
    /* Without the key, any answer would become a verdict. This order can overtake the one with the
     * key, and the coordinator repeats it. */
    if (entry && (entry_awaits_share(entry) || (entry->lacks_order && entry->is_held))) {
        return;
    }
    if (entry) {
        const struct checked_vm vm = entry_checked_vm(entry);

        health_service_answer(vms->health, &order, &vm, entry->health);
    } else {
        health_service_answer(vms->health, &order, NULL, NULL);
    }
}

static void take_copy_request(struct vms *vms, struct view payload,
                              UNUSED const struct registrant_identity *identity,
                              UNUSED const struct public_key *tc_sign)
{
    disk_service_request_copies(vms->disks, payload);
}

static void take_backup_order(struct vms *vms, struct view payload,
                              UNUSED const struct registrant_identity *identity,
                              UNUSED const struct public_key *tc_sign)
{
    disk_service_order_backup(vms->disks, payload);
}

static void on_share_challenge(struct vms *vms, struct view payload,
                               UNUSED const struct registrant_identity *identity,
                               UNUSED const struct public_key *tc_sign)
{
    node_shares_on_challenge(vms->shares, payload);
}

static void on_share_release(struct vms *vms, struct view payload,
                             UNUSED const struct registrant_identity *identity,
                             UNUSED const struct public_key *tc_sign)
{
    node_shares_on_release(vms->shares, payload);
}

/* All that the coordinator may say about VMs, and what takes it. */
static const struct {
    Tccp__NodeMessageKind kind;
    void (*take)(struct vms *vms, struct view payload, const struct registrant_identity *identity,
                 const struct public_key *tc_sign);
} takers[] = {
    {TCCP__NODE_MESSAGE_KIND__LAUNCH_ORDER, vms_take_order},
    {TCCP__NODE_MESSAGE_KIND__RUN_GRANT, take_grant},
    {TCCP__NODE_MESSAGE_KIND__VM_COMMAND, take_command},
    {TCCP__NODE_MESSAGE_KIND__COPY_REQUEST, take_copy_request},
    {TCCP__NODE_MESSAGE_KIND__VM_BACKUP_ORDER, take_backup_order},
    {TCCP__NODE_MESSAGE_KIND__MIGRATION_TICKET, vms_take_ticket},
    {TCCP__NODE_MESSAGE_KIND__MIGRATION_READY, vms_take_ready},
    {TCCP__NODE_MESSAGE_KIND__MIGRATION_DECISION, vms_take_decision},
    {TCCP__NODE_MESSAGE_KIND__HEALTH_ORDER, take_health_order},
    {TCCP__NODE_MESSAGE_KIND__TOKEN_REPLY, vms_take_token},
    {TCCP__NODE_MESSAGE_KIND__SHARE_CHALLENGE, on_share_challenge},
    {TCCP__NODE_MESSAGE_KIND__SHARE_RELEASE, on_share_release},
};

bool vms_message(struct vms *vms, Tccp__NodeMessageKind kind, struct view payload)
{
    struct registrant_identity identity;
    OWN(public_key) struct public_key *tc_sign = NULL;

    /* Key by key, and with checks of its own. */
    if (kind == TCCP__NODE_MESSAGE_KIND__CONSOLE_FRAME) {
        if (vms) {
            consoles_take(vms->consoles, payload);
        }
        return true;
    }
    for (size_t i = 0; i < ARRAY_SIZE(takers); i++) {
        if (takers[i].kind != kind) {
            continue;
        }
        if (vms && !vms->is_shutting_down &&
            uplink_identity(&vms->uplink, &identity) == STATUS_OK &&
            public_key_parse(identity.tc_sign, &tc_sign) == STATUS_OK) {
            takers[i].take(vms, payload, &identity, tc_sign);
        }
        return true;
    }
    return false;
}

/* --- registrations --- */

static void on_told(void *argument, const struct launcher_reply *reply)
{
    (void)argument;
    if (reply->status != STATUS_OK) {
        log_event(LOG_WARNING, "launcher-refused", "reason=%s detail=\"%s\"",
                  reply->status == STATUS_REFUSED ? refusal_name(reply->refusal->code)
                                                  : status_text(reply->status),
                  reply->refusal->detail);
    }
}

static void tell_lease(struct vms *vms, uint64_t registration_id, uint64_t renewed_ms)
{
    struct launcher_request request = {
        .kind = LAUNCHER_LEASE, .registration = registration_id, .renewed_ms = renewed_ms};

    if (vms->launcher) {
        launcher_client_request(vms->launcher, &request, NULL, on_told, NULL);
    }
}

bool vms_holds_any(const struct vms *vms)
{
    const struct vm_entry *entry;
    size_t cursor = 0;

    while ((entry = table_next(&vms->table, &cursor))) {
        if (record_survives(&entry->record)) {
            return true;
        }
    }
    return false;
}

void vms_registration_lost(struct vms *vms)
{
    struct vm_entry *entry;
    size_t cursor = 0;

    consoles_reset(vms->consoles);
    node_shares_reset(vms->shares);
    while ((entry = table_next(&vms->table, &cursor))) {
        if (entry->record.state != RECORD_OVER && !record_survives(&entry->record)) {
            entry_end(entry, RECORD_NO_OUTCOME, "its registration was lost");
        }
    }
}

void vms_registered(struct vms *vms)
{
    struct registrant_identity identity;
    struct launcher_request trust = {.kind = LAUNCHER_TRUST};
    struct vm_entry *entry;
    size_t cursor = 0;

    if (uplink_identity(&vms->uplink, &identity) != STATUS_OK) {
        return;
    }
    consoles_reset(vms->consoles);
    node_shares_reset(vms->shares);
    while ((entry = table_next(&vms->table, &cursor))) {
        if (entry->record.state == RECORD_OVER) {
            /* Otherwise the inventory would have a guest that shut down count as lost, and it
             * would be restarted. */
            if (entry->record.outcome == RECORD_ENDED &&
                (entry->record.was_shut_down || entry->saved_generation != 0)) {
                vms_report(vms, &entry->record.vm, entry->record.generation, RECORD_ENDED,
                           entry->record.detail);
            }
            entry_forget(entry);
        } else if (!record_survives(&entry->record)) {
            entry_end(entry, RECORD_NO_OUTCOME, "its registration was lost");
        } else {
            entry->is_adopted = true;
            migrator_stop(entry->migrator, "its registration was lost");
            entry_suspend_abort(entry, "its node has registered again");
        }
    }
    if (vms->port && migration_port_set_identity(vms->port, identity.certificate,
                                                 identity.tk_sign) != STATUS_OK) {
        log_event(LOG_ERROR, "migrations-not-taken", "reason=\"the certificate cannot be used\"");
    }
    if (vms->launcher) {
        trust.payload = identity.ca_certificate;
        launcher_client_request(vms->launcher, &trust, NULL, on_told, NULL);
    }
    tell_lease(vms, identity.registration_id, identity.renewed_ms);
    vms->owes_inventory = true;
    if (vms->is_listed || !vms->launcher) {
        vms_send_inventory(vms);
    }
}

/* A coordinator that was rolled back may believe that the VM still runs here, at a generation that
 * this node now ignores. So it has to hear of every end, also of those that nobody asked about. */
static void end_repeat(struct vms *vms, const struct vm_record *record)
{
    if (record->outcome != RECORD_NO_OUTCOME) {
        vms_report(vms, &record->vm, record->generation, record->outcome, record->detail);
    }
    if (record->outcome == RECORD_NO_OUTCOME || record->outcome == RECORD_NOT_MOVED) {
        vms_report(vms, &record->vm, record->generation, RECORD_DESTROYED, record->detail);
    }
}

/* A new connection: what was said on the one before may have been lost. */
static void tell_all(struct vms *vms)
{
    struct vm_entry *entry;
    size_t cursor = 0;

    if (vms->is_listed || !vms->launcher) {
        vms_send_inventory(vms);
    }
    while ((entry = table_next(&vms->table, &cursor))) {
        if (entry->record.state == RECORD_OVER) {
            end_repeat(vms, &entry->record);
        } else {
            vms_tell_opened(entry);
            vms_tell_running(entry);
        }
    }
}

static void forget_old_ends(struct vms *vms)
{
    struct vm_entry *entry;
    size_t cursor = 0;

    while ((entry = table_next(&vms->table, &cursor))) {
        if (entry->record.state == RECORD_OVER &&
            entry->ended + VMS_ENDED_MAX <= vms->ended_count) {
            entry_forget(entry);
        } else if (entry->record.state == RECORD_OVER &&
                   entry->ended + ENDED_LOGS_MAX <= vms->ended_count) {
            entry_guest_drop_log(entry);
        }
    }
}

static void bonds_poll(struct vms *vms)
{
    const bool was_degraded = vms->is_bond_degraded;

    vms->is_bond_degraded = nic_bond_is_degraded("");
    if (vms->is_bond_degraded != was_degraded && vms->is_listed) {
        vms_send_inventory(vms);
    }
}

void vms_renewed(struct vms *vms, uint64_t renewed_ms, bool is_new_connection)
{
    struct registrant_identity identity;
    struct vm_entry *entry;
    size_t cursor = 0;

    if (uplink_identity(&vms->uplink, &identity) != STATUS_OK) {
        return;
    }
    tell_lease(vms, identity.registration_id, renewed_ms);
    while ((entry = table_next(&vms->table, &cursor))) {
        entry_order_continue(entry);
        entry_try_again(entry);
        entry_suspend_report_failure(entry);
    }
    vms_cpu_poll(vms);
    bonds_poll(vms);
    disk_service_checkpoint(vms->disks, TAKE(vms->owes_checkpoints) || is_new_connection);
    if (is_new_connection) {
        consoles_reset(vms->consoles);
        node_shares_reset(vms->shares);
        tell_all(vms);
    }
    /* After that: whatever ended without a connection has been told once. */
    forget_old_ends(vms);
}

void vms_shut_down(struct vms *vms)
{
    struct vm_entry *entry;
    size_t cursor = 0;

    vms->is_shutting_down = true;
    node_shares_reset(vms->shares);
    while ((entry = table_next(&vms->table, &cursor))) {
        entry_suspend_for_shutdown(entry);
    }
}

bool vms_delay_shutdown(const struct vms *vms)
{
    const struct vm_entry *entry;
    size_t cursor = 0;

    while (vms->is_shutting_down && (entry = table_next(&vms->table, &cursor))) {
        if (entry_is_suspending(entry)) {
            return true;
        }
    }
    return false;
}

void vms_storage_changed(struct vms *vms)
{
    /* Without a registration this sends nothing; the next one has an inventory of its own. */
    if (vms->is_listed) {
        vms_send_inventory(vms);
    }
}

/* --- from the launcher --- */

static void on_notice(void *argument, const struct launcher_notice *notice)
{
    struct vms *vms = argument;
    struct vm_entry *entry = table_find(&vms->table, &notice->vm);

    cpu_probe_on_notice(vms->cpu_probe, notice);
    if (notice->kind == LAUNCHER_GONE && entry && entry->is_held) {
        entry_gone(entry, notice);
    } else if (notice->kind == LAUNCHER_STATE) {
        if (entry) {
            entry->is_granted = notice->state == GUEST_RUNNING;
        }
        log_event(LOG_NOTICE, "vm-fenced", "vm=%s state=%s",
                  hex_short(digest_view(&notice->vm)).text, guest_state_name(notice->state));
    }
}

static void on_inventory(void *argument, const struct launcher_notice *notice,
                         const int fds[VM_FD_COUNT])
{
    struct launcher_request destroy = {.kind = LAUNCHER_DESTROY, .vm = notice->vm};
    struct vms *vms = argument;
    struct vm_entry *entry;
    struct vm_record record = record_adopted(&notice->vm, notice->generation);
    /* A migration's destination is frozen when all of the state is there. */
    const bool is_whole = notice->has_run || notice->state == GUEST_FROZEN;

    if (is_whole && notice->state != GUEST_KILLED && !table_find(&vms->table, &notice->vm)) {
        entry = entry_new(vms, &record);
        entry->is_adopted = true;
        entry->lacks_order = true;
        entry->grant_generation = notice->has_run ? notice->generation : 0;
        entry_adopt(entry, fds, notice->state);
        return;
    }
    fd_close_all(fds, VM_FD_COUNT);
    if (!is_whole) {
        /* Half-started, perhaps without its disk: it never ran, so nothing is lost. */
        launcher_client_request(vms->launcher, &destroy, NULL, NULL, NULL);
    }
}

static void on_listed(void *argument, const struct launcher_reply *reply)
{
    struct vms *vms = argument;

    if (reply->status == STATUS_OK) {
        vms->is_listed = true;
        vms_tenancy_open(vms);
        vms_cpu_poll(vms);
        if (vms->owes_inventory) {
            vms_send_inventory(vms);
        }
    }
}

static void on_launcher_closed(void *argument, enum status status)
{
    struct vms *vms = argument;

    log_event(LOG_ERROR, "launcher-lost", "reason=\"%s\"", status_text(status));
    vms->config.callbacks.on_launcher_lost(vms->config.argument);
}

/* --- start and end --- */

/* What an agent left that was killed while it made an overlay. */
static enum status folder_empty(const char *path)
{
    DIR *folder;
    struct dirent *entry;

    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return STATUS_IO;
    }
    folder = opendir(path);
    if (!folder) {
        return STATUS_IO;
    }
    while ((entry = readdir(folder))) {
        if (entry->d_name[0] != '.') {
            (void)unlinkat(dirfd(folder), entry->d_name, 0);
        }
    }
    (void)closedir(folder);
    return STATUS_OK;
}

static enum status images_open(struct vms *vms, char *ret_error)
{
    const enum status status =
        image_jobs_open(vms->config.loop, &vms->config.images, &vms->image_jobs);

    if (status == STATUS_UNSUPPORTED) {
        (void)snprintf(ret_error, LISTENER_ERROR_SIZE,
                       "require-verity is set, but the state directory's file system lacks "
                       "fs-verity; on ext4, "
                       "`tune2fs -O verity DEVICE` adds it");
    }
    return status;
}

static enum status launcher_open(struct vms *vms, char *ret_error)
{
    static const struct launcher_client_handlers handlers = {on_notice, on_inventory,
                                                             on_launcher_closed};
    struct launcher_request list = {.kind = LAUNCHER_LIST};

    if (vms->config.launcher_fd < 0) {
        log_event(LOG_NOTICE, "no-launcher",
                  "text=\"not started by tccp-launcher: this node runs no VMs\"");
        return STATUS_OK;
    }
    TRY(folder_empty(vms->folder));
    TRY(images_open(vms, ret_error));
    TRY(image_jobs_connect(vms->image_jobs, &vms->uplink));
    if (vms->config.port_fd >= 0) {
        TRY(port_client_new(vms->config.loop, vms->config.port_fd, &vms->cards));
    }
    TRY(launcher_client_open(vms->config.loop, vms->config.launcher_fd, &handlers, vms,
                             &vms->launcher));
    vms_cpu_open(vms);
    launcher_client_request(vms->launcher, &list, NULL, on_listed, vms);
    return STATUS_OK;
}

static enum status port_open(struct vms *vms, char *ret_error)
{
    const struct vms_config *config = &vms->config;

    return config->migration_address
               ? migration_port_open(config->loop, config->migration_address, &vms->port, ret_error)
               : STATUS_OK;
}

static void on_labels(void *argument, ProtobufCBinaryData *labels, size_t count)
{
    vms_send_inventory_with(argument, labels, count);
}

static enum status disks_open(struct vms *vms)
{
    const struct vms_config *config = &vms->config;
    const struct disk_service_config disks = {
        .loop = config->loop,
        .uplink = &vms->uplink,
        .shares = vms->shares,
        .worker = vms->worker,
        .local_storage = config->local_storage,
        .shared_storage = config->shared_storage,
        .storage_name = config->storage_name,
        .export_folder = config->export_folder,
        .storage = config->storage,
        .download = &config->images.download,
        .on_labels = on_labels,
        .argument = vms,
    };

    return disk_service_open(&disks, &vms->disks);
}

static enum status console_send(void *argument, struct view payload)
{
    const struct vms_config *config = argument;

    return config->callbacks.send(config->argument, TCCP__NODE_MESSAGE_KIND__CONSOLE_FRAME,
                                  payload);
}

static enum status console_identity(void *argument, struct registrant_identity *ret_identity)
{
    const struct vms_config *config = argument;

    return config->callbacks.identity(config->argument, ret_identity);
}

DEFINE_OWN_POINTER(vms, vms_close)

enum status vms_open(const struct vms_config *config, struct vms **ret_vms, char *ret_error)
{
    OWN(vms) struct vms *vms = calloc(1, sizeof *vms);
    char why[HOST_MEMORY_WHY_SIZE];

    ret_error[0] = '\0';
    if (!vms) {
        return STATUS_NO_MEMORY;
    }
    vms->config = *config;
    vms->uplink = (struct uplink){.identity = config->callbacks.identity,
                                  .send = config->callbacks.send,
                                  .argument = config->argument};
    TABLE_INIT(&vms->table, struct vm_entry, record.vm);
    vms->shares = node_shares_new(config->loop, &vms->uplink, config->host);
    vms->searches = file_searches_new(config->loop, &vms->uplink);
    vms->folder = strdup(config->folder);
    if (!vms->folder) {
        return STATUS_NO_MEMORY;
    }
    TRY(worker_open(config->loop, REMOVAL_THREADS, REMOVAL_QUEUE_MAX, &vms->worker));
    TRY(worker_open(config->loop, MEMORY_THREADS, MEMORY_QUEUE_MAX, &vms->memory_worker));
    TRY(consoles_new(
        &(struct consoles_config){config->loop, console_send, console_identity, &vms->config},
        &vms->consoles));
    TRY(disks_open(vms));
    TRY(port_open(vms, ret_error));
    vms->transfers = disk_transfers_new(&(struct disk_transfers_config){
        &vms->uplink, vms->disks, config->local_storage, vms->port, config->migration_address});
    TRY(launcher_open(vms, ret_error));
    if (config->launcher_fd >= 0 && config->must_keep_memory && !host_memory_stays_here(why)) {
        /* For the operator, before a customer hears of it. */
        log_event(LOG_WARNING, "no-vm-will-start", "detail=\"%s\"", why);
    }
    vms->health = health_service_new(&(struct health_service_config){
        config->loop, &vms->uplink, vms->launcher, vms->image_jobs});
    *ret_vms = TAKE(vms);
    return STATUS_OK;
}

void vms_flush(struct vms *vms)
{
    if (vms) {
        disk_service_flush(vms->disks);
    }
}

void vms_close(struct vms *vms)
{
    struct vm_entry *entry;

    if (!vms) {
        return;
    }
    vms->uplink.is_closing = true;
    vms_tenancy_close(vms);
    image_jobs_close(vms->image_jobs);
    disk_transfers_free(vms->transfers);
    disk_service_stop(vms->disks);
    file_searches_free(vms->searches);
    worker_close(vms->worker);
    while ((entry = table_first(&vms->table))) {
        entry_forget(entry);
    }
    worker_close(vms->memory_worker);
    port_client_free(vms->cards);
    consoles_free(vms->consoles);
    health_service_free(vms->health);
    cpu_probe_free(vms->cpu_probe);
    launcher_client_close(vms->launcher);
    migration_port_close(vms->port);
    disk_service_free(vms->disks);
    node_shares_free(vms->shares);
    table_free(&vms->table);
    free(vms->folder);
    free(vms);
}

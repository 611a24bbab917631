#include "tcd/reconcile/disk/disk_commands.h"

#include "lib/base/arithmetic.h"
#include "lib/base/message.h"
#include "lib/protocol/disk/disk_export.h"
#include "lib/protocol/disk/disk_message.h"
#include "lib/protocol/disk/second_disk_message.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/core/disk/disk_labels.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"

#define ACTION(name) TCCP__VM_ACTION__VM_ACTION_##name
#define EVENT(name) TCCP__VM_EVENT__VM_EVENT_##name

void disk_commands_propose(struct reconcile_context *context, const struct disk *disk,
                           const struct node *node, struct command *command)
{
    if (disk->is_data) {
        command->vm.disk_id = disk->id;
        command->vm.disk_generation = disk_generation(disk);
    }
    context_propose(context, disk->vm, node, command);
}

static void ignore_outcome(UNUSED void *argument, UNUSED enum status status,
                           UNUSED const struct outcome *outcome)
{
}

void disk_commands_propose_detached(struct reconcile_context *context, const struct node *node,
                                    struct command *command)
{
    if (node) {
        registry_rest_on_node(node, &command->rests);
    }
    consensus_propose(context->consensus, command, ignore_outcome, NULL);
}

static enum status label_send(struct reconcile_context *context, const struct disk *disk,
                              const struct node *node)
{
    const struct signer signer = keyring_signer(context->keyring);
    const struct disk_order order = disk_order_of(disk);
    struct command command = {.kind = COMMAND_DISK_FOUND};
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;
    struct disk_order_message room;
    OWN(bytes) struct bytes document = {0};
    OWN(bytes) struct bytes label = {0};

    disk_label_of(disk, &command.disk_found);
    if (!disk->is_data && firewall_needs_record(context_registry(context), disk->vm)) {
        command.disk_found.allow = view_string(disk->vm->guest.allow);
        command.disk_found.allow_number = disk->vm->guest.allow_number;
    }
    TRY(command_encode(&command, &document));
    TRY(signed_message_make(SIGNED_DISK_LABEL, authority_scope(context->keyring->authority),
                            bytes_view(&document), &signer, &label));
    message.action = ACTION(LABEL);
    message.generation = disk_generation(disk);
    message.disk = disk_order_to_message(&order, &room);
    message.label = protobuf_data(bytes_view(&label));
    return context_send_command(context, &disk->id, node, &message);
}

void disk_commands_send_label(struct reconcile_context *context, const struct disk *disk,
                              const struct node *node)
{
    const enum status status = disk->is_opening ? STATUS_OK : label_send(context, disk, node);

    if (status != STATUS_OK) {
        log_vm_failure("label-not-sent", &disk->id, status, NULL);
    }
}

void disk_commands_send_labels(struct reconcile_context *context, const struct vm *vm,
                               const struct node *node)
{
    if (!node || registry_level(context_registry(context)) < LEVEL_DISK_RESCUE ||
        !context_reaches(context, node)) {
        return;
    }
    /* The boot disk's label names the data disks, so theirs are stored first. */
    for (unsigned i = 1; i <= vm->disk_count; i++) {
        disk_commands_send_label(context, vm->disks[i % vm->disk_count], node);
    }
}

/* A command about disks: the VM or disk that it is addressed to, and what it says of them. */
struct disk_command {
    const struct digest *id;
    uint64_t generation, number;
    Tccp__VmAction action;
    unsigned joint_count;
    bool is_thin;
    const struct disk *disk; /* NULL: none */
    struct second_disk_orders seconds;
    const struct image_store *store;      /* NULL: none */
    const struct vm_snapshots *snapshots; /* of a command that removes files; else NULL */
    bool is_stale;                        /* It erases a stale copy, but none of a later writer. */
    uint64_t obsolete_writer;
    Tccp__DiskTransfer *offer; /* NULL: none */
};

static enum status send_command(struct reconcile_context *context, const struct node *node,
                                const struct disk_command *command)
{
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;
    struct second_disk_orders_message seconds_room;
    struct disk_order_message room;
    struct disk_order order;
    Tccp__ImageStore store;
    Tccp__DeletedSnapshots deleted = TCCP__DELETED_SNAPSHOTS__INIT;
    uint64_t numbers[DISK_SNAPSHOT_COUNT_MAX];

    if (command->snapshots && registry_level(context_registry(context)) >= LEVEL_DISPOSAL) {
        for (; deleted.n_numbers < command->snapshots->deleted_count; deleted.n_numbers++) {
            numbers[deleted.n_numbers] = command->snapshots->deleted[deleted.n_numbers].number;
        }
        deleted.numbers = numbers;
        /* Below `tidy_below`, the disk's own place has only what a slow node has left there. A
         * stale copy has missed those collections. */
        if (snapshots_list_all_ended(context_registry(context), command->snapshots)) {
            deleted.complete_from =
                command->is_stale ? 1 : max_u64(command->snapshots->tidy_below, 1);
        }
        message.deleted_snapshots = &deleted;
    }
    message.store = command->store ? image_store_to_message(command->store, &store) : NULL;
    message.generation = command->generation;
    message.action = command->action;
    message.number = command->number;
    message.joint_count = command->joint_count;
    message.is_thin = command->is_thin;
    message.transfer = command->offer;
    if (command->disk && command->action != ACTION(TRANSFER)) {
        message.deleted = command->disk->is_to_erase && !leftover_on(command->disk, node->id);
        message.keep_files = message.deleted && command->disk->keeps_files;
        message.keep_newer = command->is_stale;
    }
    if (command->disk) {
        order = command->action == ACTION(TIDY) ? disk_order_for_collection(command->disk)
                                                : disk_order_of(command->disk);
        if (command->is_stale) {
            order.state = (struct disk_state){.writer = command->obsolete_writer};
        }
        message.disk = disk_order_to_message(&order, &room);
    }
    message.n_second_disks = command->seconds.count;
    message.second_disks = second_disk_orders_to_message(&command->seconds, &seconds_room);
    return context_send_command(context, command->id, node, &message);
}

enum status disk_commands_send_all(struct reconcile_context *context, const struct vm *vm,
                                   const struct node *node)
{
    /* A migration repeats this command for as long as it copies, and changes no label. */
    if (vm->state != VM_MIGRATING) {
        disk_commands_send_labels(context, vm, node);
    }
    return send_command(context, node,
                        &(struct disk_command){.id = &vm->id,
                                               .generation = vm->generation,
                                               .action = ACTION(DISK),
                                               .disk = &vm->disk,
                                               .seconds = second_disk_orders_of(vm)});
}

/* --- orders for jobs --- */

/* An erasure and a transfer are addressed to the disk, because it may have no VM. */
static struct disk_command command_about(const struct disk *disk, Tccp__VmAction action,
                                         uint64_t number, const struct image_store *store)
{
    const bool is_for_disk = action == ACTION(ERASE) || action == ACTION(TRANSFER);
    struct disk_command command = {.id = is_for_disk ? &disk->id : &disk->vm->id,
                                   .generation =
                                       is_for_disk ? disk_generation(disk) : disk->vm->generation,
                                   .action = action,
                                   .number = number,
                                   .store = store};

    if (disk->is_data && !is_for_disk) {
        command.seconds.at[command.seconds.count++] = second_disk_order_of(disk);
    } else {
        command.disk = disk;
    }
    return command;
}

void disk_commands_order(struct reconcile_context *context, const struct disk *disk,
                         const struct node *node, const struct job *job,
                         const struct image_store *store)
{
    static const Tccp__VmAction actions[JOB_KIND_COUNT] = {
        [JOB_SNAPSHOT] = ACTION(SNAPSHOT),
        [JOB_COLLECT] = ACTION(TIDY),
        [JOB_ERASE] = ACTION(ERASE),
        [JOB_EXPORT] = ACTION(EXPORT),
        [JOB_POOL_MOVE] = ACTION(COPY_TO_POOL),
        [JOB_TRANSFER] = ACTION(TRANSFER),
    };
    struct disk_command command =
        command_about(disk, actions[job->kind], job->attempt.number, store);

    if (job->kind == JOB_SNAPSHOT) {
        command.joint_count = snapshot_joint_count(disk);
        command.is_thin = snapshot_wanted(disk)->is_thin;
    } else if (job->kind == JOB_COLLECT) {
        command.snapshots = &disk->snapshots;
        if (disk->is_data) {
            command.seconds.at[0].order = disk_order_for_collection(disk);
        }
    }
    (void)send_command(context, node, &command);
}

void disk_commands_erase_stale(struct reconcile_context *context, const struct disk *disk,
                               const struct node *node, uint64_t obsolete_writer)
{
    struct disk_command command = command_about(disk, ACTION(ERASE), 0, NULL);

    command.snapshots = &disk->snapshots;
    command.is_stale = true;
    command.obsolete_writer = obsolete_writer;
    (void)send_command(context, node, &command);
}

void disk_commands_unexport(struct reconcile_context *context, const struct disk *disk,
                            const struct node *node, uint64_t number,
                            const struct image_store *store)
{
    const struct disk_command command = command_about(disk, ACTION(UNEXPORT), number, store);

    (void)send_command(context, node, &command);
}

void disk_commands_offer(struct reconcile_context *context, const struct disk *disk,
                         const struct node *source, const struct storage_report *report)
{
    struct disk_command command = command_about(disk, ACTION(TRANSFER), 0, NULL);
    Tccp__DiskTransfer offer = TCCP__DISK_TRANSFER__INIT;

    offer.address = protobuf_string(report->address);
    offer.secret = protobuf_data(report->secret);
    command.offer = &offer;
    (void)send_command(context, source, &command);
}

/* --- reports about jobs --- */

static void transfer_read(const Tccp__VmReport *message, struct storage_report *report)
{
    const Tccp__DiskTransfer *transfer = message->transfer;

    report->job = (struct job_report){
        .kind = JOB_TRANSFER, .generation = message->generation, .detail = message->detail};
    report->address = transfer->address;
    report->secret = protobuf_view(transfer->secret);
    if (*message->detail) {
        report->job.outcome = transfer->may_retry ? JOB_INTERRUPTED : JOB_FAILED;
    } else if (transfer->arrived) {
        report->job.outcome = JOB_DONE;
    } else if (*transfer->address) {
        report->job.outcome = JOB_OFFERED;
    } else {
        report->job.progress = (struct copy_progress){message->copied_size, message->copy_size};
    }
}

bool disk_commands_read_report(const Tccp__VmReport *message, const char *detail,
                               struct storage_report *ret_report)
{
    static const struct {
        Tccp__VmEvent event;
        enum job_kind kind;
        enum job_outcome outcome;
    } events[] = {
        {EVENT(SNAPSHOT_TAKEN), JOB_SNAPSHOT, JOB_DONE},
        {EVENT(SNAPSHOT_FAILED), JOB_SNAPSHOT, JOB_FAILED},
        {EVENT(DISK_TIDIED), JOB_COLLECT, JOB_DONE},
        {EVENT(DISK_ERASED), JOB_ERASE, JOB_DONE},
        {EVENT(EXPORTING), JOB_EXPORT, JOB_RUNNING},
        {EVENT(EXPORTED), JOB_EXPORT, JOB_DONE},
        {EVENT(EXPORT_FAILED), JOB_EXPORT, JOB_FAILED},
        {EVENT(POOL_COPY), JOB_POOL_MOVE, JOB_RUNNING},
        {EVENT(DISK_COPYING), JOB_COPY, JOB_RUNNING},
    };
    struct job_report *job = &ret_report->job;
    size_t i = 0;

    *ret_report = (struct storage_report){.has_cut = message->disk != NULL,
                                          .directory = message->stored_size ? "" : message->folder,
                                          .stored_size = message->stored_size};
    if (message->transfer) {
        transfer_read(message, ret_report);
        return true;
    }
    while (events[i].event != message->event) {
        if (++i == ARRAY_SIZE(events)) {
            return false;
        }
    }
    ret_report->is_cut_valid = disk_state_of_message(message->disk, &ret_report->cut);
    *job = (struct job_report){.kind = events[i].kind,
                               .outcome = events[i].outcome,
                               .generation = message->generation,
                               .number = events[i].kind == JOB_ERASE ? 0 : message->number,
                               .progress = {message->copied_size, message->copy_size}};
    if ((job->kind == JOB_POOL_MOVE && *message->detail) ||
        (message->event == EVENT(EXPORTED) && message->stored_size == 0 &&
         !disk_export_path_is_good(message->folder))) {
        job->outcome = JOB_FAILED;
    } else if (job->kind == JOB_POOL_MOVE && message->is_in_pool) {
        job->outcome = JOB_DONE;
    }
    job->detail = *message->detail || job->outcome == JOB_FAILED ? detail : "";
    return true;
}

struct storage_report disk_commands_read_backup_report(const Tccp__VmBackupReport *message)
{
    struct storage_report report = {.job = {.kind = JOB_BACKUP,
                                            .number = message->time_s,
                                            .step = message->step,
                                            .progress.copied_size = message->uploaded_size,
                                            .progress.size = message->size,
                                            .detail = message->is_done ? "" : message->detail},
                                    .lacks_base = message->lacks_base,
                                    .damaged_s = message->damaged_s,
                                    .manifest_size = message->manifest_size,
                                    .is_authenticated = message->is_authenticated};
    bool is_valid = message->n_archives <= DISK_SLOT_COUNT;

    for (size_t i = 0; is_valid && i < message->n_archives; i++) {
        const Tccp__VmBackupArchive *archive = message->archives[i];

        report.archives[i] = (struct backup_archive){.part_count = archive->part_count,
                                                     .stored_size = archive->stored_size,
                                                     .next_since = archive->next_since};
        is_valid = message_digest(archive->digest, &report.archives[i].digest) &&
                   archive->next_since <= INT64_MAX;
        if (is_valid && archive->origin) {
            struct image_blob *origin = &report.archives[i].origin;

            origin->size = archive->origin->size;
            is_valid = message_digest(archive->origin->digest, &origin->digest) &&
                       image_blob_is_valid(origin);
        }
    }
    report.archive_count = is_valid ? message->n_archives : 0;
    if (message->is_done) {
        report.job.outcome = JOB_DONE;
    } else if (message->has_failed) {
        report.job.outcome = message->is_outage ? JOB_INTERRUPTED : JOB_FAILED;
        report.job.detail = *message->detail ? message->detail : "its node gave no reason";
    }
    return report;
}

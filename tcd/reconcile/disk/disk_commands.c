#include "tcd/reconcile/disk/disk_commands.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/disk/disk_message.h"
#include "lib/protocol/disk/second_disk_message.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/core/disk/disk_labels.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"

void disk_commands_propose(struct reconcile_context *context, const struct disk *disk,
                           const struct node *node, struct command *command)
{
    if (disk->is_data) {
        command->vm.disk_id = disk->id;
        command->vm.disk_generation = disk_generation(disk);
    }
    context_propose(context, disk->vm, node, command);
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
    message.action = TCCP__VM_ACTION__VM_ACTION_LABEL;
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
    const struct disk *disk; /* NULL: none */
    struct second_disk_orders seconds;
    const struct image_store *store;      /* NULL: none */
    const struct vm_snapshots *snapshots; /* of a command that removes files; else NULL */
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
        message.deleted_snapshots = &deleted;
    }
    message.store = command->store ? image_store_to_message(command->store, &store) : NULL;
    message.generation = command->generation;
    message.action = command->action;
    message.number = command->number;
    message.joint_count = command->joint_count;
    if (command->disk) {
        message.deleted = command->disk->is_to_erase && !leftover_on(command->disk, node->id);
        message.keep_files = message.deleted && command->disk->keeps_files;
        /* While a restore is pending, all files are newer than the recorded state. */
        message.keep_newer =
            !message.deleted && command->disk->snapshots.restore == 0 &&
            registry_perimeter(context_registry(context))->rollback_suspected_s != 0;
        order = disk_order_of(command->disk);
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
                                               .action = TCCP__VM_ACTION__VM_ACTION_DISK,
                                               .disk = &vm->disk,
                                               .seconds = second_disk_orders_of(vm)});
}

void disk_commands_send(struct reconcile_context *context, const struct disk *disk,
                        const struct node *node, Tccp__VmAction action, uint64_t number,
                        const struct image_store *store)
{
    struct disk_command command = {.id = &disk->vm->id,
                                   .generation = disk->vm->generation,
                                   .action = action,
                                   .number = number,
                                   .store = store};

    if (action == TCCP__VM_ACTION__VM_ACTION_SNAPSHOT) {
        command.joint_count = snapshot_joint_count(disk);
    } else if (action == TCCP__VM_ACTION__VM_ACTION_TIDY) {
        command.snapshots = &disk->snapshots;
    }
    if (disk->is_data) {
        command.seconds.at[command.seconds.count++] = second_disk_order_of(disk);
    } else {
        command.disk = disk;
    }
    (void)send_command(context, node, &command);
}

void disk_commands_send_erase(struct reconcile_context *context, const struct disk *disk,
                              const struct node *node)
{
    (void)send_command(
        context, node,
        &(struct disk_command){.id = &disk->id,
                               .generation = disk_generation(disk),
                               .action = TCCP__VM_ACTION__VM_ACTION_ERASE,
                               .snapshots = disk_is_deleted(disk) ? NULL : &disk->snapshots,
                               .disk = disk});
}

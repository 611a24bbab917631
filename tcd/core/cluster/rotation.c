#include "tcd/core/cluster/rotation.h"

#include "lib/base/arithmetic.h"
#include "lib/protocol/types/guest_format.h"
#include "tcd/core/audit.h"
#include "tcd/core/codec/digest.h"

uint64_t registry_vm_epoch(const struct registry *registry, const struct vm *vm)
{
    return vm->epoch ?: registry->perimeter.epoch;
}

bool registry_is_handed_over(const struct registry *registry)
{
    return registry->perimeter.successor.epoch != 0;
}

bool registry_seed_is_replaced(const struct registry *registry)
{
    return registry->perimeter.epoch < registry->perimeter.lost_epoch;
}

uint64_t registry_last_epoch(const struct registry *registry)
{
    return max_u64(registry->perimeter.epoch, registry->perimeter.lost_epoch);
}

const struct node *rotation_outdated_node(const struct registry *registry)
{
    const struct node *node;
    size_t cursor = 0;

    while ((node = table_next(&registry->nodes, &cursor))) {
        if (node->vm_count > 0 && node->standing != NODE_REVOKED &&
            !node_has(node, CAPABILITY_EARLIER_EPOCHS)) {
            return node;
        }
    }
    return NULL;
}

bool rotation_claims_closed_hosts(const struct registry *registry)
{
    const struct disk *disk;
    const struct vm *vm;
    size_t cursor = 0;

    while ((vm = table_next(&registry->vms, &cursor))) {
        if (vm->state != VM_DELETED && launch_policy_needs_closed_hosts(&vm->policy)) {
            return true;
        }
    }
    cursor = 0;
    while ((disk = table_next(&registry->second_disks, &cursor))) {
        if (disk->hosts == DISK_HOSTS_CLOSED) {
            return true;
        }
    }
    return false;
}

bool rotation_knows_place(const struct registry *registry, const struct vm *vm,
                          const struct sighting *chosen)
{
    const struct perimeter *perimeter = &registry->perimeter;
    /* Below LEVEL_LOST_EPOCHS, a handover shows only in that it leaves no order. */
    const bool was_handed_over =
        perimeter->former_seeds.size > 0 &&
        (perimeter->handover_era == perimeter->era || perimeter->recovery_order.size == 0);

    /* An era in between may have had a successor that made grants, and was then lost. */
    if (!was_handed_over || era_of(vm->generation) + 1 != perimeter->era) {
        return false;
    }
    return chosen ? chosen->node == vm->owner.node && chosen->generation <= vm->generation
                  : vm->state == VM_STOPPED;
}

void rotation_end_epoch(struct registry *registry, struct view former_seeds)
{
    struct perimeter *perimeter = &registry->perimeter;
    struct disk *disk;
    struct vm *vm;
    size_t cursor = 0;

    bytes_free(&perimeter->former_seeds);
    perimeter->former_seeds = state_copy(former_seeds);
    while ((vm = table_next(&registry->vms, &cursor))) {
        if (vm->epoch == 0) {
            vm->epoch = perimeter->epoch;
            vm->disk.is_strict = false;
            digest_touch_vm(registry, vm);
        }
    }
    /* Whoever has the old seed may have these keys, and that may be the reason for the rotation. */
    cursor = 0;
    while ((disk = table_next(&registry->second_disks, &cursor))) {
        if (disk->is_strict) {
            disk->is_strict = false;
            digest_touch_second_disk(registry, disk);
        }
    }
}

void successor_clear(struct successor *successor)
{
    bytes_free(&successor->former_seeds);
    bytes_free(&successor->closed_members);
    bytes_free(&successor->strict);
    *successor = (struct successor){0};
}

/* A handover keeps the order of the last recovery, because clients that were away since before
 * that recovery still need it to accept the audit log. */
void rotation_begin_era(struct registry *registry, const struct command *recovered)
{
    struct perimeter *perimeter = &registry->perimeter;

    if (registry->level >= LEVEL_LOST_EPOCHS && registry_is_handed_over(registry) &&
        perimeter->successor.epoch == perimeter->epoch) {
        perimeter->handover_era = perimeter->era;
    } else {
        bytes_free(&perimeter->recovery_order);
        perimeter->recovery_order = state_copy(recovered->recovered.signed_order);
    }
    perimeter->lost_epoch = max_u64(perimeter->lost_epoch, recovered->recovered.lost_epoch);
    successor_clear(&perimeter->successor);
}

enum refusal_code rotation_hand_over(struct registry *registry, const struct command *command)
{
    struct perimeter *perimeter = &registry->perimeter;
    const uint64_t latest = perimeter->successor.epoch ?: registry_last_epoch(registry);

    if (perimeter->epoch == 0) {
        return state_refuse(registry, REFUSAL_NOT_READY, "no epoch was endorsed");
    }
    if (command->handed_over.epoch <= latest) {
        return state_refuse(registry, REFUSAL_OLD_EPOCH, "the state belongs to epoch %llu",
                            (unsigned long long)latest);
    }
    successor_clear(&perimeter->successor);
    perimeter->successor = (struct successor){
        .epoch = command->handed_over.epoch,
        .former_seeds = state_copy(command->handed_over.former_seeds),
        .closed_members = state_copy(command->handed_over.closed_members),
        .strict = state_copy(command->handed_over.strict),
    };
    digest_touch_perimeter(registry);
    audit_begin(registry);
    audit_number(registry, "epoch", perimeter->successor.epoch);
    return REFUSAL_NONE;
}

/* Such a change was proposed just before the handover, and the successor might not get it. */
enum refusal_code rotation_check_command(struct registry *registry, const struct command *command)
{
    return registry_is_handed_over(registry) && command->session != 0
               ? state_refuse(registry, REFUSAL_NOT_READY, "the coordinator is being handed over")
               : REFUSAL_NONE;
}

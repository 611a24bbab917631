#include "tcd/core/disk/backup_checks.h"

#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/vm/dedication.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/core/vm/vms.h"

bool backup_checks_is_elsewhere(const struct vm *vm, const struct node *node)
{
    return !vm_has_ended(vm) && vm->owner.node != node->id;
}

const char *backup_checks_key_obstacle(const struct registry *registry, const struct vm *vm,
                                       const struct node *node)
{
    const bool runs_it = !vm_has_ended(vm) && vm->owner.registration == node->registration.id;

    if ((runs_it ? registry_node_keeps_vms : registry_node_admits)(registry, node) !=
        REFUSAL_NONE) {
        return "its node cannot be given keys now: `tccpctl status` says why";
    }
    if (placement_allows(node, &vm->policy) != REFUSAL_NONE || !dedication_allows(node, vm) ||
        (backup_checks_is_elsewhere(vm, node) && !vm->policy.may_migrate)) {
        return "the VM's policy does not allow the node that reaches its disks";
    }
    if (!runs_it && vm->forgotten_policy_number != 0) {
        return "a recovery has forgotten the VM's policy: set it again with `vm policy set`";
    }
    if (!runs_it && rollback_needs_consent(registry, vm)) {
        return "the coordinator may have been rolled back: start the VM once, with "
               "--accept-rollback";
    }
    return NULL;
}

bool backup_checks_fit_chain(const struct vm_backups *backups, bool is_authenticated)
{
    return backups->base_count == 0 ||
           backups->kept[backups->kept_count - 1].is_authenticated == is_authenticated;
}

enum refusal_code backup_checks_release_keys(struct registry *registry,
                                             const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct node *node = node_find_registration(registry, command->rests.registration);
    const char *obstacle = backup_checks_key_obstacle(registry, vm, node);

    if (command->backup.time_s != vm->backups.attempt.time_s) {
        obstacle = "that backup is not under way";
    }
    if (obstacle) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "%s", obstacle);
    }
    vm->backups.attempt.keyed_registration = node->registration.id;
    vm_note_aside(registry, vm);
    audit_number(registry, "backup", command->backup.time_s);
    audit_text(registry, "to", node->id == vm->owner.node ? "owner" : "another-node");
    return REFUSAL_NONE;
}

void backup_checks_note_damage(struct vm_backups *backups, uint64_t time_s)
{
    for (unsigned i = backups->kept_count; time_s != 0 && i-- > 0;) {
        backups->kept[i].is_damaged |= backups->kept[i].time_s >= time_s;
        if (backups->kept[i].is_full) {
            break;
        }
    }
}

/* A snapshot of a running VM can be ahead of the last checkpoint, to which a crash may return. */
void backup_checks_note_opening(const struct registry *registry, const struct disk *disk)
{
    const struct backup_base *base = vm_backups_base(disk->vm, disk);
    const struct attempt_disks sources = vm_backups_disks(disk->vm);
    bool has_lost_writes = base && base->sequence > disk->state.sequence;

    for (unsigned i = 0; i < sources.count; i++) {
        has_lost_writes |= sources.at[i].disk == disk &&
                           sources.at[i].snapshot->state.sequence > disk->state.sequence;
    }
    if (has_lost_writes && registry->level >= LEVEL_BACKUP_CHECKS) {
        vm_backups_end_chain(disk->vm);
    }
}

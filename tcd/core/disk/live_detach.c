#include "tcd/core/disk/live_detach.h"

#include "lib/protocol/vm/guest_machine.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/vm/vms.h"

bool disk_is_being_detached(const struct disk *disk)
{
    return disk->detach_grace_ms != 0;
}

bool live_detach_awaits(const struct disk *disk, uint64_t generation)
{
    return disk_is_being_detached(disk) && disk_generation(disk) == generation;
}

enum refusal_code live_detach_check_none(struct registry *registry, const struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        if (disk_is_being_detached(vm->disks[i])) {
            return state_refuse(registry, REFUSAL_WRONG_STATE,
                                "the disk %s is being detached: wait for that",
                                vm->disks[i]->name.text);
        }
    }
    return REFUSAL_NONE;
}

static enum refusal_code check_request(struct registry *registry, const struct disk *disk)
{
    const struct vm *vm = disk->vm;

    if (!disk->is_data) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "a VM's boot disk stays with it");
    }
    if (disk->is_opening) {
        return second_disk_refuse_meanwhile(registry, disk);
    }
    if (vm->stop_requested) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "the VM is stopping: wait until it has stopped");
    }
    if (!guest_platform_plugs_disks(&vm->guest.traits.platform)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its machine type, q35, cannot release a disk while it runs");
    }
    if (!node_has(node_find(registry, vm->owner.node), CAPABILITY_LIVE_DETACH)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its node runs a release that cannot detach a disk from a running VM");
    }
    return snapshot_wanted(disk) ? snapshot_refuse_meanwhile(registry, disk) : REFUSAL_NONE;
}

enum refusal_code live_detach_request(struct registry *registry, const struct command *command)
{
    struct disk *disk = disk_of_command(registry, command);

    TRY_VERDICT(disk_check_owners_word(registry, command));
    TRY_VERDICT(check_request(registry, disk));
    /* A client that was interrupted asks again, and joins the attempt that is under way. */
    if (!disk_is_being_detached(disk)) {
        disk->detach_grace_ms = command->vm.grace_ms;
        state_text(disk->detail, sizeof disk->detail, "");
        disk_decide(registry, disk);
    }
    disk_note_aside(registry, disk);
    return REFUSAL_NONE;
}

static enum refusal_code check_report(struct registry *registry, const struct disk *disk,
                                      const struct command *command)
{
    TRY_VERDICT(vm_check_owner(registry, vm_of_command(registry, command), command));
    return disk && live_detach_awaits(disk, command->vm.disk_generation)
               ? REFUSAL_NONE
               : state_refuse(registry, REFUSAL_WRONG_STATE, "that disk is not being detached");
}

enum refusal_code live_detach_finish(struct registry *registry, const struct command *command)
{
    struct disk *disk = disk_of_command(registry, command);

    TRY_VERDICT(check_report(registry, disk, command));
    /* Without a closed state that follows the last checkpoint, the disk next opens as it would
     * after a crash. */
    if (disk_state_ends(registry, disk, &command->vm.disk, &disk->state)) {
        disk->state = command->vm.disk;
    }
    second_disk_detach_and_note(registry, disk, "");
    disk_audit_state(registry, &disk->state);
    return REFUSAL_NONE;
}

enum refusal_code live_detach_fail(struct registry *registry, const struct command *command)
{
    struct disk *disk = disk_of_command(registry, command);

    TRY_VERDICT(check_report(registry, disk, command));
    disk->detach_grace_ms = 0;
    state_text(disk->detail, sizeof disk->detail, command->vm.detail);
    disk_note_aside(registry, disk);
    audit_text(registry, "detail", disk->detail);
    return REFUSAL_NONE;
}

void live_detach_abandon(struct disk *disk)
{
    if (disk_is_being_detached(disk)) {
        disk->detach_grace_ms = 0;
        state_text(disk->detail, sizeof disk->detail, "the VM ended before the disk was detached");
    }
}

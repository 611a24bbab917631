/* What a VM whose disk lasts waits for, in words. Nothing here decides anything. See disks.h. */
#include "tcd/core/disk/disks.h"

#include "lib/base/format.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/in_place.h"
#include "tcd/core/health/health.h"
#include "tcd/core/vm/pending.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/core/vm/shutdowns.h"
#include "tcd/core/vm/suspension.h"

#include <inttypes.h>

PRINTF_LIKE(1, 2) static struct disk_wait say(const char *format, ...)
{
    struct disk_wait wait;

    FORMAT_ARGUMENTS(wait.text, sizeof wait.text, format);
    return wait;
}

static const struct disk *find_refused(const struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        if (vm->disks[i]->found.closed) {
            return vm->disks[i];
        }
    }
    return NULL;
}

static struct disk_wait of_refused_disk(const struct disk *disk)
{
    const char *vm = disk->vm->name.text, *name = disk->name.text;

    if (suspension_is_saved(disk->vm)) {
        return say("its disk%s%s is not as it was at the suspension: have the right files put back "
                   "and use `vm resume %s`; only if there are none, discard its saved memory with "
                   "`vm stop %s`",
                   *name ? " " : "", name, vm, vm);
    }
    return say("its disk%s%s was found at write %" PRIu64 ", and write %" PRIu64 " is remembered: "
               "have the right files put back and use `vm start %s`; if these are the right ones, "
               "or the only ones, take them as its owner with `vm disk accept %s%s%s`",
               *name ? " " : "", name, disk->found.sequence, disk->state.sequence, vm, vm,
               *name ? " --disk " : "", name);
}

static bool needs_owner(const struct vm *vm)
{
    return vm->recall.was_deleted || health_holds(vm) ||
           (vm_was_cut_off(vm) && !vm->policy.may_restart);
}

static bool restarts_by_itself(const struct vm *vm)
{
    return vm->lost_with_node && vm->policy.may_restart && vm->forgotten_policy_number == 0 &&
           !needs_owner(vm);
}

/* What follows once nothing is in the way. */
static struct disk_wait next_step(const struct registry *registry, const struct vm *vm)
{
    if (vm->forgotten_policy_number != 0) {
        const bool is_stopped = vm->state == VM_STOPPED && !suspension_is_saved(vm);

        return say("a recovery has forgotten its policy: an owner %sruns `vm policy set %s`",
                   is_stopped
                       ? ""
                       : say("gives up any memory with `vm stop %s`, and ", vm->name.text).text,
                   vm->name.text);
    }
    if (rollback_needs_consent(registry, vm) && !suspension_is_in_doubt(registry, vm)) {
        return say("its last changes may be lost: an owner starts it with `vm start %s "
                   "--accept-rollback`",
                   vm->name.text);
    }
    if (shutdown_ends_by_itself(registry, vm)) {
        return say("it starts again by itself");
    }
    if (suspension_ends_by_itself(vm)) {
        return say("it resumes by itself");
    }
    if (suspension_is_saved(vm)) {
        return say("`vm resume %s%s` resumes it, and `vm stop %s` discards its saved memory",
                   vm->name.text, suspension_is_in_doubt(registry, vm) ? " --accept-replay" : "",
                   vm->name.text);
    }
    if (restarts_by_itself(vm)) {
        return say("it starts again by itself; `vm start %s` does not wait for that",
                   vm->name.text);
    }
    return say("`vm start %s`%s starts it from its disk", vm->name.text,
               needs_owner(vm) ? " by its owner" : "");
}

/* Of a node that is revoked or out of the manifest. */
static const char *way_back_of(const struct registry *registry, const struct node *node)
{
    if (node->in_manifest) {
        return "was revoked: an operator brings it back with `node replace`, or with one manifest "
               "without it and then one with it";
    }
    if (!registry_node_by_name(registry, node->name.text)) {
        return "is out of the manifest: an operator adds it again under the same name";
    }
    return registry_level(registry) >= LEVEL_DISK_RESCUE
               ? "was replaced: its new host has to register, with the same drives"
               : "was replaced: an operator has to upgrade all members and raise the command level";
}

static struct disk_wait of_local_disk(const struct registry *registry, const struct vm *vm,
                                      const struct placement_demand *demand, bool names_nodes)
{
    const struct node *node = registry_node(registry, vm->disk.node);
    const struct disk_wait where = names_nodes ? say("node %s", node->name.text) : say("a node");

    if (!node->in_manifest || node->standing == NODE_REVOKED) {
        return say("its disk is kept on %s, which %s; then %s", where.text,
                   way_back_of(registry, node), next_step(registry, vm).text);
    }
    if (!node->registration.live || node->standing == NODE_QUARANTINED) {
        return say("it waits for its disk, which lies on %s that is %s; then %s", where.text,
                   node->standing == NODE_QUARANTINED ? "in quarantine" : "away",
                   next_step(registry, vm).text);
    }
    return say("it waits for the node of its disk (%s); then %s",
               placement_reasons(registry, demand, node, 0, names_nodes).text,
               next_step(registry, vm).text);
}

static struct disk_wait of_moved_disk(const struct vm *vm)
{
    return say(
        "it has not been seen running where its disk moved to: `vm start %s` starts it there once "
        "that node is back or replaced; only if its drives are lost, `vm disk accept %s` by its "
        "owner goes back to the copy that was left behind, and gives up whatever was written since",
        vm->name.text, vm->name.text);
}

struct disk_wait disk_waits_for(const struct registry *registry, const struct vm *vm,
                                bool names_nodes)
{
    const struct placement_demand demand = placement_demand_of(vm, NULL);
    const struct disk *refused = find_refused(vm);

    if (!vm_disk_lasts(vm) || (vm->state != VM_STOPPED && vm->state != VM_LOST)) {
        return (struct disk_wait){""};
    }
    if (recovery_doubts(registry, vm)) {
        return say("the coordinator was recovered, and waits for all nodes to say where it is, or "
                   "for the leases of absent nodes and the VM's --after time to run out");
    }
    if (in_place_is_under_way(vm)) {
        return say("`vm start %s` starts it once the backup is restored; `vm backup cancel-restore "
                   "%s` returns to the disks that it had",
                   vm->name.text, vm->name.text);
    }
    if (vm->disk.found.closed && disk_spare_is_in_reach(registry, vm)) {
        return of_moved_disk(vm);
    }
    if (refused && vm->disk.spare == 0) {
        return of_refused_disk(refused);
    }
    if (!placement_pick(registry, &demand, 0)) {
        return vm_disk_is_local(vm)
                   ? of_local_disk(registry, vm, &demand, names_nodes)
                   : say("it waits for a node that takes it (%s); then %s",
                         placement_reasons(registry, &demand, NULL, 0, names_nodes).text,
                         next_step(registry, vm).text);
    }
    if (restarts_by_itself(vm) && !pending_is_to_restart(registry, vm) &&
        !rollback_needs_consent(registry, vm)) {
        return say("it waits for a node that may still hold a copy of it; `vm start %s` does "
                   "without that copy's memory",
                   vm->name.text);
    }
    return next_step(registry, vm);
}

#include "tcd/core/vm/rekeys.h"

#include "tcd/core/audit.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/backup_places.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/net/networks.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/vm/guests.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/core/vm/vms.h"

#include <string.h>

static struct vm *peer_of(const struct registry *registry, const struct vm *vm)
{
    return digest_is_zero(&vm->rekey.peer) ? NULL : table_find(&registry->vms, &vm->rekey.peer);
}

static bool is_successor(const struct vm *vm)
{
    return vm->rekey.phase == REKEY_NEW_WAITING || vm->rekey.phase == REKEY_NEW_ACTIVE;
}

/* The tables of addresses point into the array, which stays where it is. */
static void cards_pass(struct registry *registry, struct vm *from, struct vm *to)
{
    vm_uncount(registry, from);
    vm_uncount(registry, to);
    to->guest.cards = TAKE(from->guest.cards);
    to->guest.card_count = from->guest.card_count;
    from->guest.card_count = 0;
    vm_count(registry, from);
    vm_count(registry, to);
}

/* A VM gives up its addresses only if no copy of it can still use them. */
static enum refusal_code check_ended(struct registry *registry, const struct vm *vm)
{
    if (!vm_has_ended(vm) || vm->guest.cards_held_until_s > registry_now(registry).steady_s) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "a copy of the VM may still run with its addresses: try again later");
    }
    return second_disks_check_parting(registry, vm);
}

/* --- the part of other commands --- */

enum refusal_code rekey_check_command(struct registry *registry, const struct vm *vm,
                                      enum command_kind kind)
{
    static const bool waits_for_end[COMMAND_KIND_COUNT] = {
        [COMMAND_DISK_ADDED] = true,          [COMMAND_DISK_ATTACHED] = true,
        [COMMAND_DISK_DETACHED] = true,       [COMMAND_DETACH_REQUESTED] = true,
        [COMMAND_DISK_MOVE_REQUESTED] = true, [COMMAND_DISK_RESIZED] = true,
        [COMMAND_SNAPSHOT_RESTORED] = true,   [COMMAND_DISK_ACCEPTED] = true,
        [COMMAND_POLICY_CHANGED] = true,      [COMMAND_VM_BACKUP_SCHEDULED] = true,
    };
    const bool needs_handover = kind == COMMAND_RESTART_AUTHORIZED || kind == COMMAND_VM_ALLOWED ||
                                kind == COMMAND_VM_RESIZED || kind == COMMAND_HEALTH_PROFILED;

    if (vm->rekey.phase == REKEY_NONE) {
        return REFUSAL_NONE;
    }
    if (kind == COMMAND_VM_DELETED && is_successor(vm)) {
        return check_ended(registry, vm);
    }
    if (waits_for_end[kind] || (needs_handover && vm->rekey.phase != REKEY_NEW_ACTIVE) ||
        (kind == COMMAND_VM_LABELED && !is_successor(vm)) ||
        (kind == COMMAND_VM_DELETED && peer_of(registry, vm))) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its rekey is unfinished: an administrator continues it with `vm "
                            "rekey`, or goes back with `vm rekey --cancel`");
    }
    return REFUSAL_NONE;
}

enum refusal_code rekey_check_authority(struct registry *registry, const struct vm *vm)
{
    return vm && vm->rekey.phase == REKEY_OLD_REPLACED
               ? disks_check_owner(registry, peer_of(registry, vm), registry->command)
               : REFUSAL_NONE;
}

const struct vm *rekey_own_predecessor(const struct registry *registry,
                                       const struct command *launch)
{
    const struct digest *id = &launch->launch_authorized.predecessor;
    const struct vm *old = digest_is_zero(id) ? NULL : registry_vm(registry, id);

    return old && digest_equal(&old->customer, &launch->launch_authorized.customer) ? old : NULL;
}

static bool is_copy_of(const struct command *launch, const struct vm *old)
{
    const struct guest_launch *guest = &launch->launch_authorized.guest;
    bool is_same = launch->launch_authorized.stays_stopped && guest->traits.disk_lasts &&
                   strcmp(launch->launch_authorized.name.text, old->name.text) == 0 &&
                   launch->launch_authorized.disk_count == vm_data_disk_count(old) &&
                   guest->network_count == old->guest.card_count;

    for (unsigned i = 0; is_same && i < guest->network_count; i++) {
        is_same = strcmp(guest->networks[i].text, old->guest.cards[i].network.text) == 0;
    }
    return is_same;
}

/* Sharing a VM does not open the first owner's reserved networks to the other owners. */
static enum status check_networks(const struct registry *registry, const struct vm *old,
                                  const struct digest *customer, struct refusal *ret_refusal)
{
    for (unsigned i = 0; i < old->guest.card_count; i++) {
        const char *name = old->guest.cards[i].network.text;

        if (!network_is_for(registry_network(registry, name), customer)) {
            return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED,
                          "its network %s is reserved for another customer", name);
        }
    }
    return STATUS_OK;
}

enum status rekey_check_launch(const struct registry *registry, const struct command *launch,
                               struct refusal *ret_refusal)
{
    const struct digest *customer = &launch->launch_authorized.customer;
    const struct vm *old = registry_vm(registry, &launch->launch_authorized.predecessor);

    if (!old || !vm_is_owned_by(old, customer)) {
        return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "only an administrator rekeys a VM");
    }
    if (old->rekey.phase != REKEY_OLD_FROZEN || peer_of(registry, old) ||
        old->state != VM_STOPPED ||
        old->generation != launch->launch_authorized.exported_generation) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "its rekey was cancelled or begun again since the export");
    }
    if (!is_copy_of(launch, old)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "the successor is not a stopped copy of the VM");
    }
    if ((launch_policy_needs_closed_hosts(&old->policy) &&
         !launch_policy_needs_closed_hosts(&launch->launch_authorized.policy)) ||
        (old->policy.dedicated && !launch->launch_authorized.policy.dedicated) ||
        (old->disk.is_strict && !launch->launch_authorized.is_strict)) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED, "the successor would be less protected");
    }
    return check_networks(registry, old, customer, ret_refusal);
}

void rekey_launch(struct registry *registry, struct vm *vm, const struct command *launch)
{
    struct vm *old;

    vm->rekey.peer = launch->launch_authorized.predecessor;
    old = peer_of(registry, vm);
    if (old) {
        vm->rekey.phase = REKEY_NEW_WAITING;
        old->rekey.peer = vm->id;
        digest_touch_vm(registry, old);
    }
}

void rekey_forget(struct registry *registry, struct vm *vm)
{
    struct vm *old = is_successor(vm) ? peer_of(registry, vm) : NULL;

    if (old) {
        if (vm->rekey.phase == REKEY_NEW_ACTIVE) {
            cards_pass(registry, vm, old);
        }
        old->rekey =
            (struct vm_rekey){.phase = REKEY_OLD_FROZEN, .was_running = old->rekey.was_running};
        digest_touch_vm(registry, old);
    }
    vm->rekey = (struct vm_rekey){0};
    bytes_free(&vm->origin);
}

bool rekeys_are_consistent(const struct registry *registry)
{
    static const uint32_t peer_phases[] = {[REKEY_OLD_FROZEN] = REKEY_NEW_WAITING,
                                           [REKEY_NEW_WAITING] = REKEY_OLD_FROZEN,
                                           [REKEY_OLD_REPLACED] = REKEY_NEW_ACTIVE,
                                           [REKEY_NEW_ACTIVE] = REKEY_OLD_REPLACED};
    const struct vm *vm;
    size_t cursor = 0;

    while ((vm = registry_vm_next(registry, &cursor))) {
        const uint32_t phase = vm->rekey.phase;
        const struct vm *peer = peer_of(registry, vm);
        const bool is_linked = peer && peer->rekey.phase == peer_phases[phase] &&
                               digest_equal(&peer->rekey.peer, &vm->id);
        const bool is_alone = phase == REKEY_OLD_FROZEN && digest_is_zero(&vm->rekey.peer);
        const bool may_have_cards = phase == REKEY_OLD_FROZEN || phase == REKEY_NEW_ACTIVE;

        if (phase != REKEY_NONE && (vm->state == VM_DELETED || !(is_linked || is_alone) ||
                                    (vm->guest.card_count > 0 && !may_have_cards))) {
            return false;
        }
    }
    return true;
}

/* --- the steps --- */

/* The audit log, the events and a recovery see ordinary deletions by the same user. */
static void delete_with_disks(struct registry *registry, struct vm *vm)
{
    const struct command *cause = registry->command;
    /* A recovery may have forgotten that this successor has the only current disks. */
    const bool keeps_files = cause->vm.keeps_files || is_successor(vm);
    struct command effect = *cause;

    registry->command = &effect;
    effect.kind = COMMAND_DISK_REMOVED;
    while (vm_data_disk_count(vm) > 0) {
        struct disk *disk = vm->disks[1];

        second_disk_detach_as_effect(registry, disk, "");
        second_disk_delete(registry, disk, keeps_files);
    }
    effect.kind = COMMAND_VM_DELETED;
    vm_bury(registry, vm, keeps_files);
    registry->command = cause;
}

/* The export must get what the guest would see at its next start. */
static enum refusal_code check_disks(struct registry *registry, const struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        TRY_VERDICT(disk_check_owner(registry, vm->disks[i], registry->command));
        if (vm->disks[i]->snapshots.restore != 0 ||
            (vm_has_ended(vm) && snapshot_holding_tpm(vm->disks[i]))) {
            return state_refuse(registry, REFUSAL_WRONG_STATE,
                                "a restore is pending: start the VM first");
        }
    }
    return REFUSAL_NONE;
}

static enum refusal_code begin(struct registry *registry, struct vm *old, struct vm *successor)
{
    struct refusal refusal;

    if (old->rekey.phase == REKEY_OLD_REPLACED) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "its successor has taken over already");
    }
    if (suspension_is_saved(old) || old->suspension.phase == SUSPENSION_REQUESTED) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "it is suspended: resume it, or discard its memory with `vm stop`");
    }
    if (old->forgotten_policy_number != 0) {
        return state_refuse(registry, REFUSAL_POLICY_OUTDATED, "a recovery has forgotten it");
    }
    if (check_networks(registry, old, &registry->command->actor, &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    TRY_VERDICT(rollback_check_start(registry, old));
    TRY_VERDICT(check_disks(registry, old));
    if (successor) {
        delete_with_disks(registry, successor);
    }
    if (old->rekey.phase == REKEY_NONE) {
        old->rekey.phase = REKEY_OLD_FROZEN;
        old->rekey.was_running =
            old->lost_with_node ||
            (old->state == VM_RUNNING && !old->stop_requested && !vm_runs_rescue(old));
    }
    struct command stop = *registry->command;

    /* The successor gets only what reaches the disk. */
    stop.vm.waits_for_disk = true;
    return vm_request_stop(registry, &stop);
}

static enum refusal_code hand_over(struct registry *registry, struct vm *old, struct vm *successor)
{
    const struct owner_table owners = disk_owner_table(&old->disk);

    for (unsigned i = 0; i < successor->disk_count; i++) {
        const struct owner_table new_owners = disk_owner_table(successor->disks[i]);

        if (!owner_table_same_roles(&owners, &new_owners)) {
            return state_refuse(registry, REFUSAL_WRONG_STATE, "its owners have changed meanwhile");
        }
    }
    TRY_VERDICT(check_ended(registry, old));
    cards_pass(registry, old, successor);
    old->rekey.phase = REKEY_OLD_REPLACED;
    successor->rekey.phase = REKEY_NEW_ACTIVE;
    digest_touch_vm(registry, old);
    vm_note_aside(registry, successor);
    audit_digest(registry, "predecessor", &old->id);
    guest_audit(registry, successor);
    return REFUSAL_NONE;
}

static enum refusal_code finish(struct registry *registry, struct vm *old, struct vm *successor)
{
    /* A node reports a launch only after it has verified the images and opened all disks. */
    if (digest_is_zero(&successor->measurement)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "its successor has not run yet");
    }
    TRY_VERDICT(check_disks(registry, old));
    TRY_VERDICT(check_ended(registry, old));
    TRY_VERDICT(backup_places_inherit(registry, successor, old, registry->command->vm.heritage));
    if (successor->disk.owners.table.size > 0 && successor->disk.owners.former.size == 0) {
        successor->disk.owners.former = state_copy(bytes_view(&old->disk.owners.former));
    }
    delete_with_disks(registry, old);
    successor->rekey = (struct vm_rekey){0};
    successor->origin = state_copy(registry->command->vm.origin);
    vm_note_aside(registry, successor);
    return REFUSAL_NONE;
}

static enum refusal_code cancel(struct registry *registry, struct vm *old, struct vm *successor)
{
    if (successor) {
        TRY_VERDICT(check_ended(registry, successor));
        delete_with_disks(registry, successor);
    }
    old->rekey = (struct vm_rekey){0};
    vm_note_aside(registry, old);
    return REFUSAL_NONE;
}

static enum refusal_code step_apply(struct registry *registry, enum rekey_step step, struct vm *old,
                                    struct vm *successor)
{
    const uint32_t phase = old->rekey.phase;

    /* Only a recovery can have forgotten the handover to a successor that has run. */
    if (step == REKEY_BEGIN && phase == REKEY_OLD_FROZEN && successor &&
        (!vm_has_ended(successor) || successor->disk.state.sequence != 0)) {
        return hand_over(registry, old, successor);
    }
    if (step == REKEY_BEGIN && !is_successor(old)) {
        return begin(registry, old, successor);
    }
    if (step == REKEY_HAND_OVER && phase == REKEY_OLD_FROZEN && successor) {
        return hand_over(registry, old, successor);
    }
    if (step == REKEY_FINISH && phase == REKEY_OLD_REPLACED) {
        return finish(registry, old, successor);
    }
    if (step == REKEY_CANCEL && (phase == REKEY_OLD_FROZEN || phase == REKEY_OLD_REPLACED)) {
        return cancel(registry, old, successor);
    }
    return state_refuse(registry, REFUSAL_WRONG_STATE, "its rekey is at another step");
}

enum refusal_code rekey_apply(struct registry *registry, const struct command *command)
{
    static const char *const details[] = {[REKEY_BEGIN] = "begun",
                                          [REKEY_HAND_OVER] = "handed over",
                                          [REKEY_FINISH] = "finished",
                                          [REKEY_CANCEL] = "cancelled"};
    struct vm *old = vm_of_command(registry, command), *successor = peer_of(registry, old);

    TRY_VERDICT(disks_check_owner(registry, old, command));
    if (!digest_equal(&command->vm.successor, &old->rekey.peer)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "another rekey has overtaken this one");
    }
    TRY_VERDICT(rekey_check_authority(registry, old));
    if (successor && recovery_doubts(registry, successor)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "the coordinator was recovered, and still looks for its successor");
    }
    TRY_VERDICT(step_apply(registry, command->vm.rekey_step, old, successor));
    audit_text(registry, "detail", details[command->vm.rekey_step]);
    return REFUSAL_NONE;
}

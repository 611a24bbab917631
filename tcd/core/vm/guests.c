#include "tcd/core/vm/guests.h"

#include "lib/base/arithmetic.h"
#include "lib/protocol/vm/guest_machine.h"
#include "tcd/core/audit.h"
#include "tcd/core/net/networks.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/ownership.h"
#include "tcd/core/tenant/team_documents.h"
#include "tcd/core/vm/vms.h"

#include <stdlib.h>
#include <string.h>

/* On top of a grant's longest life: for clocks that differ, and for the launcher to act. */
enum { UNSEEN_MARGIN_S = 600 };

bool vm_has_setup(const struct vm *vm)
{
    return guest_format_has(vm->guest_version, FEATURE_SETUP);
}

void guest_set_allow(struct vm_guest *guest, const struct firewall_text *allow)
{
    free(guest->allow);
    guest->allow = strdup(allow->text);
    ASSERT(guest->allow);
}

void guest_launch(struct registry *registry, struct vm *vm, const struct guest_launch *launch)
{
    vm->guest_version = guest_launch_version(launch);
    if (vm_has_setup(vm)) {
        vm->guest.traits = launch->traits;
        guest_set_allow(&vm->guest, &launch->allow);
    }
    /* A successor gets the NICs of the VM that it replaces. */
    if (vm_has_setup(vm) && vm->rekey.phase == REKEY_NONE) {
        cards_give_out(registry, launch, &vm->guest);
    }
}

/* Who had which address when: that is asked long after the VM is gone. */
void guest_audit(struct registry *registry, const struct vm *vm)
{
    if (!digest_is_zero(&vm->guest.traits.second_key)) {
        audit_digest(registry, "second-key", &vm->guest.traits.second_key);
    }
    if (vm_has_share(vm)) {
        audit_digest(registry, "share-service", &vm->guest.traits.share_service);
    }
    for (unsigned i = 0; i < vm->guest.card_count; i++) {
        const struct vm_card *card = &vm->guest.cards[i];

        audit_text(registry, "network", card->network.text);
        audit_text(registry, "mac", mac_show(card->mac).text);
        for (unsigned family = 0; family < FAMILY_COUNT; family++) {
            if (card->addresses[family].size > 0) {
                audit_text(registry, "address", ip_address_show(&card->addresses[family]).text);
            }
        }
    }
}

void guest_request_stop(struct vm *vm, uint64_t grace_ms, bool waits_for_disk)
{
    if (vm_has_setup(vm) && !vm->stop_requested) {
        vm->guest.stop_grace_ms = grace_ms;
        vm->guest.waits_for_disk = waits_for_disk;
    } else if (vm_has_setup(vm)) {
        vm->guest.stop_grace_ms = min_u64(vm->guest.stop_grace_ms, grace_ms);
        vm->guest.waits_for_disk &= waits_for_disk;
    }
    vm->guest.reboot_requested = false;
}

void guest_follow_state(struct vm *vm)
{
    if (vm_has_ended(vm)) {
        vm->guest.stop_grace_ms = 0;
        vm->guest.reboot_requested = false;
    }
    if (vm->state != VM_STOPPED && vm->state != VM_LOST) {
        bytes_free(&vm->guest.last_words);
    }
}

void guest_stopped(struct registry *registry, struct vm *vm, const struct node *node,
                   const struct command *command)
{
    const struct view words = command->vm.last_words;

    if (!vm_has_setup(vm)) {
        return;
    }
    /* An agent that never held it has given it up: it came back without its launcher, which may
     * run the VM on for as long as the last grant lasts. */
    if (command->vm.cause == STOP_FAILED && node->registration.id != vm->owner.registration) {
        const uint64_t grant_s = node->registration.lease_s + vm->policy.after_ms / 1000;

        vm->guest.cards_held_until_s =
            registry_now(registry).steady_s + grant_s * 21 / 20 + UNSEEN_MARGIN_S;
    }
    if (words.size > 0 && account_has_room_for_last_words(registry, vm, words.size)) {
        account_remove(registry, vm);
        vm->guest.last_words = state_copy(words);
        account_add(registry, vm);
    }
}

void guest_doubt(const struct registry *registry, struct vm *vm)
{
    vm->guest.reboot_requested = false;
    /* A new number makes the node replace its rules, although those may be the later ones. */
    if (vm_has_setup(vm) && registry->level < LEVEL_LOST_HISTORY) {
        vm->guest.allow_number = state_number_after(registry, vm->guest.allow_number);
    }
}

/* --- commands --- */

static enum refusal_code refuse_first_version(struct registry *registry, const char *lack)
{
    return state_refuse(registry, REFUSAL_WRONG_STATE,
                        "it was launched by or on an earlier release, and %s: launch it anew",
                        lack);
}

enum refusal_code guest_request_reboot(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    if (!vm_has_setup(vm)) {
        return refuse_first_version(registry, "a reboot would end it");
    }
    if (vm->stop_requested) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it is to be stopped");
    }
    ownership_note_action(registry, vm, ACTION_REBOOT);
    vm->guest.reboot_requested = true;
    vm->guest.reboot_number = state_dated_number_after(registry, vm->guest.reboot_number);
    vm->guest.reboot_grace_ms = command->vm.grace_ms;
    vm->guest.waits_for_disk = command->vm.waits_for_disk;
    vm_note_aside(registry, vm);
    return REFUSAL_NONE;
}

enum refusal_code guest_rebooted(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    TRY_VERDICT(vm_check_owner(registry, vm, command));
    if (!vm->guest.reboot_requested || command->vm.reboot_number != vm->guest.reboot_number) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "that reboot is not waited for");
    }
    vm->guest.reboot_requested = false;
    vm->guest.rebooted_at_s = registry_now(registry).date_s;
    /* Like a start, this makes the reason for a failed migration a thing of the past. */
    if (registry_level(registry) >= LEVEL_FRESH_REBOOTS && vm->state == VM_RUNNING &&
        vm->last_migration != 0 && !vm->last_migration_done) {
        vm_explain(vm, "");
    }
    vm_note_aside(registry, vm);
    return REFUSAL_NONE;
}

enum refusal_code guest_allow(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    if (!vm_has_setup(vm)) {
        return refuse_first_version(registry, "has no network card");
    }
    if (!digest_is_zero(&command->vm.team)) {
        TRY_VERDICT(
            team_document_check_version(registry, &command->vm.team, &command->vm.team_version));
    }
    guest_set_allow(&vm->guest, &command->vm.allow);
    if (registry_level(registry) >= LEVEL_FORGOTTEN_RUNS) {
        vm->recall.is_firewall_partial = false;
    }
    vm->guest.allow_number = state_dated_number_after(registry, vm->guest.allow_number);
    vm_note_aside(registry, vm);
    audit_text(registry, "allow", vm->guest.allow);
    if (registry->level >= LEVEL_LOST_HISTORY) {
        audit_number(registry, "allow-number", vm->guest.allow_number);
    }
    return REFUSAL_NONE;
}

/* Quota and room are the next start's to check: a VM that is stopped takes neither. */
enum refusal_code guest_resize(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const uint32_t vcpu_count = command->vm.vcpu_count ? command->vm.vcpu_count : vm->vcpu_count;
    const uint64_t memory_size =
        command->vm.memory_size ? command->vm.memory_size : vm->memory_size;

    if (!vm_has_setup(vm)) {
        return refuse_first_version(registry, "keeps the CPUs and memory of its image");
    }
    if (!guest_size_is_served(vcpu_count, memory_size)) {
        return state_refuse(registry, REFUSAL_MALFORMED,
                            "a VM has up to %d CPUs, and from %d to %d whole MiB", GUEST_VCPUS_MAX,
                            GUEST_MEMORY_MIB_MIN, GUEST_MEMORY_MIB_MAX);
    }
    vm_set_size(registry, vm, vcpu_count, memory_size);
    vm_note_aside(registry, vm);
    audit_number(registry, "vcpus", vcpu_count);
    audit_number(registry, "memory", memory_size);
    return REFUSAL_NONE;
}

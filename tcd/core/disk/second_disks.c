#include "tcd/core/disk/second_disks.h"

#include "lib/protocol/vm/guest_machine.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/in_place.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/index.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/tenant/ownership.h"
#include "tcd/core/tenant/quotas.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/core/vm/vms.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

bool second_disk_awaits(const struct disk *disk, uint64_t generation)
{
    return disk_is_being_attached(disk) && disk->vm->state == VM_RUNNING &&
           disk_generation(disk) == generation;
}

enum refusal_code second_disk_refuse_meanwhile(struct registry *registry, const struct disk *disk)
{
    return state_refuse(registry, REFUSAL_WRONG_STATE,
                        "the disk %s is being attached: wait for that, or detach it",
                        disk->name.text);
}

/* --- attaching --- */

static enum refusal_code check_vm_state(struct registry *registry, const struct vm *vm)
{
    if (vm->state == VM_STOPPED) {
        /* A disk that comes now would have no spare to go back to with the others. */
        return vm->disk.spare == 0
                   ? REFUSAL_NONE
                   : state_refuse(registry, REFUSAL_WRONG_STATE,
                                  "it has not run since its last migration: start it first");
    }
    if (vm->state != VM_RUNNING || vm->stop_requested) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the VM is %s: %s",
                            vm->stop_requested ? "stopping" : vm_state_name(vm->state),
                            vm->state == VM_LOST ? "stop or start it first"
                                                 : "wait until it runs or is stopped");
    }
    if (!guest_platform_plugs_disks(&vm->guest.traits.platform)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its board, q35, takes no disk while it runs: stop it first");
    }
    return REFUSAL_NONE;
}

/* One that is stopped on a shared folder starts wherever a node takes it. */
static bool is_bound_to_node(const struct vm *vm)
{
    return vm->state == VM_RUNNING || vm_disk_is_local(vm);
}

static enum refusal_code check_vm(struct registry *registry, const struct vm *vm,
                                  const struct command *command)
{
    TRY_VERDICT(disks_check_owner(registry, vm, command));
    TRY_VERDICT(check_vm_state(registry, vm));
    if (vm->disk_count == DISK_SLOT_COUNT) {
        return state_refuse(registry, REFUSAL_LIMIT, "a VM has %d second disks at most: detach one",
                            SECOND_DISK_COUNT_MAX);
    }
    if (is_bound_to_node(vm) &&
        !node_has(node_find(registry, vm->owner.node), CAPABILITY_DATA_DISKS)) {
        return state_refuse(registry, REFUSAL_NO_PLACEMENT,
                            "its node is of a release without second disks");
    }
    return REFUSAL_NONE;
}

/* A copy that a recovery has lost track of has other disks than the VM from now on: none goes on,
 * wherever one may turn up. */
static void give_up_search(struct vm *vm)
{
    vm->missed_generation = 0;
}

static enum disk_hosts hosts_of(const struct vm *vm)
{
    return launch_policy_needs_closed_hosts(&vm->policy) ? DISK_HOSTS_CLOSED : DISK_HOSTS_ANY;
}

bool vm_keys_are_strict(const struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        if (!vm->disks[i]->is_strict) {
            return false;
        }
    }
    return vm->disk.is_strict;
}

bool second_disk_may_count_for(const struct registry *registry, const struct disk *disk,
                               const struct vm *vm)
{
    /* Without a list, a disk's owners follow from its first owner, and would change with it. */
    return digest_equal(&disk->customer, &vm->customer) ||
           (registry_level(registry) >= LEVEL_TEAM_DOCUMENTS && disk->owners.table.size > 0 &&
            !registry_second_disk_by_name(registry, &vm->customer, disk->name.text));
}

static void attach_in_slot(struct registry *registry, struct disk *disk, struct vm *vm,
                           uint32_t slot, struct view key_box)
{
    if (!digest_equal(&disk->customer, &vm->customer)) {
        disk_uncount(registry, disk);
        disk->customer = vm->customer;
        disk_count(registry, disk);
    }
    disk->slot = slot;
    disk->destination = 0;
    second_disks_enlist(vm, disk);
    give_up_search(vm);
    disk->vm_id = vm->id;
    disk->may_have_discards |= guest_format_has(vm->guest_version, FEATURE_DISCARD);
    disk->hosts = hosts_of(vm);
    rollback_mark_attached(vm, disk);
    disk->is_strict = disk->is_strict && vm->disk.is_strict;
    disk->key_box = state_copy(key_box);
    disk->changed_at_s = registry_now(registry).date_s;
    state_text(disk->detail, sizeof disk->detail, "");
    state_text(disk->last_vm_name, sizeof disk->last_vm_name, "");
    disk->vm = vm;
    disk->is_opening = vm->state != VM_STOPPED;
    disk_decide(registry, disk);
}

static void attach(struct registry *registry, struct disk *disk, struct vm *vm, struct view key_box)
{
    uint32_t slot = 1;

    while (second_disks_have_slot(vm, slot)) {
        slot++;
    }
    attach_in_slot(registry, disk, vm, slot, key_box);
}

/* --- making --- */

/* `earlier`: so many others are made before it by the same command. */
static enum status check_record(const struct registry *registry, const struct digest *customer,
                                const struct new_disk *disk, unsigned earlier,
                                struct refusal *ret_refusal)
{
    /* The id names the folder of its files. */
    if (registry_disk(registry, &disk->id)) {
        return refuse(ret_refusal, REFUSAL_ALREADY_EXISTS, "a VM or a disk has that id");
    }
    if (registry->second_disks.count + earlier >= CORE_SECOND_DISK_COUNT_MAX ||
        registry_account(registry, customer).second_disk_count + earlier >=
            CUSTOMER_SECOND_DISK_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_LIMIT,
                      "the coordinator keeps %d second disks for a customer and %d in all",
                      CUSTOMER_SECOND_DISK_COUNT_MAX, CORE_SECOND_DISK_COUNT_MAX);
    }
    return account_check_tombstones(registry, customer, TOMBSTONE_DISK, ret_refusal);
}

static struct disk *make(struct registry *registry, struct vm *vm, const struct new_disk *wanted)
{
    struct disk *disk = state_alloc(1, sizeof *disk);

    *disk = (struct disk){
        .id = wanted->id,
        .is_data = true,
        .customer = vm->customer,
        .name = wanted->name,
        .second_key = vm->disk.second_key,
        .size = wanted->size,
        .is_strict = vm->disk.is_strict,
        .node = vm->disk.node,
        .deed = state_copy(wanted->deed),
        .origin = state_copy(wanted->origin),
        .owners = disk_owners_of(wanted->owner_list),
    };
    memcpy(disk->storage, vm->disk.storage, sizeof disk->storage);
    rollback_mark_new(registry, disk);
    second_disk_insert(registry, disk);
    attach(registry, disk, vm, wanted->key_box);
    return disk;
}

static void audit_making(struct registry *registry, const struct disk *disk)
{
    audit_digest(registry, "customer", &disk->customer);
    audit_number(registry, "disk-size", disk->size);
    owners_audit(registry, disk);
}

static enum refusal_code check_new(struct registry *registry, const struct vm *vm,
                                   const struct new_disk *disk)
{
    const char *name = disk->name.text;
    struct refusal refusal;

    /* Without a list, the disk would have the owners of the VM's launch. */
    if ((disk->owner_list.size > 0) != (vm->disk.owners.table.size > 0)) {
        return state_refuse(registry, REFUSAL_STALE_VERSION, "the VM's owners have changed");
    }
    if (account_check_owner_list(registry, &(struct disk){.customer = vm->customer},
                                 disk->owner_list.size, &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    TRY_VERDICT(disk_check_size(registry, disk->size));
    if (registry_second_disk_by_name(registry, &vm->customer, name) ||
        second_disks_have_name(vm, name)) {
        return state_refuse(registry, REFUSAL_ALREADY_EXISTS,
                            "the customer has a disk named %s: attach it, or give another name",
                            name);
    }
    if (check_record(registry, &vm->customer, disk, 0, &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    return disk_check_space(registry, vm, disk->size);
}

enum refusal_code second_disk_add(struct registry *registry, const struct command *command)
{
    const struct new_disk wanted = {.id = command->vm.disk_id,
                                    .name = command->vm.disk_name,
                                    .size = command->vm.disk_size,
                                    .deed = command->vm.deed,
                                    .owner_list = command->vm.owner_list,
                                    .key_box = command->vm.key_box};
    struct vm *vm = vm_of_command(registry, command);
    const struct disk *disk;

    TRY_VERDICT(check_vm(registry, vm, command));
    TRY_VERDICT(check_new(registry, vm, &wanted));
    disk = make(registry, vm, &wanted);
    disk_note_aside(registry, disk);
    audit_making(registry, disk);
    return REFUSAL_NONE;
}

uint64_t launch_disk_size(const struct command *launch)
{
    uint64_t size = launch->launch_authorized.guest.traits.disk_size;

    for (unsigned i = 0; i < launch->launch_authorized.disk_count; i++) {
        size += launch->launch_authorized.disks[i].size;
    }
    return size;
}

enum status second_disks_check_launch(const struct registry *registry, const struct command *launch,
                                      struct refusal *ret_refusal)
{
    const struct new_disk *disks = launch->launch_authorized.disks;

    for (unsigned i = 0; i < launch->launch_authorized.disk_count; i++) {
        bool is_new = !digest_equal(&disks[i].id, &launch->launch_authorized.vm);

        for (unsigned k = 0; k < i; k++) {
            is_new &= !digest_equal(&disks[k].id, &disks[i].id) &&
                      strcmp(disks[k].name.text, disks[i].name.text) != 0;
        }
        if (!is_new) {
            return refuse(ret_refusal, REFUSAL_ALREADY_EXISTS,
                          "the disk %s has the name or the id of another of the VM",
                          disks[i].name.text);
        }
        TRY(check_record(registry, &launch->launch_authorized.customer, &disks[i], i, ret_refusal));
    }
    return STATUS_OK;
}

void second_disks_launch(struct registry *registry, struct vm *vm, const struct command *launch)
{
    for (unsigned i = 0; i < launch->launch_authorized.disk_count; i++) {
        const struct disk *disk = make(registry, vm, &launch->launch_authorized.disks[i]);

        audit_begin_effect(registry, command_kind_name(COMMAND_DISK_ADDED));
        vm_audit(registry, vm);
        disk_audit_id(registry, disk);
        audit_making(registry, disk);
    }
}

/* --- attaching one that was detached --- */

/* An operator may remove what former customers have left, which would take its space for ever. */
static enum refusal_code check_right(struct registry *registry, const struct disk *disk,
                                     const struct command *command)
{
    struct refusal refusal;

    if (command->kind != COMMAND_DISK_REMOVED || digest_is_zero(&command->actor) ||
        registry_user_by_key(registry, &command->actor)->role != USER_OPERATOR) {
        return disk_check_owner(registry, disk, command);
    }
    if (registry_level(registry) < LEVEL_OWNER_RIGHTS) {
        return registry_user_by_key(registry, &disk->customer)
                   ? disk_check_owner(registry, disk, command)
                   : REFUSAL_NONE;
    }
    return ownership_check_deletion(registry, &command->actor, disk_owner_table(disk), &refusal) ==
                   STATUS_OK
               ? REFUSAL_NONE
               : state_refuse_as(registry, &refusal);
}

/* The command names one that is there, is the actor's, and is detached. */
static enum refusal_code check_detached(struct registry *registry, const struct disk *disk,
                                        const struct command *command)
{
    if (!disk || disk_is_deleted(disk)) {
        return state_refuse(registry, REFUSAL_NOT_FOUND, "no such disk");
    }
    TRY_VERDICT(check_right(registry, disk, command));
    if (disk->vm) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "the disk %s is attached to %s: detach it first", disk->name.text,
                            disk->vm->name.text);
    }
    return REFUSAL_NONE;
}

/* A disk that begins to count for the VM's first owner has to fit into that account. */
static enum status check_transfer(const struct registry *registry, const struct disk *disk,
                                  const struct vm *vm, struct refusal *ret_refusal)
{
    if (digest_equal(&disk->customer, &vm->customer)) {
        return STATUS_OK;
    }
    if (registry_account(registry, &vm->customer).second_disk_count >=
        CUSTOMER_SECOND_DISK_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_LIMIT, "the VM's first owner has %d data disks",
                      CUSTOMER_SECOND_DISK_COUNT_MAX);
    }
    TRY(account_check_owner_list(registry, &(struct disk){.customer = vm->customer},
                                 disk->owners.list.size, ret_refusal));
    return quota_check_growth(registry, vm, disk_quota_size(disk), ret_refusal);
}

static enum refusal_code check_fit(struct registry *registry, const struct disk *disk,
                                   const struct vm *vm, bool may_move)
{
    struct refusal refusal;

    if (!second_disk_may_count_for(registry, disk, vm)) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED,
                            "the disk and the VM count for different customers");
    }
    if (check_transfer(registry, disk, vm, &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    if (!disks_lie_together(disk, &vm->disk) &&
        !(may_move && disk_is_local(disk) && vm_disk_is_local(vm))) {
        return state_refuse(registry, REFUSAL_NO_PLACEMENT,
                            "the disk %s lies %s, and the VM's first disk %s: attach it to a VM "
                            "whose disk lies in the same place",
                            disk->name.text,
                            disk_is_local(disk) ? "on a node" : "in a shared folder",
                            disk_is_local(disk) != vm_disk_is_local(vm) ? "does not"
                            : disk_is_local(disk)                       ? "on another"
                                                                        : "in another");
    }
    if (second_disks_have_name(vm, disk->name.text)) {
        return state_refuse(registry, REFUSAL_ALREADY_EXISTS,
                            "the VM has a disk named %s: detach that first", disk->name.text);
    }
    if (disk->origin.size > 0 && is_bound_to_node(vm) &&
        !node_has(node_find(registry, vm->owner.node), CAPABILITY_DATA_DISK_EXPORTS)) {
        return state_refuse(registry, REFUSAL_NO_PLACEMENT,
                            "its node is of a release without second disks in backups");
    }
    /* A disk keeps its key, so an ordinary node must see it neither before nor afterwards. */
    if (disk->hosts != hosts_of(vm)) {
        return state_refuse(registry, REFUSAL_NOT_CLOSED,
                            "a disk cannot pass between VMs with and without --needs-host-profile: "
                            "copy its data to a new disk");
    }
    if (disk->may_have_discards && is_bound_to_node(vm) &&
        !node_has(node_find(registry, vm->owner.node), CAPABILITY_READS_DISCARDS)) {
        return state_refuse(registry, REFUSAL_NO_PLACEMENT,
                            "the disk was used by a VM of format 3, and this VM's node cannot read "
                            "it until the operator upgrades the node");
    }
    if (registry_now(registry).steady_s < disk->held_until_s) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "a copy of its last VM that nobody sees may still write the disk: try "
                            "again in %" PRIu64 " s",
                            disk->held_until_s - registry_now(registry).steady_s);
    }
    if (disk->snapshots.restore != 0 && vm->state != VM_STOPPED) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "the disk is to become the snapshot %s at a start: stop the VM first",
                            snapshot_to_restore(disk)->name.text);
    }
    return REFUSAL_NONE;
}

enum refusal_code second_disk_check_attach(struct registry *registry, const struct command *command)
{
    const struct vm *vm = vm_of_command(registry, command);
    const struct disk *disk = registry_second_disk(registry, &command->vm.disk_id);

    TRY_VERDICT(check_detached(registry, disk, command));
    TRY_VERDICT(check_vm(registry, vm, command));
    ASSERT(disk);
    return check_fit(registry, disk, vm, command->kind == COMMAND_DISK_MOVE_REQUESTED);
}

enum refusal_code second_disk_attach(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct disk *disk = table_find(&registry->second_disks, &command->vm.disk_id);

    TRY_VERDICT(second_disk_check_attach(registry, command));
    ASSERT(disk);
    TRY_VERDICT(rollback_check_attach(registry, vm, disk));
    if (command->vm.accepts_rollback) {
        rollback_accept_disk(registry, disk);
    }
    attach(registry, disk, vm, command->vm.key_box);
    disk_note_aside(registry, disk);
    return REFUSAL_NONE;
}

/* --- detaching --- */

static void detach(struct registry *registry, struct disk *disk, const char *detail)
{
    struct vm *vm = disk->vm;

    ASSERT(vm);
    in_place_close(disk->vm, "a disk was detached");
    vm_backups_lose_disk(registry, disk);
    snapshot_give_up(registry, disk, "the disk was detached");
    if (vm_has_ended(vm) && vm->guest.cards_held_until_s > disk->held_until_s) {
        disk->held_until_s = vm->guest.cards_held_until_s;
    }
    second_disks_delist(vm, disk);
    give_up_search(vm);
    disk->vm_id = (struct digest){{0}};
    disk->slot = 0;
    bytes_free(&disk->key_box);
    disk->changed_at_s = registry_now(registry).date_s;
    state_text(disk->detail, sizeof disk->detail, detail);
    if (registry_level(registry) >= LEVEL_DISK_REUSE) {
        state_text(disk->last_vm_name, sizeof disk->last_vm_name, vm->name.text);
    }
    disk->vm = NULL;
    disk->is_opening = false;
    disk->detach_grace_ms = 0;
    disk->found = (struct disk_state){0};
    disk->spare = 0;
    digest_touch_second_disk(registry, disk);
}

void second_disk_detach_and_note(struct registry *registry, struct disk *disk, const char *detail)
{
    const struct vm *vm = disk->vm;

    detach(registry, disk, detail);
    vm_note_aside(registry, vm);
    disk_audit_id(registry, disk);
}

/* As a consequence of a command that is about something else. */
void second_disk_detach_as_effect(struct registry *registry, struct disk *disk, const char *detail)
{
    const struct vm *vm = disk->vm;

    detach(registry, disk, detail);
    audit_begin_effect(registry, command_kind_name(COMMAND_DISK_DETACHED));
    vm_audit(registry, vm);
    disk_audit_id(registry, disk);
    audit_text(registry, "detail", detail);
}

/* The files on the node that a disk has left may be its only ones, and only a VM goes back to them.
 * That is the owners' to decide, for as long as it is offered and the customer is a user. */
enum refusal_code second_disks_check_parting(struct registry *registry, const struct vm *vm)
{
    if (vm_data_disk_count(vm) > 0 && vm->disk.found.closed &&
        disk_spare_is_in_reach(registry, vm) && registry_user_by_key(registry, &vm->customer)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its second disks were not opened since they moved: start it first, or "
                            "go back to the copies that were left behind with `vm disk accept %s`",
                            vm->name.text);
    }
    return REFUSAL_NONE;
}

static enum refusal_code check_detach(struct registry *registry, const struct disk *disk)
{
    if (!disk->is_data) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "a VM's first disk stays with it");
    }
    /* Nothing was granted for it. */
    if (disk_is_being_attached(disk)) {
        return REFUSAL_NONE;
    }
    /* A copy of a VM that is only lost may come back, and go on. */
    if (disk->vm->state != VM_STOPPED) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the VM is %s: stop it first",
                            vm_state_name(disk->vm->state));
    }
    return snapshot_wanted(disk) ? snapshot_refuse_meanwhile(registry, disk)
                                 : second_disks_check_parting(registry, disk->vm);
}

enum refusal_code second_disk_detach(struct registry *registry, const struct command *command)
{
    struct disk *disk = disk_of_command(registry, command);

    TRY_VERDICT(disk_check_owners_word(registry, command));
    TRY_VERDICT(check_detach(registry, disk));
    second_disk_detach_and_note(registry, disk, "");
    return REFUSAL_NONE;
}

enum refusal_code second_disk_not_attached(struct registry *registry, const struct command *command)
{
    struct disk *disk = disk_of_command(registry, command);

    TRY_VERDICT(vm_check_owner(registry, vm_of_command(registry, command), command));
    if (!disk || !second_disk_awaits(disk, command->vm.disk_generation)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "no opening is waited for");
    }
    second_disk_detach_and_note(registry, disk, command->vm.detail);
    audit_text(registry, "detail", command->vm.detail);
    return REFUSAL_NONE;
}

void second_disks_outlive(struct registry *registry, struct vm *vm)
{
    char detail[CORE_DETAIL_LENGTH_MAX + 1];

    (void)snprintf(detail, sizeof detail, "its VM %s was deleted", vm->name.text);
    while (vm_data_disk_count(vm) > 0) {
        second_disk_detach_as_effect(registry, vm->disks[1], detail);
    }
}

void second_disks_give_up_attaching(struct registry *registry, struct vm *vm, const char *detail)
{
    for (unsigned i = vm->disk_count; i-- > 0;) {
        if (disk_is_being_attached(vm->disks[i])) {
            second_disk_detach_as_effect(registry, vm->disks[i], detail);
        }
    }
}

/* --- after a recovery --- */

bool second_disk_may_reappear(const struct registry *registry, const struct disk_label *label)
{
    struct refusal refusal;

    return label->deed.size > 0 && !digest_is_zero(&label->id) &&
           second_disk_name_is_valid(label->name.text) &&
           check_record(registry, &label->customer, &(struct new_disk){.id = label->id}, 0,
                        &refusal) == STATUS_OK;
}

/* The files exist, so neither the quota nor the node's space is asked. */
struct disk *second_disk_reappear(struct registry *registry, const struct disk_label *label,
                                  uint64_t node)
{
    struct disk *disk = state_alloc(1, sizeof *disk);

    *disk = (struct disk){
        .id = label->id,
        .is_data = true,
        .node = label->storage[0] ? 0 : node,
        .state = label->state,
        .hosts = label->needs_closed_hosts ? DISK_HOSTS_CLOSED : DISK_HOSTS_ANY,
        .customer = label->customer,
        .second_key = label->second_key,
        .deed = state_copy(label->deed),
        .origin = state_copy(label->origin),
        .owners = disk_owners_of(label->owner_list),
        .size = label->size,
        .changed_at_s = registry_now(registry).date_s,
        .shares_name =
            registry_second_disk_by_name(registry, &label->customer, label->name.text) != NULL,
    };
    state_text(disk->name.text, sizeof disk->name.text, label->name.text);
    state_text(disk->storage, sizeof disk->storage, label->storage);
    state_text(disk->detail, sizeof disk->detail,
               "it was found after the coordinator's recovery: `vm disk attach` gives it to a VM");
    disk_decide(registry, disk);
    second_disk_insert(registry, disk);
    return disk;
}

void second_disk_reattach(struct registry *registry, struct disk *disk, struct vm *vm,
                          const struct disk_attachment *attachment)
{
    if (disk->vm) {
        second_disk_detach_as_effect(registry, disk, "another VM was found with it");
    }
    attach_in_slot(registry, disk, vm, attachment->slot, VIEW_OF_ARRAY(attachment->key_box));
    audit_begin_effect(registry, command_kind_name(COMMAND_DISK_ATTACHED));
    vm_audit(registry, vm);
    disk_audit_id(registry, disk);
}

/* --- removing --- */

void second_disk_delete(struct registry *registry, struct disk *disk, bool keeps_files)
{
    disk_uncount(registry, disk);
    bytes_free(&disk->deed);
    bytes_free(&disk->origin);
    bytes_free(&disk->owners.list);
    snapshots_forget(disk);
    disk_count(registry, disk);
    disk->is_to_erase = true;
    disk->destination = 0;
    disk->keeps_files = keeps_files;
    disk->changed_at_s = registry_now(registry).date_s;
    state_text(disk->detail, sizeof disk->detail, "");
    disk_decide(registry, disk);
    disk_note_aside(registry, disk);
}

enum refusal_code second_disk_remove(struct registry *registry, const struct command *command)
{
    struct disk *disk = table_find(&registry->second_disks, &command->vm.disk_id);

    TRY_VERDICT(check_detached(registry, disk, command));
    ASSERT(disk);
    second_disk_delete(registry, disk, command->vm.keeps_files);
    return REFUSAL_NONE;
}

bool registry_second_disk_is_purgeable(const struct registry *registry, const struct disk *disk,
                                       uint64_t horizon_s)
{
    return disk_is_deleted(disk) && disk->changed_at_s <= horizon_s &&
           disk_owners_needed_until_s(disk, disk->changed_at_s) <= horizon_s &&
           !disk_awaits_erasure(registry, disk);
}

void second_disks_purge(struct registry *registry, uint64_t horizon_s)
{
    const struct disk *disk;
    size_t cursor = 0;

    while ((disk = table_next(&registry->second_disks, &cursor))) {
        if (registry_second_disk_is_purgeable(registry, disk, horizon_s)) {
            disk_uncount(registry, disk);
            (void)table_remove(&registry->disks, &disk->id);
            index_remove_disk(registry, disk);
            second_disk_free(table_remove(&registry->second_disks, &disk->id));
        }
    }
}

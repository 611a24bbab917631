#include "tcd/core/cluster/lost_history.h"

#include "lib/perimeter/era.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/cluster/rotation.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/health/health.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/tenant/users.h"
#include "tcd/core/vm/guests.h"
#include "tcd/core/vm/policy_changes.h"
#include "tcd/core/vm/vms.h"

#include <string.h>

/* --- the review --- */

uint64_t lost_history_unreviewed_s(const struct registry *registry, const struct digest *key_id)
{
    const struct user *user = registry_user_by_key(registry, key_id);

    return user && user->role != USER_AUDITOR ? user->unreviewed_s
                                              : registry->perimeter.unreviewed_s;
}

enum refusal_code lost_history_acknowledge(struct registry *registry, const struct command *command)
{
    struct user *user = table_find(&registry->users_by_key, &command->actor);

    if (!user) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED, "only a user can acknowledge it");
    }
    user->unreviewed_s = 0;
    digest_touch_user(registry, user);
    if (user->role == USER_OPERATOR && registry->perimeter.unreviewed_s != 0) {
        registry->perimeter.unreviewed_s = 0;
        digest_touch_perimeter(registry);
    }
    audit_begin(registry);
    audit_text(registry, "user", user->name.text);
    audit_number(registry, "era", registry->perimeter.lost.end_era);
    return REFUSAL_NONE;
}

static bool owns_anything(const struct registry *registry, const struct digest *key_id)
{
    const struct vm *vm;
    size_t cursor = 0;

    while ((vm = table_next(&registry->vms, &cursor))) {
        if (vm_is_owned_by(vm, key_id)) {
            return true;
        }
    }
    return registry_account(registry, key_id).second_disk_count > 0;
}

/* An operator must not be able to end an owner's notice by removing and adding that user. */
void lost_history_add_user(const struct registry *registry, struct user *user)
{
    const struct perimeter *perimeter = &registry->perimeter;

    user->decided = lost_history_now(registry);
    user->unreviewed_s = perimeter->unreviewed_s;
    if (user->unreviewed_s == 0 && perimeter->lost.end_era != 0 &&
        owns_anything(registry, &user->key_id)) {
        user->unreviewed_s = perimeter->lost.since_s;
    }
}

/* --- the subjects of facts --- */

static struct node *node_of(const struct registry *registry, const struct audit_fact *fact)
{
    struct core_name name;

    if (!digest_is_zero(&fact->id)) {
        return table_find(&registry->nodes_by_ek, &fact->id);
    }
    return state_name(fact->name, &name) ? table_find(&registry->nodes_by_name, &name) : NULL;
}

static enum fact_fate fate_by_order(uint64_t of_fact, uint64_t of_record)
{
    if (of_fact == of_record) {
        return FATE_IN_FORCE;
    }
    return of_fact > of_record ? FATE_NEW : FATE_OUTDATED;
}

/* These entries are facts too, because the next recovery may start from the same backup. */
static void entry_begin(struct registry *registry, const char *decision)
{
    audit_begin_effect(registry, command_kind_name(COMMAND_FACTS_RECALLED));
    audit_text(registry, "decision", decision);
}

/* --- manifests, users and nodes --- */

/* A forged version could be too high for any manifest to follow. */
static enum fact_fate manifest_fate(const struct perimeter *perimeter,
                                    const struct audit_fact *fact)
{
    if (fact->number <= perimeter->manifest_version) {
        return fate_by_order(fact->number, perimeter->manifest_version);
    }
    return fact->is_trusted && fact->number > perimeter->manifest_version_min ? FATE_NEW
                                                                              : FATE_MANUAL;
}

static void manifest_recall(struct registry *registry, const struct audit_fact *fact)
{
    registry->perimeter.manifest_version_min = fact->number;
    registry->perimeter.expired = true;
    digest_touch_perimeter(registry);
    entry_begin(registry, command_kind_name(COMMAND_MANIFEST_APPLIED));
    audit_number(registry, "version", fact->number);
}

static bool confirms_user(const struct audit_fact *fact, const struct user *user)
{
    return fact->kind == FACT_USER_ADDED && strcmp(fact->name, user_role_name(user->role)) == 0;
}

static enum fact_fate user_fate(const struct user *user, const struct audit_fact *fact)
{
    if (!user) {
        return fact->kind == FACT_USER_REMOVED ? FATE_IN_FORCE : FATE_MANUAL;
    }
    if (confirms_user(fact, user) && !fact->is_trusted) {
        return FATE_IN_FORCE;
    }
    return user->from_manifest ? FATE_OUTDATED : fate_by_order(fact->position, user->decided);
}

/* A key that was added with another role must have been removed before. */
static void user_recall(struct registry *registry, struct user *user, const struct audit_fact *fact)
{
    if (confirms_user(fact, user)) {
        user->decided = fact->position;
        digest_touch_user(registry, user);
        return;
    }
    audit_begin_effect(registry, command_kind_name(COMMAND_USER_REMOVED));
    audit_text(registry, "user", user->name.text);
    audit_digest(registry, "key", &user->key_id);
    user_drop(registry, user);
}

static enum fact_fate node_fate(const struct node *node, const struct audit_fact *fact)
{
    if (!node || (fact->kind == FACT_NODE_CORDONED && !fact->number && !fact->is_trusted) ||
        (fact->kind == FACT_NODE_ADMITTED && node->standing == NODE_REVOKED)) {
        return FATE_MANUAL;
    }
    if (fact->kind == FACT_NODE_ADMITTED && !fact->is_trusted) {
        return FATE_IN_FORCE;
    }
    return fate_by_order(fact->position, fact->kind == FACT_NODE_CORDONED ? node->cordon_decided
                                                                          : node->standing_decided);
}

static void node_recall(struct registry *registry, struct node *node, const struct audit_fact *fact)
{
    if (fact->kind == FACT_NODE_CORDONED) {
        node->cordon_decided = fact->position;
        node->cordoned = fact->number != 0;
        audit_begin_effect(registry, command_kind_name(COMMAND_NODE_CORDONED));
        audit_text(registry, "node", node->name.text);
        audit_text(registry, "cordoned", node->cordoned ? "yes" : "no");
    } else {
        node->standing_decided = fact->position;
    }
    if (fact->kind == FACT_NODE_REVOKED && node->standing != NODE_REVOKED) {
        node_revoke_for(registry, node, "it was revoked before the coordinator's recovery");
    }
    digest_touch_node(registry, node);
}

/* --- firewalls --- */

bool firewall_needs_record(const struct registry *registry, const struct vm *vm)
{
    return registry_level(registry) >= LEVEL_LOST_HISTORY && vm->guest.allow_number != 0 &&
           vm->state != VM_DELETED && !vm->recall.is_firewall_partial;
}

/* Any administrator's review counts. One who is no user, or was added after the recovery, may have
 * reviewed it before the operator removed them. */
static bool is_unreviewed(const struct registry *registry, const struct vm *vm)
{
    const struct owner_table table = disk_owner_table(&vm->disk);

    for (unsigned i = 0; i < table.count; i++) {
        const struct user *user = registry_user_by_key(registry, &table.owners[i].key_id);

        if (table.owners[i].role == OWNER_ADMIN &&
            (!user || user->unreviewed_s == 0 || user->decided >= lost_history_now(registry))) {
            return false;
        }
    }
    return true;
}

/* Rules of an era before the backup's were lost by an earlier recovery, which had its own review.
 */
static bool firewall_may_open(const struct registry *registry, const struct vm *vm,
                              const struct audit_fact *fact)
{
    return fact->is_trusted && fact->number > era_floor(registry->perimeter.lost.first_era) &&
           is_unreviewed(registry, vm);
}

/* Returns whether these are exactly the fact's rules. Rules that are unknown allow nothing. */
static bool firewall_after(const struct registry *registry, const struct vm *vm,
                           const struct audit_fact *fact, struct firewall_text *ret_text)
{
    struct firewall_text text = {""};
    struct firewall rules, known;

    if (fact->allow.size > 0 && fact->allow.size < sizeof text.text) {
        memcpy(text.text, fact->allow.data, fact->allow.size);
    }
    if (!text.text[0] || firewall_parse(text.text, &rules, NULL) != STATUS_OK ||
        firewall_parse(vm->guest.allow, &known, NULL) != STATUS_OK) {
        rules.rule_count = 0;
    } else if (!firewall_may_open(registry, vm, fact)) {
        rules = firewall_common(&rules, &known);
    }
    *ret_text = firewall_show(&rules);
    return strcmp(ret_text->text, text.text) == 0;
}

static enum fact_fate firewall_fate(const struct registry *registry, const struct vm *vm,
                                    const struct audit_fact *fact)
{
    const uint64_t end = era_floor(registry->perimeter.lost.end_era);
    struct firewall_text text;
    bool is_exact;

    if (fact->number >= end || vm->guest.allow_number >= end) {
        return FATE_OUTDATED;
    }
    if (fact->number != 0 &&
        (fact->number != vm->guest.allow_number || !vm->recall.is_firewall_partial)) {
        return fate_by_order(fact->number, vm->guest.allow_number);
    }
    is_exact = firewall_after(registry, vm, fact, &text);
    if (fact->number != 0) {
        return is_exact && fact->is_trusted ? FATE_NEW : FATE_MANUAL;
    }
    if (strcmp(text.text, vm->guest.allow) != 0) {
        return FATE_NEW;
    }
    return is_exact ? FATE_IN_FORCE : FATE_MANUAL;
}

/* The number stays in the lost era. A node that has the owner's rules of that number, or later
 * ones, therefore keeps them for as long as the VM runs there. A forged number can outdate the
 * owner's last rules, so the owner is asked to check any rules that are not verified. */
static void firewall_recall(struct registry *registry, struct vm *vm, const struct audit_fact *fact)
{
    struct firewall_text text;

    vm->recall.is_firewall_partial =
        !firewall_after(registry, vm, fact, &text) || !fact->is_trusted;
    guest_set_allow(&vm->guest, &text);
    vm->guest.allow_number = fact->number ?: vm->guest.allow_number + 1;
    entry_begin(registry, command_kind_name(COMMAND_VM_ALLOWED));
    audit_text(registry, "allow", vm->guest.allow);
    if (!vm->recall.is_firewall_partial) {
        audit_number(registry, "allow-number", fact->number);
    }
}

/* --- VMs --- */

static enum fact_fate vm_fate(const struct registry *registry, const struct vm *vm,
                              const struct audit_fact *fact)
{
    enum health_property property;

    if (vm && vm->state == VM_DELETED) {
        return FATE_OUTDATED;
    }
    if (fact->kind == FACT_VM_DELETED) {
        return vm ? fate_by_order(fact->position, vm->recall.deletion_decided) : FATE_IN_FORCE;
    }
    if (!vm || !vm_has_setup(vm) || (fact->kind == FACT_POLICY && !fact->is_trusted) ||
        (fact->kind == FACT_VM_RELEASED && health_holds(vm)) ||
        (fact->kind == FACT_VM_HELD && !health_property_by_name(fact->name, &property))) {
        return FATE_MANUAL;
    }
    if (fact->kind == FACT_VM_RELEASED && !fact->is_trusted) {
        return FATE_IN_FORCE;
    }
    if (fact->kind == FACT_POLICY) {
        return fact->position < vm->recall.policy_decided
                   ? FATE_OUTDATED
                   : fate_by_order(fact->number, vm_policy_number_max(vm));
    }
    return fact->kind == FACT_FIREWALL ? firewall_fate(registry, vm, fact)
                                       : fate_by_order(fact->position, vm->recall.hold_decided);
}

static void vm_recall(struct registry *registry, struct vm *vm, const struct audit_fact *fact)
{
    enum health_property property;

    if (fact->kind == FACT_FIREWALL) {
        firewall_recall(registry, vm, fact);
    } else if (fact->kind == FACT_POLICY) {
        vm->forgotten_policy_number = fact->number;
        entry_begin(registry, command_kind_name(COMMAND_POLICY_CHANGED));
        audit_number(registry, "policy-number", fact->number);
    } else if (fact->kind == FACT_VM_DELETED) {
        vm->recall.deletion_decided = fact->position;
        vm->recall.was_deleted = true;
        entry_begin(registry, command_kind_name(COMMAND_VM_DELETED));
    } else if (fact->kind == FACT_VM_HELD && health_property_by_name(fact->name, &property)) {
        /* An owner may have ended the hold after the export, so nothing is terminated. */
        vm->recall.hold_decided = fact->position;
        health_hold(vm, property);
        entry_begin(registry, command_kind_name(COMMAND_HEALTH_JUDGED));
        audit_text(registry, "property", fact->name);
        audit_text(registry, "response", "suspend");
    } else {
        vm->recall.hold_decided = fact->position;
        entry_begin(registry, command_kind_name(COMMAND_HEALTH_RESUMED));
    }
    vm_audit(registry, vm);
    digest_touch_vm(registry, vm);
}

/* --- owners --- */

static enum fact_fate owners_fate(const struct registry *registry, const struct audit_fact *fact)
{
    const struct disk *disk = registry_disk(registry, &fact->id);
    uint8_t room[OWNER_TABLE_SIZE_MAX];
    struct owner_table table;

    if (!disk || !fact->is_trusted || (!disk->is_data && !vm_has_setup(disk->vm)) ||
        !owner_table_of_hex(fact->allow, room, &table) ||
        !digest_equal(&table.subject, &disk->id)) {
        return FATE_MANUAL;
    }
    return disk_is_deleted(disk) ? FATE_OUTDATED
                                 : fate_by_order(table.number, disk_owner_table(disk).number);
}

static void table_recall(struct registry *registry, const struct audit_fact *fact)
{
    uint8_t room[OWNER_TABLE_SIZE_MAX];
    struct owner_table table;

    ASSERT(owner_table_of_hex(fact->allow, room, &table));
    entry_begin(registry, command_kind_name(COMMAND_OWNERS_CHANGED));
    owners_recall(registry, disk_find(registry, &fact->id), &table);
}

/* --- all facts --- */

static bool is_about_user(const struct audit_fact *fact)
{
    return fact->kind == FACT_USER_REMOVED || fact->kind == FACT_USER_ADDED;
}

static bool is_about_node(const struct audit_fact *fact)
{
    return fact->kind == FACT_NODE_REVOKED || fact->kind == FACT_NODE_ADMITTED ||
           fact->kind == FACT_NODE_CORDONED;
}

/* A lost seed may have leaked, and its key still vouches for facts after the next rotation. */
static bool is_about_later_vm(const struct registry *registry, const struct audit_fact *fact)
{
    const struct perimeter *perimeter = &registry->perimeter;
    const struct vm *vm = registry_vm(registry, &fact->id);

    return vm && perimeter->lost.epoch < perimeter->lost_epoch &&
           registry_vm_epoch(registry, vm) > perimeter->lost_epoch;
}

enum fact_fate lost_history_fate(const struct registry *registry, const struct audit_fact *fact)
{
    if (era_of(fact->position) >= registry->perimeter.lost.end_era ||
        is_about_later_vm(registry, fact)) {
        return FATE_OUTDATED;
    }
    if (fact->kind == FACT_MANUAL) {
        return FATE_MANUAL;
    }
    if (fact->kind == FACT_MANIFEST) {
        return manifest_fate(&registry->perimeter, fact);
    }
    if (fact->kind == FACT_OWNERS) {
        return owners_fate(registry, fact);
    }
    if (is_about_user(fact)) {
        return user_fate(registry_user_by_key(registry, &fact->id), fact);
    }
    return is_about_node(fact) ? node_fate(node_of(registry, fact), fact)
                               : vm_fate(registry, registry_vm(registry, &fact->id), fact);
}

static void facts_recall(struct registry *registry, const struct fact_list *facts)
{
    for (unsigned i = 0; i < facts->count; i++) {
        const struct audit_fact *fact = &facts->items[i];

        if (lost_history_fate(registry, fact) != FATE_NEW) {
            continue;
        }
        if (fact->kind == FACT_MANIFEST) {
            manifest_recall(registry, fact);
        } else if (fact->kind == FACT_OWNERS) {
            table_recall(registry, fact);
        } else if (is_about_user(fact)) {
            user_recall(registry, table_find(&registry->users_by_key, &fact->id), fact);
        } else if (is_about_node(fact)) {
            node_recall(registry, node_of(registry, fact), fact);
        } else {
            vm_recall(registry, table_find(&registry->vms, &fact->id), fact);
        }
    }
}

enum refusal_code lost_history_recall(struct registry *registry, const struct command *command)
{
    facts_recall(registry, &command->facts_recalled);
    return REFUSAL_NONE;
}

void lost_history_begin(struct registry *registry, const struct command *command)
{
    const struct lost_history *lost = &command->recovered.lost;
    struct perimeter *perimeter = &registry->perimeter;
    struct user *user;
    size_t cursor = 0;

    /* A handover begins an era too, but loses nothing. */
    if (lost->end_era == 0) {
        return;
    }
    perimeter->lost = *lost;
    perimeter->unreviewed_s = perimeter->unreviewed_s ?: lost->since_s;
    digest_touch_perimeter(registry);
    while ((user = table_next(&registry->users, &cursor))) {
        user->unreviewed_s = user->unreviewed_s ?: lost->since_s;
        digest_touch_user(registry, user);
    }
    facts_recall(registry, &command->recovered.facts);
}

/* --- decisions after the recovery --- */

uint64_t lost_history_now(const struct registry *registry)
{
    return era_floor(registry->perimeter.lost.end_era);
}

enum refusal_code lost_history_check(struct registry *registry, const struct command *command)
{
    const struct vm *vm =
        command->kind == COMMAND_RESTART_AUTHORIZED ? vm_of_command(registry, command) : NULL;

    if (vm && vm->recall.was_deleted && !vm_is_owned_by(vm, &command->actor)) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED,
                            "it was deleted before the coordinator's recovery, so only an owner "
                            "can start it");
    }
    return REFUSAL_NONE;
}

void lost_history_note(struct registry *registry, const struct command *command)
{
    const uint64_t now = lost_history_now(registry);
    struct vm *vm = now != 0 ? vm_of_command(registry, command) : NULL;

    if (!vm) {
        return;
    }
    if (command->kind == COMMAND_VM_ALLOWED) {
        vm->recall.is_firewall_partial = false;
    } else if (command->kind == COMMAND_POLICY_CHANGED) {
        vm->recall.policy_decided = now;
    } else if ((command->kind == COMMAND_RESTART_AUTHORIZED ||
                command->kind == COMMAND_LAUNCH_AUTHORIZED ||
                command->kind == COMMAND_HEALTH_RESUMED) &&
               vm_is_owned_by(vm, &command->actor)) {
        vm->recall.hold_decided = vm->recall.deletion_decided = now;
        vm->recall.was_deleted = false;
    } else {
        return;
    }
    digest_touch_vm(registry, vm);
}

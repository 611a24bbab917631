#include "tcd/core/tenant/owner_lists.h"

#include "lib/base/arithmetic.h"
#include "lib/base/text.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/backup_places.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/ownership.h"
#include "tcd/core/vm/policy_changes.h"
#include "tcd/core/vm/rekeys.h"
#include "tcd/core/vm/vms.h"

#include <inttypes.h>
#include <stdio.h>

/* This keeps one administrator from using up all numbers, which would lock the others out. */
enum { NUMBER_STEP_MAX = 1 << 16 };
/* For so long, a deleted VM keeps an outdated file from readmitting its former owners. */
enum { FORMER_OWNERS_KEPT_S = 90 * 86400 };

/* --- roles --- */

struct owner_table disk_owner_table(const struct disk *disk)
{
    struct owner_table table;

    if (disk->owners.table.size == 0) {
        return owner_table_initial(&disk->id, &disk->customer, &disk->second_key);
    }
    ASSERT(owner_table_parse(bytes_view(&disk->owners.table), &table) == STATUS_OK);
    return table;
}

/* Lists call this for every VM, so it builds no table for those that have none. */
static enum owner_role role_of(const struct disk *disk, const struct digest *first,
                               const struct digest *second, const struct digest *key_id)
{
    if (disk->owners.table.size > 0) {
        const struct owner_table table = disk_owner_table(disk);

        return owner_table_find(&table, key_id).role;
    }
    return (digest_equal(first, key_id) || digest_equal(second, key_id)) && !digest_is_zero(key_id)
               ? OWNER_ADMIN
               : OWNER_NONE;
}

enum owner_role disk_role_of(const struct disk *disk, const struct digest *key_id)
{
    return role_of(disk, &disk->customer, &disk->second_key, key_id);
}

enum owner_role vm_role_of(const struct vm *vm, const struct digest *key_id)
{
    return role_of(&vm->disk, &vm->customer, &vm->guest.traits.second_key, key_id);
}

enum status vm_check_role(const struct vm *vm, const struct digest *key_id, enum owner_role needed,
                          struct refusal *ret_refusal)
{
    const enum owner_role role = vm_role_of(vm, key_id);

    if (role == OWNER_NONE) {
        return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "the VM belongs to another customer");
    }
    return role >= needed ? STATUS_OK
                          : refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED,
                                   "this needs the role %s on %s, and yours is %s",
                                   owner_role_name(needed), vm->name.text, owner_role_name(role));
}

uint64_t disk_owner_list_number(const struct disk *disk)
{
    struct owner_table table;

    return disk->owners.list.size > 0 &&
                   owner_table_of_list(bytes_view(&disk->owners.list), &table) == STATUS_OK
               ? table.number
               : 0;
}

uint64_t owner_number_floor(const struct registry *registry, const struct disk *disk)
{
    const uint64_t floor = max_u64(disk_owner_table(disk).number, lost_history_now(registry));

    if (registry_level(registry) < LEVEL_FORGOTTEN_RUNS ||
        registry->perimeter.rollback_suspected_s == 0) {
        return floor;
    }
    return state_request_number_after(registry, floor) - 1;
}

bool owner_number_may_be_lost(const struct registry *registry, const struct disk *disk,
                              uint64_t number, uint64_t registration)
{
    /* A rollback begins no era, so the agent of a running VM may have a lost list of any number. */
    return number < lost_history_now(registry) ||
           (registry_level(registry) >= LEVEL_FORGOTTEN_RUNS && disk && !disk->is_data &&
            !vm_has_ended(disk->vm) && disk->vm->owner.registration == registration);
}

/* --- records --- */

/* The files name the owners of the disk's last run. They are kept for a week from when their node
 * hears of the deletion, and that node may be away for a while. */
uint64_t disk_owners_needed_until_s(const struct disk *disk, uint64_t deleted_at_s)
{
    if (!disk->is_data && disk->owners.former.size > 0) {
        return deleted_at_s + max_u64(FORMER_OWNERS_KEPT_S, DELETION_NOTICE_S);
    }
    return disk->keeps_files && disk->owners.table.size > 0 ? deleted_at_s + DELETION_NOTICE_S : 0;
}

bool owner_list_fits(struct view list, const struct digest *subject)
{
    struct owner_table parsed;

    return list.size == 0 || (owner_table_of_list(list, &parsed) == STATUS_OK &&
                              digest_equal(&parsed.subject, subject));
}

struct disk_owners disk_owners_of(struct view list)
{
    struct owner_table parsed;

    if (list.size == 0) {
        return (struct disk_owners){.list = {0}};
    }
    ASSERT(owner_table_of_list(list, &parsed) == STATUS_OK);
    return (struct disk_owners){.list = state_copy(list), .table = state_copy(parsed.document)};
}

void disk_owners_free(struct disk_owners *owners)
{
    bytes_free(&owners->list);
    bytes_free(&owners->table);
    bytes_free(&owners->former);
}

bool owners_are_consistent(const struct disk *disk)
{
    struct owner_table table;

    if (disk->owners.table.size == 0) {
        return disk->owners.list.size == 0 && disk->owners.former.size == 0;
    }
    return owner_table_parse(bytes_view(&disk->owners.table), &table) == STATUS_OK &&
           digest_equal(&table.subject, &disk->id) &&
           owner_list_fits(bytes_view(&disk->owners.list), &disk->id) &&
           disk->owners.former.size % FORMER_OWNER_SIZE == 0 &&
           disk_owner_list_number(disk) <= table.number;
}

/* --- changes --- */

void owners_audit(struct registry *registry, const struct disk *disk)
{
    char text[HEX_SIZE(OWNER_TABLE_SIZE_MAX)];

    if (disk->owners.table.size > 0) {
        hex_encode(bytes_view(&disk->owners.table), text);
        audit_digest(registry, "subject", &disk->id);
        audit_number(registry, "owner-number", disk_owner_table(disk).number);
        audit_text(registry, "owners", text);
    }
}

/* Describes each key whose role differs, for people. The table in the same entry is exact. */
static void audit_difference(struct registry *registry, const struct owner_table *before,
                             const struct owner_table *after)
{
    char text[2 * OWNER_COUNT_MAX * 32] = "";
    size_t length = 0;

    for (unsigned i = 0; i < before->count + after->count; i++) {
        const bool is_former = i < before->count;
        const struct owner_entry *owner =
            is_former ? &before->owners[i] : &after->owners[i - before->count];
        const enum owner_role other =
            owner_table_find(is_former ? after : before, &owner->key_id).role;

        if (is_former ? other == OWNER_NONE : other != owner->role) {
            length += (size_t)snprintf(text + length, sizeof text - length, "%s%s %s",
                                       length > 0 ? ", " : "",
                                       hex_short(digest_view(&owner->key_id)).text,
                                       is_former ? "removed" : owner_role_name(owner->role));
        }
    }
    audit_text(registry, "detail", text);
}

static void vm_follow_table(const struct registry *registry, struct disk *disk,
                            const struct owner_table *before, const struct owner_table *table,
                            const struct digest *actor)
{
    if (disk->is_data) {
        return;
    }
    /* A table vouches for a policy change, so it also shows if the state has lost that one. */
    if (table->policy_number > vm_policy_number_max(disk->vm)) {
        disk->vm->forgotten_policy_number = table->policy_number;
    }
    backup_places_note_owners(registry, disk->vm, before, actor);
}

static void former_owners_record(const struct registry *registry, struct disk *disk,
                                 const struct owner_table *before, const struct owner_table *table)
{
    OWN(bytes) struct bytes earlier = TAKE(disk->owners.former);
    enum status status = STATUS_OK;

    if (registry_level(registry) >= LEVEL_FORMER_OWNERS) {
        status = former_owners_extend(bytes_view(&earlier), before, table, &disk->owners.former);
    }
    ASSERT(status == STATUS_OK);
}

void owners_recall(struct registry *registry, struct disk *disk, const struct owner_table *table)
{
    const struct owner_table before = disk_owner_table(disk);
    struct bytes former = disk->owners.table;

    disk->owners.table = state_copy(table->document);
    former_owners_record(registry, disk, &before, table);
    vm_follow_table(registry, disk, &before, table, &(struct digest){{0}});
    bytes_free(&former);
    if (disk->vm) {
        vm_audit(registry, disk->vm);
        digest_touch_vm(registry, disk->vm);
    } else {
        digest_touch_second_disk(registry, disk);
    }
    disk_audit_id(registry, disk);
    owners_audit(registry, disk);
}

static enum status check_number(const struct registry *registry, const struct disk *disk,
                                const struct command *command, const struct owner_table *table,
                                struct refusal *ret_refusal)
{
    const struct owner_table current = disk_owner_table(disk);
    const bool is_lost_list = view_equal(table->document, current.document) &&
                              disk_owner_list_number(disk) < current.number;

    if (command->owners_changed.replaces != current.number ||
        (table->number <= current.number && !is_lost_list) ||
        table->number > owner_number_floor(registry, disk) + NUMBER_STEP_MAX) {
        return refuse(ret_refusal, REFUSAL_STALE_VERSION,
                      "owner list %" PRIu64 " does not follow number %" PRIu64, table->number,
                      current.number);
    }
    if (!disk->is_data &&
        table->policy_number >
            max_u64(vm_policy_number_max(disk->vm), lost_history_now(registry)) + NUMBER_STEP_MAX) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the owner list's policy number");
    }
    return STATUS_OK;
}

static enum status check_change(const struct registry *registry, const struct disk *disk,
                                const struct command *command, const struct owner_table *table,
                                struct refusal *ret_refusal)
{
    if (!disk || disk_is_deleted(disk)) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "no such VM or disk");
    }
    if (!disk->is_data && !vm_has_setup(disk->vm)) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE, "a VM of format 1 has only one owner");
    }
    /* An administrator of the new list can hand it in again after a recovery. */
    if (digest_is_zero(&command->actor)
            ? !owner_number_may_be_lost(registry, disk, table->number, command->rests.registration)
            : !disk_is_owned_by(disk, &command->actor) &&
                  owner_table_find(table, &command->actor).role != OWNER_ADMIN) {
        return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED,
                      "only an administrator changes the owners");
    }
    TRY(check_number(registry, disk, command, table, ret_refusal));
    return account_check_owner_list(registry, disk, command->owners_changed.list.size, ret_refusal);
}

enum refusal_code owners_change(struct registry *registry, const struct command *command)
{
    struct owner_table before;
    struct disk_owners former;
    struct owner_table table;
    struct refusal refusal;
    struct disk *disk;

    ASSERT(owner_table_of_list(command->owners_changed.list, &table) == STATUS_OK);
    disk = disk_find(registry, &table.subject);
    if (check_change(registry, disk, command, &table, &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    TRY_VERDICT(rekey_check_authority(registry, disk->vm));
    before = disk_owner_table(disk);
    former = disk->owners;
    disk_uncount(registry, disk);
    disk->owners = disk_owners_of(command->owners_changed.list);
    disk->owners.former = TAKE(former.former);
    former_owners_record(registry, disk, &before, &table);
    disk_count(registry, disk);
    vm_follow_table(registry, disk, &before, &table, &command->actor);
    disk_note_aside(registry, disk);
    owners_audit(registry, disk);
    audit_difference(registry, &before, &table);
    disk_owners_free(&former);
    return REFUSAL_NONE;
}

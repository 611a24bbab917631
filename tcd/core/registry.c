#include "tcd/core/registry.h"

#include "lib/base/arithmetic.h"
#include "lib/base/format.h"
#include "lib/perimeter/era.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/core/cluster/manifest.h"
#include "tcd/core/cluster/members.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/cluster/references.h"
#include "tcd/core/cluster/rotation.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/backup_checks.h"
#include "tcd/core/disk/detached_moves.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disk_heirs.h"
#include "tcd/core/disk/disk_labels.h"
#include "tcd/core/disk/disk_location.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/in_place.h"
#include "tcd/core/disk/live_detach.h"
#include "tcd/core/disk/pool_moves.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/disk/snapshot_restores.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/health/health.h"
#include "tcd/core/health/responses.h"
#include "tcd/core/index.h"
#include "tcd/core/net/networks.h"
#include "tcd/core/operations.h"
#include "tcd/core/rests.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/key_replacement.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/tenant/quotas.h"
#include "tcd/core/tenant/sessions.h"
#include "tcd/core/tenant/team_documents.h"
#include "tcd/core/tenant/users.h"
#include "tcd/core/vm/cpus.h"
#include "tcd/core/vm/forgotten_runs.h"
#include "tcd/core/vm/guests.h"
#include "tcd/core/vm/labels.h"
#include "tcd/core/vm/policy_changes.h"
#include "tcd/core/vm/rekeys.h"
#include "tcd/core/vm/shutdowns.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/core/vm/vm_groups.h"
#include "tcd/core/vm/vms.h"

#include <stdlib.h>
#include <string.h>

void *state_alloc(size_t count, size_t size)
{
    void *memory = calloc(count, size);

    ASSERT(memory);
    return memory;
}

struct bytes state_copy(struct view source)
{
    struct bytes bytes;

    ASSERT(bytes_copy(source, &bytes) == STATUS_OK);
    return bytes;
}

void state_text(char *destination, size_t size, const char *text)
{
    size_t length = strlen(text);

    memset(destination, 0, size);
    memcpy(destination, text, length < size ? length : size - 1);
}

void vm_explain(struct vm *vm, const char *detail)
{
    state_text(vm->detail, sizeof vm->detail, detail);
    vm->refused = (struct disk_refusal){0};
}

bool state_name(const char *text, struct core_name *ret_name)
{
    size_t length = strlen(text);

    *ret_name = (struct core_name){{0}};
    if (length > CORE_NAME_LENGTH_MAX) {
        return false;
    }
    memcpy(ret_name->text, text, length);
    return true;
}

uint64_t state_number_after(const struct registry *registry, uint64_t number)
{
    const uint64_t floor = era_floor(registry->perimeter.era);

    return (number > floor ? number : floor) + 1;
}

enum { NUMBERS_PER_S = 128 };

/* The time of a suspicion only rises, and cannot itself be rolled back. */
uint64_t state_request_number_after(const struct registry *registry, uint64_t number)
{
    const struct perimeter *perimeter = &registry->perimeter;
    const uint64_t time_s = min_u64(perimeter->rollback_suspected_s, ERA_SPAN / 2 / NUMBERS_PER_S);

    return max_u64(number, era_floor(perimeter->era) + time_s * NUMBERS_PER_S) + 1;
}

/* Closed members notice a rollback. Their operator is not trusted, and could set the date ahead to
 * use up the very numbers to which the next suspicion jumps. */
uint64_t state_dated_number_after(const struct registry *registry, uint64_t number)
{
    const struct perimeter *perimeter = &registry->perimeter;
    const uint64_t date_s = registry_now(registry).date_s;

    if (registry->level >= LEVEL_DATED_NUMBERS && perimeter->closed_members.size == 0 &&
        date_s > 1 && date_s < ERA_SPAN / 2 / NUMBERS_PER_S) {
        /* The lag keeps these numbers apart from those to which a suspicion jumps. */
        const uint64_t dated = (date_s - 1) * NUMBERS_PER_S - NUMBERS_PER_S / 2;

        number = max_u64(number, era_floor(perimeter->era) + dated);
    }
    return state_request_number_after(registry, number);
}

enum refusal_code state_refuse(struct registry *registry, enum refusal_code code,
                               const char *format, ...)
{
    FORMAT_ARGUMENTS(registry->refusal_detail, sizeof registry->refusal_detail, format);
    return code;
}

enum refusal_code state_refuse_as(struct registry *registry, const struct refusal *refusal)
{
    return state_refuse(registry, refusal->code, "%s", refusal->detail);
}

const char *registry_wording(const struct registry *registry, uint32_t level, const char *former,
                             const char *current)
{
    return registry->level < level ? former : current;
}

enum refusal_code state_refuse_node(struct registry *registry, enum refusal_code code,
                                    const struct node *node, const char *rest)
{
    const struct user *user = registry_user_by_key(registry, &registry->command->actor);

    if (user && user->role == USER_CUSTOMER && registry->level >= LEVEL_OWNER_RIGHTS) {
        return state_refuse(registry, code, "the node%s", rest);
    }
    return state_refuse(registry, code, "node %s%s", node->name.text, rest);
}

struct registry *registry_new(void)
{
    struct registry *registry = calloc(1, sizeof *registry);

    if (!registry) {
        return NULL;
    }
    registry->level = LEVEL_FIRST;
    registry->next_raft_id = 1;
    registry->next_session = 1;
    registry->next_node = 1;
    registry->next_registration = 1;
    registry->next_migration = 1;
    registry->index = index_new();
    TABLE_INIT(&registry->members, struct member, raft_id);
    TABLE_INIT(&registry->users, struct user, name);
    TABLE_INIT(&registry->users_by_key, struct user, key_id);
    TABLE_INIT(&registry->nodes, struct node, id);
    TABLE_INIT(&registry->nodes_by_ek, struct node, ek_id);
    TABLE_INIT(&registry->nodes_by_name, struct node, name);
    TABLE_INIT(&registry->nodes_by_registration, struct node, registration.id);
    TABLE_INIT(&registry->sessions, struct session, id);
    TABLE_INIT(&registry->seen, struct seen_entry, digest);
    TABLE_INIT(&registry->vms, struct vm, id);
    TABLE_INIT(&registry->migrations, struct vm, migration);
    TABLE_INIT(&registry->references, struct reference_blob, digest);
    TABLE_INIT(&registry->networks, struct network, settings.name);
    TABLE_INIT(&registry->networks_by_number, struct network, number);
    TABLE_INIT(&registry->cpus, struct cpu_record, id);
    TABLE_INIT(&registry->quotas, struct quota, customer);
    TABLE_INIT(&registry->team_documents, struct team_document, founder);
    TABLE_INIT(&registry->cards_by_mac, struct vm_card, mac);
    TABLE_INIT(&registry->cards_by_address[FAMILY_IP4], struct vm_card, addresses[FAMILY_IP4]);
    TABLE_INIT(&registry->cards_by_address[FAMILY_IP6], struct vm_card, addresses[FAMILY_IP6]);
    TABLE_INIT(&registry->accounts, struct account, customer);
    TABLE_INIT(&registry->vm_names, struct name_use, key);
    vm_groups_init(registry);
    TABLE_INIT(&registry->disks, struct disk, id);
    TABLE_INIT(&registry->second_disks, struct disk, id);
    table_init(&registry->second_disks_by_name, sizeof(struct owned_name),
               offsetof(struct disk, customer));
    return registry;
}

static void table_free_with(struct table *table, void (*record_free)(void *record))
{
    size_t cursor = 0;
    void *record;

    while ((record = table_next(table, &cursor))) {
        record_free(record);
    }
    table_free(table);
}

static void free_node(void *record)
{
    node_free(record);
}

static void free_session(void *record)
{
    session_free(record);
}

static void free_reference(void *record)
{
    reference_free(record);
}

static void free_vm(void *record)
{
    vm_free(record);
}

static void free_second_disk(void *record)
{
    second_disk_free(record);
}

void registry_free(struct registry *registry)
{
    if (!registry) {
        return;
    }
    index_free(registry->index);
    table_free(&registry->users_by_key);
    table_free(&registry->nodes_by_ek);
    table_free(&registry->nodes_by_name);
    table_free(&registry->nodes_by_registration);
    table_free(&registry->migrations);
    table_free(&registry->networks_by_number);
    table_free(&registry->cards_by_mac);
    table_free(&registry->cards_by_address[FAMILY_IP4]);
    table_free(&registry->cards_by_address[FAMILY_IP6]);
    table_free(&registry->disks);
    table_free(&registry->second_disks_by_name);
    table_free_with(&registry->second_disks, free_second_disk);
    table_free_with(&registry->networks, free);
    table_free_with(&registry->cpus, free);
    table_free_with(&registry->quotas, free);
    table_free_with(&registry->team_documents, team_document_free);
    table_free_with(&registry->accounts, free);
    table_free_with(&registry->vm_names, free);
    vm_groups_free(registry);
    table_free_with(&registry->members, free);
    table_free_with(&registry->users, free);
    table_free_with(&registry->nodes, free_node);
    table_free_with(&registry->sessions, free_session);
    table_free_with(&registry->seen, free);
    table_free_with(&registry->vms, free_vm);
    table_free_with(&registry->references, free_reference);
    perimeter_clear(&registry->perimeter);
    audit_clear(registry);
    free(registry->leaf_bytes);
    free(registry->leaf_views);
    free(registry->leaf_hashes);
    free(registry->items);
    free(registry);
}

static enum refusal_code session_apply(struct registry *registry, const struct command *command)
{
    registry->made_id = session_open(registry, &command->actor);
    return REFUSAL_NONE;
}

static enum refusal_code note_apply(struct registry *registry, const struct command *command)
{
    audit_begin(registry);
    audit_text(registry, "text", command->audit_note.text);
    return REFUSAL_NONE;
}

static enum refusal_code level_raise(struct registry *registry, const struct command *command)
{
    if (command->level_raised.level != registry->level + 1) {
        return state_refuse(registry, REFUSAL_STALE_VERSION, "the level is %u", registry->level);
    }
    registry->level++;
    if (registry->level == LEVEL_AUDIT_LINKS) {
        registry->audit_salt = command->level_raised.audit_salt;
        registry->audit_linked_from = registry->audit.size;
    }
    if (registry->level == LEVEL_STEADY_CLOCK) {
        registry->clock.now = (struct moment){registry->time_s, registry->time_s};
    }
    audit_begin(registry);
    audit_number(registry, "level", registry->level);
    return REFUSAL_NONE;
}

/* What each kind does, once its versions hold. */
static enum refusal_code (*const appliers[COMMAND_KIND_COUNT])(struct registry *,
                                                               const struct command *) = {
    [COMMAND_PERIMETER_ADOPTED] = perimeter_adopt,
    [COMMAND_MANIFEST_APPLIED] = perimeter_apply,
    [COMMAND_ENDORSEMENT_APPLIED] = perimeter_apply,
    [COMMAND_SUCCESSION_APPLIED] = perimeter_apply,
    [COMMAND_MANIFEST_EXPIRED] = manifest_expire,
    [COMMAND_MEMBER_JOINED] = member_join,
    [COMMAND_MEMBER_REMOVED] = member_remove,
    [COMMAND_SESSION_OPENED] = session_apply,
    [COMMAND_AUDIT_NOTE] = note_apply,
    [COMMAND_AUDIT_PRUNED] = audit_prune_apply,
    [COMMAND_USER_ADDED] = user_add,
    [COMMAND_USER_REMOVED] = user_remove,
    [COMMAND_NODE_CORDONED] = node_cordon,
    [COMMAND_NODE_REVOKED] = node_revoke,
    [COMMAND_REFERENCE_CHUNK] = reference_add_chunk,
    [COMMAND_LEVEL_RAISED] = level_raise,
    [COMMAND_RECOVERED] = recovery_apply,
    [COMMAND_FACTS_RECALLED] = lost_history_recall,
    [COMMAND_RECOVERY_ACKNOWLEDGED] = lost_history_acknowledge,
    [COMMAND_ROLLBACK_SUSPECTED] = recovery_suspect_rollback,
    [COMMAND_HANDED_OVER] = rotation_hand_over,
    [COMMAND_BACKUP_FETCHED] = recovery_note_backup,
    [COMMAND_NETWORK_ADDED] = network_add,
    [COMMAND_NETWORK_REMOVED] = network_remove,
    [COMMAND_QUOTA_SET] = quota_set,
    [COMMAND_QUOTA_REMOVED] = quota_remove,
    [COMMAND_NODE_REGISTERED] = node_register,
    [COMMAND_RENEWAL_BATCH] = leases_renew,
    [COMMAND_LEASE_EXPIRED] = lease_expire,
    [COMMAND_NODE_QUARANTINED] = node_quarantine,
    [COMMAND_HOST_REPORTED] = host_report,
    [COMMAND_LAUNCH_AUTHORIZED] = vm_launch,
    [COMMAND_RESTART_AUTHORIZED] = vm_restart,
    [COMMAND_KEY_REISSUED] = vm_reissue_key,
    [COMMAND_LAUNCHED] = vm_launched,
    [COMMAND_VM_STOP_REQUESTED] = vm_request_stop,
    [COMMAND_VM_STOPPED] = vm_stopped,
    [COMMAND_VM_FENCED] = vm_fence,
    [COMMAND_VM_DELETED] = vm_delete,
    [COMMAND_VM_READOPTED] = vm_readopt,
    [COMMAND_GRANT_ISSUED] = vm_grant,
    [COMMAND_GRANT_WITHDRAWN] = vm_withdraw,
    [COMMAND_VM_LOCATED] = recovery_locate,
    [COMMAND_VM_RUN_RECALLED] = forgotten_run_recall,
    [COMMAND_VM_NUMBERS_RECALLED] = forgotten_numbers_recall,
    [COMMAND_VM_REBOOT_REQUESTED] = guest_request_reboot,
    [COMMAND_VM_REBOOTED] = guest_rebooted,
    [COMMAND_VM_SUSPEND_REQUESTED] = suspension_request,
    [COMMAND_VM_SUSPEND_FAILED] = suspension_fail,
    [COMMAND_VM_MEMORY_FOUND] = suspension_find,
    [COMMAND_SHUTDOWN_ANNOUNCED] = shutdown_announce,
    [COMMAND_SHUTDOWN_CANCELLED] = shutdown_cancel,
    [COMMAND_SHUTDOWN_BEGUN] = shutdown_begin,
    [COMMAND_VM_CPU_REPORTED] = vm_cpu_report,
    [COMMAND_VM_ALLOWED] = guest_allow,
    [COMMAND_VM_LABELED] = labels_change,
    [COMMAND_TEAM_DOCUMENT_SET] = team_document_set,
    [COMMAND_VM_BACKUP_SCHEDULED] = vm_backups_schedule,
    [COMMAND_VM_BACKUP_REQUESTED] = vm_backups_request,
    [COMMAND_VM_BACKUPS_REVIEWED] = vm_backups_review,
    [COMMAND_VM_BACKUP_BEGUN] = vm_backups_begin,
    [COMMAND_VM_BACKUP_KEYS_RELEASED] = backup_checks_release_keys,
    [COMMAND_VM_BACKUP_MADE] = vm_backups_made,
    [COMMAND_VM_BACKUP_FAILED] = vm_backups_failed,
    [COMMAND_VM_BACKUP_REMOVED] = vm_backups_removed,
    [COMMAND_IN_PLACE_REQUESTED] = in_place_request,
    [COMMAND_IN_PLACE_ENDED] = in_place_end,
    [COMMAND_SNAPSHOTS_EXPIRED] = in_place_expire,
    [COMMAND_VM_REKEYED] = rekey_apply,
    [COMMAND_VM_RESIZED] = guest_resize,
    [COMMAND_POLICY_CHANGED] = vm_change_policy,
    [COMMAND_OWNERS_CHANGED] = owners_change,
    [COMMAND_KEY_REPLACED] = key_replace,
    [COMMAND_COPY_DESTROYED] = vm_copy_destroyed,
    [COMMAND_TOMBSTONES_PURGED] = tombstones_purge,
    [COMMAND_MIGRATION_AUTHORIZED] = migration_authorize,
    [COMMAND_MIGRATION_REPORTED] = migration_report,
    [COMMAND_MIGRATION_DONE] = migration_finish,
    [COMMAND_MIGRATION_ABORTED] = migration_abort,
    [COMMAND_RESUMED] = vm_resumed,
    [COMMAND_OWNERSHIP_REVERTED] = ownership_revert,
    [COMMAND_DISKS_OPENED] = disk_opened,
    [COMMAND_DISKS_NOTED] = disks_noted,
    [COMMAND_DISK_ACCEPTED] = disk_accept,
    [COMMAND_DISK_RESIZED] = disk_resize,
    [COMMAND_DISK_ERASED] = disk_erased,
    [COMMAND_SNAPSHOT_REQUESTED] = snapshot_request,
    [COMMAND_SNAPSHOTS_REQUESTED] = snapshots_request,
    [COMMAND_SNAPSHOT_ASSIGNED] = snapshot_assign,
    [COMMAND_SNAPSHOT_TAKEN] = snapshot_taken,
    [COMMAND_SNAPSHOT_FAILED] = snapshot_failed,
    [COMMAND_SNAPSHOT_DELETED] = snapshot_delete,
    [COMMAND_SNAPSHOT_RESTORED] = snapshot_restore,
    [COMMAND_RESTORE_CANCELLED] = restore_cancel,
    [COMMAND_DISK_TIDIED] = snapshots_tidied,
    [COMMAND_DISK_ADDED] = second_disk_add,
    [COMMAND_DISK_ATTACHED] = second_disk_attach,
    [COMMAND_DISK_MOVE_REQUESTED] = detached_move_request,
    [COMMAND_DISK_MOVE_ENDED] = detached_move_end,
    [COMMAND_DISKS_MOVED_TO_POOL] = pool_move_apply,
    [COMMAND_ATTACH_FAILED] = second_disk_not_attached,
    [COMMAND_DISK_DETACHED] = second_disk_detach,
    [COMMAND_DETACH_REQUESTED] = live_detach_request,
    [COMMAND_DISK_RELEASED] = live_detach_finish,
    [COMMAND_DETACH_FAILED] = live_detach_fail,
    [COMMAND_DISK_REMOVED] = second_disk_remove,
    [COMMAND_SECOND_DISK_ERASED] = second_disk_erased,
    [COMMAND_DISK_INHERITED] = disk_inherit,
    [COMMAND_DISK_FOUND] = disk_found,
    [COMMAND_DISK_LOCATED] = disk_location_apply,
    [COMMAND_HEALTH_WATCHED] = health_watch,
    [COMMAND_HEALTH_JUDGED] = health_judge,
    [COMMAND_HEALTH_RESUMED] = health_resume,
    [COMMAND_HEALTH_PROFILED] = health_profile,
};

static enum refusal_code check_level(struct registry *registry, const struct command *command)
{
    return registry_has_level_of(registry, command)
               ? REFUSAL_NONE
               : state_refuse(registry, REFUSAL_LEVEL, "level %u, the perimeter is at %u",
                              command->level, registry->level);
}

/* The VM that the command is about exists, is the actor's, and may make this move. */
static enum refusal_code check_vm(struct registry *registry, const struct command *command)
{
    const struct vm *vm;

    if ((command_kind_rests(command->kind) & RESTS_GENERATION) == 0) {
        return REFUSAL_NONE;
    }
    vm = vm_of_command(registry, command);
    if (!vm) {
        return state_refuse(registry, REFUSAL_NOT_FOUND, "no such VM or open migration");
    }
    TRY_VERDICT(vm_authorize(registry, vm, command));
    return vm_check_move(registry, vm, command->kind);
}

static enum refusal_code decide(struct registry *registry, const struct command *command)
{
    TRY_VERDICT(check_level(registry, command));
    TRY_VERDICT(rotation_check_command(registry, command));
    TRY_VERDICT(user_authorize(registry, command));
    TRY_VERDICT(check_vm(registry, command));
    TRY_VERDICT(rests_check(registry, command));
    TRY_VERDICT(lost_history_check(registry, command));
    TRY_VERDICT(appliers[command->kind](registry, command));
    lost_history_note(registry, command);
    return REFUSAL_NONE;
}

/* A refusal is a decision of the audit log when a known user had asked for it. */
static void note_refusal(struct registry *registry, enum refusal_code verdict)
{
    if (digest_is_zero(&registry->command->actor) || rests_is_stale(verdict)) {
        registry->counters.stale++;
        return;
    }
    audit_begin_refusal(registry, verdict);
    audit_text(registry, "detail", registry->refusal_detail);
}

static void fill(struct registry *registry, enum refusal_code verdict, struct outcome *ret_outcome)
{
    *ret_outcome = (struct outcome){
        .verdict = verdict,
        .detail = registry->refusal_detail,
        .revision = registry->revision,
        .id = registry->made_id,
        .generation = registry->made_generation,
        .leaf_index = registry->audit.size - registry->leaf_count,
        .leaf_count = registry->leaf_count,
        .leaves = registry->leaf_views,
        .leaf_hashes = registry->leaf_hashes,
        .item_count = registry->item_count,
        .items = registry->items,
    };
}

static void fill_from_result(const struct result *result, struct outcome *ret_outcome)
{
    *ret_outcome = (struct outcome){
        .verdict = result->verdict,
        .detail = "",
        .repeated = true,
        .revision = result->revision,
        .id = result->id,
        .generation = result->generation,
        .leaf_index = result->leaf_index,
    };
}

static void remember(struct registry *registry, const struct outcome *outcome)
{
    const struct command *command = registry->command;
    const struct result result = {
        .number = command->number,
        .kind = command->kind,
        .verdict = outcome->verdict,
        .revision = outcome->revision,
        .leaf_index = outcome->leaf_index,
        .id = outcome->id,
        .generation = outcome->generation,
    };

    /* Nothing was executed where a version had moved: the number may come again. */
    if (!rests_is_stale(outcome->verdict)) {
        session_remember(registry, command->session, &result);
    }
}

static void begin(struct registry *registry, const struct command *command)
{
    registry->command = command;
    registry->made_id = 0;
    registry->made_generation = 0;
    registry->refusal_detail[0] = '\0';
    registry->item_count = 0;
    audit_clear(registry);
    registry->time_s = max_u64(registry->time_s, command->time_s);
    if (registry->level >= LEVEL_STEADY_CLOCK) {
        state_clock_advance(&registry->clock, (struct moment){command->time_s, command->steady_s});
    }
    digest_begin(registry);
}

static void apply_new(struct registry *registry, struct outcome *ret_outcome)
{
    enum refusal_code verdict = decide(registry, registry->command);

    if (verdict != REFUSAL_NONE) {
        note_refusal(registry, verdict);
    }
    audit_end(registry);
    digest_verdict(registry, verdict);
    digest_end(registry);
    fill(registry, verdict, ret_outcome);
}

enum refusal_code registry_apply(struct registry *registry, const struct command *command,
                                 struct outcome *ret_outcome)
{
    struct result result;
    enum session_answer answer = SESSION_EXECUTE;

    ASSERT(command->kind < COMMAND_KIND_COUNT);
    begin(registry, command);
    if (command->session != 0) {
        answer = session_look_up(registry, command, &result);
    }
    switch (answer) {
    case SESSION_EXECUTE:
        apply_new(registry, ret_outcome);
        if (command->session != 0) {
            remember(registry, ret_outcome);
        }
        break;
    case SESSION_REPEAT:
        digest_verdict(registry, result.verdict);
        digest_end(registry);
        fill_from_result(&result, ret_outcome);
        break;
    case SESSION_UNKNOWN:
        registry->counters.stale++;
        (void)state_refuse(registry, REFUSAL_UNKNOWN_REQUEST, "session %llu",
                           (unsigned long long)command->session);
        digest_verdict(registry, REFUSAL_UNKNOWN_REQUEST);
        digest_end(registry);
        fill(registry, REFUSAL_UNKNOWN_REQUEST, ret_outcome);
        break;
    }
    registry->command = NULL;
    return ret_outcome->verdict;
}

bool registry_result(const struct registry *registry, uint64_t session, uint64_t number,
                     struct outcome *ret_outcome)
{
    struct result result;

    if (!session_result(registry, session, number, &result)) {
        return false;
    }
    fill_from_result(&result, ret_outcome);
    return true;
}

uint32_t registry_level(const struct registry *registry)
{
    return registry->level;
}

bool registry_has_level_of(const struct registry *registry, const struct command *command)
{
    return command->level <= registry->level || command->kind == COMMAND_LEVEL_RAISED;
}

uint64_t registry_revision(const struct registry *registry)
{
    return registry->revision;
}

struct digest registry_digest(const struct registry *registry)
{
    return registry->digest;
}

uint64_t registry_time_s(const struct registry *registry)
{
    return registry->time_s;
}

struct moment registry_now(const struct registry *registry)
{
    return registry->level >= LEVEL_STEADY_CLOCK
               ? registry->clock.now
               : (struct moment){registry->time_s, registry->time_s};
}

uint64_t registry_date_fell_at_s(const struct registry *registry)
{
    const struct state_clock *clock = &registry->clock;

    return clock->fell_at_s != 0 && clock->now.steady_s < clock->fell_at_s + 86400
               ? moment_date_of(clock->now, clock->fell_at_s)
               : 0;
}

uint64_t registry_tombstone_horizon_s(const struct registry *registry)
{
    return registry->tombstone_horizon_s;
}

const struct merkle_frontier *registry_audit(const struct registry *registry)
{
    return &registry->audit;
}

uint64_t registry_audit_linked_from(const struct registry *registry)
{
    return registry->level >= LEVEL_AUDIT_LINKS ? registry->audit_linked_from
                                                : registry->audit.size;
}

uint64_t registry_audit_last_purge(const struct registry *registry)
{
    return registry->audit_last_purge;
}

const struct registry_counters *registry_counters(const struct registry *registry)
{
    return &registry->counters;
}

const struct perimeter *registry_perimeter(const struct registry *registry)
{
    return &registry->perimeter;
}

struct scope registry_scope(const struct registry *registry)
{
    return (struct scope){registry->perimeter.id, registry->perimeter.epoch};
}

const struct user *registry_user_next(const struct registry *registry, size_t *cursor)
{
    return table_next(&registry->users, cursor);
}

const struct user *registry_user(const struct registry *registry, const char *name)
{
    struct core_name key;

    return state_name(name, &key) ? table_find(&registry->users, &key) : NULL;
}

const struct user *registry_user_by_key(const struct registry *registry,
                                        const struct digest *key_id)
{
    return table_find(&registry->users_by_key, key_id);
}

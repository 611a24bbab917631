#include "tcd/core/codec/level.h"

#include "lib/base/envelope.h"
#include "lib/health/host_trait.h"
#include "lib/health/property.h"
#include "lib/protocol/types/guest_format.h"
#include "proto/command.pb-c.h"

#include <stdbool.h>
#include <string.h>

#define LATER(name, ...)                                                                           \
    {                                                                                              \
        &tccp__log__##name##__descriptor, (const uint8_t[]){__VA_ARGS__},                          \
            sizeof((uint8_t[]){__VA_ARGS__})                                                       \
    }

/* What came after LEVEL_FIRST: the levels of a message's fields by their numbers (kinds of commands
 * are fields of Command), and those of an enum's values. */
static const struct later {
    const void *descriptor;
    const uint8_t *levels;
    size_t count;
} laters[] = {
    // clang-format off
    LATER(command,
          [6 /* steady_s */] = 9,
          [TCCP__LOG__COMMAND__KIND_VM_BACKUPS_REVIEWED] = 9,
          [TCCP__LOG__COMMAND__KIND_VM_BACKUP_KEYS_RELEASED] = 9,
          [TCCP__LOG__COMMAND__KIND_LEVEL_RAISED] = 2,
          [TCCP__LOG__COMMAND__KIND_HOST_REPORTED] = 2,
          [TCCP__LOG__COMMAND__KIND_RECOVERED] = 3,
          [TCCP__LOG__COMMAND__KIND_FACTS_RECALLED] = 8,
          [TCCP__LOG__COMMAND__KIND_RECOVERY_ACKNOWLEDGED] = 8,
          [TCCP__LOG__COMMAND__KIND_VM_LOCATED] = 3,
          [TCCP__LOG__COMMAND__KIND_VM_RUN_RECALLED] = 9,
          [TCCP__LOG__COMMAND__KIND_VM_NUMBERS_RECALLED] = 9,
          [TCCP__LOG__COMMAND__KIND_IN_PLACE_REQUESTED] = 9,
          [TCCP__LOG__COMMAND__KIND_IN_PLACE_ENDED] = 9,
          [TCCP__LOG__COMMAND__KIND_SNAPSHOTS_EXPIRED] = 9,
          [TCCP__LOG__COMMAND__KIND_NETWORK_ADDED] = 4,
          [TCCP__LOG__COMMAND__KIND_NETWORK_REMOVED] = 4,
          [TCCP__LOG__COMMAND__KIND_QUOTA_SET] = 4,
          [TCCP__LOG__COMMAND__KIND_QUOTA_REMOVED] = 4,
          [TCCP__LOG__COMMAND__KIND_VM_REBOOT_REQUESTED] = 4,
          [TCCP__LOG__COMMAND__KIND_VM_REBOOTED] = 4,
          [TCCP__LOG__COMMAND__KIND_VM_ALLOWED] = 4,
          [TCCP__LOG__COMMAND__KIND_VM_RESIZED] = 4,
          [TCCP__LOG__COMMAND__KIND_DISKS_OPENED] = 4,
          [TCCP__LOG__COMMAND__KIND_DISKS_NOTED] = 4,
          [TCCP__LOG__COMMAND__KIND_DISK_ACCEPTED] = 4,
          [TCCP__LOG__COMMAND__KIND_DISK_RESIZED] = 4,
          [TCCP__LOG__COMMAND__KIND_DISK_ERASED] = 4,
          [TCCP__LOG__COMMAND__KIND_SNAPSHOT_REQUESTED] = 4,
          [TCCP__LOG__COMMAND__KIND_SNAPSHOT_ASSIGNED] = 4,
          [TCCP__LOG__COMMAND__KIND_SNAPSHOT_TAKEN] = 4,
          [TCCP__LOG__COMMAND__KIND_SNAPSHOT_FAILED] = 4,
          [TCCP__LOG__COMMAND__KIND_SNAPSHOT_DELETED] = 4,
          [TCCP__LOG__COMMAND__KIND_SNAPSHOT_RESTORED] = 4,
          [TCCP__LOG__COMMAND__KIND_RESTORE_CANCELLED] = 4,
          [TCCP__LOG__COMMAND__KIND_DISK_TIDIED] = 4,
          [TCCP__LOG__COMMAND__KIND_DISK_ADDED] = 5,
          [TCCP__LOG__COMMAND__KIND_DISK_ATTACHED] = 5,
          [TCCP__LOG__COMMAND__KIND_DISK_MOVE_REQUESTED] = 8,
          [TCCP__LOG__COMMAND__KIND_DISK_MOVE_ENDED] = 8,
          [TCCP__LOG__COMMAND__KIND_DISKS_MOVED_TO_POOL] = 8,
          [TCCP__LOG__COMMAND__KIND_ATTACH_FAILED] = 5,
          [TCCP__LOG__COMMAND__KIND_DISK_DETACHED] = 5,
          [TCCP__LOG__COMMAND__KIND_DETACH_REQUESTED] = 8,
          [TCCP__LOG__COMMAND__KIND_DISK_RELEASED] = 8,
          [TCCP__LOG__COMMAND__KIND_DETACH_FAILED] = 8,
          [TCCP__LOG__COMMAND__KIND_DISK_REMOVED] = 5,
          [TCCP__LOG__COMMAND__KIND_SECOND_DISK_ERASED] = 5,
          [TCCP__LOG__COMMAND__KIND_HEALTH_WATCHED] = 5,
          [TCCP__LOG__COMMAND__KIND_HEALTH_JUDGED] = 5,
          [TCCP__LOG__COMMAND__KIND_HEALTH_RESUMED] = 5,
          [TCCP__LOG__COMMAND__KIND_HEALTH_PROFILED] = 5,
          [TCCP__LOG__COMMAND__KIND_DISK_INHERITED] = 7,
          [TCCP__LOG__COMMAND__KIND_DISK_FOUND] = 7,
          [TCCP__LOG__COMMAND__KIND_DISK_LOCATED] = 8,
          [TCCP__LOG__COMMAND__KIND_BACKUP_FETCHED] = 7,
          [TCCP__LOG__COMMAND__KIND_AUDIT_PRUNED] = 8,
          [TCCP__LOG__COMMAND__KIND_HANDED_OVER] = 7,
          [TCCP__LOG__COMMAND__KIND_POLICY_CHANGED] = 7,
          [TCCP__LOG__COMMAND__KIND_OWNERS_CHANGED] = 8,
          [TCCP__LOG__COMMAND__KIND_KEY_REPLACED] = 8,
          [TCCP__LOG__COMMAND__KIND_VM_LABELED] = 8,
          [TCCP__LOG__COMMAND__KIND_VM_REKEYED] = 9,
          [TCCP__LOG__COMMAND__KIND_TEAM_DOCUMENT_SET] = 9,
          [TCCP__LOG__COMMAND__KIND_SHUTDOWN_ANNOUNCED] = 9,
          [TCCP__LOG__COMMAND__KIND_SHUTDOWN_CANCELLED] = 9,
          [TCCP__LOG__COMMAND__KIND_SHUTDOWN_BEGUN] = 9,
          [TCCP__LOG__COMMAND__KIND_VM_BACKUP_SCHEDULED] = 8,
          [TCCP__LOG__COMMAND__KIND_VM_BACKUP_REQUESTED] = 8,
          [TCCP__LOG__COMMAND__KIND_VM_BACKUP_BEGUN] = 8,
          [TCCP__LOG__COMMAND__KIND_VM_BACKUP_MADE] = 8,
          [TCCP__LOG__COMMAND__KIND_VM_BACKUP_FAILED] = 8,
          [TCCP__LOG__COMMAND__KIND_VM_BACKUP_REMOVED] = 8,
          [TCCP__LOG__COMMAND__KIND_VM_SUSPEND_REQUESTED] = 7,
          [TCCP__LOG__COMMAND__KIND_VM_SUSPEND_FAILED] = 7,
          [TCCP__LOG__COMMAND__KIND_VM_MEMORY_FOUND] = 7,
          [TCCP__LOG__COMMAND__KIND_VM_CPU_REPORTED] = 8,
          [TCCP__LOG__COMMAND__KIND_ROLLBACK_SUSPECTED] = 8,
          [TCCP__LOG__COMMAND__KIND_SNAPSHOTS_REQUESTED] = 6),
    LATER(snapshot_header,
          [860 /* date_s */] = 9,
          [861 /* steady_s */] = 9,
          [862 /* date_offset_s */] = 9,
          [863 /* date_fell_at_s */] = 9,
          [16 /* level */] = 2,
          [160 /* audit_salt */] = 7,
          [161 /* audit_linked_from */] = 7,
          [162 /* audit_last_purge */] = 7,
          [400 /* audit_pruned_before */] = 8,
          [401 /* audit_last_prune */] = 8,
          [17 /* network_turn */] = 4),
    LATER(node_record,
          [1030 /* tenancy */] = 9,
          [380 /* standing_decided */] = 8,
          [381 /* cordon_decided */] = 8,
          [39 /* host */] = 2,
          [50 /* ek_not_after_s */] = 3,
          [60 /* traits */] = 5,
          [210 /* cpu_id */] = 8,
          [250 /* keyed_migration */] = 8,
          [61 /* failed_isolation */] = 5),
    LATER(vm_record,
          [870 /* in_place */] = 9,
          [880 /* rekey */] = 9,
          [930 /* shutdown */] = 9,
          [881 /* origin */] = 9,
          [820 /* refused_disk */] = 9,
          [821 /* disk_refusal */] = 9,
          [740 /* made_mark */] = 9,
          [741 /* accepted_mark */] = 9,
          [700 /* strict */] = 9,
          [540 /* owner_list */] = 8,
          [541 /* owner_table */] = 8,
          [542 /* launch_key */] = 8,
          [548 /* deletion_rank */] = 9,
          [549 /* former_owners */] = 9,
          [380 /* recall */] = 8,
          [41 /* lost_with_node */] = 2,
          [910 /* failure_count */] = 9,
          [42 /* missed_generation */] = 3,
          [43 /* guest */] = 4,
          [585 /* labels */] = 8,
          [586 /* labels_number */] = 8,
          [600 /* backups */] = 8,
          [44 /* disk */] = 4,
          [45 /* snapshots */] = 4,
          [50 /* health */] = 5,
          [160 /* last_entry */] = 7,
          [170 /* epoch */] = 7,
          [185 /* policy_change */] = 7,
          [186 /* policy_number */] = 7,
          [187 /* forgotten_policy_number */] = 7,
          [520 /* has_changed_boot_data */] = 8,
          [560 /* rescue */] = 8,
          [561 /* rescue_image */] = 8,
          [195 /* suspension */] = 7,
          [210 /* cpu_id */] = 8,
          [51 /* actions */] = 7),
    LATER(backup_plan,
          [60 /* keep_daily */] = 9,
          [61 /* keep_weekly */] = 9,
          [62 /* keep_monthly */] = 9),
    LATER(backup_attempt,
          [80 /* keyed_registration */] = 9,
          [60 /* date_s */] = 9,
          [61 /* steady_s */] = 9),
    LATER(policy_changed, [520 /* has_boot_data */] = 8),
    LATER(restart_authorized,
          [740 /* accepts_rollback */] = 9,
          [560 /* rescue */] = 8,
          [561 /* rescue_image */] = 8,
          [562 /* start_generation */] = 8),
    LATER(suspension_record, [270 /* doubt */] = 8),
    LATER(level_raised, [160 /* audit_salt */] = 7),
    LATER(recovered,
          [380 /* lost */] = 8,
          [381 /* facts */] = 8,
          [420 /* lost_epoch */] = 8,
          [160 /* signed_order */] = 7),
    LATER(user_record,
          [380 /* decided */] = 8,
          [381 /* unreviewed_s */] = 8,
          [6 /* sponsor */] = 7),
    LATER(perimeter_record,
          [700 /* strict */] = 9,
          [701 /* strict_lapsed_epoch */] = 9,
          [702 /* successor_strict */] = 9,
          [380 /* lost */] = 8,
          [381 /* unreviewed_s */] = 8,
          [6 /* era */] = 3,
          [7 /* manifest_version_min */] = 3,
          [160 /* recovery_order */] = 7,
          [420 /* lost_epoch */] = 8,
          [421 /* handover_era */] = 8,
          [8 /* closed_members */] = 7,
          [170 /* former_seeds */] = 7,
          [171 /* successor_epoch */] = 7,
          [172 /* successor_former_seeds */] = 7,
          [173 /* successor_closed_members */] = 7,
          [270 /* rollback_suspected_s */] = 8,
          [20 /* backup_fetched_s */] = 7,
          [21 /* backup_epoch */] = 7,
          [22 /* backup_succession */] = 7,
          [23 /* succession_epoch */] = 7),
    LATER(handed_over, [700 /* strict */] = 9),
    LATER(perimeter_change,
          [700 /* strict */] = 9,
          [4 /* closed_members */] = 7,
          [170 /* former_seeds */] = 7,
          [15 /* catches_up */] = 7),
    LATER(quota, [1030 /* dedicated */] = 9),
    LATER(renewal, [6 /* traits_changed */] = 7, [1030 /* tenancy */] = 9),
    LATER(node_registered,
          [1030 /* tenancy */] = 9,
          [11 /* ek_not_after_s */] = 3,
          [250 /* keyed_migration */] = 8,
          [20 /* traits */] = 5),
    LATER(host_resources,
          [760 /* capabilities */] = 9,
          [5 /* guest_version */] = 4,
          [6 /* cpu_level */] = 4,
          [7 /* firmwares */] = 4,
          [8 /* networks */] = 4,
          [9 /* storage */] = 4,
          [10 /* disk_space */] = 4,
          [11 /* second_disks */] = 5,
          [20 /* health_version */] = 5,
          [12 /* disk_backups */] = 6,
          [85 /* unmarked */] = 7,
          [205 /* vtpm */] = 7,
          [210 /* version */] = 8,
          [211 /* commit */] = 8,
          [212 /* checks_cpu */] = 8,
          [450 /* drive */] = 8,
          [452 /* bond_degraded */] = 9,
          [600 /* has_pool */] = 8),
    LATER(host_reported, [210 /* cpu */] = 8),
    LATER(launch_authorized,
          [880 /* predecessor */] = 9,
          [881 /* exported_generation */] = 9,
          [700 /* strict */] = 9,
          [11 /* guest */] = 4,
          [440 /* stays_stopped */] = 8,
          [780 /* local_disk */] = 9,
          [12 /* second_disks */] = 6),
    LATER(vm_stop_requested, [2 /* grace_ms */] = 4, [3 /* waits_for_disk */] = 9),
    LATER(vm_reboot_requested, [3 /* waits_for_disk */] = 9),
    LATER(disk_leftover, [3 /* generation */] = 9),
    LATER(guest_record, [12 /* waits_for_disk */] = 9),
    LATER(vm_stopped,
          [820 /* refused_disk */] = 9,
          [821 /* disk_refusal */] = 9,
          [195 /* saved_generation */] = 7,
          [4 /* last_words */] = 4,
          [5 /* disk */] = 4,
          [6 /* found */] = 4,
          [7 /* second_disks */] = 5,
          [8 /* disk_id */] = 5),
    LATER(snapshot_record,
          [12 /* network */] = 4,
          [13 /* quota */] = 4,
          [14 /* second_disk */] = 5,
          [15 /* cpu */] = 8,
          [16 /* team_document */] = 9),
    LATER(vm_allowed, [1050 /* team */] = 9, [1051 /* team_version */] = 9),
    LATER(migration_reported,
          [5 /* disk */] = 4,
          [6 /* second_disks */] = 5),
    LATER(disks_opened,
          [3 /* second_disks */] = 5,
          [4 /* disk_id */] = 5,
          [5 /* disk_generation */] = 5),
    LATER(vm_deleted, [2 /* keep_files */] = 7),
    LATER(disk_removed, [2 /* keep_files */] = 7),
    LATER(disk_record, [9 /* keep_files */] = 7),
    LATER(disk_accepted, [3 /* disk_id */] = 5),
    LATER(disk_snapshots, [360 /* deleted */] = 8,
          [361 /* unconfirmed_below */] = 8,
          [870 /* tpm_snapshot */] = 9,
          [871 /* tpm_sequence */] = 9,
          [362 /* begun_restore */] = 8),
    LATER(disk_resized, [3 /* disk_id */] = 5),
    LATER(snapshot_named, [3 /* disk_id */] = 5, [780 /* more_disk_ids */] = 9),
    LATER(restore_cancelled, [2 /* disk_id */] = 5, [780 /* more_disk_ids */] = 9),
    LATER(snapshot_numbered, [3 /* disk_id */] = 5),
    LATER(snapshot_taken, [4 /* disk_id */] = 5),
    LATER(snapshot_failed, [4 /* disk_id */] = 5),
    LATER(guest_traits,
          [7 /* image_has_disks */] = 6,
          [100 /* guest_version */] = 7,
          [205 /* vtpm */] = 7,
          [300 /* machine_options */] = 8,
          [950 /* share_service */] = 9),
    LATER(second_disk_record,
          [780 /* last_vm_name */] = 9,
          [549 /* former_owners */] = 9,
          [740 /* made_mark */] = 9,
          [741 /* accepted_mark */] = 9,
          [700 /* strict */] = 9,
          [540 /* owner_list */] = 8,
          [541 /* owner_table */] = 8,
          [16 /* origin */] = 6,
          [80 /* shares_name */] = 7,
          [81 /* may_have_discards */] = 7,
          [360 /* destination */] = 8,
          [580 /* detach_grace_ms */] = 8,
          [82 /* hosts */] = 7),
    LATER(disk_attached, [740 /* accepts_rollback */] = 9),
    LATER(vm_backup_scheduled,
          [60 /* deletes_at_once */] = 9, [20 /* salt */] = 9, [21 /* forgotten_place */] = 9),
    LATER(vm_backup_begun, [20 /* salt */] = 9),
    LATER(vm_backup_made, [80 /* is_authenticated */] = 9),
    LATER(vm_backup_ended, [80 /* damaged_s */] = 9),
    LATER(disk_snapshot, [840 /* is_thin */] = 9, [870 /* expires_s */] = 9),
    LATER(vm_backups_record,
          [840 /* needs_copies */] = 9,
          [60 /* reported_problem */] = 9,
          [20 /* place */] = 9,
          [21 /* salt */] = 9,
          [22 /* needs_salt */] = 9,
          [23 /* earlier */] = 9,
          [24 /* predecessors */] = 9),
    LATER(kept_backup,
          [60 /* date_s */] = 9,
          [61 /* steady_s */] = 9,
          [62 /* lag_s */] = 9,
          [63 /* spared_until_s */] = 9,
          [64 /* was_requested */] = 9,
          [65 /* is_authenticated */] = 9,
          [66 /* is_damaged */] = 9, [20 /* place */] = 9),
    LATER(expired_backup, [20 /* place */] = 9),
    LATER(disk_added, [540 /* owner_list */] = 8),
    LATER(disk_found,
          [540 /* owner_list */] = 8,
          [380 /* allow */] = 8,
          [381 /* allow_number */] = 8),
    LATER(vm_located, [80 /* hardware */] = 7),
    LATER(vm_policy,
          [10 /* health */] = 5,
          [190 /* max_pause_ms */] = 7,
          [195 /* may_suspend */] = 7,
          [520 /* spread */] = 8,
          [1000 /* private_network */] = 9,
          [1030 /* dedicated */] = 9,
          [470 /* token_issuer */] = 8),
    LATER(health_policy, [7 /* token_needs */] = 7),
    LATER(health_resumed, [120 /* grace_ms */] = 7),
    LATER(health_record, [120 /* grace_until_s */] = 7),
    // clang-format on
};

/* NULL: all of it is of LEVEL_FIRST. */
static const struct later *later_of(const void *descriptor)
{
    for (size_t i = 0; i < ARRAY_SIZE(laters); i++) {
        if (laters[i].descriptor == descriptor) {
            return &laters[i];
        }
    }
    return NULL;
}

static uint32_t level_in(const struct later *later, uint32_t number)
{
    return later && number < later->count && later->levels[number] ? later->levels[number]
                                                                   : LEVEL_FIRST;
}

uint32_t level_of(const void *descriptor, uint32_t number)
{
    return level_in(later_of(descriptor), number);
}

uint32_t level_of_after(uint64_t after_ms)
{
    return after_ms > UINT64_C(24) * 3600 * 1000 ? 3 : LEVEL_FIRST;
}

uint32_t level_of_property(uint32_t property)
{
    return property >= PROPERTY_COVERT ? LEVEL_COVERT_CHANNEL : LEVEL_HEALTH;
}

/* The highest property that the message itself names, or that its list has to; -1: none. */
static int64_t last_property(const ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *descriptor = message->descriptor;

    if (descriptor == &tccp__log__health_rule__descriptor) {
        return ((const Tccp__Log__HealthRule *)message)->property;
    }
    if (descriptor == &tccp__log__health_item__descriptor) {
        return ((const Tccp__Log__HealthItem *)message)->property;
    }
    if (descriptor == &tccp__log__health_watch__descriptor) {
        return ((const Tccp__Log__HealthWatch *)message)->property;
    }
    if (descriptor == &tccp__log__health_event__descriptor) {
        return ((const Tccp__Log__HealthEvent *)message)->property;
    }
    if (descriptor == &tccp__log__health_record__descriptor) {
        return ((const Tccp__Log__HealthRecord *)message)->cause;
    }
    if (descriptor == &tccp__log__health_judged__descriptor) {
        return (int64_t)((const Tccp__Log__HealthJudged *)message)->n_items - 1;
    }
    if (descriptor == &tccp__log__health_watched__descriptor) {
        const uint32_t bits = ((const Tccp__Log__HealthWatched *)message)->properties;

        return bits ? 31 - __builtin_clz(bits) : -1;
    }
    return -1;
}

static uint32_t traits_named(const ProtobufCMessage *message)
{
    if (message->descriptor == &tccp__log__health_policy__descriptor) {
        return ((const Tccp__Log__HealthPolicy *)message)->host_traits;
    }
    if (message->descriptor == &tccp__log__node_registered__descriptor) {
        return ((const Tccp__Log__NodeRegistered *)message)->traits;
    }
    if (message->descriptor == &tccp__log__node_record__descriptor) {
        return ((const Tccp__Log__NodeRecord *)message)->traits;
    }
    return 0;
}

/* Formats 2 and 3 came with new fields, which have levels of their own. */
static uint32_t level_of_format(uint32_t version)
{
    if (version >= GUEST_VERSION_FIFTH) {
        return LEVEL_FIFTH_FORMAT;
    }
    return version >= GUEST_VERSION_INTEGRITY ? LEVEL_INTEGRITY : LEVEL_FIRST;
}

/* Returns 0 for a set with an unknown capability. */
static uint32_t level_of_capabilities(uint64_t set)
{
    for (uint32_t level = LEVEL_FIRST; level <= LEVEL_LATEST; level++) {
        if ((set & ~capabilities_at_level(level)) == 0) {
            return level;
        }
    }
    return 0;
}

/* Of values beyond a limit that has widened. */
static uint32_t limits_level(const ProtobufCMessage *message)
{
    const int64_t property = last_property(message);

    if (traits_named(message) >> TRAIT_HOST_PROFILE & 1) {
        return LEVEL_HOST_PROFILE;
    }
    if (message->descriptor == &tccp__log__guest_traits__descriptor) {
        return level_of_format(((const Tccp__Log__GuestTraits *)message)->guest_version);
    }
    if (message->descriptor == &tccp__log__host_resources__descriptor) {
        return level_of_capabilities(((const Tccp__Log__HostResources *)message)->capabilities);
    }
    if (message->descriptor == &tccp__log__vm_policy__descriptor) {
        return level_of_after(((const Tccp__Log__VmPolicy *)message)->after_ms);
    }
    return property < 0 ? LEVEL_FIRST : level_of_property((uint32_t)property);
}

static const void *at(const ProtobufCMessage *message, unsigned offset)
{
    return (const uint8_t *)message + offset;
}

static uint32_t higher(uint32_t one, uint32_t other)
{
    return one > other ? one : other;
}

static size_t repeated_count(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    size_t count;

    memcpy(&count, at(message, field->quantifier_offset), sizeof count);
    return count;
}

/* As on the wire: a field of proto3 that has its default is not there. */
static bool is_present(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    static const uint8_t zero[8];
    const void *value = at(message, field->offset);
    ProtobufCBinaryData data;
    const char *text;
    uint32_t chosen;

    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        return repeated_count(message, field) > 0;
    }
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        memcpy(&chosen, at(message, field->quantifier_offset), sizeof chosen);
        return chosen == field->id;
    }
    switch (field->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        return memcmp(value, zero, sizeof(void *)) != 0;
    case PROTOBUF_C_TYPE_STRING:
        memcpy(&text, value, sizeof text);
        return text && text[0] != '\0';
    case PROTOBUF_C_TYPE_BYTES:
        memcpy(&data, value, sizeof data);
        return data.len > 0;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return memcmp(value, zero, 8) != 0;
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_SINT32:
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_FLOAT:
    case PROTOBUF_C_TYPE_BOOL:
    case PROTOBUF_C_TYPE_ENUM:
        break;
    }
    return memcmp(value, zero, 4) != 0;
}

/* Of what the field holds; 0: not known. */
static uint32_t content_level(const ProtobufCMessage *message,
                              const ProtobufCFieldDescriptor *field)
{
    bool repeated = field->label == PROTOBUF_C_LABEL_REPEATED;
    size_t count = repeated ? repeated_count(message, field) : 1;
    size_t size = field->type == PROTOBUF_C_TYPE_MESSAGE ? sizeof(void *) : sizeof(uint32_t);
    const uint8_t *items = at(message, field->offset);
    uint32_t level = LEVEL_FIRST;

    if (field->type != PROTOBUF_C_TYPE_MESSAGE && field->type != PROTOBUF_C_TYPE_ENUM) {
        return level;
    }
    if (repeated) {
        memcpy(&items, items, sizeof items);
    }
    for (size_t i = 0; i < count; i++) {
        const ProtobufCMessage *item;
        uint32_t value, item_level;

        if (field->type == PROTOBUF_C_TYPE_ENUM) {
            memcpy(&value, items + i * size, sizeof value);
            item_level = level_of(field->descriptor, value);
        } else {
            memcpy(&item, items + i * size, sizeof(const ProtobufCMessage *));
            item_level = message_level(item);
        }
        if (item_level == 0) {
            return 0;
        }
        level = higher(level, item_level);
    }
    return level;
}

/* The level so far and that of the field, if it is there; 0 stays 0. */
static uint32_t with_field(uint32_t level, const struct later *later,
                           const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    uint32_t content;

    if (level == 0 || !field || !is_present(message, field)) {
        return level;
    }
    content = content_level(message, field);
    return content == 0 ? 0 : higher(higher(level, content), level_in(later, field->id));
}

uint32_t message_level(const ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *descriptor = message->descriptor;
    const struct later *later = later_of(descriptor);
    uint32_t level = message->n_unknown_fields > 0 ? 0 : limits_level(message);
    unsigned count = descriptor->n_fields;

    if (descriptor == &tccp__log__command__descriptor) {
        level = with_field(level, later, message, envelope_kind(message));
        count = envelope_head_count(descriptor);
    }
    for (unsigned i = 0; i < count; i++) {
        level = with_field(level, later, message, &descriptor->fields[i]);
    }
    return level;
}

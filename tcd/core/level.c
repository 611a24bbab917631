#include "tcd/core/level.h"

#include "lib/base/status.h"
#include "lib/health/property.h"
#include "proto/command.pb-c.h"

#include <stdbool.h>
#include <string.h>

enum { FIELD_NUMBER_END = 256 }; /* in proto/command.proto */

/* What came after LEVEL_FIRST: fields by their message and number (kinds of commands are fields of
 * Command), values of enums by their enum and value. */
static const struct {
    const void *descriptor;
    uint32_t number, level;
} later[] = {
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_LEVEL_RAISED, 2},
    {&tccp__log__snapshot_header__descriptor, 16 /* level */, 2},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_HOST_REPORTED, 2},
    {&tccp__log__node_record__descriptor, 39 /* host */, 2},
    {&tccp__log__vm_record__descriptor, 41 /* lost_with_node */, 2},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_RECOVERED, 3},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_VM_LOCATED, 3},
    {&tccp__log__perimeter_record__descriptor, 6 /* era */, 3},
    {&tccp__log__perimeter_record__descriptor, 7 /* manifest_version_min */, 3},
    {&tccp__log__vm_record__descriptor, 42 /* missed_generation */, 3},
    {&tccp__log__node_registered__descriptor, 11 /* ek_not_after_s */, 3},
    {&tccp__log__node_record__descriptor, 50 /* ek_not_after_s */, 3},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_NETWORK_ADDED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_NETWORK_REMOVED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_QUOTA_SET, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_QUOTA_REMOVED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_VM_REBOOT_REQUESTED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_VM_REBOOTED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_VM_ALLOWED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_VM_RESIZED, 4},
    {&tccp__log__host_resources__descriptor, 5 /* guest_version */, 4},
    {&tccp__log__host_resources__descriptor, 6 /* cpu_level */, 4},
    {&tccp__log__host_resources__descriptor, 7 /* firmwares */, 4},
    {&tccp__log__host_resources__descriptor, 8 /* networks */, 4},
    {&tccp__log__launch_authorized__descriptor, 11 /* guest */, 4},
    {&tccp__log__vm_stop_requested__descriptor, 2 /* grace_ms */, 4},
    {&tccp__log__vm_stopped__descriptor, 4 /* last_words */, 4},
    {&tccp__log__snapshot_header__descriptor, 17 /* network_turn */, 4},
    {&tccp__log__snapshot_record__descriptor, 12 /* network */, 4},
    {&tccp__log__snapshot_record__descriptor, 13 /* quota */, 4},
    {&tccp__log__vm_record__descriptor, 43 /* guest */, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_DISKS_OPENED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_DISKS_NOTED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_DISK_ACCEPTED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_DISK_RESIZED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_DISK_ERASED, 4},
    {&tccp__log__host_resources__descriptor, 9 /* storage */, 4},
    {&tccp__log__host_resources__descriptor, 10 /* disk_space */, 4},
    {&tccp__log__vm_stopped__descriptor, 5 /* disk */, 4},
    {&tccp__log__vm_stopped__descriptor, 6 /* found */, 4},
    {&tccp__log__migration_reported__descriptor, 5 /* disk */, 4},
    {&tccp__log__vm_record__descriptor, 44 /* disk */, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_SNAPSHOT_REQUESTED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_SNAPSHOT_ASSIGNED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_SNAPSHOT_TAKEN, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_SNAPSHOT_FAILED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_SNAPSHOT_DELETED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_SNAPSHOT_RESTORED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_RESTORE_CANCELLED, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_DISK_TIDIED, 4},
    {&tccp__log__vm_record__descriptor, 45 /* snapshots */, 4},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_DISK_ADDED, 5},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_DISK_ATTACHED, 5},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_ATTACH_FAILED, 5},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_DISK_DETACHED, 5},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_DISK_REMOVED, 5},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_SECOND_DISK_ERASED, 5},
    {&tccp__log__host_resources__descriptor, 11 /* second_disks */, 5},
    {&tccp__log__vm_stopped__descriptor, 7 /* second_disks */, 5},
    {&tccp__log__vm_stopped__descriptor, 8 /* disk_id */, 5},
    {&tccp__log__migration_reported__descriptor, 6 /* second_disks */, 5},
    {&tccp__log__disks_opened__descriptor, 3 /* second_disks */, 5},
    {&tccp__log__disks_opened__descriptor, 4 /* disk_id */, 5},
    {&tccp__log__disks_opened__descriptor, 5 /* disk_generation */, 5},
    {&tccp__log__disk_accepted__descriptor, 3 /* disk_id */, 5},
    {&tccp__log__disk_resized__descriptor, 3 /* disk_id */, 5},
    {&tccp__log__snapshot_named__descriptor, 3 /* disk_id */, 5},
    {&tccp__log__restore_cancelled__descriptor, 2 /* disk_id */, 5},
    {&tccp__log__snapshot_numbered__descriptor, 3 /* disk_id */, 5},
    {&tccp__log__snapshot_taken__descriptor, 4 /* disk_id */, 5},
    {&tccp__log__snapshot_failed__descriptor, 4 /* disk_id */, 5},
    {&tccp__log__snapshot_record__descriptor, 14 /* second_disk */, 5},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_SNAPSHOTS_REQUESTED, 6},
    {&tccp__log__host_resources__descriptor, 12 /* disk_backups */, 6},
    {&tccp__log__launch_authorized__descriptor, 12 /* second_disks */, 6},
    {&tccp__log__guest_traits__descriptor, 7 /* image_has_disks */, 6},
    {&tccp__log__second_disk_record__descriptor, 16 /* origin */, 6},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_HEALTH_WATCHED, 5},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_HEALTH_JUDGED, 5},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_HEALTH_RESUMED, 5},
    {&tccp__log__command__descriptor, TCCP__LOG__COMMAND__KIND_HEALTH_PROFILED, 5},
    {&tccp__log__host_resources__descriptor, 20 /* health_version */, 5},
    {&tccp__log__vm_policy__descriptor, 10 /* health */, 5},
    {&tccp__log__vm_record__descriptor, 50 /* health */, 5},
    {&tccp__log__node_registered__descriptor, 20 /* traits */, 5},
    {&tccp__log__node_record__descriptor, 60 /* traits */, 5},
    {&tccp__log__node_record__descriptor, 61 /* failed_isolation */, 5},
};

uint32_t level_of(const void *descriptor, uint32_t number)
{
    for (size_t i = 0; i < sizeof later / sizeof later[0]; i++) {
        if (later[i].descriptor == descriptor && later[i].number == number) {
            return later[i].level;
        }
    }
    return LEVEL_FIRST;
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

/* Of values beyond a limit that has widened. */
static uint32_t limits_level(const ProtobufCMessage *message)
{
    const int64_t property = last_property(message);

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
            memcpy(&item, items + i * size, sizeof item);
            item_level = message_level(item);
        }
        if (item_level == 0) {
            return 0;
        }
        level = higher(level, item_level);
    }
    return level;
}

/* One pass for all fields of a message: every member does this for every command. */
static uint32_t fields_level(const void *descriptor, const bool is_there[FIELD_NUMBER_END])
{
    uint32_t level = LEVEL_FIRST;

    for (size_t i = 0; i < sizeof later / sizeof later[0]; i++) {
        if (later[i].descriptor == descriptor && is_there[later[i].number]) {
            level = higher(level, later[i].level);
        }
    }
    return level;
}

uint32_t message_level(const ProtobufCMessage *message)
{
    uint32_t level = limits_level(message);
    bool is_there[FIELD_NUMBER_END] = {false};

    if (message->n_unknown_fields > 0) {
        return 0;
    }
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        uint32_t content;

        ASSERT(field->id < FIELD_NUMBER_END);
        if (!is_present(message, field)) {
            continue;
        }
        content = content_level(message, field);
        if (content == 0) {
            return 0;
        }
        level = higher(level, content);
        is_there[field->id] = true;
    }
    return higher(level, fields_level(message->descriptor, is_there));
}

#include "lib/base/capability.h"

#include "lib/base/status.h"
#include "proto/node.pb-c.h"

#include <stdbool.h>
#include <string.h>

#define FIELD(type, field) .message = #type, .offset = offsetof(Tccp__##type, field)
#define FORMAT(version) .guest_version = (version)
#define HEALTH(version) .health_version = (version)
#define FLAG(field) FIELD(HostReport, field)
#define BIT(unused) FIELD(HostReport, capabilities)
#define HELLO(field) FIELD(RegisterHello, field)
#define INVENTORY(field) FIELD(VmInventory, field)
#define ROW(name, bit, level, form, argument) {CAPABILITY_##name, level, form(argument)},

static const struct row {
    uint64_t capability;
    uint32_t level, guest_version, health_version;
    const char *message; /* NULL if a version implies the capability */
    size_t offset;
} rows[] = {CAPABILITY_LIST(ROW)};

static bool is_in(const struct row *row, const ProtobufCMessage *message)
{
    return row->message && strcmp(row->message, message->descriptor->short_name) == 0;
}

uint64_t capabilities_read(const ProtobufCMessage *message)
{
    uint64_t set = 0;

    for (const struct row *row = rows; row < rows + ARRAY_SIZE(rows); row++) {
        const void *field = (const char *)message + row->offset;

        if (is_in(row, message) && (row->capability & CAPABILITY_BITS)) {
            set |= row->capability & *(const uint64_t *)field;
        } else if (is_in(row, message) && *(const protobuf_c_boolean *)field) {
            set |= row->capability;
        }
    }
    return set;
}

void capabilities_write(uint64_t set, ProtobufCMessage *message)
{
    for (const struct row *row = rows; row < rows + ARRAY_SIZE(rows); row++) {
        void *field = (char *)message + row->offset;

        if (is_in(row, message) && (row->capability & CAPABILITY_BITS)) {
            *(uint64_t *)field = set & CAPABILITY_BITS;
        } else if (is_in(row, message)) {
            *(protobuf_c_boolean *)field = (set & row->capability) != 0;
        }
    }
}

uint64_t capabilities_of_versions(uint32_t guest_version, uint32_t health_version)
{
    uint64_t set = 0;

    for (const struct row *row = rows; row < rows + ARRAY_SIZE(rows); row++) {
        if (!row->message && guest_version >= row->guest_version &&
            health_version >= row->health_version) {
            set |= row->capability;
        }
    }
    return set;
}

uint64_t capabilities_at_level(uint32_t level)
{
    uint64_t set = 0;

    for (const struct row *row = rows; row < rows + ARRAY_SIZE(rows); row++) {
        if (row->level != 0 && level >= row->level) {
            set |= row->capability;
        }
    }
    return set;
}

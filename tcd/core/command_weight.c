#include "tcd/core/command.h"

#include "proto/command.pb-c.h"

enum {
    ACTOR_FIELD = 4,
    KIND_FIELD_MIN = 10,
    WIRE_VARINT = 0,
    WIRE_SIZED = 2,
    VARINT_SIZE_MAX = 10
};

static uint64_t varint_read(struct reader *reader)
{
    uint64_t value = 0;

    for (unsigned i = 0; i < VARINT_SIZE_MAX; i++) {
        uint8_t byte = reader_u8(reader);

        value |= (uint64_t)(byte & 0x7f) << (7 * i);
        if (!(byte & 0x80)) {
            return value;
        }
    }
    reader_require(reader, false);
    return 0;
}

/* Only the heads of the outermost fields are looked at: the command is unpacked when it is applied.
 */
bool command_takes_trust(struct view command)
{
    struct reader reader = reader_of(command);
    bool has_actor = false;

    while (!reader.bad && reader.left > 0) {
        uint64_t head = varint_read(&reader), field = head >> 3, size;

        if ((head & 7) == WIRE_VARINT) {
            (void)varint_read(&reader);
            continue;
        }
        size = varint_read(&reader);
        reader_require(&reader, (head & 7) == WIRE_SIZED && size <= reader.left);
        if (field == ACTOR_FIELD) {
            has_actor = size > 0;
        } else if (field >= KIND_FIELD_MIN) {
            return field == TCCP__LOG__COMMAND__KIND_MANIFEST_APPLIED ||
                   field == TCCP__LOG__COMMAND__KIND_ENDORSEMENT_APPLIED ||
                   field == TCCP__LOG__COMMAND__KIND_SUCCESSION_APPLIED ||
                   field == TCCP__LOG__COMMAND__KIND_MEMBER_JOINED ||
                   field == TCCP__LOG__COMMAND__KIND_MEMBER_REMOVED ||
                   field == TCCP__LOG__COMMAND__KIND_RECOVERED ||
                   field == TCCP__LOG__COMMAND__KIND_USER_REMOVED ||
                   field == TCCP__LOG__COMMAND__KIND_NODE_REVOKED ||
                   (field == TCCP__LOG__COMMAND__KIND_NODE_QUARANTINED && has_actor);
        }
        (void)reader_view(&reader, reader.bad ? 0 : (size_t)size);
    }
    return false;
}

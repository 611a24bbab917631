/* How nodeagent/launcher/message.h reads notices. Only the agent does, so it is no part of the
 * launcher's program. */
#include "nodeagent/launcher/message.h"

#include "lib/base/fields.h"

static void parse_answer(struct reader *reader, struct launcher_notice *notice)
{
    char name[64];

    notice->tag = reader_u32(reader);
    notice->status = reader_u8_below(reader, STATUS_COUNT);
    reader_text16(reader, name, sizeof name);
    reader_text16(reader, notice->refusal.detail, sizeof notice->refusal.detail);
    notice->refusal.code = refusal_of_name(name);
    reader_require(reader, notice->refusal.code < REFUSAL_CODE_COUNT);
    if (!reader_done(reader)) {
        notice->reset_count = reader_u64(reader);
        reader_require(reader, notice->reset_count != 0);
    }
}

enum status launcher_notice_parse(struct view message, struct launcher_notice *ret_notice)
{
    struct reader reader = reader_of(message);
    struct launcher_notice notice = {0};
    uint8_t kind = reader_u8(&reader);

    reader_require(&reader, message.size <= LAUNCHER_MESSAGE_SIZE_MAX);
    reader_require(&reader, kind >= LAUNCHER_ANSWER && kind <= LAUNCHER_GONE);
    if (reader.bad) {
        return STATUS_MALFORMED;
    }
    notice.kind = (enum launcher_notice_kind)kind;
    if (notice.kind == LAUNCHER_ANSWER) {
        parse_answer(&reader, &notice);
    } else {
        notice.tag = reader_u32(&reader);
        reader_copy(&reader, notice.vm.bytes, sizeof notice.vm.bytes);
        notice.generation = reader_u64(&reader);
        notice.registration = reader_u64(&reader);
    }
    switch (notice.kind) {
    case LAUNCHER_ANSWER:
        break;
    case LAUNCHER_INVENTORY:
        notice.state = reader_u8_below(&reader, GUEST_STATE_COUNT);
        notice.deadline_ms = reader_u64(&reader);
        notice.memory_mib = reader_u32(&reader);
        notice.has_run = reader_bool(&reader);
        break;
    case LAUNCHER_STATE:
        notice.state = reader_u8_below(&reader, GUEST_STATE_COUNT);
        break;
    case LAUNCHER_GONE:
        notice.was_killed = reader_bool(&reader);
        reader_text16(&reader, notice.detail, sizeof notice.detail);
        break;
    }
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    *ret_notice = notice;
    return STATUS_OK;
}

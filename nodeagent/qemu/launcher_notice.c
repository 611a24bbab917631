/* How nodeagent/launcher/message.h reads notices. Only the agent does, so it is no part of the
 * launcher's program. */
#include "nodeagent/launcher/message.h"

#include <string.h>

static void read_text(struct reader *reader, char *ret_text, size_t size)
{
    struct view text = reader_sized16(reader, size - 1);

    if (text.size) {
        memcpy(ret_text, text.data, text.size);
    }
    ret_text[text.size] = '\0';
}

static void parse_answer(struct reader *reader, struct launcher_notice *notice)
{
    char name[64];
    uint8_t status;

    notice->tag = reader_u32(reader);
    status = reader_u8(reader);
    read_text(reader, name, sizeof name);
    read_text(reader, notice->refusal.detail, sizeof notice->refusal.detail);
    notice->refusal.code = refusal_of_name(name);
    reader_require(reader, status < STATUS_COUNT && notice->refusal.code < REFUSAL_CODE_COUNT);
    notice->status = (enum status)status;
    if (!reader_done(reader)) {
        notice->reset_count = reader_u64(reader);
        reader_require(reader, notice->reset_count != 0);
    }
}

static void read_state(struct reader *reader, enum guest_state *ret_state)
{
    uint8_t state = reader_u8(reader);

    reader_require(reader, state < GUEST_STATE_COUNT);
    *ret_state = (enum guest_state)state;
}

static bool read_bool(struct reader *reader)
{
    uint8_t value = reader_u8(reader);

    reader_require(reader, value <= 1);
    return value;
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
        read_state(&reader, &notice.state);
        notice.deadline_ms = reader_u64(&reader);
        notice.memory_mib = reader_u32(&reader);
        notice.has_run = read_bool(&reader);
        break;
    case LAUNCHER_STATE:
        read_state(&reader, &notice.state);
        break;
    case LAUNCHER_GONE:
        notice.was_killed = read_bool(&reader);
        read_text(&reader, notice.detail, sizeof notice.detail);
        break;
    }
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    *ret_notice = notice;
    return STATUS_OK;
}

unsigned launcher_notice_fd_count(const struct launcher_notice *notice)
{
    /* Only START's answer has them; whoever asked knows, so an answer may have none or all. */
    return notice->kind == LAUNCHER_INVENTORY ? VM_FD_COUNT_FIRST : 0;
}

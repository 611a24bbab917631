#include "nodeagent/health/monitor_message.h"

#include "lib/base/fields.h"
#include "lib/protocol/vm/guest_machine.h"

enum {
    MESSAGE_SIZE_MAX = 16 * 1024, /* bytes */
    FINDING_NAME_SIZE = 48,       /* characters, with the NUL */
    LEFT_OUT_MAX = 1000000,
};

/* --- requests --- */

enum status monitor_request_encode(const struct monitor_request *request, struct bytes *ret_message)
{
    OWN(writer) struct writer writer = writer_new(MESSAGE_SIZE_MAX);

    writer_u8(&writer, (uint8_t)request->kind);
    if (request->kind == MONITOR_SETUP) {
        writer_u64(&writer, request->low_size);
        writer_u16(&writer, (uint16_t)request->cpu_count);
    } else if (request->kind == MONITOR_SCAN) {
        writer_u8(&writer, request->is_overdue);
    } else if (request->is_starved) {
        writer_u8(&writer, true);
    }
    return writer_take(&writer, ret_message);
}

enum status monitor_request_parse(struct view message, struct monitor_request *ret_request)
{
    struct reader reader = reader_of(message);
    const uint8_t kind = reader_u8(&reader);
    struct monitor_request request = {0};

    reader_require(&reader, kind >= MONITOR_SETUP && kind <= MONITOR_REGISTERS);
    if (kind == MONITOR_SETUP) {
        request.low_size = reader_u64(&reader);
        request.cpu_count = reader_u16(&reader);
        reader_require(&reader, request.cpu_count >= 1 && request.cpu_count <= GUEST_VCPUS_MAX);
    } else if (kind == MONITOR_SCAN) {
        request.is_overdue = reader_bool(&reader);
    } else if (!reader_done(&reader)) {
        request.is_starved = reader_bool(&reader);
        reader_require(&reader, request.is_starved);
    }
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    request.kind = (enum monitor_request_kind)kind;
    *ret_request = request;
    return STATUS_OK;
}

/* --- answers --- */

static void finding_write(struct writer *writer, enum health_finding finding, const char *subject)
{
    writer_sized16(writer, view_string(health_finding_name(finding)));
    writer_sized16(writer, view_string(subject));
}

enum status monitor_answer_encode(const struct monitor_answer *answer, struct bytes *ret_message)
{
    OWN(writer) struct writer writer = writer_new(MESSAGE_SIZE_MAX);
    const struct scan_result *result = &answer->result;
    const struct health_findings *findings = &result->findings;

    writer_u8(&writer, (uint8_t)answer->kind);
    if (answer->kind == MONITOR_RESULT) {
        writer_u8(&writer, result->has_boot);
        writer_view(&writer, digest_view(&result->place));
        writer_view(&writer, digest_view(&result->constants));
        writer_u32(&writer, result->look_count);
        writer_u32(&writer, findings->left_out < LEFT_OUT_MAX ? findings->left_out : LEFT_OUT_MAX);
        for (unsigned i = 0; i < FOUND_COUNT; i++) {
            if (findings->has[i]) {
                finding_write(&writer, (enum health_finding)i, "");
            }
        }
        for (unsigned i = 0; i < findings->count; i++) {
            finding_write(&writer, findings->items[i].finding, findings->items[i].subject);
        }
    }
    return writer_take(&writer, ret_message);
}

static void result_read(struct reader *reader, struct scan_result *result)
{
    result->has_boot = reader_bool(reader);
    reader_copy(reader, result->place.bytes, sizeof result->place.bytes);
    reader_copy(reader, result->constants.bytes, sizeof result->constants.bytes);
    result->look_count = reader_u32(reader);
    result->findings.left_out = reader_u32(reader);
    reader_require(reader, result->findings.left_out <= LEFT_OUT_MAX);
    while (!reader->bad && !reader_done(reader)) {
        char name[FINDING_NAME_SIZE], subject[HEALTH_SUBJECT_LENGTH_MAX + 1];
        enum health_finding finding = FOUND_NO_MONITOR;

        reader_text16(reader, name, sizeof name);
        reader_text16(reader, subject, sizeof subject);
        /* A guest that has taken its monitor over must not be able to accuse its host. */
        reader_require(reader,
                       health_finding_by_name(name, &finding) && finding >= FOUND_FIRST_OF_SCANS);
        reader_require(reader, !subject[0] || result->findings.count < HEALTH_ITEM_COUNT_MAX);
        health_findings_add(&result->findings, finding, subject);
    }
}

enum status monitor_answer_parse(struct view message, struct monitor_answer *ret_answer)
{
    struct reader reader = reader_of(message);
    const uint8_t kind = reader_u8(&reader);
    struct monitor_answer answer = {0};

    reader_require(&reader, message.size <= MESSAGE_SIZE_MAX);
    reader_require(&reader, kind == MONITOR_WANTS_REGISTERS || kind == MONITOR_RESULT);
    if (kind == MONITOR_RESULT) {
        result_read(&reader, &answer.result);
    }
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    answer.kind = (enum monitor_answer_kind)kind;
    *ret_answer = answer;
    return STATUS_OK;
}

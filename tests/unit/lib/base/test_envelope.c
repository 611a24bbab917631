/* An envelope is what protobuf-c makes of the same bytes with all of its kinds in sight. */
#include "lib/base/envelope.h"

#include "proto/admin.pb-c.h"
#include "proto/command.pb-c.h"
#include "tests/support/base/test.h"

#include <string.h>

enum { SIZE_MAX_HERE = 8192 };

static const ProtobufCMessageDescriptor *const envelopes[] = {
    &tccp__admin_request__descriptor,
    &tccp__admin_response__descriptor,
    &tccp__log__command__descriptor,
};

/* The number of its kind; 0 of none; -1 where it is malformed. */
static int kind_as_plain(const ProtobufCMessageDescriptor *descriptor, struct view bytes)
{
    ProtobufCMessage *plain = protobuf_unpack(descriptor, bytes, SIZE_MAX_HERE);
    ProtobufCMessage *envelope = envelope_unpack(descriptor, bytes, SIZE_MAX_HERE);
    OWN(bytes) struct bytes expected = {0}, found = {0};
    const ProtobufCFieldDescriptor *kind;

    assert_int_equal(!plain, !envelope);
    if (!plain) {
        return -1;
    }
    assert_int_equal(envelope->n_unknown_fields, plain->n_unknown_fields);
    assert_ok(protobuf_pack(plain, SIZE_MAX_HERE, &expected));
    assert_ok(envelope_pack(envelope, SIZE_MAX_HERE, &found));
    assert_true(view_equal(bytes_view(&found), bytes_view(&expected)));
    assert_ptr_equal(envelope->descriptor, descriptor);
    kind = envelope_kind(envelope);
    protobuf_c_message_free_unpacked(plain, NULL);
    envelope_free(envelope);
    return kind ? (int)kind->id : 0;
}

#define REQUEST_KIND(...)                                                                          \
    kind_as_plain(&tccp__admin_request__descriptor, VIEW_OF_ARRAY(((const uint8_t[]){__VA_ARGS__})))

/* Who adds a field after the oneof, or a second oneof, hears of it here. */
TEST(our_envelopes_are_a_head_and_then_one_oneof_of_messages)
{
    for (size_t i = 0; i < ARRAY_SIZE(envelopes); i++) {
        const ProtobufCFieldDescriptor *first =
            &envelopes[i]->fields[envelope_head_count(envelopes[i])];

        for (const ProtobufCFieldDescriptor *kind = first;
             kind < envelopes[i]->fields + envelopes[i]->n_fields; kind++) {
            const unsigned head = kind->id << 3 | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED;
            const uint8_t bytes[] = {0x08, 7, (uint8_t)(head | 0x80), (uint8_t)(head >> 7), 0};

            assert_true(kind->flags & PROTOBUF_C_FIELD_FLAG_ONEOF);
            assert_int_equal(kind->quantifier_offset, first->quantifier_offset);
            assert_int_equal(kind->type, PROTOBUF_C_TYPE_MESSAGE);
            assert_int_equal(kind_as_plain(envelopes[i], VIEW_OF_ARRAY(bytes)), kind->id);
        }
    }
}

TEST(of_two_kinds_the_last_counts)
{
    assert_int_equal(REQUEST_KIND(0x52, 0, 0x5a, 0), TCCP__ADMIN_REQUEST__KIND_SESSION_OPEN);
    assert_int_equal(REQUEST_KIND(0x5a, 0, 0x52, 0, 0x08, 1), TCCP__ADMIN_REQUEST__KIND_STATUS);
}

TEST(fields_that_nobody_knows_are_kept_and_hide_no_kind)
{
    assert_int_equal(REQUEST_KIND(0xfa, 0x7f, 1, 'x'), 0);
    assert_int_equal(REQUEST_KIND(0xfa, 0x7f, 0, 0x52, 0), TCCP__ADMIN_REQUEST__KIND_STATUS);
    /* Of a fixed size, which no envelope has. */
    assert_int_equal(REQUEST_KIND(0x4d, 1, 2, 3, 4, 0x52, 0), TCCP__ADMIN_REQUEST__KIND_STATUS);
}

TEST(what_is_malformed_stays_so)
{
    assert_int_equal(REQUEST_KIND(0x52, 1), -1);
    assert_int_equal(REQUEST_KIND(0x50, 1), -1);
    assert_int_equal(REQUEST_KIND(0x52, 0, 0x5a, 1, 0xff), -1);
    assert_int_equal(REQUEST_KIND(0x08, 0x80), -1);
}

TEST(a_message_may_be_of_any_size_up_to_the_limit)
{
    static char text[2 * 1024];
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__AuditNote note = TCCP__AUDIT_NOTE__INIT;

    request.kind_case = TCCP__ADMIN_REQUEST__KIND_AUDIT_NOTE;
    request.audit_note = &note;
    note.text = text;
    for (size_t length = 0; length < sizeof text - 1; text[length++] = 'n') {
        OWN(bytes) struct bytes bytes = {0}, again = {0};

        assert_ok(protobuf_pack(&request.base, SIZE_MAX_HERE, &bytes));
        assert_int_equal(kind_as_plain(request.base.descriptor, bytes_view(&bytes)),
                         request.kind_case);
        assert_null(envelope_unpack(request.base.descriptor, bytes_view(&bytes), bytes.size - 1));
        assert_status(envelope_pack(&request.base, bytes.size - 1, &again), STATUS_TOO_LARGE);
    }
}

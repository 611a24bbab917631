/* What the compiler cannot see of schema.c: a field without a row would be dropped in silence. */
#include "tcd/core/codec/schema.h"
#include "tests/support/base/test.h"

static void assert_complete(const struct layout *layout, const struct layout *rest);

static unsigned row_count(const struct layout *layout, const ProtobufCFieldDescriptor *field)
{
    unsigned count = 0;

    for (size_t i = 0; layout && i < layout->field_count; i++) {
        const struct field *row = &layout->fields[i];

        if (row->in_message != field->offset) {
            continue;
        }
        count++;
        if (row->kind == FIELD_PART) {
            assert_ptr_equal(row->layout()->descriptor, field->descriptor);
            assert_complete(row->layout(), NULL);
        } else if (row->kind == FIELD_ENUM) {
            const ProtobufCEnumDescriptor *values = field->descriptor;

            /* All of them; "unspecified" only where it stands for our first. */
            assert_int_equal(row->max + 1, values->n_values - (row->values[0] != 0));
        }
    }
    return count;
}

/* Returns the bits of its member that the row holds. */
static uint64_t bits_of(const struct field *row)
{
    return row->kind == FIELD_BIT || row->kind == FIELD_BITS ? row->max : UINT64_MAX;
}

static void assert_members_differ(const struct layout *layout)
{
    for (size_t i = 0; i < layout->field_count; i++) {
        for (size_t k = 0; k < i; k++) {
            const struct field *one = &layout->fields[i], *other = &layout->fields[k];

            if (one->kind != FIELD_BY_HAND && other->kind != FIELD_BY_HAND &&
                one->in_object == other->in_object && (bits_of(one) & bits_of(other))) {
                fail_msg("rows %zu and %zu of %s have one member", k + 1, i + 1,
                         layout->descriptor->short_name);
            }
        }
    }
}

/* rest: another layout of the same message, or NULL. */
static void assert_complete(const struct layout *layout, const struct layout *rest)
{
    for (unsigned i = 0; i < layout->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &layout->descriptor->fields[i];
        bool is_body = layout == command_layout() && (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF);

        if (!is_body && row_count(layout, field) + row_count(rest, field) != 1) {
            fail_msg("%s.%s needs exactly one row in tcd/core/codec/schema.c",
                     layout->descriptor->short_name, field->name);
        }
    }
    assert_members_differ(layout);
}

TEST(every_field_of_a_command_has_one_row)
{
    const ProtobufCMessageDescriptor *command = &tccp__log__command__descriptor;

    assert_complete(command_layout(), NULL);
    assert_int_equal(command_layout()->field_count + COMMAND_KIND_COUNT, command->n_fields);
    for (size_t kind = 0; kind < COMMAND_KIND_COUNT; kind++) {
        const struct command_body *body = &command_bodies[kind];

        assert_ptr_equal(protobuf_c_message_descriptor_get_field(command, body->field)->descriptor,
                         body->layout()->descriptor);
        assert_complete(body->layout(), NULL);
    }
}

TEST(every_field_of_a_record_has_one_row)
{
    assert_complete(snapshot_header_layout(), NULL);
    assert_complete(perimeter_record_layout(), NULL);
    assert_complete(member_record_layout(), NULL);
    assert_complete(user_record_layout(), NULL);
    assert_complete(node_record_layout(), registration_layout());
    assert_members_differ(registration_layout());
    assert_complete(session_record_layout(), NULL);
    assert_complete(result_record_layout(), NULL);
    assert_complete(vm_record_layout(), NULL);
    assert_complete(network_record_layout(), NULL);
    assert_complete(quota_layout(), NULL);
}

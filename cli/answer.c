#include "cli/answer.h"

#include "lib/base/protobuf.h"

#include <stdio.h>
#include <string.h>

enum { KEY_SIZE = 64 };

/* --- names --- */

/* Of words that '_' separates. */
static bool ends_with(const char *name, const char *words)
{
    const size_t length = strlen(name), tail = strlen(words);

    return length >= tail && strcmp(name + length - tail, words) == 0 &&
           (length == tail || name[length - tail - 1] == '_');
}

static bool is_time(const char *name)
{
    return ends_with(name, "at_s") || ends_with(name, "since_s") || ends_with(name, "after_s") ||
           ends_with(name, "now_s");
}

static void key_of(const char *name, char ret_key[KEY_SIZE])
{
    const char *unit = ends_with(name, "s") ? "_s" : ends_with(name, "ms") ? "_ms" : "";

    (void)snprintf(ret_key, KEY_SIZE, "%.*s", (int)(strlen(name) - strlen(unit)), name);
}

/* --- fields --- */

static const void *member_at(const ProtobufCMessage *message, unsigned offset)
{
    return (const char *)message + offset;
}

static struct value *number_value(const char *name, uint64_t number)
{
    return is_time(name) ? value_time(number)
                         : value_number(ends_with(name, "ms") ? number / 1000 : number);
}

/* A field that is not repeated is an array of one. */
static struct value *item_value(const ProtobufCFieldDescriptor *field, const void *items,
                                size_t index, const struct answer_rule *rules)
{
    const ProtobufCMessage *message;

    switch (field->type) {
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_FIXED32:
        return number_value(field->name, ((const uint32_t *)items)[index]);
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
        return number_value(field->name, ((const uint64_t *)items)[index]);
    case PROTOBUF_C_TYPE_SINT64:
        return value_signed(((const int64_t *)items)[index] /
                            (ends_with(field->name, "ms") ? 1000 : 1));
    case PROTOBUF_C_TYPE_BOOL:
        return value_bool(((const protobuf_c_boolean *)items)[index]);
    case PROTOBUF_C_TYPE_STRING:
        return value_string(((char *const *)items)[index]);
    case PROTOBUF_C_TYPE_BYTES:
        return value_hex(protobuf_view(((const ProtobufCBinaryData *)items)[index]));
    case PROTOBUF_C_TYPE_MESSAGE:
        message = ((ProtobufCMessage *const *)items)[index];
        return message ? answer_value(message, rules) : value_null();
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_SINT32:
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_FLOAT:
    case PROTOBUF_C_TYPE_DOUBLE:
    case PROTOBUF_C_TYPE_ENUM:
        break;
    }
    ASSERT(false); /* No answer has such a field. */
}

static struct value *field_value(const ProtobufCMessage *message,
                                 const ProtobufCFieldDescriptor *field,
                                 const struct answer_rule *rules)
{
    const void *member = member_at(message, field->offset);
    const size_t *count;
    struct value *list;

    ASSERT(!(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF));
    if (field->label != PROTOBUF_C_LABEL_REPEATED) {
        return item_value(field, member, 0, rules);
    }
    count = member_at(message, field->quantifier_offset);
    list = value_list();
    for (size_t i = 0; i < *count; i++) {
        value_add(list, item_value(field, *(const void *const *)member, i, rules));
    }
    return list;
}

/* --- rules --- */

static const ProtobufCFieldDescriptor *field_named(const ProtobufCMessage *message,
                                                   const char *name)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);

    ASSERT(field);
    return field;
}

static struct answer_rule rule_of(const ProtobufCMessage *message,
                                  const ProtobufCFieldDescriptor *field,
                                  const struct answer_rule *rules)
{
    for (; rules && rules->field; rules++) {
        if (field_named(message, rules->field) == field) {
            return *rules;
        }
    }
    return (struct answer_rule){field->name, .show = SHOW_ALWAYS};
}

static bool is_set(const ProtobufCMessage *message, const struct answer_rule *rule)
{
    const char *name = rule->set_with ? rule->set_with : rule->field;
    OWN(value) struct value *value = field_value(message, field_named(message, name), NULL);

    return !value_is_blank(value);
}

void answer_set(struct value *object, const ProtobufCMessage *message,
                const struct answer_rule *rules)
{
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        const struct answer_rule rule = rule_of(message, field, rules);
        const bool is_shown =
            rule.show == SHOW_ALWAYS || (rule.show != SHOW_NEVER && is_set(message, &rule));
        char key[KEY_SIZE];

        key_of(rule.key ? rule.key : field->name, key);
        if (is_shown && rule.show == SHOW_FLAT) {
            answer_set(object, *(ProtobufCMessage *const *)member_at(message, field->offset),
                       rule.rules);
        } else if (is_shown) {
            value_set(object, key, field_value(message, field, rule.rules));
        } else if (rule.show == SHOW_OR_NULL) {
            value_set(object, key, value_null());
        }
    }
}

struct value *answer_value(const ProtobufCMessage *message, const struct answer_rule *rules)
{
    struct value *object = value_object();

    answer_set(object, message, rules);
    return object;
}

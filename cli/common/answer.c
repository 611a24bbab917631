#include "cli/common/answer.h"

#include "lib/base/protobuf.h"

#include <string.h>

/* --- names --- */

/* Of words that '_' separates. */
static bool ends_with(const char *name, size_t length, const char *words)
{
    const size_t tail = strlen(words);

    return length >= tail && memcmp(name + length - tail, words, tail) == 0 &&
           (length == tail || name[length - tail - 1] == '_');
}

static bool is_time(const char *name, size_t length)
{
    return ends_with(name, length, "at_s") || ends_with(name, length, "since_s") ||
           ends_with(name, length, "after_s") || ends_with(name, length, "now_s");
}

static void key_of(const char *name, char ret_key[ANSWER_KEY_SIZE])
{
    const size_t length = strlen(name);
    const size_t unit = ends_with(name, length, "s") ? 2 : ends_with(name, length, "ms") ? 3 : 0;

    ASSERT(length >= unit && length - unit < ANSWER_KEY_SIZE);
    memcpy(ret_key, name, length - unit);
    ret_key[length - unit] = '\0';
}

/* --- fields --- */

static const void *member_at(const ProtobufCMessage *message, unsigned offset)
{
    return (const char *)message + offset;
}

static struct value *number_value(const char *name, uint64_t number)
{
    const size_t length = strlen(name);

    if (name[length - 1] != 's') {
        return value_number(number);
    }
    return is_time(name, length)
               ? value_time(number)
               : value_number(ends_with(name, length, "ms") ? number / 1000 : number);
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
                            (ends_with(field->name, strlen(field->name), "ms") ? 1000 : 1));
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

static const ProtobufCFieldDescriptor *field_named(const ProtobufCMessageDescriptor *descriptor,
                                                   const char *name)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(descriptor, name);

    ASSERT(field);
    return field;
}

void answer_plan_make(const ProtobufCMessageDescriptor *descriptor, const struct answer_rule *rules,
                      struct answer_plan *ret_plan)
{
    static const struct answer_rule plain = {.show = SHOW_ALWAYS};
    const struct answer_rule *rule_of[ANSWER_FIELD_COUNT_MAX] = {0};

    ASSERT(descriptor->n_fields <= ANSWER_FIELD_COUNT_MAX);
    for (; rules && rules->field; rules++) {
        rule_of[field_named(descriptor, rules->field) - descriptor->fields] = rules;
    }
    ret_plan->step_count = 0;
    for (unsigned i = 0; i < descriptor->n_fields; i++) {
        struct answer_step *step = &ret_plan->steps[ret_plan->step_count];

        step->field = &descriptor->fields[i];
        step->rule = rule_of[i] ? rule_of[i] : &plain;
        step->set_with =
            step->rule->set_with ? field_named(descriptor, step->rule->set_with) : NULL;
        key_of(step->rule->key ? step->rule->key : step->field->name, step->key);
        ret_plan->step_count += step->rule->show != SHOW_NEVER;
    }
}

static bool is_set(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    OWN(value) struct value *value = field_value(message, field, NULL);

    return !value_is_blank(value);
}

/* Most of what may be null is, and in a long list it pays not to make a value of it first. */
static bool is_plainly_unset(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    const void *member = member_at(message, field->offset);

    return field->label != PROTOBUF_C_LABEL_REPEATED &&
           ((field->type == PROTOBUF_C_TYPE_STRING && **(char *const *)member == '\0') ||
            (field->type == PROTOBUF_C_TYPE_UINT64 && *(const uint64_t *)member == 0));
}

static void step_take(const struct answer_step *step, const ProtobufCMessage *message,
                      struct value *object)
{
    const struct answer_rule *rule = step->rule;
    OWN(value)
    struct value *value =
        rule->show != SHOW_ALWAYS && !step->set_with && is_plainly_unset(message, step->field)
            ? value_null()
            : field_value(message, step->field, rule->rules);
    const bool is_shown =
        rule->show == SHOW_ALWAYS ||
        (step->set_with ? is_set(message, step->set_with) : !value_is_blank(value));

    if (is_shown && rule->show == SHOW_FLAT) {
        answer_set(object, *(ProtobufCMessage *const *)member_at(message, step->field->offset),
                   rule->rules);
    } else if (is_shown) {
        value_set(object, step->key, TAKE(value));
    } else if (rule->show == SHOW_OR_NULL) {
        value_set(object, step->key, value_null());
    }
}

struct value *answer_plan_value(const struct answer_plan *plan, const ProtobufCMessage *message)
{
    struct value *object = value_object();

    for (unsigned i = 0; i < plan->step_count; i++) {
        step_take(&plan->steps[i], message, object);
    }
    return object;
}

void answer_set(struct value *object, const ProtobufCMessage *message,
                const struct answer_rule *rules)
{
    struct answer_plan plan;

    answer_plan_make(message->descriptor, rules, &plan);
    for (unsigned i = 0; i < plan.step_count; i++) {
        step_take(&plan.steps[i], message, object);
    }
}

struct value *answer_value(const ProtobufCMessage *message, const struct answer_rule *rules)
{
    struct value *object = value_object();

    answer_set(object, message, rules);
    return object;
}

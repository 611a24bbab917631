/*
 * A message of the coordinator as a value, by its descriptor: a field that is added to
 * proto/admin.proto is in JSON and YAML under its own name, and in a table once it has a column.
 *
 * Bytes become hexadecimal, messages objects, repeated fields lists. A number's
 * unit is dropped from its name: _s and _ms become seconds, or a time where the word before is at,
 * since, after or now. Pure.
 */
#ifndef TCCP_CLI_ANSWER_H
#define TCCP_CLI_ANSWER_H

#include "cli/common/value.h"

#include <protobuf-c/protobuf-c.h>

/* A field is unset where it is 0, false, empty or absent. */
enum answer_show {
    SHOW_ALWAYS,
    SHOW_OR_NULL, /* null where it is unset */
    SHOW_IF_SET,  /* no key where it is unset */
    SHOW_FLAT,    /* a message whose fields stand among those around it */
    SHOW_NEVER,
};

/* For a field that is shown otherwise; ends a list with a NULL field. */
struct answer_rule {
    const char *field;
    enum answer_show show;
    const char *key;                 /* in place of its name */
    const char *set_with;            /* it counts as set exactly where this other field is */
    const struct answer_rule *rules; /* for the fields of a message */
};

/* rules may be NULL. The object is the caller's, who may add what follows from the fields. */
struct value *answer_value(const ProtobufCMessage *message, const struct answer_rule *rules);
/* The same into an object. */
void answer_set(struct value *object, const ProtobufCMessage *message,
                const struct answer_rule *rules);

/* For many messages of one kind: what the rules come to, worked out once. */
enum { ANSWER_FIELD_COUNT_MAX = 160, ANSWER_KEY_SIZE = 64 };
struct answer_plan {
    unsigned step_count;
    struct answer_step {
        const ProtobufCFieldDescriptor *field, *set_with;
        const struct answer_rule *rule;
        char key[ANSWER_KEY_SIZE];
    } steps[ANSWER_FIELD_COUNT_MAX];
};
void answer_plan_make(const ProtobufCMessageDescriptor *descriptor, const struct answer_rule *rules,
                      struct answer_plan *ret_plan);
struct value *answer_plan_value(const struct answer_plan *plan, const ProtobufCMessage *message);

#endif

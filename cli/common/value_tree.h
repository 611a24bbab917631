/* Inside cli/common/value.h: how a value is kept, for value.c, value_print.c and output.c. */
#ifndef TCCP_CLI_VALUE_TREE_H
#define TCCP_CLI_VALUE_TREE_H

#include "cli/common/value.h"

enum value_kind { VALUE_NULL, VALUE_BOOL, VALUE_NUMBER, VALUE_STRING, VALUE_LIST, VALUE_OBJECT };

struct value_entry {
    struct value *value;
    uint32_t key_at, key_length; /* in the keys of an object */
};

struct value_parts {
    uint32_t count, capacity;
    struct value_entry *entries;
    uint32_t keys_size, keys_capacity;
    char *keys;        /* each with its NUL */
    uint64_t key_bits; /* one for each key: most that are not there need no search */
};

struct value {
    enum value_kind kind;
    union {
        int64_t number;            /* of a bool, too */
        size_t length;             /* of a string */
        struct value_parts *parts; /* of a list or object; NULL while it is empty */
    };
    char text[]; /* of a string: UTF-8 */
};

static inline size_t value_part_count(const struct value *value)
{
    return (value->kind == VALUE_LIST || value->kind == VALUE_OBJECT) && value->parts
               ? value->parts->count
               : 0;
}

/* "" in a list. */
static inline const char *value_key_at(const struct value *value, size_t index)
{
    return value->kind == VALUE_OBJECT ? value->parts->keys + value->parts->entries[index].key_at
                                       : "";
}

#endif

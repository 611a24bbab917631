#include "cli/common/value_tree.h"

#include "lib/base/character.h"
#include "lib/base/format.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

/* A row of a table fits without a second allocation. */
enum { FIRST_ENTRY_COUNT = 16, FIRST_KEYS_SIZE = 192 };

/* These take no memory. */
static const struct value null_value = {VALUE_NULL, .number = 0};
static const struct value false_value = {VALUE_BOOL, .number = 0};
static const struct value true_value = {VALUE_BOOL, .number = 1};

static struct value *shared(const struct value *value)
{
    return (struct value *)(uintptr_t)value;
}

static void *resized(void *memory, size_t size)
{
    memory = realloc(memory, size);
    if (!memory) {
        (void)fputs("tccpctl: out of memory\n", stderr);
        exit(1);
    }
    return memory;
}

static struct value *value_new(const struct value *head, size_t text_size)
{
    struct value *value = resized(NULL, sizeof *value + text_size);

    *value = *head;
    return value;
}

struct value *value_object(void)
{
    return value_new(&(struct value){VALUE_OBJECT, .parts = NULL}, 0);
}

struct value *value_list(void)
{
    return value_new(&(struct value){VALUE_LIST, .parts = NULL}, 0);
}

static bool is_utf8(struct view text)
{
    struct reader reader;
    uint8_t bits = 0;

    for (size_t i = 0; i < text.size; i++) {
        bits |= text.data[i];
    }
    for (reader = reader_of(text); bits >= 0x80 && reader.left > 0;) {
        const uint8_t *first = reader.at;

        if (character_read(&reader) >= 0x80 && reader.at == first + 1) {
            return false;
        }
    }
    return true;
}

struct value *value_string(const char *string)
{
    const struct view text = view_string(string);
    struct value *value =
        value_new(&(struct value){VALUE_STRING, .length = text.size}, text.size + 1);

    memcpy(value->text, string, text.size + 1);
    if (!is_utf8(text)) {
        for (char *at = value->text; *at; at++) {
            *at = *at & (char)0x80 ? '?' : *at;
        }
    }
    return value;
}

struct value *value_format(const char *format, ...)
{
    char text[2 * PATH_MAX];

    FORMAT_ARGUMENTS(text, sizeof text, format);
    return value_string(text);
}

struct value *value_null(void)
{
    return shared(&null_value);
}

struct value *value_number(uint64_t number)
{
    /* JSON's readers agree on nothing larger; neither do we have it. */
    return value_signed(number > INT64_MAX ? INT64_MAX : (int64_t)number);
}

struct value *value_signed(int64_t number)
{
    return value_new(&(struct value){VALUE_NUMBER, .number = number}, 0);
}

struct value *value_bool(bool truth)
{
    return shared(truth ? &true_value : &false_value);
}

struct value *value_time(uint64_t time_s)
{
    return time_s == 0 || time_s > TIME_TEXT_MAX_S ? value_null()
                                                   : value_string(time_show(time_s).text);
}

struct value *value_hex(struct view bytes)
{
    struct value *value =
        value_new(&(struct value){VALUE_STRING, .length = 2 * bytes.size}, HEX_SIZE(bytes.size));

    hex_encode(bytes, value->text);
    return value;
}

void value_free(struct value *value)
{
    if (!value || value->kind == VALUE_NULL || value->kind == VALUE_BOOL) {
        return;
    }
    if (value_part_count(value) > 0) {
        for (size_t i = 0; i < value->parts->count; i++) {
            value_free(value->parts->entries[i].value);
        }
        free(value->parts->entries);
        free(value->parts->keys);
        free(value->parts);
    }
    free(value);
}

/* --- lists and objects --- */

static struct value_entry *entry_add(struct value *container, struct value *value)
{
    struct value_parts *parts = container->parts;

    if (!parts) {
        parts = container->parts = resized(NULL, sizeof *parts);
        *parts = (struct value_parts){0};
    }
    if (parts->count == parts->capacity) {
        ASSERT(parts->capacity <= UINT32_MAX / 8);
        parts->capacity = parts->capacity ? 4 * parts->capacity : FIRST_ENTRY_COUNT;
        parts->entries = resized(parts->entries, parts->capacity * sizeof *parts->entries);
    }
    parts->entries[parts->count] = (struct value_entry){.value = value};
    return &parts->entries[parts->count++];
}

static uint64_t key_bit(const char *key, size_t length)
{
    return UINT64_C(1) << (7 * length + (uint8_t)key[0]) % 64;
}

/* Objects have a few dozen keys at most. */
static struct value_entry *entry_find(const struct value *object, const char *key, size_t length)
{
    const size_t count = object && object->kind == VALUE_OBJECT ? value_part_count(object) : 0;

    if (count == 0 || !(object->parts->key_bits & key_bit(key, length))) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        struct value_entry *entry = &object->parts->entries[i];

        if (entry->key_length == length && object->parts->keys[entry->key_at] == key[0] &&
            memcmp(object->parts->keys + entry->key_at, key, length) == 0) {
            return entry;
        }
    }
    return NULL;
}

void value_set(struct value *object, const char *key, struct value *value)
{
    const uint32_t length = (uint32_t)strlen(key);
    struct value_entry *entry = entry_find(object, key, length);
    struct value_parts *parts;

    ASSERT(object->kind == VALUE_OBJECT && value);
    if (entry) {
        value_free(entry->value);
        entry->value = value;
        return;
    }
    entry = entry_add(object, value);
    parts = object->parts;
    if (parts->keys_size + length >= parts->keys_capacity) {
        parts->keys_capacity = 4 * (parts->keys_size + length) + FIRST_KEYS_SIZE;
        parts->keys = resized(parts->keys, parts->keys_capacity);
    }
    memcpy(parts->keys + parts->keys_size, key, length + 1);
    entry->key_at = parts->keys_size;
    entry->key_length = length;
    parts->keys_size += length + 1;
    parts->key_bits |= key_bit(key, length);
}

void value_set_string(struct value *object, const char *key, const char *string)
{
    value_set(object, key, string ? value_string(string) : value_null());
}

void value_set_number(struct value *object, const char *key, uint64_t number)
{
    value_set(object, key, value_number(number));
}

void value_set_bool(struct value *object, const char *key, bool truth)
{
    value_set(object, key, value_bool(truth));
}

void value_set_time(struct value *object, const char *key, uint64_t time_s)
{
    value_set(object, key, value_time(time_s));
}

void value_set_hex(struct value *object, const char *key, struct view bytes)
{
    value_set(object, key, value_hex(bytes));
}

void value_add(struct value *list, struct value *value)
{
    ASSERT(list->kind == VALUE_LIST && value);
    (void)entry_add(list, value);
}

bool value_is_blank(const struct value *value)
{
    switch (value ? value->kind : VALUE_NULL) {
    case VALUE_BOOL:
    case VALUE_NUMBER:
        return value->number == 0;
    case VALUE_STRING:
        return value->length == 0;
    case VALUE_LIST:
    case VALUE_OBJECT:
        return value_part_count(value) == 0;
    case VALUE_NULL:
        break;
    }
    return true;
}

size_t value_count(const struct value *list)
{
    return list && list->kind == VALUE_LIST ? value_part_count(list) : 0;
}

const struct value *value_at(const struct value *list, size_t index)
{
    return index < value_count(list) ? list->parts->entries[index].value : NULL;
}

struct value *value_child(struct value *object, const char *key)
{
    const struct value_entry *entry = entry_find(object, key, (uint32_t)strlen(key));
    struct value *child = entry ? entry->value : value_object();

    if (!entry) {
        value_set(object, key, child);
    }
    return child;
}

const char *value_string_at(const struct value *object, const char *key)
{
    const struct value *value = value_get(object, key);

    return value && value->kind == VALUE_STRING ? value->text : "";
}

const struct value *value_get(const struct value *object, const char *key)
{
    const struct value_entry *entry = entry_find(object, key, strlen(key));

    return entry && entry->value->kind != VALUE_NULL ? entry->value : NULL;
}

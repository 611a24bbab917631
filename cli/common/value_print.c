/* A value as the text of a table's cell, as JSON and as YAML. See value.h. */
#include "cli/common/display.h"
#include "cli/common/value_tree.h"

#include <stdlib.h>
#include <string.h>

enum { NUMBER_TEXT_SIZE = 24 };

/* Points into the storage. */
static const char *number_text(int64_t number, char storage[NUMBER_TEXT_SIZE])
{
    uint64_t rest = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
    char *at = storage + NUMBER_TEXT_SIZE - 1;

    *at = '\0';
    do {
        *--at = (char)('0' + rest % 10);
    } while ((rest /= 10) > 0);
    if (number < 0) {
        *--at = '-';
    }
    return at;
}

/* --- for tables --- */

static char *text_new(const char *text)
{
    char *copy = strdup(text);

    ASSERT(copy);
    return copy;
}

/* "a, b": of a list its items, of an object "key=value". */
static char *text_join(char *before, const char *key, const struct value *part)
{
    char *text = value_text(part), *joined;

    if (!*before && !*key) {
        free(before);
        return text;
    }
    ASSERT(asprintf(&joined, "%s%s%s%s%s", before, *before ? ", " : "", key, *key ? "=" : "",
                    text) >= 0);
    free(text);
    free(before);
    return joined;
}

char *value_text(const struct value *value)
{
    char *text, storage[NUMBER_TEXT_SIZE];

    switch (value ? value->kind : VALUE_NULL) {
    case VALUE_STRING:
        return text_new(value->text);
    case VALUE_NUMBER:
        return text_new(number_text(value->number, storage));
    case VALUE_BOOL:
        return text_new(value->number ? "yes" : "no");
    case VALUE_NULL:
        return text_new("");
    case VALUE_LIST:
    case VALUE_OBJECT:
        break;
    }
    text = text_new("");
    for (size_t i = 0; i < value_part_count(value); i++) {
        text = text_join(text, value_key_at(value, i), value->parts->entries[i].value);
    }
    return text;
}

/* --- JSON (RFC 8259) --- */

static void put(const char *text, FILE *file)
{
    for (; *text; text++) {
        (void)putc_unlocked(*text, file);
    }
}

/* Prints the character that is not plain ASCII at the start of `text`, and returns its size. */
static size_t put_character(const char *text, FILE *file)
{
    struct reader reader = reader_of((struct view){(const uint8_t *)text, strnlen(text, 4)});
    uint32_t character;
    const bool is_harmless = display_read(&reader, &character);
    const size_t size = (size_t)((const char *)reader.at - text);

    if (is_harmless) {
        (void)fwrite_unlocked(text, 1, size, file);
    } else {
        (void)fprintf(file, "\\u%04X", character);
    }
    return size;
}

static void put_string(const char *text, FILE *file)
{
    static const char named[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";

    (void)putc_unlocked('"', file);
    for (; *text; text++) {
        const char *name;

        if ((uint8_t)*text >= ' ' && (uint8_t)*text <= '~' && *text != '"' && *text != '\\') {
            (void)putc_unlocked(*text, file);
        } else if ((name = strchr(named, *text))) {
            (void)fprintf(file, "\\%c", letters[name - named]);
        } else {
            text += put_character(text, file) - 1;
        }
    }
    (void)putc_unlocked('"', file);
}

static void put_indent(unsigned depth, FILE *file)
{
    for (unsigned i = 0; i < depth; i++) {
        put("  ", file);
    }
}

/* One without parts. */
static void put_scalar(const struct value *value, FILE *file)
{
    char storage[NUMBER_TEXT_SIZE];

    switch (value->kind) {
    case VALUE_NULL:
        put("null", file);
        break;
    case VALUE_BOOL:
        put(value->number ? "true" : "false", file);
        break;
    case VALUE_NUMBER:
        put(number_text(value->number, storage), file);
        break;
    case VALUE_STRING:
        put_string(value->text, file);
        break;
    case VALUE_LIST:
        put("[]", file);
        break;
    case VALUE_OBJECT:
        put("{}", file);
        break;
    }
}

static void put_break(unsigned depth, bool is_one_line, FILE *file)
{
    if (!is_one_line) {
        put("\n", file);
        put_indent(depth, file);
    }
}

static void json_print(const struct value *value, FILE *file, unsigned depth, bool is_one_line)
{
    const bool is_object = value->kind == VALUE_OBJECT;

    if (value_part_count(value) == 0) {
        put_scalar(value, file);
        return;
    }
    put(is_object ? "{" : "[", file);
    for (size_t i = 0; i < value->parts->count; i++) {
        put(i > 0 ? "," : "", file);
        put_break(depth + 1, is_one_line, file);
        if (is_object) {
            put_string(value_key_at(value, i), file);
            put(": ", file);
        }
        json_print(value->parts->entries[i].value, file, depth + 1, is_one_line);
    }
    put_break(depth, is_one_line, file);
    put(is_object ? "}" : "]", file);
}

void value_print_json(const struct value *value, FILE *file)
{
    json_print(value, file, 0, false);
    put("\n", file);
}

void value_print_json_line(const struct value *value, FILE *file)
{
    json_print(value, file, 0, true);
    put("\n", file);
}

void value_print_json_item(const struct value *item, size_t index, FILE *file)
{
    put(index > 0 ? ",\n  " : "[\n  ", file);
    json_print(item, file, 1, false);
}

void value_print_json_end(size_t count, FILE *file)
{
    put(count > 0 ? "\n]\n" : "[]\n", file);
}

/* --- YAML --- */

/* A key may be a user's word, such as "no" or "1.10", which YAML would not read as a string. */
static void yaml_key_print(const char *key, FILE *file)
{
    static const char *const words[] = {"yes", "no", "on", "off", "true", "false", "null"};
    bool is_plain = *key >= 'a' && *key <= 'z';
    size_t length = 0;

    for (; is_plain && key[length]; length++) {
        const char at = key[length];

        is_plain = (at >= 'a' && at <= 'z') || (at >= '0' && at <= '9') || at == '_' || at == '-';
    }
    for (size_t i = 0; is_plain && length < sizeof "false" && i < ARRAY_SIZE(words); i++) {
        is_plain = strcmp(key, words[i]) != 0;
    }
    (is_plain ? put : put_string)(key, file);
}

/* Every JSON scalar is YAML; strings stay quoted, so that none is read as something else. */
static void yaml_print(const struct value *value, FILE *file, unsigned depth, bool is_begun)
{
    if (value_part_count(value) == 0) {
        put_scalar(value, file);
        put("\n", file);
        return;
    }
    for (size_t i = 0; i < value->parts->count; i++) {
        const struct value *part = value->parts->entries[i].value;

        put_indent(is_begun && i == 0 ? 0 : depth, file);
        if (value->kind == VALUE_LIST) {
            put("- ", file);
        } else {
            yaml_key_print(value_key_at(value, i), file);
            put(value_part_count(part) > 0 ? ":\n" : ": ", file);
        }
        yaml_print(part, file, depth + 1, value->kind == VALUE_LIST);
    }
}

void value_print_yaml(const struct value *value, FILE *file)
{
    yaml_print(value, file, 0, false);
}

void value_print_yaml_item(const struct value *item, FILE *file)
{
    put("- ", file);
    yaml_print(item, file, 1, true);
}

void value_print_yaml_end(size_t count, FILE *file)
{
    put(count > 0 ? "" : "[]\n", file);
}

#include "cli/common/value.h"

#include "tests/support/base/test.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

/* What the printer writes; the caller frees. */
static char *printed(const struct value *value, void (*print)(const struct value *, FILE *))
{
    char *text = NULL;
    size_t size;
    FILE *file = open_memstream(&text, &size);

    assert_non_null(file);
    print(value, file);
    (void)fclose(file);
    return text;
}

static struct value *example(void)
{
    struct value *object = value_object(), *list = value_list(), *inner = value_object();

    value_set_string(object, "name", "n1");
    value_set_string(object, "reason", NULL);
    value_set_number(object, "count", 7);
    value_set_bool(object, "live", true);
    value_set_time(object, "since", 86400);
    value_set_time(object, "never", 0);
    value_set_hex(object, "id", view_string("ab"));
    value_add(list, value_string("no"));
    value_set_number(inner, "x", 1);
    value_set_number(inner, "y", 2);
    value_add(list, inner);
    value_set(object, "list", list);
    value_set(object, "empty", value_list());
    return object;
}

TEST(yaml_keeps_strings_apart_from_other_scalars)
{
    OWN(value) struct value *object = example();
    char *text = printed(object, value_print_yaml);

    assert_string_equal(text, "name: \"n1\"\nreason: null\ncount: 7\nlive: true\n"
                              "since: \"1970-01-02T00:00:00Z\"\nnever: null\nid: \"6162\"\n"
                              "list:\n  - \"no\"\n  - x: 1\n    y: 2\nempty: []\n");
    free(text);
}

TEST(json_and_yaml_escape_what_would_steer_a_terminal_or_end_a_line)
{
    OWN(value)
    struct value *string =
        value_string("\xc3\xa4\x7f\xc2\x85\xc2\x9b\xe2\x80\xa8\xd8\x9c\xef\xbf\xbe");
    char *json = printed(string, value_print_json), *yaml = printed(string, value_print_yaml);

    assert_string_equal(json, "\"\xc3\xa4\\u007F\\u0085\\u009B\\u2028\\u061C\\uFFFE\"\n");
    assert_string_equal(yaml, json);
    free(json);
    free(yaml);
}

TEST(json_has_the_keys_in_order)
{
    OWN(value) struct value *object = value_object();
    char *text;

    value_set_number(object, "b", 1);
    value_set_number(object, "a", UINT64_MAX);
    text = printed(object, value_print_json);
    assert_string_equal(text, "{\n  \"b\": 1,\n  \"a\": 9223372036854775807\n}\n");
    free(text);
}

TEST(tables_show_words)
{
    OWN(value) struct value *object = example();
    static const char *const expected[][2] = {
        {"name", "n1"}, {"reason", ""}, {"count", "7"},          {"live", "yes"},
        {"never", ""},  {"empty", ""},  {"list", "no, x=1, y=2"}};

    for (size_t i = 0; i < ARRAY_SIZE(expected); i++) {
        char *text = value_text(value_get(object, expected[i][0]));

        assert_string_equal(text, expected[i][1]);
        free(text);
    }
    /* And leave out what has no value. */
    assert_null(value_get(object, "reason"));
}

TEST(what_is_not_utf8_is_shown_all_the_same)
{
    OWN(value) struct value *string = value_string("a\xff\x62");
    char *text = value_text(string);

    assert_string_equal(text, "a?b");
    free(text);
}

TEST(json_is_what_another_library_writes)
{
    OWN(value) struct value *object = example();
    char every[128 + 4] = "\xe2\x82\xac", *text, *again;
    json_t *json;

    /* That library leaves DEL as it is. */
    for (int character = 1; character < 0x7f; character++) {
        every[2 + character] = (char)character;
    }
    value_set_string(object, every, every);
    value_set(object, "count", value_signed(INT64_MIN)); /* in the place of the earlier one */
    value_set(object, "nothing", value_object());
    text = printed(object, value_print_json);
    json = json_loads(text, JSON_REJECT_DUPLICATES, NULL);
    assert_string_equal(json_string_value(json_object_get(json, every)), every);
    assert_true(json_integer_value(json_object_get(json, "count")) == INT64_MIN);
    again = json_dumps(json, JSON_INDENT(2));
    assert_int_equal(strlen(text), strlen(again) + 1);
    assert_memory_equal(text, again, strlen(again));
    json_decref(json);
    free(again);
    free(text);
}

static void json_in_turn(const struct value *list, FILE *file)
{
    for (size_t i = 0; i < value_count(list); i++) {
        value_print_json_item(value_at(list, i), i, file);
    }
    value_print_json_end(value_count(list), file);
}

static void yaml_in_turn(const struct value *list, FILE *file)
{
    for (size_t i = 0; i < value_count(list); i++) {
        value_print_yaml_item(value_at(list, i), file);
    }
    value_print_yaml_end(value_count(list), file);
}

TEST(a_list_is_the_same_whole_or_item_by_item)
{
    OWN(value) struct value *list = value_list();

    for (unsigned count = 0; count < 6; count++, value_add(list, example())) {
        char *texts[] = {printed(list, value_print_json), printed(list, json_in_turn),
                         printed(list, value_print_yaml), printed(list, yaml_in_turn)};

        assert_string_equal(texts[0], texts[1]);
        assert_string_equal(texts[2], texts[3]);
        for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
            free(texts[i]);
        }
    }
}

/*
 * What a command answers, as one value; JSON, YAML and tables are made of it. Keys are snake_case
 * and stay once published; times are RFC 3339, durations seconds, sizes bytes. Memory that runs out
 * ends the program.
 */
#ifndef TCCP_CLI_VALUE_H
#define TCCP_CLI_VALUE_H

#include "lib/base/bytes.h"

#include <stdio.h>

struct value;
/* Each belongs to the caller until it is put into another. */
struct value *value_object(void);
struct value *value_list(void);
struct value *value_string(const char *string);
PRINTF_LIKE(1, 2) struct value *value_format(const char *format, ...);
struct value *value_null(void);
struct value *value_number(uint64_t number);
struct value *value_signed(int64_t number);
struct value *value_bool(bool truth);
struct value *value_time(uint64_t time_s);
struct value *value_hex(struct view bytes);
void value_free(struct value *value);
DEFINE_OWN_POINTER(value, value_free)

/* Into an object, in the order of the calls; `value` is handed over. */
void value_set(struct value *object, const char *key, struct value *value);
/* NULL: null. What is not UTF-8 is shown as '?'. */
void value_set_string(struct value *object, const char *key, const char *string);
void value_set_number(struct value *object, const char *key, uint64_t number);
void value_set_bool(struct value *object, const char *key, bool truth);
/* Seconds since 1970; 0: null. */
void value_set_time(struct value *object, const char *key, uint64_t time_s);
void value_set_hex(struct value *object, const char *key, struct view bytes);
/* Into a list; `value` is handed over. */
void value_add(struct value *list, struct value *value);

/* null, false, 0, "" or an empty list or object. */
bool value_is_blank(const struct value *value);
/* 0 for what is no list. */
size_t value_count(const struct value *list);
/* The object under this key, borrowed; an empty one is put there first if there is none. */
struct value *value_child(struct value *object, const char *key);
/* Borrowed; NULL where there is none, of an object also for null. */
const struct value *value_at(const struct value *list, size_t index);
const struct value *value_get(const struct value *object, const char *key);
/* The string under this key as it is, borrowed; "" where there is none. */
const char *value_string_at(const struct value *object, const char *key);
/* As a table shows it: "" for null, "yes" and "no", lists separated by commas. The caller frees. */
char *value_text(const struct value *value);

/* With a newline at the end. */
void value_print_json(const struct value *value, FILE *file);
void value_print_json_line(const struct value *value, FILE *file); /* all on one line */
void value_print_yaml(const struct value *value, FILE *file);
/* A list that is never whole in memory: each item in turn, then how many they were. */
void value_print_json_item(const struct value *item, size_t index, FILE *file);
void value_print_json_end(size_t count, FILE *file);
void value_print_yaml_item(const struct value *item, FILE *file);
void value_print_yaml_end(size_t count, FILE *file);

#endif

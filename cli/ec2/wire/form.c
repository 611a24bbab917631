#include "cli/ec2/wire/form.h"

#include "cli/ec2/wire/xml.h"

#include "lib/base/text.h"
#include "lib/base/typed.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LINE_LENGTH_MAX = 255 };

struct form_parameter {
    const char *name, *value;
    bool is_read;
};

struct ec2_form {
    struct ec2_error *error;
    size_t text_size, count;
    struct form_parameter parameters[EC2_PARAMETER_COUNT_MAX]; /* sorted by name */
    char text[];                                               /* all names and values */
};

struct parameter_name {
    char text[192];
};

void ec2_form_free(struct ec2_form *form)
{
    /* User data may hold secrets. */
    explicit_bzero(form->text, form->text_size);
    free(form);
}

/* Decodes up to one of the bytes in `ends`, which is left unread. Returns NULL for bad text. */
static const char *word_decode(struct ec2_form *form, struct reader *reader, const char *ends)
{
    char *word = form->text + form->text_size;
    size_t length = 0;

    while (reader->left > 0 && (*reader->at == 0 || !strchr(ends, *reader->at))) {
        uint8_t byte = reader_u8(reader);
        char digits[3] = "";

        if (byte == '%') {
            reader_copy(reader, digits, 2);
            reader_require(reader, hex_decode(digits, &byte, 1) == STATUS_OK);
        } else if (byte == '+') {
            byte = ' ';
        }
        if (reader->bad) {
            return NULL;
        }
        word[length++] = (char)byte;
    }
    word[length] = '\0';
    form->text_size += length + 1;
    return ec2_xml_can_hold((struct view){(const uint8_t *)word, length}) ? word : NULL;
}

static enum status parameter_decode(struct ec2_form *form, struct reader *reader)
{
    struct form_parameter parameter = {.name = word_decode(form, reader, "=&")};

    if (!parameter.name || !*parameter.name || reader_u8(reader) != '=') {
        return ec2_fail(form->error, "MalformedQueryString",
                        "The request's body is not a URL-encoded form.");
    }
    parameter.value = word_decode(form, reader, "&");
    if (!parameter.value) {
        return ec2_fail(form->error, "InvalidCharacter",
                        "The value of %.100s is not URL-encoded UTF-8, or has a control character.",
                        parameter.name);
    }
    if (form->count == EC2_PARAMETER_COUNT_MAX) {
        return ec2_fail(form->error, "RequestEntityTooLarge",
                        "A request can have at most %d parameters.", EC2_PARAMETER_COUNT_MAX);
    }
    form->parameters[form->count++] = parameter;
    (void)reader_view(reader, reader->left > 0);
    return STATUS_OK;
}

static int parameter_compare(const void *one, const void *other)
{
    return strcmp(((const struct form_parameter *)one)->name,
                  ((const struct form_parameter *)other)->name);
}

static enum status form_decode(struct ec2_form *form, struct view body)
{
    struct reader reader = reader_of(body);

    while (reader.left > 0) {
        TRY(parameter_decode(form, &reader));
    }
    qsort(form->parameters, form->count, sizeof *form->parameters, parameter_compare);
    for (size_t i = 1; i < form->count; i++) {
        if (parameter_compare(&form->parameters[i - 1], &form->parameters[i]) == 0) {
            return ec2_fail(form->error, "MalformedQueryString",
                            "The parameter %.100s is given twice.", form->parameters[i].name);
        }
    }
    return STATUS_OK;
}

enum status ec2_form_parse(struct view body, struct ec2_error *error, struct ec2_form **ret_form)
{
    struct ec2_form *form;

    if (body.size > EC2_FORM_SIZE_MAX) {
        return ec2_fail(error, "RequestEntityTooLarge", "A request can have at most %d bytes.",
                        EC2_FORM_SIZE_MAX);
    }
    /* Each terminator but the last takes the place of a separator. */
    form = calloc(1, sizeof *form + body.size + 1);
    if (!form) {
        return ec2_fail(error, EC2_INTERNAL, "The endpoint is out of memory.");
    }
    form->error = error;
    if (form_decode(form, body) != STATUS_OK) {
        ec2_form_free(form);
        return STATUS_REFUSED;
    }
    *ret_form = form;
    return STATUS_OK;
}

enum status ec2_form_check(const struct ec2_form *form)
{
    for (size_t i = 0; i < form->count; i++) {
        if (!form->parameters[i].is_read) {
            return ec2_fail(form->error, "UnknownParameter",
                            "tccp-ec2 does not support the parameter %.100s.",
                            form->parameters[i].name);
        }
    }
    return *form->error->code ? STATUS_REFUSED : STATUS_OK;
}

struct digest ec2_form_digest(const struct ec2_form *form)
{
    struct sha256 hash;

    sha256_init(&hash);
    for (size_t i = 0; i < form->count; i++) {
        const char *name = form->parameters[i].name, *value = form->parameters[i].value;

        sha256_update(&hash, (struct view){(const uint8_t *)name, strlen(name) + 1});
        sha256_update(&hash, (struct view){(const uint8_t *)value, strlen(value) + 1});
    }
    return sha256_final(&hash);
}

static struct parameter_name name_in(struct ec2_fields fields, const char *name)
{
    struct parameter_name whole;

    (void)snprintf(whole.text, sizeof whole.text, "%s%s%s", fields.prefix,
                   *fields.prefix && *name ? "." : "", name);
    return whole;
}

/* The first parameter whose name does not sort before this one, or NULL. */
static struct form_parameter *parameter_from(struct ec2_form *form, const char *name)
{
    size_t low = 0, high = form->count;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (strcmp(form->parameters[middle].name, name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < form->count ? &form->parameters[low] : NULL;
}

const char *ec2_text(struct ec2_fields fields, const char *name)
{
    const struct parameter_name whole = name_in(fields, name);
    struct form_parameter *parameter = parameter_from(fields.form, whole.text);

    if (!parameter || strcmp(parameter->name, whole.text) != 0) {
        return NULL;
    }
    parameter->is_read = true;
    return parameter->value;
}

struct ec2_fields ec2_member(struct ec2_fields fields, const char *name)
{
    struct ec2_fields member = {.form = fields.form};

    ASSERT(snprintf(member.prefix, sizeof member.prefix, "%s", name_in(fields, name).text) <
           (int)sizeof member.prefix);
    return member;
}

struct ec2_fields ec2_item(struct ec2_fields fields, const char *name, size_t index)
{
    char number[24];

    (void)snprintf(number, sizeof number, "%zu", index + 1);
    return ec2_member(ec2_member(fields, name), number);
}

static bool item_exists(struct ec2_fields item)
{
    const struct form_parameter *parameter = parameter_from(item.form, item.prefix);
    const size_t length = strlen(item.prefix);

    return parameter && strncmp(parameter->name, item.prefix, length) == 0 &&
           (parameter->name[length] == '\0' || parameter->name[length] == '.');
}

size_t ec2_count(struct ec2_fields fields, const char *name, size_t max)
{
    /* Some clients send an empty list as its name without a value. */
    const char *bare = ec2_text(fields, name);
    size_t count = 0;

    if (bare && *bare) {
        ec2_error_set(fields.form->error, EC2_INVALID, "%s is a list.", name_in(fields, name).text);
    }
    while (item_exists(ec2_item(fields, name, count))) {
        if (count++ == max) {
            ec2_error_set(fields.form->error, EC2_INVALID,
                          "tccp-ec2 supports no more than %zu of %s.", max,
                          name_in(fields, name).text);
            return 0;
        }
    }
    return count;
}

const char *ec2_text_at(struct ec2_fields fields, const char *name, size_t index)
{
    return ec2_text(ec2_item(fields, name, index), "") ?: "";
}

const char *ec2_required(struct ec2_fields fields, const char *name)
{
    const char *value = ec2_text(fields, name) ?: "";

    if (!*value) {
        ec2_error_set(fields.form->error, "MissingParameter", "The request needs the parameter %s.",
                      name_in(fields, name).text);
    }
    return value;
}

const char *ec2_line(struct ec2_fields fields, const char *name)
{
    const char *value = ec2_text(fields, name) ?: "";

    if (strlen(value) > LINE_LENGTH_MAX || (*value && !typed_is_valid(TYPED_ASCII, value, NULL))) {
        ec2_error_set(fields.form->error, EC2_INVALID,
                      "%s can have up to %d printable ASCII characters.",
                      name_in(fields, name).text, LINE_LENGTH_MAX);
        return "";
    }
    return value;
}

bool ec2_words_have(const char *list, const char *word)
{
    while (*list) {
        const size_t length = strcspn(list, " ");

        if (strncmp(list, word, length) == 0 && word[length] == '\0') {
            return true;
        }
        list += length + (list[length] == ' ');
    }
    return false;
}

const char *ec2_choice(struct ec2_fields fields, const char *name, const char *choices)
{
    const char *value = ec2_text(fields, name);

    /* Terraform sends an empty value for some arguments that are not set. */
    if (!value || !*value) {
        return NULL;
    }
    if (!ec2_words_have(choices, value)) {
        ec2_error_set(fields.form->error, EC2_INVALID,
                      "tccp-ec2 does not support '%.100s' for %s. It supports: %s", value,
                      name_in(fields, name).text, choices);
        return NULL;
    }
    return value;
}

bool ec2_flag(struct ec2_fields fields, const char *name)
{
    return strcmp(ec2_choice(fields, name, "true false") ?: "", "true") == 0;
}

int64_t ec2_number(struct ec2_fields fields, const char *name, int64_t min, int64_t max,
                   int64_t if_absent)
{
    const char *text = ec2_text(fields, name);
    char *end;
    int64_t number;

    if (!text) {
        return if_absent;
    }
    errno = 0;
    number = strtoll(text, &end, 10);
    if (end == text || *end || errno != 0 || number < min || number > max) {
        ec2_error_set(fields.form->error, EC2_INVALID,
                      "%s has to be a number from %" PRId64 " to %" PRId64 ".",
                      name_in(fields, name).text, min, max);
        return if_absent;
    }
    return number;
}

struct bytes ec2_base64(struct ec2_fields fields, const char *name, size_t size_max)
{
    const char *text = ec2_text(fields, name) ?: "";
    OWN(writer) struct writer digits = writer_new(EC2_FORM_SIZE_MAX);
    struct bytes value = {0};

    /* base64(1) breaks its output into lines. */
    while (*(text += strspn(text, "\r\n"))) {
        const size_t length = strcspn(text, "\r\n");

        writer_view(&digits, (struct view){(const uint8_t *)text, length});
        text += length;
    }
    if (digits.status != STATUS_OK ||
        (digits.size > 0 &&
         base64_decode((struct view){digits.data, digits.size}, size_max, &value) != STATUS_OK)) {
        ec2_error_set(fields.form->error, EC2_INVALID,
                      "%s has to be the base64 encoding of at most %zu bytes.",
                      name_in(fields, name).text, size_max);
    }
    return value;
}

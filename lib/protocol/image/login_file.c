#include "lib/protocol/image/login_file.h"

#include "lib/base/format.h"

#include <stdio.h>
#include <string.h>

#define BLANKS " \t"

enum login_field { KEY_ID, SECRET_KEY, SESSION_TOKEN, REGION, DEFAULT_REGION, FIELD_COUNT };

struct login_values {
    const char *of[FIELD_COUNT]; /* NULL: the file does not state it */
};

static PRINTF_LIKE(2, 3) enum status fail(struct text_error *ret_error, const char *format, ...)
{
    *ret_error = (struct text_error){0};
    FORMAT_ARGUMENTS(ret_error->message, sizeof ret_error->message, format);
    return STATUS_MALFORMED;
}

static void value_set(struct login_values *values, const char *name, const char *value)
{
    static const struct {
        const char *name;
        enum login_field field;
    } names[] = {
        {"aws_access_key_id", KEY_ID},
        {"aws_secret_access_key", SECRET_KEY},
        {"access key id", KEY_ID},
        {"secret access key", SECRET_KEY},
        {"AWSAccessKeyId", KEY_ID},
        {"AWSSecretKey", SECRET_KEY},
        {"aws_session_token", SESSION_TOKEN},
        {"aws_security_token", SESSION_TOKEN},
        {"aws_default_region", DEFAULT_REGION},
        {"region", DEFAULT_REGION},
        {"aws_region", REGION},
    };

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (strcasecmp(name, names[i].name) == 0) {
            values->of[names[i].field] = *value ? value : NULL;
        }
    }
}

/* Cuts off the text up to one of `ends` outside of quotes, and returns it without its quotes and
 * surrounding blanks. */
static char *word_cut(char **rest, const char *ends, const char *quotes)
{
    char *word = *rest + strspn(*rest, " "), *from = word, *to = word, quote = '\0';

    for (; *from && (quote || !strchr(ends, *from)); from++) {
        if (*from == quote) {
            quote = '\0';
        } else if (!quote && strchr(quotes, *from)) {
            quote = *from;
        } else {
            *to++ = *from;
        }
    }
    *rest = *from ? from + 1 : from;
    while (to > word && strchr(BLANKS, to[-1])) {
        to--;
    }
    *to = '\0';
    return word;
}

/* Skips comments, empty lines and a table's empty rows. */
static char *blanks_skip(char *text)
{
    for (char *line = text;; line = strchrnul(line, '\n')) {
        line += strspn(line, BLANKS "\n");
        if (!*line || (*line != '#' && *line != ';' && line[strspn(line, ",\"")] != '\n')) {
            return line;
        }
    }
}

/* Returns NULL at the end. */
static char *line_cut(char **rest)
{
    *rest = blanks_skip(*rest);
    return **rest ? word_cut(rest, "\n", "") : NULL;
}

static enum status table_read(char *header, char *rest, struct login_values *values,
                              struct text_error *ret_error)
{
    const char separator[] = {header[strcspn(header, ",;\t")], '\0'};
    char *row = line_cut(&rest);

    while (row && *header) {
        const char *name = word_cut(&header, separator, "\"");

        value_set(values, name, word_cut(&row, separator, "\""));
    }
    return line_cut(&rest) ? fail(ret_error, "it has several rows: keep only one below the header")
                           : STATUS_OK;
}

/* The name may follow "export", or Windows's "set" or "$Env:". */
static void assignment_read(char *line, struct login_values *values)
{
    const char *name = word_cut(&line, "=", "");

    while (strpbrk(name, BLANKS ":")) {
        name = strpbrk(name, BLANKS ":") + 1;
    }
    line += strspn(line, BLANKS);
    value_set(values, name, *line == '#' ? "" : word_cut(&line, BLANKS ";", "\"'"));
}

static enum status values_read(char *text, const char *profile, struct login_values *values,
                               struct text_error *ret_error)
{
    const char *wanted = *profile ? profile : "default";
    bool has_wanted = false, is_reading = true;
    unsigned profile_count = 0;
    char names[120] = "";

    for (char *line; (line = line_cut(&text));) {
        if (*line == '[') {
            const size_t length = strlen(names);
            const char *name;

            line += view_begins_with(view_string(line), "[profile ") ? strlen("[profile ") : 1;
            name = word_cut(&line, "]", "\"");
            (void)snprintf(names + length, sizeof names - length, "%s%s", length ? ", " : "", name);
            /* The first profile is read in case it is the only one. */
            is_reading = ++profile_count == 1 || strcmp(name, wanted) == 0;
            if (is_reading && !has_wanted) {
                *values = (struct login_values){0};
            }
            has_wanted |= strcmp(name, wanted) == 0;
        } else if (!strchr(line, '=') && strcasestr(line, "secret access key")) {
            return table_read(line, text, values, ret_error);
        } else if (is_reading) {
            assignment_read(line, values);
        }
    }
    return has_wanted || profile_count <= (*profile ? 0 : 1)
               ? STATUS_OK
               : fail(ret_error, "set AWS_PROFILE to one of its profiles: %s", names);
}

enum status login_file_parse(char *text, const char *profile, struct image_store *store,
                             struct text_error *ret_error)
{
    struct login_values values = {0};
    char login[sizeof store->login + sizeof store->token + 1];
    const char *region;
    bool is_valid;

    if (!strcasestr(text, "aws_access_key_id")) {
        struct view plain = view_string(*blanks_skip(text) ? blanks_skip(text) : text);

        while (plain.size > 0 && plain.data[plain.size - 1] <= ' ') {
            plain.size--;
        }
        if (plain.size > 0 && image_store_set_login(store, plain)) {
            return STATUS_OK;
        }
    }
    TRY(values_read(text, profile, &values, ret_error));
    if (!values.of[KEY_ID] || !values.of[SECRET_KEY]) {
        return fail(ret_error, "it does not hold a login: write one line ACCESS-KEY:SECRET-KEY, or "
                               "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    }
    /* Without a region, the secret would be sent as WebDAV's password. */
    region = values.of[REGION] ?: values.of[DEFAULT_REGION];
    if (!*store->region && (!region || !image_store_set_region(store, view_string(region)))) {
        return fail(ret_error, "it holds a login for S3, but no valid region: add --region");
    }
    (void)snprintf(login, sizeof login, "%s:%s %s", values.of[KEY_ID], values.of[SECRET_KEY],
                   values.of[SESSION_TOKEN] ?: "");
    is_valid = !strpbrk(values.of[KEY_ID], BLANKS ":") && !strpbrk(values.of[SECRET_KEY], BLANKS) &&
               image_store_set_login(store, view_string(login));
    secret_wipe(login, sizeof login);
    return is_valid
               ? STATUS_OK
               : fail(ret_error, "a key in it is too long, or has a space or an odd character");
}

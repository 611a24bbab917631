#include "lib/daemon/config_file.h"

#include "lib/base/character.h"
#include "lib/base/descriptor.h"
#include "lib/base/format.h"
#include "lib/base/plain_text.h"
#include "lib/base/secret_shape.h"

#include <confuse.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

enum { KEY_COUNT_MAX = 128, KEY_NAME_SIZE_MAX = 31 };

struct config_file {
    char *path;
    const struct config_key *keys;
    size_t count;
    cfg_t *parsed;
};

/*
 * libconfuse's callbacks get nothing of ours, but it lets an annotation be attached to a file and
 * to each option, and frees them: the first error is kept as the file's, "LINE: message", and an
 * option's line number as its own.
 */
static void on_error(cfg_t *parsed, const char *format, va_list arguments)
{
    char message[CONFIG_ERROR_SIZE];

    if (parsed->comment) {
        return;
    }
    (void)vsnprintf(message, sizeof message, format, arguments);
    if (asprintf(&parsed->comment, "%d: %s", parsed->line, message) < 0) {
        parsed->comment = NULL;
    }
}

/*
 * Called after each value of a list, and again at its closing brace, when nothing has changed since
 * the last value; a call after that belongs to a second list of the same name. The annotation is
 * "LINE COUNT IS_CLOSED LAST", of which option_line() reads the first.
 */
static int on_list(cfg_t *parsed, cfg_opt_t *option)
{
    unsigned line = (unsigned)parsed->line, count = 0, is_closed = 0;
    unsigned now = cfg_opt_size(option);
    const char *last = cfg_opt_getnstr(option, now - 1);
    int last_at = 0;

    if (option->comment) {
        (void)sscanf(option->comment, "%u %u %u %n", &line, &count, &is_closed, &last_at);
        if (is_closed || now < count ||
            (now == count && strcmp(option->comment + last_at, last) != 0)) {
            cfg_error(parsed, "%s is given twice, first in line %u", option->name, line);
            return -1;
        }
        free(option->comment);
    }
    if (asprintf(&option->comment, "%u %u %u %s", line, now, now == count, last) < 0) {
        option->comment = NULL;
        return -1;
    }
    return 0;
}

static int on_option(cfg_t *parsed, cfg_opt_t *option)
{
    if (option->flags & CFGF_LIST) {
        return on_list(parsed, option);
    }
    if (option->comment) {
        cfg_error(parsed, "%s is given twice, first in line %s", option->name, option->comment);
        return -1;
    }
    if (asprintf(&option->comment, "%d", parsed->line) < 0) {
        option->comment = NULL;
        return -1;
    }
    return 0;
}

static unsigned option_line(const cfg_opt_t *option)
{
    return option->comment ? (unsigned)strtoul(option->comment, NULL, 10) : 0;
}

PRINTF_LIKE(4, 0)
static void error_write(const char *path, unsigned line, char *ret_error, const char *format,
                        va_list arguments)
{
    int used = line > 0 ? snprintf(ret_error, CONFIG_ERROR_SIZE, "%s:%u: ", path, line)
                        : snprintf(ret_error, CONFIG_ERROR_SIZE, "%s: ", path);

    if (used > 0 && used < CONFIG_ERROR_SIZE) {
        (void)vsnprintf(ret_error + used, (size_t)(CONFIG_ERROR_SIZE - used), format, arguments);
    }
    ret_error[strcspn(ret_error, "\n")] = 0;
}

PRINTF_LIKE(5, 6)
static enum status error_of(enum status status, const char *path, unsigned line, char *ret_error,
                            const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    error_write(path, line, ret_error, format, arguments);
    va_end(arguments);
    return status;
}

/* --- reading --- */

static enum status file_read(const char *path, struct writer *text, char *ret_error)
{
    OWN(fd) int fd = fd_open_regular(AT_FDCWD, path, O_RDONLY);

    if (fd < 0 && errno == EINVAL) {
        return error_of(STATUS_IO, path, 0, ret_error, "is not a file");
    }
    if (fd < 0) {
        enum status status = errno == ENOENT   ? STATUS_NOT_FOUND
                             : errno == EACCES ? STATUS_DENIED
                                               : STATUS_IO;

        return error_of(status, path, 0, ret_error, "cannot open: %s", strerror(errno));
    }
    if (fd_read_rest(fd, text) != STATUS_OK) {
        return error_of(STATUS_IO, path, 0, ret_error, "cannot read: %s", strerror(errno));
    }
    if (text->status == STATUS_TOO_LARGE) {
        return error_of(STATUS_MALFORMED, path, 0, ret_error, "is larger than %d bytes",
                        CONFIG_FILE_SIZE_MAX);
    }
    return text->status == STATUS_OK ? STATUS_OK
                                     : error_of(text->status, path, 0, ret_error, "out of memory");
}

/* The character after a quoted string; NULL where it has no end. */
static char *string_skip(char *at)
{
    char quote = *at++;

    while (*at && *at != quote) {
        at += *at == '\\' && at[1] ? 2 : 1;
    }
    return *at ? at + 1 : NULL;
}

static enum status stumble(const char *path, const char *text, const char *at, const char *what,
                           const char *why, char *ret_error)
{
    unsigned line = 1;

    for (; text < at; text++) {
        line += *text == '\n';
    }
    return error_of(STATUS_MALFORMED, path, line, ret_error, "%s %s", what, why);
}

/* The quote tells it from an IPv6 address. */
static bool is_json_list(const char *at)
{
    return *at == '[' && strspn(at + 1 + strspn(at + 1, " \t\n"), "\"'") > 0;
}

/*
 * Blanks comments (`#` or `//` to the end of the line, and C's): libconfuse counts lines wrongly
 * after them. It would also take no-break spaces and curly quotes for parts of a word.
 */
static enum status text_prepare(const char *path, char *text, char *ret_error)
{
    const char *text_end = text + strlen(text);
    const char *first_long = NULL; /* string of several lines: there a quote was forgotten */
    bool begins_token = true;

    for (char *at = text; *at;) {
        if (*at == '"' || *at == '\'') {
            char *end = string_skip(at);

            if (!end) {
                return stumble(path, text, first_long ? first_long : at,
                               "the string that begins here",
                               "has no end: close it with the same straight quote", ret_error);
            }
            if (!first_long && memchr(at, '\n', (size_t)(end - at))) {
                first_long = at;
            }
            at = end;
            begins_token = false;
        } else if (*at == '#' || (begins_token && at[0] == '/' && at[1] == '/')) {
            while (*at && *at != '\n') {
                *at++ = ' ';
            }
        } else if (begins_token && at[0] == '/' && at[1] == '*') {
            char *end = strstr(at + 2, "*/");

            if (!end) {
                return stumble(path, text, at, "the comment that begins here", "has no end",
                               ret_error);
            }
            for (; at < end + 2; at++) {
                *at = *at == '\n' ? '\n' : ' ';
            }
        } else if (begins_token && is_json_list(at)) {
            return stumble(path, text, at, "a list", "needs braces, as in {\"a\", \"b\"}",
                           ret_error);
        } else {
            struct reader rest = reader_of((struct view){(uint8_t *)at, (size_t)(text_end - at)});
            uint32_t character = character_read(&rest);
            size_t size = (size_t)(text_end - at) - rest.left;

            if (character_is_blank(character)) {
                memset(at, ' ', size);
            } else if (character_is_typographic(character)) {
                return stumble(path, text, at, character_name(character).text,
                               "outside of straight quotes (\"): type that part again", ret_error);
            }
            begins_token = strchr(" \n={},()+", *at) != NULL;
            at += size;
        }
    }
    return STATUS_OK;
}

static void options_make(const struct config_key *keys, size_t count, cfg_opt_t *ret_options)
{
    static const cfg_opt_t end = CFG_END();

    for (size_t i = 0; i < count; i++) {
        const struct config_key *key = &keys[i];
        cfg_opt_t string = CFG_STR(key->name, key->default_string, CFGF_NONE);
        cfg_opt_t number = CFG_INT(key->name, (long)key->default_number, CFGF_NONE);
        cfg_opt_t flag = CFG_BOOL(key->name, key->default_number ? cfg_true : cfg_false, CFGF_NONE);
        cfg_opt_t strings = CFG_STR_LIST(key->name, NULL, CFGF_NONE);

        switch (key->type) {
        case CONFIG_STRING:
            ret_options[i] = string;
            break;
        case CONFIG_NUMBER:
            ret_options[i] = number;
            break;
        case CONFIG_FLAG:
            ret_options[i] = flag;
            break;
        case CONFIG_STRINGS:
            ret_options[i] = strings;
            break;
        }
        ret_options[i].validcb = on_option;
    }
    ret_options[count] = end;
}

static enum status value_check(const struct config_file *config, const struct config_key *key,
                               char *ret_error)
{
    cfg_opt_t *option = cfg_getopt(config->parsed, key->name);
    unsigned line = option_line(option);
    long number;

    if (line == 0) {
        return key->is_required ? error_of(STATUS_MALFORMED, config->path, 0, ret_error,
                                           "%s is missing", key->name)
                                : STATUS_OK;
    }
    if (key->type == CONFIG_STRINGS && cfg_opt_size(option) > CONFIG_LIST_MAX) {
        return error_of(STATUS_MALFORMED, config->path, line, ret_error,
                        "%s has more than %d entries", key->name, CONFIG_LIST_MAX);
    }
    for (unsigned i = 0; option->type == CFGT_STR && i < cfg_opt_size(option); i++) {
        const char *secret = secret_shape_find(cfg_opt_getnstr(option, i) ?: "").what;

        if (secret && !key->may_hold_secret) {
            return error_of(STATUS_MALFORMED, config->path, line, ret_error, "%s cannot be %s",
                            key->name, secret);
        }
    }
    if (key->type != CONFIG_NUMBER) {
        return STATUS_OK;
    }
    number = cfg_opt_getnint(option, 0);
    if (number < 0 || (key->number_max > 0 && ((uint64_t)number < key->number_min ||
                                               (uint64_t)number > key->number_max))) {
        return error_of(STATUS_MALFORMED, config->path, line, ret_error,
                        "%s must be from %llu to %llu", key->name,
                        (unsigned long long)key->number_min,
                        (unsigned long long)(key->number_max ? key->number_max : INT64_MAX));
    }
    return STATUS_OK;
}

static bool is_assigned_in(const char *line, const char *word, size_t size)
{
    for (const char *at = line; (at = memmem(at, strlen(at), word, size)); at++) {
        if (at[size + strspn(at + size, " +")] == '=') {
            return true;
        }
    }
    return false;
}

/*
 * libconfuse quotes what it stumbled over, which may be any part of a key or a passphrase, and a
 * part has no shape by which to know it. So its message is repeated only if it quotes nothing,
 * punctuation, a known key, or a word that is written like a key and is given a value in `line`.
 */
static bool is_safe_to_repeat(const struct config_file *config, const char *message,
                              const char *line)
{
    const char *first_quote = strchr(message, '\''), *last_quote = strrchr(message, '\'');
    const char *word;
    size_t size;

    if (first_quote == last_quote) {
        return first_quote == NULL; /* A single quote means that the message was cut short. */
    }
    word = first_quote + 1;
    size = (size_t)(last_quote - word);
    if (strspn(word, "{}(),=+") == size) {
        return true;
    }
    for (size_t i = 0; i < config->count; i++) {
        if (strlen(config->keys[i].name) == size && memcmp(config->keys[i].name, word, size) == 0) {
            return true;
        }
    }
    return size <= KEY_NAME_SIZE_MAX &&
           (strspn(word, "abcdefghijklmnopqrstuvwxyz0123456789-_.") == size ||
            strspn(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZ-_") == size) &&
           is_assigned_in(line, word, size);
}

static enum status syntax_error(const struct config_file *config, char *text, char *ret_error)
{
    const char *message = config->parsed->comment ?: " cannot be parsed", *secret;
    const unsigned line = (unsigned)strtoul(message, NULL, 10);

    for (unsigned i = 1; i < line && strchr(text, '\n'); i++) {
        text = strchr(text, '\n') + 1;
    }
    text[strcspn(text, "\n")] = '\0';
    secret = secret_shape_find(text).what ?: secret_shape_find(message).what;
    if (secret || !is_safe_to_repeat(config, message, text)) {
        return error_of(STATUS_MALFORMED, config->path, line, ret_error,
                        "expected KEY = \"VALUE\" with a known key%s%s",
                        secret ? ", but found " : ", and quotes around a value with spaces",
                        secret ?: "");
    }
    (void)snprintf(ret_error, CONFIG_ERROR_SIZE, "%s:%s", config->path, message);
    ret_error[strcspn(ret_error, "\n")] = '\0';
    return STATUS_MALFORMED;
}

static enum status text_parse(struct config_file *config, char *text, char *ret_error)
{
    cfg_opt_t options[KEY_COUNT_MAX + 1];
    const char *variable;

    TRY(text_prepare(config->path, text, ret_error));
    /* libconfuse would put the environment's values in their place. */
    variable = strstr(text, "${");
    if (variable) {
        return stumble(config->path, text, variable, "variables of the environment",
                       "are not taken", ret_error);
    }
    options_make(config->keys, config->count, options);
    config->parsed = cfg_init(options, CFGF_NOCASE);
    if (!config->parsed) {
        return error_of(STATUS_NO_MEMORY, config->path, 0, ret_error, "out of memory");
    }
    (void)cfg_set_error_function(config->parsed, on_error);
    /* An empty text is "no input" to libconfuse, and a file of defaults to us. */
    if (*text && cfg_parse_buf(config->parsed, text) != CFG_SUCCESS) {
        return syntax_error(config, text, ret_error);
    }
    for (size_t i = 0; i < config->count; i++) {
        TRY(value_check(config, &config->keys[i], ret_error));
    }
    return STATUS_OK;
}

enum status config_file_parse(const char *name, struct view text, const struct config_key *keys,
                              size_t key_count, struct config_file **ret_config, char *ret_error)
{
    OWN(config_file) struct config_file *config = calloc(1, sizeof *config);
    OWN(bytes) struct bytes plain = {0};
    struct text_error error;
    enum status status;

    ASSERT(key_count > 0 && key_count <= KEY_COUNT_MAX);
    ASSERT(text.size <= CONFIG_FILE_SIZE_MAX);
    if (config) {
        config->path = strdup(name);
        config->keys = keys;
        config->count = key_count;
    }
    if (!config || !config->path) {
        return error_of(STATUS_NO_MEMORY, name, 0, ret_error, "out of memory");
    }
    status = plain_text_decode(text, &plain, &error);
    if (status != STATUS_OK) {
        return error_of(status, name, error.line, ret_error, "%s", error.message);
    }
    TRY(text_parse(config, (char *)plain.data, ret_error));
    *ret_config = TAKE(config);
    return STATUS_OK;
}

enum status config_file_read(const char *path, const struct config_key *keys, size_t key_count,
                             struct config_file **ret_config, char *ret_error)
{
    OWN(writer) struct writer text = writer_new(CONFIG_FILE_SIZE_MAX);

    TRY(file_read(path, &text, ret_error));
    return config_file_parse(path,
                             text.size ? (struct view){text.data, text.size} : view_string(""),
                             keys, key_count, ret_config, ret_error);
}

void config_file_free(struct config_file *config)
{
    if (config->parsed) {
        (void)cfg_free(config->parsed);
    }
    free(config->path);
    free(config);
}

void arguments_refuse_secrets(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        const char *secret = secret_shape_find(argv[i]).what;

        if (secret) {
            (void)fprintf(stderr, "%s: argument %d cannot be %s\n", basename(argv[0]), i, secret);
            exit(EX_USAGE);
        }
    }
}

/* --- values --- */

static cfg_opt_t *option_find(const struct config_file *config, const char *name,
                              enum config_type type)
{
    cfg_opt_t *option = cfg_getopt(config->parsed, name);
    bool is_declared = false;

    for (size_t i = 0; i < config->count; i++) {
        is_declared |= strcmp(config->keys[i].name, name) == 0 && config->keys[i].type == type;
    }
    ASSERT(option && is_declared);
    return option;
}

const char *config_string(const struct config_file *config, const char *name)
{
    const char *value = cfg_opt_getnstr(option_find(config, name, CONFIG_STRING), 0);

    return value ? value : "";
}

uint64_t config_number(const struct config_file *config, const char *name)
{
    return (uint64_t)cfg_opt_getnint(option_find(config, name, CONFIG_NUMBER), 0);
}

bool config_flag(const struct config_file *config, const char *name)
{
    return cfg_opt_getnbool(option_find(config, name, CONFIG_FLAG), 0) == cfg_true;
}

size_t config_list_size(const struct config_file *config, const char *name)
{
    return cfg_opt_size(option_find(config, name, CONFIG_STRINGS));
}

const char *config_list_item(const struct config_file *config, const char *name, size_t index)
{
    ASSERT(index < config_list_size(config, name));
    return cfg_opt_getnstr(option_find(config, name, CONFIG_STRINGS), (unsigned)index);
}

bool config_has(const struct config_file *config, const char *name)
{
    cfg_opt_t *option = cfg_getopt(config->parsed, name);

    ASSERT(option);
    return option_line(option) > 0;
}

bool config_has_list(const struct config_file *config, const char *name)
{
    return config_has(config, name) || (cfg_getopt(config->parsed, name)->flags & CFGF_MODIFIED);
}

enum status config_error(const struct config_file *config, const char *name, char *ret_error,
                         const char *format, ...)
{
    char message[CONFIG_ERROR_SIZE];

    FORMAT_ARGUMENTS(message, sizeof message, format);
    return error_of(STATUS_MALFORMED, config->path, option_line(cfg_getopt(config->parsed, name)),
                    ret_error, "%s: %s", name, message);
}

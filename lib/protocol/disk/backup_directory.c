/* The directories of backup_layout.h, which the coordinator and clients choose. */
#include "lib/protocol/disk/backup_layout.h"

#include "lib/base/character.h"
#include "lib/base/time_text.h"

#include <stdio.h>

enum { ID_DIGITS = 16, SALT_DIGITS = 20, NAME_IN_PATH_MAX = 63 };

bool backup_name_parse(const char *text, uint64_t *ret_time_s)
{
    char long_form[TIME_TEXT_SIZE];

    if (strlen(text) == strlen("20260102T030405Z")) {
        (void)snprintf(long_form, sizeof long_form, "%.4s-%.2s-%.5s:%.2s:%.3s", text, text + 4,
                       text + 6, text + 11, text + 13);
        text = long_form;
    }
    return time_parse(view_string(text), ret_time_s) == STATUS_OK && *ret_time_s != 0;
}

struct object_path backup_store_root(const struct digest *customer)
{
    struct object_path path;

    (void)snprintf(path.text, sizeof path.text, "%s/" BACKUP_STORE_DIRECTORY,
                   hex_digest(customer).text);
    return path;
}

/* Listings skip names that begin with a dot. */
static struct backup_name name_for_path(const char *name)
{
    struct backup_name result = {""};

    for (size_t i = 0; name[i] && i < NAME_IN_PATH_MAX; i++) {
        const bool is_allowed = character_is_alphanumeric((uint8_t)name[i]) || name[i] == '-' ||
                                (name[i] == '.' && i > 0);

        result.text[i] = (char)(is_allowed ? name[i] : '_');
    }
    return result;
}

struct object_path backup_vm_directory(const char *root, const char *name, const struct digest *vm)
{
    struct object_path path;

    (void)snprintf(path.text, sizeof path.text, "%.112s%s%s.%s", root, *root ? "/" : "",
                   name_for_path(name).text, hex_short(digest_view(vm)).text);
    return path;
}

struct object_path backup_salted_root(const char *root, const struct digest *vm,
                                      const struct digest *salt)
{
    struct object_path path;

    if (digest_is_zero(salt)) {
        (void)snprintf(path.text, sizeof path.text, "%.80s", root);
    } else {
        (void)snprintf(path.text, sizeof path.text, "%.80s%s%s-%.*s", root, *root ? "/" : "",
                       hex_short(digest_view(vm)).text, SALT_DIGITS, hex_digest(salt).text);
    }
    return path;
}

bool backup_name_is_salted(const char *name, const struct digest *vm)
{
    return strlen(name) == ID_DIGITS + 1 + SALT_DIGITS && name[ID_DIGITS] == '-' &&
           name[strspn(name, "0123456789abcdef-")] == '\0' &&
           (!vm || strncmp(name, hex_short(digest_view(vm)).text, ID_DIGITS) == 0);
}

bool backup_directory_is_of(const char *directory, const struct digest *vm)
{
    const char *dot = strrchr(directory, '.');

    return dot && strcmp(dot + 1, hex_short(digest_view(vm)).text) == 0;
}

bool backup_directory_matches(const char *directory_name, const char *word)
{
    enum { ID_PREFIX_MIN = 8 };
    const char *dot = strrchr(directory_name, '.');
    const size_t length = strlen(word);
    uint8_t id[ID_DIGITS / 2];

    if (!dot || hex_decode(dot + 1, id, sizeof id) != STATUS_OK) {
        return false;
    }
    return !*word ||
           view_equal(
               (struct view){(const uint8_t *)directory_name, (size_t)(dot - directory_name)},
               view_string(name_for_path(word).text)) ||
           (length >= ID_PREFIX_MIN &&
            strncmp(dot + 1, word, length < ID_DIGITS ? length : ID_DIGITS) == 0);
}

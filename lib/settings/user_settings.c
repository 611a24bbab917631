#include "lib/settings/user_settings.h"

#include "lib/base/secret_shape.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/memory_text.h"
#include "lib/perimeter/root.h"
#include "lib/transport/address.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ADDRESS_DEFAULT "unix:/run/tccp/tcd.sock"

static const struct config_key config_keys[] = {
    {.name = "addr", .type = CONFIG_STRINGS},
    {.name = "perimeter", .type = CONFIG_STRING},
    {.name = "succession-pin", .type = CONFIG_STRING},
    {.name = "identity", .type = CONFIG_STRING},
    {.name = "passphrase-command", .type = CONFIG_STRING, .may_hold_secret = true},
    {.name = "format", .type = CONFIG_STRING},
    {.name = "needs-host-profile", .type = CONFIG_FLAG},
    {.name = "needs-strict", .type = CONFIG_FLAG},
    {.name = "needs-share", .type = CONFIG_FLAG},
    {.name = "share-key", .type = CONFIG_STRING},
    {.name = "defaults", .type = CONFIG_STRING},
    {.name = "image-mirror", .type = CONFIG_STRING},
};

const char *environment_value(const char *name)
{
    const char *value = getenv(name);

    return value && *value ? value : NULL;
}

static bool path_under(const char *variable, const char *fallback, const char *name, size_t size,
                       char *ret_path)
{
    const char *base = environment_value(variable), *home = environment_value("HOME");
    int length;

    if (base && base[0] == '/') {
        length = snprintf(ret_path, size, "%s/tccp/%s", base, name);
    } else if (home) {
        length = snprintf(ret_path, size, "%s/%s/tccp/%s", home, fallback, name);
    } else {
        return false;
    }
    return length > 0 && (size_t)length < size;
}

bool path_of_config(const char *name, size_t size, char *ret_path)
{
    return path_under("XDG_CONFIG_HOME", ".config", name, size, ret_path);
}

bool path_of_state(const char *name, size_t size, char *ret_path)
{
    return path_under("XDG_STATE_HOME", ".local/state", name, size, ret_path);
}

void user_state_locate(struct client_context *client)
{
    if (!path_of_state("", sizeof client->state_directory, client->state_directory)) {
        client->state_directory[0] = '\0';
    }
}

static bool context_name_is_valid(const char *name)
{
    return !strchr(name, '/') && strlen(name) + sizeof ".conf" <= NAME_MAX;
}

bool user_context_path(const char *name, char ret_path[PATH_MAX])
{
    name = name ? name : environment_value("TCCP_CONTEXT");
    if (!name) {
        return path_of_config("config", PATH_MAX, ret_path);
    }
    return context_name_is_valid(name) &&
           path_of_config(phrase_of("%s.conf", name).text, PATH_MAX, ret_path);
}

enum exit_code user_context_read(const struct client_context *client, const char *name,
                                 struct config_file **ret_file)
{
    static const char *const variables[] = {
        "TCCP_ADDR",      "TCCP_CONTEXT",        "TCCP_FORMAT",      "TCCP_HOSTS",
        "TCCP_PERIMETER", "TCCP_SUCCESSION_PIN", "TCCP_IMAGE_MIRROR"};
    char path[PATH_MAX], error[CONFIG_ERROR_SIZE];

    for (size_t i = 0; i < ARRAY_SIZE(variables); i++) {
        CLIENT_TRY(
            client_refuse_secret(client, variables[i], environment_value(variables[i]) ?: ""));
    }
    name = name ? name : environment_value("TCCP_CONTEXT");
    if (name && !context_name_is_valid(name)) {
        return client_fail_usage(client, "%s is not a valid context name", name);
    }
    if (!user_context_path(name, path) || (!name && !file_exists(path))) {
        return EXIT_DONE;
    }
    if (!file_exists(path)) {
        return client_fail(client, EXIT_NOT_FOUND,
                           "check the name, or create it with `tccpctl join` in that context",
                           "there is no context %s: %s does not exist", name, path);
    }
    if (config_file_read(path, config_keys, ARRAY_SIZE(config_keys), ret_file, error) !=
        STATUS_OK) {
        return client_fail(client, EXIT_FAILED, "", "%s", error);
    }
    return EXIT_DONE;
}

static const char *context_string(const struct user_settings *settings, const char *key)
{
    return settings->file && config_has(settings->file, key) ? config_string(settings->file, key)
                                                             : NULL;
}

const char *user_setting(const struct user_settings *settings, const char *variable,
                         const char *key)
{
    return environment_value(variable) ?: context_string(settings, key);
}

const char *user_perimeter(const struct user_settings *settings)
{
    return settings->perimeter ?: user_setting(settings, "TCCP_PERIMETER", "perimeter");
}

const char *user_identity(const struct user_settings *settings)
{
    const char *path = settings->identity ?: user_setting(settings, "TCCP_IDENTITY", "identity");

    /* CI jobs keep the key in this variable, save it to a file, and pass --identity. So only a
     * command that opens the path may fail, and it names this text instead of the key. */
    return path && secret_shape_find(path).what
               ? "$TCCP_IDENTITY (which holds a secret instead of a path)"
               : path;
}

/* Reports a wrong value, with its place in the file and any character that cannot be seen. */
static enum exit_code report_setting(const struct user_settings *settings, const char *key,
                                     bool is_in_file, const char *value, const char *what,
                                     const char *expected)
{
    char place[CONFIG_ERROR_SIZE] = "";
    struct typed_fault fault;

    if (value[0] == ' ' || (value[0] && value[strlen(value) - 1] == ' ')) {
        expected = "it begins or ends with a space";
    }
    if (is_in_file) {
        (void)!config_error(settings->file, key, place, "%s", "");
    }
    return client_fail_usage(settings->client, "%s%.*s is not a valid %s: %s", place,
                             (int)strcspn(value, "\r\n"), value, what,
                             typed_is_valid(TYPED_ASCII, value, &fault) ? expected : fault.text);
}

enum exit_code user_perimeter_id(const struct user_settings *settings, struct digest *ret_id)
{
    const char *text = user_perimeter(settings);

    if (!text) {
        return client_fail(
            settings->client, EXIT_USAGE,
            "run `tccpctl join`; or pass --perimeter tccp1-..., set TCCP_PERIMETER, or set it in "
            "the context; get the id from the perimeter's key holders",
            "no perimeter is pinned");
    }
    if (perimeter_id_parse(text, ret_id) != STATUS_OK) {
        return report_setting(
            settings, "perimeter", text == context_string(settings, "perimeter"), text,
            "perimeter id",
            "an id is tccp1- followed by 52 letters and digits; get it from the key holders");
    }
    return EXIT_DONE;
}

const char *user_succession_text(const struct user_settings *settings)
{
    return user_setting(settings, "TCCP_SUCCESSION_PIN", "succession-pin");
}

static enum exit_code user_succession_pin(const struct user_settings *settings,
                                          struct succession_pin *ret_pin)
{
    const char *text = user_succession_text(settings);

    *ret_pin = (struct succession_pin){0};
    if (text && succession_pin_parse(view_string(text), ret_pin) != STATUS_OK) {
        return report_setting(settings, "succession-pin",
                              text == context_string(settings, "succession-pin"), text,
                              "succession pin", "a pin is " SUCCESSION_PIN_FORM);
    }
    return EXIT_DONE;
}

enum exit_code user_anchor(const struct user_settings *settings, struct trust_anchor *ret_anchor)
{
    CLIENT_TRY(user_perimeter_id(settings, &ret_anchor->perimeter_id));
    return user_succession_pin(settings, &ret_anchor->succession);
}

/* Adds "a,b" to the text. */
static bool addresses_add(struct address_list *list, const char *text)
{
    size_t used = strlen(list->text);
    int length =
        snprintf(list->text + used, sizeof list->text - used, "%s%s", used ? "," : "", text);

    return length >= 0 && (size_t)length < sizeof list->text - used;
}

const char *address_relay_host(const char *text)
{
    struct address address;

    /* "relay:7440" is a port of a machine that is called "relay". */
    return strncmp(text, "relay:", 6) == 0 && address_parse(text, &address) != STATUS_OK ? text + 6
                                                                                         : NULL;
}

enum exit_code user_addresses(const struct user_settings *settings, struct address_list *ret_list)
{
    const char *value = environment_value("TCCP_ADDR");
    bool fits = true, is_in_file = false;
    struct address address;
    char *rest, *part;

    *ret_list = (struct address_list){.count = 0};
    if (settings->address_count > 0) {
        for (size_t i = 0; i < settings->address_count; i++) {
            fits &= addresses_add(ret_list, settings->addresses[i]);
        }
    } else if (value) {
        fits = addresses_add(ret_list, value);
    } else if (settings->file && config_has(settings->file, "addr")) {
        is_in_file = true;
        for (size_t i = 0; i < config_list_size(settings->file, "addr"); i++) {
            fits &= addresses_add(ret_list, config_list_item(settings->file, "addr", i));
        }
    } else {
        fits = addresses_add(ret_list, ADDRESS_DEFAULT);
    }
    rest = ret_list->text;
    while (fits && (part = strsep(&rest, ","))) {
        part += strspn(part, " ");
        if (*part && address_parse(part, &address) != STATUS_OK && !address_relay_host(part)) {
            return report_setting(settings, "addr", is_in_file, part, "address",
                                  "host:port (tc1.example:7440), [::1]:port or unix:/path is "
                                  "expected, with commas between several");
        }
        fits = ret_list->count < ADDRESS_COUNT_MAX;
        if (*part && fits) {
            ret_list->items[ret_list->count++] = part;
        }
    }
    if (!fits || ret_list->count == 0) {
        return client_fail_usage(settings->client, "1 to %d addresses of members are expected",
                                 ADDRESS_COUNT_MAX);
    }
    return EXIT_DONE;
}

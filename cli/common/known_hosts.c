#include "cli/common/known_hosts.h"

#include "cli/common/settings.h"

#include "lib/appliance/host_access.h"
#include "lib/base/net/ip.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/daemon/config_file.h"

#include <dirent.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define SUFFIX ".host"

const struct column known_host_columns[] = {
    {"NAME", "name", 0}, {"ADDRESS", "address", 0}, {"KEY", "key", 0}, {NULL, NULL, 0}};

bool known_values_contain(const struct known_values *values, const char *item)
{
    for (size_t i = 0; i < values->count; i++) {
        if (strcmp(values->items[i], item) == 0) {
            return true;
        }
    }
    return false;
}

void known_values_add(struct known_values *values, const char *item)
{
    const struct known_values old = *values;

    (void)snprintf(values->items[0], ADDRESS_TEXT_SIZE, "%s", item);
    values->count = 1;
    for (size_t i = 0; i < old.count; i++) {
        if (strcmp(old.items[i], item) != 0) {
            /* A full list keeps its oldest value, which is the one that is known to work. */
            values->count += values->count < KNOWN_VALUE_COUNT_MAX;
            memcpy(values->items[values->count - 1], old.items[i], ADDRESS_TEXT_SIZE);
        }
    }
}

/* The result is "" if the user has no home directory. */
struct known_path {
    char text[PATH_MAX + NAME_MAX];
};

static struct known_path path_of(const struct cli *cli, const char *name)
{
    struct known_path path = {""};
    char directory[PATH_MAX];

    if (setting_hosts_directory(cli, sizeof directory, directory)) {
        (void)snprintf(path.text, sizeof path.text, "%s/%.63s%s", directory, name,
                       *name ? SUFFIX : "");
    }
    return path;
}

bool known_host_exists(const struct cli *cli, const char *name)
{
    return typed_is_valid(TYPED_MANIFEST_NAME, name, NULL) && file_exists(path_of(cli, name).text);
}

enum exit_code known_host_add_address(const struct cli *cli, struct known_host *host,
                                      const char *text)
{
    struct address address = {.port = HOST_ACCESS_PORT};
    struct ip_prefix prefix;
    char whole[ADDRESS_TEXT_SIZE];

    if (ip_prefix_parse(view_string(text), &prefix)) {
        (void)snprintf(address.host, sizeof address.host, "%s",
                       ip_address_show(&prefix.address).text);
        address_format(&address, whole);
    } else if (strchr(text, ':')) {
        (void)snprintf(whole, sizeof whole, "%s", text);
    } else {
        (void)snprintf(whole, sizeof whole, "%s:%d", text, HOST_ACCESS_PORT);
    }
    if (address_parse(whole, &address) != STATUS_OK || address.is_unix || address.port == 0 ||
        strpbrk(whole, "\"\\$")) {
        return report_usage(cli, "the address of %s, \"%.100s\", is neither HOST nor HOST:PORT",
                            host->name, text);
    }
    known_values_add(&host->addresses, whole);
    return EXIT_DONE;
}

static enum exit_code key_add(const struct cli *cli, struct known_host *host, const char *text)
{
    struct digest id;

    if (hex_decode(text, id.bytes, sizeof id.bytes) != STATUS_OK) {
        return report_usage(cli, "the key of %s, \"%.100s\", is not 64 hexadecimal digits",
                            host->name, text);
    }
    known_values_add(&host->keys, hex_digest(&id).text);
    return EXIT_DONE;
}

enum exit_code known_host_load(const struct cli *cli, const char *name, struct known_host *ret_host)
{
    static const struct config_key keys[] = {
        {.name = "addresses", .type = CONFIG_STRINGS, .is_required = true},
        {.name = "keys", .type = CONFIG_STRINGS, .is_required = true},
    };
    OWN(config_file) struct config_file *file = NULL;
    char error[CONFIG_ERROR_SIZE];

    *ret_host = (struct known_host){.name = ""};
    if (!known_host_exists(cli, name)) {
        return report(
            cli, EXIT_NOT_FOUND,
            "`tccpctl host list` shows the known hosts, and `tccpctl host trust` adds one",
            "no closed host is known by the name %.100s", name);
    }
    if (config_file_read(path_of(cli, name).text, keys, ARRAY_SIZE(keys), &file, error) !=
        STATUS_OK) {
        return report(cli, EXIT_FAILED, "`tccpctl host trust` writes this file again", "%s", error);
    }
    (void)snprintf(ret_host->name, sizeof ret_host->name, "%s", name);
    for (size_t i = config_list_size(file, "addresses"); i > 0; i--) {
        CLI_TRY(known_host_add_address(cli, ret_host, config_list_item(file, "addresses", i - 1)));
    }
    for (size_t i = config_list_size(file, "keys"); i > 0; i--) {
        CLI_TRY(key_add(cli, ret_host, config_list_item(file, "keys", i - 1)));
    }
    return EXIT_DONE;
}

static void values_write(const char *key, const struct known_values *values, struct writer *text)
{
    writer_format(text, "%s = {", key);
    for (size_t i = 0; i < values->count; i++) {
        writer_format(text, "%s\"%s\"", i > 0 ? ", " : "", values->items[i]);
    }
    writer_format(text, "}\n");
}

static bool try_store(const char *path, const struct known_host *host)
{
    OWN(writer) struct writer text = writer_new(CONFIG_FILE_SIZE_MAX);

    values_write("addresses", &host->addresses, &text);
    values_write("keys", &host->keys, &text);
    folders_make(path);
    return text.status == STATUS_OK &&
           file_try_store(path, 0644, (struct view){text.data, text.size});
}

enum exit_code known_host_store(const struct cli *cli, const struct known_host *host)
{
    const struct known_path path = path_of(cli, host->name);

    if (!*path.text) {
        return report(cli, EXIT_FAILED, "set HOME or TCCP_HOSTS",
                      "there is no directory for the host's key");
    }
    return try_store(path.text, host) ? EXIT_DONE : report_errno(cli, "write", path.text);
}

void known_host_confirm(const struct cli *cli, struct known_host *host, const char *address,
                        const char *key)
{
    const size_t count = host->addresses.count + host->keys.count;

    if (strcmp(host->keys.items[0], key) == 0) {
        host->keys.count = 1;
    }
    if (strcmp(host->addresses.items[0], address) == 0) {
        host->addresses.count = 1;
    }
    /* A shared directory may be read-only, which is no reason to fail. */
    if (host->addresses.count + host->keys.count < count) {
        (void)try_store(path_of(cli, host->name).text, host);
    }
}

struct value *known_host_describe(const struct known_host *host)
{
    struct value *object = value_object();

    value_set_string(object, "name", host->name);
    value_set_string(object, "address", host->addresses.items[0]);
    value_set_string(object, "key", host->keys.items[0]);
    return object;
}

enum exit_code host_trust_run(struct cli *cli)
{
    struct known_host host = {.name = ""};
    OWN(value) struct value *object = NULL;

    CLI_TRY(typed_check(cli, "the host's name", TYPED_MANIFEST_NAME, argument_at(cli, 0)));
    (void)snprintf(host.name, sizeof host.name, "%s", argument_at(cli, 0));
    CLI_TRY(argument_at(cli, 2) ? key_add(cli, &host, argument_at(cli, 2))
                                : known_host_load(cli, argument_at(cli, 0), &host));
    host.addresses.count = 0;
    CLI_TRY(known_host_add_address(cli, &host, argument_at(cli, 1)));
    CLI_TRY(known_host_store(cli, &host));
    object = known_host_describe(&host);
    return output_object(cli, object, known_host_columns);
}

static enum exit_code row_add(const struct cli *cli, char *file_name, struct value *list)
{
    char *suffix = strrchr(file_name, '.');
    struct known_host host;

    if (suffix && strcmp(suffix, SUFFIX) == 0) {
        *suffix = '\0';
        CLI_TRY(known_host_load(cli, file_name, &host));
        value_add(list, known_host_describe(&host));
    }
    return EXIT_DONE;
}

enum exit_code known_hosts_list(const struct cli *cli, struct value *list)
{
    const struct known_path directory = path_of(cli, "");
    struct dirent **names = NULL;
    const int count =
        file_exists(directory.text) ? scandir(directory.text, &names, NULL, versionsort) : 0;
    enum exit_code exit_code = count < 0 ? report_errno(cli, "read", directory.text) : EXIT_DONE;

    for (int i = 0; i < count; i++) {
        if (exit_code == EXIT_DONE) {
            exit_code = row_add(cli, names[i]->d_name, list);
        }
        free(names[i]);
    }
    free(names);
    return exit_code;
}

enum exit_code host_list_run(struct cli *cli)
{
    OWN(value) struct value *list = value_list();

    CLI_TRY(known_hosts_list(cli, list));
    return output_list(cli, list, known_host_columns);
}

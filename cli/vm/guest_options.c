#include "cli/vm/guest_options.h"

#include "cli/common/passphrase.h"
#include "cli/vm/user_data.h"

#include "lib/client/base/files.h"
#include "lib/protocol/cloudinit/ssh_key.h"
#include "lib/protocol/vm/boot_data.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

/* As it is saved, a text may be four times as long as it is read. */
enum { FILE_SIZE_MAX = 1 << 20 };

static void bytes_wipe(struct bytes *bytes)
{
    if (bytes->size > 0) {
        secret_wipe(bytes->data, bytes->size);
    }
    bytes_free(bytes);
}

void guest_options_free(struct guest_options *options)
{
    bytes_wipe(&options->boot_data);
    public_key_free(TAKE(options->second_key));
}

/* --- cards --- */

enum exit_code firewall_read(const struct cli *cli, const char *const *words, size_t count,
                             struct firewall *ret_firewall)
{
    char text[FIREWALL_TEXT_LENGTH_MAX + 2] = "";
    struct refusal refusal;

    for (size_t i = 0; i < count; i++) {
        const size_t used = strlen(text);

        (void)snprintf(text + used, sizeof text - used, "%s%s", i ? "," : "", words[i]);
    }
    return firewall_parse(text, ret_firewall, &refusal) == STATUS_OK
               ? EXIT_DONE
               : report_usage(cli, "%s", refusal.detail);
}

static enum exit_code allow_read(const struct cli *cli, const struct backup_settings *former,
                                 struct guest_options *options)
{
    const char *words[OPTION_COUNT_MAX + 1] = {FIREWALL_DEFAULT}, *word;
    size_t count = 0;

    while ((word = option_value_at(cli, "allow", count))) {
        words[count++] = word;
    }
    if (count > 0 && options->network_count == 0) {
        return report_usage(cli, "--allow needs --network: without a NIC nobody can reach the VM");
    }
    if (count == 0 && former && former->network_count > 0) {
        options->firewall = former->firewall;
        return EXIT_DONE;
    }
    return firewall_read(cli, words, count ? count : 1, &options->firewall);
}

enum exit_code network_options_apply(const struct cli *cli,
                                     char networks[GUEST_CARD_COUNT_MAX][NAME_LENGTH_MAX + 1],
                                     unsigned *network_count)
{
    unsigned count = 0;
    const char *name;

    while ((name = option_value_at(cli, "network", count))) {
        if (count == GUEST_CARD_COUNT_MAX) {
            return report_usage(cli, "a VM can have at most %d NICs", GUEST_CARD_COUNT_MAX);
        }
        if (strchr(name, ',')) {
            return report_usage(cli, "--network takes one name: repeat it for each NIC");
        }
        if (typed_check(cli, "--network", TYPED_NAME, name) != EXIT_DONE) {
            return EXIT_USAGE;
        }
        (void)snprintf(networks[count++], sizeof networks[0], "%s", name);
    }
    if (count > 0 && option_is_set(cli, "no-network")) {
        return report_usage(cli, "--network and --no-network exclude each other");
    }
    if (count > 0 || option_is_set(cli, "no-network")) {
        *network_count = count;
    }
    return EXIT_DONE;
}

static enum exit_code networks_read(const struct cli *cli, const struct backup_settings *former,
                                    struct guest_options *options)
{
    if (former) {
        options->network_count = former->network_count;
        memcpy(options->networks, former->networks, sizeof options->networks);
    }
    CLI_TRY(network_options_apply(cli, options->networks, &options->network_count));
    return allow_read(cli, former, options);
}

/* --- boot data --- */

/* --hostname, or the VM's name with hyphens for what a host's cannot have. */
static enum exit_code host_name_read(const struct cli *cli, char name[NAME_LENGTH_MAX + 1],
                                     struct view *ret_host_name)
{
    const char *given = option_value(cli, "hostname");
    size_t length = 0, end = 0;

    if (given) {
        *ret_host_name = view_string(given);
        return host_name_is_valid(*ret_host_name)
                   ? EXIT_DONE
                   : report_usage(cli, "--hostname takes letters, digits and inner hyphens, up to "
                                       "63 between two dots, as in web-1.example.org");
    }
    for (const char *at = option_value(cli, "name"); *at; at++) {
        if (isalnum((unsigned char)*at)) {
            name[length++] = *at;
            end = length;
        } else if (length > 0) {
            name[length++] = '-';
        }
    }
    *ret_host_name = end ? (struct view){(const uint8_t *)name, end} : view_string("vm");
    return EXIT_DONE;
}

static enum exit_code ssh_keys_read(const struct cli *cli, struct writer *lines)
{
    const char *path;

    for (size_t i = 0; (path = option_value_at(cli, "ssh-key", i)); i++) {
        OWN(bytes) struct bytes text = {0};
        struct refusal refusal;

        CLI_TRY(file_load_text(&cli->client, path, FILE_SIZE_MAX, &text));
        if (ssh_keys_parse(bytes_view(&text), lines, &refusal) != STATUS_OK) {
            bytes_wipe(&text);
            return report_usage(cli, "--ssh-key %s: %s", path, refusal.detail);
        }
    }
    return EXIT_DONE;
}

static enum exit_code user_data_check(const struct cli *cli, const char *path, struct bytes *data)
{
    struct user_data_verdict verdict;

    if (user_data_normalize(data, &verdict) != STATUS_OK) {
        return report_status(cli, "read the user data", STATUS_NO_MEMORY);
    }
    switch (verdict.kind) {
    case USER_DATA_BAD_GZIP:
        return report_usage(cli, "--user-data %s is a gzip file that is damaged or cut short",
                            path);
    case USER_DATA_IGNORED:
        note(cli,
             "warning: cloud-init ignores %s: its first line is \"%s\", and has to begin with "
             "#cloud-config or #!",
             path, verdict.first_line);
        break;
    case USER_DATA_KNOWN:
    case USER_DATA_BINARY:
        break;
    }
    return EXIT_DONE;
}

static enum exit_code user_data_read(const struct cli *cli, struct bytes *data)
{
    const char *path = option_value(cli, "user-data");

    if (!path) {
        return EXIT_DONE;
    }
    CLI_TRY(file_load(&cli->client, path, FILE_SIZE_MAX, data));
    if (option_value_at(cli, "user-data", 1)) {
        return report_usage(cli, "--user-data takes one file; `cloud-init devel make-mime` joins "
                                 "several");
    }
    CLI_TRY(user_data_check(cli, path, data));
    if (data->size > BOOT_USER_DATA_SIZE_MAX) {
        return report(cli, EXIT_USAGE,
                      "compress it with gzip, or move the large parts into the image",
                      "--user-data %s has %zu bytes, more than %d", path, data->size,
                      BOOT_USER_DATA_SIZE_MAX);
    }
    return EXIT_DONE;
}

static enum exit_code boot_data_read(const struct cli *cli, struct bytes *ret_boot_data)
{
    OWN(writer) struct writer keys = writer_new(BOOT_SSH_KEYS_SIZE_MAX);
    struct bytes user_data = {0};
    char name[NAME_LENGTH_MAX + 1];
    struct boot_data data;
    enum exit_code exit_code = host_name_read(cli, name, &data.host_name);

    if (exit_code == EXIT_DONE) {
        exit_code = ssh_keys_read(cli, &keys);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = user_data_read(cli, &user_data);
    }
    data.ssh_keys = (struct view){keys.data, keys.size};
    data.user_data = bytes_view(&user_data);
    if (exit_code == EXIT_DONE && boot_data_build(&data, ret_boot_data) != STATUS_OK) {
        exit_code = report_status(cli, "make the boot data", STATUS_NO_MEMORY);
    }
    bytes_wipe(&user_data);
    return exit_code;
}

enum exit_code guest_options_read(const struct cli *cli, const struct backup_settings *former,
                                  struct guest_options *options)
{
    static const char *const names[] = {"network", "ssh-key", "user-data", "hostname",
                                        "second-key"};
    const char *second_key = option_value(cli, "second-key");

    CLI_TRY(networks_read(cli, former, options));
    options->is_asked_for = former != NULL;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        options->is_asked_for |= option_is_set(cli, names[i]);
    }
    CLI_TRY(boot_data_read(cli, &options->boot_data));
    if (option_value_at(cli, "second-key", 1)) {
        return report_usage(cli, "a VM has one --second-key at most");
    }
    if (second_key) {
        CLI_TRY(public_key_load(&cli->client, second_key, &options->second_key));
    }
    return EXIT_DONE;
}

#include "cli/host/host_conf.h"

#include "cli/common/certificate_files.h"
#include "cli/common/passphrase.h"

#include "lib/appliance/ceph_names.h"
#include "lib/appliance/host_network.h"
#include "lib/appliance/signed_variable.h"
#include "lib/attest/certificate_list.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/daemon/config_file.h"
#include "lib/perimeter/cluster_trust.h"
#include "lib/transport/address.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define HINT "see tccp-host.conf(5)"

struct packing {
    const struct cli *cli;
    const char *path;
    const struct image_identity *image;
    const struct config_file *file;
    struct writer *record;
};

void host_conf_free(struct host_conf *conf)
{
    bytes_free(&conf->record);
}

static enum exit_code report_key(const struct packing *packing, enum host_setting setting,
                                 const char *subject, const char *text)
{
    char error[CONFIG_ERROR_SIZE];

    (void)!config_error(packing->file, setting_rule_of(setting)->name, error, "%s%s%s", subject,
                        *subject ? " " : "", text);
    return report(packing->cli, EXIT_FAILED, HINT, "%s", error);
}

static enum exit_code operator_pack(const struct packing *packing, const char *path)
{
    OWN(public_key) struct public_key *key = NULL;
    struct digest id;

    CLI_TRY(public_key_load(&packing->cli->client, path, &key));
    id = public_key_id(key);
    host_settings_write(packing->record, SETTING_OPERATORS, digest_view(&id));
    return EXIT_DONE;
}

static enum exit_code bundle_pack(const struct packing *packing, const char *path)
{
    OWN(bytes) struct bytes content = {0};
    Tccp__PerimeterBundle *bundle = NULL;
    struct perimeter_root root;
    struct refusal refusal = {0};
    enum status status;

    CLI_TRY(file_load(&packing->cli->client, path, BUNDLE_SIZE_MAX, &content));
    if (bundle_read(bytes_view(&content), &bundle, &refusal) != STATUS_OK) {
        return report_key(packing, SETTING_BUNDLE, path,
                          "was not written by `tccpctl perimeter bundle`");
    }
    status = bundle_root_check(
        bundle, &(struct bundle_expectation){.perimeter_id = packing->image->perimeter_id}, &root,
        &refusal);
    tccp__perimeter_bundle__free_unpacked(bundle, NULL);
    if (status != STATUS_OK) {
        return report_key(packing, SETTING_BUNDLE, path,
                          "is not a bundle of the perimeter for which the image was built");
    }
    host_settings_write(packing->record, SETTING_BUNDLE, bytes_view(&content));
    return EXIT_DONE;
}

/* Only the certificates are copied, so a private key in the same file stays here. */
static enum exit_code certificates_pack(const struct packing *packing, enum host_setting setting,
                                        const char *path)
{
    OWN(bytes) struct bytes content = {0};
    OWN(certificate_list) struct certificate_list list = {0};
    OWN(writer) struct writer pem = writer_new(HOST_SETTINGS_SIZE_MAX);
    enum status status;

    CLI_TRY(file_load(&packing->cli->client, path, CERTIFICATE_LIST_INPUT_SIZE_MAX, &content));
    status = certificate_list_parse(&list, bytes_view(&content));
    if (status != STATUS_OK) {
        return report_key(packing, setting, path, certificate_list_error(status));
    }
    for (size_t i = 0; i < list.count; i++) {
        certificate_write_pem(list.items[i], &pem);
    }
    host_settings_write(packing->record, setting, (struct view){pem.data, pem.size});
    return cli_check(packing->cli, "copy the certificates", pem.status);
}

/* Only the node's key is copied, so other keys in the same keyring stay here. */
static enum exit_code ceph_key_pack(const struct packing *packing, const char *path)
{
    const char *user = config_string(packing->file, "ceph-user");
    OWN(bytes) struct bytes content = {0};
    struct view key;
    enum status status;

    CLI_TRY(file_load(&packing->cli->client, path, setting_rule_of(SETTING_CEPH_KEY_FILE)->max,
                      &content));
    status = ceph_key_parse(bytes_view(&content), *user ? user : CEPH_USER_DEFAULT, &key);
    if (status != STATUS_OK) {
        return report_key(packing, SETTING_CEPH_KEY_FILE, path,
                          status == STATUS_NOT_FOUND
                              ? "is a keyring without the key of ceph-user"
                              : "is not the output of `ceph auth get` or `ceph auth get-key`");
    }
    if (ceph_key_is_aes256k(key)) {
        return report_key(packing, SETTING_CEPH_KEY_FILE, "",
                          "closed nodes have librados 18, but the key has " CEPH_AES256K_NEEDS);
    }
    host_settings_write(packing->record, SETTING_CEPH_KEY_FILE, key);
    return EXIT_DONE;
}

static enum exit_code secure_boot_keys_pack(const struct packing *packing, const char *path)
{
    const struct setting_rule *rule = setting_rule_of(SETTING_SECURE_BOOT_KEYS);
    OWN(bytes) struct bytes content = {0};
    struct signed_variable variable;

    CLI_TRY(file_load(&packing->cli->client, path, rule->max, &content));
    if (signed_variable_parse(bytes_view(&content), &variable) != STATUS_OK) {
        return report_key(packing, SETTING_SECURE_BOOT_KEYS, path,
                          "is not the secure-boot.auth that appliance/build writes with --key");
    }
    host_settings_write(packing->record, SETTING_SECURE_BOOT_KEYS, bytes_view(&content));
    return EXIT_DONE;
}

static enum exit_code login_pack(const struct packing *packing, const char *directory,
                                 const char *name)
{
    OWN(bytes) struct bytes login = {0};
    OWN(writer) struct writer entry = writer_new(HOST_SETTINGS_SIZE_MAX);
    char path[PATH_MAX + NAME_MAX + 2];

    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    CLI_TRY(file_load_text(&packing->cli->client, path, SECRET_SIZE_MAX, &login));
    while (login.size > 0 && login.data[login.size - 1] <= ' ') {
        login.size--;
    }
    writer_format(&entry, "%s=", name);
    writer_view(&entry, bytes_view(&login));
    host_settings_write(packing->record, SETTING_IMAGE_STORE_LOGINS,
                        (struct view){entry.data, entry.size});
    return EXIT_DONE;
}

static enum exit_code logins_pack(const struct packing *packing, const char *directory)
{
    struct dirent **names;
    const int count = scandir(directory, &names, NULL, alphasort);
    enum exit_code exit_code = EXIT_DONE;

    if (count < 0) {
        return report_errno(packing->cli, "read the directory",
                            strchr(directory, ':') ? "that image-store-logins names" : directory);
    }
    for (int i = 0; i < count; i++) {
        if (exit_code == EXIT_DONE && names[i]->d_name[0] != '.') {
            exit_code = login_pack(packing, directory, names[i]->d_name);
        }
        free(names[i]);
    }
    free(names);
    return exit_code;
}

static enum exit_code value_pack(const struct packing *packing, enum host_setting setting,
                                 const char *value)
{
    char beside[PATH_MAX];
    const char *path = *value == '/' ? value : beside;

    path_beside(packing->path, value, sizeof beside, beside);
    switch (setting_rule_of(setting)->form) {
    case SETTING_IS_KEY:
        return operator_pack(packing, path);
    case SETTING_IS_FILE:
        if (setting == SETTING_SECURE_BOOT_KEYS) {
            return secure_boot_keys_pack(packing, path);
        }
        if (setting == SETTING_CEPH_KEY_FILE) {
            return ceph_key_pack(packing, path);
        }
        return setting == SETTING_BUNDLE ? bundle_pack(packing, path)
                                         : certificates_pack(packing, setting, path);
    case SETTING_IS_LOGIN:
        return logins_pack(packing, path);
    case SETTING_IS_WORD:
    case SETTING_IS_NUMBER:
    case SETTING_IS_OPAQUE:
        break;
    }
    host_settings_write(packing->record, setting, view_string(value));
    return EXIT_DONE;
}

static bool is_list(const struct setting_rule *rule)
{
    return rule->count_max > 1 && rule->form != SETTING_IS_LOGIN;
}

static enum exit_code setting_pack(const struct packing *packing, enum host_setting setting)
{
    const struct setting_rule *rule = setting_rule_of(setting);
    const struct config_file *file = packing->file;

    if (!is_list(rule)) {
        const char *value = config_string(file, rule->name);

        return *value ? value_pack(packing, setting, value) : EXIT_DONE;
    }
    /* The record cannot tell an empty list from the default, which here is "public". */
    if (setting == SETTING_IMAGE_NETWORKS && config_has_list(file, rule->name) &&
        config_list_size(file, rule->name) == 0) {
        return report_key(packing, setting, "",
                          "a closed node downloads all its images, so it needs a network");
    }
    for (size_t i = 0; i < config_list_size(file, rule->name); i++) {
        CLI_TRY(value_pack(packing, setting, config_list_item(file, rule->name, i)));
    }
    return EXIT_DONE;
}

struct config_key host_conf_key(enum host_setting setting)
{
    const struct setting_rule *rule = setting_rule_of(setting);

    return (struct config_key){.name = rule->name,
                               .type = is_list(rule) ? CONFIG_STRINGS : CONFIG_STRING,
                               .is_required = rule->flags & SETTING_REQUIRED};
}

static size_t keys_list(struct config_key ret_keys[SETTING_COUNT])
{
    size_t count = 0;

    for (enum host_setting setting = 0; setting < SETTING_COUNT; setting++) {
        if (!(setting_rule_of(setting)->flags & SETTING_INTERNAL)) {
            ret_keys[count++] = host_conf_key(setting);
        }
    }
    return count;
}

static bool can_resolve(const struct config_file *file, const char *host)
{
    const size_t length = strlen(host);
    struct in6_addr ip;

    for (size_t i = 0; i < config_list_size(file, "hosts"); i++) {
        const char *entry = config_list_item(file, "hosts", i);

        if (strncasecmp(entry, host, length) == 0 && entry[length] == '=') {
            return true;
        }
    }
    for (size_t i = 0; i < config_list_size(file, "addresses"); i++) {
        if (strstr(config_list_item(file, "addresses", i), "dhcp")) {
            return true;
        }
    }
    return config_list_size(file, "name-servers") > 0 || inet_pton(AF_INET, host, &ip) == 1 ||
           inet_pton(AF_INET6, host, &ip) == 1;
}

static void coordinators_review(const struct packing *packing)
{
    for (size_t i = 0; i < config_list_size(packing->file, "coordinators"); i++) {
        struct address address;

        if (address_parse(config_list_item(packing->file, "coordinators", i), &address) ==
                STATUS_OK &&
            !can_resolve(packing->file, address.host)) {
            client_warn(&packing->cli->client, "coordinator-unresolved",
                        "%s: the host cannot resolve the coordinator %s; add it to `hosts`, or "
                        "set `name-servers`",
                        packing->path, address.host);
        }
    }
}

enum exit_code host_conf_load(const struct cli *cli, const char *path,
                              const struct image_identity *image, struct host_conf *ret_conf)
{
    struct config_key keys[SETTING_COUNT];
    OWN(config_file) struct config_file *file = NULL;
    /* The host's key is added later. */
    OWN(writer) struct writer record = writer_new(HOST_SETTINGS_SIZE_MAX - HOST_WORD_SIZE);
    struct packing packing = {.cli = cli, .path = path, .image = image, .record = &record};
    struct setting_fault fault;
    char error[CONFIG_ERROR_SIZE];
    enum status status = config_file_read(path, keys, keys_list(keys), &file, error);

    if (status != STATUS_OK) {
        return report(cli, status == STATUS_NOT_FOUND ? EXIT_NOT_FOUND : EXIT_FAILED, HINT, "%s",
                      error);
    }
    packing.file = file;
    for (enum host_setting setting = 0; setting < SETTING_COUNT; setting++) {
        if (!(setting_rule_of(setting)->flags & SETTING_INTERNAL)) {
            CLI_TRY(setting_pack(&packing, setting));
        }
    }
    status = writer_take(&record, &ret_conf->record);
    CLI_TRY(cli_check(cli, "pack the configuration and its files", status));
    if (host_settings_parse(bytes_view(&ret_conf->record), image->role, &ret_conf->settings,
                            &fault) != STATUS_OK ||
        host_network_review(&ret_conf->settings, &fault) != STATUS_OK) {
        return report_key(&packing, fault.setting, "", fault.text);
    }
    coordinators_review(&packing);
    return EXIT_DONE;
}

#include "cli/site/site_check.h"

#include "cli/common/passphrase.h"
#include "cli/host/host_conf.h"
#include "cli/net/network.h"
#include "cli/site/site_strict.h"

#include "lib/attest/certificate_list.h"
#include "lib/base/net/reach.h"
#include "lib/client/base/files.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define HINT "see tccp-site.conf(5)"

static enum exit_code report_key(const struct site *site, const struct config_file *keys,
                                 const char *key, struct phrase text)
{
    char error[CONFIG_ERROR_SIZE];

    (void)!config_error(keys, key, error, "%s", text.text);
    return report(site->cli, EXIT_FAILED, HINT, "%s", error);
}

static enum exit_code authorities_check(const struct site *site)
{
    const struct config_file *keys = site->file.keys;

    for (size_t i = 0; i < config_list_size(keys, "manufacturer-cas"); i++) {
        const char *path = config_list_item(keys, "manufacturer-cas", i);
        OWN(certificate_list) struct certificate_list list = {0};
        OWN(bytes) struct bytes content = {0};
        enum status status;

        CLI_TRY(file_load(&site->cli->client, path, CERTIFICATE_LIST_INPUT_SIZE_MAX, &content));
        status = certificate_list_parse(&list, bytes_view(&content));
        if (status != STATUS_OK) {
            return report_key(site, keys, "manufacturer-cas",
                              phrase_of("%s %s", path, certificate_list_error(status)));
        }
    }
    return EXIT_DONE;
}

/* Key holders repeat the build, in which --refresh-lock would overwrite a file of theirs. */
static enum exit_code build_options_check(const struct site *site)
{
    const struct config_file *keys = site->file.keys;

    for (size_t i = 0; i < config_list_size(keys, "build-options"); i++) {
        const char *option = config_list_item(keys, "build-options", i);

        if (strcmp(option, "--refresh-lock") == 0 || strcmp(option, "--check") == 0) {
            return report_key(site, keys, "build-options",
                              phrase_of("%s builds no images", option));
        }
    }
    return EXIT_DONE;
}

struct site_user {
    const char *list; /* The key of the site file that names this user. */
    const char *path;
    struct digest key_id;
};

static void login_check(const struct site *site, const struct site_user *customer)
{
    for (size_t i = 0; i < site->file.section_count; i++) {
        const struct site_section *member = &site->file.sections[i];
        const char *directory = member->kind == SITE_SECTION_MEMBER
                                    ? site_host_string(&site->file, member, "image-store-logins")
                                    : "";
        const struct phrase path =
            phrase_of("%s/%s", directory, hex_digest(&customer->key_id).text);

        if (*directory && !file_exists(path.text)) {
            client_warn(&site->cli->client, "store-login-missing",
                        "the customer %s cannot upload images until %s has their login",
                        site_user_name(customer->path).text, path.text);
            return;
        }
    }
}

/* A name that exists is not added again, so its second user would be left out without a word. */
static enum exit_code user_compare(const struct site *site, const struct site_user *user,
                                   const struct site_user *other)
{
    const bool is_same_key = digest_equal(&user->key_id, &other->key_id);

    if (!is_same_key &&
        strcmp(site_user_name(user->path).text, site_user_name(other->path).text) != 0) {
        return EXIT_DONE;
    }
    return report_key(site, site->file.keys, user->list,
                      phrase_of("%s and %s %s", other->path, user->path,
                                is_same_key ? "are the same key, but each user needs their own"
                                            : "give two users the same name; rename one file"));
}

/* The array has room for all users, and begins with the operator who runs the command. */
static enum exit_code users_compare(const struct site *site, struct site_user *users)
{
    static const char *const lists[] = {"operators", "customers"};
    struct site_user *user = users + 1;

    for (size_t k = 0; k < ARRAY_SIZE(lists); k++) {
        for (size_t i = 0; i < config_list_size(site->file.keys, lists[k]); i++, user++) {
            OWN(public_key) struct public_key *key = NULL;

            user->list = lists[k];
            user->path = config_list_item(site->file.keys, lists[k], i);
            CLI_TRY(public_key_load(&site->cli->client, user->path, &key));
            user->key_id = public_key_id(key);
            for (const struct site_user *other = users; other < user; other++) {
                CLI_TRY(user_compare(site, user, other));
            }
            if (strcmp(user->list, "customers") == 0) {
                login_check(site, user);
            }
        }
    }
    return EXIT_DONE;
}

static enum exit_code users_check(const struct site *site)
{
    const size_t count = 1 + config_list_size(site->file.keys, "operators") +
                         config_list_size(site->file.keys, "customers");
    struct site_user *users = calloc(count, sizeof *users);
    enum exit_code exit_code;

    if (!users) {
        return report_status(site->cli, "check the users", STATUS_NO_MEMORY);
    }
    users[0] = (struct site_user){"identity", site_string(site, "identity"), {{0}}};
    if (site->key) {
        users[0].key_id = sha256(private_key_spki(site->key));
    }
    exit_code = users_compare(site, users);
    free(users);
    return exit_code;
}

/* The operator has not written the host's configuration, so a fault is shown in the site file. */
static enum exit_code failure_report(const struct site *site, const struct site_section *host,
                                     const char *path, struct client_failure *failure)
{
    static const char detour[] = "state/../";
    const struct config_file *keys = NULL;
    char key[64] = "", *text = failure->text, *found;
    int end = 0;

    while ((found = strstr(text, detour))) {
        memmove(found, found + strlen(detour), strlen(found + strlen(detour)) + 1);
    }
    if (strncmp(text, path, strlen(path)) == 0) {
        text += strlen(path);
        text += strspn(text, ":0123456789 ");
        (void)sscanf(text, "%63[a-z-]: %n", key, &end);
        keys = end > 0 ? site_host_keys(&site->file, host, key) : NULL;
    }
    return keys ? report_key(site, keys, key, phrase_of("%s (for %s)", text + end, host->name))
                : report(site->cli, EXIT_FAILED, HINT, "%s (for %s)", text, host->name);
}

/* --- whether a host can reach the others --- */

/* A site that runs shows that it can live with the fault, and its renewal must not wait for it. */
static enum exit_code report_unusable(const struct site *site, const char *hint, struct phrase text)
{
    if (!*site_recall("founded").text) {
        return report(site->cli, EXIT_FAILED, hint, "%s", text.text);
    }
    client_warn(&site->cli->client, "setting-unusable", "%s; %s", text.text, hint);
    return EXIT_DONE;
}

/* *ret_address has the size 0 if only a name server knows it. */
static enum exit_code name_check(const struct site *site, const struct site_section *host,
                                 const struct host_settings *settings, const char *what,
                                 const char *name, struct ip_address *ret_address)
{
    bool has_servers = settings->counts[SETTING_NAME_SERVERS] > 0;

    if (ip_address_parse(view_string(name), ret_address)) {
        return EXIT_DONE;
    }
    for (unsigned i = 0; i < settings->counts[SETTING_HOSTS]; i++) {
        const struct setting_word entry = host_settings_word(settings, SETTING_HOSTS, i);

        if (strcasecmp(entry.left, name) == 0 &&
            ip_address_parse(view_string(entry.right), ret_address)) {
            return EXIT_DONE;
        }
    }
    *ret_address = (struct ip_address){0};
    for (unsigned i = 0; i < settings->counts[SETTING_ADDRESSES]; i++) {
        has_servers |= strcmp(host_settings_address(settings, i).right, "dhcp") == 0;
    }
    return has_servers
               ? EXIT_DONE
               : report_unusable(site, "give it `name-servers`, or list that name in `hosts`",
                                 phrase_of("%s cannot resolve %s %s", host->name, what, name));
}

static struct phrase url_host(const char *url)
{
    const char *start = strstr(url, "://") ? strstr(url, "://") + strlen("://") : url;

    return *start == '[' ? phrase_of("%.*s", (int)strcspn(start + 1, "]"), start + 1)
                         : phrase_of("%.*s", (int)strcspn(start, ":/"), start);
}

static enum exit_code store_check(const struct site *site, const struct site_section *node,
                                  const struct host_settings *settings,
                                  const struct site_section *member)
{
    const struct phrase store = url_host(site_host_string(&site->file, member, "image-store"));
    char networks[REACH_TEXT_SIZE] = REACH_PUBLIC;
    struct ip_address address;
    struct reach reach;

    if (!*store.text) {
        return EXIT_DONE;
    }
    CLI_TRY(name_check(site, node, settings, "the image store", store.text, &address));
    for (size_t i = 0; i < settings->counts[SETTING_IMAGE_NETWORKS]; i++) {
        const size_t length = i > 0 ? strlen(networks) : 0;

        (void)snprintf(networks + length, sizeof networks - length, "%s%.51s", i > 0 ? "," : "",
                       host_settings_word(settings, SETTING_IMAGE_NETWORKS, (unsigned)i).text);
    }
    if (address.size > 0 && reach_parse(view_string(networks), &reach) &&
        !reach_allows(&reach, &address, false)) {
        CLI_TRY(report_unusable(site, "add that address to `image-networks` in [nodes]",
                                phrase_of("%s may not download from the image store at %s",
                                          node->name, ip_address_show(&address).text)));
    }
    if (*site_host_string(&site->file, member, "image-store-ca") &&
        settings->counts[SETTING_IMAGE_CA] == 0) {
        return report_unusable(site, "name the file of `image-store-ca` as `image-ca` in [nodes]",
                               phrase_of("%s does not know the CA of the image store", node->name));
    }
    return EXIT_DONE;
}

static enum exit_code peers_check(const struct site *site, const struct site_section *host,
                                  const struct host_settings *settings)
{
    const char *nts_server = site_build_option(site, "--nts-server");
    const bool is_node = host->kind == SITE_SECTION_NODE;
    const struct site_section *member = NULL;
    struct ip_address address;

    if (nts_server) {
        CLI_TRY(name_check(site, host, settings, "the time server", url_host(nts_server).text,
                           &address));
    }
    for (unsigned i = 0; !nts_server && i < settings->counts[SETTING_TIME_SERVERS]; i++) {
        CLI_TRY(name_check(site, host, settings, "the time server",
                           host_settings_word(settings, SETTING_TIME_SERVERS, i).text, &address));
    }
    for (size_t i = 0; i < site->file.section_count; i++) {
        if (site->file.sections[i].kind != SITE_SECTION_MEMBER) {
            continue;
        }
        member = &site->file.sections[i];
        if (member != host && !site_host_keys(&site->file, host, "coordinators")) {
            CLI_TRY(name_check(site, host, settings, "the member",
                               site_host_address(&site->file, member, 0).text, &address));
        }
    }
    return is_node && member ? store_check(site, host, settings, member) : EXIT_DONE;
}

static enum exit_code zone_check(const struct site *site, const struct site_section *section)
{
    const char *zone =
        config_has(section->keys, "zone") ? config_string(section->keys, "zone") : "";

    if (*zone && (section->kind == SITE_SECTION_MEMBER || section->kind == SITE_SECTION_MEMBERS)) {
        return report_key(site, section->keys, "zone", phrase_of("only nodes have a zone"));
    }
    return !*zone || approval_word_is_valid(zone)
               ? EXIT_DONE
               : report_key(site, section->keys, "zone",
                            phrase_of("use up to 63 letters, digits and ._+~-, beginning with a "
                                      "letter or digit"));
}

static enum exit_code host_check(const struct site *site, const struct site_section *host)
{
    const struct image_identity image = {.role = site_host_role(host),
                                         .perimeter_id = site->perimeter_id};
    const struct phrase path = phrase_of("state/%s.conf", host->name);
    const struct phrase address = site_host_address(&site->file, host, 0);
    OWN(host_conf) struct host_conf conf = {0};
    struct client_failure failure = {0};
    struct cli cli = *site->cli;
    struct digest digest;

    CLI_TRY(site_host_conf_store(site, host, site_string(site, "version"), &digest));
    cli.client.failure = &failure;
    if (host_conf_load(&cli, path.text, &image, &conf) != EXIT_DONE) {
        return failure_report(site, host, path.text, &failure);
    }
    for (const struct site_section *other = site->file.sections; other < host; other++) {
        if (site_section_is_host(other) &&
            strcmp(site_host_address(&site->file, other, 0).text, address.text) == 0) {
            return report(site->cli, EXIT_FAILED, "give each host its own `addresses` or `reach`",
                          "%s and %s both have the address %s", other->name, host->name,
                          address.text);
        }
    }
    return peers_check(site, host, &conf.settings);
}

static bool is_offered(const struct site_file *file, const char *network)
{
    for (size_t i = 0; i < file->section_count; i++) {
        const struct site_section *section = &file->sections[i];

        for (size_t k = 0; section->kind != SITE_SECTION_NETWORK &&
                           k < config_list_size(section->keys, "networks");
             k++) {
            if (view_begins_with(view_string(config_list_item(section->keys, "networks", k)),
                                 phrase_of("%s=", network).text)) {
                return true;
            }
        }
    }
    return false;
}

/* The keys are added one at a time, so that a fault belongs to the last one. */
static enum exit_code network_check(const struct site *site, const struct site_section *network)
{
    struct option_spec specs[OPTION_COUNT_MAX];
    struct client_failure failure = {0};
    const char *key;

    for (size_t i = 0; (key = site_network_key(i)); i++) {
        struct cli cli = site_network_options(site->cli, network, i + 1, specs);

        cli.client.failure = &failure;
        if (network_options_check(&cli) != EXIT_DONE) {
            return report_key(site, network->keys, key, phrase_of("%s", failure.text));
        }
    }
    if (!is_offered(&site->file, network->name)) {
        client_warn(&site->cli->client, "network-unused",
                    "no node has the network %s in its `networks`", network->name);
    }
    return EXIT_DONE;
}

static enum exit_code sector_size_check(const struct site *site, const struct site_section *section)
{
    const char *size = config_has(section->keys, "sector-size")
                           ? config_string(section->keys, "sector-size")
                           : "512";

    return strcmp(size, "512") == 0 || strcmp(size, "4096") == 0
               ? EXIT_DONE
               : report_key(site, section->keys, "sector-size", phrase_of("use 512 or 4096"));
}

enum exit_code site_check(const struct site *site)
{
    size_t member_count = 0;

    for (size_t i = 0; i < site->file.section_count; i++) {
        const struct site_section *section = &site->file.sections[i];

        CLI_TRY(section->kind == SITE_SECTION_NETWORK ? network_check(site, section)
                                                      : sector_size_check(site, section));
        CLI_TRY(section->kind == SITE_SECTION_NETWORK ? EXIT_DONE : zone_check(site, section));
        if (site_section_is_host(section)) {
            CLI_TRY(host_check(site, section));
        }
        member_count += section->kind == SITE_SECTION_MEMBER;
    }
    if (member_count < 3 && !file_exists(SITE_BUNDLE)) {
        client_warn(&site->cli->client, "few-members",
                    "with fewer than three members, the coordinator stops when one fails, and "
                    "`site apply` cannot replace the seed");
    }
    CLI_TRY(build_options_check(site));
    CLI_TRY(authorities_check(site));
    return users_check(site);
}

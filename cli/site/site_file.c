#include "cli/site/site_file.h"

#include "cli/host/host_conf.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/approval.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#define HINT "see tccp-site.conf(5)"

enum { API_PORT = 7440, MIGRATION_PORT = 7442 };

static const char *const kind_names[SITE_SECTION_KIND_COUNT] = {"all",    "members", "nodes",
                                                                "member", "node",    "network"};

static const struct config_key site_keys[] = {
    {"name", CONFIG_STRING, .is_required = true},
    {"key-holders", CONFIG_STRINGS, .is_required = true},
    {"threshold", CONFIG_NUMBER, .number_min = 1, .number_max = 64},
    {"strict", .type = CONFIG_FLAG},
    {"manufacturer-cas", CONFIG_STRINGS, .is_required = true},
    {"identity", CONFIG_STRING, .default_string = "operator.key"},
    {"operators", .type = CONFIG_STRINGS},
    {"customers", .type = CONFIG_STRINGS},
    {"lease-s", CONFIG_NUMBER, .number_min = 5, .number_max = 3600},
    {"source", CONFIG_STRING, .is_required = true},
    {"version", CONFIG_STRING, .is_required = true},
    {"variant", CONFIG_STRING, .default_string = "server"},
    {"members-epoch", CONFIG_NUMBER, .default_number = 1, .number_min = 1,
     .number_max = UINT32_MAX},
    {"build-options", .type = CONFIG_STRINGS},
    {"secure-boot-key", CONFIG_STRING, .default_string = "db.key"},
    {"secure-boot-certificate", CONFIG_STRING, .default_string = "db.pem"},
    {"backup", .type = CONFIG_STRING},
    {"backup-directory", .type = CONFIG_STRING},
    {"backup-keep-days", CONFIG_NUMBER, .default_number = 7, .number_min = 1, .number_max = 100000},
};

const char *site_network_key(size_t index)
{
    static const char *const keys[] = {"range", "gateway", "range6", "gateway6",
                                       "dns",   "rate",    "mtu"};

    return index < ARRAY_SIZE(keys) ? keys[index] : NULL;
}

struct cli site_network_options(const struct cli *cli, const struct site_section *network,
                                size_t key_count, struct option_spec specs[OPTION_COUNT_MAX])
{
    struct cli result = *cli;
    const char *key;

    result.option_count = 0;
    for (size_t i = 0; i < key_count && (key = site_network_key(i)); i++) {
        if (config_has(network->keys, key)) {
            specs[i] = (struct option_spec){key, 0, "VALUE", ""};
            result.options[result.option_count++] =
                (struct given_option){&specs[i], config_string(network->keys, key)};
        }
    }
    return result;
}

const struct site_section *site_section_find(const struct site_file *site, enum section_kind kind,
                                             const char *name)
{
    for (size_t i = 0; i < site->section_count; i++) {
        if (site->sections[i].kind == kind && strcmp(site->sections[i].name, name) == 0) {
            return &site->sections[i];
        }
    }
    return NULL;
}

void site_file_free(struct site_file *site)
{
    config_file_cleanup(&site->keys);
    for (size_t i = 0; i < site->section_count; i++) {
        config_file_cleanup(&site->sections[i].keys);
    }
}

/* --- reading --- */

static bool is_site_key(enum host_setting setting)
{
    return !(setting_rule_of(setting)->flags & SETTING_INTERNAL) && setting != SETTING_NAME &&
           setting != SETTING_OPERATORS && setting != SETTING_BUNDLE &&
           setting != SETTING_SECURE_BOOT_KEYS;
}

static size_t keys_list(enum section_kind kind, struct config_key *ret_keys)
{
    size_t count = 0;

    if (kind == SITE_SECTION_NETWORK) {
        for (; site_network_key(count); count++) {
            ret_keys[count] = (struct config_key){site_network_key(count), .type = CONFIG_STRING};
        }
        return count;
    }
    ret_keys[count++] = (struct config_key){"reach", .type = CONFIG_STRING};
    ret_keys[count++] = (struct config_key){"zone", .type = CONFIG_STRING};
    ret_keys[count++] = (struct config_key){"sector-size", .type = CONFIG_STRING};
    for (enum host_setting setting = 0; setting < SETTING_COUNT; setting++) {
        if (is_site_key(setting)) {
            ret_keys[count] = host_conf_key(setting);
            ret_keys[count++].is_required = false;
        }
    }
    return count;
}

static enum exit_code section_begin(const struct cli *cli, const char *path, unsigned number,
                                    const char *line, struct site_file *site)
{
    struct site_section section = {0};
    char inside[128] = "", kind[16] = "", rest = '#';
    int end = 0;

    (void)sscanf(line, " [%127[^]]]%n %c", inside, &end, &rest);
    (void)sscanf(inside, "%15s %63s %c", kind, section.name, &rest);
    while (section.kind < SITE_SECTION_KIND_COUNT &&
           strcasecmp(kind, kind_names[section.kind]) != 0) {
        section.kind++;
    }
    if (end == 0 || rest != '#' || section.kind == SITE_SECTION_KIND_COUNT ||
        (section.kind < SITE_SECTION_MEMBER
             ? *section.name != '\0'
             : !typed_is_valid(TYPED_MANIFEST_NAME, section.name, NULL))) {
        return report(
            cli, EXIT_FAILED, HINT,
            "%s:%u: a section is [all], [members], [nodes], [member NAME], [node NAME] or "
            "[network NAME]",
            path, number);
    }
    for (size_t i = 0; i < site->section_count; i++) {
        const struct site_section *other = &site->sections[i];

        if (strcmp(other->name, section.name) == 0 &&
            (other->kind == section.kind ||
             (site_section_is_host(other) && site_section_is_host(&section)))) {
            return report(cli, EXIT_FAILED, HINT, "%s:%u: [%s] %s", path, number, inside,
                          other->kind == section.kind ? "is there twice"
                                                      : "has the name of another host");
        }
    }
    if (site->section_count == SITE_SECTION_COUNT_MAX) {
        return report(cli, EXIT_FAILED, HINT, "%s has more than %d sections", path,
                      SITE_SECTION_COUNT_MAX);
    }
    site->sections[site->section_count++] = section;
    return EXIT_DONE;
}

/* Parses the lines of the last section, and leaves empty ones, so that line numbers stay right. */
static enum exit_code section_end(const struct cli *cli, const char *path, unsigned line_count,
                                  struct writer *text, struct site_file *site)
{
    struct site_section *last =
        site->section_count ? &site->sections[site->section_count - 1] : NULL;
    const struct view lines = {text->data, text->size};
    struct config_key *keys =
        last && last->kind == SITE_SECTION_NETWORK ? site->network_keys : site->host_keys;
    char error[CONFIG_ERROR_SIZE];

    CLI_TRY(cli_check(cli, "read the site file", text->status));
    if ((last
             ? config_file_parse(path, lines, keys, keys_list(last->kind, keys), &last->keys, error)
             : config_file_parse(path, lines, site_keys, ARRAY_SIZE(site_keys), &site->keys,
                                 error)) != STATUS_OK) {
        return report(cli, EXIT_FAILED, HINT, "%s", error);
    }
    text->size = 0;
    for (unsigned i = 0; i < line_count; i++) {
        writer_u8(text, '\n');
    }
    return EXIT_DONE;
}

static enum exit_code keys_check(const struct cli *cli, const char *path,
                                 const struct site_file *site)
{
    static const char *const words[] = {"version", "variant"};
    char error[CONFIG_ERROR_SIZE];
    bool has_member = false;

    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        if (!approval_word_is_valid(config_string(site->keys, words[i]))) {
            (void)!config_error(site->keys, words[i], error,
                                "use up to 63 letters, digits and ._+~-, beginning with a letter "
                                "or digit");
            return report(cli, EXIT_FAILED, HINT, "%s", error);
        }
    }
    for (size_t i = 0; i < site->section_count; i++) {
        has_member |= site->sections[i].kind == SITE_SECTION_MEMBER;
    }
    return has_member ? EXIT_DONE
                      : report(cli, EXIT_FAILED, HINT, "%s has no section [member NAME]", path);
}

/* `site init` writes "<...>" for each value that is left to fill in. */
static bool has_placeholder(const char *line)
{
    const char *mark = line + strcspn(line, "#<");

    return *mark == '<' && memchr(line, '"', (size_t)(mark - line)) && strchr(mark, '>');
}

enum exit_code site_file_load(const struct cli *cli, const char *path, struct site_file *ret_site)
{
    OWN(writer) struct writer text = writer_new(CONFIG_FILE_SIZE_MAX);
    OWN(bytes) struct bytes content = {0};
    unsigned number = 0, unfilled_count = 0, first_unfilled = 0;

    CLI_TRY(file_load_text(&cli->client, path, CONFIG_FILE_SIZE_MAX, &content));
    for (struct reader reader = reader_of(bytes_view(&content)); reader.left > 0;) {
        const uint8_t *end = memchr(reader.at, '\n', reader.left);
        const struct view line =
            reader_view(&reader, end ? (size_t)(end - reader.at) + 1 : reader.left);
        const struct phrase start = phrase_of("%.*s", (int)line.size, (const char *)line.data);

        number++;
        if (has_placeholder(start.text) && unfilled_count++ == 0) {
            first_unfilled = number;
        }
        if (start.text[strspn(start.text, " \t")] == '[') {
            CLI_TRY(section_end(cli, path, number, &text, ret_site));
            CLI_TRY(section_begin(cli, path, number, start.text, ret_site));
        } else {
            writer_view(&text, line);
        }
    }
    CLI_TRY(section_end(cli, path, 0, &text, ret_site));
    /* A file of release 0.4 has no `strict`, and may have such a value on purpose. */
    if (unfilled_count > 0 && config_has(ret_site->keys, "strict")) {
        return report(cli, EXIT_FAILED, "replace each <...>, or remove a line that you do not need",
                      "%s:%u: this line is still to be filled in (%u in all)", path, first_unfilled,
                      unfilled_count);
    }
    return keys_check(cli, path, ret_site);
}

/* --- hosts --- */

/* Returns the most specific section that has this key for a host, or NULL. */
static const struct config_file *keys_with(const struct site_file *site,
                                           const struct site_section *host, const char *key,
                                           bool is_list)
{
    const enum section_kind group =
        host->kind == SITE_SECTION_MEMBER ? SITE_SECTION_MEMBERS : SITE_SECTION_NODES;
    const struct site_section *best = NULL;

    for (size_t i = 0; i < site->section_count; i++) {
        const struct site_section *section = &site->sections[i];

        if ((section == host || section->kind == group || section->kind == SITE_SECTION_ALL) &&
            (is_list ? config_has_list(section->keys, key) : config_has(section->keys, key)) &&
            (!best || section->kind > best->kind)) {
            best = section;
        }
    }
    return best ? best->keys : NULL;
}

const struct config_file *site_host_keys(const struct site_file *site,
                                         const struct site_section *host, const char *key)
{
    for (enum host_setting setting = 0; setting < SETTING_COUNT; setting++) {
        if (is_site_key(setting) && strcmp(setting_rule_of(setting)->name, key) == 0) {
            return keys_with(site, host, key, host_conf_key(setting).type == CONFIG_STRINGS);
        }
    }
    return NULL;
}

const char *site_host_string(const struct site_file *site, const struct site_section *host,
                             const char *key)
{
    const struct config_file *keys = keys_with(site, host, key, false);

    return keys ? config_string(keys, key) : "";
}

struct phrase site_host_address(const struct site_file *site, const struct site_section *host,
                                unsigned port)
{
    const struct config_file *keys = keys_with(site, host, "addresses", true);
    struct phrase name = phrase_of("%s", site_host_string(site, host, "reach"));

    for (size_t i = 0; !*name.text && keys && i < config_list_size(keys, "addresses"); i++) {
        const char *item = config_list_item(keys, "addresses", i), *equals = strchr(item, '=');
        struct ip_prefix prefix;

        if (ip_prefix_parse(view_string(equals ? equals + 1 : item), &prefix)) {
            name = phrase_of("%s", ip_address_show(&prefix.address).text);
        }
    }
    name = *name.text ? name : phrase_of("%s", host->name);
    if (port == 0) {
        return name;
    }
    return strchr(name.text, ':') ? phrase_of("[%s]:%u", name.text, port)
                                  : phrase_of("%s:%u", name.text, port);
}

static void key_write(const struct config_file *keys, enum host_setting setting,
                      struct writer *text)
{
    const struct setting_rule *rule = setting_rule_of(setting);
    const bool is_path = rule->form == SETTING_IS_FILE || rule->form == SETTING_IS_LOGIN;

    writer_format(text, "%s = ", rule->name);
    if (host_conf_key(setting).type == CONFIG_STRING) {
        const char *value = config_string(keys, rule->name);

        writer_format(text, "\"%s%s\"\n", is_path && *value && *value != '/' ? "../" : "", value);
        return;
    }
    writer_u8(text, '{');
    for (size_t i = 0; i < config_list_size(keys, rule->name); i++) {
        writer_format(text, "%s\"%s\"", i > 0 ? ", " : "", config_list_item(keys, rule->name, i));
    }
    writer_format(text, "}\n");
}

static void coordinators_write(const struct site_file *site, struct writer *text)
{
    const char *separator = "";

    writer_format(text, "coordinators = {");
    for (size_t i = 0; i < site->section_count; i++) {
        if (site->sections[i].kind == SITE_SECTION_MEMBER) {
            writer_format(text, "%s\"%s\"", separator,
                          site_host_address(site, &site->sections[i], API_PORT).text);
            separator = ", ";
        }
    }
    writer_format(text, "}\n");
}

void site_host_conf_write(const struct site_file *site, const struct site_section *host,
                          const char *defaults, struct writer *text)
{
    writer_format(text, "# `tccpctl site apply` writes this file. Edit the site file instead.\n");
    writer_format(text, "name = \"%s\"\n%s", host->name, defaults);
    for (enum host_setting setting = 0; setting < SETTING_COUNT; setting++) {
        const struct config_file *keys = site_host_keys(site, host, setting_rule_of(setting)->name);

        if (keys) {
            key_write(keys, setting, text);
        } else if (host->kind == SITE_SECTION_NODE && setting == SETTING_COORDINATORS) {
            coordinators_write(site, text);
        } else if (host->kind == SITE_SECTION_NODE && setting == SETTING_MIGRATION_ADDRESS) {
            writer_format(text, "migration-address = \"%s\"\n",
                          site_host_address(site, host, MIGRATION_PORT).text);
        }
    }
}

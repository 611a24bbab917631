/* Reads tccp-site.conf(5), and writes each host's tccp-host.conf(5) from it. */
#ifndef TCCP_CLI_SITE_FILE_H
#define TCCP_CLI_SITE_FILE_H

#include "cli/common/cli.h"

#include "lib/appliance/host_settings.h"
#include "lib/base/typed.h"
#include "lib/daemon/config_file.h"

/* `perimeter draft` takes one argument for each host. */
enum { SITE_SECTION_COUNT_MAX = ARGUMENT_COUNT_MAX };

enum section_kind {
    SITE_SECTION_ALL,
    SITE_SECTION_MEMBERS,
    SITE_SECTION_NODES,
    SITE_SECTION_MEMBER,
    SITE_SECTION_NODE,
    SITE_SECTION_NETWORK,
    SITE_SECTION_KIND_COUNT
};

struct site_section {
    enum section_kind kind;
    char name[NAME_LENGTH_MAX + 1];
    struct config_file *keys;
};

struct site_file {
    struct config_file *keys; /* Those before the first section. */
    /* The keys that sections may have. The parsed sections refer to these. */
    struct config_key host_keys[SETTING_COUNT + 3], network_keys[SETTING_COUNT];
    size_t section_count;
    struct site_section sections[SITE_SECTION_COUNT_MAX];
};
void site_file_free(struct site_file *site);

/* The result must not move. The caller frees it in either case. */
enum exit_code site_file_load(const struct cli *cli, const char *path, struct site_file *ret_site);

static inline bool site_section_is_host(const struct site_section *section)
{
    return section->kind == SITE_SECTION_MEMBER || section->kind == SITE_SECTION_NODE;
}

static inline enum image_role site_host_role(const struct site_section *host)
{
    return host->kind == SITE_SECTION_MEMBER ? IMAGE_MEMBER : IMAGE_NODE;
}

/* The keys of a network. Each is the option of `network add` of the same name. NULL ends them. */
const char *site_network_key(size_t index);

/* Returns a command line with the first so many of those options. It refers to `specs` and to the
 * section. */
struct cli site_network_options(const struct cli *cli, const struct site_section *network,
                                size_t key_count, struct option_spec specs[OPTION_COUNT_MAX]);
/* Returns NULL if there is no such section. */
const struct site_section *site_section_find(const struct site_file *site, enum section_kind kind,
                                             const char *name);

/* The most specific section that gives a host this key of tccp-host.conf(5), or NULL. */
const struct config_file *site_host_keys(const struct site_file *site,
                                         const struct site_section *host, const char *key);
/* A host's value of a key that is no list, from the most specific section. It may be empty. */
const char *site_host_string(const struct site_file *site, const struct site_section *host,
                             const char *key);
/* HOST:PORT, or only HOST if the port is 0. HOST is `reach`, the first static address, or the name.
 */
struct phrase site_host_address(const struct site_file *site, const struct site_section *host,
                                unsigned port);

/* Writes a host's configuration for a file in a subdirectory of the site file's. `defaults` are
 * lines that the site file cannot give. */
void site_host_conf_write(const struct site_file *site, const struct site_section *host,
                          const char *defaults, struct writer *text);

#endif

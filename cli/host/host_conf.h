/* Reads tccp-host.conf(5), and packs it together with the files that it names. */
#ifndef TCCP_CLI_HOST_CONF_H
#define TCCP_CLI_HOST_CONF_H

#include "cli/common/cli.h"

#include "lib/appliance/host_settings.h"
#include "lib/daemon/config_file.h"

struct host_conf {
    struct bytes record; /* It lacks SETTING_HOST_KEY. */
    struct host_settings settings;
};
void host_conf_free(struct host_conf *conf);
DEFINE_OWN_VALUE(host_conf, host_conf_free)

/* How the file gives this setting. */
struct config_key host_conf_key(enum host_setting setting);

/* Checks the file against the image's role and perimeter. The caller frees in either case. */
enum exit_code host_conf_load(const struct cli *cli, const char *path,
                              const struct image_identity *image, struct host_conf *ret_conf);

#endif

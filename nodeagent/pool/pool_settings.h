/* The settings `ceph-*` of nodeagent.conf, and the file with the Ceph key. */
#ifndef TCCP_NODEAGENT_POOL_SETTINGS_H
#define TCCP_NODEAGENT_POOL_SETTINGS_H

#include "lib/daemon/config_file.h"
#include "nodeagent/pool/pool_message.h"

struct pool_settings {
    const char *pool; /* NULL: the node has none */
    const char *user; /* without "client." */
    const char *key_path;
    char monitors[sizeof((struct pool_login *)NULL)->monitors]; /* as Ceph's `mon_host` */
};

/* The strings point into the file. ret_error is as for config_error(). */
WARN_UNUSED enum status pool_settings_read(const struct config_file *file,
                                           struct pool_settings *ret_settings, char *ret_error);

/* Reads the key file each time, so that it can be replaced without a restart. Refusals:
 * STORAGE_UNAVAILABLE. */
WARN_UNUSED enum status pool_settings_login(const struct pool_settings *settings,
                                            struct pool_login *ret_login,
                                            struct refusal *ret_refusal);

#endif

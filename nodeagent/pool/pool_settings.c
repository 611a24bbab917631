#include "nodeagent/pool/pool_settings.h"

#include "lib/appliance/ceph_names.h"
#include "lib/base/descriptor.h"
#include "lib/base/secret.h"
#include "lib/base/text.h"

#include <string.h>

enum { KEY_FILE_SIZE_MAX = 16 * 1024 };

/* At an unusual port Ceph would try both of its protocols. The wrong one never answers, so a
 * rejected key would look like an outage. */
static const char *protocol_prefix(const char *monitor)
{
    const char *port = strrchr(monitor, ':');

    return port && !strchr(port, ']') && strcmp(port, ":6789") != 0 ? "v2:" : "";
}

static enum status monitors_read(const struct config_file *file, struct pool_settings *settings,
                                 char *ret_error)
{
    const size_t count = config_list_size(file, "ceph-monitors");
    size_t length = 0;

    if (count == 0 || count > CEPH_MONITOR_COUNT_MAX) {
        return config_error(file, count ? "ceph-monitors" : "ceph-pool", ret_error,
                            "set ceph-monitors to between 1 and %d addresses from `ceph mon dump`",
                            CEPH_MONITOR_COUNT_MAX);
    }
    for (size_t i = 0; i < count; i++) {
        const char *monitor = config_list_item(file, "ceph-monitors", i);

        if (!ceph_monitor_is_valid(monitor)) {
            return config_error(file, "ceph-monitors", ret_error,
                                "\"%s\" is not " CEPH_MONITOR_FORM, monitor);
        }
        length += (size_t)snprintf(settings->monitors + length, sizeof settings->monitors - length,
                                   "%s%s%s", i ? "," : "", protocol_prefix(monitor), monitor);
    }
    return STATUS_OK;
}

enum status pool_settings_read(const struct config_file *file, struct pool_settings *ret_settings,
                               char *ret_error)
{
    struct pool_settings settings = {.pool = config_string(file, "ceph-pool"),
                                     .user = ceph_user_name(config_string(file, "ceph-user")),
                                     .key_path = config_string(file, "ceph-key-file")};

    *ret_settings = (struct pool_settings){0};
    if (!*settings.pool) {
        return config_list_size(file, "ceph-monitors") == 0
                   ? STATUS_OK
                   : config_error(file, "ceph-monitors", ret_error, "ceph-pool is missing");
    }
    if (!ceph_name_is_valid(settings.pool) || !ceph_name_is_valid(settings.user)) {
        return config_error(file, ceph_name_is_valid(settings.pool) ? "ceph-user" : "ceph-pool",
                            ret_error, "not " CEPH_NAME_FORM);
    }
    if (settings.key_path[0] != '/') {
        return config_error(file, "ceph-key-file", ret_error, "not an absolute path");
    }
    TRY(monitors_read(file, &settings, ret_error));
    *ret_settings = settings;
    return STATUS_OK;
}

enum status pool_settings_login(const struct pool_settings *settings, struct pool_login *ret_login,
                                struct refusal *ret_refusal)
{
    OWN(fd) int fd = fd_open_regular(AT_FDCWD, settings->key_path, O_RDONLY);
    uint8_t text[KEY_FILE_SIZE_MAX];
    const ssize_t size = fd < 0 ? -1 : fd_read_all(fd, text, sizeof text);
    struct view key;
    enum status status;

    if (size < 0) {
        return refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE,
                      "the agent cannot read its ceph-key-file %s: %s", settings->key_path,
                      strerror(errno));
    }
    *ret_login = (struct pool_login){0};
    status = ceph_key_parse((struct view){text, (size_t)size}, settings->user, &key);
    if (status == STATUS_OK) {
        memcpy(ret_login->key, key.data, key.size);
    }
    secret_wipe(text, sizeof text);
    if (status != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE, "the node's ceph-key-file %s",
                      status == STATUS_NOT_FOUND
                          ? "is a keyring without the key of its ceph-user"
                          : "is not the output of `ceph auth get` as ASCII text");
    }
    memcpy(ret_login->monitors, settings->monitors, sizeof ret_login->monitors);
    (void)snprintf(ret_login->pool, sizeof ret_login->pool, "%s", settings->pool);
    (void)snprintf(ret_login->user, sizeof ret_login->user, "%s", settings->user);
    return STATUS_OK;
}

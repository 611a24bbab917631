#include "nodeagent/config.h"

#include "lib/appliance/ceph_names.h"
#include "lib/base/typed.h"
#include "lib/daemon/daemon.h"
#include "lib/perimeter/memory_text.h"
#include "lib/perimeter/root.h"
#include "lib/protocol/disk/disk_export.h"
#include "lib/tpm/host_evidence.h"
#include "lib/tpm/tcti.h"
#include "lib/transport/address.h"

#include <stdio.h>

static const struct config_key keys[] = {
    {.name = "perimeter", .type = CONFIG_STRING, .is_required = true},
    {.name = "succession-pin", .type = CONFIG_STRING},
    {.name = "epoch-min", .type = CONFIG_NUMBER},
    {.name = "volume-pin", .type = CONFIG_STRING},
    {.name = "coordinators", .type = CONFIG_STRINGS, .is_required = true},
    {.name = "state-directory", .type = CONFIG_STRING, .default_string = "/var/lib/tccp/nodeagent"},
    {.name = "shared-directory", .type = CONFIG_STRING},
    {.name = "storage-name", .type = CONFIG_STRING, .default_string = "shared"},
    {.name = "ceph-pool", .type = CONFIG_STRING},
    {.name = "ceph-monitors", .type = CONFIG_STRINGS},
    {.name = "ceph-user", .type = CONFIG_STRING, .default_string = CEPH_USER_DEFAULT},
    {.name = "ceph-key-file", .type = CONFIG_STRING, .default_string = "/etc/tccp/ceph.key"},
    {.name = "disk-directory", .type = CONFIG_STRING},
    {.name = "disk-space-mib", .type = CONFIG_NUMBER, .number_max = UINT32_MAX},
    {.name = "export-directory", .type = CONFIG_STRING},
    {.name = "migration-address", .type = CONFIG_STRING},
    {.name = "image-cache-mib",
     .type = CONFIG_NUMBER,
     .default_number = 20480,
     .number_max = UINT32_MAX},
    {.name = "require-verity", .type = CONFIG_FLAG},
    {.name = "record-tenants", .type = CONFIG_FLAG},
    {.name = "image-networks", .type = CONFIG_STRINGS},
    {.name = "image-ca", .type = CONFIG_STRING},
    {.name = "image-patience-s",
     .type = CONFIG_NUMBER,
     .default_number = 60,
     .number_min = 2,
     .number_max = 86400},
    {.name = "tcti", .type = CONFIG_STRING, .default_string = "device:/dev/tpmrm0"},
    {.name = "ek-certificate", .type = CONFIG_STRING},
    {.name = "event-log", .type = CONFIG_STRING, .default_string = EVENT_LOG_PATH},
    {.name = "ima-log", .type = CONFIG_STRING, .default_string = IMA_LOG_PATH},
    {.name = "development", .type = CONFIG_FLAG},
    {.name = "log-level", .type = CONFIG_STRING, .default_string = "notice"},
};

static bool is_host_and_port(const char *text)
{
    struct address address;

    return address_parse(text, &address) == STATUS_OK && !address.is_unix && address.port != 0;
}

static enum status coordinators_read(struct nodeagent_config *config, char *ret_error)
{
    size_t count = config_list_size(config->file, "coordinators");

    if (count == 0 || count > COORDINATOR_COUNT_MAX) {
        return config_error(config->file, "coordinators", ret_error, "1 to %d addresses",
                            COORDINATOR_COUNT_MAX);
    }
    for (size_t i = 0; i < count; i++) {
        config->coordinators[i] = config_list_item(config->file, "coordinators", i);
        if (!is_host_and_port(config->coordinators[i])) {
            return config_error(config->file, "coordinators", ret_error, "\"%s\" is not host:port",
                                config->coordinators[i]);
        }
    }
    config->coordinator_count = count;
    return STATUS_OK;
}

/* NULL where the file does not say it, or says nothing. */
static const char *optional_string(const struct nodeagent_config *config, const char *name)
{
    const char *value = config_string(config->file, name);

    return *value ? value : NULL;
}

static enum status migration_read(struct nodeagent_config *config, char *ret_error)
{
    config->shared_directory = optional_string(config, "shared-directory");
    config->migration_address = optional_string(config, "migration-address");
    if (config->shared_directory && config->shared_directory[0] != '/') {
        return config_error(config->file, "shared-directory", ret_error,
                            "\"%s\" is no absolute path", config->shared_directory);
    }
    if (config->migration_address && !is_host_and_port(config->migration_address)) {
        return config_error(config->file, "migration-address", ret_error, "\"%s\" is not host:port",
                            config->migration_address);
    }
    return STATUS_OK;
}

static enum status disks_read(struct nodeagent_config *config, char *ret_error)
{
    config->storage_name = config_string(config->file, "storage-name");
    config->disk_directory = optional_string(config, "disk-directory");
    config->disk_space = config_number(config->file, "disk-space-mib") << 20;
    if (!typed_is_valid(TYPED_NAME, config->storage_name, NULL)) {
        return config_error(config->file, "storage-name", ret_error, "\"%s\" is no name",
                            config->storage_name);
    }
    if (config->disk_directory && config->disk_directory[0] != '/') {
        return config_error(config->file, "disk-directory", ret_error, "\"%s\" is no absolute path",
                            config->disk_directory);
    }
    TRY(pool_settings_read(config->file, &config->ceph, ret_error));
    if (config->ceph.pool && config->shared_directory) {
        return config_error(config->file, "ceph-pool", ret_error,
                            "a node has either a pool or a shared-directory, so remove one");
    }
    config->export_directory = optional_string(config, "export-directory");
    if (config->export_directory && !disk_export_path_is_good(config->export_directory)) {
        return config_error(config->file, "export-directory", ret_error,
                            "no absolute path of up to %d characters of ASCII",
                            DISK_EXPORT_PATH_LENGTH_MAX);
    }
    return STATUS_OK;
}

static enum status image_networks_read(struct nodeagent_config *config, char *ret_error)
{
    const size_t count = config_list_size(config->file, "image-networks");
    char *text = config->image_networks;
    size_t length = 0;
    struct reach reach;

    if (!config_has_list(config->file, "image-networks")) {
        (void)snprintf(text, REACH_TEXT_SIZE, "%s",
                       config->development ? REACH_PUBLIC "," REACH_LOOPBACK : REACH_PUBLIC);
        return STATUS_OK;
    }
    for (size_t i = 0; i < count; i++) {
        const char *word = config_list_item(config->file, "image-networks", i);

        if (!*word || !reach_parse(view_string(word), &reach)) {
            return config_error(config->file, "image-networks", ret_error,
                                "\"%s\" is none of \"public\", a network as \"10.1.0.0/16\", and "
                                "one to leave out as \"!10.1.2.0/24\"",
                                word);
        }
        length += (size_t)snprintf(text + length, REACH_TEXT_SIZE - length, i ? ",%s" : "%s", word);
        if (length >= REACH_TEXT_SIZE || !reach_parse(view_string(text), &reach)) {
            return config_error(config->file, "image-networks", ret_error, "more than %d networks",
                                REACH_RULE_COUNT_MAX);
        }
    }
    return STATUS_OK;
}

static enum status images_read(struct nodeagent_config *config, char *ret_error)
{
    config->image_cache_size = config_number(config->file, "image-cache-mib") << 20;
    config->requires_verity = config_flag(config->file, "require-verity");
    config->records_tenants = config_flag(config->file, "record-tenants");
    config->image_patience_s = (unsigned)config_number(config->file, "image-patience-s");
    config->image_ca_path = optional_string(config, "image-ca");
    if (config->image_ca_path && config->image_ca_path[0] != '/') {
        return config_error(config->file, "image-ca", ret_error, "\"%s\" is no absolute path",
                            config->image_ca_path);
    }
    return image_networks_read(config, ret_error);
}

static enum status tcti_read(struct nodeagent_config *config, char *ret_error)
{
    const char *why;

    config->tcti = config_string(config->file, "tcti");
    return tcti_check(config->tcti, &why) == STATUS_OK
               ? STATUS_OK
               : config_error(config->file, "tcti", ret_error, "%s", why);
}

/* Takes the file, whatever comes of it. */
static enum status config_take(struct config_file *file, struct nodeagent_config *ret_config,
                               char *ret_error)
{
    OWN(nodeagent_config) struct nodeagent_config config = {.file = file};

    config.epoch_min = config_number(file, "epoch-min");
    config.volume_pin_path = optional_string(&config, "volume-pin");
    config.state_directory = config_string(file, "state-directory");
    config.ek_certificate_path = config_string(file, "ek-certificate");
    config.event_log_path = config_string(file, "event-log");
    config.ima_log_path = config_string(file, "ima-log");
    config.development = config_flag(file, "development");
    TRY(tcti_read(&config, ret_error));
    TRY(coordinators_read(&config, ret_error));
    TRY(migration_read(&config, ret_error));
    TRY(disks_read(&config, ret_error));
    TRY(images_read(&config, ret_error));
    if (perimeter_id_parse(config_string(file, "perimeter"), &config.perimeter_id) != STATUS_OK) {
        return config_error(file, "perimeter", ret_error, "not a perimeter id (tccp1-...)");
    }
    if (config_has(file, "succession-pin") &&
        succession_pin_parse(view_string(config_string(file, "succession-pin")),
                             &config.succession_pin) != STATUS_OK) {
        return config_error(file, "succession-pin", ret_error, "not " SUCCESSION_PIN_FORM);
    }
    if (log_level_of_name(config_string(file, "log-level"), &config.log_level) != STATUS_OK) {
        return config_error(file, "log-level", ret_error,
                            "one of error, warning, notice, info, debug");
    }
    *ret_config = TAKE(config);
    return STATUS_OK;
}

enum status nodeagent_config_parse(const char *name, struct view text,
                                   struct nodeagent_config *ret_config, char *ret_error)
{
    struct config_file *file;

    TRY(config_file_parse(name, text, keys, ARRAY_SIZE(keys), &file, ret_error));
    return config_take(file, ret_config, ret_error);
}

enum status nodeagent_config_read(const char *path, struct nodeagent_config *ret_config,
                                  char *ret_error)
{
    struct config_file *file;

    TRY(config_file_read(path, keys, ARRAY_SIZE(keys), &file, ret_error));
    return config_take(file, ret_config, ret_error);
}

void nodeagent_config_free(struct nodeagent_config *config)
{
    if (config->file) {
        config_file_free(config->file);
    }
    *config = (struct nodeagent_config){0};
}

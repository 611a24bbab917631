#include "tcd/server/config.h"

#include "lib/daemon/daemon.h"
#include "lib/daemon/file.h"
#include "lib/perimeter/memory_text.h"
#include "lib/perimeter/root.h"
#include "lib/tpm/host_evidence.h"
#include "lib/tpm/tcti.h"

static const struct config_key keys[] = {
    {.name = "member", .type = CONFIG_STRING, .is_required = true},
    {.name = "perimeter", .type = CONFIG_STRING, .is_required = true},
    {.name = "succession-pin", .type = CONFIG_STRING},
    {.name = "epoch-min", .type = CONFIG_NUMBER},
    {.name = "bundle", .type = CONFIG_STRING, .is_required = true},
    {.name = "state-directory", .type = CONFIG_STRING, .default_string = "/var/lib/tccp/tcd"},
    {.name = "listen", .type = CONFIG_STRING},
    {.name = "raft-listen", .type = CONFIG_STRING},
    {.name = "admin-socket", .type = CONFIG_STRING, .default_string = "/run/tccp/tcd.sock"},
    {.name = "tcti", .type = CONFIG_STRING, .default_string = "device:/dev/tpmrm0"},
    {.name = "ek-certificate", .type = CONFIG_STRING},
    {.name = "event-log", .type = CONFIG_STRING, .default_string = EVENT_LOG_PATH},
    {.name = "ima-log", .type = CONFIG_STRING, .default_string = IMA_LOG_PATH},
    {.name = "image-store", .type = CONFIG_STRING},
    {.name = "image-store-region", .type = CONFIG_STRING},
    {.name = "image-store-logins",
     .type = CONFIG_STRING,
     .default_string = "/etc/tccp/store-logins"},
    {.name = "image-store-ca", .type = CONFIG_STRING},
    {.name = "development", .type = CONFIG_FLAG},
    {.name = "verifier-threads",
     .type = CONFIG_NUMBER,
     .default_number = 2,
     .number_min = 1,
     .number_max = 64},
    {.name = "log-level", .type = CONFIG_STRING, .default_string = "notice"},
};

static enum status image_store_read(struct config *config, char *ret_error)
{
    const struct config_file *file = config->file;
    const struct view url = view_string(config_string(file, "image-store"));
    const char *ca_path = config_string(file, "image-store-ca");

    config->image_store_logins = config_string(file, "image-store-logins");
    if (url.size > 0 && !image_store_set_url(&config->image_store, url)) {
        return config_error(file, "image-store", ret_error,
                            "not a URL like https://HOST/PATH, without a user or a query");
    }
    if (view_begins_with(url, "http://") && !config->development) {
        return config_error(file, "image-store", ret_error,
                            "logins would travel unencrypted: use https://");
    }
    if (!image_store_set_region(&config->image_store,
                                view_string(config_string(file, "image-store-region")))) {
        return config_error(file, "image-store-region", ret_error, "not a region like us-east-1");
    }
    /* Every customer gets this file, and a server's certificate often shares one with its key. */
    if (*ca_path &&
        (file_read(ca_path, IMAGE_STORE_CA_SIZE_MAX, &config->image_store_ca) != STATUS_OK ||
         !view_contains(bytes_view(&config->image_store_ca), "BEGIN CERTIFICATE") ||
         view_contains(bytes_view(&config->image_store_ca), "PRIVATE KEY"))) {
        return config_error(
            file, "image-store-ca", ret_error,
            "not a regular file of up to %d KiB with certificates in PEM, and no key",
            IMAGE_STORE_CA_SIZE_MAX / 1024);
    }
    return STATUS_OK;
}

enum status config_read(const char *path, struct config *ret_config, char *ret_error)
{
    OWN(config) struct config config = {0};
    struct config_file *file;
    const char *why;

    TRY(config_file_read(path, keys, ARRAY_SIZE(keys), &config.file, ret_error));
    file = config.file;
    config.member = config_string(file, "member");
    config.epoch_min = config_number(file, "epoch-min");
    config.bundle_path = config_string(file, "bundle");
    config.state_directory = config_string(file, "state-directory");
    config.listen = config_string(file, "listen");
    config.raft_listen = config_string(file, "raft-listen");
    config.admin_socket = config_string(file, "admin-socket");
    config.tcti = config_string(file, "tcti");
    config.ek_certificate_path = config_string(file, "ek-certificate");
    config.event_log_path = config_string(file, "event-log");
    config.ima_log_path = config_string(file, "ima-log");
    config.development = config_flag(file, "development");
    config.verifier_threads = (unsigned)config_number(file, "verifier-threads");
    if (perimeter_id_parse(config_string(file, "perimeter"), &config.perimeter_id) != STATUS_OK) {
        return config_error(file, "perimeter", ret_error, "not a perimeter id (tccp1-...)");
    }
    if (config_has(file, "succession-pin") &&
        succession_pin_parse(view_string(config_string(file, "succession-pin")),
                             &config.succession_pin) != STATUS_OK) {
        return config_error(file, "succession-pin", ret_error, "not " SUCCESSION_PIN_FORM);
    }
    if (tcti_check(config.tcti, &why) != STATUS_OK) {
        return config_error(file, "tcti", ret_error, "%s", why);
    }
    if (log_level_of_name(config_string(file, "log-level"), &config.log_level) != STATUS_OK) {
        return config_error(file, "log-level", ret_error,
                            "one of error, warning, notice, info, debug");
    }
    TRY(image_store_read(&config, ret_error));
    *ret_config = TAKE(config);
    return STATUS_OK;
}

void config_free(struct config *config)
{
    if (config->file) {
        config_file_free(config->file);
    }
    bytes_free(&config->image_store_ca);
    *config = (struct config){0};
}

#include "lib/client/backup/backup_location.h"

#include "lib/base/descriptor.h"
#include "lib/client/base/files.h"
#include "lib/client/image/image_work.h"
#include "lib/protocol/image/login_file.h"

#include <string.h>

/* --- what the user names --- */

static enum exit_code login_load(const struct client_context *client, const char *path,
                                 struct image_store *store)
{
    OWN(wiped_bytes) struct bytes file = {0}, text = {0};
    struct text_error error;

    if (strcmp(path, "-") != 0 && !file_exists(path)) {
        return client_fail_errno(client, "open",
                                 "the login file (its name is not shown, in case it is the "
                                 "login itself)");
    }
    CLIENT_TRY(file_load(client, path, LOGIN_FILE_SIZE_MAX, &file));
    if (plain_text_decode(bytes_view(&file), &text, &error) != STATUS_OK ||
        login_file_parse((char *)text.data, client->aws_profile ?: "", store, &error) !=
            STATUS_OK) {
        return client_fail_text(client, path, &error);
    }
    return EXIT_DONE;
}

enum exit_code backup_destination_load(const struct client_context *client,
                                       const struct bucket_options *options,
                                       struct backup_destination *destination)
{
    struct image_store *store = &destination->store;

    if (options->loaded) {
        *store = options->loaded->store;
        return client_check(client, "open the bucket",
                            bytes_copy(bytes_view(&options->loaded->ca), &destination->ca));
    }
    if (!image_store_set_url(store, view_string(options->url))) {
        /* The URL is not repeated, because it may hold a password. */
        return client_fail_usage(client, "name a bucket as https://HOST/BUCKET/PREFIX or "
                                         "https://BUCKET.HOST/PREFIX, without a user or a query");
    }
    if (options->region && !image_store_set_region(store, view_string(options->region))) {
        return client_fail_usage(client, "--region needs a name such as eu-central-1");
    }
    if (options->login_file) {
        CLIENT_TRY(login_load(client, options->login_file, store));
    }
    if (options->ca_file) {
        CLIENT_TRY(file_load_text(client, options->ca_file, BACKUP_CA_SIZE_MAX, &destination->ca));
        if (!view_contains(bytes_view(&destination->ca), "-----BEGIN CERTIFICATE-----") ||
            view_contains(bytes_view(&destination->ca), "PRIVATE KEY-----")) {
            return client_fail(client, EXIT_FAILED, "name a file with only certificates, as PEM",
                               "%s does not hold a CA's certificate, or holds a key",
                               options->ca_file);
        }
    }
    return EXIT_DONE;
}

/* --- opening --- */

void backup_location_free(struct backup_location *location)
{
    store_client_free(&location->store);
}

enum exit_code backup_location_open_bucket(const struct client_context *client,
                                           const struct backup_destination *destination,
                                           struct backup_location *location)
{
    struct store_client *store = &location->store;

    store->client = client;
    store->config = destination->store;
    if (destination->ca.size > 0) {
        CLIENT_TRY(client_check(client, "open the bucket",
                                bytes_copy(bytes_view(&destination->ca), &store->ca)));
    }
    return client_check(client, "open the bucket", store_client_connect(store));
}

enum exit_code backup_location_open(const struct client_context *client,
                                    const struct bucket_options *options,
                                    struct backup_location *location)
{
    OWN(backup_destination) struct backup_destination destination = {.ca = {0}};

    if (!strstr(options->url, "://")) {
        OWN(fd) int directory = open(options->url, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        location->store.client = client;
        location->directory = options->url;
        return directory >= 0 ? EXIT_DONE : client_fail_errno(client, "open", options->url);
    }
    CLIENT_TRY(backup_destination_load(client, options, &destination));
    return backup_location_open_bucket(client, &destination, location);
}

/* --- reading --- */

struct phrase backup_location_show(const struct backup_location *location, const char *path)
{
    return phrase_of("%s%s%s", location->directory ?: location->store.config.url, *path ? "/" : "",
                     path);
}

static enum status local_list(const char *path, struct object_list *list,
                              struct refusal *ret_refusal)
{
    DIR *listing = opendir(path);
    enum status status = STATUS_OK;
    const struct dirent *entry;

    if (!listing) {
        return errno == ENOENT ? STATUS_OK
                               : refuse(ret_refusal, REFUSAL_IMAGE_STORE, "%s", strerror(errno));
    }
    while (status == STATUS_OK && (entry = readdir(listing))) {
        struct stat file;

        if (fstatat(dirfd(listing), entry->d_name, &file, 0) == 0) {
            status = object_list_add(list, entry->d_name, (uint64_t)file.st_size,
                                     S_ISDIR(file.st_mode), ret_refusal);
        }
    }
    (void)closedir(listing);
    return status;
}

enum status backup_location_list(struct backup_location *location, const char *path,
                                 struct object_list *list, struct refusal *ret_refusal)
{
    return location->directory
               ? local_list(backup_location_show(location, path).text, list, ret_refusal)
               : objects_list(location->store.objects, path, list, ret_refusal);
}

static enum status local_get(const struct client_context *client, const char *path,
                             const struct object_sink *sink, struct refusal *ret_refusal)
{
    OWN(fd) int fd = file_open_regular(path);
    uint8_t buffer[64 << 10];
    uint64_t size = 0;
    ssize_t count = -1;

    while (fd >= 0 && (count = fd_read_all(fd, buffer, sizeof buffer)) > 0) {
        size += (uint64_t)count;
        if (size > sink->size_max || client_is_cancelled(client)) {
            return size > sink->size_max ? STATUS_TOO_LARGE : STATUS_CLOSED;
        }
        TRY(sink->write(sink->argument, (struct view){buffer, (size_t)count}));
    }
    if (count == 0) {
        return STATUS_OK;
    }
    return errno == ENOENT ? STATUS_NOT_FOUND
                           : refuse(ret_refusal, REFUSAL_IMAGE_STORE, "%s", strerror(errno));
}

enum status backup_location_get(struct backup_location *location, const char *path,
                                const struct object_sink *sink, struct refusal *ret_refusal)
{
    return location->directory
               ? local_get(location->store.client, backup_location_show(location, path).text, sink,
                           ret_refusal)
               : objects_get(location->store.objects, path, sink, ret_refusal);
}

static enum status buffer_append(void *argument, struct view data)
{
    struct bytes *filled = argument;

    memcpy(filled->data + filled->size, data.data, data.size);
    filled->size += data.size;
    return STATUS_OK;
}

enum status backup_location_read(struct backup_location *location, const char *path,
                                 struct bytes *buffer, struct view *ret_content,
                                 struct refusal *ret_refusal)
{
    struct bytes filled = {buffer->data, 0};

    TRY(backup_location_get(
        location, path, &(struct object_sink){buffer->size, buffer_append, &filled}, ret_refusal));
    *ret_content = bytes_view(&filled);
    return STATUS_OK;
}

/* --- failures --- */

enum exit_code backup_location_report(const struct backup_location *location, const char *verb,
                                      const char *path, enum status status,
                                      const struct refusal *refusal)
{
    const struct store_client *store = &location->store;
    const struct phrase what = phrase_of("%s %s", verb, backup_location_show(location, path).text);

    if (status == STATUS_CLOSED) {
        return image_fail_cancelled(store->client);
    }
    if (status != STATUS_REFUSED || store->session) {
        return client_check_either(store->client, what.text, status, refusal);
    }
    return client_fail(store->client, EXIT_FAILED,
                       location->directory ? ""
                       : *store->config.region
                           ? "check the bucket's URL, --region, --login-file and --ca"
                           : "check the URL, --login-file and --ca; S3 also needs --region",
                       "cannot %s: %s", what.text, refusal->detail);
}

enum exit_code backup_location_report_file(const struct backup_location *location, const char *path,
                                           enum status status, const struct refusal *refusal)
{
    struct refusal damage;

    if (status != STATUS_NOT_FOUND && status != STATUS_TOO_LARGE && status != STATUS_UNTRUSTED &&
        status != STATUS_MALFORMED) {
        return backup_location_report(location, "read", path, status, refusal);
    }
    damage =
        refusal_make(REFUSAL_BACKUP_PART, "%s",
                     status == STATUS_NOT_FOUND ? "that file is missing"
                                                : "that file was changed, or belongs elsewhere");
    return client_refuse(location->store.client,
                         phrase_of("use %s", backup_location_show(location, path).text).text,
                         &damage);
}

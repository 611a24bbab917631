#include "lib/client/image/image_delivery.h"

#include "lib/client/base/files.h"
#include "lib/client/image/image_profile.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const char what[] = "upload the image";

void image_delivery_location(const struct store_client *store, const struct digest *image,
                             char ret_location[IMAGE_LOCATION_SIZE])
{
    (void)snprintf(ret_location, IMAGE_LOCATION_SIZE, "%s/%s", store->config.url,
                   image_store_image_path(&store->customer, image).text);
}

enum exit_code image_delivery_resolve(const struct client_context *client, const char *given,
                                      char ret_location[IMAGE_LOCATION_SIZE])
{
    int length;

    if (given[0] != '/' && !strstr(given, "://")) {
        return client_fail_usage(client, "--location takes a URL or an absolute path, not %s",
                                 given);
    }
    length = snprintf(ret_location, IMAGE_LOCATION_SIZE, "%s%s", given[0] == '/' ? "file://" : "",
                      given);
    return length < IMAGE_LOCATION_SIZE &&
                   protocol_text_good(ret_location, REQUEST_LOCATION_LENGTH_MAX)
               ? EXIT_DONE
               : client_fail_usage(client,
                                   "the location of the image is longer than %d characters, or "
                                   "not ASCII",
                                   REQUEST_LOCATION_LENGTH_MAX);
}

/* --- uploading --- */

struct image_upload {
    struct store_client *store;
    const struct image_folder *image;
    struct object_path directory;
    uint64_t sent_size;
};

struct blob_reading {
    const struct client_context *client;
    const char *title;
    int fd;
    bool has_begun;
};

/* The first read shows that the store lacks the blob. */
static enum status blob_read(void *argument, uint64_t offset, uint8_t *ret_data, size_t size)
{
    struct blob_reading *reading = argument;

    if (!reading->has_begun) {
        reading->has_begun = true;
        client_note(reading->client, "uploading the image's %s ...", reading->title);
    }
    for (size_t done = 0; done < size;) {
        const ssize_t count =
            pread(reading->fd, ret_data + done, size - done, (off_t)(offset + done));

        if (count <= 0) {
            return STATUS_IO;
        }
        done += (size_t)count;
    }
    return STATUS_OK;
}

static enum exit_code blob_upload(struct image_upload *upload, const char *title,
                                  const struct image_blob *blob)
{
    struct store_client *store = upload->store;
    const struct hex_digest name = hex_digest(&blob->digest);
    struct blob_reading reading = {.client = store->client, .title = title};
    char path[IMAGE_PATH_SIZE];
    struct refusal refusal;
    bool was_sent = false;
    enum status status;

    if (blob->size == 0) {
        return EXIT_DONE;
    }
    CLIENT_TRY(path_in(store->client, upload->image->path, name.text, path));
    reading.fd = file_open_regular(path);
    if (reading.fd < 0) {
        return client_fail_errno(store->client, "read", path);
    }
    status = store_client_put(store, upload->directory.text, name.text,
                              &(struct object_source){blob->size, blob_read, &reading}, &was_sent,
                              &refusal);
    (void)close(reading.fd);
    upload->sent_size += was_sent ? blob->size : 0;
    return store_client_report(store, what, status, &refusal);
}

/* A VM runs without its kernel profile. */
static enum exit_code profile_upload(const struct image_upload *upload)
{
    const struct digest *digest = &upload->image->manifest.kernel_profile;
    struct store_client *store = upload->store;
    OWN(bytes) struct bytes file = {0};
    struct refusal refusal;
    enum status status;

    if (digest_is_zero(digest)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(image_profile_load(store, upload->image->path, NULL, digest, &file));
    if (file.size == 0) {
        client_warn(store->client, "no-kernel-profile",
                    "the kernel profile is missing or damaged, and is not uploaded");
        return EXIT_DONE;
    }
    status = store_client_save(store, upload->directory.text, hex_digest(digest).text,
                               bytes_view(&file), &refusal);
    return store_client_report(store, what, status, &refusal);
}

/* The manifest goes first: it lets `image list` show an upload that was interrupted, and it shows
 * before the long part whether nodes will be able to read. */
static enum status image_manifest_upload(const struct image_upload *upload,
                                         struct refusal *ret_refusal)
{
    char path[sizeof upload->directory.text + sizeof "/" IMAGE_MANIFEST_FILE];

    (void)snprintf(path, sizeof path, "%s/" IMAGE_MANIFEST_FILE, upload->directory.text);
    TRY(store_client_save(upload->store, NULL, path, bytes_view(&upload->image->manifest_bytes),
                          ret_refusal));
    return upload->store->nodes_have_login
               ? STATUS_OK
               : objects_check_public(upload->store->objects, path, ret_refusal);
}

enum exit_code image_delivery_upload(struct store_client *store, const struct image_folder *image,
                                     const struct vm_spec *spec, uint64_t *ret_sent_size)
{
    const struct image_manifest *manifest = &image->manifest;
    struct image_upload upload = {store, image,
                                  image_store_image_path(&store->customer, &image->image), 0};
    struct refusal refusal;

    CLIENT_TRY(
        store_client_report(store, what, image_manifest_upload(&upload, &refusal), &refusal));
    CLIENT_TRY(profile_upload(&upload));
    CLIENT_TRY(blob_upload(&upload, "kernel", &manifest->kernel));
    CLIENT_TRY(blob_upload(&upload, "initrd", &manifest->initrd));
    CLIENT_TRY(blob_upload(&upload, "disk", &manifest->disk));
    for (unsigned i = 0; i < manifest->second_disk_count; i++) {
        const struct image_disk *disk = &manifest->second_disks[i];
        char title[sizeof "data disk " + sizeof disk->name];

        (void)snprintf(title, sizeof title, "data disk %s", disk->name);
        if (!spec || vm_spec_find_disk(spec, disk->name)) {
            CLIENT_TRY(blob_upload(&upload, title, &disk->blob));
        }
    }
    *ret_sent_size = upload.sent_size;
    return EXIT_DONE;
}

/* --- for a launch --- */

static enum exit_code directory_check(const struct store_client *store,
                                      struct client_session *session,
                                      const struct image_folder *image)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__ImageSearch search = TCCP__IMAGE_SEARCH__INIT;
    char hint[320];
    struct refusal refusal;

    search.directory = protobuf_string(image->path);
    search.blob = protobuf_data(digest_view(&image->manifest.disk.digest));
    CLIENT_TRY(session_ask_if_known(session, "launch the VM", ADMIN_REQUEST(image_search, &search),
                                    &response));
    if (!response || !response->image_search->is_missing) {
        return EXIT_DONE;
    }
    refusal = refusal_make(REFUSAL_IMAGE_SOURCE, "no node can read %.200s", image->path);
    (void)snprintf(hint, sizeof hint,
                   "ask the operator for %s%s; or copy the files with hexadecimal names to a web "
                   "server or to a directory that the nodes have, and name it with --location",
                   store->objects ? "a login to the image store for the key " : "an image store",
                   store->objects ? hex_digest(&store->customer).text : "");
    return client_refuse_with(store->client, "launch the VM", &refusal, hint);
}

enum exit_code image_delivery_arrange(struct client_session *session, struct store_client *store,
                                      const struct image_folder *image, const struct vm_spec *spec,
                                      bool is_dry_run, char location[IMAGE_LOCATION_SIZE])
{
    const struct client_context *client = session_context(session);
    enum exit_code exit_code;
    uint64_t sent_size;

    CLIENT_TRY(store_client_open(session, store));
    if (!store_client_has_login(store)) {
        return snprintf(location, IMAGE_LOCATION_SIZE, "file://%s", image->path) <
                           IMAGE_LOCATION_SIZE &&
                       protocol_text_good(location, REQUEST_LOCATION_LENGTH_MAX)
                   ? directory_check(store, session, image)
                   : client_fail_usage(
                         client,
                         "the location of the image is longer than %d characters, or not ASCII",
                         REQUEST_LOCATION_LENGTH_MAX);
    }
    image_delivery_location(store, &image->image, location);
    if (is_dry_run) {
        client_note(client, "the launch would upload the image to %s", store->config.url);
        return EXIT_DONE;
    }
    exit_code = image_delivery_upload(store, image, spec, &sent_size);
    session_begin_anew(session);
    return exit_code;
}

void image_delivery_confirm(struct store_client *store, const struct image_folder *image,
                            const struct vm_spec *spec)
{
    const struct client_context *client = store->client;
    struct client_failure failure = {.code = ""};
    struct client_context silent;
    uint64_t sent_size;

    if (!store_client_has_login(store)) {
        return;
    }
    silent = *client;
    silent.quiet = true;
    silent.failure = &failure;
    store->client = &silent;
    if (image_delivery_upload(store, image, spec, &sent_size) != EXIT_DONE) {
        client_alert(client, "image-not-confirmed",
                     "the store may no longer have the image, so run `tccpctl image push %s`: %s",
                     image->path, failure.text);
    }
    store->client = client;
    session_restart_timeout(store->session);
}

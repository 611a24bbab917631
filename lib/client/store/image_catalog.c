#include "lib/client/store/image_catalog.h"

#include "lib/base/protobuf.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static enum exit_code store_log_in(struct client_session *session, struct store_client *store)
{
    const struct client_context *client = session_context(session);

    CLIENT_TRY(store_client_open(session, store));
    if (!store->objects) {
        return client_fail(client, EXIT_NOT_FOUND, "the operator can configure one in tcd.conf",
                           "this perimeter has no image store");
    }
    if (!store_client_has_login(store)) {
        return client_fail(client, EXIT_DENIED, "ask the operator for one",
                           "the key %s has no login to the image store",
                           hex_digest(&store->customer).text);
    }
    return EXIT_DONE;
}

/* An upload is not hashed on its way, so this is the moment to notice a damaged file. */
static enum exit_code push_check(const struct client_session *session,
                                 const struct image_folder *image, bool is_thorough)
{
    const struct client_context *client = session_context(session);
    OWN(public_key) struct public_key *key = NULL;

    CLIENT_TRY(client_check(client, "use the identity's key",
                            private_key_public(session_identity(session)->key, &key)));
    CLIENT_TRY(image_folder_check_signature(client, image, &session_trust(session)->root.id, key));
    CLIENT_TRY(image_folder_check_blobs(client, image, is_thorough));
    for (unsigned i = 0; i < image->manifest.second_disk_count; i++) {
        CLIENT_TRY(image_folder_check_disk(client, image, &image->manifest.second_disks[i], false));
    }
    return EXIT_DONE;
}

enum exit_code image_push(struct client_session *session, const struct image_folder *image,
                          bool replaces, struct pushed_image *ret_pushed)
{
    OWN(store_client) struct store_client store = {.replaces = replaces};

    CLIENT_TRY(store_log_in(session, &store));
    CLIENT_TRY(push_check(session, image, replaces));
    image_delivery_location(&store, &image->image, ret_pushed->location);
    return image_delivery_upload(&store, image, NULL, &ret_pushed->uploaded_size);
}

static bool entry_is_image(const struct object_entry *entry, struct digest *ret_image)
{
    return entry->is_directory &&
           hex_decode(entry->name, ret_image->bytes, sizeof ret_image->bytes) == STATUS_OK &&
           strcmp(entry->name, hex_digest(ret_image).text) == 0;
}

static enum exit_code images_list(struct store_client *store, struct object_list *list)
{
    struct refusal refusal;

    return store_client_report(
        store, "list the images",
        objects_list(store->objects, hex_digest(&store->customer).text, list, &refusal), &refusal);
}

static bool files_have(const struct object_list *files, const struct image_blob *blob)
{
    const struct hex_digest name = hex_digest(&blob->digest);

    for (size_t i = 0; i < files->count; i++) {
        if (strcmp(files->entries[i].name, name.text) == 0) {
            return files->entries[i].size == blob->size;
        }
    }
    return blob->size == 0;
}

static bool is_complete(struct view document, const struct object_list *files)
{
    struct image_manifest manifest;
    struct refusal refusal;

    if (image_manifest_parse(document, &manifest, &refusal) != STATUS_OK) {
        return false;
    }
    for (unsigned i = 0; i < manifest.second_disk_count; i++) {
        if (!files_have(files, &manifest.second_disks[i].blob)) {
            return false;
        }
    }
    return files_have(files, &manifest.disk) && files_have(files, &manifest.kernel) &&
           files_have(files, &manifest.initrd);
}

static enum exit_code catalog_add(struct store_client *store, const struct digest *image,
                                  struct image_catalog *catalog)
{
    const struct object_path directory = image_store_image_path(&store->customer, image);
    OWN(object_list) struct object_list files = {0};
    struct refusal refusal;
    OWN(bytes) struct bytes manifest = {0};
    enum status status = objects_list(store->objects, directory.text, &files, &refusal);
    struct stored_image item = {.image = *image};

    if (status != STATUS_OK || files.count == 0) {
        return store_client_report(store, "list the images", status, &refusal);
    }
    status = store_client_load(store, directory.text, IMAGE_MANIFEST_FILE, image,
                               IMAGE_MANIFEST_SIZE_MAX, &manifest, &refusal);
    if (status != STATUS_NOT_FOUND && status != STATUS_UNTRUSTED && status != STATUS_TOO_LARGE) {
        CLIENT_TRY(store_client_report(store, "list the images", status, &refusal));
    }
    for (size_t i = 0; i < files.count; i++) {
        item.size += files.entries[i].size;
    }
    image_delivery_location(store, image, item.location);
    item.is_complete = status == STATUS_OK && is_complete(bytes_view(&manifest), &files);
    catalog->items[catalog->count++] = item;
    return EXIT_DONE;
}

void image_catalog_free(struct image_catalog *catalog)
{
    free(catalog->items);
    image_users_free(&catalog->users);
    disk_copies_free(&catalog->copies);
}

enum exit_code image_list(struct client_session *session, struct image_catalog *catalog)
{
    OWN(store_client) struct store_client store = {0};
    OWN(object_list) struct object_list images = {0};
    struct digest image;

    CLIENT_TRY(store_log_in(session, &store));
    CLIENT_TRY(image_users_find(session, &catalog->users));
    session_restart_timeout(session);
    CLIENT_TRY(disk_copies_list_if_known(session, &catalog->copies));
    CLIENT_TRY(images_list(&store, &images));
    catalog->items = calloc(images.count + 1, sizeof *catalog->items);
    if (!catalog->items) {
        return client_fail_status(store.client, "list the images", STATUS_NO_MEMORY);
    }
    for (size_t i = 0; i < images.count; i++) {
        if (entry_is_image(&images.entries[i], &image)) {
            CLIENT_TRY(catalog_add(&store, &image, catalog));
        }
    }
    return EXIT_DONE;
}

static enum exit_code image_find(struct store_client *store, const char *prefix,
                                 struct digest *ret_image)
{
    static const char hint[] = "`tccpctl image list` shows your images there";
    OWN(object_list) struct object_list images = {0};
    const enum exit_code exit_code = images_list(store, &images);
    struct digest image;
    size_t count = 0;

    for (size_t i = 0; i < images.count; i++) {
        if (view_begins_with(view_string(images.entries[i].name), prefix) &&
            entry_is_image(&images.entries[i], &image)) {
            *ret_image = image;
            count++;
        }
    }
    if (exit_code != EXIT_DONE || count == 1) {
        return exit_code;
    }
    return count == 0 ? client_fail(store->client, EXIT_NOT_FOUND, hint,
                                    "the store has no image %s", prefix)
                      : client_fail(store->client, EXIT_USAGE, hint, "%zu images begin with %s",
                                    count, prefix);
}

static enum exit_code users_name(struct client_session *session, const char *location,
                                 struct name_list *ret_names)
{
    OWN(image_users) struct image_users users = {0};

    *ret_names = (struct name_list){""};
    session_restart_timeout(session);
    CLIENT_TRY(image_users_find(session, &users));
    for (size_t i = 0; i < users.count; i++) {
        if (image_user_needs(&users.items[i], location)) {
            name_list_add(ret_names, users.items[i].title);
        }
    }
    return EXIT_DONE;
}

static enum exit_code unused_check(struct client_session *session, const char *location)
{
    struct name_list names;

    CLIENT_TRY(users_name(session, location, &names));
    return !names.text[0] ? EXIT_DONE
                          : client_fail(session_context(session), EXIT_FAILED,
                                        "a disk holds only what differs from its image, so the "
                                        "image has to stay until those are deleted",
                                        "cannot remove the image: it is needed by %s", names.text);
}

static enum exit_code late_users_check(struct client_session *session, const char *location)
{
    struct name_list names;

    CLIENT_TRY(users_name(session, location, &names));
    return !names.text[0]
               ? EXIT_DONE
               : client_fail(
                     session_context(session), EXIT_FAILED,
                     "put it back with `tccpctl image push DIR`, from the directory of that launch",
                     "the image was removed, but a launch has used it meanwhile: it is needed by "
                     "%s",
                     names.text);
}

/* Stays true unless the store has a manifest that shows otherwise. */
static bool may_have_data_disks(struct store_client *store, const struct digest *image)
{
    OWN(bytes) struct bytes document = {0};
    struct image_manifest manifest;
    struct refusal refusal;

    return store_client_load(store, image_store_image_path(&store->customer, image).text,
                             IMAGE_MANIFEST_FILE, image, IMAGE_MANIFEST_SIZE_MAX, &document,
                             &refusal) != STATUS_OK ||
           image_manifest_parse(bytes_view(&document), &manifest, &refusal) != STATUS_OK ||
           manifest.second_disk_count > 0;
}

static enum exit_code others_check(struct store_client *store, const struct image_removal *removal)
{
    const Tccp__ImageStore *counts;
    Tccp__ImageStoreGet request = TCCP__IMAGE_STORE_GET__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    request.image = protobuf_data(digest_view(&removal->image));
    CLIENT_TRY(session_ask_if_known(store->session, "find out whether the image is in use",
                                    ADMIN_REQUEST(image_store_get, &request), &response));
    if (!response) {
        return EXIT_DONE;
    }
    counts = response->image_store;
    if (counts->ceded_vm_count > 0) {
        return client_fail(store->client, EXIT_FAILED,
                           "the image has to stay until their administrators have deleted them; "
                           "`tccpctl vm copy` gives them a VM with an image of its own",
                           "cannot remove the image: it is needed by VMs that you have launched "
                           "and no longer administer (%u)",
                           counts->ceded_vm_count);
    }
    if (!removal->is_forced && counts->foreign_vm_count > 0) {
        return client_fail(store->client, EXIT_FAILED,
                           "`tccpctl vm copy` gives their owners a VM with an image of its own; "
                           "--force removes the image, and breaks their disks",
                           "cannot remove the image: it is needed by other customers' VMs (%u)",
                           counts->foreign_vm_count);
    }
    if (!removal->is_forced && counts->ceded_disk_count > 0 &&
        may_have_data_disks(store, &removal->image)) {
        return client_fail(store->client, EXIT_FAILED,
                           "pass --force if none of them was imported from this backup",
                           "cannot remove the image: it may be needed by imported data disks that "
                           "you no longer administer (%u)",
                           counts->ceded_disk_count);
    }
    return EXIT_DONE;
}

/* After a recovery, only the nodes know of the disks that the coordinator has forgotten. */
static enum exit_code absent_nodes_check(struct client_session *session)
{
    OWN(disk_copies) struct disk_copies forgotten = {0};

    CLIENT_TRY(disk_copies_list_forgotten(session, &forgotten));
    return !forgotten.is_incomplete
               ? EXIT_DONE
               : client_fail(session_context(session), EXIT_FAILED,
                             "repeat the command when the node is back, or pass --force if you "
                             "keep the image's directory",
                             "cannot remove the image: a node that has not listed its disks since "
                             "a recovery may have one that needs it");
}

/* A rescue needs the image too, and the coordinator has no record of the disks that it reads. */
static enum exit_code copies_check(struct client_session *session, struct image_removal *removal)
{
    OWN(disk_copies) struct disk_copies copies = {0};

    session_restart_timeout(session);
    CLIENT_TRY(disk_copies_list_if_known(session, &copies));
    removal->deleted_disks = (struct name_list){""};
    for (size_t i = 0; i < copies.count; i++) {
        const struct known_copy *copy = &copies.items[i];

        if (!digest_equal(&copy->stored.image, &removal->image)) {
            continue;
        }
        if (strcmp(copy->status, "forgotten") == 0 || copy->stored.area == COPY_AREA_SET_ASIDE) {
            return client_fail(session_context(session), EXIT_FAILED,
                               "rescue that copy if you need it, and then remove it with `tccpctl "
                               "vm disk discard`",
                               "cannot remove the image: it is needed by %s",
                               known_copy_title(copy).text);
        }
        if (strcmp(copy->status, "current") != 0) {
            name_list_add(&removal->deleted_disks,
                          *copy->stored.disk_name ? copy->stored.disk_name : copy->stored.vm_name);
        }
    }
    return EXIT_DONE;
}

static enum status blob_remove(struct store_client *store, const struct object_path *directory,
                               const struct image_blob *blob, struct refusal *ret_refusal)
{
    char path[sizeof *directory + OBJECT_NAME_SIZE];

    (void)snprintf(path, sizeof path, "%s/%s", directory->text, hex_digest(&blob->digest).text);
    return blob->size > 0 ? objects_remove(store->objects, path, ret_refusal) : STATUS_OK;
}

/* Some servers find an unfinished upload only by its exact name, which the manifest has. */
static enum status files_remove(struct store_client *store, const struct digest *image,
                                struct refusal *ret_refusal)
{
    const struct object_path directory = image_store_image_path(&store->customer, image);
    OWN(bytes) struct bytes document = {0};
    struct image_manifest manifest;
    const enum status status = store_client_load(store, directory.text, IMAGE_MANIFEST_FILE, image,
                                                 IMAGE_MANIFEST_SIZE_MAX, &document, ret_refusal);

    if (status == STATUS_REFUSED || status == STATUS_CLOSED) {
        return status;
    }
    if (status == STATUS_OK &&
        image_manifest_parse(bytes_view(&document), &manifest, ret_refusal) == STATUS_OK) {
        TRY(blob_remove(store, &directory, &manifest.kernel, ret_refusal));
        TRY(blob_remove(store, &directory, &manifest.initrd, ret_refusal));
        TRY(blob_remove(store, &directory, &manifest.disk, ret_refusal));
        for (unsigned i = 0; i < manifest.second_disk_count; i++) {
            TRY(blob_remove(store, &directory, &manifest.second_disks[i].blob, ret_refusal));
        }
    }
    return objects_remove_directory(store->objects, directory.text, ret_refusal);
}

enum exit_code image_remove(struct client_session *session, const char *prefix,
                            struct image_removal *removal)
{
    OWN(store_client) struct store_client store = {0};
    char location[IMAGE_LOCATION_SIZE];
    struct refusal refusal;
    enum status status;

    CLIENT_TRY(store_log_in(session, &store));
    CLIENT_TRY(image_find(&store, prefix, &removal->image));
    image_delivery_location(&store, &removal->image, location);
    CLIENT_TRY(unused_check(session, location));
    CLIENT_TRY(others_check(&store, removal));
    CLIENT_TRY(copies_check(session, removal));
    CLIENT_TRY(removal->is_forced ? EXIT_DONE : absent_nodes_check(session));
    if (removal->deleted_disks.text[0] && removal->spares_deleted_disks) {
        return EXIT_DONE;
    }
    status = files_remove(&store, &removal->image, &refusal);
    CLIENT_TRY(store_client_report(&store, "remove the image", status, &refusal));
    if (removal->deleted_disks.text[0]) {
        client_warn(store.client, "rescue-needs-image",
                    "deleted disks (%s) can now be rescued only with a local copy of the image",
                    removal->deleted_disks.text);
    }
    return late_users_check(session, location);
}

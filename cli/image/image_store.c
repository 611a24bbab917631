/* `image push`, `image list` and `image remove`: a customer's images in the image store. */
#include "cli/commands.h"
#include "cli/common/output.h"
#include "cli/image/image_users.h"

#include "lib/client/base/files.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ID_PREFIX_LENGTH_MIN = 4 };

struct store_command {
    struct client_session *session;
    struct store_client client;
};

static void store_command_free(struct store_command *command)
{
    store_client_free(&command->client);
    if (command->session) {
        client_session_close(command->session);
    }
}
DEFINE_OWN_VALUE(store_command, store_command_free)

static enum exit_code command_begin(const struct cli *cli, struct store_command *command)
{
    const struct store_client *client = &command->client;

    CLI_TRY(cli_session_open(cli, false, &command->session));
    command->client.replaces = option_is_set(cli, "replace");
    CLI_TRY(store_client_open(command->session, &command->client));
    if (!client->objects) {
        return report(cli, EXIT_NOT_FOUND, "the operator can configure one in tcd.conf",
                      "this perimeter has no image store");
    }
    if (!store_client_has_login(client)) {
        return report(cli, EXIT_DENIED, "ask the operator for one",
                      "the key %s has no login to the image store",
                      hex_digest(&client->customer).text);
    }
    return EXIT_DONE;
}

/* --- image push --- */

/* An upload is not hashed on its way, so this is the moment to notice a damaged file. */
static enum exit_code push_check(const struct cli *cli, const struct store_command *command,
                                 const struct image_folder *image)
{
    const bool is_thorough = option_is_set(cli, "replace");
    OWN(public_key) struct public_key *key = NULL;

    if (private_key_public(session_identity(command->session)->key, &key) != STATUS_OK) {
        return report_status(cli, "use the identity's key", STATUS_CRYPTO);
    }
    CLI_TRY(image_folder_check_signature(&cli->client, image,
                                         &session_trust(command->session)->root.id, key));
    CLI_TRY(image_folder_check_blobs(&cli->client, image, is_thorough));
    for (unsigned i = 0; i < image->manifest.second_disk_count; i++) {
        CLI_TRY(
            image_folder_check_disk(&cli->client, image, &image->manifest.second_disks[i], false));
    }
    return EXIT_DONE;
}

static enum exit_code image_push(struct cli *cli)
{
    static const struct column columns[] = {
        {"IMAGE", "image", 0},
        {"LOCATION", "location", 0},
        {"UPLOADED", "uploaded_size", COLUMN_BYTES},
        {NULL, NULL, 0},
    };
    OWN(image_folder) struct image_folder image = {.path = ""};
    OWN(store_command) struct store_command command = {0};
    OWN(value) struct value *object = value_object();
    char location[IMAGE_LOCATION_SIZE];
    uint64_t sent_size = 0;

    CLI_TRY(image_folder_load(&cli->client, argument_at(cli, 0), &image));
    CLI_TRY(command_begin(cli, &command));
    CLI_TRY(push_check(cli, &command, &image));
    CLI_TRY(image_delivery_upload(&command.client, &image, NULL, &sent_size));
    image_delivery_location(&command.client, &image.image, location);
    value_set_hex(object, "image", digest_view(&image.image));
    value_set_string(object, "location", location);
    value_set_number(object, "uploaded_size", sent_size);
    return output_object(cli, object, columns);
}

/* --- image list --- */

static bool entry_is_image(const struct object_entry *entry, struct digest *ret_image)
{
    return entry->is_directory &&
           hex_decode(entry->name, ret_image->bytes, sizeof ret_image->bytes) == STATUS_OK &&
           strcmp(entry->name, hex_digest(ret_image).text) == 0;
}

static enum exit_code images_list(struct store_client *client, struct object_list *list)
{
    struct refusal refusal;

    return store_client_report(
        client, "list the images",
        objects_list(client->objects, hex_digest(&client->customer).text, list, &refusal),
        &refusal);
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

static enum exit_code row_add(struct store_client *client, const struct digest *image,
                              const struct value *users, struct value *rows)
{
    const struct object_path directory = image_store_image_path(&client->customer, image);
    OWN(object_list) struct object_list files = {0};
    char location[IMAGE_LOCATION_SIZE];
    struct refusal refusal;
    OWN(bytes) struct bytes manifest = {0};
    enum status status = objects_list(client->objects, directory.text, &files, &refusal);
    uint64_t size = 0;
    struct value *row;

    if (status != STATUS_OK || files.count == 0) {
        return store_client_report(client, "list the images", status, &refusal);
    }
    status = store_client_load(client, directory.text, IMAGE_MANIFEST_FILE, image,
                               IMAGE_MANIFEST_SIZE_MAX, &manifest, &refusal);
    if (status != STATUS_NOT_FOUND && status != STATUS_UNTRUSTED && status != STATUS_TOO_LARGE) {
        CLI_TRY(store_client_report(client, "list the images", status, &refusal));
    }
    for (size_t i = 0; i < files.count; i++) {
        size += files.entries[i].size;
    }
    image_delivery_location(client, image, location);
    row = value_object();
    value_set_hex(row, "image", digest_view(image));
    value_set_number(row, "size", size);
    value_set_bool(row, "complete",
                   status == STATUS_OK && is_complete(bytes_view(&manifest), &files));
    value_set(row, "used_by", image_users_at(users, location));
    value_set_string(row, "location", location);
    value_add(rows, row);
    return EXIT_DONE;
}

static enum exit_code image_list(struct cli *cli)
{
    static const struct column columns[] = {
        {"IMAGE", "image", 0},
        {"SIZE", "size", COLUMN_BYTES},
        {"COMPLETE", "complete", 0},
        {"USED BY", "used_by", 0},
        {"LOCATION", "location", COLUMN_WIDE},
        {NULL, NULL, 0},
    };
    OWN(store_command) struct store_command command = {0};
    OWN(value) struct value *users = value_list(), *rows = value_list();
    OWN(object_list) struct object_list images = {0};
    struct digest image;

    CLI_TRY(command_begin(cli, &command));
    CLI_TRY(image_users_find(cli, command.session, users));
    CLI_TRY(images_list(&command.client, &images));
    for (size_t i = 0; i < images.count; i++) {
        if (entry_is_image(&images.entries[i], &image)) {
            CLI_TRY(row_add(&command.client, &image, users, rows));
        }
    }
    return output_list(cli, rows, columns);
}

/* --- image remove --- */

/* The beginning of the id that the argument stands for. */
static enum exit_code prefix_read(const struct cli *cli, struct hex_digest *ret_prefix)
{
    const char *word = argument_at(cli, 0);
    const size_t length = strlen(word);
    OWN(image_folder) struct image_folder folder = {.path = ""};
    enum exit_code exit_code;

    if (!file_exists(word) && length >= ID_PREFIX_LENGTH_MIN && length < sizeof ret_prefix->text &&
        strspn(word, "0123456789abcdef") == length) {
        (void)snprintf(ret_prefix->text, sizeof ret_prefix->text, "%s", word);
        return EXIT_DONE;
    }
    if (!file_exists(word)) {
        return report(cli, EXIT_NOT_FOUND, "`tccpctl image list` shows the ids of your images",
                      "%s is neither a directory nor the id of an image", word);
    }
    exit_code = image_folder_load(&cli->client, word, &folder);
    *ret_prefix = hex_digest(&folder.image);
    return exit_code;
}

static enum exit_code image_find(struct store_client *client, const char *prefix,
                                 struct digest *ret_image)
{
    static const char hint[] = "`tccpctl image list` shows your images there";
    OWN(object_list) struct object_list images = {0};
    const enum exit_code exit_code = images_list(client, &images);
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
    return count == 0 ? client_fail(client->client, EXIT_NOT_FOUND, hint,
                                    "the store has no image %s", prefix)
                      : client_fail(client->client, EXIT_USAGE, hint, "%zu images begin with %s",
                                    count, prefix);
}

static enum exit_code unused_check(const struct cli *cli, struct store_command *command,
                                   const struct digest *image)
{
    OWN(value) struct value *users = value_list(), *names = NULL;
    char location[IMAGE_LOCATION_SIZE], *text;
    enum exit_code exit_code;

    session_restart_timeout(command->session);
    exit_code = image_users_find(cli, command->session, users);
    image_delivery_location(&command->client, image, location);
    names = image_users_at(users, location);
    if (exit_code != EXIT_DONE || value_count(names) == 0) {
        return exit_code;
    }
    text = value_text(names);
    exit_code = report(cli, EXIT_FAILED,
                       "a disk holds only what differs from its image, so the image has to stay "
                       "until those are deleted",
                       "cannot remove the image: it is needed by %s", text);
    free(text);
    return exit_code;
}

static enum exit_code image_remove(struct cli *cli)
{
    static const struct column columns[] = {{"REMOVED", "image", 0}, {NULL, NULL, 0}};
    OWN(store_command) struct store_command command = {0};
    OWN(value) struct value *object = value_object();
    struct store_client *client = &command.client;
    struct hex_digest prefix;
    struct refusal refusal;
    struct object_path directory;
    struct digest image;
    enum status status;

    CLI_TRY(prefix_read(cli, &prefix));
    CLI_TRY(command_begin(cli, &command));
    CLI_TRY(image_find(client, prefix.text, &image));
    CLI_TRY(unused_check(cli, &command, &image));
    directory = image_store_image_path(&client->customer, &image);
    status = objects_remove_directory(client->objects, directory.text, &refusal);
    CLI_TRY(store_client_report(client, "remove the image", status, &refusal));
    value_set_hex(object, "image", digest_view(&image));
    return output_object(cli, object, columns);
}

/* --- the commands --- */

OPTIONS(image_push_options) = {
    {"replace", 0, NULL, "verify the files, and upload even those that the store has"},
    OPTIONS_END,
};

const struct cli_command image_store_commands[] = {
    {"image", "push", "DIR", 1, 1, "upload a sealed image to the image store",
     "The command uploads the manifest and the files that the store lacks. It never uploads "
     "the key or a launch record. If it is interrupted, run it again.\n"
     "`vm launch` and `vm import` upload the image automatically.",
     image_push_options, image_push},
    {"image", "list", "", 0, 0, "list your images in the image store",
     "USED BY names the VMs and data disks that need an image. COMPLETE is based on the sizes "
     "of the files, not on their contents.",
     NULL, image_list},
    {"image", "remove", "DIR|ID", 1, 1, "remove an image from the image store",
     "The command refuses while one of your VMs or data disks needs the image, even if the VM "
     "is stopped. You can shorten ID to four digits. The local directory DIR is not changed.",
     NULL, image_remove},
    {0},
};

/* `image push`, `image list` and `image remove`: a customer's images in the image store. */
#include "cli/common/connect.h"
#include "cli/common/output.h"

#include "lib/client/base/files.h"
#include "lib/client/store/image_catalog.h"

#include <stdio.h>
#include <string.h>

enum { ID_PREFIX_LENGTH_MIN = 4 };

static enum exit_code push_command(struct cli *cli)
{
    static const struct column columns[] = {
        {"IMAGE", "image", 0},
        {"LOCATION", "location", 0},
        {"UPLOADED", "uploaded_size", COLUMN_BYTES},
        {NULL, NULL, 0},
    };
    OWN(image_folder) struct image_folder image = {.path = ""};
    OWN(client_session) struct client_session *session = NULL;
    OWN(value) struct value *object = value_object();
    struct pushed_image pushed;

    CLI_TRY(image_folder_load(&cli->client, argument_at(cli, 0), &image));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(image_push(session, &image, option_is_set(cli, "replace"), &pushed));
    value_set_hex(object, "image", digest_view(&image.image));
    value_set_string(object, "location", pushed.location);
    value_set_number(object, "uploaded_size", pushed.uploaded_size);
    return output_object(cli, object, columns);
}

static struct value *rescues_of(const struct stored_image *image, const struct disk_copies *copies)
{
    struct value *names = value_list();

    for (size_t i = 0; i < copies->count; i++) {
        const struct stored_copy *copy = &copies->items[i].stored;

        if (digest_equal(&copy->image, &image->image) &&
            strcmp(copies->items[i].status, "current") != 0) {
            value_add(names, value_string(*copy->disk_name ? copy->disk_name : copy->vm_name));
        }
    }
    return names;
}

static struct value *row_of(const struct stored_image *image, const struct image_catalog *catalog)
{
    const struct image_users *users = &catalog->users;
    struct value *row = value_object(), *used_by = value_list();

    for (size_t i = 0; i < users->count; i++) {
        if (image_user_needs(&users->items[i], image->location)) {
            value_add(used_by, value_string(users->items[i].title));
        }
    }
    value_set_hex(row, "image", digest_view(&image->image));
    value_set_number(row, "size", image->size);
    value_set_bool(row, "complete", image->is_complete);
    value_set(row, "used_by", used_by);
    value_set(row, "needed_to_rescue", rescues_of(image, &catalog->copies));
    value_set_string(row, "location", image->location);
    return row;
}

static enum exit_code list_command(struct cli *cli)
{
    static const struct column columns[] = {
        {"IMAGE", "image", 0},
        {"SIZE", "size", COLUMN_BYTES},
        {"COMPLETE", "complete", 0},
        {"USED BY", "used_by", 0},
        {"NEEDED TO RESCUE", "needed_to_rescue", 0},
        {"LOCATION", "location", COLUMN_WIDE},
        {NULL, NULL, 0},
    };
    OWN(client_session) struct client_session *session = NULL;
    OWN(value) struct value *rows = value_list();
    OWN(image_catalog) struct image_catalog catalog = {0};

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(image_list(session, &catalog));
    for (size_t i = 0; i < catalog.count; i++) {
        value_add(rows, row_of(&catalog.items[i], &catalog));
    }
    return output_list(cli, rows, columns);
}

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

static enum exit_code remove_command(struct cli *cli)
{
    static const struct column columns[] = {{"REMOVED", "image", 0}, {NULL, NULL, 0}};
    OWN(client_session) struct client_session *session = NULL;
    OWN(value) struct value *object = value_object();
    struct hex_digest prefix;
    struct image_removal removal = {.spares_deleted_disks = can_ask(cli),
                                    .is_forced = option_is_set(cli, "force")};

    CLI_TRY(prefix_read(cli, &prefix));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(image_remove(session, prefix.text, &removal));
    if (TAKE(removal.spares_deleted_disks) && removal.deleted_disks.text[0]) {
        CLI_TRY(confirm(cli, "A rescue of deleted disks (%s) needs this image. Remove it",
                        removal.deleted_disks.text));
        session_begin_anew(session);
        CLI_TRY(image_remove(session, prefix.text, &removal));
    }
    value_set_hex(object, "image", digest_view(&removal.image));
    return output_object(cli, object, columns);
}

OPTIONS(image_push_options) = {
    {"replace", 0, NULL, "verify the files, and upload even those that the store has"},
    OPTIONS_END,
};

OPTIONS(image_remove_options) = {
    {"force", 0, NULL, "remove it even if another customer or an absent node may need it"},
    OPTIONS_END,
};

const struct cli_command image_store_commands[] = {
    {"image", "push", "DIR", 1, 1, "upload a sealed image to the image store",
     "The command uploads the manifest and the files that the store lacks. It never uploads "
     "the key or a launch record. If it is interrupted, run it again.\n"
     "`vm launch` and `vm import` upload the image automatically.",
     image_push_options, push_command},
    {"image", "list", "", 0, 0, "list your images in the image store",
     "USED BY names the VMs and data disks that need an image, and NEEDED TO RESCUE the deleted or "
     "forgotten disks that do. COMPLETE is based on the sizes of the files, not on their contents.",
     NULL, list_command},
    {"image", "remove", "DIR|ID", 1, 1, "remove an image from the image store",
     "The command refuses while one of your VMs or data disks needs the image, even if the VM "
     "is stopped or a recovery has forgotten it. If only the rescue of a deleted disk needs it, "
     "the command asks at a terminal, and otherwise warns. You can shorten ID to four digits. The "
     "local directory DIR is not changed.\n"
     "Without --force, it also refuses if another customer's VM reads the image, if it is a backup "
     "with data disks and you have left an imported data disk to others, or if a node has been "
     "away since a recovery.",
     image_remove_options, remove_command},
    {0},
};

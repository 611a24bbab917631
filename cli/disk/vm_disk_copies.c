/* `vm disk copies` and `vm disk discard`: the directories of disks that nodes store. */
#include "cli/common/connect.h"
#include "cli/common/output.h"
#include "cli/disk/disk_commands.h"

#include "lib/client/vm/disk_copies.h"
#include "lib/protocol/disk/disk_retention.h"

static const struct column columns[] = {
    {"COPY", "copy", 0},
    {"VM", "name", 0},
    {"DISK", "disk", 0},
    {"STATUS", "status", 0},
    {"WRITES", "sequence", 0},
    {"FILE SIZE", "file_size", COLUMN_WIDE | COLUMN_BYTES},
    {"CHANGED", "changed_at", 0},
    {"PLACE", "place", 0},
    {"NODE", "node", 0},
    {"STORAGE", "storage", COLUMN_WIDE},
    {"CUSTOMER", "customer_name", COLUMN_WIDE},
    {"WRITER", "writer", COLUMN_WIDE},
    {"DISK ID", "disk_id", COLUMN_WIDE},
    {NULL, NULL, 0},
};

static void text_set(struct value *object, const char *key, const char *text)
{
    value_set_string(object, key, *text ? text : NULL);
}

static void id_set(struct value *object, const char *key, const struct digest *id)
{
    value_set(object, key, digest_is_zero(id) ? value_null() : value_hex(digest_view(id)));
}

static struct value *copy_value(const struct cli *cli, const struct known_copy *copy)
{
    const struct stored_copy *stored = &copy->stored;
    struct value *object = value_object();

    id_set(object, "copy", &stored->id);
    if (cli->format == FORMAT_TABLE) {
        text_set(object, "copy", hex_short(digest_view(&stored->id)).text);
    }
    text_set(object, "status", copy->status);
    text_set(object, "name", stored->vm_name);
    id_set(object, "vm", &stored->vm);
    text_set(object, "disk", stored->disk_name);
    id_set(object, "disk_id", &stored->disk);
    value_set_number(object, "writer", stored->writer);
    value_set_number(object, "sequence", stored->sequence);
    value_set_number(object, "file_size", stored->file_size);
    value_set_time(object, "changed_at", stored->changed_at_s);
    text_set(object, "place", copy->is_shared ? "shared" : "local");
    text_set(object, "node", copy->node);
    text_set(object, "storage", copy->storage);
    id_set(object, "customer", &stored->customer);
    text_set(object, "customer_name", copy->customer_name);
    return object;
}

enum exit_code vm_disk_copies(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(disk_copies) struct disk_copies copies = {0};
    OWN(value) struct value *list = value_list();
    const char *word = argument_at(cli, 0);

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(disk_copies_list(session, &copies));
    for (size_t i = 0; i < copies.count; i++) {
        if (!word || known_copy_matches(&copies.items[i], word)) {
            value_add(list, copy_value(cli, &copies.items[i]));
        }
    }
    return output_list(cli, list, columns);
}

enum exit_code vm_disk_discard(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(disk_copies) struct disk_copies copies = {0};
    OWN(value) struct value *object = NULL;
    const struct known_copy *copy = NULL;
    const char *word = argument_at(cli, 0);

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(disk_copies_list(session, &copies));
    for (size_t i = 0; i < copies.count; i++) {
        if (!known_copy_has_id(&copies.items[i], word)) {
            continue;
        }
        if (copy) {
            return report_usage(cli, "the ids of several copies begin with %s", word);
        }
        copy = &copies.items[i];
    }
    if (!copy) {
        return client_fail(&cli->client, EXIT_NOT_FOUND,
                           "`tccpctl vm disk copies` shows the ids, which change when a copy is "
                           "written or discarded",
                           "no copy has the id %s", word);
    }
    CLI_TRY(
        confirm(cli, "Discard %s, with any snapshots that it has", known_copy_title(copy).text));
    session_begin_anew(session);
    CLI_TRY(known_copy_discard(session, copy));
    note(cli, "discarded: the files are erased in %d days, or sooner if space runs short",
         DISK_KEPT_DAYS);
    object = copy_value(cli, copy);
    return output_object(cli, object, columns);
}

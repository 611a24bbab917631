/* `vm disk list`: the disks of one VM, or all second disks. */
#include "cli/common/output.h"
#include "cli/common/vm_command.h"
#include "cli/disk/disk_commands.h"

#include "lib/base/protobuf.h"
#include "lib/client/disk/data_disk.h"
#include "lib/client/vm/vm_disk_text.h"
#include "lib/protocol/disk/disk_message.h"

/* Keys `prefix`writer and so on; null where there is no such state. */
static void state_set(struct value *object, const char *prefix, const Tccp__DiskState *message)
{
    static const char *const names[] = {"writer", "sequence", "chain", "closed"};
    struct disk_state state = {0};
    const bool is_there = disk_state_of_message(message, &state);
    struct value *const values[] = {
        is_there ? value_number(state.writer) : value_null(),
        is_there ? value_number(state.sequence) : value_null(),
        is_there ? value_hex(digest_view(&state.chain)) : value_null(),
        is_there ? value_bool(state.closed) : value_null(),
    };

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        value_set(object, phrase_of("%s%s", prefix, names[i]).text, values[i]);
    }
}

static struct value *size_value(uint64_t size)
{
    return size ? value_number(size) : value_null();
}

static struct value *text_value(const char *text)
{
    return *text ? value_string(text) : value_null();
}

static struct value *id_value(ProtobufCBinaryData id)
{
    return id.len ? value_hex(protobuf_view(id)) : value_null();
}

static struct value *disk_value(const struct listed_disk *disk)
{
    const Tccp__LastingDisk *status = disk->status;
    const bool is_first = disk->vm && !*disk->name, is_described = !is_first || disk->vm->disk;
    struct value *object = value_object();
    struct phrase remark;

    value_set(object, "name", text_value(disk->vm ? disk->vm->name : status->vm_name));
    value_set(object, "disk", text_value(disk->name));
    value_set(object, "disk_id", id_value(is_first ? disk->vm->vm : status->id));
    value_set(object, "customer_name",
              text_value(disk->vm ? disk->vm->customer_name : status->customer_name));
    value_set(object, "size", size_value(disk->size));
    value_set(object, "guest_size", size_value(status->guest_size));
    value_set_bool(object, "lasts", !is_first || disk->vm->disk_lasts);
    value_set_bool(object, "from_backup", status->has_origin);
    value_set_string(object, "place", !is_described ? NULL : status->shared ? "shared" : "local");
    value_set(object, "storage", text_value(status->storage));
    value_set(object, "node", text_value(status->node));
    state_set(object, "", status->state);
    state_set(object, "found_", status->found);
    value_set_number(object, "snapshot_count", status->n_snapshots);
    value_set(object, "restore", text_value(status->restore));
    value_set(object, "condition", text_value(disk->condition));
    value_set_string(object, "detail", disk_remark(disk, &remark) ? remark.text : NULL);
    return object;
}

/* clang-format off */
#define DISK_COLUMNS \
    {"PLACE", "place", 0}, \
    {"WRITES", "sequence", 0}, \
    {"CLOSED", "closed", COLUMN_WIDE}, \
    {"FOUND", "found_sequence", 0}, \
    {"SNAPSHOTS", "snapshot_count", 0}, \
    {"DETAIL", "detail", 0}, \
    {"GUEST SEES", "guest_size", COLUMN_WIDE | COLUMN_BYTES}, \
    {"FROM BACKUP", "from_backup", COLUMN_WIDE}, \
    {"STORAGE", "storage", COLUMN_WIDE}, \
    {"NODE", "node", COLUMN_WIDE}, \
    {"WRITER", "writer", COLUMN_WIDE}, \
    {"CHAIN", "chain", COLUMN_WIDE}, \
    {"ID", "disk_id", COLUMN_WIDE}
/* clang-format on */

static enum exit_code list_of_vm(const struct cli *cli)
{
    static const struct column columns[] = {
        {"NAME", "name", 0},        {"DISK", "disk", 0}, {"SIZE", "size", COLUMN_BYTES},
        {"PERSISTENT", "lasts", 0}, DISK_COLUMNS,        {NULL, NULL, 0},
    };
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *list = value_list();
    const Tccp__VmStatus *vm;

    CLI_TRY(vm_look_up_once(cli, &response, &vm));
    if (!vm->disk_lasts) {
        note(cli, "%s has no persistent disk: each start begins from its image", vm->name);
    }
    for (size_t i = 0; i < listed_disk_count(vm); i++) {
        const struct listed_disk disk = listed_disk_at(vm, i);

        value_add(list, disk_value(&disk));
    }
    return output_list(cli, list, columns);
}

struct disk_table {
    const struct cli *cli;
    struct value *rows;
};

static void row_add(void *argument, const struct name_scope *scope, const Tccp__LastingDisk *status)
{
    const struct disk_table *table = argument;
    const struct listed_disk disk = listed_disk_alone(status);
    struct value *row = disk_value(&disk);

    name_scope_mark(table->cli, scope, status->name, disk_listed_owner(status), row, "disk");
    value_add(table->rows, row);
}

static enum exit_code list_of_all(const struct cli *cli)
{
    static const struct column columns[] = {
        {"DISK", "disk", 0},
        {"VM", "name", 0},
        {"SIZE", "size", COLUMN_BYTES},
        DISK_COLUMNS,
        {"CUSTOMER", "customer_name", COLUMN_WIDE},
        {NULL, NULL, 0},
    };
    OWN(client_session) struct client_session *session = NULL;
    OWN(value) struct value *list = value_list();

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_disk_list(session, option_is_set(cli, "all"), row_add,
                             &(struct disk_table){cli, list}));
    if (value_count(list) == 0) {
        note(cli, "there are no data disks; `tccpctl vm disk list VM` shows a VM's boot disk");
    }
    return output_list(cli, list, columns);
}

enum exit_code vm_disk_list(struct cli *cli)
{
    return argument_at(cli, 0) ? list_of_vm(cli) : list_of_all(cli);
}

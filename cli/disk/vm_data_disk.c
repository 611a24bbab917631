/* `vm disk add`, `attach`, `detach` and `remove`. */
#include "cli/common/output.h"
#include "cli/common/vm_command.h"
#include "cli/disk/disk_commands.h"
#include "cli/disk/disk_deletion.h"
#include "cli/disk/disk_options.h"

#include "lib/client/base/size_text.h"
#include "lib/client/disk/data_disk.h"
#include "lib/client/disk/snapshot.h"
#include "lib/protocol/disk/second_disk_order.h"

#include <stdio.h>

/* --- add and attach --- */

static enum exit_code attachment_show(const struct cli *cli, const struct attach_result *attachment)
{
    static const struct column columns[] = {
        {"DISK", "disk", 0},
        {"SIZE", "size", COLUMN_BYTES},
        {"VM", "name", 0},
        {"DEVICE", "device", 0},
        {"ID", "disk_id", COLUMN_WIDE},
        {"AUDIT LEAF", "audit_leaf", COLUMN_WIDE},
        {"REVISION", "revision", COLUMN_WIDE},
        {NULL, NULL, 0},
    };
    OWN(value) struct value *object = value_object();
    const Tccp__AdminResponse *response = attachment->change.response;
    char device[sizeof "/dev/disk/by-id/virtio-" + SECOND_DISK_NAME_LENGTH_MAX];

    (void)snprintf(device, sizeof device, "/dev/disk/by-id/virtio-%s", attachment->name);
    value_set_string(object, "disk", attachment->name);
    value_set_hex(object, "disk_id", digest_view(&attachment->id));
    value_set_number(object, "size", attachment->size);
    value_set_string(object, "name", attachment->change.vm->name);
    value_set_string(object, "device", device);
    if (response) {
        value_set_number(object, "audit_leaf", response->done->leaf_index);
        value_set_number(object, "revision", response->done->revision);
    }
    value_set_bool(object, "changed", true);
    if (!response) {
        note(cli, "%s had the disk already, and only its owners were changed",
             attachment->change.vm->name);
    } else if (attachment->vm_has_ended) {
        note(cli, "%s gets the disk at its next start", attachment->change.vm->name);
    } else if (!attachment->guest_has_it) {
        note(cli, "the node is attaching the disk to the guest: `tccpctl vm disk list` "
                  "shows the progress");
    }
    return output_object(cli, object, columns);
}

enum exit_code vm_disk_add(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(attach_result) struct attach_result attachment = {0};
    const struct vm_target target = vm_target_of(cli);
    uint64_t size;

    CLI_TRY(disk_name_check(&cli->client, "DISK", argument_at(cli, 1)));
    CLI_TRY(disk_size_read(cli, "SIZE", argument_at(cli, 2), &size));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_disk_add(session, &target, argument_at(cli, 1), size, &attachment));
    return attachment_show(cli, &attachment);
}

enum exit_code vm_disk_attach(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(attach_result) struct attach_result attachment = {0};
    const struct vm_target target = vm_target_of(cli);

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_disk_attach(
        session, &target, argument_at(cli, 1),
        (struct attach_options){.accepts_rollback = option_is_set(cli, "accept-rollback")},
        &attachment));
    attach_result_warn(&cli->client, &target, &attachment);
    return attachment.change.response || attachment.has_new_owners
               ? attachment_show(cli, &attachment)
               : unchanged_show(cli, "%s has the disk %s", attachment.change.vm->name,
                                attachment.name);
}

/* --- detach --- */

enum { DETACH_GRACE_DEFAULT_S = 30 };

enum exit_code vm_disk_detach(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};
    const struct vm_target target = vm_target_of(cli);
    const char *name = argument_at(cli, 1);
    uint64_t grace_s = DETACH_GRACE_DEFAULT_S;

    CLI_TRY(option_duration(cli, "grace", DETACH_GRACE_MAX_MS / 1000, &grace_s));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_disk_detach(session, &target, name, grace_s * 1000, &result));
    if (!result.response) {
        return unchanged_show(cli, "%s has no such disk", result.vm->name);
    }
    note(cli,
         "%s keeps its contents, and counts against the quota until it is removed: `tccpctl vm "
         "disk attach VM %s` attaches it to a VM",
         name, scoped_name_of(&cli->client, name).text);
    return done_show(cli, result.response->done);
}

/* --- remove --- */

static enum exit_code remove_confirm(const struct cli *cli, const Tccp__LastingDisk *disk)
{
    disk_deletion_announce(cli, disk);
    return confirm(
        cli, "Remove the disk %s of %s? It is deleted with all its contents%s%s. Continue",
        disk->name, size_show(disk->size).text,
        disk->n_snapshots ? ", and with its snapshots: " : "", snapshot_names_of(disk).text);
}

enum exit_code vm_disk_remove(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *disks = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__LastingDisk *disk;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(disk_look_up_detached(session, argument_at(cli, 0), &disks, &disk));
    client_session_close(TAKE(session)); /* The question may outlast a connection. */
    CLI_TRY(remove_confirm(cli, disk));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_disk_remove(session, disk, option_is_set(cli, "erase-now"), &response));
    if (disk_deletion_keeps(cli, disk)) {
        disk_deletion_note_kept(cli, disk->id);
    } else {
        note(cli,
             "%s is erased as soon as a node reaches its files; until then, `tccpctl vm disk list "
             "--all` lists it",
             disk->name);
    }
    return done_show(cli, response->done);
}

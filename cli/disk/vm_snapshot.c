/* `vm snapshot`. */
#include "cli/common/output.h"
#include "cli/common/result.h"
#include "cli/common/vm_command.h"

#include "lib/base/time_text.h"
#include "lib/client/disk/snapshot_restore.h"
#include "lib/client/vm/vm_disk_text.h"
#include "lib/client/vm/vm_tpm.h"

static enum exit_code request_read(const struct cli *cli, struct snapshot_request *ret_request)
{
    *ret_request =
        (struct snapshot_request){argument_at(cli, 0), argument_at(cli, 1),
                                  option_value(cli, "disk"), option_is_set(cli, "all-disks")};
    return typed_check(cli, "SNAPSHOT", TYPED_NAME, ret_request->name);
}

/* --- list --- */

static const struct column columns[] = {
    {"NAME", "name", 0},
    {"DISK", "disk", 0},
    {"STATE", "state", 0},
    {"CREATED", "created_at", 0},
    {"SIZE", "size", COLUMN_BYTES},
    {"WRITES", "sequence", 0},
    {"DETAIL", "detail", 0},
    {"NUMBER", "number", COLUMN_WIDE},
    {NULL, NULL, 0},
};

static struct value *detail_value(const struct listed_disk *disk,
                                  const Tccp__SnapshotStatus *snapshot)
{
    if (snapshot_is_in(snapshot, WIRE_SNAPSHOT_TAKING) && disk->copy_size) {
        return value_string(disk_copying_show(disk->copied_size, disk->copy_size).text);
    }
    if (strcmp(snapshot->name, disk->status->restore) == 0) {
        return value_string("the disk is restored from it when the VM starts");
    }
    return *snapshot->detail ? value_string(snapshot->detail) : value_null();
}

static struct value *snapshot_value(const Tccp__SnapshotStatus *snapshot, struct value *detail)
{
    struct value *object = value_object();

    value_set_string(object, "name", snapshot->name);
    value_set_string(object, "state", snapshot->state);
    value_set_time(object, "created_at", snapshot->created_at_s);
    value_set_number(object, "size", snapshot->size);
    value_set(object, "sequence",
              snapshot_is_in(snapshot, WIRE_SNAPSHOT_READY) ? value_number(snapshot->sequence)
                                                            : value_null());
    value_set(object, "detail", detail);
    value_set_number(object, "number", snapshot->number);
    return object;
}

static void snapshots_add(struct value *list, const struct listed_disk *disk)
{
    for (size_t i = 0; i < disk->status->n_snapshots; i++) {
        const Tccp__SnapshotStatus *snapshot = disk->status->snapshots[i];
        struct value *row = snapshot_value(snapshot, detail_value(disk, snapshot));

        value_set_string(row, "disk", *disk->name ? disk->name : NULL);
        value_add(list, row);
    }
}

static enum exit_code vm_snapshot_list(struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *list = value_list();
    const bool lists_all = option_is_set(cli, "all-disks");
    const Tccp__VmStatus *vm;
    struct listed_disk disk;

    if (lists_all && option_is_set(cli, "disk")) {
        return report_usage(cli, "--disk and --all-disks exclude each other");
    }
    CLI_TRY(vm_look_up_once(cli, &response, &vm));
    disk = listed_disk_at(vm, LISTED_BOOT_DISK);
    if (option_is_set(cli, "disk")) {
        CLI_TRY(vm_disk_named(&cli->client, vm, option_value(cli, "disk"), &disk));
    } else if (!vm->disk_lasts) {
        note(cli, "%s has no persistent disk, and so no snapshots", vm->name);
    } else if (vm->n_second_disks && !lists_all) {
        note(cli, "these are the snapshots of the boot disk; --all-disks adds those of: %s",
             second_disk_names_of(vm).text);
    }
    snapshots_add(list, &disk);
    for (size_t i = LISTED_BOOT_DISK + 1; lists_all && i < listed_disk_count(vm); i++) {
        disk = listed_disk_at(vm, i);
        snapshots_add(list, &disk);
    }
    return output_list(cli, list, columns);
}

/* --- create --- */

static enum exit_code vm_snapshot_create(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};
    OWN(value) struct value *object = NULL;
    struct snapshot_request request;
    Tccp__SnapshotStatus snapshot;

    CLI_TRY(request_read(cli, &request));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_snapshot_create(session, &request, &result, &snapshot));
    object = snapshot_value(&snapshot, value_null());
    if (request.all_disks) {
        value_set(object, "second_disks", second_disks_value(result.vm));
    }
    CLI_TRY(output_object(cli, object, columns));
    result_print(cli, "`tccpctl vm snapshot restore %s %s%s%s` returns to it",
                 vm_argument(cli).text, request.name, request.all_disks ? " --all-disks" : "",
                 request.disk ? phrase_of(" --disk %s", request.disk).text : "");
    return output_end(cli);
}

/* --- delete --- */

static enum exit_code vm_snapshot_delete(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct snapshot_request request;
    struct snapshot_set set;

    CLI_TRY(request_read(cli, &request));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(snapshot_look_up(session, "delete the snapshot", &request, false, &vms, &set));
    client_session_close(TAKE(session)); /* The question may outlast a connection. */
    ASSERT(set.count > 0);
    CLI_TRY(
        confirm(cli,
                "Delete the snapshot %s of %s%s? The disk is unchanged, but can never be "
                "restored from it. Continue",
                set.snapshots[0]->name, set.count > 1 ? "each disk of " : "",
                set.count > 1 ? set.disks[0].vm->name : listed_disk_holder(&set.disks[0]).text));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_snapshot_delete(session, &set, &response));
    return done_show(cli, response->done);
}

/* --- restore --- */

static enum exit_code restore_confirm(const struct cli *cli, const struct snapshot_restore *restore)
{
    const char *name = restore->disk.vm->name;
    const struct client_context telling = question_context(cli);

    client_note(&telling, "All that %s wrote%s%s since %s is lost.", name,
                *restore->disk.name ? " to " : "", restore->disk.name,
                time_show(restore->snapshot->created_at_s).text);
    if (restore->disk.vm->vtpm && !*restore->disk.name) {
        vm_tpm_warn(&telling, VTPM_RESTORED);
    }
    if (!cli->assume_yes) {
        client_note(&telling, "To keep it, first run `tccpctl vm snapshot create %s NAME%s`.",
                    vm_argument(cli).text,
                    restore->set.count > 1 ? " --all-disks"
                                           : listed_disk_option(&restore->disk).text);
    }
    if (restore->set.count > 1) {
        client_note(&telling, "Its data disks are restored too: %s.",
                    second_disk_names_of(restore->disk.vm).text);
    } else if (restore->disk.vm->n_second_disks) {
        client_note(&telling, "Its other disks stay as they are.");
    }
    if (restore->stops) {
        client_note(&telling, "It is stopped by force%s.",
                    restore->starts ? ", and started again" : "");
    }
    return confirm(cli, "Restore %s to %s", listed_disk_title(&restore->disk).text,
                   restore->snapshot->name);
}

static enum exit_code vm_snapshot_restore(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(snapshot_restore) struct snapshot_restore restore = {0};
    struct snapshot_request request;

    CLI_TRY(request_read(cli, &request));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_restore_prepare(session, &request, &restore));
    client_session_close(TAKE(session)); /* The question may outlast a connection. */
    CLI_TRY(restore_confirm(cli, &restore));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_restore_run(session, &restore, !cli->assume_yes));
    note(cli,
         restore.starts ? "%s runs from the snapshot %s"
                        : "%s will be restored to the snapshot %s at its next start",
         restore.starts ? restore.disk.vm->name : listed_disk_holder(&restore.disk).text,
         restore.snapshot->name);
    return done_show(cli, restore.response->done);
}

static enum exit_code vm_snapshot_cancel_restore(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const struct snapshot_request request = {.word = argument_at(cli, 0),
                                             .disk = option_value(cli, "disk"),
                                             .all_disks = option_is_set(cli, "all-disks")};

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_restore_cancel(session, &request, &response));
    note(cli, "%s stays as it was, unless a start has already replaced its files",
         request.all_disks ? "each disk"
         : request.disk    ? "that disk"
                           : "the boot disk");
    return done_show(cli, response->done);
}

/* --- the commands --- */

OPTIONS(vm_snapshots_options) = {
    DISK_OPTION,
    {"all-disks", 0, NULL, "use the boot disk and all attached data disks"},
    OPTIONS_END,
};

const struct cli_command vm_snapshot_commands[] = {
    {"vm", "snapshot create", "NAME|ID SNAPSHOT", 2, 2, "take a snapshot of a VM's disk",
     "A running VM keeps running. Its snapshot is crash-consistent: it holds what a power "
     "failure would leave. With --all-disks, each disk gets a snapshot of this name, and all "
     "are taken at the same instant. Only the VM's owners can take a snapshot.\n"
     "The command waits until the snapshot is ready, for at most --timeout (default: 10m after "
     "the last progress). The node finishes the snapshot even if the command exits.\n"
     "A disk can have up to 16 snapshots, and each counts against your quota with the size of "
     "the disk. A snapshot is stored beside its disk, so it does not protect against the loss "
     "of those files. Use `vm export` for that.\n"
     "Example:\n"
     "  tccpctl vm snapshot create web before-upgrade",
     vm_snapshots_options, vm_snapshot_create},
    {"vm", "snapshot list", "NAME|ID", 1, 1, "list the snapshots of a VM's disk",
     "A snapshot's state is taking, ready or failed. DISK is empty for the boot disk. SIZE is the "
     "size that the disk had when "
     "the snapshot was taken. WRITES has the same meaning as in `vm disk list`.",
     vm_snapshots_options, vm_snapshot_list},
    {"vm", "snapshot restore", "NAME|ID SNAPSHOT", 2, 2, "restore a VM's disk from a snapshot",
     "Everything that was written after the snapshot is lost, unless another snapshot holds "
     "it. The command asks for confirmation, unless you pass --yes. The snapshot is kept. Only "
     "the VM's owners can restore one.\n"
     "A running VM is stopped by force and started again, and the command waits for that. A "
     "stopped VM stays stopped, and its disk is restored at its next start.\n"
     "Example:\n"
     "  tccpctl vm snapshot restore web before-upgrade",
     vm_snapshots_options, vm_snapshot_restore},
    {"vm", "snapshot cancel-restore", "NAME|ID", 1, 1, "cancel a restore before the VM starts",
     "The disk returns to its state before the restore. A start that failed may have overwritten "
     "the disk's files, so after one the snapshot cannot be deleted until the VM has run. Only "
     "the VM's owners can cancel a restore.",
     vm_snapshots_options, vm_snapshot_cancel_restore},
    {"vm", "snapshot delete", "NAME|ID SNAPSHOT", 2, 2, "delete a snapshot, or cancel taking it",
     "The command asks for confirmation, unless you pass --yes. Only the VM's owners can "
     "delete a snapshot.",
     vm_snapshots_options, vm_snapshot_delete},
    {0},
};

/* `vm snapshot`: its verbs, and all of them but `restore`. */
#include "cli/disk/vm_snapshot.h"

#include "cli/commands.h"
#include "cli/common/output.h"
#include "cli/common/vm_command.h"

#include "lib/base/protobuf.h"
#include "lib/client/vm/vm_disk_text.h"
#include "lib/client/vm/vm_hints.h"

#include <stdio.h>

/* --- which one is meant --- */

static enum exit_code name_check(const struct cli *cli)
{
    return typed_check(cli, "SNAPSHOT", TYPED_NAME, argument_at(cli, 1));
}

static enum exit_code disks_choose(const struct cli *cli, const char *what,
                                   const Tccp__VmStatus *vm, struct snapshot_set *ret_set)
{
    const bool is_all = option_is_set(cli, "all-disks");

    ret_set->count = 0;
    if (is_all && option_is_set(cli, "disk")) {
        return report_usage(cli, "--disk and --all-disks exclude each other");
    }
    ret_set->count = 1;
    for (size_t i = 1; is_all && i < listed_disk_count(vm) && i < ARRAY_SIZE(ret_set->disks); i++) {
        ret_set->disks[ret_set->count++] = listed_disk_at(vm, i);
    }
    return vm_disk_choose(&cli->client, what, vm, option_value(cli, "disk"), &ret_set->disks[0]);
}

enum exit_code snapshot_look_up(const struct cli *cli, const char *what, bool needs_all,
                                Tccp__AdminResponse **ret_response, struct snapshot_set *ret_set)
{
    const char *name = argument_at(cli, 1);
    const Tccp__VmStatus *vm;
    struct snapshot_set chosen;

    CLI_TRY(name_check(cli));
    CLI_TRY(vm_look_up_once(cli, ret_response, &vm));
    CLI_TRY(disks_choose(cli, what, vm, &chosen));
    ASSERT(chosen.count > 0);
    ret_set->count = 0;
    for (size_t i = 0; i < chosen.count; i++) {
        const Tccp__SnapshotStatus *snapshot = snapshot_find(chosen.disks[i].status, name);

        if (snapshot) {
            ret_set->disks[ret_set->count] = chosen.disks[i];
            ret_set->snapshots[ret_set->count++] = snapshot;
        } else if (needs_all) {
            return report_no_snapshot(&cli->client, &chosen.disks[i], name);
        }
    }
    return ret_set->count > 0 ? EXIT_DONE
                              : report_no_snapshot(&cli->client, &chosen.disks[0], name);
}

/* --- list --- */

static const struct column columns[] = {
    {"NAME", "name", 0},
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

static struct value *snapshot_value(const struct listed_disk *disk,
                                    const Tccp__SnapshotStatus *snapshot)
{
    struct value *object = value_object();

    value_set_string(object, "name", snapshot->name);
    value_set_string(object, "state", snapshot->state);
    value_set_time(object, "created_at", snapshot->created_at_s);
    value_set_number(object, "size", snapshot->size);
    value_set(object, "sequence",
              snapshot_is_in(snapshot, WIRE_SNAPSHOT_READY) ? value_number(snapshot->sequence)
                                                            : value_null());
    value_set(object, "detail", detail_value(disk, snapshot));
    value_set_number(object, "number", snapshot->number);
    return object;
}

static enum exit_code vm_snapshot_list(struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *list = value_list();
    const Tccp__VmStatus *vm;
    struct listed_disk disk;

    CLI_TRY(vm_look_up_once(cli, &response, &vm));
    disk = listed_disk_at(vm, LISTED_BOOT_DISK);
    if (option_is_set(cli, "disk")) {
        CLI_TRY(vm_disk_named(&cli->client, vm, option_value(cli, "disk"), &disk));
    } else if (!vm->disk_lasts) {
        note(cli, "%s has no persistent disk, and so no snapshots", vm->name);
    } else if (vm->n_second_disks) {
        note(cli, "these are the snapshots of the boot disk; use --disk for those of: %s",
             second_disk_names_of(vm).text);
    }
    for (size_t i = 0; i < disk.status->n_snapshots; i++) {
        value_add(list, snapshot_value(&disk, disk.status->snapshots[i]));
    }
    return output_list(cli, list, columns);
}

/* --- create --- */

struct taking {
    const struct cli *cli;
    const struct listed_disk *disk;
    const char *name;
    struct value *taken; /* once it is ready */
    uint64_t generation; /* of the VM, then */
};

static enum exit_code look_for_snapshot(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    struct taking *taking = argument;
    const Tccp__SnapshotStatus *snapshot;
    struct listed_disk disk;

    if (vm_disk_again(&taking->cli->client, taking->disk, vm, &disk) != EXIT_DONE) {
        return EXIT_FAILED;
    }
    snapshot = snapshot_find(disk.status, taking->name);
    if (!snapshot) {
        return report(taking->cli, EXIT_FAILED, "",
                      "the snapshot %s of %s was deleted before it was ready", taking->name,
                      listed_disk_holder(&disk).text);
    }
    if (snapshot_is_in(snapshot, WIRE_SNAPSHOT_FAILED)) {
        return report(taking->cli, EXIT_FAILED,
                      "the disk is not damaged; repeat the command to try again, or remove the "
                      "failed snapshot with `tccpctl vm snapshot delete`",
                      "the snapshot %s of %s has failed: %s", taking->name,
                      listed_disk_holder(&disk).text, snapshot->detail);
    }
    *ret_is_over = snapshot_is_in(snapshot, WIRE_SNAPSHOT_READY);
    if (*ret_is_over) {
        taking->taken = snapshot_value(&disk, snapshot);
        taking->generation = vm->generation;
    }
    return EXIT_DONE;
}

static enum exit_code taking_await(struct cli *cli, struct client_session *session,
                                   const struct vm_subject *subject, struct taking *taking)
{
    char until[NAME_LENGTH_MAX + 32],
        hint[sizeof(struct scoped_name) + sizeof(struct disk_phrase) + 128];

    (void)snprintf(until, sizeof until, "has the snapshot %s", taking->name);
    (void)snprintf(
        hint, sizeof hint,
        "the node is still taking the snapshot: `tccpctl vm snapshot list %s%s` shows its progress",
        vm_argument(cli).text, listed_disk_option(taking->disk).text);
    vm_wait_patiently(session);
    return vm_wait(session, &(struct vm_wait){
                                .subject = subject,
                                .until = until,
                                .hint = hint,
                                .look = look_for_snapshot,
                                .argument = taking,
                                .takes_end = true,
                                .takes_suspension = true,
                            });
}

/* The result is that of the first disk; with --all-disks it also names the others. */
static enum exit_code takings_await(struct cli *cli, struct client_session *session,
                                    const struct vm_subject *subject,
                                    const struct snapshot_set *set)
{
    const Tccp__VmStatus *vm = set->disks[0].vm;
    OWN(value) struct value *result = NULL;

    for (size_t i = 0; i < set->count; i++) {
        struct taking taking = {.cli = cli, .disk = &set->disks[i], .name = argument_at(cli, 1)};
        const enum exit_code exit_code = taking_await(cli, session, subject, &taking);
        OWN(value) struct value *taken = taking.taken;

        CLI_TRY(exit_code);
        if (set->count > 1 && taking.generation != vm->generation) {
            return report(cli, EXIT_FAILED,
                          "`tccpctl vm snapshot delete --all-disks` removes them; then try again",
                          "%s was stopped, started or moved meanwhile, so the snapshots may not be "
                          "from the same instant",
                          vm->name);
        }
        result = result ?: TAKE(taken);
    }
    if (option_is_set(cli, "all-disks")) {
        value_set(result, "second_disks", second_disks_value(vm));
    }
    return output_object(cli, result, columns);
}

static enum exit_code vm_snapshot_create(struct cli *cli)
{
    static const char what[] = "take the snapshot";
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    struct vm_subject subject;
    struct snapshot_set set;
    const Tccp__VmStatus *vm;

    CLI_TRY(name_check(cli));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_look_up(session, argument_at(cli, 0), false, &vms, &vm));
    CLI_TRY(disks_choose(cli, what, vm, &set));
    CLI_TRY(vm_subject_of(&cli->client, what, vm, &subject));
    CLI_TRY(snapshots_create(session, what, argument_at(cli, 0), &set, argument_at(cli, 1)));
    if (set.count == 1 && !*set.disks[0].name && vm->n_second_disks) {
        note(cli,
             "the snapshot covers the boot disk only; use --all-disks for all disks, or --disk for "
             "one of: %s",
             second_disk_names_of(vm).text);
    }
    return takings_await(cli, session, &subject, &set);
}

/* --- delete --- */

static enum exit_code vm_snapshot_delete(struct cli *cli)
{
    static const char what[] = "delete the snapshot";
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmSnapshotDelete message = TCCP__VM_SNAPSHOT_DELETE__INIT;
    char question[sizeof(struct disk_phrase) + NAME_LENGTH_MAX + 128];
    struct snapshot_set set;

    CLI_TRY(snapshot_look_up(cli, what, false, &vms, &set));
    ASSERT(set.count > 0);
    (void)snprintf(question, sizeof question,
                   "Delete the snapshot %s of %s%s? The disk is unchanged, but can never be "
                   "restored from it. Continue",
                   set.snapshots[0]->name, set.count > 1 ? "each disk of " : "",
                   set.count > 1 ? set.disks[0].vm->name : listed_disk_holder(&set.disks[0]).text);
    CLI_TRY(confirm(cli, question));
    for (size_t i = 0; i < set.count; i++) {
        /* This VM and this snapshot, whatever happens while its owner thinks about it. */
        message.vm = set.disks[i].vm->vm;
        message.disk = set.disks[i].status->id;
        message.name = set.snapshots[i]->name;
        message.number =
            snapshot_is_in(set.snapshots[i], WIRE_SNAPSHOT_TAKING) ? 0 : set.snapshots[i]->number;
        tccp__admin_response__free_unpacked(TAKE(response), NULL);
        CLI_TRY(ask_once(cli, SESSION_CHANGE, what, ADMIN_REQUEST(vm_snapshot_delete, &message),
                         &response));
    }
    return done_show(cli, response->done);
}

/* --- cancel-restore --- */

static enum exit_code vm_snapshot_cancel_restore(struct cli *cli)
{
    static const char what[] = "cancel the restore";
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmRestoreCancel cancel = TCCP__VM_RESTORE_CANCEL__INIT;
    struct listed_disk disk;
    const Tccp__VmStatus *vm;

    CLI_TRY(vm_look_up_once(cli, &vms, &vm));
    CLI_TRY(vm_disk_choose(&cli->client, what, vm, option_value(cli, "disk"), &disk));
    cancel.vm = vm->vm;
    cancel.disk = disk.status->id;
    CLI_TRY(
        ask_once(cli, SESSION_CHANGE, what, ADMIN_REQUEST(vm_restore_cancel, &cancel), &response));
    note(cli,
         "`tccpctl vm start %s` continues from the disk as it was, unless a start has already "
         "replaced its files",
         vm_argument(cli).text);
    return done_show(cli, response->done);
}

/* --- the commands --- */

OPTIONS(vm_snapshot_options) = {DISK_OPTION, OPTIONS_END};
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
     "A snapshot's state is taking, ready or failed. SIZE is the size that the disk had when "
     "the snapshot was taken. WRITES has the same meaning as in `vm disk list`.",
     vm_snapshot_options, vm_snapshot_list},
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
     "The disk returns to its state before the restore. This is possible only until a start "
     "begins to copy the snapshot's files, which replace those of the disk. Only the VM's "
     "owners can cancel a restore.",
     vm_snapshot_options, vm_snapshot_cancel_restore},
    {"vm", "snapshot delete", "NAME|ID SNAPSHOT", 2, 2, "delete a snapshot, or cancel taking it",
     "The command asks for confirmation, unless you pass --yes. Only the VM's owners can "
     "delete a snapshot.",
     vm_snapshots_options, vm_snapshot_delete},
    {0},
};

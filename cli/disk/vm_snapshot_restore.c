/*
 * `vm snapshot restore`. The coordinator restores only what does not run, so for a running VM this
 * is three changes: stop, restore, start. All that could refuse the last two is asked before the
 * first, and who is left between two of them is told how to go on.
 */
#include "cli/commands.h"
#include "cli/common/output.h"
#include "cli/common/vm_command.h"
#include "cli/disk/vm_snapshot.h"
#include "cli/vm/vm_tpm.h"

#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/client/vm/vm_state.h"

#include <stdio.h>

static const char what[] = "restore the snapshot";

struct restore {
    struct cli *cli;
    struct snapshot_set set; /* as its owner was shown it */
    struct listed_disk disk; /* these two are the first of the set */
    const Tccp__SnapshotStatus *snapshot;
    struct vm_subject subject;
    bool stops, starts;
};

/* One that is being stopped anyway stays so. */
static void plan(struct restore *restore, const Tccp__VmStatus *vm)
{
    restore->stops = !vm_has_ended(vm);
    restore->starts = restore->stops && !vm->stop_pending;
}

static Tccp__VmSnapshotRestore message_of(const struct restore *restore, size_t index)
{
    Tccp__VmSnapshotRestore message = TCCP__VM_SNAPSHOT_RESTORE__INIT;

    message.vm = restore->disk.vm->vm;
    message.disk = restore->set.disks[index].status->id;
    message.name = restore->set.snapshots[index]->name;
    message.number = restore->set.snapshots[index]->number;
    return message;
}

static enum exit_code restore_ask(struct restore *restore, struct client_session *session,
                                  Tccp__AdminResponse **ret_response)
{
    enum exit_code exit_code = EXIT_DONE;

    ASSERT(restore->set.count > 0);
    for (size_t i = 0; exit_code == EXIT_DONE && i < restore->set.count; i++) {
        Tccp__VmSnapshotRestore message = message_of(restore, i);

        tccp__admin_response__free_unpacked(TAKE(*ret_response), NULL);
        exit_code = vm_change_listed(session, what, argument_at(restore->cli, 0), restore->disk.vm,
                                     ADMIN_REQUEST(vm_snapshot_restore, &message), &message.vm,
                                     &restore->subject, ret_response);
        if (exit_code != EXIT_DONE && i > 0) {
            note(restore->cli,
                 "only %zu of its disks would be restored at the next start: repeat this command, "
                 "or cancel each restore with `tccpctl vm snapshot cancel-restore`",
                 i);
        }
    }
    return exit_code;
}

static enum exit_code restore_check(const struct restore *restore)
{
    if (vm_is_saved(restore->disk.vm)) {
        const struct refusal refusal = refusal_make(REFUSAL_WRONG_STATE, "it is suspended to disk");

        return report_refusal_with(
            restore->cli, what, &refusal,
            vm_hint_to_run(restore->disk.vm, vm_argument(restore->cli).text).text);
    }
    for (size_t i = 0; i < restore->set.count; i++) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;
        Tccp__VmSnapshotRestore message = message_of(restore, i);

        message.only_check = true;
        CLI_TRY(ask_once(restore->cli, SESSION_READ, what,
                         ADMIN_REQUEST(vm_snapshot_restore, &message), &response));
    }
    return EXIT_DONE;
}

static enum exit_code restore_confirm(const struct restore *restore)
{
    const char *name = restore->disk.vm->name;
    char question[sizeof(struct disk_phrase) + NAME_LENGTH_MAX + 64];
    struct cli telling = *restore->cli;

    /* Nobody is asked without being told what about. */
    telling.client.quiet &= telling.assume_yes;
    note(&telling, "All that %s wrote%s%s since %s is lost.", name,
         *restore->disk.name ? " to " : "", restore->disk.name,
         time_show(restore->snapshot->created_at_s).text);
    if (restore->disk.vm->vtpm && !*restore->disk.name) {
        vm_tpm_warn(&telling.client, VTPM_RESTORED);
    }
    if (!telling.assume_yes) {
        note(&telling, "To keep it, first run `tccpctl vm snapshot create %s NAME%s`.",
             vm_argument(&telling).text,
             restore->set.count > 1 ? " --all-disks" : listed_disk_option(&restore->disk).text);
    }
    if (restore->set.count > 1) {
        note(&telling, "Its data disks are restored too: %s.",
             second_disk_names_of(restore->disk.vm).text);
    } else if (restore->disk.vm->n_second_disks) {
        note(&telling, "Its other disks stay as they are.");
    }
    if (restore->stops) {
        note(&telling, "It is stopped by force%s.", restore->starts ? ", and started again" : "");
    }
    (void)snprintf(question, sizeof question, "Restore %s to %s",
                   listed_disk_title(&restore->disk).text, restore->snapshot->name);
    return confirm(restore->cli, question);
}

/* The question may have stood for long. Nothing is stopped or started that it did not name. */
static enum exit_code plan_again(struct restore *restore, struct client_session *session)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const bool was_to_start = restore->starts;
    const Tccp__VmStatus *vm;

    CLI_TRY(restore_check(restore));
    CLI_TRY(vm_look_up(session, hex_digest(&restore->subject.vm).text, false, &response, &vm));
    plan(restore, vm);
    restore->starts &= was_to_start;
    return EXIT_DONE;
}

static enum exit_code stop_by_force(struct restore *restore, struct client_session *session)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmStop stop = TCCP__VM_STOP__INIT;
    enum exit_code exit_code;

    session_keep_refusals(session, true);
    exit_code =
        vm_change_listed(session, "stop the VM", argument_at(restore->cli, 0), restore->disk.vm,
                         ADMIN_REQUEST(vm_stop, &stop), &stop.vm, &restore->subject, &response);
    session_keep_refusals(session, false);
    /* It has ended since the last look; if not, the restore is refused. */
    if (session_refusal(session) == REFUSAL_WRONG_STATE) {
        return EXIT_DONE;
    }
    if (session_refusal(session) != REFUSAL_NONE) {
        return report_refusal(restore->cli, "stop the VM", session_refusal_said(session));
    }
    return exit_code == EXIT_DONE
               ? vm_wait_for_stop(session, &restore->subject,
                                  "the VM is still stopping, and nothing was restored: repeat the "
                                  "command, then run `tccpctl vm start`")
               : exit_code;
}

static enum exit_code start_again(struct restore *restore, struct client_session *session)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmStart start = TCCP__VM_START__INIT;
    enum exit_code exit_code;

    exit_code =
        vm_change_listed(session, "start the VM", argument_at(restore->cli, 0), restore->disk.vm,
                         ADMIN_REQUEST(vm_start, &start), &start.vm, &restore->subject, &response);
    if (exit_code != EXIT_DONE) {
        note(restore->cli, "%s is stopped, and will be restored to %s by `tccpctl vm start %s`",
             restore->disk.vm->name, restore->snapshot->name, vm_argument(restore->cli).text);
        return exit_code;
    }
    return vm_wait_for_start(session, &restore->subject, NULL);
}

static enum exit_code restore_run(struct restore *restore)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct cli *cli = restore->cli;
    enum exit_code exit_code;

    CLI_TRY(cli_session_open(cli, false, &session));
    if (restore->stops && !cli->assume_yes) {
        CLI_TRY(plan_again(restore, session));
    }
    if (restore->stops) {
        CLI_TRY(stop_by_force(restore, session));
    }
    exit_code = restore_ask(restore, session, &response);
    if (exit_code != EXIT_DONE && restore->stops) {
        note(cli, "%s was stopped: `tccpctl vm start %s` starts it", restore->disk.vm->name,
             vm_argument(cli).text);
    }
    if (exit_code == EXIT_DONE && restore->starts) {
        exit_code = start_again(restore, session);
    }
    CLI_TRY(exit_code);
    note(cli,
         restore->starts ? "%s runs from the snapshot %s"
                         : "%s will be restored to the snapshot %s at its next start",
         restore->starts ? restore->disk.vm->name : listed_disk_holder(&restore->disk).text,
         restore->snapshot->name);
    return done_show(cli, response->done);
}

enum exit_code vm_snapshot_restore(struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    struct restore restore = {.cli = cli};

    CLI_TRY(snapshot_look_up(cli, what, true, &vms, &restore.set));
    restore.disk = restore.set.disks[0];
    restore.snapshot = restore.set.snapshots[0];
    CLI_TRY(vm_subject_of(&cli->client, what, restore.disk.vm, &restore.subject));
    plan(&restore, restore.disk.vm);
    CLI_TRY(restore_check(&restore));
    CLI_TRY(restore_confirm(&restore));
    return restore_run(&restore);
}

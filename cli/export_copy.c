#include "cli/export_copy.h"

#include "cli/progress.h"
#include "cli/vm_snapshot.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/disk_message.h"

#include <stdio.h>
#include <time.h>

enum { NAME_ENTROPY_SIZE = 4, PAUSE_MS = 150, WAITS_FOR_SIZE = 100 };

static const char what[] = "export the VM";

/* --- the snapshot --- */

static bool is_of_an_export(const char *name)
{
    uint8_t entropy[NAME_ENTROPY_SIZE];

    return view_begins_with(view_string(name), EXPORT_SNAPSHOT_PREFIX) &&
           hex_decode(name + strlen(EXPORT_SNAPSHOT_PREFIX), entropy, sizeof entropy) == STATUS_OK;
}

/* Fine where there is none; other refusals are left to the caller. */
static enum exit_code snapshot_drop(struct cli_session *session, const struct listed_disk *disk,
                                    const char *name)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmSnapshotDelete message = TCCP__VM_SNAPSHOT_DELETE__INIT;
    enum exit_code exit_code;

    message.vm = disk->vm->vm;
    message.disk = disk->status->id;
    message.name = protobuf_string(name);
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VM_SNAPSHOT_DELETE;
    request.vm_snapshot_delete = &message;
    exit_code =
        session_ask(session, SESSION_CHANGE, "delete the export's snapshot", &request, &response);
    return session_refusal(session) == REFUSAL_NOT_FOUND ? EXIT_DONE : exit_code;
}

static enum exit_code leftovers_drop(const struct cli *cli, struct cli_session *session,
                                     const struct listed_disk *disk)
{
    enum exit_code exit_code = EXIT_DONE;

    for (size_t i = 0; exit_code == EXIT_DONE && i < disk->status->n_snapshots; i++) {
        const char *name = disk->status->snapshots[i]->name;

        if (is_of_an_export(name)) {
            note(cli, "deleting the snapshot %s, which another export has left", name);
            exit_code = snapshot_drop(session, disk, name);
        }
    }
    return exit_code;
}

static enum exit_code snapshot_ask(const struct cli *cli, struct cli_session *session,
                                   const struct listed_disk *disk, struct export_copy *copy)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmSnapshotCreate create = TCCP__VM_SNAPSHOT_CREATE__INIT;
    uint8_t entropy[NAME_ENTROPY_SIZE];
    enum exit_code exit_code = leftovers_drop(cli, session, disk);

    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    entropy_fill(entropy, sizeof entropy);
    (void)snprintf(copy->snapshot, sizeof copy->snapshot, EXPORT_SNAPSHOT_PREFIX "%s",
                   hex_short(VIEW_OF_ARRAY(entropy)).text);
    create.vm = disk->vm->vm;
    create.disk = disk->status->id;
    create.name = copy->snapshot;
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VM_SNAPSHOT_CREATE;
    request.vm_snapshot_create = &create;
    exit_code = session_ask(session, SESSION_CHANGE, what, &request, &response);
    copy->owns_snapshot = session_refusal(session) == REFUSAL_NONE;
    return exit_code;
}

static enum exit_code snapshot_begin(const struct cli *cli, struct cli_session *session,
                                     const struct listed_disk *disk, struct export_copy *copy)
{
    const char *named = option_value(cli, "snapshot");
    enum exit_code exit_code;

    if (named) {
        (void)snprintf(copy->snapshot, sizeof copy->snapshot, "%s", named);
        return snapshot_find(disk->status, named) ? EXIT_DONE
                                                  : report_no_snapshot(cli, disk, named);
    }
    session_keep_refusals(session, true);
    exit_code = snapshot_ask(cli, session, disk, copy);
    session_keep_refusals(session, false);
    if (exit_code == EXIT_DONE || session_refusal(session) == REFUSAL_NONE) {
        return exit_code;
    }
    return report_refusal_with(
        cli, "take a snapshot for the export", session_refusal_said(session),
        "--snapshot exports one that the VM has, and takes none: `tccpctl vm "
        "snapshot list` shows them");
}

static enum exit_code report_deleted(const struct cli *cli, const struct export_copy *copy)
{
    return report(cli, EXIT_FAILED, "a later export of the VM does that to an earlier one",
                  "cannot %s: its snapshot %s was deleted meanwhile", what, copy->snapshot);
}

struct awaiting {
    const struct cli *cli;
    const struct listed_disk *disk;
    struct export_copy *copy;
};

static enum exit_code look_for_snapshot(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    const struct awaiting *awaiting = argument;
    struct export_copy *copy = awaiting->copy;
    const Tccp__SnapshotStatus *snapshot;
    struct listed_disk disk;

    if (vm_disk_again(awaiting->cli, awaiting->disk, vm, &disk) != EXIT_DONE) {
        return EXIT_FAILED;
    }
    snapshot = snapshot_find(disk.status, copy->snapshot);
    if (!snapshot) {
        return report_deleted(awaiting->cli, copy);
    }
    if (snapshot_is_in(snapshot, "failed")) {
        return report(awaiting->cli, EXIT_FAILED, "the disk is not harmed",
                      "cannot %s: its snapshot %s has failed: %s", what, copy->snapshot,
                      snapshot->detail);
    }
    *ret_is_over = snapshot_is_in(snapshot, "ready");
    copy->number = snapshot->number;
    copy->taken_at_s = snapshot->created_at_s;
    copy->size = snapshot->size;
    copy->size_max = disk.size;
    return EXIT_DONE;
}

static enum exit_code snapshot_await(const struct cli *cli, struct cli_session *session,
                                     const struct listed_disk *disk, struct export_copy *copy)
{
    struct awaiting awaiting = {cli, disk, copy};
    struct vm_subject subject;
    const struct vm_wait wait = {
        .subject = &subject,
        .until = "has the snapshot",
        .hint = "",
        .look = look_for_snapshot,
        .argument = &awaiting,
        .takes_end = true,
    };
    const enum exit_code exit_code = vm_subject_of(cli, what, disk->vm, &subject);

    return exit_code == EXIT_DONE ? vm_wait(cli, session, &wait) : exit_code;
}

/* --- the files --- */

static enum exit_code files_ask(struct cli_session *session, const struct listed_disk *disk,
                                const struct export_copy *copy, bool releases,
                                Tccp__AdminResponse **ret_response)
{
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmExport message = TCCP__VM_EXPORT__INIT;

    message.vm = disk->vm->vm;
    message.disk = disk->status->id;
    message.number = copy->number;
    message.release = releases;
    message.knows_second_disks = true;
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VM_EXPORT;
    request.vm_export = &message;
    return session_ask(session, SESSION_READ, releases ? "have the exported files removed" : what,
                       &request, ret_response);
}

static bool status_take(const Tccp__VmExportStatus *status, struct export_copy *copy)
{
    struct refusal refusal;

    (void)snprintf(copy->folder, sizeof copy->folder, "%s", status->folder);
    return (!*status->folder || disk_export_path_is_good(status->folder)) &&
           disk_state_of_message(status->state, &copy->state) &&
           launch_policy_parse(protobuf_view(status->policy), &copy->policy, &refusal) == STATUS_OK;
}

struct copy_sight {
    struct progress progress;
    char waits_for[WAITS_FOR_SIZE];
};

static enum exit_code look_for_files(const struct cli *cli, struct cli_session *session,
                                     const struct listed_disk *disk, struct export_copy *copy,
                                     struct copy_sight *sight)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const enum exit_code exit_code = files_ask(session, disk, copy, false, &response);
    const Tccp__VmExportStatus *status;

    if (session_refusal(session) == REFUSAL_NOT_FOUND) {
        return report_deleted(cli, copy);
    }
    if (session_refusal(session) != REFUSAL_NONE) {
        return report_refusal(cli, what, session_refusal_said(session));
    }
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    if (response->kind_case != TCCP__ADMIN_RESPONSE__KIND_VM_EXPORT ||
        !status_take(response->vm_export, copy)) {
        return report(cli, EXIT_FAILED, "", "cannot %s: the answer is of another kind", what);
    }
    status = response->vm_export;
    if (*status->waits_for &&
        strncmp(status->waits_for, sight->waits_for, WAITS_FOR_SIZE - 1) != 0) {
        progress_hide(&sight->progress);
        note(cli, "waiting for %s ...", status->waits_for);
    }
    (void)snprintf(sight->waits_for, sizeof sight->waits_for, "%s", status->waits_for);
    progress_update(&sight->progress, cli, session, status->copied_size, status->copy_size);
    return EXIT_DONE;
}

static enum exit_code files_await(const struct cli *cli, struct cli_session *session,
                                  const struct listed_disk *disk, struct export_copy *copy)
{
    struct copy_sight sight = {.waits_for = ""};
    enum exit_code exit_code;

    note(cli, "waiting until its node has handed out the files ...");
    session_set_waiting(session, "the node has not handed out the files in time",
                        "try again, with a longer --timeout");
    session_keep_refusals(session, true);
    copy->is_asked_for = true;
    while ((exit_code = look_for_files(cli, session, disk, copy, &sight)) == EXIT_DONE &&
           !copy->folder[0]) {
        (void)nanosleep(&(struct timespec){.tv_nsec = PAUSE_MS * 1000L * 1000}, NULL);
    }
    progress_hide(&sight.progress);
    session_keep_refusals(session, false);
    session_set_waiting(session, NULL, NULL);
    return exit_code;
}

enum exit_code export_copy_get(struct cli *cli, struct cli_session *session,
                               const struct listed_disk *disk, struct export_copy *copy)
{
    const unsigned timeout_s = cli->timeout_s;
    enum exit_code exit_code;

    session_restart_timeout(session);
    session_heed_interruptions(session, true);
    exit_code = snapshot_begin(cli, session, disk, copy);
    if (exit_code == EXIT_DONE) {
        vm_wait_patiently(cli, session);
        exit_code = snapshot_await(cli, session, disk, copy);
    }
    if (exit_code == EXIT_DONE) {
        session_restart_timeout(session);
        exit_code = files_await(cli, session, disk, copy);
    }
    session_heed_interruptions(session, false);
    cli->timeout_s = timeout_s;
    return exit_code;
}

void export_copy_end(const struct cli *cli, struct cli_session *session,
                     const struct listed_disk *disk, const struct export_copy *copy)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    bool is_told;

    session_begin_anew(session);
    session_keep_refusals(session, true);
    is_told = !copy->is_asked_for || files_ask(session, disk, copy, true, &response) == EXIT_DONE;
    if (!is_told) {
        note(cli, "warning: the exported files may stay in the node's folder for a day");
    }
    if (copy->owns_snapshot &&
        (!is_told || snapshot_drop(session, disk, copy->snapshot) != EXIT_DONE)) {
        note(cli,
             "warning: the snapshot %s may be left: the next export deletes it, or `tccpctl vm "
             "snapshot delete`",
             copy->snapshot);
    }
    session_keep_refusals(session, false);
}

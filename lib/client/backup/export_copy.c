#include "lib/client/backup/export_copy.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/client/backup/backup_source.h"
#include "lib/client/base/wire.h"
#include "lib/client/disk/snapshot.h"
#include "lib/client/session/progress.h"
#include "lib/client/vm/vm_state.h"
#include "lib/client/vm/vm_wait.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/disk/disk_message.h"

#include <stdio.h>
#include <uv.h>

enum { NAME_ENTROPY_SIZE = 4, ATTEMPT_COUNT_MAX = 3, PAUSE_MS = 150, WAITS_FOR_SIZE = 100 };

/* After this time, nodes too give up on an export, and remove its files. */
enum { LEFTOVER_AGE_S = 24 * 3600 };

static const char what[] = "export the VM";

static enum exit_code files_ask(struct client_session *session, const struct export_copy *copy,
                                bool releases, Tccp__AdminResponse **ret_response)
{
    Tccp__VmExport message = TCCP__VM_EXPORT__INIT;

    message.vm = copy->disk->vm->vm;
    message.disk = copy->disk->status->id;
    message.number = copy->number;
    message.release = releases;
    message.knows_second_disks = true;
    message.through_store = !copy->from;
    return session_ask(session, SESSION_READ, releases ? "have the exported files removed" : what,
                       ADMIN_REQUEST(vm_export, &message), ret_response);
}

/* --- the snapshots --- */

static bool is_of_an_export(const char *name)
{
    uint8_t entropy[NAME_ENTROPY_SIZE];

    return view_begins_with(view_string(name), EXPORT_SNAPSHOT_PREFIX) &&
           hex_decode(name + strlen(EXPORT_SNAPSHOT_PREFIX), entropy, sizeof entropy) == STATUS_OK;
}

/* Fine where there is none; other refusals are left to the caller. */
static enum exit_code snapshot_drop(struct client_session *session, const struct listed_disk *disk,
                                    const char *name)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmSnapshotDelete message = TCCP__VM_SNAPSHOT_DELETE__INIT;
    enum exit_code exit_code;

    message.vm = disk->vm->vm;
    message.disk = disk->status->id;
    message.name = protobuf_string(name);
    exit_code = session_ask(session, SESSION_CHANGE, "delete the export's snapshot",
                            ADMIN_REQUEST(vm_snapshot_delete, &message), &response);
    return session_refusal(session) == REFUSAL_NOT_FOUND ? EXIT_DONE : exit_code;
}

/* Nothing shows whether an export on another machine is alive, so only its age can count. */
static bool is_left_over(const struct export_lock *lock, const Tccp__SnapshotStatus *snapshot)
{
    return strcmp(snapshot->name, lock->former_snapshot) == 0 ||
           snapshot->created_at_s + LEFTOVER_AGE_S < now_s();
}

static enum exit_code leftovers_drop(struct client_session *session,
                                     const struct export_copies *copies,
                                     const struct listed_disk *disk)
{
    const struct client_context *client = session_context(session);

    for (size_t i = 0; i < disk->status->n_snapshots; i++) {
        const char *name = disk->status->snapshots[i]->name;

        if (is_of_an_export(name) && !is_left_over(copies->lock, disk->status->snapshots[i])) {
            client_warn(client, "export-snapshot-kept",
                        "the snapshot %s is kept for a day, because an export on another machine "
                        "may be using it; "
                        "if none is, run `tccpctl vm snapshot delete %s %s%s`",
                        name, scoped_name_of(client, copies->request->word).text, name,
                        listed_disk_option(disk).text);
        } else if (is_of_an_export(name)) {
            const struct export_copy left = {.disk = disk,
                                             .number = disk->status->snapshots[i]->number};
            OWN(admin_response) Tccp__AdminResponse *response = NULL;

            client_note(client, "deleting the snapshot %s, which another export has left behind",
                        name);
            /* A leader that has changed since then does not know of a copy in the image store. */
            (void)files_ask(session, &left, true, &response);
            CLIENT_TRY(snapshot_drop(session, disk, name));
        }
    }
    return EXIT_DONE;
}

static enum exit_code snapshots_drop(struct client_session *session,
                                     const struct export_copies *copies)
{
    for (unsigned i = 0; i < copies->count; i++) {
        CLIENT_TRY(snapshot_drop(session, copies->at[i].disk, copies->snapshot));
    }
    return EXIT_DONE;
}

static enum exit_code own_snapshots_create(struct client_session *session,
                                           struct export_copies *copies)
{
    struct snapshot_set set = {.count = copies->count};
    uint8_t entropy[NAME_ENTROPY_SIZE];
    enum exit_code exit_code;

    entropy_fill(entropy, sizeof entropy);
    (void)snprintf(copies->snapshot, sizeof copies->snapshot, EXPORT_SNAPSHOT_PREFIX "%s",
                   hex_short(VIEW_OF_ARRAY(entropy)).text);
    export_lock_record(copies->lock, copies->snapshot);
    for (unsigned i = 0; i < copies->count; i++) {
        set.disks[i] = *copies->at[i].disk;
    }
    exit_code = snapshots_create(session, what, copies->request->word, &set, copies->snapshot);
    copies->owns_snapshots = session_refusal(session) == REFUSAL_NONE;
    return exit_code;
}

/* If the members or the node are too old for more, a backup of the boot disk is better than none.
 */
static enum exit_code data_disks_skip(const struct client_context *client,
                                      struct export_copies *copies, const char *why)
{
    for (unsigned i = 1; i < copies->count; i++) {
        CLIENT_TRY(backup_skip_disk(client, copies->request, copies->at[i].disk->name, why));
    }
    copies->count = 1;
    return EXIT_DONE;
}

static struct phrase refusal_advice(const struct client_context *client,
                                    const struct export_copies *copies, enum refusal_code code)
{
    static const char existing[] = "use --snapshot to export an existing snapshot instead";
    const struct scoped_name vm = scoped_name_of(client, copies->request->word);

    for (unsigned i = 0; code == REFUSAL_LIMIT && i < copies->count; i++) {
        const struct listed_disk *disk = copies->at[i].disk;

        if (disk->status->n_snapshots == DISK_SNAPSHOT_COUNT_MAX) {
            return phrase_of("delete one that `tccpctl vm snapshot list %s%s` shows, or %s",
                             vm.text, listed_disk_option(disk).text, existing);
        }
    }
    return phrase_of("%s%s: `tccpctl vm snapshot list %s` shows them",
                     code == REFUSAL_QUOTA || code == REFUSAL_NO_PLACEMENT
                         ? "ask the operator for room for a snapshot of each disk, or "
                         : "",
                     existing, vm.text);
}

static enum exit_code snapshots_ask(struct client_session *session, struct export_copies *copies)
{
    const struct client_context *client = session_context(session);
    enum exit_code exit_code = EXIT_DONE;
    enum exit_code skipping = EXIT_DONE;
    enum refusal_code code;

    session_keep_refusals(session, true);
    if (copies->owns_snapshots) {
        exit_code = snapshots_drop(session, copies);
    } else {
        for (unsigned i = 0; exit_code == EXIT_DONE && i < copies->count; i++) {
            exit_code = leftovers_drop(session, copies, copies->at[i].disk);
        }
    }
    if (exit_code == EXIT_DONE && copies->why_first_alone[0]) {
        exit_code = skipping = data_disks_skip(client, copies, copies->why_first_alone);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = own_snapshots_create(session, copies);
        if (copies->count > 1 && session_refusal(session) != REFUSAL_NONE &&
            wire_refuses_joint_snapshots(session_refusal_said(session))) {
            skipping = data_disks_skip(client, copies, session_refusal_said(session)->detail);
            exit_code = skipping == EXIT_DONE ? own_snapshots_create(session, copies) : skipping;
        }
    }
    session_keep_refusals(session, false);
    CLIENT_TRY(skipping);
    code = session_refusal(session);
    if (exit_code == EXIT_DONE || code == REFUSAL_NONE) {
        return exit_code;
    }
    /* The snapshots that it has lie beside its disk, so they are out of reach as well. */
    if (code == REFUSAL_DISK_UNREACHABLE) {
        return client_refuse(client, what, session_refusal_said(session));
    }
    if (vm_is_saved(copies->at[0].disk->vm)) {
        char hint[512];

        (void)snprintf(
            hint, sizeof hint,
            "run `tccpctl vm resume %s` first, or export an existing snapshot with --snapshot",
            scoped_name_of(client, copies->request->word).text);
        return client_refuse_with(client, "take a snapshot for the export",
                                  session_refusal_said(session), hint);
    }
    return client_refuse_with(client, "take a snapshot for the export",
                              session_refusal_said(session),
                              refusal_advice(client, copies, code).text);
}

static enum exit_code report_deleted(const struct client_context *client,
                                     const struct export_copies *copies)
{
    return client_fail(client, EXIT_FAILED,
                       "repeat the command; another export of the VM deletes this snapshot if it "
                       "is a day old, or if its tccpctl is of an earlier release",
                       "cannot %s: its snapshot %s was deleted meanwhile", what, copies->snapshot);
}

/* A node cuts the snapshots of one generation off together, and nothing writes to the disks of a
 * VM that has ended before it gets another. */
struct awaiting {
    const struct client_context *client;
    struct export_copies *copies;
    uint64_t generation;       /* the VM's, at the last look */
    uint64_t first_generation; /* at the last one that found none of the snapshots ready */
};

static enum exit_code look_at_disk(const struct awaiting *awaiting, const Tccp__VmStatus *vm,
                                   struct export_copy *copy, unsigned *ready_count)
{
    struct export_copies *copies = awaiting->copies;
    const Tccp__SnapshotStatus *snapshot;
    struct listed_disk disk;

    if (vm_disk_again(awaiting->client, copy->disk, vm, &disk) != EXIT_DONE) {
        return EXIT_FAILED;
    }
    snapshot = snapshot_find(disk.status, copies->snapshot);
    if (!snapshot) {
        return report_deleted(awaiting->client, copies);
    }
    if (wire_lacks_joint_snapshots(snapshot) && copies->owns_snapshots && copies->count > 1) {
        (void)snprintf(copies->why_first_alone, sizeof copies->why_first_alone, "%s",
                       snapshot->detail);
    } else if (snapshot_is_in(snapshot, WIRE_SNAPSHOT_FAILED)) {
        return client_fail(awaiting->client, EXIT_FAILED,
                           "the disk is not damaged; repeat the command when the cause is fixed",
                           "cannot %s: its snapshot %s%s%s has failed: %s", what, copies->snapshot,
                           *disk.name ? " of the disk " : "", disk.name, snapshot->detail);
    }
    *ready_count += snapshot_is_in(snapshot, WIRE_SNAPSHOT_READY);
    copy->number = snapshot->number;
    copy->taken_at_s = snapshot->created_at_s;
    copy->size = snapshot->size;
    copy->size_max = disk.size;
    return EXIT_DONE;
}

static enum exit_code look_for_snapshots(void *argument, const Tccp__VmStatus *vm,
                                         bool *ret_is_over)
{
    struct awaiting *awaiting = argument;
    struct export_copies *copies = awaiting->copies;
    enum exit_code exit_code = EXIT_DONE;
    unsigned ready_count = 0;

    for (unsigned i = 0; exit_code == EXIT_DONE && i < copies->count; i++) {
        exit_code = look_at_disk(awaiting, vm, &copies->at[i], &ready_count);
    }
    awaiting->generation = vm->generation;
    if (ready_count == 0) {
        awaiting->first_generation = vm->generation;
    }
    *ret_is_over =
        ready_count == copies->count || (copies->count > 1 && copies->why_first_alone[0]);
    return exit_code;
}

static enum exit_code snapshots_await(struct client_session *session, struct awaiting *awaiting)
{
    struct vm_subject subject;
    const struct vm_wait wait = {
        .subject = &subject,
        .until = "has the snapshot",
        .hint = "",
        .look = look_for_snapshots,
        .argument = awaiting,
        .takes_end = true,
        .takes_suspension = true,
    };
    const enum exit_code exit_code =
        vm_subject_of(session_context(session), what, awaiting->copies->at[0].disk->vm, &subject);

    vm_wait_patiently(session);
    return exit_code == EXIT_DONE ? vm_wait(session, &wait) : exit_code;
}

static enum exit_code snapshots_take(struct client_session *session, struct export_copies *copies)
{
    const struct client_context *client = session_context(session);
    struct awaiting awaiting = {client, copies, .generation = copies->at[0].disk->vm->generation};

    for (unsigned attempt = 0; attempt < ATTEMPT_COUNT_MAX; attempt++) {
        CLIENT_TRY(snapshots_ask(session, copies));
        awaiting.first_generation = awaiting.generation;
        CLIENT_TRY(snapshots_await(session, &awaiting));
        if (copies->count == 1) {
            return EXIT_DONE;
        }
        if (copies->why_first_alone[0]) {
            continue;
        }
        if (awaiting.generation == awaiting.first_generation) {
            return EXIT_DONE;
        }
        client_note(
            client,
            "the VM or its agent was stopped or started meanwhile, so the snapshots may not "
            "be from the same instant");
    }
    return client_fail(
        client, EXIT_FAILED, "try again when the VM is running or stopped",
        "cannot %s: in %d attempts, its snapshots were not taken at the same instant", what,
        ATTEMPT_COUNT_MAX);
}

static enum exit_code snapshots_find(struct client_session *session, const char *name,
                                     struct export_copies *copies)
{
    (void)snprintf(copies->snapshot, sizeof copies->snapshot, "%s", name);
    if (!snapshot_find(copies->at[0].disk->status, name)) {
        return report_no_snapshot(session_context(session), copies->at[0].disk, name);
    }
    return snapshots_await(
        session, &(struct awaiting){.client = session_context(session), .copies = copies});
}

enum exit_code export_copies_begin(struct client_session *session, const char *name,
                                   struct export_copies *copies)
{

    enum exit_code exit_code;

    session_restart_timeout(session);
    session_heed_interruptions(session, true);
    exit_code = name ? snapshots_find(session, name, copies) : snapshots_take(session, copies);
    session_heed_interruptions(session, false);
    session_set_timeout(session, 0);
    return exit_code;
}

/* --- the files --- */

static bool status_take(const Tccp__VmExportStatus *status, struct export_copy *copy)
{
    struct refusal refusal;

    (void)snprintf(copy->folder, sizeof copy->folder, "%s", status->folder);
    copy->stored_size = status->stored_size;
    return (!*status->folder || disk_export_path_is_good(status->folder)) &&
           disk_state_of_message(status->state, &copy->state) &&
           launch_policy_parse(protobuf_view(status->policy), &copy->policy, &refusal) == STATUS_OK;
}

struct copy_sight {
    struct progress progress;
    char waits_for[WAITS_FOR_SIZE];
};

static enum exit_code look_for_files(struct client_session *session,
                                     const struct export_copies *copies, struct export_copy *copy,
                                     struct copy_sight *sight)
{
    const struct client_context *client = session_context(session);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const enum exit_code exit_code = files_ask(session, copy, false, &response);
    const Tccp__VmExportStatus *status;

    if (session_refusal(session) == REFUSAL_NOT_FOUND) {
        return report_deleted(client, copies);
    }
    if (session_refusal(session) != REFUSAL_NONE) {
        return client_refuse(client, what, session_refusal_said(session));
    }
    CLIENT_TRY(exit_code);
    if (!status_take(response->vm_export, copy)) {
        return client_fail(client, EXIT_FAILED, "",
                           "cannot %s: the coordinator sent an unexpected response", what);
    }
    status = response->vm_export;
    if (*status->waits_for &&
        strncmp(status->waits_for, sight->waits_for, WAITS_FOR_SIZE - 1) != 0) {
        progress_hide(&sight->progress);
        client_note(client, "waiting for %s ...", status->waits_for);
    }
    (void)snprintf(sight->waits_for, sizeof sight->waits_for, "%s", status->waits_for);
    progress_update(&sight->progress, session, status->copied_size, status->copy_size);
    return EXIT_DONE;
}

enum exit_code export_copy_get(struct client_session *session, const struct export_copies *copies,
                               struct export_copy *copy)
{

    struct copy_sight sight = {.waits_for = ""};
    enum exit_code exit_code;

    client_note(session_context(session), "waiting until the node has exported the files ...");
    session_restart_timeout(session);
    vm_wait_patiently(session);
    session_heed_interruptions(session, true);
    session_set_waiting(session, "the node did not export the files in time",
                        "try again, with a longer --timeout");
    session_keep_refusals(session, true);
    copy->is_asked_for = true;
    while ((exit_code = look_for_files(session, copies, copy, &sight)) == EXIT_DONE &&
           !copy->folder[0] && copy->stored_size == 0) {
        uv_sleep(PAUSE_MS);
    }
    progress_hide(&sight.progress);
    session_keep_refusals(session, false);
    session_set_waiting(session, NULL, NULL);
    session_heed_interruptions(session, false);
    session_set_timeout(session, 0);
    return exit_code;
}

/* A disk that was detached meanwhile is not found. */
static bool files_release(struct client_session *session, const struct export_copy *copy)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    return !copy->is_asked_for || files_ask(session, copy, true, &response) == EXIT_DONE ||
           session_refusal(session) == REFUSAL_NOT_FOUND;
}

void export_copies_end(struct client_session *session, const struct export_copies *copies)
{
    const struct client_context *client = session_context(session);
    bool is_told = true;

    session_begin_anew(session);
    session_keep_refusals(session, true);
    for (unsigned i = 0; is_told && i < copies->count; i++) {
        is_told = files_release(session, &copies->at[i]);
    }
    if (!is_told) {
        client_warn(client, "export-left-behind",
                    "the exported files may stay in the image store or the export directory "
                    "for a day");
    }
    if (copies->owns_snapshots && (!is_told || snapshots_drop(session, copies) != EXIT_DONE)) {
        client_warn(client, "export-left-behind",
                    "the snapshot %s may be left behind; the next export on this machine deletes "
                    "it, or use "
                    "`tccpctl vm snapshot delete`",
                    copies->snapshot);
    }
    session_keep_refusals(session, false);
}

#include "lib/client/disk/snapshot_restore.h"

#include "lib/client/vm/vm_change.h"
#include "lib/client/vm/vm_hints.h"

static const char what[] = "restore the snapshot";

void snapshot_restore_free(struct snapshot_restore *restore)
{
    admin_response_cleanup(&restore->listing);
    admin_response_cleanup(&restore->response);
}

/* One that is being stopped anyway stays so. */
static void plan(struct snapshot_restore *restore, const Tccp__VmStatus *vm)
{
    restore->stops = !vm_has_ended(vm);
    restore->starts = restore->stops && !vm->stop_pending;
}

static Tccp__VmSnapshotRestore message_of(const struct snapshot_restore *restore, size_t index)
{
    Tccp__VmSnapshotRestore message = TCCP__VM_SNAPSHOT_RESTORE__INIT;

    message.vm = restore->disk.vm->vm;
    message.disk = restore->set.disks[index].status->id;
    message.name = restore->set.snapshots[index]->name;
    message.number = restore->set.snapshots[index]->number;
    return message;
}

static enum exit_code restore_ask(struct snapshot_restore *restore, struct client_session *session)
{
    struct joint_disks joint;
    enum exit_code exit_code = joint_disks_fill(session, &restore->set, &joint);

    ASSERT(restore->set.count > 0);
    for (size_t i = 0; exit_code == EXIT_DONE && i < restore->set.count - joint.count; i++) {
        Tccp__VmSnapshotRestore message = message_of(restore, i);

        message.more_disks = joint.pointers;
        message.n_more_disks = joint.count;
        tccp__admin_response__free_unpacked(TAKE(restore->response), NULL);
        exit_code = vm_ask(session, SESSION_CHANGE, what, restore->word, restore->disk.vm,
                           ADMIN_REQUEST(vm_snapshot_restore, &message), &restore->response);
        if (exit_code != EXIT_DONE && i > 0) {
            client_note(
                session_context(session),
                "only %zu of its disks would be restored at the next start: repeat this command, "
                "or cancel each restore with `tccpctl vm snapshot cancel-restore`",
                i);
        }
    }
    return exit_code;
}

static enum exit_code restore_check(const struct snapshot_restore *restore,
                                    struct client_session *session)
{
    const struct client_context *client = session_context(session);

    if (vm_is_saved(restore->disk.vm)) {
        const struct refusal refusal = refusal_make(REFUSAL_WRONG_STATE, "it is suspended to disk");

        return client_refuse_with(
            client, what, &refusal,
            vm_hint_to_run(restore->disk.vm, scoped_name_of(client, restore->word).text).text);
    }
    for (size_t i = 0; i < restore->set.count; i++) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;
        Tccp__VmSnapshotRestore message = message_of(restore, i);

        message.only_check = true;
        CLIENT_TRY(session_ask(session, SESSION_READ, what,
                               ADMIN_REQUEST(vm_snapshot_restore, &message), &response));
    }
    return restore->starts ? vm_policy_verify(session, &restore->subject.vm, false) : EXIT_DONE;
}

enum exit_code client_restore_prepare(struct client_session *session,
                                      const struct snapshot_request *request,
                                      struct snapshot_restore *restore)
{
    CLIENT_TRY(snapshot_look_up(session, what, request, true, &restore->listing, &restore->set));
    restore->word = request->word;
    restore->disk = restore->set.disks[0];
    restore->snapshot = restore->set.snapshots[0];
    CLIENT_TRY(vm_subject_of(session_context(session), what, restore->disk.vm, &restore->subject));
    plan(restore, restore->disk.vm);
    return restore_check(restore, session);
}

/* The question may have stood for long. Nothing is stopped or started that it did not name. */
static enum exit_code plan_again(struct snapshot_restore *restore, struct client_session *session)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const bool was_to_start = restore->starts;
    const Tccp__VmStatus *vm;

    CLIENT_TRY(restore_check(restore, session));
    CLIENT_TRY(vm_look_up(session, hex_digest(&restore->subject.vm).text, false, &response, &vm));
    plan(restore, vm);
    restore->starts &= was_to_start;
    return EXIT_DONE;
}

static enum exit_code stop_by_force(struct snapshot_restore *restore,
                                    struct client_session *session)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmStop stop = TCCP__VM_STOP__INIT;
    enum exit_code exit_code;

    stop.vm = restore->disk.vm->vm;
    session_keep_refusals(session, true);
    exit_code = vm_ask(session, SESSION_CHANGE, "stop the VM", restore->word, restore->disk.vm,
                       ADMIN_REQUEST(vm_stop, &stop), &response);
    session_keep_refusals(session, false);
    /* It has ended since the last look; if not, the restore is refused. */
    if (session_refusal(session) == REFUSAL_WRONG_STATE) {
        return EXIT_DONE;
    }
    if (session_refusal(session) != REFUSAL_NONE) {
        return client_refuse(session_context(session), "stop the VM",
                             session_refusal_said(session));
    }
    return exit_code == EXIT_DONE
               ? vm_wait_for_stop(session, &restore->subject,
                                  "the VM is still stopping, and nothing was restored: repeat the "
                                  "command, then run `tccpctl vm start`")
               : exit_code;
}

static enum exit_code start_again(struct snapshot_restore *restore, struct client_session *session)
{
    const struct client_context *client = session_context(session);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmStart start = TCCP__VM_START__INIT;
    enum exit_code exit_code;

    start.vm = restore->disk.vm->vm;
    exit_code = vm_ask(session, SESSION_CHANGE, "start the VM", restore->word, restore->disk.vm,
                       ADMIN_REQUEST(vm_start, &start), &response);
    if (exit_code != EXIT_DONE) {
        client_note(client, "%s is stopped, and will be restored to %s by `tccpctl vm start %s`",
                    restore->disk.vm->name, restore->snapshot->name,
                    scoped_name_of(client, restore->word).text);
        return exit_code;
    }
    CLIENT_TRY(vm_wait_for_start(session, &restore->subject, NULL));
    return vm_policy_verify(session, &restore->subject.vm, true);
}

enum exit_code client_restore_run(struct client_session *session, struct snapshot_restore *restore,
                                  bool was_delayed)
{
    const struct client_context *client = session_context(session);
    enum exit_code exit_code;

    if (restore->stops && was_delayed) {
        CLIENT_TRY(plan_again(restore, session));
    }
    if (restore->stops) {
        CLIENT_TRY(stop_by_force(restore, session));
    }
    exit_code = restore_ask(restore, session);
    if (exit_code != EXIT_DONE && restore->stops) {
        client_note(client, "%s was stopped: `tccpctl vm start %s` starts it",
                    restore->disk.vm->name, scoped_name_of(client, restore->word).text);
    }
    return exit_code == EXIT_DONE && restore->starts ? start_again(restore, session) : exit_code;
}

enum exit_code client_restore_cancel(struct client_session *session,
                                     const struct snapshot_request *request,
                                     Tccp__AdminResponse **ret_response)
{
    static const char action[] = "cancel the restore";
    const struct client_context *client = session_context(session);
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    struct snapshot_set set, pending = {0};
    struct joint_disks joint;
    const Tccp__VmStatus *vm;

    *ret_response = NULL;
    CLIENT_TRY(snapshot_disks_choose(session, action, request, &vms, &set));
    ASSERT(set.count > 0);
    vm = set.disks[0].vm;
    for (size_t i = 0; i < set.count; i++) {
        /* If no disk has a restore, the coordinator says so of the last one. */
        if (*set.disks[i].status->restore || (pending.count == 0 && i + 1 == set.count)) {
            pending.disks[pending.count++] = set.disks[i];
        }
    }
    CLIENT_TRY(joint_disks_fill(session, &pending, &joint));
    for (size_t i = 0; i < pending.count - joint.count; i++) {
        Tccp__VmRestoreCancel cancel = TCCP__VM_RESTORE_CANCEL__INIT;

        cancel.vm = vm->vm;
        cancel.disk = pending.disks[i].status->id;
        cancel.more_disks = joint.pointers;
        cancel.n_more_disks = joint.count;
        tccp__admin_response__free_unpacked(TAKE(*ret_response), NULL);
        CLIENT_TRY(session_ask(session, SESSION_CHANGE, action,
                               ADMIN_REQUEST(vm_restore_cancel, &cancel), ret_response));
    }
    for (size_t i = 0; !request->all_disks && i < listed_disk_count(vm); i++) {
        const struct listed_disk other = listed_disk_at(vm, i);

        if (*other.status->restore && strcmp(other.name, set.disks[0].name) != 0) {
            client_alert(client, "restore-pending",
                         "%s still goes back to the snapshot %s at the next start: `tccpctl vm "
                         "snapshot cancel-restore %s --all-disks` cancels that too",
                         listed_disk_title(&other).text, other.status->restore,
                         scoped_name_of(client, request->word).text);
        }
    }
    return EXIT_DONE;
}

#include "lib/client/backup/backup_schedule.h"

#include "lib/base/message.h"
#include "lib/client/backup/backup_history.h"
#include "lib/client/backup/bucket_choice.h"
#include "lib/client/base/size_text.h"
#include "lib/client/disk/disk_find.h"
#include "lib/client/session/progress.h"
#include "lib/client/vm/vm_tpm.h"
#include "lib/client/vm/vm_wait.h"

#include <stdio.h>

enum { DAY_S = 86400, BACKUPS_LEVEL = 8 };

enum exit_code backup_status_ask(struct client_session *session, const struct digest *vm,
                                 Tccp__AdminResponse **ret_response)
{
    static const char what[] = "ask for the VM's backups";
    Tccp__VmBackupsGet request = TCCP__VM_BACKUPS_GET__INIT;
    const Tccp__VmBackups *status;

    request.vm = protobuf_data(digest_view(vm));
    request.all_places = true;
    CLIENT_TRY(
        session_ask_if_known(session, what, ADMIN_REQUEST(vm_backups_get, &request), ret_response));
    if (!*ret_response) {
        return session_require_level(session, what, BACKUPS_LEVEL, "incremental backups need",
                                     "ask the operator to upgrade the coordinator")
                   ?: EXIT_FAILED;
    }
    status = (*ret_response)->vm_backups;
    return !status->plan || (status->plan->place.len == SHA256_SIZE &&
                             backup_directory_is_valid(status->directory))
               ? EXIT_DONE
               : client_fail_status(session_context(session), what, STATUS_MALFORMED);
}

enum exit_code backup_store_open(struct client_session *session, struct backup_location *location)
{
    CLIENT_TRY(store_client_open(session, &location->store));
    return location->store.objects
               ? EXIT_DONE
               : client_fail(session_context(session), EXIT_FAILED,
                             "ask the operator to configure the same image store on all members",
                             "the backups are in the image store, but the leader names none");
}

enum exit_code backup_plan_open(struct client_session *session, const struct owned_vm *vm,
                                const Tccp__VmBackups *status, struct backup_location *location)
{
    const struct client_context *client = session_context(session);
    OWN(backup_destination) struct backup_destination destination = {.ca = {0}};

    if (status->plan->destination.len == 0) {
        return backup_store_open(session, location);
    }
    CLIENT_TRY(client_check(client, "open the destination of the backups",
                            backup_destination_open(protobuf_view(status->plan->destination),
                                                    vm->secret.key, &vm->id, &destination)));
    return backup_location_open_bucket(client, &destination, location);
}

/* --- the plan --- */

static enum exit_code plan_send(struct client_session *session, const struct digest *vm,
                                Tccp__VmBackupPlan *plan, bool keeps_destination)
{
    Tccp__VmBackupSchedule request = TCCP__VM_BACKUP_SCHEDULE__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    request.vm = protobuf_data(digest_view(vm));
    request.plan = plan;
    request.keeps_destination = keeps_destination;
    session_begin_anew(session);
    return session_ask(session, SESSION_CHANGE, "change the schedule of backups",
                       ADMIN_REQUEST(vm_backup_schedule, &request), &response);
}

enum exit_code backup_schedule_forget(struct client_session *session, const struct digest *vm,
                                      struct view earlier_place)
{
    Tccp__VmBackupSchedule request = TCCP__VM_BACKUP_SCHEDULE__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    request.vm = protobuf_data(digest_view(vm));
    request.forgotten_place = protobuf_data(earlier_place);
    return session_ask(session, SESSION_CHANGE, "forget the backups",
                       ADMIN_REQUEST(vm_backup_schedule, &request), &response);
}

static enum exit_code times_apply(const struct client_context *client,
                                  const struct schedule_change *change, Tccp__VmBackupPlan *plan)
{
    const uint32_t former_s = plan->interval_s;

    plan->keep = change->keep ?: plan->keep ?: BACKUP_KEEP_DEFAULT;
    plan->full_every = change->full_every ?: plan->full_every ?: BACKUP_FULL_EVERY_DEFAULT;
    plan->interval_s =
        change->turns_off ? 0 : change->interval_s ?: former_s ?: change->has_time_of_day ? DAY_S : 0;
    if (plan->interval_s == 0) {
        plan->offset_s = 0;
    } else if (change->has_time_of_day) {
        if (plan->interval_s % DAY_S != 0 && DAY_S % plan->interval_s != 0) {
            return client_fail_usage(client, "--at needs an interval of whole days, or one that "
                                             "divides a day");
        }
        plan->offset_s =
            (uint32_t)((now_s() / DAY_S * DAY_S + change->time_of_day_s) % plan->interval_s);
    } else if (plan->interval_s != former_s) {
        plan->offset_s = (uint32_t)(now_s() % plan->interval_s);
    }
    return EXIT_DONE;
}

static enum exit_code image_store_choose(struct client_session *session, const struct owned_vm *vm,
                                         struct digest *ret_place)
{
    const struct client_context *client = session_context(session);
    OWN(store_client) struct store_client store = {.replaces = false};

    CLIENT_TRY(store_client_open(session, &store));
    if (!store_client_has_login(&store)) {
        return client_fail(
            client, EXIT_FAILED,
            phrase_of("ask the operator for one, or name a bucket of your own: `tccpctl "
                      "vm backup schedule %s --to URL --region REGION --login-file FILE`",
                      scoped_name_of(client, vm->name).text)
                .text,
            "cannot back up %s: you have no login to an image store", vm->name);
    }
    *ret_place = store.customer;
    return EXIT_DONE;
}

enum exit_code backup_schedule_set(struct client_session *session, const struct owned_vm *vm,
                                   const struct schedule_change *change)
{
    const struct client_context *client = session_context(session);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmBackupPlan plan = TCCP__VM_BACKUP_PLAN__INIT;
    OWN(bytes) struct bytes box = {0};
    const Tccp__VmBackups *former;
    struct digest place;
    bool keeps_destination;

    CLIENT_TRY(vm_lasting_check(client, "back up the VM", vm->status));
    CLIENT_TRY(backup_status_ask(session, &vm->id, &response));
    former = response->vm_backups;
    if (former->plan) {
        plan = *former->plan;
    }
    CLIENT_TRY(times_apply(client, change, &plan));
    keeps_destination = former->plan && !change->bucket && !change->to_image_store;
    if (!keeps_destination) {
        CLIENT_TRY(change->bucket ? bucket_choose(client, vm, change->bucket, &place, &box)
                                  : image_store_choose(session, vm, &place));
        plan.place = protobuf_data(digest_view(&place));
        plan.destination = protobuf_data(bytes_view(&box));
    }
    if (!keeps_destination && former->plan) {
        CLIENT_TRY(backup_history_check_move(session, vm, former, &plan));
    }
    if (!former->plan && vm->status->vtpm) {
        vm_tpm_warn(client, VTPM_NOT_IN_BACKUP);
    }
    return plan_send(session, &vm->id, &plan, keeps_destination);
}

/* --- one more --- */

struct backup_wait {
    struct client_session *session;
    const struct owned_vm *vm;
    uint64_t request;
    Tccp__AdminResponse **response; /* the latest */
    struct progress progress;
    struct phrase waits_for;
};

static enum exit_code backup_look(void *argument, UNUSED const Tccp__VmStatus *listed,
                                  bool *ret_is_over)
{
    struct backup_wait *wait = argument;
    const struct client_context *client = session_context(wait->session);
    const Tccp__VmBackups *status;

    admin_response_cleanup(wait->response);
    *wait->response = NULL;
    CLIENT_TRY(backup_status_ask(wait->session, &wait->vm->id, wait->response));
    status = (*wait->response)->vm_backups;
    *ret_is_over = status->answered >= wait->request || status->requested < wait->request;
    if (*ret_is_over || strcmp(status->waits_for, wait->waits_for.text) != 0) {
        progress_hide(&wait->progress);
    }
    if (*ret_is_over &&
        (*status->failure || status->requested < wait->request || status->n_kept == 0)) {
        return client_fail(client, EXIT_FAILED, "the VM and its earlier backups are not affected",
                           "the backup of %s has failed: %s", wait->vm->name,
                           *status->failure ? status->failure
                                            : "its destination was changed meanwhile");
    }
    if (*status->waits_for && strcmp(status->waits_for, wait->waits_for.text) != 0) {
        client_note(client, "the backup is waiting: %s", status->waits_for);
    }
    wait->waits_for = phrase_of("%s", status->waits_for);
    if (status->uploaded_size > 0) {
        progress_update_line(
            &wait->progress, wait->session, status->uploaded_size,
            phrase_of("uploaded %s", size_show_rounded(status->uploaded_size).text).text);
    }
    return EXIT_DONE;
}

static enum exit_code backup_await(struct backup_wait *wait)
{
    const struct client_context *client = session_context(wait->session);
    const struct phrase hint =
        phrase_of("the backup continues: `tccpctl vm backup schedule %s` shows it",
                  scoped_name_of(client, wait->vm->name).text);
    struct vm_subject subject;
    enum exit_code exit_code;

    CLIENT_TRY(vm_subject_of(client, "back up the VM", wait->vm->status, &subject));
    vm_wait_patiently(wait->session);
    exit_code = vm_wait(wait->session, &(struct vm_wait){.subject = &subject,
                                                         .until = "is backed up",
                                                         .still = "waiting for its backup",
                                                         .hint = hint.text,
                                                         .look = backup_look,
                                                         .argument = wait,
                                                         .takes_end = true,
                                                         .takes_suspension = true});
    progress_hide(&wait->progress);
    return exit_code;
}

enum exit_code backup_create(struct client_session *session, const struct owned_vm *vm,
                             bool is_full, bool waits, Tccp__AdminResponse **ret_response)
{
    Tccp__VmBackupCreate request = TCCP__VM_BACKUP_CREATE__INIT;
    OWN(admin_response) Tccp__AdminResponse *before = NULL;
    OWN(admin_response) Tccp__AdminResponse *done = NULL;

    CLIENT_TRY(backup_status_ask(session, &vm->id, &before));
    if (!before->vm_backups->plan) {
        CLIENT_TRY(backup_schedule_set(session, vm, &(struct schedule_change){0}));
        client_note(session_context(session),
                    "the backups of %s go to the image store, which keeps at least the last %d; "
                    "`tccpctl vm backup schedule` changes that",
                    vm->name, BACKUP_KEEP_DEFAULT);
    }
    request.vm = protobuf_data(digest_view(&vm->id));
    request.full = is_full;
    CLIENT_TRY(session_ask(session, SESSION_CHANGE, "back up the VM",
                           ADMIN_REQUEST(vm_backup_create, &request), &done));
    CLIENT_TRY(backup_status_ask(session, &vm->id, ret_response));
    return waits ? backup_await(
                       &(struct backup_wait){.session = session,
                                             .vm = vm,
                                             .request = (*ret_response)->vm_backups->requested,
                                             .response = ret_response})
                 : EXIT_DONE;
}

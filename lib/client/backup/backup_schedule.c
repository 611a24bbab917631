#include "lib/client/backup/backup_schedule.h"

#include "lib/base/message.h"
#include "lib/client/backup/backup_history.h"
#include "lib/client/backup/bucket_choice.h"
#include "lib/client/base/size_text.h"
#include "lib/client/disk/disk_find.h"
#include "lib/client/session/progress.h"
#include "lib/client/vm/vm_tpm.h"
#include "lib/client/vm/vm_wait.h"
#include "lib/protocol/vm/vm_spec_forms.h"

#include <stdio.h>

enum { DAY_S = 86400, BACKUPS_LEVEL = 8, PERIODS_LEVEL = 9, NAMED_COUNT_MAX = 8 };

static enum exit_code status_ask(struct client_session *session, const struct digest *vm,
                                 Tccp__VmBackupPlan *preview, Tccp__AdminResponse **ret_response)
{
    static const char what[] = "ask for the VM's backups";
    Tccp__VmBackupsGet request = TCCP__VM_BACKUPS_GET__INIT;
    const Tccp__VmBackups *status;

    request.vm = protobuf_data(digest_view(vm));
    request.plan = preview;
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

enum exit_code backup_sealed_open(struct client_session *session,
                                  const struct backup_lineage *lineage, struct view box,
                                  struct backup_location *location)
{
    const struct client_context *client = session_context(session);
    OWN(backup_destination) struct backup_destination destination = {.ca = {0}};

    if (box.size > 0) {
        CLIENT_TRY(client_check(client, "open the destination of the backups",
                                backup_lineage_open_destination(lineage, box, &destination)));
        return backup_location_open_bucket(client, &destination, location);
    }
    session_restart_timeout(session);
    CLIENT_TRY(store_client_open(session, &location->store));
    return location->store.objects
               ? EXIT_DONE
               : client_fail(client, EXIT_FAILED,
                             "ask the operator to configure the same image store on all members",
                             "the backups are in the image store, but the leader names none");
}

enum exit_code backup_status_ask(struct client_session *session, const struct digest *vm,
                                 Tccp__AdminResponse **ret_response)
{
    return status_ask(session, vm, NULL, ret_response);
}

enum exit_code backup_plan_open(struct client_session *session, const struct owned_vm *vm,
                                const Tccp__VmBackups *status, struct backup_location *location)
{
    OWN(backup_lineage) struct backup_lineage lineage = {0};

    CLIENT_TRY(client_check(session_context(session), "open the destination of the backups",
                            backup_lineage_open((struct view){0}, owned_vm_holder(vm), &lineage)));
    return backup_sealed_open(session, &lineage, protobuf_view(status->plan->destination),
                              location);
}

struct phrase backup_problem_hint(const struct client_context *client, const char *name,
                                  uint32_t problem)
{
    const struct phrase vm = phrase_of("%s", scoped_name_of(client, name).text);

    switch ((enum backup_problem)problem) {
    case BACKUP_NEEDS_DESTINATION:
        return phrase_of("run `tccpctl vm backup schedule %s` with --to URL and the bucket's "
                         "options, or with --to image-store",
                         vm.text);
    case BACKUP_NEEDS_POLICY:
        return phrase_of("ask the operator for a node that satisfies `tccpctl vm policy show %s`",
                         vm.text);
    case BACKUP_NEEDS_UPGRADE:
        return phrase_of("ask the operator to upgrade the VM's node");
    case BACKUP_NEEDS_START:
        return phrase_of("`tccpctl vm start %s` lets the backups continue", vm.text);
    case BACKUP_FAILED:
        return phrase_of("`tccpctl vm backup create %s --wait` tries again now", vm.text);
    case BACKUP_CURRENT:
    case BACKUP_OVERDUE:
    case BACKUP_PROBLEM_COUNT:
        break;
    }
    return phrase_of("ask the operator if this persists");
}

/* --- the plan --- */

enum exit_code backup_schedule_forget(struct client_session *session, const struct digest *vm,
                                      struct view place)
{
    Tccp__VmBackupSchedule request = TCCP__VM_BACKUP_SCHEDULE__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    request.vm = protobuf_data(digest_view(vm));
    request.forgotten_place = protobuf_data(place);
    return session_ask(session, SESSION_CHANGE, "forget the backups",
                       ADMIN_REQUEST(vm_backup_schedule, &request), &response);
}

static uint32_t period_of(const struct schedule_change *change, enum backup_period period,
                          uint32_t former)
{
    return change->has_periods[period] ? change->keep_periods[period] : former;
}

enum exit_code backup_plan_change(const struct client_context *client,
                                  const struct schedule_change *change, Tccp__VmBackupPlan *plan)
{
    const uint32_t former_s = plan->interval_s;

    plan->keep = change->keep ?: plan->keep ?: BACKUP_KEEP_DEFAULT;
    plan->keep_daily = period_of(change, BACKUP_DAILY, plan->keep_daily);
    plan->keep_weekly = period_of(change, BACKUP_WEEKLY, plan->keep_weekly);
    plan->keep_monthly = period_of(change, BACKUP_MONTHLY, plan->keep_monthly);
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

static enum exit_code periods_check(struct client_session *session, const Tccp__VmBackupPlan *plan)
{
    const struct backup_plan times = backup_plan_of_message(plan);

    if (backup_plan_size(&times) > BACKUP_KEEP_MAX) {
        return client_fail_usage(session_context(session),
                                 "that would keep about %llu backups with the increments that they "
                                 "need, but %d is the limit: keep fewer, or lower --full-every",
                                 (unsigned long long)backup_plan_size(&times), BACKUP_KEEP_MAX);
    }
    return backup_plan_size(&times) > times.keep
               ? session_require_level(session, "change the schedule of backups", PERIODS_LEVEL,
                                       "daily, weekly and monthly backups need",
                                       "ask the operator to upgrade the coordinator")
               : EXIT_DONE;
}

/* Names the backups that the plan would drop, or returns an empty text. */
static struct phrase dropped_show(const Tccp__VmBackups *former, const Tccp__VmBackups *preview,
                                  uint32_t keep)
{
    struct phrase names = {""};
    size_t count = 0;

    /* An earlier release gives no reasons, and keeps at least the last one. */
    if (preview->n_kept > 0 && preview->kept[preview->n_kept - 1]->reasons == 0) {
        return keep < former->plan->keep && keep < preview->n_kept
                   ? phrase_of("the chains before the last %u backups", keep)
                   : names;
    }
    for (size_t i = 0; i < preview->n_kept; i++) {
        if ((preview->kept[i]->reasons & ~BACKUP_KEPT_SPARED) == 0 && count++ < NAMED_COUNT_MAX) {
            names = phrase_of("%s%s%s", names.text, count > 1 ? ", " : "",
                              backup_name_of(preview->kept[i]->time_s).text);
        }
    }
    return count > NAMED_COUNT_MAX
               ? phrase_of("%s and %zu later ones", names.text, count - NAMED_COUNT_MAX)
               : names;
}

static enum exit_code deletions_announce(struct client_session *session, const struct owned_vm *vm,
                                         const struct schedule_change *change,
                                         const Tccp__VmBackups *former,
                                         Tccp__VmBackupSchedule *request)
{
    OWN(admin_response) Tccp__AdminResponse *preview = NULL;
    struct phrase dropped;
    bool waits;

    if (former->n_kept == 0) {
        return EXIT_DONE;
    }
    session_restart_timeout(session);
    CLIENT_TRY(status_ask(session, &vm->id, request->plan, &preview));
    dropped = dropped_show(former, preview->vm_backups, request->plan->keep);
    if (!*dropped.text) {
        return EXIT_DONE;
    }
    waits = !change->confirm && preview->vm_backups->has_retention;
    client_alert(session_context(session), "backups-dropped",
                 "this schedule deletes backups of %s: %s%s", vm->name, dropped.text,
                 waits ? "; they stay for a day, and setting the old values again saves them" : "");
    request->deletes_at_once = change->confirm != NULL;
    return change->confirm ? change->confirm(change->argument) : EXIT_DONE;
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
    Tccp__VmBackupSchedule request = TCCP__VM_BACKUP_SCHEDULE__INIT;
    OWN(admin_response) Tccp__AdminResponse *done = NULL;

    CLIENT_TRY(vm_lasting_check(client, "back up the VM", vm->status));
    CLIENT_TRY(backup_status_ask(session, &vm->id, &response));
    former = response->vm_backups;
    if (former->plan) {
        plan = *former->plan;
    }
    CLIENT_TRY(backup_plan_change(client, change, &plan));
    CLIENT_TRY(periods_check(session, &plan));
    request.vm = protobuf_data(digest_view(&vm->id));
    request.plan = &plan;
    request.sets_periods = true;
    if (change->is_dry_run) {
        return deletions_announce(session, vm, change, former, &request);
    }
    request.keeps_destination = former->plan && !change->bucket && !change->to_image_store;
    if (!request.keeps_destination) {
        CLIENT_TRY(change->bucket ? bucket_choose(client, vm, change->bucket, &place, &box)
                                  : image_store_choose(session, vm, &place));
        plan.place = protobuf_data(digest_view(&place));
        plan.destination = protobuf_data(bytes_view(&box));
    }
    if (!request.keeps_destination && former->plan) {
        CLIENT_TRY(backup_history_check_move(session, vm, former, &plan));
    }
    if (change->bucket) {
        CLIENT_TRY(backup_history_share_keys(vm, former, bytes_view(&box)));
    }
    if (!former->plan && vm->status->vtpm) {
        vm_tpm_warn(client, VTPM_NOT_IN_BACKUP);
    }
    CLIENT_TRY(deletions_announce(session, vm, change, former, &request));
    session_begin_anew(session);
    return session_ask(session, SESSION_CHANGE, "change the schedule of backups",
                       ADMIN_REQUEST(vm_backup_schedule, &request), &done);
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
        return client_fail(client, EXIT_FAILED, "the earlier backups are not affected",
                           "the backup of %s has failed: %s", wait->vm->name,
                           *status->failure ? status->failure
                                            : "its destination was changed meanwhile");
    }
    if (!*ret_is_over && status->running_s == 0 && backup_problem_blocks(status->problem)) {
        progress_hide(&wait->progress);
        return client_fail(
            client, EXIT_FAILED, backup_problem_hint(client, wait->vm->name, status->problem).text,
            "the backup of %s cannot begin: %s", wait->vm->name, status->problem_detail);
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

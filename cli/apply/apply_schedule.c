#include "cli/apply/apply_schedule.h"

#include "lib/client/backup/bucket_choice.h"
#include "lib/client/backup/vm_extras.h"
#include "lib/protocol/vm/vm_spec_forms.h"

enum { DAY_S = 86400 };

static struct phrase plan_show(const Tccp__VmBackupPlan *message)
{
    const struct backup_plan plan = backup_plan_of_message(message);

    return vm_extras_show_plan(&plan);
}

static bool is_same_bucket(const struct owned_vm *vm, const Tccp__VmBackupPlan *plan,
                           const struct backup_destination *wanted)
{
    OWN(backup_destination) struct backup_destination actual = {.ca = {0}};

    return plan &&
           bucket_open(vm, (struct view){0}, protobuf_view(plan->destination), &actual) ==
               STATUS_OK &&
           strcmp(actual.store.url, wanted->store.url) == 0 &&
           strcmp(actual.store.region, wanted->store.region) == 0 &&
           image_store_has_same_login(&actual.store, &wanted->store) &&
           view_equal(bytes_view(&actual.ca), bytes_view(&wanted->ca));
}

enum exit_code apply_schedule_compare(struct client_session *session, struct apply_survey *survey)
{
    const struct vm_file *file = survey->file;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmBackups none = TCCP__VM_BACKUPS__INIT, *status = &none;
    Tccp__VmBackupPlan plan = TCCP__VM_BACKUP_PLAN__INIT;
    struct phrase before = {"none"}, after;
    struct schedule_change *change = &survey->schedule;

    if (!file->has_schedule) {
        return EXIT_DONE;
    }
    if (survey->vm.status) {
        CLI_TRY(backup_status_ask(session, &survey->vm.id, &response));
        status = response->vm_backups;
    }
    if (status->plan) {
        plan = *status->plan;
        before = plan_show(&plan);
    }
    *change = file->schedule;
    if (change->bucket && is_same_bucket(&survey->vm, status->plan, &file->destination)) {
        change->bucket = NULL;
    }
    change->to_image_store &=
        !status->plan || status->plan->destination.len > 0 || status->needs_destination;
    /* Setting the same time again would move a weekly backup to today's day of the week. */
    if (plan.interval_s > DAY_S && plan.interval_s == (change->interval_s ?: plan.interval_s)) {
        change->has_time_of_day &= plan.offset_s % DAY_S != change->time_of_day_s;
    }
    CLI_TRY(backup_plan_change(session_context(session), change, &plan));
    after = plan_show(&plan);
    if (change->bucket) {
        after =
            phrase_of("%s --to %s, with the file's login", after.text, file->destination.store.url);
    } else if (change->to_image_store) {
        after = phrase_of("%s --to image-store", after.text);
    }
    survey->difference.schedule = strcmp(before.text, after.text) != 0 &&
                                  (status->plan || !change->turns_off || change->bucket);
    survey->schedule_text = phrase_of("%s -> %s", before.text, after.text);
    survey->lacks_destination =
        status->needs_destination && !change->bucket && !change->to_image_store;
    return EXIT_DONE;
}

enum exit_code apply_schedule_announce(const struct cli *cli, struct client_session *session,
                                       const struct apply_survey *survey)
{
    struct schedule_change change = survey->schedule;

    if (survey->lacks_destination) {
        client_alert(&cli->client, "backups-stopped",
                     "the backups of %s have stopped, because an administrator was removed: %s",
                     survey->file->name,
                     survey->file->schedule.bucket
                         ? "revoke the bucket's login, and put a new one into backup-login-file"
                         : "name the destination in backup-to, for a bucket with a new login");
    }
    if (!survey->difference.schedule) {
        return EXIT_DONE;
    }
    note(cli, "the backups of %s: %s", survey->file->name, survey->schedule_text.text);
    change.is_dry_run = true;
    return survey->vm.status ? backup_schedule_set(session, &survey->vm, &change)
                             : session_require_level(session, "apply the files", VM_EXTRAS_LEVEL,
                                                     "scheduled backups need",
                                                     "ask the operator to upgrade the coordinator");
}

static enum exit_code deletion_confirm(const void *cli)
{
    return confirm(cli, "Change the schedule, and delete them now");
}

enum exit_code apply_schedule_set(const struct cli *cli, struct client_session *session,
                                  const struct apply_survey *survey)
{
    struct schedule_change change = survey->schedule;

    /* Pipelines always pass --yes, so only a person can skip the day that a deletion waits. */
    change.confirm = can_ask(cli) ? deletion_confirm : NULL;
    change.argument = cli;
    return backup_schedule_set(session, &survey->vm, &change);
}

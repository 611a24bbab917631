#include "cli/apply/apply_schedule.h"

#include "lib/client/vm/vm_extras.h"
#include "lib/protocol/vm/vm_spec_forms.h"

enum { DAY_S = 86400 };

static struct backup_plan plan_overlay(struct backup_plan plan,
                                       const struct schedule_change *change)
{
    const uint32_t former_s = plan.interval_s;

    plan.keep = change->keep ?: plan.keep;
    plan.full_every = change->full_every ?: plan.full_every;
    if (change->interval_s != 0 || change->turns_off) {
        plan.interval_s = change->interval_s;
    } else if (change->has_time_of_day && former_s == 0) {
        plan.interval_s = DAY_S;
    }
    if (plan.interval_s != 0 && (change->has_time_of_day || plan.interval_s != former_s)) {
        plan.offset_s = (uint32_t)((change->has_time_of_day ? change->time_of_day_s : now_s()) %
                                   plan.interval_s);
    }
    return plan;
}

static bool is_same_bucket(const struct owned_vm *vm, const Tccp__VmBackupPlan *plan,
                           const struct backup_destination *wanted)
{
    OWN(backup_destination) struct backup_destination actual = {.ca = {0}};

    return plan &&
           backup_destination_open(protobuf_view(plan->destination), vm->secret.key, &vm->id,
                                   &actual) == STATUS_OK &&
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
    struct backup_plan plan = {.keep = BACKUP_KEEP_DEFAULT,
                               .full_every = BACKUP_FULL_EVERY_DEFAULT};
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
        plan = backup_plan_of_message(status->plan);
        before = vm_extras_show_plan(&plan);
    }
    *change = file->schedule;
    if (change->bucket && is_same_bucket(&survey->vm, status->plan, &file->destination)) {
        change->bucket = NULL;
    }
    change->to_image_store &=
        !status->plan || status->plan->destination.len > 0 || status->needs_destination;
    plan = plan_overlay(plan, change);
    after = vm_extras_show_plan(&plan);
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
    if (survey->lacks_destination) {
        client_alert(&cli->client, "backups-stopped",
                     "the backups of %s have stopped, because an administrator was removed: name "
                     "the destination in backup-to, for a bucket with a new login",
                     survey->file->name);
    }
    if (!survey->difference.schedule) {
        return EXIT_DONE;
    }
    note(cli, "the backups of %s: %s", survey->file->name, survey->schedule_text.text);
    return session_require_level(session, "apply the files", VM_EXTRAS_LEVEL,
                                 "scheduled backups need",
                                 "ask the operator to upgrade the coordinator");
}

enum exit_code apply_schedule_set(UNUSED const struct cli *cli, struct client_session *session,
                                  const struct apply_survey *survey)
{
    return backup_schedule_set(session, &survey->vm, &survey->schedule);
}

#include "lib/client/backup/vm_extras.h"

#include "lib/base/time_text.h"
#include "lib/client/backup/backup_schedule.h"
#include "lib/client/backup/bucket_choice.h"
#include "lib/client/disk/owner_change.h"
#include "lib/client/vm/owned_labels.h"
#include "lib/protocol/vm/vm_spec_forms.h"

enum { DAY_S = 86400 };

/* --- reading --- */

static enum exit_code schedule_read(struct client_session *session, const struct owned_vm *vm,
                                    struct vm_spec_schedule *schedule,
                                    struct backup_destination *bucket)
{
    OWN(admin_response) Tccp__AdminResponse *status = NULL, *response = NULL;
    const Tccp__VmBackupPlan *plan;

    CLIENT_TRY(session_ask_status(session, &status));
    if (status->status->level < VM_EXTRAS_LEVEL) {
        return EXIT_DONE;
    }
    CLIENT_TRY(backup_status_ask(session, &vm->id, &response));
    plan = response->vm_backups->plan;
    if (!plan || plan->interval_s == 0) {
        return EXIT_DONE;
    }
    schedule->plan = backup_plan_of_message(plan);
    schedule->has_bucket = plan->destination.len > 0;
    /* A member of release 0.4 only says that the backups wait for something. */
    if (!schedule->has_bucket || !bucket || response->vm_backups->needs_destination ||
        (!response->vm_backups->has_retention && *response->vm_backups->waits_for)) {
        return EXIT_DONE;
    }
    schedule->bucket = bucket;
    return client_check(
        session_context(session), "open the destination of the backups",
        bucket_open(vm, (struct view){0}, protobuf_view(plan->destination), bucket));
}

enum exit_code vm_extras_read(struct client_session *session, const struct owned_vm *vm,
                              struct vm_spec *spec, struct backup_destination *bucket)
{
    const struct owner_draft present = owner_draft_of_vm(vm);

    if (owned_labels_verify(vm, &spec->labels, NULL) != STATUS_OK) {
        client_alert(session_context(session), "setting-not-carried",
                     "the labels of %s are left out, because no owner has signed them", vm->name);
    }
    vm_spec_set_owners(spec, &present.table, &vm->owners);
    spec->schedule = (struct vm_spec_schedule){.has_bucket = false};
    return schedule_read(session, vm, &spec->schedule, bucket);
}

/* --- for people --- */

static bool has_time_of_day(const struct backup_plan *plan)
{
    return plan->interval_s % DAY_S == 0 || DAY_S % plan->interval_s == 0;
}

struct phrase vm_extras_show_plan(const struct backup_plan *plan)
{
    static const char *const periods[BACKUP_PERIOD_COUNT] = {"daily", "weekly", "monthly"};
    const unsigned minute = plan->offset_s % DAY_S / 60;
    struct phrase options = phrase_of("--off");

    if (plan->interval_s != 0) {
        options = phrase_of("--every %s", duration_show(plan->interval_s).text);
    }
    if (plan->interval_s != 0 && has_time_of_day(plan)) {
        options = phrase_of("%s --at %02u:%02u", options.text, minute / 60, minute % 60);
    }
    options = phrase_of("%s --keep %u --full-every %u", options.text, plan->keep, plan->full_every);
    for (unsigned i = 0; i < BACKUP_PERIOD_COUNT; i++) {
        if (plan->keep_periods[i] != 0) {
            options = phrase_of("%s --keep-%s %u", options.text, periods[i], plan->keep_periods[i]);
        }
    }
    return options;
}

struct phrase vm_extras_show_owners(const struct vm_spec *spec)
{
    struct phrase owners = {""};

    for (unsigned i = 0; i < spec->owner_count; i++) {
        owners = phrase_of("%s%skey %s (%s)", owners.text, i > 0 ? ", " : "",
                           hex_short(digest_view(&spec->owners[i].key_id)).text,
                           owner_role_name(spec->owners[i].role));
    }
    return owners;
}

void vm_extras_warn_lost(const struct client_context *client, const struct vm_field *field,
                         const struct vm_spec *spec, const char *why)
{
    const char *name = spec->settings.name;
    struct phrase text =
        phrase_of("labels (%s): set them with `tccpctl vm label %s KEY=VALUE`", why, name);

    if (field->type == VM_FIELD_OWNERS) {
        text = phrase_of("other owners (%s): its source had %s; add them with `tccpctl vm owner "
                         "add %s FILE --role ROLE`",
                         why, vm_extras_show_owners(spec).text, name);
    } else if (field->type == VM_FIELD_SCHEDULE) {
        text =
            phrase_of("scheduled backups (%s): set them with `tccpctl vm backup schedule %s %s%s`",
                      why, name, vm_extras_show_plan(&spec->schedule.plan).text,
                      spec->schedule.has_bucket ? " --to URL --login-file FILE" : "");
    }
    client_alert(client, "setting-not-carried", "%s has no %s", name, text.text);
}

/* --- applying --- */

static enum exit_code owners_apply(struct client_session *session, const struct owned_vm *vm,
                                   const struct vm_spec *spec)
{
    const struct digest caller = session_caller(session);
    struct owner_draft draft = owner_draft_of_vm(vm);

    if (draft.shown.number > 0) {
        return EXIT_DONE;
    }
    for (const struct vm_spec_owner *owner = spec->owners; owner < spec->owners + spec->owner_count;
         owner++) {
        if (!digest_equal(&owner->key_id, &caller) &&
            !(owner->role == OWNER_ADMIN
                  ? owner_draft_set(&draft, owner->key, OWNER_ADMIN)
                  : owner_table_set(&draft.table, &owner->key_id, owner->role))) {
            return client_fail(session_context(session), EXIT_FAILED, "",
                               "%s would have more than %d owners", vm->name, OWNER_COUNT_MAX);
        }
    }
    return owners_change_vm(&(struct owner_job){.session = session}, vm, &draft);
}

static enum exit_code schedule_apply(struct client_session *session, const struct owned_vm *vm,
                                     const struct vm_field *field, const struct vm_spec *spec)
{
    const struct backup_plan *plan = &spec->schedule.plan;
    const struct bucket_options bucket = {.loaded = spec->schedule.bucket};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct schedule_change change = {.interval_s = plan->interval_s,
                                     .keep = plan->keep,
                                     .full_every = plan->full_every,
                                     .has_time_of_day = has_time_of_day(plan),
                                     .time_of_day_s = plan->offset_s % DAY_S,
                                     .bucket = bucket.loaded ? &bucket : NULL};

    CLIENT_TRY(backup_status_ask(session, &vm->id, &response));
    if (response->vm_backups->plan) {
        return EXIT_DONE;
    }
    if (spec->is_ephemeral || (spec->schedule.has_bucket && !bucket.loaded)) {
        vm_extras_warn_lost(session_context(session), field, spec,
                            spec->is_ephemeral ? "they need a persistent disk"
                                               : "the bucket needs a new login");
        return EXIT_DONE;
    }
    for (unsigned i = 0; i < BACKUP_PERIOD_COUNT; i++) {
        change.keep_periods[i] = plan->keep_periods[i];
        change.has_periods[i] = true;
    }
    return backup_schedule_set(session, vm, &change);
}

static enum exit_code row_apply(struct client_session *session, const struct digest *id,
                                const struct vm_field *field, const struct vm_spec *spec)
{
    OWN(owned_vm) struct owned_vm vm = {0};

    session_restart_timeout(session);
    CLIENT_TRY(vm_owner_open_by_id(session, id, &vm));
    if (field->type == VM_FIELD_OWNERS) {
        return owners_apply(session, &vm, spec);
    }
    if (field->type == VM_FIELD_SCHEDULE) {
        return schedule_apply(session, &vm, field, spec);
    }
    return vm.status->signed_labels.len == 0 ? owned_labels_set(session, &vm, &spec->labels)
                                             : EXIT_DONE;
}

enum exit_code vm_extras_apply(struct client_session *session, const struct digest *vm,
                               const struct vm_spec *spec)
{
    enum exit_code exit_code = EXIT_DONE;

    for (const struct vm_field *field = vm_fields; field->key; field++) {
        if (!field->carry_word || !vm_field_is_set(field, spec)) {
            continue;
        }
        if (exit_code == EXIT_DONE) {
            exit_code = row_apply(session, vm, field, spec);
        }
        if (exit_code != EXIT_DONE) {
            vm_extras_warn_lost(session_context(session), field, spec,
                                "a request after its launch has failed");
        }
    }
    return exit_code;
}

#include "cli/backup/schedule.h"

#include "cli/common/output.h"
#include "cli/common/vm_command.h"
#include "cli/vm/vm_launch.h"

#include "lib/base/time_text.h"

#define IMAGE_STORE_WORD "image-store"

enum exit_code bucket_read(const struct cli *cli, const char *name,
                           struct bucket_options *ret_bucket)
{
    *ret_bucket =
        (struct bucket_options){option_value(cli, name), option_value(cli, "region"),
                                option_value(cli, "login-file"), option_value(cli, "ca"), NULL};
    if (ret_bucket->url && !*ret_bucket->url) {
        return report_usage(cli, "--%s is empty: is a shell variable unset?", name);
    }
    if ((!ret_bucket->url || strcmp(ret_bucket->url, IMAGE_STORE_WORD) == 0) &&
        (ret_bucket->region || ret_bucket->login_file || ret_bucket->ca_file)) {
        return report_usage(cli, "--region, --login-file and --ca need --%s with a URL", name);
    }
    return EXIT_DONE;
}

static enum exit_code time_of_day_read(const struct cli *cli, struct schedule_change *change)
{
    const char *text = option_value(cli, "at");
    uint64_t time_s = 0;

    if (text && time_parse(view_string(phrase_of("1970-01-01T%s%s:00Z",
                                                 strlen(text) == strlen("2:30") ? "0" : "", text)
                                           .text),
                           &time_s) != STATUS_OK) {
        return report_usage(cli, "--at takes a time of day in UTC, such as 02:30");
    }
    change->has_time_of_day = text != NULL;
    change->time_of_day_s = (uint32_t)time_s;
    return EXIT_DONE;
}

static const char *const period_options[BACKUP_PERIOD_COUNT] = {"keep-daily", "keep-weekly",
                                                                "keep-monthly"};

static enum exit_code periods_read(const struct cli *cli, struct schedule_change *change)
{
    for (enum backup_period period = 0; period < BACKUP_PERIOD_COUNT; period++) {
        const char *text = option_value(cli, period_options[period]);

        change->has_periods[period] = text != NULL;
        if (text && strcmp(text, "0") != 0) {
            CLI_TRY(option_count(cli, period_options[period], BACKUP_KEEP_MAX,
                                 &change->keep_periods[period]));
        }
    }
    return EXIT_DONE;
}

enum exit_code schedule_change_read(const struct cli *cli, struct bucket_options *bucket,
                                    struct schedule_change *change)
{
    uint64_t interval_s = 0;

    CLI_TRY(option_duration(cli, "every", BACKUP_INTERVAL_MAX_S, &interval_s));
    CLI_TRY(option_count(cli, "keep", BACKUP_KEEP_MAX, &change->keep));
    CLI_TRY(option_count(cli, "full-every", BACKUP_FULL_EVERY_MAX, &change->full_every));
    CLI_TRY(periods_read(cli, change));
    CLI_TRY(time_of_day_read(cli, change));
    CLI_TRY(bucket_read(cli, "to", bucket));
    change->interval_s = (uint32_t)interval_s;
    change->turns_off = option_is_set(cli, "off");
    change->to_image_store = bucket->url && strcmp(bucket->url, IMAGE_STORE_WORD) == 0;
    change->bucket = bucket->url && !change->to_image_store ? bucket : NULL;
    if (interval_s != 0 && interval_s < BACKUP_INTERVAL_MIN_S) {
        return report_usage(cli, "--every is at least 1m");
    }
    return change->turns_off && (interval_s != 0 || change->has_time_of_day)
               ? report_usage(cli, "--off cannot be combined with --every or --at")
               : EXIT_DONE;
}

static struct value *text_or_null(const char *text)
{
    return *text ? value_string(text) : value_null();
}

static struct value *time_or_null(uint64_t time_s)
{
    return time_s != 0 ? value_time(time_s) : value_null();
}

static const char *schedule_state(const Tccp__VmBackups *status)
{
    if (backup_problem_blocks(status->problem)) {
        return "blocked";
    }
    if (status->overdue) {
        return "overdue";
    }
    if (status->running_s != 0) {
        return "running";
    }
    if (*status->failure) {
        return "failed";
    }
    return status->plan && status->plan->interval_s != 0 ? "scheduled" : "off";
}

static struct value *count_or_null(uint32_t count)
{
    return count != 0 ? value_number(count) : value_null();
}

void schedule_set_reasons(struct value *object, const Tccp__VmBackupEntry *record)
{
    /* These are in the order of the bits of enum backup_reason. */
    static const char *const words[] = {"daily",     "weekly", "monthly", "last",
                                        "last-good", "base",   "dropped"};
    struct value *reasons = value_list();

    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        if (record->reasons & 1U << i) {
            value_add(reasons, value_string(words[i]));
        }
    }
    value_set(object, "kept_as", reasons);
    value_set(object, "deletes_at", time_or_null(record->expires_at_s));
}

static void retention_set(struct value *object, const Tccp__VmBackups *status)
{
    const Tccp__VmBackupPlan *plan = status->plan;
    OWN(value) struct value *dropped = value_list();
    uint64_t deletes_at_s = UINT64_MAX;

    for (size_t i = 0; i < status->n_kept; i++) {
        if (status->kept[i]->expires_at_s != 0) {
            value_add(dropped, value_string(backup_name_of(status->kept[i]->time_s).text));
            deletes_at_s = min_u64(deletes_at_s, status->kept[i]->expires_at_s);
        }
    }
    value_set(object, "keep_daily", count_or_null(plan ? plan->keep_daily : 0));
    value_set(object, "keep_weekly", count_or_null(plan ? plan->keep_weekly : 0));
    value_set(object, "keep_monthly", count_or_null(plan ? plan->keep_monthly : 0));
    value_set(object, "to_delete", value_count(dropped) > 0 ? TAKE(dropped) : value_null());
    value_set(object, "deletes_at", time_or_null(deletes_at_s != UINT64_MAX ? deletes_at_s : 0));
}

enum exit_code schedule_show(const struct cli *cli, struct client_session *session,
                             const struct owned_vm *vm, const Tccp__VmBackups *status)
{
    static const struct column columns[] = {
        {"NAME", "name", 0},
        {"STATE", "state", 0},
        {"EVERY", "every", COLUMN_DURATION},
        {"KEEP", "keep", 0},
        {"KEEP DAILY", "keep_daily", 0},
        {"KEEP WEEKLY", "keep_weekly", 0},
        {"KEEP MONTHLY", "keep_monthly", 0},
        {"FULL EVERY", "full_every", 0},
        {"DESTINATION", "destination", 0},
        {"BACKUPS", "backups", 0},
        {"LAST", "last_at", 0},
        {"NEXT", "next_at", 0},
        {"TO DELETE", "to_delete", 0},
        {"DELETES AT", "deletes_at", 0},
        {"UPLOADED", "uploaded", COLUMN_BYTES},
        {"WAITING", "waits_for", 0},
        {"FAILURE", "failure", 0},
        {NULL, NULL, 0},
    };
    const Tccp__VmBackupPlan *plan = status->plan;
    OWN(backup_location) struct backup_location location = {.directory = NULL};
    OWN(value) struct value *object = value_object();

    if (plan) {
        CLI_TRY(backup_plan_open(session, vm, status, &location));
    }
    value_set_string(object, "name", vm->name);
    value_set_hex(object, "vm", digest_view(&vm->id));
    value_set_string(object, "state", schedule_state(status));
    value_set(object, "every",
              plan && plan->interval_s ? value_number(plan->interval_s) : value_null());
    value_set(object, "keep", plan ? value_number(plan->keep) : value_null());
    retention_set(object, status);
    value_set(object, "full_every", plan ? value_number(plan->full_every) : value_null());
    value_set(object, "destination",
              text_or_null(plan ? backup_location_show(&location, status->directory).text : ""));
    value_set_number(object, "backups", status->n_kept);
    value_set(
        object, "last_at",
        time_or_null(status->n_kept > 0 ? backup_taken_at_s(status->kept[status->n_kept - 1]) : 0));
    value_set(object, "next_at", time_or_null(status->running_s != 0 ? 0 : status->due_s));
    value_set(object, "uploaded",
              status->running_s ? value_number(status->uploaded_size) : value_null());
    value_set(object, "waits_for", text_or_null(status->waits_for));
    value_set(object, "failure", text_or_null(status->failure));
    value_set_number(object, "not_removed", status->removal_has_failed ? status->n_expired : 0);
    value_set(object, "problem", text_or_null(status->problem_detail));
    if (status->problem != BACKUP_CURRENT) {
        client_alert(&cli->client, "backups-need-attention",
                     "the backups of %s need attention: %s; %s", vm->name, status->problem_detail,
                     backup_problem_hint(&cli->client, vm->name, status->problem).text);
    }
    if (status->removal_has_failed) {
        client_warn(
            &cli->client, "backups-not-removed",
            "expired or failed backups could not be removed (%zu); `tccpctl events` says why, "
            "and that is tried again after the next backup",
            status->n_expired);
    }
    if (plan && plan->interval_s != 0 && status->due_s == 0) {
        note(cli, "no backup is due until %s runs again, because its disks have not changed",
             vm->name);
    }
    return output_object(cli, object, columns);
}

static enum exit_code deletion_confirm(const void *cli)
{
    return confirm(cli, "Change the schedule, and delete them now");
}

static enum exit_code schedule_run(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(owned_vm) struct owned_vm vm = {0};
    struct schedule_change change = {0};
    struct bucket_options bucket;

    CLI_TRY(schedule_change_read(cli, &bucket, &change));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, argument_at(cli, 0), &vm));
    if (change.interval_s || change.keep || change.full_every || change.turns_off ||
        change.has_time_of_day || bucket.url ||
        memchr(change.has_periods, true, sizeof change.has_periods)) {
        change.confirm = cli->assume_yes || can_ask(cli) ? deletion_confirm : NULL;
        change.argument = cli;
        CLI_TRY(backup_schedule_set(session, &vm, &change));
    }
    CLI_TRY(backup_status_ask(session, &vm.id, &response));
    if (strcmp(schedule_state(response->vm_backups), "off") == 0 && !change.turns_off) {
        note(cli,
             "%s is backed up only on request; `tccpctl vm backup schedule %s --every 1d` changes "
             "that",
             vm.name, vm_argument(cli).text);
    }
    return schedule_show(cli, session, &vm, response->vm_backups);
}

const struct option_spec schedule_options[] = {
    {"every", 0, "DURATION", "make a backup this often, such as 6h or 1d"},
    {"at", 0, "HH:MM", "make one of them at this time, in UTC (default: the present time of day)"},
    {"keep", 0, "N", "keep at least the last N backups (default: 14, at most 400)"},
    {"keep-daily", 0, "N", "also keep one backup for each of the last N days that have any"},
    {"keep-weekly", 0, "N", "the same for weeks, which begin on Monday"},
    {"keep-monthly", 0, "N", "the same for months; all are in UTC, and 0 turns one off"},
    {"full-every", 0, "N", "make every Nth backup a full one (default: 14, at most 100)"},
    {"off", 0, NULL, "make backups only on request, and keep those that exist"},
    {"to", 0, "URL",
     "your own bucket, or the word " IMAGE_STORE_WORD " (default: the image store)"},
    BUCKET_OPTIONS,
    OPTIONS_END,
};

const struct cli_command vm_schedule_commands[] = {
    {"vm", "backup schedule", "NAME|ID", 1, 1, "show or set the schedule of a VM's backups",
     "The VM's node uploads the backups while you are offline. Each holds all disks at one "
     "instant, "
     "and only the encrypted blocks that have changed since the last. The first backup begins at "
     "once. A stopped VM is backed up once more, and then not until it has run again.\n"
     "An option that you leave out keeps its value, except that --to needs the bucket's options "
     "again. A kept increment keeps the backups that it continues, so more are stored than the "
     "options say.\n"
     "If a change drops backups, the command names them and asks on a terminal. With --yes they "
     "are deleted at once, and otherwise after a day, unless you set the old values again.\n"
     "The coordinator and the VM's node get the login to your bucket, so limit it to that prefix. "
     "Only the VM's administrators can use the `vm backup` commands.\n"
     "Examples:\n"
     "  tccpctl vm backup schedule web --every 1d --keep 14 --keep-monthly 6\n"
     "  tccpctl vm backup schedule web --at 02:30 --to https://s3.example/vms \\\n"
     "      --region eu-1 --login-file s3.login",
     schedule_options, schedule_run},
    {0},
};

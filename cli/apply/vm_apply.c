/*
 * `vm apply`: makes VMs match their files (ADR 170).
 *
 * Invariants:
 * - Nothing is changed before every file has a plan without an obstacle, and all plans fit
 * together.
 * - A change after which a VM does not start is undone.
 * - Each action is the first of a fresh plan, and never follows a wait without a new survey. So a
 *   VM that its policy terminates during a restart is not started.
 * - A running VM counts as done only when this run has verified its proof.
 */
#include "cli/apply/apply_owners.h"
#include "cli/apply/apply_schedule.h"
#include "cli/apply/apply_step.h"
#include "cli/apply/apply_undo.h"
#include "cli/common/output.h"
#include "cli/common/vm_command.h"
#include "cli/vm/vm_policy.h"

#include "lib/client/base/files.h"
#include "lib/client/base/wire.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/client/vm/vm_state.h"

#include <stdlib.h>

enum {
    APPLY_LEVEL = 7, /* the command level at which members list and change a VM's policy */
    STOPPED_LAUNCH_LEVEL = 8,
    /* Each action may need a wait before it, and the last one a wait after it. */
    ROUND_COUNT_MAX = 2 * (APPLY_ACTION_COUNT_MAX + 1),
};

struct apply_item {
    struct vm_file file;
    struct value *actions; /* those that were done, or with --dry-run those that are planned */
    struct value *access;  /* the planned changes of owners' roles */
    struct value *row;
    struct apply_undo undo;
    bool awaits_first_boot;
};

struct apply_job {
    struct identity identity;
    size_t count;
    struct apply_item *items;
    size_t plan_count;
    struct vm_plan *plans; /* of the items that have actions */
    bool has_held, has_stopped_backups, can_launch_stopped;
};

static void apply_job_free(struct apply_job *job)
{
    for (size_t i = 0; i < job->count; i++) {
        vm_file_free(&job->items[i].file);
        value_free(job->items[i].actions);
        value_free(job->items[i].access);
        value_free(job->items[i].row);
    }
    free(job->items);
    free(job->plans);
    identity_free(&job->identity);
}
DEFINE_OWN_VALUE(apply_job, apply_job_free)

static enum exit_code files_read(const struct cli *cli, struct apply_job *job)
{
    job->items = calloc(cli->argument_count, sizeof *job->items);
    job->plans = calloc(cli->argument_count, sizeof *job->plans);
    if (!job->items || !job->plans) {
        return report_status(cli, "read the files", STATUS_NO_MEMORY);
    }
    for (size_t i = 0; i < cli->argument_count; i++) {
        const char *path = argument_at(cli, i);
        struct apply_item *item = &job->items[job->count++];
        OWN(bytes) struct bytes text = {0};
        char error[CONFIG_ERROR_SIZE];

        item->actions = value_list();
        item->access = value_list();
        item->row = value_object();
        CLI_TRY(file_load(&cli->client, path, VM_FILE_SIZE_MAX, &text));
        if (vm_file_parse(path, bytes_view(&text), &item->file, error) != STATUS_OK) {
            return report_usage(cli, "%s", error);
        }
        for (size_t earlier = 0; earlier < i; earlier++) {
            const char *name = vm_file_conflict(&item->file, &job->items[earlier].file);

            if (name) {
                return report(cli, EXIT_USAGE, "each of your VMs and data disks needs its own name",
                              "both %s and %s describe %s", argument_at(cli, earlier), path, name);
            }
        }
    }
    return EXIT_DONE;
}

static enum exit_code level_check(const struct cli *cli, struct apply_job *job)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(session_ask_status(session, &response));
    job->can_launch_stopped = response->status->level >= STOPPED_LAUNCH_LEVEL;
    return session_require_level(session, "apply the files", APPLY_LEVEL, "`vm apply` needs",
                                 "use `tccpctl vm launch`, or ask the operator to upgrade");
}

static enum exit_code item_survey(const struct cli *cli, struct client_session *session,
                                  const struct apply_job *job, struct apply_item *item,
                                  struct apply_survey *survey)
{
    struct apply_difference *difference = &survey->difference;

    CLI_TRY(apply_survey_make(cli, session, &item->file, survey));
    if (difference->power == APPLY_ABSENT) {
        item->awaits_first_boot = job->can_launch_stopped && item->file.disk_count > 0;
    } else if (difference->power != APPLY_STOPPED) {
        item->awaits_first_boot = false;
    }
    difference->awaits_first_boot = item->awaits_first_boot;
    return EXIT_DONE;
}

static enum exit_code plan_make(const struct cli *cli, const struct apply_survey *survey,
                                struct apply_plan *ret_plan)
{
    const char *name = survey->file->name;
    const char *choice =
        survey->vm.status ? "attach the right one with `tccpctl vm disk attach` and its id, which "
                            "`tccpctl vm disk list -o wide` shows"
                          : "apply the file without that disk, and attach the right one by its id, "
                            "which `tccpctl vm disk list -o wide` shows";

    *ret_plan = apply_plan_make(&survey->difference, option_is_set(cli, "restart"));
    switch (ret_plan->obstacle) {
    case APPLY_KEY_IS_FIXED:
        return report(
            cli, EXIT_FAILED,
            view_begins_with(view_string(ret_plan->subject), "share")
                ? "`tccpctl vm rekey` with --share, --share-key or --no-share changes it; "
                  "no-share = true overrides the context's needs-share"
                : "restore the earlier value, or use another name for a new VM; `tccpctl vm "
                  "copy` makes one with this VM's data",
            "%s differs from the launch of %s, and cannot be changed", ret_plan->subject, name);
    case APPLY_NEEDS_RESTART:
        return report(cli, EXIT_FAILED,
                      survey->difference.is_ephemeral
                          ? "--restart allows that; the VM then loses all that it has written"
                      : survey->difference.power == APPLY_SAVED
                          ? "--restart allows that; the VM then loses its saved memory"
                          : "--restart stops it, and starts it again afterwards",
                      "%s must be stopped to change its %s", name, ret_plan->subject);
    case APPLY_DISK_WOULD_SHRINK:
        return report(cli, EXIT_FAILED, "`tccpctl vm disk list` shows the size to put in the file",
                      "%s is larger than the file says, and a disk cannot shrink",
                      ret_plan->subject);
    case APPLY_DISK_IS_IN_USE:
        return report(cli, EXIT_FAILED, "use another name; `tccpctl vm disk list` lists your disks",
                      "the disk %s is attached to another VM", ret_plan->subject);
    case APPLY_DISK_IS_AMBIGUOUS:
        return report(cli, EXIT_FAILED, choice, "several disks are named %s", ret_plan->subject);
    case APPLY_DISK_IS_OF_COPY:
        return report(cli, EXIT_FAILED, choice,
                      "the only disk named %s is a copy, whose last VM was not %s",
                      ret_plan->subject, name);
    case APPLY_DISK_IS_ELSEWHERE:
        return report(cli, EXIT_FAILED,
                      "the disks of a VM are all local or all shared, and shared ones need "
                      "may-migrate; `tccpctl vm disk list -o wide` shows where each is",
                      "the disk %s is %s, unlike the other disks of %s", ret_plan->subject,
                      survey->difference.is_shared ? "local" : "on shared storage", name);
    case APPLY_POSSIBLE:
        break;
    }
    return EXIT_DONE;
}

static struct phrase action_show(const struct apply_survey *survey, struct apply_action action)
{
    const bool is_about_disk = action.verb == APPLY_ADD_DISK || action.verb == APPLY_ATTACH_DISK ||
                               action.verb == APPLY_GROW_DISK;
    const char *disk = is_about_disk ? survey->difference.disks[action.disk].name : NULL;

    return phrase_of("%s%s%s", apply_verb_name(action.verb), disk ? ":" : "", disk ?: "");
}

static void action_record(struct apply_item *item, const struct apply_survey *survey,
                          struct apply_action action)
{
    if (action.verb != APPLY_FIRST_BOOT) {
        value_add(item->actions, value_string(action_show(survey, action).text));
    }
}

/* Fills in the item's row, and reports a VM that is held or may not be running. */
static void item_finish(const struct cli *cli, struct apply_job *job, struct apply_item *item,
                        const struct apply_survey *survey)
{
    const Tccp__VmStatus *vm = survey->vm.status;
    const Tccp__CardStatus *nic = vm && vm->n_cards ? vm->cards[0] : NULL;
    const char *address = !nic ? "" : *nic->address ? nic->address : nic->address6;
    const bool is_held = vm && survey->difference.power == APPLY_HELD;

    value_set_string(item->row, "name", item->file.name);
    value_set(item->row, "vm", vm ? value_hex(protobuf_view(vm->vm)) : value_null());
    value_set_string(item->row, "state", vm ? vm_state_word(vm) : NULL);
    value_set_string(item->row, "address", *address ? address : NULL);
    value_set_string(item->row, "detail", vm && *vm->detail ? vm->detail : NULL);
    value_set_bool(item->row, "held", is_held);
    value_set(item->row, "actions", TAKE(item->actions));
    value_set(item->row, "access", TAKE(item->access));
    if (is_held) {
        job->has_held = true;
        (void)report(cli, EXIT_UNTRUSTED, vm_hint_to_run(vm, vm->name).text,
                     "%s stays %s, because its policy holds it%s%s", vm->name, vm->state,
                     *vm->detail ? ": " : "", vm->detail);
    } else if (vm && *vm->detail && (wire_run_is_in_doubt(vm) || vm_is_in(vm, WIRE_VM_PAUSED))) {
        client_alert(&cli->client, "vm-unconfirmed", "%s: %s", vm->name, vm->detail);
    }
}

static enum exit_code item_plan(const struct cli *cli, struct apply_job *job,
                                struct apply_item *item)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(apply_survey) struct apply_survey survey = {0};
    struct apply_plan plan;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(item_survey(cli, session, job, item, &survey));
    if (survey.vm.status) {
        CLI_TRY(vm_note_changes(cli, &survey.vm, &survey.wanted.settings, &survey.wanted.boot));
    }
    CLI_TRY(plan_make(cli, &survey, &plan));
    for (unsigned i = 0; i < plan.count; i++) {
        CLI_TRY(apply_step_check(cli, session, &survey, plan.actions[i]));
    }
    if (!survey.vm.status && item->file.disk_count > 0 && !item->awaits_first_boot) {
        client_warn(
            &cli->client, "disks-after-boot",
            "below command level %d, %s gets its data disks only after its first boot has begun",
            STOPPED_LAUNCH_LEVEL, item->file.name);
    }
    if (!survey.vm.status && survey.has_predecessor &&
        !(item->file.has_labels && item->file.has_owners && item->file.has_schedule)) {
        client_alert(&cli->client, "setting-not-carried",
                     "%s replaces a deleted VM, but gets only the labels, owners and scheduled "
                     "backups that its file has; `tccpctl vm label`, `vm owner add` and `vm backup "
                     "schedule` set others",
                     item->file.name);
    }
    CLI_TRY(apply_schedule_announce(cli, session, &survey));
    job->has_stopped_backups |= survey.lacks_destination;
    if (plan.count > 0) {
        CLI_TRY(apply_owners_announce(cli, session, &survey, item->access));
        job->plans[job->plan_count++] = apply_survey_needs(&survey, &plan);
    }
    if (option_is_set(cli, "dry-run")) {
        for (unsigned i = 0; i < plan.count; i++) {
            action_record(item, &survey, plan.actions[i]);
        }
        item_finish(cli, job, item, &survey);
    }
    return EXIT_DONE;
}

static enum exit_code job_check(const struct cli *cli, const struct apply_job *job)
{
    OWN(client_session) struct client_session *session = NULL;

    CLI_TRY(cli_session_open(cli, false, &session));
    return vm_plans_check(session, job->plans, job->plan_count);
}

/* Whether something that is under way, perhaps from a killed run, has to end before the plan. */
static bool must_wait(const Tccp__VmStatus *vm, const struct apply_plan *plan)
{
    const enum wire_disk_condition disk = wire_disk_condition_of(vm->disk_condition);

    /* A stop is the way out of a start that never ends. */
    if (vm_has_ended(vm) || vm_is_in(vm, WIRE_VM_PAUSED) ||
        (plan->count > 0 && plan->actions[0].verb == APPLY_STOP)) {
        return false;
    }
    if (!vm_is_in(vm, WIRE_VM_RUNNING) || vm->stop_pending || vm_is_being_saved(vm)) {
        return true;
    }
    return plan->count == 0 &&
           (vm->allow_pending || disk == WIRE_DISK_ATTACHING || disk == WIRE_DISK_GROWING);
}

static enum exit_code wait_check(void *plan, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    *ret_is_over = !must_wait(vm, plan);
    return EXIT_DONE;
}

static enum exit_code operation_await(struct cli *cli, struct client_session *session,
                                      const Tccp__VmStatus *vm, struct apply_plan *plan)
{
    struct vm_subject subject;

    CLI_TRY(vm_subject_of(&cli->client, "wait for the VM", vm, &subject));
    vm_wait_patiently(session);
    return vm_wait(session, &(struct vm_wait){
                                .subject = &subject,
                                .until = "has finished an earlier operation",
                                .hint = "repeat the command to continue",
                                .look = wait_check,
                                .argument = plan,
                                .takes_end = true,
                                .takes_suspension = true,
                            });
}

static enum exit_code action_run(struct cli *cli, struct client_session *session,
                                 struct apply_item *item, const struct apply_survey *survey,
                                 const struct apply_plan *plan)
{
    const struct apply_action action = plan->actions[0];

    /* Much time may have passed since all plans were checked. */
    if (action.verb == APPLY_STOP && plan->count > 1) {
        const struct vm_plan needs = apply_survey_needs(survey, plan);

        CLI_TRY(vm_plans_check(session, &needs, 1));
    }
    apply_undo_prepare(&item->undo, survey, plan);
    note(cli, "%s: %s ...", item->file.name, action_show(survey, action).text);
    action_record(item, survey, action);
    /* Only a launch has more to say than that line. */
    cli->client.quiet |= action.verb != APPLY_LAUNCH;
    session_wait_for_members(session);
    CLI_TRY(apply_step_run(cli, session, survey, action));
    if (action.verb == APPLY_START || action.verb == APPLY_FIRST_BOOT) {
        item->undo = (struct apply_undo){0};
        item->awaits_first_boot = false;
    }
    return EXIT_DONE;
}

/* Waits, does one action, or finishes the item. It may turn the messages off. */
static enum exit_code item_advance(struct cli *cli, struct apply_job *job, struct apply_item *item,
                                   bool *ret_is_done)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(apply_survey) struct apply_survey survey = {0};
    struct apply_plan plan;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(item_survey(cli, session, job, item, &survey));
    CLI_TRY(plan_make(cli, &survey, &plan));
    if (survey.vm.status && survey.difference.power != APPLY_HELD &&
        must_wait(survey.vm.status, &plan)) {
        return operation_await(cli, session, survey.vm.status, &plan);
    }
    if (plan.count > 0) {
        return action_run(cli, session, item, &survey, &plan);
    }
    if (survey.difference.power == APPLY_RUNNING) {
        cli->client.quiet = true;
        CLI_TRY(apply_step_prove(cli, session, &survey));
    }
    item_finish(cli, job, item, &survey);
    *ret_is_done = true;
    return EXIT_DONE;
}

static enum exit_code item_apply(struct cli *cli, struct apply_job *job, struct apply_item *item)
{
    const bool is_quiet = cli->client.quiet;
    bool is_done = false;

    for (unsigned round = 0; round < ROUND_COUNT_MAX && !is_done; round++) {
        const enum exit_code exit_code = item_advance(cli, job, item, &is_done);

        cli->client.quiet = is_quiet;
        if (exit_code != EXIT_DONE && !digest_is_zero(&item->undo.vm)) {
            apply_undo_run(cli, &item->undo);
        }
        CLI_TRY(exit_code);
    }
    return is_done ? EXIT_DONE
                   : report(cli, EXIT_FAILED, "`tccpctl events` shows who or what changes it",
                            "%s keeps changing, and still differs from its file", item->file.name);
}

static enum exit_code job_show(const struct cli *cli, struct apply_job *job)
{
    static const struct column columns[] = {
        {"NAME", "name", 0},       {"STATE", "state", 0},     {"ADDRESS", "address", 0},
        {"ACTIONS", "actions", 0}, {"VM", "vm", COLUMN_WIDE}, {NULL, NULL, 0},
    };
    OWN(value) struct value *result = value_object();
    struct value *rows = value_list();
    bool is_changed = false;

    for (size_t i = 0; i < job->count; i++) {
        is_changed |= value_count(value_get(job->items[i].row, "actions")) > 0;
        value_add(rows, TAKE(job->items[i].row));
    }
    value_set_bool(result, "changed", is_changed);
    value_set(result, "vms", rows);
    if (cli->format == FORMAT_JSON || cli->format == FORMAT_YAML) {
        return output_object(cli, result, columns);
    }
    CLI_TRY(output_list(cli, rows, columns));
    if (!is_changed || option_is_set(cli, "dry-run")) {
        note(cli, "nothing was changed%s", is_changed ? ": this is only the plan" : "");
    }
    return EXIT_DONE;
}

static enum exit_code vm_apply(struct cli *cli)
{
    OWN(apply_job) struct apply_job job = {.count = 0};
    struct cli inner = *cli;
    uint64_t grace_s;

    CLI_TRY(option_duration(cli, "grace", VM_GRACE_MAX_S, &grace_s));
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyzer does not see that OWN frees it. */
    CLI_TRY(files_read(cli, &job));
    CLI_TRY(identity_load(cli, false, &job.identity));
    cli->unlocked_key = inner.unlocked_key = job.identity.key;
    CLI_TRY(level_check(&inner, &job));
    for (size_t i = 0; i < job.count; i++) {
        inner.client.subject = argument_at(cli, i);
        CLI_TRY(vm_file_resolve(&inner, &job.items[i].file));
        CLI_TRY(item_plan(&inner, &job, &job.items[i]));
    }
    inner.client.subject = NULL;
    CLI_TRY(job_check(&inner, &job));
    for (size_t i = 0; i < job.count && !option_is_set(cli, "dry-run"); i++) {
        inner.client.subject = argument_at(cli, i);
        CLI_TRY(item_apply(&inner, &job, &job.items[i]));
    }
    CLI_TRY(job_show(cli, &job));
    if (job.has_held) {
        return EXIT_UNTRUSTED;
    }
    return job.has_stopped_backups ? EXIT_FAILED : EXIT_DONE;
}

OPTIONS(apply_options) = {
    {"dry-run", 0, NULL, "show the plan, and change nothing"},
    {"restart", 0, NULL, "stop and start a VM if a change needs that"},
    {"readmit", 0, "KEY-ID",
     "let a file give a role back to this key, which was removed, demoted or replaced; repeatable"},
    {"grace", 0, "DURATION", "how long a guest has to shut down, as for `vm stop`"},
    {"allow-ordinary-hosts", 0, NULL, "act as if every file had allow-ordinary-hosts = true"},
    OPTIONS_END,
};

const struct cli_command vm_apply_commands[] = {
    {"vm", "apply", "FILE...", 1, ARGUMENT_COUNT_MAX, "launch or change VMs to match their files",
     "Each file describes one VM. Its keys are the options of `vm launch`, those of `vm backup "
     "schedule` with the prefix backup-, and image, disk, owner, state "
     "(running or stopped) and former-name. Paths are relative to the file:\n"
     "  name = \"web\"\n"
     "  image = \"images/debian\"\n"
     "  network = {\"lan\"}\n"
     "  disk = {\"data=10G\"}\n"
     "  owner = {\"bob.key.pub=admin\", \"ci.key.pub=power\"}\n"
     "  may-migrate = true\n"
     "  backup-every = \"1d\"\n"
     "The command plans all files first, and checks them against the quota and the nodes. It then "
     "changes one VM at a time, and waits for each "
     "action. It undoes a change after which a VM does not start. If it is interrupted, run it "
     "again. With -o json, the key \"changed\" says whether "
     "there was anything to do.\n"
     "The key owner lists all owners but the first. Other administrators apply the file with "
     "--owner. The plan names who gains or loses access. A file that would give a lost role back "
     "is refused, even with --yes.\n"
     "It never deletes or replaces a VM or a disk. If a VM's policy has paused or stopped the VM, "
     "the command leaves it alone, and exits with status 3.\n"
     "Example:\n"
     "  tccpctl vm apply web.vm db.vm --restart --dry-run",
     apply_options, vm_apply},
    {0},
};

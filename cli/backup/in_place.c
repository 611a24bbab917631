#include "cli/backup/in_place.h"

#include "cli/common/vm_command.h"

#include "lib/base/time_text.h"
#include "lib/client/backup/backup_in_place.h"
#include "lib/client/vm/vm_change.h"

static enum exit_code plan_confirm(const struct cli *cli, const struct in_place_plan *plan)
{
    const struct client_context telling = question_context(cli);
    const uint64_t time_s = plan->chain->manifests[0]->time_s;
    struct name_list replaced = {0};

    for (size_t i = 0; i < plan->count; i++) {
        name_list_add(&replaced, i == 0 ? "the boot disk" : plan->disks[i].listed.name);
    }
    client_note(&telling, "These disks go back to %s: %s.", time_show(time_s).text, replaced.text);
    client_note(&telling, "That includes the guest's own files, such as authorized_keys.");
    if (*plan->staying.text) {
        client_note(&telling, "These are not in the backup, and stay as they are: %s.",
                    plan->staying.text);
    }
    if (*plan->detached.text) {
        client_note(&telling, "These are no longer attached, and are not restored: %s.",
                    plan->detached.text);
    }
    client_note(&telling,
                "%s keeps its id, addresses, owners, policy, firewall%s, boot data and disk sizes.",
                plan->vm->name, plan->vm->vtpm ? ", vTPM" : "");
    client_note(&telling, "The replaced disks are kept as snapshots for seven days.");
    if (!vm_has_ended(plan->vm)) {
        client_note(&telling, "It is stopped by force%s.",
                    plan->starts ? ", and started again" : "");
    }
    return confirm(cli, "Restore %s to the backup %s", plan->vm->name, backup_name_of(time_s).text);
}

/* Shows the commands that return to the replaced disks, and returns those disks for scripts. */
static struct value *undo_show(const struct cli *cli, const struct in_place_plan *plan)
{
    bool is_joint = plan->count > 1 && !*plan->staying.text;
    struct value *list = value_list();

    for (size_t i = 0; i < plan->count; i++) {
        struct value *row = value_object();

        is_joint &= strcmp(plan->disks[i].kept_as.text, plan->disks[0].kept_as.text) == 0;
        value_set_string(row, "disk", i == 0 ? NULL : plan->disks[i].listed.name);
        value_set_string(row, "snapshot", plan->disks[i].kept_as.text);
        value_add(list, row);
    }
    for (size_t i = 0; i < (is_joint ? 1 : plan->count); i++) {
        note(cli, "to undo this, run `tccpctl vm snapshot restore %s %s%s`", vm_argument(cli).text,
             plan->disks[i].kept_as.text,
             is_joint ? " --all-disks" : listed_disk_option(&plan->disks[i].listed).text);
    }
    return list;
}

enum exit_code in_place_restore(const struct cli *cli, const struct backup_chain *chain,
                                const char *scratch, struct value *object)
{
    struct client_session *session = chain->catalog->query->session;
    const struct phrase id = phrase_of("%s", hex_digest(&chain->catalog->vm.id).text);
    const struct vm_target target = {id.text, .waits = true};
    OWN(vm_result) struct vm_result result = {0};
    struct in_place_plan plan;

    {
        OWN(interruptions) const struct interruptions held = interruptions_hold(cli);

        session_restart_timeout(session);
        CLI_TRY(in_place_prepare(session, chain, scratch, &plan));
    }
    CLI_TRY(plan_confirm(cli, &plan));
    CLI_TRY(in_place_run(session, &plan));
    value_set(object, "replaced", undo_show(cli, &plan));
    if (plan.starts) {
        session_begin_anew(session);
        CLI_TRY(client_vm_start(session, &target, &(struct start_options){0}, &result));
    }
    note(cli, plan.starts ? "%s runs from the backup" : "%s is restored, and stays stopped",
         plan.vm->name);
    return EXIT_DONE;
}

enum exit_code in_place_cancel_run(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(in_place_cancel(session, argument_at(cli, 0), &result));
    note(cli, "`tccpctl vm start %s` starts it with the disks that it had", vm_argument(cli).text);
    return done_show(cli, result.response->done);
}

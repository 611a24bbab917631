/* `vm policy show` and `vm policy set`. */
#include "cli/vm/vm_policy.h"

#include "cli/common/vm_command.h"
#include "cli/vm/policy_settings.h"
#include "cli/vm/spec_reader.h"

#include "lib/client/base/launch_record.h"
#include "lib/client/launch/policy_update.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/client/vm/vm_plan.h"

#include <stdio.h>
#include <stdlib.h>

static void settings_describe(const struct vm_settings *settings, struct value *object,
                              struct column ret_policy_columns[POLICY_SETTING_COUNT])
{
    struct value *networks = value_list();

    for (unsigned i = 0; i < settings->network_count; i++) {
        value_add(networks, value_string(settings->networks[i]));
    }
    value_set_string(object, "name", settings->name);
    value_set(object, "networks", networks);
    policy_settings_describe(&settings->policy, object, ret_policy_columns);
}

void vm_settings_note_changes(const struct cli *cli, const struct vm_settings *from,
                              const struct vm_settings *to)
{
    enum { OWN_COLUMN_COUNT = 2 };
    struct column columns[OWN_COLUMN_COUNT + POLICY_SETTING_COUNT] = {{"name", "name", 0},
                                                                      {"network", "networks", 0}};
    OWN(value) struct value *before = value_object();
    OWN(value) struct value *after = value_object();
    struct vm_settings sorted[] = {*from, *to};

    launch_policy_sort(&sorted[0].policy);
    launch_policy_sort(&sorted[1].policy);
    settings_describe(&sorted[0], before, columns + OWN_COLUMN_COUNT);
    settings_describe(&sorted[1], after, columns + OWN_COLUMN_COUNT);
    for (size_t i = 0; i < ARRAY_SIZE(columns); i++) {
        char *old_text = value_text(value_get(before, columns[i].key));
        char *new_text = value_text(value_get(after, columns[i].key));

        if (strcmp(old_text, new_text) != 0) {
            note(cli, "%s: %s: %s -> %s", from->name, columns[i].title,
                 *old_text ? old_text : "none", *new_text ? new_text : "none");
        }
        free(old_text);
        free(new_text);
    }
    if (from->policy.health.token_needs && to->policy.health.token_needs &&
        strcmp(from->name, to->name) != 0) {
        client_warn(&cli->client, "token-subject-changed",
                    "a new name changes the subject of the VM's tokens, so update the "
                    "services that accept them");
    }
}

/* `object` may have keys already that only JSON and YAML show. */
static enum exit_code settings_show(const struct cli *cli, const struct vm_settings *settings,
                                    const struct policy_change *change, struct value *object)
{
    enum { OWN_COLUMN_COUNT = 5 };
    struct column columns[OWN_COLUMN_COUNT + POLICY_SETTING_COUNT + 1] = {
        {"name", "name", 0},           {"number", "policy_number", 0},
        {"signed by", "signed_by", 0}, {"digest", "policy_change", COLUMN_WIDE},
        {"network", "networks", 0},
    };
    const bool is_changed = change->version.number > 0;
    const char *signer = change->by_second_owner ? "second-owner" : "first-owner";

    settings_describe(settings, object, columns + OWN_COLUMN_COUNT);
    value_set_number(object, "policy_number", change->version.number);
    value_set_string(object, "signed_by", is_changed ? signer : NULL);
    value_set(object, "policy_change",
              is_changed ? value_hex(digest_view(&change->version.digest)) : value_null());
    return output_object(cli, object, columns);
}

static enum exit_code vm_policy_show(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owned_vm) struct owned_vm vm = {0};
    OWN(value) struct value *object = value_object();

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, argument_at(cli, 0), &vm));
    CLI_TRY(owned_vm_require_policy(&cli->client, &vm));
    return settings_show(cli, &vm.settings, &vm.change, object);
}

static enum exit_code options_apply(const struct cli *cli, const struct owned_vm *vm,
                                    struct vm_settings *settings)
{
    const struct spec_text given = spec_text_of_options(cli);
    const char *name = option_value(cli, "name");

    if (name) {
        CLI_TRY(typed_check(cli, "--name", TYPED_NAME, name));
        if (!launch_name_good(name)) {
            return report_usage(cli, "--name must not begin with a dot");
        }
        (void)snprintf(settings->name, sizeof settings->name, "%s", name);
    }
    CLI_TRY(networks_read(&given, settings));
    return policy_settings_edit(cli, vm->request.guest->disk_lasts, &settings->policy);
}

static enum exit_code vm_policy_set(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owned_vm) struct owned_vm vm = {.accepts_outdated = true};
    OWN(policy_change) struct policy_change change = {0};
    OWN(value) struct value *object = value_object();
    struct policy_update update = {.may_rerun_user_data = cli->assume_yes,
                                   .accepts_lost_change = cli->assume_yes};
    struct vm_settings *wanted = &update.settings;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, argument_at(cli, 0), &vm));
    CLI_TRY(policy_update_begin(session, &vm, &update));
    CLI_TRY(options_apply(cli, &vm, wanted));
    if (!update.is_forgotten && vm_settings_equal(&vm.settings, wanted)) {
        return unchanged_show(cli, "%s has these settings already", vm.name);
    }
    CLI_TRY(policy_update_check(&cli->client, &vm, &update));
    CLI_TRY(vm_warn_if_unfit(session, &vm, wanted, 0, 0));
    if (!vm_is_in(vm.status, WIRE_VM_STOPPED) || vm_is_saved(vm.status)) {
        return report(cli, exit_code_of(REFUSAL_WRONG_STATE),
                      vm_hint_to_stop(vm.status, vm_argument(cli).text).text,
                      "cannot change the VM: it is %s",
                      vm_is_saved(vm.status) ? "suspended" : vm.status->state);
    }
    CLI_TRY(policy_update_send(session, &vm, &update, &change));
    value_set_bool(object, "changed", true);
    CLI_TRY(settings_show(cli, wanted, &change, object));
    vm_settings_note_changes(cli, &vm.settings, wanted);
    note(cli, "the policy applies from the next start: `tccpctl vm start %s --wait`",
         owned_vm_is_shared(&vm) ? vm_argument(cli).text : wanted->name);
    return EXIT_DONE;
}

OPTIONS(vm_policy_set_options) = {
    {"name", 0, "NAME", "rename the VM; the guest's host name stays"},
    {"network", 0, "NETWORK", "replace the NICs by one on each of these networks; repeatable"},
    {"no-network", 0, NULL, "remove all NICs"},
    {"unset", 0, "SETTING",
     "turn off or reset a setting, such as may-migrate or on-unhealthy; repeatable"},
    VM_POLICY_OPTIONS,
    OPTIONS_END,
};

const struct cli_command vm_policy_commands[] = {
    {"vm", "policy show", "NAME|ID", 1, 1, "show a VM's policy",
     "Number 0 is the policy of the launch, as the coordinator reports it. For any later number, "
     "the command verifies the owner's signature. It exits with status 3 if this machine has "
     "seen a later policy. Only the VM's owners can use it.",
     NULL, vm_policy_show},
    {"vm", "policy set", "NAME|ID", 1, 1, "change a stopped VM's policy, networks or name",
     "The command signs a numbered change, which the coordinator and the VM's node verify. Each "
     "option replaces one setting, and the others stay as they are. --policy replaces the whole "
     "policy.\n"
     "Only the first owner can change the name or the tokens. The need for the host profile "
     "and --after cannot be changed. A changed VM does not run on nodes of earlier releases.\n"
     "A NIC keeps its addresses if the VM stays on its network. After a change of networks, "
     "cloud-init sets the guest up again. That runs the user data again, so a VM with user data "
     "needs --yes.\n"
     "Without options, the command repeats a change that a recovered coordinator has forgotten.\n"
     "Examples:\n"
     "  tccpctl vm policy set web --may-migrate\n"
     "  tccpctl vm policy set web --name shop --unset on-unhealthy",
     vm_policy_set_options, vm_policy_set},
    {0},
};

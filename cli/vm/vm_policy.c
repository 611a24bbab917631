/* `vm policy show` and `vm policy set`. */
#include "cli/vm/vm_policy.h"

#include "cli/common/vm_command.h"
#include "cli/vm/policy_settings.h"
#include "cli/vm/spec_reader.h"

#include "lib/base/arithmetic.h"
#include "lib/client/base/launch_record.h"
#include "lib/client/launch/policy_update.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/client/vm/vm_plan.h"

#include <stdio.h>
#include <stdlib.h>

/* A key's line ends with its comment, or else with the key itself. */
static struct phrase ssh_key_name(const char *line)
{
    enum { NAME_LENGTH = 40, TAIL_LENGTH = 12 };
    const char *key = strstr(line, " AAAA") ?: line, *comment = strchr(key + 1, ' ');
    const size_t length = strlen(line);

    return comment ? phrase_of("%.*s", NAME_LENGTH, comment + 1)
                   : phrase_of("...%s", line + (length > TAIL_LENGTH ? length - TAIL_LENGTH : 0));
}

static void boot_describe(const struct boot_data *boot, struct value *object)
{
    struct value *keys = value_list(), *names = value_list();
    char text[BOOT_SSH_KEYS_SIZE_MAX + 1] = "", *rest = NULL;

    if (boot->ssh_keys.size > 0) {
        memcpy(text, boot->ssh_keys.data, min_u64(boot->ssh_keys.size, BOOT_SSH_KEYS_SIZE_MAX));
    }
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        value_add(keys, value_string(line));
        value_add(names, value_string(ssh_key_name(line).text));
    }
    value_set(object, "ssh_keys", keys);
    value_set(object, "ssh_key_names", names);
    value_set_number(object, "user_data_size", boot->user_data.size);
}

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

static void boot_note_changes(const struct cli *cli, const char *name, const struct boot_data *from,
                              const struct boot_data *to)
{
    const struct boot_data same_keys = {.ssh_keys = from->ssh_keys, .user_data = to->user_data};
    OWN(value) struct value *before = value_object();
    OWN(value) struct value *after = value_object();

    boot_describe(from, before);
    boot_describe(to, after);
    if (!vm_boot_equal(&same_keys, to)) {
        char *old_text = value_text(value_get(before, "ssh_key_names"));
        char *new_text = value_text(value_get(after, "ssh_key_names"));

        note(cli, "%s: ssh-key: %s -> %s", name, *old_text ? old_text : "none",
             *new_text ? new_text : "none");
        free(old_text);
        free(new_text);
    }
    if (!view_equal(from->user_data, to->user_data)) {
        note(cli, "%s: user-data: %s", name, to->user_data.size > 0 ? "replaced" : "removed");
    }
}

static void settings_note_changes(const struct cli *cli, const struct vm_settings *from,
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
    if (from->policy.health.token_needs && to->policy.health.token_needs &&
        strcmp(from->policy.token_issuer, to->policy.token_issuer) != 0) {
        client_warn(&cli->client, "token-issuer-changed",
                    "the VM's tokens get another issuer, so update the services that accept them");
    }
}

static enum exit_code boot_open(const struct cli *cli, const struct owned_vm *vm,
                                struct bytes *ret_plaintext, struct boot_data *ret_boot)
{
    return cli_check(cli, "read the VM's SSH keys and user data",
                     owned_vm_open_boot_data(vm, ret_plaintext, ret_boot));
}

enum exit_code vm_note_changes(const struct cli *cli, const struct owned_vm *vm,
                               const struct vm_settings *to, const struct boot_data *to_boot)
{
    OWN(wiped_bytes) struct bytes plaintext = {0};
    struct boot_data boot;

    CLI_TRY(boot_open(cli, vm, &plaintext, &boot));
    settings_note_changes(cli, &vm->settings, to);
    boot_note_changes(cli, vm->name, &boot, to_boot);
    return EXIT_DONE;
}

/* `object` may have keys already that only JSON and YAML show. */
static enum exit_code settings_show(const struct cli *cli, const struct vm_settings *settings,
                                    const struct boot_data *boot,
                                    const struct policy_change *change, struct value *object)
{
    enum { OWN_COLUMN_COUNT = 7 };
    struct column columns[OWN_COLUMN_COUNT + POLICY_SETTING_COUNT + 1] = {
        {"name", "name", 0},
        {"number", "policy_number", 0},
        {"signed by", "signed_by", 0},
        {"digest", "policy_change", COLUMN_WIDE},
        {"network", "networks", 0},
        {"ssh-key", "ssh_key_names", 0},
        {"user-data (bytes)", "user_data_size", 0},
    };
    const bool is_changed = change->version.number > 0;
    const char *signer = change->by_second_owner ? "second-owner" : "first-owner";

    settings_describe(settings, object, columns + OWN_COLUMN_COUNT);
    boot_describe(boot, object);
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
    OWN(wiped_bytes) struct bytes plaintext = {0};
    struct boot_data boot;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, argument_at(cli, 0), &vm));
    CLI_TRY(owned_vm_require_policy(&cli->client, &vm));
    CLI_TRY(boot_open(cli, &vm, &plaintext, &boot));
    return settings_show(cli, &vm.settings, &boot, &vm.change, object);
}

static enum exit_code options_apply(const struct cli *cli, const struct owned_vm *vm,
                                    struct boot_files *files, struct policy_update *update)
{
    const struct spec_text given = spec_text_of_options(cli);
    struct vm_settings *settings = &update->settings;
    const char *name = option_value(cli, "name");

    if (name) {
        CLI_TRY(typed_check(cli, "--name", TYPED_NAME, name));
        if (!launch_name_good(name)) {
            return report_usage(cli, "--name must not begin with a dot");
        }
        (void)snprintf(settings->name, sizeof settings->name, "%s", name);
    }
    CLI_TRY(networks_read(&given, settings));
    CLI_TRY(boot_data_read(&given, files, &update->boot));
    return policy_settings_edit(cli, vm->request.guest->disk_lasts, &settings->policy);
}

static enum exit_code vm_policy_set(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owned_vm) struct owned_vm vm = {.accepts_outdated = true};
    OWN(policy_change) struct policy_change change = {0};
    OWN(value) struct value *object = value_object();
    OWN(boot_files) struct boot_files files = {0};
    OWN(policy_update)
    struct policy_update update = {.may_rerun_user_data = cli->assume_yes,
                                   .accepts_lost_change = cli->assume_yes};
    struct vm_settings *wanted = &update.settings;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, argument_at(cli, 0), &vm));
    CLI_TRY(policy_update_begin(session, &vm, &update));
    CLI_TRY(options_apply(cli, &vm, &files, &update));
    if (update.is_lost && update.boot.ssh_keys.size > 0 && !option_is_set(cli, "ssh-key")) {
        return report(cli, EXIT_FAILED, "give the whole list with --ssh-key, or pass --no-ssh-key",
                      "the lost change may have removed SSH keys of %s, which would then return",
                      vm.name);
    }
    if (!update.is_forgotten && vm_settings_equal(&vm.settings, wanted) &&
        vm_boot_equal(&update.former_boot.data, &update.boot)) {
        return unchanged_show(cli, "%s has these settings already", vm.name);
    }
    CLI_TRY(policy_update_check(session, &vm, &update));
    CLI_TRY(vm_warn_if_unfit(session, &vm, wanted, 0, 0));
    if (!vm_is_in(vm.status, WIRE_VM_STOPPED) || vm_is_saved(vm.status)) {
        return report(cli, exit_code_of(REFUSAL_WRONG_STATE),
                      vm_hint_to_stop(vm.status, vm_argument(cli).text).text,
                      "cannot change the VM: it is %s",
                      vm_is_saved(vm.status) ? "suspended" : vm.status->state);
    }
    CLI_TRY(policy_update_send(session, &vm, &update, &change));
    value_set_bool(object, "changed", true);
    CLI_TRY(settings_show(cli, wanted, &update.boot, &change, object));
    CLI_TRY(vm_note_changes(cli, &vm, wanted, &update.boot));
    note(cli, "the policy applies from the next start: `tccpctl vm start %s --wait`",
         owned_vm_is_shared(&vm) ? vm_argument(cli).text : wanted->name);
    return EXIT_DONE;
}

OPTIONS(vm_policy_set_options) = {
    {"name", 0, "NAME", "rename the VM; the guest's host name stays"},
    {"network", 0, "NETWORK", "replace the NICs by one on each of these networks; repeatable"},
    {"no-network", 0, NULL, "remove all NICs"},
    {"ssh-key", 0, "FILE", "replace the SSH keys by those in these files; repeatable"},
    {"no-ssh-key", 0, NULL, "remove all SSH keys"},
    {"user-data", 0, "FILE", "replace the user data; cloud-init runs it at the next start"},
    {"no-user-data", 0, NULL, "remove the user data"},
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
    {"vm", "policy set", "NAME|ID", 1, 1,
     "change a stopped VM's policy, networks, name or SSH keys",
     "The command signs a numbered change, which the coordinator and the VM's node verify. Each "
     "option replaces one setting, and the others stay as they are. --policy replaces the whole "
     "policy.\n"
     "Only the first owner can change the name or the tokens. The need for the host profile "
     "and --after cannot be changed.\n"
     "A NIC keeps its addresses if the VM stays on its network. After a change of networks, "
     "cloud-init sets the guest up again. That runs the user data again, so a VM with user data "
     "needs --yes.\n"
     "At the next start, cloud-init installs the SSH keys that were added, and deletes those that "
     "were "
     "removed from every account. A key that was deleted inside the guest stays deleted. New user "
     "data needs --yes, because all of it runs.\n"
     "Without options, the command repeats a change that a recovered coordinator has forgotten.\n"
     "Examples:\n"
     "  tccpctl vm policy set web --may-migrate\n"
     "  tccpctl vm policy set web --ssh-key alice.pub --ssh-key bob.pub\n"
     "  tccpctl vm policy set web --name shop --unset on-unhealthy",
     vm_policy_set_options, vm_policy_set},
    {0},
};

/* `vm policy show` and `vm policy set`. */
#include "cli/vm/vm_policy.h"

#include "cli/commands.h"
#include "cli/common/vm_command.h"
#include "cli/vm/guest_options.h"
#include "cli/vm/policy_settings.h"
#include "cli/vm/vm_launch.h"

#include "lib/base/arithmetic.h"
#include "lib/client/vm/policy_memory.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/client/vm/vm_proof.h"
#include "lib/client/vm/vm_state.h"
#include "lib/protocol/token/token_claims.h"
#include "lib/protocol/vm/boot_data.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static const char what[] = "change the VM";

/* --- checks --- */

static bool is_second_owner(const struct owned_vm *vm)
{
    return !view_equal(bytes_view(&vm->request.guest->owners[0].key), private_key_spki(vm->owner));
}

static bool has_user_data(const struct owned_vm *vm)
{
    OWN(bytes) struct bytes plaintext = {0};
    struct boot_data data;
    bool has_some;

    if (vm_box_open(vm->secret.key, BOX_BOOT_DATA, &vm->id,
                    bytes_view(&vm->request.guest->boot_data), &plaintext) != STATUS_OK) {
        return false;
    }
    has_some =
        boot_data_parse(bytes_view(&plaintext), &data) == STATUS_OK && data.user_data.size > 0;
    secret_wipe(plaintext.data, plaintext.size);
    return has_some;
}

static enum exit_code coordinator_check(const struct cli *cli, const struct owned_vm *vm)
{
    const struct refusal refusal =
        refusal_make(REFUSAL_LEVEL, "the member that answered runs an earlier release");

    return vm->has_policy ? EXIT_DONE : report_refusal(cli, "read the VM's policy", &refusal);
}

static enum exit_code settings_check(const struct cli *cli, const struct owned_vm *vm,
                                     const struct vm_settings *wanted)
{
    const char *lacking = launch_policy_beyond_format(&wanted->policy, vm->status->guest_version);
    struct refusal refusal;

    CLI_TRY(coordinator_check(cli, vm));
    if (vm_settings_check_step(&vm->settings, wanted, is_second_owner(vm), &refusal) != STATUS_OK) {
        return report_refusal_with(cli, what, &refusal,
                                   refusal.code == REFUSAL_NOT_AUTHORIZED
                                       ? "ask the owner who launched it"
                                       : refusal_hint(refusal.code));
    }
    if (lacking) {
        refusal = refusal_make(REFUSAL_POLICY_CHANGE, "the VM's format is too old for %s", lacking);
        return report_refusal(cli, what, &refusal);
    }
    if (wanted->policy.health.token_needs && !token_name_is_valid(wanted->name)) {
        return report_usage(
            cli, "a VM with tokens needs a name without '@', which a SPIFFE id cannot hold");
    }
    if (!vm_settings_same_networks(&vm->settings, wanted) && vm->request.guest->disk_lasts &&
        has_user_data(vm) && !cli->assume_yes) {
        return report(cli, EXIT_FAILED, "pass --yes if the user data is safe to run twice",
                      "new networks make cloud-init run the user data of %s again", vm->name);
    }
    return EXIT_DONE;
}

/* Unlike at a launch this is no error, because an owner may have added a profile since. */
static void profile_warn(const struct cli *cli, const struct owned_vm *vm,
                         const struct vm_settings *wanted)
{
    if (health_policy_period_s(&wanted->policy.health, PROPERTY_RUNTIME) > 0 &&
        health_policy_period_s(&vm->settings.policy.health, PROPERTY_RUNTIME) == 0 &&
        digest_is_zero(&vm->request.manifest.kernel_profile)) {
        note(cli, "warning: the image has no kernel profile, so runtime-integrity is unknown "
                  "unless `tccpctl vm profile` adds one");
    }
}

enum exit_code vm_policy_check(const struct cli *cli, const struct owned_vm *vm,
                               const struct vm_settings *wanted)
{
    CLI_TRY(settings_check(cli, vm, wanted));
    profile_warn(cli, vm, wanted);
    return EXIT_DONE;
}

/* --- the change --- */

/* The default hint of this code is about launches. */
static enum exit_code refusal_show(const struct cli *cli, const struct refusal *refusal)
{
    return refusal->code == REFUSAL_NO_PLACEMENT
               ? report_refusal_with(cli, what, refusal,
                                     "ask the operator to upgrade the node while the VM is "
                                     "stopped, and repeat the command")
               : report_refusal(cli, what, refusal);
}

static enum exit_code change_send(const struct cli *cli, struct client_session *session,
                                  const struct owned_vm *vm, const struct vm_settings *wanted,
                                  uint64_t number, struct policy_change *ret_change)
{
    const struct signer signer = signer_of_key(vm->owner);
    const struct policy_step step = {.perimeter_id = vm->scope.perimeter_id,
                                     .vm = vm->id,
                                     .previous = &vm->change,
                                     .from = &vm->settings,
                                     .to = wanted,
                                     .number = number,
                                     .by_second_owner = is_second_owner(vm)};
    const enum status status = policy_change_make(&step, &signer, ret_change);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmPolicySet request = TCCP__VM_POLICY_SET__INIT;
    enum exit_code exit_code;

    if (status != STATUS_OK) {
        return report_status(cli, "sign the policy change", status);
    }
    request.vm = protobuf_data(digest_view(&vm->id));
    request.change = protobuf_data(bytes_view(&ret_change->bytes));
    session_keep_refusals(session, true);
    exit_code = session_ask(session, SESSION_CHANGE, what, ADMIN_REQUEST(vm_policy_set, &request),
                            &response);
    session_keep_refusals(session, false);
    if (session_refusal(session) != REFUSAL_NONE) {
        return refusal_show(cli, session_refusal_said(session));
    }
    if (exit_code == EXIT_DONE && !policy_memory_raise(session, ret_change)) {
        note(cli, "warning: the change could not be stored in tccpctl's state directory, so this "
                  "machine cannot detect a return to the earlier policy");
    }
    return exit_code;
}

static uint64_t highest_number(const struct owned_vm *vm)
{
    return max_u64(vm->change.version.number, vm->status->forgotten_policy_number);
}

enum exit_code vm_policy_change(const struct cli *cli, struct client_session *session,
                                const struct owned_vm *vm, const struct vm_settings *wanted)
{
    OWN(policy_change) struct policy_change change = {0};

    CLI_TRY(settings_check(cli, vm, wanted));
    return change_send(cli, session, vm, wanted, highest_number(vm) + 1, &change);
}

/* --- the commands --- */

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

    settings_describe(from, before, columns + OWN_COLUMN_COUNT);
    settings_describe(to, after, columns + OWN_COLUMN_COUNT);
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
        note(cli, "warning: a new name changes the subject of the VM's tokens, so update the "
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
    CLI_TRY(coordinator_check(cli, &vm));
    return settings_show(cli, &vm.settings, &vm.change, object);
}

static enum exit_code options_apply(const struct cli *cli, const struct owned_vm *vm,
                                    struct vm_settings *settings)
{
    const char *name = option_value(cli, "name");

    if (name) {
        CLI_TRY(typed_check(cli, "--name", TYPED_NAME, name));
        if (!launch_name_good(name)) {
            return report_usage(cli, "--name must not begin with a dot");
        }
        (void)snprintf(settings->name, sizeof settings->name, "%s", name);
    }
    CLI_TRY(network_options_apply(cli, settings->networks, &settings->network_count));
    return policy_settings_edit(cli, vm->request.guest->disk_lasts, &settings->policy);
}

/* The settings that the options apply to: those of the latest change that either side has. */
struct edit_base {
    struct vm_settings settings;
    uint64_t number;
    bool is_forgotten; /* The coordinator needs a new change, even if no setting differs. */
};

static enum exit_code base_find(const struct cli *cli, const struct client_session *session,
                                const struct owned_vm *vm, struct edit_base *ret_base)
{
    OWN(policy_change) struct policy_change known = {0};
    struct refusal refusal;

    *ret_base = (struct edit_base){vm->settings, highest_number(vm),
                                   vm->status->forgotten_policy_number > 0};
    if (policy_memory_load(session, &vm->id, &known, &refusal) != STATUS_OK) {
        return report_refusal(cli, what, &refusal);
    }
    if (vm->status->forgotten_policy_number > known.version.number && !cli->assume_yes) {
        return report(cli, EXIT_FAILED,
                      "repeat the command on the machine that made that change, or pass --yes to "
                      "start from the earlier settings",
                      "neither the coordinator nor this machine has policy change %" PRIu64
                      " of %s",
                      vm->status->forgotten_policy_number, vm->name);
    }
    if (policy_version_check(&vm->change.version, &known.version, NULL) == STATUS_OK) {
        return EXIT_DONE;
    }
    note(cli, "the coordinator lacks policy change %" PRIu64 ", so its settings are signed again",
         known.version.number);
    *ret_base =
        (struct edit_base){known.settings, max_u64(ret_base->number, known.version.number), true};
    if (is_second_owner(vm)) {
        memcpy(ret_base->settings.name, vm->settings.name, sizeof vm->settings.name);
        ret_base->settings.policy.health.token_needs = vm->settings.policy.health.token_needs;
    }
    return EXIT_DONE;
}

static enum exit_code vm_policy_set(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owned_vm) struct owned_vm vm = {.accepts_outdated = true};
    OWN(policy_change) struct policy_change change = {0};
    OWN(value) struct value *object = value_object();
    struct edit_base base;
    struct vm_settings *wanted = &base.settings;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, argument_at(cli, 0), &vm));
    CLI_TRY(coordinator_check(cli, &vm));
    CLI_TRY(base_find(cli, session, &vm, &base));
    CLI_TRY(options_apply(cli, &vm, wanted));
    if (!base.is_forgotten && vm_settings_equal(&vm.settings, wanted)) {
        return unchanged_show(cli, "%s has these settings already", vm.name);
    }
    CLI_TRY(vm_policy_check(cli, &vm, wanted));
    if (!vm_is_in(vm.status, WIRE_VM_STOPPED) || vm_is_saved(vm.status)) {
        return report(cli, exit_code_of(REFUSAL_WRONG_STATE),
                      vm_hint_to_stop(vm.status, vm_argument(cli).text).text, "cannot %s: it is %s",
                      what, vm_is_saved(vm.status) ? "suspended" : vm.status->state);
    }
    CLI_TRY(change_send(cli, session, &vm, wanted, base.number + 1, &change));
    value_set_bool(object, "changed", true);
    CLI_TRY(settings_show(cli, wanted, &change, object));
    vm_settings_note_changes(cli, &vm.settings, wanted);
    note(cli, "the policy applies from the next start: `tccpctl vm start %s --wait`",
         is_second_owner(&vm) ? vm_argument(cli).text : wanted->name);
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

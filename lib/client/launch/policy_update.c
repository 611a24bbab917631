#include "lib/client/launch/policy_update.h"

#include "lib/base/arithmetic.h"
#include "lib/client/base/files.h"
#include "lib/client/vm/policy_memory.h"
#include "lib/protocol/token/token_claims.h"
#include "lib/protocol/vm/vm_spec_forms.h"

#include <inttypes.h>

static const char what[] = "change the VM";

bool owned_vm_is_shared(const struct owned_vm *vm)
{
    return !view_equal(bytes_view(&vm->request.guest->owners[0].key), private_key_spki(vm->owner));
}

static bool has_user_data(const struct owned_vm *vm)
{
    OWN(wiped_bytes) struct bytes plaintext = {0};
    struct vm_spec spec = {0};

    return vm_spec_open_boot_data(&spec, vm->request.guest, vm->secret.key, &vm->id, &plaintext) ==
               STATUS_OK &&
           spec.boot.user_data.size > 0;
}

enum exit_code owned_vm_require_policy(const struct client_context *client,
                                       const struct owned_vm *vm)
{
    const struct refusal refusal =
        refusal_make(REFUSAL_LEVEL, "the member that answered runs an earlier release");

    return vm->has_policy ? EXIT_DONE : client_refuse(client, "read the VM's policy", &refusal);
}

static enum exit_code settings_check(const struct client_context *client, const struct owned_vm *vm,
                                     const struct policy_update *update)
{
    const struct vm_settings *wanted = &update->settings;
    const char *lacking = launch_policy_beyond_format(&wanted->policy, vm->status->guest_version);
    struct refusal refusal;

    if (vm_settings_check_step(&vm->settings, wanted, owned_vm_is_shared(vm), &refusal) !=
        STATUS_OK) {
        return client_refuse_with(client, what, &refusal,
                                  refusal.code == REFUSAL_NOT_AUTHORIZED
                                      ? "ask the owner who launched it"
                                      : refusal_hint(refusal.code));
    }
    if (lacking) {
        refusal = refusal_make(REFUSAL_POLICY_CHANGE, "the VM's format is too old for %s", lacking);
        return client_refuse(client, what, &refusal);
    }
    if (wanted->policy.health.token_needs && !token_name_is_valid(wanted->name)) {
        return client_fail_usage(
            client, "a VM with tokens needs a name without '@', which a SPIFFE id cannot hold");
    }
    if (!vm_settings_same_networks(&vm->settings, wanted) && vm->request.guest->disk_lasts &&
        has_user_data(vm) && !update->may_rerun_user_data) {
        return client_fail(client, EXIT_FAILED, "pass --yes if the user data is safe to run twice",
                           "new networks make cloud-init run the user data of %s again", vm->name);
    }
    return EXIT_DONE;
}

enum exit_code policy_update_check(const struct client_context *client, const struct owned_vm *vm,
                                   const struct policy_update *update)
{
    CLIENT_TRY(settings_check(client, vm, update));
    /* Unlike at a launch this is no error, because an owner may have added a profile since. */
    if (health_policy_period_s(&update->settings.policy.health, PROPERTY_RUNTIME) > 0 &&
        health_policy_period_s(&vm->settings.policy.health, PROPERTY_RUNTIME) == 0 &&
        digest_is_zero(&vm->request.manifest.kernel_profile)) {
        client_warn(client, "no-kernel-profile",
                    "the image has no kernel profile, so runtime-integrity is unknown "
                    "unless `tccpctl vm profile` adds one");
    }
    return EXIT_DONE;
}

enum exit_code policy_update_send(struct client_session *session, const struct owned_vm *vm,
                                  const struct policy_update *update, struct policy_change *change)
{
    const struct client_context *client = session_context(session);
    const struct signer signer = signer_of_key(vm->owner);
    const struct policy_step step = {.perimeter_id = vm->scope.perimeter_id,
                                     .vm = vm->id,
                                     .previous = &vm->change,
                                     .from = &vm->settings,
                                     .to = &update->settings,
                                     .number = update->number + 1,
                                     .by_second_owner = owned_vm_is_shared(vm)};
    const enum status status = policy_change_make(&step, &signer, change);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmPolicySet request = TCCP__VM_POLICY_SET__INIT;
    enum exit_code exit_code;

    CLIENT_TRY(settings_check(client, vm, update));
    CLIENT_TRY(client_check(client, "sign the policy change", status));
    request.vm = protobuf_data(digest_view(&vm->id));
    request.change = protobuf_data(bytes_view(&change->bytes));
    exit_code = session_try(session, SESSION_CHANGE, what, ADMIN_REQUEST(vm_policy_set, &request),
                            &response);
    /* The default hint of this code is about launches. */
    if (session_refusal(session) == REFUSAL_NO_PLACEMENT) {
        return client_refuse_with(client, what, session_refusal_said(session),
                                  "ask the operator to upgrade the node while the VM is "
                                  "stopped, and repeat the command");
    }
    if (session_refusal(session) != REFUSAL_NONE) {
        return client_refuse(client, what, session_refusal_said(session));
    }
    if (exit_code == EXIT_DONE && !policy_memory_raise(session, change)) {
        client_alert(client, "policy-not-remembered",
                     "the change could not be stored in tccpctl's state directory, so this "
                     "machine cannot detect a return to the earlier policy");
    }
    return exit_code;
}

enum exit_code policy_update_begin(const struct client_session *session, const struct owned_vm *vm,
                                   struct policy_update *update)
{
    const struct client_context *client = session_context(session);
    OWN(policy_change) struct policy_change known = {0};
    struct refusal refusal;

    CLIENT_TRY(owned_vm_require_policy(client, vm));
    update->settings = vm->settings;
    update->number = max_u64(vm->change.version.number, vm->status->forgotten_policy_number);
    update->is_forgotten = vm->status->forgotten_policy_number > 0;
    if (policy_memory_load(session, &vm->id, &known, &refusal) != STATUS_OK) {
        return client_refuse(client, what, &refusal);
    }
    if (vm->status->forgotten_policy_number > known.version.number &&
        !update->accepts_lost_change) {
        return client_fail(
            client, EXIT_FAILED,
            "repeat the command on the machine that made that change, or pass --yes to "
            "start from the earlier settings",
            "neither the coordinator nor this machine has policy change %" PRIu64 " of %s",
            vm->status->forgotten_policy_number, vm->name);
    }
    if (policy_version_check(&vm->change.version, &known.version, NULL) == STATUS_OK) {
        return EXIT_DONE;
    }
    client_note(client,
                "the coordinator lacks policy change %" PRIu64 ", so its settings are signed again",
                known.version.number);
    update->settings = known.settings;
    update->number = max_u64(update->number, known.version.number);
    update->is_forgotten = true;
    if (owned_vm_is_shared(vm)) {
        memcpy(update->settings.name, vm->settings.name, sizeof vm->settings.name);
        update->settings.policy.health.token_needs = vm->settings.policy.health.token_needs;
    }
    return EXIT_DONE;
}

#include "lib/client/launch/policy_update.h"

#include "lib/base/arithmetic.h"
#include "lib/client/launch/network_key.h"
#include "lib/client/vm/name_memory.h"
#include "lib/client/vm/policy_memory.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/token/token_claims.h"
#include "lib/protocol/vm/vm_spec_forms.h"

#include <inttypes.h>

enum { BOOT_CHANGE_LEVEL = 8 };

static const char what[] = "change the VM";

bool owned_vm_is_shared(const struct owned_vm *vm)
{
    const struct digest caller = sha256(private_key_spki(vm->owner));

    return !digest_equal(&caller, &vm->owners.table.first);
}

/* A change has to name its signer, unless the launch request has that key in the same position. */
static struct view signer_to_name(const struct owned_vm *vm)
{
    const struct view caller = private_key_spki(vm->owner);

    return view_equal(caller, bytes_view(&vm->request.guest->owners[owned_vm_is_shared(vm)].key))
               ? (struct view){0}
               : caller;
}

void policy_update_free(struct policy_update *update)
{
    wiped_bytes_cleanup(&update->former_boot.plaintext);
    secret_free(&update->network_key);
}

static bool has_new_user_data(const struct policy_update *update)
{
    return !view_equal(update->boot.user_data, update->former_boot.data.user_data);
}

static bool needs_boot_data(const struct owned_vm *vm, const struct policy_update *update)
{
    return signer_to_name(vm).size > 0 || update->former_boot.is_changed ||
           !vm_boot_equal(&update->boot, &update->former_boot.data) ||
           !view_equal(update->boot.preshared_key, update->former_boot.data.preshared_key);
}

/* Other administrators cannot change the network, and pass its key on. The first owner chooses it
 * each time, because later members trust that signature. */
static enum exit_code network_key_set(struct client_session *session, const struct owned_vm *vm,
                                      bool is_trial, struct policy_update *update)
{
    const struct client_context *client = session_context(session);
    const struct network_candidate candidate = {
        &update->settings, guest_setup_has_share(vm->request.guest), vm->id, is_trial};

    update->boot.preshared_key = update->former_boot.data.preshared_key;
    if (owned_vm_is_shared(vm)) {
        return EXIT_DONE;
    }
    if (*update->settings.policy.private_network && network_key_is_withheld(client, vm)) {
        return client_fail(client, EXIT_UNTRUSTED, FORMER_KEY_HINT "; otherwise use --private none",
                           "another key has launched %s, so it does not get your network's key",
                           vm->name);
    }
    secret_free(&update->network_key);
    CLIENT_TRY(network_key_choose(session, &candidate, &update->network_key));
    update->boot.preshared_key = secret_view(&update->network_key);
    return EXIT_DONE;
}

/* New networks make cloud-init install all SSH keys again, also those that were deleted inside the
 * guest. For a VM of an earlier format, a node prevents that only if the change has boot data. */
static bool would_reinstall_keys(const struct owned_vm *vm, const struct policy_update *update)
{
    return !guest_format_has(vm->status->guest_version, FEATURE_BOOT_CHANGE) &&
           vm->request.guest->disk_lasts &&
           !vm_settings_same_networks(&vm->settings, &update->settings) &&
           update->boot.ssh_keys.size + update->boot.user_data.size > 0;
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
        struct phrase hint = phrase_of("%s", refusal_hint(refusal.code));

        if (refusal.code == REFUSAL_NOT_AUTHORIZED) {
            hint = phrase_of("ask its first owner");
        } else if (wanted->policy.dedicated && !vm->settings.policy.dedicated) {
            hint =
                vm->status->disk_lasts
                    ? phrase_of("`tccpctl vm copy %s NEW-NAME --dedicated` makes a dedicated copy",
                                scoped_name_of(client, vm->name).text)
                    : phrase_of("launch a new VM with --dedicated");
        }
        return client_refuse_with(client, what, &refusal, hint.text);
    }
    if (lacking) {
        refusal = refusal_make(REFUSAL_POLICY_CHANGE, "the VM's format is too old for %s", lacking);
        return client_refuse(client, what, &refusal);
    }
    if (wanted->policy.health.token_needs && !token_name_is_valid(wanted->name)) {
        return client_fail_usage(
            client, "a VM with tokens needs a name without '@', which a SPIFFE id cannot hold");
    }
    if (!vm->request.guest->disk_lasts || update->boot.user_data.size == 0 ||
        update->may_rerun_user_data) {
        return EXIT_DONE;
    }
    if (has_new_user_data(update)) {
        return client_fail(client, EXIT_FAILED,
                           "pass --yes if it is safe to run on a disk that is already set up",
                           "cloud-init would run all of the new user data of %s", vm->name);
    }
    if (!vm_settings_same_networks(&vm->settings, wanted)) {
        return client_fail(client, EXIT_FAILED, "pass --yes if the user data is safe to run twice",
                           "new networks make cloud-init run the user data of %s again", vm->name);
    }
    return EXIT_DONE;
}

enum exit_code policy_update_check(struct client_session *session, const struct owned_vm *vm,
                                   struct policy_update *update)
{
    const struct client_context *client = session_context(session);

    CLIENT_TRY(network_key_set(session, vm, true, update));
    if (needs_boot_data(vm, update)) {
        CLIENT_TRY(session_require_level(session, what, BOOT_CHANGE_LEVEL,
                                         "new SSH keys and user data need",
                                         "ask the operator to upgrade the coordinator"));
    }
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

static enum status boot_data_seal(const struct owned_vm *vm, const struct policy_update *update,
                                  struct bytes *ret_box)
{
    struct boot_data data = update->boot;
    OWN(wiped_bytes) struct bytes plaintext = {0};
    OWN(secret) struct secret key = {0};
    uint8_t nonce[AEAD_NONCE_SIZE];

    data.host_name = update->former_boot.data.host_name;
    TRY(boot_data_build(&data, &plaintext));
    TRY(vm_box_key(vm->secret.key, BOX_BOOT_DATA, &vm->id, &key));
    entropy_fill(nonce, sizeof nonce);
    return vm_box_seal(secret_view(&key), nonce, bytes_view(&plaintext), ret_box);
}

static enum status change_sign(const struct owned_vm *vm, const struct policy_update *update,
                               bool has_boot_data, struct policy_change *ret_change)
{
    const struct signer signer = signer_of_key(vm->owner);
    struct policy_step step = {.perimeter_id = vm->scope.perimeter_id,
                               .vm = vm->id,
                               .previous = &vm->change,
                               .from = &vm->settings,
                               .to = &update->settings,
                               .number = update->number + 1,
                               .by_second_owner = owned_vm_is_shared(vm),
                               .signer = signer_to_name(vm)};
    OWN(bytes) struct bytes box = {0};

    if (has_boot_data) {
        TRY(boot_data_seal(vm, update, &box));
        step.boot_data = bytes_view(&box);
        step.user_data_number = has_new_user_data(update) && update->boot.user_data.size > 0
                                    ? step.number
                                    : update->former_boot.user_data_number;
    }
    return policy_change_make(&step, &signer, ret_change);
}

/* A refusal is left in the session. */
static enum exit_code change_try(struct client_session *session, const struct owned_vm *vm,
                                 const struct policy_update *update, bool has_boot_data,
                                 struct policy_change *change)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmPolicySet request = TCCP__VM_POLICY_SET__INIT;

    policy_change_free(change);
    CLIENT_TRY(client_check(session_context(session), "sign the policy change",
                            change_sign(vm, update, has_boot_data, change)));
    request.vm = protobuf_data(digest_view(&vm->id));
    request.change = protobuf_data(bytes_view(&change->bytes));
    return session_try(session, SESSION_CHANGE, what, ADMIN_REQUEST(vm_policy_set, &request),
                       &response);
}

/* Members of release 0.3 cannot parse a change with boot data. */
static bool is_refused_as_too_new(const struct client_session *session)
{
    const enum refusal_code code = session_refusal(session);

    return code == REFUSAL_MALFORMED || code == REFUSAL_TOO_LARGE || code == REFUSAL_LEVEL ||
           code == REFUSAL_NO_PLACEMENT;
}

enum exit_code policy_update_send(struct client_session *session, const struct owned_vm *vm,
                                  struct policy_update *update, struct policy_change *change)
{
    const struct client_context *client = session_context(session);
    const bool is_wanted = would_reinstall_keys(vm, update);
    enum exit_code exit_code;
    bool is_needed;

    CLIENT_TRY(settings_check(client, vm, update));
    CLIENT_TRY(network_key_set(session, vm, false, update));
    is_needed = needs_boot_data(vm, update);
    exit_code = change_try(session, vm, update, is_needed || is_wanted, change);
    if (is_wanted && !is_needed && is_refused_as_too_new(session)) {
        /* The coordinator can cause this refusal, so it must not be enough to bring a key back. */
        if (update->boot.ssh_keys.size > 0 && !update->may_rerun_user_data) {
            return client_fail(client, EXIT_FAILED,
                               "ask the operator to upgrade, or pass --yes and then delete the "
                               "keys that must not log in",
                               "the coordinator or the node runs an earlier release, so new "
                               "networks would install all SSH keys of the launch again");
        }
        exit_code = change_try(session, vm, update, false, change);
        if (session_refusal(session) == REFUSAL_NONE && exit_code == EXIT_DONE) {
            client_alert(client, "ssh-keys-return",
                         "the coordinator or the node runs an earlier release, so the next start "
                         "installs all SSH keys of the launch again; delete those that must not "
                         "log in");
        }
    }
    /* The default hint of this code is about launches. */
    if (session_refusal(session) == REFUSAL_NO_PLACEMENT) {
        return client_refuse_with(client, what, session_refusal_said(session),
                                  "ask the operator to upgrade the node while the VM is "
                                  "stopped, and repeat the command");
    }
    if (session_refusal(session) != REFUSAL_NONE) {
        return client_refuse(client, what, session_refusal_said(session));
    }
    if (exit_code == EXIT_DONE && strcmp(vm->name, update->settings.name) != 0) {
        name_memory_forget(session, &vm->id);
        name_memory_assign(session, update->settings.name, vm);
    }
    if (exit_code == EXIT_DONE && !policy_memory_raise(session, change)) {
        client_alert(client, "policy-not-remembered",
                     "the change could not be stored in tccpctl's state directory, so this "
                     "machine cannot detect a return to the earlier policy");
    }
    return exit_code;
}

static enum exit_code boot_begin(const struct client_context *client, const struct owned_vm *vm,
                                 const struct policy_change *latest, struct policy_update *update)
{
    CLIENT_TRY(client_check(
        client, "read the VM's SSH keys and user data",
        boot_data_open(vm->secret.key, &vm->id, policy_change_boot_data(latest, vm->request.guest),
                       &update->former_boot.plaintext, &update->former_boot.data)));
    update->former_boot.user_data_number = latest->user_data_number;
    update->former_boot.is_changed = latest->boot_data.size > 0 || vm->change.boot_data.size > 0;
    update->boot = update->former_boot.data;
    return EXIT_DONE;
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
    update->number = max_u64(update->number, vm->owners.table.policy_number);
    update->is_forgotten = vm->status->forgotten_policy_number > 0 || vm->is_change_void;
    if (policy_memory_load(session, &vm->id, &known, &refusal) != STATUS_OK) {
        return client_refuse(client, what, &refusal);
    }
    update->is_lost = vm->status->forgotten_policy_number > known.version.number;
    if (update->is_lost && !update->accepts_lost_change) {
        return client_fail(
            client, EXIT_FAILED,
            "repeat the command on the machine that made that change, or pass --yes to "
            "start from the earlier settings",
            "neither the coordinator nor this machine has policy change %" PRIu64 " of %s",
            vm->status->forgotten_policy_number, vm->name);
    }
    if (vm->is_change_void && known.version.number <= vm->change.version.number &&
        !update->accepts_lost_change) {
        return client_fail(
            client, EXIT_UNTRUSTED,
            "pass --yes to start from its settings, and check those that the command prints",
            "the present owners of %s have not signed its policy change %" PRIu64, vm->name,
            vm->change.version.number);
    }
    if (policy_version_check(&vm->change.version, &known.version, NULL) == STATUS_OK) {
        return boot_begin(client, vm, &vm->change, update);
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
        memcpy(update->settings.policy.token_issuer, vm->settings.policy.token_issuer,
               sizeof vm->settings.policy.token_issuer);
        memcpy(update->settings.policy.private_network, vm->settings.policy.private_network,
               sizeof vm->settings.policy.private_network);
    }
    return boot_begin(client, vm, &known, update);
}

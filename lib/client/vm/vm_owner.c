#include "lib/client/vm/vm_owner.h"

#include "lib/base/protobuf.h"
#include "lib/client/vm/former_keys.h"
#include "lib/client/vm/name_memory.h"
#include "lib/client/vm/owner_memory.h"
#include "lib/client/vm/policy_memory.h"

void owned_vm_free(struct owned_vm *owned)
{
    launch_request_free(&owned->request);
    policy_change_free(&owned->change);
    vm_secret_free(&owned->secret);
    bytes_free(&owned->last_words);
    admin_response_cleanup(&owned->response);
}

enum status owned_vm_open_secret(struct owned_vm *owned, const struct scope *of_launch,
                                 struct view owner_list, struct refusal *refusal)
{
    const struct guest_setup *setup = owned->request.guest;
    const struct owner_list initial = owner_list_of_launch(&owned->id, setup);
    const struct digest caller = sha256(private_key_spki(owned->owner));
    OWN(secret) struct secret plaintext = {0};

    TRY(owner_list_verify(owner_list, &initial, &of_launch->perimeter_id, &owned->owners, refusal));
    if (owner_list.size == 0 || owner_list_key(&initial, &caller).size > 0) {
        TRY(guest_setup_open(setup, of_launch, &owned->id, owned->owner, &owned->secret, refusal));
    } else {
        TRY(owner_list_open(&owned->owners, &of_launch->perimeter_id, owned->owner, &plaintext,
                            refusal));
        if (vm_secret_parse(&plaintext, &owned->secret) != STATUS_OK) {
            return refuse(refusal, REFUSAL_TICKET, "your copy of the VM's key is damaged");
        }
    }
    return launch_request_authenticate(&owned->request, of_launch, &owned->id, owned->secret.nonce,
                                       refusal);
}

static enum status owners_check(const struct client_session *session, struct owned_vm *owned,
                                struct refusal *refusal)
{
    const enum status status =
        owner_memory_check(session_context(session), &owned->owners, refusal);

    owned->has_other_owners = status != STATUS_OK;
    return owned->accepts_other_owners ? STATUS_OK : status;
}

enum status owned_vm_unlock(const struct client_session *session, struct owned_vm *owned,
                            struct refusal *refusal)
{
    const struct cluster_trust *trust = session_trust(session);
    const struct launch_request *request = &owned->request;
    const struct scope of_launch = {trust->root.id, owned->epoch ?: trust->endorsement.epoch};

    if (!request->guest) {
        return refuse(refusal, REFUSAL_MALFORMED, "its launch request names no owners");
    }
    owned->scope = (struct scope){trust->root.id, trust->endorsement.epoch};
    owned->owner = session_identity(session)->key;
    owned->name = request->name;
    owned->client = session_context(session);
    return owned_vm_open_secret(
        owned, &of_launch,
        owned->status ? protobuf_view(owned->status->owner_list) : (struct view){0}, refusal);
}

static enum status settings_verify(const struct client_session *session, struct owned_vm *owned,
                                   struct refusal *refusal)
{
    const Tccp__VmStatus *vm = owned->status;
    struct refusal reason = {0};
    enum status status;

    TRY(policy_change_parse(protobuf_view(vm->policy_change), &owned->change, refusal));
    status = policy_change_authenticate(&owned->change, &owned->request, &owned->owners,
                                        &owned->scope.perimeter_id, &reason);
    owned->is_change_void = status == STATUS_REFUSED && reason.code == REFUSAL_POLICY_OUTDATED;
    if (status != STATUS_OK && !(owned->is_change_void && owned->accepts_outdated)) {
        return status == STATUS_REFUSED ? refuse(refusal, reason.code, "%s", reason.detail)
                                        : status;
    }
    if (!owned->accepts_outdated) {
        TRY(policy_memory_check(session, &owned->id, &owned->change.version, refusal));
    }
    if (owned->change.version.number > 0) {
        owned->settings = owned->change.settings;
        owned->has_policy = true;
        /* A read-only home directory must not lock the owner out. */
        (void)(owned->is_change_void || policy_memory_raise(session, &owned->change));
    } else {
        const struct guest_setup *setup = owned->request.guest;
        const struct view policy = guest_setup_has_share(setup) ? bytes_view(&setup->share.policy)
                                                                : protobuf_view(vm->launch_policy);

        owned->settings = vm_settings_of_request(&owned->request);
        owned->has_policy = launch_policy_parse(policy, &owned->settings.policy, NULL) == STATUS_OK;
    }
    owned->name = owned->settings.name;
    return STATUS_OK;
}

enum status owned_vm_take(const struct client_session *session, const Tccp__VmStatus *vm,
                          struct owned_vm *owned, struct refusal *refusal)
{
    struct launch_request *request = &owned->request;
    struct digest customer;
    enum status status;

    if (!session_trust(session) || vm->request.len == 0) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED, "only the owners of %s%s may do this",
                      vm->name, vm->owner_table.len > 0 ? " with the role admin" : "");
    }
    owned->status = vm;
    owned->epoch = vm->epoch < session_trust(session)->endorsement.epoch ? vm->epoch : 0;
    TRY(digest_of_view(protobuf_view(vm->vm), &owned->id));
    TRY(launch_request_parse(protobuf_view(vm->request), request, refusal));
    status = owned_vm_unlock(session, owned, refusal);
    /* The coordinator knows of the caller from its audit log, but has lost the list with the key.
     */
    if (status == STATUS_REFUSED && owned->owners.table.count > 0 &&
        owned->owners.table.number < listed_vm_owners(vm).number) {
        return refuse(refusal, REFUSAL_OWNERS_OUTDATED, "the one that is left has no key for you");
    }
    TRY(status);
    TRY(owners_check(session, owned, refusal));
    TRY(settings_verify(session, owned, refusal));
    customer = sha256(bytes_view(&request->guest->owners[0].key));
    if (strcmp(owned->name, vm->name) != 0 ||
        !view_equal(protobuf_view(vm->launch_key.len > 0 ? vm->launch_key : vm->customer),
                    digest_view(&customer))) {
        return refuse(refusal, REFUSAL_PROOF,
                      "it was launched under another name, or by another key");
    }
    name_memory_learn(session, owned);
    /* Words that do not open are none: they must not lock the owner out. */
    (void)!vm_box_open(owned->secret.key, BOX_LAST_WORDS, &owned->id, protobuf_view(vm->last_words),
                       &owned->last_words);
    return STATUS_OK;
}

bool vm_launch_key_is_confirmed(const struct client_context *client, const Tccp__VmStatus *vm)
{
    struct digest first_owner, launcher;

    return vm->launch_key.len == 0 ||
           (digest_of_view(protobuf_view(vm->customer), &first_owner) == STATUS_OK &&
            digest_of_view(protobuf_view(vm->launch_key), &launcher) == STATUS_OK &&
            is_or_was_key_of(client, &first_owner, &launcher));
}

enum exit_code vm_owner_open(struct client_session *session, const char *word,
                             struct owned_vm *owned)
{
    const struct client_context *client = session_context(session);
    struct refusal refusal = {0};
    const Tccp__VmStatus *vm;
    enum status status;

    CLIENT_TRY(vm_look_up(session, word, true, &owned->response, &vm));
    if (vm_is_in(vm, WIRE_VM_DELETED)) {
        return client_fail(client, EXIT_NOT_FOUND, "`tccpctl vm list` lists the VMs",
                           "%s was deleted", vm->name);
    }
    if (!guest_format_has(vm->guest_version, FEATURE_SETUP)) {
        refusal = refusal_make(REFUSAL_NO_CONSOLE,
                               "%s was launched by an earlier release, without console, network or "
                               "a key of its own",
                               vm->name);
        return client_refuse_with(client, "open the VM", &refusal,
                                  "launch it again once the perimeter is upgraded");
    }
    status = owned_vm_take(session, vm, owned, &refusal);
    return client_check_either(client, "open the VM", status, &refusal);
}

enum exit_code vm_owner_open_by_id(struct client_session *session, const struct digest *id,
                                   struct owned_vm *owned)
{
    struct refusal refusal =
        refusal_make(REFUSAL_NOT_FOUND, "no VM %s", hex_short(digest_view(id)).text);
    enum status status = STATUS_REFUSED;
    const Tccp__VmsReply *vms;

    CLIENT_TRY(vms_ask_about(session, hex_digest(id).text, true, &owned->response));
    vms = owned->response->vms;
    if (vms->n_vms == 1 && view_equal(protobuf_view(vms->vms[0]->vm), digest_view(id))) {
        status = owned_vm_take(session, vms->vms[0], owned, &refusal);
    }
    return client_check_either(session_context(session),
                               phrase_of("open the VM %s", hex_short(digest_view(id)).text).text,
                               status, &refusal);
}

enum status owned_vm_open_boot_data(const struct owned_vm *owned, struct bytes *ret_plaintext,
                                    struct boot_data *ret_data)
{
    return boot_data_open(owned->secret.key, &owned->id,
                          policy_change_boot_data(&owned->change, owned->request.guest),
                          ret_plaintext, ret_data);
}

const char *location_folder(const char *location)
{
    static const char scheme[] = "file://";

    location += view_begins_with(view_string(location), scheme) ? strlen(scheme) : 0;
    return location[0] == '/' ? location : NULL;
}

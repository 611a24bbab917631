#include "lib/client/vm/vm_owner.h"

#include "lib/base/protobuf.h"
#include "lib/client/vm/policy_memory.h"

void owned_vm_free(struct owned_vm *owned)
{
    launch_request_free(&owned->request);
    policy_change_free(&owned->change);
    vm_secret_free(&owned->secret);
    bytes_free(&owned->last_words);
    admin_response_cleanup(&owned->response);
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
    TRY(guest_setup_open(request->guest, &of_launch, &owned->id, owned->owner, &owned->secret,
                         refusal));
    return launch_request_authenticate(request, &of_launch, &owned->id, owned->secret.nonce,
                                       refusal);
}

static enum status settings_verify(const struct client_session *session, struct owned_vm *owned,
                                   struct refusal *refusal)
{
    const Tccp__VmStatus *vm = owned->status;

    TRY(policy_change_parse(protobuf_view(vm->policy_change), &owned->change, refusal));
    TRY(policy_change_authenticate(&owned->change, &owned->request, &owned->scope.perimeter_id,
                                   &owned->id, refusal));
    if (!owned->accepts_outdated) {
        TRY(policy_memory_check(session, &owned->id, &owned->change.version, refusal));
    }
    if (owned->change.version.number > 0) {
        owned->settings = owned->change.settings;
        owned->has_policy = true;
        /* A read-only home directory must not lock the owner out. */
        (void)policy_memory_raise(session, &owned->change);
    } else {
        owned->settings = vm_settings_of_request(&owned->request);
        owned->has_policy = launch_policy_parse(protobuf_view(vm->launch_policy),
                                                &owned->settings.policy, NULL) == STATUS_OK;
    }
    owned->name = owned->settings.name;
    return STATUS_OK;
}

enum status owned_vm_take(const struct client_session *session, const Tccp__VmStatus *vm,
                          struct owned_vm *owned, struct refusal *refusal)
{
    struct launch_request *request = &owned->request;
    struct digest customer;

    if (!session_trust(session) || vm->request.len == 0) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED, "only the owners of %s may do this",
                      vm->name);
    }
    owned->status = vm;
    owned->epoch = vm->epoch < session_trust(session)->endorsement.epoch ? vm->epoch : 0;
    TRY(digest_of_view(protobuf_view(vm->vm), &owned->id));
    TRY(launch_request_parse(protobuf_view(vm->request), request, refusal));
    TRY(owned_vm_unlock(session, owned, refusal));
    TRY(settings_verify(session, owned, refusal));
    customer = sha256(bytes_view(&request->guest->owners[0].key));
    if (strcmp(owned->name, vm->name) != 0 ||
        !view_equal(protobuf_view(vm->customer), digest_view(&customer))) {
        return refuse(refusal, REFUSAL_PROOF,
                      "it was launched under another name, or by another key");
    }
    /* Words that do not open are none: they must not lock the owner out. */
    (void)!vm_box_open(owned->secret.key, BOX_LAST_WORDS, &owned->id, protobuf_view(vm->last_words),
                       &owned->last_words);
    return STATUS_OK;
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

#include "lib/client/launch/network_key.h"

#include "lib/client/vm/former_keys.h"
#include "lib/crypto/kdf.h"

bool network_key_is_withheld(const struct client_context *client, const struct owned_vm *vm)
{
    const struct digest caller =
        vm->owner ? sha256(private_key_spki(vm->owner)) : (struct digest){{0}};
    const struct digest launcher = sha256(bytes_view(&vm->request.guest->owners[0].key));

    return guest_setup_has_share(vm->request.guest) &&
           !is_or_was_key_of(client, &caller, &launcher);
}

/* The agreement of a key with its own public half is a secret that only its holder can compute. */
enum status network_key_derive(const struct private_key *owner, const struct digest *perimeter_id,
                               const char *network, struct secret *ret_key)
{
    OWN(public_key) struct public_key *public_half = NULL;
    OWN(secret) struct secret shared = {0};
    struct canonical info;
    struct digest digest;

    TRY(private_key_public(owner, &public_half));
    TRY(private_key_agree(owner, public_half, &shared));
    info = canonical_begin("tccp-network-key", &(struct scope){*perimeter_id, 0});
    canonical_field(&info, view_string(network));
    digest = canonical_hash(&info);
    return hkdf_secret(secret_view(&shared), (struct view){0}, digest_view(&digest),
                       BOOT_PRESHARED_KEY_SIZE, ret_key);
}

/* The name and the key come from one document: the first owner's latest one with boot data. */
static enum status member_key_read(const struct owned_vm *vm, const char *network,
                                   struct digest *ret_signer, struct secret *ret_key)
{
    const struct guest_setup *setup = vm->request.guest;
    OWN(policy_change) struct policy_change change = {0};
    OWN(wiped_bytes) struct bytes plaintext = {0};
    struct boot_data boot;

    TRY(policy_change_parse(
        bytes_view(vm->change.by_second_owner ? &vm->change.basis : &vm->change.bytes), &change,
        NULL));
    *ret_signer = sha256(policy_change_signer(&change, setup));
    if (change.boot_data.size == 0) {
        *ret_signer = sha256(bytes_view(&setup->owners[0].key));
        TRY(launch_policy_parse(bytes_view(&setup->share.policy), &change.settings.policy, NULL));
    }
    TRY(boot_data_open(vm->secret.key, &vm->id, policy_change_boot_data(&change, setup), &plaintext,
                       &boot));
    if (!guest_setup_has_share(setup) || boot.preshared_key.size == 0 ||
        strcmp(change.settings.policy.private_network, network) != 0) {
        return STATUS_NOT_FOUND;
    }
    return secret_copy(boot.preshared_key, ret_key);
}

/* Leaves *key empty if the member does not vouch for one. */
static enum exit_code member_ask(struct client_session *session, const Tccp__VmStatus *listed,
                                 const char *network, struct secret *key)
{
    /* Only a signature counts here, so it does not matter whether its document is the latest. */
    OWN(owned_vm) struct owned_vm vm = {.accepts_outdated = true, .accepts_other_owners = true};
    const struct client_context *client = session_context(session);
    const struct digest caller = session_caller(session);
    OWN(secret) struct secret found = {0};
    struct vm_subject subject;
    struct refusal refusal;
    struct digest signer;

    CLIENT_TRY(vm_subject_of(client, "read the network's key", listed, &subject));
    session_restart_timeout(session);
    CLIENT_TRY(vms_ask_about(session, hex_digest(&subject.vm).text, true, &vm.response));
    if (vm.response->vms->n_vms == 1 &&
        owned_vm_take(session, vm.response->vms->vms[0], &vm, &refusal) == STATUS_OK &&
        member_key_read(&vm, network, &signer, &found) == STATUS_OK &&
        is_or_was_key_of(client, &caller, &signer)) {
        *key = TAKE(found);
    }
    return EXIT_DONE;
}

static struct phrase share_hint(const struct network_candidate *candidate,
                                const Tccp__VmsReply *vms)
{
    const char *wanted = candidate->has_share ? "--no-share" : "--share";

    for (size_t i = 0; i < vms->n_vms; i++) {
        const Tccp__VmStatus *vm = vms->vms[i];

        if (!view_equal(protobuf_view(vm->vm), digest_view(&candidate->replaces))) {
            continue;
        }
        if (*vm->private_network) {
            return phrase_of("only a rekey outside a network gives or takes a share: stop the VM, "
                             "and leave with `tccpctl vm policy set %s --private none`",
                             vm->name);
        }
        return phrase_of("first run `tccpctl vm rekey %s %s`", vm->name, wanted);
    }
    return phrase_of("launch it with %s and without %s, or name another --private network", wanted,
                     candidate->has_share ? "--share or --share-key" : "--no-share");
}

static enum exit_code share_check(const struct client_context *client,
                                  const struct network_candidate *candidate,
                                  const Tccp__VmsReply *vms, const Tccp__VmStatus *member)
{
    const bool has_share = member->share_service.len > 0;

    if (has_share == candidate->has_share ||
        view_equal(protobuf_view(member->vm), digest_view(&candidate->replaces))) {
        return EXIT_DONE;
    }
    return client_fail(client, EXIT_FAILED, share_hint(candidate, vms).text,
                       "%s cannot be in the private network %s: its members have %s key share, "
                       "and all must be alike",
                       candidate->settings->name, candidate->settings->policy.private_network,
                       has_share ? "a" : "no");
}

static enum exit_code members_survey(struct client_session *session,
                                     const struct network_candidate *candidate, struct secret *key)
{
    const struct client_context *client = session_context(session);
    const char *network = candidate->settings->policy.private_network;
    const struct digest caller = session_caller(session);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    bool is_inherited = false;

    CLIENT_TRY(vms_ask(session, &response));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = response->vms->vms[i];

        if (strcmp(vm->private_network, network) != 0 ||
            !view_equal(protobuf_view(vm->customer), digest_view(&caller))) {
            continue;
        }
        CLIENT_TRY(share_check(client, candidate, response->vms, vm));
        if (candidate->has_share && vm->share_service.len > 0 && key->size == 0) {
            is_inherited |= vm->launch_key.len > 0;
            CLIENT_TRY(member_ask(session, vm, network, key));
        }
    }
    if (is_inherited && key->size == 0) {
        return client_fail(
            client, EXIT_UNTRUSTED, FORMER_KEY_HINT "; otherwise use another --private network",
            "no member of %s has a preshared key that you are known to have signed", network);
    }
    return EXIT_DONE;
}

enum exit_code network_key_choose(struct client_session *session,
                                  const struct network_candidate *candidate, struct secret *key)
{
    const struct client_context *client = session_context(session);
    const char *network = candidate->settings->policy.private_network;
    OWN(secret) struct secret derived = {0};

    if (!*network) {
        return EXIT_DONE;
    }
    if (candidate->settings->network_count == 0) {
        return client_fail(client, EXIT_USAGE,
                           "add --network with a name from `tccpctl network list`, or use "
                           "--private none",
                           "%s needs a NIC to be in the private network %s",
                           candidate->settings->name, network);
    }
    CLIENT_TRY(members_survey(session, candidate, key));
    if (!candidate->has_share) {
        return EXIT_DONE;
    }
    CLIENT_TRY(client_check(client, "derive the network's key",
                            network_key_derive(session_identity(session)->key,
                                               &session_anchor(session)->perimeter_id, network,
                                               &derived)));
    if (key->size == 0) {
        *key = TAKE(derived);
    } else if (!candidate->is_trial && !secret_equal(secret_view(key), secret_view(&derived))) {
        client_alert(client, "network-key-inherited",
                     "the preshared key of %s follows from a former key of yours; if that was "
                     "stolen, move the members to a network of a new name",
                     network);
    }
    return EXIT_DONE;
}

#include "lib/client/launch/launch.h"

#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/client/image/image_delivery.h"
#include "lib/client/launch/launch_compat.h"
#include "lib/client/launch/launch_forgotten.h"
#include "lib/client/launch/launch_hosts.h"
#include "lib/client/launch/launch_private.h"
#include "lib/client/launch/launch_repeat.h"
#include "lib/client/launch/launch_seal.h"
#include "lib/client/launch/launch_share.h"
#include "lib/client/library/image_library.h"
#include "lib/client/vm/name_memory.h"
#include "lib/client/vm/unfinished_launch.h"
#include "lib/client/vm/vm_wait.h"

#include <stdio.h>
#include <unistd.h>

static enum exit_code name_check(const struct launch_job *launch)
{
    struct client_session *session = launch->session;
    const char *name = launch->spec.settings.name;
    const struct view predecessor = digest_view(&launch->request->predecessor);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const struct digest customer = session_caller(session);
    struct refusal refusal;

    CLIENT_TRY(vms_ask_about(session, name, false, &response));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = response->vms->vms[i];

        if (view_equal(protobuf_view(vm->vm), predecessor) ||
            view_equal(protobuf_view(vm->rekey_peer), predecessor)) {
            continue;
        }
        /* An operator sees everybody's. */
        if (strcmp(vm->name, name) == 0 && !vm_is_in(vm, WIRE_VM_DELETED) &&
            view_equal(protobuf_view(vm->customer), digest_view(&customer))) {
            if (!digest_is_zero(&launch->request->predecessor)) {
                return client_fail(session_context(session), EXIT_FAILED,
                                   "rename yours with `tccpctl vm policy set --name`, or let "
                                   "another administrator rekey it",
                                   "the rekeyed VM would become yours, but you have another %s",
                                   name);
            }
            refusal = refusal_make(REFUSAL_ALREADY_EXISTS, "a VM %s", name);
            return client_refuse(session_context(session), "launch the VM", &refusal);
        }
    }
    return EXIT_DONE;
}

static void unused_settings_warn(const struct launch_job *launch)
{
    const char *directory = launch->source->image.path;
    char path[IMAGE_PATH_SIZE + sizeof IMAGE_SETTINGS_FILE];

    (void)snprintf(path, sizeof path, "%s/%s", directory, IMAGE_SETTINGS_FILE);
    if (!launch->source->is_backup && !launch->request->is_repeat && file_exists(path)) {
        client_warn(launch->client, "backup-settings-unused",
                    "%s is a backup, and only `tccpctl vm import` keeps the policy, networks and "
                    "devices of its VM",
                    directory);
    }
}

static enum exit_code signer_check(const struct launch_job *launch, const struct public_key *caller)
{
    const struct launch_source *source = launch->source;
    const struct image_trust trust = {launch->bundle->root.id, launch->request->signed_by, caller};
    /* Only an import accepts a VM's other owner, who could otherwise replace any of our images. */
    const struct view key = source->is_backup ? secret_view(&source->key) : (struct view){0};

    CLIENT_TRY(image_trust_check(launch->client, &trust, &source->image, &source->info, key));
    /* A person may have taken long to answer. */
    if (client_can_ask(launch->client)) {
        session_restart_timeout(launch->session);
    }
    return EXIT_DONE;
}

static enum exit_code begin(struct client_session *session, struct launch_job *launch,
                            bool is_dry_run)
{
    const struct private_key *key = session_identity(session)->key;
    OWN(public_key) struct public_key *cust_sign = NULL;

    launch->session = session;
    if (!key) {
        return client_fail_usage(launch->client, "a VM is launched by a customer: give a member's "
                                                 "address with --addr, not its local socket");
    }
    CLIENT_TRY(client_check(launch->client, "use the identity's key",
                            private_key_public(key, &cust_sign)));
    CLIENT_TRY(launch_compat_check(launch));
    CLIENT_TRY(launch_hosts_verify(launch));
    if (view_equal(launch->request->spec.second_key, public_key_spki(cust_sign))) {
        return client_fail_usage(launch->client, "--second-key is your own key: name another one");
    }
    CLIENT_TRY(signer_check(launch, cust_sign));
    unused_settings_warn(launch);
    CLIENT_TRY(launch_private_begin(launch, is_dry_run && launch->request->is_declared));
    CLIENT_TRY(launch_share_begin(launch, is_dry_run));
    return launch_hosts_announce(launch, is_dry_run);
}

/* Only the coordinator knows whether the node that it would choose has shared storage. A refusal
 * counts as no, and is left to the launch itself to report. */
static enum exit_code local_disk_foresee(struct launch_job *launch)
{
    OWN(launch_message) struct launch_message message = {0};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    enum exit_code exit_code;

    CLIENT_TRY(launch_seal(launch));
    CLIENT_TRY(launch_message_make(launch, &message));
    exit_code = session_try(launch->session, SESSION_READ, "launch the VM",
                            ADMIN_REQUEST(vm_launch_check, &message.body), &response);
    if (exit_code == EXIT_DONE) {
        launch->needs_local_disk = response->launch_places->gets_local_disk;
    }
    return session_refusal(launch->session) == REFUSAL_NONE ? exit_code : EXIT_DONE;
}

static enum exit_code fence_choose(struct launch_job *launch)
{
    const struct fence_gaps gaps = launch->request->fence_gaps;
    const bool is_persistent = !launch->spec.is_ephemeral;
    struct launch_policy *policy = &launch->spec.settings.policy;
    const uint64_t inherited_ms = policy->after_ms;

    if (gaps.after && is_persistent && policy->may_migrate && !launch->needs_local_disk) {
        CLIENT_TRY(local_disk_foresee(launch));
    }
    fence_defaults_choose(policy, gaps,
                          is_persistent && (launch->needs_local_disk || !policy->may_migrate));
    if (launch->source->is_backup && policy->after_ms != inherited_ms) {
        client_note(launch->client, "%s gets --after %s, which is the default for its kind of disk",
                    launch->spec.settings.name, duration_show(policy->after_ms / 1000).text);
    }
    return EXIT_DONE;
}

static enum exit_code request_make(struct launch_job *launch, struct store_client *store,
                                   bool is_dry_run)
{
    if (launch->request->is_repeat) {
        return EXIT_DONE;
    }
    if (!image_library_find_launch(launch->client, &launch->bundle->root.id,
                                   session_identity(launch->session)->key,
                                   launch->spec.settings.name, launch->former_record_path) ||
        strcmp(launch->former_record_path, launch->record_path) == 0) {
        launch->former_record_path[0] = '\0';
    }
    CLIENT_TRY(launch_forgotten_check(launch));
    if (!is_dry_run && file_exists(launch->record_path)) {
        CLIENT_TRY(launch_record_retire(launch, launch->record_path));
    }
    /* The name comes first, so that nobody waits for an upload in vain. */
    CLIENT_TRY(name_check(launch));
    if (!is_dry_run && *launch->former_record_path) {
        CLIENT_TRY(launch_record_retire(launch, launch->former_record_path));
    }
    if (!launch->request->location) {
        CLIENT_TRY(image_delivery_arrange(launch->session, store, &launch->source->image,
                                          &launch->spec, is_dry_run, launch->location));
    }
    if (launch->request->context_is_from_join) {
        CLIENT_TRY(fence_choose(launch));
    }
    return launch_seal(launch);
}

/* A refusal is not reported, but left in *refusal. */
static enum exit_code request_send(struct launch_job *launch, struct refusal *refusal,
                                   Tccp__AdminResponse **ret_response)
{
    OWN(launch_message) struct launch_message message = {0};
    enum exit_code exit_code;

    refusal->code = REFUSAL_NONE;
    CLIENT_TRY(launch_message_make(launch, &message));
    if (!launch->request->is_repeat) {
        CLIENT_TRY(launch_record_store(launch->client, launch->record_path, true, &launch->record));
    }
    if (*launch->repair_command.text) {
        unfinished_launch_mark(launch->client, &launch->record.vm, launch->repair_command.text);
    }
    exit_code = session_try(launch->session, SESSION_CHANGE, "launch the VM",
                            ADMIN_REQUEST(vm_launch, &message.body), ret_response);
    if (exit_code != EXIT_DONE && session_refusal(launch->session) != REFUSAL_NONE) {
        *refusal = *session_refusal_said(launch->session);
        unfinished_launch_forget(launch->client, &launch->record.vm);
        if (!launch->request->is_repeat) {
            (void)unlink(launch->record_path);
        }
    } else {
        /* Without an answer, the VM may exist too. */
        name_memory_launched(launch->session, launch->record.name, &launch->record.vm,
                             &launch->request->predecessor, launch->spec.has_share);
    }
    return exit_code;
}

static enum exit_code request_submit(struct launch_job *launch, Tccp__AdminResponse **ret_response)
{
    struct refusal refusal;
    enum exit_code exit_code = request_send(launch, &refusal, ret_response);

    if (launch->request->is_repeat && !launch->spec.is_ephemeral &&
        (refusal.code == REFUSAL_TICKET || refusal.code == REFUSAL_TICKET_EXPIRED)) {
        return client_refuse_with(
            launch->client, "launch the VM", &refusal,
            phrase_of("if the VM has run, `tccpctl vm rescue --from-nodes %s --out DIR` saves its "
                      "disks; otherwise launch a new VM under another --name",
                      hex_short(digest_view(&launch->record.vm)).text)
                .text);
    }
    if (refusal.code != REFUSAL_NONE) {
        CLIENT_TRY(launch_compat_fall_back(launch, refusal));
        CLIENT_TRY(launch_seal(launch));
        exit_code = request_send(launch, &refusal, ret_response);
    }
    return refusal.code == REFUSAL_NONE ? exit_code
                                        : client_refuse(launch->client, "launch the VM", &refusal);
}

/* Nobody finds out at the first stop that the disk is not what the default promises. */
static void disk_warn(const struct launch_job *launch)
{
    const char *cause = "the image's disk is not in the directory, so its size is not known";

    if (launch->request->spec.is_ephemeral || !launch->spec.is_ephemeral) {
        return;
    }
    if (launch->request->is_repeat) {
        cause = "the original launch requested it that way";
    } else if (launch->has_first_format) {
        cause = "that needs members and nodes of this release";
    }
    client_alert(launch->client, "disk-not-persistent",
                 "the disk of %s is NOT persistent, and what it writes is lost at each stop: %s",
                 launch->record.name, cause);
}

enum exit_code launch_perform(struct client_session *session, struct launch_job *launch)
{
    const struct launch_source *source = launch->source;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(store_client) struct store_client store = {0};

    CLIENT_TRY(begin(session, launch, false));
    /* This outlasts a failure, which the operator can cause in the hope of a careless retry. */
    image_protection_store(launch->client, &source->image, source->key_file,
                           secret_view(&source->key), image_protection_of_spec(&launch->spec));
    CLIENT_TRY(request_make(launch, &store, false));
    CLIENT_TRY(request_submit(launch, &response));
    image_delivery_confirm(&store, &source->image, &launch->spec);
    launch->audit_leaf = response->done->leaf_index;
    launch->revision = response->done->revision;
    launch_compat_warn(launch, response->done->guest_version);
    disk_warn(launch);
    return EXIT_DONE;
}

enum exit_code launch_prove(struct launch_job *launch, struct verified_proof *ret_proof)
{
    OWN(bytes) struct bytes proof = {0};

    vm_wait_patiently(launch->session);
    CLIENT_TRY(proof_ask(launch->session, &launch->record, true, &proof));
    return proof_accept(launch->session, launch->record_path, &launch->record,
                        secret_view(&launch->key), bytes_view(&proof),
                        launch->request->proof_demand, ret_proof);
}

enum exit_code launch_try(struct client_session *session, struct launch_job *launch,
                          Tccp__AdminResponse **ret_response)
{
    OWN(launch_message) struct launch_message message = {0};
    OWN(store_client) struct store_client store = {0};

    CLIENT_TRY(begin(session, launch, true));
    CLIENT_TRY(request_make(launch, &store, true));
    CLIENT_TRY(launch_message_make(launch, &message));
    return session_ask(session, SESSION_READ, "try the launch",
                       ADMIN_REQUEST(vm_launch_check, &message.body), ret_response);
}

enum exit_code launch_foresee(struct client_session *session, struct launch_job *launch)
{
    launch->session = session;
    CLIENT_TRY(launch_job_resolve(launch));
    CLIENT_TRY(launch_compat_check(launch));
    CLIENT_TRY(launch_hosts_verify(launch));
    CLIENT_TRY(launch_private_begin(launch, true));
    return name_check(launch);
}

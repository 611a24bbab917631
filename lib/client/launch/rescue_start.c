#include "lib/client/launch/rescue_start.h"

#include "lib/base/protobuf.h"
#include "lib/client/image/image_delivery.h"
#include "lib/client/launch/launch_job.h"
#include "lib/client/session/trust.h"
#include "lib/client/vm/vm_change.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/crypto/entropy.h"
#include "lib/perimeter/closed_members.h"
#include "lib/protocol/vm/rescue_boot.h"

enum { RESCUE_LEVEL = 8 };

static const char what[] = "boot the rescue image";

/* --- checks, before anything is uploaded --- */

static enum exit_code image_check(struct client_session *session,
                                  const struct rescue_start *request,
                                  const struct launch_source *source)
{
    const struct client_context *client = session_context(session);
    OWN(public_key) struct public_key *caller = NULL;
    struct refusal refusal;

    if (rescue_boot_check_image(&source->image.manifest, source->disk_size, &refusal) !=
        STATUS_OK) {
        return client_fail(client, EXIT_FAILED, "`tccpctl image seal` seals another one",
                           "cannot %s: %s", what, refusal.detail);
    }
    if (!request->location) {
        CLIENT_TRY(image_folder_check_blobs(client, &source->image, false));
    }
    CLIENT_TRY(client_check(client, "use the identity's key",
                            private_key_public(session_identity(session)->key, &caller)));
    return image_trust_check(
        client,
        &(struct image_trust){session_anchor(session)->perimeter_id, request->signed_by, caller},
        &source->image, &source->info, (struct view){0});
}

static enum exit_code state_check(const struct client_context *client, const char *word,
                                  const Tccp__VmStatus *vm)
{
    const struct refusal refusal =
        refusal_make(REFUSAL_WRONG_STATE, "%s is %s", vm->name, vm_state_word(vm));

    if (!vm->disk_lasts) {
        return client_fail(client, EXIT_FAILED, "it starts from its image each time",
                           "cannot %s: %s is ephemeral, so it has no disk to repair", what,
                           vm->name);
    }
    if (vm_is_saved(vm) || !(vm_has_ended(vm) || vm->stop_pending)) {
        return client_refuse_with(client, what, &refusal,
                                  vm_hint_to_stop(vm, scoped_name_of(client, word).text).text);
    }
    return EXIT_DONE;
}

/* Whoever has K_VM gets the image's passphrase. The policy of an unchanged VM is only the
 * coordinator's word, and that counts only if the members of its epoch are closed. */
static enum exit_code hosts_check(struct client_session *session, const struct owned_vm *owned,
                                  bool is_reserved)
{
    const char *hint = is_reserved ? "nothing was sent; seal a rescue image that is not reserved"
                                   : "nothing was sent; pass --allow-ordinary-hosts if the "
                                     "operator may read the rescue image";
    OWN(bytes) struct bytes bundle_bytes = {0};
    OWN(bytes) struct bytes statement = {0};
    OWN(bundle) struct bundle *bundle = NULL;
    struct refusal refusal;

    if (owned->has_policy && owned->epoch == 0 &&
        launch_policy_needs_closed_hosts(&owned->settings.policy)) {
        CLIENT_TRY(bundle_ask(session, &bundle_bytes));
        CLIENT_TRY(session_verify_bundle(session, what, bytes_view(&bundle_bytes), &bundle));
        CLIENT_TRY(closed_members_ask(session, &statement));
        /* The bundle may be newer than the coordinator that has described the VM. */
        if (bundle_scope(bundle).epoch == owned->scope.epoch &&
            closed_members_check(bytes_view(&statement), bundle, NULL) == STATUS_OK) {
            return EXIT_DONE;
        }
    }
    refusal = refusal_make(REFUSAL_NOT_CLOSED,
                           "%s, and nothing shows that only closed hosts have the key of %s",
                           is_reserved ? "the image is reserved for closed hosts"
                                       : "the context sets needs-host-profile or needs-strict",
                           owned->name);
    return client_refuse_with(session_context(session), what, &refusal, hint);
}

static enum exit_code start_check(struct client_session *session, const struct vm_target *target,
                                  const struct rescue_start *request,
                                  const struct launch_source *source, struct vm_result *result)
{
    const struct client_context *client = session_context(session);
    OWN(owned_vm) struct owned_vm owned = {0};
    bool has_share;

    CLIENT_TRY(vm_target_find(session, target, result));
    CLIENT_TRY(vm_subject_of(client, what, result->vm, &result->subject));
    CLIENT_TRY(vm_owner_open(session, hex_digest(&result->subject.vm).text, &owned));
    has_share = guest_setup_has_share(owned.request.guest);
    CLIENT_TRY(state_check(client, target->word, result->vm));
    /* A leader of an earlier release would ignore the image, and boot the VM's own disk. */
    CLIENT_TRY(session_require_level(session, what, RESCUE_LEVEL, "--rescue needs",
                                     "`tccpctl vm export` gets a copy of the disks without it"));
    CLIENT_TRY(image_check(session, request, source));
    if (source->protection == PROTECTION_NEEDS_SHARE && !has_share) {
        return client_fail(client, EXIT_FAILED,
                           "nothing was sent; seal a rescue image that is not reserved",
                           "cannot %s: it is reserved for VMs with a key share, and %s has none",
                           what, owned.name);
    }
    /* With a share, the customer's side releases the key only to closed hosts. */
    if (!has_share && (source->protection != PROTECTION_NONE || request->needs_closed_hosts)) {
        CLIENT_TRY(hosts_check(session, &owned, source->protection != PROTECTION_NONE));
    }
    if (digest_equal(&owned.request.image, &source->image.image) &&
        source->image.manifest.kernel.size == 0) {
        client_warn(
            client, "rescue-same-image",
            "%s was launched from this image, so both disks have the same UUIDs and labels, "
            "and the rescue system may mount the wrong one as its root",
            owned.name);
    }
    return EXIT_DONE;
}

/* --- the start --- */

static enum status boot_seal(const struct owned_vm *owned, const struct launch_source *source,
                             const char *location, struct bytes *ret_boot)
{
    OWN(secret) struct secret passphrase = {0};
    uint8_t nonce[AEAD_NONCE_SIZE];

    TRY(vm_image_key(secret_view(&source->key), &passphrase));
    entropy_fill(nonce, sizeof nonce);
    return rescue_boot_make(
        &(struct rescue_boot_content){
            .vm = owned->id,
            .start_generation = owned->status->generation + 1,
            .manifest = bytes_view(&source->image.manifest_bytes),
            .location = location,
            .passphrase = secret_view(&passphrase),
        },
        owned->secret.key, nonce, ret_boot);
}

enum exit_code client_vm_start_rescue(struct client_session *session,
                                      const struct vm_target *target,
                                      const struct rescue_start *request, struct vm_result *result)
{
    const struct client_context *client = session_context(session);
    OWN(launch_source) struct launch_source source = {.key_file = request->key_file};
    OWN(launch_record) struct launch_record record = {.name = ""};
    OWN(owned_vm) struct owned_vm owned = {0};
    OWN(bytes) struct bytes boot = {0};
    Tccp__VmStart start = TCCP__VM_START__INIT;
    const struct vm_goal goal = {what, ADMIN_REQUEST(vm_start, &start), &start.vm, NULL, NULL};
    char location[IMAGE_LOCATION_SIZE];
    struct launch_verdict verdict;

    if (request->location) {
        CLIENT_TRY(image_delivery_resolve(client, request->location, location));
    }
    CLIENT_TRY(launch_source_open(client, request->directory, &source));
    CLIENT_TRY(start_check(session, target, request, &source, result));
    if (!request->location) {
        OWN(store_client) struct store_client store = {0};

        /* If the image is a backup, its data disks are not needed. */
        CLIENT_TRY(image_delivery_arrange(session, &store, &source.image, &(struct vm_spec){0},
                                          false, location));
    }
    CLIENT_TRY(vm_start_prepare(session, target, result));
    /* The upload and the stop have taken time, so the generation is read only now. */
    CLIENT_TRY(vm_owner_open(session, hex_digest(&result->subject.vm).text, &owned));
    CLIENT_TRY(client_check(client, what, boot_seal(&owned, &source, location, &boot)));
    start.node = protobuf_string(request->node ?: "");
    start.rescue = protobuf_data(bytes_view(&boot));
    start.accept_rollback = request->accepts_rollback;
    CLIENT_TRY(vm_goal_reach(session, target, &goal, result));
    if (!target->waits) {
        return EXIT_DONE;
    }
    CLIENT_TRY(vm_wait_for_start(session, &result->subject, NULL));
    record.rescue_image = source.image.image;
    return owned_vm_prove(session, &owned, false, &record, &verdict);
}

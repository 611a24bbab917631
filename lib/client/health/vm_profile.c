#include "lib/client/health/vm_profile.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/image/image_profile.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/profile/profile_maker.h"
#include "lib/protocol/health/health_message.h"

#include <stdio.h>

static const char what[] = "add the kernel's profile";

static enum exit_code mac_make(const struct client_session *session, const struct owned_vm *owned,
                               const struct digest *digest, struct digest *ret_mac)
{
    OWN(secret) struct secret box_key = {0};
    const enum status status = vm_box_key(owned->secret.key, BOX_HEALTH, &owned->id, &box_key);

    CLIENT_TRY(client_check(session_context(session), "derive the VM's key", status));
    *ret_mac = health_profile_mac(secret_view(&box_key), digest);
    return EXIT_DONE;
}

enum exit_code vm_profile_find(struct client_session *session, const char *purpose,
                               const struct owned_vm *owned, struct digest *ret_digest,
                               enum profile_trust *ret_trust)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmHealthGet get = TCCP__VM_HEALTH_GET__INIT;
    struct digest added, mac;

    get.vm = protobuf_data(digest_view(&owned->id));
    CLIENT_TRY(
        session_ask(session, SESSION_READ, purpose, ADMIN_REQUEST(vm_health_get, &get), &response));
    *ret_digest = owned->request.manifest.kernel_profile;
    *ret_trust = PROFILE_AUTHENTIC;
    if (digest_of_view(protobuf_view(response->vm_health->profile), &added) != STATUS_OK) {
        return EXIT_DONE;
    }
    CLIENT_TRY(mac_make(session, owned, &added, &mac));
    if (response->vm_health->profile_mac.len == 0) {
        *ret_trust = PROFILE_UNPROVEN;
    } else if (!secret_equal(digest_view(&mac), protobuf_view(response->vm_health->profile_mac))) {
        client_alert(session_context(session), "kernel-profile-forged",
                     "the kernel profile that was added to %s is not from an owner, and is ignored",
                     owned->name);
        return EXIT_DONE;
    }
    *ret_digest = added;
    return EXIT_DONE;
}

static void drop_last(const struct client_context *client, struct kernel_profiles *profiles)
{
    const struct view release = kernel_profile_release(&profiles->kernels[--profiles->count]);

    client_warn(client, "kernel-not-profiled",
                "Linux %.*s was dropped from the profile, which has no room for it",
                (int)release.size, release.data);
}

/* The new kernel first, and as many of the present ones as fit. One of the same release gives way.
 */
static enum exit_code join(const struct client_context *client, struct view added,
                           struct view present, struct bytes *ret_file)
{
    struct kernel_profiles joined, others = {.count = 0};
    enum status status;

    ASSERT(kernel_profiles_parse(added, &joined) == STATUS_OK);
    if (present.size > 0 && (status = kernel_profiles_parse(present, &others)) != STATUS_OK) {
        return client_fail_status(client, "read the VM's current profile", status);
    }
    for (size_t i = 0; i < others.count; i++) {
        if (view_equal(kernel_profile_release(&others.kernels[i]),
                       kernel_profile_release(&joined.kernels[0]))) {
            continue;
        }
        if (joined.count == KERNEL_PROFILES_COUNT_MAX) {
            drop_last(client, &others);
        } else {
            joined.kernels[joined.count++] = others.kernels[i];
        }
    }
    while ((status = kernel_profiles_build(&joined, ret_file)) != STATUS_OK && joined.count > 1) {
        drop_last(client, &joined);
    }
    return client_check(client, what, status);
}

/* The files of a VM's image: in a directory of this machine, in one of the image store, or both. */
struct profile_place {
    const char *folder, *directory;
    struct store_client *store;
};

static enum exit_code file_make(const struct client_context *client,
                                const struct profile_place *place,
                                const struct digest *present_digest, struct view added,
                                struct bytes *ret_file)
{
    OWN(bytes) struct bytes present = {0};

    if (digest_is_zero(present_digest)) {
        return join(client, added, (struct view){0}, ret_file);
    }
    CLIENT_TRY(image_profile_load(place->store, place->folder, place->directory, present_digest,
                                  &present));
    if (present.size == 0) {
        client_warn(client, "no-kernel-profile",
                    "%s lacks the VM's current profile, so only the new kernel is known",
                    place->folder ?: "the image store");
    }
    return join(client, added, bytes_view(&present), ret_file);
}

/* ret_path: the file on this machine, or else its URL. */
static enum exit_code file_keep(const struct client_context *client,
                                const struct profile_place *place, const struct owned_vm *owned,
                                struct view file, char ret_path[IMAGE_PATH_SIZE])
{
    const struct digest digest = sha256(file);
    const struct hex_digest name = hex_digest(&digest);
    struct refusal refusal;

    CLIENT_TRY(
        path_in(client, place->folder ?: owned->request.image_location, name.text, ret_path));
    if (place->folder) {
        CLIENT_TRY(file_store(client, ret_path, 0644, file));
    }
    if (!place->directory) {
        return EXIT_DONE;
    }
    return store_client_report(
        place->store, "upload the profile",
        store_client_save(place->store, place->directory, name.text, file, &refusal), &refusal);
}

static enum exit_code commit(struct client_session *session, const char *word,
                             const struct owned_vm *owned, const struct digest *digest)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmProfileSet set = TCCP__VM_PROFILE_SET__INIT;
    struct digest mac;

    CLIENT_TRY(mac_make(session, owned, digest, &mac));
    set.profile = protobuf_data(digest_view(digest));
    set.mac = protobuf_data(digest_view(&mac));
    set.vm = owned->status->vm;
    return vm_ask(session, SESSION_CHANGE, what, word, owned->status,
                  ADMIN_REQUEST(vm_profile_set, &set), &response);
}

enum exit_code vm_profile_add(struct client_session *session, const char *word, struct view added,
                              const char *image, struct vm_profile *profile)
{
    const struct client_context *client = session_context(session);
    OWN(owned_vm) struct owned_vm owned = {0};
    OWN(store_client) struct store_client store = {0};
    struct profile_place place = {.store = &store};
    struct digest present;
    enum profile_trust trust;

    CLIENT_TRY(vm_owner_open(session, word, &owned));
    (void)snprintf(profile->name, sizeof profile->name, "%s", owned.name);
    CLIENT_TRY(store_client_open(session, &store));
    place.folder = image ?: location_folder(owned.request.image_location);
    place.directory = store_client_directory(&store, owned.request.image_location);
    if (!place.folder && !place.directory) {
        return client_fail_usage(
            client, "the image of %s is stored at %s: use --image to name a copy of its directory",
            owned.name, owned.request.image_location);
    }
    CLIENT_TRY(vm_profile_find(session, what, &owned, &present, &trust));
    CLIENT_TRY(file_make(client, &place, &present, added, &profile->file));
    profile->digest = sha256(bytes_view(&profile->file));
    CLIENT_TRY(file_keep(client, &place, &owned, bytes_view(&profile->file), profile->path));
    CLIENT_TRY(commit(session, word, &owned, &profile->digest));
    if (image && !place.directory) {
        client_note(
            client,
            "its node expects that file at %s: until it is there, runtime-integrity is unknown",
            owned.request.image_location);
    }
    return EXIT_DONE;
}

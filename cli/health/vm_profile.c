/* `vm profile add`: a kernel that a guest has got after its image was sealed. */
#include "cli/commands.h"
#include "cli/common/connect.h"
#include "cli/common/output.h"
#include "cli/image/image.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/image/image_profile.h"
#include "lib/client/image/store_client.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/client/vm/vm_owner.h"
#include "lib/profile/profile_maker.h"
#include "lib/protocol/health/health_message.h"

static const char what[] = "add the kernel's profile";

static const struct column columns[] = {
    {"NAME", "name", 0},
    {"PROFILED", "profiled_kernels", 0},
    {"NOT COVERED", "profile_gaps", 0},
    {"FILE", "file", 0},
    {"PROFILE", "kernel_profile", COLUMN_WIDE},
    {NULL, NULL, 0},
};

/* Zeroes where the VM has none. */
static enum exit_code present_ask(struct client_session *session, const struct owned_vm *owned,
                                  struct digest *ret_digest)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmHealthGet get = TCCP__VM_HEALTH_GET__INIT;

    get.vm = protobuf_data(digest_view(&owned->id));
    CLI_TRY(
        session_ask(session, SESSION_READ, what, ADMIN_REQUEST(vm_health_get, &get), &response));
    if (digest_of_view(protobuf_view(response->vm_health->profile), ret_digest) != STATUS_OK) {
        *ret_digest = owned->request.manifest.kernel_profile;
    }
    return EXIT_DONE;
}

static void drop_last(const struct cli *cli, struct kernel_profiles *profiles)
{
    const struct view release = kernel_profile_release(&profiles->kernels[--profiles->count]);

    note(cli, "warning: Linux %.*s was dropped from the profile, which has no room for it",
         (int)release.size, release.data);
}

/* The new kernel first, and as many of the present ones as fit. One of the same release gives way.
 */
static enum exit_code join(const struct cli *cli, struct view added, struct view present,
                           struct bytes *ret_file)
{
    struct kernel_profiles joined, others = {.count = 0};
    enum status status;

    ASSERT(kernel_profiles_parse(added, &joined) == STATUS_OK);
    if (present.size > 0 && (status = kernel_profiles_parse(present, &others)) != STATUS_OK) {
        return report_status(cli, "read the VM's current profile", status);
    }
    for (size_t i = 0; i < others.count; i++) {
        if (view_equal(kernel_profile_release(&others.kernels[i]),
                       kernel_profile_release(&joined.kernels[0]))) {
            continue;
        }
        if (joined.count == KERNEL_PROFILES_COUNT_MAX) {
            drop_last(cli, &others);
        } else {
            joined.kernels[joined.count++] = others.kernels[i];
        }
    }
    while ((status = kernel_profiles_build(&joined, ret_file)) != STATUS_OK && joined.count > 1) {
        drop_last(cli, &joined);
    }
    return status == STATUS_OK ? EXIT_DONE : report_status(cli, what, status);
}

/* The files of a VM's image: in a directory of this machine, in one of the image store, or both. */
struct profile_place {
    const char *folder, *directory;
    struct store_client *store;
};

static enum exit_code file_make(const struct cli *cli, const struct profile_place *place,
                                const struct digest *present_digest, struct view added,
                                struct bytes *ret_file)
{
    OWN(bytes) struct bytes present = {0};

    if (digest_is_zero(present_digest)) {
        return join(cli, added, (struct view){0}, ret_file);
    }
    CLI_TRY(image_profile_load(place->store, place->folder, place->directory, present_digest,
                               &present));
    if (present.size == 0) {
        note(cli, "warning: %s lacks the VM's current profile, so only the new kernel is known",
             place->folder ?: "the image store");
    }
    return join(cli, added, bytes_view(&present), ret_file);
}

/* ret_path: the file on this machine, or else its URL. */
static enum exit_code file_keep(const struct cli *cli, const struct profile_place *place,
                                const struct owned_vm *owned, struct view file,
                                char ret_path[IMAGE_PATH_SIZE])
{
    const struct digest digest = sha256(file);
    const struct hex_digest name = hex_digest(&digest);
    struct refusal refusal;

    CLI_TRY(
        path_in(&cli->client, place->folder ?: owned->request.image_location, name.text, ret_path));
    if (place->folder) {
        CLI_TRY(file_store(&cli->client, ret_path, 0644, file));
    }
    if (!place->directory) {
        return EXIT_DONE;
    }
    return store_client_report(
        place->store, "upload the profile",
        store_client_save(place->store, place->directory, name.text, file, &refusal), &refusal);
}

static enum exit_code commit(const struct cli *cli, struct client_session *session,
                             const struct owned_vm *owned, const struct digest *digest)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(secret) struct secret box_key = {0};
    Tccp__VmProfileSet set = TCCP__VM_PROFILE_SET__INIT;
    const enum status status = vm_box_key(owned->secret.key, BOX_HEALTH, &owned->id, &box_key);
    struct vm_subject subject;
    struct digest mac;

    if (status != STATUS_OK) {
        return report_status(cli, what, status);
    }
    mac = health_profile_mac(secret_view(&box_key), digest);
    set.profile = protobuf_data(digest_view(digest));
    set.mac = protobuf_data(digest_view(&mac));
    return vm_change_listed(session, what, argument_at(cli, 0), owned->status,
                            ADMIN_REQUEST(vm_profile_set, &set), &set.vm, &subject, &response);
}

static enum exit_code add_to(const struct cli *cli, struct client_session *session,
                             const struct owned_vm *owned, struct view added)
{
    OWN(store_client) struct store_client store = {0};
    struct profile_place place = {.folder = option_value(cli, "image")
                                                ?: location_folder(owned->request.image_location),
                                  .store = &store};
    OWN(bytes) struct bytes file = {0};
    OWN(value) struct value *object = value_object();
    char path[IMAGE_PATH_SIZE];
    struct digest digest;

    CLI_TRY(store_client_open(session, &store));
    place.directory = store_client_directory(&store, owned->request.image_location);
    if (!place.folder && !place.directory) {
        return report_usage(
            cli, "the image of %s is stored at %s: use --image to name a copy of its directory",
            owned->name, owned->request.image_location);
    }
    CLI_TRY(present_ask(session, owned, &digest));
    CLI_TRY(file_make(cli, &place, &digest, added, &file));
    digest = sha256(bytes_view(&file));
    CLI_TRY(file_keep(cli, &place, owned, bytes_view(&file), path));
    CLI_TRY(commit(cli, session, owned, &digest));
    if (option_is_set(cli, "image") && !place.directory) {
        note(cli,
             "its node expects that file at %s: until it is there, runtime-integrity is unknown",
             owned->request.image_location);
    }
    value_set_string(object, "name", owned->name);
    value_set_string(object, "file", path);
    value_set_hex(object, "kernel_profile", digest_view(&digest));
    image_profile_describe(bytes_view(&file), object);
    return output_object(cli, object, columns);
}

static enum exit_code vm_profile_add(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owned_vm) struct owned_vm owned = {0};
    OWN(bytes) struct bytes added = {0};

    CLI_TRY(image_profile_of_kernel(&cli->client, argument_at(cli, 1), &added));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, argument_at(cli, 0), &owned));
    return add_to(cli, session, &owned, bytes_view(&added));
}

OPTIONS(vm_profile_add_options) = {
    {"image", 0, "DIR",
     "the directory with the VM's image (default: the location given at launch)"},
    OPTIONS_END,
};

const struct cli_command vm_profile_commands[] = {
    {"vm", "profile add", "NAME|ID KERNEL", 2, 2, "add a kernel to a VM's kernel profile",
     "Nodes need a profile of the guest's kernel to check runtime-integrity, so add each new "
     "kernel that the guest is going to boot. The command builds a profile from the file "
     "KERNEL, and stores it beside the VM's image together with the VM's existing profiles.\n"
     "Get the file from your distribution, not from the guest. Only the VM's owners can add a "
     "profile.\n"
     "Example:\n"
     "  tccpctl vm profile add web new/boot/vmlinuz-6.1.0-51-cloud-amd64",
     vm_profile_add_options, vm_profile_add},
    {0},
};

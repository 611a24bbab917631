#include "lib/client/launch/launch_job.h"

#include "lib/client/base/files.h"
#include "lib/client/base/size_text.h"
#include "lib/client/image/image_delivery.h"
#include "lib/client/launch/launch_repeat.h"
#include "lib/client/launch/launch_share.h"
#include "lib/client/vm/vm_tpm.h"
#include "lib/protocol/disk/backup_settings.h"
#include "lib/protocol/token/token_claims.h"
#include "lib/protocol/types/disk_state.h"
#include "lib/protocol/vm/vm_spec_forms.h"

#include <stdio.h>
#include <string.h>

void launch_source_free(struct launch_source *source)
{
    image_folder_free(&source->image);
    secret_free(&source->key);
    backup_info_free(&source->info);
}

static enum exit_code backup_open(const struct client_context *client, const char *directory,
                                  struct launch_source *source)
{
    OWN(bytes) struct bytes box = {0};
    char path[IMAGE_PATH_SIZE];

    CLIENT_TRY(path_in(client, source->image.path, IMAGE_SETTINGS_FILE, path));
    if (!file_exists(path)) {
        return client_fail(client, EXIT_NOT_FOUND, "`tccpctl vm launch` launches any image",
                           "%s is not a backup from `tccpctl vm export`: it has no file `%s`",
                           directory, IMAGE_SETTINGS_FILE);
    }
    CLIENT_TRY(file_load(client, path, BACKUP_SETTINGS_SIZE_MAX, &box));
    if (backup_spec_open(bytes_view(&box), secret_view(&source->key), &source->image.image,
                         &source->spec) != STATUS_OK) {
        return client_fail(
            client, EXIT_UNTRUSTED,
            "with the right key, `tccpctl vm launch` launches the image without them",
            "cannot trust the backup's settings: %s or the manifest was changed, or the "
            "key is another image's",
            path);
    }
    if (source->spec.machine.options & MACHINE_VTPM) {
        vm_tpm_warn(client, VTPM_NOT_IMPORTED);
    }
    return EXIT_DONE;
}

enum exit_code launch_source_open(const struct client_context *client, const char *directory,
                                  struct launch_source *source)
{
    CLIENT_TRY(image_folder_load(client, directory, &source->image));
    CLIENT_TRY(vm_key_load(client, source->image.path, source->key_file, &source->key));
    source->protection =
        image_protection_find(&source->image, source->key_file, secret_view(&source->key));
    source->disk_size = image_folder_disk_size(&source->image);
    source->spec = vm_spec_of_image(&source->image.manifest);
    source->spec.settings.policy.after_ms = POLICY_AFTER_MS_DEFAULT;
    if (source->is_backup) {
        CLIENT_TRY(backup_open(client, directory, source));
    }
    CLIENT_TRY(backup_info_load(client, &source->image, secret_view(&source->key), &source->info));
    backup_info_warn(client, &source->info);
    return EXIT_DONE;
}

void launch_job_free(struct launch_job *launch)
{
    secret_free(&launch->key);
    secret_free(&launch->network_key);
    launch_record_free(&launch->record);
    launch_request_free(&launch->recorded);
    bundle_cleanup(&launch->bundle);
}

static enum exit_code host_facts_resolve(struct launch_job *launch)
{
    const bool is_strict = launch->request->proof_demand == PROFILE_STRICT_BY_REQUEST;
    const bool is_required =
        is_strict || launch_policy_needs_closed_hosts(&launch->spec.settings.policy);
    struct launch_facts *facts = &launch->host_facts;

    if (launch->request->allows_ordinary_hosts && launch->spec.settings.policy.dedicated) {
        return client_fail_usage(launch->client,
                                 "allow-ordinary-hosts and dedicated exclude each other");
    }
    if (launch->request->allows_ordinary_hosts && is_required) {
        return client_fail_usage(launch->client, "allow-ordinary-hosts and %s exclude each other",
                                 is_strict ? "needs-strict" : "needs-host-profile");
    }
    facts->context_demands = launch->request->context_needs_host_profile;
    facts->image = launch->source->protection;
    if (launch->request->allows_ordinary_hosts) {
        facts->wish = WISH_ORDINARY;
    } else if (!is_strict && !launch->spec.has_share &&
               launch_policy_needs_closed_hosts(&launch->source->spec.settings.policy)) {
        facts->image = PROTECTION_REQUIRED;
        facts->wish = is_required ? WISH_NONE : WISH_DROPPED;
    } else {
        facts->wish = is_required ? WISH_CLOSED : WISH_NONE;
    }
    return EXIT_DONE;
}

static enum exit_code tokens_check(const struct launch_job *launch)
{
    const struct health_policy *policy = &launch->spec.settings.policy.health;

    if (policy->token_needs && !token_name_is_valid(launch->spec.settings.name)) {
        return client_fail_usage(
            launch->client,
            "a VM with tokens needs a name without '@', which a SPIFFE id cannot hold");
    }
    /* An owner can add the profile again that an older backup lacks. */
    if (health_policy_token_needs(policy, PROPERTY_RUNTIME) && !launch->source->is_backup &&
        !launch->source->is_pending && digest_is_zero(&launch->spec.kernel_profile)) {
        return client_fail(
            launch->client, EXIT_FAILED,
            "seal the image with a kernel profile, or use --tokens startup-integrity",
            "the VM would get no tokens: runtime-integrity needs a kernel profile, and "
            "the image has none");
    }
    return EXIT_DONE;
}

static enum exit_code boot_disk_resolve(struct launch_job *launch)
{
    const uint64_t image_size = launch->source->disk_size;
    struct vm_spec *spec = &launch->spec;

    if (spec->disk_size && spec->is_ephemeral) {
        return client_fail_usage(launch->client, "--ephemeral and --disk-size exclude each other: "
                                                 "an ephemeral disk has its image's size");
    }
    if (launch->source->is_pending) {
        return EXIT_DONE;
    }
    if (image_size == 0 &&
        (spec->disk_size || (launch->request->context_is_from_join && !spec->is_ephemeral))) {
        return client_fail(
            launch->client, EXIT_FAILED,
            "launch from a directory that has all of the image's files, or with --ephemeral",
            "cannot create a persistent disk: the image's disk is not in the "
            "directory, so its size is not known");
    }
    if (spec->disk_size && spec->disk_size < image_size) {
        return client_fail_usage(launch->client,
                                 "--disk-size %s is less than the image's disk, which has %s",
                                 size_show(spec->disk_size).text, size_show(image_size).text);
    }
    spec->disk_size = spec->disk_size ?: image_size;
    spec->is_ephemeral |= image_size == 0;
    if (!spec->is_ephemeral && !disk_size_is_good(spec->disk_size)) {
        return client_fail(
            launch->client, EXIT_FAILED,
            "--ephemeral gives the VM a disk that is discarded at each stop",
            "cannot create a persistent disk: the image's disk has %s, and the maximum is %s",
            size_show(image_size).text, size_show(DISK_SIZE_MAX).text);
    }
    return EXIT_DONE;
}

static enum exit_code ephemeral_check(const struct launch_job *launch)
{
    const struct vm_spec *spec = &launch->spec, *inherited = &launch->source->spec;
    const bool is_asked_for = launch->request->spec.is_ephemeral;

    if (spec->disk_count > 0) {
        return client_fail(
            launch->client, EXIT_USAGE, "use --leave-out DISK to continue without a data disk",
            "the data disk %s needs a persistent boot disk, but %s", spec->disks[0].name,
            is_asked_for ? "--ephemeral is given" : "the image's disk is not in the directory");
    }
    if (spec->machine.options & MACHINE_VTPM) {
        return client_fail_usage(
            launch->client, "a vTPM keeps its state on a persistent disk: %s, or %s",
            is_asked_for ? "leave out --ephemeral" : "use a directory that has the image's disk",
            inherited->machine.options & MACHINE_VTPM ? "pass --no-vtpm" : "leave out --vtpm");
    }
    return EXIT_DONE;
}

enum exit_code launch_job_resolve(struct launch_job *launch)
{
    launch->spec = launch->request->spec;
    launch->needs_local_disk = launch->request->needs_local_disk;
    if (!launch_name_good(launch->spec.settings.name)) {
        return client_fail_usage(launch->client, "the VM's name cannot be that of a launch record");
    }
    CLIENT_TRY(launch_share_resolve(launch));
    CLIENT_TRY(host_facts_resolve(launch));
    CLIENT_TRY(tokens_check(launch));
    if (launch->request->location) {
        CLIENT_TRY(
            image_delivery_resolve(launch->client, launch->request->location, launch->location));
    }
    if (launch->request->is_repeat) {
        return EXIT_DONE;
    }
    CLIENT_TRY(boot_disk_resolve(launch));
    return launch->spec.is_ephemeral ? ephemeral_check(launch) : EXIT_DONE;
}

enum exit_code launch_job_prepare(struct launch_job *launch)
{
    const struct image_folder *image = &launch->source->image;
    const bool needs_blobs = !launch->request->location && !launch->request->is_repeat;
    char file[REQUEST_NAME_LENGTH_MAX + sizeof LAUNCH_RECORD_SUFFIX];

    if (needs_blobs) {
        CLIENT_TRY(image_folder_check_blobs(launch->client, image, false));
    }
    CLIENT_TRY(launch_job_resolve(launch));
    for (unsigned i = 0; needs_blobs && i < image->manifest.second_disk_count; i++) {
        const struct image_disk *disk = &image->manifest.second_disks[i];

        if (vm_spec_find_disk(&launch->spec, disk->name)) {
            CLIENT_TRY(image_folder_check_disk(launch->client, image, disk, false));
        }
    }
    (void)snprintf(file, sizeof file, "%s%s", launch->spec.settings.name, LAUNCH_RECORD_SUFFIX);
    CLIENT_TRY(path_in(launch->client, image->path, file, launch->record_path));
    return launch->request->is_repeat ? launch_repeat_load(launch) : EXIT_DONE;
}

#include "lib/client/image/image_profile.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/image/image_kernels.h"
#include "lib/image/image_copy.h"
#include "lib/predict/pe_image.h"
#include "lib/profile/profile_maker.h"

#include <stdio.h>
#include <string.h>

static const char *const gap_texts[KERNEL_GAP_COUNT] = {
#define X(name, text) text,
    KERNEL_GAP_LIST(X)
#undef X
};

void image_profile_gap_text(const struct kernel_profile *profile, enum kernel_gap gap,
                            char ret_line[PROFILE_LINE_SIZE])
{
    const struct view release = kernel_profile_release(profile);

    (void)snprintf(ret_line, PROFILE_LINE_SIZE, "Linux %.*s %s", (int)release.size, release.data,
                   gap_texts[gap]);
}

/* --- one kernel --- */

static struct view kernel_within(struct view file)
{
    struct pe_image image;
    const bool is_pe = pe_image_parse(file, &image, NULL) == STATUS_OK;

    for (size_t i = 0; is_pe && i < image.section_count; i++) {
        if (strcmp(image.sections[i].name, ".linux") == 0) {
            return image.sections[i].content;
        }
    }
    return file;
}

/* False, and why. */
static bool profile_of(const struct client_context *client, struct view kernel,
                       struct bytes *ret_file, struct refusal *ret_refusal)
{
    const enum status status = kernel_profile_make(kernel_within(kernel), ret_file, ret_refusal);
    struct kernel_profiles made;
    char line[PROFILE_LINE_SIZE];

    if (status != STATUS_OK && status != STATUS_REFUSED) {
        *ret_refusal = refusal_make(REFUSAL_NONE, "%s", status_text(status));
    }
    if (status != STATUS_OK) {
        return false;
    }
    ASSERT(kernel_profiles_parse(bytes_view(ret_file), &made) == STATUS_OK);
    for (enum kernel_gap gap = 0; gap < KERNEL_GAP_COUNT; gap++) {
        if (kernel_profile_lacks(made.kernels, gap)) {
            image_profile_gap_text(made.kernels, gap, line);
            client_warn(client, "kernel-profile-gap", "%s", line);
        }
    }
    return true;
}

enum exit_code image_profile_of_kernel(const struct client_context *client, const char *path,
                                       struct bytes *ret_file)
{
    OWN(bytes) struct bytes kernel = {0};
    struct refusal refusal;

    CLIENT_TRY(file_load(client, path, IMAGE_KERNEL_SIZE_MAX, &kernel));
    return profile_of(client, bytes_view(&kernel), ret_file, &refusal)
               ? EXIT_DONE
               : client_fail(client, EXIT_FAILED,
                             "name the file that the guest boots, such as /boot/vmlinuz-...",
                             "cannot make a profile of %s: %s", path, refusal.detail);
}

/* --- the kernels of an image --- */

struct profile_set {
    struct kernel_profiles profiles;
    struct bytes files[KERNEL_PROFILES_COUNT_MAX]; /* in which they lie */
};

static void profile_set_free(struct profile_set *set)
{
    for (size_t i = 0; i < set->profiles.count; i++) {
        bytes_free(&set->files[i]);
    }
}
DEFINE_OWN_VALUE(profile_set, profile_set_free)

/* Takes the file, unless the set has its like. */
static void set_add(struct profile_set *set, struct bytes *file)
{
    struct kernel_profiles one;

    for (size_t i = 0; i < set->profiles.count; i++) {
        if (view_equal(bytes_view(&set->files[i]), bytes_view(file))) {
            return;
        }
    }
    ASSERT(set->profiles.count < KERNEL_PROFILES_COUNT_MAX &&
           kernel_profiles_parse(bytes_view(file), &one) == STATUS_OK);
    set->profiles.kernels[set->profiles.count] = one.kernels[0];
    set->files[set->profiles.count++] = TAKE(*file);
}

static void set_try(const struct client_context *client, struct profile_set *set, const char *name,
                    struct view kernel)
{
    OWN(bytes) struct bytes file = {0};
    struct refusal refusal;

    if (profile_of(client, kernel, &file, &refusal)) {
        set_add(set, &file);
    } else {
        client_warn(client, "kernel-not-profiled", "no profile of %s: %s", name, refusal.detail);
    }
}

static enum exit_code guest_kernels_add(const struct client_context *client,
                                        const struct seal_request *request, struct profile_set *set)
{
    for (size_t i = 0; i < request->guest_kernel_count; i++) {
        OWN(bytes) struct bytes file = {0};

        if (set->profiles.count == KERNEL_PROFILES_COUNT_MAX) {
            return client_fail_usage(client, "a profile has at most %d kernels",
                                     KERNEL_PROFILES_COUNT_MAX);
        }
        CLIENT_TRY(image_profile_of_kernel(client, request->guest_kernels[i], &file));
        set_add(set, &file);
    }
    return EXIT_DONE;
}

static void disk_search(const struct client_context *client, int disk_fd, struct profile_set *set)
{
    struct disk_kernels found;
    const enum status status = disk_kernels_find(client, disk_fd, &found);

    if (status == STATUS_NOT_FOUND) {
        client_warn(client, "kernel-not-profiled",
                    "grub-fstest, which finds the kernels in a disk, cannot be run: install "
                    "grub-common");
    } else if (status != STATUS_OK && status != STATUS_CLOSED) {
        client_warn(client, "kernel-not-profiled", "grub-fstest cannot read the disk");
    }
    for (size_t i = 0; status == STATUS_OK && i < found.count && !client_is_cancelled(client);
         i++) {
        const struct disk_kernel *kernel = &found.kernels[i];
        OWN(bytes) struct bytes content = {0};

        if (set->profiles.count == KERNEL_PROFILES_COUNT_MAX) {
            client_warn(client, "kernel-not-profiled",
                        "no profile of %s: a profile has at most %d kernels", kernel->path,
                        KERNEL_PROFILES_COUNT_MAX);
        } else if (disk_kernel_read(client, disk_fd, kernel, &content) == STATUS_OK) {
            client_note(client, "profiling %s ...", kernel->path);
            set_try(client, set, kernel->path, bytes_view(&content));
        } else {
            client_warn(client, "kernel-not-profiled",
                        "no profile of %s: grub-fstest cannot read it", kernel->path);
        }
    }
}

enum exit_code image_profile_make(const struct client_context *client,
                                  const struct seal_request *request, struct view kernel,
                                  int disk_fd, struct image_work *work, struct bytes *ret_file)
{
    OWN(profile_set) struct profile_set set = {.profiles.count = 0};
    struct image_blob blob;
    enum exit_code exit_code = EXIT_DONE;

    if (kernel.size > 0) {
        set_try(client, &set, request->kernel, kernel);
    }
    if (kernel.size > 0 || request->guest_kernel_count > 0) {
        exit_code = guest_kernels_add(client, request, &set);
    } else {
        disk_search(client, disk_fd, &set);
    }
    if (exit_code != EXIT_DONE || client_is_cancelled(client)) {
        return exit_code != EXIT_DONE ? exit_code : image_fail_cancelled(client);
    }
    while (set.profiles.count > 0 && kernel_profiles_build(&set.profiles, ret_file) != STATUS_OK) {
        client_warn(client, "kernel-not-profiled", "the profile has no room for its last kernel");
        bytes_free(&set.files[--set.profiles.count]);
    }
    if (set.profiles.count == 0) {
        client_warn(client, "no-kernel-profile",
                    "the image has no kernel profile, so runtime-integrity will be unknown; "
                    "--guest-kernel names a Linux kernel for one");
        return EXIT_DONE;
    }
    exit_code = image_work_store_blob(client, work, bytes_view(ret_file), &blob);
    work->manifest.kernel_profile = blob.digest;
    return exit_code;
}

enum exit_code image_profile_load(struct store_client *store, const char *folder,
                                  const char *directory, const struct digest *digest,
                                  struct bytes *ret_file)
{
    static const char what[] = "download the kernel profile";
    enum status status = folder ? image_profile_read(folder, digest, ret_file) : STATUS_NOT_FOUND;
    struct refusal refusal;

    if (status != STATUS_OK && status != STATUS_NOT_FOUND && status != STATUS_UNTRUSTED) {
        return client_fail(store->client, EXIT_FAILED, "check the file and its permissions",
                           "cannot read the kernel profile %s/%s", folder, hex_digest(digest).text);
    }
    if (status == STATUS_OK || !directory) {
        return EXIT_DONE;
    }
    status = store_client_load(store, directory, hex_digest(digest).text, digest,
                               KERNEL_PROFILES_SIZE_MAX, ret_file, &refusal);
    if (status == STATUS_UNTRUSTED || status == STATUS_TOO_LARGE) {
        refusal = refusal_make(REFUSAL_IMAGE_DIGEST, "the image store has changed the file %s",
                               hex_digest(digest).text);
        return client_refuse_with(store->client, what, &refusal,
                                  "name an intact copy of the image with --image, or ask the "
                                  "operator to restore or remove that file");
    }
    return status == STATUS_NOT_FOUND ? EXIT_DONE
                                      : store_client_report(store, what, status, &refusal);
}

#include "lib/client/image/image_seal.h"

#include "lib/base/descriptor.h"
#include "lib/client/base/files.h"
#include "lib/client/image/image_disk.h"
#include "lib/client/image/image_kernels.h"
#include "lib/client/image/image_profile.h"
#include "lib/client/image/image_protection.h"
#include "lib/image/image_copy.h"

/* Chooses UEFI if only that would boot the disk, and warns if the firmware will find nothing. */
static void platform_fit_disk(const struct client_context *client,
                              const struct seal_request *request, const struct disk_image *disk,
                              struct guest_platform *platform)
{
    const char *given = request->disk;

    if (!request->firmware_is_fixed && disk->has_efi_partition && !disk->has_boot_sector) {
        platform->firmware = FIRMWARE_UEFI;
        client_note(
            client,
            "%s has an EFI system partition and no boot code for a BIOS: its VMs get the firmware "
            "uefi",
            given);
    } else if (platform->firmware == FIRMWARE_BIOS && !disk->has_boot_sector) {
        client_warn(client, "not-bootable",
                    "%s has no boot sector that a BIOS would start: a VM finds nothing to boot "
                    "there; %s",
                    given,
                    disk->has_efi_partition ? "use `image seal` with --firmware uefi"
                                            : "use `image seal` with --kernel and --initrd");
    } else if (platform->firmware != FIRMWARE_BIOS && !disk->has_efi_partition) {
        client_warn(client, "not-bootable",
                    "%s has no EFI system partition: a VM with UEFI may find nothing to boot "
                    "there",
                    given);
    }
}

static enum exit_code architecture_check(const struct client_context *client, const char *file,
                                         const char *architecture)
{
    struct refusal refusal;

    if (!architecture) {
        return EXIT_DONE;
    }
    refusal =
        refusal_make(REFUSAL_NO_DISK_IMAGE,
                     "for %s, and VMs are x86-64: use the one for amd64 or x86_64", architecture);
    return client_fail_about(client, "seal", file, STATUS_REFUSED, &refusal);
}

static enum exit_code disk_examine(const struct client_context *client,
                                   const struct seal_request *request, struct view kernel,
                                   const struct disk_image *disk, int disk_fd,
                                   struct image_work *work, struct bytes *ret_profile)
{
    if (kernel.size > 0) {
        CLIENT_TRY(architecture_check(client, request->kernel, disk_foreign_kernel(kernel)));
    } else if (disk->has_efi_partition && !disk->has_boot_sector) {
        CLIENT_TRY(architecture_check(client, request->disk, disk_foreign_loader(client, disk_fd)));
    }
    if (request->finds_default_user) {
        work->default_user = disk_default_user(client, disk_fd);
    }
    return !request->skips_profile
               ? image_profile_make(client, request, kernel, disk_fd, work, ret_profile)
               : EXIT_DONE;
}

/* grub-fstest opens nothing that has no name, so a scratch file gets one for as long as it takes.
 */
static enum exit_code disk_examine_named(const struct client_context *client,
                                         const struct seal_request *request, struct view kernel,
                                         const struct plain_disk *plain, struct image_work *work,
                                         struct bytes *ret_profile)
{
    char nameless[32], path[IMAGE_PATH_SIZE + sizeof "/plain"];
    struct stat about;
    enum exit_code exit_code;
    int named_fd = -1;

    (void)snprintf(nameless, sizeof nameless, "/proc/self/fd/%d", plain->fd);
    (void)snprintf(path, sizeof path, "%s/plain", work->folder);
    if ((kernel.size == 0 || request->finds_default_user) && fstat(plain->fd, &about) == 0 &&
        about.st_nlink == 0 && linkat(AT_FDCWD, nameless, AT_FDCWD, path, AT_SYMLINK_FOLLOW) == 0) {
        named_fd = open(path, O_RDONLY | O_CLOEXEC);
    }
    exit_code = disk_examine(client, request, kernel, &plain->image,
                             named_fd >= 0 ? named_fd : plain->fd, work, ret_profile);
    fd_close(&named_fd);
    /* The directory is going to be published. */
    return unlink(path) == 0 || errno == ENOENT ? exit_code
                                                : client_fail_errno(client, "remove", path);
}

static enum exit_code disk_seal(const struct client_context *client,
                                const struct seal_request *request, struct view kernel,
                                struct image_work *work, struct bytes *ret_profile)
{
    OWN(plain_disk) struct plain_disk plain = {.fd = -1};
    struct stat about;

    CLIENT_TRY(plain_disk_open(client, request, work, &plain));
    CLIENT_TRY(disk_examine_named(client, request, kernel, &plain, work, ret_profile));
    if (work->manifest.kernel.size == 0) {
        platform_fit_disk(client, request, &plain.image, &work->manifest.platform);
    }
    CLIENT_TRY(plain_disk_seal(client, request, &plain, work));
    if (request->disk_changed_at && (stat(request->disk_path, &about) != 0 ||
                                     about.st_mtim.tv_sec != request->disk_changed_at->tv_sec ||
                                     about.st_mtim.tv_nsec != request->disk_changed_at->tv_nsec)) {
        return client_fail(client, EXIT_FAILED, "stop whatever writes to it, and try again",
                           "%s was changed while it was being sealed", request->disk);
    }
    return EXIT_DONE;
}

static enum exit_code blob_copy(const struct client_context *client, const struct image_work *work,
                                const char *source, struct bytes *ret_content,
                                struct image_blob *ret_blob)
{
    if (!source) {
        return EXIT_DONE;
    }
    CLIENT_TRY(file_load(client, source, IMAGE_KERNEL_SIZE_MAX, ret_content));
    if (ret_content->size == 0) {
        return client_fail(client, EXIT_FAILED, "", "%s is empty", source);
    }
    if (ret_blob == &work->manifest.initrd && disk_is_kernel(bytes_view(ret_content))) {
        return client_fail_usage(
            client, "--initrd: %s is a kernel; are --kernel and --initrd swapped?", source);
    }
    return image_work_store_blob(client, work, bytes_view(ret_content), ret_blob);
}

enum exit_code image_seal(const struct client_context *client, const struct seal_request *request,
                          struct image_summary *ret_summary)
{
    OWN(image_work)
    struct image_work work = {
        .key_file = request->key_file, .wraps_key = request->wraps_key, .manifest = request->shape};
    OWN(bytes) struct bytes kernel = {0}, initrd = {0}, profile = {0};

    CLIENT_TRY(image_work_begin(client, "seal the image", request->out, &work));
    image_key_protect(&work.key, request->protection);
    CLIENT_TRY(blob_copy(client, &work, request->kernel, &kernel, &work.manifest.kernel));
    CLIENT_TRY(blob_copy(client, &work, request->initrd, &initrd, &work.manifest.initrd));
    if (work.manifest.kernel.size && !work.manifest.initrd.size) {
        return client_fail_usage(
            client, "--kernel needs --initrd: nodes do not start a kernel without one");
    }
    CLIENT_TRY(disk_seal(client, request, bytes_view(&kernel), &work, &profile));
    CLIENT_TRY(image_work_sign(client, &work, request->signer, &request->perimeter_id));
    CLIENT_TRY(image_work_end(client, &work));
    *ret_summary = (struct image_summary){
        .image = work.image, .manifest = work.manifest, .profile = TAKE(profile)};
    memcpy(ret_summary->key_path, work.key_path, sizeof work.key_path);
    return EXIT_DONE;
}

static enum exit_code summary_load(const struct client_context *client,
                                   const struct image_folder *folder, const char *key_file,
                                   struct secret *key, struct image_summary *summary)
{
    struct client_context silent = *client;
    struct client_failure ignored;
    struct bytes profile;

    summary->image = folder->image;
    summary->manifest = folder->manifest;
    if (image_profile_read(folder->path, &folder->manifest.kernel_profile, &profile) == STATUS_OK) {
        summary->profile = profile;
    }
    silent.failure = &ignored;
    /* Only a backup needs its key here, and that is never encrypted to an identity. */
    silent.listener.unlock_identity = NULL;
    if (key_file) {
        CLIENT_TRY(vm_key_load(client, folder->path, key_file, key));
    } else {
        (void)vm_key_load(&silent, folder->path, NULL, key);
    }
    return backup_info_load(client, folder, secret_view(key), &summary->backup);
}

enum exit_code image_inspect(const struct client_context *client, const char *directory,
                             struct image_summary *summary)
{
    OWN(image_folder) struct image_folder folder = {.path = ""};
    OWN(secret) struct secret key = {0};

    CLIENT_TRY(image_folder_load(client, directory, &folder));
    return summary_load(client, &folder, NULL, &key, summary);
}

enum exit_code image_verify(const struct client_context *client, const char *directory,
                            const char *key_file, const struct image_trust *trust,
                            struct image_summary *summary)
{
    OWN(image_folder) struct image_folder folder = {.path = ""};
    OWN(secret) struct secret key = {0};

    CLIENT_TRY(image_folder_load(client, directory, &folder));
    CLIENT_TRY(summary_load(client, &folder, key_file, &key, summary));
    CLIENT_TRY(image_trust_check(client, trust, &folder, &summary->backup, secret_view(&key)));
    CLIENT_TRY(backup_settings_verify(client, &folder, &summary->backup, secret_view(&key)));
    CLIENT_TRY(image_folder_check_blobs(client, &folder, true));
    if (summary->backup.is_backup && key.size == 0) {
        client_note(client, "the backup's key was not checked: name it with --key-file");
    }
    backup_info_warn(client, &summary->backup);
    return EXIT_DONE;
}

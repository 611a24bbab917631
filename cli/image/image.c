/* `image`: disk images sealed for a customer's VM, offline. */
#include "cli/commands.h"
#include "cli/common/output.h"
#include "cli/common/passphrase.h"
#include "cli/common/settings.h"
#include "cli/image/image_disk.h"
#include "cli/image/image_folder.h"
#include "cli/image/image_kernels.h"
#include "cli/image/image_platform.h"
#include "cli/image/image_profile.h"
#include "cli/image/image_protection.h"

#include "lib/client/base/files.h"
#include "lib/image/image_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static const struct column columns[] = {
    {"IMAGE", "image", 0},
    {"DISK", "disk", 0},
    {"DISK SIZE", "disk_size", COLUMN_WIDE | COLUMN_BYTES},
    {"DATA DISKS", "second_disks", 0},
    {"KERNEL", "kernel", 0},
    {"INITRD", "initrd", 0},
    {"COMMAND LINE", "command_line", 0},
    {"KERNEL PROFILE", "kernel_profile", 0},
    {"PROFILED", "profiled_kernels", 0},
    {"NOT COVERED", "profile_gaps", 0},
    {"VCPU", "vcpu_count", 0},
    {"MEMORY", "memory_size", COLUMN_BYTES},
    {"FIRMWARE", "firmware", 0},
    {"CPU", "cpu", 0},
    {"MACHINE", "machine", 0},
    {"KEY", "key_file", 0},
    {"VERIFIED", "verified", 0},
    {NULL, NULL, 0},
};

static void set_blob(struct value *object, const char *name, const struct image_blob *blob)
{
    char key[32];

    if (blob->size == 0) {
        return;
    }
    value_set_hex(object, name, digest_view(&blob->digest));
    (void)snprintf(key, sizeof key, "%s_size", name);
    value_set_number(object, key, blob->size);
}

static struct value *image_disks_value(const struct image_manifest *manifest)
{
    struct value *list = value_list();

    for (unsigned i = 0; i < manifest->second_disk_count; i++) {
        const struct image_disk *disk = &manifest->second_disks[i];
        struct value *object = value_object();

        value_set_string(object, "name", disk->name);
        value_set_number(object, "size", disk->size);
        set_blob(object, "file", &disk->blob);
        value_add(list, object);
    }
    return list;
}

static struct value *manifest_value(const struct image_manifest *manifest, struct view profile,
                                    const struct digest *image)
{
    struct value *object = value_object();

    value_set_hex(object, "image", digest_view(image));
    set_blob(object, "disk", &manifest->disk);
    if (manifest->second_disk_count > 0) {
        value_set(object, "second_disks", image_disks_value(manifest));
    }
    set_blob(object, "kernel", &manifest->kernel);
    set_blob(object, "initrd", &manifest->initrd);
    if (manifest->kernel.size) {
        value_set_string(object, "command_line", manifest->command_line);
    }
    if (!digest_is_zero(&manifest->kernel_profile)) {
        value_set_hex(object, "kernel_profile", digest_view(&manifest->kernel_profile));
        image_profile_describe(profile, object);
    }
    value_set_number(object, "vcpu_count", manifest->vcpu_count);
    value_set_number(object, "memory_size", manifest->memory_size);
    value_set_string(object, "firmware", guest_firmware_name(manifest->platform.firmware));
    value_set_string(object, "cpu", cpu_level_name(manifest->platform.cpu));
    value_set_string(object, "machine", board_type_name(manifest->platform.board));
    return object;
}

/* --- image seal --- */

static enum exit_code shape_read(const struct cli *cli, struct image_manifest *manifest)
{
    const char *append = option_value(cli, "append");

    if (!option_value(cli, "out") || !option_value(cli, "vcpu") || !option_value(cli, "memory")) {
        return report_usage(cli, "--out, --vcpu and --memory are needed");
    }
    if (machine_size_read(cli, &manifest->vcpu_count, &manifest->memory_size) != EXIT_DONE ||
        (append && typed_check(cli, "--append", TYPED_ASCII, append) != EXIT_DONE)) {
        return EXIT_USAGE;
    }
    if (!option_is_set(cli, "kernel") && (append || option_is_set(cli, "initrd"))) {
        return report_usage(cli, "--initrd and --append need --kernel");
    }
    if (option_is_set(cli, "no-kernel-profile") && option_is_set(cli, "guest-kernel")) {
        return report_usage(cli, "--guest-kernel and --no-kernel-profile exclude each other");
    }
    if (append && strlen(append) > IMAGE_COMMAND_LINE_LENGTH_MAX) {
        return report_usage(cli, "--append is longer than %d characters",
                            IMAGE_COMMAND_LINE_LENGTH_MAX);
    }
    (void)snprintf(manifest->command_line, sizeof manifest->command_line, "%s",
                   append ? append : "");
    return platform_options_read(cli, &manifest->platform);
}

static enum exit_code architecture_check(const struct cli *cli, const char *file,
                                         const char *architecture)
{
    struct refusal refusal;

    if (!architecture) {
        return EXIT_DONE;
    }
    refusal =
        refusal_make(REFUSAL_NO_DISK_IMAGE,
                     "for %s, and VMs are x86-64: use the one for amd64 or x86_64", architecture);
    return report_about(cli, "seal", file, STATUS_REFUSED, &refusal);
}

static enum exit_code disk_examine(const struct cli *cli, struct view kernel,
                                   const struct disk_image *disk, int disk_fd,
                                   struct image_work *work, struct bytes *ret_profile)
{
    if (kernel.size > 0) {
        CLI_TRY(architecture_check(cli, option_value(cli, "kernel"), disk_foreign_kernel(kernel)));
    } else if (disk->has_efi_partition && !disk->has_boot_sector) {
        CLI_TRY(architecture_check(cli, argument_at(cli, 0), disk_foreign_loader(disk_fd)));
    }
    return !option_is_set(cli, "no-kernel-profile")
               ? image_profile_make(cli, kernel, disk_fd, work, ret_profile)
               : EXIT_DONE;
}

/* grub-fstest opens nothing that has no name, so a scratch file gets one for as long as it takes.
 */
static enum exit_code disk_examine_named(const struct cli *cli, struct view kernel,
                                         const struct plain_disk *plain, struct image_work *work,
                                         struct bytes *ret_profile)
{
    char nameless[32], path[IMAGE_PATH_SIZE + sizeof "/plain"];
    struct stat about;
    enum exit_code exit_code;
    int named_fd = -1;

    (void)snprintf(nameless, sizeof nameless, "/proc/self/fd/%d", plain->fd);
    (void)snprintf(path, sizeof path, "%s/plain", work->folder);
    if (kernel.size == 0 && fstat(plain->fd, &about) == 0 && about.st_nlink == 0 &&
        linkat(AT_FDCWD, nameless, AT_FDCWD, path, AT_SYMLINK_FOLLOW) == 0) {
        named_fd = open(path, O_RDONLY | O_CLOEXEC);
    }
    exit_code = disk_examine(cli, kernel, &plain->image, named_fd >= 0 ? named_fd : plain->fd, work,
                             ret_profile);
    if (named_fd >= 0) {
        (void)close(named_fd);
    }
    /* The directory is going to be published. */
    return unlink(path) == 0 || errno == ENOENT ? exit_code : report_errno(cli, "remove", path);
}

static enum exit_code disk_seal(const struct cli *cli, struct view kernel, struct image_work *work,
                                struct bytes *ret_profile)
{
    OWN(plain_disk) struct plain_disk plain = {.fd = -1};

    CLI_TRY(plain_disk_open(cli, work, &plain));
    CLI_TRY(disk_examine_named(cli, kernel, &plain, work, ret_profile));
    if (work->manifest.kernel.size == 0) {
        platform_fit_disk(cli, &plain.image, &work->manifest.platform);
    }
    return plain_disk_seal(cli, &plain, work);
}

static enum exit_code blob_copy(const struct cli *cli, const struct image_work *work,
                                const char *option, struct bytes *ret_content,
                                struct image_blob *ret_blob)
{
    const char *source = option_value(cli, option);

    if (!source) {
        return EXIT_DONE;
    }
    CLI_TRY(file_load(&cli->client, source, IMAGE_KERNEL_SIZE_MAX, ret_content));
    if (ret_content->size == 0) {
        return report(cli, EXIT_FAILED, "", "%s is empty", source);
    }
    if (ret_blob == &work->manifest.initrd && disk_is_kernel(bytes_view(ret_content))) {
        return report_usage(cli, "--initrd: %s is a kernel; are --kernel and --initrd swapped?",
                            source);
    }
    return image_work_store_blob(cli, work, bytes_view(ret_content), ret_blob);
}

static enum exit_code seal(const struct cli *cli, const struct image_manifest *shape,
                           const struct private_key *key, const struct digest *perimeter_id)
{
    OWN(image_work) struct image_work work = {.manifest = *shape};
    OWN(bytes) struct bytes kernel = {0}, initrd = {0}, profile = {0};
    OWN(value) struct value *object = NULL;

    CLI_TRY(image_work_begin(cli, "seal the image", option_value(cli, "out"), &work));
    if (option_is_set(cli, "needs-host-profile")) {
        image_key_protect(&work.key);
    }
    CLI_TRY(blob_copy(cli, &work, "kernel", &kernel, &work.manifest.kernel));
    CLI_TRY(blob_copy(cli, &work, "initrd", &initrd, &work.manifest.initrd));
    if (work.manifest.kernel.size && !work.manifest.initrd.size) {
        return report_usage(cli,
                            "--kernel needs --initrd: nodes do not start a kernel without one");
    }
    CLI_TRY(disk_seal(cli, bytes_view(&kernel), &work, &profile));
    CLI_TRY(image_work_sign(cli, &work, key, perimeter_id));
    CLI_TRY(image_work_end(cli, &work));
    object = manifest_value(&work.manifest, bytes_view(&profile), &work.image);
    value_set_string(object, "key_file", work.key_path);
    return output_object(cli, object, columns);
}

static enum exit_code image_seal(struct cli *cli)
{
    OWN(private_key) struct private_key *key = NULL;
    const char *identity = setting_identity(cli);
    struct image_manifest shape = {.vcpu_count = 0};
    struct digest perimeter_id;
    sigset_t before;
    enum exit_code exit_code;

    CLI_TRY(shape_read(cli, &shape));
    if (!identity) {
        return report_usage(cli, "--identity is missing: the key that signs the image");
    }
    CLI_TRY(setting_perimeter_id(cli, &perimeter_id));
    /* While Ctrl-C still ends the question for a passphrase. */
    CLI_TRY(key_load(cli, identity, &key));
    before = interruptions_hold();
    exit_code = seal(cli, &shape, key, &perimeter_id);
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    return exit_code;
}

/* --- image inspect, image verify --- */

static struct value *folder_value(const struct image_folder *folder)
{
    OWN(bytes) struct bytes profile = {0};
    const bool has_profile =
        image_profile_read(folder->path, &folder->manifest.kernel_profile, &profile) == STATUS_OK;

    return manifest_value(&folder->manifest, has_profile ? bytes_view(&profile) : (struct view){0},
                          &folder->image);
}

static enum exit_code image_inspect(struct cli *cli)
{
    OWN(image_folder) struct image_folder folder = {.path = ""};
    OWN(value) struct value *object = NULL;

    CLI_TRY(image_folder_load(cli, argument_at(cli, 0), &folder));
    note(cli, "neither signature nor files were verified: `tccpctl image verify` does that");
    object = folder_value(&folder);
    return output_object(cli, object, columns);
}

/* --public-key, or what lies beside the identity: the private key is not needed. */
static enum exit_code signer_load(const struct cli *cli, struct public_key **ret_key)
{
    const char *path = option_value(cli, "public-key"), *identity = setting_identity(cli);
    char beside[IMAGE_PATH_SIZE];

    if (!path && !identity) {
        return report_usage(cli,
                            "--public-key or --identity is missing: the key of the image's signer");
    }
    if (!path && snprintf(beside, sizeof beside, "%s.pub", identity) >= (int)sizeof beside) {
        return report_usage(cli, "the path %s is too long", identity);
    }
    return public_key_load(&cli->client, path ? path : beside, ret_key);
}

static enum exit_code image_verify(struct cli *cli)
{
    OWN(image_folder) struct image_folder folder = {.path = ""};
    OWN(public_key) struct public_key *key = NULL;
    OWN(value) struct value *object = NULL;
    struct digest perimeter_id;

    CLI_TRY(setting_perimeter_id(cli, &perimeter_id));
    CLI_TRY(signer_load(cli, &key));
    CLI_TRY(image_folder_load(cli, argument_at(cli, 0), &folder));
    CLI_TRY(image_folder_check_signature(cli, &folder, &perimeter_id, key));
    CLI_TRY(image_folder_check_blobs(cli, &folder, true));
    object = folder_value(&folder);
    value_set_bool(object, "verified", true);
    return output_object(cli, object, columns);
}

/* --- the commands --- */

OPTIONS(image_seal_options) = {
    {"out", 0, "DIR", "the directory to create"},
    {"kernel", 0, "FILE", "boot this kernel directly, instead of the disk's boot loader"},
    {"initrd", 0, "FILE", "the initrd for --kernel"},
    {"append", 0, "TEXT", "the command line for --kernel"},
    {"guest-kernel", 0, "FILE",
     "build the profile from this kernel, which the disk boots; repeatable (default: the kernels "
     "in the disk's /boot)"},
    {"no-kernel-profile", 0, NULL,
     "build no profile, so that the guest's kernel cannot be checked"},
    {"vcpu", 0, "NUMBER", "the number of virtual CPUs"},
    {"memory", 0, "SIZE", "the memory size in whole MiB, such as 512M or 4G"},
    {"format", 0, "FORMAT",
     "the format of DISK after unpacking, such as raw, qcow2, vmdk, vhd or vhdx"},
    {"firmware", 0, "KIND",
     "bios, uefi or uefi-secure-boot (default: bios, unless the disk needs uefi)"},
    {"cpu", 0, "LEVEL", "host, x86-64-v2, x86-64-v2-aes, x86-64-v3 or x86-64-v4 (default: host)"},
    {"machine", 0, "TYPE", "i440fx or q35 (default: i440fx, or q35 with Secure Boot)"},
    {"key-file", 0, "FILE", "write the image's key to this file (default: DIR/vm.key)"},
    {"needs-host-profile", 0, NULL,
     "reserve the image for closed hosts, so that its VMs require the host profile"},
    OPTIONS_END,
};
OPTIONS(image_verify_options) = {
    {"public-key", 0, "FILE",
     "the public key of the customer who signed the image (default: your own)"},
    OPTIONS_END,
};

const struct cli_command image_commands[] = {
    {"image", "seal", "DISK", 1, 1, "encrypt and sign a disk image",
     "DISK can be in the format raw, qcow2, VMDK, VHD, VHDX, VDI, QED or Parallels. It can be "
     "compressed with gzip, xz, zstd, bzip2 or lz4, or be the only disk in a tar or zip "
     "archive, an OVA or a Vagrant box. The format is detected from the contents. If the file "
     "name suggests another format, use --format to decide. Always pass --format raw for a raw "
     "disk that a guest has written to. A truncated file is refused.\n"
     "With --cpu host, the VM can use all features of its node's processor. A CPU level lets "
     "it migrate between different processors.\n"
     "The kernel profile lets nodes check the kernel of the running guest (runtime-integrity). "
     "It is built from --kernel and --guest-kernel, or else from the kernels in DISK, and it "
     "reveals which kernels those are.\n"
     "The command writes these files to the directory that --out names: the encrypted disk, "
     "the kernel, the initrd and the profile, each named by its SHA-256 digest; the manifest "
     "and its signature by --identity; and the image's new key, from which each VM's key is "
     "derived. You can publish everything except the key.\n"
     "Example:\n"
     "  tccpctl image seal disk.raw --out web --vcpu 2 --memory 1G",
     image_seal_options, image_seal},
    {"image", "inspect", "DIR", 1, 1, "show the manifest of a sealed image",
     "The command verifies neither the signature nor the files. Use `image verify` for that.", NULL,
     image_inspect},
    {"image", "verify", "DIR", 1, 1, "verify a sealed image's signature and files",
     "The command works offline. It exits with status 3 if the verification fails.",
     image_verify_options, image_verify},
    {0},
};

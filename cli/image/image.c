/* `image`: disk images sealed for a customer's VM, offline. */
#include "cli/image/image.h"

#include "cli/common/output.h"
#include "cli/common/passphrase.h"
#include "cli/common/settings.h"
#include "cli/image/image_platform.h"

#include "lib/client/base/size_text.h"
#include "lib/client/image/image_profile.h"
#include "lib/client/image/image_unseal.h"

#include <stdio.h>
#include <string.h>

static const struct column columns[] = {
    {"IMAGE", "image", 0},
    {"BACKUP OF", "name", 0},
    {"VM", "vm", 0},
    {"TAKEN", "taken_at", 0},
    {"RESCUED", "rescued_at", 0},
    {"SIGNED BY", "signed_by", 0},
    {"DISK", "disk", 0},
    {"DISK SIZE", "disk_size", COLUMN_WIDE | COLUMN_BYTES},
    {"DATA DISKS", "second_disks", 0},
    {"LEFT OUT", "left_out", 0},
    {"ALL DISKS", "has_all_disks", 0},
    {"LACKS", "lacks", 0},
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
    if (blob->size == 0) {
        return;
    }
    value_set_hex(object, name, digest_view(&blob->digest));
    value_set_number(object, phrase_of("%s_size", name).text, blob->size);
}

static struct value *image_disks_value(bool is_text, const struct image_manifest *manifest)
{
    struct value *list = value_list();

    for (unsigned i = 0; i < manifest->second_disk_count; i++) {
        const struct image_disk *disk = &manifest->second_disks[i];
        struct value *object = value_object();

        value_set_string(object, "name", disk->name);
        value_set(object, "size",
                  is_text ? value_string(size_show_rounded(disk->size).text)
                          : value_number(disk->size));
        if (!is_text) {
            set_blob(object, "file", &disk->blob);
        }
        value_add(list, object);
    }
    return list;
}

void image_profile_describe(struct view file, struct value *object)
{
    OWN(value) struct value *gaps = NULL;
    struct value *kernels;
    struct kernel_profiles profiles;
    char line[PROFILE_LINE_SIZE];

    if (kernel_profiles_parse(file, &profiles) != STATUS_OK) {
        return;
    }
    kernels = value_list();
    gaps = value_list();
    for (size_t i = 0; i < profiles.count; i++) {
        const struct view release = kernel_profile_release(&profiles.kernels[i]);

        (void)snprintf(line, sizeof line, "%.*s", (int)release.size, release.data);
        value_add(kernels, value_string(line));
        for (enum kernel_gap gap = 0; gap < KERNEL_GAP_COUNT; gap++) {
            if (kernel_profile_lacks(&profiles.kernels[i], gap)) {
                image_profile_gap_text(&profiles.kernels[i], gap, line);
                value_add(gaps, value_string(line));
            }
        }
    }
    value_set(object, "profiled_kernels", kernels);
    if (value_count(gaps) > 0) {
        value_set(object, "profile_gaps", TAKE(gaps));
    }
}

static struct value *omissions_value(unsigned flags)
{
    struct value *list = value_list();

    if (flags & BACKUP_LACKS_BOOT_DISK) {
        value_add(list, value_string("boot-disk"));
    }
    if (flags & BACKUP_LACKS_VTPM) {
        value_add(list, value_string("vtpm"));
    }
    if (flags & BACKUP_LACKS_KERNEL_PROFILE) {
        value_add(list, value_string("kernel-profile"));
    }
    if (flags & BACKUP_IS_RESCUE) {
        value_add(list, value_string("settings"));
    }
    return list;
}

static void backup_describe(const struct backup_info *info, struct value *object)
{
    const struct backup_description *description = &info->description;
    const struct digest signer = sha256(description->signer);
    const bool is_rescue = description->flags & BACKUP_IS_RESCUE;
    const bool lacks_disks = description->left_out_count > 0 || info->lacks_unnamed_disks ||
                             (description->flags & BACKUP_LACKS_BOOT_DISK);
    const bool is_known = lacks_disks || (backup_info_is_described(info) && !is_rescue);
    OWN(value) struct value *left_out = value_list();

    for (unsigned i = 0; i < description->left_out_count; i++) {
        value_add(left_out, value_string(description->left_out[i]));
    }
    value_set(object, "left_out", info->lacks_unnamed_disks ? value_null() : TAKE(left_out));
    value_set(object, "has_all_disks", is_known ? value_bool(!lacks_disks) : value_null());
    if (backup_info_is_described(info)) {
        value_set(object, "lacks", omissions_value(description->flags));
        value_set_string(object, "name", description->name);
        value_set_hex(object, "vm", digest_view(&description->vm));
        value_set_time(object, is_rescue ? "rescued_at" : "taken_at", description->time_s);
        value_set_hex(object, "signed_by", digest_view(&signer));
    }
}

static void omit_if_empty(struct value *object, const char *key)
{
    const struct value *list = value_get(object, key);

    if (list && value_is_blank(list)) {
        value_set(object, key, value_null());
    }
}

static struct value *summary_value(const struct cli *cli, const struct image_summary *summary)
{
    const bool is_text = cli->format == FORMAT_TABLE;
    const struct image_manifest *manifest = &summary->manifest;
    struct value *object = value_object();

    value_set_hex(object, "image", digest_view(&summary->image));
    set_blob(object, "disk", &manifest->disk);
    if (manifest->second_disk_count > 0) {
        value_set(object, "second_disks", image_disks_value(is_text, manifest));
    }
    set_blob(object, "kernel", &manifest->kernel);
    set_blob(object, "initrd", &manifest->initrd);
    if (manifest->kernel.size) {
        value_set_string(object, "command_line", manifest->command_line);
    }
    if (!digest_is_zero(&manifest->kernel_profile)) {
        value_set_hex(object, "kernel_profile", digest_view(&manifest->kernel_profile));
        image_profile_describe(bytes_view(&summary->profile), object);
    }
    value_set_number(object, "vcpu_count", manifest->vcpu_count);
    value_set_number(object, "memory_size", manifest->memory_size);
    value_set_string(object, "firmware", guest_firmware_name(manifest->platform.firmware));
    value_set_string(object, "cpu", cpu_level_name(manifest->platform.cpu));
    value_set_string(object, "machine", board_type_name(manifest->platform.board));
    if (summary->backup.is_backup) {
        backup_describe(&summary->backup, object);
    }
    if (is_text) {
        omit_if_empty(object, "left_out");
        omit_if_empty(object, "lacks");
    }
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

static enum exit_code seal_and_show(const struct cli *cli, const struct seal_request *request)
{
    OWN(interruptions) const struct interruptions held = interruptions_hold(cli);
    OWN(image_summary) struct image_summary summary = {0};
    OWN(value) struct value *object = NULL;

    CLI_TRY(image_seal(&cli->client, request, &summary));
    object = summary_value(cli, &summary);
    value_set_string(object, "key_file", summary.key_path);
    return output_object(cli, object, columns);
}

static enum image_protection protection_read(const struct cli *cli)
{
    if (option_is_set(cli, "share")) {
        return PROTECTION_NEEDS_SHARE;
    }
    return option_is_set(cli, "needs-host-profile") ? PROTECTION_REQUIRED : PROTECTION_NONE;
}

static enum exit_code seal_command(struct cli *cli)
{
    OWN(private_key) struct private_key *key = NULL;
    const char *identity = setting_identity(cli), *guest_kernels[OPTION_COUNT_MAX];
    struct seal_request request = {
        .disk = argument_at(cli, 0),
        .out = option_value(cli, "out"),
        .format = option_value(cli, "format"),
        .key_file = option_value(cli, "key-file"),
        .kernel = option_value(cli, "kernel"),
        .initrd = option_value(cli, "initrd"),
        .guest_kernels = guest_kernels,
        .guest_kernel_count = option_values(cli, "guest-kernel", guest_kernels),
        .firmware_is_fixed = option_is_set(cli, "firmware"),
        .skips_profile = option_is_set(cli, "no-kernel-profile"),
        .protection = protection_read(cli),
        .finds_default_user = setting_has_join_defaults(cli),
    };

    CLI_TRY(shape_read(cli, &request.shape));
    if (!identity) {
        return report_usage(cli, "--identity is missing: the key that signs the image");
    }
    CLI_TRY(setting_perimeter_id(cli, &request.perimeter_id));
    /* Ctrl-C must still end the question for a passphrase. */
    CLI_TRY(key_load(cli, identity, &key));
    request.signer = key;
    return seal_and_show(cli, &request);
}

/* --- image inspect, image verify --- */

static enum exit_code inspect_command(struct cli *cli)
{
    OWN(image_summary) struct image_summary summary = {0};
    OWN(value) struct value *object = NULL;

    CLI_TRY(image_inspect(&cli->client, argument_at(cli, 0), &summary));
    note(cli, "neither signature nor files were verified: `tccpctl image verify` does that");
    object = summary_value(cli, &summary);
    return output_object(cli, object, columns);
}

/* The caller's public key lies beside the identity, so no passphrase is needed. */
static enum exit_code trust_read(const struct cli *cli, const char *signed_by,
                                 struct public_key **ret_caller, struct image_trust *ret_trust)
{
    const char *identity = setting_identity(cli);
    char beside[IMAGE_PATH_SIZE];

    *ret_trust = (struct image_trust){.signed_by = signed_by};
    CLI_TRY(setting_perimeter_id(cli, &ret_trust->perimeter_id));
    if (signed_by) {
        return EXIT_DONE;
    }
    if (!identity) {
        return report_usage(cli,
                            "--signed-by or --identity is missing: the key of the image's signer");
    }
    if (snprintf(beside, sizeof beside, "%s.pub", identity) >= (int)sizeof beside) {
        return report_usage(cli, "the path %s is too long", identity);
    }
    CLI_TRY(public_key_load(&cli->client, beside, ret_caller));
    ret_trust->caller = *ret_caller;
    return EXIT_DONE;
}

static enum exit_code verify_command(struct cli *cli)
{
    const char *signed_by = option_value(cli, "signed-by") ?: option_value(cli, "public-key");
    OWN(image_summary) struct image_summary summary = {0};
    OWN(public_key) struct public_key *caller = NULL;
    OWN(value) struct value *object = NULL;
    struct image_trust trust;

    CLI_TRY(trust_read(cli, signed_by, &caller, &trust));
    CLI_TRY(image_verify(&cli->client, argument_at(cli, 0), option_value(cli, "key-file"), &trust,
                         &summary));
    object = summary_value(cli, &summary);
    value_set_bool(object, "verified", true);
    return output_object(cli, object, columns);
}

/* --- image unseal --- */

/* A customer who has left may have neither an identity nor the perimeter's id any more. */
static enum exit_code manifest_authenticate(const struct cli *cli, const struct image_folder *image,
                                            struct view key)
{
    const char *signed_by = option_value(cli, "signed-by");
    OWN(backup_info) struct backup_info info = {0};
    OWN(public_key) struct public_key *caller = NULL;
    struct image_trust trust;

    CLI_TRY(backup_info_load(&cli->client, image, key, &info));
    backup_info_warn(&cli->client, &info);
    if (!signed_by && backup_is_sealed_with(image, key)) {
        return EXIT_DONE;
    }
    if (!signed_by && info.is_backup) {
        return report(cli, EXIT_UNTRUSTED,
                      "name the backup's own key with --key-file; if that file is damaged, "
                      "--signed-by does without it",
                      "the key does not open %s/%s", image->path, IMAGE_SETTINGS_FILE);
    }
    CLI_TRY(trust_read(cli, signed_by, &caller, &trust));
    return image_trust_check(&cli->client, &trust, image, &info, key);
}

static enum exit_code unseal_and_show(const struct cli *cli, const struct unseal_request *request)
{
    static const struct column file_columns[] = {
        {"FILE", "file", 0}, {"SIZE", "size", COLUMN_BYTES}, {NULL, NULL, 0}};
    OWN(interruptions) const struct interruptions held = interruptions_hold(cli);
    OWN(value) struct value *list = value_list();
    struct unseal_result result;

    CLI_TRY(image_unseal(&cli->client, request, &result));
    for (unsigned i = 0; i < result.count; i++) {
        struct value *row = value_object();

        value_set(row, "file", value_format("%s/%s", result.directory, result.files[i].name));
        value_set_number(row, "size", result.files[i].size);
        value_add(list, row);
    }
    note(cli, "the files in %s are not encrypted", result.directory);
    return output_list(cli, list, file_columns);
}

static enum exit_code unseal_command(struct cli *cli)
{
    const char *format = option_value(cli, "format") ?: "qcow2";
    OWN(image_folder) struct image_folder image = {.path = ""};
    OWN(secret) struct secret key = {0};
    struct unseal_request request = {
        .image = &image,
        .out = option_value(cli, "out") ?: "",
        .is_raw = strcasecmp(format, "raw") == 0,
        .wants_boot_disk = option_is_set(cli, "boot-disk"),
        .data_disk = option_value(cli, "disk"),
    };

    if (!*request.out) {
        return report_usage(cli, "--out is missing: the directory to create for the disks");
    }
    if (!request.is_raw && strcasecmp(format, "qcow2") != 0) {
        return report_usage(cli, "--format takes qcow2 or raw, not %s", format);
    }
    CLI_TRY(image_folder_load(&cli->client, argument_at(cli, 0), &image));
    CLI_TRY(vm_key_load(&cli->client, image.path, option_value(cli, "key-file"), &key));
    request.key = secret_view(&key);
    CLI_TRY(manifest_authenticate(cli, &image, request.key));
    return unseal_and_show(cli, &request);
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
    {"share", 0, NULL, "reserve the image for VMs with a key share, which need closed hosts"},
    OPTIONS_END,
};
OPTIONS(image_verify_options) = {
    SIGNED_BY_OPTION,
    {"public-key", 0, "FILE", "the same as --signed-by"},
    {"key-file", 0, "FILE", "check this key of a backup (default: DIR/vm.key, if it is there)"},
    OPTIONS_END,
};
OPTIONS(image_unseal_options) = {
    {"out", 0, "DIR", "the directory to create (required)"},
    {"format", 0, "FORMAT", "qcow2 or raw (default: qcow2)"},
    {"boot-disk", 0, NULL, "write only the boot disk"},
    {"disk", 0, "DISK", "write only this data disk"},
    {"key-file", 0, "FILE", "the image's key (default: vm.key in the image's directory)"},
    SIGNED_BY_OPTION,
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
     image_seal_options, seal_command},
    {"image", "inspect", "DIR", 1, 1, "show the manifest of a sealed image",
     "For a backup, it also shows the VM, the time, the signer and what was left out.\n"
     "The command verifies neither the signature nor the files. Use `image verify` for that.",
     NULL, inspect_command},
    {"image", "verify", "DIR", 1, 1, "verify a sealed image's signature and files",
     "The command works offline. It exits with status 3 if the verification fails. A backup that "
     "lacks disks of its VM passes, with a warning that names them.",
     image_verify_options, verify_command},
    {"image", "unseal", "DIR", 1, 1, "decrypt the disks of a backup or a sealed image",
     "The command works offline. It verifies the disks, and writes them unencrypted as boot.FORMAT "
     "and data-NAME.FORMAT, together with any kernel and initrd. Only you can read the new "
     "directory.\n"
     "A backup needs nothing but its key. For another image, the signature is verified as by "
     "`image verify`. The command exits with status 3 if a file was changed or the key is wrong.\n"
     "Example:\n"
     "  tccpctl image unseal backup --out plain --format raw",
     image_unseal_options, unseal_command},
    {0},
};

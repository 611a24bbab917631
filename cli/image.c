/* `image`: disk images sealed for a customer's VM, offline. */
#include "cli/commands.h"
#include "cli/files.h"
#include "cli/image_disk.h"
#include "cli/image_folder.h"
#include "cli/image_platform.h"
#include "cli/output.h"
#include "cli/passphrase.h"
#include "cli/settings.h"
#include "cli/size_text.h"

#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/image/image_copy.h"
#include "lib/image/qemu_img.h"
#include "lib/protocol/guest_machine.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FOLDER_MODE = 0755, BLOB_MODE = 0644 };
#define DISK_FILE "disk"

static const struct column columns[] = {
    {"IMAGE", "image", 0},
    {"DISK", "disk", 0},
    {"DISK SIZE", "disk_size", COLUMN_WIDE | COLUMN_BYTES},
    {"KERNEL", "kernel", 0},
    {"INITRD", "initrd", 0},
    {"COMMAND LINE", "command_line", 0},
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

static struct value *manifest_value(const struct image_manifest *manifest,
                                    const struct digest *image)
{
    struct value *object = value_object();

    value_set_hex(object, "image", digest_view(image));
    set_blob(object, "disk", &manifest->disk);
    set_blob(object, "kernel", &manifest->kernel);
    set_blob(object, "initrd", &manifest->initrd);
    if (manifest->kernel.size) {
        value_set_string(object, "command_line", manifest->command_line);
    }
    value_set_number(object, "vcpu_count", manifest->vcpu_count);
    value_set_number(object, "memory_size", manifest->memory_size);
    value_set_string(object, "firmware", guest_firmware_name(manifest->platform.firmware));
    value_set_string(object, "cpu", cpu_level_name(manifest->platform.cpu));
    value_set_string(object, "machine", board_type_name(manifest->platform.board));
    return object;
}

/* --- image seal --- */

/* An image in the making: a folder of its own, which gets its name when all of it is there. */
struct sealing_work {
    char out[IMAGE_PATH_SIZE], folder[IMAGE_PATH_SIZE]; /* absolute; folder "": not made yet */
    char key_path[IMAGE_PATH_SIZE];                     /* elsewhere, once it was written; or "" */
    struct secret key;                                  /* the image's */
    struct image_manifest manifest;
};

static void folder_remove(const char *path)
{
    DIR *folder = opendir(path);
    const struct dirent *entry;

    while (folder && (entry = readdir(folder))) {
        (void)unlinkat(dirfd(folder), entry->d_name, 0);
    }
    if (folder) {
        (void)closedir(folder);
    }
    (void)rmdir(path);
}

/* Whatever was not finished goes away. */
static void sealing_work_free(struct sealing_work *work)
{
    if (work->folder[0]) {
        folder_remove(work->folder);
    }
    if (work->key_path[0]) {
        (void)unlink(work->key_path);
    }
    secret_free(&work->key);
}
DEFINE_OWN_VALUE(sealing_work, sealing_work_free)

static enum exit_code shape_read(const struct cli *cli, struct image_manifest *manifest)
{
    const char *vcpu = option_value(cli, "vcpu"), *memory = option_value(cli, "memory");
    const char *append = option_value(cli, "append");
    const uint64_t least = GUEST_MEMORY_MIB_MIN * IMAGE_MEMORY_UNIT,
                   most = GUEST_MEMORY_MIB_MAX * IMAGE_MEMORY_UNIT;

    if (!option_value(cli, "out") || !vcpu || !memory) {
        return report_usage(cli, "--out, --vcpu and --memory are needed");
    }
    if (option_count(cli, "vcpu", GUEST_VCPUS_MAX, &manifest->vcpu_count) != EXIT_DONE ||
        (append && typed_check(cli, "--append", TYPED_ASCII, append) != EXIT_DONE)) {
        return EXIT_USAGE;
    }
    if (size_parse(memory, &manifest->memory_size) != STATUS_OK ||
        manifest->memory_size % IMAGE_MEMORY_UNIT != 0 || manifest->memory_size < least ||
        manifest->memory_size > most) {
        return report_usage(cli,
                            "--memory takes a size in whole MiB such as 512M, not %s: a whole "
                            "number with its unit, from %s to %s",
                            memory, size_show(least).text, size_show(most).text);
    }
    if (!option_is_set(cli, "kernel") && (append || option_is_set(cli, "initrd"))) {
        return report_usage(cli, "--initrd and --append need --kernel");
    }
    if (append && strlen(append) > IMAGE_COMMAND_LINE_LENGTH_MAX) {
        return report_usage(cli, "--append is longer than %d characters",
                            IMAGE_COMMAND_LINE_LENGTH_MAX);
    }
    (void)snprintf(manifest->command_line, sizeof manifest->command_line, "%s",
                   append ? append : "");
    return platform_options_read(cli, &manifest->platform);
}

static enum exit_code work_begin(const struct cli *cli, struct sealing_work *work)
{
    const char *out = option_value(cli, "out"), *key_file = option_value(cli, "key-file");
    char parent[IMAGE_PATH_SIZE], beside[IMAGE_PATH_SIZE], *absolute, *name;
    size_t length;

    (void)snprintf(work->out, sizeof work->out, "%s", out);
    for (length = strlen(work->out); length > 1 && work->out[length - 1] == '/'; length--) {
        work->out[length - 1] = '\0';
    }
    if (file_exists(work->out)) {
        return report(cli, EXIT_FAILED, "name a folder that does not exist yet",
                      "cannot seal the image: %s exists already", work->out);
    }
    if (key_file && file_exists(key_file)) {
        return report(cli, EXIT_FAILED, "a key is for one image; name another file",
                      "cannot seal the image: %s exists already", key_file);
    }
    path_beside(work->out, ".", sizeof beside, beside);
    absolute = realpath(beside, NULL);
    if (!absolute) {
        return report(cli, EXIT_NOT_FOUND, "", "cannot open the folder %s: %s", beside,
                      strerror(errno));
    }
    (void)snprintf(parent, sizeof parent, "%s", absolute);
    free(absolute);
    name = strrchr(work->out, '/');
    (void)snprintf(beside, sizeof beside, "%s", name ? name + 1 : work->out);
    if (snprintf(work->out, sizeof work->out, "%s/%s", parent, beside) >= (int)sizeof work->out ||
        snprintf(work->folder, sizeof work->folder, "%s/%s.%ld.new", parent, beside,
                 (long)getpid()) >= (int)sizeof work->folder) {
        work->folder[0] = '\0';
        return report_usage(cli, "the path %s is too long", out);
    }
    if (mkdir(work->folder, 0700) != 0) {
        enum exit_code exit_code = report_errno(cli, "make", work->out);

        work->folder[0] = '\0';
        return exit_code;
    }
    if (secret_new(VM_KEY_SIZE, &work->key) != STATUS_OK) {
        return report_status(cli, "make a key", STATUS_NO_MEMORY);
    }
    entropy_fill(work->key.data, work->key.size);
    return EXIT_DONE;
}

/* Gives a finished blob its name. */
static enum exit_code blob_name(const struct cli *cli, const struct sealing_work *work,
                                const char *path, const struct digest *digest)
{
    char name[HEX_SIZE(SHA256_SIZE)], target[IMAGE_PATH_SIZE];
    enum exit_code exit_code;

    hex_encode(digest_view(digest), name);
    exit_code = path_in(cli, work->folder, name, target);
    if (exit_code == EXIT_DONE && (chmod(path, BLOB_MODE) != 0 || rename(path, target) != 0)) {
        exit_code = report_errno(cli, "write", target);
    }
    return exit_code;
}

static enum exit_code disk_seal(const struct cli *cli, struct sealing_work *work)
{
    OWN(plain_disk) struct plain_disk plain = {.fd = -1};
    struct image_blob *disk = &work->manifest.disk;
    char target[IMAGE_PATH_SIZE];
    enum exit_code exit_code = path_in(cli, work->folder, DISK_FILE, target);

    if (exit_code == EXIT_DONE) {
        exit_code = plain_disk_open(cli, work->folder, &plain);
    }
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    if (work->manifest.kernel.size == 0) {
        platform_fit_disk(cli, &plain.image, &work->manifest.platform);
    }
    exit_code = plain_disk_seal(cli, &plain, secret_view(&work->key), target, disk);
    return exit_code == EXIT_DONE ? blob_name(cli, work, target, &disk->digest) : exit_code;
}

/* A kernel or initrd, which travels as it is. */
static enum exit_code blob_copy(const struct cli *cli, const struct sealing_work *work,
                                const char *option, struct image_blob *ret_blob)
{
    const char *source = option_value(cli, option);
    char name[HEX_SIZE(SHA256_SIZE)], target[IMAGE_PATH_SIZE];
    OWN(bytes) struct bytes content = {0};
    enum exit_code exit_code;

    if (!source) {
        return EXIT_DONE;
    }
    exit_code = file_load(cli, source, IMAGE_KERNEL_SIZE_MAX, &content);
    if (exit_code == EXIT_DONE && content.size == 0) {
        exit_code = report(cli, EXIT_FAILED, "", "%s is empty", source);
    }
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    if (ret_blob == &work->manifest.initrd && disk_is_kernel(bytes_view(&content))) {
        return report_usage(
            cli, "--initrd: %s is a kernel; have --kernel and --initrd changed places?", source);
    }
    *ret_blob = (struct image_blob){sha256(bytes_view(&content)), content.size};
    hex_encode(digest_view(&ret_blob->digest), name);
    exit_code = path_in(cli, work->folder, name, target);
    /* Both may be the same file. */
    return exit_code == EXIT_DONE ? file_store(cli, target, BLOB_MODE, bytes_view(&content))
                                  : exit_code;
}

static enum exit_code work_store(const struct cli *cli, const struct sealing_work *work,
                                 const char *name, mode_t mode, struct view content)
{
    char path[IMAGE_PATH_SIZE];
    enum exit_code exit_code = path_in(cli, work->folder, name, path);

    return exit_code == EXIT_DONE ? file_create(cli, path, mode, content) : exit_code;
}

static enum exit_code manifest_sign(const struct cli *cli, const struct sealing_work *work,
                                    const struct private_key *key,
                                    const struct digest *perimeter_id, struct digest *ret_image)
{
    OWN(bytes) struct bytes document = {0}, signature = {0};
    const struct signer signer = signer_of_key(key);
    enum exit_code exit_code;
    enum status status = image_manifest_build(&work->manifest, &document);

    if (status == STATUS_OK) {
        status = image_manifest_sign(bytes_view(&document), perimeter_id, &signer, &signature);
    }
    if (status != STATUS_OK) {
        return report_status(cli, "make the image's manifest", status);
    }
    *ret_image = image_manifest_digest(bytes_view(&document));
    exit_code = work_store(cli, work, IMAGE_SIGNATURE_FILE, BLOB_MODE, bytes_view(&signature));
    return exit_code == EXIT_DONE
               ? work_store(cli, work, IMAGE_MANIFEST_FILE, BLOB_MODE, bytes_view(&document))
               : exit_code;
}

static enum exit_code key_write(const struct cli *cli, struct sealing_work *work)
{
    const char *path = option_value(cli, "key-file");
    enum exit_code exit_code;

    if (!path) {
        return work_store(cli, work, IMAGE_KEY_FILE, 0600, secret_view(&work->key));
    }
    exit_code = file_create(cli, path, 0600, secret_view(&work->key));
    if (exit_code == EXIT_DONE) {
        (void)snprintf(work->key_path, sizeof work->key_path, "%s", path);
    }
    return exit_code;
}

static enum exit_code work_end(const struct cli *cli, struct sealing_work *work)
{
    if (interruption_waits()) {
        return report_sealing(cli, STATUS_CLOSED, NULL);
    }
    /* rename() would take the place of an empty folder, and of nothing else. */
    if (chmod(work->folder, FOLDER_MODE) != 0 || rename(work->folder, work->out) != 0) {
        return report(cli, EXIT_FAILED, "", "cannot make %s: %s", work->out, strerror(errno));
    }
    work->folder[0] = work->key_path[0] = '\0';
    return EXIT_DONE;
}

static enum exit_code seal(const struct cli *cli, const struct image_manifest *shape,
                           const struct private_key *key, const struct digest *perimeter_id)
{
    OWN(sealing_work) struct sealing_work work = {.manifest = *shape};
    OWN(value) struct value *object = NULL;
    const char *key_file = option_value(cli, "key-file");
    struct digest image;
    char key_path[IMAGE_PATH_SIZE + sizeof IMAGE_KEY_FILE + 1];
    enum exit_code exit_code = work_begin(cli, &work);

    if (exit_code == EXIT_DONE) {
        exit_code = blob_copy(cli, &work, "kernel", &work.manifest.kernel);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = blob_copy(cli, &work, "initrd", &work.manifest.initrd);
    }
    if (exit_code == EXIT_DONE && work.manifest.kernel.size && !work.manifest.initrd.size) {
        exit_code = report_usage(cli, "--kernel needs --initrd: nodes start no kernel without one");
    }
    if (exit_code == EXIT_DONE) {
        exit_code = disk_seal(cli, &work);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = manifest_sign(cli, &work, key, perimeter_id, &image);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = key_write(cli, &work);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = work_end(cli, &work);
    }
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    (void)snprintf(key_path, sizeof key_path, "%s/%s", work.out, IMAGE_KEY_FILE);
    note(cli,
         "keep %s to yourself, and a copy of it: whoever has it can read the image; publish "
         "the other files only",
         key_file ? key_file : key_path);
    object = manifest_value(&work.manifest, &image);
    value_set_string(object, "key_file", key_file ? key_file : key_path);
    return output_object(cli, object, columns);
}

/* Who is interrupted removes first what was not finished, and ends by the signal then. What was
 * ignored before (nohup) still is. */
static enum exit_code image_seal(struct cli *cli)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP};
    struct sigaction action;
    sigset_t ends, before;
    OWN(private_key) struct private_key *key = NULL;
    const char *identity = setting_identity(cli);
    struct image_manifest shape = {.vcpu_count = 0};
    struct digest perimeter_id;
    enum exit_code exit_code = shape_read(cli, &shape);

    if (exit_code == EXIT_DONE && !identity) {
        exit_code = report_usage(cli, "--identity is missing: the key that signs the image");
    }
    if (exit_code == EXIT_DONE) {
        exit_code = setting_perimeter_id(cli, &perimeter_id);
    }
    /* While Ctrl-C still ends the question for a passphrase. */
    if (exit_code == EXIT_DONE) {
        exit_code = key_load(cli, identity, &key);
    }
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    (void)sigemptyset(&ends);
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++) {
        if (sigaction(signals[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN) {
            (void)sigaddset(&ends, signals[i]);
        }
    }
    (void)sigprocmask(SIG_BLOCK, &ends, &before);
    exit_code = seal(cli, &shape, key, &perimeter_id);
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    return exit_code;
}

/* --- image inspect, image verify --- */

static enum exit_code image_inspect(struct cli *cli)
{
    OWN(image_folder) struct image_folder folder = {.path = ""};
    OWN(value) struct value *object = NULL;
    enum exit_code exit_code = image_folder_load(cli, argument_at(cli, 0), &folder);

    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    note(cli, "neither signature nor files were verified: `tccpctl image verify` does that");
    object = manifest_value(&folder.manifest, &folder.image);
    return output_object(cli, object, columns);
}

/* --public-key, or what lies beside the identity: the private key is not needed. */
static enum exit_code signer_load(const struct cli *cli, struct public_key **ret_key)
{
    const char *path = option_value(cli, "public-key"), *identity = setting_identity(cli);
    char beside[IMAGE_PATH_SIZE];

    if (!path && !identity) {
        return report_usage(cli, "--public-key or --identity is missing: whose image it is");
    }
    if (!path && snprintf(beside, sizeof beside, "%s.pub", identity) >= (int)sizeof beside) {
        return report_usage(cli, "the path %s is too long", identity);
    }
    return public_key_load(cli, path ? path : beside, ret_key);
}

static enum exit_code image_verify(struct cli *cli)
{
    OWN(image_folder) struct image_folder folder = {.path = ""};
    OWN(public_key) struct public_key *key = NULL;
    OWN(value) struct value *object = NULL;
    struct digest perimeter_id;
    enum exit_code exit_code = setting_perimeter_id(cli, &perimeter_id);

    if (exit_code == EXIT_DONE) {
        exit_code = signer_load(cli, &key);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = image_folder_load(cli, argument_at(cli, 0), &folder);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = image_folder_check_signature(cli, &folder, &perimeter_id, key);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = image_folder_check_blobs(cli, &folder, true);
    }
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    object = manifest_value(&folder.manifest, &folder.image);
    value_set_bool(object, "verified", true);
    return output_object(cli, object, columns);
}

/* --- the commands --- */

OPTIONS(image_seal_options) = {
    {"out", 0, "DIR", "the folder to make"},
    {"kernel", 0, "FILE", "boot this kernel, instead of what the disk boots by itself"},
    {"initrd", 0, "FILE", "with this initrd"},
    {"append", 0, "TEXT", "and this command line"},
    {"vcpu", 0, "NUMBER", "virtual processors of the VM"},
    {"memory", 0, "SIZE", "its memory, in whole MiB (512M, 4G)"},
    {"format", 0, "FORMAT", "what DISK is, or unpacks to: raw, qcow2, vmdk, vhd, vhdx, ..."},
    {"firmware", 0, "KIND", "bios, uefi or uefi-secure-boot (bios, unless the disk needs uefi)"},
    {"cpu", 0, "LEVEL", "host, x86-64-v2, x86-64-v2-aes, x86-64-v3 or x86-64-v4 (host)"},
    {"machine", 0, "TYPE", "i440fx or q35 (i440fx; q35 with Secure Boot)"},
    {"key-file", 0, "FILE", "where the image's key goes (DIR/vm.key)"},
    OPTIONS_END,
};
OPTIONS(image_verify_options) = {
    {"public-key", 0, "FILE", "of the customer who signed it (the identity's own)"},
    OPTIONS_END,
};

const struct cli_command image_commands[] = {
    {"image", "seal", "DISK", 1, 1, "encrypt a disk image under a fresh key, and sign it",
     "DISK is raw, qcow2, VMDK, VHD, VHDX, VDI, QED or Parallels; it may be compressed by gzip, "
     "xz,\n"
     "zstd or bzip2, or be the only disk in a tar archive or an OVA. Its bytes say which; where "
     "its\n"
     "name says otherwise, --format decides. Say --format raw of a raw disk that a guest has "
     "written.\n"
     "With --cpu host a VM has all that its node's processor has; a level lets it migrate between\n"
     "different processors.\n"
     "Writes DIR: the encrypted disk, kernel and initrd, each named by its SHA-256; the manifest,\n"
     "its signature by --identity, and the image's key, from which each VM's own key is derived.\n"
     "All but the key may be published.",
     image_seal_options, image_seal},
    {"image", "inspect", "DIR", 1, 1, "show what a sealed image's manifest says", NULL, NULL,
     image_inspect},
    {"image", "verify", "DIR", 1, 1, "verify a sealed image's signature and files, offline",
     "Ends with 3 where anything does not hold.", image_verify_options, image_verify},
    {0},
};

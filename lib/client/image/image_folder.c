#include "lib/client/image/image_folder.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/image/image_protection.h"
#include "lib/client/image/wrapped_key.h"
#include "lib/image/image_copy.h"
#include "lib/image/luks_image.h"
#include "lib/profile/kernel_profile.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

void image_folder_free(struct image_folder *folder)
{
    bytes_free(&folder->manifest_bytes);
    bytes_free(&folder->signature);
}

enum exit_code path_in(const struct client_context *client, const char *folder, const char *name,
                       char ret_path[IMAGE_PATH_SIZE])
{
    return snprintf(ret_path, IMAGE_PATH_SIZE, "%s/%s", folder, name) < IMAGE_PATH_SIZE
               ? EXIT_DONE
               : client_fail_usage(client, "the path %s is too long", folder);
}

static enum exit_code load(const struct client_context *client, const char *folder,
                           const char *name, size_t size_max, struct bytes *ret_content)
{
    char path[IMAGE_PATH_SIZE];

    CLIENT_TRY(path_in(client, folder, name, path));
    return file_load(client, path, size_max, ret_content);
}

enum exit_code image_folder_load(const struct client_context *client, const char *path,
                                 struct image_folder *ret_folder)
{
    OWN(image_folder) struct image_folder folder = {.path = ""};
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct stat about;
    enum status status;

    if (!realpath(path, folder.path)) {
        return client_fail(
            client, EXIT_NOT_FOUND,
            "`tccpctl image seal` creates one from a disk, and `tccpctl vm export` from a VM",
            "there is no image directory %s: %s", path, strerror(errno));
    }
    if (stat(folder.path, &about) == 0 && !S_ISDIR(about.st_mode)) {
        return client_fail(client, EXIT_FAILED, "`tccpctl image seal` creates one from a disk",
                           "%s is a file, not the directory of a sealed image", path);
    }
    CLIENT_TRY(load(client, folder.path, IMAGE_MANIFEST_FILE, IMAGE_MANIFEST_SIZE_MAX,
                    &folder.manifest_bytes));
    CLIENT_TRY(
        load(client, folder.path, IMAGE_SIGNATURE_FILE, SIGNATURE_SIZE_MAX, &folder.signature));
    status = image_manifest_parse(bytes_view(&folder.manifest_bytes), &folder.manifest, &refusal);
    CLIENT_TRY(client_check_either(client, "read the image's manifest", status, &refusal));
    folder.image = image_manifest_digest(bytes_view(&folder.manifest_bytes));
    *ret_folder = TAKE(folder);
    return EXIT_DONE;
}

enum exit_code image_folder_check_signature(const struct client_context *client,
                                            const struct image_folder *folder,
                                            const struct digest *perimeter_id,
                                            const struct public_key *cust_sign)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status =
        image_manifest_check(bytes_view(&folder->manifest_bytes), bytes_view(&folder->signature),
                             perimeter_id, cust_sign, &refusal);

    if (status == STATUS_REFUSED) {
        return client_refuse_with(client, "trust the image's manifest", &refusal,
                                  "it was changed, or sealed with another identity or for another "
                                  "perimeter: `tccpctl config` shows the ones in use; to launch, "
                                  "import, verify or unseal it, name its signer with --signed-by");
    }
    return client_check_either(client, "trust the image's manifest", status, &refusal);
}

/* --- blobs --- */

static enum status blob_compare(int fd, const struct image_blob *blob, bool whole,
                                struct refusal *ret_refusal)
{
    struct digest digest;
    struct stat about;
    uint64_t size;

    if (fstat(fd, &about) != 0 || !S_ISREG(about.st_mode)) {
        return STATUS_IO;
    }
    if ((uint64_t)about.st_size != blob->size) {
        return refuse(ret_refusal, REFUSAL_IMAGE_DIGEST, "%" PRIu64 " bytes, not %" PRIu64,
                      (uint64_t)about.st_size, blob->size);
    }
    if (!whole) {
        return STATUS_OK;
    }
    TRY(image_digest(fd, &digest, &size));
    return size == blob->size && digest_equal(&digest, &blob->digest)
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_IMAGE_DIGEST, "the file has another SHA-256");
}

static enum exit_code blob_check(const struct client_context *client,
                                 const struct image_folder *folder, const char *what,
                                 const struct image_blob *blob, bool whole)
{
    char path[IMAGE_PATH_SIZE];
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;
    uint64_t disk_size;
    OWN(fd) int fd = -1;

    if (blob->size == 0) {
        return EXIT_DONE;
    }
    CLIENT_TRY(path_in(client, folder->path, hex_digest(&blob->digest).text, path));
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return client_fail(client, errno == ENOENT ? EXIT_NOT_FOUND : EXIT_FAILED, "",
                           "cannot open the image's %s: %s: %s", what, path, strerror(errno));
    }
    status = blob_compare(fd, blob, whole, &refusal);
    if (status == STATUS_OK && blob != &folder->manifest.kernel &&
        blob != &folder->manifest.initrd) {
        status = luks_image_inspect(fd, &disk_size, &refusal);
    }
    if (status == STATUS_REFUSED && refusal.code == REFUSAL_MALFORMED) {
        return client_fail(client, EXIT_UNTRUSTED, "seal the image again",
                           "cannot trust the image's %s: %s", what, refusal.detail);
    }
    return client_check_either(client, phrase_of("trust the image's %s", what).text, status,
                               &refusal);
}

enum status image_profile_read(const char *folder, const struct digest *digest,
                               struct bytes *ret_file)
{
    char path[IMAGE_PATH_SIZE + HEX_SIZE(SHA256_SIZE)];
    OWN(writer) struct writer file = writer_new(KERNEL_PROFILES_SIZE_MAX);
    struct digest found;
    OWN(fd) int fd = -1;

    (void)snprintf(path, sizeof path, "%s/%s", folder, hex_digest(digest).text);
    fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (fd < 0) {
        return errno == ENOENT ? STATUS_NOT_FOUND : STATUS_IO;
    }
    TRY(fd_read_rest(fd, &file));
    found = sha256((struct view){file.data, file.size});
    return digest_equal(&found, digest) ? writer_take(&file, ret_file) : STATUS_UNTRUSTED;
}

/* A VM runs without it. */
static enum exit_code profile_check(const struct client_context *client,
                                    const struct image_folder *folder, bool whole)
{
    const struct digest *digest = &folder->manifest.kernel_profile;
    OWN(bytes) struct bytes file = {0};
    char path[IMAGE_PATH_SIZE];
    enum status status;

    if (digest_is_zero(digest)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(path_in(client, folder->path, hex_digest(digest).text, path));
    if (!whole) {
        if (!file_exists(path)) {
            client_warn(client, "no-kernel-profile",
                        "runtime-integrity will be unknown: the image's kernel profile %s is "
                        "missing",
                        path);
        }
        return EXIT_DONE;
    }
    status = image_profile_read(folder->path, digest, &file);
    if (status == STATUS_UNTRUSTED) {
        const struct refusal refusal =
            refusal_make(REFUSAL_IMAGE_DIGEST, "the file has another SHA-256");

        return client_refuse(client, "trust the image's kernel profile", &refusal);
    }
    return status == STATUS_OK
               ? EXIT_DONE
               : client_fail(client, status == STATUS_NOT_FOUND ? EXIT_NOT_FOUND : EXIT_FAILED,
                             "its VMs start without it, but their kernel cannot be checked",
                             "cannot open the image's kernel profile: %s: %s", path,
                             status_text(status));
}

enum exit_code image_folder_check_disk(const struct client_context *client,
                                       const struct image_folder *folder,
                                       const struct image_disk *disk, bool whole)
{
    return blob_check(client, folder, phrase_of("data disk %s", disk->name).text, &disk->blob,
                      whole);
}

enum exit_code image_folder_check_blobs(const struct client_context *client,
                                        const struct image_folder *folder, bool whole)
{
    const struct image_manifest *manifest = &folder->manifest;

    CLIENT_TRY(blob_check(client, folder, "disk", &manifest->disk, whole));
    CLIENT_TRY(blob_check(client, folder, "kernel", &manifest->kernel, whole));
    CLIENT_TRY(blob_check(client, folder, "initrd", &manifest->initrd, whole));
    for (unsigned i = 0; whole && i < manifest->second_disk_count; i++) {
        CLIENT_TRY(image_folder_check_disk(client, folder, &manifest->second_disks[i], true));
    }
    return profile_check(client, folder, whole);
}

uint64_t image_folder_disk_size(const struct image_folder *folder)
{
    char path[IMAGE_PATH_SIZE + HEX_SIZE(SHA256_SIZE)];
    struct refusal refusal;
    uint64_t size;
    OWN(fd) int fd = -1;

    (void)snprintf(path, sizeof path, "%s/%s", folder->path,
                   hex_digest(&folder->manifest.disk.digest).text);
    fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    return fd >= 0 && luks_image_inspect(fd, &size, &refusal) == STATUS_OK ? size : 0;
}

/* --- the key --- */

static enum exit_code key_unwrap(const struct client_context *client, const char *path,
                                 struct secret *key)
{
    OWN(secret) struct secret file = TAKE(*key);
    const struct private_key *identity;
    enum status status;

    if (!client->listener.unlock_identity) {
        return client_fail(client, EXIT_DENIED, "use an image from `tccpctl image seal`",
                           "%s is encrypted to an identity, and only tccpctl opens it", path);
    }
    CLIENT_TRY(client->listener.unlock_identity(client->listener.argument, &identity));
    status = wrapped_key_open(secret_view(&file), identity, key);
    if (status == STATUS_NOT_FOUND) {
        return client_fail(client, EXIT_DENIED, "pass the --identity that has sealed the image",
                           "%s is encrypted to another identity", path);
    }
    return status == STATUS_OK ? EXIT_DONE
                               : client_fail(client, EXIT_UNTRUSTED, "restore it from your backup",
                                             "the image's key %s is damaged", path);
}

enum exit_code vm_key_load(const struct client_context *client, const char *folder,
                           const char *path, struct secret *ret_key)
{
    OWN(secret) struct secret key = {0};
    char inside[IMAGE_PATH_SIZE];
    struct stat about;
    struct view bare;

    if (!path) {
        CLIENT_TRY(path_in(client, folder, IMAGE_KEY_FILE, inside));
        path = inside;
    }
    CLIENT_TRY(file_load_secret(client, path, &key));
    if (wrapped_key_is_one(secret_view(&key))) {
        CLIENT_TRY(key_unwrap(client, path, &key));
    } else if (stat(path, &about) == 0 && (about.st_mode & 077)) {
        return client_fail(
            client, EXIT_DENIED,
            "if nobody has read it, run chmod 600 on it; otherwise seal the image again",
            "the image's key %s can be read by others", path);
    }
    bare = (struct view){key.data, VM_KEY_SIZE};
    if (key.size < VM_KEY_SIZE || view_is_zero(bare) ||
        (key.size > VM_KEY_SIZE &&
         !view_equal((struct view){key.data + VM_KEY_SIZE, key.size - VM_KEY_SIZE},
                     image_key_trailer(bare)))) {
        return client_fail(client, EXIT_FAILED, "", "%s is not an image key: %d bytes are expected",
                           path, VM_KEY_SIZE);
    }
    return client_check(client, "read the image's key", secret_copy(bare, ret_key));
}

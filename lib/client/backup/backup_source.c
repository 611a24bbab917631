#include "lib/client/backup/backup_source.h"

#include "lib/base/descriptor.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/meter.h"
#include "lib/client/disk/disk_find.h"
#include "lib/client/disk/disk_key.h"
#include "lib/client/disk/snapshot.h"
#include "lib/client/image/image_profile.h"
#include "lib/image/image_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

void backup_sources_free(struct backup_sources *sources)
{
    store_client_free(&sources->store);
    for (unsigned i = 0; i < sources->count; i++) {
        secret_free(&sources->at[i].key);
        disk_origin_free(&sources->at[i].origin);
        fd_close(&sources->at[i].base_fd);
    }
}

enum exit_code backup_skip_disk(const struct client_context *client,
                                const struct export_request *request, const char *name,
                                const char *why)
{
    if (request->must_be_complete) {
        return client_fail(client, EXIT_FAILED,
                           phrase_of("pass --leave-out %s to do without it", name).text,
                           "the backup would lack the data disk %s: %s", name, why);
    }
    client_alert(client, "disk-left-out", "the data disk %s is NOT in the backup: %s", name, why);
    return EXIT_DONE;
}

/* --- their keys --- */

static struct backup_source *source_add(struct backup_sources *sources, struct listed_disk disk)
{
    ASSERT(sources->count < ARRAY_SIZE(sources->at));
    sources->at[sources->count] =
        (struct backup_source){.disk = disk, .base_fd = -1, .store = &sources->store};
    return &sources->at[sources->count++];
}

static enum status first_open(const struct owned_vm *vm, struct backup_source *source)
{
    source->id = vm->id;
    source->origin.blob = vm->request.manifest.disk;
    TRY(vm_disk_key(vm->secret.key, &vm->id, &source->key));
    return vm_box_open_secret(vm->secret.key, BOX_IMAGE_KEY, &vm->id,
                              bytes_view(&vm->request.guest->image_key),
                              &source->origin.passphrase);
}

static enum status second_unlock(const struct owned_vm *vm, const Tccp__LastingDisk *owned,
                                 struct backup_source *source, struct refusal *ret_refusal)
{
    OWN(disk_key) struct disk_key key = {0};

    TRY(disk_key_open(vm, owned, &key, ret_refusal));
    if (strcmp(key.name, source->disk.name) != 0 ||
        !view_equal(digest_view(&key.id), protobuf_view(source->disk.status->id))) {
        return refuse(ret_refusal, REFUSAL_PROOF, "the key grant belongs to another disk");
    }
    /* Only the coordinator says that the disk is attached, and the copy would get its content. */
    if (disk_key_check_share(&key, vm, ret_refusal) != STATUS_OK) {
        if (key.needs_share != guest_setup_has_share(vm->request.guest)) {
            return STATUS_REFUSED;
        }
        /* Its maker may have left, which is the usual reason for a rekey. */
        client_alert(vm->client, "disk-maker-unknown", "%s; check that it is really yours",
                     ret_refusal->detail);
    }
    if (disk_key_check_launcher(&key, vm, ret_refusal) != STATUS_OK) {
        client_alert(vm->client, "vm-launcher-unknown", "%s; check that the VM is really yours",
                     ret_refusal->detail);
    }
    source->id = key.id;
    source->key = TAKE(key.key);
    return disk_origin_open(bytes_view(&key.origin), secret_view(&source->key), &key.id,
                            &source->origin);
}

static enum exit_code second_open(struct client_session *session, const struct owned_vm *vm,
                                  const struct export_request *request, struct listed_disk disk,
                                  struct backup_sources *sources)
{
    const struct client_context *client = session_context(session);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    char what[sizeof(struct phrase) + sizeof "export "];
    struct refusal refusal = {0};
    struct digest id;
    enum status status = digest_of_view(protobuf_view(disk.status->id), &id);

    if (status == STATUS_OK) {
        CLIENT_TRY(disks_ask(session, hex_digest(&id).text, &response));
        if (response->disks->n_disks != 1) {
            return backup_skip_disk(client, request, disk.name, "only its owners can read it");
        }
        status = second_unlock(vm, response->disks->disks[0], source_add(sources, disk), &refusal);
    }
    (void)snprintf(what, sizeof what, "export %s", listed_disk_title(&disk).text);
    if (status == STATUS_REFUSED) {
        return client_refuse_with(client, what, &refusal,
                                  "use --leave-out DISK to continue without a data disk");
    }
    return client_check(client, what, status);
}

static bool is_left_out(const struct export_request *request, const char *name)
{
    for (size_t i = 0; i < request->left_out_count; i++) {
        if (strcmp(request->left_out[i], name) == 0) {
            return true;
        }
    }
    return false;
}

enum exit_code backup_sources_open(struct client_session *session, const struct owned_vm *vm,
                                   const struct export_request *request,
                                   struct backup_sources *sources)
{
    const struct client_context *client = session_context(session);
    const Tccp__VmStatus *listed = vm->status;
    const enum status status =
        listed->n_second_disks <= SECOND_DISK_COUNT_MAX
            ? first_open(vm, source_add(sources, listed_disk_at(listed, LISTED_BOOT_DISK)))
            : STATUS_MALFORMED;
    struct listed_disk disk;
    const char *snapshot = request->snapshot;

    CLIENT_TRY(client_check(client, "open the VM's disk", status));
    CLIENT_TRY(store_client_open(session, &sources->store));
    for (size_t i = 0; i < request->left_out_count; i++) {
        CLIENT_TRY(vm_disk_named(client, listed, request->left_out[i], &disk));
    }
    for (size_t i = LISTED_BOOT_DISK + 1; i < listed_disk_count(listed); i++) {
        disk = listed_disk_at(listed, i);
        if (is_left_out(request, disk.name)) {
            continue;
        }
        if (request->copy_is_ephemeral) {
            CLIENT_TRY(backup_skip_disk(client, request, disk.name,
                                        "an --ephemeral copy cannot have data disks"));
        } else if (snapshot && !snapshot_find(disk.status, snapshot)) {
            CLIENT_TRY(
                backup_skip_disk(client, request, disk.name, "it has no snapshot of that name"));
        } else {
            CLIENT_TRY(second_open(session, vm, request, disk, sources));
        }
    }
    return EXIT_DONE;
}

enum status backup_sources_add_boot(struct backup_sources *sources, const struct owned_vm *vm)
{
    return first_open(vm, source_add(sources, (struct listed_disk){.name = ""}));
}

enum status backup_sources_add_data(struct backup_sources *sources, const struct owned_vm *vm,
                                    const struct disk_keys *keys)
{
    struct backup_source *source = source_add(sources, (struct listed_disk){.name = keys->name});

    source->id = keys->disk;
    /* The boot disk has no key box, so nothing would authenticate its name as a data disk. */
    if (digest_equal(&keys->disk, &vm->id)) {
        return STATUS_UNTRUSTED;
    }
    return disk_keys_open(keys, vm->secret.key, &source->key, &source->origin);
}

/* --- what they began as --- */

enum {
    WHOSE_SIZE = sizeof "the backup that the disk  was created from" + SECOND_DISK_NAME_LENGTH_MAX
};

static const char image_words[] = "the VM's image";
static const char image_hint[] = "use --image to name a directory with the files of the VM's image";

/* Where blobs lie: in a directory of this machine, or else in one of the image store. */
struct blob_place {
    const char *folder;
    struct store_client *store;
    const char *directory;
};

static enum status file_append(void *argument, struct view data)
{
    const int *fd = argument;

    if (fd_write_all(*fd, data)) {
        return STATUS_OK;
    }
    return errno == ENOSPC || errno == EDQUOT ? STATUS_FULL : STATUS_IO;
}

static enum exit_code blob_download(const struct client_context *client, const char *whose,
                                    const struct blob_place *place, const struct image_blob *blob,
                                    int target_fd)
{
    char what[WHOSE_SIZE + sizeof "download "];
    struct digest digest = {{0}};
    struct refusal refusal;
    uint64_t size;
    enum status status =
        store_client_get(place->store, place->directory, hex_digest(&blob->digest).text,
                         &(struct object_sink){blob->size, file_append, &target_fd}, &refusal);

    (void)snprintf(what, sizeof what, "download %s", whose);
    if (status == STATUS_OK) {
        struct meter meter;

        status = image_digest_showing(target_fd, meter_begin(client, &meter), &digest, &size);
        meter_end(&meter);
    }
    if (status == STATUS_TOO_LARGE ||
        (status == STATUS_OK && !digest_equal(&digest, &blob->digest))) {
        refusal = refusal_make(REFUSAL_IMAGE_DIGEST, "the image store has changed the file");
        return client_refuse_with(client, what, &refusal, image_hint);
    }
    return status == STATUS_NOT_FOUND ? client_fail(client, EXIT_NOT_FOUND, image_hint,
                                                    "cannot %s: the image store lacks it", what)
                                      : store_client_report(place->store, what, status, &refusal);
}

/* To the empty file at target_fd. `whose`: "the VM's image". */
static enum exit_code blob_fetch(const struct client_context *client, const char *whose,
                                 const struct blob_place *place, const struct image_blob *blob,
                                 int target_fd)
{
    char path[IMAGE_PATH_SIZE];
    struct refusal refusal;
    struct meter meter;
    enum status status;
    int fd;

    if (!place->folder) {
        return blob_download(client, whose, place, blob, target_fd);
    }
    CLIENT_TRY(path_in(client, place->folder, hex_digest(&blob->digest).text, path));
    fd = file_open_regular(path);
    if (fd < 0) {
        return client_fail(client, errno == ENOENT ? EXIT_NOT_FOUND : EXIT_FAILED, image_hint,
                           "cannot open %s: %s: %s%s", whose, path, strerror(errno),
                           errno == ENOENT ? "; is that the directory of another image?" : "");
    }
    status = image_copy_to(fd, blob->size, &blob->digest, target_fd, meter_begin(client, &meter),
                           &refusal);
    meter_end(&meter);
    (void)close(fd);
    if (status == STATUS_CLOSED) {
        return image_fail_cancelled(client);
    }
    if (status == STATUS_REFUSED && refusal.code == REFUSAL_IMAGE_DIGEST) {
        return client_refuse_with(client, phrase_of("trust %s", whose).text, &refusal, image_hint);
    }
    if (status == STATUS_REFUSED) {
        return client_fail(client, EXIT_FAILED,
                           "an export needs room for the VM's image beside the backup", "%s",
                           refusal.detail);
    }
    return client_check(client, "copy the VM's image", status);
}

/* A kernel or initrd, under the name that it has. */
static enum exit_code blob_keep(const struct client_context *client, const struct blob_place *place,
                                const struct image_blob *blob, const struct image_work *work)
{
    char path[IMAGE_PATH_SIZE];
    OWN(fd) int fd = -1;

    if (blob->size == 0) {
        return EXIT_DONE;
    }
    CLIENT_TRY(path_in(client, work->folder, hex_digest(&blob->digest).text, path));
    fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) {
        return client_fail_errno(client, "write", path);
    }
    CLIENT_TRY(blob_fetch(client, image_words, place, blob, fd));
    return fchmod(fd, IMAGE_BLOB_MODE) == 0 && fsync(fd) == 0
               ? EXIT_DONE
               : client_fail_errno(client, "write", path);
}

static enum exit_code base_fetch(const struct client_context *client, const char *whose,
                                 const struct blob_place *place, const struct image_work *work,
                                 struct backup_source *source)
{
    return image_work_scratch(work, &source->base_fd) == STATUS_OK
               ? blob_fetch(client, whose, place, &source->origin.blob, source->base_fd)
               : client_fail_errno(client, "write", work->folder);
}

/* A backup without the profile is better than none, if the profile is lost anyway. If one that was
 * added is lost, the image's own takes its place. */
static enum exit_code profile_keep(const struct client_context *client,
                                   const struct blob_place *place, const struct digest *of_image,
                                   struct image_work *work)
{
    struct digest *digest = &work->manifest.kernel_profile;

    while (!digest_is_zero(digest)) {
        const bool was_added = !digest_equal(digest, of_image);
        OWN(bytes) struct bytes file = {0};

        CLIENT_TRY(
            image_profile_load(place->store, place->folder, place->directory, digest, &file));
        if (file.size > 0) {
            return image_work_store(client, work, hex_digest(digest).text, bytes_view(&file));
        }
        client_alert(client, "no-kernel-profile",
                     "the %s kernel profile is missing or damaged, and is left out; run `tccpctl "
                     "vm profile add` after an import",
                     was_added ? "added" : "image's");
        work->description.flags |= BACKUP_LACKS_KERNEL_PROFILE;
        *digest = was_added ? *of_image : (struct digest){{0}};
    }
    return EXIT_DONE;
}

static enum exit_code vm_image_fetch(const struct client_context *client, const struct owned_vm *vm,
                                     const char *image, struct backup_source *first,
                                     struct image_work *work)
{
    const struct image_manifest *manifest = &vm->request.manifest;
    const struct blob_place place = {
        image ?: location_folder(vm->request.image_location), first->store,
        store_client_directory(first->store, vm->request.image_location)};

    if (!place.folder && !place.directory) {
        return client_fail(client, EXIT_NOT_FOUND, image_hint,
                           "the VM's image is stored on a server: %s", vm->request.image_location);
    }
    client_note(client, "verifying the image of %s ...", vm->name);
    CLIENT_TRY(blob_keep(client, &place, &manifest->kernel, work));
    CLIENT_TRY(blob_keep(client, &place, &manifest->initrd, work));
    CLIENT_TRY(profile_keep(client, &place, &manifest->kernel_profile, work));
    return base_fetch(client, image_words, &place, work, first);
}

/* It may be of another backup than the VM's image: --image counts where that has its file. */
static enum exit_code origin_fetch(const struct client_context *client, const char *named,
                                   const struct image_work *work, struct backup_source *source)
{
    const char *folder = location_folder(source->origin.location);
    const char *directory = store_client_directory(source->store, source->origin.location);
    char whose[WHOSE_SIZE], path[IMAGE_PATH_SIZE];

    (void)snprintf(whose, sizeof whose, "the backup that the disk %s was created from",
                   source->disk.name);
    if (named) {
        CLIENT_TRY(path_in(client, named, hex_digest(&source->origin.blob.digest).text, path));
        folder = (!folder && !directory) || file_exists(path) ? named : folder;
    }
    if (!folder && !directory) {
        return client_fail(client, EXIT_NOT_FOUND, image_hint, "%s is stored on a server: %s",
                           whose, source->origin.location);
    }
    client_note(client, "verifying %s ...", whose);
    return base_fetch(client, whose, &(struct blob_place){folder, source->store, directory}, work,
                      source);
}

enum exit_code backup_sources_fetch(const struct client_context *client, const struct owned_vm *vm,
                                    const char *image, struct backup_sources *sources,
                                    struct image_work *work)
{
    CLIENT_TRY(vm_image_fetch(client, vm, image, &sources->at[0], work));
    for (unsigned i = 1; i < sources->count; i++) {
        if (sources->at[i].origin.blob.size > 0) {
            CLIENT_TRY(origin_fetch(client, image, work, &sources->at[i]));
        }
    }
    return EXIT_DONE;
}

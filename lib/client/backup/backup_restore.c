#include "lib/client/backup/backup_restore.h"

#include "lib/base/descriptor.h"
#include "lib/base/message.h"
#include "lib/client/backup/backup_disk.h"
#include "lib/client/backup/backup_spec.h"
#include "lib/client/base/background.h"
#include "lib/client/image/image_protection.h"
#include "lib/disk/store_part.h"
#include "lib/profile/kernel_profile.h"
#include "lib/protocol/disk/disk_message.h"
#include "lib/protocol/vm/vm_spec_forms.h"

/* --- the chain --- */

void backup_chain_free(struct backup_chain *chain)
{
    for (size_t i = 0; i < ARRAY_SIZE(chain->manifests); i++) {
        message_cleanup(&chain->manifests[i]);
    }
}

/* The destination chooses the names of its directories, and could pass one VM off as another. */
static bool is_meant(const struct backup_catalog *catalog, const char *name)
{
    const struct owned_vm *vm = &catalog->vm;
    const char *word = catalog->query->word;
    const char *const names[] = {name, vm->request.name, catalog->newest_name.text};
    bool is_named = vm->status != NULL;

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        is_named |= backup_directory_matches(backup_vm_directory("", names[i], &vm->id).text, word);
    }
    return is_named;
}

/* The seed can give a VM without a share the name of a deleted VM that had one. */
static void rename_warn(const struct backup_catalog *catalog)
{
    const struct owned_vm *vm = &catalog->vm;

    if (!vm->status && !guest_setup_has_share(vm->request.guest) &&
        !backup_directory_matches(backup_vm_directory("", vm->request.name, &vm->id).text,
                                  catalog->query->word)) {
        client_alert(catalog->client, "backup-renamed",
                     "this VM was launched as %s, without a key share, and only its backup says "
                     "that it was renamed",
                     vm->request.name);
    }
}

/* SHARE-7: the seed can forge a backup from before a VM had a share, and with it all its settings.
 */
static enum exit_code predecessor_accept(struct backup_chain *chain, bool is_named)
{
    const struct backup_catalog *catalog = chain->catalog;
    const struct backup_lineage *lineage = &catalog->directories.lineage;
    const struct guest_setup *present = catalog->vm.request.guest;

    client_alert(catalog->client, "backup-before-rekey",
                 "this backup is from before `vm rekey`, so a former administrator who can write "
                 "to its directory could have replaced it");
    if ((!guest_setup_has_share(present) && !chain->spec.has_share) ||
        backup_lineage_has_shares_since(
            lineage, backup_lineage_find(lineage, catalog->directories.path.text))) {
        return EXIT_DONE;
    }
    client_alert(catalog->client, "backup-without-share",
                 "the VM has not had a key share ever since this backup, so whoever has the "
                 "perimeter's seed could have replaced it");
    if (!guest_setup_has_share(present)) {
        return EXIT_DONE;
    }
    if (!is_named) {
        return client_fail(catalog->client, EXIT_UNTRUSTED,
                           phrase_of("make one with `tccpctl vm backup create`, or name the backup "
                                     "%s to use it anyway",
                                     backup_name_of(chain->manifests[0]->time_s).text)
                               .text,
                           "%s has no backup under its key share", catalog->query->word);
    }
    vm_spec_set_share(&chain->spec, bytes_view(&present->share.service));
    vm_spec_set_owners(&chain->spec, &catalog->vm.owners.table, &catalog->vm.owners);
    CLIENT_TRY(client_check(catalog->client, "read the VM's policy",
                            launch_policy_parse(bytes_view(&present->share.policy),
                                                &chain->spec.settings.policy, NULL)));
    /* A forged guest must not get a private network's key unless the owner names that network. */
    chain->spec.settings.policy.private_network[0] = '\0';
    return EXIT_DONE;
}

enum exit_code backup_chain_open(struct backup_catalog *catalog, uint64_t time_s,
                                 struct backup_chain *chain)
{
    const struct client_context *client = catalog->client;
    uint64_t base_s;

    chain->catalog = catalog;
    CLIENT_TRY(backup_catalog_select(catalog, time_s, &chain->manifests[chain->count++]));
    while ((base_s = chain->manifests[chain->count - 1]->base_s) != 0) {
        if (chain->count == ARRAY_SIZE(chain->manifests)) {
            return client_fail_status(client, "follow the backup's chain", STATUS_TOO_LARGE);
        }
        CLIENT_TRY(backup_catalog_load(catalog, base_s, &chain->manifests[chain->count++]));
    }
    /* The catalog keeps only the last manifest's owners, and the next steps need the newest. */
    if (chain->count > 1 && guest_setup_has_share(catalog->maker->request.guest)) {
        OWN(message) Tccp__VmBackupManifest *again = NULL;

        CLIENT_TRY(backup_catalog_load(catalog, chain->manifests[0]->time_s, &again));
    }
    CLIENT_TRY(backup_catalog_unlock(catalog));
    CLIENT_TRY(backup_spec_read(client, catalog->maker, &catalog->keys, chain->manifests[0],
                                &chain->spec));
    if (!is_meant(catalog, chain->spec.settings.name)) {
        return client_fail(
            client, EXIT_UNTRUSTED, "if you mean that VM, name it by its id",
            "%s holds the backups of %s, and not of %s",
            backup_location_show(&catalog->directories.location, catalog->directories.path.text)
                .text,
            chain->spec.settings.name, catalog->query->word);
    }
    rename_warn(catalog);
    return catalog->maker == &catalog->vm ? EXIT_DONE : predecessor_accept(chain, time_s != 0);
}

/* --- the image --- */

struct hashed_file {
    int fd;
    int error; /* an errno of writing; 0: none */
    struct sha256 hash;
};

static enum status hashed_append(void *argument, struct view data)
{
    struct hashed_file *file = argument;

    sha256_update(&file->hash, data);
    file->error = fd_write_all(file->fd, data) ? 0 : errno;
    return file->error == 0 ? STATUS_OK : STATUS_IO;
}

/* If ret_is_missing is not NULL, a missing file is no failure. */
static enum exit_code blob_download(struct backup_catalog *catalog, const struct image_work *work,
                                    const struct image_blob *blob, int fd, bool *ret_is_missing)
{
    const struct phrase path = backup_directories_path(
        &catalog->directories, BACKUP_IMAGE_DIRECTORY, hex_digest(&blob->digest).text);
    struct hashed_file file = {.fd = fd};
    struct refusal refusal;
    struct digest digest;
    enum status status;

    sha256_init(&file.hash);
    status = fd < 0 ? STATUS_IO
                    : backup_location_get(&catalog->directories.location, path.text,
                                          &(struct object_sink){blob->size, hashed_append, &file},
                                          &refusal);
    if (fd < 0 || file.error != 0) {
        errno = file.error ?: errno;
        return client_fail_errno(catalog->client, "write", work->folder);
    }
    if (ret_is_missing && status == STATUS_NOT_FOUND) {
        *ret_is_missing = true;
        return EXIT_DONE;
    }
    digest = sha256_final(&file.hash);
    return backup_location_report_file(
        &catalog->directories.location, path.text,
        status == STATUS_OK && !digest_equal(&digest, &blob->digest) ? STATUS_UNTRUSTED : status,
        &refusal);
}

/* The kernel, the initrd and the kernel profile become files of the new image. */
static enum exit_code blob_keep(struct backup_catalog *catalog, const struct image_work *work,
                                const struct image_blob *blob, bool *ret_is_missing)
{
    char path[IMAGE_PATH_SIZE];
    OWN(fd) int fd = -1;

    if (digest_is_zero(&blob->digest)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(path_in(catalog->client, work->folder, hex_digest(&blob->digest).text, path));
    fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    CLIENT_TRY(blob_download(catalog, work, blob, fd, ret_is_missing));
    return (ret_is_missing && *ret_is_missing ? unlink(path)
                                              : fchmod(fd, IMAGE_BLOB_MODE) || fsync(fd)) == 0
               ? EXIT_DONE
               : client_fail_errno(catalog->client, "write", path);
}

static enum exit_code boot_files_keep(struct backup_catalog *catalog, struct image_work *work)
{
    struct image_manifest *image = &work->manifest;
    bool lacks_profile = false;

    CLIENT_TRY(blob_keep(catalog, work, &image->kernel, NULL));
    CLIENT_TRY(blob_keep(catalog, work, &image->initrd, NULL));
    CLIENT_TRY(blob_keep(
        catalog, work,
        &(struct image_blob){.digest = image->kernel_profile, .size = KERNEL_PROFILES_SIZE_MAX},
        &lacks_profile));
    if (lacks_profile) {
        client_alert(
            catalog->client, "no-kernel-profile",
            "the backup lacks the kernel profile; run `tccpctl vm profile add` after a restore");
        work->description.flags |= BACKUP_LACKS_KERNEL_PROFILE;
        image->kernel_profile = (struct digest){{0}};
    }
    return EXIT_DONE;
}

/* --- the parts of a disk --- */

struct disk_download {
    struct backup_catalog *catalog;
    const struct image_work *work;
    struct unpacked_disk disk;
    /* One part is checked and unpacked from its buffer while the next arrives in the other. */
    struct bytes buffers[2];
    struct background unpacking;
    struct backup_name part;
    struct view part_bytes;
    int write_error; /* an errno; 0: none */
    struct meter meter;
    const struct image_progress *progress;
    uint64_t done_size, total_size;
};

static void disk_download_free(struct disk_download *download)
{
    fd_close_all(download->disk.fds, STORE_FILE_COUNT);
    bytes_free(&download->buffers[0]);
    bytes_free(&download->buffers[1]);
}
DEFINE_OWN_VALUE(disk_download, disk_download_free)

static enum status extent_write(void *argument, enum store_file file, uint64_t offset,
                                struct view data)
{
    struct disk_download *download = argument;
    const int fd = download->disk.fds[file];

    if (lseek(fd, (off_t)offset, SEEK_SET) < 0 || !fd_write_all(fd, data)) {
        download->write_error = errno;
        return STATUS_IO;
    }
    return STATUS_OK;
}

static enum status part_unpack(void *argument)
{
    struct disk_download *download = argument;

    return store_part_unpack(download->part_bytes, download->part.text,
                             &(struct store_unpacker){.write = extent_write, .argument = download});
}

/* Reports a failure with the download's current part. */
static enum exit_code part_check(struct disk_download *download, enum status status,
                                 const struct refusal *refusal)
{
    if (status == STATUS_OK) {
        return EXIT_DONE;
    }
    meter_end(&download->meter);
    errno = download->write_error;
    if (errno != 0) {
        return client_fail_errno(download->catalog->client, "write", download->work->folder);
    }
    return backup_location_report_file(
        &download->catalog->directories.location,
        backup_directories_path(&download->catalog->directories, download->part.text, "").text,
        status, refusal);
}

static enum exit_code archive_unpack(struct disk_download *download, const struct digest *disk,
                                     uint64_t time_s, const Tccp__VmBackupArchive *archive)
{
    struct backup_location *location = &download->catalog->directories.location;
    const struct backup_name name = backup_archive_name(time_s, disk);
    struct refusal refusal = {0};
    struct sha256 checksums;
    struct digest digest;

    sha256_init(&checksums);
    for (uint32_t i = 0; i < archive->part_count; i++) {
        const struct backup_name part = backup_part_name(name.text, i);
        struct view bytes = {0};
        enum status status = backup_location_read(
            location, backup_directories_path(&download->catalog->directories, part.text, "").text,
            &download->buffers[i % 2], &bytes, &refusal);

        CLIENT_TRY(part_check(download, background_wait(&download->unpacking), &refusal));
        download->part = part;
        download->part_bytes = bytes;
        if (status == STATUS_OK && bytes.size < SHA256_SIZE) {
            status = STATUS_UNTRUSTED;
        }
        CLIENT_TRY(part_check(download, status, &refusal));
        background_start(&download->unpacking, part_unpack, download);
        sha256_update(&checksums, store_part_checksum(bytes));
        download->done_size += bytes.size;
        image_progress_tell(download->progress, download->done_size, download->total_size);
    }
    CLIENT_TRY(part_check(download, background_wait(&download->unpacking), &refusal));
    digest = sha256_final(&checksums);
    if (view_equal(digest_view(&digest), protobuf_view(archive->digest))) {
        return EXIT_DONE;
    }
    /* Whoever has changed a part has also corrected its checksum. */
    meter_end(&download->meter);
    return backup_location_report_file(
        location,
        phrase_of("%s.*",
                  backup_directories_path(&download->catalog->directories, name.text, "").text)
            .text,
        STATUS_UNTRUSTED, &refusal);
}

static const Tccp__VmBackupDisk *disk_in(const Tccp__VmBackupManifest *manifest, struct view id)
{
    for (size_t i = 0; i < manifest->n_disks; i++) {
        if (view_equal(protobuf_view(manifest->disks[i]->id), id)) {
            return manifest->disks[i];
        }
    }
    return NULL;
}

/* A disk that was attached later has its own first backup in the middle of the chain. */
size_t backup_chain_follow(const struct backup_chain *chain, struct view id,
                           const Tccp__VmBackupDisk *ret_disks[BACKUP_FULL_EVERY_MAX])
{
    for (size_t i = 0; i < chain->count && (ret_disks[i] = disk_in(chain->manifests[i], id)); i++) {
        if (ret_disks[i]->is_full) {
            return i + 1;
        }
    }
    return 0;
}

static enum exit_code disk_unpack(const struct backup_chain *chain, const struct digest *id,
                                  struct disk_download *download)
{
    const struct client_context *client = chain->catalog->client;
    const Tccp__VmBackupDisk *disks[ARRAY_SIZE(chain->manifests)];
    size_t count = backup_chain_follow(chain, digest_view(id), disks);

    if (count == 0) {
        return client_fail_status(client, "follow the backup's chain", STATUS_MALFORMED);
    }
    for (size_t i = 0; i < count; i++) {
        download->total_size += disks[i]->archive->stored_size;
    }
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        if (image_work_scratch(download->work, &download->disk.fds[i]) != STATUS_OK) {
            return client_fail_errno(client, "write", download->work->folder);
        }
    }
    for (size_t i = 0; i < ARRAY_SIZE(download->buffers); i++) {
        CLIENT_TRY(client_check(client, "read the backup",
                                bytes_new(STORE_PART_SIZE_MAX, &download->buffers[i])));
    }
    download->progress = meter_begin(client, &download->meter);
    while (count-- > 0) {
        CLIENT_TRY(
            archive_unpack(download, id, chain->manifests[count]->time_s, disks[count]->archive));
    }
    meter_end(&download->meter);
    bytes_free(&download->buffers[0]);
    bytes_free(&download->buffers[1]);
    return EXIT_DONE;
}

static enum exit_code source_open(const struct backup_catalog *catalog,
                                  const Tccp__VmBackupDisk *disk, struct backup_sources *sources)
{
    struct disk_keys keys = {.vm = catalog->maker->id,
                             .key_box = protobuf_view(disk->key_box),
                             .origin = protobuf_view(disk->origin)};
    enum status status;

    (void)message_digest(disk->id, &keys.disk);
    (void)snprintf(keys.name, sizeof keys.name, "%s", disk->name);
    sources->store.client = catalog->client;
    status = *disk->name ? backup_sources_add_data(sources, catalog->maker, &keys)
                         : backup_sources_add_boot(sources, catalog->maker);
    sources->at[0].disk.name = disk->name;
    return client_check(catalog->client, "open the key of a disk", status);
}

static enum exit_code disk_restore(const struct backup_chain *chain, const Tccp__VmBackupDisk *disk,
                                   bool only_verifies, struct image_work *work,
                                   struct disk_state *ret_state)
{
    OWN(backup_sources) struct backup_sources sources = {.count = 0};
    OWN(disk_download)
    struct disk_download download = {.catalog = chain->catalog,
                                     .work = work,
                                     .disk = {.fds = {[0 ... STORE_FILE_COUNT - 1] = -1},
                                              .size = disk->size,
                                              .only_verifies = only_verifies}};
    const struct phrase title =
        phrase_of("the %s%s", *disk->name ? "disk " : "boot disk", disk->name);
    struct backup_source *source = &sources.at[0];

    CLIENT_TRY(source_open(chain->catalog, disk, &sources));
    client_note(chain->catalog->client, "downloading %s ...", title.text);
    if (source->origin.blob.size > 0) {
        (void)!image_work_scratch(work, &source->base_fd);
        CLIENT_TRY(
            blob_download(chain->catalog, work, &source->origin.blob, source->base_fd, NULL));
    }
    CLIENT_TRY(disk_unpack(chain, &source->id, &download));
    (void)disk_state_of_message(disk->state, &download.disk.state);
    CLIENT_TRY(
        backup_seal_unpacked(chain->catalog->client, title.text, source, &download.disk, work));
    *ret_state = download.disk.state;
    return EXIT_DONE;
}

/* --- the whole --- */

static enum exit_code work_begin(const struct backup_chain *chain, const char *what,
                                 const char *out, struct image_work *work)
{
    work->manifest = chain->catalog->maker->request.manifest;
    work->manifest.second_disk_count = 0;
    vm_spec_to_image(&chain->spec, &work->manifest);
    CLIENT_TRY(image_work_begin(chain->catalog->client, what, out, work));
    image_key_protect(&work->key, image_protection_of_spec(&chain->spec));
    client_note(chain->catalog->client, "reading the backup %s of %s ...",
                backup_name_of(chain->manifests[0]->time_s).text, chain->spec.settings.name);
    return boot_files_keep(chain->catalog, work);
}

enum exit_code backup_chain_verify(const struct backup_chain *chain, const char *scratch,
                                   struct disk_state ret_states[DISK_SLOT_COUNT])
{
    OWN(image_work) struct image_work work = {.key_file = NULL};

    CLIENT_TRY(work_begin(chain, "verify the backup", scratch, &work));
    for (size_t i = 0; i < chain->manifests[0]->n_disks; i++) {
        CLIENT_TRY(disk_restore(chain, chain->manifests[0]->disks[i], true, &work, &ret_states[i]));
    }
    return EXIT_DONE;
}

enum exit_code backup_chain_restore(const struct backup_chain *chain,
                                    const struct restore_request *request,
                                    struct backup_result *ret_result)
{
    const struct backup_catalog *catalog = chain->catalog;
    const Tccp__VmBackupManifest *manifest = chain->manifests[0];
    OWN(image_work) struct image_work work = {.key_file = request->key_file};

    for (size_t i = 0; i < request->left_out_count; i++) {
        if (!vm_spec_find_disk(&chain->spec, request->left_out[i])) {
            return client_fail(catalog->client, EXIT_NOT_FOUND, "",
                               "the backup has no data disk %s", request->left_out[i]);
        }
    }
    CLIENT_TRY(work_begin(chain, "restore the backup", request->out, &work));
    for (size_t i = 0; i < manifest->n_disks; i++) {
        bool is_left_out = false;

        for (size_t k = 0; k < request->left_out_count; k++) {
            is_left_out |= strcmp(request->left_out[k], manifest->disks[i]->name) == 0;
        }
        CLIENT_TRY(is_left_out ? EXIT_DONE
                               : disk_restore(chain, manifest->disks[i], false, &work,
                                              &(struct disk_state){0}));
    }
    CLIENT_TRY(
        image_work_sign(catalog->client, &work, catalog->query->identity, &request->perimeter_id));
    work.description.time_s = backup_manifest_taken_at_s(manifest);
    CLIENT_TRY(backup_finish(catalog->client, catalog->maker, &chain->spec, &work, ret_result));
    ret_result->taken_at_s = backup_manifest_taken_at_s(manifest);
    return EXIT_DONE;
}

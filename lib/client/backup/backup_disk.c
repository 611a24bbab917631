#include "lib/client/backup/backup_disk.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/client/base/background.h"
#include "lib/client/base/files.h"
#include "lib/client/base/meter.h"
#include "lib/client/image/backup_info.h"
#include "lib/client/launch/network_key.h"
#include "lib/client/vm/vm_tpm.h"
#include "lib/crypto/entropy.h"
#include "lib/disk/store_archive.h"
#include "lib/disk/store_image.h"
#include "lib/image/qcow2_flatten.h"
#include "lib/protocol/disk/disk_layer_key.h"
#include "lib/protocol/disk/disk_layout.h"
#include "lib/protocol/vm/vm_keys.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

/* Zeroes beyond the file's end. STATUS_CLOSED: interrupted. */
static enum status sparse_read(const struct client_context *client, int fd, uint64_t offset,
                               uint8_t *data, size_t size)
{
    if (client_is_cancelled(client)) {
        return STATUS_CLOSED;
    }
    while (size > 0) {
        const ssize_t count = pread(fd, data, size, (off_t)offset);

        if (count < 0) {
            return STATUS_IO;
        }
        if (count == 0) {
            break;
        }
        data += count;
        offset += (uint64_t)count;
        size -= (size_t)count;
    }
    memset(data, 0, size);
    return STATUS_OK;
}

enum { TARGET_RUN_SIZE_MAX = 4 << 20 }; /* bytes */

/* Adjacent writes to the target. */
struct target_run {
    struct bytes buffer;
    uint64_t offset;
    size_t size;
};

struct disk_sealing {
    const struct backup_source *source;
    const struct export_copy *copy;     /* NULL in a rescue */
    const struct rescued_disk *rescued; /* NULL in an export, and if there are no files */
    uint64_t size;                      /* bytes, as the guest sees it */
    bool is_unpacked, only_verifies;    /* as in struct unpacked_disk */
    int store_fds[STORE_FILE_COUNT], target_fd;
    bool is_rbd_image;                   /* The first descriptor then holds all files. */
    int write_error;                     /* an errno; 0: none */
    struct target_run gathered, written; /* The second is written while the first is filled. */
    struct background writing;
    struct store *store;
    struct qcow2_reader *top, *base;
    struct refusal refusal;
};

static void disk_sealing_free(struct disk_sealing *sealing)
{
    bytes_free(&sealing->gathered.buffer);
    bytes_free(&sealing->written.buffer);
    qcow2_reader_free(sealing->top);
    qcow2_reader_free(sealing->base);
    store_free(sealing->store);
    fd_close_all(sealing->store_fds, STORE_FILE_COUNT);
    fd_close(&sealing->target_fd);
}
DEFINE_OWN_VALUE(disk_sealing, disk_sealing_free)

static enum status rbd_image_read(const struct disk_sealing *sealing, enum store_file file,
                                  uint64_t offset, uint8_t *data, size_t size)
{
    for (size_t done = 0, part; done < size; done += part) {
        const struct store_image_run run = store_image_run_at(file, offset + done);

        part = min_u64(run.size, size - done);
        TRY(part == 0 ? STATUS_MALFORMED
                      : sparse_read(sealing->source->store->client, sealing->store_fds[0],
                                    run.offset, data + done, part));
    }
    return STATUS_OK;
}

static enum status copy_read(void *argument, enum store_file file, uint64_t offset, void *ret_data,
                             size_t size)
{
    const struct disk_sealing *sealing = argument;

    if (sealing->is_rbd_image) {
        return rbd_image_read(sealing, file, offset, ret_data, size);
    }
    return sparse_read(sealing->source->store->client, sealing->store_fds[file], offset, ret_data,
                       size);
}

/* A store that has not begun writes nothing, and syncs what another may have written. */
static enum status copy_sync(void *argument, enum store_file file)
{
    (void)argument, (void)file;
    return STATUS_OK;
}

static enum status top_read(void *argument, uint64_t offset, uint8_t ret_data[QCOW2_CLUSTER_SIZE])
{
    struct disk_sealing *sealing = argument;
    const enum status status =
        store_read(sealing->store, DISK_IMAGE_OFFSET + offset, ret_data, QCOW2_CLUSTER_SIZE);

    return status == STATUS_UNTRUSTED || status == STATUS_MALFORMED
               ? refuse(&sealing->refusal, REFUSAL_DISK_CHANGED, "a block is not as it was written")
               : status;
}

static enum status base_read(void *argument, uint64_t offset, uint8_t ret_data[QCOW2_CLUSTER_SIZE])
{
    const struct disk_sealing *sealing = argument;

    return sparse_read(sealing->source->store->client, sealing->source->base_fd, offset, ret_data,
                       QCOW2_CLUSTER_SIZE);
}

static enum status sealing_write(struct disk_sealing *sealing, int fd, uint64_t offset,
                                 struct view data)
{
    while (data.size > 0) {
        const ssize_t count = pwrite(fd, data.data, data.size, (off_t)offset);

        if (count <= 0) {
            sealing->write_error = count < 0 ? errno : EIO;
            return STATUS_IO;
        }
        data = (struct view){data.data + count, data.size - (size_t)count};
        offset += (uint64_t)count;
    }
    return STATUS_OK;
}

static enum status run_write(void *argument)
{
    struct disk_sealing *sealing = argument;
    const struct target_run *run = &sealing->written;

    TRY(sealing_write(sealing, sealing->target_fd, run->offset,
                      (struct view){run->buffer.data, run->size}));
    /* The drive begins now, so that the final sync has little left to wait for. */
    (void)sync_file_range(sealing->target_fd, (off_t)run->offset, (off_t)run->size,
                          SYNC_FILE_RANGE_WRITE);
    return STATUS_OK;
}

static enum status run_submit(struct disk_sealing *sealing)
{
    const struct target_run next = {.buffer = sealing->written.buffer};

    TRY(background_wait(&sealing->writing));
    sealing->written = sealing->gathered;
    sealing->gathered = next;
    background_start(&sealing->writing, run_write, sealing);
    return STATUS_OK;
}

static enum status target_write(void *argument, uint64_t offset, struct view data)
{
    struct disk_sealing *sealing = argument;
    struct target_run *run = &sealing->gathered;

    if (sealing->only_verifies) {
        return STATUS_OK;
    }
    if (run->size > 0 &&
        (offset != run->offset + run->size || run->size + data.size > TARGET_RUN_SIZE_MAX)) {
        TRY(run_submit(sealing));
    }
    if (!run->buffer.data) {
        TRY(bytes_new(TARGET_RUN_SIZE_MAX, &run->buffer));
    }
    ASSERT(data.size <= TARGET_RUN_SIZE_MAX);
    run->offset = offset - run->size;
    memcpy(run->buffer.data + run->size, data.data, data.size);
    run->size += data.size;
    return STATUS_OK;
}

/* Ends the writing in any case, and returns the first failure. */
static enum status target_finish(struct disk_sealing *sealing, enum status status)
{
    const enum status submitted =
        status == STATUS_OK && sealing->gathered.size > 0 ? run_submit(sealing) : status;
    const enum status written = background_wait(&sealing->writing);

    return submitted == STATUS_OK ? written : submitted;
}

static enum status copy_write(void *argument, enum store_file file, uint64_t offset,
                              struct view data)
{
    struct disk_sealing *sealing = argument;

    return sealing_write(sealing, sealing->store_fds[file], offset, data);
}

static enum status archive_take(void *argument, struct view data)
{
    return store_archive_parse(argument, data);
}

/* Into files without names, which are verified afterwards like those of an export directory. */
static enum exit_code copy_download(const struct client_context *client,
                                    const struct export_copy *copy, const struct image_work *work,
                                    struct disk_sealing *sealing)
{
    static const char what[] = "download the exported files";
    const struct backup_source *source = sealing->source;
    struct store_unpacker unpacker = {.write = copy_write, .argument = sealing};
    struct refusal refusal;
    enum status status;

    if (!source->store->objects) {
        return client_fail(
            client, EXIT_FAILED,
            "ask the operator to configure the same image store on all members",
            "cannot %s: the leader has changed, and the last one named no image store", what);
    }
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        if (image_work_scratch(work, &sealing->store_fds[i]) != STATUS_OK) {
            return client_fail_errno(client, "write", work->out);
        }
    }
    client_note(client, "downloading %s ...", listed_disk_title(&source->disk).text);
    status = store_client_get(
        source->store, NULL, image_store_export_path(&source->id, copy->number).text,
        &(struct object_sink){copy->stored_size, archive_take, &unpacker}, &refusal);
    if (sealing->write_error != 0) {
        errno = sealing->write_error;
        return client_fail_errno(client, "write", work->out);
    }
    if (status == STATUS_MALFORMED || status == STATUS_TOO_LARGE ||
        (status == STATUS_OK && !store_archive_is_whole(&unpacker))) {
        refusal = refusal_make(REFUSAL_DISK_CHANGED, "the image store has changed the files");
        return client_refuse_with(client, what, &refusal, "try again, then ask the operator");
    }
    return store_client_report(source->store, what, status, &refusal);
}

static enum exit_code copy_open(const struct client_context *client, const struct export_copy *copy,
                                struct disk_sealing *sealing)
{
    const char *folder = copy->from ?: copy->folder;
    char name[HEX_SIZE(SHA256_SIZE) + 64], path[IMAGE_PATH_SIZE];

    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        (void)snprintf(name, sizeof name, "%s" DISK_EXPORT_SUFFIX "/%" PRIu64 ".%s",
                       hex_digest(&sealing->source->id).text, copy->number,
                       store_file_name((enum store_file)i));
        CLIENT_TRY(path_in(client, folder, name, path));
        sealing->store_fds[i] = file_open_regular(path);
        if (sealing->store_fds[i] < 0) {
            return client_fail(
                client, errno == EACCES ? EXIT_DENIED : EXIT_NOT_FOUND,
                "mount the nodes' export directory on this machine, and pass --from if "
                "its path differs here; ask the operator how",
                "cannot open the files that the node exported to %s: %s: %s", copy->folder, path,
                strerror(errno));
        }
    }
    return EXIT_DONE;
}

/* No state is remembered, so a first opening finds it. Damage to the log looks like the log's end,
 * and shows only in comparison with the last write that the node recorded. */
static enum status state_find(struct disk_sealing *sealing, struct store_config *config)
{
    const struct disk_keys *keys = &sealing->rescued->keys;
    OWN(store) struct store *empty = NULL;
    struct disk_state found;
    const enum status status = store_open(config, &empty, &found, &sealing->refusal);

    if (status != STATUS_OK && !found.closed) {
        return status;
    }
    if (found.sequence == 0) {
        return refuse(&sealing->refusal, REFUSAL_DISK_CHANGED, "its files hold no valid write");
    }
    if (found.writer <= keys->writer && found.sequence < keys->sequence &&
        !sealing->rescued->request->accepts_older) {
        return refuse(&sealing->refusal, REFUSAL_DISK_OLDER,
                      "its files are damaged or old: they end at write %" PRIu64 " of %" PRIu64,
                      found.sequence, keys->sequence);
    }
    config->remembered = found;
    return STATUS_OK;
}

/* As a start takes it: after a crash the files are ahead of the remembered state. A disk that never
 * ran has no qcow2 yet. */
static enum status top_open(struct disk_sealing *sealing)
{
    OWN(secret) struct secret layer_key = {0};
    const struct qcow2_source source = {top_read, sealing, STORE_SIZE_MAX - DISK_IMAGE_OFFSET};
    struct store_config config = {
        .files = {.read = copy_read, .sync = copy_sync, .argument = sealing}};
    struct disk_state found;

    TRY(disk_layer_key(secret_view(&sealing->source->key), &layer_key));
    config.key = secret_view(&layer_key);
    if (sealing->copy) {
        config.remembered = sealing->copy->state;
    } else if (sealing->rescued) {
        TRY(state_find(sealing, &config));
    } else {
        return STATUS_OK;
    }
    TRY(store_open(&config, &sealing->store, &found, &sealing->refusal));
    return store_state(sealing->store).sequence == 0
               ? STATUS_OK
               : qcow2_reader_open(&source, (struct view){0}, &sealing->top, &sealing->refusal);
}

static enum status base_open(struct disk_sealing *sealing)
{
    const struct disk_origin *origin = &sealing->source->origin;
    const struct qcow2_source source = {base_read, sealing, origin->blob.size};

    return origin->blob.size == 0 ? STATUS_OK
                                  : qcow2_reader_open(&source, secret_view(&origin->passphrase),
                                                      &sealing->base, &sealing->refusal);
}

/* The disk may have been told to grow and not have grown yet, or have grown while it was copied. */
static enum status size_find(struct disk_sealing *sealing)
{
    const struct export_copy *copy = sealing->copy;
    const uint64_t base_size = sealing->base ? qcow2_reader_disk_size(sealing->base) : 0;
    const uint64_t top_size = sealing->top ? qcow2_reader_disk_size(sealing->top) : 0;
    const uint64_t size = max_u64(top_size, copy ? copy->size : base_size);

    if (!disk_size_is_good(size) || (copy && size > copy->size_max) || size < base_size) {
        return refuse(&sealing->refusal, REFUSAL_MALFORMED,
                      "%" PRIu64 " bytes are not the size of the VM's disk", size);
    }
    sealing->size = size;
    return STATUS_OK;
}

static enum status flatten(const struct image_work *work, const struct image_progress *progress,
                           struct disk_sealing *sealing)
{
    const char *name = sealing->source->disk.name;
    OWN(secret) struct secret passphrase = {0}, entropy = {0};
    struct qcow2_flattening job = {.form = sealing->only_verifies ? FLAT_PLAIN_RAW : FLAT_SEALED,
                                   .write = target_write,
                                   .argument = sealing,
                                   .progress = progress};

    TRY(top_open(sealing));
    TRY(base_open(sealing));
    TRY(size_find(sealing));
    TRY(*name ? vm_image_disk_key(secret_view(&work->key), name, &passphrase)
              : vm_image_key(secret_view(&work->key), &passphrase));
    TRY(secret_new(sizeof *job.entropy, &entropy));
    entropy_fill(entropy.data, entropy.size);
    job.top = sealing->top;
    job.base = sealing->base;
    job.disk_size = sealing->size;
    job.passphrase = secret_view(&passphrase);
    job.entropy = (const struct luks1_entropy *)entropy.data;
    return target_finish(sealing, qcow2_flatten(&job, &sealing->refusal));
}

static enum exit_code report_failure(const struct client_context *client,
                                     const struct image_work *work, enum status status,
                                     const struct disk_sealing *sealing)
{
    const char *name = sealing->source->disk.name;
    char what[sizeof "read the VM's disk " + SECOND_DISK_NAME_LENGTH_MAX];

    (void)snprintf(what, sizeof what, "read the VM's disk%s%s", *name ? " " : "", name);
    if (client_is_cancelled(client)) {
        return image_fail_cancelled(client);
    }
    if (sealing->write_error != 0) {
        errno = sealing->write_error;
        return client_fail_errno(client, "write", work->out);
    }
    if (status != STATUS_REFUSED) {
        return client_fail_status(client, what, status);
    }
    if (sealing->is_unpacked) {
        return client_refuse_with(client, what, &sealing->refusal,
                                  "the node has uploaded damaged files: name an earlier backup; "
                                  "`tccpctl vm backup create "
                                  "NAME --full` makes one that needs no other");
    }
    if (sealing->rescued) {
        return client_refuse_with(
            client, what, &sealing->refusal,
            sealing->refusal.code == REFUSAL_DISK_OLDER
                ? "ask the operator for another copy, or pass --accept-older to do without the "
                  "later writes"
                : "ask the operator for another copy, taken while the VM is not running");
    }
    return client_refuse_with(client, what, &sealing->refusal,
                              exit_code_of(sealing->refusal.code) == EXIT_UNTRUSTED
                                  ? "this concerns the exported files or the snapshot's files: "
                                    "try again, then ask the operator"
                                  : "");
}

/* Where the manifest is to name its file. */
static struct image_blob *manifest_add(struct image_manifest *manifest,
                                       const struct disk_sealing *sealing)
{
    const char *name = sealing->source->disk.name;
    struct image_disk *disk;

    if (!*name) {
        return &manifest->disk;
    }
    disk = &manifest->second_disks[manifest->second_disk_count++];
    *disk = (struct image_disk){.size = sealing->size};
    (void)snprintf(disk->name, sizeof disk->name, "%s", name);
    return &disk->blob;
}

static struct disk_sealing sealing_of(const struct backup_source *source)
{
    return (struct disk_sealing){
        .source = source, .store_fds = {[0 ... STORE_FILE_COUNT - 1] = -1}, .target_fd = -1};
}

/* A state that is damaged counts too, and does not keep the disk from being saved. */
static bool holds_vtpm(const struct disk_sealing *sealing)
{
    uint8_t block[STORE_BLOCK_SIZE];

    return sealing->store &&
           (store_read(sealing->store, DISK_TPM_OFFSET, block, sizeof block) != STATUS_OK ||
            !view_is_zero(VIEW_OF_ARRAY(block)));
}

static enum exit_code seal(const struct client_context *client, const char *title,
                           struct disk_sealing *sealing, struct image_work *work)
{
    struct meter meter;
    enum status status;

    if (!sealing->only_verifies &&
        (sealing->target_fd =
             open(work->disk_path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)) < 0) {
        return client_fail_errno(client, "write", work->out);
    }
    client_note(client, "verifying %s%s ...", title,
                sealing->only_verifies ? "" : ", and encrypting it under a fresh key");
    status = flatten(work, meter_begin(client, &meter), sealing);
    meter_end(&meter);
    work->had_vtpm |= status == STATUS_OK && holds_vtpm(sealing);
    if (status != STATUS_OK) {
        return report_failure(client, work, status, sealing);
    }
    return sealing->only_verifies
               ? EXIT_DONE
               : image_work_take_disk(client, work, manifest_add(&work->manifest, sealing));
}

enum exit_code backup_seal_disk(const struct client_context *client,
                                const struct backup_source *source, const struct export_copy *copy,
                                struct image_work *work)
{
    OWN(disk_sealing) struct disk_sealing sealing = sealing_of(source);

    sealing.copy = copy;
    CLIENT_TRY(copy->stored_size > 0 ? copy_download(client, copy, work, &sealing)
                                     : copy_open(client, copy, &sealing));
    return seal(client, listed_disk_title(&source->disk).text, &sealing, work);
}

enum exit_code backup_seal_rescued(const struct client_context *client,
                                   const struct backup_source *source,
                                   const struct rescued_disk *disk, struct image_work *work)
{
    OWN(disk_sealing) struct disk_sealing sealing = sealing_of(source);
    char name[sizeof "0.leaves"], path[IMAGE_PATH_SIZE];
    struct phrase title;

    work->description.flags |= BACKUP_IS_RESCUE | (disk ? 0 : BACKUP_LACKS_BOOT_DISK);
    work->description.time_s = now_s();
    if (!disk) {
        return seal(client, "the image's disk, in place of a boot disk", &sealing, work);
    }
    sealing.rescued = disk;
    /* The output of `rbd export` (docs/operate/ceph.md). */
    CLIENT_TRY(path_in(client, disk->directory, "image", path));
    sealing.store_fds[0] = file_open_regular(path);
    sealing.is_rbd_image = sealing.store_fds[0] >= 0;
    for (unsigned i = 0; !sealing.is_rbd_image && i < STORE_FILE_COUNT; i++) {
        (void)snprintf(name, sizeof name, "0.%s", store_file_name((enum store_file)i));
        CLIENT_TRY(path_in(client, disk->directory, name, path));
        sealing.store_fds[i] = file_open_regular(path);
        if (sealing.store_fds[i] < 0) {
            return client_fail_errno(client, "open", path);
        }
    }
    (void)snprintf(title.text, sizeof title.text, "the %s%s of %s",
                   disk->keys.name[0] ? "disk " : "boot disk", disk->keys.name, disk->vm.name);
    return seal(client, title.text, &sealing, work);
}

enum exit_code backup_seal_unpacked(const struct client_context *client, const char *title,
                                    const struct backup_source *source, struct unpacked_disk *disk,
                                    struct image_work *work)
{
    const struct export_copy copy = {
        .size = disk->size, .size_max = disk->size, .state = disk->state};
    OWN(disk_sealing) struct disk_sealing sealing = sealing_of(source);

    sealing.copy = &copy;
    sealing.is_unpacked = true;
    sealing.only_verifies = disk->only_verifies;
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        sealing.store_fds[i] = fd_take(&disk->fds[i]);
    }
    CLIENT_TRY(seal(client, title, &sealing, work));
    disk->state = store_state(sealing.store);
    disk->state.closed = disk->state.writer != 0;
    return EXIT_DONE;
}

static enum exit_code description_store(const struct client_context *client,
                                        const struct owned_vm *vm, const struct vm_spec *spec,
                                        struct view settings, const struct image_work *work)
{
    const struct scope of_launch = {vm->scope.perimeter_id, vm->epoch ?: vm->scope.epoch};
    struct backup_description description = work->description;
    OWN(bytes) struct bytes owners = {0};
    uint8_t nonce[AEAD_NONCE_SIZE];

    if (vm->request.guest->owner_count > 1 || vm->owners.bytes.size > 0) {
        entropy_fill(nonce, sizeof nonce);
        CLIENT_TRY(client_check(client, "record the VM's owners",
                                backup_owners_seal(&vm->request, vm->owners.bytes, &of_launch,
                                                   secret_view(&work->key), &work->image, nonce,
                                                   &owners)));
    }
    description.image = work->image;
    description.settings = sha256(settings);
    description.vm = vm->id;
    description.flags |= spec->machine.options & MACHINE_VTPM ? BACKUP_LACKS_VTPM : 0;
    description.signer = private_key_spki(work->signer);
    description.owners = bytes_view(&owners);
    (void)snprintf(description.name, sizeof description.name, "%s", vm->name);
    for (unsigned i = 0; i < spec->disk_count; i++) {
        if (!image_manifest_disk(&work->manifest, spec->disks[i].name)) {
            memcpy(description.left_out[description.left_out_count++], spec->disks[i].name,
                   sizeof spec->disks[i].name);
        }
    }
    return backup_info_store(client, work, &description);
}

enum exit_code backup_finish(const struct client_context *client, const struct owned_vm *vm,
                             const struct vm_spec *spec, struct image_work *work,
                             struct backup_result *ret_result)
{
    struct vm_spec kept = *spec;
    OWN(bytes) struct bytes box = {0};
    uint8_t nonce[AEAD_NONCE_SIZE];

    *ret_result = (struct backup_result){.vm = vm->id,
                                         .image = work->image,
                                         .manifest = work->manifest,
                                         .lacks_vtpm_state = spec->machine.options & MACHINE_VTPM};
    memcpy(ret_result->directory, work->out, sizeof work->out);
    memcpy(ret_result->key_path, work->key_path, sizeof work->key_path);
    (void)snprintf(ret_result->name, sizeof ret_result->name, "%s", vm->name);
    if (ret_result->lacks_vtpm_state) {
        vm_tpm_warn(client, VTPM_NOT_IN_BACKUP);
    }
    if (*spec->settings.policy.private_network && network_key_is_withheld(client, vm)) {
        client_alert(client, "setting-not-carried",
                     "you are not known to have launched %s, so only --private %s lets a VM with "
                     "these disks join your network of that name",
                     vm->name, spec->settings.policy.private_network);
        kept.settings.policy.private_network[0] = '\0';
    }
    entropy_fill(nonce, sizeof nonce);
    CLIENT_TRY(
        client_check(client, "seal the VM's settings",
                     backup_spec_seal(&kept, secret_view(&work->key), &work->image, nonce, &box)));
    CLIENT_TRY(image_work_store(client, work, IMAGE_SETTINGS_FILE, bytes_view(&box)));
    CLIENT_TRY(backup_extras_store(client, work, spec));
    CLIENT_TRY(description_store(client, vm, spec, bytes_view(&box), work));
    return image_work_end(client, work);
}

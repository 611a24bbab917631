#include "nodeagent/image/backup_upload.h"

#include "lib/base/descriptor.h"
#include "lib/base/message.h"
#include "lib/image/image_copy.h"
#include "lib/protocol/disk/disk_message.h"
#include "nodeagent/image/backup_download.h"
#include "nodeagent/image/disk_packer.h"
#include "nodeagent/storage/backup_opening.h"

#include <inttypes.h>

enum { OWN_INPUT_COUNT = FETCH_BACKUP_CA_FD + 1 - FETCH_INPUT_FD }; /* the store and its CA */
/* Bytes of one backup. WebDAV lists a directory in one answer, which has room for so many parts. */
#define WEBDAV_LISTED_SIZE_MAX (UINT64_C(256) << 30)

/* --- one run of tccp-fetch --- */

struct backup_call {
    struct backup_upload *upload;
    int output, inputs[OWN_INPUT_COUNT + DISK_BACKUP_FD_COUNT];
    size_t file_count;     /* of the inputs after its own */
    uint64_t earlier_size; /* bytes that the step had uploaded before */
    struct fetch_backup result;
    int exit_status;
    bool downloads; /* Its output is then a file instead of the result. */
};

static struct backup_call backup_call_new(struct backup_upload *upload)
{
    return (struct backup_call){.upload = upload,
                                .output = -1,
                                .inputs = {[0 ... OWN_INPUT_COUNT + DISK_BACKUP_FD_COUNT - 1] = -1},
                                .earlier_size = atomic_load(&upload->uploaded_size)};
}

static void backup_call_free(struct backup_call *call)
{
    fd_close(&call->output);
    fd_close_all(call->inputs, ARRAY_SIZE(call->inputs));
}
DEFINE_OWN_VALUE(backup_call, backup_call_free)

static bool call_lasts(void *argument)
{
    struct backup_call *call = argument;

    if (!call->downloads && pread(call->output, &call->result, sizeof call->result, 0) > 0) {
        atomic_store(&call->upload->uploaded_size, call->earlier_size + call->result.progress.done);
    }
    return call->upload->lasts(call->upload->argument);
}

/* `name` is relative to the VM's directory, and empty for that itself. */
static enum status call_run(struct backup_call *call, const char *mode, const char *name,
                            struct refusal *ret_refusal)
{
    struct backup_upload *upload = call->upload;
    const struct image_interest interest = {call_lasts, call, &upload->watch};
    OWN(image_store) struct image_store store = {.url = ""};
    struct download_settings settings = *upload->settings;
    char path[2 * sizeof(struct object_path)];
    struct fetcher_call fetcher = {.name = path,
                                   .mode = mode,
                                   .input_fds = call->inputs,
                                   .input_count = OWN_INPUT_COUNT + call->file_count,
                                   .interest = &interest,
                                   .ret_exit_status = &call->exit_status};
    enum status status;

    (void)snprintf(path, sizeof path, "%s%s%s", upload->order->directory, *name ? "/" : "", name);
    (void)image_store_of_message(upload->order->store, &store);
    fetcher.output_fd = call->output = memfd_create("progress", MFD_CLOEXEC);
    call->inputs[0] = image_source_store_input(&store);
    call->inputs[1] = fd_of_view("ca", protobuf_view(upload->order->store->ca));
    if (call->output < 0 || call->inputs[0] < 0 || call->inputs[1] < 0) {
        return STATUS_IO;
    }
    /* The operator chooses `image-ca`, and could pose as an owner's bucket with it. */
    if (!upload->order->is_image_store) {
        settings.ca_path = NULL;
    }
    status = image_source_call(&settings, &fetcher, ret_refusal);
    upload->is_outage = call->exit_status == FETCH_UNAVAILABLE;
    transfer_watch_set_reason(&upload->watch, "");
    return call_lasts(call) ? status : STATUS_CLOSED;
}

enum status backup_upload_get(struct backup_upload *upload, const char *name, size_t size_max,
                              int *ret_fd, struct refusal *ret_refusal)
{
    OWN(backup_call) struct backup_call call = backup_call_new(upload);
    enum status status;
    char mode[40];

    call.downloads = true;
    (void)snprintf(mode, sizeof mode, "--get=%zu", size_max);
    status = call_run(&call, mode, name, ret_refusal);
    if (status == STATUS_REFUSED && call.exit_status == FETCH_OTHER_SIZE) {
        return refuse(ret_refusal, REFUSAL_BACKUP_PART, "the destination lacks %s", name);
    }
    TRY(status);
    *ret_fd = fd_take(&call.output);
    return STATUS_OK;
}

/* It takes the descriptor over. */
static enum status file_put(struct backup_upload *upload, int fd, const char *name,
                            struct refusal *ret_refusal)
{
    OWN(backup_call) struct backup_call call = backup_call_new(upload);

    call.inputs[OWN_INPUT_COUNT + call.file_count++] = fd;
    return fd < 0 ? STATUS_IO : call_run(&call, "--put", name, ret_refusal);
}

/* Finds the first entry that the destination lacks. The index is `count` if there is none. */
static enum status missing_find(struct backup_upload *upload, const struct fetch_expected *entries,
                                size_t count, size_t *ret_index, struct refusal *ret_refusal)
{
    OWN(backup_call) struct backup_call call = backup_call_new(upload);
    const struct view list = {(const uint8_t *)entries, count * sizeof *entries};
    enum status status;

    *ret_index = count;
    if (count == 0) {
        return STATUS_OK;
    }
    call.inputs[OWN_INPUT_COUNT + call.file_count++] = fd_of_view("expected", list);
    status =
        call.inputs[OWN_INPUT_COUNT] < 0 ? STATUS_IO : call_run(&call, "--check", "", ret_refusal);
    if (status == STATUS_REFUSED && call.exit_status == FETCH_OTHER_SIZE &&
        call.result.found_count < count) {
        *ret_index = call.result.found_count;
        return STATUS_OK;
    }
    return status;
}

static struct backup_name manifest_name(uint64_t time_s)
{
    struct backup_name name;

    (void)snprintf(name.text, sizeof name.text, "%.24s/" BACKUP_MANIFEST_FILE,
                   backup_name_of(time_s).text);
    return name;
}

/* --- disks --- */

struct parts_call {
    struct backup_upload *upload;
    const char *archive;
};

static bool parts_call_lasts(void *argument)
{
    const struct backup_upload *upload = ((const struct parts_call *)argument)->upload;

    return upload->lasts(upload->argument);
}

static enum status parts_upload(void *argument, int parts_fd, int memory_fd,
                                struct refusal *ret_refusal)
{
    const struct parts_call *parts = argument;
    OWN(backup_call) struct backup_call call = backup_call_new(parts->upload);

    call.inputs[OWN_INPUT_COUNT + call.file_count++] = parts_fd;
    call.inputs[OWN_INPUT_COUNT + call.file_count++] = memory_fd;
    return call_run(&call, "--parts", parts->archive, ret_refusal);
}

static enum status disk_upload(struct backup_upload *upload, size_t index,
                               struct refusal *ret_refusal)
{
    const Tccp__VmBackupSource *source = upload->order->disks[index];
    struct packer_job packing = {.program = upload->settings->pack_program,
                                 .place.storage = upload->storage,
                                 .number = source->number,
                                 .order.since = source->since,
                                 .upload = parts_upload};
    struct parts_call parts = {upload, packing.order.archive.text};
    struct refusal refusal = {0};
    struct pack_result result;
    enum status status;

    if (!disk_state_of_message(source->state, &packing.order.state)) {
        return STATUS_MALFORMED;
    }
    (void)message_digest(source->id, &packing.place.disk);
    packing.interest = (struct image_interest){.lasts = parts_call_lasts, .argument = &parts};
    packing.order.archive = backup_archive_name(upload->order->time_s, &packing.place.disk);
    memcpy(packing.order.key, upload->keys.data + index * STORE_KEY_SIZE, STORE_KEY_SIZE);
    status = disk_packer_run(&packing, &result, &refusal);
    *ret_refusal = refusal;
    if (status == STATUS_REFUSED &&
        (refusal.code == REFUSAL_DISK_CHANGED || refusal.code == REFUSAL_DISK_OLDER ||
         refusal.code == REFUSAL_DISK_NEWER)) {
        return refuse(ret_refusal, refusal.code,
                      "the %s%.63s is damaged on its node: save what the guest can still read, and "
                      "restore a snapshot or an earlier backup (%.72s)",
                      *source->name ? "disk " : "boot disk", source->name, refusal.detail);
    }
    TRY(status);
    upload->archives[index] = (struct fetch_backup){.progress.done = result.stored_size,
                                                    .next_since = result.next_since,
                                                    .digest = result.digest,
                                                    .part_count = result.part_count};
    return STATUS_OK;
}

/* A coordinator below level 9 sends no keys. */
static enum status disk_upload_unread(struct backup_upload *upload, size_t index,
                                      struct refusal *ret_refusal)
{
    const Tccp__VmBackupSource *source = upload->order->disks[index];
    OWN(backup_call) struct backup_call call = backup_call_new(upload);
    struct disk_place place = {.storage = upload->storage};
    char mode[40];

    (void)message_digest(source->id, &place.disk);
    TRY(disk_open_for_backup(&place, source->number, call.inputs + OWN_INPUT_COUNT, ret_refusal));
    call.file_count = DISK_BACKUP_FD_COUNT;
    (void)snprintf(mode, sizeof mode, "--changes=%" PRIu64, source->since);
    TRY(call_run(&call, mode, backup_archive_name(upload->order->time_s, &place.disk).text,
                 ret_refusal));
    /* Such a backup could not be restored, and might spoil those that continue it. */
    if (call.result.sequence < source->sequence) {
        return refuse(ret_refusal, REFUSAL_DISK_OLDER,
                      "the files on the node end at write %" PRIu64 " of %" PRIu64,
                      call.result.sequence, source->sequence);
    }
    upload->archives[index] = call.result;
    return STATUS_OK;
}

/* --- the image --- */

/* The order has brought the login that a download from a private store asks for. */
static bool download_lasts(void *argument)
{
    struct backup_upload *upload = argument;
    OWN(image_store) struct image_store store = {.url = ""};

    (void)image_store_of_message(upload->order->image_store, &store);
    transfer_watch_answer(&upload->watch, &store);
    return upload->lasts(upload->argument);
}

/* The cache is no help here, because it finds a file only together with the image's key. */
static enum status blob_download(struct backup_upload *upload, const struct image_blob *blob,
                                 const char *location, int fd, struct refusal *ret_refusal)
{
    struct refusal refusal;
    struct digest digest;
    uint64_t size;
    const enum status status = image_source_read(
        upload->settings, location, blob, fd,
        &(struct image_interest){download_lasts, upload, &upload->watch}, &refusal);

    if (status == STATUS_REFUSED) {
        return refuse(ret_refusal, refusal.code, "the node cannot get the VM's image: %.180s",
                      refusal.detail);
    }
    TRY(status);
    TRY(image_digest_showing(fd, NULL, &digest, &size));
    return digest_equal(&digest, &blob->digest)
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_IMAGE_DIGEST,
                        "the file %s of the VM's image was changed",
                        hex_digest(&blob->digest).text);
}

static struct fetch_expected blob_expected(const Tccp__VmBackupBlob *blob)
{
    struct fetch_expected expected = {.size = blob->size};
    struct digest digest;

    (void)message_digest(blob->digest, &digest);
    (void)snprintf(expected.name, sizeof expected.name, BACKUP_IMAGE_DIRECTORY "/%s",
                   hex_digest(&digest).text);
    return expected;
}

static enum status blob_upload(struct backup_upload *upload, const Tccp__VmBackupBlob *message,
                               struct refusal *ret_refusal)
{
    struct image_blob blob = {.size = message->size};
    OWN(fd) int fd = -1;
    enum status status;

    (void)message_digest(message->digest, &blob.digest);
    fd = open(upload->settings->scratch_directory, O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
    status = fd < 0 ? refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE,
                             "the node has no place for a copy of the VM's image")
                    : blob_download(upload, &blob, message->location, fd, ret_refusal);
    if (status == STATUS_REFUSED && blob.size == 0) {
        return STATUS_OK;
    }
    TRY(status);
    return file_put(upload, fd_reopen(fd, O_RDONLY), blob_expected(message).name, ret_refusal);
}

Tccp__VmBackupBlob backup_upload_origin(const struct backup_upload *upload, size_t index)
{
    const struct disk_origin *origin = &upload->origins[index];
    Tccp__VmBackupBlob blob = TCCP__VM_BACKUP_BLOB__INIT;

    blob.digest = protobuf_data(digest_view(&origin->blob.digest));
    blob.size = origin->blob.size;
    blob.location = protobuf_string(origin->location);
    return blob;
}

/* --- steps --- */

static enum status base_refuse(struct backup_upload *upload, uint64_t time_s,
                               struct refusal *ret_refusal)
{
    upload->damaged_s = time_s;
    return refuse(ret_refusal, REFUSAL_NOT_FOUND,
                  "the destination has lost a file of the backup %s, so a full backup follows",
                  backup_name_of(time_s).text);
}

/* Looks for the bases and the blobs, and uploads the blobs that are missing. */
static enum status upload_prepare(struct backup_upload *upload, struct refusal *ret_refusal)
{
    const Tccp__VmBackupOrder *order = upload->order;
    Tccp__VmBackupBlob blobs[BACKUP_BLOB_COUNT_MAX + DISK_SLOT_COUNT];
    struct fetch_expected entries[2 + ARRAY_SIZE(blobs)] = {0};
    size_t count = 0, blob_count = 0, missing;

    for (; count < order->n_bases; count++) {
        (void)snprintf(entries[count].name, sizeof entries[count].name, "%s",
                       manifest_name(order->bases[count]).text);
    }
    for (size_t i = 0; i < order->n_blobs; i++) {
        blobs[blob_count++] = *order->blobs[i];
    }
    for (size_t i = 0; i < order->n_disks; i++) {
        if (upload->origins[i].blob.size > 0) {
            blobs[blob_count++] = backup_upload_origin(upload, i);
        }
    }
    for (size_t i = 0; i < blob_count; i++) {
        entries[count++] = blob_expected(&blobs[i]);
    }
    for (size_t at = 0; at < count; at++) {
        TRY(missing_find(upload, entries + at, count - at, &missing, ret_refusal));
        at += missing;
        if (at < order->n_bases) {
            return base_refuse(upload, order->bases[at], ret_refusal);
        }
        if (at < count) {
            TRY(blob_upload(upload, &blobs[at - order->n_bases], ret_refusal));
        }
    }
    return STATUS_OK;
}

static enum status all_upload(struct backup_upload *upload, struct refusal *ret_refusal)
{
    if (!upload->storage) {
        return refuse(ret_refusal, REFUSAL_DISK_MISSING, "the node does not reach the VM's disks");
    }
    TRY(upload_prepare(upload, ret_refusal));
    for (size_t i = 0; i < upload->order->n_disks; i++) {
        TRY((upload->keys.size > 0 ? disk_upload : disk_upload_unread)(upload, i, ret_refusal));
    }
    return STATUS_OK;
}

static struct fetch_expected backup_expected(const Tccp__VmBackupOrder *order,
                                             const Tccp__VmBackupStored *stored)
{
    struct fetch_expected expected = {.is_directory = *order->store->region ||
                                                      stored->size <= WEBDAV_LISTED_SIZE_MAX};

    if (expected.is_directory) {
        expected.size = stored->size + (stored->time_s == order->time_s ? order->manifest.len : 0);
    }
    (void)snprintf(expected.name, sizeof expected.name, "%s",
                   (expected.is_directory ? backup_name_of : manifest_name)(stored->time_s).text);
    return expected;
}

/* A lifecycle rule or a person may have removed files, even during the upload. */
static enum status chain_check(struct backup_upload *upload, struct refusal *ret_refusal)
{
    const Tccp__VmBackupOrder *order = upload->order;
    struct fetch_expected entries[BACKUP_FULL_EVERY_MAX + BACKUP_BLOB_COUNT_MAX] = {0};
    size_t count = 0, missing;

    if (order->n_chain > BACKUP_FULL_EVERY_MAX) {
        return STATUS_MALFORMED;
    }
    for (; count < order->n_chain; count++) {
        entries[count] = backup_expected(order, order->chain[count]);
    }
    for (size_t i = 0; i < order->n_blobs; i++) {
        entries[count] = blob_expected(order->blobs[i]);
        count += order->blobs[i]->size != 0;
    }
    TRY(missing_find(upload, entries, count, &missing, ret_refusal));
    if (missing < order->n_chain && order->chain[missing]->time_s != order->time_s) {
        return base_refuse(upload, order->chain[missing]->time_s, ret_refusal);
    }
    return missing == count ? STATUS_OK
                            : refuse(ret_refusal, REFUSAL_NOT_FOUND,
                                     "the destination does not have %s as it was uploaded",
                                     entries[missing].name);
}

static enum status upload_finish(struct backup_upload *upload, struct refusal *ret_refusal)
{
    const Tccp__VmBackupOrder *order = upload->order;
    const struct backup_name name = backup_name_of(order->time_s);

    upload->manifest_size = order->manifest.len;
    TRY(file_put(upload, fd_of_view("manifest", protobuf_view(order->manifest)),
                 manifest_name(order->time_s).text, ret_refusal));
    TRY(chain_check(upload, ret_refusal));
    /* Only one administrator may list this directory. If a recovery forgets the backup, the others
     * need its name. */
    return order->is_image_store ? file_put(upload, fd_of_view("latest", view_string(name.text)),
                                            BACKUP_LATEST_FILE, ret_refusal)
                                 : STATUS_OK;
}

enum status backup_upload_run(struct backup_upload *upload, struct refusal *ret_refusal)
{
    const struct backup_name name = backup_name_of(upload->order->time_s);
    OWN(backup_call) struct backup_call call = backup_call_new(upload);

    switch (upload->order->step) {
    case TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_UPLOAD:
        return all_upload(upload, ret_refusal);
    case TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_FINISH:
        return upload_finish(upload, ret_refusal);
    case TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_REMOVE:
        return call_run(&call, "--remove-backup", name.text, ret_refusal);
    case TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_RESTORE:
        return backup_download_run(upload, ret_refusal);
    case TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_CANCEL:
    case _TCCP__VM_BACKUP_STEP_IS_INT_SIZE:
        break;
    }
    return STATUS_UNSUPPORTED;
}

#include "nodeagent/image/backup_upload.h"

#include "lib/base/descriptor.h"
#include "lib/base/message.h"
#include "lib/image/image_copy.h"

#include <inttypes.h>

enum { OWN_INPUT_COUNT = FETCH_BACKUP_CA_FD + 1 - FETCH_INPUT_FD }; /* the store and its CA */

/* --- one run of tccp-fetch --- */

struct backup_call {
    struct backup_upload *upload;
    int output, inputs[OWN_INPUT_COUNT + STORE_FILE_COUNT];
    size_t file_count;     /* of the inputs after its own */
    uint64_t earlier_size; /* bytes that the step had uploaded before */
    struct fetch_backup result;
    int exit_status;
};

static struct backup_call backup_call_new(struct backup_upload *upload)
{
    return (struct backup_call){.upload = upload,
                                .output = -1,
                                .inputs = {[0 ... OWN_INPUT_COUNT + STORE_FILE_COUNT - 1] = -1},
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

    if (pread(call->output, &call->result, sizeof call->result, 0) > 0) {
        atomic_store(&call->upload->uploaded_size, call->earlier_size + call->result.progress.done);
    }
    return call->upload->lasts(call->upload->argument);
}

/* `name` is relative to the VM's directory. */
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

    (void)snprintf(path, sizeof path, "%s/%s", upload->order->directory, name);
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

/* It takes the descriptor over. */
static enum status file_put(struct backup_upload *upload, int fd, const char *name,
                            struct refusal *ret_refusal)
{
    OWN(backup_call) struct backup_call call = backup_call_new(upload);

    call.inputs[OWN_INPUT_COUNT + call.file_count++] = fd;
    return fd < 0 ? STATUS_IO : call_run(&call, "--put", name, ret_refusal);
}

/* `size` is 0 for any. */
static enum status file_look_up(struct backup_upload *upload, const char *name, uint64_t size,
                                struct refusal *ret_refusal)
{
    OWN(backup_call) struct backup_call call = backup_call_new(upload);
    enum status status;
    char mode[40];

    (void)snprintf(mode, sizeof mode, "--has=%" PRIu64, size);
    status = call_run(&call, mode, name, ret_refusal);
    return status == STATUS_REFUSED && call.exit_status == FETCH_OTHER_SIZE ? STATUS_NOT_FOUND
                                                                            : status;
}

static struct backup_name manifest_name(uint64_t time_s)
{
    struct backup_name name;

    (void)snprintf(name.text, sizeof name.text, "%.24s/" BACKUP_MANIFEST_FILE,
                   backup_name_of(time_s).text);
    return name;
}

/* --- disks --- */

static enum status disk_upload(struct backup_upload *upload, size_t index,
                               struct refusal *ret_refusal)
{
    const Tccp__VmBackupSource *source = upload->order->disks[index];
    OWN(backup_call) struct backup_call call = backup_call_new(upload);
    struct disk_place place = {.storage = upload->storage};
    struct disk_handle snapshot;
    char mode[40];

    (void)message_digest(source->id, &place.disk);
    TRY(disk_driver(&place)->open_read_only(&place, source->number, &snapshot, ret_refusal));
    disk_handle_release(&snapshot, call.inputs + OWN_INPUT_COUNT);
    call.file_count = STORE_FILE_COUNT;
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

static enum status blob_upload(struct backup_upload *upload, const Tccp__VmBackupBlob *message,
                               struct refusal *ret_refusal)
{
    char name[sizeof BACKUP_IMAGE_DIRECTORY + HEX_SIZE(SHA256_SIZE)];
    struct image_blob blob = {.size = message->size};
    OWN(fd) int fd = -1;
    enum status status;

    (void)message_digest(message->digest, &blob.digest);
    (void)snprintf(name, sizeof name, BACKUP_IMAGE_DIRECTORY "/%s", hex_digest(&blob.digest).text);
    status = file_look_up(upload, name, blob.size, ret_refusal);
    if (status != STATUS_NOT_FOUND) {
        return status;
    }
    fd = open(upload->settings->scratch_directory, O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
    status = fd < 0 ? refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE,
                             "the node has no place for a copy of the VM's image")
                    : blob_download(upload, &blob, message->location, fd, ret_refusal);
    if (status == STATUS_REFUSED && blob.size == 0) {
        return STATUS_OK;
    }
    TRY(status);
    return file_put(upload, fd_reopen(fd, O_RDONLY), name, ret_refusal);
}

/* --- steps --- */

static enum status all_upload(struct backup_upload *upload, struct refusal *ret_refusal)
{
    if (!upload->storage) {
        return refuse(ret_refusal, REFUSAL_DISK_MISSING, "the node does not reach the VM's disks");
    }
    /* A lifecycle rule or a person may have emptied the bucket, which would spoil every increment.
     */
    for (size_t i = 0; i < upload->order->n_bases; i++) {
        const struct backup_name name = manifest_name(upload->order->bases[i]);
        const enum status status = file_look_up(upload, name.text, 0, ret_refusal);

        upload->lacks_base = status == STATUS_NOT_FOUND;
        TRY(upload->lacks_base
                ? refuse(ret_refusal, REFUSAL_NOT_FOUND,
                         "the destination lacks %s, so a full backup follows", name.text)
                : status);
    }
    for (size_t i = 0; i < upload->order->n_blobs; i++) {
        TRY(blob_upload(upload, upload->order->blobs[i], ret_refusal));
    }
    for (size_t i = 0; i < upload->order->n_disks; i++) {
        TRY(disk_upload(upload, i, ret_refusal));
    }
    return STATUS_OK;
}

enum status backup_upload_run(struct backup_upload *upload, struct refusal *ret_refusal)
{
    const struct backup_name name = backup_name_of(upload->order->time_s);
    OWN(backup_call) struct backup_call call = backup_call_new(upload);

    switch (upload->order->step) {
    case TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_UPLOAD:
        return all_upload(upload, ret_refusal);
    case TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_FINISH:
        return file_put(upload, fd_of_view("manifest", protobuf_view(upload->order->manifest)),
                        manifest_name(upload->order->time_s).text, ret_refusal);
    case TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_REMOVE:
        return call_run(&call, "--remove-backup", name.text, ret_refusal);
    case TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_CANCEL:
    case _TCCP__VM_BACKUP_STEP_IS_INT_SIZE:
        break;
    }
    return STATUS_UNSUPPORTED;
}

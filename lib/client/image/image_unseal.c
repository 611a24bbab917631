#include "lib/client/image/image_unseal.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/meter.h"
#include "lib/client/image/image_work.h"
#include "lib/image/image_copy.h"
#include "lib/image/qcow2_flatten.h"
#include "lib/protocol/vm/vm_keys.h"

#include <fcntl.h>
#include <stdio.h>

struct unsealing {
    const struct client_context *client;
    const struct unseal_request *request;
    const struct image_work *work;
    struct unseal_result *result;
};

static const char what[] = "unseal the image";
static const char partial_hint[] = "--boot-disk or --disk writes one disk without the others";

static enum status cluster_read(void *argument, uint64_t offset,
                                uint8_t ret_data[QCOW2_CLUSTER_SIZE])
{
    const int *fd = argument;
    size_t done = 0;

    for (ssize_t count = 1; count > 0 && done < QCOW2_CLUSTER_SIZE; done += (size_t)count) {
        count = pread(*fd, ret_data + done, QCOW2_CLUSTER_SIZE - done, (off_t)(offset + done));
        if (count < 0) {
            return STATUS_IO;
        }
    }
    memset(ret_data + done, 0, QCOW2_CLUSTER_SIZE - done);
    return STATUS_OK;
}

struct plain_file {
    const struct client_context *client;
    int fd, error;
};

static enum status plain_write(void *argument, uint64_t offset, struct view data)
{
    struct plain_file *file = argument;

    if (client_is_cancelled(file->client)) {
        return STATUS_CLOSED;
    }
    if (lseek(file->fd, (off_t)offset, SEEK_SET) < 0 || !fd_write_all(file->fd, data)) {
        file->error = errno;
        return STATUS_IO;
    }
    return STATUS_OK;
}

static enum exit_code step_check(const struct client_context *client, const char *name,
                                 enum status status, const struct refusal *refusal)
{
    if (status == STATUS_CLOSED) {
        return client_fail(client, EXIT_FAILED, "", "interrupted: nothing was unsealed");
    }
    if (status == STATUS_REFUSED && refusal->code == REFUSAL_NOT_FOUND) {
        return client_fail(client, EXIT_FAILED,
                           "--out needs room for the plain disks, and for one encrypted disk",
                           "cannot unseal %s: %s", name, refusal->detail);
    }
    return status == STATUS_REFUSED ? client_refuse_with(client, phrase_of("unseal %s", name).text,
                                                         refusal, partial_hint)
                                    : client_check(client, what, status);
}

static enum exit_code blob_copy(const struct unsealing *job, const char *name,
                                const struct image_blob *blob, int target_fd)
{
    const struct client_context *client = job->client;
    char path[IMAGE_PATH_SIZE];
    struct refusal refusal = {0};
    struct meter meter;
    enum status status;
    OWN(fd) int fd = -1;

    CLIENT_TRY(path_in(client, job->request->image->path, hex_digest(&blob->digest).text, path));
    fd = file_open_regular(path);
    if (fd < 0) {
        return client_fail(client, errno == ENOENT ? EXIT_NOT_FOUND : EXIT_FAILED, partial_hint,
                           "cannot unseal %s: %s: %s", name, path, strerror(errno));
    }
    status = image_copy_to(fd, blob->size, &blob->digest, target_fd, meter_begin(client, &meter),
                           &refusal);
    meter_end(&meter);
    return step_check(client, name, status, &refusal);
}

static enum exit_code disk_decrypt(const struct unsealing *job, const struct image_blob *blob,
                                   struct view passphrase, int target_fd,
                                   struct unsealed_file *file)
{
    const struct client_context *client = job->client;
    struct plain_file target = {client, target_fd, 0};
    OWN(fd) int copy_fd = -1;
    const struct qcow2_source source = {cluster_read, &copy_fd, blob->size};
    OWN(qcow2_reader) struct qcow2_reader *reader = NULL;
    struct qcow2_flattening flattening = {
        .form = job->request->is_raw ? FLAT_PLAIN_RAW : FLAT_PLAIN_QCOW2,
        .write = plain_write,
        .argument = &target,
    };
    struct refusal refusal = {0};
    struct meter meter;
    enum status status;

    if (image_work_scratch(job->work, &copy_fd) != STATUS_OK) {
        return client_fail_errno(client, "write", job->work->out);
    }
    client_note(client, "verifying and decrypting %s ...", file->name);
    CLIENT_TRY(blob_copy(job, file->name, blob, copy_fd));
    status = qcow2_reader_open(&source, passphrase, &reader, &refusal);
    if (status == STATUS_REFUSED) {
        return client_fail(client, EXIT_UNTRUSTED, "name the image's own key with --key-file",
                           "cannot unseal %s: %s", file->name, refusal.detail);
    }
    CLIENT_TRY(client_check(client, what, status));
    flattening.base = reader;
    flattening.disk_size = file->size = qcow2_reader_disk_size(reader);
    flattening.progress = meter_begin(client, &meter);
    status = qcow2_flatten(&flattening, &refusal);
    meter_end(&meter);
    errno = target.error;
    if (target.error || (job->request->is_raw && ftruncate(target_fd, (off_t)file->size) != 0)) {
        return client_fail_errno(client, "write", job->work->out);
    }
    return step_check(client, file->name, status, &refusal);
}

/* The passphrase is empty for a blob that is not encrypted. */
static enum exit_code file_write(const struct unsealing *job, const char *name,
                                 const struct image_blob *blob, struct view passphrase)
{
    struct unsealed_file *file = &job->result->files[job->result->count];
    char path[IMAGE_PATH_SIZE];
    OWN(fd) int fd = -1;

    if (blob->size == 0) {
        return EXIT_DONE;
    }
    job->result->count++;
    file->size = blob->size;
    (void)snprintf(file->name, sizeof file->name, "%s", name);
    CLIENT_TRY(path_in(job->client, job->work->folder, name, path));
    fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return client_fail_errno(job->client, "write", path);
    }
    CLIENT_TRY(passphrase.size > 0 ? disk_decrypt(job, blob, passphrase, fd, file)
                                   : blob_copy(job, name, blob, fd));
    return fsync(fd) == 0 ? EXIT_DONE : client_fail_errno(job->client, "write", path);
}

/* `disk` is NULL for the boot disk. */
static enum exit_code disk_write(const struct unsealing *job, const struct image_disk *disk)
{
    const struct unseal_request *request = job->request;
    OWN(secret) struct secret passphrase = {0};
    char name[sizeof job->result->files[0].name];

    (void)snprintf(name, sizeof name, "%s%s.%s", disk ? "data-" : "boot", disk ? disk->name : "",
                   request->is_raw ? "raw" : "qcow2");
    CLIENT_TRY(client_check(job->client, what,
                            disk ? vm_image_disk_key(request->key, disk->name, &passphrase)
                                 : vm_image_key(request->key, &passphrase)));
    return file_write(job, name, disk ? &disk->blob : &request->image->manifest.disk,
                      secret_view(&passphrase));
}

enum exit_code image_unseal(const struct client_context *client,
                            const struct unseal_request *request, struct unseal_result *ret_result)
{
    const struct image_manifest *manifest = &request->image->manifest;
    const struct image_disk *chosen = image_manifest_disk(manifest, request->data_disk ?: "");
    const bool wants_all = !request->wants_boot_disk && !request->data_disk;
    OWN(image_work) struct image_work work = {0};
    const struct unsealing job = {client, request, &work, ret_result};

    if (request->data_disk && !chosen) {
        return client_fail(client, EXIT_NOT_FOUND, "`tccpctl image inspect` lists its disks",
                           "the image has no data disk %s", request->data_disk);
    }
    ret_result->count = 0;
    CLIENT_TRY(image_work_begin(client, what, request->out, &work));
    if (wants_all || request->wants_boot_disk) {
        CLIENT_TRY(disk_write(&job, NULL));
    }
    for (unsigned i = 0; i < manifest->second_disk_count; i++) {
        if (wants_all || chosen == &manifest->second_disks[i]) {
            CLIENT_TRY(disk_write(&job, &manifest->second_disks[i]));
        }
    }
    if (wants_all) {
        CLIENT_TRY(file_write(&job, "kernel", &manifest->kernel, (struct view){0}));
        CLIENT_TRY(file_write(&job, "initrd", &manifest->initrd, (struct view){0}));
    }
    memcpy(ret_result->directory, work.out, sizeof work.out);
    return image_work_publish(client, &work, 0700);
}

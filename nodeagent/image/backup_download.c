#include "nodeagent/image/backup_download.h"

#include "lib/base/descriptor.h"
#include "lib/base/message.h"
#include "lib/disk/store_part.h"
#include "lib/transport/timer.h"

#include <poll.h>

/* The leader repeats its order every second. */
enum { ORDER_AGE_MAX_MS = 2000, ORDER_POLL_MS = 100 };

struct chain_download {
    struct backup_upload *upload;
    const Tccp__VmBackupChainDisk *disk;
    struct disk_place place;
    struct bytes buffer;
    struct refusal *refusal;
};

static enum status part_write(const struct chain_download *download, const char *name,
                              const struct copy_sink *sink, struct sha256 *checksums)
{
    struct store_unpacker unpacker = {.write = sink->write, .argument = sink->argument};
    struct view part = bytes_view(&download->buffer);
    OWN(fd) int fd = -1;
    enum status status;
    ssize_t size;

    TRY(backup_upload_get(download->upload, name, part.size, &fd, download->refusal));
    size = pread(fd, download->buffer.data, part.size, 0);
    if (size < 0) {
        return STATUS_IO;
    }
    part.size = (size_t)size;
    status = store_part_unpack(part, name, &unpacker);
    if (status == STATUS_UNTRUSTED || status == STATUS_MALFORMED) {
        return refuse(download->refusal, REFUSAL_BACKUP_PART, "the part %s is damaged", name);
    }
    TRY(status);
    sha256_update(checksums, store_part_checksum(part));
    atomic_fetch_add(&download->upload->uploaded_size, part.size);
    return STATUS_OK;
}

static enum status archives_write(void *argument, const struct copy_sink *sink)
{
    const struct chain_download *download = argument;
    const Tccp__VmBackupChainDisk *disk = download->disk;
    struct sha256 digests, checksums;
    struct digest digest;

    sha256_init(&digests);
    for (size_t i = 0; i < disk->n_times_s; i++) {
        const struct backup_name archive =
            backup_archive_name(disk->times_s[i], &download->place.disk);

        sha256_init(&checksums);
        for (uint32_t k = 0; k < disk->part_counts[i]; k++) {
            TRY(part_write(download, backup_part_name(archive.text, k).text, sink, &checksums));
        }
        digest = sha256_final(&checksums);
        sha256_update(&digests, digest_view(&digest));
    }
    digest = sha256_final(&digests);
    return view_equal(digest_view(&digest), protobuf_view(disk->digest))
               ? STATUS_OK
               : refuse(download->refusal, REFUSAL_BACKUP_PART,
                        "the destination gave the node other parts than those that were verified");
}

enum status backup_download_run(struct backup_upload *upload, struct refusal *ret_refusal)
{
    const Tccp__VmBackupChain *chain = upload->order->restored;
    struct chain_download download = {
        .upload = upload, .place.storage = upload->storage, .refusal = ret_refusal};
    OWN(bytes) struct bytes buffer = {0};

    if (!upload->storage) {
        return refuse(ret_refusal, REFUSAL_DISK_MISSING, "the node does not reach the VM's disks");
    }
    TRY(bytes_new(STORE_PART_SIZE_MAX, &buffer));
    download.buffer = buffer;
    for (size_t i = 0; i < chain->n_disks; i++) {
        while (upload->lasts(upload->argument) &&
               atomic_load(upload->ordered_ms) + ORDER_AGE_MAX_MS < time_boot_ms()) {
            (void)poll(NULL, 0, ORDER_POLL_MS);
        }
        if (!upload->lasts(upload->argument)) {
            return STATUS_CLOSED;
        }
        download.disk = chain->disks[i];
        (void)message_digest(download.disk->id, &download.place.disk);
        TRY(upload->storage->driver->rewrite(&download.place, archives_write, &download,
                                             upload->copying, ret_refusal));
    }
    return STATUS_OK;
}

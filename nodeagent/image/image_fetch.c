#include "nodeagent/image/image_fetch.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/image/image_copy.h"
#include "lib/image/luks_image.h"
#include "lib/protocol/vm/vtpm.h"
#include "nodeagent/storage/disk_disposal.h"
#include "nodeagent/storage/restore_check.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* By how much a sealed disk's file can be larger than the disk, generously. */
enum { TABLES_SHARE = 64, HEADERS_SIZE_MAX = 16 << 20 };

void image_set_close(struct image_set *set)
{
    fd_close(&set->kernel);
    fd_close(&set->initrd);
    fd_close(&set->disk);
    fd_close(&set->overlay);
    fd_close(&set->profile);
    disk_handle_close(&set->store);
    disk_handle_close(&set->tpm_snapshot);
}

static bool has_persistent_disk(const struct image_order *order)
{
    return order->disk_storage != NULL;
}

static enum status blob_get(const struct image_order *order, const char *what,
                            const struct image_blob *blob, int *ret_fd, struct refusal *ret_refusal)
{
    const struct blob_request request = {blob, order->image_key, order->location,
                                         order->is_cancelled, order->watch};
    struct refusal refusal;
    const enum status status = image_cache_get(order->cache, &request, ret_fd, &refusal);

    return status == STATUS_REFUSED
               ? refuse(ret_refusal, refusal.code, "%s: %.200s", what, refusal.detail)
               : status;
}

/* The launcher takes only memory that is sealed. */
static enum status blob_load(const struct image_order *order, const char *what,
                             const struct image_blob *blob, int *ret_fd,
                             struct refusal *ret_refusal)
{
    OWN(fd) int fd = -1;

    TRY(blob_get(order, what, blob, &fd, ret_refusal));
    return image_copy(fd, blob->size, &blob->digest, ret_fd, ret_refusal);
}

static enum status location_check(const struct image_order *order, struct refusal *ret_refusal)
{
    if (!image_location_folder(order->location) && !image_location_is_url(order->location)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "the image's location is none of /DIR, file:///DIR, http://... and "
                      "https://...");
    }
    return STATUS_OK;
}

static enum status profile_get(const struct image_order *order, int *ret_fd,
                               struct refusal *ret_refusal)
{
    TRY(location_check(order, ret_refusal));
    return blob_get(order, "kernel profile", &(struct image_blob){.digest = *order->profile},
                    ret_fd, ret_refusal);
}

/* A server sends as much as it is asked for, so what is asked for has to be modest. */
static enum status base_check(const struct image_order *order, const struct image_blob *base,
                              struct refusal *ret_refusal)
{
    TRY(location_check(order, ret_refusal));
    if (order->disk_size != 0 && base->size > order->disk_size &&
        base->size - order->disk_size > order->disk_size / TABLES_SHARE + HEADERS_SIZE_MAX) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "the disk's file has %" PRIu64 " bytes, but the launch states %" PRIu64,
                      base->size, order->disk_size);
    }
    return STATUS_OK;
}

static enum status order_check(const struct image_order *order, struct refusal *ret_refusal)
{
    const struct image_manifest *manifest = order->manifest;

    TRY(base_check(order, &manifest->disk, ret_refusal));
    if (manifest->kernel.size > 0 && manifest->initrd.size == 0) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "a kernel without an initrd");
    }
    if (manifest->kernel.size > IMAGE_KERNEL_SIZE_MAX ||
        manifest->initrd.size > IMAGE_KERNEL_SIZE_MAX) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "a kernel or initrd of more than %d MiB",
                      IMAGE_KERNEL_SIZE_MAX >> 20);
    }
    return STATUS_OK;
}

/* The sealed disk beneath what is written. *ret_size: as a guest sees it. */
static enum status base_get(const struct image_order *order, const char *what,
                            const struct image_blob *base, struct image_set *set,
                            uint64_t *ret_size, struct refusal *ret_refusal)
{
    TRY(blob_get(order, what, base, &set->disk, ret_refusal));
    TRY(luks_image_inspect(set->disk, ret_size, ret_refusal));
    /* Quotas count what the launch has stated. A disk that lasts may be larger than its image. */
    if (order->disk_size != 0 && (has_persistent_disk(order) ? order->disk_size < *ret_size
                                                             : order->disk_size != *ret_size)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "the disk has %" PRIu64 " bytes, but the launch states %" PRIu64, *ret_size,
                      order->disk_size);
    }
    return STATUS_OK;
}

static enum status disk_get(const struct image_order *order, struct image_set *set,
                            struct refusal *ret_refusal)
{
    const struct disk_place place = {.storage = order->disk_storage, .disk = order->vm};

    ASSERT(has_persistent_disk(order));
    if (order->move_generation != 0) {
        TRY(disk_make_way(&place, ret_refusal));
    }
    if (order->restore != 0) {
        enum status status;

        TRY(restore_check(&place, order->restore, order->disk_opening == DISK_FILES_EXISTING,
                          ret_refusal));
        status =
            disk_driver(&place)->restore(&place, order->restore, order->restoring, ret_refusal);
        if (status == STATUS_FULL || status == STATUS_IO) {
            return refuse(ret_refusal,
                          status == STATUS_FULL ? REFUSAL_STORAGE_UNAVAILABLE
                                                : REFUSAL_DISK_MISSING,
                          "the snapshot cannot be copied: %s", status_text(status));
        }
        TRY(status);
    }
    if (order->tpm_snapshot != 0) {
        const enum status status = disk_driver(&place)->open_read_only(
            &place, order->tpm_snapshot, &set->tpm_snapshot, ret_refusal);

        if (status == STATUS_REFUSED && ret_refusal->code == REFUSAL_DISK_MISSING) {
            return refuse(ret_refusal, REFUSAL_DISK_MISSING, PHRASE_TPM_UNREADABLE);
        }
        TRY(status);
    }
    TRY(disk_driver(&place)->open(&place, 0, order->disk_opening, &set->store, ret_refusal));
    disk_mark_moving(&place, order->move_generation);
    return STATUS_OK;
}

/* They lose their names at once, so the kernel frees them however the VM or its host ends. */
static enum status ephemeral_files_make(const struct image_order *order, struct image_set *set,
                                        struct refusal *ret_refusal)
{
    set->store = DISK_HANDLE_OF_FILES;
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        char path[PATH_MAX];

        if (snprintf(path, sizeof path, "%s/%s.%s", order->folder, hex_digest(&order->vm).text,
                     store_file_name((enum store_file)i)) >= PATH_MAX) {
            return STATUS_TOO_LARGE;
        }
        set->store.fds[i] = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (set->store.fds[i] < 0 || unlink(path) != 0) {
            return refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE,
                          "the node's state directory takes no file: %s", strerror(errno));
        }
    }
    return STATUS_OK;
}

static enum status second_disk_get(const struct image_order *order, struct image_set *set,
                                   struct refusal *ret_refusal)
{
    uint64_t size;

    if (order->origin) {
        TRY(base_check(order, order->origin, ret_refusal));
        TRY(base_get(order, "its file in the backup", order->origin, set, &size, ret_refusal));
    }
    return disk_get(order, set, ret_refusal);
}

static enum status fetch(const struct image_order *order, struct image_set *set,
                         struct refusal *ret_refusal)
{
    const struct image_manifest *manifest = order->manifest;
    const struct overlay_order overlay = {
        .mode = order->overlay_mode,
        .folder = order->overlay_mode == OVERLAY_PRIVATE ? order->folder : order->shared_folder,
        .vm = order->vm,
        .start_generation = order->start_generation,
        .key = order->overlay_key,
    };

    if (!manifest) {
        return second_disk_get(order, set, ret_refusal);
    }
    TRY(order_check(order, ret_refusal));
    TRY(has_persistent_disk(order) ? disk_get(order, set, ret_refusal)
                                   : image_overlay_check(&overlay, ret_refusal));
    if (manifest->kernel.size > 0 && !order->skips_kernel) {
        TRY(blob_load(order, "kernel", &manifest->kernel, &set->kernel, ret_refusal));
        TRY(blob_load(order, "initrd", &manifest->initrd, &set->initrd, ret_refusal));
    }
    TRY(base_get(order, "disk", &manifest->disk, set, &set->image_size, ret_refusal));
    if (order->has_ephemeral_store) {
        return ephemeral_files_make(order, set, ret_refusal);
    }
    return has_persistent_disk(order)
               ? STATUS_OK
               : image_overlay_open(&overlay, set->image_size, &set->overlay, ret_refusal);
}

enum status image_fetch(const struct image_order *order, struct image_set *ret_set,
                        struct refusal *ret_refusal)
{
    struct image_set set = IMAGE_SET_NONE;
    enum status status = order->profile ? profile_get(order, &set.profile, ret_refusal)
                                        : fetch(order, &set, ret_refusal);

    if (status != STATUS_OK) {
        image_set_close(&set);
        /* Whatever an earlier start left there is worth nothing either. */
        if (order->overlay_mode == OVERLAY_SHARED_NEW) {
            image_overlay_remove(order->shared_folder, &order->vm, order->start_generation);
        }
        return status;
    }
    *ret_set = set;
    return STATUS_OK;
}

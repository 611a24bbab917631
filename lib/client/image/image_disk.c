#include "lib/client/image/image_disk.h"

#include "lib/base/descriptor.h"
#include "lib/client/base/meter.h"
#include "lib/client/image/image_unpack.h"
#include "lib/image/luks_image.h"
#include "lib/protocol/vm/vm_keys.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

static enum exit_code report_sealing(const struct client_context *client,
                                     const struct seal_request *request, enum status status,
                                     const struct refusal *refusal)
{
    return status == STATUS_CLOSED
               ? image_fail_cancelled(client)
               : client_fail_about(client, "seal", request->disk, status, refusal);
}

void plain_disk_close(struct plain_disk *disk)
{
    fd_close(&disk->fd);
}

/* --- to raw bytes --- */

struct opening {
    const struct client_context *client;
    const struct seal_request *request;
    const struct image_work *work;
    struct plain_disk *disk;
    struct disk_claim claim;
    char name[UNPACKED_NAME_SIZE]; /* the claim's */
    bool was_archive;              /* one archive has been unpacked already */
    struct refusal refusal;
};

/* An archive may be compressed, and so may the disk in it. Nothing deeper is unpacked, so that a
 * file which contains itself comes to an end. */
static enum status nesting_check(struct opening *opening, enum disk_packing outer,
                                 enum disk_packing inner)
{
    if (disk_packing_is_archive(inner) && opening->was_archive) {
        return refuse(&opening->refusal, REFUSAL_NO_DISK_IMAGE,
                      "an archive in an archive: unpack it first");
    }
    if (inner != DISK_UNPACKED && !disk_packing_is_archive(inner) &&
        !disk_packing_is_archive(outer)) {
        return refuse(&opening->refusal, REFUSAL_NO_DISK_IMAGE,
                      "compressed twice: unpack it first");
    }
    return STATUS_OK;
}

/* Takes the outermost layer off, and looks at what is under it. */
static enum status layer_remove(struct opening *opening)
{
    const struct disk_image image = opening->disk->image;
    const char *given = opening->request->disk;
    OWN(plain_disk) struct plain_disk outer = *opening->disk;
    struct meter meter;
    const struct image_progress *progress = meter_begin(opening->client, &meter);
    enum status status;

    TRY(image_work_scratch(opening->work, &opening->disk->fd));
    if (image.packing != DISK_UNPACKED) {
        client_note(opening->client, "%s is %s: unpacking it ...", given,
                    disk_packing_is_archive(image.packing) ? "an archive" : "compressed");
        status = image_extract(outer.fd, image.packing, opening->disk->fd, progress, opening->name,
                               &opening->refusal);
    } else {
        client_note(opening->client, "%s is %s: converting it ...", given,
                    disk_format_name(image.format));
        status =
            disk_image_to_raw(outer.fd, &image, opening->disk->fd, progress, &opening->refusal);
        /* These are the guest's own bytes, whatever they look like. */
        opening->claim = (struct disk_claim){.name = "", .is_stated = true, .stated = DISK_RAW};
    }
    meter_end(&meter);
    TRY(status);
    opening->claim.is_device = false;
    opening->was_archive |= disk_packing_is_archive(image.packing);
    TRY(disk_image_inspect(opening->disk->fd, &opening->claim, image.packing != DISK_UNPACKED,
                           &opening->disk->image, &opening->refusal));
    return nesting_check(opening, image.packing, opening->disk->image.packing);
}

static enum status layout_refuse_or_warn(struct opening *opening, bool is_certain, const char *text)
{
    const char *format = opening->request->format;

    if (is_certain && !(format && strcasecmp(format, "raw") == 0)) {
        return refuse(&opening->refusal, REFUSAL_NO_DISK_IMAGE, "%s", text);
    }
    client_warn(opening->client, "disk-layout", "%s is %s", opening->request->disk, text);
    return STATUS_OK;
}

/* With --format raw the bytes are sealed as they are, so all of this is only a warning then. */
static enum status layout_check(struct opening *opening)
{
    const struct disk_image *image = &opening->disk->image;
    const struct disk_layout *layout = &image->layout;
    const bool lacks_data = layout->data_size > image->size;
    char text[192];

    if (layout->has_large_sectors) {
        return layout_refuse_or_warn(opening, true,
                                     "partitioned for sectors of 4,096 bytes, but a VM's disk has "
                                     "sectors of 512: use an image for 512-byte sectors");
    }
    if (!lacks_data && layout->table_size <= image->size) {
        return STATUS_OK;
    }
    (void)snprintf(text, sizeof text,
                   "%scut short: the disk has %" PRIu64 " bytes, and its %s for %" PRIu64
                   "; download or copy it again",
                   lacks_data && layout->is_certain ? "" : "perhaps ", image->size,
                   lacks_data ? "contents are laid out" : "partitions fit, but its GPT was written",
                   lacks_data ? layout->data_size : layout->table_size);
    return layout_refuse_or_warn(opening, lacks_data && layout->is_certain, text);
}

enum exit_code plain_disk_open(const struct client_context *client,
                               const struct seal_request *request, const struct image_work *work,
                               struct plain_disk *ret_disk)
{
    const char *given = request->disk, *format = request->format;
    struct opening opening = {.client = client, .request = request, .work = work, .disk = ret_disk};
    struct stat info;
    enum status status;

    (void)snprintf(opening.name, sizeof opening.name, "%s", basename(given));
    opening.claim = (struct disk_claim){.name = opening.name, .is_stated = format != NULL};
    if (format && !disk_format_of_word(format, &opening.claim.stated)) {
        return client_fail_usage(
            client, "--format takes raw, qcow2, vmdk, vhd, vhdx, vdi, qed or parallels, not %s",
            format);
    }
    /* A pipe with that name would hold us up. */
    ret_disk->fd = open(request->disk_path ? request->disk_path : given,
                        O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (ret_disk->fd < 0 || fstat(ret_disk->fd, &info) != 0) {
        return client_fail(client, EXIT_NOT_FOUND, "", "cannot open %s: %s", given,
                           strerror(errno));
    }
    opening.claim.is_device = S_ISBLK(info.st_mode);
    status =
        disk_image_inspect(ret_disk->fd, &opening.claim, true, &ret_disk->image, &opening.refusal);
    while (status == STATUS_OK &&
           (ret_disk->image.packing != DISK_UNPACKED || ret_disk->image.format != DISK_RAW)) {
        status = layer_remove(&opening);
    }
    if (status == STATUS_OK) {
        status = layout_check(&opening);
    }
    return status == STATUS_OK ? EXIT_DONE
                               : report_sealing(client, request, status, &opening.refusal);
}

/* --- from raw bytes --- */

enum exit_code plain_disk_seal(const struct client_context *client,
                               const struct seal_request *request, const struct plain_disk *disk,
                               struct image_work *work)
{
    OWN(secret) struct secret passphrase = {0};
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status = vm_image_key(secret_view(&work->key), &passphrase);
    struct meter meter;
    char source[32];

    (void)snprintf(source, sizeof source, "/proc/self/fd/%d", disk->fd);
    client_note(client, "encrypting %s ...", request->disk);
    if (status == STATUS_OK) {
        status = luks_image_seal(source, work->disk_path, secret_view(&passphrase),
                                 meter_begin(client, &meter), &refusal);
        meter_end(&meter);
    }
    return status == STATUS_OK ? image_work_take_disk(client, work, &work->manifest.disk)
                               : report_sealing(client, request, status, &refusal);
}

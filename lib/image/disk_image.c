#include "lib/image/disk_image.h"

#include "lib/image/disk_extent.h"
#include "lib/image/qemu_img.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool read_at(void *context, uint64_t offset, size_t size, uint8_t *ret_bytes)
{
    return pread(*(const int *)context, ret_bytes, size, (off_t)offset) == (ssize_t)size;
}

enum status disk_image_inspect(int fd, const struct disk_claim *claim, bool may_be_packed,
                               struct disk_image *ret_image, struct refusal *ret_refusal)
{
    uint8_t head_bytes[DISK_HEAD_SIZE], tail[DISK_TAIL_SIZE];
    struct disk_claim sized = *claim;
    struct stat info;
    struct view head;
    off_t size = lseek(fd, 0, SEEK_END);
    ssize_t head_size, tail_size;

    if (fstat(fd, &info) != 0 || size < 0 || !(S_ISREG(info.st_mode) || S_ISBLK(info.st_mode))) {
        return refuse(ret_refusal, REFUSAL_NO_DISK_IMAGE, "%.150s is neither a file nor a disk",
                      claim->name);
    }
    head_size = pread(fd, head_bytes, sizeof head_bytes, 0);
    tail_size = pread(fd, tail, sizeof tail, size < DISK_TAIL_SIZE ? 0 : size - DISK_TAIL_SIZE);
    if (head_size < 0 || tail_size < 0) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "%.150s: %s", claim->name, strerror(errno));
    }
    head = (struct view){head_bytes, (size_t)head_size};
    *ret_image = (struct disk_image){
        .packing = may_be_packed ? disk_packing_detect(claim, head) : DISK_UNPACKED,
        .size = (uint64_t)size,
        .has_exact_size = disk_vhd_has_exact_size(head, (struct view){tail, (size_t)tail_size}),
        .layout = disk_layout_read(head),
        .has_boot_sector = disk_has_boot_sector(head),
        .has_efi_partition = disk_has_efi_partition(head),
    };
    if (ret_image->packing != DISK_UNPACKED) {
        return STATUS_OK;
    }
    sized.size = (uint64_t)size;
    TRY(disk_format_detect(&sized, head, (struct view){tail, (size_t)tail_size}, &ret_image->format,
                           ret_refusal));
    if (ret_image->format == DISK_RAW && size % DISK_FORMAT_SECTOR_SIZE != 0) {
        return refuse(ret_refusal, REFUSAL_NO_DISK_IMAGE,
                      "%s: %" PRIu64 " bytes are no whole number of sectors of %d",
                      ret_image->layout.data_size > sized.size ? "cut short" : "no disk",
                      (uint64_t)size, DISK_FORMAT_SECTOR_SIZE);
    }
    return disk_extent_check(ret_image->format, &(struct disk_file){sized.size, read_at, &fd},
                             ret_refusal);
}

enum status disk_image_to_raw(int source_fd, const struct disk_image *image, int target_fd,
                              const struct image_progress *progress, struct refusal *ret_refusal)
{
    const enum disk_format format = image->format;
    const char *options =
        format == DISK_VHD && image->has_exact_size ? "\"force_size_calc\":\"current_size\"," : "";
    struct refusal refusal = {.code = REFUSAL_NONE};
    const enum status status = qemu_img_to_raw(source_fd, disk_format_driver(format), options,
                                               target_fd, progress, &refusal);
    /* What stands before it names our descriptor, and helps nobody. */
    const char *reason = strrchr(refusal.detail, ':');

    if (status != STATUS_REFUSED || refusal.code != REFUSAL_MALFORMED) {
        *ret_refusal = refusal;
        return status;
    }
    return refuse(
        ret_refusal, REFUSAL_NO_DISK_IMAGE,
        "a %s that is damaged or cut short%s (qemu-img says%s%.120s)", disk_format_name(format),
        format == DISK_VHDX || format == DISK_VDI ? ", or is dependent on another file" : "",
        reason ? "" : ": ", reason ?: refusal.detail);
}

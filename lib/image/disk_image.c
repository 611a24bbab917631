#include "lib/image/disk_image.h"

#include "lib/image/qemu_img.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum status disk_image_inspect(int fd, const struct disk_claim *claim, bool may_be_packed,
                               struct disk_image *ret_image, struct refusal *ret_refusal)
{
    uint8_t head_bytes[DISK_HEAD_SIZE], tail[DISK_TAIL_SIZE];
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
        .has_boot_sector = disk_has_boot_sector(head),
        .has_efi_partition = disk_has_efi_partition(head),
    };
    if (ret_image->packing != DISK_UNPACKED) {
        return STATUS_OK;
    }
    TRY(disk_format_detect(claim, head, (struct view){tail, (size_t)tail_size}, &ret_image->format,
                           ret_refusal));
    if (ret_image->format == DISK_RAW && size % DISK_FORMAT_SECTOR_SIZE != 0) {
        return refuse(ret_refusal, REFUSAL_NO_DISK_IMAGE,
                      "no disk: %" PRIu64 " bytes are no whole number of sectors of %d",
                      (uint64_t)size, DISK_FORMAT_SECTOR_SIZE);
    }
    return STATUS_OK;
}

enum status disk_image_to_raw(int source_fd, enum disk_format format, int target_fd,
                              const struct image_progress *progress, struct refusal *ret_refusal)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    const enum status status =
        qemu_img_to_raw(source_fd, disk_format_driver(format), target_fd, progress, &refusal);
    /* What stands before it names our descriptor, and helps nobody. */
    const char *reason = strrchr(refusal.detail, ':');

    if (status != STATUS_REFUSED || refusal.code != REFUSAL_MALFORMED) {
        *ret_refusal = refusal;
        return status;
    }
    return refuse(ret_refusal, REFUSAL_NO_DISK_IMAGE,
                  "a %s that is damaged%s (qemu-img says%s%.120s)", disk_format_name(format),
                  format == DISK_VHDX || format == DISK_VDI ? ", or rests on another file" : "",
                  reason ? "" : ": ", reason ?: refusal.detail);
}

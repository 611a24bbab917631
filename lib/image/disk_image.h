/*
 * The disk that a customer brings, before it is encrypted: what it is, and its bytes. Blocks.
 */
#ifndef TCCP_IMAGE_DISK_IMAGE_H
#define TCCP_IMAGE_DISK_IMAGE_H

#include "lib/image/disk_format.h"
#include "lib/image/disk_layout.h"
#include "lib/image/image_progress.h"

struct disk_image {
    enum disk_packing packing; /* what follows holds only with DISK_UNPACKED */
    enum disk_format format;
    uint64_t size;                           /* of the file, in bytes */
    bool has_exact_size;                     /* of a VHD: disk_vhd_has_exact_size() */
    bool has_boot_sector, has_efi_partition; /* of a raw one */
    struct disk_layout layout;               /* of a raw one */
};

/* `fd`: a file or a block device. Refused as by disk_format_detect(), with NOT_FOUND where it
 * cannot be read, and with NO_DISK_IMAGE where it is cut short or no whole number of sectors.
 * `may_be_packed` false: a packed file is refused, too. */
WARN_UNUSED enum status disk_image_inspect(int fd, const struct disk_claim *claim,
                                           bool may_be_packed, struct disk_image *ret_image,
                                           struct refusal *ret_refusal);

/* Writes what an image that is not raw holds into the empty file at target_fd. Refused with
 * NO_DISK_IMAGE where QEMU cannot read it, and else as by qemu_img_to_raw(). */
WARN_UNUSED enum status disk_image_to_raw(int source_fd, const struct disk_image *image,
                                          int target_fd, const struct image_progress *progress,
                                          struct refusal *ret_refusal);

#endif

/*
 * Whether an image file holds all that its own tables point to. QEMU reads whatever lies beyond the
 * end of a file as zeroes, so a download that stopped early would otherwise be sealed as a disk
 * with holes in it. Pure: the caller reads the file.
 *
 * The file is hostile. No more bytes of tables are read than the file has.
 */
#ifndef TCCP_IMAGE_DISK_EXTENT_H
#define TCCP_IMAGE_DISK_EXTENT_H

#include "lib/image/disk_format.h"

struct disk_file {
    uint64_t size;
    /* Reads exactly these bytes, which lie within the file. */
    bool (*read)(void *context, uint64_t offset, size_t size, uint8_t *ret_bytes);
    void *context;
};

/*
 * Refuses with NO_DISK_IMAGE a file that is cut short, or whose tables overlap. QEMU notices that
 * by itself in VHD and VHDX files and in a VMDK whose tables are at its end. Other damage, too, is
 * left for QEMU to find. STATUS_IO where the file cannot be read.
 */
WARN_UNUSED enum status disk_extent_check(enum disk_format format, const struct disk_file *file,
                                          struct refusal *ret_refusal);

#endif

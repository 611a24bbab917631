/*
 * What a file is that somebody brings as a disk: raw bytes, or one of the formats of other
 * hypervisors, by what stands in it and never by its name. Pure.
 */
#ifndef TCCP_IMAGE_DISK_FORMAT_H
#define TCCP_IMAGE_DISK_FORMAT_H

#include "lib/base/bytes.h"
#include "lib/base/refusal.h"

enum {
    DISK_HEAD_SIZE = 64 * 1024, /* that is looked at; less only of a shorter file */
    DISK_TAIL_SIZE = 512,
    DISK_SECTOR_SIZE = 512,
};

enum disk_format {
    DISK_RAW,
    DISK_QCOW2,
    DISK_VMDK,
    DISK_VHDX,
    DISK_VDI,
    DISK_QED,
    DISK_PARALLELS,
    DISK_VHD
};

/* As people call it, and as qemu-img does. */
const char *disk_format_name(enum disk_format format);
const char *disk_format_driver(enum disk_format format);

/*
 * The file's first and last bytes. Refused with NO_DISK_IMAGE, in words that say what to do: an
 * archive or a compressed file; an image that rests on another file, which would be read with it;
 * one that is encrypted or damaged; a file that is no disk.
 */
WARN_UNUSED enum status disk_format_detect(struct view head, struct view tail,
                                           enum disk_format *ret_format,
                                           struct refusal *ret_refusal);

/* Would a BIOS start anything from this raw disk? `head` holds its first sector. */
bool disk_has_boot_sector(struct view head);

/* Does a kernel of Linux for x86 begin so? It has the mark of a boot sector too. */
bool disk_is_kernel(struct view head);

#endif

/*
 * What a file is that somebody brings as a disk: raw bytes, or one of the formats of other
 * hypervisors. A guest can write any header onto a raw disk, so the bytes decide only where nothing
 * else that is known of the file speaks against them. Pure.
 */
#ifndef TCCP_IMAGE_DISK_FORMAT_H
#define TCCP_IMAGE_DISK_FORMAT_H

#include "lib/base/bytes.h"
#include "lib/base/refusal.h"

enum {
    DISK_HEAD_SIZE = 64 * 1024, /* that is looked at; less only of a shorter file */
    DISK_TAIL_SIZE = 512,
    DISK_FORMAT_SECTOR_SIZE = 512,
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

/* Of a name, a driver's or a file's ending, in either case: "vhd", "vpc". */
bool disk_format_of_word(const char *word, enum disk_format *ret_format);

/* What is known of a file besides its bytes. */
struct disk_claim {
    const char *name;
    bool is_device;
    bool is_stated; /* its owner says that it is, or unpacks to, `stated` */
    enum disk_format stated;
    uint64_t size; /* bytes */
};

enum disk_packing {
    DISK_UNPACKED,
    DISK_GZIP,
    DISK_XZ,
    DISK_BZIP2,
    DISK_ZSTD,
    DISK_LZ4,
    DISK_ZIP,
    DISK_TAR
};
static inline bool disk_packing_is_archive(enum disk_packing packing)
{
    return packing == DISK_ZIP || packing == DISK_TAR;
}

/* What has to be taken off first. Nothing, of what is claimed to be a raw disk, unless its name
 * ends as that of a packed file. */
enum disk_packing disk_packing_detect(const struct disk_claim *claim, struct view head);
/* Says why libarchive cannot unpack a zstd file that begins like this, or returns NULL. */
const char *disk_zstd_obstacle(struct view head);

/*
 * The file's first and last bytes. Refused with NO_DISK_IMAGE, in words that say what to do: an
 * archive or a compressed file; an image that rests on another file, which would be read with it;
 * one that is encrypted or damaged; a file that is no disk; one whose bytes are not what is
 * claimed, or could be two things. What is stated to be raw is raw.
 */
WARN_UNUSED enum status disk_format_detect(const struct disk_claim *claim, struct view head,
                                           struct view tail, enum disk_format *ret_format,
                                           struct refusal *ret_refusal);

/* Whether a VHD's size is the one in its footer, rather than that of the geometry beside it. */
bool disk_vhd_has_exact_size(struct view head, struct view tail);

/* Would a BIOS start anything from this raw disk? `head` holds its first sector. */
bool disk_has_boot_sector(struct view head);

/* Has it an EFI system partition, by the table that lies in `head`? */
bool disk_has_efi_partition(struct view head);

/* Does a kernel of Linux for x86 begin so? It has the mark of a boot sector too. */
bool disk_is_kernel(struct view head);
/* The architecture of a Linux kernel that is not for x86, as in "64-bit Arm"; NULL for other files.
 */
const char *disk_foreign_kernel(struct view head);

#endif

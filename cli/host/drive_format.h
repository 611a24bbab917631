/*
 * What the firmware reads of a closed host's drive: the partition table (UEFI 2.10, section 5), and
 * a slot's file system (Microsoft's FAT specification). Sectors have 512 or 4096 bytes. Pure.
 *
 * The table describes only the drive's first DRIVE_VOLUME_OFFSET bytes, and its backup ends there.
 * If an image with the backup at its end were copied to a larger drive, the backup would lie inside
 * the volume, and the firmware would "repair" it at each boot.
 */
#ifndef TCCP_CLI_DRIVE_FORMAT_H
#define TCCP_CLI_DRIVE_FORMAT_H

#include "lib/appliance/drive.h"

enum { SLOT_PROGRAM_SIZE_MAX = DRIVE_SLOT_SIZE - DRIVE_MIB };

struct drive_guids {
    uint8_t slots[DRIVE_SLOT_COUNT][DRIVE_GUID_SIZE];
    uint8_t drive[DRIVE_GUID_SIZE];
};

/* ret_primary belongs at offset 0, and ret_backup just before DRIVE_VOLUME_OFFSET. */
WARN_UNUSED enum status drive_format_table(const struct drive_guids *guids, size_t sector_size,
                                           struct bytes *ret_primary, struct bytes *ret_backup);

/* The used part of a FAT16 file system that fills a slot, with `program` as \EFI\BOOT\BOOTX64.EFI.
 * Its size is a multiple of 4096. */
WARN_UNUSED enum status drive_format_slot(struct view program, size_t sector_size,
                                          struct bytes *ret_prefix);

#endif

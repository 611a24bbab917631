/*
 * The layout of a closed host's drive, and the small records on it
 * (docs/internals/closed-hosts.md).
 *
 * Invariants:
 * - Every area has a fixed offset. The partition table is only for the firmware, so no program of
 *   ours parses it.
 * - A record has two copies. After a power cut during a write, it reads as the old or the new
 *   content.
 * - A record's checksum detects damage, not forgery. The operator can write any record.
 */
#ifndef TCCP_APPLIANCE_DRIVE_H
#define TCCP_APPLIANCE_DRIVE_H

#include "lib/base/bytes.h"

/* Slot N has the boot option DRIVE_SLOT_OPTION + N, far above the numbers that firmware assigns. */
enum { DRIVE_SLOT_OPTION = 0x7cc0 };

/* Sizes and offsets are in bytes. Slot N is partition N + 1, an EFI system partition. */
enum {
    DRIVE_MIB = 1 << 20,
    DRIVE_SLOT_COUNT = 2,
    DRIVE_SLOTS_OFFSET = DRIVE_MIB,
    DRIVE_SLOT_SIZE = 128 * DRIVE_MIB,
    DRIVE_RECORDS_OFFSET = DRIVE_SLOTS_OFFSET + DRIVE_SLOT_COUNT * DRIVE_SLOT_SIZE,
    DRIVE_COPY_SIZE = 8 * DRIVE_MIB,
    DRIVE_RECORD_SIZE_MAX = DRIVE_COPY_SIZE - 4096,
    DRIVE_MIRROR_OFFSET = 352 * DRIVE_MIB, /* The kernel's metadata of a mirror. */
    DRIVE_MIRROR_SIZE = 16 * DRIVE_MIB,
    /* The volume ends one MiB before the drive does, which leaves room for the backup GPT. */
    DRIVE_VOLUME_OFFSET = 384 * DRIVE_MIB,
    DRIVE_SIZE_MIN = 1024 * DRIVE_MIB,
    DRIVE_GUID_SIZE = 16,
};

static inline uint64_t drive_volume_size(uint64_t drive_size)
{
    return (drive_size / DRIVE_MIB - 1) * DRIVE_MIB - DRIVE_VOLUME_OFFSET;
}

enum drive_record {
    DRIVE_RECORD_SLOTS,  /* It marks our drive; see appliance/init/drive_mark.h. */
    DRIVE_RECORD_CONFIG, /* The unmeasured configuration. */
    DRIVE_RECORD_LABEL,  /* The volume's wrapped key. */
    DRIVE_RECORD_SEED,   /* A member's sealed seed, and the documents that endorse it. */
    DRIVE_RECORD_TRIAL,  /* One byte: the slot that the next boot tries. */
    DRIVE_RECORD_COUNT
};

/* `drive` is a descriptor of the whole drive, or of an image of it. Returns STATUS_NOT_FOUND if the
 * record is blank, and STATUS_MALFORMED if both copies are damaged. */
WARN_UNUSED enum status drive_record_read(int drive, enum drive_record record,
                                          struct bytes *ret_content);
/* The record is durable when this returns. Empty content makes it blank. */
WARN_UNUSED enum status drive_record_write(int drive, enum drive_record record,
                                           struct view content);

/* Parses one copy: "TCCPREC1" | u32 record | u32 size | content | SHA-256 of all that. */
WARN_UNUSED enum status drive_copy_parse(struct view copy, enum drive_record record,
                                         struct view *ret_content);

#endif

/*
 * The content of DRIVE_RECORD_SLOTS, which marks a drive as this host's, and says how it relates to
 * the other drive of a mirror. Pure.
 *
 *     both slots' GUIDs [ | u8 role | u8 position | u64 generation | u64 size of the volume
 *                         | u64 generation of the last complete pair ]
 *
 * A drive that has never been in a mirror has only the GUIDs. Images without mirrors accept only
 * that form, so they cannot write to one half of a mirror.
 *
 * Invariants:
 * - The generation grows whenever a drive runs without its partner, and before it gets a new
 * one.
 * - A drive is DRIVE_ALONE before the volume is written without its partner for more than a moment.
 *   For that moment, the kernel's own metadata has the failure (volume_mirror.h).
 */
#ifndef TCCP_APPLIANCE_DRIVE_MARK_H
#define TCCP_APPLIANCE_DRIVE_MARK_H

#include "lib/appliance/drive.h"

enum drive_role {
    DRIVE_SINGLE, /* It has never been in a mirror. */
    DRIVE_ALONE,  /* It may hold writes that no other drive has. */
    DRIVE_PAIRED, /* Its partner of the same generation holds the same. */
    DRIVE_SPARE,  /* It has the slots and the records, but not yet the whole volume. */
    DRIVE_ROLE_COUNT
};

struct drive_mark {
    uint8_t guids[DRIVE_SLOT_COUNT][DRIVE_GUID_SIZE];
    enum drive_role role;
    unsigned position; /* 0, or 1 for the drive that has joined the other. */
    uint64_t generation;
    uint64_t volume_size; /* 0 for DRIVE_SINGLE, whose volume fills the drive. */
    uint64_t last_pair;   /* This drive has all that the drives of that generation had. */
};

WARN_UNUSED enum status drive_mark_parse(struct view content, struct drive_mark *ret_mark);
void drive_mark_write(const struct drive_mark *mark, struct writer *content);

/* Whether the host should rather run from `one` than from `other`. */
bool drive_mark_is_better(const struct drive_mark *one, const struct drive_mark *other);
bool drive_marks_are_paired(const struct drive_mark *first, const struct drive_mark *second);
/* Whether a drive of this host holds nothing that the drive in use has not superseded. */
bool drive_mark_is_obsolete(const struct drive_mark *mark, const struct drive_mark *in_use);

#endif

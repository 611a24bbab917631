/*
 * The host's drive, or the two drives of its mirror. They have the same partition table, slots and
 * records, so the firmware can boot either. The volume is mirrored by the kernel (volume_mirror.h).
 *
 * Invariants:
 * - The first drive is complete, unless the host has found only a DRIVE_SPARE.
 * - A write succeeds only if it has reached every drive in use. A drive that fails is dropped, but
 *   never the only complete one.
 * - The survivor's mark is written before the kernel stops using the other drive.
 * - Only a drive that the configuration names is overwritten. If it has a volume that is not
 *   provably obsolete, the operator must also have added its name during this boot.
 */
#ifndef TCCP_APPLIANCE_DRIVE_SET_H
#define TCCP_APPLIANCE_DRIVE_SET_H

#include "appliance/init/drive_mark.h"
#include "appliance/init/volume_mirror.h"
#include "lib/appliance/host_settings.h"
#include "lib/appliance/init_link.h"

struct open_drive {
    int fd; /* -1 if there is none. */
    dev_t number;
    struct surveyed_drive about;
};

enum second_drive { SECOND_NONE, SECOND_COPYING, SECOND_SPARE, SECOND_PAIRED };

struct drive_set {
    const char *root; /* It is put before /sys and /dev. */
    int devices;      /* /dev as it was before the kernel was closed. */
    struct open_drive drives[2];
    struct drive_mark mark; /* The first drive's. */
    enum second_drive second;
    int copy;
    bool is_copy_outdated;
    struct volume_mirror volume;
    struct mirror_health health;
    unsigned stall_count;
    /* What the configuration says. Until it is known, no drive joins or is released. */
    bool is_configured;
    struct wanted_drive {
        char serial[DRIVE_SERIAL_SIZE];
        bool is_newly_named;
    } wanted[2];
    /* This drive is not tried again until it is plugged in or named anew. */
    uint64_t rejected_sequence;
    const char *rejection;
    char problem[MIRROR_SENTENCE_SIZE];
};

/* Finds the drives that have this slot. Returns STATUS_NOT_FOUND if there is none, or if the
 * partner of the newest is missing and `is_patient` is set. Drives may appear later. */
WARN_UNUSED enum status drive_set_open(const char *root, const uint8_t slot_guid[DRIVE_GUID_SIZE],
                                       bool is_patient, struct drive_set *ret_set);
uint64_t drive_set_volume_size(const struct drive_set *set);
/* Gives `volume.device` its table. Returns NULL, or the step that failed. */
const char *drive_set_assemble(struct drive_set *set, struct view volume_key);

/* Takes the drives' serial numbers from the configuration. */
void drive_set_configure(struct drive_set *set, const struct host_settings *settings);
/* Notices failures, and takes the next step towards the configured mirror. Call it regularly. */
void drive_set_tend(struct drive_set *set);
struct mirror_status drive_set_status(const struct drive_set *set);

/* Like those of drive.h. */
WARN_UNUSED enum status drive_set_read(const struct drive_set *set, enum drive_record record,
                                       struct bytes *ret_content);
WARN_UNUSED enum status drive_set_write(struct drive_set *set, enum drive_record record,
                                        struct view content);
/* Blanks the label and the seed on every drive of this host, even one that is not in use. */
WARN_UNUSED enum status drive_set_wipe(const struct drive_set *set);
/* Does something to the slots or records of each drive in use. */
WARN_UNUSED enum status drive_set_apply(struct drive_set *set,
                                        enum status (*action)(int drive, const void *argument),
                                        const void *argument);

#endif

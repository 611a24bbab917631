/*
 * The two slots from which the host boots. Slots are written raw, and never mounted.
 *
 * Invariants:
 * - The slot that the firmware boots by default is never written.
 * - A new slot boots once, through BootNext. It becomes the default by a single write of BootOrder.
 *   Until then, any reboot, panic or power cut returns to the old slot.
 * - Outside an update, only the kept slot has a file system. A firmware that has lost its boot
 *   options searches the drive, and would otherwise find a withdrawn image.
 */
#ifndef TCCP_APPLIANCE_SLOTS_H
#define TCCP_APPLIANCE_SLOTS_H

#include "appliance/init/drive_set.h"
#include "lib/base/sha256.h"

struct boot_slots {
    struct drive_set *drives;
    int variables;                   /* The root of efivarfs, which is not mounted anywhere. */
    uint8_t booted[DRIVE_GUID_SIZE]; /* The running slot's partition. */
    unsigned running;
    bool is_on_trial;
    /* The other slot should have booted instead. If the firmware tried it and went on to this one,
     * the PCRs show that, and the host would be refused. */
    bool has_missed_trial;
    /* The running image is from an outdated drive of the mirror, and has been erased on the other.
     * The other slot then holds the only image, so nothing may change the slots. */
    bool is_outdated;
    bool is_other_writable;
};

/* Asks the firmware which partition it has booted. */
WARN_UNUSED enum status boot_slots_open(struct boot_slots *ret_slots);
/* Takes the drives that have this partition, and finds out whether the boot is a trial. */
void boot_slots_attach(struct boot_slots *slots, struct drive_set *drives);

/* Both are for the other slot, and return STATUS_BUSY during a trial. */
WARN_UNUSED enum status boot_slots_write(struct boot_slots *slots, uint64_t offset,
                                         struct view data);
/* Returns STATUS_UNTRUSTED if the slot's first `size` bytes do not have that digest. */
WARN_UNUSED enum status boot_slots_try(struct boot_slots *slots, uint64_t size,
                                       const struct digest *digest);

/* Makes the running slot the default. */
WARN_UNUSED enum status boot_slots_keep(struct boot_slots *slots);

#endif

/*
 * The boot drive and its two slots. Slots are written raw, and never mounted.
 *
 * Invariants:
 * - The slot that the firmware boots by default is never written.
 * - A new slot boots once, through BootNext. It becomes the default by a single write of BootOrder.
 *   Until then, any reboot, panic or power cut returns to the old slot.
 */
#ifndef TCCP_APPLIANCE_SLOTS_H
#define TCCP_APPLIANCE_SLOTS_H

#include "lib/appliance/drive.h"
#include "lib/base/sha256.h"

struct boot_drive {
    int fd;
    uint64_t size;
    unsigned sector_size;
};

struct boot_slots {
    struct boot_drive drive;
    int variables; /* The root of efivarfs, which is not mounted anywhere. */
    uint8_t guids[DRIVE_SLOT_COUNT][DRIVE_GUID_SIZE];
    unsigned running;
    bool is_on_trial;
    /* The other slot should have booted instead. If the firmware tried it and went on to this one,
     * the PCRs show that, and the host would be refused. */
    bool has_missed_trial;
    bool is_other_writable;
};

/* Finds the drive that the firmware has booted. STATUS_NOT_FOUND: it may still appear. */
WARN_UNUSED enum status boot_slots_open(struct boot_slots *ret_slots);

/* Both are for the other slot, and return STATUS_BUSY during a trial. */
WARN_UNUSED enum status boot_slots_write(struct boot_slots *slots, uint64_t offset,
                                         struct view data);
/* Returns STATUS_UNTRUSTED if the slot's first `size` bytes do not have that digest. */
WARN_UNUSED enum status boot_slots_try(struct boot_slots *slots, uint64_t size,
                                       const struct digest *digest);

/* Makes the running slot the default. */
WARN_UNUSED enum status boot_slots_keep(struct boot_slots *slots);

#endif

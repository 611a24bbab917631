/*
 * The block device beneath the volume's encryption: the volume's area of one drive, or dm-raid's
 * RAID 1 of two. It can change from one to the other while the volume is in use.
 *
 * Invariants:
 * - The kernel parses no RAID metadata that the operator could have written. It is encrypted under
 *   a key that follows from the volume's, so the operator can only garble or replay it.
 * - Each generation has its own key. Metadata of an earlier pairing thus counts as blank.
 */
#ifndef TCCP_APPLIANCE_VOLUME_MIRROR_H
#define TCCP_APPLIANCE_VOLUME_MIRROR_H

#include "lib/base/sha256.h"

#include <sys/types.h>

struct volume_mirror {
    int control;
    dev_t device;
    uint64_t size;
    bool has_secret, is_mirrored;
    struct digest secret;
};

struct mirror_health {
    bool has_failed[2], is_in_sync[2]; /* By the drives' positions. */
    bool is_idle, is_complete;
    unsigned percent;
};

/* Creates the device, without a table. The functions set errno on failure. */
bool volume_mirror_open(struct volume_mirror *mirror, uint64_t size);
/* A mirror needs the volume's key first. */
void volume_mirror_unlock(struct volume_mirror *mirror, struct view volume_key);

bool volume_mirror_use_one(struct volume_mirror *mirror, dev_t drive);
/* With `rebuilds`, the second drive gets a copy of the first. */
bool volume_mirror_use_two(struct volume_mirror *mirror, dev_t first, dev_t second,
                           uint64_t generation, bool rebuilds);

/* All zeroes unless two drives are in use. */
struct mirror_health volume_mirror_health(const struct volume_mirror *mirror);
/* Reads dm-raid's status line, such as "raid1 2 Aa 1024/4096 recover 0 0 -". Pure. */
struct mirror_health mirror_health_of(const char *status);

#endif

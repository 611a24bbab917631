/*
 * When a reference set's claim to the host profile counts (ADR 153). The set has to describe the
 * boot of exactly one image, and list every file by its content. A set that was widened still
 * accepts hosts, but does not give them the profile.
 *
 * PCRs 12 and 13 are not needed. Whatever systemd-stub takes from the boot entry or the ESP reaches
 * the kernel as load options or as part of the initrd, and the kernel measures both into PCR 9.
 */
#ifndef TCCP_ATTEST_HOST_PROFILE_H
#define TCCP_ATTEST_HOST_PROFILE_H

#include "lib/attest/reference_set.h"

enum {
    /* The firmware, its drivers and the Secure Boot state, for which the key holders vouch. */
    HOST_PROFILE_FIRMWARE_PCRS = 1 << 0 | 1 << 2 | 1 << 7,
    /* These follow from the image. */
    HOST_PROFILE_IMAGE_PCRS = 1 << 4 | 1 << 9 | 1 << 11,
};

/* Refuses with not-closed, and names what the set leaves open. It does not look at the claim. */
WARN_UNUSED enum status host_profile_check(const struct reference_set *set,
                                           struct refusal *ret_refusal);

/* Whether the set makes the claim and passes that check. `set` may be NULL. */
bool host_profile_holds(const struct reference_set *set);

#endif

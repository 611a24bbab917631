/*
 * The image of a closed host, and whether a policy allows anything else to boot. Pure.
 *
 * The values of PCRs 9 and 11 are computed from the image alone, and that of PCR 4 from the image
 * and what closed_firmware.h lets precede it.
 */
#ifndef TCCP_CLI_CLOSED_IMAGE_H
#define TCCP_CLI_CLOSED_IMAGE_H

#include "cli/policy/closed_firmware.h"

#include "lib/appliance/image_identity.h"
#include "lib/attest/host_profile.h"

struct closed_image {
    struct image_identity identity;
    struct digest digest; /* Authenticode SHA-256, which does not depend on the signature */
    struct pcr_bank pcrs; /* after the image's own events, under Secure Boot */
};

/* Returns STATUS_NOT_FOUND for a unified kernel image that does not claim to be ours. */
WARN_UNUSED enum status closed_image_open(struct view file, struct closed_image *ret_image,
                                          struct refusal *ret_refusal);

/* All that a policy may allow. */
struct closed_hosts {
    const struct closed_image *images;
    size_t image_count;
    const struct closed_firmware *firmware;
};

/* Refuses with not-closed unless the policy allows only the member images. If PCR 4 cannot be
 * explained, the finding's subject is "PCR 4". */
WARN_UNUSED enum status closed_hosts_check_members(const struct closed_hosts *hosts,
                                                   const struct pcr_policy *policy,
                                                   struct refusal *ret_refusal);

/* Likewise unless the set allows only one of the node images, and claims the host profile for that
 * image's perimeter. */
WARN_UNUSED enum status closed_hosts_check_set(const struct closed_hosts *hosts,
                                               const struct reference_set *set,
                                               struct refusal *ret_refusal);

#endif

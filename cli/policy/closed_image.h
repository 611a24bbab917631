/*
 * The image of a closed host, and whether a policy allows anything else to boot. Pure.
 *
 * The values of PCRs 4, 9 and 11 are computed from the image alone. An event log would come from
 * the operator, who could list a program of their own before the image as if it were the
 * firmware's.
 */
#ifndef TCCP_CLI_CLOSED_IMAGE_H
#define TCCP_CLI_CLOSED_IMAGE_H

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

/* Refuses with not-closed unless the policy allows only the member images among `images`. */
WARN_UNUSED enum status closed_images_check_members(const struct closed_image *images, size_t count,
                                                    const struct pcr_policy *policy,
                                                    struct refusal *ret_refusal);

/* Refuses with not-closed unless the set allows only one of the node images among `images`, and
 * claims the host profile for that image's perimeter. */
WARN_UNUSED enum status closed_images_check_set(const struct closed_image *images, size_t count,
                                                const struct reference_set *set,
                                                struct refusal *ret_refusal);

#endif

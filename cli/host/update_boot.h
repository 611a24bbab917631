/*
 * Judges the boot of a new image before it happens, from the host's present event log. Pure.
 *
 * This only saves a reboot that would fail. It looks at what the image changes in the firmware's
 * log, and not at the files that IMA measures later. The coordinator's appraisal decides.
 */
#ifndef TCCP_CLI_UPDATE_BOOT_H
#define TCCP_CLI_UPDATE_BOOT_H

#include "lib/attest/reference_set.h"
#include "lib/predict/prediction.h"

struct next_boot {
    struct prediction events;
    struct pcr_bank values; /* Its mask has only the PCRs that change. */
};
void next_boot_free(struct next_boot *boot);
DEFINE_OWN_VALUE(next_boot, next_boot_free)

/* Whether the firmware has started the image with this Authenticode digest. */
bool event_log_shows_image(struct view log, const struct digest *digest);

/* The caller frees in either case. */
WARN_UNUSED enum status next_boot_predict(struct view log, struct view image,
                                          struct next_boot *ret_boot, struct refusal *ret_refusal);
WARN_UNUSED enum status next_boot_check_values(const struct next_boot *boot,
                                               const struct pcr_policy *policy,
                                               struct refusal *ret_refusal);
WARN_UNUSED enum status next_boot_check_set(const struct next_boot *boot,
                                            const struct reference_set *set,
                                            struct refusal *ret_refusal);

#endif

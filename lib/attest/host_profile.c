#include "lib/attest/host_profile.h"

/* Firmware notes each boot option that it tries, and those differ between boots. The type is only a
 * claim, so key holders check that every digest of such a step is a text's. */
static bool may_vary(const struct event_step *step)
{
    return step->pcr == 4 && step->role == EVENT_ROLE_NONE &&
           (step->type == EVENT_EFI_ACTION || step->type == EVENT_ACTION);
}

static enum status image_events_check(const struct event_sequence *events, struct refusal *refusal)
{
    uint32_t missing = HOST_PROFILE_IMAGE_PCRS;

    for (size_t i = 0; i < events->step_count; i++) {
        const struct event_step *step = &events->steps[i];

        if ((HOST_PROFILE_IMAGE_PCRS >> step->pcr & 1) && !may_vary(step) &&
            (step->optional || step->digest_count != 1)) {
            return refuse(refusal, REFUSAL_NOT_CLOSED,
                          "PCR %u has optional or alternative events; use one set for each image",
                          step->pcr);
        }
        missing &= ~(1U << step->pcr);
    }
    return missing ? refuse(refusal, REFUSAL_NOT_CLOSED, "the events of PCR %s are not listed",
                            pcr_names(missing).text)
                   : STATUS_OK;
}

enum status host_profile_check(const struct reference_set *set, struct refusal *ret_refusal)
{
    const uint32_t open =
        HOST_PROFILE_FIRMWARE_PCRS & ~(set->pcrs.listed | reference_set_judged_pcrs(set));

    if (!set->has_secure_boot) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED, "Secure Boot (PCR 7) is not required");
    }
    if (open) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED, "PCR %s is not judged",
                      pcr_names(open).text);
    }
    TRY(image_events_check(&set->events, ret_refusal));
    if (!set->has_files) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED, "files are not judged");
    }
    if (set->files.signer_count > 0 || set->files.exceptions[IMA_EXCEPTION_FILE].count > 0 ||
        set->files.exceptions[IMA_EXCEPTION_VIOLATION].count > 0) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED,
                      "signers or exceptions allow files that are not listed");
    }
    return STATUS_OK;
}

bool host_profile_holds(const struct reference_set *set)
{
    return set && !digest_is_zero(&set->host_profile) && host_profile_check(set, NULL) == STATUS_OK;
}

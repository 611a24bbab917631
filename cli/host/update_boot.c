#include "cli/host/update_boot.h"

#include "lib/predict/boot.h"

enum { PCR_OF_BOOT_ORDER = 1 };

void next_boot_free(struct next_boot *boot)
{
    prediction_free(&boot->events);
}

bool event_log_shows_image(struct view log, const struct digest *digest)
{
    struct event_log events;
    struct event event;

    if (event_log_open(log, &events, NULL) != STATUS_OK) {
        return false;
    }
    while (event_log_next(&events, &event, NULL) == STATUS_OK) {
        /* An image that has failed returns to the firmware, which then starts another one. */
        if (event.type == EVENT_EFI_BOOT_SERVICES_APPLICATION &&
            digest_equal(&event.digest, digest)) {
            return !view_contains(reader_rest(&events.reader), "Returning from EFI Application");
        }
    }
    return false;
}

enum status next_boot_predict(struct view log, struct view image, struct next_boot *ret_boot,
                              struct refusal *ret_refusal)
{
    struct pcr_bank present;

    TRY(event_log_replay(log, &present, ret_refusal));
    TRY(boot_predict(log, image, &ret_boot->events, ret_refusal));
    TRY(boot_predict_values(log, &ret_boot->events, &ret_boot->values, ret_refusal));
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        if (digest_equal(&present.values[pcr], &ret_boot->values.values[pcr])) {
            ret_boot->values.mask &= ~(1U << pcr);
        }
    }
    return STATUS_OK;
}

/* Such a policy would refuse the previous image too, once the boot options have been written. */
static enum status boot_order_check(uint32_t judged, struct refusal *ret_refusal)
{
    return judged >> PCR_OF_BOOT_ORDER & 1
               ? refuse(ret_refusal, REFUSAL_PCR_NOT_ALLOWED,
                        "it pins PCR 1, which holds the boot order and changes with each update")
               : STATUS_OK;
}

enum status next_boot_check_values(const struct next_boot *boot, const struct pcr_policy *policy,
                                   struct refusal *ret_refusal)
{
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        if (boot->values.mask >> pcr & 1) {
            TRY(pcr_policy_check_pcr(policy, pcr, &boot->values, ret_refusal));
        }
    }
    return boot_order_check(policy->listed, ret_refusal);
}

static bool has_step(const struct event_sequence *sequence, const struct predicted_event *event)
{
    for (size_t i = 0; i < sequence->step_count; i++) {
        const struct event_step *step = &sequence->steps[i];

        for (size_t j = 0; step->pcr == event->pcr && j < step->digest_count; j++) {
            if (digest_equal(&step->digests[j], &event->digest)) {
                return true;
            }
        }
    }
    return false;
}

enum status next_boot_check_set(const struct next_boot *boot, const struct reference_set *set,
                                struct refusal *ret_refusal)
{
    const uint32_t covered = set->has_events ? set->events.covered : 0;

    for (size_t i = 0; i < boot->events.count; i++) {
        const struct predicted_event *event = &boot->events.events[i];

        if ((covered >> event->pcr & 1) && !has_step(&set->events, event)) {
            return refuse(ret_refusal, REFUSAL_EVENT_UNEXPECTED,
                          "the set %s does not expect \"%s\" in PCR %u", set->name, event->name,
                          event->pcr);
        }
        if (set->has_secure_boot && event->type == EVENT_EFI_VARIABLE_AUTHORITY &&
            !digest_set_has(&set->secure_boot.pins[SECURE_BOOT_AUTHORITY], &event->digest)) {
            return refuse(ret_refusal, REFUSAL_SECURE_BOOT,
                          "the set %s does not allow the image's signer", set->name);
        }
    }
    TRY(next_boot_check_values(boot, &set->pcrs, ret_refusal));
    return boot_order_check(covered, ret_refusal);
}

#include "cli/policy/closed_image.h"

#include "lib/base/text.h"
#include "lib/predict/uki.h"

enum { PCR_APPLICATIONS = 4 };

enum status closed_image_open(struct view file, struct closed_image *ret_image,
                              struct refusal *ret_refusal)
{
    OWN(prediction) struct prediction prediction = {0};
    struct view os_release, command_line;
    enum status status;

    TRY(uki_labels(file, &os_release, &command_line, ret_refusal));
    status = image_identity_parse(os_release, command_line, &ret_image->identity);
    if (status == STATUS_MALFORMED) {
        return refuse(
            ret_refusal, REFUSAL_NOT_CLOSED,
            "the image claims to be a closed host's, but its labels are incomplete or its "
            "command line leaves the kernel open");
    }
    TRY(status);
    TRY(uki_predict(file, true, &prediction, ret_refusal));
    pcr_bank_reset(&ret_image->pcrs);
    for (size_t i = 0; i < prediction.count; i++) {
        const struct predicted_event *event = &prediction.events[i];

        pcr_extend(&ret_image->pcrs.values[event->pcr], &event->digest);
        if (event->role == EVENT_ROLE_KERNEL) {
            ret_image->digest = event->digest;
        }
    }
    return STATUS_OK;
}

/* Before the image, PCR 4 may hold only events that are not code: the separator and, on either side
 * of it, the firmware's note that it calls a boot option. */
static bool is_only_application(const struct digest *image, const struct digest *value)
{
    static const uint8_t zero[4];
    const struct digest separator = sha256(VIEW_OF_ARRAY(zero));
    const struct digest calling = sha256(view_string("Calling EFI Application from Boot Option"));
    const struct digest *const orders[][3] = {
        {&calling, &separator, image},
        {&separator, &calling, image},
        {&separator, image},
    };

    for (size_t i = 0; i < ARRAY_SIZE(orders); i++) {
        struct digest pcr = {{0}};

        for (size_t k = 0; k < ARRAY_SIZE(orders[i]) && orders[i][k]; k++) {
            pcr_extend(&pcr, orders[i][k]);
        }
        if (digest_equal(&pcr, value)) {
            return true;
        }
    }
    return false;
}

static enum status value_check(const struct closed_image *images, size_t count,
                               enum image_role role, unsigned pcr, const struct digest *value,
                               struct refusal *refusal)
{
    if (!(HOST_PROFILE_IMAGE_PCRS >> pcr & 1)) {
        return STATUS_OK;
    }
    for (size_t i = 0; i < count; i++) {
        if (images[i].identity.role == role &&
            (pcr == PCR_APPLICATIONS ? is_only_application(&images[i].digest, value)
                                     : digest_equal(&images[i].pcrs.values[pcr], value))) {
            return STATUS_OK;
        }
    }
    return refuse(refusal, REFUSAL_NOT_CLOSED,
                  "PCR %u may be %s, which none of the given %s images yields when the firmware "
                  "starts it directly under Secure Boot",
                  pcr, hex_short(digest_view(value)).text, image_role_name(role));
}

enum status closed_images_check_members(const struct closed_image *images, size_t count,
                                        const struct pcr_policy *policy,
                                        struct refusal *ret_refusal)
{
    const uint32_t open = (HOST_PROFILE_FIRMWARE_PCRS | HOST_PROFILE_IMAGE_PCRS) & ~policy->listed;

    if (open) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED, "members may have any value in PCR %s",
                      pcr_names(open).text);
    }
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        for (size_t i = 0; i < policy->allowed[pcr].count; i++) {
            TRY(value_check(images, count, IMAGE_MEMBER, pcr, &policy->allowed[pcr].values[i],
                            ret_refusal));
        }
    }
    return STATUS_OK;
}

static enum status bank_check(const struct closed_image *images, size_t count,
                              const struct pcr_bank *bank, struct refusal *refusal)
{
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        TRY(value_check(images, count, IMAGE_NODE, pcr, &bank->values[pcr], refusal));
    }
    return STATUS_OK;
}

enum status closed_images_check_set(const struct closed_image *images, size_t count,
                                    const struct reference_set *set, struct refusal *ret_refusal)
{
    struct pcr_bank bank;

    TRY(host_profile_check(set, ret_refusal));
    pcr_bank_reset(&bank);
    for (size_t i = 0; i < set->events.step_count; i++) {
        const struct event_step *step = &set->events.steps[i];

        if (HOST_PROFILE_IMAGE_PCRS >> step->pcr & 1) {
            pcr_extend(&bank.values[step->pcr], &step->digests[0]);
        }
    }
    TRY(bank_check(images, count, &bank, ret_refusal));
    for (size_t i = 0; i < count; i++) {
        if (bank_check(&images[i], 1, &bank, NULL) == STATUS_OK &&
            digest_equal(&images[i].identity.perimeter_id, &set->host_profile)) {
            return STATUS_OK;
        }
    }
    return refuse(ret_refusal, REFUSAL_NOT_CLOSED,
                  "the set mixes images, or names another perimeter than its image");
}

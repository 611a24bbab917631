#include "cli/policy/closed_image.h"

#include "lib/base/text.h"
#include "lib/predict/uki.h"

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
    if (ret_image->identity.is_diagnostic) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED,
                      "it is a diagnostic image, whose console shows the kernel's messages; build "
                      "it without --diagnostic");
    }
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

static enum status refuse_value(unsigned pcr, const struct digest *value, enum image_role role,
                                struct refusal *refusal)
{
    return refuse_about(refusal, REFUSAL_NOT_CLOSED,
                        (struct finding_texts){pcr == PCR_BOOT_PATH ? "PCR 4" : "", "", ""},
                        "PCR %u may be %s, which none of the given %s images yields when the "
                        "firmware starts it directly under Secure Boot",
                        pcr, hex_short(digest_view(value)).text, image_role_name(role));
}

/* `events` lead to the value. They are NULL for a member. */
static enum status value_check(const struct closed_hosts *hosts,
                               const struct event_sequence *events, unsigned pcr,
                               const struct digest *value, struct refusal *refusal)
{
    const enum image_role role = events ? IMAGE_NODE : IMAGE_MEMBER;
    enum status status = HOST_PROFILE_IMAGE_PCRS >> pcr & 1 ? STATUS_NOT_FOUND : STATUS_OK;

    for (size_t i = 0; i < hosts->image_count && status == STATUS_NOT_FOUND; i++) {
        const struct closed_image *image = &hosts->images[i];

        if (image->identity.role != role) {
            continue;
        }
        if (pcr != PCR_BOOT_PATH) {
            status = digest_equal(&image->pcrs.values[pcr], value) ? STATUS_OK : STATUS_NOT_FOUND;
        } else if (events) {
            status = closed_firmware_check_events(hosts->firmware, &image->digest, events, refusal);
        } else {
            status = closed_firmware_check_value(hosts->firmware, &image->digest, value, refusal);
        }
    }
    return status == STATUS_NOT_FOUND ? refuse_value(pcr, value, role, refusal) : status;
}

enum status closed_hosts_check_members(const struct closed_hosts *hosts,
                                       const struct pcr_policy *policy, struct refusal *ret_refusal)
{
    const uint32_t open = (HOST_PROFILE_FIRMWARE_PCRS | HOST_PROFILE_IMAGE_PCRS) & ~policy->listed;

    if (open) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED, "members may have any value in PCR %s",
                      pcr_names(open).text);
    }
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        for (size_t i = 0; i < policy->allowed[pcr].count; i++) {
            TRY(value_check(hosts, NULL, pcr, &policy->allowed[pcr].values[i], ret_refusal));
        }
    }
    return STATUS_OK;
}

static enum status events_check(const struct closed_hosts *hosts,
                                const struct event_sequence *events, struct refusal *refusal)
{
    struct pcr_bank bank;

    pcr_bank_reset(&bank);
    for (size_t i = 0; i < events->step_count; i++) {
        const struct event_step *step = &events->steps[i];

        if (step->digest_count > 0) {
            pcr_extend(&bank.values[step->pcr], &step->digests[0]);
        }
    }
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        TRY(value_check(hosts, events, pcr, &bank.values[pcr], refusal));
    }
    return STATUS_OK;
}

enum status closed_hosts_check_set(const struct closed_hosts *hosts,
                                   const struct reference_set *set, struct refusal *ret_refusal)
{
    TRY(host_profile_check(set, ret_refusal));
    TRY(events_check(hosts, &set->events, ret_refusal));
    for (size_t i = 0; i < hosts->image_count; i++) {
        const struct closed_hosts one = {&hosts->images[i], 1, hosts->firmware};

        if (events_check(&one, &set->events, NULL) == STATUS_OK &&
            digest_equal(&hosts->images[i].identity.perimeter_id, &set->host_profile)) {
            return STATUS_OK;
        }
    }
    return refuse(ret_refusal, REFUSAL_NOT_CLOSED,
                  "the set mixes images, or names another perimeter than its image");
}

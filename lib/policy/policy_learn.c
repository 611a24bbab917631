/* What a good boot shows, as a policy. */
#include "lib/policy/policy.h"

void policy_learn_secure_boot(struct policy *policy, struct view event_log, uint32_t *pcrs)
{
    struct refusal objection;

    policy->wants_secure_boot =
        (*pcrs >> PCR_SECURE_BOOT & 1) &&
        secure_boot_learn(event_log, &policy->secure_boot, &objection) == STATUS_OK &&
        event_sequence_learn(event_log, 1u << PCR_SECURE_BOOT, &policy->pin_names, &objection) ==
            STATUS_OK;
    if (policy->wants_secure_boot) {
        *pcrs &= ~(1u << PCR_SECURE_BOOT);
    }
}

enum status policy_check_boot(const struct policy *policy, struct refusal *refusal)
{
    struct refusal objection;
    enum status status = event_sequence_check_roles(&policy->events, &objection);

    return status == STATUS_REFUSED
               ? refuse(refusal, REFUSAL_EVENT_MISSING,
                        "it measures no %s, or does so into a PCR that is not judged, and so no "
                        "host fits: start a kernel that measures (Linux 6.1) from UEFI or by GRUB "
                        "with its tpm module, or judge values alone (--values)",
                        objection.finding.expected)
               : status;
}

/* Only where the initrd alone is missing: what does not measure a command line would not tell of an
 * initrd either. */
static void no_initrd_learn(struct event_sequence *events, const struct good_boot *boot)
{
    struct event_sequence without = *events;

    without.has_no_initrd = true;
    without.covered |= boot->judged_pcrs & 1u << PCR_INITRD;
    if (!event_log_tells_of_initrd(boot->event_log) &&
        event_sequence_check_roles(&without, NULL) == STATUS_OK) {
        *events = without;
    }
}

/* Of those that were asked for, the PCRs that the log extends. */
static enum status events_learn(struct policy *policy, const struct good_boot *boot,
                                struct refusal *refusal)
{
    struct pcr_bank replayed;
    uint32_t covered;

    policy->events.covered = boot->judged_pcrs; /* without steps no boot fits */
    TRY(event_log_replay(boot->event_log, &replayed, refusal));
    covered = boot->judged_pcrs & replayed.mask;
    policy_learn_secure_boot(policy, boot->event_log, &covered);
    if (covered) {
        TRY(event_sequence_learn(boot->event_log, covered, &policy->events, refusal));
    }
    no_initrd_learn(&policy->events, boot);
    return policy_check_boot(policy, refusal);
}

struct file_pupil {
    struct policy *policy;
    size_t unread_count;
};

static enum status entry_learn(void *context, uint64_t number, const struct ima_entry *entry,
                               struct refusal *refusal)
{
    struct file_pupil *pupil = context;
    struct digest digest;

    (void)refusal;
    if (number == 1) {
        return STATUS_OK; /* boot_aggregate */
    }
    if (view_is_zero(entry->file_digest)) {
        pupil->unread_count++;
        return STATUS_OK;
    }
    /* A set holds SHA-256 alone; a file that was hashed otherwise has to be signed. */
    return digest_of_view(entry->file_digest, &digest) == STATUS_OK
               ? policy_add_file(pupil->policy, entry->path, &digest)
               : STATUS_OK;
}

enum status policy_learn(struct policy *policy, const struct good_boot *boot,
                         size_t *ret_unread_count, struct refusal *refusal)
{
    struct file_pupil pupil = {.policy = policy};
    struct ima_state ima = {0};

    if (boot->firmware != 0) {
        TRY(policy_add_firmware(policy, boot->firmware));
    }
    if (boot->event_log.size > 0) {
        TRY(events_learn(policy, boot, refusal));
    }
    if (boot->ima_log.size > 0) {
        policy->judges_files = true;
        TRY(ima_replay(&ima, boot->ima_log, &boot->quoted_ima_pcr, entry_learn, &pupil, refusal));
    }
    *ret_unread_count = pupil.unread_count;
    return STATUS_OK;
}

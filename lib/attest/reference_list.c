#include "lib/attest/reference_list.h"

#include "lib/attest/event_log.h"
#include "lib/attest/host_profile.h"

uint32_t reference_list_mask(const struct reference_list *list)
{
    uint32_t mask = 0;

    for (size_t i = 0; i < list->count; i++) {
        mask |= reference_set_mask(list->sets[i]);
    }
    return mask;
}

struct reference_list reference_list_of_files(const struct reference_list *list)
{
    struct reference_list judges = {0};

    for (size_t i = 0; i < list->count; i++) {
        if (list->sets[i]->has_files) {
            judges.sets[judges.count++] = list->sets[i];
        }
    }
    return judges;
}

struct log_need reference_list_needs_event_log(const struct reference_list *list)
{
    struct log_need need = {.by_all = list->count > 0};

    for (size_t i = 0; i < list->count; i++) {
        bool is_needed = reference_set_judged_pcrs(list->sets[i]) != 0;

        need.by_any |= is_needed;
        need.by_all &= is_needed;
    }
    return need;
}

struct log_need reference_list_needs_ima_log(const struct reference_list *list)
{
    size_t count = reference_list_of_files(list).count;

    return (struct log_need){.by_any = count > 0, .by_all = count > 0 && count == list->count};
}

struct digest reference_list_digest(const struct reference_list *list,
                                    const struct reference_set *accepted_by)
{
    struct sha256 hash;

    if (list->count == 0) {
        return (struct digest){{0}};
    }
    sha256_init(&hash);
    for (size_t i = 0; i < list->count; i++) {
        sha256_update(&hash, digest_view(&list->sets[i]->digest));
    }
    sha256_update(&hash, digest_view(&accepted_by->digest));
    return sha256_final(&hash);
}

bool reference_list_is(const struct reference_list *list, const struct digest *digest,
                       const struct reference_set **ret_accepted_by)
{
    *ret_accepted_by = NULL;
    if (list->count == 0) {
        return view_is_zero(digest_view(digest));
    }
    for (size_t i = 0; i < list->count; i++) {
        struct digest candidate = reference_list_digest(list, list->sets[i]);

        if (digest_equal(&candidate, digest)) {
            *ret_accepted_by = list->sets[i];
            return true;
        }
    }
    return false;
}

/* The event log has to lead to the PCRs whose events are judged, and to those of the boot whose
 * values are listed. The others may be extended by the running system as well (systemd does so with
 * PCR 11), or by the firmware without an event, and are judged by their values. */
static enum status set_check_boot(const struct reference_set *set, uint64_t firmware,
                                  struct view event_log, const struct pcr_bank *quoted,
                                  struct refusal *refusal)
{
    uint32_t judged = reference_set_judged_pcrs(set), listed = pcr_policy_mask(&set->pcrs);

    if (reference_set_mask(set) == 0) {
        return refuse(refusal, REFUSAL_POLICY_MISSING, "the policy %s judges no PCR", set->name);
    }
    TRY(reference_set_check_firmware(set, firmware, refusal));
    if (judged) {
        TRY(event_log_appraise(event_log, quoted,
                               judged | (listed & PCR_MASK_BOOT & ~(uint32_t)PCR_MASK_VENDOR),
                               refusal));
    }
    /* Before the sequence: "Secure Boot is off" says more than "another digest". */
    if (set->has_secure_boot) {
        TRY(secure_boot_check(&set->secure_boot, event_log, refusal));
    }
    if (set->has_events) {
        TRY(event_sequence_check(&set->events, event_log, refusal));
    }
    return set->pcrs.listed ? pcr_policy_check(&set->pcrs, quoted, refusal) : STATUS_OK;
}

/* Decides between sets that accept the same boot. */
static unsigned precedence(const struct reference_set *set)
{
    return host_profile_holds(set) ? 2 : !set->has_files;
}

enum status reference_list_check_boot(const struct reference_list *list, uint64_t firmware,
                                      struct view event_log, const struct pcr_bank *quoted,
                                      const struct reference_set **ret_set, struct refusal *refusal)
{
    const struct reference_set *accepted_by = NULL;

    for (size_t i = 0; i < list->count; i++) {
        const struct reference_set *set = list->sets[i];
        enum status status;

        if (accepted_by && precedence(set) <= precedence(accepted_by)) {
            continue;
        }
        status = set_check_boot(set, firmware, event_log, quoted, refusal);
        if (status == STATUS_OK) {
            accepted_by = set;
        } else if (status != STATUS_REFUSED) {
            return status;
        }
    }
    *ret_set = accepted_by;
    return accepted_by || list->count == 0 ? STATUS_OK : STATUS_REFUSED;
}

enum status reference_list_check_file(const struct reference_list *list, uint64_t number,
                                      const struct ima_entry *entry, struct refusal *refusal)
{
    enum status status = STATUS_OK;

    for (size_t i = 0; i < list->count; i++) {
        status = ima_policy_check(&list->sets[i]->files, number, entry, refusal);
        if (status != STATUS_REFUSED) {
            break;
        }
    }
    return status;
}

/* `policy try`: evidence that was kept, appraised offline. */
#include "cli/common/certificate_files.h"
#include "cli/common/output.h"
#include "cli/policy/evidence_folder.h"
#include "cli/policy/policy_commands.h"
#include "cli/policy/policy_file.h"

#include "lib/attest/objections.h"
#include "lib/base/time_text.h"
#include "lib/policy/policy_remedy.h"

/* Of what a boot shows. */
static const struct column columns[] = {
    {"REASON", "reason", 0}, {"SUBJECT", "subject", 0},           {"EXPECTED", "expected", 0},
    {"SEEN", "seen", 0},     {"WOULD ACCEPT", "would_accept", 0}, {"DETAIL", "detail", COLUMN_WIDE},
    {NULL, NULL, 0},
};
/* Of a quote, a key or a log that does not hold, which is about no single thing. */
static const struct column plain_columns[] = {
    {"REASON", "reason", 0},
    {"DETAIL", "detail", 0},
    {NULL, NULL, 0},
};

static void add_reason(void *context, const struct refusal *refusal)
{
    struct value *list = context, *object = value_object();
    char remedy[REMEDY_SIZE];

    value_set_string(object, "reason", refusal_name(refusal->code));
    value_set_string(object, "sentence", refusal_sentence(refusal->code));
    value_set_string(object, "subject", refusal->finding.subject);
    value_set_string(object, "expected", refusal->finding.expected);
    value_set_string(object, "seen", refusal->finding.seen);
    value_set_string(object, "detail", refusal->detail);
    value_set_string(object, "would_accept",
                     policy_remedy(refusal->code, &refusal->finding, remedy) ? remedy : NULL);
    value_add(list, object);
}

/* The quote and its logs hold, and what they show is what was refused: then there may be more. */
static bool is_about_the_boot(enum refusal_code code)
{
    return code == REFUSAL_EVENT_UNEXPECTED || code == REFUSAL_EVENT_MISSING ||
           code == REFUSAL_SECURE_BOOT || code == REFUSAL_FILE_NOT_ALLOWED ||
           code == REFUSAL_IMA_VIOLATION || code == REFUSAL_PCR_NOT_ALLOWED ||
           code == REFUSAL_FIRMWARE;
}

static void add_all_reasons(const struct cli *cli, struct value *reasons,
                            const struct reference_set *set, const struct evidence_folder *folder,
                            const struct refusal *first)
{
    size_t count = 0;
    struct pcr_bank pcrs;
    struct quoted_boot boot = {
        .firmware = folder->firmware,
        .pcrs = &pcrs,
        .event_log = bytes_view(&folder->event_log),
        .ima_log = bytes_view(&folder->ima_log),
    };

    if (is_about_the_boot(first->code) &&
        pcr_bank_of_view(bytes_view(&folder->pcr_values), folder->pcr_mask, &pcrs) == STATUS_OK) {
        count = reference_set_objections(set, &boot, add_reason, reasons);
    }
    if (count == 0) {
        add_reason(reasons, first);
    }
    if (count > OBJECTION_COUNT_MAX) {
        note(cli, "%zu more reasons are not shown", count - OBJECTION_COUNT_MAX);
    }
}

/* Whose TPM it has to be, and when; `cas` holds what *ret_trust points to. */
static enum exit_code trust_load(const struct cli *cli, struct evidence_folder *folder,
                                 struct certificate_list *cas, struct ek_trust *ret_trust)
{
    OWN(certificate_list) struct certificate_list untrusted = {0};
    const char *at = option_value_at(cli, "at", 0);

    CLI_TRY(certificate_files_load(cli, "ca", EK_CA_COUNT_MAX, cas));
    *ret_trust = (struct ek_trust){.cas = cas->items,
                                   .ca_count = cas->count,
                                   .now_s = now_s(),
                                   .accepts_expired = option_is_set(cli, "accept-expired-ek")};
    if (cas->count == 0) {
        return at || ret_trust->accepts_expired || option_is_set(cli, "intermediate")
                   ? report_usage(cli, "--intermediate, --at and --accept-expired-ek need --ca")
                   : EXIT_DONE;
    }
    if (at && time_parse(view_string(at), &ret_trust->now_s) != STATUS_OK) {
        return report_usage(
            cli, "--at: %s is not a time such as 2030-01-31 or 2030-01-31T12:00:00Z", at);
    }
    CLI_TRY(certificate_files_load(cli, "intermediate", CERTIFICATE_LIST_COUNT_MAX, &untrusted));
    return evidence_folder_sort_certificates(cli, folder, &untrusted);
}

static enum exit_code answer(const struct cli *cli, const struct reference_set *set,
                             const struct refusal *first, struct value *reasons,
                             uint64_t ek_not_after_s)
{
    OWN(value) struct value *object = value_object();
    bool accepted = value_count(reasons) == 0;
    enum exit_code exit_code = EXIT_DONE;

    if (cli->format == FORMAT_JSON || cli->format == FORMAT_YAML) {
        value_set_string(object, "verdict", accepted ? "accepted" : "refused");
        value_set_string(object, "policy", set->name);
        value_set_hex(object, "digest", digest_view(&set->digest));
        value_set_time(object, "ek_not_after", ek_not_after_s);
        value_set(object, "reasons", reasons);
        CLI_TRY(output_object(cli, object, columns));
    } else if (accepted) {
        note(cli, "accepted by policy %s", set->name);
        value_free(reasons);
    } else {
        note(cli, "refused by policy %s: %s", set->name, refusal_sentence(first->code));
        exit_code = output_list(cli, reasons, first->finding.subject[0] ? columns : plain_columns);
        value_free(reasons);
    }
    return exit_code != EXIT_DONE ? exit_code : accepted ? EXIT_DONE : EXIT_UNTRUSTED;
}

enum exit_code policy_try_run(struct cli *cli)
{
    OWN(reference_set) struct reference_set *set = NULL;
    OWN(evidence_folder) struct evidence_folder folder = {0};
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(certificate_list) struct certificate_list cas = {0};
    struct appraisal appraisal = {0};
    struct ek_trust trust = {0};
    struct value *reasons;
    enum exit_code exit_code = reference_file_open(cli, argument_at(cli, 0), &set, NULL);
    enum status status;

    if (exit_code == EXIT_DONE) {
        exit_code = evidence_folder_load(cli, argument_at(cli, 1), &folder);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = trust_load(cli, &folder, &cas, &trust);
    }
    if (exit_code != EXIT_DONE) {
        /* Whatever could not be read, and why: there is no verdict. */
        return exit_code == EXIT_USAGE ? exit_code : EXIT_FAILED;
    }
    status = evidence_folder_appraise(&folder, set, &trust, &appraisal, &refusal);
    if (status == STATUS_NOT_FOUND) {
        return report(cli, EXIT_FAILED, "", "%s", refusal.detail);
    }
    if (status != STATUS_OK && status != STATUS_REFUSED) {
        return report_status(cli, "appraise the evidence", status);
    }
    if (cas.count == 0) {
        note(cli, "without --ca, the TPM's manufacturer is not verified");
    } else if (!trust.accepts_expired && ek_ends_soon(appraisal.ek_not_after_s, trust.now_s)) {
        char end[TIME_TEXT_SIZE];

        time_print(appraisal.ek_not_after_s, end);
        note(cli, "its EK certificate ends at %s; " EK_EXPIRED_REMEDY, end);
    }
    reasons = value_list();
    if (status == STATUS_REFUSED) {
        add_all_reasons(cli, reasons, set, &folder, &refusal);
    }
    return answer(cli, set, &refusal, reasons, appraisal.ek_not_after_s);
}

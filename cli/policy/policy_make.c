#include "cli/policy/policy_make.h"

#include "cli/common/output.h"
#include "cli/policy/node_evidence.h"

#include "lib/base/format.h"
#include "lib/client/base/files.h"
#include "lib/policy/node_files.h"
#include "lib/protocol/vm/tenancy.h"

enum { OF_ONE_MACHINE = 1 << 1 | 1 << 5 };

enum exit_code policy_begin(const struct cli *cli, const char *default_name,
                            struct policy **ret_policy)
{
    const char *name = option_value(cli, "name"), *out = option_value(cli, "out");
    OWN(policy) struct policy *policy = policy_new();

    if (!policy) {
        return report_status(cli, "make a policy", STATUS_NO_MEMORY);
    }
    if (out && file_exists(out) && !option_is_set(cli, "force")) {
        return report(cli, EXIT_FAILED, "give another --out; --force replaces it",
                      "cannot write the policy: %s exists already", out);
    }
    if (policy_set_name(policy, view_string(name ? name : default_name)) != STATUS_OK) {
        return report_usage(cli, "a policy's name has letters, digits, '-', '_' and '.'");
    }
    *ret_policy = TAKE(policy);
    return EXIT_DONE;
}

static enum status evidence_check(const struct evidence_folder *folder, struct appraisal *appraisal,
                                  struct refusal *refusal)
{
    OWN(pcr_policy) struct pcr_policy policy = {0};
    struct evidence_view evidence = evidence_folder_view(folder);
    struct tpm_public ak;
    struct pcr_bank bank;

    if (tpm_public_parse(evidence.ak_public, &ak) != STATUS_OK) {
        return refuse(refusal, REFUSAL_AK_ATTRIBUTES, "quote/ak.tpmt is not a TPMT_PUBLIC");
    }
    if (pcr_bank_of_view(evidence.pcr_values, folder->pcr_mask, &bank) != STATUS_OK) {
        return refuse(refusal, REFUSAL_QUOTE_DIGEST,
                      "quote/pcrs_quoted.bin does not match the quote");
    }
    for (uint32_t pcr = 0; pcr < PCR_COUNT; pcr++) {
        if (folder->pcr_mask >> pcr & 1) {
            TRY(pcr_policy_allow(&policy, pcr, &bank.values[pcr]));
        }
    }
    return appraisal_run(&evidence,
                         &(struct appraisal_inputs){.policy = &policy,
                                                    .qualifying = bytes_view(&folder->qualifying),
                                                    .ak_trust = AK_TRUST_BY_NAME,
                                                    .expected_ak = &ak.name,
                                                    .now_s = now_s()},
                         appraisal, refusal);
}

enum exit_code good_evidence_load(const struct cli *cli, const char *path,
                                  struct evidence_folder *ret_folder,
                                  struct appraisal *ret_appraisal)
{
    OWN(evidence_folder) struct evidence_folder folder = {0};
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct appraisal appraisal;
    enum status status;

    CLI_TRY(evidence_named_load(cli, path, &folder));
    status = evidence_check(&folder, &appraisal, &refusal);
    if (status != STATUS_OK) {
        return report_about(cli, "learn from", path, status, &refusal);
    }
    *ret_appraisal = appraisal;
    *ret_folder = TAKE(folder);
    return EXIT_DONE;
}

enum status good_log_check(const struct cli *cli, const struct evidence_folder *folder,
                           const struct appraisal *appraisal, struct refusal *refusal)
{
    uint32_t left_out = option_is_set(cli, "this-machine") ? 0 : OF_ONE_MACHINE;

    if (folder->event_log.size == 0) {
        return STATUS_OK;
    }
    return event_log_appraise(bytes_view(&folder->event_log), &appraisal->pcrs,
                              PCR_MASK_BOOT & ~(left_out | PCR_MASK_VENDOR), refusal);
}

uint32_t unexplained_pcrs(const struct evidence_folder *folder, const struct appraisal *appraisal)
{
    struct pcr_bank replayed;

    return event_log_replay(bytes_view(&folder->event_log), &replayed, NULL) == STATUS_OK
               ? pcr_bank_differences(&appraisal->pcrs, &replayed) & PCR_MASK_VENDOR
               : 0;
}

void open_note(const struct cli *cli, const char *about, struct policy *policy, const char *format,
               ...)
{
    char text[2 * REFUSAL_DETAIL_SIZE];

    FORMAT_ARGUMENTS(text, sizeof text, format);
    if (about) {
        note(cli, "%s: %s", about, text);
    } else {
        client_warn(&cli->client, "policy-gap", "%s", text);
    }
    policy_add_remark(policy, text);
}

uint32_t judgeable_pcrs(const struct cli *cli, const char *path,
                        const struct evidence_folder *folder, const struct appraisal *appraisal,
                        struct policy *policy)
{
    enum { NOT_RESET_BY_SYSTEM = 0xffff };
    const struct pcr_bank *quoted = &appraisal->pcrs;
    uint32_t mask = quoted->mask & NOT_RESET_BY_SYSTEM & ~(1u << PCR_IMA | 1u << TENANCY_PCR);
    struct pcr_bank replayed;

    if (mask & OF_ONE_MACHINE && !option_is_set(cli, "this-machine")) {
        note(cli,
             "%s: PCRs 1 and 5 (boot options, NICs, disks) differ between machines, and are not "
             "judged without --this-machine",
             path);
        mask &= ~(uint32_t)OF_ONE_MACHINE;
    }
    if (event_log_replay(bytes_view(&folder->event_log), &replayed, NULL) != STATUS_OK) {
        return mask;
    }
    if (replayed.mask & ~quoted->mask) {
        open_note(cli, path, policy, "PCRs %s are not in the quote, and are not judged",
                  pcr_names(replayed.mask & ~quoted->mask).text);
    }
    if (unexplained_pcrs(folder, appraisal)) {
        note(cli, "%s: the event log does not lead to PCR %s, so the policy pins the value", path,
             pcr_names(unexplained_pcrs(folder, appraisal)).text);
    }
    for (unsigned pcr = PCR_IMA + 1; pcr < PCR_COUNT; pcr++) {
        if (mask >> pcr & 1 && !digest_equal(&replayed.values[pcr], &quoted->values[pcr])) {
            open_note(cli, path, policy, "the running system extended PCR %u, which is not judged",
                      pcr);
            mask &= ~(1u << pcr);
        }
    }
    return mask;
}

void boot_notes(const struct cli *cli, const char *path, struct policy *policy,
                struct view event_log)
{
    OWN(secure_boot_policy) struct secure_boot_policy learned = {0};
    struct refusal objection;
    enum status status = secure_boot_learn(event_log, &learned, &objection);

    if (!policy->wants_secure_boot && status == STATUS_REFUSED) {
        open_note(cli, path, policy, "Secure Boot will not be required: %s", objection.detail);
    }
    if (policy->wants_secure_boot && status == STATUS_OK &&
        secure_boot_check(&learned, event_log, &objection) == STATUS_REFUSED) {
        open_note(cli, path, policy, "not allowed, though this boot has it: %s", objection.detail);
    }
    if (policy->events.has_no_initrd) {
        open_note(cli, path, policy,
                  "no initrd is measured, and the policy says `initrd = none`: make sure that the "
                  "host boots without one");
    }
}

static bool has_value(const struct pcr_policy *policy, uint32_t pcr, const struct digest *value)
{
    for (size_t i = 0; i < policy->allowed[pcr].count; i++) {
        if (digest_equal(&policy->allowed[pcr].values[i], value)) {
            return true;
        }
    }
    return false;
}

/* A value that several boots ended with stands there once: a manifest takes it as it is. */
enum status policy_add_values(struct policy *policy, const struct pcr_bank *bank, uint32_t mask)
{
    for (uint32_t pcr = 0; pcr < PCR_COUNT; pcr++) {
        if ((mask & bank->mask) >> pcr & 1 && !has_value(&policy->pcrs, pcr, &bank->values[pcr])) {
            TRY(pcr_policy_allow(&policy->pcrs, pcr, &bank->values[pcr]));
        }
    }
    return STATUS_OK;
}

static bool is_listed(void *context, const char *path)
{
    const struct policy *policy = ((const struct node_gaps *)context)->policy;
    const struct view wanted = view_string(path);

    for (size_t i = 0; i < policy->file_count; i++) {
        if (view_equal(bytes_view(&policy->files[i].path), wanted)) {
            return true;
        }
    }
    return false;
}

void node_gap_note(void *context, const char *text)
{
    struct node_gaps *gaps = context;

    open_note(gaps->cli, NULL, gaps->policy, "%s", text);
    gaps->count++;
}

void node_gaps_find(struct node_gaps *gaps)
{
    gaps->is_for_nodes =
        node_files_check(&(struct node_file_check){gaps, is_listed, node_gap_note});
}

enum exit_code policy_source_report(const struct cli *cli, const struct policy *policy,
                                    const char *verb, const char *source, enum status status,
                                    const struct refusal *refusal)
{
    if (status == STATUS_TOO_LARGE && policy->file_count == FILE_SET_COUNT_MAX) {
        return report(cli, EXIT_FAILED,
                      "leave out files that hosts never use, or sign the files and name the key "
                      "with `signer`",
                      "cannot %s %s: a policy lists at most %d files", verb, source,
                      FILE_SET_COUNT_MAX);
    }
    return report_about(cli, verb, source, status, refusal);
}

enum exit_code policy_write(const struct cli *cli, const struct policy *policy)
{
    /* The words of `policy compile`. */
    static const struct column columns[] = {
        {"POLICY", "policy", 0}, {"EVENTS", "events", 0},        {"SECURE BOOT", "secure_boot", 0},
        {"FILES", "files", 0},   {"SIZE", "size", COLUMN_BYTES}, {"FILE", "file", 0},
        {NULL, NULL, 0},
    };
    /* PCR values pin Secure Boot's state without a rule about it, so "no" would mislead. */
    static const struct column values_columns[] = {
        {"POLICY", "policy", 0},
        {"SIZE", "size", COLUMN_BYTES},
        {"FILE", "file", 0},
        {NULL, NULL, 0},
    };
    const char *out = option_value(cli, "out");
    OWN(value) struct value *object = value_object();
    OWN(bytes) struct bytes text = {0};
    enum status status = policy_text_print(policy, &text);

    CLI_TRY(cli_check(cli, "print the policy", status));
    if (!out) {
        return output_text(cli, "policy", bytes_view(&text));
    }
    CLI_TRY(option_is_set(cli, "force") ? file_rewrite(&cli->client, out, bytes_view(&text))
                                        : file_create(&cli->client, out, 0644, bytes_view(&text)));
    value_set_string(object, "policy", policy->name);
    value_set_number(object, "events", policy->events.step_count);
    value_set_bool(object, "secure_boot", policy->wants_secure_boot);
    value_set_number(object, "files", policy->file_count);
    value_set_number(object, "size", text.size);
    value_set_string(object, "file", out);
    return output_object(cli, object, option_is_set(cli, "values") ? values_columns : columns);
}

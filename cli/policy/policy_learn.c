/* `policy learn`: what good boots showed, as a policy. */
#include "cli/policy/policy_commands.h"
#include "cli/policy/policy_file.h"
#include "cli/policy/policy_make.h"

#include <stdio.h>

/* A policy in the making. What cannot be learned is a gap in it; the command ends with the first,
 * once the rest is written. */
struct lesson {
    const struct cli *cli;
    struct policy *policy;
    const char *gap_path; /* NULL: there is none */
    struct refusal gap;
    bool knows_software; /* some evidence had the list of its node's software */
};

/* Takes a refusal for a gap, and hands any other status on. */
static enum status gap_note(struct lesson *lesson, const char *path, enum status status,
                            const struct refusal *refusal, const char *what)
{
    char text[2 * REFUSAL_DETAIL_SIZE];

    if (status != STATUS_REFUSED) {
        return status;
    }
    (void)snprintf(text, sizeof text, "%s (%s): %s", what, refusal_name(refusal->code),
                   refusal->detail);
    policy_add_remark(lesson->policy, text);
    if (!lesson->gap_path) {
        lesson->gap_path = path;
        lesson->gap = *refusal;
    }
    return STATUS_OK;
}

/* A firmware that does not use the SHA-256 bank leaves it the same in every boot. */
static bool firmware_measured(const struct pcr_bank *quoted)
{
    for (unsigned pcr = 0; pcr <= PCR_SECURE_BOOT; pcr++) {
        if ((quoted->mask >> pcr & 1) && !digest_is_zero(&quoted->values[pcr])) {
            return true;
        }
    }
    return false;
}

/* By its events; by its values where that is asked for, or where the log does not lead to them. */
static enum status boot_learn(struct lesson *lesson, const char *path,
                              const struct evidence_folder *folder,
                              const struct appraisal *appraisal, struct refusal *refusal)
{
    const struct cli *cli = lesson->cli;
    struct policy *policy = lesson->policy;
    struct good_boot boot = {.event_log = bytes_view(&folder->event_log)};
    enum status status = good_log_check(cli, folder, appraisal, refusal);
    size_t unread_count;

    if (status != STATUS_OK && !firmware_measured(&appraisal->pcrs)) {
        return status;
    }
    boot.judged_pcrs = judgeable_pcrs(cli, path, folder, appraisal, policy);
    if (option_is_set(cli, "values")) {
        if (status == STATUS_REFUSED) {
            open_note(cli, path, policy, "the event log does not explain these values: %s",
                      refusal->detail);
        }
        return policy_add_values(policy, &appraisal->pcrs, boot.judged_pcrs);
    }
    if (status != STATUS_OK) {
        TRY(gap_note(lesson, path, status, refusal, "PCR values are used instead of events"));
        return policy_add_values(policy, &appraisal->pcrs, boot.judged_pcrs);
    }
    TRY(policy_add_values(policy, &appraisal->pcrs, unexplained_pcrs(folder, appraisal)));
    boot.judged_pcrs &= ~unexplained_pcrs(folder, appraisal);
    status = policy_learn(policy, &boot, &unread_count, refusal);
    TRY(gap_note(lesson, path, status, refusal, "the boot"));
    if (boot.event_log.size > 0) {
        boot_notes(cli, path, policy, boot.event_log);
    }
    return STATUS_OK;
}

static enum status files_learn(struct lesson *lesson, const char *path,
                               const struct evidence_folder *folder,
                               const struct appraisal *appraisal)
{
    const struct good_boot boot = {
        .ima_log =
            folder->pcr_mask >> PCR_IMA & 1 ? bytes_view(&folder->ima_log) : (struct view){0},
        .firmware = option_is_set(lesson->cli, "firmware") ? folder->firmware : 0,
        .quoted_ima_pcr = appraisal->pcrs.values[PCR_IMA],
    };
    struct refusal refusal;
    size_t unread_count = 0;
    enum status status = policy_learn(lesson->policy, &boot, &unread_count, &refusal);

    if (unread_count > 0) {
        open_note(lesson->cli, path, lesson->policy,
                  "%zu files were written while they were measured, or opened so that IMA could "
                  "not read them (O_DIRECT); a host that does so is refused unless the policy "
                  "excepts them (except_violation, except_file)",
                  unread_count);
    }
    return gap_note(lesson, path, status, &refusal, "no file is learned from a log");
}

/* IMA's log lacks whatever the node has not needed yet. */
static enum exit_code software_learn(struct lesson *lesson, const char *path,
                                     const struct evidence_folder *folder)
{
    OWN(policy) struct policy *software = NULL;
    const size_t count_before = lesson->policy->file_count;

    CLI_TRY(node_software_open(lesson->cli, path, folder, &software));
    if (!software) {
        return EXIT_DONE;
    }
    for (size_t i = 0; i < software->file_count; i++) {
        const struct policy_file *file = &software->files[i];
        enum status status =
            policy_add_file(lesson->policy, bytes_view(&file->path), &file->digest);

        if (status != STATUS_OK) {
            return policy_source_report(lesson->cli, lesson->policy, "learn from", path, status,
                                        &(struct refusal){0});
        }
    }
    lesson->knows_software = true;
    note(lesson->cli, "%s: added %zu files that the node has not used yet", path,
         lesson->policy->file_count - count_before);
    return EXIT_DONE;
}

static void software_check(const struct lesson *lesson)
{
    struct node_gaps gaps = {.cli = lesson->cli, .policy = lesson->policy};

    node_gaps_find(&gaps);
    if (gaps.is_for_nodes && !lesson->knows_software) {
        open_note(lesson->cli, NULL, lesson->policy,
                  "programs and libraries that the node has not used yet are missing: run "
                  "`nodeagent --save-evidence=DIR` on a node of this release, and add --from DIR");
    }
}

static enum exit_code evidence_learn(struct lesson *lesson, const char *path, bool is_first)
{
    OWN(evidence_folder) struct evidence_folder folder = {0};
    const struct cli *cli = lesson->cli;
    bool says_values = option_is_set(cli, "values");
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct appraisal appraisal;
    enum status status;

    CLI_TRY(good_evidence_load(cli, path, &folder, &appraisal));
    if (is_first || says_values) {
        status = boot_learn(lesson, path, &folder, &appraisal, &refusal);
    } else {
        status = good_log_check(cli, &folder, &appraisal, &refusal);
        status =
            gap_note(lesson, path, status, &refusal, "files come from a boot that no log explains");
    }
    if (status == STATUS_OK && !says_values) {
        status = files_learn(lesson, path, &folder, &appraisal);
    }
    if (status != STATUS_OK) {
        return policy_source_report(cli, lesson->policy, "learn from", path, status, &refusal);
    }
    return lesson->policy->judges_files ? software_learn(lesson, path, &folder) : EXIT_DONE;
}

/* What no log showed is not judged, and who gets such a policy has to know. */
static enum exit_code logs_check(const struct cli *cli, struct policy *policy)
{
    static const char hint[] =
        "a node sends only the logs that its policies check, including staged sets";
    bool judges_boot =
        policy->events.covered != 0 || policy->wants_secure_boot || policy->pcrs.listed;

    if (!judges_boot && !policy->judges_files) {
        return report(cli, EXIT_FAILED, hint,
                      "there is nothing to learn: the evidence has neither an event log nor an IMA "
                      "log under its quote");
    }
    if (!judges_boot) {
        open_note(cli, NULL, policy,
                  "any boot is accepted: the first evidence has no event log; %s", hint);
    }
    if (!policy->judges_files) {
        open_note(cli, NULL, policy,
                  "any file is accepted: no evidence has an IMA log under its quote; %s", hint);
    }
    return EXIT_DONE;
}

enum exit_code policy_learn_run(struct cli *cli)
{
    OWN(policy) struct policy *policy = NULL;
    struct lesson lesson = {.cli = cli};

    if (!option_value_at(cli, "from", 0)) {
        return report_usage(cli, "--from EVIDENCE is missing: a directory with a good boot's "
                                 "evidence, or the name of a node to fetch it from");
    }
    if (option_is_set(cli, "values") && option_is_set(cli, "firmware")) {
        return report_usage(cli, "--values cannot be combined with --firmware");
    }
    CLI_TRY(policy_begin(cli, "learned", &policy));
    lesson.policy = policy;
    for (size_t i = 0; option_value_at(cli, "from", i); i++) {
        CLI_TRY(evidence_learn(&lesson, option_value_at(cli, "from", i), i == 0));
    }
    if (!option_is_set(cli, "values")) {
        software_check(&lesson);
        CLI_TRY(logs_check(cli, policy));
    }
    CLI_TRY(policy_write(cli, policy));
    if (!lesson.gap_path) {
        return EXIT_DONE;
    }
    note(cli, "what could be learned is written; its comments (`# open:`) say what could not");
    return report_about(cli, "learn from", lesson.gap_path, STATUS_REFUSED, &lesson.gap);
}

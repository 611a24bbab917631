/* `policy compile` and `policy lint`: texts of policies, offline. */
#include "cli/commands.h"
#include "cli/common/files.h"
#include "cli/common/output.h"
#include "cli/policy/policy_file.h"

#include "lib/policy/policy_lint.h"

#include <limits.h>
#include <stdio.h>

static const struct column columns[] = {
    {"POLICY", "policy", 0}, {"DIGEST", "digest", 0},   {"SIZE", "size", COLUMN_BYTES},
    {"PCRS", "pcrs", 0},     {"EVENTS", "events", 0},   {"SECURE BOOT", "secure_boot", 0},
    {"FILES", "files", 0},   {"SIGNERS", "signers", 0}, {"FIRMWARE", "firmware", 0},
    {"FILE", "file", 0},     {NULL, NULL, 0},
};

static void describe(struct value *object, const struct reference_set *set)
{
    uint32_t mask = reference_set_mask(set);
    char pcrs[3 * PCR_COUNT + 1] = "";
    size_t used = 0;

    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        if (mask >> pcr & 1) {
            used += (size_t)snprintf(pcrs + used, sizeof pcrs - used, used ? ",%u" : "%u", pcr);
        }
    }
    value_set_string(object, "policy", set->name);
    value_set_hex(object, "digest", digest_view(&set->digest));
    value_set_string(object, "pcrs", pcrs);
    value_set_number(object, "events", set->events.step_count);
    value_set_bool(object, "secure_boot", set->has_secure_boot);
    value_set_number(object, "files", set->files.files.count);
    value_set_number(object, "signers", set->files.signer_count);
    value_set_number(object, "firmware", set->firmware_count);
}

/* --- policy compile, policy lint --- */

/* An older set gives way, and nothing else: least of all the text that is compiled. */
static enum exit_code set_write(const struct cli *cli, const char *path, struct view set)
{
    OWN(reference_set) struct reference_set *older = NULL;
    OWN(bytes) struct bytes present = {0};

    if (file_exists(path)) {
        CLI_TRY(file_load(cli, path, POLICY_TEXT_SIZE_MAX, &present));
    }
    if (present.data && reference_set_open(bytes_view(&present), &older, NULL) != STATUS_OK) {
        return report(cli, EXIT_FAILED, "remove it, or give another --out",
                      "cannot write the reference set: %s exists already, and is none", path);
    }
    return file_rewrite(cli, path, set);
}

static enum exit_code policy_compile_run(struct cli *cli)
{
    const char *path = argument_at(cli, 0), *out = option_value(cli, "out");
    OWN(reference_set) struct reference_set *set = NULL;
    OWN(bytes) struct bytes bytes = {0};
    OWN(value) struct value *object = value_object();
    char beside[PATH_MAX];

    CLI_TRY(reference_file_open(cli, path, &set, &bytes));
    (void)snprintf(beside, sizeof beside, "%s.set", path);
    out = out ? out : beside;
    CLI_TRY(set_write(cli, out, bytes_view(&bytes)));
    describe(object, set);
    value_set_number(object, "size", bytes.size);
    value_set_string(object, "file", out);
    value_set(object, "open", reference_set_findings(cli, set, NULL));
    return output_object(cli, object, columns);
}

static enum exit_code software_load(const struct cli *cli, const char *path,
                                    struct policy **ret_software)
{
    OWN(evidence_folder) struct evidence_folder evidence = {0};

    CLI_TRY(evidence_folder_load(cli, path, &evidence));
    if (evidence.software.size == 0) {
        return report(cli, EXIT_FAILED,
                      "run `nodeagent --save-evidence=DIR` on a node of this release",
                      "%s has no list of a node's software", path);
    }
    return node_software_open(cli, path, &evidence, ret_software);
}

static enum exit_code policy_lint_run(struct cli *cli)
{
    static const struct column lint_columns[] = {
        {"CODE", "code", 0}, {"OPEN", "text", 0}, {NULL, NULL, 0}};
    OWN(reference_set) struct reference_set *set = NULL;
    OWN(value) struct value *findings = NULL;
    OWN(policy) struct policy *software = NULL;

    CLI_TRY(reference_file_open(cli, argument_at(cli, 0), &set, NULL));
    if (option_value(cli, "evidence")) {
        CLI_TRY(software_load(cli, option_value(cli, "evidence"), &software));
    }
    cli->quiet = true; /* They are what is answered. */
    findings = reference_set_findings(cli, set, software);
    return output_list(cli, findings, lint_columns);
}

/* --- the commands --- */

#define POLICY_VALUES_OPTION                                                                       \
    {                                                                                              \
        "values", 0, NULL, "values of PCRs alone, as the policy of a manifest's members has them"  \
    }
#define POLICY_TEXT_OPTIONS                                                                        \
    {"out", 0, "FILE", "where the text goes (standard output)"},                                   \
    {                                                                                              \
        "force", 0, NULL, "replace that file"                                                      \
    }
#define POLICY_THIS_MACHINE_OPTION                                                                 \
    {                                                                                              \
        "this-machine", 0, NULL, "judge PCRs 1 and 5 too, which no other machine has alike"        \
    }
#define MANIFEST_TEXT_OPTION                                                                       \
    {                                                                                              \
        "manifest", 0, "FILE", "the manifest's text, which becomes that of the next version"       \
    }
#define DRY_RUN_OPTION                                                                             \
    {                                                                                              \
        "dry-run", 0, NULL, "show what would change, and write nothing"                            \
    }
OPTIONS(policy_download_options) = {
    {"out", 0, "FILE", "where the set goes"},
    OPTIONS_END,
};
OPTIONS(policy_learn_options) = {
    {"from", 0, "EVIDENCE",
     "a folder with a good boot's evidence, or a node to ask for it; may be repeated"},
    {"name", 0, "NAME", "the policy's name (learned)"},
    {"firmware", 0, NULL, "allow the TPM's firmware version only"},
    POLICY_THIS_MACHINE_OPTION,
    POLICY_VALUES_OPTION,
    POLICY_TEXT_OPTIONS,
    OPTIONS_END,
};
OPTIONS(policy_predict_options) = {
    {"image", 0, "FILE", "the unified kernel image that hosts are going to boot"},
    {"like", 0, "EVIDENCE", "a good boot of such a machine, whatever its kernel; or a node"},
    {"root", 0, "DIR", "allow the files of an unpacked root; may be repeated"},
    {"package", 0, "FILE", "allow the files of a Debian package; may be repeated"},
    {"no-files", 0, NULL, "say nothing of files"},
    {"name", 0, "NAME", "the policy's name (predicted)"},
    {"firmware", 0, NULL, "allow the TPM's firmware version only"},
    POLICY_THIS_MACHINE_OPTION,
    POLICY_VALUES_OPTION,
    POLICY_TEXT_OPTIONS,
    OPTIONS_END,
};
OPTIONS(policy_compile_options) = {
    {"out", 0, "FILE", "where the reference set goes (POLICY.set)"},
    OPTIONS_END,
};
OPTIONS(policy_lint_options) = {
    {"evidence", 0, "DIR", "also check all software of the node that saved this evidence"},
    OPTIONS_END,
};
OPTIONS(policy_stage_options) = {MANIFEST_TEXT_OPTION, DRY_RUN_OPTION, OPTIONS_END};
OPTIONS(policy_enable_options) = {
    MANIFEST_TEXT_OPTION,
    {"others-until", 0, "TIME", "the sets enforced so far hold until then"},
    DRY_RUN_OPTION,
    OPTIONS_END,
};
OPTIONS(policy_try_options) = {
    {"ca", 0, "FILE", "CAs of the TPM's manufacturer, PEM or DER; may be repeated"},
    {"intermediate", 0, "FILE", "CAs below those, not trusted by themselves; may be repeated"},
    {"at", 0, "TIME", "judge the certificates as of then, not now"},
    {"accept-expired-ek", 0, NULL, "as with `accept_expired_ek = yes` in the manifest"},
    OPTIONS_END,
};
OPTIONS(policy_diff_options) = {
    {"evidence", 0, "DIR", "say whether NEW changes the verdict on this evidence; may be repeated"},
    {"nodes", 0, NULL, "the same of every live node, which is asked for fresh evidence"},
    OPTIONS_END,
};

const struct cli_command policy_commands[] = {
    {"policy", "learn", "", 0, 0, "make a policy of what good boots show",
     "Events and Secure Boot of the first --from, files of all. The quotes and logs are checked.\n"
     "Evidence that `nodeagent --save-evidence` wrote adds the software that the node may use "
     "later.\n"
     "What cannot be learned is a comment (`# open:`); the rest is written, and it ends with 3.\n"
     "Look at the text before you trust it: it allows whatever ran there.",
     policy_learn_options, policy_learn_run},
    {"policy", "predict", "", 0, 0, "make a policy for an image that was not booted yet",
     "The firmware's events come from --like, those of kernel, command line and initrd from the\n"
     "image, and the files from its initrd, from roots and from packages. Warns of a node's\n"
     "programs, libraries and firmware that none of them holds.",
     policy_predict_options, policy_predict_run},
    {"policy", "compile", "POLICY", 1, 1, "compile a policy's text into a reference set",
     "A manifest names the set by its digest. Says what the policy leaves open.",
     policy_compile_options, policy_compile_run},
    {"policy", "lint", "POLICY", 1, 1, "say what a policy leaves open",
     "Also names the programs and firmware of a node that the policy lacks; with --evidence, the\n"
     "libraries and kernel modules too.",
     policy_lint_options, policy_lint_run},
    {"policy", "try", "POLICY EVIDENCE", 2, 2, "appraise kept evidence by a policy, offline",
     "POLICY is a text or a reference set, EVIDENCE a folder. Ends with 0 where it is accepted,\n"
     "with 3 where it is refused, with 1 where it cannot be read or does not show what is judged.\n"
     "Every reason is shown, of the events of each PCR the first that does not fit: add the lines\n"
     "that would accept them (`or` after the expected event, `event` before it), and try again.",
     policy_try_options, policy_try_run},
    {"policy", "diff", "OLD NEW", 2, 2, "show how two policies differ, and for which hosts",
     "Each is a text or a compiled set; texts are compared by their statements, which -v shows. "
     "For\n"
     "each host it says newly-accepted, newly-refused (and why), unchanged, or unknown where its\n"
     "evidence does not show what a policy judges. Ends with 0 whatever the difference.",
     policy_diff_options, policy_diff_run},
    {"policy", "stage", "NAME SET", 2, 2, "name a set in a manifest: appraised, not enforced",
     "SET is a policy's text, a compiled set or its digest. Nodes are appraised by it besides, "
     "and\n"
     "`node get` says what would come of it.",
     policy_stage_options, policy_stage},
    {"policy", "enable", "NAME SET", 2, 2, "name a set in a manifest: hosts may be as it says",
     "Beside the sets that are enforced already: a host has to fit one of them. Nodes are "
     "appraised\n"
     "again at their next renewals.",
     policy_enable_options, policy_enable},
    {"policy", "rollback", "NAME SET", 2, 2, "take a set out of a manifest again", NULL,
     policy_stage_options, policy_rollback},
    {"policy", "upload", "FILE...", 1, ARGUMENT_COUNT_MAX,
     "give the coordinator reference sets that a manifest is to name",
     "Each is a reference set, or a policy's text. Prints their digests. What was interrupted "
     "goes\n"
     "on where it stopped; what is there already is not sent again.",
     NULL, policy_upload},
    {"policy", "list", "", 0, 0, "list the reference sets, and the policies that name them",
     "STATE is complete, uploading, or missing where the manifest names one that is not there.\n"
     "ACCEPTS and REFUSES count the nodes that a staged set would; `node get` says why.\n"
     "ATTENTION tells of a set that ends within five days, or has ended, while nodes rest on it.",
     NULL, policy_list},
    {"policy", "download", "DIGEST", 1, 1, "get a reference set, to appraise hosts by oneself",
     "What comes is compared with the digest.", policy_download_options, policy_download},
    {0},
};

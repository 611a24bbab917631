/* `policy compile` and `policy lint`: texts of policies, offline. */
#include "cli/common/connect.h"
#include "cli/common/output.h"
#include "cli/policy/policy_commands.h"
#include "cli/policy/policy_file.h"

#include "lib/attest/host_profile.h"
#include "lib/client/base/files.h"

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
    value_set_bool(object, "host_profile", host_profile_holds(set));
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
        CLI_TRY(file_load(&cli->client, path, POLICY_TEXT_SIZE_MAX, &present));
    }
    if (present.data && reference_set_open(bytes_view(&present), &older, NULL) != STATUS_OK) {
        return report(
            cli, EXIT_FAILED, "remove it, or give another --out",
            "cannot write the reference set: %s exists already, and is not a reference set", path);
    }
    return file_rewrite(&cli->client, path, set);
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
    cli->client.quiet = true; /* They are what is answered. */
    findings = reference_set_findings(cli, set, software);
    return output_list(cli, findings, lint_columns);
}

/* --- the commands --- */

#define POLICY_VALUES_OPTION                                                                       \
    {                                                                                              \
        "values", 0, NULL,                                                                         \
            "write only PCR values, which is the form that a manifest's policy for members has"    \
    }
#define POLICY_TEXT_OPTIONS                                                                        \
    {"out", 0, "FILE", "write the text to this file (default: standard output)"},                  \
    {                                                                                              \
        "force", 0, NULL, "overwrite the output file"                                              \
    }
#define POLICY_THIS_MACHINE_OPTION                                                                 \
    {                                                                                              \
        "this-machine", 0, NULL, "also check PCRs 1 and 5, which differ from machine to machine"   \
    }
#define MANIFEST_TEXT_OPTION                                                                       \
    {                                                                                              \
        "manifest", 0, "FILE",                                                                     \
            "the manifest's text, which is edited in place for the next version"                   \
    }
#define DRY_RUN_OPTION                                                                             \
    {                                                                                              \
        "dry-run", 0, NULL, "show what would change, and write nothing"                            \
    }
OPTIONS(policy_upload_options) = {OLD_EPOCH_OPTION, OPTIONS_END};
OPTIONS(policy_download_options) = {
    {"out", 0, "FILE", "write the reference set to this file"},
    OPTIONS_END,
};
OPTIONS(policy_learn_options) = {
    {"from", 0, "EVIDENCE",
     "a directory with the evidence of a good boot, or a node to fetch it from; repeatable"},
    {"name", 0, "NAME", "the policy's name (default: learned)"},
    {"firmware", 0, NULL, "allow only this version of the TPM's firmware"},
    POLICY_THIS_MACHINE_OPTION,
    POLICY_VALUES_OPTION,
    POLICY_TEXT_OPTIONS,
    OPTIONS_END,
};
OPTIONS(policy_predict_options) = {
    {"image", 0, "FILE",
     "the unified kernel image that the hosts will boot; repeatable with --values"},
    {"like", 0, "EVIDENCE",
     "the evidence of a good boot of the same kind of machine, with any kernel, or a node to fetch "
     "it from; repeatable with --values"},
    {"root", 0, "DIR", "allow the files in this unpacked root file system; repeatable"},
    {"package", 0, "FILE", "allow the files in this Debian package; repeatable"},
    {"no-files", 0, NULL, "make a policy that does not check files"},
    {"name", 0, "NAME", "the policy's name (default: predicted)"},
    {"firmware", 0, NULL, "allow only this version of the TPM's firmware"},
    POLICY_THIS_MACHINE_OPTION,
    POLICY_VALUES_OPTION,
    POLICY_TEXT_OPTIONS,
    OPTIONS_END,
};
OPTIONS(policy_compile_options) = {
    {"out", 0, "FILE", "write the reference set to this file (default: POLICY.set)"},
    OPTIONS_END,
};
OPTIONS(policy_lint_options) = {
    {"evidence", 0, "DIR", "also check all software of the node that saved this evidence"},
    OPTIONS_END,
};
OPTIONS(policy_stage_options) = {MANIFEST_TEXT_OPTION, DRY_RUN_OPTION, OPTIONS_END};
OPTIONS(policy_enable_options) = {
    MANIFEST_TEXT_OPTION,
    {"others-until", 0, "TIME", "let the sets that are already enforced expire at this time"},
    DRY_RUN_OPTION,
    OPTIONS_END,
};
OPTIONS(policy_try_options) = {
    {"ca", 0, "FILE", "CA certificates of the TPM manufacturer, in PEM or DER; repeatable"},
    {"intermediate", 0, "FILE",
     "intermediate CA certificates, which are not trusted on their own; repeatable"},
    {"at", 0, "TIME", "check the certificates as of this time (default: now)"},
    {"accept-expired-ek", 0, NULL,
     "accept an expired EK certificate, as the manifest's `accept_expired_ek = yes` does"},
    OPTIONS_END,
};
OPTIONS(policy_diff_options) = {
    {"evidence", 0, "DIR", "show whether NEW changes the verdict on this evidence; repeatable"},
    {"nodes", 0, NULL,
     "fetch fresh evidence from every live node, and show whether NEW changes its verdict"},
    OPTIONS_END,
};

const struct cli_command policy_commands[] = {
    {"policy", "learn", "", 0, 0, "create a policy from evidence of good boots",
     "The policy takes the boot events and the Secure Boot state from the first --from, and "
     "the files from all of them. The quotes and logs are verified. Evidence from `nodeagent "
     "--save-evidence` also contributes the software that the node may use later.\n"
     "If something cannot be learned, the command marks it with an `# open:` comment, writes "
     "the rest, and exits with status 3.\n"
     "Review the policy before you trust it, because it allows whatever ran on those machines.\n"
     "Example:\n"
     "  tccpctl policy learn --from n1.boot --name compute --out compute.policy",
     policy_learn_options, policy_learn_run},
    {"policy", "predict", "", 0, 0, "create a policy for an image not yet booted",
     "The firmware's events come from --like. The events of the kernel, the command line and "
     "the initrd come from --image. The files come from the image's initrd, from --root and "
     "from --package.\n"
     "The command warns if none of these contains a program, library or firmware file that a "
     "node needs.\n"
     "For a closed node image, the policy claims the host profile. Make one policy for each image "
     "and each model of server. For the members' policy, use --values, and repeat --image for each "
     "image that they may boot and --like for each model.\n"
     "Example:\n"
     "  tccpctl policy predict --image linux.efi --like n1.boot --root rootfs",
     policy_predict_options, policy_predict_run},
    {"policy", "compile", "POLICY", 1, 1, "compile a policy's text into a reference set",
     "A manifest names a reference set by its digest. The command also reports what the policy "
     "leaves unchecked.",
     policy_compile_options, policy_compile_run},
    {"policy", "lint", "POLICY", 1, 1, "report what a policy leaves unchecked",
     "The command also names the programs and firmware files that a node needs and the policy "
     "lacks. With --evidence, it checks the libraries and kernel modules too.",
     policy_lint_options, policy_lint_run},
    {"policy", "try", "POLICY EVIDENCE", 2, 2, "appraise saved evidence against a policy",
     "POLICY is a policy's text or a reference set, and EVIDENCE is a directory. The command "
     "works offline. It exits with status 0 if the evidence is accepted, and with status 3 if "
     "it is refused. It exits with status 1 if the evidence cannot be read, or lacks something "
     "that the policy checks.\n"
     "The command shows every reason for a refusal, but only the first mismatching event of "
     "each PCR. Add the lines that would accept these events (`or` after the expected event, "
     "or `event` before it), and try again.\n"
     "Example:\n"
     "  tccpctl policy try compute.policy n1.boot --ca root.pem",
     policy_try_options, policy_try_run},
    {"policy", "diff", "OLD NEW", 2, 2, "compare two policies and their effect on hosts",
     "OLD and NEW can each be a policy's text or a reference set. Texts are compared statement "
     "by statement, and -v shows the statements.\n"
     "Each host is reported as newly-accepted, newly-refused (with the reason) or unchanged. "
     "It is reported as unknown if its evidence lacks something that a policy checks. The "
     "command exits with status 0 even if the policies differ.\n"
     "Example:\n"
     "  tccpctl policy diff old.policy new.policy --nodes",
     policy_diff_options, policy_diff_run},
    {"policy", "stage", "NAME SET", 2, 2, "add a set to a manifest without enforcing it",
     "NAME is a policy in the manifest. SET is a policy's text, a reference set or its digest. "
     "Nodes are also appraised against a staged set, but the result has no effect. `node get` "
     "shows that result.\n"
     "Example:\n"
     "  tccpctl policy stage compute new.policy --manifest manifest",
     policy_stage_options, policy_stage},
    {"policy", "enable", "NAME SET", 2, 2, "add a set to a manifest and enforce it",
     "The set is enforced alongside those that are already enabled, and a host must match one "
     "of them. Each node is appraised again at its next lease renewal.\n"
     "Example:\n"
     "  tccpctl policy enable compute new.policy --manifest manifest",
     policy_enable_options, policy_enable},
    {"policy", "rollback", "NAME SET", 2, 2, "remove a reference set from a manifest", NULL,
     policy_stage_options, policy_rollback},
    {"policy", "upload", "FILE...", 1, ARGUMENT_COUNT_MAX,
     "upload reference sets to the coordinator",
     "Each FILE is a reference set or a policy's text. The command prints the digests by which "
     "a manifest can name the sets. An interrupted upload resumes where it stopped, and a set "
     "that is already there is not sent again.",
     policy_upload_options, policy_upload},
    {"policy", "list", "", 0, 0, "list the reference sets and their policies",
     "STATE is complete or uploading, or missing if the manifest names a set that was not "
     "uploaded. ACCEPTS and REFUSES count the nodes that a staged set would accept and refuse, "
     "and `node get` shows why. ATTENTION warns if nodes depend on a set that has expired or "
     "expires within five days.",
     NULL, policy_list},
    {"policy", "download", "DIGEST", 1, 1, "download a reference set",
     "Use the set to appraise hosts yourself with `policy try`. The download is verified "
     "against DIGEST.",
     policy_download_options, policy_download},
    {0},
};

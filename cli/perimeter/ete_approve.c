/*
 * `ete approve`: reviews and signs an approval from `site apply`. Offline.
 *
 * Invariants:
 * - It makes no decision of its own. It unpacks the files, and runs `ete sign`, `ete endorse` or
 *   `ete recover`.
 * - The images, the inventory, the challenge and the root come from the key holder, and never from
 *   the approval. There is always a member image, so the epoch is checked as closed.
 */
#include "cli/common/output.h"
#include "cli/perimeter/closed_review.h"
#include "cli/perimeter/ledger.h"
#include "cli/perimeter/perimeter_commands.h"

#include "lib/base/descriptor.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/approval.h"
#include "lib/perimeter/strict_mode.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define SIGNED_NAME "signed"
#define BUNDLE_NAME "bundle.tccp"

struct approving {
    struct cli *cli;
    const Tccp__Approval *approval;
    char key_path[PATH_MAX];
    struct root_files root;
    char directory[PATH_MAX];
    bool is_temporary;
    /* The command that does the work, and the memory of its options. */
    struct cli inner;
    struct option_spec specs[OPTION_COUNT_MAX];
    char *paths[OPTION_COUNT_MAX + 7];
    size_t path_count;
};

static void approving_free(struct approving *job)
{
    DIR *listing = job->is_temporary ? opendir(job->directory) : NULL;

    for (const struct dirent *entry; listing && (entry = readdir(listing));) {
        (void)unlinkat(dirfd(listing), entry->d_name, 0);
    }
    if (listing) {
        (void)closedir(listing);
        (void)rmdir(job->directory);
    }
    for (size_t i = 0; i < job->path_count; i++) {
        free(job->paths[i]);
    }
    root_files_free(&job->root);
}
DEFINE_OWN_VALUE(approving, approving_free)

/* The path lives as long as the job. */
static const char *path_keep(struct approving *job, const char *directory, const char *name)
{
    ASSERT(job->path_count < ARRAY_SIZE(job->paths));
    ASSERT(asprintf(&job->paths[job->path_count], "%s/%s", directory, name) > 0);
    return job->paths[job->path_count++];
}

/* Without an option, the path becomes the command's argument. */
static enum exit_code inner_give(struct approving *job, const char *option, const char *path)
{
    struct cli *inner = &job->inner;

    if (!option) {
        inner->arguments[0] = path;
        return EXIT_DONE;
    }
    if (inner->option_count == OPTION_COUNT_MAX) {
        return report(job->cli, EXIT_FAILED, "use --unpack, and then `ete sign` or `ete endorse`",
                      "the approval has too many parts");
    }
    job->specs[inner->option_count] = (struct option_spec){option, 0, "FILE", ""};
    inner->options[inner->option_count] =
        (struct given_option){&job->specs[inner->option_count], path};
    inner->option_count++;
    return EXIT_DONE;
}

static enum exit_code part_give(struct approving *job, const char *option, const char *name,
                                ProtobufCBinaryData content)
{
    const char *path;

    if (content.len == 0) {
        return EXIT_DONE;
    }
    path = path_keep(job, job->directory, name);
    CLI_TRY(file_create(&job->cli->client, path, 0600, protobuf_view(content)));
    return inner_give(job, option, path);
}

static enum exit_code parts_give(struct approving *job, const char *option, const char *suffix,
                                 const ProtobufCBinaryData *contents, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        CLI_TRY(part_give(job, option, phrase_of("%zu.%s", i + 1, suffix).text, contents[i]));
    }
    return EXIT_DONE;
}

/* The approval only proposes strict mode or its lapse. The holder's ledger has the last word. */
static enum exit_code strict_unpack(struct approving *job)
{
    const Tccp__Approval *approval = job->approval;

    if (approval->proposes_strict || approval->proposes_lapse) {
        CLI_TRY(inner_give(job, approval->proposes_strict ? "strict" : "lapse", ""));
    }
    if (approval->signed_strict.len > 0) {
        CLI_TRY(file_create(&job->cli->client,
                            path_keep(job, job->directory, SIGNED_NAME STRICT_SUFFIX), 0600,
                            protobuf_view(approval->signed_strict)));
    }
    return part_give(job, "strict-statement", "strict-statement", approval->strict);
}

static enum exit_code parts_unpack(struct approving *job)
{
    const Tccp__Approval *approval = job->approval;
    const bool is_manifest = approval->manifest.len > 0;
    const struct phrase statement =
        phrase_of("%s/" SIGNED_NAME CLOSED_MEMBERS_SUFFIX, job->directory);

    CLI_TRY(part_give(job, NULL, "manifest", approval->manifest));
    CLI_TRY(part_give(job, NULL, "request", approval->request));
    CLI_TRY(part_give(job, NULL, "recovery", approval->recovery));
    CLI_TRY(part_give(job, is_manifest ? "bundle" : "manifest", BUNDLE_NAME, approval->bundle));
    CLI_TRY(part_give(job, "closed", "statement", approval->closed));
    CLI_TRY(strict_unpack(job));
    if (!option_is_set(job->cli, "backup")) {
        CLI_TRY(part_give(job, "backup", "coordinator.backup", approval->backup));
    }
    CLI_TRY(parts_give(job, "with", "policy", approval->policies, approval->n_policies));
    CLI_TRY(parts_give(job, "like", "eventlog", approval->event_logs, approval->n_event_logs));
    CLI_TRY(parts_give(job, "confirmation", "confirmation", approval->confirmations,
                       approval->n_confirmations));
    if (approval->signed_closed.len > 0) {
        CLI_TRY(file_create(&job->cli->client, statement.text, 0600,
                            protobuf_view(approval->signed_closed)));
    }
    return approval->signed_document.len > 0
               ? part_give(job, "out", SIGNED_NAME, approval->signed_document)
               : inner_give(job, "out", path_keep(job, job->directory, SIGNED_NAME));
}

static enum exit_code images_give(struct approving *job, const char *role, char *const *versions,
                                  size_t count)
{
    const char *builds = option_value(job->cli, "builds");
    char beside[PATH_MAX], perimeter[PERIMETER_ID_TEXT_SIZE], here[PATH_MAX];

    path_beside(job->key_path, "images", sizeof beside, beside);
    builds = builds ? builds : beside;
    /* The hint's command runs in another directory. */
    if (*builds != '/' && getcwd(here, sizeof here)) {
        builds = path_keep(job, here, builds);
    }
    perimeter_id_print(&job->root.root.id, perimeter);
    for (size_t i = 0; i < count; i++) {
        const char *path = path_keep(job, builds, phrase_of("%s/%s.efi", versions[i], role).text);

        if (!file_exists(path)) {
            return report(
                job->cli, EXIT_NOT_FOUND,
                phrase_of("in sources that you trust, run `appliance/build --perimeter %s "
                          "--variant %s --version %s --out %s/%s`, with the further "
                          "options that `site apply` has printed, such as --nts-server, if the key "
                          "holders agree to them",
                          perimeter, job->approval->variant, versions[i], builds, versions[i])
                    .text,
                "this needs your own build of the %s image %s, and there is no %s", role,
                versions[i], path);
        }
        CLI_TRY(inner_give(job, "image", path));
    }
    return EXIT_DONE;
}

/* With an older manifest, the operator could hide that something removed since then comes back. */
static enum exit_code previous_give(struct approving *job, struct view ledger,
                                    const struct manifest *previous)
{
    return previous->version == ledger_highest(ledger, LEDGER_MANIFEST) &&
                   ledger_has(ledger, LEDGER_MANIFEST, previous->version, &previous->digest)
               ? inner_give(job, "previous", path_keep(job, job->directory, BUNDLE_NAME))
               : EXIT_DONE;
}

/* The operator could present a renewal as a founding, but the ledger remembers the founding. */
static enum exit_code renewal_review(const struct approving *job, struct view ledger,
                                     const struct manifest *manifest)
{
    if (job->approval->closed.len == 0 &&
        !ledger_has(ledger, LEDGER_ENDORSEMENT, manifest->epoch, NULL)) {
        return EXIT_DONE;
    }
    if (!option_is_set(job->cli, "challenge")) {
        return report_usage(job->cli, "this renews the endorsement, so give the key holders' "
                                      "challenge as --challenge");
    }
    if (!option_is_set(&job->inner, "backup")) {
        client_alert(&job->cli->client, "backup-missing",
                     "the approval has no backup of the coordinator, so your share of the seed is "
                     "not tested; give one as --backup");
    }
    return EXIT_DONE;
}

/* The operator has chosen the manifest, and an older one could bring back a revoked host. */
static enum exit_code recovery_manifest_review(const struct approving *job, struct view ledger,
                                               const struct manifest *manifest)
{
    const uint64_t last = ledger_highest(ledger, LEDGER_MANIFEST);

    if (option_is_set(job->cli, "allow-behind") || manifest->version > last ||
        ledger_has(ledger, LEDGER_MANIFEST, last, &manifest->digest)) {
        return EXIT_DONE;
    }
    return report(job->cli, EXIT_UNTRUSTED,
                  "if the key holders agree that yours was never applied, add --allow-behind",
                  "the recovery is for manifest %" PRIu64
                  ", which is not the last one that this key has signed (version %" PRIu64 ")",
                  manifest->version, last);
}

static enum exit_code history_review(struct approving *job)
{
    OWN(manifest_file) struct manifest_file file = {.manifest = NULL};
    OWN(bytes) struct bytes ledger = {0};

    if (job->approval->bundle.len == 0) {
        return EXIT_DONE;
    }
    CLI_TRY(manifest_file_load(job->cli, phrase_of("%s/" BUNDLE_NAME, job->directory).text, &file));
    CLI_TRY(ledger_load(job->cli, job->key_path, &ledger));
    if (job->approval->recovery.len > 0) {
        return recovery_manifest_review(job, bytes_view(&ledger), file.manifest);
    }
    return job->approval->manifest.len > 0
               ? previous_give(job, bytes_view(&ledger), file.manifest)
               : renewal_review(job, bytes_view(&ledger), file.manifest);
}

static enum exit_code bundle_adopt(struct approving *job)
{
    enum exit_code exit_code;

    if (job->approval->bundle.len == 0) {
        return report_usage(job->cli, "--adopt is for a running perimeter, and this approval has "
                                      "no manifest in force; use `tccpctl ete inventory`");
    }
    exit_code = inventory_adopt(&job->inner, phrase_of("%s/" BUNDLE_NAME, job->directory).text);
    if (exit_code == EXIT_UNTRUSTED) {
        note(job->cli,
             "An approval that withdraws images or replaces the seed lacks parts of the "
             "manifest in force. In that case, get state/bundle.tccp and the nodes' "
             "state/*.policy from the operator, and use `tccpctl ete inventory --adopt`.");
    }
    return exit_code;
}

/* The inner command's answer would name a temporary file. */
static enum exit_code inner_run(struct approving *job)
{
    OWN(fd) int output = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
    OWN(fd) int nothing = open("/dev/null", O_WRONLY | O_CLOEXEC);
    enum exit_code exit_code;

    if (output < 0 || dup2(nothing, STDOUT_FILENO) < 0) {
        return report_errno(job->cli, "redirect", "standard output");
    }
    if (job->approval->recovery.len > 0) {
        exit_code = ete_recover(&job->inner);
    } else {
        exit_code =
            job->approval->manifest.len > 0 ? ete_sign(&job->inner) : ete_endorse(&job->inner);
    }
    (void)fflush(stdout);
    (void)dup2(output, STDOUT_FILENO);
    return exit_code;
}

static enum exit_code signatures_store(const struct approving *job, const char *path)
{
    static const struct column columns[] = {
        {"FILE", "file", 0},           {"DOCUMENT", "document", 0}, {"SIGNATURES", "signatures", 0},
        {"THRESHOLD", "threshold", 0}, {"COMPLETE", "complete", 0}, {NULL, NULL, 0}};
    const struct phrase signed_path = phrase_of("%s/" SIGNED_NAME, job->directory);
    const struct phrase closed_path = phrase_of("%s" CLOSED_MEMBERS_SUFFIX, signed_path.text);
    const struct phrase strict_path = phrase_of("%s" STRICT_SUFFIX, signed_path.text);
    const struct client_context *client = &job->cli->client;
    OWN(bytes) struct bytes content = {0}, statement = {0}, strict = {0}, packed = {0};
    OWN(value) struct value *object = value_object();
    Tccp__Approval approval = *job->approval;
    bool is_complete;

    CLI_TRY(file_load(client, signed_path.text, APPROVAL_SIZE_MAX, &content));
    if (file_exists(closed_path.text)) {
        CLI_TRY(file_load(client, closed_path.text, APPROVAL_SIZE_MAX, &statement));
    }
    if (file_exists(strict_path.text)) {
        CLI_TRY(file_load(client, strict_path.text, APPROVAL_SIZE_MAX, &strict));
    }
    approval.signed_strict = protobuf_data(bytes_view(&strict));
    approval.signed_document = protobuf_data(bytes_view(&content));
    approval.signed_closed = protobuf_data(bytes_view(&statement));
    CLI_TRY(cli_check(job->cli, "pack the approval",
                      protobuf_pack(&approval.base, APPROVAL_SIZE_MAX, &packed)));
    CLI_TRY(file_rewrite(client, path, bytes_view(&packed)));
    is_complete = approval_signature_count(&approval) >= job->root.root.threshold;
    note(job->cli, "Give %s to %s.", path, is_complete ? "the operator" : "the next key holder");
    value_set_string(object, "file", path);
    value_set_string(object, "document", approval_subject(&approval));
    value_set_number(object, "signatures", approval_signature_count(&approval));
    value_set_number(object, "threshold", job->root.root.threshold);
    value_set_bool(object, "complete", is_complete);
    return output_object(job->cli, object, columns);
}

static enum exit_code only_unpack(struct approving *job, const char *directory)
{
    CLI_TRY(path_extend(&job->cli->client, directory, "", job->directory));
    CLI_TRY(folder_make(&job->cli->client, directory));
    CLI_TRY(parts_unpack(job));
    note(job->cli, "The parts are in %s. Nothing was signed.", directory);
    return EXIT_DONE;
}

bool ete_is_approving(const struct cli *cli)
{
    return cli->command->run == ete_approve;
}

enum exit_code ete_approve(struct cli *cli)
{
    const char *path = argument_at(cli, 0);
    OWN(approving) struct approving job = {.cli = cli, .inner = *cli};
    OWN(approval) Tccp__Approval *approval = NULL;
    OWN(bytes) struct bytes content = {0};
    enum status status;

    CLI_TRY(file_load(&cli->client, path, APPROVAL_SIZE_MAX, &content));
    status = approval_parse(bytes_view(&content), &approval);
    if (status != STATUS_OK) {
        return report(cli, EXIT_FAILED,
                      status == STATUS_UNSUPPORTED
                          ? "use a newer tccpctl"
                          : "an approval is a binary file from `tccpctl site apply`, which must be "
                            "copied unchanged; sign other files with `tccpctl ete "
                            "sign` or `tccpctl ete endorse`",
                      "%s is not an approval%s", path,
                      status == STATUS_UNSUPPORTED ? " that this release can read"
                                                   : ", or is damaged");
    }
    job.approval = approval;
    if (option_is_set(cli, "unpack")) {
        return only_unpack(&job, option_value(cli, "unpack"));
    }
    CLI_TRY(signing_key_path(cli, job.key_path));
    CLI_TRY(root_files_load(cli, job.key_path, &job.root));
    /* A backup from before a succession can need more shares than its order needs signatures. */
    if (approval->recovery.len == 0 &&
        approval_signature_count(approval) >= job.root.root.threshold) {
        return report(cli, EXIT_FAILED,
                      "give it to the operator; if you were asked to sign something new, ask for "
                      "the current file",
                      "the %s in %s already has all its signatures", approval_subject(approval),
                      path);
    }
    if (approval->recovery.len == 0) {
        CLI_TRY(
            images_give(&job, "member", approval->member_versions, approval->n_member_versions));
        CLI_TRY(images_give(&job, "node", approval->node_versions, approval->n_node_versions));
    }
    (void)snprintf(job.directory, sizeof job.directory, "/tmp/tccp-approval-XXXXXX");
    job.is_temporary = mkdtemp(job.directory) != NULL;
    if (!job.is_temporary) {
        return report_errno(cli, "create a directory in", "/tmp");
    }
    CLI_TRY(parts_unpack(&job));
    CLI_TRY(history_review(&job));
    CLI_TRY(option_is_set(cli, "adopt") ? bundle_adopt(&job) : EXIT_DONE);
    CLI_TRY(inner_run(&job));
    return signatures_store(&job, path);
}

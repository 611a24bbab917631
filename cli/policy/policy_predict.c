/* `policy predict`: what a host will measure, from the image that it is going to boot, offline. */
#include "cli/policy/closed_image.h"
#include "cli/policy/file_measurements.h"
#include "cli/policy/library_index.h"
#include "cli/policy/policy_commands.h"
#include "cli/policy/policy_make.h"

#include "lib/client/base/files.h"
#include "lib/predict/boot.h"
#include "lib/predict/uki.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

enum { PROGRESS_FILE_COUNT = 1000 };

/* --- the boot --- */

/* What images are verified with is the new image's business; the keys stay the machine's.
 * *pcrs as of policy_learn_secure_boot(). */
static enum status secure_boot_predict(const struct prediction *prediction, struct view good_log,
                                       struct policy *policy, uint32_t *pcrs)
{
    struct digest_set *authority = &policy->secure_boot.pins[SECURE_BOOT_AUTHORITY];

    policy_learn_secure_boot(policy, good_log, pcrs);
    if (!policy->wants_secure_boot) {
        return STATUS_OK;
    }
    digest_set_free(authority);
    *authority = (struct digest_set){0};
    for (size_t i = 0; i < prediction->count; i++) {
        if (prediction->events[i].type == EVENT_EFI_VARIABLE_AUTHORITY) {
            TRY(digest_set_add(authority, &prediction->events[i].digest));
        }
    }
    return STATUS_OK;
}

static enum status values_add(const struct prediction *prediction, struct view good_log,
                              uint32_t judgeable, struct policy *policy, struct refusal *refusal)
{
    struct pcr_bank bank;

    TRY(boot_predict_values(good_log, prediction, &bank, refusal));
    return policy_add_values(policy, &bank, judgeable);
}

static enum status events_add(const struct prediction *prediction, struct view good_log,
                              uint32_t judgeable, struct policy *policy, struct refusal *refusal)
{
    uint32_t judged = 0;
    bool has_initrd = false;

    for (size_t i = 0; i < prediction->count; i++) {
        judged |= 1u << prediction->events[i].pcr;
        has_initrd |= prediction->events[i].role == EVENT_ROLE_INITRD;
    }
    judged &= judgeable;
    TRY(secure_boot_predict(prediction, good_log, policy, &judged));
    TRY(prediction_sequence(prediction, judged, &policy->events));
    policy->events.has_no_initrd = !has_initrd;
    return policy_check_boot(policy, refusal);
}

/* --- the files --- */

struct gatherer {
    const struct cli *cli;
    struct policy *policy;
    const char *what;
    bool shows_progress;
    struct library_index *libraries;
};

static enum status add_file(void *context, struct view path, const struct digest *digest,
                            uint64_t size)
{
    const struct gatherer *gatherer = context;

    (void)size;
    return policy_add_file(gatherer->policy, path, digest);
}

static enum status inspect_file(void *context, struct view name, struct view content)
{
    const struct gatherer *gatherer = context;

    return library_index_add(gatherer->libraries, name, content);
}

static void show_progress(void *context, uint64_t file_count, uint64_t byte_count)
{
    const struct gatherer *gatherer = context;

    if (gatherer->shows_progress && file_count % PROGRESS_FILE_COUNT == 0) {
        (void)fprintf(stderr, "\r%s: %llu files, %llu MiB", gatherer->what,
                      (unsigned long long)file_count, (unsigned long long)(byte_count >> 20));
    }
}

static struct file_visitor visitor_of(struct gatherer *gatherer, const char *what)
{
    gatherer->what = what;
    return (struct file_visitor){gatherer, add_file, show_progress, inspect_file};
}

static enum exit_code ended(const struct gatherer *gatherer, size_t count_before,
                            enum status status, const struct refusal *refusal)
{
    if (gatherer->shows_progress) {
        (void)fprintf(stderr, "\r");
    }
    if (status != STATUS_OK) {
        return policy_source_report(gatherer->cli, gatherer->policy, "read", gatherer->what, status,
                                    refusal);
    }
    note(gatherer->cli, "%s: %zu files", gatherer->what,
         gatherer->policy->file_count - count_before);
    return EXIT_DONE;
}

typedef enum status (*measurement)(const char *path, const struct file_visitor *visitor,
                                   struct refusal *ret_refusal);

static enum exit_code gather(struct gatherer *gatherer, const char *option, measurement measure)
{
    for (size_t i = 0; option_value_at(gatherer->cli, option, i); i++) {
        const char *path = option_value_at(gatherer->cli, option, i);
        const struct file_visitor visitor = visitor_of(gatherer, path);
        struct refusal refusal = {.code = REFUSAL_NONE};
        size_t before = gatherer->policy->file_count;
        enum status status = measure(path, &visitor, &refusal);

        CLI_TRY(ended(gatherer, before, status, &refusal));
    }
    return EXIT_DONE;
}

/* A host that boots with a RAM disk runs its files, too. */
static enum exit_code gather_initrd(struct gatherer *gatherer, struct view image)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    const struct file_visitor visitor = visitor_of(gatherer, "the image's initrd");
    size_t before = gatherer->policy->file_count;
    struct view initrd;
    enum status status = uki_initrd(image, &initrd, &refusal);

    if (status == STATUS_OK && initrd.size > 0) {
        status = file_measurements_of_initramfs(initrd, &visitor, &refusal);
    }
    return ended(gatherer, before, status, &refusal);
}

static enum exit_code files_add(const struct cli *cli, struct view image, struct policy *policy)
{
    OWN(library_index) struct library_index libraries = {0};
    struct gatherer gatherer = {cli, policy, NULL, !cli->client.quiet && isatty(STDERR_FILENO),
                                &libraries};
    struct node_gaps gaps = {.cli = cli, .policy = policy};

    if (option_is_set(cli, "no-files")) {
        return EXIT_DONE;
    }
    policy->judges_files = true;
    CLI_TRY(gather_initrd(&gatherer, image));
    CLI_TRY(gather(&gatherer, "root", file_measurements_of_root));
    CLI_TRY(gather(&gatherer, "package", file_measurements_of_package));
    node_gaps_find(&gaps);
    library_index_check(&libraries, node_gap_note, &gaps);
    if (gaps.count > 0) {
        note(cli, "if nodes have these files, name the packages or roots that hold them with "
                  "--package or --root");
    }
    return EXIT_DONE;
}

/* --- closed hosts --- */

/* Keeps the claim only if the key holders' check would accept it. */
static enum status profile_claim(struct policy *policy, const struct closed_image *image,
                                 struct refusal *refusal)
{
    OWN(reference_set) struct reference_set *set = NULL;
    OWN(bytes) struct bytes bytes = {0};

    TRY(policy_compile(policy, &bytes));
    TRY(reference_set_open(bytes_view(&bytes), &set, refusal));
    set->host_profile = image->identity.perimeter_id;
    TRY(closed_images_check_set(image, 1, set, refusal));
    policy->host_profile = set->host_profile;
    return STATUS_OK;
}

static enum exit_code profile_add(const struct cli *cli, const char *path, struct view file,
                                  struct policy *policy)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct closed_image image;
    enum status status = closed_image_open(file, &image, &refusal);

    if (status == STATUS_NOT_FOUND || (status == STATUS_OK && image.identity.role != IMAGE_NODE)) {
        return EXIT_DONE;
    }
    if (status == STATUS_OK) {
        status = profile_claim(policy, &image, &refusal);
    }
    if (status == STATUS_REFUSED) {
        open_note(cli, NULL, policy, "nodes will not have the host profile: %s", refusal.detail);
    } else if (status != STATUS_OK) {
        return report_about(cli, "read", path, status, &refusal);
    } else if (!option_value(cli, "root")) {
        client_warn(&cli->client, "policy-gap",
                    "without --root, the policy lacks the programs of %s", path);
    }
    return EXIT_DONE;
}

static bool root_has_program(const char *root, const char *name)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/usr/sbin/%s", root, name);
    return file_exists(path);
}

/* Catches a mix-up of the two roles. A root tree carries no version that could be compared. */
static enum exit_code role_check(const struct cli *cli, const char *path, struct view file)
{
    struct closed_image image;
    const char *root;
    bool is_node;

    if (closed_image_open(file, &image, NULL) != STATUS_OK) {
        return EXIT_DONE;
    }
    is_node = image.identity.role == IMAGE_NODE;
    if (is_node && option_is_set(cli, "values")) {
        client_warn(&cli->client, "node-image",
                    "%s is a node image; members need a member image, and nodes get the host "
                    "profile only with --root in place of --values",
                    path);
    }
    for (size_t i = 0; (root = option_value_at(cli, "root", i)); i++) {
        if (root_has_program(root, "tccp-init") &&
            !root_has_program(root, is_node ? "nodeagent" : "tcd")) {
            return report(cli, EXIT_FAILED, "give the root that was built together with the image",
                          "%s is not the root of the %s image %s", root,
                          image_role_name(image.identity.role), path);
        }
    }
    return EXIT_DONE;
}

/* --- the command --- */

static enum exit_code image_add(const struct cli *cli, const char *path,
                                const struct evidence_folder *good, uint32_t judgeable,
                                struct policy *policy)
{
    const struct view log = bytes_view(&good->event_log);
    const bool says_values = option_is_set(cli, "values");
    OWN(prediction) struct prediction prediction = {0};
    OWN(bytes) struct bytes image = {0};
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;

    CLI_TRY(file_load(&cli->client, path, PE_IMAGE_SIZE_MAX, &image));
    CLI_TRY(role_check(cli, path, bytes_view(&image)));
    status = boot_predict(log, bytes_view(&image), &prediction, &refusal);
    if (status == STATUS_OK) {
        status =
            (says_values ? values_add : events_add)(&prediction, log, judgeable, policy, &refusal);
    }
    if (status == STATUS_OK && option_is_set(cli, "firmware")) {
        status = policy_add_firmware(policy, good->firmware);
    }
    if (status != STATUS_OK) {
        return report_about(cli, "predict a boot of", path, status, &refusal);
    }
    if (says_values) {
        return EXIT_DONE;
    }
    boot_notes(cli, option_value(cli, "like"), policy, log);
    CLI_TRY(files_add(cli, bytes_view(&image), policy));
    return profile_add(cli, path, bytes_view(&image), policy);
}

enum exit_code policy_predict_run(struct cli *cli)
{
    const char *image_path = option_value(cli, "image"), *like = option_value(cli, "like");
    OWN(evidence_folder) struct evidence_folder good = {0};
    OWN(policy) struct policy *policy = NULL;
    bool says_values = option_is_set(cli, "values");
    bool names_files = option_value(cli, "root") || option_value(cli, "package");
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct appraisal appraisal;
    uint32_t judgeable;
    enum status status;

    if (!image_path || !like) {
        return report_usage(cli,
                            "--image takes the unified kernel image, and --like the evidence "
                            "of a good boot of such a machine, for what its firmware measures");
    }
    if (says_values && (option_is_set(cli, "firmware") || names_files)) {
        return report_usage(cli,
                            "--values cannot be combined with options about firmware or files");
    }
    if (option_is_set(cli, "no-files") && names_files) {
        return report_usage(cli, "--no-files cannot be combined with --root or --package");
    }
    if (!says_values && option_value_at(cli, "image", 1)) {
        return report_usage(cli, "only --values takes several images; for nodes, predict one "
                                 "policy for each image and enable them all");
    }
    CLI_TRY(policy_begin(cli, "predicted", &policy));
    CLI_TRY(good_evidence_load(cli, like, &good, &appraisal));
    status = good_log_check(cli, &good, &appraisal, &refusal);
    if (status != STATUS_OK) {
        return report_about(cli, "learn from", like, status, &refusal);
    }
    judgeable = judgeable_pcrs(cli, like, &good, &appraisal, policy);
    for (size_t i = 0; (image_path = option_value_at(cli, "image", i)); i++) {
        CLI_TRY(image_add(cli, image_path, &good, judgeable, policy));
    }
    return policy_write(cli, policy);
}

/* `policy predict`: what a host will measure, from the image that it is going to boot, offline. */
#include "cli/policy/closed_image.h"
#include "cli/policy/policy_commands.h"
#include "cli/policy/policy_make.h"
#include "cli/policy/predicted_files.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/predict/boot.h"
#include "lib/predict/uki.h"

#include <limits.h>
#include <stdio.h>

/* A kind of machine, which one --like shows. */
struct model {
    const char *path;
    struct evidence_folder evidence;
    struct appraisal appraisal;
    uint32_t judgeable; /* PCRs */
};

static void model_cleanup(struct model *model)
{
    evidence_folder_free(&model->evidence);
}

/* One image on one model. */
struct boot {
    const char *image_path;
    struct bytes file;
    struct prediction prediction;
    struct boot_path path;
    bool is_closed;
    struct closed_image image;
};

static void boot_cleanup(struct boot *boot)
{
    bytes_free(&boot->file);
    prediction_free(&boot->prediction);
}

/* --- events --- */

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

static enum status events_add(const struct model *model, const struct boot *boot,
                              struct policy *policy, struct refusal *refusal)
{
    const struct prediction *prediction = &boot->prediction;
    const uint32_t unexplained =
        unexplained_pcrs(&model->evidence, &model->appraisal) & model->judgeable;
    uint32_t judged = 0;
    bool has_initrd = false;

    for (size_t i = 0; i < prediction->count; i++) {
        judged |= 1u << prediction->events[i].pcr;
        has_initrd |= prediction->events[i].role == EVENT_ROLE_INITRD;
    }
    judged &= model->judgeable & ~unexplained;
    TRY(policy_add_values(policy, &model->appraisal.pcrs, unexplained));
    TRY(secure_boot_predict(prediction, bytes_view(&model->evidence.event_log), policy, &judged));
    TRY(prediction_sequence(prediction, judged, &policy->events));
    if (boot->is_closed) {
        TRY(closed_firmware_widen(&boot->path, &policy->events));
    }
    policy->events.has_no_initrd = !has_initrd;
    return policy_check_boot(policy, refusal);
}

/* --- values --- */

/* Every boot gives a value for every PCR, because a PCR that only one of them extends must not keep
 * the others out. */
struct values {
    struct digest_set of_pcr[PCR_COUNT];
    uint32_t extended, judgeable;
};

static void values_cleanup(struct values *values)
{
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        digest_set_free(&values->of_pcr[pcr]);
    }
}

static enum status values_collect(const struct model *model, const struct boot *boot,
                                  struct values *values, struct refusal *refusal)
{
    const uint32_t unexplained = unexplained_pcrs(&model->evidence, &model->appraisal);
    const struct digest direct = boot_path_value(&boot->path, &boot->image.digest);
    struct pcr_bank bank;

    TRY(boot_predict_values(bytes_view(&model->evidence.event_log), &boot->prediction, &bank,
                            refusal));
    values->extended |= bank.mask | unexplained;
    values->judgeable &= model->judgeable;
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        TRY(digest_set_add(&values->of_pcr[pcr], unexplained >> pcr & 1
                                                     ? &model->appraisal.pcrs.values[pcr]
                                                     : &bank.values[pcr]));
    }
    /* Without Secure Boot, the image's kernel is measured too. */
    return boot->is_closed && digest_equal(&direct, &bank.values[PCR_BOOT_PATH])
               ? closed_firmware_values(&boot->path, &boot->image.digest,
                                        &values->of_pcr[PCR_BOOT_PATH])
               : STATUS_OK;
}

static enum status values_add(const struct values *values, struct policy *policy)
{
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        const struct digest_set *set = &values->of_pcr[pcr];

        for (size_t i = 0; (values->extended & values->judgeable) >> pcr & 1 && i < set->count;
             i++) {
            TRY(pcr_policy_allow(&policy->pcrs, pcr, &set->digests[i]));
        }
    }
    return STATUS_OK;
}

/* --- closed hosts --- */

/* Keeps the claim only if the key holders' check would accept it. */
static enum status profile_claim(struct policy *policy, const struct closed_hosts *hosts,
                                 struct refusal *refusal)
{
    OWN(reference_set) struct reference_set *set = NULL;
    OWN(bytes) struct bytes bytes = {0};

    TRY(policy_compile(policy, &bytes));
    TRY(reference_set_open(bytes_view(&bytes), &set, refusal));
    set->host_profile = hosts->images->identity.perimeter_id;
    TRY(closed_hosts_check_set(hosts, set, refusal));
    policy->host_profile = set->host_profile;
    return STATUS_OK;
}

static enum status members_check(struct policy *policy, const struct closed_hosts *hosts,
                                 struct refusal *refusal)
{
    return closed_hosts_check_members(hosts, &policy->pcrs, refusal);
}

static enum status applications_approve(const struct boot_path *path, struct digest_set *approved)
{
    for (size_t i = 0; i < path->count; i++) {
        if (path->steps[i].kind == BOOT_STEP_APPLICATION) {
            TRY(digest_set_add(approved, &path->steps[i].digest));
        }
    }
    return STATUS_OK;
}

/* Makes the key holders' check, as if they had this model's log and approved its applications. If
 * they will need those, it says so. */
static enum exit_code closure_check(const struct cli *cli, const struct model *model,
                                    const struct boot *boot, struct policy *policy)
{
    const bool is_node = boot->image.identity.role == IMAGE_NODE;
    enum status (*const check)(struct policy *, const struct closed_hosts *, struct refusal *) =
        is_node ? profile_claim : members_check;
    OWN(closed_firmware) struct closed_firmware firmware = {0};
    const struct closed_hosts hosts = {&boot->image, 1, &firmware};
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;

    if (check(policy, &hosts, NULL) == STATUS_OK) {
        return EXIT_DONE;
    }
    status = closed_firmware_add(&firmware, &boot->path, &refusal);
    status = status ?: applications_approve(&boot->path, &firmware.approved);
    status = status ?: check(policy, &hosts, &refusal);
    if (status == STATUS_REFUSED) {
        open_note(cli, NULL, policy, "%s: %s",
                  is_node ? "nodes will not have the host profile" : "members will not be closed",
                  refusal.detail);
        return EXIT_DONE;
    }
    CLI_TRY(cli_check(cli, "check the policy", status));
    note(cli, "Key holders need --like %s to approve %s on this firmware.", model->path,
         boot->image_path);
    for (size_t i = 0; i < firmware.approved.count; i++) {
        const struct digest *digest = &firmware.approved.digests[i];

        note(cli, "They also have to approve its application \"%s\":\n  --firmware-application %s",
             closed_firmware_name(&firmware, digest), hex_digest(digest).text);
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
static enum exit_code role_check(const struct cli *cli, const char *path,
                                 const struct closed_image *image)
{
    const bool is_node = image->identity.role == IMAGE_NODE;
    const char *root;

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
                          image_role_name(image->identity.role), path);
        }
    }
    return EXIT_DONE;
}

/* --- the command --- */

static enum exit_code model_load(const struct cli *cli, struct model *model, struct policy *policy)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;

    CLI_TRY(good_evidence_load(cli, model->path, &model->evidence, &model->appraisal));
    status = good_log_check(cli, &model->evidence, &model->appraisal, &refusal);
    if (status != STATUS_OK) {
        return report_about(cli, "learn from", model->path, status, &refusal);
    }
    model->judgeable =
        judgeable_pcrs(cli, model->path, &model->evidence, &model->appraisal, policy);
    return EXIT_DONE;
}

/* A policy from such a boot would refuse every normal one, and approve whatever was done there. */
static enum exit_code attendance_check(const struct cli *cli, const struct model *model,
                                       const struct boot *boot, struct policy *policy)
{
    struct refusal refusal;
    char action[PATH_MAX + 16];

    if (boot_path_check_unattended(&boot->path, &refusal) == STATUS_OK) {
        return EXIT_DONE;
    }
    if (!boot->is_closed) {
        open_note(cli, model->path, policy, "%s, and the policy expects that; %s", refusal.detail,
                  refusal.finding.expected);
        return EXIT_DONE;
    }
    (void)snprintf(action, sizeof action, "learn from %s", model->path);
    return report_refusal_with(cli, action, &refusal, refusal.finding.expected);
}

static enum exit_code boot_load(const struct cli *cli, const struct model *model, struct boot *boot,
                                struct policy *policy)
{
    const struct view log = bytes_view(&model->evidence.event_log);
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status = boot_check_predictable(log, &refusal);

    status = status ?: boot_path_read(log, &boot->path, &refusal);
    if (status != STATUS_OK) {
        return report_about(cli, "predict a boot like", model->path, status, &refusal);
    }
    CLI_TRY(file_load(&cli->client, boot->image_path, PE_IMAGE_SIZE_MAX, &boot->file));
    status = boot_predict(log, bytes_view(&boot->file), &boot->prediction, &refusal);
    if (status != STATUS_OK) {
        return report_about(cli, "predict a boot of", boot->image_path, status, &refusal);
    }
    status = closed_image_open(bytes_view(&boot->file), &boot->image, &refusal);
    boot->is_closed = status == STATUS_OK;
    if (boot->is_closed) {
        CLI_TRY(role_check(cli, boot->image_path, &boot->image));
    } else if (status == STATUS_REFUSED) {
        open_note(cli, NULL, policy, "hosts will not have the host profile: %s", refusal.detail);
    } else if (status != STATUS_NOT_FOUND) {
        return report_about(cli, "read", boot->image_path, status, &refusal);
    }
    return attendance_check(cli, model, boot, policy);
}

static enum exit_code events_predict(const struct cli *cli, struct policy *policy)
{
    OWN(model) struct model model = {.path = option_value(cli, "like")};
    OWN(boot) struct boot boot = {.image_path = option_value(cli, "image")};
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;

    CLI_TRY(model_load(cli, &model, policy));
    CLI_TRY(boot_load(cli, &model, &boot, policy));
    status = events_add(&model, &boot, policy, &refusal);
    if (status == STATUS_OK && option_is_set(cli, "firmware")) {
        status = policy_add_firmware(policy, model.evidence.firmware);
    }
    if (status != STATUS_OK) {
        return report_about(cli, "predict a boot of", boot.image_path, status, &refusal);
    }
    boot_notes(cli, model.path, policy, bytes_view(&model.evidence.event_log));
    CLI_TRY(predicted_files_add(cli, bytes_view(&boot.file), policy));
    if (!boot.is_closed || boot.image.identity.role != IMAGE_NODE) {
        return EXIT_DONE;
    }
    CLI_TRY(closure_check(cli, &model, &boot, policy));
    if (!digest_is_zero(&policy->host_profile) && !option_value(cli, "root")) {
        client_warn(&cli->client, "policy-gap",
                    "without --root, the policy lacks the programs of %s", boot.image_path);
    }
    return EXIT_DONE;
}

static enum exit_code values_of_boot(const struct cli *cli, const struct model *model,
                                     const char *image_path, struct values *all,
                                     struct policy *policy)
{
    OWN(boot) struct boot boot = {.image_path = image_path};
    OWN(values) struct values own = {.judgeable = PCR_MASK_ALL};
    OWN(policy) struct policy *alone = policy_new();
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status = alone ? STATUS_OK : STATUS_NO_MEMORY;

    CLI_TRY(boot_load(cli, model, &boot, policy));
    status = status ?: values_collect(model, &boot, all, &refusal);
    status = status ?: values_collect(model, &boot, &own, &refusal);
    status = status ?: values_add(&own, alone);
    if (status != STATUS_OK) {
        return report_about(cli, "predict a boot of", image_path, status, &refusal);
    }
    return boot.is_closed && boot.image.identity.role == IMAGE_MEMBER
               ? closure_check(cli, model, &boot, alone)
               : EXIT_DONE;
}

static enum exit_code values_predict(const struct cli *cli, struct policy *policy)
{
    OWN(values) struct values values = {.judgeable = PCR_MASK_ALL};

    for (size_t i = 0; option_value_at(cli, "like", i); i++) {
        OWN(model) struct model model = {.path = option_value_at(cli, "like", i)};

        CLI_TRY(model_load(cli, &model, policy));
        for (size_t k = 0; option_value_at(cli, "image", k); k++) {
            CLI_TRY(values_of_boot(cli, &model, option_value_at(cli, "image", k), &values, policy));
        }
    }
    return cli_check(cli, "list the values", values_add(&values, policy));
}

enum exit_code policy_predict_run(struct cli *cli)
{
    OWN(policy) struct policy *policy = NULL;
    bool says_values = option_is_set(cli, "values");
    bool names_files = option_value(cli, "root") || option_value(cli, "package");

    if (!option_value(cli, "image") || !option_value(cli, "like")) {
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
    if (!says_values && option_value_at(cli, "like", 1)) {
        return report_usage(cli, "only --values takes several --like; for nodes, predict one "
                                 "policy for each model and enable them all");
    }
    CLI_TRY(policy_begin(cli, "predicted", &policy));
    CLI_TRY(says_values ? values_predict(cli, policy) : events_predict(cli, policy));
    return policy_write(cli, policy);
}

/* What `host update` checks before it changes any host. */
#include "cli/host/update_boot.h"
#include "cli/host/update_job.h"
#include "cli/policy/policy_store.h"

#include <string.h>

/* Sets *ret_status to STATUS_OK if one of the enforced sets accepts the boot, or if there is none.
 */
static enum exit_code sets_check(const struct update_job *job, const struct manifest_policy *policy,
                                 const struct next_boot *boot, enum status *ret_status,
                                 struct refusal *ret_refusal)
{
    *ret_status = STATUS_OK;
    for (size_t i = 0; i < policy->reference_count; i++) {
        const struct manifest_reference *reference = &policy->references[i];
        OWN(bytes) struct bytes content = {0};
        OWN(reference_set) struct reference_set *set = NULL;

        if (reference->staged) {
            continue;
        }
        if (reference->not_after_s != 0 && reference->not_after_s < now_s()) {
            *ret_status = refuse(ret_refusal, REFUSAL_REFERENCE_ENDED,
                                 "none of its sets that are still valid allows this boot");
            continue;
        }
        session_restart_timeout(job->session);
        CLI_TRY(policy_store_download(job->session, &reference->digest, NULL, &content));
        *ret_status = reference_set_open(bytes_view(&content), &set, ret_refusal);
        if (*ret_status == STATUS_OK) {
            *ret_status = next_boot_check_set(boot, set, ret_refusal);
        }
        if (*ret_status == STATUS_OK) {
            break;
        }
    }
    return EXIT_DONE;
}

static enum exit_code boot_check(const struct update_job *job, struct view event_log)
{
    const struct manifest_node *node = manifest_node_by_name(job->manifest, job->name);
    const struct manifest_policy *policy = node ? node->policy : job->manifest->member_policy;
    OWN(next_boot) struct next_boot boot = {0};
    struct refusal refusal = {0};
    char text[512];
    enum status status =
        next_boot_predict(event_log, bytes_view(&job->uki->content), &boot, &refusal);

    if (status != STATUS_OK) {
        (void)snprintf(text, sizeof text, "predict how %s boots", job->name);
        return report_about(job->cli, text, job->uki->path, status, &refusal);
    }
    status = next_boot_check_values(&boot, &policy->pcrs, &refusal);
    if (status == STATUS_OK) {
        CLI_TRY(sets_check(job, policy, &boot, &status, &refusal));
    }
    if (status == STATUS_OK) {
        return EXIT_DONE;
    }
    (void)snprintf(
        text, sizeof text,
        "run `tccpctl host evidence %s DIR`, then %s, and have the manifest signed and applied",
        job->name,
        node ? "`tccpctl policy predict --image NODE.efi --root NODE.root --like DIR` and `tccpctl "
               "policy enable`"
             : "put the output of `tccpctl policy predict --values --image OLD --image NEW --like "
               "DIR` into the manifest");
    return report(job->cli, EXIT_UNTRUSTED, text, "the policy %s would refuse %s with %s: %s",
                  policy->name, job->name, job->uki->path, refusal.detail);
}

enum exit_code update_job_check(struct update_job *job)
{
    const struct image_identity *image = &job->uki->identity;
    const Tccp__HostState *state = job->host.state;
    OWN(evidence_folder) struct evidence_folder evidence = {0};

    if (strcmp(state->name, job->name) != 0 || job->host.image.role != image->role ||
        !digest_equal(&job->host.image.perimeter_id, &image->perimeter_id)) {
        return report(job->cli, EXIT_FAILED,
                      "check `tccpctl host list`; only a new drive image changes a host's name, "
                      "role or perimeter",
                      "the host that is known as %s is the %s %s of the perimeter %s", job->name,
                      state->role, state->name, state->perimeter);
    }
    CLI_TRY(host_client_evidence(&job->host, &evidence));
    job->runs_image = event_log_shows_image(bytes_view(&evidence.event_log), &job->uki->digest);
    if (job->runs_image) {
        return EXIT_DONE;
    }
    if (state->trial_left_s > 0) {
        return report(job->cli, EXIT_NOT_READY,
                      "repeat the update with that image, or go back with `tccpctl host reboot`",
                      "%s is trying another image, of version %s", job->name, state->version);
    }
    if (strcmp(state->variant, image->variant) != 0) {
        client_warn(&job->cli->client, "other-variant",
                    "%s is the variant \"%s\", but %s runs another one", job->uki->path,
                    image->variant, job->name);
    }
    return boot_check(job, bytes_view(&evidence.event_log));
}

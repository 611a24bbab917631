/*
 * `tccpctl host service`: switches a host off for work on its firmware, and sees it back.
 *
 * Invariant: a member is switched off only if the coordinator survives that its new firmware is
 * refused. Either the other members have a majority, or the manifest already allows that firmware.
 */
#include "cli/host/host_commands.h"
#include "cli/host/update_marks.h"
#include "cli/node/node.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/files.h"
#include "lib/transport/timer.h"

#include <string.h>

#define RESUME_HINT "repeat the command to see the host back"

/* A host that was refused needs a moment to try again under a new manifest. */
enum { SERVICE_TIMEOUT_S = 2 * 3600, REFUSAL_PATIENCE_S = 90, PCR_OF_SECURE_BOOT = 7 };

static enum exit_code firmware_check(const struct update_job *job, const char *path)
{
    const struct pcr_policy *policy = &job->manifest->member_policy->pcrs;
    OWN(evidence_folder) struct evidence_folder evidence = {0};
    struct refusal refusal = {0};
    struct pcr_bank bank = {0};
    struct reader values;

    CLI_TRY(evidence_folder_load(job->cli, path, &evidence));
    values = reader_of(bytes_view(&evidence.pcr_values));
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        if (evidence.pcr_mask >> pcr & 1) {
            reader_copy(&values, bank.values[pcr].bytes, SHA256_SIZE);
        }
        if (((PCR_MASK_VENDOR | 1U << PCR_OF_SECURE_BOOT) >> pcr & 1) &&
            pcr_policy_check_pcr(policy, pcr, &bank, &refusal) != STATUS_OK) {
            return report(job->cli, EXIT_UNTRUSTED,
                          "add that --like to the members' `tccpctl policy predict --values`, and "
                          "have the manifest signed and applied",
                          "%s could not open its seed with the firmware of %s: %s", job->name, path,
                          refusal.detail);
        }
    }
    return EXIT_DONE;
}

static enum exit_code member_check(const struct update_job *job)
{
    const char *like = option_value(job->cli, "like");

    if (like) {
        CLI_TRY(firmware_check(job, like));
    }
    if (job->manifest->member_count >= 3) {
        return EXIT_DONE;
    }
    if (!like) {
        return report(job->cli, EXIT_FAILED,
                      "change a node of the same model first, have its firmware approved for the "
                      "members too, and give its evidence as --like; for work that leaves the "
                      "firmware alone, use `tccpctl host poweroff`",
                      "with fewer than three members, no coordinator would be left to approve the "
                      "new firmware of %s",
                      job->name);
    }
    client_warn(&job->cli->client, "too-few-members",
                "there is no coordinator while %s is off. After the lease of %u s, VMs are paused "
                "or stopped, as their policies say.",
                job->name, job->manifest->lease_s);
    return EXIT_DONE;
}

static enum exit_code switch_off(struct update_job *job, const struct update_role *role)
{
    static const struct host_question question = {.verb = TCCP__HOST_VERB__HOST_POWEROFF,
                                                  .what = "power off"};
    const bool is_member = job->host.image.role == IMAGE_MEMBER;
    enum exit_code exit_code;

    if (job->host.state->trial_left_s > 0) {
        return report(job->cli, EXIT_NOT_READY, "finish `tccpctl host update` first",
                      "the image of %s is on trial", job->name);
    }
    if (is_member) {
        CLI_TRY(member_check(job));
    } else if (option_is_set(job->cli, "like")) {
        return report_usage(job->cli, "--like is only for members, and %s is a node", job->name);
    }
    CLI_TRY(confirm(job->cli, "Do you want to %spower off %s", is_member ? "" : "drain and ",
                    job->name));
    /* The image stays, so a member need not hold the command level. */
    CLI_TRY(is_member ? update_mark_write(job, MARK_BEGUN, view_string("\n"))
                      : update_hold_begin(job, role));
    exit_code = role->relieve(job);
    if (exit_code != EXIT_DONE) {
        (void)update_hold_end(job, role);
        return exit_code;
    }
    CLI_TRY(update_mark_write(job, MARK_SERVICE, protobuf_view(job->host.state->boot)));
    CLI_TRY(host_client_ask(&job->host, &question, NULL));
    note(job->cli, "%s: powering off. Once it is off, do the work, and switch it on again.",
         job->name);
    return EXIT_DONE;
}

static enum exit_code refusal_report(const struct update_job *job)
{
    char hint[512];

    (void)snprintf(hint, sizeof hint,
                   "if that is the new firmware, have it approved with `tccpctl site apply`; "
                   "without a site, run `tccpctl host evidence %s DIR`, add `--like "
                   "DIR` to the policies as docs/operate/firmware.md shows, have the manifest "
                   "signed and applied, and repeat this command",
                   job->name);
    return report(job->cli, EXIT_UNTRUSTED, hint, "%s is not back in service: %s", job->name,
                  job->host.state->text);
}

static enum exit_code return_await(struct update_job *job, const struct update_role *role,
                                   unsigned patience_s)
{
    const uint64_t start_ms = time_boot_ms();
    bool is_accepted = false;

    note(job->cli, "%s: waiting until the coordinator accepts it", job->name);
    for (;;) {
        const uint64_t waited_s = (time_boot_ms() - start_ms) / 1000;
        const bool is_late = waited_s >= job->cli->client.timeout_s;

        if (job->host.state->serving) {
            CLI_TRY(role->is_accepted(job, &is_accepted));
        }
        if (is_accepted) {
            return update_hold_end(job, role);
        }
        if (strcmp(job->host.state->code, "boot-refused") == 0 &&
            (is_late || waited_s >= patience_s)) {
            return refusal_report(job);
        }
        if (is_late || strcmp(job->host.state->code, "no-iommu") == 0 ||
            strcmp(job->host.state->code, "memory-not-cleared") == 0) {
            return report(job->cli, EXIT_NOT_READY, RESUME_HINT, "%s is not back in service: %s",
                          job->name, job->host.state->text);
        }
        CLI_TRY(host_client_poll(&job->host));
    }
}

static enum exit_code service_run(struct update_job *job)
{
    const struct mark_path mark = update_mark_path(job, MARK_SERVICE);
    OWN(bytes) struct bytes ended_boot = {0};
    const struct update_role *role;

    job->host.waits = file_exists(mark.text);
    if (job->host.waits) {
        CLI_TRY(file_load(&job->cli->client, mark.text, SHA256_SIZE, &ended_boot));
        note(job->cli, "%s: continuing an earlier run, once the host answers", job->name);
    }
    CLI_TRY(host_client_open(&job->host, job->cli, job->name, session_identity(job->session)->key));
    role = update_role_of(job->host.image.role);
    if (job->host.waits &&
        !view_equal(bytes_view(&ended_boot), protobuf_view(job->host.state->boot))) {
        CLI_TRY(return_await(job, role, REFUSAL_PATIENCE_S));
        note(job->cli, "%s: the earlier service is over; repeat the command only to begin another",
             job->name);
        return EXIT_DONE;
    }
    CLI_TRY(switch_off(job, role));
    client_waiting(&job->cli->client, RESUME_HINT);
    job->host.waits = true;
    CLI_TRY(host_client_await_boot(&job->host));
    return return_await(job, role, 0);
}

enum exit_code host_service_run(struct cli *cli)
{
    static const struct column columns[] = {
        {"NAME", "name", 0}, {"RESULT", "result", 0}, {NULL, NULL, 0}};
    OWN(client_session) struct client_session *session = NULL;
    OWN(bundle) struct bundle *bundle = NULL;
    OWN(value) struct value *object = value_object();
    struct update_job job = {.cli = cli, .name = argument_at(cli, 0)};
    enum exit_code exit_code;

    CLI_TRY(node_shutdown_options_check(cli));
    CLI_TRY(update_connect(cli, &session, &bundle));
    if (!manifest_node_by_name(bundle->manifest, job.name) &&
        !manifest_member_by_name(bundle->manifest, job.name)) {
        return report(cli, EXIT_NOT_FOUND, "`tccpctl perimeter show` lists the hosts",
                      "the manifest has no host %s", job.name);
    }
    if (!option_is_set(cli, "timeout")) {
        cli->client.timeout_s = SERVICE_TIMEOUT_S;
    }
    job.session = session;
    job.manifest = bundle->manifest;
    exit_code = service_run(&job);
    host_client_free(&job.host);
    client_waiting(&cli->client, NULL);
    CLI_TRY(exit_code);
    value_set_string(object, "name", job.name);
    value_set_string(object, "result", "in-service");
    return output_object(cli, object, columns);
}

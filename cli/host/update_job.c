#include "cli/host/update_job.h"

#include "cli/host/drive_format.h"
#include "cli/host/update_boot.h"
#include "cli/host/update_marks.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/files.h"
#include "lib/client/base/meter.h"
#include "lib/transport/timer.h"

#include <string.h>
#include <sys/param.h>

enum { PIECE_SIZE = 2 << 20 };

/* --- before the reboot --- */

static enum exit_code slot_send(struct update_job *job, struct view slot)
{
    struct host_question question = {.verb = TCCP__HOST_VERB__HOST_SLOT_WRITE,
                                     .what = "write the image to"};
    enum exit_code exit_code = EXIT_DONE;
    const struct image_progress *progress;
    struct meter meter = {0};

    note(job->cli, "%s: writing version %s to slot %u", job->name, job->uki->identity.version,
         !job->host.state->slot);
    progress = meter_begin(&job->cli->client, &meter);
    for (struct reader reader = reader_of(slot); exit_code == EXIT_DONE && reader.left > 0;) {
        question.number = slot.size - reader.left;
        question.data = reader_view(&reader, MIN(reader.left, PIECE_SIZE));
        exit_code = host_client_ask(&job->host, &question, NULL);
        image_progress_tell(progress, slot.size - reader.left, slot.size);
    }
    meter_end(&meter);
    return exit_code;
}

/* The slot is written first, because that disturbs nobody. */
static enum exit_code trial_prepare(struct update_job *job, const struct update_role *role)
{
    OWN(bytes) struct bytes slot = {0};
    const enum status status =
        drive_format_slot(bytes_view(&job->uki->content), job->host.state->sector_size, &slot);
    const struct digest digest = sha256(bytes_view(&slot));
    const struct host_question question = {.verb = TCCP__HOST_VERB__HOST_SLOT_TRY,
                                           .what = "try the image on",
                                           .number = slot.size,
                                           .data = digest_view(&digest)};

    CLI_TRY(cli_check(job->cli, "make a file system for the host's drive", status));
    CLI_TRY(slot_send(job, bytes_view(&slot)));
    CLI_TRY(update_hold_begin(job, role));
    CLI_TRY(role->relieve(job));
    if (job->had_kvm) {
        CLI_TRY(update_mark_write(job, MARK_KVM, view_string("\n")));
    }
    return host_client_ask(&job->host, &question, NULL);
}

static enum exit_code reboot(struct update_job *job, const char *which)
{
    static const struct host_question question = {
        .verb = TCCP__HOST_VERB__HOST_REBOOT, .what = "reboot", .tolerates_reboot = true};

    client_waiting(&job->cli->client, UPDATE_RESUME_HINT);
    note(job->cli, "%s: rebooting into the %s image", job->name, which);
    CLI_TRY(host_client_ask(&job->host, &question, NULL));
    return host_client_await_boot(&job->host);
}

/* --- the trial --- */

struct trial_outcome {
    bool is_accepted;
    char why[1024];
};

static bool is_hopeless(const char *code)
{
    return strcmp(code, "boot-refused") == 0 || strcmp(code, "no-iommu") == 0 ||
           strcmp(code, "memory-not-cleared") == 0 || strcmp(code, "cannot-run-vms") == 0;
}

/* Waits until the coordinator accepts the host in this slot, or until that is hopeless. */
static enum exit_code trial_await(struct update_job *job, const struct update_role *role,
                                  unsigned slot, struct trial_outcome *outcome)
{
    const uint64_t deadline_ms = time_boot_ms() + (uint64_t)job->cli->client.timeout_s * 1000;

    while (job->host.state->slot == slot && time_boot_ms() < deadline_ms) {
        const Tccp__HostState *state = job->host.state;

        (void)snprintf(outcome->why, sizeof outcome->why, "%s",
                       state->serving ? "the coordinator did not confirm that it works"
                                      : state->text);
        if (state->serving) {
            CLI_TRY(role->is_accepted(job, &outcome->is_accepted));
        }
        if (outcome->is_accepted || job->objection || is_hopeless(state->code)) {
            break;
        }
        CLI_TRY(host_client_poll(&job->host));
    }
    return EXIT_DONE;
}

/* Another update may have written the slot since this one has. */
static enum exit_code image_keep(struct update_job *job)
{
    static const struct host_question question = {.verb = TCCP__HOST_VERB__HOST_SLOT_KEEP,
                                                  .what = "keep the image on"};
    OWN(evidence_folder) struct evidence_folder evidence = {0};

    CLI_TRY(host_client_evidence(&job->host, &evidence));
    if (!event_log_shows_image(bytes_view(&evidence.event_log), &job->uki->digest)) {
        return report(job->cli, EXIT_FAILED, "check whether someone else is updating it",
                      "%s has booted another image than %s", job->name, job->uki->path);
    }
    return host_client_ask(&job->host, &question, NULL);
}

static enum exit_code trial_finish(struct update_job *job, const struct update_role *role,
                                   unsigned slot)
{
    struct trial_outcome outcome = {.why = "it did not start, or the host lost power"};

    note(job->cli, "%s: waiting until the coordinator accepts it", job->name);
    CLI_TRY(trial_await(job, role, slot, &outcome));
    if (outcome.is_accepted) {
        CLI_TRY(image_keep(job));
        note(job->cli, "%s: keeps version %s", job->name, job->uki->identity.version);
        job->result = "updated";
        return update_hold_end(job, role);
    }
    /* The reason comes first, because the way back may fail too. */
    (void)report(job->cli, EXIT_FAILED,
                 "the host returns to its previous image; fix the cause, and repeat the command",
                 "the new image has failed on %s: %s", job->name, job->objection ?: outcome.why);
    if (job->host.state->slot == slot) {
        CLI_TRY(reboot(job, "previous"));
    }
    CLI_TRY(update_hold_end(job, role));
    return EXIT_FAILED;
}

/* Hours may have passed since the host was checked. */
static enum exit_code check_renew(struct update_job *job)
{
    const struct hex_short boot = hex_short(protobuf_view(job->host.state->boot));

    job->host.waits = true;
    CLI_TRY(host_client_refresh(&job->host));
    return strcmp(boot.text, hex_short(protobuf_view(job->host.state->boot)).text) == 0
               ? EXIT_DONE
               : update_job_check(job);
}

enum exit_code update_job_run(struct update_job *job)
{
    const struct update_role *role = update_role_of(job->uki->identity.role);
    enum exit_code exit_code;
    unsigned slot;

    job->result = "failed";
    CLI_TRY(check_renew(job));
    slot = job->host.state->slot;
    if (job->runs_image && job->host.state->trial_left_s == 0) {
        job->result = "current";
        return update_hold_end(job, role);
    }
    if (job->runs_image) {
        /* If the update was begun on another machine, the hold is taken to be that update's. */
        if (!update_is_unfinished(&job->manifest->perimeter_id, job->name)) {
            CLI_TRY(update_mark_write(job, MARK_HELD, view_string("\n")));
        }
        job->had_kvm = file_exists(update_mark_path(job, MARK_KVM).text);
        return trial_finish(job, role, slot);
    }
    exit_code = trial_prepare(job, role);
    if (job->is_skipped) {
        job->result = "blocked";
        return update_hold_end(job, role);
    }
    if (exit_code != EXIT_DONE) {
        (void)update_hold_end(job, role);
        return exit_code;
    }
    CLI_TRY(reboot(job, "new"));
    return trial_finish(job, role, !slot);
}

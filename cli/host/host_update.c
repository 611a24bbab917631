/* `tccpctl host update`: checks all hosts first, and then updates one at a time. */
#include "cli/host/host_commands.h"
#include "cli/host/update_marks.h"
#include "cli/node/node.h"

#include "lib/appliance/init_link.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* A host whose new image hangs is back within this time. */
enum { STEP_TIMEOUT_S = 2 * INIT_TRIAL_S };

struct update_plan {
    struct cli *cli;
    struct client_session *session;
    struct bundle *bundle;
    struct host_uki ukis[2]; /* By role. The path is NULL if none was given. */
    struct update_job *jobs;
    size_t count;
};

static void plan_free(struct update_plan *plan)
{
    for (size_t i = 0; i < plan->count; i++) {
        host_client_free(&plan->jobs[i].host);
    }
    free(plan->jobs);
    host_uki_free(&plan->ukis[IMAGE_NODE]);
    host_uki_free(&plan->ukis[IMAGE_MEMBER]);
    bundle_cleanup(&plan->bundle);
    client_session_cleanup(&plan->session);
}

static enum exit_code image_add(struct update_plan *plan, const char *path)
{
    const struct manifest *manifest = plan->bundle->manifest;
    OWN(host_uki) struct host_uki uki = {0};
    struct host_uki *place;

    CLI_TRY(host_uki_load(plan->cli, path, &uki));
    place = &plan->ukis[uki.identity.role];
    if (place->path) {
        return report_usage(plan->cli, "%s and %s are both %s images", place->path, path,
                            image_role_name(uki.identity.role));
    }
    if (uki.identity.is_diagnostic) {
        return report(plan->cli, EXIT_FAILED, "write it to a spare drive with `tccpctl host image`",
                      "%s is a diagnostic image, which a host never keeps", path);
    }
    if (!digest_equal(&uki.identity.perimeter_id, &manifest->perimeter_id)) {
        return report(plan->cli, EXIT_FAILED, "build it with the id that `tccpctl config` shows",
                      "%s was built for another perimeter", path);
    }
    if (uki.identity.epoch_min > manifest->epoch) {
        return report(plan->cli, EXIT_FAILED, "build it for the present epoch",
                      "%s needs epoch %" PRIu64 ", but the perimeter is in epoch %" PRIu64, path,
                      uki.identity.epoch_min, manifest->epoch);
    }
    if (root_check_pin(&plan->bundle->root, &uki.identity.succession_pin, "its", NULL) !=
        STATUS_OK) {
        return report(plan->cli, EXIT_FAILED,
                      "apply that succession first, or build with the pin in `tccpctl perimeter "
                      "show -o wide`",
                      "%s pins a succession that the perimeter does not have", path);
    }
    *place = TAKE(uki);
    return EXIT_DONE;
}

static enum exit_code job_add(struct update_plan *plan, const char *name, enum image_role role)
{
    const char *only = argument_at(plan->cli, 0);
    struct update_job *job = &plan->jobs[plan->count];

    if (only && strcmp(only, name) != 0) {
        return EXIT_DONE;
    }
    if (!plan->ukis[role].path) {
        return only ? report_usage(plan->cli, "%s is a %s, so it needs a %s image", name,
                                   image_role_name(role), image_role_name(role))
                    : EXIT_DONE;
    }
    *job = (struct update_job){.cli = plan->cli,
                               .session = plan->session,
                               .manifest = plan->bundle->manifest,
                               .name = name,
                               .uki = &plan->ukis[role],
                               .result = "unknown"};
    plan->count++;
    if (!only && !known_host_exists(plan->cli, name)) {
        client_warn(&plan->cli->client, "host-skipped",
                    "%s is skipped; if it is a closed host, add it with `tccpctl host trust`",
                    name);
        return EXIT_DONE;
    }
    note(plan->cli, "%s: checking", name);
    job->host.waits = update_is_unfinished(&job->manifest->perimeter_id, name);
    CLI_TRY(host_client_open(&job->host, plan->cli, name, session_identity(plan->session)->key));
    CLI_TRY(update_job_check(job));
    job->result = job->runs_image && job->host.state->trial_left_s == 0 ? "current" : "pending";
    return EXIT_DONE;
}

/* Members come first, as in any upgrade. */
static enum exit_code jobs_add(struct update_plan *plan)
{
    const struct manifest *manifest = plan->bundle->manifest;
    const char *only = argument_at(plan->cli, 0);

    plan->jobs = calloc(manifest->member_count + manifest->node_count, sizeof *plan->jobs);
    if (!plan->jobs) {
        return report_status(plan->cli, "plan the update", STATUS_NO_MEMORY);
    }
    for (size_t i = 0; i < manifest->member_count; i++) {
        CLI_TRY(job_add(plan, manifest->members[i].name, IMAGE_MEMBER));
    }
    for (size_t i = 0; i < manifest->node_count; i++) {
        CLI_TRY(job_add(plan, manifest->nodes[i].name, IMAGE_NODE));
    }
    for (size_t i = 0; i < plan->count; i++) {
        if (plan->jobs[i].host.state) {
            return EXIT_DONE;
        }
    }
    return report(
        plan->cli, EXIT_NOT_FOUND, "compare `tccpctl perimeter show` with `tccpctl host list`",
        "the manifest has no host %s", only ? only : "that you know and that fits these images");
}

static enum exit_code outage_confirm(const struct update_plan *plan)
{
    const struct manifest *manifest = plan->bundle->manifest;

    for (size_t i = 0; i < plan->count && manifest->member_count < 3; i++) {
        const struct update_job *job = &plan->jobs[i];

        if (job->host.state && job->uki->identity.role == IMAGE_MEMBER && !job->runs_image) {
            client_warn(
                &plan->cli->client, "too-few-members",
                "with fewer than three members, there is no coordinator while one of "
                "them reboots. If that takes longer than the lease of %u s, VMs are paused or "
                "stopped, as their policies say.",
                manifest->lease_s);
            return confirm(plan->cli, "Do you want to continue");
        }
    }
    return EXIT_DONE;
}

static enum exit_code jobs_run(struct update_plan *plan)
{
    /* A trial that an earlier run has begun ends by itself, so it cannot wait for its turn. */
    for (size_t i = 0; i < plan->count; i++) {
        if (plan->jobs[i].runs_image) {
            CLI_TRY(update_job_run(&plan->jobs[i]));
        }
    }
    for (size_t i = 0; i < plan->count; i++) {
        if (strcmp(plan->jobs[i].result, "pending") == 0) {
            note(plan->cli, "%s: updating (host %zu of %zu)", plan->jobs[i].name, i + 1,
                 plan->count);
            CLI_TRY(update_job_run(&plan->jobs[i]));
        }
    }
    return EXIT_DONE;
}

static enum exit_code results_show(const struct update_plan *plan)
{
    static const struct column columns[] = {{"NAME", "name", 0},
                                            {"ROLE", "role", 0},
                                            {"VERSION", "version", 0},
                                            {"RESULT", "result", 0},
                                            {NULL, NULL, 0}};
    OWN(value) struct value *list = value_list();

    for (size_t i = 0; i < plan->count; i++) {
        const struct update_job *job = &plan->jobs[i];
        struct value *row = value_object();

        value_set_string(row, "name", job->name);
        value_set_string(row, "role", image_role_name(job->uki->identity.role));
        value_set_string(row, "version", job->host.state ? job->host.state->version : NULL);
        value_set_string(row, "result", job->result);
        value_add(list, row);
    }
    return output_list(plan->cli, list, columns);
}

static enum exit_code plan_run(struct update_plan *plan)
{
    struct cli *cli = plan->cli;
    enum exit_code exit_code = EXIT_DONE;

    if (option_is_set(cli, "all") == (cli->argument_count > 0) || !option_is_set(cli, "image")) {
        return report_usage(cli, "give --image, and either a host or --all");
    }
    if (!option_is_set(cli, "timeout")) {
        cli->client.timeout_s = STEP_TIMEOUT_S;
    }
    CLI_TRY(node_shutdown_options_check(cli));
    CLI_TRY(update_connect(cli, &plan->session, &plan->bundle));
    for (size_t i = 0; option_value_at(cli, "image", i); i++) {
        CLI_TRY(image_add(plan, option_value_at(cli, "image", i)));
    }
    CLI_TRY(jobs_add(plan));
    if (!option_is_set(cli, "dry-run")) {
        CLI_TRY(outage_confirm(plan));
        client_waiting(&cli->client, UPDATE_RESUME_HINT);
        exit_code = jobs_run(plan);
        client_waiting(&cli->client, NULL);
    }
    CLI_TRY(results_show(plan));
    return exit_code;
}

enum exit_code host_update_run(struct cli *cli)
{
    struct update_plan plan = {.cli = cli};
    const enum exit_code exit_code = plan_run(&plan);

    plan_free(&plan);
    return exit_code;
}

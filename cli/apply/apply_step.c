#include "cli/apply/apply_step.h"

#include "cli/apply/apply_owners.h"
#include "cli/apply/apply_schedule.h"
#include "cli/common/vm_command.h"

#include "lib/client/base/files.h"
#include "lib/client/disk/data_disk.h"
#include "lib/client/disk/disk_change.h"
#include "lib/client/disk/disk_find.h"
#include "lib/client/launch/launch.h"
#include "lib/client/launch/policy_update.h"
#include "lib/client/vm/owned_labels.h"
#include "lib/client/vm/vm_change.h"

enum { OWNER_LIST_LEVEL = 8 };

/* Without this check, a misspelled network would be refused only after the VM was stopped. */
static enum exit_code networks_check(const struct cli *cli, struct client_session *session,
                                     const struct vm_settings *settings)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(session_ask(session, SESSION_READ, "list the networks", ADMIN_EMPTY(networks_list),
                        &response));
    for (unsigned i = 0; i < settings->network_count; i++) {
        bool exists = false;

        for (size_t at = 0; at < response->networks->n_networks; at++) {
            exists |= strcmp(response->networks->networks[at]->settings->name,
                             settings->networks[i]) == 0;
        }
        if (!exists) {
            return report(cli, EXIT_NOT_FOUND, "`tccpctl network list` lists the networks",
                          "there is no network %s", settings->networks[i]);
        }
    }
    return EXIT_DONE;
}

static enum exit_code launch_step(const struct cli *cli, struct client_session *session,
                                  const struct apply_survey *survey, bool is_check)
{
    const struct vm_file *file = survey->file;
    struct vm_launch_request request = file->input.request;
    OWN(launch_source) struct launch_source source = {.key_file = file->source.key_file};
    OWN(launch_job)
    struct launch_job launch = {.client = &cli->client, .source = &source, .request = &request};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__LaunchPlaces *places;
    struct verified_proof proof;

    request.stays_stopped = survey->difference.awaits_first_boot;
    request.spec.labels = file->labels;
    for (unsigned i = 0; i < survey->difference.disk_count; i++) {
        const struct apply_disk *disk = &survey->difference.disks[i];

        request.later_disk_size += disk->wanted_size - disk->size;
        request.needs_local_disk |= disk->place == APPLY_DISK_FREE && !disk->is_shared;
    }
    CLI_TRY(launch_source_open(&cli->client, file->image, &source));
    CLI_TRY(launch_job_prepare(&launch));
    if (!is_check) {
        CLI_TRY(launch_perform(session, &launch));
        return request.stays_stopped ? EXIT_DONE : launch_prove(&launch, &proof);
    }
    CLI_TRY(launch_try(session, &launch, &response));
    places = response->launch_places;
    return places->node_count > 0
               ? EXIT_DONE
               : report(cli, EXIT_FAILED, "`tccpctl vm launch --dry-run` lists all reasons",
                        "no node could run the VM%s%s", places->n_objections ? ": " : "",
                        places->n_objections ? places->objections[0]->reason : "");
}

static enum exit_code policy_step(const struct cli *cli, struct client_session *session,
                                  const struct apply_survey *survey, bool is_check)
{
    /* The file has all settings, so none of a lost change is needed. */
    OWN(policy_update)
    struct policy_update update = {.may_rerun_user_data = cli->assume_yes,
                                   .accepts_lost_change = true};
    OWN(policy_change) struct policy_change change = {0};

    if (is_check && survey->difference.networks) {
        CLI_TRY(networks_check(cli, session, &survey->wanted.settings));
    }
    CLI_TRY(policy_update_begin(session, &survey->vm, &update));
    update.settings = survey->wanted.settings;
    update.boot = survey->wanted.boot;
    return is_check ? policy_update_check(session, &survey->vm, &update)
                    : policy_update_send(session, &survey->vm, &update, &change);
}

/* The user may not know that the name belongs to an earlier disk. */
static enum exit_code disk_origin_note(const struct cli *cli, struct client_session *session,
                                       const struct apply_survey *survey,
                                       const struct apply_disk *wanted)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__LastingDisk *disk;

    CLI_TRY(
        disk_look_up(session, hex_digest(&wanted->id).text, survey->vm.status, &response, &disk));
    if (*disk->last_vm_name) {
        note(cli, "%s gets the existing disk %s: its last VM was %s", survey->file->name,
             wanted->name, disk->last_vm_name);
    } else {
        note(cli, "%s gets the existing disk %s%s%s", survey->file->name, wanted->name,
             *disk->detail ? ": " : "", disk->detail);
    }
    if (!*disk->restore) {
        return EXIT_DONE;
    }
    /* The start may follow the attachment at once, so this is the last chance to cancel. */
    client_alert(
        &cli->client, "restore-pending",
        "the disk %s goes back to the snapshot %s at the next start; to prevent that, "
        "attach it to a stopped VM and run `tccpctl vm snapshot cancel-restore VM --disk %s`",
        wanted->name, disk->restore, wanted->name);
    return can_ask(cli) && !option_is_set(cli, "dry-run")
               ? confirm(cli, "Discard what was written to %s after that snapshot", wanted->name)
               : EXIT_DONE;
}

enum exit_code apply_step_check(const struct cli *cli, struct client_session *session,
                                const struct apply_survey *survey, struct apply_action action)
{
    if (action.verb == APPLY_LAUNCH) {
        return launch_step(cli, session, survey, true);
    }
    if (action.verb == APPLY_SET_OWNERS) {
        return session_require_level(session, "apply the files", OWNER_LIST_LEVEL,
                                     "the key `owner` needs",
                                     "ask the operator to upgrade the coordinator");
    }
    if (action.verb == APPLY_ATTACH_DISK) {
        return disk_origin_note(cli, session, survey, &survey->difference.disks[action.disk]);
    }
    if (action.verb == APPLY_LABEL) {
        return owned_labels_require_level(session);
    }
    return action.verb == APPLY_SET_POLICY ? policy_step(cli, session, survey, true) : EXIT_DONE;
}

enum exit_code apply_step_run(const struct cli *cli, struct client_session *session,
                              const struct apply_survey *survey, struct apply_action action)
{
    const struct hex_digest id = hex_digest(&survey->vm.id);
    const struct vm_target target = {
        .word = id.text, .waits = true, .refuses_power_cut = setting_has_join_defaults(cli)};
    const struct apply_disk *disk = &survey->difference.disks[action.disk];
    const struct vm_spec *wanted = &survey->wanted;
    OWN(vm_result) struct vm_result result = {0};
    OWN(attach_result) struct attach_result attachment = {0};
    uint64_t grace_ms;

    session_restart_timeout(session);
    switch (action.verb) {
    case APPLY_LAUNCH:
        return launch_step(cli, session, survey, false);
    case APPLY_STOP:
        CLI_TRY(grace_read(cli, true, &grace_ms));
        return client_vm_stop(session, &target, grace_ms, &result);
    case APPLY_SET_OWNERS:
        return apply_owners_set(cli, session, survey->file, &survey->vm);
    case APPLY_SET_POLICY:
        return policy_step(cli, session, survey, false);
    case APPLY_RESIZE:
        return client_vm_resize(session, &target, wanted->machine.vcpu_count,
                                wanted->machine.memory_size, &result);
    case APPLY_ALLOW:
        return client_vm_allow(session, &target, &wanted->firewall, NULL, &result);
    case APPLY_LABEL:
        return owned_labels_set(session, &survey->vm, &survey->file->labels);
    case APPLY_SCHEDULE:
        return apply_schedule_set(cli, session, survey);
    case APPLY_ADD_DISK:
        return client_disk_add(session, &target, disk->name, disk->wanted_size, &attachment);
    case APPLY_ATTACH_DISK:
        return client_disk_attach(session, &target, hex_digest(&disk->id).text,
                                  (struct attach_options){0}, &attachment);
    case APPLY_GROW_DISK:
        return client_disk_resize(session, &target, disk->name, disk->wanted_size, &result);
    case APPLY_FIRST_BOOT:
        CLI_TRY(client_vm_start(session, &target,
                                &(struct start_options){.node = survey->file->input.request.node},
                                &result));
        return apply_step_prove(cli, session, survey);
    case APPLY_START:
        break;
    }
    return client_vm_start(session, &target, &(struct start_options){0}, &result);
}

static enum profile_demand demand_of(const struct vm_launch_request *request)
{
    if (profile_demand_is_strict(request->proof_demand)) {
        return request->proof_demand;
    }
    return request->context_needs_host_profile && !request->allows_ordinary_hosts
               ? PROFILE_BY_CONTEXT
               : PROFILE_OPTIONAL;
}

enum exit_code apply_step_prove(const struct cli *cli, struct client_session *session,
                                const struct apply_survey *survey)
{
    const enum profile_demand demand = demand_of(&survey->file->input.request);
    OWN(launch_record) struct launch_record record = {.name = ""};
    OWN(recorded_vm) struct recorded_vm recorded = {.path = ""};
    char name[NAME_LENGTH_MAX + sizeof LAUNCH_RECORD_SUFFIX];
    char path[IMAGE_PATH_SIZE], proof_file[IMAGE_PATH_SIZE];
    struct verified_proof proof;

    (void)snprintf(name, sizeof name, "%s%s", survey->file->name, LAUNCH_RECORD_SUFFIX);
    CLI_TRY(path_in(&cli->client, survey->file->image, name, path));
    CLI_TRY(proof_path(&cli->client, path, LAUNCH_PROOF_SUFFIX, sizeof proof_file, proof_file));
    if (file_exists(path) && !file_exists(proof_file)) {
        CLI_TRY(launch_record_load(&cli->client, path, &record));
    }
    if (!digest_equal(&record.vm, &survey->vm.id)) {
        return client_proof_get(session, hex_digest(&survey->vm.id).text, true, demand,
                                (struct digest){{0}}, &proof);
    }
    CLI_TRY(recorded_vm_load(&cli->client, path, survey->file->source.key_file, &recorded));
    return client_proof_save(session, &recorded, true, demand, &proof);
}

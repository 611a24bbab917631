#include "cli/apply/apply_step.h"

#include "cli/commands.h"
#include "cli/vm/vm_policy.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/size_text.h"
#include "lib/client/image/image_folder.h"
#include "lib/client/vm/vm_proof.h"

/* A command of the noun `vm`. Unused arguments and options are NULL. */
struct apply_command {
    const char *verb;
    const char *arguments[3];
    struct {
        const char *name, *value;
    } options[2];
};

static enum exit_code line_add(struct cli *line, const char *name, const char *value)
{
    if (line->option_count == OPTION_COUNT_MAX) {
        return report_usage(line, "the file and the command line have more than %d values",
                            OPTION_COUNT_MAX);
    }
    line->options[line->option_count].spec = option_find(line->command, name, strlen(name));
    ASSERT(line->options[line->option_count].spec);
    line->options[line->option_count++].value = value;
    return EXIT_DONE;
}

/* The line inherits the options of `vm apply`, such as --addr, --timeout and --grace. */
static enum exit_code line_make(const struct cli *cli, const struct apply_command *command,
                                struct cli *ret_line)
{
    *ret_line = *cli;
    ret_line->command = command_find("vm", command->verb);
    ASSERT(ret_line->command);
    /* The commands' notes advise on next steps, which the plan already contains. */
    ret_line->client.quiet = true;
    ret_line->assume_yes = true;
    ret_line->argument_count = 0;
    for (size_t i = 0; i < ARRAY_SIZE(command->arguments) && command->arguments[i]; i++) {
        ret_line->arguments[ret_line->argument_count++] = command->arguments[i];
    }
    for (size_t i = 0; i < ARRAY_SIZE(command->options); i++) {
        if (command->options[i].value) {
            CLI_TRY(line_add(ret_line, command->options[i].name, command->options[i].value));
        }
    }
    return line_add(ret_line, "wait", NULL);
}

static enum exit_code step(const struct cli *cli, struct apply_command command)
{
    struct cli line;

    CLI_TRY(line_make(cli, &command, &line));
    return line.command->run(&line);
}

enum exit_code apply_launch_line(const struct cli *cli, const struct vm_file *file,
                                 struct cli *ret_launch)
{
    CLI_TRY(
        line_make(cli, &(struct apply_command){"launch", .arguments = {file->image}}, ret_launch));
    for (size_t i = 0; i < file->option_count; i++) {
        CLI_TRY(line_add(ret_launch, file->options[i].spec->name, file->options[i].value));
    }
    return command_line_check(ret_launch);
}

/* Without this check, a misspelled network would be refused only after the VM was stopped. */
static enum exit_code networks_check(const struct cli *cli, struct client_session *session,
                                     const struct vm_settings *settings)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__NetworksList list = TCCP__NETWORKS_LIST__INIT;

    CLI_TRY(session_ask(session, SESSION_READ, "list the networks",
                        ADMIN_REQUEST(networks_list, &list), &response));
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

enum exit_code apply_step_check(const struct cli *cli, struct client_session *session,
                                const struct apply_survey *survey, struct apply_action action)
{
    struct cli launch;

    if (action.verb == APPLY_LAUNCH) {
        CLI_TRY(apply_launch_line(cli, survey->file, &launch));
        CLI_TRY(line_add(&launch, "dry-run", NULL));
        return vm_launch_run(&launch);
    }
    if (action.verb != APPLY_SET_POLICY) {
        return EXIT_DONE;
    }
    if (survey->difference.networks) {
        CLI_TRY(networks_check(cli, session, &survey->settings));
    }
    return vm_policy_check(cli, &survey->vm, &survey->settings);
}

enum exit_code apply_step_run(const struct cli *cli, struct client_session *session,
                              const struct apply_survey *survey, struct apply_action action)
{
    const struct hex_digest id = hex_digest(&survey->vm.id);
    const struct apply_disk *disk = &survey->difference.disks[action.disk];
    const struct size_shown size = size_show(disk->wanted_size);
    const struct size_shown memory = size_show(survey->memory_size);
    char vcpu[sizeof "4294967295"];
    struct cli launch;

    switch (action.verb) {
    case APPLY_LAUNCH:
        CLI_TRY(apply_launch_line(cli, survey->file, &launch));
        launch.client.quiet =
            cli->client.quiet; /* It has warnings, and shows the progress of an upload. */
        launch.assume_yes = cli->assume_yes;
        return vm_launch_run(&launch);
    case APPLY_STOP:
        return step(cli, (struct apply_command){"stop", .arguments = {id.text}});
    case APPLY_SET_POLICY:
        return vm_policy_change(cli, session, &survey->vm, &survey->settings);
    case APPLY_RESIZE:
        (void)snprintf(vcpu, sizeof vcpu, "%u", survey->vcpu_count);
        return step(cli, (struct apply_command){
                             "resize", {id.text}, {{"memory", memory.text}, {"vcpu", vcpu}}});
    case APPLY_ALLOW:
        return step(cli,
                    (struct apply_command){"allow", .arguments = {id.text, survey->allow.text}});
    case APPLY_ADD_DISK:
        return step(
            cli, (struct apply_command){"disk add", .arguments = {id.text, disk->name, size.text}});
    case APPLY_ATTACH_DISK:
        return step(cli, (struct apply_command){"disk attach", .arguments = {id.text, disk->name}});
    case APPLY_GROW_DISK:
        return step(cli, (struct apply_command){
                             "disk resize", {id.text, size.text}, {{"disk", disk->name}}});
    case APPLY_START:
        break;
    }
    return step(cli, (struct apply_command){"start", .arguments = {id.text}});
}

enum exit_code apply_step_prove(const struct cli *cli, const struct apply_survey *survey)
{
    OWN(launch_record) struct launch_record record = {.name = ""};
    char name[NAME_LENGTH_MAX + sizeof LAUNCH_RECORD_SUFFIX];
    char path[IMAGE_PATH_SIZE], proof[IMAGE_PATH_SIZE];
    const struct hex_digest id = hex_digest(&survey->vm.id);
    const char *subject, *allowance;
    struct cli launch;

    (void)snprintf(name, sizeof name, "%s%s", survey->file->name, LAUNCH_RECORD_SUFFIX);
    CLI_TRY(path_in(&cli->client, survey->file->image, name, path));
    CLI_TRY(proof_path(&cli->client, path, LAUNCH_PROOF_SUFFIX, sizeof proof, proof));
    if (file_exists(path) && !file_exists(proof)) {
        CLI_TRY(launch_record_load(&cli->client, path, &record));
    }
    subject = digest_equal(&record.vm, &survey->vm.id) ? path : id.text;
    CLI_TRY(apply_launch_line(cli, survey->file, &launch));
    allowance = option_is_set(&launch, "allow-ordinary-hosts") ? "" : NULL;
    return step(cli, (struct apply_command){"proof",
                                            {"get", subject},
                                            {{"key-file", option_value(&launch, "key-file")},
                                             {"allow-ordinary-hosts", allowance}}});
}

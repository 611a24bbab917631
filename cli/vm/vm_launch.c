#include "cli/vm/vm_launch.h"

#include "cli/common/label_options.h"
#include "cli/common/output.h"
#include "cli/image/image.h"
#include "cli/vm/carry.h"
#include "cli/vm/launch_defaults.h"
#include "cli/vm/launch_image.h"
#include "cli/vm/policy_options.h"
#include "cli/vm/spec_reader.h"
#include "cli/vm/vm_commands.h"
#include "cli/vm/vm_proof.h"

#include "lib/client/launch/launch.h"
#include "lib/client/vm/owned_labels.h"
#include "lib/client/vm/unfinished_launch.h"
#include "lib/client/vm/vm_protection.h"
#include "lib/client/vm/vm_share.h"

#include <stdio.h>

static enum exit_code launched_show(const struct cli *cli, const struct launch_job *launch)
{
    static const struct column columns[] = {
        {"NAME", "name", 0},
        {"VM", "vm", 0},
        {"IMAGE", "image", COLUMN_WIDE},
        {"STATE", "state", 0},
        {"PERSISTENT", "disk_lasts", 0},
        {"AUDIT LEAF", "audit_leaf", COLUMN_WIDE},
        {"REVISION", "revision", COLUMN_WIDE},
        {"RECORD", "record", COLUMN_WIDE},
        {NULL, NULL, 0},
    };
    const struct digest image = image_manifest_digest(bytes_view(&launch->record.image_manifest));
    OWN(value) struct value *object = value_object();

    value_set_string(object, "name", launch->record.name);
    value_set_hex(object, "vm", digest_view(&launch->record.vm));
    value_set_hex(object, "image", digest_view(&image));
    value_set_string(object, "state", "launching");
    value_set_bool(object, "disk_lasts", !launch->spec.is_ephemeral);
    value_set_number(object, "audit_leaf", launch->audit_leaf);
    value_set_number(object, "revision", launch->revision);
    value_set_string(object, "record", launch->record_path);
    note(cli, "nothing is proved yet: `tccpctl vm proof get %s --wait`", launch->record_path);
    return output_object(cli, object, columns);
}

static enum exit_code places_show(const struct cli *cli, const Tccp__LaunchPlaces *places)
{
    static const struct column columns[] = {
        {"NODES", "node_count", 0},
        {"WOULD DO", "would_do", 0},
        {"WHY NOT", "reason", 0},
        {NULL, NULL, 0},
    };
    OWN(value) struct value *list = value_list();
    enum exit_code exit_code;

    for (size_t i = 0; i <= places->n_objections; i++) {
        const Tccp__LaunchObjection *objection = i > 0 ? places->objections[i - 1] : NULL;
        struct value *row = value_object();

        value_set_number(row, "node_count", objection ? objection->node_count : places->node_count);
        value_set_bool(row, "would_do", !objection);
        value_set_string(row, "reason", objection ? objection->reason : NULL);
        value_add(list, row);
    }
    exit_code = output_list(cli, list, columns);
    note(cli, "nothing was launched%s", places->node_count ? "" : ", and no node could run the VM");
    return exit_code == EXIT_DONE && places->node_count == 0 ? EXIT_FAILED : exit_code;
}

static bool has_extras(const struct vm_spec *spec)
{
    return spec->labels.count > 0 || spec->owner_count > 0 || spec->schedule.plan.interval_s > 0;
}

/* The command that gives the VM its extras if this one is killed after the launch. */
static struct phrase repair_command(const struct launch_job *launch, const struct carry *carry)
{
    const char *key_file = launch->source->key_file, *words = "";

    if (carry) {
        words = *carry->words.text ? carry->words.text : "none";
    }
    return phrase_of("tccpctl vm %s %s --name %s --again%s%s%s%s", carry ? "import" : "launch",
                     launch->source->image.path, launch->spec.settings.name,
                     *words ? " --carry " : "", words, key_file ? " --key-file " : "",
                     key_file ?: "");
}

static enum exit_code launch_finish(const struct cli *cli, struct client_session *session,
                                    const struct launch_job *launch)
{
    const struct vm_spec *spec = &launch->spec;
    const enum exit_code exit_code = vm_extras_apply(session, &launch->record.vm, spec);
    /* A copy by a script for release 0.4 must not fail over a schedule that it never asked for. */
    const bool is_optional =
        spec->labels.count == 0 && !option_is_set(cli, "carry") && !setting_has_join_defaults(cli);

    if (exit_code != EXIT_DONE && !is_optional) {
        return exit_code;
    }
    unfinished_launch_forget(&cli->client, &launch->record.vm);
    return EXIT_DONE;
}

/* An earlier attempt may have launched the VM without giving it its extras. */
static enum exit_code repeat_prepare(const struct cli *cli, struct client_session *session,
                                     const struct launch_job *launch, bool *ret_is_done)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(vms_ask_about(session, hex_digest(&launch->record.vm).text, true, &response));
    if (response->vms->n_vms == 1 && response->vms->vms[0]->request.len > 0) {
        *ret_is_done = unfinished_launch_exists(&cli->client, &launch->record.vm);
        return launch_finish(cli, session, launch);
    }
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        if ((field->lost_on & VM_PATH_AGAIN) && !vm_field_is_set(field, &launch->spec)) {
            /* A VM that was never proved has probably never existed. */
            (launch->record.generation > 0 ? client_alert : client_warn)(
                &cli->client, "setting-not-carried",
                "--again repeats only the launch: if %s had %s, set them again",
                launch->record.name, field->loss);
        }
    }
    return EXIT_DONE;
}

/* For people, a context from `join` shows the result and the next step instead of the proof. */
static enum exit_code proved_show(const struct cli *cli, const struct launch_job *launch,
                                  const struct verified_proof *proof)
{
    const struct vm_protection protection = vm_protection_of_verdict(&proof->verdict);
    const bool is_reachable = launch->spec.settings.network_count > 0;

    if (!setting_has_join_defaults(cli) || cli->format != FORMAT_TABLE) {
        return proof_show(cli, proof);
    }
    (void)printf("%s is running.\n%s\nNext: tccpctl vm %s %s\n", proof->name,
                 vm_protection_sentence(&protection, proof->name).text,
                 is_reachable ? "ssh" : "console", proof->name);
    return output_end(cli);
}

static enum exit_code request_read(const struct spec_text *given,
                                   const struct launch_source *source, struct launch_input *input)
{
    CLI_TRY(launch_input_read(given, source, input));
    return label_options_read(given->cli, &input->request.spec.labels);
}

/* `session` may be NULL, so that a mistake in the request shows before a passphrase is asked.
 * `carry` is NULL unless the source is a backup. */
static enum exit_code launch_run(const struct cli *cli, struct client_session *session,
                                 const struct launch_source *source,
                                 const struct vm_launch_request *request, struct carry *carry)
{
    OWN(client_session) struct client_session *own_session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(launch_job)
    struct launch_job launch = {.client = &cli->client, .source = source, .request = request};
    struct verified_proof proof;
    bool is_repaired = false;

    CLI_TRY(launch_job_prepare(&launch));
    if (!session) {
        CLI_TRY(cli_session_open(cli, false, &own_session));
        session = own_session;
    }
    CLI_TRY(carry ? carry_choose(cli, session, carry, &launch) : EXIT_DONE);
    if (has_extras(&launch.spec)) {
        CLI_TRY(launch.spec.labels.count > 0 ? owned_labels_require_level(session) : EXIT_DONE);
        launch.repair_command = repair_command(&launch, carry);
    }
    if (option_is_set(cli, "dry-run")) {
        CLI_TRY(launch_try(session, &launch, &response));
        return places_show(cli, response->launch_places);
    }
    CLI_TRY(request->is_repeat ? repeat_prepare(cli, session, &launch, &is_repaired) : EXIT_DONE);
    if (is_repaired) {
        note(cli, "%s had been launched, and now has all its settings", launch.record.name);
        return launched_show(cli, &launch);
    }
    CLI_TRY(launch_perform(session, &launch));
    CLI_TRY(launch_finish(cli, session, &launch));
    if (launch.spec.has_share) {
        CLI_TRY(share_service_report(session, &launch.record.vm));
    }
    if (!setting_waits(cli)) {
        return launched_show(cli, &launch);
    }
    CLI_TRY(launch_prove(&launch, &proof));
    return proved_show(cli, &launch, &proof);
}

enum exit_code vm_launch_run(struct cli *cli)
{
    OWN(launch_image) struct launch_image image = {.disk.fd = -1};
    OWN(client_session) struct client_session *session = NULL;
    OWN(launch_input) struct launch_input input = {0};
    struct launch_defaults defaults = {.text = spec_text_of_options(cli)};

    if (option_is_set(cli, "may-migrate") && option_is_set(cli, "no-migrate")) {
        return report_usage(cli, "--may-migrate and --no-migrate exclude each other");
    }
    if (option_is_set(cli, "ssh-key") && option_is_set(cli, "no-ssh-key")) {
        return report_usage(cli, "--ssh-key and --no-ssh-key exclude each other");
    }
    CLI_TRY(launch_image_open(cli, &image));
    if (image.source.is_pending || setting_has_join_defaults(cli)) {
        CLI_TRY(cli_session_open(cli, false, &session));
    }
    if (setting_has_join_defaults(cli)) {
        CLI_TRY(launch_defaults_choose(cli, session, &defaults));
    }
    CLI_TRY(request_read(&defaults.text, &image.source, &input));
    if (image.source.is_pending) {
        CLI_TRY(launch_image_seal(cli, session, &image, &input.request));
    }
    return launch_run(cli, session, &image.source, &input.request, NULL);
}

/* A backup does not say which of these its VM had, and the importer may not have seen the export.
 */
static void absent_settings_note(const struct cli *cli)
{
    OWN(writer) struct writer options = writer_new(SIZE_MAX);

    for (const struct vm_field *field = vm_fields; field->key; field++) {
        if ((field->lost_on & VM_PATH_IMPORT) && field->loss && field->argument &&
            !option_is_set(cli, field->key)) {
            writer_format(&options, " --%s", field->key);
        }
    }
    if (options.size > 0) {
        note(cli, "a backup never has these settings, which only the import can set:%.*s",
             (int)options.size, (const char *)options.data);
    }
}

/* Without its requirements, a rescued VM could run on nodes that its owner had excluded. */
static enum exit_code rescued_policy_confirm(const struct cli *cli)
{
    static const char fact[] = "this backup is from a rescue, so it lacks the VM's policy, "
                               "networks and firewall rules";

    if (option_is_set(cli, "policy") || option_is_set(cli, "require") ||
        option_is_set(cli, "default-policy")) {
        return EXIT_DONE;
    }
    if (setting_has_join_defaults(cli)) {
        return client_fail(&cli->client, EXIT_USAGE,
                           "repeat the VM's --policy or --require, or pass --default-policy if it "
                           "had no requirements",
                           "%s", fact);
    }
    client_alert(&cli->client, "setting-not-carried", "%s; any former --require does not apply",
                 fact);
    return EXIT_DONE;
}

enum exit_code vm_launch_backup(struct cli *cli, struct client_session *session,
                                const char *directory, const char *copy_name)
{
    OWN(launch_source)
    struct launch_source source = {.key_file = option_value(cli, "key-file"), .is_backup = true};
    const struct spec_text given = spec_text_of_options(cli);
    OWN(launch_input) struct launch_input input = {0};
    OWN(carry)
    struct carry carry = {.is_import = !copy_name,
                          .is_copy = command_is(cli->command, "vm", "copy")};

    CLI_TRY(launch_source_open(&cli->client, directory, &source));
    if (!copy_name && !option_is_set(cli, "again")) {
        if (source.info.description.flags & BACKUP_IS_RESCUE) {
            CLI_TRY(rescued_policy_confirm(cli));
        }
        absent_settings_note(cli);
    }
    (void)snprintf(source.spec.settings.name, sizeof source.spec.settings.name, "%s",
                   copy_name ?: "");
    CLI_TRY(request_read(&given, &source, &input));
    return launch_run(cli, session, &source, &input.request, &carry);
}

enum exit_code vm_launch_foresee(const struct cli *cli, struct client_session *session,
                                 const char *copy_name, const struct vm_spec *former,
                                 uint64_t disk_size)
{
    const struct spec_text given = spec_text_of_options(cli);
    struct launch_source source = {
        .is_backup = true,
        .disk_size = disk_size,
        .spec = {.settings = former->settings,
                 .firewall = former->firewall,
                 .machine.options = former->machine.options,
                 .has_share = former->has_share},
    };
    OWN(launch_input) struct launch_input input = {0};
    OWN(launch_job)
    struct launch_job launch = {
        .client = &cli->client, .source = &source, .request = &input.request};
    struct vm_labels labels;

    CLI_TRY(carry_option_read(cli, &(uint32_t){0}));
    CLI_TRY(label_options_read(cli, &labels));
    CLI_TRY(labels.count > 0 ? owned_labels_require_level(session) : EXIT_DONE);
    (void)snprintf(source.spec.settings.name, sizeof source.spec.settings.name, "%s", copy_name);
    CLI_TRY(launch_input_read(&given, &source, &input));
    return launch_foresee(session, &launch);
}

/* These follow the options of the table's rows. */
static const struct option_spec shared_options[] = {
    LEAVE_OUT_OPTION,
    {"label", 0, "KEY=VALUE", "give the VM this label, which the operator can read; repeatable"},
    {"node", 0, "NODE", "run the VM on this node (default: the coordinator chooses)"},
    VM_POLICY_OPTIONS,
    {"needs-strict", 0, NULL,
     "send nothing unless the perimeter is in strict mode; implies --needs-host-profile"},
    {"allow-ordinary-hosts", 0, NULL,
     "do not require the host profile, even if the image, the context or the perimeter calls "
     "for it; root on an ordinary node can then read the VM and its image"},
    {"location", 0, "URL",
     "the directory or HTTP(S) URL where nodes find the image (default: the image store, or "
     "else the sealed image's own directory)"},
    {"validity", 0, "DURATION", "how long the launch ticket is valid (default: 1d)"},
};
static const struct option_spec run_options[] = {
    {"dry-run", 0, NULL,
     "launch nothing, but show how many nodes could run the VM, and why the others could not"},
    {"again", 0, NULL, "repeat the recorded launch of this --name, with its settings"},
    KEY_FILE_OPTION,
    SIGNED_BY_OPTION,
};
static const struct option_spec image_options[] = {
    LAUNCH_IMAGE_OPTIONS,
    {"no-network", 0, NULL, "give the VM no NIC, even in a context from `join`"},
    {"no-ssh-key", 0, NULL, "give the VM no SSH key, even in a context from `join`"},
    {"no-migrate", 0, NULL, "do not allow migration, even in a context from `join`"},
};
static const struct option_spec import_options[] = {
    {"default-policy", 0, NULL,
     "accept that a backup from `vm rescue` lacks the VM's policy, even in a context from `join`"},
};
static const struct option_spec copy_options[] = {
    {"out", 0, "DIR",
     "the directory to create; without an image store, nodes must be able to read it (default: "
     "./NEW-NAME)"},
    EXPORT_OPTIONS,
};
static const struct option_spec restore_options[] = {
    {"in-place", 0, NULL, "replace the VM's own disks, and keep those for seven days"},
    {"name", 0, "NEW-NAME", "launch the backup as a VM of this name"},
    {"out", 0, "DIR",
     "the directory to create; without an image store, nodes must be able to read it (default: "
     "./NEW-NAME)"},
    BACKUP_SOURCE_OPTIONS,
    {"key-file", 0, "FILE", "write the key of that directory to this file (default: vm.key in it)"},
};

static const struct option_spec carry_option = {
    "carry", 0, "LIST",
    "which of labels,owners,schedule the new VM gets from its source, or none (default: the "
    "schedule for `vm copy`; in a context from `join`, all but the owners of a VM that is gone)"};

enum { ROW_OPTION_COUNT_MAX = 2 * VM_FIELD_COUNT_MAX };
#define ROOM_WITH(own) (ROW_OPTION_COUNT_MAX + ARRAY_SIZE(shared_options) + ARRAY_SIZE(own) + 1)
struct option_spec vm_launch_options[ROOM_WITH(run_options) + ARRAY_SIZE(image_options)],
    vm_import_options[ROOM_WITH(run_options) + ARRAY_SIZE(import_options)],
    vm_copy_options[ROOM_WITH(copy_options)], vm_restore_options[ROOM_WITH(restore_options)];

/* Returns the end of what it has written. `path` is 0 for a launch from an image. */
static struct option_spec *options_derive(struct option_spec *next, unsigned path)
{
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        /* The policy has a group of options, and the name of a copy is an argument. */
        if (field->help && field->type != VM_FIELD_POLICY &&
            (field->type != VM_FIELD_NAME || path != VM_PATH_COPY)) {
            *next++ = (struct option_spec){field->key, 0, field->argument, field->help};
        }
        if (field->off_key && (path || field->type == VM_FIELD_FLAG)) {
            *next++ = (struct option_spec){field->off_key, 0, NULL, field->off_help};
        }
    }
    if (path) {
        *next++ = carry_option;
    }
    return mempcpy(next, shared_options, sizeof shared_options);
}

/* C cannot compute one constant table from another, and the table of commands points to these. */
__attribute__((constructor)) static void option_tables_fill(void)
{
    memcpy(mempcpy(options_derive(vm_launch_options, 0), image_options, sizeof image_options),
           run_options, sizeof run_options);
    memcpy(mempcpy(options_derive(vm_import_options, VM_PATH_IMPORT), import_options,
                   sizeof import_options),
           run_options, sizeof run_options);
    (void)options_derive(mempcpy(vm_copy_options, copy_options, sizeof copy_options), VM_PATH_COPY);
    (void)options_derive(mempcpy(vm_restore_options, restore_options, sizeof restore_options),
                         VM_PATH_COPY);
}

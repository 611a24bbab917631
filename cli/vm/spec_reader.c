#include "cli/vm/spec_reader.h"

#include "cli/common/settings.h"
#include "cli/disk/disk_options.h"
#include "cli/image/image_platform.h"
#include "cli/vm/policy_options.h"
#include "cli/vm/user_data.h"
#include "cli/vm/vm_proof.h"

#include "lib/client/base/files.h"
#include "lib/client/base/key_file.h"
#include "lib/client/base/size_text.h"
#include "lib/protocol/cloudinit/ssh_key.h"
#include "lib/protocol/vm/guest_machine.h"

#include <stdio.h>
#include <string.h>

/* As it is saved, a text may be four times as long as it is read. */
enum { FILE_SIZE_MAX = 1 << 20 };

void launch_input_free(struct launch_input *input)
{
    for (size_t i = 0; i < ARRAY_SIZE(input->files); i++) {
        wiped_bytes_cleanup(&input->files[i]);
    }
}

static enum exit_code name_read(const struct cli *cli, const char *name,
                                struct vm_settings *settings)
{
    if (name) {
        CLI_TRY(typed_check(cli, "--name", TYPED_NAME, name));
        (void)snprintf(settings->name, sizeof settings->name, "%s", name);
    }
    if (!*settings->name) {
        return report_usage(cli, "--name is needed");
    }
    return launch_name_good(settings->name)
               ? EXIT_DONE
               : report_usage(cli, "--name: character 1 is '.', which would hide the VM's files");
}

enum exit_code firewall_read(const struct cli *cli, const char *const *words, size_t count,
                             struct firewall *ret_firewall)
{
    char text[FIREWALL_TEXT_LENGTH_MAX + 2] = "";
    struct refusal refusal;

    for (size_t i = 0; i < count; i++) {
        const size_t used = strlen(text);

        (void)snprintf(text + used, sizeof text - used, "%s%s", i ? "," : "", words[i]);
    }
    return firewall_parse(text, ret_firewall, &refusal) == STATUS_OK
               ? EXIT_DONE
               : report_usage(cli, "%s", refusal.detail);
}

static enum exit_code allow_read(const struct spec_text *given, bool is_inherited,
                                 struct vm_spec *spec)
{
    const char *words[OPTION_COUNT_MAX + 1] = {FIREWALL_DEFAULT}, *word;
    size_t count = 0;

    while ((word = spec_text_at(given, "allow", count))) {
        words[count++] = word;
    }
    if (count > 0 && spec->settings.network_count == 0) {
        return report_usage(given->cli,
                            "--allow needs --network: without a NIC nobody can reach the VM");
    }
    if (count == 0 && is_inherited) {
        return EXIT_DONE;
    }
    return firewall_read(given->cli, words, count ? count : 1, &spec->firewall);
}

enum exit_code networks_read(const struct spec_text *given, struct vm_settings *settings)
{
    unsigned count = 0;
    const char *name;

    while ((name = spec_text_at(given, "network", count))) {
        if (count == GUEST_CARD_COUNT_MAX) {
            return report_usage(given->cli, "a VM can have at most %d NICs", GUEST_CARD_COUNT_MAX);
        }
        if (strchr(name, ',')) {
            return report_usage(given->cli, "--network takes one name: repeat it for each NIC");
        }
        CLI_TRY(typed_check(given->cli, "--network", TYPED_NAME, name));
        (void)snprintf(settings->networks[count++], sizeof settings->networks[0], "%s", name);
    }
    if (count > 0 && spec_text_has(given, "no-network")) {
        return report_usage(given->cli, "--network and --no-network exclude each other");
    }
    if (count > 0 || spec_text_has(given, "no-network")) {
        settings->network_count = count;
    }
    return EXIT_DONE;
}

static enum exit_code ssh_keys_read(const struct spec_text *given, struct bytes *ret_keys)
{
    OWN(writer) struct writer lines = writer_new(BOOT_SSH_KEYS_SIZE_MAX);
    const char *path;

    for (size_t i = 0; (path = spec_text_at(given, "ssh-key", i)); i++) {
        OWN(wiped_bytes) struct bytes text = {0};
        struct refusal refusal;

        CLI_TRY(file_load_text(&given->cli->client, path, FILE_SIZE_MAX, &text));
        if (ssh_keys_parse(bytes_view(&text), &lines, &refusal) != STATUS_OK) {

            return report_usage(given->cli, "--ssh-key %s: %s", path, refusal.detail);
        }
    }
    return writer_take(&lines, ret_keys) == STATUS_OK
               ? EXIT_DONE
               : report_status(given->cli, "read the SSH keys", STATUS_NO_MEMORY);
}

static enum exit_code user_data_check(const struct spec_text *given, const char *path,
                                      struct bytes *data)
{
    struct user_data_verdict verdict;

    CLI_TRY(cli_check(given->cli, "read the user data", user_data_normalize(data, &verdict)));
    switch (verdict.kind) {
    case USER_DATA_BAD_GZIP:
        return report_usage(given->cli,
                            "--user-data %s is a gzip file that is damaged or cut short", path);
    case USER_DATA_IGNORED:
        client_warn(&given->cli->client, "user-data-ignored",
                    "cloud-init ignores %s: its first line is \"%s\", and has to begin with "
                    "#cloud-config or #!",
                    path, verdict.first_line);
        break;
    case USER_DATA_KNOWN:
    case USER_DATA_BINARY:
        break;
    }
    return EXIT_DONE;
}

static enum exit_code user_data_read(const struct spec_text *given, struct bytes *data)
{
    const char *path = spec_text_value(given, "user-data");

    CLI_TRY(file_load(&given->cli->client, path, FILE_SIZE_MAX, data));
    if (spec_text_at(given, "user-data", 1)) {
        return report_usage(given->cli,
                            "--user-data takes one file; `cloud-init devel make-mime` joins "
                            "several");
    }
    CLI_TRY(user_data_check(given, path, data));
    if (data->size > BOOT_USER_DATA_SIZE_MAX) {
        return report(given->cli, EXIT_USAGE,
                      "compress it with gzip, or move the large parts into the image",
                      "--user-data %s has %zu bytes, more than %d", path, data->size,
                      BOOT_USER_DATA_SIZE_MAX);
    }
    return EXIT_DONE;
}

enum exit_code boot_data_read(const struct spec_text *given, struct boot_files *files,
                              struct boot_data *boot)
{
    const bool has_keys = spec_text_has(given, "ssh-key"),
               drops_keys = spec_text_has(given, "no-ssh-key"),
               has_data = spec_text_has(given, "user-data"),
               drops_data = spec_text_has(given, "no-user-data");

    if ((has_keys && drops_keys) || (has_data && drops_data)) {
        const char *key = has_keys && drops_keys ? "ssh-key" : "user-data";

        return report_usage(given->cli, "--%s and --no-%s exclude each other", key, key);
    }
    CLI_TRY(has_keys ? ssh_keys_read(given, &files->ssh_keys) : EXIT_DONE);
    CLI_TRY(has_data ? user_data_read(given, &files->user_data) : EXIT_DONE);
    if (has_keys || drops_keys) {
        boot->ssh_keys = bytes_view(&files->ssh_keys);
    }
    if (has_data || drops_data) {
        boot->user_data = bytes_view(&files->user_data);
    }
    return EXIT_DONE;
}

void boot_files_free(struct boot_files *files)
{
    bytes_free(&files->ssh_keys);
    wiped_bytes_cleanup(&files->user_data);
}

static enum exit_code second_key_read(const struct spec_text *given, struct bytes *ret_key)
{
    OWN(public_key) struct public_key *key = NULL;

    if (spec_text_at(given, "second-key", 1)) {
        return report_usage(given->cli, "a VM has one --second-key at most");
    }
    CLI_TRY(public_key_load(&given->cli->client, spec_text_value(given, "second-key"), &key));
    return cli_check(given->cli, "read the second key", bytes_copy(public_key_spki(key), ret_key));
}

enum exit_code share_options_read(const struct spec_text *given, struct vm_launch_request *request)
{
    const char *file = spec_text_value(given, "share-key");
    const bool is_asked_for = file || spec_text_has(given, "share");
    OWN(public_key) struct public_key *key = NULL;

    request->share = (struct share_wish){.is_declined = spec_text_has(given, "no-share"),
                                         .context_demands = setting_needs_share(given->cli),
                                         .context_key_file = setting_share_key(given->cli)};
    if (is_asked_for && request->share.is_declined) {
        return report_usage(given->cli, "--%s and --no-share exclude each other",
                            file ? "share-key" : "share");
    }
    if (is_asked_for || request->share.is_declined) {
        request->spec.has_share = is_asked_for;
        request->spec.share_key_size = 0;
    }
    if (file) {
        struct client_failure failure;
        enum exit_code result =
            public_key_load(&(struct client_context){.failure = &failure}, file, &key);

        if (result != EXIT_DONE) {
            return report(given->cli, result, "`tccp-share key` prints the service's public key",
                          "%s", failure.text);
        }
        vm_spec_set_share(&request->spec, public_key_spki(key));
    }
    return EXIT_DONE;
}

static enum exit_code bytes_read(const struct spec_text *given, const char *key, struct bytes *file,
                                 struct view *ret_value)
{
    static const struct {
        const char *key;
        enum exit_code (*read)(const struct spec_text *given, struct bytes *file);
    } formats[] = {
        {"ssh-key", ssh_keys_read}, {"user-data", user_data_read}, {"second-key", second_key_read}};

    *ret_value = view_string(spec_text_value(given, key));
    for (size_t i = 0; i < ARRAY_SIZE(formats); i++) {
        if (strcmp(formats[i].key, key) == 0) {
            CLI_TRY(formats[i].read(given, file));
            *ret_value = bytes_view(file);
        }
    }
    if (strcmp(key, "hostname") == 0 && !host_name_is_valid(*ret_value)) {
        return report_usage(given->cli, "--hostname takes letters, digits and inner hyphens, up to "
                                        "63 between two dots, as in web-1.example.org");
    }
    return EXIT_DONE;
}

static enum exit_code number_read(const struct cli *cli, const char *key, const char *text,
                                  uint32_t *ret_number)
{
    const uint32_t max = strcmp(key, "vcpu") == 0 ? GUEST_VCPUS_MAX : UINT32_MAX;
    uint64_t number;

    if (number_parse(text, &number) != STATUS_OK || number < 1 || number > max) {
        return report_usage(cli, "--%s takes a number from 1 to %u, not %s", key, max, text);
    }
    *ret_number = (uint32_t)number;
    return EXIT_DONE;
}

static enum exit_code size_read(const struct cli *cli, const char *key, const char *text,
                                uint64_t *ret_size)
{
    return strcmp(key, "memory") == 0
               ? memory_size_read(cli, text, ret_size)
               : disk_size_read(cli, phrase_of("--%s", key).text, text, ret_size);
}

static enum exit_code machine_option_read(const struct spec_text *given,
                                          const struct vm_field *field, struct vm_machine *machine)
{
    const bool is_on = spec_text_has(given, field->key),
               is_off = spec_text_has(given, field->off_key);

    if (is_on && is_off) {
        return report_usage(given->cli, "--%s and --%s exclude each other", field->key,
                            field->off_key);
    }
    if (is_on) {
        machine->options |= field->option;
    } else if (is_off) {
        machine->options &= ~(uint32_t)field->option;
    }
    return EXIT_DONE;
}

static enum exit_code launch_policy_read(const struct spec_text *given, bool is_inherited,
                                         struct vm_launch_request *request)
{
    struct launch_policy former = request->spec.settings.policy;

    if (spec_text_has(given, "may-suspend") && spec_text_has(given, "ephemeral")) {
        return report_usage(given->cli, "a suspended VM keeps its memory on a persistent disk: "
                                        "leave out --ephemeral or --may-suspend");
    }
    if (request->allows_ordinary_hosts) {
        former.health.host_traits &= ~(1U << TRAIT_HOST_PROFILE);
    }
    CLI_TRY(policy_read(given, is_inherited ? &former : NULL, &request->spec.settings.policy,
                        &request->names_restart, &request->fence_gaps));
    /* The new VM may get another kind of disk than its source had. */
    if (is_inherited && !spec_text_has(given, "policy") && fence_defaults_match(&former)) {
        request->fence_gaps.after = !spec_text_has(given, "after");
        request->fence_gaps.on_quarantine = !spec_text_has(given, "on-quarantine");
    }
    return EXIT_DONE;
}

static enum exit_code disks_leave_out(const struct spec_text *given,
                                      const struct vm_spec *inherited, struct vm_spec *spec)
{
    const char *name;

    for (size_t i = 0; (name = spec_text_at(given, "leave-out", i)); i++) {
        const struct vm_spec_disk *disk = vm_spec_find_disk(spec, name);

        /* For a copy, the export has checked the names, and has left these disks out. */
        if (!*inherited->settings.name && !vm_spec_find_disk(inherited, name)) {
            return report(given->cli, EXIT_NOT_FOUND,
                          "`tccpctl image inspect` lists the image's data disks",
                          "the image has no data disk %.80s", name);
        }
        if (disk) {
            spec->disk_count--;
            spec->disks[disk - spec->disks] = spec->disks[spec->disk_count];
        }
    }
    return EXIT_DONE;
}

static enum exit_code field_read(const struct spec_text *given, const struct launch_source *source,
                                 const struct vm_field *field, struct launch_input *input)
{
    const char *text = spec_text_value(given, field->key);
    struct vm_spec *spec = &input->request.spec;
    void *member = (char *)spec + field->offset;

    switch (field->type) {
    case VM_FIELD_OPTION:
        return machine_option_read(given, field, &spec->machine);
    case VM_FIELD_FLAG:
        *(bool *)member |= spec_text_has(given, field->key);
        break;
    case VM_FIELD_NUMBER:
        return text ? number_read(given->cli, field->key, text, member) : EXIT_DONE;
    case VM_FIELD_SIZE:
        return text ? size_read(given->cli, field->key, text, member) : EXIT_DONE;
    case VM_FIELD_BYTES:
        return text ? bytes_read(given, field->key, &input->files[field - vm_fields], member)
                    : EXIT_DONE;
    case VM_FIELD_NAME:
        return name_read(given->cli, text, &spec->settings);
    case VM_FIELD_POLICY:
        return launch_policy_read(given, source->is_backup, &input->request);
    case VM_FIELD_NETWORKS:
        return networks_read(given, &spec->settings);
    case VM_FIELD_FIREWALL:
        return allow_read(given, source->spec.settings.network_count > 0, spec);
    case VM_FIELD_SHARE_KEY:
        return share_options_read(given, &input->request);
    case VM_FIELD_DISKS:
        return disks_leave_out(given, &source->spec, spec);
    case VM_FIELD_DIGEST:
    case VM_FIELD_LABELS: /* Options and files have their own readers for the extras. */
    case VM_FIELD_OWNERS:
    case VM_FIELD_SCHEDULE:
        break;
    }
    return EXIT_DONE;
}

static bool field_is_named(const struct spec_text *given, const struct vm_field *field)
{
    static const struct option_spec policy_options[] = {VM_POLICY_OPTIONS};

    for (size_t i = 0; field->type == VM_FIELD_POLICY && i < ARRAY_SIZE(policy_options); i++) {
        if (spec_text_has(given, policy_options[i].name)) {
            return true;
        }
    }
    return spec_text_has(given, field->type == VM_FIELD_DISKS ? "leave-out" : field->key) ||
           (field->off_key && spec_text_has(given, field->off_key));
}

enum exit_code launch_input_read(const struct spec_text *given, const struct launch_source *source,
                                 struct launch_input *input)
{
    const char *validity = spec_text_value(given, "validity");
    struct vm_launch_request *request = &input->request;
    struct typed_fault fault;

    *request = (struct vm_launch_request){
        .spec = source->spec,
        .allows_ordinary_hosts = spec_text_has(given, "allow-ordinary-hosts"),
        .context_needs_host_profile = setting_needs_host_profile(given->cli),
        .context_is_from_join = setting_has_join_defaults(given->cli),
        .proof_demand = profile_demand_of(*given),
        .names_private_network = spec_text_has(given, "private"),
        .is_repeat = spec_text_has(given, "again"),
        .signed_by = spec_text_value(given, "signed-by"),
        .node = spec_text_value(given, "node"),
        .location = spec_text_value(given, "location"),
    };
    if (request->node && *request->node) {
        CLI_TRY(typed_check(given->cli, "--node", TYPED_NAME, request->node));
    }
    if (validity &&
        !typed_duration(validity, 1, TICKET_VALIDITY_MAX_S, &request->validity_s, &fault)) {
        return report_usage(given->cli, "--validity %s", fault.text);
    }
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        CLI_TRY(field_read(given, source, field, input));
        request->named_fields |= (uint32_t)field_is_named(given, field) << (field - vm_fields);
    }
    return EXIT_DONE;
}

/* `vm backup` (docs/guide/scheduled-backups.md). */
#include "cli/backup/in_place.h"
#include "cli/backup/schedule.h"
#include "cli/common/output.h"
#include "cli/common/passphrase.h"
#include "cli/common/vm_command.h"
#include "cli/vm/policy_options.h"
#include "cli/vm/vm_launch.h"

#include "lib/base/message.h"
#include "lib/client/backup/backup_deletion.h"
#include "lib/client/backup/backup_restore.h"
#include "lib/client/backup/backup_schedule.h"
#include "lib/client/backup/bucket_choice.h"
#include "lib/client/base/files.h"
#include "lib/client/base/size_text.h"

#include <libgen.h>
#include <stdlib.h>
#include <sys/utsname.h>

static struct value *entry_value(const Tccp__VmBackupEntry *entry)
{
    struct value *object = value_object();

    value_set_string(object, "backup", backup_name_of(entry->time_s).text);
    value_set_time(object, "taken_at", backup_taken_at_s(entry));
    value_set_string(object, "kind", entry->is_full ? "full" : "increment");
    value_set_number(object, "size", entry->stored_size);
    value_set_bool(object, "authenticated", entry->is_authenticated);
    schedule_set_reasons(object, entry);
    return object;
}

static const struct column entry_columns[] = {
    {"BACKUP", "backup", 0},
    {"TAKEN", "taken_at", 0},
    {"KIND", "kind", 0},
    {"SIZE", "size", COLUMN_BYTES},
    {"STATE", "state", 0},
    {"KEPT AS", "kept_as", 0},
    {"AUTHENTICATED", "authenticated", 0},
    {NULL, NULL, 0},
};

/* --- create --- */

static enum exit_code create_run(struct cli *cli)
{
    const bool waits = setting_waits(cli);
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(owned_vm) struct owned_vm vm = {0};
    OWN(value) struct value *object = NULL;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, argument_at(cli, 0), &vm));
    CLI_TRY(backup_create(session, &vm, option_is_set(cli, "full"), waits, &response));
    if (!waits) {
        note(cli, "the backup was requested; `tccpctl vm backup schedule %s` shows how it goes",
             vm_argument(cli).text);
        return schedule_show(cli, session, &vm, response->vm_backups);
    }
    object = entry_value(response->vm_backups->kept[response->vm_backups->n_kept - 1]);
    return output_object(cli, object, entry_columns);
}

/* --- what the other commands share --- */

struct catalog_command {
    struct bucket_options from;
    struct phrase root; /* of `from`, if the user has named one VM's directory */
    struct backup_query query;
    struct private_key *identity;
    struct backup_catalog catalog;
    struct backup_chain chain;
};

static void catalog_command_cleanup(struct catalog_command *command)
{
    backup_chain_free(&command->chain);
    backup_catalog_free(&command->catalog);
    client_session_cleanup(&command->query.session);
    private_key_cleanup(&command->identity);
}

/* `vm backup schedule` shows a VM's own directory, so --from accepts that too. */
static void root_find(struct catalog_command *command)
{
    struct phrase path = phrase_of("%s", command->from.url);
    const char *parent = "";

    if (!backup_directory_matches(basename(path.text), "")) {
        return;
    }
    command->root = phrase_of("%s", dirname(path.text));
    path = command->root;
    if (backup_name_is_salted(basename(path.text), NULL)) {
        command->root = phrase_of("%s", dirname(path.text));
        parent = "/..";
    }
    if (!strstr(command->from.url, "://")) {
        command->root = phrase_of("%s/..%s", command->from.url, parent);
    }
    command->from.url = command->root.text;
}

static enum exit_code launcher_read(const struct cli *cli, struct backup_query *query)
{
    const char *word = option_value(cli, "launched-by");
    OWN(public_key) struct public_key *key = NULL;

    query->trusts_launcher = cli->assume_yes;
    if (word && hex_decode(word, query->launched_by.bytes, SHA256_SIZE) != STATUS_OK) {
        CLI_TRY(public_key_load(&cli->client, word, &key));
        query->launched_by = public_key_id(key);
    }
    return EXIT_DONE;
}

/* With --from, no coordinator is asked unless the command needs one for more. */
static enum exit_code query_read(const struct cli *cli, bool needs_session,
                                 struct catalog_command *command)
{
    struct backup_query *query = &command->query;

    CLI_TRY(bucket_read(cli, "from", &command->from));
    query->client = &cli->client;
    query->word = cli->argument_count > 0 ? argument_at(cli, 0) : "";
    query->from = command->from.url ? &command->from : NULL;
    if (query->from) {
        root_find(command);
    }
    if (cli->argument_count > 0 && !word_may_name(query->word)) {
        return report_usage(cli, "NAME|ID is neither the name nor the id of a VM");
    }
    CLI_TRY(launcher_read(cli, query));
    if (needs_session || !query->from) {
        CLI_TRY(cli_session_open(cli, false, &query->session));
        query->identity = session_identity(query->session)->key;
    } else if (*query->word) {
        CLI_TRY(setting_identity(cli)
                    ? key_load(cli, setting_identity(cli), &command->identity)
                    : report_usage(
                          cli, "--identity is missing: the key of one of the VM's administrators"));
        query->identity = command->identity;
    }
    return EXIT_DONE;
}

static enum exit_code chain_open(const struct cli *cli, bool needs_session,
                                 struct catalog_command *command)
{
    uint64_t time_s = 0;

    if (cli->argument_count > 1 && !backup_name_parse(argument_at(cli, 1), &time_s)) {
        return report_usage(
            cli, "BACKUP is a name that `vm backup list` shows, such as 20260102T030405Z");
    }
    command->query.is_for_one = true;
    command->query.time_s = time_s;
    CLI_TRY(query_read(cli, needs_session, command));
    CLI_TRY(backup_catalog_open(&command->query, &command->catalog));
    CLI_TRY(backup_chain_open(&command->catalog, time_s, &command->chain));
    if (time_s == 0 && (command->catalog.count == 0 || !command->catalog.entries[0].record)) {
        note(cli, "without the coordinator's record, nothing proves that no later backup was made");
    }
    return EXIT_DONE;
}

/* --- list --- */

static const char *place_name(const struct backup_directories *directories, size_t place)
{
    const char *path = directories->at[place].path.text, *slash = strrchr(path, '/');

    return slash ? slash + 1 : path;
}

static enum exit_code vms_list(const struct cli *cli, struct catalog_command *command)
{
    static const struct column columns[] = {{"NAME", "name", 0}, {"ID", "id", 0}, {NULL, NULL, 0}};
    OWN(backup_directories) struct backup_directories found = {.query = &command->query};
    OWN(value) struct value *list = value_list();

    CLI_TRY(backup_directories_search(&found));
    if (found.count == 0 && command->query.from) {
        note(cli, "no VM has backups there; --from names what holds the directories NAME.ID, which "
                  "in the image store is KEY-ID/" BACKUP_STORE_DIRECTORY);
    }
    for (size_t i = 0; i < found.count; i++) {
        const char *name = place_name(&found, i), *dot = strrchr(name, '.');
        bool is_repeated = false;
        struct value *row;

        for (size_t k = 0; k < i; k++) {
            is_repeated |= strcmp(place_name(&found, k), name) == 0;
        }
        if (is_repeated) {
            continue;
        }
        row = value_object();
        value_set(row, "name", value_format("%.*s", (int)(dot - name), name));
        value_set_string(row, "id", dot + 1);
        value_add(list, row);
    }
    return output_list(cli, list, columns);
}

/* Without a manifest, the base is the backup that the coordinator lists before this one. */
static bool base_is_whole(const struct backup_catalog *catalog, size_t index,
                          const Tccp__VmBackupManifest *manifest)
{
    while (index-- > 0) {
        const struct backup_entry *entry = &catalog->entries[index];

        if (manifest ? entry->time_s == manifest->base_s : entry->record != NULL) {
            return entry->is_whole;
        }
    }
    return false;
}

/* Only a backup that the coordinator does not know costs a download. */
static enum exit_code entry_add(struct backup_catalog *catalog, size_t index, struct value *list)
{
    OWN(message) Tccp__VmBackupManifest *manifest = NULL;
    struct backup_directories *directories = &catalog->directories;
    struct backup_entry *entry = &catalog->entries[index];
    const bool is_unlisted = directories->at[entry->place].is_unlisted;
    const bool can_list = !is_unlisted && !backup_directories_is_others(directories, entry->place);
    Tccp__VmBackupEntry shown = {.time_s = entry->time_s};
    enum status status = STATUS_OK;
    const char *state = "stored";
    struct refusal refusal;
    struct value *row;

    if (can_list || !entry->record) {
        CLI_TRY(backup_directories_enter(directories, entry->place));
    }
    if (entry->record) {
        shown = *entry->record;
    } else {
        status = backup_catalog_read(catalog, entry->time_s, &manifest, &refusal);
    }
    if (status == STATUS_REFUSED || status == STATUS_CLOSED) {
        return backup_location_report(&directories->location, "read", directories->path.text,
                                      status, &refusal);
    }
    for (size_t i = 0; manifest && i < manifest->n_disks; i++) {
        shown.taken_at_s = backup_manifest_taken_at_s(manifest);
        shown.is_authenticated = manifest->is_authenticated;
        shown.is_full = manifest->base_s == 0;
        shown.stored_size += manifest->disks[i]->archive->stored_size;
    }
    row = entry_value(&shown);
    if (status != STATUS_OK) {
        state = status == STATUS_NOT_FOUND ? "incomplete" : "damaged";
        value_set(row, "kind", value_null());
        value_set(row, "size", value_null());
    } else if (entry->is_missing || shown.is_damaged) {
        state = entry->is_missing ? "missing" : "damaged";
    } else if (is_unlisted) {
        state = "unchecked";
    } else if (can_list &&
               !backup_directories_hold(directories, entry->time_s, shown.stored_size)) {
        state = "damaged";
    } else if (!shown.is_full && !base_is_whole(catalog, index, manifest)) {
        state = "broken";
    } else {
        entry->is_whole = true;
    }
    value_set_string(row, "state", state);
    value_set_string(row, "directory", directories->at[entry->place].path.text);
    value_add(list, row);
    return EXIT_DONE;
}

static enum exit_code list_run(struct cli *cli)
{
    OWN(catalog_command) struct catalog_command command = {.identity = NULL};
    OWN(value) struct value *list = value_list();

    CLI_TRY(query_read(cli, false, &command));
    if (cli->argument_count == 0) {
        return vms_list(cli, &command);
    }
    CLI_TRY(backup_catalog_open(&command.query, &command.catalog));
    for (size_t i = 0; i < command.catalog.count; i++) {
        CLI_TRY(entry_add(&command.catalog, i, list));
    }
    if (command.catalog.status && command.catalog.status->vm_backups->running_s != 0 &&
        *command.catalog.status->vm_backups->waits_for) {
        client_alert(&cli->client, "backup-waiting", "the next backup is waiting: %s",
                     command.catalog.status->vm_backups->waits_for);
    }
    if (command.catalog.vm.status && command.catalog.vm.status->backup_overdue) {
        client_alert(&cli->client, "backup-overdue",
                     "the next backup is overdue: `tccpctl vm backup schedule %s` says why",
                     vm_argument(cli).text);
    } else if (command.catalog.vm.status && *command.catalog.vm.status->backup_problem) {
        client_alert(&cli->client, "backups-need-attention",
                     "the backups need attention: `tccpctl vm backup schedule %s` says why",
                     vm_argument(cli).text);
    }
    return output_list(cli, list, entry_columns);
}

/* --- verify and restore --- */

static struct value *chain_value(const struct catalog_command *command)
{
    const Tccp__VmBackupManifest *manifest = command->chain.manifests[0];
    struct value *object = value_object(), *disks = value_list();

    ASSERT(manifest);
    for (size_t i = 1; i < manifest->n_disks; i++) {
        value_add(disks, value_string(manifest->disks[i]->name));
    }
    value_set_string(object, "backup", backup_name_of(manifest->time_s).text);
    value_set_time(object, "taken_at", backup_manifest_taken_at_s(manifest));
    value_set_string(object, "name", command->chain.spec.settings.name);
    value_set_hex(object, "vm", digest_view(&command->catalog.maker->id));
    value_set(object, "second_disks", disks);
    value_set_number(object, "chain", command->chain.count);
    return object;
}

static const struct column chain_columns[] = {
    {"BACKUP", "backup", 0},
    {"TAKEN", "taken_at", 0},
    {"NAME", "name", 0},
    {"VM", "vm", COLUMN_WIDE},
    {"DATA DISKS", "second_disks", 0},
    {"CHAIN", "chain", 0},
    {"VERIFIED", "verified", 0},
    {"DIRECTORY", "folder", 0},
    {"KEY", "key_file", 0},
    {NULL, NULL, 0},
};

/* `directory` may be NULL. Machines can share it over NFS, where a lock on a directory holds on one
 * machine only, so each machine has its own name in it. */
static struct phrase scratch_in(const char *directory)
{
    const char *usual = getenv("TMPDIR") ?: "/var/tmp";
    struct utsname machine = {};

    (void)uname(&machine);
    return phrase_of("%s/tccpctl-verify-%s", directory ?: usual, machine.nodename);
}

static enum exit_code verify_run(struct cli *cli)
{
    struct disk_state states[DISK_SLOT_COUNT];
    OWN(catalog_command) struct catalog_command command = {.identity = NULL};
    OWN(value) struct value *object = NULL;

    CLI_TRY(chain_open(cli, false, &command));
    {
        OWN(interruptions) const struct interruptions held = interruptions_hold(cli);

        CLI_TRY(backup_chain_verify(&command.chain, scratch_in(option_value(cli, "scratch")).text,
                                    states));
    }
    object = chain_value(&command);
    value_set_bool(object, "verified", true);
    return output_object(cli, object, chain_columns);
}

static enum exit_code name_check(const struct cli *cli, const char *name, const char *out)
{
    CLI_TRY(typed_check(cli, "--name", TYPED_NAME, name));
    return file_exists(phrase_of("%s/description", out).text)
               ? report(cli, EXIT_FAILED,
                        "name another directory with --out; `tccpctl vm import` launches what is "
                        "there, and `tccpctl image verify` shows its VM and time",
                        "%s already holds a backup, which may be older or of another VM", out)
               : EXIT_DONE;
}

static enum exit_code launch_options_refuse(const struct cli *cli)
{
    static const struct option_spec policy_options[] = {VM_POLICY_OPTIONS};

    for (size_t i = 0; i < ARRAY_SIZE(policy_options); i++) {
        if (option_is_set(cli, policy_options[i].name)) {
            return report_usage(cli, "--%s is for the new VM, and needs --name",
                                policy_options[i].name);
        }
    }
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        if (field->help && field->type != VM_FIELD_POLICY && field->type != VM_FIELD_NAME &&
            option_is_set(cli, field->key)) {
            return report_usage(cli, "--%s is for the new VM, and needs --name", field->key);
        }
    }
    return EXIT_DONE;
}

static enum exit_code in_place_command(const struct cli *cli)
{
    static const char *const excluded[] = {"name", "out", "key-file", "leave-out", "from"};
    OWN(catalog_command) struct catalog_command command = {.identity = NULL};
    OWN(value) struct value *object = NULL;

    for (size_t i = 0; i < ARRAY_SIZE(excluded); i++) {
        if (option_is_set(cli, excluded[i])) {
            return report_usage(cli,
                                "--in-place restores only a VM's own backups into its own disks; "
                                "for --%s, restore to a new VM with --name instead",
                                excluded[i]);
        }
    }
    CLI_TRY(launch_options_refuse(cli));
    CLI_TRY(chain_open(cli, true, &command));
    object = chain_value(&command);
    CLI_TRY(in_place_restore(cli, &command.chain, scratch_in(NULL).text, object));
    return output_object(cli, object, chain_columns);
}

static enum exit_code restore_run(struct cli *cli)
{
    const char *name = option_value(cli, "name"), *left_out[OPTION_COUNT_MAX];
    struct restore_request request = {.out = option_value(cli, "out") ?: name ?: "",
                                      .key_file = option_value(cli, "key-file"),
                                      .left_out = left_out,
                                      .left_out_count = option_values(cli, "leave-out", left_out)};
    OWN(catalog_command) struct catalog_command command = {.identity = NULL};
    OWN(value) struct value *object = NULL;
    struct backup_result result;

    if (option_is_set(cli, "in-place")) {
        return in_place_command(cli);
    }
    if (!*request.out) {
        return report_usage(cli, "name the new VM with --name, replace the VM's disks with "
                                 "--in-place, or only write a backup that `vm import` "
                                 "takes with --out DIR");
    }
    CLI_TRY(name ? name_check(cli, name, request.out) : launch_options_refuse(cli));
    CLI_TRY(setting_perimeter(cli) ? setting_perimeter_id(cli, &request.perimeter_id) : EXIT_DONE);
    CLI_TRY(chain_open(cli, name != NULL, &command));
    if (!setting_perimeter(cli)) {
        ASSERT(command.catalog.maker);
        ASSERT(command.catalog.maker);
        request.perimeter_id = command.catalog.maker->scope.perimeter_id;
        note(cli, "the result is signed for the perimeter that made the backup; to import it into "
                  "another one, name that with --perimeter");
    }
    if (name) {
        session_restart_timeout(command.query.session);
        CLI_TRY(vm_launch_foresee(cli, command.query.session, name, &command.chain.spec,
                                  command.chain.spec.disk_size));
    }
    {
        OWN(interruptions) const struct interruptions held = interruptions_hold(cli);

        CLI_TRY(backup_chain_restore(&command.chain, &request, &result));
    }
    if (name) {
        note(cli,
             "%s is the image of %s, so keep it; if the launch fails, `tccpctl vm import` can "
             "continue from it",
             request.out, name);
        session_begin_anew(command.query.session);
        return vm_launch_backup(cli, command.query.session, request.out, name);
    }
    object = chain_value(&command);
    value_set_string(object, "folder", result.directory);
    value_set_string(object, "key_file", result.key_path);
    return output_object(cli, object, chain_columns);
}

/* --- delete --- */

static enum exit_code delete_run(struct cli *cli)
{
    static const struct column columns[] = {
        {"NAME", "name", 0}, {"DELETED", "deleted", 0}, {NULL, NULL, 0}};
    OWN(catalog_command) struct catalog_command command = {.identity = NULL};
    struct backup_catalog *catalog = &command.catalog;
    struct backup_directories *directories = &catalog->directories;
    OWN(value) struct value *object = value_object();
    size_t count;

    CLI_TRY(query_read(cli, true, &command));
    CLI_TRY(backup_catalog_open(&command.query, &command.catalog));
    CLI_TRY(backup_directories_enter(directories, 0));
    if (directories->location.directory) {
        return report_usage(cli, "--from names a local directory: remove it yourself");
    }
    CLI_TRY(confirm(cli, "Delete all %zu backups in %s%s, and make no more there", catalog->count,
                    backup_location_show(&directories->location, directories->path.text).text,
                    directories->count > 1 ? " and in the VM's other directories" : ""));
    CLI_TRY(backup_delete_all(catalog, &count));
    bucket_versions_report(&directories->location);
    value_set_string(object, "name", catalog->vm.name);
    value_set_hex(object, "vm", digest_view(&catalog->vm.id));
    value_set_number(object, "deleted", count);
    return output_object(cli, object, columns);
}

/* --- the commands --- */

OPTIONS(create_options) = {{"full", 0, NULL, "make a backup that needs no earlier one"},
                           OPTIONS_END};
OPTIONS(list_options) = {BACKUP_SOURCE_OPTIONS, OPTIONS_END};
OPTIONS(verify_options) = {
    BACKUP_SOURCE_OPTIONS,
    {"scratch", 0, "DIR",
     "where to unpack the encrypted disks (default: $TMPDIR, or else /var/tmp)"},
    OPTIONS_END,
};

const struct cli_command vm_incremental_commands[] = {
    {"vm", "backup create", "NAME|ID", 1, 1, "back up a VM now",
     "The backup goes to the destination of `vm backup schedule`, or else to the image store. It "
     "counts towards --keep like a scheduled one. With --wait, the command exits with status 1 if "
     "the backup fails, and with 6 after --timeout (default: 10m after the last progress).\n"
     "Example:\n"
     "  tccpctl vm backup create web --wait",
     create_options, create_run},
    {"vm", "backup list", "[NAME|ID]", 0, 1, "list a VM's backups",
     "Without a name, the command lists the VMs that have backups in your part of the image store, "
     "or in the bucket that --from names. That includes deleted VMs.\n"
     "A backup's state is stored, missing, incomplete, damaged, broken if it continues one that "
     "is not stored, or unchecked if its destination does not answer. Only `vm backup verify` "
     "shows "
     "that a stored one can be restored. SIZE does not count the VM's image.\n"
     "KEPT AS says why a backup stays: last, daily, weekly or monthly by the schedule; last-good, "
     "because no later one is authenticated and undamaged; base of a kept increment; or dropped by "
     "a change of the schedule less than a day ago.",
     list_options, list_run},
    {"vm", "backup verify", "NAME|ID [BACKUP]", 1, 2, "check that a backup can be restored",
     "The command downloads the backup, by default the newest, and the earlier ones that it needs. "
     "It verifies every block, and writes no plaintext. It needs temporary space for the image and "
     "the largest disk. With --from, it needs only your identity and no coordinator.\n"
     "It exits with status 3, and names the file, if a part is missing, changed or in the wrong "
     "place.\n"
     "Example:\n"
     "  tccpctl vm backup verify web",
     verify_options, verify_run},
    {"vm", "backup restore", "NAME|ID [BACKUP]", 1, 2, "restore a backup as a new VM, or in place",
     "The command verifies the backup, by default the newest, and writes it to a directory as `vm "
     "export` would. With --name it then runs `vm import`, whose options it accepts. The directory "
     "is the new VM's image, so keep it. The old VM is not changed, and need not exist.\n"
     "With --from and --out, and without --name, it needs no coordinator. The result is signed for "
     "--perimeter, by default the one that made the backup.\n"
     "With --in-place, it verifies the backup in $TMPDIR or /var/tmp, and asks unless you pass "
     "--yes. It then stops the VM by force, replaces its disks, and starts it again if it ran. The "
     "VM keeps its id, addresses, owners, policy, firewall and vTPM. The replaced disks stay as "
     "snapshots for seven days.\n"
     "Examples:\n"
     "  tccpctl vm backup restore web --in-place\n"
     "  tccpctl vm backup restore web --name web2 --wait\n"
     "  tccpctl vm backup restore web 20260102T030405Z --from bucket --out backup",
     vm_restore_options, restore_run},
    {"vm", "backup cancel-restore", "NAME|ID", 1, 1, "cancel a restore in place",
     "The VM stays stopped, and gets back the disks that it had at its next start.", NULL,
     in_place_cancel_run},
    {"vm", "backup delete", "NAME|ID", 1, 1, "delete all backups of a VM, and its schedule",
     "Deleting a VM leaves its backups in place, and they no longer expire. This command removes "
     "those at all of the VM's destinations, or in the bucket that --from names. It asks for "
     "confirmation, unless you pass --yes.",
     list_options, delete_run},
    {0},
};

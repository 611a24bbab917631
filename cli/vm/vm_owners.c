/* `vm owner`: who may administer, start or see a VM. */
#include "cli/vm/vm_owners.h"

#include "cli/common/output.h"
#include "cli/vm/vm_rekey.h"

#include "lib/client/backup/backup_history.h"
#include "lib/client/base/files.h"
#include "lib/client/base/key_file.h"
#include "lib/client/disk/disk_find.h"

#include <inttypes.h>
#include <strings.h>
#include <sys/stat.h>

enum { KEY_ID_LENGTH_MIN = 16 };

/* --- reports --- */

void owner_report_free(struct owner_report *report)
{
    value_free(report->changed);
    value_free(report->exposed);
}

static void on_changed(void *argument, const struct owner_outcome *outcome)
{
    struct owner_report *report = argument;
    const char *kind = outcome->is_disk ? "disk" : "vm";
    struct value *row = value_object();

    value_set_string(row, "kind", outcome->name ? kind : NULL);
    value_set_string(row, "name", outcome->name);
    value_set_hex(row, "id", outcome->id);
    value_add(report->changed, row);
    report->has_lost_admin |= outcome->has_lost_admin;
    if (outcome->has_lost_admin && !outcome->is_disk) {
        row = value_object();
        value_set_string(row, "name", outcome->name);
        value_set_hex(row, "id", outcome->id);
        value_add(report->exposed, row);
    }
    if (outcome->name) {
        note(report->cli, "changed the owners of %s%s", outcome->is_disk ? "the disk " : "",
             outcome->name);
    } else {
        note(report->cli, "restored the owners of %s", hex_short(outcome->id).text);
    }
}

struct owner_job owner_report_job(struct owner_report *report, struct client_session *session)
{
    report->changed = value_list();
    report->exposed = value_list();
    return (struct owner_job){session, report->cli->assume_yes, on_changed, report,
                              .send_to_vm = backup_history_send_owners};
}

void owner_report_warn(const struct owner_report *report)
{
    if (report->has_lost_admin) {
        client_alert(&report->cli->client, "former-administrator",
                     "a former administrator still knows the keys of these VMs and disks, and who "
                     "gets their files can read even what is written later, in snapshots and "
                     "backups too; `tccpctl vm rekey` gives a VM new keys. SSH keys are "
                     "separate: see `tccpctl vm policy set --help`.");
    }
}

enum exit_code owner_report_offer(const struct owner_report *report, struct client_session *session)
{
    for (size_t i = 0; i < value_count(report->exposed); i++) {
        const struct value *vm = value_at(report->exposed, i);

        CLI_TRY(vm_rekey_offer(report->cli, session, value_string_at(vm, "name"),
                               value_string_at(vm, "id")));
    }
    return EXIT_DONE;
}

enum exit_code owner_report_show(struct owner_report *report)
{
    OWN(value) struct value *result = value_object();
    const bool is_changed = value_count(report->changed) > 0;

    if (report->cli->format != FORMAT_JSON && report->cli->format != FORMAT_YAML) {
        if (!is_changed) {
            note(report->cli, "nothing was changed");
        }
        return EXIT_DONE;
    }
    value_set_bool(result, "changed", is_changed);
    value_set(result, "objects", TAKE(report->changed));
    return output_object(report->cli, result, (const struct column[]){{NULL, NULL, 0}});
}

/* --- list --- */

static void conditions_warn(const struct cli *cli, const Tccp__VmStatus *vm,
                            const struct owner_table *table)
{
    if (strcmp(vm->owners_condition, "old-node") == 0) {
        client_warn(&cli->client, "owners-old-node",
                    "the node of %s runs an earlier release, so only the coordinator enforces this "
                    "list, and new administrators get no console until the VM runs on a newer node",
                    vm->name);
    } else if (vm->owners_conflict) {
        client_warn(&cli->client, "owners-pending",
                    "the node of %s keeps a list that the coordinator has lost: repeat the last "
                    "change, and any earlier removal that is missing here",
                    vm->name);
    } else if (*vm->owners_condition) {
        client_warn(&cli->client, "owners-pending", "the node of %s has not confirmed this list",
                    vm->name);
    }
    for (size_t i = 0; i < vm->n_second_disks; i++) {
        const struct owner_table of_disk = listed_disk_owners(vm->second_disks[i]);

        if (!owner_table_same_roles(&of_disk, table)) {
            client_warn(&cli->client, "disk-owners-differ",
                        "the disk %s has other owners; the next `tccpctl vm owner add` or `remove` "
                        "by one of its administrators gives it those of %s",
                        vm->second_disks[i]->name, vm->name);
        }
    }
}

static const char *user_name_at(const Tccp__VmStatus *vm, unsigned index)
{
    return index < vm->n_owner_names && *vm->owner_names[index] ? vm->owner_names[index] : NULL;
}

static enum exit_code table_show(const struct cli *cli, const Tccp__VmStatus *vm,
                                 const struct owner_table *table)
{
    static const struct column columns[] = {{"KEY ID", "key_id", 0},
                                            {"USER", "user", 0},
                                            {"ROLE", "role", 0},
                                            {"FIRST OWNER", "first", 0},
                                            {NULL, NULL, 0}};
    OWN(value) struct value *rows = value_list();

    for (unsigned i = 0; i < table->count; i++) {
        const struct owner_entry *owner = &table->owners[i];
        struct value *row = value_object();

        value_set_hex(row, "key_id", digest_view(&owner->key_id));
        value_set_string(row, "user", user_name_at(vm, i));
        value_set_string(row, "role", owner_role_name(owner->role));
        value_set_bool(row, "first", digest_equal(&owner->key_id, &table->first));
        value_add(rows, row);
    }
    CLI_TRY(output_list(cli, rows, columns));
    conditions_warn(cli, vm, table);
    return EXIT_DONE;
}

static enum exit_code vm_owner_list(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owned_vm) struct owned_vm owned = {.accepts_outdated = true};
    struct refusal refusal = {0};
    const Tccp__VmStatus *vm;
    struct owner_table table;
    enum status status;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_look_up(session, argument_at(cli, 0), true, &owned.response, &vm));
    table = listed_vm_owners(vm);
    CLI_TRY(table_show(cli, vm, &table));
    if (vm->request.len == 0) {
        return EXIT_DONE;
    }
    status = owned_vm_take(session, vm, &owned, &refusal);
    if (status == STATUS_OK && (!owner_table_same_roles(&owned.owners.table, &table) ||
                                owned.owners.table.number != table.number)) {
        status = refuse(&refusal, REFUSAL_OWNERS_OUTDATED,
                        "these are the owners of list number %" PRIu64
                        ", but the coordinator has only number %" PRIu64,
                        table.number, owned.owners.table.number);
    }
    return cli_check_either(cli, "verify the owners", status, &refusal);
}

/* --- add and remove --- */

/* A directory may well be named after the user. */
static bool is_file(const char *word)
{
    struct stat file;

    return stat(word, &file) == 0 && !S_ISDIR(file.st_mode);
}

static enum exit_code vm_open(const struct cli *cli, struct client_session **ret_session,
                              struct owned_vm *vm)
{
    vm->accepts_outdated = true;
    vm->accepts_other_owners = cli->assume_yes;
    CLI_TRY(cli_session_open(cli, false, ret_session));
    return vm_owner_open(*ret_session, argument_at(cli, 0), vm);
}

static enum exit_code change_run(const struct cli *cli, struct client_session *session,
                                 const struct owned_vm *vm, const struct owner_draft *draft)
{
    OWN(owner_report) struct owner_report report = {.cli = cli};
    const struct owner_job job = owner_report_job(&report, session);
    const struct digest caller = session_caller(session);
    const bool stays_admin = owner_table_find(&draft->table, &caller).role == OWNER_ADMIN;
    const enum exit_code exit_code = owners_change_vm(&job, vm, draft);

    owner_report_warn(&report);
    CLI_TRY(exit_code);
    CLI_TRY(owner_report_offer(&report, stays_admin ? session : NULL));
    return owner_report_show(&report);
}

/* The new owner needs the operator's admission, and cannot find the VM by its name alone. */
static enum exit_code newcomer_advise(const struct cli *cli, struct client_session *session,
                                      const struct owned_vm *vm, const struct digest *key_id)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct owner_table table;
    const Tccp__VmStatus *now;

    CLI_TRY(vms_ask_about(session, hex_digest(&vm->id).text, false, &response));
    if (response->vms->n_vms != 1) {
        return EXIT_DONE;
    }
    now = response->vms->vms[0];
    table = listed_vm_owners(now);
    for (unsigned i = 0; i < table.count; i++) {
        if (digest_equal(&table.owners[i].key_id, key_id) && !user_name_at(now, i)) {
            client_warn(&cli->client, "owner-not-admitted",
                        "the key %s is not a customer's yet: an operator has to admit it with "
                        "`tccpctl user add`",
                        hex_short(digest_view(key_id)).text);
        }
    }
    if (!view_equal(protobuf_view(now->customer), digest_view(key_id))) {
        note(cli, "its holder can now run `tccpctl vm get %s --owner %s`", vm->name,
             hex_short(protobuf_view(now->customer)).text);
    }
    conditions_warn(cli, now, &table);
    return EXIT_DONE;
}

static enum exit_code vm_owner_add(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(public_key) struct public_key *key = NULL;
    OWN(owned_vm) struct owned_vm vm = {0};
    const char *role_name = option_value(cli, "role");
    const enum owner_role role = owner_role_of_name(role_name ?: "");
    struct owner_draft draft;
    struct digest key_id;

    if (role == OWNER_NONE) {
        return report_usage(cli, "give --role admin, --role power or --role viewer");
    }
    if (!is_file(argument_at(cli, 1))) {
        return report(cli, EXIT_NOT_FOUND,
                      "give the VM and then a file such as bob.key.pub, which its holder got from "
                      "`tccpctl user new`",
                      "the second argument is not a file");
    }
    CLI_TRY(public_key_load(&cli->client, argument_at(cli, 1), &key));
    CLI_TRY(vm_open(cli, &session, &vm));
    draft = owner_draft_of_vm(&vm);
    if (!owner_draft_set(&draft, public_key_spki(key), role)) {
        return report(cli, EXIT_FAILED, "remove one with `tccpctl vm owner remove`",
                      "%s already has %d owners, which is the limit", vm.name, OWNER_COUNT_MAX);
    }
    CLI_TRY(change_run(cli, session, &vm, &draft));
    key_id = public_key_id(key);
    return newcomer_advise(cli, session, &vm, &key_id);
}

static bool is_key_id(const char *word)
{
    const size_t length = strlen(word);

    return length >= KEY_ID_LENGTH_MIN && length < HEX_SIZE(SHA256_SIZE) &&
           strspn(word, "0123456789abcdefABCDEF") == length;
}

/* Reads a whole key id or a public key file. */
static enum exit_code key_id_read(const struct cli *cli, const char *word,
                                  struct digest *ret_key_id)
{
    OWN(public_key) struct public_key *key = NULL;

    if (hex_decode(word, ret_key_id->bytes, SHA256_SIZE) == STATUS_OK) {
        return EXIT_DONE;
    }
    if (!is_file(word) && !strchr(word, '.') && !strchr(word, '/')) {
        return report(cli, EXIT_NOT_FOUND, "`tccpctl vm owner list NAME` shows whole key ids",
                      "%s is neither a public key file nor a whole key id%s", word,
                      option_is_set(cli, "all") ? "" : ", and names no owner of this VM");
    }
    CLI_TRY(public_key_load(&cli->client, word, &key));
    *ret_key_id = public_key_id(key);
    return EXIT_DONE;
}

/* One VM's owner can also be named by the user's name, or by the beginning of the key id. */
static enum exit_code owner_find(const struct cli *cli, const Tccp__VmStatus *vm, const char *word,
                                 struct digest *ret_key_id)
{
    const struct owner_table table = listed_vm_owners(vm);

    for (unsigned i = 0; !is_file(word) && i < table.count; i++) {
        *ret_key_id = table.owners[i].key_id;
        if (is_key_id(word) ? strncasecmp(hex_digest(ret_key_id).text, word, strlen(word)) == 0
                            : strcmp(user_name_at(vm, i) ?: "", word) == 0 && *word) {
            return EXIT_DONE;
        }
    }
    return key_id_read(cli, word, ret_key_id);
}

static enum exit_code remove_everywhere(const struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owner_report) struct owner_report report = {.cli = cli};
    enum exit_code exit_code;
    struct owner_job job;
    struct digest key_id, caller;

    if (cli->client.owner) {
        return report_usage(cli, "--all and --owner exclude each other");
    }
    CLI_TRY(key_id_read(cli, argument_at(cli, 0), &key_id));
    CLI_TRY(cli_session_open(cli, false, &session));
    job = owner_report_job(&report, session);
    exit_code = owners_sweep(&job, &key_id, (struct view){0});
    owner_report_warn(&report);
    CLI_TRY(exit_code);
    caller = session_caller(session);
    CLI_TRY(owner_report_offer(&report, digest_equal(&key_id, &caller) ? NULL : session));
    return owner_report_show(&report);
}

static enum exit_code detached_disks_warn(const struct cli *cli, struct client_session *session,
                                          const struct digest *key_id)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const struct digest caller = session_caller(session);

    session_restart_timeout(session);
    CLI_TRY(disks_ask(session, "", &response));
    for (size_t i = 0; i < response->disks->n_disks; i++) {
        const Tccp__LastingDisk *disk = response->disks->disks[i];
        const struct owner_table owners = listed_disk_owners(disk);

        if (!disk->removed && disk->vm.len == 0 &&
            owner_table_find(&owners, &caller).role == OWNER_ADMIN &&
            owner_table_find(&owners, key_id).role != OWNER_NONE) {
            client_alert(&cli->client, "owns-detached-disk",
                         "the key still owns the detached disk %s: `tccpctl vm owner remove --all "
                         "%s` removes it everywhere",
                         disk->name, hex_digest(key_id).text);
        }
    }
    return EXIT_DONE;
}

static enum exit_code vm_owner_remove(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owned_vm) struct owned_vm vm = {0};
    struct owner_draft draft;
    struct digest key_id, caller;

    if (cli->argument_count != (option_is_set(cli, "all") ? 1 : 2)) {
        return report_usage(cli, "give a VM and a key, or --all and a key");
    }
    if (option_is_set(cli, "all")) {
        return remove_everywhere(cli);
    }
    CLI_TRY(vm_open(cli, &session, &vm));
    CLI_TRY(owner_find(cli, vm.status, argument_at(cli, 1), &key_id));
    draft = owner_draft_of_vm(&vm);
    caller = session_caller(session);
    if (owner_table_find(&draft.shown, &key_id).role == OWNER_NONE) {
        client_warn(&cli->client, "not-an-owner", "the key %s is not an owner of %s",
                    hex_short(digest_view(&key_id)).text, vm.name);
    } else if (digest_equal(&key_id, &draft.table.first) &&
               owner_table_admin_count(&draft.table) > 1) {
        client_warn(&cli->client, "first-owner-removed",
                    "%s stays in %s quota, and nobody can change its name or its tokens until the "
                    "first owner is added again",
                    vm.name, digest_equal(&key_id, &caller) ? "your" : "its first owner's");
    }
    (void)owner_table_set(&draft.table, &key_id, OWNER_NONE);
    CLI_TRY(detached_disks_warn(cli, session, &key_id));
    return change_run(cli, session, &vm, &draft);
}

static enum exit_code vm_owner_restore(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owner_report) struct owner_report report = {.cli = cli};
    struct owner_job job;

    CLI_TRY(cli_session_open(cli, false, &session));
    job = owner_report_job(&report, session);
    CLI_TRY(owners_restore(&job));
    if (value_count(report.changed) == 0) {
        note(cli, "this machine has no list that the coordinator lacks and would take. If a VM's "
                  "list is still refused, check it with `tccpctl vm owner list`, and sign it again "
                  "with `tccpctl vm owner add` or `remove` and --yes");
    }
    return owner_report_show(&report);
}

/* --- the commands --- */

OPTIONS(add_options) = {
    {"role", 0, "ROLE", "admin, power or viewer"},
    OPTIONS_END,
};
OPTIONS(remove_options) = {
    {"all", 0, NULL, "remove the key from every VM and data disk that you administer"},
    OPTIONS_END,
};

const struct cli_command vm_owner_commands[] = {
    {"vm", "owner list", "NAME|ID", 1, 1, "list a VM's owners and their roles",
     "For an administrator, the command verifies the list's signatures from the VM's launch on. It "
     "exits with status 3 if this machine has seen a list that this one does not follow from. "
     "Everybody else gets the coordinator's word, and so does every user name.",
     NULL, vm_owner_list},
    {"vm", "owner add", "NAME|ID FILE", 2, 2, "add an owner to a VM, or change an owner's role",
     "FILE is a public key from `user new`. A VM has up to 16 owners, who can change while it "
     "runs. Its attached data disks get the same owners.\n"
     "A viewer sees the VM in lists, events and the audit log. The role power can also start, "
     "stop, suspend and reboot it. Neither gets a key. An admin gets the keys of the VM and its "
     "disks, but not that of its image, and can do everything except rename the VM or change its "
     "tokens.\n"
     "The operator can see the list, but cannot change it.\n"
     "Example:\n"
     "  tccpctl vm owner add web bob.key.pub --role admin",
     add_options, vm_owner_add},
    {"vm", "owner remove", "[NAME|ID] KEY", 1, 2, "remove an owner from a VM, or from everything",
     "KEY is a public key file or a key id. For one VM it can also be an owner's user name. The "
     "VM's attached data disks get the same owners, and the key's open consoles end.\n"
     "A former administrator still knows the VM's key. Together with its files, that opens even "
     "later writes, snapshots and backups. The command therefore offers `vm rekey`. SSH "
     "keys inside the guest are changed with `vm policy set`.\n"
     "Examples:\n"
     "  tccpctl vm owner remove web bob\n"
     "  tccpctl vm owner remove --all bob.key.pub",
     remove_options, vm_owner_remove},
    {"vm", "owner restore", "", 0, 0, "hand in owner lists that a recovery has lost",
     "The command sends the coordinator each list that this machine has signed or seen. The "
     "coordinator takes only those that follow from its own.",
     NULL, vm_owner_restore},
    {0},
};

#include "cli/apply/apply_owners.h"

#include "cli/vm/vm_owners.h"

#include "lib/client/disk/disk_find.h"

#include <strings.h>

static enum exit_code owners_add(const struct cli *cli, const struct vm_file *file,
                                 struct owner_draft *draft)
{
    for (unsigned i = 0; i < file->owner_count; i++) {
        if (!owner_draft_set(draft, public_key_spki(file->owners[i].key), file->owners[i].role)) {
            return report_usage(cli, "a VM can have %d owners, including the first",
                                OWNER_COUNT_MAX);
        }
    }
    return EXIT_DONE;
}

static enum exit_code draft_make(const struct cli *cli, const struct vm_file *file,
                                 const struct owned_vm *vm, struct owner_draft *ret_draft)
{
    const struct digest caller = sha256(private_key_spki(vm->owner));
    struct owner_entry first;

    *ret_draft = owner_draft_of_vm(vm);
    first = owner_table_find(&ret_draft->table, &ret_draft->table.first);
    ret_draft->table.count = 0;
    (void)owner_table_set(&ret_draft->table, &first.key_id, first.role);
    CLI_TRY(owners_add(cli, file, ret_draft));
    if (owner_table_find(&ret_draft->table, &caller).role != OWNER_ADMIN) {
        return report(cli, EXIT_FAILED,
                      "add your key to `owner`, or leave with `tccpctl vm owner remove`",
                      "the file would end your own role as an administrator of %s", vm->name);
    }
    return EXIT_DONE;
}

/* The owners that the VM has, or that it would have without the file's list, and will have. */
static enum exit_code tables_make(const struct cli *cli, const struct client_session *session,
                                  const struct apply_survey *survey, struct owner_table *ret_before,
                                  struct owner_draft *ret_after)
{
    const struct vm_file *file = survey->file;
    const struct digest caller = session_caller(session), none = {{0}};

    if (survey->vm.status) {
        *ret_after = owner_draft_of_vm(&survey->vm);
        *ret_before = ret_after->table;
        return file->has_owners ? draft_make(cli, file, &survey->vm, ret_after) : EXIT_DONE;
    }
    *ret_before = owner_table_initial(&none, &caller, &none);
    *ret_after = (struct owner_draft){.table = *ret_before};
    if (survey->wanted.second_key.size > 0) {
        (void)owner_draft_set(ret_after, survey->wanted.second_key, OWNER_ADMIN);
    }
    return owners_add(cli, file, ret_after);
}

/* The file of a key that `owner` or `second-key` names, or NULL. */
static const char *key_file_of(const struct apply_survey *survey, const struct digest *key_id)
{
    const struct vm_file *file = survey->file;
    const struct digest second = sha256(survey->wanted.second_key);

    for (unsigned i = 0; i < file->owner_count; i++) {
        const struct digest listed = public_key_id(file->owners[i].key);

        if (digest_equal(&listed, key_id)) {
            return file->owners[i].path;
        }
    }
    return digest_equal(&second, key_id)
               ? spec_text_value(&(struct spec_text){NULL, file->option_count, file->options},
                                 "second-key")
               : NULL;
}

/* --- outdated files --- */

/* `table` and `former` are those of one VM or disk. */
static enum exit_code owner_check(const struct cli *cli, const struct apply_survey *survey,
                                  const struct owner_entry *owner, struct owner_table table,
                                  ProtobufCBinaryData former, const char *title)
{
    const struct phrase id = phrase_of("%s", hex_short(digest_view(&owner->key_id)).text);
    const char *word;

    if (owner_table_find(&table, &owner->key_id).role >= owner->role ||
        !former_owners_have(protobuf_view(former), &owner->key_id)) {
        return EXIT_DONE;
    }
    for (size_t i = 0; (word = option_value_at(cli, "readmit", i)); i++) {
        if (strcasecmp(word, id.text) == 0 ||
            strcasecmp(word, hex_digest(&owner->key_id).text) == 0) {
            return EXIT_DONE;
        }
    }
    return report(cli, EXIT_FAILED,
                  phrase_of("edit the file so that it lists the present owners, with any key that "
                            "has replaced this one; or pass --readmit %s to give it the role %s",
                            id.text, owner_role_name(owner->role))
                      .text,
                  "the file is outdated: %s (key %s) was removed, demoted or replaced as an owner "
                  "of %s",
                  key_file_of(survey, &owner->key_id) ?: "an owner", id.text, title);
}

static uint64_t age_rank(const Tccp__VmStatus *vm)
{
    return vm_is_in(vm, WIRE_VM_DELETED) ? vm->deletion_rank : UINT64_MAX;
}

/* Of all VMs that have had this name, the latest one that knows a key decides about it. */
static enum exit_code namesakes_check(const struct cli *cli, struct client_session *session,
                                      const char *name, const struct owner_table *wanted,
                                      struct apply_survey *survey)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct name_scope scope;

    CLI_TRY(vms_ask_about(session, name, false, &response));
    CLI_TRY(name_scope_read(session, &scope));
    for (const struct owner_entry *owner = wanted->owners; owner < wanted->owners + wanted->count;
         owner++) {
        const Tccp__VmStatus *latest = NULL;

        for (size_t i = 0; i <= response->vms->n_vms; i++) {
            const Tccp__VmStatus *vm = i > 0 ? response->vms->vms[i - 1] : survey->vm.status;
            struct owner_table table;

            if (!vm || (i > 0 && (strcmp(vm->name, name) != 0 ||
                                  !name_scope_prefers(&scope, vm_listed_owner(vm))))) {
                continue;
            }
            table = listed_vm_owners(vm);
            survey->has_predecessor |= vm_is_in(vm, WIRE_VM_DELETED);
            if ((owner_table_find(&table, &owner->key_id).role >= owner->role ||
                 former_owners_have(protobuf_view(vm->former_owners), &owner->key_id)) &&
                (!latest || age_rank(vm) > age_rank(latest))) {
                latest = vm;
            }
        }
        if (latest && key_file_of(survey, &owner->key_id)) {
            CLI_TRY(owner_check(cli, survey, owner, listed_vm_owners(latest), latest->former_owners,
                                latest->name));
        }
    }
    return EXIT_DONE;
}

/* A disk also knows of the removals that were made while its VM did not exist. */
static enum exit_code free_disk_check(const struct cli *cli, struct client_session *session,
                                      const struct apply_survey *survey,
                                      const struct owner_table *wanted, const struct digest *id)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__LastingDisk *disk;

    CLI_TRY(disk_look_up(session, hex_digest(id).text, NULL, &response, &disk));
    for (unsigned i = 0; i < wanted->count; i++) {
        CLI_TRY(owner_check(cli, survey, &wanted->owners[i], listed_disk_owners(disk),
                            disk->former_owners, phrase_of("the disk %s", disk->name).text));
    }
    return EXIT_DONE;
}

enum exit_code apply_owners_compare(const struct cli *cli, struct client_session *session,
                                    struct apply_survey *survey)
{
    const struct digest caller = session_caller(session);
    const struct vm_file *file = survey->file;
    const Tccp__VmStatus *vm = survey->vm.status;
    struct apply_difference *difference = &survey->difference;
    struct owner_table before;
    struct owner_draft draft;

    if (vm && !file->has_owners) {
        return EXIT_DONE;
    }
    CLI_TRY(tables_make(cli, session, survey, &before, &draft));
    CLI_TRY(namesakes_check(cli, session, file->name, &draft.table, survey));
    if (*file->former_name) {
        CLI_TRY(namesakes_check(cli, session, file->former_name, &draft.table, survey));
    }
    for (unsigned i = 0; i < difference->disk_count; i++) {
        if (difference->disks[i].place == APPLY_DISK_FREE) {
            CLI_TRY(free_disk_check(cli, session, survey, &draft.table, &difference->disks[i].id));
        }
    }
    difference->owners =
        vm ? owner_draft_is_change(&draft) : file->has_owners && draft.table.count > 1;
    for (size_t i = 0; vm && i < vm->n_second_disks; i++) {
        const struct owner_table of_disk = listed_disk_owners(vm->second_disks[i]);

        difference->owners |= owner_table_find(&of_disk, &caller).role == OWNER_ADMIN &&
                              !owner_table_same_roles(&of_disk, &draft.table);
    }
    return EXIT_DONE;
}

/* --- the plan --- */

static const char *user_of(const Tccp__VmStatus *vm, const struct digest *key_id)
{
    const struct owner_table table = vm ? listed_vm_owners(vm) : (struct owner_table){.count = 0};

    for (unsigned i = 0; i < table.count && i < vm->n_owner_names; i++) {
        if (digest_equal(&table.owners[i].key_id, key_id) && *vm->owner_names[i]) {
            return vm->owner_names[i];
        }
    }
    return NULL;
}

static void change_add(const struct apply_survey *survey, const struct digest *key_id,
                       enum owner_role from, enum owner_role to, struct writer *text,
                       struct value *list)
{
    const char *file = key_file_of(survey, key_id), *user = user_of(survey->vm.status, key_id);
    struct value *row = value_object();

    value_set_hex(row, "key_id", digest_view(key_id));
    value_set_string(row, "user", user);
    value_set_string(row, "file", file);
    value_set_string(row, "from", owner_role_name(from));
    value_set_string(row, "to", owner_role_name(to));
    value_add(list, row);
    if (text->size > 0) {
        writer_format(text, "; ");
    }
    if (user) {
        writer_format(text, "%s, ", user);
    }
    if (file) {
        writer_format(text, "%s, ", file);
    }
    writer_format(text, "key %s %s the role %s", hex_short(digest_view(key_id)).text,
                  to == OWNER_NONE ? "loses" : "gets",
                  owner_role_name(to == OWNER_NONE ? from : to));
}

enum exit_code apply_owners_announce(const struct cli *cli, struct client_session *session,
                                     const struct apply_survey *survey, struct value *list)
{
    OWN(writer) struct writer text = writer_new(SIZE_MAX);
    struct owner_table before;
    struct owner_draft after;

    CLI_TRY(tables_make(cli, session, survey, &before, &after));
    for (unsigned i = 0; i < after.table.count + before.count; i++) {
        const bool stays = i < after.table.count;
        const struct digest *key_id =
            stays ? &after.table.owners[i].key_id : &before.owners[i - after.table.count].key_id;
        const enum owner_role from = owner_table_find(&before, key_id).role;
        const enum owner_role to = owner_table_find(&after.table, key_id).role;

        if (stays ? from != to : to == OWNER_NONE) {
            change_add(survey, key_id, from, to, &text, list);
        }
    }
    if (text.size == 0) {
        return EXIT_DONE;
    }
    if (can_ask(cli) && !option_is_set(cli, "dry-run")) {
        CLI_TRY(confirm(cli, "On %s: %.*s. Continue", survey->file->name, (int)text.size,
                        (const char *)text.data));
        session_restart_timeout(session);
        return EXIT_DONE;
    }
    client_alert(&cli->client, "owners-change", "on %s: %.*s", survey->file->name, (int)text.size,
                 (const char *)text.data);
    return EXIT_DONE;
}

enum exit_code apply_owners_set(const struct cli *cli, struct client_session *session,
                                const struct vm_file *file, const struct owned_vm *vm)
{
    OWN(owner_report) struct owner_report report = {.cli = cli};
    struct owner_job job = owner_report_job(&report, session);
    struct owner_draft draft;
    enum exit_code exit_code;

    /* Here --yes is about user data. */
    job.accepts_other_owners = false;
    CLI_TRY(draft_make(cli, file, vm, &draft));
    exit_code = owners_change_vm(&job, vm, &draft);
    owner_report_warn(&report);
    return exit_code;
}

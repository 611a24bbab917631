#include "cli/apply/apply_owners.h"

#include "cli/vm/vm_owners.h"

static enum exit_code draft_make(const struct cli *cli, const struct vm_file *file,
                                 const struct owned_vm *vm, struct owner_draft *ret_draft)
{
    const struct digest caller = sha256(private_key_spki(vm->owner));
    struct owner_entry first;

    *ret_draft = owner_draft_of_vm(vm);
    first = owner_table_find(&ret_draft->table, &ret_draft->table.first);
    ret_draft->table.count = 0;
    (void)owner_table_set(&ret_draft->table, &first.key_id, first.role);
    for (unsigned i = 0; i < file->owner_count; i++) {
        if (!owner_draft_set(ret_draft, public_key_spki(file->owners[i].key),
                             file->owners[i].role)) {
            return report_usage(cli, "a VM can have %d owners, including the first",
                                OWNER_COUNT_MAX);
        }
    }
    if (owner_table_find(&ret_draft->table, &caller).role != OWNER_ADMIN) {
        return report(cli, EXIT_FAILED,
                      "add your key to `owner`, or leave with `tccpctl vm owner remove`",
                      "the file would end your own role as an administrator of %s", vm->name);
    }
    return EXIT_DONE;
}

enum exit_code apply_owners_compare(const struct cli *cli, const struct client_session *session,
                                    const struct vm_file *file, const struct owned_vm *vm,
                                    bool *ret_differs)
{
    const struct digest caller = session_caller(session);
    struct owner_draft draft;

    *ret_differs = false;
    if (!file->has_owners) {
        return EXIT_DONE;
    }
    if (!vm->status) {
        for (unsigned i = 0; i < file->owner_count; i++) {
            const struct digest key_id = public_key_id(file->owners[i].key);

            *ret_differs |= !digest_equal(&key_id, &caller);
        }
        return EXIT_DONE;
    }
    CLI_TRY(draft_make(cli, file, vm, &draft));
    *ret_differs = owner_draft_is_change(&draft);
    for (size_t i = 0; i < vm->status->n_second_disks; i++) {
        const struct owner_table of_disk = listed_disk_owners(vm->status->second_disks[i]);

        *ret_differs |= owner_table_find(&of_disk, &caller).role == OWNER_ADMIN &&
                        !owner_table_same_roles(&of_disk, &draft.table);
    }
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

#include "lib/client/disk/owner_change.h"

#include "lib/client/disk/disk_find.h"
#include "lib/client/disk/disk_key.h"
#include "lib/client/vm/owner_memory.h"
#include "lib/client/vm/vm_wait.h"

#include <dirent.h>

/* Either the owners of another draft, or the removal or replacement of one key. */
struct owner_edit {
    const struct owner_draft *model;
    const struct owned_vm *vm; /* whose draft that is */
    const struct digest *key_id;
    struct view successor;
};

static void edit_apply(const struct owner_edit *edit, struct owner_draft *draft)
{
    if (edit->model) {
        owner_draft_copy(draft, edit->model);
    } else if (edit->successor.size > 0) {
        owner_draft_replace(draft, edit->key_id, edit->successor);
    } else {
        (void)owner_table_set(&draft->table, edit->key_id, OWNER_NONE);
    }
}

/* `vm` is NULL for a data disk. */
static enum exit_code draft_send(const struct owner_job *job, const struct owned_vm *vm,
                                 const struct owner_draft *draft, struct owner_outcome outcome)
{
    const struct phrase title = phrase_of("%s%s", outcome.is_disk ? "the disk " : "", outcome.name);

    if (!owner_draft_is_change(draft)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(vm && job->send_to_vm ? job->send_to_vm(job, vm, draft)
                                     : owner_draft_send(job->session, draft, title.text));
    outcome.has_lost_admin = owner_table_has_admin_not_in(&draft->base->table, &draft->table);
    if (job->on_changed) {
        job->on_changed(job->argument, &outcome);
    }
    return EXIT_DONE;
}

/* --- data disks --- */

static enum exit_code disk_edit(const struct owner_job *job, const Tccp__LastingDisk *disk,
                                const struct owner_edit *edit)
{
    OWN(disk_key) struct disk_key key = {.accepts_other_owners = job->accepts_other_owners};
    struct refusal refusal = {0};
    const enum status status = disk_key_unlock(job->session, disk, &key, &refusal);
    struct owner_draft draft;

    CLIENT_TRY(client_check_either(session_context(job->session),
                                   phrase_of("open the disk %s", disk->name).text, status,
                                   &refusal));
    if (edit->vm && !disk_key_may_follow_owners(&key, edit->vm)) {
        client_alert(session_context(job->session), "disk-owners-differ",
                     "the disk %s keeps its owners, because none of them has launched %s, and that "
                     "has administrators whom the disk lacks",
                     key.name, edit->vm->name);
        return EXIT_DONE;
    }
    draft = owner_draft_begin(&key.owners, protobuf_view(disk->owner_table),
                              disk->owner_number_floor, secret_view(&key.key));
    draft.replaces_memory = key.has_other_owners;
    edit_apply(edit, &draft);
    return draft_send(job, NULL, &draft,
                      (struct owner_outcome){true, disk->name, protobuf_view(disk->id), false});
}

static enum exit_code disk_ask(const struct owner_job *job, struct view id,
                               Tccp__AdminResponse **ret_response,
                               const Tccp__LastingDisk **ret_disk)
{
    const Tccp__DisksReply *disks;
    struct digest digest;

    CLIENT_TRY(client_check(session_context(job->session), "read the disk's id",
                            digest_of_view(id, &digest)));
    session_restart_timeout(job->session);
    CLIENT_TRY(disks_ask(job->session, hex_digest(&digest).text, ret_response));
    disks = (*ret_response)->disks;
    *ret_disk = disks->n_disks == 1 && disks->disks[0]->deed.len > 0 &&
                        view_equal(protobuf_view(disks->disks[0]->id), id)
                    ? disks->disks[0]
                    : NULL;
    return EXIT_DONE;
}

enum exit_code owners_change_disk(const struct owner_job *job, const struct owned_vm *vm,
                                  struct view id, const struct owner_draft *draft)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__LastingDisk *disk;

    CLIENT_TRY(disk_ask(job, id, &response, &disk));
    return disk ? disk_edit(job, disk, &(struct owner_edit){.model = draft, .vm = vm}) : EXIT_DONE;
}

/* --- VMs --- */

static bool is_confirmed(const Tccp__VmStatus *vm)
{
    return strcmp(vm->owners_condition, "pending") != 0;
}

static enum exit_code node_await(struct client_session *session, const struct owned_vm *vm,
                                 const struct owner_draft *draft)
{
    const struct digest caller = session_caller(session);
    struct vm_subject subject;

    if (!vm_is_in(vm->status, WIRE_VM_RUNNING) ||
        owner_table_find(&draft->table, &caller).role == OWNER_NONE) {
        return EXIT_DONE;
    }
    CLIENT_TRY(vm_subject_of(session_context(session), "wait for the node", vm->status, &subject));
    return vm_wait(session, &(struct vm_wait){
                                .subject = &subject,
                                .until = "has the new owners on its node",
                                .hint = "the coordinator enforces the new list already; `tccpctl "
                                        "vm owner list` says if and why the node still lacks it",
                                .is_over = is_confirmed,
                                .takes_end = true,
                                .takes_suspension = true,
                            });
}

static enum exit_code attached_disk_change(const struct owner_job *job, const struct owned_vm *vm,
                                           const Tccp__LastingDisk *disk,
                                           const struct owner_draft *draft)
{
    const struct digest caller = session_caller(job->session);
    const struct owner_table owners = listed_disk_owners(disk);

    if (owner_table_find(&owners, &caller).role == OWNER_ADMIN) {
        return owners_change_disk(job, vm, protobuf_view(disk->id), draft);
    }
    if (!owner_table_same_roles(&owners, &draft->table)) {
        client_alert(session_context(job->session), "disk-owners-differ",
                     "the disk %s of %s keeps its owners, because you do not administer it; one of "
                     "its administrators has to repeat the change",
                     disk->name, vm->name);
    }
    return EXIT_DONE;
}

static bool was_attached_unchanged(const Tccp__VmStatus *before, const Tccp__LastingDisk *disk)
{
    for (size_t i = 0; i < before->n_second_disks; i++) {
        if (view_equal(protobuf_view(before->second_disks[i]->id), protobuf_view(disk->id))) {
            return view_equal(protobuf_view(before->second_disks[i]->owner_table),
                              protobuf_view(disk->owner_table));
        }
    }
    return false;
}

/* A caller who has left the VM can no longer read it, but still sees the disks that name them. */
static enum exit_code late_disks_leave(const struct owner_job *job, const struct owned_vm *vm,
                                       const struct owner_draft *draft)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLIENT_TRY(disks_ask(job->session, "", &response));
    for (size_t i = 0; i < response->disks->n_disks; i++) {
        const Tccp__LastingDisk *disk = response->disks->disks[i];
        const struct owner_table of_disk = listed_disk_owners(disk);

        if (!disk->removed && view_equal(protobuf_view(disk->vm), digest_view(&vm->id)) &&
            owner_table_same_roles(&of_disk, &draft->base->table) &&
            !was_attached_unchanged(vm->status, disk)) {
            CLIENT_TRY(attached_disk_change(job, vm, disk, draft));
        }
    }
    return EXIT_DONE;
}

/* A disk that was attached after the VM was read has been given the VM's former owners. */
static enum exit_code late_disks_change(const struct owner_job *job, const struct owned_vm *vm,
                                        const struct owner_draft *draft)
{
    const struct digest caller = session_caller(job->session);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *now;
    struct owner_table of_vm;

    if (owner_table_find(&draft->table, &caller).role == OWNER_NONE) {
        return late_disks_leave(job, vm, draft);
    }
    CLIENT_TRY(vms_ask_about(job->session, hex_digest(&vm->id).text, false, &response));
    if (response->vms->n_vms != 1) {
        return EXIT_DONE;
    }
    now = response->vms->vms[0];
    of_vm = listed_vm_owners(now);
    /* If somebody has changed the owners again, that change takes care of the disks. */
    for (size_t i = 0; owner_table_same_roles(&of_vm, &draft->table) && i < now->n_second_disks;
         i++) {
        const Tccp__LastingDisk *disk = now->second_disks[i];
        const struct owner_table of_disk = listed_disk_owners(disk);

        if (!owner_table_same_roles(&of_disk, &of_vm) &&
            !was_attached_unchanged(vm->status, disk)) {
            CLIENT_TRY(attached_disk_change(job, vm, disk, draft));
        }
    }
    return EXIT_DONE;
}

enum exit_code owners_change_vm(const struct owner_job *job, const struct owned_vm *vm,
                                const struct owner_draft *draft)
{
    /* Without an administrator, sending the VM's list reports that before any disk is touched. */
    for (size_t i = 0; owner_table_admin_count(&draft->table) > 0 && i < vm->status->n_second_disks;
         i++) {
        CLIENT_TRY(attached_disk_change(job, vm, vm->status->second_disks[i], draft));
    }
    CLIENT_TRY(draft_send(job, vm, draft,
                          (struct owner_outcome){false, vm->name, digest_view(&vm->id), false}));
    if (!owner_draft_is_change(draft)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(late_disks_change(job, vm, draft));
    return node_await(job->session, vm, draft);
}

/* --- everything that the caller administers --- */

/* Returns whether the caller can edit these owners. If somebody else has to, it says so, and a
 * removal fails, so that no script takes it for complete. */
static bool is_to_edit(const struct owner_job *job, const struct owner_edit *edit,
                       struct owner_table owners, const char *name, enum exit_code *result)
{
    const struct digest caller = session_caller(job->session);

    if (owner_table_find(&owners, edit->key_id).role == OWNER_NONE) {
        return false;
    }
    if (owner_table_find(&owners, &caller).role == OWNER_ADMIN) {
        return true;
    }
    client_alert(session_context(job->session), "not-an-administrator",
                 "%s keeps the key %s, because you do not administer it: ask an administrator to "
                 "run `tccpctl vm owner %s`",
                 name, hex_short(digest_view(edit->key_id)).text,
                 edit->successor.size > 0 ? "add` with your new key, and `tccpctl vm owner remove"
                                          : "remove");
    if (edit->successor.size == 0 && *result == EXIT_DONE) {
        *result = client_fail(session_context(job->session), EXIT_DENIED, "",
                              "the key cannot be removed everywhere");
    }
    return false;
}

static enum exit_code vm_sweep(const struct owner_job *job, const Tccp__VmStatus *listed,
                               const struct owner_edit *edit)
{
    OWN(owned_vm)
    struct owned_vm vm = {.accepts_outdated = true,
                          .accepts_other_owners = job->accepts_other_owners};
    struct owner_draft draft;
    struct vm_subject subject;

    CLIENT_TRY(vm_subject_of(session_context(job->session), "open the VM", listed, &subject));
    session_restart_timeout(job->session);
    CLIENT_TRY(vm_owner_open_by_id(job->session, &subject.vm, &vm));
    draft = owner_draft_of_vm(&vm);
    edit_apply(edit, &draft);
    return draft_send(job, &vm, &draft,
                      (struct owner_outcome){false, vm.name, digest_view(&vm.id), false});
}

static enum exit_code disk_sweep(const struct owner_job *job, const Tccp__LastingDisk *listed,
                                 const struct owner_edit *edit)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__LastingDisk *disk;

    CLIENT_TRY(disk_ask(job, protobuf_view(listed->id), &response, &disk));
    return disk ? disk_edit(job, disk, edit) : EXIT_DONE;
}

/* Anybody can make the caller an administrator of something that does not open. That must not keep
 * the caller from replacing a stolen key. */
static enum exit_code failure_weigh(const struct owner_job *job, const struct owner_edit *edit,
                                    ProtobufCBinaryData customer, enum exit_code exit_code)
{
    const struct digest caller = session_caller(job->session);

    return edit->successor.size > 0 && exit_code == EXIT_UNTRUSTED &&
                   !view_equal(protobuf_view(customer), digest_view(&caller))
               ? EXIT_DONE
               : exit_code;
}

enum exit_code owners_sweep(const struct owner_job *job, const struct digest *key_id,
                            struct view successor)
{
    const struct owner_edit edit = {.key_id = key_id, .successor = successor};
    OWN(admin_response) Tccp__AdminResponse *disks = NULL, *vms = NULL;
    enum exit_code result = EXIT_DONE;

    CLIENT_TRY(vms_ask(job->session, &vms));
    for (size_t i = 0; i < vms->vms->n_vms && result != EXIT_TIMED_OUT; i++) {
        const Tccp__VmStatus *vm = vms->vms->vms[i];

        if (!vm_is_in(vm, WIRE_VM_DELETED) && guest_format_has(vm->guest_version, FEATURE_SETUP) &&
            is_to_edit(job, &edit, listed_vm_owners(vm), vm->name, &result)) {
            result = failure_weigh(job, &edit, vm->customer, vm_sweep(job, vm, &edit)) ?: result;
        }
    }
    if (result == EXIT_TIMED_OUT) {
        return result;
    }
    /* Only now can no attachment pass the key on from a VM to a disk. */
    session_restart_timeout(job->session);
    CLIENT_TRY(disks_ask(job->session, "", &disks));
    for (size_t i = 0; i < disks->disks->n_disks && result != EXIT_TIMED_OUT; i++) {
        const Tccp__LastingDisk *disk = disks->disks->disks[i];

        if (!disk->removed && is_to_edit(job, &edit, listed_disk_owners(disk),
                                         phrase_of("the disk %s", disk->name).text, &result)) {
            result =
                failure_weigh(job, &edit, disk->customer, disk_sweep(job, disk, &edit)) ?: result;
        }
    }
    return result;
}

/* --- after a recovery --- */

static enum exit_code list_restore(const struct owner_job *job, const struct digest *subject)
{
    static const char what[] = "restore an owner list";
    const struct client_context *client = session_context(job->session);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__OwnersSet request = TCCP__OWNERS_SET__INIT;
    OWN(bytes) struct bytes bytes = {0};
    struct refusal refusal = {0};
    struct owner_list list;
    enum exit_code exit_code;
    const enum status status = owner_memory_load(client, subject, &bytes, &list, &refusal);

    CLIENT_TRY(client_check_either(client, what, status, &refusal));
    request.list = protobuf_data(bytes_view(&bytes));
    session_restart_timeout(job->session);
    exit_code = session_try(job->session, SESSION_CHANGE, what, ADMIN_REQUEST(owners_set, &request),
                            &response);
    /* It is deleted or another perimeter's, the caller has been removed, or the list is old. */
    switch ((int)session_refusal(job->session)) {
    case REFUSAL_NOT_FOUND:
    case REFUSAL_NOT_AUTHORIZED:
    case REFUSAL_OWNERS_OUTDATED:
        return EXIT_DONE;
    case REFUSAL_NONE:
        break;
    default: /* A refusal code from the wire, which may be newer than this program. */
        return client_refuse(client, what, session_refusal_said(job->session));
    }
    if (exit_code == EXIT_DONE && response->done->revision != 0 && job->on_changed) {
        job->on_changed(job->argument, &(struct owner_outcome){.id = digest_view(subject)});
    }
    return exit_code;
}

enum exit_code owners_restore(const struct owner_job *job)
{
    enum exit_code result = EXIT_DONE;
    const struct dirent *entry;
    char path[PATH_MAX];
    DIR *directory = client_state_path(session_context(job->session), OWNER_MEMORY_DIRECTORY, path)
                         ? opendir(path)
                         : NULL;

    if (!directory) {
        return EXIT_DONE;
    }
    while (result == EXIT_DONE && (entry = readdir(directory))) {
        struct digest subject;

        if (hex_decode(entry->d_name, subject.bytes, SHA256_SIZE) == STATUS_OK) {
            result = list_restore(job, &subject);
        }
    }
    (void)closedir(directory);
    return result;
}

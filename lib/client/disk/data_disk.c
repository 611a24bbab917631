#include "lib/client/disk/data_disk.h"

#include "lib/client/disk/disk_key.h"
#include "lib/client/disk/disk_move.h"
#include "lib/client/disk/owner_change.h"

#include <stdio.h>

enum exit_code client_disk_list(struct client_session *session, bool includes_removed,
                                void (*visit)(void *argument, const struct name_scope *scope,
                                              const Tccp__LastingDisk *disk),
                                void *argument)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct name_scope scope;

    CLIENT_TRY(disks_ask(session, "", &response));
    CLIENT_TRY(name_scope_read(session, &scope));
    for (size_t i = 0; i < response->disks->n_disks; i++) {
        const Tccp__LastingDisk *disk = response->disks->disks[i];

        if ((includes_removed || !disk->removed) &&
            name_scope_lists(&scope, disk_listed_owner(disk))) {
            visit(argument, &scope, disk);
        }
    }
    return EXIT_DONE;
}

/* --- add and attach --- */

void attach_result_free(struct attach_result *attachment)
{
    vm_result_free(&attachment->change);
}

struct attach_job {
    struct client_session *session;
    const struct vm_target *target;
    struct attach_result *attachment;
    struct owned_vm vm;
    struct disk_key key;
};

static void attach_job_free(struct attach_job *job)
{
    disk_key_free(&job->key);
    owned_vm_free(&job->vm);
}
DEFINE_OWN_VALUE(attach_job, attach_job_free)

static enum exit_code job_begin(struct attach_job *job, const char *what)
{
    CLIENT_TRY(vm_owner_open(job->session, job->target->word, &job->vm));
    job->attachment->change.listing = TAKE(job->vm.response);
    job->attachment->change.vm = job->vm.status;
    return vm_lasting_check(session_context(job->session), what, job->vm.status);
}

/* A disk that its node could not give to the guest is detached again, and says why. */
static enum exit_code report_detached(const struct attach_job *job)
{
    const struct client_context *client = session_context(job->session);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__LastingDisk *disk;

    CLIENT_TRY(disk_look_up(job->session, hex_digest(&job->key.id).text, job->vm.status, &response,
                            &disk));
    return client_fail(
        client, EXIT_FAILED,
        "the disk is not damaged: `tccpctl vm disk attach` tries again. If its files "
        "were refused, attach it while the VM is stopped, and then start the VM",
        "%s did not get the disk %s: %s", job->vm.name, disk->name,
        *disk->detail ? disk->detail : "it was detached meanwhile");
}

static enum exit_code look_for_disk(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    struct attach_job *job = argument;
    struct listed_disk disk;

    if (!listed_disk_named(vm, job->key.name, &disk) ||
        !view_equal(protobuf_view(disk.status->id), digest_view(&job->key.id))) {
        return report_detached(job);
    }
    job->attachment->vm_has_ended = vm_has_ended(vm);
    job->attachment->guest_has_it = disk.status->guest_size != 0;
    *ret_is_over = job->attachment->vm_has_ended || job->attachment->guest_has_it;
    return EXIT_DONE;
}

static bool is_attached(const Tccp__VmStatus *vm, const void *id)
{
    for (size_t i = LISTED_BOOT_DISK + 1; vm && i < listed_disk_count(vm); i++) {
        if (view_equal(protobuf_view(listed_disk_at(vm, i).status->id), digest_view(id))) {
            return true;
        }
    }
    return false;
}

static void new_owners_note(void *argument, UNUSED const struct owner_outcome *outcome)
{
    struct attach_result *attachment = argument;

    attachment->has_new_owners = true;
}

/* A disk gets its VM's owners once either has a list. Before that, it keeps those of its deed. The
 * VM is read again, because a change of its owners has missed the disk until it was attached, and
 * the move or the wait before that can take minutes. */
static enum exit_code owners_follow(const struct attach_job *job, const struct owner_table *of_disk)
{
    const struct owner_job change = {
        .session = job->session, .on_changed = new_owners_note, .argument = job->attachment};
    OWN(owned_vm) struct owned_vm vm = {0};
    struct owner_draft draft;

    if (of_disk->count == 0) {
        return EXIT_DONE;
    }
    CLIENT_TRY(vm_owner_open_by_id(job->session, &job->vm.id, &vm));
    draft = owner_draft_of_vm(&vm);
    if ((of_disk->number == 0 && draft.shown.number == 0) ||
        owner_table_same_roles(of_disk, &draft.table)) {
        return EXIT_DONE;
    }
    client_warn(session_context(job->session), "disk-owners-changed",
                "the disk %s gets the owners of %s; its former administrators still know its key",
                job->attachment->name, job->vm.name);
    return owners_change_disk(&change, &vm, digest_view(&job->attachment->id), &draft);
}

/* An earlier attempt may have ended between the attachment and the change of the owners. */
static enum exit_code attachment_complete(const struct attach_job *job,
                                          const Tccp__LastingDisk *disk)
{
    const struct digest caller = session_caller(job->session);
    const struct owner_table of_disk = listed_disk_owners(disk);

    CLIENT_TRY(client_check(session_context(job->session), "read the disk's id",
                            digest_of_view(protobuf_view(disk->id), &job->attachment->id)));
    return owner_table_find(&of_disk, &caller).role == OWNER_ADMIN ? owners_follow(job, &of_disk)
                                                                   : EXIT_DONE;
}

/* `box` is the field of the goal's request that gets the sealed key. */
static enum exit_code job_finish(struct attach_job *job, const struct vm_goal *goal,
                                 ProtobufCBinaryData *box)
{
    const struct vm_wait wait = {
        .until = "has the disk",
        .hint = "the operation continues: `tccpctl vm disk list` shows its progress",
        .look = look_for_disk,
        .argument = job,
        .takes_end = true,
    };
    struct attach_result *attachment = job->attachment;
    OWN(bytes) struct bytes sealed = {0};
    const enum status status = disk_key_box(&job->key, &job->vm, &sealed);

    CLIENT_TRY(client_check(session_context(job->session), "seal the disk's key", status));
    *box = protobuf_data(bytes_view(&sealed));
    attachment->id = job->key.id;
    CLIENT_TRY(
        vm_wait_for_rest(job->session, goal->what, job->vm.status, &attachment->vm_has_ended));
    CLIENT_TRY(vm_goal_reach(job->session, job->target, goal, &attachment->change));
    CLIENT_TRY(owners_follow(job, &job->key.owners.table));
    return attachment->vm_has_ended
               ? EXIT_DONE
               : vm_target_await(job->session, job->target, &attachment->change, wait);
}

enum exit_code client_disk_add(struct client_session *session, const struct vm_target *target,
                               const char *name, uint64_t size, struct attach_result *attachment)
{
    const struct client_context *client = session_context(session);
    OWN(attach_job)
    struct attach_job job = {.session = session, .target = target, .attachment = attachment};
    Tccp__VmDiskAdd add = TCCP__VM_DISK_ADD__INIT;
    const struct vm_goal goal = {"add the disk", ADMIN_REQUEST(vm_disk_add, &add), &add.vm, NULL,
                                 NULL};

    CLIENT_TRY(disk_name_check(client, "DISK", name));
    CLIENT_TRY(job_begin(&job, goal.what));
    CLIENT_TRY(
        client_check(client, "create the disk's key", disk_key_make(&job.vm, name, &job.key)));
    (void)snprintf(attachment->name, sizeof attachment->name, "%s", name);
    add.deed = protobuf_data(bytes_view(&job.key.deed));
    add.owner_list = protobuf_data(bytes_view(&job.key.owner_list));
    add.size = attachment->size = size;
    return job_finish(&job, &goal, &add.key_box);
}

/* The coordinator refuses this too, but the hint of its refusal is to wait for a node. */
static enum exit_code storage_check(const struct client_context *client, const char *what,
                                    const Tccp__LastingDisk *disk, const Tccp__VmStatus *vm)
{
    struct refusal refusal;

    if (disk->vm.len > 0 || !vm->disk || vm->disk->shared == disk->shared) {
        return EXIT_DONE;
    }
    refusal =
        refusal_make(REFUSAL_NO_PLACEMENT, "the disk %s is %s, and the boot disk of %s is not",
                     disk->name, disk->shared ? "on shared storage" : "local", vm->name);
    return client_refuse_with(
        client, what, &refusal,
        disk->shared ? "attach it to a VM on shared storage; a launch with --may-migrate makes one"
                     : "attach it to a VM with local disks; if the nodes have a Ceph pool, "
                       "`tccpctl vm disk move` then moves all disks of that VM there");
}

enum exit_code client_disk_attach(struct client_session *session, const struct vm_target *target,
                                  const char *word, struct attach_options options,
                                  struct attach_result *attachment)
{
    const struct client_context *client = session_context(session);
    OWN(attach_job)
    struct attach_job job = {.session = session, .target = target, .attachment = attachment};
    OWN(admin_response) Tccp__AdminResponse *disks = NULL;
    Tccp__VmDiskAttach attach = TCCP__VM_DISK_ATTACH__INIT;
    const struct vm_goal goal = {"attach the disk", ADMIN_REQUEST(vm_disk_attach, &attach),
                                 &attach.vm, is_attached, &job.key.id};
    const Tccp__LastingDisk *disk;
    struct refusal refusal = {0};
    enum status status;

    attach.accept_rollback = options.accepts_rollback;
    job.key.accepts_other_first_owner = options.accepts_other_first_owner;
    CLIENT_TRY(job_begin(&job, goal.what));
    CLIENT_TRY(disk_look_up(session, word, job.vm.status, &disks, &disk));
    (void)snprintf(attachment->name, sizeof attachment->name, "%s", disk->name);
    attachment->size = disk->size;
    if (view_equal(protobuf_view(disk->vm), digest_view(&job.vm.id))) {
        CLIENT_TRY(attachment_complete(&job, disk));
        if (target->if_needed) {
            return EXIT_DONE;
        }
    }
    CLIENT_TRY(storage_check(client, goal.what, disk, job.vm.status));
    status = disk_key_open(&job.vm, disk, &job.key, &refusal);
    CLIENT_TRY(client_check_either(client, goal.what, status, &refusal));
    if (disk_key_check_share(&job.key, &job.vm, &refusal) != STATUS_OK) {
        return client_refuse_with(
            client, goal.what, &refusal,
            "attach it to a VM like its last one; `tccpctl vm rekey` of that VM, with --share or "
            "--no-share, then copies it under a new key");
    }
    if (disk_key_check_launcher(&job.key, &job.vm, &refusal) != STATUS_OK) {
        return client_refuse_with(client, goal.what, &refusal,
                                  "if you know and trust that key, `tccpctl vm rekey` replaces the "
                                  "VM by one that you have launched");
    }
    if (owner_table_find(&job.key.owners.table, &job.key.stranger).role == OWNER_ADMIN) {
        client_alert(client, "disk-key-shared",
                     "the key %s, which is not an owner of %s, also has access to the disk's key; "
                     "`tccpctl vm owner remove %s %s` takes its rights to the disk away",
                     hex_short(digest_view(&job.key.stranger)).text, job.vm.name,
                     scoped_name_of(client, job.vm.name).text, hex_digest(&job.key.stranger).text);
    } else if (!digest_is_zero(&job.key.stranger)) {
        client_alert(
            client, "disk-key-shared",
            "the disk was created by the key %s, which is not an owner of %s and can still "
            "decrypt the disk's files; if you do not trust it, use a new disk",
            hex_short(digest_view(&job.key.stranger)).text, job.vm.name);
    }
    if (disk->can_move) {
        CLIENT_TRY(vm_wait_for_rest(session, goal.what, job.vm.status, &attachment->vm_has_ended));
        CLIENT_TRY(disk_move_to_vm(session, disk, job.vm.status));
    }
    attach.disk = disk->id;
    attach.knows_origins = true;
    (void)snprintf(attachment->restore, sizeof attachment->restore, "%s", disk->restore);
    return job_finish(&job, &goal, &attach.key_box);
}

void attach_result_warn(const struct client_context *client, const struct vm_target *target,
                        const struct attach_result *attachment)
{
    if (*attachment->restore) {
        client_alert(client, "restore-pending",
                     "the disk goes back to the snapshot %s at the VM's next start, unless you run "
                     "`tccpctl vm snapshot cancel-restore %s --disk %s`",
                     attachment->restore, scoped_name_of(client, target->word).text,
                     attachment->name);
    }
}

/* --- detach and remove --- */

static bool is_detached(const Tccp__VmStatus *vm, const void *name)
{
    struct listed_disk disk;

    return vm && !listed_disk_named(vm, name, &disk);
}

struct detach_watch {
    const struct client_context *client;
    const char *word, *name; /* of the VM and of the disk */
};

static enum exit_code look_for_release(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    const struct detach_watch *watch = argument;
    struct listed_disk disk;
    const char *why;

    *ret_is_over = !listed_disk_named(vm, watch->name, &disk);
    if (*ret_is_over || (disk.status->detaching && !vm_has_ended(vm))) {
        return EXIT_DONE;
    }
    why = disk.status->detaching ? "the VM is lost" : disk.status->detail;
    return client_fail(
        watch->client, EXIT_FAILED,
        vm_is_in(vm, WIRE_VM_STOPPED)
            ? "repeat the command"
            : phrase_of("repeat the command, if necessary after `tccpctl vm stop %s --wait`",
                        scoped_name_of(watch->client, watch->word).text)
                  .text,
        "%s is still attached to %s: %s", watch->name, vm->name,
        *why ? why : "it was attached again meanwhile");
}

enum exit_code client_disk_detach(struct client_session *session, const struct vm_target *target,
                                  const char *name, uint64_t grace_ms, struct vm_result *result)
{
    Tccp__VmDiskDetach detach = TCCP__VM_DISK_DETACH__INIT;
    const struct vm_goal goal = {"detach the disk", ADMIN_REQUEST(vm_disk_detach, &detach),
                                 &detach.vm, is_detached, name};
    struct detach_watch watch = {session_context(session), target->word, name};
    const struct vm_wait wait = {
        .subject = &result->subject,
        .until = "has released the disk",
        .hint = "the operation continues: `tccpctl vm disk list` shows its progress",
        .look = look_for_release,
        .argument = &watch,
        .takes_end = true,
    };
    struct listed_disk disk;
    bool has_ended;

    CLIENT_TRY(vm_target_find(session, target, result));
    if (target->if_needed && is_detached(result->vm, name)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(vm_disk_named(session_context(session), result->vm, name, &disk));
    detach.disk = disk.status->id;
    CLIENT_TRY(vm_wait_for_rest(session, goal.what, result->vm, &has_ended));
    /* If somebody starts the VM just now, the request is refused and need not be waited for. */
    detach.grace_ms = has_ended ? 0 : grace_ms;
    CLIENT_TRY(vm_goal_reach(session, target, &goal, result));
    if (detach.grace_ms == 0 || !result->response) {
        return EXIT_DONE;
    }
    vm_wait_patiently(session);
    return vm_wait(session, &wait);
}

enum exit_code disk_look_up_detached(struct client_session *session, const char *word,
                                     Tccp__AdminResponse **ret_listing,
                                     const Tccp__LastingDisk **ret_disk)
{
    const struct client_context *client = session_context(session);
    char hint[CLIENT_TEXT_SIZE];
    const Tccp__LastingDisk *disk;
    struct refusal refusal;

    CLIENT_TRY(disk_look_up(session, word, NULL, ret_listing, &disk));
    if (disk->vm.len > 0) {
        refusal =
            refusal_make(REFUSAL_WRONG_STATE, "%s is attached to %s", disk->name, disk->vm_name);
        (void)snprintf(hint, sizeof hint,
                       "its owners can detach it with `tccpctl vm disk detach %s %s`",
                       disk->vm_name, scoped_name_of(client, disk->name).text);
        return client_refuse_with(client, "remove the disk", &refusal, hint);
    }
    *ret_disk = disk;
    return EXIT_DONE;
}

enum exit_code client_disk_remove(struct client_session *session, const Tccp__LastingDisk *disk,
                                  bool erases_now, Tccp__AdminResponse **ret_response)
{
    Tccp__DiskRemove message = TCCP__DISK_REMOVE__INIT;

    message.disk = disk->id;
    message.keep_files = disk_is_kept(disk, erases_now);
    return session_ask(session, SESSION_CHANGE, "remove the disk",
                       ADMIN_REQUEST(disk_remove, &message), ret_response);
}

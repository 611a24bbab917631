#include "lib/client/backup/backup_in_place.h"

#include "lib/base/message.h"
#include "lib/client/disk/disk_find.h"
#include "lib/client/vm/vm_change.h"
#include "lib/protocol/disk/disk_message.h"

enum { IN_PLACE_LEVEL = 9 };

static const char what[] = "restore the backup in place";

/* --- the plan --- */

static enum exit_code disks_match(const struct client_context *client, struct in_place_plan *plan)
{
    const Tccp__VmBackupManifest *manifest = plan->chain->manifests[0];
    bool is_attached[DISK_SLOT_COUNT] = {false};

    for (size_t i = 0; i < listed_disk_count(plan->vm) && i < DISK_SLOT_COUNT; i++) {
        const struct listed_disk disk = listed_disk_at(plan->vm, i);
        const struct view id = protobuf_view(*disk.name ? disk.status->id : plan->vm->vm);
        size_t index = 0;

        while (index < manifest->n_disks &&
               !view_equal(protobuf_view(manifest->disks[index]->id), id)) {
            index++;
        }
        if (index == manifest->n_disks) {
            name_list_add(&plan->staying, disk.name);
        } else if (manifest->disks[index]->size > disk.size) {
            return client_fail(client, EXIT_FAILED, "enlarge it with `tccpctl vm disk resize`",
                               "%s is smaller than in the backup", listed_disk_title(&disk).text);
        } else {
            is_attached[index] = true;
            plan->disks[plan->count++] = (struct planned_disk){.listed = disk, .index = index};
        }
    }
    for (size_t i = 0; i < manifest->n_disks; i++) {
        if (!is_attached[i]) {
            name_list_add(&plan->detached, manifest->disks[i]->name);
        }
    }
    return EXIT_DONE;
}

static const char *obstacle_of(const struct backup_chain *chain)
{
    const struct backup_catalog *catalog = chain->catalog;

    if (!catalog->vm.status) {
        return "its VM no longer exists";
    }
    if (catalog->maker != &catalog->vm) {
        return "it is from before `vm rekey`, so its disks have other keys";
    }
    for (size_t i = 0; i < catalog->count; i++) {
        const struct backup_entry *entry = &catalog->entries[i];

        if (entry->time_s == chain->manifests[0]->time_s && !entry->record && entry->place != 0) {
            return "the coordinator has no record of it, or of its directory";
        }
    }
    return NULL;
}

enum exit_code in_place_prepare(struct client_session *session, const struct backup_chain *chain,
                                const char *scratch, struct in_place_plan *ret_plan)
{
    const struct client_context *client = session_context(session);
    const struct backup_catalog *catalog = chain->catalog;
    const Tccp__VmStatus *vm = catalog->vm.status;
    const char *obstacle = obstacle_of(chain);
    Tccp__VmBackupRestore request = TCCP__VM_BACKUP_RESTORE__INIT;
    Tccp__VmBackupChain message = TCCP__VM_BACKUP_CHAIN__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    message.time_s = chain->manifests[0]->time_s;
    if (obstacle) {
        return client_fail(
            client, EXIT_FAILED,
            phrase_of("`tccpctl vm backup restore %s %s --name NEW-NAME` restores it",
                      catalog->query->word, backup_name_of(message.time_s).text)
                .text,
            "cannot %s: %s", what, obstacle);
    }
    *ret_plan = (struct in_place_plan){
        .chain = chain, .vm = vm, .starts = !vm_has_ended(vm) && !vm->stop_pending};
    CLIENT_TRY(disks_match(client, ret_plan));
    CLIENT_TRY(session_require_level(session, what, IN_PLACE_LEVEL, "that needs",
                                     "restore it as a new VM with --name"));
    request.vm = vm->vm;
    request.chain = &message;
    request.only_check = true;
    CLIENT_TRY(session_ask(session, SESSION_READ, what, ADMIN_REQUEST(vm_backup_restore, &request),
                           &response));
    CLIENT_TRY(ret_plan->starts ? vm_policy_verify(session, &catalog->vm.id, false) : EXIT_DONE);
    return backup_chain_verify(chain, scratch, ret_plan->states);
}

/* --- the request --- */

struct described_disk {
    Tccp__VmBackupChainDisk message;
    Tccp__DiskState state;
    uint64_t times_s[BACKUP_FULL_EVERY_MAX];
    uint32_t part_counts[BACKUP_FULL_EVERY_MAX];
    struct digest digest;
};

static Tccp__VmBackupChainDisk *disk_describe(const struct in_place_plan *plan, size_t index,
                                              struct described_disk *room, uint64_t *stored_size)
{
    const Tccp__VmBackupDisk *archives[BACKUP_FULL_EVERY_MAX];
    const ProtobufCBinaryData id = plan->chain->manifests[0]->disks[index]->id;
    const size_t count = backup_chain_follow(plan->chain, protobuf_view(id), archives);
    struct sha256 digests;

    sha256_init(&digests);
    for (size_t i = 0; i < count; i++) {
        const Tccp__VmBackupArchive *archive = archives[count - 1 - i]->archive;

        room->times_s[i] = plan->chain->manifests[count - 1 - i]->time_s;
        room->part_counts[i] = archive->part_count;
        sha256_update(&digests, protobuf_view(archive->digest));
        *stored_size += archive->stored_size;
    }
    room->digest = sha256_final(&digests);
    tccp__vm_backup_chain_disk__init(&room->message);
    room->message.id = id;
    room->message.state = disk_state_to_message(&plan->states[index], &room->state);
    room->message.times_s = room->times_s;
    room->message.part_counts = room->part_counts;
    room->message.n_times_s = room->message.n_part_counts = count;
    room->message.digest = protobuf_data(digest_view(&room->digest));
    return &room->message;
}

static enum exit_code restore_ask(struct client_session *session, const struct in_place_plan *plan,
                                  const char *snapshot)
{
    Tccp__VmBackupRestore request = TCCP__VM_BACKUP_RESTORE__INIT;
    Tccp__VmBackupChain chain = TCCP__VM_BACKUP_CHAIN__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct described_disk rooms[DISK_SLOT_COUNT];
    Tccp__VmBackupChainDisk *disks[DISK_SLOT_COUNT];

    for (size_t i = 0; i < plan->count; i++) {
        disks[i] = disk_describe(plan, plan->disks[i].index, &rooms[i], &chain.stored_size);
    }
    chain.time_s = plan->chain->manifests[0]->time_s;
    chain.disks = disks;
    chain.n_disks = plan->count;
    request.vm = plan->vm->vm;
    request.chain = &chain;
    request.snapshot = protobuf_string(snapshot);
    return session_ask(session, SESSION_CHANGE, what, ADMIN_REQUEST(vm_backup_restore, &request),
                       &response);
}

/* The VM may have changed during the verification and the question. */
static enum exit_code plan_refresh(struct client_session *session, struct in_place_plan *plan,
                                   const char *snapshot)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *vm;

    CLIENT_TRY(
        vm_look_up(session, hex_digest(&plan->chain->catalog->vm.id).text, false, &response, &vm));
    plan->starts &= !vm_has_ended(vm) && !vm->stop_pending;
    for (size_t i = 0; i < plan->count; i++) {
        struct planned_disk *disk = &plan->disks[i];
        struct listed_disk now;

        CLIENT_TRY(vm_disk_again(session_context(session), &disk->listed, vm, &now));
        (void)snprintf(disk->kept_as.text, sizeof disk->kept_as.text, "%.63s",
                       *now.status->restore ? now.status->restore : snapshot);
    }
    return EXIT_DONE;
}

struct restore_wait {
    const struct client_context *client;
    struct phrase snapshot;
    bool has_noted_wait;
    struct scoped_name word;
};

static enum exit_code restore_check(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    struct restore_wait *wait = argument;
    const bool is_ours = strcmp(vm->in_place_snapshot, wait->snapshot.text) == 0;

    *ret_is_over = vm->in_place_backup_s == 0;
    if (!is_ours || (*ret_is_over && *vm->in_place_detail)) {
        return client_fail(wait->client, EXIT_FAILED,
                           phrase_of("repeat the command, or start the VM with the disks that it "
                                     "had: `tccpctl vm start %s`",
                                     wait->word.text)
                               .text,
                           "the restore of %s has failed: %s", vm->name,
                           is_ours ? vm->in_place_detail : "another one has taken its place");
    }
    if (*vm->in_place_detail && !wait->has_noted_wait) {
        wait->has_noted_wait = true;
        client_note(wait->client, "the restore is waiting: %s", vm->in_place_detail);
    }
    return EXIT_DONE;
}

enum exit_code in_place_run(struct client_session *session, struct in_place_plan *plan)
{
    const struct client_context *client = session_context(session);
    struct restore_wait wait = {
        .client = client,
        .snapshot = phrase_of(REPLACED_SNAPSHOT_PREFIX "%s", backup_name_of(now_s()).text),
        .word = scoped_name_of(client, plan->chain->catalog->query->word)};
    const struct phrase hint =
        phrase_of("the restore continues, and leaves the VM stopped: see `tccpctl vm get %s`, or "
                  "use `tccpctl vm backup cancel-restore`",
                  wait.word.text);
    struct vm_subject subject;

    session_begin_anew(session);
    CLIENT_TRY(vm_subject_of(client, what, plan->vm, &subject));
    CLIENT_TRY(plan_refresh(session, plan, wait.snapshot.text));
    CLIENT_TRY(restore_ask(session, plan, wait.snapshot.text));
    vm_wait_patiently(session);
    return vm_wait(session, &(struct vm_wait){.subject = &subject,
                                              .until = "is restored",
                                              .still = "being restored",
                                              .hint = hint.text,
                                              .look = restore_check,
                                              .argument = &wait,
                                              .takes_end = true,
                                              .takes_suspension = true});
}

enum exit_code in_place_cancel(struct client_session *session, const char *word,
                               struct vm_result *result)
{
    Tccp__VmBackupRestore request = TCCP__VM_BACKUP_RESTORE__INIT;
    const struct vm_target target = {.word = word};
    const struct vm_goal goal = {.what = "cancel the restore",
                                 .request = ADMIN_REQUEST(vm_backup_restore, &request),
                                 .id = &request.vm};

    CLIENT_TRY(vm_target_find(session, &target, result));
    CLIENT_TRY(
        session_require_level(session, goal.what, IN_PLACE_LEVEL, "restores in place need", ""));
    return vm_goal_reach(session, &target, &goal, result);
}

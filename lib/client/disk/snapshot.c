#include "lib/client/disk/snapshot.h"

#include "lib/client/base/words.h"
#include "lib/client/vm/vm_hints.h"

#include <stdio.h>

enum { JOINT_CHANGES_LEVEL = 9 };

const Tccp__SnapshotStatus *snapshot_find(const Tccp__LastingDisk *disk, const char *name)
{
    for (size_t i = 0; i < disk->n_snapshots; i++) {
        if (strcmp(disk->snapshots[i]->name, name) == 0) {
            return disk->snapshots[i];
        }
    }
    return NULL;
}

struct name_list snapshot_names_of(const Tccp__LastingDisk *disk)
{
    struct name_list names = {""};

    for (size_t i = 0; i < disk->n_snapshots; i++) {
        name_list_add(&names, disk->snapshots[i]->name);
    }
    return names;
}

enum exit_code report_no_snapshot(const struct client_context *client,
                                  const struct listed_disk *disk, const char *name)
{
    char hint[sizeof(struct name_list) + sizeof "it has none"];

    (void)snprintf(hint, sizeof hint, "it has%s%s", disk->status->n_snapshots ? ": " : " none",
                   snapshot_names_of(disk->status).text);
    for (size_t i = 1; disk->vm && i < listed_disk_count(disk->vm); i++) {
        const struct listed_disk other = listed_disk_at(disk->vm, i);

        if (snapshot_find(other.status, name)) {
            (void)snprintf(hint, sizeof hint, "the data disk %s has a snapshot of that name",
                           other.name);
        }
    }
    (void)client_fail(client, EXIT_NOT_FOUND, hint, "%s has no snapshot %s",
                      listed_disk_holder(disk).text, name);
    return EXIT_NOT_FOUND;
}

enum exit_code snapshots_create(struct client_session *session, const char *what, const char *word,
                                const struct snapshot_set *set, const char *name)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmSnapshotCreate one = TCCP__VM_SNAPSHOT_CREATE__INIT;
    Tccp__VmSnapshotsCreate all = TCCP__VM_SNAPSHOTS_CREATE__INIT;
    ProtobufCBinaryData ids[SECOND_DISK_COUNT_MAX];

    one.vm = all.vm = set->disks[0].vm->vm;
    one.name = all.name = protobuf_string(name);
    one.disk = set->disks[0].status->id;
    all.second_disks = ids;
    for (size_t i = 1; i < set->count; i++) {
        ids[all.n_second_disks++] = set->disks[i].status->id;
    }
    /* A single disk is requested in the form that members of all releases know. */
    return vm_ask(session, SESSION_CHANGE, what, word, set->disks[0].vm,
                  set->count == 1 ? ADMIN_REQUEST(vm_snapshot_create, &one)
                                  : ADMIN_REQUEST(vm_snapshots_create, &all),
                  &response);
}

enum exit_code snapshot_disks_choose(struct client_session *session, const char *what,
                                     const struct snapshot_request *request,
                                     Tccp__AdminResponse **ret_listing,
                                     struct snapshot_set *ret_set)
{
    const struct client_context *client = session_context(session);
    const Tccp__VmStatus *vm;

    *ret_set = (struct snapshot_set){0};
    if (request->name) {
        CLIENT_TRY(client_check_typed(client, "SNAPSHOT", TYPED_NAME, request->name));
    }
    CLIENT_TRY(vm_look_up(session, request->word, false, ret_listing, &vm));
    if (request->all_disks && request->disk) {
        return client_fail_usage(client, "--disk and --all-disks exclude each other");
    }
    ret_set->count = 1;
    for (size_t i = 1;
         request->all_disks && i < listed_disk_count(vm) && i < ARRAY_SIZE(ret_set->disks); i++) {
        ret_set->disks[ret_set->count++] = listed_disk_at(vm, i);
    }
    return vm_disk_choose(client, what, vm, request->disk, &ret_set->disks[0]);
}

enum exit_code snapshot_look_up(struct client_session *session, const char *what,
                                const struct snapshot_request *request, bool needs_all,
                                Tccp__AdminResponse **ret_listing, struct snapshot_set *ret_set)
{
    const struct client_context *client = session_context(session);
    const char *name = request->name;
    struct snapshot_set chosen;

    CLIENT_TRY(snapshot_disks_choose(session, what, request, ret_listing, &chosen));
    ASSERT(chosen.count > 0);
    ret_set->count = 0;
    for (size_t i = 0; i < chosen.count; i++) {
        const Tccp__SnapshotStatus *snapshot = snapshot_find(chosen.disks[i].status, name);

        if (snapshot) {
            ret_set->disks[ret_set->count] = chosen.disks[i];
            ret_set->snapshots[ret_set->count++] = snapshot;
        } else if (needs_all) {
            return report_no_snapshot(client, &chosen.disks[i], name);
        }
    }
    return ret_set->count > 0 ? EXIT_DONE : report_no_snapshot(client, &chosen.disks[0], name);
}

struct taking {
    const struct client_context *client;
    const struct listed_disk *disk;
    const char *word, *name;
    Tccp__SnapshotStatus taken; /* once it is ready */
    uint64_t generation;        /* of the VM at that time */
};

static enum exit_code look_for_snapshot(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    struct taking *taking = argument;
    const Tccp__SnapshotStatus *snapshot;
    struct listed_disk disk;

    if (vm_disk_again(taking->client, taking->disk, vm, &disk) != EXIT_DONE) {
        return EXIT_FAILED;
    }
    snapshot = snapshot_find(disk.status, taking->name);
    if (!snapshot) {
        return client_fail(taking->client, EXIT_FAILED, "",
                           "the snapshot %s of %s was deleted before it was ready", taking->name,
                           listed_disk_holder(&disk).text);
    }
    if (snapshot_is_in(snapshot, WIRE_SNAPSHOT_FAILED)) {
        return client_fail(
            taking->client, EXIT_FAILED,
            "the disk is not damaged; repeat the command to try again, or remove the "
            "failed snapshot with `tccpctl vm snapshot delete`",
            "the snapshot %s of %s has failed: %s", taking->name, listed_disk_holder(&disk).text,
            snapshot->detail);
    }
    *ret_is_over = snapshot_is_in(snapshot, WIRE_SNAPSHOT_READY);
    if (*ret_is_over) {
        taking->taken = *snapshot;
        /* What it points to does not outlive this call. */
        taking->taken.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(snapshot->base.descriptor);
        taking->taken.name = protobuf_string(taking->name);
        taking->taken.state = protobuf_string("ready");
        taking->taken.detail = protobuf_string("");
        taking->generation = vm->generation;
    }
    return EXIT_DONE;
}

static enum exit_code taking_await(struct client_session *session, const struct vm_subject *subject,
                                   struct taking *taking)
{
    char until[NAME_LENGTH_MAX + 32],
        hint[sizeof(struct scoped_name) + sizeof(struct phrase) + 128];

    (void)snprintf(until, sizeof until, "has the snapshot %s", taking->name);
    (void)snprintf(
        hint, sizeof hint,
        "the node is still taking the snapshot: `tccpctl vm snapshot list %s%s` shows its progress",
        scoped_name_of(taking->client, taking->word).text, listed_disk_option(taking->disk).text);
    vm_wait_patiently(session);
    return vm_wait(session, &(struct vm_wait){
                                .subject = subject,
                                .until = until,
                                .hint = hint,
                                .look = look_for_snapshot,
                                .argument = taking,
                                .takes_end = true,
                                .takes_suspension = true,
                            });
}

enum exit_code client_snapshot_create(struct client_session *session,
                                      const struct snapshot_request *request,
                                      struct vm_result *result, Tccp__SnapshotStatus *ret_snapshot)
{
    const struct client_context *client = session_context(session);
    static const char what[] = "take the snapshot";
    struct snapshot_set set;
    const Tccp__VmStatus *vm;

    CLIENT_TRY(snapshot_disks_choose(session, what, request, &result->listing, &set));
    ASSERT(set.count > 0);
    vm = result->vm = set.disks[0].vm;
    CLIENT_TRY(vm_subject_of(client, what, vm, &result->subject));
    CLIENT_TRY(snapshots_create(session, what, request->word, &set, request->name));
    if (set.count == 1 && !*set.disks[0].name && vm->n_second_disks) {
        client_note(
            client,
            "the snapshot covers the boot disk only; use --all-disks for all disks, or --disk for "
            "one of: %s",
            second_disk_names_of(vm).text);
    }
    for (size_t i = 0; i < set.count; i++) {
        struct taking taking = {
            .client = client, .disk = &set.disks[i], .word = request->word, .name = request->name};

        CLIENT_TRY(taking_await(session, &result->subject, &taking));
        if (set.count > 1 && taking.generation != vm->generation) {
            return client_fail(
                client, EXIT_FAILED,
                "`tccpctl vm snapshot delete --all-disks` removes them; then try again",
                "%s was stopped, started or moved meanwhile, so the snapshots may not be "
                "from the same instant",
                vm->name);
        }
        if (i == 0) {
            *ret_snapshot = taking.taken;
        }
    }
    return EXIT_DONE;
}

/* A snapshot that is being taken gets a new number with each attempt. */
static uint64_t expected_number(const Tccp__SnapshotStatus *snapshot)
{
    return !snapshot || snapshot_is_in(snapshot, WIRE_SNAPSHOT_TAKING) ? 0 : snapshot->number;
}

enum exit_code joint_disks_fill(struct client_session *session, const struct snapshot_set *set,
                                struct joint_disks *ret_joint)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    ret_joint->count = 0;
    if (set->count < 2) {
        return EXIT_DONE;
    }
    CLIENT_TRY(session_ask_status(session, &response));
    for (size_t i = 1; response->status->level >= JOINT_CHANGES_LEVEL && i < set->count; i++) {
        Tccp__JointDisk *item = &ret_joint->items[ret_joint->count];

        tccp__joint_disk__init(item);
        item->disk = set->disks[i].status->id;
        item->number = expected_number(set->snapshots[i]);
        ret_joint->pointers[ret_joint->count++] = item;
    }
    return EXIT_DONE;
}

/* An older coordinator would refuse this disk only after the others had lost their snapshots. */
static enum exit_code check_no_restore(const struct client_context *client, const char *what,
                                       const struct listed_disk *disk, const char *name)
{
    struct refusal refusal;

    if (strcmp(disk->status->restore, name) != 0) {
        return EXIT_DONE;
    }
    refusal = refusal_make(REFUSAL_WRONG_STATE, "%s goes back to it at the next start",
                           listed_disk_title(disk).text);
    return client_refuse_with(
        client, what, &refusal,
        "start the VM, or run `tccpctl vm snapshot cancel-restore` with --all-disks");
}

enum exit_code client_snapshot_delete(struct client_session *session,
                                      const struct snapshot_set *set,
                                      Tccp__AdminResponse **ret_response)
{
    static const char what[] = "delete the snapshot";
    const struct client_context *client = session_context(session);
    struct joint_disks joint;

    *ret_response = NULL;
    for (size_t i = 0; set->count > 1 && i < set->count; i++) {
        CLIENT_TRY(check_no_restore(client, what, &set->disks[i], set->snapshots[i]->name));
    }
    CLIENT_TRY(joint_disks_fill(session, set, &joint));
    for (size_t i = 0; i < set->count - joint.count; i++) {
        Tccp__VmSnapshotDelete message = TCCP__VM_SNAPSHOT_DELETE__INIT;
        enum exit_code exit_code;

        message.vm = set->disks[i].vm->vm;
        message.disk = set->disks[i].status->id;
        message.name = set->snapshots[i]->name;
        message.number = expected_number(set->snapshots[i]);
        message.more_disks = joint.pointers;
        message.n_more_disks = joint.count;
        tccp__admin_response__free_unpacked(TAKE(*ret_response), NULL);
        exit_code = session_ask(session, SESSION_CHANGE, what,
                                ADMIN_REQUEST(vm_snapshot_delete, &message), ret_response);
        if (exit_code != EXIT_DONE && i > 0) {
            client_note(client, "the snapshot was deleted on %zu of the disks, but not on %s", i,
                        listed_disk_title(&set->disks[i]).text);
        }
        CLIENT_TRY(exit_code);
    }
    return EXIT_DONE;
}

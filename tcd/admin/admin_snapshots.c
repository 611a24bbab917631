/* What owners ask for about the snapshots of a VM's disk. The state decides; admin_disks.c lists.
 */
#include "tcd/admin/admin_vms.h"

#include "lib/base/protobuf.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/thin_backups.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/quotas.h"
#include "tcd/reconcile/disk/blank_disks.h"
#include "tcd/reconcile/inventory/copy_requests.h"
#include "tcd/reconcile/key/key_release.h"

#include <stdio.h>

/* *ret_disk_id: as a command has it. */
static const struct vm *find_vm(struct admin_call *call, ProtobufCBinaryData id,
                                ProtobufCBinaryData disk, struct digest *ret_disk_id)
{
    return admin_has_guests(call, "snapshots") && admin_disk_id(call, disk, ret_disk_id)
               ? admin_find_vm(call, id)
               : NULL;
}

/* number: that the caller was shown; 0: none. Whether there is such a snapshot or disk at all is
 * left to the state, which knows a request that it has carried out before. disk may be NULL. */
static enum status name_check(const struct disk *disk, const char *name, uint64_t number,
                              struct refusal *ret_refusal)
{
    const struct vm_snapshot *snapshot = disk ? snapshot_by_name(disk, name) : NULL;
    struct typed_fault fault;

    if (!typed_is_valid(TYPED_NAME, name, &fault)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the snapshot's name: %s", fault.text);
    }
    if (snapshot && number != 0 && snapshot->number != number) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE, "%s is another snapshot by now", name);
    }
    return STATUS_OK;
}

/* Puts the further disks of a request into its command. Returns false if the call was answered. */
static bool more_disks_read(struct admin_call *call, ProtobufCBinaryData vm_id, const char *name,
                            Tccp__JointDisk *const *disks, size_t count, struct command *command)
{
    const struct vm *vm;
    struct refusal refusal;

    if (count == 0) {
        return true;
    }
    if (!admin_has_level(call, LEVEL_JOINT_CHANGES, "changes of several disks at once") ||
        !(vm = admin_find_vm(call, vm_id))) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (i == SECOND_DISK_COUNT_MAX ||
            digest_of_view(protobuf_view(disks[i]->disk), &command->vm.more_disk_ids[i]) !=
                STATUS_OK ||
            digest_is_zero(&command->vm.more_disk_ids[i])) {
            admin_refuse_with(call, REFUSAL_MALFORMED, "the ids of the data disks");
            return false;
        }
        if (name && name_check(vm_disk_by_id(vm, &command->vm.more_disk_ids[i]), name,
                               disks[i]->number, &refusal) != STATUS_OK) {
            admin_refuse(call, &refusal);
            return false;
        }
        command->vm.more_count++;
    }
    return true;
}

static const char *node_trouble(const struct node *node)
{
    if (!node || node->standing == NODE_REVOKED) {
        return "is out of the perimeter";
    }
    return node->standing == NODE_QUARANTINED ? "is in quarantine" : "has lost its lease";
}

/* The state would accept the request, and the client would wait for a node that cannot answer. */
static enum status taker_check(const struct admin *admin, const struct vm *vm,
                               struct refusal *ret_refusal)
{
    const struct registry *registry = admin_registry(admin);
    const struct node *node = registry_node(registry, vm->owner.node);

    if (!vm_disk_lasts(vm) || vm->state == VM_DELETED) {
        return STATUS_OK;
    }
    if (vm_has_ended(vm) && snapshots_holder(registry, &vm->disk, vm->owner.node)) {
        return blank_disks_check_vm(admin->reconciler->listings, registry, vm, ret_refusal);
    }
    if (!node || node->standing != NODE_GOOD || !node->registration.live) {
        return refuse(ret_refusal, REFUSAL_DISK_UNREACHABLE, "the VM's node %s",
                      node_trouble(node));
    }
    /* A node that has just registered has not reported its version yet. */
    if (!vm_has_ended(vm) && vm->health.response == HEALTH_SUSPEND &&
        node_has(node, CAPABILITY_HEALTH_CHECKS) && !snapshots_work_in_suspension(registry, node)) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "until its node and the coordinator are upgraded, a suspended VM has to be "
                      "resumed or stopped first");
    }
    return STATUS_OK;
}

/* A request that is repeated gets its first answer, whatever has become of the node. */
static bool is_new_snapshot(const struct admin_call *call, const struct command *command)
{
    const Tccp__RequestId *id = call->request->id;
    struct outcome outcome;

    return (command->kind == COMMAND_SNAPSHOT_REQUESTED ||
            command->kind == COMMAND_SNAPSHOTS_REQUESTED) &&
           !(id && registry_result(admin_registry(call->session->admin), id->session, id->number,
                                   &outcome));
}

static void change(struct admin_call *call, struct command *command, ProtobufCBinaryData id,
                   ProtobufCBinaryData disk, const char *name, uint64_t number)
{
    const struct vm *vm = find_vm(call, id, disk, &command->vm.disk_id);
    struct refusal refusal;

    if (!vm) {
        return;
    }
    if (name_check(vm_disk_by_id(vm, &command->vm.disk_id), name, number, &refusal) != STATUS_OK ||
        (is_new_snapshot(call, command) &&
         taker_check(call->session->admin, vm, &refusal) != STATUS_OK)) {
        admin_refuse(call, &refusal);
        return;
    }
    (void)snprintf(command->vm.snapshot.text, sizeof command->vm.snapshot.text, "%s", name);
    admin_change_vm(call, vm, command);
}

void admin_vm_snapshot_create(struct admin_call *call)
{
    const Tccp__VmSnapshotCreate *request = call->request->vm_snapshot_create;

    change(call, &(struct command){.kind = COMMAND_SNAPSHOT_REQUESTED}, request->vm, request->disk,
           request->name, 0);
}

void admin_vm_snapshots_create(struct admin_call *call)
{
    const Tccp__VmSnapshotsCreate *request = call->request->vm_snapshots_create;
    struct command command = {.kind = COMMAND_SNAPSHOTS_REQUESTED};

    if (!admin_has_level(call, LEVEL_DISK_BACKUPS, "data disks in backups")) {
        return;
    }
    for (unsigned i = 0; i < request->n_second_disks; i++) {
        if (i == SECOND_DISK_COUNT_MAX || digest_of_view(protobuf_view(request->second_disks[i]),
                                                         &command.vm.disk_ids[i]) != STATUS_OK) {
            admin_refuse_with(call, REFUSAL_MALFORMED, "the ids of the data disks");
            return;
        }
        command.vm.disk_count++;
    }
    change(call, &command, request->vm, (ProtobufCBinaryData){0}, request->name, 0);
}

void admin_vm_snapshot_delete(struct admin_call *call)
{
    const Tccp__VmSnapshotDelete *request = call->request->vm_snapshot_delete;
    struct command command = {.kind = COMMAND_SNAPSHOT_DELETED};

    if (more_disks_read(call, request->vm, request->name, request->more_disks,
                        request->n_more_disks, &command)) {
        change(call, &command, request->vm, request->disk, request->name, request->number);
    }
}

void admin_vm_restore_cancel(struct admin_call *call)
{
    const Tccp__VmRestoreCancel *request = call->request->vm_restore_cancel;
    struct command command = {.kind = COMMAND_RESTORE_CANCELLED};
    const struct vm *vm = find_vm(call, request->vm, request->disk, &command.vm.disk_id);

    if (vm && more_disks_read(call, request->vm, NULL, request->more_disks, request->n_more_disks,
                              &command)) {
        admin_change_vm(call, vm, &command);
    }
}

/* --- a look ahead, so that no guest is stopped in vain; it permits nothing --- */

static enum status foresee_restore(const struct disk *disk, const char *name,
                                   struct refusal *ret_refusal)
{
    const struct vm_snapshot *snapshot = snapshot_by_name(disk, name);
    const struct vm_snapshot *wanted = snapshot_wanted(disk);
    const struct vm *vm = disk->vm;

    if (!snapshot) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "it has no snapshot named %s", name);
    }
    if (snapshot->is_thin) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE, THIN_SNAPSHOT_REFUSAL);
    }
    if (snapshot->status == SNAPSHOT_FAILED) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE, "the snapshot has failed");
    }
    if (wanted) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "its snapshot %s is being taken: wait for it, or delete it",
                      wanted->name.text);
    }
    if (vm->state == VM_MIGRATING || vm->state == VM_RESUMING) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE, "the VM is %s", vm_state_name(vm->state));
    }
    return STATUS_OK;
}

enum status admin_foresee_start(const struct admin_session *session, const struct vm *vm,
                                struct refusal *ret_refusal)
{
    static const enum quota_bound bounds[] = {BOUND_MEMORY, BOUND_VCPUS};
    const struct registry *registry = admin_registry(session->admin);
    const struct account account = registry_account(registry, &vm->customer);
    const struct node *node = registry_node(registry, vm->owner.node);
    const struct placement_demand demand = placement_demand_of(vm, NULL);
    struct placement_demand in_place = demand;

    for (size_t i = 0; i < ARRAY_SIZE(bounds); i++) {
        if (account.used[bounds[i]] > registry_quota_limit(registry, &vm->customer, bounds[i])) {
            return refuse(ret_refusal, REFUSAL_QUOTA,
                          "it would not start again: %s in use is above the limit",
                          quota_bound_name(bounds[i]));
        }
    }
    in_place.memory_size = 0;
    if ((node && placement_objection(registry, node, &in_place) == OBJECTION_NONE) ||
        placement_pick(registry, &demand, 0)) {
        return STATUS_OK;
    }
    return refuse(ret_refusal, REFUSAL_NO_PLACEMENT, "it would not start again: %s",
                  placement_reasons(registry, &demand, NULL, 0, false).text);
}

static void foresight_answer(struct admin_call *call)
{
    Tccp__Done done = TCCP__DONE__INIT;

    admin_answer(call, &done.base);
}

static void snapshot_foreseen(void *argument, enum status status, const Tccp__CopyReply *reply)
{
    struct admin_call *call = argument;
    char detail[CORE_DETAIL_LENGTH_MAX + 1];

    if (status == STATUS_BUSY) {
        admin_refuse_with(call, REFUSAL_DISK_UNREACHABLE,
                          "its node has not checked the snapshot: try again, or stop the VM first");
    } else if (status != STATUS_OK) {
        admin_fail(call, status);
    } else if (*reply->failure) {
        node_text_copy(reply->failure, detail, sizeof detail);
        admin_refuse_with(call, REFUSAL_WRONG_STATE, "it would not start again: %s", detail);
    } else {
        foresight_answer(call);
    }
}

/* Only the VM's node can see whether the snapshot opens, and whether there is space for it. */
static void foresee_snapshot(struct admin_call *call)
{
    const Tccp__VmSnapshotRestore *asked = call->request->vm_snapshot_restore;
    const struct admin *admin = call->session->admin;
    const struct disk *disk = admin_find_disk(call, asked->vm, asked->disk);
    Tccp__CopyRequest request = TCCP__COPY_REQUEST__INIT;
    Tccp__RestoreCheck check = TCCP__RESTORE_CHECK__INIT;
    const struct vm_snapshot *snapshot;
    const struct node *node;

    if (!disk) {
        return;
    }
    snapshot = snapshot_by_name(disk, asked->name);
    node = registry_node(admin_registry(admin), disk->vm->owner.node);
    if (!snapshot || !node || !node_has(node, CAPABILITY_RESTORE_CHECKS)) {
        foresight_answer(call);
        return;
    }
    check.disk = protobuf_data(digest_view(&disk->id));
    check.snapshot = snapshot->number;
    check.has_writes = snapshot->state.sequence != 0;
    request.storage = protobuf_string(disk->storage);
    request.restore = &check;
    if (!copy_requests_send(admin->reconciler->copy_requests, node, &request, snapshot_foreseen,
                            call)) {
        snapshot_foreseen(call, STATUS_BUSY, NULL);
    }
}

static void ticket_foreseen(void *argument, enum status status)
{
    struct admin_call *call = argument;

    if (status != STATUS_OK) {
        admin_refuse_with(call, REFUSAL_TICKET,
                          "it would not start again: the coordinator cannot open its ticket");
        return;
    }
    foresee_snapshot(call);
}

static void foresee(struct admin_call *call, const Tccp__VmSnapshotRestore *request)
{
    const struct disk *disk = admin_has_guests(call, "snapshots")
                                  ? admin_find_disk(call, request->vm, request->disk)
                                  : NULL;
    const struct vm *vm = disk ? disk->vm : NULL;
    const bool start_follows = disk && !vm_has_ended(vm) && !vm->stop_requested;
    struct refusal refusal;

    if (!disk) {
        return;
    }
    if (name_check(disk, request->name, request->number, &refusal) != STATUS_OK ||
        foresee_restore(disk, request->name, &refusal) != STATUS_OK ||
        (start_follows && admin_foresee_start(call->session, vm, &refusal) != STATUS_OK)) {
        admin_refuse(call, &refusal);
    } else if (!start_follows) {
        foresight_answer(call);
    } else {
        key_release_try_ticket(call->session->admin->reconciler->keys, vm, ticket_foreseen, call);
    }
}

void admin_vm_snapshot_restore(struct admin_call *call)
{
    const Tccp__VmSnapshotRestore *request = call->request->vm_snapshot_restore;
    struct command command = {.kind = COMMAND_SNAPSHOT_RESTORED};

    if (request->only_check) {
        foresee(call, request);
    } else if (more_disks_read(call, request->vm, request->name, request->more_disks,
                               request->n_more_disks, &command)) {
        change(call, &command, request->vm, request->disk, request->name, request->number);
    }
}

#include "tcd/admin/admin_disks.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/disk_message.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/disk_snapshots.h"

#include <string.h>

/* --- how a disk is --- */

enum disk_condition {
    CONDITION_NONE,
    CONDITION_REFUSED,
    CONDITION_WAITS_FOR_NODE,
    CONDITION_NODE_GONE,
    CONDITION_WAITS_FOR_DISK,
    CONDITION_GROWING,
    CONDITION_ERASING,
    CONDITION_MOVING,
    CONDITION_RESTORING,
    CONDITION_TAKING_SNAPSHOT,
    CONDITION_SNAPSHOT_FAILED,
};

/* By the words with which a node ends a start: "its disk: disk-older: ...". For people only: what
 * may be accepted does not rest on them. */
static enum refusal_code refusal_of(const struct vm *vm)
{
    static const enum refusal_code codes[] = {REFUSAL_DISK_OLDER, REFUSAL_DISK_NEWER,
                                              REFUSAL_DISK_CHANGED, REFUSAL_DISK_MISSING};
    static const char prefix[] = "its disk: ";

    if (strncmp(vm->detail, prefix, strlen(prefix)) != 0) {
        return REFUSAL_NONE;
    }
    for (size_t i = 0; i < ARRAY_SIZE(codes); i++) {
        if (view_begins_with(view_string(vm->detail + strlen(prefix)), refusal_name(codes[i]))) {
            return codes[i];
        }
    }
    return REFUSAL_NONE;
}

static bool is_good(const struct node *node)
{
    return node && node_state(node) == NODE_LIVE;
}

static bool storage_is_reached(struct disk_survey *survey, const char *name)
{
    const struct node *node;
    size_t cursor = 0;
    bool is_reached = false;

    for (unsigned i = 0; i < survey->count; i++) {
        if (strcmp(survey->storages[i].name, name) == 0) {
            return survey->storages[i].is_reached;
        }
    }
    while (!is_reached && (node = registry_node_next(survey->registry, &cursor))) {
        is_reached = is_good(node) && strcmp(node->host.storage, name) == 0;
    }
    if (survey->count < SURVEY_STORAGE_COUNT_MAX) {
        survey->storages[survey->count].name = name;
        survey->storages[survey->count++].is_reached = is_reached;
    }
    return is_reached;
}

static bool is_reached(struct disk_survey *survey, const struct vm *vm)
{
    return vm_disk_is_local(vm) ? is_good(registry_node(survey->registry, vm->disk.node))
                                : storage_is_reached(survey, vm->disk.storage);
}

static bool is_gone_with_node(const struct registry *registry, const struct vm *vm)
{
    const struct node *node;

    if (!vm_disk_is_local(vm)) {
        return false;
    }
    node = registry_node(registry, vm->disk.node);
    return !node || !node->in_manifest || node_state(node) == NODE_OUT;
}

static unsigned failed_snapshot_count(const struct vm *vm)
{
    unsigned count = 0;

    for (unsigned i = 0; i < vm->disk.snapshots.count; i++) {
        count += vm->disk.snapshots.items[i].status == SNAPSHOT_FAILED;
    }
    return count;
}

/* Of a disk with which nothing is wrong. */
static enum disk_condition condition_of_copies(const struct vm *vm)
{
    if (vm->state == VM_MIGRATING && vm_disk_is_local(vm)) {
        return CONDITION_MOVING;
    }
    if (snapshot_to_restore(&vm->disk)) {
        return CONDITION_RESTORING;
    }
    if (snapshot_wanted(&vm->disk)) {
        return CONDITION_TAKING_SNAPSHOT;
    }
    return failed_snapshot_count(vm) > 0 ? CONDITION_SNAPSHOT_FAILED : CONDITION_NONE;
}

static enum disk_condition condition_of(struct disk_survey *survey, const struct vm *vm,
                                        const struct guest_condition *guest)
{
    if (!vm_disk_lasts(vm)) {
        return CONDITION_NONE;
    }
    if (!vm_has_ended(vm)) {
        if (guest->disk_problem[0]) {
            return CONDITION_WAITS_FOR_DISK;
        }
        return guest->disk_size != 0 && guest->disk_size < vm->guest.traits.disk_size
                   ? CONDITION_GROWING
                   : condition_of_copies(vm);
    }
    if (vm->state == VM_DELETED && !vm->disk.is_to_erase) {
        return CONDITION_NONE;
    }
    if (is_gone_with_node(survey->registry, vm)) {
        return CONDITION_NODE_GONE;
    }
    if (vm->state == VM_DELETED) {
        return CONDITION_ERASING;
    }
    if (refusal_of(vm) != REFUSAL_NONE) {
        return CONDITION_REFUSED;
    }
    return vm->state == VM_LOST && !is_reached(survey, vm) ? CONDITION_WAITS_FOR_NODE
                                                           : condition_of_copies(vm);
}

/* --- answers --- */

void admin_disk_fill(struct disk_survey *survey, const struct vm *vm,
                     const struct guest_condition *guest, Tccp__VmStatus *item)
{
    static const char *const names[] = {
        [CONDITION_NONE] = "",
        [CONDITION_WAITS_FOR_NODE] = "waits-for-node",
        [CONDITION_NODE_GONE] = "node-gone",
        [CONDITION_WAITS_FOR_DISK] = "waits-for-disk",
        [CONDITION_GROWING] = "growing",
        [CONDITION_ERASING] = "erasing",
        [CONDITION_MOVING] = "moving",
        [CONDITION_RESTORING] = "restoring",
        [CONDITION_TAKING_SNAPSHOT] = "taking-snapshot",
        [CONDITION_SNAPSHOT_FAILED] = "snapshot-failed",
    };
    const enum disk_condition condition = condition_of(survey, vm, guest);

    item->disk_size = vm->guest.traits.disk_size;
    item->disk_lasts = vm_disk_lasts(vm);
    item->disk_condition = protobuf_string(
        condition == CONDITION_REFUSED ? refusal_name(refusal_of(vm)) : names[condition]);
    item->disk_problem = protobuf_string(guest->disk_problem);
}

void admin_disk_count(struct disk_survey *survey, const struct admin_session *session,
                      const struct vm *vm, const struct guest_condition *guest,
                      Tccp__StatusReply *reply)
{
    const enum disk_condition condition = condition_of(survey, vm, guest);

    reply->vms_disk_refused += condition == CONDITION_REFUSED;
    reply->vms_disk_waiting += condition == CONDITION_WAITS_FOR_DISK;
    reply->vms_waiting_for_node += condition == CONDITION_WAITS_FOR_NODE;
    reply->vms_not_erased += condition == CONDITION_ERASING && session->caller != CALLER_CUSTOMER &&
                             !is_reached(survey, vm);
    if (session->caller == CALLER_CUSTOMER) {
        reply->snapshots_failed += failed_snapshot_count(vm);
    }
}

static void snapshot_describe(const struct vm_snapshot *snapshot, Tccp__SnapshotStatus *item)
{
    tccp__snapshot_status__init(item);
    item->name = protobuf_string(snapshot->name.text);
    item->state = protobuf_string(
        snapshot->status == SNAPSHOT_WANTED ? "taking" : snapshot_status_name(snapshot->status));
    item->created_at_s = snapshot->time_s;
    item->size = snapshot->size;
    item->sequence = snapshot->status == SNAPSHOT_READY ? snapshot->state.sequence : 0;
    item->detail = protobuf_string(snapshot->detail);
    item->number = snapshot->number;
}

static void snapshots_describe(const struct vm *vm, struct disk_item *room)
{
    const struct vm_snapshot *restored = snapshot_to_restore(&vm->disk);

    ASSERT(vm->disk.snapshots.count <= ARRAY_SIZE(room->snapshots));
    for (unsigned i = 0; i < vm->disk.snapshots.count; i++) {
        snapshot_describe(&vm->disk.snapshots.items[i], &room->snapshots[i]);
        room->snapshot_pointers[i] = &room->snapshots[i];
    }
    room->message.snapshots = room->snapshot_pointers;
    room->message.n_snapshots = vm->disk.snapshots.count;
    room->message.restore = protobuf_string(restored ? restored->name.text : "");
}

Tccp__LastingDisk *admin_disk_describe(const struct admin_session *session, const struct vm *vm,
                                       struct disk_item *room)
{
    const struct registry *registry = tcd_registry(session->tcd);
    const struct node *node = vm_disk_is_local(vm) ? registry_node(registry, vm->disk.node) : NULL;
    const bool names_places = session->caller != CALLER_CUSTOMER;
    Tccp__LastingDisk *disk = &room->message;

    tccp__lasting_disk__init(disk);
    disk->shared = !vm_disk_is_local(vm);
    if (names_places) {
        disk->storage = protobuf_string(vm->disk.storage);
        disk->node = protobuf_string(node ? node->name.text : "");
    }
    disk->state = disk_state_to_message(&vm->disk.state, &room->state);
    if (vm->disk.found.closed) {
        disk->found = disk_state_to_message(&vm->disk.found, &room->found);
        disk->found_left_behind = vm->disk.spare != 0;
    }
    disk->guest_size = vm_orders_guest(session->tcd->vm_orders, vm).disk_size;
    room->wait = disk_waits_for(registry, vm, names_places);
    disk->next = room->wait.text;
    snapshots_describe(vm, room);
    return disk;
}

/* --- what owners ask for --- */

void admin_vm_disk_resize(struct admin_call *call)
{
    const Tccp__VmDiskResize *request = call->request->vm_disk_resize;
    const struct vm *vm =
        admin_has_guests(call, "disks that last") ? admin_find_vm(call, request->vm) : NULL;
    struct refusal refusal;

    if (!vm) {
        return;
    }
    if (!disk_size_is_good(request->size)) {
        refusal = refusal_make(REFUSAL_MALFORMED, "no disk can have that size");
        admin_refuse(call, &refusal);
        return;
    }
    admin_change_vm(
        call, vm,
        &(struct command){.kind = COMMAND_DISK_RESIZED, .vm = {.disk_size = request->size}});
}

void admin_vm_disk_accept(struct admin_call *call)
{
    const Tccp__VmDiskAccept *request = call->request->vm_disk_accept;
    const struct vm *vm =
        admin_has_guests(call, "disks that last") ? admin_find_vm(call, request->vm) : NULL;
    struct command command = {.kind = COMMAND_DISK_ACCEPTED};
    struct refusal refusal;

    if (!vm) {
        return;
    }
    if (!disk_state_of_message(request->found, &command.vm.found)) {
        refusal = refusal_make(REFUSAL_MALFORMED, "the state that is to be accepted");
        admin_refuse(call, &refusal);
        return;
    }
    admin_change_vm(call, vm, &command);
}

#include "tcd/admin/admin_disks.h"

#include "lib/base/message.h"
#include "lib/protocol/disk/disk_message.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/in_place.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/reconcile/disk/backup_jobs.h"
#include "tcd/reconcile/disk/snapshot_jobs.h"
#include "tcd/reconcile/disk/transfer_jobs.h"
#include "tcd/reconcile/vm/guest_control.h"

#include <stdio.h>
#include <string.h>

/* --- how a disk is --- */

/* Of a VM's disks the one whose condition stands last here is spoken of. */
enum disk_condition {
    CONDITION_NONE,
    CONDITION_SNAPSHOT_FAILED,
    CONDITION_TAKING_SNAPSHOT,
    CONDITION_RESTORING,
    CONDITION_MOVING,
    CONDITION_GROWING,
    CONDITION_ATTACHING,
    CONDITION_DETACHING,
    CONDITION_WAITS_FOR_DISK,
    CONDITION_WAITS_FOR_NODE,
    CONDITION_REFUSED,
    CONDITION_ERASING,
    CONDITION_NODE_GONE,
};

/* Agents up to 0.4 name the refusal only in a sentence, such as "its disk data: disk-older: ...".
 * Below LEVEL_DISK_REFUSALS, the state records nothing else for any agent. */
static bool detail_names_refusal(const struct disk *disk, enum refusal_code code)
{
    char words[sizeof disk->vm->detail];

    (void)snprintf(words, sizeof words, "its disk%s%s: %s", disk->name.text[0] ? " " : "",
                   disk->name.text, refusal_name(code));
    return view_begins_with(view_string(disk->vm->detail), words);
}

/* This is only for people. What an owner may accept does not depend on it. */
static enum refusal_code refusal_of(const struct disk *disk)
{
    static const enum refusal_code codes[] = {REFUSAL_DISK_OLDER, REFUSAL_DISK_NEWER,
                                              REFUSAL_DISK_CHANGED, REFUSAL_DISK_MISSING};

    for (size_t i = 0; disk->vm && disk->vm->detail[0] && i < ARRAY_SIZE(codes); i++) {
        const struct disk_refusal *refused = &disk->vm->refused;

        if (refused->name[0] ? digest_equal(&refused->disk, &disk->id) &&
                                   strcmp(refused->name, refusal_name(codes[i])) == 0
                             : detail_names_refusal(disk, codes[i])) {
            return codes[i];
        }
    }
    return REFUSAL_NONE;
}

static const struct registry *registry_of(const struct disk_survey *survey)
{
    return admin_registry(survey->session->admin);
}

static bool can_use(const struct node *node, enum storage_role role)
{
    return node && node_state(node) == NODE_LIVE && (node->host.unmarked & 1U << role) == 0;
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
    while (!is_reached && (node = registry_node_next(registry_of(survey), &cursor))) {
        is_reached = can_use(node, STORAGE_SHARED) && strcmp(node->host.storage, name) == 0;
    }
    if (survey->count < SURVEY_STORAGE_COUNT_MAX) {
        survey->storages[survey->count].name = name;
        survey->storages[survey->count++].is_reached = is_reached;
    }
    return is_reached;
}

static bool is_reached(struct disk_survey *survey, const struct disk *disk)
{
    const struct node *owner = disk->vm && !disk_is_local(disk)
                                   ? registry_node(registry_of(survey), disk->vm->owner.node)
                                   : NULL;

    /* This nearly always spares the search among all nodes. */
    if (can_use(owner, STORAGE_SHARED) && strcmp(owner->host.storage, disk->storage) == 0) {
        return true;
    }
    return disk_is_local(disk)
               ? can_use(registry_node(registry_of(survey), disk->node), STORAGE_LOCAL)
               : storage_is_reached(survey, disk->storage);
}

static bool is_gone_with_node(const struct registry *registry, const struct disk *disk)
{
    const struct node *node;

    if (!disk_is_local(disk)) {
        return false;
    }
    node = registry_node(registry, disk->node);
    return !node || !node->in_manifest || node_state(node) == NODE_OUT;
}

static unsigned failed_snapshot_count(const struct disk *disk)
{
    unsigned count = 0;

    for (unsigned i = 0; i < disk->snapshots.count; i++) {
        count += disk->snapshots.items[i].status == SNAPSHOT_FAILED;
    }
    return count;
}

/* Of a disk with which nothing is wrong. */
static enum disk_condition condition_of_copies(const struct disk *disk)
{
    if (disk->destination != 0 ||
        (disk->vm && disk->vm->state == VM_MIGRATING && vm_disk_is_copied(disk->vm))) {
        return CONDITION_MOVING;
    }
    if (snapshot_to_restore(disk)) {
        return CONDITION_RESTORING;
    }
    if (snapshot_wanted(disk)) {
        return CONDITION_TAKING_SNAPSHOT;
    }
    return failed_snapshot_count(disk) > 0 ? CONDITION_SNAPSHOT_FAILED : CONDITION_NONE;
}

static enum disk_condition condition_in_guest(const struct disk_survey *survey,
                                              const struct disk *disk)
{
    const struct disk_in_guest guest =
        guest_control_disk(survey->session->admin->reconciler->guests, disk);

    if (guest.problem[0]) {
        return CONDITION_WAITS_FOR_DISK;
    }
    if (disk_is_being_attached(disk)) {
        return CONDITION_ATTACHING;
    }
    if (disk_is_being_detached(disk)) {
        return CONDITION_DETACHING;
    }
    return guest.size != 0 && guest.size < disk->size ? CONDITION_GROWING
                                                      : condition_of_copies(disk);
}

static enum disk_condition condition_of(struct disk_survey *survey, const struct disk *disk)
{
    const struct vm *vm = disk->vm;

    if (vm && !vm_has_ended(vm)) {
        return condition_in_guest(survey, disk);
    }
    if (disk_is_deleted(disk) && !disk->is_to_erase) {
        return CONDITION_NONE;
    }
    if (is_gone_with_node(registry_of(survey), disk)) {
        return CONDITION_NODE_GONE;
    }
    if (disk_is_deleted(disk)) {
        return CONDITION_ERASING;
    }
    if (refusal_of(disk) != REFUSAL_NONE) {
        return CONDITION_REFUSED;
    }
    return vm && vm->state == VM_LOST && !is_reached(survey, disk) ? CONDITION_WAITS_FOR_NODE
                                                                   : condition_of_copies(disk);
}

/* *ret_disk: whose it is. */
static enum disk_condition condition_of_vm(struct disk_survey *survey, const struct vm *vm,
                                           const struct disk **ret_disk)
{
    enum disk_condition gravest = CONDITION_NONE;

    *ret_disk = &vm->disk;
    if (!vm_disk_lasts(vm) && !vm_has_ended(vm)) {
        return condition_in_guest(survey, &vm->disk);
    }
    for (unsigned i = 0; i < vm->disk_count; i++) {
        const enum disk_condition condition = condition_of(survey, vm->disks[i]);

        if (condition > gravest) {
            gravest = condition;
            *ret_disk = vm->disks[i];
        }
    }
    return gravest;
}

static char *condition_name(enum disk_condition condition, const struct disk *disk)
{
    static const char *const names[] = {
        [CONDITION_NONE] = "",
        [CONDITION_SNAPSHOT_FAILED] = "snapshot-failed",
        [CONDITION_TAKING_SNAPSHOT] = "taking-snapshot",
        [CONDITION_RESTORING] = "restoring",
        [CONDITION_MOVING] = "moving",
        [CONDITION_GROWING] = "growing",
        [CONDITION_ATTACHING] = "attaching",
        [CONDITION_DETACHING] = "detaching",
        [CONDITION_WAITS_FOR_DISK] = "waits-for-disk",
        [CONDITION_WAITS_FOR_NODE] = "waits-for-node",
        [CONDITION_ERASING] = "erasing",
        [CONDITION_NODE_GONE] = "node-gone",
    };

    return protobuf_string(condition == CONDITION_REFUSED ? refusal_name(refusal_of(disk))
                                                          : names[condition]);
}

/* --- counts --- */

/* Only those who run the cloud can bring a node back. */
static bool is_not_erased(struct disk_survey *survey, const struct disk *disk,
                          enum disk_condition condition)
{
    return condition == CONDITION_ERASING && survey->session->caller != CALLER_CUSTOMER &&
           !is_reached(survey, disk);
}

void admin_disk_count(struct disk_survey *survey, const struct vm *vm, Tccp__StatusReply *reply)
{
    const struct disk *disk;
    const enum disk_condition condition = condition_of_vm(survey, vm, &disk);

    reply->vms_disk_refused += condition == CONDITION_REFUSED;
    reply->vms_disk_waiting += condition == CONDITION_WAITS_FOR_DISK;
    reply->vms_waiting_for_node += condition == CONDITION_WAITS_FOR_NODE;
    reply->vms_not_erased += is_not_erased(survey, disk, condition);
    for (unsigned i = 0; survey->session->caller == CALLER_CUSTOMER && i < vm->disk_count; i++) {
        reply->snapshots_failed += failed_snapshot_count(vm->disks[i]);
    }
}

bool admin_may_see_disk(const struct admin_session *session, const struct disk *disk)
{
    return (!disk_is_deleted(disk) || disk->is_to_erase) &&
           (session->caller != CALLER_CUSTOMER ||
            disk_role_of(disk, &session->key_id) != OWNER_NONE);
}

void admin_second_disks_count(struct disk_survey *survey, Tccp__StatusReply *reply)
{
    const struct disk *disk;
    size_t cursor = 0;

    while ((disk = registry_second_disk_next(registry_of(survey), &cursor))) {
        if (!admin_may_see_disk(survey->session, disk)) {
            continue;
        }
        if (disk_is_deleted(disk)) {
            reply->second_disks_not_erased +=
                is_not_erased(survey, disk, condition_of(survey, disk));
        } else if (disk->vm) {
            reply->second_disks_attached++;
        } else {
            reply->second_disks_detached++;
        }
    }
}

/* --- lists --- */

void admin_disk_fill(struct disk_survey *survey, const struct vm *vm, Tccp__VmStatus *item)
{
    const struct reconciler *reconciler = survey->session->admin->reconciler;
    const struct disk *disk;
    const enum disk_condition condition = condition_of_vm(survey, vm, &disk);

    item->disk_size = vm->disk.size;
    item->disk_lasts = vm_disk_lasts(vm);
    item->disk_condition = condition_name(condition, disk);
    item->disk_name = protobuf_string(disk->name.text);
    if (condition == CONDITION_WAITS_FOR_DISK) {
        item->disk_problem = protobuf_string(guest_control_disk(reconciler->guests, disk).problem);
    }
    /* An ephemeral boot disk is not in the list. */
    for (unsigned i = 0; i <= vm_data_disk_count(vm); i++) {
        const struct copy_progress copy =
            snapshot_jobs_progress(reconciler->snapshots, i == 0 ? &vm->disk : vm->disks[i]);

        item->copied_size += copy.copied_size;
        item->copy_size += copy.size;
    }
    item->in_place_snapshot = protobuf_string(vm->in_place.snapshot);
    item->in_place_detail = protobuf_string(vm->in_place.failure);
    if (in_place_is_under_way(vm)) {
        const struct backup_progress progress = backup_jobs_progress(reconciler->backups, vm);

        item->in_place_backup_s = vm->in_place.time_s;
        item->in_place_detail = protobuf_string(progress.waits_for);
        item->copied_size += progress.uploaded_size;
        item->copy_size += progress.size;
    }
}

void admin_disk_name(const struct disk *disk, Tccp__LastingDisk *ret_item)
{
    tccp__lasting_disk__init(ret_item);
    ret_item->size = disk->size;
    if (disk->is_data) {
        ret_item->id = protobuf_data(digest_view(&disk->id));
        ret_item->name = protobuf_string(disk->name.text);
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

static void snapshots_describe(const struct disk *disk, struct disk_item *room)
{
    const struct vm_snapshot *restored = snapshot_to_restore(disk);

    ASSERT(disk->snapshots.count <= ARRAY_SIZE(room->snapshots));
    for (unsigned i = 0; i < disk->snapshots.count; i++) {
        snapshot_describe(&disk->snapshots.items[i], &room->snapshots[i]);
        room->snapshot_pointers[i] = &room->snapshots[i];
    }
    room->message.snapshots = room->snapshot_pointers;
    room->message.n_snapshots = disk->snapshots.count;
    room->message.restore = protobuf_string(restored ? restored->name.text : "");
}

static void data_disk_describe(const struct registry *registry, const struct disk *disk,
                               Tccp__LastingDisk *item)
{
    const struct user *customer = registry_user_by_key(registry, &disk->customer);
    const struct vm *vm = disk->vm;

    item->customer = protobuf_data(digest_view(&disk->customer));
    item->customer_name = protobuf_string(customer ? customer->name.text : "");
    if (disk_is_owned_by(disk, &disk->second_key)) {
        item->second_key = protobuf_data(digest_view(&disk->second_key));
    }
    item->owner_table = protobuf_data(bytes_view(&disk->owners.table));
    item->detail = protobuf_string(disk->detail);
    item->has_origin = disk->origin.size > 0;
    item->last_vm_name = protobuf_string(disk->last_vm_name);
    item->removed = disk_is_deleted(disk);
    item->detaching = disk_is_being_detached(disk);
    item->can_move = !vm && disk_is_local(disk) && registry_level(registry) >= LEVEL_DISK_MOVES;
    if (vm) {
        item->vm = protobuf_data(digest_view(&vm->id));
        item->vm_name = protobuf_string(vm->name.text);
    }
}

static void guest_describe(const struct reconciler *reconciler, const struct disk *disk,
                           Tccp__LastingDisk *item)
{
    const struct disk_in_guest guest = guest_control_disk(reconciler->guests, disk);
    const struct copy_progress copy = snapshot_jobs_progress(reconciler->snapshots, disk);

    item->guest_size = guest.size;
    item->problem = protobuf_string(guest.problem);
    item->copied_size = copy.copied_size;
    item->copy_size = copy.size;
}

Tccp__LastingDisk *admin_disk_describe(struct disk_survey *survey, const struct disk *disk,
                                       struct disk_item *room)
{
    const struct registry *registry = registry_of(survey);
    const struct node *node = disk_is_local(disk) ? registry_node(registry, disk->node) : NULL;
    const bool names_places = survey->session->caller != CALLER_CUSTOMER;
    Tccp__LastingDisk *item = &room->message;

    admin_disk_name(disk, item);
    item->condition = condition_name(condition_of(survey, disk), disk);
    item->can_be_kept = disk_can_be_kept(registry, disk);
    item->shared = !disk_is_local(disk);
    if (names_places) {
        item->storage = protobuf_string(disk->storage);
        item->node = protobuf_string(node ? node->name.text : "");
    }
    item->state = disk_state_to_message(&disk->state, &room->state);
    if (disk->found.closed) {
        item->found = disk_state_to_message(&disk->found, &room->found);
        item->found_left_behind = disk->spare != 0;
    }
    if (disk->vm) {
        guest_describe(survey->session->admin->reconciler, disk, item);
    } else if (disk->destination != 0) {
        const struct copy_progress copy =
            transfer_jobs_progress(survey->session->admin->reconciler->context, disk);

        item->moving = true;
        item->copied_size = copy.copied_size;
        item->copy_size = copy.size;
    }
    if (disk->is_data) {
        data_disk_describe(registry, disk, item);
    } else {
        room->wait = disk_waits_for(registry, disk->vm, names_places);
        item->next = room->wait.text;
    }
    snapshots_describe(disk, room);
    return item;
}

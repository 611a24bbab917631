#include "tcd/core/disk/disk_snapshots.h"

#include "lib/perimeter/era.h"
#include "lib/protocol/disk/disk_export.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/in_place.h"
#include "tcd/core/disk/live_detach.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/disk/snapshot_restores.h"
#include "tcd/core/disk/thin_backups.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/health/health.h"
#include "tcd/core/vm/vms.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

const char *snapshot_status_name(enum snapshot_status status)
{
    static const char *const names[SNAPSHOT_STATUS_COUNT] = {
        [SNAPSHOT_WANTED] = "wanted", [SNAPSHOT_READY] = "ready", [SNAPSHOT_FAILED] = "failed"};

    ASSERT(status < SNAPSHOT_STATUS_COUNT);
    return names[status];
}

static struct vm_snapshot *find_named(const struct disk *disk, const char *name)
{
    for (unsigned i = 0; i < disk->snapshots.count; i++) {
        if (strcmp(disk->snapshots.items[i].name.text, name) == 0) {
            return &disk->snapshots.items[i];
        }
    }
    return NULL;
}

/* It has the highest number. */
static struct vm_snapshot *find_wanted(const struct disk *disk)
{
    const struct vm_snapshots *all = &disk->snapshots;

    return all->count > 0 && all->items[all->count - 1].status == SNAPSHOT_WANTED
               ? &all->items[all->count - 1]
               : NULL;
}

const struct vm_snapshot *snapshot_by_name(const struct disk *disk, const char *name)
{
    return find_named(disk, name);
}

const struct vm_snapshot *snapshot_wanted(const struct disk *disk)
{
    return find_wanted(disk);
}

static struct vm_snapshot *find_numbered(const struct disk *disk, uint64_t number)
{
    for (unsigned i = 0; i < disk->snapshots.count; i++) {
        if (disk->snapshots.items[i].number == number) {
            return &disk->snapshots.items[i];
        }
    }
    return NULL;
}

const struct vm_snapshot *snapshot_to_restore(const struct disk *disk)
{
    return find_numbered(disk, disk->snapshots.restore);
}

/* A pending restore of another snapshot may yet be cancelled. */
const struct vm_snapshot *snapshot_holding_tpm(const struct disk *disk)
{
    const struct vm_snapshots *all = &disk->snapshots;
    const struct disk_state *files = all->restore != 0 ? &all->before_restore : &disk->state;

    return files->sequence == all->tpm_sequence ? find_numbered(disk, all->tpm_snapshot) : NULL;
}

uint64_t disk_footprint(const struct disk *disk)
{
    uint64_t size = disk->size + (disk->is_data ? 0 : disk->vm->suspension.size);

    for (unsigned i = 0; i < disk->snapshots.count; i++) {
        if (disk->snapshots.items[i].status != SNAPSHOT_FAILED &&
            !disk->snapshots.items[i].is_thin) {
            size += disk->snapshots.items[i].size;
        }
    }
    return size;
}

uint64_t disk_quota_size(const struct disk *disk)
{
    uint64_t size = disk_footprint(disk);

    for (unsigned i = 0; i < disk->snapshots.count; i++) {
        const struct vm_snapshot *snapshot = &disk->snapshots.items[i];

        if (snapshot->expires_s != 0 && snapshot->status != SNAPSHOT_FAILED) {
            size -= snapshot->size;
        }
    }
    return size;
}

/* --- numbers --- */

uint64_t snapshots_bound(const struct disk *disk)
{
    const struct vm_snapshot *wanted = find_wanted(disk);

    return wanted ? wanted->number : disk->snapshots.last_number + 1;
}

/* A number is left out, so that no answer to what a node was told before reaches the new bound. */
void snapshots_litter(struct disk *disk)
{
    struct vm_snapshots *all = &disk->snapshots;

    if (all->last_number != 0) {
        all->last_number++;
        all->untidy_below = all->last_number + 1;
    }
}

/* A node erases the files of an unlisted snapshot only if it is told that this has ended. */
static void number_end(const struct registry *registry, struct disk *disk, uint64_t number)
{
    struct vm_snapshots *all = &disk->snapshots;

    if (registry_level(registry) < LEVEL_ENDED_SNAPSHOTS) {
        return;
    }
    for (unsigned i = 0; i < all->deleted_count; i++) {
        if (all->deleted[i].number == number) {
            return;
        }
    }
    /* The list stays full, which says that it is incomplete. */
    if (all->deleted_count == DISK_SNAPSHOT_COUNT_MAX) {
        memmove(all->deleted, all->deleted + 1, --all->deleted_count * sizeof all->deleted[0]);
    }
    all->deleted[all->deleted_count++].number = number;
}

bool snapshots_list_all_ended(const struct registry *registry, const struct vm_snapshots *all)
{
    return registry_level(registry) >= LEVEL_ENDED_SNAPSHOTS &&
           all->deleted_count < DISK_SNAPSHOT_COUNT_MAX;
}

bool snapshots_are_untidy(const struct disk *disk)
{
    const struct vm_snapshots *all = &disk->snapshots;

    return all->tidy_below < all->untidy_below && all->tidy_below < snapshots_bound(disk);
}

static void attempt_begin(const struct registry *registry, struct disk *disk,
                          struct vm_snapshot *wanted, uint64_t taker)
{
    const bool is_first = wanted->number == 0;

    if (!is_first) {
        number_end(registry, disk, wanted->number);
    }
    disk->snapshots.last_number = state_dated_number_after(registry, disk->snapshots.last_number);
    wanted->number = disk->snapshots.last_number;
    wanted->taker = taker;
    wanted->state = disk->state;
    if (!is_first) {
        disk->snapshots.untidy_below = wanted->number;
    }
}

void snapshot_begin_anew(const struct registry *registry, struct disk *disk)
{
    struct vm_snapshot *wanted = find_wanted(disk);

    if (wanted) {
        attempt_begin(registry, disk, wanted, disk->vm->owner.node);
    }
}

void snapshots_begin_anew(const struct registry *registry, struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        snapshot_begin_anew(registry, vm->disks[i]);
    }
}

void snapshots_grant(struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        struct vm_snapshot *wanted = find_wanted(vm->disks[i]);

        if (wanted) {
            wanted->state = vm->disks[i]->state;
        }
    }
}

/* --- who has the files in hand --- */

static bool runs_on(const struct vm *vm, const struct node *node)
{
    return vm->state == VM_RUNNING && vm->granted_generation == vm->generation &&
           node->registration.id == vm->owner.registration;
}

bool snapshots_work_in_suspension(const struct registry *registry, const struct node *node)
{
    return registry_level(registry) >= LEVEL_EXAMINATION &&
           node_has(node, CAPABILITY_SUSPENDED_SNAPSHOTS);
}

/* Only QEMU is frozen: the disk engine can copy as it does for a guest that runs. */
static bool is_suspended_on(const struct registry *registry, const struct vm *vm,
                            const struct node *node)
{
    return vm->state == VM_PAUSED && health_holds(vm) &&
           node->registration.id == vm->owner.registration &&
           snapshots_work_in_suspension(registry, node);
}

/* Of a VM that has not ended only its node has: its store may be writing them. */
static bool may_handle(const struct registry *registry, const struct disk *disk,
                       const struct node *node)
{
    const struct vm *vm = disk->vm;

    return disk_is_in_reach(disk, node) &&
           (vm_has_ended(vm) ||
            ((runs_on(vm, node) || is_suspended_on(registry, vm, node)) && !disk->is_opening));
}

static const struct node *find_handler(const struct registry *registry, const struct disk *disk,
                                       uint64_t preferred)
{
    const struct node *node = node_find(registry, preferred);

    if (node && may_handle(registry, disk, node)) {
        return node;
    }
    return vm_has_ended(disk->vm)
               ? disk_find_node(registry, disk, disk->vm->owner.node, disk_is_in_reach)
               : NULL;
}

/* A copy that its node has lost sight of writes for as long as it holds its cards. */
static bool may_be_written_unseen(const struct registry *registry, const struct vm *vm)
{
    return vm_has_ended(vm) && registry_now(registry).steady_s < vm->guest.cards_held_until_s;
}

bool snapshots_can_be_taken(const struct registry *registry, const struct disk *disk)
{
    return find_handler(registry, disk, disk->vm->owner.node) != NULL;
}

const struct node *snapshot_taker(const struct registry *registry, const struct disk *disk)
{
    const struct vm_snapshot *wanted = find_wanted(disk);

    /* A disk that is about to be replaced is kept with its very last write. */
    if (in_place_is_under_way(disk->vm) && !vm_has_ended(disk->vm)) {
        return NULL;
    }
    return wanted && !may_be_written_unseen(registry, disk->vm)
               ? find_handler(registry, disk, wanted->taker)
               : NULL;
}

const struct node *snapshots_tidier(const struct registry *registry, const struct disk *disk)
{
    return snapshots_are_untidy(disk) ? find_handler(registry, disk, disk->vm->owner.node) : NULL;
}

const struct node *snapshots_holder(const struct registry *registry, const struct disk *disk,
                                    uint64_t preferred)
{
    return disk_find_node(registry, disk, disk_is_local(disk) ? disk->node : preferred,
                          disk_is_in_reach);
}

/* --- the list --- */

static void snapshot_note(struct registry *registry, const struct disk *disk,
                          const struct vm_snapshot *snapshot)
{
    disk_note_aside(registry, disk);
    audit_text(registry, "snapshot", snapshot->name.text);
    audit_number(registry, "number", snapshot->number);
}

static void list_remove(struct vm_snapshots *all, struct vm_snapshot *snapshot)
{
    const size_t after = (size_t)(&all->items[--all->count] - snapshot);

    memmove(snapshot, snapshot + 1, after * sizeof *snapshot);
    if (all->count == 0) {
        free(TAKE(all->items));
    }
}

static struct vm_snapshot *list_append(struct vm_snapshots *all, struct vm_snapshot snapshot)
{
    all->items = reallocarray(all->items, all->count + 1, sizeof snapshot);
    ASSERT(all->items);
    all->items[all->count] = snapshot;
    return &all->items[all->count++];
}

void snapshots_forget(struct disk *disk)
{
    free(disk->snapshots.items);
    disk->snapshots = (struct vm_snapshots){0};
}

/* --- taking --- */

enum refusal_code snapshot_refuse_meanwhile(struct registry *registry, const struct disk *disk)
{
    return state_refuse(registry, REFUSAL_WRONG_STATE,
                        "its snapshot %s is being taken: wait for it, or delete it",
                        find_wanted(disk)->name.text);
}

uint64_t snapshot_needed(const struct disk *disk)
{
    return disk->snapshots.restore ?: disk->snapshots.begun_restore;
}

static enum refusal_code refuse_half_restored(struct registry *registry)
{
    return state_refuse(registry, REFUSAL_WRONG_STATE,
                        "an interrupted restore may have overwritten its disk: start the VM first, "
                        "and restore a snapshot if that fails");
}

static enum refusal_code check_request(struct registry *registry, const struct disk *disk,
                                       const struct vm_snapshot *namesake)
{
    if (namesake && namesake->status != SNAPSHOT_FAILED) {
        return state_refuse(registry, REFUSAL_ALREADY_EXISTS, "it has a snapshot named %s",
                            namesake->name.text);
    }
    if (find_wanted(disk)) {
        return snapshot_refuse_meanwhile(registry, disk);
    }
    if (disk_is_being_attached(disk)) {
        return second_disk_refuse_meanwhile(registry, disk);
    }
    if (disk_is_being_detached(disk)) {
        return live_detach_check_none(registry, disk->vm);
    }
    if (disk->snapshots.restore != 0) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its disk is to become the snapshot %s at its next start",
                            snapshot_to_restore(disk)->name.text);
    }
    if (disk->snapshots.begun_restore != 0) {
        return refuse_half_restored(registry);
    }
    /* The new snapshot would hold the backup's vTPM. */
    if (snapshot_holding_tpm(disk) && disk->vm->state != VM_RUNNING) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its vTPM is still in the snapshot %s: start the VM first, or restore "
                            "that snapshot",
                            snapshot_holding_tpm(disk)->name.text);
    }
    /* The disk may yet be the files of another node, which would lack the snapshot. */
    if (disk_is_local(disk) && (disk->spare != 0 || disk->vm->peer_complete)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "it has not run since its last migration");
    }
    if (!namesake && disk->snapshots.count == DISK_SNAPSHOT_COUNT_MAX) {
        return state_refuse(registry, REFUSAL_LIMIT, "a VM has %d snapshots at most: delete one",
                            DISK_SNAPSHOT_COUNT_MAX);
    }
    return REFUSAL_NONE;
}

static bool is_for_export(const char *name)
{
    return view_begins_with(view_string(name), EXPORT_SNAPSHOT_PREFIX);
}

/* A full quota must not prevent a backup. Each disk gets only one such snapshot, which still counts
 * as used, so exports add at most the quota again. */
static bool may_exceed_quota(const struct registry *registry, const struct disk *disk,
                             const char *name)
{
    for (unsigned i = 0; i < disk->snapshots.count; i++) {
        if (is_for_export(disk->snapshots.items[i].name.text)) {
            return false;
        }
    }
    return registry_level(registry) >= LEVEL_EXPORT_QUOTA && is_for_export(name);
}

enum snapshot_purpose { FOR_OWNER, FOR_BACKUP, FOR_THIN_BACKUP, FOR_RESTORE };

/* Of disks of one VM, which are all different. */
static enum refusal_code check_requests(struct registry *registry, struct disk *const *disks,
                                        unsigned count, const char *name,
                                        enum snapshot_purpose purpose)
{
    const bool is_for_backup = purpose == FOR_BACKUP || purpose == FOR_THIN_BACKUP;
    uint64_t snapshot_count = registry->disk_snapshot_count, size = 0;
    bool is_exempt = true;

    for (unsigned i = 0; i < count; i++) {
        const struct vm_snapshot *namesake = find_named(disks[i], name);

        TRY_VERDICT(check_request(registry, disks[i], namesake));
        if (!namesake && !is_for_backup && vm_backups_reserve_snapshot(disks[i]) &&
            disks[i]->snapshots.count == DISK_SNAPSHOT_COUNT_MAX - 1) {
            return state_refuse(registry, REFUSAL_LIMIT,
                                "a VM with backups has %d other snapshots at most: delete one",
                                DISK_SNAPSHOT_COUNT_MAX - 1);
        }
        if (!namesake && ++snapshot_count > CORE_DISK_SNAPSHOT_COUNT_MAX) {
            return state_refuse(registry, REFUSAL_LIMIT,
                                "the coordinator keeps %d snapshots in all",
                                CORE_DISK_SNAPSHOT_COUNT_MAX);
        }
        size += disks[i]->size;
        is_exempt &= purpose != FOR_OWNER || may_exceed_quota(registry, disks[i], name);
    }
    if (purpose == FOR_THIN_BACKUP) {
        return REFUSAL_NONE;
    }
    return is_exempt ? disk_check_node_space(registry, disks[0]->vm, size)
                     : disk_check_space(registry, disks[0]->vm, size);
}

static struct vm_snapshot *request(struct registry *registry, struct disk *disk,
                                   const struct core_name *name, bool is_thin)
{
    struct vm_snapshot *snapshot = find_named(disk, name->text);

    disk_uncount(registry, disk);
    if (snapshot) {
        list_remove(&disk->snapshots, snapshot);
    }
    snapshot =
        list_append(&disk->snapshots, (struct vm_snapshot){.name = *name,
                                                           .status = SNAPSHOT_WANTED,
                                                           .size = disk->size,
                                                           .time_s = registry_now(registry).date_s,
                                                           .is_thin = is_thin});
    disk_count(registry, disk);
    attempt_begin(registry, disk, snapshot, disk->vm->owner.node);
    return snapshot;
}

enum refusal_code snapshot_request(struct registry *registry, const struct command *command)
{
    struct disk *disk = disk_of_command(registry, command);

    TRY_VERDICT(disk_check_owners_word(registry, command));
    TRY_VERDICT(check_requests(registry, &disk, 1, command->vm.snapshot.text, FOR_OWNER));
    snapshot_note(registry, disk, request(registry, disk, &command->vm.snapshot, false));
    return REFUSAL_NONE;
}

/* The first disk, and behind it the second ones that the command names. */
static enum refusal_code find_joint(struct registry *registry, const struct command *command,
                                    struct disk *ret_disks[DISK_SLOT_COUNT])
{
    struct vm *vm = vm_of_command(registry, command);
    unsigned count = 1;

    TRY_VERDICT(disks_check_owner(registry, vm, command));
    ret_disks[0] = &vm->disk;
    for (unsigned i = 1; i < vm->disk_count; i++) {
        bool is_named = false;

        for (unsigned k = 0; k < command->vm.disk_count; k++) {
            is_named |= digest_equal(&command->vm.disk_ids[k], &vm->disks[i]->id);
        }
        if (is_named) {
            ret_disks[count++] = vm->disks[i];
            TRY_VERDICT(disk_check_owner(registry, vm->disks[i], command));
        }
    }
    if (count != 1 + command->vm.disk_count) {
        return state_refuse(registry, REFUSAL_NOT_FOUND, "not all those disks are attached to it");
    }
    if (!vm_has_ended(vm) &&
        !node_has(node_find(registry, vm->owner.node), CAPABILITY_DATA_DISK_EXPORTS)) {
        return state_refuse(registry, REFUSAL_NO_PLACEMENT,
                            "its node is of a release that takes no snapshots of one instant: stop "
                            "the VM first");
    }
    return REFUSAL_NONE;
}

enum refusal_code snapshots_request(struct registry *registry, const struct command *command)
{
    const unsigned count = 1 + command->vm.disk_count;
    struct disk *disks[DISK_SLOT_COUNT] = {0};

    TRY_VERDICT(find_joint(registry, command, disks));
    TRY_VERDICT(check_requests(registry, disks, count, command->vm.snapshot.text, FOR_OWNER));
    for (unsigned i = 0; i < count; i++) {
        snapshot_note(registry, disks[i],
                      request(registry, disks[i], &command->vm.snapshot, false));
    }
    return REFUSAL_NONE;
}

enum refusal_code snapshots_request_for_backup(struct registry *registry, struct vm *vm,
                                               const struct core_name *name, bool is_thin)
{
    TRY_VERDICT(check_requests(registry, vm->disks, vm->disk_count, name->text,
                               is_thin ? FOR_THIN_BACKUP : FOR_BACKUP));
    for (unsigned i = 0; i < vm->disk_count; i++) {
        (void)request(registry, vm->disks[i], name, is_thin);
    }
    return REFUSAL_NONE;
}

enum refusal_code snapshots_keep_until(struct registry *registry, struct disk *const *disks,
                                       unsigned count, const struct core_name *name,
                                       uint64_t expires_s)
{
    struct disk *lacking[DISK_SLOT_COUNT];
    unsigned lacking_count = 0;

    for (unsigned i = 0; i < count; i++) {
        if (!snapshot_to_restore(disks[i])) {
            lacking[lacking_count++] = disks[i];
        }
    }
    if (lacking_count > 0) {
        TRY_VERDICT(check_requests(registry, lacking, lacking_count, name->text, FOR_RESTORE));
    }
    for (unsigned i = 0; i < count; i++) {
        struct vm_snapshot *pending = find_numbered(disks[i], disks[i]->snapshots.restore);

        if (!pending) {
            struct vm_snapshot *snapshot = request(registry, disks[i], name, false);

            disk_uncount(registry, disks[i]);
            snapshot->expires_s = expires_s;
            disk_count(registry, disks[i]);
        } else if (pending->expires_s != 0) {
            pending->expires_s = expires_s;
        }
    }
    return REFUSAL_NONE;
}

static bool wants_as_first(const struct disk *disk)
{
    const struct vm_snapshot *own = find_wanted(disk), *first = find_wanted(&disk->vm->disk);

    return own && first && strcmp(own->name.text, first->name.text) == 0;
}

unsigned snapshot_joint_count(const struct disk *disk)
{
    unsigned count = 0;

    for (unsigned i = 0; i < disk->vm->disk_count; i++) {
        count += wants_as_first(disk->vm->disks[i]);
    }
    return wants_as_first(disk) && count > 1 ? count : 0;
}

/* The command is about the present attempt, and rests on the node that can take the snapshot. */
static enum refusal_code check_attempt(struct registry *registry, const struct disk *disk,
                                       const struct command *command)
{
    const struct vm_snapshot *wanted = disk ? find_wanted(disk) : NULL;
    const struct node *node = node_find_registration(registry, command->rests.registration);

    if (!wanted || wanted->number != command->vm.snapshot_number) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "snapshot %" PRIu64 " is not wanted",
                            command->vm.snapshot_number);
    }
    ASSERT(node);
    if (node != snapshot_taker(registry, disk) ||
        (node->id == wanted->taker) == (command->kind == COMMAND_SNAPSHOT_ASSIGNED)) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "that is not for node %s now",
                            node->name.text);
    }
    return REFUSAL_NONE;
}

enum refusal_code snapshot_assign(struct registry *registry, const struct command *command)
{
    struct disk *disk = disk_of_command(registry, command);
    struct vm_snapshot *wanted;

    TRY_VERDICT(check_attempt(registry, disk, command));
    wanted = find_wanted(disk);
    ASSERT(wanted);
    attempt_begin(registry, disk, wanted,
                  node_find_registration(registry, command->rests.registration)->id);
    snapshot_note(registry, disk, wanted);
    return REFUSAL_NONE;
}

bool snapshot_may_be_cut_at(const struct registry *registry, const struct disk *disk,
                            const struct disk_state *cut)
{
    const struct vm_snapshot *wanted = find_wanted(disk);

    return wanted && cut->writer >= disk->state.writer &&
           disk_state_ends(registry, disk, cut, &wanted->state);
}

enum refusal_code snapshot_taken(struct registry *registry, const struct command *command)
{
    struct disk *disk = disk_of_command(registry, command);
    struct vm_snapshot *snapshot;

    TRY_VERDICT(check_attempt(registry, disk, command));
    snapshot = find_wanted(disk);
    if (!vm_has_ended(disk->vm) && !snapshot_may_be_cut_at(registry, disk, &command->vm.disk)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its writer has not closed the copy at write %" PRIu64 " or later",
                            snapshot->state.sequence);
    }
    snapshot->state = vm_has_ended(disk->vm) ? disk->state : command->vm.disk;
    snapshot->status = SNAPSHOT_READY;
    vm_backups_note_snapshot(disk, snapshot);
    snapshot->taker = 0;
    snapshot->time_s = registry_now(registry).date_s;
    snapshot_note(registry, disk, snapshot);
    disk_audit_state(registry, &snapshot->state);
    if (snapshot->expires_s != 0) {
        in_place_advance(registry, disk->vm);
    }
    return REFUSAL_NONE;
}

void snapshot_give_up_in_doubt(struct registry *registry, struct disk *disk, const char *detail)
{
    struct vm_snapshot *snapshot = find_wanted(disk);

    if (!snapshot) {
        return;
    }
    disk_uncount(registry, disk);
    snapshot->status = SNAPSHOT_FAILED;
    disk_count(registry, disk);
    snapshot->state = (struct disk_state){0};
    snapshot->taker = 0;
    snapshot->time_s = registry_now(registry).date_s;
    state_text(snapshot->detail, sizeof snapshot->detail, detail);
    snapshots_litter(disk);
}

void snapshot_give_up(struct registry *registry, struct disk *disk, const char *detail)
{
    const struct vm_snapshot *wanted = find_wanted(disk);

    if (wanted) {
        number_end(registry, disk, wanted->number);
    }
    snapshot_give_up_in_doubt(registry, disk, detail);
}

enum refusal_code snapshot_failed(struct registry *registry, const struct command *command)
{
    struct disk *disk = disk_of_command(registry, command);
    const struct vm_snapshot *snapshot;

    TRY_VERDICT(check_attempt(registry, disk, command));
    snapshot = find_wanted(disk);
    ASSERT(snapshot);
    snapshot_give_up(registry, disk, command->vm.detail);
    snapshot_note(registry, disk, snapshot);
    audit_text(registry, "detail", snapshot->detail);
    return REFUSAL_NONE;
}

/* --- deleting --- */

enum refusal_code disk_group_check(struct registry *registry, const struct command *command,
                                   enum refusal_code (*check)(struct registry *, struct disk *),
                                   struct disk_group *ret_group)
{
    const struct vm *vm = vm_of_command(registry, command);

    *ret_group = (struct disk_group){1, {disk_of_command(registry, command)}};
    TRY_VERDICT(disk_check_owners_word(registry, command));
    for (unsigned i = 1; i < vm->disk_count; i++) {
        bool is_named = false;

        for (unsigned k = 0; k < command->vm.more_count; k++) {
            is_named |= digest_equal(&command->vm.more_disk_ids[k], &vm->disks[i]->id);
        }
        if (is_named && vm->disks[i] != ret_group->disks[0]) {
            TRY_VERDICT(disk_check_owner(registry, vm->disks[i], command));
            ret_group->disks[ret_group->count++] = vm->disks[i];
        }
    }
    if (ret_group->count != 1 + command->vm.more_count) {
        return state_refuse(registry, REFUSAL_NOT_FOUND, "not all those disks are attached to it");
    }
    for (unsigned i = 0; i < ret_group->count; i++) {
        TRY_VERDICT(check(registry, ret_group->disks[i]));
    }
    return REFUSAL_NONE;
}

enum refusal_code snapshot_refuse_unnamed(struct registry *registry)
{
    return state_refuse(registry, REFUSAL_NOT_FOUND, "it has no snapshot named %s",
                        registry->command->vm.snapshot.text);
}

void snapshot_remove(struct registry *registry, struct disk *disk,
                     const struct vm_snapshot *snapshot)
{
    number_end(registry, disk, snapshot->number);
    /* That level has recorded less, and its log must keep its effect. */
    if (registry_level(registry) == LEVEL_DISPOSAL &&
        era_of(snapshot->number) < registry->perimeter.era &&
        disk->snapshots.deleted_count < DISK_SNAPSHOT_COUNT_MAX) {
        disk->snapshots.deleted[disk->snapshots.deleted_count++].number = snapshot->number;
    }
    disk_uncount(registry, disk);
    list_remove(&disk->snapshots, find_numbered(disk, snapshot->number));
    disk_count(registry, disk);
    snapshots_litter(disk);
}

static enum refusal_code check_deletion(struct registry *registry, struct disk *disk)
{
    const struct vm_snapshot *snapshot = find_named(disk, registry->command->vm.snapshot.text);

    if (!snapshot) {
        return snapshot_refuse_unnamed(registry);
    }
    if (snapshot->number == disk->snapshots.restore) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "its disk is to become this snapshot at its next start");
    }
    if (snapshot == snapshot_holding_tpm(disk)) {
        return state_refuse(
            registry, REFUSAL_WRONG_STATE,
            "this snapshot holds its vTPM until it has run from the restored backup");
    }
    return snapshot->number == snapshot_needed(disk) ? refuse_half_restored(registry)
                                                     : REFUSAL_NONE;
}

enum refusal_code snapshot_delete(struct registry *registry, const struct command *command)
{
    struct disk_group group;

    TRY_VERDICT(disk_group_check(registry, command, check_deletion, &group));
    for (unsigned i = 0; i < group.count; i++) {
        struct vm_snapshot *snapshot = find_named(group.disks[i], command->vm.snapshot.text);
        struct vm_snapshot deleted;

        ASSERT(snapshot);
        deleted = *snapshot;
        snapshot_remove(registry, group.disks[i], snapshot);
        snapshot_note(registry, group.disks[i], &deleted);
    }
    return REFUSAL_NONE;
}

enum refusal_code snapshots_tidied(struct registry *registry, const struct command *command)
{
    struct disk *disk = disk_of_command(registry, command);
    const struct node *node = node_find_registration(registry, command->rests.registration);
    const uint64_t bound = command->vm.snapshot_number;

    if (!disk || !snapshots_are_untidy(disk) || bound <= disk->snapshots.tidy_below ||
        bound > snapshots_bound(disk)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "nothing was to be removed below %" PRIu64, bound);
    }
    if (!may_handle(registry, disk, node)) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "that is not for node %s now",
                            node->name.text);
    }
    disk->snapshots.tidy_below = bound;
    if (bound >= disk->snapshots.untidy_below && disk->leftover_count == 0) {
        disk->snapshots.deleted_count = 0;
    }
    disk_note_aside(registry, disk);
    audit_number(registry, "number", bound);
    return REFUSAL_NONE;
}

/* --- after a recovery --- */

bool snapshot_is_forgotten(const struct registry *registry, const struct disk *disk,
                           const struct label_snapshot *labelled)
{
    const struct vm_snapshots *all = &disk->snapshots;
    const struct vm_snapshot *namesake = find_named(disk, labelled->name.text);

    if (labelled->number < all->tidy_below) {
        return false;
    }
    for (unsigned i = 0; i < all->count; i++) {
        if (all->items[i].number == labelled->number) {
            /* The recovery has failed the snapshot that was being taken. */
            return &all->items[i] == namesake && namesake->status == SNAPSHOT_FAILED;
        }
    }
    /* A name is given again only after its snapshot was deleted, or has failed. */
    return namesake ? namesake->number < labelled->number
                    : all->count < DISK_SNAPSHOT_COUNT_MAX &&
                          registry->disk_snapshot_count < CORE_DISK_SNAPSHOT_COUNT_MAX;
}

void snapshot_recall(struct registry *registry, struct disk *disk,
                     const struct label_snapshot *labelled)
{
    const struct vm_snapshot recalled = {.name = labelled->name,
                                         .status = SNAPSHOT_READY,
                                         .number = labelled->number,
                                         .state = labelled->state,
                                         .size = labelled->size,
                                         .time_s = labelled->time_s};
    struct vm_snapshots *all = &disk->snapshots;
    struct vm_snapshot *place = find_named(disk, recalled.name.text);

    disk_uncount(registry, disk);
    if (place) {
        list_remove(all, place);
    }
    for (place = list_append(all, recalled);
         place > all->items && place[-1].number > recalled.number; place--) {
        place[0] = place[-1];
    }
    *place = recalled;
    disk_count(registry, disk);
    if (all->last_number < recalled.number) {
        all->last_number = recalled.number;
    }
}

/* --- records --- */

static bool item_is_consistent(const struct registry *registry, const struct disk *disk,
                               const struct vm_snapshot *snapshot)
{
    const bool is_wanted = snapshot->status == SNAPSHOT_WANTED;

    return snapshot == find_named(disk, snapshot->name.text) &&
           (snapshot == disk->snapshots.items || snapshot[-1].number < snapshot->number) &&
           snapshot->number <= disk->snapshots.last_number && disk_size_is_good(snapshot->size) &&
           snapshot->size <= disk->size && disk_state_is_possible(&snapshot->state) &&
           (snapshot->state.writer <= disk_generation(disk) ||
            era_of(snapshot->state.writer) < registry->perimeter.era) &&
           is_wanted == (snapshot == find_wanted(disk)) && is_wanted == (snapshot->taker != 0) &&
           snapshot->taker < registry->next_node &&
           (snapshot->status == SNAPSHOT_FAILED || snapshot->detail[0] == '\0');
}

bool snapshots_are_consistent(const struct registry *registry, const struct disk *disk)
{
    const struct vm_snapshots *all = &disk->snapshots;

    for (unsigned i = 0; i < all->count; i++) {
        if (!item_is_consistent(registry, disk, &all->items[i])) {
            return false;
        }
    }
    return (!disk->vm || vm_disk_lasts(disk->vm)) && !disk_is_deleted(disk) &&
           all->last_number != 0 && era_of(all->last_number) <= registry->perimeter.era &&
           all->untidy_below <= all->last_number + 1 && all->tidy_below <= snapshots_bound(disk) &&
           registry->disk_snapshot_count + all->count <= CORE_DISK_SNAPSHOT_COUNT_MAX &&
           (!find_wanted(disk) ||
            (disk->vm && disk->vm->state != VM_MIGRATING && disk->spare == 0)) &&
           restore_is_consistent(disk);
}

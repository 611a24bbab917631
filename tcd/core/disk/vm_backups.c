#include "tcd/core/disk/vm_backups.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/audit.h"
#include "tcd/core/disk/backup_checks.h"
#include "tcd/core/disk/backup_places.h"
#include "tcd/core/disk/backup_retention.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/in_place.h"
#include "tcd/core/disk/thin_backups.h"
#include "tcd/core/vm/vms.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SNAPSHOT_PREFIX "tccp-backup-"

/* --- snapshots --- */

static struct core_name snapshot_name(uint64_t time_s)
{
    struct core_name name = {{0}};

    (void)snprintf(name.text, sizeof name.text, SNAPSHOT_PREFIX "%" PRIu64, time_s);
    return name;
}

static const struct vm_snapshot *attempt_snapshot(const struct disk *disk)
{
    const uint64_t time_s = disk->vm ? disk->vm->backups.attempt.time_s : 0;

    return time_s != 0 ? snapshot_by_name(disk, snapshot_name(time_s).text) : NULL;
}

bool vm_backups_own(const struct disk *disk, const struct vm_snapshot *snapshot)
{
    return snapshot && snapshot == attempt_snapshot(disk);
}

bool vm_backups_reserve_snapshot(const struct disk *disk)
{
    return vm_backups_are_planned(disk->vm) && !attempt_snapshot(disk);
}

/* It goes by the name, because a recovery can bring back the snapshot of a forgotten attempt. */
static void snapshots_drop(struct registry *registry, struct disk *disk)
{
    for (unsigned i = disk->snapshots.count; i-- > 0;) {
        struct vm_snapshot *snapshot = &disk->snapshots.items[i];

        if (view_begins_with(view_string(snapshot->name.text), SNAPSHOT_PREFIX) &&
            strcmp(snapshot->name.text,
                   snapshot_name(strtoull(snapshot->name.text + strlen(SNAPSHOT_PREFIX), NULL, 10))
                       .text) == 0 &&
            snapshot->number != snapshot_needed(disk)) {
            snapshot_remove(registry, disk, snapshot);
        }
    }
}

static void all_snapshots_drop(struct registry *registry, struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        snapshots_drop(registry, vm->disks[i]);
    }
}

struct backup_base *vm_backups_base(const struct vm *vm, const struct disk *disk)
{
    for (unsigned i = 0; i < vm->backups.base_count; i++) {
        if (digest_equal(&vm->backups.bases[i].disk, &disk->id)) {
            return &vm->backups.bases[i];
        }
    }
    return NULL;
}

struct attempt_disks vm_backups_disks(const struct vm *vm)
{
    struct attempt_disks sources = {.are_ready = true};

    for (unsigned i = 0; i < vm->disk_count; i++) {
        const struct vm_snapshot *snapshot = attempt_snapshot(vm->disks[i]);
        const struct backup_base *base = vm_backups_base(vm, vm->disks[i]);

        if (!snapshot) {
            continue;
        }
        sources.at[sources.count++] =
            (struct attempt_disk){vm->disks[i], snapshot, base ? base->since : 0};
        sources.are_ready &= snapshot->status == SNAPSHOT_READY;
        if (snapshot->status == SNAPSHOT_FAILED) {
            sources.failure = *snapshot->detail ? snapshot->detail : "its snapshot has failed";
        }
    }
    if (vm->backups.attempt.is_interrupted) {
        sources.failure = "it was interrupted, and starts again";
    } else if (sources.count != vm->backups.attempt.disk_count) {
        sources.failure = "its snapshot was deleted";
    }
    return sources;
}

/* --- the lists --- */

static void bases_clear(struct vm_backups *backups)
{
    free(TAKE(backups->bases));
    backups->base_count = 0;
}

void vm_backups_forget(struct vm *vm)
{
    struct vm_backups *backups = &vm->backups;

    backup_places_free(backups);
    free(backups->kept);
    free(backups->expired);
    free(backups->bases);
    *backups = (struct vm_backups){.last_s = backups->last_s};
}

void vm_backups_drop(struct registry *registry, struct vm *vm)
{
    if (vm_backups_are_planned(vm)) {
        all_snapshots_drop(registry, vm);
        vm_backups_forget(vm);
    }
}

/* --- attempts --- */

static void failure_record(struct registry *registry, struct vm_backups *backups, uint64_t answers,
                           const char *detail)
{
    backups->answered = answers;
    backups->failure_count++;
    backups->failed_at_s = registry_now(registry).steady_s;
    state_text(backups->failure, sizeof backups->failure, detail);
}

enum refusal_code vm_backups_begin(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_backups *backups = &vm->backups;
    const struct moment now = registry_now(registry);
    const uint64_t time_s = max_u64(now.date_s, backups->last_s + 1);
    const struct core_name name = snapshot_name(time_s);

    if (!vm_backups_are_planned(vm) || backups->attempt.time_s != 0 ||
        vm_backups_due_s(vm, now) > now.date_s || vm_backups_obstacle(registry, vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "no backup can begin now");
    }
    TRY_VERDICT(backup_places_begin(registry, vm, command));
    all_snapshots_drop(registry, vm);
    vm_backups_note_begin(registry, backups);
    backups->last_s = time_s;
    /* A refusal would be seen by nobody, and the leader would repeat the command at once. */
    if (snapshots_request_for_backup(registry, vm, &name, thin_backups_choose(registry, vm)) !=
        REFUSAL_NONE) {
        failure_record(registry, backups, backups->requested, registry->refusal_detail);
        registry->refusal_detail[0] = '\0';
        vm_note_aside(registry, vm);
        audit_text(registry, "detail", backups->failure);
        return REFUSAL_NONE;
    }
    if (TAKE(backups->wants_full) || backup_retention_ends_chain(backups, now) ||
        !backup_checks_fit_chain(
            backups, node_has(vm_backups_node(registry, vm), CAPABILITY_BACKUP_CHECKS))) {
        bases_clear(backups);
    }
    backups->attempt = (struct backup_attempt){
        .time_s = time_s, .answers = backups->requested, .disk_count = vm->disk_count};
    if (registry->level >= LEVEL_STEADY_CLOCK) {
        backups->attempt.began = now;
    }
    vm_note_aside(registry, vm);
    audit_number(registry, "backup", time_s);
    return REFUSAL_NONE;
}

static enum refusal_code attempt_check(struct registry *registry, const struct vm *vm,
                                       const struct command *command)
{
    return command->backup.time_s == vm->backups.attempt.time_s
               ? REFUSAL_NONE
               : state_refuse(registry, REFUSAL_WRONG_STATE, "that backup is not under way");
}

static void attempt_end(struct registry *registry, struct vm *vm)
{
    const uint64_t time_s = vm->backups.attempt.time_s;

    all_snapshots_drop(registry, vm);
    vm->backups.attempt = (struct backup_attempt){0};
    vm_note_aside(registry, vm);
    audit_number(registry, "backup", time_s);
}

enum refusal_code vm_backups_made(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_backups *backups = &vm->backups;
    const struct attempt_disks sources = vm_backups_disks(vm);
    bool fits = sources.are_ready && !sources.failure &&
                command->backup.base_count == sources.count &&
                backups->kept_count < CORE_BACKUP_COUNT_MAX;

    TRY_VERDICT(attempt_check(registry, vm, command));
    for (unsigned i = 0; fits && i < sources.count; i++) {
        fits = digest_equal(&command->backup.bases[i].disk, &sources.at[i].disk->id) &&
               command->backup.bases[i].sequence == sources.at[i].snapshot->state.sequence;
    }
    if (!fits) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "those are not the backup's snapshots");
    }
    backup_retention_add(registry, backups,
                         (struct kept_backup){.time_s = command->backup.time_s,
                                              .stored_size = command->backup.stored_size,
                                              .place = backups->place,
                                              .is_authenticated = command->backup.is_authenticated,
                                              .is_full = backups->base_count == 0});
    bases_clear(backups);
    backups->bases = state_alloc(sources.count, sizeof *backups->bases);
    backups->base_count = sources.count;
    memcpy(backups->bases, command->backup.bases, sources.count * sizeof *backups->bases);
    backups->answered = backups->attempt.answers;
    backups->failure_count = 0;
    backups->failed_at_s = 0;
    state_text(backups->failure, sizeof backups->failure, "");
    backups->removal_has_failed = false;
    attempt_end(registry, vm);
    audit_number(registry, "stored-size", command->backup.stored_size);
    return REFUSAL_NONE;
}

enum refusal_code vm_backups_failed(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_backups *backups = &vm->backups;

    TRY_VERDICT(attempt_check(registry, vm, command));
    /* Only an increment can lack its base, so this cannot repeat. */
    if (command->backup.is_full && backups->base_count > 0) {
        backup_checks_note_damage(backups, command->backup.damaged_s);
        vm_backups_end_chain(vm);
    }
    if (!backups->attempt.is_interrupted) {
        failure_record(registry, backups, backups->attempt.answers, command->backup.detail);
    }
    if (backups->attempt.cut_generation != 0) {
        backup_places_expire(backups, &(struct kept_backup){.time_s = backups->attempt.time_s,
                                                            .place = backups->place});
    }
    attempt_end(registry, vm);
    audit_text(registry, "detail", command->backup.detail);
    return REFUSAL_NONE;
}

/* --- parts of other commands --- */

/* Snapshots of one generation are cut together, or while nothing writes. */
void vm_backups_note_snapshot(const struct disk *disk, const struct vm_snapshot *taken)
{
    struct backup_attempt *attempt = &disk->vm->backups.attempt;

    if (vm_backups_own(disk, taken) && !attempt->is_interrupted) {
        attempt->cut_generation = attempt->cut_generation ?: disk->vm->generation;
        attempt->is_interrupted |= attempt->cut_generation != disk->vm->generation;
    }
}

void vm_backups_end_chain(struct vm *vm)
{
    bases_clear(&vm->backups);
    vm->backups.attempt.is_interrupted = vm->backups.attempt.time_s != 0;
}

/* In the lost history the attempt may have succeeded, and later backups may continue it. Without a
 * cut, its failure does not remove its files. */
void vm_backups_doubt(const struct registry *registry, struct vm *vm)
{
    in_place_close(vm, "the coordinator was recovered, or may have been rolled back");
    vm_backups_end_chain(vm);
    vm->backups.attempt.cut_generation = 0;
    /* An administrator may have come and left in that history. */
    vm->backups.needs_salt = registry->level >= LEVEL_BACKUP_PLACES && vm_backups_are_planned(vm);
}

void vm_backups_give_way(struct registry *registry, struct vm *vm)
{
    if (vm->backups.attempt.time_s != 0 && !vm_backups_disks(vm).are_ready) {
        all_snapshots_drop(registry, vm);
        vm->backups.attempt.is_interrupted = true;
    }
}

/* Its base goes too, because the disk may be restored elsewhere before it returns. */
void vm_backups_lose_disk(struct registry *registry, struct disk *disk)
{
    struct vm_backups *backups = &disk->vm->backups;
    struct backup_base *base = vm_backups_base(disk->vm, disk);

    if (attempt_snapshot(disk)) {
        snapshots_drop(registry, disk);
        backups->attempt.is_interrupted = true;
    }
    if (base) {
        *base = backups->bases[--backups->base_count];
    }
}

bool vm_backups_are_consistent(const struct vm *vm)
{
    const struct vm_backups *backups = &vm->backups;
    const struct backup_attempt *attempt = &backups->attempt;

    for (unsigned i = 0; i < backups->kept_count; i++) {
        if (backups->kept[i].time_s > backups->last_s ||
            (i == 0 ? !backups->kept[i].is_full
                    : backups->kept[i].time_s <= backups->kept[i - 1].time_s)) {
            return false;
        }
    }
    if (!backup_places_are_consistent(vm)) {
        return false;
    }
    if (!vm_backups_are_planned(vm)) {
        return backups->plan.interval_s == 0 && backups->kept_count == 0 &&
               backups->expired_count == 0 && backups->base_count == 0 && attempt->time_s == 0 &&
               backups->requested == 0;
    }
    return vm_disk_lasts(vm) && vm->state != VM_DELETED && backup_plan_is_valid(&backups->plan) &&
           (backups->base_count == 0 || backups->kept_count > 0) &&
           backups->answered <= backups->requested && attempt->answers <= backups->requested &&
           (attempt->time_s == 0 ||
            (attempt->time_s == backups->last_s && attempt->disk_count > 0));
}

#include "tcd/core/disk/backup_places.h"

#include "tcd/core/audit.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/vm/vms.h"

#include <stdlib.h>
#include <string.h>

const char *backup_places_obstacle(const struct vm *vm)
{
    /* A former administrator still has the disks' keys, and must not receive what is written now.
     */
    if (!vm_is_owned_by(vm, &vm->backups.chosen_by)) {
        return vm->backups.destination.size > 0
                   ? "a former administrator may know the bucket's login: revoke it, and give a "
                     "new one with --to"
                   : "the key that chose the destination no longer administers the VM: choose it "
                     "again with --to";
    }
    return NULL;
}

enum refusal_code backup_places_check(struct registry *registry, const struct vm *vm,
                                      const struct command *command)
{
    const struct backup_plan *plan = &command->backup.plan;

    if (command->backup.keeps_destination) {
        return vm_backups_are_planned(vm)
                   ? REFUSAL_NONE
                   : state_refuse(registry, REFUSAL_WRONG_STATE, "its backups have no destination");
    }
    /* The place selects the login that nodes get for the image store. */
    if (command->backup.destination.size == 0 && !digest_equal(&plan->place, &command->actor)) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED,
                            "that directory of the image store is not the caller's");
    }
    return REFUSAL_NONE;
}

/* The list of backups stays if only the login changes. */
void backup_places_set(struct registry *registry, struct vm *vm, const struct command *command)
{
    const struct view destination = command->backup.destination;
    struct vm_backups *backups = &vm->backups;

    if (!digest_equal(&command->backup.plan.place, &backups->plan.place) ||
        (destination.size == 0) != (backups->destination.size == 0)) {
        vm_backups_drop(registry, vm);
        memcpy(backups->name, vm->name.text, sizeof backups->name);
    }
    backups->plan.place = command->backup.plan.place;
    backups->chosen_by = command->actor;
    bytes_free(&backups->destination);
    backups->destination = destination.size > 0 ? state_copy(destination) : (struct bytes){0};
}

/* Every administrator can open the sealed destination, and so may have kept its login. */
void vm_backups_note_owners(struct vm *vm, const struct owner_table *before)
{
    for (unsigned i = 0; i < before->count && vm->backups.destination.size > 0; i++) {
        if (before->owners[i].role == OWNER_ADMIN &&
            !vm_is_owned_by(vm, &before->owners[i].key_id)) {
            vm->backups.chosen_by = (struct digest){{0}};
        }
    }
}

/* The list is bounded even if the bucket refuses all removals. The oldest then stays there. */
void backup_places_expire(struct vm_backups *backups, const struct kept_backup *backup)
{
    if (backups->expired_count == CORE_BACKUP_COUNT_MAX) {
        memmove(backups->expired, backups->expired + 1,
                --backups->expired_count * sizeof *backups->expired);
    }
    backups->expired =
        reallocarray(backups->expired, backups->expired_count + 1, sizeof *backups->expired);
    ASSERT(backups->expired);
    backups->expired[backups->expired_count++].time_s = backup->time_s;
}

/* A bucket that locks files for a time refuses the newest backups, which would keep the older ones
 * from ever being tried. Returns false if the oldest is the one that was refused. */
static bool oldest_try_next(struct vm_backups *backups)
{
    struct expired_backup *last = &backups->expired[backups->expired_count - 1], *oldest = last;
    struct expired_backup moved;

    for (struct expired_backup *at = backups->expired; at < last; at++) {
        oldest = at->time_s < oldest->time_s ? at : oldest;
    }
    moved = *oldest;
    memmove(oldest, oldest + 1, (size_t)(last - oldest) * sizeof *oldest);
    *last = moved;
    return oldest != last;
}

enum refusal_code vm_backups_removed(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_backups *backups = &vm->backups;
    const bool is_refused = command->backup.detail[0] != '\0';

    if (backups->expired_count == 0 ||
        backups->expired[backups->expired_count - 1].time_s != command->backup.time_s) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "that backup is not the next to go");
    }
    backups->removal_has_failed =
        is_refused && !(registry->level >= LEVEL_BACKUP_PLACES && oldest_try_next(backups));
    if (!is_refused && --backups->expired_count == 0) {
        free(TAKE(backups->expired));
    }
    vm_note_aside(registry, vm);
    audit_number(registry, "backup", command->backup.time_s);
    if (is_refused) {
        audit_text(registry, "detail", command->backup.detail);
    }
    return REFUSAL_NONE;
}

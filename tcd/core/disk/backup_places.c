#include "tcd/core/disk/backup_places.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/audit.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/vm/vms.h"

#include <stdlib.h>
#include <string.h>

/* --- the list of places --- */

static struct backup_place *earlier_find(const struct vm_backups *backups, uint32_t number)
{
    for (unsigned i = 0; i < backups->earlier_count; i++) {
        if (backups->earlier[i].number == number) {
            return &backups->earlier[i];
        }
    }
    return NULL;
}

struct backup_place backup_place_get(const struct vm *vm, uint32_t number)
{
    const struct vm_backups *backups = &vm->backups;
    const struct backup_place *earlier = earlier_find(backups, number);
    struct backup_place present = {.number = backups->place,
                                   .id = backups->plan.place,
                                   .destination = backups->destination,
                                   .salt = backups->salt,
                                   .vm = vm->id,
                                   .is_login_exposed = digest_is_zero(&backups->chosen_by),
                                   .removal_has_failed = backups->removal_has_failed};

    memcpy(present.name, backups->name, sizeof present.name);
    return earlier ? *earlier : present;
}

static bool holds_kept(const struct vm_backups *backups, uint32_t number)
{
    for (unsigned i = 0; i < backups->kept_count; i++) {
        if (backups->kept[i].place == number) {
            return true;
        }
    }
    return false;
}

static bool is_in_use(const struct vm_backups *backups, uint32_t number)
{
    for (unsigned i = 0; i < backups->expired_count; i++) {
        if (backups->expired[i].place == number) {
            return true;
        }
    }
    return holds_kept(backups, number);
}

/* Their files stay at the destination. */
static void entries_forget(struct vm_backups *backups, uint32_t number)
{
    unsigned kept_count = 0, expired_count = 0;

    for (unsigned i = 0; i < backups->kept_count; i++) {
        if (backups->kept[i].place != number) {
            backups->kept[kept_count++] = backups->kept[i];
        }
    }
    for (unsigned i = 0; i < backups->expired_count; i++) {
        if (backups->expired[i].place != number) {
            backups->expired[expired_count++] = backups->expired[i];
        }
    }
    backups->kept_count = kept_count;
    backups->expired_count = expired_count;
}

static void earlier_forget(struct vm_backups *backups, struct backup_place *place)
{
    entries_forget(backups, place->number);
    bytes_free(&place->destination);
    backups->earlier_count--;
    memmove(place, place + 1,
            (size_t)(backups->earlier + backups->earlier_count - place) * sizeof *place);
}

/* A full list loses a place that has only expired backups, or else the oldest. */
static void earlier_add(struct vm_backups *backups, struct backup_place place)
{
    if (backups->earlier_count == BACKUP_EARLIER_PLACE_COUNT_MAX) {
        struct backup_place *forgotten = backups->earlier;

        for (unsigned i = backups->earlier_count; i-- > 0;) {
            if (!holds_kept(backups, backups->earlier[i].number)) {
                forgotten = &backups->earlier[i];
            }
        }
        earlier_forget(backups, forgotten);
    }
    if (place.destination.size > 0) {
        place.destination = state_copy(bytes_view(&place.destination));
    }
    backups->earlier = reallocarray(backups->earlier, backups->earlier_count + 1, sizeof place);
    ASSERT(backups->earlier);
    backups->earlier[backups->earlier_count++] = place;
}

/* The present place becomes an earlier one, with whatever an attempt has uploaded there. */
static void place_leave(struct vm *vm)
{
    struct vm_backups *backups = &vm->backups;

    vm_backups_end_chain(vm);
    if (TAKE(backups->attempt.cut_generation) != 0) {
        backup_places_expire(backups, &(struct kept_backup){.time_s = backups->attempt.time_s,
                                                            .place = backups->place});
    }
    if (is_in_use(backups, backups->place)) {
        earlier_add(backups, backup_place_get(vm, backups->place));
        backups->place++;
    }
    backups->removal_has_failed = false;
}

/* Nobody can have left a VM that has never had an owner list. */
static bool may_have_former_admins(const struct vm *vm)
{
    return vm->disk.owners.table.size > 0;
}

static void place_move(struct vm *vm, struct digest id, const struct digest *salt)
{
    struct vm_backups *backups = &vm->backups;

    place_leave(vm);
    memcpy(backups->name, vm->name.text, sizeof backups->name);
    backups->plan.place = id;
    backups->salt = may_have_former_admins(vm) ? *salt : (struct digest){{0}};
    if (may_have_former_admins(vm)) {
        backups->needs_salt = digest_is_zero(salt);
    }
}

void backup_places_free(struct vm_backups *backups)
{
    for (unsigned i = 0; i < backups->earlier_count; i++) {
        bytes_free(&backups->earlier[i].destination);
    }
    free(backups->earlier);
    bytes_free(&backups->destination);
    bytes_free(&backups->predecessors);
}

bool backup_places_are_consistent(const struct vm *vm)
{
    const struct vm_backups *backups = &vm->backups;
    bool is_consistent = vm_backups_are_planned(vm) || backups->earlier_count == 0;

    for (unsigned i = 0; i < backups->earlier_count; i++) {
        is_consistent &= backups->earlier[i].number < backups->place &&
                         (i == 0 || backups->earlier[i - 1].number < backups->earlier[i].number);
    }
    for (unsigned i = 0; i < backups->kept_count + backups->expired_count; i++) {
        const uint32_t number = i < backups->kept_count
                                    ? backups->kept[i].place
                                    : backups->expired[i - backups->kept_count].place;

        is_consistent &= backup_place_get(vm, number).number == number;
    }
    return is_consistent;
}

/* --- the choice of a destination --- */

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

/* The earlier login may have been revoked, so all directories in a bucket get its new one. */
static void earlier_renew(struct vm_backups *backups)
{
    for (unsigned i = 0; i < backups->earlier_count; i++) {
        struct backup_place *place = &backups->earlier[i];

        if (digest_equal(&place->id, &backups->plan.place) && place->destination.size > 0 &&
            backups->destination.size > 0) {
            bytes_free(&place->destination);
            place->destination = state_copy(bytes_view(&backups->destination));
            place->is_login_exposed = false;
        }
    }
}

/* The chain continues if only the login changes, unless somebody may know its directory. An earlier
 * release may have let an administrator leave without a note of that. */
void backup_places_set(struct registry *registry, struct vm *vm, const struct command *command)
{
    const struct view destination = command->backup.destination;
    struct vm_backups *backups = &vm->backups;
    const bool differs = !digest_equal(&command->backup.plan.place, &backups->plan.place) ||
                         (destination.size == 0) != (backups->destination.size == 0);
    const bool may_be_known =
        may_have_former_admins(vm) && (backups->needs_salt || digest_is_zero(&backups->salt));

    if (registry->level < LEVEL_BACKUP_PLACES) {
        if (differs) {
            vm_backups_drop(registry, vm);
            memcpy(backups->name, vm->name.text, sizeof backups->name);
        }
    } else if (differs || may_be_known) {
        place_move(vm, command->backup.plan.place, &command->backup.salt);
        if (command->backup.plan.interval_s != 0 && backups->kept_count > 0) {
            backups->requested++;
        }
    }
    backups->plan.place = command->backup.plan.place;
    backups->chosen_by = command->actor;
    bytes_free(&backups->destination);
    backups->destination = destination.size > 0 ? state_copy(destination) : (struct bytes){0};
    earlier_renew(backups);
}

/* The plan outlives the present place's backups while it lists others, but makes no more. */
void backup_places_forget(struct registry *registry, struct vm *vm, const struct digest *id)
{
    struct vm_backups *backups = &vm->backups;

    for (unsigned i = backups->earlier_count; i-- > 0;) {
        if (digest_equal(&backups->earlier[i].id, id)) {
            earlier_forget(backups, &backups->earlier[i]);
        }
    }
    if (digest_equal(&backups->plan.place, id) && backups->earlier_count == 0) {
        vm_backups_drop(registry, vm);
    } else if (digest_equal(&backups->plan.place, id)) {
        entries_forget(backups, backups->place);
        vm_backups_end_chain(vm);
        backups->plan.interval_s = backups->plan.offset_s = 0;
        backups->answered = backups->requested;
    }
}

enum refusal_code backup_places_begin(struct registry *registry, struct vm *vm,
                                      const struct command *command)
{
    struct vm_backups *backups = &vm->backups;

    if (backups->needs_salt && may_have_former_admins(vm)) {
        /* The administrator may have left after the leader made this command. */
        if (digest_is_zero(&command->backup.salt)) {
            return state_refuse(registry, REFUSAL_WRONG_STATE, "the backup needs a new directory");
        }
        place_move(vm, backups->destination.size > 0 ? backups->plan.place : backups->chosen_by,
                   &command->backup.salt);
    }
    for (unsigned i = 0; i < backups->earlier_count; i++) {
        backups->earlier[i].removal_has_failed = false;
    }
    return REFUSAL_NONE;
}

/* --- changes of owners and keys --- */

static void places_expose(struct vm *vm, const struct digest *actor)
{
    struct vm_backups *backups = &vm->backups;

    backups->needs_salt = true;
    vm_backups_end_chain(vm);
    for (unsigned i = 0; i < backups->earlier_count; i++) {
        backups->earlier[i].is_login_exposed = backups->earlier[i].destination.size > 0;
    }
    /* Anybody can be named as an administrator, so only the actor's directory may be used. */
    if (backups->destination.size == 0 && !vm_is_owned_by(vm, &backups->chosen_by) &&
        vm_is_owned_by(vm, actor)) {
        backups->chosen_by = *actor;
    }
}

void backup_places_note_owners(const struct registry *registry, struct vm *vm,
                               const struct owner_table *before, const struct digest *actor)
{
    const struct owner_table after = disk_owner_table(&vm->disk);
    const bool has_lost = owner_table_has_admin_not_in(before, &after);
    struct vm_backups *backups = &vm->backups;

    /* Every administrator can open the sealed destination, and so may have kept its login. */
    if (has_lost && backups->destination.size > 0) {
        backups->chosen_by = (struct digest){{0}};
    }
    if (registry->level < LEVEL_BACKUP_PLACES || !vm_backups_are_planned(vm)) {
        return;
    }
    if (has_lost) {
        places_expose(vm, actor);
    }
    /* The manifest of that backup has an envelope for each administrator. */
    if ((has_lost || owner_table_has_admin_not_in(&after, before)) &&
        (backups->kept_count > 0 || backups->attempt.time_s != 0)) {
        backups->requested++;
    }
}

void backup_places_replace_key(struct registry *registry, const struct digest *old_key,
                               const struct digest *new_key)
{
    struct vm *vm;
    size_t cursor = 0;

    while (registry->level >= LEVEL_BACKUP_PLACES && (vm = table_next(&registry->vms, &cursor))) {
        if (digest_equal(&vm->backups.chosen_by, old_key) && !vm_is_owned_by(vm, old_key)) {
            places_expose(vm, new_key);
            digest_touch_vm(registry, vm);
        }
    }
}

/* The heritage is H(the old VM's sealed destination) | predecessors | destination, with sizes. */
enum refusal_code backup_places_inherit(struct registry *registry, struct vm *successor,
                                        struct vm *old, struct view heritage)
{
    const struct digest expected = sha256(bytes_view(&old->backups.destination));
    struct reader reader = reader_of(heritage);
    const struct view former = reader_view(&reader, SHA256_SIZE);
    const struct view predecessors = reader_sized16(&reader, BACKUP_PREDECESSORS_SIZE_MAX);
    const struct view destination = reader_sized16(&reader, BACKUP_DESTINATION_SIZE_MAX);
    struct vm_backups *backups = &successor->backups;
    const struct owner_table owners = disk_owner_table(&old->disk);

    if (!vm_backups_are_planned(old)) {
        return REFUSAL_NONE;
    }
    if (!reader_done(&reader) || !view_equal(former, digest_view(&expected)) ||
        predecessors.size == 0 || (destination.size == 0) != (old->backups.destination.size == 0) ||
        !vm_disk_lasts(successor)) {
        return state_refuse(registry, REFUSAL_STALE_VERSION,
                            "the destination of its backups was changed meanwhile");
    }
    place_leave(old);
    *backups = old->backups;
    old->backups = (struct vm_backups){
        .plan = backups->plan, .attempt = TAKE(backups->attempt), .last_s = backups->last_s};
    vm_backups_drop(registry, old);

    backups->requested++;
    backups->needs_salt = true;
    bytes_free(&backups->predecessors);
    backups->predecessors = state_copy(predecessors);
    bytes_free(&backups->destination);
    if (destination.size > 0) {
        backups->destination = state_copy(destination);
    } else if (!digest_is_zero(&backups->chosen_by)) {
        backups->plan.place = backups->chosen_by;
    }
    backups->salt = (struct digest){{0}};
    memcpy(backups->name, successor->name.text, sizeof backups->name);
    /* An administrator may have left the successor since the handover. */
    backup_places_note_owners(registry, successor, &owners, &registry->command->actor);
    return REFUSAL_NONE;
}

/* --- removals --- */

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
    backups->expired[backups->expired_count++] =
        (struct expired_backup){.time_s = backup->time_s, .place = backup->place};
}

/* A bucket that locks files for a time refuses the newest backups, which would keep the older ones
 * from ever being tried. Returns false if the oldest of its place is the one that was refused. */
static bool oldest_try_next(struct vm_backups *backups, unsigned refused)
{
    struct expired_backup *last = &backups->expired[refused], *oldest = last;
    struct expired_backup moved;

    for (struct expired_backup *at = backups->expired; at < last; at++) {
        oldest = at->place == last->place && at->time_s < oldest->time_s ? at : oldest;
    }
    moved = *oldest;
    memmove(oldest, oldest + 1, (size_t)(last - oldest) * sizeof *oldest);
    *last = moved;
    return oldest != last;
}

const struct expired_backup *backup_places_next_removal(const struct vm *vm)
{
    for (unsigned i = vm->backups.expired_count; i-- > 0;) {
        if (!backup_place_get(vm, vm->backups.expired[i].place).removal_has_failed) {
            return &vm->backups.expired[i];
        }
    }
    return NULL;
}

/* Returns the backup's index, if it is the last of its place, and otherwise expired_count. */
static unsigned removal_find(const struct vm_backups *backups, uint64_t time_s)
{
    unsigned found = backups->expired_count;

    for (unsigned i = 0; i < backups->expired_count; i++) {
        if (backups->expired[i].time_s == time_s) {
            found = i;
        } else if (found < i && backups->expired[i].place == backups->expired[found].place) {
            found = backups->expired_count;
        }
    }
    return found;
}

enum refusal_code vm_backups_removed(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    struct vm_backups *backups = &vm->backups;
    const unsigned index = removal_find(backups, command->backup.time_s);
    const bool has_failed = command->backup.detail[0] != '\0';
    struct backup_place *earlier;

    if (index == backups->expired_count) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "that backup is not the next to go");
    }
    earlier = earlier_find(backups, backups->expired[index].place);
    *(earlier ? &earlier->removal_has_failed : &backups->removal_has_failed) =
        has_failed && !(registry->level >= LEVEL_BACKUP_PLACES && oldest_try_next(backups, index));
    if (!has_failed) {
        memmove(&backups->expired[index], &backups->expired[index + 1],
                (--backups->expired_count - index) * sizeof *backups->expired);
    }
    if (earlier && !is_in_use(backups, earlier->number)) {
        earlier_forget(backups, earlier);
    }
    vm_note_aside(registry, vm);
    audit_number(registry, "backup", command->backup.time_s);
    if (has_failed) {
        audit_text(registry, "detail", command->backup.detail);
    }
    return REFUSAL_NONE;
}

/* The operator sets the date. Each schedule still has to be current or a reported problem, and the
 * last good backup has to stay. */
#include "tcd/core/disk/vm_backups.h"
#include "tests/simulation/storage/world.h"

enum { JUMP_MAX_S = 3 * 86400 };

static struct dates {
    bool was_set;
    struct dated_vm {
        uint64_t good_s; /* the name of its last good backup, or 0 */
        uint64_t made_ms;
    } vms[VM_COUNT];
} dates;

void dates_begin(void)
{
    dates = (struct dates){0};
}

/* The owner's own requests too rarely leave a VM that runs with a schedule. */
static void schedule_add(unsigned number)
{
    const struct vm *vm = registry_vm(state(), disk_id(number));

    if (vm && vm->state == VM_RUNNING && !vm_backups_are_planned(vm)) {
        struct command command =
            fixture_backup_command(coordinator()->core, COMMAND_VM_BACKUP_SCHEDULED, number);

        command.backup.plan.interval_s = BACKUP_INTERVAL_MIN_S;
        (void)coordinator_commit(command);
    }
}

void dates_strike(void)
{
    const int64_t offset_s = chance(40) ? 0 : (int64_t)draw(2 * JUMP_MAX_S) - JUMP_MAX_S;
    const bool stands_still = chance(20);

    trace("the date is off by %lld s%s", (long long)offset_s, stands_still ? ", and stands" : "");
    tally(TALLY_DATE);
    dates.was_set = true;
    scheduler_set_date(offset_s, stands_still);
    schedule_add(draw(VM_COUNT));
}

static uint64_t last_good_s(const struct vm_backups *backups)
{
    uint64_t time_s = 0;
    bool is_good = false;

    for (unsigned i = 0; i < backups->kept_count; i++) {
        const struct kept_backup *backup = &backups->kept[i];

        is_good = (is_good || backup->is_full) && backup->is_authenticated && !backup->is_damaged;
        time_s = is_good ? backup->time_s : time_s;
    }
    return time_s;
}

static bool is_listed(const struct vm_backups *backups, uint64_t time_s)
{
    for (unsigned i = 0; i < backups->kept_count; i++) {
        if (backups->kept[i].time_s == time_s) {
            return true;
        }
    }
    return false;
}

void dates_committed(const struct command *command)
{
    for (unsigned i = 0; i < VM_COUNT; i++) {
        const struct vm *vm = registry_vm(state(), disk_id(i));
        const uint64_t before_s = dates.vms[i].good_s;

        dates.vms[i].good_s = vm ? last_good_s(&vm->backups) : 0;
        if (vm && vm_backups_are_planned(vm) && dates.vms[i].good_s < before_s &&
            !is_listed(&vm->backups, before_s)) {
            violation("the last good backup of VM %u has expired", i);
        }
    }
    if (command->kind == COMMAND_VM_BACKUP_MADE) {
        dates.vms[disk_number(&command->backup.vm)].made_ms = now_ms();
    }
}

void dates_history_lost(void)
{
    for (unsigned i = 0; i < VM_COUNT; i++) {
        dates.vms[i].good_s = 0;
    }
}

static const struct vm *scheduled_vm(unsigned number)
{
    const struct vm *vm = registry_vm(state(), disk_id(number));

    return vm && vm->state == VM_RUNNING && vm->backups.plan.interval_s != 0 ? vm : NULL;
}

bool dates_were_set(void)
{
    return dates.was_set;
}

bool dates_need_check(void)
{
    bool has_schedule = false;

    for (unsigned i = 0; i < VM_COUNT; i++) {
        has_schedule |= scheduled_vm(i) != NULL;
    }
    return dates.was_set && has_schedule;
}

void dates_check(uint64_t since_ms)
{
    for (unsigned i = 0; i < VM_COUNT; i++) {
        const struct vm *vm = scheduled_vm(i);

        if (vm && dates.vms[i].made_ms < since_ms &&
            vm->backups.reported_problem == BACKUP_CURRENT) {
            violation("VM %u gets no backup, and no problem is reported", i);
        }
    }
}

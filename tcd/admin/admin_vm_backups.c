/* An owner's requests about a VM's incremental backups (tcd/core/disk/vm_backups.h). */
#include "lib/base/message.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/vm/vm_spec_forms.h"
#include "tcd/admin/admin_list.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/disk/backup_places.h"
#include "tcd/core/disk/backup_retention.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/reconcile/disk/backup_jobs.h"
#include "tcd/reconcile/disk/backup_orders.h"

static const struct vm *vm_find_for_backups(struct admin_call *call, ProtobufCBinaryData id)
{
    return admin_has_level(call, LEVEL_VM_BACKUPS, "incremental backups") ? admin_find_vm(call, id)
                                                                          : NULL;
}

static bool has_retention(const struct admin *admin)
{
    return registry_level(admin_registry(admin)) >= LEVEL_STEADY_CLOCK;
}

void admin_vm_backup_schedule(struct admin_call *call)
{
    const Tccp__VmBackupPlan *given = call->request->vm_backup_schedule->plan;
    const struct vm *vm = vm_find_for_backups(call, call->request->vm_backup_schedule->vm);
    struct command command = {.kind = COMMAND_VM_BACKUP_SCHEDULED};
    struct backup_plan *plan = &command.backup.plan;

    if (!vm) {
        return;
    }
    if (registry_level(admin_registry(call->session->admin)) >= LEVEL_BACKUP_PLACES) {
        entropy_fill(&command.backup.salt, sizeof command.backup.salt);
    }
    if (!message_read_optional_digest(call->request->vm_backup_schedule->forgotten_place,
                                      &command.backup.forgotten_place)) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "the place to forget");
        return;
    }
    if (given) {
        *plan = backup_plan_of_message(given);
        /* A client of release 0.4 does not know these, and must not drop them. */
        if (!call->request->vm_backup_schedule->sets_periods) {
            memcpy(plan->keep_periods, vm->backups.plan.keep_periods, sizeof plan->keep_periods);
        }
        command.backup.deletes_at_once = call->request->vm_backup_schedule->deletes_at_once &&
                                         has_retention(call->session->admin);
        command.backup.destination = protobuf_view(given->destination);
        command.backup.keeps_destination = call->request->vm_backup_schedule->keeps_destination;
        if (!message_digest(given->place, &plan->place) || !backup_plan_is_valid(plan) ||
            given->destination.len > BACKUP_DESTINATION_SIZE_MAX) {
            admin_refuse_with(call, REFUSAL_MALFORMED, "the schedule is out of bounds");
            return;
        }
    }
    admin_change_vm(call, vm, &command);
}

void admin_vm_backup_create(struct admin_call *call)
{
    const Tccp__VmBackupCreate *request = call->request->vm_backup_create;
    const struct vm *vm = vm_find_for_backups(call, request->vm);

    if (vm) {
        admin_change_vm(call, vm,
                        &(struct command){.kind = COMMAND_VM_BACKUP_REQUESTED,
                                          .backup.is_full = request->full});
    }
}

static void schedule_describe(const struct admin *admin, const struct vm *vm,
                              Tccp__VmBackups *reply)
{
    const struct vm_backups *backups = &vm->backups;
    const struct moment now = consensus_now(admin->consensus);
    const struct backup_trouble trouble = vm_backups_trouble(admin_registry(admin), vm, now);
    const uint64_t due_s = vm_backups_due_s(vm, now);

    if (due_s != BACKUP_NEVER) {
        reply->due_s = due_s ?: now.date_s;
    }
    reply->overdue = vm_backups_are_overdue(vm, now);
    reply->problem = trouble.problem;
    reply->problem_detail = protobuf_string(trouble.detail);
    reply->has_retention = has_retention(admin);
    reply->requested = backups->requested;
    reply->answered = backups->answered;
    reply->failure = protobuf_string(backups->failure);
    reply->removal_has_failed = backups->removal_has_failed;
    reply->running_s = backups->attempt.time_s;
    if (backups->attempt.time_s != 0) {
        const struct backup_progress progress =
            backup_jobs_progress(admin->reconciler->backups, vm);

        reply->uploaded_size = progress.uploaded_size;
        reply->waits_for = protobuf_string(progress.waits_for);
    } else if (due_s <= now.date_s || backup_places_obstacle(vm)) {
        /* The other obstacles may pass by themselves before the next backup is due. */
        reply->waits_for = protobuf_string(vm_backups_obstacle(admin_registry(admin), vm) ?: "");
    }
}

/* The reasons are those under the plan that the request asks about, or else under the VM's own. */
static void entries_describe(const struct admin_call *call, const struct vm_backups *backups,
                             Tccp__VmBackupEntry **entries)
{
    const struct admin *admin = call->session->admin;
    const Tccp__VmBackupPlan *asked = call->request->vm_backups_get->plan;
    const struct backup_plan plan = asked ? backup_plan_of_message(asked) : backups->plan;
    const struct moment now = consensus_now(admin->consensus);
    const struct backup_reasons reasons =
        backup_retention_decide(backups, &plan, has_retention(admin) ? now.steady_s : 0);
    uint64_t dates_s[CORE_BACKUP_COUNT_MAX], until_s = 0;

    backup_dates_find(backups, now, dates_s);
    for (unsigned i = backups->kept_count; i-- > 0;) {
        const struct kept_backup *backup = &backups->kept[i];
        Tccp__VmBackupEntry *entry = entries[i];

        tccp__vm_backup_entry__init(entry);
        entry->time_s = backup->time_s;
        entry->stored_size = backup->stored_size;
        entry->is_full = backup->is_full;
        entry->is_authenticated = backup->is_authenticated;
        entry->is_damaged = backup->is_damaged;
        entry->taken_at_s = dates_s[i];
        entry->reasons = reasons.of[i];
        until_s = max_u64(until_s, backup->spared_until_s);
        entry->expires_at_s =
            reasons.of[i] == BACKUP_KEPT_SPARED ? moment_date_of(now, until_s) : 0;
        until_s = backup->is_full ? 0 : until_s;
    }
}

struct listed_places {
    Tccp__VmBackupPlace messages[BACKUP_EARLIER_PLACE_COUNT_MAX];
    Tccp__VmBackupPlace *pointers[BACKUP_EARLIER_PLACE_COUNT_MAX];
    struct object_path directories[BACKUP_EARLIER_PLACE_COUNT_MAX];
};

static void places_describe(const struct vm *vm, struct listed_places *room, Tccp__VmBackups *reply)
{
    for (unsigned i = 0; i < vm->backups.earlier_count; i++) {
        const struct backup_place *place = &vm->backups.earlier[i];
        Tccp__VmBackupPlace *message = room->pointers[i] = &room->messages[i];

        room->directories[i] = backup_place_directory(place);
        tccp__vm_backup_place__init(message);
        message->id = protobuf_data(digest_view(&place->id));
        message->destination = protobuf_data(bytes_view(&place->destination));
        message->directory = room->directories[i].text;
        message->is_login_exposed = place->is_login_exposed;
        reply->removal_has_failed |= place->removal_has_failed;
    }
    reply->earlier = room->pointers;
    reply->n_earlier = vm->backups.earlier_count;
    reply->predecessors = protobuf_data(bytes_view(&vm->backups.predecessors));
    reply->needs_destination = backup_places_obstacle(vm) != NULL;
}

/* An earlier client would search the present directory for all backups, so it gets only those. */
static void entries_place(const struct vm_backups *backups, bool has_all_places,
                          Tccp__VmBackups *reply)
{
    reply->n_kept = 0;
    for (unsigned i = 0; i < backups->kept_count; i++) {
        for (unsigned k = 0; k < backups->earlier_count; k++) {
            if (backups->earlier[k].number == backups->kept[i].place) {
                reply->kept[i]->place = k + 1;
            }
        }
        if (has_all_places || reply->kept[i]->place == 0) {
            reply->kept[reply->n_kept++] = reply->kept[i];
        }
    }
}

static void backups_answer(struct admin_call *call, const struct vm *vm,
                           const struct admin_list *kept)
{
    const struct vm_backups *backups = &vm->backups;
    struct object_path directory = backup_orders_directory(vm);
    Tccp__VmBackupPlan plan = TCCP__VM_BACKUP_PLAN__INIT;
    Tccp__VmBackups reply = TCCP__VM_BACKUPS__INIT;
    struct listed_places places;
    uint64_t expired[CORE_BACKUP_COUNT_MAX];

    plan.interval_s = backups->plan.interval_s;
    plan.offset_s = backups->plan.offset_s;
    plan.keep = backups->plan.keep;
    plan.keep_daily = backups->plan.keep_periods[BACKUP_DAILY];
    plan.keep_weekly = backups->plan.keep_periods[BACKUP_WEEKLY];
    plan.keep_monthly = backups->plan.keep_periods[BACKUP_MONTHLY];
    plan.full_every = backups->plan.full_every;
    plan.place = protobuf_data(digest_view(&backups->plan.place));
    plan.destination = protobuf_data(bytes_view(&backups->destination));
    reply.plan = &plan;
    reply.directory = directory.text;
    reply.kept = (Tccp__VmBackupEntry **)kept->pointers;
    entries_describe(call, backups, reply.kept);
    reply.expired = expired;
    for (; reply.n_expired < backups->expired_count; reply.n_expired++) {
        expired[reply.n_expired] = backups->expired[reply.n_expired].time_s;
    }
    schedule_describe(call->session->admin, vm, &reply);
    places_describe(vm, &places, &reply);
    entries_place(backups, call->request->vm_backups_get->all_places, &reply);
    admin_answer(call, &reply.base);
}

void admin_vm_backups_get(struct admin_call *call)
{
    const struct vm *vm = vm_find_for_backups(call, call->request->vm_backups_get->vm);
    Tccp__VmBackups none = TCCP__VM_BACKUPS__INIT;
    OWN(admin_list) struct admin_list kept = {0};

    if (vm && !vm_backups_are_planned(vm)) {
        admin_answer(call, &none.base);
    } else if (vm && admin_list_make(call, vm->backups.kept_count + 1, sizeof(Tccp__VmBackupEntry),
                                     &kept)) {
        backups_answer(call, vm, &kept);
    }
}

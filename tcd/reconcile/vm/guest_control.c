#include "tcd/reconcile/vm/guest_control.h"

#include "lib/base/log.h"
#include "lib/base/message.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/vm/forgotten_runs.h"
#include "tcd/core/vm/pending.h"
#include "tcd/reconcile/base/record_map.h"
#include "tcd/reconcile/disk/disk_commands.h"
#include "tcd/reconcile/vm/firewall_records.h"
#include "tcd/reconcile/vm/owner_records.h"

#include <stdlib.h>

enum {
    GUEST_STATUS_SIZE_MAX = 8192 + OWNER_LIST_SIZE_MAX,
    REPEAT_MS = 2000,
    PROPOSE_AGAIN_MS = 200
};

enum { GUEST_PROBLEM_LENGTH_MAX = 200 };

struct disk_sighting {
    struct digest id;
    uint64_t size;
    char problem[GUEST_PROBLEM_LENGTH_MAX + 1];
};

/* What the owner's node said last of a guest, and what it was told. */
struct guest_record {
    struct digest vm;
    uint64_t start_generation, generation; /* that it is about */
    uint64_t allow_number, panicked_at_s;
    const char *boot; /* as in struct guest_condition */
    const struct run_condition *run;
    struct bytes last_words;
    char problem[GUEST_PROBLEM_LENGTH_MAX + 1];
    unsigned disk_count;
    struct disk_sighting *disks; /* the first, then the second ones that its node holds */
    struct last_attempt sent_allow, sent_reboot, sent_stop, sent_suspend, sent_disks;
    uint64_t labeled_number;      /* of the firewall in the last label that was sent for its sake */
    uint64_t recorded_generation; /* at which an ALLOW was last sent */
    uint64_t rebooted_ms, recalled_ms; /* when those were proposed last */
};

static void record_finalize(void *argument, UNUSED enum status status)
{
    struct guest_record *record = argument;

    bytes_free(&record->last_words);
    free(record->disks);
}

struct guest_control {
    struct reconcile_context *context;
    struct record_map *records;
    struct firewall_records firewalls;
    struct owner_records owners;
};

struct guest_control *guest_control_new(struct reconcile_context *context)
{
    struct guest_control *guests = context_allocate(context, sizeof *guests);

    *guests = (struct guest_control){.context = context};
    guests->records =
        record_map_new(context, RECORD_PER_VM, sizeof(struct guest_record), record_finalize);
    firewall_records_init(&guests->firewalls, context);
    owner_records_init(&guests->owners, context);
    return guests;
}

void guest_control_clear(struct guest_control *guests)
{
    firewall_records_clear(&guests->firewalls);
    owner_records_clear(&guests->owners);
}

void guest_control_receive_labels(struct guest_control *guests, const struct node *node,
                                  const Tccp__VmInventory *inventory)
{
    firewall_records_receive(&guests->firewalls, node, inventory);
    owner_records_receive(&guests->owners, inventory);
}

bool guest_control_reconcile_owners(struct guest_control *guests, const struct disk *disk)
{
    return owner_records_reconcile(&guests->owners, disk);
}

/* Of its present run; NULL where its node has said nothing of that. */
static const struct guest_record *record_of(const struct guest_control *guests, const struct vm *vm)
{
    const struct guest_record *record = record_map_find(guests->records, &vm->id);

    return record && record->start_generation == vm->start_generation ? record : NULL;
}

/* One that is paused gets it with the order that lets it go on; so does one that was never changed.
 */
static bool is_allow_pending(const struct vm *vm, const struct guest_record *record)
{
    return vm->guest.allow_number > 0 && !vm_has_ended(vm) && vm->state != VM_PAUSED &&
           !(record && record->generation == vm->generation &&
             record->allow_number == vm->guest.allow_number);
}

static struct disk_in_guest disk_in_guest_of(const struct guest_record *record,
                                             const struct disk *disk)
{
    for (unsigned i = 0; record && i < record->disk_count; i++) {
        if (digest_equal(&record->disks[i].id, &disk->id)) {
            return (struct disk_in_guest){record->disks[i].size, record->disks[i].problem};
        }
    }
    return (struct disk_in_guest){0, ""};
}

/* Its node holds other disks than the state has attached, or smaller ones. One that does not run
 * yet is told before its grant. */
static bool are_disks_pending(const struct vm *vm, const struct guest_record *record)
{
    if (!vm_disk_lasts(vm) || vm->state != VM_RUNNING || vm->granted_generation != vm->generation) {
        return false;
    }
    for (unsigned i = 0; i < vm->disk_count; i++) {
        const struct disk *disk = vm->disks[i];

        if (disk->is_opening || disk_is_being_detached(disk) ||
            disk_in_guest_of(record, disk).size < disk->size) {
            return true;
        }
    }
    return !record || record->disk_count != vm->disk_count;
}

struct disk_in_guest guest_control_disk(const struct guest_control *guests, const struct disk *disk)
{
    const struct vm *vm = disk->vm;
    const bool is_in_use = vm && !vm_has_ended(vm) && !disk_is_being_attached(disk);

    return disk_in_guest_of(is_in_use ? record_of(guests, vm) : NULL, disk);
}

struct guest_condition guest_control_condition(const struct guest_control *guests,
                                               const struct vm *vm)
{
    const struct guest_record *record = vm->state != VM_DELETED ? record_of(guests, vm) : NULL;

    return (struct guest_condition){
        .is_allow_pending = is_allow_pending(vm, record),
        .owners = owner_records_condition(&guests->owners, vm),
        .rival_owner_number = owner_records_rival_number(&guests->owners, vm),
        .panicked_at_s = record ? record->panicked_at_s : 0,
        .problem = record && !vm_has_ended(vm) ? record->problem : "",
        .boot = record && vm->state == VM_RUNNING ? record->boot : NULL,
        .run = record && vm->state == VM_RUNNING ? record->run : NULL,
        .last_words = bytes_view(record && vm->guest.last_words.size == 0 ? &record->last_words
                                                                          : &vm->guest.last_words),
    };
}

/* --- to the node --- */

static void command_send(struct guest_control *guests, const struct vm *vm, const struct node *node,
                         struct last_attempt *sent, uint64_t number, Tccp__VmCommand *message)
{
    if (context_reaches(guests->context, node) &&
        context_is_due_for(guests->context, vm->generation, sent, number, REPEAT_MS)) {
        message->generation = vm->generation;
        (void)context_send_command(guests->context, &vm->id, node, message);
    }
}

void guest_control_stop(struct guest_control *guests, const struct vm *vm, const struct node *node)
{
    struct guest_record *record = record_map_get(guests->records, &vm->id);
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;

    message.action = TCCP__VM_ACTION__VM_ACTION_STOP;
    message.grace_ms = pending_stop_grace_ms(vm, node);
    message.waits_for_disk = vm->guest.waits_for_disk;
    command_send(guests, vm, node, &record->sent_stop, message.grace_ms, &message);
}

void guest_control_suspend(struct guest_control *guests, const struct vm *vm,
                           const struct node *node)
{
    struct guest_record *record = record_map_get(guests->records, &vm->id);
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;

    message.action = TCCP__VM_ACTION__VM_ACTION_SUSPEND;
    command_send(guests, vm, node, &record->sent_suspend, 0, &message);
}

/* Another whenever a disk comes, goes, is opened or grows: its node then hears of that at once. */
static uint64_t disks_fingerprint(const struct vm *vm)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < vm->disk_count; i++) {
        const struct disk *disk = vm->disks[i];

        sum += disk->size + 2 * disk_generation(disk) +
               (disk->is_opening || disk_is_being_detached(disk));
    }
    return sum;
}

static void disks_send(struct guest_control *guests, const struct vm *vm, const struct node *node,
                       struct guest_record *record)
{
    if (context_reaches(guests->context, node) &&
        context_is_due_for(guests->context, vm->generation, &record->sent_disks,
                           disks_fingerprint(vm), REPEAT_MS)) {
        (void)disk_commands_send_all(guests->context, vm, node);
    }
}

static void allow_send(struct guest_control *guests, const struct vm *vm, const struct node *node,
                       struct guest_record *record)
{
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;
    OWN(bytes) struct bytes signed_record = {0};

    message.action = TCCP__VM_ACTION__VM_ACTION_ALLOW;
    message.generation = vm->generation;
    message.number = vm->guest.allow_number;
    message.allow = vm->guest.allow;
    if (context_is_due_for(guests->context, vm->generation, &record->sent_allow, message.number,
                           REPEAT_MS)) {
        signed_record = firewall_record_make(guests->context, vm);
        message.label = protobuf_data(bytes_view(&signed_record));
        record->recorded_generation = vm->generation;
        (void)context_send_command(guests->context, &vm->id, node, &message);
    }
}

/* Puts a changed firewall into the boot disk's label, and returns true while that has to wait.
 * If the disk has not been used since a recovery, its label may say more than its record does, and
 * is left alone. */
static bool label_update(struct guest_control *guests, const struct vm *vm)
{
    const struct registry *registry = context_registry(guests->context);
    struct guest_record *record;
    const struct node *node;

    if (!firewall_needs_record(registry, vm) || !vm_disk_lasts(vm) || vm->disk.is_opening ||
        vm->state == VM_MIGRATING || recovery_seeks(registry, vm) ||
        (vm_has_ended(vm) && vm->disk.state.writer <= lost_history_now(registry))) {
        return false;
    }
    record = record_map_get(guests->records, &vm->id);
    if (record->labeled_number == vm->guest.allow_number) {
        return false;
    }
    node = snapshots_holder(registry, &vm->disk, vm->owner.node);
    if (!node || !context_reaches(guests->context, node)) {
        return node != NULL;
    }
    record->labeled_number = vm->guest.allow_number;
    disk_commands_send_labels(guests->context, vm, node);
    return false;
}

bool guest_control_reconcile(struct guest_control *guests, const struct vm *vm)
{
    const struct vm_guest *guest = &vm->guest;
    Tccp__VmCommand reboot = TCCP__VM_COMMAND__INIT;
    const struct node *node;
    struct guest_record *record;

    if (firewall_records_adopt(&guests->firewalls, vm) || label_update(guests, vm)) {
        return true;
    }
    if ((guest->allow_number == 0 && !guest->reboot_requested && !vm_disk_lasts(vm)) ||
        vm->state == VM_LAUNCHING || vm_has_ended(vm)) {
        return false;
    }
    node = registry_node(context_registry(guests->context), vm->owner.node);
    if (!node->registration.live || node->registration.id != vm->owner.registration) {
        return false;
    }
    if (!guest->reboot_requested && !is_allow_pending(vm, record_of(guests, vm)) &&
        !are_disks_pending(vm, record_of(guests, vm))) {
        return false;
    }
    if (!context_reaches(guests->context, node)) {
        return true;
    }
    record = record_map_get(guests->records, &vm->id);
    if (is_allow_pending(vm, record_of(guests, vm))) {
        allow_send(guests, vm, node, record);
    }
    if (are_disks_pending(vm, record_of(guests, vm))) {
        disks_send(guests, vm, node, record);
    }
    if (guest->reboot_requested && vm->state == VM_RUNNING) {
        reboot.action = TCCP__VM_ACTION__VM_ACTION_REBOOT;
        reboot.number = guest->reboot_number;
        reboot.grace_ms = guest->reboot_grace_ms;
        reboot.waits_for_disk = guest->waits_for_disk;
        command_send(guests, vm, node, &record->sent_reboot, reboot.number, &reboot);
    }
    return true;
}

/* --- from the node --- */

static void disks_update(const struct vm *vm, const Tccp__GuestStatus *message,
                         struct guest_record *record)
{
    free(record->disks);
    record->disks = calloc(1 + message->n_second_disks, sizeof *record->disks);
    ASSERT(record->disks);
    record->disks[0] = (struct disk_sighting){.id = vm->id, .size = message->disk_size};
    node_text_copy(message->disk_problem, record->disks[0].problem,
                   sizeof record->disks[0].problem);
    record->disk_count = 1;
    for (size_t i = 0; i < message->n_second_disks; i++) {
        const Tccp__SecondDiskStatus *item = message->second_disks[i];
        struct disk_sighting *sighting = &record->disks[record->disk_count];

        if (digest_of_view(protobuf_view(item->id), &sighting->id) == STATUS_OK) {
            sighting->size = item->size;
            node_text_copy(item->problem, sighting->problem, sizeof sighting->problem);
            record->disk_count++;
        }
    }
}

/* A newer node may report a condition that this version does not know. */
static const char *boot_condition_name(Tccp__BootCondition condition)
{
    if (condition == TCCP__BOOT_CONDITION__BOOT_CONDITION_RESET_LOOP) {
        return "reset-loop";
    }
    return condition == TCCP__BOOT_CONDITION__BOOT_CONDITION_SILENT ? "silent" : NULL;
}

static const struct run_condition *run_condition_of(Tccp__RunCondition condition)
{
    static const struct run_condition conditions[] = {
        [TCCP__RUN_CONDITION__RUN_CONDITION_QEMU_SILENT] = {"unresponsive",
                                                            "its QEMU has stopped answering"},
        [TCCP__RUN_CONDITION__RUN_CONDITION_DISK_SILENT] =
            {"unresponsive", "its disk engine or its storage has stopped answering"},
        [TCCP__RUN_CONDITION__RUN_CONDITION_HALTED] =
            {"halted", "QEMU has halted the guest after an internal error"},
    };
    const size_t index = (size_t)condition;

    return index < ARRAY_SIZE(conditions) && conditions[index].name ? &conditions[index] : NULL;
}

static void record_update(const struct vm *vm, const Tccp__GuestStatus *message,
                          struct guest_record *record)
{
    if (record->start_generation != vm->start_generation) {
        record->start_generation = vm->start_generation;
        record->panicked_at_s = 0;
        bytes_free(&record->last_words);
    }
    record->generation = message->generation;
    record->allow_number = message->allow_number;
    record->boot = boot_condition_name(message->boot_condition);
    record->run = run_condition_of(message->run_condition);
    node_text_copy(message->problem, record->problem, sizeof record->problem);
    disks_update(vm, message, record);
    /* A node to which it has moved knows nothing of an earlier panic. */
    if (message->panicked_at_s != 0) {
        record->panicked_at_s = message->panicked_at_s;
        bytes_free(&record->last_words);
        ASSERT(message->last_words.len == 0 ||
               bytes_copy(protobuf_view(message->last_words), &record->last_words) == STATUS_OK);
    }
}

/* NULL unless the node may say so of it. */
static const struct vm *subject_of(const struct guest_control *guests, const struct node *node,
                                   const Tccp__GuestStatus *message)
{
    const struct vm *vm = NULL;
    struct digest id;

    if (message && message->last_words.len <= CORE_LAST_WORDS_SIZE_MAX &&
        message->n_second_disks <= SECOND_DISK_COUNT_MAX &&
        digest_of_view(protobuf_view(message->vm), &id) == STATUS_OK) {
        vm = registry_vm(context_registry(guests->context), &id);
    }
    return vm && vm_has_setup(vm) && !vm_has_ended(vm) &&
                   vm->owner.registration == node->registration.id &&
                   message->generation >= vm->start_generation &&
                   message->generation <= vm->generation
               ? vm
               : NULL;
}

/* The node would ignore a later request whose number it has seen in a history that is lost. */
static void numbers_compare(struct guest_control *guests, const struct vm *vm,
                            const struct node *node, const Tccp__GuestStatus *status)
{
    const struct registry *registry = context_registry(guests->context);
    struct guest_record *record = record_map_get(guests->records, &vm->id);

    if ((forgotten_request(registry, status->allow_number, vm->guest.allow_number) ||
         forgotten_request(registry, status->reboot_number, vm->guest.reboot_number)) &&
        context_is_due(guests->context, &record->recalled_ms, PROPOSE_AGAIN_MS)) {
        context_propose(guests->context, vm, node,
                        &(struct command){.kind = COMMAND_VM_NUMBERS_RECALLED,
                                          .vm = {.allow_number = status->allow_number,
                                                 .reboot_number = status->reboot_number}});
    }
}

void guest_control_receive(struct guest_control *guests, const struct node *node,
                           struct view message)
{
    OWN(message)
    Tccp__GuestStatus *status = (Tccp__GuestStatus *)protobuf_unpack(
        &tccp__guest_status__descriptor, message, GUEST_STATUS_SIZE_MAX);
    const struct vm *vm = subject_of(guests, node, status);
    struct guest_record *record = vm ? record_map_get(guests->records, &vm->id) : NULL;

    if (vm) {
        record_update(vm, status, record);
        firewall_records_compare(&guests->firewalls, vm, node, status);
        owner_records_compare(&guests->owners, vm, status);
        numbers_compare(guests, vm, node, status);
        /* An order brings the rules without their signed record. */
        if (status->allow_record.len == 0 && record->recorded_generation != vm->generation &&
            status->allow_number == vm->guest.allow_number && !vm_disk_lasts(vm) &&
            firewall_needs_record(context_registry(guests->context), vm)) {
            allow_send(guests, vm, node, record);
        }
    } else {
        /* The destination of a migration speaks before it is the owner. */
        log_event(LOG_DEBUG, "guest-status-ignored", "node=%s", node->name.text);
    }
    if (vm && vm->guest.reboot_requested && status->reboot_number == vm->guest.reboot_number &&
        context_is_due(guests->context, &record->rebooted_ms, PROPOSE_AGAIN_MS)) {
        context_propose(guests->context, vm, node,
                        &(struct command){.kind = COMMAND_VM_REBOOTED,
                                          .vm = {.reboot_number = status->reboot_number}});
    }
}

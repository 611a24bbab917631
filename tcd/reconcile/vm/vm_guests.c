/*
 * Guests of version 2: what their nodes say of them, and the commands that are repeated until a
 * node says that it has carried them out. A new leader hears it all anew. See vm_orders.h.
 */
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "tcd/reconcile/vm_orders_internal.h"

#include <stdlib.h>

enum { GUEST_STATUS_SIZE_MAX = 8192, REPEAT_MS = 2000, PROPOSE_AGAIN_MS = 200 };

/* Of its present run; NULL where its node has said nothing of that. */
static const struct guest_news *news_of(const struct vm_orders *orders, const struct vm *vm)
{
    const struct order_state *state = table_find(&orders->table, &vm->id);

    return state && state->guest.start_generation == vm->start_generation ? &state->guest : NULL;
}

/* One that is paused gets it with the order that lets it go on; so does one that was never changed.
 */
static bool is_allow_pending(const struct vm *vm, const struct guest_news *news)
{
    return vm->guest.allow_number > 0 && !vm_has_ended(vm) && vm->state != VM_PAUSED &&
           !(news && news->generation == vm->generation &&
             news->allow_number == vm->guest.allow_number);
}

static struct disk_in_guest disk_in_guest_of(const struct guest_news *news, const struct disk *disk)
{
    for (unsigned i = 0; news && i < news->disk_count; i++) {
        if (digest_equal(&news->disks[i].id, &disk->id)) {
            return (struct disk_in_guest){news->disks[i].size, news->disks[i].problem};
        }
    }
    return (struct disk_in_guest){0, ""};
}

/* Its node holds other disks than the state has attached, or smaller ones. One that does not run
 * yet is told before its grant. */
static bool are_disks_pending(const struct vm *vm, const struct guest_news *news)
{
    if (!vm_disk_lasts(vm) || vm->state != VM_RUNNING || vm->granted_generation != vm->generation) {
        return false;
    }
    for (unsigned i = 0; i < vm->disk_count; i++) {
        const struct disk *disk = vm->disks[i];

        if (disk->is_opening || disk_in_guest_of(news, disk).size < disk->size) {
            return true;
        }
    }
    return !news || news->disk_count != vm->disk_count;
}

struct disk_in_guest vm_orders_disk(const struct vm_orders *orders, const struct disk *disk)
{
    const struct vm *vm = disk->vm;
    const bool is_in_use = vm && !vm_has_ended(vm) && !disk_is_being_attached(disk);

    return disk_in_guest_of(is_in_use ? news_of(orders, vm) : NULL, disk);
}

struct guest_condition vm_orders_guest(const struct vm_orders *orders, const struct vm *vm)
{
    const struct guest_news *news = vm->state != VM_DELETED ? news_of(orders, vm) : NULL;

    return (struct guest_condition){
        .is_allow_pending = is_allow_pending(vm, news),
        .panicked_at_s = news ? news->panicked_at_s : 0,
        .problem = news && !vm_has_ended(vm) ? news->problem : "",
        .boot = news && vm->state == VM_RUNNING ? news->boot : NULL,
        .last_words = bytes_view(news && vm->guest.last_words.size == 0 ? &news->last_words
                                                                        : &vm->guest.last_words),
    };
}

/* --- to the node --- */

static void tell(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                 struct told_number *told, uint64_t number, Tccp__VmCommand *message)
{
    if (node_link_reaches(&orders->config.nodes, node->registration.id) &&
        vm_orders_is_due_for(orders, vm->generation, told, number, REPEAT_MS)) {
        message->generation = vm->generation;
        (void)vm_orders_send_command(orders, &vm->id, node, message);
    }
}

void vm_guests_stop(struct vm_orders *orders, const struct vm *vm, const struct node *node)
{
    struct guest_news *news = &vm_orders_state(orders, &vm->id)->guest;
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;

    message.action = TCCP__VM_ACTION__VM_ACTION_STOP;
    message.grace_ms = pending_stop_grace_ms(vm, node);
    tell(orders, vm, node, &news->told_stop, message.grace_ms, &message);
}

void vm_guests_suspend(struct vm_orders *orders, const struct vm *vm, const struct node *node)
{
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;

    message.action = TCCP__VM_ACTION__VM_ACTION_SUSPEND;
    tell(orders, vm, node, &vm_orders_state(orders, &vm->id)->guest.told_suspend, 0, &message);
}

/* Another whenever a disk comes, goes, is opened or grows: its node then hears of that at once. */
static uint64_t disks_fingerprint(const struct vm *vm)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < vm->disk_count; i++) {
        const struct disk *disk = vm->disks[i];

        sum += disk->size + 2 * disk_generation(disk) + disk->is_opening;
    }
    return sum;
}

static void tell_disks(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                       struct guest_news *news)
{
    if (node_link_reaches(&orders->config.nodes, node->registration.id) &&
        vm_orders_is_due_for(orders, vm->generation, &news->told_disks, disks_fingerprint(vm),
                             REPEAT_MS)) {
        (void)vm_disks_tell_all(orders, vm, node);
    }
}

bool vm_guests_look(struct vm_orders *orders, const struct vm *vm)
{
    const struct vm_guest *guest = &vm->guest;
    Tccp__VmCommand allow = TCCP__VM_COMMAND__INIT, reboot = TCCP__VM_COMMAND__INIT;
    const struct node *node;
    struct guest_news *news;

    if ((guest->allow_number == 0 && !guest->reboot_requested && !vm_disk_lasts(vm)) ||
        vm->state == VM_LAUNCHING || vm_has_ended(vm)) {
        return false;
    }
    node = registry_node(vm_orders_registry(orders), vm->owner.node);
    if (!node->registration.live || node->registration.id != vm->owner.registration) {
        return false;
    }
    if (!guest->reboot_requested && !is_allow_pending(vm, news_of(orders, vm)) &&
        !are_disks_pending(vm, news_of(orders, vm))) {
        return false;
    }
    if (!node_link_reaches(&orders->config.nodes, node->registration.id)) {
        return true;
    }
    news = &vm_orders_state(orders, &vm->id)->guest;
    if (is_allow_pending(vm, news_of(orders, vm))) {
        allow.action = TCCP__VM_ACTION__VM_ACTION_ALLOW;
        allow.number = guest->allow_number;
        allow.allow = guest->allow;
        tell(orders, vm, node, &news->told_allow, allow.number, &allow);
    }
    if (are_disks_pending(vm, news_of(orders, vm))) {
        tell_disks(orders, vm, node, news);
    }
    if (guest->reboot_requested && vm->state == VM_RUNNING) {
        reboot.action = TCCP__VM_ACTION__VM_ACTION_REBOOT;
        reboot.number = guest->reboot_number;
        reboot.grace_ms = guest->reboot_grace_ms;
        tell(orders, vm, node, &news->told_reboot, reboot.number, &reboot);
    }
    return true;
}

/* --- from the node --- */

/* For people's terminals, and from outside. */
static void take_problem(const char *source, char problem[GUEST_PROBLEM_LENGTH_MAX + 1])
{
    size_t length = 0;

    for (; source[length] && length < GUEST_PROBLEM_LENGTH_MAX; length++) {
        problem[length] = source[length] >= ' ' && source[length] <= '~' ? source[length] : '?';
    }
    problem[length] = '\0';
}

static void take_disks(const struct vm *vm, const Tccp__GuestStatus *message,
                       struct guest_news *news)
{
    free(news->disks);
    news->disks = calloc(1 + message->n_second_disks, sizeof *news->disks);
    ASSERT(news->disks);
    news->disks[0] = (struct disk_sighting){.id = vm->id, .size = message->disk_size};
    take_problem(message->disk_problem, news->disks[0].problem);
    news->disk_count = 1;
    for (size_t i = 0; i < message->n_second_disks; i++) {
        const Tccp__SecondDiskStatus *item = message->second_disks[i];
        struct disk_sighting *sighting = &news->disks[news->disk_count];

        if (digest_of_view(protobuf_view(item->id), &sighting->id) == STATUS_OK) {
            sighting->size = item->size;
            take_problem(item->problem, sighting->problem);
            news->disk_count++;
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

static void take_news(const struct vm *vm, const Tccp__GuestStatus *message,
                      struct guest_news *news)
{
    if (news->start_generation != vm->start_generation) {
        news->start_generation = vm->start_generation;
        news->panicked_at_s = 0;
        bytes_free(&news->last_words);
    }
    news->generation = message->generation;
    news->allow_number = message->allow_number;
    news->boot = boot_condition_name(message->boot_condition);
    take_problem(message->problem, news->problem);
    take_disks(vm, message, news);
    /* A node to which it has moved knows nothing of an earlier panic. */
    if (message->panicked_at_s != 0) {
        news->panicked_at_s = message->panicked_at_s;
        bytes_free(&news->last_words);
        ASSERT(message->last_words.len == 0 ||
               bytes_copy(protobuf_view(message->last_words), &news->last_words) == STATUS_OK);
    }
}

/* NULL unless the node may say so of it. */
static const struct vm *subject_of(const struct vm_orders *orders, const struct node *node,
                                   const Tccp__GuestStatus *message)
{
    const struct vm *vm = NULL;
    struct digest id;

    if (message && message->last_words.len <= CORE_LAST_WORDS_SIZE_MAX &&
        message->n_second_disks <= SECOND_DISK_COUNT_MAX &&
        digest_of_view(protobuf_view(message->vm), &id) == STATUS_OK) {
        vm = registry_vm(vm_orders_registry(orders), &id);
    }
    return vm && vm_has_setup(vm) && !vm_has_ended(vm) &&
                   vm->owner.registration == node->registration.id &&
                   message->generation >= vm->start_generation &&
                   message->generation <= vm->generation
               ? vm
               : NULL;
}

void vm_orders_guest_status(struct vm_orders *orders, const struct node *node, struct view message)
{
    Tccp__GuestStatus *status = (Tccp__GuestStatus *)protobuf_unpack(
        &tccp__guest_status__descriptor, message, GUEST_STATUS_SIZE_MAX);
    const struct vm *vm = subject_of(orders, node, status);
    struct guest_news *news = vm ? &vm_orders_state(orders, &vm->id)->guest : NULL;

    if (vm) {
        take_news(vm, status, news);
    } else {
        /* The destination of a migration speaks before it is the owner. */
        log_event(LOG_DEBUG, "guest-status-ignored", "node=%s", node->name.text);
    }
    if (vm && vm->guest.reboot_requested && status->reboot_number == vm->guest.reboot_number &&
        vm_orders_is_due(orders, &news->rebooted_ms, PROPOSE_AGAIN_MS)) {
        vm_orders_propose(orders, vm, node,
                          &(struct command){.kind = COMMAND_VM_REBOOTED,
                                            .vm = {.reboot_number = status->reboot_number}});
    }
    if (status) {
        tccp__guest_status__free_unpacked(status, NULL);
    }
}

/* Stops and reboots that the coordinator asks for, and the panics, hangs and failed boots that it
 * is told of. */
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/transport/timer.h"
#include "nodeagent/vm/vms_internal.h"

#include <string.h>

static void log_power(const struct vm_entry *entry, const char *event)
{
    log_event(LOG_NOTICE, event, "vm=%s", hex_short(digest_view(&entry->record.vm)).text);
}

static bool may_run(void *argument)
{
    const struct vm_entry *entry = argument;

    return entry->record.state == RECORD_RUNNING;
}

static bool waits_for_disk(void *argument)
{
    const struct vm_entry *entry = argument;

    return entry->guest->may_wait_for_disk &&
           (disk_set_problem(entry->disks) || run_watch_disk_is_late(&entry->guest->run_watch));
}

Tccp__BootCondition entry_boot_condition(const struct vm_entry *entry)
{
    const struct boot_watch *watch = &entry->guest->boot_watch;

    if (boot_watch_is_looping(watch)) {
        return TCCP__BOOT_CONDITION__BOOT_CONDITION_RESET_LOOP;
    }
    return boot_watch_is_silent(watch) ? TCCP__BOOT_CONDITION__BOOT_CONDITION_SILENT
                                       : TCCP__BOOT_CONDITION__BOOT_CONDITION_NONE;
}

static void on_boot_tick(void *argument)
{
    struct vm_entry *entry = argument;
    struct entry_guest *guest = entry->guest;
    const Tccp__BootCondition before = entry_boot_condition(entry);
    uint8_t byte;

    if (may_run(entry)) {
        boot_watch_tick(&guest->boot_watch, console_last(guest->console, &byte, 1) > 0);
    }
    if (boot_watch_needs_ticks(&guest->boot_watch)) {
        timer_start(guest->boot_timer, BOOT_WATCH_TICK_MS);
    }
    if (entry_boot_condition(entry) != before) {
        vms_tell_guest(entry);
    }
}

static void on_reset(struct entry_guest *guest)
{
    /* Starting a running timer again would let a fast loop put the tick off for ever. */
    if (!boot_watch_needs_ticks(&guest->boot_watch)) {
        timer_start(guest->boot_timer, BOOT_WATCH_TICK_MS);
    }
    boot_watch_reset(&guest->boot_watch);
}

static void boot_watch_begin(struct entry_guest *guest)
{
    guest->boot_watch = (struct boot_watch){0};
    timer_start(guest->boot_timer, BOOT_WATCH_TICK_MS);
}

static void run_condition_report(struct vm_entry *entry, Tccp__RunCondition before)
{
    const Tccp__RunCondition now = run_watch_condition(&entry->guest->run_watch);

    if (now != before) {
        log_power(entry,
                  now == TCCP__RUN_CONDITION__RUN_CONDITION_NONE ? "vm-responds" : "vm-hangs");
        vms_tell_guest(entry);
    }
}

static void on_run_state(void *argument, const struct qmp_reply *reply)
{
    struct vm_entry *entry = argument;
    const Tccp__RunCondition before = run_watch_condition(&entry->guest->run_watch);

    run_watch_answer(&entry->guest->run_watch,
                     reply->status == STATUS_OK ? qmp_value_string(reply->value, "status") : NULL);
    run_condition_report(entry, before);
}

static void on_run_tick(void *argument)
{
    struct vm_entry *entry = argument;
    struct entry_guest *guest = entry->guest;
    const Tccp__RunCondition before = run_watch_condition(&guest->run_watch);

    timer_start(guest->run_timer, RUN_WATCH_TICK_MS);
    if (!may_run(entry) || !entry->is_granted) {
        return;
    }
    if (run_watch_tick(&guest->run_watch, disk_set_ping(entry->disks))) {
        qmp_execute(vm_qmp(entry->qemu.handle), "query-status", NULL, -1, QMP_NO_TIMEOUT,
                    on_run_state, entry);
    }
    run_condition_report(entry, before);
}

static void on_rebooted(void *argument)
{
    struct vm_entry *entry = argument;
    struct guest_notes *notes = entry->guest->notes;

    log_power(entry, "vm-rebooted");
    entry->record.was_shut_down = false;
    boot_watch_begin(entry->guest);
    notes->reboot_done = notes->reboot_begun;
    notes->panicked_at_s = notes->panic_words_size = 0;
    vms_tell_guest(entry);
}

static void on_stop_due(void *argument)
{
    struct vm_entry *entry = argument;

    entry_end(entry, RECORD_ENDED, "stopped as asked%s",
              entry->record.was_shut_down ? "" : "; it had not shut down in time");
}

static void on_panicked(void *argument)
{
    struct vm_entry *entry = argument;
    struct guest_notes *notes = entry->guest->notes;

    log_power(entry, "vm-panicked");
    notes->panic_words_size =
        console_last(entry->guest->console, notes->panic_words, sizeof notes->panic_words);
    notes->panicked_at_s = time_wall_s();
    vms_tell_guest(entry);
}

enum status entry_power_open(struct vm_entry *entry, enum qmp_start start)
{
    static const struct power_handlers handlers = {may_run, waits_for_disk, on_rebooted,
                                                   on_stop_due, on_panicked};

    if (!entry->guest || !entry->guest->notes) {
        return STATUS_OK;
    }
    TRY(timer_new(entry->vms->config.loop, on_boot_tick, entry, &entry->guest->boot_timer));
    boot_watch_begin(entry->guest);
    TRY(timer_new(entry->vms->config.loop, on_run_tick, entry, &entry->guest->run_timer));
    timer_start(entry->guest->run_timer, RUN_WATCH_TICK_MS);
    return power_new(entry->vms->config.loop, entry->qemu.handle, start, &handlers, entry,
                     &entry->guest->power);
}

void entry_power_event(struct vm_entry *entry, const char *name)
{
    if (entry->guest && entry->guest->power) {
        power_on_event(entry->guest->power, name);
        if (strcmp(name, "RESET") == 0) {
            on_reset(entry->guest);
        }
    }
}

void entry_power_close(struct vm_entry *entry)
{
    if (entry->guest) {
        power_free(TAKE(entry->guest->power));
        timer_free(TAKE(entry->guest->run_timer));
    }
    if (entry->guest && entry->guest->boot_timer) {
        timer_free(TAKE(entry->guest->boot_timer));
    }
}

void entry_stop(struct vm_entry *entry, uint64_t grace_ms, bool may_wait_for_disk)
{
    /* A guest that has not begun would never see its button. */
    if (grace_ms == 0 || !entry->guest || !entry->guest->notes || !entry->record.is_whole) {
        entry_end(entry, RECORD_ENDED, "stopped as asked");
    } else if (entry->guest->power) {
        entry->guest->is_stopping = true;
        entry->guest->may_wait_for_disk = may_wait_for_disk;
        power_stop(entry->guest->power, grace_ms);
    }
    /* Else its monitor is being opened, and the command comes again. */
}

void entry_reboot(struct vm_entry *entry, const Tccp__VmCommand *command)
{
    struct entry_guest *guest = entry->guest;

    if (guest->power && command->number > guest->notes->reboot_done) {
        guest->notes->reboot_begun = command->number;
        guest->may_wait_for_disk = command->waits_for_disk;
        power_reboot(guest->power, command->grace_ms);
    }
}

bool entry_is_rebooting(const struct vm_entry *entry)
{
    return entry->guest && entry->guest->power && power_is_rebooting(entry->guest->power);
}

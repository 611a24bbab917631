/* Answers the queries that a VM's owners send over its console's channels. */
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "nodeagent/vm/vms_internal.h"

static void on_usage(void *argument, const struct vm_usage *usage)
{
    const struct vm_entry *entry = argument;
    OWN(bytes) struct bytes answer = {0};

    /* If this fails, the empty answer says so. */
    (void)!vm_usage_pack(usage, &answer);
    console_answer(entry->guest->console, QUERY_USAGE, bytes_view(&answer));
}

static void on_screen(void *argument, struct view png, const char *error)
{
    const struct vm_entry *entry = argument;

    if (error) {
        log_event(LOG_WARNING, "screen-not-read", "vm=%s error=\"%s\"",
                  hex_short(digest_view(&entry->record.vm)).text, error);
    }
    console_answer(entry->guest->console, QUERY_SCREENSHOT, png);
}

static bool guest_runs(const struct vm_entry *entry)
{
    return entry->qemu.is_ready &&
           (record_guest_runs(&entry->record) || entry->record.state == RECORD_LEAVING);
}

static bool on_query(void *argument, enum console_query query)
{
    struct vm_entry *entry = argument;
    struct entry_guest *guest = entry->guest;

    if (!guest_runs(entry)) {
        return false;
    }
    if (query == QUERY_USAGE) {
        usage_meter_ask(guest->meter);
        return true;
    }
    if (!guest->screen && screen_dump_new(vm_qmp(entry->qemu.handle), CONSOLE_ANSWER_SIZE_MAX,
                                          on_screen, entry, &guest->screen) != STATUS_OK) {
        return false;
    }
    screen_dump_start(guest->screen);
    return true;
}

void entry_queries_open(struct vm_entry *entry)
{
    struct entry_guest *guest = entry->guest;
    enum status status;

    /* A new agent learns the NICs of a VM that it found only from the VM's order. */
    if (!guest || !guest->is_ordered || guest->meter || !guest_runs(entry)) {
        return;
    }
    status = usage_meter_new(&(struct metered_vm){.loop = entry->vms->config.loop,
                                                  .launcher = entry->vms->launcher,
                                                  .qmp = vm_qmp(entry->qemu.handle),
                                                  .id = entry->record.vm,
                                                  .cards = guest->cards,
                                                  .card_count = guest->card_count,
                                                  .on_usage = on_usage,
                                                  .argument = entry},
                             &guest->meter);
    if (status == STATUS_OK) {
        console_set_answerer(guest->console, on_query, entry);
    }
}

void entry_queries_close(struct vm_entry *entry)
{
    struct entry_guest *guest = entry->guest;

    if (guest) {
        console_set_answerer(guest->console, NULL, NULL);
        usage_meter_free(TAKE(guest->meter));
        screen_dump_free(TAKE(guest->screen));
    }
}

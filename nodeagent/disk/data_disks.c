/*
 * How data disks come to a VM (docs/internals/protocol.md, section 13): at its start, while it
 * runs, and from an earlier agent.
 *
 * QEMU opens a disk before the coordinator hears of it. So whatever is committed has its socket in
 * QEMU, which no later agent could make again without giving up a store that may have written.
 */
#include "lib/base/protobuf.h"
#include "nodeagent/disk/disk_internal.h"
#include "nodeagent/disk/scratch_disk.h"

#include <string.h>

bool data_disks_have_reached(const struct disk_set *set, enum disk_phase phase)
{
    for (const struct attached_disk *disk = set->boot.next; disk; disk = disk->next) {
        if (disk->phase < phase) {
            return false;
        }
    }
    return true;
}

bool disk_set_is_busy(const struct disk_set *set)
{
    for (const struct attached_disk *disk = set ? set->boot.next : NULL; disk; disk = disk->next) {
        if (disk->is_busy) {
            return true;
        }
    }
    return false;
}

/* --- reports --- */

static void report_opening(const struct attached_disk *disk, Tccp__VmReport *report)
{
    const struct vm_record *record = disk->set->record;

    report->disk_id = protobuf_data(digest_view(&disk->id));
    report->number = disk->opening;
    uplink_report(disk_uplink(disk), &record->vm, record->generation, report);
}

void data_disk_report_attached(const struct attached_disk *disk)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    Tccp__DiskState state;

    report.event = TCCP__VM_EVENT__VM_EVENT_DISK_OPENED;
    report.disk = disk_state_to_message(&disk->opened, &state);
    report_opening(disk, &report);
}

void data_disk_report_not_attached(const struct attached_disk *disk, const char *why)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    report.event = TCCP__VM_EVENT__VM_EVENT_ATTACH_FAILED;
    report.detail = protobuf_string(why);
    report_opening(disk, &report);
}

/* --- what is wanted --- */

static struct second_disk_order *order_of(const struct attached_disk *disk)
{
    struct second_disk_orders *wanted = &disk->set->wanted;

    for (unsigned i = 0; i < wanted->count; i++) {
        if (digest_equal(&wanted->at[i].id, &disk->id)) {
            return &wanted->at[i];
        }
    }
    return NULL;
}

static void order_apply(struct attached_disk *disk, const struct second_disk_order *order)
{
    disk->slot = order->slot;
    memcpy(disk->name, order->name, sizeof disk->name);
    disk->opening = order->opening;
    disk->closing = order->closing;
    disk->order = order->order;
}

/* The guest may have it, so only disk_unplug.c can take it away while QEMU lives. */
static bool is_bound(const struct attached_disk *disk)
{
    return disk->has_run || !disk->set->record->is_whole || disk->phase == DISK_PLUGGED;
}

/* Not where an earlier agent began to open it: nobody knows how far that came. */
static bool is_wanted(const struct attached_disk *disk)
{
    const struct second_disk_order *order = order_of(disk);

    return order && (disk->slot == 0 || disk->slot == order->slot) &&
           (is_bound(disk) || order->opening == 0 || order->opening == disk->opening);
}

bool data_disks_compare(struct disk_set *set)
{
    bool agrees = true;

    if (set->survey_count > 0 || set->order_generation == 0) {
        return false;
    }
    for (struct attached_disk *disk = set->boot.next; disk; disk = disk->next) {
        const struct second_disk_order *order = order_of(disk);

        if (order && is_wanted(disk)) {
            order_apply(disk, order);
        } else {
            agrees &= !is_bound(disk);
        }
    }
    for (unsigned i = 0; i < set->wanted.count; i++) {
        const struct second_disk_order *order = &set->wanted.at[i];

        agrees &= order->opening != 0 || order->closing != 0 || disk_set_find(set, &order->id);
    }
    if (!agrees) {
        set->config.on_event(set->config.argument, DISK_EVENT_FAILED,
                             "its disks are not those that the coordinator remembers");
    } else {
        disk_set_store_keys(set);
    }
    return agrees;
}

/* The disk gets its origin. *ret_key is to be freed in either case. */
static enum status boxes_open(struct attached_disk *disk, const struct second_disk_order *order,
                              struct secret *ret_key)
{
    const struct view origin = second_disk_order_origin(order);

    TRY(disk_key_box_open(secret_view(&disk->set->box_key), &order->id, order->name, origin,
                          VIEW_OF_ARRAY(order->key_box), ret_key));
    return disk_origin_open(origin, secret_view(ret_key), &order->id, &disk->origin);
}

struct vm_origin_keys disk_set_origin_keys(struct disk_set *set)
{
    struct vm_origin_keys keys = {0};

    for (struct attached_disk *disk = set->boot.next; disk; disk = disk->next) {
        const struct second_disk_order *order = order_of(disk);
        OWN(secret) struct secret key = {0};

        /* An earlier agent has opened it. Without its passphrase QEMU refuses to go on. */
        if (disk->origin.blob.size == 0 && order && order->origin_size > 0 &&
            boxes_open(disk, order, &key) != STATUS_OK) {
            disk_log(disk, LOG_WARNING, "disk-origin-not-opened", "");
        }
        keys.of_slot[disk->slot] = secret_view(&disk->origin.passphrase);
    }
    return keys;
}

static enum status key_open(struct attached_disk *disk, const struct second_disk_order *order,
                            struct refusal *refusal)
{
    const enum status status = boxes_open(disk, order, &disk->key);

    return status == STATUS_UNTRUSTED
               ? refuse(refusal, REFUSAL_ORDER, "no owner of the VM has given it the key of %s",
                        order->name)
               : status;
}

enum status data_disks_order(struct disk_set *set, const struct second_disk_orders *orders,
                             struct refusal *refusal)
{
    set->wanted = *orders;
    for (unsigned i = 0; i < orders->count; i++) {
        struct attached_disk *disk = disk_set_append(set, &orders->at[i].id);

        order_apply(disk, &orders->at[i]);
        TRY(key_open(disk, &orders->at[i], refusal));
    }
    return STATUS_OK;
}

/* --- one that does not come --- */

static bool has_slot(const struct disk_set *set, unsigned slot)
{
    const struct attached_disk *disk = &set->boot;

    while (disk && disk->slot != slot) {
        disk = disk->next;
    }
    return disk != NULL;
}

/* Where an earlier agent has put it is not known, so all free slots are cleared. */
static void drop(struct attached_disk *disk)
{
    struct disk_set *set = disk->set;
    const bool may_be_open = disk->phase >= DISK_STORED;

    if (disk->store) {
        disk_client_ask(disk->store, DISK_REQUEST_DROP, NULL, NULL);
    }
    disk_forget(disk);
    for (unsigned slot = 1; may_be_open && set->config.qemu->is_ready && slot < DISK_SLOT_COUNT;
         slot++) {
        if (!has_slot(set, slot)) {
            vm_close_second_disk(set->config.qemu->handle, slot, NULL, NULL);
        }
    }
}

/* It costs a VM that is being started its start. One that runs goes on. */
static void fail(struct attached_disk *disk, const char *why)
{
    struct disk_set *set = disk->set;
    struct second_disk_order *order = order_of(disk);

    if (!set->record->is_whole) {
        disk_emit_failure(disk, DISK_EVENT_FAILED, why);
        return;
    }
    disk_log(disk, LOG_WARNING, "disk-not-attached", why);
    data_disk_report_not_attached(disk, why);
    if (order && is_wanted(disk)) {
        order->id = (struct digest){{0}}; /* Not again before it is asked for again. */
    }
    drop(disk);
}

static void fail_with(struct attached_disk *disk, enum status status, const struct refusal *refusal)
{
    if (!disk->set->record->is_whole) {
        disk_set_blame(disk->set, &disk->id, status, refusal);
    }
    fail(disk, failure_words(status, refusal).text);
}

/* --- its steps --- */

static void step_done(struct attached_disk *disk, enum disk_phase phase)
{
    struct disk_set *set = disk->set;

    disk->phase = phase;
    if (!set->record->is_whole) {
        if (phase == DISK_FETCHED) {
            disk_set_emit(set, DISK_EVENT_FETCHED);
        } else if (phase == DISK_STORED) {
            disk_set_emit(set, DISK_EVENT_STORED);
        } else {
            disk_set_emit(set, DISK_EVENT_IN_QEMU);
        }
        return;
    }
    if (phase == DISK_OPEN && disk->opening != 0) {
        data_disk_report_attached(disk);
        disk_set_emit(set, DISK_EVENT_STATUS);
    }
    disk_set_reconcile(set);
}

static bool is_ending(const struct disk_set *set)
{
    return set->record->state == RECORD_ENDING || set->record->state == RECORD_OVER;
}

static void on_fetched(void *argument, struct image_result *result)
{
    struct attached_disk *disk = argument;
    struct disk_set *set = disk->set;

    disk->is_busy = false;
    disk->fetch = NULL;
    disk->files = result->set;
    if (disk_uplink(disk)->is_closing) {
        return;
    }
    if (!is_ending(set) && result->status == STATUS_OK) {
        step_done(disk, DISK_FETCHED);
    } else if (!is_ending(set)) {
        fail_with(disk, result->status, &result->refusal);
    }
    disk_set_job_done(set);
}

static enum status fetch(struct attached_disk *disk)
{
    struct image_order order = {
        .origin = disk->origin.blob.size > 0 ? &disk->origin.blob : NULL,
        .location = disk->origin.location,
        .image_key = secret_view(&disk->origin.passphrase),
        .disk_size = disk->order.size,
    };

    disk_order_files(disk, &order);
    TRY(image_job_start(disk->set->config.image_jobs, &order, on_fetched, disk, &disk->fetch));
    image_job_set_vm(disk->fetch, disk->set->record);
    disk->set->job_count++;
    disk_restore_follow(disk);
    return STATUS_OK;
}

static void on_stored(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;

    disk->is_busy = false;
    if (is_ending(disk->set)) {
        return;
    }
    if (answer->status == STATUS_OK) {
        disk->opened = answer->state;
        step_done(disk, DISK_STORED);
    } else if (answer->status == STATUS_MALFORMED) {
        fail(disk, "the VM's tccp-disk is of a release without data disks: stop the VM first");
    } else {
        disk->found = answer->status == STATUS_REFUSED ? answer->state : disk->found;
        fail_with(disk, answer->status, answer->refusal);
    }
}

static enum status store(struct attached_disk *disk)
{
    TRY(disk_client_open_second(disk->set->boot.store, &disk->id, &disk->store));
    return disk_set_up(disk, &disk->files, on_stored);
}

static void on_qemu_done(void *argument, enum status status, const char *error)
{
    struct attached_disk *disk = argument;

    disk->is_busy = false;
    image_set_close(&disk->files);
    if (status == STATUS_OK) {
        step_done(disk, disk->phase == DISK_STORED ? DISK_OPEN : DISK_PLUGGED);
    } else {
        fail(disk, error);
    }
}

static bool may_step(const struct attached_disk *disk)
{
    const struct disk_set *set = disk->set;
    const enum record_state state = set->record->state;

    switch (disk->phase) {
    case DISK_NAMED:
        return state == RECORD_FETCHING || state == RECORD_RUNNING;
    case DISK_FETCHED:
        return (state == RECORD_ATTACHING || state == RECORD_RUNNING) && set->boot.store;
    case DISK_STORED:
        return (state == RECORD_ATTACHING || state == RECORD_RUNNING) && set->config.qemu->is_ready;
    case DISK_OPEN:
        /* A guest that runs gets it after the commit: disk_run.c. */
        return state == RECORD_ATTACHING;
    case DISK_PLUGGED:
    case DISK_FOUND:
        break;
    }
    return false;
}

static void step(struct attached_disk *disk)
{
    struct disk_set *set = disk->set;
    const struct guest_machine machine = set->config.machine(set->config.argument);
    enum status status = STATUS_OK;

    if (disk->phase == DISK_NAMED) {
        status = fetch(disk);
    } else if (disk->phase == DISK_FETCHED) {
        status = store(disk);
    } else if (disk->phase == DISK_STORED) {
        vm_open_second_disk(set->config.qemu->handle, &machine, disk->slot, disk->files.overlay,
                            disk->files.disk, secret_view(&disk->origin.passphrase), on_qemu_done,
                            disk);
    } else {
        vm_plug_second_disk(set->config.qemu->handle, &machine, disk->slot, disk->name,
                            on_qemu_done, disk);
    }
    disk->is_busy = status == STATUS_OK;
    if (status != STATUS_OK) {
        fail_with(disk, status, NULL);
    }
}

/* --- while the VM runs --- */

static void arrive(struct disk_set *set, const struct second_disk_order *order)
{
    struct attached_disk *disk = disk_set_append(set, &order->id);
    const struct guest_machine machine = set->config.machine(set->config.argument);
    struct refusal refusal = {0};
    enum status status;

    order_apply(disk, order);
    status = key_open(disk, order, &refusal);
    if (status != STATUS_OK) {
        fail_with(disk, status, &refusal);
    } else if (!guest_platform_plugs_disks(&machine.platform)) {
        fail(disk, "its board takes no disk while it runs: stop the VM first");
    }
}

static void wanted_follow(struct disk_set *set)
{
    for (struct attached_disk *disk = set->boot.next, *next; disk; disk = next) {
        next = disk->next;
        if (!disk->is_busy && !is_bound(disk) && !is_wanted(disk)) {
            disk_log(disk, LOG_NOTICE, "disk-dropped", "");
            drop(disk);
        } else if (disk->fetch && !is_wanted(disk)) {
            image_job_cancel(disk->fetch); /* An origin may take hours to come. */
        }
    }
    for (unsigned i = 0; set->storage && set->box_key.size > 0 && i < set->wanted.count; i++) {
        const struct second_disk_order *order = &set->wanted.at[i];

        if (!digest_is_zero(&order->id) && order->closing == 0 && !disk_set_find(set, &order->id) &&
            !has_slot(set, order->slot) && disk_try_claim(set->service, &order->id)) {
            arrive(set, order);
        }
    }
}

void data_disks_advance(struct disk_set *set)
{
    /* A migration takes the disks that its ticket has found. */
    if (set->record->state == RECORD_RUNNING && !set->config.is_migrating(set->config.argument)) {
        wanted_follow(set);
    }
    for (struct attached_disk *disk = set->boot.next, *next; disk; disk = next) {
        next = disk->next;
        if (!disk->is_busy && may_step(disk)) {
            step(disk);
        }
    }
}

void disk_set_cancel(struct disk_set *set)
{
    for (struct attached_disk *disk = set ? set->boot.next : NULL; disk; disk = disk->next) {
        if (disk->fetch) {
            image_job_cancel(disk->fetch);
        }
    }
}

/* --- from an earlier agent --- */

static void survey_answered(struct disk_set *set)
{
    set->survey_count--;
    if (!is_ending(set) && data_disks_compare(set)) {
        disk_set_emit(set, DISK_EVENT_MAY_RUN);
    }
}

static void on_surveyed(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;

    disk->has_run = answer->status != STATUS_NOT_READY;
    survey_answered(disk->set);
}

static void on_listed(void *argument, const struct disk_answer *answer)
{
    struct disk_set *set = argument;

    for (unsigned i = 0; answer->status == STATUS_OK && i < answer->seconds->count; i++) {
        struct attached_disk *disk;

        if (scratch_disk_has_id(&answer->seconds->ids[i])) {
            continue;
        }
        disk = disk_set_append(set, &answer->seconds->ids[i]);
        disk->phase = DISK_FOUND;
        ASSERT(disk_client_open_second(set->boot.store, &disk->id, &disk->store) == STATUS_OK);
        set->survey_count++;
        disk_client_ask(disk->store, DISK_REQUEST_CANCEL, NULL, NULL);
        disk_client_ask(disk->store, DISK_REQUEST_NOTE, on_surveyed, disk);
    }
    survey_answered(set);
}

void disk_set_adopt(struct disk_set *set)
{
    if (!set || !set->boot.store) {
        return;
    }
    /* A copy that the earlier agent had under way would slow the guest for nothing. */
    disk_client_ask(set->boot.store, DISK_REQUEST_CANCEL, NULL, NULL);
    set->survey_count++;
    disk_client_ask(set->boot.store, DISK_REQUEST_LIST, on_listed, set);
}

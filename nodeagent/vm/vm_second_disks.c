/*
 * How second disks come to a VM (docs/internals/protocol.md, section 13): at its start, while it
 * runs, and from an earlier agent.
 *
 * QEMU opens a disk before the coordinator hears of it. So whatever is committed has its socket in
 * QEMU, which no later agent could make again without giving up a store that may have written.
 */
#include "nodeagent/vm/vm_disk.h"

#include <stdio.h>
#include <string.h>

bool entry_seconds_have_reached(const struct vm_entry *entry, enum disk_phase phase)
{
    for (const struct entry_disk *disk = entry->disks->first.next; disk; disk = disk->next) {
        if (disk->phase < phase) {
            return false;
        }
    }
    return true;
}

bool entry_seconds_are_busy(const struct vm_entry *entry)
{
    for (const struct entry_disk *disk = entry->disks->first.next; disk; disk = disk->next) {
        if (disk->is_busy) {
            return true;
        }
    }
    return false;
}

bool entry_seconds_are_settled(const struct vm_entry *entry)
{
    for (const struct entry_disk *disk = entry->disks->first.next; disk; disk = disk->next) {
        if (disk->size == 0) {
            return false;
        }
    }
    return true;
}

/* --- what is wanted --- */

static struct second_disk_order *order_of(const struct entry_disk *disk)
{
    struct second_disk_orders *wanted = &disk->entry->disks->wanted;

    for (unsigned i = 0; i < wanted->count; i++) {
        if (digest_equal(&wanted->at[i].id, &disk->id)) {
            return &wanted->at[i];
        }
    }
    return NULL;
}

static void order_take(struct entry_disk *disk, const struct second_disk_order *order)
{
    disk->slot = order->slot;
    memcpy(disk->name, order->name, sizeof disk->name);
    disk->opening = order->opening;
    disk->order = order->order;
}

/* The guest may have it: it stays for as long as QEMU lives. */
static bool is_bound(const struct entry_disk *disk)
{
    return disk->has_run || !disk->entry->record.is_whole || disk->phase == DISK_PLUGGED;
}

/* Not where an earlier agent began to open it: nobody knows how far that came. */
static bool is_wanted(const struct entry_disk *disk)
{
    const struct second_disk_order *order = order_of(disk);

    return order && (disk->slot == 0 || disk->slot == order->slot) &&
           (is_bound(disk) || order->opening == 0 || order->opening == disk->opening);
}

bool entry_seconds_compare(struct vm_entry *entry)
{
    const struct entry_disks *disks = entry->disks;
    bool agrees = true;

    if (disks->survey_count > 0 || disks->order_generation == 0) {
        return false;
    }
    for (struct entry_disk *disk = disks->first.next; disk; disk = disk->next) {
        const struct second_disk_order *order = order_of(disk);

        if (order && is_wanted(disk)) {
            order_take(disk, order);
        } else {
            agrees &= !is_bound(disk);
        }
    }
    for (unsigned i = 0; i < disks->wanted.count; i++) {
        agrees &=
            disks->wanted.at[i].opening != 0 || entry_find_disk(entry, &disks->wanted.at[i].id);
    }
    if (!agrees) {
        entry_end(entry, RECORD_FAILED, "its disks are not those that the coordinator remembers");
    }
    return agrees;
}

/* The disk gets its origin. *ret_key is to be freed in either case. */
static enum status boxes_open(struct entry_disk *disk, const struct second_disk_order *order,
                              struct secret *ret_key)
{
    const struct view origin = second_disk_order_origin(order);

    TRY(disk_key_box_open(secret_view(&disk->entry->disks->box_key), &order->id, order->name,
                          origin, VIEW_OF_ARRAY(order->key_box), ret_key));
    return disk_origin_open(origin, secret_view(ret_key), &order->id, &disk->origin);
}

struct vm_origin_keys entry_seconds_lend_keys(struct vm_entry *entry)
{
    struct vm_origin_keys keys = {0};

    for (struct entry_disk *disk = entry->disks->first.next; disk; disk = disk->next) {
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

static enum status key_take(struct entry_disk *disk, const struct second_disk_order *order,
                            struct refusal *refusal)
{
    const enum status status = boxes_open(disk, order, &disk->key);

    return status == STATUS_UNTRUSTED
               ? refuse(refusal, REFUSAL_ORDER, "no owner of the VM has given it the key of %s",
                        order->name)
               : status;
}

enum status entry_seconds_ordered(struct vm_entry *entry, const struct second_disk_orders *orders,
                                  struct refusal *refusal)
{
    entry->disks->wanted = *orders;
    for (unsigned i = 0; i < orders->count; i++) {
        struct entry_disk *disk = entry_new_disk(entry, &orders->at[i].id);

        order_take(disk, &orders->at[i]);
        TRY(key_take(disk, &orders->at[i], refusal));
    }
    return STATUS_OK;
}

/* --- one that does not come --- */

static bool has_slot(const struct vm_entry *entry, unsigned slot)
{
    const struct entry_disk *disk = entry_first_disk(entry);

    while (disk && disk->slot != slot) {
        disk = disk->next;
    }
    return disk != NULL;
}

/* Where an earlier agent has put it is not known, so all free slots are cleared. */
static void drop(struct entry_disk *disk)
{
    struct vm_entry *entry = disk->entry;
    const bool may_be_open = disk->phase >= DISK_STORED;

    if (disk->store) {
        disk_client_drop(disk->store, NULL, NULL);
    }
    disk_forget(disk);
    for (unsigned slot = 1; may_be_open && entry->qemu.is_ready && slot < DISK_SLOT_COUNT; slot++) {
        if (!has_slot(entry, slot)) {
            vm_close_second_disk(entry->qemu.handle, slot);
        }
    }
}

/* It costs a VM that is being started its start. One that runs goes on. */
static void fail(struct entry_disk *disk, const char *why)
{
    struct vm_entry *entry = disk->entry;
    struct second_disk_order *order = order_of(disk);

    if (!entry->record.is_whole) {
        entry_end(entry, RECORD_FAILED, "%s: %s", disk_words(disk).text, why);
        return;
    }
    disk_log(disk, LOG_WARNING, "disk-not-attached", why);
    vms_tell_not_attached(disk, why);
    if (order && is_wanted(disk)) {
        order->id = (struct digest){{0}}; /* Not again before it is asked for again. */
    }
    drop(disk);
}

static void fail_with(struct entry_disk *disk, enum status status, const struct refusal *refusal)
{
    fail(disk, failure_words(status, refusal).text);
}

/* --- its steps --- */

static void step_done(struct entry_disk *disk, enum disk_phase phase)
{
    struct vm_entry *entry = disk->entry;

    disk->phase = phase;
    if (!entry->record.is_whole) {
        if (phase == DISK_FETCHED) {
            entry_try_start(entry);
        } else if (phase == DISK_STORED) {
            disk_stored_at_start(disk);
        } else {
            entry_try_attach(entry);
        }
        return;
    }
    if (phase == DISK_OPEN && disk->opening != 0) {
        vms_tell_attached(disk);
        vms_tell_guest(entry);
    }
    entry_disks_fit(entry);
}

static bool is_ending(const struct vm_entry *entry)
{
    return entry->record.state == RECORD_ENDING || entry->record.state == RECORD_OVER;
}

static void on_fetched(void *argument, struct image_result *result)
{
    struct entry_disk *disk = argument;
    struct vm_entry *entry = disk->entry;

    disk->is_busy = false;
    disk->fetch = NULL;
    disk->files = result->set;
    if (entry->vms->uplink.is_closing) {
        return;
    }
    if (!is_ending(entry) && result->status == STATUS_OK) {
        step_done(disk, DISK_FETCHED);
    } else if (!is_ending(entry)) {
        fail_with(disk, result->status, &result->refusal);
    }
    entry_answered(entry);
}

static enum status fetch(struct entry_disk *disk)
{
    struct image_order order = {
        .origin = disk->origin.blob.size > 0 ? &disk->origin.blob : NULL,
        .location = disk->origin.location,
        .image_key = secret_view(&disk->origin.passphrase),
        .disk_size = disk->order.size,
    };

    disk_order_files(disk, &order);
    TRY(image_job_start(disk->entry->vms->image_jobs, &order, on_fetched, disk, &disk->fetch));
    disk->entry->calls++;
    disk_restore_follow(disk);
    return STATUS_OK;
}

static void on_stored(void *argument, const struct disk_answer *answer)
{
    struct entry_disk *disk = argument;

    disk->is_busy = false;
    if (is_ending(disk->entry)) {
        return;
    }
    if (answer->status == STATUS_OK) {
        disk->opened = answer->state;
        step_done(disk, DISK_STORED);
    } else if (answer->status == STATUS_MALFORMED) {
        fail(disk, "the VM's tccp-disk is of a release without second disks: stop the VM first");
    } else {
        disk->found = answer->status == STATUS_REFUSED ? answer->state : disk->found;
        fail_with(disk, answer->status, answer->refusal);
    }
}

static enum status store(struct entry_disk *disk)
{
    TRY(disk_client_open_second(disk->entry->disks->first.store, &disk->id, &disk->store));
    return disk_set_up(disk, &disk->files, on_stored);
}

static void on_qemu_done(void *argument, enum status status, const char *error)
{
    struct entry_disk *disk = argument;

    disk->is_busy = false;
    image_set_close(&disk->files);
    if (status == STATUS_OK) {
        step_done(disk, disk->phase == DISK_STORED ? DISK_OPEN : DISK_PLUGGED);
    } else {
        fail(disk, error);
    }
}

static bool may_step(const struct entry_disk *disk)
{
    const struct vm_entry *entry = disk->entry;
    const enum record_state state = entry->record.state;

    switch (disk->phase) {
    case DISK_NAMED:
        return state == RECORD_FETCHING || state == RECORD_RUNNING;
    case DISK_FETCHED:
        return (state == RECORD_ATTACHING || state == RECORD_RUNNING) && entry->disks->first.store;
    case DISK_STORED:
        return (state == RECORD_ATTACHING || state == RECORD_RUNNING) && entry->qemu.is_ready;
    case DISK_OPEN:
        /* A guest that runs gets it after the commit: vm_disk_run.c. */
        return state == RECORD_ATTACHING;
    case DISK_PLUGGED:
    case DISK_FOUND:
        break;
    }
    return false;
}

static void step(struct entry_disk *disk)
{
    struct vm_entry *entry = disk->entry;
    const struct guest_machine machine = entry_machine(entry, &entry->manifest);
    enum status status = STATUS_OK;

    if (disk->phase == DISK_NAMED) {
        status = fetch(disk);
    } else if (disk->phase == DISK_FETCHED) {
        status = store(disk);
    } else if (disk->phase == DISK_STORED) {
        vm_open_second_disk(entry->qemu.handle, &machine, disk->slot, disk->files.overlay,
                            disk->files.disk, secret_view(&disk->origin.passphrase), on_qemu_done,
                            disk);
    } else {
        vm_plug_second_disk(entry->qemu.handle, &machine, disk->slot, disk->name, on_qemu_done,
                            disk);
    }
    disk->is_busy = status == STATUS_OK;
    if (status != STATUS_OK) {
        fail_with(disk, status, NULL);
    }
}

/* --- while the VM runs --- */

static void arrive(struct vm_entry *entry, const struct second_disk_order *order)
{
    struct entry_disk *disk = entry_new_disk(entry, &order->id);
    struct refusal refusal = {0};
    enum status status;

    order_take(disk, order);
    status = key_take(disk, order, &refusal);
    if (status != STATUS_OK) {
        fail_with(disk, status, &refusal);
    } else if (!guest_platform_plugs_disks(&entry->manifest.platform)) {
        fail(disk, "its board takes no disk while it runs: stop the VM first");
    }
}

static void wanted_follow(struct vm_entry *entry)
{
    struct entry_disks *disks = entry->disks;

    for (struct entry_disk *disk = disks->first.next, *next; disk; disk = next) {
        next = disk->next;
        if (!disk->is_busy && !is_bound(disk) && !is_wanted(disk)) {
            disk_log(disk, LOG_NOTICE, "disk-dropped", "");
            drop(disk);
        } else if (disk->fetch && !is_wanted(disk)) {
            image_job_cancel(disk->fetch); /* An origin may take hours to come. */
        }
    }
    for (unsigned i = 0; disks->folder && i < disks->wanted.count; i++) {
        const struct second_disk_order *order = &disks->wanted.at[i];

        if (!digest_is_zero(&order->id) && !entry_find_disk(entry, &order->id) &&
            !has_slot(entry, order->slot) && vms_free_disk(entry->vms, &order->id)) {
            arrive(entry, order);
        }
    }
}

void entry_seconds_advance(struct vm_entry *entry)
{
    /* A migration takes the disks that its ticket has found. */
    if (entry->record.state == RECORD_RUNNING && !entry_is_moving(entry)) {
        wanted_follow(entry);
    }
    for (struct entry_disk *disk = entry->disks->first.next, *next; disk; disk = next) {
        next = disk->next;
        if (!disk->is_busy && may_step(disk)) {
            step(disk);
        }
    }
}

void entry_seconds_cancel(struct vm_entry *entry)
{
    for (struct entry_disk *disk = entry->disks->first.next; disk; disk = disk->next) {
        if (disk->fetch) {
            image_job_cancel(disk->fetch);
        }
    }
}

/* --- from an earlier agent --- */

static void survey_answered(struct vm_entry *entry)
{
    entry->disks->survey_count--;
    if (!is_ending(entry) && entry_seconds_compare(entry)) {
        entry_keyed(entry);
    }
}

static void on_surveyed(void *argument, const struct disk_answer *answer)
{
    struct entry_disk *disk = argument;

    disk->has_run = answer->status != STATUS_NOT_READY;
    survey_answered(disk->entry);
}

static void on_listed(void *argument, const struct disk_answer *answer)
{
    struct vm_entry *entry = argument;

    for (unsigned i = 0; answer->status == STATUS_OK && i < answer->seconds->count; i++) {
        struct entry_disk *disk = entry_new_disk(entry, &answer->seconds->ids[i]);

        disk->phase = DISK_FOUND;
        ASSERT(disk_client_open_second(entry->disks->first.store, &disk->id, &disk->store) ==
               STATUS_OK);
        entry->disks->survey_count++;
        disk_client_cancel(disk->store, NULL, NULL);
        disk_client_note(disk->store, on_surveyed, disk);
    }
    survey_answered(entry);
}

void entry_seconds_survey(struct vm_entry *entry)
{
    entry->disks->survey_count++;
    disk_client_list(entry->disks->first.store, on_listed, entry);
}

/* A VM's disks that last, from the order to their stores, and at the VM's end
 * (docs/internals/protocol.md, section 13). */
#include "nodeagent/vm/vm_disk.h"

#include "lib/base/text.h"
#include "lib/protocol/vm/vm_keys.h"
#include "lib/transport/timer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* A fence ends QEMU and its store together, and the launcher's word says more than ours. */
enum { STORE_GONE_MS = 250 };

/* --- the list --- */

static void disk_init(struct entry_disk *disk, struct vm_entry *entry, const struct digest *id)
{
    *disk = (struct entry_disk){.entry = entry, .id = *id, .files = IMAGE_SET_NONE};
    ASSERT(timer_new(entry->vms->config.loop, disk_on_timer, disk, &disk->timer) == STATUS_OK);
}

static struct entry_disks *disks_of(struct vm_entry *entry)
{
    if (!entry->disks) {
        entry->disks = calloc(1, sizeof *entry->disks);
        ASSERT(entry->disks);
        disk_init(&entry->disks->first, entry, &entry->record.vm);
    }
    return entry->disks;
}

struct entry_disk *entry_find_disk(const struct vm_entry *entry, const struct digest *id)
{
    struct entry_disk *disk = entry_first_disk(entry);

    while (disk && !digest_equal(&disk->id, id)) {
        disk = disk->next;
    }
    return disk;
}

struct entry_disk *entry_new_disk(struct vm_entry *entry, const struct digest *id)
{
    struct entry_disk *last = &entry->disks->first;

    while (last->next) {
        last = last->next;
    }
    last->next = malloc(sizeof *last->next);
    ASSERT(last->next);
    disk_init(last->next, entry, id);
    return last->next;
}

/* What is told of its end stays. */
static void disk_empty(struct entry_disk *disk)
{
    disk_client_close(TAKE(disk->store));
    secret_free(&disk->key);
    disk_origin_free(&disk->origin);
    image_set_close(&disk->files);
    disk_snapshot_free(disk);
    if (disk->timer) {
        timer_free(TAKE(disk->timer));
    }
}

void disk_forget(struct entry_disk *disk)
{
    struct entry_disk *before = &disk->entry->disks->first;

    while (before->next != disk) {
        before = before->next;
    }
    before->next = disk->next;
    disk_empty(disk);
    free(disk);
}

void disk_log(const struct entry_disk *disk, enum log_level level, const char *event,
              const char *detail)
{
    log_event(level, event, "vm=%s%s%s detail=\"%s\"",
              hex_short(digest_view(&disk->entry->record.vm)).text,
              disk_is_second(disk) ? " disk=" : "",
              disk_is_second(disk) ? hex_short(digest_view(&disk->id)).text : "", detail);
}

struct disk_words disk_words(const struct entry_disk *disk)
{
    struct disk_words words;

    (void)snprintf(words.text, sizeof words.text, "its disk%s%s", disk->name[0] ? " " : "",
                   disk->name);
    return words;
}

void disk_fail(struct entry_disk *disk, const struct disk_answer *answer)
{
    if (answer->status == STATUS_REFUSED) {
        disk->found = answer->state;
    }
    entry_fail(disk->entry, disk_words(disk).text, answer->status, answer->refusal);
}

/* --- a start --- */

enum status entry_disks_ordered(struct vm_entry *entry, const struct launch_order *order,
                                struct view key, struct refusal *refusal)
{
    const struct disk_order *ordered;
    struct entry_disks *disks;

    if (!order->guest || !order->guest->request.guest->disk_lasts) {
        return STATUS_OK;
    }
    ordered = &order->guest->disk;
    disks = disks_of(entry);
    if (disks->box_key.size > 0) {
        return STATUS_OK;
    }
    TRY(vm_box_key(key, BOX_DISK_KEY, &entry->record.vm, &disks->box_key));
    disks->is_shared = ordered->storage[0] != '\0';
    disks->folder = vms_disk_folder(entry->vms, ordered->storage);
    if (entry->record.is_whole) {
        return STATUS_OK; /* Its stores have keys and files from an earlier agent. */
    }
    if (!disks->folder) {
        return refuse(refusal, REFUSAL_DISK_MISSING, "the node does not have the storage %s",
                      ordered->storage);
    }
    disks->first.order = *ordered;
    TRY(vm_disk_key(key, &entry->record.vm, &disks->first.key));
    return entry_seconds_ordered(entry, &order->guest->second_disks, refusal);
}

/* Another node's store still writes to it. */
static bool is_incoming(const struct entry_disk *disk)
{
    return disk->entry->record.migration != 0 && !disk->entry->record.is_whole;
}

void disk_order_files(const struct entry_disk *disk, struct image_order *order)
{
    const struct entry_disks *disks = disk->entry->disks;

    order->vm = disk->id;
    order->disk_folder = disks->folder;
    if (is_incoming(disk)) {
        order->disk_opening = disks->is_shared ? DISK_FILES_EXISTING : DISK_FILES_EMPTY;
    } else {
        order->disk_opening =
            disk->order.state.sequence == 0 ? DISK_FILES_ANY : DISK_FILES_EXISTING;
        order->restore = disk->order.restore;
    }
}

static void on_store_gone(void *argument)
{
    struct vm_entry *entry = argument;

    for (struct entry_disk *disk = entry_first_disk(entry); disk; disk = disk->next) {
        disk_client_close(TAKE(disk->store));
    }
    timer_start(entry->disks->first.timer, STORE_GONE_MS);
}

enum status entry_disks_started(struct vm_entry *entry, int store_fd)
{
    enum status status;

    if (store_fd < 0) {
        return entry->disks ? STATUS_NOT_FOUND : STATUS_OK;
    }
    status = disk_client_open(entry->vms->config.loop, store_fd, on_store_gone, entry,
                              &disks_of(entry)->first.store);
    if (status != STATUS_OK) {
        (void)close(store_fd);
    }
    return status;
}

enum status disk_set_up(struct entry_disk *disk, struct image_set *files, disk_on_answer on_answer)
{
    struct disk_setup setup;
    int pair[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) {
        return STATUS_IO;
    }
    setup = (struct disk_setup){
        .key = secret_view(&disk->key),
        .nbd_fd = pair[0],
        .size = disk->order.size,
        .remembered = is_incoming(disk) ? NULL : &disk->order.state,
    };
    memcpy(setup.files, files->store, sizeof setup.files);
    disk_client_setup(disk->store, &setup, on_answer, disk);
    (void)close(pair[0]);
    secret_free(&disk->key);
    files->overlay = pair[1];
    return STATUS_OK;
}

bool entry_disks_are_stored(const struct vm_entry *entry)
{
    return !entry->disks || (entry->disks->first.phase == DISK_STORED &&
                             entry_seconds_have_reached(entry, DISK_STORED));
}

void disk_stored_at_start(struct entry_disk *disk)
{
    vms_tell_opened(disk->entry);
    entry_try_attach(disk->entry);
}

static void on_opened(void *argument, const struct disk_answer *answer)
{
    struct entry_disk *disk = argument;

    if (disk->entry->record.state != RECORD_ATTACHING) {
        return;
    }
    if (answer->status != STATUS_OK) {
        disk_fail(disk, answer);
        return;
    }
    disk->phase = DISK_STORED;
    disk->opened = answer->state;
    disk_stored_at_start(disk);
}

enum status entry_disks_open(struct vm_entry *entry)
{
    if (entry->disks) {
        TRY(disk_set_up(&entry->disks->first, &entry->images, on_opened));
        entry_seconds_advance(entry);
    }
    return STATUS_OK;
}

/* --- the end --- */

static void on_last_state(void *argument, const struct disk_answer *answer)
{
    struct entry_disk *disk = argument;

    if (answer->status == STATUS_OK) {
        disk->last = answer->state;
    }
    disk_client_close(TAKE(disk->store));
    entry_answered(disk->entry);
}

bool entry_disks_close(struct vm_entry *entry)
{
    bool has_asked = false;

    for (struct entry_disk *disk = entry_first_disk(entry); disk; disk = disk->next) {
        if (disk->store) {
            has_asked = true;
            entry->calls++;
            disk_client_release(disk->store, on_last_state, disk);
        }
    }
    if (entry->disks && !has_asked) {
        for (struct entry_disk *disk = entry_first_disk(entry); disk; disk = disk->next) {
            disk_empty(disk);
        }
        secret_free(&entry->disks->box_key);
    }
    return has_asked;
}

void entry_disks_free(struct vm_entry *entry)
{
    struct entry_disks *disks = entry->disks;

    if (!disks) {
        return;
    }
    for (struct entry_disk *disk = disks->first.next, *next; disk; disk = next) {
        next = disk->next;
        disk_forget(disk);
    }
    disk_empty(&disks->first);
    secret_free(&disks->box_key);
    free(TAKE(entry->disks));
}

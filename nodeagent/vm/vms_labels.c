/*
 * Labels of disks (docs/internals/disk-protocol.md, "Labels"). The agent stores those that the
 * coordinator sends, and adds those of earlier eras to its inventory after a recovery. One thread
 * does both in order, so a search sees every label that came before it.
 */
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/perimeter/era.h"
#include "lib/transport/timer.h"
#include "nodeagent/disk/label_file.h"
#include "nodeagent/vm/vm_disk.h"

#include <stdlib.h>

enum {
    QUEUE_MAX = 4096,
    /* A directory that does not answer must not keep the node's VMs from being readopted. */
    SEARCH_PATIENCE_MS = 10000,
    LABEL_COUNT_MAX = 2048,
    LABELS_SIZE_MAX = 320 * 1024, /* bytes in one inventory, which has to fit into a frame */
};

struct vms_labels {
    struct worker *worker;
    struct timer *patience;
    bool is_searching;
};

/* --- storing --- */

struct label_write {
    struct disk_place place;
    uint64_t generation;
    struct bytes label;
    enum status status;
};

static void write_work(void *argument)
{
    struct label_write *job = argument;

    job->status = label_file_write(&job->place, job->generation, bytes_view(&job->label));
}

static void write_done(void *argument)
{
    struct label_write *job = argument;

    /* A disk that was never opened has no files, and nothing to lose. */
    if (job->status != STATUS_OK && job->status != STATUS_NOT_FOUND) {
        log_event(LOG_WARNING, "label-not-stored", "disk=%s reason=\"%s\"",
                  hex_short(digest_view(&job->place.disk)).text, status_text(job->status));
    }
    bytes_free(&job->label);
    free(job);
}

void vms_store_label(struct vms *vms, const struct disk_task *task, struct view label)
{
    struct label_write *job;

    if (!task->place.folder || label.size == 0 || label.size > LABEL_SIZE_MAX) {
        return;
    }
    job = malloc(sizeof *job);
    ASSERT(job);
    *job = (struct label_write){task->place, task->generation, {0}, STATUS_BUSY};
    if (bytes_copy(label, &job->label) != STATUS_OK ||
        worker_submit(vms->labels->worker, write_work, write_done, job) != STATUS_OK) {
        write_done(job);
    }
}

/* --- searching --- */

struct found_label {
    struct stored_label stored;
    bool is_in_use;
};

struct label_search {
    struct vms *vms;
    const char *directories[2];
    uint64_t era;
    struct table in_use; /* of struct digest: the disks of the VMs that are here */
    size_t count;
    struct found_label found[2 * LABEL_COUNT_MAX];
};

/* The disks of VMs that are here come first. A recovery forgets the latest changes, so the newest
 * of the other labels follow. */
static int compare_found(const void *left, const void *right)
{
    const struct found_label *one = left, *other = right;

    if (one->is_in_use != other->is_in_use) {
        return one->is_in_use ? -1 : 1;
    }
    return (one->stored.written_s < other->stored.written_s) -
           (one->stored.written_s > other->stored.written_s);
}

/* Keeps the first labels, as many as an inventory has room for. */
static void search_trim(struct label_search *search)
{
    size_t kept = 0, size = 0;

    qsort(search->found, search->count, sizeof search->found[0], compare_found);
    while (kept < search->count && kept < LABEL_COUNT_MAX &&
           size + search->found[kept].stored.label.size <= LABELS_SIZE_MAX) {
        size += search->found[kept++].stored.label.size;
    }
    while (search->count > kept) {
        bytes_free(&search->found[--search->count].stored.label);
    }
}

static void on_found(void *argument, struct stored_label *stored)
{
    struct label_search *search = argument;

    if (era_of(stored->generation) >= search->era) {
        return;
    }
    if (search->count == ARRAY_SIZE(search->found)) {
        search_trim(search);
    }
    search->found[search->count].is_in_use = table_find(&search->in_use, &stored->disk) != NULL;
    search->found[search->count++].stored = TAKE(*stored);
}

static void search_work(void *argument)
{
    struct label_search *search = argument;

    for (size_t i = 0; i < ARRAY_SIZE(search->directories); i++) {
        if (search->directories[i]) {
            label_files_read(search->directories[i], on_found, search);
        }
    }
    search_trim(search);
}

static void search_done(void *argument)
{
    struct label_search *search = argument;
    struct vms *vms = search->vms;
    ProtobufCBinaryData *labels = calloc(search->count + 1, sizeof *labels);
    struct digest *disk;

    ASSERT(labels);
    for (size_t i = 0; i < search->count; i++) {
        labels[i] = protobuf_data(bytes_view(&search->found[i].stored.label));
    }
    vms->labels->is_searching = false;
    if (!vms->uplink.is_closing) {
        timer_stop(vms->labels->patience);
        vms_send_inventory_with(vms, labels, search->count);
    }
    for (size_t i = 0; i < search->count; i++) {
        bytes_free(&search->found[i].stored.label);
    }
    while ((disk = table_first(&search->in_use))) {
        free(table_remove(&search->in_use, disk));
    }
    table_free(&search->in_use);
    free(labels);
    free(search);
}

static void note_disks_in_use(struct label_search *search)
{
    const struct vm_entry *entry;
    size_t cursor = 0;

    table_init(&search->in_use, sizeof(struct digest), 0);
    while ((entry = table_next(&search->vms->table, &cursor))) {
        for (const struct entry_disk *disk = entry_first_disk(entry); disk; disk = disk->next) {
            if (!table_find(&search->in_use, &disk->id)) {
                struct digest *id = malloc(sizeof *id);

                ASSERT(id);
                *id = disk->id;
                table_insert(&search->in_use, id);
            }
        }
    }
}

static void on_impatient(void *argument)
{
    log_event(LOG_WARNING, "labels-not-read", "text=\"a directory of disks does not answer\"");
    vms_send_inventory_with(argument, NULL, 0);
}

bool vms_search_labels(struct vms *vms)
{
    struct registrant_identity identity;
    struct label_search *search;

    if (!vms->launcher || uplink_identity(&vms->uplink, &identity) != STATUS_OK ||
        era_of(identity.registration_id) == 0) {
        return false;
    }
    timer_start(vms->labels->patience, SEARCH_PATIENCE_MS);
    if (vms->labels->is_searching) {
        return true;
    }
    search = calloc(1, sizeof *search);
    ASSERT(search);
    search->vms = vms;
    search->directories[0] = vms->config.disk_folder;
    search->directories[1] = vms->config.shared_folder;
    search->era = era_of(identity.registration_id);
    note_disks_in_use(search);
    vms->labels->is_searching = true;
    if (worker_submit(vms->labels->worker, search_work, search_done, search) != STATUS_OK) {
        search_done(search);
    }
    return true;
}

/* --- start and end --- */

enum status vms_labels_open(struct vms *vms)
{
    vms->labels = calloc(1, sizeof *vms->labels);
    if (!vms->labels) {
        return STATUS_NO_MEMORY;
    }
    TRY(timer_new(vms->config.loop, on_impatient, vms, &vms->labels->patience));
    return worker_open(vms->config.loop, 1, QUEUE_MAX, &vms->labels->worker);
}

void vms_labels_close(struct vms *vms)
{
    if (!vms->labels) {
        return;
    }
    if (vms->labels->worker) {
        worker_close(vms->labels->worker);
    }
    if (vms->labels->patience) {
        timer_free(vms->labels->patience);
    }
    free(TAKE(vms->labels));
}

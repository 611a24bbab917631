#include "nodeagent/disk/disk_labels.h"

#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/daemon/worker.h"
#include "lib/perimeter/era.h"
#include "lib/transport/timer.h"
#include "nodeagent/storage/label_file.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    QUEUE_MAX = 4096,
    FLUSH_POLL_US = 2000,
    /* A directory that does not answer must not keep the node's VMs from being readopted. */
    SEARCH_PATIENCE_MS = 10000,
    LABEL_COUNT_MAX = 2048,
    LABELS_SIZE_MAX = 320 * 1024, /* bytes in one inventory, which has to fit into a frame */
};

struct disk_labels {
    struct disk_labels_config config;
    struct worker *worker;
    struct timer *patience;
    bool is_searching;
    atomic_size_t unwritten_count;
};

/* --- storing --- */

struct label_write {
    struct disk_labels *labels;
    struct disk_place place;
    bool is_keys;
    uint64_t generation;
    struct bytes label;
    enum status status;
};

static void write_work(void *argument)
{
    struct label_write *job = argument;
    const struct view content = bytes_view(&job->label);

    job->status =
        job->is_keys
            ? disk_driver(&job->place)->write_record(&job->place, DISK_RECORD_KEYS, content)
            : label_file_write(&job->place, job->generation, content);
    job->labels->unwritten_count--;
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

/* Takes over the content. */
static void write_submit(struct disk_labels *labels, struct label_write write)
{
    struct label_write *job = malloc(sizeof *job);

    ASSERT(job);
    *job = write;
    job->labels = labels;
    if (job->status == STATUS_OK) {
        job->status = STATUS_BUSY;
        labels->unwritten_count++;
        if (worker_submit(labels->worker, write_work, write_done, job) == STATUS_OK) {
            return;
        }
        labels->unwritten_count--;
    }
    write_done(job);
}

void disk_labels_store(struct disk_labels *labels, const struct disk_task *task, struct view label)
{
    struct label_write write = {.place = task->place, .generation = task->generation};

    if (task->place.storage && label.size > 0 && label.size <= LABEL_SIZE_MAX) {
        write.status = bytes_copy(label, &write.label);
        write_submit(labels, write);
    }
}

void disk_labels_store_keys(struct disk_labels *labels, const struct disk_place *place,
                            const struct disk_keys *keys)
{
    struct label_write write = {.place = *place, .is_keys = true};

    write.status = disk_keys_build(keys, &write.label);
    write_submit(labels, write);
}

void disk_labels_flush(struct disk_labels *labels, uint64_t patience_ms)
{
    const uint64_t deadline_ms = time_boot_ms() + patience_ms;

    while (labels->unwritten_count > 0 && time_boot_ms() < deadline_ms) {
        (void)usleep(FLUSH_POLL_US);
    }
}

/* --- searching --- */

struct found_label {
    struct stored_label stored;
    bool is_in_use;
};

struct label_search {
    struct disk_labels *labels;
    uint64_t era;
    struct digest *in_use; /* sorted: the disks of the VMs that are here */
    size_t in_use_count;
    size_t count;
    struct found_label found[2 * LABEL_COUNT_MAX];
};

static int compare_ids(const void *left, const void *right)
{
    return memcmp(left, right, sizeof(struct digest));
}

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

static void on_found(void *argument, const struct digest *disk, time_t written_s,
                     struct view record)
{
    struct label_search *search = argument;
    struct stored_label stored = {.disk = *disk, .written_s = written_s};

    if (label_file_parse(record, &stored) != STATUS_OK ||
        era_of(stored.generation) >= search->era) {
        bytes_free(&stored.label);
        return;
    }
    if (search->count == ARRAY_SIZE(search->found)) {
        search_trim(search);
    }
    search->found[search->count].is_in_use = bsearch(disk, search->in_use, search->in_use_count,
                                                     sizeof *search->in_use, compare_ids) != NULL;
    search->found[search->count++].stored = stored;
}

static void search_work(void *argument)
{
    struct label_search *search = argument;
    const struct disk_labels_config *config = &search->labels->config;

    for (size_t i = 0; i < ARRAY_SIZE(config->storages); i++) {
        if (config->storages[i]) {
            config->storages[i]->driver->find_labels(config->storages[i], on_found, search);
        }
    }
    search_trim(search);
}

static void search_done(void *argument)
{
    struct label_search *search = argument;
    struct disk_labels *labels = search->labels;
    ProtobufCBinaryData *found = calloc(search->count + 1, sizeof *found);

    ASSERT(found);
    for (size_t i = 0; i < search->count; i++) {
        found[i] = protobuf_data(bytes_view(&search->found[i].stored.label));
    }
    labels->is_searching = false;
    if (!labels->config.uplink->is_closing) {
        timer_stop(labels->patience);
        labels->config.on_labels(labels->config.argument, found, search->count);
    }
    for (size_t i = 0; i < search->count; i++) {
        bytes_free(&search->found[i].stored.label);
    }
    free(found);
    free(search->in_use);
    free(search);
}

static void on_impatient(void *argument)
{
    const struct disk_labels *labels = argument;

    log_event(LOG_WARNING, "labels-not-read", "text=\"a directory of disks does not answer\"");
    labels->config.on_labels(labels->config.argument, NULL, 0);
}

void disk_labels_search(struct disk_labels *labels, uint64_t era, struct digest *in_use,
                        size_t in_use_count)
{
    struct label_search *search;

    timer_start(labels->patience, SEARCH_PATIENCE_MS);
    if (labels->is_searching) {
        free(in_use);
        return;
    }
    qsort(in_use, in_use_count, sizeof *in_use, compare_ids);
    search = calloc(1, sizeof *search);
    ASSERT(search);
    search->labels = labels;
    search->era = era;
    search->in_use = in_use;
    search->in_use_count = in_use_count;
    labels->is_searching = true;
    if (worker_submit(labels->worker, search_work, search_done, search) != STATUS_OK) {
        search_done(search);
    }
}

/* --- start and end --- */

DEFINE_OWN_POINTER(disk_labels, disk_labels_close)

enum status disk_labels_open(const struct disk_labels_config *config,
                             struct disk_labels **ret_labels)
{
    OWN(disk_labels) struct disk_labels *labels = calloc(1, sizeof *labels);

    if (!labels) {
        return STATUS_NO_MEMORY;
    }
    labels->config = *config;
    TRY(timer_new(config->loop, on_impatient, labels, &labels->patience));
    TRY(worker_open(config->loop, 1, QUEUE_MAX, &labels->worker));
    *ret_labels = TAKE(labels);
    return STATUS_OK;
}

void disk_labels_close(struct disk_labels *labels)
{
    if (!labels) {
        return;
    }
    worker_close(labels->worker);
    timer_free(labels->patience);
    free(labels);
}

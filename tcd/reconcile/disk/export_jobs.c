#include "tcd/reconcile/disk/export_jobs.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/protocol/disk/disk_export.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/reconcile/base/record_map.h"
#include "tcd/reconcile/disk/disk_commands.h"

#include <stdio.h>

enum {
    EXPORT_AGAIN_MS = 1000,
    ABANDONED_MS = 5000, /* without a question; what its node has said may not hold any more */
};

struct export_record {
    struct digest disk;
    uint64_t number, node; /* of its snapshot, or 0; the id of the node that was told */
    uint64_t asked_ms, sent_ms;
    struct copy_progress progress;
    bool through_store, has_failed;
    char waits_for[CORE_DETAIL_LENGTH_MAX + 1];
    uint64_t stored_size;                       /* of the archive, once the image store has it */
    char text[DISK_EXPORT_PATH_LENGTH_MAX + 1]; /* why; else the folder, once the files are there */
};

struct export_jobs {
    struct reconcile_context *context;
    struct store_logins store_logins;
    struct record_map *records;
};

struct export_jobs *export_jobs_new(struct reconcile_context *context,
                                    struct store_logins store_logins)
{
    struct export_jobs *exports = context_allocate(context, sizeof *exports);

    *exports = (struct export_jobs){.context = context, .store_logins = store_logins};
    exports->records = record_map_new(context, RECORD_PER_DISK, sizeof(struct export_record), NULL);
    return exports;
}

static struct export_record *record_get(struct export_jobs *exports, const struct disk *disk)
{
    return record_map_get(exports->records, &disk->id);
}

static const struct vm_snapshot *find_ready(const struct disk *disk, uint64_t number)
{
    for (unsigned i = 0; i < disk->snapshots.count; i++) {
        if (disk->snapshots.items[i].number == number &&
            disk->snapshots.items[i].status == SNAPSHOT_READY) {
            return &disk->snapshots.items[i];
        }
    }
    return NULL;
}

/* Agents of earlier releases know neither disks nor these commands. */
static const struct node *find_exporter(struct export_jobs *exports, const struct disk *disk)
{
    const uint64_t before = record_get(exports, disk)->node;
    const struct node *node = snapshots_holder(context_registry(exports->context), disk,
                                               before ? before : disk->vm->owner.node);

    return node && guest_format_has(node->host.guest_version, FEATURE_SETUP) &&
                   context_reaches(exports->context, node)
               ? node
               : NULL;
}

static enum status export_send(struct export_jobs *exports, const struct disk *disk,
                               const struct node *node, Tccp__VmAction action, uint64_t number,
                               bool through_store, struct refusal *ret_refusal)
{
    OWN(image_store) struct image_store store = {.url = ""};

    if (through_store) {
        TRY(store_logins_of_nodes(&exports->store_logins, &store, ret_refusal));
    }
    disk_commands_send(exports->context, disk, node, action, number, *store.login ? &store : NULL);
    return STATUS_OK;
}

enum status export_jobs_poll(struct export_jobs *exports, const struct disk *disk, uint64_t number,
                             bool through_store, struct export_progress *ret_progress,
                             struct refusal *ret_refusal)
{
    const struct vm_snapshot *snapshot = find_ready(disk, number);
    struct export_record *record;
    const struct node *node;
    bool is_asked_for;

    if (!snapshot) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "that snapshot is gone, or not ready");
    }
    *ret_progress =
        (struct export_progress){.folder = "", .waits_for = "", .state = snapshot->state};
    record = record_get(exports, disk);
    node = find_exporter(exports, disk);
    is_asked_for = exports->context->now_ms - record->asked_ms < ABANDONED_MS &&
                   find_ready(disk, record->number);
    if (!node || (is_asked_for && record->number != number)) {
        ret_progress->waits_for =
            node ? "another export of the VM" : "a good node that reaches its disk";
        return STATUS_OK;
    }
    if (!is_asked_for || record->node != node->id || record->through_store != through_store) {
        *record = (struct export_record){
            .disk = disk->id, .number = number, .node = node->id, .through_store = through_store};
        log_event(LOG_NOTICE, "export-asked", "vm=%s snapshot=%s node=%s",
                  hex_short(digest_view(&disk->vm->id)).text, snapshot->name.text, node->name.text);
    }
    record->asked_ms = exports->context->now_ms;
    if (record->has_failed) {
        record->number = 0;
        return refuse(ret_refusal, REFUSAL_EXPORT, "%s", record->text);
    }
    if (!record->text[0] && record->stored_size == 0 &&
        context_is_due(exports->context, &record->sent_ms, EXPORT_AGAIN_MS)) {
        TRY(export_send(exports, disk, node, TCCP__VM_ACTION__VM_ACTION_EXPORT, number,
                        through_store, ret_refusal));
    }
    ret_progress->folder = record->text;
    ret_progress->stored_size = record->stored_size;
    ret_progress->waits_for = record->waits_for;
    ret_progress->copy = record->progress;
    return STATUS_OK;
}

void export_jobs_release(struct export_jobs *exports, const struct disk *disk, uint64_t number,
                         bool through_store)
{
    const struct node *node = find_ready(disk, number) ? find_exporter(exports, disk) : NULL;

    if (!node || export_send(exports, disk, node, TCCP__VM_ACTION__VM_ACTION_UNEXPORT, number,
                             through_store, NULL) != STATUS_OK) {
        return;
    }
    if (record_get(exports, disk)->number == number) {
        record_get(exports, disk)->number = 0;
    }
}

void export_jobs_collect(struct export_jobs *exports, const struct disk *disk,
                         const struct node *node)
{
    struct export_record *record = record_get(exports, disk);

    if (disk->vm && record->through_store && record->number != 0 &&
        !find_ready(disk, record->number) &&
        export_send(exports, disk, node, TCCP__VM_ACTION__VM_ACTION_UNEXPORT, record->number, true,
                    NULL) == STATUS_OK) {
        record->number = 0;
    }
}

void export_jobs_receive(struct export_jobs *exports, const struct disk *disk,
                         const struct node *node, const Tccp__VmReport *report, const char *detail)
{
    struct export_record *record = record_get(exports, disk);

    if (record->node != node->id || record->number != report->number) {
        return;
    }
    record->waits_for[0] = '\0';
    if (report->event == TCCP__VM_EVENT__VM_EVENT_EXPORTING) {
        if (*report->detail) {
            (void)snprintf(record->waits_for, sizeof record->waits_for, "the image store (%s)",
                           detail);
        }
        record->progress = (struct copy_progress){
            report->copied_size,
            report->copy_size > report->copied_size ? report->copy_size : report->copied_size};
        return;
    }
    if (report->event == TCCP__VM_EVENT__VM_EVENT_EXPORTED && report->stored_size > 0) {
        record->stored_size = record->through_store ? report->stored_size : 0;
        return;
    }
    record->has_failed = report->event != TCCP__VM_EVENT__VM_EVENT_EXPORTED ||
                         !disk_export_path_is_good(report->folder);
    (void)snprintf(record->text, sizeof record->text, "%s",
                   record->has_failed ? detail : report->folder);
}

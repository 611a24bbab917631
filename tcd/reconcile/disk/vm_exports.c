#include "tcd/reconcile/disk/vm_exports.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/reconcile/image/store_logins.h"
#include "tcd/reconcile/vm_orders_internal.h"

#include <stdio.h>

enum {
    EXPORT_AGAIN_MS = 1000,
    ABANDONED_MS = 5000, /* without a question; what its node has said may not hold any more */
};

static struct export_news *news_of(struct vm_orders *orders, const struct disk *disk)
{
    return &vm_disks_news(orders, disk)->export;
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
static const struct node *find_exporter(struct vm_orders *orders, const struct disk *disk)
{
    const uint64_t before = news_of(orders, disk)->node;
    const struct node *node =
        snapshots_holder(vm_orders_registry(orders), disk, before ? before : disk->vm->owner.node);

    return node && guest_format_has(node->host.guest_version, FEATURE_SETUP) &&
                   node_link_reaches(&orders->config.nodes, node->registration.id)
               ? node
               : NULL;
}

static enum status export_tell(struct vm_orders *orders, const struct disk *disk,
                               const struct node *node, Tccp__VmAction action, uint64_t number,
                               bool through_store, struct refusal *ret_refusal)
{
    OWN(image_store) struct image_store store = {.url = ""};

    if (through_store) {
        TRY(store_logins_of_nodes(&orders->config.store_logins, &store, ret_refusal));
    }
    vm_disks_tell_export(orders, disk, node, action, number, *store.login ? &store : NULL);
    return STATUS_OK;
}

enum status vm_exports_ask(struct vm_orders *orders, const struct disk *disk, uint64_t number,
                           bool through_store, struct export_progress *ret_progress,
                           struct refusal *ret_refusal)
{
    const struct vm_snapshot *snapshot = find_ready(disk, number);
    struct export_news *news;
    const struct node *node;
    bool is_asked_for;

    if (!snapshot) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "that snapshot is gone, or not ready");
    }
    *ret_progress =
        (struct export_progress){.folder = "", .waits_for = "", .state = snapshot->state};
    news = news_of(orders, disk);
    node = find_exporter(orders, disk);
    is_asked_for = orders->now_ms - news->asked_ms < ABANDONED_MS && find_ready(disk, news->number);
    if (!node || (is_asked_for && news->number != number)) {
        ret_progress->waits_for =
            node ? "another export of the VM" : "a good node that reaches its disk";
        return STATUS_OK;
    }
    if (!is_asked_for || news->node != node->id || news->through_store != through_store) {
        *news = (struct export_news){
            .number = number, .node = node->id, .through_store = through_store};
        log_event(LOG_NOTICE, "export-asked", "vm=%s snapshot=%s node=%s",
                  hex_short(digest_view(&disk->vm->id)).text, snapshot->name.text, node->name.text);
    }
    news->asked_ms = orders->now_ms;
    if (news->has_failed) {
        news->number = 0;
        return refuse(ret_refusal, REFUSAL_EXPORT, "%s", news->text);
    }
    if (!news->text[0] && news->stored_size == 0 &&
        vm_orders_is_due(orders, &news->told_ms, EXPORT_AGAIN_MS)) {
        TRY(export_tell(orders, disk, node, TCCP__VM_ACTION__VM_ACTION_EXPORT, number,
                        through_store, ret_refusal));
    }
    ret_progress->folder = news->text;
    ret_progress->stored_size = news->stored_size;
    ret_progress->copy = news->progress;
    return STATUS_OK;
}

void vm_exports_release(struct vm_orders *orders, const struct disk *disk, uint64_t number,
                        bool through_store)
{
    const struct node *node = find_ready(disk, number) ? find_exporter(orders, disk) : NULL;

    if (!node || export_tell(orders, disk, node, TCCP__VM_ACTION__VM_ACTION_UNEXPORT, number,
                             through_store, NULL) != STATUS_OK) {
        return;
    }
    if (news_of(orders, disk)->number == number) {
        news_of(orders, disk)->number = 0;
    }
}

void vm_exports_collect(struct vm_orders *orders, const struct disk *disk, const struct node *node)
{
    struct export_news *news = news_of(orders, disk);

    if (disk->vm && news->through_store && news->number != 0 && !find_ready(disk, news->number) &&
        export_tell(orders, disk, node, TCCP__VM_ACTION__VM_ACTION_UNEXPORT, news->number, true,
                    NULL) == STATUS_OK) {
        news->number = 0;
    }
}

void vm_exports_heard(struct vm_orders *orders, const struct disk *disk, const struct node *node,
                      const Tccp__VmReport *report, const char *detail)
{
    struct export_news *news = news_of(orders, disk);

    if (news->node != node->id || news->number != report->number) {
        return;
    }
    if (report->event == TCCP__VM_EVENT__VM_EVENT_EXPORTING) {
        news->progress = (struct copy_progress){
            report->copied_size,
            report->copy_size > report->copied_size ? report->copy_size : report->copied_size};
        return;
    }
    if (report->event == TCCP__VM_EVENT__VM_EVENT_EXPORTED && report->stored_size > 0) {
        news->stored_size = news->through_store ? report->stored_size : 0;
        return;
    }
    news->has_failed = report->event != TCCP__VM_EVENT__VM_EVENT_EXPORTED ||
                       !disk_export_path_is_good(report->folder);
    (void)snprintf(news->text, sizeof news->text, "%s", news->has_failed ? detail : report->folder);
}

#include "tcd/reconcile/disk/vm_storage.h"

#include "lib/protocol/disk/storage_role.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/index.h"

#include <string.h>

enum { SAMPLE_COUNT_MAX = 16 }; /* for one directory */

struct sample {
    struct reconcile_context *context;
    const struct node *node;
    const char *storage; /* empty: the node's directory of local disks */
    unsigned count;
};

static void sample_add(struct sample *sample, const struct digest *id, uint64_t overlay_generation)
{
    if (sample->count < SAMPLE_COUNT_MAX) {
        sample->count++;
        context_send_action(sample->context, id, overlay_generation, sample->node,
                            TCCP__VM_ACTION__VM_ACTION_EXPECT);
    }
}

/* A disk that never had a writer may have no files. */
static void sample_disk(struct sample *sample, const struct disk *disk)
{
    if (disk->state.writer != 0 && (!disk_is_deleted(disk) || disk->is_to_erase) &&
        strcmp(disk->storage, sample->storage) == 0 &&
        (disk->storage[0] || disk->node == sample->node->id)) {
        sample_add(sample, &disk->id, 0);
    }
}

static void sample_local(struct reconcile_context *context, const struct node *node)
{
    struct sample sample = {context, node, "", 0};
    const struct disk *disk;
    size_t cursor = 0;

    while ((disk = registry_node_disk_next(context_registry(context), node->id, &cursor))) {
        sample_disk(&sample, disk);
    }
}

static void sample_shared(struct reconcile_context *context, const struct node *node,
                          const char *storage)
{
    const struct registry *registry = context_registry(context);
    struct sample sample = {context, node, storage, 0};
    const struct disk *disk;
    const struct vm *vm;
    size_t cursor = 0;

    while (sample.count < SAMPLE_COUNT_MAX && (vm = registry_vm_next(registry, &cursor))) {
        if (vm_disk_lasts(vm)) {
            sample_disk(&sample, &vm->disk);
        } else if (vm->policy.may_migrate && !vm_has_ended(vm) && !vm_disk_is_copied(vm) &&
                   strcmp(registry_node(registry, vm->owner.node)->host.storage, storage) == 0) {
            sample_add(&sample, &vm->id, vm->start_generation);
        }
    }
    cursor = 0;
    while (sample.count < SAMPLE_COUNT_MAX &&
           (disk = registry_second_disk_next(registry, &cursor))) {
        sample_disk(&sample, disk);
    }
}

void vm_storage_name_files(struct reconcile_context *context, const struct node *node,
                           const Tccp__HostReport *report)
{
    if ((report->unmarked & 1U << STORAGE_SHARED) != 0 && report->storage[0]) {
        sample_shared(context, node, report->storage);
    }
    if ((report->unmarked & 1U << STORAGE_LOCAL) != 0) {
        sample_local(context, node);
    }
}

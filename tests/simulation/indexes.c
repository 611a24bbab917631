/* After each command, a walk over everything checks the index by node, and that the leader's
 * schedule visits each VM and disk that has work. */
#include "tests/simulation/world.h"

#include "tcd/core/disk/disk_heirs.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/index.h"
#include "tcd/core/vm/pending.h"
#include "tcd/reconcile/base/schedule.h"

struct watcher {
    struct schedule schedule;
    const struct registry *registry;
    size_t found_count; /* of visits in this tick that found work */
};

static bool belongs_to(const struct disk *disk, uint64_t node)
{
    return disk->node == node ||
           (!disk->is_data && (disk->vm->owner.node == node || disk->vm->peer.node == node));
}

static bool index_is_exact(const struct registry *registry, uint64_t node)
{
    const struct disk *disk;
    size_t listed = 0, expected = 0;

    for (size_t cursor = 0; (disk = registry_node_disk_next(registry, node, &cursor)); listed++) {
        if (registry_disk(registry, &disk->id) != disk || !belongs_to(disk, node)) {
            return false;
        }
    }
    for (size_t cursor = 0; (disk = registry_disk_next(registry, &cursor));) {
        expected += belongs_to(disk, node);
    }
    return listed == expected;
}

static bool has_work(const struct registry *registry, const struct disk *disk)
{
    struct pending pending[PENDING_COUNT_MAX];

    return disk_heir(registry, disk) ||
           (disk->is_data ? !disk->vm && pending_of_detached(registry, disk, pending) > 0
                          : pending_of_vm(registry, disk->vm, pending) > 0);
}

static uint64_t visit(void *argument, const struct digest *id)
{
    struct watcher *watcher = argument;
    const struct disk *disk = registry_disk(watcher->registry, id);

    if (!disk || !has_work(watcher->registry, disk)) {
        return AGENDA_NEVER;
    }
    watcher->found_count++;
    return 0;
}

static uint64_t stopped_clock(void)
{
    return 0;
}

static size_t work_found_by_schedule(const struct registry *registry)
{
    static struct watcher watcher;

    if (!watcher.registry) {
        schedule_init(&watcher.schedule, &(struct schedule_callbacks){.visit = visit,
                                                                      .now_ms = stopped_clock,
                                                                      .argument = &watcher});
    }
    if (registry != watcher.registry ||
        registry_revision(registry) != watcher.schedule.revision + 1) {
        schedule_clear(&watcher.schedule);
    }
    watcher.registry = registry;
    watcher.found_count = 0;
    schedule_tick(&watcher.schedule, registry, 0);
    return watcher.found_count;
}

void indexes_check(struct world *world, const struct registry *registry)
{
    const struct node *node;
    const struct disk *disk;
    size_t work_count = 0;

    for (size_t cursor = 0; (node = registry_node_next(registry, &cursor));) {
        if (!index_is_exact(registry, node->id)) {
            world_fail(world, "the index of %s differs from the state", node->name.text);
        }
    }
    for (size_t cursor = 0; (disk = registry_disk_next(registry, &cursor));) {
        work_count += has_work(registry, disk);
    }
    if (work_found_by_schedule(registry) != work_count) {
        world_fail(world, "the schedule misses work at revision %llu",
                   (unsigned long long)registry_revision(registry));
    }
}

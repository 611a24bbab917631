/*
 * The folders in which disks and their snapshots lie: one on each host, and the shared one. What an
 * agent does there is played after nodeagent/storage/storage.h. That nothing is removed which
 * is needed, and at last everything that is not, is noticed here.
 */
#include "tests/simulation/world.h"

#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"

#include <string.h>

struct folder *folder_of(struct world *world, unsigned host, unsigned disk)
{
    return &world->folders[disk][world->oracle.is_local[disk] ? host : HOST_COUNT];
}

static unsigned home_of(const struct registry *registry, const struct disk *disk)
{
    return disk_is_local(disk) ? world_host_number(registry, disk->node) : HOST_COUNT;
}

/* With number 0: a free one. */
static struct snapshot_files *snapshot_in(struct folder *folder, uint64_t number)
{
    for (unsigned i = 0; i < SNAPSHOT_FILES_MAX; i++) {
        if (folder->snapshots[i].number == number) {
            return &folder->snapshots[i];
        }
    }
    return NULL;
}

static bool is_named(const uint32_t ready[SNAPSHOT_NAME_COUNT], uint64_t number)
{
    for (unsigned i = 0; i < SNAPSHOT_NAME_COUNT; i++) {
        if (ready[i] == number) {
            return true;
        }
    }
    return false;
}

/* ---- what holds ---- */

void folders_check(struct world *world, const struct registry *registry, const struct disk *disk)
{
    const unsigned number = disk_number_of(disk);

    for (unsigned i = 0; i < disk->snapshots.count; i++) {
        const struct vm_snapshot *snapshot = &disk->snapshots.items[i];

        /* The host of a detached disk may have been forgotten. */
        if (snapshot->status == SNAPSHOT_READY &&
            (home_of(registry, disk) < HOST_COUNT) == disk_is_local(disk) &&
            !snapshot_in(&world->folders[number][home_of(registry, disk)], snapshot->number)) {
            world_fail(world, "the files of snapshot %u are not where its disk %u is",
                       (unsigned)snapshot->number, number);
        }
    }
}

static bool holds_all_of(const struct files *files, const struct files *other)
{
    return files != other && files->sequence >= other->sequence &&
           files->chains[other->sequence] == other->chains[other->sequence];
}

/* Before the disk's files on this host go. */
static void check_loss(struct world *world, unsigned host, unsigned disk)
{
    const struct files *files = &folder_of(world, host, disk)->disk;
    const struct disk *known = oracle_disk(world, disk);
    const struct node *node = world_node(oracle_registry(world), host);
    bool has_other = files->sequence == 0 || world->oracle.has_given_up[disk];

    if (disk_is_deleted(known)) {
        return;
    }
    for (unsigned place = 0; place < HOST_COUNT; place++) {
        has_other |= holds_all_of(&world->folders[disk][place].disk, files);
    }
    if (!has_other || !disk_is_local(known) ||
        (node && (node->id == known->node || node->id == known->spare))) {
        world_fail(world, "host %u erases files of disk %u that is needed", host, disk);
    }
}

static bool is_tidy(const struct folder *folder, const struct disk *disk)
{
    unsigned count = 0;

    for (unsigned i = 0; i < SNAPSHOT_FILES_MAX; i++) {
        count += folder->snapshots[i].number != 0;
    }
    for (unsigned i = 0; i < disk->snapshots.count; i++) {
        count -= disk->snapshots.items[i].status == SNAPSHOT_READY;
    }
    return count == 0;
}

/* But on a host that was given up at some time. */
bool folders_are_tidy(const struct world *world, const struct registry *registry,
                      const struct disk *disk)
{
    const unsigned home = home_of(registry, disk);

    for (unsigned place = 0; place <= HOST_COUNT; place++) {
        const struct folder *folder = &world->folders[disk_number_of(disk)][place];

        if (place == home && !disk_is_deleted(disk)) {
            if (disk->vm && !is_tidy(folder, disk)) {
                return false;
            }
        } else if (folder->is_made &&
                   !(place < HOST_COUNT ? world->oracle.was_out[place] : disk->is_to_erase)) {
            return false;
        }
    }
    return !snapshot_wanted(disk) && !leftovers_await_erasure(registry, disk);
}

/* ---- what agents do ---- */

void folder_erase(struct world *world, unsigned host, unsigned disk)
{
    check_loss(world, host, disk);
    memset(folder_of(world, host, disk), 0, sizeof(struct folder));
}

void folder_expect(struct world *world, unsigned host, unsigned disk)
{
    struct folder *folder = folder_of(world, host, disk);

    if (world->oracle.is_local[disk]) {
        check_loss(world, host, disk);
        folder->disk = (struct files){0};
        folder->is_made = true;
    }
}

void folder_send(struct world *world, unsigned host, unsigned vm, unsigned part)
{
    const unsigned disk = disk_number(vm, part);
    const struct copy *source = &world->hosts[host].copies[vm];
    struct folder *from = folder_of(world, host, disk), *to = folder_of(world, source->peer, disk);

    if (from == to) {
        return;
    }
    from->disk.flushed = from->disk.sequence;
    to->disk = from->disk;
    for (unsigned i = 0; i < SNAPSHOT_FILES_MAX; i++) {
        to->snapshots[i].number = 0;
        if (is_named(source->stores[part].told.ready, from->snapshots[i].number)) {
            to->snapshots[i] = from->snapshots[i];
        }
    }
}

void folder_tidy(struct world *world, const struct message *command)
{
    const unsigned disk = disk_number(command->vm, command->part);
    struct folder *folder = folder_of(world, command->to, disk);

    for (unsigned i = 0; i < SNAPSHOT_FILES_MAX; i++) {
        if (folder->snapshots[i].number < command->number &&
            !is_named(command->parts[command->part].ready, folder->snapshots[i].number)) {
            folder->snapshots[i].number = 0;
        }
    }
    folder->tidy_below =
        command->number > folder->tidy_below ? command->number : folder->tidy_below;
    folders_check(world, oracle_registry(world), oracle_disk(world, disk));
}

const struct snapshot_files *folder_snapshot(struct world *world, const struct message *command,
                                             bool runs)
{
    const unsigned disk = disk_number(command->vm, command->part);
    struct folder *folder = folder_of(world, command->to, disk);
    struct snapshot_files *snapshot = snapshot_in(folder, command->number);

    /* A connection keeps its order, as this network does not: no command overtakes a TIDY. */
    if (snapshot || !folder->is_made || command->number < folder->tidy_below) {
        if (snapshot && snapshot->taker != command->to) {
            world_fail(world, "two hosts write snapshot %u", snapshot->number);
        }
        return snapshot;
    }
    snapshot = snapshot_in(folder, 0);
    if (!snapshot || world_chance(world, 10)) {
        return NULL;
    }
    snapshot->number = (uint32_t)command->number;
    snapshot->taker = command->to;
    snapshot->cut = runs ? disk_flush(world, command->to, command->vm, command->part, false)
                         : (struct stamp){0};
    snapshot->cut.closed = runs;
    snapshot->is_turned_back = world->is_turned_back[disk];
    snapshot->files = folder->disk;
    return snapshot;
}

void folder_restore(struct world *world, const struct message *order, unsigned part)
{
    const unsigned disk = disk_number(order->vm, part);
    struct folder *folder = folder_of(world, order->to, disk);
    const struct snapshot_files *snapshot = snapshot_in(folder, order->parts[part].restore);

    if (!oracle_disk(world, disk)->is_opening) {
        world_fail(world, "a restore overwrites disk %u, which is in use", disk);
    } else if (snapshot) {
        folder->disk = snapshot->files;
        world->is_turned_back[disk] = snapshot->is_turned_back;
    }
}

void folder_check_restored(struct world *world, const struct registry *registry,
                           const struct disk *disk, uint64_t restored)
{
    const unsigned number = disk_number_of(disk);
    const struct snapshot_files *snapshot =
        snapshot_in(&world->folders[number][home_of(registry, disk)], restored);
    const struct stamp opened = disk_stamp_of(&disk->state);

    if (!snapshot || opened.sequence != snapshot->files.sequence ||
        opened.chain != snapshot->files.chains[opened.sequence]) {
        world_fail(world, "disk %u is opened as another than its snapshot", number);
    }
}

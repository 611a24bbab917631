/*
 * The folders in which disks and their snapshots lie: one on each host, and the shared one. What an
 * agent does there is played after nodeagent/vm/disk_folder.h. That nothing is removed which is
 * needed, and at last everything that is not, is noticed here.
 */
#include "tests/simulation/world.h"

#include "tcd/core/disk_moves.h"
#include "tcd/core/disk_snapshots.h"

#include <string.h>

struct folder *folder_of(struct world *world, unsigned host, unsigned vm)
{
    return &world->folders[vm][world->oracle.is_local[vm] ? host : HOST_COUNT];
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

void folders_check(struct world *world, const struct registry *registry, const struct vm *vm)
{
    const unsigned number = world_vm_number(&vm->id);

    for (unsigned i = 0; i < vm->disk.snapshots.count; i++) {
        const struct vm_snapshot *snapshot = &vm->disk.snapshots.items[i];

        if (snapshot->status == SNAPSHOT_READY &&
            !snapshot_in(folder_of(world, world_host_number(registry, vm->owner.node), number),
                         snapshot->number)) {
            world_fail(world, "the files of snapshot %u of VM %u are not where its disk is",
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
static void check_loss(struct world *world, unsigned host, unsigned vm)
{
    const struct files *files = &folder_of(world, host, vm)->disk;
    const struct vm *known = oracle_vm(world, vm);
    const struct node *node = world_node(oracle_registry(world), host);
    bool has_other = files->sequence == 0 || world->oracle.has_given_up[vm];

    if (known->state == VM_DELETED) {
        return;
    }
    for (unsigned place = 0; place < HOST_COUNT; place++) {
        has_other |= holds_all_of(&world->folders[vm][place].disk, files);
    }
    if (!has_other || !vm_disk_is_local(known) ||
        (node && (node->id == known->disk.node || node->id == known->disk.spare))) {
        world_fail(world, "host %u erases a disk of VM %u that is needed", host, vm);
    }
}

static bool is_tidy(const struct folder *folder, const struct vm *vm)
{
    unsigned count = 0;

    for (unsigned i = 0; i < SNAPSHOT_FILES_MAX; i++) {
        count += folder->snapshots[i].number != 0;
    }
    for (unsigned i = 0; i < vm->disk.snapshots.count; i++) {
        count -= vm->disk.snapshots.items[i].status == SNAPSHOT_READY;
    }
    return count == 0;
}

/* But on a host that was given up at some time. */
bool folders_are_tidy(const struct world *world, const struct registry *registry,
                      const struct vm *vm)
{
    const unsigned home =
        vm_disk_is_local(vm) ? world_host_number(registry, vm->disk.node) : HOST_COUNT;

    for (unsigned place = 0; place <= HOST_COUNT; place++) {
        const struct folder *folder = &world->folders[world_vm_number(&vm->id)][place];

        if (place == home && vm->state != VM_DELETED) {
            if (!is_tidy(folder, vm)) {
                return false;
            }
        } else if (folder->is_made &&
                   !(place < HOST_COUNT ? world->oracle.was_out[place] : vm->disk.is_to_erase)) {
            return false;
        }
    }
    return !snapshot_wanted(&vm->disk) && !leftovers_await_erasure(registry, vm);
}

/* ---- what agents do ---- */

void folder_erase(struct world *world, unsigned host, unsigned vm)
{
    check_loss(world, host, vm);
    memset(folder_of(world, host, vm), 0, sizeof(struct folder));
}

void folder_expect(struct world *world, unsigned host, unsigned vm)
{
    struct folder *folder = folder_of(world, host, vm);

    if (world->oracle.is_local[vm]) {
        check_loss(world, host, vm);
        folder->disk = (struct files){0};
        folder->is_made = true;
    }
}

void folder_send(struct world *world, unsigned host, unsigned vm)
{
    const struct copy *source = &world->hosts[host].copies[vm];
    struct folder *from = folder_of(world, host, vm), *to = folder_of(world, source->peer, vm);

    if (from == to) {
        return;
    }
    from->disk.flushed = from->disk.sequence;
    to->disk = from->disk;
    for (unsigned i = 0; i < SNAPSHOT_FILES_MAX; i++) {
        to->snapshots[i].number = 0;
        if (is_named(source->ready, from->snapshots[i].number)) {
            to->snapshots[i] = from->snapshots[i];
        }
    }
}

void folder_tidy(struct world *world, const struct message *command)
{
    struct folder *folder = folder_of(world, command->to, command->vm);

    for (unsigned i = 0; i < SNAPSHOT_FILES_MAX; i++) {
        if (folder->snapshots[i].number < command->number &&
            !is_named(command->ready, folder->snapshots[i].number)) {
            folder->snapshots[i].number = 0;
        }
    }
    folder->tidy_below =
        command->number > folder->tidy_below ? command->number : folder->tidy_below;
    folders_check(world, oracle_registry(world), oracle_vm(world, command->vm));
}

const struct snapshot_files *folder_snapshot(struct world *world, const struct message *command,
                                             bool runs)
{
    struct folder *folder = folder_of(world, command->to, command->vm);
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
    snapshot->cut = runs ? disk_flush(world, command->to, command->vm, false) : (struct stamp){0};
    snapshot->cut.closed = runs;
    snapshot->is_turned_back = world->is_turned_back[command->vm];
    snapshot->files = folder->disk;
    return snapshot;
}

void folder_restore(struct world *world, const struct message *order)
{
    struct folder *folder = folder_of(world, order->to, order->vm);
    const struct snapshot_files *snapshot = snapshot_in(folder, order->restore);

    if (!oracle_vm(world, order->vm)->disk.is_opening) {
        world_fail(world, "a restore overwrites the disk of VM %u, which is in use", order->vm);
    } else if (snapshot) {
        folder->disk = snapshot->files;
        world->is_turned_back[order->vm] = snapshot->is_turned_back;
    }
}

void folder_check_restored(struct world *world, const struct registry *registry,
                           const struct vm *vm, uint64_t restored)
{
    const unsigned number = world_vm_number(&vm->id);
    const struct snapshot_files *snapshot = snapshot_in(
        folder_of(world, world_host_number(registry, vm->owner.node), number), restored);
    const struct stamp opened = disk_stamp_of(&vm->disk.state);

    if (!snapshot || opened.sequence != snapshot->files.sequence ||
        opened.chain != snapshot->files.chains[opened.sequence]) {
        world_fail(world, "VM %u starts from another disk than its snapshot", number);
    }
}

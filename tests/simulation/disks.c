/*
 * Disks that last: their files, and the stores that write them. A store is played
 * after lib/disk/store.h and nodeagent/disk/disk_client.h. What must never happen to the files is
 * noticed here, where they are touched.
 */
#include "tests/simulation/world.h"

#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tests/support/vm/guest_fixture.h"

#include <string.h>

enum { WRITE_EACH_MS = 150 };

bool disk_lasts(unsigned vm)
{
    return vm % 2 == (vm / 4) % 2; /* with every on_quarantine and every patience */
}

const char *disk_storage_of(unsigned host)
{
    return host == HOST_COUNT - 1 ? "" : "nas";
}

struct disk_state disk_state_of(struct stamp stamp)
{
    struct disk_state state = {stamp.writer, stamp.sequence, {{0}}, stamp.closed};

    memcpy(state.chain.bytes, &stamp.chain, sizeof stamp.chain);
    return state;
}

struct stamp disk_stamp_of(const struct disk_state *state)
{
    struct stamp stamp = {(uint32_t)state->writer, (uint32_t)state->sequence, 0, state->closed};

    memcpy(&stamp.chain, state->chain.bytes, sizeof stamp.chain);
    return stamp;
}

unsigned disk_number(unsigned vm, unsigned part)
{
    return part == 0 ? vm : VM_MAX + part - 1;
}

unsigned disk_part_of(const struct disk *disk)
{
    /* Its name ends with it. */
    return disk->is_data ? (unsigned)(disk->name.text[strlen("disk-")] - '0') : 0;
}

unsigned disk_number_of(const struct disk *disk)
{
    return disk_number(disk->is_data ? 0 : world_vm_number(&disk->id), disk_part_of(disk));
}

struct digest disk_id(unsigned number)
{
    return number < VM_MAX ? world_vm_id(number) : fixture_disk_id(number - VM_MAX + 1);
}

/* Snapshots matter here only because they have to move with a migration. storage/ has the rest. */
static uint64_t snapshot_bit(uint64_t number)
{
    return UINT64_C(1) << number % 64;
}

struct part disk_tell(const struct disk *disk)
{
    const struct disk_order order = disk_order_of(disk);
    struct part part = {.is_there = true,
                        .is_opening = disk->is_opening,
                        .generation = (uint32_t)disk_generation(disk),
                        .state = disk_stamp_of(&disk->state)};

    for (unsigned i = 0; i < order.snapshot_count; i++) {
        part.snapshots |= snapshot_bit(order.snapshots[i]);
    }
    return part;
}

/* ---- where files are: on each host, and in the shared directory ---- */

struct folder *folder_of(struct world *world, unsigned host, unsigned disk)
{
    return &world->folders[disk][world->oracle.is_local[disk] ? host : HOST_COUNT];
}

static unsigned home_of(const struct registry *registry, const struct disk *disk)
{
    return disk_is_local(disk) ? world_host_number(registry, disk->node) : HOST_COUNT;
}

void folders_check(struct world *world, const struct registry *registry, const struct disk *disk)
{
    const unsigned home = home_of(registry, disk);
    const struct folder *folder = &world->folders[disk_number_of(disk)][home];

    /* The host of a detached disk may have been forgotten. */
    if ((home < HOST_COUNT) == disk_is_local(disk) &&
        (disk_tell(disk).snapshots & ~folder->snapshots) != 0) {
        world_fail(world, "a snapshot is not where its disk %u is", disk_number_of(disk));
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

/* But on a host that was given up at some time. */
bool folders_are_tidy(const struct world *world, const struct registry *registry,
                      const struct disk *disk)
{
    const unsigned home = home_of(registry, disk);

    for (unsigned place = 0; place <= HOST_COUNT; place++) {
        const struct folder *folder = &world->folders[disk_number_of(disk)][place];

        if ((place != home || disk_is_deleted(disk)) && folder->is_made &&
            !(place < HOST_COUNT ? world->oracle.was_out[place] : disk->is_to_erase)) {
            return false;
        }
    }
    return !snapshot_wanted(disk) && !leftovers_await_erasure(registry, disk);
}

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
    to->snapshots = from->snapshots & source->stores[part].told.snapshots;
}

bool folder_snapshot(struct world *world, const struct message *command)
{
    struct folder *folder = folder_of(world, command->to, disk_number(command->vm, command->part));

    if (!folder->is_made || world_chance(world, 10)) {
        return false;
    }
    folder->snapshots |= snapshot_bit(command->number);
    return true;
}

/* ---- files ---- */

static struct files *files_of(struct world *world, unsigned host, unsigned vm, unsigned part)
{
    return &folder_of(world, host, disk_number(vm, part))->disk;
}

static struct stamp stamp_of_files(const struct files *files)
{
    return (struct stamp){files->mark, files->sequence, files->chains[files->sequence], true};
}

static bool files_continue(const struct files *files, struct stamp remembered)
{
    if (files->sequence < remembered.sequence || files->mark > remembered.writer ||
        files->chains[remembered.sequence] != remembered.chain) {
        return false;
    }
    return files->sequence == remembered.sequence ||
           (!remembered.closed && files->mark == remembered.writer);
}

void disk_turn_back(struct world *world, unsigned disk)
{
    for (unsigned place = 0; place <= HOST_COUNT; place++) {
        struct files *files = &world->folders[disk][place].disk;

        if (files->sequence > 0) {
            files->flushed = files->sequence = world_draw(world, files->sequence);
            world->is_turned_back[disk] = world->oracle.has_given_up[disk] = true;
        }
    }
}

/* ---- stores ---- */

static void check_refusal(struct world *world, const struct message *message, unsigned part)
{
    const unsigned disk = disk_number(message->vm, part);

    if (!world->is_turned_back[disk] && oracle_is_current(world, message, part)) {
        world_fail(world, "host %u refuses the honest disk %u", message->to, disk);
    }
}

static void refuse_files(struct world *world, const struct message *message, unsigned part)
{
    struct copy *copy = &world->hosts[message->to].copies[message->vm];

    copy->state = COPY_ABSENT;
    memset(copy->stores, 0, sizeof copy->stores);
    copy->refused_part = part;
    copy->found = stamp_of_files(files_of(world, message->to, message->vm, part));
    copy->lost_generation = message->generation;
    copy->cause = STOP_FAILED;
}

bool disk_open_part(struct world *world, const struct message *message, unsigned part)
{
    struct folder *folder = folder_of(world, message->to, disk_number(message->vm, part));
    struct store *store = &world->hosts[message->to].copies[message->vm].stores[part];
    const struct part *told = &message->parts[part];
    struct files *files = &folder->disk;

    folder->is_made = true;
    if (!files_continue(files, told->state)) {
        check_refusal(world, message, part);
        return false;
    }
    files->flushed = files->sequence;
    *store = (struct store){.told = *told, .is_opened = true, .state = stamp_of_files(files)};
    store->state.writer = told->state.writer;
    store->state.closed = false;
    if (world->broken.early_mark) {
        files->mark = told->generation;
    }
    return true;
}

void disk_open(struct world *world, const struct message *order)
{
    for (unsigned part = 0; part < PART_MAX; part++) {
        if (order->parts[part].is_there && !disk_open_part(world, order, part)) {
            refuse_files(world, order, part);
            return;
        }
    }
}

static bool store_run(struct world *world, const struct message *grant, unsigned part)
{
    struct files *files = files_of(world, grant->to, grant->vm, part);
    struct store *store = &world->hosts[grant->to].copies[grant->vm].stores[part];
    const struct stamp committed = grant->parts[part].state;

    if (committed.writer == 0 || committed.closed) {
        world_fail(world, "VM %u is granted with a disk that nobody has opened", grant->vm);
    }
    if (store->has_begun && store->state.writer >= committed.writer) {
        store->state.closed = false;
        store->told = grant->parts[part];
        return true;
    }
    if (files->sequence != committed.sequence || !files_continue(files, committed) ||
        (files->mark == committed.writer && !world->broken.early_mark) ||
        (store->has_memory && store->state.sequence != committed.sequence)) {
        check_refusal(world, grant, part);
        refuse_files(world, grant, part);
        return false;
    }
    files->mark = committed.writer;
    *store = (struct store){
        .told = grant->parts[part], .has_begun = true, .has_memory = true, .state = committed};
    return true;
}

bool disk_run(struct world *world, const struct message *grant)
{
    struct copy *copy = &world->hosts[grant->to].copies[grant->vm];

    /* A connection keeps its order, as this network does not. */
    if (grant->revision < copy->revision) {
        return false;
    }
    copy->revision = grant->revision;
    for (unsigned part = 0; part < PART_MAX; part++) {
        const struct part *told = &grant->parts[part];

        if (!told->is_there && copy->stores[part].has_begun) {
            world_fail(world, "VM %u goes on with a disk that was detached", grant->vm);
        } else if (!told->is_there) {
            copy->stores[part] = (struct store){0};
        } else if ((part == 0 || !told->is_opening) && !store_run(world, grant, part)) {
            return false;
        }
    }
    return true;
}

void disk_write(struct world *world, unsigned host, unsigned vm)
{
    for (unsigned part = 0; part < PART_MAX; part++) {
        struct store *store = &world->hosts[host].copies[vm].stores[part];
        struct files *files = files_of(world, host, vm, part);

        if (!store->has_begun || store->state.closed || world_now(world) < store->write_at_ms ||
            files->sequence == WRITE_MAX) {
            continue;
        }
        if (files->mark != store->state.writer || files->sequence != store->state.sequence) {
            world_fail(world, "disk %u has two writers, %u and %u", disk_number(vm, part),
                       files->mark, store->state.writer);
        }
        store->write_at_ms = world_now(world) + WRITE_EACH_MS;
        store->state.sequence = ++files->sequence;
        store->state.chain = files->chains[files->sequence] = ++world->write_count;
    }
}

/* NULL unless the store is their writer. */
static struct files *files_written(struct world *world, unsigned host, unsigned vm, unsigned part)
{
    const struct store *store = &world->hosts[host].copies[vm].stores[part];
    struct files *files = files_of(world, host, vm, part);

    return store->has_begun && files->mark == store->state.writer &&
                   !world->is_turned_back[disk_number(vm, part)]
               ? files
               : NULL;
}

struct stamp disk_flush(struct world *world, unsigned host, unsigned vm, unsigned part, bool closes)
{
    struct store *store = &world->hosts[host].copies[vm].stores[part];
    struct files *files = files_written(world, host, vm, part);

    if (!store->has_begun) {
        return (struct stamp){0};
    }
    if (files) {
        files->flushed = files->sequence;
    }
    store->state.closed |= closes;
    return store->state;
}

void disks_flush(struct world *world, unsigned host, unsigned vm, bool closes,
                 struct part ret_parts[PART_MAX])
{
    for (unsigned part = 0; part < PART_MAX; part++) {
        const struct stamp state = disk_flush(world, host, vm, part, closes);

        ret_parts[part] = (struct part){.is_there = state.writer != 0, .state = state};
    }
}

void disk_lose_power(struct world *world, unsigned host, unsigned vm)
{
    for (unsigned part = 0; part < PART_MAX; part++) {
        struct files *files = files_written(world, host, vm, part);

        if (files) {
            files->sequence =
                files->flushed + world_draw(world, files->sequence - files->flushed + 1);
        }
    }
}

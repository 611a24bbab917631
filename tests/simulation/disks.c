/*
 * Disks that last: their files, the stores that write them, and their owner. A store is played
 * after lib/disk/store.h and nodeagent/disk/disk_client.h. What must never happen to the files is
 * noticed here, where they are touched.
 */
#include "tests/simulation/world.h"

#include "tcd/core/disk_moves.h"
#include "tcd/core/placement.h"
#include "tests/support/guest_fixture.h"

#include <stdio.h>
#include <string.h>

enum { WRITE_EACH_MS = 150, OWNER_RESTS_SCANS = 8 };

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

/* ---- files ---- */

static struct files *files_of(struct world *world, unsigned host, unsigned vm)
{
    return &folder_of(world, host, vm)->disk;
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

/* Whoever holds the files of a VM that does not run puts an older state back. */
static void files_turn_back(struct world *world, unsigned vm)
{
    for (unsigned place = 0; place <= HOST_COUNT; place++) {
        struct files *files = &world->folders[vm][place].disk;

        if (files->sequence > 0) {
            files->flushed = files->sequence = world_draw(world, files->sequence);
            world->is_turned_back[vm] = world->oracle.has_given_up[vm] = true;
        }
    }
}

/* ---- stores ---- */

static void refuse_files(struct world *world, unsigned host, const struct message *message)
{
    struct copy *copy = &world->hosts[host].copies[message->vm];

    if (!world->is_turned_back[message->vm] && oracle_is_current(world, message)) {
        world_fail(world, "host %u refuses the honest disk of VM %u", host, message->vm);
    }
    copy->state = COPY_ABSENT;
    copy->store = (struct store){.found = stamp_of_files(files_of(world, host, message->vm))};
    copy->lost_generation = message->generation;
    copy->cause = STOP_FAILED;
}

void disk_open(struct world *world, unsigned host, const struct message *order)
{
    struct files *files = files_of(world, host, order->vm);
    struct store *store = &world->hosts[host].copies[order->vm].store;

    folder_of(world, host, order->vm)->is_made = true;
    if (order->restore != 0) {
        folder_restore(world, order);
    }
    if (!files_continue(files, order->disk)) {
        refuse_files(world, host, order);
        return;
    }
    files->flushed = files->sequence;
    *store = (struct store){.is_opened = true, .state = stamp_of_files(files)};
    store->state.writer = order->disk.writer;
    store->state.closed = false;
    if (world->broken.early_mark) {
        files->mark = (uint32_t)order->generation;
    }
}

bool disk_run(struct world *world, unsigned host, const struct message *grant)
{
    struct files *files = files_of(world, host, grant->vm);
    struct store *store = &world->hosts[host].copies[grant->vm].store;
    const struct stamp committed = grant->disk;

    if (committed.writer == 0 || committed.closed) {
        world_fail(world, "VM %u is granted with a disk that nobody has opened", grant->vm);
    }
    if (store->has_begun && store->state.writer >= committed.writer) {
        store->state.closed = false;
        return true;
    }
    if (files->sequence != committed.sequence || !files_continue(files, committed) ||
        (files->mark == committed.writer && !world->broken.early_mark) ||
        (store->has_memory && store->state.sequence != committed.sequence)) {
        refuse_files(world, host, grant);
        return false;
    }
    files->mark = committed.writer;
    *store = (struct store){.has_begun = true, .has_memory = true, .state = committed};
    return true;
}

void disk_write(struct world *world, unsigned host, unsigned vm)
{
    struct store *store = &world->hosts[host].copies[vm].store;
    struct files *files = files_of(world, host, vm);

    if (!store->has_begun || store->state.closed || world_now(world) < store->write_at_ms ||
        files->sequence == WRITE_MAX) {
        return;
    }
    if (files->mark != store->state.writer || files->sequence != store->state.sequence) {
        world_fail(world, "the disk of VM %u has two writers, %u and %u", vm, files->mark,
                   store->state.writer);
    }
    store->write_at_ms = world_now(world) + WRITE_EACH_MS;
    store->state.sequence = ++files->sequence;
    store->state.chain = files->chains[files->sequence] = ++world->write_count;
}

struct stamp disk_flush(struct world *world, unsigned host, unsigned vm, bool closes)
{
    struct store *store = &world->hosts[host].copies[vm].store;
    struct files *files = files_of(world, host, vm);

    if (!store->has_begun) {
        return (struct stamp){0};
    }
    if (files->mark == store->state.writer && !world->is_turned_back[vm]) {
        files->flushed = files->sequence;
    }
    store->state.closed |= closes;
    return store->state;
}

void disk_lose_power(struct world *world, unsigned host, unsigned vm)
{
    const struct store *store = &world->hosts[host].copies[vm].store;
    struct files *files = files_of(world, host, vm);

    if (store->has_begun && files->mark == store->state.writer && !world->is_turned_back[vm]) {
        files->sequence = files->flushed + world_draw(world, files->sequence - files->flushed + 1);
    }
}

/* ---- the owner ---- */

static void owner_proposes(struct world *world, struct replica *replica, const struct vm *vm,
                           struct command *command)
{
    command->time_s = world_now(world) / 1000;
    command->actor = vm->customer;
    registry_rest(replica->registry, &command->rests);
    command->rests.generation = vm->generation;
    command->vm.vm = vm->id;
    replica_propose(replica, command, NULL);
}

/* Whether that is possible now is for the state to say. */
static void owner_minds_snapshots(struct world *world, struct replica *replica, const struct vm *vm)
{
    struct command command = {.kind = COMMAND_SNAPSHOT_REQUESTED, .vm.snapshot = {"a"}};
    const uint32_t draw = world_draw(world, 8);

    command.vm.snapshot.text[0] += (char)world_draw(world, SNAPSHOT_NAME_COUNT);
    if (draw < 2) {
        command.kind = COMMAND_SNAPSHOT_DELETED;
    } else if (vm->disk.snapshots.restore != 0) {
        command.kind = COMMAND_RESTORE_CANCELLED;
    } else if (draw < 6 && vm_has_ended(vm) && vm->disk.snapshots.count > 0) {
        command.kind = COMMAND_SNAPSHOT_RESTORED;
        command.vm.snapshot = vm->disk.snapshots.items[0].name;
    }
    owner_proposes(world, replica, vm, &command);
}

static bool owner_accepts(struct world *world, const struct replica *replica, const struct vm *vm,
                          bool can_start)
{
    return vm->disk.found.closed &&
           (vm->disk.spare == 0 || (disk_spare_is_in_reach(replica->registry, vm) &&
                                    (!can_start || world_draw(world, 2) == 0)));
}

/* When the faults are over it starts each of its VMs, and deletes those that no node takes. */
void disk_owner_acts(struct world *world, struct replica *replica, const struct vm *vm)
{
    const struct placement_demand demand = placement_demand_of(vm, NULL);
    const unsigned number = world_vm_number(&vm->id);
    struct command command = {.kind = COMMAND_VM_DELETED};
    const struct node *node;

    if (vm->state != VM_DELETED && world_chance(world, vm_has_ended(vm) ? 6 : 40)) {
        owner_minds_snapshots(world, replica, vm);
    }
    if (vm->state == VM_RUNNING && world_chance(world, 100)) {
        command.kind = world_draw(world, 2) == 0 ? COMMAND_DISK_RESIZED : COMMAND_VM_STOP_REQUESTED;
        command.vm.disk_size = vm->guest.traits.disk_size + DISK_SECTOR_SIZE;
        owner_proposes(world, replica, vm, &command);
    }
    if ((vm->state != VM_STOPPED && vm->state != VM_LOST) ||
        (!world->calm && world_draw(world, OWNER_RESTS_SCANS) != 0)) {
        return;
    }
    if (vm->state == VM_STOPPED && vm->disk.spare == 0 && oracle_is_at_rest(world, vm) &&
        world_chance(world, 4)) {
        files_turn_back(world, number);
    }
    node = placement_pick(replica->registry, &demand, 0);
    if (owner_accepts(world, replica, vm, node != NULL)) {
        command.kind = COMMAND_DISK_ACCEPTED;
        command.vm.found = vm->disk.found;
    } else if (node && !world_chance(world, 10)) {
        command.kind = COMMAND_RESTART_AUTHORIZED;
        registry_rest_on_node(node, &command.rests);
    } else if (!world->calm && world_draw(world, 4) != 0) {
        return;
    }
    owner_proposes(world, replica, vm, &command);
}

/* What hosts have, and the owner's key, once the level has room for them. */
void disk_prepare(struct world *world, struct replica *replica)
{
    uint8_t key[CORE_KEY_SIZE_MAX];
    struct command command = {.kind = COMMAND_USER_ADDED, .time_s = world_now(world) / 1000};

    registry_rest(replica->registry, &command.rests);
    if (!registry_user(replica->registry, "alice")) {
        command.user_added.name = (struct core_name){"alice"};
        command.user_added.role = USER_CUSTOMER;
        command.user_added.key = fixture_key(FIXTURE_ALICE, key);
        replica_propose(replica, &command, NULL);
    }
    command.kind = COMMAND_HOST_REPORTED;
    for (unsigned host = 0; host < HOST_COUNT; host++) {
        const struct node *node = world_node(replica->registry, host);

        if (node && node->registration.live && node->host.guest_version == 0) {
            command.host_reported = (struct host_resources){.guest_version = GUEST_VERSION_SETUP};
            strcpy(command.host_reported.storage, disk_storage_of(host));
            registry_rest_on_node(node, &command.rests);
            replica_propose(replica, &command, NULL);
        }
    }
}

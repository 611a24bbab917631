/* The owner of the VMs whose disks last or whose health is watched, and of the second disks that go
 * from one to another. */
#include "tests/simulation/world.h"

#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/health/health.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/suspension.h"
#include "tests/support/vm/guest_fixture.h"

#include <stdio.h>
#include <string.h>

enum { OWNER_RESTS_SCANS = 8 };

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

static const struct disk *any_disk(struct world *world, const struct vm *vm)
{
    const uint32_t draw = world_draw(world, 1 + vm_data_disk_count(vm));

    return draw == 0 ? &vm->disk : vm->disks[draw];
}

static struct command about(const struct disk *disk, enum command_kind kind)
{
    return (struct command){.kind = kind,
                            .vm.disk_id = disk->is_data ? disk->id : (struct digest){{0}}};
}

/* Whether that is possible now is for the state to say. */
static void owner_minds_snapshots(struct world *world, struct replica *replica, const struct vm *vm)
{
    const struct disk *disk = any_disk(world, vm);
    struct command command = about(disk, COMMAND_SNAPSHOT_REQUESTED);
    const uint32_t draw = world_draw(world, 8);

    command.vm.snapshot.text[0] = (char)('a' + world_draw(world, SNAPSHOT_NAME_COUNT));
    if (draw < 2) {
        command.kind = COMMAND_SNAPSHOT_DELETED;
    } else if (draw == 7 && disk->is_data) {
        command.kind = COMMAND_SNAPSHOTS_REQUESTED;
        command.vm.disk_ids[command.vm.disk_count++] = disk->id;
    }
    owner_proposes(world, replica, vm, &command);
}

/* Likewise. */
static void owner_minds_second_disks(struct world *world, struct replica *replica,
                                     const struct vm *vm)
{
    static const uint8_t key_box[CORE_KEY_BOX_SIZE];
    const unsigned part = 1 + world_draw(world, SECOND_MAX);
    struct command command = {.kind = COMMAND_DISK_ADDED,
                              .vm = {.disk_id = fixture_disk_id(part),
                                     .disk_size = FIXTURE_DISK_SIZE,
                                     .deed = view_string("deed"),
                                     .key_box = VIEW_OF_ARRAY(key_box)}};
    const struct disk *second = registry_second_disk(replica->registry, &command.vm.disk_id);

    (void)snprintf(command.vm.disk_name.text, sizeof command.vm.disk_name.text, "disk-%u", part);
    if (second && (disk_is_deleted(second) || (second->vm && second->vm != vm))) {
        return;
    }
    if (second && second->vm) {
        command.kind = COMMAND_DISK_DETACHED;
    } else if (second) {
        command.kind = world_draw(world, 16) == 0 ? COMMAND_DISK_REMOVED : COMMAND_DISK_ATTACHED;
    }
    owner_proposes(world, replica, vm, &command);
}

/* NULL: none. */
static const struct disk *owner_accepts(struct world *world, const struct replica *replica,
                                        const struct vm *vm, bool can_start)
{
    const struct disk *disk = NULL;

    for (unsigned i = 0; !disk && i < vm->disk_count; i++) {
        disk = vm->disks[i]->found.closed ? vm->disks[i] : NULL;
    }
    return disk && (disk->spare == 0 || (disk_spare_is_in_reach(replica->registry, vm) &&
                                         (!can_start || world_draw(world, 2) == 0)))
               ? disk
               : NULL;
}

/* When the faults are over it starts each of its VMs, and deletes those that no node takes. */
void owner_acts(struct world *world, struct replica *replica, const struct vm *vm)
{
    const struct placement_demand demand = placement_demand_of(vm, NULL);
    const struct disk *disk = any_disk(world, vm);
    struct command command = {.kind = COMMAND_VM_DELETED};
    const struct node *node;

    if (vm->state != VM_DELETED && world_chance(world, vm_has_ended(vm) ? 6 : 40)) {
        owner_minds_snapshots(world, replica, vm);
    }
    if (vm->state != VM_DELETED && world_chance(world, vm->state == VM_STOPPED ? 2 : 12)) {
        owner_minds_second_disks(world, replica, vm);
    }
    if (vm->state != VM_DELETED && world_chance(world, vm->state == VM_STOPPED ? 4 : 100)) {
        struct command change = policy_change_draw(world, vm);

        owner_proposes(world, replica, vm, &change);
    }
    if (vm->state == VM_RUNNING && world_chance(world, vm_data_disk_count(vm) > 0 ? 50 : 100)) {
        command = about(disk, world_draw(world, 2) == 0 ? COMMAND_DISK_RESIZED
                                                        : COMMAND_VM_STOP_REQUESTED);
        command.vm.disk_size = disk->size + DISK_SECTOR_SIZE;
        owner_proposes(world, replica, vm, &command);
    }
    if (world->broken.suspends && vm->state == VM_RUNNING && world_chance(world, 15)) {
        owner_proposes(world, replica, vm,
                       &(struct command){.kind = COMMAND_VM_SUSPEND_REQUESTED,
                                         .vm.resumes_by_itself = world_draw(world, 2)});
    }
    /* A suspicion can meet a VM in any state, and must cost it neither its memory nor its disk. */
    if (world->broken.suspends && !world->calm && world_chance(world, 100)) {
        replica_propose(replica,
                        &(struct command){.kind = COMMAND_ROLLBACK_SUSPECTED,
                                          .time_s = world_now(world) / 1000},
                        NULL);
    }
    if ((vm->state != VM_STOPPED && vm->state != VM_LOST) ||
        (!world->calm && world_draw(world, OWNER_RESTS_SCANS) != 0)) {
        return;
    }
    if (vm->state == VM_STOPPED && vm->disk.spare == 0 && oracle_is_at_rest(world, disk) &&
        world_chance(world, 4)) {
        disk_turn_back(world, disk_number_of(disk));
    }
    node = placement_pick(replica->registry, &demand, 0);
    if ((disk = owner_accepts(world, replica, vm, node != NULL))) {
        command = about(disk, suspension_is_saved(vm) ? COMMAND_VM_STOP_REQUESTED
                                                      : COMMAND_DISK_ACCEPTED);
        command.vm.found = disk->found;
    } else if (suspension_is_saved(vm) && TAKE(world->memory_misfits[world_vm_number(&vm->id)])) {
        /* A data disk was turned back, so the VM can only boot. Its owner has to decide that. */
        command.kind = COMMAND_VM_STOP_REQUESTED;
    } else if (node && !world_chance(world, 10)) {
        command.kind = COMMAND_RESTART_AUTHORIZED;
        registry_rest_on_node(node, &command.rests);
    } else if (!world->calm && world_draw(world, 4) != 0) {
        return;
    }
    owner_proposes(world, replica, vm, &command);
}

/* When the faults are over it waits until a response was carried out, so one that was lost shows.
 */
void owner_minds_health(struct world *world, struct replica *replica, const struct vm *vm)
{
    struct command command = {.kind = COMMAND_HEALTH_WATCHED};

    if (vm->guest_version >= GUEST_VERSION_SETUP && world_chance(world, 40)) {
        command.health_watched =
            (struct health_subscription){vm->id, 1U << PROPERTY_MEMORY, world_draw(world, 4),
                                         fixture_digest("nonce", world->sent)};
        owner_proposes(world, replica, vm, &command);
    }
    /* An operator's word, which is to be refused. */
    if (health_holds(vm) && world_chance(world, 12)) {
        command = (struct command){.kind = COMMAND_HEALTH_RESUMED,
                                   .time_s = world_now(world) / 1000,
                                   .actor = fixture_key_id(FIXTURE_OPERATOR),
                                   .rests.generation = vm->generation,
                                   .vm.vm = vm->id};
        replica_propose(replica, &command, NULL);
    }
    if (vm->health.response == HEALTH_SUSPEND &&
        (world->calm ? health_is_obeyed(world, vm) : world_chance(world, 12))) {
        owner_proposes(world, replica, vm, &(struct command){.kind = COMMAND_HEALTH_RESUMED});
    }
}

/* What hosts have, and the owner's key, once the level has room for them. */
void owner_prepare(struct world *world, struct replica *replica)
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
            command.host_reported = (struct host_resources){
                .guest_version =
                    policy_host_is_old(world, host) ? FEATURE_SETUP : GUEST_VERSION_DISPLAY,
                .capabilities = CAPABILITY_DATA_DISKS | CAPABILITY_DATA_DISK_EXPORTS,
                .health_version = HEALTH_VERSION_FIRST};
            strcpy(command.host_reported.storage, disk_storage_of(host));
            registry_rest_on_node(node, &command.rests);
            replica_propose(replica, &command, NULL);
        }
    }
}
